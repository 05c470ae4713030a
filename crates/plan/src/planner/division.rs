//! Divides the replicas of workloads among the bindings of a placement (docs/reference/replicas.md).
//!
//! Counts change without regard to rollouts, windows and approvals. For each workload, the first matching row applies:
//!
//! | binding | its count |
//! |---|---|
//! | the workload or its total is unknown, or the class has a problem | stays |
//! | an override deletes the workload | none |
//! | has no version, in the placement's first rollout | none; its share is kept free |
//! | has no version, and was selected later | none; the others keep everything |
//! | its version lacks the workload, or its annotation | none; its share is kept free |
//! | the placement no longer has a class with `replicas` | stays, or is 0 for a new binding |
//! | paused, and neither evicted nor failed over | stays; the others divide the rest |
//! | deselected, evicted, or a move removes it | goes to 0 as the others become available |
//! | failed over | stays; the others divide the total |
//! | unhealthy | stays; the others divide the rest |
//! | can't run its share | stays; the others also take what it lacks |
//! | any other | grows to its share at once, and shrinks as the others become available |
//!
//! A workload that only earlier versions divide keeps its last total (`former`).

mod counts;
mod divided_versions;
mod former;
mod parties;
mod summary;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use windlass_api::class::class_of;
use windlass_api::division::{DEFAULT_PATH, Share, Shares, workload_key};
use windlass_api::gitops::LASTING_HINT;
use windlass_api::registry::keys::{CLASS, DIVIDE_REPLICAS};
use windlass_objects::placed;
use windlass_scheduler::division::Rules;

use self::counts::{ClusterAllocation, DivisionRole, ReplicaCount};
use self::divided_versions::DividedVersions;
use self::parties::DivisionParticipant;
use self::summary::{DivisionFindings, WorkloadDivisionStatus};
use super::cluster::{ClusterPlan, ClusterPlans, RoleInPlacement};
use super::context::PlanContext;
use super::draft::PlanDraft;
use super::gates::division_report::{DivisionReport, Reason};
use super::gates::hold::RolloutHold;
use super::observed_state::Writes;
use super::output::sooner;
use super::replicas;
use crate::record::BindingRecord;
use crate::workloads::{Workload, Workloads, any_asks};

/// The shares of one binding, by workload.
type ShareByWorkload = BTreeMap<String, Share>;

/// Gives each cluster its counts.
pub(super) fn divide_replicas<'a>(context: &'a PlanContext<'a>, draft: &mut PlanDraft<'a>) {
    let (observed, class) = (context.observed, context.observed.class());
    let replicas = class.and_then(|class| class.spec().replicas.as_ref());
    let has_counts = context.stored.iter().any(|it| it.record.replicas.is_some());
    let workloads =
        replicas::workloads_to_divide(observed).filter(|_| observed.unselected.is_none());
    draft.plan.report.division = if replicas.is_none() && !has_counts {
        report_missing_rules(context)
    } else if observed.class.is_none() && class_of(&*observed.placement).is_some() {
        // The user of a command may not read the class. That does not end the division.
        DivisionReport::default()
    } else if let Some(workloads) = workloads {
        // A class with an invalid selector can't be used, so it has no rules here.
        let rules = replicas.and_then(|replicas| Rules::new(replicas).ok());
        divide_workloads(context, draft, workloads, rules.as_ref())
    } else {
        hold_clusters_without_count(context, draft);
        let why = match observed.class_problem() {
            Some(_) => "The replica counts stay until the class can be used; see ClassReady",
            None => "The replica counts stay until the hub knows the selected workloads",
        };
        DivisionReport::new(Reason::CountsKept, why)
    };
    report_unwritten_counts(context, draft);
}

/// The report describes the planned counts. After a failed write, it must not let the placement be ready with others.
fn report_unwritten_counts(context: &PlanContext<'_>, draft: &mut PlanDraft<'_>) {
    let serial = |record: &BindingRecord| record.shares().map(|it| it.serial);
    let changes = |cluster: &ClusterPlan<'_>| {
        cluster
            .stored
            .is_some_and(|it| serial(&it.record) != serial(&cluster.record))
    };
    let report = &mut draft.plan.report.division;
    if context.observed.writes != Writes::Expected
        && report.allows_ready()
        && draft.clusters.iter().any(changes)
    {
        let why =
            "Some replica counts stay until the hub can write their bindings; it keeps trying";
        *report = DivisionReport::new(Reason::CountsKept, why);
    }
}

/// Whether the replicas of deselected clusters can't move any further until another cluster gets its first version.
pub(super) fn needs_new_cluster(context: &PlanContext<'_>, clusters: &ClusterPlans<'_>) -> bool {
    let is_new = |it: &ClusterPlan<'_>| it.role.is_selected() && it.version_after_plan().is_none();
    if !clusters
        .iter()
        .any(|it| it.role == RoleInPlacement::Draining)
        || !clusters.iter().any(is_new)
    {
        return false;
    }
    let rules = context
        .observed
        .class()
        .and_then(|it| Rules::new(it.spec().replicas.as_ref()?).ok());
    let Some((rules, all)) = rules.zip(replicas::workloads_to_divide(context.observed)) else {
        return false;
    };
    let parties = parties::of(context, clusters, Some(&rules));
    let versions = DividedVersions::new(context, &all.divided, &parties);
    let mut division = ReplicaDivision::new(context, all, &[], &parties, versions);
    all.divided.iter().all(|workload| {
        division.divide(workload);
        let (key, mut next) = (&workload.key, parties.iter().zip(&division.next));
        next.all(|(party, next)| {
            let stored = party.stored_replica_count(key);
            let is_awaited = party.role == DivisionRole::Active
                && stored.is_some_and(|it| it.pending() > 0)
                && party.replica_availability(context, key).room.is_none();
            !is_awaited && next.get(key).map(|it| it.count) == stored.map(|it| it.all)
        })
    })
}

fn divide_workloads(
    context: &PlanContext<'_>,
    draft: &mut PlanDraft<'_>,
    all: &Workloads,
    rules: Option<&Rules<'_>>,
) -> DivisionReport {
    let parties = parties::of(context, &draft.clusters, rules);
    let mut versions = DividedVersions::new(context, &all.divided, &parties);
    let former = rules.map(|_| former::of(all, &parties, &mut versions));
    let former = former.unwrap_or_default();
    let mut division = ReplicaDivision::new(context, all, &former, &parties, versions);
    let mut findings: Vec<WorkloadDivisionStatus> = all
        .refused
        .iter()
        .map(|it| WorkloadDivisionStatus::new(Reason::WorkloadRefused, it.why.clone()))
        .collect();
    for workload in &all.divided {
        findings.push(match rules {
            Some(_) => division.divide(workload),
            None => division.freeze_shares(workload),
        });
        // One binding remembers the total, so that scaling doesn't rewrite all.
        if let Some(share) = division.shares_of(workload).next() {
            share.total = Some(workload.total);
        }
    }
    for workload in &former {
        division.divide(workload);
        division
            .shares_of(workload)
            .for_each(|it| it.total = Some(workload.total));
    }
    let mut report = match (
        summary::of(&findings),
        context.observed.class().filter(|_| rules.is_some()),
    ) {
        (Some((reason, message)), _) => DivisionReport::new(reason, &message),
        (None, Some(class)) => {
            let why = format!(
                "PlacementClass {} has replicas, but no selected workload has the annotation {DIVIDE_REPLICAS}: \"true\"",
                class.name()
            );
            DivisionReport::new(Reason::NoWorkload, &why)
        }
        (None, None) => DivisionReport::default(),
    };
    report.missing = findings.into_iter().filter_map(|it| it.missing).collect();
    let times = parties
        .iter()
        .flat_map(|it| [it.available_at(), it.availability_deadline(context)]);
    let available_at = times
        .flatten()
        .filter(|at| *at > context.observed.now)
        .min();
    let (missing, records) = (
        division.versions.missing.take(),
        division.into_share_records(),
    );
    for (cluster, record) in draft
        .clusters
        .iter_mut()
        .filter(|it| it.has_binding_after_plan())
        .zip(records)
    {
        cluster.record.replicas = record.map(Ok);
    }
    draft.request_snapshot_content(missing);
    draft.plan.recheck_at = sooner(draft.plan.recheck_at, available_at);
    draft.continues |= !former.is_empty() || report.reason() == Some(Reason::Moving);
    report
}

/// Reports workloads that ask for division, although the placement has no rules for it.
fn report_missing_rules(context: &PlanContext<'_>) -> DivisionReport {
    let has_no_class = class_of(&*context.observed.placement).is_none();
    if !(has_no_class || context.observed.class().is_some())
        || !any_asks(&context.observed.manifests)
    {
        return DivisionReport::default();
    }
    let why = format!(
        "A selected workload has the annotation {DIVIDE_REPLICAS}, but each cluster runs all its replicas; name a \
         PlacementClass with spec.replicas in the placement's annotation {CLASS} {LASTING_HINT}"
    );
    DivisionReport::new(Reason::NoRules, &why)
}

/// Keeps an update run from giving a cluster a divided workload while no count can be computed. The cluster would run
/// the snapshot's total.
fn hold_clusters_without_count(context: &PlanContext<'_>, draft: &mut PlanDraft<'_>) {
    let parties = parties::of(context, &draft.clusters, None);
    let mut versions = DividedVersions::new(context, &[], &parties);
    let is_held = |it| {
        DivisionParticipant::has_binding(it) && it.changes_version() && versions.lacks_count(it)
    };
    let held = Vec::from_iter(parties.iter().map(is_held));
    let missing = versions.missing;
    for (cluster, is_held) in draft
        .clusters
        .iter_mut()
        .filter(|it| it.has_binding_after_plan())
        .zip(held)
    {
        if is_held {
            cluster.update = None;
            cluster.waits_for.push(RolloutHold::Count);
        }
    }
    draft.request_snapshot_content(missing);
}

/// The next shares of all parties, workload by workload.
struct ReplicaDivision<'a> {
    context: &'a PlanContext<'a>,
    parties: &'a [DivisionParticipant<'a>],
    versions: DividedVersions<'a>,
    /// The next shares of each party.
    next: Vec<ShareByWorkload>,
    has_workloads: bool,
    /// Whether no party has a share yet.
    is_first: bool,
}

impl<'a> ReplicaDivision<'a> {
    /// Starts with the shares that stay as they are.
    fn new(
        context: &'a PlanContext<'a>,
        all: &Workloads,
        former: &[Workload],
        parties: &'a [DivisionParticipant<'a>],
        mut versions: DividedVersions<'a>,
    ) -> Self {
        let is_divided = |key: &String| all.divided.iter().chain(former).any(|it| it.key == *key);
        let mut next = Vec::new();
        for party in parties {
            let stored = party.stored.iter().flat_map(|it| &it.workloads);
            let kept = stored.filter(|(key, _)| {
                all.unknown.contains(*key)
                    || !is_divided(key) && versions.divides_workload(party, key)
            });
            next.push(
                kept.map(|(key, share)| (key.clone(), share.clone()))
                    .collect(),
            );
        }
        let mut stored = parties.iter().filter_map(|party| party.stored);
        Self {
            context,
            parties,
            versions,
            next,
            has_workloads: all.divided.len() + former.len() > 0,
            is_first: stored.all(|record| record.workloads.is_empty()),
        }
    }

    /// In the first rollout, an empty record reserves the share of a binding without a version.
    fn reserves_share(&self, party: &DivisionParticipant<'_>) -> bool {
        party.snapshot().is_none()
            && self.has_workloads
            && (self.is_first || party.stored.is_some())
    }

    /// Adds the next shares of one workload.
    fn divide(&mut self, workload: &Workload) -> WorkloadDivisionStatus {
        let (key, observed) = (&workload.key, self.context.observed);
        let id = std::cell::LazyCell::new(|| {
            let mut all = placed(observed.manifests.iter().map(|it| &it.object)).into_iter();
            all.find(|it| {
                let namespace = it.namespace.unwrap_or_default();
                workload_key(it.group, it.kind, namespace, it.name) == *key
            })
        });
        let (mut seats, mut positions, mut facts) =
            (Vec::new(), Vec::new(), DivisionFindings::default());
        let mut is_gradual = false;
        for (at, party) in self.parties.iter().enumerate() {
            if party.has_overrides(observed)
                && id.is_some_and(|id| party.is_excluded_by_override(observed, &id))
            {
                continue;
            }
            let (role, count) = match party.role {
                role if self.versions.divides_workload(party, key) => {
                    (role, party.stored_replica_count(key))
                }
                DivisionRole::Outgoing { .. } | DivisionRole::FailedOver | DivisionRole::Paused => {
                    continue;
                }
                _ if self.reserves_share(party) || party.snapshot().is_some() => {
                    (DivisionRole::Reserved, None)
                }
                _ => {
                    facts.newcomers.push(party.cluster());
                    continue;
                }
            };
            // A report of differences runs nothing, so there is nothing to wait for.
            is_gradual |= role != DivisionRole::Reserved && !party.reports_diff();
            seats.push(ClusterAllocation {
                cluster: party.cluster(),
                role,
                quota: party.quota,
                count,
                supply: party.replica_availability(self.context, key),
                target: 0,
            });
            if role != DivisionRole::Reserved && !party.reports_diff() {
                facts
                    .available
                    .push(party.available_replicas(self.context, key));
                let conflict = party.reported_replicas(key).and_then(|it| it.conflict);
                facts
                    .conflicts
                    .extend(conflict.map(|it| (it, party.cluster())));
            }
            positions.push(at);
        }
        facts.leftover =
            counts::advance_replica_counts(key, workload.total, &mut seats, is_gradual);
        for (seat, at) in seats.iter().zip(positions) {
            self.next[at].extend(
                seat.count
                    .map(|count| (key.clone(), new_share(workload, count))),
            );
        }
        WorkloadDivisionStatus::of(workload, &seats, &facts)
    }

    /// Keeps the shares of a workload that has no rules. Each cluster would otherwise run the total.
    fn freeze_shares(&mut self, workload: &Workload) -> WorkloadDivisionStatus {
        let (key, mut sum, mut outgoing) = (&workload.key, 0, Vec::new());
        for (party, next) in self.parties.iter().zip(&mut self.next) {
            if self.versions.divides_workload(party, key) {
                let is_outgoing = matches!(party.role, DivisionRole::Outgoing { .. });
                let earlier = party.replica_availability(self.context, key).earlier;
                let all = party
                    .stored_replica_count(key)
                    .map(|it| it.all)
                    .max(earlier.filter(|_| !is_outgoing))
                    .unwrap_or_default();
                next.insert(
                    key.clone(),
                    new_share(workload, ReplicaCount { all, settled: all }),
                );
                sum += u64::from(all);
                outgoing.extend((all > 0 && is_outgoing).then_some(party.cluster()));
            }
        }
        WorkloadDivisionStatus::for_frozen_counts(workload, sum, &outgoing)
    }

    fn shares_of(&mut self, workload: &Workload) -> impl Iterator<Item = &mut Share> {
        self.next
            .iter_mut()
            .filter_map(|it| it.get_mut(&workload.key))
    }

    /// The next record of each party.
    fn into_share_records(mut self) -> Vec<Option<Shares>> {
        let all = self.parties.iter().zip(std::mem::take(&mut self.next));
        all.map(|(party, next)| {
            (self.reserves_share(party) || !next.is_empty()).then(|| next_share_record(party, next))
        })
        .collect()
    }
}

fn new_share(workload: &Workload, count: ReplicaCount) -> Share {
    Share {
        count: count.all,
        path: (workload.path != DEFAULT_PATH).then(|| workload.path.clone()),
        from: (count.pending() > 0).then_some(count.settled),
        total: None,
    }
}

/// The record with these shares. Its serial increases if the cluster gets anything else.
fn next_share_record(party: &DivisionParticipant<'_>, next: ShareByWorkload) -> Shares {
    fn delivered_share_fields(
        all: &ShareByWorkload,
    ) -> impl Iterator<Item = (&String, u32, &Option<String>)> {
        all.iter()
            .map(|(key, share)| (key, share.count, &share.path))
    }
    let mut record = Shares::default();
    let stored = party.stored.unwrap_or(&record);
    let differs = delivered_share_fields(&stored.workloads).ne(delivered_share_fields(&next));
    record.serial = stored.serial.wrapping_add(differs.into());
    record.workloads = next;
    record
}
