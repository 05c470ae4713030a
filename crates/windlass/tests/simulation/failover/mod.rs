//! Placements that fail over and divide their replicas, on clusters that fail, flap and return.
//!
//! | module | what it does |
//! |---|---|
//! | `app` | an app, what users write for it, and what the API servers have of it |
//! | `oracle` | checks each write; it shares no code with the hub |
//! | `course` | what users do, and what fails |
//! | `ending` | what must be true once the faults stop |
//! | `flapping` | counts the moves in a larger fleet |

mod app;
mod course;
mod ending;
mod flapping;
mod oracle;

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use windlass_cluster::simulated;

use self::course::Course;
use self::oracle::Situation;
use crate::fleet::Template;
use crate::{AfterFailure, alone, assert_no_failures, note_panics, number, run_seeds};

/// The default number of seeds.
const SEEDS: u64 = 6;

/// Returns how often each situation occurred, or the first violation.
fn run(
    seed: u64,
    template: &Arc<Template>,
    is_loud: bool,
) -> Result<BTreeMap<Situation, u64>, String> {
    let template = Arc::clone(template);
    alone(async move || {
        let mut course = Course::new(&template, seed, is_loud);
        course.play().await;
        let ended = course.ending().await;
        let counts = course.oracle.verdict()?;
        ended?;
        simulated::end();
        Ok(counts)
    })
}

#[test]
fn apps_keep_their_copies_and_replicas_while_clusters_fail() {
    note_panics();
    let template = Arc::new(Template::new());
    if let Some(seed) = number("WINDLASS_SEED") {
        run(seed, &template, true).unwrap();
        return;
    }
    let total = Mutex::new(BTreeMap::from(Situation::ALL.map(|it| (it, 0))));
    let failures = run_seeds(SEEDS, AfterFailure::chosen(), |seed| {
        let add = |(situation, count)| *total.lock().entry(situation).or_default() += count;
        let played = run(seed, &template, false);
        played.map(|counts| counts.into_iter().for_each(add)).err()
    });
    let total = total.into_inner();
    for (situation, count) in &total {
        println!("{count:>7} {situation:?}");
    }
    assert_no_failures(&failures);
    let choices = ["WINDLASS_SEEDS", "WINDLASS_MINUTES", "WINDLASS_FIRST_SEED"];
    if choices.into_iter().all(|name| number(name).is_none()) {
        let missed = Situation::COMMON.iter().find(|it| total[it] == 0);
        assert_eq!(missed, None, "no seed reaches this");
    }
}
