//! Warns of safety marks that Flux will remove. Only field managers show that, and caches and snapshots have none.

use std::collections::{BTreeMap, BTreeSet};

use kube::api::ListParams;
use kube::{Client, ResourceExt};
use windlass_api::addon::Addon;
use windlass_api::gitops::{FLUX_NAME, LASTING_FLAG, safety_marks_that_flux_removes};
use windlass_api::scoped::Placement;
use windlass_api::{PLACEMENT_GROUP, STORAGE_VERSION, text};
use windlass_cluster::client::dynamic_api;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_cluster::{ApiError, Discovery};
use windlass_objects::manifest::ManifestId;
use windlass_plan::identifier::id_of;
use windlass_plan::planner::status::selected_before;

/// How many marks a warning names.
const NAMED: usize = 10;

/// The warning for a placement, its Addon, the objects in its status, and those that it would select.
pub async fn of_placement(
    client: &Client,
    placement: &Placement,
    mut selected: BTreeSet<ManifestId>,
) -> Option<String> {
    selected.extend(selected_before(placement).iter().map(id_of));
    if placement.labels().contains_key(FLUX_NAME) {
        selected.insert(ManifestId {
            group: PLACEMENT_GROUP.to_owned(),
            version: STORAGE_VERSION.to_owned(),
            kind: placement.kind_text().to_owned(),
            namespace: placement.namespace(),
            name: placement.name_any(),
        });
    }
    let owners = placement.owner_references().iter();
    selected.extend(
        owners
            .filter(|it| it.kind == "Addon")
            .map(|it| addon_id(&it.name)),
    );
    warning(client, selected).await
}

/// The warning for an Addon itself.
pub async fn of_addon(client: &Client, addon: &Addon) -> Option<String> {
    addon.labels().get(FLUX_NAME)?;
    warning(client, BTreeSet::from([addon_id(&addon.name_any())])).await
}

fn addon_id(name: &str) -> ManifestId {
    let kind = kube::api::ApiResource::erase::<Addon>(&());
    ManifestId {
        group: kind.group,
        version: kind.version,
        kind: kind.kind,
        namespace: None,
        name: name.to_owned(),
    }
}

async fn warning(client: &Client, objects: BTreeSet<ManifestId>) -> Option<String> {
    match read_marks(client, objects).await {
        Ok(marks) if marks.is_empty() => None,
        Ok(marks) => Some(format!(
            "at its next reconcile, Flux will remove what kubectl has written: {}. Add that in Git, or apply all of \
             the object's marks at once with kubectl apply --server-side {LASTING_FLAG}",
            text::some_of(marks, NAMED)
        )),
        Err(error) => Some(format!(
            "can't check whether Flux will remove a safety mark: {}",
            error.message()
        )),
    }
}

/// Sends one list per kind, which is empty without Flux. Skips the kinds that the user may not list.
async fn read_marks(
    client: &Client,
    objects: BTreeSet<ManifestId>,
) -> Result<Vec<String>, ApiError> {
    let mut by_kind: BTreeMap<_, Vec<&ManifestId>> = BTreeMap::new();
    for id in &objects {
        by_kind
            .entry((&id.group, &id.version, &id.kind))
            .or_default()
            .push(id);
    }
    let (discovery, mut marks) = (Discovery::new(client.clone()), Vec::new());
    for ids in by_kind.into_values() {
        let Some(&first) = ids.first() else { continue };
        let Some(kind) = discovery.kind(&first.gvk()).await? else {
            continue;
        };
        let mut params = ListParams::default().labels(FLUX_NAME);
        if ids.len() == 1 {
            params = params.fields(&format!("metadata.name={}", first.name));
        }
        let has_one_namespace = ids.iter().all(|it| it.namespace == first.namespace);
        let namespace = first.namespace.as_deref().filter(|_| has_one_namespace);
        let api = dynamic_api(client, &kind.resource, namespace.unwrap_or_default());
        let listed = api
            .list_metadata(&params)
            .await
            .map_err(ApiError::from_kube);
        for live in none_if_refused_or_missing(listed)?.into_iter().flatten() {
            let id = ManifestId {
                namespace: live.namespace(),
                name: live.name_any(),
                ..first.clone()
            };
            if objects.contains(&id) {
                let keys = safety_marks_that_flux_removes(&live.metadata);
                marks.extend(keys.iter().map(|key| format!("{key} on {id}")));
            }
        }
    }
    Ok(marks)
}
