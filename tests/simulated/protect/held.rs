//! Flags and deleted CRDs delete nothing on the clusters, with or without protection.

use windlass_tests::agents::Agents;
use windlass_tests::{Fleet, Group, condition, eventually, fleets, scenarios};

use super::{AGENT, CLUSTERS, Fixture, app, events, owned, place, placement, value};

const REASON: &str = "DeletionNotRequested";

pub(super) fn tests() -> Group {
    let list = scenarios! { set_up;
        objects_excluded_by_a_flag_stay_until_deletion_is_confirmed,
        skip_flags_do_not_delete_enveloped_objects,
        namespace_skipped_by_a_flag_stays_on_members,
        custom_resources_stay_on_members_after_their_crd_is_deleted,
        custom_resources_survive_crd_recreation_during_hub_downtime,
        deleted_crd_stays_on_members_until_it_is_deselected,
    };
    list.build()
}

fn set_up() -> Fixture {
    let fleet = fleets::in_virtual_time::joined("protect-held", &["member-1"]);
    let agents = Agents::start(&fleet);
    fleet.apply("hub", AGENT);
    eventually("both clusters have joined", || {
        let path = "{.items[*].status.conditions[?(@.type==\"Joined\")].status}";
        fleet.get("hub", "memberclusters", path) == "True True"
    });
    Fixture { agents, fleet }
}

fn restart(fleet: &mut Fleet, flags: &[&str]) {
    fleet.kill_hub();
    fleet.start_hub_with(flags);
}

fn uid(fleet: &Fleet, what: &str) -> String {
    fleet.get("member-1", what, "{.metadata.uid}")
}

fn until_placed(fleet: &Fleet, what: &str) -> String {
    eventually(&format!("{what} is placed"), || {
        !uid(fleet, what).is_empty()
    });
    uid(fleet, what)
}

/// Waits until the status says that objects are held, and returns its message.
fn until_held(fleet: &Fleet, name: &str, parts: &[&str]) -> String {
    let held = |field| condition(fleet, name, "DeletionHeld", field);
    eventually(&format!("{name} holds {parts:?}"), || {
        let told = held("message");
        parts.iter().all(|part| told.contains(part))
    });
    drop(fleet.settled(|_| true));
    assert_eq!(held("reason"), REASON);
    held("message")
}

fn secret(name: &str, namespace: &str) -> String {
    format!("{{apiVersion: v1, kind: Secret, metadata: {{name: {name}, namespace: {namespace}}}}}")
}

/// Installs the namespaced kind Box of the group `NAME.example.com`.
fn define(fleet: &Fleet, plane: &str, name: &str) {
    let crd = format!(
        "{{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition,
          metadata: {{name: boxes.{name}.example.com}},
          spec: {{group: {name}.example.com, scope: Namespaced, names: {{kind: Box, plural: boxes}},
            versions: [{{name: v1, served: true, storage: true, schema: {{openAPIV3Schema: {{type: object}}}}}}]}}}}"
    );
    fleet.apply(plane, &crd);
    eventually("the kind is served", || {
        let list = format!("get boxes.{name}.example.com -A");
        fleet.try_kubectl(plane, &list, None).is_ok()
    });
}

/// Creates a Box on the hub, and returns the arguments that name it.
fn create_box(fleet: &Fleet, app: &str, name: &str) -> String {
    let metadata = format!("{{name: {name}, namespace: {app}}}");
    let object = format!("{{apiVersion: {app}.example.com/v1, kind: Box, metadata: {metadata}}}");
    fleet.apply("hub", &object);
    format!("boxes.{app}.example.com {name} -n {app}")
}

fn delete_definition(fleet: &Fleet, name: &str) {
    let delete = format!("delete crd boxes.{name}.example.com --timeout=60s");
    fleet.kubectl("hub", &delete);
}

fn objects_excluded_by_a_flag_stay_until_deletion_is_confirmed(fleet: &mut Fleet) {
    const CLAIM: &str =
        "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: flags},
        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";
    let name = "flags";
    place(fleet, name);
    fleet.apply("hub", &format!("{CLAIM}\n---\n{}", secret("s", name)));
    let objects = ["pvc data -n flags", "secret s -n flags"];
    let before = objects.map(|what| until_placed(fleet, what));
    let snapshots = owned(fleet, "crs", name, ".metadata.name");
    restart(fleet, &["--enable-workload"]);
    until_held(fleet, name, &["Claim flags/data", "--enable-workload"]);
    eventually("an event says it, too", || {
        events(fleet, REASON, name).len() == 1
    });
    let without_namespaces = "--skipped-propagating-apis=v1/Namespace";
    restart(fleet, &[without_namespaces]);
    until_held(fleet, name, &["Namespace flags", "ConfigMap flags/c"]);
    let few = "--allowed-propagating-apis=v1/Namespace,ConfigMap;apps/v1/Deployment";
    restart(fleet, &[few]);
    let parts = ["PersistentVolumeClaim flags/data, Secret flags/s ("];
    until_held(fleet, name, &parts);
    assert_eq!(owned(fleet, "crs", name, ".metadata.name"), snapshots);
    fleet.apply("hub", &app(name, "2"));
    eventually("other changes roll out", || value(fleet, name) == "2");
    let told = until_held(fleet, name, &parts);
    assert_eq!(objects.map(|what| uid(fleet, what)), before);
    let annotation = told.rsplit_once(' ').unwrap().1;
    fleet.kubectl("hub", &format!("annotate crp {name} {annotation}"));
    eventually("the confirmation deletes them", || {
        uid(fleet, objects[1]).is_empty()
            && condition(fleet, name, "DeletionHeld", "status").is_empty()
    });
    restart(fleet, &[]);
}

fn skip_flags_do_not_delete_enveloped_objects(fleet: &mut Fleet) {
    let name = "wrapped";
    place(fleet, name);
    let envelope = format!(
        "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceEnvelope,
          metadata: {{name: e, namespace: {name}}}, data: {{s: {}}}}}",
        secret("inner", name)
    );
    fleet.apply("hub", &envelope);
    let before = until_placed(fleet, "secret inner -n wrapped");
    let works = |fleet: &Fleet| {
        let works = "works -n fleet-member-agent-1 -l kubernetes-fleet.io/parent-CRP=wrapped";
        fleet.get("hub", works, "{.items[*].spec.workload.manifests}")
    };
    eventually("the agent has it", || works(fleet).contains("inner"));
    restart(fleet, &["--skipped-propagating-apis=v1/Secret"]);
    fleet.apply("hub", &app(name, "changed"));
    eventually("other changes roll out", || {
        value(fleet, name) == "changed" && works(fleet).contains("changed")
    });
    drop(fleet.settled(|_| true));
    assert_eq!(uid(fleet, "secret inner -n wrapped"), before);
    assert!(works(fleet).contains("inner"));
    let kinds = "--skipped-propagating-apis=placement.kubernetes-fleet.io";
    restart(fleet, &[kinds]);
    until_held(fleet, name, &["ResourceEnvelope wrapped/e"]);
    assert_eq!(uid(fleet, "secret inner -n wrapped"), before);
    restart(fleet, &[]);
    eventually("nothing is held without the flag", || {
        condition(fleet, name, "DeletionHeld", "status").is_empty()
    });
}

fn namespace_skipped_by_a_flag_stays_on_members(fleet: &mut Fleet) {
    let name = "reserved";
    place(fleet, name);
    let before = uid(fleet, "cm c -n reserved");
    restart(fleet, &["--skipped-propagating-namespaces=reserved"]);
    until_held(fleet, name, &["ConfigMap reserved/c", "-namespaces"]);
    assert_eq!(uid(fleet, "cm c -n reserved"), before);
    restart(fleet, &[]);
}

fn custom_resources_stay_on_members_after_their_crd_is_deleted(fleet: &Fleet) {
    let name = "tenant";
    for plane in ["hub", "member-1"] {
        define(fleet, plane, name);
    }
    fleet.apply("hub", &app(name, "1"));
    let only = "name: tenant, selectionScope: NamespaceOnly}]";
    fleet.apply("hub", &placement(name).replace("name: tenant}]", only));
    let boxes = ["a", "b", "c"].map(|one| create_box(fleet, name, one));
    let namespaced = format!(
        "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourcePlacement
metadata: {{name: boxes, namespace: tenant}}
spec:
  resourceSelectors: [{{group: tenant.example.com, version: v1, kind: Box}}]
  {CLUSTERS}
"
    );
    fleet.apply("hub", &namespaced);
    let before = boxes.each_ref().map(|what| until_placed(fleet, what));
    drop(fleet.settled(|_| true));
    delete_definition(fleet, name);
    let held = || {
        let path = "{.status.conditions[?(@.type==\"ResourcePlacementDeletionHeld\")].message}";
        fleet.get("hub", "rp boxes -n tenant", path)
    };
    eventually("the status says what stays", || {
        held().contains("Box tenant/a, Box tenant/b, Box tenant/c (the CustomResourceDefinition")
    });
    define(fleet, "hub", name);
    create_box(fleet, name, "a");
    eventually("the one that is back is no longer held", || {
        held().contains(": Box tenant/b, Box tenant/c (")
    });
    drop(fleet.settled(|_| true));
    assert_eq!(boxes.each_ref().map(|what| uid(fleet, what)), before);
    fleet.kubectl("hub", &format!("delete {}", boxes[0]));
    eventually("its own deletion counts", || {
        uid(fleet, &boxes[0]).is_empty()
    });
    assert_eq!(uid(fleet, &boxes[1]), before[1]);
}

fn custom_resources_survive_crd_recreation_during_hub_downtime(fleet: &mut Fleet) {
    let name = "replaced";
    for plane in ["hub", "member-1"] {
        define(fleet, plane, name);
    }
    place(fleet, name);
    let [stays, goes] = ["a", "b"].map(|one| create_box(fleet, name, one));
    let before = until_placed(fleet, &stays);
    until_placed(fleet, &goes);
    fleet.kill_hub();
    fleet.kubectl("hub", &format!("delete {goes}"));
    fleet.start_hub();
    eventually("a deletion under the same CRD counts", || {
        uid(fleet, &goes).is_empty()
    });
    fleet.kill_hub();
    delete_definition(fleet, name);
    define(fleet, "hub", name);
    fleet.apply("hub", &app(name, "2"));
    fleet.start_hub();
    eventually("other changes roll out", || value(fleet, name) == "2");
    // The latest snapshot is now newer than the CRD.
    fleet.kill_hub();
    fleet.apply("hub", &app(name, "3"));
    fleet.start_hub();
    eventually("other changes roll out", || value(fleet, name) == "3");
    until_held(fleet, name, &["Box replaced/a"]);
    assert_eq!(uid(fleet, &stays), before);
}

fn deleted_crd_stays_on_members_until_it_is_deselected(fleet: &Fleet) {
    let name = "defined";
    define(fleet, "hub", name);
    fleet.apply("hub", &app(name, "1"));
    let both =
        "name: defined}, {group: apiextensions.k8s.io, version: v1, kind: CustomResourceDefinition,
        name: boxes.defined.example.com}]";
    fleet.apply("hub", &placement(name).replace("name: defined}]", both));
    let objects = [
        "crd boxes.defined.example.com".to_owned(),
        create_box(fleet, name, "a"),
    ];
    let before = objects.each_ref().map(|what| until_placed(fleet, what));
    delete_definition(fleet, name);
    until_held(fleet, name, &["boxes.defined.example.com", "Box defined/a"]);
    assert_eq!(objects.each_ref().map(|what| uid(fleet, what)), before);
    let only = "name: defined, selectionScope: NamespaceOnly}]";
    fleet.apply("hub", &placement(name).replace("name: defined}]", only));
    eventually("without its selector it goes", || {
        uid(fleet, &objects[0]).is_empty()
    });
}
