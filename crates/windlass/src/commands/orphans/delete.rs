//! Deletes an orphan's objects from its cluster, by the same rules as when the hub removes a placement.

use std::collections::BTreeMap;
use std::io::{BufRead, IsTerminal};
use std::sync::Arc;
use std::time::Duration;

use kube::{Api, Client};
use serde_json::Value;
use tokio::sync::Notify;
use windlass_api::scoped::Binding;
use windlass_api::work::{Origin, RemovalMode};
use windlass_client::member_clusters::{Use, unanswered};
use windlass_client::objects::list;
use windlass_client::{Failure, api_failure};
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::{ApiError, Discovery, Gate, Writer};
use windlass_hub::caches::scoped::api_in;
use windlass_hub::preview::deletions::{contents_among, why_released};
use windlass_member::demand::Demand;
use windlass_member::inventory::{id_of, is_intent};
use windlass_member::object::as_json;
use windlass_member::{Member, MemberOptions, Removal};
use windlass_render::deletion::{Case, Cause, Verdict, decide, is_container};
use windlass_render::manifest::{Manifest, ManifestId};

use super::find::{Orphan, find};
use super::heirs::Successors;
use super::{FIELD_MANAGER, Which, agent};
use crate::kubernetes::{get_object, placement_selector};
use crate::terminal::stdio::print_line;

/// The maximum number of concurrent requests.
const CONCURRENCY: usize = 8;
/// How long to wait before checking again if no event arrives.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub async fn run(which: &Which, yes: bool) -> Result<(), Failure> {
    let hub = which.connection.writer(FIELD_MANAGER).await?;
    let command = if yes { "delete --yes" } else { "delete" };
    let members = which.members(&hub, command).await?;
    let found = find(&hub, Arc::clone(&members), Some(&which.cluster)).await?;
    let orphan = which.among(&found)?;
    let client = members.connect(&orphan.cluster, Use::Write).await?;
    let objects = read_objects(client.clone(), orphan).await;
    let objects = objects.map_err(|error| unanswered(&orphan.cluster, &error))?;
    let heirs = Successors::read(hub.client(), orphan).await?;
    print_line(&deletion_preview(orphan, &objects, &heirs));
    if !yes && !confirm()? {
        print_line("nothing was changed");
        return Ok(());
    }
    let until = clock::monotonic() + which.timeout;
    if members.has_windlass_agent(&orphan.cluster) {
        agent::dismiss(&hub, &client, orphan, until).await?;
    }
    let changed = Arc::new(Notify::new());
    let notifier = Arc::clone(&changed);
    let member = Member::start(MemberOptions {
        cluster: orphan.cluster.clone(),
        client,
        gate: Gate::default(),
        wake: Arc::new(move |_: &str, _: Duration| notifier.notify_one()),
        concurrency: CONCURRENCY,
    });
    let result = remove(&member, orphan, &heirs, &changed, until).await;
    member.stop();
    result?;
    delete_bindings(&hub, orphan).await?;
    print_line(&format!(
        "{} was deleted from cluster {}",
        orphan.name, orphan.cluster
    ));
    Ok(())
}

/// Deletes the bindings that the missing placement has left for this cluster.
async fn delete_bindings(hub: &Writer, orphan: &Orphan) -> Result<(), Failure> {
    let Some(placement) = &orphan.placement else {
        return Ok(());
    };
    let failed = |error: &ApiError| api_failure("deleting the remaining binding", error);
    let api: Api<Binding> = api_in(hub.client().clone(), &placement.namespace);
    let label = placement_selector(&placement.name);
    let bindings = list(&api, Some(&label)).await;
    for binding in bindings.map_err(|error| failed(&error))? {
        if binding.spec.target_cluster == orphan.cluster {
            hub.delete(&binding).await.map_err(|error| failed(&error))?;
        }
    }
    Ok(())
}

/// Reads the orphan's live objects, because users may have annotated them on the cluster.
async fn read_objects(client: Client, orphan: &Orphan) -> Result<Objects, ApiError> {
    let discovery = Discovery::new(client.clone());
    let member = Writer::new(client, FIELD_MANAGER);
    let mut objects = Objects::new();
    for id in orphan.entries().iter().map(id_of) {
        let live = get_object(&discovery, &member, &id).await?;
        let live = live.map(|live| Manifest::of_snapshot(as_json(&live)));
        objects.extend(live.map(|live| (id, live)));
    }
    Ok(objects)
}

type Objects = BTreeMap<ManifestId, Manifest>;

/// Describes what will happen to each object.
fn deletion_preview(orphan: &Orphan, objects: &Objects, heirs: &Successors) -> String {
    let mut text = format!("On cluster {}:", orphan.cluster);
    for entry in orphan.entries() {
        let id = id_of(entry);
        let live = objects.get(&id);
        let object = live.map_or(&Value::Null, |live| &live.object);
        let mut owners = object["metadata"]["ownerReferences"]
            .as_array()
            .into_iter()
            .flatten();
        let is_owned = owners.any(|it| it["uid"].as_str() == orphan.work.metadata.uid.as_deref());
        if is_intent(entry) && live.is_some() && !is_owned {
            text += &format!("\n  keep     {id}: it was never placed");
            continue;
        }
        let cause = Some(Cause::PlacementDeleted);
        let wants = heirs.wants(&id);
        let mut case = Case::new((&id, object), heirs.placement(), cause, &wants);
        case.is_adopted = entry.origin == Some(Origin::Adopted);
        if let Some(container) = live.filter(|_| is_container(&id)) {
            case.contents = contents_among(container, objects.values());
        }
        text += &match decide(&case) {
            Verdict::HandOver(heir) => format!("\n  keep     {id}: placement {heir} gets it"),
            Verdict::Release => format!("\n  release  {id}: {}", why_released(&case)),
            _ if case.holds_data => {
                format!("\n  delete   {id}: it holds data, which is deleted, too")
            }
            _ => format!("\n  delete   {id}"),
        };
    }
    text + &format!("\n  delete   AppliedWork {}", orphan.name)
}

fn confirm() -> Result<bool, Failure> {
    let input = std::io::stdin();
    if !input.is_terminal() {
        return Err("nothing was changed; without a terminal, confirm with --yes".into());
    }
    print_line("Continue? (yes/no)");
    let mut answer = String::new();
    input.lock().read_line(&mut answer)?;
    Ok(matches!(answer.trim(), "y" | "yes"))
}

async fn remove(
    member: &Member,
    orphan: &Orphan,
    heirs: &Successors,
    changed: &Notify,
    until: Instant,
) -> Result<(), Failure> {
    let mut reported = Vec::new();
    loop {
        let step = member.remove_among(&orphan.name, None, RemovalMode::Placement, heirs);
        let wait = match step.await.removal {
            Removal::Done | Removal::OtherPlacement => return Ok(()),
            Removal::Failed(error) if error.is_transient() && clock::monotonic() < until => {
                POLL_INTERVAL
            }
            Removal::Failed(error) => return Err(unanswered(&orphan.cluster, &error).into()),
            Removal::Waiting { for_what, retry } => {
                if for_what != reported {
                    print_line(&format!("waiting for {}", for_what.join(", ")));
                    reported = for_what;
                }
                retry.unwrap_or(POLL_INTERVAL)
            }
        };
        if clock::monotonic() >= until {
            return Err(format!(
                "cluster {} still has some of the objects, see above; run this command again to continue",
                orphan.cluster
            )
            .into());
        }
        tokio::select! {
            biased;
            () = changed.notified() => {}
            () = clock::sleep(wait) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_api::labels;
    use windlass_api::work::{AppliedResourceMeta, AppliedWork, AppliedWorkStatus};

    use super::*;

    fn orphan(entries: Vec<AppliedResourceMeta>) -> Orphan {
        Orphan {
            cluster: "east".into(),
            name: "web-work".into(),
            placement: None,
            work: AppliedWork {
                status: Some(AppliedWorkStatus {
                    applied_resources: Some(entries),
                    digest: None,
                }),
                ..Default::default()
            },
        }
    }

    #[test]
    fn adopted_objects_are_released_instead_of_deleted() {
        let entry = |name: &str, origin| AppliedResourceMeta {
            kind: Some("ConfigMap".into()),
            name: Some(name.into()),
            origin,
            ..Default::default()
        };
        let entries = vec![
            entry("a", Some(Origin::Created)),
            entry("b", Some(Origin::Adopted)),
            entry("c", None),
        ];
        let expected = "On cluster east:\n  delete   ConfigMap a\n  \
                        release  ConfigMap b: it existed before, and stays\n  delete   ConfigMap c\n  \
                        delete   AppliedWork web-work";
        let orphan = orphan(entries);
        assert_eq!(
            deletion_preview(&orphan, &Objects::new(), &Successors::none(&orphan)),
            expected
        );
    }

    #[test]
    fn object_that_was_about_to_be_created_is_deleted_only_if_the_orphan_owns_it() {
        for (owner, expected) in [
            ("work", "  delete   ConfigMap a"),
            ("other", "  keep     ConfigMap a: it was never placed"),
        ] {
            let entry = AppliedResourceMeta {
                kind: Some("ConfigMap".into()),
                name: Some("a".into()),
                origin: Some(Origin::Created),
                ..Default::default()
            };
            let live = json!({"apiVersion": "v1", "kind": "ConfigMap",
                "metadata": {"name": "a", "ownerReferences": [{"uid": owner}]}});
            let objects = Objects::from([(id_of(&entry), Manifest::of_snapshot(live))]);
            let mut orphan = orphan(vec![entry]);
            orphan.work.metadata.uid = Some("work".into());
            let text = deletion_preview(&orphan, &objects, &Successors::none(&orphan));
            assert_eq!(text.lines().nth(1), Some(expected));
        }
    }

    #[test]
    fn preview_warns_about_data_and_releases_kept_objects() {
        let claim = |name: &str, keep: &str| {
            json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
                "metadata": {"name": name, "namespace": "web", "annotations": {labels::KEEP: keep}}})
        };
        let namespace =
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "web"}});
        let (mut entries, mut objects) = (Vec::new(), Objects::new());
        for object in [namespace, claim("a", "false"), claim("b", "true")] {
            let live = Manifest::of_snapshot(object);
            let entry = AppliedResourceMeta {
                kind: Some(live.id.kind.clone()),
                namespace: live.id.namespace.clone(),
                name: Some(live.id.name.clone()),
                ..Default::default()
            };
            objects.insert(id_of(&entry), live);
            entries.push(entry);
        }
        let expected = "On cluster east:
  release  Namespace web: it contains a kept object or the claims of a StatefulSet, and stays
  delete   PersistentVolumeClaim web/a: it holds data, which is deleted, too
  release  PersistentVolumeClaim web/b: an annotation keeps it
  delete   AppliedWork web-work";
        let orphan = orphan(entries);
        assert_eq!(
            deletion_preview(&orphan, &objects, &Successors::none(&orphan)),
            expected
        );
    }
}
