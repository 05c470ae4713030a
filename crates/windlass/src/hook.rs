//! `windlass hook`: the steps that the Helm chart runs as Jobs. Each can be repeated after an interruption.

mod finalizers;
mod kubefleet;

use std::time::Duration;

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use windlass_api::names::HUB_NAMESPACE;
use windlass_cluster::{Writer, clock};
use windlass_hub::installed;

use self::finalizers::Successor;
use crate::cli::{self, Failure, api_failure, print_line};
use crate::connection::Connection;
use crate::{follow, members};

/// How long one step can wait. Helm gives a hook five minutes by default.
const TIMEOUT: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Subcommand)]
enum Command {
    /// Stop KubeFleet's hub and delete its webhooks, before Windlass is installed.
    TakeOver {
        /// Name of KubeFleet's Deployment in fleet-system.
        #[arg(long, default_value = "hub-agent")]
        deployment: String,
        /// The flags that Windlass's hub will get.
        #[arg(last = true)]
        flags: Vec<String>,
        #[command(flatten)]
        connection: Connection,
    },
    /// Check that the CRDs are current and that a hub leads.
    Test(Connection),
    /// Remove the hub's finalizers, after the hub is deleted. Nothing changes on member clusters.
    Uninstall {
        /// Start this Deployment of KubeFleet again, if it still exists, and keep the finalizers that it uses.
        #[arg(long, value_name = "DEPLOYMENT")]
        hand_back: Option<String>,
        #[command(flatten)]
        connection: Connection,
    },
}

pub async fn run(args: Args) -> Result<(), Failure> {
    let (Command::TakeOver { connection, .. }
    | Command::Test(connection)
    | Command::Uninstall { connection, .. }) = &args.command;
    let hub = Writer::new(
        cli::client(connection.files().read()?).await?,
        "windlass-hook",
    );
    match args.command {
        Command::TakeOver {
            deployment, flags, ..
        } => kubefleet::stop(&hub, &deployment, &flags).await,
        Command::Test(_) => test(&hub).await,
        Command::Uninstall { hand_back, .. } => {
            // A running hub would add its finalizers again.
            wait_for_end_of_pods(&hub, "app.kubernetes.io/name=windlass-hub").await?;
            if let Some(name) = hand_back
                && kubefleet::read(&hub, &name).await?.is_some()
            {
                finalizers::remove(&hub, Successor::KubeFleet).await?;
                return kubefleet::start(&hub, &name).await;
            }
            finalizers::remove(&hub, Successor::None).await
        }
    }
}

async fn test(hub: &Writer) -> Result<(), Failure> {
    installed::check(hub).await?;
    // Compare two renewals, because the clocks of two nodes may differ.
    let read = async || {
        let lease = hub
            .get::<Lease>(Some(HUB_NAMESPACE), windlass_hub::FIELD_MANAGER)
            .await;
        let lease = lease.map_err(|error| api_failure("reading the Lease", &error))?;
        Ok::<_, Failure>(lease.and_then(|lease| lease.spec).unwrap_or_default())
    };
    let first = read().await?.renew_time;
    let leader = follow::poll(clock::monotonic() + TIMEOUT, POLL_INTERVAL, async || {
        let lease = read().await?;
        Ok(lease
            .holder_identity
            .filter(|holder| !holder.is_empty() && lease.renew_time != first))
    });
    let leader = leader
        .await?
        .ok_or("no hub leads; run kubectl -n fleet-system logs deploy/windlass-hub")?;
    print_line(&format!("the CRDs are current, and {leader} leads"));
    Ok(())
}

async fn wait_for_end_of_pods(hub: &Writer, selector: &str) -> Result<(), Failure> {
    let api: Api<Pod> = Api::namespaced(hub.client().clone(), HUB_NAMESPACE);
    let has_ended = |pod: &Pod| {
        matches!(
            pod.status
                .as_ref()
                .and_then(|status| status.phase.as_deref()),
            Some("Succeeded" | "Failed")
        )
    };
    let ended = follow::poll(clock::monotonic() + TIMEOUT, POLL_INTERVAL, async || {
        let pods = members::list(&api, Some(selector)).await;
        let pods = pods.map_err(|error| api_failure("listing Pods", &error))?;
        Ok(pods.iter().all(has_ended).then_some(()))
    });
    let late = || {
        format!("a hub still runs; see kubectl -n {HUB_NAMESPACE} get pods -l {selector}").into()
    };
    ended.await?.ok_or_else(late)
}
