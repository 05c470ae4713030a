//! Parses the arguments of `windlass status`.
//!
//! | words | what |
//! |---|---|
//! | none | all placements |
//! | `NAME`, `crp/NAME`, `rp/NAME` | a placement, as in every command; a name alone can turn out to be an Addon |
//! | `addons` | all Addons |
//! | `addon/NAME` | an Addon |
//! | `KIND.GROUP/NAME`; `KIND/NAME` where only one group has it | an object of any kind |
//!
//! A kind is given by its plural or its name, in any case. `KIND NAME` equals `KIND/NAME`. `NAMESPACE/NAME` looks the
//! same, so the caller asks the server which of them exists.

use windlass_cluster::discovery::KnownKind;
use windlass_views::reference::{PLACEMENTS, Reference};

/// The hint in errors about invalid arguments.
const FORMS: &str = "use NAME for an app, and KIND.GROUP/NAME for another kind, \
                     such as runtimes.workloads.windlass.dev/web";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum StatusTarget {
    Placements,
    Placement(Reference),
    Addons,
    Addon(String),
    /// An object that is neither a placement nor an Addon.
    Object(KindArgument, String),
}

/// A kind as the user wrote it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct KindArgument {
    /// The kind's name or its plural.
    kind: String,
    group: Option<String>,
}

impl StatusTarget {
    /// Parses the positional arguments.
    ///
    /// # Errors
    /// The arguments have none of the valid forms.
    pub(super) fn parse(what: Option<&str>, name: Option<&str>) -> Result<Self, String> {
        let Some(what) = what else {
            return Ok(Self::Placements);
        };
        let placement = |word: &str| Reference::parse(word, &PLACEMENTS).map(Self::Placement);
        let (kind, name) = match (what.split_once('/'), name) {
            (None, Some(name)) => (what, name),
            (Some((kind, name)), None) => (kind, name),
            (Some(_), Some(name)) => return Err(format!("unexpected argument {name}: {FORMS}")),
            (None, None)
                if KindArgument::of(what).is_one_of(&["addons"], windlass_api::addon::GROUP) =>
            {
                return Ok(Self::Addons);
            }
            (None, None) => return placement(what),
        };
        if PLACEMENTS.scope(kind).is_some() {
            return placement(&format!("{kind}/{name}"));
        }
        if kind.is_empty() || name.is_empty() || name.contains('/') {
            return Err(format!("{what:?} is not valid: {FORMS}"));
        }
        let (kind_names, name) = (KindArgument::of(kind), name.to_owned());
        Ok(match is_addon(&kind_names) {
            true => Self::Addon(name),
            false => Self::Object(kind_names, name),
        })
    }
}

fn is_addon(kind_names: &KindArgument) -> bool {
    kind_names.is_one_of(&["addon", "addons"], windlass_api::addon::GROUP)
}

impl KindArgument {
    fn of(text: &str) -> Self {
        let (kind, group) = match text.split_once('.') {
            Some((kind, group)) => (kind, Some(group.to_owned())),
            None => (text, None),
        };
        Self {
            kind: kind.to_ascii_lowercase(),
            group,
        }
    }

    fn is_one_of(&self, kinds: &[&str], group: &str) -> bool {
        kinds.contains(&self.kind.as_str()) && self.group.as_deref().is_none_or(|is| is == group)
    }

    /// Finds this kind among those that the server has.
    ///
    /// # Errors
    /// No kind matches, or several do. The message lists the alternatives.
    pub(super) fn find<'a>(&self, known: &'a [KnownKind]) -> Result<&'a KnownKind, String> {
        let is_meant = |found: &&KnownKind| {
            found.resource.plural == self.kind
                || found.resource.kind.eq_ignore_ascii_case(&self.kind)
        };
        let named: Vec<&KnownKind> = known.iter().filter(is_meant).collect();
        let meant = |found: &&&KnownKind| {
            let group = self.group.as_ref();
            group.is_none_or(|group| *group == found.resource.group)
        };
        let fit: Vec<&KnownKind> = named.iter().filter(meant).copied().collect();
        match fit.as_slice() {
            [one] => Ok(one),
            [] if named.is_empty() => Err(format!(
                "the API server has no kind {self}; to list its kinds, use kubectl api-resources (short names don't \
                 work here)"
            )),
            [] => Err(format!(
                "the API server has no kind {self}, but it has {}",
                format_kinds(&named)
            )),
            several => Err(format!(
                "several kinds have the name {self}; choose one of {}",
                format_kinds(several)
            )),
        }
    }
}

impl std::fmt::Display for KindArgument {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.group {
            Some(group) => write!(f, "{}.{group}", self.kind),
            None => f.write_str(&self.kind),
        }
    }
}

fn format_kinds(kinds: &[&KnownKind]) -> String {
    let name = |kind: &&KnownKind| match kind.resource.group.as_str() {
        "" => kind.resource.plural.clone(),
        group => format!("{}.{group}", kind.resource.plural),
    };
    let names: Vec<String> = kinds.iter().map(name).collect();
    names.join(", ")
}

#[cfg(test)]
mod tests {
    use kube::core::{ApiResource, GroupVersionKind};

    use super::*;

    fn placement(word: &str) -> StatusTarget {
        StatusTarget::Placement(Reference::parse(word, &PLACEMENTS).unwrap())
    }

    fn object(kind: &str, group: Option<&str>, name: &str) -> StatusTarget {
        let kind_names = KindArgument {
            kind: kind.into(),
            group: group.map(Into::into),
        };
        StatusTarget::Object(kind_names, name.into())
    }

    #[test]
    fn arguments_parse_to_placements_addons_or_objects() {
        let addon = StatusTarget::Addon("web".into());
        let runtime = object("runtimes", Some("workloads.windlass.dev"), "web");
        let rows = [
            (None, None, StatusTarget::Placements),
            (Some("web"), None, placement("web")),
            (Some("a.b"), None, placement("a.b")),
            (Some("crp/addons"), None, placement("crp/addons")),
            (Some("ResourcePlacement/web"), None, placement("rp/web")),
            (
                Some("rp.placement.kubernetes-fleet.io"),
                Some("web"),
                placement("rp/web"),
            ),
            (Some("addons"), None, StatusTarget::Addons),
            (
                Some("Addons.addons.windlass.dev"),
                None,
                StatusTarget::Addons,
            ),
            (Some("addon"), None, placement("addon")),
            (Some("addon/web"), None, addon.clone()),
            (Some("addons.addons.windlass.dev/web"), None, addon.clone()),
            (Some("addon"), Some("web"), addon),
            (
                Some("addons.example.com/web"),
                None,
                object("addons", Some("example.com"), "web"),
            ),
            (
                Some("runtimes.workloads.windlass.dev/web"),
                None,
                runtime.clone(),
            ),
            (
                Some("runtimes.workloads.windlass.dev"),
                Some("web"),
                runtime,
            ),
            (Some("Runtime/a.b"), None, object("runtime", None, "a.b")),
        ];
        for (what, name, expected) in rows {
            assert_eq!(
                StatusTarget::parse(what, name),
                Ok(expected),
                "{what:?} {name:?}"
            );
        }
        for (what, name) in [
            ("/web", None),
            ("sites/", None),
            ("a/b/c", None),
            ("sites/a", Some("b")),
            ("", Some("b")),
        ] {
            let reported = StatusTarget::parse(Some(what), name).unwrap_err();
            assert!(reported.contains("KIND.GROUP/NAME"), "{reported}");
        }
    }

    fn known(group: &str, kind: &str, plural: &str) -> KnownKind {
        let kind = GroupVersionKind::gvk(group, "v1", kind);
        KnownKind {
            resource: ApiResource::from_gvk_with_plural(&kind, plural),
            namespaced: true,
            watchable: true,
            preferred: true,
            has_status: false,
        }
    }

    #[test]
    fn kind_lookup_rejects_unknown_and_ambiguous_names() {
        let all = [
            known("", "Pod", "pods"),
            known("a.example.com", "Site", "sites"),
            known("b.example.com", "Site", "sites"),
            known("workloads.windlass.dev", "Runtime", "runtimes"),
        ];
        let find = |text: &str| {
            let found = KindArgument::of(text).find(&all);
            found.map(|found| format!("{}/{}", found.resource.group, found.resource.kind))
        };
        for (text, expected) in [
            ("pods", "/Pod"),
            ("Pod", "/Pod"),
            ("runtimes", "workloads.windlass.dev/Runtime"),
            (
                "runtime.workloads.windlass.dev",
                "workloads.windlass.dev/Runtime",
            ),
            ("sites.b.example.com", "b.example.com/Site"),
        ] {
            assert_eq!(find(text).as_deref(), Ok(expected), "{text}");
        }
        for (text, expected) in [
            (
                "sites",
                "several kinds have the name sites; choose one of sites.a.example.com, sites.b.example.com",
            ),
            (
                "runtimes.windlass.dev",
                "the API server has no kind runtimes.windlass.dev, but it has runtimes.workloads.windlass.dev",
            ),
            (
                "rt",
                "the API server has no kind rt; to list its kinds, use kubectl api-resources (short names don't work \
                 here)",
            ),
        ] {
            assert_eq!(find(text), Err(expected.to_owned()), "{text}");
        }
    }
}
