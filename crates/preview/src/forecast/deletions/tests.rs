use kube::ResourceExt;
use serde_json::{Value, json};
use windlass_api::binding::BindingState;
use windlass_api::registry::keys;
use windlass_api::registry::keys::KEEP;
use windlass_api::scoped::Binding;
use windlass_api::{Time, labels};
use windlass_objects::manifest::Source;
use windlass_plan::content::Content;
use windlass_plan::overrides::permission;
use windlass_plan::overrides::resolved::Resolved;
use windlass_plan::overrides::version::Version;
use windlass_plan::record::OVERRIDES_MAY;
use windlass_plan::snapshots::LatestSnapshot;

use super::super::tests::hub::{Hub, NOW, cluster, placement, selection};
use super::super::{HubState, variants};
use super::dropped::{DropDetectionInputs, find_dropped_objects};
use super::read::may_reference;
use super::*;

fn object(kind: &str, name: &str) -> Value {
    let version = match kind {
        "StatefulSet" | "Deployment" => "apps/v1",
        "Job" => "batch/v1",
        _ => "v1",
    };
    let namespace = (kind != "Namespace").then_some("web");
    json!({"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": namespace}})
}

fn with(mut object: Value, field: &str, value: Value) -> Value {
    object[field] = value;
    object
}

fn namespace() -> Value {
    object("Namespace", "web")
}

fn claim() -> Value {
    object("PersistentVolumeClaim", "data")
}

fn config() -> Value {
    object("ConfigMap", "c")
}

fn manifests(objects: &[Value], uid: &str) -> Vec<Arc<Manifest>> {
    let of = |object: &Value| Manifest::of_snapshot(object.clone());
    let all = objects.iter().map(of);
    all.map(|manifest| Arc::new(manifest.made_from(Some(Source::new(uid, None)))))
        .collect()
}

/// A placement with disposable data that has delivered objects to the clusters a (prod) and b (dev).
struct Scene {
    live: HubState,
    earlier: DropDetectionInputs,
    others: Vec<OtherPlacement>,
}

impl Scene {
    fn of(objects: &[Value]) -> Self {
        let policy = json!({"placementType": "PickFixed", "clusterNames": ["a", "b"]});
        let clusters = vec![cluster("a", "prod"), cluster("b", "dev")];
        let mut hub = Hub::new(placement(&policy, &json!({}), "RollingUpdate"), clusters);
        hub.run(|all| all);
        let mut scene = Self {
            live: hub.live(),
            earlier: DropDetectionInputs::default(),
            others: Vec::new(),
        };
        scene.annotate(keys::DISPOSABLE_DATA, "true");
        scene.select(objects, "first");
        let latest = scene.live.picture.groups.newest().unwrap();
        let content = scene.content(&latest);
        scene.earlier.contents.insert(latest.name, content);
        scene
    }

    fn content(&self, snapshot: &LatestSnapshot) -> Content {
        variants::snapshot_content(&self.live, snapshot, self.live.selection.as_ref().unwrap())
    }

    fn select(&mut self, objects: &[Value], uid: &str) {
        let mut selected = selection(1);
        selected.manifests = manifests(objects, uid);
        self.live.selection = Ok(selected);
    }

    fn placement(&mut self) -> &mut Placement {
        Arc::make_mut(&mut self.live.picture.placement)
    }

    fn annotate(&mut self, key: &str, value: &str) {
        let annotations = self.placement().annotations_mut();
        annotations.insert(key.to_owned(), value.to_owned());
    }

    fn deselect_b(&mut self) {
        let policy = self.placement().spec.policy.as_mut().unwrap();
        policy.cluster_names = Some(vec!["a".to_owned()]);
    }

    fn deliver_to_b(&mut self, mode: &str) {
        let b = Arc::make_mut(&mut self.live.picture.clusters[1]);
        b.annotations_mut()
            .insert(keys::DELIVERY.into(), mode.into());
    }

    fn binding_b(&mut self) -> &mut Binding {
        Arc::make_mut(&mut self.live.picture.bindings[1])
    }

    fn add_other(&mut self, cluster: &str, objects: &[Value]) {
        self.others.push(OtherPlacement {
            key: ObjectKey::cluster("heir"),
            wanted: [(cluster.to_owned(), manifests(objects, "first").into())]
                .into_iter()
                .collect(),
        });
    }

    /// Deletes the claim on production clusters.
    fn add_override(&mut self) {
        let snapshot = json!({"metadata": {"name": "o-0", "namespace": "web"}, "spec": {"overrideHash": "",
            "overrideSpec": {
                "resourceSelectors": [{"group": "", "version": "v1", "kind": "PersistentVolumeClaim", "name": "data"}],
                "policy": {"overrideRules": [{"overrideType": "Delete", "clusterSelector":
                    {"clusterSelectorTerms": [{"labelSelector": {"matchLabels": {"env": "prod"}}}]}}]}}}});
        let version = Version::Namespaced(Arc::new(serde_json::from_value(snapshot).unwrap()));
        let observed = &mut self.live.picture;
        let clusters = observed.clusters.clone();
        observed.overrides = Resolved::new(observed.key(), vec![version], [], clusters, Vec::new());
    }

    fn lines(&self) -> Vec<String> {
        let (losses, unknown) = find_dropped_objects(&self.live, &self.earlier);
        assert_eq!(unknown, BTreeSet::new());
        let line = |one: &Deletion| {
            let (effect, clusters) = (&one.effect, one.clusters.join(","));
            let data = if effect.loses_data() { " DATA" } else { "" };
            let action = effect.action.as_str();
            format!("{action} {} {clusters} {}{data}", one.id.name, effect.cause)
        };
        let all = decide_deletions(&self.live.picture.placement, &losses, &self.others);
        all.iter().map(line).collect()
    }
}

const NOTHING: [&str; 0] = [];

#[test]
fn deselected_objects_are_deleted_with_data_listed_first() {
    let mut scene = Scene::of(&[namespace(), config(), claim()]);
    assert_eq!(scene.lines(), NOTHING);
    scene.select(&[namespace()], "first");
    let expected = ["delete data a,b removed DATA", "delete c a,b removed"];
    assert_eq!(scene.lines(), expected);
}

#[test]
fn object_removed_from_an_envelope_is_deleted() {
    let envelope = |data| {
        json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ResourceEnvelope",
            "metadata": {"name": "e", "namespace": "web"}, "data": data})
    };
    let mut scene = Scene::of(&[envelope(json!({"a": config(), "b": claim()}))]);
    scene.select(&[envelope(json!({"a": config()}))], "first");
    assert_eq!(scene.lines(), ["delete data a,b removed DATA"]);
}

#[test]
fn changing_the_api_version_deletes_nothing() {
    let mut scene = Scene::of(&[config()]);
    scene.select(&[with(config(), "apiVersion", json!("v2"))], "first");
    assert_eq!(scene.lines(), NOTHING);
}

#[test]
fn object_is_handed_over_only_where_another_placement_wants_it() {
    let mut scene = Scene::of(&[namespace(), claim()]);
    scene.select(&[namespace()], "first");
    scene.add_other("a", &[claim()]);
    let expected = ["delete data b removed DATA", "hand over data a removed"];
    assert_eq!(scene.lines(), expected);
}

#[test]
fn delete_override_is_listed_until_it_is_rolled_out() {
    let mut scene = Scene::of(&[namespace(), claim()]);
    scene.add_override();
    assert_eq!(scene.lines(), ["delete data a override DATA"]);

    let overrides = scene.live.picture.overrides.clone();
    let binding = Arc::make_mut(&mut scene.live.picture.bindings[0]);
    overrides.lists(&binding.spec).set(&mut binding.spec);
    OVERRIDES_MAY.set(binding, overrides.effect(&binding.spec).as_ref());
    assert_eq!(scene.lines(), NOTHING);

    // The binding refers to the same override, but the cluster's earlier labels gave it a different effect.
    let binding = Arc::make_mut(&mut scene.live.picture.bindings[0]);
    OVERRIDES_MAY.set(binding, Some(&permission::Effect::Nothing));
    assert_eq!(scene.lines(), ["delete data a override DATA"]);
}

#[test]
fn namespace_is_kept_if_it_contains_kept_objects() {
    let mut kept = claim();
    kept["metadata"]["annotations"] = json!({KEEP: "true"});
    for (inner, expected) in [
        (
            config(),
            ["delete c b deselected", "delete web b deselected"],
        ),
        (kept, ["keep data b deselected", "keep web b deselected"]),
    ] {
        let mut scene = Scene::of(&[namespace(), inner]);
        scene.deselect_b();
        assert_eq!(scene.lines(), expected);
    }
}

#[test]
fn keep_annotation_counts_before_it_is_rolled_out() {
    let mut kept = claim();
    kept["metadata"]["annotations"] = json!({KEEP: "true"});
    let envelope = |claim| {
        json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ResourceEnvelope",
            "metadata": {"name": "e", "namespace": "web"}, "data": {"a": claim}})
    };
    for (on_the_clusters, on_the_hub) in [
        (claim(), kept.clone()),
        (envelope(claim()), envelope(kept.clone())),
        (kept, claim()),
    ] {
        let mut scene = Scene::of(&[namespace(), on_the_clusters]);
        scene.select(&[namespace(), on_the_hub], "first");
        scene.deselect_b();
        assert_eq!(
            scene.lines(),
            ["keep data b deselected", "keep web b deselected"]
        );
    }
}

#[test]
fn namespace_deletion_waits_for_objects_of_another_placement() {
    let mut scene = Scene::of(&[namespace()]);
    scene.deselect_b();
    scene.add_other("b", &[claim()]);
    assert_eq!(scene.lines(), ["hold web b deselected"]);
}

#[test]
fn protection_level_decides_which_deletions_are_held() {
    let mut scene = Scene::of(&[config(), claim()]);
    scene.annotate(keys::DELETION_PROTECTION, "true");
    scene.earlier.found = Some(manifests(&[config()], "first").into());
    assert_eq!(scene.lines(), ["hold data a,b removed"]);

    let mut scene = Scene::of(&[claim()]);
    scene.deselect_b();
    scene.annotate(keys::DELETION_PROTECTION, "true");
    report_on_b(&mut scene, &[claim()], &[claim()]);
    assert_eq!(scene.lines(), ["keep data b deselected"]);
    scene.annotate(keys::DELETION_PROTECTION, "all");
    assert_eq!(scene.lines(), ["hold data b deselected"]);
}

#[test]
fn a_deleted_placement_deletes_its_objects_unless_it_abandons_them() {
    let mut scene = Scene::of(&[claim()]);
    scene.placement().metadata.deletion_timestamp = Some(Time(NOW));
    assert_eq!(scene.lines(), ["delete data a,b placementDeleted DATA"]);
    scene.annotate(keys::DELETION_PROTECTION, "true");
    assert_eq!(scene.lines(), ["keep data a,b placementDeleted"]);
    scene.annotate(keys::DELETE_STRATEGY, labels::ABANDON);
    assert_eq!(scene.lines(), NOTHING);
}

#[test]
fn pending_removal_is_listed_unless_the_cluster_is_reselected() {
    let mut scene = Scene::of(&[claim()]);
    let binding = scene.binding_b();
    binding.metadata.deletion_timestamp = Some(Time(NOW));
    binding.spec.state = BindingState::Unscheduled;
    assert_eq!(scene.lines(), NOTHING);
    scene.deselect_b();
    assert_eq!(scene.lines(), ["delete data b deselected DATA"]);
    let evicted = (keys::EVICTED.to_owned(), "true".to_owned());
    scene.binding_b().annotations_mut().extend([evicted]);
    assert_eq!(scene.lines(), ["delete data b evicted DATA"]);
}

#[test]
fn leaving_cluster_loses_objects_only_if_purged() {
    let mut scene = Scene::of(&[claim()]);
    let member = Arc::make_mut(&mut scene.live.picture.clusters[1]);
    member.metadata.deletion_timestamp = Some(Time(NOW));
    assert_eq!(scene.lines(), NOTHING);
    let member = Arc::make_mut(&mut scene.live.picture.clusters[1]);
    let purge = (keys::PURGE.to_owned(), "true".to_owned());
    member.annotations_mut().extend([purge]);
    assert_eq!(scene.lines(), ["delete data b purged DATA"]);
}

#[test]
fn deletions_include_objects_of_the_version_a_cluster_still_runs() {
    let mut scene = Scene::of(&[config()]);
    scene.select(&[config(), claim()], "first");
    let content = scene.content(&LatestSnapshot::default());
    scene.earlier.contents.insert("older".to_owned(), content);
    scene.select(&[config()], "first");
    let leftover = json!([{"version": "v1", "kind": "Secret", "namespace": "web", "name": "s", "message": "m"}]);
    let status = scene.binding_b().status.as_mut().unwrap();
    status.observed_resource_snapshot_name = Some("older".to_owned());
    status.leftover_placements = serde_json::from_value(leftover).unwrap();
    let expected = ["delete data b removed DATA", "hold s b removed"];
    assert_eq!(scene.lines(), expected);
}

#[test]
fn only_a_new_uid_with_changed_immutable_fields_recreates_objects() {
    let deployment = |selector: &str, replicas: u8| {
        let spec = json!({"selector": selector, "replicas": replicas});
        with(object("Deployment", "app"), "spec", spec)
    };
    let class = |name: &str| with(claim(), "spec", json!({"storageClassName": name}));
    let recreated = Some("recreate app a,b replaced");
    for (old, new, uid, expected) in [
        (deployment("x", 1), deployment("y", 1), "second", recreated),
        (deployment("x", 1), deployment("y", 1), "first", None),
        (deployment("x", 1), deployment("x", 2), "second", None),
        (class("x"), class("x"), "second", None),
        (
            class("x"),
            class("y"),
            "second",
            Some("hold data a,b replaced"),
        ),
    ] {
        let mut scene = Scene::of(&[old]);
        scene.select(&[new], uid);
        assert_eq!(scene.lines(), Vec::from_iter(expected));
    }
}

#[test]
fn a_job_is_recreated_for_a_new_template_unless_kubefleets_agent_applies_it() {
    let job = |template: &str, completions: u8| {
        let spec = json!({"template": template, "completions": completions});
        with(object("Job", "j"), "spec", spec)
    };
    for (new, uid, delivery_to_b, expected) in [
        (
            job("y", 1),
            "first",
            "push",
            Some("recreate j a,b replaced"),
        ),
        (job("y", 1), "first", "pull", Some("recreate j a replaced")),
        (
            job("y", 1),
            "first",
            "ours",
            Some("recreate j a,b replaced"),
        ),
        (job("x", 2), "second", "push", None),
    ] {
        let mut scene = Scene::of(&[job("x", 1)]);
        scene.select(&[new], uid);
        let b = Arc::make_mut(&mut scene.live.picture.clusters[1]);
        b.annotations_mut()
            .insert(keys::DELIVERY.into(), delivery_to_b.into());
        if delivery_to_b == "ours" {
            let agents = b.status.as_mut().and_then(|it| it.agent_status.as_mut());
            agents.unwrap()[0].protocol = Some(windlass_api::member::AGENT_PROTOCOL);
        }
        assert_eq!(scene.lines(), Vec::from_iter(expected));
    }
}

#[test]
fn a_snapshot_that_cannot_be_read_is_reported() {
    let mut scene = Scene::of(&[claim()]);
    scene.binding_b().spec.resource_snapshot_name = "lost".to_owned();
    let (_, unknown) = find_dropped_objects(&scene.live, &scene.earlier);
    assert_eq!(Vec::from_iter(unknown), ["b"]);
}

#[test]
fn only_placements_that_may_select_an_object_are_read() {
    let id = Manifest::of_snapshot(claim()).id;
    for (namespace, group, kind, name, expected) in [
        (None, "", "Namespace", Some("web"), true),
        (None, "", "Namespace", None, true),
        (None, "", "Namespace", Some("other"), false),
        (None, "", "PersistentVolume", None, false),
        (
            None,
            windlass_api::PLACEMENT_GROUP,
            "ClusterResourceEnvelope",
            Some("e"),
            true,
        ),
        (Some("web"), "", "ConfigMap", None, true),
        (Some("other"), "", "PersistentVolumeClaim", None, false),
    ] {
        let placement = json!({"metadata": {"name": "p", "namespace": namespace},
            "spec": {"resourceSelectors": [{"group": group, "version": "v1", "kind": kind, "name": name}]}});
        let placement = serde_json::from_value(placement).unwrap();
        assert_eq!(may_reference(&placement, &id), expected, "{kind} {name:?}");
    }
}

/// Gives cluster b a record about its data.
fn report_on_b(scene: &mut Scene, holders: &[Value], claims: &[Value]) {
    let id = |object: &Value| Manifest::of_snapshot(object.clone()).id;
    let holders = Vec::from_iter(
        holders
            .iter()
            .map(|it| json!({"id": id(it), "volumes": "Bound"})),
    );
    let record = json!({"holders": holders, "claims": Vec::from_iter(claims.iter().map(id))});
    let annotations = scene.binding_b().annotations_mut();
    annotations.insert(keys::DATA.to_owned(), record.to_string());
}

#[test]
fn an_object_stays_where_its_cluster_reports_data_unless_that_is_disposable() {
    for (disposable, on_b) in [
        ("false", "keep c b removed"),
        ("true", "delete c b removed DATA"),
    ] {
        let mut scene = Scene::of(&[namespace(), config()]);
        scene.annotate(keys::DISPOSABLE_DATA, disposable);
        report_on_b(&mut scene, &[config()], &[]);
        scene.select(&[namespace()], "first");
        let expected = BTreeSet::from([on_b, "delete c a removed"].map(str::to_owned));
        assert_eq!(BTreeSet::from_iter(scene.lines()), expected);
    }
}

#[test]
fn the_claims_of_a_stateful_set_are_listed_with_it() {
    let spec = json!({"volumeClaimTemplates": [{"metadata": {"name": "wal"}}]});
    let set = with(object("StatefulSet", "db"), "spec", spec);
    for (mode, name, disposable, has_heir, expected) in [
        (
            "push",
            "wal-db-0",
            "false",
            false,
            "keep wal-db-0 b removed",
        ),
        (
            "push",
            "wal-db-0",
            "true",
            false,
            "delete wal-db-0 b removed DATA",
        ),
        (
            "push",
            "wal-db-0",
            "true",
            true,
            "hand over wal-db-0 b removed",
        ),
        ("push", "wal-other-0", "true", false, ""),
        (
            "pull",
            "wal-db-*",
            "false",
            false,
            "keep wal-db-* b removed",
        ),
    ] {
        let mut scene = Scene::of(&[namespace(), set.clone()]);
        scene.annotate(keys::DISPOSABLE_DATA, disposable);
        scene.deliver_to_b(mode);
        report_on_b(&mut scene, &[], &[object("PersistentVolumeClaim", name)]);
        if has_heir {
            scene.add_other("b", std::slice::from_ref(&set));
        }
        scene.select(&[namespace()], "first");
        let found = scene.lines().into_iter().find(|it| it.contains(" wal-"));
        assert_eq!(found.unwrap_or_default(), expected);
    }
}

#[test]
fn with_kubefleets_agent_a_declared_claim_keeps_its_namespace() {
    let mut scene = Scene::of(&[namespace(), claim()]);
    scene.annotate(keys::DISPOSABLE_DATA, "false");
    scene.deliver_to_b("pull");
    report_on_b(&mut scene, &[claim()], &[claim()]);
    scene.deselect_b();
    assert_eq!(
        scene.lines(),
        ["keep web b deselected", "keep data b deselected"]
    );
}
