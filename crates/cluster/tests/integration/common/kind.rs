//! One kind on a server that supports lists and watches, expires versions, rejects requests, breaks down and is
//! restored; and a cache of that kind.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use k8s_openapi::api::core::v1::ConfigMap;
use kube::runtime::watcher;
use kube::{Api, Client};
use serde_json::{Value, json};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use windlass_cluster::cache::Similar;
use windlass_cluster::{Cache, CacheOptions, Change, clock};

use super::{LinesSender, Reply, Seen, lines, refusal, status};

/// One kind on a server.
#[derive(Clone, Default)]
pub(crate) struct Kind {
    pub state: Arc<Mutex<State>>,
    /// Runs once, when a list is requested.
    pub during_list: Arc<Mutex<Option<Happening>>>,
}

pub(crate) type Happening = Box<dyn FnOnce() + Send>;

#[derive(Default)]
pub(crate) struct State {
    pub version: u64,
    pub objects: BTreeMap<String, Value>,
    pub watches: Vec<LinesSender>,
    /// Upcoming rejections of lists and of watches.
    pub refuse_lists: Vec<(u16, &'static str)>,
    pub refuse_watches: Vec<(u16, &'static str)>,
    /// The answer to every request while the server is broken.
    pub out_of_order: Option<u16>,
    pub lists: usize,
    /// Requests that only ask for the server's version.
    pub probes: usize,
    pub watch_versions: Vec<String>,
    /// The changes so far, with their versions.
    history: Vec<(u64, String)>,
}

/// The content of a backup.
pub(crate) struct Backup {
    pub version: u64,
    pub objects: BTreeMap<String, Value>,
}

impl Kind {
    pub(crate) fn client(&self) -> Client {
        let kind = self.clone();
        super::server(move |seen| kind.answer(seen)).0
    }

    pub(crate) fn answer(&self, seen: &Seen) -> Reply {
        if !seen.query.contains("watch=")
            && let Some(happening) = self.during_list.lock().unwrap().take()
        {
            happening();
        }
        let mut state = self.state.lock().unwrap();
        let parameter = |name: &str| {
            seen.query
                .split('&')
                .find_map(|pair| pair.strip_prefix(&format!("{name}=")))
                .map(str::to_owned)
        };
        if let Some(code) = state.out_of_order {
            return refusal(code, "ServiceUnavailable", "out of order");
        }
        if seen.query.contains("watch=") {
            state.watch_versions.extend(parameter("resourceVersion"));
            if !state.refuse_watches.is_empty() {
                let (code, reason) = state.refuse_watches.remove(0);
                return refusal(code, reason, "not now");
            }
            let (sender, receiver) = lines();
            let from: u64 = parameter("resourceVersion").unwrap().parse().unwrap();
            for (_, line) in state.history.iter().filter(|(at, _)| *at > from) {
                sender.unbounded_send(Ok(line.clone())).unwrap();
            }
            state.watches.push(sender);
            return Reply::Stream(receiver);
        }
        if parameter("limit").as_deref() == Some("1") {
            state.probes += 1;
            assert!(seen.accept.contains("as=PartialObjectMetadataList"));
        } else {
            state.lists += 1;
        }
        if !state.refuse_lists.is_empty() {
            let (code, reason) = state.refuse_lists.remove(0);
            return refusal(code, reason, "not now");
        }
        let from: usize = parameter("continue").map_or(0, |token| token.parse().unwrap());
        let limit: usize = parameter("limit").map_or(usize::MAX, |limit| limit.parse().unwrap());
        let page: Vec<Value> = state
            .objects
            .values()
            .skip(from)
            .take(limit)
            .cloned()
            .collect();
        let next = from + page.len();
        let token = if next < state.objects.len() {
            next.to_string()
        } else {
            String::new()
        };
        Reply::Json(
            200,
            json!({"kind": "ConfigMapList", "apiVersion": "v1", "items": page,
                   "metadata": {"resourceVersion": state.version.to_string(), "continue": token}}),
        )
    }

    pub(crate) fn put(&self, name: &str, uid: &str) -> Value {
        self.put_with(name, uid, |_| ())
    }

    /// As [`Self::put`], with a value that is not a text, as a later version might write it.
    pub(crate) fn put_unreadable(&self, name: &str, uid: &str) {
        self.put_with(name, uid, |object| object["data"]["later"] = 1.into());
    }

    pub(crate) fn put_with(&self, name: &str, uid: &str, change: impl FnOnce(&mut Value)) -> Value {
        let mut state = self.state.lock().unwrap();
        state.version += 1;
        let mut object = json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": name, "namespace": "n", "uid": uid, "resourceVersion": state.version.to_string(),
                          "managedFields": [{"manager": "m"}]},
            "data": {"version": state.version.to_string()},
        });
        change(&mut object);
        let known = state
            .objects
            .insert(name.to_owned(), object.clone())
            .is_some();
        state.send(if known { "MODIFIED" } else { "ADDED" }, &object);
        object
    }

    pub(crate) fn delete(&self, name: &str) {
        let mut state = self.state.lock().unwrap();
        state.version += 1;
        let mut object = state.objects.remove(name).unwrap();
        object["metadata"]["resourceVersion"] = state.version.to_string().into();
        state.send("DELETED", &object);
    }

    /// Ends every watch.
    pub(crate) fn cut(&self) {
        self.state.lock().unwrap().watches.clear();
    }

    /// Tells every watch that its version is too old.
    pub(crate) fn expire(&self) {
        let mut state = self.state.lock().unwrap();
        state.send("ERROR", &status(410, "Expired", "too old resource version"));
        state.watches.clear();
    }

    pub(crate) fn lists(&self) -> usize {
        self.state.lock().unwrap().lists
    }

    pub(crate) fn probes(&self) -> usize {
        self.state.lock().unwrap().probes
    }

    pub(crate) fn back_up(&self) -> Backup {
        let state = self.state.lock().unwrap();
        Backup {
            version: state.version,
            objects: state.objects.clone(),
        }
    }

    /// Restores a backup. Every watch ends.
    pub(crate) fn restore(&self, backup: Backup) {
        let mut state = self.state.lock().unwrap();
        state.version = backup.version;
        state.objects = backup.objects;
        state.history.clear();
        state.watches.clear();
    }

    /// Ends all watches, and fails every later request with `code`.
    pub(crate) fn break_down(&self, code: u16) {
        let mut state = self.state.lock().unwrap();
        state.out_of_order = Some(code);
        state.watches.clear();
    }

    pub(crate) fn recover(&self) {
        self.state.lock().unwrap().out_of_order = None;
    }
}

impl State {
    pub(crate) fn send(&mut self, type_: &str, object: &Value) {
        let line = format!("{}\n", json!({"type": type_, "object": object}));
        if type_ != "ERROR" {
            self.history.push((self.version, line.clone()));
        }
        self.watches
            .retain(|watch| watch.unbounded_send(Ok(line.clone())).is_ok());
    }
}

pub(crate) struct Fixture {
    pub kind: Kind,
    pub cache: Cache<ConfigMap>,
    pub told: UnboundedReceiver<String>,
}

impl Fixture {
    pub(crate) fn start(kind: &Kind) -> Self {
        Self::start_with(kind, None)
    }

    /// Starts a cache of `kind`. The cache is packed if `similar` is given.
    pub(crate) fn start_with(kind: &Kind, similar: Option<Similar>) -> Self {
        let (tell, told) = unbounded_channel();
        let options = CacheOptions {
            on_change: Arc::new(move |change: &Change<ConfigMap>| {
                let word = match (&change.old, &change.new) {
                    (None, Some(_)) => "add",
                    (Some(_), Some(_)) => "change",
                    _ => "delete",
                };
                let initial = if change.initial { " initially" } else { "" };
                drop(tell.send(format!("{word} {}{initial}", change.key)));
            }),
            ..CacheOptions::default()
        };
        let api = Api::all(kind.client());
        let config = watcher::Config::default().page_size(2);
        let cache = match similar {
            Some(similar) => Cache::start_packed("test", api, config, options, similar),
            None => Cache::start("test", api, config, options),
        };
        Self {
            kind: kind.clone(),
            cache,
            told,
        }
    }

    pub(crate) async fn next(&mut self) -> String {
        self.told.recv().await.unwrap()
    }

    /// Waits until the server has a watch of the cache.
    pub(crate) async fn watching(&self) {
        while self.kind.state.lock().unwrap().watches.is_empty() {
            clock::sleep(Duration::from_millis(10)).await;
        }
    }

    pub(crate) fn quiet(&mut self) -> bool {
        self.told.try_recv().is_err()
    }
}
