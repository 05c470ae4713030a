//! One cluster and two hubs: a planned move, an old hub that returns, and two copies of one hub. No app may be deleted,
//! recreated or changed, so every scenario compares UIDs and generations.

use std::fmt::Write;
use std::path::Path;
use std::time::Duration;

use k8s_openapi::api::core::v1::Namespace;
use kube::api::{Patch, PatchParams};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Api, Client, Config, Resource};
use serde_json::json;
use windlass_api::work::AppliedWork;
use windlass_cluster::clock;
use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, Group, eventually, scenarios};

const APPS: [&str; 6] = ["a1", "a2", "a3", "a4", "a5", "a6"];
/// Limits the lifetime of tokens to one day.
const SHORT_TOKENS: (&str, &str) = (
    "WINDLASS_FLAGS_KUBE_APISERVER",
    "--service-account-max-token-expiration=24h",
);

/// An app and its placement, at a version.
fn app(name: &str, version: &str) -> String {
    format!(
        "
{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}
---
{{apiVersion: v1, kind: ConfigMap, metadata: {{name: settings, namespace: {name}}}, data: {{v: '{version}'}}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: web, namespace: {name}}}
spec:
  replicas: 0
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec: {{containers: [{{name: web, image: 'registry.example/web:{version}'}}]}}
---{}---
",
        Placement::new(name).strategy("rollingUpdate: {maxUnavailable: 100%}").yaml()
    )
}

fn apps(version: &str) -> String {
    APPS.iter().map(|name| app(name, version)).collect()
}

/// The UID of every placed object, the generations of the Deployments, and the values of the ConfigMaps.
fn state(members: &Fleet, member: &str) -> String {
    state_by(members, member, "{.metadata.uid} {.metadata.generation}")
}

/// Like [`state`], with another JSONPath for the Deployments.
fn state_by(members: &Fleet, member: &str, deployment: &str) -> String {
    let mut state = String::new();
    for name in APPS {
        for (what, path) in [
            (format!("ns {name}"), "{.metadata.uid}"),
            (format!("deploy web -n {name}"), deployment),
            (
                format!("cm settings -n {name}"),
                "{.metadata.uid} {.data.v}",
            ),
        ] {
            let is = members.get(member, &what, path);
            assert!(!is.is_empty(), "{what} is gone from {member}");
            writeln!(state, "{what}: {is}").unwrap();
        }
    }
    state
}

/// An app that only one hub has.
const MORE: &str = "
{apiVersion: v1, kind: Namespace, metadata: {name: more}}
---
{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterResourcePlacement, metadata: {name: more},
 spec: {resourceSelectors: [{group: '', version: v1, kind: Namespace, name: more}]}}
";

fn join(
    hub: &Fleet,
    members: &Fleet,
    name: &str,
    member: &str,
    more: &[&str],
) -> Result<String, String> {
    let (hub_config, member) = (hub.kubeconfig("hub"), members.kubeconfig(member));
    let (hub_config, member) = (hub_config.to_string_lossy(), member.to_string_lossy());
    let mut all = vec!["join", name, "--hub-kubeconfig", &hub_config];
    all.extend(["--member-kubeconfig", &member]);
    all.extend(more);
    hub.windlass(&all)
}

fn cluster(hub: &Fleet, name: &str, type_: &str, field: &str) -> String {
    hub.condition(&format!("cluster {name}"), type_, field)
}

fn is_lost(hub: &Fleet, name: &str) -> bool {
    cluster(hub, name, "Claimed", "status") == "False"
}

/// Whether a member has all apps in that version.
fn has_all(members: &Fleet, member: &str, version: &str) -> bool {
    APPS.iter().all(|name| {
        members.get(member, &format!("cm settings -n {name}"), "{.data.v}") == version
            && members.get(
                member,
                &format!("deploy web -n {name}"),
                "{.spec.template.spec.containers[0].image}",
            ) == format!("registry.example/web:{version}")
    })
}

/// Whether a hub reports every app as available on all clusters.
fn all_available(hub: &Fleet) -> bool {
    let path = "{.status.conditions[?(@.type==\"ClusterResourcePlacementAvailable\")].status}";
    APPS.iter()
        .all(|name| hub.get("hub", &format!("crp {name}"), path) == "True")
}

pub(crate) fn tests() -> Vec<Group> {
    vec![
        scenarios! { set_up;
            member_tokens_are_long_lived_despite_a_short_expiry_limit,
            take_over_moves_a_cluster_to_another_hub_unchanged,
            restarted_old_hub_leaves_a_taken_over_cluster_alone after [
                take_over_moves_a_cluster_to_another_hub_unchanged,
            ],
            two_copies_of_a_hub_stop_delivering_until_one_takes_over after [
                restarted_old_hub_leaves_a_taken_over_cluster_alone,
            ],
            leaving_keeps_objects_despite_a_concurrent_writer after [
                take_over_moves_a_cluster_to_another_hub_unchanged,
            ],
        }
        .build(),
    ]
}

/// Both hubs have the same apps. The members that move belong to the fleet of the old one.
struct Hubs {
    old: Fleet,
    new: Fleet,
}

fn set_up() -> Hubs {
    let (mut old, mut new) = std::thread::scope(|scope| {
        let new = scope.spawn(|| Fleet::real_with("two-hubs-new", 1, &[SHORT_TOKENS]));
        (Fleet::up("two-hubs-old", 2), new.join().unwrap())
    });
    for hub in [&mut old, &mut new] {
        let crds = hub.windlass(&["crds"]).unwrap();
        hub.apply("hub", &crds);
        hub.apply("hub", &apps("1"));
        hub.start_hub();
    }
    for member in ["member-1", "member-2"] {
        old.join(member);
    }
    eventually("the old hub has placed all", || {
        has_all(&old, "member-1", "1") && has_all(&old, "member-2", "1") && all_available(&old)
    });
    Hubs { old, new }
}

/// A token lasts at least a month, even if the cluster issues only short-lived ones.
fn member_tokens_are_long_lived_despite_a_short_expiry_limit(Hubs { old, new }: &Hubs) {
    join(new, new, "short", "member-1", &[]).unwrap();
    let expires = |hub: &Fleet, name: &str| {
        let secret = format!("secret windlass-cluster-{name} -n fleet-system");
        hub.get(
            "hub",
            &secret,
            "{.metadata.annotations.windlass\\.dev/token-expires}",
        )
    };
    assert_eq!(expires(new, "short"), "never");
    let types = || new.get("member-1", "secrets -n fleet-system", "{.items[*].type}");
    assert_eq!(types(), "kubernetes.io/service-account-token");
    let until: jiff::Timestamp = expires(old, "member-1").parse().unwrap();
    let days = until.duration_since(clock::now()).as_hours() / 24;
    assert!((88..=90).contains(&days), "{days}");
    let said = |hub: &Fleet, name: &str| cluster(hub, name, "CredentialsValid", "message");
    eventually("it is said", || {
        said(new, "short").contains("the token never expires")
            && said(old, "member-1").ends_with(&format!("expires at {until}"))
    });
    new.leave("short", &[]).unwrap();
    eventually("the token goes with the account", || types().is_empty());
}

fn take_over_moves_a_cluster_to_another_hub_unchanged(Hubs { old, new }: &Hubs) {
    let before = state(old, "member-1");
    let refused = join(new, old, "member-1", "member-1", &[]).unwrap_err();
    for words in ["managed by another hub, https://127.0.0.1", "--take-over"] {
        assert!(refused.contains(words), "{refused}");
    }
    assert_eq!(new.get("hub", "cluster member-1", "{.metadata.name}"), "");
    join(new, old, "member-1", "member-1", &["--take-over"]).unwrap();
    // The hubs compete for the cluster: the old one has a new version, and the new one has the running version.
    old.apply("hub", &apps("old"));
    eventually("the old hub says who has it", || {
        is_lost(old, "member-1")
            && cluster(old, "member-1", "Claimed", "message")
                .contains("windlass join member-1 --take-over")
    });
    eventually("the new hub has taken over all", || all_available(new));
    println!(
        "{} writes on the new hub since its start: it took over {} apps on a cluster",
        new.writes_on_hub(),
        APPS.len()
    );
    eventually("the old one goes on elsewhere", || {
        has_all(old, "member-2", "old")
    });
    let message = "{.items[*].status.conditions[?(@.type==\"WorkSynchronized\")].message}";
    let bindings = old.get("hub", "crb", message);
    assert!(bindings.contains("is managed by another hub"), "{bindings}");
    let metrics = old.http("/metrics").unwrap();
    assert!(metrics.contains("windlass_member_claimed{cluster=\"member-1\"} 0"));
    assert_eq!(state(old, "member-1"), before);
    let said = old.leave("member-1", &[]).unwrap();
    assert!(said.contains("another hub manages it"), "{said}");
    assert_eq!(state(old, "member-1"), before);
    // The new hub still has its rights on the cluster.
    new.apply("hub", &apps("2"));
    eventually("the new hub delivers", || has_all(old, "member-1", "2"));
}

/// The old hub is off while the new one takes a cluster over, and starts again.
fn restarted_old_hub_leaves_a_taken_over_cluster_alone(Hubs { old, new }: &mut Hubs) {
    old.kill_hub();
    let before = state(old, "member-2");
    join(new, old, "member-2", "member-2", &["--take-over"]).unwrap();
    let kept = "{.items[*].status.conditions[?(@.type==\"VersionKept\")].reason}";
    eventually("what the new hub wants otherwise is kept", || {
        new.get("hub", "crb", kept) == ["OtherPlacement"; APPS.len()].join(" ")
    });
    assert_eq!(state(old, "member-2"), before);
    let hub = new.kubeconfig("hub");
    let accept = [
        "recover",
        "--accept",
        "hub",
        "--kubeconfig",
        &hub.to_string_lossy(),
    ];
    new.windlass(&accept).unwrap();
    eventually("the new hub has it", || {
        has_all(old, "member-2", "2") && all_available(new)
    });
    let before = state(old, "member-2");
    old.apply("hub", &apps("3"));
    old.start_hub();
    eventually("the old one says who has it", || is_lost(old, "member-2"));
    let seen = "{.items[*].status.conditions[?(@.type==\"WorkSynchronized\")].status}";
    eventually("so do its bindings", || {
        old.get("hub", "crb", seen) == ["False"; APPS.len()].join(" ")
    });
    assert_eq!(state(old, "member-2"), before);
    println!(
        "{} writes on the old hub, which has come back with a change of {} apps",
        old.writes_on_hub(),
        APPS.len()
    );
}

/// From here on, the old hub is a copy of the new one, as after a restore of its etcd.
fn two_copies_of_a_hub_stop_delivering_until_one_takes_over(Hubs { old, new }: &mut Hubs) {
    let uid = new.get("hub", "ns kube-system", "{.metadata.uid}");
    let before = state(old, "member-2");
    old.kill_hub();
    let kubeconfig = old.hub_kubeconfig();
    // The conflict shows only if the copy has something to write to the cluster.
    old.apply("hub", MORE);
    old.start_hub_in(&kubeconfig, &[], &[("WINDLASS_HUB_UID", &uid)]);
    eventually("both find out", || {
        [&*old, &*new]
            .iter()
            .all(|hub| cluster(hub, "member-2", "Claimed", "reason") == "ManagedByTwoHubs")
    });
    new.apply("hub", &apps("4"));
    eventually("the new one goes on elsewhere", || {
        has_all(old, "member-1", "4")
    });
    assert_eq!(state(old, "member-2"), before);
    join(new, old, "member-2", "member-2", &["--take-over"]).unwrap();
    eventually("the one that was chosen goes on", || {
        has_all(old, "member-2", "4") && all_available(new)
    });
    eventually("the other one knows", || {
        cluster(old, "member-2", "Claimed", "message")
            .contains("managed by another copy of this hub")
    });
}

/// Another writer restores the owner references until it sees that the AppliedWork is being deleted. A hub that ignores
/// claims would do the same.
fn leaving_keeps_objects_despite_a_concurrent_writer(Hubs { old: members, new }: &Hubs) {
    // Removing an annotation increments a Deployment's generation, so compare the spec instead.
    let spec = "{.metadata.uid} {.spec}";
    let before = state_by(members, "member-1", spec);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let client = runtime.block_on(connect(&members.kubeconfig("member-1")));
    let writers: Vec<_> = APPS
        .into_iter()
        .map(|name| runtime.spawn(take_back(client.clone(), name)))
        .collect();
    eventually("every writer has started", || {
        let written = "{.metadata.annotations.example\\.com/written}";
        APPS.iter().all(|name| {
            !members
                .get("member-1", &format!("ns {name}"), written)
                .is_empty()
        })
    });
    let said = new.leave("member-1", &[]).unwrap();
    assert!(
        said.contains("18 placed objects remain on the cluster without an owner"),
        "{said}"
    );
    for writer in writers {
        let written = runtime.block_on(writer).unwrap();
        assert!(written > 0, "nobody wrote");
    }
    let names = "{.items[*].metadata.name}";
    eventually("no AppliedWork is left", || {
        members.get("member-1", "appliedworks", names).is_empty()
    });
    assert_eq!(state_by(members, "member-1", spec), before);
    let marked = "ns,cm,deploy -A -l windlass.dev/placed";
    assert_eq!(members.get("member-1", marked, names), "");
    eventually("the claim is gone, with the account", || {
        let claim = "appliedwork windlass-hub";
        members.get("member-1", claim, "{.metadata.uid}").is_empty()
    });
}

async fn connect(kubeconfig: &Path) -> Client {
    clock::install_crypto();
    let kubeconfig = Kubeconfig::read_from(kubeconfig).unwrap();
    let config = Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await;
    Client::try_from(config.unwrap()).unwrap()
}

/// Keeps restoring the owner reference of an app's Namespace. Returns the number of writes.
async fn take_back(client: Client, name: &'static str) -> usize {
    let works: Api<AppliedWork> = Api::all(client.clone());
    let namespaces: Api<Namespace> = Api::all(client);
    let mut written = 0;
    loop {
        let work = works.get_opt(&format!("{name}-work")).await.unwrap();
        let Some(work) = work.filter(|work| work.metadata.deletion_timestamp.is_none()) else {
            return written;
        };
        let owner = json!({"apiVersion": AppliedWork::api_version(&()), "kind": "AppliedWork",
            "name": work.metadata.name, "uid": work.metadata.uid});
        let patch = json!({"metadata": {"ownerReferences": [owner],
            "annotations": {"example.com/written": written.to_string()}}});
        let (how, patch) = (PatchParams::default(), Patch::Merge(patch));
        namespaces.patch(name, &how, &patch).await.unwrap();
        written += 1;
        clock::sleep(Duration::from_millis(20)).await;
    }
}
