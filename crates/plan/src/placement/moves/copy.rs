//! The copies of a slot, and the facts that all decisions about moves share.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use kube_core::ResourceExt;
use windlass_aggregator::reachable::unreachable_since;
use windlass_api::division::EVICTING;
use windlass_api::member::MemberCluster;
use windlass_api::moves::{
    FAILED_OVER, MOVES_TO, MOVING_REPLICAS, MoveCondition, MoveReason, MoveState, Rebalance,
    Replacement,
};
use windlass_api::scoped::Binding;
use windlass_gates::Failover;
use windlass_rollout::run::is_initialized;
use windlass_status::freshness::lag;
use windlass_status::ready::Readiness;

use super::Moves;
use crate::move_plan::{Phase, Step};
use crate::placement::bindings::Digests;
use crate::placement::gates::holds::Holds;
use crate::placement::move_edits::Record;
use crate::placement::picture::Picture;
use crate::placement::runs::sooner;
use crate::placement::{replicas, slots};
use crate::snapshots::LatestSnapshot;

/// The inputs that all decisions share.
pub(super) struct Context<'a> {
    pub holds: &'a Holds<'a>,
    pub picture: &'a Picture,
    pub latest: &'a LatestSnapshot,
    /// The failover settings of the class.
    pub settings: Option<&'a Failover>,
    pub request: Option<Rebalance>,
    pub clusters: BTreeMap<&'a str, &'a MemberCluster>,
}

impl Context<'_> {
    /// Whether a cluster is in the fleet, and not unhealthy.
    pub fn is_healthy(&self, cluster: &str) -> bool {
        let known = self.clusters.get(cluster);
        known.is_some_and(|it| unreachable_since(it).is_none())
    }

    /// How a user removes one copy. A ResourcePlacement can't be evicted.
    pub fn how_to_remove(&self) -> &'static str {
        match self.picture.placement.metadata.namespace {
            None => "evict it",
            Some(_) => "exclude its cluster in spec.policy",
        }
    }

    /// The update run that is under way. It relies on the copies and their versions.
    pub fn open_run(&self) -> Option<String> {
        let mut runs = self.picture.runs.iter();
        let is_under_way = |run: &windlass_api::scoped::UpdateRun| {
            is_initialized(run)
                && run.spec.state.unwrap_or_default() != windlass_api::run::RunState::Initialize
        };
        runs.find(|it| is_under_way(&it.run))
            .map(|it| it.run.name_any())
    }
}

/// One copy, with the record that it has after this plan.
pub(super) struct Copy<'a> {
    pub binding: &'a Arc<Binding>,
    pub cluster: &'a MemberCluster,
    pub name: &'a str,
    pub record: Record,
    /// Since when its cluster has been unhealthy.
    pub unhealthy_since: Option<Timestamp>,
    pub readiness: Readiness,
}

impl<'a> Copy<'a> {
    pub fn of(
        context: &Context<'a>,
        digests: &mut Digests,
        binding: &'a Arc<Binding>,
    ) -> Option<Self> {
        let (picture, name) = (context.picture, binding.spec.target_cluster.as_str());
        let cluster = *context.clusters.get(name)?;
        let digest = digests.of(binding, &picture.groups, context.latest, &picture.overrides);
        let annotations = binding.annotations();
        let home = slots::home_of(binding).map(str::to_owned);
        let failed_over = annotations.get(FAILED_OVER);
        Some(Self {
            binding,
            cluster,
            name,
            record: Record {
                replaces: home.zip(slots::replacement_of(binding)),
                failed_over: failed_over.map(|at| at.parse().unwrap_or(picture.now)),
                moves_to: annotations.get(MOVES_TO).cloned(),
                sharing: annotations
                    .get(MOVING_REPLICAS)
                    .and_then(|it| MoveReason::parse(it)),
                version: None,
            },
            unhealthy_since: unreachable_since(cluster),
            readiness: match picture.classify(binding, digest) {
                // If the spec goes A → B → A, an old report about A does not count.
                Readiness::Ready | Readiness::ReadyAt(_) if lag(binding) != 0 => {
                    Readiness::InProgress
                }
                other => other,
            },
        })
    }

    pub const fn is_healthy(&self) -> bool {
        self.unhealthy_since.is_none()
    }

    /// Whether the version and the replicas that its binding asks for are available.
    pub fn is_available(&self) -> bool {
        self.is_healthy() && self.readiness == Readiness::Ready && self.record.version.is_none()
    }

    pub const fn is_failed_over(&self) -> bool {
        self.record.failed_over.is_some()
    }

    pub fn is_evicting(&self) -> bool {
        self.binding.annotations().contains_key(EVICTING)
    }

    /// Whether it does the work of its slot.
    pub fn is_in_service(&self) -> bool {
        !self.is_failed_over() && !self.is_evicting() && self.record.moves_to.is_none()
    }

    pub fn is_divided(&self) -> bool {
        replicas::has_record(self.binding)
    }

    pub fn has_version(&self) -> bool {
        !self.binding.spec.resource_snapshot_name.is_empty()
    }

    pub fn replacement(&self) -> Option<&Replacement> {
        self.record.replaces.as_ref().map(|(_, record)| record)
    }

    /// Why the copy was added; none for a home.
    pub fn reason(&self) -> Option<MoveReason> {
        self.replacement().map(|record| record.reason)
    }

    /// Whether it is a replacement that has never been available.
    pub fn is_arriving(&self) -> bool {
        self.replacement().is_some_and(|it| !it.was_available)
    }
}

/// The copies that count as one cluster of the placement.
pub(super) struct Slot<'a> {
    /// The cluster that the replacements name.
    pub home: &'a str,
    /// The home first, if it exists, and then the oldest replacement.
    pub copies: Vec<Copy<'a>>,
}

impl<'a> Slot<'a> {
    pub fn find(&self, cluster: &str) -> Option<&Copy<'a>> {
        self.copies.iter().find(|copy| copy.name == cluster)
    }

    /// The condition that reports the slot's moves.
    pub fn condition(&self) -> MoveCondition {
        let mut copies = self.copies.iter();
        match copies.any(|it| it.reason() == Some(MoveReason::Rebalance)) {
            true => MoveCondition::Rebalance,
            false => MoveCondition::Failover,
        }
    }
}

impl Moves {
    pub(super) fn wake(&mut self, at: Timestamp) {
        self.wake_at = sooner(self.wake_at, Some(at));
    }

    pub(super) fn note_failover(&mut self, state: MoveState, sentence: String) {
        self.report.note(MoveCondition::Failover, state, sentence);
    }

    /// Adds a step that the write of `binding` takes.
    pub(super) fn step(
        &mut self,
        (phase, reason): (Phase, MoveReason),
        (from, to): (&str, Option<&str>),
        binding: String,
        message: String,
    ) {
        self.plan.steps.push(Step {
            phase,
            reason,
            from: from.to_owned(),
            to: to.map(str::to_owned),
            binding,
            message,
        });
    }
}

/// `time + duration`, but at most the latest possible time.
pub(super) fn plus(time: Timestamp, duration: SignedDuration) -> Timestamp {
    time.checked_add(duration).unwrap_or(Timestamp::MAX)
}
