//! The preview for a user with rights in only one namespace.

use windlass_frontend::Failure;
use windlass_plan::identifier::id_of;
use windlass_views::table::line;

use super::text::{names, resources_line, warning_lines};
use crate::forecast::tenant::Outline;

/// The warning that the preview is limited to one namespace.
pub(crate) fn warning(refusal: &str) -> String {
    format!(
        "this preview can't show which clusters the policy picks, what overrides change, or how the rollout goes. It \
         lists deletions only if they don't depend on these. The reason: {refusal}"
    )
}

pub(crate) fn text(outline: &Outline) -> Result<String, Failure> {
    let mut text = resources_line(outline.resources.len(), &outline.snapshot);
    text += &warning_lines(&outline.problems);
    text += &match outline.current_clusters.as_slice() {
        [] => "\nCLUSTERS\nselected now: none\n".to_owned(),
        clusters => format!("\nCLUSTERS\nselected now: {}\n", names(clusters)),
    };
    Ok(text + &manifests_section(outline)?)
}

pub(crate) fn manifests_section(outline: &Outline) -> Result<String, Failure> {
    let mut text = "\nMANIFESTS BEFORE OVERRIDES\n".to_owned();
    for id in &outline.resources {
        text += &format!("  {}\n", line(&id_of(id).to_string()));
    }
    for manifest in outline.manifests.iter().flatten() {
        text += &format!("---\n{}", windlass_files::yaml::write(manifest)?);
    }
    Ok(text)
}
