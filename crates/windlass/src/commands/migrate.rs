//! `windlass migrate`: requests a change of the delivery mode, and reports the hub's progress.

use std::time::Duration;

use clap::ValueEnum;
use kube::ResourceExt;
use windlass_api::labels;
use windlass_api::member::{Identity, MemberCluster};
use windlass_api::names::member_namespace;
use windlass_client::kubernetes::{Context, connect, update, wait};
use windlass_client::stdio::print_line;
use windlass_client::{Failure, suggest};
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::{Writer, clock};
use windlass_hub::members::pull::account;
use windlass_plan::cluster::is_push;

use crate::flags::connection::{HubConnection, MemberConnection};
use crate::flags::values;
use crate::fleet;
use crate::fleet::join::address::AddressFlags;
use crate::fleet::join::claim::{Joining, Verbosity};
use crate::fleet::join::grant::Grant;
use crate::fleet::join::identity::Candidate;
use crate::fleet::join::method::MethodFlags;
use crate::fleet::join::pull::{self, AgentFlags, Request, Setup, installed};
use crate::fleet::join::{self, register};

const FIELD_MANAGER: &str = "windlass-migrate";
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The condition that says what the migration is waiting for.
const MIGRATING: &str = "Migrating";

#[derive(clap::Args)]
pub struct Args {
    /// Name of the cluster.
    name: String,
    /// Who delivers to the cluster: the hub (push) or an agent on the cluster (pull).
    #[arg(long, env = "WINDLASS_TO", value_enum)]
    to: Mode,
    #[command(flatten)]
    hub: HubConnection,
    #[command(flatten)]
    member: MemberConnection,
    #[command(flatten)]
    address: AddressFlags,
    /// Rights of the hub or the Windlass agent on the member, as in windlass join.
    #[arg(long, env = "WINDLASS_RIGHTS", default_value = "all")]
    rights: String,
    /// Take over a cluster that another hub manages, as in windlass join.
    #[arg(long)]
    take_over: bool,
    /// With --to push: deliver to this cluster although the name belongs to another one, as in windlass join.
    #[arg(long)]
    replace: bool,
    /// With --to pull: the identity on the hub of an agent that you install yourself: User:NAME, Group:NAME or
    /// ServiceAccount:NAMESPACE/NAME. Without this flag, the command installs the Windlass agent.
    #[arg(long, env = "WINDLASS_AGENT", value_parser = identity)]
    agent: Option<Identity>,
    /// How long to wait: 120, 120s or 2m.
    #[arg(long, env = "WINDLASS_TIMEOUT", default_value = "10m", value_parser = values::seconds)]
    timeout: Duration,
    #[command(flatten)]
    method: MethodFlags,
    #[command(flatten)]
    install: AgentFlags,
}

impl Args {
    pub fn check(&self) -> Result<(), Failure> {
        match self.to {
            Mode::Push => self.method.check_for_push()?,
            Mode::Pull => self.method.check_for_pull()?,
        }
        if self.installs_agent() {
            return self.install.check(&self.name, &self.member, &self.address);
        }
        self.install.refuse("--to pull without --agent")?;
        match self.to {
            Mode::Push => self.member.require(),
            Mode::Pull => Ok(()),
        }
    }

    fn installs_agent(&self) -> bool {
        self.to == Mode::Pull && self.agent.is_none()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Mode {
    /// The hub delivers.
    Push,
    /// An agent delivers.
    Pull,
}

impl Mode {
    fn value(self) -> &'static str {
        match self {
            Self::Push => labels::DELIVERY_PUSH,
            Self::Pull => labels::DELIVERY_PULL,
        }
    }

    fn of(cluster: &MemberCluster) -> Self {
        if is_push(cluster) {
            Self::Push
        } else {
            Self::Pull
        }
    }
}

fn identity(text: &str) -> Result<Identity, String> {
    let what = "use User:NAME, Group:NAME or ServiceAccount:NAMESPACE/NAME";
    let (kind, name) = text.split_once(':').ok_or(what)?;
    let (namespace, name) = match (kind, name.split_once('/')) {
        ("ServiceAccount", Some((namespace, name))) if !namespace.is_empty() => {
            (Some(namespace.to_owned()), name)
        }
        ("User" | "Group", _) => (None, name),
        _ => return Err(what.to_owned()),
    };
    if name.is_empty() {
        return Err(what.to_owned());
    }
    Ok(Identity {
        api_group: None,
        kind: kind.to_owned(),
        name: name.to_owned(),
        namespace,
    })
}

pub async fn run(mut args: Args) -> Result<(), Failure> {
    values::warn_if_set("take-over", args.take_over);
    values::warn_if_set("replace", args.replace);
    let member = (args.to == Mode::Push || args.installs_agent() && !args.install.print)
        .then(|| args.member.files(&args.hub.files()))
        .transpose()?;
    let hub = connect::hub(args.hub.files(), FIELD_MANAGER).await?;
    let name = &args.name;
    let Some(cluster) = fleet::cluster(&hub, name).await? else {
        return Err(format!("{name} is not in the fleet").into());
    };
    if cluster.metadata.deletion_timestamp.is_some() {
        return Err(format!("{name} is leaving the fleet").into());
    }
    if Mode::of(&cluster) == args.to && !is_migrating(&cluster) {
        if args.method.subject.is_some() || args.method.short_lived_token.is_some() {
            print_line(&format!(
                "warning: the credentials of {name} stay; to change them: windlass join {name} --member-context CONTEXT"
            ));
        }
        return report_unchanged(&hub, &args, member.as_ref()).await;
    }
    match args.to {
        Mode::Push => args.method.inherit_from_agent(&hub, name).await?,
        Mode::Pull if args.installs_agent() => args.method.inherit_from_hub(&hub, name).await?,
        Mode::Pull => {}
    }
    match (&member, &args.agent) {
        (Some(member), _) if args.to == Mode::Push => {
            let member = Box::pin(start_push(&hub, &args, &cluster, member)).await?;
            let cluster = wait(&hub, &args, None).await?;
            let is_uninstalled = installed::uninstall_any(&member, name).await?;
            print_line(&summary(name, args.to, &cluster, is_uninstalled));
            return Ok(());
        }
        (_, None) => return Box::pin(install_agent(&hub, &args, &cluster, member.as_ref())).await,
        (_, Some(agent)) => {
            mark(&hub, &args, Some(agent)).await?;
            print_line(&format!(
                "{name}: if no KubeFleet member agent runs there yet, start one with MEMBER_CLUSTER_NAME={name} and \
                 with hub credentials for the identity in --agent. It uses namespace {} of the hub. Until it has \
                 joined, the hub keeps delivering.",
                member_namespace(name)
            ));
        }
    }
    let cluster = wait(&hub, &args, None).await?;
    print_line(&summary(name, args.to, &cluster, false));
    Ok(())
}

/// Reports that the cluster has the mode. An interrupted change to push mode may have left the agent installed.
async fn report_unchanged(
    hub: &Writer,
    args: &Args,
    member: Option<&Files>,
) -> Result<(), Failure> {
    let (name, flags) = (&args.name, suggest::flags());
    if args.install.print {
        return Err(format!(
            "{name} is already in pull mode; to print its agent's manifests: windlass join {name} --pull --print{flags}"
        )
        .into());
    }
    print_line(&format!("{name} is already in {} mode", args.to.value()));
    if let Some(member) = member.filter(|_| args.to == Mode::Push)
        && let Err(error) = installed::uninstall_from(hub, member, name).await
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
    args: &Args,
    cluster: &MemberCluster,
    member: Option<&Files>,
) -> Result<(), Failure> {
    let (name, hub_files) = (&args.name, &args.hub.files());
    let request = Request {
        hub,
        hub_files,
        name,
        known: Some(cluster),
        member: member.map(Into::into),
        flags: &args.install,
        short_lived_token: args.method.short_lived_token,
        rights: &args.rights,
        take_over: args.take_over,
        // The hub would deliver to one cluster, and the agent to another.
        replace: false,
        verbosity: Verbosity::Steps,
    };
    if args.replace {
        return Err(format!(
            "--replace does not work with --to pull; first replace the cluster: windlass join {name} --replace \
             --member-context CONTEXT{}",
            suggest::flags()
        )
        .into());
    }
    let mut setup = Setup::check(request).await?;
    setup.revoke_other_cluster().await?;
    mark(hub, args, Some(&account::identity(name))).await?;
    setup.install().await?;
    setup.stop_kubefleet_agent().await?;
    setup.warn_of_lasting_token().await?;
    let Some(target) = &setup.target else {
        args.install.printer()(&format!(
            "{name}: the hub keeps delivering until the agent has joined. Apply the manifests now, and again after the \
             change, because the hub deletes its policy for AppliedWorks. To see the progress: kubectl get \
             membercluster {name} -o yaml{}",
            suggest::flags()
        ));
        return Ok(());
    };
    let cluster = wait(hub, args, Some(&target.candidate.member)).await?;
    print_line(&summary(name, args.to, &cluster, false));
    Ok(())
}

/// Requests the migration with an annotation, and sets the agent's identity.
async fn mark(hub: &Writer, args: &Args, agent: Option<&Identity>) -> Result<(), Failure> {
    let mark = |cluster: &mut MemberCluster| {
        let marked = update::annotate(cluster, labels::MIGRATE_TO, args.to.value());
        let is_match = agent.is_none_or(|agent| *agent == cluster.spec.identity);
        if let Some(agent) = agent {
            cluster.spec.identity = agent.clone();
        }
        marked || !is_match
    };
    fleet::edit(hub, &args.name, mark).await.map(drop)
}

/// Checks the cluster's identity, asks for the change, and gives the hub credentials. Returns the member.
async fn start_push(
    hub: &Writer,
    args: &Args,
    cluster: &MemberCluster,
    member: &Files,
) -> Result<Writer, Failure> {
    let name = &args.name;
    let rules = join::rights(&args.rights)?;
    let mut candidate = Candidate::check(hub, name, Some(cluster), member, args.replace).await?;
    installed::check_for_push(hub, &mut candidate, cluster, args.take_over, args.replace).await?;
    let grant = Grant {
        hub,
        name,
        candidate: &candidate,
        address: args.address.resolve(hub, name, &candidate).await?,
        method: args.method.resolve(hub, name, &candidate).await?,
        rules,
    };
    // Annotate first: the hub deletes the credentials of a pull cluster that is not migrating.
    mark(hub, args, None).await?;
    let mut joining = Joining::of(hub, &args.hub.files(), name, args.take_over).await?;
    let made = grant.make(&mut joining).await?;
    let stored = register::store(hub, &made.secret).await;
    // The hub tests no provider while an agent delivers. The migration then waits until the hub reaches the cluster.
    let patience = match Mode::of(cluster) {
        Mode::Push => args.timeout,
        Mode::Pull => Duration::ZERO,
    };
    made.finish(&joining, stored, patience).await?;
    let known = |cluster: &mut MemberCluster| {
        update::annotate(cluster, labels::CLUSTER_UID, &candidate.uid)
    };
    update::change(hub, None, name, known)
        .await
        .context("storing the cluster's identity")?;
    join::warn_if_replaced(name, &candidate);
    Ok(candidate.member.clone())
}

/// Prints the hub's messages until the migration is done. With the `member`, it also says why its agent does not start.
async fn wait(
    hub: &Writer,
    args: &Args,
    member: Option<&Writer>,
) -> Result<MemberCluster, Failure> {
    let until = clock::monotonic() + args.timeout;
    let mut last = String::new();
    let migrated = wait::poll(until, POLL_INTERVAL, async || {
        let Some(cluster) = fleet::cluster(hub, &args.name).await? else {
            return Err(format!("{} has left the fleet", args.name).into());
        };
        if !is_migrating(&cluster) && Mode::of(&cluster) == args.to {
            return Ok(Some(cluster));
        }
        let trouble = match member {
            Some(member) => pull::pod_trouble(member).await,
            None => None,
        };
        let trouble = trouble.map(|why| format!("Waiting for the agent: {why}"));
        let reported = || Some(fleet::condition(&cluster, MIGRATING)?.message.clone());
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
        args.name,
        args.to.value(),
        args.timeout.as_secs(),
        suggest::flags()
    )
    .into())
}

fn is_migrating(cluster: &MemberCluster) -> bool {
    cluster.annotations().contains_key(labels::MIGRATE_TO)
}

fn summary(name: &str, to: Mode, cluster: &MemberCluster, is_uninstalled: bool) -> String {
    let text = describe(name, to, is_uninstalled);
    // After the migration, the condition lists the leftovers of the previous mode.
    match fleet::condition(cluster, MIGRATING).filter(|found| found.status == "False") {
        Some(left) => format!("{text}\nBut {}\nDelete them there by hand", left.message),
        None => text,
    }
}

fn describe(name: &str, to: Mode, is_uninstalled: bool) -> String {
    match to {
        Mode::Push if is_uninstalled => {
            format!("{name} is in push mode: the hub delivers to it. No placed object was deleted")
        }
        Mode::Push => format!(
            "{name} is in push mode: the hub delivers to it. Nothing on it was deleted. Its agent has left, and you \
             can delete it, but not the CRD AppliedWork: that would delete all placed objects"
        ),
        Mode::Pull => format!(
            "{name} is in pull mode: its agent delivers to it. Nothing on it was deleted. The hub no longer has \
             credentials for it"
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agent_identity_accepts_users_groups_and_service_accounts() {
        let read =
            |text: &str| identity(text).map(|i| (i.kind, i.namespace.unwrap_or_default(), i.name));
        let of = |kind: &str, namespace: &str, name: &str| {
            Ok((kind.to_owned(), namespace.to_owned(), name.to_owned()))
        };
        assert_eq!(read("User:a:b"), of("User", "", "a:b"));
        assert_eq!(read("Group:g"), of("Group", "", "g"));
        assert_eq!(read("ServiceAccount:n/a"), of("ServiceAccount", "n", "a"));
        for text in [
            "",
            "User",
            "User:",
            "Robot:x",
            "ServiceAccount:a",
            "ServiceAccount:/a",
        ] {
            assert!(read(text).is_err(), "{text}");
        }
    }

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
        let text = |cluster: &MemberCluster| summary("east", Mode::Pull, cluster, false);
        assert!(text(&with("False")).contains("But ServiceAccount windlass-hub is left behind"));
        assert!(!text(&with("True")).contains("left behind"));
    }

    #[test]
    fn annotations_determine_delivery_mode_and_migration() {
        let mut cluster = MemberCluster::default();
        assert_eq!(Mode::of(&cluster), Mode::Pull);
        update::annotate(&mut cluster, labels::DELIVERY, labels::DELIVERY_PUSH);
        assert_eq!(Mode::of(&cluster), Mode::Push);
        assert!(!is_migrating(&cluster));
        update::annotate(&mut cluster, labels::MIGRATE_TO, Mode::Pull.value());
        assert!(is_migrating(&cluster));
    }
}
