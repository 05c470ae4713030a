//! Commits that rename a placement, and their previews.

use serde_json::json;
use windlass_api::gitops::ARGO_CD_TRACKING_ID;
use windlass_tests::flux::Kustomization;
use windlass_tests::place::{App, NAMESPACE, config_map, deployment, has_all};
use windlass_tests::programs::documents;
use windlass_tests::{Fleet, eventually, manifests, time};

use super::{MEMBERS, exists};

/// It would show that a removal has taken the app for deleted.
const FAREWELL: &str = "{apiVersion: batch/v1, kind: Job,
    metadata: {name: farewell, namespace: $NS, annotations: {windlass.dev/hook: pre-delete}},
    spec: {suspend: true, template: {spec: {restartPolicy: Never, containers: [{name: c, image: 'example/app:1'}]}}}}";

/// The output of `--print` for a version of the app.
fn printed(app: App<'_>, name: &str, version: &str, flags: &str) -> String {
    let pod = if version == "broken" {
        "nodeSelector: {disk: none},"
    } else {
        ""
    };
    let quick = "--set spec.strategy.rollingUpdate.unavailablePeriodSeconds=1";
    let web = deployment("web", "", pod).replace("app:1", &format!("app:{version}"));
    app.write(&[
        NAMESPACE,
        &web,
        &config_map(&format!("v{version}"), ""),
        FAREWELL,
    ]);
    app.run(&format!(
        "windlass place {name} -f $NS.yaml --print {quick} {flags} 2>/dev/null"
    ))
    .unwrap()
}

/// Applies manifests as Argo CD does, and prunes nothing.
fn apply_tracked(fleet: &Fleet, application: &str, text: &str) {
    // Creation times have whole seconds.
    let second = time::now().as_second();
    eventually("a second begins", || time::now().as_second() > second);
    for mut object in documents(text) {
        let [kind, name] =
            [&object["kind"], &object["metadata"]["name"]].map(|it| it.as_str().unwrap());
        let id = format!("{application}:/{kind}:/{name}");
        object["metadata"]["annotations"][ARGO_CD_TRACKING_ID] = json!(id);
        fleet.apply("hub", &object.to_string());
    }
}

/// Applies manifests as an Argo CD that tracks by this label.
fn apply_labelled(app: App<'_>, label: &str, text: &str) {
    for mut object in documents(text) {
        object["metadata"]["labels"][label] = json!(app.name);
        let apply = "apply --server-side --field-manager=argocd-controller -f -";
        app.fleet
            .try_kubectl("hub", apply, Some(&object.to_string()))
            .unwrap();
    }
}

fn of_web(app: App<'_>, path: &str) -> [String; 2] {
    MEMBERS.map(|it| app.on(it, "deploy web", path))
}

const UID: &str = "{.metadata.uid}";
const IMAGE: &str = "{.spec.template.spec.containers[0].image}";

fn delete(app: App<'_>) {
    let what = format!("crp {}", app.name);
    app.kubectl("hub", &format!("delete {what} --wait=false"));
    eventually(&format!("{what} is gone"), || {
        !exists(app.fleet, "hub", &what)
    });
}

pub(super) fn renamed_placement_gets_ready_before_the_old_one_is_pruned(fleet: &Fleet) {
    let protected = r#"--set 'metadata.annotations["windlass.dev/deletion-protection"]=true'"#;
    for (name, version, flags) in [
        ("same", "1", ""),
        ("edited", "2", ""),
        ("shielded", "2", protected),
    ] {
        let renamed = format!("{name}-prod");
        let (old, new) = (App::new(fleet, name), App::new(fleet, &renamed));
        apply_tracked(fleet, name, &printed(old, name, "1", flags));
        old.wait();
        let before = of_web(old, UID);
        apply_tracked(fleet, name, &printed(old, &renamed, version, flags));
        new.wait();
        assert!(
            of_web(old, IMAGE).iter().all(|it| it.ends_with(version)),
            "{name}"
        );
        old.says("another placement also places");
        delete(old);
        new.wait();
        assert_eq!(of_web(old, UID), before, "{name}");
        assert_eq!(old.on(MEMBERS[0], "job farewell", UID), "", "{name}");
        assert_eq!(
            old.on(MEMBERS[0], "cm v1", UID).is_empty(),
            name == "edited",
            "{name}"
        );
    }
}

pub(super) fn second_placement_takes_nothing_and_a_bad_rename_stops_and_can_be_taken_back(
    fleet: &Fleet,
) {
    let [old, rival, new] = ["undone", "undone-rival", "undone-prod"].map(|it| App::new(fleet, it));
    apply_tracked(fleet, "undone", &printed(old, old.name, "1", ""));
    old.wait();
    let state = || [of_web(old, UID), of_web(old, IMAGE)];
    let before = state();
    for (application, flags) in [("other", ""), ("undone", "--clusters env=prod")] {
        apply_tracked(fleet, application, &printed(old, rival.name, "2", flags));
        rival.says("another placement also places");
        assert_eq!(state(), before);
        delete(rival);
    }

    apply_tracked(fleet, "undone", &printed(old, new.name, "broken", ""));
    let broken = || {
        of_web(old, IMAGE)
            .iter()
            .filter(|it| it.ends_with("broken"))
            .count()
    };
    eventually("the rollout begins", || broken() > 0);
    new.run("windlass wait $NS --timeout 3s").unwrap_err();
    assert_eq!(broken(), 1, "{}", new.status());
    delete(new);
    eventually("the old version is back", || state() == before);
    old.wait();
}

pub(super) fn preview_of_a_printed_rename_warns_in_every_format(fleet: &Fleet) {
    let app = App::new(fleet, "warned");
    apply_tracked(fleet, "warned", &printed(app, "warned", "1", ""));
    app.wait();
    std::fs::write(app.file(), printed(app, "warned-prod", "2", "")).unwrap();
    for format in ["table", "json", "yaml", "name", "markdown"] {
        let text = app.run(&format!("windlass plan -f $NS.yaml --prune -o {format}"));
        has_all(
            &text.unwrap(),
            &["no longer have ClusterResourcePlacement warned."],
        );
    }
    let text = app.run("windlass plan -f $NS.yaml").unwrap();
    assert!(!text.contains("no longer have"), "{text}");
}

pub(super) fn preview_ignores_tracking_marks_and_names_what_the_same_tool_would_prune(
    fleet: &Fleet,
) {
    let addon = "{apiVersion: addons.windlass.dev/v1alpha1, kind: Addon, metadata: {name: $NS-chart},
        spec: {chart: {repository: none, name: a, version: 1.0.0}, namespace: $NS-chart, placement: {inline: {}}}}";
    for name in ["by-argo", "by-flux"] {
        let app = App::new(fleet, name);
        let (placement, web) = (manifests::placement(name, ""), deployment("web", "", ""));
        let all = app.text(&[NAMESPACE, &web, &config_map("a", "1"), &placement, addon]);
        match name {
            "by-argo" => apply_tracked(fleet, name, &all),
            _ => Kustomization::new("hub", name).sync(fleet, &all).unwrap(),
        }
        app.wait();
        app.write(&[NAMESPACE, &web, &config_map("a", "1")]);
        assert_eq!(
            app.run("windlass plan -f $NS.yaml").unwrap(),
            "No placement would change.\n"
        );
        app.write(&[NAMESPACE, &web, &config_map("a", "2")]);
        let text = app.run("windlass plan -f $NS.yaml --prune").unwrap();
        let missing =
            format!("no longer have Addon {name}-chart, ClusterResourcePlacement {name}.");
        has_all(&text, &["change ConfigMap", &missing]);
        for hidden in [
            "change Deployment",
            "change Namespace",
            "argoproj",
            "fluxcd",
        ] {
            assert!(!text.contains(hidden), "{text}");
        }
    }
}

pub(super) fn preview_knows_tracking_by_label_and_a_rename_without_the_apps_files(fleet: &Fleet) {
    for (name, label) in [
        ("by-label", "app.kubernetes.io/instance"),
        ("by-own-label", "argocd.argoproj.io/instance"),
    ] {
        let app = App::new(fleet, name);
        let (placement, settings) = (manifests::placement(name, ""), config_map("a", "1"));
        let other = manifests::placement(&format!("{name}-other"), "");
        apply_labelled(
            app,
            label,
            &app.text(&[NAMESPACE, &settings, &placement, &other]),
        );
        app.wait();
        app.write(&[NAMESPACE, &settings]);
        let text = app.run("windlass plan -f $NS.yaml").unwrap();
        assert_eq!(text, "No placement would change.\n");

        let mut renamed = documents(&placement).remove(0);
        renamed["metadata"]["name"] = json!(format!("{name}-prod"));
        for (kept, suffix) in [(placement, "-other"), (renamed.to_string(), "")] {
            app.write(&[NAMESPACE, &kept]);
            let text = app.run("windlass plan -f $NS.yaml --prune").unwrap();
            let missing = format!("no longer have ClusterResourcePlacement {name}{suffix}.");
            has_all(&text, &[&missing]);
        }
    }
}
