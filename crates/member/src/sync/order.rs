//! The input of a sync.

use std::sync::Arc;

use windlass_objects::availability::HealthRules;
use windlass_objects::manifest::Manifest;
use windlass_objects::parent::Parent;
use windlass_objects::revision::Known;
use windlass_objects::sync::ApplyTerms;
use windlass_status::digest::Digest;

use crate::removal::remover::Removal;

/// What the engine must do with a placement.
pub enum Order {
    Deliver(Box<Desired>),
    Remove(Box<Removal>),
}

/// The desired state of a placement on a member.
pub struct Desired {
    /// The placement.
    pub parent: Parent,
    /// Name of the Work ([`crate::Member::work_name`]).
    pub work_name: String,
    /// The hub namespace in which the Work would be.
    pub work_namespace: String,
    /// Digest of the whole desired state.
    pub digest: Digest,
    pub manifests: Arc<[Arc<Manifest>]>,
    /// The hub's records. The cluster keeps a version that they lack.
    pub known: Known,
    /// The rules that decide whether objects are available, before the built-in ones.
    pub health_rules: Option<Arc<dyn HealthRules>>,
    pub terms: ApplyTerms,
}
