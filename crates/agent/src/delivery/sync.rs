//! One sync of the apply engine over a placement, and its result as a report.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use windlass_api::conditions::ManifestReason;
use windlass_api::work::RemovalMode;
use windlass_cluster::ApiError;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::worker::Next;
use windlass_member::demand::Demand;
use windlass_member::remove::Progress as RemovalProgress;
use windlass_member::{Desired, Member, Outcome, Parent, Removal, Rival};
use windlass_plan::lists::LIMIT;
use windlass_plan::works::agent::order::{Task, Version};
use windlass_plan::works::agent::report::{AgentReport, Deleted, Results, State};
use windlass_render::availability::{Availability, HealthRules};
use windlass_render::deletion::Protection;
use windlass_render::report::ManifestOutcome;

use super::inquiry::{HubAnswerReferences, LastRemovalTimes, MAX_PATIENCE, RemovalInquiry};
use super::loaded::LoadedDesiredState;
use super::work::HubWork;

/// How long the first report on a desired state waits for objects to become available. This usually saves a write.
const SETTLING: Duration = Duration::from_secs(1);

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
    pub fn new(loaded: Arc<LoadedDesiredState>) -> Self {
        Self {
            loaded,
            work: String::new(),
            inquiry: RemovalInquiry::default(),
            deleted_claims: Vec::new(),
            arrived: None,
        }
    }

    /// The state for a desired state from the hub.
    pub fn for_new_desired_state(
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
    pub outcome: Outcome,
    /// The plural name of each group and kind.
    pub resources: BTreeMap<(String, String), String>,
    /// The report is not sent before this time.
    pub not_before: Option<Instant>,
}

/// Runs the apply engine for desired states.
pub(super) struct AgentSyncEngine {
    member: Arc<Member>,
    /// The cluster's namespace on the hub.
    namespace: String,
    removals: LastRemovalTimes,
}

/// How an attempt has ended.
struct SyncAttempt {
    state: State,
    outcome: Outcome,
    next: Next,
}

impl SyncAttempt {
    fn new(state: State, next: Next) -> Self {
        let outcome = Outcome::default();
        Self {
            state,
            outcome,
            next,
        }
    }

    fn failed(error: &ApiError) -> Self {
        let state = match error {
            ApiError::Rejected(why) => State::Rejected(why.clone()),
            error => State::Unreachable(error.message().to_owned()),
        };
        let delay = error.retry_after().unwrap_or(Duration::from_secs(1));
        Self::new(state, Next::Backoff(Some(delay)))
    }

    /// Whether no object waits for anything.
    fn has_nothing_pending(&self) -> bool {
        match &self.state {
            State::Delivered(results) => results.leftovers.is_empty() && self.outcome.is_applied(),
            State::Kept(_) | State::Removed | State::OtherPlacement => true,
            _ => false,
        }
    }

    /// Whether all that is missing may happen by itself within a moment.
    fn may_finish_soon(&self) -> bool {
        let is_starting = |it: &ManifestOutcome| match &it.problem {
            Some(problem) => problem.reason == ManifestReason::PreparingToProcess,
            None => matches!(it.available, Some(Availability::NotYet(_))),
        };
        self.outcome.manifests.iter().any(is_starting)
    }
}

impl AgentSyncEngine {
    pub fn new(member: Arc<Member>, namespace: String) -> Self {
        Self {
            member,
            namespace,
            removals: LastRemovalTimes::default(),
        }
    }

    pub fn member(&self) -> &Member {
        &self.member
    }

    /// The name of a placement's AppliedWork. That is the name of its first Work, unless two placements compete for a
    /// name and the cluster has decided otherwise. A hub that has lost its Works doesn't know that decision.
    pub async fn applied_work_name(&self, head: &str, parent: &Parent) -> Result<String, ApiError> {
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
    pub async fn sync(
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
        let references = Arc::new(HubAnswerReferences::new(
            &loaded.desired_state,
            knowledge,
            removals,
        ));
        let reports_back = head.is_some_and(HubWork::reports_back);
        let attempt = self.attempt(
            &progress.work,
            &loaded,
            others,
            Arc::clone(&references) as _,
            reports_back,
        );
        let attempt = attempt
            .await
            .unwrap_or_else(|error| SyncAttempt::failed(&error));
        let needs = references.take_inquiry_log();
        progress
            .inquiry
            .finish_sync(&needs, attempt.has_nothing_pending(), clock::monotonic());
        progress.deleted_claims.extend(needs.deleted_claims);
        let surplus = progress.deleted_claims.len().saturating_sub(LIMIT);
        progress.deleted_claims.drain(..surplus);

        let question = progress.inquiry.question().cloned();
        let is_open = question.as_ref().is_some_and(|it| it.is_open);
        let settles = progress
            .arrived
            .filter(|_| attempt.may_finish_soon() && !is_open);
        let mut report = AgentReport::new(loaded.id.text, attempt.state);
        (report.question, report.data, report.replicas) = (question, needs.data, needs.replicas);
        report.hooks = needs.hooks;
        report.missing = needs.missing;
        report.without_status = needs.without_status;
        report.old_values = needs.old_values;
        report.tracked = needs.tracked;
        report.outdated_pods = needs.outdated_pods;
        report.kept_crds = needs.kept_crds;
        report.found = needs.found;
        report.deleted_claims.clone_from(&progress.deleted_claims);
        if let Some(version) = loaded.version() {
            let (parent, uid) = (
                &loaded.desired_state.parent,
                &version.known.wanted.placement_uid,
            );
            report.running = self.member.applied_revision(parent, uid);
            let partial = self.member.partial_revision(parent, uid);
            report.partial = partial.filter(|_| report.hooks.is_some());
        }
        let next = match attempt.next {
            // The answer triggers the next step of a removal.
            Next::Backoff(None) if is_open => Next::Event,
            Next::After(delay) => Next::After(delay.max(progress.inquiry.min_retry_delay())),
            next => next,
        };
        let synced = AgentSyncResult {
            resources: self.plurals_by_kind(&attempt.outcome).await,
            outcome: attempt.outcome,
            not_before: settles.map(|arrived| arrived + SETTLING),
            loaded,
            report,
        };
        (synced, next)
    }

    async fn attempt(
        &self,
        name: &str,
        loaded: &LoadedDesiredState,
        others: &[String],
        references: Arc<dyn Demand>,
        reports_back: bool,
    ) -> Result<SyncAttempt, ApiError> {
        // KubeFleet's agent has one AppliedWork per Work.
        let mut taken = Vec::new();
        for other in others {
            if self.member.has_work(other).await? {
                taken.push(other.clone());
            }
        }
        let parent = &parent_with_work_name(&loaded.desired_state.parent, name);
        self.member
            .absorb(parent, name, &self.namespace, &taken)
            .await?;
        match &loaded.desired_state.task {
            Task::Deliver(version) => {
                self.deliver(name, loaded, version, &references, reports_back)
                    .await
            }
            Task::Remove {
                mode,
                placement_uid,
                ..
            } => {
                self.remove(name, *mode, placement_uid.as_deref(), &*references)
                    .await
            }
        }
    }

    async fn deliver(
        &self,
        name: &str,
        loaded: &LoadedDesiredState,
        version: &Version,
        references: &Arc<dyn Demand>,
        reports_back: bool,
    ) -> Result<SyncAttempt, ApiError> {
        let rules = match &loaded.rules {
            Ok(rules) => rules.clone().map(|rules| rules as Arc<dyn HealthRules>),
            Err(why) => {
                return Ok(unsupported_attempt(&format!(
                    "the agent can't compile the health rules: {why}"
                )));
            }
        };
        self.member.set_health_rules(name, rules);
        let desired = Desired {
            parent: parent_with_work_name(&loaded.desired_state.parent, name),
            work_name: name.to_owned(),
            work_namespace: self.namespace.clone(),
            digest: version.digest,
            strategy: version.strategy.clone(),
            mirror: version.mirror || reports_back,
            ignored: version.ignored.clone(),
            is_protected: loaded.desired_state.protection != Protection::Off,
            manifests: Arc::clone(&loaded.manifests),
        };
        let mut outcome = match self
            .member
            .deliver_among(&desired, &version.known, references)
            .await
        {
            Ok(outcome) => outcome,
            Err(kept) => return Ok(SyncAttempt::new(State::Kept(kept), Next::Event)),
        };
        let next = Next::Event.sooner(outcome.retry);
        if let Some(error) = outcome.error.take() {
            return Err(error);
        }
        if let Some(why) = outcome.unsupported.take() {
            return Ok(SyncAttempt::new(State::Unsupported(why), next));
        }
        let diagnoses = self.member.diagnoses(name);
        let results = Results::new(
            &outcome.manifests,
            &outcome.differences,
            &diagnoses,
            version.mirror,
        );
        let state = State::Delivered(results.with_leftovers(&outcome.leftovers, &outcome.stuck));
        Ok(SyncAttempt {
            state,
            outcome,
            next,
        })
    }

    async fn remove(
        &self,
        name: &str,
        mode: RemovalMode,
        uid: Option<&str>,
        references: &dyn Demand,
    ) -> Result<SyncAttempt, ApiError> {
        {
            let (now, mut removals) = (clock::monotonic(), self.removals.lock());
            removals.retain(|_, at| now.saturating_duration_since(*at) <= MAX_PATIENCE);
            removals.insert(references.placement().clone(), now);
        }
        let step = self.member.remove_among(name, uid, mode, references).await;
        Ok(match step.removal {
            Removal::Done => SyncAttempt::new(State::Removed, Next::Event),
            Removal::OtherPlacement => SyncAttempt::new(State::OtherPlacement, Next::Event),
            Removal::Failed(error) => return Err(error),
            Removal::Waiting {
                mut for_what,
                retry,
            } => {
                for_what.truncate(LIMIT);
                let state = match step.progress {
                    RemovalProgress::Routine => State::Removing(for_what),
                    RemovalProgress::Blocked => State::Blocked(for_what),
                };
                SyncAttempt::new(state, retry.map_or(Next::Backoff(None), Next::After))
            }
        })
    }

    /// The plural names of the applied kinds. The sync has just looked them up, so this sends no request.
    async fn plurals_by_kind(&self, outcome: &Outcome) -> BTreeMap<(String, String), String> {
        let mut resources = BTreeMap::new();
        let is_known = |it: &&ManifestOutcome| {
            let problem = it.problem.as_ref();
            problem.is_none_or(|problem| problem.reason != ManifestReason::DecodingErred)
        };
        for ManifestOutcome { id, .. } in outcome.manifests.iter().filter(is_known) {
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

fn unsupported_attempt(why: &str) -> SyncAttempt {
    let message = format!("{why}; upgrade the agent to the hub's release");
    SyncAttempt::new(State::Unsupported(message), Next::Event)
}
