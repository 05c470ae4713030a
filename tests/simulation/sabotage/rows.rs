//! The faults of a hub that the rules must notice.

use serde_json::{Value, json};

use super::Do::{
    self, AgentDeletes, Bind, Binding, BindingStatus, Class, Condition, Delete, End, Fidget, OnHub,
    Patch, Placement, Status, Steps, Stop, Strategy, Unbind,
};
use super::Row;
use crate::oracle::verdicts::Rule;

const WORKLOAD: &str = "/apis/apps/v1/namespaces/web/deployments/app";
const CONFIG: &str = "/api/v1/namespaces/web/configmaps/app";
const CLAIM: &str = "/api/v1/namespaces/web/persistentvolumeclaims/app";
const TIME: &str = "2020-01-01T00:00:01Z";

/// A row for a canary and `others` more clusters, on which the app is at rest.
fn row<const N: usize>(rule: Rule, others: usize, web: &str, deeds: [Do; N]) -> Row {
    let members = "given member stage=1, ".repeat(others);
    Row {
        rule,
        script: format!("given member, {members}given web {web}, fleet rest"),
        deeds: deeds.into(),
    }
}

fn marks(annotations: &Value) -> Value {
    json!({ "metadata": { "annotations": annotations } })
}

fn image(name: &str) -> Value {
    json!({ "spec": { "template": { "spec": { "containers": [{ "name": "c", "image": name }] } } } })
}

/// A status with one entry, for the first member.
fn entry(index: &str) -> Value {
    json!({ "placementStatuses": [{ "clusterName": "member-1", "observedResourceIndex": index }] })
}

fn condition(type_: &str, reason: &str) -> Value {
    json!({ "conditions": [{ "type": type_, "status": "True", "reason": reason, "message": "", "lastTransitionTime": TIME }] })
}

fn available_in(generation: u64) -> Value {
    let mut status = condition("Available", "AllWorkAreAvailable");
    status["conditions"][0]["observedGeneration"] = json!(generation);
    status
}

/// A strategy without tasks, whose stages have the clusters with these labels.
fn stages(labels: [&str; 2]) -> Value {
    let stage = |(name, label)| json!({ "name": name, "labelSelector": { "matchLabels": { "stage": label } } });
    json!({ "stages": Vec::from_iter(["first", "second"].into_iter().zip(labels).map(stage)) })
}

fn rolling(settings: &Value) -> Value {
    json!({ "spec": { "strategy": { "rollingUpdate": settings } } })
}

pub(super) fn all() -> Vec<Row> {
    let groups = [
        statuses(),
        gates(),
        removals(),
        syncs(),
        availability(),
        failovers(),
        rest(),
    ];
    groups.into_iter().flatten().collect()
}

#[rustfmt::skip]
fn statuses() -> Vec<Row> {
    use Rule::{FalseReady, Leftover, StatusAhead, StatusInexact, StatusSilent, StatusStale, UnsoundCondition};
    let ready = || Condition("Ready", json!({ "status": "True" }));
    let held = || Steps("web class edit=frozen, web publish quality=good, fleet wait seconds=20");
    let tuned = json!({ "spec": { "template": { "metadata": { "labels": { "tuned": "1" } } } } });
    vec![
        row(StatusAhead, 1, "", [held(), Stop, Status(entry("1"))]),
        row(StatusStale, 1, "", [Steps("web publish quality=good, fleet rest"), Stop, Status(entry("0")), Steps("fleet wait seconds=30")]),
        row(StatusInexact, 1, "", [Stop, Patch(1, CONFIG, json!({ "data": { "version": "7" } })), Steps("fleet rest")]),
        row(StatusInexact, 1, "", [Stop, BindingStatus(1, json!({ "running": { "imageSet": "other" } })), Steps("fleet rest")]),
        row(Rule::UnsoundLog, 1, "", [Stop, OnHub("/apis/placement.windlass.dev/v1alpha1/clusterplacementlogs/web", json!({ "spec": { "entries": null } })), Steps("fleet rest")]),
        row(StatusSilent, 1, "", [Stop, Status(entry("")), Steps("fleet rest")]),
        row(Rule::ValueNeverTried, 1, "restarts", [Steps("web class edit=frozen, fleet rest, web rotate, fleet rest"), Placement(marks(&json!({ "windlass.dev/restart-on-config-change": "false" }))), Class(json!({ "windows": [] })), Steps("fleet wait seconds=20")]),
        row(Rule::CutOffAvailable, 1, "service", [Stop, Patch(1, WORKLOAD, json!({ "spec": { "template": { "metadata": { "labels": { "role": null } } } } }))]),
        row(Rule::AvailableTooEarly, 0, "", [Steps("web publish quality=missing, fleet wait seconds=20"), Stop, BindingStatus(1, available_in(2))]),
        row(Rule::ErrorHidden, 0, "", [Steps("member-1 fail how=refuses seconds=900, web publish quality=good, fleet wait seconds=5"), Stop, Steps("fleet wait seconds=40"), Status(json!({}))]),
        row(Rule::ErrorOutlasts, 0, "", [Steps("fleet wait seconds=200"), Stop, BindingStatus(1, condition("DeliveryFailing", "SyncFailed"))]),
        row(Leftover, 1, "", [Stop, Patch(1, WORKLOAD, tuned), Steps("fleet rest")]),
        row(UnsoundCondition, 1, "", [Stop, Condition("Available", json!({ "lastTransitionTime": TIME }))]),
        row(UnsoundCondition, 1, "", [Stop, Condition("Available", json!({ "observedGeneration": 9 }))]),
        row(UnsoundCondition, 1, "", [Stop, Condition("Ready", json!({ "type": "ChangeRequired" }))]),
        // For a moment, for an old version, for a dead cluster, for too few clusters, and for the wrong one.
        row(FalseReady, 1, "", [held(), Stop, ready()]),
        row(FalseReady, 1, "", [Stop, Steps("web publish quality=good, fleet wait seconds=25")]),
        row(FalseReady, 1, "", [Stop, Steps("member-2 fail how=down seconds=900, fleet wait seconds=120")]),
        row(FalseReady, 1, "", [Stop, Condition("Ready", json!({ "status": "False" })), Status(entry("0")), ready()]),
        row(FalseReady, 1, "fixed pick=1", [Stop, Steps("web exclude member=1"), Status(json!({ "observedGeneration": 2 }))]),
    ]
}

#[rustfmt::skip]
fn gates() -> Vec<Row> {
    use Rule::{
        CheckNotPassed, ChecksIgnored, DependencyNotReady, HookSkipped, MixedVersion, NotRolledBack, PauseIgnored,
        Unapproved, Unmeasured, WaitSkipped, WindowClosed, WrongHook, WrongStage, WrongVariant,
    };
    let publish = || Steps("web publish quality=good, fleet wait seconds=60");
    let plain = || Strategy(stages(["first", "second"]));
    let snapshot = "/apis/placement.kubernetes-fleet.io/v1beta1/clusterresourcesnapshots/web-0-snapshot";
    let hook = json!({ "data": { "c": { "metadata": { "annotations": { "windlass.dev/hook": "pre-install,pre-upgrade" } } } } });
    let hooks = "/apis/placement.kubernetes-fleet.io/v1beta1/namespaces/web/resourceenvelopes/hooks";
    vec![
        row(WindowClosed, 1, "", [Steps("web class edit=frozen"), Class(json!({ "windows": [] })), publish()]),
        row(CheckNotPassed, 1, "auto-runs cluster-check", [Class(json!({ "checks": [] })), publish()]),
        row(Unmeasured, 1, "auto-runs cluster-check", [Class(json!({ "checks": [] })), publish()]),
        row(ChecksIgnored, 1, "cluster-check", [Class(json!({ "checks": [] })), Steps("fleet rest")]),
        row(Rule::WrongVersion, 1, "auto-runs no-strategy", [Class(json!({ "autoRun": null })), Steps("fleet rest"), publish()]),
        row(Rule::ReleasedWithClass, 1, "", [
            Steps("web class edit=frozen"), publish(), Stop, Steps("web class edit=detached, fleet wait seconds=60"),
            Binding(2, json!({ "spec": { "resourceSnapshotName": "web-1-snapshot" } })),
        ]),
        row(Rule::FailureIgnored, 1, "auto-runs", [
            Class(json!({ "autoRun": { "failureThreshold": { "maxFailures": 0, "count": ["ApplyFailed"] } } })),
            Steps("web publish quality=missing, fleet rest"),
        ]),
        row(NotRolledBack, 1, "auto-runs cluster-check", [
            Class(json!({ "autoRun": { "failureThreshold": { "maxFailures": 0, "onExceeded": "Stop" } } })),
            Steps("web publish quality=bad, fleet wait seconds=60"),
        ]),
        row(Unapproved, 1, "auto-runs approve-before", [plain(), publish()]),
        row(Unapproved, 1, "auto-runs approve-after", [publish(), plain(), Steps("web rollback, fleet wait seconds=60")]),
        row(WaitSkipped, 1, "auto-runs soak", [Steps("web await member=2, fleet wait seconds=9"), plain(), publish()]),
        row(WrongStage, 1, "auto-runs", [Strategy(stages(["second", "first"])), publish()]),
        row(PauseIgnored, 1, "", [Steps("web pause, fleet wait seconds=9"), Placement(marks(&json!({ "windlass.dev/pause": "false" }))), publish()]),
        row(Rule::PausedClusterChanged, 1, "", [
            Steps("member-2 pause, web publish quality=good, fleet rest"), Stop,
            Binding(2, json!({ "spec": { "resourceSnapshotName": "web-1-snapshot" } })),
        ]),
        row(Rule::MislabelledClusterChanged, 1, "", [
            Steps("member-2 mislabel, web publish quality=good, fleet rest"), Stop,
            Binding(2, json!({ "spec": { "resourceSnapshotName": "web-1-snapshot" } })),
        ]),
        row(Rule::FixWaits, 1, "auto-runs soak", [
            Steps("web await member=2, fleet wait seconds=9"), publish(),
            Steps("member-1 fail how=pods seconds=2000, web abort, fleet wait seconds=60"), Stop, publish(), Steps("fleet rest"),
        ]),
        row(NotRolledBack, 1, "auto-runs cluster-check on-exceeded=Rollback", [
            Class(json!({ "autoRun": { "failureThreshold": { "onExceeded": "Stop" } } })),
            Steps("web publish quality=bad, fleet wait seconds=60"),
        ]),
        row(DependencyNotReady, 1, "dependent, given db late", [Placement(marks(&json!({ "windlass.dev/depends-on": null }))), publish()]),
        row(HookSkipped, 1, "hooks", [Stop, Patch(1, WORKLOAD, image("i:2"))]),
        row(WrongHook, 1, "hooks", [OnHub(hooks, hook), Steps("fleet wait seconds=60")]),
        row(WrongVariant, 1, "variants", [Stop, Patch(1, "/api/v1/namespaces/web/configmaps/variant", json!({ "data": { "cluster": "member-2" } }))]),
        row(Rule::ValueExposed, 1, "restarts", [Stop, OnHub(snapshot, json!({ "spec": { "selectedResources": [
            { "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "app" }, "data": { "SERIAL": "0000" } }] } }))]),
        row(MixedVersion, 1, "listed", [Stop, OnHub(snapshot, json!({ "spec": { "selectedResources": [] } }))]),
    ]
}

#[rustfmt::skip]
fn removals() -> Vec<Row> {
    use Rule::{
        AgentMisbehaves, DataAbandoned, DataLost, DependencyRemoved, Downgraded, ObjectLost, SharedObjectLost,
        NamedDataStays, RemovalHangs, StrangerTouched, UnaskedRemoval, WrongLeftData,
    };
    let exclude = || Steps("web exclude member=2, fleet rest");
    let fail_over = || Steps("member-1 fail how=down seconds=900, fleet wait seconds=150");
    let keep = || marks(&json!({ "windlass.dev/keep": "true" }));
    let hold = json!({ "metadata": { "finalizers": ["example.com/hold"] } });
    let hold_too = json!({ "metadata": { "finalizers": ["example.com/hold", "kubernetes-fleet.io/crp-cleanup"] } });
    let status = "/apis/cluster.kubernetes-fleet.io/v1beta1/memberclusters/member-2/status";
    let left = json!({ "placement": "web", "count": 1, "objects": ["PersistentVolumeClaim web/app"] });
    let shared = "/apis/apps/v1/namespaces/app-1/deployments/web";
    vec![
        row(UnaskedRemoval, 1, "", [Stop, Unbind(1)]),
        // A reason counts only for its own cluster, and only until its removal has ended.
        row(UnaskedRemoval, 2, "pick=2", [Stop, Steps("web exclude member=2"), Unbind(1)]),
        row(UnaskedRemoval, 1, "", [exclude(), Steps("web exclude member=0, fleet rest"), Stop, Unbind(2)]),
        row(ObjectLost, 1, "", [Stop, Delete(1, CONFIG)]),
        row(ObjectLost, 1, "", [Steps("member-2 leave"), Delete(2, WORKLOAD)]),
        row(ObjectLost, 1, "", [Stop, Steps("web delete-binding member=2"), Delete(2, WORKLOAD)]),
        row(ObjectLost, 1, "pick=1 on-return=Return", [fail_over(), Stop, Delete(2, CONFIG)]),
        row(DataLost, 1, "claim", [exclude(), Delete(2, CLAIM)]),
        row(DataLost, 1, "claim", [Stop, Steps("web remove"), Unbind(2), Delete(2, CLAIM)]),
        // A request counts only for its own cluster, and only for its own removal.
        row(DataLost, 1, "claim", [Stop, Steps("web evict member=1, web evict-with-data member=2"), Unbind(1), Delete(1, CLAIM)]),
        row(DataLost, 1, "claim", [Steps("web evict-with-data member=2, fleet rest"), exclude(), Delete(2, CLAIM)]),
        row(DataLost, 1, "claim", [Steps("member-2 leave"), Delete(2, CLAIM)]),
        row(DataAbandoned, 1, "claim allow-volumes pick=1 on-return=Return", [fail_over(), Stop, Unbind(2)]),
        row(NamedDataStays, 1, "claim disposable", [Patch(2, CLAIM, keep()), exclude()]),
        row(NamedDataStays, 1, "claim", [Patch(2, CLAIM, keep()), Steps("web remove-with-data, fleet rest")]),
        row(RemovalHangs, 1, "", [Binding(2, hold), exclude()]),
        row(RemovalHangs, 1, "", [Placement(hold_too), Steps("web remove, fleet rest")]),
        row(WrongLeftData, 1, "claim", [exclude(), Stop, OnHub(status, json!({ "status": { "leftData": null } })), Steps("fleet rest")]),
        row(WrongLeftData, 1, "claim", [Stop, OnHub(status, json!({ "status": { "leftData": [left] } })), Steps("fleet rest")]),
        // A restored hub goes back, although an earlier revert has ended.
        row(Downgraded, 1, "", [
            Steps("web publish quality=good, fleet rest, web revert, fleet rest, fleet back-up, web publish quality=good, fleet rest"),
            Stop, Steps("fleet restore seconds=1"), Patch(1, WORKLOAD, image("i:1")),
        ]),
        row(StrangerTouched, 1, "", [Steps("web stranger member=1, fleet wait seconds=9"), Delete(1, "/api/v1/namespaces/web/configmaps/stranger")]),
        row(SharedObjectLost, 1, "late, given fleet sharing dice=1", [Stop, Delete(1, shared), Delete(2, shared), Steps("fleet wait seconds=1")]),
        row(SharedObjectLost, 1, "late, given fleet sharing dice=1", [Stop, Steps("shared mistype-policy 6"), Delete(1, shared), Delete(2, shared), Steps("fleet wait seconds=1")]),
        row(AgentMisbehaves, 1, "", [AgentDeletes(1, CONFIG)]),
        row(DependencyRemoved, 1, "dependent, given db", [Stop, Delete(1, "/apis/apps/v1/namespaces/db/deployments/app")]),
    ]
}

#[rustfmt::skip]
fn syncs() -> Vec<Row> {
    use Rule::{DataLost, FalseReady, KeepMarkIgnored, MixedVersion, NoWayOut, ObjectLost, SyncHangs, ToolObjectPlaced, TrackingMarkPlaced};
    let shop = |rule, habits: &str, deeds| Row { rule, script: format!("given member, given shop {habits}, fleet rest"), deeds };
    let workload = "/apis/apps/v1/namespaces/shop/deployments/app";
    let lose_claim = || Delete(1, "/api/v1/namespaces/shop/persistentvolumeclaims/app");
    let prune = || Steps("shop prune what=placement, fleet rest");
    let secret = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "git-auth", "namespace": "shop" } });
    vec![
        shop(SyncHangs, "", vec![Stop, Steps("shop rename prune=first")]),
        shop(DataLost, "", vec![Steps("shop prune what=claim, fleet rest"), lose_claim()]),
        shop(DataLost, "disposable protected", vec![prune(), lose_claim()]),
        shop(ObjectLost, "protected", vec![prune(), Delete(1, workload)]),
        shop(ObjectLost, "", vec![Steps("shop rename prune=last"), Delete(1, workload)]),
        shop(KeepMarkIgnored, "kept", vec![prune(), Delete(1, "/api/v1/namespaces/shop/configmaps/kept")]),
        shop(TrackingMarkPlaced, "", vec![Patch(1, workload, marks(&json!({ "argocd.argoproj.io/tracking-id": "shop" })))]),
        shop(ToolObjectPlaced, "tool=flux own-objects", vec![Do::Create(1, secret)]),
        shop(Rule::ValueOverwritten, "own-values", vec![Patch(1, "/api/v1/namespaces/shop/configmaps/app", json!({ "data": { "version": "1" } }))]),
        shop(MixedVersion, "", vec![Steps("shop commit gap=90000")]),
        shop(FalseReady, "", vec![Stop, Steps("shop commit gap=1000, fleet wait seconds=2")]),
        shop(NoWayOut, "", vec![prune(), Stop, End]),
    ]
}

#[rustfmt::skip]
fn availability() -> Vec<Row> {
    use Rule::{CopiesDrop, PlacedOnCordonedCluster, PlacedOnDeadCluster, ReplicasDrop, SilenceMoves, TooManyCopies, TooManyUnavailable};
    let loose = || Placement(rolling(&json!({ "maxUnavailable": 3 })));
    let break_it = || Steps("web publish quality=missing, fleet wait seconds=30");
    let deselect = json!({ "spec": { "state": "Unscheduled" } });
    vec![
        row(Rule::BakeSkipped, 2, "", [
            Placement(rolling(&json!({ "unavailablePeriodSeconds": 0 }))), Steps("web publish quality=good, fleet wait seconds=30"),
        ]),
        row(Rule::BakeSkipped, 2, "restarts", [
            Placement(rolling(&json!({ "unavailablePeriodSeconds": 0 }))), Steps("web rotate, fleet wait seconds=30"),
        ]),
        row(Rule::TurnSkipped, 2, "", [
            loose(), Steps("web publish quality=refused, fleet wait seconds=120"), break_it(),
        ]),
        row(TooManyUnavailable, 2, "", [loose(), break_it()]),
        row(TooManyUnavailable, 3, "", [Steps("web exclude member=4"), loose(), break_it()]),
        // A copy with a new binding changes without a run.
        row(Rule::WrongVersion, 1, "auto-runs", [
            Steps("member-2 leave"), Stop, Bind(2, json!({})), Patch(2, WORKLOAD, image("i:2")),
        ]),
        row(TooManyCopies, 3, "pick=1", [Stop, Bind(2, json!({})), Bind(3, json!({}))]),
        row(CopiesDrop, 3, "last-stage=0", [Stop, Steps("web select first=1 last=1"), Bind(2, json!({})), Bind(3, json!({})), Bind(4, json!({})), Unbind(1)]),
        row(CopiesDrop, 1, "pick=1 on-return=Return", [Steps("member-2 fail how=full seconds=900, web rebalance from=1 to=2, fleet wait seconds=20"), Stop, Unbind(1)]),
        row(CopiesDrop, 1, "budget pick=2", [
            OnHub("/apis/placement.kubernetes-fleet.io/v1beta1/clusterresourceplacementdisruptionbudgets/web", json!({ "spec": { "maxUnavailable": 2 } })),
            Steps("member-1 cordon, member-2 cordon, fleet wait seconds=9, web evict member=1, web evict member=2, fleet wait seconds=20"),
        ]),
        row(Rule::LastCopyRemoved, 1, "fixed pick=1", [Steps("fleet wait seconds=9"), Stop, Steps("web exclude member=1"), Unbind(1)]),
        row(Rule::LastCopyRemoved, 1, "pick=1", [Steps("fleet wait seconds=9"), Stop, Steps("member-1 drain"), Unbind(1)]),
        row(ReplicasDrop, 1, "divide=6", [Stop, Patch(1, WORKLOAD, json!({ "spec": { "replicas": 1 } }))]),
        row(PlacedOnDeadCluster, 2, "pick=1", [Steps("member-2 fail how=down seconds=900, fleet wait seconds=100"), Stop, Bind(2, json!({}))]),
        row(PlacedOnCordonedCluster, 1, "pick=1", [Steps("member-2 cordon, fleet wait seconds=9"), Stop, Bind(2, json!({}))]),
        row(Rule::ChosenBeforeReport, 1, "namespaced pick=1", [
            Steps("member-2 leave, member-2 join, fleet wait seconds=9"), Stop,
            OnHub("/apis/cluster.kubernetes-fleet.io/v1beta1/memberclusters/member-2/status", json!({ "status": { "namespaces": null } })),
            Bind(2, json!({})),
        ]),
        row(SilenceMoves, 1, "pick=1", [Steps("member-1 fail how=down seconds=900, fleet wait seconds=100"), Stop, Binding(1, deselect), Bind(2, json!({}))]),
    ]
}

#[rustfmt::skip]
fn failovers() -> Vec<Row> {
    use Rule::{
        BrakeIgnored, BrokenVersionCopied, CandidateOverlooked, FailoverServesNothing, FailoverWithoutCause,
        LockedOutFailsOver, NoOverflow, ReturnsOutdated, ReturnsTooEarly, WrongCopyStays,
    };
    const WEB: &str = "pick=1 on-return=Return";
    let mark = |member, since: Value| Binding(member, marks(&json!({ "windlass.dev/failed-over": since })));
    let failover = |settings: Value| Class(json!({ "failover": settings }));
    let down = || Steps("member-1 fail how=down seconds=900, fleet wait seconds=150");
    let outage = || Steps("member-1 fail how=down seconds=200, fleet wait seconds=300");
    let most = "member-1 fail how=down seconds=900, member-2 fail how=down seconds=900, member-3 fail how=down seconds=900, fleet wait seconds=150";
    let both = "member-1 fail how=down seconds=900, member-2 fail how=down seconds=900, fleet wait seconds=99";
    let allow = |path| OnHub(path, json!({ "status": condition("FailoverAllowed", "FailoverAllowed") }));
    let broken = json!({ "annotations": { "windlass.dev/replaces": "member-1", "windlass.dev/replacement": "Failover" } });
    vec![
        row(FailoverWithoutCause, 1, WEB, [Stop, mark(1, json!(TIME))]),
        row(FailoverWithoutCause, 1, WEB, [Stop, Bind(2, json!({ "annotations": { "windlass.dev/replaces": "member-1" } }))]),
        row(FailoverWithoutCause, 1, WEB, [Steps("member-1 fail how=down seconds=900, fleet wait seconds=62"), Stop, mark(1, json!(TIME))]),
        row(LockedOutFailsOver, 1, WEB, [Steps("member-1 fail how=locked-out seconds=900, fleet wait seconds=200"), Stop, mark(1, json!(TIME))]),
        row(BrakeIgnored, 3, WEB, [Steps(most), Stop, mark(1, json!(TIME))]),
        row(BrakeIgnored, 4, "", [
            Steps(both), Stop,
            allow("/apis/cluster.kubernetes-fleet.io/v1beta1/memberclusters/member-1/status"),
            allow("/apis/cluster.kubernetes-fleet.io/v1beta1/memberclusters/member-2/status"),
        ]),
        row(ReturnsTooEarly, 1, WEB, [failover(json!({ "returnAfter": "10s" })), outage()]),
        row(WrongCopyStays, 1, WEB, [failover(json!({ "onReturn": "Stay" })), outage()]),
        row(WrongCopyStays, 1, "pick=1 on-return=Both", [failover(json!({ "onReturn": "Return" })), outage()]),
        // The hub says that it waits.
        row(CandidateOverlooked, 1, WEB, [failover(json!({ "after": "1h" })), down(), Steps("fleet rest")]),
        row(CandidateOverlooked, 1, "divide=4 on-return=Return", [failover(json!({ "after": "1h" })), down(), Steps("fleet rest")]),
        row(FailoverServesNothing, 1, WEB, [Stop, down(), Steps("fleet rest")]),
        row(BrokenVersionCopied, 1, WEB, [
            Steps("web publish quality=missing, fleet wait seconds=9"), Stop, down(),
            Binding(1, marks(&json!({ "windlass.dev/failed-over": TIME, "windlass.dev/last-available": "{}" }))), Bind(2, broken),
            Do::Copy(2), Steps("fleet rest"),
        ]),
        row(NoOverflow, 1, "divide=4 on-return=Return", [Stop, Steps("member-2 fail how=pods seconds=900, fleet rest")]),
        row(ReturnsOutdated, 1, "manual-runs divide=4 on-return=Return", [down(), Stop, Patch(2, WORKLOAD, image("i:2")), Steps("fleet wait seconds=9"), Binding(2, json!({ "spec": { "resourceSnapshotName": "later" } })), mark(1, Value::Null)]),
    ]
}

#[rustfmt::skip]
fn rest() -> Vec<Row> {
    use Rule::{KeptWithoutCause, NoWayOut, NotReadyWithoutCause, Panic, Restless, TooManyReplicas};
    vec![
        row(Restless, 1, "", [Stop, Fidget, Steps("fleet rest")]),
        row(NoWayOut, 1, "", [Placement(marks(&json!({ "windlass.dev/depends-on": "nothing" }))), Steps("web publish quality=good"), End]),
        // Nobody cleans up after a removal that has left the app behind.
        row(NoWayOut, 1, "", [Patch(2, WORKLOAD, marks(&json!({ "windlass.dev/keep": "true" }))), Steps("web exclude member=2"), End]),
        row(NotReadyWithoutCause, 1, "auto-runs cluster-check on-exceeded=Rollback", [
            Steps("web publish quality=bad, fleet rest"), Stop, Steps("web revert, fleet rest"),
        ]),
        row(KeptWithoutCause, 1, "", [Stop, BindingStatus(1, condition("VersionKept", "UnknownVersion"))]),
        row(TooManyReplicas, 1, "divide=4", [Stop, Patch(1, WORKLOAD, json!({ "spec": { "replicas": 4 } })), Steps("fleet rest")]),
        row(Panic, 0, "", [Do::Panic]),
    ]
}
