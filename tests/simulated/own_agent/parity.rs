//! The same placements on a cluster in push mode and on one with our agent. Their bindings must have equal statuses,
//! apart from times and the clusters' names.

use serde_json::Value;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use crate::deletions::app::{GROUP, claim, config, deployment, namespace, placement};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];

pub(super) fn tests() -> Group {
    scenarios! { set_up; bindings_have_equal_statuses_in_both_modes }.build()
}

fn set_up() -> Fleet {
    let mut fleet = fleets::in_virtual_time::with_crds("parity", 2);
    fleet.start_hub();
    fleet.join_pull(MEMBERS[1], &[]);
    fleets::join(&fleet, &MEMBERS[..1]);
    fleet
}

/// A placement of one Namespace, which has the name of the case.
#[derive(Default)]
struct Case {
    name: &'static str,
    /// The objects on the hub, besides the Namespace.
    objects: String,
    /// The fields of `spec.strategy.applyStrategy`.
    strategy: &'static str,
    /// The objects that the members have beforehand, besides the Namespace.
    existing: String,
    /// Commands for kubectl, on the hub or on both members, once the placement is applied.
    steps: &'static [(Side, &'static str)],
    /// A text that the status must have in the end.
    expected: &'static str,
}

#[derive(Clone, Copy)]
enum Side {
    Hub,
    Members,
}

fn settings(namespace: &str, value: &str) -> String {
    format!(
        "---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: c, namespace: {namespace}}}, data: {{a: {value}}}}}\n"
    )
}

fn secret(namespace: &str, value: &str) -> String {
    format!(
        "---\n{{apiVersion: v1, kind: Secret, metadata: {{name: s, namespace: {namespace}}}, data: {{a: {value}}}}}\n"
    )
}

/// An envelope with these objects, in YAML's flow style.
fn envelope(namespace: &str, name: &str, objects: &[&str]) -> String {
    let entry = |(at, object): (usize, &&str)| {
        format!("o{at}.yaml: {}", object.trim_start_matches("---\n"))
    };
    let data: Vec<String> = objects.iter().enumerate().map(entry).collect();
    format!(
        "---\n{{apiVersion: {GROUP}, kind: ResourceEnvelope, metadata: {{name: {name}, namespace: {namespace}}},
          data: {{{}}}}}\n",
        data.join(", ")
    )
}

fn case(name: &'static str, objects: String, expected: &'static str) -> Case {
    Case {
        name,
        objects,
        expected,
        ..Case::default()
    }
}

fn applied_cases() -> Vec<Case> {
    let unschedulable = deployment("stuck", "web")
        .replace("replicas: 0", "replicas: 1")
        .replace("containers:", "nodeSelector: {gpu: 'yes'}, containers:");
    let unknown =
        "{apiVersion: example.com/v1, kind: Thing, metadata: {name: t, namespace: unknown}}";
    let many: Vec<String> = (0..130)
        .map(|at| {
            unknown
                .replace("unknown", "many")
                .replace("name: t,", &format!("name: t{at},"))
        })
        .collect();
    let many: Vec<&str> = many.iter().map(String::as_str).collect();
    let many = many.chunks(50).zip(["a", "b", "c"]);
    let many = many.map(|(objects, name)| envelope("many", name, objects));
    let same = settings("twice", "x");
    let in_envelope = |name: &str, object: &str| envelope(name, "e", &[object]);
    let labels = "{apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: labels, labels: {a: 'no good'}}}";
    let number =
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: number, labels: {a: 1}}}";
    let nameless =
        "{apiVersion: v1, kind: ConfigMap, metadata: {generateName: c-, namespace: nameless}}";
    vec![
        case(
            "plain",
            config("plain", "c") + &deployment("plain", "web"),
            "AllWorkAreAvailable",
        ),
        case("empty", String::new(), "AllWorkAreAvailable"),
        case("claim", claim("claim", "data"), "AllWorkHaveBeenApplied"),
        case("stuck", unschedulable, "can't be scheduled"),
        case(
            "wrapped",
            in_envelope("wrapped", &config("wrapped", "c")),
            "AllWorkAreAvailable",
        ),
        case("unknown", in_envelope("unknown", unknown), "DecodingErred"),
        case("many", many.collect(), "130 of 131"),
        case(
            "twice",
            same.clone() + &in_envelope("twice", &same),
            "\"False\"",
        ),
        case("labels", in_envelope("labels", labels), "\"False\""),
        case("number", in_envelope("number", number), "\"False\""),
        case("nameless", in_envelope("nameless", nameless), "\"False\""),
    ]
}

fn differing_cases() -> Vec<Case> {
    let existing = |name: &'static str, strategy, expected| Case {
        strategy,
        existing: settings(name, "theirs") + &secret(name, "dGhlaXJz"),
        ..case(
            name,
            settings(name, "ours") + &secret(name, "b3Vycw=="),
            expected,
        )
    };
    vec![
        existing("taken", "whenToTakeOver: Always", "AllWorkAreAvailable"),
        existing("never", "whenToTakeOver: Never", "NotTakenOver"),
        existing("differs", "whenToTakeOver: IfNoDiff", "diffedPlacements"),
        existing("compared", "type: ReportDiff", "redacted"),
        Case {
            strategy: "whenToApply: IfNotDrifted",
            steps: &[(
                Side::Members,
                r#"patch cm c -n drifted --type=merge -p {"data":{"a":"edited"}}"#,
            )],
            ..case("drifted", settings("drifted", "ours"), "FoundDrifts")
        },
        Case {
            steps: &[
                (
                    Side::Members,
                    r#"patch cm old -n held --type=merge -p {"metadata":{"finalizers":["example.com/hold"]}}"#,
                ),
                (Side::Hub, "delete cm old -n held"),
            ],
            ..case("held", config("held", "old"), "example.com/hold")
        },
    ]
}

fn feature_cases() -> Vec<Case> {
    let patched = |name: &'static str, operation: &str, expected| {
        let rule = format!(
            "---\n{{apiVersion: {GROUP}, kind: ResourceOverride, metadata: {{name: o, namespace: {name}}}, spec: {{
              resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: c}}],
              policy: {{overrideRules: [{{clusterSelector: {{clusterSelectorTerms: []}},
                jsonPatchOverrides: [{operation}]}}]}}}}}}\n"
        );
        case(name, settings(name, "ours") + &rule, expected)
    };
    let job = "{apiVersion: batch/v1, kind: Job, metadata: {name: once, namespace: job}, spec: {template: {spec: {
        restartPolicy: Never, containers: [{name: once, image: once}]}}}}";
    let class = "---\n{apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass, metadata: {name: ruled},
        spec: {healthRules: [{group: '', kind: ConfigMap, current: \"data.a == 'ready'\"}]}}\n";
    let two_keys = "---\n{apiVersion: v1, kind: ConfigMap, data: {a: ours, b: ours},
        metadata: {name: c, namespace: ignored, annotations: {windlass.dev/ignore-fields: /data/a}}}\n";
    vec![
        patched(
            "patched",
            "{op: add, path: /data/b, value: b}",
            "OverriddenSucceeded",
        ),
        patched(
            "unpatched",
            "{op: remove, path: /data/b}",
            "OverriddenFailed",
        ),
        case(
            "job",
            envelope("job", "e", &[job]),
            "AllWorkHaveBeenApplied",
        ),
        Case {
            steps: &[(Side::Hub, "annotate crp ruled windlass.dev/class=ruled")],
            ..case(
                "ruled",
                settings("ruled", "ours") + class,
                "data.a == 'ready'",
            )
        },
        Case {
            strategy: "whenToApply: IfNotDrifted",
            steps: &[(
                Side::Members,
                r#"patch cm c -n ignored --type=merge -p {"data":{"a":"edited","b":"edited"}}"#,
            )],
            ..case("ignored", two_keys.to_owned(), "/data/b")
        },
    ]
}

/// The status of a placement's binding for a member, without what may differ.
fn status(fleet: &Fleet, name: &str, member: &str) -> String {
    fn drop_times(value: &mut Value) {
        match value {
            Value::Array(items) => items.iter_mut().for_each(drop_times),
            Value::Object(fields) => fields.values_mut().for_each(drop_times),
            Value::String(text) if text.parse::<jiff::Timestamp>().is_ok() => text.clear(),
            _ => {}
        }
    }
    let bindings = format!("get crb -l kubernetes-fleet.io/parent-CRP={name} -o json");
    let all: Value = serde_json::from_str(&fleet.kubectl("hub", &bindings)).unwrap();
    let mut items = all["items"].as_array().unwrap().iter();
    let binding = items.find(|it| it["spec"]["targetCluster"] == member);
    let mut status = binding.map(|it| it["status"].clone()).unwrap_or_default();
    drop_times(&mut status);
    status.to_string().replace(member, "MEMBER")
}

fn start(fleet: &Fleet, case: &Case) {
    let name = case.name;
    if !case.existing.is_empty() {
        for member in MEMBERS {
            fleet.apply(member, &(namespace(name) + &case.existing));
        }
    }
    let rest = format!(
        "strategy: {{rollingUpdate: {{maxUnavailable: 100%}}, applyStrategy: {{{}}}}}",
        case.strategy
    );
    let placement = placement(name, name, "NamespaceWithResources", &rest);
    fleet.apply("hub", &(namespace(name) + &case.objects + &placement));
}

fn take_steps(fleet: &Fleet, case: &Case) {
    for (at, (side, command)) in case.steps.iter().enumerate() {
        if at == 0 {
            eventually(&format!("{} is available", case.name), || {
                MEMBERS
                    .iter()
                    .all(|it| status(fleet, case.name, it).contains("\"AllWorkAreAvailable"))
            });
        }
        let planes: &[&str] = match side {
            Side::Hub => &["hub"],
            Side::Members => &MEMBERS,
        };
        for plane in planes {
            fleet.kubectl(plane, command);
        }
    }
}

fn bindings_have_equal_statuses_in_both_modes(fleet: &Fleet) {
    let cases: Vec<Case> = applied_cases()
        .into_iter()
        .chain(differing_cases())
        .chain(feature_cases())
        .collect();
    cases.iter().for_each(|case| start(fleet, case));
    cases.iter().for_each(|case| take_steps(fleet, case));
    for case in &cases {
        let mut last = [String::new(), String::new()];
        eventually(
            &format!("{} has equal statuses with {}", case.name, case.expected),
            || {
                let both = MEMBERS.map(|member| status(fleet, case.name, member));
                let holds = both[0] == both[1] && both[0].contains(case.expected);
                if !holds && both != last {
                    eprintln!("{}\npush: {}\npull: {}", case.name, both[0], both[1]);
                }
                last = both;
                holds
            },
        );
    }
}
