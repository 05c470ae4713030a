//! Somebody has decided whose version counts: that is made so, and waited for.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jiff::SignedDuration;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::runtime::watcher;
use kube::{Client, ResourceExt};
use tokio::sync::Notify;
use windlass_api::binding::BindingState;
use windlass_api::conditions::Stage;
use windlass_api::placement::RolloutStrategyType;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::{ObjectKey, labels};
use windlass_cluster::clock::Instant;
use windlass_cluster::{ApiError, Cache, CacheOptions, Writer, clock};
use windlass_hub::ApiFilter;
use windlass_hub::caches::scoped::api_in;
use windlass_plan::binding_status::kept::kept_record;
use windlass_plan::owner::named_by;
use windlass_rollout::resolve;
use windlass_status::conditions::find;
use windlass_status::defaults::{EffectiveRolling, rollout_type};
use windlass_status::ready::{Facts, Readiness, classify};

use super::differences::work_of;
use super::kept::{Kept, choose, name_of};
use super::wanted::{content, index_of};
use super::{agent, earlier};
use crate::bring_back::{self, Object, refused};
use crate::cli::{self, Failure, api_failure, print_line};
use crate::members::{Members, Use};
use crate::same_hub;

/// How often a change is tried again that met somebody else's.
const TRIES: usize = 5;
/// How long the hub may take to detect that it has the same version as a cluster.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(3);

/// Has the hub deliver its version, to as many clusters at once as `maxUnavailable` allows. Waits up to `timeout` for each
/// group of clusters. A cluster that somebody has `chosen` does not wait for the others.
pub async fn hubs(
    hub: &Writer,
    all: &[Kept],
    chosen: bool,
    timeout: Duration,
) -> Result<(), Failure> {
    let mut failed = false;
    for (placement, mut kept) in by_placement(all) {
        let followed = Followed::start(hub.client(), &placement);
        let terms = Terms::read(hub.client(), &placement).await?;
        if terms.type_ == RolloutStrategyType::External && !chosen {
            let back = earlier::find(hub.client(), &placement, &kept).await;
            let back = back.map_err(|error| api_failure("reading resource snapshots", &error))?;
            for back in &back {
                print_line(&back.explain(&placement));
            }
            failed |= !back.is_empty();
            kept.retain(|kept| back.iter().all(|back| back.cluster != kept.cluster()));
        }
        let mut rest = &kept[..];
        let mut tries = 0;
        while !rest.is_empty() {
            let free = if chosen {
                rest.len()
            } else {
                followed.free(rest, &terms, timeout).await?
            };
            let marked = mark(hub, rest.get(..free).unwrap_or(rest)).await?;
            if marked == 0 && free > 0 && tries < TRIES {
                // The hub has changed the binding: another cluster may have been given a new version meanwhile.
                tries += 1;
                clock::sleep(clock::jitter(Duration::from_millis(100), 0.5)).await;
                continue;
            }
            tries = 0;
            let (now, later) = rest.split_at(marked);
            let until = clock::monotonic() + timeout;
            let clusters = in_short(now);
            let states = followed.available(&clusters, &terms, until).await?;
            let all = states.iter().all(|state| *state == ClusterState::Known);
            for (Keeper { cluster, .. }, state) in clusters.iter().zip(states) {
                print_line(&reported(&placement, cluster, state));
            }
            rest = later;
            if marked == 0 || !all {
                failed = true;
                break;
            }
        }
        if !rest.is_empty() {
            print_line(&unchanged(&placement, rest));
        }
    }
    if failed {
        return Err("some clusters don't have the hub's version; see above".into());
    }
    Ok(())
}

fn reported(placement: &ObjectKey, cluster: &str, state: ClusterState) -> String {
    let has = format!("cluster {cluster} has the hub's version of placement {placement}");
    match state {
        ClusterState::Known => has,
        ClusterState::Coming => format!("{has}, which is not available there yet"),
        ClusterState::Failed(why) => {
            format!("cluster {cluster} gets the hub's version of placement {placement}, but: {why}")
        }
        ClusterState::Waits => late(cluster, placement),
    }
}

fn unchanged(placement: &ObjectKey, rest: &[&Kept]) -> String {
    let clusters: Vec<&str> = rest.iter().map(|kept| kept.cluster()).collect();
    let one = clusters.first().copied().unwrap_or_default();
    format!(
        "placement {placement}: nothing was changed on {}, because other clusters are not available yet; run the command \
         again, or change one cluster now with --cluster {one}",
        clusters.join(", ")
    )
}

/// A placement as it is on the hub.
async fn live(hub: &Client, placement: &ObjectKey) -> Result<Option<Placement>, ApiError> {
    let api = api_in::<Placement>(hub.clone(), &placement.namespace);
    let found = api.get_opt(&placement.name).await;
    found.map_err(ApiError::from_kube)
}

/// What a placement says of its rollouts.
struct Terms {
    type_: RolloutStrategyType,
    max_unavailable: Option<IntOrString>,
    period: SignedDuration,
}

impl Terms {
    async fn read(hub: &Client, placement: &ObjectKey) -> Result<Self, Failure> {
        let found = live(hub, placement).await;
        let found = found
            .map_err(|error| api_failure(&format!("reading placement {placement}"), &error))?;
        let strategy = found.and_then(|placement| placement.spec.strategy);
        let type_ = rollout_type(strategy.as_ref());
        let rolling = strategy.and_then(|strategy| strategy.rolling_update);
        Ok(Self {
            type_,
            period: EffectiveRolling::of(rolling.as_ref()).unavailable_period,
            max_unavailable: rolling.and_then(|rolling| rolling.max_unavailable),
        })
    }

    fn readiness(&self, binding: &Binding) -> Readiness {
        // What the binding asks for is not known here. A status of its generation is about that.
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

/// Brings what clusters have back to the hub.
pub async fn clusters(
    hub: &Writer,
    all: &[Kept],
    filter: ApiFilter,
    until: Instant,
) -> Result<(), Failure> {
    let members = Members::of(hub.client()).await?;
    let (mut ready, mut problems) = (Vec::new(), Vec::new());
    for (placement, kept) in by_placement(all) {
        match read(hub.client(), &members, &placement, &kept, &filter).await {
            Ok(objects) => ready.push((placement, kept, objects)),
            Err(why) => problems.extend(why),
        }
    }
    if !problems.is_empty() {
        return Err(refused(&problems).into());
    }
    for (placement, kept, objects) in &ready {
        bring_back::write(hub, objects).await?;
        settle(hub, placement, &in_short(kept), objects, &filter, until).await?;
        let names: Vec<&str> = kept.iter().map(|kept| kept.cluster()).collect();
        print_line(&format!(
            "the hub now has the version of placement {placement} that runs on {}; nothing was changed there",
            names.join(", ")
        ));
    }
    Ok(())
}

/// A cluster, and what it records of the version that it has.
pub struct Keeper {
    /// The cluster.
    pub cluster: String,
    /// Its record.
    pub record: String,
}

fn in_short(all: &[&Kept]) -> Vec<Keeper> {
    let short = |kept: &&Kept| Keeper {
        cluster: kept.cluster().to_owned(),
        record: kept.record.clone(),
    };
    all.iter().map(short).collect()
}

fn by_placement(all: &[Kept]) -> BTreeMap<ObjectKey, Vec<&Kept>> {
    let mut groups: BTreeMap<ObjectKey, Vec<&Kept>> = BTreeMap::new();
    for kept in all {
        groups.entry(kept.placement.clone()).or_default().push(kept);
    }
    groups
}

fn late(cluster: &str, placement: &ObjectKey) -> String {
    format!(
        "cluster {cluster} still keeps its version of placement {placement}; is the hub running, and does the \
         cluster answer? To check again: windlass recover {placement}{}",
        same_hub::flags()
    )
}

/// What the hub had of a placement, read off a cluster; and whether all of it can be brought back.
async fn read(
    hub: &Client,
    members: &Members,
    placement: &ObjectKey,
    kept: &[&Kept],
    filter: &ApiFilter,
) -> Result<Vec<Object>, Vec<String>> {
    let one = |why: String| vec![why];
    let then = format!(
        "windlass recover {placement} --accept hub{}",
        same_hub::flags()
    );
    let source = choose(kept).map_err(one)?;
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
    let found = live(hub, placement).await.map_err(|error| {
        one(format!(
            "reading placement {placement} failed: {}",
            error.message()
        ))
    })?;
    let live = found.ok_or_else(|| one(format!("there is no placement {placement}")))?;
    if rollout_type(live.spec.strategy.as_ref()) == RolloutStrategyType::External {
        return Err(one(format!(
            "placement {placement} rolls out only by update runs (strategy External): apply the objects that it \
             selects on the hub, start a run, then: {then}"
        )));
    }
    let objects = on_cluster(members, source).await;
    let objects = objects.map_err(|why| {
        let all = why.into_iter().map(|why| format!("{why}, then: {then}"));
        all.collect::<Vec<_>>()
    })?;
    bring_back::check(hub, &live, true, &objects, filter.clone(), &then).await?;
    Ok(objects)
}

/// The objects that a cluster has of a placement, as the hub had them.
async fn on_cluster(members: &Members, kept: &Kept) -> Result<Vec<Object>, Vec<String>> {
    let one = |why: String| vec![why];
    if members.has_agent(kept.cluster()) {
        let manifests = agent::manifests(members.hub(), kept).await.map_err(one)?;
        return Ok(bring_back::objects(manifests));
    }
    let client = members
        .connect(kept.cluster(), Use::Read)
        .await
        .map_err(one)?;
    let member = Writer::new(client.clone(), super::FIELD_MANAGER);
    let work = work_of(&member, kept).await.map_err(one)?;
    bring_back::read(kept.cluster(), &client, &work).await
}

/// Waits until the hub knows what the clusters have. It finds that out by itself where it would deliver just that;
/// where the same objects are to be applied in another way, it is reported.
pub async fn settle(
    hub: &Writer,
    placement: &ObjectKey,
    clusters: &[Keeper],
    objects: &[Object],
    filter: &ApiFilter,
    until: Instant,
) -> Result<(), Failure> {
    let followed = Followed::start(hub.client(), placement);
    loop {
        let detection_deadline = until.min(clock::monotonic() + DETECTION_TIMEOUT);
        let states = followed.settled(clusters, detection_deadline).await?;
        let waiting = clusters.iter().zip(states);
        let waiting: Vec<&Keeper> = waiting
            .filter(|(_, state)| *state == ClusterState::Waits)
            .map(|(keeper, _)| keeper)
            .collect();
        let Some(first) = waiting.first() else {
            return Ok(());
        };
        if clock::monotonic() >= until {
            return Err(late(&first.cluster, placement).into());
        }
        for keeper in waiting {
            let kept = followed.binding(&keeper.cluster);
            let Some(kept) = kept.and_then(|binding| Kept::of((*binding).clone())) else {
                continue;
            };
            let content = content(hub.client(), &kept.binding, filter).await;
            if content.is_ok_and(|content| {
                let manifests = content.manifests.iter().map(|manifest| &**manifest);
                bring_back::is_same(objects, manifests)
            }) {
                // One that somebody else changes is looked at again.
                mark(hub, &[&kept]).await?;
            }
        }
    }
}

/// Has the hub replace the versions that clusters keep. Says of how many, up to the first that somebody else changes at the
/// same moment.
async fn mark(hub: &Writer, all: &[&Kept]) -> Result<usize, Failure> {
    for (marked, kept) in all.iter().enumerate() {
        let api = api_in::<Binding>(hub.client().clone(), &kept.placement.namespace);
        let live = api.get_opt(&kept.binding.name_any()).await;
        let failed =
            |error: &ApiError| api_failure(&format!("updating {}", name_of(&kept.binding)), error);
        let live = live.map_err(ApiError::from_kube);
        let Some(mut live) = live.map_err(|error| failed(&error))? else {
            continue;
        };
        if !cli::annotate(&mut live, labels::REPLACE_VERSION, &kept.record) {
            continue;
        }
        match hub.replace(&live).await {
            Ok(_) => {}
            Err(ApiError::Conflict(_)) => return Ok(marked),
            Err(error) => return Err(failed(&error)),
        }
    }
    Ok(all.len())
}

/// The state of a cluster that kept a version.
#[derive(Debug, PartialEq, Eq)]
enum ClusterState {
    /// It keeps it still.
    Waits,
    /// It has a version that the hub knows.
    Known,
    /// It has that, and it is not available yet.
    Coming,
    /// It has that in part, or keeps another one.
    Failed(String),
}

impl ClusterState {
    /// By what the cluster's binding says.
    fn of(binding: Option<&Binding>, record: &str) -> Self {
        let kept = binding.and_then(kept_record);
        let status = binding.and_then(|binding| binding.status.as_ref());
        let conditions = status.and_then(|status| status.conditions.as_deref());
        let conditions = conditions.unwrap_or_default();
        match kept {
            Some(kept) if kept == record => return Self::Waits,
            Some(_) => return Self::Failed("it now keeps a different version".to_owned()),
            None if find(conditions, Stage::WorkSynchronized.as_str()).is_none() => {
                return Self::Waits;
            }
            None => {}
        }
        let failed = [Stage::Overridden, Stage::WorkSynchronized, Stage::Applied]
            .into_iter()
            .filter_map(|stage| find(conditions, stage.as_str()))
            .find(|condition| condition.status == "False");
        failed.map_or(Self::Known, |condition| {
            Self::Failed(condition.message.clone())
        })
    }
}

/// The bindings of a placement, as they change.
struct Followed {
    cache: Cache<Binding>,
    changed: Arc<Notify>,
}

impl Followed {
    fn start(hub: &Client, placement: &ObjectKey) -> Self {
        let changed = Arc::new(Notify::new());
        let notifier = Arc::clone(&changed);
        let options = CacheOptions {
            on_change: Arc::new(move |_| notifier.notify_one()),
            ..Default::default()
        };
        let label = format!("{}={}", labels::PARENT_PLACEMENT, placement.name);
        let only = watcher::Config::default().labels(&label);
        let api = api_in(hub.clone(), &placement.namespace);
        Self {
            cache: Cache::start("recover", api, only, options),
            changed,
        }
    }

    /// The binding that stands for a cluster.
    fn binding(&self, cluster: &str) -> Option<Arc<Binding>> {
        let all = self.cache.list().into_iter();
        let mut live = all.filter(|binding| binding.metadata.deletion_timestamp.is_none());
        live.find(|binding| binding.spec.target_cluster == cluster)
    }

    /// How clusters stand, once none of them waits any more or the time is up.
    ///
    /// # Errors
    /// When the bindings may not be watched.
    async fn settled(
        &self,
        clusters: &[Keeper],
        until: Instant,
    ) -> Result<Vec<ClusterState>, Failure> {
        let state =
            |of: &Keeper| ClusterState::of(self.binding(&of.cluster).as_deref(), &of.record);
        let check = || clusters.iter().map(state).collect::<Vec<_>>();
        self.when(
            check,
            |states| !states.contains(&ClusterState::Waits),
            until,
        )
        .await
    }

    /// As [`Self::settled`], once what they got is available.
    async fn available(
        &self,
        clusters: &[Keeper],
        terms: &Terms,
        until: Instant,
    ) -> Result<Vec<ClusterState>, Failure> {
        let state = |of: &Keeper| {
            let binding = self.binding(&of.cluster);
            let state = ClusterState::of(binding.as_deref(), &of.record);
            match binding.map(|binding| terms.readiness(&binding)) {
                Some(Readiness::Ready) | None => state,
                Some(_) if state == ClusterState::Known => ClusterState::Coming,
                Some(_) => state,
            }
        };
        let check = || clusters.iter().map(state).collect::<Vec<_>>();
        let is_over = |states: &Vec<ClusterState>| {
            !states.contains(&ClusterState::Waits) && !states.contains(&ClusterState::Coming)
        };
        self.when(check, is_over, until).await
    }

    /// How many of the clusters that keep a version may be changed now: none if too many others are unavailable, and stay
    /// so until the time is up.
    async fn free(
        &self,
        rest: &[&Kept],
        terms: &Terms,
        timeout: Duration,
    ) -> Result<usize, Failure> {
        let check = || {
            // A binding that can't be read may be unavailable.
            if !self.cache.is_synced() || !self.cache.unreadable().is_empty() {
                return 0;
            }
            // No budget is set, and clusters that are not available may wait for the run that waits for these.
            if terms.type_ == RolloutStrategyType::External {
                return 1;
            }
            let mut all = self.cache.list();
            all.retain(|binding| binding.metadata.deletion_timestamp.is_none());
            let keeps = |binding: &Binding| {
                rest.iter()
                    .any(|kept| kept.cluster() == binding.spec.target_cluster)
            };
            let latest = all.iter().filter_map(|binding| index_of(binding)).max();
            // The rollout may change it at any moment, and does not wait for these.
            let is_next = |binding: &Binding| {
                binding.spec.state == BindingState::Bound && index_of(binding) < latest
            };
            // One that was given nothing yet may wait for these.
            let unavailable = all.iter().filter(|binding| {
                !keeps(binding)
                    && !binding.spec.resource_snapshot_name.is_empty()
                    && (is_next(binding) || terms.readiness(binding) != Readiness::Ready)
            });
            resolve(terms.max_unavailable.as_ref(), all.len())
                .max(1)
                .saturating_sub(unavailable.count())
        };
        let until = clock::monotonic() + timeout;
        self.when(check, |free| *free > 0, until).await
    }

    /// Returns the result of `check` once it is enough or the time is up.
    async fn when<T>(
        &self,
        check: impl Fn() -> T,
        is_enough: impl Fn(&T) -> bool,
        until: Instant,
    ) -> Result<T, Failure> {
        loop {
            let seen = check();
            if is_enough(&seen) || clock::monotonic() >= until {
                return Ok(seen);
            }
            // A failed watch sends no notification, so check it regularly.
            let next = until.min(clock::monotonic() + DETECTION_TIMEOUT);
            if let Some(error) = self.cache.failure().filter(|error| !error.is_outage()) {
                return Err(api_failure("watching the bindings", &error));
            }
            tokio::select! {
                biased;
                () = self.changed.notified() => {}
                () = clock::sleep_until(next) => {}
            }
        }
    }
}

impl Drop for Followed {
    fn drop(&mut self) {
        self.cache.stop();
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::kept::tests::kept;
    use super::*;

    #[test]
    fn how_a_cluster_stands() {
        let of = |conditions: serde_json::Value| {
            let mut binding = kept("east", "d/u/5/h", "UnknownVersion").binding;
            binding.status = serde_json::from_value(json!({ "conditions": conditions })).unwrap();
            ClusterState::of(Some(&binding), "d/u/5/h")
        };
        let condition = |type_: &str, status: &str, message: &str| {
            json!({"type": type_, "status": status, "reason": "R", "message": message,
                "lastTransitionTime": "2026-01-01T00:00:00Z"})
        };
        let record = |record: &str| {
            let message = format!("The cluster keeps what it records as {record}");
            json!([condition("VersionKept", "True", &message)])
        };
        assert_eq!(ClusterState::of(None, "d/u/5/h"), ClusterState::Waits);
        assert_eq!(of(json!([])), ClusterState::Waits, "it is new");
        assert_eq!(of(record("d/u/5/h")), ClusterState::Waits);
        assert!(matches!(of(record("e/u/6/i")), ClusterState::Failed(_)));
        let applied = |status| {
            json!([
                condition("WorkSynchronized", "True", ""),
                condition("Applied", status, "why")
            ])
        };
        assert_eq!(of(applied("True")), ClusterState::Known);
        assert_eq!(of(applied("False")), ClusterState::Failed("why".to_owned()));
    }
}
