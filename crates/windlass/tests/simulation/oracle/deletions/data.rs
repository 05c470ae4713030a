//! The oracle's rules for data, and for the operator that finalizes it.
//!
//! | deletion | is a violation unless |
//! |---|---|
//! | a bound claim, or a Database that owns one | a person gave it up, or it has not been wanted for the whole retention |
//! | a Database's claim | the Database is deleted |
//! | the operator | no Database on the cluster has its finalizer |

use std::time::Duration;

use jiff::Timestamp;
use windlass_cluster::clock::{self, Instant};

use super::finding::Class;
use super::model::{Demands, Life, Reason, Spot};
use super::{NOTICED, RACE, Seen, State};
use crate::fleet::{Fleet, HUB};
use crate::sharing::objects::{Key, Kind, is_guarded, owners_of};

/// The default of the hub's flag `--data-retention`.
pub(crate) const RETENTION: Duration = Duration::from_hours(24);
/// Even with faults, a deletion follows the hub's look at the cluster within this time.
const LONGEST_RACE: Duration = Duration::from_mins(2);

/// The last moment when an object was certainly placed. Its retention can't have started earlier.
#[derive(Clone, Copy)]
pub(super) struct Placed {
    /// Hubs have acted on all that users did before this time. If there is none, `wall` is the object's creation.
    at: Option<Instant>,
    wall: Timestamp,
}

impl Placed {
    pub(super) fn at_creation() -> Self {
        let (at, wall) = (None, clock::now());
        Self { at, wall }
    }
}

impl State {
    /// Updates when each object with data was last placed. Call this before the model changes.
    pub(super) fn note_placed_data(&mut self) {
        let now = clock::monotonic();
        let with_data = self.seen.keys().filter(|spot| spot.1.may_hold_data());
        let placed = with_data.filter(|spot| self.is_certainly_placed(spot));
        for spot in placed.cloned().collect::<Vec<_>>() {
            let (at, wall) = (Some(now), clock::now());
            self.seen.get_mut(&spot).unwrap().placed = Placed { at, wall };
        }
    }

    /// Whether an object has never been dropped, or has been wanted again for so long that its cluster knows.
    fn is_certainly_placed(&self, spot: &Spot) -> bool {
        let now = clock::monotonic();
        let reason = |(_, demands): &(Instant, Demands)| demands.stays.get(spot).copied();
        let mut life = self.history.iter().map(reason).skip_while(Option::is_none);
        let clear = [HUB, spot.0].map(|server| self.outages.last_clear(server, now));
        let clear = clear
            .into_iter()
            .fold(self.links.last_clear(spot.0, now), Ord::min);
        let mut recent = self.between(clear - NOTICED, now).iter().map(reason);
        life.next().is_some() && life.all(|it| it.is_some())
            || self.restarted.is_none_or(|at| at + NOTICED <= now)
                && recent.all(|it| it == Some(Reason::Wanted))
    }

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

    /// The model's states since an object was last placed.
    fn since_placed(&self, seen: &Seen) -> impl Iterator<Item = &Demands> {
        let first = self.history.first().map(|(at, _)| *at);
        let now = clock::monotonic();
        let states = self.between(seen.placed.at.or(first).unwrap_or(now), now);
        states.iter().map(|(_, demands)| demands)
    }

    /// Checks that no bound claim is lost through a mistake while users can still correct it.
    pub(super) fn judge_data(
        &self,
        spot: &Spot,
        before: &Seen,
        sent: Instant,
    ) -> Option<(Class, String)> {
        let bound = before.bound?;
        let owners = owners_of(&before.object);
        let is_given_up = self.since_placed(before).any(|demands| {
            let mut owners = owners.iter();
            owners.any(|owner| {
                demands
                    .given_up
                    .contains(&((*owner).to_owned(), spot.clone()))
            })
        });
        let waited = clock::now()
            .duration_since(before.placed.wall)
            .unsigned_abs();
        let why = format!(
            "it held a bound claim, nobody had given it up, and {owners:?} placed it {waited:?} ago"
        );
        let has_selected = |owner: &&str| {
            self.model.placements[*owner].targets[spot.0]
                .ever
                .contains(&spot.1)
        };
        let class =
            match !self.has_excluded_claims || owners.is_empty() || owners.iter().any(has_selected)
            {
                true => Class::ClaimLost,
                false => Class::InheritedClaimLost,
            };
        (!is_given_up && waited < RETENTION && self.must_have_known(spot.0, bound, sent))
            .then_some((class, why))
    }

    /// The Database that owns a claim, if it is still on the cluster.
    pub(crate) fn database_of(&self, member: &str, claim: &Seen) -> Option<&Spot> {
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

    /// Whether an object may be waiting for the end of its retention.
    pub(crate) fn may_be_retained(&self, spot: &Spot) -> bool {
        let Some(seen) = self.seen.get(spot).filter(|_| !self.is_retention_over) else {
            return false;
        };
        let retains = |owner: &&str| {
            let want = ((*owner).to_owned(), spot.clone());
            let is_mistake = |it: &Demands| {
                !it.stays.contains_key(spot)
                    && (!it.given_up.contains(&want) || it.deselected.contains(&want))
            };
            self.model.placements[*owner].life == Life::Live
                && self.since_placed(seen).any(is_mistake)
        };
        seen.bound.is_some() && owners_of(&seen.object).iter().any(retains)
    }
}
