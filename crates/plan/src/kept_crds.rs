//! The warnings that a cluster keeps a CRD although the chart's has more ([`windlass_objects::chart_crds`]), or what can
//! only go forward ([`windlass_objects::forward`]).

use std::sync::Arc;

use windlass_api::scoped::Binding;
use windlass_api::text;
use windlass_objects::chart_crds::KeptCrd;
use windlass_objects::forward::KeptValue;

use crate::conditions::clusters_by_message;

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

/// As [`binding_message`], for what can only go forward.
pub(crate) fn values_message(kept: &[KeptValue]) -> Option<String> {
    let (first, others) = kept.split_first()?;
    Some(match others.is_empty() {
        true => first.to_string(),
        false => format!(
            "{first}. The cluster also keeps values of {}",
            text::some_of(others.iter().map(|it| &it.id), NAMED)
        ),
    })
}

/// The message of a placement's condition, from those of its bindings.
pub(crate) fn placement_message(bindings: &[&Arc<Binding>], type_: &str) -> Option<String> {
    let mut clusters = clusters_by_message(bindings, type_);
    let (first, mut names) = clusters.pop_first()?;
    names.sort_unstable();
    let mut message = format!("On {}: {first}", text::some_of(names, NAMED));
    let mut others = Vec::from_iter(clusters.into_values().flatten());
    if !others.is_empty() {
        others.sort_unstable();
        let others = text::some_of(others, NAMED);
        message = format!("{message}. The bindings of {others} report other differences");
    }
    Some(message)
}
