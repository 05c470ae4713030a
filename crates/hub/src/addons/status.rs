//! Computes and writes the status of an Addon.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use jiff::SignedDuration;
use windlass_addons::placed::{Inputs, Outcome, Placed, Terms, evaluate};
use windlass_addons::release::notes;
use windlass_api::addon::AddonStatus;
use windlass_api::addon::extended::{AddonStatusExtension, ExtendedAddon};
use windlass_cluster::{ApiError, clock};

use super::addon::AddonActor;
use super::jitter;

/// The whole status of an Addon.
#[derive(Clone)]
pub(super) struct FullAddonStatus {
    pub status: AddonStatus,
    pub details: AddonStatusExtension,
}

impl FullAddonStatus {
    pub fn of(addon: &ExtendedAddon) -> Self {
        Self {
            status: addon.status.clone().unwrap_or_default(),
            details: addon.details.clone(),
        }
    }

    /// Sets the conditions after a reconcile. Returns when they may change without an event.
    pub fn update_conditions(
        &mut self,
        addon: &ExtendedAddon,
        mut outcome: Outcome,
    ) -> Option<SignedDuration> {
        if let Outcome::Rendered(
            Placed::Available(message) | Placed::Progressing(message) | Placed::Failing(message),
        ) = &mut outcome
        {
            for note in notes::render_notes(&addon.options, &self.status, &self.details) {
                *message = format!("{}. {note}", message.trim_end_matches('.'));
            }
        }
        let mut terms = Terms::of(addon, self);
        terms.timeout = terms
            .timeout
            .filter(|_| addon.metadata.deletion_timestamp.is_none());
        let (status, again) = evaluate(&Inputs {
            generation: addon.metadata.generation.unwrap_or_default(),
            now: clock::now(),
            jitter: jitter(),
            known: self,
            outcome: &outcome,
            terms,
        });
        self.status = status;
        again
    }
}

impl Deref for FullAddonStatus {
    type Target = AddonStatus;

    fn deref(&self) -> &AddonStatus {
        &self.status
    }
}

impl DerefMut for FullAddonStatus {
    fn deref_mut(&mut self) -> &mut AddonStatus {
        &mut self.status
    }
}

impl AddonActor {
    pub(super) async fn write_status(
        &self,
        addon: &Arc<ExtendedAddon>,
        known: &FullAddonStatus,
    ) -> Result<Arc<ExtendedAddon>, ApiError> {
        let status = &known.status;
        if addon.status.as_ref() == Some(status) && addon.details == known.details {
            return Ok(Arc::clone(addon));
        }
        let mut changed = ExtendedAddon::clone(addon);
        (changed.addon.status, changed.details) = (Some(status.clone()), known.details.clone());
        let own = &self.world.queues.own;
        let _own = [
            own.begin_write(&changed, status),
            own.begin_write(&changed.addon, status),
        ];
        let live = self.writer.replace_status(&changed).await?;
        self.world.observer.addon_status(addon, status);
        self.world.addons.observe(&live);
        Ok(Arc::new(live))
    }
}
