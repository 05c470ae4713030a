//! The selected workloads whose replicas the clusters share.
//!
//! For an object with the annotation, the first matching row applies:
//!
//! | the object | result |
//! |---|---|
//! | the value is `"false"` | not listed |
//! | the value is not `"true"` | refused; its counts stay |
//! | is in an Addon's envelope, or is in any other and no Deployment | refused |
//! | is in an envelope that the rules of its snapshot don't divide | refused until the next version |
//! | is a StatefulSet | refused |
//! | is neither a Deployment nor a custom resource with a scale subresource | refused |
//! | its CRD can't be read | refused; its counts stay |
//! | a placed autoscaler targets it, or an ignore rule covers its count | refused |
//! | its count is no whole number from 0 to 2,147,483,647 | refused; its counts stay |
//! | otherwise | divided |

mod budgets;
mod enveloped;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use serde_json::Value;
use windlass_api::division::DEFAULT_PATH;
use windlass_api::placement::IgnoredDifferences;
use windlass_api::registry::keys::{DIVIDE_REPLICAS, IGNORE_FIELDS};
use windlass_api::scoped::{Binding, Placement};
use windlass_migrate::snapshot::Edition;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::replicas::autoscaler_target;
use windlass_objects::{ObjectId, envelopes, ignore_rules, is_vouched, pointer, replicas};

use crate::binding_status::report::ignored;
use crate::identifier::{id_of, identifier_in};
use crate::selection::outcome::{Selection, hash_of};
use crate::shares::key_of;

/// The workloads of a selection that have the annotation `keys::DIVIDE_REPLICAS`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Workloads {
    /// Those that can be divided, sorted by key.
    pub divided: Vec<Workload>,
    /// Those that can't be divided.
    pub refused: Vec<Refused>,
    /// Keys of the refused workloads whose total or intent is unknown. Clusters keep the counts that they have.
    pub unknown: BTreeSet<String>,
}

/// A workload that can be divided.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Workload {
    /// Its [`windlass_api::division::workload_key`].
    pub key: String,
    /// The replicas of the object on the hub, which may differ from those in any snapshot.
    pub total: u32,
    /// JSON pointer to its replica count.
    pub path: String,
    /// The placed PodDisruptionBudget of its Pods, if that has `minAvailable`.
    pub(crate) budget: Option<budgets::WorkloadDisruptionBudget>,
}

/// A workload that can't be divided.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refused {
    /// Its [`windlass_api::division::workload_key`].
    pub key: String,
    /// A message that names the workload, the cause and the next step.
    pub why: String,
}

/// What the hub knows about the scale subresource of a kind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scale {
    /// JSON pointer to the replica count.
    At(String),
    /// The kind has no CRD, or its CRD has no scale subresource.
    Absent,
    /// Why the CRD can't be read.
    Unknown(String),
}

impl Scale {
    /// The path that a binding records for a workload.
    #[must_use]
    pub fn recorded(bindings: &[Arc<Binding>], id: &ManifestId) -> Option<Self> {
        let key = key_of(id);
        let mut records = bindings
            .iter()
            .filter_map(|it| crate::record::shares_of(it));
        let share = records.find_map(|mut record| record.workloads.remove(&key))?;
        Some(Self::At(
            share.path.unwrap_or_else(|| DEFAULT_PATH.to_owned()),
        ))
    }

    /// Reads one version of a CRD.
    #[must_use]
    pub fn of(definition: &Value, version: &str) -> Self {
        let mut versions = definition["spec"]["versions"]
            .as_array()
            .into_iter()
            .flatten();
        let found = versions.find(|it| it["name"] == version);
        let path = found.and_then(|it| it["subresources"]["scale"]["specReplicasPath"].as_str());
        let pointer = |path: &str| pointer::escape(path).replace('.', "/");
        path.map_or(Self::Absent, |path| Self::At(pointer(path)))
    }
}

/// Why a workload can't be divided, with the next step.
enum DivisionBlocker {
    Undivided(String),
    Unknown(String),
}

impl Workloads {
    /// Finds the workloads in a selection. `scale` is asked only about the objects that [`needing_definitions`] lists.
    #[must_use]
    pub fn of(
        placement: &Placement,
        manifests: &[Arc<Manifest>],
        scale: &dyn Fn(&ManifestId) -> Scale,
    ) -> Self {
        Self::in_edition(Edition::Latest, placement, manifests, scale)
    }

    /// As [`Self::of`], for a selection that is stored in a snapshot with these rules.
    #[must_use]
    pub fn in_edition(
        edition: Edition,
        placement: &Placement,
        manifests: &[Arc<Manifest>],
        scale: &dyn Fn(&ManifestId) -> Scale,
    ) -> Self {
        let (mut all, manifests) = (
            Self::default(),
            &enveloped::open_envelopes(manifests, edition),
        );
        let objects = || manifests.iter().map(|manifest| &manifest.object);
        let autoscalers = objects().chain(objects().flat_map(envelope_manifests));
        let facts = WorkloadResolver {
            scale,
            manifests,
            autoscaled: autoscalers.filter_map(autoscaler_target).collect(),
            ignored: ignored(placement),
        };
        for manifest in manifests.iter().filter(|it| requests_division(&it.object)) {
            match facts.resolve_workload(manifest) {
                Ok(workload) => all.divided.push(workload),
                Err(obstacle) => all.record_undivided(&manifest.id, obstacle),
            }
        }
        for envelope in objects() {
            let why = match is_vouched(envelope) {
                true => "it is in an Addon; remove the annotation",
                false => {
                    "another hub made this version, and did not divide envelopes; change any selected object"
                }
            };
            for object in envelope_manifests(envelope).filter(|it| requests_division(it)) {
                let id = id_of(&identifier_in(object));
                all.record_undivided(&id, DivisionBlocker::Undivided(why.to_owned()));
            }
        }
        all.divided.sort_by(|a, b| a.key.cmp(&b.key));
        all
    }

    /// Only the workloads for which one of these bindings has a count. Without rules, no other one is divided.
    #[must_use]
    pub fn retain_with_recorded_counts(mut self, bindings: &[Arc<Binding>]) -> Self {
        let shares = bindings
            .iter()
            .filter_map(|it| crate::record::shares_of(it));
        let keys = BTreeSet::from_iter(shares.flat_map(|it| it.workloads.into_keys()));
        self.divided.retain(|it| keys.contains(&it.key));
        self.refused.retain(|it| keys.contains(&it.key));
        self.unknown.retain(|it| keys.contains(it));
        self
    }

    /// Replaces the totals of a selection that can't become a version by those that the bindings record.
    pub fn use_recorded_totals(&mut self, bindings: &[Arc<Binding>]) {
        let records = Vec::from_iter(
            bindings
                .iter()
                .filter_map(|it| crate::record::shares_of(it)),
        );
        self.divided.retain_mut(|workload| {
            let totals = records
                .iter()
                .filter_map(|it| it.workloads.get(&workload.key)?.total);
            totals.max().inspect(|it| workload.total = *it).is_some()
        });
    }

    fn record_undivided(&mut self, id: &ManifestId, obstacle: DivisionBlocker) {
        let key = key_of(id);
        let why = match obstacle {
            DivisionBlocker::Undivided(why) => format!("{id} is not divided: {why}"),
            DivisionBlocker::Unknown(why) => {
                self.unknown.insert(key.clone());
                format!("{id} can't be divided now: {why}")
            }
        };
        self.refused.push(Refused { key, why });
    }

    /// The selection with the counts that the divided workloads have in the latest snapshot, or none if it already has
    /// them. So no scaling changes the hash of a version, and a return to earlier manifests is recognized as one.
    /// `stored` and `edition` are those of that snapshot.
    #[must_use]
    pub fn unscaled(
        &self,
        selection: &Selection,
        stored: &[Arc<Manifest>],
        edition: Edition,
    ) -> Option<Selection> {
        let stored = enveloped::open_envelopes(stored, edition);
        let stored = stored
            .iter()
            .filter(|it| is_marked_for_division(&it.object));
        let stored: HashMap<&ManifestId, &Value> = stored.map(|it| (&it.id, &it.object)).collect();
        let unscale = |object: &Value| {
            let id = id_of(&identifier_in(object));
            let (before, key) = (stored.get(&id)?, key_of(&id));
            let path = &self.divided.iter().find(|it| it.key == key)?.path;
            (before.pointer(path) != object.pointer(path)).then(|| {
                let mut object = object.clone();
                replicas::copy(path, before, &mut object);
                object
            })
        };
        let unscaled = |manifest: &Manifest| {
            let object = enveloped::edit_objects(manifest, unscale)?;
            Some(Arc::new(manifest.with_object(object)))
        };
        let all = selection.manifests.iter();
        let all = all.map(|it| unscaled(it).unwrap_or_else(|| Arc::clone(it)));
        let manifests: Vec<_> = all.collect();
        let mut pairs = manifests.iter().zip(&selection.manifests);
        let has_changed = pairs.any(|(new, old)| !Arc::ptr_eq(new, old));
        has_changed.then(|| Selection {
            hash: hash_of(&manifests),
            manifests,
            ..selection.clone()
        })
    }
}

/// What decides about a workload besides its own manifest.
struct WorkloadResolver<'a> {
    scale: &'a dyn Fn(&ManifestId) -> Scale,
    manifests: &'a [Arc<Manifest>],
    autoscaled: HashSet<ManifestId>,
    ignored: Vec<IgnoredDifferences>,
}

impl WorkloadResolver<'_> {
    fn resolve_workload(&self, manifest: &Manifest) -> Result<Workload, DivisionBlocker> {
        let (id, object) = (&manifest.id, &manifest.object);
        if !is_marked_for_division(object) {
            return Err(DivisionBlocker::Unknown(format!(
                "its annotation {DIVIDE_REPLICAS} has an invalid value; set it to \"true\" or \"false\""
            )));
        }
        if manifest.envelope.is_some() && !is_deployment(id) {
            return Err(DivisionBlocker::Undivided(
                "in an envelope or an app from files, only Deployments can be; remove the annotation"
                    .to_owned(),
            ));
        }
        let path = self.replicas_path(id)?;
        if self.autoscaled.contains(&id.any_version()) {
            return Err(DivisionBlocker::Undivided(
                "a placed HorizontalPodAutoscaler or ScaledObject scales it on each cluster; remove the autoscaler or the \
                 annotation"
                    .to_owned(),
            ));
        }
        if self.is_ignored(object, &path) {
            return Err(DivisionBlocker::Undivided(format!(
                "{path} is left to the clusters; remove it from ignoreDifferences and from {IGNORE_FIELDS}"
            )));
        }
        let total = match object.pointer(&path) {
            None if is_deployment(id) => Some(1),
            count => count.and_then(|it| u32::try_from(i32::try_from(it.as_i64()?).ok()?).ok()),
        };
        let unknown = || format!("{path} has no number of replicas; set it on the hub");
        let total = total.ok_or_else(|| DivisionBlocker::Unknown(unknown()))?;
        let key = key_of(id);
        let budget = budgets::find_disruption_budget(self.manifests, manifest);
        Ok(Workload {
            key,
            total,
            path,
            budget,
        })
    }

    fn replicas_path(&self, id: &ManifestId) -> Result<String, DivisionBlocker> {
        let undivided = |why: &str| Err(DivisionBlocker::Undivided(why.to_owned()));
        if is_deployment(id) {
            return Ok(DEFAULT_PATH.to_owned());
        }
        if id.group == "apps" && id.kind == "StatefulSet" {
            return undivided(
                "the Pods of a StatefulSet have identities and volumes; set its replicas with overrides, and remove \
                 the annotation",
            );
        }
        match may_be_custom(id).then(|| (self.scale)(id)) {
            Some(Scale::At(path)) => Ok(path),
            Some(Scale::Unknown(why)) => Err(DivisionBlocker::Unknown(format!(
                "its CustomResourceDefinition can't be read ({why}); check the rights to read it"
            ))),
            Some(Scale::Absent) | None => undivided(
                "it is neither a Deployment nor a custom resource with a scale subresource; add one to its \
                 CustomResourceDefinition, or remove the annotation",
            ),
        }
    }

    fn is_ignored(&self, object: &Value, path: &str) -> bool {
        let id = ObjectId::of(object);
        let rules = self.ignored.iter();
        let rules = rules.filter(|rule| ignore_rules::matches(rule, &id));
        let of_rules = rules.flat_map(|rule| rule.json_pointers.iter().map(String::as_str));
        let own = object["metadata"]["annotations"][IGNORE_FIELDS].as_str();
        let own = own.unwrap_or_default().split([',', '\n']).map(str::trim);
        own.chain(of_rules).any(|it| replicas::covers(it, path))
    }
}

/// Whether any of these objects, or of the objects in their envelopes, asks for division.
#[must_use]
pub fn any_asks(manifests: &[Arc<Manifest>]) -> bool {
    let mut objects = manifests.iter().map(|manifest| &manifest.object);
    objects.any(|object| {
        requests_division(object) || envelope_manifests(object).any(requests_division)
    })
}

/// The objects whose CRDs [`Workloads::of`] needs.
pub fn needing_definitions(manifests: &[Arc<Manifest>]) -> impl Iterator<Item = &ManifestId> {
    let marked = manifests
        .iter()
        .filter(|it| is_marked_for_division(&it.object));
    marked.map(|it| &it.id).filter(|id| may_be_custom(id))
}

fn divide_replicas_annotation(object: &Value) -> &Value {
    &object["metadata"]["annotations"][DIVIDE_REPLICAS]
}

fn is_marked_for_division(object: &Value) -> bool {
    divide_replicas_annotation(object) == "true"
}

fn requests_division(object: &Value) -> bool {
    !divide_replicas_annotation(object).is_null() && divide_replicas_annotation(object) != "false"
}

fn is_deployment(id: &ManifestId) -> bool {
    id.group == "apps" && id.kind == "Deployment"
}

/// The API server requires a dot in the group of a CRD.
fn may_be_custom(id: &ManifestId) -> bool {
    id.group.contains('.')
}

fn envelope_manifests(object: &Value) -> impl Iterator<Item = &Value> {
    let data = object["data"].as_object();
    let data = data.filter(|_| envelopes(std::iter::once(object)) > 0);
    data.into_iter().flat_map(|data| data.values())
}

#[cfg(test)]
mod tests;
