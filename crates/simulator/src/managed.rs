//! Maintains managedFields for updates, and implements server-side apply.

use jiff::Timestamp;
use serde_json::{Map, Value, json};

use crate::fields::ManagedFieldSet;
use crate::kinds::{JsonObjectExt, text};
use crate::refusal::{FieldError, StatusError};
use crate::typed::{add_named_parents, compare, fields_of, merge, remove, validation_error};
use crate::types::Type;

/// The maximum number of Update entries in managedFields. Older ones are merged.
const MAX_UPDATERS: usize = 10;
/// The manager that gets the existing fields when an object without managedFields is first applied.
const BEFORE_FIRST_APPLY: &str = "before-first-apply";
/// The manager of the merged oldest Update entries.
const ANCIENT: &str = "ancient-changes";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Operation {
    Apply,
    Update,
}

/// The field manager of a write, with the request's API version, subresource and time.
#[derive(Clone, Debug)]
pub(crate) struct ManagerIdentity<'a> {
    pub(crate) manager: &'a str,
    pub(crate) api_version: &'a str,
    pub(crate) subresource: &'a str,
    pub(crate) now: Timestamp,
}

/// One entry of managedFields.
#[derive(Clone, Debug)]
struct ManagerEntry {
    name: String,
    operation: Operation,
    api_version: String,
    subresource: String,
    time: Option<String>,
    fields: ManagedFieldSet,
}

impl ManagerEntry {
    fn new(who: &ManagerIdentity<'_>, operation: Operation) -> Self {
        Self {
            name: who.manager.to_owned(),
            operation,
            api_version: who.api_version.to_owned(),
            subresource: who.subresource.to_owned(),
            time: Some(who.now.to_string()),
            fields: ManagedFieldSet::default(),
        }
    }

    fn from_json(entry: &Value) -> Option<Self> {
        let text = |key: &str| entry[key].as_str().unwrap_or_default().to_owned();
        Some(Self {
            name: text("manager"),
            operation: match &*text("operation") {
                "Apply" => Operation::Apply,
                "Update" => Operation::Update,
                _ => return None,
            },
            api_version: text("apiVersion"),
            subresource: text("subresource"),
            time: Some(text("time")).filter(|time| !time.is_empty()),
            fields: ManagedFieldSet::from_json(entry.get("fieldsV1")?),
        })
    }

    fn to_json(&self) -> Value {
        let mut entry = json!({
            "manager": self.name, "operation": format!("{:?}", self.operation), "apiVersion": self.api_version,
            "fieldsType": "FieldsV1", "fieldsV1": self.fields.to_json(),
        });
        if let Some(time) = &self.time {
            entry["time"] = json!(time);
        }
        if !self.subresource.is_empty() {
            entry["subresource"] = json!(self.subresource);
        }
        entry
    }

    fn matches(&self, who: &ManagerIdentity<'_>, operation: Operation) -> bool {
        self.name == who.manager
            && self.operation == operation
            && self.subresource == who.subresource
            && (operation == Operation::Apply || self.api_version == who.api_version)
    }

    /// Formats the manager as in conflict messages.
    fn display_name(&self) -> String {
        let mut shown = format!("{:?}", self.name);
        if !self.subresource.is_empty() {
            shown += &format!(" with subresource {:?}", self.subresource);
        }
        if self.operation == Operation::Update {
            shown += &format!(" using {}", self.api_version);
        }
        shown
    }
}

fn entries(object: &Value) -> Option<&Vec<Value>> {
    object.field("/metadata/managedFields")?.as_array()
}

fn managers_of(object: &Value) -> Vec<ManagerEntry> {
    let entries = entries(object).into_iter().flatten();
    entries.filter_map(ManagerEntry::from_json).collect()
}

/// Whether a request clears managedFields by setting them to `[]` or `[{}]`.
fn is_reset(object: &Value) -> bool {
    entries(object).is_some_and(|entries| match entries.as_slice() {
        [] => true,
        [one] => one.as_object().is_some_and(Map::is_empty),
        _ => false,
    })
}

fn without_managed_fields(object: &Value) -> Value {
    let mut object = object.clone();
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.remove("managedFields");
    }
    object
}

fn set_managed_fields(object: &mut Value, mut managers: Vec<ManagerEntry>) {
    managers.retain(|manager| !manager.fields.is_empty());
    managers.sort_by(|a, b| {
        let key = |m: &ManagerEntry| {
            (
                m.operation,
                m.time.clone(),
                m.name.clone(),
                m.api_version.clone(),
                m.subresource.clone(),
            )
        };
        key(a).cmp(&key(b))
    });
    let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) else {
        return;
    };
    if managers.is_empty() {
        metadata.remove("managedFields");
    } else {
        let entries = managers.iter().map(ManagerEntry::to_json).collect();
        metadata.insert("managedFields".to_owned(), entries);
    }
}

/// Removes the fields that have no manager: the object's identity, and metadata that the server sets.
fn strip_unmanaged_fields(
    fields: &ManagedFieldSet,
    subresource: &str,
    has_status: bool,
) -> ManagedFieldSet {
    const METADATA: [&str; 9] = [
        "name",
        "namespace",
        "creationTimestamp",
        "selfLink",
        "uid",
        "clusterName",
        "generation",
        "managedFields",
        "resourceVersion",
    ];
    let mut fields = fields.clone();
    fields.member = false;
    fields.below.remove("f:apiVersion");
    fields.below.remove("f:kind");
    match subresource {
        // A write to the status subresource owns only status fields, and other writes own none of them.
        "status" => fields.below.retain(|element, _| element == "f:status"),
        _ if has_status => drop(fields.below.remove("f:status")),
        _ => {}
    }
    if let Some(metadata) = fields.below.get_mut("f:metadata") {
        metadata.member = false;
        for name in METADATA {
            if let Some(field) = metadata.below.get_mut(&format!("f:{name}")) {
                field.member = false;
            }
        }
        metadata.below.retain(|_, field| !field.is_empty());
        if metadata.is_empty() {
            fields.below.remove("f:metadata");
        }
    }
    fields
}

/// Sets the managedFields of `new` for a create or update. For a create, `old` is the kind's empty object.
pub(crate) fn record_update(
    type_: &Type,
    old: &Value,
    new: &mut Value,
    who: &ManagerIdentity<'_>,
    has_status: bool,
) {
    let exists = old.field("/metadata/uid").is_some();
    let mut managers = match who.subresource {
        "" if is_reset(new) => Vec::new(),
        "" => match managers_of(new) {
            none if none.is_empty() => managers_of(old),
            given => given,
        },
        _ => managers_of(old),
    };
    let plain = without_managed_fields(new);
    if exists && managers.is_empty() {
        *new = plain;
        return;
    }
    let comparison = compare(type_, Some(&without_managed_fields(old)), Some(&plain));
    let set = comparison.added_and_modified();
    for manager in &mut managers {
        manager.fields = manager
            .fields
            .difference(&set)
            .difference(&comparison.removed);
    }
    let own = strip_unmanaged_fields(&set, who.subresource, has_status);
    if !own.is_empty() {
        match managers
            .iter_mut()
            .find(|manager| manager.matches(who, Operation::Update))
        {
            Some(manager) => {
                manager.fields.union_with(&own);
                manager.time = Some(who.now.to_string());
            }
            None => managers.push(ManagerEntry {
                fields: own,
                ..ManagerEntry::new(who, Operation::Update)
            }),
        }
    }
    set_managed_fields(new, cap_update_entries(managers));
}

/// Merges the oldest Update entries until at most [`MAX_UPDATERS`] remain.
fn cap_update_entries(mut managers: Vec<ManagerEntry>) -> Vec<ManagerEntry> {
    managers.sort_by(|a, b| (a.operation, &a.time, &a.name).cmp(&(b.operation, &b.time, &b.name)));
    let first = managers
        .iter()
        .position(|manager| manager.operation == Operation::Update);
    let Some(first) = first else {
        return managers;
    };
    while managers.len() - first > MAX_UPDATERS {
        let older = managers.remove(first);
        if let Some(next) = managers.get_mut(first) {
            next.fields.union_with(&older.fields);
            ANCIENT.clone_into(&mut next.name);
        }
    }
    managers
}

/// Returns the result of a server-side apply. If the object does not exist, `live` is the kind's empty object.
pub(crate) fn server_side_apply(
    type_: &Type,
    live: &Value,
    config: &Value,
    who: &ManagerIdentity<'_>,
    force: bool,
    has_status: bool,
) -> Result<Value, StatusError> {
    if let Some(why) = validation_error(type_, config, "") {
        let (kind, api_version) = (text(config, "/kind"), text(config, "/apiVersion"));
        let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
        let name = text(config, "/metadata/name");
        return Err(StatusError::internal_error(format!(
            "failed to create typed patch object (/{name}; {group}/{version}, Kind={kind}): {why}"
        )));
    }
    let exists = live.field("/metadata/uid").is_some();
    let mut managers = managers_of(live);
    let plain = without_managed_fields(live);
    if managers.is_empty() && exists {
        let before = ManagerIdentity {
            manager: BEFORE_FIRST_APPLY,
            ..who.clone()
        };
        let all = compare(type_, Some(&json!({})), Some(&plain)).added_and_modified();
        managers.push(ManagerEntry {
            fields: strip_unmanaged_fields(&all, "", false),
            ..ManagerEntry::new(&before, Operation::Update)
        });
    }
    let all = fields_of(type_, config);
    let set = strip_unmanaged_fields(&all, who.subresource, has_status);
    let place = managers
        .iter()
        .position(|manager| manager.matches(who, Operation::Apply));
    let last = place.map(|place| managers.remove(place));
    let merged = merge(type_, Some(&plain), Some(config)).unwrap_or_default();
    let mut new = match &last {
        Some(last) if !last.fields.is_empty() => {
            prune_omitted_fields(type_, &merged, &last.fields, &all, &managers)
        }
        _ => merged,
    };
    let comparison = compare(type_, Some(&plain), Some(&new));
    take_field_ownership(
        &mut managers,
        &comparison.added_and_modified(),
        &comparison.removed,
        force,
    )?;
    // Update the entry's time only if the object changed.
    let time = match new == plain {
        true => last.and_then(|last| last.time),
        false => Some(who.now.to_string()),
    };
    managers.push(ManagerEntry {
        fields: set,
        time,
        ..ManagerEntry::new(who, Operation::Apply)
    });
    set_managed_fields(&mut new, managers);
    Ok(new)
}

/// Removes changed and deleted fields from their managers. Without `force`, changing a managed field is a conflict.
fn take_field_ownership(
    managers: &mut [ManagerEntry],
    set: &ManagedFieldSet,
    removed: &ManagedFieldSet,
    force: bool,
) -> Result<(), StatusError> {
    let lost = managers.iter().map(|manager| {
        (
            manager.display_name(),
            manager.fields.intersection(set).paths(),
        )
    });
    let lost: Vec<(String, Vec<String>)> = lost.filter(|(_, paths)| !paths.is_empty()).collect();
    if !force && !lost.is_empty() {
        return Err(conflict_error(lost));
    }
    for manager in managers {
        manager.fields = manager.fields.difference(set).difference(removed);
    }
    Ok(())
}

fn conflict_error(mut lost: Vec<(String, Vec<String>)>) -> StatusError {
    lost.sort();
    let causes = lost.iter().flat_map(|(manager, paths)| {
        let message = format!("conflict with {manager}");
        paths
            .iter()
            .map(move |path| FieldError::new("FieldManagerConflict", path, message.clone()))
    });
    let causes: Vec<FieldError> = causes.collect();
    let message = match causes.as_slice() {
        [one] => format!(
            "Apply failed with 1 conflict: {}: {}",
            one.message, one.field
        ),
        all => {
            let groups = lost.iter().map(|(manager, paths)| {
                let paths: Vec<String> = paths.iter().map(|path| format!("- {path}")).collect();
                format!("conflicts with {manager}:\n{}", paths.join("\n"))
            });
            let groups: Vec<String> = groups.collect();
            format!(
                "Apply failed with {} conflicts: {}",
                all.len(),
                groups.join("\n")
            )
        }
    };
    StatusError::apply_conflict(message, &causes)
}

/// Removes the fields that a manager applied last time but omits now, unless another manager owns them.
fn prune_omitted_fields(
    type_: &Type,
    merged: &Value,
    last: &ManagedFieldSet,
    set: &ManagedFieldSet,
    others: &[ManagerEntry],
) -> Value {
    let last = add_named_parents(type_, last);
    let present = |value: &Value| add_named_parents(type_, &fields_of(type_, value));
    let all = present(merged);
    let left = remove(type_, merged, &last).unwrap_or_default();
    let mut kept = present(&left);
    kept.union_with(&add_named_parents(type_, set));
    for other in others {
        kept.union_with(&add_named_parents(type_, &other.fields));
    }
    let gone = all.difference(&kept);
    let left = remove(type_, merged, &gone).unwrap_or_default();
    // Remove only fields that this manager applied last time, so that unmanaged fields stay.
    let gone = all.difference(&present(&left)).intersection(&last);
    remove(type_, merged, &gone).unwrap_or_default()
}
