//! The rollback of a version that has added a Namespace and a CRD (docs/reference/decisions.md#what-goes-back).

use serde_json::{Value, json};
use windlass_tests::place::App;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use super::app::{
    MEMBER, bind, claim, database, database_in, definition, deployment, finalizer,
    install_operator, object, operate, retained, running,
};
use crate::deletions::app::uid;

pub(super) fn tests() -> Group {
    let list = scenarios! { || -> Fleet { fleets::in_virtual_time::joined("rolled-back", &[MEMBER]) };
        both_go_after_the_operator_has_finalized_its_resource,
        only_the_operator_stays_with_a_left_resource,
        data_elsewhere_holds_neither_back,
        allow_cascade_deletes_the_objects_of_others,
        allow_cascade_spares_kept_objects,
        allow_cascade_spares_a_placed_resource_with_a_volume,
        allow_cascade_spares_the_volumes_of_others,
    };
    list.build()
}

/// An app whose second version has added a CRD, and a Namespace with an operator. Both are named after `annex`.
struct GrownApp<'a> {
    app: App<'a>,
    annex: &'a str,
}

impl<'a> GrownApp<'a> {
    fn place(app: App<'a>, annex: &'a str, more: &[Value]) -> Self {
        app.place(&[], "");
        let added = [
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": annex}}),
            definition(annex, &[("v1", true)]),
            running(annex, "operator"),
            object("v1", "LimitRange", app.name, "added"),
        ];
        let added = Vec::from_iter(added.iter().chain(more).map(Value::to_string));
        app.place(&Vec::from_iter(added.iter().map(String::as_str)), "");
        Self { app, annex }
    }

    fn containers(&self) -> [String; 2] {
        [
            format!("ns {}", self.annex),
            format!("crd databases.{}.example.com", self.annex),
        ]
    }

    fn resource(&self) -> String {
        database_in(self.annex, "main")
    }

    fn create_foreign_resource(&self) {
        let theirs = database(self.annex, self.annex, "main");
        self.app.fleet.apply(MEMBER, &theirs.to_string());
    }

    fn kubectl(&self, args: &str) {
        self.app
            .fleet
            .kubectl(MEMBER, &format!("{args} -n {}", self.annex));
    }

    fn allow_cascade(&self) {
        for what in self.containers() {
            self.kubectl(&format!("annotate {what} windlass.dev/allow-cascade=true"));
        }
    }

    fn roll_back(&self) {
        self.app.run("windlass rollback $NS").unwrap();
        eventually("what restricts is gone", || {
            uid(self.app.fleet, "limitrange added", self.app.name).is_empty()
        });
    }

    /// Whether an object exists, and is not being deleted.
    fn has(&self, what: &str) -> bool {
        let what = format!("{what} -n {}", self.annex);
        self.app
            .fleet
            .get(MEMBER, &what, "{.metadata.deletionTimestamp}")
            .is_empty()
            && !self.app.fleet.get(MEMBER, &what, "{.kind}").is_empty()
    }

    fn both_go(&self) {
        for what in self.containers() {
            eventually(&format!("{what} is gone"), || {
                uid(self.app.fleet, &what, self.annex).is_empty()
            });
        }
    }

    fn both_stay(&self) {
        for what in self.containers() {
            retained(self.app.fleet, &what, self.annex);
        }
        for what in self.containers().into_iter().chain([self.resource()]) {
            assert!(self.has(&what), "{what}");
        }
    }
}

fn both_go_after_the_operator_has_finalized_its_resource(fleet: &Fleet) {
    let grown = GrownApp::place(App::new(fleet, "own"), "a", &[database("a", "a", "main")]);
    finalizer(fleet, &grown.resource(), "a", true);
    grown.app.run("windlass rollback $NS").unwrap();
    eventually("the resource is being deleted", || {
        !grown.has(&grown.resource())
    });
    assert!(grown.has("deploy operator"));
    finalizer(fleet, &grown.resource(), "a", false);
    grown.both_go();
}

/// A Deployment with a Service, a ConfigMap, and one right on the resources of an API group.
fn workload_with_right(namespace: &str, name: &str, group: &str, verb: &str) -> Vec<Value> {
    let rbac = |kind| object("rbac.authorization.k8s.io/v1", kind, namespace, name);
    let core = |kind| object("v1", kind, namespace, name);
    let (mut role, mut binding, mut service) = (rbac("Role"), rbac("RoleBinding"), core("Service"));
    role["rules"] = json!([{"apiGroups": [group], "resources": ["*"], "verbs": [verb]}]);
    binding["roleRef"] =
        json!({"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": name});
    binding["subjects"] = json!([{"kind": "ServiceAccount", "name": name}]);
    service["spec"] = json!({"selector": {"app": name}, "ports": [{"port": 80}]});
    let pod = json!({"serviceAccountName": name, "volumes": [{"name": "v", "configMap": {"name": name}}]});
    vec![
        deployment(namespace, name, &pod),
        core("ServiceAccount"),
        core("ConfigMap"),
        role,
        binding,
        service,
    ]
}

fn only_the_operator_stays_with_a_left_resource(fleet: &Fleet) {
    let mut backups = definition("g", &[("v1", true)]);
    backups["metadata"]["name"] = json!("backups.g.example.com");
    backups["spec"]["names"] = json!({"kind": "Backup", "plural": "backups"});
    let added = [
        vec![database("g", "g", "main"), backups],
        workload_with_right("g", "manager", "g.example.com", "patch"),
        workload_with_right("g", "reader", "g.example.com", "get"),
        workload_with_right("g", "scaler", "apps", "patch"),
    ];
    let grown = GrownApp::place(App::new(fleet, "operated"), "g", &added.concat());
    let parts = |name: &str| {
        let kinds = [
            "deploy",
            "serviceaccount",
            "configmap",
            "role",
            "rolebinding",
            "service",
        ];
        kinds.map(|kind| grown.has(&format!("{kind} {name}")))
    };
    operate(fleet, "g", "g");
    finalizer(fleet, &grown.resource(), "g", true);
    grown.roll_back();
    eventually("the other workloads are gone", || {
        parts("reader") == [false; 6] && parts("scaler") == [false; 6]
    });
    retained(fleet, &grown.resource(), "g");
    assert_eq!(parts("manager"), [true; 6]);
    assert!(grown.has("crd backups.g.example.com"));
}

fn data_elsewhere_holds_neither_back(fleet: &Fleet) {
    install_operator(fleet);
    let grown = GrownApp::place(
        App::new(fleet, "used"),
        "b",
        &[database("shop", "used", "main")],
    );
    let before = operate(fleet, "shop", "used");
    grown.roll_back();
    grown.both_go();
    assert_eq!(uid(fleet, "pvc main-1", "used"), before);
}

fn allow_cascade_deletes_the_objects_of_others(fleet: &Fleet) {
    let grown = GrownApp::place(App::new(fleet, "cascading"), "c", &[]);
    grown.create_foreign_resource();
    grown.allow_cascade();
    grown.roll_back();
    grown.both_go();
}

fn allow_cascade_spares_kept_objects(fleet: &Fleet) {
    let grown = GrownApp::place(App::new(fleet, "kept"), "d", &[]);
    grown.create_foreign_resource();
    grown.kubectl(&format!(
        "annotate {} windlass.dev/keep=true",
        grown.resource()
    ));
    grown.allow_cascade();
    grown.roll_back();
    grown.both_stay();
}

fn allow_cascade_spares_a_placed_resource_with_a_volume(fleet: &Fleet) {
    let grown = GrownApp::place(
        App::new(fleet, "stored"),
        "e",
        &[database("e", "e", "main")],
    );
    operate(fleet, "e", "e");
    finalizer(fleet, &grown.resource(), "e", true);
    grown.allow_cascade();
    grown.roll_back();
    retained(fleet, &grown.resource(), "e");
    eventually("the added workload is gone", || {
        !grown.has("deploy operator")
    });
    for what in grown
        .containers()
        .into_iter()
        .chain([grown.resource(), "pvc main-1".into()])
    {
        assert!(grown.has(&what), "{what}");
    }
}

fn allow_cascade_spares_the_volumes_of_others(fleet: &Fleet) {
    let grown = GrownApp::place(App::new(fleet, "hosting"), "f", &[]);
    grown.create_foreign_resource();
    operate(fleet, "f", "f");
    fleet.apply(MEMBER, &claim("f", "theirs").to_string());
    bind(fleet, "f", "theirs");
    grown.allow_cascade();
    grown.roll_back();
    grown.both_stay();
    assert!(grown.has("pvc main-1") && grown.has("pvc theirs"));
}
