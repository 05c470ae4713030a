//! The CRDs against KubeFleet's, field by field (`schema.txt`), and against themselves.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::type_complexity,
    reason = "a test that can't go on fails; a table says what it is by its rows"
)]

mod names;
mod reader;

use std::collections::BTreeMap;

use serde_json::Value;
use windlass_api::addon;
use windlass_api::conditions::{RunCondition, RunReason};
use windlass_api::crd::{all_crds, hub_crds};
use windlass_api::runtime;

use self::reader::{Rows, expand, tables, walk};

/// Those that KubeFleet has, too.
fn crds() -> BTreeMap<String, Value> {
    by_kind(false)
}

/// Those that are ours alone, or the others.
fn by_kind(ours: bool) -> BTreeMap<String, Value> {
    let crds = all_crds().unwrap();
    crds.into_iter()
        .filter(|crd| {
            let group = &crd["spec"]["group"];
            (group == addon::GROUP || group == runtime::GROUP) == ours
        })
        .map(|crd| {
            (
                crd["spec"]["names"]["kind"].as_str().unwrap().to_owned(),
                crd,
            )
        })
        .collect()
}

/// The kind that has the same schema.
fn twin_of(kind: &str) -> &str {
    match kind {
        "ResourcePlacement" => "ClusterResourcePlacement",
        "SchedulingPolicySnapshot" => "ClusterSchedulingPolicySnapshot",
        "ResourceSnapshot" => "ClusterResourceSnapshot",
        "ResourceBinding" => "ClusterResourceBinding",
        "StagedUpdateRun" => "ClusterStagedUpdateRun",
        "StagedUpdateStrategy" => "ClusterStagedUpdateStrategy",
        "ApprovalRequest" => "ClusterApprovalRequest",
        other => other,
    }
}

/// Kinds that the API has in v1beta1 only.
const ONE_VERSION: [&str; 3] = [
    "SchedulingPolicySnapshot",
    "ResourceSnapshot",
    "ResourceBinding",
];

/// Kinds without the subresource.
const WITHOUT_STATUS: [&str; 3] = [
    "ClusterResourcePlacementStatus",
    "ClusterResourcePlacementDisruptionBudget",
    "StagedUpdateStrategy",
];

fn schema(crd: &Value) -> &Value {
    let versions = crd["spec"]["versions"].as_array().unwrap();
    let storage = versions.iter().find(|version| version["name"] == "v1beta1");
    &storage.unwrap()["schema"]["openAPIV3Schema"]
}

/// What our schema asks for beyond KubeFleet's.
fn checks<'a>(sections: &'a BTreeMap<String, Rows>, kind: &str) -> Option<&'a Rows> {
    let section = match kind {
        "ClusterResourcePlacement" | "ResourcePlacement" => "PlacementChecks",
        "MemberCluster" => "MemberClusterChecks",
        _ => return None,
    };
    sections.get(section)
}

#[test]
fn every_field_is_as_the_reference_says_and_there_is_no_other() {
    let sections = tables();
    for (kind, crd) in crds() {
        let mut expected = Rows::new();
        expand(&sections, twin_of(&kind), "", &mut expected);
        for (path, words) in checks(&sections, &kind).into_iter().flatten() {
            expected.get_mut(path).unwrap().extend(words.clone());
        }
        let mut root = schema(&crd).clone();
        let properties = root["properties"].as_object_mut().unwrap();
        for name in ["apiVersion", "kind", "metadata"] {
            assert!(properties.remove(name).is_some(), "{kind}: {name}");
        }
        let mut actual = Rows::new();
        walk(&root, "", &mut actual);
        for (path, words) in &expected {
            assert_eq!(actual.get(path), Some(words), "{kind}: {path}");
        }
        let extra: Vec<_> = actual
            .keys()
            .filter(|path| !expected.contains_key(*path))
            .collect();
        assert!(extra.is_empty(), "{kind}: not in schema.txt: {extra:?}");
    }
}

#[test]
fn every_extension_is_documented_and_optional() {
    let document = include_str!("../../../../../docs/extensions.md");
    let mut count = 0;
    for (section, rows) in tables() {
        for (path, words) in rows.iter().filter(|(_, words)| words.contains("extension")) {
            assert!(!words.contains("required"), "{section}: {path}");
            assert!(
                !words.iter().any(|word| word.starts_with("default=")),
                "{section}: {path}"
            );
            assert!(
                document.contains(&format!("| {section} | `{path}` |")),
                "docs/extensions.md lacks {section} {path}"
            );
            count += 1;
        }
    }
    let fields = document
        .split("\n## ")
        .find(|part| part.starts_with("Fields"));
    let rows = fields
        .unwrap()
        .lines()
        .filter(|line| line.starts_with("| "));
    assert_eq!(
        count,
        // Without the heading.
        rows.count() - 1,
        "docs/extensions.md lists fields that do not exist"
    );
    for word in [
        windlass_api::conditions::placement_deleting(windlass_api::scoped::Scope::Cluster),
        windlass_api::conditions::placement_deleting(windlass_api::scoped::Scope::Namespaced),
        windlass_api::conditions::placement_reported_back(windlass_api::scoped::Scope::Cluster),
        windlass_api::conditions::placement_reported_back(windlass_api::scoped::Scope::Namespaced),
        windlass_api::conditions::STATUS_REPORTED_BACK,
        windlass_api::labels::DELETE_STRATEGY,
        windlass_api::labels::DELIVERY,
        windlass_api::labels::PURGE,
        windlass_api::labels::FORCE_LEAVE,
        windlass_api::labels::RIGHTS_ASKED_BACK,
        windlass_api::labels::MIGRATE_TO,
        windlass_api::labels::WRITTEN,
        windlass_api::labels::ALLOW_CASCADE,
        windlass_api::labels::PLACED,
        windlass_api::labels::CREDENTIALS_CLUSTER,
        windlass_api::labels::MOVED_BY_RUN,
        RunCondition::Skipped.as_str(),
        RunCondition::Superseded.as_str(),
        RunCondition::RolledBack.as_str(),
        RunReason::UpdateRunInitializing.as_str(),
        "CredentialsValid",
        "windlass.dev/token-issued",
        "windlass.dev/token-expires",
    ] {
        assert!(
            document.contains(&format!("`{word}`")),
            "docs/extensions.md lacks {word}"
        );
    }
}

/// The versions in which KubeFleet serves a kind, or is about to.
fn served(kind: &str) -> &'static [&'static str] {
    match kind {
        _ if kind.contains("Override")
            || kind.starts_with("ClusterStaged")
            || kind == "ClusterApprovalRequest" =>
        {
            &["v1", "v1alpha1", "v1beta1"]
        }
        "ClusterResourcePlacementEviction" | "ClusterResourcePlacementDisruptionBudget" => {
            &["v1", "v1alpha1", "v1beta1"]
        }
        _ if kind.contains("Envelope") || ONE_VERSION.contains(&kind) => &["v1beta1"],
        _ => &["v1", "v1beta1"],
    }
}

#[test]
fn our_own_kinds_have_one_version_and_no_name_in_vain() {
    let all = by_kind(true);
    let kinds: Vec<&str> = all.keys().map(String::as_str).collect();
    assert_eq!(kinds, ["Addon", "AddonChart", "AddonRepository", "Runtime"]);
    for (kind, crd) in &all {
        let spec = &crd["spec"];
        let scope = if kind == "Runtime" {
            "Namespaced"
        } else {
            "Cluster"
        };
        assert_eq!(spec["scope"], scope, "{kind}");
        assert_eq!(
            spec["names"]["categories"],
            serde_json::json!(["windlass"]),
            "{kind}"
        );
        let [version] = spec["versions"].as_array().unwrap().as_slice() else {
            panic!("{kind} has one version");
        };
        assert_eq!(version["name"], addon::VERSION, "{kind}");
        assert_eq!(version["served"], true, "{kind}");
        assert_eq!(version["storage"], true, "{kind}");
        let written_by_people = kind != "AddonChart";
        assert_eq!(
            version.pointer("/subresources/status").is_some(),
            written_by_people,
            "{kind}"
        );
        // Before anybody has looked at it, kstatus must not take it for done.
        let unobserved = version.pointer("/schema/openAPIV3Schema/properties/status/default");
        let expected = serde_json::json!({"observedGeneration": -1});
        assert_eq!(unobserved, written_by_people.then_some(&expected), "{kind}");
        let about = version
            .pointer("/schema/openAPIV3Schema/description")
            .unwrap();
        assert!(
            about.as_str().unwrap().starts_with(kind.as_str()),
            "{kind}: {about}"
        );
    }
}

/// Name of each column, and whether only `-o wide` shows it.
fn columns(crd: &Value) -> Vec<(&str, bool)> {
    crd.pointer("/spec/versions/0/additionalPrinterColumns")
        .and_then(Value::as_array)
        .unwrap()
        .iter()
        .map(|column| (column["name"].as_str().unwrap(), column["priority"] == 1))
        .collect()
}

/// The hub starts only with CRDs that know all fields, and has no use for those of Runtimes.
#[test]
fn a_hub_can_do_without_runtimes() {
    let hub = hub_crds().unwrap();
    assert!(hub.iter().all(|crd| crd["spec"]["group"] != runtime::GROUP));
}

#[test]
fn a_runtime_shows_what_people_look_for() {
    let all = by_kind(true);
    assert_eq!(
        all["Runtime"]["spec"]["names"]["shortNames"],
        serde_json::json!(["rt"])
    );
    assert_eq!(
        columns(&all["Runtime"]),
        [
            ("Ready", false),
            ("Desired", false),
            ("Available", false),
            ("Provider", false),
            ("Model", false),
            ("Image", false),
            ("Age", false),
            ("Reason", true),
            ("Message", true),
        ]
    );
}

/// Nothing in the spec may be as long as one likes, the parts that Kubernetes' own types describe included.
#[test]
fn everything_in_a_runtimes_spec_is_bounded() {
    fn unbounded(node: &Value, path: &str, found: &mut Vec<String>) {
        let asks = match node["type"].as_str() {
            Some("string") if node.get("enum").is_none() => Some("maxLength"),
            Some("array") => Some("maxItems"),
            Some("object") if node["additionalProperties"].is_object() => Some("maxProperties"),
            _ => None,
        };
        if asks.is_some_and(|key| node.get(key).is_none())
            || node.get("x-kubernetes-preserve-unknown-fields").is_some()
        {
            found.push(path.to_owned());
        }
        for (name, child) in node["properties"].as_object().into_iter().flatten() {
            unbounded(child, &format!("{path}.{name}"), found);
        }
        for key in ["items", "additionalProperties"] {
            if node[key].is_object() {
                unbounded(&node[key], &format!("{path}[]"), found);
            }
        }
    }
    let all = by_kind(true);
    let spec = all["Runtime"].pointer("/spec/versions/0/schema/openAPIV3Schema/properties/spec");
    let mut found = Vec::new();
    unbounded(spec.unwrap(), "spec", &mut found);
    assert_eq!(found, Vec::<String>::new());
}

#[test]
fn a_repository_shows_what_people_look_for() {
    let all = by_kind(true);
    assert_eq!(
        columns(&all["AddonRepository"]),
        [
            ("Ready", false),
            ("Synced", false),
            ("Charts", false),
            ("Last Sync", false),
            ("Age", false),
            ("Message", false),
            ("Next Sync", true),
        ]
    );
}

#[test]
fn both_versions_are_served_with_one_schema() {
    for (kind, crd) in crds() {
        let versions = crd["spec"]["versions"].as_array().unwrap();
        let names: Vec<&str> = versions
            .iter()
            .map(|version| version["name"].as_str().unwrap())
            .collect();
        assert_eq!(names, served(&kind), "{kind}");
        let stored: Vec<&str> = versions
            .iter()
            .filter(|version| version["storage"] == true)
            .map(|version| version["name"].as_str().unwrap())
            .collect();
        assert_eq!(stored, ["v1beta1"], "{kind}");
        for version in versions {
            assert_eq!(version["served"], true, "{kind}");
            let without_status = WITHOUT_STATUS.contains(&kind.as_str())
                || kind.contains("Override")
                || kind.contains("Envelope");
            assert_eq!(
                version.pointer("/subresources/status").is_some(),
                !without_status,
                "{kind}"
            );
            for part in ["schema", "additionalPrinterColumns"] {
                assert_eq!(version.get(part), versions[0].get(part), "{kind}: {part}");
            }
        }
    }
}

/// How many CEL rules stand where, for a kind of placement.
fn placement_rules(kind: &str, of_spec: usize) -> BTreeMap<String, usize> {
    let of = |path: &str| format!("{kind}.spec{path}");
    let affinity = ".policy.affinity.clusterAffinity";
    let required = "requiredDuringSchedulingIgnoredDuringExecution";
    let preferred = "preferredDuringSchedulingIgnoredDuringExecution";
    [
        (kind.to_owned(), 1),            // its name
        (of(""), of_spec),               // selectors of Namespaces; what may not change
        (of(".resourceSelectors"), 1),   // a name or labels
        (of(".policy"), 9),              // what each placementType allows; what may not change
        (of(".policy.clusterNames"), 2), // valid names, none twice
        (
            of(&format!("{affinity}.{required}.clusterSelectorTerms")),
            1,
        ), // no propertySorter
        (of(&format!("{affinity}.{preferred}[].preference")), 1), // no propertySelector
        (of(".policy.tolerations"), 2),  // none twice, none removed
        (of(".policy.tolerations[]"), 4), // operator, key and value
        (of(".strategy"), 1),            // no rollingUpdate with External
        (of(".strategy.rollingUpdate"), 2), // not negative
        (of(".strategy.applyStrategy"), 1), // serverSideApplyConfig
        (of(".strategy.type"), 1),       // External stays
        (of(".strategy.ignoreDifferences[]"), 1), // ours: pointers or managers
        (of(".strategy.reportBackStrategy"), 1), // Mirror needs a destination
    ]
    .into()
}

/// How many CEL rules stand where, for the kinds of update runs.
fn run_rules() -> BTreeMap<String, usize> {
    let mut rules = BTreeMap::new();
    for prefix in ["Cluster", ""] {
        for (path, number) in [
            ("StagedUpdateRun", 1),                                       // its name
            ("StagedUpdateRun.spec", 4),                                  // its fields
            ("StagedUpdateRun.spec.placementName", 1),                    // immutable
            ("StagedUpdateRun.spec.stagedRolloutStrategyName", 1),        // immutable
            ("StagedUpdateRun.spec.failureThreshold.maxFailures", 1),     // ours
            ("StagedUpdateStrategy.spec.stages", 1),                      // ours: names differ
            ("StagedUpdateStrategy.spec.stages[].beforeStageTasks[]", 2), // no waits
            ("StagedUpdateStrategy.spec.stages[].afterStageTasks[]", 2),  // waitTime
            ("StagedUpdateStrategy.spec.stages[].maxConcurrency", 1),     // at least 1
            (
                "StagedUpdateStrategy.spec.stages[].failureThreshold.maxFailures",
                1,
            ), // ours
            ("ApprovalRequest.spec", 1),                                  // immutable
        ] {
            rules.insert(format!("{prefix}{path}"), number);
        }
    }
    rules
}

/// How many CEL rules stand where.
#[test]
fn rules_stand_where_the_reference_says_and_name_the_field() {
    let crds = crds();
    let mut found = BTreeMap::new();
    for (kind, crd) in &crds {
        collect_rules(schema(crd), kind, &mut found);
    }
    let mut expected: BTreeMap<String, usize> = [
        ("MemberCluster".to_owned(), 1),               // its name
        ("MemberCluster.spec.taints".to_owned(), 1),   // none twice
        ("MemberCluster.spec.taints[]".to_owned(), 2), // key and value
        (
            "ClusterSchedulingPolicySnapshot.spec.policy.tolerations[]".to_owned(),
            2,
        ),
        ("Work.spec.reportBackStrategy".to_owned(), 1), // the same type
        (
            "SchedulingPolicySnapshot.spec.policy.tolerations[]".to_owned(),
            2,
        ),
        ("ClusterResourceOverride".to_owned(), 2), // the name's length, the placement's scope
        ("ResourceOverride".to_owned(), 1),        // its name
        ("ClusterResourceEnvelope".to_owned(), 1), // a label's value
        ("ResourceEnvelope".to_owned(), 1),        // a label's value
        ("ClusterResourceOverride.spec".to_owned(), 1), // the placement stays
        ("ResourceOverride.spec".to_owned(), 1),   // the placement stays
        (
            "ClusterResourceOverrideSnapshot.spec.overrideSpec".to_owned(),
            1,
        ), // the placement stays
        ("ResourceOverrideSnapshot.spec.overrideSpec".to_owned(), 1), // the placement stays
        ("ClusterResourceOverrideSnapshot.spec".to_owned(), 1), // ours: immutable
        ("ResourceOverrideSnapshot.spec".to_owned(), 1), // ours: immutable
        (
            "ClusterResourceOverride.spec.clusterResourceSelectors[]".to_owned(),
            1,
        ),
        ("ResourceOverride.spec.resourceSelectors[]".to_owned(), 1),
    ]
    .into();
    for (path, number) in [
        ("Eviction.spec.clusterName", 1),            // immutable
        ("Eviction.spec.placementName", 1),          // immutable
        ("DisruptionBudget.spec", 1),                // one of the two fields
        ("DisruptionBudget.spec.maxUnavailable", 1), // a number or a percentage
        ("DisruptionBudget.spec.minAvailable", 1),   // a number or a percentage
    ] {
        expected.insert(format!("ClusterResourcePlacement{path}"), number);
    }
    expected.extend(placement_rules("ClusterResourcePlacement", 8));
    expected.extend(run_rules());
    // statusReportingScope has no effect there, so two rules fewer.
    expected.extend(placement_rules("ResourcePlacement", 6));
    let rules = "spec.policy.overrideRules[]";
    for kind in ["ClusterResourceOverride", "ResourceOverride"] {
        for (at, number) in [
            ("", 1),
            (".clusterSelector.clusterSelectorTerms[]", 1),
            (".jsonPatchOverrides[]", 3),
        ] {
            expected.insert(format!("{kind}.{rules}{at}"), number);
        }
    }
    let counts: BTreeMap<String, usize> = found
        .iter()
        .map(|(path, rules)| (path.clone(), rules.len()))
        .collect();
    assert_eq!(counts, expected);
    for (path, rules) in &found {
        for message in rules {
            let names = [
                "policy",
                "placement",
                "overrideRules",
                "clusterSelectorTerms",
                "clusterResourceSelectors",
                "path of a JSON patch",
                "statusReportingScope",
                "resourceSelector",
                "name",
                "placementType",
                "strategy cannot",
                "toleration",
                "strategy type",
                "reportBackStrategy",
                "destination",
                "jsonPointers",
                "clusterNames",
                "preferred",
                "property",
                "rollingUpdate",
                "max",
                "minAvailable",
                "clusterName",
                "serverSideApplyConfig",
                "taint",
                "snapshot is immutable",
                "state cannot",
                "resourceSnapshotIndex",
                "stagedRolloutStrategyName",
                "stages",
                "waitTime",
                "StageTasks",
                "approval request",
            ];
            assert!(
                names.iter().any(|name| message.contains(name)),
                "{path}: {message}"
            );
        }
    }
}

fn collect_rules(node: &Value, path: &str, found: &mut BTreeMap<String, Vec<String>>) {
    for rule in node["x-kubernetes-validations"]
        .as_array()
        .into_iter()
        .flatten()
    {
        found
            .entry(path.to_owned())
            .or_default()
            .push(rule["message"].as_str().unwrap().to_owned());
    }
    for (name, child) in node["properties"].as_object().into_iter().flatten() {
        collect_rules(child, &format!("{path}.{name}"), found);
    }
    if let Some(items) = node.get("items") {
        collect_rules(items, &format!("{path}[]"), found);
    }
}

/// The server drops a null: whoever applies the CRD again sees a difference each time, and another way to apply it
/// meets a conflict.
#[test]
fn no_crd_holds_a_null() {
    fn nulls(value: &Value, path: &str, found: &mut Vec<String>) {
        match value {
            Value::Null => found.push(path.to_owned()),
            Value::Array(items) => {
                for (at, item) in items.iter().enumerate() {
                    nulls(item, &format!("{path}/{at}"), found);
                }
            }
            Value::Object(fields) => {
                for (key, field) in fields {
                    nulls(field, &format!("{path}/{key}"), found);
                }
            }
            _ => {}
        }
    }
    let mut found = Vec::new();
    for crd in all_crds().unwrap() {
        nulls(&crd, crd["metadata"]["name"].as_str().unwrap(), &mut found);
    }
    assert_eq!(found, Vec::<String>::new());
}
