//! The hub, the member or one of its webhooks is down.

use windlass_tests::metrics::{Requests, sum};
use windlass_tests::{Fleet, eventually};

use super::app::{copies, delete, drift_is_repaired, place, rest, runs, set, value};
use super::link::Link;
use super::{Fixture, IN_WORKS, MEMBER, WRITE, elect, healthy, requests};

fn passes(fleet: &Fleet) -> f64 {
    let metrics = fleet.with_agent(MEMBER, |agent| agent.http("/metrics").unwrap());
    sum(&metrics, "windlass_agent_reconciles_total")
}

/// Changes the ConfigMap on the hub, and waits until its Work has the change.
fn order(fleet: &Fleet, name: &str, value: &str) {
    set(fleet, "hub", name, value);
    eventually("the Work has the change", || {
        let work = format!("work {name}-work {IN_WORKS}");
        fleet.get("hub", &work, "{.spec.workload.manifests[*].data.v}") == value
    });
}

/// The outage lasts until the hub has declared the cluster unhealthy, and can no longer resume the agent's watches.
pub(super) fn agent_repairs_drift_without_the_hub_and_then_sends_only_the_newest_status(
    Fixture { fleet, link }: &Fixture,
) {
    place(fleet, "repaired", "Always");
    place(fleet, "reported", "IfNotDrifted");
    let work = format!("work reported-work {IN_WORKS}");
    let version = fleet.get("hub", &work, "{.metadata.resourceVersion}");
    let (start, stored) = (requests(fleet), copies(fleet));
    link.cut();
    fleet.control("stop", "hub");
    drift_is_repaired(fleet, "repaired", "1");
    for edit in ["first-edit", "second-edit", "last-edit"] {
        let before = passes(fleet);
        set(fleet, MEMBER, "reported", edit);
        eventually("the agent has seen the edit", || passes(fleet) > before);
    }
    fleet.control("start", "hub");
    order(fleet, "repaired", "2");
    order(fleet, "repaired", "3");
    eventually("the hub misses the heartbeats", || {
        healthy(fleet, "status") != "True"
    });
    let works =
        "/apis/placement.kubernetes-fleet.io/v1beta1/namespaces/fleet-member-member-1/works";
    let watch = format!("get --raw {works}?watch=true&timeoutSeconds=1&resourceVersion={version}");
    let answer = fleet.kubectl("hub", &watch);
    assert!(answer.contains("too old resource version"), "{answer}");
    drift_is_repaired(fleet, "repaired", "1");
    assert_eq!(copies(fleet), stored);

    let before = requests(fleet);
    let outage = before.clone().since(&start);
    println!("during the outage: {outage:#?}");
    assert_eq!(
        outage.count("works/status"),
        0,
        "reports wait for the watch"
    );
    link.restore();
    eventually("the hub and the cluster have caught up", || {
        let drifts = "{.status.placementStatuses[0].driftedPlacements}";
        runs(fleet, "repaired", "3")
            && fleet
                .get("hub", "crp reported", drifts)
                .contains("last-edit")
            && healthy(fleet, "status") == "True"
    });
    rest(fleet);
    let after = requests(fleet).since(&before);
    assert_eq!(
        after.count("hub works/status"),
        2,
        "one per Work: {after:#?}"
    );
    let applies = after.count(&format!("member {WRITE} configmaps"));
    assert_eq!(applies, 1, "version 2 is skipped: {after:#?}");
    delete(fleet, "repaired");
    delete(fleet, "reported");
}

/// The agent keeps its copies in Secrets.
pub(super) fn webhook_for_secrets_that_is_down_blocks_no_delivery(Fixture { fleet, .. }: &Fixture) {
    place(fleet, "hooked", "Always");
    let (server, url) = Link::to(&fleet.kubeconfig(MEMBER));
    server.cut();
    let webhook = format!(
        "{{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {{name: down}},
          webhooks: [{{name: secrets.example.com, clientConfig: {{url: '{url}'}}, sideEffects: None,
            admissionReviewVersions: [v1], failurePolicy: Fail,
            rules: [{{apiGroups: [''], apiVersions: [v1], operations: ['*'], resources: [secrets]}}]}}]}}"
    );
    fleet.apply(MEMBER, &webhook);
    eventually("the webhook is in force", || {
        let answer = fleet.try_kubectl(MEMBER, "create secret generic s --dry-run=server", None);
        answer.is_err_and(|error| error.contains("failed calling webhook"))
    });
    set(fleet, "hub", "hooked", "2");
    eventually("the change arrives", || runs(fleet, "hooked", "2"));
    drift_is_repaired(fleet, "hooked", "2");
    delete(fleet, "hooked");
    fleet.kubectl(MEMBER, "delete validatingwebhookconfiguration down");
    fleet.start_agent(MEMBER);
    eventually("the outdated copy is deleted", || copies(fleet).is_empty());
}

fn uid(fleet: &Fleet, name: &str) -> String {
    fleet.get(MEMBER, &format!("cm c -n {name}"), "{.metadata.uid}")
}

pub(super) fn one_agent_leads_after_an_outage_that_outlasts_the_lease(
    Fixture { fleet, .. }: &Fixture,
) {
    place(fleet, "elected", "Always");
    let before = uid(fleet, "elected");
    let agents = elect(fleet, &[], [&[], &[]]);
    fleet.control("stop", MEMBER);
    order(fleet, "elected", "2");
    eventually("the Lease has expired", || {
        Requests::of(&agents[1]).count("get leases error|503") > 6
    });
    assert!(!agents[1].leads());
    fleet.control("start", MEMBER);
    let leaders = || agents.iter().filter(|agent| agent.leads()).count();
    eventually("one agent leads, and has delivered the change", || {
        leaders() == 1 && runs(fleet, "elected", "2") && healthy(fleet, "status") == "True"
    });
    drift_is_repaired(fleet, "elected", "2");
    assert_eq!(uid(fleet, "elected"), before);
    delete(fleet, "elected");
    drop(agents);
    fleet.start_agent(MEMBER);
}

pub(super) fn leader_stays_through_a_restart_of_the_member(Fixture { fleet, .. }: &Fixture) {
    place(fleet, "resumed", "Always");
    place(fleet, "ended", "Always");
    let before = uid(fleet, "resumed");
    let patient = [
        "--leader-lease-duration=300s",
        "--leader-renew-deadline=240s",
    ];
    let [leader, standby] = elect(fleet, &patient, [&[], &[]]);
    drift_is_repaired(fleet, "resumed", "1");
    fleet.control("stop", MEMBER);
    order(fleet, "resumed", "2");
    fleet.kubectl("hub", "delete crp ended --wait=false");
    eventually("the cluster is unhealthy", || {
        healthy(fleet, "status") == "False"
    });
    fleet.control("start", MEMBER);
    eventually("the change and the deletion are done", || {
        runs(fleet, "resumed", "2")
            && fleet.get("hub", "crp ended", "{.kind}").is_empty()
            && value(fleet, "ended").is_empty()
            && healthy(fleet, "status") == "True"
    });
    drift_is_repaired(fleet, "resumed", "2");
    assert_eq!(uid(fleet, "resumed"), before);
    assert!(leader.leads());
    assert_eq!(Requests::of(&standby).count(WRITE), 0);
    delete(fleet, "resumed");
    drop((leader, standby));
    fleet.start_agent(MEMBER);
}
