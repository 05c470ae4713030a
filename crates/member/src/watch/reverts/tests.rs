use serde_json::json;
use windlass_cluster::clock;
use windlass_objects::manifest::Manifest;

use super::*;
use crate::testing::id_for;

const SECOND: Duration = Duration::from_secs(1);
const CONTROLLER: Option<&str> = Some("tuner");
const PERSON: Option<&str> = Some("kubectl-edit");
/// The object is deleted.
const SWEEPER: Option<&str> = None;

fn fight(writer: Option<&str>) -> Fight {
    let dispute = writer.map_or(Dispute::Deletion, |manager| {
        let entry = json!({"manager": manager, "fieldsV1": {"f:size": {}}});
        let live = json!({"metadata": {"managedFields": [entry]}, "size": 2});
        let live = Arc::new(serde_json::from_value(live).unwrap());
        Dispute::of(&Manifest::of_snapshot(json!({"size": 1})), &live, None)
    });
    let digest = Digest::of_bytes(b"");
    Fight {
        work: "w".into(),
        dispute,
        content: digest,
        rules: digest,
        generation: 1,
    }
}

/// The seconds of three hours in which a report begins or ends. `acts` says when the writer undoes a revert.
fn transitions(writer: Option<&str>, acts: impl Fn(u32) -> bool) -> Vec<u32> {
    let (reverts, id, start) = (
        Reverts::default(),
        id_for("v1", "ConfigMap"),
        clock::monotonic(),
    );
    let what = writer.map_or(Interference::Deletion, |_| Interference::Edit);
    let (mut is_changed, mut is_reported) = (false, false);
    let flips = |second: &u32| {
        let now = start + SECOND * *second;
        is_changed |= acts(*second);
        if is_changed
            && reverts
                .take_turn(&id, what, now, || fight(writer))
                .pause
                .is_none()
        {
            reverts.record_revert(&id, now);
            is_changed = false;
        }
        let was_reported = std::mem::replace(&mut is_reported, reverts.ongoing(&id, now).is_some());
        was_reported != is_reported
    };
    (0..10_800).filter(flips).collect()
}

fn every(period: u32, until: u32) -> impl Fn(u32) -> bool {
    move |second| second < until && second.is_multiple_of(period)
}

#[test]
fn fight_is_reported_once_and_ends_after_its_writer() {
    // Columns: the writer, its period during two hours, when the report begins, and when it has ended.
    for (writer, period, begins, ended) in [
        (CONTROLLER, 1, 4, 7290),
        (PERSON, 1, 4, 7290),
        (SWEEPER, 1, 2, 7290),
        (CONTROLLER, 10, 50, 7290),
        (CONTROLLER, 45, 270, 7350),
        (PERSON, 100, 600, 7300),
        (CONTROLLER, 600, 3600, 7320),
    ] {
        let found = transitions(writer, every(period, 7200));
        assert!(
            matches!(found[..], [first, last] if first == begins && (7200..=ended).contains(&last)),
            "{writer:?} every {period} s: {found:?}"
        );
    }
}

#[test]
fn few_changes_and_rare_ones_of_a_person_are_no_fight() {
    for (writer, period, until) in [
        (CONTROLLER, 2, 5),
        (CONTROLLER, 60, 300),
        (PERSON, 200, 7200),
    ] {
        let found = transitions(writer, every(period, until));
        assert!(found.is_empty(), "{writer:?} every {period} s: {found:?}");
    }
}

#[test]
fn later_change_of_a_person_does_not_bring_a_fight_back() {
    for writer in [PERSON, SWEEPER] {
        let found = transitions(writer, |second| second < 5 || second == 1500);
        assert!(matches!(found[..], [_, ..60]), "{writer:?}: {found:?}");
    }
}

#[test]
fn fight_resumes_at_once_and_then_outlasts_the_writers_pause() {
    let found = transitions(CONTROLLER, |second| {
        second < 5 || second >= 50 && every(50, 1000)(second)
    });
    assert!(matches!(found[..], [4, 37, 50, 1000..1120]), "{found:?}");
}

#[test]
fn resumed_fight_has_the_same_message_and_outlasts_its_writers_answer() {
    let id = id_for("v1", "ConfigMap");
    // Columns: the seconds that the writer needs to answer, and those until the resumed fight ends.
    for (answer, lasts) in [(0, 30), (10, 30), (90, 180)] {
        let (earlier, mut now) = (Reverts::default(), clock::monotonic());
        let ongoing = loop {
            let turn = earlier.take_turn(&id, Interference::Edit, now, || fight(CONTROLLER));
            if let Some(ongoing) = turn.fight {
                break ongoing;
            }
            now += turn.pause.unwrap_or_default();
            earlier.record_revert(&id, now);
            now += answer * SECOND;
        };
        let text = serde_json::to_string(&ongoing.record(&id)).unwrap();
        let later = Reverts::default();
        later.resume(serde_json::from_str(&text).unwrap(), now);
        let resumed = later.ongoing(&id, now).unwrap();
        assert_eq!(resumed.ends_in, lasts * SECOND, "{answer}");
        let message = |it: &OngoingFight| it.fight.dispute.message(&id);
        assert_eq!(message(&resumed), message(&ongoing));

        // The record is removed only after the fight has ended.
        now += lasts * SECOND;
        later.resume(serde_json::from_str(&text).unwrap(), now);
        assert!(later.ongoing(&id, now).is_none(), "{answer}");
    }
}
