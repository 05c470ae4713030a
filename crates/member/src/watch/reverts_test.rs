use windlass_cluster::clock;

use super::*;
use crate::testing::id_for;

const SECOND: Duration = Duration::from_secs(1);

fn fight() -> Fight {
    let digest = Digest::of_bytes(b"");
    Fight {
        work: "w".into(),
        dispute: Dispute::Deletion,
        content: digest,
        rules: digest,
        generation: 1,
    }
}

/// For each second of half an hour, whether a fight is reported. For the first `active` seconds, somebody checks the
/// object every `period` seconds, and undoes a revert.
fn reports(what: Interference, period: u32, active: u32) -> Vec<bool> {
    let (reverts, id, start) = (
        Reverts::default(),
        id_for("v1", "ConfigMap"),
        clock::monotonic(),
    );
    let mut is_changed = false;
    let play = |second: u32| {
        let now = start + SECOND * second;
        // A writer that watches answers within the same second.
        for _ in 0..2 {
            is_changed |= second < active && second.is_multiple_of(period);
            let turn = is_changed.then(|| reverts.take_turn(&id, what, now));
            if turn.as_ref().is_some_and(|it| it.is_fight) {
                reverts.report(&id, fight(), now);
            }
            if turn.is_some_and(|it| it.pause.is_none()) {
                reverts.record_revert(&id, now);
                is_changed = false;
            }
            if period > 1 {
                break;
            }
        }
        reverts.ongoing(&id, now).is_some()
    };
    (0..1800).map(play).collect()
}

#[test]
fn fight_is_reported_once_and_ends_after_its_writer() {
    use Interference::{Deletion, Edit};
    // Columns: what the writer does, its period, and the seconds by which the report has begun and has ended.
    for (what, period, begun, ended) in [
        (Edit, 1, 3, 990),
        (Deletion, 1, 0, 990),
        (Edit, 10, 50, 990),
        (Edit, 45, 270, 1050),
        (Edit, 100, 600, 1100),
    ] {
        let reported = reports(what, period, 900);
        let changes = reported.windows(2).filter(|it| it[0] != it[1]).count();
        assert_eq!(changes + usize::from(reported[0]), 2, "every {period} s");
        assert!(reported[begun] && !reported[ended], "every {period} s");
    }
}

#[test]
fn few_or_rare_changes_are_no_fight() {
    for (period, active) in [(2, 5), (60, 300), (200, 1800)] {
        let reported = reports(Interference::Edit, period, active);
        assert!(!reported.contains(&true), "every {period} s for {active} s");
    }
}
