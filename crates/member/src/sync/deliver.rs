//! Delivers a desired state: creates the AppliedWork, runs the pre hooks, records the objects, applies them by waves,
//! runs the post hooks, prunes, records the result, and reports.

use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use windlass_api::work::AppliedWork;
use windlass_cluster::ApiError;
use windlass_objects::data::DataReport;
use windlass_objects::manifest::Manifest;
use windlass_objects::parent::whose;
use windlass_objects::revision::{Kept, Standing, Unknown, judge, text_of};
use windlass_objects::sync::{Findings, Report, State};
use windlass_status::defaults::EffectiveApply;

use crate::client::connection::MemberApiConnection;
use crate::client::left_objects::LeftObjects;
use crate::client::works::{AppliedWorkStore, other_cluster_conflict};
use crate::join::lock_client::{AccessIntent, OwnershipLockClient};
use crate::removal::ownership_transfer::OwnershipTransferrer;
use crate::removal::regroup::merge_former_agent_works;
use crate::removal::release::ensure_work;
use crate::removal::remover::{RemovalProgress, Remover, failure_report};
use crate::removal::wants::Wants;
use crate::rules::released::Lineage;
use crate::sync::apply::WaveApplier;
use crate::sync::autoscalers::watch_autoscalers;
use crate::sync::data::{find_data_holdings, is_taken_back};
use crate::sync::facts::SyncContext;
use crate::sync::fights::resume_fights;
use crate::sync::follow::{
    evaluate_health_rules, first_without_status, outdated_pods, track_availability, watch_kinds,
    watch_unlabelled_objects,
};
use crate::sync::forward::{kept_values, pass_refused_objects};
use crate::sync::found::{CopyVerdict, judge_found_copy};
use crate::sync::generated::fill_generated_values;
use crate::sync::hook_objects::HookObjects;
use crate::sync::hook_runner::HookRunner;
use crate::sync::hooks::EventHooks;
use crate::sync::inspect::{Inspector, rule_out_outage};
use crate::sync::item::{SyncItem, WAIT, build_sync_items, delivery_report, first_error};
use crate::sync::new_namespaces::SyncInterruption;
use crate::sync::order::Desired;
use crate::sync::pods::{delete_stuck_pods, judge_crashes};
use crate::sync::prune::{dropped_kinds, prune};
use crate::sync::reclaim::Reclaimer;
use crate::sync::record::{
    ensure_work_is_current, needs_writes, record_fights, record_result, write_ahead,
};
use crate::sync::related::UnplacedObject;
use crate::sync::replace_jobs::JobReplacer;
use crate::sync::report_only::report_diff;
use crate::sync::resolve::resolve_scopes;
use crate::sync::restarts::{await_restarts, count_dropped_config};
use crate::sync::services::ServiceChecker;
use crate::sync::share::SharedNamespaceUpdater;
use crate::sync::tracking::Untracker;
use crate::sync::{new_namespaces, related, replicas};
use crate::watch::watchers::Watchers;

/// Retry delay for a cluster that is not set up for deliveries.
const UNPREPARED: Duration = Duration::from_secs(30);

/// One delivery of a desired state.
pub(crate) struct WorkSync<'a> {
    pub connection: &'a MemberApiConnection,
    pub works: &'a AppliedWorkStore,
    pub watchers: &'a Watchers,
    pub lock_client: &'a OwnershipLockClient,
    pub remover: Remover<'a>,
    pub desired: &'a Desired,
    pub wants: &'a Arc<dyn Wants>,
}

impl WorkSync<'_> {
    /// Runs the sync under the Work's lock. Retries once if a Namespace is not new, or the AppliedWork may have changed.
    pub(crate) async fn run(&self) -> Report {
        let work_lock = self.works.lock(&self.desired.work_name);
        let _guard = work_lock.lock().await;
        let _sync = self
            .watchers
            .placed
            .own_write_filter()
            .begin_sync(&self.desired.work_name);
        let mut findings = Findings::default();
        let mut result = self.attempt(&mut findings).await;
        if matches!(result, Err(SyncInterruption::NamespaceRefused(_)))
            || self.may_be_outdated(&result)
        {
            result = self.attempt_again(&mut findings).await;
        }
        let report = match result.map_err(SyncInterruption::into_error) {
            Ok(passed) => passed,
            Err(ApiError::NotFound(_)) => {
                let why = format!(
                    "cluster {} lacks the CustomResourceDefinition of AppliedWork; run windlass join {0} \
                     --member-context CONTEXT",
                    self.connection.cluster
                );
                unsupported(why, Some(UNPREPARED))
            }
            Err(error) => failure_report(&error),
        };
        Report { findings, ..report }
    }

    /// Reads the AppliedWork again, and checks everything once more.
    async fn attempt_again(&self, findings: &mut Findings) -> Result<Report, SyncInterruption> {
        self.works.read(&self.desired.work_name).await?;
        self.attempt(findings).await
    }

    /// Whether an attempt may have used an outdated AppliedWork. An attempt that keeps a version writes nothing, so no
    /// conflict would reveal that.
    fn may_be_outdated(&self, result: &Result<Report, SyncInterruption>) -> bool {
        match result {
            Ok(report) => match &report.state {
                State::Kept(kept) => self.desired.known.kept.as_ref() != Some(&kept.record),
                _ => false,
            },
            Err(why) => matches!(
                why,
                SyncInterruption::Failed(ApiError::Conflict(_) | ApiError::NotFound(_))
            ),
        }
    }

    async fn report_only(&self) -> Result<Report, ApiError> {
        if let Some(refused) = self.report_if_locked_out(AccessIntent::Read).await? {
            return Ok(refused);
        }
        let work = self.works.find_or_empty(&self.desired.work_name).await?;
        // Only the binding's status records an unknown version. A report of differences would erase that record.
        let why = Unknown::Version;
        if self.judge_applied_version(&work) == Standing::Kept(why) {
            return Ok(keep_applied_version(&work, why));
        }
        let manifests = &resolve_scopes(&self.connection.discovery, self.desired).await?;
        let adapted =
            fill_generated_values(self.connection, &self.watchers.placed, &work, manifests).await?;
        // Values that can't be kept are differences.
        let manifests = adapted.unwrap_or_else(|_| Arc::clone(manifests));
        let facts = SyncContext::new(self.desired, None, work, Arc::clone(self.wants));
        let items = build_sync_items(self.desired, &manifests);
        report_diff(&self.inspector(&facts), items).await
    }

    async fn attempt(&self, findings: &mut Findings) -> Result<Report, SyncInterruption> {
        if EffectiveApply::of(Some(&self.desired.terms.strategy)).reports_diff() {
            self.watchers.causes.forget_work(&self.desired.work_name);
            self.watchers.claims.forget_work(&self.desired.work_name);
            self.watchers
                .autoscalers
                .forget_work(&self.desired.work_name);
            return Ok(self.report_only().await?);
        }
        // Two copies of a hub with the same desired state don't conflict, because a process signs the claim only if
        // it must write.
        let intent = if self.works.may_exist(&self.desired.work_name) {
            AccessIntent::Read
        } else {
            AccessIntent::Write
        };
        if let Some(refused) = self.report_if_locked_out(intent).await? {
            return Ok(refused);
        }
        let work = match self.ensure_applied_work().await? {
            Ok(work) => work,
            Err(refused) => return Ok(refused),
        };
        let standing = self.judge_applied_version(&work);
        if let Standing::Kept(why) = standing {
            return Ok(keep_applied_version(&work, why));
        }
        let manifests = &resolve_scopes(&self.connection.discovery, self.desired).await?;
        if work.metadata.deletion_timestamp.is_some() {
            let items = build_sync_items(self.desired, manifests);
            return Ok(wait_for_work_deletion(&work, items));
        }
        let work = Box::pin(self.take_from_predecessors(work, manifests)).await?;
        let manifests =
            match fill_generated_values(self.connection, &self.watchers.placed, &work, manifests)
                .await?
            {
                Ok(manifests) => manifests,
                Err(why) => return Ok(unsupported(why, Some(UNPREPARED))),
            };
        let manifests = Box::pin(count_dropped_config(self.connection, &work, manifests)).await?;
        let items = build_sync_items(self.desired, &manifests);
        let (known, wants) = (&self.desired.known, Arc::clone(self.wants));
        let mut facts = SyncContext::new(self.desired, Some(known.wanted.clone()), work, wants);
        facts.is_taken = standing == Standing::Taken;
        facts.lineage = Lineage::new(&self.desired.work_name, known);
        facts.has_found_copy = facts.is_taken
            && known.accepted.is_some()
            && known.accepted.as_deref() == text_of(&facts.work);
        facts.has_found_copy |= facts.has_unknown_counts();
        self.converge(items, facts, findings).await
    }

    async fn take_from_predecessors(
        &self,
        mut work: AppliedWork,
        manifests: &[Arc<Manifest>],
    ) -> Result<AppliedWork, ApiError> {
        let transferrer = OwnershipTransferrer {
            connection: self.connection,
            works: self.works,
            memory: self.remover.memory,
            wake: self.remover.wake,
        };
        let placement = &self.desired.parent.placement;
        for predecessor in &self.desired.terms.predecessors {
            self.lock_client.check_write_allowed().await?;
            work = transferrer
                .take(predecessor, placement, work, manifests)
                .await?;
        }
        Ok(work)
    }

    /// Finds out what the cluster lacks, changes it, and reports.
    async fn converge<'m>(
        &self,
        mut items: Vec<SyncItem<'m>>,
        mut facts: SyncContext,
        findings: &mut Findings,
    ) -> Result<Report, SyncInterruption> {
        let (connection, works, watchers) = (self.connection, self.works, self.watchers);
        self.inspector(&facts).resolve_kinds(&mut items).await?;
        let runner = self.hook_runner();
        let mut hooks = Box::pin(runner.begin_event(self.desired, &mut items, &mut facts)).await?;
        let mut kinds = dropped_kinds(&connection.discovery, &items, &facts).await;
        kinds.extend(hooks.iter().flat_map(|it| it.awaited_kinds(&facts)));
        watch_kinds(&watchers.placed, self.desired, &items, &kinds).await;
        watch_autoscalers(watchers, &self.desired.work_name, &items).await;
        let inspector = self.inspector(&facts);
        resume_fights(&watchers.memory.reverts, &facts);
        inspector.inspect_cached(&mut items);
        // Hooks run first, and depend on what exists.
        if hooks.is_none() {
            new_namespaces::assume_namespaces_missing(&inspector.planner(), &mut items);
        }
        let kept = inspector.inspect_uncached(&mut items).await?;
        rule_out_outage(connection, &mut items).await?;
        match judge_found_copy(&items, &facts, &self.desired.known) {
            None => {}
            Some(CopyVerdict::TakeOver) => facts.has_found_copy = true,
            Some(CopyVerdict::Keep(kept)) => return Ok(State::Kept(kept).into()),
            Some(CopyVerdict::Wait(copy)) => {
                findings.found = Some(copy);
                let why = "the cluster already runs another version, and waits for its turn";
                return Ok(unsupported(why.to_owned(), None));
            }
        }
        // Only now, so that a refused workload counts as a running copy, and its later takeover goes in batches.
        Box::pin(self.inspector(&facts).refuse_overwrites(&mut items)).await?;
        rule_out_outage(connection, &mut items).await?;
        // Any write would replace the record which shows that the hub has not counted the replicas.
        let awaits_count =
            replicas::keep_uncounted_replicas(&mut items, &facts) && facts.has_found_copy;
        ensure_work_is_current(works, &items, &facts).await?;
        if (needs_writes(&items, &facts)
            || hooks.as_ref().is_some_and(|it| it.needs_writes(&facts)))
            && let Some(refused) = self.report_if_locked_out(AccessIntent::Write).await?
        {
            return Ok(refused);
        }
        let pruned = match awaits_count {
            true => RemovalProgress::undecided(),
            false => {
                self.apply_and_prune(&mut items, hooks.as_mut(), &mut facts)
                    .await?
            }
        };
        Ok(self
            .report_and_watch(items, hooks, pruned, kept, &facts, findings)
            .await?)
    }

    /// Applies the objects between their hooks, prunes obsolete ones, and records the result.
    async fn apply_and_prune<'m>(
        &self,
        items: &mut Vec<SyncItem<'m>>,
        mut hooks: Option<&mut EventHooks<'m>>,
        facts: &mut SyncContext,
    ) -> Result<RemovalProgress, SyncInterruption> {
        let (runner, placed) = (self.hook_runner(), &self.watchers.placed);
        Box::pin(record_fights(self.works, items, facts)).await?;
        if let Some(hooks) = &mut hooks {
            Box::pin(runner.run_pre_hooks(hooks, items, facts)).await?;
            if hooks.obstacle.is_some() {
                evaluate_health_rules(placed, &self.desired.work_name, items);
                judge_crashes(self.watchers, &self.desired.work_name, items).await;
                return Ok(RemovalProgress::undecided());
            }
        }
        let has_reclaimed = self.reclaim_dropped_objects(items, facts).await?;
        let services = ServiceChecker {
            connection: self.connection,
            works: self.works,
            watchers: self.watchers,
        };
        Box::pin(services.record_endangered(items, facts)).await?;
        write_ahead(self.works, items, facts).await?;
        self.write_objects(items, facts).await?;
        rule_out_outage(self.connection, items).await?;
        if let Some(hooks) = &mut hooks {
            if hooks.awaits_workloads() {
                evaluate_health_rules(placed, &self.desired.work_name, items);
            }
            Box::pin(runner.run_post_hooks(hooks, items, facts)).await?;
            // Permanent post hooks have only now joined the items.
            Box::pin(self.untracker(facts).remove_marks(items)).await?;
        }
        evaluate_health_rules(placed, &self.desired.work_name, items);
        judge_crashes(self.watchers, &self.desired.work_name, items).await;
        Box::pin(services.judge(items, facts)).await?;
        let dropped = facts.obsolete_entries(items.iter().map(SyncItem::id));
        let mut pruned = match hooks.is_some_and(|it| it.obstacle.is_some()) {
            true => RemovalProgress::undecided(),
            false => prune(&self.remover, self.watchers, items, facts).await?,
        };
        await_restarts(items, &dropped, &pruned);
        if has_reclaimed && !pruned.waits.is_empty() {
            // The next sync watches their kinds.
            pruned.retry = Some(WAIT);
        }
        record_result(self.works, items, facts).await?;
        let (writer, works) = (&self.connection.writer, self.works);
        let lists = LeftObjects { writer, works };
        Box::pin(lists.forget_taken(|id| is_taken_back(id, items, facts))).await?;
        if works.is_listing() {
            // A list of left objects wakes no placement when it arrives.
            pruned.retry = Some(WAIT);
        }
        Ok(pruned)
    }

    async fn reclaim_dropped_objects(
        &self,
        items: &[SyncItem<'_>],
        facts: &mut SyncContext,
    ) -> Result<bool, ApiError> {
        let reclaimer = Reclaimer {
            connection: self.connection,
            works: self.works,
            watches: &self.watchers.placed,
            known: &self.desired.known,
        };
        Box::pin(reclaimer.run(items, facts)).await
    }

    /// Reports what the cluster runs, and makes sure that its changes cause another sync.
    async fn report_and_watch<'m>(
        &self,
        mut items: Vec<SyncItem<'m>>,
        hooks: Option<EventHooks<'m>>,
        pruned: RemovalProgress,
        mut unplaced: Vec<UnplacedObject>,
        facts: &SyncContext,
        findings: &mut Findings,
    ) -> Result<Report, ApiError> {
        let (connection, watchers) = (self.connection, self.watchers);
        let name = &self.desired.work_name;
        findings.data = Some(DataReport {
            holdings: find_data_holdings(connection, &watchers.claims, &items, facts).await,
            waits_for_placement: Some(false),
        });
        let mut replicas = replicas::replica_report(&items, facts);
        let inspector = self.inspector(facts);
        inspector.comparer().find_added_fields(&mut items).await?;
        rule_out_outage(connection, &mut items).await?;
        track_availability(
            watchers,
            name,
            &mut items,
            hooks.as_ref().and_then(EventHooks::awaited_job),
        );
        delete_stuck_pods(&connection.writer, self.lock_client, watchers, name, &items).await?;
        for (id, running) in &mut replicas.divided {
            running.is_between_crashes = watchers.causes.is_between_crashes(name, id);
        }
        findings.replicas = replicas;
        findings.outdated_pods = outdated_pods(&items);
        findings.kept_values = kept_values(&items);
        findings.tracked = self.untracker(facts).tracked_objects(&items).await;
        if let Some(hooks) = hooks {
            findings.hooks = hooks.report(facts, &watchers.causes.diagnoses(name));
            hooks.return_to_items(&mut items);
        }
        let unpruned = pruned
            .error
            .map(|it| format!("can't remove the objects that the version lacks: {it}"));
        findings.error = first_error(&items).or(unpruned);
        findings.without_status = first_without_status(&connection.discovery, &items).await?;
        findings.kept_crds = Vec::from_iter(unplaced.iter().filter_map(UnplacedObject::kept_crd));
        let related = related::read_related_objects(connection, &watchers.unmarked, facts).await;
        let missing = related.iter().filter(|it| it.live.is_none());
        findings.missing = missing.map(|it| it.id.clone()).collect();
        unplaced.extend(related);
        let again = watch_unlabelled_objects(watchers, &items, &unplaced, facts).await;
        let mut report = delivery_report(&items, again.into_iter().chain(pruned.retry).min());
        if let State::Delivered(objects) = &mut report.state {
            (objects.leftovers, objects.stuck) = (pruned.waits, pruned.stuck);
            if facts.terms.mirror {
                for (item, manifest) in items.iter().zip(&mut objects.manifests) {
                    manifest.live = item.applied_object();
                }
            }
        }
        Ok(report)
    }

    const fn hook_runner(&self) -> HookRunner<'_> {
        HookRunner {
            objects: HookObjects {
                connection: self.connection,
                works: self.works,
                watchers: self.watchers,
            },
        }
    }

    /// Writes the objects that need it.
    async fn write_objects(
        &self,
        items: &mut [SyncItem<'_>],
        facts: &SyncContext,
    ) -> Result<(), SyncInterruption> {
        let (connection, watchers) = (self.connection, self.watchers);
        let (writer, memory) = (&connection.writer, &*watchers.memory);
        let jobs = JobReplacer {
            connection,
            memory,
            facts,
        };
        jobs.run(items).await?;
        let waves = WaveApplier {
            connection,
            watchers,
            facts,
        };
        waves.run(items).await?;
        pass_refused_objects(items, facts);
        waves.unmark_daemon_sets(items).await;
        Box::pin(self.untracker(facts).remove_marks(items)).await?;
        let shared = SharedNamespaceUpdater {
            writer,
            works: self.works,
            lock_client: self.lock_client,
            memory,
            facts,
        };
        Ok(shared.run(items).await?)
    }

    const fn untracker<'f>(&'f self, facts: &'f SyncContext) -> Untracker<'f> {
        Untracker {
            connection: self.connection,
            watchers: self.watchers,
            lock_client: self.lock_client,
            facts,
        }
    }

    fn inspector<'f>(&'f self, facts: &'f SyncContext) -> Inspector<'f> {
        Inspector {
            connection: self.connection,
            works: self.works,
            watchers: self.watchers,
            facts,
        }
    }

    fn judge_applied_version(&self, work: &AppliedWork) -> Standing {
        let (desired, counts) = (self.desired, self.desired.terms.counts.as_ref());
        judge(work, desired.digest, &desired.known, counts)
    }

    /// The report for a cluster that another hub manages; none if this hub may continue.
    async fn report_if_locked_out(&self, intent: AccessIntent) -> Result<Option<Report>, ApiError> {
        let elsewhere = self.lock_client.check_ownership(intent).await?;
        Ok(elsewhere.map(|elsewhere| unsupported(elsewhere.message, None)))
    }

    /// The AppliedWork for the desired state, or the report if it can't be created.
    async fn ensure_applied_work(&self) -> Result<Result<AppliedWork, Report>, ApiError> {
        let (name, namespace) = (&self.desired.work_name, &self.desired.work_namespace);
        let work = ensure_work(&self.remover, &self.desired.parent, name, namespace).await?;
        let refused = |message, retry| Ok(Err(unsupported(message, Some(retry))));
        if let Some(message) = other_cluster_conflict(&work, namespace) {
            return refused(message, UNPREPARED);
        }
        if whose(&work).is_some_and(|placement| placement != self.desired.parent.placement) {
            // Another placement got the name at the same moment. The next sync uses the other name.
            let message = format!(
                "AppliedWork {} belongs to another placement",
                work.name_any()
            );
            return refused(message, WAIT);
        }
        let placement = &self.desired.parent.placement;
        merge_former_agent_works(self.remover, self.lock_client, placement, work)
            .await
            .map(Ok)
    }
}

/// The report on why nothing was changed.
fn unsupported(why: String, retry: Option<Duration>) -> Report {
    Report::new(State::Unsupported(why), retry)
}

fn keep_applied_version(work: &AppliedWork, why: Unknown) -> Report {
    let record = text_of(work).unwrap_or_default().to_owned();
    State::Kept(Kept { why, record }).into()
}

/// Makes all manifests wait while their AppliedWork is being deleted.
fn wait_for_work_deletion(work: &AppliedWork, mut items: Vec<SyncItem<'_>>) -> Report {
    let message = format!(
        "AppliedWork {} is being deleted on the cluster; waiting for the deletion to finish",
        work.name_any()
    );
    items
        .iter_mut()
        .filter(|item| item.problem.is_none())
        .for_each(|item| item.mark_waiting(message.clone()));
    delivery_report(&items, None)
}
