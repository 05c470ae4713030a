//! Facts that a binding's status had only in reasons and messages.

use windlass_api::binding::{BindingStatus, ObservedReplicas, ObservedWorkload, ReplicaConflict};
use windlass_api::conditions::{Stage, Status};
use windlass_api::division::Shares;
use windlass_api::registry::{condition_types, keys, reasons};
use windlass_api::scoped::Binding;
use windlass_api::{Condition, text};
use windlass_status::conditions::{find, status as status_of};
use windlass_status::digest::Digest;

pub(crate) fn upgrade(binding: &mut Binding) {
    let Some(status) = &mut binding.status else {
        return;
    };
    let annotations = binding.metadata.annotations.as_ref();
    let shares = annotations.and_then(|it| it.get(keys::REPLICAS));
    fill_observed_replicas(status, shares.map(String::as_str));
    fill_kept_version(status);
    fill_scaled_to_zero(status);
    add_diff_incomplete(status);
    crate::cluster_state::fill(status);
}

/// The reason of `ReplicasAvailable` was a list such as `Reported,Others:1,W5feceb66:6:4:Unschedulable`.
fn fill_observed_replicas(status: &mut BindingStatus, shares: Option<&str>) {
    let mut conditions = status.conditions.iter_mut().flatten();
    let Some(condition) = conditions.find(|it| it.type_ == condition_types::REPLICAS_AVAILABLE)
    else {
        return;
    };
    if !condition.reason.contains(',') {
        return;
    }
    let reason = std::mem::replace(&mut condition.reason, reasons::REPORTED.to_owned());
    status.observed_replicas.get_or_insert_with(|| {
        let shares: Option<Shares> = shares.and_then(|it| serde_json::from_str(it).ok());
        let (shares, mut observed) = (shares.unwrap_or_default(), ObservedReplicas::default());
        for part in reason.split(',') {
            match part.strip_prefix("Others:") {
                Some(count) => observed.undivided_serving = Some(count != "0"),
                None => observed.divided.extend(parse_workload(part, &shares)),
            }
        }
        observed
    });
}

/// Parses `WHASH:REPLICAS:AVAILABLE:FLAG…`. A workload without a share keeps the hash as its key.
fn parse_workload(part: &str, shares: &Shares) -> Option<ObservedWorkload> {
    let mut words = part.split(':');
    let hash = words.next()?;
    let has_hash = |key: &&String| {
        let digest = Digest::of_bytes(key.as_bytes()).to_string();
        hash.strip_prefix('W') == Some(text::start(&digest, 8))
    };
    let key = shares.workloads.keys().find(has_hash);
    let mut workload = ObservedWorkload {
        key: key.map_or(hash, String::as_str).to_owned(),
        replicas: words.next()?.parse().ok()?,
        available: words.next()?.parse().ok(),
        ..ObservedWorkload::default()
    };
    for word in words {
        match word {
            "Unschedulable" => workload.unschedulable = true,
            "Earlier" => workload.conflict = Some(ReplicaConflict::Earlier),
            "Autoscaler" => workload.conflict = Some(ReplicaConflict::Autoscaler),
            "Override" => workload.conflict = Some(ReplicaConflict::Override),
            _ => workload.steady = word.strip_prefix("Steady").and_then(|it| it.parse().ok()),
        }
    }
    Some(workload)
}

fn fill_kept_version(status: &mut BindingStatus) {
    let conditions = status.conditions.as_deref().unwrap_or_default();
    if status.kept_version.is_none()
        && let Some(kept) = find(conditions, condition_types::VERSION_KEPT)
    {
        let name = kept
            .message
            .strip_prefix("The cluster keeps what it records as ");
        status.kept_version = name.map(str::to_owned);
    }
}

fn fill_scaled_to_zero(status: &mut BindingStatus) {
    let conditions = status.conditions.as_deref().unwrap_or_default();
    status.scaled_to_zero |= find(conditions, Stage::Available.as_str())
        .is_some_and(|it| status_of(it) == Status::True && it.message.contains("; ScaledToZero: "));
}

/// Only the message of `DiffReported` said that differences are missing.
fn add_diff_incomplete(status: &mut BindingStatus) {
    let Some(conditions) = &mut status.conditions else {
        return;
    };
    let Some(reported) = find(conditions, Stage::DiffReported.as_str()) else {
        return;
    };
    let notes = [
        ("object(s) omitted from the lists", reasons::SIZE_LIMIT),
        (
            "the lists of objects are omitted because",
            reasons::STATUS_REJECTED,
        ),
        ("object(s), because the cluster rejects", reasons::ESTIMATED),
    ];
    if status_of(reported) == Status::True
        && find(conditions, condition_types::DIFF_INCOMPLETE).is_none()
        && let Some((_, reason)) = notes
            .iter()
            .find(|(words, _)| reported.message.contains(words))
    {
        conditions.push(Condition {
            type_: condition_types::DIFF_INCOMPLETE.to_owned(),
            reason: (*reason).to_owned(),
            ..reported.clone()
        });
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::testing::{condition, upgraded};

    fn status(stored: &Value) -> Value {
        let mut binding = json!(Binding::default());
        let shares = json!({"serial": 1, "workloads": {"0": {"count": 6}}});
        binding["metadata"]["annotations"] = json!({keys::REPLICAS: shares.to_string()});
        binding["status"] = stored.clone();
        upgraded::<Binding>(binding)["status"].take()
    }

    #[test]
    fn replicas_in_a_reason_become_a_field() {
        let field = json!({"undividedServing": true});
        for (reason, stored, expected) in [
            (
                "Reported,Others:0",
                Value::Null,
                json!({"undividedServing": false}),
            ),
            (
                "Reported,W5feceb66:6:4:Unschedulable:Earlier:Steady2",
                Value::Null,
                json!({"divided": [{"key": "0", "replicas": 6, "available": 4, "steady": 2, "unschedulable": true,
                    "conflict": "Earlier"}]}),
            ),
            (
                "Reported,Others:1,W00000000:3:_:Autoscaler",
                Value::Null,
                json!({"undividedServing": true,
                    "divided": [{"key": "W00000000", "replicas": 3, "conflict": "Autoscaler"}]}),
            ),
            ("Reported,Others:1", field.clone(), field.clone()),
            ("Reported", field.clone(), field),
        ] {
            let conditions = [condition("ReplicasAvailable", reason, "")];
            let found = status(&json!({"conditions": conditions, "observedReplicas": stored}));
            assert_eq!(found["observedReplicas"], expected, "{reason}");
            assert_eq!(found["conditions"][0]["reason"], "Reported");
        }
    }

    #[test]
    fn kept_version_in_a_message_becomes_a_field() {
        let message = "The cluster keeps what it records as d/u/5/h";
        let found =
            status(&json!({"conditions": [condition("VersionKept", "UnknownVersion", message)]}));
        assert_eq!(found["keptVersion"], "d/u/5/h");
    }

    #[test]
    fn scaled_to_zero_in_a_message_becomes_a_field() {
        for (message, expected) in [
            ("All objects are available", None),
            (
                "All objects are available; ScaledToZero: Site shop/a",
                Some(true),
            ),
        ] {
            let found = status(&json!({"conditions": [condition("Available", "R", message)]}));
            assert_eq!(found["scaledToZero"].as_bool(), expected, "{message}");
        }
    }

    #[test]
    fn omitted_differences_in_a_message_become_a_condition() {
        for (message, expected) in [
            ("Nothing differs", None),
            (
                "101 object(s) differ; 1 object(s) omitted from the lists to limit the size of the status",
                Some("SizeLimit"),
            ),
            (
                "1 object(s) differ; the lists of objects are omitted because the API server rejected the status",
                Some("StatusRejected"),
            ),
            (
                "Nothing differs; the result is an estimate for 1 object(s), because the cluster rejects",
                Some("Estimated"),
            ),
        ] {
            let found = status(&json!({"conditions": [condition("DiffReported", "R", message)]}));
            assert_eq!(
                found["conditions"][1]["reason"].as_str(),
                expected,
                "{message}"
            );
        }
    }
}
