//! Checks the documents in the files of a plan. Unlike an app's folder, these files may have documents for other tools.

use serde_json::{Value, json};
use windlass_addons::manifests::check_identity_fields;
use windlass_files::located::LocatedManifest;
use windlass_frontend::Failure;
use windlass_preview::plan::proposal::is_placement;
use windlass_preview::plan::review::ProposedFiles;

use crate::app::mistakes::{Mistakes, first_few, located, warn};
use crate::plans::Format;

/// What a plan says about its files, each with its file and line.
pub(crate) struct FileRemarks {
    pub warnings: Vec<String>,
    /// The objects that can't be identified. Without them, the preview is incomplete.
    ignored: Vec<String>,
}

impl FileRemarks {
    /// Fails if the files have a mistake that no cluster would accept.
    pub(super) fn of(all: &[LocatedManifest]) -> Result<Self, String> {
        let nameless_placement = |it: &Value| skipped_reason(it).filter(|_| is_placement(it));
        let mut warnings = Mistakes::find(all, nameless_placement).into_warnings()?;
        let (mut ignored, mut foreign) = (Vec::new(), Vec::new());
        for LocatedManifest { at, value } in all {
            let metadata = &value["metadata"];
            let list = match metadata.is_object() && metadata["generateName"].is_null() {
                true => &mut ignored,
                false => &mut foreign,
            };
            list.extend(
                skipped_reason(value)
                    .map(|why| located(at, &format!("{why}; this preview ignores it"))),
            );
        }
        warnings.extend(first_few(foreign, "ignored document"));
        let ignored = first_few(ignored, "ignored object");
        Ok(Self { warnings, ignored })
    }

    /// Adds the remarks to an error about the files, because an ignored document may be its cause.
    pub(super) fn explain(&self, error: &Failure) -> String {
        let remarks = self.ignored.iter().chain(&self.warnings);
        remarks.fold(error.to_string(), |all, it| format!("{all}\nwarning: {it}"))
    }

    pub(super) fn report(self, review: &mut ProposedFiles, format: Format) {
        warn(&self.warnings);
        if format.is_document() {
            review.add_warnings(self.warnings);
        }
        for why in self.ignored {
            review.record_ignored(why);
        }
    }
}

/// Why a plan skips a document. A Kustomization has its own warning.
fn skipped_reason(value: &Value) -> Option<String> {
    match value["kind"] == "Kustomization" || *value == json!({}) {
        true => None,
        false => check_identity_fields(value).err(),
    }
}
