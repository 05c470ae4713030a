//! The inventory of an AppliedWork: the objects that were applied or are about to be.

use std::collections::{HashMap, HashSet};

use windlass_api::work::{AppliedResourceMeta, AppliedWork, Origin};
use windlass_objects::manifest::ManifestId;

/// The ordinal of an object that was handed over, until a version of its new placement has contained it.
pub(crate) const HANDED_OVER: i32 = -1;

/// The inventory of an AppliedWork.
pub(crate) fn inventory_of(work: &AppliedWork) -> Inventory {
    let status = work.status.as_ref();
    Inventory::of(status.and_then(|status| status.applied_resources.as_deref()))
}

/// Entries, indexed by object.
#[derive(Clone, Debug, Default)]
pub struct Inventory {
    entries: Vec<AppliedResourceMeta>,
    index: HashMap<ManifestId, usize>,
}

/// An object in any version. Unlike a [`ManifestId`], it copies no text.
#[derive(PartialEq, Eq, Hash)]
struct VersionlessId<'a> {
    group: &'a str,
    kind: &'a str,
    namespace: Option<&'a str>,
    name: &'a str,
}

impl<'a> VersionlessId<'a> {
    fn of(id: &'a ManifestId) -> Self {
        Self {
            group: &id.group,
            kind: &id.kind,
            namespace: id.namespace.as_deref(),
            name: &id.name,
        }
    }

    fn of_entry(entry: &'a AppliedResourceMeta) -> Self {
        Self {
            group: entry.group.as_deref().unwrap_or_default(),
            kind: entry.kind.as_deref().unwrap_or_default(),
            namespace: entry.namespace.as_deref().filter(|it| !it.is_empty()),
            name: entry.name.as_deref().unwrap_or_default(),
        }
    }
}

/// The object that an entry names.
#[must_use]
pub fn id_of(entry: &AppliedResourceMeta) -> ManifestId {
    let identity = VersionlessId::of_entry(entry);
    ManifestId {
        group: identity.group.to_owned(),
        version: entry.version.clone().unwrap_or_default(),
        kind: identity.kind.to_owned(),
        namespace: identity.namespace.map(str::to_owned),
        name: identity.name.to_owned(),
    }
}

/// The digest of the manifest that an entry records, without the state of a Job or the second digest that may follow.
#[must_use]
pub fn digest_of(entry: &AppliedResourceMeta) -> Option<&str> {
    entry.digest.as_deref()?.split('/').next()
}

/// Whether an entry only records that its object is about to be created. The object may belong to somebody else.
pub(crate) fn is_creation_intent(entry: &AppliedResourceMeta) -> bool {
    entry.origin == Some(Origin::Created) && entry.uid.is_none()
}

impl Inventory {
    /// Builds an inventory from the entries in an AppliedWork's status.
    #[must_use]
    pub fn of(entries: Option<&[AppliedResourceMeta]>) -> Self {
        let entries = entries.unwrap_or_default().to_vec();
        let index = entries
            .iter()
            .enumerate()
            .map(|(at, entry)| (id_of(entry).any_version(), at))
            .collect();
        Self { entries, index }
    }

    /// The entry of an object, in whatever version it was applied.
    #[must_use]
    pub fn get(&self, id: &ManifestId) -> Option<&AppliedResourceMeta> {
        self.entries.get(*self.index.get(&id.any_version())?)
    }

    /// The mutable entry of an object.
    pub fn get_mut(&mut self, id: &ManifestId) -> Option<&mut AppliedResourceMeta> {
        self.entries.get_mut(*self.index.get(&id.any_version())?)
    }

    /// Records an object that is about to be applied. Replaces the record of another object with that name. Returns
    /// whether the record has changed.
    pub fn record(
        &mut self,
        ordinal: usize,
        id: &ManifestId,
        resource: &str,
        origin: Origin,
    ) -> bool {
        let some = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
        let entry = AppliedResourceMeta {
            ordinal: i32::try_from(ordinal).unwrap_or(i32::MAX),
            group: some(&id.group),
            version: some(&id.version),
            kind: some(&id.kind),
            resource: some(resource),
            namespace: id.namespace.clone(),
            name: some(&id.name),
            origin: Some(origin),
            ..AppliedResourceMeta::default()
        };
        match self.get_mut(id) {
            Some(old) if *old == entry => return false,
            Some(old) => *old = entry,
            None => {
                self.index.insert(id.any_version(), self.entries.len());
                self.entries.push(entry);
            }
        }
        true
    }

    /// The entry for an object that another placement hands over. If this placement has created that very object, it
    /// stays `Created`, even if the other placement has recorded it as adopted.
    pub(crate) fn transferred_entry(
        &self,
        given: &AppliedResourceMeta,
        uid: Option<String>,
    ) -> AppliedResourceMeta {
        let own = self.get(&id_of(given));
        let own = own.filter(|own| {
            own.origin == Some(Origin::Created) && !is_creation_intent(own) && own.uid == uid
        });
        AppliedResourceMeta {
            ordinal: HANDED_OVER,
            origin: own.unwrap_or(given).origin,
            uid,
            ..given.clone()
        }
    }

    /// Entries whose objects are no longer desired.
    #[must_use]
    pub fn surplus<'a>(
        &self,
        wanted: impl Iterator<Item = &'a ManifestId>,
    ) -> Vec<AppliedResourceMeta> {
        let wanted: HashSet<VersionlessId<'_>> = wanted.map(VersionlessId::of).collect();
        self.entries
            .iter()
            .filter(|entry| !wanted.contains(&VersionlessId::of_entry(entry)))
            .cloned()
            .collect()
    }

    /// The inventory without these objects.
    #[must_use]
    pub fn without(self, gone: &[ManifestId]) -> Self {
        let gone: HashSet<ManifestId> = gone.iter().map(ManifestId::any_version).collect();
        let left: Vec<_> = self
            .entries
            .into_iter()
            .filter(|entry| !gone.contains(&id_of(entry).any_version()))
            .collect();
        Self::of(Some(&left))
    }

    /// All entries.
    #[must_use]
    pub fn entries(&self) -> &[AppliedResourceMeta] {
        &self.entries
    }

    /// The entries in the form of a status.
    #[must_use]
    pub fn into_status(self) -> Option<Vec<AppliedResourceMeta>> {
        (!self.entries.is_empty()).then_some(self.entries)
    }
}

/// The origin to record before a missing object is applied, depending on the existing record.
#[must_use]
pub(crate) fn origin_of_absent(entry: Option<&AppliedResourceMeta>) -> Option<Origin> {
    match entry.map(|entry| entry.origin) {
        // An entry without an origin is from another implementation, which does not distinguish origins.
        Some(Some(Origin::Created) | None) => None,
        // The object was adopted once and then deleted. The new one is created by this placement.
        Some(Some(Origin::Adopted)) | None => Some(Origin::Created),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn id(name: &str) -> ManifestId {
        ManifestId {
            version: "v1".into(),
            kind: "ConfigMap".into(),
            namespace: Some("n".into()),
            name: name.into(),
            ..Default::default()
        }
    }

    fn of(names: &[&str]) -> Inventory {
        let mut inventory = Inventory::default();
        for (ordinal, name) in names.iter().enumerate() {
            inventory.record(ordinal, &id(name), "configmaps", Origin::Created);
        }
        inventory
    }

    fn names(entries: &[AppliedResourceMeta]) -> Vec<String> {
        entries
            .iter()
            .filter_map(|entry| entry.name.clone())
            .collect()
    }

    #[test]
    fn inventory_has_one_entry_per_object_across_api_versions() {
        let mut inventory = of(&["a", "b"]);
        inventory.record(
            5,
            &ManifestId {
                version: "v2".into(),
                ..id("a")
            },
            "configmaps",
            Origin::Adopted,
        );
        assert_eq!(inventory.entries().len(), 2);
        let entry = inventory.get(&id("a")).unwrap();
        assert_eq!(
            (entry.origin, entry.ordinal, entry.version.as_deref()),
            (Some(Origin::Adopted), 5, Some("v2"))
        );
        let other_version = ManifestId {
            version: "v3".into(),
            ..id("a")
        };
        assert_eq!(names(&inventory.surplus([other_version].iter())), ["b"]);
    }

    #[test]
    fn recording_an_identical_entry_reports_no_change() {
        let mut inventory = of(&["a"]);
        for (about, name, origin, expected) in [
            ("it is", "a", Origin::Created, false),
            ("another origin", "a", Origin::Adopted, true),
            ("now it is", "a", Origin::Adopted, false),
            ("another object", "b", Origin::Adopted, true),
        ] {
            let ordinal = usize::from(name == "b");
            let is_new = inventory.record(ordinal, &id(name), "configmaps", origin);
            assert_eq!(is_new, expected, "{about}");
        }
        inventory.get_mut(&id("a")).unwrap().digest = Some("applied".into());
        assert!(inventory.record(0, &id("a"), "configmaps", Origin::Adopted));
    }

    #[test]
    fn removed_objects_leave_the_inventory() {
        let inventory = of(&["a", "b", "c"]).without(&[id("b")]);
        assert_eq!(names(inventory.entries()), ["a", "c"]);
        assert!(inventory.get(&id("b")).is_none() && inventory.get(&id("c")).is_some());
        assert_eq!(Inventory::default().into_status(), None);
    }

    #[test]
    fn inherited_object_counts_as_created_if_either_placement_has_created_it() {
        use Origin::{Adopted, Created};
        let entry = |origin, uid: Option<&str>| AppliedResourceMeta {
            name: Some("a".to_owned()),
            origin: Some(origin),
            uid: uid.map(str::to_owned),
            ..AppliedResourceMeta::default()
        };
        // Columns: the new owner's entry, the origin in the previous owner's entry, and the result.
        for (own, given, expected) in [
            (None, Created, Created),
            (None, Adopted, Adopted),
            (Some(entry(Created, Some("live"))), Adopted, Created),
            (Some(entry(Created, Some("earlier"))), Adopted, Adopted),
            (Some(entry(Created, None)), Adopted, Adopted),
            (Some(entry(Adopted, Some("live"))), Created, Created),
        ] {
            let new_owner = Inventory::of(Some(own.as_slice()));
            let found = new_owner.transferred_entry(&entry(given, None), Some("live".to_owned()));
            assert_eq!(found.origin, Some(expected), "{own:?} {given:?}");
        }
    }

    #[test]
    fn missing_new_or_adopted_object_is_recorded_as_created() {
        let entry = |origin| AppliedResourceMeta {
            origin,
            ..Default::default()
        };
        assert_eq!(origin_of_absent(None), Some(Origin::Created));
        assert_eq!(origin_of_absent(Some(&entry(Some(Origin::Created)))), None);
        assert_eq!(origin_of_absent(Some(&entry(None))), None);
        assert_eq!(
            origin_of_absent(Some(&entry(Some(Origin::Adopted)))),
            Some(Origin::Created)
        );
    }

    proptest! {
        #[test]
        fn surplus_lists_inventory_entries_that_are_no_longer_desired(all in proptest::collection::btree_set("[a-f]", 0..6),
                                                wanted in proptest::collection::btree_set("[a-f]", 0..6)) {
            let inventory = of(&all.iter().map(String::as_str).collect::<Vec<_>>());
            let ids: Vec<ManifestId> = wanted.iter().map(|name| id(name)).collect();
            let surplus: std::collections::BTreeSet<String> = names(&inventory.surplus(ids.iter())).into_iter().collect();
            prop_assert_eq!(surplus, all.difference(&wanted).cloned().collect());
        }
    }
}
