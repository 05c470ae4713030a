//! The actor that measures metric checks. A placement's plan creates such an object as a request, and reads its status.
//!
//! | the check | queries | status write |
//! |---|---|---|
//! | is not one that its run asks for, or has failed | | |
//! | has `spec.skippedBy` | | once |
//! | has a stage that is not measured, or no usable class | | |
//! | has a cluster whose report is from before this leader, and is not confirmed yet | | |
//! | is not due | | if it is new, or if its definition has changed |
//! | is due | one for each distinct query | one |
//!
//! The status has all that a new process needs. A measurement that could not be written stays in memory, and the retry
//! writes it without a new query. After a change of a class, the actor also writes the status of the class.

mod class_status;
mod login;
mod prometheus;
mod subject;

use std::collections::HashSet;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ::prometheus::Registry;
use dashmap::DashMap;
use jiff::Timestamp;
use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::class::{CheckPhase, MetricCheckStatus, Outcome};
use windlass_api::scoped::{MetricCheck, UpdateRun};
use windlass_cluster::providers::Providers;
use windlass_cluster::worker::Next;
use windlass_cluster::{ApiError, Writer, clock};
use windlass_gates::check::{Check, CheckVariableValues, Reading, StageCoverage, skipped};
use windlass_status::conditions::time;

use self::prometheus::{ClusterQuery, PrometheusClients, QueryReply};
use self::subject::{
    CheckTarget, NotMeasuredReason, class_for, may_serve_earlier_version, run_for,
};
use crate::caches::classes::BY_CLASS;
use crate::endpoint::EndpointSecrets;
use crate::heartbeat::Moment;
use crate::members::Members;
use crate::observe::checks::{CheckMetrics, CheckSeries};
use crate::queues::CheckQueueKey;
use crate::worker::{self};
use crate::world::World;

/// How often the actor looks in its caches at a check that may apply later. That is rare, so changes of runs and
/// placements don't trigger checks.
const LOOK_AGAIN: Duration = Duration::from_secs(5);
/// How long a new leader waits for the clusters that it measures. An agent that reaches the hub notices a restore within
/// this time.
const STARTING: Duration = Duration::from_secs(45);
/// How often it looks in its caches for their answers meanwhile.
const AWAIT_ANSWERS: Duration = Duration::from_millis(500);

/// Measures metric checks. Clones share their state.
#[derive(Clone)]
pub(crate) struct CheckActor {
    world: World,
    members: Members,
    writer: Writer,
    servers: PrometheusClients,
    metrics: CheckMetrics,
    rounds: Arc<DashMap<ObjectKey, LastMeasurement>>,
    leads_since: Arc<OnceLock<Moment>>,
}

/// The last measurement that this process has taken for a check.
#[derive(Clone)]
struct LastMeasurement {
    uid: Option<String>,
    /// The digest of the check's definition.
    digest: String,
    coverage: StageCoverage,
    ended: Timestamp,
    /// The readings and their series, until the status is known to have them.
    unwritten: Option<(Arc<MeasurementResult>, CheckSeries)>,
}

/// The result of a measurement's queries.
#[derive(Default)]
struct MeasurementResult {
    /// Why clusters were not asked about.
    errors: Vec<Reading>,
    replies: Vec<QueryReply>,
    /// A cluster whose good values may be those of an earlier version. Bad ones still count.
    unavailable: Option<String>,
}

impl MeasurementResult {
    /// Adds the measurement to a status, with the query that has decided it.
    fn add_to_status(&self, check: &Check, status: &mut MetricCheckStatus, ended: Timestamp) {
        let mut readings = self.errors.clone();
        for QueryReply {
            cluster, answers, ..
        } in &self.replies
        {
            readings.extend(answers.iter().map(|it| (cluster.clone(), it.clone())));
        }
        if self.unavailable.is_some() {
            let mut trial = status.clone();
            check.record(&mut trial, &readings, ended);
            if trial
                .measurements
                .last()
                .is_some_and(|it| it.outcome == Outcome::Pass)
            {
                let why = "the version is not available there, so good values don't count";
                readings.push((self.unavailable.clone(), Err(why.to_owned())));
            }
        }
        check.record(status, &readings, ended);
        let cluster = status
            .measurements
            .last()
            .and_then(|it| it.cluster.as_ref());
        let mut replies = self.replies.iter();
        let reply = replies.find(|it| cluster.is_none() || it.cluster.as_ref() == cluster);
        status.query = reply.map(|it| it.query.clone());
        if let Some(gaps) = reply.and_then(|it| it.gaps) {
            gaps.append_to_message(status);
        }
    }
}

impl CheckActor {
    pub(crate) fn new(
        world: World,
        members: Members,
        writer: Writer,
        providers: Providers,
        registry: &Registry,
    ) -> Result<Self, ::prometheus::Error> {
        let secrets = EndpointSecrets::new(world.addons.secrets.clone(), writer.clone());
        Ok(Self {
            servers: PrometheusClients::new(secrets, providers),
            metrics: CheckMetrics::new(registry)?,
            rounds: Arc::default(),
            leads_since: Arc::default(),
            world,
            members,
            writer,
        })
    }

    /// Processes the queue until it is closed.
    pub(crate) async fn run_worker(self) {
        self.leads_since();
        let queue = self.world.queues.checks.clone();
        worker::run_worker(queue, "check", |key| self.process(key)).await;
    }

    async fn process(&self, key: CheckQueueKey) -> Result<Next, ApiError> {
        match key {
            CheckQueueKey::One(key) => {
                let next = self.reconcile(&key).await?;
                if next == Next::Event {
                    self.rounds.remove(&key);
                }
                Ok(next)
            }
            CheckQueueKey::OfClass(class) => {
                let world = &self.world;
                let placements = world.placements.keys_by_index(BY_CLASS, &class);
                let runs = placements.iter().flat_map(|key| world.runs.of(key));
                for check in runs.flat_map(|run| world.classes.checks_of(&run)) {
                    world
                        .queues
                        .checks
                        .add(CheckQueueKey::One(ObjectKey::of(&*check)));
                }
                class_status::write(world, &self.writer, &class).await?;
                Ok(Next::Event)
            }
        }
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Next, ApiError> {
        let Some(object) = self.world.classes.metric_check(key) else {
            return Ok(Next::Event);
        };
        let Some(run) = run_for(&self.world, &object) else {
            return Ok(Next::Event);
        };
        self.report_stored_measurement(&object, &run);
        // A skip releases the stage at once, so the run may have moved on before this records it.
        if let Some(user) = &object.spec.skipped_by {
            let status = skipped(object.status.as_ref(), user);
            self.write_status(&object, &run, status).await?;
            return Ok(Next::Event);
        }
        let class = class_for(&self.world, &run);
        match CheckTarget::find(&self.world, &self.members, &object, &run, class.as_deref()) {
            Ok(subject) if self.awaits_version_confirmation(&subject) => {
                Ok(Next::After(AWAIT_ANSWERS))
            }
            Ok(subject) => self.measure_or_write_status(&object, &run, &subject).await,
            Err(NotMeasuredReason::ForNow) => Ok(Next::After(LOOK_AGAIN)),
            Err(NotMeasuredReason::Over) => {
                // A dry run outlasts its stage, so only its status can say that it has ended.
                if let Some(mut status) = object.status.clone().filter(|_| object.spec.dry_run) {
                    status.next_measurement_time = None;
                    self.write_status(&object, &run, status).await?;
                }
                Ok(Next::Event)
            }
        }
    }

    /// When this process began to lead. The hub may have been restored before, and the clusters may run a later version.
    fn leads_since(&self) -> Moment {
        *self.leads_since.get_or_init(Moment::now)
    }

    fn awaits_version_confirmation(&self, subject: &CheckTarget<'_>) -> bool {
        let since = self.leads_since();
        clock::monotonic() < since.instant + STARTING
            && !subject.are_versions_confirmed(&self.world, since.time)
    }

    /// Either writes the status, or takes a measurement that is due.
    async fn measure_or_write_status(
        &self,
        object: &MetricCheck,
        run: &UpdateRun,
        subject: &CheckTarget<'_>,
    ) -> Result<Next, ApiError> {
        let (key, check) = (ObjectKey::of(object), subject.check);
        let series = self.metrics.series_for(subject.class.name(), check.name());
        let prepared = |coverage| check.prepared(object.status.as_ref(), coverage);
        // The stage may have finished during the queries. A failure of its first clusters still counts.
        let unwritten = self.rounds.get(&key).map(|round| round.clone());
        let unwritten = unwritten.filter(|round| {
            round.unwritten.is_some()
                && self
                    .last_measurement(object, &prepared(round.coverage))
                    .is_some()
        });
        let coverage = unwritten.map_or(subject.coverage, |round| round.coverage);
        let mut status = prepared(coverage);
        let round = self.last_measurement(object, &status);
        let ended = round.as_ref().map(|round| round.ended);
        let wait = |status: &MetricCheckStatus| {
            let wait = clock::precise_now().duration_until(check.next_start(status, ended));
            Duration::try_from(wait).unwrap_or_default()
        };
        match round.and_then(|round| round.unwritten).zip(ended) {
            Some(((measured, _), ended)) => measured.add_to_status(check, &mut status, ended),
            None if status.phase != CheckPhase::Failed && wait(&status).is_zero() => {
                let measured = self.measure(subject, &series).await;
                let round = LastMeasurement {
                    uid: object.uid(),
                    digest: status.check_digest,
                    coverage,
                    ended: clock::precise_now(),
                    unwritten: Some((Arc::new(measured), series)),
                };
                self.rounds.insert(key, round);
                // The queries took time. The next reconcile writes their result if the check still applies.
                return Ok(Next::After(Duration::ZERO));
            }
            None => {}
        }
        self.write_status(object, run, status.clone()).await?;
        Ok(match status.phase {
            CheckPhase::Failed => Next::Event,
            _ if coverage != subject.coverage => Next::After(Duration::ZERO),
            _ => Next::After(wait(&status)),
        })
    }

    async fn measure(&self, subject: &CheckTarget<'_>, series: &CheckSeries) -> MeasurementResult {
        let (mut measured, mut questions, mut known) =
            (MeasurementResult::default(), Vec::new(), HashSet::new());
        let is_per_cluster = subject.check.is_per_cluster();
        let leads_since = self.leads_since().time;
        let labels = subject.placement_labels(&self.world);
        for binding in subject.bindings_to_measure(clock::precise_now()) {
            let name = binding.spec.target_cluster.as_str();
            if let Some(why) = subject.version_uncertainty(&self.world, binding, leads_since) {
                measured.errors.push((Some(name.to_owned()), Err(why)));
                continue;
            }
            let Some(member) = self.world.cluster(name) else {
                continue;
            };
            if may_serve_earlier_version(binding) {
                measured.unavailable.get_or_insert_with(|| name.to_owned());
            }
            let values = CheckVariableValues {
                placement: &subject.placement,
                placement_labels: &labels,
                stage: &subject.stage.stage_name,
                cluster: name,
                cluster_labels: member.labels(),
            };
            let cluster = is_per_cluster.then(|| name.to_owned());
            match subject.check.build_request(&values) {
                Ok(question) if known.insert(question.clone()) => {
                    questions.push(ClusterQuery { cluster, question });
                }
                Ok(_) => {}
                Err(why) => measured.errors.push((cluster, Err(why))),
            }
        }
        match self
            .servers
            .run_queries(subject.check, questions, series)
            .await
        {
            Ok(replies) => measured.replies = replies,
            Err(why) => measured.errors.push((None, Err(why))),
        }
        measured
    }

    /// The last round, if it was for this object and for the definition in this status.
    fn last_measurement(
        &self,
        object: &MetricCheck,
        status: &MetricCheckStatus,
    ) -> Option<LastMeasurement> {
        let round = self.rounds.get(&ObjectKey::of(object))?;
        let fits = round.uid == object.metadata.uid && round.digest == status.check_digest;
        fits.then(|| round.clone())
    }

    /// Reports the last round if the stored status has it now, and returns whether it did. A write can succeed although
    /// its answer is lost, so only the stored status tells.
    fn report_stored_measurement(&self, object: &MetricCheck, run: &UpdateRun) -> bool {
        let Some(status) = &object.status else {
            return false;
        };
        let last = status.measurements.last().map(|last| &last.time);
        let round = self.last_measurement(object, status);
        let is_stored = round.is_some_and(|round| last >= Some(&time(round.ended)));
        let round = self.rounds.get_mut(&ObjectKey::of(object));
        let round = round.filter(|_| is_stored);
        let Some((_, series)) = round.and_then(|mut round| round.unwritten.take()) else {
            return false;
        };
        series.record_measurement(status);
        self.world.observer.report_check_phase(run, object);
        true
    }

    async fn write_status(
        &self,
        object: &MetricCheck,
        run: &UpdateRun,
        status: MetricCheckStatus,
    ) -> Result<(), ApiError> {
        if object.status.as_ref() == Some(&status) {
            return Ok(());
        }
        let is_new_phase = object.status.as_ref().map(|old| old.phase) != Some(status.phase);
        let mut changed = object.clone();
        changed.status = Some(status);
        let written = self.writer.replace_status(&changed).await;
        let live = written.inspect_err(|error| {
            if let ApiError::Rejected(why) = error {
                tracing::warn!("the status of the metric check can't be written: {why}");
            }
        })?;
        if !self.report_stored_measurement(&live, run) && is_new_phase {
            self.world.observer.report_check_phase(run, &live);
        }
        self.world.classes.observe_check(live);
        Ok(())
    }
}
