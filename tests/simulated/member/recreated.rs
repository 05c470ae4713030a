//! Objects that are edited, or deleted and recreated, on the hub.

use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, condition, eventually, root};

use super::{MEMBER, config, is_available, namespace, placement};

/// Each of these kinds has an immutable field.
fn fixed(variant: &str) -> String {
    let (service, role, type_) = match variant {
        "old" => ("db", "view", "Opaque"),
        _ => ("db2", "edit", "example.com/other"),
    };
    format!(
        "
apiVersion: apps/v1
kind: StatefulSet
metadata: {{name: db, namespace: anew}}
spec:
  serviceName: {service}
  replicas: 1
  selector: {{matchLabels: {{app: db}}}}
  template: {{metadata: {{labels: {{app: db}}}}, spec: {{containers: [{{name: db, image: i}}]}}}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{name: rb, namespace: anew}}
roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {role}}}
subjects: [{{kind: User, name: jane, apiGroup: rbac.authorization.k8s.io}}]
---
apiVersion: v1
kind: Secret
metadata: {{name: s, namespace: anew}}
type: {type_}
"
    )
}

pub(super) fn recreated_object_is_replaced_if_immutable_fields_differ(fleet: &mut Fleet) {
    fleet.apply("hub", &namespace("anew"));
    fleet.apply("hub", &fixed("old"));
    fleet.apply("hub", &config("anew", "same", "{a: '1'}"));
    fleet.apply("hub", &placement("anew", ""));
    eventually("it is placed", || is_available(fleet, "anew"));
    let uid = |what: &str| fleet.get(MEMBER, &format!("{what} -n anew"), "{.metadata.uid}");
    let (same, set) = (uid("cm same"), uid("sts db"));

    // The hub sees only the end state.
    fleet.kill_hub();
    for what in ["sts db", "rolebinding rb", "secret s", "cm same"] {
        fleet.kubectl("hub", &format!("delete {what} -n anew"));
    }
    fleet.apply("hub", &fixed("new"));
    fleet.apply("hub", &config("anew", "same", "{a: '2'}"));
    fleet.start_hub();
    let get = |what: &str, path: &str| fleet.get(MEMBER, &format!("{what} -n anew"), path);
    for (what, path, expected) in [
        ("sts db", "{.spec.serviceName}", "db2"),
        ("rolebinding rb", "{.roleRef.name}", "edit"),
        ("secret s", "{.type}", "example.com/other"),
        ("cm same", "{.data.a}", "2"),
    ] {
        eventually(&format!("{what} has {expected}"), || {
            get(what, path) == expected
        });
    }
    eventually("that is said", || is_available(fleet, "anew"));
    let uid = |what: &str| get(what, "{.metadata.uid}");
    assert_eq!(uid("cm same"), same, "what can be changed stays");
    assert_ne!(uid("sts db"), set);
    fleet.kubectl("hub", "delete crp anew --timeout=60s");
}

const COUNTERS: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: counters.example.com}
spec:
  group: example.com
  names: {kind: Counter, plural: counters}
  scope: Namespaced
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec: {type: object, properties: {size: {type: integer}}}
          status: {type: object, properties: {observedGeneration: {type: integer}}}
";
const MIRRORED: &str = "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {name: counted}
spec:
  resourceSelectors:
  - {group: '', version: v1, kind: Namespace, name: counted}
  - {group: apiextensions.k8s.io, version: v1, kind: CustomResourceDefinition, name: counters.example.com}
  policy: {placementType: PickFixed, clusterNames: [member-1]}
  strategy: {reportBackStrategy: {type: Mirror, destination: OriginalResource}}
";

fn counter(size: u32) -> String {
    format!(
        "{{apiVersion: example.com/v1, kind: Counter, metadata: {{name: c, namespace: counted}}, spec: {{size: {size}}}}}"
    )
}

/// Sets `observedGeneration`, as a controller on the member would.
fn observe(fleet: &Fleet) {
    let generation = fleet.get(MEMBER, "counters c -n counted", "{.metadata.generation}");
    if !generation.is_empty() {
        let patch = format!("{{\"status\":{{\"observedGeneration\":{generation}}}}}");
        let status = "patch counters c -n counted --subresource=status --type=merge -p";
        fleet.kubectl(MEMBER, &format!("{status} {patch}"));
    }
}

/// Tools such as `kubectl rollout status` compare `observedGeneration` with the generation of the hub's object.
pub(super) fn mirrored_status_uses_the_generation_of_the_hub_object(fleet: &mut Fleet) {
    let rights = root().join("deploy/report-back/rights.yaml");
    fleet.kubectl("hub", &format!("apply -f {}", rights.display()));
    fleet.apply("hub", &namespace("counted"));
    fleet.apply("hub", COUNTERS);
    let established = "wait --for=condition=Established crd/counters.example.com --timeout=30s";
    fleet.kubectl("hub", established);
    for size in [1, 2, 3] {
        fleet.apply("hub", &counter(size));
    }
    fleet.apply("hub", MIRRORED);
    let observed = |fleet: &Fleet, generation: &str| {
        eventually(&format!("generation {generation} is observed"), || {
            observe(fleet);
            let path = "{.metadata.generation} {.status.observedGeneration}";
            let found = fleet.get("hub", "counters c -n counted", path);
            found == format!("{generation} {generation}")
        });
    };
    observed(fleet, "3");
    // The member may never see these two edits.
    for size in [4, 3] {
        fleet.apply("hub", &counter(size));
    }
    observed(fleet, "5");
    // Right after a restart, the hub hasn't read the selected objects yet.
    let version = |fleet: &Fleet| {
        let path = "{.metadata.resourceVersion}";
        fleet.get("hub", "counters c -n counted", path)
    };
    let before = version(fleet);
    fleet.kill_hub();
    fleet.start_hub();
    fleet.apply("hub", &config("counted", "later", "{a: '1'}"));
    eventually("the next version is placed", || {
        let indexes =
            "{.status.observedResourceIndex} {.status.placementStatuses[0].observedResourceIndex}";
        let indexes = fleet.get("hub", "crp counted", indexes);
        let (latest, there) = indexes.split_once(' ').unwrap_or_default();
        fleet.get(MEMBER, "cm later -n counted", "{.data.a}") == "1"
            && latest == there
            && condition(fleet, "counted", "StatusReportedBack", "status") == "True"
    });
    assert_eq!(version(fleet), before, "a restart writes no status");
    fleet.kubectl("hub", "delete crp counted --timeout=60s");
}

/// The new object differs in an immutable field, and the one on the member may hold data.
pub(super) fn protected_placement_does_not_replace_objects(fleet: &Fleet) {
    let secret = |type_: &str| {
        format!(
            "apiVersion: v1\nkind: Secret\nmetadata: {{name: s, namespace: guarded}}\ntype: {type_}\n"
        )
    };
    fleet.apply("hub", &namespace("guarded"));
    fleet.apply("hub", &secret("Opaque"));
    fleet.apply("hub", &placement("guarded", ""));
    eventually("it is placed", || is_available(fleet, "guarded"));
    let uid = || fleet.get(MEMBER, "secret s -n guarded", "{.metadata.uid}");
    let before = uid();
    fleet.kubectl(
        "hub",
        "annotate crp guarded windlass.dev/deletion-protection=true",
    );
    fleet.kubectl("hub", "delete secret s -n guarded");
    fleet.apply("hub", &secret("example.com/other"));
    let failed = "{.status.placementStatuses[0].failedPlacements[0].condition.message}";
    eventually("the placement says what is wrong", || {
        fleet
            .get("hub", "crp guarded", failed)
            .contains("immutable")
    });
    assert_eq!(uid(), before);
    fleet.kubectl(
        "hub",
        "annotate crp guarded windlass.dev/deletion-protection-",
    );
    fleet.kubectl("hub", "delete crp guarded --timeout=60s");
}

const BUCKETS: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: buckets.example.com}
spec:
  group: example.com
  names: {kind: Bucket, plural: buckets}
  scope: Namespaced
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            properties:
              region:
                type: string
                x-kubernetes-validations: [{rule: self == oldSelf, message: is immutable}]
";

/// A finalizer may delete data outside the cluster. The object's own annotation overrules that of the placement.
pub(super) fn allow_recreate_on_a_placement_spares_resources_with_finalizers(fleet: &Fleet) {
    // The name, the object's own annotation, whether it has a finalizer, and whether it is deleted.
    let rows = [
        ("plain", None, false, true),
        ("exempt", Some(false), false, false),
        ("finalized", None, true, false),
        ("allowed", Some(true), true, true),
    ];
    let envelope = |region: &str| {
        let buckets = rows.map(|(name, own, ..)| {
            let own = own.map_or(String::new(), |it| {
                format!("windlass.dev/allow-recreate: '{it}'")
            });
            format!(
                "{name}: {{apiVersion: example.com/v1, kind: Bucket, spec: {{region: {region}}},
                  metadata: {{name: {name}, namespace: buckets, annotations: {{{own}}}}}}}"
            )
        });
        format!(
            "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceEnvelope,
              metadata: {{name: all, namespace: buckets}}, data: {{{}}}}}",
            buckets.join(", ")
        )
    };
    let set_finalizers = |list: &str| {
        for (name, ..) in rows.iter().filter(|row| row.2) {
            let patch = format!(r#"{{"metadata":{{"finalizers":[{list}]}}}}"#);
            fleet.kubectl(
                MEMBER,
                &format!("patch buckets {name} -n buckets --type=merge -p {patch}"),
            );
        }
    };
    let identities = || {
        let path = "{.metadata.uid}{.metadata.deletionTimestamp}";
        rows.map(|(name, ..)| fleet.get(MEMBER, &format!("buckets {name} -n buckets"), path))
    };
    fleet.apply(MEMBER, BUCKETS);
    fleet.apply("hub", &namespace("buckets"));
    fleet.apply("hub", &envelope("east"));
    let allows = Placement::new("buckets").annotations("windlass.dev/allow-recreate: 'true'");
    fleet.apply("hub", &allows.yaml());
    eventually("it is placed", || is_available(fleet, "buckets"));
    set_finalizers(r#""example.com/delete-the-data""#);
    let before = identities();
    fleet.apply("hub", &envelope("west"));
    eventually("the others are refused", || {
        let failed = "{.status.placementStatuses[0].failedPlacements[*].condition.message}";
        let messages = fleet.get("hub", "crp buckets", failed);
        messages.matches("doesn't cover").count() == 2
    });
    drop(fleet.settled(|_| true));
    for ((row, before), after) in rows.iter().zip(before).zip(identities()) {
        assert_eq!(before != after, row.3, "{}", row.0);
    }
    set_finalizers("");
    fleet.kubectl("hub", "delete crp buckets --timeout=60s");
}
