//! Finds AppliedWorks that have no binding on the hub.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube::{Api, Client, ResourceExt};
use serde::Serialize;
use tokio::sync::Semaphore;
use windlass_api::ObjectKey;
use windlass_api::member::MemberCluster;
use windlass_api::names::{main_work, member_namespace};
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Placement, Scope};
use windlass_api::work::{AppliedResourceMeta, AppliedWork};
use windlass_cluster::cache::once;
use windlass_cluster::{Unreadable, Writer, clock};
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_frontend::member_clusters::{Members, Use, unanswered};
use windlass_frontend::{Failure, objects};
use windlass_member::claim;
use windlass_objects::revision::text_of;
use windlass_plan::works::agent::DeliveryKind;
use windlass_plan::works::names::placements_of;

use super::FIELD_MANAGER;
use super::ownership::{self, ownership_lock_conflict};
use crate::fleet::hub_uid;
use crate::join::pull::installed::AgentOwner;
use crate::restore;

/// How many clusters to query concurrently.
const CONCURRENCY: usize = 16;

/// An AppliedWork that belongs to no placement on the hub.
#[derive(Clone, Debug)]
pub struct Orphan {
    pub cluster: String,
    /// Name of the AppliedWork.
    pub name: String,
    /// The placement that created it, if known.
    pub placement: Option<ObjectKey>,
    pub work: AppliedWork,
}

impl Orphan {
    /// The placement that has left the objects, if this is a list of left objects. Such an orphan has no
    /// [`Self::placement`], because the bindings and Works of that name are not its own, and may be in use.
    pub fn left_by(&self) -> Option<ObjectKey> {
        let text = self.work.annotations().get(keys::LEFT_BY)?;
        let (namespace, name) = text.split_once('/').unwrap_or(("", text));
        Some(ObjectKey::namespaced(namespace, name))
    }

    pub fn entries(&self) -> &[AppliedResourceMeta] {
        restore::applied_resources(&self.work)
    }

    /// The AppliedWork's record of the placement version that it holds.
    pub(crate) fn version_record(&self) -> &str {
        text_of(&self.work).unwrap_or_default()
    }
}

/// A cluster that could not be checked.
#[derive(Clone, Debug, Serialize)]
pub struct UncheckedCluster {
    pub cluster: String,
    pub error: String,
}

/// A binding whose placement does not exist and has no objects on the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StaleBinding {
    /// The binding's kind, in the form that `kubectl` accepts.
    pub kind: String,
    pub binding: ObjectKey,
    pub cluster: String,
    pub placement: ObjectKey,
}

/// The result of a search for orphans.
#[derive(Default)]
pub struct OrphanSearch {
    pub orphans: Vec<Orphan>,
    pub idle: Vec<StaleBinding>,
    pub unasked: Vec<UncheckedCluster>,
    /// Clusters with the Windlass agent that were not checked, because the user has given no credentials for them.
    pub without_credentials: Vec<String>,
    /// Bindings and AppliedWorks that can't be read. Objects that they may own don't count as orphans.
    pub unreadable: Vec<String>,
}

/// KubeFleet's agent deletes orphans itself.
fn may_have_orphans(cluster: &MemberCluster) -> bool {
    DeliveryKind::of(cluster) != DeliveryKind::KubeFleetAgent
}

/// Finds the orphans on all clusters, or on one.
pub async fn find(
    hub: &Writer,
    members: Arc<Members>,
    only: Option<&str>,
) -> Result<OrphanSearch, Failure> {
    if let Some(name) = only
        && !may_have_orphans(members.require(name)?)
    {
        return Err(format!(
            "can't list the orphans of cluster {name}: it has KubeFleet's agent, which reports none. Look on the \
             cluster: kubectl get appliedworks"
        )
        .into());
    }
    let uid = hub_uid(hub).await?;
    let (bound, lost, unreadable) = list_bound_placements(hub.client(), &members).await?;
    let bound = Arc::new(bound);
    let permits = Arc::new(Semaphore::new(CONCURRENCY));
    let (lacking, asked): (Vec<_>, Vec<_>) = members
        .clusters
        .iter()
        .filter(|it| may_have_orphans(it) && only.is_none_or(|name| it.name_any() == name))
        .partition(|cluster| members.lacks_credentials(&cluster.name_any()));
    let tasks: Vec<_> = asked
        .into_iter()
        .map(|cluster| {
            let (members, cluster) = (Arc::clone(&members), Arc::clone(cluster));
            let (permits, bound, uid) = (Arc::clone(&permits), Arc::clone(&bound), uid.clone());
            let name = cluster.name_any();
            let task = clock::spawn("orphans", async move {
                // The semaphore is never closed.
                let _permit = permits.acquire().await;
                find_on_cluster(&members, &cluster, &bound, &uid).await
            });
            (name, task)
        })
        .collect();
    let mut all = OrphanSearch::default();
    all.without_credentials
        .extend(lacking.iter().map(|cluster| cluster.name_any()));
    all.unreadable
        .extend(unreadable.iter().map(ToString::to_string));
    let clusters = members.unreadable.iter().filter(|_| only.is_none());
    all.unasked.extend(clusters.map(|cluster| UncheckedCluster {
        cluster: cluster.key.name.clone(),
        error: cluster.to_string(),
    }));
    for (cluster, task) in tasks {
        match task.await.unwrap_or_else(|error| Err(error.to_string())) {
            Ok((found, unreadable)) => {
                let of_cluster = lost
                    .iter()
                    .filter(|lost| lost.cluster == cluster && unreadable.is_empty());
                all.unreadable.extend(
                    unreadable
                        .iter()
                        .map(|work| format!("cluster {cluster}: {work}")),
                );
                all.idle
                    .extend(bindings_without_orphans(of_cluster, &found));
                all.orphans.extend(found);
            }
            Err(error) => all.unasked.push(UncheckedCluster { cluster, error }),
        }
    }
    if !all.orphans.is_empty() || !all.idle.is_empty() {
        // Read the bindings again, because some orphans may belong to placements that were created meanwhile.
        let (bound, lost, _) = self::list_bound_placements(hub.client(), &members).await?;
        all.orphans.retain(|orphan| {
            let of_cluster = bound.get(&orphan.cluster);
            !of_cluster.is_some_and(|bound| is_bound(&orphan.work, bound))
        });
        all.idle.retain(|idle| lost.contains(idle));
    }
    Ok(all)
}

/// Keeps the bindings in `lost` whose placement has no orphan on the cluster.
fn bindings_without_orphans<'a>(
    lost: impl Iterator<Item = &'a StaleBinding>,
    orphans: &[Orphan],
) -> Vec<StaleBinding> {
    let has_nothing = |lost: &&StaleBinding| {
        let mut all = orphans.iter();
        !all.any(|orphan| candidate_placements(&orphan.work).contains(&lost.placement))
    };
    lost.filter(has_nothing).cloned().collect()
}

/// For each cluster, the existing placements that are bound to it.
type PlacementsByCluster = BTreeMap<String, Vec<ObjectKey>>;

/// Lists the placements bound to each cluster, the bindings without a placement, and the unreadable bindings.
async fn list_bound_placements(
    hub: &Client,
    members: &Members,
) -> Result<(PlacementsByCluster, Vec<StaleBinding>, Vec<Unreadable>), Failure> {
    let (mut bound, mut lost, mut unreadable) =
        (PlacementsByCluster::new(), Vec::new(), Vec::new());
    for scope in Scope::BOTH {
        let api: Api<Binding> = Api::all_with(hub.clone(), &scope);
        let all = once::list(&api, None).await;
        let all = all.context("reading the bindings")?;
        // Read the placements after the bindings, because a placement is created before its bindings.
        let placements: Api<Placement> = Api::all_with(hub.clone(), &scope);
        let placements = objects::list_metadata(&placements).await;
        let placements = placements.context("reading the placements")?;
        let known: BTreeSet<ObjectKey> = placements.iter().map(ObjectKey::of).collect();
        unreadable.extend(all.unreadable);
        for binding in all.objects {
            let Some(placement) = windlass_plan::owner::placement_of(&binding) else {
                continue;
            };
            if known.contains(&placement) {
                let of_cluster = bound.entry(binding.spec.target_cluster).or_default();
                of_cluster.push(placement);
            } else {
                lost.push(StaleBinding {
                    kind: binding.kind_text().to_lowercase(),
                    binding: ObjectKey::of(&binding),
                    cluster: binding.spec.target_cluster,
                    placement,
                });
            }
        }
    }
    // An unreadable binding may target any cluster.
    for placement in unreadable
        .iter()
        .filter_map(ownership::placement_of_unreadable)
    {
        for cluster in &members.clusters {
            bound
                .entry(cluster.name_any())
                .or_default()
                .push(placement.clone());
        }
    }
    Ok((bound, lost, unreadable))
}

async fn find_on_cluster(
    members: &Members,
    cluster: &MemberCluster,
    bound: &PlacementsByCluster,
    hub: &str,
) -> Result<(Vec<Orphan>, Vec<Unreadable>), String> {
    let name = cluster.name_any();
    let client = members.connect(&name, Use::Read).await?;
    if members.has_agent(&name)
        && let Some(other) =
            AgentOwner::other_hub_address(&Writer::new(client.clone(), FIELD_MANAGER), hub).await
    {
        return Err(ownership::other_hub_message(cluster, &other));
    }
    let works = once::list::<AppliedWork>(&Api::all(client), None).await;
    let works = works.map_err(|error| unanswered(&name, &error))?;
    // Check the hub's ownership lock, because the cluster may belong to another hub.
    if let Some(claim) = works
        .unreadable
        .iter()
        .find(|work| work.key.name == claim::NAME)
    {
        return Err(claim.to_string());
    }
    if let Some(another) = ownership_lock_conflict(&works.objects, cluster, hub) {
        return Err(another);
    }
    let is_member = |namespace: &str| {
        let unreadable = members
            .unreadable
            .iter()
            .map(|other| other.key.name.clone());
        let mut all = members
            .clusters
            .iter()
            .map(|other| other.name_any())
            .chain(unreadable);
        all.any(|other| member_namespace(&other) == namespace)
    };
    let bound = bound.get(&name).map_or(&[][..], Vec::as_slice);
    Ok((
        find_among_applied_works(works.objects, &name, bound, &is_member),
        works.unreadable,
    ))
}

/// Finds the orphans among a cluster's AppliedWorks. If the cluster is also in the fleet under a second name, the
/// AppliedWorks for that name are skipped.
fn find_among_applied_works(
    works: Vec<AppliedWork>,
    cluster: &str,
    bound: &[ObjectKey],
    is_member: &dyn Fn(&str) -> bool,
) -> Vec<Orphan> {
    let own = member_namespace(cluster);
    let is_here = |work: &AppliedWork| {
        let namespace = &work.spec.work_namespace;
        namespace.is_empty() || *namespace == own || !is_member(namespace)
    };
    let mut orphans = Vec::new();
    for work in works {
        let name = work.name_any();
        if name == claim::NAME || is_bound(&work, bound) || !is_here(&work) {
            continue;
        }
        // The name `a.b` fits both scopes. Assume the cluster scope, which is more common.
        let of_cluster = |candidate: &ObjectKey| candidate.namespace.is_empty();
        orphans.push(Orphan {
            cluster: cluster.to_owned(),
            name,
            placement: ownership::placement_of(&work)
                .or_else(|| candidate_placements(&work).into_iter().find(of_cluster)),
            work,
        });
    }
    orphans
}

/// The placements that an AppliedWork may belong to. Exactly one if the AppliedWork has labels.
fn candidate_placements(work: &AppliedWork) -> Vec<ObjectKey> {
    match ownership::placement_of(work) {
        Some(placement) => vec![placement],
        None => placements_of(&main_work(&work.name_any())),
    }
}

/// Whether the AppliedWork belongs to one of the placements that are bound to its cluster.
fn is_bound(work: &AppliedWork, bound: &[ObjectKey]) -> bool {
    candidate_placements(work)
        .iter()
        .any(|of| bound.contains(of))
}

#[cfg(test)]
mod tests {
    use windlass_api::labels;
    use windlass_api::work::AppliedWorkSpec;

    use super::*;

    fn work(name: &str, namespace: &str, labels: &[(&str, &str)]) -> AppliedWork {
        let spec = AppliedWorkSpec {
            work_name: name.into(),
            work_namespace: namespace.into(),
        };
        let mut work = AppliedWork::new(name, spec);
        for (key, value) in labels {
            work.labels_mut().insert((*key).into(), (*value).into());
        }
        work
    }

    #[test]
    fn applied_work_without_a_binding_is_an_orphan() {
        let (own, of) = ("fleet-member-east", labels::PARENT_PLACEMENT);
        let bound = [
            ObjectKey::cluster("web"),
            ObjectKey::namespaced("team", "api"),
        ];
        // A description, the AppliedWork, and its placement if it is an orphan.
        let rows = [
            ("a binding's", work("web-work", own, &[]), None),
            ("an agent's part of it", work("web-1", own, &[]), None),
            (
                "an agent's envelope of it",
                work("web-work-envelope-0123456789abcdef", own, &[]),
                None,
            ),
            ("a namespaced one's", work("team.api-work", own, &[]), None),
            ("the claim", work(claim::NAME, own, &[]), None),
            (
                "under another name",
                work("old-work", "fleet-member-west", &[]),
                None,
            ),
            ("nobody's", work("old-work", own, &[]), Some("old")),
            (
                "of a name that is no more",
                work("old-work", "fleet-member-gone", &[]),
                Some("old"),
            ),
            (
                "labelled as another's",
                work("web-work", own, &[(of, "other")]),
                Some("other"),
            ),
            (
                "a lost namespaced one's",
                work(
                    "team.old-work",
                    own,
                    &[(of, "old"), (labels::PARENT_NAMESPACE, "team")],
                ),
                Some("team/old"),
            ),
            ("it does not say", work("x", own, &[]), Some("")),
        ];
        for (about, work, expected) in rows {
            let is_member = |namespace: &str| namespace == "fleet-member-west";
            let found = find_among_applied_works(vec![work], "east", &bound, &is_member);
            let found = found.first().map(|orphan| {
                let placement = orphan.placement.as_ref();
                placement.map(ToString::to_string).unwrap_or_default()
            });
            assert_eq!(found.as_deref(), expected, "{about}");
        }
    }
}
