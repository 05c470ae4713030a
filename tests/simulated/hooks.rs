//! Hooks of any placement. A comment names the report in another project that a scenario comes from.

mod app;
mod meeting;

use std::collections::BTreeSet;

use serde_json::json;
use windlass_tests::deaths::{Deaths, Mortal, MortalAgent};
use windlass_tests::pages::run;
use windlass_tests::{Fleet, Group, condition, eventually, fleets, is_pull, scenarios};

use self::app::{App, MEMBER, core, deployment, job, slow, temporary, with};
use crate::retention::app::{bind, claim};

const BEFORE: &str = "pre-install,pre-upgrade";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { || fleets::in_virtual_time::joined("hooks", &[MEMBER]);
        each_event_runs_only_its_own_hooks,
        nothing_changes_until_the_pre_hooks_have_succeeded_in_order,
        failed_pre_hook_keeps_the_version_until_it_is_deleted,
        pre_hook_with_an_invalid_ignore_rule_holds_its_version,
        status_says_if_a_pre_hook_keeps_an_unfinished_version,
        newer_version_waits_for_a_running_hook,
        post_hook_decides_about_availability_and_pruning,
        helpers_stay_until_all_hooks_have_succeeded,
        permanent_hook_is_never_created_again,
        takeover_is_an_upgrade,
        pod_runs_until_its_phase_ends_it,
        pod_that_never_starts_does_not_hold_the_next_version,
        refused_object_does_not_turn_the_next_upgrade_into_an_install,
        mistyped_event_places_nothing,
        pre_delete_hook_runs_before_the_workload_goes,
        failed_pre_delete_hook_holds_the_removal_until_it_is_skipped,
        hand_over_runs_no_pre_delete_hook,
        tools_deletion_runs_pre_delete_hooks_only_without_data,
        refused_takeover_runs_no_pre_delete_hook,
        meeting::timeout_names_the_hook_that_hangs,
        meeting::what_a_hook_writes_is_no_drift_and_holds_no_removal,
        meeting::placement_that_returns_during_its_removal_runs_its_hooks_again,
        meeting::abandon_and_report_diff_run_no_hook,
        meeting::hook_that_applies_a_placed_crd_starts_no_fight,
        meeting::failed_hook_counts_at_once_for_a_failure_threshold,
        meeting::plan_lists_the_hooks_of_an_install,
    };
    let crashes = scenarios! { || fleets::with_crds("hooks-crashes", 1);
        each_hook_runs_once_although_its_process_crashes,
    };
    let kubefleet = scenarios! { || fleets::in_virtual_time::joined("hooks-kubefleet", &[]);
        meeting::kubefleets_agent_gets_no_hooks_and_keeps_generated_values,
    };
    vec![list.build(), crashes.build(), kubefleet.build()]
}

/// argo-cd#6456 and #7536.
fn each_event_runs_only_its_own_hooks(fleet: &Fleet) {
    let app = App(fleet, "events");
    let events = [
        "pre-install",
        "post-install",
        "pre-upgrade",
        "post-upgrade",
        "pre-rollback",
        "post-rollback",
    ];
    let send = |image: &str| {
        let mut objects = Vec::from(events.map(|it| job(it, it, image)));
        objects.push(deployment(image));
        app.send(&objects);
    };
    let images = || events.map(|it| app.image(&format!("job {it}")));
    send("app:1");
    app.ready("app:1");
    assert_eq!(images(), ["app:1", "app:1", "", "", "", ""]);
    send("app:2");
    app.ready("app:2");
    assert_eq!(images(), ["app:1", "app:1", "app:2", "app:2", "", ""]);

    let uid = app.uid("job pre-upgrade");
    fleet.kubectl(MEMBER, "delete deployment web -n events");
    app.ready("app:2");
    assert_eq!(app.uid("job pre-upgrade"), uid, "a repair is no event");

    drop(run(fleet, "windlass rollback events"));
    app.started("post-rollback", "app:1");
    assert_eq!(app.image("deployment web"), "app:1");
    assert_eq!(
        images(),
        ["app:1", "app:1", "app:2", "app:2", "app:1", "app:1"]
    );
}

/// No status, metric or event calls the running hook a failure.
fn assert_is_progress(app: App<'_>) {
    let App(fleet, name) = app;
    assert_eq!(
        fleet.condition(&format!("crp {name}"), "Ready", "reason"),
        "Progressing"
    );
    let metrics = fleet.http("/metrics").unwrap();
    let failing = metrics
        .lines()
        .find(|it| it.starts_with("windlass_failing") && it.contains(&format!("\"{name}\"")));
    assert_eq!(failing, None);
    let path = r#"{.items[?(@.type=="Warning")].regarding.name}"#;
    let warned = fleet.get("hub", "events.events.k8s.io -A", path);
    assert!(warned.split(' ').all(|it| it != name), "{warned}");
}

/// argo-cd#15968.
fn nothing_changes_until_the_pre_hooks_have_succeeded_in_order(fleet: &Fleet) {
    let app = App(fleet, "order");
    for (before, image) in [("", "app:1"), ("app:1", "app:2")] {
        let first = with(slow(job("z", BEFORE, image)), "hook-weight", "-5");
        app.send(&[deployment(image), slow(job("a", BEFORE, image)), first]);
        app.started("z", image);
        app.says("hook Job order/z");
        assert_is_progress(app);
        assert_eq!(
            [app.image("job a"), app.image("deployment web")],
            [before; 2]
        );
        app.finish("z");
        app.started("a", image);
        app.says("hook Job order/a");
        assert_eq!(
            [app.hooks("reason"), app.image("deployment web")],
            ["HookRunning", before]
        );
        app.finish("a");
        app.ready(image);
    }
}

fn failed_pre_hook_keeps_the_version_until_it_is_deleted(fleet: &Fleet) {
    let app = App(fleet, "failed");
    app.send(&[deployment("app:1"), job("migrate", BEFORE, "app:1")]);
    app.ready("app:1");
    let hook = with(
        slow(job("migrate", BEFORE, "app:2")),
        "hook-delete-policy",
        "hook-failed",
    );
    app.send(&[deployment("app:2"), hook]);
    app.started("migrate", "app:2");
    app.fail("migrate");
    app.says("The pre-upgrade hook Job failed/migrate has failed");
    let index = fleet.get(
        "hub",
        "crp failed",
        "{.status.placementStatuses[0].observedResourceIndex}",
    );
    assert_eq!(
        [app.hooks("reason"), app.image("deployment web"), index],
        ["HookFailed", "app:1", "0"]
    );

    let failed = app.uid("job migrate");
    fleet.kubectl(MEMBER, "delete job migrate -n failed --wait=false");
    eventually("the hook runs again", || {
        ![String::new(), failed.clone()].contains(&app.uid("job migrate"))
    });
    app.finish("migrate");
    app.ready("app:2");
}

fn pre_hook_with_an_invalid_ignore_rule_holds_its_version(fleet: &Fleet) {
    let app = App(fleet, "rule");
    let send = |image: &str, pointer: &str| {
        app.send(&[
            deployment(image),
            with(job("migrate", BEFORE, image), "ignore-fields", pointer),
        ]);
    };
    send("app:1", "/spec/suspend");
    app.ready("app:1");
    send("app:2", "spec.suspend");
    app.says("The pre-upgrade hook Job rule/migrate has failed");
    app.says("use JSON pointers");
    assert_eq!(app.image("deployment web"), "app:1");
    send("app:2", "/spec/suspend");
    app.ready("app:2");
    assert_eq!(app.image("job migrate"), "app:2");
}

fn status_says_if_a_pre_hook_keeps_an_unfinished_version(fleet: &Fleet) {
    let app = App(fleet, "half");
    let entry = |field: &str| {
        fleet.get(
            "hub",
            "crp half",
            &format!("{{.status.placementStatuses[0].{field}}}"),
        )
    };
    let hook = |image: &str| slow(job("migrate", BEFORE, image));
    app.send(&[deployment("app:0"), job("migrate", BEFORE, "app:0")]);
    app.ready("app:0");
    let unknown =
        json!({"apiVersion": "example.com/v1", "kind": "Monitor", "metadata": {"name": "web"}});
    app.send(&[deployment("app:1"), hook("app:1"), unknown]);
    app.says("hook Job half/migrate");
    assert!(!entry("conditions").contains("did not finish"));
    app.started("migrate", "app:1");
    app.finish("migrate");
    eventually("a part is applied", || {
        entry("observedResourceIndex") == "1"
    });

    app.send(&[deployment("app:2"), hook("app:2")]);
    app.started("migrate", "app:2");
    let note = "The delivery of version 1 did not finish";
    app.says(note);
    eventually("the entry says so, too", || {
        entry("conditions").contains(note)
    });
    assert_eq!(entry("observedResourceIndex"), "1");
    app.finish("migrate");
    app.ready("app:2");
    assert!(!entry("conditions").contains(note));
}

fn newer_version_waits_for_a_running_hook(fleet: &Fleet) {
    let app = App(fleet, "newer");
    app.send(&[deployment("app:1"), slow(job("old", BEFORE, "app:1"))]);
    app.started("old", "app:1");
    app.send(&[deployment("app:2"), job("new", BEFORE, "app:2")]);
    app.says("hook Job newer/old of the earlier version");
    assert_eq!(app.uid("job new"), "");
    app.finish("old");
    app.ready("app:2");
}

/// terraform-provider-helm#683: Pods may wait for a post hook, so it doesn't wait for them.
fn post_hook_decides_about_availability_and_pruning(fleet: &Fleet) {
    let app = App(fleet, "post");
    app.send(&[
        deployment("app:1"),
        core("ConfigMap", "old"),
        job("fill", "post-install", "app:1"),
    ]);
    app.ready("app:1");
    app.send(&[
        deployment("app:2"),
        slow(job("fill", "post-upgrade", "app:2")),
    ]);
    app.started("fill", "app:2");
    app.says("post-upgrade hook Job post/fill");
    assert_is_progress(app);
    assert_eq!(app.image("deployment web"), "app:2");
    assert_ne!(condition(fleet, "post", "Available", "status"), "True");
    assert_ne!(app.uid("configmap old"), "");
    app.finish("fill");
    app.ready("app:2");
    eventually("the dropped object is pruned", || {
        app.uid("configmap old").is_empty()
    });
}

/// argo-cd#4031 and #21055.
fn helpers_stay_until_all_hooks_have_succeeded(fleet: &Fleet) {
    let app = App(fleet, "helpers");
    let mut hook = slow(job("a", BEFORE, "app:1"));
    hook["spec"]["ttlSecondsAfterFinished"] = json!(0);
    let account = temporary(with(core("ServiceAccount", "z"), "hook", BEFORE));
    app.send(&[deployment("app:1"), hook, account]);
    app.started("a", "app:1");
    assert_ne!(app.uid("serviceaccount z"), "");
    assert_eq!(app.get("job a", "{.spec.ttlSecondsAfterFinished}"), "");
    app.finish("a");
    app.ready("app:1");
    eventually("the hooks are deleted", || {
        app.uid("job a").is_empty() && app.uid("serviceaccount z").is_empty()
    });
    assert!(app.is_ready("app:1"));
}

/// helm#9590.
fn permanent_hook_is_never_created_again(fleet: &Fleet) {
    let app = App(fleet, "permanent");
    let uids = ["app:1", "app:2"].map(|image| {
        let mut settings = with(core("ConfigMap", "db"), "hook", "pre-install");
        settings["data"] = json!({"image": image});
        app.send(&[
            deployment(image),
            with(settings, "hook-delete-policy", "before-hook-creation"),
        ]);
        app.ready(image);
        assert_eq!(app.get("configmap db", "{.data.image}"), image);
        app.uid("configmap db")
    });
    assert_eq!(uids[0], uids[1]);
    fleet.kubectl(MEMBER, "delete configmap db -n permanent");
    eventually("it is repaired", || !app.uid("configmap db").is_empty());
}

fn takeover_is_an_upgrade(fleet: &Fleet) {
    let app = App(fleet, "takeover");
    let mut running = deployment("app:1");
    running["metadata"]["namespace"] = json!("takeover");
    fleet.apply(
        MEMBER,
        &format!("{}\n---\n{running}", core("Namespace", "takeover")),
    );
    app.write(&[
        deployment("app:2"),
        job("init", "pre-install", "app:2"),
        job("migrate", "pre-upgrade", "app:2"),
    ]);
    let strategy = json!({"rollingUpdate": {"unavailablePeriodSeconds": 0}, "applyStrategy": {"whenToTakeOver": "Always"}});
    app.place_with(app.1, &json!({"strategy": strategy}));
    app.ready("app:2");
    assert_eq!(
        [app.image("job init"), app.image("job migrate")],
        ["", "app:2"]
    );
}

/// Sends a version whose hook is a Pod that stays pending, and waits for that Pod.
fn send_pod(app: App<'_>, image: &str) {
    let mut pod = with(core("Pod", "check"), "hook", BEFORE);
    pod["spec"] = job("", "", image)["spec"]["template"]["spec"].take();
    pod["spec"]["schedulerName"] = json!("none");
    app.send(&[deployment(image), pod]);
    eventually("the Pod exists", || {
        app.get("pod check", "{.spec.containers[0].image}") == image
    });
}

fn pod_that_never_starts_does_not_hold_the_next_version(fleet: &Fleet) {
    let app = App(fleet, "pending");
    send_pod(app, "typo:1");
    app.says("hook Pod pending/check: it has not started");
    send_pod(app, "app:1");
}

fn refused_object_does_not_turn_the_next_upgrade_into_an_install(fleet: &Fleet) {
    let app = App(fleet, "partly");
    let unknown =
        json!({"apiVersion": "example.com/v1", "kind": "Monitor", "metadata": {"name": "web"}});
    for image in ["app:1", "app:2"] {
        let hook = job("migrate", "pre-upgrade", image);
        app.send(&[deployment(image), hook, unknown.clone()]);
        eventually("the Deployment is applied", || {
            app.image("deployment web") == image && app.hooks("reason") == "HooksSucceeded"
        });
    }
    assert_eq!(app.image("job migrate"), "app:2");
}

/// The hook would never finish, so the removal shows that it did not run.
fn refused_takeover_runs_no_pre_delete_hook(fleet: &Fleet) {
    let app = App(fleet, "foreign");
    let mut running = deployment("app:1");
    running["metadata"]["namespace"] = json!(app.1);
    fleet.apply(
        MEMBER,
        &format!("{}\n---\n{running}", core("Namespace", app.1)),
    );
    let hook = slow(job("clean", "pre-delete", "app:2"));
    app.write(&[deployment("app:2"), core("ConfigMap", "new"), hook]);
    app.place_with(
        app.1,
        &json!({"strategy": {"applyStrategy": {"whenToTakeOver": "Never"}}}),
    );
    eventually("the takeover is refused", || {
        condition(fleet, app.1, "Applied", "status") == "False"
            && !app.uid("configmap new").is_empty()
    });
    app.delete(app.1);
    app.gone(app.1);
    assert_eq!(
        [app.image("deployment web"), app.uid("job clean")],
        ["app:1", ""]
    );
}

fn pod_runs_until_its_phase_ends_it(fleet: &Fleet) {
    let app = App(fleet, "pod");
    let run = |image: &str, phase: &str| {
        send_pod(app, image);
        assert_ne!(app.image("deployment web"), image);
        let patch = json!({"status": {"phase": phase}});
        fleet.kubectl(
            MEMBER,
            &format!("patch pod check -n pod --subresource=status --type=merge -p {patch}"),
        );
    };
    run("app:1", "Succeeded");
    app.ready("app:1");
    run("app:2", "Failed");
    app.says("The pre-upgrade hook Pod pod/check has failed");
    assert_eq!(app.image("deployment web"), "app:1");
    run("app:3", "Succeeded");
    app.ready("app:3");
}

fn mistyped_event_places_nothing(fleet: &Fleet) {
    let app = App(fleet, "typo");
    app.send(&[deployment("app:1"), job("migrate", "pre-instal", "app:1")]);
    app.says("unknown event");
    assert_eq!(app.uid("job migrate") + &app.uid("deployment web"), "");
}

fn with_delete_hook<'a>(fleet: &'a Fleet, name: &'a str) -> App<'a> {
    let app = App(fleet, name);
    let account = with(core("ServiceAccount", "clean"), "hook", "pre-delete");
    app.send(&[
        deployment("app:1"),
        account,
        slow(job("clean", "pre-delete", "app:1")),
    ]);
    app.ready("app:1");
    assert_eq!(app.uid("job clean") + &app.uid("serviceaccount clean"), "");
    app
}

/// kyverno#8390 and argo-cd#18355.
fn pre_delete_hook_runs_before_the_workload_goes(fleet: &Fleet) {
    let app = with_delete_hook(fleet, "removed");
    app.delete("removed");
    app.started("clean", "app:1");
    assert_eq!(app.image("deployment web"), "app:1");
    assert_ne!(app.uid("serviceaccount clean"), "");
    app.finish("clean");
    app.gone("removed");
    assert_eq!(app.uid("deployment web") + &app.uid("job clean"), "");
}

fn failed_pre_delete_hook_holds_the_removal_until_it_is_skipped(fleet: &Fleet) {
    let app = with_delete_hook(fleet, "held");
    app.delete("held");
    app.started("clean", "app:1");
    app.fail("clean");
    app.says("pre-delete hook Job held/clean has failed");
    assert_eq!(app.image("deployment web"), "app:1");
    fleet.kubectl(
        "hub",
        "annotate crp held windlass.dev/skip-delete-hooks=true",
    );
    app.gone("held");
    assert_eq!(app.uid("deployment web"), "");
}

/// Charts use such hooks to delete the claims of their StatefulSets.
fn tools_deletion_runs_pre_delete_hooks_only_without_data(fleet: &Fleet) {
    let [stateful, stateless] = ["stateful", "stateless"].map(|it| with_delete_hook(fleet, it));
    fleet.apply(MEMBER, &claim("stateful", "data-web-0").to_string());
    let data = bind(fleet, "stateful", "data-web-0");
    for app in [stateful, stateless] {
        let manage = format!(
            "annotate crp {} a=b --field-manager=argocd-controller",
            app.1
        );
        fleet.kubectl("hub", &manage);
        app.delete(app.1);
    }
    stateless.started("clean", "app:1");
    stateless.finish("clean");
    stateless.gone("stateless");
    stateful.gone("stateful");
    assert_eq!(stateful.uid("pvc data-web-0"), data);
}

/// The hook would never finish, so the removal shows that it did not run.
fn hand_over_runs_no_pre_delete_hook(fleet: &Fleet) {
    let app = with_delete_hook(fleet, "renamed");
    let uid = app.uid("deployment web");
    app.place("successor");
    App(fleet, "successor").says("renamed");
    app.delete("renamed");
    app.gone("renamed");
    drop(run(fleet, "windlass wait successor --timeout 1m"));
    assert_eq!(
        [app.uid("deployment web"), app.uid("job clean")],
        [uid, String::new()]
    );
}

/// Installs and upgrades an app while `survive` restarts a process that crashes at its writes.
fn install_and_upgrade(app: App<'_>, survive: &mut dyn FnMut(&mut dyn FnMut() -> bool)) {
    let mut runs = BTreeSet::new();
    for image in ["app:1", "app:2"] {
        app.send(&[
            deployment(image),
            job("a", BEFORE, image),
            job("b", "post-install,post-upgrade", image),
            temporary(job("c", BEFORE, image)),
        ]);
        survive(&mut || {
            let is_changed = app.image("deployment web") == image;
            let hook = app.get(
                "job a",
                "{.spec.template.spec.containers[0].image} {.status.succeeded}",
            );
            assert!(!is_changed || hook == format!("{image} 1"), "{hook}");
            runs.extend(
                [app.uid("job a"), app.uid("job b")]
                    .into_iter()
                    .filter(|it| !it.is_empty()),
            );
            app.is_ready(image) && app.image("job b") == image && app.uid("job c").is_empty()
        });
    }
    runs.extend([app.uid("job a"), app.uid("job b")]);
    assert_eq!(runs.len(), 4, "{}", app.1);
}

fn each_hook_runs_once_although_its_process_crashes(fleet: &mut Fleet) {
    let deaths = Deaths {
        mode: "after",
        first: 1,
        next: 3,
    };
    fleet.start_hub();
    fleets::join(fleet, &[MEMBER]);
    if is_pull() {
        let mut agent = MortalAgent::start(fleet, MEMBER, deaths);
        install_and_upgrade(App(fleet, "app"), &mut |holds| {
            agent.survive("it is ready", holds);
        });
        assert!(agent.paths().len() > 3);
    } else {
        fleet.kill_hub();
        let mut hub = Mortal::start(fleet, deaths);
        install_and_upgrade(App(fleet, "app"), &mut |holds| {
            hub.survive("it is ready", holds);
        });
        assert!(hub.count() > 3);
    }
}
