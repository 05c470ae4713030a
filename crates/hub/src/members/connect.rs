//! Connections to member clusters in push mode, with the credentials that the hub has stored.

use std::sync::Arc;

use k8s_openapi::api::core::v1::Secret;
use kube::{Client, ResourceExt};
use parking_lot::Mutex;
use windlass_api::registry::keys;
use windlass_api::{ObjectKey, names};
use windlass_cluster::providers::with_provider_auth;
use windlass_cluster::{ConnectOptions, connect, parse_stored_kubeconfig};
use windlass_member::lifetime::TokenLifetime;
use windlass_member::{Member, MemberOptions, credentials};
use windlass_status::digest::Digest;

use super::probe::CredentialProbeState;
use super::status::Endpoint;
use super::{Liveness, Members, PushConnection};

/// When a cluster was connected with its current credentials.
enum ConnectOutcome {
    Before,
    Now,
}

impl Members {
    /// Connects a cluster if its Secret is new or has changed. If the Secret can't be used, the connection from an
    /// earlier Secret ends, because only the stored credentials count, as after a restart.
    pub(super) async fn connect(&self, name: &str) -> Result<(), String> {
        match self.connect_by_secret(name).await {
            Ok(ConnectOutcome::Before) => {}
            Ok(ConnectOutcome::Now) => self.wake_dependents(name),
            Err(problem) => {
                self.disconnect(name);
                return Err(problem);
            }
        }
        Ok(())
    }

    /// Connects all clusters before the first reconcile, without waiting for any of them. Otherwise each binding and
    /// placement would be reconciled once without its clusters, and again with them.
    pub(crate) async fn connect_all(&self) {
        for cluster in self.world.clusters.list() {
            if cluster.is_push() && cluster.metadata.deletion_timestamp.is_none() {
                // The cluster's own reconcile reports a problem.
                drop(self.connect_by_secret(&cluster.name_any()).await);
            }
            // Other tasks, such as the renewal of the Lease, must not wait for the whole fleet.
            tokio::task::yield_now().await;
        }
    }

    async fn connect_by_secret(&self, name: &str) -> Result<ConnectOutcome, String> {
        let place = format!(
            "Secret {}/{}",
            names::HUB_NAMESPACE,
            names::credentials_secret(name)
        );
        let unusable = |why: &str| {
            format!("{place}: {why}; run windlass join {name} --member-context CONTEXT")
        };
        let secret = self.secret_of(name).ok_or_else(|| {
            format!("{place} with the cluster's credentials does not exist; run windlass join {name} --member-context CONTEXT")
        })?;
        let bytes = secret
            .data
            .as_ref()
            .and_then(|data| data.get(credentials::KUBECONFIG_KEY))
            .ok_or_else(|| unusable(&format!("it has no key {}", credentials::KUBECONFIG_KEY)))?;
        let cluster_uid = secret.annotations().get(keys::CLUSTER_UID);
        if self.has_cluster_uid_mismatch(name, cluster_uid) {
            return Err(format!(
                "{place} is for another cluster than the one in the annotation {} of MemberCluster {name}; run \
                 windlass join {name} --replace --member-context CONTEXT",
                keys::CLUSTER_UID
            ));
        }
        let provider = credentials::provider_name(&secret);
        let digest = match &provider {
            Some(provider) => Digest::of_bytes(&[provider.as_bytes(), &bytes.0].concat()),
            None => Digest::of_bytes(&bytes.0),
        };
        if self
            .connections
            .get(name)
            .is_some_and(|connection| connection.secret == digest)
        {
            return Ok(ConnectOutcome::Before);
        }
        let mut kubeconfig =
            parse_stored_kubeconfig(&bytes.0).map_err(|error| unusable(&error.to_string()))?;
        let endpoint = Endpoint::of(&kubeconfig);
        let tokens = provider.map(|it| {
            self.providers
                .replace_credentials(&it, name, &mut kubeconfig)
        });
        let tokens = tokens.transpose()?;
        let client = connect(kubeconfig, &ConnectOptions::new(name), &self.requests)
            .await
            .map_err(|error| unusable(&error.to_string()))?;
        let client = with_provider_auth(client, tokens.clone());
        // The liveness of a replaced cluster must not carry over to the new one.
        let old = self.connections.get(name);
        let is_same = old.is_some_and(|old| {
            old.cluster_uid.is_none() || old.cluster_uid.as_ref() == cluster_uid
        });
        let mut previous = self.disconnect(name).filter(|_| is_same);
        // A cluster that was locked out stays so until a probe shows otherwise, or it would fail over meanwhile.
        if let Some(previous) = previous
            .as_mut()
            .filter(|it| it.credentials == CredentialProbeState::Accepted)
        {
            previous.credentials = CredentialProbeState::Untested;
        }
        let lifetime = credentials::lifetime(&secret);
        let mut connection = self.new_connection(name, client, digest, lifetime, previous);
        (connection.endpoint, connection.tokens) = (endpoint, tokens);
        connection.cluster_uid = cluster_uid.cloned();
        let member = Arc::clone(&connection.member);
        self.connections.insert(name.to_owned(), connection);
        self.watch_first_list(name, member);
        Ok(ConnectOutcome::Now)
    }

    /// Whether the credentials belong to a different cluster than the MemberCluster does. `join --replace` changes
    /// both, and neither cluster must get what the labels of the other one select.
    pub(super) fn has_cluster_uid_mismatch(
        &self,
        name: &str,
        credentials_for: Option<&String>,
    ) -> bool {
        let cluster = self.world.cluster(name);
        let recorded = cluster
            .as_ref()
            .and_then(|cluster| cluster.annotations().get(keys::CLUSTER_UID));
        recorded
            .zip(credentials_for)
            .is_some_and(|(recorded, uid)| recorded != uid)
    }

    fn new_connection(
        &self,
        name: &str,
        client: Client,
        secret: Digest,
        lifetime: Option<TokenLifetime>,
        previous: Option<Liveness>,
    ) -> PushConnection {
        let wake = self
            .world
            .triggers
            .placed_object(name, &self.world.bindings);
        let member = Member::start(MemberOptions {
            cluster: name.to_owned(),
            client: client.clone(),
            gate: self.writer.gate().clone(),
            wake,
            concurrency: 8,
        });
        // The start of the process and each new connection enqueue all bindings of the cluster.
        member.expect_initial_syncs();
        if let Some(hub) = self.hub_identity(name) {
            member.act_for(hub);
        }
        let changed = self.world.triggers.properties_handler(name);
        PushConnection {
            collector: Arc::new(member.start_collector(changed)),
            member,
            client,
            secret,
            cluster_uid: None,
            lifetime,
            refusal: Arc::default(),
            endpoint: None,
            tokens: None,
            state: Arc::new(Mutex::new(previous.unwrap_or_else(Liveness::new))),
        }
    }

    /// Stops the connection and tasks of a cluster. Returns its liveness, which is kept when credentials change.
    pub(super) fn disconnect(&self, name: &str) -> Option<Liveness> {
        let (_, connection) = self.connections.remove(name)?;
        connection.member.stop();
        connection.collector.stop();
        let liveness = connection.state.lock().clone();
        Some(liveness)
    }

    pub(super) fn secret_of(&self, cluster: &str) -> Option<Arc<Secret>> {
        self.world.secrets.get(&ObjectKey::namespaced(
            names::HUB_NAMESPACE,
            names::credentials_secret(cluster),
        ))
    }
}
