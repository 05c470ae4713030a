use serde_json::json;

use super::*;

fn nobody(_: &str, _: &str) -> Option<KindScope> {
    None
}

fn content(text: &str) -> Result<Content, RenderError> {
    Content::of(
        documents(text.as_bytes())?,
        "team",
        &nobody,
        HookPolicy::Skip,
    )
}

fn named(content: &Content) -> Vec<String> {
    let ids = content.objects.iter().map(ObjectId::of);
    ids.map(|id| id.to_string()).collect()
}

#[test]
fn lists_are_flattened_and_empty_documents_ignored() {
    let text = "\
---
# Source: c/templates/empty.yaml
# nothing
---
# Source: c/templates/a.yaml
{apiVersion: v1, kind: List, items: [
  {apiVersion: v1, kind: ConfigMap, metadata: {name: a}},
  {apiVersion: v1, kind: List, items: [{apiVersion: v1, kind: Secret, metadata: {name: b}}]}]}
---
# Source: c/templates/b.yaml
apiVersion: v1
kind: ConfigMapList
items:
- metadata: {name: c}
--- {}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: d}
data:
  text: |
    ---
    # Source: no/mark
    ----
";
    let content = content(text).unwrap();
    let expected = [
        "ConfigMap team/a",
        "Secret team/b",
        "ConfigMap team/c",
        "ConfigMap team/d",
    ];
    assert_eq!(named(&content), expected);
    let text = content.objects[3].pointer("/data/text").unwrap();
    assert_eq!(text, "---\n# Source: no/mark\n----\n");
    let kinds = content.objects.iter().map(|it| &it["kind"]);
    assert_eq!(kinds.filter(|it| *it == "ConfigMap").count(), 3);
}

#[test]
fn hooks_are_skipped_and_non_test_hooks_reported() {
    for (events, placed, expected) in [
        ("test", false, None),
        ("test-success,test-failure", false, None),
        ("pre-install", false, Some("Job/x (pre-install)")),
        (
            "post-install,post-upgrade",
            false,
            Some("Job/x (post-install, post-upgrade)"),
        ),
        ("test, pre-delete", false, Some("Job/x (pre-delete)")),
        ("", true, None),
    ] {
        let text = format!(
            "apiVersion: batch/v1\nkind: Job\nmetadata:\n  name: x\n  annotations: {{helm.sh/hook: '{events}'}}"
        );
        let content = content(&text).unwrap();
        assert_eq!(content.objects.len(), usize::from(placed), "{events}");
        let skipped = content.skipped_hooks.iter().map(String::as_str);
        assert_eq!(
            skipped.collect::<Vec<_>>(),
            Vec::from_iter(expected),
            "{events}"
        );
    }
}

#[test]
fn object_namespace_follows_the_scope_of_its_kind() {
    let crd = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: x}, spec: \
               {group: own.io, scope: Cluster, names: {kind: Wide}}}";
    let discovery = |group: &str, kind: &str| match (group, kind) {
        ("hub.io", "Wide") => Some(KindScope::Cluster),
        // Built-in kinds and the chart's CRDs take precedence over discovery.
        ("own.io", "Wide") | ("", "Namespace") => Some(KindScope::Namespaced),
        _ => None,
    };
    for (version, kind, namespace, expected) in [
        ("v1", "ConfigMap", None, Some("team")),
        ("v1", "ConfigMap", Some("other"), Some("other")),
        ("v1", "ConfigMap", Some(""), Some("team")),
        ("v1", "Namespace", None, None),
        (
            "rbac.authorization.k8s.io/v1",
            "ClusterRole",
            Some("team"),
            None,
        ),
        ("own.io/v1", "Wide", Some("team"), None),
        ("hub.io/v1", "Wide", None, None),
        ("strange.io/v1", "Thing", None, Some("team")),
        ("strange.io/v1", "Thing", Some("other"), Some("other")),
    ] {
        let object = json!({"apiVersion": version, "kind": kind,
            "metadata": {"name": "x", "namespace": namespace}});
        let text = format!("{object}\n---\n{crd}");
        let documents = documents(text.as_bytes()).unwrap();
        let content = Content::of(documents, "team", &discovery, HookPolicy::Skip).unwrap();
        let found = ObjectId::of(&content.objects[0]).namespace;
        assert_eq!(found, expected, "{kind} in {namespace:?}");
        let is_strange = version.starts_with("strange");
        let expected: &[&str] = if is_strange {
            &["Thing.strange.io"]
        } else {
            &[]
        };
        assert_eq!(content.assumed, expected);
    }
}

#[test]
fn release_namespace_is_returned_separately() {
    let text = "\
{apiVersion: v1, kind: Namespace, metadata: {name: team, labels: {a: b}}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: other}}
";
    let content = content(text).unwrap();
    assert_eq!(named(&content), ["Namespace other"]);
    let namespace = content.namespace.unwrap();
    assert_eq!(namespace.pointer("/metadata/labels/a").unwrap(), "b");
}

#[test]
fn invalid_object_error_names_the_template() {
    for (text, expected) in [
        ("[1]", "c/t.yaml: this is not an object"),
        ("just words", "c/t.yaml: this is not an object"),
        ("a: [", "c/t.yaml: unclosed bracket"),
        ("&a [*a]", "c/t.yaml: this alias is inside its own anchor"),
        (
            &format!("a: &a [{}]\nb: [{}]", "1,".repeat(2000), "*a,".repeat(1000)),
            "c/t.yaml: too large after its aliases are expanded: they may add 96 MiB",
        ),
        (
            &format!(
                "{{a: [{}]}}\n---\n# Source: c/t.yaml\n",
                "1,".repeat(100_000)
            )
            .repeat(20),
            "c/t.yaml: there are more than 2000000 keys and values",
        ),
        (
            "kind: Pod",
            "c/t.yaml: an object has no apiVersion or no kind",
        ),
        ("{apiVersion: v1, kind: Pod}", "c/t.yaml: a Pod has no name"),
        (
            "{apiVersion: v1, kind: Pod, metadata: {generateName: x-}}",
            "c/t.yaml: a Pod has generateName",
        ),
        (
            "{apiVersion: v1, kind: List, items: [3]}",
            "c/t.yaml: this is not an object",
        ),
    ] {
        let text = format!("---\n# Source: c/t.yaml\n{text}\n");
        let error = content(&text).unwrap_err();
        assert!(error.message.starts_with(expected), "{error}");
        assert_eq!(error.fault, RenderFault::ObjectRejected);
    }
}
