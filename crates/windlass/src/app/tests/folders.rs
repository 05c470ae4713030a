//! The placement, the overrides, the sources of Secrets and the hooks among an app's files.

use serde_json::{Value, json};
use windlass_objects::ObjectId;

use super::super::kept::NamespaceFlags;
use super::super::objects::AppObjects;
use super::super::placement::RequestedApp;
use super::super::policy::PolicyFlags;
use super::super::secrets::plain_text_warning;
use super::super::version::AppVersion;
use super::read_app;

const API: &str = "apiVersion: placement.kubernetes-fleet.io/v1";
const NAMESPACE: &str = "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}";
const MAP: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: shop}}";
const DB: &str = "resourceSelectors: [{group: '', version: v1, kind: Secret, name: db}]";
const RULE: &str = "clusterSelector: {clusterSelectorTerms: []}, overrideType: Delete";
const ENCRYPTED: &str =
    "{apiVersion: v1, kind: Secret, metadata: {name: db, namespace: shop}, sops: {version: '3'}}";

fn placement(spec: &str) -> String {
    format!("{{{API}, kind: ClusterResourcePlacement, metadata: {{name: shop}}, spec: {{{spec}}}}}")
}

fn override_of_map(spec: &str, rule: &str) -> String {
    format!(
        "{{{API}, kind: ResourceOverride, metadata: {{name: o, namespace: shop}}, spec: {{{spec} \
         resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: a}}], policy: {{overrideRules: [{{{rule}}}]}}}}}}"
    )
}

/// The first object is in line 1, the second in line 3, and so on.
fn read(case: &str, objects: &[&str], asked: RequestedApp<'_>) -> Result<AppObjects, String> {
    let text = objects.join("\n---\n");
    read_app(
        case,
        &[("a.yaml", &text)],
        asked,
        &NamespaceFlags::default(),
    )
}

fn manifest(app: AppObjects) -> Result<Value, String> {
    let built = AppVersion::of(app)
        .unwrap()
        .build_placement(None, &PolicyFlags::default());
    built.map(|it| it.0).map_err(|it| it.to_string())
}

fn names(objects: &[Value]) -> Vec<String> {
    objects
        .iter()
        .map(|it| ObjectId::of(it).to_string())
        .collect()
}

#[test]
fn placement_names_the_app_and_must_agree_with_the_arguments() {
    let (wide, own) = (
        placement(""),
        placement("").replace("ClusterResource", "Resource"),
    );
    let in_shop = own.replace("name: shop", "name: shop, namespace: shop");
    for (file, name, namespace, expected) in [
        (&*wide, None, None, "shop"),
        (
            &wide.replace("name: shop", "name: shop, namespace: x"),
            Some("shop"),
            None,
            "shop",
        ),
        (&in_shop, None, None, "shop/shop"),
        (&own, None, Some("shop"), "shop/shop"),
        (
            &wide,
            Some("web"),
            None,
            "a.yaml:3: the manifest is for shop, not for web",
        ),
        (
            &in_shop,
            None,
            Some("x"),
            "a.yaml:3: the manifest is for namespace shop, not x",
        ),
        (
            &wide,
            None,
            Some("shop"),
            "a.yaml:3: a ClusterResourcePlacement has no namespace",
        ),
        (NAMESPACE, None, None, "the files have no placement"),
    ] {
        let found = read("named", &[MAP, file], RequestedApp { name, namespace });
        match found {
            Ok(app) => assert_eq!(app.key.to_string(), expected),
            Err(error) => assert!(error.starts_with(expected), "{error}"),
        }
    }
}

#[test]
fn mistake_in_the_placement_or_an_override_names_its_line() {
    let (plain, good) = (placement(""), override_of_map("", RULE));
    let whole = "resourceSelectors: [{group: '', version: v1, kind: Namespace, name: shop}]";
    let by_property = "clusterSelector: {clusterSelectorTerms: [{}]}, overrideType: Delete";
    let other = MAP.replace("shop", "other");
    let rows: [(&[&str], &str); 13] = [
        (
            &[&plain.replace("spec", "policy")],
            "a.yaml:5: the placement can't have the field /policy",
        ),
        (
            &[&plain, &plain],
            "a.yaml:7: there is also a placement at a.yaml:5",
        ),
        (
            &[&placement("polcy: {}")],
            "a.yaml:5: unknown field spec.polcy",
        ),
        (
            &[&placement("strategy: fast")],
            "a.yaml:5: the placement's /spec/strategy must be a map",
        ),
        (
            &[&placement(whole)],
            "a.yaml:1: the placement at a.yaml:5 also selects Namespace shop",
        ),
        (
            &[&placement(DB), &other],
            "a.yaml:5: the files don't show which namespace",
        ),
        (
            &[&plain, ENCRYPTED],
            "a.yaml:7: Secret shop/db is encrypted with SOPS; decrypt it, and pipe it into this command with -f -. Or let SOPS",
        ),
        (
            &[&placement(DB), &ENCRYPTED.replace("sops", "stringData")],
            "a.yaml:7: the placement at a.yaml:5 also selects Secret",
        ),
        (
            &[&plain, &good, &good],
            "a.yaml:9: ResourceOverride shop/o is also at",
        ),
        (
            &[&plain, &override_of_map("placement: {name: web},", RULE)],
            "a.yaml:7: ResourceOverride shop/o is for another placement",
        ),
        (
            &[&plain, &override_of_map("rules: [],", RULE)],
            "a.yaml:7: ResourceOverride shop/o: spec.rules: it is unknown",
        ),
        (
            &[
                &plain,
                &override_of_map("", "clusterSelector: {clusterSelectorTerms: []}"),
            ],
            "it needs either jsonPatchOverrides",
        ),
        (
            &[&plain, &override_of_map("", by_property)],
            "needs a labelSelector",
        ),
    ];
    for (more, expected) in rows {
        let app = read(
            "mistake",
            &[&[NAMESPACE, MAP], more].concat(),
            RequestedApp::default(),
        );
        let error = app.and_then(manifest).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn folder_without_an_object_to_place_is_refused() {
    let files = [&*placement(""), &override_of_map("", RULE)];
    let error = read("empty", &files, RequestedApp::default())
        .err()
        .unwrap();
    assert!(error.starts_with("the input has no object"), "{error}");
}

#[test]
fn tenant_has_only_overrides_of_its_own_namespace() {
    let asked = RequestedApp {
        name: Some("shop"),
        namespace: Some("shop"),
    };
    let own = override_of_map("", RULE);
    let wide = own
        .replace("kind: Resource", "kind: ClusterResource")
        .replace("resourceS", "clusterResourceS");
    for one in [own.replace("shop", "other"), wide] {
        let error = read("tenant", &[MAP, &one], asked).err().unwrap();
        assert!(
            error.contains("only ResourceOverrides of its own namespace"),
            "{error}"
        );
    }
    let idle = read("tenant", &[MAP, &own.replace("name: a", "name: b")], asked);
    let error = idle.err().unwrap();
    assert!(error.contains("shop/o selects no object"), "{error}");
}

#[test]
fn only_what_creates_a_selected_secret_is_for_the_hub() {
    let source = |version: &str, kind: &str, name: &str, spec: &str| {
        format!(
            "{{apiVersion: {version}, kind: {kind}, metadata: {{name: {name}, namespace: shop}}, spec: {{{spec}}}}}"
        )
    };
    let sealed = |name, spec| source("bitnami.com/v1alpha1", "SealedSecret", name, spec);
    let external = |name, spec| source("external-secrets.io/v1", "ExternalSecret", name, spec);
    let by_labels = DB.replace("name: db", "labelSelector: {matchLabels: {a: b}}");
    for (selector, object, is_for_hub) in [
        (DB, ENCRYPTED.to_owned(), true),
        (DB, sealed("db", ""), true),
        (DB, sealed("other", ""), false),
        (DB, external("db", ""), true),
        (DB, external("vault", "target: {name: db}"), true),
        (DB, external("db", "target: {name: other}"), false),
        (
            &by_labels,
            sealed("other", "template: {metadata: {labels: {a: b}}}"),
            true,
        ),
    ] {
        let files = [NAMESPACE, MAP, &object, &placement(selector)];
        let app = read("sources", &files, RequestedApp::default()).unwrap();
        let counts = [app.secret_sources.len(), app.objects.len()];
        assert_eq!(counts, if is_for_hub { [1, 2] } else { [0, 3] }, "{object}");
        let selectors = &manifest(app).unwrap()["spec"]["resourceSelectors"];
        assert_eq!(
            selectors[1]["selectionScope"],
            "NamespaceWithResourceSelectors"
        );
    }
    let error = read("sources", &[MAP, &placement(DB)], RequestedApp::default())
        .err()
        .unwrap();
    assert!(error.ends_with("or add --create-namespace"), "{error}");
}

#[test]
fn source_labels_its_secret_only_if_each_change_reaches_that() {
    let source = |kind: &str, spec: &str| {
        format!("{{apiVersion: {kind}, metadata: {{name: db, namespace: shop}}, spec: {{{spec}}}}}")
    };
    let sealed = |spec| source("bitnami.com/v1alpha1, kind: SealedSecret", spec);
    let external = |spec| source("external-secrets.io/v1, kind: ExternalSecret", spec);
    let mut seen = std::collections::BTreeSet::new();
    for (object, labelled) in [
        (ENCRYPTED.to_owned(), Some("")),
        (sealed("encryptedData: {a: b}"), Some("/spec/template")),
        (sealed("encryptedData: {a: c}"), Some("/spec/template")),
        (external("refreshInterval: 10m"), Some("")),
        (
            external("target: {template: {type: Opaque}}"),
            Some("/spec/target/template"),
        ),
        (
            external("refreshInterval: '0', refreshPolicy: OnChange"),
            Some(""),
        ),
        (external("refreshInterval: 0h0m"), None),
        (external("refreshPolicy: CreatedOnce"), None),
        (external("target: {creationPolicy: Merge}"), None),
    ] {
        let files = [NAMESPACE, MAP, &object, &placement(DB)];
        let app = || read("labelled", &files, RequestedApp::default()).unwrap();
        let selector = &manifest(app()).unwrap()["spec"]["resourceSelectors"][0]["labelSelector"];
        let listed = selector.pointer("/matchExpressions/1/values/0");
        let path = format!(
            "{}/metadata/labels/windlass.dev~1secret-source",
            labelled.unwrap_or_default()
        );
        assert_eq!(
            AppVersion::of(app()).unwrap().secret_sources[0].pointer(&path),
            listed,
            "{object}"
        );
        assert_eq!(
            listed.is_some_and(|it| seen.insert(it.to_string())),
            labelled.is_some(),
            "{object}"
        );
    }
}

#[test]
fn only_a_secret_with_values_is_worth_a_warning() {
    let secret = |data: Value| json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"}, "stringData": data});
    assert_eq!(plain_text_warning([secret(json!({}))].iter()), None);
    let warning = plain_text_warning([secret(json!({"key": "hidden"}))].iter()).unwrap();
    assert!(
        warning.starts_with("the output has Secret a unencrypted") && !warning.contains("hidden")
    );
}

#[test]
fn hooks_of_argo_cd_become_ours_or_a_warning() {
    let (pre, post) = ("pre-install,pre-upgrade", "post-install,post-upgrade");
    for (annotations, ours, warning) in [
        ("hook: PreSync", Some([pre, "", ""]), ""),
        ("hook: PostSync, sync-wave: '2'", Some([post, "2", ""]), ""),
        ("hook: Sync, sync-wave: '-1'", Some([pre, "-1", ""]), ""),
        ("hook: PreDelete", Some(["pre-delete", "", ""]), ""),
        (
            "hook: Sync, hook-delete-policy: 'HookFailed, HookSucceeded'",
            Some([post, "", "hook-succeeded"]),
            "",
        ),
        (
            "hook: 'PreSync, SyncFail'",
            Some([pre, "", ""]),
            "runs only in its other phases",
        ),
        (
            "hook: PostDelete",
            None,
            "a.yaml:7: this hook is not placed",
        ),
        ("hook: Skip", None, "no phase Skip"),
        (
            "sync-wave: '1'",
            Some([""; 3]),
            "sync waves are not supported, so Job shop/j",
        ),
    ] {
        let annotations = format!("{{{annotations}}}").replace("{", "{argocd.argoproj.io/");
        let annotations = annotations
            .replace(", sync", ", argocd.argoproj.io/sync")
            .replace(", hook", ", argocd.argoproj.io/hook");
        let job = format!(
            "{{apiVersion: batch/v1, kind: Job, metadata: {{name: j, namespace: shop, annotations: {annotations}}}}}"
        );
        let app = read(
            "hooks",
            &[NAMESPACE, MAP, &placement(""), &job],
            RequestedApp::default(),
        )
        .unwrap();
        let found = app.objects.get(2).map(|job| {
            let of = |key| &job["metadata"]["annotations"][format!("windlass.dev/{key}")];
            ["hook", "hook-weight", "hook-delete-policy"]
                .map(|it| of(it).as_str().unwrap_or_default())
        });
        assert_eq!(found, ours, "{annotations}");
        let warnings = app.warnings.concat();
        assert!(
            warnings.contains(warning) && warnings.is_empty() == warning.is_empty(),
            "{warnings}"
        );
    }
}

#[test]
fn hook_with_generate_name_gets_a_name() {
    let job = "{apiVersion: batch/v1, kind: Job, metadata: {generateName: migrate-, annotations: {argocd.argoproj.io/hook: PreSync}}}";
    let app = read("generated", &[job, &placement("")], RequestedApp::default()).unwrap();
    assert!(names(&app.objects)[0].starts_with("Job default/migrate-"));
}

fn annotated(kind: &str, name: &str, annotations: &str) -> String {
    format!(
        "{{apiVersion: {kind}, metadata: {{name: {name}, namespace: shop, annotations: {{{annotations}}}}}, \
         spec: {{template: {{spec: {{containers: []}}}}}}}}"
    )
}

#[test]
fn sync_hook_keeps_its_place_between_the_waves() {
    let in_wave = |wave: i32| format!("argocd.argoproj.io/sync-wave: '{wave}'");
    // The ConfigMap is in wave 0.
    for (hook, workload, expected) in [
        (-1, 0, "pre-install,pre-upgrade"),
        (0, 1, "post-install,pre-upgrade"),
        (1, 2, "post-install,pre-upgrade"),
        (2, 2, "post-install,post-upgrade"),
        (-1, -2, "post-install,post-upgrade"),
    ] {
        let job = annotated(
            "batch/v1, kind: Job",
            "j",
            &format!("argocd.argoproj.io/hook: Sync, {}", in_wave(hook)),
        );
        let web = annotated("apps/v1, kind: Deployment", "web", &in_wave(workload));
        let app = read(
            "waves",
            &[&job, MAP, &web, &placement("")],
            RequestedApp::default(),
        )
        .unwrap();
        assert_eq!(
            app.objects[0]["metadata"]["annotations"]["windlass.dev/hook"], expected,
            "{hook} {workload}"
        );
    }
}

#[test]
fn helm_hooks_count_only_in_files_with_a_placement() {
    let job = annotated("batch/v1, kind: Job", "j", "helm.sh/hook: pre-upgrade");
    let test = "{apiVersion: v1, kind: ServiceAccount, metadata: {name: test, namespace: shop, \
                annotations: {helm.sh/hook: test}}}";
    let asked = RequestedApp {
        name: Some("shop"),
        namespace: None,
    };
    for (more, events, has_test) in [
        (&*placement(""), Some("pre-upgrade"), false),
        (MAP, None, true),
    ] {
        let app = read("helm", &[&job, test, NAMESPACE, more], asked).unwrap();
        assert_eq!(
            app.objects[0]["metadata"]["annotations"]["windlass.dev/hook"].as_str(),
            events
        );
        assert_eq!(
            [
                app.objects[1]["kind"] == "ServiceAccount",
                app.warnings.is_empty()
            ],
            [has_test; 2]
        );
    }
}

#[test]
fn secret_of_a_pre_sync_source_is_a_pre_hook() {
    let annotations = "argocd.argoproj.io/hook: PreSync, argocd.argoproj.io/sync-wave: '-1'";
    let sealed = annotated(
        "bitnami.com/v1alpha1, kind: SealedSecret",
        "db",
        annotations,
    );
    let app = read(
        "early",
        &[NAMESPACE, MAP, &sealed, &placement(DB)],
        RequestedApp::default(),
    )
    .unwrap();
    assert_eq!(
        app.secret_sources[0]["spec"]["template"]["metadata"]["annotations"],
        json!({"windlass.dev/hook": "pre-install,pre-upgrade", "windlass.dev/hook-weight": "-1"})
    );
    assert!(!app.secret_sources[0].to_string().contains("argocd"));
}

#[test]
fn what_would_silently_not_work_is_refused() {
    let external = |name: &str| {
        format!(
            "{{apiVersion: external-secrets.io/v1, kind: ExternalSecret, metadata: {{name: {name}, namespace: shop}}, \
             spec: {{secretStoreRef: {{name: vault}}}}}}"
        )
    };
    let store = annotated("external-secrets.io/v1, kind: SecretStore", "vault", "");
    let ciphertext = windlass_objects::fields::encode_base64("ENC[AES256_GCM,data:a]");
    let generated = ENCRYPTED.replace(
        "sops: {version: '3'}",
        &format!("data: {{key: {ciphertext}}}"),
    );
    let of_map = override_of_map("", RULE);
    let rows: [(&[&str], &str); 6] = [
        (
            &[&of_map.replace("ConfigMap", "Secret")],
            "a.yaml:7: ResourceOverride shop/o selects no object in the files",
        ),
        (
            &[&store, &external("db")],
            "a.yaml:7: only the hub needs SecretStore shop/vault",
        ),
        (&[&store, &external("db"), &external("other")], ""),
        (
            &[&generated],
            "a.yaml:7: Secret shop/db has values that SOPS has encrypted, and nothing would decrypt them",
        ),
        (
            &[&of_map.replace("name: a", "name: b")],
            "a.yaml:7: ResourceOverride shop/o selects no object in the files",
        ),
        (
            &[&of_map.replace("ConfigMap, name: a", "Secret, name: db")],
            "",
        ),
    ];
    for (more, expected) in rows {
        let app = read(
            "silent",
            &[&[NAMESPACE, MAP, &placement(DB)], more].concat(),
            RequestedApp::default(),
        );
        assert_eq!(
            app.err().unwrap_or_default().split(';').next(),
            Some(expected)
        );
    }
}

#[test]
fn weight_of_a_hook_is_its_wave_or_else_helms_weight() {
    for annotations in [
        "helm.sh/hook: pre-install, helm.sh/hook-weight: '1', argocd.argoproj.io/sync-wave: '5'",
        "argocd.argoproj.io/hook: PreSync, helm.sh/hook-weight: '5'",
    ] {
        let job = annotated("batch/v1, kind: Job", "j", annotations);
        let app = read("weights", &[&job, &placement("")], RequestedApp::default()).unwrap();
        assert_eq!(
            app.objects[0]["metadata"]["annotations"]["windlass.dev/hook-weight"], "5",
            "{annotations}"
        );
    }
}
