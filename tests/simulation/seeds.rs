//! The tests that play seeds and scripts. `hack/simulate` sets their variables.

mod survey;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use windlass_cluster::clock;

use self::survey::{Found, Survey};
use crate::expected::{EXPECTED, is_expected};
use crate::fleet::Template;
use crate::oracle::verdicts::{Rule, Situation, Violation};
use crate::script::draw::{self, Focus};
use crate::script::shrink::shrink;
use crate::script::{Script, text};
use crate::world::{self, Played};
use crate::{alone, note_panics, number};

/// The last even seed of the ordinary tests, so that a new script adds only its own variation to them.
const LAST_DRAWN: u64 = 64;
/// The ordinary tests also play this many seeds with the focus on a GitOps tool.
const TOOL_SEEDS: u64 = 24;
/// After this time, a script counts as short enough. `WINDLASS_SHRINK=1` continues with it.
const SHRINKING: Duration = Duration::from_mins(3);
/// A script that uses most of the code.
const WARM_UP: &str = "given fleet elections faults=200 dice=1\ngiven member\ngiven member delivery=agent stage=1\n\
    given web auto-runs cluster-check envelope divide=4 on-return=Return\nweb await member=2\nweb override kind=all quality=good";

fn quietly(template: &Arc<Template>, script: &Script) -> Played {
    played(template, script, false)
}

fn played(template: &Arc<Template>, script: &Script, is_loud: bool) -> Played {
    let (template, script) = (Arc::clone(template), script.clone());
    outcome(async move || world::play(&template, &script, is_loud).await)
}

/// Plays something in a thread of its own. A panic is a violation.
pub(crate) fn outcome(play: impl AsyncFnOnce() -> Played + Send + 'static) -> Played {
    let played = alone(async move || Ok(play().await));
    played.unwrap_or_else(|why| {
        let mut played = Played::default();
        played.verdicts.add(Violation::new(Rule::Panic, why));
        played
    })
}

/// Triggers the process's one-time initialization first. Otherwise it would change the order of one seed's hash maps.
pub(crate) fn template() -> Arc<Template> {
    static WARM: OnceLock<()> = OnceLock::new();
    let template = Arc::new(Template::new());
    WARM.get_or_init(|| {
        note_panics();
        quietly(&template, &WARM_UP.parse().unwrap());
    });
    template
}

fn unexpected(played: &Played) -> Option<&Violation> {
    played
        .verdicts
        .violations
        .iter()
        .find(|it| !is_expected(it))
}

/// Calls `work` for each item on all cores, until it returns false.
pub(crate) fn on_all_cores<T>(
    items: impl Iterator<Item = T> + Send,
    work: impl Fn(T) -> bool + Sync,
) {
    let (items, goes_on) = (Mutex::new(items), AtomicBool::new(true));
    let next = || {
        items
            .lock()
            .next()
            .filter(|_| goes_on.load(Ordering::Relaxed))
    };
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| {
                while let Some(item) = next() {
                    goes_on.fetch_and(work(item), Ordering::Relaxed);
                }
            });
        }
    });
}

/// A short script that breaks a rule in the same way.
fn shrunk(template: &Arc<Template>, found: &Found) -> Found {
    let (mut last, begun) = (found.clone(), clock::monotonic());
    shrink(found.script.clone(), |script| {
        if begun.elapsed() > SHRINKING {
            return false;
        }
        let played = quietly(template, script);
        let mut violations = played.verdicts.violations.iter();
        let violation = violations.find(|it| it.is_like(&found.violation));
        violation
            .map(|it| last = Found::new(&found.name, script, &played, it))
            .is_some()
    });
    last
}

/// Plays one script, and prints every write.
fn replay(script: &Script) {
    println!("{script}");
    let template = template();
    let played = played(&template, script, true);
    println!("It reaches {:?}", played.verdicts.counts.keys());
    let violations = &played.verdicts.violations;
    violations.iter().for_each(|it| println!("{it}"));
    let first = unexpected(&played).or(violations.first());
    if let Some(violation) = first.filter(|_| number("WINDLASS_SHRINK") == Some(1)) {
        let found = Found::new("replay", script, &played, violation);
        println!("\n{}", shrunk(&template, &found));
    }
    assert_eq!(unexpected(&played), None);
}

/// The seeds to play, as the variables choose them.
struct Choice {
    first: Option<u64>,
    minutes: Option<u64>,
    count: Option<u64>,
}

impl Choice {
    const fn is_default(&self) -> bool {
        self.first.is_none() && self.minutes.is_none() && self.count.is_none()
    }

    /// By default, each script is varied once.
    fn seeds(&self) -> impl Iterator<Item = u64> + Send {
        let count = match self.minutes {
            Some(_) => u64::MAX,
            None => self.count.unwrap_or(2 * text::names().len() as u64),
        };
        let seeds = (self.first.unwrap_or(1)..).take(usize::try_from(count).unwrap());
        seeds.filter(|it| !self.is_default() || it % 2 == 1 || *it <= LAST_DRAWN)
    }
}

/// | variable | effect |
/// |---|---|
/// | `WINDLASS_SEED`, `WINDLASS_SCRIPT` | replays one seed or script. With `WINDLASS_SHRINK=1`, it then shrinks it |
/// | `WINDLASS_SEEDS`, `WINDLASS_MINUTES`, `WINDLASS_FIRST_SEED` | choose the seeds |
/// | `WINDLASS_GO_ON=1` | goes on after a failure |
/// | `WINDLASS_FAILURES` | the folder for the scripts of seeds that fail |
/// | `WINDLASS_SHRINK=0` | leaves those scripts as they were drawn |
#[test]
fn no_seed_breaks_a_rule() {
    let drawn = |seed| draw::script(seed, Focus::of(seed));
    let named = std::env::var("WINDLASS_SCRIPT")
        .ok()
        .map(|it| text::read(&it));
    if let Some(script) = named.or_else(|| number("WINDLASS_SEED").map(drawn)) {
        return replay(&script);
    }
    let choice = Choice {
        first: number("WINDLASS_FIRST_SEED"),
        minutes: number("WINDLASS_MINUTES"),
        count: number("WINDLASS_SEEDS"),
    };
    let (template, begun) = (template(), clock::monotonic());
    let (survey, goes_on) = (
        Mutex::new(Survey::new(survey::folder(), EXPECTED)),
        number("WINDLASS_GO_ON") == Some(1),
    );
    on_all_cores(choice.seeds(), |seed| {
        let (script, name) = (drawn(seed), format!("{}-{seed}", Focus::of(seed).name()));
        let played = quietly(&template, &script);
        survey.lock().add(&name, &script, &played);
        let has_time = choice
            .minutes
            .is_none_or(|it| begun.elapsed() < Duration::from_mins(it));
        has_time && (goes_on || unexpected(&played).is_none())
    });
    let survey = survey.into_inner();
    println!(
        "{survey}{} seeds in {:.0} s",
        survey.seeds,
        begun.elapsed().as_secs_f64()
    );
    let new = survey.new_kinds();
    if number("WINDLASS_SHRINK") != Some(0) {
        on_all_cores(new.iter(), |found| {
            let short = shrunk(&template, found);
            println!(
                "\n{short}\nIt is saved as {}",
                survey.save(&short).display()
            );
            true
        });
    }
    let names = Vec::from_iter(new.iter().map(|it| &it.name));
    assert!(names.is_empty(), "these seeds fail in new ways: {names:?}");
    let is_plain =
        choice.is_default() && Focus::of(0) == Focus::None && number("WINDLASS_AGENTS").is_none();
    let needed = Situation::COMMON.iter().filter(|_| is_plain);
    let missed = Vec::from_iter(needed.filter(|it| !survey.has_reached(**it)));
    assert!(missed.is_empty(), "no seed reaches {missed:?}");
}

/// `hack/simulate --tool --seed N` replays one of these.
#[test]
fn no_sync_of_a_tool_breaks_a_rule() {
    let (template, found) = (template(), Mutex::new(Vec::new()));
    let missed = Mutex::new(vec![
        Situation::ClaimTakenBack,
        Situation::WorkloadTakenBack,
        Situation::CommitInSeveralRequests,
    ]);
    on_all_cores(1..=TOOL_SEEDS, |seed| {
        let played = quietly(&template, &draw::script(seed, Focus::Tool));
        missed
            .lock()
            .retain(|it| !played.verdicts.counts.contains_key(it));
        found
            .lock()
            .extend(unexpected(&played).map(|it| format!("seed {seed}: {it}")));
        true
    });
    let found = found.into_inner();
    assert!(found.is_empty(), "{}", found.join("\n"));
    let missed = missed.into_inner();
    assert!(missed.is_empty(), "no seed reaches {missed:?}");
}

/// What is wrong with the result of a script of the folder.
fn problems(name: &str, script: &Script, played: &Played) -> Vec<String> {
    let verdicts = &played.verdicts;
    let own = EXPECTED.iter().find(|it| it.name == name);
    // A regression may look like another known bug.
    let is_other = |it: &&Violation| !own.is_some_and(|own| own.covers(it));
    let other = verdicts.violations.iter().find(is_other);
    let mut all = Vec::from_iter(other.map(Violation::to_string));
    if own.is_some_and(|own| !verdicts.violations.iter().any(|it| own.covers(it))) {
        all.push("it no longer fails; remove its entry from expected.rs, and keep it".to_owned());
    }
    let missed = Vec::from_iter(
        script
            .reaches
            .iter()
            .filter(|it| !verdicts.counts.contains_key(it)),
    );
    if script.reaches.is_empty() || !missed.is_empty() {
        let reached = verdicts.counts.keys();
        all.push(format!("it must name a situation with `reaches`, and reach it. It misses {missed:?}, and reaches {reached:?}"));
    }
    all.extend(
        played
            .idle
            .iter()
            .map(|it| format!("the step `{it}` does nothing")),
    );
    all.iter().map(|it| format!("{name}: {it}")).collect()
}

#[test]
fn scripts_reach_their_situations_and_break_no_rule_except_as_expected() {
    let (template, names, found) = (template(), text::names(), Mutex::new(Vec::new()));
    let lost = EXPECTED
        .iter()
        .find(|it| !names.iter().any(|name| name == it.name));
    assert_eq!(
        lost.map(|it| it.name),
        None,
        "this expected failure has no script"
    );
    on_all_cores(names.iter(), |name| {
        let script = text::read(name);
        let played = quietly(&template, &script);
        found.lock().extend(problems(name, &script, &played));
        true
    });
    let found = found.into_inner();
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[test]
fn each_situation_has_a_script_that_reaches_it() {
    let scripts = text::names().into_iter().map(|name| text::read(&name));
    let reached = Vec::from_iter(scripts.flat_map(|it| it.reaches));
    let mut missed = Situation::ALL.to_vec();
    missed.retain(|it| !reached.contains(it) && !Situation::COMMON.contains(it));
    assert!(missed.is_empty(), "no script reaches {missed:?}");
}

#[test]
fn script_fails_if_it_tests_nothing() {
    let template = template();
    let rows = [
        ("reaches TurnedReady", ""),
        ("", "it must name a situation"),
        ("reaches TurnedReady RolledBack", "It misses [RolledBack]"),
        (
            "reaches TurnedReady\nmember-2 leave",
            "`member-2 leave` does nothing",
        ),
        ("reaches TurnedReady\nweb retry", "`web retry` does nothing"),
    ];
    for (lines, expected) in rows {
        let script = format!("given member\ngiven web\n{lines}").parse().unwrap();
        let found = problems("it", &script, &quietly(&template, &script)).concat();
        assert!(
            found.contains(expected) && found.is_empty() == expected.is_empty(),
            "{lines}: {found}"
        );
    }
}

/// Simulations share the process, and with it the decoded answers of discovery.
#[test]
fn script_replays_identically_alone_and_beside_others() {
    let (template, script) = (template(), WARM_UP.parse().unwrap());
    let first = quietly(&template, &script);
    on_all_cores(0..4, |_| {
        assert_eq!(quietly(&template, &script), first);
        true
    });
}
