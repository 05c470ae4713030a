//! The MemberClusters and records on the hub: their caches, and all writes except those of a join.

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::api::core::v1::ConfigMap;
use kube::runtime::watcher;
use kube::{Api, Client, ResourceExt};
use windlass_api::conditions::Status;
use windlass_api::member::MemberCluster;
use windlass_api::names::HUB_NAMESPACE;
use windlass_api::registry::keys::INVENTORY;
use windlass_api::registry::{condition_types, keys, reasons};
use windlass_api::{ObjectKey, values};
use windlass_cluster::{ApiError, Cache, CacheOptions, CacheSet, Change, Index, Writer, clock};
use windlass_frontend::kubernetes::update;
use windlass_status::conditions::{self, NewCondition};

use super::decide::{JoinRecord, MemberSummary};
use super::outcome::SourceOutcome;
use super::settings::{CopiedValue, Settings};
use super::source::ClusterSource;
use crate::fleet;
use crate::join::{ClusterMetadataEdits, KeyEdit};

/// Keys of a record, and names of indexes.
const SOURCE: &str = "source";
const UID: &str = "clusterUID";
const CLUSTER: &str = "cluster";
const VERSION: &str = "sourceVersion";

/// What a change on the hub may affect.
pub(crate) enum AffectedSources<'a> {
    /// The source with this mark.
    Source(&'a str),
    /// Any source, because a name or a cluster has become free.
    All,
}

pub(crate) type OnChange = Arc<dyn Fn(AffectedSources<'_>) + Send + Sync>;

#[derive(Clone)]
pub(crate) struct Caches {
    pub members: Cache<MemberCluster>,
    pub records: Cache<ConfigMap>,
}

impl Caches {
    pub(super) fn start(client: &Client, set: &CacheSet, id: &str, on_change: &OnChange) -> Self {
        let (all, notify) = (watcher::Config::default(), Arc::clone(on_change));
        let options = CacheOptions {
            indexes: vec![
                Index {
                    name: SOURCE,
                    values: |cluster| Vec::from_iter(annotation(cluster, keys::DISCOVERED_FROM)),
                },
                Index {
                    name: UID,
                    values: |cluster| Vec::from_iter(annotation(cluster, keys::CLUSTER_UID)),
                },
            ],
            trim: Some(trim_for_cache),
            on_change: Arc::new(move |change| on_member_change(change, &notify)),
        };
        let members = set.start("memberclusters", Api::all(client.clone()), all, options);

        let own = watcher::Config::default().labels(&format!("{INVENTORY}={id}"));
        let notify = Arc::clone(on_change);
        let options = CacheOptions {
            indexes: vec![Index {
                name: UID,
                values: |record| Vec::from_iter(config_map_value(record, UID)),
            }],
            trim: None,
            on_change: Arc::new(move |change| on_record_change(change, &notify)),
        };
        let api = Api::namespaced(client.clone(), HUB_NAMESPACE);
        let records = set.start("configmaps", api, own, options);
        Self { members, records }
    }

    pub(crate) fn member_by_source_ref(&self, mark: &str) -> Option<Arc<MemberCluster>> {
        self.members.by_index(SOURCE, mark).into_iter().next()
    }

    pub(crate) fn member_by_name(&self, name: &str) -> Option<MemberSummary> {
        Some(summarize_member(
            &*self.members.get(&ObjectKey::cluster(name))?,
        ))
    }

    pub(crate) fn member_by_uid(&self, uid: &str) -> Option<MemberSummary> {
        Some(summarize_member(self.members.by_index(UID, uid).first()?))
    }

    pub(crate) fn record_by_name(&self, name: &str) -> Option<JoinRecord> {
        let key = ObjectKey::namespaced(HUB_NAMESPACE, name);
        Some(parse_join_record(&*self.records.get(&key)?))
    }

    pub(crate) fn record_by_uid(&self, uid: &str) -> Option<JoinRecord> {
        Some(parse_join_record(self.records.by_index(UID, uid).first()?))
    }

    /// Why the MemberCluster of a source can't be read, if it can't. It must not count as absent.
    pub(crate) fn unreadable_reason(&self, mark: &str) -> Option<String> {
        let mut all = self.members.unreadable().into_iter();
        let found = all.find(|one| {
            let annotations = one.metadata.annotations.as_ref();
            annotations.is_some_and(|all| {
                all.get(keys::DISCOVERED_FROM)
                    .is_some_and(|own| own == mark)
            })
        });
        found.map(|one| one.to_string())
    }
}

fn annotation(cluster: &MemberCluster, key: &str) -> Option<String> {
    cluster.annotations().get(key).cloned()
}

fn config_map_value(record: &ConfigMap, key: &str) -> Option<String> {
    record.data.as_ref()?.get(key).cloned()
}

fn trim_for_cache(cluster: &mut MemberCluster) {
    if let Some(status) = &mut cluster.status {
        (status.properties, status.agent_status) = (None, None);
    }
}

pub(crate) fn summarize_member(cluster: &MemberCluster) -> MemberSummary {
    MemberSummary {
        name: cluster.name_any(),
        mark: annotation(cluster, keys::DISCOVERED_FROM),
        uid: annotation(cluster, keys::CLUSTER_UID),
        is_push: cluster.is_push(),
        has_joined: fleet::condition(cluster, condition_types::JOINED)
            .is_some_and(|one| one.status == "True"),
        is_leaving: cluster.metadata.deletion_timestamp.is_some(),
        would_purge: annotation(cluster, keys::PURGE).is_some(),
        changed_from: uid_before_change(cluster),
    }
}

fn uid_before_change(cluster: &MemberCluster) -> Option<String> {
    fleet::condition(cluster, condition_types::DISCOVERED)
        .filter(|it| it.reason == reasons::CLUSTER_CHANGED)?;
    annotation(cluster, keys::SOURCE_CHANGED_FROM)
}

fn parse_join_record(stored: &ConfigMap) -> JoinRecord {
    JoinRecord {
        name: stored.name_any(),
        cluster: config_map_value(stored, CLUSTER).unwrap_or_default(),
        uid: config_map_value(stored, UID),
        version: config_map_value(stored, VERSION),
    }
}

/// Ignores heartbeats.
fn on_member_change(change: &Change<MemberCluster>, notify: &OnChange) {
    let view = |cluster: &MemberCluster| {
        (
            summarize_member(cluster),
            values::labels_and_values(cluster).into_owned(),
        )
    };
    let views = [&change.old, &change.new].map(|state| state.as_deref().map(view));
    if views[0] == views[1] {
        return;
    }
    for (member, _) in views.iter().flatten() {
        if let Some(mark) = &member.mark {
            notify(AffectedSources::Source(mark));
        }
    }
    if change.new.is_none() {
        notify(AffectedSources::All);
    }
}

fn on_record_change(change: &Change<ConfigMap>, notify: &OnChange) {
    match change
        .new
        .as_deref()
        .map(|new| config_map_value(new, SOURCE))
    {
        Some(mark) => notify(AffectedSources::Source(&mark.unwrap_or_default())),
        None => notify(AffectedSources::All),
    }
}

/// What a source has of the labels and values that are copied.
pub(crate) fn metadata_to_copy(
    settings: &Settings,
    source: &ClusterSource,
) -> ClusterMetadataEdits {
    let edit = |key: &String, value: Option<&String>| KeyEdit {
        key: key.clone(),
        value: value.cloned(),
    };
    let label = |key| edit(key, source.labels.get(key));
    let value = |it: &CopiedValue| edit(&it.key, source.annotations.get(&it.annotation));
    ClusterMetadataEdits {
        labels: settings.labels.iter().map(label).collect(),
        values: settings.values.iter().map(value).collect(),
        taints: Vec::new(),
        discovered_from: None,
    }
}

/// Gives a MemberCluster the labels and values that are copied. Returns whether that changed anything.
pub(crate) fn copy_labels(
    settings: &Settings,
    source: &ClusterSource,
    cluster: &mut MemberCluster,
) -> bool {
    let before = values::labels_and_values(cluster).into_owned();
    metadata_to_copy(settings, source).apply(cluster);
    *values::labels_and_values(cluster) != before
}

pub(crate) struct DiscoveryHub {
    pub writer: Writer,
    pub caches: Caches,
    /// The UID of the hub's namespace `kube-system`.
    pub uid: String,
}

impl DiscoveryHub {
    /// Updates the cache after a write that did not return the MemberCluster, or after a conflict.
    pub(crate) async fn refresh_cached_member(&self, name: &str) -> Result<(), ApiError> {
        if let Some(live) = self.writer.get(None, name).await? {
            self.caches.members.observe(live);
        }
        Ok(())
    }

    /// Tries twice, because the long-running process may record a cluster that `--once` has just joined.
    pub(crate) async fn write_record(
        &self,
        settings: &Settings,
        source: &ObjectKey,
        record: &JoinRecord,
    ) -> Result<(), ApiError> {
        match self.put_record(settings, source, record).await {
            Err(ApiError::AlreadyExists(_) | ApiError::Conflict(_)) => {
                self.put_record(settings, source, record).await
            }
            result => result,
        }
    }

    async fn put_record(
        &self,
        settings: &Settings,
        source: &ObjectKey,
        record: &JoinRecord,
    ) -> Result<(), ApiError> {
        let live = self.writer.get(Some(HUB_NAMESPACE), &record.name).await?;
        let mut stored: ConfigMap = live.unwrap_or_default();
        stored.metadata.namespace = Some(HUB_NAMESPACE.to_owned());
        stored.metadata.name = Some(record.name.clone());
        let labels = stored.labels_mut();
        labels.insert(INVENTORY.to_owned(), settings.id.clone());
        let mut data = BTreeMap::new();
        for (key, value) in [
            (SOURCE, Some(&settings.source_ref(source))),
            (CLUSTER, Some(&record.cluster)),
            (UID, record.uid.as_ref()),
            (VERSION, record.version.as_ref()),
        ] {
            data.extend(value.map(|value| (key.to_owned(), value.clone())));
        }
        stored.data = Some(data);
        let written = match stored.metadata.uid {
            Some(_) => self.writer.replace(&stored).await?,
            None => self.writer.create(&stored).await?,
        };
        self.caches.records.observe(written);
        Ok(())
    }

    pub(crate) async fn delete_record(&self, name: &str) -> Result<(), ApiError> {
        let key = ObjectKey::namespaced(HUB_NAMESPACE, name);
        if let Some(stored) = self.caches.records.get(&key) {
            self.writer.delete(&*stored).await?;
            self.caches.records.observe_deleted(&stored);
        }
        Ok(())
    }

    /// Starts the cluster's leave, unless it has changed since the decision: somebody may have asked for a purge.
    pub(crate) async fn start_leave(&self, cluster: &MemberCluster) -> Result<(), ApiError> {
        let deleted = self.writer.delete_unchanged(cluster).await;
        self.refresh_cached_member(&cluster.name_any()).await?;
        deleted
    }

    pub(crate) async fn sync_labels(
        &self,
        settings: &Settings,
        source: &ClusterSource,
        cached: &MemberCluster,
    ) -> Result<(), ApiError> {
        let edit = |live: &mut MemberCluster| {
            is_decision_still_valid(live, cached) && copy_labels(settings, source, live)
        };
        if let Some(live) =
            update::edit_with_retry(&self.writer, None, &cached.name_any(), edit).await?
        {
            self.caches.members.observe(live);
        }
        Ok(())
    }

    pub(crate) async fn set_condition(
        &self,
        cached: &MemberCluster,
        status: Status,
        outcome: &SourceOutcome,
    ) -> Result<(), ApiError> {
        // The annotation comes first, so that the condition never counts for another UID.
        let uid = summarize_member(cached).uid_or_unknown().to_owned();
        if outcome.reason == reasons::CLUSTER_CHANGED
            && cached.annotations().get(keys::SOURCE_CHANGED_FROM) != Some(&uid)
        {
            let edit = |live: &mut MemberCluster| {
                is_decision_still_valid(live, cached)
                    && update::annotate(live, keys::SOURCE_CHANGED_FROM, &uid)
            };
            if let Some(live) =
                update::edit_with_retry(&self.writer, None, &cached.name_any(), edit).await?
            {
                self.caches.members.observe(live);
            }
        }
        let set = |cluster: &mut MemberCluster| {
            let new = NewCondition {
                type_: condition_types::DISCOVERED,
                status,
                reason: outcome.reason,
                message: outcome.message.clone(),
                // The condition is about the source, so a change of the spec needs no write.
                observed_generation: None,
            };
            let list = &mut cluster.status.get_or_insert_default().conditions;
            conditions::set(list.get_or_insert_default(), new, clock::now())
        };
        if !set(&mut cached.clone()) {
            return Ok(());
        }
        // The cache has only a part of the status.
        let live = self.writer.get(None, &cached.name_any()).await?;
        let Some(mut live) = live.filter(|live| is_decision_still_valid(live, cached)) else {
            return Ok(());
        };
        if set(&mut live) {
            live = self.writer.replace_status(&live).await?;
        }
        self.caches.members.observe(live);
        Ok(())
    }
}

/// Whether a decision about the cached MemberCluster also holds for the live one.
fn is_decision_still_valid(live: &MemberCluster, cached: &MemberCluster) -> bool {
    let keys = [keys::DISCOVERED_FROM, keys::CLUSTER_UID];
    live.uid() == cached.uid()
        && keys
            .iter()
            .all(|key| annotation(live, key) == annotation(cached, key))
}
