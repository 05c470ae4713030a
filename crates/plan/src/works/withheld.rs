//! Manifests that the hub refuses to give to an agent.

use std::collections::HashMap;
use std::sync::Arc;

use windlass_api::conditions::ManifestReason;
use windlass_api::pull::Work;
use windlass_objects::ObjectId;
use windlass_objects::chart_crds::{self, Authorship, CrdAction};
use windlass_objects::fields::move_string_data_to_data;
use windlass_objects::generated::manifests_with_placed_values;
use windlass_objects::manifest::Manifest;
use windlass_objects::secret_values::has_references;

/// Whether a manifest is withheld from the agent. If an object is also in another Work, the agent reports that
/// itself.
#[must_use]
pub fn is_refused(manifest: &Manifest) -> bool {
    let problem = manifest.problem.as_ref();
    problem.is_some_and(|problem| problem.reason == ManifestReason::ManifestApplyFailed)
}

/// Replaces a manifest with the version that these Works contain if it is refused, or if it would downgrade a CRD from
/// a chart's folder `crds/`.
#[must_use]
pub fn keep_placed(manifests: &[Arc<Manifest>], works: Vec<Work>) -> Vec<Arc<Manifest>> {
    let lists = works
        .into_iter()
        .filter_map(|work| work.spec.workload?.manifests);
    let placed = lists.flatten().map(|raw| Manifest::of_snapshot(raw.0));
    let mut placed: HashMap<_, _> = placed.map(|last| (last.id.any_version(), last)).collect();
    let kept = |manifest: &Arc<Manifest>| {
        let stays = |last: &Manifest| {
            is_refused(manifest)
                || chart_crds::may_be_minimum(manifest)
                    && chart_crds::decide(&manifest.object, &last.object, Authorship::Own)
                        != CrdAction::Apply
        };
        match placed.remove(&manifest.id.any_version()).filter(stays) {
            Some(last) => Arc::new(last.from(manifest.part, manifest.envelope.clone())),
            None => Arc::clone(manifest),
        }
    };
    manifests.iter().map(kept).collect()
}

/// Gives generated fields the values that the Works have, because KubeFleet's agent doesn't keep them.
///
/// # Errors
/// See [`manifests_with_placed_values`].
pub fn preserve_generated_values(
    manifests: &[Arc<Manifest>],
    works: &[Work],
) -> Result<Vec<Arc<Manifest>>, String> {
    manifests_with_placed_values(manifests, |manifest| {
        let lists = works
            .iter()
            .filter_map(|it| it.spec.workload.as_ref()?.manifests.as_ref());
        let mut object = lists
            .flatten()
            .filter(|it| !has_references(&it.0))
            .find(|it| ObjectId::of(&it.0) == ObjectId::of(&manifest.object))?
            .0
            .clone();
        move_string_data_to_data(&mut object);
        Some(object)
    })
}
