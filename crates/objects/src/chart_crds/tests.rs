use serde_json::json;
use windlass_api::registry::keys::ADDON_CRD_SOURCE;

use super::*;
use crate::manifest::Manifest;

/// A CRD from "CHART VERSION", or without a mark. Each letter is a field of its spec.
fn crd(mark: &str, fields: &str) -> Value {
    let fields = fields.chars().map(|it| (it.to_string(), json!({})));
    let mut crd = with_spec(&json!({"properties": serde_json::Map::from_iter(fields)}));
    if !mark.is_empty() {
        crd["metadata"]["annotations"][ADDON_CRD_SOURCE] = mark.into();
    }
    crd
}

fn with_spec(spec: &Value) -> Value {
    let schema = json!({"openAPIV3Schema": {"properties": {"spec": spec}}});
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "w"},
        "spec": {"scope": "Cluster", "versions": [{"name": "v1", "served": true, "schema": schema}]}})
}

#[test]
fn only_an_own_crd_moves_and_only_forward_or_without_a_loss() {
    use Authorship::{Edited, Foreign, Own};
    // Columns: who has written the cluster's CRD, its mark and fields, those of the chart's, and the action.
    for (authorship, live, chart, expected) in [
        (Foreign, ["", "ab"], ["w 9.0.0", "a"], "Keep(None)"),
        (Foreign, ["w 1.0.0", "a"], ["w 2.0.0", "ab"], "Foreign"),
        (Own, ["w 1.0.0", "a"], ["w 2.0.0", "ab"], "Apply"),
        (Own, ["w 1.9.0", "ab"], ["w 1.10.0", "ac"], "Apply"),
        (Own, ["w 2.0.0-rc.1", "ab"], ["w 2.0.0", "a"], "Apply"),
        (Own, ["w 2.0.0", "ab"], ["w 1.0.0", "a"], "Keep(None)"),
        (Own, ["w 2.0.0", "a"], ["w 1.0.0", "a"], "Keep(None)"),
        (Own, ["w 2.0.0", "ac"], ["w 1.0.0", "ab"], "Later"),
        (Own, ["w 1.0.0", "a"], ["w 1.0.0", "a"], "Apply"),
        (Own, ["w 1.0.0", "ab"], ["w 1.0.0", "a"], "Diverged"),
        (Own, ["", "a"], ["w 2.0.0", "ab"], "Apply"),
        (Own, ["", "ab"], ["w 2.0.0", "a"], "Diverged"),
        (Own, ["", "ab"], ["w 2.0.0 after 1.0.0", "a"], "Apply"),
        (
            Own,
            ["templates", "ab"],
            ["w 2.0.0 after 1.0.0", "a"],
            "Apply",
        ),
        (Own, ["", "a"], ["w 1.0.0 after 2.0.0", "a"], "Keep(None)"),
        (Own, ["w 2.0.0 after 1.0.0", "a"], ["", "a"], "Keep(None)"),
        (Own, ["", "ab"], ["", "a"], "Diverged"),
        (
            Own,
            ["w 1.0.0 with s 2.0.0", "ab"],
            ["w 1.1.0 with s 1.0.0", "a"],
            "Keep(None)",
        ),
        (
            Own,
            ["w 1.0.0 with s 1.0.0", "ab"],
            ["w 1.0.0 with s 2.0.0", "a"],
            "Apply",
        ),
        (
            Own,
            ["w 1.0.0 with s 0.0.0", "ab"],
            ["w 2.0.0 with s 0.0.0", "a"],
            "Apply",
        ),
        (
            Own,
            ["w 2.0.0 with s 0.0.0", "a"],
            ["w 1.0.0 with s 0.0.0", "a"],
            "Keep(None)",
        ),
        (
            Own,
            ["w 1.0.0 with t 9.0.0", "ab"],
            ["w 2.0.0 with s 1.0.0", "a"],
            "Apply",
        ),
        (
            Own,
            ["x 9.0.0 with s 1.0.0", "ab"],
            ["w 1.0.0 with s 2.0.0", "a"],
            "Diverged",
        ),
        (Own, ["x 9.0.0", "a"], ["w 1.0.0", "ab"], "Apply"),
        (Own, ["x 1.0.0", "ab"], ["w 9.0.0", "ac"], "Diverged"),
        (Edited, ["w 1.0.0", "ab"], ["w 1.0.0", "a"], "Keep(None)"),
        (Edited, ["w 1.0.0", "a"], ["w 1.0.0", "a"], "Keep(None)"),
        (Edited, ["w 1.0.0", "a"], ["w 1.0.0", "ab"], "Apply"),
        (Edited, ["w 1.0.0", "ab"], ["w 2.0.0", "ab"], "Apply"),
        (Edited, ["w 1.0.0", "ab"], ["w 2.0.0", "abc"], "Apply"),
        (Edited, ["w 1.0.0", "ab"], ["w 2.0.0", "ac"], "Diverged"),
        (Edited, ["w 1.0.0", "ab"], ["w 2.0.0", "a"], "Diverged"),
    ] {
        let action = decide(&crd(chart[0], chart[1]), &crd(live[0], live[1]), authorship);
        assert!(
            format!("{action:?}").contains(expected),
            "{authorship:?} {live:?} {chart:?}: {action:?}"
        );
    }
}

#[test]
fn mark_remembers_the_last_version_that_had_none() {
    let last_version = semver::Version::new(1, 5, 0);
    // Columns: the mark in the last render, if it had the CRD; the new mark before and after it is completed.
    for (last, mark, expected) in [
        (None, "w 2.0.0", "w 2.0.0"),
        (Some("w 1.5.0"), "w 2.0.0", "w 2.0.0"),
        (Some(""), "w 2.0.0", "w 2.0.0 after 1.5.0"),
        (
            Some(""),
            "w 2.0.0 with s 3.0.0",
            "w 2.0.0 with s 3.0.0 after 1.5.0",
        ),
        (Some("templates"), "w 2.0.0", "w 2.0.0 after 1.5.0"),
        (
            Some("w 1.5.0 after 1.0.0"),
            "w 2.0.0",
            "w 2.0.0 after 1.0.0",
        ),
        (Some("x 1.5.0 after 1.0.0"), "w 2.0.0", "w 2.0.0"),
        (Some("w 1.5.0"), "", "templates"),
    ] {
        let (mut new, last) = (crd(mark, ""), last.map(|it| crd(it, "")));
        source::complete_mark(&mut new, last.as_ref(), Some(&last_version));
        assert_eq!(new, crd(expected, ""), "{last:?}");
    }
}

#[test]
fn schema_lacks_only_what_the_server_would_drop_or_refuse() {
    let with = |name: &str, schema: Value| json!({"properties": {name: schema}});
    let (any, a) = (
        json!({"x-kubernetes-preserve-unknown-fields": true}),
        with("a", json!({})),
    );
    let map = |values: &Value| json!({"additionalProperties": values});
    // Columns: a schema, the one that it is compared with, and what it lacks.
    for (schema, other, expected) in [
        (a.clone(), json!({"description": "other words"}), ""),
        (json!({}), a.clone(), "the field spec.a in v1"),
        (any.clone(), a.clone(), ""),
        (map(&json!({})), a.clone(), ""),
        (a.clone(), any, "the field spec.* in v1"),
        (map(&json!({})), map(&a), "the field spec.*.a in v1"),
        (
            with("list", json!({"items": {}})),
            with("list", json!({"items": a})),
            "the field spec.list.a in v1",
        ),
        (
            json!({"enum": ["A"]}),
            json!({"enum": ["A", "B"]}),
            "the value \"B\" of spec in v1",
        ),
        (json!({}), json!({"enum": ["A"]}), ""),
        (
            json!({"x-kubernetes-embedded-resource": true}),
            with("metadata", json!({})),
            "",
        ),
    ] {
        let found = gaps(&with_spec(&schema), &with_spec(&other));
        assert_eq!(found.join(", "), expected, "{schema} {other}");
    }
}

#[test]
fn crd_lacks_a_scope_a_served_version_or_a_subresource() {
    for (pointer, value, expected) in [
        ("/spec/scope", json!("Namespaced"), "the scope Namespaced"),
        ("/spec/versions/0/name", json!("v2"), "the version v2"),
        (
            "/spec/versions/0",
            json!({"name": "v2", "served": false}),
            "",
        ),
        (
            "/spec/versions/0",
            json!({"name": "v1", "subresources": {"status": {}, "scale": null}}),
            "the subresource status in v1",
        ),
    ] {
        let mut other = crd("", "a");
        *other.pointer_mut(pointer).unwrap() = value;
        assert_eq!(gaps(&crd("", "a"), &other).join(", "), expected);
    }
}

#[test]
fn dropped_stored_version_gets_the_advice_that_the_server_accepts() {
    let mut live = crd("", "");
    live["spec"]["versions"] = json!([{"name": "v1"}, {"name": "v2", "storage": true}]);
    live["status"]["storedVersions"] = json!(["v1", "v2"]);
    for (versions, expected) in [
        (["v1", "v2"], None),
        (
            ["v2", "v3"],
            Some("remove v1 from its status.storedVersions"),
        ),
        (["v3", "v4"], Some("that has v2 and stores another")),
    ] {
        let mut manifest = crd("", "");
        manifest["spec"]["versions"] = json!(versions.map(|name| json!({"name": name})));
        let id = Manifest::of_snapshot(manifest.clone()).id;
        let message = KeepCause::of_stored_versions(&manifest, &live)
            .map(|cause| KeptCrd { id, cause }.to_string());
        assert_eq!(message.is_some(), expected.is_some(), "{versions:?}");
        assert!(
            message
                .unwrap_or_default()
                .contains(expected.unwrap_or_default())
        );
    }
}
