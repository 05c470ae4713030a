//! `windlass notify`: tests the notifications of a class.

use windlass_api::class::PlacementClass;
use windlass_api::names::HUB_NAMESPACE;
use windlass_api::text;
use windlass_frontend::kubernetes::{ApiErrorContext, connect};
use windlass_frontend::{Failure, suggest};
use windlass_hub::trial::{ReceiverTestResult, test_receivers};
use windlass_views::table;

use crate::flags::connection::HubConnectionFlags;
use crate::terminal::output::Output;

#[derive(clap::Args)]
pub(crate) struct NotifyArgs {
    #[command(subcommand)]
    command: NotifyCommand,
}

#[derive(clap::Subcommand)]
enum NotifyCommand {
    /// Send a test event from this machine to each receiver of a PlacementClass, and print the results.
    Test(TestArgs),
}

#[derive(clap::Args)]
struct TestArgs {
    /// Name of the PlacementClass.
    class: String,
    #[command(flatten)]
    hub: HubConnectionFlags,
    /// Output format.
    #[arg(long, short, default_value = "table")]
    output: Output,
}

pub(crate) async fn run(args: NotifyArgs) -> Result<(), Failure> {
    let NotifyCommand::Test(args) = args.command;
    let (name, flags) = (&args.class, suggest::flags());
    let hub = connect::hub(args.hub.files(), "windlass-notify").await?;
    let class = hub
        .get::<PlacementClass>(None, name)
        .await
        .context("reading the class")?;
    let class = class.ok_or_else(|| {
        format!("there is no PlacementClass {name}; to list them: kubectl get pclass{flags}")
    })?;
    let trials = test_receivers(&hub, class).await?;
    let names = trials
        .iter()
        .filter(|it| it.sent)
        .map(|it| format!("secret/{}", it.secret));
    args.output.print(&table_of(&trials), &trials, names)?;
    let failed = Vec::from_iter(trials.iter().filter(|it| !it.sent).map(|it| &it.secret));
    if failed.is_empty() {
        return Ok(());
    }
    Err(format!(
        "the test event did not reach {}; if only the hub can connect there, run: kubectl exec \
         deployment/windlass-hub -n {HUB_NAMESPACE}{flags} -- windlass notify test {name}",
        text::some_of(failed, 10)
    )
    .into())
}

fn table_of(trials: &[ReceiverTestResult]) -> String {
    let mut rows = vec![table::cells(["SECRET", "FORMAT", "RESULT", "MESSAGE"])];
    for trial in trials {
        let (format, result) = (
            format!("{:?}", trial.format),
            if trial.sent { "sent" } else { "failed" },
        );
        rows.push(
            [&trial.secret, &format, result, &trial.message]
                .map(table::line)
                .into(),
        );
    }
    table::table(&rows)
}
