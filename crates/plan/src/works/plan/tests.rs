use proptest::prelude::*;
use serde_json::json;
use windlass_api::registry::keys;

use super::*;

fn manifest(name: &str, data: &str) -> Arc<Manifest> {
    Arc::new(Manifest::of_snapshot(json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "n"},
        "data": {"a": data}})))
}

fn envelope(name: &str) -> EnvelopeIdentifier {
    EnvelopeIdentifier {
        name: name.into(),
        namespace: Some("n".into()),
        type_: Some(EnvelopeType::ResourceEnvelope),
    }
}

fn group(part: usize, envelope: Option<EnvelopeIdentifier>, data: &str) -> Group {
    Group {
        part,
        envelope,
        manifests: vec![manifest("a", data)],
    }
}

fn desired(placement: ObjectKey, groups: Vec<Group>) -> DesiredWorks {
    DesiredWorks {
        report_back: None,
        namespace: "fleet-member-east".into(),
        placement,
        placement_uid: "u".into(),
        created: None,
        accepted: None,
        binding: "b".into(),
        snapshot: "s".into(),
        index: 3,
        overrides_hash: "o".into(),
        cluster_overrides_hash: "c".into(),
        strategy: None,
        is_hashed: false,
        groups,
    }
}

/// The hub's namespace for a member, as stored by an API server.
#[derive(Clone, Default)]
struct Server(BTreeMap<String, Arc<WorkMeta>>);

impl Server {
    fn plan(&self, desired: &DesiredWorks) -> Plan {
        let existing: Vec<_> = self
            .0
            .values()
            .filter(|work| parent_of(work) == desired.placement)
            .cloned()
            .collect();
        plan(desired, &existing, |name| self.0.get(name).cloned())
    }

    /// What was written: `create NAME`, `replace NAME`, `delete NAME`.
    fn execute(&mut self, desired: &DesiredWorks, plan: &Plan) -> Vec<String> {
        let mut log = Vec::new();
        for item in &plan.items {
            let (verb, generation) = match &item.act {
                Act::Keep | Act::Wait => continue,
                Act::Create => ("create", 1),
                Act::Replace(live) => {
                    let written = live.annotations().get(keys::WRITTEN);
                    let same = written.is_some_and(|w| w.ends_with(&item.digest.to_string()));
                    let grown = i64::from(!(same && is_untouched(live)));
                    ("replace", live.metadata.generation.unwrap() + grown)
                }
            };
            let is_new = !self.0.contains_key(&item.name);
            assert_eq!(is_new, verb == "create", "{}", item.name);
            let mut work = WorkMeta::from(build(desired, item));
            work.metadata.generation = Some(generation);
            self.0.insert(item.name.clone(), Arc::new(work));
            log.push(format!("{verb} {}", item.name));
        }
        for work in &plan.delete {
            self.0.remove(&work.name_any());
            log.push(format!("delete {}", work.name_any()));
        }
        log
    }

    fn settle(&mut self, desired: &DesiredWorks) -> Vec<String> {
        let plan = self.plan(desired);
        self.execute(desired, &plan)
    }

    fn edit(&mut self, name: &str, edit: impl FnOnce(&mut WorkMeta)) {
        let mut work = (*self.0[name]).clone();
        edit(&mut work);
        self.0.insert(name.to_owned(), Arc::new(work));
    }
}

#[test]
fn each_snapshot_part_and_envelope_gets_its_own_work() {
    let groups = vec![
        group(0, None, "1"),
        group(1, None, "1"),
        group(1, Some(envelope("e")), "1"),
    ];
    let mut server = Server::default();
    let desired = desired(ObjectKey::namespaced("web", "app"), groups);
    let log = server.settle(&desired);
    assert_eq!(log[..2], ["create web.app-work", "create web.app-0"]);
    let name = log[2].strip_prefix("create web.app-0-envelope-").unwrap();
    assert_eq!(name.len(), 16);
    assert_eq!(server.settle(&desired), [""; 0]);
    let labels = server.0["web.app-work"].labels();
    let expected = [
        (labels::PARENT_BINDING, "b"),
        (labels::PARENT_PLACEMENT, "app"),
        (labels::PARENT_NAMESPACE, "web"),
        (labels::PARENT_SNAPSHOT_INDEX, "3"),
    ];
    assert_eq!(labels.len(), expected.len());
    for (key, value) in expected {
        assert_eq!(labels[key], value, "{key}");
    }
    let work = &server
        .0
        .values()
        .find(|w| envelope_of(w).is_some())
        .unwrap();
    assert_eq!(envelope_of(work), Some(envelope("e")));
}

#[test]
fn only_changed_works_are_written() {
    let key = ObjectKey::cluster("web");
    let first = desired(key.clone(), vec![group(0, None, "1"), group(1, None, "1")]);
    let mut server = Server::default();
    server.settle(&first);
    // A new snapshot with another second part: the first Work stays unchanged, including its label with the index.
    let mut second = desired(key.clone(), vec![group(0, None, "1"), group(1, None, "2")]);
    second.index = 4;
    assert_eq!(server.settle(&second), ["replace web-0"]);
    assert_eq!(
        server.0["web-work"].labels()[labels::PARENT_SNAPSHOT_INDEX],
        "3"
    );
    assert_eq!(
        server.0["web-0"].labels()[labels::PARENT_SNAPSHOT_INDEX],
        "4"
    );
    // The strategy is part of every Work.
    second.strategy = Some(ApplyStrategy {
        allow_co_ownership: Some(true),
        ..ApplyStrategy::default()
    });
    assert_eq!(
        server.settle(&second),
        ["replace web-work", "replace web-0"]
    );
    let mut smaller = desired(key, vec![group(0, None, "1")]);
    smaller.strategy = second.strategy;
    assert_eq!(server.settle(&smaller), ["delete web-0"]);
}

#[test]
fn externally_edited_work_is_restored_once() {
    let desired = desired(ObjectKey::cluster("web"), vec![group(0, None, "1")]);
    let mut server = Server::default();
    server.settle(&desired);
    server.edit("web-work", |work| work.metadata.generation = Some(2));
    assert_eq!(server.settle(&desired), ["replace web-work"]);
    assert_eq!(server.settle(&desired), [""; 0]);
    server.edit("web-work", |work| {
        work.labels_mut().remove(labels::PARENT_BINDING);
    });
    assert_eq!(server.settle(&desired), ["replace web-work"]);
    assert_eq!(
        server.0["web-work"].metadata.generation,
        Some(3),
        "its spec is as it was"
    );
    assert_eq!(server.settle(&desired), [""; 0]);
}

/// What happens to the Works of an earlier placement of the same name, depending on the desired content and on what
/// somebody has accepted.
#[test]
fn works_of_an_earlier_placement_are_taken_over_or_kept() {
    let key = ObjectKey::cluster("web");
    let before = desired(key.clone(), vec![group(0, None, "1"), group(1, None, "1")]);
    let same = || vec![group(0, None, "1"), group(1, None, "1")];
    let larger = || [same(), vec![group(2, None, "1")]].concat();
    // Columns: description, desired content, whether the replacement is accepted, number of writes.
    for (about, groups, accepts, expected) in [
        ("the same", same(), false, Some(2)),
        (
            "changed",
            vec![group(0, None, "1"), group(1, None, "2")],
            false,
            None,
        ),
        ("smaller", vec![group(0, None, "1")], false, None),
        ("larger", larger(), false, None),
        ("larger, accepted", larger(), true, Some(3)),
        (
            "smaller, accepted",
            vec![group(0, None, "1")],
            true,
            Some(2),
        ),
    ] {
        let mut server = Server::default();
        server.settle(&before);
        let mut after = desired(key.clone(), groups);
        after.placement_uid = "v".into();
        if accepts {
            after.accepted = server.plan(&after).kept;
        }
        let plan = server.plan(&after);
        assert_eq!(plan.kept.is_some(), expected.is_none(), "{about}");
        if let Some(writes) = expected {
            assert_eq!(server.execute(&after, &plan).len(), writes, "{about}");
            assert_eq!(server.settle(&after), [""; 0], "{about}");
            let uids = server.0.values().map(|work| work.mark(keys::PLACEMENT_UID));
            assert!(uids.into_iter().all(|uid| uid == Some("v")), "{about}");
        }
    }
}

/// Accepting one version does not accept another.
#[test]
fn accepting_a_replacement_applies_only_to_the_same_work_content() {
    let key = ObjectKey::cluster("web");
    let kept = |data: &str| {
        let mut server = Server::default();
        server.settle(&desired(key.clone(), vec![group(0, None, data)]));
        let mut after = desired(key.clone(), vec![group(0, None, "3")]);
        after.placement_uid = "v".into();
        server.plan(&after).kept.unwrap()
    };
    assert_eq!(kept("1"), kept("1"));
    assert_ne!(kept("1"), kept("2"));
}

/// Works without a record of their placement belong to this one if they are not older, and are not rewritten just for
/// the record.
#[test]
fn work_without_a_placement_uid_is_attributed_by_age() {
    let key = ObjectKey::cluster("web");
    let first = desired(key.clone(), vec![group(0, None, "1")]);
    let mut server = Server::default();
    server.settle(&first);
    server.edit("web-work", |work| {
        work.annotations_mut().remove(keys::PLACEMENT_UID);
    });
    assert_eq!(server.settle(&first), [""; 0]);
    let mut changed = desired(key, vec![group(0, None, "2")]);
    let at = |second| Some(Time(jiff::Timestamp::from_second(second).unwrap()));
    server.edit("web-work", |work| {
        work.metadata.creation_timestamp = at(100);
    });
    changed.created = at(200);
    assert!(server.plan(&changed).kept.is_some());
    changed.created = at(100);
    assert_eq!(server.settle(&changed), ["replace web-work"]);
}

#[test]
fn plan_waits_for_a_work_that_is_being_deleted() {
    let desired = desired(ObjectKey::cluster("web"), vec![group(0, None, "1")]);
    let mut server = Server::default();
    server.settle(&desired);
    let time: windlass_api::Time = serde_json::from_value(json!("2026-01-01T00:00:00Z")).unwrap();
    server.edit("web-work", |work| {
        work.metadata.deletion_timestamp = Some(time);
    });
    let plan = server.plan(&desired);
    assert!(plan.is_empty() && matches!(plan.items[0].act, Act::Wait));
}

#[test]
fn second_placement_in_a_name_collision_keeps_a_hashed_name() {
    let cluster = desired(ObjectKey::cluster("a.b"), vec![group(0, None, "1")]);
    let namespaced = desired(
        ObjectKey::namespaced("a", "b"),
        vec![group(0, None, "1"), group(0, Some(envelope("e")), "1")],
    );
    let mut server = Server::default();
    assert_eq!(server.settle(&cluster), ["create a.b-work"]);
    let log = server.settle(&namespaced);
    let other = log[0].strip_prefix("create ").unwrap().to_owned();
    assert!(other.starts_with("a.b-work-h"), "{other}");
    assert_eq!(server.settle(&namespaced), [""; 0]);
    // The first one is deleted. The objects of the second one must not be recreated under its name.
    server.0.remove("a.b-work");
    assert_eq!(server.settle(&namespaced), [""; 0]);
    assert_eq!(server.settle(&cluster), ["create a.b-work"]);
    assert_eq!(server.settle(&namespaced), [""; 0]);
}

/// A cluster changes from the hub to an agent. Whichever of two placements comes first, the name stays with its owner
/// on the cluster.
#[test]
fn work_name_taken_on_the_cluster_is_not_reused() {
    let first = desired(ObjectKey::cluster("a.b"), vec![group(0, None, "1")]);
    let mut second = desired(
        ObjectKey::namespaced("a", "b"),
        vec![group(0, None, "1"), group(0, Some(envelope("e")), "1")],
    );
    second.is_hashed = true;
    let mut server = Server::default();
    let log = server.settle(&second);
    assert!(
        log.len() == 2 && log.iter().all(|line| line.contains("-h")),
        "{log:?}"
    );
    assert_eq!(server.settle(&first), ["create a.b-work"]);
    // The hashed names stay after the hub stops checking the cluster.
    second.is_hashed = false;
    assert_eq!(server.settle(&second), [""; 0]);
}

/// A user who can name placements in a namespace also knows every hash, and chooses a name that another placement
/// would need as its second choice.
#[test]
fn hashed_work_name_cannot_collide_with_a_regular_name() {
    let (cluster, namespaced) = (ObjectKey::cluster("a.b"), ObjectKey::namespaced("a", "b"));
    for victim in [&cluster, &namespaced] {
        let hash = unique(victim);
        let groups = || {
            let of_envelope = group(0, Some(envelope("e")), "1");
            vec![group(0, None, "1"), group(1, None, "1"), of_envelope]
        };
        let mut server = Server::default();
        for name in [
            format!("b-{hash}"),
            format!("b-h{hash}"),
            format!("b-work-{hash}"),
            format!("b-work-h{hash}"),
        ] {
            server.settle(&desired(ObjectKey::namespaced("a", &name), groups()));
            server.settle(&desired(ObjectKey::cluster(format!("a.{name}")), groups()));
        }
        for key in [&cluster, &namespaced] {
            let desired = desired(key.clone(), groups());
            server.settle(&desired);
            assert!(server.plan(&desired).is_empty(), "{key}");
            let of = server.0.values().filter(|work| parent_of(work) == *key);
            assert_eq!(of.count(), 3, "{key}, against {victim}");
        }
    }
}

#[test]
fn envelope_keeps_its_work_when_it_moves_to_another_part() {
    let key = ObjectKey::cluster("web");
    let mut server = Server::default();
    server.settle(&desired(
        key.clone(),
        vec![group(0, Some(envelope("e")), "1")],
    ));
    let moved = desired(key, vec![group(1, Some(envelope("e")), "1")]);
    assert_eq!(server.settle(&moved), [""; 0]);
}

prop_compose! {
    fn groups()(parts in proptest::collection::vec((0..4usize, 0..3usize), 0..4)) -> Vec<Group> {
        parts.into_iter().enumerate().map(|(part, (data, envelopes))| {
            let name = format!("e{part}");
            let envelope = (envelopes > 1).then(|| envelope(&name));
            group(part, envelope, &data.to_string())
        }).collect()
    }
}

proptest! {
    /// Two placements whose names read the same, with any sequence of changes: each gets its content, once and only
    /// in its own Works, and then nothing more is written.
    #[test]
    fn placements_with_colliding_names_converge_on_separate_works(steps in proptest::collection::vec((any::<bool>(), groups()), 1..8)) {
        let mut server = Server::default();
        let mut last: BTreeMap<ObjectKey, DesiredWorks> = BTreeMap::new();
        for (first, groups) in steps {
            let key = if first { ObjectKey::cluster("a.b") } else { ObjectKey::namespaced("a", "b") };
            let desired = desired(key.clone(), groups);
            server.settle(&desired);
            last.insert(key, desired);
            let mut all = 0;
            for (key, desired) in &last {
                prop_assert!(server.plan(desired).is_empty(), "{key}");
                let of = server.0.values().filter(|work| parent_of(work) == *key).count();
                prop_assert_eq!(of, desired.groups.len());
                all += of;
            }
            prop_assert_eq!(all, server.0.len());
        }
    }
}
