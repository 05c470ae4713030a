//! No workload changes before its pre hook has succeeded, and each cluster gets its own variant.

use windlass_sim::text;

use super::Scene;
use super::verdicts::{Rule, Verdicts};
use super::view::{self, Copies, condition, image_of};
use crate::script::Feature;

pub(super) fn judge(scene: &Scene<'_>, before: &Copies, verdicts: &mut Verdicts) {
    let app = scene.wish.name;
    let has_reverted = !scene.wish.images.is_sorted_by_key(|it| it.tag);
    for cluster in scene.copies.keys() {
        let object =
            |resource, name| view::object(scene.fleet.server(cluster), resource, app, name);
        if let Some(config) = object("configmaps", "variant") {
            let name = text(&config, "/data/cluster");
            verdicts.require(Rule::WrongVariant, name == *cluster, || {
                format!("{cluster} has the values of {name}")
            });
        }
        let is_changed = before
            .get(cluster)
            .is_none_or(|it| it.version != scene.copies[cluster].version);
        let is_placed = object("deployments.apps", "app")
            .is_some_and(|it| it["metadata"]["ownerReferences"].is_array());
        if scene.wish.has(Feature::Hooks) && is_changed && is_placed {
            // A user writes the hook before the Deployment, so a version can have a newer hook.
            let wanted = scene.copies[cluster].version.image;
            let job = object("jobs.batch", "migrate");
            let has_run = job.is_some_and(|it| {
                condition(&it["status"], "Complete") == "True"
                    && (image_of(&it) >= wanted || has_reverted)
            });
            verdicts.require(Rule::HookSkipped, has_run, || {
                format!("{cluster} has changed before its hook had succeeded")
            });
        }
    }
}

/// At rest, the variant fits the cluster's labels.
pub(super) fn lack(scene: &Scene<'_>) -> Option<String> {
    let mut clusters = scene
        .bindings
        .iter()
        .filter(|it| it.is_available() && scene.wish.has(Feature::Variants));
    clusters.find_map(|binding| {
        let cluster = scene.fleet.member(&binding.cluster)?;
        let config = view::object(
            scene.fleet.server(cluster),
            "configmaps",
            scene.wish.name,
            "variant",
        );
        let rules = if scene.wish.members[cluster].stage == 0 {
            "canary"
        } else {
            ""
        };
        config
            .is_none_or(|it| it["data"]["rules"] != rules)
            .then(|| format!("{cluster} lacks its variant"))
    })
}
