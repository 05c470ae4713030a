//! Delivers a desired state: creates the AppliedWork, runs the pre hooks, records the objects, applies them by waves,
//! runs the post hooks, prunes, records the result, and reports.

use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use windlass_api::work::ExtendedAppliedWork;
use windlass_cluster::ApiError;
use windlass_render::data::{DataReport, Dropped};
use windlass_render::parent::whose;
pub use windlass_render::revision::Kept;
use windlass_render::revision::{Known, Standing, Unknown, judge_with, text_of};
use windlass_status::defaults::EffectiveApply;

use crate::client::connection::Connection;
use crate::client::works::{Works, belongs_to_another};
use crate::join::claimant::{Claimant, Intent};
use crate::pass::apply::WaveApplier;
use crate::pass::autoscalers::follow_autoscalers;
use crate::pass::data::{holdings, take_back};
use crate::pass::facts::PassFacts;
use crate::pass::follow::{assess_by_rules, follow, follow_availability, watch_kinds};
use crate::pass::generated::with_own_values;
use crate::pass::hook_objects::HookObjects;
use crate::pass::hook_runner::HookRunner;
use crate::pass::hooks::Hooks;
use crate::pass::inspect::{Inspector, rule_out_outage};
use crate::pass::item::{Item, WAIT, items, outcome};
use crate::pass::new_namespaces::Interruption;
use crate::pass::outcome::{Desired, Outcome};
use crate::pass::prune::{dropped_kinds, prune};
use crate::pass::record::{record_result, rule_out_deletion, write_ahead, writes};
use crate::pass::replace_jobs::JobReplacer;
use crate::pass::report_only::report_diff;
use crate::pass::share::Sharer;
use crate::pass::{new_namespaces, related, replicas};
use crate::removal::demand::Demand;
use crate::removal::release::ensure_work;
use crate::removal::remover::{Removed, Remover};
use crate::watch::watchers::Watchers;

/// Retry delay for a cluster that is not set up for deliveries.
const UNPREPARED: Duration = Duration::from_secs(30);

/// How a pass ended, if the cluster answered.
type Passed = Result<Outcome, Kept>;

/// One delivery of a desired state.
pub(crate) struct Pass<'a> {
    pub connection: &'a Connection,
    pub works: &'a Works,
    pub watchers: &'a Watchers,
    pub claimant: &'a Claimant,
    pub remover: Remover<'a>,
    pub desired: &'a Desired,
    pub known: Option<&'a Known>,
    pub demand: Option<&'a Arc<dyn Demand>>,
}

impl Pass<'_> {
    /// Runs the pass under the Work's lock. Retries if a Namespace is not new, and if the AppliedWork may have changed.
    pub async fn run(&self) -> Passed {
        let work_lock = self.works.lock(&self.desired.work_name);
        let _guard = work_lock.lock().await;
        let _pass = self
            .watchers
            .placed
            .echoes()
            .during(&self.desired.work_name);
        let mut result = self.attempt().await;
        if matches!(result, Err(Interruption::NamespaceRefused(_))) {
            result = self.attempt_again().await;
        }
        if self.may_be_outdated(&result) {
            result = self.attempt_again().await;
        }
        match result.map_err(Interruption::into_error) {
            Ok(passed) => {
                self.connection.note_contact();
                passed
            }
            Err(ApiError::NotFound(_)) => {
                let why = format!(
                    "cluster {} lacks the CustomResourceDefinition of AppliedWork; run windlass join {0} \
                     --member-context CONTEXT",
                    self.connection.cluster
                );
                Ok(Outcome::unsupported(why, Some(UNPREPARED)))
            }
            Err(error) => Ok(Outcome {
                error: Some(error),
                ..Outcome::default()
            }),
        }
    }

    /// Reads the AppliedWork again, and checks everything once more.
    async fn attempt_again(&self) -> Result<Passed, Interruption> {
        self.works.read(&self.desired.work_name).await?;
        self.attempt().await
    }

    /// Whether an attempt may have used an outdated AppliedWork. An attempt that keeps a version writes nothing, so no
    /// conflict would reveal that.
    fn may_be_outdated(&self, result: &Result<Passed, Interruption>) -> bool {
        match result {
            Ok(Err(kept)) => self
                .known
                .is_some_and(|it| it.kept.as_ref() != Some(&kept.record)),
            Ok(Ok(_)) => false,
            Err(why) => matches!(
                why,
                Interruption::Failed(ApiError::Conflict(_) | ApiError::NotFound(_))
            ),
        }
    }

    async fn report_only(&self) -> Result<Passed, ApiError> {
        if let Some(refused) = self.refused(Intent::Read).await? {
            return Ok(Ok(refused));
        }
        let work = self.works.find_or_empty(&self.desired.work_name).await?;
        // Only the binding's status records an unknown version. A report of differences would erase that record.
        let why = Unknown::Version;
        if self.standing(&work) == Standing::Kept(why) {
            return Ok(kept(&work, why));
        }
        let manifests = &self.desired.manifests;
        let adapted =
            with_own_values(self.connection, &self.watchers.placed, &work, manifests).await?;
        // Values that can't be kept are differences.
        let manifests = adapted.unwrap_or_else(|_| Arc::clone(manifests));
        let facts = PassFacts::new(self.desired, None, work);
        let items = items(self.desired, &manifests);
        report_diff(&self.inspector(&facts), items).await.map(Ok)
    }

    async fn attempt(&self) -> Result<Passed, Interruption> {
        if EffectiveApply::of(Some(&self.desired.strategy)).reports_diff() {
            self.watchers.causes.end(&self.desired.work_name);
            self.watchers.claims.end(&self.desired.work_name);
            self.watchers.autoscalers.end(&self.desired.work_name);
            // Nothing is deleted in this mode, so no deadline applies.
            let (holdings, dropped) = (None, Some(Dropped::default()));
            self.demand
                .inspect(|it| it.report_data(DataReport { holdings, dropped }));
            return Ok(self.report_only().await?);
        }
        // Two copies of a hub with the same desired state don't conflict, because a process signs the claim only if
        // it must write.
        let intent = if self.works.may_exist(&self.desired.work_name) {
            Intent::Read
        } else {
            Intent::Write
        };
        if let Some(refused) = self.refused(intent).await? {
            return Ok(Ok(refused));
        }
        let work = match self.work_for().await? {
            Ok(work) => work,
            Err(outcome) => return Ok(Ok(outcome)),
        };
        let standing = self.standing(&work);
        if let Standing::Kept(why) = standing {
            return Ok(kept(&work, why));
        }
        let manifests = &self.desired.manifests;
        if work.metadata.deletion_timestamp.is_some() {
            return Ok(Ok(ending(&work, items(self.desired, manifests))));
        }
        let manifests = match with_own_values(
            self.connection,
            &self.watchers.placed,
            &work,
            manifests,
        )
        .await?
        {
            Ok(manifests) => manifests,
            Err(why) => return Ok(Ok(Outcome::unsupported(why, Some(UNPREPARED)))),
        };
        let items = items(self.desired, &manifests);
        let revision = self.known.map(|known| known.wanted.clone());
        let mut facts = PassFacts::new(self.desired, revision, work);
        facts.is_taken = standing == Standing::Taken;
        if let Some(demand) = self.demand {
            facts.demand = Arc::clone(demand);
        }
        self.converge(items, facts).await.map(Ok)
    }

    /// Finds out what the cluster lacks, changes it, and reports.
    async fn converge<'m>(
        &self,
        mut items: Vec<Item<'m>>,
        mut facts: PassFacts,
    ) -> Result<Outcome, Interruption> {
        let (connection, works, watchers) = (self.connection, self.works, self.watchers);
        self.inspector(&facts).resolve(&mut items).await?;
        let runner = self.hook_runner();
        let mut hooks = Box::pin(runner.begin(self.desired, &mut items, &mut facts)).await?;
        let mut kinds = dropped_kinds(&connection.discovery, &items, &facts).await;
        kinds.extend(hooks.iter().flat_map(|it| it.kinds(&facts)));
        watch_kinds(&watchers.placed, self.desired, &items, &kinds).await;
        follow_autoscalers(watchers, &self.desired.work_name, &items).await;
        let inspector = self.inspector(&facts);
        inspector.inspect_cached(&mut items);
        // Hooks run first, and depend on what exists.
        if hooks.is_none() {
            new_namespaces::presume(&inspector.planner(), &mut items);
        }
        inspector.inspect_rest(&mut items).await?;
        replicas::keep_earlier(&mut items, &facts);
        rule_out_outage(connection, &mut items).await?;
        rule_out_deletion(works, &items, &facts).await?;
        if (writes(&items, &facts) || hooks.as_ref().is_some_and(|it| it.writes(&facts)))
            && let Some(refused) = self.refused(Intent::Write).await?
        {
            return Ok(refused);
        }
        let pruned = self.change(&mut items, hooks.as_mut(), &mut facts).await?;
        Ok(self.report(items, hooks, pruned, &facts).await?)
    }

    /// Applies the objects between their hooks, prunes obsolete ones, and records the result.
    async fn change<'m>(
        &self,
        items: &mut Vec<Item<'m>>,
        mut hooks: Option<&mut Hooks<'m>>,
        facts: &mut PassFacts,
    ) -> Result<Removed, Interruption> {
        let (runner, placed) = (self.hook_runner(), &self.watchers.placed);
        if let Some(hooks) = &mut hooks {
            Box::pin(runner.before(hooks, items, facts)).await?;
            if hooks.obstacle.is_some() {
                assess_by_rules(placed, &self.desired.work_name, items);
                return Ok(Removed::undecided());
            }
        }
        write_ahead(self.works, items, facts).await?;
        self.write(items, facts).await?;
        rule_out_outage(self.connection, items).await?;
        if let Some(hooks) = &mut hooks {
            Box::pin(runner.after(hooks, items, facts)).await?;
        }
        assess_by_rules(placed, &self.desired.work_name, items);
        let pruned = match hooks.is_some_and(|it| it.obstacle.is_some()) {
            true => Removed::undecided(),
            false => prune(&self.remover, self.watchers, items, facts).await?,
        };
        record_result(self.works, items, facts).await?;
        Ok(pruned)
    }

    /// Reports what the cluster runs, and makes sure that its changes cause another pass.
    async fn report<'m>(
        &self,
        mut items: Vec<Item<'m>>,
        hooks: Option<Hooks<'m>>,
        pruned: Removed,
        facts: &PassFacts,
    ) -> Result<Outcome, ApiError> {
        let (connection, watchers) = (self.connection, self.watchers);
        let name = &self.desired.work_name;
        facts.demand.report_data(DataReport {
            holdings: holdings(connection, &watchers.claims, &items, facts).await,
            dropped: pruned.dropped(false),
        });
        let mut replicas = replicas::report(&items);
        let inspector = self.inspector(facts);
        inspector.comparer().find_additions(&mut items).await?;
        rule_out_outage(connection, &mut items).await?;
        follow_availability(
            watchers,
            name,
            &mut items,
            hooks.as_ref().and_then(Hooks::workload),
        );
        for (id, running) in &mut replicas.divided {
            running.is_between_crashes = watchers.causes.is_between_crashes(name, id);
        }
        facts.demand.report_replicas(replicas);
        if let Some(hooks) = hooks {
            if let Some(report) = hooks.report(facts, &watchers.causes.diagnoses(name)) {
                facts.demand.report_hooks(report);
            }
            hooks.give_back(&mut items);
        }
        let related = related::check(connection, &watchers.unmarked, facts).await;
        let again = follow(watchers, &items, &related, facts).await;
        let mut outcome = Outcome {
            leftovers: pruned.waits,
            stuck: pruned.stuck,
            ..outcome(&items, again.into_iter().chain(pruned.retry).min())
        };
        if self.desired.mirror {
            for (item, manifest) in items.iter().zip(&mut outcome.manifests) {
                manifest.live = item.applied_object();
            }
        }
        Ok(outcome)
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
    async fn write(&self, items: &mut [Item<'_>], facts: &PassFacts) -> Result<(), Interruption> {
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
        waves.unmark_daemon_sets(items).await;
        let shared = Sharer {
            writer,
            works: self.works,
            claimant: self.claimant,
            memory,
            facts,
        };
        shared.run(items).await?;
        Ok(take_back(writer, memory, items, facts).await?)
    }

    fn inspector<'f>(&'f self, facts: &'f PassFacts) -> Inspector<'f> {
        Inspector {
            connection: self.connection,
            works: self.works,
            watchers: self.watchers,
            facts,
        }
    }

    fn standing(&self, work: &ExtendedAppliedWork) -> Standing {
        let counts = self.demand.and_then(|it| it.counts());
        let judged = |known| judge_with(work, self.desired.digest, known, counts);
        self.known.map_or(Standing::Ours, judged)
    }

    /// The outcome for a cluster that another hub manages; none if this hub may continue.
    async fn refused(&self, intent: Intent) -> Result<Option<Outcome>, ApiError> {
        let elsewhere = self.claimant.verify(intent).await?;
        Ok(elsewhere.map(|elsewhere| Outcome::unsupported(elsewhere.message, None)))
    }

    /// The AppliedWork for the desired state, or the outcome to report if it can't be created.
    async fn work_for(&self) -> Result<Result<ExtendedAppliedWork, Outcome>, ApiError> {
        let (name, namespace) = (&self.desired.work_name, &self.desired.work_namespace);
        let work = ensure_work(&self.remover, &self.desired.parent, name, namespace).await?;
        let refused = |message, retry| Ok(Err(Outcome::unsupported(message, Some(retry))));
        if let Some(message) = belongs_to_another(&work, namespace) {
            return refused(message, UNPREPARED);
        }
        if whose(&work).is_some_and(|placement| placement != self.desired.parent.placement) {
            // Another placement got the name at the same moment. The next pass uses the other name.
            let message = format!(
                "AppliedWork {} belongs to another placement",
                work.name_any()
            );
            return refused(message, WAIT);
        }
        Ok(Ok(work))
    }
}

fn kept(work: &ExtendedAppliedWork, why: Unknown) -> Passed {
    let record = text_of(work).unwrap_or_default().to_owned();
    Err(Kept { why, record })
}

/// Makes all manifests wait while their AppliedWork is being deleted.
fn ending(work: &ExtendedAppliedWork, mut items: Vec<Item<'_>>) -> Outcome {
    let message = format!(
        "AppliedWork {} is being deleted on the cluster; waiting for the deletion to finish",
        work.name_any()
    );
    items
        .iter_mut()
        .filter(|item| item.problem.is_none())
        .for_each(|item| item.wait(message.clone()));
    outcome(&items, None)
}
