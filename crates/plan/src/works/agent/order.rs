//! The hub's desired state for one placement on one cluster.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use windlass_api::class::HealthRule;
use windlass_api::member::AGENT_PROTOCOL;
use windlass_api::placement::{ApplyStrategy, EnvelopeIdentifier, IgnoredDifferences};
use windlass_api::work::RemovalMode;
use windlass_objects::chart_crds::source::is_unmarked_crd_of_addon;
use windlass_objects::deletion::Protection;
use windlass_objects::found::MayReplace;
use windlass_objects::hooks::late::LateHooks;
use windlass_objects::manifest::{Manifest, ManifestId, Problem, Source};
use windlass_objects::parent::Parent;
use windlass_objects::revision::Known;
use windlass_objects::sync::ApplyTerms;
use windlass_status::digest::Digest;

use super::run_length_encode;
use crate::works::packs;

/// The longest desired state that lists [`Version::sources`]. All annotations of an object may have 256 KiB together.
const MAX_BYTES: usize = 200 * 1024;

/// What an agent must do with a placement.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AgentOrder {
    protocol: i32,
    /// The placement.
    pub parent: Parent,
    /// The placement's deletion protection.
    pub protection: Protection,
    /// Whether the agent delivers or removes.
    pub task: Task,
    /// A removal runs no hooks.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub skips_delete_hooks: bool,
    /// A command has listed the data for the removal, also what was left earlier.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub deletes_data: bool,
    /// For a removal: the `pre-delete` hooks that the cluster's version lacks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub late_hooks: Option<Box<LateHooks>>,
}

/// Why an order can't be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnreadableOrder {
    /// A hub with this protocol has written it.
    OtherProtocol(i64),
    /// The error's message is left out, because it may quote the order.
    Damaged,
}

/// Whether an agent delivers or removes a placement.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Task {
    /// Deliver this version.
    Deliver(Box<Version>),
    /// Remove or release the objects.
    #[serde(rename_all = "camelCase")]
    Remove {
        /// Whether the objects are removed or released.
        mode: RemovalMode,
        /// UID of the placement, if the hub knows it.
        placement_uid: Option<String>,
        /// UID of the binding, so that a report on an earlier removal does not count for this one.
        binding_uid: String,
    },
}

/// A version of a placement, without the manifests that are in its Works.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Version {
    /// Digest of the whole desired state, as in push mode.
    pub digest: Digest,
    /// The Works, starting with the head.
    pub works: Vec<Part>,
    /// Where each manifest is, in order, as series of equal entries.
    pub manifests: Vec<(usize, Place)>,
    /// For each manifest, the short UID of its object on the hub, separated by commas.
    pub sources: String,
    /// The health rules of the placement's class.
    pub health_rules: Vec<HealthRule>,
    /// The hub's records, which show whether it knows the version on the cluster.
    pub known: Known,
    /// The positions of the manifests that the hub vouches for, as far as that matters to an agent.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub vouched: Vec<usize>,
    #[serde(flatten)]
    pub terms: ApplyTerms,
}

/// One Work of a version.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Part {
    /// Name of the Work.
    pub name: String,
    /// Digest of the Work's spec, as in its annotation `windlass.dev/written`.
    pub digest: Digest,
    /// The envelope that the Work contains.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub envelope: Option<EnvelopeIdentifier>,
    /// The Work is a pack.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_packed: bool,
}

/// Where a manifest of a version is.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Place {
    /// It is the next one in the Work with this index.
    Work(usize),
    /// It can't be delivered, so no Work contains it. The agent must still know it, or it would delete the object.
    Refused(Box<(ManifestId, Option<EnvelopeIdentifier>, Problem)>),
}

/// A manifest of a version, with its position in the Works.
#[derive(Clone, Debug)]
pub struct Placed {
    /// The manifest.
    pub manifest: Arc<Manifest>,
    /// The index of its Work; none if the manifest is refused.
    pub work: Option<usize>,
}

/// Identifies a desired state without its text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OrderId {
    /// Digest of the text. A report names its desired state with it.
    pub text: Digest,
    /// Digest of the desired state without the hub's records, which change much more often than what a cluster must
    /// run.
    pub essence: Digest,
    /// The [`limits`] of a desired state to deliver.
    pub limits: Option<Digest>,
}

/// Digest of the settings that limit what an agent may change on its cluster.
#[must_use]
pub fn limits(
    strategy: &ApplyStrategy,
    ignored: &[IgnoredDifferences],
    protection: Protection,
) -> Digest {
    Digest::of_json(&json!([strategy, ignored, protection]))
}

impl AgentOrder {
    /// Creates a desired state.
    #[must_use]
    pub const fn new(parent: Parent, protection: Protection, task: Task) -> Self {
        Self {
            protocol: AGENT_PROTOCOL,
            parent,
            protection,
            task,
            skips_delete_hooks: false,
            deletes_data: false,
            late_hooks: None,
        }
    }

    /// Reads a desired state from its annotation.
    ///
    /// # Errors
    /// See [`UnreadableOrder`].
    pub fn parse(text: &str) -> Result<Self, UnreadableOrder> {
        let mut order: Value = serde_json::from_str(text).or(Err(UnreadableOrder::Damaged))?;
        windlass_migrate::agent::upgrade_order(&mut order);
        match order["protocol"].as_i64() {
            Some(other) if other != i64::from(AGENT_PROTOCOL) => {
                Err(UnreadableOrder::OtherProtocol(other))
            }
            _ => serde_json::from_value(order).or(Err(UnreadableOrder::Damaged)),
        }
    }

    /// The value of the annotation. A very large desired state has no sources, so that it fits.
    #[must_use]
    pub fn text(&self) -> String {
        let text = serde_json::to_string(self).unwrap_or_default();
        match &self.task {
            Task::Deliver(version) if text.len() > MAX_BYTES && !version.sources.is_empty() => self
                .with_edited_version(|version| version.sources.clear())
                .text(),
            _ => text,
        }
    }

    fn with_edited_version(&self, edit: impl FnOnce(&mut Version)) -> Self {
        let mut edited = self.clone();
        if let Task::Deliver(version) = &mut edited.task {
            edit(version);
        }
        edited
    }
}

impl OrderId {
    /// The identity of the desired state in an annotation; none if it can't be read.
    #[must_use]
    pub fn of(text: &str) -> Option<Self> {
        let order = AgentOrder::parse(text).ok()?;
        let limits = match &order.task {
            Task::Deliver(it) => Some(limits(
                &it.terms.strategy,
                &it.terms.ignored,
                order.protection,
            )),
            Task::Remove { .. } => None,
        };
        let essence = order.with_edited_version(|version| {
            let known = std::mem::take(&mut version.known);
            version.known.accepted = known.accepted;
            version.known.wanted = known.wanted;
            version.known.wanted.generation = 0;
            version.terms.may_replace = MayReplace::Anything;
            // The digest covers them.
            version.terms.counts = None;
            version.vouched.clear();
        });
        Some(Self {
            text: Digest::of_bytes(text.as_bytes()),
            essence: Digest::of_bytes(essence.text().as_bytes()),
            limits,
        })
    }
}

impl Part {
    /// Describes a Work.
    #[must_use]
    pub const fn new(name: String, digest: Digest, envelope: Option<EnvelopeIdentifier>) -> Self {
        Self {
            name,
            digest,
            envelope,
            is_packed: false,
        }
    }
}

impl Version {
    /// A version with the default strategy and no Works. `places` has one entry per manifest.
    #[must_use]
    pub fn new(
        digest: Digest,
        manifests: &[Arc<Manifest>],
        places: Vec<Place>,
        known: Known,
    ) -> Self {
        let sources = manifests.iter().map(|manifest| manifest.source.as_ref());
        let sources: Vec<&str> = sources.map(|it| it.map_or("", |it| &it.uid)).collect();
        Self {
            digest,
            works: Vec::new(),
            manifests: run_length_encode(places),
            sources: sources.join(","),
            health_rules: Vec::new(),
            known,
            vouched: (0..manifests.len())
                .filter(|at| {
                    manifests[*at].id_if_cluster_scoped().is_some()
                        || is_unmarked_crd_of_addon(&manifests[*at])
                })
                .collect(),
            terms: ApplyTerms::default(),
        }
    }

    /// Whether the objects are in packs.
    #[must_use]
    pub fn has_packs(&self) -> bool {
        self.works.iter().any(|it| it.is_packed)
    }

    /// The manifests that the hub has rendered, from the objects of each Work in [`Self::works`]. None if the Works
    /// have more or fewer objects than the desired state lists.
    #[must_use]
    pub fn assemble(&self, works: Vec<Vec<Value>>) -> Option<Vec<Placed>> {
        let open = |(at, manifests): (usize, Vec<Value>)| match self
            .works
            .get(at)
            .is_some_and(|it| it.is_packed)
        {
            true => packs::unpack(manifests).map(Vec::into_iter),
            false => Some(manifests.into_iter()),
        };
        let objects = works.into_iter().enumerate().map(open);
        let mut objects: Vec<_> = objects.collect::<Option<_>>()?;
        let envelopes = self.works.iter().map(|work| work.envelope.clone());
        let envelopes: Vec<_> = envelopes.map(|it| it.map(Arc::new)).collect();
        let mut sources = self.sources.split(',');
        let mut all = Vec::new();
        for (length, place) in &self.manifests {
            for _ in 0..*length {
                let (manifest, work) = match place {
                    Place::Work(at) => {
                        let manifest = Manifest::of_snapshot(objects.get_mut(*at)?.next()?);
                        (manifest.from(0, envelopes.get(*at)?.clone()), Some(*at))
                    }
                    Place::Refused(refused) => {
                        let (id, envelope, problem) = (**refused).clone();
                        (placeholder_manifest(id, envelope, problem), None)
                    }
                };
                let uid = sources.next().filter(|uid| !uid.is_empty());
                let manifest = manifest.vouched(self.vouched.contains(&all.len()));
                let manifest = Arc::new(manifest.made_from(uid.map(|uid| Source::new(uid, None))));
                all.push(Placed { manifest, work });
            }
        }
        objects.iter().all(|left| left.len() == 0).then_some(all)
    }
}

/// A manifest without content, for one that can't be delivered.
fn placeholder_manifest(
    id: ManifestId,
    envelope: Option<EnvelopeIdentifier>,
    problem: Problem,
) -> Manifest {
    let mut manifest = Manifest::of_snapshot(Value::Null).from(0, envelope.map(Arc::new));
    (manifest.id, manifest.problem) = (id, Some(problem));
    manifest
}
