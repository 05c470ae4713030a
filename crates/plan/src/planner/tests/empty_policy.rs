//! Which edits of a policy are held.

use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use serde_json::{Value, json};
use windlass_api::member::MemberCluster;
use windlass_api::registry::keys::DELETE_HELD;
use windlass_scheduler::selector::syntax::parse;

use crate::planner::empty_policy::held_policy_message;
use crate::planner::observed_state::{HeldEdit, ObservedState};
use crate::planner::{DesiredPlacement, plan};

const NOW: Timestamp = Timestamp::constant(1_750_000_000, 0);

/// A cluster whose label `env` is its name.
fn cluster(name: &str) -> Arc<MemberCluster> {
    let condition = |type_| json!({"type": type_, "status": "True", "reason": "R", "message": "", "lastTransitionTime": NOW});
    let agent = json!({"type": "MemberAgent", "lastReceivedHeartbeat": NOW,
        "conditions": [condition("Joined"), condition("Healthy")]});
    let taints = (name == "tainted").then(|| json!([{"key": "gpu", "effect": "NoSchedule"}]));
    let cluster = json!({"metadata": {"name": name, "labels": {"env": name}},
        "spec": {"identity": {"kind": "User", "name": "u"}, "taints": taints},
        "status": (name != "joining").then(|| json!({"agentStatus": [agent]}))});
    Arc::new(serde_json::from_value(cluster).unwrap())
}

fn all(selector: &str) -> Value {
    let terms = json!({"clusterSelectorTerms": [{"labelSelector": parse(selector).unwrap()}]});
    json!({"affinity": {"clusterAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}})
}

fn some(number: u32, selector: &str) -> Value {
    json!({"placementType": "PickN", "numberOfClusters": number, "affinity": all(selector)["affinity"]})
}

fn named(names: &Value) -> Value {
    json!({"placementType": "PickFixed", "clusterNames": names})
}

struct Hub(ObservedState);

impl Hub {
    fn new() -> Self {
        let placement =
            json!({"metadata": {"name": "shop", "uid": "u"}, "spec": {"resourceSelectors": []}});
        let mut observed =
            ObservedState::of(Arc::new(serde_json::from_value(placement).unwrap()), NOW);
        observed.clusters = ["prod", "test", "tainted", "joining"].map(cluster).into();
        Self(observed)
    }

    /// Returns the message if the edit is held.
    fn edit(&mut self, policy: &Value) -> Option<String> {
        let placement = Arc::make_mut(&mut self.0.placement);
        placement.spec.policy = serde_json::from_value(policy.clone()).unwrap();
        held_policy_message(&self.0)
    }

    /// Writes the snapshot of the policy, and the bindings.
    fn follow(&mut self, policy: &Value) {
        assert_eq!(self.edit(policy), None, "{policy}");
        let planned = plan(&self.0);
        self.0.bindings = planned.bindings.after(&self.0.bindings, NOW);
        self.0.policies.extend(planned.policy.create.map(Arc::new));
    }

    fn confirm(&mut self, message: &str) {
        let code = message.rsplit_once('=').unwrap().1;
        let annotations = Arc::make_mut(&mut self.0.placement).annotations_mut();
        annotations.insert(DELETE_HELD.to_owned(), code.to_owned());
    }
}

#[test]
fn edit_is_held_if_it_asks_for_clusters_and_leaves_the_app_none() {
    let fixed = || named(&json!(["prod"]));
    // Columns: the policy so far, the edit, the cause if it is held.
    #[rustfmt::skip]
    let rows = [
        (all("env=prod"), all("env=prd"), Some("none matches env=prd")),
        (all("env=prod"), all("evn=prod"), Some("No cluster has the label evn")),
        (all("env=prod"), all("env=tainted"), Some("tainted is left out")),
        (Value::Null, all("env=prd"), Some("stays on prod, test")),
        (some(1, "env=prod"), some(1, "env=prd"), Some("none matches env=prd")),
        (fixed(), named(&json!(["prd"])), Some("prd is not in the fleet")),
        (fixed(), named(&Value::Null), Some("the policy names none")),
        (all("env=prod"), all("env=test"), None),
        (all("env=prod"), all("env=joining"), None),
        (all("env=prd"), all("env=prdo"), None),
        (some(1, "env=prod"), some(0, "env=prod"), None),
        (some(1, "env=prod"), some(0, "env=prd"), None),
        (fixed(), named(&json!(["prd", "test"])), None),
        (fixed(), named(&json!([])), None),
    ];
    for (before, edit, cause) in rows {
        let mut hub = Hub::new();
        hub.follow(&before);
        let held = hub.edit(&edit);
        assert_eq!(held.is_some(), cause.is_some(), "{edit}: {held:?}");
        let (held, cause) = (held.unwrap_or_default(), cause.unwrap_or_default());
        assert!(held.contains(cause), "{held}");
    }
}

#[test]
fn policy_that_the_hub_has_accepted_is_never_held() {
    let mut hub = Hub::new();
    hub.follow(&all("env=prod"));
    hub.0.clusters.clear();
    assert_eq!(hub.edit(&all("env=prod")), None);
}

#[test]
fn a_code_confirms_only_its_policy_and_only_once() {
    let mut hub = Hub::new();
    hub.follow(&all("env=prod"));
    let first = hub.edit(&all("env=prd")).unwrap();
    hub.confirm(&first);
    assert!(hub.edit(&all("env=prdo")).is_some());
    hub.follow(&all("env=prd"));
    hub.0.bindings.clear();
    hub.follow(&all("env=prod"));
    assert_ne!(hub.edit(&all("env=prd")).unwrap(), first);
}

#[test]
fn drains_see_the_earlier_policy_while_an_edit_is_held() {
    let mut hub = Hub::new();
    hub.follow(&some(1, "env=prod"));
    hub.edit(&some(1, "env=prd")).unwrap();
    hub.0.hold(HeldEdit::Policy);
    let selected = DesiredPlacement::of(&hub.0).schedule.selected;
    assert_eq!(selected[0].cluster_name, "prod");
}
