//! The keep marks and tracking marks of Argo CD and Flux (docs/reference/gitops-marks.md).

use windlass_api::gitops::{
    ARGO_CD_SYNC_OPTIONS, ARGO_CD_TRACKING_ID, FLUX_NAME, FLUX_PRUNE, LASTING_FLAG,
};
use windlass_tests::flux::Kustomization;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use crate::deletions::agent::{Fixture, set_up_as};
use crate::deletions::app::{
    CLUSTER, GROUP, app, applied, claim, config, delete, deployment, is_deleted, namespace, place,
    placement, reports, uid, uids, whole,
};
use crate::moving::{assert_has, cli};
use crate::retention::app::{MEMBER, appears, is_ready};

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { || -> Fleet { fleets::in_virtual_time::joined("tool-marks", &[MEMBER]) };
        keep_marks_outlive_the_placement,
        tracking_marks_stay_on_the_hub_and_make_no_version,
        members_flux_prunes_nothing_after_a_takeover,
        returned_marks_are_reported_until_the_next_version_or_the_release,
        a_version_that_never_completes_does_not_fight,
        a_shared_namespace_gets_no_tracking_marks,
        plan_and_status_warn_of_marks_that_flux_removes,
    };
    let kubefleet = scenarios! { || set_up_as("tool-marks-agent");
        kubefleets_agent_gets_keep_marks_and_no_tracking_marks,
    };
    vec![list.build(), kubefleet.build()]
}

fn has_tracking_marks(fleet: &Fleet, what: &str, namespace: &str) -> bool {
    let object = fleet.kubectl(MEMBER, &format!("get {what} -n {namespace} -o json"));
    windlass_api::gitops::has_tracking_marks(&serde_json::from_str(&object).unwrap())
}

fn assert_untracked(fleet: &Fleet, name: &str) {
    for what in [&format!("ns {name}"), "cm c", "deploy web"] {
        assert!(!has_tracking_marks(fleet, what, name), "{what}");
    }
}

fn track_by_argo_cd(fleet: &Fleet, cluster: &str, what: &str) {
    let mark = format!("{ARGO_CD_TRACKING_ID}=shop --field-manager=argocd-controller");
    fleet.kubectl(cluster, &format!("annotate {what} {mark}"));
}

fn stateless(name: &str) -> String {
    [namespace(name), config(name, "c"), deployment(name, "web")].concat()
}

fn with_strategy(name: &str, apply: &str) -> String {
    let spec = format!("{CLUSTER}, strategy: {{applyStrategy: {{{apply}}}}}");
    placement(name, name, "NamespaceWithResources", &spec)
}

fn keep_marks_outlive_the_placement(fleet: &Fleet) {
    for (name, cluster, verb, key, value) in [
        (
            "argo",
            "hub",
            "annotate",
            ARGO_CD_SYNC_OPTIONS,
            "Replace=true,Delete=false",
        ),
        ("flux", "hub", "annotate", FLUX_PRUNE, "Disabled"),
        ("label", "hub", "label", FLUX_PRUNE, "disabled"),
        ("local", MEMBER, "label", FLUX_PRUNE, "disabled"),
    ] {
        let before = place(fleet, name);
        fleet.kubectl(cluster, &format!("{verb} pvc data -n {name} {key}={value}"));
        delete(fleet, name);
        is_deleted(fleet, "cm c", name);
        assert_eq!(
            uids(fleet, name),
            [before[0].as_str(), "", before[2].as_str(), ""],
            "{name}"
        );
    }
}

fn tracking_marks_stay_on_the_hub_and_make_no_version(fleet: &Fleet) {
    // Only Flux gives the ConfigMap the labels that these patches need.
    let patched = format!(
        "---\n{{apiVersion: {GROUP}, kind: ResourceOverride, metadata: {{name: o, namespace: synced}}, spec: {{
          resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: c}}],
          policy: {{overrideRules: [{{clusterSelector: {{clusterSelectorTerms: []}}, jsonPatchOverrides: [
            {{op: add, path: /metadata/labels/tier, value: gold}},
            {{op: remove, path: /metadata/labels/kustomize.toolkit.fluxcd.io~1name}}]}}]}}}}}}\n"
    );
    let files = stateless("synced") + &patched + &whole("synced", "synced");
    Kustomization::new("hub", "first")
        .sync(fleet, &files)
        .unwrap();
    applied(fleet, "synced");
    assert_untracked(fleet, "synced");
    assert_eq!(
        fleet.get(MEMBER, "cm c -n synced", "{.metadata.labels.tier}"),
        "gold"
    );
    Kustomization::new("hub", "second")
        .sync(fleet, &files)
        .unwrap();
    track_by_argo_cd(fleet, "hub", "deploy web -n synced");
    is_ready(fleet, "synced");
    assert_eq!(
        fleet.get("hub", "crp synced", "{.status.observedResourceIndex}"),
        "0"
    );
}

fn members_flux_prunes_nothing_after_a_takeover(fleet: &Fleet) {
    for (name, apply) in [
        ("always", "whenToTakeOver: Always"),
        (
            "equal",
            "whenToTakeOver: IfNoDiff, whenToApply: IfNotDrifted",
        ),
        ("unforced", "type: ServerSideApply"),
    ] {
        let mut theirs = Kustomization::new(MEMBER, name);
        theirs.sync(fleet, &app(name)).unwrap();
        track_by_argo_cd(fleet, MEMBER, &format!("deploy web -n {name}"));
        let before = uids(fleet, name);
        let files = app(name) + &with_strategy(name, apply);
        Kustomization::new("hub", "always")
            .sync(fleet, &files)
            .unwrap();
        applied(fleet, name);
        assert_untracked(fleet, name);
        theirs.delete(fleet);
        assert_eq!(uids(fleet, name), before, "{name}");
    }
}

fn returned_marks_are_reported_until_the_next_version_or_the_release(fleet: &Fleet) {
    let files = namespace("back") + &config("back", "c");
    let mut theirs = Kustomization::new(MEMBER, "back");
    theirs.sync(fleet, &files).unwrap();
    let strict = with_strategy(
        "back",
        "whenToApply: IfNotDrifted, comparisonOption: FullComparison",
    );
    Kustomization::new("hub", "back")
        .sync(fleet, &(files.clone() + &strict))
        .unwrap();
    applied(fleet, "back");
    let warning = || fleet.condition("crp back", "TrackedOnCluster", "message");
    assert_eq!(warning(), "");
    theirs.sync(fleet, &files).unwrap();
    let named = "ConfigMap back/c, Namespace back (on member-1)";
    eventually("the placement warns", || warning().contains(named));
    is_ready(fleet, "back");
    assert_has(&cli(fleet, "status back"), &["WARNING", named]);
    assert!(has_tracking_marks(fleet, "cm c", "back"));
    fleet.apply("hub", &config("back", "next"));
    eventually("the warning ends", || warning().is_empty());
    assert!(!has_tracking_marks(fleet, "cm c", "back"));
    theirs.sync(fleet, &files).unwrap();
    delete(fleet, "back");
    assert!(!has_tracking_marks(fleet, "cm c", "back"));
    assert!(!has_tracking_marks(fleet, "ns back", "back"));
}

fn a_version_that_never_completes_does_not_fight(fleet: &Fleet) {
    let other_class = claim("stuck", "data").replace("ClassName: a", "ClassName: b");
    fleet.apply(MEMBER, &(stateless("stuck") + &other_class));
    track_by_argo_cd(fleet, MEMBER, "cm c -n stuck");
    fleet.apply(
        "hub",
        &(app("stuck") + &with_strategy("stuck", "whenToTakeOver: IfNoDiff")),
    );
    reports(fleet, "stuck", "already exists and differs");
    assert_untracked(fleet, "stuck");
    track_by_argo_cd(fleet, MEMBER, "cm c -n stuck");
    fleet.wait_for_reason("crp stuck", "TrackedOnCluster", "TrackingMarksFound");
    assert!(has_tracking_marks(fleet, "cm c", "stuck"));
}

fn a_shared_namespace_gets_no_tracking_marks(fleet: &Fleet) {
    let files = stateless("shared") + &placement("owner", "shared", "NamespaceOnly", CLUSTER);
    Kustomization::new("hub", "shared")
        .sync(fleet, &files)
        .unwrap();
    applied(fleet, "owner");
    fleet.apply("hub", &whole("shared", "shared"));
    applied(fleet, "shared");
    assert_untracked(fleet, "shared");
}

fn plan_and_status_warn_of_marks_that_flux_removes(fleet: &Fleet) {
    let (mut flux, files) = (
        Kustomization::new("hub", "warn"),
        app("warn") + &whole("warn", "warn"),
    );
    flux.sync(fleet, &files).unwrap();
    applied(fleet, "warn");
    let data = appears(fleet, "pvc data", "warn");
    fleet.kubectl("hub", "annotate pvc data -n warn windlass.dev/keep=true");
    fleet.kubectl(
        "hub",
        "annotate crp warn windlass.dev/deletion-protection=true",
    );
    fleet.kubectl(
        "hub",
        &format!("annotate cm c -n warn windlass.dev/keep=true {LASTING_FLAG}"),
    );
    let named = "has written: windlass.dev/deletion-protection on ClusterResourcePlacement warn, \
                 windlass.dev/keep on PersistentVolumeClaim warn/data. ";
    for command in ["status warn", "plan warn", "plan warn --delete"] {
        assert_has(&cli(fleet, command), &[named]);
    }
    let mark = "{apiVersion: v1, kind: PersistentVolumeClaim,
        metadata: {name: data, namespace: warn, annotations: {windlass.dev/keep: 'true'}}}";
    let advice = format!("apply --server-side {LASTING_FLAG} -f -");
    fleet.try_kubectl("hub", &advice, Some(mark)).unwrap();
    let status = cli(fleet, "status warn");
    assert!(!status.contains("windlass.dev/keep on"), "{status}");
    flux.sync(fleet, &files).unwrap();
    delete(fleet, "warn");
    is_deleted(fleet, "deploy web", "warn");
    assert_eq!(uid(fleet, "pvc data", "warn"), data);
    assert_ne!(uid(fleet, "cm c", "warn"), "");
}

fn kubefleets_agent_gets_keep_marks_and_no_tracking_marks(Fixture { fleet, .. }: &Fixture) {
    Kustomization::new("hub", "shop")
        .sync(fleet, &app("shop"))
        .unwrap();
    track_by_argo_cd(fleet, "hub", "cm c -n shop");
    fleet.kubectl("hub", &format!("label cm c -n shop {FLUX_PRUNE}=disabled"));
    fleet.apply("hub", &whole("shop", "shop").replace(MEMBER, "agent-1"));
    applied(fleet, "shop");
    let works = fleet.kubectl("hub", "get works -n fleet-member-agent-1 -o json");
    let found = [FLUX_PRUNE, FLUX_NAME, ARGO_CD_TRACKING_ID].map(|it| works.contains(it));
    assert_eq!(found, [true, false, false], "{works}");
}
