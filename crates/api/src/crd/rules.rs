//! CEL rules: those of KubeFleet's CRDs, and ours. A rule about one small type is declared on that type.

use serde_json::{Value, json};

/// A rule: its kind, schema path, expression and message.
type KindRule = (&'static str, &'static str, &'static str, &'static str);

const NAMESPACE: &str = "x.group == '' && x.version == 'v1' && x.kind == 'Namespace'";

const ROWS: [KindRule; 14] = [
    // Windlass only: the Addon's placement is named `addon-NAME`.
    (
        "Addon",
        "",
        "size(self.metadata.name) < 58",
        "metadata.name must be shorter than 58 characters",
    ),
    // Windlass only: the name is also a Service's name, a DNS label that begins with a letter (RFC 1035).
    (
        "Runtime",
        "",
        "size(self.metadata.name) < 64 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')",
        "metadata.name must be the name of a Service: at most 63 lower-case letters, digits and '-', \
         starting with a letter",
    ),
    (
        "MemberCluster",
        "",
        "size(self.metadata.name) < 64",
        "metadata.name must be shorter than 64 characters",
    ),
    (
        "ClusterResourcePlacement",
        "/properties/spec",
        "!(has(oldSelf.policy) && !has(self.policy))",
        "policy cannot be removed once set",
    ),
    (
        "ClusterResourcePlacement",
        "/properties/spec",
        "!has(self.statusReportingScope) || self.statusReportingScope != 'NamespaceAccessible' || size(self.resourceSelectors.filter(x, x.kind == 'Namespace')) == 1",
        "when statusReportingScope is NamespaceAccessible, resourceSelectors must have exactly one Namespace selector",
    ),
    (
        "ClusterResourcePlacement",
        "/properties/spec",
        "!has(oldSelf.statusReportingScope) || (has(self.statusReportingScope) && self.statusReportingScope == oldSelf.statusReportingScope)",
        "statusReportingScope is immutable",
    ),
    // The rules for selectors with NamespaceWithResourceSelectors share an expression, so they are built below.
    (
        "ClusterResourcePlacement",
        "/properties/spec/properties/resourceSelectors",
        "self.all(x, !(has(x.name) && x.name != '' && has(x.labelSelector)))",
        "name and labelSelector of a resourceSelector are mutually exclusive",
    ),
    (
        "ClusterResourcePlacement",
        "/properties/spec/properties/policy",
        "self.placementType == oldSelf.placementType",
        "placementType is immutable",
    ),
    (
        "ClusterResourcePlacement",
        "/properties/spec/properties/policy",
        "self.placementType != 'PickFixed' || !has(self.affinity)",
        "affinity is not allowed when placementType is PickFixed",
    ),
    (
        "ClusterResourcePlacement",
        "/properties/spec/properties/policy",
        "self.placementType != 'PickFixed' || (!has(self.numberOfClusters) && !has(self.topologySpreadConstraints) && !has(self.tolerations))",
        "numberOfClusters, topologySpreadConstraints and tolerations are not allowed when placementType is PickFixed",
    ),
    (
        "ClusterResourcePlacement",
        "/properties/spec/properties/policy",
        "self.placementType != 'PickAll' || !has(self.clusterNames)",
        "clusterNames is not allowed when placementType is PickAll",
    ),
    (
        "ClusterResourcePlacement",
        "/properties/spec/properties/policy",
        "self.placementType != 'PickAll' || (!has(self.numberOfClusters) && !has(self.topologySpreadConstraints))",
        "numberOfClusters and topologySpreadConstraints are not allowed when placementType is PickAll",
    ),
    (
        "ClusterResourcePlacement",
        "/properties/spec/properties/policy",
        "self.placementType != 'PickN' || !has(self.clusterNames)",
        "clusterNames is not allowed when placementType is PickN",
    ),
    (
        "ClusterResourcePlacement",
        "/properties/spec/properties/policy",
        "self.placementType != 'PickN' || has(self.numberOfClusters)",
        "numberOfClusters is required when placementType is PickN",
    ),
];

/// The schema path of an override rule.
const RULE: &str = "/properties/spec/properties/policy/properties/overrideRules/items";
const TERM: &str = "/properties/clusterSelector/properties/clusterSelectorTerms/items";
const PATCH: &str = "/properties/jsonPatchOverrides/items";

/// Rules for both kinds of override: the placement is immutable, and the checks of KubeFleet's webhook. Strings are
/// only compared with literals, because anything else exceeds the cost limit in nested lists.
const OVERRIDES: [(&str, &str, &str); 7] = [
    (
        "",
        "size(self.metadata.name) < 64",
        "metadata.name must be shorter than 64 characters",
    ),
    (
        RULE,
        "has(self.overrideType) && self.overrideType == 'Delete' ? !has(self.jsonPatchOverrides) : has(self.jsonPatchOverrides)",
        "overrideRules: a rule of type JSONPatch needs jsonPatchOverrides; a rule of type Delete must not have any",
    ),
    (
        TERM,
        "has(self.labelSelector) && !has(self.propertySelector) && !has(self.propertySorter)",
        "clusterSelectorTerms of an override need a labelSelector, and have neither propertySelector nor propertySorter",
    ),
    (
        PATCH,
        "self.path.startsWith('/') && !self.path.endsWith('/')",
        "path of a JSON patch must start with / and not end with it",
    ),
    (
        PATCH,
        "!(self.path in ['/kind', '/apiVersion', '/status']) && !self.path.startsWith('/kind/') && !self.path.startsWith('/apiVersion/') && !self.path.startsWith('/status/')",
        "path of a JSON patch must not be in kind, apiVersion or status",
    ),
    (
        PATCH,
        "self.path != '/metadata' && (!self.path.startsWith('/metadata/') || self.path in ['/metadata/labels', '/metadata/annotations'] || self.path.startsWith('/metadata/labels/') || self.path.startsWith('/metadata/annotations/'))",
        "path of a JSON patch in metadata must be in labels or annotations",
    ),
    (
        "/properties/spec",
        PLACEMENT_STAYS,
        "placement is immutable",
    ),
];

const PLACEMENT_STAYS: &str = "has(oldSelf.placement) ? has(self.placement) && self.placement == oldSelf.placement : !has(self.placement)";

fn add_override_rules(kind: &str, schema: &mut Value) {
    let selectors = match kind {
        "ClusterResourceOverride" => "/properties/spec/properties/clusterResourceSelectors/items",
        "ResourceOverride" => "/properties/spec/properties/resourceSelectors/items",
        "ClusterResourceOverrideSnapshot" | "ResourceOverrideSnapshot" => {
            let spec = "/properties/spec/properties/overrideSpec";
            add_rule(schema, spec, PLACEMENT_STAYS, "placement is immutable");
            let message = "a snapshot is immutable; change the override";
            add_rule(schema, "/properties/spec", "self == oldSelf", message);
            return;
        }
        _ => return,
    };
    for (path, rule, message) in OVERRIDES {
        let path = match path {
            TERM | PATCH => format!("{RULE}{path}"),
            _ => path.to_owned(),
        };
        add_rule(schema, &path, rule, message);
    }
    if kind == "ClusterResourceOverride" {
        add_rule(
            schema,
            "",
            "!has(self.spec.placement) || !has(self.spec.placement.scope) || self.spec.placement.scope != 'Namespaced'",
            "placement of a ClusterResourceOverride must have scope Cluster",
        );
        add_rule(
            schema,
            selectors,
            "has(self.name) && self.name != '' && !has(self.labelSelector)",
            "clusterResourceSelectors: objects are overridden by name; give a name and no labelSelector",
        );
    } else {
        add_rule(
            schema,
            selectors,
            "self.name != ''",
            "resourceSelectors: objects are overridden by name; give a name",
        );
    }
}

/// Rules for update runs of both scopes.
const RUNS: [(&str, &str, &str); 7] = [
    (
        "",
        "size(self.metadata.name) < 64",
        "metadata.name must be shorter than 64 characters",
    ),
    (
        SPEC,
        "!has(oldSelf.state) || oldSelf.state != 'Initialize' || !has(self.state) || self.state != 'Stop'",
        "state cannot go from Initialize to Stop: the run has not started",
    ),
    (
        SPEC,
        "!has(oldSelf.state) || oldSelf.state != 'Run' || (has(self.state) && self.state != 'Initialize')",
        "state cannot go from Run to Initialize; use Stop",
    ),
    (
        SPEC,
        "!has(oldSelf.state) || oldSelf.state != 'Stop' || (has(self.state) && self.state != 'Initialize')",
        "state cannot go from Stop to Initialize; use Run",
    ),
    (
        "/properties/spec/properties/placementName",
        "self == oldSelf",
        "placementName is immutable",
    ),
    // Unlike KubeFleet's, this rule also applies to a run without an index, which uses the latest version.
    (
        SPEC,
        "(has(self.resourceSnapshotIndex) ? self.resourceSnapshotIndex : '') == (has(oldSelf.resourceSnapshotIndex) ? oldSelf.resourceSnapshotIndex : '')",
        "resourceSnapshotIndex is immutable; create another run for another version",
    ),
    (
        "/properties/spec/properties/stagedRolloutStrategyName",
        "self == oldSelf",
        "stagedRolloutStrategyName is immutable",
    ),
];

const SPEC: &str = "/properties/spec";
const STAGE: &str = "/properties/spec/properties/stages/items";

/// Rules for strategies of both scopes. A run's copy of its strategy needs no checks.
const STRATEGIES: [(&str, &str, &str); 5] = [
    (
        "/properties/beforeStageTasks/items",
        "self.type != 'Approval' || !has(self.waitTime)",
        "waitTime is not allowed in a task of type Approval",
    ),
    (
        "/properties/afterStageTasks/items",
        "self.type != 'Approval' || !has(self.waitTime)",
        "waitTime is not allowed in a task of type Approval",
    ),
    (
        "/properties/afterStageTasks/items",
        "self.type != 'TimedWait' || has(self.waitTime)",
        "waitTime is required in a task of type TimedWait",
    ),
    (
        "/properties/beforeStageTasks/items",
        "self.type != 'TimedWait'",
        "beforeStageTasks can't have a task of type TimedWait",
    ),
    (
        "/properties/maxConcurrency",
        "type(self) != int || self >= 1",
        "maxConcurrency must be 1 or more, or a percentage",
    ),
];

/// The rule for every `maxFailures` field.
const FAILURES: (&str, &str) = (
    "type(self) != int || self >= 0",
    "maxFailures must not be negative",
);

fn add_update_run_rules(kind: &str, schema: &mut Value) {
    match kind {
        "ClusterStagedUpdateRun" | "StagedUpdateRun" => {
            for (path, rule, message) in RUNS {
                add_rule(schema, path, rule, message);
            }
            let path = "/properties/spec/properties/failureThreshold/properties/maxFailures";
            add_rule(schema, path, FAILURES.0, FAILURES.1);
        }
        "ClusterStagedUpdateStrategy" | "StagedUpdateStrategy" => {
            for (path, rule, message) in STRATEGIES {
                add_rule(schema, &format!("{STAGE}{path}"), rule, message);
            }
            let path = format!("{STAGE}/properties/failureThreshold/properties/maxFailures");
            add_rule(schema, &path, FAILURES.0, FAILURES.1);
            // Two stages with the same name would share their approvals.
            add_rule(
                schema,
                "/properties/spec/properties/stages",
                "self.all(x, self.exists_one(y, y.name == x.name))",
                "stage names must be unique",
            );
        }
        "ClusterApprovalRequest" | "ApprovalRequest" => {
            add_rule(
                schema,
                SPEC,
                "self == oldSelf",
                "the spec of an approval request is immutable",
            );
        }
        _ => {}
    }
}

/// Adds the rules of a kind to its schema.
pub(crate) fn add(kind: &str, schema: &mut Value) {
    let like = if kind == "ResourcePlacement" {
        "ClusterResourcePlacement"
    } else {
        kind
    };
    for (_, path, rule, message) in ROWS.iter().filter(|(of, ..)| *of == like) {
        // statusReportingScope has no effect on a ResourcePlacement.
        if kind != "ResourcePlacement" || !rule.contains("statusReportingScope") {
            add_rule(schema, path, rule, message);
        }
    }
    add_override_rules(kind, schema);
    add_update_run_rules(kind, schema);
    if like == "ClusterResourcePlacement" {
        let scoped = format!("{NAMESPACE} && x.selectionScope == 'NamespaceWithResourceSelectors'");
        let path = "/properties/spec";
        add_rule(
            schema,
            path,
            &format!("size(self.resourceSelectors.filter(x, {scoped})) <= 1"),
            "at most one resourceSelector may have selectionScope NamespaceWithResourceSelectors",
        );
        add_rule(
            schema,
            path,
            &format!(
                "self.resourceSelectors.filter(x, {scoped}).all(x, has(x.name) && x.name != '' && !has(x.labelSelector))"
            ),
            "a resourceSelector with selectionScope NamespaceWithResourceSelectors needs a name and no labelSelector",
        );
        add_rule(
            schema,
            path,
            &format!(
                "!self.resourceSelectors.exists(x, {scoped}) || size(self.resourceSelectors.filter(x, {NAMESPACE})) == 1"
            ),
            "a resourceSelector with selectionScope NamespaceWithResourceSelectors must be the only Namespace selector",
        );
    }
}

/// Adds a rule at a path that exists in the schema.
pub(super) fn add_rule(schema: &mut Value, path: &str, rule: &str, message: &str) {
    let Some(Value::Object(node)) = schema.pointer_mut(path) else {
        return;
    };
    let rules = node
        .entry("x-kubernetes-validations")
        .or_insert_with(|| json!([]));
    if let Value::Array(rules) = rules {
        rules.push(json!({ "rule": rule, "message": message }));
    }
}
