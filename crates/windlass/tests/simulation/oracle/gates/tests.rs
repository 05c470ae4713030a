//! Small histories that show that each rule of the oracle can fail.

use std::time::Duration;

use super::Case;
use crate::fleet::{HUB, MEMBERS};
use crate::oracle::history::{
    Assigned, Assigner, Entry, Event, Origin, Past, Phase, RACE, Run, Sample, Turn, Verdict,
};
use crate::oracle::rules::{Check, ERRORS, Rules};
use crate::oracle::verdicts::Verdicts;
use crate::script::{ClassState, Name};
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

fn version(image: &str) -> Version {
    Version {
        image: image.parse().unwrap(),
        tuning: 0,
    }
}

fn cluster(number: &str) -> &'static str {
    MEMBERS[number.parse::<usize>().unwrap() - 1]
}

fn named<T: Copy + std::fmt::Debug>(name: &str, all: &[T]) -> T {
    *all.iter().find(|it| format!("{it:?}") == name).unwrap()
}

fn event(words: &[&str], earlier: &[Entry]) -> Event {
    use Phase::{Abandoned, Active, Created, Deleted, Failed, RollingBack, Stuck, Succeeded};
    use Verdict::{Bad, Error, Good, NoData};
    match *words {
        ["class", "exists"] => Event::Class(ClassState::Sound),
        ["class", "goes"] => Event::Class(ClassState::Deleted),
        ["approve", run] => Event::Approved {
            run: run.to_owned(),
            stage: 0,
        },
        ["hub", "dies"] => Event::HubDied,
        ["hub", "trouble"] => Event::Trouble(HUB),
        ["image", image] => Event::Published(version(image).image),
        ["renumber", of, run] => Event::Renumbered {
            cluster: cluster(of),
            run: run.to_owned(),
        },
        ["unbind", of] => Event::Unbound(cluster(of)),
        ["ready", of, image] => Event::Deployed {
            cluster: cluster(of),
            version: version(image),
            is_ready: true,
        },
        ["bind", of, image, ref run @ ..] => {
            let past = Past(earlier);
            let versions = past.values_since(Duration::MAX, |event| match event {
                Event::Assigned(it) if it.cluster == cluster(of) => Some(Some(it.version)),
                Event::Unbound(it) if *it == cluster(of) => Some(None),
                _ => None,
            });
            let before = versions.first().copied().flatten();
            Event::Assigned(Assigned {
                cluster: cluster(of),
                version: version(image),
                before,
                was_available: before.is_some_and(|it| past.was_ready(cluster(of), it)),
                by: run
                    .first()
                    .map_or(Assigner::Other, |&uid| Assigner::Run(uid.to_owned())),
            })
        }
        ["run", uid, image, phase] => {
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
            let phase = named(phase, &all);
            let turn = |stage| Turn {
                stage,
                version: version(image),
            };
            Event::Run(Run {
                uid: uid.to_owned(),
                name: uid.to_owned(),
                origin: if uid == "catch-up" {
                    Origin::CatchUp
                } else {
                    Origin::NewVersion
                },
                version: (phase != Created).then(|| version(image)),
                clusters: MEMBERS.into_iter().zip([0, 1, 1].map(turn)).collect(),
                phase,
                is_stuck: false,
                is_stopped: false,
                is_aborted: false,
                blames_check: false,
            })
        }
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
fn violations(features: &str, text: &str) -> Vec<String> {
    let setup =
        format!("given member\ngiven member stage=1\ngiven member stage=1\ngiven web {features}");
    let (rules, wish) = (rules(), Wish::new(Name::Web, &setup.parse().unwrap()));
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
        ("540 unbind 1, 550 bind 1 3", ""),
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
