//! What a large app costs etcd with our agent. `--nocapture` prints the bytes.

use std::sync::Arc;

use serde_json::{Value, json};
use windlass_simulator::text;

use super::crowd::Crowd;
use crate::apps::large::{self, CONFIGS, NAME};
use crate::apps::{path, path_of};
use crate::fleet::{HUB, delete, merge};
use crate::oracle::conduct::WORKS;
use crate::oracle::view::{BINDINGS, condition};
use crate::scale::{PLACEMENTS, is_available, start, write};

/// The bytes that etcd stores for Works and bindings in the next minute. Each write stores its whole object.
async fn written(crowd: &Crowd) -> usize {
    let objects = || [WORKS, BINDINGS].map(|it| crowd.hub.objects(it)).concat();
    let (before, requests) = (objects(), crowd.requests_within(60).await);
    let to_hub = || {
        requests
            .iter()
            .filter(|it| it.server == HUB && it.is_write())
    };
    let bytes = |object: &Value| {
        let name = text(object, "/metadata/name");
        let updates = to_hub().filter(|it| it.uri.path().split('/').any(|part| part == name));
        let is_new = !before
            .iter()
            .any(|it| it["metadata"]["uid"] == object["metadata"]["uid"]);
        (updates.count() + usize::from(is_new)) * object.to_string().len()
    };
    objects().iter().map(|it| bytes(it)).sum()
}

fn is_pack(work: &Value) -> bool {
    work["metadata"]["labels"]["windlass.dev/packed"] == "true"
}

fn works(crowd: &Crowd, are_packs: bool) -> Vec<Arc<Value>> {
    let mut all = crowd.hub.objects(WORKS);
    all.retain(|it| is_pack(it) == are_packs);
    all
}

fn is_available_at(crowd: &Crowd, index: &str) -> bool {
    is_available(&crowd.hub.objects(PLACEMENTS)[0], index)
}

#[test]
fn large_app_costs_a_fifth_of_its_size_and_a_change_at_most_64_kib() {
    Crowd::play(1, 0, async |crowd| {
        let size = large::place(&crowd.hub);
        let placed = written(crowd).await;
        assert!(is_available_at(crowd, "0"));

        write(&crowd.hub, NAME, 1);
        let changed = written(crowd).await;
        assert!(is_available_at(crowd, "1"));
        assert_eq!(crowd.versions(NAME), ["1"]);
        println!("an app of {size} bytes writes {placed}, and a change {changed}");
        assert!(
            (size / 20..size / 5).contains(&placed),
            "{placed} of {size}"
        );
        assert!((1 << 10..64 << 10).contains(&changed), "{changed}");

        crowd.process.kill();
        crowd.restart_agents();
        write(&crowd.members[0], NAME, 7);
        crowd.process = start(&crowd.folder.join(HUB));
        assert_eq!(written(crowd).await, 0);
        assert_eq!(crowd.versions(NAME), ["1"]);
    });
}

#[test]
fn failure_in_a_pack_shows_on_that_pack_and_on_the_head() {
    Crowd::play(1, 0, async |crowd| {
        large::place(&crowd.hub);
        let strategy = json!({ "spec": { "strategy": { "applyStrategy": { "whenToApply": "IfNotDrifted" } } } });
        assert!(merge(
            &crowd.hub,
            &path_of("clusterresourceplacements", NAME),
            &strategy
        ));
        crowd.requests_within(30).await;
        for (version, applied, listed) in [(7, "False", &["app"][..]), (0, "True", &[])] {
            write(&crowd.members[0], NAME, version);
            crowd.requests_within(30).await;
            assert_eq!(
                condition(&works(crowd, false)[0]["status"], "Applied"),
                applied
            );
            let packs = works(crowd, true);
            let entries = packs
                .iter()
                .filter_map(|it| it["status"]["manifestConditions"].as_array());
            let names = entries.flatten().map(|it| text(it, "/identifier/name"));
            assert_eq!(Vec::from_iter(names), listed);
        }
    });
}

#[test]
fn objects_stay_while_an_app_shrinks_to_plain_works_and_grows_again() {
    Crowd::play(1, 0, async |crowd| {
        large::place(&crowd.hub);
        crowd.requests_within(30).await;
        let uid = |crowd: &Crowd| {
            let all = crowd.members[0].objects("configmaps");
            let found = all.iter().find(|it| it["metadata"]["name"] == "app");
            found.map(|it| it["metadata"]["uid"].clone())
        };
        let before = uid(crowd).unwrap();

        crowd.place(NAME);
        (0..CONFIGS).for_each(|it| delete(&crowd.hub, &path(&large::config(it))));
        crowd.requests_within(120).await;
        assert!(works(crowd, true).is_empty());
        let left = crowd.members[0].objects("configmaps");
        assert!(
            !left
                .iter()
                .any(|it| text(it, "/metadata/name").starts_with("config-"))
        );

        large::place(&crowd.hub);
        crowd.requests_within(120).await;
        assert!(works(crowd, true).len() > 1);
        assert_eq!(uid(crowd), Some(before));

        delete(&crowd.hub, &path_of("clusterresourceplacements", NAME));
        crowd.requests_within(120).await;
        assert_eq!((crowd.hub.objects(WORKS).len(), uid(crowd)), (0, None));
    });
}
