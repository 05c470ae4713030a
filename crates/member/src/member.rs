//! A connected member cluster.

use std::sync::Arc;
use std::time::Duration;

use dashmap::DashMap;
use futures::future::BoxFuture;
use futures::{StreamExt, stream};
use kube::core::GroupVersionKind;
use kube::runtime::watcher;
use kube::{Api, Client, ResourceExt};
use parking_lot::Mutex;
use windlass_api::ObjectKey;
use windlass_api::names::member_namespace;
use windlass_api::work::AppliedWork;
use windlass_cluster::cache::Similar;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::{ApiError, Cache, CacheOptions, Change, Discovery, Gate, Writer};
use windlass_render::cause::Diagnoses;
use windlass_render::manifest::ManifestId;
use windlass_render::parent::{Parent, whose};
use windlass_render::revision::{Record, Revision};

use crate::client::applier::Applier;
use crate::client::writer::MemberWriter;
use crate::join::claimant::Claimant;
use crate::removal::promised::Promised;
use crate::rules::marks::{FIELD_MANAGER, state_of_meta};
use crate::watch::causes::Causes;
use crate::watch::memory::Memory;
use crate::watch::placed::{AT_ONCE, Scope, Wake, Watches};
use crate::watch::unmarked::Unmarked;

/// How long to wait for the first list of AppliedWorks before reading a single one.
const SYNC_TIMEOUT: Duration = Duration::from_secs(2);

/// Options for the connection to a member.
pub struct MemberOptions {
    /// Its name.
    pub cluster: String,
    /// Its client.
    pub client: Client,
    /// The gate that its writes must pass.
    pub gate: Gate,
    /// Called with the name of the Work whose objects have changed.
    pub wake: Wake,
    /// Maximum number of parallel requests for one Work.
    pub concurrency: usize,
}

/// See the module.
pub struct Member {
    pub(crate) cluster: String,
    pub(crate) writer: MemberWriter,
    pub(crate) wake: Wake,
    pub(crate) applier: Applier,
    pub(crate) discovery: Discovery,
    pub(crate) concurrency: usize,
    pub(crate) memory: Arc<Memory>,
    pub(crate) watches: Watches,
    pub(crate) unmarked: Unmarked,
    pub(crate) causes: Arc<Causes>,
    works: Cache<AppliedWork>,
    /// resourceVersions by UID from answers to this engine's own writes.
    own: Arc<DashMap<String, String>>,
    /// Locks, because a Work can't be delivered and removed at the same time.
    work_locks: DashMap<String, Arc<tokio::sync::Mutex<()>>>,
    contact: Mutex<Option<Instant>>,
    pub(crate) claimant: Claimant,
    pub(crate) promised: Promised,
}

impl Member {
    /// Starts the engine. It watches AppliedWorks from now on, and other kinds when they are needed.
    #[must_use]
    pub fn start(options: MemberOptions) -> Arc<Self> {
        let memory = Arc::<Memory>::default();
        let own = Arc::<DashMap<String, String>>::default();
        let (wake, written) = (Arc::clone(&options.wake), Arc::clone(&own));
        let of_works = CacheOptions {
            on_change: Arc::new(move |change: &Change<AppliedWork>| {
                let ours = change.new.as_ref().is_some_and(|new| {
                    let (uid, version) = state_of_meta(&new.metadata);
                    written.get(&uid).is_some_and(|written| *written == version)
                });
                if !ours {
                    wake(&change.key.name, AT_ONCE);
                }
            }),
            ..Default::default()
        };
        let works = Api::all(options.client.clone());
        let writer = Writer::new(options.client.clone(), FIELD_MANAGER).with_gate(options.gate);
        Arc::new(Self {
            cluster: options.cluster,
            applier: Applier::new(writer.clone()),
            writer: MemberWriter::new(writer),
            wake: Arc::clone(&options.wake),
            discovery: Discovery::new(options.client.clone()),
            concurrency: options.concurrency.max(1),
            unmarked: Unmarked::new(options.client.clone(), Arc::clone(&options.wake)),
            causes: Causes::new(options.client.clone(), Arc::clone(&options.wake)),
            watches: Watches::new(
                options.client,
                Scope::placed(),
                options.wake,
                Arc::clone(&memory),
            ),
            memory,
            works: Cache::start_packed(
                "applied works",
                works,
                watcher::Config::default(),
                of_works,
                Similar::ByKey,
            ),
            own,
            work_locks: DashMap::new(),
            contact: Mutex::default(),
            claimant: Claimant::default(),
            promised: Promised::default(),
        })
    }

    /// Ends the watches.
    pub fn stop(&self) {
        self.works.stop();
        self.watches.stop();
        self.unmarked.stop();
        self.causes.stop();
    }

    /// Whether the AppliedWork of that name records that a desired state was applied completely.
    #[must_use]
    pub fn has_applied(&self, work: &str, digest: &str) -> bool {
        let work = self.works.get(&ObjectKey::cluster(work));
        work.is_some_and(|work| Record::of(&work).digest.as_deref() == Some(digest))
    }

    /// The version of the placement with that UID that was applied completely, according to the cache.
    #[must_use]
    pub fn applied_revision(&self, parent: &Parent, uid: &str) -> Option<Revision> {
        let names = [parent.usual_name(), parent.hashed_name()];
        names.into_iter().find_map(|name| {
            let record = Record::of(&*self.works.get(&ObjectKey::cluster(name))?);
            let revision = record.digest.and(record.revision);
            revision.filter(|revision| revision.placement_uid == uid)
        })
    }

    /// What is known about the workloads that were not available in the last delivery of a Work.
    #[must_use]
    pub fn diagnoses(&self, work: &str) -> Diagnoses {
        self.causes.diagnoses(work)
    }

    /// When the cluster last answered a delivery or a removal; none before the first time.
    #[must_use]
    pub fn last_contact(&self) -> Option<Instant> {
        *self.contact.lock()
    }

    pub(crate) fn note_contact(&self) {
        *self.contact.lock() = Some(clock::monotonic());
    }

    pub(crate) fn work_lock(&self, work: &str) -> Arc<tokio::sync::Mutex<()>> {
        Arc::clone(&self.work_locks.entry(work.to_owned()).or_default())
    }

    pub(crate) fn remove_work_lock(&self, work: &str) {
        // Somebody who waits for the lock must not get it while the next caller gets a new one.
        self.work_locks
            .remove_if(work, |_, lock| Arc::strong_count(lock) == 1);
    }

    /// The AppliedWork with labels that identify its owner, if two placements may claim the name. This must happen
    /// before anything else is done with it.
    pub(crate) async fn marked(
        &self,
        mut work: AppliedWork,
        parent: &Parent,
    ) -> Result<AppliedWork, ApiError> {
        if parent.rival.is_some() && whose(&work).as_ref() != Some(&parent.placement) {
            parent.mark(&mut work.metadata);
            work = self.writer.replace(&work).await?;
            self.observe_work(work.clone());
        }
        Ok(work)
    }

    /// Whether there may be an AppliedWork of that name. True if unknown.
    pub(crate) fn has_work(&self, name: &str) -> bool {
        !self.works.is_synced() || self.works.get(&ObjectKey::cluster(name)).is_some()
    }

    /// The AppliedWork of that name, only from the cache.
    pub(crate) fn known_work(&self, name: &str) -> Option<Arc<AppliedWork>> {
        self.works.get(&ObjectKey::cluster(name))
    }

    /// The AppliedWork of that name, from the cache if that is reliable.
    pub(crate) async fn find_work(&self, name: &str) -> Result<Option<AppliedWork>, ApiError> {
        if !self.works.is_synced() && self.works.last_error().is_none() {
            // If the list takes too long, the AppliedWork is read from the server.
            drop(tokio::time::timeout(SYNC_TIMEOUT, self.works.wait_synced()).await);
        }
        if let Some(work) = self.works.get(&ObjectKey::cluster(name)) {
            return Ok(Some((*work).clone()));
        }
        self.read_work(name).await
    }

    /// The AppliedWork of that name from the server.
    pub(crate) async fn read_work(&self, name: &str) -> Result<Option<AppliedWork>, ApiError> {
        let work = self.writer.get::<AppliedWork>(None, name).await?;
        match (&work, self.works.get(&ObjectKey::cluster(name))) {
            (Some(work), _) => self.observe_work(work.clone()),
            (None, Some(gone)) => self.works.observe_deleted(&gone),
            (None, None) => {}
        }
        Ok(work)
    }

    /// Writes the status of an AppliedWork.
    pub(crate) async fn put_work_status(
        &self,
        work: &AppliedWork,
    ) -> Result<AppliedWork, ApiError> {
        let live = self.writer.replace_status(work).await?;
        self.observe_work(live.clone());
        Ok(live)
    }

    pub(crate) fn observe_work(&self, work: AppliedWork) {
        let (uid, version) = state_of_meta(&work.metadata);
        self.own.insert(uid.clone(), version);
        self.works.observe(work);
        self.own.remove(&uid);
    }

    /// Whether there may be an AppliedWork of that name and UID. True if unknown.
    pub(crate) fn is_work(&self, name: &str, uid: &str) -> bool {
        !self.works.is_synced()
            || self
                .works
                .get(&ObjectKey::cluster(name))
                .is_some_and(|work| work.uid().as_deref() == Some(uid))
    }

    /// Sends requests in parallel up to the limit, and returns the answers in order. The requests are boxed because
    /// the compiler can't prove that a stream of borrowing futures can move between threads.
    pub(crate) async fn all<T>(&self, requests: Vec<BoxFuture<'_, T>>) -> Vec<T> {
        stream::iter(requests)
            .buffered(self.concurrency)
            .collect()
            .await
    }

    /// Whether the server answers.
    pub(crate) async fn answers(&self) -> Result<(), ApiError> {
        match tokio::time::timeout(SYNC_TIMEOUT * 2, self.writer.client().apiserver_version()).await
        {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) => Err(ApiError::from_kube(error)),
            Err(_) => Err(ApiError::transient(format!(
                "cluster {} does not answer",
                self.cluster
            ))),
        }
    }
}

/// Why an AppliedWork does not belong to the cluster whose namespace on the hub is `namespace`, if it does not. A
/// cluster that has joined under two names would have AppliedWorks with the same names. If the two shared one, each
/// delivery would remove the objects of the other.
pub(crate) fn belongs_to_another(work: &AppliedWork, namespace: &str) -> Option<String> {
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

pub(crate) fn gvk_of(id: &ManifestId) -> GroupVersionKind {
    GroupVersionKind::gvk(&id.group, &id.version, &id.kind)
}

#[cfg(test)]
mod tests {
    use windlass_api::work::AppliedWorkSpec;

    use super::*;

    #[test]
    fn whose_an_applied_work_is() {
        let told = |namespace: &str| {
            let spec = AppliedWorkSpec {
                work_name: "web-work".into(),
                work_namespace: namespace.into(),
            };
            belongs_to_another(&AppliedWork::new("web-work", spec), "fleet-member-east")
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
