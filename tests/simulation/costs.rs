//! The requests and bytes that push mode costs. Times are virtual, so they don't depend on the machine.

mod large_apps;
mod new_namespaces;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use http::{Method, Request, StatusCode};
use serde_json::{Value, json};
use windlass_cluster::clock;
use windlass_cluster::simulated::{Process, Wire};
use windlass_simulator::{Server, text};

use crate::apps::{placement, rolling};
use crate::fleet::{HUB, apply, ask, merge};
use crate::oracle::view::{BINDINGS, condition};
use crate::scale::{PLACEMENTS, is_available, joined, start, write};
use crate::{alone, reconciles};

/// Each request to a member takes this long.
const DELAY: Duration = Duration::from_millis(100);
/// The answer to a write on a member takes this much longer.
const LATE: Duration = Duration::from_millis(1);
/// The number of clusters that each app is on.
const EACH: usize = 10;
/// The kinds in the app of [`cost_of`], and envelopes. The hub reads each once before it drops an object.
const KINDS: usize = 5;
/// The writes of a log for one version: when it is placed, and when all clusters have it.
const LOG: usize = 2;
/// The writes of the ledger for one version of a rolling update: on the placement, and its copy.
const LEDGER: usize = 2;

struct Sent {
    server: String,
    method: Method,
    path: String,
    bytes: usize,
    /// None until it is answered.
    status: Arc<OnceLock<StatusCode>>,
}

impl Sent {
    /// Whether the hub sends this request periodically, even when it is idle.
    fn is_periodic(&self) -> bool {
        let parts = ["/leases", "/memberclusters", "/version"];
        parts.iter().any(|part| self.path.contains(part))
    }
}

/// How many requests have that method, and that text in their path.
fn count_of(requests: &[Sent], method: &Method, path: &str) -> usize {
    let matches = |sent: &&Sent| sent.method == method && sent.path.contains(path);
    requests.iter().filter(matches).count()
}

type Log = Arc<Mutex<Vec<Sent>>>;

fn wire(name: &str, server: &Server, log: &Log) -> Wire {
    let (name, server, log) = (name.to_owned(), server.clone(), Arc::clone(log));
    Arc::new(move |request| {
        let (name, server, log) = (name.clone(), server.clone(), Arc::clone(&log));
        Box::pin(async move {
            let (head, body) = request.into_parts();
            let body = body.collect_bytes().await?;
            let is_member_write = name != HUB && head.method != Method::GET;
            if name != HUB {
                clock::sleep(DELAY).await;
            }
            let status = Arc::<OnceLock<StatusCode>>::default();
            log.lock().unwrap().push(Sent {
                server: name,
                method: head.method.clone(),
                path: head.uri.path().to_owned(),
                bytes: body.len(),
                status: Arc::clone(&status),
            });
            let answer = server
                .exchange(Request::from_parts(head, body.into()))
                .await?;
            status.set(answer.status()).unwrap();
            if is_member_write {
                // The watch reports a write before its answer arrives, as it often does on a real server.
                clock::sleep(LATE).await;
            }
            Ok(answer)
        })
    })
}

/// An idle fleet, with apps on its first members.
struct Fleet {
    folder: PathBuf,
    hub: Server,
    members: Vec<Server>,
    log: Log,
    process: Process,
}

impl Drop for Fleet {
    fn drop(&mut self) {
        drop(std::fs::remove_dir_all(&self.folder));
    }
}

impl Fleet {
    async fn new(clusters: usize, apps: usize) -> Self {
        let log = Log::default();
        let (folder, hub, members) =
            joined(clusters, |name, server| wire(name, server, &log)).await;
        let fleet = Self {
            process: start(&folder.join(HUB)),
            folder,
            hub,
            members,
            log,
        };
        for number in 1..=apps {
            fleet.place(&format!("app-{number}"));
        }
        fleet.requests_within(120).await;
        let placements = fleet.hub.objects(PLACEMENTS);
        assert!(placements.iter().all(|one| is_available(one, "0")));
        fleet
    }

    /// Creates an app, and places it on the first members.
    fn place(&self, app: &str) {
        write(&self.hub, app, 0);
        placement(&self.hub, app, &first_members(), &rolling(&json!("100%")));
    }

    async fn requests_within(&self, seconds: u64) -> Vec<Sent> {
        self.log.lock().unwrap().clear();
        clock::sleep(Duration::from_secs(seconds)).await;
        std::mem::take(&mut *self.log.lock().unwrap())
    }

    /// Changes the first app. Returns how long it takes until `clusters` clusters have that version.
    async fn roll_out(&self, version: u64, clusters: usize) -> Duration {
        let (begun, snapshot) = (clock::monotonic(), format!("app-1-{version}-snapshot"));
        write(&self.hub, "app-1", version);
        loop {
            let bindings = self.hub.objects(BINDINGS);
            let done = bindings.iter().filter(|binding| {
                text(binding, "/status/observedResourceSnapshotName") == snapshot
                    && condition(&binding["status"], "Available") == "True"
            });
            let took = clock::monotonic() - begun;
            if done.count() >= clusters {
                return took;
            }
            assert!(took.as_secs() < 60, "version {version} does not arrive");
            clock::sleep(Duration::from_millis(10)).await;
        }
    }
}

/// The path of an object in the first app.
fn in_app(root: &str, resource: &str, name: &str) -> String {
    format!("/{root}/namespaces/app-1/{resource}/{name}")
}

/// The requests for a change of an app with two Deployments, two ConfigMaps and a bound claim: how many the hub gets,
/// and those that each member gets.
fn cost_of(what: &str, change: fn(&Server)) -> (usize, Vec<String>) {
    let mut requests = on_fleet(EACH, 1, async move |fleet| {
        for name in ["web", "extra"] {
            let labels = json!({ "app": name });
            let pod = json!({ "containers": [{ "name": "c", "image": "web:1" }] });
            let deployment = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "spec": {
                "selector": { "matchLabels": labels }, "template": { "metadata": { "labels": labels }, "spec": pod } } });
            apply(
                &fleet.hub,
                &in_app("apis/apps/v1", "deployments", name),
                &deployment,
            );
        }
        let config = json!({ "apiVersion": "v1", "kind": "ConfigMap" });
        apply(
            &fleet.hub,
            &in_app("api/v1", "configmaps", "extra"),
            &config,
        );
        let path = in_app("api/v1", "persistentvolumeclaims", "data");
        let claim = json!({ "apiVersion": "v1", "kind": "PersistentVolumeClaim",
            "spec": { "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } } });
        apply(&fleet.hub, &path, &claim);
        fleet.requests_within(30).await;
        let volume = json!({ "spec": { "volumeName": "volume" } });
        let phase = json!({ "status": { "phase": "Bound" } });
        for member in &fleet.members {
            for (part, patch) in [("", &volume), ("/status", &phase)] {
                let path = format!("{path}{part}?fieldManager=controller");
                let (is_refused, answer) = ask(
                    member,
                    "PATCH",
                    &path,
                    "application/merge-patch+json",
                    patch,
                );
                assert!(!is_refused, "{answer}");
            }
        }
        fleet.requests_within(90).await;
        change(&fleet.hub);
        fleet.requests_within(30).await
    });
    requests.retain(|sent| !sent.is_periodic());
    let mut counts = count_by_server(requests.iter());
    let to_hub = counts.remove(HUB).unwrap();
    let to_member = requests.iter().filter(|sent| sent.server == "member-1");
    let to_member = Vec::from_iter(to_member.map(|sent| format!("{} {}", sent.method, sent.path)));
    assert_eq!(
        Vec::from_iter(counts.into_values()),
        [to_member.len(); EACH]
    );
    println!("{what}: {to_hub} requests to the hub, and to each of {EACH} members {to_member:#?}");
    (to_hub, to_member)
}

fn delete(hub: &Server, path: &str) {
    let (is_refused, answer) = ask(hub, "DELETE", path, "application/json", &json!({}));
    assert!(!is_refused, "{answer}");
}

/// The policy of each app.
fn first_members() -> Value {
    let names = Vec::from_iter((1..=EACH).map(|number| format!("member-{number}")));
    json!({ "placementType": "PickFixed", "clusterNames": names })
}

/// Runs a measurement on a new fleet.
fn on_fleet<T: Send + 'static>(
    clusters: usize,
    apps: usize,
    measure: impl AsyncFnOnce(&mut Fleet) -> T + Send + 'static,
) -> T {
    alone(async move || Ok(measure(&mut Fleet::new(clusters, apps).await).await)).unwrap()
}

fn count_by_server<'a>(requests: impl Iterator<Item = &'a Sent>) -> BTreeMap<&'a str, usize> {
    let mut counts = BTreeMap::new();
    requests.for_each(|sent| *counts.entry(&*sent.server).or_default() += 1);
    counts
}

#[test]
fn requests_per_change_do_not_grow_with_fleet_size() {
    let [small, large] = [(EACH, 1), (3 * EACH, 8)].map(|(clusters, apps)| {
        let mut requests = on_fleet(clusters, apps, async |fleet| {
            write(&fleet.hub, "app-1", 1);
            fleet.requests_within(30).await
        });
        requests.retain(|sent| !sent.is_periodic());
        requests
    });
    let log = "/clusterplacementlogs/app-1";
    assert_eq!(count_of(&large, &Method::PUT, log), LOG);
    let counts = count_by_server(large.iter());
    assert_eq!(counts, count_by_server(small.iter()));
    assert_eq!(counts.len(), 1 + EACH, "{counts:?}");
    for (server, count) in counts {
        match server {
            // The hub writes each binding and its status. The remaining writes are for the placement.
            HUB => assert!(
                (2 * EACH..2 * EACH + 12 + LEDGER).contains(&count),
                "{count}"
            ),
            _ => assert_eq!(
                count, 3,
                "{server}: the ConfigMap, and the AppliedWork before and after it"
            ),
        }
    }
    let bytes = |requests: &[Sent]| requests.iter().map(|sent| sent.bytes).sum::<usize>();
    let (small, large) = (bytes(&small), bytes(&large));
    assert!(large <= small * 102 / 100, "{small} and {large} bytes");
    assert!(large / EACH < 12_000, "{large} bytes");
}

#[test]
fn new_binding_of_two_objects_costs_its_member_five_requests() {
    let mut requests = on_fleet(EACH, 1, async |fleet| {
        fleet.place("new");
        fleet.requests_within(30).await
    });
    requests.retain(|sent| !sent.is_periodic() && sent.server == "member-1");
    let methods = Vec::from_iter(requests.iter().map(|sent| sent.method.as_str()));
    assert_eq!(methods, ["POST", "PUT", "PATCH", "PATCH", "PUT"]);
}

#[test]
fn change_without_deletions_reads_nothing_on_a_member_with_data() {
    let (to_hub, to_member) = cost_of("a changed ConfigMap", |hub| write(hub, "app-1", 1));
    assert!(to_hub < 2 * EACH + 12 + LEDGER, "{to_hub}");
    assert_eq!(
        to_member.len(),
        3,
        "the ConfigMap, and the AppliedWork before and after it: {to_member:?}"
    );
}

#[test]
fn dropping_a_config_map_costs_few_requests() {
    let (to_hub, to_member) = cost_of("a dropped ConfigMap", |hub| {
        delete(hub, &in_app("api/v1", "configmaps", "extra"));
    });
    assert!(to_hub < 2 * EACH + 12 + LEDGER + LOG + KINDS, "{to_hub}");
    // It reads the ConfigMap, the claims and the Pods, and writes the deletion and the AppliedWork.
    assert!(to_member.len() <= 5, "{to_member:?}");
}

#[test]
fn dropping_a_deployment_costs_few_requests() {
    let (to_hub, to_member) = cost_of("a dropped Deployment", |hub| {
        delete(hub, &in_app("apis/apps/v1", "deployments", "extra"));
    });
    assert!(to_hub < 2 * EACH + 12 + LEDGER + LOG + KINDS, "{to_hub}");
    // It reads the Deployment and the claims, and writes the deletion and the AppliedWork.
    assert!(to_member.len() <= 4, "{to_member:?}");
}

#[test]
fn hub_does_not_fetch_the_snapshot_that_it_has_just_written() {
    // With strategy External, the status still uses the earlier snapshot, which must stay cached, too.
    for strategy in [rolling(&json!("100%")), json!({ "type": "External" })] {
        let requests = on_fleet(EACH, 1, async move |fleet| {
            placement(&fleet.hub, "app-1", &first_members(), &strategy);
            fleet.requests_within(30).await;
            write(&fleet.hub, "app-1", 1);
            fleet.requests_within(30).await
        });
        assert_eq!(
            count_of(&requests, &Method::POST, "/clusterresourcesnapshots"),
            1
        );
        assert_eq!(
            count_of(&requests, &Method::GET, "/clusterresourcesnapshots/"),
            0
        );
    }
}

#[test]
fn snapshot_that_clusters_still_run_is_not_fetched_again() {
    let requests = on_fleet(EACH, 1, async |fleet| {
        placement(
            &fleet.hub,
            "app-1",
            &first_members(),
            &json!({ "type": "External" }),
        );
        fleet.requests_within(30).await;
        for version in 1..=2 {
            write(&fleet.hub, "app-1", version);
            fleet.requests_within(30).await;
        }
        let mut requests = Vec::new();
        for member in &fleet.members {
            edit_config_map(member);
            requests.extend(fleet.requests_within(5).await);
        }
        requests
    });
    assert_eq!(count_of(&requests, &Method::PATCH, "/configmaps/"), EACH);
    assert_eq!(
        count_of(&requests, &Method::GET, "/clusterresourcesnapshots/"),
        0
    );
}

/// Changes a value of the first app on a member. Returns the object's path, and its data before the edit.
fn edit_config_map(member: &Server) -> (String, Value) {
    let is_placed = |it: &Value| {
        text(it, "/metadata/namespace") == "app-1" && it["metadata"]["ownerReferences"].is_array()
    };
    let mut all = member.objects("configmaps").into_iter();
    let placed = all.find(|it| is_placed(it)).unwrap();
    let path = in_app("api/v1", "configmaps", text(&placed, "/metadata/name"));
    let key = placed["data"].as_object().unwrap().keys().next().unwrap();
    assert!(merge(member, &path, &json!({ "data": { key: "edited" } })));
    (path, placed["data"].clone())
}

#[test]
fn restart_writes_nothing_and_member_reads_do_not_grow_with_placements() {
    let [few, many] = [1, 8].map(|apps| {
        let mut requests = on_fleet(EACH, apps, async |fleet| {
            fleet.process.kill();
            fleet.process = start(&fleet.folder.join(HUB));
            fleet.requests_within(60).await
        });
        requests.retain(|sent| !sent.is_periodic());
        // Heartbeats and the Lease are written regularly anyway.
        let write = requests.iter().find(|sent| sent.method != Method::GET);
        assert_eq!(write.map(|sent| &sent.path), None);
        let is_missing = |sent: &&Sent| sent.status.get() == Some(&StatusCode::NOT_FOUND);
        assert_eq!(
            requests.iter().find(is_missing).map(|sent| &sent.path),
            None
        );
        requests.retain(|sent| sent.server != HUB);
        requests
    });
    let counts = count_by_server(many.iter());
    assert_eq!(counts, count_by_server(few.iter()));
    assert_eq!(counts.len(), EACH);
    assert!(counts.values().all(|count| *count <= 16), "{counts:?}");
}

#[test]
fn restart_delivers_each_binding_once_and_reverts_an_edit_without_a_hub() {
    const APPS: usize = 3;
    on_fleet(EACH, APPS, async |fleet| {
        fleet.process.kill();
        let (path, wanted) = edit_config_map(&fleet.members[0]);
        let restart = async {
            fleet.process = start(&fleet.folder.join(HUB));
            fleet.requests_within(60).await
        };
        let counts = reconciles::during(restart).await;
        assert_eq!(counts["binding"], APPS * EACH);
        // The first lists of the selected kinds wake a placement that has waited for them. Its clusters' answers don't.
        assert!(counts["placement"] <= 2 * APPS, "{counts:?}");
        let (_, live) = ask(
            &fleet.members[0],
            "GET",
            &path,
            "application/json",
            &Value::Null,
        );
        assert_eq!(live["data"], wanted);
    });
}

#[test]
fn delivery_is_not_repeated_for_its_own_writes() {
    on_fleet(EACH, 1, async |fleet| {
        write(&fleet.hub, "app-1", 1);
        let change = reconciles::during(fleet.requests_within(30)).await;
        fleet.place("new");
        let new = reconciles::during(fleet.requests_within(30)).await;
        assert_eq!((change["binding"], new["binding"]), (EACH, EACH));
    });
}

#[test]
fn idle_fleet_sends_only_probes_and_heartbeats() {
    let requests = on_fleet(EACH, 4, async |fleet| fleet.requests_within(120).await);
    let other = requests.iter().find(|sent| !sent.is_periodic());
    assert_eq!(other.map(|sent| &sent.path), None);
    let probes = count_by_server(requests.iter().filter(|sent| sent.server != HUB));
    assert_eq!(probes.len(), EACH);
    assert!(probes.values().all(|count| *count <= 8), "{probes:?}");
    let heartbeats = requests
        .iter()
        .filter(|sent| sent.path.ends_with("/status"));
    assert!(heartbeats.count() <= 2 * EACH);
}

#[test]
fn a_member_that_hangs_does_not_delay_the_others() {
    let (without, with) = on_fleet(EACH, 2, async |fleet| {
        let without = fleet.roll_out(1, EACH).await;
        fleet.members[0].set_frozen(true);
        fleet.requests_within(30).await;
        (without, fleet.roll_out(2, EACH - 1).await)
    });
    assert!(without >= 2 * DELAY, "{without:?}");
    assert!(with <= without.mul_f64(1.1), "{with:?} against {without:?}");
}
