//! `--watch` for lists, as in `kubectl get`: prints all objects, and then each one that changes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::StreamExt;
use jiff::Timestamp;
use kube::api::{ApiResource, DynamicObject, ListParams};
use kube::runtime::WatchStreamExt;
use kube::runtime::watcher::{self, Event};
use kube::{Client, Resource};
use serde::de::DeserializeOwned;
use serde_json::Value;
use windlass_api::scoped::Scope;
use windlass_api::{ObjectKey, text};
use windlass_cluster::cache::once;
use windlass_cluster::client::dynamic_api;
use windlass_cluster::{ApiError, clock};
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_frontend::stdio::{self, PipeState};
use windlass_views::table::{cells, table};

use super::follow;
use super::list::UnreadableEntry;
use super::output::{self, Output};

/// One object, rendered in every output format.
#[derive(Clone, PartialEq)]
pub(crate) struct ObjectRow {
    pub name: String,
    pub cells: Vec<String>,
    pub view: Value,
}

/// Builds an object's row at a given time, or `None` if the list omits it. Fails if the object can't be read.
type RowBuilder<'a> = &'a (dyn Fn(&Value, Timestamp) -> Result<Option<ObjectRow>, Failure> + Sync);

/// The objects to watch, and how to print them.
pub(crate) struct WatchedList<'a> {
    pub kinds: Vec<ApiResource>,
    /// The namespace to watch. Empty for all namespaces.
    pub namespace: &'a str,
    pub name: Option<&'a str>,
    pub heading: Vec<String>,
    /// The field of a view that has the object's name.
    pub name_field: &'static str,
    pub describe: RowBuilder<'a>,
    pub output: Output,
}

/// The kinds to watch: the namespaced kind, plus the cluster-scoped kind if no namespace is given.
pub(crate) fn kinds_to_watch<K: Resource<DynamicType = Scope>>(
    namespace: &str,
) -> Vec<ApiResource> {
    let scopes = Scope::BOTH
        .iter()
        .filter(|scope| namespace.is_empty() || **scope == Scope::Namespaced);
    scopes.map(ApiResource::erase::<K>).collect()
}

impl WatchedList<'_> {
    /// Watches and prints the objects until the output is closed.
    pub(crate) async fn watch(
        &self,
        client: &Client,
        limit: Option<Duration>,
    ) -> Result<(), Failure> {
        follow::with_timeout(limit, self.print_changes(client), |seconds| {
            format!("the watch timed out after {seconds} s")
        })
        .await
    }

    /// The row of an object that can't be read, and the warning about it.
    fn unreadable_row(
        &self,
        kind: &ApiResource,
        key: &ObjectKey,
        error: &Failure,
    ) -> (ObjectRow, String) {
        let entry = UnreadableEntry {
            kind: kind.clone(),
            name_field: self.name_field,
            key: key.clone(),
            error: error.to_string(),
        };
        let row = ObjectRow {
            name: entry.name(),
            cells: cells([&key.to_string(), "unreadable"]),
            view: entry.view(),
        };
        (row, entry.text())
    }

    async fn print_changes(&self, client: &Client) -> Result<(), Failure> {
        let field_selector = self.name.map(|name| format!("metadata.name={name}"));
        let mut streams = Vec::new();
        for (source, kind) in self.kinds.iter().enumerate() {
            let api = dynamic_api(client, kind, self.namespace);
            // A watch retries forever, so check first that it can work.
            let first = ListParams {
                field_selector: field_selector.clone(),
                ..ListParams::default().limit(1)
            };
            let listed = api.list_metadata(&first).await.map_err(ApiError::from_kube);
            listed.context(&format!("listing {}", kind.plural))?;
            let config = watcher::Config {
                field_selector: field_selector.clone(),
                ..watcher::Config::default()
            };
            let events = watcher::watcher(api, config).default_backoff();
            streams.push(events.map(move |event| (source, event)).boxed());
        }
        let mut events = futures::stream::select_all(streams);
        let mut printer = Printer::new(self);
        while let Some((source, event)) = events.next().await {
            match event {
                Ok(event) => printer.record_event(source, event, clock::now())?,
                Err(error) => eprintln!("windlass: {error}; retrying"),
            }
            if stdio::write(&printer.take_output()?)? == PipeState::Gone {
                break;
            }
        }
        Ok(())
    }
}

/// Decodes an object through JSON text, as the caches do, so that no second decoder is compiled for the type.
pub(crate) fn decode_object<K: DeserializeOwned + 'static>(object: &Value) -> Result<K, String> {
    once::decode(&object.to_string())
}

/// The state of the watch on one kind.
#[derive(Clone, Default)]
struct KindWatch {
    /// The last row of each object, rendered at a fixed time so that a growing age is not a change.
    known: BTreeMap<ObjectKey, ObjectRow>,
    /// Objects that the list in progress has not returned yet.
    unseen: BTreeSet<ObjectKey>,
    is_listed: bool,
}

/// Turns events into text.
struct Printer<'a> {
    listing: &'a WatchedList<'a>,
    sources: Vec<KindWatch>,
    pending: Vec<ObjectRow>,
    /// Whether the initial lists were printed. Their rows are sorted; later rows follow the order of the changes.
    has_begun: bool,
    /// The widest cell of each column so far; none before the first output.
    widest: Option<Vec<String>>,
}

impl<'a> Printer<'a> {
    fn new(listing: &'a WatchedList<'a>) -> Self {
        Self {
            listing,
            sources: vec![KindWatch::default(); listing.kinds.len()],
            pending: Vec::new(),
            has_begun: false,
            widest: None,
        }
    }

    fn record_event(
        &mut self,
        source: usize,
        event: Event<DynamicObject>,
        now: Timestamp,
    ) -> Result<(), Failure> {
        let (kind, source) = (&self.listing.kinds[source], &mut self.sources[source]);
        let mut deleted = BTreeSet::new();
        match event {
            Event::Init => source.unseen = source.known.keys().cloned().collect(),
            Event::InitDone => {
                deleted = std::mem::take(&mut source.unseen);
                source.is_listed = true;
            }
            Event::Delete(object) => deleted = [ObjectKey::of(&object)].into(),
            Event::Apply(object) | Event::InitApply(object) => {
                let key = ObjectKey::of(&object);
                source.unseen.remove(&key);
                // The items in a built-in kind's list lack apiVersion and kind.
                let mut object = serde_json::to_value(object)?;
                object["apiVersion"] = kind.api_version.as_str().into();
                object["kind"] = kind.kind.as_str().into();
                let described = (self.listing.describe)(&object, Timestamp::UNIX_EPOCH);
                let (row, problem) = match described {
                    Ok(row) => (row, None),
                    Err(error) => {
                        let (row, problem) = self.listing.unreadable_row(kind, &key, &error);
                        (Some(row), Some(problem))
                    }
                };
                let Some(mut row) = row else {
                    return Ok(());
                };
                if self.listing.output.is_text() {
                    row.view = Value::Null;
                }
                if source.known.insert(key, row.clone()).as_ref() == Some(&row) {
                    return Ok(());
                }
                match problem {
                    Some(problem) => {
                        eprintln!("windlass: {problem}");
                        self.pending.push(row);
                    }
                    None => self.pending.extend((self.listing.describe)(&object, now)?),
                }
            }
        }
        for mut row in deleted.iter().filter_map(|key| source.known.remove(key)) {
            row.cells.truncate(1);
            row.cells.push("deleted".to_owned());
            row.view["deleted"] = true.into();
            self.pending.push(row);
        }
        Ok(())
    }

    /// The text to print now. It waits for the first lists, because they set the widths of the columns.
    fn take_output(&mut self) -> Result<String, Failure> {
        if !self.sources.iter().all(|source| source.is_listed) {
            return Ok(String::new());
        }
        if !std::mem::replace(&mut self.has_begun, true) {
            self.pending
                .sort_by_cached_key(|row| text::natural(&row.name));
        }
        let rows = std::mem::take(&mut self.pending).into_iter();
        match self.listing.output {
            Output::Table | Output::Wide => {
                Ok(self.align_rows(rows.map(|row| row.cells).collect()))
            }
            Output::Name => Ok(rows.map(|row| row.name + "\n").collect()),
            Output::Json => Ok(rows.map(|row| row.view.to_string() + "\n").collect()),
            Output::Yaml => rows
                .map(|row| {
                    Ok(format!(
                        "---\n{}",
                        output::json_to_yaml(&row.view.to_string())?
                    ))
                })
                .collect(),
        }
    }

    fn align_rows(&mut self, mut rows: Vec<Vec<String>>) -> String {
        let hidden = usize::from(self.widest.is_some());
        let widest = self
            .widest
            .get_or_insert_with(|| self.listing.heading.clone());
        rows.insert(0, widest.clone());
        for row in &rows {
            for (known, cell) in widest
                .iter_mut()
                .zip(row)
                .filter(|(known, cell)| cell.len() > known.len())
            {
                known.clone_from(cell);
            }
        }
        table(&rows).split_inclusive('\n').skip(hidden).collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_api::scoped::Placement;

    use super::*;

    #[test]
    fn watch_prints_only_changes_after_a_relist() {
        let listing = WatchedList {
            kinds: kinds_to_watch::<Placement>("team"),
            namespace: "team",
            name: None,
            heading: cells(["NAME", "STATE"]),
            name_field: "name",
            describe: &|object, _| {
                if object["state"] == "odd" {
                    return Err("state: unknown variant".into());
                }
                let texts = [&object["metadata"]["name"], &object["state"]]
                    .map(|text| text.as_str().unwrap());
                Ok(Some(ObjectRow {
                    name: String::new(),
                    cells: cells(texts),
                    view: object.clone(),
                }))
            },
            output: Output::Table,
        };
        let object =
            |name, state| DynamicObject::new(name, &listing.kinds[0]).data(json!({"state": state}));
        let mut printer = Printer::new(&listing);
        for (event, expected) in [
            (Event::InitApply(object("website", "up")), ""),
            (Event::InitDone, "NAME      STATE\nwebsite   up\n"),
            (Event::Apply(object("website", "up")), ""),
            (Event::Apply(object("db", "down")), "db        down\n"),
            (Event::Init, ""),
            (Event::InitApply(object("db", "down")), ""),
            (Event::InitDone, "website   deleted\n"),
            (Event::Delete(object("db", "down")), "db        deleted\n"),
            (Event::Apply(object("db", "odd")), "db        unreadable\n"),
            (Event::Apply(object("db", "odd")), ""),
            (Event::Apply(object("db", "up")), "db        up\n"),
        ] {
            printer
                .record_event(0, event, Timestamp::UNIX_EPOCH)
                .unwrap();
            assert_eq!(printer.take_output().unwrap(), expected);
        }
    }
}
