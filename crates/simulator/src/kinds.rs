//! Describes the kinds that a server serves, and reads fields of JSON objects.

use std::sync::Arc;

use kube::core::GroupVersion;
use kube_cel::CompiledSchema;
use serde_json::Value;

use crate::events;
use crate::types::Type;

/// The letters of all verbs that a stored kind supports.
pub(crate) const ALL_VERBS: &str = "cdxglpuw";

/// A built-in or custom kind, with all its served versions.
#[derive(Clone, Debug)]
pub(crate) struct Kind {
    pub(crate) group: String,
    pub(crate) plural: String,
    pub(crate) singular: String,
    pub(crate) kind: String,
    pub(crate) short: Vec<String>,
    pub(crate) categories: Vec<String>,
    pub(crate) namespaced: bool,
    /// The served versions. The preferred version comes first.
    pub(crate) versions: Vec<ServedVersion>,
    /// The version in which objects are stored.
    pub(crate) storage: String,
}

/// One served version of a kind.
#[derive(Clone, Debug)]
pub(crate) struct ServedVersion {
    pub(crate) name: String,
    pub(crate) type_: Type,
    pub(crate) verbs: String,
    pub(crate) subresources: Vec<Subresource>,
    /// The CRD's settings for this version. `None` for a built-in kind.
    pub(crate) custom: Option<Arc<CrdVersionSettings>>,
}

/// The settings of one version in a CustomResourceDefinition.
#[derive(Debug)]
pub(crate) struct CrdVersionSettings {
    /// The version's `openAPIV3Schema`.
    pub(crate) schema: Value,
    /// The version's `additionalPrinterColumns`.
    pub(crate) columns: Value,
    /// The version's `subresources.scale`.
    pub(crate) scale: Option<Value>,
    /// The JSON paths that field selectors may use.
    pub(crate) selectable: Vec<String>,
    pub(crate) rules: CompiledSchema,
    /// Whether no CEL rule reads the status.
    pub(crate) ignores_status: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Subresource {
    pub(crate) name: String,
    pub(crate) kind: String,
    /// The group and version of `kind`, if they differ from the parent resource's.
    pub(crate) at: Option<(String, String)>,
    pub(crate) verbs: String,
}

impl ServedVersion {
    pub(crate) fn new(name: &str, type_: Type) -> Self {
        Self {
            name: name.to_owned(),
            type_,
            verbs: ALL_VERBS.to_owned(),
            subresources: Vec::new(),
            custom: None,
        }
    }

    pub(crate) fn subresource(&self, name: &str) -> Option<&Subresource> {
        self.subresources.iter().find(|sub| sub.name == name)
    }

    pub(crate) fn has_status(&self) -> bool {
        self.subresource("status").is_some()
    }
}

impl Kind {
    /// Returns the group-qualified resource name, such as `deployments.apps`.
    pub(crate) fn resource(&self) -> String {
        match &*self.group {
            "" => self.plural.clone(),
            group => format!("{}.{group}", self.plural),
        }
    }

    /// Returns the name under which the store keeps this kind's objects. Both Event groups share one name.
    pub(crate) fn storage_name(&self) -> String {
        match &*self.group {
            events::GROUP => self.plural.clone(),
            _ => self.resource(),
        }
    }

    /// Returns the group-qualified kind that validation errors use, such as `Deployment.apps`.
    pub(crate) fn full_name(&self) -> String {
        match &*self.group {
            "" => self.kind.clone(),
            group => format!("{}.{group}", self.kind),
        }
    }

    pub(crate) fn api_version(&self, version: &str) -> String {
        GroupVersion::gv(&self.group, version).api_version()
    }

    pub(crate) fn version(&self, name: &str) -> Option<&ServedVersion> {
        self.versions.iter().find(|version| version.name == name)
    }

    pub(crate) fn is_resource(&self, group: &str, plural: &str) -> bool {
        self.plural == plural && self.group == group
    }

    pub(crate) fn is_custom(&self) -> bool {
        self.versions.iter().any(|version| version.custom.is_some())
    }
}

/// Accessors for untyped objects.
pub(crate) trait JsonObjectExt {
    /// Returns the value at a path such as `/metadata/name`. List indexes and `~` escapes are not supported.
    /// It is faster than `Value::pointer`, which unescapes and copies every segment.
    fn field(&self, path: &str) -> Option<&Value>;
    /// Iterates over a list's items. Empty for any other value.
    fn items(&self) -> std::slice::Iter<'_, Value>;
    /// Iterates over a map's entries. Empty for any other value.
    fn entries(&self) -> impl Iterator<Item = (&String, &Value)>;

    fn strings(&self) -> impl Iterator<Item = &str> {
        self.items().filter_map(Value::as_str)
    }

    fn is_terminating(&self) -> bool {
        self.field("/metadata/deletionTimestamp").is_some()
    }
}

impl JsonObjectExt for Value {
    fn field(&self, path: &str) -> Option<&Value> {
        let mut words = path.split('/').skip(1);
        words.try_fold(self, |value, word| value.as_object()?.get(word))
    }

    fn items(&self) -> std::slice::Iter<'_, Value> {
        self.as_array().map_or(&[][..], Vec::as_slice).iter()
    }

    fn entries(&self) -> impl Iterator<Item = (&String, &Value)> {
        self.as_object().into_iter().flatten()
    }
}

/// Appends an item to a list, which may be missing.
pub(crate) fn push(list: &mut Value, item: Value) {
    *list = list.items().cloned().chain([item]).collect();
}

/// Returns the string at a path such as `/metadata/name`, or an empty string if there is none. List indexes and `~`
/// escapes are not supported.
#[must_use]
pub fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object
        .field(pointer)
        .and_then(Value::as_str)
        .unwrap_or_default()
}
