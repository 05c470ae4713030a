//! Steps that change the objects and overrides of an app on the hub.

use std::collections::BTreeSet;

use windlass_cluster::clock;

use super::course::{Deleted, Sharing};
use super::objects::{Key, Kind, OPERATOR, Object, PACKED_PART, PARTS};
use super::placements::{ENVS, Effect, Override, Protection};
use crate::net::{once_in, one_of};
use crate::oracle::deletions::REORDERING;
use crate::oracle::deletions::model::{Life, Spot};

/// Optional objects. Half of the apps have them.
const OPTIONAL: [&[(Kind, &str)]; 6] = [
    &[(Kind::Claim, "data")],
    &[(Kind::Secret, "password")],
    &[(Kind::StatefulSet, "db")],
    &[(Kind::Widget, "left"), (Kind::Widget, "right")],
    &[
        (Kind::ConfigMap, "packed"),
        (Kind::ConfigMap, "packed-too"),
        (Kind::ConfigMap, "packed-apart"),
        (Kind::Claim, "packed-data"),
        (Kind::Deployment, "packed-worker"),
    ],
    &[(Kind::Claim, "files")],
];

impl Sharing {
    /// Creates the operator of Databases. Some operators have a Database of their own.
    pub(crate) fn create_operator(&mut self) {
        self.edit("creates the operator", |model| {
            model.kinds.insert(OPERATOR.to_owned(), BTreeSet::new());
        });
        let own = once_in(&mut self.random, 3).then(|| Key::new(OPERATOR, Kind::Database, "own"));
        let keys = [Key::namespace(OPERATOR), Key::definition(), Key::operator()];
        for key in keys.into_iter().chain(own) {
            self.create_object(&key);
        }
        self.place(OPERATOR);
    }

    pub(crate) fn create_app(&mut self) {
        let app = format!("app-{}", self.next_number());
        let mut contents = vec![(Kind::Deployment, "web"), (Kind::ConfigMap, "config")];
        for objects in OPTIONAL {
            if once_in(&mut self.random, 2) {
                contents.extend(objects);
            }
        }
        if self.read(|model| model.has_app(OPERATOR)) {
            let is_packed =
                contents.contains(&(Kind::ConfigMap, "packed")) && once_in(&mut self.random, 2);
            contents.push((
                Kind::Database,
                if is_packed { "packed-main" } else { "main" },
            ));
        }
        if once_in(&mut self.random, 5) {
            contents.push((
                Kind::ConfigMap,
                one_of(&mut self.random, &["kept", "kept-by-helm"]),
            ));
        }
        let keys: Vec<Key> = contents
            .iter()
            .map(|(kind, name)| Key::new(&app, *kind, name))
            .collect();
        let kinds: BTreeSet<Kind> = keys.iter().map(Key::selected_as).collect();
        self.edit(&format!("creates {app}"), |model| {
            drop(model.kinds.insert(app.clone(), kinds));
        });
        for key in std::iter::once(&Key::namespace(&app)).chain(&keys) {
            self.create_object(key);
        }
        if once_in(&mut self.random, 2) {
            let env = one_of(&mut self.random, &[None, Some(ENVS[0])]);
            self.write_override(
                &keys[0],
                Override {
                    effect: Effect::Replicas,
                    env,
                },
            );
        }
        self.place(&app);
    }

    fn create_object(&mut self, key: &Key) {
        let part = if key.is_packed() {
            PACKED_PART
        } else {
            one_of(&mut self.random, &PARTS)
        };
        let version = self.next_number();
        self.write_object(
            key,
            &Object {
                version,
                part,
                is_apart: key.name == "packed-apart",
                ..Object::default()
            },
        );
    }

    pub(crate) fn write_object(&self, key: &Key, object: &Object) {
        self.edit(&format!("applies {key}: {object:?}"), |model| {
            model.objects.insert(key.clone(), object.clone());
            model
                .ever_replaced
                .extend((object.variant != 0).then(|| key.clone()));
        });
        match key.is_packed() {
            true => self.write_envelope(&key.app, object.is_apart),
            false => self.fleet.apply(&key.path(), &object.manifest(key)),
        }
    }

    fn write_envelope(&self, app: &str, is_apart: bool) {
        let key = Key::new(
            app,
            Kind::Envelope,
            if is_apart { "packet" } else { "parcel" },
        );
        let mut envelope = Object {
            part: PACKED_PART,
            ..Object::default()
        }
        .manifest(&key);
        let packed = self.objects(|key| key.app == app && key.is_packed());
        for (key, object) in packed.iter().filter(|(_, it)| it.is_apart == is_apart) {
            envelope["data"][format!("{}.yaml", key.name)] = object.manifest(key);
        }
        self.fleet.apply(&key.path(), &envelope);
    }

    pub(crate) fn remove_object(&self, key: &Key) {
        let is_apart = self.read(|model| model.objects[key].is_apart);
        self.edit(&format!("deletes {key}"), |model| {
            model.objects.remove(key);
        });
        match key.is_packed() {
            true => self.write_envelope(&key.app, is_apart),
            false => self.fleet.delete(&key.path()),
        }
    }

    /// The objects in the apps' namespaces on the hub. Users leave the operator itself alone.
    fn objects(&self, fits: impl Fn(&Key) -> bool) -> Vec<(Key, Object)> {
        let mut objects = self.read(|model| model.objects.clone());
        objects.retain(|key, _| key.app != OPERATOR || key.kind == Kind::Database);
        objects.retain(|key, object| key.kind != Kind::Namespace && !object.is_lost && fits(key));
        objects.into_iter().collect()
    }

    pub(crate) fn any_object(&mut self, fits: impl Fn(&Key) -> bool) -> Option<(Key, Object)> {
        self.pick(self.objects(fits))
    }

    pub(crate) fn change_object(&mut self) -> Option<()> {
        let (key, object) = self.any_object(|_| true)?;
        let version = self.next_number();
        self.write_object(&key, &Object { version, ..object });
        Some(())
    }

    pub(crate) fn add_object(&mut self) -> Option<()> {
        let (like, _) = self.any_object(|key| key.kind != Kind::StatefulSet && !key.is_kept())?;
        let name = format!("{}-{}", like.name, self.next_number());
        self.create_object(&Key { name, ..like });
        Some(())
    }

    /// Deletes an object, or takes it out of its envelope. Half of the time, the user puts it back at once.
    pub(crate) async fn delete_object(&mut self) -> Option<()> {
        let (key, object) = self.any_object(|key| !key.is_anchor())?;
        self.remove_object(&key);
        if once_in(&mut self.random, 2) {
            self.pause().await;
            self.write_object(&key, &object);
        }
        Some(())
    }

    /// Rolls out a version that renames a Deployment and a ConfigMap. A cluster may refuse its image.
    pub(crate) async fn release(&mut self) -> Option<()> {
        let web = self.any_object(|key| key.kind == Kind::Deployment)?;
        let config =
            self.any_object(|key| key.app == web.0.app && key.name.starts_with("config"))?;
        let is_unsigned = once_in(&mut self.random, 2);
        if is_unsigned {
            let accepting = once_in(&mut self.random, 2).then(|| self.any_member());
            for member in self
                .fleet
                .members()
                .into_iter()
                .filter(|member| Some(*member) != accepting)
            {
                self.refuse_unsigned_images(member);
            }
        }
        let version = self.next_number();
        for (old, stem) in [(&config, "config"), (&web, "web")] {
            let key = Key::new(&old.0.app, old.0.kind, &format!("{stem}-{version}"));
            self.write_object(
                &key,
                &Object {
                    version,
                    is_unsigned,
                    ..old.1
                },
            );
        }
        // As kubectl apply --prune does, the user deletes the old objects after the new ones are applied.
        clock::sleep(2 * REORDERING).await;
        self.remove_object(&web.0);
        self.remove_object(&config.0);
        Some(())
    }

    /// Lets the Pod of a StatefulSet crash, and then fixes its template. Nobody deletes that Pod on the cluster.
    pub(crate) async fn break_stateful_set(&mut self) -> Option<()> {
        let (key, object) = self.any_object(|key| key.kind == Kind::StatefulSet)?;
        let (version, crashes) = (self.next_number(), true);
        self.write_object(
            &key,
            &Object {
                version,
                crashes,
                ..object
            },
        );
        self.sleep(5000, 45_000).await;
        let version = self.next_number();
        self.write_object(&key, &Object { version, ..object });
        Some(())
    }

    /// Gives a PVC a new UID on the hub, as a restore does. Later, an override changes its storage class.
    pub(crate) async fn recreate_claim(&mut self) -> Option<()> {
        let (key, object) = self.any_object(|key| key.selected_as() == Kind::Claim)?;
        self.kill_hubs();
        self.remove_object(&key);
        self.write_object(&key, &object);
        self.sleep(5000, 45_000).await;
        if once_in(&mut self.random, 2) {
            self.change_object();
            self.pause().await;
        }
        let env = one_of(&mut self.random, &[None, Some(ENVS[0])]);
        self.write_override(
            &key,
            Override {
                effect: Effect::StorageClass,
                env,
            },
        );
        Some(())
    }

    /// Gives a Deployment or a PVC another value in an immutable field. Outside an envelope, that takes a deletion.
    pub(crate) fn replace_object(&mut self) -> Option<()> {
        let (key, object) =
            self.any_object(|key| matches!(key.kind, Kind::Deployment | Kind::Claim))?;
        if once_in(&mut self.random, 2) {
            self.kill_hubs();
        }
        let version = self.next_number();
        if !key.is_packed() {
            self.remove_object(&key);
        }
        self.write_object(
            &key,
            &Object {
                version,
                variant: version,
                ..object
            },
        );
        Some(())
    }

    pub(crate) fn write_override(&self, key: &Key, rule: Override) {
        self.edit(&format!("overrides {key}: {rule:?}"), |model| {
            model.overrides.insert(key.clone(), rule);
            model.ever_overridden.insert(key.clone());
            model
                .ever_replaced
                .extend((rule.effect == Effect::StorageClass).then(|| key.clone()));
        });
        self.fleet.apply(&Override::path(key), &rule.manifest(key));
    }

    pub(crate) fn remove_override(&self, key: &Key) {
        self.edit(&format!("deletes the override of {key}"), |model| {
            model.overrides.remove(key);
        });
        self.fleet.delete(&Override::path(key));
    }

    pub(crate) fn toggle_override(&mut self) -> Option<()> {
        let overridden = self.read(|model| model.overrides.keys().cloned().collect());
        if let Some(key) = self
            .pick(overridden)
            .filter(|_| once_in(&mut self.random, 3))
        {
            self.remove_override(&key);
            return Some(());
        }
        let (key, _) = self.any_object(|_| true)?;
        let effect = match key.kind {
            Kind::Deployment if once_in(&mut self.random, 2) => Effect::Replicas,
            _ => Effect::Delete,
        };
        let env = one_of(&mut self.random, &[None, Some(ENVS[0]), Some(ENVS[1])]);
        self.write_override(&key, Override { effect, env });
        Some(())
    }

    /// Deletes an app's Namespace on the hub, with its overrides and ResourcePlacements. Most such apps are protected.
    pub(crate) fn delete_app(&mut self) -> Option<()> {
        let (_, spec) = self.any_placement(|spec| spec.app != OPERATOR)?;
        let app = &spec.app;
        if spec.protection == Protection::Off && !once_in(&mut self.random, 6) {
            return None;
        }
        let mut deleted = Deleted::default();
        self.edit(&format!("deletes Namespace {app}"), |model| {
            let spots = model.overrides.keys().flat_map(|key| model.spots(key));
            let is_pinned = |(member, key): &Spot| {
                key.app == *app && model.effect(member, key) == Some(Effect::Replicas)
            };
            let pinned: Vec<Spot> = spots.filter(is_pinned).collect();
            model.pinned.extend(pinned);
            deleted.objects = model
                .objects
                .extract_if(.., |key, _| key.app == *app)
                .collect();
            deleted.overrides = model
                .overrides
                .extract_if(.., |key, _| key.app == *app)
                .collect();
            for placement in model.placements.values_mut() {
                if placement.spec.app == *app
                    && placement.spec.is_namespaced()
                    && placement.is_live()
                {
                    placement.life = Life::Deleted;
                }
            }
        });
        self.fleet.delete(&Key::namespace(app).path());
        self.deleted_apps.insert(app.clone(), deleted);
        Some(())
    }

    /// Creates a deleted Namespace again, with its overrides and objects.
    pub(crate) fn restore_app(&mut self) -> Option<()> {
        let app = self.pick(self.deleted_apps.keys().cloned().collect())?;
        let namespace = Key::namespace(&app);
        if self.get(&namespace.path()).is_some() || self.read(|model| model.is_crd_missing) {
            return None;
        }
        let mut deleted = self.deleted_apps.remove(&app)?;
        self.edit(&format!("restores {app}"), |model| {
            model.pinned.retain(|(_, key)| key.app != app);
        });
        self.write_object(&namespace, &deleted.objects.remove(&namespace)?);
        for (key, rule) in deleted.overrides {
            self.write_override(&key, rule);
        }
        for (key, object) in deleted.objects {
            self.write_object(
                &key,
                &Object {
                    is_lost: false,
                    ..object
                },
            );
        }
        Some(())
    }
}
