//! Selects the resources of placements on the hub, and keeps the selections up to date with watches.
//!
//! | module | purpose |
//! |---|---|
//! | [`matcher`] | parses and checks selectors |
//! | [`rules`] | kinds, objects and namespaces that are never placed |
//! | [`interest`] | from a changed object to the placements that select it |
//! | [`sanitise`], `written`, [`order`] | which parts of an object are stored, and where in the snapshot |
//! | `enveloped` | the same rules for objects in envelopes |
//! | `watches` | one metadata-only watch per kind that some placement needs, shared by all |
//! | `reconcile` | one selection for a placement |
//! | `remembered` | the objects that a placement has selected so far |
//! | `kept` | the last selection, while it is valid |
//! | `current` | whether that matches the API server |
//! | [`renders`] | envelopes that Addons have created: only complete renders count |
//! | [`listed`] | the same for the envelopes of `windlass place` |
//! | `settled` | what the latest snapshot adds to a selection |
//! | `tool_objects` | objects of the GitOps tool that applies the placement |
//! | `related` | objects that belong to the app, and are not selected |
//! | `proposed` | objects that a preview treats as applied |
//! | `fetch` | the selected objects, fetched once per version |
//! | `tool_write` | when Argo CD or Flux has last written an object |
//! | `excluded` | objects of kinds that are not placed, for commands that list them |
//! | `held` | objects of the latest snapshot that stay although the selectors no longer find them |
//! | `emptied` | whether an edit that selects nothing is held |
//! | `divided` | workloads whose replicas the clusters share; their scaling makes no new version |
//! | `stored` | whether a snapshot contains the selection, whichever hub has made it |
//!
//! The hub does not poll: a change of an object, of a namespace or of the available kinds wakes the placements that
//! it can affect, and these select again.

mod current;
pub mod divided;
mod emptied;
mod excluded;
mod fetch;
mod held;
mod kept;
mod proposed;
mod reconcile;
mod related;
mod remembered;
mod settled;
mod stored;
#[cfg(test)]
mod tests;
mod tool_objects;
pub(crate) mod tool_write;
mod values;
mod watches;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use kube::core::GroupVersionKind;
use kube::{Client, ResourceExt};
use parking_lot::Mutex;
use tokio::task::JoinHandle;
use windlass_api::ObjectKey;
use windlass_api::addon::RenderedEnvelope;
use windlass_api::placement::{ResourceIdentifier, ResourceSelectorTerm};
use windlass_api::registry::keys;
use windlass_cluster::{ApiError, Change, Discovery, clock};
use windlass_objects::manifest::ManifestId;
use windlass_plan::selection::chosen::Meta;
use windlass_plan::selection::error::SelectError;
use windlass_plan::selection::interest::{Interests, Object};
use windlass_plan::selection::left_out::{LeftOut, Reason};
use windlass_plan::selection::outcome::{Selection, hash_of};
use windlass_plan::selection::rules::ApiFilter;
use windlass_plan::selection::{listed, matcher, order, renders};

use self::divided::DivisionCache;
use self::emptied::HeldEditKinds;
use self::fetch::FetchedObjectStore;
pub(crate) use self::fetch::HubObject;
use self::held::HeldObjectTracker;
pub(crate) use self::kept::Known;
use self::kept::{SelectionCache, SelectionCacheInputs};
use self::reconcile::SelectionAttempt;
pub use self::remembered::previously_selected_objects;
use self::settled::CompletedSelectionCache;
use self::stored::SnapshotCheckCache;
pub use self::stored::content_awaiting_next_version;
use self::tool_objects::ToolObjectMemory;
use self::watches::SelectionWatches;

/// Pauses between the checks after a CRD or an APIService has changed. A server serves a new kind a moment after its
/// CRD is established, and its replicas do so some seconds later. Nothing reports when.
const SETTLING: [Duration; 3] = [
    Duration::from_millis(1200),
    Duration::from_secs(5),
    Duration::from_secs(25),
];

/// Label of the APIServices that an API server creates itself, for its own kinds and for CRDs.
const AUTOMANAGED: &str = "kube-aggregator.kubernetes.io/automanaged";

/// How often to check things whose changes no watch reports.
const BLIND: Duration = Duration::from_secs(30);

/// Converts an outage or a rejection of the API server to a selection error.
pub fn to_select_error(error: &ApiError) -> SelectError {
    SelectError::Api {
        message: error.message().to_owned(),
        retry: error.is_transient(),
    }
}

/// Selects the resources of placements, and watches them for changes. Clones share their state. The watches end when
/// the last clone is dropped.
#[derive(Clone)]
pub struct Resources {
    inner: Arc<ResourcesInner>,
}

/// Who selects.
pub enum SelectionCaller {
    Hub,
    /// A command, which selects once with a discovery of its own. With a namespace, it selects only for
    /// ResourcePlacements in it, and needs no rights in other namespaces.
    Command {
        namespace: Option<String>,
    },
}

impl SelectionCaller {
    fn namespace(&self) -> Option<String> {
        match self {
            Self::Hub => None,
            Self::Command { namespace } => namespace.clone(),
        }
    }
}

struct ResourcesInner {
    reader: SelectionCaller,
    discovery: Discovery,
    filter: Arc<ApiFilter>,
    on_change: Arc<dyn Fn(&ObjectKey) + Send + Sync>,
    interests: Mutex<Interests>,
    watches: SelectionWatches,
    store: FetchedObjectStore,
    kept: SelectionCache,
    stored: SnapshotCheckCache,
    holds: HeldObjectTracker,
    earlier: HeldEditKinds,
    divisions: DivisionCache,
    settled: CompletedSelectionCache,
    tool_objects: ToolObjectMemory,
    settling: Mutex<PendingGroupRechecks>,
    /// Number of selections so far.
    #[cfg(test)]
    selection_count: std::sync::atomic::AtomicUsize,
}

/// API groups whose kinds may be about to change.
#[derive(Default)]
struct PendingGroupRechecks {
    groups: BTreeSet<String>,
    /// Number of changes so far. Only the task of the last change may end the settling period.
    changes: u64,
    task: Option<JoinHandle<()>>,
}

impl Resources {
    /// Creates an instance without starting any watch. `on_change` is called with the placements whose selection may
    /// have changed, and must return quickly. The discovery is refreshed when CRDs and APIServices change, which helps
    /// its other users, too.
    pub fn new(
        reader: SelectionCaller,
        client: Client,
        discovery: Discovery,
        filter: ApiFilter,
        on_change: Arc<dyn Fn(&ObjectKey) + Send + Sync>,
    ) -> Self {
        let filter = Arc::new(filter);
        let inner = Arc::new_cyclic(|weak: &Weak<ResourcesInner>| {
            let (changed, health_changed) = (weak.clone(), weak.clone());
            let watches = SelectionWatches::new(
                client.clone(),
                reader.namespace(),
                Arc::new(move |kind, change| {
                    if let Some(inner) = changed.upgrade() {
                        inner.on_object_change(kind, change);
                    }
                }),
                Arc::new(move |kind| {
                    if let Some(inner) = health_changed.upgrade() {
                        inner.wake(inner.watches.users(kind));
                    }
                }),
            );
            ResourcesInner {
                reader,
                discovery,
                filter: Arc::clone(&filter),
                on_change,
                interests: Mutex::default(),
                watches,
                store: FetchedObjectStore::new(client, filter),
                kept: SelectionCache::default(),
                stored: SnapshotCheckCache::default(),
                holds: HeldObjectTracker::default(),
                earlier: HeldEditKinds::default(),
                divisions: DivisionCache::default(),
                settled: CompletedSelectionCache::default(),
                tool_objects: ToolObjectMemory::default(),
                settling: Mutex::default(),
                #[cfg(test)]
                selection_count: Default::default(),
            }
        });
        Self { inner }
    }

    /// The last selected objects of a placement, in their form on the hub.
    #[must_use]
    pub(crate) fn hub_objects(&self, placement: &ObjectKey) -> HashMap<ManifestId, HubObject> {
        self.inner.store.selected_objects(placement)
    }

    /// Those of them that Argo CD or Flux manages.
    pub(crate) fn tool_writes(
        &self,
        placement: &ObjectKey,
    ) -> HashMap<ManifestId, tool_write::ToolWrite> {
        self.inner.store.tool_writes(placement)
    }

    /// A placement's selection: the cached one, unless it may have changed. See [`Self::select`].
    pub(crate) async fn selected(
        &self,
        placement: &ObjectKey,
        selectors: &[ResourceSelectorTerm],
        remembered: &[ResourceIdentifier],
        placed: Option<&str>,
    ) -> Known {
        let kept = &self.inner.kept;
        let discovery_generation = || self.inner.discovery.generation();
        let mut basis = SelectionCacheInputs {
            selectors: selectors.to_vec(),
            discovery_generation: discovery_generation(),
        };
        // Changes of an Addon's status do not invalidate the last selection.
        let is_lost = self.inner.filter.renders().none_lost(placement, placed);
        if is_lost.is_ok()
            && let Some(known) = kept.get(placement, &basis, clock::monotonic())
        {
            return known;
        }
        kept.begin_selection(placement);
        let selection = self.select(placement, selectors, remembered, placed).await;
        let selection = selection.map(|(selection, _)| selection);
        if selection.is_err() {
            // The selection may itself have refreshed the discovery. The placement then selects again anyway.
            basis.discovery_generation = discovery_generation();
        }
        let outcome = selection.map(Arc::new);
        kept.store_result(placement, basis, outcome, clock::monotonic())
    }

    /// What a placement selects now, and what the selectors match and the rules omit.
    /// Call it only once at a time for each placement. `remembered`: the earlier
    /// selection, of which nothing is dropped because of an incomplete answer. `placed`: the renders of Addons in the
    /// latest version, as in the annotation of its master.
    ///
    /// # Errors
    /// See [`SelectError`]. The placement keeps its watches, because they report when the problem is fixed. If the
    /// selectors themselves must be fixed, it keeps only the watches of the kinds that it selects now.
    pub async fn select(
        &self,
        placement: &ObjectKey,
        selectors: &[ResourceSelectorTerm],
        remembered: &[ResourceIdentifier],
        placed: Option<&str>,
    ) -> Result<(Selection, Vec<LeftOut>), SelectError> {
        let inner = &*self.inner;
        crate::observe::selects();
        #[cfg(test)]
        inner
            .selection_count
            .fetch_add(1, std::sync::atomic::Ordering::Relaxed);
        inner.holds.record_unserved_kind(placement, None);
        let terms = matcher::read(selectors).map_err(|why| {
            inner.watches.leave_all_except(placement, &HashSet::new());
            SelectError::User(why)
        })?;
        let mut reconcile = SelectionAttempt::new(inner, placement, remembered);
        let chosen = reconcile
            .choose_objects(&terms)
            .await
            .inspect_err(|error| {
                if let (SelectError::User(_), Some(kinds)) =
                    (error, reconcile.kinds_to_keep(&terms))
                {
                    inner.watches.leave_all_except(placement, &kinds);
                }
            })?;
        let entries = inner.store.fetch(&chosen).await?;
        let vanished = fetch::vanished_uids(&chosen, &entries);
        inner.holds.record_vanished_uids(placement, vanished);
        let kinds = inner
            .earlier
            .kinds_to_watch(placement, reconcile.watched_kinds());
        inner.watches.leave_all_except(placement, &kinds);
        let (found, mut former) = reconcile.manifests_to_place(&entries);
        inner.store.set_selected(placement, entries);
        let renders = inner.filter.renders();
        let manifests = renders::settle(placement, found.clone(), renders)?;
        let mut manifests = listed::settle(selectors, manifests, &inner.filter)?;
        renders.none_lost(placement, placed)?;
        reconcile.record_unlisted_envelopes(&found, &manifests);
        reconcile
            .omit_tool_objects(&mut manifests, &mut former)
            .await?;
        manifests.sort_by_cached_key(|manifest| order::key(&manifest.id));
        let again = reconcile.needs_polling().then_some(BLIND);
        let (idle, left_out) = reconcile.into_notes_and_omissions();
        let selection = Selection {
            hash: hash_of(&manifests),
            manifests,
            idle,
            again,
            former,
        };
        Ok((selection, left_out))
    }

    /// Wakes the placements that select an envelope of an Addon, although the envelope itself has not changed: the
    /// Addon has started or stopped listing it.
    pub(crate) fn relisted(&self, addon: &str, envelope: &RenderedEnvelope) {
        let kind = renders::kind_of(envelope);
        let labels = BTreeMap::from([(keys::ADDON.to_owned(), addon.to_owned())]);
        let woken = self.inner.interests.lock().selecting(Object {
            kind: &kind,
            namespace: envelope.namespace.as_deref(),
            name: &envelope.name,
            labels: &labels,
        });
        self.inner.wake(woken.into_iter().collect());
    }

    /// The placements that select a Namespace of the hub.
    pub(crate) fn placements_selecting_namespace(&self, name: &str) -> BTreeSet<ObjectKey> {
        let kind = GroupVersionKind::gvk("", "v1", "Namespace");
        let Some(meta) = self.inner.watches.get(&kind, &ObjectKey::cluster(name)) else {
            return BTreeSet::new();
        };
        self.inner.interests.lock().selecting(Object {
            kind: &kind,
            namespace: None,
            name,
            labels: meta.labels(),
        })
    }

    /// Removes a placement's interest. Watches without users end, and objects that nobody selects are freed.
    pub(crate) fn forget(&self, placement: &ObjectKey) {
        self.inner.kept.forget(placement);
        self.inner.stored.forget(placement);
        self.inner.holds.forget(placement);
        self.inner.earlier.take(placement);
        self.inner.divisions.forget(placement);
        self.inner.settled.forget(placement);
        self.inner.tool_objects.forget(placement);
        self.inner.interests.lock().remove(placement);
        self.inner
            .watches
            .leave_all_except(placement, &HashSet::new());
        self.inner.store.set_selected(placement, Vec::new());
    }
}

impl ResourcesInner {
    /// Wakes the placements that selected an object before the change or select it now.
    fn on_object_change(self: &Arc<Self>, kind: &GroupVersionKind, change: &Change<Meta>) {
        let mut woken = BTreeSet::new();
        {
            let interests = self.interests.lock();
            for meta in [&change.old, &change.new].into_iter().flatten() {
                // The status mentions some of the objects that are skipped.
                let skipped = self.filter.skips(kind, &meta.metadata);
                if skipped.is_none_or(Reason::is_surprising) {
                    woken.extend(interests.selecting(Object {
                        kind,
                        namespace: meta.metadata.namespace.as_deref(),
                        name: &change.key.name,
                        labels: meta.labels(),
                    }));
                }
            }
        }
        if let (Some(deleted), None) = (&change.old, &change.new) {
            self.tool_objects.forget_object(kind, deleted);
        }
        woken.extend(self.holds.placements_missing_object(kind, &change.key));
        self.watches.retain_users(kind, &mut woken);
        // A command has fetched the kinds just before its first list. Each CRD in that list would discard them again.
        let is_known = change.initial && matches!(self.reader, SelectionCaller::Command { .. });
        if let Some(group) = affected_api_group(kind, change).filter(|_| !is_known) {
            self.discovery.invalidate();
            woken.extend(self.interests.lock().of_group(group));
            self.schedule_group_recheck(group);
        }
        self.wake(woken);
    }

    fn wake(&self, placements: BTreeSet<ObjectKey>) {
        self.kept.invalidate(&placements);
        for placement in placements {
            (self.on_change)(&placement);
        }
    }

    /// Checks an API group again in a while, together with the other groups that are still to be checked.
    fn schedule_group_recheck(self: &Arc<Self>, group: &str) {
        let mut settling = self.settling.lock();
        settling.groups.insert(group.to_owned());
        settling.changes += 1;
        let (weak, mine) = (Arc::downgrade(self), settling.changes);
        let task = clock::spawn("settling-kinds", async move {
            for pause in SETTLING {
                clock::sleep(pause).await;
                let Some(inner) = weak.upgrade() else { return };
                inner.requeue_outdated().await;
            }
            if let Some(inner) = weak.upgrade() {
                let mut settling = inner.settling.lock();
                if settling.changes == mine {
                    settling.groups.clear();
                }
            }
        });
        if let Some(old) = settling.task.replace(task) {
            old.abort();
        }
    }

    /// Wakes the placements whose selection used other kinds than the server serves now. Placements that could not
    /// select do so again in any case, because the server may serve one version of a group before the list of all
    /// kinds contains it.
    async fn requeue_outdated(&self) {
        self.discovery.refresh().await;
        let discovery_generation = self.discovery.generation();
        let groups = self.settling.lock().groups.clone();
        let interests = self.interests.lock();
        let mut woken: BTreeSet<ObjectKey> = groups
            .iter()
            .flat_map(|group| interests.of_group(group))
            .collect();
        drop(interests);
        woken.retain(|placement| {
            !self
                .kept
                .is_selection_known(placement, discovery_generation)
        });
        self.wake(woken);
    }
}

/// The API group whose kinds may appear, change or disappear with this object: the group of a CRD, or of another API
/// server to which the hub's API server forwards requests. APIServices that the API server creates for CRDs itself
/// add no information to those CRDs.
fn affected_api_group<'a>(kind: &GroupVersionKind, change: &'a Change<Meta>) -> Option<&'a str> {
    let either = change.new.as_ref().or(change.old.as_ref())?;
    let defines_kinds = *kind == crd_kind()
        || (*kind == api_service_kind() && !either.labels().contains_key(AUTOMANAGED));
    // The names of CRDs and APIServices end with their group: widgets.example.com, v1.example.com.
    let (_, group) = change.key.name.split_once('.').filter(|_| defines_kinds)?;
    Some(group)
}

fn id_of(kind: &GroupVersionKind, meta: &Meta) -> ManifestId {
    ManifestId {
        group: kind.group.clone(),
        version: kind.version.clone(),
        kind: kind.kind.clone(),
        namespace: meta.namespace(),
        name: meta.name_any(),
    }
}

fn crd_kind() -> GroupVersionKind {
    GroupVersionKind::gvk("apiextensions.k8s.io", "v1", "CustomResourceDefinition")
}

fn api_service_kind() -> GroupVersionKind {
    GroupVersionKind::gvk("apiregistration.k8s.io", "v1", "APIService")
}
