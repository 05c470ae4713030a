//! `windlass run abort`, `retry`, and `skip` for windows and dependencies. They take a run or its placement.

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::class::{class_of, dependencies_of};
use windlass_api::decisions::{SKIP_ENDED, SKIP_LATEST, SkippableGate};
use windlass_api::registry::{condition_types, keys};
use windlass_api::scoped::{Placement, UpdateRun};
use windlass_client::stdio::print_line;
use windlass_client::{Failure, decisions, objects, retry, rollback};
use windlass_cluster::Writer;
use windlass_hub::caches::scoped::api_in;
use windlass_plan::owner::placement_of_run;
use windlass_status::conditions::find;
use windlass_views::naming::run_text;
use windlass_views::reference::{PLACEMENTS, RUNS};
use windlass_views::run::state::AutoRun;
use windlass_views::run::step::over;
use windlass_views::run::view;
use windlass_views::table::line;

use super::FIELD_MANAGER;
use crate::flags::namespace::HubNamespaceFlags;
use crate::flags::placement::{self, UNCONFIRMED};

/// Which run or placement a command is about.
#[derive(clap::Args)]
pub struct RunOrPlacementArgs {
    /// The run, or its placement: NAME, NAMESPACE/NAME, or KIND/NAME with csur, sur, crp, rp or addon. A run comes first.
    pub run: String,
    #[command(flatten)]
    pub at: HubNamespaceFlags,
}

pub enum RunOrPlacement {
    Run(Box<UpdateRun>),
    Placement(Box<Placement>),
}

impl RunOrPlacementArgs {
    pub async fn read(&mut self) -> Result<(Writer, RunOrPlacement), Failure> {
        let kind = self.run.split_once('/').map(|(kind, _)| kind);
        let is_placement = placement::parse_addon_name(&self.run).is_some()
            || kind.is_some_and(|it| PLACEMENTS.scope(it).is_some());
        let key = match is_placement {
            true => None,
            false => Some(self.at.resolve_and_set_namespace(&self.run, &RUNS)?),
        };
        let hub = self.at.connection.writer(FIELD_MANAGER).await?;
        let Some(key) = key else {
            let placement = placement::read(&hub, &mut self.at, &self.run).await?;
            return Ok((hub, RunOrPlacement::Placement(placement.into())));
        };
        let runs = api_in::<UpdateRun>(hub.client().clone(), &key.namespace);
        if !matches!(objects::get(&runs, &key.name).await, Ok(Some(_)))
            && kind.is_none_or(|it| RUNS.scope(it).is_none())
            && let Ok(placement) = placement::read(&hub, &mut self.at, &self.run).await
        {
            return Ok((hub, RunOrPlacement::Placement(placement.into())));
        }
        let run = windlass_client::runs::read(&hub, &key).await?;
        Ok((hub, RunOrPlacement::Run(run.into())))
    }
}

impl RunOrPlacement {
    /// The run, or the placement's run that has not ended.
    pub async fn into_run(self, hub: &Writer) -> Result<UpdateRun, Failure> {
        let key = match self {
            Self::Run(run) => return Ok(*run),
            Self::Placement(placement) => ObjectKey::of(&*placement),
        };
        let mut runs = rollback::list_runs(hub, &key).await?.into_iter();
        let active = runs.rfind(retry::is_active);
        active.ok_or_else(|| {
            format!(
                "placement {key} has no update run in progress; to go back: windlass rollback {key}"
            )
            .into()
        })
    }
}

pub async fn abort(mut of: RunOrPlacementArgs) -> Result<(), Failure> {
    let (hub, subject) = of.read().await?;
    let run = subject.into_run(&hub).await?;
    let (view, flags, placement) = (
        view::of(&run),
        of.at.suggested_flags(),
        &run.spec.placement_name,
    );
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
        view.run
    ));
    Ok(())
}

pub async fn retry(mut of: RunOrPlacementArgs) -> Result<(), Failure> {
    let (hub, subject) = of.read().await?;
    let (placement, first) = match subject {
        RunOrPlacement::Run(run) => (
            rollback::read_placement(&hub, &placement_of_run(&run)).await?,
            Some(run),
        ),
        RunOrPlacement::Placement(placement) => (*placement, None),
    };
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
            "It waits until you resume the placement: windlass resume {}{flags}",
            placement.name_any()
        ));
    }
    print_line(&format!(
        "To follow it: windlass run watch {}{flags}",
        key.name
    ));
    Ok(())
}

pub async fn skip(mut of: RunOrPlacementArgs, gates: &[SkippableGate]) -> Result<(), Failure> {
    let (hub, subject) = of.read().await?;
    let which = Vec::from_iter(gates.iter().map(|it| it.display_name())).join(" and the ");
    let run = match subject {
        RunOrPlacement::Run(run) => run,
        RunOrPlacement::Placement(placement) => {
            return skip_for_placement(&hub, &placement, gates).await;
        }
    };
    let view = view::of(&run);
    if view.is_over() {
        return Err(over(&view, "nothing to skip").into());
    }
    decisions::skip_gates_for_run(&hub, &run, gates).await?;
    print_line(&format!("{} passes the {which}", run_text(&view.key())));
    if let Some(newer) = view.newer_version_note() {
        let (placement, flags) = (&view.placement, of.at.suggested_flags());
        print_line(&format!(
            "{newer}. To let that one pass, name the placement instead: {placement}{flags}"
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
        SkippableGate::Windows => class_of(placement).is_none(),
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
    let report = |it: &Placement| {
        let list = it.status.as_ref()?.conditions.as_deref()?;
        find(list, condition_types::GATES_SKIPPED).map(|it| line(&it.message))
    };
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
