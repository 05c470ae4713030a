//! What `windlass remove` says before and after a removal.

use std::collections::{BTreeMap, BTreeSet};

use kube::{Client, ResourceExt};
use windlass_api::member::MemberCluster;
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::text;
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_frontend::member_credentials::Credentials;
use windlass_frontend::{Failure, objects, suggest};
use windlass_objects::data::{DataRecord, MAX_LISTED};
use windlass_objects::deletion::may_hold_data_without_claims;
use windlass_objects::volumes::is_volume;
use windlass_plan::identifier::id_of;
use windlass_plan::planner::left_data::{Cleanup, LeftOnCluster};
use windlass_plan::planner::protection::is_protected;
use windlass_plan::removal::abandons;
use windlass_plan::selection::rules::ApiFilter;
use windlass_preview::forecast::deletions::eviction::DataRequest;
use windlass_preview::forecast::deletions::{Action, Deletion};
use windlass_preview::forecast::dependents::list_dependents;
use windlass_preview::plan::View;
use windlass_preview::plan::input::Input;
use windlass_preview::plan::text::warning_lines;
use windlass_views::groups::group;
use windlass_views::left_data;
use windlass_views::table::line;

use super::AppToRemove;

#[derive(Default)]
pub(super) struct RemovalPreview {
    pub text: String,
    pub deletes_data: bool,
    /// What is left afterwards, and what to do about it.
    pub aftermath: String,
}

type ObjectsByCluster = BTreeMap<String, BTreeSet<String>>;

impl RemovalPreview {
    pub(super) async fn read(
        hub: &Client,
        target: &AppToRemove,
        request: DataRequest,
    ) -> Result<Self, Failure> {
        let (name, key) = (&target.name, &target.key);
        let mut preview = match &target.placement {
            Some(placement) => Self::of_placement(hub, target, placement, request).await?,
            None if target.shares_placement() => Self {
                text: format!(
                    "{name} refers to placement {key}, which stays. Its next version drops the Addon's objects. Their \
                     data stays, unless that placement declares it disposable.\n"
                ),
                aftermath: format!(
                    "Its objects go with the rollout of {key}. To see that, and the data that is left: windlass status \
                     crp/{key}{}\n",
                    suggest::flags()
                ),
                deletes_data: false,
            },
            None => Self {
                text: format!("{name} has no placement, so no cluster changes.\n"),
                ..Self::default()
            },
        };
        let dependents = list_dependents(hub, key).await;
        let dependents = text::list(dependents.context("reading the apps that depend on it")?);
        if !dependents.is_empty() {
            preview.text += &format!("\nThese apps depend on it: {dependents}\n");
        }
        Ok(preview)
    }

    async fn of_placement(
        hub: &Client,
        target: &AppToRemove,
        placement: &Placement,
        request: DataRequest,
    ) -> Result<Self, Failure> {
        let key = &target.key;
        let view = plan_deletion(hub, target, request).await?;
        let summary = view.summary(true);
        let mut text = warning_lines(&summary.warnings) + &summary.text;
        if is_protected(placement) {
            text += "The app is protected, so all its objects keep running, without a placement.\n";
        } else if abandons(placement) {
            text += "Its deleteStrategy is Abandon, so all its objects keep running, without a placement.\n";
        } else if !view.deletions.is_empty() {
            text += "Objects that existed before the app stay. Only the clusters know which.\n";
        }
        let deletes_data = request.deletes_data_of(placement) && !abandons(placement);
        let deletes_earlier = deletes_data && request == DataRequest::Delete;
        let bindings = objects::owned_by::<Binding>(hub, key).await;
        let bindings = bindings.context("reading the bindings")?;
        let clusters = objects::visible_clusters(hub).await;
        let mut deleted = data_by_cluster(&view.deletions, Action::Delete);
        let mut left = expected_left(
            target,
            data_by_cluster(&view.deletions, Action::Keep),
            &clusters,
        );
        let mut earlier = left_data::reported(&clusters);
        earlier.retain(|it| it.data.placement_key() == *key);
        for one in earlier {
            // A removal reaches only the clusters that have a binding.
            if deletes_earlier
                && bindings
                    .iter()
                    .any(|it| it.spec.target_cluster == one.cluster)
            {
                let objects = left_data::objects(&one.data);
                deleted.entry(one.cluster).or_default().extend(objects);
            } else {
                left.push(one);
            }
        }
        text += &deleted_text(&deleted, &bindings);
        let mut aftermath = left_data::section(&left, suggest::flags());
        if let Some(condition) = left_data::condition(placement).filter(|_| clusters.is_empty()) {
            let fate = if deletes_earlier {
                "is deleted where the app runs now"
            } else {
                "stays"
            };
            let note = format!(
                "What it has left earlier {fate}. Its status says: {}\n",
                line(&condition.message)
            );
            text += &note;
            aftermath += &note;
        }
        Ok(Self {
            text,
            deletes_data,
            aftermath,
        })
    }
}

/// As `plan --delete`, with the annotation that the deletion will have.
async fn plan_deletion(
    hub: &Client,
    target: &AppToRemove,
    request: DataRequest,
) -> Result<View, Failure> {
    let key = &target.key;
    let namespace = Some(&*key.namespace).filter(|it| !it.is_empty());
    let input = Input::deletion(Vec::new(), Some(&key.name), namespace, "")?;
    let named = target
        .placement
        .as_ref()
        .filter(|_| request == DataRequest::Delete);
    let uid = named.and_then(ResourceExt::uid).unwrap_or_default();
    let set = [format!(
        "metadata.annotations[{:?}]={uid:?}",
        keys::DELETE_DATA
    )];
    View::read(
        hub,
        input,
        &set,
        ApiFilter::default(),
        Credentials::default(),
    )
    .await
}

/// The data itself, without the objects that own or contain it.
fn data_by_cluster(all: &[Deletion], action: Action) -> ObjectsByCluster {
    let mut found = ObjectsByCluster::new();
    for one in all
        .iter()
        .filter(|it| it.effect.holds_data && it.effect.action == action)
    {
        let id = id_of(&one.id);
        if is_volume(&id) || may_hold_data_without_claims(&id) {
            for cluster in &one.clusters {
                found
                    .entry(cluster.clone())
                    .or_default()
                    .insert(id.to_string());
            }
        }
    }
    found
}

/// Names every object and every cluster. Clusters with the same objects share a list.
fn deleted_text(deleted: &ObjectsByCluster, bindings: &[Binding]) -> String {
    let mut text = String::new();
    for one in group(deleted) {
        text += &format!(
            "\nData that is deleted on {}, for good:\n",
            text::list(&one.clusters)
        );
        text.extend(one.news.iter().map(|it| format!("  {}\n", line(it))));
    }
    let is_cut = |it: &Binding| DataRecord::of(it).claims.len() >= MAX_LISTED;
    if !deleted.is_empty() && bindings.iter().any(is_cut) {
        text += &format!(
            "A cluster reports at most {MAX_LISTED} claims. The others are deleted, too.\n"
        );
    }
    text
}

fn expected_left(
    target: &AppToRemove,
    left: ObjectsByCluster,
    clusters: &[MemberCluster],
) -> Vec<LeftOnCluster> {
    let rows = left.into_iter().filter_map(|(name, objects)| {
        let cluster = clusters.iter().find(|it| it.name_any() == name);
        let cleanup = cluster.map_or(Cleanup::ThroughApp, Cleanup::on);
        LeftOnCluster::expected(&target.key, &name, objects, cleanup)
    });
    rows.collect()
}
