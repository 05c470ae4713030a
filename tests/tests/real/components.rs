//! `crates/component` on a real control plane. The controllers run in this process and manage kinds that the suite
//! defines. The tests observe them through the API.
#![allow(
    clippy::disallowed_methods,
    reason = "deadlines need a clock, and controllers run as plain tasks"
)]

/// Lists async functions that take a [`Bed`] as cases.
macro_rules! cases {
    ($($name:ident),* $(,)?) => {
        vec![$($crate::components::case(stringify!($name), $name)),*]
    };
}

mod bed;
mod deaths;
mod deletion;
mod input;
mod log;
mod policies;
mod rest;
mod rows;
mod site;
mod thing;
mod waves;

use tokio::runtime::Runtime;
use windlass_tests::{Concurrent, Fleet, Group, Scenarios};

use self::bed::Bed;

/// A named scenario. It uses object names of its own, so that it can run at the same time as others.
type Case = (&'static str, Concurrent<Fixture>);

/// The order of the fields matters: the controllers must end before their cluster does.
struct Fixture {
    bed: Bed,
    runtime: Runtime,
    fleet: Fleet,
}

impl Fixture {
    fn up() -> Self {
        log::start();
        thing::forget_asked();
        let fleet = Fleet::up("components", 1);
        let runtime = Runtime::new().unwrap();
        let bed = runtime.block_on(Bed::new(&fleet.kubeconfig("member-1")));
        Self {
            bed,
            runtime,
            fleet,
        }
    }

    fn run(&self, scenario: impl AsyncFnOnce(&Bed)) {
        self.runtime.block_on(scenario(&self.bed));
    }
}

fn case(name: &'static str, scenario: impl AsyncFn(&Bed) + Copy + Send + Sync + 'static) -> Case {
    (name, Box::new(move |fixture| fixture.run(scenario)))
}

fn the_example_lives(fixture: &Fixture) {
    let kubeconfig = fixture.fleet.kubeconfig("member-1");
    fixture.run(async |bed| site::the_example_lives(bed, &kubeconfig).await);
}

pub(crate) fn tests() -> Vec<Group> {
    let example: Case = ("the_example_lives", Box::new(the_example_lives));
    let others = [
        policies::all(),
        waves::all(),
        deletion::all(),
        deaths::all(),
        input::all(),
        vec![example],
    ];
    let scenarios = Scenarios::new(module_path!(), Fixture::up)
        // These observe states that last only until a timeout, so no other cases run beside them.
        .together(rows::all())
        .together(others.into_iter().flatten())
        .then("an_api_without_a_server", &[], |fixture| {
            fixture.run(deletion::an_api_without_a_server);
        })
        .then(
            "nothing_is_written_at_rest",
            &["what_the_server_refuses_quotes_no_secret"],
            |fixture| fixture.run(rest::nothing_is_written_at_rest),
        )
        .then(
            "a_start_over_a_settled_world_writes_nothing",
            &["from_first_seen_to_ready", "nothing_is_written_at_rest"],
            |fixture| fixture.run(rest::a_start_over_a_settled_world_writes_nothing),
        )
        .then(
            "no_secret_is_told",
            &[
                "what_is_missing_is_waited_for",
                "another_digest_starts_anew",
                "nothing_is_written_at_rest",
            ],
            |fixture| fixture.run(rest::no_secret_is_told),
        );
    vec![scenarios.build()]
}
