//! The oracle's rules for data, and for the operator that finalizes it.
//!
//! | deletion | is a violation unless |
//! |---|---|
//! | a bound claim, or a Database that owns one | a person has deleted its placement with `delete-data` |
//! | a Database's claim | the Database is deleted |
//! | the operator | no Database on the cluster has its finalizer |

use std::time::Duration;

use windlass_cluster::clock::{self, Instant};

use super::finding::Class;
use super::model::{Placement, Spot};
use super::{RACE, Seen, State};
use crate::fleet::Fleet;
use crate::sharing::objects::{Key, Kind, is_guarded, owners_of};

/// Even with faults, a deletion follows the hub's look at the cluster within this time.
const LONGEST_RACE: Duration = Duration::from_mins(2);

impl State {
    /// Updates which Databases on a cluster have the operator's finalizer.
    pub(super) fn note_finalizers(&mut self, fleet: &Fleet, member: &'static str) {
        let databases = fleet.server(member).objects(&Kind::Database.resource());
        let guarded = databases.iter().filter(|it| is_guarded(it));
        let keys = Vec::from_iter(guarded.filter_map(|it| Key::of(Kind::Database, it)));
        self.guarded
            .retain(|(of, key), _| *of != member || keys.contains(key));
        for key in keys {
            let since = self.guarded.entry((member, key));
            since.or_insert_with(clock::monotonic);
        }
    }

    /// Whether a hub that sent a deletion must have known of something that has been true on the cluster since then.
    fn must_have_known(&self, member: &str, since: Instant, sent: Instant) -> bool {
        since + RACE <= self.outages.last_clear(member, sent) || since + LONGEST_RACE <= sent
    }

    /// Marks the Namespaces, the CRD and the operator that a removal may leave for the objects of others.
    pub(super) fn note_needs(&mut self, member: &str) {
        let all = Vec::from_iter(self.seen.iter().filter(|(it, _)| it.0 == member));
        let needs = all.iter().map(|(spot, seen)| {
            let (key, owners) = (&spot.1, owners_of(&seen.object));
            let is_inside = |other: &Key| match key.kind {
                Kind::Namespace => other.app == key.app && other != key,
                _ => {
                    [Key::operator(), Key::definition()].contains(key)
                        && other.kind == Kind::Database
                }
            };
            let mut inside = all.iter().filter(|(it, _)| is_inside(&it.1));
            let has_others =
                inside.any(|(_, it)| owners.is_empty() || owners_of(&it.object) != owners);
            let is_going = owners
                .iter()
                .all(|it| !self.model.placements[*it].is_live());
            (
                Spot::clone(spot),
                is_going && (seen.is_needed || has_others),
            )
        });
        for (spot, is_needed) in Vec::from_iter(needs) {
            self.seen.get_mut(&spot).unwrap().is_needed = is_needed;
        }
    }

    /// Checks that no bound claim goes unless a person has named it.
    pub(super) fn judge_data(
        &self,
        spot: &Spot,
        before: &Seen,
        sent: Instant,
    ) -> Option<(Class, String)> {
        let bound = before.bound?;
        let owners = owners_of(&before.object);
        // A removal with `delete-data` also deletes what its placement has left before.
        let names_it = |(name, it): (&String, &Placement)| {
            it.deletes_data()
                && it.spec.app == spot.1.app
                && (owners.is_empty() || owners.contains(&name.as_str()))
        };
        let why = format!("it held a bound claim of {owners:?}, and nobody had named that");
        (!self.model.placements.iter().any(names_it) && self.must_have_known(spot.0, bound, sent))
            .then_some((Class::ClaimLost, why))
    }

    /// The Database that owns a claim, if it is still on the cluster.
    pub(super) fn database_of(&self, member: &str, claim: &Seen) -> Option<&Spot> {
        let owner = &claim.object["metadata"]["ownerReferences"][0]["uid"];
        let mut all = self.seen.iter();
        let found =
            all.find(|(spot, it)| spot.0 == member && it.object["metadata"]["uid"] == *owner);
        found.map(|(spot, _)| spot)
    }

    /// Checks that the operator outlives what it must finalize.
    pub(super) fn judge_operator(&self, spot: &Spot, sent: Instant) -> Option<(Class, String)> {
        let (member, key) = spot;
        let mut guarded = self.guarded.iter().filter(|_| *key == Key::operator());
        let ((_, database), _) = guarded
            .find(|((of, _), since)| of == member && self.must_have_known(member, **since, sent))?;
        let why = format!("{database} has its finalizer");
        Some((Class::OperatorDeletedFirst, why))
    }

    /// Whether a Database was created between the hub's last look at its CRD and the deletion of that.
    pub(super) fn has_raced_its_crd(&self, spot: &Spot, before: &Seen, sent: Instant) -> bool {
        let (member, key) = spot;
        key.kind == Kind::Database
            && !self.seen.contains_key(&(*member, Key::definition()))
            && !self.must_have_known(member, before.created, sent)
    }
}
