//! What a run must know about its clusters besides the specs of their bindings.

use std::collections::HashMap;

use windlass_api::run::ClusterVersion;
use windlass_api::scoped::UpdateRun;
use windlass_rollout::run::Exceptions;
use windlass_status::runs::clusters;

use super::{replacements, superseded};
use crate::overrides::pinned;
use crate::planner::context::Context;
use crate::planner::gates::auto_run_record::is_catch_up;
use crate::planner::{slots, summary};
use crate::record::Labels;

pub(super) fn of<'a>(context: &Context<'a>, run: &UpdateRun) -> Exceptions<'a> {
    let (picture, mut all) = (context.picture, Exceptions::default());
    let (overrides, labels_of_run) = (&picture.overrides, pinned::of_run(run));
    let previous: HashMap<&str, &ClusterVersion> = clusters(run)
        .filter_map(|cluster| Some((cluster.cluster_name.as_str(), cluster.previous.as_ref()?)))
        .collect();
    for stored in &context.stored {
        let cluster = stored.cluster;
        let effect = stored.version.as_ref().and_then(|it| it.effect);
        let changes =
            |labels: &Labels| effect != overrides.effect_with(&stored.binding.spec, labels);
        if stored.is_moved_by(run) {
            let before = stored.pinned_labels().and_then(|it| it.before.as_ref());
            all.relabelled_back
                .extend(before.is_some_and(changes).then_some(cluster));
            let ran = stored.record.previous_version.as_ref();
            let ran = ran.filter(|ran| previous.get(cluster) != Some(ran));
            all.ran.extend(ran.map(|ran| (cluster, ran.clone())));
        } else if changes(
            labels_of_run
                .get(cluster)
                .unwrap_or(overrides.labels(cluster)),
        ) {
            all.relabelled.insert(cluster);
        }
        all.without_replicas
            .extend(stored.lacks_replicas().then_some(cluster));
        all.absent
            .extend(slots::is_absent(picture, stored.binding).then_some(cluster));
        all.draining
            .extend(context.keeps_replicas(stored).then_some(cluster));
    }
    superseded::note_verified(context, run, &mut all);
    replacements::note(context, run, &mut all);
    all.blocked = summary::blocked_in(picture, context.latest, run);
    all.is_partial = is_catch_up(run);
    all
}
