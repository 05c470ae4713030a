//! Events that an app's owner causes. They disturb no other app, so they can happen at the same time.

use super::app::{App, Played};
use super::bed::{Bed, Mode};
use super::judge::Occasion::{Mishap, PlannedWork};
use super::manifests::Version::{BadSetting, CrashesLater, Good, NeverStarts, WrongSelector};
use super::manifests::Workload::{self, StatefulSet, Stateless};

/// Longer than the minute for which a rolling update tries a version on its first batch.
const SPREADING: u64 = 75;
/// Long enough for three crashes, and for the back-offs after them.
const CRASH_LOOP: u64 = 125;

fn installed<'a>(bed: &'a Bed, mode: Mode, name: &str, workload: Workload) -> Played<App<'a>> {
    let app = App::new(bed, mode, name, workload);
    app.install(&app.on_both())?;
    Ok(app)
}

fn roll_back(app: &App) -> Played {
    app.command("rollback")?;
    app.until_all_answer(Good(1))
}

pub(super) fn wrong_selector(bed: &Bed, mode: Mode) -> Played {
    let app = installed(bed, mode, "selector", Stateless)?;
    app.during("a Service selects nothing", Mishap, || {
        app.place(WrongSelector, "")?;
        app.until_one_is_down()?;
        app.unattended_for(SPREADING)?;
        roll_back(&app)
    })
}

pub(super) fn crash_after_start(bed: &Bed, mode: Mode) -> Played {
    let app = installed(bed, mode, "crash", Stateless)?;
    app.during("a version crashes after 25 s", Mishap, || {
        app.place(CrashesLater, "")?;
        app.until_one_answers(CrashesLater)?;
        app.unattended_for(CRASH_LOOP)?;
        roll_back(&app)
    })
}

pub(super) fn bad_setting(bed: &Bed, mode: Mode) -> Played {
    let app = installed(bed, mode, "setting", Stateless)?;
    app.during("a bad setting, then Pods restart", Mishap, || {
        app.place(BadSetting, "")?;
        app.unattended_for(SPREADING)?;
        // The first batch comes last, and a Pod that can start has time for it. So the restarts alone break no rule.
        let [first, second] = mode.clusters();
        let restart = format!("delete pods --all -n {}", app.name);
        bed.fleet.try_kubectl(second, &restart, None)?;
        app.until("its Pod had time to start", |it| {
            it.answers.contains_key(second) || it.at.as_secs() > 60
        })?;
        bed.fleet.try_kubectl(first, &restart, None)?;
        app.until_one_is_down()?;
        app.unattended_for(15)?;
        roll_back(&app)
    })
}

pub(super) fn broken_stateful_set(bed: &Bed, mode: Mode) -> Played {
    let app = installed(bed, mode, "database", StatefulSet)?;
    app.during("a broken StatefulSet, rollback and fix", Mishap, || {
        app.place(NeverStarts, "")?;
        app.until_one_is_down()?;
        app.unattended_for(10)?;
        roll_back(&app)?;
        app.command("run retry")?;
        app.command("resume")?;
        app.until_one_is_down()?;
        app.unattended_for(10)?;
        app.place(Good(2), "")?;
        app.until_ready(Good(2))
    })
}

pub(super) fn staged_run(bed: &Bed, mode: Mode) -> Played {
    let app = installed(bed, mode, "staged", Stateless)?;
    app.during("a staged run that crashes, and goes back", Mishap, || {
        app.place(CrashesLater, "--class staged")?;
        app.until_one_answers(CrashesLater)?;
        // Two crash loops that are a minute apart can take turns, so the rule on batches may miss a spread.
        let last = app.until("the time passes", |it| it.at.as_secs() >= CRASH_LOOP)?;
        app.until_all_answer(Good(1))?;
        if !last.serves(mode.clusters()[1], &Good(1).answer()) {
            return Err(format!("{}: the version has passed the canary", app.name));
        }
        Ok(())
    })
}

pub(super) fn good_update(bed: &Bed, mode: Mode) -> Played {
    let app = installed(bed, mode, "shop", Stateless)?;
    app.during("a good update", PlannedWork, || {
        app.place(Good(2), "")?;
        app.until_ready(Good(2))
    })
}

pub(super) fn dropped_cluster(app: &App) -> Played {
    let [kept, _] = app.mode.clusters();
    app.install(&app.on_both())?;
    app.during("a policy drops a cluster by mistake", Mishap, || {
        app.place(Good(1), &format!("--cluster-names {kept} --prune"))?;
        app.until_only_on(kept)?;
        app.unattended_for(15)?;
        app.place(Good(1), &app.on_both())?;
        app.until_ready(Good(1))
    })
}

/// Moves an app to the second cluster.
pub(super) fn change_of_policy(bed: &Bed, mode: Mode) -> Played {
    let app = App::single(bed, mode, "moving");
    let policy = |stage: &str| format!("--clusters mode={},stage={stage} --prune", mode.name());
    app.install(&policy("canary"))?;
    app.during("a move", PlannedWork, || {
        app.place(Good(1), &policy("prod"))?;
        app.until_only_on(mode.clusters()[1])
    })
}

/// Installs an app with failover on the second cluster, and drains that.
pub(super) fn drain(app: &App) -> Played {
    let [first, second] = app.mode.clusters();
    let policy = format!(
        "--class resilient --number-of-clusters 1 --clusters mode={}",
        app.mode.name()
    );
    app.install(&format!("{policy},stage=prod"))?;
    app.place(Good(1), &policy)?;
    app.until_only_on(second)?;
    app.during("a drain", PlannedWork, || {
        let drained = app
            .bed
            .windlass(&format!("drain {second} --ignore-fixed --timeout 5m"));
        app.bed.windlass(&format!("uncordon {second}"))?;
        drained?;
        app.until_only_on(first)
    })
}
