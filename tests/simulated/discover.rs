//! `windlass discover`: clusters join from Cluster API, Argo CD and kubeconfigs. The process has the rights of
//! `deploy/discover`.

mod argo_cd;
mod certificates;
mod cluster_api;
mod following;
mod once;

use std::time::Duration;

use windlass_tests::{Fleet, Group, HubProcess, fleets, unchanged_for};

pub(crate) fn tests() -> Vec<Group> {
    [
        argo_cd::tests(),
        cluster_api::tests(),
        certificates::tests(),
        following::tests(),
        once::tests(),
    ]
    .into_iter()
    .flatten()
    .collect()
}

/// A running hub without members.
fn empty_fleet(suite: &str, planes: usize) -> Fleet {
    let mut fleet = fleets::with_crds(suite, planes);
    fleet.start_hub();
    drop(fleet.install_discover());
    fleet
}

fn start(fleet: &Fleet, flags: &str) -> HubProcess {
    let flags = format!("{flags} --leader-elect=false");
    let process = fleet.spawn_discover(&fleet.account("windlass-discover"), &flags, &[]);
    fleet.await_discover("it is ready", || process.is_ready());
    process
}

/// The names of all MemberClusters.
fn members(fleet: &Fleet) -> String {
    fleet.get("hub", "memberclusters", "{.items[*].metadata.name}")
}

fn label(fleet: &Fleet, cluster: &str, key: &str) -> String {
    let path = format!("{{.metadata.labels.{key}}}");
    fleet.get("hub", &format!("membercluster {cluster}"), &path)
}

fn await_metric(fleet: &Fleet, process: &HubProcess, line: &str) {
    fleet.await_discover(line, || {
        let metrics = process.http("/metrics").unwrap_or_default();
        metrics.lines().any(|found| found == line)
    });
}

/// The process's writes, once they have ended.
fn writes_at_rest(process: &HubProcess) -> Vec<String> {
    unchanged_for(Duration::from_secs(2), || process.writes())
}

fn has_hub_account(fleet: &Fleet, plane: &str) -> bool {
    !fleet
        .get(plane, "clusterrole windlass-hub", "{.kind}")
        .is_empty()
}
