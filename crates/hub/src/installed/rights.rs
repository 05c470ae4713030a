//! Finds out which rights the hub lacks on its own cluster. The list is `deploy/base/rights.yaml`, without the rights
//! that only an optional feature needs.
//!
//! Three rules reviews usually show all of them. But only RBAC lists its rules there, so a right counts as missing only
//! after an access review has denied it.

use std::collections::BTreeSet;
use std::fmt;

use futures::{StreamExt, TryStreamExt, stream};
use k8s_openapi::api::authorization::v1::{
    ResourceAttributes, ResourceRule, SelfSubjectAccessReview, SelfSubjectRulesReview,
};
use kube::core::ObjectMeta;
use serde::Deserialize;
use windlass_api::names::{HUB_NAMESPACE, SECRETS_NAMESPACE};
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_cluster::{ApiError, Writer};

use super::until_answered;

const MANIFESTS: &str = include_str!("../../../../deploy/base/rights.yaml");
/// A rules review needs a namespace. One without RoleBindings shows the rules that hold in the whole cluster.
const EMPTY_NAMESPACE: &str = "windlass-no-such-namespace";
const PARALLEL_REVIEWS: usize = 16;

#[derive(Deserialize)]
struct Role {
    metadata: ObjectMeta,
    /// Empty for a binding.
    #[serde(default)]
    rules: Vec<ResourceRule>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Right {
    group: String,
    /// With its subresource, as in a role.
    resource: String,
    name: Option<String>,
    namespace: Option<String>,
    verb: String,
}

impl Right {
    fn is_optional(&self) -> bool {
        let is_write = !["get", "list", "watch"].contains(&self.verb.as_str());
        match self.resource_and_subresource() {
            // Only the admission plugin OwnerReferencesPermissionEnforcement asks for finalizers. The hub makes no
            // request about classes until a placement names one. Flags turn ClusterProfiles and the hub's Lease off.
            (_, Some("finalizers"))
            | (
                "placementclasses" | "clustermetricchecks" | "metricchecks" | "clusterprofiles",
                _,
            ) => true,
            ("leases", _) => self.name.as_ref().is_none_or(|it| it == "windlass-hub"),
            // For members with an agent.
            ("namespaces" | "roles" | "rolebindings" | "internalmemberclusters" | "works", _) => {
                is_write
            }
            ("secrets", _) => self.namespace.is_none(),
            // For Addons.
            ("clusterresourceenvelopes" | "resourceenvelopes", _) => is_write,
            ("clusterresourceplacements", _) => ["create", "delete"].contains(&self.verb.as_str()),
            _ => self.group == windlass_api::addon::GROUP && is_write,
        }
    }

    fn resource_and_subresource(&self) -> (&str, Option<&str>) {
        match self.resource.split_once('/') {
            Some((resource, subresource)) => (resource, Some(subresource)),
            None => (&self.resource, None),
        }
    }

    fn is_granted_by(&self, rule: &ResourceRule) -> bool {
        let has = |list: &[String], wanted: &str| list.iter().any(|it| it == "*" || it == wanted);
        let names = rule.resource_names.as_deref().unwrap_or_default();
        has(&rule.verbs, &self.verb)
            && has(rule.api_groups.as_deref().unwrap_or_default(), &self.group)
            && has(
                rule.resources.as_deref().unwrap_or_default(),
                &self.resource,
            )
            && (names.is_empty() || self.name.as_ref().is_some_and(|it| names.contains(it)))
    }

    async fn is_denied(&self, hub: &Writer) -> Result<bool, ApiError> {
        let (resource, subresource) = self.resource_and_subresource();
        let mut review = SelfSubjectAccessReview::default();
        review.spec.resource_attributes = Some(ResourceAttributes {
            group: Some(self.group.clone()),
            resource: Some(resource.to_owned()),
            subresource: subresource.map(str::to_owned),
            name: self.name.clone(),
            namespace: self.namespace.clone(),
            verb: Some(self.verb.clone()),
            ..ResourceAttributes::default()
        });
        let answer = until_answered(|| hub.create(&review)).await?;
        Ok(answer.status.is_some_and(|status| !status.allowed))
    }
}

impl fmt::Display for Right {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.verb, self.resource)?;
        if let Some(name) = &self.name {
            write!(f, " {name}")?;
        }
        match &self.namespace {
            Some(namespace) => write!(f, " in {namespace}"),
            None => Ok(()),
        }
    }
}

/// Whether the hub may read Secrets in all namespaces.
pub(super) async fn may_read_secrets(hub: &Writer) -> Result<bool, ApiError> {
    let right = Right {
        group: String::new(),
        resource: "secrets".to_owned(),
        name: None,
        namespace: None,
        verb: "get".to_owned(),
    };
    let rules = listed_rules(hub, EMPTY_NAMESPACE).await?;
    Ok(rules.iter().any(|it| right.is_granted_by(it)) || !right.is_denied(hub).await?)
}

fn rights_of(rule: &ResourceRule, namespace: Option<&str>) -> Vec<Right> {
    let names: Vec<Option<&String>> = match &rule.resource_names {
        Some(names) => names.iter().map(Some).collect(),
        None => vec![None],
    };
    let mut rights = Vec::new();
    for group in rule.api_groups.iter().flatten() {
        for resource in rule.resources.iter().flatten() {
            for name in &names {
                rights.extend(rule.verbs.iter().map(|verb| Right {
                    group: group.clone(),
                    resource: resource.clone(),
                    name: name.cloned(),
                    namespace: namespace.map(str::to_owned),
                    verb: verb.clone(),
                }));
            }
        }
    }
    rights
}

/// The rights that every hub needs. The manifests are part of the program, and a test shows that all their
/// documents can be read.
fn needed() -> BTreeSet<Right> {
    let documents = windlass_files::values(MANIFESTS).unwrap_or_default();
    let roles = documents
        .into_iter()
        .map_while(|document| Role::deserialize(document).ok());
    let mut rights = BTreeSet::new();
    // The hub has that role only to pass it on to agents.
    for role in roles.filter(|role| role.metadata.name.as_deref() != Some("windlass-hub-agents")) {
        let namespace = role.metadata.namespace.as_deref();
        rights.extend(role.rules.iter().flat_map(|it| rights_of(it, namespace)));
    }
    rights.retain(|right| !right.is_optional());
    rights
}

/// The hub's rules in a namespace, as far as the API server lists them.
async fn listed_rules(hub: &Writer, namespace: &str) -> Result<Vec<ResourceRule>, ApiError> {
    let mut review = SelfSubjectRulesReview::default();
    review.spec.namespace = Some(namespace.to_owned());
    let answer = none_if_refused_or_missing(until_answered(|| hub.create(&review)).await)?;
    let status = answer.and_then(|answer| answer.status);
    Ok(status.map(|it| it.resource_rules).unwrap_or_default())
}

/// The rights that the hub needs and lacks. Fails if the API server refuses to say.
pub(super) async fn missing(hub: &Writer) -> Result<Vec<Right>, ApiError> {
    let (everywhere, in_own_namespace, for_values) = futures::future::try_join3(
        listed_rules(hub, EMPTY_NAMESPACE),
        listed_rules(hub, HUB_NAMESPACE),
        listed_rules(hub, SECRETS_NAMESPACE),
    )
    .await?;
    let mut unlisted = needed();
    unlisted.retain(|right| {
        let rules = match right.namespace.as_deref() {
            Some(SECRETS_NAMESPACE) => &for_values,
            Some(_) => &in_own_namespace,
            None => &everywhere,
        };
        !rules.iter().any(|rule| right.is_granted_by(rule))
    });
    let reviews = stream::iter(unlisted).map(|right: Right| async move {
        let is_denied = right.is_denied(hub).await?;
        Ok::<_, ApiError>(is_denied.then_some(right))
    });
    let denied: Vec<Option<Right>> = reviews.buffered(PARALLEL_REVIEWS).try_collect().await?;
    Ok(denied.into_iter().flatten().collect())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_document_of_the_manifests_can_be_read() {
        for document in windlass_files::values(MANIFESTS).unwrap() {
            Role::deserialize(document).unwrap();
        }
    }

    #[test]
    fn only_rights_of_optional_features_may_be_missing() {
        let needed = BTreeSet::from_iter(needed().iter().map(Right::to_string));
        for (right, expected) in [
            ("update clusterresourcebindings/status", true),
            ("create placementlogs", true),
            ("watch works", true),
            ("list appliedworks", true),
            ("get validatingadmissionpolicies windlass-decisions", true),
            ("watch secrets in fleet-system", true),
            // This is the last rule of the file.
            (
                "watch leases 136224848560.hub.fleet.azure.com in fleet-system",
                true,
            ),
            ("update leases windlass-hub in fleet-system", false),
            ("create leases in fleet-system", false),
            ("list clusterprofiles in fleet-system", false),
            ("update clusterresourceplacements/finalizers", false),
            ("list placementclasses", false),
            ("create rolebindings", false),
            ("patch works/status", false),
            ("update addons/status", false),
            ("delete clusterresourceplacements", false),
        ] {
            assert_eq!(needed.contains(right), expected, "{right}");
        }
    }

    #[test]
    fn rule_grants_a_right_only_for_its_verbs_groups_resources_and_names() {
        let right = |name: Option<&str>| Right {
            group: "g".to_owned(),
            resource: "r".to_owned(),
            name: name.map(str::to_owned),
            namespace: None,
            verb: "get".to_owned(),
        };
        for (field, value, name, expected) in [
            ("verbs", "*", None, true),
            ("verbs", "list", None, false),
            ("apiGroups", "*", Some("a"), true),
            ("apiGroups", "", None, false),
            ("resources", "r/status", None, false),
            ("resourceNames", "a", Some("a"), true),
            ("resourceNames", "a", Some("b"), false),
            ("resourceNames", "a", None, false),
        ] {
            let mut rule = json!({"verbs": ["get"], "apiGroups": ["g"], "resources": ["r"]});
            rule[field] = json!([value]);
            let is_granted = right(name).is_granted_by(&serde_json::from_value(rule).unwrap());
            assert_eq!(is_granted, expected, "{field} {value} {name:?}");
        }
    }
}
