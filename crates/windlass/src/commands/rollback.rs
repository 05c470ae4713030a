//! `windlass rollback`: brings back an earlier version, with an update run or in a paused rolling update.

use kube::ResourceExt;
use windlass_api::class::AUTO_RUN_RECORD;
use windlass_api::registry::keys;
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, text};
use windlass_client::rollback::{Request, Rollback, UnderWay, create, plan, rolling};
use windlass_client::stdio::print_line;
use windlass_client::{Failure, decisions, runs};
use windlass_cluster::Writer;
use windlass_views::placement::is_external;
use windlass_views::run::state::Phase;
use windlass_views::run::{has_ended, is_under_way, view};

use crate::flags::placement::{PlacementRefArgs, UNCONFIRMED};

const FIELD_MANAGER: &str = "windlass-rollback";

#[derive(clap::Args)]
pub struct RollbackArgs {
    #[command(flatten)]
    of: PlacementRefArgs,
    /// Index of the resource snapshot to go back to. Default: the version that the clusters ran before, also if
    /// only overrides have changed since. Without this flag, a cluster that has an even earlier version keeps it.
    #[arg(long)]
    to: Option<u64>,
    /// Update strategy, which defines the stages. Default: the strategy of the placement's newest run.
    #[arg(long)]
    strategy: Option<String>,
    /// Apply the current overrides to the earlier version. Default: the overrides that the clusters ran with it.
    #[arg(long)]
    current_overrides: bool,
    /// Skip the waiting times and approvals of the stages, also of a rollback in progress. This needs the right to
    /// approve.
    #[arg(long)]
    now: bool,
}

pub async fn run(mut args: RollbackArgs) -> Result<(), Failure> {
    let (hub, placement) = args.of.read(FIELD_MANAGER).await?;
    let (key, flags) = (ObjectKey::of(&placement), args.of.at.suggested_flags());
    let mut request = Request::new(key.clone());
    (request.to, request.strategy) = (args.to, args.strategy);
    request.current_overrides = args.current_overrides;
    if !is_external(&placement) {
        if args.now {
            print_line(
                "A rolling update has no waiting times or approvals to skip; its maxUnavailable still applies",
            );
        }
        return roll_back_rolling_update(&hub, &placement, &request, &flags).await;
    }
    if args.now {
        decisions::require_approver(&hub, &key.namespace).await?;
    }
    let name = match plan(&hub, &request).await? {
        Ok(mut rollback) => {
            rollback
                .run
                .annotations_mut()
                .extend(args.now.then(|| (keys::NOW.to_owned(), "true".to_owned())));
            create_run(&hub, &key, rollback).await?
        }
        Err(UnderWay { name, index, .. }) => {
            print_line(&format!("{name} already goes back to index {index}"));
            name
        }
    };
    let run = ObjectKey::namespaced(&key.namespace, &name);
    if args.now {
        decisions::expedite_rollback(&hub, &run).await?;
        print_line("It skips all waiting times and approvals");
    }
    if placement.annotations().contains_key(AUTO_RUN_RECORD)
        && is_paused_for(&hub, &key, &run).await
    {
        print_line(&paused_message(&key, &flags));
    }
    print_line(&format!("To follow it: windlass run watch {name}{flags}"));
    Ok(())
}

/// Creates the run, and returns its name.
async fn create_run(
    hub: &Writer,
    placement: &ObjectKey,
    rollback: Rollback,
) -> Result<String, Failure> {
    let Rollback {
        run,
        from,
        to,
        ends,
        undoes,
        warning,
        ..
    } = rollback;
    if let Some(warning) = warning {
        print_line(&warning);
    }
    create(hub, &run).await?;
    for other in ends {
        print_line(&format!(
            "{other} is in progress; it ends, because the rollback takes over"
        ));
    }
    let name = run.name_any();
    let way = match undoes {
        Some(undone) => format!("to the overrides that index {to} had before {undone}"),
        None => format!("from index {from} to {to}"),
    };
    print_line(&format!(
        "{} {name} rolls placement {placement} back {way}, with strategy {}",
        run.kind_text(),
        run.spec.staged_rollout_strategy_name,
    ));
    Ok(name)
}

/// The hub decides about the pause before the run's first step.
async fn is_paused_for(hub: &Writer, placement: &ObjectKey, run: &ObjectKey) -> bool {
    let has_begun = async || {
        let run = runs::read(hub, run).await.ok()?;
        (has_ended(&run) || is_under_way(&run) && view::of(&run).state != Phase::Starting)
            .then_some(())
    };
    decisions::poll_for_confirmation(has_begun).await;
    let placement = decisions::wait_for_placement(hub, placement, |_| true).await;
    placement.is_some_and(|it| decisions::is_paused(&it))
}

fn paused_message(placement: &ObjectKey, flags: &str) -> String {
    format!(
        "The placement is paused, so that the version on the hub doesn't come back. After you have fixed or reverted \
         it: windlass resume {}{flags}",
        placement.name
    )
}

async fn roll_back_rolling_update(
    hub: &Writer,
    placement: &Placement,
    request: &Request,
    flags: &str,
) -> Result<(), Failure> {
    let key = &request.placement;
    let rolling = rolling::plan(hub, placement, request).await?;
    let (to, follow) = (
        rolling.target.index,
        format!("To follow it: windlass status {}{flags} --watch", key.name),
    );
    if rolling.is_under_way {
        print_line(&format!(
            "placement {key} already goes back to index {to}\n{follow}"
        ));
        return Ok(());
    }
    let reason = format!("rollback to index {to}");
    decisions::pause(hub, placement, &reason, Some(&rolling.target)).await?;
    let way = match rolling.from == [to] {
        true => format!("to the overrides that index {to} had before"),
        false => format!("from index {} to {to}", text::list(&rolling.from)),
    };
    let is_confirmed = decisions::confirm_pause(hub, key, true).await.is_some();
    print_line(&format!(
        "placement {key} rolls back {way}\n{}\n{follow}",
        paused_message(key, flags)
    ));
    if !is_confirmed {
        print_line(UNCONFIRMED);
    }
    Ok(())
}
