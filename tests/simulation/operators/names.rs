//! A tool writes a commit's name and its content in any order, and people edit the content in between.

use std::time::Duration;

use serde_json::{Value, json};
use windlass_cluster::clock;
use windlass_simulator::text;

use super::{APP, BOTH_MODES, Trial, Verdict, ensure, placement, play};
use crate::apps::{API, path};
use crate::fleet::{Fleet, HUB, merge};
use crate::oracle::view;

const COMMITS: u64 = 6;
const REVISION: &str = "/metadata/annotations/windlass.dev~1revision";
const CONTENT: &str = "/spec/selectedResources/0/data/object/metadata/labels/content";
/// Longer than a series of faults, so that the hub sees the steps apart.
const APART: Duration = Duration::from_mins(10);

/// The content of a commit is its revision.
fn manifest(content: &str) -> Value {
    json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": APP, "labels": { "content": content } } })
}

fn write_content(fleet: &Fleet, content: &str) {
    let envelope = json!({ "apiVersion": API, "kind": "ClusterResourceEnvelope", "metadata": { "name": APP } });
    let data = json!({ "data": { "object": manifest(content) } });
    assert!(merge(fleet.server(HUB), &path(&envelope), &data));
}

fn write_name(fleet: &Fleet, revision: &str) {
    let name = json!({ "metadata": { "annotations": { "windlass.dev/revision": revision } } });
    assert!(merge(fleet.server(HUB), &path(&placement(fleet)), &name));
}

fn no_version_claims_another_commit(fleet: &Fleet) -> Verdict {
    let snapshots = view::of_both_scopes(fleet.server(HUB), "resourcesnapshots");
    snapshots.iter().try_for_each(|snapshot| {
        let (revision, content) = (text(snapshot, REVISION), text(snapshot, CONTENT));
        let is_true = revision.is_empty() || revision.ends_with("-changed") || revision == content;
        ensure(is_true, || format!("{content} claims to be {revision}"))
    })
}

async fn commit_and_edit(trial: &mut Trial) -> Verdict {
    let fleet = trial.fleet.clone();
    trial.require(no_version_claims_another_commit);
    trial.publish(&manifest("first"));
    write_name(&fleet, "first");
    clock::sleep(APART).await;
    trial.start_faults();
    for commit in 0..COMMITS {
        let revision = format!("commit{commit}");
        let mut writes = [write_name, write_content];
        writes.rotate_left(usize::from(commit % 2 == 0));
        for write in writes {
            write(&fleet, &revision);
            trial.crash();
            clock::sleep(Duration::from_millis(trial.random.below(3000))).await;
        }
        clock::sleep(APART).await;
        if trial.random.below(2) == 0 {
            write_name(&fleet, "same-content");
            clock::sleep(APART).await;
        }
        trial.crash();
        write_content(&fleet, &format!("edit{commit}"));
        clock::sleep(APART).await;
    }
    trial.rest().await?;
    write_content(&fleet, "last");
    write_name(&fleet, "last");
    let is_named = |fleet: &Fleet| placement(fleet)["status"]["versions"][0]["revision"] == "last";
    trial.until("the last commit runs", is_named).await?;
    trial.rest().await
}

#[test]
fn version_never_claims_a_commit_that_has_other_content() {
    play(BOTH_MODES, commit_and_edit);
}
