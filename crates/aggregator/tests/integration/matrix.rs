//! Tests placement statuses with KubeFleet's cases. Comments say where Windlass differs, and
//! docs/development/design.md#placement-conditions says why.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};

use crate::common::{self, World, at, check};

const FULFILLED: &str = "RS=T OV=T WS=T AP=T AV=T";

#[test]
fn scheduling_is_pending_without_a_current_decision() {
    let pending = "idx=0 res=r0 | Sch=U/SchedulePending";
    let mut no_status = World::rolling("0").chosen("member-1");
    no_status.policy_snapshot.status = None;
    check("no snapshot status", &no_status, pending, &[]);

    check(
        "Scheduled Unknown",
        &World::rolling("0").scheduled("Unknown", 1),
        pending,
        &[],
    );

    let mut old_placement = World::rolling("0").chosen("member-1");
    if let Some(status) = &mut old_placement.policy_snapshot.status {
        status.observed_crp_generation -= 1;
    }
    check("old placement generation", &old_placement, pending, &[]);

    let mut old_snapshot = World::rolling("0");
    old_snapshot.policy_snapshot.metadata.generation = Some(2);
    check("old snapshot generation", &old_snapshot, pending, &[]);
}

#[test]
fn rollout_is_unknown_until_selected_clusters_have_bindings() {
    let member = |n: u8| format!("member-{n} idx= | Sch=T RS=U/RolloutStartedUnknown");
    let slot = "- idx= | Sch=F/ScheduleFailed";
    let no_cluster = "idx=0 res=r0 | Sch=T";

    let three_chosen = World::rolling("0")
        .pick_n(Some(3))
        .chosen("member-2 member-1 member-3");
    check(
        "three unbound clusters",
        &three_chosen,
        "idx=0 res=r0 | Sch=T RS=U/RolloutStartedUnknown",
        &[&member(1), &member(2), &member(3)],
    );
    check("no cluster", &World::rolling("0"), no_cluster, &[]);
    // Unlike in KubeFleet, there is no index: under External, it comes from the clusters alone.
    check(
        "External, no cluster",
        &World::external("0"),
        "idx= res=r0 | Sch=T",
        &[],
    );

    let unfulfilled = World::rolling("0").pick_n(Some(3)).scheduled("False", 1);
    check(
        "one of three found",
        &unfulfilled
            .clone()
            .chosen("member-1")
            .refused("member-2 member-3"),
        "idx=0 res=r0 | Sch=F/SchedulingPolicyUnfulfilled RS=U/RolloutStartedUnknown",
        &[&member(1), slot, slot],
    );
    check(
        "PickN of zero",
        &World::rolling("0").pick_n(Some(0)),
        no_cluster,
        &[],
    );
    check(
        "none of three found",
        &unfulfilled.refused("member-2 member-3"),
        "idx=0 res=r0 | Sch=F/SchedulingPolicyUnfulfilled",
        &[slot, slot],
    );
}

#[test]
fn placement_is_complete_when_all_clusters_are_available() {
    let one_cluster = World::rolling("0").bound(&format!("member-1 snap=0 {FULFILLED} cro ro"));
    let result = check(
        "one cluster with overrides",
        &one_cluster,
        "idx=0 res=r0 | Sch=T RS=T OV=T/OverriddenSucceeded WS=T AP=T AV=T",
        &["member-1 idx=0 | Sch=T RS=T OV=T WS=T AP=T AV=T | cro ro"],
    );
    assert!(result.completed);

    let two_clusters = World::rolling("0")
        .bound(&format!("member-1 snap=0 {FULFILLED}"))
        .bound(&format!("member-2 snap=0 {FULFILLED}"));
    let result = check(
        "two clusters",
        &two_clusters,
        "idx=0 res=r0 | Sch=T RS=T OV=T/NoOverrideSpecified WS=T AP=T AV=T",
        &[
            "member-1 idx=0 | Sch=T RS=T OV=T WS=T AP=T AV=T",
            "member-2 idx=0 | Sch=T RS=T OV=T WS=T AP=T AV=T",
        ],
    );
    assert!(result.completed);
}

#[test]
fn cluster_on_an_old_snapshot_makes_rollout_started_false() {
    let six = World::rolling("1")
        .bound(&format!("a snap=1 {FULFILLED} deleting"))
        .bound("b snap=1 RS=T OV=T@0 WS=T AP=T AV=T")
        .bound("c snap=1 RS=T OV=T WS=U AP=T AV=T")
        .chosen("d")
        .bound("e snap=1 RS=T OV=T WS=T")
        .bound(&format!("g snap=1 {FULFILLED} oldpolicy"));
    let seven = six.clone().bound("f snap=0 RS=T");
    let none = |name: &str| format!("{name} idx= | Sch=T RS=U/RolloutStartedUnknown");
    let entries = [
        none("a"),
        "b idx=1 | Sch=T RS=T OV=U/OverriddenPending".to_owned(),
        "c idx=1 | Sch=T RS=T OV=T WS=U/WorkSynchronizedUnknown".to_owned(),
        none("d"),
        "e idx=1 | Sch=T RS=T OV=T WS=T AP=U/ApplyPending".to_owned(),
        // Unlike in KubeFleet, the entry shows the cluster's own index, and the state of that version.
        "f idx=0 | Sch=T RS=T OV=U/OverriddenPending".to_owned(),
        none("g"),
    ];
    let entries: Vec<_> = entries.iter().map(String::as_str).collect();
    // Unlike in KubeFleet, False takes precedence over Unknown: f is not on the latest snapshot, so RolloutStarted is
    // False.
    check(
        "one cluster on an old snapshot",
        &seven,
        "idx=1 res=r1 | Sch=T RS=F/RolloutNotStartedYet",
        &entries,
    );

    let mut without_f = entries;
    without_f.remove(5);
    check(
        "no cluster on an old snapshot",
        &six,
        "idx=1 res=r1 | Sch=T RS=U/RolloutStartedUnknown",
        &without_f,
    );
}

#[test]
fn false_cluster_condition_makes_the_placement_condition_false() {
    check(
        "rollout not started",
        &World::rolling("1").bound("member-1 snap=0 RS=F"),
        "idx=1 res=r1 | Sch=T RS=F/RolloutNotStartedYet",
        // Unlike in KubeFleet, the entry shows the cluster's own index.
        &["member-1 idx=0 | Sch=T RS=F/RolloutNotStartedYet"],
    );
    check(
        "apply failed",
        &World::rolling("0")
            .bound("a snap=0 RS=T OV=T WS=T AP=F failed")
            .bound("b snap=0 RS=T OV=T WS=T AP=T"),
        "idx=0 res=r0 | Sch=T RS=T OV=T/NoOverrideSpecified WS=T AP=F/ApplyFailed",
        &[
            "a idx=0 | Sch=T RS=T OV=T WS=T AP=F/NotAllWorkHaveBeenApplied | failed=a,b",
            "b idx=0 | Sch=T RS=T OV=T WS=T AP=T AV=U/ResourceAvailableUnknown",
        ],
    );
    check(
        // Unlike in KubeFleet, a cluster that has not reported does not hide one that failed.
        "apply failed, another cluster Unknown",
        &World::rolling("0")
            .bound("a snap=0 RS=T OV=T WS=T AP=F failed")
            .bound("b snap=0 RS=T OV=T WS=T"),
        "idx=0 res=r0 | Sch=T RS=T OV=T/NoOverrideSpecified WS=T AP=F/ApplyFailed",
        &[
            "a idx=0 | Sch=T RS=T OV=T WS=T AP=F/NotAllWorkHaveBeenApplied | failed=a,b",
            "b idx=0 | Sch=T RS=T OV=T WS=T AP=U/ApplyPending",
        ],
    );
    check(
        "not available",
        &World::rolling("0").bound("a snap=0 RS=T OV=T WS=T AP=T AV=F failed"),
        "idx=0 res=r0 | Sch=T RS=T OV=T/NoOverrideSpecified WS=T AP=T AV=F/ResourceNotAvailableYet",
        &["a idx=0 | Sch=T RS=T OV=T WS=T AP=T AV=F/NotAllWorkAreAvailable | failed=a,b"],
    );
}

#[test]
fn status_of_an_older_snapshot_is_replaced() {
    let old = World::rolling("-1")
        .bound(&format!("member-1 snap=-1 {FULFILLED} cro ro"))
        .run(900);
    assert_eq!(old.status.observed_resource_index.as_deref(), Some("-1"));
    check(
        "new snapshot",
        &World::rolling("0").chosen("member-1").previous(&old),
        "idx=0 res=r0 | Sch=T RS=U/RolloutStartedUnknown",
        &["member-1 idx= | Sch=T RS=U/RolloutStartedUnknown"],
    );
}

#[test]
fn unfilled_slots_get_entries_without_a_name() {
    let member = "member-1 idx= | Sch=T RS=U/RolloutStartedUnknown";
    let slot = "- idx= | Sch=F/ScheduleFailed";
    let expected = "idx=0 res=r0 | Sch=F/SchedulingPolicyUnfulfilled RS=U/RolloutStartedUnknown";
    let base = World::rolling("0")
        .scheduled("False", 1)
        .chosen("member-1")
        .refused("member-2");
    check(
        "PickFixed",
        &base.clone().pick_fixed("member-1 member-2"),
        expected,
        &[member, slot],
    );
    let pick_three = base.pick_n(Some(3));
    check("PickN", &pick_three, expected, &[member, slot]);
    let old = World::rolling("-1")
        .bound(&format!("member-1 snap=-1 {FULFILLED} cro"))
        .bound("member-2 snap=-1 RS=T OV=T WS=T AP=F failed")
        .run(900);
    check(
        "after a failure",
        &pick_three.previous(&old),
        expected,
        &[member, slot],
    );
}

#[test]
fn report_diff_replaces_applied_and_available_with_diff_reported() {
    let base = || World::rolling("0").report_diff();
    let start = "idx=0 res=r0 | Sch=T RS=T OV=T/NoOverrideSpecified";
    check(
        "all diffs reported",
        &base().bound("a snap=0 RS=T OV=T WS=T DR=T AP=F diffed failed"),
        &format!("{start} WS=T DR=T"),
        &["a idx=0 | Sch=T RS=T OV=T WS=T DR=T | diffed=a,b"],
    );
    check(
        "one diff pending",
        &base()
            .bound("a snap=0 RS=T OV=T WS=T DR=T")
            .bound("b snap=0 RS=T OV=T WS=T AP=T"),
        &format!("{start} WS=T DR=U/DiffReportingPending"),
        &[
            "a idx=0 | Sch=T RS=T OV=T WS=T DR=T",
            "b idx=0 | Sch=T RS=T OV=T WS=T DR=U/DiffReportingPending",
        ],
    );
    check(
        "diff failed",
        &base().bound("a snap=0 RS=T OV=T WS=T DR=F diffed"),
        &format!("{start} WS=T DR=F/DiffReportingIncompleteOrFailed"),
        &["a idx=0 | Sch=T RS=T OV=T WS=T DR=F/NotAllWorkHaveDiffReported"],
    );
    check(
        "sync failed",
        &base().bound("a snap=0 RS=T OV=T WS=F DR=T"),
        &format!("{start} WS=F/WorkNotSynchronizedYet"),
        &["a idx=0 | Sch=T RS=T OV=T WS=F/SyncWorkFailed"],
    );

    let applied = World::rolling("0")
        .bound(&format!("a snap=0 {FULFILLED}"))
        .run(800);
    let after_apply = base()
        .bound("a snap=0 RS=T OV=T WS=T DR=T diffed")
        .previous(&applied);
    let reported = check(
        "Apply to ReportDiff",
        &after_apply,
        &format!("{start} WS=T DR=T"),
        &["a idx=0 | Sch=T RS=T OV=T WS=T DR=T | diffed=a,b"],
    );
    check(
        "ReportDiff to Apply",
        &World::rolling("0")
            .bound(&format!("a snap=0 {FULFILLED}"))
            .previous(&reported),
        &format!("{start} WS=T AP=T AV=T"),
        &["a idx=0 | Sch=T RS=T OV=T WS=T AP=T AV=T"],
    );
}

/// Checks the status under External while clusters have different indexes, and returns the message of RolloutStarted.
/// Unlike in KubeFleet, later conditions exist with status Unknown, unless the hub is configured to omit them.
#[track_caller]
fn check_unset(row: &str, world: &World, entries: &[&str]) -> String {
    let omitted = "idx= res= | Sch=T RS=U/RolloutControlledByExternalController";
    check(row, &world.clone().omit(), omitted, entries);
    let all = format!(
        "{omitted} OV=U/OverriddenPending WS=U/WorkSynchronizedUnknown AP=U/ApplyPending \
         AV=U/ResourceAvailableUnknown"
    );
    let status = check(row, world, &all, entries).status;
    status.conditions.unwrap_or_default()[1].message.clone()
}

#[test]
fn external_strategy_conditions_are_unknown_while_snapshots_differ() {
    let old = World::external("0")
        .bound(&format!("a snap=0 {FULFILLED}"))
        .run(900);
    let none_bound = World::external("0").bound("a snap=").previous(&old);
    let message = check_unset(
        "no cluster has a snapshot",
        &none_bound,
        &["a idx= | Sch=T RS=U/RolloutStartedUnknown"],
    );
    assert!(
        message.contains("a ClusterStagedUpdateRun with state Run"),
        "{message}"
    );

    let rolled = format!("a snap=0 {FULFILLED}");
    let one_bound = World::external("0").bound(&rolled).bound("b snap=");
    let message = check_unset(
        "one cluster has no snapshot",
        &one_bound,
        &[
            "a idx=0 | Sch=T RS=T OV=T WS=T AP=T AV=T",
            "b idx= | Sch=T RS=U/RolloutStartedUnknown",
        ],
    );
    assert!(
        message.contains("version 0 on 1 cluster, none on 1 cluster; "),
        "{message}"
    );

    let two_indexes = World::external("1")
        .bound(&format!("a snap=1 {FULFILLED}"))
        .bound(&format!("b snap=0 {FULFILLED}"))
        .bound(&format!("c snap=0 {FULFILLED}"));
    let message = check_unset(
        "two indexes",
        &two_indexes,
        &[
            "a idx=1 | Sch=T RS=T OV=T WS=T AP=T AV=T",
            "b idx=0 | Sch=T RS=T OV=T WS=T AP=T AV=T",
            "c idx=0 | Sch=T RS=T OV=T WS=T AP=T AV=T",
        ],
    );
    assert!(
        message.contains("version 0 on 2 clusters, version 1 on 1 cluster"),
        "{message}"
    );
}

#[test]
fn external_strategy_diff_reported_is_unknown_while_snapshots_differ() {
    check(
        "ReportDiff, one cluster unbound",
        &World::external("1")
            .report_diff()
            .bound("a snap=1 RS=T")
            .chosen("b"),
        "idx= res= | Sch=T RS=U/RolloutControlledByExternalController OV=U/OverriddenPending \
         WS=U/WorkSynchronizedUnknown DR=U/DiffReportingPending",
        &[
            "a idx=1 | Sch=T RS=T OV=U/OverriddenPending",
            "b idx= | Sch=T RS=U/RolloutStartedUnknown",
        ],
    );
}

#[test]
fn external_strategy_reports_the_clusters_common_snapshot_index() {
    for (row, index) in [("latest index", "1"), ("older index", "0")] {
        let world = World::external("1")
            .bound(&format!("a snap={index} {FULFILLED}"))
            .bound(&format!("b snap={index} {FULFILLED}"));
        let entry = |name: &str| format!("{name} idx={index} | Sch=T RS=T OV=T WS=T AP=T AV=T");
        check(
            row,
            &world,
            &format!(
                "idx={index} res=r{index} | Sch=T RS=T OV=T/NoOverrideSpecified WS=T AP=T AV=T"
            ),
            &[&entry("a"), &entry("b")],
        );
    }
}

/// All clusters have the same index, and one of them has a condition that is Unknown.
#[test]
fn external_strategy_ranks_an_unknown_cluster_over_a_failed_one() {
    let failing = "a snap=0 RS=T OV=T WS=T AP=F failed";
    let failed = "a idx=0 | Sch=T RS=T OV=T WS=T AP=F/NotAllWorkHaveBeenApplied | failed=a,b";
    check(
        "RolloutStarted unknown",
        &World::external("0")
            .bound(failing)
            .bound("b snap=0 digest=other RS=T"),
        "idx=0 res=r0 | Sch=T RS=U/RolloutControlledByExternalController",
        &[failed, "b idx=0 | Sch=T RS=U/RolloutStartedUnknown"],
    );
    check(
        "any Unknown, else any False",
        &World::external("0")
            .bound(failing)
            .bound("b snap=0 RS=T OV=T WS=T"),
        "idx=0 res=r0 | Sch=T RS=T OV=T/NoOverrideSpecified WS=T AP=U/ApplyPending",
        &[failed, "b idx=0 | Sch=T RS=T OV=T WS=T AP=U/ApplyPending"],
    );
    check(
        "any False, else True",
        &World::external("0")
            .bound(failing)
            .bound(&format!("b snap=0 {FULFILLED}")),
        "idx=0 res=r0 | Sch=T RS=T OV=T/NoOverrideSpecified WS=T AP=F/ApplyFailed",
        &[failed, "b idx=0 | Sch=T RS=T OV=T WS=T AP=T AV=T"],
    );
    check_unset(
        "a snapshot that is gone has no index",
        &World::external("0").bound("a snap=gone RS=T OV=T WS=T AP=T AV=T"),
        &["a idx= | Sch=T RS=T OV=T WS=T AP=T AV=T"],
    );
}

/// Invalid selectors change only Scheduled. Pending scheduling keeps the conditions, but drops the entries.
#[test]
fn leftover_conditions_keep_their_observed_generation() {
    let mut done = World::rolling("0")
        .bound(&format!("a snap=0 {FULFILLED}"))
        .run(900);
    for condition in done.status.conditions.iter_mut().flatten() {
        condition.observed_generation = Some(common::G - 1);
    }
    let old = "RS=T(old) OV=T/NoOverrideSpecified(old) WS=T(old) AP=T(old) AV=T(old)";
    let mut invalid = World::rolling("1").previous(&done);
    invalid.invalid = Some("selector 1 names no kind".to_owned());
    let result = check(
        "invalid selectors",
        &invalid,
        &format!("idx=0 res=r0 | Sch=F/InvalidResourceSelectors {old}"),
        &["a idx=0 | Sch=T RS=T OV=T WS=T AP=T AV=T"],
    );
    assert!(!result.completed);
    check(
        "pending",
        &World::rolling("1").scheduled("True", 0).previous(&done),
        &format!("idx=1 res=r1 | Sch=U/SchedulePending {old}"),
        &[],
    );
    let mut nothing = World::rolling("0");
    nothing.invalid = Some("no".to_owned());
    check(
        "no history",
        &nothing,
        "idx= res= | Sch=F/InvalidResourceSelectors",
        &[],
    );
}

/// The clusters' reports are shown with the generation for which the clusters were selected. Only Scheduled reports the
/// problem, with the current generation. Unfilled slots stay.
#[test]
fn cluster_states_are_still_reported_while_selection_fails() {
    let healthy = format!("a snap=0 {FULFILLED}");
    let before = World::rolling("0")
        .pick_n(Some(2))
        .bound(&healthy)
        .refused("z")
        .run(900);
    let crashed = "a snap=0 RS=T OV=T WS=T AP=T AV=F failed";
    let slot = "- idx= | Sch=F/ScheduleFailed";
    for (what, generation, invalid) in [
        ("the API server does not tell", common::G, false),
        ("new selectors are wrong", common::G - 1, true),
    ] {
        let mut world = World::rolling("0").bound(crashed).previous(&before);
        world.in_force = Some(generation);
        world.undecided = !invalid;
        world.invalid = invalid.then(|| "selector 1 names no kind".to_owned());
        let (scheduled, old) = if invalid {
            ("Sch=F/InvalidResourceSelectors", "(old)")
        } else {
            ("Sch=U/SchedulePending", "")
        };
        let result = check(
            what,
            &world,
            &format!(
                "idx=0 res=r0 | {scheduled} RS=T{old} OV=T/NoOverrideSpecified{old} WS=T{old} AP=T{old} \
                 AV=F/ResourceNotAvailableYet{old}"
            ),
            &[
                &format!(
                    "a idx=0 | Sch=T{old} RS=T{old} OV=T{old} WS=T{old} AP=T{old} \
                     AV=F/NotAllWorkAreAvailable{old} | failed=a,b"
                ),
                slot,
            ],
        );
        assert!(!result.completed, "{what}");
        world.bindings.clear();
        world.decisions.clear();
        let row = format!("idx=0 res=r0 | {scheduled}");
        check("without its cluster", &world, &row, &[slot]);
    }
}

#[test]
fn conditions_of_other_types_are_kept() {
    let mut done = World::rolling("0").run(900);
    done.status.conditions.get_or_insert_default().insert(
        0,
        Condition {
            type_: "ClusterResourcePlacementStatusSynced".to_owned(),
            status: "True".to_owned(),
            reason: "StatusSyncSucceeded".to_owned(),
            message: String::new(),
            observed_generation: Some(common::G),
            last_transition_time: Time(at(3)),
        },
    );
    check(
        "StatusSynced",
        &World::rolling("0").chosen("a").previous(&done),
        "idx=0 res=r0 | Sch=T RS=U/RolloutStartedUnknown ClusterResourcePlacementStatusSynced=T",
        &["a idx= | Sch=T RS=U/RolloutStartedUnknown"],
    );
}

#[test]
fn cluster_with_outdated_overrides_counts_as_not_started() {
    let world = World::rolling("0").bound(&format!("a snap=0 {FULFILLED} held"));
    let result = check(
        "held",
        &world,
        "idx=0 res=r0 | Sch=T RS=F/RolloutNotStartedYet",
        &["a idx=0 | Sch=T RS=T ChangePending=T OV=T WS=T AP=T AV=T"],
    );
    let entries = result.status.placement_statuses.unwrap();
    let started = &entries[0].conditions.as_ref().unwrap()[1];
    assert!(
        started
            .message
            .ends_with(windlass_api::conditions::AWAITS_CHANGE),
        "{started:?}"
    );
    assert_ne!(started.reason, "ChangePending");
    assert!(windlass_aggregator::is_change_pending(&entries[0]));
}

#[test]
fn rollout_is_unknown_without_a_latest_snapshot() {
    let mut world = World::rolling("0").bound("a snap=0 RS=T");
    world.latest = None;
    check(
        "none",
        &world,
        "idx= res= | Sch=T RS=U/RolloutStartedUnknown",
        &["a idx=0 | Sch=T RS=T OV=U/OverriddenPending"],
    );
}

#[test]
fn message_counts_all_clusters_and_names_the_first_three() {
    let mut world = World::rolling("1");
    for name in ["e", "d", "c", "b", "a"] {
        world = world.bound(&format!("{name} snap=0 {FULFILLED}"));
    }
    let conditions = world.run(1).status.conditions.unwrap_or_default();
    assert_eq!(
        conditions[1].message,
        "The rollout has not started yet on 5 clusters: a, b, c and 2 more"
    );
}
