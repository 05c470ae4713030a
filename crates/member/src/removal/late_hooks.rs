//! Whether the `pre-delete` hooks that a cluster's version lacks can still run. The same rule decides whether a removal
//! advises them, so that the advice can be followed.

use windlass_api::text;
use windlass_api::work::{ExtendedAppliedWork, Origin};
use windlass_render::hooks::late::LateHookChoice;
use windlass_render::hooks::record::HookRecord;

use crate::removal::demand::Demand;
use crate::rules::inventory::Inventory;

/// What the Addon says about such hooks; none if they can't run on a cluster that has this inventory.
pub(crate) fn late_hook_choice<'a>(
    work: &ExtendedAppliedWork,
    inventory: &Inventory,
    references: &'a dyn Demand,
) -> Option<&'a LateHookChoice> {
    let late = references.late_hooks()?;
    let is_open = HookRecord::of(work).is_none_or(|it| it.on_delete.is_empty() && !it.is_settled);
    let is_created = |id| {
        let entry = inventory.get(id);
        entry.is_some_and(|it| it.uid.is_some() && it.origin != Some(Origin::Adopted))
    };
    (is_open && !references.skips_delete_hooks() && late.required.iter().all(is_created))
        .then_some(&late.choice)
}

/// Names the skipped hooks before all else that a blocked removal waits for, because long messages are cut.
pub(super) fn advise_skipped_hooks(choice: Option<&LateHookChoice>, waits: &mut [String]) {
    if let (Some(LateHookChoice::Skipped(names)), Some(first)) = (choice, waits.first_mut()) {
        *first = format!(
            "objects that the chart's skipped pre-delete hook {} may remove (to run it, and let it delete data, set \
             spec.hooks: RunWithDelete on the Addon): {first}",
            text::some_of(names, 3)
        );
    }
}
