//! The permitted effect of overrides on a cluster.
//!
//! The effect follows from the override snapshots and from the cluster's labels, and labels change without any write
//! by the hub. To keep such changes within the bounds of the rollout strategy, the placement's actor records the
//! permitted effect on the binding. If the overrides would have any other effect, delivery leaves the cluster
//! unchanged.
//!
//! Under strategy External, the binding records the labels instead (`pinned`).

use windlass_api::scoped::Binding;

pub use crate::effect::Effect;
use crate::record::OVERRIDES_MAY;

/// The effect that the placement's actor has permitted. If there is none, the labels alone determine the effect.
#[must_use]
pub fn granted(binding: &Binding) -> Option<Effect> {
    OVERRIDES_MAY.get(binding)
}

/// Whether delivery must leave the cluster unchanged, because its overrides, all of them known, would have an effect
/// that is not permitted.
#[must_use]
pub fn must_wait(binding: &Binding, would: Effect) -> bool {
    granted(binding).is_some_and(|given| given != would)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use kube_core::ResourceExt;
    use windlass_api::registry::keys;

    use super::*;

    fn something(text: &str) -> Effect {
        Effect::of(&BTreeMap::from([(
            "override 00000".to_owned(),
            text.to_owned(),
        )]))
    }

    #[test]
    fn delivery_waits_if_the_effect_differs_from_the_permitted_one() {
        let (one, two) = (something("1"), something("2"));
        for (leave, would, waits) in [
            (None, one, false),
            (None, Effect::Nothing, false),
            (Some(one), one, false),
            (Some(one), two, true),
            (Some(one), Effect::Nothing, true),
            (Some(Effect::Nothing), Effect::Nothing, false),
            (Some(Effect::Nothing), one, true),
        ] {
            let mut binding = Binding::default();
            OVERRIDES_MAY.set(&mut binding, leave.as_ref());
            assert_eq!(granted(&binding), leave);
            assert_eq!(must_wait(&binding, would), waits, "{leave:?} {would:?}");
            OVERRIDES_MAY.set(&mut binding, None);
            assert_eq!(granted(&binding), None);
        }
    }

    /// Somebody edited the annotation. The placement's actor writes it again.
    #[test]
    fn invalid_permission_annotation_is_ignored() {
        let mut binding = Binding::default();
        let annotations = binding.annotations_mut();
        annotations.insert(keys::OVERRIDES_MAY.to_owned(), "x".to_owned());
        assert_eq!(granted(&binding), None);
    }
}
