//! Decides the action for one object of a Runtime. Pure.
//!
//! The table in [`windlass_member::decision`] decides. This module classifies the object for it:
//!
//! | object on the cluster | [`Ownership`] or [`Content`] |
//! |---|---|
//! | the Runtime controls it | `Ours` |
//! | a deleted Runtime of the same name controls it | `Predecessors` |
//! | something else controls it | `Rivals` |
//! | nothing controls it, and the operator created it | `Ours`, and `Changed` |
//! | nothing controls it, and the operator didn't create it | `Unowned` |
//! | a Deployment with another selector | `Immutable` |
//! | a Deployment with additions that [`crate::extras`] doesn't allow | `Extended` |
//! | it lacks something, or has another value | `Changed` |
//!
//! The operator never takes over objects of others.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::ResourceExt;
use kube::core::{ApiResource, DynamicObject};
use serde_json::{Value, json};
use windlass_api::registry::keys;
use windlass_api::runtime::{self, Runtime};
use windlass_component::decision::Need;
use windlass_component::owned::OwnedObject;
use windlass_member::compare;
use windlass_member::decision::{
    self, Action, Adoption, Content, DesiredState, Found, Ownership, Policy, Recreation, Refusal,
};
use windlass_member::manifest::Manifest;
use windlass_member::object::{annotation, as_json};
use windlass_migrate::runtime::is_in_all_pods;

use crate::extras;
use crate::objects::{Deadline, Kind, MANAGED_BY, OPERATOR, Owned, objects, objects_with};

/// The action for one object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Decision {
    /// Leave the object unchanged.
    Leave,
    /// Wait until the object is gone. Its deletion triggers a reconcile.
    Wait,
    /// Create the object.
    Create,
    /// Update the object, and keep the fields that others have added.
    Apply,
    /// Update the object, and remove the fields that others have added.
    Reclaim,
    /// Do nothing, because somebody must act. The message explains the problem and the fix.
    Refuse(String),
}

/// The Runtime that is being reconciled.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Owner<'a> {
    /// The Runtime's name.
    pub name: &'a str,
    /// The Runtime's UID.
    pub uid: &'a str,
}

/// Decides the action for one object of a Runtime, from its desired and live state.
#[must_use]
pub(crate) fn decide(
    kind: Kind,
    wanted: &Manifest,
    live: Option<&DynamicObject>,
    owner: Owner<'_>,
) -> Decision {
    let content = || live.map_or(Content::Equal, |live| compare_content(kind, wanted, live));
    let found = live.map_or(Found::Nothing, |live| Found::Object {
        ownership: ownership(live, owner),
        is_going: live.metadata.deletion_timestamp.is_some(),
    });
    match decision::decide(found, DesiredState::Present(POLICY), content) {
        Action::Create => Decision::Create,
        Action::Wait => Decision::Wait,
        Action::Reset => Decision::Reclaim,
        Action::Restore | Action::Update => Decision::Apply,
        Action::Refuse(Refusal::Immutable) => Decision::Refuse(format!(
            "{} has another selector, which can't be changed: delete it, and the operator recreates it",
            wanted.id
        )),
        Action::Refuse(_) => Decision::Refuse(foreign_owner_message(wanted, live, owner)),
        _ => Decision::Leave,
    }
}

/// An object of a Runtime, with the rules of this module.
pub(crate) struct RuntimeObject<'a> {
    pub(crate) kind: Kind,
    pub(crate) manifest: Manifest,
    pub(crate) owner: Owner<'a>,
}

impl OwnedObject for RuntimeObject<'_> {
    fn kind(&self) -> ApiResource {
        self.kind.resource()
    }

    fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    fn need(&self, live: Option<&DynamicObject>) -> Need {
        match decide(self.kind, &self.manifest, live, self.owner) {
            Decision::Leave => Need::Nothing,
            Decision::Wait => Need::Wait,
            Decision::Create => Need::Create,
            Decision::Refuse(why) => Need::Refused(why),
            Decision::Apply | Decision::Reclaim => Need::Change {
                put_back: live.is_some_and(|live| has_current_manifest(&self.manifest, live)),
            },
        }
    }

    /// Resets the whole Pod template, so that the change causes only one rollout.
    fn reset(&self, live: &DynamicObject) -> Option<&'static str> {
        let decision = decide(self.kind, &self.manifest, Some(live), self.owner);
        (decision == Decision::Reclaim).then_some("/spec/template")
    }

    fn difference(&self, live: &DynamicObject) -> Option<String> {
        first_difference(self.kind, &self.manifest, live)
    }
}

/// Whether an object was last applied with the current manifest. Any difference then comes from somebody else.
fn has_current_manifest(wanted: &Manifest, live: &DynamicObject) -> bool {
    let digest = wanted
        .object
        .pointer("/metadata/annotations")
        .and_then(|all| all.get(keys::RUNTIME_APPLIED))
        .and_then(Value::as_str);
    digest.is_some() && annotation(live, keys::RUNTIME_APPLIED) == digest
}

/// Objects of others are never taken over, and reported at once.
const POLICY: Policy = Policy {
    adoption: Adoption::Never,
    adopts_equal_only: false,
    refuses_early: true,
    recreation: Recreation::Never,
};

fn ownership(live: &DynamicObject, owner: Owner<'_>) -> Ownership {
    match controller_reference(live) {
        Some(other) if other.uid == owner.uid => Ownership::Ours,
        Some(other) if is_runtime(other) && other.name == owner.name => Ownership::Predecessors,
        Some(_) => Ownership::Rivals,
        None if !is_created_by_us(live) => Ownership::Unowned,
        None => Ownership::Ours,
    }
}

fn compare_content(kind: Kind, wanted: &Manifest, live: &DynamicObject) -> Content {
    if kind == Kind::Deployment && has_another_selector(wanted, live) {
        Content::Immutable
    } else if find_forbidden_addition(kind, wanted, live).is_some() {
        Content::Extended
    } else if find_missing_or_changed_field(wanted, live).is_some() {
        Content::Changed
    } else {
        Content::Equal
    }
}

/// Returns a JSON pointer to the first difference from the desired state. In the response to an apply, that is a field
/// that the cluster has mutated.
#[must_use]
pub(crate) fn first_difference(
    kind: Kind,
    wanted: &Manifest,
    live: &DynamicObject,
) -> Option<String> {
    find_missing_or_changed_field(wanted, live)
        .or_else(|| find_forbidden_addition(kind, wanted, live))
}

/// The objects of a Runtime whose Deployment is `live`. A variable that the operator adds restarts no Pod by itself,
/// but comes with the next change of the Pods.
#[must_use]
pub(crate) fn desired_objects(
    runtime: &Runtime,
    deadline: Deadline,
    live: Option<&DynamicObject>,
) -> Vec<Owned> {
    let reduced = objects_with(runtime, deadline, is_in_all_pods);
    let deployment = reduced.iter().find(|it| it.kind == Kind::Deployment);
    match deployment.zip(live) {
        Some((deployment, live)) if has_pods_of(&deployment.manifest, live) => reduced,
        _ => objects(runtime, deadline),
    }
}

fn has_pods_of(deployment: &Value, live: &DynamicObject) -> bool {
    let mut pods = deployment.clone();
    pods["spec"] = json!({ "template": deployment["spec"]["template"] });
    pods["metadata"] = json!({ "name": deployment["metadata"]["name"] });
    compare::first_difference(&Manifest::of_snapshot(pods), live).is_none()
}

fn find_missing_or_changed_field(wanted: &Manifest, live: &DynamicObject) -> Option<String> {
    let unowned = || controller_reference(live).is_none();
    compare::first_difference(wanted, live)
        .or_else(|| unowned().then(|| "/metadata/ownerReferences".to_owned()))
}

fn find_forbidden_addition(kind: Kind, wanted: &Manifest, live: &DynamicObject) -> Option<String> {
    let is_deployment = kind == Kind::Deployment;
    is_deployment.then(|| extras::first(&wanted.object, &as_json(live)))?
}

fn controller_reference(live: &DynamicObject) -> Option<&OwnerReference> {
    live.owner_references()
        .iter()
        .find(|owner| owner.controller == Some(true))
}

fn is_runtime(owner: &OwnerReference) -> bool {
    let group = owner.api_version.split('/').next();
    owner.kind == "Runtime" && group == Some(runtime::GROUP)
}

fn is_created_by_us(live: &DynamicObject) -> bool {
    has_watch_label(live) && live.annotations().contains_key(keys::RUNTIME_APPLIED)
}

/// Whether an object has the label that the operator's watches select on.
fn has_watch_label(object: &DynamicObject) -> bool {
    let by = object.labels().get(MANAGED_BY);
    by.is_some_and(|by| by == OPERATOR)
}

fn foreign_owner_message(
    wanted: &Manifest,
    live: Option<&DynamicObject>,
    owner: Owner<'_>,
) -> String {
    let reason = match live.and_then(controller_reference) {
        Some(other) => format!("it belongs to {} {}", other.kind, other.name),
        None => "the operator did not create it".to_owned(),
    };
    format!(
        "{} already exists, and {reason}: the operator leaves it unchanged. Delete or rename it, or give Runtime {} \
         another name",
        wanted.id, owner.name
    )
}

fn has_another_selector(wanted: &Manifest, live: &DynamicObject) -> bool {
    let path = "/spec/selector";
    live.data.pointer(path) != wanted.object.pointer(path)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use windlass_api::runtime::Runtime;

    use super::*;

    const OWNER: Owner<'_> = Owner {
        name: "chat",
        uid: "u",
    };

    fn wanted(kind: Kind) -> Value {
        let runtime: Runtime = serde_json::from_value(json!({
            "apiVersion": "workloads.windlass.dev/v1alpha1", "kind": "Runtime",
            "metadata": {"name": "chat", "namespace": "ai", "uid": "u"},
            "spec": {"image": {"repository": "chat", "tag": "v1"}, "provider": {"type": "openai", "model": "m"}},
        }))
        .unwrap();
        let mut all = objects(&runtime, Deadline::default()).into_iter();
        all.find(|one| one.kind == kind).unwrap().manifest
    }

    fn live(kind: Kind, change: impl Fn(&mut Value)) -> DynamicObject {
        let mut object = wanted(kind);
        change(&mut object);
        serde_json::from_value(object).unwrap()
    }

    fn decision(kind: Kind, live: Option<&DynamicObject>) -> Decision {
        decide(kind, &Manifest::of_snapshot(wanted(kind)), live, OWNER)
    }

    fn owned_by(kind: &str, name: &str, uid: &str) -> Value {
        json!([{"apiVersion": "workloads.windlass.dev/v1alpha1", "kind": kind, "name": name, "uid": uid, "controller": true}])
    }

    #[test]
    fn matching_objects_are_left_alone_and_drifted_ones_are_reapplied() {
        for kind in Kind::ALL {
            assert_eq!(decision(kind, None), Decision::Create);
            let same = live(kind, |_| ());
            assert_eq!(decision(kind, Some(&same)), Decision::Leave, "{kind:?}");
            let defaulted = live(kind, |object| {
                object["status"] = json!({"x": 1});
                object["metadata"]["resourceVersion"] = json!("7");
                object["metadata"]["labels"]["theirs"] = json!("x");
            });
            assert_eq!(
                decision(kind, Some(&defaulted)),
                Decision::Leave,
                "{kind:?}"
            );
            for key in ["labels", "annotations"] {
                let stripped = live(kind, |object| object["metadata"][key] = json!({}));
                assert_eq!(
                    decision(kind, Some(&stripped)),
                    Decision::Apply,
                    "{kind:?} {key}"
                );
            }
            let unowned = live(kind, |object| {
                object["metadata"]["ownerReferences"] = json!([]);
            });
            assert_eq!(decision(kind, Some(&unowned)), Decision::Apply, "{kind:?}");
            let going = live(kind, |object| {
                object["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
            });
            assert_eq!(decision(kind, Some(&going)), Decision::Wait, "{kind:?}");
            let of_a_former_one = live(kind, |object| {
                object["metadata"]["ownerReferences"] = owned_by("Runtime", "chat", "old");
            });
            assert_eq!(
                decision(kind, Some(&of_a_former_one)),
                Decision::Wait,
                "{kind:?}"
            );
        }
        let with_more = live(Kind::Deployment, |object| {
            object["spec"]["template"]["spec"]["hostNetwork"] = json!(true);
        });
        assert_eq!(
            decision(Kind::Deployment, Some(&with_more)),
            Decision::Reclaim
        );
        for (kind, path, value) in [
            (Kind::ConfigMap, "/data/RUNTIME_PORT", json!("1")),
            (
                Kind::ServiceAccount,
                "/automountServiceAccountToken",
                json!(true),
            ),
            (Kind::Service, "/spec/type", json!("NodePort")),
            (Kind::Deployment, "/spec/replicas", json!(7)),
            (Kind::PodDisruptionBudget, "/spec/maxUnavailable", json!(0)),
        ] {
            let drifted = live(kind, |object| {
                *object.pointer_mut(path).unwrap() = value.clone();
            });
            assert_eq!(decision(kind, Some(&drifted)), Decision::Apply, "{path}");
        }
    }

    /// The API server drops empty values when it stores an object.
    fn stored(value: &Value) -> Value {
        match value {
            Value::Object(fields) => {
                let given = fields.iter().filter(|(_, value)| **value != json!(""));
                let stored = given.map(|(key, value)| (key.clone(), stored(value)));
                Value::Object(stored.collect())
            }
            Value::Array(items) => items.iter().map(stored).collect(),
            other => other.clone(),
        }
    }

    #[test]
    fn empty_values_dropped_by_the_server_are_not_drift() {
        let runtime: Runtime = serde_json::from_value(json!({
            "apiVersion": "workloads.windlass.dev/v1alpha1", "kind": "Runtime",
            "metadata": {"name": "chat", "namespace": "ai", "uid": "u"},
            "spec": {"image": {"repository": "chat", "tag": "v1"}, "provider": {"type": "openai", "model": "m"},
                "scheduling": {"tolerations": [{"key": "", "operator": "Exists", "value": ""},
                    {"key": "gpu", "value": ""}]}},
        }))
        .unwrap();
        for owned in objects(&runtime, Deadline::default()) {
            let live = serde_json::from_value(stored(&owned.manifest)).unwrap();
            let wanted = Manifest::of_snapshot(owned.manifest);
            let decision = decide(owned.kind, &wanted, Some(&live), OWNER);
            assert_eq!(decision, Decision::Leave, "{:?}", owned.kind);
        }
    }

    #[test]
    fn foreign_objects_are_refused_with_a_reason() {
        let refusal =
            |kind, change: &dyn Fn(&mut Value)| match decision(kind, Some(&live(kind, change))) {
                Decision::Refuse(why) => why,
                other => panic!("{other:?}"),
            };
        let unmarked = |object: &mut Value| {
            object["metadata"] = json!({"name": "chat", "namespace": "ai"});
        };
        assert_eq!(
            refusal(Kind::Service, &unmarked),
            "Service ai/chat already exists, and the operator did not create it: the operator leaves it unchanged. \
             Delete or rename it, or give Runtime chat another name"
        );
        let label_alone = |object: &mut Value| {
            object["metadata"]["ownerReferences"] = json!([]);
            object["metadata"]["annotations"] = json!({});
        };
        assert!(refusal(Kind::ConfigMap, &label_alone).contains("the operator did not create it"));
        for (of, name) in [("Thing", "chat"), ("Runtime", "other")] {
            let theirs = |object: &mut Value| {
                object["metadata"]["ownerReferences"] = owned_by(of, name, "x");
            };
            let expected = format!("it belongs to {of} {name}: the operator leaves it unchanged");
            assert!(refusal(Kind::Deployment, &theirs).contains(&expected));
        }
        let selects_otherwise = |object: &mut Value| {
            object["spec"]["selector"]["matchLabels"]["more"] = json!("x");
        };
        assert_eq!(
            refusal(Kind::Deployment, &selects_otherwise),
            "Deployment ai/chat has another selector, which can't be changed: delete it, and the operator recreates it"
        );
    }

    /// Existing Pods get the new variables with their next change.
    #[test]
    fn operator_upgrade_restarts_no_pods() {
        let runtime: Runtime = serde_json::from_value(json!({
            "metadata": {"name": "chat", "namespace": "ai", "uid": "u"},
            "spec": {"image": {"repository": "i", "tag": "1"}, "provider": {"type": "openai", "model": "m"}},
        }))
        .unwrap();
        let deployment = |all: Vec<Owned>| -> DynamicObject {
            let found = all.into_iter().find(|owned| owned.kind == Kind::Deployment);
            serde_json::from_value(found.unwrap().manifest).unwrap()
        };
        let (mut scaled, mut changed) = (runtime.clone(), runtime.clone());
        scaled.spec.replicas = Some(3);
        changed.spec.image.tag = Some("2".to_owned());
        let before = deployment(objects_with(&runtime, Deadline::default(), is_in_all_pods));
        let after = deployment(objects(&runtime, Deadline::default()));
        for (runtime, live, has_all) in [
            (&runtime, Some(&before), false),
            (&scaled, Some(&before), false),
            (&changed, Some(&before), true),
            (&runtime, Some(&after), true),
            (&runtime, None, true),
        ] {
            let desired = deployment(desired_objects(runtime, Deadline::default(), live));
            assert_eq!(desired.data.to_string().contains("TRUSSIUM_"), has_all);
        }
    }
}
