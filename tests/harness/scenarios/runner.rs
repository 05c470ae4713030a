//! Runs the selected scenarios of one list, and their prerequisites.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use super::{Body, Scenarios};
use crate::time;

/// Whether scenarios share a fixture, or each gets a new one.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Sharing {
    UntilFailure,
    Never,
}

pub(super) struct Runner<F> {
    scenarios: Scenarios<F>,
    sharing: Sharing,
    /// The selected scenarios whose result was not reported yet.
    selected: BTreeSet<usize>,
    /// The fixture, and the scenarios that have passed on it.
    current: Option<(F, BTreeSet<usize>)>,
    /// The latest result of each scenario that has run.
    results: BTreeMap<usize, Result<(), String>>,
    /// The error from a failed set-up. A failed set-up is not retried.
    set_up_failure: Option<String>,
}

impl<F: Sync> Runner<F> {
    pub(super) fn new(scenarios: Scenarios<F>, selected: Vec<usize>, sharing: Sharing) -> Self {
        Self {
            scenarios,
            sharing,
            selected: selected.into_iter().collect(),
            current: None,
            results: BTreeMap::new(),
            set_up_failure: None,
        }
    }

    /// Returns a scenario's result. Runs the scenario and its prerequisites first if necessary.
    pub(super) fn result(&mut self, position: usize) -> Result<(), String> {
        let result = loop {
            match self.known_result(position) {
                Some(result) => break result,
                None => self.step(position),
            }
        };
        self.selected.remove(&position);
        if self.selected.is_empty() || self.sharing == Sharing::Never {
            self.current = None;
        }
        result
    }

    fn known_result(&self, position: usize) -> Option<Result<(), String>> {
        if let Some(result) = self.results.get(&position) {
            return Some(result.clone());
        }
        if let Some(error) = &self.set_up_failure {
            return Some(Err(format!("the set-up failed: {error}")));
        }
        self.with_needs([position]).into_iter().find_map(|earlier| {
            let error = self.results.get(&earlier)?.as_ref().err()?;
            let name = &self.scenarios.list[earlier].name;
            Some(Err(format!("it needs {name}, which failed: {error}")))
        })
    }

    /// Returns these scenarios with their direct and indirect prerequisites.
    fn with_needs(&self, positions: impl IntoIterator<Item = usize>) -> BTreeSet<usize> {
        let mut all: BTreeSet<usize> = positions.into_iter().collect();
        for (position, scenario) in self.scenarios.list.iter().enumerate().rev() {
            if all.contains(&position) {
                all.extend(&scenario.after);
            }
        }
        all
    }

    /// Sets up a fixture, or runs the next scenarios on it.
    fn step(&mut self, position: usize) {
        let Some((fixture, mut passed)) = self.current.take() else {
            match catch_unwind(self.scenarios.set_up) {
                Ok(fixture) => self.current = Some((fixture, BTreeSet::new())),
                Err(panic) => self.set_up_failure = Some(message(&*panic)),
            }
            return;
        };
        let batch = self.next_batch(position, &passed);
        let mut failures = BTreeMap::new();
        // A fixture that is dropped during a panic prints its logs.
        let outcome = catch_unwind(AssertUnwindSafe(|| {
            let mut fixture = fixture;
            failures = self.run(&batch, &mut fixture);
            if !failures.is_empty() {
                resume_unwind(Box::new(()));
            }
            (self.scenarios.after_each)(&mut fixture);
            fixture
        }));
        for &position in &batch {
            let failure = match &outcome {
                Err(panic) if failures.is_empty() => Some(message(&**panic)),
                _ => failures.get(&position).cloned(),
            };
            self.results.insert(position, failure.map_or(Ok(()), Err));
        }
        passed.extend(batch);
        self.current = outcome.ok().map(|fixture| (fixture, passed));
    }

    /// Returns the next scenario to run on this fixture, and the scenarios that run concurrently with it.
    fn next_batch(&self, position: usize, passed: &BTreeSet<usize>) -> Vec<usize> {
        let open = self.selected.iter().copied().filter(|&other| {
            let is_shared = other == position || self.sharing == Sharing::UntilFailure;
            is_shared && self.known_result(other).is_none()
        });
        let needed = self.with_needs(open);
        let batch = |position: usize| match self.scenarios.list[position].body {
            Body::Concurrent(first, _) if !time::is_virtual() => first,
            _ => position,
        };
        let remaining = needed.difference(passed).copied();
        let first = remaining.clone().next().map(batch);
        remaining
            .filter(|&other| Some(batch(other)) == first)
            .collect()
    }

    /// Runs a batch, and returns the failures of concurrent scenarios. A failing exclusive scenario panics.
    fn run(&self, batch: &[usize], fixture: &mut F) -> BTreeMap<usize, String> {
        let mut concurrent = Vec::new();
        for &position in batch {
            match &self.scenarios.list[position].body {
                Body::Exclusive(body) => body(fixture),
                // Virtual time belongs to this thread, and waiting takes no time in it.
                Body::Concurrent(_, body) if time::is_virtual() => body(fixture),
                Body::Concurrent(_, body) => concurrent.push((position, body)),
            }
        }
        let fixture = &*fixture;
        std::thread::scope(|scope| {
            let threads: Vec<_> = concurrent
                .into_iter()
                .map(|(position, body)| (position, scope.spawn(move || body(fixture))))
                .collect();
            threads
                .into_iter()
                .filter_map(|(position, thread)| Some((position, message(&*thread.join().err()?))))
                .collect()
        })
    }
}

fn message(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied())
        .unwrap_or("it panicked")
        .to_owned()
}
