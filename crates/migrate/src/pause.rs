//! The version of a rollback's pause was only in its reason. A policy snapshot has a copy of the annotations.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use windlass_api::registry::keys;

/// The guard rail `windlass-decisions` lets any user write back what this adds.
pub(crate) fn upgrade(metadata: &mut ObjectMeta) {
    let Some(all) = &mut metadata.annotations else {
        return;
    };
    let index = all
        .get(keys::PAUSE_REASON)
        .and_then(|it| index_in_reason(it));
    if let Some(index) = index {
        all.entry(keys::PAUSED_FOR.to_owned())
            .or_insert_with(|| index.to_string());
    }
}

fn index_in_reason(reason: &str) -> Option<u64> {
    let number = ["rollback to version ", "rollback to index "]
        .iter()
        .find_map(|start| reason.strip_prefix(start))?;
    number
        .parse()
        .ok()
        .filter(|it: &u64| it.to_string() == number)
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_api::scoped::{Placement, PolicySnapshot};

    use crate::testing::upgraded;

    #[test]
    fn version_in_the_reason_of_a_pause_becomes_an_annotation() {
        for (reason, stored, expected) in [
            ("rollback to version 3", None, Some("3")),
            ("rollback to index 12", None, Some("12")),
            ("rollback to version 3", Some(""), Some("")),
            ("rollback to version 03", None, None),
            ("before the rollback to version 3", None, None),
        ] {
            let mut all =
                json!({"windlass.dev/pause": "true", "windlass.dev/pause-reason": reason});
            if let Some(stored) = stored {
                all["windlass.dev/paused-for"] = json!(stored);
            }
            let (mut placement, mut copy) = (
                json!(Placement::default()),
                json!(PolicySnapshot::default()),
            );
            placement["metadata"]["annotations"] = all.clone();
            copy["metadata"]["annotations"] = all;
            for found in [
                upgraded::<Placement>(placement),
                upgraded::<PolicySnapshot>(copy),
            ] {
                let all = &found["metadata"]["annotations"];
                assert_eq!(
                    all["windlass.dev/paused-for"].as_str(),
                    expected,
                    "{reason}"
                );
                assert_eq!(all["windlass.dev/pause-reason"], reason);
            }
        }
    }
}
