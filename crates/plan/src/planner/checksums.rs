//! Which clusters get workloads with checksums ([`windlass_objects::config`]).
//!
//! A first checksum restarts Pods. So a binding records the setting in the write that gives it a new version, and
//! neither an upgrade nor an edit of the setting reaches a cluster outside its turn.

use kube_core::ResourceExt;
use windlass_api::registry::keys::RESTART_ON_CONFIG_CHANGE;
use windlass_api::scoped::Binding;
use windlass_status::defaults::EffectiveApply;

use super::observed_state::ObservedState;
use super::version::VersionResolver;
use crate::record::{CONFIG_CHECKSUMS, ChecksumMarker};
use crate::snapshots::LatestSnapshot;

/// The record for a new version. KubeFleet's agent would report a checksum as a difference.
pub(super) fn for_new_version(
    observed: &ObservedState,
    apply: EffectiveApply,
) -> Option<ChecksumMarker> {
    let setting = observed
        .placement
        .annotations()
        .get(RESTART_ON_CONFIG_CHANGE);
    (setting.is_none_or(|it| it != "false") && !apply.reports_diff()).then_some(ChecksumMarker)
}

/// Predicts the record at the end of the rollout.
pub struct ChecksumForecast<'a> {
    versions: VersionResolver<'a>,
    for_new_version: Option<ChecksumMarker>,
}

impl<'a> ChecksumForecast<'a> {
    #[must_use]
    pub fn new(observed: &'a ObservedState, latest: &'a LatestSnapshot) -> Self {
        Self {
            versions: VersionResolver::new(observed, latest),
            for_new_version: for_new_version(
                observed,
                EffectiveApply::of(observed.apply_strategy()),
            ),
        }
    }

    /// Whether a cluster with this binding, or without any, ends up with checksums.
    #[must_use]
    pub fn has_checksums(&self, binding: Option<&Binding>) -> bool {
        let is_current = |binding: &&Binding| {
            let has = self.versions.resolve_binding(binding);
            has.is_some_and(|it| it.has_content_of(&self.versions.latest(&binding.spec)))
        };
        match binding.filter(is_current) {
            Some(binding) => CONFIG_CHECKSUMS.get(binding).is_some(),
            None => self.for_new_version.is_some(),
        }
    }
}
