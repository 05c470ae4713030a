//! An edit that makes a placement select nothing is held while what it selected exists on the hub.

use windlass_tests::pages::shell;
use windlass_tests::programs::output;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const API: &str = "apiVersion: placement.kubernetes-fleet.io/v1beta1";
const ROLLING: &str = "strategy: {rollingUpdate: {maxUnavailable: 1}}";
const MEMBERS: [&str; 2] = ["member-1", "member-2"];

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        mistyped_name_is_held_across_a_restart_until_it_is_corrected,
        plan_shows_the_hold_and_its_code_confirms_only_that_edit,
        changed_label_is_held_until_the_namespace_is_deleted,
        mistyped_kind_is_held_until_the_last_object_is_deleted,
        objects_in_a_terminating_namespace_hold_nothing,
        kind_that_no_longer_exists_holds_nothing,
        held_edit_starts_no_automatic_run,
        removing_protection_does_not_confirm_the_edit,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    fleets::in_virtual_time::joined("empty-selection", &MEMBERS)
}

fn by_name(kind: &str, name: &str) -> String {
    format!("{{group: '', version: v1, kind: {kind}, name: {name}}}")
}

fn by_label(kind: &str, value: &str) -> String {
    format!(
        "{{group: '', version: v1, kind: {kind}, labelSelector: {{matchLabels: {{app: {value}}}}}}}"
    )
}

/// A Namespace with the ConfigMaps `a` and `b`, and a placement. All have the app's name, or have it as a label.
#[derive(Clone, Copy)]
struct App<'a> {
    fleet: &'a Fleet,
    name: &'a str,
    /// `crp` or `rp`.
    kind: &'a str,
}

impl<'a> App<'a> {
    fn create(fleet: &'a Fleet, name: &'a str, kind: &'a str) -> Self {
        let labels = format!("labels: {{app: {name}}}");
        let mut all =
            format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}, {labels}}}}}");
        for config in ["a", "b"] {
            let metadata = format!("{{name: {config}, namespace: {name}, {labels}}}");
            all = format!("{all}\n---\n{{apiVersion: v1, kind: ConfigMap, metadata: {metadata}}}");
        }
        fleet.apply("hub", &all);
        if kind == "rp" {
            let only = by_name(
                "Namespace",
                &format!("{name}, selectionScope: NamespaceOnly"),
            );
            let kind = "crp";
            Self { fleet, name, kind }.place(&only);
        }
        Self { fleet, name, kind }
    }

    fn manifest(self, selector: &str, strategy: &str, metadata: &str) -> String {
        let name = self.name;
        let (kind, namespace) = match self.kind {
            "crp" => ("ClusterResourcePlacement", String::new()),
            _ => ("ResourcePlacement", format!("namespace: {name}, ")),
        };
        format!(
            "{{{API}, kind: {kind}, metadata: {{{namespace}name: {name}, {metadata}}},
              spec: {{resourceSelectors: [{selector}], {strategy}}}}}"
        )
    }

    fn select(self, selector: &str) {
        let manifest = self.manifest(selector, ROLLING, "");
        self.fleet.apply("hub", &manifest);
    }

    /// Selects something, and waits until the placement is ready. Returns the UIDs of the ConfigMaps.
    fn place(self, selector: &str) -> [String; 4] {
        self.select(selector);
        self.until_ready()
    }

    fn until_ready(self) -> [String; 4] {
        eventually("the placement is ready", || {
            self.condition("Ready", "status") == "True"
                && self.condition("Ready", "observedGeneration")
                    == self.get("{.metadata.generation}")
        });
        self.uids()
    }

    fn reference(self) -> String {
        format!("{} {1} -n {1}", self.kind, self.name)
    }

    fn get(self, path: &str) -> String {
        self.fleet.get("hub", &self.reference(), path)
    }

    fn condition(self, type_: &str, field: &str) -> String {
        self.fleet.condition(&self.reference(), type_, field)
    }

    fn held(self) -> String {
        match self.kind {
            "crp" => self.condition("ClusterResourcePlacementDeletionHeld", "message"),
            _ => self.condition("ResourcePlacementDeletionHeld", "message"),
        }
    }

    /// Waits until the status says that an edit is held, and the hub is at rest. Returns the confirming annotation.
    fn until_held(self, cause: &str) -> String {
        eventually(&format!("the edit is held: {cause}"), || {
            self.held().contains(cause) && self.condition("Ready", "reason") == "NoResourceSelected"
        });
        drop(self.fleet.settled(|_| true));
        assert_eq!(self.condition("Stalled", "status"), "True");
        self.held().rsplit_once(' ').unwrap().1.to_owned()
    }

    fn until_deleted(self) {
        eventually("the clusters lose the objects", || {
            self.uids().iter().all(String::is_empty) && self.held().is_empty()
        });
    }

    fn uids(self) -> [String; 4] {
        [(0, "a"), (0, "b"), (1, "a"), (1, "b")].map(|(member, config)| {
            let what = format!("cm {config} -n {}", self.name);
            self.fleet.get(MEMBERS[member], &what, "{.metadata.uid}")
        })
    }

    fn snapshots(self) -> String {
        let kind = match self.kind {
            "crp" => "clusterresourcesnapshots",
            _ => "resourcesnapshots",
        };
        let all = format!(
            "{kind} -n {0} -l kubernetes-fleet.io/parent-CRP={0}",
            self.name
        );
        self.fleet.get("hub", &all, "{.items[*].metadata.name}")
    }

    fn annotate(self, annotation: &str) {
        let command = format!("annotate {} {annotation} --overwrite", self.reference());
        self.fleet.kubectl("hub", &command);
    }
}

/// The exit code and all output of a shell command.
fn run(fleet: &Fleet, command: &str) -> (Option<i32>, String) {
    let out = output(shell(fleet, command));
    let text = String::from_utf8([out.stdout, out.stderr].concat()).unwrap();
    (out.status.code(), text)
}

fn mistyped_name_is_held_across_a_restart_until_it_is_corrected(fleet: &mut Fleet) {
    let (name, kind) = ("shop", "crp");
    let app = App::create(fleet, name, kind);
    let before = (app.place(&by_name("Namespace", name)), app.snapshots());
    app.select(&by_name("Namespace", "shopp"));
    let annotation = app.until_held("(Namespace shopp) matches nothing");
    assert!(app.held().contains("ConfigMap shop/b, Namespace shop"));
    let (code, text) = run(fleet, "windlass wait shop --timeout 30s");
    assert!(code == Some(4) && text.contains(&annotation), "{text}");
    assert!(!text.contains("selectors are invalid"), "{text}");

    fleet.kill_hub();
    fleet.start_hub();
    let app = App { fleet, name, kind };
    app.select(&by_name("Namespace", "shoq"));
    app.until_held("(Namespace shoq) matches nothing");
    assert_eq!((app.uids(), app.snapshots()), before);

    assert_eq!(
        (app.place(&by_name("Namespace", name)), app.snapshots()),
        before
    );
    assert_eq!(app.held(), "");
}

fn plan_shows_the_hold_and_its_code_confirms_only_that_edit(fleet: &Fleet) {
    let app = App::create(fleet, "planned", "rp");
    let (right, typo) = (by_label("ConfigMap", "planned"), by_label("ConfigMap", "x"));
    let before = app.place(&right);
    let file = fleet.kubeconfig("hub").with_file_name("typo.yaml");
    std::fs::write(file, app.manifest(&typo, ROLLING, "")).unwrap();
    let (_, plan) = run(fleet, "windlass plan -f typo.yaml");
    assert!(plan.contains("This edit is held"), "{plan}");

    app.select(&typo);
    let annotation = app.until_held("matches nothing");
    assert!(plan.contains(&annotation), "{plan}");
    assert_eq!(app.uids(), before);
    app.annotate(&annotation);
    app.until_deleted();

    let before = app.place(&right);
    app.select(&typo);
    assert_ne!(app.until_held("matches nothing"), annotation);
    assert_eq!(app.uids(), before);
}

fn changed_label_is_held_until_the_namespace_is_deleted(fleet: &Fleet) {
    let app = App::create(fleet, "labelled", "crp");
    let before = app.place(&by_label("Namespace", "labelled"));
    fleet.kubectl("hub", "label ns labelled app=other --overwrite");
    app.until_held("(Namespace by labels) matches nothing");
    assert_eq!(app.uids(), before);
    fleet.kubectl("hub", "delete ns labelled --wait=false");
    app.until_deleted();
}

/// The restarted hub has never seen the old selectors, so they give the placement no watch of ConfigMaps.
fn mistyped_kind_is_held_until_the_last_object_is_deleted(fleet: &mut Fleet) {
    let (name, kind) = ("kinds", "rp");
    let app = App::create(fleet, name, kind);
    let before = app.place(&by_label("ConfigMap", name));
    fleet.kill_hub();
    App { fleet, name, kind }.select(&by_label("Secret", name));
    fleet.start_hub();
    let app = App { fleet, name, kind };
    let annotation = app.until_held("(Secret by labels) matches nothing");
    fleet.kubectl("hub", "delete cm a -n kinds");
    assert_eq!(app.until_held("Secret by labels"), annotation);
    assert_eq!(app.uids(), before);
    fleet.kubectl("hub", "delete cm b -n kinds");
    app.until_deleted();
}

fn objects_in_a_terminating_namespace_hold_nothing(fleet: &Fleet) {
    let app = App::create(fleet, "ending", "crp");
    app.place(&by_name("Namespace", "ending"));
    let finalizers = |list: &str| {
        let patch = format!(r#"{{"metadata":{{"finalizers":{list}}}}}"#);
        fleet.kubectl("hub", &format!("patch ns ending --type=merge -p {patch}"));
    };
    app.select(&by_name("Node", "ending"));
    app.until_held("(Node ending)");
    finalizers(r#"["example.com/keep"]"#);
    fleet.kubectl("hub", "delete ns ending --wait=false");
    app.until_deleted();
    assert_eq!(fleet.get("hub", "ns ending", "{.metadata.name}"), "ending");
    finalizers("null");
}

fn kind_that_no_longer_exists_holds_nothing(fleet: &Fleet) {
    const CRD: &str = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition,
        metadata: {name: boxes.example.com},
        spec: {group: example.com, scope: Cluster, names: {kind: Box, plural: boxes},
          versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}";
    for plane in ["hub", "member-1", "member-2"] {
        fleet.apply(plane, CRD);
        eventually("the kind is served", || {
            fleet.try_kubectl(plane, "get boxes", None).is_ok()
        });
    }
    let object = "{apiVersion: example.com/v1, kind: Box, metadata: {name: b}}";
    fleet.apply("hub", object);
    let app = App::create(fleet, "boxes", "crp");
    app.select("{group: example.com, version: v1, kind: Box}");
    let is_placed = || fleet.get("member-1", "boxes b", "{.metadata.name}") == "b";
    eventually("the object is placed", is_placed);
    fleet.kubectl("hub", "delete crd boxes.example.com --timeout=60s");
    eventually("the object stays", || app.held().contains("Box b"));
    let strategy = "strategy: {rollingUpdate: {maxUnavailable: 2}}";
    let other = app.manifest(&by_name("Namespace", "none"), strategy, "");
    fleet.apply("hub", &other);
    eventually("it goes without its selector", || !is_placed());
}

fn held_edit_starts_no_automatic_run(fleet: &Fleet) {
    let gates = format!(
        "{{{API}, kind: ClusterStagedUpdateStrategy, metadata: {{name: all}},
           spec: {{stages: [{{name: all, labelSelector: {{}}, maxConcurrency: 2}}]}}}}\n---\n\
         {{apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass, metadata: {{name: auto}},
           spec: {{autoRun: {{strategyName: all}}}}}}"
    );
    fleet.apply("hub", &gates);
    let app = App::create(fleet, "staged", "crp");
    let select = |name| {
        let class = "annotations: {windlass.dev/class: auto}";
        let selector = by_name("Namespace", name);
        let manifest = app.manifest(&selector, "strategy: {type: External}", class);
        fleet.apply("hub", &manifest);
    };
    let runs = || {
        fleet.get(
            "hub",
            "clusterstagedupdateruns",
            "{.items[*].metadata.name}",
        )
    };
    select("staged");
    let before = (app.until_ready(), app.snapshots(), runs());
    select("stagd");
    let annotation = app.until_held("(Namespace stagd)");
    assert_eq!((app.uids(), app.snapshots(), runs()), before);
    app.annotate(&annotation);
    app.until_deleted();
}

fn removing_protection_does_not_confirm_the_edit(fleet: &Fleet) {
    let app = App::create(fleet, "guarded", "crp");
    let before = app.place(&by_name("Namespace", "guarded"));
    app.annotate("windlass.dev/deletion-protection=true");
    app.select(&by_name("Namespace", "guardd"));
    app.until_held("remove the annotation windlass.dev/deletion-protection and annotate");
    app.annotate("windlass.dev/deletion-protection=false");
    let annotation = app.until_held("on the clusters, annotate");
    assert_eq!(app.uids(), before);
    app.annotate(&annotation);
    app.until_deleted();
}
