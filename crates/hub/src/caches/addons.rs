//! Caches for add-ons: repositories, their charts, Addons and their envelopes. Only the metadata of Secrets is
//! cached, and only of those in the hub's own namespace, whatever a repository refers to.

mod last_renders;
pub(crate) mod own_values;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind, PartialObjectMeta};
use kube::runtime::watcher;
use kube::{Api, Client, ResourceExt};
use parking_lot::Mutex;
use windlass_addons::catalogue::InUse;
use windlass_addons::version::Loose;
use windlass_api::addon::{Addon, AddonChart, AddonRepository, RepositorySpec};
use windlass_api::member::MemberCluster;
use windlass_api::registry::keys;
use windlass_api::registry::keys::{CLASS, DEPENDS_ON};
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, PLACEMENT_GROUP, STORAGE_VERSION, names, values};
use windlass_cluster::cache::OnChange;
use windlass_cluster::{Cache, CacheOptions, CacheSet, Index, Queue, clock};
use windlass_plan::selection::renders::{Listing, Renders};

use self::last_renders::LastRenders;
use self::own_values::OwnValues;
use super::BY_PLACEMENT;
use crate::caches::{indexed_options, unindexed_options};
use crate::queues::{Queues, enqueue};

/// Index of repositories: the Secrets that they refer to.
pub(crate) const BY_SECRET: &str = "secret";
/// Index of AddonCharts and Addons: their repository.
pub(crate) const BY_REPOSITORY: &str = "repository";
/// Index of envelopes: the Addon in their label.
pub(crate) const BY_ADDON: &str = "addon";

/// Index of Addons: an empty text if they have `clusterValues`.
const WITH_RULES: &str = "rules";
/// The annotations that an Addon passes on to its placement.
pub(crate) const COPIED: [&str; 6] = [
    CLASS,
    DEPENDS_ON,
    keys::SKIP_DELETE_HOOKS,
    keys::DISPOSABLE_DATA,
    keys::ALLOW_RECREATE,
    keys::RESTART_ON_CONFIG_CHANGE,
];

/// Metadata of an object.
pub(crate) type DynamicObjectMeta = PartialObjectMeta<DynamicObject>;

/// Provides the change handlers for the caches of add-ons.
pub trait Triggers {
    /// Handles changes of Addons.
    fn addon(&self) -> OnChange<Addon>;
    /// Handles changes of AddonRepositories.
    fn repository(&self, addons: &Cache<Addon>) -> OnChange<AddonRepository>;
    /// Handles changes of AddonCharts.
    fn chart(&self, addons: &Cache<Addon>, wanted: &Wanted) -> OnChange<AddonChart>;
    /// Handles changes of Secrets in the hub's namespace.
    fn repository_secret(
        &self,
        repositories: &Cache<AddonRepository>,
    ) -> OnChange<DynamicObjectMeta>;
    /// Handles changes of the envelopes that Addons created.
    fn envelope(&self) -> OnChange<DynamicObjectMeta>;
}

/// The caches that the actors of Addons and repositories read. Clones share their state.
#[derive(Clone)]
pub struct AddonCaches {
    /// All AddonRepositories on the hub.
    pub repositories: Cache<AddonRepository>,
    /// The charts that the repositories offer.
    pub charts: Cache<AddonChart>,
    /// All Addons on the hub.
    pub addons: Cache<Addon>,
    /// The same Addons, in the watch that wakes their actors.
    pub(crate) of_actors: Cache<Addon>,
    /// Metadata of the Secrets in the hub's namespace.
    pub(crate) secrets: Cache<DynamicObjectMeta>,
    /// Metadata of ClusterResourceEnvelopes and ResourceEnvelopes that Addons have created.
    pub(crate) envelopes: [Cache<DynamicObjectMeta>; 2],
    /// Repositories that must be read before their normal time.
    pub(crate) wanted: Wanted,
    /// The renders of deleted Addons, for their `pre-delete` hooks.
    pub(crate) last_renders: LastRenders,
    pub(crate) own_values: OwnValues,
}

impl AddonCaches {
    /// Starts the watches.
    #[must_use]
    pub fn start(
        client: &Client,
        caches: &CacheSet,
        queues: &Queues,
        triggers: &impl Triggers,
    ) -> Self {
        let all = watcher::Config::default;
        let wanted = Wanted::new(queues.repositories.clone());
        let addons = caches.start(
            "add-ons",
            Api::all(client.clone()),
            all(),
            CacheOptions {
                indexes: vec![
                    Index {
                        name: BY_REPOSITORY,
                        values: |addon: &Addon| vec![addon.spec.chart.repository.clone()],
                    },
                    Index {
                        name: BY_PLACEMENT,
                        values: |addon: &Addon| vec![addon_placement_name(addon)],
                    },
                ],
                on_change: triggers.addon(),
                ..Default::default()
            },
        );
        let repositories = caches.start(
            "add-on repositories",
            Api::all(client.clone()),
            all(),
            indexed_options(
                triggers.repository(&addons),
                BY_SECRET,
                |repository: &AddonRepository| {
                    secrets_of(&repository.spec).map(str::to_owned).collect()
                },
            ),
        );
        let envelopes = [
            ("ClusterResourceEnvelope", "cluster envelopes of add-ons"),
            ("ResourceEnvelope", "envelopes of add-ons"),
        ];
        let envelopes = envelopes.map(|(kind, name)| {
            let kind = GroupVersionKind::gvk(PLACEMENT_GROUP, STORAGE_VERSION, kind);
            caches.start(
                name,
                Api::<DynamicObjectMeta>::all_with(client.clone(), &ApiResource::from_gvk(&kind)),
                all().labels(keys::ADDON),
                indexed_options(triggers.envelope(), BY_ADDON, |meta| {
                    let addon = meta.labels().get(keys::ADDON);
                    addon.cloned().into_iter().collect()
                }),
            )
        });
        Self {
            secrets: caches.start(
                "secrets of add-on repositories",
                Api::namespaced_with(
                    client.clone(),
                    names::HUB_NAMESPACE,
                    &ApiResource::erase::<Secret>(&()),
                ),
                all(),
                unindexed_options(triggers.repository_secret(&repositories)),
            ),
            charts: caches.start(
                "add-on charts",
                Api::all(client.clone()),
                all(),
                indexed_options(
                    triggers.chart(&addons, &wanted),
                    BY_REPOSITORY,
                    |chart: &AddonChart| vec![chart.spec.repository.clone()],
                ),
            ),
            of_actors: caches.start(
                "add-ons of actors",
                Api::all(client.clone()),
                all(),
                indexed_options(enqueue_changed(queues), WITH_RULES, |addon: &Addon| {
                    Vec::from_iter(
                        (!addon.spec.options.values_rules().is_empty()).then(String::new),
                    )
                }),
            ),
            addons,
            envelopes,
            repositories,
            wanted,
            last_renders: LastRenders::default(),
            own_values: OwnValues::default(),
        }
    }

    /// Call this when this process becomes the leader. AddonCharts that another process has deleted in the meantime
    /// are not lost, so their repositories need not be read early.
    pub fn lead(&self) {
        self.wanted.state.lock().repositories.clear();
    }

    /// The versions of a repository's charts that Addons run or specify. They are kept even beyond the limit.
    #[must_use]
    pub(crate) fn in_use(&self, repository: &str) -> InUse {
        let mut in_use = InUse::new();
        for addon in self.addons.by_index(BY_REPOSITORY, repository) {
            let chart = &addon.spec.chart;
            let asked = chart.version.as_deref().and_then(Loose::parse);
            let status = addon.status.as_ref();
            let runs = status.filter(|status| {
                let of = status.chosen_for.as_ref();
                of.is_some_and(|of| of.repository == repository && of.name == chart.name)
            });
            let versions = in_use.entry(chart.name.clone()).or_default();
            versions.extend(runs.and_then(|status| status.version.clone()));
            versions.extend(asked.map(|asked| asked.text));
        }
        in_use.retain(|_, versions| {
            versions.sort();
            versions.dedup();
            !versions.is_empty()
        });
        in_use
    }

    /// The envelopes that each Addon lists in its status. Selection uses them to recognize complete renders.
    #[must_use]
    pub fn renders(&self) -> Renders {
        let addons = self.addons.clone();
        Renders::new(Arc::new(move |placement| {
            if !placement.namespace.is_empty() {
                return Vec::new();
            }
            let own = addons.by_index(BY_PLACEMENT, &placement.name);
            own.iter().map(|addon| Listing::of(addon)).collect()
        }))
    }

    /// The Addons that use a placement.
    #[must_use]
    pub fn of_placement(&self, name: &str) -> Vec<Arc<Addon>> {
        self.addons.by_index(BY_PLACEMENT, name)
    }

    /// Whether an owner is an existing Addon.
    #[must_use]
    pub(crate) fn is_there(&self, owner: &OwnerReference) -> bool {
        let addon = self.addons.get(&ObjectKey::cluster(&owner.name));
        addon.is_some_and(|addon| addon.uid().as_ref() == Some(&owner.uid))
    }

    /// The Addon that owns a placement, while it waits for the hub to finish its deletion.
    pub(crate) fn deleted_owner_of(&self, placement: &Placement) -> Option<Arc<Addon>> {
        let mut owners = placement.owner_references().iter();
        let owner = owners.find(|it| it.kind == "Addon")?;
        let addon = self.of_actors.get(&ObjectKey::cluster(&owner.name))?;
        let is_awaited = addon.metadata.deletion_timestamp.is_some()
            && windlass_api::finalizers::has(&*addon, keys::ADDON_CLEANUP);
        (is_awaited && addon.metadata.uid.as_ref() == Some(&owner.uid)).then_some(addon)
    }

    /// Caches an Addon that was written.
    pub(crate) fn observe(&self, live: &Addon) {
        self.addons.observe(live.clone());
        self.of_actors.observe(live.clone());
    }

    /// Adds to a handler of MemberClusters: their labels and values decide which variants Addons need.
    pub(crate) fn with_variant_trigger(
        &self,
        queues: &Queues,
        next: OnChange<MemberCluster>,
    ) -> OnChange<MemberCluster> {
        let (addons, queue) = (self.of_actors.clone(), queues.addons.clone());
        Arc::new(move |change| {
            next(change);
            let [old, new] =
                [&change.old, &change.new].map(|it| it.as_deref().map(values::labels_and_values));
            if !change.initial && old != new {
                addons
                    .keys_by_index(WITH_RULES, "")
                    .into_iter()
                    .for_each(|key| queue.add(key.name));
            }
        })
    }

    /// Returns the cached metadata of an envelope.
    pub(crate) fn envelope(
        &self,
        namespaced: bool,
        key: &ObjectKey,
    ) -> Option<Arc<DynamicObjectMeta>> {
        self.envelopes[usize::from(namespaced)].get(key)
    }

    /// The envelopes with the label of an Addon, each with whether it is namespaced.
    pub(crate) fn envelopes_of(&self, addon: &str) -> Vec<(bool, Arc<DynamicObjectMeta>)> {
        let of = |namespaced: bool| {
            let found = self.envelopes[usize::from(namespaced)].by_index(BY_ADDON, addon);
            found.into_iter().map(move |meta| (namespaced, meta))
        };
        of(false).chain(of(true)).collect()
    }

    pub(crate) fn observe_envelope(&self, namespaced: bool, live: &DynamicObject) {
        self.envelopes[usize::from(namespaced)].observe(DynamicObjectMeta {
            types: live.types.clone(),
            metadata: live.metadata.clone(),
            _phantom: std::marker::PhantomData,
        });
    }
}

/// Repositories that must be read before their normal time: an Addon specifies a version that the AddonCharts omit, or
/// an AddonChart was deleted. Clones share their state.
#[derive(Clone)]
pub struct Wanted {
    state: Arc<Mutex<ReadRequestState>>,
    queue: Queue<String>,
}

#[derive(Default)]
struct ReadRequestState {
    repositories: BTreeMap<String, ReadRequest>,
    last: ReadRequest,
    /// AddonCharts that the hub itself deletes.
    pruned: BTreeSet<String>,
    /// The last read request of each Addon and its time, so that no request is made twice.
    asked: BTreeMap<String, (String, Timestamp)>,
}

/// Identifies a request to read a repository, so that a request that arrives during the read stays pending.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ReadRequest(u64);

impl ReadRequestState {
    fn request_read(&mut self, repository: &str) {
        self.last = ReadRequest(self.last.0.wrapping_add(1));
        self.repositories.insert(repository.to_owned(), self.last);
    }
}

impl Wanted {
    fn new(queue: Queue<String>) -> Self {
        Self {
            state: Arc::default(),
            queue,
        }
    }

    /// Requests a read of the repository, unless the Addon has already made the same request. Returns the time of the
    /// request.
    pub(crate) fn request_read(&self, repository: &str, addon: &str, words: String) -> Timestamp {
        let mut state = self.state.lock();
        if let Some((before, at)) = state.asked.get(addon)
            && *before == words
        {
            return *at;
        }
        let now = clock::now();
        state.asked.insert(addon.to_owned(), (words, now));
        state.request_read(repository);
        drop(state);
        self.queue.add(repository.to_owned());
        now
    }

    /// Drops the request of a deleted Addon.
    pub(crate) fn forget_addon(&self, addon: &str) {
        self.state.lock().asked.remove(addon);
    }

    /// The last request to read the repository, unless it was fulfilled.
    pub(crate) fn pending_read(&self, repository: &str) -> Option<ReadRequest> {
        self.state.lock().repositories.get(repository).copied()
    }

    /// Marks a request as fulfilled. Call it once the status contains the result of a read that started after the
    /// request.
    pub(crate) fn complete_read(&self, repository: &str, request: ReadRequest) {
        let mut state = self.state.lock();
        if state.repositories.get(repository) == Some(&request) {
            state.repositories.remove(repository);
        }
    }

    /// Drops the requests for a deleted repository.
    pub(crate) fn forget_repository(&self, repository: &str) {
        self.state.lock().repositories.remove(repository);
    }

    /// Records that the hub is about to delete an AddonChart.
    pub(crate) fn expect_chart_deletion(&self, chart: &str) {
        self.state.lock().pruned.insert(chart.to_owned());
    }

    /// Undoes [`Self::expect_chart_deletion`] after a failed deletion.
    pub(crate) fn cancel_expected_deletion(&self, chart: &str) {
        self.state.lock().pruned.remove(chart);
    }

    /// Requests a read to restore a deleted AddonChart, unless the hub deleted it.
    pub(crate) fn on_chart_deleted(&self, chart: &str, repository: &str) {
        let mut state = self.state.lock();
        if state.pruned.remove(chart) {
            return;
        }
        state.request_read(repository);
        drop(state);
        self.queue.add(repository.to_owned());
    }
}

/// Whether a change of an Addon can matter to its actor.
fn needs_reconcile(old: Option<&Addon>, new: Option<&Addon>) -> bool {
    let (Some(old), Some(new)) = (old, new) else {
        return true;
    };
    old.metadata.generation != new.metadata.generation
        || old.metadata.deletion_timestamp != new.metadata.deletion_timestamp
        || old.metadata.uid != new.metadata.uid
        || COPIED
            .iter()
            .any(|key| old.annotations().get(*key) != new.annotations().get(*key))
        || old.status != new.status
}

/// Wakes the actor of an Addon.
pub(crate) fn enqueue_changed(queues: &Queues) -> OnChange<Addon> {
    let queues = queues.clone();
    Arc::new(move |change| {
        let [old, new] = [&change.old, &change.new].map(Option::as_deref);
        if needs_reconcile(old, new)
            && !queues
                .own
                .is_only_own_write(change, |addon| addon.status.as_ref())
        {
            enqueue(&queues.addons, change.key.name.clone(), change.initial);
        }
    })
}

/// Names of the Secrets that are needed to read a repository.
fn secrets_of(spec: &RepositorySpec) -> impl Iterator<Item = &str> {
    let references = [&spec.secret_ref, &spec.cert_secret_ref];
    references
        .into_iter()
        .flatten()
        .map(|reference| reference.name.as_str())
}

/// Name of the placement of an Addon.
#[must_use]
pub fn addon_placement_name(addon: &Addon) -> String {
    match &addon.spec.placement.reference {
        Some(reference) => reference.name.clone(),
        None => format!("{}{}", names::ADDON_PLACEMENT_PREFIX, addon.name_any()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn read_request_stays_pending_until_a_later_read_completes() {
        let queue = Queue::new();
        let wanted = Wanted::new(queue.clone());
        assert_eq!(wanted.pending_read("charts"), None);
        wanted.request_read("charts", "web", "1.0.0".to_owned());
        let first = wanted.pending_read("charts").expect("asked for");
        assert_eq!(queue.len(), 1, "the repository is looked at");
        assert_eq!(
            wanted.pending_read("charts"),
            Some(first),
            "looking meets nothing"
        );
        wanted.on_chart_deleted("charts.web", "charts");
        wanted.complete_read("charts", first);
        let second = wanted
            .pending_read("charts")
            .expect("it came while that was read");
        assert_ne!(first, second);
        wanted.request_read("charts", "web", "1.0.0".to_owned());
        assert_eq!(
            wanted.pending_read("charts"),
            Some(second),
            "the same words"
        );
        wanted.complete_read("charts", second);
        assert_eq!(wanted.pending_read("charts"), None);
        wanted.expect_chart_deletion("charts.web");
        wanted.on_chart_deleted("charts.web", "charts");
        assert_eq!(wanted.pending_read("charts"), None, "that was the hub");
        wanted.request_read("charts", "api", "1.0.0".to_owned());
        wanted.forget_repository("charts");
        assert_eq!(wanted.pending_read("charts"), None);
    }
}
