//! One sync of the apply engine over a placement, and its result as a report.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use windlass_api::conditions::ManifestReason;
use windlass_cluster::ApiError;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::worker::Next;
use windlass_member::{Desired, Member, Order, Removal, failure_report};
use windlass_objects::availability::{Availability, HealthRules};
use windlass_objects::parent::{Parent, Rival};
use windlass_objects::report::ManifestOutcome;
use windlass_objects::sync::{Report, State, SyncedObjects};
use windlass_plan::lists::LIMIT;
use windlass_plan::works::agent::order::Task;
use windlass_plan::works::agent::report::{AgentReport, Deleted, Results};

use super::inquiry::{AnsweredWants, LastRemovalTimes, MAX_PATIENCE, RemovalInquiry};
use super::loaded::LoadedDesiredState;
use super::work::HubWork;

/// How long the first report on a desired state waits for objects to become available. This usually saves a write.
const SETTLING: Duration = Duration::from_secs(1);
/// The hub reports an error after 10 seconds, so the agent must find out sooner whether it is over.
const ERROR_RETRY: Duration = Duration::from_secs(5);

/// What the agent remembers about a placement between syncs.
#[derive(Clone)]
pub(super) struct PlacementSyncState {
    pub loaded: Arc<LoadedDesiredState>,
    /// Name of the placement's AppliedWork ([`AgentSyncEngine::applied_work_name`]); empty before the first sync.
    pub work: String,
    inquiry: RemovalInquiry,
    deleted_claims: Vec<Deleted>,
    /// When the desired state arrived; none if it comes from a copy.
    arrived: Option<Instant>,
}

impl PlacementSyncState {
    pub(super) fn new(loaded: Arc<LoadedDesiredState>) -> Self {
        Self {
            loaded,
            work: String::new(),
            inquiry: RemovalInquiry::default(),
            deleted_claims: Vec::new(),
            arrived: None,
        }
    }

    /// The state for a desired state from the hub.
    pub(crate) fn for_new_desired_state(
        previous: Option<Self>,
        loaded: Arc<LoadedDesiredState>,
        now: Instant,
    ) -> Self {
        let work = previous.as_ref().map(|it| it.work.clone());
        match previous.filter(|it| it.loaded.id.essence == loaded.id.essence) {
            Some(previous) => Self { loaded, ..previous },
            None => Self {
                arrived: Some(now),
                work: work.unwrap_or_default(),
                ..Self::new(loaded)
            },
        }
    }
}

/// The result of a sync.
pub(super) struct AgentSyncResult {
    pub loaded: Arc<LoadedDesiredState>,
    pub report: AgentReport,
    /// The results for the objects; empty unless the state is [`State::Delivered`].
    pub objects: SyncedObjects,
    /// The plural name of each group and kind.
    pub resources: BTreeMap<(String, String), String>,
    /// The report is not sent before this time.
    pub not_before: Option<Instant>,
}

/// Runs the apply engine for desired states.
pub(super) struct AgentSyncEngine {
    pub member: Arc<Member>,
    /// The cluster's namespace on the hub.
    namespace: String,
    removals: LastRemovalTimes,
}

impl AgentSyncEngine {
    pub(super) fn new(member: Arc<Member>, namespace: String) -> Self {
        Self {
            member,
            namespace,
            removals: LastRemovalTimes::default(),
        }
    }

    /// The name of a placement's AppliedWork. That is the name of its first Work, unless two placements compete for a
    /// name and the cluster has decided otherwise. A hub that has lost its Works doesn't know that decision.
    pub(crate) async fn applied_work_name(
        &self,
        head: &str,
        parent: &Parent,
    ) -> Result<String, ApiError> {
        if parent.rival.is_none() {
            return Ok(head.to_owned());
        }
        let (usual, hashed) = (parent.usual_name(), parent.hashed_name());
        if self.member.placement_of(&hashed).await?.as_ref() == Some(&parent.placement) {
            return Ok(hashed);
        }
        Ok(match self.member.placement_of(&usual).await? {
            Some(owner) if owner == parent.placement => usual,
            Some(_) => hashed,
            None => head.to_owned(),
        })
    }

    /// Takes the next step for a placement. `head` is its first Work, if that still has the desired state. `others` are
    /// the names of its other Works.
    pub(super) async fn sync(
        &self,
        progress: &mut PlacementSyncState,
        head: Option<&HubWork>,
        others: &[String],
    ) -> (AgentSyncResult, Next) {
        let loaded = Arc::clone(&progress.loaded);
        let answer = head.and_then(HubWork::answer);
        let knowledge = progress.inquiry.begin_sync(answer);
        knowledge
            .newly_recreatable()
            .for_each(|id| self.member.retry(id));
        let removals = Arc::clone(&self.removals);
        let wants = Arc::new(AnsweredWants::new(
            &loaded.desired_state,
            knowledge,
            removals,
        ));
        let reports_back = head.is_some_and(HubWork::reports_back);
        let order = self.order(&progress.work, &loaded, others, reports_back);
        let synced = match order.await {
            Ok(order) => self.member.sync(&order, Arc::clone(&wants) as _).await,
            Err(refusal) => *refusal,
        };
        let needs = wants.take_inquiry_log();
        progress.inquiry.finish_sync(
            &needs,
            has_nothing_pending(&synced.state),
            clock::monotonic(),
        );
        progress.deleted_claims.extend(needs.deleted_claims);
        let surplus = progress.deleted_claims.len().saturating_sub(LIMIT);
        progress.deleted_claims.drain(..surplus);

        let is_open = progress.inquiry.question().is_some_and(|it| it.is_open);
        let next = match next_sync(&synced) {
            // The answer triggers the next step of a removal.
            Next::Backoff(None) if is_open => Next::Event,
            Next::After(delay) => Next::After(delay.max(progress.inquiry.min_retry_delay())),
            next => next,
        };
        let (report, objects) = self.report_for_hub(progress, synced);
        let settles = progress
            .arrived
            .filter(|_| may_finish_soon(&objects) && !is_open);
        let result = AgentSyncResult {
            resources: self.plurals_by_kind(&objects).await,
            objects,
            not_before: settles.map(|arrived| arrived + SETTLING),
            loaded,
            report,
        };
        (result, next)
    }

    /// The result for an error that has kept a sync from starting.
    pub(super) fn result_of_error(
        &self,
        progress: &PlacementSyncState,
        error: &ApiError,
    ) -> AgentSyncResult {
        let (report, objects) = self.report_for_hub(progress, failure_report(error));
        AgentSyncResult {
            loaded: Arc::clone(&progress.loaded),
            report,
            objects,
            resources: BTreeMap::new(),
            not_before: None,
        }
    }

    /// Abridges the engine's report, and adds what only an agent reports. Also returns the whole results.
    fn report_for_hub(
        &self,
        progress: &PlacementSyncState,
        synced: Report,
    ) -> (AgentReport, SyncedObjects) {
        let (loaded, mut whole) = (&progress.loaded, SyncedObjects::default());
        let mut state = synced.state.and_then(|objects| {
            whole = objects;
            let with_statuses = loaded.version().is_some_and(|it| it.terms.mirror);
            State::Delivered(Results::new(&whole, with_statuses))
        });
        if let State::Removing(waits) | State::Blocked(waits) = &mut state {
            waits.truncate(LIMIT);
        }
        let mut report = AgentReport {
            question: progress.inquiry.question().cloned(),
            deleted_claims: progress.deleted_claims.clone(),
            findings: synced.findings,
            ..AgentReport::new(loaded.id.text, state)
        };
        if let Some(version) = loaded.version() {
            let (parent, uid) = (
                &loaded.desired_state.parent,
                &version.known.wanted.placement_uid,
            );
            report.running = self.member.applied_revision(parent, uid);
            let partial = self.member.partial_revision(parent, uid);
            report.partial = partial.filter(|_| report.findings.hooks.is_some());
        }
        (report, whole)
    }

    /// Moves the objects of the placement's other AppliedWorks to this one. KubeFleet's agent has one per Work.
    async fn merge_applied_works(
        &self,
        parent: &Parent,
        name: &str,
        others: &[String],
    ) -> Result<(), ApiError> {
        let mut taken = Vec::new();
        for other in others {
            if self.member.has_work(other).await? {
                taken.push(other.clone());
            }
        }
        self.member
            .absorb(parent, name, &self.namespace, &taken)
            .await
    }

    /// Prepares a sync of the AppliedWork `name`. Returns the engine's input, or the report on why there is none.
    async fn order(
        &self,
        name: &str,
        loaded: &LoadedDesiredState,
        others: &[String],
        reports_back: bool,
    ) -> Result<Order, Box<Report>> {
        let sent = &loaded.desired_state;
        let parent = parent_with_work_name(&sent.parent, name);
        let merged = self.merge_applied_works(&parent, name, others).await;
        merged.map_err(|error| Box::new(failure_report(&error)))?;
        Ok(match &sent.task {
            Task::Deliver(version) => {
                let rules = loaded.rules.clone().map_err(|why| {
                    let why = format!(
                        "the agent can't compile the health rules: {why}; upgrade the agent to the hub's release"
                    );
                    Box::new(Report::from(State::Unsupported(why)))
                })?;
                let mut terms = version.terms.clone();
                terms.mirror |= reports_back;
                Order::Deliver(Box::new(Desired {
                    parent,
                    work_name: name.to_owned(),
                    work_namespace: self.namespace.clone(),
                    digest: version.digest,
                    manifests: Arc::clone(&loaded.manifests),
                    known: version.known.clone(),
                    health_rules: rules.map(|rules| rules as Arc<dyn HealthRules>),
                    terms,
                }))
            }
            Task::Remove {
                mode,
                placement_uid,
                ..
            } => {
                let (now, mut removals) = (clock::monotonic(), self.removals.lock());
                removals.retain(|_, at| now.saturating_duration_since(*at) <= MAX_PATIENCE);
                removals.insert(parent.placement, now);
                Order::Remove(Box::new(Removal {
                    work_name: name.to_owned(),
                    placement_uid: placement_uid.clone(),
                    mode: *mode,
                    // Only the hub checks released objects, in push mode.
                    is_cluster_leaving: false,
                    skips_delete_hooks: sent.skips_delete_hooks,
                    deletes_data: sent.deletes_data,
                    late_hooks: sent.late_hooks.as_deref().cloned(),
                }))
            }
        })
    }

    /// The plural names of the applied kinds. The sync has just looked them up, so this sends no request.
    async fn plurals_by_kind(&self, objects: &SyncedObjects) -> BTreeMap<(String, String), String> {
        let mut resources = BTreeMap::new();
        let is_known = |it: &&ManifestOutcome| {
            let problem = it.problem.as_ref();
            problem.is_none_or(|problem| problem.reason != ManifestReason::DecodingErred)
        };
        for ManifestOutcome { id, .. } in objects.manifests.iter().filter(is_known) {
            let key = (id.group.clone(), id.kind.clone());
            if !resources.contains_key(&key)
                && let Some(plural) = self.member.resource_of(id).await
            {
                resources.insert(key, plural);
            }
        }
        resources
    }
}

fn next_sync(report: &Report) -> Next {
    match report.state {
        State::Rejected(_) | State::Unreachable(_) => {
            Next::Backoff(report.retry.or(Some(Duration::from_secs(1))))
        }
        State::Removing(_) | State::Blocked(_) => {
            report.retry.map_or(Next::Backoff(None), Next::After)
        }
        _ => {
            let after_error = report.findings.error.is_some().then_some(ERROR_RETRY);
            Next::Event.sooner(report.retry).sooner(after_error)
        }
    }
}

/// Whether no object waits for anything.
fn has_nothing_pending(state: &State) -> bool {
    match state {
        State::Delivered(objects) => {
            objects.leftovers.is_empty() && objects.manifests.iter().all(|it| it.problem.is_none())
        }
        State::Kept(_) | State::Removed | State::OtherPlacement => true,
        _ => false,
    }
}

/// Whether all that is missing may happen by itself within a moment.
fn may_finish_soon(objects: &SyncedObjects) -> bool {
    let is_starting = |it: &ManifestOutcome| match &it.problem {
        Some(problem) => problem.reason == ManifestReason::PreparingToProcess,
        None => matches!(it.available, Some(Availability::NotYet(_))),
    };
    objects.manifests.iter().any(is_starting)
}

/// A placement whose AppliedWork has this name.
fn parent_with_work_name(parent: &Parent, work: &str) -> Parent {
    let conflict = parent.rival.map(|_| match work == parent.usual_name() {
        true => Rival::Loses,
        false => Rival::Wins,
    });
    let placement = parent.placement.clone();
    Parent {
        placement,
        rival: conflict,
    }
}
