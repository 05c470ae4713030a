//! The built-in kinds and their types. They are parsed from `builtin.txt`, which is generated from a real API server's
//! discovery and OpenAPI documents. The `simulator` suite checks that file against a real server, and can regenerate
//! it.
//!
//! | syntax | meaning |
//! |---|---|
//! | `kind GROUP/VERSION PLURAL SINGULAR KIND SCOPE VERBS …` | a kind; one letter per verb (`x`: deletecollection) |
//! | `type=T` `short=…` `in=…` | the kind's type, short names and categories |
//! | `/NAME:KIND[@GROUP/VERSION]:VERBS` | a subresource |
//! | `type T [whole]` | a type; `whole` means that it is atomic in merges |
//! | ` FIELD TYPE …` | a field of the preceding type; `[T]` is a list, `{T}` a map |
//! | `whole` `!` `=` `=JSON` | the field is atomic; is required; defaults to `{}`; has this default |
//! | `#NUMBER` | the field's protobuf number |
//! | `by:KEYS` `set` `patch:KEY` | the list merges by these keys; by value; by this key in strategic merge patches |

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, LazyLock};

use crate::kinds::{Kind, ServedVersion, Subresource};
use crate::types::{FieldSchema, ListItemIdentity, ListSchema, MapSchema, Scalar, Type};

/// The contents of `builtin.txt`.
pub(crate) const TEXT: &str = include_str!("builtin.txt");

struct BuiltinCatalog {
    names: Vec<&'static str>,
    types: Vec<Type>,
    kinds: Vec<Arc<Kind>>,
}

static BUILTIN: LazyLock<BuiltinCatalog> = LazyLock::new(parse_catalog);

pub(crate) fn type_at(place: usize) -> &'static Type {
    BUILTIN.types.get(place).unwrap_or(&Type::Any)
}

/// Returns all built-in types, indexed by the number in [`Type::Named`].
pub(crate) fn types() -> &'static [Type] {
    &BUILTIN.types
}

/// Returns all built-in kinds, in discovery order.
pub(crate) fn kinds() -> &'static [Arc<Kind>] {
    &BUILTIN.kinds
}

pub(crate) fn find(group: &str, plural: &str) -> Option<&'static Arc<Kind>> {
    static BY_PLURAL: LazyLock<HashMap<&str, Vec<&Arc<Kind>>>> = LazyLock::new(|| {
        let mut all: HashMap<&str, Vec<&Arc<Kind>>> = HashMap::new();
        for kind in kinds() {
            all.entry(&kind.plural).or_default().push(kind);
        }
        all
    });
    let named = BY_PLURAL.get(plural)?;
    named.iter().copied().find(|kind| kind.group == group)
}

pub(crate) fn type_name_at(place: usize) -> &'static str {
    BUILTIN.names.get(place).copied().unwrap_or_default()
}

/// Finds the type of a built-in kind, or of a `meta.k8s.io` kind such as DeleteOptions.
pub(crate) fn type_of_kind(api_version: &str, kind: &str) -> Option<Type> {
    let (group, version) = api_version.split_once('/').unwrap_or(("core", api_version));
    let group = group.split('.').next().unwrap_or_default();
    let names = [
        format!("{group}.{version}.{kind}"),
        format!("meta.v1.{kind}"),
    ];
    let place = BUILTIN
        .names
        .iter()
        .position(|name| names.iter().any(|other| other == name));
    place.map(Type::Named)
}

/// Returns the type of ObjectMeta.
pub(crate) fn object_meta_type() -> Type {
    static PLACE: LazyLock<Option<usize>> =
        LazyLock::new(|| type_indexes().remove("meta.v1.ObjectMeta"));
    PLACE.map_or(Type::Any, Type::Named)
}

fn type_names() -> impl Iterator<Item = &'static str> {
    let types = TEXT.lines().filter_map(|line| line.strip_prefix("type "));
    types.map(|line| line.split(' ').next().unwrap_or_default())
}

fn type_indexes() -> HashMap<&'static str, usize> {
    type_names()
        .enumerate()
        .map(|(place, name)| (name, place))
        .collect()
}

fn parse_catalog() -> BuiltinCatalog {
    let places = type_indexes();
    let mut types: Vec<MapSchema> = Vec::with_capacity(places.len());
    let mut kinds: Vec<Kind> = Vec::new();
    for line in TEXT.lines() {
        if let Some(line) = line.strip_prefix("kind ") {
            add_kind(&mut kinds, line, &places);
        } else if let Some(line) = line.strip_prefix("type ") {
            types.push(MapSchema {
                whole: line.ends_with(" whole"),
                ..MapSchema::default()
            });
        } else if let (Some((name, field)), Some(map)) =
            (parse_field(line, &places), types.last_mut())
        {
            map.fields.insert(name, field);
        }
    }
    BuiltinCatalog {
        names: type_names().collect(),
        types: types
            .into_iter()
            .map(|map| Type::Map(Arc::new(map)))
            .collect(),
        kinds: kinds.into_iter().map(Arc::new).collect(),
    }
}

/// Parses a `kind` line. A further version of a known kind is added to that kind, so that they share objects.
fn add_kind(kinds: &mut Vec<Kind>, line: &str, places: &HashMap<&str, usize>) {
    let words: Vec<&str> = line.split(' ').collect();
    let [at, plural, singular, kind, scope, verbs, rest @ ..] = words.as_slice() else {
        return;
    };
    let (group, version) = at.split_once('/').unwrap_or(("", at));
    let list = |key: &str| -> Vec<String> {
        let found = rest.iter().find_map(|word| word.strip_prefix(key));
        found.map_or(Vec::new(), |list| {
            list.split(',').map(str::to_owned).collect()
        })
    };
    let type_ = rest
        .iter()
        .find_map(|word| places.get(word.strip_prefix("type=")?));
    let version = ServedVersion {
        verbs: (*verbs).to_owned(),
        subresources: rest
            .iter()
            .filter_map(|word| parse_subresource(word))
            .collect(),
        ..ServedVersion::new(
            version,
            type_.map_or(Type::Any, |place| Type::Named(*place)),
        )
    };
    let same = |known: &&mut Kind| known.group == group && known.plural == *plural;
    if let Some(known) = kinds.iter_mut().find(same) {
        known.versions.push(version);
        return;
    }
    kinds.push(Kind {
        storage: version.name.clone(),
        group: group.to_owned(),
        plural: (*plural).to_owned(),
        singular: (*singular).to_owned(),
        kind: (*kind).to_owned(),
        short: list("short="),
        categories: list("in="),
        namespaced: *scope == "Namespaced",
        versions: vec![version],
    });
}

fn parse_subresource(word: &str) -> Option<Subresource> {
    let (name, rest) = word.strip_prefix('/')?.split_once(':')?;
    let (kind, verbs) = rest.rsplit_once(':')?;
    let (kind, at) = kind.split_once('@').unwrap_or((kind, ""));
    Some(Subresource {
        name: name.to_owned(),
        kind: kind.to_owned(),
        at: at
            .split_once('/')
            .map(|(group, version)| (group.to_owned(), version.to_owned())),
        verbs: verbs.to_owned(),
    })
}

fn parse_field(line: &str, places: &HashMap<&str, usize>) -> Option<(String, FieldSchema)> {
    let mut words = line.strip_prefix(' ')?.split(' ');
    let (name, expression) = (words.next()?, words.next()?);
    let (mut whole, mut required, mut default, mut number) = (false, false, None, 0);
    let (mut by, mut patch) = (ListItemIdentity::Nothing, None);
    for word in words {
        match word {
            "whole" => whole = true,
            "!" => required = true,
            "set" => by = ListItemIdentity::Value,
            "=" => default = Some(serde_json::json!({})),
            _ => {
                if let Some(json) = word.strip_prefix('=') {
                    default = serde_json::from_str(json).ok();
                } else if let Some(keys) = word.strip_prefix("by:") {
                    by = ListItemIdentity::Keys(keys.split(',').map(str::to_owned).collect());
                } else if let Some(text) = word.strip_prefix('#') {
                    number = text.parse().unwrap_or_default();
                } else if let Some(key) = word.strip_prefix("patch:") {
                    patch = Some(key.to_owned());
                }
            }
        }
    }
    let of = match expression.strip_prefix('[') {
        Some(items) => Type::List(Arc::new(ListSchema {
            items: parse_type(items.strip_suffix(']')?, places),
            by,
            patch,
        })),
        None => parse_type(expression, places),
    };
    let field = FieldSchema {
        of,
        whole,
        required,
        default,
        number,
    };
    Some((name.to_owned(), field))
}

fn parse_type(expression: &str, places: &HashMap<&str, usize>) -> Type {
    let inner = |open, close| expression.strip_prefix(open)?.strip_suffix(close);
    if let Some(items) = inner('[', ']') {
        return Type::List(Arc::new(ListSchema {
            items: parse_type(items, places),
            by: ListItemIdentity::Nothing,
            patch: None,
        }));
    }
    if let Some(values) = inner('{', '}') {
        return Type::Map(Arc::new(MapSchema {
            fields: BTreeMap::new(),
            others: Some(parse_type(values, places)),
            whole: false,
        }));
    }
    match expression {
        "text" => Type::Scalar(Scalar::Text),
        "bytes" => Type::Scalar(Scalar::Bytes),
        "time" => Type::Scalar(Scalar::Time),
        "int" => Type::Scalar(Scalar::Integer),
        "number" => Type::Scalar(Scalar::Number),
        "bool" => Type::Scalar(Scalar::Bool),
        "quantity" => Type::Scalar(Scalar::Quantity),
        "intstr" => Type::Scalar(Scalar::Either),
        "whole" => Type::Whole,
        name => places
            .get(name)
            .map_or(Type::Any, |place| Type::Named(*place)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn builtin_kinds_are_parsed_with_subresources_and_merge_keys() {
        let deployments = kinds().iter().find(|kind| kind.plural == "deployments");
        let deployments = deployments.expect("every server has them");
        assert_eq!(
            (&*deployments.group, &*deployments.short[0]),
            ("apps", "deploy")
        );
        let version = &deployments.versions[0];
        assert!(version.subresources.iter().any(|sub| sub.name == "scale"));
        let field = |type_: &Type, name: &str| type_.as_map().unwrap().fields[name].of.clone();
        let containers = ["spec", "template", "spec", "containers"];
        let containers = containers
            .iter()
            .fold(version.type_.clone(), |type_, name| field(&type_, name));
        let Type::List(list) = containers else {
            panic!("containers are a list");
        };
        assert_eq!(list.by, ListItemIdentity::Keys(vec!["name".into()]));
        assert_eq!(list.patch.as_deref(), Some("name"));
        let item = serde_json::json!({"containerPort": 80});
        let Type::List(ports) = field(&list.items, "ports") else {
            panic!("ports are a list");
        };
        assert_eq!(
            ports.path_element(&item).unwrap(),
            r#"k:{"containerPort":80,"protocol":"TCP"}"#
        );
    }
}
