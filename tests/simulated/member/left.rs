//! Fields that the hub leaves to the cluster.

use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, condition, eventually};

use super::{MEMBER, config, data, namespace};

const SCALED: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: NAME, namespace: scaled}
spec:
  replicas: 2
  selector: {matchLabels: {app: NAME}}
  template: {metadata: {labels: {app: NAME}}, spec: {containers: [{name: c, image: 'i:1'}]}}
";
const AUTOSCALER: &str = "
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: NAME, namespace: scaled}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: NAME}
  minReplicas: 2
  maxReplicas: 9
";

const WITHOUT_REPLICAS: &str = "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourceOverride
metadata: {name: free, namespace: scaled}
spec:
  placement: {name: scaled}
  resourceSelectors: [{group: apps, version: v1, kind: Deployment, name: there}]
  policy:
    overrideRules:
    - clusterSelector: {clusterSelectorTerms: []}
      jsonPatchOverrides:
      - {op: remove, path: /spec/replicas}
      - {op: replace, path: /spec/template/spec/containers/0/image, value: 'i:3'}
";

fn placement(strategy: &str) -> String {
    Placement::new("scaled").strategy(strategy).yaml()
}

fn deployment(fleet: &Fleet, name: &str, path: &str) -> String {
    fleet.get(MEMBER, &format!("deploy {name} -n scaled"), path)
}

pub(super) fn replica_counts_set_by_autoscalers_are_kept(fleet: &Fleet) {
    // The first Deployment has a placed autoscaler, the second has one only on the member, and the third has none.
    let all = ["placed", "there", "none"];
    fleet.apply("hub", &namespace("scaled"));
    fleet.apply("hub", &AUTOSCALER.replace("NAME", "placed"));
    for name in all {
        fleet.apply("hub", &SCALED.replace("NAME", name));
    }
    fleet.apply("hub", &placement(""));
    for name in all {
        eventually("it is created with the hub's number", || {
            deployment(fleet, name, "{.spec.replicas}") == "2"
        });
    }
    fleet.apply(MEMBER, &AUTOSCALER.replace("NAME", "there"));
    for name in all {
        let patch = "--type=merge -p {\"spec\":{\"replicas\":5}}";
        fleet.kubectl(MEMBER, &format!("patch deploy {name} -n scaled {patch}"));
    }
    eventually("without an autoscaler, the hub's number comes back", || {
        deployment(fleet, "none", "{.spec.replicas}") == "2"
    });
    for name in all {
        fleet.apply("hub", &SCALED.replace("NAME", name).replace("i:1", "i:2"));
    }
    let expected = [("placed", "i:2 5"), ("there", "i:2 5"), ("none", "i:2 2")];
    for (name, expected) in expected {
        let path = "{.spec.template.spec.containers[0].image} {.spec.replicas}";
        eventually(&format!("{name} has {expected}"), || {
            deployment(fleet, name, path) == expected
        });
    }
    assert_ne!(condition(fleet, "scaled", "Applied", "status"), "False");
    // Users often remove `replicas` to leave it to the autoscaler.
    fleet.apply("hub", WITHOUT_REPLICAS);
    eventually("the number is nobody's but the autoscaler's", || {
        let path = "{.spec.template.spec.containers[0].image} {.spec.replicas}";
        deployment(fleet, "there", path) == "i:3 5"
    });
    fleet.kubectl("hub", "delete resourceoverride free -n scaled");
}

pub(super) fn ignored_fields_keep_the_value_set_on_the_member(fleet: &Fleet) {
    let ignored = "ignoreDifferences: [{kind: ConfigMap, name: c, jsonPointers: [/data/theirs]}]";
    fleet.apply("hub", &config("scaled", "c", "{ours: '1', theirs: '1'}"));
    eventually("it is created with all fields", || {
        data(fleet, "scaled", "c") == r#"{"ours":"1","theirs":"1"}"#
    });
    let edit = |field: &str, value: &str| {
        let patch = format!("{{\"data\":{{\"{field}\":\"{value}\"}}}}");
        fleet.kubectl(
            MEMBER,
            &format!("patch cm c -n scaled --type=merge -p {patch}"),
        );
    };
    fleet.apply("hub", &placement(ignored));
    eventually("the hub has seen that", || {
        edit("theirs", "2");
        edit("ours", "2");
        let mut found = String::new();
        eventually("our field is put back", || {
            found = data(fleet, "scaled", "c");
            found.contains(r#""ours":"1""#)
        });
        found == r#"{"ours":"1","theirs":"2"}"#
    });
    fleet.apply("hub", &config("scaled", "c", "{ours: '3', theirs: '1'}"));
    eventually("a new version changes our field only", || {
        data(fleet, "scaled", "c") == r#"{"ours":"3","theirs":"2"}"#
    });
    fleet.apply("hub", &placement("ignoreDifferences: []"));
    eventually("it is the hub's again", || {
        data(fleet, "scaled", "c") == r#"{"ours":"3","theirs":"1"}"#
    });
    fleet.kubectl(MEMBER, "delete hpa there -n scaled");
    fleet.kubectl("hub", "delete crp scaled --timeout=60s");
}
