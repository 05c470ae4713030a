//! What an Addon's Ready condition says about its render, because people read that condition first. Pure.

use windlass_api::addon::AddonStatus;
use windlass_api::addon::render::{HookPolicy, RenderOptions, VariantState, variant_name};
use windlass_api::text;

/// One or two sentences for each thing that the user should know.
#[must_use]
pub fn render_notes(options: &RenderOptions, status: &AddonStatus) -> Vec<String> {
    let mut notes = Vec::new();
    if let Some(skipped) = &status.skipped_hooks {
        let has = |event: &str| {
            skipped
                .iter()
                .any(|it| it.rsplit('(').next().is_some_and(|it| it.contains(event)))
        };
        let advice = match options.hooks.unwrap_or_default() {
            HookPolicy::Skip => "the app may need them; to run them, set spec.hooks: Run",
            HookPolicy::Run if has("pre-delete") => {
                "to run pre-delete hooks, set spec.hooks: RunWithDelete"
            }
            HookPolicy::Run | HookPolicy::RunWithDelete => "Windlass does not run these events",
        };
        notes.push(format!(
            "Hooks are skipped: {}; {advice}.",
            text::some_of(skipped, 2)
        ));
    }
    let generated = status
        .details
        .generated_values
        .as_deref()
        .unwrap_or_default();
    let is_generated = |name: &&String| {
        generated
            .iter()
            .any(|it| it.rsplit('/').next() == Some(name))
    };
    let unknown = Vec::from_iter(
        options
            .rotations
            .iter()
            .flat_map(|it| it.keys())
            .filter(|it| !is_generated(it)),
    );
    if !unknown.is_empty() {
        notes.push(format!(
            "spec.rotations has no effect on {}; use a name from status.generatedValues.",
            text::some_of(unknown, 3)
        ));
    }
    let failed = status
        .details
        .variants
        .iter()
        .flatten()
        .filter(|it| it.state == VariantState::Failed && it.clusters > 0);
    let failed = Vec::from_iter(failed.map(|it| variant_name(&it.rules)));
    if !failed.is_empty() {
        notes.push(format!(
            "These variants have failed: {}; see status.variants.",
            text::some_of(failed, 3)
        ));
    }
    notes
}
