//! Identifies the cluster behind a kubeconfig, and checks that it may join under a name. This module only reads.

use k8s_openapi::api::core::v1::{Namespace, Secret};
use kube::api::{Api, ListParams};
use kube::config::Kubeconfig;
use kube::core::PartialObjectMeta;
use kube::{Client, ResourceExt};
use windlass_api::member::MemberCluster;
use windlass_api::names;
use windlass_api::pull::Work;
use windlass_api::registry::keys;
use windlass_api::work::AppliedWork;
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::{ApiError, Writer, clock, parse_stored_kubeconfig};
use windlass_frontend::kubernetes::{ApiErrorContext, update};
use windlass_frontend::{Failure, suggest};
use windlass_hub::members::status::Endpoint as Stored;
use windlass_member::claim::{self, Claim};
use windlass_member::credentials::{Endpoint, KUBECONFIG_KEY};
use windlass_plan::replaced::mark_replaced;
use windlass_plan::works::agent::DeliveryKind;

use super::{FIELD_MANAGER, endpoint};
use crate::fleet::hub_uid;

/// A cluster that has answered with an administrator's credentials.
#[derive(Clone)]
pub(crate) struct ConnectedCluster {
    pub member: Writer,
    pub endpoint: Endpoint,
    /// The UID of the cluster's `kube-system` namespace.
    pub uid: String,
}

impl ConnectedCluster {
    /// Reads the cluster's identity. `client` was made from `kubeconfig`.
    pub(crate) async fn identify(client: Client, kubeconfig: &Kubeconfig) -> Result<Self, Failure> {
        let member = Writer::new(client, FIELD_MANAGER);
        Ok(Self {
            endpoint: endpoint::from_kubeconfig(kubeconfig)?,
            uid: uid_of(&member).await?,
            member,
        })
    }
}

/// How a command reaches a member.
#[derive(Clone, Copy)]
pub(crate) enum MemberConnector<'a> {
    Files(&'a Files),
    Connected(&'a ConnectedCluster),
}

impl MemberConnector<'_> {
    async fn connect(self) -> Result<ConnectedCluster, Failure> {
        let kubeconfig = match self {
            Self::Files(files) => files.read()?,
            Self::Connected(connected) => return Ok(connected.clone()),
        };
        // This names the missing part of an incomplete kubeconfig.
        endpoint::from_kubeconfig(&kubeconfig)?;
        let client = windlass_frontend::connect(kubeconfig.clone()).await?;
        ConnectedCluster::identify(client, &kubeconfig).await
    }
}

/// A cluster that has passed the checks for its name.
pub(crate) struct JoinCandidate {
    pub member: Writer,
    pub endpoint: Endpoint,
    /// The UID of the cluster's `kube-system` namespace, which can't be recreated.
    pub uid: String,
    /// A description of the other cluster that currently has the name.
    pub replaces: Option<String>,
}

impl JoinCandidate {
    /// Connects to a cluster and checks its identity. `known`: the MemberCluster of that name, if it exists.
    pub(crate) async fn check(
        hub: &Writer,
        name: &str,
        known: Option<&MemberCluster>,
        access: MemberConnector<'_>,
        replace: bool,
    ) -> Result<Self, Failure> {
        let connected = access.connect().await?;
        let mut candidate = Self {
            uid: connected.uid,
            member: connected.member,
            endpoint: connected.endpoint,
            replaces: None,
        };
        candidate.refuse_the_hub(hub, name).await?;
        refuse_second_name(hub, name, &candidate.uid).await?;
        if let Some(known) = known {
            candidate.replaces = candidate.describe_mismatch(hub, known).await?;
        }
        candidate.refuse_replacement(name, replace)?;
        Ok(candidate)
    }

    /// Makes a MemberCluster stand for this cluster. Returns whether that has changed it.
    pub(crate) fn record_identity(&self, cluster: &mut MemberCluster) -> bool {
        let is_new = update::annotate(cluster, keys::CLUSTER_UID, &self.uid);
        if is_new && self.replaces.is_some() {
            mark_replaced(cluster, clock::precise_now());
        }
        is_new
    }

    /// Checks a cluster on which no agent for `known` is installed. If the hub knows no UID, AppliedWorks are the only
    /// evidence that this is the cluster from which an agent has reported.
    pub(super) async fn check_without_installed_agent(
        &mut self,
        hub: &Writer,
        known: &MemberCluster,
        replace: bool,
    ) -> Result<(), Failure> {
        let Some(kind) = DeliveryKind::reported_by(known) else {
            return Ok(());
        };
        if kind == DeliveryKind::Push || known_uid(known).is_some() {
            return Ok(());
        }
        let name = known.name_any();
        let namespace = names::member_namespace(&name);
        let applied: Api<AppliedWork> = Api::all(self.member.client().clone());
        let applied = match applied
            .list(&ListParams::default())
            .await
            .map_err(ApiError::from_kube)
        {
            Err(ApiError::NotFound(_)) => Vec::new(),
            listed => listed.context("reading the member's AppliedWorks")?.items,
        };
        if applied.iter().any(|it| it.spec.work_namespace == namespace) {
            return Ok(());
        }
        // KubeFleet's agent may run anywhere, and leaves no trace before its first Work.
        let works: Api<Work> = Api::namespaced(hub.client().clone(), &namespace);
        let works = works.list_metadata(&ListParams::default().limit(1)).await;
        if kind == DeliveryKind::WindlassAgent || !works.is_ok_and(|works| works.items.is_empty()) {
            self.replaces = Some("the one that has its agent".to_owned());
        }
        self.refuse_replacement(&name, replace)
    }

    fn refuse_replacement(&self, name: &str, replace: bool) -> Result<(), Failure> {
        match &self.replaces {
            Some(other) if !replace => Err(format!(
                "{name} is the name of another cluster: {other}. The member's kubeconfig leads to {}; nothing was \
                 changed. Check --member-kubeconfig and --member-context. To place everything that {name} has on \
                 this cluster instead, run this command again with --replace: the apps on the other cluster keep \
                 running, and get no more changes",
                describe_cluster(Some(&self.endpoint.server), Some(&self.uid))
            )
            .into()),
            _ => Ok(()),
        }
    }

    async fn refuse_the_hub(&self, hub: &Writer, name: &str) -> Result<(), Failure> {
        if hub_uid(hub).await? != self.uid {
            return Ok(());
        }
        Err(format!(
            "{name} can't be a member: {} is the hub's own cluster, where the hub would overwrite the objects that \
             it places; nothing was changed. Choose another cluster with --member-kubeconfig or --member-context",
            describe_cluster(Some(&self.endpoint.server), Some(&self.uid))
        )
        .into())
    }

    /// Describes the cluster that a MemberCluster refers to, if it is not the cluster that is joining.
    async fn describe_mismatch(
        &self,
        hub: &Writer,
        known: &MemberCluster,
    ) -> Result<Option<String>, Failure> {
        let recorded = known_uid(known);
        if recorded == Some(&self.uid) {
            return Ok(None);
        }
        let name = known.name_any();
        let server = stored_server(hub, &name).await?;
        // A MemberCluster that was created by hand has no UID. But the hub locks each cluster that it reaches.
        let is_same = recorded.is_none()
            && (server.as_ref().is_none_or(|s| *s == self.endpoint.server)
                || self.has_ownership_lock_for(&name).await?);
        Ok((!is_same).then(|| describe_cluster(server.as_ref(), recorded)))
    }

    async fn has_ownership_lock_for(&self, name: &str) -> Result<bool, Failure> {
        let work = self.member.get::<AppliedWork>(None, claim::NAME).await;
        let work = work.context("checking which hub manages the cluster")?;
        let ownership_lock = work.as_ref().and_then(Claim::of);
        Ok(ownership_lock.is_some_and(|ownership_lock| ownership_lock.cluster == name))
    }
}

/// The UID that `join` has recorded, or the hub from the first report of the Windlass agent.
fn known_uid(cluster: &MemberCluster) -> Option<&String> {
    cluster.annotations().get(keys::CLUSTER_UID)
}

/// Describes a cluster for messages.
fn describe_cluster(server: Option<&String>, uid: Option<&String>) -> String {
    let server = server.map_or("the one", String::as_str);
    match uid {
        Some(uid) => format!("{server} with UID {uid} of its namespace kube-system"),
        None => server.to_owned(),
    }
}

/// The server address in the hub's credentials for a cluster, if they are usable.
async fn stored_server(hub: &Writer, name: &str) -> Result<Option<String>, Failure> {
    let secret = stored_secret(hub, name).await?;
    let kubeconfig = secret.as_ref().and_then(stored_kubeconfig);
    let stored = kubeconfig.as_ref().and_then(Stored::of);
    Ok(stored.map(|stored| stored.server))
}

pub(crate) async fn stored_secret(hub: &Writer, name: &str) -> Result<Option<Secret>, Failure> {
    hub.get(Some(names::HUB_NAMESPACE), &names::credentials_secret(name))
        .await
        .context("reading the credentials on the hub")
}

pub(crate) fn stored_kubeconfig(secret: &Secret) -> Option<Kubeconfig> {
    parse_stored_kubeconfig(&secret.data.as_ref()?.get(KUBECONFIG_KEY)?.0).ok()
}

pub(crate) async fn uid_of(member: &Writer) -> Result<String, Failure> {
    let namespace: Option<Namespace> = member
        .get(None, "kube-system")
        .await
        .context("reading the member's namespace kube-system")?;
    namespace
        .and_then(|namespace| namespace.metadata.uid)
        .ok_or_else(|| "the member has no namespace kube-system".into())
}

/// Rejects a cluster that has joined under another name. The two names would undo each other's deliveries.
async fn refuse_second_name(hub: &Writer, name: &str, uid: &str) -> Result<(), Failure> {
    let clusters: Api<MemberCluster> = Api::all(hub.client().clone());
    let list = clusters.list_metadata(&ListParams::default()).await;
    let list = list
        .map_err(ApiError::from_kube)
        .context("reading the MemberClusters")?;
    let known = |cluster: &&PartialObjectMeta<MemberCluster>| {
        let annotation = cluster.annotations().get(keys::CLUSTER_UID);
        annotation.is_some_and(|known| known == uid) && cluster.name_any() != name
    };
    match list.items.iter().find(known) {
        Some(other) => Err(second_name_error(&other.name_any())),
        None => Ok(()),
    }
}

pub(super) fn second_name_error(other: &str) -> Failure {
    let flags = suggest::flags();
    format!("this cluster is already in the fleet as {other}; remove that first: windlass leave {other}{flags}").into()
}
