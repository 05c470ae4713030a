use super::*;
use k8s_openapi::api::core::v1::ConfigMap;
use parking_lot::Mutex;
use serde_json::json;

/// Applies watch events as the feed does.
impl Cache<ConfigMap> {
    fn watched(&self, object: ConfigMap) {
        self.content.put(
            trim_and_erase_type(object, None),
            store::ObjectOrigin::Watch,
        );
    }

    fn watched_deletion(&self, object: &ConfigMap) {
        self.content.remove(&object.metadata);
    }
}

fn object(name: &str, uid: &str, version: u64, team: &str) -> ConfigMap {
    serde_json::from_value(json!({
        "metadata": {"name": name, "namespace": "n", "uid": uid, "resourceVersion": version.to_string(),
                      "labels": {"team": team}, "managedFields": [{"manager": "m"}]},
    }))
    .unwrap()
}

struct Fixture {
    cache: Cache<ConfigMap>,
    log: Arc<Mutex<Vec<String>>>,
}

impl Fixture {
    fn new() -> Self {
        let log = Arc::<Mutex<Vec<String>>>::default();
        let told = Arc::clone(&log);
        let options = CacheOptions {
            indexes: vec![Index {
                name: "team",
                values: |object: &ConfigMap| {
                    object.labels().get("team").cloned().into_iter().collect()
                },
            }],
            trim: None,
            on_change: Arc::new(move |change: &Change<ConfigMap>| {
                let word = match (&change.old, &change.new) {
                    (None, Some(_)) => "add",
                    (Some(_), Some(_)) => "change",
                    _ => "delete",
                };
                let initial = if change.initial { " initially" } else { "" };
                told.lock()
                    .push(format!("{word} {}{initial}", change.key.name));
            }),
        };
        Self {
            cache: Cache::detached("test", options),
            log,
        }
    }

    fn told(&self) -> Vec<String> {
        std::mem::take(&mut self.log.lock())
    }

    /// Processes a complete list like the feed. `meanwhile` runs after the list has started and before it is
    /// complete.
    fn list(
        &self,
        objects: Vec<ConfigMap>,
        meanwhile: impl FnOnce(&Cache<ConfigMap>),
    ) -> Vec<ObjectKey> {
        self.cache.content.begin_list();
        let rows = objects
            .into_iter()
            .map(|object| {
                self.cache
                    .content
                    .prepare_list_row(trim_and_erase_type(object, None))
            })
            .collect();
        meanwhile(&self.cache);
        self.cache.content.finish_list(rows, Vec::new())
    }

    fn names(&self) -> Vec<String> {
        self.cache
            .list()
            .iter()
            .map(|object| {
                format!(
                    "{}{}",
                    object.name_any(),
                    object.metadata.uid.clone().unwrap()
                )
            })
            .collect()
    }
}

fn key(name: &str) -> ObjectKey {
    ObjectKey::namespaced("n", name)
}

#[test]
fn list_replaces_the_content_and_reports_only_differences() {
    let f = Fixture::new();
    assert!(!f.cache.is_synced());
    f.list(
        vec![object("a", "1", 1, "x"), object("b", "2", 2, "x")],
        |_| (),
    );
    assert!(f.cache.is_synced());
    assert_eq!(f.told(), ["add a initially", "add b initially"]);
    f.list(
        vec![object("a", "1", 1, "x"), object("c", "3", 5, "y")],
        |_| (),
    );
    assert_eq!(f.told(), ["add c", "delete b"]);
    assert!(
        f.cache
            .get(&key("a"))
            .unwrap()
            .metadata
            .managed_fields
            .is_none()
    );
}

#[test]
fn change_callback_sees_the_complete_list() {
    let seen = Arc::<Mutex<Vec<usize>>>::default();
    let cell = Arc::<Mutex<Option<Cache<ConfigMap>>>>::default();
    let (told, reader) = (Arc::clone(&seen), Arc::clone(&cell));
    let options = CacheOptions {
        on_change: Arc::new(move |_: &Change<ConfigMap>| {
            told.lock().push(reader.lock().as_ref().unwrap().len());
        }),
        ..CacheOptions::default()
    };
    let cache = Cache::detached("test", options);
    *cell.lock() = Some(cache.clone());
    cache.content.begin_list();
    let row = |name| {
        cache
            .content
            .prepare_list_row(trim_and_erase_type(object(name, name, 1, "x"), None))
    };
    let rows = ["a", "b", "c"].map(row);
    cache.content.finish_list(rows.into(), Vec::new());
    assert_eq!(*seen.lock(), [3, 3, 3]);
}

#[test]
fn indexes_are_updated_when_objects_change() {
    let f = Fixture::new();
    f.cache.watched(object("a", "1", 1, "x"));
    assert_eq!(f.cache.by_index("team", "x").len(), 1);
    f.cache.watched(object("a", "1", 2, "y"));
    assert!(f.cache.by_index("team", "x").is_empty());
    assert_eq!(f.cache.by_index("team", "y").len(), 1);
    f.cache.watched_deletion(&object("a", "1", 3, "y"));
    assert!(f.cache.by_index("team", "y").is_empty());
    assert!(f.cache.by_index("none", "y").is_empty());
}

#[test]
fn own_write_is_visible_at_once_and_reported_only_once() {
    let f = Fixture::new();
    f.cache.observe(object("a", "1", 7, "x"));
    f.cache.watched(object("a", "1", 6, "old"));
    f.cache.watched(object("a", "1", 7, "x"));
    assert_eq!(f.told(), ["add a"]);
    assert_eq!(f.cache.by_index("team", "x").len(), 1);
}

#[test]
fn late_write_response_does_not_restore_a_deleted_object() {
    let f = Fixture::new();
    f.cache.watched(object("a", "1", 1, "x"));
    f.cache.watched_deletion(&object("a", "1", 5, "x"));
    f.cache.observe(object("a", "1", 4, "x"));
    assert!(f.cache.is_empty());
    f.cache.observe(object("a", "2", 9, "x"));
    assert_eq!(
        f.names(),
        ["a2"],
        "a new object of the same name is another one"
    );
    f.cache.watched_deletion(&object("a", "1", 5, "x"));
    assert_eq!(
        f.names(),
        ["a2"],
        "the old one's deletion is not the new one's"
    );
}

#[test]
fn object_that_matches_the_selector_again_is_added_back() {
    let f = Fixture::new();
    f.cache.watched(object("a", "1", 1, "x"));
    f.cache.watched_deletion(&object("a", "1", 5, "x"));
    f.cache.watched(object("a", "1", 8, "x"));
    assert_eq!(f.names(), ["a1"]);
    // Another client moved it out of the selector at version 9, and we moved it back at 10, so the deletion is stale.
    f.cache.observe(object("a", "1", 10, "x"));
    f.cache.watched_deletion(&object("a", "1", 9, "x"));
    assert_eq!(f.names(), ["a1"]);
}

#[test]
fn removing_the_last_finalizer_removes_the_object() {
    let f = Fixture::new();
    let mut last = object("a", "1", 2, "x");
    last.metadata.deletion_timestamp =
        serde_json::from_value(json!("2026-01-01T00:00:00Z")).unwrap();
    last.metadata.deletion_grace_period_seconds = Some(0);
    f.cache.watched(object("a", "1", 1, "x"));
    f.cache.observe(last.clone());
    assert_eq!(f.told(), ["add a", "delete a"]);
    f.cache.observe(object("a", "1", 1, "x"));
    assert!(f.cache.is_empty());

    // An object with a remaining finalizer still exists, and so does an object with graceful deletion.
    let held = |change: fn(&mut ConfigMap)| {
        let f = Fixture::new();
        let mut held = last.clone();
        change(&mut held);
        f.cache.observe(held.clone());
        f.cache.observe_deleted(&held);
        f.cache.len()
    };
    assert_eq!(
        held(|object| object.metadata.finalizers = Some(vec!["theirs".into()])),
        1
    );
    assert_eq!(held(|_| ()), 0);
}

#[test]
fn own_deletion_applies_until_the_watch_shows_a_newer_version() {
    let f = Fixture::new();
    f.cache.watched(object("a", "1", 1, "x"));
    f.cache.observe_deleted(&object("a", "1", 1, "x"));
    f.cache.observe(object("a", "1", 1, "x"));
    assert_eq!(f.told(), ["add a", "delete a"]);
    f.cache.watched(object("a", "1", 2, "x"));
    assert_eq!(
        f.told(),
        ["add a"],
        "it was changed after all, so it was not deleted then"
    );
}

#[test]
fn a_list_that_began_before_our_write_does_not_undo_it() {
    let f = Fixture::new();
    f.list(vec![object("a", "1", 1, "x")], |_| ());
    let doubtful = f.list(vec![object("a", "1", 1, "x")], |cache| {
        cache.observe(object("a", "1", 8, "y"));
        cache.observe(object("b", "2", 9, "x"));
    });
    assert_eq!(f.names(), ["a1", "b2"]);
    assert_eq!(f.cache.by_index("team", "y").len(), 1);
    assert_eq!(doubtful, [key("b")]);
    assert!(
        f.cache.content.has_unconfirmed_write(&doubtful),
        "the watch has not shown it yet"
    );
    f.cache.watched(object("b", "2", 9, "x"));
    assert!(!f.cache.content.has_unconfirmed_write(&doubtful));
}

#[test]
fn a_list_that_began_after_our_write_overrides_it() {
    let f = Fixture::new();
    f.cache.observe(object("b", "2", 9, "x"));
    assert!(f.list(vec![object("a", "1", 1, "x")], |_| ()).is_empty());
    assert_eq!(f.names(), ["a1"]);
    f.cache.observe(object("b", "2", 9, "x"));
    assert_eq!(
        f.names(),
        ["a1"],
        "an answer that is late brings nothing back"
    );
}

#[test]
fn list_with_a_newer_version_overrides_our_concurrent_write() {
    let f = Fixture::new();
    let doubtful = f.list(vec![object("a", "1", 20, "x")], |cache| {
        cache.observe(object("b", "2", 9, "x"));
    });
    assert_eq!(
        (f.names(), doubtful),
        (vec!["a1".to_owned()], vec![]),
        "it was there at 9, and is not at 20"
    );
}

#[test]
fn list_does_not_undo_our_concurrent_deletion() {
    let f = Fixture::new();
    f.list(
        vec![object("a", "1", 1, "x"), object("b", "2", 2, "x")],
        |_| (),
    );
    f.list(
        vec![object("a", "1", 1, "x"), object("b", "2", 2, "x")],
        |cache| {
            cache.observe_deleted(&object("a", "1", 1, "x"));
        },
    );
    assert_eq!(f.names(), ["b2"]);
}

#[test]
fn list_from_a_restored_server_replaces_newer_cached_versions() {
    let f = Fixture::new();
    f.list(
        vec![object("a", "1", 100, "x"), object("b", "2", 101, "x")],
        |_| (),
    );
    f.cache.observe(object("a", "1", 110, "y"));
    f.cache.watched_deletion(&object("b", "2", 111, "x"));
    f.told();
    f.list(
        vec![object("a", "1", 50, "x"), object("b", "2", 51, "x")],
        |_| (),
    );
    assert_eq!(f.told(), ["change a", "add b"]);
    f.cache.watched(object("a", "1", 52, "z"));
    assert_eq!(f.cache.by_index("team", "z").len(), 1);
}

#[test]
fn only_the_latest_tombstones_are_kept() {
    let f = Fixture::new();
    for n in 0..10_000 {
        f.cache
            .watched_deletion(&object("a", &n.to_string(), n + 1, "x"));
    }
    f.cache.observe(object("a", "9999", 10_000, "x"));
    assert!(f.cache.is_empty(), "the latest are remembered");
    f.cache.observe(object("a", "0", 1, "x"));
    assert_eq!(f.cache.len(), 1, "the oldest are not");
}
