//! An agent of the earlier release under this hub.

use windlass_tests::metrics::unwritten_bytes;
use windlass_tests::{Fleet, eventually, programs};

use super::app::{App, ROLLING};
use super::{MEMBERS, PULLED, earlier_fleet, rest, upgrade};

pub fn earlier_agent_places_changes_repairs_and_removes() {
    let mut fleet = earlier_fleet("agent");
    let old = App::new(&fleet, "old")
        .deploy("")
        .tag("a")
        .place("", ROLLING);
    old.wait_for("Ready", "ResourceAvailable");
    upgrade(&mut fleet, &[]);
    let reasons = "{.status.agentStatus[*].conditions[*].reason}";
    let reasons = fleet.get("hub", &format!("cluster {PULLED}"), reasons);
    assert!(
        reasons.contains("InternalMemberClusterHealthy"),
        "this is not the earlier agent: {reasons}"
    );

    App::new(&fleet, "new")
        .deploy("")
        .tag("a")
        .place("", ROLLING);
    for name in ["old", "new"] {
        let app = App::named(&fleet, name);
        app.runs_versions("1a 1a 1a");
        app.wait_for("Ready", "ResourceAvailable");
        let work = format!("work {name}-work -n fleet-member-{PULLED}");
        assert_ne!(fleet.get("hub", &work, "{.status.report}"), "");

        app.push("2").tag("b").runs_versions("2b 2b 2b");
        eventually("the status has the new version", || {
            let indexes = "{.status.placementStatuses[*].observedResourceIndex}";
            fleet.get("hub", &format!("crp {name}"), indexes) == "1 1 1"
        });

        let patch = r#"{"data":{"version":"edited"}}"#;
        fleet.kubectl(
            PULLED,
            &format!("patch configmap app -n {name} --type merge -p {patch}"),
        );
        app.runs_versions("2b 2b 2b");
        fleet.kubectl(PULLED, &format!("delete deploy web -n {name}"));
        app.runs_replicas("6 6 6");

        fleet.kubectl("hub", &format!("delete deploy web -n {name}"));
        app.runs_replicas("- - -");
        app.wait_for("Ready", "ResourceAvailable");

        fleet.kubectl("hub", &format!("delete crp {name}"));
        eventually("the placement has left no trace", || {
            [
                fleet.get("hub", &format!("crp {name}"), "{.metadata.name}"),
                fleet.get("hub", &work, "{.metadata.name}"),
                fleet.get(
                    PULLED,
                    &format!("appliedwork {name}-work"),
                    "{.metadata.name}",
                ),
                fleet.get(PULLED, &format!("namespace {name}"), "{.metadata.name}"),
            ]
            .iter()
            .all(String::is_empty)
        });
    }
    rest(&fleet);
}

pub fn earlier_agent_keeps_its_version_while_the_next_has_hooks() {
    let mut fleet = earlier_fleet("hooks");
    let strategy = "strategy: {rollingUpdate: {maxUnavailable: 3, unavailablePeriodSeconds: 0}}";
    App::new(&fleet, "app")
        .place("", strategy)
        .wait_for("Ready", "ResourceAvailable");
    upgrade(&mut fleet, &[]);

    let app = App::named(&fleet, "app");
    fleet.apply(
        "hub",
        "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceEnvelope, metadata: {name: hook, namespace: app},
          data: {job: {apiVersion: batch/v1, kind: Job,
            metadata: {name: migrate, namespace: app, annotations: {windlass.dev/hook: pre-upgrade}},
            spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: 'app:2'}]}}}}}}",
    );
    app.push("2").runs_versions("2 1 2");
    eventually("the status says why", || {
        let entries = fleet.get("hub", "crp app", "{.status.placementStatuses}");
        entries.contains("which the agent of cluster member-2 can't run")
    });
    assert_eq!(app.read(&MEMBERS, "job migrate", "{.kind}"), "Job - Job");

    fleet.kubectl("hub", "delete resourceenvelope hook -n app");
    app.runs_versions("2 2 2");
    app.wait_for("Ready", "ResourceAvailable");
}

pub fn value_that_needs_a_restart_waits_for_the_upgrade_of_the_agent() {
    let mut fleet = earlier_fleet("restarts");
    upgrade(&mut fleet, &[]);
    let strategy = "strategy: {rollingUpdate: {maxUnavailable: 3, unavailablePeriodSeconds: 0}}";
    let app = App::new(&fleet, "app").place("", strategy);
    fleet.kubectl(
        "hub",
        "annotate crp app windlass.dev/restart-on-config-change=true",
    );
    let web = windlass_tests::place::deployment("web", "replicas: 1,", "");
    let web = web.replace(
        "name: c,",
        "name: c, envFrom: [{configMapRef: {name: app}}],",
    );
    fleet.apply("hub", &web.replace("$NS", "app"));
    app.runs_replicas("1 1 1");

    app.push("2");
    eventually("the status says why", || {
        let entries = fleet.get("hub", "crp app", "{.status.placementStatuses}");
        entries.contains("which the agent of cluster member-2 can't restart")
    });
    app.runs_versions("2 1 2");

    fleet.kill_agent(PULLED);
    fleet.start_agent(PULLED);
    App::named(&fleet, "app").runs_versions("2 2 2");
    eventually("the workload restarts", || {
        let template = fleet.get(PULLED, "deploy web -n app", "{.spec.template}");
        template.contains("windlass.dev/config-restart")
    });
}

/// Creates an app with a ConfigMap of that many bytes.
fn large_app<'a>(fleet: &'a Fleet, name: &'a str, bytes: usize) -> App<'a> {
    let app = App::new(fleet, name);
    let (head, text) = (format!("name: large, namespace: {name}"), "x".repeat(bytes));
    let config =
        format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{{head}}}, data: {{a: {text}}}}}");
    fleet.apply("hub", &config);
    app
}

pub fn plain_works_of_an_earlier_agent_are_expected_at_their_full_size() {
    const BYTES: usize = 100_000;
    let mut fleet = earlier_fleet("expected");
    upgrade(&mut fleet, &[]);
    large_app(&fleet, "app", BYTES).place("", "strategy: {type: External}");
    eventually("only the cluster with an agent counts", || {
        (BYTES..BYTES * 11 / 10).contains(&unwritten_bytes(&fleet.metrics()))
    });
}

pub fn large_app_is_packed_only_if_hub_and_agent_are_of_this_release() {
    let mut fleet = earlier_fleet("packs");
    let strategy = "strategy: {rollingUpdate: {maxUnavailable: 3, unavailablePeriodSeconds: 0}}";
    large_app(&fleet, "app", 40_000)
        .place("", strategy)
        .wait_for("Ready", "ResourceAvailable");
    let uid = |fleet: &Fleet| fleet.get(PULLED, "configmap large -n app", "{.metadata.uid}");
    let before = uid(&fleet);
    upgrade(&mut fleet, &[]);
    App::named(&fleet, "app").push("2").runs_versions("2 2 2");
    assert!(!has_packs(&fleet));

    start_agent_that_reads_packs(&mut fleet);
    rest(&fleet);
    assert!(!has_packs(&fleet), "an upgrade alone writes no Work");
    App::named(&fleet, "app").push("3").runs_versions("3 3 3");
    assert!(has_packs(&fleet));

    fleet.use_binary(programs::earlier_binary());
    fleet.start_agent(PULLED);
    eventually("the earlier agent has plain Works again", || {
        !has_packs(&fleet)
    });
    App::named(&fleet, "app").push("4").runs_versions("4 4 4");

    fleet.use_binary(windlass_tests::binary());
    start_agent_that_reads_packs(&mut fleet);
    App::named(&fleet, "app").push("5").runs_versions("5 5 5");
    assert!(has_packs(&fleet));
    fleet.kill_hub();
    fleet.use_binary(programs::earlier_binary());
    fleet.start_hub();
    eventually("the earlier hub has written plain Works", || {
        !has_packs(&fleet)
    });
    App::named(&fleet, "app").push("6").runs_versions("6 6 6");
    assert_eq!(uid(&fleet), before);
}

fn start_agent_that_reads_packs(fleet: &mut Fleet) {
    fleet.start_agent(PULLED);
    eventually("the hub knows the new agent", || {
        let path = "{.status.agentStatus[*].conditions[*].reason}";
        let reasons = fleet.get("hub", &format!("cluster {PULLED}"), path);
        // An earlier agent leaves ReadsPacks in place, and replaces the other reason.
        reasons.contains("ReadsPacks") && reasons.contains("WindlassAgentHealthy")
    });
}

fn has_packs(fleet: &Fleet) -> bool {
    let packs = format!("works -n fleet-member-{PULLED} -l windlass.dev/packed");
    !fleet
        .get("hub", &packs, "{.items[*].metadata.name}")
        .is_empty()
}
