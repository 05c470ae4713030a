//! Distributes the manifests of a version over the Works for the Windlass agent. Pure.

pub mod packed;

use std::sync::Arc;

use windlass_objects::manifest::Manifest;

use super::agent::order::Place;
use super::plan::Group;

/// One group per part of the snapshot and one per envelope, and the place of each manifest. The first group is the
/// head. It exists even if it is empty, so that the desired state is always on the same Work.
#[must_use]
pub fn layout(manifests: &[Arc<Manifest>]) -> (Vec<Group>, Vec<Place>) {
    let empty = |part, envelope| Group {
        part,
        envelope,
        manifests: Vec::new(),
    };
    let mut groups = vec![empty(0, None)];
    let mut place = |manifest: &Arc<Manifest>| {
        if let Some(refused) = place_if_undeliverable(manifest) {
            return refused;
        }
        let envelope = manifest.envelope.as_deref();
        let same = |it: &Group| it.part == manifest.part && it.envelope.as_ref() == envelope;
        let at = groups.iter().position(same).unwrap_or_else(|| {
            groups.push(empty(manifest.part, envelope.cloned()));
            groups.len() - 1
        });
        groups[at].manifests.push(Arc::clone(manifest));
        Place::Work(at)
    };
    let places = manifests.iter().map(&mut place).collect();
    (groups, places)
}

/// The place of a manifest that can't be delivered.
fn place_if_undeliverable(manifest: &Manifest) -> Option<Place> {
    let problem = manifest.problem.clone()?;
    let refused = (
        manifest.id.clone(),
        manifest.envelope.as_deref().cloned(),
        problem,
    );
    Some(Place::Refused(Box::new(refused)))
}
