//! Stands in for KubeFleet's member agent. It applies each Work with an AppliedWork of the same name as the owner,
//! deletes what leaves a Work, and reports as that agent does. It polls, and its requests have no faults of their own.

use std::time::Duration;

use http::Method;
use serde_json::{Value, json};
use windlass_cluster::clock::{self, Instant};
use windlass_sim::{Server, text};

use crate::apps::{API, collection, path};
use crate::fleet::{Delivery, HUB, ask, delete, merge};
use crate::net::{Observer, Write};
use crate::oracle::conduct::WORKS;
use crate::oracle::view::{self, is_deleted, items, name_of};
use crate::script::Failure;
use crate::world::Stage;
use crate::world::troubles::Troubles;

const FINALIZER: &str = "kubernetes-fleet.io/work-cleanup";
const HEARTBEAT: Duration = Duration::from_secs(15);

struct Agent {
    stage: Stage,
    troubles: Troubles,
    member: &'static str,
    /// When it last reported, and on which object and generation.
    reported: Option<(Instant, String)>,
}

pub fn start(stage: &Stage, troubles: &Troubles, member: &'static str) {
    let mut agent = Agent {
        stage: stage.clone(),
        troubles: troubles.clone(),
        member,
        reported: None,
    };
    drop(clock::spawn("KubeFleet's agent", async move {
        // Users remove it before they install ours.
        while agent.stage.fleet.delivery(member) != Delivery::Agent {
            clock::sleep(Duration::from_secs(2)).await;
            if !agent.troubles.is_down(HUB)
                && !agent.troubles.of(member).is_some_and(Failure::is_silent)
            {
                agent.work();
            }
        }
    }));
}

/// A condition that keeps the time of the one in `old` while its status stays.
fn condition(old: &Value, type_: &str, is_true: bool, reason: &str, of: &Value) -> Value {
    let (status, old) = (
        if is_true { "True" } else { "False" },
        view::find(old, type_),
    );
    let time = if old["status"] == status {
        old["lastTransitionTime"].clone()
    } else {
        now()
    };
    json!({ "type": type_, "status": status, "reason": reason, "message": reason, "lastTransitionTime": time,
        "observedGeneration": of["metadata"]["generation"].as_u64().unwrap_or(0) })
}

fn now() -> Value {
    json!(clock::now().strftime("%FT%TZ").to_string())
}

/// Whether an object is available. None if the agent can't tell.
fn is_available(object: &Value) -> Option<bool> {
    let (status, replicas) = (&object["status"], object["spec"]["replicas"].as_u64());
    let all = |field: &str| Some(status[field].as_u64().unwrap_or(0)) == replicas;
    match text(object, "/kind") {
        "Namespace" | "ConfigMap" | "Secret" => Some(true),
        "Deployment" => Some(
            status["observedGeneration"] == object["metadata"]["generation"]
                && all("availableReplicas")
                && all("updatedReplicas")
                && status["unavailableReplicas"].is_null(),
        ),
        _ => None,
    }
}

fn identifier(ordinal: usize, object: &Value) -> Value {
    let version = text(object, "/apiVersion");
    let (group, version) = version.split_once('/').unwrap_or(("", version));
    let mut id = json!({ "ordinal": ordinal, "group": group, "version": version, "kind": object["kind"],
        "resource": collection(object).rsplit('/').next(), "name": name_of(object) });
    if let Some(namespace) = object["metadata"].get("namespace") {
        id["namespace"] = namespace.clone();
    }
    id
}

fn path_of(id: &Value) -> String {
    let version = [text(id, "/group"), text(id, "/version")].join("/");
    path(
        &json!({ "apiVersion": version.trim_start_matches('/'), "kind": id["kind"], "metadata": id }),
    )
}

impl Agent {
    fn hub(&self) -> &Server {
        self.stage.fleet.server(HUB)
    }

    fn server(&self) -> &Server {
        self.stage.fleet.server(self.member)
    }

    fn get(&self, path: &str) -> Option<Value> {
        let (is_refused, object) =
            ask(self.server(), "GET", path, "application/json", &Value::Null);
        (!is_refused).then_some(object)
    }

    /// Lets the oracle judge a write to the member.
    fn has_written(&self, method: &Method, path: &str) {
        let Stage { fleet, net, oracle } = &self.stage;
        net.note(|| format!("KubeFleet's agent: {} {method} {path}", self.member));
        net.count_change();
        oracle.written(
            fleet,
            &Write {
                server: self.member,
                method,
                path,
                sent: clock::monotonic(),
            },
        );
    }

    fn work(&mut self) -> Option<()> {
        let namespace = format!("fleet-member-{}", self.member);
        let cluster = view::object(
            self.hub(),
            "internalmemberclusters.cluster.kubernetes-fleet.io",
            &namespace,
            self.member,
        )?;
        let joins = cluster["spec"]["state"] == "Join";
        for work in self
            .hub()
            .objects(WORKS)
            .iter()
            .filter(|it| it["metadata"]["namespace"] == namespace)
        {
            let is_guarded = items(&work["metadata"]["finalizers"]).any(|it| it == FINALIZER);
            if joins && !is_deleted(work) {
                self.set_finalizer(work, true);
                self.apply(work);
            } else if is_guarded && (!joins || self.has_removed(work)) {
                self.set_finalizer(work, false);
            }
        }
        self.report(&cluster, joins);
        Some(())
    }

    fn set_finalizer(&self, work: &Value, is_wanted: bool) {
        let mut all =
            Vec::from_iter(items(&work["metadata"]["finalizers"]).filter_map(Value::as_str));
        if all.contains(&FINALIZER) != is_wanted {
            all.retain(|it| *it != FINALIZER);
            all.extend(is_wanted.then_some(FINALIZER));
            merge(
                self.hub(),
                &path(work),
                &json!({ "metadata": { "finalizers": all } }),
            );
        }
    }

    fn report(&mut self, cluster: &Value, joins: bool) {
        let about = format!(
            "{} {}",
            cluster["metadata"]["uid"], cluster["metadata"]["generation"]
        );
        if self
            .reported
            .as_ref()
            .is_some_and(|(at, old)| *old == about && (!joins || at.elapsed() < HEARTBEAT))
        {
            return;
        }
        self.reported = Some((clock::monotonic(), about));
        let old = &cluster["status"]["agentStatus"][0];
        let reason = if joins {
            "InternalMemberClusterJoined"
        } else {
            "InternalMemberClusterLeft"
        };
        let conditions = [
            condition(old, "Joined", joins, reason, cluster),
            condition(
                old,
                "Healthy",
                true,
                "InternalMemberClusterHealthy",
                cluster,
            ),
        ];
        let nodes = json!({ "value": self.server().objects("nodes").len().to_string(), "observationTime": now() });
        let status = json!({ "agentStatus": [{ "type": "MemberAgent", "lastReceivedHeartbeat": now(), "conditions": conditions }],
            "properties": { "kubernetes-fleet.io/node-count": nodes } });
        merge(
            self.hub(),
            &(path(cluster) + "/status"),
            &json!({ "status": status }),
        );
    }

    /// Deletes the AppliedWork of a deleted Work, and with it the objects. Returns whether it is gone.
    fn has_removed(&self, work: &Value) -> bool {
        let path = format!("/apis/{API}/appliedworks/{}", name_of(work));
        let Some(applied) = self.get(&path) else {
            return true;
        };
        if !is_deleted(&applied) {
            ask(
                self.server(),
                "DELETE",
                &path,
                "application/json",
                &json!({ "propagationPolicy": "Foreground" }),
            );
            self.has_written(&Method::DELETE, &path);
        }
        false
    }

    fn apply(&self, work: &Value) -> Option<()> {
        let (old, name) = (&work["status"], name_of(work));
        let is_current =
            view::find(old, "Applied")["observedGeneration"] == work["metadata"]["generation"];
        // The real agent looks at an available Work again after minutes.
        let is_due = clock::now().as_second() % 20 < 2;
        if is_current && view::condition(old, "Available") == "True" && !is_due {
            return None;
        }
        let applied = json!({ "apiVersion": API, "kind": "AppliedWork", "metadata": { "name": name },
            "spec": { "workName": name, "workNamespace": work["metadata"]["namespace"] } });
        let applied = self.get(&path(&applied)).or_else(|| {
            self.server().put(&collection(&applied), &applied);
            self.get(&path(&applied))
        })?;
        let owner = json!({ "apiVersion": API, "kind": "AppliedWork", "name": name, "uid": applied["metadata"]["uid"], "blockOwnerDeletion": true });
        let manifests = Vec::from_iter(items(&work["spec"]["workload"]["manifests"]));
        for left in items(&old["manifestConditions"]).map(|it| path_of(&it["identifier"])) {
            let is_own = || {
                self.get(&left)
                    .is_some_and(|it| it["metadata"]["ownerReferences"][0] == owner)
            };
            if manifests.iter().all(|it| path(it) != left) && is_own() {
                delete(self.server(), &left);
                self.has_written(&Method::DELETE, &left);
            }
        }
        let live = Vec::from_iter(manifests.iter().map(|it| self.apply_object(it, &owner)));
        let status = status_of(work, &manifests, &live);
        if status["conditions"] != old["conditions"]
            || status["manifestConditions"] != old["manifestConditions"]
        {
            merge(
                self.hub(),
                &(path(work) + "/status"),
                &json!({ "status": status }),
            );
            self.stage.net.count_change();
            let resources = (0..).zip(&live).filter_map(|(ordinal, it)| {
                let mut id = identifier(ordinal, it.as_ref()?);
                id["uid"] = it.as_ref()?["metadata"]["uid"].clone();
                Some(id)
            });
            merge(
                self.server(),
                &(path(&applied) + "/status"),
                &json!({ "status": { "appliedResources": Vec::from_iter(resources) } }),
            );
        }
        Some(())
    }

    /// Returns the object on the member, or none if it can't be applied.
    fn apply_object(&self, manifest: &Value, owner: &Value) -> Option<Value> {
        let path = path(manifest);
        let before = self.get(&path).unwrap_or_default();
        let works = self.hub().objects(WORKS);
        let namespace = format!("fleet-member-{}", self.member);
        let exists = |it: &Value| {
            works.iter().any(|work| {
                work["metadata"]["namespace"] == namespace && work["metadata"]["name"] == it["name"]
            })
        };
        let owners = Vec::from_iter(items(&before["metadata"]["ownerReferences"]));
        if owners
            .iter()
            .any(|it| it["uid"] != owner["uid"] && exists(it))
        {
            return None;
        }
        let mut object = manifest.clone();
        object["metadata"]["ownerReferences"] = json!([owner]);
        if owners.iter().any(|it| it["uid"] != owner["uid"]) {
            merge(
                self.server(),
                &path,
                &json!({ "metadata": { "ownerReferences": [owner] } }),
            );
        }
        let url = format!("{path}?fieldManager=work-api-agent&force=true");
        let (is_refused, after) = ask(
            self.server(),
            "PATCH",
            &url,
            "application/apply-patch+yaml",
            &object,
        );
        if !is_refused
            && after["metadata"]["resourceVersion"] != before["metadata"]["resourceVersion"]
        {
            self.has_written(&Method::PATCH, &path);
        }
        (!is_refused).then_some(after)
    }
}

fn status_of(work: &Value, manifests: &[&Value], live: &[Option<Value>]) -> Value {
    let old = &work["status"];
    let entries = manifests
        .iter()
        .zip(live)
        .enumerate()
        .map(|(ordinal, (manifest, live))| {
            let old = &old["manifestConditions"][ordinal];
            let conditions = match live {
                None => vec![condition(
                    old,
                    "Applied",
                    false,
                    "ManifestApplyFailed",
                    &Value::Null,
                )],
                Some(live) => {
                    let reason = is_available(live).map_or("NotTrackable", |it| {
                        if it {
                            "Available"
                        } else {
                            "ManifestNotAvailableYet"
                        }
                    });
                    vec![
                        condition(old, "Applied", true, "Applied", live),
                        condition(
                            old,
                            "Available",
                            is_available(live) != Some(false),
                            reason,
                            live,
                        ),
                    ]
                }
            };
            json!({ "identifier": identifier(ordinal, manifest), "conditions": conditions })
        });
    let states = Vec::from_iter(live.iter().flatten().map(is_available));
    let applied = condition(old, "Applied", true, "AllManifestsApplied", work);
    let conditions = if live.contains(&None) {
        vec![condition(
            old,
            "Applied",
            false,
            "SomeManifestsAreNotApplied",
            work,
        )]
    } else if states.contains(&Some(false)) {
        vec![
            applied,
            condition(
                old,
                "Available",
                false,
                "SomeManifestsAreNotAvailable",
                work,
            ),
        ]
    } else {
        let reason = if states.contains(&None) {
            "WorkNotTrackable"
        } else {
            "AllManifestsAvailable"
        };
        vec![applied, condition(old, "Available", true, reason, work)]
    };
    json!({ "conditions": conditions, "manifestConditions": Vec::from_iter(entries) })
}
