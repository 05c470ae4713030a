//! What users asked for, and what follows from it for each cluster.
//!
//! Some outcomes depend on what the hub saw first. For example, a placement that is created together with a taint may
//! or may not get the cluster. The model then demands neither outcome.

use std::collections::{BTreeMap, BTreeSet};

use windlass_cluster::clock::{self, Instant};

use crate::sharing::objects::{Key, Kind, OPERATOR, Object, PACKED_PART};
use crate::sharing::placements::{Effect, Override, Policy, Protection, Scope, Spec};

/// An object on a cluster.
pub(crate) type Spot = (&'static str, Key);

/// The hub's flags that exclude kinds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Flags {
    #[default]
    Default,
    EnableWorkload,
    SkipSecrets,
    AllowFewKinds,
}

impl Flags {
    pub(crate) fn excludes(self, kind: Kind) -> bool {
        match self {
            Self::Default => false,
            Self::EnableWorkload => kind == Kind::Claim,
            Self::SkipSecrets => kind == Kind::Secret,
            Self::AllowFewKinds => {
                !matches!(kind, Kind::Namespace | Kind::ConfigMap | Kind::Deployment)
            }
        }
    }

    pub(crate) fn excludes_object(self, key: &Key) -> bool {
        self.excludes(key.kind) || self.excludes(key.selected_as())
    }
}

/// Whether a placement selects a cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Selected {
    #[default]
    No,
    Maybe,
    Yes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Life {
    Live,
    Deleted,
    /// The placement was deleted with `--cascade=orphan`.
    Orphaned,
}

/// Why an object must stay on a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reason {
    Wanted,
    Protected,
    /// A typo lets its placement select nothing.
    Held,
    /// An edit lets the policy of its placement match no cluster.
    PolicyHeld,
    Orphaned,
    KindDeleted,
    Excluded,
}

/// An object that a placement selects for a cluster, or still holds there.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Entry {
    pub since: Instant,
    /// Whether the placement has delivered the object. The hub can hold only objects that it has seen.
    pub is_delivered: bool,
}

/// A placement's relation to one cluster.
#[derive(Clone, Debug, Default)]
pub(crate) struct Target {
    pub selected: Selected,
    /// The hub has acted on the selection, so a taint or another label no longer changes it.
    pub is_bound: bool,
    /// Whether the placement selects the cluster after an eviction, until the cluster is uncordoned.
    pub evicted: Option<Selected>,
    pub entries: BTreeMap<Key, Entry>,
    /// All objects that the placement may ever have delivered to the cluster.
    pub ever: BTreeSet<Key>,
}

#[derive(Clone, Debug)]
pub(crate) struct Placement {
    pub spec: Spec,
    pub life: Life,
    /// Whether it was deleted with `delete-data`.
    pub names_data: bool,
    /// All objects that the placement's selectors have ever matched.
    ever_matched: BTreeSet<Key>,
    /// The objects that the selectors matched before a typo, while all of them exist on the hub.
    held: BTreeSet<Key>,
    has_edited_policy: bool,
    pub targets: BTreeMap<&'static str, Target>,
}

impl Placement {
    pub(crate) fn new(spec: Spec, members: &[&'static str]) -> Self {
        let targets = members
            .iter()
            .map(|member| (*member, Target::default()))
            .collect();
        Self {
            spec,
            life: Life::Live,
            names_data: false,
            ever_matched: BTreeSet::new(),
            held: BTreeSet::new(),
            has_edited_policy: false,
            targets,
        }
    }

    pub(crate) fn is_live(&self) -> bool {
        self.life == Life::Live
    }

    pub(crate) fn is_protected(&self) -> bool {
        self.spec.protection != Protection::Off
    }

    /// Protection wins.
    pub(crate) fn deletes_data(&self) -> bool {
        self.names_data && !self.is_protected()
    }

    /// Changes the policy. The hub then schedules again, so earlier selections no longer count.
    pub(crate) fn set_policy(&mut self, policy: Policy) {
        self.spec.policy = policy;
        self.has_edited_policy = true;
        for target in self.targets.values_mut() {
            target.is_bound = false;
            target
                .entries
                .values_mut()
                .for_each(|entry| entry.since = clock::monotonic());
        }
    }

    /// Whether an edit may have left the policy without a cluster. Clusters then keep what any earlier one gave them.
    pub(crate) fn may_hold_policy(&self) -> bool {
        let mut targets = self.targets.values();
        self.is_live() && self.has_edited_policy && targets.all(|it| it.selected != Selected::Yes)
    }

    fn selects(&self, key: &Key, part: &str) -> bool {
        let is_namespace = key.kind == Kind::Namespace;
        key.app == self.spec.app
            && !self.spec.has_typo
            && match &self.spec.scope {
                Scope::Whole => true,
                Scope::NamespaceOnly => is_namespace,
                Scope::Parts(parts) => !is_namespace && parts.contains(part),
            }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Cluster {
    /// All values that the cluster's label `env` has had. The last one is current.
    pub envs: Vec<&'static str>,
    pub is_tainted: bool,
    /// Whether an admission policy on the cluster rejects unsigned images.
    pub refuses: bool,
}

/// The model's requirements at one moment.
#[derive(Debug, Default)]
pub(crate) struct Demands {
    /// The objects that each placement wants, with their versions.
    pub wants: BTreeMap<(String, Spot), u64>,
    pub stays: BTreeMap<Spot, Reason>,
}

#[derive(Debug, Default)]
pub(crate) struct Model {
    pub objects: BTreeMap<Key, Object>,
    /// The kinds that the ResourcePlacements of each app name.
    pub kinds: BTreeMap<String, BTreeSet<Kind>>,
    pub overrides: BTreeMap<Key, Override>,
    pub ever_overridden: BTreeSet<Key>,
    /// Objects of which a user has ever changed an immutable field.
    pub ever_replaced: BTreeSet<Key>,
    /// All placements by name, including deleted ones. No name is used twice.
    pub placements: BTreeMap<String, Placement>,
    pub clusters: BTreeMap<&'static str, Cluster>,
    pub flags: Flags,
    pub is_crd_missing: bool,
    pub was_crd_deleted: bool,
    /// Deployments whose override was deleted together with their Namespace. Protection must keep its effect.
    pub pinned: BTreeSet<Spot>,
    /// The objects with data that a person has named, and that must go.
    pub doomed: BTreeSet<Spot>,
}

impl Model {
    pub(crate) fn members(&self) -> Vec<&'static str> {
        self.clusters.keys().copied().collect()
    }

    /// An object on each cluster.
    pub(crate) fn spots(&self, key: &Key) -> Vec<Spot> {
        let members = self.clusters.keys();
        members.map(|member| (*member, key.clone())).collect()
    }

    pub(crate) fn live(&self) -> impl Iterator<Item = (&String, &Placement)> {
        self.placements
            .iter()
            .filter(|(_, placement)| placement.is_live())
    }

    pub(crate) fn placement(&mut self, name: &str) -> &mut Placement {
        self.placements.get_mut(name).unwrap()
    }

    pub(crate) fn cluster(&mut self, member: &'static str) -> &mut Cluster {
        self.clusters.entry(member).or_default()
    }

    /// Whether the app's Namespace exists on the hub.
    pub(crate) fn has_app(&self, app: &str) -> bool {
        self.objects.contains_key(&Key::namespace(app))
    }

    pub(crate) fn effect(&self, member: &str, key: &Key) -> Option<Effect> {
        let rule = self.overrides.get(key)?;
        let matches = rule.env.is_none() || rule.env.as_ref() == self.clusters[member].envs.last();
        matches.then_some(rule.effect)
    }

    /// Whether a selector names a kind that the hub can't place. The placement then has no current selection.
    pub(crate) fn is_invalid(&self, placement: &Placement) -> bool {
        let is_missing = |kind: &Kind| {
            self.flags.excludes(*kind) || *kind == Kind::Widget && self.is_crd_missing
        };
        let spec = &placement.spec;
        match spec.scope {
            Scope::Parts(_) => self.kinds[&spec.app].iter().any(is_missing),
            Scope::Whole => spec.app == OPERATOR && is_missing(&Kind::Definition),
            Scope::NamespaceOnly => false,
        }
    }

    /// Makes or corrects a typo in the selectors of a placement.
    pub(crate) fn set_typo(&mut self, name: &str, has_typo: bool) {
        let held = self.matched(&self.placements[name]).cloned().collect();
        let placement = self.placement(name);
        (placement.held, placement.spec.has_typo) = (held, has_typo);
    }

    /// Whether the policy matches no cluster, whichever labels the hub has seen.
    fn matches_no_cluster(&self, placement: &Placement) -> bool {
        let mut clusters = self.clusters.iter();
        !clusters.any(|(member, cluster)| match &placement.spec.policy {
            Policy::Fixed(names) => names.contains(member),
            Policy::All(env) => env.is_none_or(|it| cluster.envs.contains(&it)),
        })
    }

    /// Whether a placement selects no cluster after an edit, or no object while one that it has selected is on the hub.
    pub(crate) fn may_be_held(&self, placement: &Placement) -> bool {
        let exists = |key: &Key| self.objects.contains_key(key);
        placement.may_hold_policy()
            || placement.is_live()
                && self.matched(placement).next().is_none()
                && placement.ever_matched.iter().any(exists)
    }

    /// The objects that the selectors match, regardless of flags and overrides.
    fn matched<'a>(&'a self, placement: &'a Placement) -> impl Iterator<Item = &'a Key> {
        let objects = self.objects.iter();
        objects
            .filter(|(key, object)| placement.selects(key, object.part))
            .map(|(key, _)| key)
    }

    /// Whether a placement asks for an object on a cluster, regardless of flags. It may not have selected the cluster.
    pub(crate) fn may_want(&self, placement: &Placement, spot: &Spot) -> bool {
        let (member, key) = spot;
        let object = self.objects.get(key);
        placement.is_live()
            && placement.targets[member].selected != Selected::No
            && object.is_some_and(|object| placement.selects(key, object.part))
            && self.effect(member, key) != Some(Effect::Delete)
    }

    pub(crate) fn anybody_may_want(&self, spot: &Spot) -> bool {
        self.live()
            .any(|(_, placement)| self.may_want(placement, spot))
    }

    fn selected(&self, placement: &Placement, member: &str) -> Selected {
        let (target, cluster) = (&placement.targets[member], &self.clusters[member]);
        match (&placement.spec.policy, target.evicted) {
            (_, Some(left)) => left,
            (Policy::Fixed(names), _) if names.contains(&member) => Selected::Yes,
            (Policy::Fixed(_), _) => Selected::No,
            // Affinity and taints only count when the hub selects a cluster.
            (Policy::All(_), _) if target.is_bound => Selected::Yes,
            (Policy::All(Some(env)), _) if !cluster.envs.contains(env) => Selected::No,
            (Policy::All(_), _) if cluster.is_tainted => Selected::Maybe,
            (Policy::All(_), _) => Selected::Yes,
        }
    }

    /// Whether a placement keeps an object that it has delivered and no longer selects.
    fn holds(&self, placement: &Placement, spot: &Spot) -> bool {
        let (member, key) = spot;
        let target = &placement.targets[member];
        // Another placement that wants the object may take it over, and then controls its deletion.
        if self.anybody_may_want(spot) {
            return false;
        }
        // The hub may see a later change of the object before it sees the policy.
        let is_policy_held = self.matches_no_cluster(placement)
            && target.evicted.is_none()
            && self
                .objects
                .get(key)
                .is_some_and(|it| !it.is_lost && placement.selects(key, it.part));
        let is_held = (is_policy_held
            || placement.held.contains(key) && target.selected == Selected::Yes)
            && self.effect(member, key) != Some(Effect::Delete);
        match (placement.life, placement.spec.protection) {
            (Life::Orphaned, _) => true,
            (Life::Live, _) if is_held => true,
            (_, Protection::Off) => false,
            (Life::Deleted, _) => true,
            (_, Protection::All) => target.evicted.is_none(),
            (_, Protection::True) => {
                let left_envelope = key.is_packed()
                    && self.has_app(&key.app)
                    && placement.selects(key, PACKED_PART);
                target.selected == Selected::Yes
                    && !left_envelope
                    && self.effect(member, key) != Some(Effect::Delete)
            }
        }
    }

    fn asks_for(&self, placement: &Placement, spot: &Spot) -> bool {
        placement.targets[spot.0].selected == Selected::Yes && self.may_want(placement, spot)
    }

    /// Updates the derived state after a change.
    pub(crate) fn refresh(&mut self) {
        let names: Vec<String> = self.placements.keys().cloned().collect();
        let members = self.members();
        let pairs = || {
            names
                .iter()
                .flat_map(|name| members.iter().map(move |member| (name, *member)))
        };
        for name in &names {
            let matched: Vec<Key> = self.matched(&self.placements[name]).cloned().collect();
            self.placement(name).ever_matched.extend(matched);
            let is_gone = |key| self.objects.get(key).is_none_or(|it: &Object| it.is_lost);
            if self.placements[name].held.iter().any(is_gone) {
                self.placement(name).held.clear();
            }
        }
        for (name, member) in pairs() {
            let selected = self.selected(&self.placements[name], member);
            let target = self.placement(name).targets.get_mut(member).unwrap();
            target.selected = selected;
            target.is_bound &= selected == Selected::Yes;
        }
        for (name, member) in pairs() {
            let target = self.refreshed(&self.placements[name], member);
            self.placement(name).targets.insert(member, target);
        }
    }

    fn refreshed(&self, placement: &Placement, member: &'static str) -> Target {
        let mut target = placement.targets[member].clone();
        target.entries.retain(|key, entry| {
            let spot = (member, key.clone());
            self.asks_for(placement, &spot) || entry.is_delivered && self.holds(placement, &spot)
        });
        if placement.is_live() && target.selected != Selected::No {
            // A cluster that is selected later also gets the objects that the placement only holds.
            target.ever.extend(placement.ever_matched.iter().cloned());
            for key in self.matched(placement) {
                if self.asks_for(placement, &(member, key.clone())) {
                    let entry = Entry {
                        since: clock::monotonic(),
                        is_delivered: false,
                    };
                    target.entries.entry(key.clone()).or_insert(entry);
                }
            }
        }
        target
    }

    fn reason(&self, placement: &Placement, spot: &Spot) -> Reason {
        let key = &spot.1;
        if placement.life == Life::Orphaned {
            Reason::Orphaned
        } else if !self.asks_for(placement, spot) {
            match placement.is_protected() {
                true => Reason::Protected,
                false if self.matches_no_cluster(placement) => Reason::PolicyHeld,
                false => Reason::Held,
            }
        } else if self.objects[key].is_lost {
            Reason::KindDeleted
        } else if self.flags.excludes_object(key) || self.is_invalid(placement) {
            Reason::Excluded
        } else {
            Reason::Wanted
        }
    }

    /// Notes that a user is about to delete a placement with `delete-data`.
    pub(crate) fn name_data(&mut self, name: &str) {
        self.placement(name).names_data = true;
        let placement = &self.placements[name];
        for (owner, spot) in self.demands().wants.into_keys() {
            let (member, key) = &spot;
            if owner == name
                && placement.deletes_data()
                && placement.targets[member].entries[key].is_delivered
                && !self.was_orphaned(member, key)
            {
                let claim = (key.kind == Kind::StatefulSet).then(|| key.stateful_claim());
                let data = claim.or(key.may_hold_data().then(|| key.clone()));
                self.doomed.extend(data.map(|it| (*member, it)));
            }
        }
    }

    /// Another placement may get an object before its removal does.
    pub(crate) fn spare_wanted_data(&mut self) {
        let mut doomed = std::mem::take(&mut self.doomed);
        doomed.retain(|(member, key)| !self.anybody_may_want(&(member, key.holder())));
        self.doomed = doomed;
    }

    /// Whether later placements only adopt an object.
    pub(crate) fn was_orphaned(&self, member: &str, key: &Key) -> bool {
        let mut all = self.placements.values();
        all.any(|it| it.life == Life::Orphaned && it.targets[member].ever.contains(key))
    }

    pub(crate) fn demands(&self) -> Demands {
        let mut demands = Demands::default();
        for (name, placement) in &self.placements {
            for (member, target) in &placement.targets {
                for (key, entry) in &target.entries {
                    let spot = (*member, key.clone());
                    let reason = self.reason(placement, &spot);
                    if reason == Reason::Wanted {
                        demands
                            .wants
                            .insert((name.clone(), spot.clone()), self.objects[key].version);
                    }
                    if reason == Reason::Wanted || entry.is_delivered {
                        let strongest = demands.stays.entry(spot).or_insert(reason);
                        *strongest = reason.min(*strongest);
                    }
                }
            }
        }
        demands
    }

    /// Whether an object that nobody wants has a reason to stay on a cluster.
    pub(crate) fn may_stay(&self, spot: &Spot) -> bool {
        let (member, key) = spot;
        let is_unplaceable =
            self.flags.excludes_object(key) || key.kind == Kind::Widget && self.was_crd_deleted;
        let keeps = |placement: &Placement| {
            let target = &placement.targets[member];
            let is_selected = target.selected != Selected::No || placement.may_hold_policy();
            target.ever.contains(key)
                && match (placement.life, placement.spec.protection) {
                    (Life::Orphaned, _) => true,
                    (Life::Deleted, _) => placement.is_protected(),
                    (_, Protection::All) => target.evicted != Some(Selected::No),
                    (_, Protection::True) => is_selected,
                    (_, Protection::Off) => {
                        is_selected && (is_unplaceable || self.may_be_held(placement))
                    }
                }
        };
        key.is_kept() || self.anybody_may_want(spot) || self.placements.values().any(keeps)
    }

    /// Whether two protected placements may both keep an object that users have deleted on the hub.
    fn hold_the_same(&self, one: &Placement, other: &Placement) -> bool {
        let is_deleted = |key: &Key| key.kind != Kind::Namespace && !self.objects.contains_key(key);
        let mut targets = one
            .targets
            .iter()
            .filter(|_| one.is_protected() && other.is_protected());
        targets.any(|(member, it)| {
            it.ever
                .intersection(&other.targets[member].ever)
                .any(is_deleted)
        })
    }

    /// Two placements of an app that may both claim an object other than the Namespace.
    pub(crate) fn conflict(&self, app: &str) -> Option<(String, String)> {
        let of_app = || {
            self.live()
                .filter(|(_, placement)| placement.spec.app == app)
        };
        let pairs = of_app().flat_map(|one| of_app().map(move |other| (one, other)));
        let mut pairs = pairs.filter(|(one, other)| one.0 != other.0);
        let found = pairs.find(|((_, one), (_, other))| {
            let keys = self.matched(one).filter(|key| key.kind != Kind::Namespace);
            let mut spots = keys.flat_map(|key| self.spots(key));
            self.hold_the_same(one, other)
                || spots.any(|spot| {
                    let may_hold = (other.is_protected() || self.may_be_held(other))
                        && other.targets[spot.0].ever.contains(&spot.1);
                    self.may_want(one, &spot) && (may_hold || self.may_want(other, &spot))
                })
        });
        found.map(|(one, other)| (one.0.clone(), other.0.clone()))
    }
}
