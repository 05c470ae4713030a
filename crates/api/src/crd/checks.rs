//! CEL rules for the checks of KubeFleet's webhooks (`pkg/utils/validator` in its repository), so that no webhook is
//! needed. Some checks are impossible or too expensive in CEL, so the hub reports them in a condition: kinds and their
//! scopes, the rest of label selectors, property names, and expressions that contradict each other.

use serde_json::{Value, json};

use super::normalise::QUANTITY;
use super::rules::add_rule;
use crate::cel::{is_label_value, is_qualified_name};

/// A rule: its schema path, expression and message.
type CheckRule = (&'static str, &'static str, &'static str);

const POLICY: &str = "/properties/spec/properties/policy";
const CLUSTER_NAMES: &str = "/properties/spec/properties/policy/properties/clusterNames";
const TOLERATIONS: &str = "/properties/spec/properties/policy/properties/tolerations";
const TOLERATION: &str = "/properties/spec/properties/policy/properties/tolerations/items";
const REQUIRED: &str = "/properties/spec/properties/policy/properties/affinity/properties/clusterAffinity/properties/requiredDuringSchedulingIgnoredDuringExecution/properties/clusterSelectorTerms";
const PREFERRED: &str = "/properties/spec/properties/policy/properties/affinity/properties/clusterAffinity/properties/preferredDuringSchedulingIgnoredDuringExecution/items/properties/preference";
const EXPRESSION: &str = "/items/properties/propertySelector/properties/matchExpressions/items";
const STRATEGY: &str = "/properties/spec/properties/strategy";
const ROLLING: &str = "/properties/spec/properties/strategy/properties/rollingUpdate";
const APPLY: &str = "/properties/spec/properties/strategy/properties/applyStrategy";
const TAINTS: &str = "/properties/spec/properties/taints";
const TAINT: &str = "/properties/spec/properties/taints/items";
const LABELS: &str = "/properties/labelSelector/properties/matchExpressions/items";
const LABEL_OPERATORS: [&str; 4] = ["DoesNotExist", "Exists", "In", "NotIn"];
/// Longest qualified name: a DNS subdomain, a slash and 63 characters more.
const QUALIFIED: usize = 317;

/// The CEL rules for both kinds of placement.
const PLACEMENT: [CheckRule; 15] = [
    // The name becomes the value of a label.
    (
        "",
        "size(self.metadata.name) < 64",
        "metadata.name must be shorter than 64 characters",
    ),
    (
        CLUSTER_NAMES,
        "self.all(x, size(x) < 64 && x.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'))",
        "clusterNames must be names of member clusters: at most 63 lower-case letters, digits, '-' and '.'",
    ),
    (
        CLUSTER_NAMES,
        "self.all(x, self.exists_one(y, x == y))",
        "clusterNames must not name a cluster twice",
    ),
    (
        POLICY,
        "self.placementType != 'PickAll' || !has(self.affinity) || !has(self.affinity.clusterAffinity) || !has(self.affinity.clusterAffinity.preferredDuringSchedulingIgnoredDuringExecution) || size(self.affinity.clusterAffinity.preferredDuringSchedulingIgnoredDuringExecution) == 0",
        "preferredDuringSchedulingIgnoredDuringExecution is not allowed when placementType is PickAll: there is nothing to prefer",
    ),
    (
        REQUIRED,
        "self.all(x, !has(x.propertySorter))",
        "propertySorter is not allowed in a required affinity term; it ranks clusters in preferred ones",
    ),
    (
        PREFERRED,
        "!has(self.propertySelector)",
        "propertySelector is not allowed in a preferred affinity term; use propertySorter",
    ),
    (
        TOLERATION,
        concat!(
            "!has(self.key) || self.key == '' || ",
            is_qualified_name!("self.key")
        ),
        "toleration key must be a qualified name: at most 63 letters, digits, '-', '_' and '.', with an optional DNS prefix and '/'",
    ),
    (
        TOLERATION,
        concat!("!has(self.value) || ", is_label_value!("self.value")),
        "toleration value must be a label value: at most 63 letters, digits, '-', '_' and '.'",
    ),
    (
        TOLERATIONS,
        "self.all(x, self.exists_one(y, x == y))",
        "tolerations must not contain duplicates",
    ),
    (
        STRATEGY,
        "self.type != 'External' || !has(self.rollingUpdate)",
        "rollingUpdate is not allowed when the strategy type is External",
    ),
    (
        ROLLING,
        "!has(self.maxUnavailable) || type(self.maxUnavailable) != int || self.maxUnavailable >= 0",
        "maxUnavailable must not be negative",
    ),
    (
        ROLLING,
        "!has(self.maxSurge) || type(self.maxSurge) != int || self.maxSurge >= 0",
        "maxSurge must not be negative",
    ),
    (
        APPLY,
        "self.type == 'ServerSideApply' || !has(self.serverSideApplyConfig)",
        "serverSideApplyConfig is only allowed when the type of applyStrategy is ServerSideApply",
    ),
    // Another rule keeps the type of an existing policy from changing.
    (
        "/properties/spec",
        "has(oldSelf.policy) || !has(self.policy) || self.policy.placementType == 'PickAll'",
        "placementType is immutable; a placement without a policy has PickAll",
    ),
    // External can't change to another type. Without a webhook that puts defaults back, removing the whole strategy
    // would change it.
    (
        "/properties/spec",
        "!has(oldSelf.strategy) || oldSelf.strategy.type != 'External' || has(self.strategy)",
        "strategy cannot be removed once its type is External",
    ),
];

const MEMBER_CLUSTER: [CheckRule; 3] = [
    (
        "/properties/spec/properties/taints/items",
        is_qualified_name!("self.key"),
        "taint key must be a qualified name: at most 63 letters, digits, '-', '_' and '.', with an optional DNS prefix and '/'",
    ),
    (
        "/properties/spec/properties/taints/items",
        concat!("!has(self.value) || ", is_label_value!("self.value")),
        "taint value must be a label value: at most 63 letters, digits, '-', '_' and '.'",
    ),
    (
        TAINTS,
        "self.all(x, self.exists_one(y, x == y))",
        "taints must not contain duplicates",
    ),
];

/// Adds the rules of a kind to its schema.
pub(crate) fn add(kind: &str, schema: &mut Value) {
    let rows: &[CheckRule] = match kind {
        "ClusterResourcePlacement" | "ResourcePlacement" => {
            add_placement_limits(schema);
            &PLACEMENT
        }
        "MemberCluster" => {
            add_field_keywords(schema, TAINT, "key", json!({"maxLength": QUALIFIED}));
            add_field_keywords(schema, TAINT, "value", json!({"maxLength": 63}));
            &MEMBER_CLUSTER
        }
        _ => return,
    };
    for (path, rule, message) in rows {
        add_rule(schema, path, rule, message);
    }
}

/// Adds the checks that need no CEL, and the size limits without which the API server rejects the rules as too costly.
fn add_placement_limits(schema: &mut Value) {
    add_schema_keywords(
        schema,
        &format!("{CLUSTER_NAMES}/items"),
        json!({"maxLength": 63}),
    );
    add_field_keywords(schema, TOLERATION, "key", json!({"maxLength": QUALIFIED}));
    add_field_keywords(schema, TOLERATION, "value", json!({"maxLength": 63}));
    for terms in [
        "/properties/spec/properties/resourceSelectors/items".to_owned(),
        format!("{REQUIRED}/items"),
        PREFERRED.to_owned(),
    ] {
        let expression = format!("{terms}{LABELS}");
        add_field_keywords(
            schema,
            &expression,
            "operator",
            json!({"enum": LABEL_OPERATORS}),
        );
    }
    let expression = format!("{REQUIRED}{EXPRESSION}");
    let operators = ["Eq", "Ge", "Gt", "Le", "Lt", "Ne"];
    add_field_keywords(schema, &expression, "operator", json!({"enum": operators}));
    add_field_keywords(schema, &expression, "values", json!({"minItems": 1}));
    let values = format!("{expression}/properties/values/items");
    add_schema_keywords(schema, &values, json!({"pattern": QUANTITY}));
}

fn add_field_keywords(schema: &mut Value, object: &str, field: &str, words: Value) {
    add_schema_keywords(schema, &format!("{object}/properties/{field}"), words);
}

fn add_schema_keywords(schema: &mut Value, path: &str, words: Value) {
    if let (Some(Value::Object(node)), Value::Object(words)) = (schema.pointer_mut(path), words) {
        node.extend(words);
    }
}
