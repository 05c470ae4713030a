//! A hub that has lost its objects, or is restored piece by piece, changes nothing on its clusters.

mod rebuilt;

use serde_json::{Value, json};
use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, Group, condition, eventually, fleets, manifests, scenarios};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];

/// The orders in which an app is restored: `b` is its bindings, `p` its placement, `n` its Namespace with a ConfigMap,
/// and `d` its Deployment. These are all orders with the Namespace before the Deployment.
const ORDERS: [&str; 12] = [
    "bpnd", "bnpd", "bndp", "pbnd", "pnbd", "pndb", "nbpd", "nbdp", "npbd", "npdb", "ndbp", "ndpb",
];

fn content(app: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Namespace, metadata: {{name: {app}}}}}\n---\n\
         {{apiVersion: v1, kind: ConfigMap, metadata: {{name: c, namespace: {app}}}, data: {{a: '1'}}}}\n"
    )
}

fn deployment(app: &str, image: &str) -> String {
    format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: d, namespace: {app}}}, spec: {{replicas: 1,
          selector: {{matchLabels: {{a: b}}}}, template: {{metadata: {{labels: {{a: b}}}},
          spec: {{containers: [{{name: c, image: '{image}'}}]}}}}}}}}\n"
    )
}

/// Whether an app uses a ResourcePlacement, plus a placement of only its Namespace. Such an app's Namespace must be
/// restored first.
fn is_namespaced(app: &str) -> bool {
    app.starts_with("app-n")
}

fn placement(app: &str) -> String {
    if !is_namespaced(app) {
        return Placement::new(app).yaml();
    }
    let alone = Placement::new(app).select_scope(app, "NamespaceOnly");
    let inside = Placement::new("app")
        .in_namespace(app)
        .select(&manifests::selector("ConfigMap", "c"))
        .also_select("{group: apps, version: v1, kind: Deployment, name: d}");
    format!("{}---{}", alone.yaml(), inside.yaml())
}

fn is_available(fleet: &Fleet, app: &str) -> bool {
    let inside = "{.status.conditions[?(@.type==\"ResourcePlacementAvailable\")].status}";
    condition(fleet, app, "Available", "status") == "True"
        && (!is_namespaced(app) || fleet.get("hub", &format!("rp app -n {app}"), inside) == "True")
}

/// The UIDs and generations of the apps' objects on the members. They reveal any deletion, recreation or change.
fn running(fleet: &Fleet, apps: &[String]) -> Vec<String> {
    let mut all = Vec::new();
    for member in MEMBERS {
        for app in apps {
            for what in [
                format!("ns {app}"),
                format!("cm c -n {app}"),
                format!("deploy d -n {app}"),
            ] {
                let state = fleet.get(member, &what, "{.metadata.uid} {.metadata.generation}");
                assert!(!state.trim().is_empty(), "{member} has no {what}");
                all.push(format!("{member} {what}: {state}"));
            }
        }
    }
    all
}

/// Returns objects as a backup tool restores them: without server-set metadata and without statuses.
fn backup(fleet: &Fleet, what: &str) -> String {
    let text = fleet.kubectl("hub", &format!("get {what} -o json"));
    let mut list: Value = serde_json::from_str(&text).unwrap();
    let items = match list["items"].take() {
        Value::Array(items) => items,
        _ => vec![serde_json::from_str(&text).unwrap()],
    };
    assert!(!items.is_empty(), "there is no {what}");
    let cleaned = items.into_iter().map(|mut item| {
        item.as_object_mut().unwrap().remove("status");
        let metadata = item["metadata"].as_object_mut().unwrap();
        for field in [
            "uid",
            "resourceVersion",
            "creationTimestamp",
            "generation",
            "managedFields",
            "ownerReferences",
        ] {
            metadata.remove(field);
        }
        item
    });
    json!({"apiVersion": "v1", "kind": "List", "items": cleaned.collect::<Vec<_>>()}).to_string()
}

/// Deletes all apps from the hub. The clusters stay joined.
fn forget(fleet: &Fleet, apps: &[String]) {
    let inside = apps.iter().filter(|app| is_namespaced(app));
    let inside = inside.map(|app| ("rb,rp".to_owned(), format!("-n {app}")));
    for (kinds, at) in inside.chain([("crb,crp".to_owned(), String::new())]) {
        let names = fleet.kubectl("hub", &format!("get {kinds} {at} -o name"));
        let names = names.replace('\n', " ");
        fleet.kubectl(
            "hub",
            &format!("patch {names} {at} --type merge -p {{\"metadata\":{{\"finalizers\":null}}}}"),
        );
        fleet.kubectl("hub", &format!("delete {names} {at} --wait=true"));
    }
    fleet.kubectl("hub", "delete crs,csps --all --wait=true");
    let namespaces = apps.join(" ");
    fleet.kubectl("hub", &format!("delete ns {namespaces} --wait=true"));
}

/// Adds the label that Velero puts on restored objects.
fn labelled(manifests: &str) -> String {
    let label = "metadata: {labels: {velero.io/restore-name: r}, name:";
    manifests.replace("metadata: {name:", label)
}

/// Skips existing objects, as backup tools do. The hub may already have created a binding.
fn create(fleet: &Fleet, manifests: &str) {
    if let Err(error) = fleet.try_kubectl("hub", "create -f -", Some(manifests)) {
        let mut lines = error.lines().filter(|line| line.starts_with("Error"));
        assert!(
            lines.all(|line| line.contains("(AlreadyExists)")),
            "{error}"
        );
    }
}

struct Fixture {
    fleet: Fleet,
    apps: Vec<String>,
    /// The result of [`running`] after the set-up.
    before: Vec<String>,
}

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        deleted_bindings_are_recreated_without_changing_members,
        restoring_objects_in_any_order_changes_nothing_on_members,
    };
    vec![
        list.after_each(assert_members_unchanged).build(),
        rebuilt::tests(),
    ]
}

fn set_up() -> Fixture {
    let fleet = fleets::in_virtual_time::joined("restore", &MEMBERS);
    let apps: Vec<String> = ORDERS.iter().map(|order| format!("app-{order}")).collect();
    for app in &apps {
        fleet.apply(
            "hub",
            &format!("{}---\n{}", content(app), deployment(app, "i:1")),
        );
        fleet.apply("hub", &placement(app));
    }
    for app in &apps {
        eventually("it is placed", || is_available(&fleet, app));
    }
    let before = running(&fleet, &apps);
    Fixture {
        fleet,
        apps,
        before,
    }
}

fn assert_members_unchanged(fixture: &mut Fixture) {
    assert_eq!(running(&fixture.fleet, &fixture.apps), fixture.before);
}

/// Deletes the bindings of one placement first, and then their CRDs.
fn deleted_bindings_are_recreated_without_changing_members(Fixture { fleet, apps, .. }: &Fixture) {
    let first = &apps[0];
    let names = |fleet: &Fleet| fleet.get("hub", "crb", "{.items[*].metadata.uid}");
    let before = names(fleet);
    fleet.kubectl(
        "hub",
        &format!("delete crb -l kubernetes-fleet.io/parent-CRP={first}"),
    );
    eventually("the placement has new bindings", || {
        names(fleet) != before && names(fleet).split_whitespace().count() == 2 * apps.len()
    });
    eventually("it is available again", || is_available(fleet, first));
    let writes = fleet.writes_on_hub();
    fleet.kubectl(
        "hub",
        "delete crd clusterresourcebindings.placement.kubernetes-fleet.io \
         resourcebindings.placement.kubernetes-fleet.io --timeout=60s",
    );
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    eventually("all have bindings again", || {
        names(fleet).split_whitespace().count() == 2 * apps.len()
    });
    for app in apps {
        eventually("it is available again", || is_available(fleet, app));
    }
    println!(
        "{} writes on the hub after the kind of {} bindings was deleted",
        fleet.writes_on_hub() - writes,
        3 * apps.len()
    );
}

fn restoring_objects_in_any_order_changes_nothing_on_members(
    Fixture { fleet, apps, .. }: &mut Fixture,
) {
    let saved: Vec<(String, String)> = apps
        .iter()
        .map(|app| {
            let label = format!("-l kubernetes-fleet.io/parent-CRP={app}");
            let both = |kinds: [&str; 2], which: &str| {
                let whole = backup(fleet, &format!("{} {which}", kinds[0]));
                match is_namespaced(app) {
                    true => whole + "\n---\n" + &backup(fleet, &format!("{} -n {app}", kinds[1])),
                    false => whole,
                }
            };
            (both(["crb", "rb"], &label), both(["crp", "rp"], app))
        })
        .collect();
    fleet.kill_hub();
    forget(fleet, apps);
    fleet.start_hub();
    for turn in 0..4 {
        for ((app, order), (bindings, placement)) in apps.iter().zip(ORDERS).zip(&saved) {
            match &order[turn..=turn] {
                "b" => create(fleet, bindings),
                "p" => create(fleet, placement),
                "n" => create(fleet, &labelled(&content(app))),
                _ => create(fleet, &labelled(&deployment(app, "i:1"))),
            }
        }
        // Let the hub finish its work before the next objects are restored.
        drop(fleet.settled(|_| true));
    }
    for app in &*apps {
        eventually("it is available again", || is_available(fleet, app));
    }
    println!(
        "{} writes on the hub for {} restored apps",
        fleet.writes_on_hub(),
        apps.len()
    );
    for kind in ["crb", "rb -A"] {
        let kept = "{.items[*].status.conditions[?(@.type==\"VersionKept\")].status}";
        assert_eq!(
            fleet.get("hub", kind, kept),
            "",
            "all is recognised in the end"
        );
    }
}
