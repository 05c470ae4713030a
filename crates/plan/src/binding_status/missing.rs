//! Puts warnings into a binding's status: missing objects, outdated Pods, objects that a tool tracks, and CRDs that
//! stay.

use windlass_api::conditions::Status;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::text;
use windlass_objects::chart_crds::KeptCrd;
use windlass_objects::forward::KeptValue;
use windlass_objects::manifest::ManifestId;
use windlass_objects::outdated_pods::OutdatedPods;

use super::report::Report;
use crate::related::missing_objects_message;
use crate::{kept_crds, outdated_pods, tracked};

impl Report<'_> {
    pub fn set_tracked(&mut self, objects: &[ManifestId]) {
        if !objects.is_empty() {
            self.add_condition(
                condition_types::TRACKED_ON_CLUSTER,
                Status::True,
                reasons::TRACKING_MARKS_FOUND,
                text::some_of(objects, tracked::NAMED),
            );
        }
    }

    pub fn set_kept_crds(&mut self, kept: &[KeptCrd]) {
        if let Some(message) = kept_crds::binding_message(kept) {
            self.add_condition(
                condition_types::CRDS_KEPT,
                Status::True,
                reasons::CHART_CRD_NOT_APPLIED,
                message,
            );
        }
    }

    pub fn set_kept_values(&mut self, kept: &[KeptValue]) {
        if let Some(message) = kept_crds::values_message(kept) {
            self.add_condition(
                condition_types::VALUES_KEPT,
                Status::True,
                reasons::ONLY_FORWARD,
                message,
            );
        }
    }

    pub fn set_outdated_pods(&mut self, workloads: &[OutdatedPods]) {
        if !workloads.is_empty() {
            self.status.state.has_outdated_pods = true;
            self.add_condition(
                condition_types::PODS_OUTDATED,
                Status::True,
                reasons::UPDATE_STRATEGY_KEEPS_PODS,
                text::some_of(workloads, outdated_pods::NAMED),
            );
        }
    }

    pub fn set_resources_missing(&mut self, missing: &[ManifestId]) {
        if !missing.is_empty() {
            self.add_condition(
                condition_types::RESOURCES_MISSING,
                Status::True,
                reasons::NOT_SELECTED,
                missing_objects_message(missing),
            );
        }
    }
}
