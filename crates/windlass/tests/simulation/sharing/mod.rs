//! Placements that share objects, and users who rearrange them and make mistakes. An oracle judges every deletion on a
//! cluster against a model of what the users asked for. The oracle shares no code with the hub.
//!
//! | module | what it does |
//! |---|---|
//! | `objects`, `placements` | what users write, and its manifests |
//! | `model` | what users want on each cluster, and what must stay there |
//! | `finding`, `oracle` | judge deletions while the course runs |
//! | `controllers` | bind claims, and operate Databases |
//! | `course`, `apps`, `rearrange`, `mistakes`, `operate` | what users do, and what fails |
//! | `ending`, `expiry` | what must be true once the faults stop |

mod apps;
mod controllers;
mod course;
mod ending;
mod expiry;
mod finding;
mod mistakes;
mod model;
mod objects;
mod operate;
mod oracle;
mod placements;
mod rearrange;

use std::collections::BTreeMap;
use std::sync::Arc;

use self::finding::{Class, Finding};
use crate::fleet::Template;
use crate::{AfterFailure, alone, assert_no_failures, note_panics, number, run_seeds};

/// The default number of seeds.
const SEEDS: u64 = 6;
/// A seed that runs first, so that the process's one-time initialization affects no other seed.
const WARM_UP: u64 = 1;

/// Returns a hash of all requests, and the first violation.
fn run(seed: u64, template: &Arc<Template>, is_loud: bool) -> (u64, Option<Finding>) {
    let template = Arc::clone(template);
    let played = alone(async move || Ok(course::play(&template, seed, is_loud).await));
    played.unwrap_or_else(|why| (0, Some(Finding::new(Class::Other, why))))
}

/// Runs the seeds that the environment asks for.
fn failures(template: &Arc<Template>, after: AfterFailure) -> BTreeMap<u64, Finding> {
    note_panics();
    run(WARM_UP, template, false);
    match number("WINDLASS_SEED") {
        Some(seed) => {
            let (_, finding) = run(seed, template, true);
            finding.map(|found| (seed, found)).into_iter().collect()
        }
        None => run_seeds(SEEDS, after, |seed| run(seed, template, false).1),
    }
}

#[test]
fn random_user_actions_never_delete_a_wanted_object() {
    let template = Arc::new(Template::new());
    assert_no_failures(&failures(&template, AfterFailure::Stop));
}

#[test]
fn same_random_seed_replays_identically() {
    let template = Arc::new(Template::new());
    let [_, first, second] = [(); 3].map(|()| run(WARM_UP, &template, false));
    assert_eq!(first, second);
}

/// Counts the seeds by the class of their first violation.
#[test]
#[ignore = "it only reports: hack/simulate --survey runs it"]
fn survey_counts_failing_seeds_by_class() {
    let failures = failures(&Arc::new(Template::new()), AfterFailure::GoOn);
    let mut classes = BTreeMap::<Class, Vec<u64>>::new();
    for (seed, finding) in &failures {
        println!("WINDLASS_SEED={seed}: {finding}");
        classes.entry(finding.class).or_default().push(*seed);
    }
    println!("\n{:<30} {:>5}  first seeds", "class", "seeds");
    for (class, seeds) in classes {
        let first = &seeds[..seeds.len().min(5)];
        println!("{:<30} {:>5}  {first:?}", class.name(), seeds.len());
    }
}
