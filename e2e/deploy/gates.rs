//! Automatic runs of both scopes, on a hub with narrow rights and the guard rails.
//!
//! RBAC gives the tenant all rights on the relevant kinds, so only the guard rails can reject its requests. The user
//! `releaser` has only roles from the docs.

mod names;

use serde_json::{Value, json};
use windlass_tests::charts::Web;
use windlass_tests::{Fleet, Group, eventually, root, scenarios};

use super::{STRICT_OWNERS, forbidden, install_with_narrow_rights, start_hub_as_deployed};

const ADMIN: &str = "admin";
const RECORD: &str = "windlass.dev/ledger";

/// The check never passes, so each run waits until somebody skips it.
const SETTING: &str = "
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: tenant}, rules: [{
 apiGroups: ['', placement.kubernetes-fleet.io, placement.windlass.dev, apiextensions.k8s.io],
 resources: ['*'], verbs: ['*']}]}
---
{apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass, metadata: {name: production}, spec: {
 autoRun: {strategyName: all},
 checks: [{name: errors, prometheus: {url: 'URL'}, query: up, max: '0', interval: 1h}]}}
---
{API, kind: ClusterStagedUpdateStrategy, metadata: {name: all}, spec: {stages: [{name: all, labelSelector: {}}]}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: shop}, data: {a: '1'}}
";

/// The kinds of one scope, with kubectl's flag for the namespace.
struct Scope {
    manifest: &'static str,
    placement: &'static str,
    bindings: &'static str,
    runs: &'static str,
    checks: &'static str,
}

/// The first placement delivers the namespace that the second one needs.
const SCOPES: [Scope; 2] = [
    Scope {
        manifest: "{API, kind: ClusterResourcePlacement, metadata: {name: shop, CLASS}, spec: {strategy: \
                   {type: External}, resourceSelectors: [{group: '', version: v1, kind: Namespace, name: shop, \
                   selectionScope: NamespaceOnly}]}}",
        placement: "crp shop",
        bindings: "clusterresourcebindings",
        runs: "csur",
        checks: "cmcheck",
    },
    Scope {
        manifest: "{API, kind: ResourcePlacement, metadata: {name: shop, namespace: shop, CLASS}, spec: {strategy: \
                   {type: External}, resourceSelectors: [{group: '', version: v1, kind: ConfigMap, name: settings}]}}",
        placement: "rp shop -n shop",
        bindings: "resourcebindings -n shop",
        runs: "sur -n shop",
        checks: "mcheck -n shop",
    },
];

struct Bed {
    fleet: Fleet,
    _prometheus: Web,
}

pub(super) fn tests() -> Group {
    scenarios! { Bed::up;
        automatic_runs_start_and_wait_for_their_checks,
        only_the_hub_writes_metric_checks after [automatic_runs_start_and_wait_for_their_checks],
        only_the_hub_marks_runs_as_automatic after [automatic_runs_start_and_wait_for_their_checks],
        record_can_be_dropped_or_restored_but_not_forged after [automatic_runs_start_and_wait_for_their_checks],
        tenant_cannot_change_what_classes_rely_on after [automatic_runs_start_and_wait_for_their_checks],
        names::log_names_who_stops_and_resumes_a_run after [automatic_runs_start_and_wait_for_their_checks],
        check_is_skipped_once_and_in_the_name_of_the_user after [automatic_runs_start_and_wait_for_their_checks],
        names::decisions_need_the_own_name_and_skips_a_right after [automatic_runs_start_and_wait_for_their_checks],
        names::names_cover_reasons_versions_and_states after [automatic_runs_start_and_wait_for_their_checks],
        names::log_has_verified_names_and_only_the_hub_writes_it after [automatic_runs_start_and_wait_for_their_checks],
        class_with_a_mistake_is_refused_and_only_the_hub_writes_its_status after [automatic_runs_start_and_wait_for_their_checks],
        example_policy_requires_a_class after [automatic_runs_start_and_wait_for_their_checks],
        held_placement_has_a_metric after [check_is_skipped_once_and_in_the_name_of_the_user],
        replaced_placement_gets_its_record_back_without_a_run after [check_is_skipped_once_and_in_the_name_of_the_user],
        no_hub_request_was_forbidden after [check_is_skipped_once_and_in_the_name_of_the_user],
        checks_are_deleted_with_their_placement_or_namespace after [automatic_runs_start_and_wait_for_their_checks],
    }
    .build()
}

fn expanded(manifests: &str) -> String {
    manifests
        .replace("API", "apiVersion: placement.kubernetes-fleet.io/v1beta1")
        .replace("CLASS", "annotations: {windlass.dev/class: production}")
}

impl Bed {
    fn up() -> Self {
        let mut fleet = Fleet::real_with("deploy-gates", 1, &STRICT_OWNERS);
        install_with_narrow_rights(&fleet, "gates");
        let prometheus = Web::start();
        fleet.apply("hub", &expanded(SETTING).replace("URL", &prometheus.url()));
        apply_example(&fleet, "dashboard-rights");
        apply_example(&fleet, "skip-rights");
        for (role, user) in [
            ("tenant", "tenant"),
            ("windlass-skip-checks", "releaser"),
            ("windlass-dashboard-view", "viewer"),
        ] {
            let args =
                format!("create clusterrolebinding {role} --clusterrole={role} --user={user}");
            fleet.kubectl("hub", &args);
        }
        start_hub_as_deployed(&mut fleet);
        fleet.join("member-1");
        Self {
            fleet,
            _prometheus: prometheus,
        }
    }

    fn ask(&self, who: &str, request: &str, input: &str) -> Result<String, String> {
        let args = match who {
            ADMIN => request.to_owned(),
            user => format!("{request} --as={user}"),
        };
        self.fleet.try_kubectl("hub", &args, Some(input))
    }

    /// Sends a dry run. It must be rejected with the expected words, or accepted if there are none.
    #[track_caller]
    fn expect(&self, who: &str, request: &str, input: &str, expected: &str) {
        let answer = self.ask(who, &format!("{request} --dry-run=server"), input);
        let is_expected = match &answer {
            Ok(_) => expected.is_empty(),
            Err(error) => !expected.is_empty() && error.contains(expected),
        };
        assert!(is_expected, "{who}: {request} {input}: {answer:?}");
    }

    #[track_caller]
    fn expect_patch(&self, who: &str, object: &str, patch: &Value, expected: &str) {
        self.expect(
            who,
            &format!("patch {object} --type=merge -p {patch}"),
            "",
            expected,
        );
    }

    fn names(&self, kind: &str) -> String {
        self.fleet.get("hub", kind, "{.items[*].metadata.name}")
    }

    /// The only object of a kind, as arguments for kubectl.
    fn only(&self, kind: &str) -> String {
        format!("{kind} {}", self.names(kind))
    }

    /// An object under another name, as a backup tool would create it.
    fn copy(&self, object: &str) -> Value {
        let text = self.fleet.kubectl("hub", &format!("get {object} -o json"));
        let mut copy: Value = serde_json::from_str(&text).unwrap();
        let old = copy["metadata"].take();
        copy["metadata"] = json!({ "name": "copy", "namespace": old["namespace"], "labels": old["labels"],
                                   "annotations": old["annotations"] });
        copy.as_object_mut().unwrap().remove("status");
        copy
    }

    fn condition(&self, object: &str, type_: &str, field: &str) -> String {
        self.fleet.condition(object, type_, field)
    }
}

fn apply_example(fleet: &Fleet, name: &str) {
    let path = root().join(format!("docs/examples/{name}.yaml"));
    fleet.apply("hub", &std::fs::read_to_string(path).unwrap());
}

fn annotation(key: &str, value: Option<&str>) -> Value {
    json!({ "metadata": { "annotations": { key: value } } })
}

fn automatic_runs_start_and_wait_for_their_checks(bed: &Bed) {
    for scope in &SCOPES {
        bed.ask("tenant", "create -f -", &expanded(scope.manifest))
            .unwrap();
        eventually("the run waits for its check", || {
            !bed.names(scope.checks).is_empty()
                && bed
                    .condition(&bed.only(scope.runs), "Progressing", "message")
                    .contains(r#"check "errors""#)
        });
        let listed = bed.ask("viewer", &format!("get {}", scope.checks), "");
        assert!(listed.unwrap().contains("errors"));
    }
    assert_eq!(
        bed.fleet
            .get("member-1", "cm settings -n shop", "{.data.a}"),
        "1"
    );
}

fn only_the_hub_writes_metric_checks(bed: &Bed) {
    let (only_hub, only_skip) = ("only the hub does", "may change only spec.skippedBy");
    for scope in &SCOPES {
        let check = bed.only(scope.checks);
        bed.expect(
            "tenant",
            "create -f -",
            &bed.copy(&check).to_string(),
            only_hub,
        );
        bed.expect("tenant", &format!("delete {check}"), "", only_hub);
        let passed = json!({ "status": { "phase": "Passed" } });
        bed.expect_patch(
            "tenant",
            &format!("{check} --subresource=status"),
            &passed,
            only_hub,
        );
        for patch in [
            json!({ "spec": { "runName": "other" } }),
            json!({ "spec": { "runUID": "other" } }),
            json!({ "spec": { "stageName": "other" } }),
            json!({ "spec": { "checkName": "other", "skippedBy": "tenant" } }),
            json!({ "metadata": { "labels": null } }),
            json!({ "metadata": { "ownerReferences": null } }),
            json!({ "metadata": { "finalizers": ["example.com/a"] } }),
            annotation("a", Some("b")),
        ] {
            bed.expect_patch("tenant", &check, &patch, only_skip);
        }
    }
}

fn only_the_hub_marks_runs_as_automatic(bed: &Bed) {
    let (label, intent) = ("windlass.dev/auto-run", "windlass.dev/auto-run-intent");
    let refusal = "may not set or remove the label windlass.dev/auto-run";
    for scope in &SCOPES {
        let run = bed.only(scope.runs);
        for (patch, expected) in [
            (
                json!({ "metadata": { "labels": { label: "catch-up" } } }),
                refusal,
            ),
            (
                json!({ "metadata": { "labels": { label: null } } }),
                refusal,
            ),
            (annotation(intent, Some("{}")), refusal),
            (annotation(intent, None), refusal),
            (annotation("a", Some("b")), ""),
            (json!({ "spec": { "state": "Stop" } }), ""),
        ] {
            bed.expect_patch("tenant", &run, &patch, expected);
        }
        bed.expect("tenant", &format!("delete {run}"), "", "");
        let copy = bed.copy(&run);
        for (who, dropped, expected) in [
            (ADMIN, &[][..], ""),
            ("tenant", &["labels"], refusal),
            ("tenant", &["annotations"], refusal),
            ("tenant", &["labels", "annotations"], ""),
        ] {
            let mut copy = copy.clone();
            for field in dropped {
                copy["metadata"][field] = Value::Null;
            }
            bed.expect(who, "create -f -", &copy.to_string(), expected);
        }
    }
}

fn record_can_be_dropped_or_restored_but_not_forged(bed: &Bed) {
    let refusal = "may not set the annotation windlass.dev/ledger";
    for scope in &SCOPES {
        let copy = bed.copy(scope.placement).to_string();
        assert!(copy.contains(RECORD), "{copy}");
        bed.expect("tenant", "create -f -", &copy, refusal);
        bed.expect(ADMIN, "create -f -", &copy, "");
        for (patch, expected) in [
            (annotation(RECORD, Some("{}")), refusal),
            (annotation(RECORD, None), ""),
            (json!({ "metadata": { "annotations": null } }), ""),
            (annotation("a", Some("b")), ""),
        ] {
            bed.expect_patch("tenant", scope.placement, &patch, expected);
        }
        bed.expect(
            "tenant",
            "apply --server-side --force-conflicts -f -",
            &expanded(scope.manifest),
            "",
        );
    }
}

fn tenant_cannot_change_what_classes_rely_on(bed: &Bed) {
    for scope in &SCOPES {
        let binding = bed.only(scope.bindings);
        for (key, expected) in [
            ("windlass.dev/replaces-uid", "the rest belongs to the hub"),
            (
                "windlass.dev/available-digests",
                "the rest belongs to the hub",
            ),
            ("windlass.dev/last-available", "the rest belongs to the hub"),
            (
                "windlass.dev/replaces-version",
                "the rest belongs to the hub",
            ),
            ("example.com/note", ""),
        ] {
            bed.expect_patch("tenant", &binding, &annotation(key, Some("a")), expected);
        }
    }
    for crd in [
        "placementclasses.placement.windlass.dev",
        "metricchecks.placement.windlass.dev",
        "addons.addons.windlass.dev",
        "runtimes.workloads.windlass.dev",
    ] {
        bed.expect(
            "tenant",
            &format!("delete crd {crd}"),
            "",
            "CRDs of the fleet",
        );
    }
    let secret = "create secret generic chat -n fleet-system";
    bed.expect("tenant", secret, "", "it belongs to the fleet");
}

fn check_is_skipped_once_and_in_the_name_of_the_user(bed: &Bed) {
    let by = |name: Option<&str>| json!({ "spec": { "skippedBy": name } });
    let (own_name, once) = ("only to their own user name", "already skipped");
    for scope in &SCOPES {
        let check = bed.only(scope.checks);
        for (who, name, expected) in [
            ("releaser", "tenant", own_name),
            ("releaser", "Releaser", own_name),
            (ADMIN, "releaser", own_name),
            ("viewer", "viewer", "cannot patch"),
        ] {
            bed.expect_patch(who, &check, &by(Some(name)), expected);
        }
        let skip = format!("patch {check} --type=merge -p {}", by(Some("releaser")));
        bed.ask("releaser", &skip, "").unwrap();
        for (who, name) in [
            ("tenant", Some("tenant")),
            ("releaser", None),
            (ADMIN, None),
        ] {
            bed.expect_patch(who, &check, &by(name), once);
        }
        bed.expect(
            ADMIN,
            "create -f -",
            &bed.copy(&check).to_string(),
            own_name,
        );
        eventually("the run succeeds", || {
            bed.condition(&bed.only(scope.runs), "Succeeded", "status") == "True"
                && bed.condition(scope.placement, "AutoRun", "reason") == "UpToDate"
        });
    }
}

fn class_with_a_mistake_is_refused_and_only_the_hub_writes_its_status(bed: &Bed) {
    let class = "placementclass production";
    let check = |more: Value| {
        let mut check = json!({ "name": "a", "prometheus": { "url": "http://127.0.0.1" }, "query": "up", "max": "1" });
        check
            .as_object_mut()
            .unwrap()
            .extend(more.as_object().cloned().unwrap());
        json!({ "checks": [check] })
    };
    for (spec, expected) in [
        (check(json!({ "min": "1e-3" })), ""),
        (check(json!({ "min": "2" })), "min must not be above max"),
        (check(json!({ "max": "1%" })), "spec.checks[0].max"),
        (check(json!({ "interval": "25h" })), "interval must be"),
        (json!({ "autoRun": { "settleTime": "25h" } }), "at most 24h"),
        (
            json!({ "autoRun": { "onNewVersion": "Cancel" } }),
            "Unsupported value",
        ),
        (
            json!({ "windows": [{ "kind": "Deny", "end": "24.12.2026" }] }),
            "spec.windows[0].end",
        ),
        (
            json!({ "windows": [{ "kind": "Allow", "from": "09:00", "duration": "200h" }] }),
            "from 1s to 168h",
        ),
    ] {
        bed.expect_patch(ADMIN, class, &json!({ "spec": spec }), expected);
    }
    eventually("the class is valid", || {
        bed.condition(class, "Valid", "status") == "True"
    });
    let status = json!({ "status": { "lastValidSpec": null } });
    bed.expect_patch(
        "tenant",
        &format!("{class} --subresource=status"),
        &status,
        "only the hub does",
    );
}

fn example_policy_requires_a_class(bed: &Bed) {
    apply_example(&bed.fleet, "require-class");
    let (placement, class) = (SCOPES[1].placement, "windlass.dev/class");
    bed.fleet.kubectl("hub", "create ns live");
    bed.fleet
        .kubectl("hub", "label ns live environment=production");
    let valid = expanded(SCOPES[1].manifest).replace("namespace: shop", "namespace: live");
    eventually("the policy is in force", || {
        let other = valid.replace("production", "other");
        bed.ask("tenant", "create -f - --dry-run=server", &other)
            .is_err()
    });
    for (manifest, expected) in [
        (valid.clone(), ""),
        (valid.replace(class, "a"), "set the annotation"),
        (valid.replace("production", "other"), "set the annotation"),
        (
            valid
                .replace("External", "RollingUpdate")
                .replace("name: shop", "name: rolling"),
            "",
        ),
    ] {
        bed.expect("tenant", "create -f -", &manifest, expected);
    }
    bed.expect_patch("tenant", placement, &annotation(class, None), "");
}

fn held_placement_has_a_metric(bed: &Bed) {
    let series = r#"windlass_placement_held{placement="shop/shop",reason="ClassNotFound"} 1"#;
    for (class, is_held) in [("missing", true), ("production", false)] {
        let args = format!("annotate rp shop -n shop --overwrite windlass.dev/class={class}");
        bed.fleet.kubectl("hub", &args);
        eventually("the metric follows the condition", || {
            bed.fleet.http("/metrics").unwrap().contains(series) == is_held
        });
    }
}

fn replaced_placement_gets_its_record_back_without_a_run(bed: &Bed) {
    for scope in &SCOPES {
        let run = bed.names(scope.runs);
        bed.ask(
            "tenant",
            &format!("annotate {} {RECORD}-", scope.placement),
            "",
        )
        .unwrap();
        eventually("the record has the version that succeeded", || {
            let path = r"{.metadata.annotations.windlass\.dev/ledger}";
            bed.fleet
                .get("hub", scope.placement, path)
                .contains("Succeeded")
                && bed.condition(scope.placement, "AutoRun", "reason") == "UpToDate"
        });
        assert_eq!(bed.names(scope.runs), run);
    }
}

/// It runs before a namespace is deleted, because a terminating namespace also answers with 403.
fn no_hub_request_was_forbidden(bed: &Bed) {
    assert_eq!(forbidden(&bed.fleet), [""; 0]);
}

/// The guard rails don't block the garbage collector or the namespace controller.
fn checks_are_deleted_with_their_placement_or_namespace(bed: &Bed) {
    bed.ask("tenant", "delete crp shop --wait=false", "")
        .unwrap();
    bed.ask("tenant", "delete ns shop --timeout=60s", "")
        .unwrap();
    eventually("runs and checks are deleted", || {
        bed.names("csur,sur,cmcheck,mcheck -A").is_empty()
    });
}
