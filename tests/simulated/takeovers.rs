//! A takeover overwrites nothing unasked, and a preview says what it would meet.

use windlass_tests::place::{App, NAMESPACE, config_map, crd, deployment, has_all};
use windlass_tests::{Fleet, Group, eventually, fleets, is_pull, scenarios};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
const FIRST: &str = MEMBERS[0];
const ALWAYS: &str = "--set spec.strategy.applyStrategy.whenToTakeOver=Always";
const SETTING: &str = "set spec.strategy.applyStrategy.whenToTakeOver to Always";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        each_cluster_keeps_its_password_until_the_takeover_is_allowed,
        only_a_changed_or_removed_value_stops_a_takeover,
        object_is_taken_over_once_nothing_would_be_overwritten,
        allowed_takeover_of_running_workloads_goes_in_batches,
        leftovers_are_no_difference_unless_somebody_has_changed_them,
        dropping_the_setting_rolls_nothing_out_and_protects_later_objects,
        preview_names_the_app_that_has_the_objects,
        preview_names_the_pause,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let fleet = fleets::in_virtual_time::joined("takeovers", &MEMBERS);
    fleet.kubectl("hub", "label cluster member-1 env=prod");
    fleet
}

/// An object with a name, in the app's namespace.
fn object(kind: &str, name: &str, rest: &str) -> String {
    let version = match kind {
        "Role" => "rbac.authorization.k8s.io/v1",
        "HorizontalPodAutoscaler" => "autoscaling/v2",
        "Pool" => "takeovers.example.com/v1",
        _ => "v1",
    };
    format!(
        "{{apiVersion: {version}, kind: {kind}, metadata: {{name: {name}, namespace: $NS}}, {rest}}}"
    )
}

fn secret(name: &str, password: &str) -> String {
    object(
        "Secret",
        name,
        &format!("stringData: {{password: {password}}}"),
    )
}

fn exists_on(app: App<'_>, member: &str, objects: &[&str]) {
    app.fleet
        .apply(member, &app.text(&[&[NAMESPACE], objects].concat()));
}

/// Places an app whose takeover is refused.
fn place_in_vain(app: App<'_>, objects: &[&str], flags: &str) {
    app.try_place(objects, &format!("--no-wait {flags}"))
        .unwrap();
    app.says(SETTING);
}

fn is_taken(app: App<'_>, what: &str) -> bool {
    app.on(FIRST, what, "{.metadata.ownerReferences[*].kind}") == "AppliedWork"
}

fn each_cluster_keeps_its_password_until_the_takeover_is_allowed(fleet: &Fleet) {
    let (app, web) = (App::new(fleet, "shop"), deployment("web", "", ""));
    let passwords = || MEMBERS.map(|it| app.on(it, "secret db", "{.data.password}"));
    for member in MEMBERS {
        exists_on(
            app,
            member,
            &[&web, &secret("db", &format!("hunter-{member}"))],
        );
    }
    let (own, files) = (
        passwords(),
        [
            NAMESPACE,
            &web,
            &secret("db", "changeme"),
            &config_map("new", "1"),
        ],
    );
    let refusal = "Secret shop/db already exists, and a takeover would overwrite /data/password";
    let mut shown = Vec::new();
    for format in ["", "-o wide", "-o markdown"] {
        let preview = preview_of_refusal(app, &files, format);
        match is_pull() {
            true => has_all(&preview, &["add or take over 4 objects"]),
            false => has_all(
                &preview,
                &[
                    "add 1 object, take over 3 objects",
                    "would not take over all",
                    refusal,
                ],
            ),
        }
        shown.push(preview);
    }
    place_in_vain(app, &files, "");
    let waited = app.run("windlass wait $NS --timeout 90s 2>&1; echo code $?");
    let waited = waited.unwrap();
    has_all(&waited, &[refusal, "code 4\n"]);
    shown.push(waited);
    shown.push(app.status());
    has_all(&app.status(), &[refusal]);
    assert_eq!(passwords(), own);

    let allowed = app
        .try_place(&files, &format!("--dry-run {ALWAYS}"))
        .unwrap();
    assert!(
        !allowed.contains(refusal) && (is_pull() || allowed.contains("/data/password")),
        "{allowed}"
    );
    shown.extend([allowed, fleet.log()]);
    for value in ["hunter", "aHVudGVy", "changeme", "Y2hhbmdlbWU"] {
        assert_eq!(shown.iter().find(|it| it.contains(value)), None, "{value}");
    }
    app.try_place(&files, ALWAYS).unwrap();
    assert_eq!(passwords(), ["Y2hhbmdlbWU="; 2]);
    assert_eq!(app.index(), "0");
}

/// Columns: the object, its form on the cluster and in the app, and the field that would be overwritten.
#[rustfmt::skip]
fn pairs() -> Vec<(&'static str, [String; 2], Option<&'static str>)> {
    let both = |kind, name, rests: [&str; 2]| rests.map(|it| object(kind, name, it));
    let container = |name, fields: [&str; 2]| fields.map(|it| deployment(name, "", "").replace("name: c,", &format!("name: c, {it}")));
    let replicas = |name| ["replicas: 3,", "replicas: 2,"].map(|it| deployment(name, it, ""));
    let labelled = |name, labels: [&str; 2]| labels.map(|it| config_map(name, "1").replace("metadata: {", &format!("metadata: {{labels: {it}, ")));
    let [pods, secrets] = ["pods", "secrets"].map(|it| format!("{{apiGroups: [''], resources: [{it}], verbs: [get]}}"));
    let (one_rule, two_rules) = (format!("rules: [{pods}]"), format!("rules: [{pods}, {secrets}]"));
    vec![
        ("secret same", both("Secret", "same", ["data: {a: b3du}", "stringData: {a: own, b: new}"]), None),
        ("secret other", both("Secret", "other", ["stringData: {a: own}", "stringData: {a: new}"]), Some("/data/a")),
        ("cm keys", both("ConfigMap", "keys", ["data: {a: '1', theirs: '1'}", "data: {a: '1', ours: '1'}"]), None),
        ("cm labelled", labelled("labelled", ["{a: x}", "{b: x}"]), None),
        ("cm relabelled", labelled("relabelled", ["{a: x}", "{a: z}"]), Some("/metadata/labels/a")),
        ("deploy variable", container("variable", ["env: [{name: A, value: a}],", "env: [{name: B, value: b}, {name: A, value: a}],"]), None),
        ("deploy amount", container("amount", ["resources: {requests: {cpu: 100m}},", "resources: {requests: {cpu: '0.1'}},"]), None),
        ("deploy default", container("default", ["", "imagePullPolicy: IfNotPresent,"]), None),
        ("deploy policy", container("policy", ["", "imagePullPolicy: Always,"]), Some("/spec/template/spec/containers/0/imagePullPolicy")),
        ("deploy args", container("args", ["args: [a, b],", "args: [a],"]), Some("/spec/template/spec/containers/0/args")),
        ("deploy renamed", ["name: old,", "name: c,"].map(|it| deployment("renamed", "", "").replace("name: c,", it)), Some("/spec/template/spec/containers/0")),
        ("deploy counted", replicas("counted"), Some("/spec/replicas")),
        ("deploy scaled", replicas("scaled"), None),
        ("svc web", both("Service", "web", ["spec: {ports: [{name: a, port: 80}]}", "spec: {ports: [{name: b, port: 81}, {name: a, port: 80}]}"]), None),
        ("svc selecting", both("Service", "selecting", ["spec: {ports: [{port: 80}], selector: {app: variable, b: x}}", "spec: {ports: [{port: 80}], selector: {app: variable}}"]), Some("/spec/selector/b")),
        ("role wider", both("Role", "wider", [&one_rule, &two_rules]), None),
        ("role narrower", both("Role", "narrower", [&two_rules, &one_rule]), Some("/rules/1")),
        ("pool larger", both("Pool", "larger", ["spec: {size: 1}", "spec: {size: 1, zone: a}"]), None),
        ("pool fewer", both("Pool", "fewer", ["spec: {zones: [a, b]}", "spec: {zones: [b]}"]), Some("/spec/zones")),
    ]
}

fn only_a_changed_or_removed_value_stops_a_takeover(fleet: &Fleet) {
    let (app, rows) = (App::new(fleet, "table"), pairs());
    let definition = crd("Pool", "takeovers.example.com", &["v1"]);
    let autoscaler = object(
        "HorizontalPodAutoscaler",
        "scaled",
        "spec: {maxReplicas: 5, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: scaled}}",
    );
    exists_on(app, FIRST, &[&definition, &autoscaler]);
    fleet.kubectl(FIRST, "wait --for=condition=Established crd --all");
    let side = |at: usize| Vec::from_iter(rows.iter().map(|it| it.1[at].as_str()));
    exists_on(app, FIRST, &side(0));
    let content = |what| app.on(FIRST, what, "{.metadata.labels}{.data}{.spec}{.rules}");
    let before = Vec::from_iter(rows.iter().map(|it| content(it.0)));
    place_in_vain(
        app,
        &[vec![NAMESPACE, &definition], side(1)].concat(),
        "--clusters env=prod",
    );
    drop(fleet.settled(|_| true));
    for ((what, _, field), before) in rows.iter().zip(before) {
        let name = what.split_once(' ').unwrap().1;
        let path = format!(
            "{{.status.placementStatuses[0].diffedPlacements[?(@.name==\"{name}\")].observedDiffs[*].path}}"
        );
        assert_eq!(
            fleet.get("hub", "crp table", &path),
            field.unwrap_or_default(),
            "{what}"
        );
        assert_eq!(is_taken(app, what), field.is_none(), "{what}");
        assert!(field.is_none() || content(what) == before, "{what}");
    }
    assert!(is_taken(app, "ns table"));
    assert_eq!(app.on(FIRST, "deploy scaled", "{.spec.replicas}"), "3");
    assert_eq!(app.on(FIRST, "cm keys", "{.data.theirs}{.data.ours}"), "11");
}

/// The app is a tenant's, and its ConfigMap a hook, which takes another path to the cluster.
fn object_is_taken_over_once_nothing_would_be_overwritten(fleet: &Fleet) {
    let app = App::new(fleet, "tenant");
    let hook = config_map("c", "new").replace(
        "metadata: {",
        "metadata: {annotations: {windlass.dev/hook: 'pre-install,pre-upgrade'}, ",
    );
    exists_on(app, "hub", &[]);
    exists_on(app, FIRST, &[&config_map("c", "own"), &secret("db", "own")]);
    app.write(&[&hook, &secret("db", "new")]);
    app.run("windlass place $NS/$NS -f $NS.yaml --clusters env=prod --no-wait")
        .unwrap();
    let steps = [
        ("/data/password", secret("db", "new")),
        ("/data/key", config_map("c", "new")),
    ];
    for (field, equal) in steps {
        eventually(field, || {
            app.on("hub", "rp tenant", "{.status}")
                .contains(&format!("would overwrite {field}"))
        });
        assert_eq!(app.on(FIRST, "cm c", "{.data.key}"), "own");
        exists_on(app, FIRST, &[&equal]);
    }
    eventually("both are taken over", || {
        is_taken(app, "cm c") && is_taken(app, "secret db")
    });
}

fn allowed_takeover_of_running_workloads_goes_in_batches(fleet: &Fleet) {
    let app = App::new(fleet, "batches");
    let hosts = || MEMBERS.map(|it| app.on(it, "deploy web", "{.spec.template.spec.hostname}"));
    for member in MEMBERS {
        exists_on(app, member, &[&deployment("web", "", "hostname: good,")]);
        eventually("it runs", || {
            app.on(member, "deploy web", "{.status.availableReplicas}") == "1"
        });
    }
    let files = [
        NAMESPACE,
        &deployment(
            "web",
            "",
            "hostname: broken, nodeSelector: {pool: missing},",
        ),
    ];
    place_in_vain(app, &files, "");
    app.try_place(&files, &format!("--no-wait {ALWAYS}"))
        .unwrap();
    eventually("a cluster has it", || hosts() != ["good"; 2]);
    drop(fleet.settled(|_| true));
    assert!(hosts().contains(&"good".to_owned()));
}

fn leftovers_are_no_difference_unless_somebody_has_changed_them(fleet: &Fleet) {
    let app = App::new(fleet, "former");
    let names = ["created", "edited", "adopted"];
    let [old, new] = ["old", "new"].map(|value| names.map(|it| config_map(it, value)));
    exists_on(app, FIRST, &[&old[2]]);
    let abandon =
        "--clusters env=prod --set spec.strategy.deleteStrategy.propagationPolicy=Abandon";
    app.place(&old.each_ref().map(String::as_str), abandon);
    fleet.kubectl("hub", "delete crp former --timeout=60s");
    app.kubectl(
        FIRST,
        r#"patch cm edited --type=merge -p {"data":{"key":"own"}}"#,
    );
    app.write(&[NAMESPACE, &new[0], &new[1], &new[2]]);
    app.run("windlass place later -f $NS.yaml --clusters env=prod --no-wait")
        .unwrap();
    eventually("a takeover is refused", || {
        fleet.get("hub", "crp later", "{.status}").contains(SETTING)
    });
    drop(fleet.settled(|_| true));
    let values = names.map(|it| app.on(FIRST, &format!("cm {it}"), "{.data.key}"));
    assert_eq!(values, ["new", "own", "old"]);
}

/// Earlier CRDs have written `Always` into placements, and a tool may replace these.
fn dropping_the_setting_rolls_nothing_out_and_protects_later_objects(fleet: &Fleet) {
    let app = App::new(fleet, "dropped");
    app.place(&[&config_map("a", "1")], ALWAYS);
    let stored = || {
        let of_app = "-l kubernetes-fleet.io/parent-CRP=dropped";
        let kinds = [
            "crb",
            "clusterresourcesnapshots",
            "clusterschedulingpolicysnapshots",
        ];
        let on_hub = kinds.map(|it| {
            fleet.get(
                "hub",
                &format!("{it} {of_app}"),
                "{.items[*].metadata.generation}",
            )
        });
        (
            on_hub,
            fleet.get(
                FIRST,
                "appliedwork dropped-work",
                "{.metadata.resourceVersion}",
            ),
        )
    };
    drop(fleet.settled(|_| true));
    let before = stored();
    fleet.kubectl("hub", r#"patch crp dropped --type=merge -p {"spec":{"strategy":{"applyStrategy":{"whenToTakeOver":null}}}}"#);
    app.wait();
    drop(fleet.settled(|_| true));
    assert_eq!(stored(), before);

    exists_on(app, FIRST, &[&secret("db", "own")]);
    let files = [NAMESPACE, &config_map("a", "1"), &secret("db", "new")];
    let preview = preview_of_refusal(app, &files, "");
    assert!(
        is_pull() || preview.contains("on member-1:\n  take over Secret dropped/db"),
        "{preview}"
    );
    place_in_vain(app, &files, "");
    assert_eq!(app.on(FIRST, "secret db", "{.data.password}"), "b3du");
}

fn preview_of_refusal(app: App<'_>, files: &[&str], format: &str) -> String {
    failed_unless_pulled(app.try_place(files, &format!("--dry-run {format}")))
}

/// A preview can't read the objects of a cluster in pull mode, so it knows of no refusal there.
fn failed_unless_pulled(preview: Result<String, String>) -> String {
    match is_pull() {
        true => preview.unwrap(),
        false => preview.unwrap_err(),
    }
}

fn preview_names_the_app_that_has_the_objects(fleet: &Fleet) {
    let app = App::new(fleet, "kiosk");
    app.place(&[&config_map("settings", "hello")], "");
    for format in ["", "-o wide", "-o markdown", "-o json"] {
        let preview = app.run(&format!(
            "windlass place second -f $NS.yaml --dry-run {format}"
        ));
        has_all(
            &failed_unless_pulled(preview),
            &["the app kiosk already places ConfigMap kiosk/settings on member-1"],
        );
    }
    app.write(&[NAMESPACE, &config_map("other", "hello")]);
    let preview = app
        .run("windlass place second -f $NS.yaml --dry-run")
        .unwrap();
    assert!(!preview.contains("already places"), "{preview}");
}

fn preview_names_the_pause(fleet: &Fleet) {
    let app = App::new(fleet, "paused");
    for greeting in ["hello", "hi"] {
        app.place(&[&config_map("settings", greeting)], "");
    }
    app.run("windlass rollback $NS --wait").unwrap();
    for format in ["", "-o wide", "-o markdown"] {
        let files = [NAMESPACE, &config_map("settings", "hey")];
        let preview = app
            .try_place(&files, &format!("--dry-run {format}"))
            .unwrap();
        has_all(&preview, &["is paused", "windlass resume paused"]);
        assert!(!preview.contains("limits of the strategy"), "{preview}");
    }
}
