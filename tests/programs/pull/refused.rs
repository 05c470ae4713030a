//! Overrides and objects that the hub rejects, also while a cluster changes its mode.

use windlass_tests::{Fleet, condition, eventually};

/// An override that can't be applied.
const REFUSED: &str = r"
apiVersion: placement.kubernetes-fleet.io/v1
kind: ClusterResourceOverride
metadata: {name: refused}
spec:
  placement: {name: web}
  clusterResourceSelectors: [{group: '', version: v1, kind: Namespace, name: web}]
  policy:
    overrideRules:
    - clusterSelector: {clusterSelectorTerms: []}
      jsonPatchOverrides: [{op: replace, path: /metadata/labels/none, value: x}]
";

/// The old mode keeps delivering, because nothing would maintain the running objects after the migration.
pub(super) fn migration_waits_for_a_failing_override(fleet: &Fleet, to: &str) {
    let said = || {
        let path = "{.status.conditions[?(@.type==\"Migrating\")].message}";
        fleet.get("hub", "cluster member-1", path)
    };
    let mode = "{.metadata.annotations.windlass\\.dev/delivery}";
    let before = fleet.get("hub", "cluster member-1", mode);
    fleet.apply("hub", REFUSED);
    eventually("the override is refused", || {
        condition(fleet, "web", "Overridden", "status") == "False"
    });
    let annotate = "annotate cluster member-1 windlass.dev/migrate-to";
    fleet.kubectl("hub", &format!("{annotate}={to}"));
    eventually("what it waits for is named", || {
        let said = said();
        ["hub keeps delivering", "agent keeps delivering"]
            .iter()
            .any(|words| said.contains(words))
            && said.contains("/metadata/labels/none")
            && said.contains("remove web from the cluster")
    });
    assert_eq!(fleet.get("hub", "cluster member-1", mode), before);
    fleet.kubectl("hub", &format!("{annotate}-"));
    fleet.kubectl("hub", "delete clusterresourceoverride refused");
    eventually("nothing is refused any more", || {
        said().is_empty() && condition(fleet, "web", "Available", "status") == "True"
    });
}

const PACKED: &str = r"
apiVersion: v1
kind: Namespace
metadata: {name: packed}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourceEnvelope
metadata: {name: e, namespace: packed}
data:
  good: {apiVersion: v1, kind: ConfigMap, metadata: {name: good, namespace: packed}, data: {a: '1'}}
  published: {apiVersion: v1, kind: ConfigMap, metadata: {name: kube-root-ca.crt, namespace: packed}}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {name: packed}
spec:
  resourceSelectors: [{group: '', version: v1, kind: Namespace, name: packed}]
  policy: {placementType: PickFixed, clusterNames: [agent-00, member-1]}
";

/// The rest of the envelope is placed.
pub(super) fn unplaceable_object_in_an_envelope_is_listed_as_failed(fleet: &Fleet) {
    fleet.apply("hub", PACKED);
    for cluster in ["agent-00", "member-1"] {
        let path = format!(
            "{{range .status.placementStatuses[?(@.clusterName==\"{cluster}\")].failedPlacements[*]}}{{.name}} {{.condition.type}} {{.condition.reason}}{{end}}"
        );
        eventually(&format!("{cluster} lists the object"), || {
            let listed = fleet.get("hub", "crp packed", &path);
            listed == "kube-root-ca.crt Applied ManifestApplyFailed"
        });
    }
    eventually("the cluster has the other one", || {
        fleet.get("member-1", "cm good -n packed", "{.data.a}") == "1"
    });
    let works = "works -n fleet-member-agent-00 -l kubernetes-fleet.io/parent-CRP=packed";
    let names = "{.items[*].spec.workload.manifests[*].metadata.name}";
    let given = fleet.get("hub", works, names);
    assert!(
        given.contains("good") && !given.contains("root-ca"),
        "{given}"
    );
    fleet.kubectl("hub", "delete crp packed --timeout=60s");
}
