//! How every command names a placement or an update run.
//!
//! | word | meaning |
//! |---|---|
//! | `web` | the cluster-scoped kind; with `-n`, the namespaced kind |
//! | `crp/web` | the cluster-scoped kind; as in kubectl, `-n` has no effect |
//! | `rp/app` | the namespaced kind, in the namespace of `-n` or of the kubeconfig's context |
//! | `team/app`, `rp/team/app` | the namespaced kind in `team`; another namespace in `-n` is an error |
//! | `addon/web` | an Addon; see [`addon_name`] |
//!
//! A kind may have any name that kubectl accepts, such as `resourceplacements.placement.kubernetes-fleet.io`.

use windlass_api::scoped::Scope;
use windlass_api::{ObjectKey, PLACEMENT_GROUP, names};

/// The short name and the kind name of a resource, for each scope.
#[derive(Debug, PartialEq, Eq)]
pub struct Kinds {
    cluster: (&'static str, &'static str),
    namespaced: (&'static str, &'static str),
}

/// The kinds of placements.
pub const PLACEMENTS: Kinds = Kinds {
    cluster: ("crp", "ClusterResourcePlacement"),
    namespaced: ("rp", "ResourcePlacement"),
};

/// The kinds of update runs.
pub const RUNS: Kinds = Kinds {
    cluster: ("csur", "ClusterStagedUpdateRun"),
    namespaced: ("sur", "StagedUpdateRun"),
};

impl Kinds {
    /// The scope of the kind with this name. `None` if the name is not one of these kinds.
    pub fn scope(&self, word: &str) -> Option<Scope> {
        let word = word.to_ascii_lowercase();
        let (name, group) = word.split_once('.').unwrap_or((&word, PLACEMENT_GROUP));
        let unversioned = ["v1.", "v1beta1."]
            .iter()
            .find_map(|version| group.strip_prefix(version));
        let rest = PLACEMENT_GROUP.strip_prefix(unversioned.unwrap_or(group))?;
        let is_ours = rest.is_empty() || rest.starts_with('.');
        let is_named = |(short, kind): (&str, &str)| {
            name == short || kind.eq_ignore_ascii_case(name.strip_suffix('s').unwrap_or(name))
        };
        let kinds = [
            (Scope::Cluster, self.cluster),
            (Scope::Namespaced, self.namespaced),
        ];
        let found = kinds
            .into_iter()
            .find(|(_, kind)| is_ours && is_named(*kind));
        found.map(|(scope, _)| scope)
    }
}

/// The name in `addon/NAME`.
#[must_use]
pub fn addon_name(word: &str) -> Option<&str> {
    let (kind, name) = word.split_once('/')?;
    let kind = kind.to_ascii_lowercase();
    let kinds = ["addon", "addons"];
    let is_addon = match kind.split_once('.') {
        Some((kind, group)) => kinds.contains(&kind) && group == windlass_api::addon::GROUP,
        None => kinds.contains(&&*kind),
    };
    (is_addon && names::is_object_name(name)).then_some(name)
}

/// A parsed reference to a placement or an update run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reference {
    kinds: &'static Kinds,
    /// The scope of the kind in the reference. `None` if it names no kind.
    pub scope: Option<Scope>,
    /// The namespace in the reference, if it names one.
    pub namespace: Option<String>,
    /// The object's name.
    pub name: String,
}

impl Reference {
    /// Parses a reference such as `rp/team/app`. The error lists the valid forms.
    pub fn parse(word: &str, kinds: &'static Kinds) -> Result<Self, String> {
        let invalid = || {
            let (cluster, namespaced) = (kinds.cluster.0, kinds.namespaced.0);
            format!(
                "{word:?} is not valid; use NAME, {cluster}/NAME, {namespaced}/NAME or NAMESPACE/NAME"
            )
        };
        let parts: Vec<&str> = word.split('/').collect();
        let (scope, namespace, name) =
            match (parts.first().and_then(|kind| kinds.scope(kind)), &parts[..]) {
                (_, [name]) => (None, None, *name),
                (Some(scope), [_, name]) => (Some(scope), None, *name),
                (None, [namespace, name]) => (None, Some(*namespace), *name),
                (scope @ Some(Scope::Namespaced), [_, namespace, name]) => {
                    (scope, Some(*namespace), *name)
                }
                _ => return Err(invalid()),
            };
        let is_namespace = |text: &str| names::is_object_name(text) && !text.contains('.');
        if !names::is_object_name(name) || !namespace.is_none_or(is_namespace) {
            return Err(invalid());
        }
        Ok(Self {
            kinds,
            scope,
            namespace: namespace.map(str::to_owned),
            name: name.to_owned(),
        })
    }

    /// Whether the reference is only a name, without a kind or namespace.
    pub fn is_bare(&self) -> bool {
        self.scope.is_none() && self.namespace.is_none()
    }

    /// Whether the reference can refer to this object.
    pub fn matches(&self, key: &ObjectKey) -> bool {
        self.name == key.name
            && self
                .scope
                .is_none_or(|scope| scope == Scope::of_namespace(Some(&key.namespace)))
            && self
                .namespace
                .as_ref()
                .is_none_or(|namespace| *namespace == key.namespace)
    }

    /// The object's key. `chosen` is the value of `-n`, or empty; `is_default` says that it comes from the
    /// environment. `of_context` returns the namespace of the kubeconfig's context.
    pub fn resolve(
        &self,
        chosen: &str,
        is_default: bool,
        of_context: impl FnOnce() -> Option<String>,
    ) -> Result<ObjectKey, String> {
        let (name, kind) = (&self.name, self.kinds.namespaced.1);
        let namespace = match (&self.namespace, self.scope) {
            (Some(own), _) if chosen.is_empty() || chosen == own || is_default => own.clone(),
            (Some(own), _) => {
                return Err(format!(
                    "{kind} {own}/{name} is in namespace {own}, but -n chooses {chosen}; omit -n"
                ));
            }
            (None, Some(Scope::Cluster)) => String::new(),
            (None, Some(Scope::Namespaced)) if chosen.is_empty() => of_context()
                .ok_or_else(|| format!("{kind} {name} needs a namespace; add -n NAMESPACE"))?,
            (None, _) => chosen.to_owned(),
        };
        Ok(ObjectKey::namespaced(namespace, name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(
        word: &str,
        chosen: &str,
        is_default: bool,
        context: Option<&str>,
    ) -> Result<String, String> {
        let reference = Reference::parse(word, &PLACEMENTS)?;
        let key = reference.resolve(chosen, is_default, || context.map(str::to_owned))?;
        assert!(reference.matches(&key), "{word}");
        Ok(key.to_string())
    }

    #[test]
    fn every_reference_form_resolves_to_a_key() {
        for (word, chosen, expected) in [
            ("web", "", "web"),
            ("web", "shop", "shop/web"),
            ("crp", "", "crp"),
            ("a.b", "", "a.b"),
            ("crp/web", "", "web"),
            ("crp/web", "shop", "web"),
            ("CRP/web", "", "web"),
            ("ClusterResourcePlacement/web", "", "web"),
            ("clusterresourceplacements.placement/web", "", "web"),
            (
                "clusterresourceplacement.placement.kubernetes-fleet.io/web",
                "",
                "web",
            ),
            ("rp/app", "shop", "shop/app"),
            (
                "resourceplacements.v1beta1.placement.kubernetes-fleet.io/app",
                "shop",
                "shop/app",
            ),
            ("team/app", "", "team/app"),
            ("team/app", "team", "team/app"),
            ("rp/team/app", "", "team/app"),
            ("rp/crp/app", "", "crp/app"),
        ] {
            assert_eq!(
                key(word, chosen, false, None).unwrap(),
                expected,
                "{word} -n {chosen}"
            );
        }
    }

    #[test]
    fn an_addon_has_the_kind_names_that_kubectl_prints() {
        for (word, expected) in [
            ("addon/web", Some("web")),
            ("Addons/web", Some("web")),
            ("addon.addons.windlass.dev/web", Some("web")),
            ("addons.example.com/web", None),
            ("addon", None),
            ("addon/", None),
            ("addon/team/web", None),
            ("rp/addon/web", None),
        ] {
            assert_eq!(addon_name(word), expected, "{word}");
        }
    }

    #[test]
    fn explicit_namespace_overrides_the_default_namespace() {
        for (word, variable, context, expected) in [
            ("team/app", "shop", None, "team/app"),
            ("rp/app", "shop", Some("own"), "shop/app"),
            ("rp/app", "", Some("own"), "own/app"),
            ("web", "", Some("own"), "web"),
        ] {
            assert_eq!(
                key(word, variable, true, context).unwrap(),
                expected,
                "{word}"
            );
        }
    }

    #[test]
    fn invalid_reference_error_explains_the_problem() {
        for (word, chosen, expected) in [
            ("rp/app", "", "add -n NAMESPACE"),
            (
                "team/app",
                "shop",
                "is in namespace team, but -n chooses shop",
            ),
            (
                "rp/team/app",
                "shop",
                "is in namespace team, but -n chooses shop",
            ),
            ("", "", "is not valid"),
            ("/web", "", "is not valid"),
            ("crp/", "", "is not valid"),
            ("a,b=c", "", "is not valid"),
            ("a/b/c", "", "is not valid"),
            ("crp/team/web", "", "is not valid"),
            ("deployments.apps/web", "", "is not valid"),
            ("crp.example.com/web", "", "is not valid"),
        ] {
            let error = key(word, chosen, false, None).unwrap_err();
            assert!(error.contains(expected), "{word}: {error}");
        }
    }
}
