//! A connected member cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use kube::Client;
use windlass_api::ObjectKey;
use windlass_api::member::LeftData;
use windlass_cluster::{ApiError, Gate};
use windlass_objects::cause::{Diagnoses, Diagnosis};
use windlass_objects::deletion::{Protection, is_crd};
use windlass_objects::hooks::record::HookRecord;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::parent::{Parent, whose};
use windlass_objects::revision::{Record, Revision, running_placement_uid};
use windlass_objects::sync::{Report, State};

use crate::client::connection::MemberApiConnection;
use crate::client::works::AppliedWorkStore;
use crate::client::works::LEFT_SUFFIX;
use crate::join::claim::{Elsewhere, Hub};
use crate::join::install::Rights;
use crate::join::lock_client::{AccessIntent, OwnershipLockClient};
use crate::left_data::find_left_data;
use crate::properties::Collector;
use crate::removal::preview::{RemovalPreview, preview_removal};
use crate::removal::regroup::{AppliedWorkRegrouper, Share};
use crate::removal::release::{self, OrphanedObjects};
use crate::removal::remove_work::WorkRemover;
use crate::removal::remover::{Removal, Remover};
use crate::removal::wants::Wants;
use crate::rules::marks::has_hash_of;
use crate::sync::delete_hooks::DeleteHooks;
use crate::sync::deliver::WorkSync;
use crate::sync::order::{Desired, Order};
use crate::sync::preview::{ObjectPreview, Previewer, Question};
use crate::sync::waiting_copy::{ObservedCopy, observe_copy};
use crate::watch::placed::SYNC_TIMEOUT;
use crate::watch::placed::Wake;
use crate::watch::watchers::Watchers;

/// Options for the connection to a member.
pub struct MemberOptions {
    /// The cluster's name.
    pub cluster: String,
    /// The client for the cluster's API server.
    pub client: Client,
    /// The gate that writes to the cluster must pass.
    pub gate: Gate,
    /// Called with the name of the Work whose objects have changed.
    pub wake: Wake,
    /// Maximum number of parallel requests for one Work.
    pub concurrency: usize,
}

/// The apply engine for one cluster. It delivers, previews and removes the placements on it.
pub struct Member {
    connection: Arc<MemberApiConnection>,
    works: Arc<AppliedWorkStore>,
    watchers: Watchers,
    lock_client: OwnershipLockClient,
    promised: OrphanedObjects,
    /// Reports that [`Self::left_data`] may have changed.
    on_left_data: Arc<OnceLock<Arc<dyn Fn() + Send + Sync>>>,
}

impl Member {
    /// Starts the engine. It watches AppliedWorks from now on, and other kinds when they are needed.
    #[must_use]
    pub fn start(options: MemberOptions) -> Arc<Self> {
        let (client, wake) = (options.client, options.wake);
        let connection = Arc::new(MemberApiConnection::new(
            options.cluster,
            client.clone(),
            options.gate,
            options.concurrency,
        ));
        let on_left_data = Arc::<OnceLock<Arc<dyn Fn() + Send + Sync>>>::default();
        let listener = Arc::clone(&on_left_data);
        let wake = Arc::new(move |work: &str, delay| match work.ends_with(LEFT_SUFFIX) {
            true => listener.get().into_iter().for_each(|changed| changed()),
            false => wake(work, delay),
        });
        let watchers = Watchers::new(client, wake);
        let echoes = watchers.placed.own_write_filter().clone();
        let works = Arc::new(AppliedWorkStore::start(connection.writer.clone(), echoes));
        Arc::new(Self {
            lock_client: OwnershipLockClient::new(Arc::clone(&connection), Arc::clone(&works)),
            watchers,
            promised: OrphanedObjects::default(),
            on_left_data,
            connection,
            works,
        })
    }

    /// Starts to collect the cluster's properties. Call it once, before the first delivery: the engine learns about
    /// crashes from the collector's watch of Pods. `changed` also reports changes of [`Self::left_data`].
    #[must_use]
    pub fn start_collector(&self, changed: Arc<dyn Fn() + Send + Sync>) -> Collector {
        self.on_left_data.get_or_init(|| Arc::clone(&changed));
        let crashes = &self.watchers.crashes;
        let listener = crashes.listener(self.watchers.placed.owner_waker());
        let collector = Collector::start(self.connection.writer.client(), changed, listener);
        crashes.set_source(collector.pods());
        collector
    }

    /// The data that placements have left on the cluster; none if that is unknown now.
    pub async fn left_data(&self) -> Option<Vec<LeftData>> {
        let found = find_left_data(&self.connection, &self.works, &self.watchers.claims);
        // A cluster that hangs must not delay the report that it does.
        let found = tokio::time::timeout(SYNC_TIMEOUT, Box::pin(found)).await;
        found.ok().flatten().map(LeftData::list)
    }

    /// Promises that the caller delivers or removes each Work without being woken. First lists then wake nobody.
    pub fn expect_initial_syncs(&self) {
        self.works.first_list.expect_initial_syncs();
        self.watchers
            .placed
            .initial_list_filter()
            .expect_initial_syncs();
    }

    /// Ends the watches.
    pub fn stop(&self) {
        self.works.stop();
        self.watchers.stop();
    }

    /// Whether the AppliedWork of that name records that a desired state was applied completely.
    #[must_use]
    pub fn has_applied(&self, work: &str, digest: &str) -> bool {
        let work = self.works.cached(work);
        work.is_some_and(|work| Record::read(&work).digest.as_deref() == Some(digest))
    }

    /// Whether a manifest is a CustomResourceDefinition that the cluster has got, according to the cache. A delivery
    /// then usually needs none of its content.
    #[must_use]
    pub fn has_cached_crd(&self, manifest: &Manifest) -> bool {
        let id = &manifest.id;
        let live = || {
            self.watchers
                .placed
                .get(&self.connection.discovery.known(&id.gvk())?, id)
        };
        is_crd(id) && live().is_some_and(|live| has_hash_of(&live, manifest))
    }

    /// Whether an AppliedWork of that name exists. This sends no request while the watch works.
    ///
    /// # Errors
    /// The cluster did not answer.
    pub async fn has_work(&self, work: &str) -> Result<bool, ApiError> {
        Ok(self.works.may_exist(work) && self.works.find(work).await?.is_some())
    }

    /// The placement that an AppliedWork is labelled with. This sends no request while the watch works.
    ///
    /// # Errors
    /// The cluster did not answer.
    pub async fn placement_of(&self, work: &str) -> Result<Option<ObjectKey>, ApiError> {
        Ok(whose(&self.works.find_or_empty(work).await?))
    }

    /// The plural name of an object's kind, if the cluster has that kind.
    pub async fn resource_of(&self, id: &ManifestId) -> Option<String> {
        let kind = self.connection.discovery.kind(&id.gvk()).await.ok()??;
        Some(kind.resource.plural)
    }

    /// Stops watching the objects of a Work, and leaves them unchanged.
    pub async fn forget(&self, work: &str) {
        self.watchers.forget_work(work).await;
        self.works.remove_lock(work);
    }

    /// Reads the availability of a copy that may have these objects. Their changes wake the Work until its next
    /// delivery.
    ///
    /// # Errors
    /// The cluster did not answer.
    pub async fn observe_copy(
        &self,
        work: &str,
        ids: BTreeSet<ManifestId>,
    ) -> Result<ObservedCopy, ApiError> {
        let watches = &self.watchers.unmarked;
        Box::pin(observe_copy(
            &self.connection,
            &self.works,
            watches,
            work,
            ids,
        ))
        .await
    }

    /// Ends the backoff of an object, so that the next delivery tries it again.
    pub fn retry(&self, id: &ManifestId) {
        self.watchers.memory.retry(id);
    }

    /// The version of the placement with that UID that was applied completely, according to the cache.
    #[must_use]
    pub fn applied_revision(&self, parent: &Parent, uid: &str) -> Option<Revision> {
        let names = [parent.usual_name(), parent.hashed_name()];
        names.into_iter().find_map(|name| {
            let record = Record::read(&*self.works.cached(&name)?);
            let revision = record.digest.and(record.revision);
            revision.filter(|revision| revision.placement_uid == uid)
        })
    }

    /// Whether the cache shows the app of a placement that had this name and another UID.
    #[must_use]
    pub fn runs_earlier_placement(&self, parent: &Parent, uid: &str) -> bool {
        let names = [parent.usual_name(), parent.hashed_name()];
        self.works.is_synced()
            && names
                .iter()
                .filter_map(|it| self.works.cached(it))
                .any(|work| {
                    parent.owns(&work) && running_placement_uid(&work).is_some_and(|it| it != uid)
                })
    }

    /// The placements whose apps the cache shows, with their UIDs; none before the first list.
    #[must_use]
    pub fn running_placements(&self) -> Option<BTreeMap<ObjectKey, String>> {
        let all = self.works.all_cached()?;
        let running = all
            .iter()
            .filter_map(|it| whose(it).zip(running_placement_uid(it)));
        Some(running.collect())
    }

    /// Whether the first list of the cluster's AppliedWorks is still to come.
    #[must_use]
    pub fn is_listing_works(&self) -> bool {
        self.works.is_listing()
    }

    /// Waits for that list, unless the cluster refuses it at once.
    pub async fn wait_for_works(&self) {
        self.works.wait_listed().await;
    }

    /// As [`Self::applied_revision`], for a version whose delivery has begun and not ended.
    #[must_use]
    pub fn partial_revision(&self, parent: &Parent, uid: &str) -> Option<Revision> {
        let names = [parent.usual_name(), parent.hashed_name()];
        names.into_iter().find_map(|name| {
            let record = Record::read(&*self.works.cached(&name)?);
            record
                .revision
                .filter(|it| record.digest.is_none() && it.placement_uid == uid)
        })
    }

    /// Whether the cache shows that the cluster has no version of the placement with that UID.
    #[must_use]
    pub fn lacks_placement(&self, parent: &Parent, uid: &str) -> bool {
        [parent.usual_name(), parent.hashed_name()]
            .iter()
            .all(|name| {
                let Some(work) = self.works.cached(name) else {
                    return !self.works.may_exist(name);
                };
                let record = Record::read(&work);
                match record.revision {
                    Some(revision) => revision.placement_uid != uid,
                    // KubeFleet's agent records no version either, but it runs no hooks.
                    None => record.digest.is_none() && HookRecord::of(&work).is_some(),
                }
            })
    }

    /// The known failure causes of the workloads that were unavailable in the last delivery of a Work.
    fn diagnoses(&self, work: &str) -> Diagnoses {
        let mut diagnoses = self.watchers.causes.diagnoses(work);
        for id in self.watchers.crashes.unchecked(work) {
            diagnoses.entry(id).or_insert(Diagnosis::Unchecked);
        }
        diagnoses
    }

    /// The UID of the cluster's namespace `kube-system`, once a check of the ownership lock has read it.
    #[must_use]
    pub fn cluster_uid(&self) -> Option<String> {
        self.lock_client.cached_cluster_uid()
    }

    /// Name of a placement's AppliedWork on this cluster.
    ///
    /// # Errors
    /// The cluster did not answer.
    pub async fn work_name(&self, parent: &Parent) -> Result<String, ApiError> {
        Box::pin(self.works.name_for(parent)).await
    }

    /// Makes the engine write on behalf of a hub, if that hub manages the cluster.
    pub fn act_for(&self, hub: Hub) {
        self.lock_client.set_hub(hub);
    }

    /// Returns the other hub that manages the cluster. If there is none, this hub locks the cluster. This sends no
    /// request while the ownership lock is unchanged.
    ///
    /// # Errors
    /// The cluster or the hub did not answer.
    pub async fn elsewhere(&self) -> Result<Option<Elsewhere>, ApiError> {
        self.lock_client.check_ownership(AccessIntent::Read).await
    }

    /// Checks that this hub may write to the cluster. The engine does that itself before its own writes.
    ///
    /// # Errors
    /// The cluster did not answer, or another hub manages it.
    pub async fn check_write_allowed(&self) -> Result<(), ApiError> {
        Box::pin(self.lock_client.check_write_allowed()).await
    }

    /// Removes all of the hub's own rights on the member at once, together with its ownership lock. Safe to repeat.
    /// After this call, a rejection means that the rights are removed. All hubs share the same account there, so
    /// nothing is removed if another hub manages the cluster.
    ///
    /// # Errors
    /// The member did not answer, or rejected the request.
    pub async fn remove_rights(&self) -> Result<Rights, ApiError> {
        Box::pin(self.lock_client.remove_account_and_lock()).await
    }

    /// Takes the next step of a delivery or a removal. This is level-triggered and safe to repeat: call it whenever
    /// something may have changed.
    pub async fn sync(&self, order: &Order, wants: Arc<dyn Wants>) -> Report {
        match order {
            Order::Deliver(desired) => Box::pin(self.deliver(desired, &wants)).await,
            Order::Remove(removal) => Box::pin(self.remove(removal, &*wants)).await,
        }
    }

    async fn deliver(&self, desired: &Desired, wants: &Arc<dyn Wants>) -> Report {
        let (work, rules) = (&desired.work_name, desired.health_rules.clone());
        self.watchers.placed.health_rules().set(work, rules);
        let sync = WorkSync {
            connection: &self.connection,
            works: &self.works,
            watchers: &self.watchers,
            lock_client: &self.lock_client,
            remover: self.remover(),
            desired,
            wants,
        };
        let mut report = sync.run().await;
        if let State::Delivered(objects) = &mut report.state {
            objects.diagnoses = self.diagnoses(work);
        }
        report
    }

    /// Previews the differences or the delivery of a placement. Up-to-date objects may have neither version set.
    ///
    /// # Errors
    /// The cluster did not answer.
    pub async fn preview(
        &self,
        desired: &Desired,
        protection: Protection,
        question: Question,
    ) -> Result<Vec<ObjectPreview>, ApiError> {
        let previewer = self.previewer(desired, protection, question);
        Box::pin(previewer.all_objects()).await
    }

    /// Like [`Self::preview`], but only for the given manifests. It does not read the placement's other objects.
    ///
    /// # Errors
    /// The cluster did not answer.
    pub async fn preview_listed(
        &self,
        desired: &Desired,
        protection: Protection,
        question: Question,
    ) -> Result<Vec<ObjectPreview>, ApiError> {
        let previewer = self.previewer(desired, protection, question);
        Box::pin(previewer.listed_objects()).await
    }

    async fn remove(&self, removal: &Removal, wants: &dyn Wants) -> Report {
        let remover = WorkRemover {
            connection: &self.connection,
            works: &self.works,
            watchers: &self.watchers,
            lock_client: &self.lock_client,
            promised: &self.promised,
            remover: self.remover(),
            preparation: &DeleteHooks {
                connection: &self.connection,
                works: &self.works,
                watchers: &self.watchers,
            },
        };
        remover.step(removal, wants).await
    }

    /// What a removal would do with each object of a deleted placement. This only reads.
    ///
    /// # Errors
    /// An object can't be read, or the removal would refuse the AppliedWork.
    pub async fn preview_removal(
        &self,
        work: &str,
        wants: &dyn Wants,
    ) -> Result<Vec<RemovalPreview>, ApiError> {
        Box::pin(preview_removal(&self.remover(), work, wants)).await
    }

    /// Checks the objects that this engine has orphaned because the cluster leaves.
    ///
    /// # Errors
    /// The cluster did not answer.
    pub async fn kept(&self) -> Result<release::Kept, ApiError> {
        Box::pin(self.promised.verify_still_exist(&self.connection)).await
    }

    /// Moves each group of an AppliedWork's objects to another AppliedWork. Objects that are in no group stay.
    ///
    /// # Errors
    /// See [`ApiError`]. A retry continues where it stopped.
    pub async fn split(
        &self,
        parent: &Parent,
        from: &str,
        namespace: &str,
        shares: &[Share],
    ) -> Result<(), ApiError> {
        self.regrouper(parent, namespace)
            .split_work(from, shares)
            .await
    }

    /// Moves all objects of some AppliedWorks to another one, and deletes the empty ones.
    ///
    /// # Errors
    /// See [`ApiError`]. A retry continues where it stopped.
    pub async fn absorb(
        &self,
        parent: &Parent,
        into: &str,
        namespace: &str,
        others: &[String],
    ) -> Result<(), ApiError> {
        self.regrouper(parent, namespace)
            .merge_works(into, others)
            .await
    }

    fn previewer<'a>(
        &'a self,
        desired: &'a Desired,
        protection: Protection,
        question: Question,
    ) -> Previewer<'a> {
        Previewer {
            connection: &self.connection,
            works: &self.works,
            watchers: &self.watchers,
            desired,
            protection,
            question,
        }
    }

    fn remover(&self) -> Remover<'_> {
        Remover {
            connection: &self.connection,
            works: &self.works,
            memory: &self.watchers.memory,
            wake: &self.watchers.wake,
        }
    }

    fn regrouper<'a>(&'a self, parent: &'a Parent, namespace: &'a str) -> AppliedWorkRegrouper<'a> {
        AppliedWorkRegrouper {
            connection: &self.connection,
            works: &self.works,
            lock_client: &self.lock_client,
            remover: self.remover(),
            parent,
            namespace,
        }
    }
}
