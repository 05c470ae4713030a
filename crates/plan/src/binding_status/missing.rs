//! Puts the related objects that a cluster lacks into its binding's status.

use windlass_api::conditions::Status;
use windlass_api::registry::{condition_types, reasons};
use windlass_render::manifest::ManifestId;

use super::report::Report;
use crate::related::lacking;

impl Report<'_> {
    #[doc(hidden)]
    pub fn missing(&mut self, missing: &[ManifestId]) {
        if !missing.is_empty() {
            self.add(
                condition_types::RESOURCES_MISSING,
                Status::True,
                reasons::NOT_SELECTED,
                lacking(missing),
            );
        }
    }
}
