//! The inventory lists the objects that a component has, will create, or will remove. The controller writes it before
//! it changes those objects.

use std::collections::{HashMap, HashSet};

use jiff::Timestamp;
use windlass_member::manifest::ManifestId;
use windlass_status::conditions;

use crate::dependent::{Dependent, ProvidedType, id_of, is_api_service, is_namespace};
use crate::error::Error;
use crate::status::{InventoryItem, Phase};

/// Returns the inventory to write before applying. It schedules new and changed objects for application, and obsolete
/// objects for deletion. Desired objects come first, in the generator's order.
///
/// # Errors
/// A kind or a namespace would be deleted while other objects still need it.
pub fn planned(wanted: &[Dependent], items: &[InventoryItem]) -> Result<Vec<InventoryItem>, Error> {
    let known: HashMap<ManifestId, &InventoryItem> = items
        .iter()
        .map(|item| (id_of(item).any_version(), item))
        .collect();
    let mut planned: Vec<InventoryItem> = wanted
        .iter()
        .map(|one| item_scheduled_for_apply(one, known.get(&one.id().any_version()).copied()))
        .collect();
    let kept: HashSet<ManifestId> = wanted.iter().map(|one| one.id().any_version()).collect();
    let surplus: Vec<&InventoryItem> = items
        .iter()
        .filter(|item| !kept.contains(&id_of(item).any_version()))
        .collect();
    for item in &surplus {
        if let Some(needs) = wanted.iter().find(|one| depends_on_item(one, item)) {
            return Err(Error::Failed(format!(
                "{} can't be deleted while {} needs it",
                id_of(item),
                needs.id()
            )));
        }
    }
    planned.extend(surplus.into_iter().map(item_scheduled_for_deletion));
    Ok(planned)
}

/// Whether an inventory item is an object's namespace or provides its kind.
fn depends_on_item(one: &Dependent, item: &InventoryItem) -> bool {
    let id = id_of(item);
    let is_home = is_namespace(&id) && one.id().namespace.as_deref() == Some(id.name.as_str());
    // An orphaned item remains available.
    item.delete_policy.deletes_surplus() && (is_home || provides(item, one.id()))
}

/// Whether an item provides the kind of an object.
#[must_use]
pub fn provides(item: &InventoryItem, id: &ManifestId) -> bool {
    item.provided().any(|kind| kind.has(id))
}

fn item_scheduled_for_apply(one: &Dependent, old: Option<&InventoryItem>) -> InventoryItem {
    let id = one.id();
    let treatment = &one.treatment;
    let order = |order: i32| Some(order).filter(|order| *order != 0);
    let same = old.filter(|old| old.digest == one.digest && !old.is_leaving());
    InventoryItem {
        group: id.group.clone(),
        version: id.version.clone(),
        kind: id.kind.clone(),
        namespace: id.namespace.clone(),
        name: id.name.clone(),
        adoption_policy: treatment.policies.adoption,
        reconcile_policy: treatment.policies.reconcile,
        update_policy: treatment.policies.update,
        delete_policy: treatment.policies.delete,
        apply_order: order(treatment.apply_order),
        delete_order: order(treatment.delete_order),
        managed_types: one.provides.iter().map(ProvidedType::text).collect(),
        digest: one.digest.clone(),
        phase: same.map_or(Phase::ScheduledForApplication, |old| old.phase),
        status: same.and_then(|old| old.status.clone()),
        last_applied_at: old.and_then(|old| old.last_applied_at.clone()),
        uid: old.and_then(|old| old.uid.clone()),
    }
}

fn item_scheduled_for_deletion(item: &InventoryItem) -> InventoryItem {
    let phase = match item.phase {
        Phase::Deleting => Phase::Deleting,
        _ => Phase::ScheduledForDeletion,
    };
    InventoryItem {
        phase,
        ..item.clone()
    }
}

impl InventoryItem {
    /// Whether the object is scheduled for deletion or being deleted.
    #[must_use]
    pub fn is_leaving(&self) -> bool {
        matches!(self.phase, Phase::ScheduledForDeletion | Phase::Deleting)
    }

    /// The kinds that the object provides.
    pub fn provided(&self) -> impl Iterator<Item = ProvidedType> {
        let types = self.managed_types.iter();
        types.filter_map(|text| ProvidedType::parse(text))
    }

    /// Records that the object was applied.
    pub(crate) fn record_applied(&mut self, created: bool, now: Timestamp) {
        self.phase = if created {
            Phase::Creating
        } else {
            Phase::Updating
        };
        self.last_applied_at = Some(conditions::time(now));
    }

    /// Records its readiness. The phase stays Ready until the desired state changes; `status` shows the current state.
    pub(crate) fn set_readiness(&mut self, status: &str, is_ready: bool) {
        self.status = Some(status.to_owned());
        if is_ready {
            self.phase = Phase::Ready;
        }
    }
}

/// Returns the indexes of the `leaving` items to remove next. The lowest delete wave comes first. Within a wave, the
/// order is:
///
/// 1. Instances of kinds that another item or the component itself (`managed`) provides.
/// 2. APIServices, while their servers can still report whether they are in use.
/// 3. Objects of kinds not listed here.
/// 4. CRDs.
/// 5. Namespaces.
///
/// A namespace that will be `deleted` waits for all of the component's objects in it, regardless of their wave.
#[must_use]
pub fn next_to_go(
    items: &[InventoryItem],
    managed: &[ProvidedType],
    leaving: impl Fn(&InventoryItem) -> bool,
    deleted: impl Fn(&InventoryItem) -> bool,
) -> Vec<usize> {
    let class = |item: &InventoryItem| {
        let id = id_of(item);
        let is_provided = || {
            items.iter().any(|other| provides(other, &id))
                || managed.iter().any(|kind| kind.has(&id))
        };
        if is_namespace(&id) {
            4
        } else if is_provided() {
            0
        } else if is_api_service(&id) {
            1
        } else if item.managed_types.is_empty() {
            2
        } else {
            3
        }
    };
    let rank = |item: &InventoryItem| (item.delete_order.unwrap_or(0), class(item));
    let is_used = |item: &InventoryItem| {
        let id = id_of(item);
        let holds = |other: &InventoryItem| other.namespace.as_deref() == Some(id.name.as_str());
        is_namespace(&id) && deleted(item) && items.iter().any(holds)
    };
    let may_go = |item: &InventoryItem| leaving(item) && !is_used(item);
    let lowest = items.iter().filter(|item| may_go(item)).map(rank).min();
    items
        .iter()
        .enumerate()
        .filter(|(_, item)| may_go(item) && Some(rank(item)) == lowest)
        .map(|(at, _)| at)
        .collect()
}
