//! Maintains the placement of an Addon, which the hub or a user created.

use std::collections::BTreeMap;

use kube::ResourceExt;
use serde_json::{Value, json};
use windlass_addons::placed::{Outcome, Placed, Why};
use windlass_api::ObjectKey;
use windlass_api::addon::placed::InlinePlacement;
use windlass_api::addon::{Addon, RenderedEnvelope};
use windlass_api::registry::keys::ADDON;
use windlass_api::registry::{keys, reasons};
use windlass_api::scoped::Placement;
use windlass_cluster::{ApiError, Writer};
use windlass_plan::selection::renders::kind_of;
use windlass_plan::selection::rules::ApiFilter;
use windlass_status::digest::Digest;

use super::gates;
use super::owner::{has_hub_finalizer, has_same_name, is_owned_by};
use crate::caches::addons::addon_placement_name;
use crate::owner::owner_reference;
use crate::world::World;

/// Gives the existing placement of an Addon the Addon's class and dependencies. Returns why the Addon must not render,
/// if its placement lacks them.
///
/// # Errors
/// The API server did not answer.
pub(super) async fn ensure_gates(
    world: &World,
    writer: &Writer,
    addon: &Addon,
) -> Result<Option<Outcome>, ApiError> {
    let live = world
        .placements
        .get(&ObjectKey::cluster(addon_placement_name(addon)));
    if addon.spec.placement.inline.is_none() {
        return Ok(gates::check_gates_enforced(addon, live.as_deref()));
    }
    let own = live.filter(|live| is_owned_by(&**live, addon) || is_from_earlier_addon(live, addon));
    let Some(changed) = own.and_then(|live| gates::placement_with_updated_gates(addon, &live))
    else {
        return Ok(None);
    };
    Ok(
        match handle_write_result(world, writer.replace(&changed).await)? {
            Err(Placed::Refused(why)) => Some(Outcome::Refused(why)),
            _ => None,
        },
    )
}

/// Creates the placement of an Addon, or updates it to the Addon's spec. A placement that a user has created stays as
/// it is.
///
/// # Errors
/// Why that is not possible, or that the API server did not answer.
pub(super) async fn ensure_placement(
    world: &World,
    writer: &Writer,
    addon: &Addon,
    filter: &ApiFilter,
    envelopes: &[RenderedEnvelope],
) -> Result<Result<(), Placed>, ApiError> {
    let name = addon_placement_name(addon);
    let live = world.placements.get(&ObjectKey::cluster(&name));
    let Some(inline) = &addon.spec.placement.inline else {
        let missing = live.is_none().then(|| {
            let message = format!("ClusterResourcePlacement {name} does not exist; create it");
            Placed::Waits(Why::new(reasons::PLACEMENT_NOT_FOUND, message))
        });
        return Ok(missing.map_or(Ok(()), Err));
    };
    let wanted = desired_placement(addon, &name, inline, filter, envelopes);
    let Some(live) = live else {
        return handle_write_result(world, writer.create(&wanted).await);
    };
    let is_owned = is_owned_by(&*live, addon);
    if !is_owned && !is_from_earlier_addon(&live, addon) {
        let message = format!(
            "ClusterResourcePlacement {name} does not belong to this Addon; create the Addon again, with another \
             name or with that placement in spec.placement.ref"
        );
        return Ok(Err(Placed::Refused(Why::new(
            reasons::PLACEMENT_CONFLICT,
            message,
        ))));
    }
    let asked = wanted.annotations().get(keys::ADDON_ASKED);
    let (is, should) = (json!(live.spec), json!(wanted.spec));
    // If a field exists that the Addon does not set, a user added it. Inside the fields that the Addon sets, the API
    // server adds defaults.
    let added = ["policy", "strategy"]
        .iter()
        .any(|field| should.get(field).is_none() && is.get(field).is_some());
    let waits = |of: &BTreeMap<String, String>| of.contains_key(keys::DELETION_CONFIRMED);
    if is_owned
        && live.annotations().get(keys::ADDON_ASKED) == asked
        && waits(live.annotations()) == waits(wanted.annotations())
        && !added
        && is_json_superset(&is, &should)
    {
        return Ok(Ok(()));
    }
    let mut changed: Placement = (*live).clone();
    changed.spec = wanted.spec;
    changed.metadata.owner_references = wanted.metadata.owner_references;
    changed.annotations_mut().remove(keys::DELETION_CONFIRMED);
    changed
        .annotations_mut()
        .extend(wanted.metadata.annotations.unwrap_or_default());
    handle_write_result(world, writer.replace(&changed).await)
}

/// Caches the placement that was written, or explains why it was rejected.
fn handle_write_result(
    world: &World,
    written: Result<Placement, ApiError>,
) -> Result<Result<(), Placed>, ApiError> {
    match written {
        Ok(live) => {
            world.placements.observe(live);
            Ok(Ok(()))
        }
        Err(ApiError::Rejected(why)) => Ok(Err(rejected_state(&why))),
        Err(error) => Err(error),
    }
}

/// Whether the hub created a placement for an earlier Addon of the same name: it was restored from a backup, or was
/// not deleted with that Addon.
fn is_from_earlier_addon(placement: &Placement, addon: &Addon) -> bool {
    let mut owners = placement.owner_references().iter();
    placement.labels().get(keys::ADDON) == Some(&addon.name_any())
        && placement.annotations().contains_key(keys::ADDON_ASKED)
        && owners.all(|owner| has_same_name(owner, addon))
}

fn rejected_state(why: &str) -> Placed {
    let message = format!("The placement can't be created from spec.placement.inline: {why}");
    Placed::Refused(Why::new(reasons::PLACEMENT_REJECTED, message))
}

pub(super) fn desired_placement(
    addon: &Addon,
    name: &str,
    inline: &InlinePlacement,
    filter: &ApiFilter,
    envelopes: &[RenderedEnvelope],
) -> Placement {
    let mut selectors = vec![json!({
        "group": "", "version": "v1", "kind": "Namespace", "name": addon.spec.namespace,
        "selectionScope": "NamespaceWithResourceSelectors",
    })];
    // No placement creates or deletes a reserved namespace. Its objects are in ClusterResourceEnvelopes.
    selectors.retain(|_| !filter.is_reserved(&addon.spec.namespace));
    let mut kinds: Vec<_> = envelopes
        .iter()
        .map(|envelope| kind_of(envelope).kind)
        .collect();
    kinds.sort();
    kinds.dedup();
    for kind in kinds {
        selectors.push(json!({
            "group": windlass_api::PLACEMENT_GROUP, "version": windlass_api::STORAGE_VERSION, "kind": kind,
            "labelSelector": {"matchLabels": {ADDON: addon.name_any()}},
        }));
    }
    let mut placement = Placement::new(name, Default::default());
    placement.spec.resource_selectors = selectors
        .into_iter()
        .filter_map(|selector| serde_json::from_value(selector).ok())
        .collect();
    placement.spec.policy.clone_from(&inline.policy);
    placement.spec.strategy.clone_from(&inline.strategy);
    let asked = Digest::of_json(&json!(placement.spec)).to_string();
    let mut annotations = BTreeMap::from([(keys::ADDON_ASKED.to_owned(), asked)]);
    if has_hub_finalizer(addon) {
        annotations.insert(keys::DELETION_CONFIRMED.to_owned(), "false".to_owned());
    }
    placement.metadata.annotations = Some(annotations);
    gates::copy_gate_annotations(addon, &mut placement);
    placement.metadata.labels = Some(BTreeMap::from([(keys::ADDON.to_owned(), addon.name_any())]));
    placement.metadata.owner_references = Some(vec![owner_reference(addon)]);
    placement
}

/// Whether `is` contains all values of `should`. Fields that the API server added are ignored.
fn is_json_superset(is: &Value, should: &Value) -> bool {
    match (is, should) {
        (Value::Object(is), Value::Object(should)) => should
            .iter()
            .all(|(key, value)| is.get(key).is_some_and(|is| is_json_superset(is, value))),
        (Value::Array(is), Value::Array(should)) => {
            is.len() == should.len()
                && is
                    .iter()
                    .zip(should)
                    .all(|(is, should)| is_json_superset(is, should))
        }
        _ => is == should,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comparison_ignores_fields_added_by_the_api_server() {
        for (is, should, same) in [
            (json!({"a": 1, "added": 2}), json!({"a": 1}), true),
            (json!({"a": 1}), json!({"a": 1, "b": 2}), false),
            (
                json!({"a": {"b": 1, "added": 1}}),
                json!({"a": {"b": 1}}),
                true,
            ),
            (json!({"a": 2}), json!({"a": 1}), false),
            (json!([{"a": 1, "added": 1}]), json!([{"a": 1}]), true),
            (json!([1, 2]), json!([1]), false),
            (json!([2, 1]), json!([1, 2]), false),
        ] {
            assert_eq!(is_json_superset(&is, &should), same, "{is} {should}");
        }
    }
}
