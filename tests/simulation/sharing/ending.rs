//! Checks the end state after the faults stop. Users first correct the mistakes that the hub can't resolve. They
//! leave some others, so that data is left.

use std::collections::BTreeSet;
use std::time::Duration;

use windlass_cluster::clock;
use windlass_simulator::text;

use super::course::Sharing;
use super::data::stays_for_data;
use super::objects::{Key, Kind, OVERRIDDEN_REPLICAS, immutable_field_of, owners_of, version_of};
use super::placements::{Effect, Policy, Protection, Scope, Spec};
use crate::expected::is_expected;
use crate::fleet::HUB;
use crate::net::once_in;
use crate::oracle::deletions::State;
use crate::oracle::deletions::finding::{Class, Finding};
use crate::oracle::deletions::model::{Flags, Model, Placement, Reason, Selected, Spot};
use crate::oracle::view::{self, condition};

/// How long the hub may take to converge after the faults stop.
const PATIENCE: Duration = Duration::from_secs(900);
/// How long users wait before they remove obstacles on the clusters. This gives the hub time to make a mistake.
const HESITATION: Duration = Duration::from_secs(30);
/// An idle fleet must write nothing for this long.
const REST: Duration = Duration::from_secs(65);

impl Sharing {
    /// Must follow [`Self::correct_mistakes`].
    pub(crate) async fn ending(&mut self) -> Result<(), Finding> {
        self.settle().await?;
        if self.resolve_conflicts() {
            self.settle().await?;
        }
        if once_in(&mut self.random, 2) {
            let names_data = once_in(&mut self.random, 2);
            for name in self.names(Placement::is_live) {
                self.unprotect(&name);
                match names_data {
                    true => self.delete_with_data(&name),
                    false => self.delete_placement(&name),
                }
            }
            self.settle().await?;
        }
        self.has_no_new_finding()
    }

    fn has_no_new_finding(&self) -> Result<(), Finding> {
        let mut all = self.findings().into_iter();
        all.find(|it| !is_expected(&it.violation()))
            .map_or(Ok(()), Err)
    }

    /// Takes back what would keep other apps from their clusters.
    pub(crate) fn make_way(&self) {
        if self.read(|model| model.flags != Flags::Default) {
            self.restart_with(Flags::Default);
        }
        for member in self.fleet.members() {
            if self.read(|model| model.clusters[member].is_tainted) {
                self.uncordon(member);
            }
        }
    }

    pub(crate) fn names(&self, fits: impl Fn(&Placement) -> bool) -> Vec<String> {
        let placements = self.read(|model| model.placements.clone()).into_iter();
        placements
            .filter(|(_, placement)| fits(placement))
            .map(|(name, _)| name)
            .collect()
    }

    fn apps(&self) -> Vec<String> {
        self.read(|model| model.kinds.keys().cloned().collect())
    }

    pub(crate) async fn correct_mistakes(&mut self) {
        if once_in(&mut self.random, 3) {
            self.correct_typos();
        }
        for member in self.fleet.members() {
            self.accept_all_images(member);
        }
        for (key, rule) in self.read(|model| model.overrides.clone()) {
            if rule.effect == Effect::StorageClass {
                self.remove_override(&key);
            }
        }
        let has_invalid = |model: &Model| {
            model
                .live()
                .any(|(_, placement)| model.is_invalid(placement))
        };
        if self.read(|model| has_invalid(model) && model.is_crd_missing) {
            self.install_crd().await;
        }
        // The clusters keep the last version of an excluded object, so only the flag can resolve its conflict.
        let excludes_replaced = |model: &Model| {
            let mut replaced = model.ever_replaced.iter();
            replaced.any(|key| model.flags.excludes_object(key))
        };
        // An excluded object in an envelope fails its version, and a new placement of the operator would be invalid.
        let excludes_needed = |model: &Model| {
            let is_needed = |key: &&Key| key.is_packed() || key.kind == Kind::Definition;
            let mut needed = model.objects.keys().filter(is_needed);
            needed.any(|key| model.flags.excludes(key.kind))
        };
        if self.read(has_invalid) || self.read(excludes_needed) || self.read(excludes_replaced) {
            self.restart_with(Flags::Default);
        }
    }

    /// Deletes the placements that select nothing, and resolves conflicts between the others. Returns whether there was
    /// anything to do.
    fn resolve_conflicts(&self) -> bool {
        let holding = self.holding_conflicts();
        holding.iter().for_each(|name| self.unprotect(name));
        let mut found = !holding.is_empty();
        for name in self.names(Placement::is_live) {
            if self.read(|model| model.may_be_held(&model.placements[&name])) {
                found = true;
                self.unprotect(&name);
                self.delete_placement(&name);
            }
        }
        for app in self.apps() {
            while let Some((one, other)) = self.read(|model| model.conflict(&app)) {
                found = true;
                if self.read(|model| model.placements[&other].is_protected()) {
                    self.unprotect(&other);
                } else {
                    self.unprotect(&one);
                    self.delete_placement(&one);
                }
            }
        }
        found
    }

    /// Places an app's Namespace on the clusters where a ResourcePlacement needs it and no placement provides it.
    fn provide_namespace(&mut self, app: &str) {
        let clusters: Vec<&str> = self.read(|model| {
            let stays = model.demands().stays;
            let needs = |member: &str| {
                model.live().any(|(_, placement)| {
                    let target = &placement.targets[member];
                    let may_be_there = target.selected != Selected::No
                        || (placement.spec.protection == Protection::All
                            || placement.may_hold_policy())
                            && !target.ever.is_empty();
                    placement.spec.app == app && placement.spec.is_namespaced() && may_be_there
                })
            };
            let has = |member| stays.get(&(member, Key::namespace(app))) == Some(&Reason::Wanted);
            model
                .members()
                .into_iter()
                .filter(|member| needs(member) && !has(*member))
                .collect()
        });
        if !clusters.is_empty() {
            self.create_placement(Spec::new(
                app,
                Scope::NamespaceOnly,
                Policy::Fixed(clusters),
            ));
        }
    }

    /// Waits until the fleet reaches the desired state, and then until the hub stops writing.
    async fn settle(&mut self) -> Result<(), Finding> {
        for app in self.apps() {
            self.provide_namespace(&app);
        }
        self.provide_operator();
        let begun = clock::monotonic();
        let mut quiet = (self.writes(), begun);
        loop {
            clock::sleep(Duration::from_secs(5)).await;
            self.has_no_new_finding()?;
            if begun.elapsed() > HESITATION {
                self.remove_obstacles();
                self.finalize_stranded();
            }
            if self.writes() != quiet.0 {
                quiet = (self.writes(), clock::monotonic());
            }
            let lacks = self
                .hanging()
                .or_else(|| self.apps().iter().find_map(|app| self.lacks(app)));
            if lacks.is_none() && quiet.1.elapsed() >= REST {
                return Ok(());
            }
            if begun.elapsed() > PATIENCE {
                let why = "the hub does not stop writing".to_owned();
                return Err(lacks.unwrap_or_else(|| Finding::other(why)));
            }
        }
    }

    /// The number of writes so far, without the refused ones to objects with a conflict. The hub retries those until
    /// users resolve the conflict.
    fn writes(&self) -> u64 {
        let spots: BTreeSet<Spot> = self.read(|model| {
            let all = model.placements.values();
            all.flat_map(|it| [held_conflicts(model, it), mistyped_conflicts(model, it)])
                .flatten()
                .collect()
        });
        let refused = spots
            .iter()
            .map(|(member, key)| self.net.refused(member, key.path()));
        self.net.writes() - refused.sum::<u64>()
    }

    fn holding_conflicts(&self) -> Vec<String> {
        self.read(|model| {
            let holding = model
                .live()
                .filter(|(_, it)| !held_conflicts(model, it).is_empty());
            holding.map(|(name, _)| name.clone()).collect()
        })
    }

    /// Whether the status of a placement names both a cluster and an object.
    pub(crate) fn is_named(&self, member: &str, key: &Key) -> bool {
        let placements = view::of_both_scopes(self.fleet.server(HUB), "resourceplacements");
        placements.iter().any(|placement| {
            let status = &placement["status"];
            let mut conditions = view::items(&status["conditions"]).map(|it| text(it, "/message"));
            let mut entries = view::items(&status["placementStatuses"]);
            conditions.any(|it| it.contains(member) && it.contains(&key.name))
                || entries
                    .any(|it| it["clusterName"] == member && it.to_string().contains(&key.name))
        })
    }

    /// Deletes the objects on the clusters that the hub must not delete, once a status says that they keep it from finishing.
    fn remove_obstacles(&self) {
        let state = &mut *self.oracle.state();
        let model = &state.model;
        let stays = model.demands().stays;
        let obstacles = state.seen.extract_if(.., |spot, seen| {
            let (member, key) = spot;
            let is_unowned =
                key.kind != Kind::Namespace && !key.is_kept() && owners_of(&seen.object).is_empty();
            let is_unwanted = |key: Key| stays.get(&(*member, key)) != Some(&Reason::Wanted);
            let holds_container = (key.is_foreign()
                || is_unowned && model.was_orphaned(member, key))
                && (is_unwanted(Key::namespace(&key.app))
                    || key.kind == Kind::Database && is_unwanted(Key::definition()));
            let wanted = model
                .objects
                .get(key)
                .filter(|_| model.anybody_may_want(spot));
            let fields = wanted.zip(immutable_field_of(&seen.object));
            let is_protected = |owner: &&str| {
                model
                    .placements
                    .get(*owner)
                    .is_some_and(Placement::is_protected)
            };
            let is_recreated = key.is_packed()
                && key.kind == Kind::Deployment
                && !owners_of(&seen.object).iter().any(is_protected);
            let conflicts = !is_recreated
                && fields.is_some_and(|(object, field)| object.immutable_field() != field);
            (holds_container || conflicts) && self.is_named(member, key)
        });
        for ((member, key), _) in obstacles {
            self.net.note(|| format!("USER deletes {key} on {member}"));
            self.delete_on(member, &key.path());
        }
    }

    /// The first difference between an app and its desired state.
    fn lacks(&self, app: &str) -> Option<Finding> {
        let state = &*self.oracle.state();
        // A conflict can hold up the rollouts of both placements, so nothing else is certain until users resolve it.
        if state.model.conflict(app).is_some() || self.holds_refused_object(&state.model, app) {
            return None;
        }
        let mut placements = state
            .model
            .placements
            .iter()
            .filter(|(_, placement)| placement.spec.app == app);
        let unfinished =
            placements.find_map(|(name, placement)| self.unfinished(state, name, placement));
        unfinished
            .or_else(|| missing(state, app))
            .or_else(|| left_over(state, app))
            .or_else(|| self.wrong_data(state, app))
    }

    /// Whether a placement holds an object that a cluster refuses, and a status says so. That stops its rollout until
    /// [`Self::resolve_conflicts`].
    fn holds_refused_object(&self, model: &Model, app: &str) -> bool {
        let placements = model.live().filter(|(_, it)| it.spec.app == app);
        placements
            .flat_map(|(_, it)| [held_conflicts(model, it), mistyped_conflicts(model, it)])
            .flatten()
            .any(|(member, key)| {
                self.net.refused(member, key.path()) > 0 && self.is_named(member, &key)
            })
    }

    fn unfinished(&self, state: &State, name: &str, placement: &Placement) -> Option<Finding> {
        let (spec, found) = (&placement.spec, self.get(&placement.spec.path(name)));
        let finding = |what: &str| {
            let conditions = found
                .as_ref()
                .and_then(|found| found["status"]["conditions"].as_array());
            let conditions = conditions.into_iter().flatten();
            let problems = conditions
                .filter(|one| one["status"] != "True" || text(one, "/type").ends_with("Deleting"));
            let messages: Vec<&str> = problems.map(|one| text(one, "/message")).take(2).collect();
            Finding::new(
                class_of_wait(state, name, placement),
                format!("{name} {what}: {messages:?}"),
            )
        };
        if !placement.is_live() {
            return found.is_some().then(|| finding("is still being deleted"));
        }
        let mut targets = placement.targets.iter();
        if let Some((member, _)) = targets.find(|(member, target)| {
            target.evicted == Some(Selected::No) && self.has_binding(name, member)
        }) {
            return Some(finding(&format!("is still being drained from {member}")));
        }
        let available = format!("{}Available", spec.kind());
        let is_available = found
            .as_ref()
            .is_some_and(|found| condition(&found["status"], &available) == "True");
        (must_be_available(&state.model, placement) && !is_available)
            .then(|| finding("is not available"))
    }

    /// Whether a placement has a binding for the cluster. `windlass drain` waits until it has none.
    fn has_binding(&self, placement: &str, member: &str) -> bool {
        let bindings = self
            .fleet
            .server(HUB)
            .objects("clusterresourcebindings.placement.kubernetes-fleet.io");
        bindings.iter().any(|binding| {
            binding["metadata"]["labels"]["kubernetes-fleet.io/parent-CRP"] == placement
                && binding["spec"]["targetCluster"] == member
        })
    }
}

/// The objects that a protected placement may hold, with their overrides, and whose immutable field users can't correct.
fn held_conflicts(model: &Model, placement: &Placement) -> Vec<Spot> {
    let holds_clusters = placement.spec.protection == Protection::All;
    let mut spots = Vec::new();
    for (member, target) in placement
        .targets
        .iter()
        .filter(|_| placement.is_protected())
    {
        let replaced = target.ever.intersection(&model.ever_replaced);
        spots.extend(replaced.map(|key| (*member, key.clone())).filter(|spot| {
            holds_clusters && target.selected != Selected::Yes
                || model.flags.excludes_object(&spot.1)
                || !model.may_want(placement, spot)
        }));
    }
    spots
}

/// The objects that clusters may refuse in the last version of a placement that a typo holds.
fn mistyped_conflicts(model: &Model, placement: &Placement) -> Vec<Spot> {
    let may_conflict =
        |key: &&Key| model.ever_replaced.contains(key) || model.ever_overridden.contains(key);
    let targets = placement
        .targets
        .iter()
        .filter(|_| model.may_be_held(placement));
    targets
        .flat_map(|(member, it)| {
            it.ever
                .iter()
                .filter(may_conflict)
                .map(|key| (*member, key.clone()))
        })
        .collect()
}

fn must_be_available(model: &Model, placement: &Placement) -> bool {
    let mut targets = placement.targets.values();
    targets.any(|target| target.selected == Selected::Yes)
        && !placement.spec.has_typo
        && !model.may_be_held(placement)
        && match placement.is_protected() {
            true => held_conflicts(model, placement).is_empty(),
            false => model.has_app(&placement.spec.app),
        }
}

/// Classifies why a placement does not finish, from the state of its app's Namespace on the clusters.
fn class_of_wait(state: &State, name: &str, placement: &Placement) -> Class {
    let app = &placement.spec.app;
    let classes = state.model.members().into_iter().filter_map(|member| {
        let spot = (member, Key::namespace(app));
        let owners = owners_of(&state.seen.get(&spot)?.object);
        let has = |fits: fn(&Key) -> bool| {
            state
                .seen
                .keys()
                .any(|(of, key)| *of == member && key.app == *app && fits(key))
        };
        let wanting: Vec<&str> = state
            .model
            .live()
            .filter(|(_, other)| state.model.may_want(other, &spot))
            .map(|(name, _)| &**name)
            .collect();
        let is_owner = owners.contains(&name);
        if is_owner && has(Key::is_stateful_claim) && !has(|key| key.kind == Kind::StatefulSet) {
            Some(Class::StatefulSetNeverReturns)
        } else if !is_owner && wanting.contains(&name) && !owners.is_empty() && wanting.len() > 1 {
            Some(Class::TwoAddonsOneNamespace)
        } else {
            (is_owner && !placement.is_live() && !wanting.is_empty())
                .then_some(Class::RenameDeletes)
        }
    });
    classes.min().unwrap_or(Class::Other)
}

/// Finds a desired object that is missing on a cluster, or has other content there.
fn missing(state: &State, app: &str) -> Option<Finding> {
    let wants = state.model.demands().wants;
    let mut wants = wants.iter().filter(|((_, (_, key)), _)| key.app == app);
    wants.find_map(|((name, spot), version)| {
        let (member, key) = spot;
        let is_overridden = state.model.effect(member, key) == Some(Effect::Replicas);
        let problem = match state.seen.get(spot).map(|seen| &*seen.object) {
            None => "is missing",
            Some(object) if version_of(object) != *version => "has another version",
            Some(object)
                if (object["spec"]["replicas"] == OVERRIDDEN_REPLICAS) != is_overridden =>
            {
                "has other replicas"
            }
            Some(_) => return None,
        };
        let class = class_of_wait(state, name, &state.model.placements[name]);
        Some(Finding::new(
            class,
            format!("{key} of {name} {problem} on {member}"),
        ))
    })
}

/// Finds an object that should no longer be on a cluster. A Namespace may stay while it has contents.
fn left_over(state: &State, app: &str) -> Option<Finding> {
    let spots = || {
        state
            .seen
            .keys()
            .filter(|(_, key)| key.app == app && !key.is_foreign())
    };
    let has_reason = |spot: &Spot| state.model.may_stay(spot) || stays_for_data(state, spot);
    let may_stay = |spot: &Spot| match spot.1.kind {
        Kind::Namespace => {
            let mut all = state.seen.keys();
            all.any(|it| it.0 == spot.0 && it.1.app == app && has_reason(it))
        }
        _ => has_reason(spot),
    };
    let (member, key) = spots().find(|spot| !may_stay(spot))?;
    Some(Finding::new(
        Class::Other,
        format!("{key} is still on {member}, although nobody wants it"),
    ))
}
