//! The kinds and namespaces that are never placed.

use std::collections::BTreeSet;
use std::sync::Arc;

use kube_core::GroupVersionKind;
use serde_json::Value;
use windlass_api::names::is_reserved_namespace;
use windlass_api::{CLUSTER_GROUP, PLACEMENT_GROUP, class};
use windlass_objects::Confinement;

use super::proposed::ProposedObjects;
use super::renders::Renders;

/// Why the flags that list kinds are not valid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FilterError {
    /// Both lists are given.
    #[error(
        "--skipped-propagating-apis and --allowed-propagating-apis can't be used together; set only one of them"
    )]
    Both,
    /// An entry has an empty part or too many parts.
    #[error("{0:?} is not an API; write group, group/version, group/version/Kind,Kind or v1/Kind")]
    Malformed(String),
    /// A version in the place of a group. As the name of a group it would never match anything.
    #[error("{0:?} is a version without a group; for kinds of the core group write {0}/Kind")]
    BareVersion(String),
}

/// One entry of a list of APIs.
#[derive(Clone, Debug, PartialEq, Eq)]
enum ApiPattern {
    Group(String),
    Version(String, String),
    Kind(GroupVersionKind),
}

impl ApiPattern {
    fn covers(&self, kind: &GroupVersionKind) -> bool {
        match self {
            Self::Group(group) => *group == kind.group,
            Self::Version(group, version) => *group == kind.group && *version == kind.version,
            // Kinds are case-insensitive, as in KubeFleet's flags.
            Self::Kind(wanted) => {
                wanted.group == kind.group
                    && wanted.version == kind.version
                    && wanted.kind.eq_ignore_ascii_case(&kind.kind)
            }
        }
    }
}

#[derive(Clone, Debug)]
enum AllowedKinds {
    /// All APIs except the listed ones and the default exclusions.
    AllBut(Vec<ApiPattern>),
    /// Only the listed APIs. The default exclusions do not apply.
    Only(Vec<ApiPattern>),
}

impl Default for AllowedKinds {
    fn default() -> Self {
        Self::AllBut(Vec::new())
    }
}

/// Which kinds, objects and namespaces can be placed. By default only the built-in exclusions apply.
#[derive(Clone, Debug, Default)]
pub struct ApiFilter {
    kinds: AllowedKinds,
    reserved: BTreeSet<String>,
    pub(super) hub_runs_workloads: bool,
    confinement: Confinement,
    renders: Renders,
    proposed: Arc<ProposedObjects>,
}

impl ApiFilter {
    /// Parses the values of `--skipped-propagating-apis` (added to the exclusions) and `--allowed-propagating-apis`
    /// (replaces them). An empty value means that the flag is not set. Semicolons separate entries.
    ///
    /// # Errors
    /// See [`FilterError`].
    pub fn new(skipped: &str, allowed: &str) -> Result<Self, FilterError> {
        let (skipped, allowed) = (parse(skipped)?, parse(allowed)?);
        let kinds = match (skipped.is_empty(), allowed.is_empty()) {
            (false, false) => return Err(FilterError::Both),
            (true, false) => AllowedKinds::Only(allowed),
            (_, true) => AllowedKinds::AllBut(skipped),
        };
        Ok(Self {
            kinds,
            ..Self::default()
        })
    }

    /// Reserves more namespaces (`--skipped-propagating-namespaces`). Semicolons and commas both separate entries,
    /// because no name can contain either.
    #[must_use]
    pub fn reserving(mut self, namespaces: &str) -> Self {
        let names = namespaces
            .split([';', ','])
            .map(str::trim)
            .filter(|name| !name.is_empty());
        self.reserved.extend(names.map(str::to_owned));
        self
    }

    /// Whether Pods run on the hub itself (`--enable-workload`). Its claims are then bound to its own volumes, and
    /// are not placed.
    #[must_use]
    pub fn with_hub_workloads(mut self, yes: bool) -> Self {
        self.hub_runs_workloads = yes;
        self
    }

    /// Sets what namespaced placements can contain.
    #[must_use]
    pub fn confining(mut self, confinement: Confinement) -> Self {
        self.confinement = confinement;
        self
    }

    /// The limits on what namespaced placements can contain.
    #[must_use]
    pub fn confinement(&self) -> &Confinement {
        &self.confinement
    }

    /// Sets the lists of envelopes of Addons.
    #[must_use]
    pub fn with_renders(mut self, renders: Renders) -> Self {
        self.renders = renders;
        self
    }

    /// The lookup for the envelopes that Addons list.
    #[must_use]
    pub fn renders(&self) -> &Renders {
        &self.renders
    }

    /// Makes previews treat some objects as applied.
    #[must_use]
    pub fn with_proposed(mut self, proposed: ProposedObjects) -> Self {
        self.proposed = Arc::new(proposed);
        self
    }

    #[must_use]
    pub fn proposed(&self) -> &ProposedObjects {
        &self.proposed
    }

    /// Whether objects of a kind can be placed.
    #[must_use]
    pub fn allows(&self, kind: &GroupVersionKind) -> bool {
        if is_hub_control_kind(&kind.group, &kind.kind) {
            return false;
        }
        match &self.kinds {
            AllowedKinds::AllBut(skipped) => {
                !is_excluded_by_default(&kind.group, &kind.kind)
                    && !skipped.iter().any(|api| api.covers(kind))
            }
            AllowedKinds::Only(allowed) => allowed.iter().any(|api| api.covers(kind)),
        }
    }

    /// Whether the flags exclude objects of a kind. This ignores kinds that are excluded by default because clusters
    /// create them (such as Pods): somebody who puts one into an envelope wants it.
    #[must_use]
    pub fn is_left_out(&self, kind: &GroupVersionKind) -> bool {
        match &self.kinds {
            AllowedKinds::AllBut(skipped) => skipped.iter().any(|api| api.covers(kind)),
            AllowedKinds::Only(allowed) => !allowed.iter().any(|api| api.covers(kind)),
        }
    }

    /// Whether a namespace is reserved. A reserved namespace can't be selected in any scope.
    #[must_use]
    pub fn is_reserved(&self, namespace: &str) -> bool {
        is_reserved_namespace(namespace) || self.reserved.contains(namespace)
    }
}

/// Whether an object is a Secret that requests a service account token. Each cluster fills in its own token.
#[must_use]
pub(crate) fn asks_for_token(object: &Value) -> bool {
    object["apiVersion"] == "v1"
        && object["kind"] == "Secret"
        && object["type"] == "kubernetes.io/service-account-token"
}

/// Whether a kind is core Endpoints. Endpoints are skipped if a Service has the same name, unless a person
/// has written them.
#[must_use]
pub fn is_endpoints(kind: &GroupVersionKind) -> bool {
    kind.group.is_empty() && kind.kind == "Endpoints"
}

/// Objects that control the hub are never placed, whatever the flags say: on a member they would have no meaning, and
/// a placement that places itself would never end.
fn is_hub_control_kind(group: &str, kind: &str) -> bool {
    match group {
        CLUSTER_GROUP | class::GROUP => true,
        PLACEMENT_GROUP => !matches!(kind, "ClusterResourceEnvelope" | "ResourceEnvelope"),
        _ => false,
    }
}

/// Whether a kind is excluded by default, so that only an allow list can include it.
fn is_excluded_by_default(group: &str, kind: &str) -> bool {
    match group {
        "events.k8s.io" | "coordination.k8s.io" | "metrics.k8s.io" => true,
        "networking.fleet.azure.com" => {
            matches!(
                kind,
                "ServiceImport" | "TrafficManagerProfile" | "TrafficManagerBackend"
            )
        }
        // Events are logs, so they are excluded in both of their API groups.
        "" => matches!(kind, "Pod" | "Node" | "Event"),
        _ => false,
    }
}

fn parse(list: &str) -> Result<Vec<ApiPattern>, FilterError> {
    let mut apis = Vec::new();
    for entry in list
        .split(';')
        .map(str::trim)
        .filter(|entry| !entry.is_empty())
    {
        let parts: Vec<&str> = entry.split('/').map(str::trim).collect();
        if parts.iter().any(|part| part.is_empty()) {
            return Err(FilterError::Malformed(entry.to_owned()));
        }
        match parts[..] {
            [version] if is_version(version) => {
                return Err(FilterError::BareVersion(version.to_owned()));
            }
            [group] => apis.push(ApiPattern::Group(group.to_owned())),
            ["v1", kinds] => apis.extend(parse_kinds(entry, "", "v1", kinds)?),
            [group, version] => {
                apis.push(ApiPattern::Version(group.to_owned(), version.to_owned()));
            }
            [group, version, kinds] => apis.extend(parse_kinds(entry, group, version, kinds)?),
            _ => return Err(FilterError::Malformed(entry.to_owned())),
        }
    }
    Ok(apis)
}

fn parse_kinds(
    entry: &str,
    group: &str,
    version: &str,
    kinds: &str,
) -> Result<Vec<ApiPattern>, FilterError> {
    kinds
        .split(',')
        .map(|kind| match kind.trim() {
            "" => Err(FilterError::Malformed(entry.to_owned())),
            kind => Ok(ApiPattern::Kind(GroupVersionKind::gvk(
                group, version, kind,
            ))),
        })
        .collect()
}

/// Whether a text has the form of a version, such as `v1` or `v2beta3`.
fn is_version(text: &str) -> bool {
    let Some(rest) = text.strip_prefix('v') else {
        return false;
    };
    let rest = rest.trim_start_matches(|c: char| c.is_ascii_digit());
    let level = rest
        .strip_prefix("alpha")
        .or_else(|| rest.strip_prefix("beta"));
    text[1..].starts_with(|c: char| c.is_ascii_digit())
        && level.unwrap_or(rest).chars().all(|c| c.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    fn gvk(text: &str) -> GroupVersionKind {
        let parts: Vec<&str> = text.split('/').collect();
        match parts[..] {
            [version, kind] => GroupVersionKind::gvk("", version, kind),
            [group, version, kind] => GroupVersionKind::gvk(group, version, kind),
            _ => panic!("{text}"),
        }
    }

    #[test]
    fn default_filter_excludes_runtime_and_fleet_kinds() {
        let filter = ApiFilter::default();
        for (kind, expected) in [
            ("v1/ConfigMap", true),
            ("v1/Pod", false),
            ("v1/Node", false),
            ("v1/Event", false),
            ("v1/Namespace", true),
            ("apps/v1/Deployment", true),
            ("cluster.kubernetes-fleet.io/v1/MemberCluster", false),
            ("cluster.kubernetes-fleet.io/v1beta1/Anything", false),
            (
                "placement.kubernetes-fleet.io/v1beta1/ClusterResourcePlacement",
                false,
            ),
            (
                "placement.kubernetes-fleet.io/v1beta1/ResourceEnvelope",
                true,
            ),
            (
                "placement.kubernetes-fleet.io/v1beta1/ClusterResourceEnvelope",
                true,
            ),
            ("coordination.k8s.io/v1/Lease", false),
            ("events.k8s.io/v1/Event", false),
            ("metrics.k8s.io/v1beta1/PodMetrics", false),
            ("networking.fleet.azure.com/v1/ServiceImport", false),
            ("networking.fleet.azure.com/v1/ServiceExport", true),
            // A Pod of another group is not a Pod.
            ("example.com/v1/Pod", true),
        ] {
            assert_eq!(filter.allows(&gvk(kind)), expected, "{kind}");
        }
    }

    #[test]
    fn skip_and_allow_flags_decide_which_kinds_are_placed() {
        for (skipped, allowed, kind, expected) in [
            ("apps", "", "apps/v1/Deployment", false),
            ("apps/v1", "", "apps/v1/Deployment", false),
            ("apps/v1beta1", "", "apps/v1/Deployment", true),
            (
                "apps/v1/Deployment, StatefulSet",
                "",
                "apps/v1/StatefulSet",
                false,
            ),
            ("apps/v1/Deployment", "", "apps/v1/StatefulSet", true),
            (" batch ; v1/Secret,ConfigMap;", "", "v1/ConfigMap", false),
            ("v1/Secret", "", "v1/Pod", false),
            ("", "v1/Secret", "v1/Secret", true),
            ("", "v1/Secret", "v1/ConfigMap", false),
            ("", "v1/Pod;coordination.k8s.io", "v1/Pod", true),
            // Upper and lower case don't matter in the name of a kind.
            ("v1/secret,CONFIGMAP", "", "v1/ConfigMap", false),
            ("v1/secret,CONFIGMAP", "", "v1/Secret", false),
            ("", "apps/v1/deployment", "apps/v1/Deployment", true),
            (
                "",
                "v1/Pod;coordination.k8s.io",
                "coordination.k8s.io/v1/Lease",
                true,
            ),
            ("", " ; ", "apps/v1/Deployment", true),
            // Objects that control the hub are never placed, whatever the flags say.
            (
                "",
                "placement.kubernetes-fleet.io",
                "placement.kubernetes-fleet.io/v1/ClusterResourcePlacement",
                false,
            ),
            (
                "",
                "cluster.kubernetes-fleet.io/v1beta1/MemberCluster",
                "cluster.kubernetes-fleet.io/v1beta1/MemberCluster",
                false,
            ),
            (
                "",
                "placement.kubernetes-fleet.io",
                "placement.kubernetes-fleet.io/v1beta1/ResourceEnvelope",
                true,
            ),
        ] {
            let filter = ApiFilter::new(skipped, allowed).unwrap();
            assert_eq!(
                filter.allows(&gvk(kind)),
                expected,
                "-{skipped} +{allowed} {kind}"
            );
        }
    }

    #[test]
    fn malformed_or_conflicting_api_flags_are_rejected() {
        let malformed = |text: &str| FilterError::Malformed(text.to_owned());
        for (skipped, allowed, error) in [
            ("apps", "batch", FilterError::Both),
            ("a/b/C/d", "", malformed("a/b/C/d")),
            ("apps//Deployment", "", malformed("apps//Deployment")),
            ("/v1", "", malformed("/v1")),
            ("apps/v1/A,,B", "", malformed("apps/v1/A,,B")),
            ("", "v1", FilterError::BareVersion("v1".to_owned())),
            (
                "v2beta1",
                "",
                FilterError::BareVersion("v2beta1".to_owned()),
            ),
        ] {
            assert_eq!(ApiFilter::new(skipped, allowed).unwrap_err(), error);
        }
        assert!(ApiFilter::new("vertical;v1.example.com", "").is_ok());
    }

    #[test]
    fn system_and_configured_namespaces_are_reserved() {
        let filter = ApiFilter::default().reserving(" infra; ops,team-x ;");
        for name in [
            "default",
            "kube-system",
            "fleet-system",
            "windlass-a",
            "infra",
            "ops",
            "team-x",
        ] {
            assert!(filter.is_reserved(name), "{name}");
        }
        assert!(!filter.is_reserved("web") && !filter.is_reserved(""));
    }

    #[test]
    fn cluster_generated_and_hub_internal_objects_are_skipped() {
        let meta = |value: Value| serde_json::from_value::<ObjectMeta>(value).unwrap();
        let owners = json!([{"apiVersion": "v1", "kind": "K", "name": "n", "uid": "u"}]);
        for (kind, metadata, expected) in [
            ("v1/ConfigMap", json!({"name": "kube-root-ca.crt"}), true),
            ("v1/ConfigMap", json!({"name": "a"}), false),
            (
                "v1/ConfigMap",
                json!({"name": "a", "deletionTimestamp": "2026-01-01T00:00:00Z"}),
                true,
            ),
            (
                "v1/ConfigMap",
                json!({"name": "a", "ownerReferences": owners}),
                false,
            ),
            (
                "example.com/v1/ConfigMap",
                json!({"name": "kube-root-ca.crt"}),
                false,
            ),
            ("v1/ServiceAccount", json!({"name": "default"}), true),
            ("v1/ServiceAccount", json!({"name": "web"}), false),
            (
                "v1/Secret",
                json!({"name": "a", "labels": {"windlass.dev/cluster": "m"}}),
                true,
            ),
            ("v1/Secret", json!({"name": "a"}), false),
            (
                "apps/v1/ReplicaSet",
                json!({"name": "a", "ownerReferences": owners}),
                true,
            ),
            ("apps/v1/ReplicaSet", json!({"name": "a"}), false),
            (
                "apps/v1/ControllerRevision",
                json!({"name": "a", "ownerReferences": owners}),
                true,
            ),
            (
                "discovery.k8s.io/v1/EndpointSlice",
                json!({"name": "a", "labels": {"endpointslice.kubernetes.io/managed-by": "c"}}),
                true,
            ),
            (
                "discovery.k8s.io/v1/EndpointSlice",
                json!({"name": "a"}),
                false,
            ),
            ("v1/PersistentVolumeClaim", json!({"name": "a"}), false),
            (
                "rbac.authorization.k8s.io/v1/ClusterRole",
                json!({"name": "windlass-hub"}),
                true,
            ),
            (
                "rbac.authorization.k8s.io/v1/ClusterRoleBinding",
                json!({"name": "windlass-hub"}),
                true,
            ),
            (
                "rbac.authorization.k8s.io/v1/ClusterRole",
                json!({"name": "web"}),
                false,
            ),
            (
                "apiextensions.k8s.io/v1/CustomResourceDefinition",
                json!({"name": "appliedworks.placement.kubernetes-fleet.io"}),
                true,
            ),
            (
                "apiextensions.k8s.io/v1/CustomResourceDefinition",
                json!({"name": "things.example.com"}),
                false,
            ),
        ] {
            let actual = ApiFilter::default().passes_over(&gvk(kind), &meta(metadata.clone()));
            assert_eq!(actual, expected, "{kind} {metadata}");
        }
    }

    #[test]
    fn hub_volume_claims_and_token_secrets_are_recognized() {
        let claim = ObjectMeta::default();
        let filter = ApiFilter::default().with_hub_workloads(true);
        assert!(filter.passes_over(&gvk("v1/PersistentVolumeClaim"), &claim));
        let secret = |api_version: &str, type_: &str| json!({"apiVersion": api_version, "kind": "Secret", "type": type_});
        let token = "kubernetes.io/service-account-token";
        assert!(asks_for_token(&secret("v1", token)));
        assert!(!asks_for_token(&secret("v1", "Opaque")));
        assert!(!asks_for_token(&secret("example.com/v1", token)));
    }

    proptest! {
        /// A skip list excludes exactly what the same list includes as an allow list, apart from built-in exclusions.
        #[test]
        fn skip_list_and_allow_list_are_complements(
            list in "(a|b)(/v1(/(K|L)(,(K|L))?)?)?(;v1/(K|L))?",
            group in "(a|b|c)?", version in "v[12]", kind in "[KLM]",
        ) {
            let kind = GroupVersionKind::gvk(&group, &version, &kind);
            let skipping = ApiFilter::new(&list, "").unwrap();
            let allowing = ApiFilter::new("", &list).unwrap();
            prop_assert_ne!(skipping.allows(&kind), allowing.allows(&kind));
        }

        #[test]
        fn parsing_any_api_list_does_not_panic(text in "[ /;,.a-zA-Z0-9]{0,24}") {
            let _ = ApiFilter::new(&text, "");
        }
    }
}
