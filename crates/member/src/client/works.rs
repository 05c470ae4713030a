//! The AppliedWorks on the cluster: a cache that includes the engine's own writes, and one lock per name.

use std::borrow::Cow;
use std::sync::Arc;

use dashmap::DashMap;
use kube::core::{DynamicObject, ObjectMeta};
use kube::runtime::watcher;
use kube::{Api, Resource, ResourceExt};
use windlass_api::ObjectKey;
use windlass_api::names::{main_work, member_namespace};
use windlass_api::registry::keys;
use windlass_api::work::{
    AppliedResourceMeta, AppliedVersion, AppliedWork, AppliedWorkSpec, AppliedWorkStatus,
};
use windlass_cluster::cache::Similar;
use windlass_cluster::{ApiError, Cache, CacheOptions, Change, Index};
use windlass_objects::hooks::record::HookRecord;
use windlass_objects::parent::{Parent, Rival, whose};
use windlass_objects::revision::{set_version, text_of, version_of};

use crate::client::writer::MemberWriter;
use crate::rules::inventory::HANDED_OVER;
use crate::rules::marks::{
    has_lost_its_work, has_watch_label, lacks_work, owner_reference, state_of_meta,
};
use crate::watch::echoes::OwnWriteFilter;
use crate::watch::first_list::InitialListFilter;
use crate::watch::placed::SYNC_TIMEOUT;

/// Index of the AppliedWorks that KubeFleet's agent has for envelopes and parts: the name of their placement's first one.
const BY_MAIN_WORK: &str = "main work";
/// Index of the AppliedWorks that list what placements have left. Its name is also its only value.
const LEFT: &str = "left";
/// The end of the names of those AppliedWorks. No AppliedWork of a placement ends like this.
pub(crate) const LEFT_SUFFIX: &str = ".left";

pub(crate) struct AppliedWorkStore {
    writer: MemberWriter,
    cache: Cache<AppliedWork>,
    pub first_list: InitialListFilter,
    /// The resourceVersion that this engine last wrote, by the object's UID.
    own: Arc<DashMap<String, String>>,
    echoes: OwnWriteFilter,
    /// Locks, because a Work can't be delivered and removed at the same time.
    locks: DashMap<String, Arc<tokio::sync::Mutex<()>>>,
}

impl AppliedWorkStore {
    /// Starts the watch. When another client changes an AppliedWork, the Work with the same name is woken.
    pub(crate) fn start(writer: MemberWriter, echoes: OwnWriteFilter) -> Self {
        let own = Arc::<DashMap<String, String>>::default();
        let written = Arc::clone(&own);
        let first_list = InitialListFilter::default();
        let (listed, waker) = (first_list.clone(), echoes.clone());
        let options = CacheOptions {
            indexes: vec![
                Index {
                    name: BY_MAIN_WORK,
                    values: |work: &AppliedWork| {
                        let name = work.name_any();
                        Vec::from_iter(Some(main_work(&name)).filter(|main| *main != name))
                    },
                },
                Index {
                    name: LEFT,
                    values: |work: &AppliedWork| {
                        Vec::from_iter(
                            work.annotations()
                                .contains_key(keys::LEFT_BY)
                                .then(|| LEFT.to_owned()),
                        )
                    },
                },
            ],
            on_change: Arc::new(move |change: &Change<AppliedWork>| {
                // The cluster's status shows these lists, whoever has written them.
                if change.key.name.ends_with(LEFT_SUFFIX) {
                    return waker.handle_watch_event(&change.key.name, None);
                }
                if listed.can_skip_wakeup(change) {
                    return;
                }
                let new = change.new.as_ref().map(|new| &new.metadata);
                let ours = new.is_some_and(|new| {
                    let (uid, version) = state_of_meta(new);
                    written.get(&uid).is_some_and(|written| *written == version)
                });
                if !ours {
                    waker.handle_watch_event(&change.key.name, new);
                }
            }),
            ..Default::default()
        };
        let api = Api::all(writer.client().clone());
        let all = watcher::Config::default();
        Self {
            writer,
            cache: Cache::start_packed("applied works", api, all, options, Similar::ByKey),
            first_list,
            own,
            echoes,
            locks: DashMap::new(),
        }
    }

    pub(crate) fn stop(&self) {
        self.cache.stop();
    }

    pub(crate) fn is_synced(&self) -> bool {
        self.cache.is_synced()
    }

    /// Whether the first list is still to come. One that the cluster refuses is not.
    pub(crate) fn is_listing(&self) -> bool {
        let failure = self.cache.failure();
        !self.is_synced() && !matches!(failure, Some(ApiError::Rejected(_) | ApiError::NotFound(_)))
    }

    /// Waits for the first list, unless the cluster refuses the first attempt.
    pub(crate) async fn wait_listed(&self) {
        self.cache.wait_synced_or_failed().await;
        if self.is_listing() {
            self.cache.wait_synced().await;
        }
    }

    /// All AppliedWorks; none before the first list.
    pub(crate) fn all_cached(&self) -> Option<Vec<Arc<AppliedWork>>> {
        self.is_synced().then(|| self.cache.list())
    }

    pub(crate) fn lock(&self, work: &str) -> Arc<tokio::sync::Mutex<()>> {
        Arc::clone(&self.locks.entry(work.to_owned()).or_default())
    }

    pub(crate) fn remove_lock(&self, work: &str) {
        // Keep a lock that a task waits for. Otherwise, the next caller would get a second lock for the name.
        self.locks
            .remove_if(work, |_, lock| Arc::strong_count(lock) == 1);
    }

    /// Whether there may be an AppliedWork of that name. True if unknown.
    pub(crate) fn may_exist(&self, name: &str) -> bool {
        !self.cache.is_synced() || self.cache.contains(&ObjectKey::cluster(name))
    }

    /// Whether there may be an AppliedWork of that name and UID. True if unknown.
    pub(crate) fn may_have_uid(&self, name: &str, uid: &str) -> bool {
        !self.cache.is_synced()
            || self
                .cached(name)
                .is_some_and(|work| work.uid().as_deref() == Some(uid))
    }

    /// An object with the owners that decide whose it is. If somebody has removed or replaced those of a placed object,
    /// the result has only its UID, and the AppliedWork that lists it, if one does. During a hand-over, two do:
    /// then the one that receives it counts, or else the newer one.
    pub(crate) fn with_rightful_owners<'a>(
        &self,
        live: &'a DynamicObject,
    ) -> Cow<'a, DynamicObject> {
        let may_be_listed = lacks_work(live) && has_watch_label(live);
        let Some(all) = may_be_listed.then(|| self.all_cached()).flatten() else {
            return Cow::Borrowed(live);
        };
        let listing = all.iter().filter_map(|work| {
            let mut entries = work.status.as_ref()?.applied_resources.iter().flatten();
            let entry = entries.find(|it| it.uid == live.metadata.uid)?;
            let rank = (
                entry.ordinal == HANDED_OVER,
                work.creation_timestamp().map(|it| it.0),
            );
            (!work.annotations().contains_key(keys::LEFT_BY)).then_some((rank, work))
        });
        let placer = listing.max_by_key(|it| it.0).map(|it| it.1);
        if placer.is_none() && !has_lost_its_work(&live.metadata) {
            return Cow::Borrowed(live);
        }
        let owner = placer.and_then(|work| serde_json::from_value(owner_reference(work)).ok());
        Cow::Owned(DynamicObject {
            types: None,
            metadata: ObjectMeta {
                uid: live.uid(),
                owner_references: owner.map(|it| vec![it]),
                ..ObjectMeta::default()
            },
            data: serde_json::Value::Null,
        })
    }

    /// The AppliedWork of that name, only from the cache.
    pub(crate) fn cached(&self, name: &str) -> Option<Arc<AppliedWork>> {
        self.record_use_if_unsynced();
        self.cache.get(&ObjectKey::cluster(name))
    }

    /// The names of the AppliedWorks that KubeFleet's agent has left beside this one. Once it records a version, others
    /// may belong to an earlier placement of the same name.
    pub(crate) fn former_agent_works(
        &self,
        main: &AppliedWork,
        placement: &ObjectKey,
    ) -> Vec<String> {
        if text_of(main).is_some()
            || main.status.is_none()
            || main.metadata.deletion_timestamp.is_some()
        {
            return Vec::new();
        }
        let mut others = self.cache.by_index(BY_MAIN_WORK, &main.name_any());
        others.retain(|it| {
            it.spec.work_namespace == main.spec.work_namespace
                && it.metadata.deletion_timestamp.is_none()
                && whose(it).is_none_or(|it| it == *placement)
        });
        others.iter().map(|it| it.name_any()).collect()
    }

    pub(crate) fn lists_of_left_objects(&self) -> Vec<Arc<AppliedWork>> {
        self.cache.by_index(LEFT, LEFT)
    }

    fn record_use_if_unsynced(&self) {
        if !self.cache.is_synced() {
            self.first_list.record_missed_list();
        }
    }

    /// The AppliedWork of that name, from the cache if that is reliable.
    pub(crate) async fn find(&self, name: &str) -> Result<Option<AppliedWork>, ApiError> {
        Ok(self.find_shared(name).await?.map(Arc::unwrap_or_clone))
    }

    /// As [`Self::find`], without a copy.
    pub(crate) async fn find_shared(
        &self,
        name: &str,
    ) -> Result<Option<Arc<AppliedWork>>, ApiError> {
        if !self.cache.is_synced() && self.cache.last_error().is_none() {
            // If the list takes too long, the AppliedWork is read from the server.
            drop(tokio::time::timeout(SYNC_TIMEOUT, self.cache.wait_synced()).await);
        }
        if let Some(work) = self.cached(name) {
            return Ok(Some(work));
        }
        Ok(self.read(name).await?.map(Arc::new))
    }

    /// The AppliedWork of that name from the server.
    pub(crate) async fn read(&self, name: &str) -> Result<Option<AppliedWork>, ApiError> {
        self.record_use_if_unsynced();
        let work = self.writer.get::<AppliedWork>(None, name).await?;
        match (&work, self.cached(name)) {
            (Some(work), _) => self.store(work.clone()),
            (None, Some(gone)) => self.cache.observe_deleted(&gone),
            (None, None) => {}
        }
        Ok(work)
    }

    /// The AppliedWork of that name, or an empty one that is not stored.
    pub(crate) async fn find_or_empty(&self, name: &str) -> Result<AppliedWork, ApiError> {
        let found = if self.may_exist(name) {
            self.find(name).await?
        } else {
            None
        };
        Ok(found.unwrap_or_else(|| AppliedWork::new(name, AppliedWorkSpec::default())))
    }

    /// Name of a placement's AppliedWork on this cluster.
    pub(crate) async fn name_for(&self, parent: &Parent) -> Result<String, ApiError> {
        let usual = parent.usual_name();
        let hashed = parent.hashed_name();
        match parent.rival {
            None | Some(Rival::Loses) => return Ok(usual),
            Some(Rival::Wins) => return Ok(hashed),
            Some(Rival::Possible | Rival::Present) => {}
        }
        let has = |work: Option<AppliedWork>| work.and_then(|work| whose(&work));
        if has(self.find(&hashed).await?).as_ref() == Some(&parent.placement) {
            return Ok(hashed);
        }
        match self.find(&usual).await? {
            Some(work) if !parent.owns(&work) => Ok(hashed),
            _ => Ok(usual),
        }
    }

    /// Creates an AppliedWork that the cache lacks, without a read. None if there may be one.
    pub(crate) async fn create_if_new(
        &self,
        parent: &Parent,
        name: &str,
        namespace: &str,
    ) -> Result<Option<AppliedWork>, ApiError> {
        if self.may_exist(name) {
            return Ok(None);
        }
        match self.label_or_create(None, parent, name, namespace).await {
            // The cache is behind.
            Err(ApiError::AlreadyExists(_)) => Ok(None),
            created => created.map(Some),
        }
    }

    /// Returns the given AppliedWork, labelled with its placement, or creates one if there is none.
    pub(crate) async fn label_or_create(
        &self,
        known: Option<AppliedWork>,
        parent: &Parent,
        name: &str,
        namespace: &str,
    ) -> Result<AppliedWork, ApiError> {
        if let Some(work) = known {
            if whose(&work).is_none() || parent.rival == Some(Rival::Loses) {
                return self.label_with_placement(work, parent).await;
            }
            return Ok(work);
        }
        let spec = AppliedWorkSpec {
            work_name: name.to_owned(),
            work_namespace: namespace.to_owned(),
        };
        let mut work = AppliedWork::new(name, spec);
        parent.mark(&mut work.metadata);
        let work = self.writer.create(&work).await?;
        self.observe(work.clone());
        Ok(work)
    }

    /// Labels an AppliedWork with its placement if two placements may claim its name. Call this before any other use of
    /// the AppliedWork.
    pub(crate) async fn label_with_placement(
        &self,
        mut work: AppliedWork,
        parent: &Parent,
    ) -> Result<AppliedWork, ApiError> {
        if parent.rival.is_some() && whose(&work).as_ref() != Some(&parent.placement) {
            parent.mark(work.meta_mut());
            work = self.writer.replace(&work).await?;
            self.observe(work.clone());
        }
        Ok(work)
    }

    /// Replaces the inventory and the record of an AppliedWork.
    pub(crate) async fn put_status(
        &self,
        work: &AppliedWork,
        applied_resources: Option<Vec<AppliedResourceMeta>>,
        version: Option<AppliedVersion>,
    ) -> Result<AppliedWork, ApiError> {
        let mut changed = AppliedWork {
            metadata: work.metadata.clone(),
            spec: work.spec.clone(),
            status: Some(AppliedWorkStatus {
                applied_resources,
                digest: text_of(work).map(str::to_owned),
                applied_version: version_of(work),
            }),
        };
        set_version(&mut changed, version);
        let live = self.writer.replace_status(&changed).await?;
        self.observe(live.clone());
        Ok(live)
    }

    /// Stores the progress of the hooks in an AppliedWork, unless it is there already.
    pub(crate) async fn put_hooks(
        &self,
        work: &mut AppliedWork,
        record: &HookRecord,
    ) -> Result<(), ApiError> {
        if HookRecord::of(work).as_ref() != Some(record) {
            let text = Some(record.to_annotation());
            self.put_annotation(work, keys::HOOKS, text).await?;
        }
        Ok(())
    }

    /// Sets or removes an annotation of an AppliedWork, if that changes it.
    pub(crate) async fn put_annotation(
        &self,
        work: &mut AppliedWork,
        key: &str,
        text: Option<String>,
    ) -> Result<(), ApiError> {
        if work.annotations().get(key) != text.as_ref() {
            let mut changed = work.clone();
            match text {
                Some(text) => changed.annotations_mut().insert(key.to_owned(), text),
                None => changed.annotations_mut().remove(key),
            };
            *work = self.writer.replace(&changed).await?;
            self.observe(work.clone());
        }
        Ok(())
    }

    /// Adds a write response to the cache without waking a Work.
    pub(crate) fn observe(&self, work: AppliedWork) {
        self.echoes.record_write(&work.name_any(), &work.metadata);
        self.store(work);
    }

    fn store(&self, work: AppliedWork) {
        let (uid, version) = state_of_meta(&work.metadata);
        self.own.insert(uid.clone(), version);
        self.cache.observe(work);
        self.own.remove(&uid);
    }
}

/// Why an AppliedWork does not belong to the cluster whose namespace on the hub is `namespace`, if it does not. A
/// cluster that has joined under two names would have AppliedWorks with the same names. If the two shared one, each
/// delivery would remove the objects of the other.
pub(crate) fn other_cluster_conflict(work: &AppliedWork, namespace: &str) -> Option<String> {
    let theirs = &work.spec.work_namespace;
    let cluster = |namespace: &str| {
        let name = namespace.strip_prefix(&member_namespace(""));
        name.unwrap_or(namespace).to_owned()
    };
    (!theirs.is_empty() && theirs != namespace).then(|| {
        format!(
            "AppliedWork {} on cluster {} belongs to another member: this cluster is also in a fleet as {}; nothing \
             was changed there; remove one of the names: windlass leave NAME; if that name no longer exists, release its \
             objects: kubectl delete appliedwork {0} --cascade=orphan",
            work.name_any(),
            cluster(namespace),
            cluster(theirs),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn applied_work_of_another_member_name_is_rejected() {
        let told = |namespace: &str| {
            let spec = AppliedWorkSpec {
                work_name: "web-work".into(),
                work_namespace: namespace.into(),
            };
            other_cluster_conflict(&AppliedWork::new("web-work", spec), "fleet-member-east")
        };
        assert_eq!(told("fleet-member-east"), None);
        assert_eq!(told(""), None, "it says nothing");
        let message = told("fleet-member-west").unwrap();
        for part in [
            "AppliedWork web-work on cluster east ",
            "also in a fleet as west;",
        ] {
            assert!(message.contains(part), "{message}");
        }
    }
}
