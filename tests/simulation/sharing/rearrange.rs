//! Steps that create, rearrange and delete placements.

use std::collections::BTreeSet;

use serde_json::json;

use super::course::Sharing;
use super::objects::{OPERATOR, Object, PARTS};
use super::placements::{ENVS, PROTECTION, Policy, Protection, Scope, Spec};
use crate::fleet::{HUB, ask};
use crate::net::{once_in, one_of};
use crate::oracle::data::DELETE_DATA;
use crate::oracle::deletions::model::{Life, Placement};

fn parts(parts: &[&'static str]) -> Scope {
    Scope::Parts(BTreeSet::from_iter(parts.iter().copied()))
}

impl Sharing {
    /// Places a new app with one, two or three placements.
    pub(crate) fn place(&mut self, app: &str) {
        let protections = [Protection::True, Protection::All];
        let is_protected = once_in(&mut self.random, 3);
        let spec = Spec {
            app: app.to_owned(),
            scope: Scope::Whole,
            policy: match app == OPERATOR && !once_in(&mut self.random, 4) {
                true => Policy::All(None),
                false => self.any_policy(),
            },
            protection: if is_protected {
                one_of(&mut self.random, &protections)
            } else {
                Protection::Off
            },
            max_unavailable: one_of(&mut self.random, &[1, 3]),
            has_typo: false,
        };
        let scopes = match self.random.below(5) {
            _ if app == OPERATOR => vec![Scope::Whole],
            0 => vec![Scope::NamespaceOnly, parts(&PARTS)],
            1 => vec![Scope::NamespaceOnly, parts(&PARTS[..1]), parts(&PARTS[1..])],
            _ => vec![Scope::Whole],
        };
        for scope in scopes {
            self.create_placement(Spec {
                scope,
                ..spec.clone()
            });
        }
    }

    fn any_policy(&mut self) -> Policy {
        match self.random.below(5) {
            0 | 1 => Policy::All(None),
            2 | 3 => Policy::All(Some(one_of(&mut self.random, &[ENVS[0], ENVS[0], ENVS[1]]))),
            _ => {
                let left_out = self.any_member();
                Policy::Fixed(
                    self.fleet
                        .members()
                        .into_iter()
                        .filter(|member| *member != left_out)
                        .collect(),
                )
            }
        }
    }

    pub(crate) fn create_placement(&mut self, spec: Spec) {
        let name = format!("placement-{}", self.next_number());
        self.edit(&format!("creates {name}: {spec:?}"), |model| {
            model
                .placements
                .insert(name.clone(), Placement::new(spec, &self.fleet.members()));
        });
        self.write_placement(&name);
    }

    fn write_placement(&self, name: &str) {
        let (path, manifest) = self.read(|model| {
            let spec = &model.placements[name].spec;
            (
                spec.path(name),
                spec.manifest(name, &model.kinds[&spec.app]),
            )
        });
        self.fleet.apply(&path, &manifest);
    }

    pub(crate) fn set_typo(&self, name: &str, has_typo: bool) {
        let verb = if has_typo { "mistypes" } else { "corrects" };
        self.edit(&format!("{verb} the selectors of {name}"), |model| {
            model.set_typo(name, has_typo);
        });
        self.write_placement(name);
    }

    pub(crate) fn set_scope(&self, name: &str, scope: Scope) {
        self.edit(&format!("lets {name} select {scope:?}"), |model| {
            model.placement(name).spec.scope = scope;
        });
        self.write_placement(name);
    }

    pub(crate) fn set_policy(&self, name: &str, policy: Policy) {
        self.edit(&format!("gives {name} the policy {policy:?}"), |model| {
            model.placement(name).set_policy(policy);
        });
        self.write_placement(name);
    }

    /// The live placements without a typo whose Namespace exists on the hub.
    fn placements(&self, fits: impl Fn(&Spec) -> bool) -> Vec<(String, Spec)> {
        self.read(|model| {
            let all = model
                .live()
                .map(|(name, placement)| (name.clone(), placement.spec.clone()));
            all.filter(|(name, spec)| {
                model.has_app(&spec.app) && !self.mistyped.contains_key(name) && fits(spec)
            })
            .collect()
        })
    }

    pub(crate) fn any_placement(&mut self, fits: impl Fn(&Spec) -> bool) -> Option<(String, Spec)> {
        self.pick(self.placements(fits))
    }

    pub(crate) fn unprotect(&self, name: &str) {
        let spec = self.read(|model| model.placements[name].spec.clone());
        if spec.protection != Protection::Off {
            self.edit(&format!("removes the protection of {name}"), |model| {
                model.placement(name).spec.protection = Protection::Off;
            });
            self.patch(
                &spec.path(name),
                &json!({ "metadata": { "annotations": { PROTECTION: null } } }),
            );
        }
    }

    pub(crate) fn unprotect_any(&mut self) -> Option<()> {
        let (name, _) = self.any_placement(|spec| spec.protection != Protection::Off)?;
        self.unprotect(&name);
        Some(())
    }

    pub(crate) fn delete_placement(&self, name: &str) {
        self.edit(&format!("deletes {name}"), |model| {
            model.placement(name).life = Life::Deleted;
        });
        self.fleet
            .delete(&self.read(|model| model.placements[name].spec.path(name)));
    }

    pub(crate) fn delete_any_placement(&mut self) -> Option<()> {
        let (name, _) = self.any_placement(|_| true)?;
        self.delete_placement(&name);
        Some(())
    }

    pub(crate) fn delete_with_data(&self, name: &str) {
        let path = self.read(|model| model.placements[name].spec.path(name));
        let uid = &self.get(&path).unwrap_or_default()["metadata"]["uid"];
        self.patch(
            &path,
            &json!({ "metadata": { "annotations": { DELETE_DATA: uid } } }),
        );
        self.edit(&format!("deletes {name} with its data"), |model| {
            model.name_data(name);
            model.placement(name).life = Life::Deleted;
        });
        self.fleet.delete(&path);
    }

    pub(crate) fn delete_any_with_data(&mut self) -> Option<()> {
        let (name, _) = self.any_placement(|_| true)?;
        self.delete_with_data(&name);
        Some(())
    }

    pub(crate) fn orphan(&mut self) -> Option<()> {
        // A later placement would adopt the operator's CRD, and so not answer for its resources.
        let (name, spec) =
            self.any_placement(|spec| spec.protection == Protection::Off && spec.app != OPERATOR)?;
        self.edit(&format!("deletes {name} with --cascade=orphan"), |model| {
            model.placement(&name).life = Life::Orphaned;
        });
        let options = json!({ "propagationPolicy": "Orphan" });
        ask(
            self.fleet.server(HUB),
            "DELETE",
            &spec.path(&name),
            "application/json",
            &options,
        );
        Some(())
    }

    /// Replaces a placement with one of another name. Most users create the new one first.
    pub(crate) async fn rename(&mut self) -> Option<()> {
        let (name, spec) = self.any_placement(|_| true)?;
        if once_in(&mut self.random, 5) {
            self.delete_placement(&name);
            self.pause().await;
            self.create_placement(spec);
        } else {
            self.create_placement(spec);
            self.pause().await;
            self.unprotect(&name);
            self.delete_placement(&name);
        }
        Some(())
    }

    /// Moves some of a placement's objects to a new ResourcePlacement. Half of the users narrow the old one first.
    pub(crate) async fn split(&mut self) -> Option<()> {
        let (name, spec) = self.any_placement(Spec::is_divisible)?;
        let (stays, moves) = match spec.scope {
            Scope::Whole => (Scope::NamespaceOnly, parts(&PARTS)),
            _ => (parts(&PARTS[..1]), parts(&PARTS[1..])),
        };
        let successor = Spec {
            scope: moves,
            ..spec
        };
        if once_in(&mut self.random, 2) {
            self.create_placement(successor);
            self.pause().await;
            self.set_scope(&name, stays);
        } else {
            self.set_scope(&name, stays);
            self.long_pause().await;
            self.create_placement(successor);
        }
        Some(())
    }

    /// Widens a placement, and deletes the ResourcePlacements that it replaces.
    pub(crate) async fn merge(&mut self) -> Option<()> {
        let (name, spec) = self.any_placement(|spec| spec.scope != Scope::Whole)?;
        let mut others = self.placements(|other| other.app == spec.app && other.is_namespaced());
        others.retain(|(other, _)| *other != name);
        others.first()?;
        self.set_scope(
            &name,
            if spec.is_namespaced() {
                parts(&PARTS)
            } else {
                Scope::Whole
            },
        );
        self.pause().await;
        for (other, _) in others {
            self.unprotect(&other);
            self.delete_placement(&other);
        }
        Some(())
    }

    /// Changes the label by which ResourcePlacements select an object.
    pub(crate) fn move_object(&mut self) -> Option<()> {
        let (_, spec) = self.any_placement(Spec::is_namespaced)?;
        let (key, object) = self.any_object(|key| key.app == spec.app && !key.is_packed())?;
        let part = PARTS.into_iter().find(|part| *part != object.part)?;
        self.write_object(&key, &Object { part, ..object });
        Some(())
    }

    /// Adds another placement of an app's Namespace, as a second Addon in that namespace does.
    pub(crate) fn share_namespace(&mut self) -> Option<()> {
        let (_, spec) = self.any_placement(|_| true)?;
        let policy = self.any_policy();
        self.create_placement(Spec {
            scope: Scope::NamespaceOnly,
            policy,
            ..spec
        });
        Some(())
    }

    pub(crate) fn change_policy(&mut self) -> Option<()> {
        let policy = self.any_policy();
        // The type of a policy is immutable.
        let fits = |old: &Policy| {
            *old != policy && std::mem::discriminant(old) == std::mem::discriminant(&policy)
        };
        let (name, _) = self.any_placement(|spec| fits(&spec.policy))?;
        self.set_policy(&name, policy);
        Some(())
    }
}
