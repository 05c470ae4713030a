//! The data that a placement has left on clusters.

use windlass_api::Condition;
use windlass_api::conditions::placement_data_retained;
use windlass_api::scoped::{Placement, Scope};
use windlass_status::conditions::find;

/// The condition that names the left data, if there is any.
#[must_use]
pub fn condition(placement: &Placement) -> Option<&Condition> {
    let type_ = placement_data_retained(Scope::of(placement));
    find(placement.conditions(), type_)
}
