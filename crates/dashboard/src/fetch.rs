//! On-demand reads with the viewer's credentials, for data that is too large to watch or is on a member cluster.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use kube::api::ListParams;
use kube::{Api, Client};
use serde_json::json;
use windlass_api::member::MemberCluster;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::{ObjectKey, PLACEMENT_GROUP, STORAGE_VERSION, values};
use windlass_cluster::{ApiError, clock};
use windlass_frontend::member_clusters::{Members, Use};
use windlass_frontend::objects::existing;
use windlass_frontend::version_diff;
use windlass_hub::secret_values;
use windlass_member::preview::Question;
use windlass_objects::cluster_rules::ClusterRules;
use windlass_objects::generated::GeneratedFields;
use windlass_objects::manifest::Manifest;
use windlass_plan::content::Content;
use windlass_plan::loaded::LoadedAssignment;
use windlass_plan::overrides::copies::copy_of;
use windlass_plan::overrides::missing::Missing;
use windlass_plan::overrides::version::Version;
use windlass_plan::owner::named_by;
use windlass_plan::render::Refusal;
use windlass_plan::selection::rules::ApiFilter;
use windlass_plan::snapshots::{Group, Groups};
use windlass_preview::comparison::{Compared, Comparison, Objects, reported};
use windlass_preview::forecast::Target;
use windlass_preview::plan::{self, input};
use windlass_views::overview::unhealthy_condition;

use crate::html::PageLifetime;
use crate::model::notice::Problem;
use crate::model::object::current_status;

/// The content of one version of a placement, with envelopes opened.
pub(crate) async fn version_content(
    client: &Client,
    placement: &ObjectKey,
    index: u64,
    group: &Group,
    filter: &ApiFilter,
) -> Result<Content, Problem> {
    let content = version_diff::read_content(client, placement, index, group, filter).await;
    content.map_err(|error| problem_from_get_error("versions", error))
}

fn problem_from_get_error(resource: &str, error: kube::Error) -> Problem {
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
pub(crate) struct PlacedCopy {
    pub client: Client,
    pub filter: ApiFilter,
    pub placement: Arc<Placement>,
    pub binding: Arc<Binding>,
    pub groups: Groups,
    pub cluster: Result<Arc<MemberCluster>, Problem>,
}

impl PlacedCopy {
    /// Returns the binding's version and its manifests after overrides. During a rollout, this version can be older
    /// than the hub's latest.
    pub(crate) async fn desired_manifests(&self) -> Result<(u64, Arc<[Arc<Manifest>]>), Problem> {
        let spec = &self.binding.spec;
        let group = self.groups.by_name(&spec.resource_snapshot_name);
        let (index, group) = group.ok_or_else(|| {
            Problem::Absent(match spec.resource_snapshot_name.as_str() {
                "" => "The rollout has not reached this cluster yet.".to_owned(),
                name => format!("Resource snapshot {name} does not exist."),
            })
        })?;
        let placement = ObjectKey::of(&*self.placement);
        let mut content =
            version_content(&self.client, &placement, index, group, &self.filter).await?;
        let values = secret_values::read_for_group(&self.client, group).await;
        let values = values.map_err(|error| Problem::of("secrets".to_owned(), &error))?;
        content.manifests = content
            .manifests
            .iter()
            .map(|it| values.revealed(it))
            .collect();
        let mut overrides = BTreeMap::new();
        for key in named_by(spec) {
            let version = self.override_version(&key).await;
            let version = version.or_else(|error| copy_of(&self.binding, &key).ok_or(error));
            let version =
                version.map_err(|error| problem_from_get_error("override snapshots", error))?;
            overrides.insert(key, version);
        }
        let labels = &match &self.cluster {
            Ok(cluster) => values::labels_and_values(cluster),
            Err(_)
                if overrides.is_empty()
                    && ClusterRules::find_in_manifests(&content.manifests).is_empty() =>
            {
                Cow::default()
            }
            // Overrides depend on the cluster's labels.
            Err(problem) => return Err(problem.clone()),
        };
        let find = |key| {
            overrides
                .get(&key)
                .cloned()
                .ok_or(Missing { key, why: None })
        };
        let loaded = LoadedAssignment::of(&self.binding, &content, labels, &find);
        match loaded.manifests(self.filter.confinement()) {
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

    /// Compares a manifest with the cluster if the viewer can read the hub's credentials for it, or else uses the
    /// binding's status. If the request to the cluster fails, the result comes from the status and needs a retry.
    pub(crate) async fn compare(
        &self,
        manifest: &Arc<Manifest>,
        all: &[Arc<Manifest>],
    ) -> Result<(Compared, PageLifetime), Problem> {
        let name = &self.binding.spec.target_cluster;
        let status = current_status(&self.binding);
        let last_report = || reported(name.clone(), status.cloned().unwrap_or_default(), "");
        let from_status = |why: String, lifetime| {
            let mut compared = last_report();
            compared.error = Some(why);
            Ok((compared, lifetime))
        };
        let cluster = match &self.cluster {
            Ok(cluster) => cluster,
            Err(problem) => return from_status(problem.to_string(), PageLifetime::UntilChanged),
        };
        if let Some(condition) = unhealthy_condition(cluster) {
            let why = format!(
                "the cluster is not healthy, so this is its last report. {}",
                condition.message
            );
            return from_status(why, PageLifetime::UntilChanged);
        }
        let members = Members::new(&self.client, vec![Arc::clone(cluster)]);
        let members = members.map_err(Problem::failed)?;
        let member = match members.connect(name, Use::Read).await {
            Ok(member) => member,
            Err(why) => return from_status(why, PageLifetime::UntilChanged),
        };
        let comparison = Comparison::new(
            &self.placement,
            Question::Differences,
            Objects::Listed,
            members,
            Some(member),
        );
        // A generated value may be copied from another object.
        let is_generated = |it: &Manifest| GeneratedFields::of(&it.object).is_some();
        let is_needed = |it: &&Arc<Manifest>| {
            Arc::ptr_eq(it, manifest) || is_generated(manifest) && is_generated(it)
        };
        let target = Target {
            manifests: Ok(all.iter().filter(is_needed).cloned().collect()),
            status: None,
        };
        let mut compared = comparison.one(name.clone(), target).await;
        if let Some(why) = compared.error {
            return from_status(why, PageLifetime::UntilRetried);
        }
        compared.objects.retain(|it| it.id == manifest.id);
        // The cluster may have refused to show this object.
        compared.reported = last_report().reported;
        Ok((compared, PageLifetime::UntilChanged))
    }
}

/// Computes the plan for a pasted manifest. `namespace` is the default for a ResourcePlacement.
pub(crate) async fn plan(
    client: Client,
    text: String,
    namespace: String,
    filter: ApiFilter,
) -> Result<plan::View, Problem> {
    /// The maximum size of a manifest in memory, after its aliases are expanded.
    const LARGEST: usize = 4 * 1024 * 1024;
    // Check access to the clusters first, so that unauthorized users can't make the process parse anything.
    let clusters = Api::<MemberCluster>::all(client.clone());
    let allowed = clusters
        .list_metadata(&ListParams::default().limit(1))
        .await;
    allowed
        .map_err(|error| Problem::of("memberclusters".to_owned(), &ApiError::from_kube(error)))?;
    let unusable = |why: String| Problem::Failed(format!("The manifest can't be used: {why}"));
    let parse = move || {
        windlass_files::values_within(&text, LARGEST)
            .and_then(|all| plan::files::Files::of(all, false))
    };
    let parsed = clock::spawn_blocking("dashboard manifest", parse)
        .await
        .map_err(|_| Problem::internal_error())?;
    let parsed = parsed.map_err(unusable)?;
    let input = input::Input::change(&client, parsed.placements, None, None, &namespace).await;
    let input = input.map_err(|why| unusable(why.to_string()))?;
    let view = plan::View::read(
        &client,
        input.with(parsed.others),
        &[],
        filter,
        Default::default(),
    )
    .await;
    let mut view = view.map_err(Problem::failed)?;
    view.leave_out_manifests();
    Ok(view)
}

/// The manifest of an existing placement, to edit.
pub(crate) async fn placement_manifest(
    client: &Client,
    key: &ObjectKey,
) -> Result<String, Problem> {
    let placement = existing(client, key).await.map_err(Problem::failed)?;
    let placement = placement.ok_or_else(|| Problem::placement_not_found(key))?;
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
    windlass_files::yaml::write(&manifest).map_err(Problem::failed)
}
