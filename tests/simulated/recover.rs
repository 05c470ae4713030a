//! `windlass recover` and `windlass orphans`, after the hub was restored from a backup. Users accept either the hub's
//! or the clusters' version, and adopt or delete orphans. Objects on the members keep their UIDs and generations.

mod mixed;
mod orphan_preview;

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};

use serde_json::Value;
use windlass_tests::manifests::placement;
use windlass_tests::{
    Fleet, Group, condition, eventually, fleets, is_available, is_pull, scenarios,
};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
const APPS: [&str; 4] = ["web", "shop", "lost", "left"];
/// A Secret's value in the later version. No output may show it.
const SECRET: &str = "only-for-the-app";

/// The objects that the placement with this name selects.
fn content(name: &str, value: &str) -> String {
    format!(
        "
{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}, labels: {{team: {name}}}}}}}
---
{{apiVersion: v1, kind: ConfigMap, metadata: {{name: c, namespace: {name}}}, data: {{a: '{value}'}}}}
---
apiVersion: v1
kind: Service
metadata: {{name: s, namespace: {name}}}
spec: {{selector: {{app: s}}, ports: [{{name: http, port: 80}}, {{name: dns, port: 53, protocol: UDP}}]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: d, namespace: {name}}}
spec:
  replicas: 0
  selector: {{matchLabels: {{app: d}}}}
  template:
    metadata: {{labels: {{app: d}}}}
    spec:
      volumes: [{{name: tmp, emptyDir: {{}}}}]
      containers:
      - {{name: main, image: 'app:{value}', args: [serve, '{value}'], env: [{{name: V, value: '{value}'}}],
          volumeMounts: [{{name: tmp, mountPath: /tmp}}]}}
"
    )
}

/// The Secret that the later version adds.
fn addition(name: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Secret, metadata: {{name: new, namespace: {name}}}, stringData: {{word: {SECRET}}}}}"
    )
}

/// UID and generation of everything that is placed on a member in some namespaces.
fn identities(fleet: &Fleet, member: &str, namespaces: &[&str]) -> BTreeMap<String, String> {
    let kinds = "ns,cm,secrets,svc,deploy -A -l windlass.dev/placed=true -o json";
    let all: Value = serde_json::from_str(&fleet.kubectl(member, &format!("get {kinds}"))).unwrap();
    let items = all["items"].as_array().unwrap().iter();
    items
        .filter_map(|item| {
            let meta = &item["metadata"];
            let (name, namespace) = (meta["name"].as_str()?, meta["namespace"].as_str());
            let is_in = namespaces.contains(&namespace.unwrap_or(name));
            let key = format!("{} {}/{name}", item["kind"], namespace.unwrap_or_default());
            is_in.then(|| (key, format!("{} {}", meta["uid"], meta["generation"])))
        })
        .collect()
}

fn value(fleet: &Fleet, plane: &str, namespace: &str) -> String {
    fleet.get(plane, &format!("cm c -n {namespace}"), "{.data.a}")
}

/// The hub starts while a placement is being deleted.
fn restarted_hub_does_not_reapply_a_terminating_placement(fleet: &mut Fleet) {
    fleet.apply("hub", &content("going", "1"));
    let abandon = "strategy: {deleteStrategy: {propagationPolicy: Abandon}}";
    fleet.apply("hub", &placement("going", abandon));
    eventually("it is available", || {
        condition(fleet, "going", "Available", "status") == "True"
    });
    fleet.kill_hub();
    fleet.kubectl(MEMBERS[1], "delete ns going");
    fleet.kubectl("hub", "delete crp going --wait=false");
    fleet.start_hub();
    fleet.kubectl("hub", "wait --for=delete crp/going --timeout=60s");
    let there = |member: &str| fleet.get(member, "ns going", "{.metadata.name}");
    assert_eq!(
        (there(MEMBERS[0]), there(MEMBERS[1])),
        ("going".to_owned(), String::new())
    );
}

/// Deletes all placements, bindings and snapshots from the hub. No hub process may be running.
fn lose_all(fleet: &Fleet) {
    let names = fleet
        .kubectl("hub", "get crp,crb -o name")
        .replace('\n', " ");
    fleet.kubectl("hub", &format!("delete {names} --wait=false"));
    let unhold = r#"--type=merge -p {"metadata":{"finalizers":null}}"#;
    fleet.kubectl("hub", &format!("patch {names} {unhold}"));
    fleet.kubectl("hub", "delete crs,csps --all");
}

fn recover(fleet: &Fleet, args: &str) -> Result<String, String> {
    command(fleet, &format!("recover {args}"))
}

pub(crate) fn command(fleet: &Fleet, args: &str) -> Result<String, String> {
    let hub = fleet.kubeconfig("hub");
    let hub = hub.to_string_lossy();
    let mut all: Vec<&str> = args.split_whitespace().collect();
    all.extend(["--kubeconfig", &hub]);
    let members = fleet.kubeconfig("{cluster}").display().to_string();
    if is_pull() && all[0] != "status" {
        all.extend(["--member-kubeconfig", &members]);
    }
    let said = fleet.windlass(&all);
    let (Ok(text) | Err(text)) = &said;
    eprintln!("$ windlass {args}\n{text}");
    assert!(!text.contains(SECRET), "a value is shown");
    said
}

struct Fixture {
    fleet: Fleet,
    /// The [`identities`] on each member before the hub lost its placements.
    before: [BTreeMap<String, String>; 2],
}

impl Fixture {
    fn assert_unchanged(&self, names: &[&str]) {
        for (member, before) in MEMBERS.iter().zip(&self.before) {
            let now = identities(&self.fleet, member, names);
            assert!(now.len() >= 5 * names.len(), "{now:?}");
            for (object, identity) in &now {
                assert_eq!(before.get(object), Some(identity), "{object} on {member}");
            }
        }
    }
}

impl Deref for Fixture {
    type Target = Fleet;

    fn deref(&self) -> &Fleet {
        &self.fleet
    }
}

impl DerefMut for Fixture {
    fn deref_mut(&mut self) -> &mut Fleet {
        &mut self.fleet
    }
}

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        restarted_hub_does_not_reapply_a_terminating_placement,
        members_keep_their_objects_after_a_hub_restore,
        recover_shows_what_the_hubs_version_would_change after [members_keep_their_objects_after_a_hub_restore],
        recover_accept_hub_delivers_the_hub_version after [members_keep_their_objects_after_a_hub_restore],
        recover_accept_cluster_changes_only_the_hub after [members_keep_their_objects_after_a_hub_restore],
        orphans_are_listed_and_not_deleted_by_mistake after [
            recover_accept_hub_delivers_the_hub_version,
            recover_accept_cluster_changes_only_the_hub,
        ],
        orphans_adopt_recreates_the_placement_without_changing_objects after [members_keep_their_objects_after_a_hub_restore],
        deleting_an_orphan_affects_only_the_named_cluster after [
            recover_accept_hub_delivers_the_hub_version,
            recover_accept_cluster_changes_only_the_hub,
            orphans_adopt_recreates_the_placement_without_changing_objects,
        ],
        changes_reach_the_members_after_the_recovery after [
            recover_accept_hub_delivers_the_hub_version,
            recover_accept_cluster_changes_only_the_hub,
            orphans_adopt_recreates_the_placement_without_changing_objects,
        ],
    };
    vec![list.build(), mixed::tests(), orphan_preview::tests()]
}

fn set_up() -> Fixture {
    Fixture {
        fleet: fleets::in_virtual_time::joined("recover", &MEMBERS),
        before: Default::default(),
    }
}

fn has(fleet: &Fleet, name: &str, wanted: &str) -> bool {
    MEMBERS
        .iter()
        .all(|member| value(fleet, member, name) == wanted)
}

/// The status of the condition `VersionKept` on each binding of a placement.
pub(crate) fn kept(fleet: &Fleet, name: &str) -> String {
    let of_it = format!("crb -l kubernetes-fleet.io/parent-CRP={name}");
    let path = "{.items[*].status.conditions[?(@.type==\"VersionKept\")].status}";
    fleet.get("hub", &of_it, path)
}

fn place_two_versions(fleet: &Fleet) {
    for name in APPS {
        fleet.apply("hub", &content(name, "1"));
        fleet.apply("hub", &placement(name, ""));
    }
    eventually("all is placed", || {
        APPS.iter().all(|name| has(fleet, name, "1"))
    });
    for name in APPS {
        fleet.apply("hub", &content(name, "2"));
        fleet.apply("hub", &addition(name));
    }
    eventually("the later version runs", || {
        let new = |member: &&str, name: &str| {
            let uid = fleet.get(member, &format!("secret new -n {name}"), "{.metadata.uid}");
            !uid.is_empty()
        };
        APPS.iter().all(|name| {
            has(fleet, name, "2")
                && MEMBERS.iter().all(|member| new(member, name))
                && is_available(fleet, name)
        })
    });
}

fn members_keep_their_objects_after_a_hub_restore(fixture: &mut Fixture) {
    let fleet = &mut fixture.fleet;
    place_two_versions(fleet);
    fixture.before = MEMBERS.map(|member| identities(fleet, member, &APPS));

    // Simulate a backup of the first version: two placements are older, and two didn't exist yet.
    fleet.kill_hub();
    lose_all(fleet);
    for name in ["web", "shop"] {
        fleet.apply("hub", &content(name, "1"));
        fleet.kubectl("hub", &format!("delete secret new -n {name}"));
        fleet.apply("hub", &placement(name, ""));
    }
    fleet.kubectl("hub", "delete ns lost left");
    fleet.start_hub();
    eventually("the hub has found out what it does not know", || {
        kept(fleet, "web") == "True True" && kept(fleet, "shop") == "True True"
    });
    fixture.assert_unchanged(&APPS);
    println!(
        "{} writes on the hub after the restore of 2 placements",
        fixture.writes_on_hub()
    );
}

fn recover_shows_what_the_hubs_version_would_change(fleet: &Fleet) {
    let text = recover(fleet, "").unwrap();
    for part in [
        "web         member-1   0   ",
        "What the hub's version changes for shop on member-1, member-2:",
        "changed   ConfigMap shop/c: /data/a\n",
        "released  Secret shop/new",
        "--accept cluster",
    ] {
        assert!(text.contains(part), "{part}");
    }
    let status = command(fleet, "status web").unwrap();
    assert!(status.contains("windlass recover web"), "{status}");
}

fn recover_accept_hub_delivers_the_hub_version(fleet: &Fleet) {
    recover(fleet, "web --accept hub").unwrap();
    assert!(has(fleet, "web", "1"), "the hub's version is delivered");
    let secret = |member| fleet.get(member, "secret new -n web", "{.metadata.ownerReferences}");
    assert_eq!(
        secret("member-1"),
        "",
        "what the hub does not know stays, and is nobody's"
    );
    assert!(
        !fleet
            .get("member-1", "secret new -n web", "{.metadata.uid}")
            .is_empty()
    );
}

fn recover_accept_cluster_changes_only_the_hub(fixture: &Fixture) {
    let fleet = &fixture.fleet;
    recover(fleet, "shop --accept cluster").unwrap();
    assert_eq!(value(fleet, "hub", "shop"), "2");
    assert_eq!(kept(fleet, "shop"), "");
    fixture.assert_unchanged(&["shop"]);
}

fn orphans_are_listed_and_not_deleted_by_mistake(fixture: &Fixture) {
    let fleet = &fixture.fleet;
    let listed = command(fleet, "orphans").unwrap();
    for part in ["left-work", "lost-work"] {
        assert_eq!(listed.matches(part).count(), 2, "on both members");
    }
    assert!(!listed.contains("web-work") && !listed.contains("shop-work"));
    let refused = command(fleet, "orphans delete shop-work --cluster member-1 --yes");
    assert!(
        refused
            .unwrap_err()
            .contains("it belongs to a binding on the hub")
    );
    let asked = command(fleet, "orphans delete left-work --cluster member-1");
    assert!(asked.unwrap_err().contains("confirm with --yes"));
    fixture.assert_unchanged(&["shop", "lost", "left"]);
}

fn orphans_adopt_recreates_the_placement_without_changing_objects(fixture: &Fixture) {
    let fleet = &fixture.fleet;
    command(fleet, "orphans adopt lost-work --cluster member-1").unwrap();
    eventually("what was lost is placed again", || {
        is_available(fleet, "lost")
    });
    fixture.assert_unchanged(&["shop", "lost", "left"]);
}

fn deleting_an_orphan_affects_only_the_named_cluster(fleet: &Fleet) {
    command(fleet, "orphans delete left-work --cluster member-1 --yes").unwrap();
    assert_eq!(fleet.get("member-1", "ns left", "{.metadata.uid}"), "");
    assert!(
        !fleet
            .get("member-2", "ns left", "{.metadata.uid}")
            .is_empty()
    );
    let listed = command(fleet, "orphans").unwrap();
    assert!(
        listed.contains("member-2") && !listed.contains("member-1"),
        "{listed}"
    );
}

fn changes_reach_the_members_after_the_recovery(fleet: &Fleet) {
    for name in ["web", "shop", "lost"] {
        fleet.apply(
            "hub",
            &format!(
                "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: later, namespace: {name}}}}}"
            ),
        );
    }
    eventually("changes on the hub reach the members again", || {
        ["web", "shop", "lost"].iter().all(|name| {
            MEMBERS.iter().all(|member| {
                let later = format!("cm later -n {name}");
                !fleet.get(member, &later, "{.metadata.uid}").is_empty()
            })
        })
    });
}
