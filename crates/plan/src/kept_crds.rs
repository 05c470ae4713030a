//! The warning that a cluster keeps a CRD although the chart's has more ([`windlass_render::chart_crds`]).

use std::collections::BTreeMap;
use std::sync::Arc;

use windlass_api::conditions::Status;
use windlass_api::registry::condition_types::CRDS_KEPT;
use windlass_api::registry::reasons;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::{Condition, text};
use windlass_render::chart_crds::KeptCrd;
use windlass_status::conditions::{NewCondition, find, remove, set};

/// How many clusters a message names.
const NAMED: usize = 3;

/// The message of a binding: the first CRD with its cause, and the names of others.
pub(crate) fn binding_message(kept: &[KeptCrd]) -> Option<String> {
    let (first, others) = kept.split_first()?;
    let others = Vec::from_iter(others.iter().map(|it| &it.id.name));
    Some(match others.is_empty() {
        true => first.to_string(),
        false => format!(
            "{first}. The cluster also keeps {}",
            text::some_of(others, NAMED)
        ),
    })
}

/// Sets a placement's condition from those of its bindings.
pub(crate) fn set_kept_crds_condition<'a>(
    placement: &Placement,
    bindings: impl Iterator<Item = &'a Arc<Binding>>,
    list: &mut Vec<Condition>,
    now: jiff::Timestamp,
) {
    let mut clusters = BTreeMap::<&str, Vec<&str>>::new();
    for binding in bindings {
        let conditions = binding
            .status
            .iter()
            .flat_map(|it| it.conditions.as_deref());
        for found in conditions.filter_map(|all| find(all, CRDS_KEPT)) {
            let same = clusters.entry(&found.message).or_default();
            same.push(&binding.spec.target_cluster);
        }
    }
    let Some((first, mut names)) = clusters.pop_first() else {
        remove(list, CRDS_KEPT);
        return;
    };
    names.sort_unstable();
    let mut message = format!("On {}: {first}", text::some_of(names, NAMED));
    let mut others = Vec::from_iter(clusters.into_values().flatten());
    if !others.is_empty() {
        others.sort_unstable();
        let others = text::some_of(others, NAMED);
        message = format!("{message}. The bindings of {others} report other differences");
    }
    let condition = NewCondition {
        type_: CRDS_KEPT,
        status: Status::True,
        reason: reasons::CHART_CRD_NOT_APPLIED,
        message,
        observed_generation: placement.metadata.generation,
    };
    set(list, condition, now);
}
