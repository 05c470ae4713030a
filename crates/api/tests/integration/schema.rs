//! Compares the CRDs with KubeFleet's, field by field (`schema.txt`), and checks that they are consistent.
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
use windlass_api::class;
use windlass_api::conditions::{RunCondition, RunReason};
use windlass_api::crd::{all_crds, hub_crds};
use windlass_api::registry::{condition_types, keys};
use windlass_api::runtime;

use self::reader::{Rows, expand, tables, walk};

/// The CRDs that KubeFleet also has, by kind.
fn crds() -> BTreeMap<String, Value> {
    by_kind(false)
}

/// The CRDs by kind: those that only Windlass has if `ours` is true, otherwise the rest.
fn by_kind(ours: bool) -> BTreeMap<String, Value> {
    let crds = all_crds().unwrap();
    crds.into_iter()
        .filter(|crd| {
            let group = &crd["spec"]["group"];
            [addon::GROUP, class::GROUP, runtime::GROUP]
                .iter()
                .any(|own| group == own)
                == ours
        })
        .map(|crd| {
            (
                crd["spec"]["names"]["kind"].as_str().unwrap().to_owned(),
                crd,
            )
        })
        .collect()
}

/// The cluster-scoped kind with the same schema.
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

/// Kinds without the status subresource.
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

/// The constraints that our schema adds to KubeFleet's.
fn checks<'a>(sections: &'a BTreeMap<String, Rows>, kind: &str) -> Option<&'a Rows> {
    let section = match kind {
        "ClusterResourcePlacement" | "ResourcePlacement" => "PlacementChecks",
        "MemberCluster" => "MemberClusterChecks",
        _ => return None,
    };
    sections.get(section)
}

#[test]
fn crd_fields_match_schema_txt_exactly() {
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
    let document = concat!(
        include_str!("../../../../docs/reference/extensions.md"),
        include_str!("../../../../docs/reference/records.md")
    );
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
                "docs/reference/extensions.md and docs/reference/records.md lack {section} {path}"
            );
            count += 1;
        }
    }
    let rows = document
        .split("\n## ")
        .filter(|part| part.starts_with("Fields"))
        .flat_map(str::lines)
        .filter(|line| line.starts_with("| "));
    assert_eq!(
        count,
        // Don't count the table's header.
        rows.count() - 2,
        "docs/reference/extensions.md or docs/reference/records.md lists fields that do not exist"
    );
    for word in [
        windlass_api::conditions::placement_deleting(windlass_api::scoped::Scope::Cluster),
        windlass_api::conditions::placement_deleting(windlass_api::scoped::Scope::Namespaced),
        windlass_api::conditions::placement_reported_back(windlass_api::scoped::Scope::Cluster),
        windlass_api::conditions::placement_reported_back(windlass_api::scoped::Scope::Namespaced),
        condition_types::STATUS_REPORTED_BACK,
        keys::DELETE_STRATEGY,
        keys::DELIVERY,
        keys::PURGE,
        keys::FORCE_LEAVE,
        keys::RIGHTS_ASKED_BACK,
        keys::MIGRATE_TO,
        keys::WRITTEN,
        keys::ALLOW_CASCADE,
        keys::PLACED,
        keys::CLUSTER,
        keys::UPDATE_RUN,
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
            "docs/reference/extensions.md and docs/reference/records.md lack {word}"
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
fn windlass_kinds_have_one_version_and_the_expected_metadata() {
    let all = by_kind(true);
    let kinds: Vec<&str> = all.keys().map(String::as_str).collect();
    assert_eq!(
        kinds,
        [
            "Addon",
            "AddonChart",
            "AddonRepository",
            "ClusterMetricCheck",
            "ClusterPlacementLog",
            "MetricCheck",
            "PlacementClass",
            "PlacementLog",
            "Runtime"
        ]
    );
    for (kind, crd) in &all {
        let spec = &crd["spec"];
        let scope = if ["Runtime", "MetricCheck", "PlacementLog"].contains(&kind.as_str()) {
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
        let has_status = kind != "AddonChart" && !kind.ends_with("PlacementLog");
        assert_eq!(
            version.pointer("/subresources/status").is_some(),
            has_status,
            "{kind}"
        );
        // kstatus must not report an object as Current before its first reconcile.
        let unobserved = version.pointer("/schema/openAPIV3Schema/properties/status/default");
        let expected = serde_json::json!({"observedGeneration": -1});
        let is_reconciled =
            has_status && !kind.ends_with("MetricCheck") && kind != "PlacementClass";
        assert_eq!(unobserved, is_reconciled.then_some(&expected), "{kind}");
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

/// The hub starts only if its CRDs have all fields, so it must not require one that it doesn't use.
#[test]
fn hub_does_not_require_the_runtime_crd() {
    let hub = hub_crds().unwrap();
    assert!(hub.iter().all(|crd| crd["spec"]["group"] != runtime::GROUP));
}

#[test]
fn runtime_has_a_short_name_and_printer_columns() {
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

/// The bounds also apply to fields that have Kubernetes' own types.
#[test]
fn runtime_spec_limits_every_string_list_and_map() {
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
fn addon_repository_has_the_expected_printer_columns() {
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
fn all_served_versions_share_one_schema() {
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

/// The number of CEL rules at each path of a placement kind.
fn placement_rules(kind: &str, of_spec: usize) -> BTreeMap<String, usize> {
    let of = |path: &str| format!("{kind}.spec{path}");
    let affinity = ".policy.affinity.clusterAffinity";
    let required = "requiredDuringSchedulingIgnoredDuringExecution";
    let preferred = "preferredDuringSchedulingIgnoredDuringExecution";
    [
        (kind.to_owned(), 1),            // its name
        (of(""), of_spec),               // Namespace selectors; immutable fields
        (of(".resourceSelectors"), 1),   // a name or labels
        (of(".policy"), 8), // the fields that each placementType allows; immutable fields
        (of(".policy.clusterNames"), 2), // valid names, none twice
        (
            of(&format!("{affinity}.{required}.clusterSelectorTerms")),
            1,
        ), // no propertySorter
        (of(&format!("{affinity}.{preferred}[].preference")), 1), // no propertySelector
        (of(".policy.tolerations"), 1), // none twice
        (of(".policy.tolerations[]"), 4), // operator, key and value
        (of(".strategy"), 1), // no rollingUpdate with External
        (of(".strategy.rollingUpdate"), 2), // not negative
        (of(".strategy.applyStrategy"), 1), // serverSideApplyConfig
        (of(".strategy.type"), 1), // External can't be changed
        (of(".strategy.ignoreDifferences[]"), 1), // ours: pointers or managers
        (of(".strategy.reportBackStrategy"), 1), // Mirror needs a destination
    ]
    .into()
}

/// The number of CEL rules at each path of the update run kinds.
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

#[test]
fn cel_rules_are_at_the_expected_paths_and_name_their_field() {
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
        ("ClusterResourceOverride.spec".to_owned(), 1), // the placement is immutable
        ("ResourceOverride.spec".to_owned(), 1),   // the placement is immutable
        (
            "ClusterResourceOverrideSnapshot.spec.overrideSpec".to_owned(),
            1,
        ), // the placement is immutable
        ("ResourceOverrideSnapshot.spec.overrideSpec".to_owned(), 1), // the placement is immutable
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
    // statusReportingScope has no effect on a ResourcePlacement, so it has two fewer rules.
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

/// The server drops nulls, so every later apply of the CRD would show a difference, or cause a conflict with another
/// field manager.
#[test]
fn crds_contain_no_null_values() {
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
