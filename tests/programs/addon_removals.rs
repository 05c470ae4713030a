//! A storage system whose removal waits for the volumes that only its uninstall hook deletes.

use serde_json::{Value, json};
use windlass_tests::charts::Chart;
use windlass_tests::place::{App, crd, deployment};
use windlass_tests::{Group, QUIET, eventually, scenarios, unchanged_for};

use crate::addon_charts::bed::{Addon, Bed, DEPLOYMENT, MEMBERS};

/// The Job is suspended, so that a test can play it.
const UNINSTALL: &str = r#"
{{- if .Values.broken }}{{ fail "it is broken" }}{{ end }}
{apiVersion: v1, kind: ServiceAccount, metadata: {name: manager}}
---
apiVersion: v1
kind: Secret
metadata: {name: token, annotations: {helm.sh/hook: pre-delete}}
stringData: {token: confidential}
---
apiVersion: batch/v1
kind: Job
metadata: {name: prepare, annotations: {helm.sh/hook: "pre-install,pre-upgrade", helm.sh/hook-delete-policy: hook-succeeded}}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: "app:1"}]}}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: uninstall, annotations: {helm.sh/hook: pre-delete}}
spec:
  suspend: true
  template:
    spec:
      serviceAccountName: manager
      restartPolicy: Never
      containers: [{name: c, image: "app:{{ .Values.tag | default .Chart.Version }}"}]
"#;
const LOGIN: &str = r#"
{{- $old := (lookup "v1" "Secret" .Release.Namespace "db").data | default dict }}
{{- $password := $old.password | default (randAlphaNum 16 | b64enc) }}
{apiVersion: v1, kind: Secret, metadata: {name: db}, data: {password: {{ $password }}}}
---
{apiVersion: v1, kind: Secret, metadata: {name: login, annotations: {helm.sh/hook: pre-delete}}, data: {password: {{ $password }}}}
"#;
const ADVICE: &str = "The chart's pre-delete hook Job/uninstall is skipped; to run it, and let it delete data, set \
                      spec.hooks: RunWithDelete on the Addon";

pub(crate) fn tests() -> Vec<Group> {
    let scenarios = scenarios! { up;
        hook_that_is_turned_on_during_the_removal_finishes_it,
        hook_runs_once_and_what_it_leaves_needs_a_decision,
        removal_ends_without_the_hook_once_the_resources_are_deleted,
        hook_runs_although_its_version_has_not_reached_the_clusters,
        late_hook_has_each_clusters_values,
        late_hook_has_each_clusters_generated_password,
        removal_waits_for_a_hook_that_can_not_be_rendered,
        late_hook_does_not_run_against_the_workloads_of_others,
        hook_of_a_chart_version_that_waits_at_a_gate_does_not_run,
        hook_is_neither_named_nor_run_where_a_workload_is_kept,
        hook_can_be_turned_on_in_a_foreground_deletion,
        policy_that_matches_no_cluster_removes_nothing_until_it_is_confirmed,
    };
    vec![scenarios.build()]
}

fn up() -> Bed {
    Bed::with_charts("addon-removals", |_| {
        let definition = crd("Volume", "{{ .Release.Name }}.example.com", &["v1"]);
        let chart = |version| {
            let chart = Chart::new("storage", version).file("templates/a.yaml", DEPLOYMENT);
            chart.file("templates/crd.yaml", &format!("# Volumes\n{definition}"))
        };
        vec![
            chart("0.9.0"),
            chart("1.0.0").file("templates/uninstall.yaml", UNINSTALL),
            chart("1.1.0")
                .file("templates/uninstall.yaml", UNINSTALL)
                .file("templates/login.yaml", LOGIN),
        ]
    })
}

#[derive(Clone, Copy)]
struct Storage<'a> {
    addon: Addon<'a>,
    app: App<'a>,
}

impl<'a> Storage<'a> {
    const fn new(bed: &'a Bed, name: &'a str) -> Self {
        Self {
            addon: bed.addon(name, "storage"),
            app: App::new(&bed.fleet, name),
        }
    }

    /// Installs it, and creates a volume on each member.
    fn install(bed: &'a Bed, name: &'a str, fields: &Value) -> Self {
        let this = Self::new(bed, name);
        this.addon.install("1.0.0", fields);
        this.create_volumes();
        this
    }

    /// Only a removal that deletes data waits for them.
    fn create_volumes(self) {
        let disposable = format!(
            "annotate addon {} windlass.dev/disposable-data=true",
            self.app.name
        );
        self.app.fleet.kubectl("hub", &disposable);
        let (placement, path) = (
            format!("crp addon-{}", self.app.name),
            "{.metadata.annotations}",
        );
        eventually("the placement has the annotation", || {
            self.app.on("hub", &placement, path).contains("disposable")
        });
        let volume = "{apiVersion: $NS.example.com/v1, kind: Volume, metadata: {name: data, namespace: $NS}}";
        for member in MEMBERS {
            self.app.fleet.apply(member, &self.app.text(&[volume]));
        }
    }

    fn volume(self) -> String {
        format!("volumes.{}.example.com data", self.app.name)
    }

    fn on_each_member(self, command: &str) {
        for member in MEMBERS {
            self.app.kubectl(member, command);
        }
    }

    fn begin_deletion(self) {
        let command = format!("delete addon {} --wait=false", self.app.name);
        self.app.fleet.kubectl("hub", &command);
    }

    fn delete_until_it_waits(self) {
        self.begin_deletion();
        self.waits_with_advice(2);
    }

    /// Waits until both members wait for the volume, and this many name the hook.
    fn waits_with_advice(self, members: usize) {
        eventually(
            &format!("both members wait, and {members} name the hook"),
            || {
                let message = self
                    .addon
                    .get(r#"{.status.conditions[?(@.type=="Ready")].message}"#);
                [
                    message.matches("which holds Volume").count(),
                    message.matches(ADVICE).count(),
                ] == [2, members]
            },
        );
    }

    /// New versions then wait for an update run.
    fn hold_rollouts(self) {
        let external = json!({"type": "External", "rollingUpdate": null});
        self.set(&json!({"placement": {"inline": {"strategy": external}}}));
        let placement = format!("crp addon-{}", self.app.name);
        eventually("the placement waits for runs", || {
            self.app.on("hub", &placement, "{.spec.strategy.type}") == "External"
        });
    }

    fn set(self, spec: &Value) {
        let patch = json!({"spec": spec});
        let command = format!("patch addon {} --type=merge -p {patch}", self.app.name);
        self.app.fleet.kubectl("hub", &command);
    }

    fn hook_starts(self, images: [&str; 2]) {
        let image = "{.spec.template.spec.containers[0].image}";
        self.addon.members_get("job uninstall", image, images);
        let manager = format!("deployment {}", self.app.name);
        for needed in [
            &manager,
            "serviceaccount manager",
            "secret token",
            &self.volume(),
        ] {
            assert!(
                !self
                    .addon
                    .on_members(needed, "{.kind}")
                    .contains(&String::new()),
                "{needed}"
            );
        }
    }

    fn finish_hook(self) {
        self.on_each_member(r#"patch job uninstall --type=merge -p {"spec":{"suspend":false}}"#);
    }

    fn delete_volumes(self) {
        self.on_each_member(&format!("delete {}", self.volume()));
    }

    fn has_no_hook(self) {
        let jobs = || self.addon.on_members("job uninstall", "{.kind}").concat();
        assert_eq!(unchanged_for(QUIET, jobs), "");
    }

    fn is_removed(self) {
        eventually("the Addon is gone", || self.addon.get("{.kind}").is_empty());
        let namespace = format!("namespace {}", self.app.name);
        assert_eq!(self.addon.on_members(&namespace, "{.kind}"), ["", ""]);
    }
}

fn hook_that_is_turned_on_during_the_removal_finishes_it(bed: &Bed) {
    for (name, hooks) in [("from-run", "Run"), ("from-skip", "Skip")] {
        let storage = Storage::install(bed, name, &json!({"hooks": hooks}));
        storage.delete_until_it_waits();
        storage.has_no_hook();
        storage.set(&json!({"hooks": "RunWithDelete"}));
        storage.hook_starts(["app:1.0.0"; 2]);
        assert_eq!(storage.addon.on_members("job prepare", "{.kind}"), ["", ""]);
        for member in MEMBERS {
            let records = bed
                .fleet
                .get(member, "appliedworks", "{.items[*].metadata.annotations}");
            assert!(records.contains("uninstall") && !records.contains("confidential"));
        }
        storage.delete_volumes();
        storage.finish_hook();
        storage.is_removed();
    }
}

fn hook_runs_once_and_what_it_leaves_needs_a_decision(bed: &mut Bed) {
    let storage = Storage::install(bed, "once", &json!({"hooks": "Run"}));
    storage.delete_until_it_waits();
    storage.set(&json!({"hooks": "RunWithDelete"}));
    storage.hook_starts(["app:1.0.0"; 2]);
    bed.restart_hub();
    let storage = Storage::new(bed, "once");
    let uids = || storage.addon.on_members("job uninstall", "{.metadata.uid}");
    let first = uids();
    storage.finish_hook();
    storage.waits_with_advice(0);
    storage.addon.says(
        "Deleting",
        "annotate that with windlass.dev/allow-cascade=true",
    );
    assert_eq!(uids(), first);
    storage.on_each_member(
        "annotate customresourcedefinition volumes.once.example.com windlass.dev/allow-cascade=true",
    );
    storage.is_removed();
}

fn removal_ends_without_the_hook_once_the_resources_are_deleted(bed: &Bed) {
    let storage = Storage::install(bed, "by-hand", &json!({}));
    storage.delete_until_it_waits();
    storage.addon.says("Deleting", "move it, or delete it");
    storage.delete_volumes();
    storage.is_removed();
}

fn hook_runs_although_its_version_has_not_reached_the_clusters(bed: &Bed) {
    let storage = Storage::install(bed, "held", &json!({}));
    storage.hold_rollouts();
    storage.set(&json!({"hooks": "RunWithDelete"}));
    eventually("it is rendered", || {
        storage.addon.get("{.status.skippedHooks}").is_empty()
    });
    storage.begin_deletion();
    storage.hook_starts(["app:1.0.0"; 2]);
    storage.delete_volumes();
    storage.finish_hook();
    storage.is_removed();
}

fn late_hook_has_each_clusters_values(bed: &Bed) {
    let rule = json!({"name": "all", "values": {"tag": "${MEMBER-CLUSTER-NAME}"}});
    let storage = Storage::install(bed, "varied", &json!({"clusterValues": [rule]}));
    storage.delete_until_it_waits();
    storage.set(&json!({"hooks": "RunWithDelete"}));
    storage.hook_starts(["app:member-1", "app:member-2"]);
    storage
        .addon
        .says("Deleting", "windlass.dev/skip-delete-hooks=true");
    bed.fleet.kubectl(
        "hub",
        "annotate addon varied windlass.dev/skip-delete-hooks=true",
    );
    storage.delete_volumes();
    storage.is_removed();
}

fn late_hook_has_each_clusters_generated_password(bed: &Bed) {
    let storage = Storage::new(bed, "password");
    storage.addon.install("1.1.0", &json!({}));
    storage.create_volumes();
    let passwords = |secret| storage.addon.on_members(secret, "{.data.password}");
    let own = passwords("secret db");
    assert_ne!(own[0], own[1]);
    storage.delete_until_it_waits();
    storage.set(&json!({"hooks": "RunWithDelete"}));
    storage.hook_starts(["app:1.1.0"; 2]);
    assert_eq!(passwords("secret login"), own);
    storage.delete_volumes();
    storage.finish_hook();
    storage.is_removed();
}

fn removal_waits_for_a_hook_that_can_not_be_rendered(bed: &Bed) {
    let storage = Storage::install(bed, "broken", &json!({}));
    storage.set(&json!({"hooks": "RunWithDelete", "values": {"broken": true}}));
    storage.begin_deletion();
    storage.addon.says("Deleting", "it is broken");
    storage.set(&json!({"values": {"broken": false}}));
    storage.hook_starts(["app:1.0.0"; 2]);
    storage.delete_volumes();
    storage.finish_hook();
    storage.is_removed();
}

fn late_hook_does_not_run_against_the_workloads_of_others(bed: &Bed) {
    let storage = Storage::new(bed, "theirs");
    storage.on_each_member("create namespace theirs");
    for member in MEMBERS {
        bed.fleet
            .apply(member, &storage.app.text(&[&deployment("theirs", "", "")]));
    }
    let strategy = json!({"applyStrategy": {"whenToTakeOver": "Never"}});
    storage.addon.apply(
        "1.0.0",
        &json!({"placement": {"inline": {"strategy": strategy}}}),
    );
    let definition = "customresourcedefinition volumes.theirs.example.com";
    let established = r#"{.status.conditions[?(@.type=="Established")].status}"#;
    storage
        .addon
        .members_get(definition, established, ["True"; 2]);
    storage.create_volumes();
    storage.begin_deletion();
    storage.addon.says(
        "Deleting",
        "(removing; waiting for CustomResourceDefinition",
    );
    storage.set(&json!({"hooks": "RunWithDelete"}));
    storage.addon.says(
        "Deleting",
        "(removing; waiting for CustomResourceDefinition",
    );
    storage.has_no_hook();
    storage.delete_volumes();
    eventually("the Addon is gone", || {
        storage.addon.get("{.kind}").is_empty()
    });
}

fn hook_of_a_chart_version_that_waits_at_a_gate_does_not_run(bed: &Bed) {
    let storage = Storage::new(bed, "gated");
    storage
        .addon
        .install("0.9.0", &json!({"hooks": "RunWithDelete"}));
    storage.create_volumes();
    storage.hold_rollouts();
    storage.set(&json!({"chart": {"version": "1.0.0"}}));
    eventually("it is rendered", || {
        storage.addon.get("{.status.version}") == "1.0.0"
    });
    storage.begin_deletion();
    storage.waits_with_advice(0);
    storage.has_no_hook();
    storage.delete_volumes();
    storage.is_removed();
}

fn hook_is_neither_named_nor_run_where_a_workload_is_kept(bed: &Bed) {
    let storage = Storage::install(bed, "kept", &json!({}));
    storage.app.kubectl(
        MEMBERS[1],
        "annotate deployment kept windlass.dev/keep=true",
    );
    storage.begin_deletion();
    storage.waits_with_advice(1);
    storage.set(&json!({"hooks": "RunWithDelete"}));
    let jobs = || storage.addon.on_members("job uninstall", "{.kind}");
    eventually("one member runs the hook", || jobs()[0] == "Job");
    assert_eq!(unchanged_for(QUIET, || jobs().concat()), "Job");
}

fn hook_can_be_turned_on_in_a_foreground_deletion(bed: &Bed) {
    let storage = Storage::install(bed, "foreground", &json!({}));
    bed.fleet.kubectl(
        "hub",
        "delete addon foreground --cascade=foreground --wait=false",
    );
    storage.waits_with_advice(2);
    storage.set(&json!({"hooks": "RunWithDelete"}));
    storage.hook_starts(["app:1.0.0"; 2]);
    storage.delete_volumes();
    storage.finish_hook();
    storage.is_removed();
}

fn policy_that_matches_no_cluster_removes_nothing_until_it_is_confirmed(bed: &Bed) {
    let storage = Storage::new(bed, "typo");
    storage.addon.install("0.9.0", &json!({}));
    let uids = || {
        storage
            .addon
            .on_members("deployments", "{.items[*].metadata.uid}")
    };
    let before = uids();
    assert!(!before.contains(&String::new()));

    let terms = json!([{"labelSelector": {"matchLabels": {"env": "prd"}}}]);
    let required =
        json!({"requiredDuringSchedulingIgnoredDuringExecution": {"clusterSelectorTerms": terms}});
    let policy = json!({"placementType": "PickAll", "affinity": {"clusterAffinity": required}});
    storage.set(&json!({"placement": {"inline": {"policy": policy}}}));
    storage
        .addon
        .says("PlacementFailed", "This edit of the policy is held");
    assert_eq!(unchanged_for(QUIET, uids), before);

    bed.fleet.confirm_empty_policy("addon-typo");
    eventually("the workloads are gone", || uids() == ["", ""]);
}
