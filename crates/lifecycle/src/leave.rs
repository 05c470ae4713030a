//! Removes a cluster from the fleet. The hub does the work; this module asks for it and reports the progress.

mod purge;

use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::ServiceAccount;
use kube::{Api, ResourceExt};
use parking_lot::Mutex;
use windlass_api::ObjectKey;
use windlass_api::decisions::Pause;
use windlass_api::member::{Leaving, MemberCluster};
use windlass_api::names::AGENTS_NAMESPACE;
use windlass_api::registry::condition_types::{CLAIMED, RELEASED};
use windlass_api::registry::{condition_types, keys};
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::{Cache, Change, Writer, clock};
use windlass_frontend::kubernetes::{ApiErrorContext, connect, update, wait};
use windlass_frontend::stdio::print_line;
use windlass_frontend::{Failure, api_failure, lease, suggest};
use windlass_hub::members::claims::is_the_hub;
use windlass_hub::members::pull::account;
use windlass_plan::works::agent::DeliveryKind;
use windlass_preview::forecast::deletions::eviction::DataRequest;

use crate::fleet;
use crate::fleet::cleanup::cleanup_commands;
use crate::join::pull::installed;

/// How often to check for new messages from the hub.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// How a cluster leaves.
#[allow(clippy::struct_excessive_bools, reason = "they are flags")]
pub struct LeaveOptions {
    pub name: String,
    /// Also delete what the hub created on the cluster.
    pub purge: bool,
    pub data: DataRequest,
    /// A request to delete data needs a confirmation.
    pub asks: bool,
    /// Don't wait for a cluster that can't be reached.
    pub force: bool,
    pub ignore_not_found: bool,
    pub timeout: Duration,
}

/// Removes the cluster. With the kubeconfig of the `member`, it also uninstalls the agent.
pub async fn run(options: LeaveOptions, hub: Files, member: Option<Files>) -> Result<(), Failure> {
    // Report a mistyped name before anything changes.
    member.as_ref().map(Files::read).transpose()?;
    let hub = connect::hub(hub, "windlass-leave").await?;
    let mut named = None;
    if options.purge
        && let Some(cluster) = fleet::get_cluster(&hub, &options.name).await?
    {
        Box::pin(purge::announce(hub.client(), &cluster, &options)).await?;
        named = cluster
            .uid()
            .filter(|_| options.data == DataRequest::Delete);
    }
    // Such an agent gets no order, so it would neither release nor remove anything.
    let obstacle =
        |cluster: &MemberCluster| cluster.other_agent_protocol().filter(|_| !options.force);
    let marks = |cluster: &mut MemberCluster| {
        if obstacle(cluster).is_some() {
            return false;
        }
        let purge = options.purge && update::annotate(cluster, keys::PURGE, "true");
        let force = options.force && update::annotate(cluster, keys::FORCE_LEAVE, "true");
        // Without the flag, the request of an interrupted command must not count.
        let data = update::set_annotation(cluster, keys::DELETE_DATA, named.as_deref());
        purge || force || data
    };
    let Some(cluster) = fleet::edit_cluster(&hub, &options.name, marks).await? else {
        let absent = format!("{} is not in the fleet", options.name);
        if !options.ignore_not_found {
            return Err(absent.into());
        }
        print_line(&absent);
        return remove_agent(&hub, &options.name, member.as_ref(), false).await;
    };
    if let Some(protocol) = obstacle(&cluster) {
        let why = Pause::for_protocol(&cluster, protocol).explain(&options.name);
        return Err(format!("{why}; to leave its objects behind as they are, add --force").into());
    }
    let has_agent = has_windlass_agent(&hub, &cluster).await;
    let watch = begin(&hub, &cluster).await?;
    let gone = watch.wait_until_gone(&options);
    let clean = lease::warn_during(hub.client(), gone).await?;
    let found = watch.final_report();
    let reported = match has_agent && !found.is_the_hub {
        true => {
            print_line(&agent_summary(&options.name, options.purge, clean));
            Ok(())
        }
        false => report_outcome(&options, found, clean),
    };
    remove_agent(&hub, &options.name, member.as_ref(), has_agent).await?;
    reported
}

/// Deletes the MemberCluster. If that fails, no request to delete data remains for a later deletion.
async fn begin(hub: &Writer, cluster: &MemberCluster) -> Result<LeaveWatch, Failure> {
    let begun = async {
        let watch = LeaveWatch::start(hub, cluster).await?;
        hub.delete(cluster)
            .await
            .context("deleting the MemberCluster")?;
        Ok(watch)
    };
    let begun = begun.await;
    if begun.is_err() {
        let take_back =
            |it: &mut MemberCluster| update::set_annotation(it, keys::DELETE_DATA, None);
        drop(fleet::edit_cluster(hub, &cluster.name_any(), take_back).await);
    }
    begun
}

/// Whether the Windlass agent delivers to a cluster, or was installed to do so.
async fn has_windlass_agent(hub: &Writer, cluster: &MemberCluster) -> bool {
    match DeliveryKind::reported_by(cluster) {
        Some(kind) => kind == DeliveryKind::WindlassAgent,
        None => {
            let found = agent_account(hub, &cluster.name_any()).await;
            found.is_some_and(|it| account::is_made_by_join(&it))
        }
    }
}

/// The account with the name that `join` uses for an agent, if the user may read it.
async fn agent_account(hub: &Writer, name: &str) -> Option<ServiceAccount> {
    hub.get(Some(AGENTS_NAMESPACE), name).await.ok()?
}

/// After a cluster has left: deletes its agent's account if the hub could not, and uninstalls the agent or says how.
async fn remove_agent(
    hub: &Writer,
    name: &str,
    member: Option<&Files>,
    has_agent: bool,
) -> Result<(), Failure> {
    let flags = suggest::flags();
    // The cluster may be joining again.
    if fleet::get_cluster(hub, name)
        .await
        .is_ok_and(|it| it.is_some())
    {
        return Ok(());
    }
    match agent_account(hub, name).await {
        Some(left) if account::is_made_by_join(&left) => {
            let doing = format!("revoking the agent's ServiceAccount {AGENTS_NAMESPACE}/{name}");
            hub.delete(&left).await.context(&doing)?;
        }
        Some(_) if has_agent => print_line(&format!(
            "warning: Windlass did not create the agent's account, so its tokens stay valid; to revoke them: kubectl \
             delete serviceaccount {name} -n {AGENTS_NAMESPACE}{flags}"
        )),
        _ => {}
    }
    match member {
        Some(member) if installed::uninstall_if_ours(hub, member, name).await? => {}
        Some(member) if has_agent => print_line(&format!(
            "warning: {member} leads to a cluster without this hub's agent for {name}, so nothing was uninstalled; if the \
             agent is still on {name}, run there:\n{}",
            installed::uninstall_commands()
        )),
        None if has_agent => print_line(&format!(
            "Its agent is still installed. To uninstall it: windlass leave {name} --ignore-not-found --member-context \
             CONTEXT{flags}\nOr run on {name}:\n{}",
            installed::uninstall_commands()
        )),
        _ => {}
    }
    Ok(())
}

fn agent_summary(name: &str, purge: bool, clean: bool) -> String {
    if clean {
        return format!(
            "{name} has left; {}\nIts agent no longer has rights on the hub",
            placed_objects_message(purge)
        );
    }
    format!(
        "{name} has left, but the placed objects are left behind, and its agent keeps repairing them until you \
         uninstall it. If the cluster comes back, you can join it again. If you don't, uninstall the agent, and then \
         release the objects on {name} with:\n  kubectl delete appliedworks --all --cascade=orphan"
    )
}

/// Prints what has happened to a cluster without the Windlass agent. Fails if its objects are not as expected.
fn report_outcome(options: &LeaveOptions, found: FinalReport, clean: bool) -> Result<(), Failure> {
    if found.is_the_hub {
        print_line(&format!(
            "{} has left; it is the hub's own cluster, so no placed object was changed or deleted. AppliedWorks may \
             still own the objects that the hub places, and would delete them if they were deleted. To release the \
             objects:\n  kubectl delete appliedworks --all --cascade=orphan{}",
            options.name,
            suggest::flags()
        ));
        return Ok(());
    }
    if found.is_elsewhere {
        print_line(&format!(
            "{} has left this hub; another hub manages it, and nothing was changed there",
            options.name
        ));
        return Ok(());
    }
    if let Some((false, message)) = found.kept {
        let name = &options.name;
        return Err(format!(
            "{name} has left, but some objects there are not as expected: {message}"
        )
        .into());
    }
    print_line(&summary(&options.name, options.purge, clean));
    if let Some((_, message)) = found.kept {
        print_line(&format!("Checked on the cluster: {message}"));
    }
    Ok(())
}

/// The hub's last report about the cluster before it left.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct FinalReport {
    /// Another hub manages the cluster.
    is_elsewhere: bool,
    /// Whether the leaving cluster is the hub cluster itself.
    is_the_hub: bool,
    /// Whether the placed objects are as expected, and the hub's message about them.
    kept: Option<(bool, String)>,
}

impl FinalReport {
    fn of(cluster: &MemberCluster) -> Self {
        let find = |type_| fleet::condition(cluster, type_);
        let kept =
            find(RELEASED).map(|reported| (reported.status == "True", reported.message.clone()));
        Self {
            is_elsewhere: find(CLAIMED).is_some_and(|reported| reported.status == "False"),
            is_the_hub: is_the_hub(cluster),
            kept,
        }
    }
}

/// Collects the hub's messages about a leaving cluster. Polling would miss the last one, because the hub deletes
/// the MemberCluster right after it.
struct LeaveWatch {
    cache: Cache<MemberCluster>,
    key: ObjectKey,
    uid: Option<String>,
    messages: Arc<Mutex<Vec<(Leaving, String)>>>,
    found: Arc<Mutex<FinalReport>>,
}

impl LeaveWatch {
    /// Starts the watch. It records every message from now on.
    async fn start(hub: &Writer, cluster: &MemberCluster) -> Result<Self, Failure> {
        let messages = Arc::<Mutex<Vec<(Leaving, String)>>>::default();
        let found = Arc::<Mutex<FinalReport>>::default();
        let (recorded, seen, uid) = (Arc::clone(&messages), Arc::clone(&found), cluster.uid());
        let on_change = move |change: &Change<MemberCluster>| {
            let live = change.new.as_deref().filter(|live| live.uid() == uid);
            if let Some(live) = live {
                *seen.lock() = FinalReport::of(live);
            }
            let mut messages = recorded.lock();
            if let Some(status) = live.and_then(leave_status)
                && messages.last() != Some(&status)
            {
                messages.push(status);
            }
        };
        let name = cluster.name_any();
        let api = Api::all(hub.client().clone());
        let watch = Self {
            cache: wait::watch_one("leave", api, &name, on_change),
            key: ObjectKey::cluster(name),
            uid: cluster.uid(),
            messages,
            found,
        };
        let until = clock::monotonic() + wait::SYNC_TIMEOUT;
        wait::for_cache_sync(&watch.cache, "watching the MemberCluster", until, None).await?;
        Ok(watch)
    }

    /// Prints the hub's messages until this cluster is gone. A later cluster of the same name does not count.
    /// Returns whether nothing was left behind.
    async fn wait_until_gone(&self, options: &LeaveOptions) -> Result<bool, Failure> {
        let until = clock::monotonic() + options.timeout;
        let (mut printed, mut is_abandoned) = (0, false);
        let left = wait::poll(until, POLL_INTERVAL, async || {
            // Check for the deletion first, so that the messages read below include the last one.
            let gone = self.is_gone();
            let messages = self.messages.lock().clone();
            for (how, message) in &messages[printed..] {
                // Print only one line about an abandoned cluster.
                if *how == Leaving::Left || !is_abandoned {
                    print_line(message);
                }
                is_abandoned |= *how == Leaving::LeftBehind;
            }
            printed = messages.len();
            if gone {
                return Ok(Some(messages.iter().all(|(how, _)| *how == Leaving::Left)));
            }
            // Ignore a short outage of the API server: the deletion continues without this command.
            match self.cache.failure().filter(|error| !error.is_outage()) {
                Some(error) => Err(api_failure("watching the MemberCluster", &error)),
                None => Ok(None),
            }
        });
        left.await?.ok_or_else(|| {
            let messages = self.messages.lock();
            let last = messages.last().map(|(_, message)| message.as_str());
            timeout_message(&options.name, options.timeout, options.data, last).into()
        })
    }

    fn final_report(&self) -> FinalReport {
        self.found.lock().clone()
    }

    fn is_gone(&self) -> bool {
        let is_match = |live: Arc<MemberCluster>| live.uid() == self.uid;
        self.cache.is_synced() && !self.cache.get(&self.key).is_some_and(is_match)
    }
}

/// The state and message of a leaving cluster; none until the hub reports them.
fn leave_status(cluster: &MemberCluster) -> Option<(Leaving, String)> {
    let joined = fleet::condition(cluster, condition_types::JOINED)?;
    let how = Leaving::of(&joined.reason).filter(|_| joined.status == "False")?;
    Some((how, joined.message.clone()))
}

fn summary(name: &str, purge: bool, clean: bool) -> String {
    if !clean {
        return format!(
            "{name} has left, but the placed objects are left behind. If the cluster comes back, you can join it \
             again. If you don't, and no other hub manages it, clean up on {name} with:\n{}",
            cleanup_commands()
        );
    }
    format!(
        "{name} has left; {}\nThe hub no longer has rights there",
        placed_objects_message(purge)
    )
}

fn placed_objects_message(purge: bool) -> &'static str {
    match purge {
        true => {
            "except for data that stays, every object that the hub created there was deleted; objects that it took over stay, without an owner"
        }
        false => "every placed object keeps running, without an owner",
    }
}

fn timeout_message(name: &str, timeout: Duration, data: DataRequest, last: Option<&str>) -> String {
    let why = last.unwrap_or("the hub has not started on it yet; is the hub running?");
    let flags = suggest::flags();
    // Without the flag, the next command would take the request back.
    let again = match data {
        DataRequest::Keep => "",
        DataRequest::Delete => " --purge --delete-data",
    };
    format!(
        "{name} has not left within {} s: {why}\nThe hub keeps trying; to check again: windlass leave {name} \
         --ignore-not-found{again}{flags}\n\
         If the cluster will not come back: windlass leave {name} --force{flags}",
        timeout.as_secs()
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn cluster(type_: &str, status: &str, reason: &str) -> MemberCluster {
        let condition = json!({ "type": type_, "status": status, "reason": reason, "message": "m",
                                "lastTransitionTime": "2026-01-01T00:00:00Z" });
        serde_json::from_value(json!({
            "metadata": { "name": "a" }, "spec": { "identity": { "kind": "User", "name": "u" } },
            "status": { "conditions": [condition] },
        }))
        .unwrap()
    }

    #[test]
    fn leave_status_ignores_unrelated_conditions() {
        for (reason, how) in [
            ("MemberClusterLeft", Leaving::Left),
            ("MemberClusterLeftBehind", Leaving::LeftBehind),
        ] {
            let recorded = leave_status(&cluster("Joined", "False", reason));
            assert_eq!(recorded, Some((how, "m".to_owned())), "{reason}");
        }
        for (type_, status, reason) in [
            ("Joined", "True", "MemberClusterJoined"),
            ("Joined", "False", "Other"),
            ("Healthy", "False", "MemberClusterLeft"),
        ] {
            assert_eq!(
                leave_status(&cluster(type_, status, reason)),
                None,
                "{type_} {status} {reason}"
            );
        }
        assert_eq!(leave_status(&MemberCluster::default()), None);
    }

    #[test]
    fn final_report_reads_claimed_and_released_conditions() {
        assert_eq!(
            FinalReport::of(&MemberCluster::default()),
            FinalReport::default()
        );
        assert!(FinalReport::of(&cluster("Claimed", "False", "R")).is_elsewhere);
        assert!(!FinalReport::of(&cluster("Claimed", "True", "R")).is_elsewhere);
        for (status, kept) in [("True", true), ("False", false)] {
            let found = FinalReport::of(&cluster("Released", status, "R"));
            assert_eq!(found.kept, Some((kept, "m".to_owned())));
        }
    }

    #[test]
    fn leave_summary_describes_purge_leftovers_and_timeout() {
        let text = summary("a", false, true);
        assert!(
            text.contains("keeps running") && text.contains("no longer has rights"),
            "{text}"
        );
        assert!(summary("a", true, true).contains("was deleted; objects that it took over stay"));
        for purge in [false, true] {
            let text = summary("a", purge, false);
            assert!(
                text.contains("left behind") && text.contains("kubectl delete"),
                "{text}"
            );
            assert!(
                !text.contains("was deleted") && !text.contains("no longer has rights"),
                "{text}"
            );
        }
        let text = timeout_message("a", Duration::from_secs(5), DataRequest::Keep, None);
        assert!(
            text.contains("within 5 s: the hub has not started on it") && text.contains("--force"),
            "{text}"
        );
    }
}
