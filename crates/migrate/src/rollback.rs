//! Rollbacks from before a binding recorded its available versions. They left the objects of the later version on the
//! cluster, and an upgrade must not delete those.

use std::collections::BTreeMap;

use windlass_api::registry::keys;

/// Whether the annotations of a binding show such a rollback.
#[must_use]
pub fn has_left_objects(annotations: &BTreeMap<String, String>) -> bool {
    annotations.contains_key(keys::ROLLED_BACK)
        && !annotations.contains_key(keys::AVAILABLE_DIGESTS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_mark_without_digests_has_left_objects() {
        let (mark, digests) = ("windlass.dev/rolled-back", "windlass.dev/available-digests");
        for (keys, expected) in [
            (vec![mark], true),
            (vec![mark, digests], false),
            (vec![], false),
        ] {
            let annotations = keys.iter().map(|it| ((*it).to_owned(), String::new()));
            assert_eq!(
                has_left_objects(&annotations.collect()),
                expected,
                "{keys:?}"
            );
        }
    }
}
