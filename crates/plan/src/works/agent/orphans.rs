//! The property in which the agent lists the apps that have no Work.

use std::collections::BTreeMap;

use windlass_api::ObjectKey;
use windlass_api::pull::InternalMemberCluster;
use windlass_api::registry::keys;

/// Keeps the agent's report well below the size limit of an object.
const MAX_ORPHANS: usize = 1000;

/// The value for these placements and their UIDs.
#[must_use]
pub fn to_property(orphans: &BTreeMap<ObjectKey, String>) -> String {
    let entries = orphans.iter().map(|(key, uid)| format!("{key}={uid}"));
    Vec::from_iter(entries.take(MAX_ORPHANS)).join(",")
}

/// The value in the agent's last report.
#[must_use]
pub fn reported(object: &InternalMemberCluster) -> Option<&str> {
    let properties = object.status.as_ref()?.properties.as_ref()?;
    Some(&properties.get(keys::ORPHANS)?.value)
}

/// Whether a value lists a placement with this name and another UID.
#[must_use]
pub fn has_earlier_placement(property: &str, placement: &ObjectKey, uid: &str) -> bool {
    let name = placement.to_string();
    let mut entries = property.split(',').filter_map(|it| it.split_once('='));
    entries.any(|(key, earlier)| key == name && earlier != uid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_name_and_scope_with_another_uid_is_an_earlier_placement() {
        let (db, web) = (
            ObjectKey::cluster("db"),
            ObjectKey::namespaced("shop", "web"),
        );
        let text =
            to_property(&[(db.clone(), "1".to_owned()), (web.clone(), "2".to_owned())].into());
        assert_eq!(text, "db=1,shop/web=2");
        assert!(has_earlier_placement(&text, &db, "3"));
        assert!(has_earlier_placement(&text, &web, "3"));
        assert!(!has_earlier_placement(&text, &db, "1"));
        assert!(!has_earlier_placement(
            &text,
            &ObjectKey::cluster("web"),
            "3"
        ));
        assert!(!has_earlier_placement("db,,=", &db, "3"));
    }
}
