//! The controllers on each cluster: one binds claims, and the operator of Databases runs while its Deployment exists.

use std::time::Duration;

use serde_json::{Value, json};
use windlass_cluster::clock;
use windlass_simulator::Server;

use super::objects::{FINALIZER, Key, Kind, claim_spec, is_bound, is_guarded, is_terminating};
use crate::fleet::{Fleet, ask};
use crate::net::Net;
use crate::oracle::deletions::Deletions;

/// How often the controllers look at their cluster.
const PERIOD: Duration = Duration::from_secs(1);

/// A controller's write.
struct Change {
    key: Key,
    /// The subresource with its slash, or nothing.
    part: &'static str,
    content: Content,
}

enum Content {
    Patch(Value),
    New(Value),
}

pub(super) async fn run(fleet: &Fleet, net: &Net, oracle: &Deletions) {
    loop {
        clock::sleep(PERIOD).await;
        for member in fleet.members() {
            let server = fleet.server(member);
            for change in [operate(server), bind(server)].into_iter().flatten() {
                if send(server, &change) {
                    let (Content::Patch(body) | Content::New(body)) = &change.content;
                    net.note(|| format!("a controller on {member} writes {}: {body}", change.key));
                    oracle.changed(member);
                }
            }
        }
    }
}

/// Returns whether the cluster has accepted the change. Otherwise the next round tries again.
fn send(server: &Server, Change { key, part, content }: &Change) -> bool {
    let (type_, body) = match content {
        Content::Patch(patch) => ("application/merge-patch+json", patch),
        Content::New(object) => ("application/apply-patch+yaml", object),
    };
    let path = format!("{}{part}?fieldManager=controller", key.path());
    !ask(server, "PATCH", &path, type_, body).0
}

/// Gives claims a volume, as a provisioner does.
fn bind(server: &Server) -> Vec<Change> {
    let mut changes = Vec::new();
    for claim in server.objects(&Kind::Claim.resource()) {
        let key = Key::of(Kind::Claim, &claim).filter(|key| !key.is_never_bound());
        if let Some(key) = key.filter(|_| !is_bound(&claim)) {
            let volume = json!({ "spec": { "volumeName": claim["metadata"]["uid"] } });
            let phase = json!({ "status": { "phase": "Bound" } });
            changes.extend(
                [("", volume), ("/status", phase)].map(|(part, patch)| Change {
                    key: key.clone(),
                    part,
                    content: Content::Patch(patch),
                }),
            );
        }
    }
    changes
}

/// Gives each Database a finalizer and a claim, and removes the finalizer when the Database is deleted.
fn operate(server: &Server) -> Vec<Change> {
    let databases = server.objects(&Kind::Database.resource());
    let has = |key: &Key| {
        let all = server.objects(&key.kind.resource());
        all.iter()
            .any(|it| Key::of(key.kind, it).as_ref() == Some(key) && !is_terminating(it))
    };
    if databases.is_empty() || !has(&Key::operator()) {
        return Vec::new();
    }
    let finalizers = |list: Value| Content::Patch(json!({ "metadata": { "finalizers": list } }));
    let change = |database: &Value| {
        let key = Key::of(Kind::Database, database)?;
        let (key, content) = match (is_terminating(database), is_guarded(database)) {
            (true, true) => (key, finalizers(Value::Null)),
            (false, false) => (key, finalizers(json!([FINALIZER]))),
            (false, true) if !has(&key.owned_claim()) => {
                (key.owned_claim(), Content::New(claim_of(database)))
            }
            _ => return None,
        };
        let part = "";
        Some(Change { key, part, content })
    };
    databases.iter().filter_map(|it| change(it)).collect()
}

fn claim_of(database: &Value) -> Value {
    let metadata = &database["metadata"];
    let owner = json!({ "apiVersion": database["apiVersion"], "kind": database["kind"], "name": metadata["name"],
        "uid": metadata["uid"], "controller": true });
    json!({ "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": { "ownerReferences": [owner] },
        "spec": claim_spec("standard") })
}
