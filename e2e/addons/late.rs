//! An Addon that times out, and becomes ready later.

use windlass_tests::charts::Chart;
use windlass_tests::eventually;

use super::bed::{Bed, MEMBERS, addon};

/// The Pods need a node label that doesn't exist yet.
const TEMPLATE: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: late}
spec:
  selector: {matchLabels: {app: late}}
  template:
    metadata: {labels: {app: late}}
    spec:
      nodeSelector: {for: late}
      containers: [{name: a, image: example/late}]
";

pub(super) fn publish(bed: &Bed) {
    bed.pack(&Chart::new("late", "1.0.0").file("templates/a.yaml", TEMPLATE));
}

pub(super) fn addon_reports_a_timeout_and_still_becomes_ready(bed: &Bed) {
    let refused = bed
        .fleet
        .try_kubectl("hub", "apply --server-side -f -", Some(&late("0s")))
        .unwrap_err();
    assert!(
        refused.contains("timeout must be a duration from 1s"),
        "{refused}"
    );

    bed.apply(&late("3s"));
    bed.says(
        "late",
        "Timeout",
        "Not ready within 3s (spec.timeout): PlacementProgressing",
    );
    assert!(bed.is_stalled("late"));
    assert_eq!(bed.condition("late", "Stalled", "reason"), "Timeout");
    let since = bed.status("late", "processingSince");
    assert!(!since.is_empty());
    let digest = bed.status("late", "processingDigest");
    let shown = status(bed, &["addon/late", "-o", "wide"]);
    for expected in [
        "Addon late: Failed; Ready=False (Timeout) for ",
        &since,
        &digest,
        " ago\n",
    ] {
        assert!(shown.contains(expected), "{expected}: {shown}");
    }
    let listed = status(bed, &["addons", "-o", "wide"]);
    let row = listed.lines().find(|line| line.starts_with("late "));
    assert!(row.is_some_and(|row| row.contains("Timeout")), "{listed}");
    let notes = || {
        let path = "{range .items[?(@.regarding.name==\"late\")]}{.reason} {.note}{\"\\n\"}{end}";
        bed.get("events.events.k8s.io -A", path)
    };
    eventually("an event says so", || {
        notes().contains("Timeout Not ready within 3s")
    });

    // A longer timeout doesn't change the desired state, so the clock keeps running.
    bed.apply(&late("1h"));
    bed.says("late", "PlacementProgressing", "addon-late");
    assert!(!bed.is_stalled("late"));
    assert_eq!(bed.status("late", "processingSince"), since);
    let shown = status(bed, &["addon", "late", "-o", "wide"]);
    assert!(
        shown.contains("times out:") && shown.contains(", in "),
        "{shown}"
    );
    bed.apply(&late("3s"));
    bed.says("late", "Timeout", "PlacementProgressing");

    for member in MEMBERS {
        bed.fleet.kubectl(member, "label nodes --all for=late");
    }
    bed.ready("late");
    assert_eq!(bed.status("late", "processingSince"), "", "ready clears it");
    assert_eq!(bed.status("late", "processingDigest"), digest);

    for member in MEMBERS {
        bed.fleet.kubectl(member, "label nodes --all for-");
        bed.fleet.kubectl(
            member,
            "delete pods -n late --all --wait=false --grace-period=0 --force",
        );
    }
    bed.says("late", "Timeout", "Not ready within 3s");
    let again = bed.status("late", "processingSince");
    assert!(
        again > since,
        "the clock starts anew: {again}, before {since}"
    );
    bed.delete("late");
}

fn late(timeout: &str) -> String {
    addon("late", "late", "1.0.0", &format!("  timeout: {timeout}"))
}

fn status(bed: &Bed, args: &[&str]) -> String {
    let kubeconfig = bed.fleet.kubeconfig("hub");
    let kubeconfig = ["--kubeconfig", &kubeconfig.to_string_lossy()];
    bed.fleet
        .windlass(&[&["status"], args, &kubeconfig].concat())
        .unwrap()
}
