//! Lets the programs of a release set up a fleet, in real time.

use std::collections::BTreeMap;

use windlass_tests::agents::Agents;
use windlass_tests::charts::{Helm, Web};
use windlass_tests::programs::{built, documents};
use windlass_tests::upgrades::{Fixture, KUBEFLEET, PULLED, Shop, rest, set_up_stages};
use windlass_tests::{Fleet, fleets};

use super::{Feature, LOST, Release, check};

pub(super) fn record(release: Release) -> Fixture {
    let members = if release.has(Feature::Classes) { 4 } else { 3 };
    let mut fleet = Fleet::simulated(&format!("record-{}", release.0), members);
    fleet.use_binary(release.binary());
    let mut fleet = fleets::install_crds(fleet);
    let helm = match release.has(Feature::Helm4) {
        true => Helm::binary(),
        false => built("helm3"),
    };
    fleet.start_hub_with(&[&format!("--helm-binary={}", helm.display())]);
    let kubefleet = join(&fleet, release);

    let (charts, files) = (Web::start(), pack_chart(release));
    for (path, bytes) in &files {
        charts.reply(
            path,
            windlass_tests::charts::Reply::Whole(200, bytes.clone()),
        );
    }
    Shop(&fleet).use_repository(&charts.url());
    for story in release.stories() {
        (story.record)(&fleet);
    }
    check(&fleet, release);
    rest(&fleet);

    fleet.kill_hub();
    fleet.kill_agent(PULLED);
    drop(kubefleet);
    Fixture::of(&fleet, &charts, &files)
}

fn join(fleet: &Fleet, release: Release) -> Agents {
    fleet.join("member-1");
    match release.has(Feature::Agent) {
        true => fleet.join_pull(PULLED, &[]),
        false => fleet.join(PULLED),
    }
    if release.has(Feature::Classes) {
        fleet.join_with(LOST, &["--heartbeat-period-seconds=1"]);
    }
    let crds = documents(&fleet.windlass(&["crds"]).unwrap());
    let is_applied_work = |it: &&serde_json::Value| it["spec"]["names"]["kind"] == "AppliedWork";
    let applied_work = crds.iter().find(is_applied_work).unwrap();
    fleet.apply(KUBEFLEET, &applied_work.to_string());
    let agent = Agents::on_member(fleet, KUBEFLEET);
    let cluster = format!(
        "{{apiVersion: cluster.kubernetes-fleet.io/v1beta1, kind: MemberCluster, metadata: {{name: {KUBEFLEET}}},
          spec: {{identity: {{kind: User, name: {KUBEFLEET}, apiGroup: rbac.authorization.k8s.io}}}}}}"
    );
    fleet.apply("hub", &cluster);
    set_up_stages(fleet);
    agent
}

/// The files of a repository with the Addon's chart, by path.
fn pack_chart(release: Release) -> BTreeMap<String, Vec<u8>> {
    let chart = match release.has(Feature::GeneratedValues) {
        true => Shop::generating_chart(),
        false => Shop::plain_chart(),
    };
    let helm = Helm::new("record");
    let archive = helm.pack("charts", &chart);
    let name = archive.file_name().unwrap().display();
    BTreeMap::from([
        (format!("/{name}"), std::fs::read(&archive).unwrap()),
        ("/index.yaml".to_owned(), helm.index("charts").into_bytes()),
    ])
}
