//! Maintains ClusterProfiles if their CRD is installed. The CRD can be added or removed while the hub runs.

use std::sync::Arc;
use std::time::Duration;

use dashmap::DashMap;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::core::PartialObjectMeta;
use kube::runtime::watcher;
use kube::{Api, ResourceExt};
use parking_lot::Mutex;
use tokio::task::JoinHandle;
use windlass_api::member::MemberCluster;
use windlass_api::names::{HUB_NAMESPACE, credentials_secret};
use windlass_api::profile::{CLUSTER_PROFILE_CRD, ClusterProfile};
use windlass_api::{ObjectKey, finalizers, labels};
use windlass_cluster::kubeconfig::{current_cluster, parse_stored_kubeconfig};
use windlass_cluster::{ApiError, Cache, Change, Writer, clock};
use windlass_member::credentials;
use windlass_status::digest::Digest;

use super::{Members, profile};
use crate::caches::unindexed_options;
use crate::world::World;

/// How often the hub retries to write a profile.
const RETRY: Duration = Duration::from_secs(15);

type Crd = PartialObjectMeta<CustomResourceDefinition>;

/// Keeps the ClusterProfile of each member up to date. Clones share their state.
#[derive(Clone)]
pub(crate) struct Profiles {
    world: World,
    writer: Writer,
    /// The watch of ClusterProfiles, which exists while their CRD is installed.
    watch: Arc<Mutex<Option<ProfileWatch>>>,
    /// The watch of the ClusterProfile CRD, or `None` if profiles are turned off.
    crds: Option<Cache<Crd>>,
    /// What was last sent for a cluster, and the resulting resourceVersion. An older CRD drops unknown fields, and
    /// the hub must not send them again forever.
    sent: Arc<DashMap<String, (Digest, Option<String>)>>,
}

struct ProfileWatch {
    profiles: Cache<ClusterProfile>,
    notifier: JoinHandle<()>,
}

impl Profiles {
    /// Starts to watch whether the CRD is installed, if profiles are turned on.
    #[must_use]
    pub(crate) fn start(world: World, writer: Writer, wanted: bool) -> Self {
        let watch: Arc<Mutex<Option<ProfileWatch>>> = Arc::default();
        let crds = wanted.then(|| watch_crd(&world, &writer, &watch));
        Self {
            world,
            writer,
            watch,
            crds,
            sent: Arc::default(),
        }
    }

    /// Updates the profile of a cluster. Returns when to retry after a failure. `silent`: the cluster sends no
    /// heartbeats. Errors are only logged, because a profile must not block its cluster.
    pub(crate) async fn sync(&self, name: &str, silent: bool) -> Option<Duration> {
        let cluster = self.world.cluster(name);
        let Some(profiles) = self
            .watch
            .lock()
            .as_ref()
            .map(|watch| watch.profiles.clone())
        else {
            // If the CRD was deleted, its profiles are gone, too, so don't wait for them.
            let gone = self.crds.as_ref().is_none_or(Cache::is_synced);
            return match cluster
                .filter(|cluster| gone && cluster.metadata.deletion_timestamp.is_some())
            {
                Some(cluster) => {
                    retry_delay_on_error(self.remove_profile_finalizer(&cluster).await)
                }
                None => None,
            };
        };
        if !profiles.is_synced() || !self.writer.gate().is_open() {
            return None;
        }
        let live = profiles.get(&ObjectKey::namespaced(HUB_NAMESPACE, name));
        let Some(cluster) = cluster.filter(|cluster| cluster.metadata.deletion_timestamp.is_none())
        else {
            self.sent.remove(name);
            return retry_delay_on_error(self.remove(name, live.as_deref(), &profiles).await);
        };
        let written = self.write(&cluster, live.as_deref(), silent, &profiles);
        retry_delay_on_error(written.await)
    }

    async fn write(
        &self,
        cluster: &MemberCluster,
        live: Option<&ClusterProfile>,
        silent: bool,
        profiles: &Cache<ClusterProfile>,
    ) -> Result<(), ApiError> {
        if live.is_some_and(|live| !profile::is_ours(live))
            || live.is_none() && !profile::is_wanted(cluster)
        {
            return Ok(());
        }
        let live = match (profile::desired(cluster, live), live) {
            (Some(next), None) => self.writer.create(&next).await?,
            (Some(next), Some(_)) => self.writer.replace(&next).await?,
            (None, Some(live)) => live.clone(),
            (None, None) => return Ok(()),
        };
        profiles.observe(live.clone());
        let route = self.access_route(cluster);
        let status = profile::desired_status(cluster, &live, route.as_ref(), silent, clock::now());
        let Some(status) = status else {
            return Ok(());
        };
        let digest = Digest::of_bytes(&serde_json::to_vec(&status).unwrap_or_default());
        let name = cluster.name_any();
        let known = self.sent.get(&name).map(|sent| sent.clone());
        if known == Some((digest, live.resource_version())) {
            return Ok(());
        }
        let _own = self.world.queues.own.begin_write(&live, &status);
        let next = ClusterProfile {
            status: Some(status),
            ..live
        };
        let live = self.writer.replace_status(&next).await?;
        self.sent.insert(name, (digest, live.resource_version()));
        profiles.observe(live);
        Ok(())
    }

    fn access_route(&self, cluster: &MemberCluster) -> Option<profile::ClusterAccessRoute> {
        let key = ObjectKey::namespaced(HUB_NAMESPACE, credentials_secret(&cluster.name_any()));
        let secret = self.world.secrets.get(&key).filter(|_| cluster.is_push())?;
        let bytes = secret.data.as_ref()?.get(credentials::KUBECONFIG_KEY)?;
        Some(profile::ClusterAccessRoute {
            cluster: current_cluster(&parse_stored_kubeconfig(&bytes.0).ok()?)?.clone(),
            provider: credentials::provider_name(&secret),
        })
    }

    async fn remove(
        &self,
        name: &str,
        live: Option<&ClusterProfile>,
        profiles: &Cache<ClusterProfile>,
    ) -> Result<(), ApiError> {
        if let Some(live) =
            live.filter(|live| profile::is_ours(live) && live.metadata.deletion_timestamp.is_none())
        {
            self.writer.delete(live).await?;
            profiles.observe_deleted(live);
        }
        match self.world.cluster(name) {
            Some(cluster) => self.remove_profile_finalizer(&cluster).await,
            None => Ok(()),
        }
    }

    /// Removes the finalizer with which another implementation waits for the deletion of the profile.
    async fn remove_profile_finalizer(&self, cluster: &MemberCluster) -> Result<(), ApiError> {
        if !finalizers::has(cluster, labels::PROFILE_FINALIZER) || !self.writer.gate().is_open() {
            return Ok(());
        }
        let its = [labels::PROFILE_FINALIZER];
        if let Some(live) = self.writer.remove_finalizers(cluster, &its).await? {
            self.world.clusters.observe(live);
        }
        Ok(())
    }
}

impl Members {
    /// Updates the profile of a cluster. Returns when to retry after a failure.
    pub(super) async fn sync_profile(&self, name: &str) -> Option<Duration> {
        self.profiles.sync(name, self.is_unreachable(name)).await
    }

    pub(super) fn is_leaving(&self, name: &str) -> bool {
        let cluster = self.world.cluster(name);
        cluster.is_some_and(|cluster| cluster.metadata.deletion_timestamp.is_some())
    }
}

impl ProfileWatch {
    fn start(world: &World, client: kube::Client) -> Self {
        let options = unindexed_options(world.triggers.profile());
        let api = Api::namespaced(client, HUB_NAMESPACE);
        let profiles = Cache::start("cluster profiles", api, watcher::Config::default(), options);
        let (listed, world) = (profiles.clone(), world.clone());
        let notifier = clock::spawn("cluster profiles", async move {
            listed.wait_synced().await;
            for cluster in world.clusters.list() {
                world.queues.clusters.add(cluster.name_any());
            }
        });
        Self { profiles, notifier }
    }

    fn stop(self) {
        self.profiles.stop();
        self.notifier.abort();
    }
}

/// Watches whether the CRD exists, and its objects while it does.
fn watch_crd(
    world: &World,
    writer: &Writer,
    watch: &Arc<Mutex<Option<ProfileWatch>>>,
) -> Cache<Crd> {
    let (shared, around, client) = (Arc::clone(watch), world.clone(), writer.client().clone());
    let on_change = Arc::new(move |change: &Change<Crd>| {
        let mut watch = shared.lock();
        match (&change.new, watch.is_some()) {
            (Some(_), false) => {
                tracing::info!("ClusterProfile is installed; the hub creates one for each member");
                *watch = Some(ProfileWatch::start(&around, client.clone()));
            }
            (None, true) => {
                tracing::info!("ClusterProfile is no longer installed");
                if let Some(watch) = watch.take() {
                    watch.stop();
                }
            }
            _ => {}
        }
    });
    let only = watcher::Config::default().fields(&format!("metadata.name={CLUSTER_PROFILE_CRD}"));
    let options = unindexed_options(on_change);
    let crds = Cache::start(
        "cluster profile CRD",
        Api::all(writer.client().clone()),
        only,
        options,
    );
    let installed = crds.clone();
    clock::spawn("cluster profiles", async move {
        installed.wait_synced().await;
        if installed.is_empty() {
            tracing::info!(
                "ClusterProfile ({CLUSTER_PROFILE_CRD}) is not installed; the hub creates none until it is"
            );
        }
    });
    crds
}

fn retry_delay_on_error(result: Result<(), ApiError>) -> Option<Duration> {
    let error = result.err()?;
    // The change that caused a conflict triggers the next attempt.
    if !matches!(error, ApiError::Conflict(_) | ApiError::AlreadyExists(_)) {
        tracing::warn!(
            error = error.message(),
            "can't write the cluster's ClusterProfile; will retry"
        );
    }
    Some(RETRY)
}
