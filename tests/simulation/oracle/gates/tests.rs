//! Small histories that show that each rule of the oracle can fail.

use std::time::Duration;

use super::Case;
use crate::fleet::{HUB, MEMBERS};
use crate::oracle::history::{
    Assigned, Assigner, Entry, Event, Origin, Past, Phase, RACE, Run, Sample, Turn, Verdict,
};
use crate::oracle::rules::{Check, ERRORS, Rules};
use crate::oracle::verdicts::{Rule, Verdicts};
use crate::script::{ClassState, Failure, Gate, Name};
use crate::wish::{Version, Wish};

/// The first cluster is measured every 10 s. It needs two passes, and may fail once. No update starts from 500 to 600.
fn rules() -> Rules {
    let mut rules = Rules::default();
    rules.deny.push(500..600);
    rules.checks.push(Check {
        name: ERRORS,
        stage: Some(0),
        initial_delay: Duration::from_secs(5),
        interval: Duration::from_secs(10),
        passes: 2,
        max_failures: 1,
    });
    rules
}

/// `1+2` is image 1 with override 2.
fn version(text: &str) -> Version {
    let (image, tuning) = text.split_once('+').unwrap_or((text, "0"));
    Version {
        image: image.parse().unwrap(),
        tuning: tuning.parse().unwrap(),
    }
}

fn cluster(number: &str) -> &'static str {
    MEMBERS[number.parse::<usize>().unwrap() - 1]
}

fn named<T: Copy + std::fmt::Debug>(name: &str, all: &[T]) -> T {
    *all.iter().find(|it| format!("{it:?}") == name).unwrap()
}

fn assigned(of: &str, image: &str, earlier: &[Entry]) -> Assigned {
    let past = Past(earlier);
    let versions = past.values_since(Duration::MAX, |event| match event {
        Event::Assigned(it) if it.cluster == cluster(of) => Some(Some(it.version)),
        Event::Unbound(it) if *it == cluster(of) => Some(None),
        _ => None,
    });
    let before = versions.first().copied().flatten();
    Assigned {
        cluster: cluster(of),
        version: version(image),
        before,
        was_available: before.is_some_and(|it| past.was_ready(cluster(of), it)),
        is_reversible: true,
        replaces: None,
        by: Assigner::Other,
    }
}

/// The UID says what kind of run it is. The run `canary` has only the first cluster, and `pair` has two canaries.
fn run(uid: &str, image: &str, phase: &str) -> Run {
    use Phase::{Abandoned, Active, Created, Deleted, Failed, RollingBack, Stuck, Succeeded};
    let all = [
        Created,
        Active,
        Stuck,
        RollingBack,
        Succeeded,
        Failed,
        Abandoned,
        Deleted,
    ];
    let (phase, version) = (named(phase, &all), version(image));
    let turns = MEMBERS
        .into_iter()
        .zip([0, usize::from(uid != "pair"), 1].map(|stage| Turn { stage, version }));
    Run {
        uid: uid.to_owned(),
        name: uid.to_owned(),
        origin: match uid {
            "catch-up" | "again" => Origin::CatchUp,
            "rollback" => Origin::Rollback,
            _ => Origin::NewVersion,
        },
        version: (phase != Created).then_some(version),
        clusters: turns.take(if uid == "canary" { 1 } else { 3 }).collect(),
        phase,
        misplaced: Vec::new(),
        passed: Vec::new(),
        is_flawed: false,
        is_hurried: false,
        is_told_to_abort: false,
        is_stuck: false,
        is_stopped: false,
        names_index: false,
        is_aborted: uid == "aborted" && phase == Failed,
        blames_check: false,
    }
}

fn step_of_user(words: &[&str]) -> Option<Event> {
    Some(match *words {
        ["class", "exists"] => Event::Class(ClassState::Sound),
        ["class", "goes"] => Event::Class(ClassState::Deleted),
        ["approve", run] => Event::Approved {
            run: run.to_owned(),
            stage: 0,
        },
        ["pause"] => Event::Paused(true),
        ["resume"] => Event::Paused(false),
        ["override", number] => Event::Overridden(number.parse().unwrap()),
        ["roll-back"] => Event::RollbackAsked(true),
        ["hurry"] => Event::Hurried,
        ["rebuild"] => Event::Rebuilt,
        ["skip"] => Event::Passes {
            gate: Gate::Windows,
            image: None,
        },
        ["revert", image, newest] => Event::Reverted {
            image: version(image).image,
            newest: version(newest).image,
        },
        ["image", image] => Event::Published(version(image).image),
        _ => return None,
    })
}

fn event(words: &[&str], earlier: &[Entry]) -> Event {
    use Verdict::{Bad, Error, Good, NoData};
    if let Some(event) = step_of_user(words) {
        return event;
    }
    match *words {
        ["hub", "dies"] => Event::HubDied,
        ["hub", "trouble"] => Event::Trouble(HUB),
        ["renumber", of, run] => Event::Renumbered {
            cluster: cluster(of),
            run: run.to_owned(),
        },
        ["trouble", of] => Event::Trouble(cluster(of)),
        ["down", of] => Event::Failure(cluster(of), Some(Failure::Down)),
        ["fail-over", of] => Event::FailedOver(cluster(of), true),
        ["return", of] => Event::FailedOver(cluster(of), false),
        ["evict", of] => Event::Dismissed(cluster(of)),
        ["stay", of] => Event::Stays(cluster(of)),
        ["keep", of, is_so] => Event::Kept(cluster(of), is_so.parse().unwrap()),
        ["back", of, from, to] => Event::WentBack {
            cluster: cluster(of),
            from: version(from).image,
            to: version(to).image,
        },
        ["move", from, of, image] => Event::Assigned(Assigned {
            by: Assigner::Move,
            replaces: Some(cluster(from)),
            ..assigned(of, image, earlier)
        }),
        ["unbind", of] => Event::Unbound(cluster(of)),
        ["ready", of, image] => Event::Deployed {
            cluster: cluster(of),
            version: version(image),
            is_ready: true,
        },
        ["bind", of, image] => Event::Assigned(assigned(of, image, earlier)),
        ["bind", of, image, run] => Event::Assigned(Assigned {
            by: Assigner::Run(run.to_owned()),
            ..assigned(of, image, earlier)
        }),
        ["run", uid, image, phase] => Event::Run(run(uid, image, phase)),
        [verdict, image] => Event::Sample(Sample {
            check: ERRORS,
            stage: 0,
            cluster: MEMBERS[0],
            version: Some(version(image)),
            verdict: named(verdict, &[Good, Bad, NoData, Error]),
        }),
        _ => panic!("{words:?} is no event"),
    }
}

/// Judges events that are separated by commas. Each starts with its second. `base` makes it one of the dependency.
/// Image 8 has bad metrics.
fn violations(features: &str, text: &str) -> Vec<String> {
    let setup =
        format!("given member\ngiven member stage=1\ngiven member stage=1\ngiven web {features}");
    let (rules, mut wish) = (rules(), Wish::new(Name::Web, &setup.parse().unwrap()));
    wish.bad.insert(8);
    wish.is_placed = true;
    let (mut own, mut base, mut found) = (Vec::new(), Vec::new(), Vec::new());
    for line in text.split(',') {
        let words: Vec<_> = line.split_whitespace().collect();
        let at = Duration::from_secs(words[0].parse().unwrap());
        let entry = |event| Entry {
            at,
            since: at.saturating_sub(RACE),
            event,
        };
        if words[1] == "base" {
            base.push(entry(event(&words[2..], &base)));
            continue;
        }
        let entry = entry(event(&words[1..], &own));
        let case = Case {
            rules: &rules,
            wish: &wish,
            past: Past(&own),
            base: Some(Past(&base)),
            entry: &entry,
            heard: &|_| at,
            verdicts: Verdicts::default(),
        };
        found.extend(case.judge().violations.iter().map(ToString::to_string));
        own.push(entry);
    }
    found
}

/// Judges each continuation of a history. An empty text means that it has no violation.
fn assert_judged(features: &str, start: &str, cases: &[(&str, &str)]) {
    for (rest, expected) in cases {
        let found = violations(features, &format!("0 class exists, {start}, {rest}")).join("\n");
        let is_right = found.contains(expected) && found.is_empty() == expected.is_empty();
        assert!(is_right, "{rest}: expected {expected:?}, found {found:?}");
    }
}

const STAGED: &str = "auto-runs cluster-check on-exceeded=Rollback";
/// Run `a` has given version 1 to the first cluster.
const CANARY: &str = "0 image 1, 1 run a 1 Created, 2 run a 1 Active, 3 bind 1 1 a, 3 ready 1 1";

#[test]
fn a_stage_needs_fresh_consecutive_passes_of_its_version() {
    let cases = [
        ("10 Good 1, 20 Good 1, 21 bind 2 1 a", ""),
        (
            "10 Bad 1, 20 Good 1, 30 Error 1, 40 Good 1, 41 bind 2 1 a",
            "",
        ),
        (
            "10 Good 1, 20 Good 1, 21 bind 2 1 a, 22 ready 2 1, 400 bind 3 1 a",
            "",
        ),
        (
            "10 Good 1, 20 Good 1, 21 bind 2 1 a, 400 bind 3 1 a",
            "never been ready",
        ),
        ("10 Good 1, 20 Good 1, 30 Bad 1, 31 bind 2 1 a", ""),
        (
            "10 Good 1, 20 Bad 1, 20 hub dies, 40 Good 1, 41 bind 2 1 a",
            "",
        ),
        (
            "10 Good 1, 20 Bad 1, 21 hub trouble, 40 Good 1, 41 bind 2 1 a",
            "",
        ),
        ("10 Good 1, 20 Good 1, 21 renumber 2 a, 400 bind 3 1 a", ""),
        ("10 Good 1, 11 renumber 2 a", "too few passes"),
        ("10 bind 2 1 a", "too few passes"),
        ("10 Good 1, 11 bind 2 1 a", "too few passes"),
        ("10 Good 1, 11 run a 1 Succeeded", "too few passes"),
        ("10 Good 1, 12 Good 1, 13 bind 2 1 a", "too few passes"),
        ("4 Good 1, 14 Good 1, 15 bind 2 1 a", "too few passes"),
        ("10 Good 9, 20 Good 9, 21 bind 2 1 a", "too few passes"),
        (
            "10 Good 1, 20 NoData 1, 30 Good 1, 31 bind 2 1 a",
            "too few passes",
        ),
        (
            "10 Good 1, 20 Good 1, 30 Bad 1, 35 bind 2 1 a",
            "too few passes",
        ),
        ("10 Good 1, 20 Good 1, 40 bind 2 1 a", "no fresh pass"),
        (
            "10 Good 1, 20 Good 1, 30 Error 1, 33 bind 2 1 a",
            "no fresh pass",
        ),
        (
            "10 Bad 1, 20 Bad 1, 30 Good 1, 40 Good 1, 41 bind 2 1 a",
            "has failed",
        ),
    ];
    assert_judged(STAGED, CANARY, &cases);
}

#[test]
fn only_bad_values_fail_a_run_and_each_version_runs_once() {
    let cases = [
        ("10 Bad 1, 20 Bad 1, 21 run a 1 Failed", ""),
        ("10 Bad 1, 11 run a 1 Failed", "without a cause"),
        (
            "10 NoData 1, 20 Error 1, 30 NoData 1, 31 run a 1 RollingBack",
            "without a cause",
        ),
        ("10 run a 1 Deleted, 20 bind 2 1 a", "not active"),
        ("10 bind 1 2 a", "another version than its own"),
        (
            "10 run a 1 Deleted, 20 run b 1 Created, 21 run b 1 Active",
            "another run",
        ),
        (
            "10 run a 1 Deleted, 15 image 2, 16 image 1, 20 run b 1 Created, 21 run b 1 Active",
            "",
        ),
        ("10 image 2, 20 run b 2 Created", "active and wanted"),
        (
            "10 image 2, 15 run a 1 Stuck, 20 run b 2 Created, 21 run a 1 Abandoned",
            "",
        ),
        ("10 run a 1 Abandoned, 20 run a 1 Active", "after its end"),
        ("10 bind 2 1", "last success"),
        ("10 ready 2 1", "never had"),
    ];
    assert_judged(STAGED, CANARY, &cases);
}

#[test]
fn after_a_success_only_that_version_and_rollbacks_bypass_a_run() {
    let start = format!(
        "{CANARY}, 10 Good 1, 20 Good 1, 21 run a 1 Succeeded, \
         30 image 2, 31 run b 2 Created, 32 run b 2 Active, 33 bind 1 2 b"
    );
    let cases = [
        ("40 bind 2 1", ""),
        ("40 bind 2 2", "last success"),
        ("40 bind 1 1", "without a run"),
        ("550 bind 2 1", "outside a window"),
        (
            "40 Bad 2, 50 Bad 2, 550 run b 2 RollingBack, 551 bind 1 1 b",
            "",
        ),
        (
            "40 Bad 2, 50 Bad 2, 550 run b 2 RollingBack, 551 bind 1 9 b",
            "outside a window",
        ),
        (
            "40 run b 2 Deleted, 50 run catch-up 1 Created, 51 run catch-up 1 Active",
            "",
        ),
        (
            "40 run b 2 Deleted, 50 run catch-up 2 Created, 51 run catch-up 2 Active",
            "last success",
        ),
    ];
    assert_judged(STAGED, &start, &cases);
}

#[test]
fn a_stage_follows_a_ready_and_approved_one() {
    let start =
        "0 image 1, 1 run a 1 Created, 2 run a 1 Active, 3 bind 1 1 a, 10 Good 1, 20 Good 1";
    let cases = [
        ("20 ready 1 1, 20 approve a, 21 bind 2 1 a", ""),
        (
            "20 ready 1 1, 20 approve b, 21 bind 2 1 a",
            "without its approval",
        ),
        ("20 approve a, 21 bind 2 1 a", "never been ready"),
    ];
    assert_judged("auto-runs cluster-check approve-after", start, &cases);
}

#[test]
fn a_rolling_update_needs_a_window_and_its_class() {
    let start = "1 bind 1 1, 2 ready 1 1, 3 bind 1 2, 4 ready 1 2, 5 bind 1 3";
    let cases = [
        ("501 bind 1 4, 600 bind 1 5", ""),
        ("503 bind 1 4", "outside a window"),
        ("599 bind 1 4", "outside a window"),
        ("550 bind 1 2", ""),
        ("550 bind 1 1", "outside a window"),
        ("540 evict 1, 540 unbind 1, 550 bind 1 3", ""),
        ("540 unbind 1, 550 bind 1 3", "outside a window"),
        ("540 unbind 1, 550 bind 1 4", "outside a window"),
        ("550 bind 2 3", "outside a window"),
        (
            "10 class goes, 11 bind 1 4, 20 class exists, 21 bind 1 5",
            "",
        ),
        ("10 class goes, 20 bind 1 4", "class can't be used"),
    ];
    assert_judged("", start, &cases);
}

#[test]
fn a_dependency_must_be_ready_on_the_same_cluster() {
    let cases = [
        ("10 bind 1 1", ""),
        ("10 bind 2 1", "dependency"),
        ("10 base bind 1 8, 20 bind 1 1", "dependency"),
        ("10 base unbind 1, 20 bind 1 1", "dependency"),
    ];
    let start = "1 image 1, 1 base image 7, 1 base bind 1 7, 1 base bind 2 7, 2 base ready 1 7";
    assert_judged("dependent", start, &cases);
}

#[test]
fn a_replacement_gets_no_override_that_was_written_during_the_freeze() {
    let cases = [
        ("510 override 2, 540 evict 1, 550 bind 2 1", ""),
        ("490 override 2, 540 evict 1, 550 bind 2 1+2", ""),
        ("510 override 2, 540 evict 1, 550 bind 2 1+2", "window"),
        ("510 override 2, 550 move 1 2 1+2", "window"),
        ("9 override 2, 510 override 3, 550 move 1 2 1+3", "window"),
        ("9 override 2, 510 override 3, 550 move 1 2 1+2", ""),
    ];
    assert_judged("pick=1", "0 image 1, 1 bind 1 1, 2 ready 1 1", &cases);
}

#[test]
fn new_content_of_a_rollback_waits_for_an_earlier_pause_and_its_dependency() {
    let rollback = "40 roll-back, 40 run rollback 1+2 Created, 41 run rollback 1+2 Active";
    let change = "50 bind 1 1+2 rollback";
    for (features, events, expected) in [
        ("", format!("30 pause, {rollback}"), "earlier pause"),
        ("", format!("30 pause, {rollback}, 45 resume"), ""),
        ("", format!("{rollback}, 45 pause"), ""),
        ("dependent", rollback.to_owned(), "dependency"),
    ] {
        let start = format!("0 image 1, {events}");
        assert_judged(
            &format!("auto-runs {features}"),
            &start,
            &[(change, expected)],
        );
    }
}

/// A history that breaks a rule.
pub(crate) struct Broken {
    pub rule: Rule,
    features: &'static str,
    /// Its parts are joined.
    history: &'static [&'static str],
}

const fn broken(rule: Rule, features: &'static str, history: &'static [&'static str]) -> Broken {
    Broken {
        rule,
        features,
        history,
    }
}

/// Version 1 has succeeded everywhere.
const DONE: &str = "0 image 1, 1 run a 1 Created, 2 run a 1 Active, 3 bind 1 1 a, 3 ready 1 1, 10 Good 1, 20 Good 1, \
    21 bind 2 1 a, 22 ready 2 1, 23 bind 3 1 a, 24 ready 3 1, 25 run a 1 Succeeded";
/// Run `b` has given version 2 to the first cluster.
const NEXT: &str = "30 image 2, 31 run b 2 Created, 32 run b 2 Active, 33 bind 1 2 b";
/// Version 2 has succeeded only in the first stage.
const PARTLY: &str = "30 image 2, 31 run canary 2 Created, 32 run canary 2 Active, 33 bind 1 2 canary, 34 ready 1 2, \
    35 run canary 2 Succeeded";
/// A rolling update has brought version 2 to the first of two clusters.
const HALF: &str =
    "0 image 1, 1 bind 1 1, 1 bind 2 1, 2 ready 1 1, 2 ready 2 1, 9 image 2, 10 bind 1 2";

/// Many of these follow something that excuses a similar step, but not this one.
#[rustfmt::skip]
pub(crate) const BROKEN_HISTORIES: &[Broken] = &[
    broken(Rule::NeverAssigned, "", &["1 ready 1 1"]),
    broken(Rule::ClassUnusable, "", &["1 class goes, 9 bind 1 1"]),
    broken(Rule::DependencyOutdated, "dependent", &[
        "0 base image 5, 0 base bind 1 5, 0 base ready 1 5, 0 image 1, 3 bind 1 1, 9 base image 6, 10 image 2, 20 bind 1 2",
    ]),
    broken(Rule::WrongVersion, STAGED, &[DONE, "40 bind 1 2"]),
    broken(Rule::UnsoundRun, STAGED, &[DONE, "40 run a 1 Active"]),
    broken(Rule::EarlierStageNotReady, "auto-runs", &[DONE, NEXT, "34 bind 2 2 b"]),
    broken(Rule::EarlierStageNotReady, "auto-runs", &[DONE, NEXT, "34 fail-over 1, 40 return 1, 50 bind 2 2 b"]),
    broken(Rule::CheckNotPassed, STAGED, &[DONE, NEXT, "34 ready 1 2, 35 fail-over 1, 40 return 1, 50 bind 2 2 b"]),
    broken(Rule::CheckNotPassed, STAGED, &[DONE, NEXT, "34 ready 1 2, 40 Bad 2, 50 Bad 2, 55 unbind 1, 60 bind 2 2 b"]),
    broken(Rule::Unmeasured, STAGED, &[DONE, NEXT, "34 ready 1 2, 40 Good 2, 41 unbind 1, 50 run b 2 Succeeded"]),
    broken(Rule::MeasuredTooLate, STAGED, &[
        "0 image 8, 1 run pair 8 Created, 2 run pair 8 Active, 3 bind 1 8 pair, 4 ready 1 8, 5 bind 2 8 pair",
    ]),
    broken(Rule::MeasuresLostCluster, STAGED, &[DONE, "30 down 1, 40 fail-over 1, 90 NoData 1"]),
    broken(Rule::MeasuresLostCluster, STAGED, &[DONE, "40 fail-over 1, 50 down 1, 260 NoData 1"]),
    broken(Rule::StageSkipped, "auto-runs approve-before", &[
        "0 image 1, 1 run canary 1 Created, 2 run canary 1 Active, 9 run canary 1 Succeeded, 20 bind 2 1",
    ]),
    broken(Rule::FailedVersionSpreads, STAGED, &[DONE, "26 unbind 2", NEXT, "40 run b 2 Failed, 50 move 1 2 2"]),
    broken(Rule::WithdrawnVersionSpreads, "auto-runs", &[DONE, NEXT, "34 ready 1 2, 35 image 1, 60 bind 2 2 b"]),
    broken(Rule::RollbackUndone, "auto-runs", &[
        DONE, NEXT, "40 run b 2 Succeeded, 50 run rollback 1 Created, 51 run rollback 1 Active, 52 bind 1 1 rollback",
        "53 run rollback 1 Succeeded, 60 run c 2 Created, 61 run c 2 Active, 62 bind 1 2 c",
    ]),
    broken(Rule::RollbackGoesForward, "auto-runs", &[DONE, "50 run rollback 2 Created, 51 run rollback 2 Active, 52 bind 2 2 rollback"]),
    broken(Rule::RollbackGoesForward, "", &[HALF, "11 image 3, 12 bind 1 3, 40 roll-back, 40 pause, 41 bind 2 2"]),
    broken(Rule::RollbackWaits, "auto-runs soak", &[
        "0 ready 1 1, 0 ready 2 1, 0 ready 3 1",
        "0 image 8, 1 bind 2 8, 10 run rollback 1 Created, 11 hurry, 12 run rollback 1 Active, 170 bind 2 1 rollback",
    ]),
    broken(Rule::FailsWithoutCause, STAGED, &[DONE, NEXT, "34 hub trouble, 35 trouble 1, 36 ready 1 2, 200 run b 2 Failed"]),
    broken(Rule::FailsWithoutCause, STAGED, &[DONE, NEXT, "60 run b 2 Failed"]),
    broken(Rule::FailsWithoutCause, STAGED, &[DONE, "90 run aborted 2 Created, 91 run aborted 2 Active, 92 rebuild, 99 run aborted 2 Failed"]),
    broken(Rule::FailsWithoutCause, STAGED, &[DONE, NEXT, "34 ready 1 2, 35 evict 1, 36 stay 1, 60 run b 2 Failed"]),
    broken(Rule::FailsWithoutCause, STAGED, &[DONE, NEXT, "34 keep 1 true, 40 keep 1 false, 41 ready 1 2, 200 run b 2 Failed"]),
    broken(Rule::CheckNotPassed, STAGED, &[DONE, NEXT, "40 NoData 2, 41 unbind 1, 50 bind 2 2 b, 60 run b 2 Succeeded"]),
    broken(Rule::WindowClosed, "", &[HALF, "11 bind 3 2, 540 roll-back, 540 pause, 550 bind 3 1"]),
    broken(Rule::CheckNotPassed, STAGED, &[
        DONE, "50 run rollback 2 Created, 51 run rollback 2 Active, 52 bind 1 2 rollback, 53 ready 1 2, 54 run rollback 2 Succeeded",
    ]),
    broken(Rule::WindowClosed, "", &[HALF, "11 skip, 540 image 3, 550 bind 1 3"]),
    broken(Rule::NotRolledBack, STAGED, &[DONE, NEXT, "34 ready 1 2, 40 Bad 2, 50 Bad 2, 51 run b 2 RollingBack, 60 run b 2 Failed"]),
    broken(Rule::NotRolledBack, STAGED, &[DONE, "26 unbind 2", NEXT, "34 ready 1 2, 35 move 1 2 2, 40 Bad 2, 50 Bad 2, 51 run b 2 RollingBack, 52 bind 1 1 b, 60 run b 2 Failed"]),
    broken(Rule::NotRolledBack, STAGED, &[DONE, "26 rebuild", NEXT, "34 ready 1 2, 40 Bad 2, 50 Bad 2, 51 run b 2 Failed"]),
    broken(Rule::WindowClosed, "pick=2", &[HALF, "20 evict 2, 21 unbind 2, 550 bind 3 2"]),
    broken(Rule::WindowClosed, "pick=2", &[HALF, "20 evict 1, 21 unbind 1, 22 bind 1 2, 550 bind 3 2"]),
    broken(Rule::WrongVersion, "auto-runs", &[DONE, "26 unbind 2, 30 image 2, 40 move 1 2 2"]),
    broken(Rule::WrongVersion, "auto-runs", &[DONE, "50 run rollback 1 Created, 51 run rollback 1 Active, 52 bind 1 2 rollback"]),
    broken(Rule::PauseIgnored, "", &[HALF, "11 revert 1 2, 12 bind 1 1, 13 image 3, 14 bind 1 3, 15 pause, 20 bind 3 3"]),
    broken(Rule::WindowClosed, "auto-runs pick=2", &[DONE, "26 unbind 3", PARTLY, "540 evict 2, 550 bind 3 2"]),
    broken(Rule::StageSkipped, "auto-runs approve-before pick=2", &[DONE, "26 unbind 3, 30 override 2, 40 evict 2, 50 bind 3 1+2"]),
    broken(Rule::PauseIgnored, "auto-runs", &[DONE, PARTLY, "40 pause, 50 run catch-up 2 Created, 51 run catch-up 2 Active, 52 bind 2 2 catch-up"]),
    broken(Rule::FailedVersionSpreads, "auto-runs", &[
        DONE, PARTLY, "50 run catch-up 2 Created, 51 run catch-up 2 Active, 52 run catch-up 2 Failed",
        "60 run again 2 Created, 61 run again 2 Active, 62 bind 2 2 again",
    ]),
    broken(Rule::PauseIgnored, "", &[HALF, "11 pause, 20 bind 3 2"]),
    broken(Rule::Downgraded, "", &[HALF, "20 bind 1 1, 21 back 1 2 1"]),
    broken(Rule::Downgraded, "", &[HALF, "20 revert 1 2, 20 image 1, 21 bind 1 1, 30 image 3, 40 bind 1 3, 50 bind 1 1, 51 back 1 3 1"]),
];

#[test]
fn each_broken_history_breaks_its_rule() {
    let missed = BROKEN_HISTORIES.iter().filter_map(|it| {
        let found = violations(
            it.features,
            &format!("0 class exists, {}", it.history.join(", ")),
        );
        let is_found = found
            .iter()
            .any(|text| text.starts_with(&format!("[{:?}", it.rule)));
        (!is_found).then(|| format!("{:?} holds in {:?}: {found:?}", it.rule, it.history.last()))
    });
    let missed = Vec::from_iter(missed);
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}
