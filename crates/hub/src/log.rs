//! The actor that writes the logs of placements (docs/reference/log.md). It has its own queue and caches, so no rollout
//! waits for it, and a hub that lacks their CRDs or the rights for them does everything else.

mod guard_rails;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use dashmap::DashMap;
use futures::future::join_all;
use kube::Api;
use kube::Resource;
use kube::runtime::watcher;
use windlass_api::ObjectKey;
use windlass_api::log::{LogEntry, PlacementLogSpec};
use windlass_api::scoped::{Placement, PlacementLog, Scope};
use windlass_cluster::worker::{Next, work};
use windlass_cluster::{ApiError, Cache, CacheSet, Writer, clock};
use windlass_plan::log::{self, Fact, Sighting, placement, renamed, run};
use windlass_plan::planner::runs::is_run_of;
use windlass_status::conditions;

use crate::caches::{BY_PLACEMENT, unindexed_options};
use crate::world::World;

/// How long a log outlives its placement. A tool that replaces a placement deletes it first, and a tenant must not
/// erase the log that way.
const RETENTION: Duration = Duration::from_secs(30 * 24 * 3600);
/// Maximum number of logs written at the same time.
const WORKERS: usize = 4;

pub(crate) struct LogActor {
    world: World,
    writer: Writer,
    cluster: Cache<PlacementLog>,
    namespaced: Cache<PlacementLog>,
    /// The IDs of the entries that are printed, but not written yet.
    printed: DashMap<ObjectKey, BTreeSet<String>>,
}

impl LogActor {
    /// Starts the watches, and collects facts from now on. Call this when the process leads.
    pub(crate) fn start(world: World, writer: Writer, caches: &CacheSet) -> Self {
        world.queues.log.open();
        let [cluster, namespaced] = Scope::BOTH.map(|scope| {
            let queue = world.queues.log.queue.clone();
            let options = unindexed_options(Arc::new(move |change| {
                if change.initial || change.old.is_none() || change.new.is_none() {
                    queue.add_initial(change.key.clone());
                }
            }));
            let api = Api::all_with(writer.client().clone(), &scope);
            let cache = Cache::start("logs", api, watcher::Config::default(), options);
            caches.add_optional(&PlacementLog::plural(&scope), cache.clone());
            cache
        });
        Self {
            world,
            writer,
            cluster,
            namespaced,
            printed: DashMap::new(),
        }
    }

    /// Runs until the queue is closed.
    pub(crate) async fn run(self) {
        let queue = &self.world.queues.log.queue;
        self.cluster.wait_synced().await;
        self.namespaced.wait_synced().await;
        for placement in self.world.placements.list() {
            queue.add_initial(ObjectKey::of(&*placement));
        }
        let this = &self;
        let worker = |_| {
            work(
                queue.clone(),
                |key| tracing::error_span!("work", placement = %key),
                |_, _| {},
                |key| async move { this.process(&key).await },
            )
        };
        join_all((0..WORKERS).map(worker)).await;
    }

    fn cache(&self, key: &ObjectKey) -> &Cache<PlacementLog> {
        match Scope::of_namespace(Some(&key.namespace)) {
            Scope::Cluster => &self.cluster,
            Scope::Namespaced => &self.namespaced,
        }
    }

    async fn process(&self, key: &ObjectKey) -> Result<Next, ApiError> {
        let inbox = &self.world.queues.log;
        let (facts, wait) = inbox.take(key);
        let predecessors = inbox.take_predecessors(key);
        let result = self.update(key, &facts, &predecessors).await;
        if let Err(error) = &result {
            inbox.add_predecessors(key, predecessors);
            inbox.put_back(key, facts);
            if let ApiError::Rejected(why) = error {
                tracing::warn!(error = why, "can't write the placement's log");
            }
        }
        let next = result?;
        self.printed.remove(key);
        Ok(next.sooner(wait))
    }

    async fn update(
        &self,
        key: &ObjectKey,
        seen: &[Fact],
        predecessors: &BTreeSet<ObjectKey>,
    ) -> Result<Next, ApiError> {
        let (stored, now) = (self.cache(key).get(key), clock::now());
        let placement = self.world.placements.get(key);
        let placement = placement.filter(|it| it.metadata.deletion_timestamp.is_none());
        // A namespace that is being deleted refuses a new log.
        if stored.is_none() && placement.is_none() || self.cache(key).is_unreadable(key) {
            return Ok(Next::Event);
        }
        let empty = PlacementLog::new(&key.name, PlacementLogSpec::default());
        let mut new = (stored.as_deref().cloned()).unwrap_or_else(|| empty.within(&key.namespace));
        let since = new.spec.unused_since.take();
        new.spec.unused_since = match placement {
            Some(_) => None,
            None => since.or_else(|| Some(conditions::time(now))),
        };
        let left = new.spec.unused_since.as_ref().map(|since| {
            let unused = Duration::try_from(now.duration_since(since.0));
            RETENTION.saturating_sub(unused.unwrap_or_default())
        });
        if left.is_some_and(|it| it.is_zero()) {
            self.writer.delete_unchanged(&new).await?;
            self.cache(key).observe_deleted(&new);
            return Ok(Next::Event);
        }
        let current = self.current_facts(key, &new.spec);
        let added = self.record(&mut new.spec, seen, &current).await?;
        for old in predecessors {
            if let Some(earlier) = self.cache(old).get(old) {
                renamed::inherit(&mut new.spec, &old.name, &earlier.spec);
            }
        }
        let open = run::open(&new.spec, self.world.runs.of(key));
        log::forget_marks(&mut new.spec, &open);
        self.print_once(key, &added);
        let written = match stored {
            Some(stored) if stored.spec == new.spec => None,
            Some(_) => Some(self.writer.replace_untracked(new).await?),
            None if added.is_empty() => None,
            None => Some(self.writer.create(&new).await?),
        };
        if let Some(written) = written {
            self.cache(key).observe(written);
        }
        Ok(Next::Event.sooner(left))
    }

    /// The line precedes the write, so that a crash may repeat it, but never loses it.
    fn print_once(&self, key: &ObjectKey, added: &[Fact]) {
        let ids = BTreeSet::from_iter(added.iter().map(|it| it.entry.id.clone()));
        let before = self.printed.insert(key.clone(), ids).unwrap_or_default();
        let new = added.iter().filter(|it| !before.contains(&it.entry.id));
        new.for_each(|fact| print_entry(&fact.entry));
    }

    /// Adds the new facts. Reads a guard rail only if one of them has a name.
    async fn record(
        &self,
        spec: &mut PlacementLogSpec,
        seen: &[Fact],
        current: &[Fact],
    ) -> Result<Vec<Fact>, ApiError> {
        let facts = || seen.iter().chain(current);
        let added = log::record(&mut spec.clone(), facts(), &|_, _| false);
        let mut since = BTreeMap::new();
        for rail in BTreeSet::from_iter(added.iter().filter_map(Fact::guard_rail)) {
            let found = guard_rails::in_force_since(&self.writer, rail).await?;
            since.extend(found.map(|time| (rail, time)));
        }
        let is_guarded = |rail, written| since.get(&rail).is_some_and(|it| *it <= written);
        Ok(log::record(spec, facts(), &is_guarded))
    }

    /// What the cached objects state. This finds what has happened while no hub was watching.
    fn current_facts(&self, key: &ObjectKey, log: &PlacementLogSpec) -> Vec<Fact> {
        let Some(placement) = self.world.placements.get(key) else {
            return Vec::new();
        };
        let seen = Sighting::Late(clock::now());
        let snapshots = self.world.snapshots.under(BY_PLACEMENT, key);
        let placed = snapshots.iter().filter_map(|it| placement::of_snapshot(it));
        let mut facts = Vec::from_iter(placed);
        facts.sort_by_key(|it| it.entry.index);
        facts.extend(self.facts_of_runs(&placement, log, seen));
        let rollback = placement.rollback();
        facts.extend(placement::facts(
            &placement,
            rollback.and_then(|it| it.index),
            seen,
        ));
        facts
    }

    fn facts_of_runs(
        &self,
        placement: &Placement,
        log: &PlacementLogSpec,
        seen: Sighting,
    ) -> Vec<Fact> {
        let (mut facts, World { runs, classes, .. }) = (Vec::new(), &self.world);
        let open = run::open(log, runs.of(&ObjectKey::of(placement)));
        // A deletion removes the marks, so the decisions of its runs would look new.
        let is_followed = |it: &&Arc<_>| log.unused_since.is_none() && is_run_of(placement, it);
        for open in open.iter().filter(is_followed) {
            let requests = runs.requests_of(&ObjectKey::of(&**open));
            let approvals = requests
                .iter()
                .filter_map(|it| run::of_request(open, it, seen));
            let checks = classes.checks_of(open);
            let checks = checks.iter().flat_map(|it| run::of_check(open, it, seen));
            facts.extend(run::facts(open, checks.chain(approvals).collect(), seen));
        }
        facts
    }
}

/// Writes an entry to the hub's own log, which can be kept for longer.
fn print_entry(entry: &LogEntry) {
    tracing::info!(
        entry = entry.id,
        at = %entry.time.0,
        late = entry.late.then_some(true),
        action = entry.action,
        user = entry.user,
        verified = (!entry.automatic).then_some(entry.verified),
        index = entry.index,
        revision = entry.version.as_ref().and_then(|it| it.revision.as_ref()),
        run = entry.run,
        stage = entry.stage,
        "{}",
        entry.sentence()
    );
}
