//! Caches of placement classes, metric checks and update strategies. Their watches start when the first placement names
//! a class. So a fleet without classes causes no request, and needs neither their CRDs nor rights for them.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use dashmap::{DashMap, Entry};
use kube::runtime::watcher;
use kube::{Api, Client};
use windlass_api::ObjectKey;
use windlass_api::class::{GateReason, PlacementClass};
use windlass_api::scoped::{MetricCheck, UpdateRun, UpdateStrategy};
use windlass_cluster::cache::OnChange;
use windlass_cluster::{Cache, CacheSet, clock};
use windlass_gates::{Class, Problem};
use windlass_health_rules::Rules;

use super::scoped::ScopedCache;
use super::{indexed_options, unindexed_options};

/// Index of placements: the name of their class.
pub(crate) const BY_CLASS: &str = "class";
/// Index of metric checks: their update run.
const BY_RUN: &str = "run";
/// How long a reconcile waits for the first lists.
const FIRST_LISTS: Duration = Duration::from_secs(5);

/// The change handlers of the caches.
pub(crate) struct ClassChangeHandlers {
    pub class: OnChange<PlacementClass>,
    pub check: OnChange<MetricCheck>,
    pub strategy: OnChange<UpdateStrategy>,
    /// Called once, when all caches have their first lists.
    pub synced: Arc<dyn Fn() + Send + Sync>,
}

struct ClassWatches {
    set: CacheSet,
    classes: Cache<PlacementClass>,
    checks: ScopedCache<MetricCheck>,
    strategies: ScopedCache<UpdateStrategy>,
    syncing: tokio::task::JoinHandle<()>,
}

/// A class object, and the result of its validation.
type ClassValidation = (Arc<PlacementClass>, Result<Arc<Class>, Problem>);

/// A valid class, and its health rules.
type ClassWithHealthRules = (Arc<Class>, Arc<Rules>);

/// What the hub knows about the health rules of a class.
pub(crate) enum LastHealthRules {
    /// The first list of classes is under way.
    Listing,
    /// The first list of classes has failed.
    Unlisted,
    /// No valid version of the class is known, or the last one does not allow the placement.
    Unusable,
    Known(Arc<Rules>),
}

/// The caches that classes need. Clones share their state.
#[derive(Clone)]
pub(crate) struct ClassCaches {
    client: Client,
    handlers: Arc<ClassChangeHandlers>,
    watches: Arc<OnceLock<ClassWatches>>,
    validated: Arc<DashMap<String, ClassValidation>>,
    /// The last valid version of each class. It outlives the class, so that a deletion makes nothing available.
    last_valid: Arc<DashMap<String, ClassWithHealthRules>>,
}

impl ClassCaches {
    /// Creates the caches without starting a watch.
    pub(crate) fn new(client: &Client, handlers: ClassChangeHandlers) -> Self {
        Self {
            client: client.clone(),
            handlers: Arc::new(handlers),
            watches: Arc::default(),
            validated: Arc::default(),
            last_valid: Arc::default(),
        }
    }

    /// Starts the watches if this is the first call, and waits until they have their lists or fail.
    pub(crate) async fn start(&self) {
        let watches = self.watches.get_or_init(|| self.start_watches());
        tokio::select! {
            biased;
            () = watches.set.wait_synced() => {}
            () = watches.classes.wait_failing(true) => {}
            () = clock::sleep(FIRST_LISTS) => {}
        }
    }

    fn start_watches(&self) -> ClassWatches {
        // The hub's readiness must not depend on these caches, so they have their own set.
        let (client, handlers, set) = (&self.client, &self.handlers, CacheSet::default());
        let classes = set.start(
            "placementclasses",
            Api::all(client.clone()),
            watcher::Config::default(),
            unindexed_options(Arc::clone(&handlers.class)),
        );
        let checks = ScopedCache::start("metric checks", client, &set, || {
            indexed_options(Arc::clone(&handlers.check), BY_RUN, |check| {
                vec![run_of(check).to_string()]
            })
        });
        let strategies = ScopedCache::start("update strategies", client, &set, || {
            unindexed_options(Arc::clone(&handlers.strategy))
        });
        let (all, synced) = (set.clone(), Arc::clone(&handlers.synced));
        let syncing = clock::spawn("classes", async move {
            all.wait_synced().await;
            synced();
        });
        ClassWatches {
            set,
            classes,
            checks,
            strategies,
            syncing,
        }
    }

    /// Ends the watches.
    pub(crate) fn stop(&self) {
        if let Some(watches) = self.watches.get() {
            watches.set.stop();
            watches.syncing.abort();
        }
    }

    /// The class with this name. Call [`Self::start`] first.
    pub(crate) fn get(&self, name: &str) -> Result<Arc<Class>, Problem> {
        let unreadable = |why: &str| Err(Problem::class_unreadable(name, why));
        let Some(watches) = self.watches.get() else {
            return unreadable("the hub has not listed the classes yet");
        };
        if let Some(why) = watches.set.unsynced().first() {
            return unreadable(&format!(
                "{why}. If this lasts, update the CRDs and the hub's rights (docs/operations/upgrade.md)"
            ));
        }
        self.get_from_cache(watches, name)
    }

    /// The health rules of the last valid version of a class, for a placement. Starts the watches.
    pub(crate) async fn last_health_rules(
        &self,
        name: &str,
        placement: &ObjectKey,
    ) -> LastHealthRules {
        let watches = self.watches.get_or_init(|| self.start_watches());
        if !watches.classes.is_synced() {
            self.start().await;
        }
        if !watches.classes.is_synced() {
            let error = watches.classes.last_error();
            return error.map_or(LastHealthRules::Listing, |_| LastHealthRules::Unlisted);
        }
        // This updates the last valid version. The placement's status reports a problem.
        drop(self.get_from_cache(watches, name));
        let last = self.last_valid.get(name);
        let last = last.filter(|last| last.0.admits(placement).is_ok());
        last.map_or(LastHealthRules::Unusable, |last| {
            LastHealthRules::Known(Arc::clone(&last.1))
        })
    }

    fn get_from_cache(&self, watches: &ClassWatches, name: &str) -> Result<Arc<Class>, Problem> {
        let key = ObjectKey::cluster(name);
        if watches.classes.is_unreadable(&key) {
            let why = "it can't be decoded; correct it, or install the hub version that it is for";
            return Err(Problem::class_invalid(name, why));
        }
        let Some(object) = watches.classes.get(&key) else {
            self.validated.remove(name);
            return Err(Problem::class_not_found(name));
        };
        let known = self.validated.get(name).map(|known| known.clone());
        if let Some((_, class)) = known.filter(|(known, _)| Arc::ptr_eq(known, &object)) {
            return class;
        }
        // All bindings of a class ask at once. Under the entry's lock, only the first one compiles its rules, and an
        // older version can't replace a newer one.
        let entry = self.validated.entry(name.to_owned());
        let object = watches.classes.get(&key).unwrap_or(object);
        if let Entry::Occupied(known) = &entry
            && Arc::ptr_eq(&known.get().0, &object)
        {
            return known.get().1.clone();
        }
        let class = self.validate(name, &object);
        entry.insert((object, class.clone()));
        class
    }

    /// The metric check with this key.
    pub(crate) fn metric_check(&self, key: &ObjectKey) -> Option<Arc<MetricCheck>> {
        self.watches.get()?.checks.get(key)
    }

    /// The class with this name, or its last valid form while it has a mistake.
    pub(crate) fn last_valid_class(&self, name: &str) -> Option<Arc<Class>> {
        match self.get(name) {
            Err(problem) if problem.reason == GateReason::ClassInvalid => {
                self.last_valid.get(name).map(|last| Arc::clone(&last.0))
            }
            other => other.ok(),
        }
    }

    /// A class as it is stored, and the result of its validation.
    pub(crate) fn get_with_validation(&self, name: &str) -> Option<ClassValidation> {
        drop(self.get_from_cache(self.watches.get()?, name));
        self.validated.get(name).map(|known| known.clone())
    }

    /// Puts a class whose status the hub has written into the cache, without waiting for the watch.
    pub(crate) fn observe(&self, class: PlacementClass) {
        if let Some(watches) = self.watches.get() {
            watches.classes.observe(class);
        }
    }

    fn validate(&self, name: &str, object: &PlacementClass) -> Result<Arc<Class>, Problem> {
        let compile = |class: PlacementClass| {
            let rules = Rules::compile(&class.spec.health_rules);
            let class = Arc::new(Class::new(Arc::new(class))?);
            let rules = rules.map_err(|why| Problem::class_invalid(name, &why))?;
            Ok((class, Arc::new(rules)))
        };
        let known = self.last_valid.get(name).map(|last| last.clone());
        // A new status changes nothing, and compiled rules are compared by their address.
        let same = known.clone().filter(|last| {
            last.0.spec() == &object.spec && last.0.object().metadata.uid == object.metadata.uid
        });
        let valid: Result<ClassWithHealthRules, Problem> =
            same.map_or_else(|| compile(object.clone()), Ok);
        let stored = || compile(object.last_valid()?).ok();
        if let Some(last) = valid.clone().ok().or(known).or_else(stored) {
            self.last_valid.insert(name.to_owned(), last);
        }
        valid.map(|(class, _)| class)
    }

    /// The metric checks that name a run.
    pub(crate) fn checks_of(&self, run: &UpdateRun) -> Vec<Arc<MetricCheck>> {
        let watches = self.watches.get();
        watches.map_or_else(Vec::new, |it| it.checks.under(BY_RUN, &ObjectKey::of(run)))
    }

    /// Puts a metric check that the hub has written into the cache, without waiting for the watch.
    pub(crate) fn observe_check(&self, check: MetricCheck) {
        if let Some(watches) = self.watches.get() {
            watches.checks.observe(check);
        }
    }

    /// The update strategy with this key.
    pub(crate) fn strategy(&self, key: &ObjectKey) -> Option<Arc<UpdateStrategy>> {
        self.watches.get()?.strategies.get(key)
    }
}

/// The update run that a metric check belongs to.
pub(crate) fn run_of(check: &MetricCheck) -> ObjectKey {
    let namespace = check.metadata.namespace.as_deref().unwrap_or_default();
    ObjectKey::namespaced(namespace, &check.spec.run_name)
}
