//! The setting that restarts workloads for new values of ConfigMaps and Secrets, and the notice without it.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_api::conditions::Status;
use windlass_api::registry::condition_types::RESTART_REQUIRED;
use windlass_api::registry::keys::RESTART_ON_CONFIG_CHANGE;
use windlass_api::registry::reasons;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::{Condition, text};
use windlass_render::config::{Reads, is_restarted_by_hand, workloads_with_new_values};
use windlass_render::manifest::{Manifest, ManifestId};
use windlass_status::conditions::{NewCondition, find, remove, set};

/// How many workloads a message names for one cluster.
const NAMED_WORKLOADS: usize = 10;
/// How many clusters, and how many different lists of workloads, a message names.
const NAMED_CLUSTERS: usize = 3;

#[must_use]
pub fn restarts_on_config_change(placement: &Placement) -> bool {
    placement
        .annotations()
        .get(RESTART_ON_CONFIG_CHANGE)
        .is_some_and(|it| it == "true")
}

/// The message of a binding's condition.
pub(crate) fn workloads_text(workloads: &[ManifestId]) -> String {
    text::some_of(workloads, NAMED_WORKLOADS)
}

/// The workloads that keep old values, and their clusters.
#[derive(Default)]
pub struct OldValuesNotice(BTreeMap<String, Vec<String>>);

impl OldValuesNotice {
    #[must_use]
    pub fn reported_by<'a>(bindings: impl Iterator<Item = &'a Arc<Binding>>) -> Self {
        let mut notice = Self::default();
        for binding in bindings {
            let conditions = binding
                .status
                .as_ref()
                .and_then(|it| it.conditions.as_deref());
            if let Some(found) = find(conditions.unwrap_or_default(), RESTART_REQUIRED) {
                notice.add(&binding.spec.target_cluster, found.message.clone());
            }
        }
        notice
    }

    /// Adds the workloads that would keep old values if a cluster went from one version to another.
    pub fn add_change(
        &mut self,
        placement: &Placement,
        cluster: &str,
        before: &[Arc<Manifest>],
        after: &[Arc<Manifest>],
    ) {
        let mut kept = workloads_with_new_values(before, after, Reads::AtStart);
        kept.retain(|it| !restarts_on_config_change(placement) || is_restarted_by_hand(&it.object));
        if !kept.is_empty() {
            self.add(
                cluster,
                workloads_text(&Vec::from_iter(kept.iter().map(|it| it.id.clone()))),
            );
        }
    }

    fn add(&mut self, cluster: &str, workloads: String) {
        self.0
            .entry(workloads)
            .or_default()
            .push(cluster.to_owned());
    }

    #[must_use]
    pub fn message(&self, placement: &Placement) -> Option<String> {
        if self.0.is_empty() {
            return None;
        }
        let groups = self.0.iter();
        let groups = groups.map(|(workloads, clusters)| {
            format!(
                "{workloads} (on {})",
                text::some_of(clusters, NAMED_CLUSTERS)
            )
        });
        let advice = match restarts_on_config_change(placement) {
            true => format!(
                "Restart them on the clusters: {RESTART_ON_CONFIG_CHANGE} covers neither earlier changes nor OnDelete"
            ),
            false => format!(
                "To let the rollout restart them for such changes, annotate the placement with {RESTART_ON_CONFIG_CHANGE}=true"
            ),
        };
        Some(format!(
            "these workloads keep an old value of a ConfigMap or Secret until they restart: {}. {advice}",
            text::some_of(groups, NAMED_CLUSTERS)
        ))
    }
}

/// Sets a placement's condition from those of its bindings.
pub(crate) fn set_restart_required_condition<'a>(
    placement: &Placement,
    bindings: impl Iterator<Item = &'a Arc<Binding>>,
    list: &mut Vec<Condition>,
    now: jiff::Timestamp,
) {
    let Some(message) = OldValuesNotice::reported_by(bindings).message(placement) else {
        remove(list, RESTART_REQUIRED);
        return;
    };
    let condition = NewCondition {
        type_: RESTART_REQUIRED,
        status: Status::True,
        reason: reasons::CONFIG_CHANGED,
        message,
        observed_generation: placement.metadata.generation,
    };
    set(list, condition, now);
}
