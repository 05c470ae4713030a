//! A file means to us what it means to kubectl, or we refuse it.

use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use serde_json::Value;
use windlass_files::yaml;
use windlass_tests::programs::{built, output};
use windlass_tests::{Group, scenarios};

const FILES: usize = 3000;

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! {
        generated_manifests_are_read_as_by_kubectl,
        what_we_write_is_the_same_to_kubectl,
    };
    vec![list.build()]
}

#[rustfmt::skip]
const WORDS: &[&str] = &[
    "", "~", "null", "Null", "nULL", "y", "N", "yes", "yEs", "ON", "off", "True", "tRUE", "=", "<<", "a b", "a#b", "a:b",
    "-a", "?a", "é", "10:30", "2026-01-02", "2026-01-02T03:04:05Z", "1.2.3", "500m", "1e3", "1e400", "1e16", "1e21", "-0.0",
    ".inf", "inf", "NaN", "9007199254740993", "9223372036854775807", "9223372036854775808", "9.223372036854776e+18",
    "18446744073709551615", "18446744073709551616", "-9223372036854775809", "0xFFFFFFFFFFFFFFFF", "+0xFFFFFFFFFFFFFFFF",
    "{}", "[]", "&a?b", "&a 1", "*scalar", "*map", "!!str 1", "!!int '7'", "!!float 1", "!!null", r#""\t\u00e9\x41\_\/""#, "a\u{2028}b",
];

fn scalar() -> impl Strategy<Value = String> {
    let plain = prop_oneof![
        select(WORDS).prop_map(str::to_owned),
        "[-+]?(0[xXob]?)?[0-9_]{0,3}\\.?[0-9_aF]{0,2}([eE][-+]?[0-9])?",
    ];
    let forms = select(&["@", "@", "@", "@", "'@'", "\"@\"", "@ # a comment", "@\t"][..]);
    (plain, forms).prop_map(|(text, form)| form.replace('@', &text))
}

/// A value of several lines. Those after the first are indented by two spaces.
fn long_text() -> impl Strategy<Value = String> {
    #[rustfmt::skip]
    const ENDS: &[[&str; 2]] = &[
        ["|", ""], ["|-", ""], ["|+", ""], [">", ""], [">-", ""], [">+", ""], ["|2", ""], ["| # a comment", ""],
        ["a", ""], ["'a", "'"], ["\"a", "\""], ["\"a\\", "\""],
    ];
    let line = select(
        &[
            "", "  ", "  a", "  yes ", "    b", "  \tc", "  # d", "  - e", "  ---", "   ",
        ][..],
    );
    (select(ENDS), prop::collection::vec(line, 0..4)).prop_map(|([start, end], lines)| {
        format!(
            "{start}{}{end}",
            String::from_iter(lines.iter().map(|it| format!("\n{it}")))
        )
    })
}

fn key() -> impl Strategy<Value = String> {
    prop_oneof![6 => "[a-c]", 1 => "[0-9]{1,2}(\\.[0-9]0?)?|on|n|'<<'|\"a\"|0x1F|1e[256]"]
}

/// A field of a map, at the start of a line.
fn field() -> impl Strategy<Value = String> {
    let flow = (
        scalar(),
        key(),
        scalar(),
        select(&["[A, {K: B}]", "{K: A, <<: *map}", "{K:B, c: A}"][..]),
    );
    let flow = flow.prop_map(|(a, key, b, form)| {
        form.replace('K', &key)
            .replacen('B', &b, 1)
            .replacen('A', &a, 1)
    });
    let value = prop_oneof![4 => scalar(), 3 => long_text(), 1 => flow];
    let leaf = prop_oneof![
        6 => (key(), value).prop_map(|(key, value)| format!("{key}: {value}")),
        1 => select(&["<<: *map", "<<: [*map, {a: 9, c: 9}]", "<<: {b: }", "a:"][..]).prop_map(str::to_owned),
    ];
    leaf.prop_recursive(2, 8, 3, |inner| {
        let parts = (
            key(),
            select(&["  ", "- "][..]),
            prop::collection::vec(inner, 1..4),
        );
        parts.prop_map(|(key, start, fields)| {
            format!("{key}:\n{start}{}", fields.join("\n").replace('\n', "\n  "))
        })
    })
}

/// A file with one object, whose name is `NAME`.
fn file() -> impl Strategy<Value = String> {
    const HEAD: &str = "apiVersion: example.com/v1\nkind: Thing\nmetadata: {name: NAME}\n\
        anchors: [&scalar 010, &map {a: 1, b: }]\n";
    let start = select(&["", "---\n", "\u{feff}", "# a comment\n--- # another\n"][..]);
    let end = select(&["", "\n", "\n\n", "\n---\n", "\n...\n"][..]);
    let parts = (
        start,
        prop::collection::vec(field(), 1..3),
        end,
        select(&["\n", "\n", "\r\n"][..]),
    );
    parts.prop_map(|(start, fields, end, line_break)| {
        format!("{start}{HEAD}{}{end}", fields.join("\n")).replace('\n', line_break)
    })
}

/// Files by the names of their objects. `PROPTEST_RNG_SEED` chooses them.
fn generate() -> BTreeMap<String, String> {
    let (mut runner, file) = (TestRunner::default(), file());
    let one = |name: String| {
        let text = file
            .new_tree(&mut runner)
            .unwrap()
            .current()
            .replace("NAME", &name);
        (name, text)
    };
    (0..FILES).map(|at| format!("f{at}")).map(one).collect()
}

/// The objects of the files that kubectl accepts.
fn read_with_kubectl(files: &BTreeMap<String, String>) -> BTreeMap<String, Value> {
    let folder =
        std::env::temp_dir().join(format!("windlass-kubectl-files-{}", std::process::id()));
    std::fs::create_dir_all(&folder).unwrap();
    for (name, text) in files {
        std::fs::write(folder.join(format!("{name}.yaml")), text).unwrap();
    }
    let mut command = std::process::Command::new(built("kubectl"));
    command
        .args(["label", "--local", "none-", "-o", "json", "-f"])
        .arg(&folder);
    let printed = output(command).stdout;
    std::fs::remove_dir_all(folder).unwrap();
    let objects = serde_json::Deserializer::from_slice(&printed).into_iter::<Value>();
    let objects = objects.map(Result::unwrap).map(|mut object| {
        object["metadata"].as_object_mut().unwrap().remove("labels");
        (
            object["metadata"]["name"].as_str().unwrap().to_owned(),
            object,
        )
    });
    objects.collect()
}

fn generated_manifests_are_read_as_by_kubectl() {
    let (files, mut same) = (generate(), 0);
    let accepted = read_with_kubectl(&files);
    for (name, theirs) in &accepted {
        if let Ok(ours) = windlass_files::values(&files[name]) {
            assert_eq!(ours, std::slice::from_ref(theirs), "{:?}", files[name]);
            same += 1;
        }
    }
    assert!(
        accepted.len() > FILES / 2,
        "kubectl accepts {}",
        accepted.len()
    );
    assert!(
        same > accepted.len() * 9 / 10,
        "we accept {same} of {}",
        accepted.len()
    );
}

fn what_we_write_is_the_same_to_kubectl() {
    let objects = read_with_kubectl(&generate());
    let written = objects
        .iter()
        .map(|(name, it)| (name.clone(), yaml::write(it).unwrap()));
    let written = BTreeMap::from_iter(written);
    let again = read_with_kubectl(&written);
    assert!(!objects.is_empty());
    for (name, object) in &objects {
        assert_eq!(again.get(name), Some(object), "{:?}", written[name]);
        assert_eq!(
            &yaml::read(&written[name]).unwrap(),
            object,
            "{:?}",
            written[name]
        );
    }
}
