//! A fleet, possible events, and the rules that must always hold.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use windlass_api::binding::BindingState::{self, Bound, Scheduled, Unscheduled};
use windlass_api::binding::BindingStatus;
use windlass_api::conditions::{Stage, Status};
use windlass_rollout::Readiness::{
    Failed, InProgress, Ready, ReadyAt, Refused, Unreachable, Withheld,
};
use windlass_rollout::{Readiness, RollingPlan, RollingView, RolloutBinding, plan_rolling};
use windlass_status::processing::{Contact, Facts, apply_timeout, has_timed_out, running_since};
use windlass_status::{Digest, NewCondition};

/// How many kinds of events there are.
pub const KINDS: u8 = 22;

/// What happens if a version is applied.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Quality {
    Good,
    Untrackable,
    Stuck,
    Bad,
    /// An override can't be applied on the members with odd numbers. The version works on the others.
    Patchy,
    /// It can't be placed anywhere, until the hub's flags change.
    Unplaceable,
}

/// What a member does with a version.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Answer {
    Takes(Quality),
    /// Its override can't be applied, so nothing is sent.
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
pub struct Member {
    name: String,
    /// Whether it is connected.
    up: bool,
    /// Since when the hub sees it as reachable; none while it does not.
    known_up: Option<Timestamp>,
    /// When the hub last heard from it.
    heard: Timestamp,
    /// Whether the resources are really serving there, regardless of what the hub knows.
    serving: bool,
    /// Whether an update or removal by the hub has stopped the resources from serving.
    disturbed: bool,
    /// Its desired content is not known yet.
    waits: bool,
}

#[derive(Clone, Debug)]
pub struct Binding {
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
    /// The digest of its desired content.
    fn digest(&self) -> Digest {
        Digest::of_bytes(&self.changes.to_le_bytes())
    }

    /// Whether its current content has timed out.
    fn is_late(&self) -> bool {
        running_since(&self.status, self.digest()).is_some() && has_timed_out(&self.status)
    }
}

#[derive(Clone, Debug)]
pub struct World {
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
    pub fn new(size: usize, wanted: usize, max_unavailable: usize, max_surge: usize) -> Self {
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
    pub fn with_timeout(mut self, timeout: Option<SignedDuration>) -> Self {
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
        let status = match binding.report {
            Ready | ReadyAt(_) => Status::True,
            _ => Status::False,
        };
        let condition = |stage: Stage, status| NewCondition {
            type_: stage.as_str(),
            status,
            reason: "Because",
            message: String::new(),
            observed_generation: None,
        };
        let chain = [Stage::Applied, Stage::Available];
        let mut told = BindingStatus {
            conditions: Some(vec![
                condition(Stage::Applied, Status::True).build(&[], self.now),
                condition(Stage::Available, status).build(&[], self.now),
            ]),
            ..BindingStatus::default()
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
    pub fn notice(&mut self) {
        for member in &mut self.members {
            member.known_up = match (member.up, member.known_up) {
                (false, _) => None,
                (true, None) => Some(self.now),
                (true, since) => since,
            };
        }
    }

    /// Connects or disconnects a member.
    pub fn connect(&mut self, member: usize, up: bool) {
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
    pub fn pass(&mut self, seconds: i64) {
        self.now += SignedDuration::from_secs(seconds);
    }

    /// The hub reconciles every binding.
    pub fn look_at_all(&mut self) {
        for index in 0..self.bindings.len() {
            self.look(index);
        }
    }

    pub fn plan(&self) -> RollingPlan {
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

    fn is_ready(&self, binding: &Binding) -> bool {
        match self.readiness(binding) {
            Ready => true,
            ReadyAt(at) => at <= self.now,
            Unreachable => false,
            _ => self.serves_on(binding),
        }
    }

    /// Nothing was sent there, and the previous content is known to serve.
    fn serves_on(&self, binding: &Binding) -> bool {
        self.answer(binding) == Answer::Withholds
            && binding.said == Said::Available(binding.changes)
    }

    /// Members that could not get their content and never had any. They don't count.
    fn refused(&self) -> usize {
        let leaving = |b: &Binding| {
            let mut same = self.bindings.iter().filter(|o| o.member == b.member);
            same.any(|other| other.deleting)
        };
        let refused = self.bindings.iter().filter(|b| {
            b.state == Bound && !b.deleting && self.readiness(b) == Refused && !leaving(b)
        });
        let members: BTreeSet<_> = refused.map(|b| b.member).collect();
        for member in &members {
            assert!(!self.members[*member].disturbed, "{self:?}");
        }
        members.len()
    }

    /// Members that are known to serve, according to the test's own records.
    fn available(&self) -> BTreeSet<usize> {
        let leaving: BTreeSet<_> = self
            .bindings
            .iter()
            .filter(|b| b.deleting)
            .map(|b| b.member)
            .collect();
        self.bindings
            .iter()
            .filter(|b| !b.deleting && b.was_bound && self.is_ready(b))
            .map(|b| b.member)
            .filter(|m| !leaving.contains(m))
            .collect()
    }

    /// Bindings that have or may have the resources, and count as load.
    fn loads(&self) -> usize {
        let counts = |b: &&Binding| {
            let going = b.deleting || b.state == Unscheduled;
            b.was_bound
                && match self.readiness(b) {
                    Failed | Refused => false,
                    Unreachable => !going,
                    _ => true,
                }
        };
        self.bindings.iter().filter(counts).count()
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

    /// Plans, carries out the plan, and checks the budgets.
    pub fn step(&mut self) -> RollingPlan {
        self.steps += 1;
        let plan = self.plan();
        let available = self.available();
        let loads = self.loads();
        let mut disturbed = BTreeSet::new();
        let (latest, reachable): (usize, Vec<bool>) =
            (self.latest(), self.members.iter().map(|m| m.up).collect());
        let mut deliver = Vec::new();
        for (index, b) in self.bindings.iter_mut().enumerate() {
            let (update, bind, remove) = (
                plan.update.contains(&b.name),
                plan.bind.contains(&b.name),
                plan.remove.contains(&b.name),
            );
            if update || remove {
                disturbed.insert(b.member);
            }
            if update || bind {
                assert!(!b.deleting && b.state == if update { Bound } else { Scheduled });
                assert!(!self.members[b.member].waits, "{plan:?}");
                b.state = Bound;
                b.was_bound = true;
                b.version = latest;
                b.report = InProgress;
                b.delivered = false;
                b.changes += 1;
            }
            if remove {
                assert!(b.state == Unscheduled && !b.deleting);
                b.deleting = true;
                b.delivered = !b.was_bound;
            }
            if (update || bind || remove) && reachable[b.member] {
                deliver.push(index);
            }
        }
        for index in deliver {
            self.deliver(index);
        }
        let lost = available.intersection(&disturbed).count();
        let wanted = self.wanted.saturating_sub(self.refused());
        let floor = wanted.saturating_sub(self.max_unavailable);
        assert!(
            lost == 0 || available.len() - lost >= floor,
            "maxUnavailable exceeded: {plan:?} in {self:?}"
        );
        if !plan.bind.is_empty() {
            let limit = self.wanted + self.max_surge;
            assert!(
                self.loads() <= limit.max(loads),
                "surge: {plan:?} in {self:?}"
            );
        }
        if self.in_place {
            let ours = self.members.iter().filter(|m| m.disturbed).count();
            assert!(
                ours <= self.max_unavailable,
                "maxUnavailable exceeded in place: {plan:?} in {self:?}"
            );
        }
        plan
    }

    /// Reconciles and steps. Checks that a second step does nothing, because the first one uses the whole budget.
    pub fn settle(&mut self) -> RollingPlan {
        self.look_at_all();
        let first = self.step();
        let again = self.step();
        let RollingPlan {
            update,
            bind,
            remove,
            ..
        } = &again;
        assert!(
            update.is_empty() && bind.is_empty() && remove.is_empty(),
            "{again:?} in {self:?}"
        );
        first
    }

    /// The member reports on its content, or the hub reports on content that it could not send.
    pub fn report(&mut self, index: usize) {
        let b = &self.bindings[index];
        if b.state == Scheduled || b.deleting || !b.delivered || !self.members[b.member].up {
            return;
        }
        match self.answer(b) {
            Answer::Takes(quality) => self.turns_out(index, quality),
            Answer::Refuses => self.refuse(index, Ready, Refused),
            Answer::Withholds => self.refuse(index, Withheld, Failed),
        }
    }

    fn turns_out(&mut self, index: usize, quality: Quality) {
        let b = &mut self.bindings[index];
        let member = &mut self.members[b.member];
        b.report = match quality {
            Quality::Good => Ready,
            Quality::Untrackable => ReadyAt(self.now + SignedDuration::from_secs(60)),
            Quality::Bad => Failed,
            _ => InProgress,
        };
        member.serving = matches!(quality, Quality::Good | Quality::Untrackable);
        member.disturbed &= !member.serving;
        b.said = if member.serving {
            Said::Available(b.changes)
        } else {
            Said::Unavailable
        };
    }

    /// Reports that nothing was sent. The readiness depends on the known state of the cluster.
    fn refuse(&mut self, index: usize, serving: Readiness, nothing: Readiness) {
        let b = &mut self.bindings[index];
        (b.said, b.report) = match b.said {
            Said::Available(when) if b.changes - when <= 1 => (Said::Available(b.changes), serving),
            Said::Available(_) | Said::Unavailable => (Said::Unavailable, Failed),
            Said::Nothing => (Said::Nothing, nothing),
        };
    }

    /// The running content changes its state by itself. The hub does not check it if it has sent nothing.
    fn suffer(&mut self, index: usize, quality: Quality) {
        let b = &self.bindings[index];
        let watched = matches!(self.answer(b), Answer::Takes(_));
        let told = b.state != Scheduled && !b.deleting && b.delivered;
        if watched && told && self.members[b.member].up {
            self.turns_out(index, quality);
        }
    }

    /// The hub's flags now allow what could not be placed, without any change of the bindings.
    fn allow(&mut self, version: usize, quality: Quality) {
        if self.versions[version] != Quality::Unplaceable {
            return;
        }
        self.versions[version] = quality;
        for index in 0..self.bindings.len() {
            let b = &mut self.bindings[index];
            if b.version == version && b.state != Scheduled && !b.deleting {
                b.delivered = false;
                b.report = InProgress;
                self.deliver(index);
            }
        }
    }

    /// The finalizer of a binding that is being deleted is removed.
    pub fn finish(&mut self, index: usize) {
        let (member, deleting) = (self.bindings[index].member, self.bindings[index].deleting);
        if deleting && self.members[member].up {
            self.deliver(index);
            self.members[member].serving = false;
            self.members[member].disturbed = false;
            self.bindings.remove(index);
        }
    }

    /// One member replaces another.
    pub fn swap(&mut self, index: usize, member: usize) {
        let free = self
            .bindings
            .iter()
            .all(|b| b.member != member || b.deleting);
        let b = &mut self.bindings[index];
        if free && !b.deleting && b.state != Unscheduled {
            b.state = Unscheduled;
            self.in_place = false;
            self.schedule(member);
        }
    }

    pub fn happen(&mut self, kind: u8, index: usize) {
        let size = self.members.len();
        let pick = index % self.bindings.len();
        match kind {
            0..=5 => self.report(pick),
            6 => {
                self.connect(index % size, false);
                self.notice();
            }
            7 | 8 => {
                self.connect(index % size, true);
                self.notice();
            }
            9 => self.versions.push(match index % 9 {
                0..=2 => Quality::Good,
                3 => Quality::Untrackable,
                4 => Quality::Stuck,
                5 => Quality::Bad,
                6 | 7 => Quality::Patchy,
                _ => Quality::Unplaceable,
            }),
            // The running content breaks by itself.
            10 => self.suffer(
                pick,
                if index.is_multiple_of(2) {
                    Quality::Stuck
                } else {
                    Quality::Bad
                },
            ),
            11 | 12 => self.finish(pick),
            13 => self.pass(40),
            14 => self.allow(
                index % self.versions.len(),
                if index.is_multiple_of(2) {
                    Quality::Good
                } else {
                    Quality::Stuck
                },
            ),
            15 => self.members[index % size].waits ^= true,
            // Half of the fleet loses or gets its connection, and nobody has noticed yet.
            16 | 17 => {
                for member in (index % 2..size).step_by(2) {
                    self.connect(member, kind == 17);
                }
            }
            18 => self.notice(),
            19 => self.pass(200),
            // The member connects, and the hub doesn't notice because it is not running.
            20 => self.connect(index % size, true),
            _ => {
                if self.wanted < size {
                    self.swap(pick, index % size);
                }
            }
        }
    }

    /// From now on everything works: all members are reachable, and the desired version is good. Failures of old
    /// versions stay until they are replaced.
    pub fn heal(&mut self) {
        for i in 0..self.members.len() {
            self.connect(i, true);
            self.members[i].waits = false;
        }
        self.notice();
        if self.latest() == 0 || self.versions[self.latest()] != Quality::Good {
            self.versions.push(Quality::Good);
        }
        for i in 0..self.bindings.len() {
            self.deliver(i);
        }
        for _ in 0..20 * self.bindings.len() + 20 {
            self.settle();
            self.pass(61);
            for i in (0..self.bindings.len()).rev() {
                if self.bindings[i].version == self.latest() {
                    self.report(i);
                }
                self.finish(i);
            }
        }
    }

    pub fn is_done(&self) -> bool {
        self.bindings.len() == self.wanted
            && self.bindings.iter().all(|b| {
                b.state == Bound && b.version == self.latest() && b.report == Ready && !b.deleting
            })
    }
}
