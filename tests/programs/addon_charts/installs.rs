//! Hooks, reserved namespaces, shared CRDs, schemas and deletion.

use serde_json::json;
use windlass_tests::charts::{Chart, Helm};
use windlass_tests::place::{App, crd, has_all};
use windlass_tests::{QUIET, eventually, unchanged_for};

use super::bed::{Bed, DEPLOYMENT, MEMBERS};

const JOBS: &str = r#"
{{- range list "pre-install" "Post-Upgrade " "pre-delete" "post-delete" "test" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{ if eq . "pre-install" }}generateName: init-{{ else }}name: {{ lower . }}{{ end }}
  annotations: {helm.sh/hook: {{ quote . }}}
spec:
  suspend: {{ eq . "pre-delete" }}
  template: {spec: {restartPolicy: Never, containers: [{name: c, image: "app:1"}]}}
{{- end }}
"#;
const CRD: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Widget, plural: widgets}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
";

pub(super) fn charts(url: &str) -> Vec<Chart> {
    let chart = |name| Chart::new(name, "1.0.0").file("templates/a.yaml", DEPLOYMENT);
    let schema = json!({"$schema": format!("{url}/meta.json"), "$defs": {"count": {"type": "integer"}},
        "properties": {"replicas": {"$ref": "#/$defs/count"}, "other": {"$ref": format!("{url}/other.json")}}});
    vec![
        chart("plain"),
        chart("hooks").file("templates/jobs.yaml", JOBS),
        chart("crd").file("crds/crd.yaml", CRD),
        chart("database")
            .file(
                "crds/crd.yaml",
                &format!("# Databases\n{}", crd("Database", "example.com", &["v1"])),
            )
            .file(
                "templates/db.yaml",
                "apiVersion: example.com/v1\nkind: Database\nmetadata: {name: main}\n",
            ),
        chart("schema").file("values.schema.json", &schema.to_string()),
    ]
}

pub(super) fn hooks_are_skipped_and_reported_until_the_addon_runs_them(bed: &Bed) {
    let names = "{.items[*].metadata.name}";
    let skipped = bed.addon("skipped", "hooks");
    skipped.apply("1.0.0", &json!({}));
    skipped.says("Available", "set spec.hooks: Run");
    assert!(skipped.status().contains("\nJob/init- (pre-install)\n"));
    assert_eq!(skipped.on_members("jobs", names), ["", ""]);
    skipped.apply("1.0.0", &json!({"hooks": "Run"}));
    skipped.says("Available", "set spec.hooks: RunWithDelete");
    assert_eq!(skipped.on_members("jobs", names), ["post-upgrade"; 2]);
    skipped.delete();

    let run = bed.addon("run", "hooks");
    run.apply("1.0.0", &json!({"hooks": "RunWithDelete"}));
    run.says(
        "Available",
        "Job/post-delete (post-delete); Windlass does not",
    );
    assert!(
        run.on_members("jobs", names)
            .iter()
            .all(|it| it.starts_with("init-") && !it.contains(' '))
    );
    bed.fleet.kubectl("hub", "delete addon run --wait=false");
    run.members_get("job pre-delete", "{.kind}", ["Job"; 2]);
    run.says("Deleting", "");
    assert_eq!(
        run.on_members("deployment run", "{.kind}"),
        ["Deployment"; 2]
    );
    bed.fleet.kubectl(
        "hub",
        "annotate addon run windlass.dev/skip-delete-hooks=true",
    );
    run.members_get("deployment run", "{.kind}", ["", ""]);
}

pub(super) fn addon_is_not_ready_while_its_tool_syncs(bed: &Bed) {
    let addon = bed.addon("synced", "plain");
    addon.install("1.0.0", &json!({}));
    let changed = addon
        .manifest("1.0.0", &json!({"values": {"replicas": 2}}))
        .to_string();
    let apply = "apply --server-side --force-conflicts --field-manager=kustomize-controller -f -";
    bed.fleet.try_kubectl("hub", apply, Some(&changed)).unwrap();
    App::new(&bed.fleet, "addon-synced").says("Flux is syncing");
    addon.says("Available", "");
    assert_eq!(
        addon.on_members("deployment synced", "{.spec.replicas}"),
        ["2"; 2]
    );
}

pub(super) fn addon_can_live_in_kube_system(bed: &Bed) {
    let addon = bed.addon("system", "plain");
    let on_members =
        |what| MEMBERS.map(|it| bed.fleet.get(it, what, "{.metadata.resourceVersion}"));
    let namespaces = on_members("namespace kube-system");
    addon.apply("1.0.0", &json!({"namespace": "kube-system"}));
    addon.says("NamespaceReserved", "spec.reservedNamespaces");
    addon.install(
        "1.0.0",
        &json!({"namespace": "kube-system", "reservedNamespaces": ["kube-system"]}),
    );
    assert!(!on_members("deployment system -n kube-system").contains(&String::new()));
    addon.delete();
    assert_eq!(on_members("deployment system -n kube-system"), ["", ""]);
    assert_eq!(on_members("namespace kube-system"), namespaces);
}

pub(super) fn addons_share_or_skip_a_crd(bed: &Bed) {
    let [first, second, third] = ["crd-a", "crd-b", "crd-c"].map(|name| bed.addon(name, "crd"));
    let uids = || {
        first.on_members(
            "customresourcedefinition widgets.example.com",
            "{.metadata.uid}",
        )
    };
    third.install("1.0.0", &json!({"crds": "Skip"}));
    assert_eq!(uids(), ["", ""]);
    first.install("1.0.0", &json!({}));
    let created = uids();
    second.install("1.0.0", &json!({}));
    first.delete();
    second.install("1.0.0", &json!({"values": {"replicas": 2}}));
    assert!(uids() == created && !created.contains(&String::new()));
}

pub(super) fn schema_is_checked_without_leaving_the_chart(bed: &Bed) {
    let addon = bed.addon("schema", "schema");
    addon.apply("1.0.0", &json!({"values": {"replicas": "2", "other": 1}}));
    addon.says("ChartRejected", "replicas");
    addon.install(
        "1.0.0",
        &json!({"values": {"replicas": "2"}, "valuesSchema": "Skip"}),
    );
    addon.install("1.0.0", &json!({"values": {"replicas": 3, "other": 1}}));
    assert!(addon.status().contains("/other.json"));
    assert_eq!(
        bed.web.requests("/other.json").len() + bed.web.requests("/meta.json").len(),
        0
    );
}

pub(super) fn deletion_returns_when_the_objects_are_gone(bed: &Bed) {
    let placement = json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ClusterResourcePlacement",
        "metadata": {"name": "mine"},
        "spec": {"resourceSelectors": [{"group": "", "version": "v1", "kind": "Namespace", "name": "by-ref"}],
                 "strategy": {"rollingUpdate": {"unavailablePeriodSeconds": 0}}}});
    bed.fleet.apply("hub", &placement.to_string());
    for (name, fields) in [
        ("inline", json!({})),
        ("by-ref", json!({"placement": {"ref": {"name": "mine"}}})),
    ] {
        let addon = bed.addon(name, "plain");
        addon.install("1.0.0", &fields);
        addon.delete();
    }
    let inline = bed.addon("inline", "plain");
    assert_eq!(inline.on_members("deployment inline", "{.kind}"), ["", ""]);
    // A user's placement drops them in a rollout, for which nothing waits.
    let by_ref = bed.addon("by-ref", "plain");
    by_ref.members_get("deployment by-ref", "{.kind}", ["", ""]);
}

pub(super) fn deletion_waits_for_finalizers(bed: &Bed) {
    let addon = bed.addon("slow", "plain");
    addon.install("1.0.0", &json!({}));
    let set_finalizers = |member: &str, list: serde_json::Value| {
        let patch = json!({"metadata": {"finalizers": list}});
        let command = format!("patch deployment slow -n slow --type=merge -p {patch}");
        bed.fleet.kubectl(member, &command);
    };
    for member in MEMBERS {
        set_finalizers(member, json!(["example.com/slow"]));
    }
    bed.fleet.kubectl("hub", "delete addon slow --wait=false");
    for member in MEMBERS {
        eventually("a binding waits for the deletion", || {
            let bindings = "clusterresourcebindings -l kubernetes-fleet.io/parent-CRP=addon-slow";
            let path = format!(r#"{{.items[?(@.spec.targetCluster=="{member}")].status}}"#);
            bed.fleet
                .get("hub", bindings, &path)
                .contains("example.com/slow")
        });
    }
    for member in MEMBERS {
        assert_ne!(unchanged_for(QUIET, || addon.get("{.kind}")), "");
        set_finalizers(member, json!(null));
    }
    eventually("the Addon is gone", || addon.get("{.kind}").is_empty());
}

pub(super) fn deletion_does_not_wait_for_a_protected_placement(bed: &Bed) {
    let placement = json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ClusterResourcePlacement",
        "metadata": {"name": "guarded", "annotations": {"windlass.dev/deletion-protection": "true"}},
        "spec": {"resourceSelectors": [{"group": "", "version": "v1", "kind": "Namespace", "name": "guarded"}],
                 "strategy": {"rollingUpdate": {"unavailablePeriodSeconds": 0}}}});
    bed.fleet.apply("hub", &placement.to_string());
    let addon = bed.addon("guarded", "plain");
    let fields = json!({"placement": {"ref": {"name": "guarded"}}});
    addon.install("1.0.0", &fields);
    let uids = || addon.on_members("deployment guarded", "{.metadata.uid}");
    let before = uids();
    addon.delete();
    addon.install("1.0.0", &fields);
    assert_eq!(uids(), before);
}

pub(super) fn change_of_an_addon_is_previewed(bed: &Bed) {
    let (addon, files) = (
        bed.addon("previewed", "plain"),
        App::new(&bed.fleet, "previewed"),
    );
    let plan = |replicas: u32| {
        let fields = json!({"values": {"replicas": replicas}});
        files.write(&[&addon.manifest("1.0.0", &fields).to_string()]);
        let helm = Helm::binary();
        files
            .run(&format!(
                "windlass plan -f $NS.yaml --helm-binary {}",
                helm.display()
            ))
            .unwrap()
    };
    has_all(
        &plan(1),
        &["would be new", "member-2", "Deployment previewed/previewed"],
    );
    addon.install("1.0.0", &json!({"values": {"replicas": 1}}));
    assert_eq!(plan(1), "No placement would change.\n");
    has_all(
        &plan(3),
        &[
            "change Deployment previewed/previewed",
            "-  replicas: 1",
            "+  replicas: 3",
        ],
    );
    assert_eq!(
        addon.on_members("deploy previewed", "{.spec.replicas}"),
        ["1"; 2]
    );
}

pub(super) fn addon_names_its_bake_time(bed: &Bed) {
    let addon = bed.addon("baked", "plain");
    let with_defaults = |text: &str| json!({"values": {"text": text}, "placement": {"inline": {}}});
    addon.install("1.0.0", &with_defaults("old"));
    addon.apply("1.0.0", &with_defaults("new"));
    addon.says("PlacementProgressing", "to stay available for 60 s");
    let [first, second] = addon.on_members(
        "deploy baked",
        "{.spec.template.metadata.annotations.checksum}",
    );
    assert_ne!(first, second);
    addon.install("1.0.0", &json!({"values": {"text": "new"}}));
}

pub(super) fn addon_waits_for_the_first_status_of_a_custom_resource(bed: &Bed) {
    let addon = bed.addon("database", "database");
    let strategy = json!({"rollingUpdate": {"unavailablePeriodSeconds": 600}});
    addon.apply(
        "1.0.0",
        &json!({"placement": {"inline": {"strategy": strategy}}}),
    );
    for member in MEMBERS {
        addon.says("PlacementProgressing", "waits for the first status");
        App::new(&bed.fleet, addon.name).kubectl(
            member,
            r#"patch databases.example.com main --subresource=status --type=merge -p {"status":{"phase":"Up"}}"#,
        );
    }
    addon.says("Available", "");
}
