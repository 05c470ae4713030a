//! Converts the result of a delivery to the status of the binding.

pub use windlass_render::report::{Failure, Summary};

use crate::pass::outcome::Outcome;

/// The former name of [`Summary`].
#[deprecated(note = "use `Summary`")]
pub type Told<'a> = Summary<'a>;

/// Summarizes the result. Messages name the first object in order, so that they stay stable.
#[must_use]
pub fn binding_conditions(outcome: &Outcome) -> Summary<'_> {
    windlass_render::report::conditions(&outcome.manifests, &outcome.leftovers)
}
