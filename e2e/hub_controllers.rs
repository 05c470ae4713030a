//! The hub cluster runs all standard controllers, as in production. The objects that they create are not placed.

use std::time::Duration;

use windlass_tests::{Fleet, Group, condition, eventually, scenarios, within};

const MEMBER: &str = "member-1";
const APP: &str = "
apiVersion: v1
kind: Namespace
metadata: {name: own, finalizers: [example.com/hub]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: own, finalizers: [example.com/hub]}
data: {a: '1'}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: nightly, namespace: own}
spec:
  schedule: '* * * * *'
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: own}
spec:
  serviceName: db
  replicas: 1
  selector: {matchLabels: {app: db}}
  template: {metadata: {labels: {app: db}}, spec: {containers: [{name: c, image: i}]}}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: ci, namespace: own}
---
apiVersion: v1
kind: Secret
metadata: {name: ci-token, namespace: own, annotations: {kubernetes.io/service-account.name: ci}}
type: kubernetes.io/service-account-token
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: own}
spec: {selector: {app: web}, ports: [{port: 80}]}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {name: own}
spec:
  resourceSelectors: [{group: '', version: v1, kind: Namespace, name: own}]
";

pub(crate) fn tests() -> Vec<Group> {
    vec![
        scenarios! { set_up;
            objects_created_by_controllers_on_the_hub_are_not_placed,
            unusual_characters_reach_the_member_unchanged,
            namespace_with_a_pvc_created_on_the_member_is_kept after [
                objects_created_by_controllers_on_the_hub_are_not_placed,
            ],
        }
        .build(),
    ]
}

fn set_up() -> Fleet {
    let mut fleet = Fleet::with_hub_controllers("hub-controllers", 1);
    let crds = fleet.windlass(&["crds"]).unwrap();
    fleet.apply("hub", &crds);
    fleet.kubectl("hub", "wait --for=condition=Established crd --all");
    fleet.start_hub();
    fleet.join(MEMBER);
    fleet.apply("hub", APP);
    fleet
}

fn objects_created_by_controllers_on_the_hub_are_not_placed(fleet: &Fleet) {
    let get =
        |cluster: &str, what: &str, path: &str| fleet.get(cluster, &format!("{what} -n own"), path);
    let names = "{.items[*].metadata.name}";
    eventually("the hub has a claim of its own", || {
        get("hub", "pvc", names) == "data-db-0"
    });
    // The CronJob runs once a minute.
    within(
        Duration::from_secs(180),
        "the hub has a Job of its own",
        || !get("hub", "jobs", names).is_empty(),
    );
    eventually("the app is applied", || {
        condition(fleet, "own", "Applied", "status") == "True"
    });
    // Wait until the hub is idle.
    drop(fleet.settled(|_| true));

    let placed = |kind: &str| {
        get(
            MEMBER,
            &format!("{kind} -l windlass.dev/placed=true"),
            names,
        )
    };
    for (kind, expected) in [
        ("pvc", ""),
        ("jobs", ""),
        ("cronjobs", "nightly"),
        ("statefulsets", "db"),
        ("configmaps", "settings"),
        ("secrets", "ci-token"),
        ("services", "web"),
    ] {
        assert_eq!(placed(kind), expected, "{kind}");
    }
    let finalizers = "{.metadata.finalizers}";
    assert_eq!(get(MEMBER, "cm settings", finalizers), "");
    let token = |cluster: &str| get(cluster, "secret ci-token", "{.data.token}");
    eventually("each cluster has a token of its own", || {
        !token(MEMBER).is_empty() && !token("hub").is_empty() && token(MEMBER) != token("hub")
    });
}

/// Uses control characters and other unusual code points, in a pseudo-random order that is the same in each run.
fn unusual_characters_reach_the_member_unchanged(fleet: &Fleet) {
    let codes = (0..0x300)
        .chain(0x2000..0x2100)
        .chain([0xfeff, 0xfffd, 0xfffe, 0xffff, 0x1f6a2]);
    let all: Vec<char> = codes.filter_map(char::from_u32).collect();
    let mut seed = 1_u32;
    let mut data = serde_json::Map::new();
    for number in 0..64 {
        let text: String = (0..128)
            .map(|_| {
                seed = seed.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
                all[(seed >> 8) as usize % all.len()]
            })
            .collect();
        data.insert(format!("t{number}"), text.into());
    }
    let object = serde_json::json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "text", "namespace": "own"}, "data": data});
    let object: String = object
        .to_string()
        .encode_utf16()
        .map(|unit| match u8::try_from(unit) {
            Ok(byte) if byte.is_ascii() && byte != 0x7f => char::from(byte).to_string(),
            _ => format!("\\u{unit:04x}"),
        })
        .collect();
    fleet
        .try_kubectl("hub", "create -f -", Some(&object))
        .unwrap();
    let data = |cluster: &str| fleet.get(cluster, "cm text -n own", "{.data}");
    eventually("all of it is on the member", || data(MEMBER) == data("hub"));
}

/// The PVC holds the member's own data.
fn namespace_with_a_pvc_created_on_the_member_is_kept(fleet: &Fleet) {
    fleet.apply(
        MEMBER,
        "{apiVersion: v1, kind: PersistentVolume, metadata: {name: own},
          spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /data}}}",
    );
    eventually("the claim is bound", || {
        fleet.get(MEMBER, "pvc data-db-0 -n own", "{.status.phase}") == "Bound"
    });
    fleet.kubectl("hub", "delete crp own --timeout=60s");
    let path = "{.metadata.name}{.metadata.deletionTimestamp}";
    assert_eq!(fleet.get(MEMBER, "pvc data-db-0 -n own", path), "data-db-0");
    assert_eq!(fleet.get(MEMBER, "ns own", path), "own");
}
