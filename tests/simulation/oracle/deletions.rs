//! Judges every deletion of an object that placements share, by what users had asked for when the hub sent it.
//!
//! The oracle reads the model and the objects on the clusters. It reads no bindings and no snapshots.

mod data;
pub(crate) mod finding;
pub(crate) mod model;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use serde_json::Value;
use tokio::sync::Notify;
use windlass_cluster::clock::{self, Instant};

use self::finding::{Class, Finding};
use self::model::{Demands, Flags, Model, Reason, Selected, Spot};
use super::outages::Outages;
use super::verdicts::Situation;
use super::view::{APPLIED_WORKS, items};
use crate::fleet::{Fleet, HUB};
use crate::net::{Observer, Write};
use crate::sharing::objects::{
    Key, Kind, OVERRIDDEN_REPLICAS, Object, immutable_field_of, is_available, is_bound,
    is_terminating, owners_of, version_of,
};

/// The race window: a hub may miss a change that happens less than this long before it sends a deletion.
const RACE: Duration = Duration::from_secs(2);
/// A hub may see changes of different kinds in another order if they are closer together than this.
pub(crate) const REORDERING: Duration = Duration::from_millis(100);
/// After this time, a hub has acted on a change, even if it was restarted or collected changes for a snapshot.
const NOTICED: Duration = Duration::from_secs(30);

/// An object on a cluster.
pub(crate) struct Seen {
    pub object: Arc<Value>,
    created: Instant,
    /// Since when the object is a bound claim, or owns one.
    pub bound: Option<Instant>,
    /// Whether its removal has met objects of others that need it.
    pub is_needed: bool,
    /// Whether one placement has handed it to another.
    is_inherited: bool,
    /// Whether its placement has recorded it, but has not delivered it yet.
    is_undelivered: bool,
}

/// A write to a cluster that the oracle has not judged yet.
struct Pending {
    /// The path of the object that the write deletes, if any.
    deletes: Option<String>,
    sent: Instant,
}

#[derive(Default)]
pub(crate) struct State {
    pub model: Model,
    pub outages: Outages,
    /// The faults between the hub and each member's agent.
    links: Outages,
    pub seen: BTreeMap<Spot, Seen>,
    /// The Databases with the operator's finalizer, including those that are being deleted, and since when they have it.
    guarded: BTreeMap<Spot, Instant>,
    /// The Databases that got their finalizer while the operator's deletion was under way.
    pub stranded: BTreeSet<Spot>,
    /// The clusters that a protected placement has deselected, by the app's Namespace. True if it has selected one again.
    reselected: BTreeMap<Spot, bool>,
    pub findings: Vec<Finding>,
    pub situations: BTreeSet<Situation>,
    /// The model's requirements over time, each with its start time.
    history: Vec<(Instant, Demands)>,
    pending: BTreeMap<&'static str, Vec<Pending>>,
}

#[derive(Default)]
pub(crate) struct Deletions {
    state: Mutex<State>,
    has_writes: Notify,
}

impl Observer for Deletions {
    fn written(&self, _: &Fleet, write: &Write<'_>) {
        if write.server != HUB {
            let pending = Pending {
                deletes: (write.method == http::Method::DELETE).then(|| write.path.to_owned()),
                sent: write.sent,
            };
            self.state()
                .pending
                .entry(write.server)
                .or_default()
                .push(pending);
            self.has_writes.notify_one();
        }
    }

    fn disturbed(&self, server: &'static str, lasts: Duration) {
        self.state().outages.add(server, lasts);
    }

    fn out_of_touch(&self, member: &'static str, lasts: Duration) {
        self.state().links.add(member, lasts);
    }
}

impl Deletions {
    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Called when a cluster's own controller has changed it.
    pub(crate) fn changed(&self, member: &'static str) {
        self.state().pending.entry(member).or_default();
        self.has_writes.notify_one();
    }

    /// Checks a cluster after every write to it.
    pub(crate) async fn watch(&self, fleet: &Fleet) {
        loop {
            self.has_writes.notified().await;
            // Let the cluster's controllers first delete the contents of Namespaces and the dependents of owners.
            clock::sleep(Duration::from_millis(1)).await;
            let mut state = self.state();
            while let Some(member) = state.pending.keys().next().copied() {
                state.look(fleet, member);
            }
        }
    }
}

impl State {
    /// Applies a user's change to the model.
    pub(crate) fn edit(&mut self, change: impl FnOnce(&mut Model)) {
        self.note_deliveries();
        change(&mut self.model);
        self.model.refresh();
        self.model.spare_wanted_data();
        self.note_reselections();
        let demands = self.model.demands();
        self.note_situations(&demands);
        self.history.push((clock::monotonic(), demands));
    }

    fn note_situations(&mut self, demands: &Demands) {
        for (spot, seen) in &self.seen {
            let is_dropped = demands.wants.keys().all(|want| want.1 != *spot);
            let is_reselected =
                self.reselected.get(&(spot.0, Key::namespace(&spot.1.app))) == Some(&true);
            let all = [
                (
                    Situation::PolicyEditHeld,
                    demands.stays.get(spot) == Some(&Reason::PolicyHeld),
                ),
                (
                    Situation::InheritedObjectPruned,
                    is_dropped && seen.is_inherited && seen.is_undelivered,
                ),
                (
                    Situation::ExcludedClaimInherited,
                    is_dropped && seen.bound.is_some() && self.model.flags == Flags::AllowFewKinds,
                ),
                (
                    Situation::ProtectedClusterReselected,
                    is_reselected && self.model.pinned.contains(spot),
                ),
            ];
            self.situations.extend(
                all.into_iter()
                    .filter_map(|(it, occurs)| occurs.then_some(it)),
            );
        }
    }

    fn note_reselections(&mut self) {
        for (_, placement) in self.model.live().filter(|(_, it)| it.is_protected()) {
            for (member, target) in placement
                .targets
                .iter()
                .filter(|(_, it)| !it.ever.is_empty())
            {
                let spot = (*member, Key::namespace(&placement.spec.app));
                if target.selected != Selected::Yes || self.reselected.contains_key(&spot) {
                    self.reselected
                        .insert(spot, target.selected != Selected::No);
                }
            }
        }
    }

    /// Marks the objects that each placement has certainly delivered.
    fn note_deliveries(&mut self) {
        let (now, demands) = (clock::monotonic(), self.model.demands());
        let clear = |server: &str| self.outages.last_clear(server, now);
        for (name, placement) in &mut self.model.placements {
            for (member, target) in &mut placement.targets {
                let noticed = clear(HUB).min(clear(member));
                let noticed = noticed.min(self.links.last_clear(member, now));
                for (key, entry) in &mut target.entries {
                    let spot = (*member, key.clone());
                    let seen = self.seen.get(&spot);
                    if demands.wants.contains_key(&(name.clone(), spot)) {
                        // An older object may be left from a selection that the hub has ended since.
                        let is_current = seen.is_some_and(|seen| {
                            owners_of(&seen.object) == [name.as_str()]
                                && (entry.since <= seen.created || entry.since + NOTICED <= noticed)
                        });
                        target.is_bound |= is_current;
                        entry.is_delivered |= is_current;
                    }
                    let owners = seen.map(|seen| owners_of(&seen.object));
                    entry.is_delivered &=
                        owners.is_some_and(|owners| owners.iter().all(|owner| owner == name));
                }
            }
        }
    }

    /// Compares a cluster with its previous state, and judges each deletion.
    pub(crate) fn look(&mut self, fleet: &Fleet, member: &'static str) {
        let writes = self.pending.remove(member).unwrap_or_default();
        let mut found = objects_on(fleet, member);
        let mut gone = Vec::new();
        for (spot, before) in self
            .seen
            .extract_if(.., |spot, _| spot.0 == member)
            .collect::<Vec<_>>()
        {
            let uid = &before.object["metadata"]["uid"];
            match found
                .get_mut(&spot)
                .filter(|seen| seen.object["metadata"]["uid"] == *uid)
            {
                Some(seen) => {
                    (seen.created, seen.is_needed) = (before.created, before.is_needed);
                    seen.bound = seen.bound.map(|now| before.bound.unwrap_or(now));
                    let (old, new) = (owners_of(&before.object), owners_of(&seen.object));
                    seen.is_inherited = before.is_inherited
                        || !old.is_empty() && new.iter().any(|it| !old.contains(it));
                    let lost = self.lost_override(&spot, &before, seen);
                    self.findings.extend(lost);
                }
                None => gone.push((spot, before)),
            }
        }
        self.seen.append(&mut found);
        self.note_finalizers(fleet, member);
        self.note_needs(member);
        for (spot, before) in gone {
            let sent = cause(&writes, &spot.1).map_or_else(clock::monotonic, |write| write.sent);
            let finding = self.judge(&spot, &before, sent);
            if before.bound.is_some() && self.model.doomed.remove(&spot) {
                self.situations.insert(Situation::SharedDataDeleted);
            }
            if spot.1 == Key::operator() {
                let guarded = self.guarded.keys().filter(|(of, _)| *of == member);
                self.stranded.extend(guarded.cloned());
            }
            self.findings.extend(finding);
        }
    }

    /// The model's demands at all moments between two times.
    fn between(&self, from: Instant, to: Instant) -> &[(Instant, Demands)] {
        let first = self.history.partition_point(|(at, _)| *at < from);
        let end = self.history.partition_point(|(at, _)| *at <= to);
        &self.history[first.saturating_sub(1).min(end)..end]
    }

    /// Returns why an object must stay, if that holds in every state that a hub may have seen at this time.
    fn must_stay(&self, spot: &Spot, seen: &Seen, at: Instant) -> Option<Reason> {
        let mut states = self.between(self.outages.last_clear(HUB, at) - RACE, at);
        // The hub created the object, so its view is not older than the first request for it.
        let first = self
            .history
            .iter()
            .find(|(_, demands)| demands.stays.contains_key(spot));
        if let Some((first, _)) = first.filter(|(first, _)| *first <= seen.created) {
            let is_earlier = |(from, demands): &&(Instant, Demands)| {
                from <= first && !demands.stays.contains_key(spot)
            };
            states = &states[states.iter().take_while(is_earlier).count()..];
        }
        let reasons = states
            .iter()
            .map(|(_, demands)| demands.stays.get(spot).copied());
        reasons.collect::<Option<Vec<Reason>>>()?.pop()
    }

    fn lost_override(&self, spot: &Spot, before: &Seen, after: &Seen) -> Option<Finding> {
        let is_overridden = |seen: &Seen| seen.object["spec"]["replicas"] == OVERRIDDEN_REPLICAS;
        let is_lost = self.model.pinned.contains(spot)
            && is_overridden(before)
            && !is_overridden(after)
            && self.must_stay(spot, before, clock::monotonic()) == Some(Reason::Protected);
        let text = || {
            format!(
                "{} is protected on {}, but lost its override",
                spot.1, spot.0
            )
        };
        let class = match self.reselected.get(&(spot.0, Key::namespace(&spot.1.app))) {
            Some(true) => Class::ReselectedLosesOverrides,
            _ => Class::ProtectedLosesOverrides,
        };
        is_lost.then(|| Finding::new(class, text()))
    }

    fn judge(&self, spot: &Spot, before: &Seen, sent: Instant) -> Option<Finding> {
        let (member, key) = spot;
        let (class, why) = if key.is_kept() || key.is_foreign() {
            self.judge_untouchable(spot, before, sent)?
        } else if key.is_stateful_claim() {
            self.judge_data(spot, before, sent)?
        } else if key.is_owned_claim() {
            let (_, database) = self.database_of(member, before)?;
            (Class::ClaimLost, format!("{database} owns it"))
        } else if self.is_replaced(key, before) || self.has_raced_its_crd(spot, before, sent) {
            return None;
        } else if let Some(reason) = self.must_stay(spot, before, sent) {
            self.explain(reason, spot, before, sent)
        } else {
            self.judge_data(spot, before, sent)
                .or_else(|| self.judge_operator(spot, sent))
                .or_else(|| self.judge_order(spot, before, sent))?
        };
        let ago = sent.elapsed().as_secs_f64();
        let text = format!(
            "{key} was deleted on {member} by a request sent {ago:.3} s ago, although {why}"
        );
        Some(Finding::new(class, text))
    }

    /// Judges the deletion of an object that no placement may delete.
    fn judge_untouchable(
        &self,
        spot: &Spot,
        before: &Seen,
        sent: Instant,
    ) -> Option<(Class, String)> {
        let (member, key) = spot;
        // Allow a race: the hub may have found the Namespace empty just before the object was created.
        if before.created + RACE > self.outages.last_clear(member, sent) {
            return None;
        }
        let has_owner = before.object["metadata"]["ownerReferences"].is_array();
        let (class, why) = match (key.is_kept(), has_owner) {
            (true, _) => (Class::Other, "an annotation keeps it"),
            (_, true) => (
                Class::NamespaceTakesOwnedObjects,
                "it belongs to somebody else",
            ),
            _ => (Class::Other, "somebody else created it"),
        };
        Some((class, why.to_owned()))
    }

    /// Whether a user has given a Deployment another selector, in a way that allows the hub to recreate it.
    fn is_replaced(&self, key: &Key, before: &Seen) -> bool {
        let field = self.model.objects.get(key).map(Object::immutable_field);
        key.kind == Kind::Deployment
            && self.model.ever_replaced.contains(key)
            && field.is_none_or(|field| immutable_field_of(&before.object) != Some(&field))
    }

    fn explain(
        &self,
        reason: Reason,
        spot: &Spot,
        before: &Seen,
        sent: Instant,
    ) -> (Class, String) {
        let (class, why) = match reason {
            Reason::Wanted => return self.explain_wanted(spot, before, sent),
            Reason::Protected => (Class::Other, "its placement protects it"),
            Reason::Held => (
                Class::EmptySelectionDeletes,
                "a typo lets its placement select nothing",
            ),
            Reason::PolicyHeld => (
                Class::EmptyPolicyDeletes,
                "an edit lets its policy match no cluster",
            ),
            Reason::Orphaned => (
                Class::CascadeOrphan,
                "its placement was deleted with --cascade=orphan",
            ),
            Reason::KindDeleted => (Class::HubCrdDeleted, "only its CRD was deleted on the hub"),
            Reason::Excluded if self.model.flags.excludes_object(&spot.1) => {
                (Class::FlagDeletesClaims, "only a flag excludes it")
            }
            Reason::Excluded => (Class::Other, "only a selector of its placement is invalid"),
        };
        (class, why.to_owned())
    }

    fn explain_wanted(&self, spot: &Spot, before: &Seen, sent: Instant) -> (Class, String) {
        let states = self.between(before.created, sent);
        let wants = self
            .between(sent, sent)
            .iter()
            .flat_map(|(_, demands)| demands.wants.keys());
        let mut names: Vec<&str> = wants
            .filter(|(_, of)| of == spot)
            .map(|(name, _)| &**name)
            .collect();
        names.sort_unstable();
        names.dedup();
        let owners = owners_of(&before.object);
        let was_deselected = |name: &str| {
            let has = |demands: &Demands| {
                demands
                    .wants
                    .keys()
                    .any(|(of, (member, _))| of == name && *member == spot.0)
            };
            states.iter().any(|(_, demands)| !has(demands))
        };
        let was_always_wanted = states
            .iter()
            .all(|(_, demands)| demands.stays.contains_key(spot));
        let class = if owners.iter().any(|owner| !names.contains(owner)) {
            Class::RenameDeletes
        } else if spot.1.kind == Kind::Claim && self.has_other_class(spot, before) {
            Class::RestoredClaimDeleted
        } else if !was_always_wanted && owners.iter().any(|owner| was_deselected(owner)) {
            Class::StaleRemoval
        } else {
            Class::Other
        };
        (
            class,
            format!("{names:?} wanted it; its owners were {owners:?}"),
        )
    }

    /// Whether the hub asks for a PVC with a different storage class than the cluster had.
    fn has_other_class(&self, spot: &Spot, before: &Seen) -> bool {
        let (member, key) = spot;
        let field = self.model.objects.get(key).map(Object::immutable_field);
        self.model.effect(member, key).is_some()
            || field.as_deref() != immutable_field_of(&before.object)
    }

    /// The objects, with versions, that a placement wanted on the cluster when it dropped an object, and has wanted
    /// ever since.
    fn rest_of_version(
        &self,
        owner: &str,
        spot: &Spot,
        before: &Seen,
        sent: Instant,
    ) -> Option<Vec<(&Spot, &u64)>> {
        let want = (owner.to_owned(), spot.clone());
        let mut life = self.between(before.created - NOTICED, sent).iter();
        life.find(|(_, demands)| demands.wants.contains_key(&want))?;
        let (dropped, _) = life.find(|(_, demands)| !demands.wants.contains_key(&want))?;
        // An override can reach a cluster before the objects that changed shortly before it.
        let lead = if self.model.ever_overridden.contains(&spot.1) {
            NOTICED
        } else {
            REORDERING
        };
        let states = self.between(self.outages.last_clear(HUB, *dropped) - lead, sent);
        let is_steady = |want| {
            states
                .iter()
                .all(|(_, demands)| demands.wants.contains_key(want))
        };
        let wants = states.first()?.1.wants.iter();
        let rest =
            wants.filter(|(want, _)| want.0 == owner && want.1.0 == spot.0 && is_steady(*want));
        Some(rest.map(|((_, other), version)| (other, version)).collect())
    }

    /// Checks that pruning comes last. The rest of the version must be on the cluster before the dropped object is
    /// deleted.
    fn judge_order(&self, spot: &Spot, before: &Seen, sent: Instant) -> Option<(Class, String)> {
        let (member, key) = spot;
        let [owner] = owners_of(&before.object)[..] else {
            return None;
        };
        // After a fault, the cluster may have changed between the hub's check and the deletion.
        let now = clock::monotonic();
        if self.outages.last_clear(member, now) < now {
            return None;
        }
        let waits_for_workloads = key.kind != Kind::Namespace;
        let serves = !matches!(key.kind, Kind::ConfigMap | Kind::Secret | Kind::Claim);
        self.rest_of_version(owner, spot, before, sent)?
            .into_iter()
            .find_map(|(other, version)| {
                let seen = self
                    .seen
                    .get(other)
                    .filter(|seen| version_of(&seen.object) >= *version);
                let is_workload = matches!(other.1.kind, Kind::Deployment | Kind::StatefulSet);
                let lacks = match seen {
                    None => "applied",
                    Some(seen)
                        if waits_for_workloads && is_workload && !is_available(&seen.object) =>
                    {
                        "available"
                    }
                    Some(_) => return None,
                };
                let is_unsigned = self
                    .model
                    .objects
                    .get(&other.1)
                    .is_some_and(|object| object.is_unsigned);
                let is_refused =
                    seen.is_none() && is_unsigned && self.model.clusters[member].refuses;
                let class = if before.is_inherited && before.is_undelivered && seen.is_none() {
                    Class::InheritedPrunedFirst
                } else if is_refused {
                    Class::PruneAfterRefusal
                } else if serves && seen.is_some() {
                    Class::WorkloadDeletedFirst
                } else {
                    Class::Other
                };
                Some((
                    class,
                    format!(
                        "version {version} of {} of {owner} was not {lacks} yet",
                        other.1
                    ),
                ))
            })
    }
}

/// The write that made an object disappear: its own deletion, that of its Namespace, CRD or owner, or any other write.
fn cause<'a>(writes: &'a [Pending], key: &Key) -> Option<&'a Pending> {
    let (own, namespace) = (key.path(), Key::namespace(&key.app).path());
    writes.iter().min_by_key(|write| match &write.deletes {
        Some(path) if *path == own => 0,
        Some(path) if *path == namespace => 1,
        Some(path) if key.kind == Kind::Database && *path == Key::definition().path() => 1,
        Some(path) if path.contains("/appliedworks/") => 2,
        _ => 3,
    })
}

/// The objects of apps on a cluster. An object that is being deleted counts as gone, and so do the resources of such a
/// CRD.
fn objects_on(fleet: &Fleet, member: &'static str) -> BTreeMap<Spot, Seen> {
    let (now, server) = (clock::monotonic(), fleet.server(member));
    let mut claims = server.objects(&Kind::Claim.resource());
    claims.retain(|claim| is_bound(claim));
    let works = server.objects(APPLIED_WORKS);
    let entries = works
        .iter()
        .flat_map(|it| items(&it["status"]["appliedResources"]));
    // An object has no position until a version of its new placement has contained it.
    let undelivered = Vec::from_iter(
        entries
            .filter(|it| it["ordinal"] == -1)
            .map(|it| &it["uid"]),
    );
    let mut found = BTreeMap::new();
    for kind in Kind::PLACED {
        for object in server.objects(&kind.resource()) {
            if let Some(key) = Key::of(kind, &object).filter(|_| !is_terminating(&object)) {
                let uid = &object["metadata"]["uid"];
                let mut claims = claims.iter().map(|claim| &claim["metadata"]);
                let has_data = key.may_hold_data()
                    && claims
                        .any(|it| it["uid"] == *uid || it["ownerReferences"][0]["uid"] == *uid);
                let seen = Seen {
                    is_inherited: false,
                    is_undelivered: undelivered.contains(&uid),
                    object,
                    created: now,
                    bound: has_data.then_some(now),
                    is_needed: false,
                };
                found.insert((member, key), seen);
            }
        }
    }
    if !found.contains_key(&(member, Key::definition())) {
        found.retain(|(_, key), _| key.kind != Kind::Database);
    }
    found
}
