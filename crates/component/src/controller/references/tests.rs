use std::cell::RefCell;

use serde_json::{Value, json};

use super::*;

type Names = &'static [&'static str];

#[tokio::test]
async fn uncached_reference_is_checked_on_the_server() {
    // Columns: referenced, in the cache, on the server; requested, missing.
    let rows: [[Names; 5]; 4] = [
        [&["a", "b"], &["a", "b"], &["a", "b"], &[], &[]],
        [&["a", "b"], &["a"], &["a", "b"], &["b"], &[]],
        [&["a", "b"], &["a"], &["a"], &["b"], &["b"]],
        [&["a", "b"], &[], &["b"], &["a", "b"], &["a"]],
    ];
    for [named, shown, there, asked, expected] in rows {
        let requests = RefCell::new(Vec::new());
        let ask = |name: String| {
            let is_there = there.contains(&name.as_str());
            requests.borrow_mut().push(name);
            async move { Ok(is_there) }
        };
        let missing = find_missing(named, |name| shown.contains(&name), ask).await;
        assert_eq!(
            missing,
            Ok(expected.iter().map(ToString::to_string).collect())
        );
        assert_eq!(requests.into_inner(), asked);
    }
}

#[tokio::test]
async fn failed_lookup_is_an_error_not_a_missing_reference() {
    let away = || ApiError::Unauthorized("no".to_owned());
    let missing = find_missing(&["a"], |_| false, |_| async { Err(away()) }).await;
    assert_eq!(missing, Err(away()));
}

async fn woken(queue: &Queue<ObjectKey>) -> bool {
    let is_woken = !queue.is_empty();
    if is_woken {
        let key = queue.next().await.unwrap();
        queue.done(&key);
    }
    is_woken
}

/// The watch sees these changes without reading the Secret's data.
#[tokio::test]
async fn creating_or_deleting_a_secret_queues_its_users() {
    let queue = Queue::new();
    let client = windlass_simulator::Server::new().client();
    let watches = ReferenceWatches::new(client, None, queue.clone()).wakes(Wakes::OnIdentity);
    let chat = ObjectKey::namespaced("ai", "chat");
    watches.register_references(&chat, [(Kind::Secret, "keys")].into_iter());
    let secrets = Cache::detached("secrets", watches.cache_options(Kind::Secret));
    let secret = |namespace: &str, name: &str, version: &str| -> Metadata {
        let metadata: Value = json!({"name": name, "namespace": namespace, "uid": format!("{namespace}-{name}"),
            "resourceVersion": version});
        serde_json::from_value(json!({"metadata": metadata})).unwrap()
    };
    for (what, object, expected) in [
        ("another one", secret("ai", "other", "1"), false),
        (
            "one of another namespace",
            secret("web", "keys", "2"),
            false,
        ),
        ("it comes", secret("ai", "keys", "3"), true),
        ("what it holds", secret("ai", "keys", "4"), false),
    ] {
        secrets.observe(object);
        assert_eq!(woken(&queue).await, expected, "{what}");
    }
    let mut anew = secret("ai", "keys", "5");
    anew.metadata.uid = Some("another".to_owned());
    secrets.observe(anew.clone());
    assert!(
        woken(&queue).await,
        "it went and came, and the watch told of both at once"
    );
    secrets.observe_deleted(&anew);
    assert!(woken(&queue).await, "it goes");
    watches.stop();
}
