//! `windlass run abort`, `retry`, and `skip` for windows and dependencies. They take a run or its app.

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::class::{class_of, dependencies_of};
use windlass_api::decisions::{SKIP_ENDED, SKIP_LATEST, SkippableGate};
use windlass_api::registry::keys::RETRY_OF;
use windlass_api::registry::{condition_types, keys};
use windlass_api::scoped::Placement;
use windlass_cluster::Writer;
use windlass_frontend::stdio::print_line;
use windlass_frontend::{Failure, decisions, retry, rollback};
use windlass_plan::owner::placement_of_run;
use windlass_plan::planner::ledger::{Entry, Ledger};
use windlass_views::naming::run_text;
use windlass_views::placement::condition;
use windlass_views::run::state::AutoRun;
use windlass_views::run::step::over;
use windlass_views::run::view;
use windlass_views::table::line;

use super::due;
use super::subject::{CurrentRun, RunOrApp, RunRefArgs};
use crate::flags::placement::UNCONFIRMED;

pub(crate) async fn abort(mut of: RunRefArgs) -> Result<(), Failure> {
    let (hub, run) = of.read(CurrentRun::NewestInProgress).await?;
    let (view, flags) = (view::of(&run), of.at.suggested_flags());
    let placement = match of.run == view.run {
        true => &view.placement,
        false => &of.run,
    };
    if view.is_over() {
        return Err(over(
            &view,
            &format!("to go back: windlass rollback {placement}{flags}"),
        )
        .into());
    }
    if !run.annotations().contains_key(keys::ABORT_BY) {
        decisions::abort(&hub, &run).await?;
    }
    print_line(&format!(
        "{} is aborted, and takes its clusters back",
        run_text(&view.key())
    ));
    if AutoRun::of(&run).is_some() {
        print_line(&format!(
            "Any change on the hub starts another run. To prevent that: windlass pause {placement}{flags}"
        ));
    }
    print_line(&format!(
        "To follow it: windlass run watch {}{flags}",
        of.run
    ));
    Ok(())
}

pub(crate) async fn retry(mut of: RunRefArgs) -> Result<(), Failure> {
    let (hub, subject) = of.read_subject().await?;
    let (placement, app, first) = match subject {
        RunOrApp::Run(run) => (
            placement_of_run(&run),
            run.spec.placement_name.clone(),
            Some(run),
        ),
        RunOrApp::App(app) => {
            // A version that was just placed gets its own run, and has nothing to try again.
            due::wait_briefly(&hub, &app, &of.at.suggested_flags()).await?;
            (app.placement, app.name, None)
        }
    };
    let placement = rollback::read_placement(&hub, &placement).await?;
    if !placement.uses_runs() && first.is_none() {
        return retry_rolling_update(&hub, &placement, &app, &of.at.suggested_flags()).await;
    }
    let run = retry::plan(&hub, &placement, first.as_deref()).await?;
    rollback::create(&hub, &run).await?;
    let (key, flags) = (ObjectKey::of(&run), of.at.suggested_flags());
    let version = first.map_or("the version on the hub".to_owned(), |it| {
        format!("the version of {}", it.name_any())
    });
    print_line(&format!(
        "{} tries {version} again, with all gates",
        run_text(&key)
    ));
    if decisions::is_paused(&placement) {
        print_line(&format!(
            "It waits until you resume the placement: windlass resume {app}{flags}"
        ));
    }
    print_line(&format!("To follow it: windlass run watch {app}{flags}"));
    Ok(())
}

async fn retry_rolling_update(
    hub: &Writer,
    placement: &Placement,
    app: &str,
    flags: &str,
) -> Result<(), Failure> {
    let key = ObjectKey::of(placement);
    let latest = placement.versions().last().map(|it| it.index);
    let is_on_hub =
        |it: &Entry| it.is_rejected() && latest.is_none_or(|index| index == it.version.index);
    if !Ledger::of(placement).versions.iter().any(is_on_hub) {
        return Err(format!(
            "the version of placement {key} was not rolled back, and a rolling update never gives up by itself"
        )
        .into());
    }
    decisions::retry(hub, placement).await?;
    let is_seen = |it: &Placement| it.annotations().get(RETRY_OF).is_none_or(String::is_empty);
    let confirmed = decisions::wait_for_placement(hub, &key, is_seen).await;
    print_line(&format!(
        "placement {key} tries the version on the hub again"
    ));
    if decisions::is_paused(placement) {
        print_line(&format!(
            "It waits until you resume the placement: windlass resume {app}{flags}"
        ));
    }
    if confirmed.is_none() {
        print_line(UNCONFIRMED);
    }
    Ok(())
}

pub(crate) async fn skip(mut of: RunRefArgs, gates: &[SkippableGate]) -> Result<(), Failure> {
    let (hub, subject) = of.read_subject().await?;
    let which = Vec::from_iter(gates.iter().map(|it| it.display_name())).join(" and the ");
    let run = match subject {
        RunOrApp::Run(run) => run,
        RunOrApp::App(app) => {
            let placement = rollback::read_placement(&hub, &app.placement).await?;
            return skip_for_placement(&hub, &placement, gates).await;
        }
    };
    let view = view::of(&run);
    if view.is_over() {
        return Err(over(&view, "nothing to skip").into());
    }
    decisions::skip_gates_for_run(&hub, &run, gates).await?;
    print_line(&format!("{} passes the {which}", run_text(&view.key())));
    if let Some(newer) = &view.newer_version {
        let (placement, flags) = (&view.placement, of.at.suggested_flags());
        print_line(&format!(
            "{newer}. To let that one pass, name the app instead: {placement}{flags}"
        ));
    }
    Ok(())
}

async fn skip_for_placement(
    hub: &Writer,
    placement: &Placement,
    gates: &[SkippableGate],
) -> Result<(), Failure> {
    let key = ObjectKey::of(placement);
    let lacks = |gate: &&SkippableGate| match gate {
        SkippableGate::Windows => class_of(placement).is_none() && placement.gated().is_none(),
        SkippableGate::Dependencies => dependencies_of(placement).next().is_none(),
    };
    if gates.iter().all(|gate| lacks(&gate)) {
        let missing = gates.iter().find(lacks).map_or("", |it| it.display_name());
        return Err(
            format!("placement {key} has no {missing}, so there is nothing to skip").into(),
        );
    }
    decisions::skip_gates_for_placement(hub, placement, gates).await?;
    let has = |it: &Placement, value: &str| {
        gates.iter().any(|gate| {
            it.annotations()
                .get(gate.skip_annotation())
                .is_some_and(|it| it == value)
        })
    };
    let report =
        |it: &Placement| condition(it, condition_types::GATES_SKIPPED).map(|it| line(&it.message));
    let is_settled =
        |it: &Placement| !has(it, SKIP_LATEST) && (has(it, SKIP_ENDED) || report(it).is_some());
    print_line(&match decisions::wait_for_placement(hub, &key, is_settled).await {
        None => UNCONFIRMED.to_owned(),
        Some(it) => report(&it).unwrap_or_else(|| {
            "All clusters have the version on the hub. A skip is for one version, so apply a new one first".to_owned()
        }),
    });
    Ok(())
}
