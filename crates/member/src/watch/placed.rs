//! Watches on applied objects: one per kind in use, filtered by the hub's label, so that other objects of the cluster
//! cost nothing. A change wakes the owners of the object, including earlier ones: an object that disappears from a
//! watch may have been deleted, or may have lost its label. Owners are Works or components ([`Scope`]). Below they
//! are called Works.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use dashmap::{DashMap, DashSet};
use futures::future::join_all;
use kube::core::{DynamicObject, GroupVersionKind};
use kube::runtime::watcher;
use kube::{Api, Client};
use parking_lot::{Mutex, MutexGuard};
use serde_json::Value;
use windlass_api::registry::keys;
use windlass_api::{ObjectKey, labels};
use windlass_cluster::cache::Similar;
use windlass_cluster::discovery::KnownKind;
use windlass_cluster::{Cache, CacheOptions, Change};
use windlass_objects::availability::{
    Availability, assess, has_earlier_pods, has_outdated_status, known_cause, lacks_status,
};
use windlass_objects::cause::Workload;
use windlass_objects::deletion::{is_container, is_crd};
use windlass_objects::hooks;
use windlass_objects::manifest::ManifestId;
use windlass_objects::outdated_pods::OutdatedPods;

use crate::rules::jobs::JobState;
use crate::rules::marks::{annotation, state_of, works_of};
use crate::watch::echoes::OwnWriteFilter;
use crate::watch::first_list::InitialListFilter;
use crate::watch::health_rules::RulesByWork;
use crate::watch::impact::{ChangeImpact, classify_change, is_status_new};
use crate::watch::memory::Memory;

/// How long a sync waits for a first list. After that, it reads each object. So a list that is rejected or slow
/// blocks nothing.
pub(crate) const SYNC_TIMEOUT: Duration = Duration::from_secs(2);
/// Delay before a sync if only a condition's message has changed. Some controllers put a counter or a time into
/// messages. Without the delay, each such update would cause a sync and a write on every cluster.
const MESSAGE_DELAY: Duration = Duration::from_secs(30);
/// The delay for changes that must be processed immediately.
pub(crate) const AT_ONCE: Duration = Duration::ZERO;

/// Called with the name of the owner whose objects have changed, and how long it may wait. One sync at the end of
/// that time covers all changes until then.
pub type Wake = Arc<dyn Fn(&str, Duration) + Send + Sync>;

/// Names of the owners of an object.
pub type Owners = Arc<dyn Fn(&DynamicObject) -> Vec<String> + Send + Sync>;

/// Which objects are watched, and which owners their changes wake.
#[derive(Clone)]
pub struct Scope {
    /// A label selector that matches all objects in the scope, and few others.
    pub selector: String,
    /// Returns the owners of an object.
    pub owners: Owners,
    /// Whether the state of an object has changed in a way that matters to its owners. Both versions have the same
    /// kind and generation.
    pub stands_otherwise: fn(&ManifestId, &DynamicObject, &DynamicObject) -> bool,
}

impl Scope {
    /// The objects that Works place.
    #[must_use]
    pub fn placed() -> Self {
        Self {
            selector: format!("{}={}", keys::PLACED, labels::PLACED_VALUE),
            owners: Arc::new(|object| works_of(object).map(str::to_owned).collect()),
            stands_otherwise: |id, was, is| {
                assess(id, was) != assess(id, is)
                    || lacks_status(id, was) != lacks_status(id, is)
                    || Workload::of(id, was) != Workload::of(id, is)
                    || has_earlier_pods(id, was) != has_earlier_pods(id, is)
                    || OutdatedPods::of(id, was) != OutdatedPods::of(id, is)
                    || annotation(is, keys::HOOK_RUN).is_some()
                        && (hooks::State::of(id, was) != hooks::State::of(id, is)
                            || hooks::is_unstarted_pod(id, was) != hooks::is_unstarted_pod(id, is))
            },
        }
    }
}

/// Caches the objects in a [`Scope`], and wakes their owners when they change.
pub struct Watches {
    client: Client,
    listener: Arc<ChangeListener>,
    state: Arc<Mutex<KindCaches>>,
    keeps_schemas: bool,
}

/// Receives changes, and wakes the affected owners.
struct ChangeListener {
    scope: Scope,
    wake: Wake,
    memory: Arc<Memory>,
    /// The resourceVersion that this engine last wrote, by the object's UID. These versions wake no owner.
    own: DashMap<String, String>,
    echoes: OwnWriteFilter,
    /// Works that are woken for every change of a status.
    mirrors: DashSet<String>,
    rules: RulesByWork,
    first_lists: InitialListFilter,
}

#[derive(Default)]
struct KindCaches {
    caches: HashMap<GroupVersionKind, Cache<DynamicObject>>,
    /// Kinds in use, by Work. Works with the same kinds share one set.
    uses: HashMap<String, Arc<HashSet<GroupVersionKind>>>,
}

impl Watches {
    /// Creates the set without starting a watch.
    #[must_use]
    pub fn new(client: Client, scope: Scope, wake: Wake, memory: Arc<Memory>) -> Self {
        Self {
            client,
            listener: Arc::new(ChangeListener::new(scope, wake, memory)),
            state: Arc::default(),
            keeps_schemas: true,
        }
    }

    /// Caches CustomResourceDefinitions without their schemas, which are most of a large app. Such an object is good
    /// only for its metadata and status. Its generation shows whether a schema has changed.
    pub(crate) fn without_schemas(self) -> Self {
        Self {
            keeps_schemas: false,
            ..self
        }
    }

    /// Sets which kinds a Work uses from now on. Starts missing watches, and ends unused ones. Waits for first lists,
    /// but not long.
    pub async fn claim(&self, work: &str, kinds: &[&KnownKind]) {
        let caches = self.set_used_kinds(work, kinds);
        let unsynced = caches
            .iter()
            .filter(|cache| !cache.is_synced() && cache.last_error().is_none());
        let first_lists = join_all(unsynced.map(Cache::wait_synced));
        // If a list takes too long, the objects are read one by one.
        drop(tokio::time::timeout(SYNC_TIMEOUT, first_lists).await);
        if !caches.iter().all(Cache::is_synced) {
            self.initial_list_filter().record_missed_list();
        }
    }

    pub(crate) fn initial_list_filter(&self) -> &InitialListFilter {
        &self.listener.first_lists
    }

    pub(crate) fn own_write_filter(&self) -> &OwnWriteFilter {
        &self.listener.echoes
    }

    /// Sets whether a Work is woken for every change of a status.
    pub fn mirror(&self, work: &str, yes: bool) {
        let mirrors = &self.listener.mirrors;
        if !yes {
            mirrors.remove(work);
        } else if !mirrors.contains(work) {
            mirrors.insert(work.to_owned());
        }
    }

    /// The health rules of the Works. A Work is woken when the result of a rule changes.
    pub(crate) fn health_rules(&self) -> &RulesByWork {
        &self.listener.rules
    }

    /// Whether an object is a definition with a health rule. A rule can read any field, also a schema.
    pub(crate) fn needs_schema(&self, work: &str, id: &ManifestId) -> bool {
        is_crd(id)
            && self
                .health_rules()
                .get(work)
                .is_some_and(|rules| rules.cover(id))
    }

    fn set_used_kinds(&self, work: &str, kinds: &[&KnownKind]) -> Vec<Cache<DynamicObject>> {
        let mut state = self.lock();
        let used: HashSet<_> = kinds
            .iter()
            .filter(|kind| kind.watchable)
            .map(|kind| gvk(kind))
            .collect();
        let former = match used.is_empty() {
            true => state.uses.remove(work),
            false if state.uses.get(work).is_some_and(|known| **known == used) => None,
            false => {
                let same = state.uses.values().find(|other| ***other == used).cloned();
                let same = same.unwrap_or_else(|| Arc::new(used.clone()));
                state.uses.insert(work.to_owned(), same)
            }
        };
        for kind in kinds.iter().filter(|kind| kind.watchable) {
            state
                .caches
                .entry(gvk(kind))
                .or_insert_with(|| self.start(kind));
        }
        let KindCaches { caches, uses } = &mut *state;
        for kind in former.iter().flat_map(|kinds| kinds.iter()) {
            if !uses.values().any(|kinds| kinds.contains(kind))
                && let Some(cache) = caches.remove(kind)
            {
                cache.stop();
            }
        }
        used.iter()
            .filter_map(|kind| caches.get(kind).cloned())
            .collect()
    }

    /// The cached object; none if it is missing, lacks the hub's label, or its kind is not cached.
    pub fn get(&self, kind: &KnownKind, id: &ManifestId) -> Option<Arc<DynamicObject>> {
        let cache = self.lock().caches.get(&gvk(kind)).cloned()?;
        cache.get(&key_of(id))
    }

    /// Makes the changes of an object wake a Work that is no longer among its owners. Returns whether that is new.
    pub(crate) fn wake_for(&self, live: &DynamicObject, work: &str) -> bool {
        self.listener.memory.record_placer(&live.metadata, work)
    }

    /// A function that wakes the owners of a cached object.
    pub(crate) fn owner_waker(&self) -> impl Fn(&ManifestId) + Send + Sync + use<> {
        let (state, listener) = (Arc::clone(&self.state), Arc::clone(&self.listener));
        move |id: &ManifestId| {
            let cache = state.lock().caches.get(&id.gvk()).cloned();
            let live = cache.and_then(|it| it.get(&key_of(id)));
            for work in live.iter().flat_map(|it| listener.owners(it)) {
                (listener.wake)(&work, AT_ONCE);
            }
        }
    }

    /// Whether changes of a kind are reported.
    pub fn is_watched(&self, kind: &KnownKind) -> bool {
        self.lock()
            .caches
            .get(&gvk(kind))
            .is_some_and(Cache::is_synced)
    }

    /// Adds an apply response to the cache without waking an owner.
    pub fn observe(&self, kind: &KnownKind, live: DynamicObject) {
        let Some(cache) = self.lock().caches.get(&gvk(kind)).cloned() else {
            return;
        };
        for work in self.listener.owners(&live) {
            self.own_write_filter().record_write(&work, &live.metadata);
        }
        let (uid, version) = state_of(&live);
        self.listener.own.insert(uid.clone(), version);
        cache.observe(live);
        self.listener.own.remove(&uid);
    }

    /// Ends all watches.
    pub fn stop(&self) {
        self.lock().caches.values().for_each(Cache::stop);
    }

    fn start(&self, kind: &KnownKind) -> Cache<DynamicObject> {
        let resource = &kind.resource;
        let template = ManifestId {
            group: resource.group.clone(),
            version: resource.version.clone(),
            kind: resource.kind.clone(),
            ..Default::default()
        };
        let listener = Arc::clone(&self.listener);
        let (state, key) = (Arc::downgrade(&self.state), gvk(kind));
        let is_listed = move || {
            state.upgrade().is_none_or(|state| {
                state
                    .lock()
                    .caches
                    .get(&key)
                    .is_none_or(Cache::reports_list)
            })
        };
        let options = CacheOptions {
            trim: match is_crd(&template) && !self.keeps_schemas {
                true => Some(trim_crd),
                false => Some(trim),
            },
            on_change: Arc::new(move |change: &Change<DynamicObject>| {
                if listener.first_lists.can_skip_wakeup(change) {
                    return;
                }
                listener.record_deleted_job(&template, change, &is_listed);
                listener.handle_change(&template, change);
            }),
            ..Default::default()
        };
        let labelled = watcher::Config::default().labels(&self.listener.scope.selector);
        Cache::start_packed(
            "placed",
            Api::all_with(self.client.clone(), resource),
            labelled,
            options,
            Similar::ByKey,
        )
    }

    fn lock(&self) -> MutexGuard<'_, KindCaches> {
        self.state.lock()
    }
}

impl ChangeListener {
    fn new(scope: Scope, wake: Wake, memory: Arc<Memory>) -> Self {
        let waker = Arc::clone(&wake);
        Self {
            scope,
            wake,
            memory,
            own: DashMap::new(),
            echoes: OwnWriteFilter::new(move |work| waker(work, AT_ONCE)),
            mirrors: DashSet::new(),
            rules: RulesByWork::default(),
            first_lists: InitialListFilter::default(),
        }
    }

    /// The owners that an object names, or else the Works that have recognized it as theirs.
    fn owners(&self, object: &DynamicObject) -> Vec<String> {
        let named = (self.scope.owners)(object);
        match named.is_empty() {
            true => self.memory.placers(&object.metadata),
            false => named,
        }
    }

    /// Remembers how a deleted Job has ended. If only a list shows the deletion, it may have finished unseen.
    fn record_deleted_job(
        &self,
        template: &ManifestId,
        change: &Change<DynamicObject>,
        is_listed: impl Fn() -> bool,
    ) {
        if let (Some(old), None) = (&change.old, &change.new)
            && let Some(state) = JobState::of(template, old)
            && (state != JobState::Unfinished || !is_listed())
        {
            let id = id_for_key(template, &change.key);
            let mut owners = self.rules.works_with_rules(|| self.owners(old)).into_iter();
            let verdict = owners.find_map(|(_, rules)| rules.assess(&id, old));
            let state = match state {
                JobState::Unfinished => state,
                ended => ended.with_health_verdict(verdict.as_ref()),
            };
            self.memory.record_deleted_job(&id, state_of(old).0, state);
        }
    }

    fn handle_change(&self, template: &ManifestId, change: &Change<DynamicObject>) {
        let id = id_for_key(template, &change.key);
        for work in self.memory.sharing_works(&id) {
            (self.wake)(&work, AT_ONCE);
        }
        match &change.new {
            None => {
                // A Work that waits for another placement to release the object can continue.
                let waiting = self.memory.waiting(&id);
                self.memory.forget(&id);
                waiting.iter().for_each(|work| (self.wake)(work, AT_ONCE));
            }
            Some(new) => {
                let (uid, version) = state_of(new);
                if self.own.get(&uid).is_some_and(|own| *own == version) {
                    // This change matters only to earlier owners that have lost the object to another one.
                    let owners = self.owners(new);
                    let before = change.old.iter().flat_map(|old| self.owners(old));
                    before
                        .filter(|owner| !owners.contains(owner))
                        .for_each(|owner| (self.wake)(&owner, AT_ONCE));
                    return;
                }
                let impact = classify_change(template, change, self.scope.stands_otherwise);
                if impact != ChangeImpact::State {
                    self.handle_same_state(change, new, impact);
                    self.handle_health_change(&id, change, new);
                    return;
                }
                if is_container(&id) {
                    self.memory.retry(&id);
                }
            }
        }
        let owners: BTreeSet<String> = change
            .old
            .iter()
            .chain(&change.new)
            .flat_map(|object| self.owners(object))
            .collect();
        if let (Some(old), None) = (&change.old, &change.new) {
            self.memory.forget_placers(&old.metadata);
        }
        let new = change.new.as_ref().map(|new| &new.metadata);
        for work in owners {
            self.echoes.handle_watch_event(&work, new);
        }
    }

    /// Wakes the owners whose health rules have another result. A rule can read any field.
    fn handle_health_change(
        &self,
        id: &ManifestId,
        change: &Change<DynamicObject>,
        new: &DynamicObject,
    ) {
        for (work, rules) in self.rules.works_with_rules(|| self.owners(new)) {
            let result = |live| Some((rules.assess(id, live)?, has_outdated_status(live)));
            let (old, now) = (change.old.as_deref(), result(new));
            if old.and_then(result) != now {
                (self.wake)(&work, AT_ONCE);
            } else if now.is_some_and(|(verdict, _)| verdict != Availability::Available)
                && old.and_then(|old| known_cause(id, old)) != known_cause(id, new)
            {
                (self.wake)(&work, MESSAGE_DELAY);
            }
        }
    }

    /// Handles a change that leaves the object's state the same.
    fn handle_same_state(
        &self,
        change: &Change<DynamicObject>,
        new: &DynamicObject,
        impact: ChangeImpact,
    ) {
        let is_mirrored = !self.mirrors.is_empty() && is_status_new(change);
        if !is_mirrored && impact == ChangeImpact::Nothing {
            return;
        }
        for work in self.owners(new) {
            if is_mirrored && self.mirrors.contains(&work) {
                (self.wake)(&work, AT_ONCE);
            } else if impact == ChangeImpact::Message {
                (self.wake)(&work, MESSAGE_DELAY);
            }
        }
    }
}

pub(crate) fn gvk(kind: &KnownKind) -> GroupVersionKind {
    GroupVersionKind::gvk(
        &kind.resource.group,
        &kind.resource.version,
        &kind.resource.kind,
    )
}

pub(crate) fn key_of(id: &ManifestId) -> ObjectKey {
    ObjectKey::namespaced(id.namespace.clone().unwrap_or_default(), id.name.clone())
}

fn id_for_key(template: &ManifestId, key: &ObjectKey) -> ManifestId {
    ManifestId {
        namespace: Some(key.namespace.clone()).filter(|namespace| !namespace.is_empty()),
        name: key.name.clone(),
        ..template.clone()
    }
}

/// Drops the content of last-applied annotations. They are as large as the object, and no reader needs them.
fn trim(object: &mut DynamicObject) {
    let Some(annotations) = &mut object.metadata.annotations else {
        return;
    };
    annotations.remove("kubectl.kubernetes.io/last-applied-configuration");
    if let Some(record) = annotations.get_mut(labels::LAST_APPLIED) {
        record.clear();
    }
}

/// Gives a CustomResourceDefinition its cached form. The missing managed fields show that it is incomplete.
pub(crate) fn trim_crd(definition: &mut DynamicObject) {
    definition.metadata.managed_fields = None;
    trim(definition);
    let versions = definition.data.pointer_mut("/spec/versions");
    let versions = versions.and_then(Value::as_array_mut).into_iter().flatten();
    for version in versions.filter_map(Value::as_object_mut) {
        version.remove("schema");
    }
}

/// Waits until the first list of a watch is complete or has failed, but no longer than [`SYNC_TIMEOUT`].
pub(super) async fn wait_for_initial_list(cache: &Cache<DynamicObject>) {
    drop(tokio::time::timeout(SYNC_TIMEOUT, cache.wait_synced_or_failed()).await);
}

/// Waits until a watch has the cluster's current objects or fails again, but not long. After an outage, its own pause
/// could last half a minute, and a sync would report available objects with outdated facts about them.
pub(super) async fn catch_up(cache: &Cache<DynamicObject>) {
    if cache.failure().is_some() {
        drop(tokio::time::timeout(SYNC_TIMEOUT, cache.retry_after_outage()).await);
    } else if !cache.is_synced() {
        wait_for_initial_list(cache).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{change, id_for};
    use serde_json::json;

    #[test]
    fn message_only_change_wakes_the_owner_after_a_delay() {
        let (told, woken) = std::sync::mpsc::channel();
        let wake: Wake = Arc::new(move |work, wait| told.send((work.to_owned(), wait)).unwrap());
        let scope = Scope {
            owners: Arc::new(|_| vec!["a".to_owned()]),
            ..Scope::placed()
        };
        let listener = ChangeListener::new(scope, wake, Arc::default());
        let site = id_for("example.com/v1", "Site");
        let waits = |reason: &str, message: &str| {
            json!({"metadata": {"name": "a", "generation": 1}, "status": {"conditions": [
                {"type": "Ready", "status": "False", "reason": reason, "message": message}]}})
        };
        let handle_change = |new: Value| {
            listener.handle_change(&site, &change(waits("R", "1 of 2"), new));
            woken.try_iter().collect::<Vec<_>>()
        };
        assert_eq!(handle_change(waits("R", "1 of 2")), []);
        assert_eq!(
            handle_change(waits("R", "2 of 2")),
            [("a".to_owned(), MESSAGE_DELAY)]
        );
        assert_eq!(
            handle_change(waits("S", "1 of 2")),
            [("a".to_owned(), AT_ONCE)]
        );
    }

    #[test]
    fn cache_drops_the_content_of_last_applied_annotations() {
        let mut object: DynamicObject = serde_json::from_value(json!({"metadata": {"name": "a", "annotations": {
            "kubectl.kubernetes.io/last-applied-configuration": "{}", labels::LAST_APPLIED: "{}", "mine": "1"}}}))
        .unwrap();
        trim(&mut object);
        let left = object.metadata.annotations.unwrap();
        assert_eq!(left.get(labels::LAST_APPLIED).map(String::as_str), Some(""));
        assert_eq!(left.len(), 2);
    }
}
