//! Workloads that the hub's selection no longer divides, but the version of a cluster still does.
//!
//! Such a cluster may fail over, or get that version in a rollback, so the division goes on. The hub's object is gone
//! or undivided, so the records remember the last total.

use std::collections::BTreeMap;

use windlass_api::division::DEFAULT_PATH;

use super::counts::DivisionRole;
use super::divided_versions::DividedVersions;
use super::parties::DivisionParticipant;
use crate::workloads::{Workload, Workloads};

/// The former workloads. The total of each is the first of these that exists: the remembered one, the sum of the
/// stored counts, and the count in the snapshot that a cluster returns to.
pub(crate) fn of<'a>(
    all: &Workloads,
    parties: &'a [DivisionParticipant<'a>],
    versions: &mut DividedVersions<'a>,
) -> Vec<Workload> {
    let is_former =
        |key: &String| !all.unknown.contains(key) && all.divided.iter().all(|it| it.key != *key);
    let mut found: BTreeMap<String, (Option<u32>, Workload)> = BTreeMap::new();
    for party in parties {
        let shares = party.stored.iter().flat_map(|it| &it.workloads);
        for (key, share) in shares.filter(|(key, _)| is_former(key)) {
            let (remembered, workload) = found.entry(key.clone()).or_insert_with(|| {
                let path = share.path.as_deref().unwrap_or(DEFAULT_PATH).to_owned();
                (
                    None,
                    Workload {
                        key: key.clone(),
                        total: 0,
                        path,
                        budget: None,
                    },
                )
            });
            *remembered = share.total.max(*remembered);
            if party.role != DivisionRole::FailedOver {
                workload.total = workload.total.saturating_add(share.count);
            }
        }
    }
    for party in parties.iter().filter(|party| party.changes_version()) {
        for workload in versions
            .earlier_deployments(party)
            .into_iter()
            .filter(|it| is_former(&it.key))
        {
            found
                .entry(workload.key.clone())
                .or_insert((None, workload));
        }
    }
    let found = found.into_values().map(|(remembered, workload)| Workload {
        total: remembered.unwrap_or(workload.total),
        ..workload
    });
    found
        .filter(|it| {
            parties
                .iter()
                .any(|party| versions.divides_workload(party, &it.key))
        })
        .collect()
}
