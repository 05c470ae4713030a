//! `--accept`: applies the user's choice of version, and waits for the result.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::SignedDuration;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::Client;
use windlass_api::ObjectKey;
use windlass_api::binding::BindingState;
use windlass_api::conditions::RunCondition;
use windlass_api::scoped::{Binding, Placement, UpdateRun};
use windlass_cluster::cache::once;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::retry::ConflictRetry;
use windlass_cluster::{ApiError, Writer};
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_frontend::member_clusters::{Members, Use};
use windlass_frontend::stdio::print_line;
use windlass_frontend::{Failure, suggest};
use windlass_hub::caches::scoped::api_in;
use windlass_plan::owner::named_by;
use windlass_plan::record::FAILED_OVER;
use windlass_plan::selection::rules::ApiFilter;
use windlass_rollout::resolve;
use windlass_rollout::run::holder;
use windlass_status::defaults::EffectiveRolling;
use windlass_status::ready::{Facts, Readiness, classify};
use windlass_status::runs;

use super::differences::read_applied_work;
use super::source::{self, VersionSource};
use super::wanted::snapshot_index_of;
use super::{BindingSelection, agent, bindings, earlier, totals};
use crate::restore::kept::{ClusterKeptVersion, choose_source_cluster};
use crate::restore::settle::{
    BindingWatch, ClusterState, KeptVersionRecord, mark_for_replacement, timeout_message,
    wait_until_recognized,
};
use crate::restore::{self, RestoredObject, refusal_message};

/// Makes the hub deliver its version, to as many clusters at once as `maxUnavailable` allows. Waits up to `timeout` for
/// each group. If the user has `chosen` a cluster, that cluster does not wait for the others.
pub(crate) async fn deliver_hub_version(
    hub: &Writer,
    all: &[ClusterKeptVersion],
    chosen: bool,
    timeout: Duration,
) -> Result<(), Failure> {
    let (mut failed, mut needs_run) = (false, Vec::new());
    for (placement, mut kept) in group_by_placement(all) {
        let bindings = BindingWatch::start(hub.client(), &placement);
        let settings = RolloutSettings::read(hub.client(), &placement).await?;
        if settings.uses_runs && !chosen {
            let back = earlier::find_downgrades(hub.client(), &placement, &kept).await;
            let back = back.context("reading the versions")?;
            for back in &back {
                print_line(&back.explain(&placement));
            }
            needs_run.extend(back.first().map(|_| placement.to_string()));
            kept.retain(|kept| back.iter().all(|back| back.cluster != kept.cluster()));
            sort_by_run_order(hub.client(), &placement, &mut kept).await;
        }
        // The rollout passes over a cluster that is deselected or has failed over, so the others must not wait for it.
        kept.sort_by_cached_key(|kept| is_deselected(kept) || FAILED_OVER.is_set(&kept.binding));
        let mut rest = &kept[..];
        let new_retry = || ConflictRetry::with_jitter().with_max_attempts(6);
        let mut retry = new_retry();
        while !rest.is_empty() {
            let free = if chosen {
                rest.len()
            } else {
                wait_for_budget(&bindings, rest, &settings, timeout).await?
            };
            let marked = mark_for_replacement(hub, rest.get(..free).unwrap_or(rest)).await?;
            if marked == 0 && free > 0 && retry.next_attempt().await {
                // Retry after a conflict. The hub may have given another cluster a new version meanwhile.
                continue;
            }
            retry = new_retry();
            let (now, later) = rest.split_at(marked);
            let until = clock::monotonic() + timeout;
            let states = wait_until_available(&bindings, now, &settings, until).await?;
            let all = states
                .iter()
                .all(|state| matches!(state, ClusterState::Known | ClusterState::Deselected));
            for (kept, state) in now.iter().zip(states) {
                print_line(&cluster_state_message(&placement, kept.cluster(), state));
            }
            rest = later;
            if marked == 0 || !all {
                failed = true;
                break;
            }
        }
        if !rest.is_empty() {
            print_line(&unchanged_clusters_message(&placement, rest));
        }
    }
    let problem = "some clusters don't have the hub's version; see above";
    if !needs_run.is_empty() {
        let placements = needs_run.join(", ");
        let advice = format!("Start an update run for the latest version of {placements}");
        return Err(format!("{problem}. {advice}").into());
    }
    if failed {
        return Err(problem.into());
    }
    Ok(())
}

/// During a run, a cluster takes the hub's version only in its turn, and the run waits for it. So any other order would
/// stop both. The order stays if the runs can't be listed, because the command needs no right to them otherwise.
async fn sort_by_run_order(hub: &Client, placement: &ObjectKey, kept: &mut [&ClusterKeptVersion]) {
    let api = api_in::<UpdateRun>(hub.clone(), &placement.namespace);
    let all = once::list(&api, None).await.unwrap_or_default().objects;
    let own = Vec::from_iter(
        all.iter()
            .filter(|it| it.spec.placement_name == placement.name),
    );
    let Some(run) = holder(&own) else {
        return;
    };
    kept.sort_by_cached_key(|kept| {
        runs::clusters(run)
            .position(|it| {
                it.cluster_name == kept.cluster()
                    && !runs::is(&it.conditions, RunCondition::Skipped)
            })
            .unwrap_or(usize::MAX)
    });
}

fn is_deselected(kept: &ClusterKeptVersion) -> bool {
    kept.binding.spec.state == BindingState::Unscheduled
}

fn cluster_state_message(placement: &ObjectKey, cluster: &str, state: ClusterState) -> String {
    let has = format!("cluster {cluster} has the hub's version of placement {placement}");
    match state {
        ClusterState::Known => has,
        ClusterState::NotAvailable => format!("{has}, which is not available there yet"),
        ClusterState::Applying(why) | ClusterState::Failed(why) => {
            format!("cluster {cluster} gets the hub's version of placement {placement}, but: {why}")
        }
        ClusterState::Deselected => {
            format!("placement {placement} leaves cluster {cluster}, which it no longer selects")
        }
        ClusterState::Pending => timeout_message(cluster, placement),
    }
}

fn unchanged_clusters_message(placement: &ObjectKey, rest: &[&ClusterKeptVersion]) -> String {
    let clusters: Vec<&str> = rest.iter().map(|kept| kept.cluster()).collect();
    let one = clusters.first().copied().unwrap_or_default();
    format!(
        "placement {placement}: nothing was changed on {}, because other clusters are not available yet; run the command \
         again, or change one cluster now with --cluster {one}",
        clusters.join(", ")
    )
}

async fn read_live_placement(
    hub: &Client,
    placement: &ObjectKey,
) -> Result<Option<Placement>, ApiError> {
    let api = api_in::<Placement>(hub.clone(), &placement.namespace);
    once::get_opt(&api, &placement.name).await
}

/// The rollout settings of a placement.
struct RolloutSettings {
    uses_runs: bool,
    max_unavailable: Option<IntOrString>,
    period: SignedDuration,
}

impl RolloutSettings {
    async fn read(hub: &Client, placement: &ObjectKey) -> Result<Self, Failure> {
        let found = read_live_placement(hub, placement).await;
        let found = found.context(&format!("reading placement {placement}"))?;
        let uses_runs = found.as_ref().is_some_and(Placement::uses_runs);
        let strategy = found.and_then(|placement| placement.spec.strategy);
        let rolling = strategy.and_then(|strategy| strategy.rolling_update);
        Ok(Self {
            uses_runs,
            period: EffectiveRolling::of(rolling.as_ref()).unavailable_period,
            max_unavailable: rolling.and_then(|rolling| rolling.max_unavailable),
        })
    }

    fn readiness(&self, binding: &Binding) -> Readiness {
        // The desired digest is unknown here, so rely on the observed generation instead.
        let mut binding = binding.clone();
        if let Some(status) = &mut binding.status {
            status.observed_digest = None;
        }
        let facts = Facts {
            binding: &binding,
            desired_digest: None,
            unreachable: false,
            unavailable_period: self.period,
        };
        classify(&facts, clock::now())
    }
}

/// Reads the versions that clusters keep.
pub(crate) struct KeptVersionReader<'a> {
    pub members: Members,
    /// All kept versions, including those that the command line does not select.
    pub everywhere: &'a [ClusterKeptVersion],
    /// The command line to repeat with credentials for a cluster.
    pub command: String,
}

impl KeptVersionReader<'_> {
    /// As [`Self::read_objects`], with the totals of divided workloads. Those need every cluster that keeps a version.
    async fn read_objects_with_totals(
        &self,
        placement: &ObjectKey,
        chosen: &[&ClusterKeptVersion],
        then: &str,
    ) -> Result<Vec<RestoredObject>, Vec<String>> {
        let mut objects = self.read_objects(chosen, then).await?;
        if !totals::has_divided_workload(&objects) {
            return Ok(objects);
        }
        let mut all = Vec::new();
        for kept in self
            .everywhere
            .iter()
            .filter(|it| it.placement == *placement)
        {
            all.push(self.read_objects(&[kept], then).await?);
        }
        let of = BindingSelection {
            placement: Some(placement.clone()),
            namespace: placement.namespace.clone(),
            cluster: None,
        };
        let found = bindings::list_selected(self.members.hub(), &of).await;
        totals::sum_replica_shares(
            &mut objects,
            &all,
            &found.map_err(|why| vec![why.to_string()])?.objects,
        );
        Ok(objects)
    }

    /// Reads the objects of a version that all these clusters keep. `then` is the command for after a manual repair.
    async fn read_objects(
        &self,
        all: &[&ClusterKeptVersion],
        then: &str,
    ) -> Result<Vec<RestoredObject>, Vec<String>> {
        let (members, one) = (&self.members, |why: String| vec![why]);
        for kept in all {
            let objects = match source::choose_source(members, kept, self.everywhere).await {
                VersionSource::Missing => continue,
                VersionSource::Works => {
                    let manifests = agent::read_work_manifests(members.hub(), kept).await;
                    manifests.map(restore::objects_from_manifests).map_err(one)
                }
                VersionSource::Cluster(from) => {
                    let client = members.connect(from.cluster(), Use::Read).await;
                    read_from_cluster(&client.map_err(one)?, from).await
                }
            };
            let advised = |why: String| format!("{why}, then: {then}");
            return objects.map_err(|all| all.into_iter().map(advised).collect());
        }
        let clusters: Vec<&str> = all.iter().map(|kept| kept.cluster()).collect();
        Err(one(members.ask_for_credentials(&clusters, &self.command)))
    }
}

/// Restores the clusters' versions on the hub.
pub(crate) async fn restore_cluster_versions(
    hub: &Writer,
    reader: &KeptVersionReader<'_>,
    all: &[ClusterKeptVersion],
    filter: ApiFilter,
    until: Instant,
) -> Result<(), Failure> {
    let (mut ready, mut problems) = (Vec::new(), Vec::new());
    for (placement, kept) in group_by_placement(all) {
        match read_restorable_objects(hub.client(), reader, &placement, &kept, &filter).await {
            Ok(objects) => ready.push((placement, kept, objects)),
            Err(why) => problems.extend(why),
        }
    }
    if !problems.is_empty() {
        // Placements on the same clusters lack the same credentials.
        problems.dedup();
        return Err(refusal_message(&problems).into());
    }
    for (placement, kept, objects) in &ready {
        restore::write(hub, objects).await?;
        wait_until_recognized(hub, placement, &records(kept), objects, &filter, until).await?;
        let names: Vec<&str> = kept.iter().map(|kept| kept.cluster()).collect();
        print_line(&format!(
            "the hub now has the version of placement {placement} that runs on {}; nothing was changed there",
            names.join(", ")
        ));
    }
    Ok(())
}

fn records(all: &[&ClusterKeptVersion]) -> Vec<KeptVersionRecord> {
    let short = |kept: &&ClusterKeptVersion| KeptVersionRecord {
        cluster: kept.cluster().to_owned(),
        record: kept.record.clone(),
    };
    all.iter().map(short).collect()
}

fn group_by_placement(all: &[ClusterKeptVersion]) -> BTreeMap<ObjectKey, Vec<&ClusterKeptVersion>> {
    let mut groups: BTreeMap<ObjectKey, Vec<&ClusterKeptVersion>> = BTreeMap::new();
    for kept in all {
        groups.entry(kept.placement.clone()).or_default().push(kept);
    }
    groups
}

/// Reads a placement's objects from a cluster, and checks that all of them can be restored.
async fn read_restorable_objects(
    hub: &Client,
    reader: &KeptVersionReader<'_>,
    placement: &ObjectKey,
    kept: &[&ClusterKeptVersion],
    filter: &ApiFilter,
) -> Result<Vec<RestoredObject>, Vec<String>> {
    let one = |why: String| vec![why];
    let then = format!(
        "windlass recover {placement} --accept hub{}",
        suggest::flags()
    );
    let source = choose_source_cluster(kept).map_err(one)?;
    let overrides: Vec<String> = named_by(&source.binding.spec)
        .iter()
        .map(ToString::to_string)
        .collect();
    if !overrides.is_empty() {
        return Err(one(format!(
            "overrides changed the objects of placement {placement} on cluster {} ({}), so the hub can't restore the \
             originals from there: apply the originals on the hub, then: {then}",
            source.cluster(),
            overrides.join(", ")
        )));
    }
    let found = read_live_placement(hub, placement).await.map_err(|error| {
        one(format!(
            "reading placement {placement} failed: {}",
            error.message()
        ))
    })?;
    let live = found.ok_or_else(|| one(format!("there is no placement {placement}")))?;
    if live.uses_runs() {
        return Err(one(format!(
            "placement {placement} rolls out only by update runs: apply the objects that it \
             selects on the hub, start a run, then: {then}"
        )));
    }
    let objects = reader
        .read_objects_with_totals(placement, kept, &then)
        .await?;
    restore::check_selection(hub, &live, true, &objects, filter.clone(), &then).await?;
    Ok(objects)
}

/// Reads a placement's objects from a cluster, in the form that they had on the hub.
async fn read_from_cluster(
    client: &Client,
    kept: &ClusterKeptVersion,
) -> Result<Vec<RestoredObject>, Vec<String>> {
    let member = Writer::new(client.clone(), super::FIELD_MANAGER);
    let work = read_applied_work(&member, kept)
        .await
        .map_err(|why| vec![why])?;
    restore::reconstruct_objects(kept.cluster(), client, &work).await
}

/// Waits until the new version is available or the timeout expires, and returns the clusters' states.
async fn wait_until_available(
    bindings: &BindingWatch,
    clusters: &[&ClusterKeptVersion],
    settings: &RolloutSettings,
    until: Instant,
) -> Result<Vec<ClusterState>, Failure> {
    let state = |of: &&ClusterKeptVersion| {
        let binding = bindings.binding(of.cluster());
        if binding.is_none() && is_deselected(of) && bindings.cache.is_synced() {
            return ClusterState::Deselected;
        }
        let state = ClusterState::of(binding.as_deref(), &of.record);
        match (binding.map(|binding| settings.readiness(&binding)), state) {
            (Some(Readiness::InProgress), ClusterState::Failed(why)) => ClusterState::Applying(why),
            (Some(readiness), ClusterState::Known) if readiness != Readiness::Ready => {
                ClusterState::NotAvailable
            }
            (_, state) => state,
        }
    };
    let check = || clusters.iter().map(state).collect::<Vec<_>>();
    let is_over = |states: &Vec<ClusterState>| {
        use ClusterState::{Applying, NotAvailable, Pending};
        !states
            .iter()
            .any(|it| matches!(it, Pending | Applying(_) | NotAvailable))
    };
    bindings.wait_until(check, is_over, until).await
}

/// Waits until the unavailability budget allows changes, and returns how many clusters may change now. Returns 0 after
/// the timeout.
async fn wait_for_budget(
    bindings: &BindingWatch,
    rest: &[&ClusterKeptVersion],
    settings: &RolloutSettings,
    timeout: Duration,
) -> Result<usize, Failure> {
    let check = || {
        // A binding that can't be read may be unavailable.
        if !bindings.cache.is_synced() || !bindings.cache.unreadable().is_empty() {
            return 0;
        }
        // Update runs have no budget. Don't wait for unavailable clusters: they may need the run that these clusters block.
        if settings.uses_runs {
            return 1;
        }
        let mut all = bindings.cache.list();
        // A deselected cluster gets no new version, so it may never be ready, and it may leave only after these clusters.
        all.retain(|binding| {
            binding.metadata.deletion_timestamp.is_none()
                && binding.spec.state != BindingState::Unscheduled
        });
        let keeps = |binding: &Binding| {
            rest.iter()
                .any(|kept| kept.cluster() == binding.spec.target_cluster)
        };
        let latest = all
            .iter()
            .filter_map(|binding| snapshot_index_of(binding))
            .max();
        // The rollout may update an outdated binding at any moment, so count it as unavailable.
        let is_next = |binding: &Binding| {
            binding.spec.state == BindingState::Bound && snapshot_index_of(binding) < latest
        };
        // Don't count a binding without a version: it may be waiting for these clusters.
        let unavailable = all.iter().filter(|binding| {
            !keeps(binding)
                && !binding.spec.resource_snapshot_name.is_empty()
                && (is_next(binding) || settings.readiness(binding) != Readiness::Ready)
        });
        resolve(settings.max_unavailable.as_ref(), all.len())
            .max(1)
            .saturating_sub(unavailable.count())
    };
    let until = clock::monotonic() + timeout;
    bindings.wait_until(check, |free| *free > 0, until).await
}
