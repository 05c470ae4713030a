//! What the engine asks its caller before it deletes an object. The engine knows one placement at a time; only the
//! caller knows why an object is no longer desired, and what the other placements want.

use std::sync::Arc;

use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use windlass_api::ObjectKey;
use windlass_objects::deletion::facts::HubFacts;
use windlass_objects::deletion::{Cause, Permit, Protection, Want};
use windlass_objects::manifest::ManifestId;
use windlass_objects::parent::Parent;

/// What the hub knows about an object that a placement no longer places on a cluster.
#[derive(Clone, Debug)]
pub struct Assessment {
    pub facts: HubFacts,
    /// Whether the engine may act on the facts.
    pub freshness: Freshness,
}

/// How recent an [`Assessment`] is. An agent has to ask the hub for it, and does not wait for the answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// The hub made the assessment a moment ago.
    Current,
    /// The assessment may be outdated. It can hold the object, but nothing else.
    Earlier,
    /// The hub has not assessed the object, so it stays.
    Missing,
}

impl Assessment {
    /// An assessment for an object that no placement wants.
    #[must_use]
    pub fn new(cause: Cause) -> Self {
        Self::from(HubFacts {
            cause,
            wants: Vec::new(),
            is_kept: false,
            keeps_inherited: false,
            deletes_data: false,
        })
    }

    /// Whether some placement wants the object for certain.
    #[must_use]
    pub fn is_wanted(&self) -> bool {
        let mut wants = self.facts.wants.iter();
        wants.any(|want| matches!(want, Want::Wanted(_)))
    }

    /// The facts for a deletion by this placement. Without the hub's answer, it may still want the object.
    pub(crate) fn to_hub_facts(&self, placement: &ObjectKey) -> HubFacts {
        let mut facts = self.facts.clone();
        if self.freshness == Freshness::Missing {
            facts.wants.push(Want::Undecided(placement.clone()));
        }
        facts
    }
}

impl From<HubFacts> for Assessment {
    fn from(facts: HubFacts) -> Self {
        let freshness = Freshness::Current;
        Self { facts, freshness }
    }
}

/// Tells the engine, on behalf of one placement, which objects the placements on a cluster still want.
pub trait Wants: Send + Sync {
    /// The placement whose objects are being removed.
    fn placement(&self) -> &ObjectKey;

    /// The placement's deletion protection.
    fn protection(&self) -> Protection;

    /// One assessment per object, in order. The engine asks right before it acts.
    fn assess<'a>(&'a self, ids: &'a [ManifestId]) -> BoxFuture<'a, Vec<Assessment>>;

    /// Whether somebody has replaced the hub's object with this UID by one with other content.
    fn is_replaced<'a>(&'a self, id: &'a ManifestId, source_uid: &'a str) -> BoxFuture<'a, bool>;

    /// A placement that is about to get objects; none if it has left the cluster in the meantime.
    fn heir(&self, placement: &ObjectKey) -> Option<Parent>;

    /// Reports that the cluster has accepted a deletion.
    fn deleted(&self, permit: &Permit);

    /// Reports that the engine would have acted if an assessment had been [`Freshness::Current`]. The engine does not
    /// try again by itself.
    fn ask_again(&self) {}
}

/// The answers for a preview or a hook, which consider no other placement.
pub(crate) struct SolePlacement {
    placement: ObjectKey,
    protection: Protection,
}

impl SolePlacement {
    pub(crate) fn wants(placement: &ObjectKey, protection: Protection) -> Arc<dyn Wants> {
        Arc::new(Self {
            placement: placement.clone(),
            protection,
        })
    }
}

impl Wants for SolePlacement {
    fn placement(&self) -> &ObjectKey {
        &self.placement
    }

    fn protection(&self) -> Protection {
        self.protection
    }

    fn assess<'a>(&'a self, ids: &'a [ManifestId]) -> BoxFuture<'a, Vec<Assessment>> {
        ready(vec![Assessment::new(Cause::Removed); ids.len()]).boxed()
    }

    fn is_replaced<'a>(&'a self, _: &'a ManifestId, _: &'a str) -> BoxFuture<'a, bool> {
        ready(true).boxed()
    }

    fn heir(&self, _: &ObjectKey) -> Option<Parent> {
        None
    }

    fn deleted(&self, _: &Permit) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn object_without_an_answer_from_the_hub_is_undecided() {
        let web = ObjectKey::cluster("web");
        for (freshness, expected) in [
            (Freshness::Current, vec![]),
            (Freshness::Missing, vec![Want::Undecided(web.clone())]),
        ] {
            let mut assessment = Assessment::new(Cause::Removed);
            assessment.freshness = freshness;
            assert_eq!(assessment.to_hub_facts(&web).wants, expected);
        }
    }
}
