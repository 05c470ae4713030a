//! A bad week on a fleet with real Pods, in push mode and with our agent. Only a client outside the clusters judges.
//!
//! It needs root, and the image of `hack/image`. With `WINDLASS_NIGHTLY=1`, agents have their default heartbeat, and a
//! link is also cut until its cluster fails over.

mod app;
mod bed;
mod changes;
mod client;
mod judge;
mod manifests;
mod outages;
mod report;

use std::panic::{AssertUnwindSafe, catch_unwind};

use windlass_tests::{Group, scenarios};

use self::app::Played;
use self::bed::{Bed, Mode, is_nightly};
use self::outages::Residents;

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! {
        judge::tests::judge_finds_each_violation_and_no_other,
        judge::tests::judge_counts_short_outages_in_its_figures,
        apps_keep_answering,
    };
    vec![list.build()]
}

/// Events that happen one after another.
type Story = fn(&Residents) -> Played;

const CHANGES: [Story; 8] = [
    |it| changes::wrong_selector(it.bed, it.mode),
    |it| changes::crash_after_start(it.bed, it.mode),
    |it| changes::bad_setting(it.bed, it.mode),
    |it| changes::broken_stateful_set(it.bed, it.mode),
    |it| changes::staged_run(it.bed, it.mode),
    |it| changes::good_update(it.bed, it.mode),
    |it| changes::dropped_cluster(&it.ledger),
    |it| {
        changes::drain(&it.till)?;
        changes::change_of_policy(it.bed, it.mode)
    },
];

fn apps_keep_answering() {
    let bed = Bed::up();
    let [push, agent] = Mode::BOTH.map(|mode| Residents::new(&bed, mode));
    let play = |story: &dyn Fn() -> Played| {
        let played = catch_unwind(AssertUnwindSafe(story));
        if let Err(error) = played.unwrap_or_else(|_| Err("a step has panicked".to_owned())) {
            bed.report.fail(error);
        }
    };
    let in_both_modes = |stories: &[Story]| {
        std::thread::scope(|scope| {
            for story in stories {
                for apps in [&push, &agent] {
                    scope.spawn(move || play(&|| story(apps)));
                }
            }
        });
    };
    in_both_modes(&CHANGES);
    play(&|| outages::hub_loses_power(&push.ledger, &agent.ledger));
    in_both_modes(&[|it| outages::link_is_cut_in_an_update(&it.ledger)]);
    in_both_modes(&[outages::cluster_loses_power]);
    if is_nightly() {
        in_both_modes(&[|it| outages::link_is_cut_until_a_failover(&it.till)]);
    }
    bed.report.finish();
}
