//! Requests a change of the delivery mode, and reports the hub's progress.

use std::time::Duration;

use kube::ResourceExt;
use windlass_api::labels;
use windlass_api::member::{Identity, MemberCluster};
use windlass_api::names::member_namespace;
use windlass_api::registry::{condition_types, keys};
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::{Writer, clock};
use windlass_frontend::kubernetes::{ApiErrorContext, connect, update, wait};
use windlass_frontend::stdio::print_line;
use windlass_frontend::{Failure, suggest};
use windlass_hub::members::pull::account;

use crate::fleet;
use crate::join::address::AddressOptions;
use crate::join::grant::AccessGrant;
use crate::join::identity::{JoinCandidate, MemberConnector};
use crate::join::method::AuthMethodOptions;
use crate::join::ownership_lock::{JoinContext, Verbosity};
use crate::join::pull::{
    self, AgentInstallOptions, AgentInstallRequest, AgentInstaller, installed,
};
use crate::join::{self, register};

const FIELD_MANAGER: &str = "windlass-migrate";
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// How a cluster changes its mode.
pub struct MigrateOptions {
    pub name: String,
    pub to: MigrationMode,
    pub hub: Files,
    pub address: AddressOptions,
    /// `all`, or the path of a file with RBAC rules.
    pub rights: String,
    /// Take over a cluster that another hub manages.
    pub take_over: bool,
    /// Give the name to this cluster although another cluster has it.
    pub replace: bool,
    /// The identity of an agent that the user installs. Without it, pull mode installs the Windlass agent.
    pub agent: Option<Identity>,
    pub timeout: Duration,
    pub method: AuthMethodOptions,
    pub install: AgentInstallOptions,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MigrationMode {
    /// The hub delivers.
    Push,
    /// An agent delivers.
    Pull,
}

impl MigrationMode {
    fn as_str(self) -> &'static str {
        match self {
            Self::Push => labels::DELIVERY_PUSH,
            Self::Pull => labels::DELIVERY_PULL,
        }
    }

    fn of(cluster: &MemberCluster) -> Self {
        if cluster.is_push() {
            Self::Push
        } else {
            Self::Pull
        }
    }
}

/// Changes the mode. `member` is required for push mode, and to install the agent without printing its manifests.
pub async fn run(mut options: MigrateOptions, member: Option<Files>) -> Result<(), Failure> {
    let hub = connect::hub(options.hub.clone(), FIELD_MANAGER).await?;
    let name = &options.name;
    let Some(cluster) = fleet::get_cluster(&hub, name).await? else {
        return Err(format!("{name} is not in the fleet").into());
    };
    if cluster.metadata.deletion_timestamp.is_some() {
        return Err(format!("{name} is leaving the fleet").into());
    }
    if MigrationMode::of(&cluster) == options.to && !is_migrating(&cluster) {
        if options.method.subject.is_some() || options.method.short_lived_token.is_some() {
            print_line(&format!(
                "warning: the credentials of {name} stay; to change them: windlass join {name} --member-context CONTEXT"
            ));
        }
        return report_unchanged(&hub, &options, member.as_ref()).await;
    }
    match options.to {
        MigrationMode::Push => options.method.inherit_from_agent(&hub, name).await?,
        MigrationMode::Pull if options.agent.is_none() => {
            options.method.inherit_from_hub(&hub, name).await?;
        }
        MigrationMode::Pull => {}
    }
    match (&member, &options.agent) {
        (Some(member), _) if options.to == MigrationMode::Push => {
            let member = Box::pin(start_push(&hub, &options, &cluster, member)).await?;
            let cluster = wait_until_migrated(&hub, &options, None).await?;
            let is_uninstalled = installed::uninstall_if_present(&member, name).await?;
            print_line(&summary(name, options.to, &cluster, is_uninstalled));
            return Ok(());
        }
        (_, None) => {
            return Box::pin(install_agent(&hub, &options, &cluster, member.as_ref())).await;
        }
        (_, Some(agent)) => {
            request_migration(&hub, &options, Some(agent)).await?;
            print_line(&format!(
                "{name}: if no KubeFleet member agent runs there yet, start one with MEMBER_CLUSTER_NAME={name} and \
                 with hub credentials for the identity in --agent. It uses namespace {} of the hub. Until it has \
                 joined, the hub keeps delivering.",
                member_namespace(name)
            ));
        }
    }
    let cluster = wait_until_migrated(&hub, &options, None).await?;
    print_line(&summary(name, options.to, &cluster, false));
    Ok(())
}

/// Reports that the cluster has the mode. An interrupted change to push mode may have left the agent installed.
async fn report_unchanged(
    hub: &Writer,
    options: &MigrateOptions,
    member: Option<&Files>,
) -> Result<(), Failure> {
    let (name, flags) = (&options.name, suggest::flags());
    if options.install.print {
        return Err(format!(
            "{name} is already in pull mode; to print its agent's manifests: windlass join {name} --pull --print{flags}"
        )
        .into());
    }
    print_line(&format!(
        "{name} is already in {} mode",
        options.to.as_str()
    ));
    if let Some(member) = member.filter(|_| options.to == MigrationMode::Push)
        && let Err(error) = installed::uninstall_if_ours(hub, member, name).await
    {
        print_line(&format!(
            "warning: an agent may still be installed there: {error}"
        ));
    }
    Ok(())
}

/// Asks for the change to pull mode, and installs the Windlass agent. `member` is none with `--print`.
async fn install_agent(
    hub: &Writer,
    options: &MigrateOptions,
    cluster: &MemberCluster,
    member: Option<&Files>,
) -> Result<(), Failure> {
    let (name, hub_files) = (&options.name, &options.hub);
    let request = AgentInstallRequest {
        hub,
        hub_files,
        name,
        known: Some(cluster),
        member: member.map(MemberConnector::Files),
        agent: &options.install,
        short_lived_token: options.method.short_lived_token,
        rights: &options.rights,
        take_over: options.take_over,
        // The hub would deliver to one cluster, and the agent to another.
        replace: false,
        verbosity: Verbosity::Steps,
    };
    if options.replace {
        return Err(format!(
            "--replace does not work with --to pull; first replace the cluster: windlass join {name} --replace \
             --member-context CONTEXT{}",
            suggest::flags()
        )
        .into());
    }
    let mut setup = AgentInstaller::check(request).await?;
    setup.revoke_other_cluster().await?;
    request_migration(hub, options, Some(&account::identity(name))).await?;
    setup.install().await?;
    setup.stop_kubefleet_agent().await?;
    setup.warn_of_permanent_token().await?;
    let Some(target) = &setup.target else {
        options.install.printer()(&format!(
            "{name}: the hub keeps delivering until the agent has joined. Apply the manifests now, and again after the \
             change, because the hub deletes its policy for AppliedWorks. To see the progress: kubectl get \
             membercluster {name} -o yaml{}",
            suggest::flags()
        ));
        return Ok(());
    };
    let cluster = wait_until_migrated(hub, options, Some(&target.candidate.member)).await?;
    print_line(&summary(name, options.to, &cluster, false));
    Ok(())
}

/// Requests the migration with an annotation, and sets the agent's identity.
async fn request_migration(
    hub: &Writer,
    options: &MigrateOptions,
    agent: Option<&Identity>,
) -> Result<(), Failure> {
    let mark = |cluster: &mut MemberCluster| {
        let marked = update::annotate(cluster, keys::MIGRATE_TO, options.to.as_str());
        let is_match = agent.is_none_or(|agent| *agent == cluster.spec.identity);
        if let Some(agent) = agent {
            cluster.spec.identity = agent.clone();
        }
        marked || !is_match
    };
    fleet::edit_cluster(hub, &options.name, mark)
        .await
        .map(drop)
}

/// Checks the cluster's identity, asks for the change, and gives the hub credentials. Returns the member.
async fn start_push(
    hub: &Writer,
    options: &MigrateOptions,
    cluster: &MemberCluster,
    member: &Files,
) -> Result<Writer, Failure> {
    let name = &options.name;
    let rules = join::load_rbac_rules(&options.rights)?;
    let member = MemberConnector::Files(member);
    let mut candidate =
        JoinCandidate::check(hub, name, Some(cluster), member, options.replace).await?;
    installed::check_for_push(
        hub,
        &mut candidate,
        cluster,
        options.take_over,
        options.replace,
    )
    .await?;
    let grant = AccessGrant {
        hub,
        name,
        candidate: &candidate,
        address: options.address.resolve(hub, name, &candidate).await?,
        method: options.method.resolve(hub, name, &candidate).await?,
        rules,
    };
    // Annotate first: the hub deletes the credentials of a pull cluster that is not migrating.
    request_migration(hub, options, None).await?;
    let mut joining = JoinContext::of(hub, &options.hub, name, options.take_over).await?;
    let made = grant.issue_credentials(&mut joining).await?;
    let stored = register::store_credentials(hub, &made.secret).await;
    // The hub tests no provider while an agent delivers. The migration then waits until the hub reaches the cluster.
    let patience = match MigrationMode::of(cluster) {
        MigrationMode::Push => options.timeout,
        MigrationMode::Pull => Duration::ZERO,
    };
    made.commit_or_roll_back(&joining, stored, patience).await?;
    let known = |cluster: &mut MemberCluster| candidate.record_identity(cluster);
    update::edit_with_retry(hub, None, name, known)
        .await
        .context("storing the cluster's identity")?;
    join::warn_if_replaced(name, &candidate);
    Ok(candidate.member.clone())
}

/// Prints the hub's messages until the migration is done. With the `member`, it also says why its agent does not start.
async fn wait_until_migrated(
    hub: &Writer,
    options: &MigrateOptions,
    member: Option<&Writer>,
) -> Result<MemberCluster, Failure> {
    let until = clock::monotonic() + options.timeout;
    let mut last = String::new();
    let migrated = wait::poll(until, POLL_INTERVAL, async || {
        let Some(cluster) = fleet::get_cluster(hub, &options.name).await? else {
            return Err(format!("{} has left the fleet", options.name).into());
        };
        if !is_migrating(&cluster) && MigrationMode::of(&cluster) == options.to {
            return Ok(Some(cluster));
        }
        let trouble = match member {
            Some(member) => pull::read_pod_problem(member).await,
            None => None,
        };
        let trouble = trouble.map(|why| format!("Waiting for the agent: {why}"));
        let reported = || {
            Some(
                fleet::condition(&cluster, condition_types::MIGRATING)?
                    .message
                    .clone(),
            )
        };
        if let Some(message) = trouble.or_else(reported).filter(|it| *it != last) {
            print_line(&message);
            last = message;
        }
        Ok(None)
    });
    if let Some(cluster) = migrated.await? {
        return Ok(cluster);
    }
    let why = if last.is_empty() {
        "the hub has not started on it yet; is the hub running?"
    } else {
        &last
    };
    Err(format!(
        "{} did not reach {} mode within {} s: {why}\nNothing on it was deleted. The hub continues; to check \
         again, run this command again, or: kubectl get membercluster {0} -o yaml{}",
        options.name,
        options.to.as_str(),
        options.timeout.as_secs(),
        suggest::flags()
    )
    .into())
}

fn is_migrating(cluster: &MemberCluster) -> bool {
    cluster.annotations().contains_key(keys::MIGRATE_TO)
}

fn summary(name: &str, to: MigrationMode, cluster: &MemberCluster, is_uninstalled: bool) -> String {
    let text = describe_new_mode(name, to, is_uninstalled);
    // After the migration, the condition lists the leftovers of the previous mode.
    match fleet::condition(cluster, condition_types::MIGRATING)
        .filter(|found| found.status == "False")
    {
        Some(left) => format!("{text}\nBut {}\nDelete them there by hand", left.message),
        None => text,
    }
}

fn describe_new_mode(name: &str, to: MigrationMode, is_uninstalled: bool) -> String {
    match to {
        MigrationMode::Push if is_uninstalled => {
            format!("{name} is in push mode: the hub delivers to it. No placed object was deleted")
        }
        MigrationMode::Push => format!(
            "{name} is in push mode: the hub delivers to it. Nothing on it was deleted. Its agent has left, and you \
             can delete it, but not the CRD AppliedWork: that would delete all placed objects"
        ),
        MigrationMode::Pull => format!(
            "{name} is in pull mode: its agent delivers to it. Nothing on it was deleted. The hub no longer has \
             credentials for it"
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn migration_summary_reports_objects_left_behind() {
        let with = |status: &str| -> MemberCluster {
            serde_json::from_value(serde_json::json!({
                "metadata": {"name": "east"}, "spec": {"identity": {"kind": "User", "name": "u"}},
                "status": {"conditions": [{"type": "Migrating", "status": status, "reason": "R",
                    "message": "ServiceAccount windlass-hub is left behind", "lastTransitionTime": "2026-01-01T00:00:00Z"}]}
            }))
            .unwrap()
        };
        let text = |cluster: &MemberCluster| summary("east", MigrationMode::Pull, cluster, false);
        assert!(text(&with("False")).contains("But ServiceAccount windlass-hub is left behind"));
        assert!(!text(&with("True")).contains("left behind"));
    }

    #[test]
    fn annotations_determine_delivery_mode_and_migration() {
        let mut cluster = MemberCluster::default();
        assert_eq!(MigrationMode::of(&cluster), MigrationMode::Pull);
        update::annotate(&mut cluster, keys::DELIVERY, labels::DELIVERY_PUSH);
        assert_eq!(MigrationMode::of(&cluster), MigrationMode::Push);
        assert!(!is_migrating(&cluster));
        update::annotate(&mut cluster, keys::MIGRATE_TO, MigrationMode::Pull.as_str());
        assert!(is_migrating(&cluster));
    }
}
