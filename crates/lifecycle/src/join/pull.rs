//! Gives a cluster the Windlass agent: an account on the hub, and the agent's objects on the member. `join --pull` and
//! `migrate --to pull` use it.
//!
//! [`AgentInstaller::check`] only reads. The writes have this order, so the command can be run again after any of them:
//!
//! | step | why here |
//! |---|---|
//! | revoke the account of a replaced cluster | that cluster must not get what the new labels select |
//! | create or update the MemberCluster | from now on, `leave` removes everything on the hub |
//! | create the account and a token | |
//! | install the agent, or print its manifests | the agent waits while KubeFleet's agent runs |
//! | change the identity, and stop KubeFleet's agent | if the installation fails, that agent keeps working |

mod arrival;
mod hub_account;
mod hub_address;
pub(crate) mod installed;
mod kubefleet;
mod manifests;
mod preflight;

use std::path::PathBuf;

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::ServiceAccount;
use kube::ResourceExt;
use kube::core::ApiResource;
use serde_json::Value;
use windlass_api::labels;
use windlass_api::member::MemberCluster;
use windlass_api::names::{AGENT, AGENTS_NAMESPACE, HUB_NAMESPACE};
use windlass_api::registry::keys;
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::{Writer, clock};
use windlass_frontend::kubernetes::update;
use windlass_frontend::stdio::{self, print_line};
use windlass_frontend::{Failure, suggest};
use windlass_hub::members::pull::account;
use windlass_plan::replaced::mark_replaced;

use self::arrival::AgentJoinWaiter;
pub(crate) use self::arrival::read_pod_problem;
use self::hub_account::HubAccount;
use self::hub_address::HubAddress;
use self::installed::AgentOwner;
use self::kubefleet::KubeFleetAgents;
use self::manifests::AgentManifests;
use super::identity::{JoinCandidate, MemberConnector};
use super::ownership_lock::{JoinContext, Verbosity};
use super::{JoinOptions, apply, marks, register};
use crate::fleet;

/// The ServiceAccount that every namespace has. It can't be revoked, so no agent may use it.
pub const DEFAULT_ACCOUNT: &str = "default";
/// The hub's ServiceAccount in the shipped manifests.
const HUB_ACCOUNT: &str = "windlass";

/// How to install the agent.
#[derive(Clone)]
pub struct AgentInstallOptions {
    /// Print the member's manifests instead of applying them.
    pub print: bool,
    /// None means the image that the hub runs.
    pub image: Option<String>,
    pub image_pull_secret: Vec<String>,
    /// The URL at which the agent reaches the hub's API server.
    pub hub_server: Option<String>,
    /// A PEM file.
    pub hub_certificate_authority: Option<PathBuf>,
}

impl AgentInstallOptions {
    /// Prints a line. With `--print`, the standard output has only the manifests.
    pub(crate) fn printer(&self) -> fn(&str) {
        match self.print {
            true => stdio::print_line_to_stderr,
            false => print_line,
        }
    }
}

/// What the user has asked for.
pub(crate) struct AgentInstallRequest<'a> {
    pub hub: &'a Writer,
    pub hub_files: &'a Files,
    pub name: &'a str,
    /// The MemberCluster, if it exists.
    pub known: Option<&'a MemberCluster>,
    /// None with `--print`.
    pub member: Option<MemberConnector<'a>>,
    pub agent: &'a AgentInstallOptions,
    pub short_lived_token: Option<bool>,
    pub rights: &'a str,
    pub take_over: bool,
    pub replace: bool,
    pub verbosity: Verbosity,
}

impl AgentInstallRequest<'_> {
    /// Prints a line, even with `--quiet`.
    fn print(&self, line: &str) {
        self.agent.printer()(line);
    }

    fn report_step(&self, line: &str) {
        if self.verbosity != Verbosity::Quiet {
            self.print(line);
        }
    }
}

/// A member that has passed the checks.
pub(crate) struct CheckedMember {
    pub candidate: JoinCandidate,
    joining: JoinContext,
    earlier: Option<AgentOwner>,
    kubefleet: KubeFleetAgents,
}

/// An installation that has passed the checks.
pub(crate) struct AgentInstaller<'a> {
    request: AgentInstallRequest<'a>,
    /// None with `--print`.
    pub target: Option<CheckedMember>,
    address: HubAddress,
    hub_uid: String,
    /// The name of the hub's own ServiceAccount.
    hub_account: String,
    account: Option<ServiceAccount>,
    image: String,
    rules: Value,
}

impl<'a> AgentInstaller<'a> {
    /// Checks the user's rights and the cluster's identity.
    pub(crate) async fn check(request: AgentInstallRequest<'a>) -> Result<Self, Failure> {
        let (hub, name) = (request.hub, request.name);
        let rules = manifests::agent_cluster_rules(super::load_rbac_rules(request.rights)?);
        let candidate = match request.member {
            Some(member) => {
                Some(JoinCandidate::check(hub, name, request.known, member, request.replace).await?)
            }
            None => None,
        };
        let member = candidate.as_ref().map(|candidate| &candidate.member);
        preflight::check_permissions(&request, member, &rules).await?;
        let hub_uid = fleet::hub_uid(hub).await?;
        let account = hub_account::read(hub, name).await?;
        let address = HubAddress::resolve(request.agent, request.hub_files, account.as_ref())?;
        let target = match candidate {
            Some(candidate) => {
                Some(CheckedMember::check(&request, candidate, &hub_uid, &address).await?)
            }
            None => None,
        };
        let pod = hub_pod_template(hub).await;
        let text = |path| pod.pointer(path).and_then(Value::as_str).map(str::to_owned);
        let image = request.agent.image.clone().or_else(|| hub_image(&pod));
        let setup = Self {
            image: image.unwrap_or_else(|| default_image(&request)),
            hub_account: text("/serviceAccountName").unwrap_or_else(|| HUB_ACCOUNT.to_owned()),
            request,
            target,
            address,
            hub_uid,
            account,
            rules,
        };
        setup.refuse_shared_account()?;
        Ok(setup)
    }

    /// The UID of the member's namespace `kube-system`; none with `--print`.
    fn member_uid(&self) -> Option<&str> {
        Some(&self.target.as_ref()?.candidate.uid)
    }

    /// Without the flag, the choice of the last `join` stays.
    fn uses_short_lived_token(&self) -> bool {
        let earlier = self
            .account
            .as_ref()
            .is_some_and(hub_account::uses_short_lived_token);
        self.request.short_lived_token.unwrap_or(earlier)
    }

    /// Says how to revoke a permanent token that the agent may still need.
    pub(crate) async fn warn_of_permanent_token(&self) -> Result<(), Failure> {
        match self.uses_short_lived_token() {
            true => hub_account::warn_of_permanent_token(&self.request).await,
            false => Ok(()),
        }
    }

    /// Whether another cluster loses the name. With `--print`, only the user knows that.
    fn replaces_other_cluster(&self) -> bool {
        match &self.target {
            Some(target) => target.candidate.replaces.is_some(),
            None => self.request.replace,
        }
    }

    /// Rejects `--replace` if the other cluster would keep its access, because its account is not ours to delete.
    fn refuse_shared_account(&self) -> Result<(), Failure> {
        let is_foreign = |it: &ServiceAccount| !account::is_made_by_join(it);
        if !self.replaces_other_cluster() || !self.account.as_ref().is_some_and(is_foreign) {
            return Ok(());
        }
        let name = self.request.name;
        Err(format!(
            "the replaced cluster would keep its access to the hub, because it has tokens of ServiceAccount \
             {AGENTS_NAMESPACE}/{name}, which Windlass did not create; nothing was changed. Revoke them first: kubectl \
             delete serviceaccount {name} -n {AGENTS_NAMESPACE}{}",
            suggest::flags()
        )
        .into())
    }

    /// Deletes the account if another cluster has its tokens.
    pub(crate) async fn revoke_other_cluster(&mut self) -> Result<(), Failure> {
        let Some(live) = self.account.as_ref() else {
            return Ok(());
        };
        let is_another = match (live.annotations().get(keys::CLUSTER_UID), self.member_uid()) {
            (Some(recorded), Some(uid)) => recorded != uid,
            (None, Some(_)) => self.replaces_other_cluster() || self.request.known.is_none(),
            (_, None) => self.replaces_other_cluster(),
        };
        if is_another && account::is_made_by_join(live) {
            hub_account::revoke(self.request.hub, live).await?;
            self.account = None;
        }
        Ok(())
    }

    /// Records in a MemberCluster which cluster it is.
    pub(crate) fn record_cluster_identity(&self, cluster: &mut MemberCluster) {
        match &self.target {
            Some(target) => {
                target.candidate.record_identity(cluster);
                cluster.annotations_mut().remove(keys::REPLACED_CLUSTER_UID);
            }
            None if self.replaces_other_cluster() => {
                mark_replaced(cluster, clock::precise_now());
                if let Some(old) = cluster.annotations_mut().remove(keys::CLUSTER_UID) {
                    update::annotate(cluster, keys::REPLACED_CLUSTER_UID, &old);
                }
            }
            None => {}
        }
    }

    /// Creates the account, and installs the agent or prints its manifests.
    pub(crate) async fn install(&self) -> Result<AgentJoinWaiter, Failure> {
        let AgentInstallRequest { hub, name, .. } = self.request;
        let wanted = HubAccount {
            name,
            cluster_uid: self.member_uid(),
            address: &self.address,
            hub_account: &self.hub_account,
            is_short_lived: self.uses_short_lived_token(),
        };
        let token = wanted
            .ensure_and_issue_token(&self.request, self.account.as_ref())
            .await?;
        let kubeconfig = self.address.kubeconfig(name, &token);
        self.address
            .test_kubeconfig(&self.request, &kubeconfig)
            .await?;
        wanted.record_address(hub, self.account.as_ref()).await?;
        let is_new = self.account.is_none()
            || (self.target.as_ref()).is_some_and(|target| target.earlier.is_none());
        let arrival = AgentJoinWaiter::prepare(hub, name, is_new).await?;
        if self.request.verbosity == Verbosity::Rights {
            let rules = windlass_files::yaml::write_typed(&self.rules)?;
            self.request.print(&format!(
                "{name}: rights of the agent on this cluster:\n{}",
                rules.trim_end()
            ));
        }
        let agent = AgentManifests {
            record: AgentOwner {
                cluster: name.to_owned(),
                hub_uid: self.hub_uid.clone(),
                hub_server: self.address.endpoint.server.clone(),
            },
            kubeconfig: &kubeconfig,
            rules: &self.rules,
            image: &self.image,
            pull_secrets: &self.request.agent.image_pull_secret,
        };
        match &self.target {
            Some(target) => target.install(&self.request, &agent).await?,
            None => self.print_manifests(&agent)?,
        }
        Ok(arrival)
    }

    fn print_manifests(&self, agent: &AgentManifests<'_>) -> Result<(), Failure> {
        let mut text = String::new();
        for object in agent.objects()?.iter().chain(&manifests::guard_policy()) {
            text.push_str("---\n");
            text.push_str(&windlass_files::yaml::write(object)?);
        }
        stdio::print(&text)?;
        self.request.print(&format!(
            "warning: Secret {HUB_NAMESPACE}/{AGENT} in these manifests contains a token that can read everything \
             that is placed on {}; encrypt it before you store it",
            self.request.name
        ));
        Ok(())
    }

    /// Stops KubeFleet's agent. With `--print`, says how to do that.
    pub(crate) async fn stop_kubefleet_agent(&self) -> Result<(), Failure> {
        let Some(target) = &self.target else {
            kubefleet::print_stop_instructions(&self.request);
            return Ok(());
        };
        let member = &target.candidate.member;
        target.kubefleet.stop(&self.request, member).await
    }
}

impl CheckedMember {
    async fn check(
        request: &AgentInstallRequest<'_>,
        mut candidate: JoinCandidate,
        hub_uid: &str,
        address: &HubAddress,
    ) -> Result<Self, Failure> {
        let AgentInstallRequest { hub, name, .. } = *request;
        let joining = JoinContext::of(hub, request.hub_files, name, request.take_over).await?;
        super::wait_until_joinable(&candidate.member, &joining).await?;
        let earlier = AgentOwner::read(&candidate.member).await?;
        if let Some(record) = &earlier {
            // A rebuilt hub has a new UID, but the agent already connects to it.
            let is_ours = record.hub_uid == hub_uid || record.hub_server == address.endpoint.server;
            record
                .refuse_other_owner(hub, name, is_ours, request.take_over)
                .await?;
            if record.cluster == name && !request.take_over {
                address.refuse_silent_change(name, &record.hub_server)?;
            }
        }
        let kubefleet = KubeFleetAgents::find(&candidate.member).await?;
        kubefleet.refuse_other_owner(request).await?;
        let has_agent =
            earlier.as_ref().is_some_and(|it| it.cluster == name) || kubefleet.has_agent_for(name);
        if let Some(known) = request.known.filter(|_| !has_agent) {
            candidate
                .check_without_installed_agent(hub, known, request.replace)
                .await?;
        }
        Ok(Self {
            candidate,
            joining,
            earlier,
            kubefleet,
        })
    }

    async fn install(
        &self,
        request: &AgentInstallRequest<'_>,
        agent: &AgentManifests<'_>,
    ) -> Result<(), Failure> {
        let (member, name) = (&self.candidate.member, request.name);
        let mut role = String::new();
        for object in agent.objects()? {
            let is_role = object["kind"] == "ClusterRole";
            // Two hubs must never deliver at once.
            if object["kind"] == "Deployment" {
                self.joining
                    .lock_out_other_hub(request.hub, member, &role)
                    .await?;
            }
            let applied = apply(member, object).await?;
            if is_role {
                role = applied.uid().unwrap_or_default();
            }
        }
        super::apply_guard_policy(member, manifests::guard_policy()).await;
        request.report_step(&format!(
            "{name}: the CRD AppliedWork and Deployment {HUB_NAMESPACE}/{AGENT} are in place, with image {}",
            agent.image
        ));
        Ok(())
    }
}

/// Describes the hub that a member's agent works for, if that may be another one than the hub with this UID.
pub(super) async fn describe_other_hub(
    member: &Writer,
    hub_uid: &str,
) -> Result<Option<String>, Failure> {
    if let Some(record) = AgentOwner::read(member).await? {
        return Ok(
            (record.hub_uid != hub_uid).then(|| format!("another hub, {}", record.hub_server))
        );
    }
    let agents = KubeFleetAgents::find(member).await?;
    Ok(agents
        .is_any_running()
        .then(|| "the hub that KubeFleet's agent there connects to".to_owned()))
}

/// The Pod template of the hub; null if the hub has no Deployment that the user may read.
async fn hub_pod_template(hub: &Writer) -> Value {
    let kind = ApiResource::erase::<Deployment>(&());
    let found = hub.get_dyn(&kind, Some(HUB_NAMESPACE), windlass_hub::FIELD_MANAGER);
    let deployment = found.await.ok().flatten();
    deployment.map_or(Value::Null, |it| {
        it.data["spec"]["template"]["spec"].clone()
    })
}

fn hub_image(pod: &Value) -> Option<String> {
    let mut containers = pod["containers"].as_array()?.iter();
    let hub = containers.find(|container| container["name"] == "hub")?;
    hub["image"].as_str().map(str::to_owned)
}

/// The chart's default image.
fn default_image(request: &AgentInstallRequest<'_>) -> String {
    let image = concat!("windlass:", env!("CARGO_PKG_VERSION"));
    request.print(&format!(
        "warning: Deployment {HUB_NAMESPACE}/{} can't be read on the hub, so the agent gets the image {image}; to \
         choose another one, add --image",
        windlass_hub::FIELD_MANAGER
    ));
    image.to_owned()
}

/// Runs `join --pull`.
pub(super) async fn join(
    options: &JoinOptions,
    request: AgentInstallRequest<'_>,
) -> Result<(), Failure> {
    let AgentInstallRequest {
        hub, name, known, ..
    } = request;
    known.map_or(Ok(()), refuse_push_mode_cluster)?;
    let mut setup = AgentInstaller::check(request).await?;
    let former = register::read_former_labels(hub, options, known, setup.member_uid()).await?;
    let identity = account::identity(name);
    let is_takeover = known.is_some_and(|known| !account::is_identity_of(known));
    setup.revoke_other_cluster().await?;
    let edit = |cluster: &mut MemberCluster| {
        setup.record_cluster_identity(cluster);
        if !is_takeover || setup.replaces_other_cluster() {
            cluster.spec.identity = identity.clone();
        }
        let period = &mut cluster.spec.heartbeat_period_seconds;
        *period = options.heartbeat_period_seconds.or(*period);
    };
    register::register_agent(hub, options, former.as_ref(), edit).await?;
    if let Some(former) = former {
        setup
            .request
            .report_step(&marks::restored_labels_message(name, &former));
    }
    let arrival = setup.install().await;
    let arrival =
        arrival.map_err(|failure| unfinished_install_error(name, known.is_none(), &failure))?;
    if is_takeover {
        let edit = |it: &mut MemberCluster| {
            std::mem::replace(&mut it.spec.identity, identity.clone()) != identity
        };
        fleet::edit_cluster(hub, name, edit).await?;
    }
    if let Some(earlier) = known.filter(|_| is_takeover).map(|it| &it.spec.identity) {
        setup.request.print(&format!(
            "warning: {} {} no longer has access to the hub, so {name} gets no changes until the Windlass agent runs",
            earlier.kind, earlier.name
        ));
    }
    setup.stop_kubefleet_agent().await?;
    if setup.replaces_other_cluster() && known.is_some() {
        setup
            .request
            .print(&installed::replaced_cluster_warning(name));
    }
    let Some(target) = setup.target.as_ref().filter(|_| !options.no_wait) else {
        setup.request.report_step(&format!(
            "hub: MemberCluster {name} is in place; it joins when its agent runs. Watch it with: kubectl get \
             membercluster {name}{}",
            suggest::flags()
        ));
        return setup.warn_of_permanent_token().await;
    };
    let (member, had_agent) = (&target.candidate.member, target.earlier.is_some());
    let server = &setup.address.endpoint.server;
    arrival
        .wait(&setup.request, member, had_agent, server, options.timeout)
        .await?;
    if setup.uses_short_lived_token() {
        hub_account::revoke_permanent_token(&setup.request).await?;
    }
    Ok(())
}

/// Rejects a cluster in push mode, so that `join` never changes the mode by accident.
fn refuse_push_mode_cluster(cluster: &MemberCluster) -> Result<(), Failure> {
    let target = cluster.annotations().get(keys::MIGRATE_TO);
    let state = if cluster.is_push() {
        "is already in the fleet, and the hub delivers to it"
    } else if target.is_some_and(|mode| mode == labels::DELIVERY_PUSH) {
        "is changing to push mode"
    } else {
        return Ok(());
    };
    let (name, flags) = (cluster.name_any(), suggest::flags());
    Err(format!(
        "{name} {state}; to let an agent deliver instead: windlass migrate {name} --to pull --member-context \
         CONTEXT{flags}"
    )
    .into())
}

/// Adds the next steps to the failure of an installation.
fn unfinished_install_error(name: &str, is_new: bool, failure: &Failure) -> Failure {
    if !is_new {
        return failure.to_string().into();
    }
    format!(
        "{failure}\nMemberCluster {name} stays on the hub. Run this command again, or give up with: windlass leave \
         {name} --member-context CONTEXT{}",
        suggest::flags()
    )
    .into()
}
