//! The setting that restarts workloads for new values of ConfigMaps and Secrets, and the notice without it.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_api::gitops::LASTING_HINT;
use windlass_api::registry::condition_types::RESTART_REQUIRED;
use windlass_api::registry::keys::RESTART_ON_CONFIG_CHANGE;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::text;
use windlass_render::availability::has_on_delete_strategy;
use windlass_render::config::{ConfigIndex, Reads, uses, workloads_with_new_values};
use windlass_render::manifest::{Manifest, ManifestId};
use windlass_status::conditions::find;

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

fn reported_workloads(binding: &Binding) -> Option<&str> {
    find(binding.conditions(), RESTART_REQUIRED).map(|it| it.message.as_str())
}

/// Whether a change leaves the Pod templates and the values of all workloads that use any as they are.
fn keeps_pods_and_values(before: &[Arc<Manifest>], after: &[Arc<Manifest>]) -> bool {
    let next = ConfigIndex::of(after);
    let is_kept = |it: &Arc<Manifest>| {
        uses(&it.id, &it.object, Reads::AtStart).is_empty()
            || next
                .get(&it.id)
                .is_some_and(|new| new["spec"]["template"] == it.object["spec"]["template"])
    };
    before.iter().all(is_kept) && workloads_with_new_values(before, after, Reads::All).is_empty()
}

/// The workloads that keep old values, and their clusters.
#[derive(Default)]
pub struct OldValuesNotice(BTreeMap<String, Vec<String>>);

impl OldValuesNotice {
    /// Adds the workloads that would keep old values if a binding's cluster went from one version to another.
    pub fn add_change(
        &mut self,
        placement: &Placement,
        binding: &Binding,
        before: &[Arc<Manifest>],
        after: &[Arc<Manifest>],
    ) {
        let affected = workloads_with_new_values(before, after, Reads::AtStart);
        let kept = affected.iter().filter(|it| {
            !restarts_on_config_change(placement) || has_on_delete_strategy(&it.object)
        });
        let kept = Vec::from_iter(kept.map(|it| it.id.clone()));
        let workloads = match (kept.is_empty(), reported_workloads(binding)) {
            (false, None) => workloads_text(&kept),
            // Only the cluster knows which value its Pods have.
            (false, Some(_)) => format!(
                "{}, unless this change restores that value",
                workloads_text(&kept)
            ),
            (true, Some(reported)) if keeps_pods_and_values(before, after) => reported.to_owned(),
            (true, _) => return,
        };
        self.add(&binding.spec.target_cluster, workloads);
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
                "To let the rollout restart them for such changes, annotate the placement with \
                 {RESTART_ON_CONFIG_CHANGE}=true {LASTING_HINT}"
            ),
        };
        Some(format!(
            "these workloads keep an old value of a ConfigMap or Secret until they restart: {}. {advice}",
            text::some_of(groups, NAMED_CLUSTERS)
        ))
    }
}

/// The message of a placement's condition, from those of its bindings.
pub(crate) fn placement_message(
    placement: &Placement,
    bindings: &[&Arc<Binding>],
) -> Option<String> {
    let mut notice = OldValuesNotice::default();
    for binding in bindings {
        if let Some(workloads) = reported_workloads(binding) {
            notice.add(&binding.spec.target_cluster, workloads.to_owned());
        }
    }
    notice.message(placement)
}
