//! The envelopes that `windlass place` lists make versions only together.

use serde_json::Value;
use windlass_sim::text;

use super::Scene;
use super::verdicts::{Rule, Situation, Verdicts};
use super::view::{self, items, name_of};
use crate::fleet::HUB;
use crate::script::Feature;

pub(super) fn judge(scene: &Scene<'_>, verdicts: &mut Verdicts) {
    if !scene.wish.has(Feature::Listed) {
        return;
    }
    let own = format!("{}-", scene.wish.name);
    let snapshots = view::of_both_scopes(scene.fleet.server(HUB), "resourcesnapshots");
    for snapshot in snapshots.iter().filter(|it| name_of(it).starts_with(&own)) {
        let versions = ["left", "right"].map(|name| {
            let mut objects = items(&snapshot["spec"]["selectedResources"]);
            let envelope: Option<&Value> = objects.find(|it| name_of(it) == format!("{own}{name}"));
            envelope.map(|it| text(it, "/data/a/data/version"))
        });
        let is_whole = versions[0].is_some() && versions[0] == versions[1];
        verdicts.require_in(
            Some(Situation::EnvelopesListed),
            Rule::MixedVersion,
            is_whole,
            || {
                format!(
                    "{} has the envelopes of the images {versions:?}",
                    name_of(snapshot)
                )
            },
        );
    }
}
