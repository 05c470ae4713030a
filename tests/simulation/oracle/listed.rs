//! The envelopes that `windlass place` lists make versions only together, and only with their own Secret. Their override
//! applies to exactly its own version.

use serde_json::Value;
use windlass_simulator::text;

use super::Scene;
use super::verdicts::{Rule, Situation, Verdicts};
use super::view::{self, items, name_of};
use crate::fleet::HUB;
use crate::script::Feature;

pub(super) fn judge(scene: &Scene<'_>, verdicts: &mut Verdicts) {
    if !scene.wish.has(Feature::Listed) {
        return;
    }
    judge_override(scene, verdicts);
    let own = format!("{}-", scene.wish.name);
    let snapshots = view::of_both_scopes(scene.fleet.server(HUB), "resourcesnapshots");
    for snapshot in snapshots.iter().filter(|it| name_of(it).starts_with(&own)) {
        let versions = ["left", "right"].map(|name| {
            let mut objects = items(&snapshot["spec"]["selectedResources"]);
            let envelope: Option<&Value> = objects.find(|it| name_of(it) == format!("{own}{name}"));
            envelope.map(|it| text(it, "/data/a/data/version"))
        });
        let secret =
            items(&snapshot["spec"]["selectedResources"]).find(|it| it["kind"] == "Secret");
        let secret = secret.map(|it| text(it, "/metadata/labels/image"));
        let is_whole = versions[0].is_some()
            && versions[0] == versions[1]
            && (!scene.wish.has(Feature::Folder) || secret == versions[0]);
        verdicts.require_in(
            Some(Situation::EnvelopesListed),
            Rule::MixedVersion,
            is_whole,
            || {
                format!(
                    "{} has the envelopes of the images {versions:?}, and the Secret of {secret:?}",
                    name_of(snapshot)
                )
            },
        );
    }
}

fn judge_override(scene: &Scene<'_>, verdicts: &mut Verdicts) {
    for cluster in scene.copies.keys() {
        let server = scene.fleet.server(cluster);
        let Some(config) = view::object(server, "configmaps", scene.wish.name, "left") else {
            continue;
        };
        let [version, found] = ["/data/version", "/data/overridden"].map(|it| text(&config, it));
        verdicts.require_in(
            Some(Situation::EnvelopesListed),
            Rule::MixedVersion,
            found == format!("{version} {cluster}"),
            || format!("{cluster} has version {version} with the override {found:?}"),
        );
    }
}
