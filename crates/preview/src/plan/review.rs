//! Previews all that some files would change: placements, an app's objects, envelopes, overrides and Addons.

mod missing;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use k8s_openapi::api::core::v1::Secret;
use kube::core::DynamicObject;
use kube::{Api, Client, ResourceExt};
use serde_json::{Value, json};
use windlass_api::addon::{self, Addon, AddonRepository};
use windlass_api::registry::keys;
use windlass_api::scoped::{Placement, Scope};
use windlass_api::{CLUSTER_GROUP, ObjectKey, PLACEMENT_GROUP, STORAGE_VERSION, crd};
use windlass_cluster::cache::once;
use windlass_cluster::{ApiError, Discovery, Writer};
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_frontend::member_credentials::Credentials;
use windlass_frontend::{Failure, api_failure};
use windlass_hub::addons::draft::{AddonPreview, AddonPreviewer};
use windlass_hub::caches::scoped::api_in;
use windlass_objects::ObjectId;
use windlass_objects::fields::{is_secret, label};
use windlass_objects::secret_values::SecretValues;
use windlass_plan::selection::matcher;
use windlass_plan::selection::proposed::{ProposedObjects, kind_of};
use windlass_plan::selection::rules::ApiFilter;

use super::files::{Files, Others, is_gate_input, simulate_admission};
use super::input::{self, Input};
use super::objects::{DryRunApplier, MANAGER};
use super::proposal::{MAX_PLACEMENTS, is_placement};
use super::{View, markdown};

const KUSTOMIZE: &str = "kustomize.config.k8s.io";

/// The content of the files.
#[derive(Default)]
pub struct ProposedFiles {
    pub files: Files,
    /// The objects that placements may select, and the overrides.
    objects: Vec<Value>,
    addons: Vec<Addon>,
    repositories: Vec<AddonRepository>,
    /// The placements of the Addons that change.
    rendered: Vec<ObjectKey>,
    /// Why the preview leaves out parts of the files.
    ignored: Vec<String>,
    warnings: Vec<String>,
}

/// How the files would be applied.
pub struct ProposedApplyOptions<'a> {
    /// The namespace of objects without one.
    pub namespace: &'a str,
    /// The selected objects that the files lack would be deleted.
    pub prunes: bool,
    /// Compare the objects even if the files have none.
    pub compares: bool,
    pub helm: Option<PathBuf>,
}

impl ProposedFiles {
    /// Sorts the values of files. `is_named`: the arguments name a placement.
    pub fn of(values: Vec<Value>, is_named: bool) -> Result<Self, String> {
        let (objects, rest): (Vec<_>, Vec<_>) = values.into_iter().partition(is_app_object);
        let (crds, mut review) = (
            crd::hub_crds().map_err(|it| it.to_string())?,
            Self::default(),
        );
        for value in rest
            .iter()
            .filter(|it| ObjectId::of(it).group == addon::GROUP)
        {
            match ObjectId::of(value).kind {
                // The gates report the warnings about Addons.
                "Addon" => {
                    review
                        .addons
                        .extend(simulate_admission(&crds, value.clone(), &mut Vec::new()));
                }
                "AddonRepository" => {
                    review.repositories.extend(simulate_admission(
                        &crds,
                        value.clone(),
                        &mut review.warnings,
                    ));
                }
                _ => {}
            }
        }
        review.objects = objects;
        if rest.iter().any(|it| ObjectId::of(it).group == KUSTOMIZE) {
            let advice = "pipe the output of kubectl kustomize into this command with -f -";
            review.ignored.push(format!(
                "the files have a Kustomization, which is not built; {advice}"
            ));
        }
        if review.has_app_objects() && !rest.iter().any(is_placement) {
            let for_gates = rest.into_iter().filter(is_gate_input).collect();
            review.files.others = Others::of(for_gates).map_err(|it| it.to_string())?;
        } else {
            review.files = Files::of(rest, is_named)?;
        }
        Ok(review)
    }

    /// Whether the files have objects that can change what clusters get.
    pub fn has_app_objects(&self) -> bool {
        !self.objects.is_empty() || !self.addons.is_empty()
    }

    /// Renders the Addons, and returns a filter with which previews treat all objects as applied.
    pub async fn simulate_apply(
        &mut self,
        client: &Client,
        filter: ApiFilter,
        how: ProposedApplyOptions<'_>,
    ) -> Result<ApiFilter, Failure> {
        let hub = &Writer::new(client.clone(), MANAGER);
        let mut proposed = ProposedObjects {
            prunes: how.prunes,
            compares: how.compares || self.has_app_objects(),
            ..ProposedObjects::default()
        };
        let repositories = &std::mem::take(&mut self.repositories);
        let drafter = AddonPreviewer {
            hub,
            filter: &filter,
            repositories,
            helm: how.helm,
        };
        for addon in std::mem::take(&mut self.addons) {
            let name = addon.name_any();
            match drafter.preview_addon(addon).await {
                Ok(Some(draft)) => self.add_addon_draft(draft, &mut proposed),
                Ok(None) => {}
                Err(why) => self
                    .ignored
                    .push(format!("can't render Addon {name}: {why}")),
            }
        }
        // A dry run would need the right to write them, and would show them to the API server's audit log.
        let is_values = |it: &mut Value| is_secret(it) && label(it, keys::VALUES_FOR).is_some();
        for secret in self.objects.extract_if(.., is_values) {
            let secret: Secret = serde_json::from_value(secret)
                .map_err(|_| "a Secret with an app's values is not valid")?;
            proposed
                .secret_values
                .insert(ObjectKey::of(&secret), SecretValues::in_secret(secret));
        }
        let storing = DryRunApplier {
            hub,
            discovery: Discovery::new(client.clone()),
            namespace: how.namespace,
        };
        let stored = storing
            .predict_all(std::mem::take(&mut self.objects))
            .await
            .context("reading the hub")?;
        self.warnings.extend(stored.warnings);
        self.ignored.extend(stored.ignored);
        proposed.objects = stored.objects;
        // What the preview has left out would look deleted.
        proposed.prunes &= self.ignored.is_empty();
        Ok(filter.with_proposed(proposed))
    }

    fn add_addon_draft(&mut self, draft: AddonPreview, proposed: &mut ProposedObjects) {
        let is_there = |name: &&String| {
            self.objects
                .iter()
                .any(|it| it["kind"] == "Namespace" && it["metadata"]["name"] == **name)
        };
        let missing = draft.namespaces.iter().filter(|it| !is_there(it));
        let bare = Vec::from_iter(missing.map(
            |name| json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}),
        ));
        self.objects.extend(bare.into_iter().chain(draft.objects));
        self.files.placements.extend(draft.manifest.map(|mut it| {
            it["apiVersion"] = json!(format!("{PLACEMENT_GROUP}/{STORAGE_VERSION}"));
            it["kind"] = json!("ClusterResourcePlacement");
            it
        }));
        self.rendered.push(ObjectKey::cluster(&draft.placement));
        proposed.renders.push((draft.placement, draft.listing));
    }

    /// The plans of all placements that the files have or change. `namespace` is for ResourcePlacements without one.
    pub async fn plan_all_placements(
        &self,
        client: &Client,
        filter: &ApiFilter,
        namespace: &str,
        first: Option<&ObjectKey>,
        own: &Credentials,
    ) -> Result<Vec<View>, Failure> {
        let requested = input::parse_placements(self.files.placements.clone(), namespace)?;
        let mut keys = Vec::from_iter(requested.iter().map(|it| it.key.clone()));
        let mut concerned = affected_placements(client, filter.proposed(), namespace).await?;
        concerned.extend(self.rendered.iter().cloned());
        concerned.retain(|it| !keys.contains(it));
        keys.extend(concerned.iter().cloned());
        keys.sort_by_cached_key(|it| Some(it) != first);
        if keys.len() > MAX_PLACEMENTS {
            return Err(format!(
                "the files may change {} placements; name one of them: windlass plan NAME -f FILE",
                keys.len()
            )
            .into());
        }
        let mut plans = Vec::new();
        for key in keys {
            let is_beside = concerned.contains(&key);
            let input = Input::select_from(key, requested.clone()).with(self.files.others.clone());
            let plan = View::read_with_left_out(client, input, &[], filter, own).await?;
            plans.extend((!is_beside || changes_anything(&plan)).then_some(plan));
        }
        Ok(plans)
    }

    /// The plan of the only placement in the files.
    pub async fn plan_single_placement(
        &self,
        client: &Client,
        filter: &ApiFilter,
        own: &Credentials,
    ) -> Result<View, Failure> {
        let input = Input::change(client, self.files.placements.clone(), None, None, "").await?;
        View::read_with_left_out(client, input, &[], filter, own).await
    }

    /// The warnings about the files.
    pub fn warnings(&self) -> Vec<String> {
        [&self.ignored[..], &self.warnings].concat()
    }

    /// Whether the preview leaves out a part of the files.
    pub fn is_incomplete(&self) -> bool {
        !self.ignored.is_empty()
    }

    pub fn add_warnings(&mut self, more: impl IntoIterator<Item = String>) {
        self.warnings.extend(more);
    }

    pub fn record_ignored(&mut self, why: String) {
        self.ignored.push(why);
    }
}

/// Whether a value is an object that is not for the hub's controllers, an envelope, or an override.
pub fn is_app_object(value: &Value) -> bool {
    let id = ObjectId::of(value);
    let is_whole = !id.version.is_empty() && !id.kind.is_empty() && !id.name.is_empty();
    match id.group {
        PLACEMENT_GROUP => {
            is_whole && (id.kind.ends_with("Envelope") || id.kind.ends_with("Override"))
        }
        CLUSTER_GROUP | addon::GROUP | windlass_api::class::GROUP => false,
        group => is_whole && group != KUSTOMIZE,
    }
}

/// All placements, or for a tenant those in the namespaces of the files.
async fn list_placements(
    client: &Client,
    proposed: &ProposedObjects,
    namespace: &str,
) -> Result<BTreeMap<ObjectKey, Placement>, Failure> {
    let mut all = BTreeMap::new();
    let apis = Scope::BOTH.map(|scope| Api::<Placement>::all_with(client.clone(), &scope));
    let mut namespaces =
        BTreeSet::from_iter(proposed.objects.iter().filter_map(ResourceExt::namespace));
    namespaces.insert(namespace.to_owned());
    let mut apis = Vec::from(apis);
    while let Some(api) = apis.pop() {
        match once::list(&api, None).await {
            Ok(listed) => all.extend(
                listed
                    .objects
                    .into_iter()
                    .map(|it| (ObjectKey::of(&it), it)),
            ),
            // A tenant may list the placements of its own namespaces. Its objects concern no others.
            Err(ApiError::Rejected(_)) => apis.extend(
                std::mem::take(&mut namespaces)
                    .iter()
                    .map(|it| api_in(client.clone(), it)),
            ),
            Err(error) => return Err(api_failure("reading the hub", &error)),
        }
    }
    Ok(all)
}

/// The existing placements that may select one of the objects, or that one of the overrides may be for.
async fn affected_placements(
    client: &Client,
    proposed: &ProposedObjects,
    namespace: &str,
) -> Result<BTreeSet<ObjectKey>, Failure> {
    if proposed.is_empty() {
        return Ok(BTreeSet::new());
    }
    let mut all = list_placements(client, proposed, namespace).await?;
    all.retain(|_, it| {
        it.metadata.deletion_timestamp.is_none()
            && proposed
                .objects
                .iter()
                .any(|object| may_be_affected_by(it, object))
    });
    Ok(all.into_keys().collect())
}

fn may_be_affected_by(placement: &Placement, object: &DynamicObject) -> bool {
    let (kind, name, namespace) = (kind_of(object), object.name_any(), object.namespace());
    if placement
        .namespace()
        .is_some_and(|own| !own.is_empty() && Some(&own) != namespace.as_ref())
    {
        return false;
    }
    if kind.group == PLACEMENT_GROUP && kind.kind.ends_with("Override") {
        return object.data["spec"]["placement"]["name"]
            .as_str()
            .is_none_or(|it| it == placement.name_any());
    }
    let status = placement.status.iter();
    let mut selected = status.flat_map(|it| it.selected_resources.iter().flatten());
    let terms = matcher::read(&placement.spec.resource_selectors).unwrap_or_default();
    selected.any(|it| {
        let is_it = it.kind == kind.kind
            && it.name == name
            && it.namespace.clone().filter(|it| !it.is_empty()) == namespace;
        is_it || it.kind == "Namespace" && Some(&it.name) == namespace.as_ref()
    }) || terms.iter().any(|term| {
        (&term.kind.group, &term.kind.kind) == (&kind.group, &kind.kind)
            && term.choice.picks(&name, object.labels())
    })
}

fn changes_anything(plan: &View) -> bool {
    let decided = plan.preview.decided.as_ref();
    let has_faults = decided.is_some_and(|it| it.variants.iter().any(|it| it.fault.is_some()));
    plan.version().is_none_or(|it| it.new) || !plan.changes.is_empty() || has_faults
}

/// Some plans as one comment on a pull request. `warnings` are those that no plan has.
pub fn pull_request_comment(plans: &[View], warnings: &[String]) -> String {
    let mut out = markdown::format_warnings(warnings);
    for (at, plan) in plans.iter().enumerate() {
        let room = markdown::LARGEST.saturating_sub(out.len()) / (plans.len() - at);
        out += &plan.markdown(room);
    }
    out
}
