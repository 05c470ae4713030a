//! The apply engine on a member: changes by others to placed objects, and objects that are hard to apply.

mod left;
mod recreated;
mod takeover;
mod unwanted;

use windlass_tests::manifests::{Placement, namespace};
use windlass_tests::{Fleet, Group, condition, eventually, fleets, is_available, scenarios};

const MEMBER: &str = "member-1";

fn placement(name: &str, strategy: &str) -> String {
    let strategy = format!("type: RollingUpdate, applyStrategy: {{{strategy}}}");
    Placement::new(name).strategy(&strategy).yaml()
}

fn config(namespace: &str, name: &str, data: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, namespace: {namespace}}}, data: {data}}}"
    )
}

fn failure(fleet: &Fleet, placement: &str) -> String {
    let path = "{.status.placementStatuses[*].failedPlacements}";
    fleet.get("hub", &format!("crp {placement}"), path)
}

fn data(fleet: &Fleet, namespace: &str, name: &str) -> String {
    fleet.get(MEMBER, &format!("cm {name} -n {namespace}"), "{.data}")
}

fn on_member(line: &str) -> bool {
    line.contains(&format!("\"{MEMBER}\""))
}

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        common_builtin_kinds_are_applied,
        crd_and_its_resources_are_placed_together,
        field_from_a_new_crd_version_reaches_the_member,
        list_with_duplicate_keys_is_applied_and_updated,
        hub_restart_writes_nothing_to_the_member after [
            common_builtin_kinds_are_applied,
            crd_and_its_resources_are_placed_together,
            list_with_duplicate_keys_is_applied_and_updated,
        ],
        takeover::apply_without_a_read_creates_only_a_new_namespace,
        takeover::when_to_take_over_controls_adoption,
        takeover::adopted_object_loses_fields_removed_from_its_manifest,
        takeover::stale_fields_of_the_kubefleet_agent_are_removed,
        recreated::recreated_object_is_replaced_if_immutable_fields_differ,
        recreated::protected_placement_does_not_replace_objects,
        recreated::allow_recreate_on_a_placement_spares_resources_with_finalizers,
        recreated::mirrored_status_uses_the_generation_of_the_hub_object,
        left::replica_counts_set_by_autoscalers_are_kept,
        left::ignored_fields_keep_the_value_set_on_the_member after [replica_counts_set_by_autoscalers_are_kept],
        unwanted::object_with_another_owner_is_kept_and_reported,
        removed_label_and_owner_reference_are_restored after [stale_fields_of_the_kubefleet_agent_are_removed],
        reverts_of_repeated_edits_are_rate_limited after [stale_fields_of_the_kubefleet_agent_are_removed],
        apply_conflicts_are_reported_until_forced,
        deleted_applied_work_is_recreated after [apply_conflicts_are_reported_until_forced],
        deleted_placements_leave_no_applied_work after [
            common_builtin_kinds_are_applied,
            crd_and_its_resources_are_placed_together,
            list_with_duplicate_keys_is_applied_and_updated,
            stale_fields_of_the_kubefleet_agent_are_removed,
            ignored_fields_keep_the_value_set_on_the_member,
            deleted_applied_work_is_recreated,
        ],
        only_the_second_of_two_equal_placements_reports_a_conflict,
        object_without_its_owner_reference_is_still_deleted,
        applied_work_of_another_member_name_is_left_alone,
        unwanted::created_and_adopted_objects_stay_distinct_after_a_rejoin,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let mut fleet = fleets::in_virtual_time::with_crds("member", 1);
    fleet.apply("hub", CRD);
    fleet.kubectl("hub", "wait --for=condition=Established crd --all");
    fleet.start_hub();
    fleets::join(&fleet, &[MEMBER]);
    fleet
}

fn common_builtin_kinds_are_applied(fleet: &Fleet) {
    fleet.apply("hub", &namespace("kinds"));
    fleet.apply("hub", KINDS);
    fleet.apply("hub", &placement("kinds", ""));
    eventually("every kind is applied", || {
        condition(fleet, "kinds", "Applied", "status") == "True"
    });
}

fn crd_and_its_resources_are_placed_together(fleet: &Fleet) {
    fleet.apply("hub", &namespace("custom"));
    fleet.apply("hub", "{apiVersion: example.com/v1, kind: Thing, metadata: {name: t, namespace: custom}, spec: {size: 3, cpu: 1000m}}");
    let both = placement("custom", "").replace(
        "name: custom}]",
        "name: custom}, {group: apiextensions.k8s.io, version: v1, kind: CustomResourceDefinition, name: things.example.com}]",
    );
    fleet.apply("hub", &both);
    eventually("the resource is there", || {
        fleet.get(MEMBER, "things t -n custom", "{.spec.size}") == "3"
    });
    eventually("the placement says so", || is_available(fleet, "custom"));
}

/// The resource uses a field that only the new version has, as after the upgrade of an operator.
fn field_from_a_new_crd_version_reaches_the_member(fleet: &Fleet) {
    let crd = |versions: &str| {
        format!(
            "{{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {{name: gadgets.example.com}},
              spec: {{group: example.com, names: {{kind: Gadget, plural: gadgets}}, scope: Namespaced, versions: [{versions}]}}}}"
        )
    };
    let version = |name: &str, is_stored: bool, fields: &str| {
        format!(
            "{{name: {name}, served: true, storage: {is_stored}, schema: {{openAPIV3Schema: {{type: object,
              properties: {{spec: {{type: object, properties: {{{fields}}}}}}}}}}}}}"
        )
    };
    let old = "size: {type: integer}";
    fleet.apply("hub", &crd(&version("v1beta1", true, old)));
    let gadget = "{apiVersion: example.com/v1beta1, kind: Gadget, metadata: {name: g, namespace: newer}, spec: {size: 1}}";
    fleet.apply("hub", &namespace("newer"));
    eventually("the kind is there", || {
        fleet
            .try_kubectl("hub", "apply --server-side -f -", Some(gadget))
            .is_ok()
    });
    let both = placement("newer", "").replace(
        "name: newer}]",
        "name: newer}, {group: apiextensions.k8s.io, version: v1, kind: CustomResourceDefinition, name: gadgets.example.com}]",
    );
    fleet.apply("hub", &both);
    eventually("it is placed", || is_available(fleet, "newer"));
    let new = version("v1", true, "size: {type: integer}, colour: {type: string}");
    let old = version("v1beta1", false, old);
    fleet.apply("hub", &crd(&format!("{new}, {old}")));
    let patch =
        "patch gadgets.v1.example.com g -n newer --type=merge -p {\"spec\":{\"colour\":\"red\"}}";
    eventually("the new version takes the field", || {
        fleet.try_kubectl("hub", patch, None).is_ok()
            && fleet.get("hub", "gadgets.v1.example.com g -n newer", "{.spec.colour}") == "red"
    });
    eventually("the field arrives", || {
        fleet.get(
            MEMBER,
            "gadgets.v1.example.com g -n newer",
            "{.spec.colour}",
        ) == "red"
    });
    eventually("the placement says so", || is_available(fleet, "newer"));
    fleet.kubectl("hub", "delete crp newer --timeout=60s");
}

fn list_with_duplicate_keys_is_applied_and_updated(fleet: &Fleet) {
    fleet.apply("hub", &namespace("dup"));
    let deployment = |value: &str| {
        format!("{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: d, namespace: dup}}, spec: {{replicas: 1,
          selector: {{matchLabels: {{a: b}}}}, template: {{metadata: {{labels: {{a: b}}}},
          spec: {{containers: [{{name: c, image: i, env: [{{name: E, value: '1'}}, {{name: E, value: '{value}'}}]}}]}}}}}}}}")
    };
    fleet
        .try_kubectl("hub", "create -f -", Some(&deployment("2")))
        .unwrap();
    fleet.apply("hub", &placement("dup", ""));
    let env = || {
        fleet.get(
            MEMBER,
            "deploy d -n dup",
            "{.spec.template.spec.containers[0].env[*].value}",
        )
    };
    eventually("both entries are there", || env() == "1 2");
    eventually("the placement says so", || is_available(fleet, "dup"));
    fleet
        .try_kubectl("hub", "replace -f -", Some(&deployment("3")))
        .unwrap();
    eventually("a change is merged", || env() == "1 3");
    eventually("the placement says so", || is_available(fleet, "dup"));
}

fn hub_restart_writes_nothing_to_the_member(fleet: &mut Fleet) {
    eventually("everything is applied", || {
        ["kinds", "custom", "dup"]
            .iter()
            .all(|name| condition(fleet, name, "Applied", "status") == "True")
    });
    assert!(!fleet.settled(on_member).is_empty());
    fleet.kill_hub();
    fleet.restart_agents();
    fleet.start_hub();
    eventually("the hub has looked at the member", || {
        let metrics = fleet.metrics();
        metrics
            .lines()
            .any(|line| line.contains("statefulsets") && line.contains(MEMBER))
    });
    assert_eq!(
        fleet.settled(on_member),
        Vec::<String>::new(),
        "a settled member is left alone after a restart"
    );
}

fn removed_label_and_owner_reference_are_restored(fleet: &Fleet) {
    let owner = || {
        fleet.get(
            MEMBER,
            "cm c -n peer",
            "{.metadata.ownerReferences[*].kind}{.metadata.labels.windlass\\.dev/placed}",
        )
    };
    eventually("it is marked", || owner() == "AppliedWorktrue");
    fleet.kubectl(MEMBER, "label cm c -n peer windlass.dev/placed-");
    eventually("the label is put back", || owner() == "AppliedWorktrue");
    fleet.kubectl(MEMBER, "patch cm c -n peer --type merge -p {\"metadata\":{\"ownerReferences\":null,\"labels\":null}}");
    eventually("the owner is put back", || owner() == "AppliedWorktrue");
    fleet.kubectl(MEMBER, "label cm c -n peer theirs=1");
    drop(fleet.settled(on_member));
    assert_eq!(
        fleet.get(MEMBER, "cm c -n peer", "{.metadata.labels.theirs}"),
        "1",
        "what is theirs stays"
    );
}

/// Another client keeps overwriting our field. The hub doesn't respond to every write.
fn reverts_of_repeated_edits_are_rate_limited(fleet: &Fleet) {
    let applies = || -> u64 {
        let lines = fleet.writes();
        lines
            .iter()
            .filter(|line| on_member(line) && line.contains("\"configmaps\""))
            .filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok())
            .sum()
    };
    let before = applies();
    for n in 0..40 {
        fleet.kubectl(
            MEMBER,
            &format!("patch cm c -n peer --type merge -p {{\"data\":{{\"a\":\"x{n}\"}}}}"),
        );
    }
    eventually("it ends well", || {
        data(fleet, "peer", "c") == r#"{"a":"1"}"# && is_available(fleet, "peer")
    });
    let answers = applies() - before;
    assert!(answers < 30, "40 edits were answered {answers} times");
}

fn apply_conflicts_are_reported_until_forced(fleet: &Fleet) {
    fleet.apply("hub", &namespace("ssa"));
    fleet.apply("hub", &config("ssa", "c", "{a: '1'}"));
    fleet.apply("hub", &placement("ssa", "type: ServerSideApply"));
    eventually("it is applied", || is_available(fleet, "ssa"));
    let theirs = config("ssa", "c", "{a: '2'}");
    fleet
        .try_kubectl(
            MEMBER,
            "apply --server-side --force-conflicts --field-manager=me -f -",
            Some(&theirs),
        )
        .unwrap();
    eventually("the conflict is told", || {
        failure(fleet, "ssa").contains("conflict")
    });
    assert_eq!(data(fleet, "ssa", "c"), r#"{"a":"2"}"#);
    fleet.apply(
        "hub",
        &placement(
            "ssa",
            "type: ServerSideApply, serverSideApplyConfig: {force: true}",
        ),
    );
    eventually("force takes the field", || {
        data(fleet, "ssa", "c") == r#"{"a":"1"}"#
    });
    eventually("that is said", || is_available(fleet, "ssa"));
}

/// A user deletes the AppliedWork on the member, or tries to.
fn deleted_applied_work_is_recreated(fleet: &Fleet) {
    let uid = || fleet.get(MEMBER, "appliedwork ssa-work", "{.metadata.uid}");
    let object = || fleet.get(MEMBER, "cm c -n ssa", "{.metadata.uid}");
    let (before, config) = (uid(), object());
    for (what, next_step) in [
        ("appliedwork ssa-work", "--cascade=orphan"),
        ("appliedworks --all", "--cascade=orphan"),
        (
            "crd appliedworks.placement.kubernetes-fleet.io",
            "windlass leave",
        ),
    ] {
        let refused = fleet.try_kubectl(MEMBER, &format!("delete {what} --wait=false"), None);
        assert!(refused.unwrap_err().contains(next_step), "{what}");
    }
    assert_eq!(uid(), before);
    fleet.kubectl(
        MEMBER,
        "delete appliedwork ssa-work --cascade=orphan --wait=false",
    );
    eventually("another one owns the objects", || {
        let owner = fleet.get(MEMBER, "cm c -n ssa", "{.metadata.ownerReferences[*].uid}");
        !owner.is_empty() && owner == uid() && owner != before
    });
    eventually("everything is in place", || {
        is_available(fleet, "ssa") && failure(fleet, "ssa").is_empty()
    });
    assert_eq!(object(), config, "nothing was made anew");
}

fn deleted_placements_leave_no_applied_work(fleet: &Fleet) {
    fleet.kubectl("hub", "delete crp ssa custom dup kinds peer --timeout=90s");
    eventually("nothing is left", || {
        fleet
            .get(MEMBER, "appliedworks", "{.items[*].metadata.name}")
            .is_empty()
    });
}

/// Two placements have the same content. Only the second one reports the conflict.
fn only_the_second_of_two_equal_placements_reports_a_conflict(fleet: &Fleet) {
    fleet.apply("hub", &namespace("twin"));
    fleet.apply("hub", &config("twin", "c", "{a: '0'}"));
    fleet.apply("hub", &placement("twin", ""));
    eventually("the first is applied", || is_available(fleet, "twin"));
    let other =
        placement("twin", "").replacen("metadata: {name: twin}", "metadata: {name: twin-2}", 1);
    fleet.apply("hub", &other);
    let refused = || failure(fleet, "twin-2").contains("(AppliedWork twin-work)");
    eventually("the other one says who has it", refused);
    for n in 1..=5 {
        fleet.apply("hub", &config("twin", "c", &format!("{{a: '{n}'}}")));
        let observed = |name: &str| {
            fleet.get(
                "hub",
                &format!("crp {name}"),
                "{.status.observedResourceIndex}",
            )
        };
        let mut blamed = String::new();
        eventually("both have seen the change", || {
            blamed += &failure(fleet, "twin");
            data(fleet, "twin", "c") == format!(r#"{{"a":"{n}"}}"#)
                && is_available(fleet, "twin")
                && observed("twin") == observed("twin-2")
                && refused()
        });
        assert_eq!(blamed, "", "change {n}: the owner was refused nothing");
        assert_eq!(condition(fleet, "twin", "Applied", "status"), "True");
    }
    fleet.kubectl("hub", "delete crp twin-2 twin --timeout=90s");
    eventually("both are gone", || {
        fleet.get(MEMBER, "ns twin", "{.metadata.name}").is_empty()
    });
}

fn object_without_its_owner_reference_is_still_deleted(fleet: &mut Fleet) {
    fleet.apply("hub", &namespace("bare"));
    fleet.apply("hub", &config("bare", "c", "{a: '1'}"));
    fleet.apply("hub", &config("bare", "kept", "{a: '1'}"));
    fleet.apply(MEMBER, &namespace("bare"));
    fleet.apply(MEMBER, &config("bare", "kept", "{a: '1'}"));
    fleet.apply(MEMBER, &config("bare", "theirs", "{a: '1'}"));
    fleet.apply("hub", &placement("bare", ""));
    eventually("it is applied", || is_available(fleet, "bare"));
    fleet.kill_hub();
    let bare = "--type merge -p {\"metadata\":{\"ownerReferences\":null}}";
    for name in ["c", "kept"] {
        fleet.kubectl(MEMBER, &format!("patch cm {name} -n bare {bare}"));
    }
    // Delete the binding, too. Otherwise a delivery would restore the owner references first.
    fleet.kubectl("hub", "delete crp bare --wait=false");
    fleet.kubectl(
        "hub",
        "delete clusterresourcebindings -l kubernetes-fleet.io/parent-CRP=bare --wait=false",
    );
    fleet.start_hub();
    eventually("the placement is gone", || {
        fleet.get("hub", "crp bare", "{.metadata.name}").is_empty()
    });
    assert_eq!(
        fleet
            .get(MEMBER, "cm -n bare", "{.items[*].metadata.name}")
            .replace("kube-root-ca.crt ", ""),
        "kept theirs",
        "what was made is gone, what was adopted or is somebody else's stays"
    );
    let marks = "{.metadata.ownerReferences}{.metadata.labels}";
    assert_eq!(fleet.get(MEMBER, "cm kept -n bare", marks), "");
}

/// The cluster has joined under two names. Neither name may use the other's AppliedWork.
fn applied_work_of_another_member_name_is_left_alone(fleet: &Fleet) {
    fleet.apply(
        MEMBER,
        "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: AppliedWork, metadata: {name: two-work}, spec: {workName: two-work, workNamespace: fleet-member-west}}",
    );
    fleet.apply("hub", &namespace("two"));
    fleet.apply("hub", &placement("two", ""));
    let told = |what: &str| {
        let path = "{.items[?(@.spec.targetCluster==\"member-1\")].status.conditions[*].message}";
        let messages = fleet.get("hub", "clusterresourcebindings", path);
        messages.contains(what)
            && messages.contains("cluster member-1 belongs to another member")
            && messages.contains("also in a fleet as west")
    };
    eventually("that is said", || told("AppliedWork two-work"));
    assert_eq!(fleet.get(MEMBER, "ns two", "{.metadata.name}"), "");
    fleet.kubectl("hub", "delete crp two --wait=false");
    eventually("nor is it removed", || {
        told("removing from cluster member-1 failed")
    });
    assert_eq!(
        fleet.get(MEMBER, "appliedwork two-work", "{.spec.workNamespace}"),
        "fleet-member-west"
    );
    fleet.kubectl(MEMBER, "delete appliedwork two-work");
    eventually("with the other name gone, so is the placement", || {
        fleet.get("hub", "crp two", "{.metadata.name}").is_empty()
    });
}

const CRD: &str = r"
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: things.example.com}
spec:
  group: example.com
  names: {kind: Thing, plural: things, singular: thing}
  scope: Namespaced
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec: {type: object, properties: {size: {type: integer}, cpu: {type: string}, mode: {type: string, default: fast}}}
";

const KINDS: &str = r"
apiVersion: v1
kind: ResourceQuota
metadata: {name: q, namespace: kinds}
spec: {hard: {requests.cpu: 100000m, pods: '50', requests.memory: 1048576Ki}}
---
apiVersion: v1
kind: LimitRange
metadata: {name: l, namespace: kinds}
spec: {limits: [{type: Container, default: {cpu: 1000m}, defaultRequest: {cpu: 0.1}}]}
---
apiVersion: v1
kind: Secret
metadata: {name: s, namespace: kinds}
stringData: {k: v}
data: {b: dg==}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: sa, namespace: kinds}
automountServiceAccountToken: false
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: pvc, namespace: kinds}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1024Mi}}}
---
apiVersion: v1
kind: Service
metadata: {name: svc, namespace: kinds}
spec: {type: NodePort, publishNotReadyAddresses: false, selector: {a: b}, ports: [{name: http, port: 80, targetPort: http}, {name: udp, port: 80, protocol: UDP}]}
---
apiVersion: v1
kind: Service
metadata: {name: headless, namespace: kinds}
spec: {clusterIP: None, selector: {a: b}, ports: [{port: 80}]}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: pdb, namespace: kinds}
spec: {maxUnavailable: 50%, selector: {matchLabels: {a: b}}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: np, namespace: kinds}
spec: {podSelector: {}, ingress: [{from: [{podSelector: {}}], ports: [{port: 80}]}], policyTypes: [Ingress]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: ing, namespace: kinds}
spec: {rules: [{host: a.example.com, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: svc, port: {number: 80}}}}]}}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: r, namespace: kinds}
rules: [{apiGroups: [''], resources: [pods], verbs: [get, list]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: rb, namespace: kinds}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: r}
subjects: [{kind: ServiceAccount, name: sa, namespace: kinds, apiGroup: ''}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: st, namespace: kinds}
spec:
  serviceName: headless
  replicas: 0
  selector: {matchLabels: {a: st}}
  template: {metadata: {creationTimestamp: null, labels: {a: st}}, spec: {hostNetwork: false, terminationGracePeriodSeconds: 0, containers: [{name: c, image: i, tty: false, ports: [{containerPort: 80}], resources: {limits: {memory: 1048576Ki, cpu: '0.5'}}, volumeMounts: [{name: d, mountPath: /d, readOnly: false}]}]}}
  volumeClaimTemplates: [{metadata: {name: d}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1024Mi}}}}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: ds, namespace: kinds}
spec: {selector: {matchLabels: {a: ds}}, template: {metadata: {labels: {a: ds}}, spec: {nodeSelector: {no: where}, tolerations: [{operator: Exists}], containers: [{name: c, image: i, env: [{name: LIM, valueFrom: {resourceFieldRef: {resource: limits.cpu}}}]}]}}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: cj, namespace: kinds}
spec: {schedule: '0 0 1 1 *', suspend: false, jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: hpa, namespace: kinds}
spec: {minReplicas: 1, maxReplicas: 3, scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: st}, metrics: [{type: Pods, pods: {metric: {name: m}, target: {type: AverageValue, averageValue: 1000m}}}, {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: empty, namespace: kinds, annotations: {note: ''}, labels: {l: ''}}
data: {a: '', b: '1000m'}
binaryData: {}
";
