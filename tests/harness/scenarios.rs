//! Makes each scenario a test of its own, although scenarios share a fleet.
//!
//! Scenarios run in the order of their list, on one fixture. A scenario that needs the results of earlier ones names
//! them with `after`. They run first, even if they are not selected. A failure discards the fixture, and the remaining
//! scenarios continue on a new one. With `WINDLASS_TEST_ALONE=1`, each scenario gets a new fixture, which shows a
//! missing `after`.

mod runner;
#[cfg(test)]
mod tests;

use std::process::ExitCode;
use std::sync::{Arc, Mutex, PoisonError};

use libtest_mimic::{Arguments, Trial};

use self::runner::{Runner, Sharing};

/// Lists scenarios: functions that take the fixture by reference.
///
/// ```text
/// scenarios! { set_up;
///     an_app_is_placed,
///     restarts::nothing_is_written after [an_app_is_placed],
/// }
/// ```
///
/// A test's name is the path of the calling module and the function's name. Without `set_up;`, the functions take no
/// argument.
#[macro_export]
macro_rules! scenarios {
    ($set_up:expr; $($($path:ident)::+ $(after [$($earlier:ident),+ $(,)?])?),* $(,)?) => {
        $crate::Scenarios::new(module_path!(), $set_up)
            $(.then(
                stringify!($($path)::+),
                &[$($(stringify!($earlier)),+)?],
                |fixture| $($path)::+(fixture),
            ))*
    };
    ($($($path:ident)::+),* $(,)?) => {
        $crate::Scenarios::new(module_path!(), || ())
            $(.then(stringify!($($path)::+), &[], |_| $($path)::+()))*
    };
}

/// Lists functions for [`Scenarios::together`].
#[macro_export]
macro_rules! concurrent {
    ($($module:ident::$name:ident),* $(,)?) => {
        [$((stringify!($name), Box::new($module::$name) as $crate::Concurrent<_>)),*]
    };
}

/// A scenario that can run at the same time as others.
pub type Concurrent<F> = Box<dyn Fn(&F) + Send + Sync>;

enum Body<F> {
    Exclusive(Box<dyn Fn(&mut F) + Send + Sync>),
    /// A concurrent scenario, with the position of the first scenario in its batch.
    Concurrent(usize, Concurrent<F>),
}

struct Scenario<F> {
    name: String,
    /// The positions of the scenarios that must run before this one.
    after: Vec<usize>,
    body: Body<F>,
}

/// Scenarios that share a fixture, such as a fleet.
#[must_use]
pub struct Scenarios<F> {
    module: &'static str,
    set_up: fn() -> F,
    after_each: fn(&mut F),
    list: Vec<Scenario<F>>,
}

impl<F: Send + Sync + 'static> Scenarios<F> {
    /// An empty list. [`scenarios!`] calls this.
    pub fn new(module: &'static str, set_up: fn() -> F) -> Self {
        Self {
            module: module.split_once("::").map_or(module, |(_, rest)| rest),
            set_up,
            after_each: |_| {},
            list: Vec::new(),
        }
    }

    /// Adds a scenario that has the fixture to itself.
    pub fn then(
        self,
        name: &str,
        after: &[&str],
        body: impl Fn(&mut F) + Send + Sync + 'static,
    ) -> Self {
        self.add(name, after, Body::Exclusive(Box::new(body)))
    }

    /// Adds scenarios that run at the same time, each on its own thread. Use it for scenarios that mostly wait. In
    /// virtual time, they run one after another.
    pub fn together(self, all: impl IntoIterator<Item = (&'static str, Concurrent<F>)>) -> Self {
        let first = self.list.len();
        all.into_iter().fold(self, |list, (name, body)| {
            list.add(name, &[], Body::Concurrent(first, body))
        })
    }

    /// Sets a check that runs after every scenario.
    pub fn after_each(self, after_each: fn(&mut F)) -> Self {
        Self { after_each, ..self }
    }

    /// Hides the fixture's type, so that [`run`] can take lists with different fixtures.
    pub fn build(self) -> Group {
        let names = self.list.iter();
        Group {
            names: names
                .map(|scenario| format!("{}::{}", self.module, scenario.name))
                .collect(),
            omitted: Vec::new(),
            start: Box::new(|selected, sharing| {
                let mut runner = Runner::new(self, selected, sharing);
                Box::new(move |position| runner.result(position))
            }),
        }
    }

    fn add(mut self, path: &str, after: &[&str], body: Body<F>) -> Self {
        let name = path.rsplit(':').next().unwrap_or(path).trim();
        let position = |name: &str| self.list.iter().position(|other| other.name == name);
        assert!(position(name).is_none(), "{name} is listed twice");
        let after = after.iter().map(|earlier| {
            position(earlier).unwrap_or_else(|| panic!("{earlier} must be listed before {name}"))
        });
        let scenario = Scenario {
            name: name.to_owned(),
            after: after.collect(),
            body,
        };
        self.list.push(scenario);
        self
    }
}

/// Returns the result of the scenario at a position. Call it for each selected scenario, in order.
type Results = Box<dyn FnMut(usize) -> Result<(), String> + Send>;

/// [`Scenarios`] with any fixture.
#[must_use]
pub struct Group {
    names: Vec<String>,
    /// The positions of scenarios that run only if others need them.
    omitted: Vec<usize>,
    start: Box<dyn FnOnce(Vec<usize>, Sharing) -> Results>,
}

impl Group {
    /// Whether a filter names this group's suite, alone or with the start of a scenario's name.
    fn is_in(&self, filter: &str) -> bool {
        let (suite, rest) = filter.split_once("::").unwrap_or((filter, ""));
        let start = format!("{suite}::{rest}");
        self.names.iter().any(|name| name.starts_with(&start))
    }

    fn trials(self, arguments: &Arguments, sharing: Sharing) -> Vec<Trial> {
        let names = self.names.iter().enumerate();
        let selected = names
            .filter(|(position, _)| !self.omitted.contains(position))
            .filter(|(_, name)| !arguments.is_filtered_out(&Trial::test(*name, || Ok(()))))
            .map(|(position, _)| position);
        let results = Arc::new(Mutex::new((self.start)(selected.collect(), sharing)));
        let trial = |(position, name): (usize, String)| {
            let results = Arc::clone(&results);
            Trial::test(name, move || {
                let mut results = results.lock().unwrap_or_else(PoisonError::into_inner);
                Ok(results(position)?)
            })
        };
        let names = self.names.into_iter().enumerate();
        let listed = names.filter(|(position, _)| !self.omitted.contains(position));
        listed.map(trial).collect()
    }
}

/// The same scenarios with our agent on every member that they join, as the suite `pulled_SUITE`. `except` names the
/// scenarios, or modules, that are about one mode.
///
/// # Panics
/// If an exception names no scenario.
#[must_use]
pub fn pulled(groups: Vec<Group>, except: &[&str]) -> Vec<Group> {
    let is_named = |name: &str, exception: &str| name.split("::").any(|part| part == exception);
    for exception in except {
        let mut names = groups.iter().flat_map(|group| &group.names);
        assert!(
            names.any(|name| is_named(name, exception)),
            "there is no scenario {exception}"
        );
    }
    let pull = |group: Group| {
        let names = group.names.iter().enumerate();
        let omitted = names.filter(|(_, name)| except.iter().any(|it| is_named(name, it)));
        Group {
            omitted: omitted.map(|(position, _)| position).collect(),
            names: group
                .names
                .iter()
                .map(|name| format!("pulled_{name}"))
                .collect(),
            start: Box::new(|selected, sharing| {
                let mut results = (group.start)(selected, sharing);
                Box::new(move |position| crate::mode::in_pull_mode(|| results(position)))
            }),
        }
    };
    groups.into_iter().map(pull).collect()
}

/// The `main` of a test program. It takes the arguments of `cargo test`, and runs one group at a time. A filter that
/// starts with the name of a suite selects only that suite.
pub fn run(suites: impl IntoIterator<Item = Vec<Group>>) -> ExitCode {
    let mut arguments = Arguments::from_args();
    arguments.test_threads = Some(1);
    let mut groups: Vec<Group> = suites.into_iter().flatten().collect();
    if let Some(suite) = &arguments.filter
        && groups.iter().any(|group| group.is_in(suite))
    {
        groups.retain(|group| group.is_in(suite));
    }
    let sharing = match std::env::var_os("WINDLASS_TEST_ALONE") {
        Some(_) => Sharing::Never,
        None => Sharing::UntilFailure,
    };
    let trials = groups
        .into_iter()
        .flat_map(|group| group.trials(&arguments, sharing));
    libtest_mimic::run(&arguments, trials.collect()).exit_code()
}
