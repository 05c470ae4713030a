//! `windlass hook`: the steps that the Helm chart runs as Jobs. Each can be repeated after an interruption.

mod finalizers;
mod kubefleet;

use std::time::Duration;

use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::{ApiResource, DynamicObject};
use windlass_api::names::HUB_NAMESPACE;
use windlass_cluster::{Writer, clock};
use windlass_frontend::kubernetes::{ApiErrorContext, wait};
use windlass_frontend::stdio::print_line;
use windlass_frontend::{Failure, objects};
use windlass_hub::installed;

use self::finalizers::SuccessorHub;
use crate::flags::connection::ConnectionFlags;

/// The name of the hub's Deployment and Lease.
const HUB: &str = windlass_hub::FIELD_MANAGER;
/// How long one step can wait. Helm gives a hook five minutes by default.
const TIMEOUT: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(clap::Args)]
pub(crate) struct HookArgs {
    #[command(subcommand)]
    command: HookCommand,
}

#[derive(clap::Subcommand)]
enum HookCommand {
    /// Stop KubeFleet's hub and delete its webhooks, before Windlass is installed.
    TakeOver {
        /// Name of KubeFleet's Deployment in fleet-system.
        #[arg(long, default_value = "hub-agent")]
        deployment: String,
        /// The flags that Windlass's hub will get.
        #[arg(last = true)]
        flags: Vec<String>,
        #[command(flatten)]
        connection: ConnectionFlags,
    },
    /// Check that the CRDs are current and that a hub leads.
    Test(ConnectionFlags),
    /// After the hub is deleted, remove its finalizers, or start KubeFleet's hub again. Members don't change.
    Uninstall(ConnectionFlags),
}

pub(crate) async fn run(args: HookArgs) -> Result<(), Failure> {
    let (HookCommand::TakeOver { connection, .. }
    | HookCommand::Test(connection)
    | HookCommand::Uninstall(connection)) = &args.command;
    let hub = connection.writer("windlass-hook").await?;
    match args.command {
        HookCommand::TakeOver {
            deployment, flags, ..
        } => kubefleet::stop(&hub, &deployment, &flags).await,
        HookCommand::Test(_) => test_installation(&hub).await,
        HookCommand::Uninstall(_) => uninstall(&hub).await,
    }
}

async fn uninstall(hub: &Writer) -> Result<(), Failure> {
    // A running hub would add its finalizers again. Only its Lease shows a hub outside the cluster.
    wait_for_end_of_pods(hub, "app.kubernetes.io/name=windlass-hub").await?;
    let expired = poll(async || Ok((!is_lease_held(hub, HUB).await?).then_some(())));
    expired
        .await?
        .ok_or("a hub still holds the Lease fleet-system/windlass-hub; stop it first")?;
    if let Some(name) = kubefleet::stopped_deployment_name(hub).await? {
        finalizers::remove(hub, SuccessorHub::KubeFleet).await?;
        return kubefleet::start(hub, &name).await;
    }
    // After a failed takeover, KubeFleet's hub is still running.
    let successor = if is_lease_held(hub, windlass_hub::run::KUBEFLEET_LEASE).await? {
        SuccessorHub::KubeFleet
    } else {
        SuccessorHub::None
    };
    finalizers::remove(hub, successor).await
}

async fn read_lease(hub: &Writer, name: &str) -> Result<LeaseSpec, Failure> {
    let lease = hub.get::<Lease>(Some(HUB_NAMESPACE), name).await;
    let lease = lease.context(&format!("reading Lease {name}"))?;
    Ok(lease.and_then(|lease| lease.spec).unwrap_or_default())
}

async fn is_lease_held(hub: &Writer, name: &str) -> Result<bool, Failure> {
    let lease = read_lease(hub, name).await?;
    let lasts = i64::from(lease.lease_duration_seconds.unwrap_or_default());
    Ok(lease
        .holder_identity
        .is_some_and(|holder| !holder.is_empty())
        && lease
            .renew_time
            .is_some_and(|time| clock::now().duration_since(time.0).as_secs() <= lasts))
}

async fn test_installation(hub: &Writer) -> Result<(), Failure> {
    installed::check_crds(hub, installed::StartCheck::Full).await?;
    // Compare two renewals, because the clocks of two nodes may differ.
    let first = read_lease(hub, HUB).await?.renew_time;
    let leader = poll(async || {
        let lease = read_lease(hub, HUB).await?;
        Ok(lease
            .holder_identity
            .filter(|holder| !holder.is_empty() && lease.renew_time != first))
    });
    let leader = leader
        .await?
        .ok_or("no hub is the leader; run kubectl -n fleet-system logs deploy/windlass-hub")?;
    print_line(&format!("the CRDs are current, and {leader} leads"));
    Ok(())
}

async fn wait_for_end_of_pods(hub: &Writer, selector: &str) -> Result<(), Failure> {
    let pods = ApiResource::erase::<Pod>(&());
    let api = Api::namespaced_with(hub.client().clone(), HUB_NAMESPACE, &pods);
    let has_ended = |pod: &DynamicObject| {
        matches!(
            pod.data["status"]["phase"].as_str(),
            Some("Succeeded" | "Failed")
        )
    };
    let ended = poll(async || {
        let pods = objects::list(&api, Some(selector)).await;
        let pods = pods.context("listing Pods")?;
        Ok(pods.iter().all(has_ended).then_some(()))
    });
    let late = || {
        format!("a hub is still running; see kubectl -n {HUB_NAMESPACE} get pods -l {selector}")
            .into()
    };
    ended.await?.ok_or_else(late)
}

async fn poll<T>(
    check: impl AsyncFnMut() -> Result<Option<T>, Failure>,
) -> Result<Option<T>, Failure> {
    wait::poll(clock::monotonic() + TIMEOUT, POLL_INTERVAL, check).await
}
