//! The tests that play seeds and scripts. `hack/simulate` sets their variables.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use windlass_cluster::clock;

use crate::expected::{EXPECTED, is_expected};
use crate::fleet::Template;
use crate::oracle::verdicts::{Counts, Rule, Situation, Violation};
use crate::script::draw::{self, Focus};
use crate::script::shrink::shrink;
use crate::script::{Script, text};
use crate::world::{self, Played};
use crate::{alone, note_panics, number};

/// So many seeds must reach every [`Situation`]. Fewer reach the rare ones only by chance.
const SEEDS_FOR_ALL: u64 = 500;
/// The last even seed of the ordinary tests, so that a new script adds only its own variation to them.
const LAST_DRAWN: u64 = 64;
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
    let played = alone(async move || Ok(world::play(&template, &script, is_loud).await));
    played.unwrap_or_else(|why| {
        let mut played = Played::default();
        played.verdicts.add(Violation::new(Rule::Panic, why));
        played
    })
}

/// Triggers the process's one-time initialization first. Otherwise it would change the order of one seed's hash maps.
fn template() -> Arc<Template> {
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
fn on_all_cores<T>(items: impl Iterator<Item = T> + Send, work: impl Fn(T) -> bool + Sync) {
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

/// A short script that breaks a rule in the same way, with its violation.
fn shrunk(template: &Arc<Template>, script: Script, violation: &Violation) -> String {
    let (mut last, begun) = (violation.clone(), clock::monotonic());
    let script = shrink(script, |script| {
        if begun.elapsed() > SHRINKING {
            return false;
        }
        let violations = quietly(template, script).verdicts.violations;
        let found = violations.into_iter().find(|it| it.is_like(violation));
        found.map(|it| last = it).is_some()
    });
    format!(
        "{last}\nSave this script in crates/windlass/tests/simulation/scripts to make it a test:\n\n{script}"
    )
}

/// Plays one script, and prints every write.
fn replay(script: &Script) {
    println!("{script}");
    let template = template();
    let played = played(&template, script, true);
    played
        .verdicts
        .violations
        .iter()
        .for_each(|it| println!("{it}"));
    if let Some(violation) = unexpected(&played) {
        assert!(
            number("WINDLASS_SHRINK") != Some(1),
            "{}",
            shrunk(&template, script.clone(), violation)
        );
        panic!("{violation}");
    }
}

/// What a number of seeds have found.
#[derive(Default)]
struct Survey {
    seeds: u64,
    counts: Counts,
    /// The seeds that have broken each rule, in each situation.
    broken: BTreeMap<(Rule, Option<Situation>), Vec<u64>>,
    failures: BTreeMap<u64, Violation>,
}

impl Survey {
    fn add(&mut self, seed: u64, played: &Played) {
        self.seeds += 1;
        for situation in played.verdicts.counts.keys() {
            *self.counts.entry(*situation).or_default() += 1;
        }
        for it in &played.verdicts.violations {
            self.broken
                .entry((it.rule, it.situation))
                .or_default()
                .push(seed);
        }
        if let Some(violation) = unexpected(played) {
            println!("WINDLASS_SEED={seed}: {violation}");
            self.failures.insert(seed, violation.clone());
        }
    }

    fn print(&self) {
        println!("\n  seeds  reach the situation");
        for situation in Situation::ALL {
            println!(
                "{:>7}  {situation:?}",
                self.counts.get(situation).unwrap_or(&0)
            );
        }
        println!("\n  seeds  break the rule");
        for ((rule, situation), seeds) in &self.broken {
            let known = EXPECTED
                .iter()
                .find(|it| (it.rule, Some(it.situation)) == (*rule, *situation));
            let name = known.map_or_else(
                || "UNEXPECTED".to_owned(),
                |it| format!("expected: {}", it.name),
            );
            println!(
                "{:>7}  {rule:?} ({name}), first {:?}",
                seeds.len(),
                &seeds[..seeds.len().min(5)]
            );
        }
    }
}

/// | variable | effect |
/// |---|---|
/// | `WINDLASS_SEED`, `WINDLASS_SCRIPT` | replays one seed or script. With `WINDLASS_SHRINK=1`, it then shrinks it |
/// | `WINDLASS_SEEDS`, `WINDLASS_MINUTES`, `WINDLASS_FIRST_SEED` | choose the seeds |
/// | `WINDLASS_GO_ON=1` | lists all seeds that fail, and shrinks none |
#[test]
fn no_seed_breaks_a_rule() {
    let focus = Focus::chosen();
    let one = std::env::var("WINDLASS_SCRIPT")
        .ok()
        .map(|it| text::read(&it));
    if let Some(script) = one.or_else(|| Some(draw::script(number("WINDLASS_SEED")?, focus))) {
        return replay(&script);
    }
    let (first, minutes, chosen) = (
        number("WINDLASS_FIRST_SEED"),
        number("WINDLASS_MINUTES"),
        number("WINDLASS_SEEDS"),
    );
    // By default, each script is varied once.
    let count = minutes.map_or_else(
        || chosen.unwrap_or(2 * text::names().len() as u64),
        |_| u64::MAX,
    );
    let (template, survey, begun) = (
        template(),
        Mutex::new(Survey::default()),
        clock::monotonic(),
    );
    let goes_on = number("WINDLASS_GO_ON") == Some(1);
    let is_default = (first, minutes, chosen) == (None, None, None);
    let seeds = (first.unwrap_or(1)..).take(usize::try_from(count).unwrap());
    on_all_cores(
        seeds.filter(|it| !is_default || it % 2 == 1 || *it <= LAST_DRAWN),
        |seed| {
            let played = quietly(&template, &draw::script(seed, focus));
            survey.lock().add(seed, &played);
            let has_time = minutes.is_none_or(|it| begun.elapsed() < Duration::from_mins(it));
            has_time && (goes_on || unexpected(&played).is_none())
        },
    );
    let survey = survey.into_inner();
    survey.print();
    println!(
        "{} seeds in {:.0} s",
        survey.seeds,
        begun.elapsed().as_secs_f64()
    );
    if let Some((seed, violation)) = survey.failures.first_key_value() {
        assert!(!goes_on, "these seeds fail: {:?}", survey.failures.keys());
        panic!(
            "WINDLASS_SEED={seed}: {}",
            shrunk(&template, draw::script(*seed, focus), violation)
        );
    }
    let mut needed = match (first, minutes, chosen) {
        _ if focus != Focus::None || number("WINDLASS_AGENTS").is_some() => Vec::new(),
        _ if survey.seeds >= SEEDS_FOR_ALL => Situation::ALL.to_vec(),
        (None, None, None) => EXPECTED
            .iter()
            .map(|it| it.situation)
            .chain(Situation::COMMON.iter().copied())
            .collect(),
        _ => Vec::new(),
    };
    needed.retain(|it| !survey.counts.contains_key(it));
    assert!(needed.is_empty(), "no seed reaches {needed:?}");
}

#[test]
fn scripts_break_no_rule_except_as_expected() {
    let (template, problems) = (template(), Mutex::new(Vec::new()));
    let names = text::names();
    let lost = EXPECTED
        .iter()
        .find(|it| !names.iter().any(|name| name == it.name));
    assert_eq!(
        lost.map(|it| it.name),
        None,
        "this expected failure has no script"
    );
    on_all_cores(names.iter(), |name| {
        let played = quietly(&template, &text::read(name));
        problems
            .lock()
            .extend(unexpected(&played).map(|it| format!("{name}: {it}")));
        let own = EXPECTED.iter().find(|it| it.name == name);
        if own.is_some_and(|it| {
            !played
                .verdicts
                .violations
                .iter()
                .any(|violation| it.covers(violation))
        }) {
            problems.lock().push(format!(
                "{name} no longer fails; remove its entry from expected.rs, and keep its script"
            ));
        }
        true
    });
    let problems = problems.into_inner();
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
fn same_script_replays_identically() {
    let (template, script) = (template(), WARM_UP.parse().unwrap());
    assert_eq!(quietly(&template, &script), quietly(&template, &script));
}
