//! The current version of an override, and the snapshot that the hub creates next.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube::{Resource, ResourceExt};
use windlass_api::{ObjectKey, labels, names};
use windlass_cluster::Cache;
use windlass_plan::overrides::kind::Kind;
use windlass_plan::overrides::plan::{Facts, Fate, plan};

use super::BY_PARENT;
use crate::owner::owner_reference;

/// The snapshot for the current version of an override.
pub(crate) enum CurrentOverrideSnapshot<K: Kind> {
    /// The current version has a snapshot.
    Made(Arc<K::Snapshot>),
    /// The current version has no snapshot yet. The hub will create this one.
    Due(K::Snapshot),
}

/// Finds the snapshot for the current version of an override, or builds the one to create.
pub(crate) fn find_or_build_snapshot<K: Kind>(
    of: &K,
    all: &Cache<K::Snapshot>,
) -> CurrentOverrideSnapshot<K> {
    let snapshots = all.by_index(BY_PARENT, &ObjectKey::of(of).to_string());
    let facts: Vec<Facts> = snapshots
        .iter()
        .map(|snapshot| snapshot_facts(Some(of), &**snapshot, false))
        .collect();
    let create = plan(Fate::Stays, &facts).create;
    let highest = snapshots
        .iter()
        .max_by_key(|snapshot| index_of_snapshot(&***snapshot));
    match (create, highest) {
        (None, Some(highest)) => CurrentOverrideSnapshot::Made(Arc::clone(highest)),
        (index, _) => CurrentOverrideSnapshot::Due(build_snapshot(
            of,
            first_free_index(of, all, index.unwrap_or(0)),
        )),
    }
}

/// The first unused snapshot index, starting at `from`. Foreign objects may occupy some snapshot names.
pub(crate) fn first_free_index<K: Kind>(of: &K, all: &Cache<K::Snapshot>, from: u64) -> u64 {
    let ObjectKey { namespace, name } = ObjectKey::of(of);
    let key = |index| ObjectKey::namespaced(&namespace, names::override_snapshot(&name, index));
    let mut index = from;
    while all.get(&key(index)).is_some() {
        index += 1;
    }
    index
}

/// The first index above those of an override's snapshots that bindings refer to. After a restore, these snapshots
/// may no longer exist. A new snapshot with such a name would take effect on their clusters at once.
pub(crate) fn index_after_referenced(
    of: &ObjectKey,
    named: impl Iterator<Item = ObjectKey>,
) -> u64 {
    let indexes = named
        .filter(|snapshot| snapshot.namespace == of.namespace)
        .filter_map(|snapshot| names::snapshot_index(&of.name, &snapshot.name));
    indexes.max().map_or(0, |index| index + 1)
}

pub(crate) fn snapshot_facts<K: Kind>(
    of: Option<&K>,
    snapshot: &K::Snapshot,
    in_use: bool,
) -> Facts {
    let uid = of.and_then(|of| of.meta().uid.as_deref());
    let owners = snapshot.owner_references();
    let latest = snapshot.labels().get(labels::IS_LATEST_SNAPSHOT);
    Facts {
        index: index_of_snapshot(snapshot),
        is_current: of.is_some_and(|of| of.is_in(snapshot)),
        is_labelled: latest.map(String::as_str) == Some("true"),
        is_owned: match uid {
            Some(uid) => owners.iter().any(|owner| owner.uid == uid),
            None => !owners.is_empty(),
        },
        in_use,
    }
}

fn index_of_snapshot<S: Resource>(snapshot: &S) -> u64 {
    let label = snapshot.labels().get(labels::OVERRIDE_INDEX);
    label.and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// A new snapshot of the current version. It is labelled as the latest.
pub(crate) fn build_snapshot<K: Kind>(of: &K, index: u64) -> K::Snapshot {
    let name = of.name_any();
    let mut new = of.snapshot(&names::override_snapshot(&name, index));
    new.meta_mut().labels = Some(BTreeMap::from([
        (labels::PARENT_OVERRIDE.to_owned(), name),
        (labels::OVERRIDE_INDEX.to_owned(), index.to_string()),
        (labels::IS_LATEST_SNAPSHOT.to_owned(), "true".to_owned()),
    ]));
    new.meta_mut().owner_references = Some(vec![owner_reference(of)]);
    new
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_api::binding::BindingSpec;
    use windlass_api::overrides::ClusterResourceOverride;
    use windlass_objects::ObjectId;
    use windlass_plan::overrides::resolved::Resolved;

    use super::*;
    use crate::caches::overrides::{Overrides, parent_index_options};
    use crate::caches::scoped::ScopedCache;
    use crate::queues::Queues;

    fn of(value: &str) -> ClusterResourceOverride {
        let patch = json!({"op": "add", "path": "/metadata/labels/x", "value": value});
        serde_json::from_value(json!({"metadata": {"name": "o", "uid": "u", "resourceVersion": value}, "spec": {
            "clusterResourceSelectors": [{"group": "", "version": "v1", "kind": "Namespace", "name": "web"}],
            "policy": {"overrideRules": [{"clusterSelector": {"clusterSelectorTerms": []},
                "jsonPatchOverrides": [patch]}]}}}))
        .unwrap()
    }

    #[test]
    fn newest_snapshot_is_reused_or_gets_the_next_free_index() {
        let made = |value: &str, index| build_snapshot(&of(value), index);
        // A foreign object that has the name of a snapshot. Its content does not matter.
        let planted = |value: &str, index| {
            let mut planted = made(value, index);
            planted.metadata.labels = None;
            planted
        };
        // Columns: current version, existing snapshots, effective snapshot, whether it still has to be created.
        let rows = [
            ("1", vec![], "o-0", true),
            ("1", vec![made("1", 0)], "o-0", false),
            ("2", vec![made("1", 0)], "o-1", true),
            ("1", vec![made("1", 0), made("2", 1)], "o-2", true),
            ("2", vec![made("2", 10), made("1", 9)], "o-10", false),
            ("1", vec![planted("1", 0)], "o-1", true),
            ("1", vec![planted("2", 0), planted("2", 1)], "o-2", true),
            ("2", vec![made("1", 0), planted("2", 1)], "o-2", true),
            ("2", vec![planted("2", 0), made("2", 1)], "o-1", false),
        ];
        for (value, snapshots, name, due) in rows {
            let override_ = of(value);
            let all = Cache::detached("snapshots", parent_index_options());
            for snapshot in snapshots {
                all.observe(snapshot);
            }
            let (found, is_due) = match find_or_build_snapshot(&override_, &all) {
                CurrentOverrideSnapshot::Made(snapshot) => ((*snapshot).clone(), false),
                CurrentOverrideSnapshot::Due(snapshot) => (snapshot, true),
            };
            assert_eq!((found.name_any().as_str(), is_due), (name, due));
            assert_eq!(found.spec.override_spec, override_.spec, "{name}");
        }
    }

    #[test]
    fn new_snapshot_index_exceeds_those_that_bindings_refer_to() {
        let of = ObjectKey::namespaced("web", "o");
        for (named, expected) in [
            (&[][..], 0),
            (&["web/o-3", "web/o-1"], 4),
            (&["/o-3", "other/o-3", "web/oo-3", "web/o-x", "web/o"], 0),
        ] {
            let keys = named.iter().filter_map(|name| name.split_once('/'));
            let keys = keys.map(|(namespace, name)| ObjectKey::namespaced(namespace, name));
            assert_eq!(index_after_referenced(&of, keys), expected, "{named:?}");
        }
    }

    #[test]
    fn resolve_with_pending_includes_versions_without_a_snapshot() {
        let web = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "web"}});
        let objects = [ObjectId::of(&web)];
        let placement = ObjectKey::cluster("web");
        let bindings = ScopedCache::detached(Default::default);
        let queues = Queues::default();
        let triggers = crate::triggers::Triggers::silent(&queues);
        let overrides = Overrides::detached(&triggers, &bindings);
        let on_a = BindingSpec {
            target_cluster: "a".to_owned(),
            ..BindingSpec::default()
        };
        let named = |resolved: &Resolved| resolved.lists(&on_a).cluster.unwrap_or_default();
        let look = || {
            let now = overrides.resolve(&placement, &objects, &[], &[]);
            let then = overrides.resolve_with_pending(&placement, &objects, &[], &[]);
            (
                named(&now),
                now.waits(&on_a),
                named(&then.0),
                then.0.waits(&on_a),
                then.1,
            )
        };
        let none = Vec::<String>::new;
        let list = |name: &str| vec![name.to_owned()];
        let pending = list("ClusterResourceOverride o");
        overrides.of_cluster.observe(of("1"));
        assert_eq!(look(), (none(), true, list("o-0"), false, pending.clone()));
        overrides
            .cluster_snapshots
            .observe(build_snapshot(&of("1"), 0));
        assert_eq!(look(), (list("o-0"), false, list("o-0"), false, none()));
        overrides.of_cluster.observe(of("2"));
        assert_eq!(look(), (none(), true, list("o-1"), false, pending));
    }
}
