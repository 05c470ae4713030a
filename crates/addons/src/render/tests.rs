use super::*;

#[test]
fn render_digest_covers_all_inputs_and_ignores_order() {
    let request = RenderRequest {
        chart_digest: "c".to_owned(),
        release: "r".to_owned(),
        namespace: "n".to_owned(),
        values: json!({"a": 1, "b": [2]}),
        kubernetes_version: Some("1.34".to_owned()),
        reserved_namespaces: Vec::new(),
        api_versions: vec!["x/v1".to_owned(), "y/v1".to_owned()],
    };
    let same = RenderRequest {
        values: serde_json::from_str(r#"{"b":[2],"a":1}"#).unwrap(),
        api_versions: ["y/v1", "x/v1", "x/v1"].map(str::to_owned).into(),
        ..request.clone()
    };
    assert_eq!(request.digest("v3.1.0"), same.digest("v3.1.0"));
    let changes: [fn(&mut RenderRequest); 7] = [
        |r| r.chart_digest.push('x'),
        |r| r.release.push('x'),
        |r| r.namespace.push('x'),
        |r| r.values = json!({"a": 1, "b": [3]}),
        |r| r.kubernetes_version = None,
        |r| r.reserved_namespaces = vec!["kube-system".to_owned()],
        |r| r.api_versions.truncate(1),
    ];
    let mut digests = vec![request.digest("v3.1.0"), request.digest("v3.2.0")];
    for change in changes {
        let mut other = request.clone();
        change(&mut other);
        digests.push(other.digest("v3.1.0"));
    }
    let different: std::collections::BTreeSet<_> = digests.iter().collect();
    assert_eq!(different.len(), digests.len());
    let (mut none, mut empty) = (request.clone(), request);
    (none.values, empty.values) = (Value::Null, json!({}));
    assert_eq!(none.digest("v"), empty.digest("v"));
}

#[test]
fn invalid_render_requests_are_rejected() {
    let good = RenderRequest {
        release: "web".to_owned(),
        namespace: "team".to_owned(),
        ..RenderRequest::default()
    };
    assert_eq!(good.validate(), Ok(()));
    let changes: [fn(&mut RenderRequest); 10] = [
        |r| r.kubernetes_version = Some("latest".to_owned()),
        |r| r.api_versions = vec!["../v1/Kind".to_owned()],
        |r| r.release.clear(),
        |r| r.release = "--post-renderer".to_owned(),
        |r| r.release = "A".to_owned(),
        |r| r.release = "a".repeat(54),
        |r| r.namespace = "a/b".to_owned(),
        |r| r.namespace = "a.b".to_owned(),
        |r| r.values = json!([1]),
        |r| r.api_versions = vec!["a,b".to_owned()],
    ];
    for change in changes {
        let mut bad = good.clone();
        change(&mut bad);
        let error = bad.validate().unwrap_err();
        assert_eq!(error.fault, RenderFault::InvalidRequest, "{bad:?}");
    }
}

#[test]
fn long_error_messages_are_shortened_at_character_boundaries() {
    let error = RenderError::new(RenderFault::ChartRejected, "ж".repeat(2000));
    assert!(error.message.len() <= 1024 && error.message.contains("ж…ж"));
}

#[test]
fn helm_version_is_rechecked_after_failure_or_replacement() {
    let at = clock::monotonic();
    let file = (1, 2, 3, 4, 5);
    let error = RenderError::new(RenderFault::HelmNotUsable, "no answer");
    let version = || VersionAnswer::Version("v3.16.0".to_owned());
    let useless = || VersionAnswer::Unusable(error.clone(), at);
    let second = Duration::from_secs(1);
    for (what, answer, path, file, later, holds) in [
        ("a version", version(), "/helm", file, 1000 * second, true),
        (
            "replaced",
            version(),
            "/helm",
            (1, 3, 3, 4, 5),
            second,
            false,
        ),
        ("elsewhere", version(), "/bin/helm", file, second, false),
        ("just asked", useless(), "/helm", file, 14 * second, true),
        ("a while ago", useless(), "/helm", file, 15 * second, false),
        ("mended", useless(), "/helm", (1, 3, 3, 4, 5), second, false),
    ] {
        let known = HelmVersionCheck {
            path: "/helm".into(),
            file: (1, 2, 3, 4, 5),
            answer,
        };
        assert_eq!(
            known.is_valid_for(Path::new(path), file, at + later),
            holds,
            "{what}"
        );
    }
}
