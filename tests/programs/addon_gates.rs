//! An Addon passes its class and its dependencies to its placement, and reports the gate that it waits for.

mod names;

use windlass_tests::charts::{Chart, Helm, Web};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const CONFIG: &str =
    "{apiVersion: v1, kind: ConfigMap, metadata: {name: c}, data: {v: '{{ .Values.v }}'}}";
/// Adds a second kind of envelope to the render.
const ROLE: &str = "{{ if eq .Values.v \"wide\" }}
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: '{{ .Release.Name }}'}}
{{ end }}";
/// Runs until somebody resumes it.
const HOOK: &str = "{apiVersion: batch/v1, kind: Job, metadata: {name: migrate, annotations: {helm.sh/hook: pre-upgrade}},
    spec: {suspend: true, template: {spec: {restartPolicy: Never, containers: [{name: c, image: 'example/migrate:1'}]}}}}";
const CLASSES: &str = "
{apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass, metadata: {name: frozen},
 spec: {windows: [{kind: Deny, end: '2099-01-01T00:00:00Z'}]}}
---
{apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass, metadata: {name: auto},
 spec: {autoRun: {strategyName: all}}}
---
{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterStagedUpdateStrategy, metadata: {name: all},
 spec: {stages: [{name: all, labelSelector: {}}]}}
";
const INLINE: &str = "{inline: {strategy: {rollingUpdate: {unavailablePeriodSeconds: 1}}}}";
const FROZEN: &str = "windlass.dev/class: frozen";

pub(crate) fn tests() -> Vec<Group> {
    let scenarios = scenarios! { Bed::up;
        class_gates_an_addon_from_its_creation_and_with_each_change,
        each_render_gets_exactly_one_automatic_run,
        addon_waits_for_the_addon_that_it_depends_on,
        commands_take_an_addon,
        names::every_command_takes_the_name_of_an_addon,
        names::wait_is_about_the_latest_spec_of_an_addon,
        names::an_addon_waits_for_a_paused_cluster_even_after_it_joins_again,
        names::wait_names_what_an_addon_lacks,
        names::an_override_that_fails_ends_the_wait_for_an_addon,
        names::a_placement_keeps_its_name_beside_an_addon,
        snapshot_has_the_chart_version_and_the_name_of_its_render,
        addon_shows_the_chart_version_that_runs,
        referenced_placement_must_have_the_class_of_its_addon,
    };
    vec![scenarios.build()]
}

struct Bed {
    fleet: Fleet,
    _repository: (Helm, Web),
}

impl Bed {
    fn up() -> Self {
        let mut fleet = fleets::with_crds("addon-gates", 1);
        let (helm, web) = (Helm::new("addon-gates"), Web::start());
        std::fs::create_dir_all(helm.path("charts")).unwrap();
        web.serve("/charts", &helm.path("charts"));
        let chart = Chart::new("small", "1.0.0").file("templates/config.yaml", CONFIG);
        helm.pack("charts", &chart.file("templates/role.yaml", ROLE));
        for version in ["1.0.0", "1.1.0"] {
            let chart = Chart::new("hooked", version).file("templates/hook.yaml", HOOK);
            helm.pack(
                "charts",
                &chart.file(
                    "templates/config.yaml",
                    &CONFIG.replace(".Values.v", ".Chart.Version"),
                ),
            );
        }
        helm.index("charts");
        start(&mut fleet);
        fleet.join("member-1");
        fleet.apply("hub", CLASSES);
        let repository = format!(
            "{{apiVersion: addons.windlass.dev/v1alpha1, kind: AddonRepository, metadata: {{name: charts}},
              spec: {{url: '{}/charts'}}}}",
            web.url()
        );
        fleet.apply("hub", &repository);
        Self {
            fleet,
            _repository: (helm, web),
        }
    }

    fn apply(&self, name: &str, annotations: &str, value: &str, placement: &str) {
        let addon = format!(
            "
apiVersion: addons.windlass.dev/v1alpha1
kind: Addon
metadata: {{name: {name}, annotations: {{{annotations}}}}}
spec: {{chart: {{repository: charts, name: small}}, namespace: {name}, values: {{v: {value}}}, placement: {placement}}}
"
        );
        self.fleet.apply("hub", &addon);
    }

    /// Waits until the condition Ready of the Addon's current generation has this reason and these words.
    fn says(&self, addon: &str, reason: &str, words: &str) {
        let get = |path: &str| self.fleet.get("hub", &format!("addon {addon}"), path);
        let ready = |field: &str| {
            get(&format!(
                "{{.status.conditions[?(@.type==\"Ready\")].{field}}}"
            ))
        };
        eventually(&format!("addon {addon}: {reason}: {words}"), || {
            ready("observedGeneration") == get("{.metadata.generation}")
                && ready("reason") == reason
                && ready("message").contains(words)
        });
    }

    /// The value that the member has; empty if it has none.
    fn value(&self, addon: &str) -> String {
        self.fleet
            .get("member-1", &format!("configmap c -n {addon}"), "{.data.v}")
    }

    fn runs(&self, addon: &str, value: &str) {
        eventually(&format!("{addon} has {value}"), || {
            self.value(addon) == value
        });
        self.says(addon, "Available", "");
    }
}

fn start(fleet: &mut Fleet) {
    fleet.start_hub_with(&[&format!("--helm-binary={}", Helm::binary().display())]);
}

fn snapshot_has_the_chart_version_and_the_name_of_its_render(bed: &Bed) {
    let path = r"{.metadata.annotations.windlass\.dev/chart-version} {.metadata.annotations.windlass\.dev/revision}";
    for (index, (revision, value, expected)) in [
        ("a", "one", "1.0.0 a"),
        ("b", "two", "1.0.0 b"),
        ("b", "three", "1.0.0 b-changed"),
    ]
    .into_iter()
    .enumerate()
    {
        let name = format!("windlass.dev/revision: {revision}, windlass.dev/chart-version: forged");
        bed.apply("named", &name, value, INLINE);
        bed.runs("named", value);
        let snapshot = format!("clusterresourcesnapshot addon-named-{index}-snapshot");
        assert_eq!(bed.fleet.get("hub", &snapshot, path), expected);
    }
}

fn class_gates_an_addon_from_its_creation_and_with_each_change(bed: &Bed) {
    bed.apply("web", FROZEN, "one", INLINE);
    bed.says("web", "WindowClosed", "opens at 2099-01-01T00:00:00Z");
    assert_eq!(bed.value("web"), "");
    bed.apply("web", "windlass.dev/class: typo", "one", INLINE);
    bed.says("web", "ClassNotFound", "PlacementClass typo does not exist");
    bed.apply("web", "", "one", INLINE);
    bed.says(
        "web",
        "ClassRemoved",
        "windlass run skip addon-web --windows",
    );
    assert_eq!(bed.value("web"), "");
    bed.apply("web", "", "zero", INLINE);
    bed.runs("web", "zero");
    bed.apply("web", "", "one", INLINE);
    bed.runs("web", "one");

    // The class and the new values come with one change.
    bed.apply("web", FROZEN, "two", INLINE);
    bed.says("web", "WindowClosed", "");
    assert_eq!(bed.value("web"), "one");

    bed.fleet.kubectl(
        "hub",
        "annotate crp addon-web windlass.dev/class=typo --overwrite",
    );
    eventually("the placement has the Addon's class again", || {
        bed.fleet
            .get("hub", "crp addon-web", "{.metadata.annotations}")
            .contains("\"frozen\"")
    });
}

fn each_render_gets_exactly_one_automatic_run(bed: &mut Bed) {
    let (class, external) = (
        "windlass.dev/class: auto",
        "{inline: {strategy: {type: External}}}",
    );
    let runs = |bed: &Bed| {
        let ended = "{.items[*].status.conditions[?(@.type==\"Succeeded\")].status}";
        let get = |path| bed.fleet.get("hub", "clusterstagedupdateruns", path);
        eventually("all runs have succeeded", || {
            get(ended).matches("True").count()
                == get("{.items[*].metadata.name}").split_whitespace().count()
        });
        get(ended).matches("True").count()
    };
    bed.apply("staged", "", "zero", INLINE);
    bed.runs("staged", "zero");
    for (count, value, placement) in [
        (1, "one", INLINE),
        (2, "wide", INLINE),
        (3, "three", external),
    ] {
        bed.apply("staged", class, value, placement);
        bed.runs("staged", value);
        assert_eq!(runs(bed), count, "{value}");
    }
    let version = |bed: &Bed| {
        bed.fleet.get(
            "hub",
            "crp addon-staged",
            "{.metadata.generation} {.metadata.annotations}",
        )
    };
    // The hub reports this only when the ledger has the last run's success.
    bed.fleet
        .wait_for_reason("crp addon-staged", "AutoRun", "UpToDate");
    let before = version(bed);
    bed.fleet.kill_hub();
    start(&mut bed.fleet);
    let _ = bed.fleet.settled(|_| true);
    assert_eq!((version(bed), runs(bed)), (before, 3));
}

fn addon_waits_for_the_addon_that_it_depends_on(bed: &Bed) {
    bed.apply("app", "windlass.dev/depends-on: base", "one", INLINE);
    bed.says("app", "DependencyNotFound", "dependency base");
    bed.apply("base", FROZEN, "one", INLINE);
    bed.says("app", "DependencyNotReady", "addon-base");
    assert_eq!(bed.value("app"), "");
    bed.apply("base", "windlass.dev/depends-on: app", "one", INLINE);
    bed.says(
        "app",
        "DependencyCycle",
        "addon-app -> addon-base -> addon-app",
    );
    // The render that the freeze has held would still wait.
    bed.apply("base", "", "two", INLINE);
    bed.runs("app", "one");
}

fn commands_take_an_addon(bed: &Bed) {
    let hub = bed.fleet.kubeconfig("hub").display().to_string();
    let windlass = |words: &str| {
        let words = Vec::from_iter(words.split(' ').chain(["--kubeconfig", &hub]));
        bed.fleet.windlass(&words).unwrap()
    };
    for value in ["one", "two"] {
        bed.apply("dns", "", value, INLINE);
        bed.runs("dns", value);
    }
    windlass("rollback addon/dns");
    eventually("the member has the first render", || {
        bed.value("dns") == "one"
    });
    // The Addon writes its placement again.
    bed.apply("dns", FROZEN, "three", INLINE);
    bed.says("dns", "Paused", "paused by ");
    let history = windlass("history dns");
    assert!(history.contains("changed: ConfigMap dns/c"), "{history}");
    windlass("resume addon/dns");
    bed.says("dns", "WindowClosed", "");
    assert_eq!(bed.value("dns"), "one");
    windlass("run skip addon/dns --windows");
    bed.runs("dns", "three");
}

fn addon_shows_the_chart_version_that_runs(bed: &Bed) {
    let fleet = &bed.fleet;
    let windlass = |words: &str| windlass_tests::pages::run(fleet, &format!("windlass {words}"));
    let apply = |version: &str| {
        let addon = format!(
            "{{apiVersion: addons.windlass.dev/v1alpha1, kind: Addon, metadata: {{name: db}}, spec: {{namespace: db,
              chart: {{repository: charts, name: hooked, version: {version}}}, hooks: Run, placement: {INLINE}}}}}"
        );
        fleet.apply("hub", &addon);
    };
    let running = || fleet.get("hub", "addon db", "{.status.runningVersion}");
    apply("1.0.0");
    bed.runs("db", "1.0.0");
    assert_eq!(running(), "1.0.0");

    apply("1.1.0");
    bed.says("db", "PlacementProgressing", "running its hooks");
    assert_eq!(running(), "1.0.0");
    eventually("the hook has started", || {
        !fleet
            .get("member-1", "job migrate -n db", "{.kind}")
            .is_empty()
    });
    fleet.kubectl(
        "member-1",
        r#"patch job migrate -n db --type=merge -p {"spec":{"suspend":false}}"#,
    );
    bed.runs("db", "1.1.0");
    eventually("only the new chart runs", || running() == "1.1.0");

    windlass("rollback addon/db --wait");
    assert_eq!(bed.value("db"), "1.0.0");
    bed.says("db", "RolledBack", "1 of 1 cluster has version 0");
    eventually("only the old chart runs", || running() == "1.0.0");
    assert_eq!(fleet.get("hub", "addon db", "{.status.version}"), "1.1.0");
    let status = windlass("status addon/db");
    assert!(
        status.starts_with("Addon db: Rolled back, not ready for ") && status.contains(" 1.0.0; "),
        "{status}"
    );
    let list = windlass("status addons");
    assert!(
        list.lines()
            .any(|it| it.starts_with("db ") && it.contains(" 1.0.0 ")),
        "{list}"
    );
    let log = || windlass("history addon/db");
    eventually("the log has the end", || log().contains("are back on"));
    let entries = [
        "Placed version 1 (chart 1.1.0)",
        "rolled back to version 0 (chart 1.0.0)",
    ];
    windlass_tests::place::has_all(&log(), &entries);
}

const MINE: &str = "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {name: mine}
spec:
  resourceSelectors:
  - {group: '', version: v1, kind: Namespace, name: own, selectionScope: NamespaceWithResourceSelectors}
  - {group: placement.kubernetes-fleet.io, version: v1beta1, kind: ResourceEnvelope,
     labelSelector: {matchLabels: {addons.windlass.dev/addon: own}}}
";

fn referenced_placement_must_have_the_class_of_its_addon(bed: &Bed) {
    let reference = "{ref: {name: mine}}";
    let render = || bed.fleet.get("hub", "addon own", "{.status.renderDigest}");
    bed.apply("own", FROZEN, "one", reference);
    bed.says("own", "PlacementNotFound", "windlass.dev/class=frozen");
    assert_eq!(render(), "");
    bed.fleet.apply("hub", MINE);
    bed.apply("own", "", "one", reference);
    bed.runs("own", "one");

    let before = render();
    bed.apply("own", FROZEN, "two", reference);
    bed.says("own", "PlacementGatesDiffer", "windlass.dev/class=frozen");
    assert_eq!(render(), before);
    bed.fleet
        .kubectl("hub", "annotate crp mine windlass.dev/class=frozen");
    bed.says("own", "WindowClosed", "");
    assert_eq!(bed.value("own"), "one");
}
