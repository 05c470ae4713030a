//! Whether a binding's status is about the binding's current spec (docs/development/design.md#digests).
//!
//! | writer of the status | fresh if |
//! |---|---|
//! | Windlass: it contains a digest | the digest is that of the desired state, and the status is at most one change of the spec behind. If the spec goes A → B → A, an old report about A does not count |
//! | another implementation: no digest | its observedGeneration is the binding's generation |

use windlass_api::Condition;
use windlass_api::binding::{ClusterState, Progress};
use windlass_api::conditions::Stage;
use windlass_api::scoped::Binding;

use crate::conditions;
use crate::digest::Digest;

/// Which conditions of a binding are fresh.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// All conditions are fresh, because the status is about the desired digest.
    All,
    /// No condition is fresh: the status is missing or about another digest, or the desired state is unknown.
    Nothing,
    /// Conditions with this generation are fresh, because another implementation wrote the status.
    AtGeneration(i64),
}

impl Freshness {
    /// Determines the freshness of a binding's conditions. `desired` is the digest of what its spec asks for; none if
    /// that is unknown, for example because the snapshot no longer exists.
    #[must_use]
    pub fn of(binding: &Binding, desired: Option<Digest>) -> Self {
        let Some(status) = &binding.status else {
            return Self::Nothing;
        };
        match (&status.observed_digest, desired) {
            (Some(observed), Some(desired)) if desired.is(observed) && lag(binding) <= 1 => {
                Self::All
            }
            (Some(_), _) => Self::Nothing,
            (None, _) => binding
                .metadata
                .generation
                .map_or(Self::Nothing, Self::AtGeneration),
        }
    }

    /// The state of a binding's cluster if it is fresh. Otherwise, all of it is unknown.
    #[must_use]
    pub fn state(self, binding: &Binding) -> ClusterState {
        let state = Some(binding.state()).filter(|it| self.includes(it.observed_generation));
        state.unwrap_or_default()
    }

    /// Whether this condition is fresh.
    #[must_use]
    pub fn covers(self, condition: &Condition) -> bool {
        self.includes(condition.observed_generation)
    }

    fn includes(self, observed_generation: Option<i64>) -> bool {
        match self {
            Self::All => true,
            Self::Nothing => false,
            Self::AtGeneration(generation) => observed_generation == Some(generation),
        }
    }
}

/// A binding's condition, if it exists and is fresh.
#[must_use]
pub fn condition(binding: &Binding, freshness: Freshness, stage: Stage) -> Option<&Condition> {
    conditions::find(binding.conditions(), stage.as_str())
        .filter(|condition| freshness.covers(condition))
}

/// How many changes of the spec a binding's status is behind. This also counts changes that don't affect the desired
/// content. 0 if the status has no state, because it is then about nothing.
#[must_use]
pub fn lag(binding: &Binding) -> i64 {
    let observed = binding.state().observed_generation;
    let generation = binding.metadata.generation;
    observed
        .zip(generation)
        .map_or(0, |(observed, generation)| {
            generation.saturating_sub(observed).max(0)
        })
}

/// Whether a binding asks for a version, and its status is not about its current spec yet.
#[must_use]
pub fn is_unreported(binding: &Binding) -> bool {
    !binding.spec.resource_snapshot_name.is_empty()
        && binding.metadata.deletion_timestamp.is_none()
        && (binding.state().progress == Progress::Unknown || lag(binding) > 0)
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use windlass_api::Time;
    use windlass_api::binding::BindingStatus;

    use super::*;

    fn binding(observed: Option<&str>, condition_generation: Option<i64>) -> Binding {
        let mut binding = Binding::default();
        binding.metadata.generation = Some(7);
        binding.status = Some(BindingStatus {
            observed_digest: observed.map(str::to_owned),
            state: ClusterState {
                observed_generation: condition_generation,
                progress: Progress::Applied,
                ..ClusterState::default()
            },
            conditions: Some(vec![Condition {
                type_: "Applied".to_owned(),
                status: "True".to_owned(),
                reason: "R".to_owned(),
                message: String::new(),
                observed_generation: condition_generation,
                last_transition_time: Time(Timestamp::UNIX_EPOCH),
            }]),
            ..BindingStatus::default()
        });
        binding
    }

    #[test]
    fn freshness_uses_the_digest_and_falls_back_to_the_generation() {
        let wanted = Digest::of_bytes(b"wanted");
        let same = wanted.to_string();
        let other = Digest::of_bytes(b"other").to_string();
        let rows = [
            (Some(same.as_str()), Some(wanted), Some(7), true),
            // One change of the spec that does not affect the desired state.
            (Some(&same), Some(wanted), Some(6), true),
            // The spec may have been different in between, and may be partially applied.
            (Some(&same), Some(wanted), Some(5), false),
            (Some(&other), Some(wanted), Some(7), false),
            (Some("junk"), Some(wanted), Some(7), false),
            (Some("junk"), None, Some(7), false),
            (Some(&same), None, Some(7), false),
            (None, Some(wanted), Some(7), true),
            (None, Some(wanted), Some(6), false),
            (None, None, None, false),
        ];
        for (row, (observed, desired, generation, fresh)) in rows.into_iter().enumerate() {
            let binding = binding(observed, generation);
            let freshness = Freshness::of(&binding, desired);
            let found = condition(&binding, freshness, Stage::Applied);
            assert_eq!(found.is_some(), fresh, "row {row}");
            let progress = freshness.state(&binding).progress;
            assert_eq!(progress == Progress::Applied, fresh, "row {row}");
            assert!(
                condition(&binding, freshness, Stage::Available).is_none(),
                "row {row}"
            );
        }
    }

    #[test]
    fn binding_without_a_status_is_not_fresh() {
        let mut binding = binding(None, Some(7));
        binding.status = None;
        assert_eq!(Freshness::of(&binding, None), Freshness::Nothing);
    }
}
