//! An app's own controller changes the app's objects. The scenarios act as that controller.
//!
//! The webhooks are for a group that no cluster has, so no API server calls them.

mod completed;
mod fights;
mod owners;

use serde_json::{Value, json};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBER: &str = "member-1";
const API: &str = "placement.kubernetes-fleet.io/v1beta1";
const VALIDATING: &str = "ValidatingWebhookConfiguration";
const MUTATING: &str = "MutatingWebhookConfiguration";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        owners::replaced_owners_cause_no_write_and_the_objects_stay_ours,
        owners::other_placement_gets_the_object_only_by_a_hand_over,
        owners::rejoined_cluster_takes_back_an_object_that_a_namespace_owns,
        owners::new_applied_work_takes_the_objects_back,
        owners::hook_with_replaced_owners_runs_once,
        completed::completed_webhooks_stay_with_every_apply_strategy,
        completed::changed_value_of_the_manifest_arrives,
        completed::certificates_of_an_api_service_and_a_conversion_stay,
        completed::switching_a_webhook_off_is_drift,
        completed::webhook_is_switched_on_and_keeps_its_selector_after_kubectl_replace,
        completed::selector_from_before_a_takeover_stays,
        fights::fight_has_one_steady_condition_until_its_advice_is_taken,
        fights::version_without_the_field_ends_a_fight_after_a_restart,
        fights::fight_ends_after_its_writer_and_spoils_no_version,
        fights::fight_ends_although_other_objects_cause_syncs,
        fights::advice_ends_every_kind_of_fight,
        fights::repeated_deletion_has_one_steady_condition,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    fleets::in_virtual_time::joined("operators", &[MEMBER])
}

/// A placement with a Namespace of the same name, and some objects in envelopes.
struct App {
    name: &'static str,
    objects: Vec<Value>,
    /// More fields of the placement's strategy.
    strategy: Value,
    /// The value of the label `v` on all objects.
    version: u32,
}

impl App {
    fn new(name: &'static str, objects: impl IntoIterator<Item = Value>) -> Self {
        let (objects, strategy) = (Vec::from_iter(objects), json!({}));
        Self {
            name,
            objects,
            strategy,
            version: 0,
        }
    }

    /// Writes the next version, and waits until the member has it.
    fn publish(&mut self, fleet: &Fleet) {
        self.version += 1;
        self.write(fleet);
        eventually("the version has arrived", || {
            let label = |it| get(fleet, it, "{.metadata.labels.v}");
            self.objects
                .iter()
                .all(|it| label(it) == self.version.to_string())
        });
    }

    fn place(&mut self, fleet: &Fleet) {
        self.publish(fleet);
        self.until_ready(fleet, "True");
    }

    fn write(&self, fleet: &Fleet) {
        let name = self.name;
        let contents = |is_namespaced: bool| -> Value {
            let all = self.objects.iter().cloned().enumerate();
            all.filter(|(_, it)| it["metadata"]["namespace"].is_string() == is_namespaced)
                .map(|(at, mut object)| {
                    object["metadata"]["labels"]["v"] = json!(self.version.to_string());
                    (at.to_string(), object)
                })
                .collect()
        };
        let mut strategy = self.strategy.clone();
        strategy["rollingUpdate"] = json!({"unavailablePeriodSeconds": 1});
        let mut objects =
            vec![json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})];
        let mut selectors =
            vec![json!({"group": "", "version": "v1", "kind": "Namespace", "name": name})];
        if contents(true) != json!({}) {
            objects.push(json!({"apiVersion": API, "kind": "ResourceEnvelope",
                "metadata": {"name": name, "namespace": name}, "data": contents(true)}));
        }
        if contents(false) != json!({}) {
            let kind = "ClusterResourceEnvelope";
            objects.push(json!({"apiVersion": API, "kind": kind, "metadata": {"name": name}, "data": contents(false)}));
            selectors.push(json!({"group": "placement.kubernetes-fleet.io", "version": "v1beta1", "kind": kind, "name": name}));
        }
        objects.push(json!({"apiVersion": API, "kind": "ClusterResourcePlacement", "metadata": {"name": name},
            "spec": {"resourceSelectors": selectors, "strategy": strategy}}));
        fleet.apply(
            "hub",
            &Vec::from_iter(objects.iter().map(Value::to_string)).join("\n---\n"),
        );
    }

    fn status(&self, fleet: &Fleet, path: &str) -> String {
        fleet.get("hub", &format!("crp {}", self.name), path)
    }

    fn ready(&self, fleet: &Fleet) -> String {
        fleet.condition(&format!("crp {}", self.name), "Ready", "status")
    }

    fn until_ready(&self, fleet: &Fleet, status: &str) {
        eventually(&format!("Ready of {} is {status}", self.name), || {
            self.ready(fleet) == status
        });
    }

    fn failure(&self, fleet: &Fleet) -> String {
        self.status(
            fleet,
            "{.status.placementStatuses[*].failedPlacements[*].condition.message}",
        )
    }

    fn resource_versions(&self, fleet: &Fleet) -> Vec<String> {
        let version = |it| get(fleet, it, "{.metadata.resourceVersion}");
        self.objects.iter().map(version).collect()
    }

    /// Asserts that the hub comes to rest, is ready, and has not written the objects since they had these versions.
    #[track_caller]
    fn assert_untouched(&self, fleet: &Fleet, versions: &[String]) {
        rest(fleet);
        assert_eq!(self.resource_versions(fleet), versions, "{}", self.name);
        assert_eq!(
            self.ready(fleet),
            "True",
            "{}",
            self.status(fleet, "{.status}")
        );
    }

    fn remove(&self, fleet: &Fleet) {
        fleet.kubectl("hub", &format!("delete crp {} --timeout=60s", self.name));
    }
}

/// How kubectl names an object.
fn target(object: &Value) -> String {
    let text = |value: &Value| value.as_str().unwrap_or("default").to_lowercase();
    let (name, namespace) = (
        &object["metadata"]["name"],
        &object["metadata"]["namespace"],
    );
    format!(
        "{} {} -n {}",
        text(&object["kind"]),
        text(name),
        text(namespace)
    )
}

/// A field of an object on the member.
fn get(fleet: &Fleet, object: &Value, path: &str) -> String {
    fleet.get(MEMBER, &target(object), path)
}

/// Sets fields on the member, by their JSON pointers. Null removes one.
fn edit(fleet: &Fleet, object: &Value, manager: &str, fields: &Value) {
    let step = |(path, value): (&String, &Value)| match value {
        Value::Null => json!({"op": "remove", "path": path}),
        _ => json!({"op": "add", "path": path, "value": value}),
    };
    let patch: Value = fields.as_object().unwrap().iter().map(step).collect();
    let what = target(object);
    fleet.kubectl(
        MEMBER,
        &format!("patch {what} --field-manager={manager} --type=json -p {patch}"),
    );
}

fn rest(fleet: &Fleet) {
    drop(fleet.settled(|_| true));
}

fn restart(fleet: &mut Fleet) {
    fleet.kill_hub();
    fleet.restart_agents();
    fleet.start_hub();
}

fn config(namespace: &str, name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": namespace},
        "data": {"key": "ours"}})
}

/// A configuration with one webhook, which has some more fields.
fn webhooks(kind: &str, name: &str, fields: &Value) -> Value {
    let mut webhook = fields.clone();
    (webhook["name"], webhook["sideEffects"]) = (json!("check.example.com"), json!("None"));
    webhook["admissionReviewVersions"] = json!(["v1"]);
    webhook["clientConfig"]["service"] = json!({"name": "check", "namespace": name});
    json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": {"name": name},
        "webhooks": [webhook]})
}

fn rule(version: &str, resources: &[&str]) -> Value {
    json!({"apiGroups": ["absent.example.com"], "apiVersions": [version], "operations": ["CREATE"],
        "resources": resources, "scope": "*"})
}
