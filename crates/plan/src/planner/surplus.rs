//! Which copies stay if PickN has more than it asks for (docs/reference/restores.md).
//!
//! A user may have lowered the number. Or nobody has asked for a removal: a rebuilt hub has picked clusters before the
//! earlier bindings were back.
//!
//! | the number | stays first | if more than N copies have a bound claim |
//! |---|---|---|
//! | was lowered | a copy with a bound claim | the scheduler chooses, and the others' data stays |
//! | was not | the same, then a copy that ran before the restore | they all stay |

use std::cmp::{Ordering, Reverse};
use std::collections::BTreeMap;

use jiff::SignedDuration;
use windlass_api::binding::BindingState;
use windlass_api::scoped::Binding;
use windlass_api::text;
use windlass_objects::data::{AffectedVolumes, DataRecord};
use windlass_objects::deletion::is_container;
use windlass_scheduler::{ExistingBinding, Schedule};

use super::choice::{ChosenUnder, CurrentPolicy};
use super::observed_state::ObservedState;
use crate::binding_status::found::found_copy_state;
use crate::binding_status::kept::kept_record;
use crate::record::{CHOSEN_BY, Choice, EVICTING, FAILED_OVER};

/// How many clusters a message names.
const NAMED: usize = 5;

/// What shows that a copy ran before a restore, weakest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Seniority {
    None,
    /// A cluster that already ran the app is available sooner after the delivery than one that starts it.
    Available(Reverse<SignedDuration>),
    /// Its binding is from the backup, or its cluster has a version that this hub has never delivered.
    Proven,
}

impl Seniority {
    fn of(binding: &Binding, current: &Choice) -> Self {
        let state = binding.state();
        let available = state.since.filter(|_| state.progress.is_available());
        let is_restored = CHOSEN_BY.get(binding).and_then(|it| it.placement) != current.placement;
        if is_restored && has_version(binding) || has_unknown_version(binding) {
            Self::Proven
        } else if let Some((applied, available)) = state.applied_since.zip(available) {
            Self::Available(Reverse(available.duration_since(applied)))
        } else {
            Self::None
        }
    }
}

/// The higher one stays.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct CopyRank {
    has_claim: bool,
    seniority: Seniority,
    is_active: bool,
}

/// A scheduled copy that the policy allows.
pub(super) struct Contender<'a> {
    cluster: &'a str,
    choice: Choice,
    /// An edit lets it compete with the clusters of the new policy. Until its binding says so, it is no surplus.
    is_superseded: bool,
    awaits_report: bool,
    rank: CopyRank,
}

impl<'a> Contender<'a> {
    /// `leader` is the binding that the scheduler sees.
    pub(super) fn of(
        policy: &CurrentPolicy<'_>,
        leader: &'a Binding,
        followers: &[&'a Binding],
    ) -> Self {
        let all = followers.iter().copied().chain([leader]);
        let mut staying = all.filter(|it| !EVICTING.is_set(it));
        let seniority = staying.clone().map(|it| Seniority::of(it, &policy.choice));
        let choice = CHOSEN_BY.get(leader).unwrap_or_default();
        Self {
            cluster: &leader.spec.target_cluster,
            is_superseded: !choice.surplus && policy.chosen_under(leader) == ChosenUnder::Earlier,
            choice,
            awaits_report: !has_reported(leader),
            rank: CopyRank {
                seniority: seniority.max().unwrap_or(Seniority::None),
                has_claim: staying.any(has_bound_claim),
                is_active: has_version(leader) && !FAILED_OVER.is_set(leader),
            },
        }
    }
}

const fn has_version(binding: &Binding) -> bool {
    !binding.spec.resource_snapshot_name.is_empty()
}

fn has_unknown_version(binding: &Binding) -> bool {
    kept_record(binding).is_some() || found_copy_state(binding).is_some()
}

/// Whether a delivery has shown what the cluster has. One that keeps an unknown version reports no claims.
fn has_reported(binding: &Binding) -> bool {
    let report = binding.status.as_ref();
    has_version(binding)
        && report.is_some_and(|it| it.observed_resource_snapshot_name.is_some())
        && !has_unknown_version(binding)
}

/// A Namespace may hold only another placement's claims. With KubeFleet's agent, each declared claim counts as bound.
fn has_bound_claim(binding: &Binding) -> bool {
    let data = DataRecord::of(binding);
    data.holders.iter().any(|it| {
        it.volumes == AffectedVolumes::Bound && (data.has_volumes || !is_container(&it.id))
    })
}

/// More copies stay than the policy asks for.
pub(super) struct Surplus {
    /// How many stay.
    pub copies: usize,
    cause: String,
}

impl Surplus {
    pub(super) fn explain(&self, observed: &ObservedState, schedule: &mut Schedule) {
        let Self { copies, cause } = self;
        // A ResourcePlacement can't be evicted.
        let evict = match observed.placement.metadata.namespace {
            None => ", or evict it, which deletes its data at once",
            Some(_) => "",
        };
        let advice = format!(
            "to remove a copy, exclude its cluster in spec.policy{evict}; to keep all, set numberOfClusters to {copies}"
        );
        schedule.message = format!(
            "{copies} copies stay, which is more than the policy asks for, because {cause}; {advice}"
        );
        schedule.advice = Some(advice);
    }
}

/// Changes `existing`, so that the scheduler keeps the right copies. It still chooses among those of equal rank.
pub(super) fn resolve(
    current: &Choice,
    contenders: Vec<Contender<'_>>,
    existing: &mut [ExistingBinding<'_>],
) -> Option<Surplus> {
    let wanted = current.number?;
    let (superseded, mut all): (Vec<_>, Vec<_>) =
        contenders.into_iter().partition(|it| it.is_superseded);
    let is_unasked = all.len() > wanted && !is_lowered(current, &all);
    if all.is_empty() {
        all = superseded;
    }
    let is_restore = is_unasked
        && all
            .iter()
            .any(|it| it.choice.placement != current.placement);
    if !is_restore {
        for it in &mut all {
            (it.rank.seniority, it.awaits_report) = (Seniority::None, false);
        }
    }
    let surplus = undecidable(&all, wanted).filter(|_| is_unasked);
    let staying = surplus.as_ref().map_or(wanted, |it| it.copies);
    all.sort_unstable_by_key(|it| Reverse(it.rank));
    let last = all.iter().take(staying).next_back()?.rank;
    let by_cluster: BTreeMap<&str, &Contender<'_>> =
        all.iter().map(|it| (it.cluster, it)).collect();
    for binding in existing {
        if let Some(it) = by_cluster.get(binding.cluster) {
            // The edit that removes one of the copies must not move the other one.
            binding.current_policy |= is_unasked || it.choice.surplus;
            binding.state = match it.rank.cmp(&last) {
                Ordering::Greater => BindingState::Bound,
                Ordering::Equal => BindingState::Scheduled,
                Ordering::Less => BindingState::Unscheduled,
            };
        }
    }
    surplus
}

/// Whether the placement has asked for more clusters than it does now. If it has picked clusters since a restore, the
/// earlier numbers don't explain those.
fn is_lowered(current: &Choice, all: &[Contender<'_>]) -> bool {
    let mut choices = all.iter().map(|it| &it.choice);
    let own = choices
        .clone()
        .filter(|it| it.placement == current.placement);
    match own.map(|it| it.number).max() {
        Some(most) => most > current.number,
        None => choices.any(|it| it.number.is_none() || it.number > current.number),
    }
}

/// The copies that stay because the hub can't choose among them.
fn undecidable(all: &[Contender<'_>], wanted: usize) -> Option<Surplus> {
    let clusters = |counts: &dyn Fn(&Contender<'_>) -> bool| {
        Vec::from_iter(all.iter().filter(|it| counts(it)).map(|it| it.cluster))
    };
    let is_proven = |it: &Contender<'_>| it.rank.seniority == Seniority::Proven;
    let holders = clusters(&|it| it.rank.has_claim);
    let proven = clusters(&is_proven).len();
    let preferred = clusters(&|it| it.rank.has_claim || is_proven(it)).len();
    // A restored copy may have got its claim after the backup, and a new pick may be one of the earlier clusters.
    let awaited = clusters(&|it| {
        let matters = match is_proven(it) {
            true => preferred > wanted,
            false => proven < wanted,
        };
        it.awaits_report && !it.rank.has_claim && matters
    });
    if !awaited.is_empty() {
        let names = text::some_of(awaited, NAMED);
        return Some(Surplus {
            copies: all.len(),
            cause: format!("only a delivery can show what runs on {names}"),
        });
    }
    (holders.len() > wanted).then(|| Surplus {
        copies: holders.len(),
        cause: format!(
            "each of {} has a bound claim",
            text::some_of(&holders, NAMED)
        ),
    })
}
