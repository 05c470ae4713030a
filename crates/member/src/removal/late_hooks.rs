//! Whether the `pre-delete` hooks that a cluster's version lacks can still run. The same rule decides whether a removal
//! advises them, so that the advice can be followed.

use windlass_api::text;
use windlass_api::work::{AppliedWork, Origin};
use windlass_objects::hooks::HookEvent;
use windlass_objects::hooks::late::LateHookChoice;
use windlass_objects::hooks::record::HookRecord;
use windlass_objects::manifest::ManifestId;

use crate::removal::order::is_built_in_workload;
use crate::removal::remover::Removal;
use crate::rules::inventory::{Inventory, id_of};

/// What the Addon says about such hooks; none if they can't run on a cluster that has this inventory.
pub(crate) fn late_hook_choice<'a>(
    work: &AppliedWork,
    inventory: &Inventory,
    removal: &'a Removal,
) -> Option<&'a LateHookChoice> {
    let late = removal.late_hooks.as_ref()?;
    let is_open = HookRecord::of(work).is_none_or(|it| it.on_delete.is_empty() && !it.is_settled);
    let is_created = |id: &ManifestId| {
        // The hub may have guessed the namespace.
        let without_namespace = ManifestId {
            namespace: None,
            ..id.clone()
        };
        let entry = inventory
            .get(id)
            .or_else(|| inventory.get(&without_namespace));
        entry.is_some_and(|it| it.uid.is_some() && it.origin != Some(Origin::Adopted))
    };
    (is_open && !removal.skips_delete_hooks && late.required.iter().all(is_created))
        .then_some(&late.choice)
}

/// Ends what a blocked removal waits for with a sentence about the skipped hooks, if turning them on would run them.
pub(super) fn advise_skipped_hooks(
    work: &AppliedWork,
    inventory: &Inventory,
    removal: &Removal,
    waits: &mut Vec<String>,
) {
    let Some(LateHookChoice::Skipped(names)) = late_hook_choice(work, inventory, removal) else {
        return;
    };
    // The removal records this event once it knows that all workloads go.
    let do_workloads_go = HookRecord::of(work).is_some_and(|it| it.event == HookEvent::Delete);
    // Without a workload, a removal has deleted the accounts and rights before anything can block it.
    let mut ids = inventory.entries().iter().map(id_of);
    if do_workloads_go && ids.any(|it| is_built_in_workload(&it)) {
        // Long messages are cut.
        *waits = vec![format!(
            "{}. The chart's pre-delete hook {} is skipped; to run it, and let it delete data, set spec.hooks: \
             RunWithDelete on the Addon",
            text::some_of(&*waits, 3),
            text::some_of(names, 3)
        )];
    }
}
