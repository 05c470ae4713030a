//! The bindings of a plan, with what division needs to know about each.

use std::collections::{BTreeSet, HashMap, HashSet};

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_aggregator::reachable::unreachable_since;
use windlass_api::division::{EVICTING, Shares};
use windlass_api::moves::{REPLACES, Rebalance, is_failed_over, is_moving_away};
use windlass_api::scoped::Binding;
use windlass_render::{Cluster, ObjectId};
use windlass_scheduler::division::{Quota, Rules};
use windlass_status::ready::Readiness;

use super::counts::{Count, Role};
use crate::overrides::pinned::labels_for;
use crate::overrides::resolved::placement_key;
use crate::placement::bindings::Digests;
use crate::placement::picture::Picture;
use crate::placement::replicas::{record_of, reports_diff};
use crate::placement::writes::PlacementPlan;
use crate::removal::is_selected;

/// A binding that exists after the plan's writes, and is not being deleted.
pub struct Party<'a> {
    /// As it is stored; none if the plan creates it.
    pub live: Option<&'a Binding>,
    /// As the plan leaves it.
    pub next: &'a Binding,
    /// Its stored record.
    pub stored: Option<Shares>,
    pub role: Role,
    pub quota: Option<Quota>,
    /// Whether its cluster is available with the stored counts. Only checked if replicas are pending.
    pub is_available: bool,
    /// When its cluster counts as available, if that can't be tracked.
    pub available_at: Option<Timestamp>,
}

impl<'a> Party<'a> {
    pub fn cluster(&self) -> &'a str {
        &self.next.spec.target_cluster
    }

    /// Name of its resource snapshot; empty if it has no version yet.
    pub fn snapshot(&self) -> &'a str {
        &self.next.spec.resource_snapshot_name
    }

    /// Whether the plan gives it another resource snapshot.
    pub fn changes_version(&self) -> bool {
        self.live
            .is_none_or(|live| live.spec.resource_snapshot_name != self.snapshot())
    }

    /// Its stored count of a workload.
    pub fn count(&self, workload: &str) -> Option<Count> {
        let share = self.stored.as_ref()?.workloads.get(workload)?;
        let from = share.from.filter(|_| !self.is_available);
        Some(Count {
            all: share.count,
            settled: from.map_or(share.count, |from| from.min(share.count)),
        })
    }

    pub fn has_overrides(&self) -> bool {
        let spec = &self.next.spec;
        spec.cluster_resource_override_snapshots.is_some()
            || spec.resource_override_snapshots.is_some()
    }

    /// Whether an override keeps an object off its cluster.
    pub fn leaves_out(&self, picture: &Picture, id: &ObjectId<'_>) -> bool {
        if !self.has_overrides() {
            return false;
        }
        let (key, name) = (picture.key(), self.cluster());
        let labels = &labels_for(self.next, picture.overrides.labels(name));
        let versions = picture.overrides.versions(&self.next.spec);
        versions.iter().flatten().any(|version| {
            let version = version.as_override();
            version.is_for(placement_key(&key)) && version.deletes(id, Cluster { name, labels })
        })
    }

    fn check_availability(
        &mut self,
        picture: &Picture,
        plan: &PlacementPlan,
        digests: &mut Digests,
    ) {
        let mut shares = self.stored.iter().flat_map(|it| it.workloads.values());
        let is_pending = shares.any(|share| share.from.is_some());
        let Some(live) = self
            .live
            .filter(|_| is_pending && self.role == Role::Active)
        else {
            return;
        };
        if is_failed_over(live) || reports_diff(live) {
            return;
        }
        let digest = digests.of(live, &picture.groups, &plan.latest, &picture.overrides);
        match picture.classify(live, digest) {
            Readiness::Ready => self.is_available = true,
            Readiness::ReadyAt(at) => self.available_at = Some(at),
            _ => {}
        }
    }
}

/// The parties of a plan.
pub fn of<'a>(
    picture: &'a Picture,
    plan: &'a PlacementPlan,
    rules: Option<&Rules<'_>>,
) -> Vec<Party<'a>> {
    let clusters = picture.clusters.iter();
    let clusters: HashMap<&str, _> = clusters
        .filter_map(|cluster| Some((cluster.metadata.name.as_deref()?, cluster)))
        .collect();
    let mut digests = Digests::default();
    let party = |(live, next): (Option<&'a Binding>, &'a Binding)| {
        let name = next.spec.target_cluster.as_str();
        let cluster = clusters.get(name);
        // A cluster that can't be read has unknown labels, so it keeps its count, too.
        let is_ill = picture.unreachable.contains(name)
            || cluster.is_none_or(|cluster| unreachable_since(cluster).is_some());
        let mut party = Party {
            live,
            next,
            stored: live.and_then(record_of),
            role: role(live, next, is_ill),
            quota: rules
                .zip(cluster)
                .and_then(|(rules, it)| rules.quota(it.labels())),
            is_available: false,
            available_at: None,
        };
        party.check_availability(picture, plan, &mut digests);
        party
    };
    let mut parties: Vec<_> = bindings(picture, plan).map(party).collect();
    if let Some(Ok(request)) = Rebalance::of(&picture.placement) {
        drain_sources(&request, &mut parties);
    }
    parties
}

/// A rebalance moves replicas straight to its new copy. Otherwise all clusters would first shrink to make room for one
/// more, and then grow again.
fn drain_sources(request: &Rebalance, parties: &mut [Party<'_>]) {
    let is_new_copy = |party: &&Party<'_>| {
        party.role == Role::Active
            && !party.snapshot().is_empty()
            && party.next.annotations().contains_key(REPLACES)
    };
    let copies: HashSet<&str> = parties
        .iter()
        .filter(is_new_copy)
        .map(Party::cluster)
        .collect();
    let started = request.moves.iter().filter(|it| copies.contains(&*it.to));
    let sources: HashSet<&str> = started.map(|route| &*route.from).collect();
    for party in parties {
        let is_ill = party.role == Role::Ill;
        if sources.contains(party.cluster()) && (is_ill || party.role == Role::Active) {
            party.role = Role::Outgoing { is_ill };
        }
    }
}

fn bindings<'a>(
    picture: &'a Picture,
    plan: &'a PlacementPlan,
) -> impl Iterator<Item = (Option<&'a Binding>, &'a Binding)> {
    let name = |binding: &'a Binding| binding.metadata.name.as_deref();
    let writes = &plan.bindings;
    let deleted: HashSet<_> = writes.delete.iter().map(|it| name(it)).collect();
    let replaced: HashMap<_, _> = writes.replace.iter().map(|it| (name(it), it)).collect();
    let staying = picture.bindings.iter().filter(move |live| {
        live.metadata.deletion_timestamp.is_none() && !deleted.contains(&name(live))
    });
    let staying = staying.map(move |live| {
        let next = replaced.get(&name(live)).copied();
        (Some(&**live), next.unwrap_or(live))
    });
    staying.chain(writes.create.iter().map(|new| (None, new)))
}

fn role(live: Option<&Binding>, next: &Binding, is_ill: bool) -> Role {
    // An eviction counts once it is stored, because only then does a PickN placement get its replacement.
    let is_evicting = |binding: &Binding| binding.annotations().contains_key(EVICTING);
    let is_evicting = is_evicting(next) && live.is_some_and(is_evicting);
    if !is_selected(next) || is_moving_away(next) || is_evicting {
        Role::Outgoing { is_ill }
    } else if is_failed_over(next) {
        Role::FailedOver
    } else if is_ill {
        Role::Ill
    } else {
        Role::Active
    }
}

/// The workloads that a snapshot is known to divide, because a binding with that snapshot has a count for them.
pub fn recorded<'a>(parties: &'a [Party<'_>]) -> BTreeSet<(&'a str, &'a str)> {
    let mut known = BTreeSet::new();
    for party in parties {
        if let Some((live, stored)) = party.live.zip(party.stored.as_ref()) {
            let snapshot = live.spec.resource_snapshot_name.as_str();
            known.extend(stored.workloads.keys().map(|key| (snapshot, key.as_str())));
        }
    }
    known
}
