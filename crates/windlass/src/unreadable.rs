//! Objects that this version can't read, for example because a later one has written them. A list names them and
//! shows the rest. No command treats them as absent.

use kube::api::ApiResource;
use kube::{Api, Resource};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use windlass_api::ObjectKey;
use windlass_api::scoped::Scope;
use windlass_cluster::cache::once;
use windlass_cluster::{ApiError, Unreadable};

use crate::cli::Failure;
use crate::output::{self, Output};
use crate::table::line;

/// The object with that name, if it exists. If it can't be read, the error names the field.
pub async fn get<K>(api: &Api<K>, name: &str) -> Result<Option<K>, ApiError>
where
    K: Resource + Clone + DeserializeOwned + Send + Sync + 'static,
{
    Ok(once::get(api, name).await?.complete()?.pop())
}

/// Names objects on the standard error.
pub fn warn(objects: &[Unreadable]) {
    for object in objects {
        eprintln!("windlass: {}", line(&object.to_string()));
    }
}

/// An unreadable object in a list.
pub struct Entry {
    pub kind: ApiResource,
    /// The field that has the name in the JSON of the other entries.
    pub name_field: &'static str,
    pub key: ObjectKey,
    pub error: String,
}

impl Entry {
    pub fn of(kind: ApiResource, name_field: &'static str, object: &Unreadable) -> Self {
        Self {
            kind,
            name_field,
            key: object.key.clone(),
            error: object.error.clone(),
        }
    }

    /// The entries for a type that exists in both scopes.
    pub fn scoped<K: Resource<DynamicType = Scope>>(
        name_field: &'static str,
        objects: &[Unreadable],
    ) -> Vec<Self> {
        let entry = |object: &Unreadable| {
            let scope = Scope::of_namespace(Some(&object.key.namespace));
            Self::of(ApiResource::erase::<K>(&scope), name_field, object)
        };
        objects.iter().map(entry).collect()
    }

    pub fn name(&self) -> String {
        output::name(&self.kind.kind, &self.kind.group, &self.key.name)
    }

    pub fn text(&self) -> String {
        line(&format!(
            "{} {} can't be read: {}",
            self.kind.kind, self.key, self.error
        ))
    }

    pub fn view(&self) -> Value {
        let mut view = json!({ self.name_field: self.key.name, "unreadable": self.error });
        if !self.key.namespace.is_empty() {
            view["namespace"] = json!(self.key.namespace);
        }
        view
    }
}

#[derive(Serialize)]
#[serde(untagged)]
enum Item<'a, V> {
    Readable(&'a V),
    Unreadable(Value),
}

/// Prints a list with its unreadable objects. `table` shows the `views`, and `notes` follow it.
pub fn print_list<V: Serialize>(
    output: Output,
    (table, notes): (&str, &str),
    views: &[V],
    names: impl Iterator<Item = String>,
    unreadable: &[Entry],
) -> Result<(), Failure> {
    // An empty table says that there are no such objects.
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
        .map(|entry| Item::Unreadable(entry.view()));
    let items: Vec<_> = views.iter().map(Item::Readable).chain(others).collect();
    output.print(
        &(text + notes),
        &items,
        names.chain(unreadable.iter().map(Entry::name)),
    )
}
