//! Reads objects from the API servers, as a user would.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;
use windlass_simulator::{Server, text};

use super::history::{Cluster, Origin, Phase};
use crate::fleet::{Delivery, Fleet, HUB};
use crate::script::ClassState;
use crate::wish::{Version, Wish};

pub(crate) const APPLIED_WORKS: &str = "appliedworks.placement.kubernetes-fleet.io";
pub(crate) const BINDINGS: &str = "clusterresourcebindings.placement.kubernetes-fleet.io";
pub(crate) const GADGETS: &str = "gadgets.example.com";

pub(crate) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// A condition of a status, or null.
pub(crate) fn find<'a>(status: &'a Value, type_: &str) -> &'a Value {
    let found = items(&status["conditions"]).find(|it| it["type"] == type_);
    found.unwrap_or(&Value::Null)
}

/// The status of a condition: `True`, `False`, `Unknown`, or empty if it is missing.
pub(crate) fn condition<'a>(status: &'a Value, type_: &str) -> &'a str {
    text(find(status, type_), "/status")
}

pub(crate) fn is_deleted(object: &Value) -> bool {
    object["metadata"]["deletionTimestamp"].is_string()
}

pub(crate) fn has_applied_work(object: &Value) -> bool {
    items(&object["metadata"]["ownerReferences"]).any(|it| it["kind"] == "AppliedWork")
}

/// Whether an object belongs to a placement. If an operator has replaced its owners, only the label shows that.
pub(crate) fn is_placed(object: &Value) -> bool {
    let metadata = &object["metadata"];
    has_applied_work(object)
        || metadata["ownerReferences"].is_array()
            && metadata["labels"]["windlass.dev/placed"] == "true"
}

pub(crate) fn name_of(object: &Value) -> &str {
    text(object, "/metadata/name")
}

/// The placement that a binding or a snapshot belongs to.
pub(crate) fn parent_of(object: &Value) -> &str {
    let name = &object["metadata"]["labels"]["kubernetes-fleet.io/parent-CRP"];
    name.as_str().unwrap_or_default()
}

/// The objects of both scopes on the hub, such as `resourcebindings` and `clusterresourcebindings`.
pub(crate) fn of_both_scopes(hub: &Server, resource: &str) -> Vec<Arc<Value>> {
    let list = |scope| hub.objects(&format!("{scope}{resource}.placement.kubernetes-fleet.io"));
    ["cluster", ""].map(list).concat()
}

pub(crate) fn placement(hub: &Server, app: &str) -> Option<Arc<Value>> {
    let mut all = of_both_scopes(hub, "resourceplacements").into_iter();
    all.find(|it| name_of(it) == app)
}

/// Whether a placement is `Ready` in its current generation.
pub(crate) fn is_ready(placement: &Value) -> bool {
    let status = &placement["status"];
    condition(status, "Ready") == "True"
        && status["observedGeneration"] == placement["metadata"]["generation"]
}

pub(crate) fn member_cluster(hub: &Server, member: &str) -> Option<Arc<Value>> {
    let all = hub.objects("memberclusters.cluster.kubernetes-fleet.io");
    all.into_iter().find(|it| name_of(it) == member)
}

pub(crate) fn is_paused(cluster: &Value) -> bool {
    cluster["metadata"]["annotations"]["windlass.dev/pause"] == "true"
}

pub(crate) fn is_cordoned(cluster: &Value) -> bool {
    items(&cluster["spec"]["taints"]).next().is_some()
}

pub(crate) fn runs_of(hub: &Server, app: &str) -> Vec<Arc<Value>> {
    let mut runs = of_both_scopes(hub, "stagedupdateruns");
    runs.retain(|it| it["spec"]["placementName"] == app && !is_deleted(it));
    runs
}

/// The names of an app's resource snapshots that are labelled as the latest.
pub(crate) fn latest_snapshots(hub: &Server, app: &str) -> Vec<String> {
    let mut all = of_both_scopes(hub, "resourcesnapshots");
    all.retain(|it| {
        parent_of(it) == app
            && it["metadata"]["labels"]["kubernetes-fleet.io/is-latest-snapshot"] == "true"
    });
    all.iter().map(|it| name_of(it).to_owned()).collect()
}

/// An update run of the app that has not ended.
pub(crate) fn open_run(hub: &Server, app: &str) -> Option<Arc<Value>> {
    let mut runs = runs_of(hub, app).into_iter();
    runs.rfind(|it| !phase(&it["status"]).is_over())
}

pub(crate) fn origin(run: &Value, app: &str) -> Origin {
    match run["metadata"]["labels"]["windlass.dev/auto-run"].as_str() {
        Some(_)
            if run["metadata"]["annotations"]
                .to_string()
                .contains("isReturn") =>
        {
            Origin::Return
        }
        Some("version") => Origin::NewVersion,
        Some(_) => Origin::CatchUp,
        None if name_of(run).starts_with(&format!("{app}-run-")) => Origin::User,
        None if name_of(run).starts_with(&format!("{app}-retry-")) => Origin::Retry,
        None => Origin::Rollback,
    }
}

pub(crate) fn phase(status: &Value) -> Phase {
    match (
        condition(status, "Initialized"),
        condition(status, "Succeeded"),
    ) {
        ("False", _) => Phase::Abandoned,
        _ if condition(status, "Superseded") == "True" => Phase::Abandoned,
        (_, "True") => Phase::Succeeded,
        (_, "False") => Phase::Failed,
        _ if status["rollbackStatus"].is_array() => Phase::RollingBack,
        _ if find(status, "Progressing")["reason"] == "UpdateRunStuck" => Phase::Stuck,
        ("True", _) => Phase::Active,
        _ => Phase::Created,
    }
}

/// A binding that is not being deleted.
#[derive(Clone, Debug)]
pub(crate) struct Bound {
    pub cluster: Cluster,
    pub object: Arc<Value>,
    pub role: Role,
}

/// Those of the hub's marks on a binding for which the oracle has found a cause. Only these excuse anything.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Role {
    pub is_failed_over: bool,
    /// The cluster for which a failover or a rebalance has added it.
    pub replaces: Option<Cluster>,
    /// A move, an eviction or a rollout is about to remove it.
    pub is_leaving: bool,
    /// Its cluster keeps a version that the hub doesn't know.
    pub keeps_version: bool,
}

impl Bound {
    pub(crate) fn name(&self) -> &str {
        name_of(&self.object)
    }

    pub(crate) fn uid(&self) -> &str {
        text(&self.object, "/metadata/uid")
    }

    pub(crate) fn is_selected(&self) -> bool {
        self.object["spec"]["state"] != "Unscheduled"
    }

    pub(crate) fn annotation(&self, name: &str) -> Option<&str> {
        let all = self.object["metadata"]["annotations"].as_object()?;
        let is_it = |key: &str| key.strip_prefix("windlass.dev/") == Some(name);
        all.iter().find(|(key, _)| is_it(key))?.1.as_str()
    }

    pub(crate) fn snapshot(&self) -> &str {
        text(&self.object, "/spec/resourceSnapshotName")
    }

    /// The names of the snapshots that it asks for.
    pub(crate) fn version(&self) -> [&Value; 3] {
        [
            "resourceSnapshotName",
            "resourceOverrideSnapshots",
            "clusterResourceOverrideSnapshots",
        ]
        .map(|it| &self.object["spec"][it])
    }

    /// Whether it reports what it asks for as available.
    pub(crate) fn is_available(&self) -> bool {
        let available = find(&self.object["status"], "Available");
        available["status"] == "True"
            && available["observedGeneration"] == self.object["metadata"]["generation"]
    }

    /// Whether it says that its cluster has declined its version.
    pub(crate) fn is_declined(&self) -> bool {
        let found = find(&self.object["status"], "CopyFound");
        self.annotation("provisional").is_some()
            && found["observedGeneration"] == self.object["metadata"]["generation"]
    }

    /// Whether it says that the hub can't build what it asks for.
    pub(crate) fn is_unbuilt(&self) -> bool {
        ["Overridden", "WorkSynchronized"]
            .iter()
            .any(|it| condition(&self.object["status"], it) == "False")
            && !self.says_it_keeps_version()
    }

    /// Its count of divided replicas.
    pub(crate) fn count(&self) -> u64 {
        let record = self
            .annotation("replicas")
            .map(|it| it.parse::<Value>().unwrap());
        let workload = format!("Deployment.apps/{}/app", parent_of(&self.object));
        let count = record.unwrap_or_default()["workloads"][workload]["count"].as_u64();
        count.unwrap_or_default()
    }

    pub(crate) const fn stands_in(&self) -> bool {
        self.role.replaces.is_some()
    }

    /// Whether a failover has added it, and it has never been available.
    pub(crate) fn is_new_replacement(&self) -> bool {
        let record = self.annotation("replacement").filter(|_| self.stands_in());
        record.is_some_and(|it| it.contains("Failover") && !it.contains("wasAvailable"))
    }

    pub(crate) const fn is_failed_over(&self) -> bool {
        self.role.is_failed_over
    }

    pub(crate) const fn is_leaving(&self) -> bool {
        self.role.is_leaving
    }

    pub(crate) const fn keeps_version(&self) -> bool {
        self.role.keeps_version
    }

    pub(crate) fn says_it_replaces(&self) -> Option<&str> {
        self.annotation("replaces")
    }

    pub(crate) fn says_it_failed_over(&self) -> bool {
        self.annotation("failed-over").is_some()
    }

    pub(crate) fn says_it_leaves(&self) -> bool {
        let mark = self.annotation("moves-to").or(self.annotation("evicting"));
        mark.is_some() || !self.is_selected()
    }

    pub(crate) fn says_it_keeps_version(&self) -> bool {
        condition(&self.object["status"], "VersionKept") == "True"
    }

    /// The UID of the run that has changed it last.
    pub(crate) fn run(&self) -> Option<&str> {
        self.annotation("update-run")
    }
}

/// An app's bindings, also those that are being deleted.
pub(crate) fn all_bindings(fleet: &Fleet, app: &str) -> impl Iterator<Item = Bound> {
    let all = of_both_scopes(fleet.server(HUB), "resourcebindings").into_iter();
    all.filter(move |it| parent_of(it) == app)
        .map(|object| Bound {
            cluster: fleet.member(text(&object, "/spec/targetCluster")).unwrap(),
            object,
            role: Role::default(),
        })
}

pub(crate) fn bindings(fleet: &Fleet, app: &str) -> Vec<Bound> {
    let all = all_bindings(fleet, app);
    all.filter(|it| !is_deleted(&it.object)).collect()
}

/// The clusters with a binding that is being deleted.
pub(crate) fn being_unbound(fleet: &Fleet, app: &str) -> Vec<Cluster> {
    let deleted = all_bindings(fleet, app).filter(|it| is_deleted(&it.object));
    deleted.map(|it| it.cluster).collect()
}

/// Whether a rollback has changed a binding last.
pub(crate) fn is_rolled_back(fleet: &Fleet, binding: &Bound) -> bool {
    let app = parent_of(&binding.object);
    let mut runs = runs_of(fleet.server(HUB), app).into_iter();
    let run = runs.find(|it| it["metadata"]["uid"].as_str() == binding.run());
    run.is_some_and(|it| origin(&it, app).goes_back() || it["status"]["rollbackStatus"].is_array())
}

pub(crate) fn snapshot_name(app: &str, index: &str) -> String {
    format!("{app}-{index}-snapshot")
}

pub(crate) fn snapshot_at<'a>(
    snapshots: &'a [Arc<Value>],
    app: &str,
    index: &str,
) -> Option<&'a Arc<Value>> {
    let name = snapshot_name(app, index);
    snapshots.iter().find(|it| name_of(it) == name)
}

pub(crate) fn snapshot_of(fleet: &Fleet, binding: &Bound) -> Option<Arc<Value>> {
    let mut snapshots = of_both_scopes(fleet.server(HUB), "resourcesnapshots").into_iter();
    snapshots.find(|it| name_of(it) == binding.snapshot())
}

pub(crate) fn hash_of(snapshot: &Value) -> Option<&str> {
    snapshot["metadata"]["annotations"]["kubernetes-fleet.io/resource-hash"].as_str()
}

/// Whether a rebuilt hub has other content under the name of a restored binding's snapshot.
pub(crate) fn names_other_content(fleet: &Fleet, binding: &Bound) -> bool {
    let recorded = binding
        .annotation("snapshot-hash")
        .and_then(|it| it.split_once('/'));
    snapshot_of(fleet, binding)
        .zip(recorded)
        .is_some_and(|(snapshot, (_, hash))| {
            hash_of(&snapshot).is_some_and(|it| !it.starts_with(hash))
        })
}

/// Whether a binding names a snapshot without any object of a kind.
pub(crate) fn lacks_kind(fleet: &Fleet, binding: &Bound, kind: &str) -> bool {
    snapshot_of(fleet, binding).is_some_and(|it| {
        items(&it["spec"]["selectedResources"])
            .map(workload_or_self)
            .all(|it| it["kind"] != kind)
    })
}

/// The Deployment in the envelope of a folder, or else the object itself.
pub(crate) fn workload_or_self(object: &Value) -> &Value {
    let packed = Some(&object["data"]["c"]);
    packed
        .filter(|it| it["kind"] == "Deployment")
        .unwrap_or(object)
}

/// The object of an app with this name.
pub(crate) fn object(server: &Server, resource: &str, app: &str, name: &str) -> Option<Arc<Value>> {
    let mut all = server.objects(resource).into_iter();
    all.find(|it| name_of(it) == name && it["metadata"]["namespace"] == app)
}

/// The AppliedWorks of an app on a member.
pub(crate) fn applied_works(member: &Server, app: &str) -> impl Iterator<Item = Arc<Value>> {
    let all = member.objects(APPLIED_WORKS).into_iter();
    all.filter(move |it| name_of(it).starts_with(app))
}

/// The tag of the image that an object belongs to.
pub(crate) fn image_of(object: &Value) -> u64 {
    let image = text(
        &object["spec"]["template"]["spec"]["containers"][0],
        "/image",
    );
    let tag = image.rsplit_once(':').map(|(_, tag)| tag);
    let given = tag.unwrap_or_else(|| text(object, "/data/version"));
    given.parse().unwrap_or_default()
}

/// An app's Deployment on a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Deployed {
    pub version: Version,
    pub replicas: u64,
    /// Available replicas of any version, without those that are about to stop.
    pub available: u64,
    /// Whether all replicas are updated and available.
    pub runs: bool,
    /// Whether it runs, and the app's custom resource is ready, too.
    pub is_ready: bool,
}

pub(crate) type Copies = BTreeMap<&'static str, Deployed>;

pub(crate) fn deployed(fleet: &Fleet, wish: &Wish, member: &str) -> Option<Deployed> {
    let found = object(fleet.server(member), "deployments.apps", wish.name, "app")?;
    let number = |of: &Value| of.as_u64().unwrap_or_default();
    let (status, replicas) = (&found["status"], number(&found["spec"]["replicas"]));
    let tuning = |of: &Value| text(of, "/metadata/labels/tuning").parse().unwrap_or(0);
    let available = number(&status["availableReplicas"]).min(replicas);
    let runs = status["observedGeneration"] == found["metadata"]["generation"]
        && number(&status["updatedReplicas"]) >= replicas
        && status["unavailableReplicas"].is_null()
        && available == replicas;
    // The health rule is in the class, and KubeFleet's agent doesn't evaluate it.
    let has_rule = wish.app.has_gadget()
        && wish.class != ClassState::Detached
        && fleet.delivery(member) != Delivery::KubeFleet;
    let gadget_works = || {
        // The hub's flags may exclude the kind.
        let is_left_out = || {
            bindings(fleet, wish.name)
                .iter()
                .any(|it| it.cluster == member && lacks_kind(fleet, it, "Gadget"))
        };
        object(fleet.server(member), GADGETS, wish.name, "app").map_or_else(is_left_out, |it| {
            it["status"]["observedGeneration"] == it["metadata"]["generation"]
                && condition(&it["status"], "Ready") == "True"
        })
    };
    Some(Deployed {
        version: Version {
            image: image_of(&found),
            tuning: tuning(&found).max(tuning(&found["spec"]["template"])),
        },
        replicas,
        available,
        runs,
        is_ready: runs && (!has_rule || gadget_works()),
    })
}

pub(crate) fn copies(fleet: &Fleet, wish: &Wish) -> Copies {
    let copy = |member: &&'static str| Some((*member, deployed(fleet, wish, member)?));
    wish.members.keys().filter_map(copy).collect()
}
