//! `windlass remove APP --cluster NAME`: takes an app off a cluster whose labels no longer match.
//!
//! The request is an annotation of the placement, because a team may write that. Evictions exist only for
//! cluster-scoped placements.

use std::sync::Arc;
use std::time::Duration;

use kube::{Client, ResourceExt};
use windlass_api::member::MemberCluster;
use windlass_api::placement::PlacementType;
use windlass_api::registry::{condition_types, keys};
use windlass_api::scoped::{Binding, Placement};
use windlass_api::{ObjectKey, text};
use windlass_cluster::retry::ConflictRetry;
use windlass_cluster::{ApiError, Writer, clock};
use windlass_frontend::kubernetes::{ApiErrorContext, update, wait};
use windlass_frontend::runs::refused;
use windlass_frontend::stdio::{self, print_line};
use windlass_frontend::{Failure, lease, objects, suggest};
use windlass_objects::deletion::Protection;
use windlass_plan::mismatch::{self, requested_removals};
use windlass_plan::planner::protection::level;
use windlass_plan::planner::waiting::waiting;
use windlass_plan::removal::is_selected;
use windlass_preview::forecast::deletions::eviction::{DataRequest, JointEviction, PlacedObjects};
use windlass_status::conditions::is_true;
use windlass_status::defaults::placement_type;
use windlass_views::table::line;

use super::UNCHANGED;
use super::wait::POLL_INTERVAL;

/// How many objects or clusters a message names.
const NAMED: usize = 10;

/// An app on one cluster.
struct AppOnCluster<'a> {
    placement: Placement,
    key: ObjectKey,
    cluster: &'a str,
    binding: Binding,
    /// None if the user may not read the clusters.
    member: Option<MemberCluster>,
}

impl<'a> AppOnCluster<'a> {
    /// Fails if the app is not on the cluster, or would stay there.
    async fn read(hub: &Client, placement: Placement, cluster: &'a str) -> Result<Self, Failure> {
        let key = ObjectKey::of(&placement);
        let all = objects::owned_by::<Binding>(hub, &key).await;
        let all = all.map_err(|it| refused("reading the bindings", &it, &key.namespace))?;
        let own = all.iter().filter(|it| it.spec.target_cluster == cluster);
        let Some(binding) = own.min_by_key(|it| it.metadata.deletion_timestamp.is_some()) else {
            let others = match text::some_of(all.iter().map(|it| &it.spec.target_cluster), NAMED) {
                _ if all.is_empty() => "no cluster".to_owned(),
                names => names,
            };
            let why = format!("{key} is not on cluster {cluster}; it is on {others}");
            return Err(format!("{UNCHANGED}: {why}").into());
        };
        let mut members = objects::visible_clusters(hub).await.into_iter();
        let target = Self {
            member: members.find(|it| it.name_any() == cluster),
            binding: binding.clone(),
            placement,
            key,
            cluster,
        };
        match target.refusal() {
            Some(why) => Err(format!("{UNCHANGED}: {why}").into()),
            None => Ok(target),
        }
    }

    fn refusal(&self) -> Option<String> {
        let (key, placement) = (&self.key, &self.placement);
        // Without the clusters, only the hub can tell which of them the condition is about.
        let may_mismatch = match &self.member {
            Some(member) => mismatch::of_placement(placement, member).is_some(),
            None => is_true(placement.conditions(), condition_types::LABELS_MISMATCHED),
        };
        if is_selected(&self.binding) && !may_mismatch {
            return Some(self.still_matches());
        }
        let has_objects = !self.binding.spec.resource_snapshot_name.is_empty();
        (has_objects && level(placement) == Protection::All).then(|| {
            let annotation = keys::DELETION_PROTECTION;
            format!("{key} is protected; first remove its annotation {annotation}")
        })
    }

    fn still_matches(&self) -> String {
        let (key, cluster) = (&self.key, self.cluster);
        let instead = match placement_type(self.placement.spec.policy.as_ref()) {
            PlacementType::PickFixed => "take its name out of --cluster-names or spec.policy",
            _ => {
                "exclude it with --clusters or in spec.policy, or change its labels and run this command again"
            }
        };
        format!(
            "cluster {cluster} matches the policy of {key}, so the hub could choose it again; {instead}"
        )
    }

    async fn preview(&self, hub: &Client) -> Result<ClusterRemovalPreview, Failure> {
        let (key, cluster) = (&self.key, self.cluster);
        let mut member = self.member.clone().unwrap_or_default();
        member.metadata.name = Some(cluster.to_owned());
        let (live, keep) = (Some(&self.placement), DataRequest::Keep);
        let placed = PlacedObjects::read(hub, &member, key.clone(), &self.binding, live, keep);
        let placed = placed.await.context("reading the app's version")?;
        let removal = JointEviction {
            leaving: vec![&placed],
            staying: Vec::new(),
        };
        let data = removal.data_effect(&placed);
        let stays = &data.left | &data.running;
        let mut going = Vec::from_iter(placed.ids().map(ToString::to_string));
        going.retain(|it| !stays.contains(it));
        let mut text = match going.is_empty() {
            true => format!("{key} leaves {cluster}, and no object is deleted there.\n"),
            false => format!(
                "{key} leaves {cluster}. These are deleted there, unless they are kept, shared or older than the \
                 app: {}\n",
                line(&text::some_of(&going, NAMED))
            ),
        };
        for (fate, all) in [("is deleted for good", &data.deleted), ("stays", &stays)] {
            if !all.is_empty() {
                text += &format!("Data that {fate}: {}\n", line(&text::list(all)));
            }
        }
        if self.placement.uses_runs() {
            text += "If it is the only cluster of its stage, update runs go on without that stage, also one that waits \
                     now.\n";
        }
        Ok(ClusterRemovalPreview {
            text,
            deletes_data: placed.deletes_data,
            leaves_data: !stays.is_empty(),
        })
    }

    /// Adds the cluster to the placement's request.
    async fn request(&self, hub: &Writer) -> Result<(), Failure> {
        let write = async {
            let mut retry = ConflictRetry::with_jitter();
            loop {
                let live = objects::placement(hub.client(), &self.key).await?;
                let Some(mut live) = live.filter(|it| it.uid() == self.placement.uid()) else {
                    let why = "it was deleted or replaced meanwhile";
                    return Err(ApiError::NotFound(why.to_owned()));
                };
                let mut named = requested_removals(&live);
                named.insert(self.cluster);
                let value = Vec::from_iter(named).join(",");
                update::annotate(&mut live, keys::REMOVE_FROM, &value);
                match hub.replace(&live).await {
                    Ok(_) => return Ok(()),
                    Err(error) => retry.retry_if_conflict(error).await?,
                }
            }
        };
        let failed = |it| refused("updating the placement", &it, &self.key.namespace);
        write.await.map_err(failed)
    }

    async fn until_gone(&self, hub: &Client, timeout: Duration) -> Result<(), Failure> {
        let (key, cluster) = (&self.key, self.cluster);
        let mut reported = String::new();
        let gone = wait::poll(clock::monotonic() + timeout, POLL_INTERVAL, async || {
            let progress = match self.read_progress(hub).await {
                Err(error) if error.is_outage() => return Ok(None),
                read => read.context(&format!("following the removal of {key}"))?,
            };
            match progress {
                RemovalProgress::Done => return Ok(Some(())),
                RemovalProgress::Declined => {
                    return Err(format!("{key} stays: {}", self.still_matches()).into());
                }
                RemovalProgress::Waits(news) if news != reported => {
                    print_line(&news);
                    reported = news;
                }
                RemovalProgress::Waits(_) => {}
            }
            Ok(None)
        });
        if lease::warn_during(hub, gone).await?.is_some() {
            return Ok(());
        }
        Err(format!(
            "{key} was not removed from {cluster} within {} s, and the hub keeps trying. {reported}. To see more: \
             windlass status {key}{}",
            timeout.as_secs(),
            suggest::flags()
        )
        .into())
    }

    /// The hub ends a request after it has deleted the binding, so the placement is read first.
    async fn read_progress(&self, hub: &Client) -> Result<RemovalProgress, ApiError> {
        let live = objects::placement(hub, &self.key).await?;
        let is_requested = live.is_some_and(|it| requested_removals(&it).contains(self.cluster));
        let mut all = objects::owned_by::<Binding>(hub, &self.key).await?;
        all.retain(|it| it.uid() == self.binding.uid());
        Ok(match all.pop() {
            None => RemovalProgress::Done,
            Some(it) if it.metadata.deletion_timestamp.is_some() => {
                RemovalProgress::Waits(line(&waiting(&self.placement, &[Arc::new(it)]).message))
            }
            Some(it) if !is_selected(&it) => {
                RemovalProgress::Waits("Waiting until other clusters have its replicas".to_owned())
            }
            Some(_) if is_requested => {
                RemovalProgress::Waits("Waiting for the hub to begin".to_owned())
            }
            Some(_) => RemovalProgress::Declined,
        })
    }
}

struct ClusterRemovalPreview {
    text: String,
    deletes_data: bool,
    leaves_data: bool,
}

enum RemovalProgress {
    Waits(String),
    /// The hub has ended the request, and keeps the app on the cluster.
    Declined,
    Done,
}

pub(super) async fn run(
    hub: &Writer,
    placement: Placement,
    cluster: &str,
    args: &super::RemoveArgs,
) -> Result<(), Failure> {
    let target = AppOnCluster::read(hub.client(), placement, cluster).await?;
    let (key, preview) = (&target.key, target.preview(hub.client()).await?);
    stdio::print(&preview.text)?;
    if !args.yes {
        let data = match preview.deletes_data {
            true => ", and deletes its data there",
            false => "",
        };
        let warning = format!("this removes {key} from cluster {cluster}{data}");
        stdio::require_consent(&warning, UNCHANGED).await?;
    }
    target.request(hub).await?;
    target.until_gone(hub.client(), args.timeout).await?;
    print_line(&format!("{key} was removed from {cluster}"));
    if preview.leaves_data {
        print_line(&format!(
            "To see the data that stays, and how to delete it: windlass status {key}{}",
            suggest::flags()
        ));
    }
    Ok(())
}
