//! No snapshot, and no Work that our agent must deliver, has the value of a Secret.

use super::Scene;
use super::conduct::{WORKS, has_task, objects_in};
use super::verdicts::{Rule, Verdicts};
use super::view::{self, items, name_of};
use crate::fleet::HUB;
use crate::script::Feature;

pub(super) fn judge(scene: &Scene<'_>, verdicts: &mut Verdicts) {
    if !scene.wish.has(Feature::Restarts) {
        return;
    }
    let hub = scene.fleet.server(HUB);
    let snapshots = view::of_both_scopes(hub, "resourcesnapshots").into_iter();
    let snapshots = snapshots.map(|it| {
        (
            Vec::from_iter(items(&it["spec"]["selectedResources"]).cloned()),
            it,
        )
    });
    let works = hub
        .objects(WORKS)
        .into_iter()
        .filter(|it| has_task(it, "Deliver"));
    for (objects, holder) in snapshots.chain(works.map(|it| (objects_in(&it), it))) {
        let mut values = objects
            .iter()
            .filter_map(|it| it["data"]["SERIAL"].as_str());
        let are_references = values.all(|it| it.starts_with("secret-value:"));
        verdicts.require(Rule::ValueExposed, are_references, || {
            format!(
                "{} {} has the value of a Secret",
                holder["kind"],
                name_of(&holder)
            )
        });
    }
}
