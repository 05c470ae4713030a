//! Where the copy of a status is stored: `statusReportingScope: NamespaceAccessible`.

use windlass_api::placement::{PlacementStatus, ResourceSelectorTerm, StatusReportingScope};
use windlass_api::registry::condition_types;
use windlass_api::scoped::{Placement, Scope};

/// Where a status is copied to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target<'a> {
    /// The placement does not request a copy.
    None,
    /// The status is copied into this namespace.
    Namespace(&'a str),
    /// The target is unknown, because no namespace is selected by name.
    Unclear,
}

/// Where a placement wants its status copied to. The field has no effect on a ResourcePlacement, because its readers
/// have access to its namespace.
#[must_use]
pub fn target(placement: &Placement) -> Target<'_> {
    let asked =
        placement.spec.status_reporting_scope == Some(StatusReportingScope::NamespaceAccessible);
    if !asked || Scope::of(placement) == Scope::Namespaced {
        return Target::None;
    }
    let of_namespaces = |term: &&ResourceSelectorTerm| term.kind == "Namespace";
    let mut selectors = placement
        .spec
        .resource_selectors
        .iter()
        .filter(of_namespaces);
    match (
        selectors.next().and_then(|term| term.name.as_deref()),
        selectors.next(),
    ) {
        (Some(name), None) if !name.is_empty() => Target::Namespace(name),
        _ => Target::Unclear,
    }
}

/// Why the status copy makes a placement's selectors unusable, if it does. `copied` is the namespace that already has a
/// copy.
#[must_use]
pub fn problem(placement: &Placement, copied: Option<&str>) -> Option<String> {
    let wanted = match target(placement) {
        Target::None => return None,
        Target::Namespace(name) => name,
        Target::Unclear => {
            return Some(
                "statusReportingScope NamespaceAccessible needs exactly one Namespace, selected by name"
                    .to_owned(),
            );
        }
    };
    let selected = placement
        .status
        .iter()
        .flat_map(|status| status.selected_resources.iter().flatten())
        .find(|resource| resource.kind == "Namespace" && resource.group.is_none())
        .map(|resource| resource.name.as_str());
    let known = copied.or(selected).filter(|known| *known != wanted)?;
    Some(format!(
        "the status is reported in namespace {known} and can't move to {wanted}; select {known} again, or create \
         another placement"
    ))
}

/// The status to copy, without the condition that reports on the copy itself.
#[must_use]
pub fn content(status: &PlacementStatus) -> PlacementStatus {
    let mut content = status.clone();
    if let Some(list) = &mut content.conditions {
        list.retain(|condition| {
            condition.type_ != condition_types::CLUSTER_RESOURCE_PLACEMENT_STATUS_SYNCED
        });
    }
    content
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn placement(selectors: &Value, selected: &str) -> Placement {
        let mut placement: Placement = serde_json::from_value(json!({
            "metadata": {"name": "p"},
            "spec": {"resourceSelectors": selectors, "statusReportingScope": "NamespaceAccessible"},
        }))
        .unwrap();
        if !selected.is_empty() {
            placement.status = serde_json::from_value(json!({"selectedResources": [
                {"version": "v1", "kind": "Namespace", "name": selected}]}))
            .unwrap();
        }
        placement
    }

    fn namespace(name: &str) -> Value {
        json!({"group": "", "version": "v1", "kind": "Namespace", "name": name})
    }

    #[test]
    fn status_is_copied_to_the_one_namespace_selected_by_name() {
        let role =
            json!({"group": "rbac.authorization.k8s.io", "version": "v1", "kind": "ClusterRole"});
        let labelled =
            json!({"group": "", "version": "v1", "kind": "Namespace", "labelSelector": {}});
        for (selectors, expected) in [
            (json!([namespace("web")]), Target::Namespace("web")),
            (json!([role, namespace("web")]), Target::Namespace("web")),
            (json!([namespace("web"), namespace("api")]), Target::Unclear),
            (json!([labelled]), Target::Unclear),
            (json!([namespace("")]), Target::Unclear),
            (json!([role]), Target::Unclear),
        ] {
            let mut placement = placement(&selectors, "");
            assert_eq!(target(&placement), expected, "{selectors}");
            assert_eq!(
                problem(&placement, None).is_some(),
                expected == Target::Unclear
            );
            placement.spec.status_reporting_scope = None;
            assert_eq!(target(&placement), Target::None);
        }
        let own = placement(&json!([namespace("web")]), "").within("web");
        assert_eq!(target(&own), Target::None, "a ResourcePlacement");
    }

    #[test]
    fn changing_the_namespace_of_the_status_copy_is_rejected() {
        for (selected, copied, expected) in [
            ("", None, None),
            ("web", None, None),
            ("web", Some("web"), None),
            ("", Some("api"), Some("namespace api")),
            ("api", None, Some("namespace api")),
        ] {
            let stated = problem(&placement(&json!([namespace("web")]), selected), copied);
            match expected {
                None => assert_eq!(stated, None),
                Some(words) => assert!(stated.unwrap().contains(words)),
            }
        }
    }
}
