//! Gives the envelopes of apps and Addons the values of their Secrets ([`windlass_objects::secret_values`]).
//!
//! | the values of an envelope | result |
//! |---|---|
//! | are in the latest snapshot, with the same envelope | these count, so a tool may have pruned the envelope's Secret |
//! | are in the envelope's Secret | these count |
//! | can't be read by a command | it goes on with the references |
//! | are missing | the envelope makes no version. If the latest snapshot has it, delivery is held instead |

use std::sync::Arc;

use windlass_cluster::ApiError;
use windlass_objects::manifest::Manifest;
use windlass_objects::secret_values::{
    SecretValues, ValuesSecret, concealed, first_with_foreign_references, first_with_references,
    has_references,
};
use windlass_plan::selection::error::SelectError;

use super::{Resources, SelectionCaller};
use crate::secret_values;

pub(super) fn awaits_values(manifest: &Manifest) -> bool {
    ValuesSecret::of_selected(manifest).is_some() && has_references(&manifest.object)
}

pub(super) fn refuse_foreign_references(selected: &[Arc<Manifest>]) -> Result<(), SelectError> {
    match selected
        .iter()
        .find_map(|it| first_with_foreign_references(it))
    {
        Some(object) => Err(SelectError::User(format!(
            "{object} refers to the value of a Secret, which is not allowed there; write the value itself. If it \
             is an override that selects Secrets and other kinds, write one override for each kind"
        ))),
        None => Ok(()),
    }
}

impl Resources {
    /// Returns a message if the selection must not become a version yet.
    pub(super) async fn add_secret_values(
        &self,
        selected: &mut [Arc<Manifest>],
        stored: &[Arc<Manifest>],
    ) -> Result<Option<String>, ApiError> {
        let mut wait = None;
        for envelope in selected.iter_mut().filter(|it| awaits_values(it)) {
            let earlier = stored.iter().find(|it| it.id == envelope.id);
            let is_stored =
                earlier.is_some_and(|it| concealed(&it.object)["data"] == envelope.object["data"]);
            *envelope = SecretValues::of(earlier.map(|it| &it.object)).revealed(envelope);
            let Some(from) =
                ValuesSecret::of_selected(envelope).filter(|_| awaits_values(envelope))
            else {
                continue;
            };
            let advice = match self.read_values(&from).await {
                Ok(values) => {
                    *envelope = values.revealed(envelope);
                    "restore it, apply the whole output of --print, or place the app again"
                        .to_owned()
                }
                Err(ApiError::Rejected(_))
                    if !matches!(self.inner.reader, SelectionCaller::Hub) =>
                {
                    continue;
                }
                Err(ApiError::Rejected(why)) => why,
                Err(error) => return Err(error),
            };
            if let Some(object) = first_with_references([&envelope.object]).filter(|_| !is_stored) {
                wait.get_or_insert(format!(
                    "this version waits for the values of {object} in Secret {} on the hub; {advice}",
                    from.key
                ));
            }
        }
        Ok(wait)
    }

    /// A preview's files come before the hub.
    async fn read_values(&self, from: &ValuesSecret) -> Result<SecretValues, ApiError> {
        match self.inner.filter.proposed().secret_values.get(&from.key) {
            Some(values) => Ok(values.clone()),
            None => secret_values::read(self.inner.watches.client(), from).await,
        }
    }
}
