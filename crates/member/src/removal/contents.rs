//! Finds out what would be deleted together with a Namespace or CustomResourceDefinition, and what uses a volume
//! (docs/development/design.md#created-and-adopted-objects).

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use kube::api::ListParams;
use kube::core::{ApiResource, DynamicObject, ObjectMeta, PartialObjectMeta};
use kube::{Api, Client, ResourceExt};
use parking_lot::Mutex;
use windlass_api::registry::keys;
use windlass_api::work::AppliedResourceMeta;
use windlass_cluster::client::dynamic_api;
use windlass_cluster::discovery::AllKinds;
use windlass_cluster::{ApiError, Discovery};
use windlass_objects::added::{self, is_controller_managed_kind};
use windlass_objects::deletion::facts::SurveyFacts;
use windlass_objects::deletion::{Contents, has_keep_mark};
use windlass_objects::manifest::ManifestId;
use windlass_objects::volumes::{CLAIM, Owner, VOLUME, may_be_stateful_set_claim};

use crate::client::connection::{MemberApiConnection, served_kind};
use crate::client::works::AppliedWorkStore;
use crate::removal::task::{RemovalIntent, RemovalTask};
use crate::rules::marks::{OWNER_KIND, annotation, has_lost_its_work};
use crate::rules::waves::{LAST, wave};
use crate::watch::claims::core_kind;

/// Objects per page of a list.
const PAGE: u32 = 500;

/// The AppliedWork that is about to delete a Namespace or CRD.
pub(super) struct DeletingWork<'a> {
    pub work_uid: &'a str,
    pub inventory: &'a [AppliedResourceMeta],
    /// The placement stays on the cluster, so it still wants the objects that it owns.
    pub goes_on: bool,
    /// The UIDs of the objects that other AppliedWorks list as left.
    pub left_by_others: BTreeSet<String>,
    /// A bound claim or a volume would go with the container. Nobody has listed it, so `allow-cascade` doesn't count.
    pub holds_data: bool,
    /// The placement's programs may have created the objects of others
    /// ([`super::task::RemovalTask::may_leave_unowned_objects`]).
    pub leaves_traces: bool,
}

impl<'a> DeletingWork<'a> {
    pub(super) fn new(
        task: RemovalTask<'a>,
        works: &AppliedWorkStore,
        survey: &SurveyFacts,
    ) -> Self {
        let mut lists = works.lists_of_left_objects();
        lists.retain(|it| it.metadata.uid != task.work.metadata.uid);
        let statuses = lists.iter().filter_map(|it| it.status.as_ref());
        let left = statuses.flat_map(|it| it.applied_resources.iter().flatten());
        let status = task.work.status.as_ref();
        Self {
            work_uid: task.work_uid(),
            inventory: status
                .and_then(|it| it.applied_resources.as_deref())
                .unwrap_or_default(),
            goes_on: matches!(task.intent, RemovalIntent::Pruned(..)),
            left_by_others: left.filter_map(|it| it.uid.clone()).collect(),
            holds_data: survey.has_bound_volumes(),
            leaves_traces: task.may_leave_unowned_objects(),
        }
    }
}

/// What a previewed removal has done so far: the new metadata of objects by their UIDs, or none if they are deleted.
#[derive(Default)]
pub(super) struct DryRunChanges(pub BTreeMap<String, Option<ObjectMeta>>);

impl DryRunChanges {
    /// A listed object after the changes; none if it is deleted, by itself or with all its owners.
    fn apply<'a>(&self, object: &'a Metadata) -> Option<Cow<'a, Metadata>> {
        let mut object = Cow::Borrowed(object);
        if let Some(changed) = object.metadata.uid.as_ref().and_then(|uid| self.0.get(uid)) {
            object.to_mut().metadata = changed.clone()?;
        }
        let is_deleted = |uid: &String| self.0.get(uid).is_some_and(Option::is_none);
        let owners = object.owner_references();
        let stays = owners.is_empty() || owners.iter().any(|it| !is_deleted(&it.uid));
        stays.then_some(object)
    }
}

/// What is in a Namespace or CRD.
#[derive(Default)]
pub(super) struct ContainedObjects {
    pub contents: Contents,
    /// A resource that blocks the deletion of its CRD may need the CRD's controller.
    pub needs_controller: bool,
    /// There is no object inside, not even one that may be deleted.
    pub is_empty: bool,
}

/// Weighs the objects in one Namespace or CRD.
struct ContentClassifier<'a> {
    asking: &'a DeletingWork<'a>,
    /// The container may be deleted with the objects of others, except those of other placements.
    may_cascade: bool,
    /// Groups and kinds of owners that are deleted with the container, and are checked themselves.
    inside: BTreeSet<(String, String)>,
}

/// Whether an object blocks the deletion of its Namespace or CRD.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum BlockingLevel {
    Nothing,
    Foreign,
    Placed,
    Staying,
}

/// The contents of a Namespace, CRD or volume.
///
/// # Errors
/// The contents are unknown. Then nothing may be deleted (docs/development/design.md#no-deletion-in-doubt).
pub(super) async fn contents_of(
    connection: &MemberApiConnection,
    id: &ManifestId,
    live: &DynamicObject,
    asking: &DeletingWork<'_>,
    changes: &DryRunChanges,
) -> Result<ContainedObjects, ApiError> {
    if id.kind == VOLUME {
        return claim_of_volume(connection, live, changes).await;
    }
    let may_cascade = annotation(live, keys::ALLOW_CASCADE) == Some("true") && !asking.holds_data;
    let client = connection.writer.client();
    let namespace = (id.kind == "Namespace").then_some(id.name.as_str());
    let mut asker = ContentClassifier {
        asking,
        may_cascade,
        inside: BTreeSet::new(),
    };
    let kinds: Vec<ApiResource> = if namespace.is_some() {
        asker.inside.insert((String::new(), "Namespace".to_owned()));
        let mut all = all_kinds(&connection.discovery).await?;
        // The allow-cascade annotation also unblocks the deletion if an API's server is permanently gone.
        all.silent.retain(|_| !may_cascade);
        namespaced_kinds(all)?
    } else {
        served_kind(live).into_iter().collect()
    };
    asker.inside.extend(
        kinds
            .iter()
            .map(|kind| (kind.group.clone(), kind.kind.clone())),
    );
    let found = Mutex::new((None, String::new(), false));
    for kind in &kinds {
        let api = dynamic_api(client, kind, namespace.unwrap_or_default());
        let stays = |object: &Metadata| {
            let Some(object) = &changes.apply(object) else {
                return false;
            };
            let weight = asker.classify_object(&kind.kind, object);
            let (heaviest, name, needs_controller) = &mut *found.lock();
            *needs_controller |= weight > BlockingLevel::Nothing && waits_for_controller(object);
            if Some(weight) > *heaviest {
                *heaviest = Some(weight);
                *name = format!("{} {}", kind.kind, qualified_name(object, namespace));
            }
            weight == BlockingLevel::Staying
        };
        match first_where(&api, kind, stays).await {
            Ok(Some(_)) => break,
            Err(error) if error.is_outage() || !may_cascade => return Err(error),
            Ok(None) | Err(_) => {}
        }
    }
    let (heaviest, name, needs_controller) = found.into_inner();
    let weight = match heaviest {
        Some(BlockingLevel::Foreign) if asking.leaves_traces && namespace.is_some() => {
            BlockingLevel::Staying
        }
        other => other.unwrap_or(BlockingLevel::Nothing),
    };
    Ok(ContainedObjects {
        contents: weight.into_contents(name),
        is_empty: heaviest.is_none(),
        needs_controller: needs_controller && namespace.is_none(),
    })
}

/// A volume can't go while its claim stays. A removal has dealt with the claims that it deletes before it gets here.
async fn claim_of_volume(
    connection: &MemberApiConnection,
    volume: &DynamicObject,
    changes: &DryRunChanges,
) -> Result<ContainedObjects, ApiError> {
    let text = |field: &str| volume.data["spec"]["claimRef"][field].as_str();
    let mut stays = false;
    if let Some((namespace, name)) = text("namespace").zip(text("name")) {
        let api = dynamic_api(connection.writer.client(), &core_kind(CLAIM), namespace);
        let claim = api
            .get_metadata_opt(name)
            .await
            .map_err(ApiError::from_kube)?;
        let claim = claim.as_ref().and_then(|it| changes.apply(it));
        stays = claim.is_some_and(|it| it.metadata.deletion_timestamp.is_none());
    }
    Ok(ContainedObjects {
        contents: if stays {
            Contents::Staying
        } else {
            Contents::Nothing
        },
        ..ContainedObjects::default()
    })
}

impl BlockingLevel {
    /// The contents if the object with this name weighs most.
    fn into_contents(self, name: String) -> Contents {
        match self {
            Self::Nothing => Contents::Nothing,
            Self::Foreign => Contents::Foreign(name),
            Self::Placed => Contents::Placed(name),
            Self::Staying => Contents::Staying,
        }
    }
}

impl ContentClassifier<'_> {
    fn classify_object(&self, kind: &str, object: &Metadata) -> BlockingLevel {
        let owners = object.owner_references();
        let is_alive = object.metadata.deletion_timestamp.is_none();
        let is_disowned = has_lost_its_work(&object.metadata);
        let is_listed = |entry: &AppliedResourceMeta| entry.uid == object.metadata.uid;
        if owners.iter().any(|owner| owner.uid == self.asking.work_uid)
            || is_disowned && self.asking.inventory.iter().any(is_listed)
        {
            return if self.asking.goes_on && is_alive {
                BlockingLevel::Staying
            } else {
                BlockingLevel::Nothing
            };
        }
        let is_inside = |api_version: &str, kind: &str| {
            let group = api_version.split_once('/').map_or("", |(group, _)| group);
            self.inside.contains(&(group.to_owned(), kind.to_owned()))
                || is_controller_managed_kind(group, kind)
        };
        let is_placed = is_disowned || owners.iter().any(|owner| owner.kind == OWNER_KIND);
        let is_owned_outside = added::classify_auto_created(kind, &object.metadata).is_none()
            && !owners.iter().all(|it| is_inside(&it.api_version, &it.kind));
        let is_kept = has_keep_mark(&object.metadata);
        let is_left = object
            .uid()
            .is_some_and(|it| self.asking.left_by_others.contains(&it));
        let is_going_claim = kind == CLAIM && !is_alive;
        if is_alive && (is_left || is_kept && (is_placed || is_owned_outside || owners.is_empty()))
        {
            BlockingLevel::Staying
        } else if !is_placed && !is_owned_outside && !is_somebodys_own(kind, object) {
            BlockingLevel::Nothing
        } else if is_placed {
            BlockingLevel::Placed
        } else if self.may_cascade || is_going_claim {
            BlockingLevel::Nothing
        } else if owners.is_empty() && may_be_stateful_set_claim(kind, &object.name_any()) {
            BlockingLevel::Staying
        } else {
            BlockingLevel::Foreign
        }
    }
}

/// The kinds that a namespace can contain.
fn namespaced_kinds(all: AllKinds) -> Result<Vec<ApiResource>, ApiError> {
    // If one API group does not answer, there may be objects of its kinds.
    if let Some(version) = all.silent.first() {
        return Err(ApiError::Rejected(format!(
            "can't list the objects of API {} because its server does not answer; check its APIService",
            version.api_version()
        )));
    }
    let kinds = all
        .preferred
        .into_iter()
        .filter(|kind| kind.namespaced && kind.watchable);
    Ok(kinds.map(|kind| kind.resource).collect())
}

/// The metadata of an object in a list.
pub type Metadata = PartialObjectMeta<DynamicObject>;

/// The first matching object in a namespace, of any kind that the cluster does not create itself.
///
/// # Errors
/// A kind can't be listed. Then the caller must not conclude that there is no such object.
pub async fn first_in_namespace(
    client: &Client,
    discovery: &Discovery,
    namespace: &str,
    is_it: impl Fn(&str, &Metadata) -> bool,
) -> Result<Option<String>, ApiError> {
    for kind in &namespaced_kinds(all_kinds(discovery).await?)? {
        let api = Api::namespaced_with(client.clone(), namespace, kind);
        let found = first_where(&api, kind, |object| is_it(&kind.kind, object)).await?;
        if let Some(object) = found {
            let place = qualified_name(&object, Some(namespace));
            return Ok(Some(format!("{} {place}", kind.kind)));
        }
    }
    Ok(None)
}

/// All current kinds of a cluster, except those that it maintains itself.
///
/// # Errors
/// The server did not answer.
pub async fn all_kinds(discovery: &Discovery) -> Result<AllKinds, ApiError> {
    // This includes kinds that were installed a moment ago.
    discovery.invalidate();
    let mut all = discovery.all().await?;
    all.preferred
        .retain(|kind| !is_controller_managed_kind(&kind.resource.group, &kind.resource.kind));
    all.silent
        .retain(|version| !is_controller_managed_kind(&version.group, ""));
    Ok(all)
}

/// The metadata of the first matching object of a kind, read page by page; also none if the kind no longer exists.
///
/// # Errors
/// The objects can't be listed. Then the caller must not conclude that there is no such object.
pub async fn first_where(
    api: &Api<DynamicObject>,
    kind: &ApiResource,
    is_it: impl Fn(&Metadata) -> bool,
) -> Result<Option<Metadata>, ApiError> {
    let mut params = ListParams::default().limit(PAGE);
    loop {
        let page = match api
            .list_metadata(&params)
            .await
            .map_err(ApiError::from_kube)
        {
            Ok(page) => page,
            // The kind was deleted a moment ago.
            Err(ApiError::NotFound(_)) => return Ok(None),
            Err(ApiError::Rejected(why)) => {
                return Err(ApiError::Rejected(format!(
                    "can't check whether it holds any {}: {why}",
                    kind.plural
                )));
            }
            Err(error) => return Err(error),
        };
        if let Some(object) = page.items.into_iter().find(|object| is_it(object)) {
            return Ok(Some(object));
        }
        match page.metadata.continue_.filter(|token| !token.is_empty()) {
            Some(token) => params = params.continue_token(&token),
            None => return Ok(None),
        }
    }
}

/// The name of an object, with its namespace unless that is clear from the context.
fn qualified_name(object: &Metadata, within: Option<&str>) -> String {
    let name = object.name_any();
    match object.namespace() {
        Some(namespace) if within != Some(&namespace) => format!("{namespace}/{name}"),
        _ => name,
    }
}

/// Whether a user created an object directly, rather than the cluster or another object's controller.
#[must_use]
pub fn is_somebodys_own(kind: &str, object: &Metadata) -> bool {
    object.owner_references().is_empty()
        && added::classify_auto_created(kind, &object.metadata).is_none()
}

/// Whether a resource of a CRD may need the CRD's controller before it is gone. One that goes with an owner does not
/// if it has no finalizer. If that owner is built in, it may be the controller's own workload, so waiting could be
/// endless.
fn waits_for_controller(object: &Metadata) -> bool {
    let mut owners = Owner::all_of(&object.metadata);
    owners.retain(|owner| owner.id.kind != OWNER_KIND);
    let is_custom = |owner: &Owner| wave(&owner.id) == LAST;
    owners.is_empty() || !object.finalizers().is_empty() && owners.iter().all(is_custom)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};
    use windlass_api::registry::keys::KEEP;

    #[test]
    fn foreign_and_kept_objects_block_namespace_deletion() {
        use BlockingLevel::{Foreign, Nothing, Placed, Staying};
        let owned = |api_version: &str, kind: &str, uid: &str| json!({"ownerReferences": [{"apiVersion": api_version, "kind": kind, "name": "o", "uid": uid}]});
        let (plain, kept) = (json!({}), json!({"annotations": {KEEP: "true"}}));
        let claim = "PersistentVolumeClaim";
        let with = |mut metadata: Value, field: &str, value: Value| {
            metadata[field] = value;
            metadata
        };
        let (ours, theirs) = (
            owned("g/v1", OWNER_KIND, "us"),
            owned("g/v1", OWNER_KIND, "them"),
        );
        let going = |metadata| with(metadata, "deletionTimestamp", json!("2026-01-01T00:00:00Z"));
        let marked = |metadata, key: &str| with(metadata, "annotations", json!({key: "true"}));
        // Expected weights: by default, with allow-cascade, and if the placement stays on the cluster.
        #[rustfmt::skip]
        let rows = [
            ("ConfigMap", "mine", plain.clone(), [Foreign, Nothing, Foreign]),
            ("ConfigMap", "kube-root-ca.crt", plain.clone(), [Nothing; 3]),
            ("ConfigMap", "istio-ca-root-cert", plain.clone(), [Nothing; 3]),
            ("ConfigMap", "openshift-service-ca.crt", plain.clone(), [Nothing; 3]),
            ("RoleBinding", "system:image-pullers", plain.clone(), [Nothing; 3]),
            ("Secret", "tls", json!({"annotations": {added::CERTIFICATE: "web"}}), [Nothing; 3]),
            ("ServiceAccount", "builder", owned("g/v1", OWNER_KIND, "them"), [Placed; 3]),
            ("ServiceAccount", "default", plain.clone(), [Nothing; 3]),
            ("Secret", "default", plain.clone(), [Foreign, Nothing, Foreign]),
            (claim, "data", plain.clone(), [Foreign, Nothing, Foreign]),
            (claim, "data-web-0", plain, [Staying, Nothing, Staying]),
            (claim, "data-web-0", owned("apps/v1", "StatefulSet", "s"), [Nothing; 3]),
            (claim, "data", owned("example.com/v1", "Cluster", "c"), [Foreign, Nothing, Foreign]),
            (claim, "data", kept, [Staying; 3]),
            (claim, "data", json!({"uid": "left"}), [Staying; 3]),
            (claim, "data", going(json!({})), [Nothing; 3]),
            ("ConfigMap", "ours", owned("g/v1", OWNER_KIND, "us"), [Nothing, Nothing, Staying]),
            ("ConfigMap", "theirs", owned("g/v1", OWNER_KIND, "them"), [Placed; 3]),
            ("ConfigMap", "ours", going(ours), [Nothing; 3]),
            (claim, "theirs", marked(theirs, keys::KEEP), [Staying; 3]),
            (claim, "data", marked(owned("example.com/v1", "Cluster", "c"), keys::KEEP), [Staying; 3]),
            ("Pod", "web-1", owned("apps/v1", "ReplicaSet", "r"), [Nothing; 3]),
        ];
        for (kind, name, mut metadata, expected) in rows {
            metadata["name"] = json!(name);
            let object: Metadata = serde_json::from_value(json!({"metadata": metadata})).unwrap();
            let found =
                [(false, false), (true, false), (false, true)].map(|(may_cascade, goes_on)| {
                    let inside = ["StatefulSet", "ReplicaSet"]
                        .map(|kind| ("apps".to_owned(), kind.to_owned()));
                    ContentClassifier {
                        asking: &DeletingWork {
                            leaves_traces: false,
                            work_uid: "us",
                            inventory: &[],
                            goes_on,
                            left_by_others: ["left".to_owned()].into(),
                            holds_data: false,
                        },
                        may_cascade,
                        inside: inside.into(),
                    }
                    .classify_object(kind, &object)
                });
            assert_eq!(found, expected, "{kind} {name}");
        }
    }

    #[test]
    fn crd_kind_uses_a_served_version() {
        let crd = |versions: Value| -> DynamicObject {
            serde_json::from_value(json!({"metadata": {"name": "things.example.com"}, "spec": {
                "group": "example.com", "names": {"kind": "Thing", "plural": "things"}, "versions": versions}}))
            .unwrap()
        };
        let kind = served_kind(&crd(
            json!([{"name": "v1", "served": false}, {"name": "v2", "served": true}]),
        ))
        .unwrap();
        assert_eq!(
            (kind.version.as_str(), kind.plural.as_str()),
            ("v2", "things")
        );
        assert!(served_kind(&crd(json!([]))).is_none());
    }
}
