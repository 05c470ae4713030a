//! What a run must know about its clusters besides the specs of their bindings.

use std::collections::{BTreeSet, HashMap};

use kube_core::ResourceExt;
use windlass_api::class::class_of;
use windlass_api::conditions::{Stage, Status};
use windlass_api::decisions::{
    ABORT_BY, ABORTED_BY_USER, NOW, REQUESTED_BY, VERSION_WITHDRAWN, by,
};
use windlass_api::run::ClusterVersion;
use windlass_api::scoped::UpdateRun;
use windlass_rollout::run::{Abort, Exceptions, RunBinding, Unavailable};
use windlass_status::processing::reachable_since;
use windlass_status::ready::{Readiness, only_drifted};
use windlass_status::runs::clusters;

use super::replacements;
use crate::overrides::pinned;
use crate::planner::context::Context;
use crate::planner::gates::auto_run_record::{is_automatic, is_catch_up};
use crate::planner::gates::is_rollback;
use crate::planner::stored::StoredBinding;
use crate::planner::summary;
use crate::planner::wanted::{self, Fate};
use crate::record::Labels;

/// `bindings` are those of the context, in the same order.
pub(super) fn of<'a>(
    context: &Context<'a>,
    run: &UpdateRun,
    bindings: &[RunBinding<'a>],
) -> Exceptions<'a> {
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
            .extend(context.is_absent(stored).then_some(cluster));
        all.draining
            .extend(context.keeps_replicas(stored).then_some(cluster));
    }
    replacements::note(context, run, &mut all);
    all.blocked = summary::blocked_in(picture, context.latest, run);
    all.is_partial = is_catch_up(run);
    let goes_back = is_rollback(run, &picture.bindings);
    // A run that a user has written as a manifest does what it says, as in KubeFleet.
    let is_ours = [REQUESTED_BY, NOW].map(|key| run.annotations().contains_key(key));
    all.is_rollback = goes_back && (is_automatic(run) || is_ours.contains(&true));
    all.abort = abort(context, run);
    let of_class = context.gates.auto_run().filter(|_| !goes_back);
    all.threshold = of_class.and_then(|it| it.failure_threshold.clone());
    if all.is_rollback || context.gates.class().is_some() {
        all.unchanged = unchanged(context, run);
    }
    if judges_again(context, run) {
        let each = context
            .stored
            .iter()
            .zip(bindings)
            .filter(|(it, _)| !it.is_deleting());
        all.unavailable.extend(each.filter_map(|(stored, binding)| {
            Some((stored.cluster, unavailable(context, stored, binding)?))
        }));
    }
    all
}

fn abort(context: &Context<'_>, run: &UpdateRun) -> Option<Abort> {
    if let Some(user) = run.annotations().get(ABORT_BY) {
        return Some(Abort {
            reason: ABORTED_BY_USER,
            message: format!("the run was aborted{}", by(Some(user))),
        });
    }
    (wanted::fate(context, run) == Fate::Withdrawn).then(|| Abort {
        reason: VERSION_WITHDRAWN,
        message: match wanted::is_new(context) {
            true => "the version was reverted on the hub".to_owned(),
            false => "the hub has another version, which has succeeded".to_owned(),
        },
    })
}

/// The clusters whose bindings have the content that the run gives them.
pub(super) fn unchanged<'a>(context: &Context<'a>, run: &UpdateRun) -> BTreeSet<&'a str> {
    let entries: HashMap<&str, _> = clusters(run).map(|it| (&*it.cluster_name, it)).collect();
    let has_it = |stored: &&StoredBinding<'a>| {
        let given = entries
            .get(stored.cluster)
            .and_then(|entry| context.version_in(run, entry));
        given
            .zip(stored.version.as_ref())
            .is_some_and(|(given, has)| has.has_content_of(&given))
    };
    context
        .selected()
        .filter(has_it)
        .map(|it| it.cluster)
        .collect()
}

/// Whether a run keeps judging its finished clusters. A plain run doesn't, as in KubeFleet.
fn judges_again(context: &Context<'_>, run: &UpdateRun) -> bool {
    let strategy = run.status.iter().flat_map(|it| &it.strategy_snapshot);
    let mut stages = strategy.flat_map(|it| &it.stages);
    is_automatic(run)
        || class_of(&*context.picture.placement).is_some()
        || run.spec.failure_threshold.is_some()
        || stages.any(|it| it.failure_threshold.is_some())
}

/// None if a cluster is available. An unreachable one is if its last report doesn't deny it, and so is one that has only
/// drifted.
fn unavailable(
    context: &Context<'_>,
    stored: &StoredBinding<'_>,
    binding: &RunBinding<'_>,
) -> Option<Unavailable> {
    let bad = binding
        .why
        .filter(|it| it.status != Status::Unknown.as_str());
    let since = match binding.readiness {
        Readiness::Ready | Readiness::ReadyAt(_) => return None,
        Readiness::Unreachable => bad
            .filter(|it| it.type_ != Stage::Applied.as_str())
            .map(|_| None)?,
        _ if binding.unheard => None,
        _ if only_drifted(stored.binding) == Some(0) => return None,
        _ => {
            let reachable = context.member(stored.cluster).and_then(reachable_since);
            bad.and_then(|it| reachable.max(Some(it.last_transition_time.0)))
        }
    };
    Some(Unavailable { since })
}
