//! Which changes wake which actors.

use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use windlass_api::binding::BindingSpec;
use windlass_api::labels;

use super::*;
use crate::own_statuses::StatusWriteGuard;

fn of(placement: Option<&str>) -> Option<Arc<Binding>> {
    let mut binding = Binding::new("b", BindingSpec::default());
    let label = |name: &str| (labels::PARENT_PLACEMENT.to_owned(), name.to_owned());
    binding.labels_mut().extend(placement.map(label));
    Some(Arc::new(binding))
}

#[test]
fn only_status_changes_of_a_binding_are_rate_limited() {
    type Edit = fn(&mut Binding);
    let rows: [(&str, Edit, bool); 8] = [
        ("nothing", |_| (), false),
        ("the status", |b| b.status = Some(Default::default()), true),
        (
            "the status, with its version",
            |b| {
                b.status = Some(Default::default());
                b.metadata.resource_version = Some("2".to_owned());
            },
            true,
        ),
        (
            "the spec too",
            |b| {
                b.status = Some(Default::default());
                b.spec.target_cluster = "west".to_owned();
            },
            false,
        ),
        (
            "it is being deleted",
            |b| {
                b.status = Some(Default::default());
                b.metadata.deletion_timestamp =
                    Some(windlass_api::Time(jiff::Timestamp::UNIX_EPOCH));
            },
            false,
        ),
        (
            "its finalizers",
            |b| b.metadata.finalizers = Some(vec!["x/y".to_owned()]),
            false,
        ),
        ("its placement", |b| drop(b.metadata.labels.take()), false),
        (
            "it is another one",
            |b| {
                b.status = Some(Default::default());
                b.metadata.uid = Some("2".to_owned());
            },
            false,
        ),
    ];
    for (about, edit, expected) in rows {
        let old = of(Some("a"));
        let mut new = Binding::clone(old.as_ref().unwrap());
        edit(&mut new);
        let mut change = Change {
            key: ObjectKey::cluster("b"),
            old,
            new: Some(Arc::new(new)),
            initial: false,
        };
        let expected = expected.then(|| ObjectKey::cluster("a"));
        assert_eq!(placement_if_status_only(&change), expected, "{about}");
        change.old = None;
        assert_eq!(
            placement_if_status_only(&change),
            None,
            "{about}, and it is new"
        );
    }
}

#[tokio::test]
async fn change_enqueues_the_old_and_the_new_parent_placement() {
    for (old, new, expected) in [
        (None, of(Some("a")), vec!["a"]),
        (of(Some("a")), of(Some("a")), vec!["a"]),
        (of(Some("a")), None, vec!["a"]),
        (of(Some("a")), of(Some("b")), vec!["a", "b"]),
        (of(Some("a")), of(None), vec!["a"]),
        (of(None), of(Some("b")), vec!["b"]),
        (of(None), of(None), vec![]),
    ] {
        let queue = Queue::<ObjectKey>::new();
        let change = Change {
            key: ObjectKey::cluster("b"),
            old,
            new,
            initial: false,
        };
        enqueue_parents(&queue, &change);
        let mut reported = Vec::new();
        while !queue.is_empty() {
            let key = queue.next().await.unwrap();
            queue.done(&key);
            reported.push(key.name);
        }
        reported.sort();
        assert_eq!(reported, expected);
    }
}

/// A status that this process writes triggers no reconcile. The same status from another writer does.
#[test]
fn own_binding_and_placement_status_writes_trigger_no_reconcile() {
    let queues = Queues::default();
    let triggers = Triggers::silent(&queues);
    let (key, old) = (ObjectKey::cluster("b"), of(Some("a")));
    let mut new = Binding::clone(old.as_ref().unwrap());
    new.status = Some(Default::default());
    let change = Change {
        key,
        old,
        new: Some(Arc::new(new)),
        initial: false,
    };
    assert!(triggers.is_delivery_due(&change), "somebody else's");
    let own = writing(&queues, &change, |new| new.status.as_ref());
    assert!(!triggers.is_delivery_due(&change), "our own");
    drop(own);
    assert!(triggers.is_delivery_due(&change), "it was written before");
    let mut next = Placement::new("a", Default::default());
    let old = Some(Arc::new(next.clone()));
    next.status = Some(Default::default());
    let change = Change {
        key: ObjectKey::cluster("a"),
        old,
        new: Some(Arc::new(next)),
        initial: false,
    };
    assert!(!triggers.can_skip_reconcile(&change), "somebody else's");
    let _writing = writing(&queues, &change, |new| new.status.as_ref());
    assert!(triggers.can_skip_reconcile(&change), "our own");
}

fn writing<K, S>(
    queues: &Queues,
    change: &Change<K>,
    status: fn(&K) -> Option<&S>,
) -> StatusWriteGuard
where
    K: Resource + 'static,
    S: Clone + Send + Sync + 'static,
{
    let new = change.new.as_deref().unwrap();
    queues.own.begin_write(new, status(new).unwrap())
}

/// Checks one kind. `fields` has its spec and a status.
fn only_others_trigger<K, S>(
    trigger: impl Fn(&Triggers) -> OnChange<K>,
    status: fn(&K) -> Option<&S>,
    fields: &Value,
) where
    K: Resource + DeserializeOwned + 'static,
    S: Clone + Send + Sync + 'static,
{
    let object = |generation: i64, status: &Value| {
        let metadata = json!({"name": "a", "generation": generation, "labels": {labels::PARENT_PLACEMENT: "a"}});
        let object = json!({"metadata": metadata, "spec": fields["spec"], "status": status});
        Some(Arc::new(serde_json::from_value::<K>(object).unwrap()))
    };
    for (what, is_own, generation, reconciles) in [
        ("somebody else's status", false, 1, 1),
        ("our own status", true, 1, 0),
        ("our own status and a new spec", true, 2, 1),
    ] {
        let queues = Queues::default();
        let change = Change {
            key: ObjectKey::cluster("a"),
            old: object(1, &Value::Null),
            new: object(generation, &fields["status"]),
            initial: false,
        };
        let _own = is_own.then(|| writing(&queues, &change, status));
        trigger(&Triggers::silent(&queues))(&change);
        let queued = queues.placements.len()
            + queues.clusters.len()
            + queues.addons.len()
            + queues.repositories.len();
        assert_eq!(queued, reconciles, "{}: {what}", std::any::type_name::<K>());
    }
}

#[tokio::test]
async fn own_status_writes_of_other_kinds_trigger_no_reconcile() {
    use caches::{addons::Triggers as _, evictions::Triggers as _, runs::Triggers as _};
    let of = |spec: Value| json!({"spec": spec, "status": {}});
    let policy = json!({"spec": {"policyHash": ""}, "status": {"observedCRPGeneration": 1}});
    only_others_trigger(Triggers::policy, |new| new.status.as_ref(), &policy);
    let run = of(json!({"placementName": "a", "stagedRolloutStrategyName": "s"}));
    let bindings = ScopedCache::detached(Default::default);
    only_others_trigger(|all| all.run(&bindings), |new| new.status.as_ref(), &run);
    let eviction = of(json!({"placementName": "a", "clusterName": "east"}));
    only_others_trigger(Triggers::eviction, |new| new.status.as_ref(), &eviction);
    let addon =
        of(json!({"chart": {"repository": "r", "name": "c"}, "namespace": "n", "placement": {}}));
    only_others_trigger(
        |all| caches::addons::enqueue_changed(&all.queues),
        |new| new.status.as_ref(),
        &addon,
    );
    let addons = Cache::detached("add-ons", Default::default());
    let repository = of(json!({"url": "https://127.0.0.1"}));
    only_others_trigger(
        |all| all.repository(&addons),
        |new| new.status.as_ref(),
        &repository,
    );
    let cluster = of(json!({"identity": {"kind": "User", "name": "x"}}));
    let trigger = |all: &Triggers| {
        all.cluster(
            ScopedCache::detached(Default::default),
            ScopedCache::detached(Default::default),
        )
    };
    only_others_trigger(trigger, |new| new.status.as_ref(), &cluster);
}
