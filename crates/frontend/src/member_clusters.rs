//! Connects to member clusters with the user's own credentials, or with those that the hub has stored.

use std::sync::Arc;

use k8s_openapi::api::core::v1::Secret;
use kube::config::Kubeconfig;
use kube::{Api, Client, ResourceExt};
use prometheus::Registry;
use windlass_api::gitops::LASTING_FLAG;
use windlass_api::member::MemberCluster;
use windlass_api::registry::keys;
use windlass_api::{names, text};
use windlass_cluster::cache::once;
use windlass_cluster::client::retrying;
use windlass_cluster::kubeconfig::server;
use windlass_cluster::{
    ApiError, ConnectOptions, RequestCounter, Unreadable, connect, parse_stored_kubeconfig,
};
use windlass_hub::members::claims::is_the_hub;
use windlass_member::claim::Elsewhere;
use windlass_member::credentials::{self, KUBECONFIG_KEY};
use windlass_plan::works::agent::DeliveryKind;

use crate::kubernetes::ApiErrorContext;
use crate::member_credentials::{Credentials, MemberIdentity, flag_for};
use crate::{Failure, api_failure, suggest};

/// How many clusters a message names.
const NAMED: usize = 5;
const CHECK_FLAGS: &str = "check --member-kubeconfig and --member-context";

/// The member clusters of a hub.
pub struct Members {
    hub: Client,
    /// Every member cluster, by name.
    pub clusters: Vec<Arc<MemberCluster>>,
    /// The member clusters that can't be read.
    pub unreadable: Vec<Unreadable>,
    requests: RequestCounter,
    own: Credentials,
}

/// How a client for a member may be used.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Use {
    /// The client rejects writes.
    Read,
    /// The client can also write.
    Write,
}

impl Members {
    /// Lists the member clusters.
    ///
    /// # Errors
    /// When they can't be listed.
    pub async fn of(hub: &Client) -> Result<Self, Failure> {
        let found = once::list::<MemberCluster>(&Api::all(hub.clone()), None)
            .await
            .context("reading the member clusters")?;
        Ok(Self {
            unreadable: found.unreadable,
            ..Self::new(hub, found.objects.into_iter().map(Arc::new).collect())?
        })
    }

    /// Like [`Self::of`], for a caller that has already listed the member clusters.
    pub fn new(hub: &Client, mut clusters: Vec<Arc<MemberCluster>>) -> Result<Self, Failure> {
        clusters.sort_by_cached_key(|cluster| text::natural(&cluster.name_any()));
        Ok(Self {
            hub: hub.clone(),
            clusters,
            unreadable: Vec::new(),
            requests: RequestCounter::new(&Registry::new())?,
            own: Credentials::default(),
        })
    }

    /// Uses the user's credentials for the clusters that they are for, instead of the hub's.
    ///
    /// # Errors
    /// The credentials are for one cluster without a name, and don't lead to a member.
    pub async fn with(self, own: Credentials) -> Result<Self, Failure> {
        let Some(kubeconfig) = own.unassigned_kubeconfig() else {
            return Ok(Self { own, ..self });
        };
        let is_known =
            |identity: &MemberIdentity| self.clusters.iter().any(|it| identity.matches_cluster(it));
        let (_, identity) = self
            .connect_and_identify("member", kubeconfig, Use::Read, &is_known)
            .await?;
        let cluster = self.clusters.iter().find(|it| identity.matches_cluster(it));
        let cluster = cluster.ok_or_else(|| {
            let server = server(kubeconfig).unwrap_or_default();
            format!("the hub does not recognize {server} as one of its members; {CHECK_FLAGS}")
        })?;
        let own = Credentials::one(Some(&cluster.name_any()), kubeconfig.clone());
        Ok(Self { own, ..self })
    }

    /// Finds a member cluster by name.
    pub fn get(&self, name: &str) -> Option<&Arc<MemberCluster>> {
        self.clusters
            .iter()
            .find(|cluster| cluster.name_any() == name)
    }

    /// Finds a member cluster by name, or returns why it is not available.
    pub fn require(&self, name: &str) -> Result<&Arc<MemberCluster>, String> {
        self.get(name).ok_or_else(|| {
            let unreadable = self
                .unreadable
                .iter()
                .find(|cluster| cluster.key.name == name);
            unreadable.map_or_else(|| no_cluster(name), ToString::to_string)
        })
    }

    /// A client for the hub.
    pub fn hub(&self) -> &Client {
        &self.hub
    }

    /// Whether an agent delivers to the named cluster.
    pub fn has_agent(&self, name: &str) -> bool {
        self.get(name).is_some_and(|cluster| !cluster.is_push())
    }

    /// Whether the Windlass agent delivers to the named cluster.
    pub fn has_windlass_agent(&self, name: &str) -> bool {
        let kind = self.get(name).map(|it| DeliveryKind::of(it));
        kind == Some(DeliveryKind::WindlassAgent)
    }

    /// Whether the user has given credentials for the named cluster.
    pub fn has_own_credentials(&self, name: &str) -> bool {
        matches!(self.own.kubeconfig_for(name), Some(Ok(_)))
    }

    /// Whether the named cluster has an agent, and the user has given no credentials for it.
    pub fn lacks_credentials(&self, name: &str) -> bool {
        self.has_agent(name) && !self.has_own_credentials(name)
    }

    /// Says why these clusters can't be read, and how to repeat `command` with credentials for them.
    pub fn ask_for_credentials(&self, clusters: &[&str], command: &str) -> String {
        let contexts = text::agree(
            clusters.len(),
            "",
            ", if your contexts are named like the clusters",
        );
        format!(
            "{}; to use your own credentials{contexts}: {command}{}",
            self.no_credentials_message(clusters),
            flag_for(clusters.len())
        )
    }

    fn no_credentials_message(&self, clusters: &[&str]) -> String {
        let why = match clusters {
            [name] => format!("cluster {name} has an agent, so the hub has no credentials for it"),
            _ => format!(
                "clusters {} have agents, so the hub has no credentials for them",
                text::some_of(clusters, NAMED)
            ),
        };
        match clusters
            .first()
            .and_then(|name| self.own.kubeconfig_for(name)?.err())
        {
            Some(missing) => format!("{why}, and {missing}"),
            None => why,
        }
    }

    /// A client for a member, with the user's own credentials, or else with those that the hub has stored.
    ///
    /// # Errors
    /// A message that says why the cluster or its credentials can't be used.
    pub async fn connect(&self, name: &str, to: Use) -> Result<Client, String> {
        let cluster = self.require(name)?;
        if to == Use::Write && is_the_hub(cluster) {
            return Err(Elsewhere::the_hub(name).message);
        }
        match self.own.kubeconfig_for(name) {
            Some(Ok(kubeconfig)) => Box::pin(self.connect_as_user(cluster, &kubeconfig, to)).await,
            _ if cluster.is_push() => self.connect_as_hub(name, to).await,
            _ => Err(self.no_credentials_message(&[name])),
        }
    }

    /// Connects with the user's credentials, and checks that they lead to the cluster.
    async fn connect_as_user(
        &self,
        cluster: &MemberCluster,
        kubeconfig: &Kubeconfig,
        to: Use,
    ) -> Result<Client, String> {
        let is_decided = |identity: &MemberIdentity| identity.has_uid_of(cluster).is_some();
        let name = cluster.name_any();
        let (client, identity) = self
            .connect_and_identify(&name, kubeconfig, to, &is_decided)
            .await?;
        if identity.has_uid_of(cluster) == Some(true) {
            return Ok(client);
        }
        let server = server(kubeconfig).unwrap_or_default();
        let hub = MemberIdentity::read(&self.hub)
            .await
            .unwrap_or_default()
            .uid;
        if let Some(other) = identity.describe_mismatch(cluster, &self.clusters, hub.as_deref()) {
            let wrong = format!(
                "your credentials for cluster {name} lead to {server}, which is {other}; {CHECK_FLAGS}"
            );
            // KubeFleet's agent records no UID, and commands only compare such a cluster.
            if is_decided(&identity) || DeliveryKind::of(cluster) != DeliveryKind::KubeFleetAgent {
                return Err(wrong);
            }
            eprintln!("windlass: warning: {wrong}");
        }
        match to {
            Use::Read => Ok(client),
            // A cluster of another fleet may have the same name, and all its apps would look like orphans.
            Use::Write => Err(unverified_cluster_message(
                &name,
                &server,
                identity.uid.as_deref(),
            )),
        }
    }

    /// Connects with the user's credentials, and reads the cluster's identity until it is enough.
    async fn connect_and_identify(
        &self,
        target: &str,
        kubeconfig: &Kubeconfig,
        to: Use,
        is_enough: &(dyn Fn(&MemberIdentity) -> bool + Sync),
    ) -> Result<(Client, MemberIdentity), String> {
        let client = connect(kubeconfig, &connect_options(target, to), &self.requests).await;
        let client = retrying(client.map_err(|error| format!("{error}; {CHECK_FLAGS}"))?);
        let failed = |error: ApiError| {
            let server = server(kubeconfig).unwrap_or_default();
            let doing = format!("connecting to {server} with your credentials");
            api_failure(&doing, &error).to_string()
        };
        let mut identity = MemberIdentity::read(&client).await.map_err(failed)?;
        if !is_enough(&identity) {
            identity.read_applied_works(&client).await.map_err(failed)?;
        }
        Ok((client, identity))
    }

    async fn connect_as_hub(&self, name: &str, to: Use) -> Result<Client, String> {
        let secret = names::credentials_secret(name);
        let place = format!("Secret {}/{secret}", names::HUB_NAMESPACE);
        let api: Api<Secret> = Api::namespaced(self.hub.clone(), names::HUB_NAMESPACE);
        let found = api.get_opt(&secret).await.map_err(ApiError::from_kube);
        let found = found.map_err(|error| {
            format!(
                "reading {place} with the hub's credentials for cluster {name} failed: {}",
                error.message()
            )
        })?;
        let unusable = |why: &str| {
            format!("{place}: {why}; run windlass join {name} --member-context CONTEXT")
        };
        let secret = found.ok_or_else(|| unusable("it does not exist"))?;
        if let Some(provider) = credentials::provider_name(&secret) {
            return Err(format!(
                "only the hub gets tokens for cluster {name} from credential provider {provider}; to use your own \
                 credentials, add{}",
                flag_for(1)
            ));
        }
        let bytes = secret
            .data
            .as_ref()
            .and_then(|data| data.get(KUBECONFIG_KEY))
            .ok_or_else(|| unusable(&format!("it has no key {KUBECONFIG_KEY}")))?;
        let kubeconfig =
            parse_stored_kubeconfig(&bytes.0).map_err(|error| unusable(&error.to_string()))?;
        let client = connect(kubeconfig, &connect_options(name, to), &self.requests).await;
        client.map_err(|error| unusable(&error.to_string()))
    }
}

fn connect_options(target: &str, to: Use) -> ConnectOptions {
    match to {
        Use::Read => ConnectOptions::new(target).reading(),
        Use::Write => ConnectOptions::new(target),
    }
}

/// Says why a command does not write to a cluster whose UID it can't compare.
fn unverified_cluster_message(name: &str, server: &str, uid: Option<&str>) -> String {
    let why = match uid {
        Some(uid) => format!(
            "the hub has no record of that cluster's UID. If it is the right cluster, record the UID, and run this \
             command again: kubectl annotate membercluster {name} {}={uid}{} {LASTING_FLAG}",
            keys::CLUSTER_UID,
            suggest::flags()
        ),
        None => "your credentials may not read its namespace kube-system".to_owned(),
    };
    format!("nothing was changed, because nothing proves that {server} is cluster {name}: {why}")
}

/// The error message for an unknown cluster name.
pub fn no_cluster(name: &str) -> String {
    format!("there is no member cluster {name}")
}

/// The message for a failed request to a member cluster.
pub fn unanswered(cluster: &str, error: &ApiError) -> String {
    let hint = match error {
        ApiError::Unauthorized(_) => {
            format!(
                "; the cluster rejected the hub's credentials: run windlass join {cluster} --member-context CONTEXT"
            )
        }
        _ => String::new(),
    };
    format!(
        "the request to cluster {cluster} failed: {}{hint}",
        error.message()
    )
}
