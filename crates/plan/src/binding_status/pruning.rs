//! Whether a cluster still has objects that its version has dropped.

use windlass_api::conditions::{Stage, Status};
use windlass_api::registry::condition_types;
use windlass_api::scoped::Binding;
use windlass_render::data::DataRecord;
use windlass_status::conditions::{find, is_true, status};

use crate::identifier::id_of;

/// Retained data doesn't count, because it may stay for days.
#[must_use]
pub fn may_have_dropped_objects(binding: &Binding) -> bool {
    let Some(reported) = &binding.status else {
        return false;
    };
    let conditions = reported.conditions.as_deref().unwrap_or_default();
    let is_false = |type_| find(conditions, type_).is_some_and(|it| status(it) == Status::False);
    let retained = DataRecord::of(binding).retained;
    let mut leftovers = reported.leftover_placements.iter().flatten();
    is_false(Stage::Applied.as_str())
        || is_false(condition_types::HOOKS_SUCCEEDED)
        || is_true(conditions, condition_types::PRUNING)
        || leftovers.any(|it| retained.iter().all(|kept| kept.id != id_of(&it.identifier)))
}
