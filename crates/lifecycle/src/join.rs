//! Gives the hub rights and credentials on a member, or installs an agent there (`pull`). `join`, `migrate` and
//! simulated fleets use it.

mod account;
pub(crate) mod address;
mod endpoint;
mod first_apps;
pub(crate) mod grant;
pub(crate) mod identity;
mod marks;
pub(crate) mod method;
pub(crate) mod ownership_lock;
mod permanent_token;
pub(crate) mod pull;
pub(crate) mod register;
mod rules;
pub(crate) mod unattended;

use std::time::Duration;

use k8s_openapi::api::rbac::v1::ClusterRole;
use kube::ResourceExt;
use kube::api::DynamicObject;
use serde_json::Value;
use windlass_api::labels;
use windlass_api::member::MemberCluster;
use windlass_api::registry::keys;
use windlass_api::work::AppliedWork;
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::{ApiError, Writer, clock};
use windlass_frontend::kubernetes::{ApiErrorContext, connect, resource_of, wait};
use windlass_frontend::stdio::print_line;
use windlass_frontend::{Failure, api_failure, suggest};
use windlass_member::{claim, install};

pub use self::address::AddressOptions;
use self::grant::AccessGrant;
use self::identity::{JoinCandidate, MemberConnector};
pub use self::marks::{ClusterMetadataEdits, KeyEdit, as_flags};
pub use self::method::{AuthMethodOptions, ProviderSetting};
use self::ownership_lock::JoinContext;
pub use self::ownership_lock::Verbosity;
pub use self::pull::{AgentInstallOptions, DEFAULT_ACCOUNT};
use self::pull::{AgentInstallRequest, installed};
pub(crate) use self::rules::load_rbac_rules;
pub use self::unattended::UnattendedOptions;
use crate::fleet::{self, cleanup};

const FIELD_MANAGER: &str = "windlass-join";
/// How long to wait for new rights, kinds and tokens to take effect on a member.
const READY_TIMEOUT: Duration = Duration::from_secs(30);
/// How often to check whether an earlier cluster has left.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// How a cluster joins.
pub struct JoinOptions {
    pub name: String,
    pub address: AddressOptions,
    /// `all`, or the path of a file with RBAC rules.
    pub rights: String,
    /// Take over a cluster that another hub manages.
    pub take_over: bool,
    /// Give the name to this cluster although another cluster has it.
    pub replace: bool,
    pub marks: ClusterMetadataEdits,
    pub heartbeat_period_seconds: Option<i32>,
    pub verbosity: Verbosity,
    pub timeout: Duration,
    /// Install an agent.
    pub pull: bool,
    /// Don't wait until the agent has joined.
    pub no_wait: bool,
    pub method: AuthMethodOptions,
    pub agent: AgentInstallOptions,
}

/// Joins a cluster with these kubeconfigs. `member` is none only with `--print`.
pub async fn join_with_kubeconfigs(
    options: &JoinOptions,
    hub_files: &Files,
    member: Option<&Files>,
) -> Result<(), Failure> {
    let hub = &connect::hub(hub_files.clone(), FIELD_MANAGER).await?;
    let known = fleet::get_cluster(hub, &options.name).await?;
    join_with_hub_writer(options, hub, hub_files, member.map(MemberConnector::Files)).await?;
    if known.is_none()
        && let Ok(Some(joined)) = fleet::get_cluster(hub, &options.name).await
    {
        // The cluster has joined, also if its administrator may not read apps.
        let warnings = first_apps::warnings(hub.client(), &joined).await;
        for warning in warnings.unwrap_or_default() {
            options.agent.printer()(&warning);
        }
    }
    Ok(())
}

async fn join_with_hub_writer(
    options: &JoinOptions,
    hub: &Writer,
    hub_files: &Files,
    member: Option<MemberConnector<'_>>,
) -> Result<(), Failure> {
    let name = &options.name;
    wait_until_left(hub, name, options.timeout, options.agent.printer()).await?;
    let known = fleet::get_cluster(hub, name).await?;
    let known = known.as_ref();
    if let Some(member) = member.filter(|_| !options.pull) {
        return Box::pin(join_push(options, hub, hub_files, known, member)).await;
    }
    let request = AgentInstallRequest {
        hub,
        hub_files,
        name,
        known,
        member,
        agent: &options.agent,
        short_lived_token: options.method.short_lived_token,
        rights: &options.rights,
        take_over: options.take_over,
        replace: options.replace,
        verbosity: options.verbosity,
    };
    Box::pin(pull::join(options, request)).await
}

async fn join_push(
    options: &JoinOptions,
    hub: &Writer,
    hub_files: &Files,
    known: Option<&MemberCluster>,
    member: MemberConnector<'_>,
) -> Result<(), Failure> {
    let name = &options.name;
    known.map_or(Ok(()), |known| {
        refuse_pull_mode_cluster(known, options.replace)
    })?;
    let mut joining = JoinContext::of(hub, hub_files, name, options.take_over).await?;
    joining.verbosity = options.verbosity;
    let rules = load_rbac_rules(&options.rights)?;
    let candidate = JoinCandidate::check(hub, name, known, member, options.replace).await?;
    // A cluster that changes its mode has both an agent and the hub's account.
    let migrates = known.is_some_and(|it| it.annotations().contains_key(keys::MIGRATE_TO));
    let has_agent = !migrates
        && installed::has_leftover_agent(hub, &candidate.member, name, options.take_over).await?;
    let former = register::read_former_labels(hub, options, known, Some(&candidate.uid)).await?;
    let grant = AccessGrant {
        hub,
        name,
        candidate: &candidate,
        address: options.address.resolve(hub, name, &candidate).await?,
        method: options.method.resolve(hub, name, &candidate).await?,
        rules,
    };
    let made = grant.issue_credentials(&mut joining).await?;
    let registered = async {
        if has_agent {
            installed::uninstall(&candidate.member).await?;
            joining.print_line(&format!("{name}: its earlier agent is uninstalled"));
        }
        register::register(hub, options, &candidate, &made.secret, former.as_ref()).await
    };
    made.commit_or_roll_back(&joining, registered.await, options.timeout)
        .await?;
    if let Some(former) = former {
        joining.print_line(&marks::restored_labels_message(name, &former));
    }
    joining.print_line(&format!(
        "{name} has joined the fleet; to see when the hub reaches it: windlass status cluster/{name} --watch{}",
        suggest::flags()
    ));
    warn_if_replaced(name, &candidate);
    Ok(())
}

/// Rejects a cluster that has an agent, so that `join` never changes the mode by accident. Also rejects `--replace`
/// during a migration to pull mode, because the agent would deliver to the replaced cluster.
fn refuse_pull_mode_cluster(cluster: &MemberCluster, replace: bool) -> Result<(), Failure> {
    let (name, flags) = (cluster.name_any(), suggest::flags());
    let annotation = |key: &str| cluster.annotations().get(key).map(String::as_str);
    let state = if !cluster.is_push() {
        "is already in the fleet and has an agent; to install or renew the Windlass agent, add --pull"
    } else if replace && annotation(keys::MIGRATE_TO) == Some(labels::DELIVERY_PULL) {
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
pub(crate) fn warn_if_replaced(name: &str, candidate: &JoinCandidate) {
    let Some(other) = &candidate.replaces else {
        return;
    };
    print_line(&format!(
        "warning: {name} was another cluster before: {other}. Nothing was changed there: its apps keep running, and \
         get no more changes. If it still exists, release the apps and remove the hub's rights there with:\n{}",
        cleanup::cleanup_commands()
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
        let cluster = fleet::get_cluster(hub, name).await?;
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
async fn wait_until_joinable(member: &Writer, joining: &JoinContext) -> Result<(), Failure> {
    let until = clock::monotonic() + READY_TIMEOUT;
    let is_retryable = |error: &ApiError| !matches!(error, ApiError::Rejected(_));
    let checked = wait::retry(until, POLL_INTERVAL, is_retryable, async || {
        joining.check_ownership_lock(member).await
    });
    checked.await.map_err(|error| match error {
        ApiError::Rejected(why) => why.into(),
        error => api_failure("checking which hub manages the cluster", &error),
    })
}

/// Installs the hub's ClusterRole, locks the cluster, and returns the role's UID. After that, no other hub
/// removes the role.
async fn install_on_member(
    hub: &Writer,
    member: &Writer,
    rules: &Value,
    joining: &mut JoinContext,
) -> Result<String, Failure> {
    let until = clock::monotonic() + READY_TIMEOUT;
    loop {
        wait_until_joinable(member, joining).await?;
        let gone = retry_on_any_error(|| check_role_not_terminating(member)).await;
        gone.context("waiting for the deletion of the hub's earlier rights")?;
        apply(member, windlass_api::crd::applied_work()?).await?;
        let mut role = String::new();
        for object in install::objects(rules) {
            role = apply(member, object).await?.uid().unwrap_or_default();
        }
        let served =
            retry_on_any_error(|| connect::check_can_list::<AppliedWork>(member.client())).await;
        served.context("waiting for the member to serve AppliedWork")?;
        let owner = claim::account(&role);
        match joining.acquire_ownership_lock(hub, member, owner).await {
            Ok(()) => return Ok(role),
            Err(error) if clock::monotonic() > until || !is_conflict_or_outage(&error) => {
                return Err(api_failure("claiming the cluster", &error));
            }
            Err(_) => clock::sleep(POLL_INTERVAL).await,
        }
    }
}

/// Applies the policy that protects AppliedWorks. An older cluster has no such policies, so a failure is a warning.
async fn apply_guard_policy(member: &Writer, objects: [Value; 2]) {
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
async fn check_role_not_terminating(member: &Writer) -> Result<(), ApiError> {
    let role: Option<ClusterRole> = member
        .get(None, windlass_api::names::SERVICE_ACCOUNT)
        .await?;
    match role {
        Some(role) if role.metadata.deletion_timestamp.is_some() => {
            Err(ApiError::transient(format!(
                "ClusterRole {} is being deleted",
                windlass_api::names::SERVICE_ACCOUNT
            )))
        }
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
async fn retry_on_any_error(
    attempt: impl AsyncFnMut() -> Result<(), ApiError>,
) -> Result<(), ApiError> {
    let until = clock::monotonic() + READY_TIMEOUT;
    wait::retry(until, Duration::from_millis(100), |_| true, attempt).await
}
