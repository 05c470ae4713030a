//! Follows the availability of a copy that waits for its turn. It writes nothing.

use std::collections::BTreeSet;
use std::time::Duration;

use windlass_api::registry::keys;
use windlass_cluster::ApiError;
use windlass_objects::availability::{Availability, assess};
use windlass_objects::deletion::is_workload;
use windlass_objects::manifest::ManifestId;
use windlass_status::digest::Digest;

use crate::client::connection::MemberApiConnection;
use crate::client::works::AppliedWorkStore;
use crate::rules::inventory::id_of;
use crate::rules::marks::{annotation, is_going};
use crate::sync::item::{COMPARE_INTERVAL, WAIT};
use crate::watch::unmarked::{ObjectRead, UnlabelledLookup, UnlabelledWatches, WatchCoverage};

/// The state of such a copy.
#[derive(Clone, Copy, Debug, Default)]
pub struct ObservedCopy {
    /// None if the cluster has none of its workloads.
    pub is_available: Option<bool>,
    /// When to look again, because the watches may miss a change.
    pub retry: Option<Duration>,
}

pub(crate) async fn observe_copy(
    connection: &MemberApiConnection,
    works: &AppliedWorkStore,
    watches: &UnlabelledWatches,
    work: &str,
    mut ids: BTreeSet<ManifestId>,
) -> Result<ObservedCopy, ApiError> {
    // The version that runs may have other workloads.
    let applied = works.find_or_empty(work).await?;
    if let Some(status) = &applied.status {
        ids.extend(
            status
                .applied_resources
                .iter()
                .flatten()
                .map(id_of)
                .filter(is_workload),
        );
    }
    // No desired state has this digest, so a delivery reads the objects again.
    let digest = Digest::of_bytes(b"waiting copy");
    let mut objects = Vec::new();
    for id in &ids {
        let Some(kind) = connection.kind_in_any_version(id).await? else {
            continue;
        };
        let live = match watches.get(work, digest, &kind, id) {
            UnlabelledLookup::Object(live) => Some(*live),
            UnlabelledLookup::Absent => None,
            UnlabelledLookup::Unknown => connection.writer.get_dyn(&kind.resource, id).await?,
        };
        objects.push((id, kind, live));
    }
    let reads = Vec::from_iter(objects.iter().map(|(id, kind, live)| ObjectRead {
        kind,
        id,
        live: live.as_ref(),
        follows_status: true,
        kept: None,
    }));
    let retry = match watches.watch_objects(work, digest, &reads).await {
        WatchCoverage::Complete => None,
        WatchCoverage::Unwatched => Some(COMPARE_INTERVAL),
        WatchCoverage::Raced => Some(WAIT),
    };
    let mut present = reads
        .iter()
        .filter_map(|it| Some((it.id, it.live?)))
        .filter(|(_, live)| !is_going(live) && annotation(live, keys::HOOK_RUN).is_none());
    let runs = !ids.iter().any(is_workload) || present.clone().any(|(id, _)| is_workload(id));
    let is_unavailable = present.any(|(id, live)| {
        matches!(
            assess(id, live),
            Availability::NotYet(_) | Availability::Failed(_)
        )
    });
    Ok(ObservedCopy {
        is_available: runs.then_some(!is_unavailable),
        retry,
    })
}
