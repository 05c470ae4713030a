//! Formats differences as a unified diff, from the cluster's version to the hub's.

use serde_json::Value;
use similar::TextDiff;
use windlass_api::placement::PatchDetail;
use windlass_member::diff::between;
use windlass_member::preview::ObjectPreview;
use windlass_objects::manifest::ManifestId;
use windlass_preview::comparison::Compared;
use windlass_views::manifest::versions;
use windlass_views::table::line;

/// The diff of each object that differs on a cluster.
pub(crate) fn object_diffs(compared: &Compared) -> Vec<String> {
    let cluster = &compared.cluster;
    let objects = compared
        .objects
        .iter()
        .map(|object| format_object_diff(cluster, object));
    let reported = compared
        .reported
        .iter()
        .map(|(id, fields)| format_reported_diff(cluster, id, fields));
    objects
        .chain(reported)
        .filter(|it| !it.is_empty())
        .collect()
}

fn format_object_diff(cluster: &str, object: &ObjectPreview) -> String {
    let id = &object.id;
    let [member, hub] =
        [&object.member, &object.hub].map(|side| side.as_ref().unwrap_or(&Value::Null));
    if between(id, hub, member).is_empty() {
        return String::new();
    }
    let [before, after] = versions(id, member, hub);
    let diff = TextDiff::from_lines(&before, &after);
    header(cluster, "live", id) + &diff.unified_diff().to_string()
}

/// Formats the differences from a status. It lists only the differing fields, so each gets one line.
fn format_reported_diff(cluster: &str, id: &ManifestId, fields: &[PatchDetail]) -> String {
    let side = |value: fn(&PatchDetail) -> Option<&String>| -> String {
        let lines = fields
            .iter()
            .filter_map(|field| Some(format!("{}: {}\n", line(&field.path), line(value(field)?))));
        lines.collect()
    };
    let (before, after) = (
        side(|of| of.value_in_member.as_ref()),
        side(|of| of.value_in_hub.as_ref()),
    );
    // Redacted or truncated values may look equal, so a text diff would drop them.
    let range = |text: &str| format!("{},{}", usize::from(!text.is_empty()), text.lines().count());
    let mut text = header(cluster, "reported", id)
        + &format!("@@ -{} +{} @@\n", range(&before), range(&after));
    for (sign, side) in [("-", &before), ("+", &after)] {
        text.extend(side.lines().flat_map(|line| [sign, line, "\n"]));
    }
    text
}

fn header(cluster: &str, source: &str, id: &ManifestId) -> String {
    header_in(
        [format!("{source}/{cluster}"), format!("hub/{cluster}")],
        id,
    )
}

/// The lines before the diff of an object between two versions.
pub(crate) fn version_header(versions: [u64; 2], id: &ManifestId) -> String {
    header_in(versions.map(|it| format!("version-{it}")), id)
}

/// Names an object as `kubectl diff` does.
fn header_in(folders: [String; 2], id: &ManifestId) -> String {
    let namespace = id.namespace.as_deref().unwrap_or_default();
    let name = line(&[&id.group, &id.version, &id.kind, namespace, &id.name].join("."));
    let [old, new] = folders.map(|it| format!("{it}/{}", name.trim_start_matches('.')));
    format!("diff -u -N {old} {new}\n--- {old}\n+++ {new}\n")
}

/// Shows removed lines in red, and added lines in green.
pub(crate) fn colour_diff(diff: &str) -> String {
    let colour = |line: &str| match line.chars().next() {
        Some('-') => format!("\x1b[31m{line}\x1b[0m\n"),
        Some('+') => format!("\x1b[32m{line}\x1b[0m\n"),
        _ => format!("{line}\n"),
    };
    diff.lines().map(colour).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn id(kind: &str) -> ManifestId {
        ManifestId {
            version: "v1".into(),
            kind: kind.into(),
            namespace: Some("web".into()),
            name: "a".into(),
            ..ManifestId::default()
        }
    }

    fn diff(kind: &str, member: Option<Value>, hub: Option<Value>) -> String {
        let whole = |data| json!({"metadata": {"labels": {}}, "data": data});
        let object = ObjectPreview {
            id: id(kind),
            member: member.map(whole),
            hub: hub.map(whole),
            ..ObjectPreview::default()
        };
        format_object_diff("one", &object)
    }

    #[test]
    fn changed_object_is_shown_as_unified_diff() {
        let expected = "\
diff -u -N live/one/v1.ConfigMap.web.a hub/one/v1.ConfigMap.web.a
--- live/one/v1.ConfigMap.web.a
+++ hub/one/v1.ConfigMap.web.a
@@ -1,6 +1,6 @@
 apiVersion: v1
 data:
-  k: old
+  k: new
 kind: ConfigMap
 metadata:
   name: a
";
        let data = |value: &str| Some(json!({"k": value}));
        assert_eq!(diff("ConfigMap", data("old"), data("new")), expected);
        assert_eq!(diff("ConfigMap", data("same"), data("same")), "");
        assert_eq!(diff("ConfigMap", None, None), "");
        assert!(diff("ConfigMap", None, data("new")).contains("+kind: ConfigMap"));
        assert!(diff("ConfigMap", data("old"), None).contains("-kind: ConfigMap"));
        assert!(!diff("ConfigMap", data("a\n\x1b[2J"), None).contains('\x1b'));
    }

    #[test]
    fn secrets_show_only_which_keys_differ() {
        let member = json!({"changed": "hidden1", "same": "hidden2"});
        let hub = json!({"added": "hidden3", "changed": "hidden4", "same": "hidden2"});
        let text = diff("Secret", Some(member), Some(hub.clone()));
        for expected in [
            "+  added: \"***\"",
            "-  changed: \"*** (before)\"",
            "+  changed: \"*** (after)\"",
            "   same: \"***\"",
        ] {
            assert!(
                text.lines().any(|line| line == expected),
                "{expected}: {text}"
            );
        }
        assert!(!(text + &diff("Secret", None, Some(hub))).contains("hidden"));
    }

    #[test]
    fn identical_redacted_values_still_appear_in_the_diff() {
        let value = Some("(redacted)".to_owned());
        let field = PatchDetail {
            path: "/data/k".into(),
            value_in_hub: value.clone(),
            value_in_member: value,
        };
        let text = format_reported_diff("one", &id("Secret"), &[field]);
        assert!(
            text.ends_with("@@ -1,1 +1,1 @@\n-/data/k: (redacted)\n+/data/k: (redacted)\n"),
            "{text}"
        );
    }
}
