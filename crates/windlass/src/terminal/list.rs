//! Prints lists. A list names the objects that this version can't read, and shows the rest.

use kube::Resource;
use kube::api::ApiResource;
use serde::Serialize;
use serde_json::{Value, json};
use windlass_api::ObjectKey;
use windlass_api::scoped::Scope;
use windlass_cluster::Unreadable;
use windlass_frontend::Failure;
use windlass_views::naming;
use windlass_views::table::line;

use super::output::Output;

/// An unreadable object in a list.
pub(crate) struct UnreadableEntry {
    pub kind: ApiResource,
    /// The JSON field that holds the object's name in the readable entries.
    pub name_field: &'static str,
    pub key: ObjectKey,
    pub error: String,
}

impl UnreadableEntry {
    pub(crate) fn of(kind: ApiResource, name_field: &'static str, object: &Unreadable) -> Self {
        Self {
            kind,
            name_field,
            key: object.key.clone(),
            error: object.error.clone(),
        }
    }

    /// Builds the entries for unreadable objects of a type that exists in both scopes.
    pub(crate) fn from_scoped_objects<K: Resource<DynamicType = Scope>>(
        name_field: &'static str,
        objects: &[Unreadable],
    ) -> Vec<Self> {
        let entry = |object: &Unreadable| {
            let scope = Scope::of_namespace(Some(&object.key.namespace));
            Self::of(ApiResource::erase::<K>(&scope), name_field, object)
        };
        objects.iter().map(entry).collect()
    }

    pub(crate) fn name(&self) -> String {
        naming::name(&self.kind.kind, &self.kind.group, &self.key.name)
    }

    pub(crate) fn text(&self) -> String {
        line(&format!(
            "{} {} can't be read: {}",
            self.kind.kind, self.key, self.error
        ))
    }

    pub(crate) fn view(&self) -> Value {
        let mut view = json!({ self.name_field: self.key.name, "unreadable": self.error });
        if !self.key.namespace.is_empty() {
            view["namespace"] = json!(self.key.namespace);
        }
        view
    }
}

#[derive(Serialize)]
#[serde(untagged)]
enum PrintedListItem<'a, V> {
    Readable(&'a V),
    Unreadable(Value),
}

/// Prints a list with its unreadable objects. `table` shows the `views`, and `notes` follow it.
pub(crate) fn print_list<V: Serialize>(
    output: Output,
    table: &str,
    notes: &str,
    views: &[V],
    names: impl Iterator<Item = String>,
    unreadable: &[UnreadableEntry],
) -> Result<(), Failure> {
    // Omit an empty table if some objects are unreadable, because it would claim that no objects exist.
    let mut text = match views.is_empty() && !unreadable.is_empty() {
        true => String::new(),
        false => table.to_owned(),
    };
    for entry in unreadable {
        text += &(entry.text() + "\n");
        if !output.is_text() {
            eprintln!("windlass: {}", entry.text());
        }
    }
    let others = unreadable
        .iter()
        .map(|entry| PrintedListItem::Unreadable(entry.view()));
    let items: Vec<_> = views
        .iter()
        .map(PrintedListItem::Readable)
        .chain(others)
        .collect();
    output.print(
        &(text + notes),
        &items,
        names.chain(unreadable.iter().map(UnreadableEntry::name)),
    )
}
