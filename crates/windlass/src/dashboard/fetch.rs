//! What pages read on demand with the viewer's credentials, because it is too large to watch or is on a member.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube::{Api, Client, ResourceExt};
use serde_json::json;
use windlass_api::member::MemberCluster;
use windlass_api::scoped::{Binding, Placement, Snapshot};
use windlass_api::{ObjectKey, PLACEMENT_GROUP, STORAGE_VERSION};
use windlass_cluster::ApiError;
use windlass_hub::ApiFilter;
use windlass_hub::caches::scoped::api_in;
use windlass_hub::preview::Target;
use windlass_member::preview::Question;
use windlass_plan::content::{Content, hashes_of};
use windlass_plan::overrides::version::Version;
use windlass_plan::owner::named_by;
use windlass_plan::render::{self, Refusal};
use windlass_plan::snapshots::{Group, Groups};
use windlass_render::manifest::Manifest;

use super::model::notice::Problem;
use crate::comparison::{Compared, Comparison, Objects};
use crate::members::Members;
use crate::plan::existing;

/// The content of one version of a placement, with envelopes opened.
pub async fn content(
    client: &Client,
    placement: &ObjectKey,
    (index, group): (u64, &Group),
    filter: &ApiFilter,
) -> Result<Content, Problem> {
    let api: Api<Snapshot> = api_in(client.clone(), &placement.namespace);
    let mut objects = Vec::new();
    for part in group.objects() {
        let part = api
            .get(&part.name_any())
            .await
            .map_err(|error| unread("resource snapshots", error))?;
        objects.extend(part.spec.selected_resources.into_iter().map(|raw| raw.0));
    }
    let hashes = hashes_of(&objects);
    let opened = render::open(objects, &[], filter);
    Ok(Content {
        placement: placement.clone(),
        name: group.name().unwrap_or_default(),
        index,
        hash: group.hash().unwrap_or_default().to_owned(),
        hashes,
        manifests: opened.manifests,
        selected: opened.selected,
        problems: opened.problems,
    })
}

fn unread(resource: &str, error: kube::Error) -> Problem {
    match ApiError::from_kube(error) {
        ApiError::NotFound(message) => Problem::Absent(message),
        ApiError::Rejected(message) => Problem::Forbidden {
            resource: resource.to_owned(),
            verbs: "get",
            message,
        },
        error => Problem::of(resource.to_owned(), &error),
    }
}

/// A placement on one cluster.
pub struct Delivery {
    pub client: Client,
    pub filter: ApiFilter,
    pub placement: Arc<Placement>,
    pub binding: Arc<Binding>,
    pub groups: Groups,
    pub cluster: Result<Arc<MemberCluster>, Problem>,
}

impl Delivery {
    /// The version that the binding asks for, and its manifests after overrides. During a rollout, this can be older
    /// than what the hub has.
    pub async fn desired(&self) -> Result<(u64, Arc<[Arc<Manifest>]>), Problem> {
        let spec = &self.binding.spec;
        let group = self
            .groups
            .by_name(&spec.resource_snapshot_name)
            .ok_or_else(|| {
                Problem::Absent(match spec.resource_snapshot_name.as_str() {
                    "" => "The rollout has not reached this cluster yet.".to_owned(),
                    name => format!("Resource snapshot {name} does not exist."),
                })
            })?;
        let content = content(
            &self.client,
            &ObjectKey::of(&*self.placement),
            group,
            &self.filter,
        )
        .await?;
        let mut overrides = Vec::new();
        for key in named_by(spec) {
            let version = self.override_version(&key).await;
            overrides.push(Ok(
                version.map_err(|error| unread("override snapshots", error))?
            ));
        }
        let labels = match &self.cluster {
            Ok(cluster) => cluster.labels().clone(),
            Err(_) if overrides.is_empty() => BTreeMap::new(),
            // Overrides depend on the cluster's labels.
            Err(problem) => return Err(problem.clone()),
        };
        match render::manifests(
            &content,
            &overrides,
            &spec.target_cluster,
            &labels,
            self.filter.confinement(),
        ) {
            Ok(manifests) => Ok((content.index, manifests)),
            Err(Refusal::Override(why) | Refusal::Content(why)) => Err(Problem::Failed(why)),
        }
    }

    async fn override_version(&self, key: &ObjectKey) -> kube::Result<Version> {
        let client = self.client.clone();
        Ok(match key.namespace.as_str() {
            "" => Version::Cluster(Arc::new(Api::all(client).get(&key.name).await?)),
            namespace => Version::Namespaced(Arc::new(
                Api::namespaced(client, namespace).get(&key.name).await?,
            )),
        })
    }

    /// Asks the cluster, if the viewer can read the hub's credentials for it. Otherwise, uses the binding's status.
    pub async fn compare(&self, manifest: Arc<Manifest>) -> Result<Compared, Problem> {
        let known = self.cluster.iter().cloned().collect();
        let comparison = Comparison {
            placement: &self.placement,
            question: Question::Differences,
            objects: Objects::Listed,
            members: Members::new(&self.client, known)
                .map_err(|error| Problem::Failed(error.to_string()))?,
            member: None,
        };
        let target = Target {
            manifests: Ok(Arc::new([manifest])),
            status: self.binding.status.clone(),
        };
        let mut compared = comparison
            .one(self.binding.spec.target_cluster.clone(), target)
            .await;
        if let (Some(error), Err(problem)) = (&mut compared.error, &self.cluster) {
            *error = problem.to_string();
        }
        Ok(compared)
    }
}

/// The manifest of an existing placement, to edit.
pub async fn manifest(client: &Client, key: &ObjectKey) -> Result<String, Problem> {
    let placement = existing(client, key)
        .await
        .map_err(|error| Problem::Failed(error.to_string()))?;
    let placement = placement.ok_or_else(|| Problem::no_placement(key))?;
    let mut metadata = json!({ "name": key.name });
    if !key.namespace.is_empty() {
        metadata["namespace"] = json!(key.namespace);
    }
    let manifest = json!({
        "apiVersion": format!("{PLACEMENT_GROUP}/{STORAGE_VERSION}"),
        "kind": placement.kind_text(),
        "metadata": metadata,
        "spec": placement.spec,
    });
    yaml_serde::to_string(&manifest).map_err(|error| Problem::Failed(error.to_string()))
}
