//! The messages survive the trip through a Work, and their stored form does not change.

use std::sync::Arc;

use serde_json::{Value, json};
use windlass_api::ObjectKey;
use windlass_api::conditions::ManifestReason;
use windlass_api::member::AgentStatus;
use windlass_api::work::RemovalMode;
use windlass_objects::availability::Availability;
use windlass_objects::deletion::facts::HubFacts;
use windlass_objects::deletion::{Cause, Protection, Want};
use windlass_objects::manifest::{Manifest, ManifestId, Problem, Source};
use windlass_objects::parent::Parent;
use windlass_objects::report::{ManifestOutcome, summary};
use windlass_objects::revision::Known;
use windlass_objects::sync::SyncedObjects;
use windlass_status::digest::Digest;

use super::AgentKind;
use super::order::{AgentOrder, OrderId, Part, Task, UnreadableOrder, Version};
use super::question::{Answer, MAX_OBJECTS, Question};
use super::report::{AgentReport, Results};
use crate::works::layout::layout;

/// One line per message. Add lines; a change to one needs a new protocol number.
const STORED: &str = include_str!("stored.jsonl");

type Edit = fn(&mut Known);

fn config(name: &str) -> Manifest {
    let metadata = json!({"name": name, "namespace": "n"});
    Manifest::of_snapshot(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}))
}

/// The desired state for these manifests, and the objects of each of its Works.
fn order(manifests: &[Arc<Manifest>], known: Known) -> (AgentOrder, Vec<Vec<Value>>) {
    let (groups, places) = layout(manifests);
    let digest = Digest::of_bytes(b"version");
    let mut version = Version::new(digest, manifests, places, known);
    let parts = groups
        .iter()
        .map(|it| Part::new("w".into(), digest, it.envelope.clone()));
    version.works = parts.collect();
    let objects = groups
        .iter()
        .map(|group| group.manifests.iter().map(|it| it.object.clone()).collect());
    let (placement, conflict) = (ObjectKey::cluster("web"), None);
    let task = Task::Deliver(Box::new(version));
    (
        AgentOrder::new(
            Parent {
                placement,
                rival: conflict,
            },
            Protection::Off,
            task,
        ),
        objects.collect(),
    )
}

fn facts(cause: Cause, wants: &[Want]) -> HubFacts {
    let facts = json!({"cause": cause, "wants": wants, "isKept": false, "keepsInherited": false});
    serde_json::from_value(facts).unwrap()
}

fn version_of(text: &str) -> Version {
    match AgentOrder::parse(text).unwrap().task {
        Task::Deliver(version) => *version,
        Task::Remove { .. } => panic!("it is a removal"),
    }
}

#[test]
fn stored_messages_are_read_and_written_unchanged() {
    fn again<T: serde::Serialize + serde::de::DeserializeOwned>(value: &Value) -> Value {
        json!(serde_json::from_value::<T>(value.clone()).unwrap())
    }
    for line in STORED.lines() {
        let (kind, stored): (String, Value) = serde_json::from_str(line).unwrap();
        let written = match kind.as_str() {
            "order" => again::<AgentOrder>(&stored),
            "report" => again::<AgentReport>(&stored),
            _ => again::<Answer>(&stored),
        };
        // Agents of this protocol may read a missing `retention` as a permit to delete data, so it is always written.
        let written = written.to_string();
        assert_eq!(
            written.replace(r#","retention":"Unlimited""#, ""),
            stored.to_string()
        );
    }
}

#[test]
fn only_an_explicit_word_lets_data_go() {
    for (stored, deletes_data, written) in [
        (None, false, "Unlimited"),
        (Some(json!("Unlimited")), false, "Unlimited"),
        (Some(json!({"Limited": {"seconds": 0}})), false, "Unlimited"),
        (Some(json!("Off")), true, "Off"),
    ] {
        let mut message = json!(facts(Cause::Removed, &[]));
        let fields = message.as_object_mut().unwrap();
        fields.remove("retention");
        fields.extend(stored.map(|it| ("retention".to_owned(), it)));
        let read: HubFacts = serde_json::from_value(message).unwrap();
        assert_eq!(read.deletes_data, deletes_data);
        assert_eq!(json!(read)["retention"], written);
    }
}

#[test]
fn agent_assembles_the_manifests_that_the_hub_has_rendered() {
    let envelope = Arc::new(serde_json::from_value(json!({"name": "e"})).unwrap());
    let mut refused = config("refused").from(0, Some(Arc::clone(&envelope)));
    let (reason, message) = (ManifestReason::ManifestApplyFailed, "no".to_owned());
    refused.problem = Some(Problem { reason, message });
    let rendered = [
        config("a").from(0, Some(envelope)),
        config("b").made_from(Some(Source::new("12345678", None))),
        refused,
        config("c").from(1, None),
        config("d"),
    ]
    .map(Arc::new);
    let (order, objects) = order(&rendered, Known::default());
    let version = version_of(&order.text());
    let placed = version.assemble(objects.clone()).unwrap();
    let works: Vec<_> = placed.iter().map(|it| it.work).collect();
    assert_eq!(works, [Some(1), Some(0), None, Some(2), Some(0)]);
    for (sent, got) in rendered.iter().zip(placed.iter().map(|it| &it.manifest)) {
        assert_eq!(
            (&got.id, &got.envelope, &got.problem, &got.source),
            (&sent.id, &sent.envelope, &sent.problem, &sent.source)
        );
        assert_eq!(got.digest == sent.digest, sent.problem.is_none());
    }
    // A missing object would be deleted, so Works that don't fit the desired state are not used.
    let (mut fewer, mut more) = (objects.clone(), objects);
    fewer[0].pop();
    more[2].push(config("x").object);
    assert!(version.assemble(fewer).is_none() && version.assemble(more).is_none());
}

#[test]
fn desired_state_for_very_many_objects_fits_into_an_annotation() {
    let manifest = Arc::new(config("a").made_from(Some(Source::new("12345678", None))));
    let (order, objects) = order(&vec![manifest; 40_000], Known::default());
    let text = order.text();
    assert!(text.len() < 1_000, "{}", text.len());
    assert_eq!(version_of(&text).assemble(objects).unwrap().len(), 40_000);
}

#[test]
fn only_what_a_cluster_must_run_changes_the_essence_of_a_desired_state() {
    let id = |edit: Edit| {
        let mut known = Known::default();
        edit(&mut known);
        OrderId::of(&order(&[], known).0.text()).unwrap()
    };
    let rows: [(Edit, bool); 6] = [
        (|known| known.snapshots.extend([(7, "h".to_owned())]), false),
        (|known| known.wanted.generation = 7, false),
        (|known| known.kept = Some("record".into()), false),
        (|known| known.wanted.index = 7, true),
        (|known| known.wanted.placement_uid = "new".into(), true),
        (|known| known.accepted = Some("record".into()), true),
    ];
    for (row, (edit, is_essential)) in rows.into_iter().enumerate() {
        assert_ne!(id(edit).text, id(|_| {}).text, "{row}");
        assert_eq!(
            id(edit).essence != id(|_| {}).essence,
            is_essential,
            "{row}"
        );
    }
}

/// A report names its desired state, so one on an earlier removal can't end a later one.
#[test]
fn removals_of_two_bindings_are_different_desired_states() {
    let [first, second] = ["first", "second"].map(|binding| {
        let mut order = order(&[], Known::default()).0;
        order.task = Task::Remove {
            mode: RemovalMode::Placement,
            placement_uid: Some("same".to_owned()),
            binding_uid: binding.to_owned(),
        };
        OrderId::of(&order.text()).unwrap()
    });
    assert_ne!(first.text, second.text);
    assert_ne!(first.essence, second.essence);
}

#[test]
fn abridged_report_gives_the_same_status_as_the_whole_result() {
    let manifests: Vec<_> = (0..2_000)
        .map(|at| Arc::new(config(&format!("c{}", at * 7 % 2_000))))
        .collect();
    let outcome = |(at, manifest): (usize, &Arc<Manifest>)| ManifestOutcome {
        id: manifest.id.clone(),
        envelope: None,
        problem: (at < 600).then(|| Problem {
            reason: ManifestReason::ManifestApplyFailed,
            message: format!("{at} {}", "is rejected ".repeat(50)),
        }),
        available: (at >= 600).then(|| match at < 900 {
            true => Availability::NotYet(format!("{at} is starting")),
            false => Availability::Available,
        }),
        generation: 3,
        live: None,
    };
    let whole: Vec<_> = manifests.iter().enumerate().map(outcome).collect();
    let leftovers: Vec<String> = (0..300).map(|at| format!("{at} stays")).collect();
    let objects = SyncedObjects {
        manifests: whole,
        leftovers,
        ..SyncedObjects::default()
    };
    let results = Results::new(&objects, false);
    let text = serde_json::to_string(&results).unwrap();
    assert!(text.len() < 100_000, "{}", text.len());
    let results: Results = serde_json::from_str(&text).unwrap();
    let read = results.clone().expand(&manifests).unwrap();
    for from in [0, 600] {
        let (push, pull) = (
            summary(&objects.manifests[from..], &objects.leftovers),
            summary(&read.manifests[from..], &read.leftovers),
        );
        assert_eq!(pull.reached, push.reached);
        let now = jiff::Timestamp::UNIX_EPOCH;
        assert_eq!(
            pull.failed_placements(&[], now),
            push.failed_placements(&[], now)
        );
    }
    assert!(results.expand(&manifests[1..]).is_none());
}

#[test]
fn answer_counts_only_for_its_question() {
    let ids = |count: usize| (0..count).map(|at| config(&format!("c{at}")).id);
    let question = Question::new("one".into(), ids(2), Vec::new());
    let wanted = facts(Cause::Removed, &[Want::Wanted(ObjectKey::cluster("other"))]);
    let all = vec![wanted.clone(), facts(Cause::Override, &[])];
    let answer = Answer::new(&question, all, Vec::new(), Vec::new());
    assert_eq!(answer.facts(&question).unwrap()[&config("c0").id], wanted);
    assert_eq!(
        answer.facts(&Question::new("two".into(), ids(2), Vec::new())),
        None
    );
    assert_eq!(
        answer.facts(&Question::new("one".into(), ids(3), Vec::new())),
        None
    );
    let large: Vec<ManifestId> =
        Question::new("three".into(), ids(MAX_OBJECTS + 1), Vec::new()).objects();
    assert_eq!(large.len(), MAX_OBJECTS);
}

#[test]
fn protocol_shows_which_agent_reports() {
    for (type_, protocol, expected) in [
        ("MemberAgent", Some(1), Some(AgentKind::Windlass)),
        ("MemberAgent", Some(7), Some(AgentKind::Windlass)),
        ("MemberAgent", None, Some(AgentKind::KubeFleet)),
        ("ServiceExportImportAgent", Some(1), None),
    ] {
        let joined = json!({"type": "Joined", "status": "True", "reason": "R", "message": "",
                            "lastTransitionTime": "2026-01-01T00:00:00Z"});
        let agent = json!({"type": type_, "conditions": [joined], "protocol": protocol});
        let agent: AgentStatus = serde_json::from_value(agent).unwrap();
        assert_eq!(
            AgentKind::of(Some(&[agent])),
            expected,
            "{type_} {protocol:?}"
        );
    }
}

#[test]
fn order_with_another_protocol_is_not_read() {
    let mut stored = json!(order(&[], Known::default()).0);
    stored["protocol"] = json!(7);
    let read = AgentOrder::parse(&stored.to_string());
    assert_eq!(read.unwrap_err(), UnreadableOrder::OtherProtocol(7));
    assert_eq!(
        AgentOrder::parse("[]").unwrap_err(),
        UnreadableOrder::Damaged
    );
}

#[test]
fn converted_order_needs_no_rewrite() {
    let mut known = Known::default();
    known.snapshots.insert(3, "h".to_owned());
    let current = order(&[Arc::new(config("a"))], known).0.text();
    let with_protocol = |field: &str| current.replace(r#""protocol":2,"#, field);
    let unnumbered = with_protocol("").replace("Deliver", "DeliverPacks");
    for stored in [unnumbered, with_protocol(r#""protocol":1,"#)] {
        let [current, stored] = [&current, &stored].map(|it| OrderId::of(it).unwrap());
        assert_ne!(stored.text, current.text);
        assert_eq!(stored.essence, current.essence);
    }
}
