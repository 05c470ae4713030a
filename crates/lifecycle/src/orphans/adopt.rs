//! Copies an orphan's objects to the hub, and creates a placement that selects them for the clusters that have them.
//! The clusters then already match the desired state.

use std::collections::BTreeSet;
use std::sync::Arc;

use k8s_openapi::api::core::v1::Namespace;
use windlass_api::ObjectKey;
use windlass_api::placement::{
    PlacementPolicy, PlacementSpec, PlacementType, ResourceSelectorTerm, SelectionScope,
};
use windlass_api::scoped::Placement;
use windlass_api::text::some_of;
use windlass_cluster::{ApiError, Writer, clock};
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_frontend::member_clusters::Use;
use windlass_frontend::member_credentials::Credentials;
use windlass_frontend::stdio::print_line;
use windlass_frontend::{Failure, suggest};
use windlass_hub::caches::scoped::api_in;
use windlass_objects::revision::Record;
use windlass_plan::selection::rules::ApiFilter;

use super::OrphanOptions;
use super::find::{Orphan, find};
use crate::restore::settle::{KeptVersionRecord, wait_until_recognized};
use crate::restore::{self, RestoredObject, refusal_message};

pub async fn run(
    hub: &Writer,
    own: Credentials,
    which: &OrphanOptions,
    filter: ApiFilter,
) -> Result<(), Failure> {
    let members = which.read_members(hub, own, "adopt").await?;
    let found = find(hub, Arc::clone(&members), None).await?;
    let orphan = which.find_orphan(&found)?;
    if let Some(placement) = orphan.left_by() {
        return Err(format!(
            "AppliedWork {} lists what placement {placement} has left, which is not a whole app; place \
             the app on that cluster again: a placement of any name takes the objects back",
            orphan.name
        )
        .into());
    }
    let key = orphan
        .placement
        .as_ref()
        .ok_or_else(|| format!("AppliedWork {} does not name its placement", orphan.name))?;
    require_placement_absent(hub, key, &orphan.cluster).await?;
    let client = members.connect(&orphan.cluster, Use::Read).await?;
    let objects = restore::reconstruct_objects(&orphan.cluster, &client, &orphan.work).await;
    let objects = objects.map_err(|problems| refusal_message(&problems))?;
    let siblings = found
        .orphans
        .iter()
        .filter(|other| other.placement.as_ref() == Some(key));
    let (same, others): (Vec<&Orphan>, Vec<&Orphan>) =
        siblings.partition(|other| content_record(other) == content_record(orphan));
    let clusters = same.iter().map(|orphan| orphan.cluster.clone()).collect();
    let placement =
        build_placement(key, &objects, clusters).map_err(|problems| refusal_message(&problems))?;
    let then = "create a placement that selects it, which takes over what runs on the cluster";
    restore::check_selection(
        hub.client(),
        &placement,
        false,
        &objects,
        filter.clone(),
        then,
    )
    .await
    .map_err(|problems| refusal_message(&problems))?;
    restore::write(hub, &objects).await?;
    let created = hub.create(&placement).await;
    created.context(&format!("creating placement {key}"))?;
    print_line(&format!(
        "created {} {key} on the hub",
        placement.kind_text()
    ));
    let records: Vec<KeptVersionRecord> = same
        .iter()
        .map(|orphan| KeptVersionRecord {
            cluster: orphan.cluster.clone(),
            record: orphan.version_record().to_owned(),
        })
        .collect();
    let until = clock::monotonic() + which.timeout;
    wait_until_recognized(hub, key, &records, &objects, &filter, until).await?;
    let names = |of: &[&Orphan]| -> String {
        let names: Vec<&str> = of.iter().map(|orphan| orphan.cluster.as_str()).collect();
        names.join(", ")
    };
    print_line(&format!(
        "placement {key} now manages what runs on {}; nothing was changed there",
        names(&same)
    ));
    if !others.is_empty() {
        print_line(&format!(
            "other versions of it run on {}: to compare one, add its cluster to spec.policy.clusterNames of the \
             placement, then run windlass recover {key}{}",
            names(&others),
            suggest::flags()
        ));
    }
    if !found.without_credentials.is_empty() {
        print_line(&format!(
            "it may also run on {}, which you gave no credentials for: if so, add the cluster to \
             spec.policy.clusterNames of the placement",
            some_of(&found.without_credentials, 5)
        ));
    }
    Ok(())
}

/// Fails if the placement exists, because the restored objects would change it on its other clusters.
async fn require_placement_absent(
    hub: &Writer,
    key: &ObjectKey,
    cluster: &str,
) -> Result<(), Failure> {
    let api = api_in::<Placement>(hub.client().clone(), &key.namespace);
    let found = api.get_opt(&key.name).await.map_err(ApiError::from_kube);
    let found = found.context("reading the placement")?;
    if found.is_some() {
        return Err(format!(
            "placement {key} exists, but does not select cluster {cluster}; change it to select the cluster: the hub \
             then takes over what runs there, or leaves it unchanged and shows the differences (windlass recover \
             {key})"
        )
        .into());
    }
    if key.namespace.is_empty() {
        return Ok(());
    }
    let namespace = hub.get::<Namespace>(None, &key.namespace).await;
    match namespace.context("reading the placement's namespace")? {
        Some(_) => Ok(()),
        None => Err(format!(
            "the namespace of placement {key} does not exist on the hub; to create it: kubectl create namespace {}{}",
            key.namespace,
            suggest::flags()
        )
        .into()),
    }
}

/// Builds a placement that selects exactly these objects, once they are on the hub.
///
/// # Errors
/// One message for each object that no placement can select.
fn build_placement(
    key: &ObjectKey,
    objects: &[RestoredObject],
    clusters: Vec<String>,
) -> Result<Placement, Vec<String>> {
    let namespaces = objects
        .iter()
        .filter(|object| object.id.kind == "Namespace");
    let placed: BTreeSet<&str> = namespaces.map(|object| object.id.name.as_str()).collect();
    let (mut selectors, mut problems) = (Vec::new(), Vec::new());
    for object in objects {
        let id = &object.id;
        match id.namespace.as_deref() {
            // The selector of the object's Namespace already includes the object.
            Some(namespace) if key.namespace.is_empty() && placed.contains(namespace) => continue,
            Some(namespace) if namespace != key.namespace => {
                problems.push(format!(
                    "{id} came in an envelope, because placement {key} did not place its Namespace; put it in an \
                     envelope on the hub, and create a placement that selects the envelope"
                ));
                continue;
            }
            Some(_) | None => {}
        }
        let inside = |other: &RestoredObject| other.id.namespace.as_deref() == Some(&id.name);
        let scope = (id.kind == "Namespace").then(|| match objects.iter().any(inside) {
            true => SelectionScope::NamespaceWithResources,
            false => SelectionScope::NamespaceOnly,
        });
        selectors.push(ResourceSelectorTerm {
            group: id.group.clone(),
            version: id.version.clone(),
            kind: id.kind.clone(),
            name: Some(id.name.clone()),
            label_selector: None,
            selection_scope: scope,
        });
    }
    if !problems.is_empty() {
        return Err(problems);
    }
    let spec = PlacementSpec {
        resource_selectors: selectors,
        policy: Some(PlacementPolicy {
            placement_type: Some(PlacementType::PickFixed),
            cluster_names: Some(clusters),
            ..Default::default()
        }),
        ..Default::default()
    };
    Ok(Placement::new(&key.name, spec).within(&key.namespace))
}

/// The version of the orphan's content on its cluster.
fn content_record(orphan: &Orphan) -> Record {
    Record::parse(orphan.version_record()).content()
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_objects::manifest::Manifest;

    use super::*;

    fn object(api: &str, kind: &str, namespace: Option<&str>, name: &str) -> RestoredObject {
        let manifest = json!({"apiVersion": api, "kind": kind, "metadata": {"name": name, "namespace": namespace}});
        RestoredObject {
            id: Manifest::of_snapshot(manifest.clone()).id,
            manifest,
        }
    }

    #[test]
    fn adopting_placement_selects_exactly_the_orphaned_objects() {
        use SelectionScope::{NamespaceOnly, NamespaceWithResources};
        let config = |namespace| object("v1", "ConfigMap", Some(namespace), "c");
        let namespace = |name| object("v1", "Namespace", None, name);
        let class = object("scheduling.k8s.io/v1", "PriorityClass", None, "p");
        let (of_cluster, of_team) = (ObjectKey::cluster("x"), ObjectKey::namespaced("team", "x"));
        let whole = Some(NamespaceWithResources);
        let rows = [
            (
                &of_cluster,
                vec![namespace("web"), config("web")],
                Ok(vec![("web", whole)]),
            ),
            (
                &of_cluster,
                vec![namespace("web")],
                Ok(vec![("web", Some(NamespaceOnly))]),
            ),
            (
                &of_cluster,
                vec![class, namespace("web"), config("web")],
                Ok(vec![("p", None), ("web", whole)]),
            ),
            (
                &of_cluster,
                vec![config("web")],
                Err("ConfigMap web/c came in an envelope"),
            ),
            (&of_team, vec![config("team")], Ok(vec![("c", None)])),
            (
                &of_team,
                vec![config("web")],
                Err("ConfigMap web/c came in an envelope"),
            ),
        ];
        for (key, objects, expected) in rows {
            let made = build_placement(key, &objects, vec!["east".to_owned()]);
            match (made, expected) {
                (Ok(placement), Ok(expected)) => {
                    let selectors = placement.spec.resource_selectors.iter();
                    let selectors: Vec<_> = selectors
                        .map(|term| (term.name.as_deref().unwrap(), term.selection_scope))
                        .collect();
                    assert_eq!(selectors, expected);
                }
                (Err(problems), Err(words)) => assert!(problems[0].contains(words), "{problems:?}"),
                (other, _) => panic!("{other:?}"),
            }
        }
    }
}
