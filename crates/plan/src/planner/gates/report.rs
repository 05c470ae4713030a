//! The conditions of a placement that report its gates.

pub(crate) mod target;

use windlass_aggregator::readiness::State;
use windlass_api::class::{GateCondition, GateReason};
use windlass_api::conditions::Status;
use windlass_api::decisions::{Pause, by_user_suffix};
use windlass_api::moves::{MoveCondition, MoveState};
use windlass_api::placement::{GatedRollout, PlacementStatus, VersionStatus};
use windlass_api::registry::{condition_types, keys, reasons};
use windlass_api::text;
use windlass_gates::Problem;

use self::target::CurrentTarget;
use super::division_report::DivisionReport;
use super::hold::BlockingGates;
use super::move_report::MoveReport;
use super::unused::unused_failover_message;
use crate::conditions::PlacementConditions;
use crate::planner::observed_state::{ClusterShortage, ObservedState};

/// Maximum number of clusters that a message names.
const NAMED: usize = 3;
/// Maximum length of a message, in bytes.
const LONGEST: usize = 1024;

/// The state of one gate.
#[derive(Clone, Debug)]
pub(crate) struct GateNote {
    is_true: bool,
    pub reason: GateReason,
    pub message: String,
}

impl GateNote {
    pub(crate) fn new(reason: GateReason, message: &str) -> Self {
        use GateReason::{ClassValid, DependenciesMet, RunInProgress, UpToDate};
        Self {
            is_true: [ClassValid, DependenciesMet, RunInProgress, UpToDate].contains(&reason),
            reason,
            message: text::shortened(message, LONGEST),
        }
    }

    pub(crate) fn of_problem(problem: &Problem) -> Self {
        Self::new(problem.reason, &problem.message)
    }

    /// Whether the placement needs a user's action. A missing object may come with the same apply.
    pub(crate) const fn readiness_state(&self) -> State {
        match self.reason {
            GateReason::ClassInvalid
            | GateReason::ClassNotAllowed
            | GateReason::ClassRemoved
            | GateReason::ChecksNeedRuns
            | GateReason::DependencyNotAllowed
            | GateReason::DependencyCycle
            | GateReason::DependencyFailed
            | GateReason::Paused
            | GateReason::VersionNotRolledOut => State::Stalled,
            _ => State::Reconciling,
        }
    }
}

/// The last serving copy, whose removal waits for its replacement.
#[derive(Debug)]
pub(crate) struct LastCopyNote {
    pub cluster: String,
    pub message: String,
}

/// What keeps a rolling update from its next cluster.
#[derive(Debug)]
pub(crate) struct TurnWait {
    pub message: String,
    /// Only another strategy ends the wait.
    pub is_endless: bool,
}

/// The state of a placement's gates. A gate without a note has no condition.
#[derive(Debug, Default)]
pub(crate) struct Report {
    pub class: Option<GateNote>,
    pub auto_run: Option<GateNote>,
    /// Why the failover of the class can't apply.
    unused: Option<String>,
    /// What the class holds back.
    pub gated: Option<GatedRollout>,
    /// The pause, while it lasts.
    pub pause: Option<GateNote>,
    /// Why a rolling update doesn't head for the version on the hub.
    pub rejection: Option<GateNote>,
    /// Who has ended the last pause.
    resumed: Option<String>,
    /// The condition Paused stays as it is, because the end of the pause has not taken effect.
    pub keeps_pause: bool,
    /// Which gates a version passes, and who has decided that.
    pub skipped: Option<String>,
    /// Says that a newer version waits for the active run.
    pub newer: Option<String>,
    /// What a rolling update waits for during its bake time.
    pub baking: Option<String>,
    /// What else keeps a rolling update from its next cluster.
    pub(crate) turn: Option<TurnWait>,
    /// Why the policy finds too few clusters.
    pub(crate) shortage: Option<ClusterShortage>,
    /// The active run is a rollback, which no pause holds.
    pub is_going_back: bool,
    /// Resumed clusters get the version of a run that has ended.
    pub is_catching_up: bool,
    /// What progress counts towards, unless that is the version on the hub.
    pub(crate) target: Option<CurrentTarget>,
    window: Option<GateNote>,
    dependencies: Option<GateNote>,
    /// Conditions that stay as they are, because the plan could not decide them.
    pub kept: Vec<GateCondition>,
    /// The versions that the next status lists.
    pub versions: Vec<VersionStatus>,
    /// What the run waits for while its checks measure.
    pub measuring: Option<GateNote>,
    pub held: BlockingGates,
    pub division: DivisionReport,
    pub moves: MoveReport,
    pub(crate) last_copy: Option<LastCopyNote>,
}

impl Report {
    /// Adds the notes about the class, a pause, the windows and the dependencies.
    pub(crate) fn add_gate_notes(&mut self, observed: &ObservedState, held: BlockingGates) {
        self.class = observed.class.as_ref().map(|class| match class {
            Ok(class) => GateNote::new(
                GateReason::ClassValid,
                &format!("PlacementClass {} applies", class.name()),
            ),
            Err(problem) => GateNote::of_problem(problem),
        });
        self.unused = unused_failover_message(observed);
        let decided = &observed.decided;
        if decided.is_paused() {
            let message = format!(
                "The placement is {}; to continue: windlass resume {}",
                decided.pause_description(),
                observed.key()
            );
            self.pause = Some(GateNote::new(GateReason::Paused, &message));
        } else if decided.get(keys::PAUSE).is_some() {
            self.resumed = Some(format!(
                "The placement was resumed{}",
                by_user_suffix(decided.get(keys::PAUSE_BY))
            ));
        }
        let closed = held
            .by_window
            .map(|it| format!("The rollout waits {}", it.awaited()));
        let closed = held.by_time_zone.clone().or(closed);
        self.window = closed.map(|message| GateNote::new(GateReason::WindowClosed, &message));
        self.dependencies = observed.dependencies.as_ref().map(|all| match all {
            Ok(_) => dependencies_note(observed, &held),
            Err(problem) => GateNote::of_problem(problem),
        });
        if observed.unselected.is_some() && observed.has_gates() {
            self.kept = vec![GateCondition::WindowOpen, GateCondition::AutoRun];
        }
        self.held = held;
    }

    /// The gate that the rollout waits for. `is_idle`: the placement uses runs, and none is updating a cluster.
    pub(crate) fn rollout_blocker(&self, is_idle: bool) -> Option<&GateNote> {
        let per_cluster = [GateReason::DependencyNotReady, GateReason::DependencyFailed];
        let is_problem = |note: &&GateNote| !note.is_true && !per_cluster.contains(&note.reason);
        let problems = self.class.iter().chain(&self.dependencies);
        let problems = problems
            .filter(is_problem)
            .filter(|_| is_idle || self.held.by_problem);
        let pause = self
            .pause
            .iter()
            .filter(|_| self.held.by_pause || is_idle && !self.is_going_back);
        let auto_run = self.auto_run.iter().filter(|_| is_idle);
        let dependencies = self.dependencies.iter().filter(|note| !is_problem(note));
        let mut all = problems
            .chain(pause)
            .chain(&self.rejection)
            .chain(auto_run)
            .chain(&self.window)
            .chain(dependencies);
        all.find(|note| !note.is_true)
    }

    /// Why a version that all clusters have is not accepted: its checks still measure, or its run did not succeed.
    pub(crate) fn readiness_blocker(&self) -> Option<&GateNote> {
        self.measuring.as_ref().or(self.failed_run())
    }

    /// The note that says that the latest version gets no further automatic run.
    pub(crate) fn failed_run(&self) -> Option<&GateNote> {
        let note = self.auto_run.as_ref();
        note.filter(|note| note.reason == GateReason::VersionNotRolledOut)
    }

    /// Sets and removes the conditions.
    pub(crate) fn write_to(&self, observed: &ObservedState, status: &mut PlacementStatus) {
        status.gated.clone_from(&self.gated);
        let list = &mut observed.conditions(status);
        self.write_decisions(list);
        for (type_, note) in [
            (GateCondition::ClassReady, &self.class),
            (GateCondition::AutoRun, &self.auto_run),
            (GateCondition::WindowOpen, &self.window),
            (GateCondition::DependenciesReady, &self.dependencies),
        ] {
            let Some(note) = note else {
                if !self.kept.contains(&type_) {
                    list.remove(type_.as_str());
                }
                continue;
            };
            let status = match note.is_true {
                true => Status::True,
                false => Status::False,
            };
            list.put(type_.as_str(), status, note.reason.as_str(), &note.message);
        }
        let type_ = GateCondition::ClassApplied.as_str();
        match &self.unused {
            Some(it) => list.put(type_, Status::False, MoveState::NotApplicable.as_str(), it),
            None => list.remove(type_),
        }
        for type_ in [MoveCondition::Failover, MoveCondition::Rebalance] {
            match self
                .moves
                .condition(type_, observed.placement.metadata.generation)
            {
                Some(it) => list.put(it.type_, it.status, it.reason, &it.message),
                // While the selection is unknown, only an obstacle is reported.
                None if observed.unselected.is_some() => {}
                None => list.remove(type_.as_str()),
            }
        }
    }

    /// Sets and removes the conditions about the decisions of users.
    fn write_decisions(&self, list: &mut PlacementConditions<'_>) {
        let pause = self
            .pause
            .as_ref()
            .map(|it| (Status::True, condition_types::PAUSED, &it.message));
        let pause = pause.or(self
            .resumed
            .as_ref()
            .map(|it| (Status::False, reasons::RESUMED, it)));
        let skipped = self
            .skipped
            .as_ref()
            .map(|it| (Status::True, condition_types::GATES_SKIPPED, it));
        for (type_, state) in [
            (condition_types::PAUSED, pause),
            (condition_types::GATES_SKIPPED, skipped),
        ] {
            if type_ == condition_types::PAUSED && self.keeps_pause {
                continue;
            }
            match state {
                Some((status, reason, message)) => list.put(type_, status, reason, message),
                None => list.remove(type_),
            }
        }
    }
}

/// Names the paused clusters that the rollout would change, with the first one's pause.
pub(crate) fn paused_clusters_note(held: &BlockingGates) -> Option<GateNote> {
    let all = held.by_cluster_pause.iter();
    let message = paused_clusters_message(all.map(|(name, pause)| (name.as_str(), pause)))?;
    Some(GateNote::new(GateReason::ClusterPaused, &message))
}

pub(crate) fn paused_clusters_message<'a>(
    all: impl Iterator<Item = (&'a str, &'a Pause)>,
) -> Option<String> {
    let mut all = Vec::from_iter(all);
    all.sort_by(|a, b| text::natural_order(a.0, b.0));
    let ((first, pause), others) = all.split_first()?;
    let others = match others.len() {
        0 => String::new(),
        count => format!(
            ", and {} {} paused, too",
            text::some_of(others.iter().map(|it| it.0), NAMED),
            text::agree(count, "is", "are")
        ),
    };
    let advice = pause.advice(first);
    Some(format!("Cluster {first} is {pause}{others}; {advice}"))
}

fn dependencies_note(observed: &ObservedState, held: &BlockingGates) -> GateNote {
    let count = held.by_dependency.len();
    if count == 0 {
        return GateNote::new(
            GateReason::DependenciesMet,
            "No cluster waits for a dependency",
        );
    }
    let named = held.by_dependency.iter().take(NAMED);
    let named = named.map(|(cluster, what)| format!("{cluster} waits {what} there"));
    let mut parts: Vec<String> = named.collect();
    if count > NAMED {
        let more = count - NAMED;
        parts.push(format!(
            "{more} more {}",
            text::agree(more, "waits", "wait")
        ));
    }
    let message = format!("Cluster {}", parts.join("; "));
    if !held.by_failed_dependency {
        return GateNote::new(GateReason::DependencyNotReady, &message);
    }
    let message = format!(
        "{message}. Fix or revert the dependency, or run windlass run skip {} --dependencies",
        observed.key()
    );
    GateNote::new(GateReason::DependencyFailed, &message)
}
