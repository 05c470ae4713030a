//! What a removal is about to do with a placement's workloads. A `pre-delete` hook may destroy what they serve, so it
//! runs only if all of them go.

use kube::ResourceExt;
use windlass_api::work::{AppliedResourceMeta, AppliedWork, Origin};
use windlass_cluster::{ApiError, clock};
use windlass_render::deletion::{
    Case, Hold, Protection, Verdict, decide, is_container, is_workload,
};
use windlass_render::hooks::Hook;
use windlass_render::manifest::ManifestId;

use crate::client::connection::Connection;
use crate::client::survey::Survey;
use crate::removal::demand::{Demand, Freshness};
use crate::rules::inventory::{HANDED_OVER, id_of, inventory_of};
use crate::rules::marks::{as_json, co_owner, is_owned_by};

/// The variants are in the order of their precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Outlook {
    Deleted,
    /// A workload stays for now, because it is protected, or its placement wants it again.
    Held,
    /// A workload is handed over, released or retained.
    Stays,
    /// The hub has not decided yet.
    Unknown,
}

/// Asks the cluster and the placements about the workloads of an AppliedWork. Without any, its other objects count.
pub(crate) async fn outlook(
    connection: &Connection,
    work: &AppliedWork,
    demand: &dyn Demand,
) -> Result<Outlook, ApiError> {
    let (inventory, uid) = (inventory_of(work), work.uid().unwrap_or_default());
    let has_workloads = inventory
        .entries()
        .iter()
        .any(|it| is_ordinary(it) && is_workload(&id_of(it)));
    let counts = |id: &ManifestId| is_workload(id) || !has_workloads && !is_container(id);
    let (survey, mut found) = (Survey::new(connection), Vec::new());
    for entry in inventory.entries().iter().filter(|it| counts(&id_of(it))) {
        let live = connection.locate(entry).await?.map(|(_, live)| live);
        let is_hook =
            |live: &_| Hook::of(&id_of(entry), &as_json(live)).is_some_and(|it| it.is_transient());
        if let Some(live) = live.filter(|live| is_owned_by(live, &uid) && !is_hook(live)) {
            let volumes = survey.taken(&id_of(entry), &live).await?.volumes;
            found.push((entry, live, volumes));
        }
    }
    if found.is_empty() && demand.protection() != Protection::Off {
        return Ok(Outlook::Held);
    }
    let ids = Vec::from_iter(found.iter().map(|(entry, ..)| id_of(entry)));
    let assessments = demand.assess(&ids).await;
    if assessments
        .iter()
        .any(|it| it.freshness != Freshness::Current)
    {
        demand.ask_again();
        return Ok(Outlook::Unknown);
    }
    let mut outlook = Outlook::Deleted;
    for (((entry, live, volumes), id), assessment) in found.iter().zip(&ids).zip(assessments) {
        let (object, own) = (as_json(live), demand.placement());
        let wants = assessment.wants_of(own, entry.ordinal == HANDED_OVER);
        let mut case = Case::new((id, &object), own, Some(assessment.cause), &wants);
        case.is_adopted = entry.origin == Some(Origin::Adopted);
        case.is_kept |= assessment.is_kept;
        (case.co_owner, case.protection) = (co_owner(live, |it| it == uid), demand.protection());
        (case.volumes, case.retention, case.now) = (*volumes, assessment.retention, clock::now());
        case.is_deleted_on_hub = assessment.is_deleted_on_hub;
        outlook = outlook.max(match decide(&case) {
            Verdict::Delete(_) | Verdict::Hold(Hold::Terminating) => Outlook::Deleted,
            Verdict::Hold(Hold::Undecided(_)) => Outlook::Unknown,
            Verdict::Hold(Hold::Protected | Hold::Wanted) => Outlook::Held,
            _ => Outlook::Stays,
        });
    }
    Ok(outlook)
}

/// Whether an entry is about an object that a pass has applied. Jobs and Pods that run as hooks have no digest.
const fn is_ordinary(entry: &AppliedResourceMeta) -> bool {
    entry.digest.is_some()
}
