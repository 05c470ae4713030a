//! Gives the hub rights and credentials on a member, or installs an agent there ([`pull`]). `join`, `migrate` and
//! simulated fleets use it.

mod account;
pub mod address;
pub mod claim;
mod endpoint;
pub mod grant;
pub mod identity;
mod marks;
pub mod method;
pub mod pull;
pub mod register;
mod rules;
pub mod unattended;

use std::time::Duration;

use k8s_openapi::api::rbac::v1::ClusterRole;
use kube::ResourceExt;
use kube::api::DynamicObject;
use serde_json::Value;
use windlass_api::member::MemberCluster;
use windlass_api::work::AppliedWork;
use windlass_api::{labels, names};
use windlass_client::kubernetes::{Context, connect, resource_of, wait};
use windlass_client::stdio::print_line;
use windlass_client::{Failure, api_failure, suggest};
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::{ApiError, Writer, clock};
use windlass_member::install;
use windlass_plan::cluster::is_push;

use self::address::AddressFlags;
use self::claim::{Joining, Verbosity};
use self::grant::Grant;
use self::identity::{Access, Candidate};
use self::marks::Marks;
use self::method::MethodFlags;
use self::pull::{AgentFlags, Request, installed};
pub use self::rules::rights;
use super::cleanup;
use crate::flags::connection::{HubConnection, MemberConnection};
use crate::flags::values;

const FIELD_MANAGER: &str = "windlass-join";
/// How long to wait for new rights, kinds and tokens to take effect on a member.
const READY_TIMEOUT: Duration = Duration::from_secs(30);
/// How often to check whether an earlier cluster has left.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(clap::Args)]
pub struct Args {
    /// Name of the cluster in the fleet.
    #[arg(value_parser = cluster_name)]
    name: String,
    #[command(flatten)]
    hub: HubConnection,
    #[command(flatten)]
    member: MemberConnection,
    #[command(flatten)]
    address: AddressFlags,
    /// Rights of the hub or the agent on the member: all, or a YAML file with a list of RBAC rules or a ClusterRole.
    /// The minimum rights that it needs are added to those in the file.
    #[arg(long, env = "WINDLASS_RIGHTS", default_value = "all")]
    rights: String,
    /// Take over a cluster that another hub manages. The other hub stops writing there. What runs there stays; this
    /// hub takes over only what it places itself.
    #[arg(long)]
    pub take_over: bool,
    /// Give the name to this cluster although another cluster has it. This cluster gets the other one's labels, taints
    /// and placements. What runs on the other cluster stays, and gets no more changes.
    #[arg(long)]
    pub replace: bool,
    #[command(flatten)]
    marks: Marks,
    /// How often the cluster's status is refreshed, in seconds.
    #[arg(long, env = "WINDLASS_HEARTBEAT_PERIOD_SECONDS", value_parser = clap::value_parser!(i32).range(1..=600))]
    heartbeat_period_seconds: Option<i32>,
    /// Print only warnings and errors.
    #[arg(long, short, env = "WINDLASS_QUIET")]
    quiet: bool,
    /// Also print the rights that the hub or the agent gets on the member.
    #[arg(long, short, env = "WINDLASS_VERBOSE", conflicts_with = "quiet")]
    verbose: bool,
    /// How long to wait for an earlier cluster of this name that is still leaving, for the agent, and for the
    /// hub to test a credential provider.
    #[arg(long, env = "WINDLASS_TIMEOUT", default_value = "120s", value_parser = values::seconds)]
    timeout: Duration,
    /// Install an agent on the member, which connects to the hub. The hub then needs no access to the member.
    #[arg(long)]
    pull: bool,
    /// With --pull: don't wait until the agent has joined.
    #[arg(long, requires = "pull")]
    no_wait: bool,
    #[command(flatten)]
    method: MethodFlags,
    #[command(flatten)]
    agent: AgentFlags,
}

impl Args {
    pub fn check(&self) -> Result<(), Failure> {
        self.marks.check()?;
        if self.pull {
            self.method.check_for_pull()?;
            return self.agent.check(&self.name, &self.member, &self.address);
        }
        self.method.check_for_push()?;
        self.agent.refuse("--pull")?;
        self.member.require()
    }

    fn verbosity(&self) -> Verbosity {
        match (self.quiet, self.verbose) {
            (true, _) => Verbosity::Quiet,
            (false, false) => Verbosity::Steps,
            (false, true) => Verbosity::Rights,
        }
    }
}

/// Accepts a name that is valid both for a MemberCluster and as a label value.
fn cluster_name(text: &str) -> Result<String, String> {
    if text.len() < 64 && names::is_object_name(text) {
        return Ok(text.to_owned());
    }
    Err("a cluster's name must have 1 to 63 characters (a-z, 0-9, - and .), and begin and end with a letter or digit".into())
}

pub async fn join(args: Args) -> Result<(), Failure> {
    let hub = args.hub.files();
    let member = (!args.agent.print).then(|| args.member.files(&hub));
    join_with(&args, &hub, member.transpose()?.as_ref()).await
}

/// Joins with these kubeconfigs instead of those in the arguments. `member` is none only with `--print`.
pub async fn join_with(
    args: &Args,
    hub_files: &Files,
    member: Option<&Files>,
) -> Result<(), Failure> {
    let hub = &connect::hub(hub_files.clone(), FIELD_MANAGER).await?;
    join_on(args, hub, hub_files, member.map(Access::Files)).await
}

async fn join_on(
    args: &Args,
    hub: &Writer,
    hub_files: &Files,
    member: Option<Access<'_>>,
) -> Result<(), Failure> {
    let name = &args.name;
    wait_until_left(hub, name, args.timeout, args.agent.printer()).await?;
    let known = super::cluster(hub, name).await?;
    let known = known.as_ref();
    if let Some(member) = member.filter(|_| !args.pull) {
        return Box::pin(join_push(args, hub, hub_files, known, member)).await;
    }
    let request = Request {
        hub,
        hub_files,
        name,
        known,
        member,
        flags: &args.agent,
        short_lived_token: args.method.short_lived_token,
        rights: &args.rights,
        take_over: args.take_over,
        replace: args.replace,
        verbosity: args.verbosity(),
    };
    Box::pin(pull::join(args, request)).await
}

async fn join_push(
    args: &Args,
    hub: &Writer,
    hub_files: &Files,
    known: Option<&MemberCluster>,
    member: Access<'_>,
) -> Result<(), Failure> {
    let name = &args.name;
    known.map_or(Ok(()), |known| refuse_agent(known, args.replace))?;
    let mut joining = Joining::of(hub, hub_files, name, args.take_over).await?;
    joining.verbosity = args.verbosity();
    let rules = rights(&args.rights)?;
    let candidate = Candidate::check(hub, name, known, member, args.replace).await?;
    // A cluster that changes its mode has both an agent and the hub's account.
    let migrates = known.is_some_and(|it| it.annotations().contains_key(labels::MIGRATE_TO));
    let has_agent =
        !migrates && installed::is_left_over(hub, &candidate.member, name, args.take_over).await?;
    let former = register::former(hub, args, known, Some(&candidate.uid)).await?;
    let grant = Grant {
        hub,
        name,
        candidate: &candidate,
        address: args.address.resolve(hub, name, &candidate).await?,
        method: args.method.resolve(hub, name, &candidate).await?,
        rules,
    };
    let made = grant.make(&mut joining).await?;
    let registered = async {
        if has_agent {
            installed::uninstall(&candidate.member).await?;
            joining.print_line(&format!("{name}: its earlier agent is uninstalled"));
        }
        register::register(hub, args, &candidate, &made.secret, former.as_ref()).await
    };
    made.finish(&joining, registered.await, args.timeout)
        .await?;
    if let Some(former) = former {
        joining.print_line(&marks::restored(name, &former));
    }
    joining.print_line(&format!(
        "hub: MemberCluster {name} is in place; watch it with: kubectl get membercluster {name}{}",
        suggest::flags()
    ));
    warn_if_replaced(name, &candidate);
    Ok(())
}

/// Rejects a cluster that has an agent, so that `join` never changes the mode by accident. Also rejects `--replace`
/// during a migration to pull mode, because the agent would deliver to the replaced cluster.
fn refuse_agent(cluster: &MemberCluster, replace: bool) -> Result<(), Failure> {
    let (name, flags) = (cluster.name_any(), suggest::flags());
    let annotation = |key: &str| cluster.annotations().get(key).map(String::as_str);
    let state = if !is_push(cluster) {
        "is already in the fleet and has an agent; to install or renew the Windlass agent, add --pull"
    } else if replace && annotation(labels::MIGRATE_TO) == Some(labels::DELIVERY_PULL) {
        "is about to get an agent"
    } else {
        return Ok(());
    };
    Err(format!(
        "{name} {state}; to let the hub deliver to it instead: windlass migrate {name} --to push \
         --member-context CONTEXT{flags}"
    )
    .into())
}

/// Warns about the apps that remain on a replaced cluster. Does not contact that cluster, which may no longer exist.
pub fn warn_if_replaced(name: &str, candidate: &Candidate) {
    let Some(other) = &candidate.replaces else {
        return;
    };
    print_line(&format!(
        "warning: {name} was another cluster before: {other}. Nothing was changed there: its apps keep running, and \
         get no more changes. If it still exists, release the apps and remove the hub's rights there with:\n{}",
        cleanup::clean_up()
    ));
}

/// Waits until an earlier cluster of this name has left. Otherwise, its cleanup would also remove the new one.
async fn wait_until_left(
    hub: &Writer,
    name: &str,
    timeout: Duration,
    print_line: fn(&str),
) -> Result<(), Failure> {
    let until = clock::monotonic() + timeout;
    let mut reported = false;
    let left = wait::poll(until, POLL_INTERVAL, async || {
        let cluster = super::cluster(hub, name).await?;
        if cluster.is_none_or(|cluster| cluster.metadata.deletion_timestamp.is_none()) {
            return Ok(Some(()));
        }
        if !reported {
            print_line(&format!(
                "{name} is still leaving; waiting until it has left"
            ));
            reported = true;
        }
        Ok(None)
    });
    left.await?.ok_or_else(|| {
        format!(
            "{name} is still leaving after {} s; to see what it waits for: kubectl get membercluster {name} \
             -o yaml{flags}\n\
             If the earlier cluster will not come back: windlass leave {name} --force{flags}",
            timeout.as_secs(),
            flags = suggest::flags()
        )
        .into()
    })
}

/// Waits while another hub releases the cluster. Fails if that hub keeps it.
async fn may_join(member: &Writer, joining: &Joining) -> Result<(), Failure> {
    let until = clock::monotonic() + READY_TIMEOUT;
    let is_retryable = |error: &ApiError| !matches!(error, ApiError::Rejected(_));
    let checked = wait::retry(until, POLL_INTERVAL, is_retryable, async || {
        joining.check(member).await
    });
    checked.await.map_err(|error| match error {
        ApiError::Rejected(why) => why.into(),
        error => api_failure("checking which hub manages the cluster", &error),
    })
}

/// Installs the hub's ClusterRole, claims the cluster, and returns the role's UID. After the claim, no other hub
/// removes the role.
async fn install_on_member(
    hub: &Writer,
    member: &Writer,
    rules: &Value,
    joining: &mut Joining,
) -> Result<String, Failure> {
    let until = clock::monotonic() + READY_TIMEOUT;
    loop {
        may_join(member, joining).await?;
        let gone = wait_for(|| earlier_rights_are_gone(member)).await;
        gone.context("waiting for the deletion of the hub's earlier rights")?;
        apply(member, windlass_api::crd::applied_work()?).await?;
        let mut role = String::new();
        for object in install::objects(rules) {
            role = apply(member, object).await?.uid().unwrap_or_default();
        }
        let served = wait_for(|| connect::lists::<AppliedWork>(member.client())).await;
        served.context("waiting for the member to serve AppliedWork")?;
        match joining.put(hub, member, &role).await {
            Ok(()) => return Ok(role),
            Err(error) if clock::monotonic() > until || !is_conflict_or_outage(&error) => {
                return Err(api_failure("claiming the cluster", &error));
            }
            Err(_) => clock::sleep(POLL_INTERVAL).await,
        }
    }
}

/// Applies the policy that protects AppliedWorks. An older cluster has no such policies, so a failure is a warning.
async fn apply_guard(member: &Writer, objects: [Value; 2]) {
    for object in objects {
        if let Err(why) = apply(member, object).await {
            print_line(&format!(
                "warning: this cluster does not prevent users from deleting an AppliedWork and everything it owns: \
                 {why}"
            ));
            break;
        }
    }
}

/// Whether another attempt may succeed.
fn is_conflict_or_outage(error: &ApiError) -> bool {
    error.is_outage() || matches!(error, ApiError::Conflict(_) | ApiError::AlreadyExists(_))
}

/// Fails while the ClusterRole from an earlier join is being deleted. Its deletion would cascade to the new objects.
async fn earlier_rights_are_gone(member: &Writer) -> Result<(), ApiError> {
    let role: Option<ClusterRole> = member.get(None, install::SERVICE_ACCOUNT).await?;
    match role {
        Some(role) if role.metadata.deletion_timestamp.is_some() => Err(ApiError::transient(
            format!("ClusterRole {} is being deleted", install::SERVICE_ACCOUNT),
        )),
        _ => Ok(()),
    }
}

async fn apply(writer: &Writer, object: Value) -> Result<DynamicObject, Failure> {
    let object: DynamicObject = serde_json::from_value(object)?;
    let resource = resource_of(&object)?;
    let (kind, name) = (&resource.kind, object.name_any());
    let applied = writer.apply_dyn(&resource, &object, true).await;
    applied.context(&format!("applying {kind} {name} to the member"))
}

/// Retries after any error, because new rights and kinds take a moment to propagate.
async fn wait_for(attempt: impl AsyncFnMut() -> Result<(), ApiError>) -> Result<(), ApiError> {
    let until = clock::monotonic() + READY_TIMEOUT;
    wait::retry(until, Duration::from_millis(100), |_| true, attempt).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cluster_name_must_be_a_valid_name_and_label() {
        for name in ["a", "member-1", "eu.west-1", &"a".repeat(63)] {
            assert!(cluster_name(name).is_ok(), "{name}");
        }
        for name in [
            "",
            "A",
            "-a",
            "a-",
            "a..b",
            ".a",
            "a_b",
            "a b",
            "é",
            &"a".repeat(64),
        ] {
            assert!(cluster_name(name).is_err(), "{name:?}");
        }
    }
}
