//! Authorizes requests with RBAC.

use std::sync::LazyLock;

use serde_json::{Value, json};

use crate::action::RequestAttributes;
use crate::kinds::{JsonObjectExt, text};
use crate::refusal::StatusError;
use crate::state::ServerState;
use crate::user::{MASTERS, RequestUser};

/// Resources that every user may create, to ask about their own identity and permissions.
const SELF_REVIEWS: [&str; 3] = [
    "selfsubjectaccessreviews",
    "selfsubjectreviews",
    "selfsubjectrulesreviews",
];

static CLUSTER_ADMIN: LazyLock<Value> = LazyLock::new(
    || json!({ "rules": [{ "verbs": ["*"], "apiGroups": ["*"], "resources": ["*"] }] }),
);

fn allows(rule: &Value, action: &RequestAttributes) -> bool {
    let has = |field: &str, wanted: &str| {
        rule[field]
            .strings()
            .any(|word| word == "*" || word == wanted)
    };
    let part = action.resource.split_once('/').map(|(_, part)| part);
    let is_any = |word: &str| part.is_some_and(|part| word.strip_prefix("*/") == Some(part));
    let mut names = rule["resourceNames"].strings().peekable();
    has("verbs", &action.verb)
        && has("apiGroups", &action.group)
        && (has("resources", &action.resource) || rule["resources"].strings().any(is_any))
        && (names.peek().is_none() || names.any(|name| name == action.name))
}

/// Whether a binding's subjects include the user or one of the user's groups.
fn binds_user(binding: &Value, user: &RequestUser) -> bool {
    let mut subjects = binding["subjects"].items();
    subjects.any(|subject| {
        let name = text(subject, "/name");
        match text(subject, "/kind") {
            "User" => name == user.name,
            "Group" => user.groups.iter().any(|group| group == name),
            _ => {
                let namespace = match text(subject, "/namespace") {
                    "" => text(binding, "/metadata/namespace"),
                    given => given,
                };
                user.name == format!("system:serviceaccount:{namespace}:{name}")
            }
        }
    })
}

impl ServerState {
    pub(crate) fn is_allowed(&self, user: &RequestUser, action: &RequestAttributes) -> bool {
        if user.groups.iter().any(|group| group == MASTERS)
            || action.verb == "create" && SELF_REVIEWS.contains(&&*action.resource)
        {
            return true;
        }
        let mut rules = self.rules_of(user, &action.namespace);
        rules.any(|rule| allows(rule, action))
    }

    /// The rules that are bound to a user in a namespace, or in the whole cluster if that is empty.
    pub(crate) fn rules_of<'a>(
        &'a self,
        user: &'a RequestUser,
        namespace: &'a str,
    ) -> impl Iterator<Item = &'a Value> {
        let everywhere = self
            .store
            .list("clusterrolebindings.rbac.authorization.k8s.io", "");
        // Skip RoleBindings for cluster-scoped requests, because an empty namespace would list all of them.
        let inside = (!namespace.is_empty()).then(|| {
            self.store
                .list("rolebindings.rbac.authorization.k8s.io", namespace)
        });
        everywhere
            .chain(inside.into_iter().flatten())
            .filter(move |(_, binding)| binds_user(binding, user))
            .filter_map(|(_, binding)| self.role_of(binding)?["rules"].as_array())
            .flatten()
    }

    fn role_of(&self, binding: &Value) -> Option<&Value> {
        let name = text(binding, "/roleRef/name");
        match text(binding, "/roleRef/kind") {
            "ClusterRole" if name == "cluster-admin" => Some(&CLUSTER_ADMIN),
            "ClusterRole" => self
                .store
                .get_by_resource("clusterroles.rbac.authorization.k8s.io", name)
                .map(AsRef::as_ref),
            _ => {
                let key = format!("{}/{name}", text(binding, "/metadata/namespace"));
                self.store
                    .get_by_resource("roles.rbac.authorization.k8s.io", &key)
                    .map(AsRef::as_ref)
            }
        }
    }

    /// Returns a Forbidden error unless RBAC allows the action.
    pub(crate) fn authorize(
        &self,
        user: &RequestUser,
        action: &RequestAttributes,
    ) -> Result<(), StatusError> {
        match self.is_allowed(user, action) {
            true => Ok(()),
            false => Err(StatusError::denied_by_rbac(&user.name, action)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rbac_rule_matches_verb_group_resource_and_name() {
        let rule = json!({ "verbs": ["get", "list"], "apiGroups": ["", "apps"],
            "resources": ["configmaps", "deployments/scale", "*/status"] });
        let named = json!({ "verbs": ["*"], "apiGroups": [""], "resources": ["*"], "resourceNames": ["a"] });
        for (rule, what, expected) in [
            (&rule, ["get", "", "configmaps", "x"], true),
            (&rule, ["create", "", "configmaps", "x"], false),
            (&rule, ["get", "apps", "deployments", "x"], false),
            (&rule, ["get", "apps", "deployments/scale", "x"], true),
            (&rule, ["get", "apps", "deployments/status", "x"], true),
            (&rule, ["get", "batch", "jobs/status", "x"], false),
            (&named, ["delete", "", "secrets", "a"], true),
            (&named, ["delete", "", "secrets", "b"], false),
            (&named, ["create", "", "secrets", ""], false),
        ] {
            let [verb, group, resource, name] = what.map(str::to_owned);
            let action = RequestAttributes {
                verb,
                group,
                resource,
                name,
                ..RequestAttributes::default()
            };
            assert_eq!(allows(rule, &action), expected, "{what:?}");
        }
    }

    #[test]
    fn binding_subjects_match_users_groups_and_service_accounts() {
        let binding = json!({ "metadata": { "namespace": "a" }, "subjects": [
            { "kind": "ServiceAccount", "name": "s" }, { "kind": "User", "name": "u" },
            { "kind": "Group", "name": "system:serviceaccounts:b" } ] });
        for (user, expected) in [
            ("system:serviceaccount:a:s", true),
            ("system:serviceaccount:c:s", false),
            ("system:serviceaccount:b:other", true),
            ("u", true),
            ("s", false),
        ] {
            assert_eq!(
                binds_user(&binding, &RequestUser::named(user)),
                expected,
                "{user}"
            );
        }
    }
}
