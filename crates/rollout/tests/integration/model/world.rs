//! A fleet, and the hub's view of it.

mod checks;
mod events;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use windlass_api::binding::BindingState::{self, Bound, Scheduled, Unscheduled};
use windlass_api::binding::{BindingStatus, Progress};
use windlass_api::conditions::Stage;
use windlass_rollout::Readiness::{
    Failed, InProgress, Ready, ReadyAt, Refused, Unreachable, Withheld,
};
use windlass_rollout::{Readiness, RollingPlan, RollingView, RolloutBinding, plan_rolling};
use windlass_status::Digest;
use windlass_status::processing::{Contact, Facts, apply_timeout, running_since};

/// How many kinds of events there are.
pub(super) const KINDS: u8 = 22;

/// What happens if a version is applied.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Quality {
    Good,
    Untrackable,
    Stuck,
    Bad,
    /// An override can't be applied on the members with odd numbers. The version works on the others.
    Patchy,
    /// The version can't be placed anywhere, until the hub's flags change.
    Unplaceable,
}

/// What a member does with a version.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Answer {
    Takes(Quality),
    /// The member's override can't be applied, so nothing is sent.
    Refuses,
    /// Nothing is sent to any cluster.
    Withholds,
}

/// What the status of a binding shows about the previous content, if anything (see `ready::left`).
#[derive(Clone, Copy, Debug, PartialEq)]
enum Said {
    Nothing,
    /// Available, with the binding's change count at that time.
    Available(usize),
    Unavailable,
}

#[derive(Clone, Debug)]
pub(super) struct Member {
    name: String,
    /// Whether the member is connected.
    up: bool,
    /// Since when the hub sees the member as reachable; none while it does not.
    known_up: Option<Timestamp>,
    /// When the hub last heard from the member.
    heard: Timestamp,
    /// Whether the resources are really serving there, regardless of what the hub knows.
    serving: bool,
    /// Whether an update or removal by the hub has stopped the resources from serving.
    disturbed: bool,
    /// The member's desired content is not known yet.
    waits: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Binding {
    pub name: String,
    pub member: usize,
    state: BindingState,
    deleting: bool,
    was_bound: bool,
    version: usize,
    /// The last report, which counts while the member is reachable.
    pub report: Readiness,
    /// Holds the processing clock, and whether it has timed out.
    status: BindingStatus,
    /// Whether the member has received the content. That is delayed while the member is unreachable.
    delivered: bool,
    /// How many times the binding was changed.
    changes: usize,
    said: Said,
}

impl Binding {
    /// The digest of the binding's desired content.
    fn digest(&self) -> Digest {
        Digest::of_bytes(&self.changes.to_le_bytes())
    }

    /// Whether the binding's current content has timed out.
    fn is_late(&self) -> bool {
        running_since(&self.status, self.digest()).is_some() && self.status.state.timed_out
    }
}

#[derive(Clone, Debug)]
pub(super) struct World {
    pub now: Timestamp,
    pub members: Vec<Member>,
    pub bindings: Vec<Binding>,
    pub versions: Vec<Quality>,
    wanted: usize,
    max_unavailable: usize,
    timeout: Option<SignedDuration>,
    /// The number of plans so far.
    pub steps: usize,
    max_surge: usize,
    serial: usize,
    /// Whether the set of clusters has never changed. Every disturbed cluster then counts towards the budget.
    in_place: bool,
}

impl World {
    pub(super) fn new(
        size: usize,
        wanted: usize,
        max_unavailable: usize,
        max_surge: usize,
    ) -> Self {
        let mut world = World {
            now: Timestamp::UNIX_EPOCH,
            members: (0..size)
                .map(|i| Member {
                    name: format!("m{i:02}"),
                    up: true,
                    known_up: Some(Timestamp::UNIX_EPOCH),
                    heard: Timestamp::UNIX_EPOCH,
                    serving: false,
                    disturbed: false,
                    waits: false,
                })
                .collect(),
            bindings: Vec::new(),
            versions: vec![Quality::Good],
            wanted,
            max_unavailable,
            timeout: None,
            steps: 0,
            max_surge,
            serial: 0,
            in_place: true,
        };
        for member in 0..wanted {
            world.schedule(member);
        }
        world
    }

    /// Sets the timeout of reachable clusters.
    pub(super) fn with_timeout(mut self, timeout: Option<SignedDuration>) -> Self {
        self.timeout = timeout;
        self
    }

    fn latest(&self) -> usize {
        self.versions.len() - 1
    }

    fn schedule(&mut self, member: usize) {
        self.serial += 1;
        self.bindings.push(Binding {
            name: format!("b{:03}", self.serial),
            member,
            state: Scheduled,
            deleting: false,
            was_bound: false,
            version: 0,
            report: InProgress,
            status: BindingStatus::default(),
            delivered: false,
            changes: 0,
            said: Said::Nothing,
        });
    }

    fn answer(&self, binding: &Binding) -> Answer {
        match self.versions[binding.version] {
            Quality::Patchy if binding.member % 2 == 1 => Answer::Refuses,
            Quality::Patchy => Answer::Takes(Quality::Good),
            Quality::Unplaceable => Answer::Withholds,
            other => Answer::Takes(other),
        }
    }

    fn readiness(&self, binding: &Binding) -> Readiness {
        if self.members[binding.member].known_up.is_none() {
            return Unreachable;
        }
        match binding.report {
            InProgress if binding.is_late() => Failed,
            other => other,
        }
    }

    /// The hub reconciles a binding and its clock.
    fn look(&mut self, index: usize) {
        let answer = self.answer(&self.bindings[index]);
        let binding = &mut self.bindings[index];
        let member = &mut self.members[binding.member];
        // Content that was rejected and bindings that are being deleted have no timeout.
        let under_way = binding.state != Scheduled
            && !binding.deleting
            && matches!(answer, Answer::Takes(_))
            && !matches!(binding.report, Withheld | Refused);
        if member.known_up.is_none() {
            return;
        }
        if member.up {
            member.heard = self.now;
        }
        if self.timeout.is_none() || !under_way && binding.status.processing_since.is_none() {
            return;
        }
        let chain = [Stage::Applied, Stage::Available];
        let mut told = BindingStatus::default();
        told.state.progress = match binding.report {
            Ready | ReadyAt(_) => Progress::Available,
            _ => Progress::Applied,
        };
        let facts = Facts {
            previous: &binding.status,
            digest: under_way.then(|| binding.digest()),
            chain: &chain,
            timeout: self.timeout,
            contact: Contact {
                reachable_since: member.known_up,
                heard: Some(member.heard),
            },
            generation: None,
            now: self.now,
        };
        apply_timeout(&mut told, &facts);
        binding.status = told;
    }

    /// The hub notices which members are unreachable and which are back.
    pub(super) fn notice(&mut self) {
        for member in &mut self.members {
            member.known_up = match (member.up, member.known_up) {
                (false, _) => None,
                (true, None) => Some(self.now),
                (true, since) => since,
            };
        }
    }

    /// Connects or disconnects a member.
    pub(super) fn connect(&mut self, member: usize, up: bool) {
        self.members[member].up = up;
        if up {
            for index in 0..self.bindings.len() {
                if self.bindings[index].member == member {
                    self.deliver(index);
                }
            }
        }
    }

    /// Advances the time.
    pub(super) fn pass(&mut self, seconds: i64) {
        self.now += SignedDuration::from_secs(seconds);
    }

    /// The hub reconciles every binding.
    pub(super) fn look_at_all(&mut self) {
        for index in 0..self.bindings.len() {
            self.look(index);
        }
    }

    pub(super) fn plan(&self) -> RollingPlan {
        let bindings: Vec<_> = self
            .bindings
            .iter()
            .map(|b| RolloutBinding {
                name: &b.name,
                cluster: &self.members[b.member].name,
                state: b.state.clone(),
                deleting: b.deleting,
                on_target: !self.members[b.member].waits
                    && b.state == Bound
                    && b.version == self.latest(),
                settings_only: false,
                waits: self.members[b.member].waits,
                readiness: self.readiness(b),
                is_down: self.readiness(b) == Failed,
                is_left_alone: false,
                previously_bound: b.state == Unscheduled && b.was_bound,
            })
            .collect();
        let number = |n: usize| IntOrString::Int(i32::try_from(n).unwrap_or(i32::MAX));
        let view = RollingView {
            bindings: &bindings,
            target: self.wanted,
            max_unavailable: Some(&number(self.max_unavailable)),
            max_surge: Some(&number(self.max_surge)),
        };
        plan_rolling(&view, self.now)
    }

    /// The member receives its desired content.
    fn deliver(&mut self, index: usize) {
        let answer = self.answer(&self.bindings[index]);
        let binding = &mut self.bindings[index];
        let member = &mut self.members[binding.member];
        if binding.delivered || !member.up {
            return;
        }
        binding.delivered = true;
        let sent = binding.deleting || matches!(answer, Answer::Takes(_));
        if sent && member.serving {
            member.serving = false;
            member.disturbed = true;
        }
    }

    pub(super) fn is_done(&self) -> bool {
        self.bindings.len() == self.wanted
            && self.bindings.iter().all(|b| {
                b.state == Bound && b.version == self.latest() && b.report == Ready && !b.deleting
            })
    }
}
