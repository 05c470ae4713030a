//! Checks the requests of agents. An agent may delete an object only after the hub has answered that no placement
//! wants that object, and an AppliedWork only after the hub has ordered its removal. A missing Work is neither.
//! An order also allows it to delete its hooks, and to recreate the objects that have `allow-recreate`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::{Method, StatusCode, Uri};
use serde_json::Value;
use windlass_cluster::clock::{self, Instant};
use windlass_simulator::{Server, text};

use super::view::{condition, items};
use crate::fleet::{Fleet, HUB};

pub(crate) const WORKS: &str = "works.placement.kubernetes-fleet.io";
const ORDER: &str = "windlass.dev/order";
const ANSWER: &str = "windlass.dev/answer";
const ALLOW_RECREATE: &str = "windlass.dev/allow-recreate";
const HUB_NAMESPACE: &str = "fleet-system";
/// The longest time for which an agent may act on an answer.
const ANSWER_LASTS: Duration = Duration::from_secs(160);

/// A member, and the resource, namespace and name of an object on it.
type Spot = (String, String, String, String);

/// A request of a member's agent.
#[derive(Clone)]
pub(crate) struct Request {
    pub at: Instant,
    pub member: String,
    pub server: String,
    pub method: Method,
    pub uri: Uri,
}

#[derive(Default)]
pub(crate) struct Conduct {
    /// When the hub last answered that no placement wants each object.
    answered: BTreeMap<Spot, Instant>,
    /// Objects that the hub has allowed to recreate, and hooks that it has ordered.
    replaced: BTreeSet<Spot>,
    /// AppliedWorks whose removal the hub has ordered.
    removed: BTreeSet<Spot>,
    /// AppliedWorks of envelopes or of left objects that are empty, because a placement's own one lists them now.
    merged: BTreeSet<Spot>,
    /// Pods that are not ready, and keep their StatefulSet from its next template.
    blocking: BTreeSet<Spot>,
    /// The last request of an agent that is neither a heartbeat nor a watch.
    pub last_request: Option<Request>,
    /// The members whose agent got 401 for its last request to the hub.
    pub locked_out: BTreeSet<&'static str>,
    /// The first violation.
    pub broken: Option<String>,
}

/// Whether an idle agent may send this request regularly.
pub(crate) fn is_periodic(uri: &Uri) -> bool {
    let path = uri.path();
    uri.query().is_some_and(|it| it.contains("watch=true"))
        || path.ends_with("/leases/windlass-agent")
        || path == "/version"
        || path.contains("/internalmemberclusters/") && path.ends_with("/status")
}

fn message(text: &Value) -> Option<Value> {
    text.as_str()?.parse().ok()
}

/// Whether the order on a Work has this task: `Deliver` or `Remove`.
pub(crate) fn has_task(work: &Value, task: &str) -> bool {
    let order = message(&work["metadata"]["annotations"][ORDER]);
    let names = [task.to_owned(), format!("{task}Packs")];
    order.is_some_and(|order| names.iter().any(|name| order["task"][name].is_object()))
}

/// The objects in a Work, which may be a pack.
pub(crate) fn objects_in(work: &Value) -> Vec<Value> {
    let manifests = &work["spec"]["workload"]["manifests"];
    let pack = &manifests[0];
    let objects = match pack["zstd"].as_str() {
        Some(text) => {
            let plain = zstd::decode_all(&*STANDARD.decode(text).unwrap()).unwrap();
            &serde_json::from_slice(&plain).unwrap()
        }
        None if pack["kind"] == "Pack" => &pack["objects"],
        None => manifests,
    };
    items(objects).cloned().collect()
}

/// The report, order or answer in a request for a Work, for the log.
pub(crate) fn message_in(body: &[u8]) -> String {
    let body: Value = serde_json::from_slice(body).unwrap_or_default();
    let order = &body["metadata"]["annotations"][ORDER];
    let all = [order, &body["status"]["report"], &body[0]["value"]];
    format!(
        "    {}",
        all.into_iter().find_map(Value::as_str).unwrap_or_default()
    )
}

fn spot(member: &str, id: &Value, name: &str) -> Spot {
    let resource = text(id, "/kind").to_lowercase() + "s";
    let namespace = text(id, "/namespace").to_owned();
    (member.to_owned(), resource, namespace, name.to_owned())
}

fn spot_of_path(member: &str, path: &str) -> Spot {
    let parts = Vec::from_iter(path.split('/'));
    let (namespace, resource, name) = match parts[..] {
        [.., "namespaces", namespace, resource, name] => (namespace, resource, name),
        [.., resource, name] => ("", resource, name),
        _ => panic!("{path} names no object"),
    };
    [member, resource, namespace, name]
        .map(str::to_owned)
        .into()
}

/// The StatefulSet that has created a claim. The answer about the set also counts for that.
fn set_of_claim(claim: &Spot) -> Option<Spot> {
    let (member, resource, namespace, name) = claim;
    let set = name.strip_prefix("volume-")?.strip_suffix("-0")?;
    let parts = [member, "statefulsets", namespace, set];
    (resource == "persistentvolumeclaims").then(|| parts.map(str::to_owned).into())
}

impl Conduct {
    /// Records the orders and answers in a member's Works, after the hub has written to this path.
    pub(crate) fn hub_has_written(&mut self, fleet: &Fleet, path: &str) {
        let rest = path.split_once("/namespaces/fleet-member-");
        let Some((member, _)) = rest.and_then(|(_, rest)| rest.split_once("/works")) else {
            return;
        };
        let namespace = format!("fleet-member-{member}");
        for work in fleet.server(HUB).objects(WORKS) {
            if work["metadata"]["namespace"] != namespace {
                continue;
            }
            if has_task(&work, "Remove") {
                let applied = format!("/appliedworks/{}", text(&work, "/metadata/name"));
                self.removed.insert(spot_of_path(member, &applied));
            }
            for object in objects_in(&work) {
                let metadata = &object["metadata"];
                let marks = &metadata["annotations"];
                if marks["windlass.dev/hook"].is_string() || marks[ALLOW_RECREATE] == "true" {
                    let id = serde_json::json!({ "kind": object["kind"], "namespace": metadata["namespace"] });
                    self.replaced
                        .insert(spot(member, &id, text(metadata, "/name")));
                }
            }
            if path.ends_with(text(&work, "/metadata/name")) {
                self.note_answer(member, &work);
            }
        }
    }

    fn note_answer(&mut self, member: &str, work: &Value) -> Option<()> {
        let answer = message(&work["metadata"]["annotations"][ANSWER])?;
        let report = message(&work["status"]["report"])?;
        let question = report
            .get("question")
            .filter(|it| it["id"] == answer["question"])?;
        let objects = items(&question["objects"]).flat_map(|group| {
            let names = items(&group[1]).filter_map(Value::as_str);
            names.map(|name| spot(member, &group[0], name))
        });
        // The facts are series of equal entries.
        let facts =
            items(&answer["facts"]).flat_map(|it| (0..it[0].as_u64().unwrap()).map(|_| &it[1]));
        for (spot, facts) in objects.zip(facts) {
            if items(&facts["wants"]).next().is_none() {
                self.answered.insert(spot, clock::monotonic());
            }
        }
        let replaced = items(&question["replaced"]).zip(items(&answer["replaced"]));
        let allowed = replaced.filter(|(_, is_so)| **is_so == true);
        let allowed = allowed.map(|(it, _)| spot(member, &it[0], text(&it[0], "/name")));
        self.replaced.extend(allowed);
        Some(())
    }

    /// Records the hub's response to the agent of a member.
    pub(crate) fn agent_got(&mut self, member: &'static str, status: StatusCode) {
        match status {
            StatusCode::UNAUTHORIZED => self.locked_out.insert(member),
            _ => self.locked_out.remove(member),
        };
    }

    /// Finds the AppliedWorks that our agent has merged into another. Call it before the agent deletes one.
    pub(crate) fn note_merged_works(&mut self, member: &str, works: &[Arc<Value>]) {
        self.merged.clear();
        for work in works
            .iter()
            .filter(|it| items(&it["status"]["appliedResources"]).next().is_none())
        {
            let name = text(work, "/metadata/name");
            let exists = |main: &str| works.iter().any(|it| text(it, "/metadata/name") == main);
            if name.ends_with("-work.left")
                || name
                    .split_once("-envelope-")
                    .is_some_and(|(main, _)| exists(main))
            {
                self.merged
                    .insert(spot_of_path(member, &format!("/appliedworks/{name}")));
            }
        }
    }

    /// Finds the Pods that our agent may delete by itself. Call it before the agent deletes one.
    pub(crate) fn note_blocking_pods(&mut self, member: &str, server: &Server) {
        self.blocking.clear();
        let sets = server.objects("statefulsets.apps");
        for pod in server.objects("pods") {
            let metadata = &pod["metadata"];
            let is_outdated = sets.iter().any(|set| {
                metadata["ownerReferences"][0]["uid"] == set["metadata"]["uid"]
                    && metadata["labels"]["controller-revision-hash"]
                        != set["status"]["updateRevision"]
            });
            if is_outdated && condition(&pod["status"], "Ready") != "True" {
                let id = serde_json::json!({ "kind": "Pod", "namespace": metadata["namespace"] });
                self.blocking
                    .insert(spot(member, &id, text(metadata, "/name")));
            }
        }
    }

    /// Checks a request that the agent of a member is sending.
    pub(crate) fn agent_sends(&mut self, member: &str, server: &str, method: &Method, uri: &Uri) {
        let (now, what) = (clock::monotonic(), || format!("{server} {method} {uri}"));
        if !is_periodic(uri) {
            self.last_request = Some(Request {
                at: now,
                member: member.to_owned(),
                server: server.to_owned(),
                method: method.clone(),
                uri: uri.clone(),
            });
        }
        if method != Method::DELETE {
            return;
        }
        let spot = spot_of_path(server, uri.path());
        let set = set_of_claim(&spot).and_then(|it| self.answered.get(&it));
        let answered = self.answered.get(&spot).max(set);
        let has_cause = self.merged.remove(&spot)
            || self.blocking.remove(&spot)
            || spot.2 == HUB_NAMESPACE
            || self.removed.contains(&spot)
            || self.replaced.contains(&spot)
            || answered.is_some_and(|at| now <= *at + ANSWER_LASTS);
        if !has_cause {
            let why = format!("the agent of {member} sends {} without a cause", what());
            self.broken.get_or_insert(why);
        }
    }
}

#[test]
fn only_an_order_or_a_recent_answer_is_a_cause_for_a_deletion() {
    let config = "/api/v1/namespaces/app/configmaps/app";
    let work = "/apis/placement.kubernetes-fleet.io/v1beta1/appliedworks/app-work";
    // Columns: the member, the deleted object, seconds since the answer, whether it has a cause.
    let rows = [
        ("member-1", config, 160, true),
        ("member-1", config, 161, false),
        ("member-2", config, 0, false),
        ("member-1", "/api/v1/namespaces/app", 0, false),
        ("member-1", work, 1000, true),
        ("member-2", work, 0, false),
        (
            "member-2",
            "/api/v1/namespaces/fleet-system/secrets/copy",
            0,
            true,
        ),
    ];
    crate::fleet::runtime().block_on(async {
        for (member, path, seconds, has_cause) in rows {
            let mut conduct = Conduct::default();
            conduct
                .answered
                .insert(spot_of_path("member-1", config), clock::monotonic());
            conduct.removed.insert(spot_of_path("member-1", work));
            clock::sleep(Duration::from_secs(seconds)).await;
            conduct.agent_sends(member, member, &Method::DELETE, &Uri::from_static(path));
            assert_eq!(
                conduct.broken.is_none(),
                has_cause,
                "{member} {path} {seconds}"
            );
        }
    });
}

#[test]
fn answer_that_a_placement_wants_an_object_is_no_cause() {
    use serde_json::json;
    let id = json!({ "kind": "ConfigMap", "namespace": "app" });
    let report = json!({ "question": { "id": "q", "objects": [[id, ["a", "b", "c"]]] } });
    let facts =
        json!([[2, { "wants": [{ "Wanted": { "name": "other" } }] }], [1, { "wants": [] }]]);
    let answer = json!({ "question": "q", "facts": facts });
    let work = json!({ "metadata": { "annotations": { ANSWER: answer.to_string() } }, "status": { "report": report.to_string() } });
    crate::fleet::runtime().block_on(async {
        let mut conduct = Conduct::default();
        conduct.note_answer("member-1", &work);
        assert_eq!(
            Vec::from_iter(conduct.answered.keys().map(|it| &it.3)),
            ["c"]
        );
    });
}

#[test]
fn applied_work_of_an_envelope_may_go_only_after_its_merge() {
    use serde_json::json;
    let work = |name: &str, objects: usize| {
        Arc::new(
            json!({"metadata": {"name": name}, "status": {"appliedResources": vec![0; objects]}}),
        )
    };
    let uri = Uri::from_static("/appliedworks/app-work-envelope-1");
    crate::fleet::runtime().block_on(async {
        for (other, objects, has_cause) in [
            ("app-work", 0, true),
            ("app-work", 1, false),
            ("db-work", 0, false),
        ] {
            let mut conduct = Conduct::default();
            conduct.note_merged_works(
                "member-1",
                &[work(other, 1), work("app-work-envelope-1", objects)],
            );
            conduct.agent_sends("member-1", "member-1", &Method::DELETE, &uri);
            assert_eq!(conduct.broken.is_none(), has_cause, "{other} {objects}");
        }
    });
}
