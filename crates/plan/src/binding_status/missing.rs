//! Puts what a cluster lacks into its binding's status: related objects, and restarts for new values.

use windlass_api::conditions::Status;
use windlass_api::registry::{condition_types, reasons};
use windlass_render::manifest::ManifestId;

use super::report::Report;
use crate::related::missing_objects_message;
use crate::restarts::workloads_text;

impl Report<'_> {
    #[doc(hidden)]
    pub fn set_restart_required(&mut self, workloads: &[ManifestId]) {
        if !workloads.is_empty() {
            self.add_condition(
                condition_types::RESTART_REQUIRED,
                Status::True,
                reasons::CONFIG_CHANGED,
                workloads_text(workloads),
            );
        }
    }

    #[doc(hidden)]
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
