//! Tests how the inventory is planned, and the order in which objects are removed.

use proptest::prelude::*;
use serde_json::{Value, json};
use windlass_api::Time;
use windlass_component::dependent::{ProvidedType, id_of};
use windlass_component::inventory::{next_to_go, planned};
use windlass_component::policy::DeletePolicy;
use windlass_component::status::{InventoryItem, Phase};

use super::{at, config_map, crd, in_namespace, object, read};

fn items(objects: Vec<Value>) -> Vec<InventoryItem> {
    let mut items = planned(&read(objects).unwrap(), &[]).unwrap();
    for item in &mut items {
        item.phase = Phase::Ready;
        item.status = Some("Current".into());
        item.last_applied_at = Some(Time(at(1)));
    }
    items
}

#[test]
fn inventory_schedules_changed_objects_and_deletes_obsolete_ones() {
    use Phase::{Deleting, Ready, ScheduledForApplication, ScheduledForDeletion};
    let with = |data: &str| {
        let mut one = config_map("a", &[]);
        one["data"] = json!({"k": data});
        one
    };
    let in_phase = |phase: Phase| {
        let mut all = items(vec![with("1")]);
        all[0].phase = phase;
        all
    };
    let rows = [
        (
            "new",
            vec![with("1")],
            vec![],
            vec![ScheduledForApplication],
        ),
        ("as before", vec![with("1")], in_phase(Ready), vec![Ready]),
        (
            "as before, under way",
            vec![with("1")],
            in_phase(Phase::Creating),
            vec![Phase::Creating],
        ),
        (
            "another",
            vec![with("2")],
            in_phase(Ready),
            vec![ScheduledForApplication],
        ),
        (
            "wanted again",
            vec![with("1")],
            in_phase(Deleting),
            vec![ScheduledForApplication],
        ),
        (
            "redundant",
            vec![],
            in_phase(Ready),
            vec![ScheduledForDeletion],
        ),
        (
            "redundant, going",
            vec![],
            in_phase(Deleting),
            vec![Deleting],
        ),
        (
            "one for another",
            vec![config_map("b", &[])],
            in_phase(Ready),
            vec![ScheduledForApplication, ScheduledForDeletion],
        ),
    ];
    for (row, objects, known, expected) in rows {
        let plan = planned(&read(objects).unwrap(), &known).unwrap();
        let phases: Vec<Phase> = plan.iter().map(|item| item.phase).collect();
        assert_eq!(phases, expected, "{row}");
    }
    // A changed object keeps its apply time, so it is not adopted a second time.
    let plan = planned(&read(vec![with("2")]).unwrap(), &in_phase(Ready)).unwrap();
    assert!(plan[0].last_applied_at.is_some() && plan[0].status.is_none());
    // Items match by group, kind and name, regardless of the version.
    let mut other = in_phase(Ready);
    other[0].version = "v1beta1".into();
    assert_eq!(
        planned(&read(vec![with("1")]).unwrap(), &other)
            .unwrap()
            .len(),
        1
    );
}

#[test]
fn namespace_cannot_be_deleted_while_an_object_needs_it() {
    let home = |annotations: &[(&str, &str)]| object("v1", "Namespace", "home", annotations);
    let inside = in_namespace(config_map("a", &[]), "home");
    let needs = |base: Value, one: Value| {
        let known = items(vec![base.clone(), one.clone()]);
        // Only `one` is still generated, so `base` would be deleted.
        planned(&read(vec![one]).unwrap(), &known)
            .map(drop)
            .map_err(|error| error.to_string())
    };
    let expected = "Namespace home can't be deleted while ConfigMap home/a needs it";
    assert_eq!(needs(home(&[]), inside.clone()), Err(expected.to_owned()));
    // An orphaned namespace is not deleted, so its objects can stay.
    assert_eq!(needs(home(&[("delete-policy", "orphan")]), inside), Ok(()));
}

#[test]
fn objects_are_deleted_before_their_crds_and_namespaces() {
    let novel = |name: &str| object("new.example.com/v1", "Novel", name, &[]);
    let last = &[("delete-order", "1")][..];
    let home = |annotations: &[(&str, &str)]| object("v1", "Namespace", "home", annotations);
    let mut api_service = object("apiregistration.k8s.io/v1", "APIService", "v1.served", &[]);
    api_service["spec"] = json!({"group": "served"});
    // Pretend that the component's own Pods have installed the kind Secret.
    let managed = [ProvidedType {
        group: String::new(),
        kind: "Secret".into(),
    }];
    let all = items(vec![
        home(last),
        in_namespace(config_map("inside", &[]), "home"),
        crd("new.example.com", "Novel", &[]),
        novel("n"),
        api_service,
        in_namespace(object("v1", "Secret", "provided", &[]), "home"),
        config_map("plain", &[]),
        config_map("last", last),
    ]);
    let (mut left, mut order) = (all, Vec::new());
    loop {
        let next = next_to_go(
            &left,
            &managed,
            |_| true,
            |item| item.delete_policy.deletes_in_the_end(),
        );
        if next.is_empty() {
            break;
        }
        order.push(
            next.iter()
                .map(|at| left[*at].name.clone())
                .collect::<Vec<_>>(),
        );
        let mut place = 0;
        left.retain(|_| {
            place += 1;
            !next.contains(&(place - 1))
        });
    }
    assert!(left.is_empty());
    let expected: [&[&str]; 6] = [
        &["n", "provided"],
        &["v1.served"],
        &["inside", "plain"],
        &["x.new.example.com"],
        &["last"],
        &["home"],
    ];
    assert_eq!(order, expected);
    // A namespace waits for its objects even if its wave is earlier, which can happen after the waves change.
    let mut turned = items(vec![
        home(&[]),
        in_namespace(config_map("inside", &[]), "home"),
    ]);
    turned[0].delete_order = Some(-5);
    assert_eq!(next_to_go(&turned, &[], |_| true, |_| true), [1]);
    // An orphaned namespace doesn't wait for its objects.
    assert_eq!(next_to_go(&turned, &[], |_| true, |_| false), [0]);
    // No item is scheduled for deletion.
    assert_eq!(
        next_to_go(&turned, &[], InventoryItem::is_leaving, |_| true),
        Vec::<usize>::new()
    );
}

fn a_set() -> impl Strategy<Value = Vec<(u8, i32, i32, usize)>> {
    // Each item: which object, its apply wave, its delete wave, and its delete policy.
    proptest::collection::vec((0_u8..8, -2_i32..3, -2_i32..3, 0_usize..4), 0..12)
}

proptest! {
    #[test]
    fn deletion_finishes_for_any_combination_of_waves(set in a_set()) {
        let policies = [DeletePolicy::Delete, DeletePolicy::Orphan, DeletePolicy::OrphanOnApply, DeletePolicy::OrphanOnDelete];
        let mut left: Vec<InventoryItem> = Vec::new();
        for (which, _, delete_order, policy) in set {
            let one = match which {
                0 => object("v1", "Namespace", "home", &[]),
                1 => crd("new.example.com", "Novel", &[]),
                2 | 3 => in_namespace(config_map(&format!("c{which}"), &[]), "home"),
                _ => config_map(&format!("c{which}"), &[]),
            };
            let mut item = items(vec![one]).remove(0);
            if left.iter().any(|other| id_of(other) == id_of(&item)) {
                continue;
            }
            item.delete_order = Some(delete_order);
            item.delete_policy = policies[policy];
            left.push(item);
        }
        while !left.is_empty() {
            let next = next_to_go(&left, &[], |_| true, |item| item.delete_policy.deletes_in_the_end());
            prop_assert!(!next.is_empty(), "it is stuck: {left:?}");
            // A namespace is never deleted while it contains one of our objects.
            for at in &next {
                let is_home = left[*at].kind == "Namespace" && left[*at].delete_policy.deletes_in_the_end();
                let is_used = left.iter().any(|item| item.namespace.as_deref() == Some("home"));
                prop_assert!(!(is_home && is_used));
            }
            let mut place = 0;
            left.retain(|_| {
                place += 1;
                !next.contains(&(place - 1))
            });
        }
    }
}
