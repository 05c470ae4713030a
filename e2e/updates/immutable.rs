//! Objects are recreated when an immutable field changes, whatever words the API server has for that.

use serde_json::Value;
use windlass_tests::place::{App, deployment};
use windlass_tests::{Fleet, eventually};

use super::MEMBER;

/// One object of each built-in kind that has an immutable field and holds no data. `<A|B>` is that field's value in two
/// versions. Jobs have their own rules, and the suite `jobs`.
const KINDS: &str = include_str!("immutable.yaml");

fn version(second: bool) -> String {
    let mut parts = KINDS.split('<');
    let mut text = parts.next().unwrap().to_owned();
    for part in parts {
        let (choice, rest) = part.split_once('>').unwrap();
        let (one, two) = choice.split_once('|').unwrap();
        text = text + if second { two } else { one } + rest;
    }
    text
}

pub(super) fn every_built_in_kind_is_recreated(fleet: &Fleet) {
    let app = App::new(fleet, "kinds");
    let served = fleet.kubectl(MEMBER, "api-versions");
    let of_this_release = |text: &str| {
        let is_served = |it: &&str| {
            served
                .lines()
                .any(|version| it.contains(&format!("apiVersion: {version},")))
        };
        Vec::from_iter(text.split("\n---\n").filter(is_served)).join("\n---\n")
    };
    let uids = || {
        let all: Value = serde_json::from_str(&fleet.kubectl(
            MEMBER,
            &format!("get -f {} -o json --ignore-not-found", app.file().display()),
        ))
        .unwrap();
        let items = all["items"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|it| it["kind"] != "Namespace");
        Vec::from_iter(items.map(|it| {
            (
                format!("{} {}", it["kind"], it["metadata"]["name"]),
                it["metadata"]["uid"].clone(),
            )
        }))
    };
    app.place(&[&of_this_release(&version(false))], "");
    let before = uids();
    assert!(before.len() > 20, "{before:?}");
    // The test's clusters lack the controller that removes this finalizer.
    let release =
        r#"patch volumeattributesclass kinds --type=merge -p {"metadata":{"finalizers":null}}"#;
    if before
        .iter()
        .any(|it| it.0.contains("VolumeAttributesClass"))
    {
        fleet.kubectl(MEMBER, release);
    }
    app.place(&[&of_this_release(&version(true))], "--allow-recreate");
    let after = uids();
    assert_eq!(after.len(), before.len());
    let same = Vec::from_iter(after.iter().filter(|it| before.contains(it)));
    assert!(same.is_empty(), "{same:?}");
}

pub(super) fn object_with_data_or_an_invalid_successor_stays(fleet: &Fleet) {
    let app = App::new(fleet, "precious");
    let claim = |mode: &str| {
        format!("{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: data, namespace: $NS}},
        spec: {{accessModes: [{mode}], resources: {{requests: {{storage: 1Gi}}}}}}}}")
    };
    let web = deployment("web", "", "");
    let uids = || ["pvc data", "deploy web"].map(|it| app.on(MEMBER, it, "{.metadata.uid}"));
    app.place(&[&claim("ReadWriteOnce"), &web], "--allow-recreate");
    let before = uids();
    // The selector no longer matches the template.
    let invalid = web.replace("matchLabels: {app: web}", "matchLabels: {app: other}");
    app.place(&[&claim("ReadWriteMany"), &invalid], "--no-wait");
    app.says("never deletes a PersistentVolumeClaim");
    app.says("does not match template");
    assert_eq!(uids(), before);
}

pub(super) fn storage_class_follows_its_replacement_on_the_hub(fleet: &Fleet) {
    let class = |type_: &str| {
        format!(
            "{{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {{name: disks}}, provisioner: example.com, parameters: {{type: {type_}}}}}"
        )
    };
    fleet.apply("hub", &class("slow"));
    fleet.apply("hub", "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterResourcePlacement, metadata: {name: disks},
        spec: {resourceSelectors: [{group: storage.k8s.io, version: v1, kind: StorageClass, name: disks}]}}");
    App::new(fleet, "disks").wait();
    fleet
        .try_kubectl("hub", "replace --force -f -", Some(&class("fast")))
        .unwrap();
    eventually("the cluster has the new class", || {
        fleet.get(MEMBER, "storageclass disks", "{.parameters.type}") == "fast"
    });
}
