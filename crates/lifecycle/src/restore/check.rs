//! Checks that a placement would select exactly the restored objects.

use std::collections::{BTreeMap, BTreeSet};

use kube::{Client, ResourceExt};
use serde_json::Value;
use windlass_api::placement::SelectionScope;
use windlass_api::registry::keys;
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, PLACEMENT_GROUP};
use windlass_frontend::suggest;
use windlass_objects::manifest::ManifestId;
use windlass_objects::replicas::divided_field;
use windlass_plan::selection::interest::{Interest, Object as Candidate};
use windlass_plan::selection::matcher;
use windlass_plan::selection::rules::ApiFilter;
use windlass_preview::forecast::{self, Proposal};

use super::RestoredObject;

/// Compares the objects with the placement's current and future selection. `then` is the next step to suggest after a
/// manual fix.
///
/// # Errors
/// One message for each problem, with its remedy.
pub(crate) async fn check_selection(
    hub: &Client,
    placement: &Placement,
    exists: bool,
    objects: &[RestoredObject],
    filter: ApiFilter,
    then: &str,
) -> Result<(), Vec<String>> {
    let key = ObjectKey::of(placement);
    if let Some(addon) = placement.labels().get(keys::ADDON) {
        return Err(vec![format!(
            "placement {key} belongs to Addon {addon}: restore the Addon's earlier version and values, then: {then}"
        )]);
    }
    let shares = objects
        .iter()
        .filter(|it| divided_field(&it.manifest).is_some());
    let shares = Vec::from_iter(shares.map(|object| {
        format!(
            "the cluster has only a share of the replicas of {}, so their total is unknown: apply the objects on the \
             hub with the total, and a class that divides it, then: {then}",
            object.id
        )
    }));
    if !shares.is_empty() {
        return Err(shares);
    }
    let proposal = Proposal {
        placement: placement.clone(),
        exists,
        filter,
    };
    let live = forecast::read(hub, proposal, forecast::UserReadScope::Fleet).await;
    let live =
        live.map_err(|error| vec![format!("reading the hub failed: {}", error.message())])?;
    let selection = live.selection.map_err(|error| {
        vec![format!(
            "can't determine what placement {key} selects: {error}"
        )]
    })?;
    let selected = selection
        .manifests
        .iter()
        .map(|manifest| manifest.id.clone());
    let interest = selection_after_restore(placement, objects).map_err(|why| vec![why])?;
    let problems = selection_problems(&key, &interest, objects, &selected.collect(), then);
    if problems.is_empty() {
        Ok(())
    } else {
        Err(problems)
    }
}

/// The objects that a placement would select once the restored objects are on the hub.
fn selection_after_restore(
    placement: &Placement,
    objects: &[RestoredObject],
) -> Result<Interest, String> {
    let terms = matcher::read(&placement.spec.resource_selectors)?;
    let own = placement.metadata.namespace.clone();
    let mut interest = Interest {
        terms,
        whole: BTreeSet::new(),
        bound: own,
    };
    for object in objects
        .iter()
        .filter(|object| object.id.kind == "Namespace")
    {
        let labels = labels_of(&object.manifest);
        let name = &object.id.name;
        for term in interest.terms.clone() {
            match term.scope.filter(|_| term.choice.picks(name, &labels)) {
                Some(SelectionScope::NamespaceWithResources) => {
                    interest.whole.insert(name.clone());
                }
                Some(SelectionScope::NamespaceWithResourceSelectors) => {
                    interest.bound = Some(name.clone());
                }
                Some(SelectionScope::NamespaceOnly) | None => {}
            }
        }
    }
    Ok(interest)
}

fn selection_problems(
    placement: &ObjectKey,
    interest: &Interest,
    objects: &[RestoredObject],
    selected: &BTreeSet<ManifestId>,
    then: &str,
) -> Vec<String> {
    let mut problems = Vec::new();
    for id in selected.iter().filter(|id| id.group == PLACEMENT_GROUP) {
        problems.push(format!(
            "placement {placement} selects {id}: an envelope can't be restored from a cluster; apply its earlier \
             version on the hub, then: {then}"
        ));
    }
    if !problems.is_empty() {
        return problems;
    }
    for object in objects {
        let id = &object.id;
        let is_selected = interest.selects(Candidate {
            kind: &id.gvk(),
            namespace: id.namespace.as_deref(),
            name: &id.name,
            labels: &labels_of(&object.manifest),
        });
        if !is_selected {
            problems.push(format!(
                "placement {placement} does not select {id}: the object came in an envelope, or the placement's \
                 selectors have changed; apply the envelope or the object on the hub, then: {then}"
            ));
        }
    }
    let had: BTreeSet<ManifestId> = objects.iter().map(|o| o.id.any_version()).collect();
    for id in selected
        .iter()
        .filter(|id| !had.contains(&id.any_version()))
    {
        let namespace = id.namespace.as_deref();
        let namespace = namespace.map(|namespace| format!(" -n {namespace}"));
        problems.push(format!(
            "placement {placement} also selects {id}, which the cluster does not have; to leave the cluster \
             unchanged, delete it on the hub first, which also deletes it on clusters that have it: \
             kubectl delete {} {}{}{}",
            id.kind.to_lowercase(),
            id.name,
            namespace.unwrap_or_default(),
            suggest::flags()
        ));
    }
    problems
}

fn labels_of(manifest: &Value) -> BTreeMap<String, String> {
    let labels = manifest
        .pointer("/metadata/labels")
        .and_then(Value::as_object);
    let texts = labels.into_iter().flatten().filter_map(|(key, value)| {
        let value = value.as_str()?;
        Some((key.clone(), value.to_owned()))
    });
    texts.collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn object(api: &str, kind: &str, namespace: Option<&str>, name: &str) -> RestoredObject {
        let mut metadata = json!({"name": name, "labels": {"of": name}});
        if let Some(namespace) = namespace {
            metadata["namespace"] = json!(namespace);
        }
        RestoredObject::new(json!({"apiVersion": api, "kind": kind, "metadata": metadata}))
    }

    #[test]
    fn restore_is_rejected_if_the_selection_would_differ() {
        let namespace = object("v1", "Namespace", None, "web");
        let config = object("v1", "ConfigMap", Some("web"), "c");
        let role = object("rbac.authorization.k8s.io/v1", "ClusterRole", None, "r");
        let envelope = object(
            "placement.kubernetes-fleet.io/v1beta1",
            "ResourceEnvelope",
            Some("web"),
            "e",
        );
        let whole = json!({"group": "", "version": "v1", "kind": "Namespace", "name": "web"});
        let labelled = json!({"group": "", "version": "v1", "kind": "Namespace",
            "labelSelector": {"matchLabels": {"of": "web"}}});
        let mut only = whole.clone();
        only["selectionScope"] = json!("NamespaceOnly");
        // The selector, the cluster's objects, the currently selected objects, and the expected error.
        let rows = [
            (&whole, vec![&namespace, &config], vec![], None),
            (&labelled, vec![&namespace, &config], vec![&config], None),
            (
                &only,
                vec![&namespace, &config],
                vec![],
                Some("placement web does not select ConfigMap web/c:"),
            ),
            (
                &whole,
                vec![&namespace, &role],
                vec![],
                Some("placement web does not select ClusterRole r:"),
            ),
            (
                &whole,
                vec![&namespace],
                vec![&config],
                Some("kubectl delete configmap c -n web"),
            ),
            (
                &whole,
                vec![&namespace],
                vec![&envelope],
                Some("selects ResourceEnvelope web/e"),
            ),
        ];
        for (selector, objects, selected, expected) in rows {
            let placement: Placement = serde_json::from_value(json!({
                "metadata": {"name": "web"}, "spec": {"resourceSelectors": [selector]}}))
            .unwrap();
            let objects: Vec<RestoredObject> = objects.into_iter().cloned().collect();
            let selected = selected
                .into_iter()
                .map(|object| object.id.clone())
                .collect();
            let interest = selection_after_restore(&placement, &objects).unwrap();
            let found = selection_problems(
                &ObjectKey::cluster("web"),
                &interest,
                &objects,
                &selected,
                "windlass recover web --accept hub",
            );
            match expected {
                None => assert!(found.is_empty(), "{found:?}"),
                Some(words) => {
                    assert_eq!(found.len(), 1, "{found:?}");
                    assert!(found[0].contains(words), "{found:?}");
                }
            }
        }
    }
}
