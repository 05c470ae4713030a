//! Apps at rest, from each kind of source.

use windlass_api::gitops::FLUX_NAME;
use windlass_tests::place::{self, NAMESPACE};
use windlass_tests::upgrades::{App, KUBEFLEET, MEMBERS, PULLED, ROLLING, Shop, apply};
use windlass_tests::{Fleet, eventually, manifests};

use super::rollouts::ON_MEMBERS;
use super::{Feature, Release, Story};
use crate::retention::app::shows_left_data;

const SECRET: &str = "{apiVersion: v1, kind: Secret, metadata: {name: db, namespace: $NS}, data: {password: dGVzdA==}}";
const PASSWORDS: &str = "dGVzdA== dGVzdA== dGVzdA==";
const SERVICE: &str = "{apiVersion: v1, kind: Service, metadata: {name: web, namespace: $NS},
    spec: {selector: {app: web}, ports: [{port: 80}]}}";
const HOOK: &str = "{apiVersion: batch/v1, kind: Job,
    metadata: {name: migrate, namespace: $NS, annotations: {windlass.dev/hook: 'pre-install,pre-upgrade'}},
    spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: 'app:1'}]}}}}";
const CLAIM: &str = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: data},
    spec: {accessModes: [ReadWriteOnce], storageClassName: '', resources: {requests: {storage: 1Gi}}}}";

pub(super) const STORIES: [Story; 7] = [
    Story {
        needs: Feature::Placements,
        record: web_gets_two_versions,
        holds: |fleet| App::named(fleet, "web").runs_versions("2a 2a 2a"),
        go_on: web_goes_back_changes_and_is_removed,
    },
    Story {
        needs: Feature::Placements,
        record: tenant_places_its_app,
        holds: |fleet| App::named(fleet, "tenant").runs_versions("1 1 1"),
        go_on: tenant_changes_and_removes_its_app,
    },
    Story {
        needs: Feature::Placements,
        record: |fleet| {
            ["1", "2"]
                .into_iter()
                .for_each(|it| Shop(fleet).install(it));
        },
        holds: |fleet| App::named(fleet, "shop").runs_versions("2 2 2"),
        go_on: addon_goes_back_and_is_removed,
    },
    Story {
        needs: Feature::Folders,
        record: |fleet| {
            ["1", "2"]
                .into_iter()
                .for_each(|it| place_folder(fleet, it));
        },
        holds: |fleet| has_secret(App::named(fleet, "folder"), "2 2 2"),
        go_on: |fleet| folder_changes_and_goes_back(fleet, "folder", place_folder),
    },
    Story {
        needs: Feature::SecretsFromTheHub,
        record: folder_selects_a_secret,
        holds: |fleet| has_secret(App::named(fleet, "sealed"), "2 2 2"),
        go_on: |fleet| folder_changes_and_goes_back(fleet, "sealed", place_sealed),
    },
    Story {
        needs: Feature::Folders,
        record: |fleet| place_large(fleet, "1"),
        holds: large_app_has_its_packs_and_its_hook,
        go_on: large_app_runs_its_hook_again,
    },
    Story {
        needs: Feature::Retention,
        record: version_drops_a_claim,
        holds: claims_are_retained,
        go_on: claims_are_taken_back,
    },
];

/// Each member gets its apps in the intended way.
pub(super) fn clusters_hold(fleet: &Fleet, release: Release) {
    let has_works = |member: &str| {
        let works = format!("works -n fleet-member-{member}");
        !fleet.get("hub", &works, "{.items[*].kind}").is_empty()
    };
    let has_agent = release.has(Feature::Agent);
    assert_eq!(MEMBERS.map(has_works), [false, has_agent, true]);
    let has_report = |member: &str| {
        let work = format!("work web-work -n fleet-member-{member}");
        !fleet.get("hub", &work, "{.status.report}").is_empty()
    };
    assert_eq!([PULLED, KUBEFLEET].map(has_report), [has_agent, false]);
}

pub(super) fn addon_holds(fleet: &Fleet, release: Release) {
    Shop(fleet).is_ready();
    let generated = fleet.get("hub", "addon shop", "{.status.generatedValues}");
    assert_eq!(
        generated.contains("db"),
        release.has(Feature::GeneratedValues)
    );
}

/// Its objects have the marks of a GitOps tool, which some releases have placed, too.
fn web_gets_two_versions(fleet: &Fleet) {
    let app = App::new(fleet, "web").deploy("").tag("a");
    let objects = place::App::new(fleet, "web").text(&[SECRET, SERVICE]);
    fleet.apply("hub", &objects);
    for what in ["ns web", "cm app -n web"] {
        fleet.kubectl("hub", &format!("label {what} {FLUX_NAME}=shop"));
    }
    app.place("", &format!("{ON_MEMBERS}, {ROLLING}"));
    app.runs_versions("1a 1a 1a");
    app.is_available();
    app.push("2").runs_versions("2a 2a 2a");
}

fn web_goes_back_changes_and_is_removed(fleet: &Fleet) {
    let app = App::named(fleet, "web");
    app.command("rollback web").runs_versions("1a 1a 1a");
    app.command("run retry web");
    app.command("resume web").runs_versions("2a 2a 2a");
    app.push("3").tag("b").runs_versions("3b 3b 3b");
    app.wait_for("Ready", "ResourceAvailable");
    fleet.kubectl("hub", "delete service web -n web");
    app.has("service web", "{.kind}", "- - -");
    app.remove();
}

fn tenant_places_its_app(fleet: &Fleet) {
    for member in MEMBERS {
        fleet.apply(member, &manifests::namespace("tenant"));
    }
    App::new(fleet, "tenant");
    let selector = manifests::selector("ConfigMap", "app");
    let spec = format!("resourceSelectors: [{selector}], {ON_MEMBERS}, {ROLLING}");
    let metadata = "name: tenant, namespace: tenant";
    apply(fleet, "ResourcePlacement", metadata, &spec);
}

fn tenant_changes_and_removes_its_app(fleet: &Fleet) {
    let app = App::named(fleet, "tenant");
    app.push("2").runs_versions("2 2 2");
    fleet.kubectl("hub", "delete rp tenant -n tenant");
    app.runs_versions("- - -");
}

fn addon_goes_back_and_is_removed(fleet: &Fleet) {
    let (app, passwords) = (App::named(fleet, "shop"), Shop(fleet).passwords());
    app.command("rollback addon/shop").runs_versions("1 1 1");
    assert_eq!(Shop(fleet).passwords(), passwords);
    app.command("run retry addon/shop");
    app.command("resume addon/shop").runs_versions("2 2 2");
    fleet.kubectl("hub", "delete addon shop");
    app.runs_versions("- - -");
    assert_eq!(Shop(fleet).passwords(), "- - -");
}

fn place_folder(fleet: &Fleet, version: &str) {
    let (config, web) = (
        manifests::versioned("folder", version),
        place::deployment("web", "replicas: 1,", ""),
    );
    let clusters = format!("--cluster-names {}", MEMBERS.join(","));
    place::App::new(fleet, "folder").place(&[&config, &web, SECRET, SERVICE], &clusters);
}

fn folder_selects_a_secret(fleet: &Fleet) {
    let objects = place::App::new(fleet, "sealed").text(&[NAMESPACE, SECRET]);
    fleet.apply("hub", &objects);
    place_sealed(fleet, "1");
    place_sealed(fleet, "2");
}

fn place_sealed(fleet: &Fleet, version: &str) {
    let placement = manifests::Placement::new("sealed")
        .select(&manifests::selector("Secret", "db"))
        .on(&MEMBERS);
    let config = manifests::versioned("sealed", version);
    place::App::new(fleet, "sealed").place(&[&config, &placement.yaml()], "");
}

fn has_secret(app: App, versions: &str) {
    app.runs_versions(versions);
    app.has("secret db", "{.data.password}", PASSWORDS);
}

fn folder_changes_and_goes_back(fleet: &Fleet, name: &str, place: fn(&Fleet, &str)) {
    let app = App::named(fleet, name);
    place(fleet, "3");
    has_secret(app, "3 3 3");
    has_secret(app.command(&format!("rollback {name}")), "2 2 2");
    app.remove();
}

/// KubeFleet's agent runs no hooks.
fn place_large(fleet: &Fleet, version: &str) {
    let (config, large) = (
        manifests::versioned("large", version),
        place::config_map("large", &"x".repeat(21_000)),
    );
    let clusters = format!("--cluster-names member-1,{PULLED}");
    place::App::new(fleet, "large").place(&[&config, &large, HOOK], &clusters);
}

fn large_app_has_its_packs_and_its_hook(fleet: &Fleet) {
    App::named(fleet, "large").has("job migrate", "{.status.succeeded}", "1 1 -");
    let packs = format!("works -n fleet-member-{PULLED} -l windlass.dev/packed");
    assert_ne!(fleet.get("hub", &packs, "{.items[*].kind}"), "");
}

fn large_app_runs_its_hook_again(fleet: &Fleet) {
    let app = App::named(fleet, "large");
    let jobs =
        || [&MEMBERS[..1], &[PULLED]].map(|on| app.read(on, "job migrate", "{.metadata.uid}"));
    let before = jobs();
    place_large(fleet, "2");
    app.runs_versions("2 2 -");
    assert!(jobs().iter().all(|uid| !before.contains(uid)));
    app.remove();
}

fn write_envelope(fleet: &Fleet, data: &str) {
    let head = "apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceEnvelope";
    let other = place::config_map("other", "1").replace("$NS", "data");
    fleet.apply(
        "hub",
        &format!(
            "{{{head}, metadata: {{name: data, namespace: data}}, data: {{other: {other}, {data}}}}}"
        ),
    );
}

fn version_drops_a_claim(fleet: &Fleet) {
    let app = App::new(fleet, "data");
    write_envelope(fleet, &format!("claim: {CLAIM}"));
    app.place("", &format!("{ON_MEMBERS}, {ROLLING}"));
    app.has("pvc data", "{.metadata.name}", "data data data");
    for member in MEMBERS {
        for patch in [
            r#"-p {"spec":{"volumeName":"disk"}}"#,
            r#"--subresource=status -p {"status":{"phase":"Bound"}}"#,
        ] {
            let command = format!("patch pvc data -n data --type=merge {patch}");
            fleet.kubectl(member, &command);
        }
    }
    app.is_available();
    write_envelope(fleet, "");
}

fn claims_are_retained(fleet: &Fleet) {
    eventually("the placement reports the claims", || {
        windlass_tests::condition(fleet, "data", "DataRetained", "status") == "True"
    });
    let path = "{.metadata.name}{.metadata.deletionTimestamp}";
    App::named(fleet, "data").has("pvc data", path, "data data data");
}

fn claims_are_taken_back(fleet: &Fleet) {
    let app = App::named(fleet, "data");
    let uids = app.read(&MEMBERS, "pvc data", "{.metadata.uid}");
    let are_shown = |objects| MEMBERS.map(|it| shows_left_data(fleet, it, "data", objects));
    are_shown("PersistentVolumeClaim data/data");
    // With KubeFleet's agent, the claim keeps its last manifest.
    let marks = app.read(&MEMBERS[..2], "pvc data", "{.metadata.annotations}");
    assert!(!marks.contains("retained-since"), "{marks}");
    write_envelope(fleet, &format!("claim: {CLAIM}"));
    are_shown("");
    app.has("pvc data", "{.metadata.uid}", &uids);
}
