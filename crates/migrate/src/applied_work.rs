//! The version of an AppliedWork that has only its name. An upgrade of the hub doesn't update a member's CRD, so a
//! member may also keep dropping the field.

use windlass_api::work::{AppliedVersion, AppliedWork};

pub(crate) fn upgrade(work: &mut AppliedWork) {
    if let Some(status) = &mut work.status
        && status.applied_version.is_none()
    {
        status.applied_version = status.digest.as_deref().map(AppliedVersion::named);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::testing::upgraded;

    #[test]
    fn name_of_a_version_becomes_its_fields() {
        let revision = json!({"placementUID": "u", "index": 5, "hash": "h", "bindingUID": "b", "bindingGeneration": 2});
        for (name, expected) in [
            (None, Value::Null),
            (Some("d"), json!({"digest": "d"})),
            (
                Some("/u/5/h/b/2/taking"),
                json!({"revision": revision, "takingOver": true}),
            ),
            (
                Some("d/u/5/h/b/2//7.c.k"),
                json!({"digest": "d", "revision": revision,
                    "replicaCounts": {"serial": 7, "digest": "c", "contentDigest": "k"}}),
            ),
        ] {
            let mut work = json!(AppliedWork::new("w", Default::default()));
            work["status"] = json!({"digest": name});
            let found = upgraded::<AppliedWork>(work);
            assert_eq!(found["status"]["appliedVersion"], expected, "{name:?}");
        }
    }
}
