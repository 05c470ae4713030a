use serde_json::json;

use super::*;

const OBJECT: &str = "apiVersion: v1\nkind: Secret\n";

const FLOW: &str = "{apiVersion: v1,\n kind: Secret}";

fn object() -> Value {
    json!({"apiVersion": "v1", "kind": "Secret"})
}

#[test]
fn utf8_and_utf16_files_are_decoded() {
    let wide = |mark: [u8; 2], write: fn(u16) -> [u8; 2]| {
        let units = OBJECT.encode_utf16().flat_map(write);
        mark.into_iter().chain(units).collect::<Vec<u8>>()
    };
    for bytes in [
        OBJECT.as_bytes().to_vec(),
        [b"\xEF\xBB\xBF", OBJECT.as_bytes()].concat(),
        [b"\xEF\xBB\xBF---\n", OBJECT.as_bytes()].concat(),
        wide([0xFF, 0xFE], u16::to_le_bytes),
        wide([0xFE, 0xFF], u16::to_be_bytes),
    ] {
        assert_eq!(into_values(decode(&bytes).unwrap()), [object()]);
    }
    for bytes in [b"\xFF\xFEa\0b".as_slice(), b"a\xFF", b"\xFE\xFF\xD8\x00"] {
        assert!(decode(bytes).is_err(), "{bytes:?}");
    }
}

#[test]
fn invalid_utf8_is_allowed_only_in_comments() {
    let with = |line: &[u8]| {
        decode(&[OBJECT.as_bytes(), line].concat())
            .map(into_values)
            .map_err(|error| error.to_string())
    };
    assert_eq!(with(b"# caf\xE9"), Ok(vec![object()]));
    assert!(with(b"a: caf\xE9").unwrap_err().contains("not UTF-8"));
}

#[test]
fn manifests_in_a_folder_are_read_in_name_order() {
    let folder = std::env::temp_dir().join(format!("windlass-files-{}", std::process::id()));
    std::fs::create_dir_all(folder.join("sub.yaml")).unwrap();
    for name in ["c.yml", "a.yaml", "b.json", "d.txt", "sub.yaml/e.yaml"] {
        std::fs::write(folder.join(name), json!({"name": name}).to_string()).unwrap();
    }
    let found = read(&folder);
    std::fs::remove_dir_all(&folder).unwrap();
    let expected = ["a.yaml", "b.json", "c.yml"].map(|name| json!({"name": name}));
    assert_eq!(found.unwrap(), expected);
}

#[test]
fn yaml_documents_json_streams_and_lists_are_split_into_objects() {
    let two = [object(), object()];
    let json = object().to_string();
    let rows = [
        (
            format!("{OBJECT}---\n\n---\n# nothing\n---\n{OBJECT}"),
            &two[..],
        ),
        (format!("{json}\n{json}"), &two),
        (
            format!("{{\"kind\": \"List\", \"items\": [{json}, {json}]}}"),
            &two,
        ),
        (
            "apiVersion: v1\nkind: SecretList\nitems: [{}, {}]".to_owned(),
            &two,
        ),
        (String::new(), &[]),
        (format!("{FLOW}\n---\n{FLOW}"), &two),
        (format!("{json}\n---\n{json}\n"), &two),
        (format!("{json}\r\n---\r\n{OBJECT}"), &two),
        (format!("{json} # first\n---\n# second\n{json}"), &two),
        (format!("{json}\n{}", json.replace('}', ",}")), &two),
        (format!("{json}{json}\n\t\n"), &two),
        (format!("{OBJECT}---# second\n{OBJECT}---"), &two),
        (format!("{OBJECT}---\n\u{feff}{OBJECT}"), &two),
        (format!("{OBJECT}...\n---\n{OBJECT}...\n"), &two),
        (format!("{OBJECT}--- {FLOW}"), &two),
    ];
    for (text, expected) in rows {
        assert_eq!(values(&text).unwrap(), expected, "{text}");
    }
    let list = json!({"kind": "AllowList", "items": {"a": 1}});
    assert_eq!(values(&list.to_string()), Ok(vec![list]));
    assert_eq!(
        values("a: yes\nb: 010"),
        Ok(vec![json!({"a": true, "b": 8})])
    );
    assert_eq!(
        values(r#"{"a": [30.0, 1e2, 1.5, {"b": -0.0}]}"#),
        Ok(vec![json!({"a": [30, 100, 1.5, {"b": 0}]})])
    );
    for broken in ["{\"a\": 1", "{\"a\": 1} {\"b\"", "{a: [}"] {
        assert!(values(broken).unwrap_err().contains("line"), "{broken}");
    }
}

#[test]
fn parse_error_has_its_line_in_any_document() {
    let deep = "[".repeat(200) + &"]".repeat(200);
    let rows: [(&[u8], usize, &str); 22] = [
        (b"```yaml\na: 1\n```\n", 1, "a Markdown fence"),
        (b"a: 1\n```\n", 2, "a Markdown fence"),
        (b"Try this\n~~~yaml\na: 1\n", 2, "a Markdown fence"),
        (b"a: 1\n<<<<<<< HEAD\nb: 1\n=======\n", 2, "merge conflict"),
        (b"{\n // a comment\n \"a\": 1\n}\n", 2, "start with //"),
        (b"a:\xC2\xA01\nb: 2\n", 1, "a no-break space"),
        (b"a:\n\tb: 1\n", 2, "with a tab"),
        (b"a:\n  b: 1\n\tc: 2\n", 3, "with a tab"),
        (b"a: 1\nb: {{ .Values.b }}\n", 2, "a template"),
        (b"a: 1\nb: !hidden\n", 2, "starts with !"),
        (b"a: 1\nb: !!int hidden\n", 2, "its YAML tag"),
        (b"a: 1\nb: *hidden\n", 2, "no anchor"),
        (b"a: 1\nb: \"hidden\nc: 2\nd: 3\n", 2, "unclosed quote"),
        (b"a: 1\nhidden\n\nc: 2\n", 2, "expected ':'"),
        (b"a:\n    b: 1\n  c: '{{ d }}'\n", 3, "expected key"),
        (b"a: 1\nb: c: d\n", 2, "mapping values"),
        (b"a: 1\nb: [\n", 2, "unclosed bracket"),
        (b"a: 1\nb: \x1b[0m\n", 2, "a control character"),
        (b"# caf\xE9\na: 1\nb: caf\xE9\n", 3, "not UTF-8"),
        (b"{\n\"a\": \"b\"\n\"c\": 2\n}\n", 3, "expected ','"),
        (b"# a comment\n\n@a\n", 3, "unexpected character"),
        (deep.as_bytes(), 1, "128 levels"),
    ];
    let json = format!("{:#}\n---\n", object());
    for before in ["", "---\n", &format!("{OBJECT}\n---\r\n"), &json] {
        for (text, line, why) in rows {
            let error = decode(&[before.as_bytes(), text].concat()).err();
            let error = error.unwrap_or_else(|| panic!("{:?} is accepted", crate::text(text)));
            let about = format!("{before}{}: {error}", String::from_utf8_lossy(text));
            assert_eq!(error.line, before.lines().count() + line, "{about}");
            assert!(error.why.contains(why), "{about}");
            assert!(!error.why.contains("hidden"), "{about}");
        }
    }
}

#[test]
fn lines_are_counted_as_an_editor_shows_them() {
    for (text, expected) in [
        (
            "a: 1\rb: c: d\re: 2\r",
            "line 2: mapping values are not allowed in this context",
        ),
        (
            "a: 1\rb: 2\r\n---\nc:\r\td: 1\r",
            "line 5: this line is indented with a tab",
        ),
        ("a: 1\rb: \"c\rd: 2\r", "line 2: "),
        (
            "a: 'x\u{2028} y'\nb: c: d\ne: 2\n",
            "line 1: kubectl takes an invisible character",
        ),
        (
            "a: 1\n---\n# x\u{2029}\u{85}\nb: \"c\nd: 2\ne: 3\n",
            "line 3: ",
        ),
    ] {
        let error = values(text).unwrap_err();
        assert!(error.starts_with(expected), "{text:?}: {error}");
    }
}

#[test]
fn parsers_own_message_has_the_lines_of_the_file() {
    assert_eq!(
        values(&format!("{OBJECT}---\na:\n    b: 1\n  c: 2")).unwrap_err(),
        "line 6: while parsing a block mapping, did not find expected key"
    );
}

#[test]
fn limit_for_aliases_does_not_apply_to_other_values() {
    let many = format!("---\n{OBJECT}").repeat(100);
    assert_eq!(values_within(&many, 0).unwrap().len(), 100);
}
