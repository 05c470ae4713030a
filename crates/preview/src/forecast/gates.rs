//! Reads what the class and the dependencies of a placement refer to. Objects that are applied with the placement
//! replace those on the hub.
//!
//! The hub's own code decides what is needed: [`ObservedState::read_gates`] runs on what is known, and each object that it
//! asks for in vain is read. So a placement without a class and dependencies causes no request.

mod lag;
mod source;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube::{Api, Client, ResourceExt};
use parking_lot::Mutex;
use windlass_api::addon::Addon;
use windlass_api::class::{GateReason, PlacementClass, class_of};
use windlass_api::labels::placement_selector;
use windlass_api::names::is_object_name;
use windlass_api::overrides::{ClusterResourceOverrideSnapshot, ResourceOverrideSnapshot};
use windlass_api::registry::keys::{CLASS, DEPENDS_ON};
use windlass_api::scoped::{Binding, MetricCheck, Placement, UpdateRun, UpdateStrategy};
use windlass_api::{ObjectKey, labels};
use windlass_cluster::ApiError;
use windlass_cluster::cache::once;
use windlass_gates::dependencies::resolve;
use windlass_gates::{Class, Problem};
use windlass_health_rules::Rules;
use windlass_hub::addons::gates::copy_gate_annotations;
use windlass_hub::caches::addons::addon_placement_name;
use windlass_hub::caches::scoped::api_in;
use windlass_hub::select::divided::DivisionScope;
use windlass_plan::overrides::version::Version;
use windlass_plan::owner::placement_of_run;
use windlass_plan::planner::bake::bake_time;
use windlass_plan::planner::forecast;
use windlass_plan::planner::gates::GateSource;
use windlass_plan::planner::observed_state::{ObservedState, RolloutLag};
use windlass_plan::workloads::Workloads;

use super::listed::{UserReadScope, list_decodable};
use super::live::{self, Proposal};
use super::tenant::Visible;
use super::{HubState, dependents, division, stored};

/// The objects that are applied together with a placement.
#[derive(Clone, Debug, Default)]
pub struct Proposed {
    classes: BTreeMap<String, Result<Arc<Class>, Problem>>,
    /// New or changed update strategies.
    pub strategies: Vec<UpdateStrategy>,
    /// Other placements, as they would be stored.
    pub placements: Vec<Placement>,
    /// New or changed Addons.
    pub addons: Vec<Addon>,
}

impl Proposed {
    /// Validates a new or changed class, and adds it. This compiles its health rules, so it can take a moment.
    pub fn add_class(&mut self, class: PlacementClass) {
        self.classes.insert(class.name_any(), validate(class));
    }

    /// Whether a class with this name is new or changed.
    #[must_use]
    pub fn has_class(&self, name: &str) -> bool {
        self.classes.contains_key(name)
    }

    /// The name of each invalid class, and its first mistake.
    pub fn invalid_classes(&self) -> impl Iterator<Item = (&str, String)> {
        let classes = self.classes.iter();
        classes.filter_map(|(name, class)| {
            Some((name.as_str(), class.as_ref().err()?.message.clone()))
        })
    }
}

/// Something that gates ask for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum GateInputKey {
    Class(String),
    /// The last valid form of the invalid class with this name.
    LastValidClass(String),
    Placement(ObjectKey),
    Addon(String),
    Bindings(ObjectKey),
    /// The placements that depend on the one with this key.
    Dependents(ObjectKey),
    Runs(ObjectKey),
    /// The metric checks of the run with this key.
    Checks(ObjectKey),
    Strategy(ObjectKey),
    OverrideSnapshot(ObjectKey),
}

/// The objects that the gates of one placement depend on.
#[derive(Default)]
pub struct GateState {
    pub(super) classes: BTreeMap<String, Result<Arc<Class>, Problem>>,
    last_valid_classes: BTreeMap<String, Arc<Class>>,
    pub(super) placements: BTreeMap<ObjectKey, Arc<Placement>>,
    addons: BTreeMap<String, Addon>,
    pub(super) bindings: BTreeMap<ObjectKey, Vec<Arc<Binding>>>,

    pub(super) runs: Vec<Arc<UpdateRun>>,
    checks: BTreeMap<ObjectKey, Vec<Arc<MetricCheck>>>,
    pub(super) strategies: BTreeMap<ObjectKey, Arc<UpdateStrategy>>,
    override_snapshots: BTreeMap<ObjectKey, Version>,
    workloads: Option<Arc<Workloads>>,
    /// The placement that the gates are for.
    own: Option<ObjectKey>,
    dependents: Vec<ObjectKey>,
    /// By dependency.
    pub(super) lags: BTreeMap<ObjectKey, Arc<RolloutLag>>,
    /// Whether the placement is read for one that depends on it.
    is_dependency: bool,
    /// What the gates have asked for.
    asked: Mutex<BTreeSet<GateInputKey>>,
    warnings: Vec<String>,
    hides_run: bool,
}

/// Reads the gates of a placement. If the user may not read its class or its dependencies, this removes that
/// annotation from `live`, so that the preview doesn't report them as missing.
///
/// # Errors
/// The hub did not answer. What the user may not read causes a warning.
pub async fn read(
    client: &Client,
    live: &mut HubState,
    proposed: Proposed,
) -> Result<GateState, ApiError> {
    assume_namespace(live, &proposed.placements);
    let mut state = GateState::default();
    let refused = state.fetch_all(client, live, &proposed).await?;
    state.drop_unreadable_gates(live, &refused);
    state.read_workloads(client, live).await?;
    if forecast::can_move(&state.observe(live)) {
        state
            .warnings
            .extend(stored::read_move_inputs(client, live).await?);
    } else if bake_time(&live.picture).is_some() {
        stored::read_versions(client, live).await?;
    }
    state.read_lags(client, live, &proposed).await?;
    Ok(state)
}

/// Reads the state of the hub for a proposed placement, and then its gates.
///
/// # Errors
/// As for [`read_divided_workloads`].
pub async fn read_with_state(
    client: &Client,
    proposal: Proposal,
    proposed: Proposed,
) -> Result<(HubState, GateState), ApiError> {
    let mut live = live::read(client, proposal, UserReadScope::Fleet).await?;
    let gates = read(client, &mut live, proposed).await?;
    Ok((live, gates))
}

/// A ClusterResourcePlacement that is applied together with a ResourcePlacement may bring its namespace.
fn assume_namespace(live: &mut HubState, others: &[Placement]) {
    let namespace = live.picture.key().namespace;
    if others
        .iter()
        .any(|it| dependents::may_place_namespace(it, &namespace))
    {
        dependents::add_namespace(live, &|_| true);
    }
}

/// What a user can know about the gates of a placement as it is on the hub.
pub struct VisibleGates {
    /// Whether the observed state has them. It doesn't if the user may not read all that they refer to.
    pub are_known: bool,
    /// The divided workloads, with their current totals.
    pub workloads: Arc<Workloads>,
}

/// Reads as much as the user may. Afterwards, scaling a divided workload makes no new version in `visible`.
///
/// # Errors
/// The hub did not answer.
pub async fn read_visible_gates(
    client: &Client,
    visible: &mut Visible,
) -> Result<VisibleGates, ApiError> {
    let live = &mut visible.state;
    let (mut are_known, mut workloads) = (false, None);
    // A user who can't read the clusters has only placeholders for them, on which no gate can be judged.
    if visible.refusal.is_none() {
        let placement = Arc::clone(&live.picture.placement);
        let state = read(client, live, Proposed::default()).await?;
        let has_class = class_of(&*live.picture.placement) == class_of(&*placement);
        live.picture.placement = placement;
        are_known = state.warnings.is_empty();
        if are_known {
            live.picture.read_gates(&state);
        }
        workloads = has_class.then(|| state.workloads.unwrap_or_default());
    }
    // The totals can be read only once, because that replaces them with those of the snapshot.
    let workloads = match workloads {
        Some(workloads) => workloads,
        None => division::ignore_scaling(client, live).await?,
    };
    Ok(VisibleGates {
        are_known,
        workloads,
    })
}

impl GateState {
    /// The observed state of a preview, with these gates.
    pub(super) fn observe(&self, live: &HubState) -> ObservedState {
        let mut observed = live.picture.clone();
        observed.read_gates(self);
        observed
    }

    /// Whether update runs roll the placement out. They may if its class is unknown and the hub has not reported on it.
    #[must_use]
    pub fn may_use_runs(&self, live: &HubState) -> bool {
        let observed = self.observe(live);
        let is_new_class = class_of(&*observed.placement).is_some()
            && observed.class().is_none()
            && observed.placement.status.is_none();
        observed.uses_runs() || is_new_class
    }

    /// What the preview leaves out because the user may not read it.
    #[must_use]
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Whether it is unknown if an automatic run would start.
    #[must_use]
    pub const fn hides_run(&self) -> bool {
        self.hides_run
    }

    /// Reads what the gates ask for. Returns the items that the user may not read, each with the reason.
    async fn fetch_all(
        &mut self,
        client: &Client,
        live: &HubState,
        proposed: &Proposed,
    ) -> Result<BTreeMap<GateInputKey, String>, ApiError> {
        let mut observed = live.picture.clone();
        let (mut done, mut refused) = (self.add_proposed(live, proposed), BTreeMap::new());
        loop {
            observed.read_gates(self);
            let asked = std::mem::take(self.asked.get_mut());
            let missing: Vec<GateInputKey> = asked.difference(&done).cloned().collect();
            if missing.is_empty() {
                // An earlier round may have asked for an alternative that is not needed after all.
                refused.retain(|item, _| asked.contains(item));
                return Ok(refused);
            }
            for item in missing {
                match self.fetch(client, &item, proposed).await {
                    Ok(()) | Err(ApiError::NotFound(_)) => {}
                    Err(ApiError::Rejected(why)) => drop(refused.insert(item.clone(), why)),
                    Err(error) => return Err(error),
                }
                done.insert(item);
            }
        }
    }

    async fn read_workloads(
        &mut self,
        client: &Client,
        live: &mut HubState,
    ) -> Result<(), ApiError> {
        self.workloads =
            match DivisionScope::of(&live.picture, self.may_divide(&live.picture.placement)) {
                Some(which) => division::read_divided_workloads(client, live, which).await?,
                None => Some(Arc::default()),
            };
        Ok(())
    }

    /// Adds the proposed objects. Returns the items that need no request.
    fn add_proposed(&mut self, live: &HubState, proposed: &Proposed) -> BTreeSet<GateInputKey> {
        let mut done = BTreeSet::new();
        self.own = Some(live.picture.key());
        self.classes.clone_from(&proposed.classes);
        done.extend(proposed.classes.keys().cloned().map(GateInputKey::Class));
        for strategy in &proposed.strategies {
            let key = ObjectKey::of(strategy);
            self.strategies
                .insert(key.clone(), Arc::new(strategy.clone()));
            done.insert(GateInputKey::Strategy(key));
        }
        for addon in &proposed.addons {
            self.addons.insert(addon.name_any(), addon.clone());
            done.insert(GateInputKey::Addon(addon.name_any()));
        }
        for placement in proposed.placements.iter().chain([&*live.picture.placement]) {
            let key = ObjectKey::of(placement);
            self.placements
                .insert(key.clone(), Arc::new(placement.clone()));
            done.insert(GateInputKey::Placement(key));
        }
        if !live.exists {
            done.insert(GateInputKey::Runs(live.picture.key()));
        }
        done
    }

    async fn fetch(
        &mut self,
        client: &Client,
        item: &GateInputKey,
        proposed: &Proposed,
    ) -> Result<(), ApiError> {
        let client = client.clone();
        match item {
            GateInputKey::Class(name) => {
                let class = fetch_class(client, name).await?;
                self.classes.insert(name.clone(), class);
            }
            GateInputKey::LastValidClass(name) => {
                // The class on the hub may be valid, because the mistake may be in a file.
                let stored = get::<PlacementClass>(&Api::all(client), name).await?;
                let forms = stored
                    .iter()
                    .flat_map(|it| [Some(it.clone()), it.last_valid()]);
                let valid = forms.flatten().find_map(|it| validate(it).ok());
                self.last_valid_classes
                    .extend(valid.map(|it| (name.clone(), it)));
            }
            GateInputKey::Placement(key) => {
                let found = get(&api_in(client, &key.namespace), &key.name).await?;
                let found = placement_after_addons(key, found, &proposed.addons);
                self.placements
                    .extend(found.map(|it| (key.clone(), Arc::new(it))));
            }
            GateInputKey::Addon(name) => {
                let found = get::<Addon>(&Api::all(client), name).await?;
                self.addons.extend(found.map(|it| (name.clone(), it)));
            }
            GateInputKey::Bindings(key) => {
                let label = placement_selector(&key.name);
                let found = list_decodable(&api_in(client, &key.namespace), Some(&label)).await?;
                self.bindings.insert(key.clone(), found);
            }
            GateInputKey::Dependents(key) => {
                self.dependents = dependents::list_dependents(&client, key).await?;
            }
            GateInputKey::Runs(key) => {
                self.runs = list_decodable(&api_in(client, &key.namespace), None).await?;
                self.runs.retain(|run| placement_of_run(run) == *key);
            }
            GateInputKey::Checks(run) => {
                let label = format!("{}={}", labels::TARGET_RUN, run.name);
                let found = list_decodable(&api_in(client, &run.namespace), Some(&label)).await?;
                self.checks.insert(run.clone(), found);
            }
            GateInputKey::Strategy(key) => {
                let found = get(&api_in(client, &key.namespace), &key.name).await?;
                self.strategies
                    .extend(found.map(|it| (key.clone(), Arc::new(it))));
            }
            GateInputKey::OverrideSnapshot(key) => {
                let found = fetch_override_snapshot(client, key).await?;
                self.override_snapshots
                    .extend(found.map(|it| (key.clone(), it)));
            }
        }
        Ok(())
    }

    /// Turns refused reads into warnings, and drops the gates that depend on them.
    fn drop_unreadable_gates(
        &mut self,
        live: &mut HubState,
        refused: &BTreeMap<GateInputKey, String>,
    ) {
        if refused.is_empty() {
            return;
        }
        let placement = Arc::make_mut(&mut live.picture.placement);
        let problem = resolve(placement, self).err();
        let lacks_dependency =
            problem.is_some_and(|it| it.reason == GateReason::DependencyNotFound);
        for (item, why) in refused {
            let warning = match item {
                GateInputKey::Class(name) => {
                    placement.annotations_mut().remove(CLASS);
                    self.hides_run = true;
                    format!(
                        "can't read PlacementClass {name}, so this preview ignores its gates and automatic runs"
                    )
                }
                GateInputKey::LastValidClass(name) => format!(
                    "can't read PlacementClass {name}, so this preview ignores its last valid spec"
                ),
                GateInputKey::Placement(_) | GateInputKey::Addon(_) if !lacks_dependency => {
                    continue;
                }
                GateInputKey::Placement(_) | GateInputKey::Addon(_) | GateInputKey::Bindings(_) => {
                    if placement.annotations_mut().remove(DEPENDS_ON).is_none() {
                        continue;
                    }
                    "can't read the placement's dependencies, so this preview ignores them"
                        .to_owned()
                }
                GateInputKey::Dependents(_) => {
                    "can't read which placements depend on this one".to_owned()
                }
                GateInputKey::Checks(run) => format!(
                    "can't read the metric checks of update run {}, so this preview counts them as not measured",
                    run.name
                ),
                GateInputKey::Runs(_)
                | GateInputKey::Strategy(_)
                | GateInputKey::OverrideSnapshot(_) => {
                    if std::mem::replace(&mut self.hides_run, true) {
                        continue;
                    }
                    let class = class_of(placement).unwrap_or_default();
                    format!(
                        "can't find out whether PlacementClass {class} would start an update run"
                    )
                }
            };
            self.warnings.push(format!("{warning}. The reason: {why}"));
        }
    }

    /// Whether the placement's class divides replicas, or can't be used.
    fn may_divide(&self, placement: &Placement) -> bool {
        let usable = |name| {
            self.class(name)
                .ok()
                .or_else(|| self.last_valid_class(name))
        };
        let class = class_of(placement).map(usable);
        class.is_some_and(|class| class.is_none_or(|it| it.spec().replicas.is_some()))
    }

    fn request_input(&self, item: GateInputKey) {
        self.asked.lock().insert(item);
    }
}

pub(super) fn validate(class: PlacementClass) -> Result<Arc<Class>, Problem> {
    let class = Class::new(Arc::new(class))?;
    let rules = Rules::compile(&class.spec().health_rules);
    rules.map_err(|why| Problem::class_invalid(class.name(), &why))?;
    Ok(Arc::new(class))
}

async fn fetch_class(client: Client, name: &str) -> Result<Result<Arc<Class>, Problem>, ApiError> {
    let mut found = match is_object_name(name) {
        true => once::get::<PlacementClass>(&Api::all(client), name).await?,
        false => once::Found::default(),
    };
    Ok(match (found.objects.pop(), found.unreadable.first()) {
        (Some(class), _) => validate(class),
        (None, Some(why)) => Err(Problem::class_invalid(name, &why.to_string())),
        (None, None) => Err(Problem::class_not_found(name)),
    })
}

/// A placement after the hub has created or updated it for one of these Addons.
fn placement_after_addons(
    key: &ObjectKey,
    live: Option<Placement>,
    addons: &[Addon],
) -> Option<Placement> {
    let is_owner = |addon: &&Addon| {
        addon.spec.placement.inline.is_some()
            && ObjectKey::cluster(addon_placement_name(addon)) == *key
    };
    let Some(addon) = addons.iter().find(is_owner) else {
        return live;
    };
    let mut placement = live.unwrap_or_else(|| Placement::new(&key.name, Default::default()));
    copy_gate_annotations(addon, &mut placement);
    Some(placement)
}

async fn fetch_override_snapshot(
    client: Client,
    key: &ObjectKey,
) -> Result<Option<Version>, ApiError> {
    if key.namespace.is_empty() {
        let found = get::<ClusterResourceOverrideSnapshot>(&Api::all(client), &key.name).await?;
        return Ok(found.map(|it| Version::Cluster(Arc::new(it))));
    }
    if !is_object_name(&key.namespace) {
        return Ok(None);
    }
    let api: Api<ResourceOverrideSnapshot> = Api::namespaced(client, &key.namespace);
    let found = get(&api, &key.name).await?;
    Ok(found.map(|it| Version::Namespaced(Arc::new(it))))
}

/// Reads an object. The name may come from an annotation, so it is checked before it becomes part of a URL.
async fn get<K>(api: &Api<K>, name: &str) -> Result<Option<K>, ApiError>
where
    K: kube::Resource + Clone + serde::de::DeserializeOwned + Send + Sync + 'static,
{
    match is_object_name(name) {
        true => Ok(once::get(api, name).await?.objects.pop()),
        false => Ok(None),
    }
}
