//! Events that hit a whole cluster.

use windlass_tests::nodes::Link;

use super::app::{App, Played};
use super::bed::{Bed, Mode};
use super::judge::Occasion::{Loss, PlannedWork};
use super::manifests::Version::Good;
use super::manifests::Workload::WithClaim;

/// The apps of one mode that live through the whole week.
pub(super) struct Residents<'a> {
    pub bed: &'a Bed,
    pub mode: Mode,
    /// It has a volume on both clusters.
    pub ledger: App<'a>,
    /// It runs on the first cluster, and fails over.
    pub till: App<'a>,
}

impl<'a> Residents<'a> {
    pub(super) fn new(bed: &'a Bed, mode: Mode) -> Self {
        Self {
            bed,
            mode,
            ledger: App::new(bed, mode, "ledger", WithClaim),
            till: App::single(bed, mode, "till"),
        }
    }
}

pub(super) fn hub_loses_power(push: &App, agent: &App) -> Played {
    const EVENT: &str = "a power cut of the hub in mid-rollout";
    let (apps, fleet) = ([push, agent], &push.bed.fleet);
    let steps = || {
        apps.iter().try_for_each(|it| it.place(Good(2), ""))?;
        apps.iter()
            .try_for_each(|it| it.until_one_answers(Good(2)))?;
        fleet.power_off("hub");
        push.unattended_for(10)?;
        fleet.power_on("hub");
        apps.iter().try_for_each(|it| it.until_ready(Good(2)))
    };
    push.during(EVENT, PlannedWork, || {
        agent.during(EVENT, PlannedWork, steps)
    })
}

/// The client still reaches the cluster, so an outage or a false `Ready` has no excuse.
pub(super) fn link_is_cut_in_an_update(app: &App) -> Played {
    let ([_, cut], fleet) = (app.mode.clusters(), &app.bed.fleet);
    app.during("a cut link in an update", PlannedWork, || {
        app.place(Good(3), "")?;
        app.until_one_answers(Good(3))?;
        // The bake time of 60 s ends while the link is cut, so the version is then due on the second cluster.
        app.unattended_for(45)?;
        fleet.set_link(cut, Link::Isolated);
        let played = app.unattended_for(35);
        fleet.set_link(cut, Link::Connected);
        played?;
        app.until_ready(Good(3))
    })
}

pub(super) fn link_is_cut_until_a_failover(app: &App) -> Played {
    let ([cut, spare], fleet) = (app.mode.clusters(), &app.bed.fleet);
    app.during("a cut link, a failover and its return", PlannedWork, || {
        fleet.set_link(cut, Link::Isolated);
        let replaced = app.until("the replacement answers", |it| {
            it.answers.contains_key(spare)
        });
        fleet.set_link(cut, Link::Connected);
        replaced?;
        app.until_only_on(cut)
    })
}

pub(super) fn cluster_loses_power(apps: &Residents) -> Played {
    const EVENT: &str = "a power cut of a cluster";
    let Residents {
        bed,
        mode,
        ledger,
        till,
    } = apps;
    let [lost, spare] = mode.clusters();
    let loss = Loss {
        cluster: lost.to_owned(),
        notice: mode.notice(),
    };
    let steps = || {
        bed.fleet.power_off(lost);
        let replaced = till.until("the replacement answers", |it| {
            it.answers.contains_key(spare)
        });
        bed.fleet.power_on(lost);
        bed.report.note(format!(
            "{}: {} s from the power cut until the replacement answers",
            mode.name(),
            replaced?.at.as_secs()
        ));
        till.until("the lost copy answers", |it| it.answers.contains_key(lost))?;
        ledger.until_ready(Good(3))
    };
    till.during(EVENT, loss.clone(), || ledger.during(EVENT, loss, steps))?;
    till.during("a return after a failover", PlannedWork, || {
        till.until_only_on(lost)
    })
}
