//! An object is ready when kstatus reports Current. Three kinds need stricter checks.

use jiff::Timestamp;
use kube::core::DynamicObject;
use serde_json::Value;
use windlass_member::manifest::ManifestId;
use windlass_member::object::as_json;
use windlass_status::kstatus::{self, Status};

/// The readiness of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Readiness {
    /// The object's status according to kstatus.
    pub status: Status,
    /// Whether the object is ready.
    pub is_ready: bool,
    /// Why the object is not ready.
    pub message: String,
}

/// Computes the readiness of an object.
///
/// | kind | ready when kstatus says Current and |
/// |---|---|
/// | CustomResourceDefinition | it is Established and its NamesAccepted |
/// | APIService | it is Available |
/// | Job | it is Complete or Failed; kstatus alone accepts a running Job |
/// | others | |
#[must_use]
pub fn readiness(id: &ManifestId, live: &DynamicObject, now: Timestamp) -> Readiness {
    let mut object = as_json(live);
    // List items have no apiVersion or kind.
    object["apiVersion"] = id.api_version().into();
    object["kind"] = id.kind.as_str().into();
    let verdict = kstatus::compute(&object, now);
    let holds = |type_: &str| {
        let list = object
            .pointer("/status/conditions")
            .and_then(Value::as_array);
        let mut list = list.into_iter().flatten();
        list.any(|condition| condition["type"] == type_ && condition["status"] == "True")
    };
    let (also, why) = match (id.group.as_str(), id.kind.as_str()) {
        ("apiextensions.k8s.io", "CustomResourceDefinition") => (
            holds("Established") && holds("NamesAccepted"),
            "it is not established yet",
        ),
        ("apiregistration.k8s.io", "APIService") => (
            holds("Available"),
            "the server behind it is not available yet",
        ),
        // A failed Job has finished, too.
        ("batch", "Job") if verdict.status == Status::Failed => {
            return Readiness {
                status: verdict.status,
                is_ready: true,
                message: verdict.message,
            };
        }
        ("batch", "Job") => (holds("Complete"), "it has not finished yet"),
        _ => (true, ""),
    };
    let is_current = verdict.status == Status::Current;
    Readiness {
        status: verdict.status,
        is_ready: is_current && also,
        message: if is_current {
            why.to_owned()
        } else {
            verdict.message
        },
    }
}

/// Whether the readiness differs between two versions of an object.
#[must_use]
pub fn readiness_changed(id: &ManifestId, old: &DynamicObject, new: &DynamicObject) -> bool {
    // Only the rule for Pods depends on the time, and polling checks an unschedulable Pod again anyway.
    let now = Timestamp::UNIX_EPOCH;
    readiness(id, old, now) != readiness(id, new, now)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn of(group: &str, kind: &str, status: &Value) -> (Status, bool) {
        // Like a list item, the live object has no apiVersion or kind.
        let live = json!({"metadata": {"name": "a"}, "status": status});
        let live: DynamicObject = serde_json::from_value(live).unwrap();
        let id = ManifestId {
            group: group.into(),
            version: "v1".into(),
            kind: kind.into(),
            ..ManifestId::default()
        };
        let readiness = readiness(&id, &live, Timestamp::UNIX_EPOCH);
        (readiness.status, readiness.is_ready)
    }

    #[test]
    fn crds_api_services_and_jobs_need_more_than_kstatus_current() {
        let conditions = |types: &[&str]| {
            let all: Vec<Value> = types
                .iter()
                .map(|type_| json!({"type": type_, "status": "True"}))
                .collect();
            json!({"conditions": all, "startTime": "2026-01-01T00:00:00Z"})
        };
        let crds = "apiextensions.k8s.io";
        let crd = "CustomResourceDefinition";
        let services = "apiregistration.k8s.io";
        for (group, kind, status, expected) in [
            ("", "ConfigMap", json!(null), (Status::Current, true)),
            (
                crds,
                crd,
                conditions(&["Established"]),
                (Status::Current, false),
            ),
            (
                crds,
                crd,
                conditions(&["NamesAccepted", "Established"]),
                (Status::Current, true),
            ),
            (crds, crd, json!({}), (Status::InProgress, false)),
            (services, "APIService", json!({}), (Status::Current, false)),
            (
                services,
                "APIService",
                conditions(&["Available"]),
                (Status::Current, true),
            ),
            ("batch", "Job", conditions(&[]), (Status::Current, false)),
            (
                "batch",
                "Job",
                conditions(&["Complete"]),
                (Status::Current, true),
            ),
            (
                "batch",
                "Job",
                conditions(&["Failed"]),
                (Status::Failed, true),
            ),
            ("batch", "Job", json!({}), (Status::InProgress, false)),
            (
                "",
                "PersistentVolumeClaim",
                json!({"phase": "Pending"}),
                (Status::InProgress, false),
            ),
        ] {
            assert_eq!(of(group, kind, &status), expected, "{kind} {status}");
        }
    }
}
