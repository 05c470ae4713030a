//! Computes and writes the status of an Addon.

use std::sync::Arc;

use jiff::SignedDuration;
use windlass_addons::placed::{Inputs, Outcome, Placed, Terms, evaluate};
use windlass_addons::release::notes;
use windlass_api::addon::{Addon, AddonStatus};

use windlass_cluster::{ApiError, clock};

use super::addon::AddonActor;
use super::jitter;

/// Sets the conditions after a reconcile. Returns when they may change without an event.
pub(super) fn update_conditions(
    known: &mut AddonStatus,
    addon: &Addon,
    mut outcome: Outcome,
) -> Option<SignedDuration> {
    if let Outcome::Rendered(
        Placed::Available(message) | Placed::Progressing(message) | Placed::Failing(message),
    ) = &mut outcome
    {
        for note in notes::render_notes(&addon.spec.options, known) {
            message.append(&note);
        }
    }
    let mut terms = Terms::of(addon, known);
    terms.timeout = terms
        .timeout
        .filter(|_| addon.metadata.deletion_timestamp.is_none());
    let (status, again) = evaluate(&Inputs {
        generation: addon.metadata.generation.unwrap_or_default(),
        now: clock::now(),
        jitter: jitter(),
        known,
        outcome: &outcome,
        terms,
    });
    *known = status;
    again
}

impl AddonActor {
    pub(super) async fn write_status(
        &self,
        addon: &Arc<Addon>,
        status: &AddonStatus,
    ) -> Result<Arc<Addon>, ApiError> {
        if addon.status.as_ref() == Some(status) {
            return Ok(Arc::clone(addon));
        }
        let mut changed = Addon::clone(addon);
        changed.status = Some(status.clone());
        let _own = self.world.queues.own.begin_write(&changed, status);
        let live = self.writer.replace_status(&changed).await?;
        self.world.observer.addon_status(addon, status);
        self.world.addons.observe(&live);
        Ok(Arc::new(live))
    }
}
