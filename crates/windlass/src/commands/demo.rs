//! `windlass demo`: runs a hub and simulated clusters in one process, places two apps, and rolls out changes.

mod app;
mod prometheus;
mod step;

use std::path::{Path, PathBuf};

use clap::Parser;
use clap::builder::FalseyValueParser;
use kube::Client;
use windlass_api::text;
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::signals::shutdown_signal;
use windlass_cluster::{Writer, clock};
use windlass_frontend::Failure;
use windlass_frontend::stdio::print_line;
use windlass_simulator::Certificate;

use self::step::StepWatcher;
use crate::serve::log::{self, LogFormat};
use crate::serve::{dashboard, hub};
use crate::simulated::{SimulatedFleet, create_kubeconfig_folder, join_all, raise_open_file_limit};

/// The same manager as `kubectl apply --server-side`, so that users can change the demo's objects without conflicts.
const FIELD_MANAGER: &str = "kubectl";

#[derive(clap::Args)]
pub(crate) struct DemoArgs {
    /// Number of clusters to start, from 2 to 1000.
    #[arg(long, env = "WINDLASS_CLUSTERS", default_value_t = 5, value_parser = clap::value_parser!(u16).range(2..=1000))]
    clusters: u16,
    /// Folder for the kubeconfigs. By default, the demo creates one and deletes it when it ends.
    #[arg(long, env = "WINDLASS_DIR")]
    dir: Option<PathBuf>,
    /// Exit after the last step.
    #[arg(long, env = "WINDLASS_DEMO_ONCE", value_parser = FalseyValueParser::new())]
    once: bool,
}

#[derive(Parser)]
struct DemoHubCli {
    #[command(flatten)]
    args: hub::HubArgs,
}

pub(crate) async fn run(args: DemoArgs) -> Result<(), Failure> {
    log::start(LogFormat::Text, "error")?;
    let end = shutdown_signal()?;
    let folder = create_kubeconfig_folder(args.dir)?;
    let shown = async {
        print_line(&format!(
            "A hub and {} clusters run in this process. The clusters are simulated; the hub is the real one.",
            args.clusters
        ));
        raise_open_file_limit();
        let fleet = SimulatedFleet::start(&folder.path, args.clusters, Certificate::new()?).await?;
        let options = hub_options(&fleet.kubeconfig("hub"))?;
        let filter = options.filter.clone();
        let hub = clock::spawn("hub", windlass_hub::run(options, std::future::pending()));
        let played = async {
            let client =
                windlass_frontend::connect(Files::from(&fleet.kubeconfig("hub")).read()?).await?;
            let (links, served) = dashboard::serve(client.clone(), filter).await?;
            let url = links.to("/");
            let served = clock::spawn("dashboard", served);
            print_line(&format!(
                "You can follow the steps in the dashboard: {url}\n"
            ));
            let run = play_steps(&fleet, &client).await?;
            if args.once {
                return Ok(());
            }
            suggest_commands(&fleet);
            let measurements = links.to(&format!("/runs/{run}"));
            print_line(&format!(
                "\nThe check's measurements are at {measurements}\nThe dashboard is at {url}\nPress Ctrl-C to stop the demo."
            ));
            match served.await? {}
        };
        tokio::select! {
            biased;
            played = played => played,
            ended = hub => Ok(ended??),
        }
    };
    tokio::select! {
        biased;
        shown = shown => shown,
        () = end => Ok(()),
    }
}

/// Plays the steps. Returns the name of the update run that has rolled back.
async fn play_steps(fleet: &SimulatedFleet, client: &Client) -> Result<String, Failure> {
    let writer = Writer::new(client.clone(), FIELD_MANAGER);
    let steps = StepWatcher::watch(client, fleet.members().count());
    let labels = |position| app::cluster_labels(position, fleet.members().count());
    tokio::try_join!(biased; join_all(fleet, labels), steps.wait_until_joined("Join the clusters"))?;

    app::place_web(&writer, "example/web:1").await?;
    steps
        .wait_until_ready("Place an app on all of them", 0)
        .await?;

    // A rollback needs an earlier version. Its run happens during the next steps, so that nobody waits for it.
    let prometheus = prometheus::start(fleet).await?;
    app::place_shop(&writer, "example/shop:1", &prometheus).await?;

    app::place_web(&writer, "example/web:2").await?;
    steps
        .wait_until_ready("Roll out a new image, 20% at a time", 1)
        .await?;

    let broken = fleet.break_image("example/web:3");
    app::place_web(&writer, "example/web:3").await?;
    let title = format!(
        "Roll out an image that {} can't pull",
        text::count(broken, "cluster")
    );
    let summary = steps.wait_until_blocked(&title, 2, broken).await?;
    print_line(&format!("\n{summary}"));

    print_line(
        "\nA second app, shop, has a class. Each version goes to the canaries first, and\n\
         a check measures their error ratio. A stand-in for Prometheus answers it.\n",
    );
    steps.wait_until_run_succeeded(0).await?;
    app::place_shop(&writer, app::FAULTY_IMAGE, &prometheus).await?;
    let title = "Roll out an image that answers with errors";
    let canaries = steps.wait_until_canaries_updated(title, 1).await?;
    let title = format!("Measure and roll back {}", text::count(canaries, "cluster"));
    let end = steps.wait_until_rolled_back(&title, 1, canaries).await?;
    print_line(&format!("\n{}", end.summary));
    Ok(end.run)
}

fn suggest_commands(fleet: &SimulatedFleet) {
    let itself = std::env::current_exe().unwrap_or_else(|_| "windlass".into());
    let (windlass, hub) = (itself.display(), fleet.kubeconfig("hub"));
    print_line("\nTry these commands in another terminal:");
    for (command, note) in [
        (format!("export KUBECONFIG={}", hub.display()), ""),
        (format!("{windlass} status"), ""),
        (format!("{windlass} status web"), "  # why it is blocked"),
        (format!("{windlass} status cluster/member-1"), ""),
        (format!("{windlass} rollback web"), ""),
        (
            format!("{windlass} run show shop"),
            "  # why it rolled back",
        ),
        (format!("{windlass} history shop"), ""),
        (
            format!("{windlass} place hello -f docs/examples/hello.yaml"),
            "  # in the repository",
        ),
        (
            format!(
                "kubectl --kubeconfig {} --namespace web get all",
                fleet.kubeconfig("member-1").display()
            ),
            "",
        ),
    ] {
        print_line(&format!("  {command}{note}"));
    }
}

fn hub_options(kubeconfig: &Path) -> Result<windlass_hub::HubOptions, Failure> {
    let kubeconfig = kubeconfig.to_string_lossy();
    let flags = [
        "hub",
        "--kubeconfig",
        &kubeconfig,
        "--metrics-bind-address=0",
        "--health-probe-bind-address=0",
        "--leader-elect=false",
    ];
    hub::options(DemoHubCli::try_parse_from(flags)?.args, Default::default())
}
