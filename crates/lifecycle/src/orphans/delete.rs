//! Deletes an orphan's objects from its cluster, by the same rules as when the hub removes a placement.

use std::sync::Arc;
use std::time::Duration;

use kube::Client;
use tokio::sync::Notify;
use windlass_api::scoped::Binding;
use windlass_api::work::RemovalMode;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::{ApiError, Gate, Writer};
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_frontend::member_clusters::{Use, unanswered};
use windlass_frontend::member_credentials::Credentials;
use windlass_frontend::objects::owned_by;
use windlass_frontend::stdio::print_line;
use windlass_member::{Member, MemberOptions, Order, Removal, RemovalAction, RemovalPreview};
use windlass_objects::sync::State;

use super::find::{Orphan, find};
use super::new_owners::NewOwnerCandidates;
use super::{OrphanOptions, agent};

/// The maximum number of concurrent requests.
const CONCURRENCY: usize = 8;
/// How long to wait before checking again if no event arrives.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Asks the user whether to go on.
pub type ConfirmDeletion = fn() -> Result<bool, Failure>;

/// Prints a preview, and deletes the objects unless `confirm` declines.
pub async fn run(
    hub: &Writer,
    own: Credentials,
    which: &OrphanOptions,
    confirm: Option<ConfirmDeletion>,
) -> Result<(), Failure> {
    let command = confirm.map_or("delete --yes", |_| "delete");
    let members = which.read_members(hub, own, command).await?;
    let found = find(hub, Arc::clone(&members), Some(&which.cluster)).await?;
    let orphan = which.find_orphan(&found)?;
    let client = members.connect(&orphan.cluster, Use::Write).await?;
    let new_owners = Arc::new(NewOwnerCandidates::read(hub.client(), orphan).await?);
    print_line(&deletion_preview(client.clone(), orphan, &new_owners).await?);
    if let Some(confirm) = confirm
        && !confirm()?
    {
        print_line("nothing was changed");
        return Ok(());
    }
    let until = clock::monotonic() + which.timeout;
    if members.has_windlass_agent(&orphan.cluster) {
        agent::stop_managing_orphan(hub, &client, orphan, until).await?;
    }
    let changed = Arc::new(Notify::new());
    let member = start_engine(client, orphan, Arc::clone(&changed));
    let result = remove(&member, orphan, &new_owners, &changed, until).await;
    member.stop();
    result?;
    delete_bindings(hub, orphan).await?;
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
    let doing = "deleting the remaining binding";
    let bindings = owned_by::<Binding>(hub.client(), placement).await;
    for binding in bindings.context(doing)? {
        if binding.spec.target_cluster == orphan.cluster {
            hub.delete(&binding).await.context(doing)?;
        }
    }
    Ok(())
}

/// Starts an apply engine for the orphan's cluster.
fn start_engine(client: Client, orphan: &Orphan, changed: Arc<Notify>) -> Arc<Member> {
    Member::start(MemberOptions {
        cluster: orphan.cluster.clone(),
        client,
        gate: Gate::default(),
        wake: Arc::new(move |_: &str, _: Duration| changed.notify_one()),
        concurrency: CONCURRENCY,
    })
}

/// Describes what will happen to each object. It has its own engine, so that the removal relies on nothing that was
/// cached before the user's answer.
async fn deletion_preview(
    client: Client,
    orphan: &Orphan,
    new_owners: &NewOwnerCandidates,
) -> Result<String, Failure> {
    let member = start_engine(client, orphan, Arc::default());
    let objects = member.preview_removal(&orphan.name, new_owners).await;
    member.stop();
    let objects = objects.map_err(|error| unanswered(&orphan.cluster, &error))?;
    let mut lines = vec![format!("On cluster {}:", orphan.cluster)];
    lines.extend(objects.iter().map(describe));
    lines.push(format!("delete   AppliedWork {}", orphan.name));
    Ok(lines.join("\n  "))
}

fn describe(object: &RemovalPreview) -> String {
    let id = &object.id;
    match &object.action {
        RemovalAction::Delete { holds_data: true } => {
            format!("delete   {id}: it holds data, which is deleted, too")
        }
        RemovalAction::Delete { holds_data: false } => format!("delete   {id}"),
        RemovalAction::Wait { what, holds_data } => {
            let data = if *holds_data { ", with any data" } else { "" };
            format!("wait     {what}; once nothing holds it, it is deleted{data}")
        }
        RemovalAction::HandOver(new_owner) => {
            format!("keep     {id}: placement {new_owner} gets it")
        }
        RemovalAction::Orphan(why) => format!("release  {id}: {why}"),
        RemovalAction::Skip(why) => format!("keep     {id}: {why}"),
        RemovalAction::Gone => format!("gone     {id}"),
    }
}

async fn remove(
    member: &Member,
    orphan: &Orphan,
    new_owners: &Arc<NewOwnerCandidates>,
    changed: &Notify,
    until: Instant,
) -> Result<(), Failure> {
    let order = Order::Remove(Box::new(Removal {
        work_name: orphan.name.clone(),
        placement_uid: None,
        mode: RemovalMode::Placement,
        is_cluster_leaving: false,
        skips_delete_hooks: false,
        deletes_data: false,
        late_hooks: None,
    }));
    let failure = |error: ApiError| Err(unanswered(&orphan.cluster, &error).into());
    let mut reported = Vec::new();
    loop {
        let report = member.sync(&order, Arc::clone(new_owners) as _).await;
        let wait = match report.state {
            State::Removed | State::OtherPlacement => return Ok(()),
            State::Unreachable(why) if clock::monotonic() >= until => {
                return failure(ApiError::transient(why));
            }
            State::Rejected(why) | State::Unsupported(why) => {
                return failure(ApiError::Rejected(why));
            }
            State::Unreachable(_) | State::Delivered(_) | State::Kept(_) => POLL_INTERVAL,
            State::Removing(for_what) | State::Blocked(for_what) => {
                if for_what != reported {
                    print_line(&format!("waiting for {}", for_what.join(", ")));
                    reported = for_what;
                }
                report.retry.unwrap_or(POLL_INTERVAL)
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
