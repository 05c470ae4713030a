//! From a selected version to envelopes: downloads the archive, renders it with Helm, and packs the objects.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube::ResourceExt;
use serde_json::{Value, json};
use windlass_addons::archive::Archive;
use windlass_addons::manifests::{Content, Scopes};
use windlass_addons::pack::{Envelope, Rules, pack, pack_for_namespace};
use windlass_addons::placed::{Outcome, Why};
use windlass_addons::release::fleet::FleetVariants;
use windlass_addons::release::{self, Release, ReleaseRenderRequest, RenderScope, add_missing};
use windlass_addons::render::{RenderFault, RenderRequest};
use windlass_addons::{Fault, Source, archive};
use windlass_api::addon::render::RenderDetails;
use windlass_api::addon::{Addon, AddonStatus};
use windlass_api::member::MemberCluster;
use windlass_api::names::is_hub_namespace;
use windlass_api::registry::reasons;
use windlass_api::{ObjectKey, values};
use windlass_cluster::{ApiError, clock};
use windlass_objects::{Cluster, ObjectId};
use windlass_plan::selection::listed::is_allowed_app_namespace;
use windlass_plan::selection::rules::ApiFilter;
use windlass_status::digest::Digest;

use super::addon::AddonActor;
use super::choice::ChosenVersion;
use super::download_limiter::{ARCHIVES, DownloadPermit, FETCHES};
use super::source;

/// Maximum number of hooks in a status.
const HOOKS: usize = 50;

/// Maximum number of kinds in a status.
const KINDS: usize = 20;

/// A render that is due.
pub(super) struct AddonRenderJob<'a> {
    pub chosen: &'a ChosenVersion,
    pub fleet: &'a FleetVariants,
    /// Helm's version.
    pub helm: &'a str,
    /// Digest of the render's inputs.
    pub digest: Digest,
    pub scope: RenderScope,
}

pub(super) struct PackedRender {
    /// Digest of the chart.
    pub chart_digest: String,
    pub details: RenderDetails,
    /// The envelopes to write.
    pub envelopes: Vec<Envelope>,
    /// Number of objects of each kind.
    pub objects: BTreeMap<String, i32>,
    /// Hooks that are omitted.
    pub skipped_hooks: Vec<String>,
    /// Kinds whose scope the hub had to assume.
    pub assumed: Vec<String>,
    /// The Namespace of the release, if the chart contains it.
    pub namespace: Option<Value>,
    /// Whether a second render had the same result.
    pub is_reproducible: bool,
}

/// The input for rendering a chart with this digest.
pub(super) fn render_request(addon: &Addon, chart_digest: String) -> RenderRequest {
    let spec = &addon.spec;
    let reported = spec.capabilities.clone().unwrap_or_default();
    RenderRequest {
        chart_digest,
        release: spec
            .release_name
            .clone()
            .unwrap_or_else(|| addon.name_any()),
        namespace: spec.namespace.clone(),
        values: spec.values.clone().unwrap_or(Value::Null),
        kubernetes_version: reported.kubernetes_version,
        api_versions: reported.api_versions.unwrap_or_default(),
        reserved_namespaces: spec.reserved_namespaces.clone().unwrap_or_default(),
    }
}

/// Like [`render_request`], for the selected version. Returns `None` if the chart's digest is known only from its
/// archive.
pub(super) fn render_request_for_version(
    addon: &Addon,
    known: &AddonStatus,
    chosen: &ChosenVersion,
) -> Option<RenderRequest> {
    let digest = if chosen.is_kept {
        known.chart_digest.clone()
    } else {
        chosen.version.digest.clone()
    };
    Some(render_request(addon, digest?))
}

/// Groups the clusters by the values that an Addon's rules give them.
pub(super) fn group_clusters_by_values(
    addon: &Addon,
    members: &[Arc<MemberCluster>],
) -> Result<FleetVariants, Why> {
    let labels = Vec::from_iter(members.iter().map(|it| values::labels_and_values(it)));
    let clusters = members.iter().zip(&labels).map(|(member, labels)| Cluster {
        name: member.metadata.name.as_deref().unwrap_or_default(),
        labels,
    });
    FleetVariants::of(addon.spec.options.values_rules(), &Vec::from_iter(clusters))
}

impl AddonActor {
    pub(super) fn group_clusters_by_values(&self, addon: &Addon) -> Result<FleetVariants, Why> {
        match addon.spec.options.values_rules().is_empty() {
            true => group_clusters_by_values(addon, &[]),
            false => group_clusters_by_values(addon, &self.world.clusters.list()),
        }
    }

    /// Renders and packs the chart, unless the same render was rejected before.
    pub(super) async fn render_unless_rejected(
        &self,
        addon: &Addon,
        known: &AddonStatus,
        job: &AddonRenderJob<'_>,
        archive: Option<LoadedArchive>,
    ) -> Result<Result<PackedRender, Outcome>, ApiError> {
        let name = addon.name_any();
        let variants = job
            .fleet
            .missing_variants_digest(&RenderDetails::default())
            .map(|it| it.to_string());
        let digest = Digest::of_json(&json!([
            job.digest.to_string(),
            job.helm,
            variants,
            addon.spec.options
        ]));
        let before = self.refused.lock().get(&name).cloned();
        if let Some((_, why)) = before.filter(|(of, _)| *of == digest) {
            return Ok(Err(Outcome::Refused(why)));
        }
        let held = match archive {
            Some(held) => held,
            None => match self.fetch_archive(addon, job.chosen).await? {
                Ok(held) => held,
                Err(outcome) => return Ok(Err(outcome)),
            },
        };
        let made = render_and_pack(self, addon, known, job, &held.archive).await?;
        // A temporary absence of Helm is not a fault of the chart.
        if let Err(Outcome::Refused(why)) = &made
            && !RenderFault::is_of_helm(why.reason)
        {
            self.refused.lock().insert(name, (digest, why.clone()));
        }
        Ok(made)
    }

    /// The archive of the selected version.
    pub(super) async fn fetch_archive(
        &self,
        addon: &Addon,
        chosen: &ChosenVersion,
    ) -> Result<Result<LoadedArchive, Outcome>, ApiError> {
        let choice = &addon.spec.chart;
        let name = &choice.repository;
        let waits = |reason, message: String| Ok(Err(Outcome::Waits(Why::new(reason, message))));
        let Some(repository) = self
            .world
            .addons
            .repositories
            .get(&ObjectKey::cluster(name))
        else {
            let message = format!(
                "AddonRepository {name} does not exist, but the hub needs the chart from it"
            );
            return waits(reasons::REPOSITORY_NOT_FOUND, message);
        };
        let lookup =
            source::resolve_source(Some(&self.world.addons), &self.writer, &repository).await?;
        let source: Source = match lookup {
            Ok(found) => found.source,
            Err(problem) => {
                let message = format!("AddonRepository {name}: {}", problem.message());
                return waits(reasons::REPOSITORY_NOT_READY, message);
            }
        };
        let limits = archive::Limits::default();
        let asks = self
            .limiter
            .try_acquire(name, &addon.name_any(), clock::monotonic());
        let Some(mut permit) = asks else {
            let message = format!(
                "Waiting to download the chart from AddonRepository {name}: the hub runs at most {FETCHES} \
                 downloads at once per repository, and {ARCHIVES} in total"
            );
            return waits(reasons::CHART_QUEUED, message);
        };
        let fetched = archive::fetch(&source, &choice.name, &chosen.version, &limits).await;
        permit.finish_download(clock::monotonic());
        let archive = match fetched {
            Ok(archive) => archive,
            Err(failure)
                if chosen.is_republished
                    && (failure.fault() == Some(Fault::SourceNotFound)
                        || failure.is_mismatch()) =>
            {
                let message = format!(
                    "Version {} was republished with other content since it was rendered, and this change needs the \
                     old chart. The Addon's resources stay as they are. To use the republished chart, set \
                     updatePolicy: Automatic or change spec.chart.version",
                    chosen.version.version
                );
                let why = Why::new(reasons::CHART_REPUBLISHED, message);
                return Ok(Err(Outcome::Refused(why)));
            }
            Err(failure) => {
                let why = Why::new(reasons::CHART_NOT_AVAILABLE, failure.to_string());
                return Ok(Err(match failure.fault() {
                    Some(_) => Outcome::Refused(why),
                    None => Outcome::Failed(why, failure.retry_after()),
                }));
            }
        };
        Ok(Ok(LoadedArchive {
            archive,
            _permit: permit,
        }))
    }
}

/// An archive in memory, and the permit that it occupies.
pub(super) struct LoadedArchive {
    pub archive: Archive,
    _permit: DownloadPermit,
}

/// Renders the chart, and packs the result into envelopes.
async fn render_and_pack(
    actor: &AddonActor,
    addon: &Addon,
    known: &AddonStatus,
    job: &AddonRenderJob<'_>,
    archive: &Archive,
) -> Result<Result<PackedRender, Outcome>, ApiError> {
    let request = render_request(addon, chart_digest(job.chosen, archive));
    let scopes = Scopes::of(actor.discovery.preferred().await?);
    let previous = actor
        .read_previous_render(addon, known.envelopes.as_deref().unwrap_or_default())
        .await?;
    if let Some(lost) = previous.lost_values {
        let message = format!(
            "The Addon's resources stay as they are, because {lost}; restore those, or raise spec.rotations"
        );
        return Ok(Err(Outcome::Failed(
            Why::new(reasons::GENERATED_VALUES_CONFLICT, message),
            None,
        )));
    }
    let release_request = ReleaseRenderRequest {
        renderer: &actor.renderer,
        helm: job.helm,
        addon: &addon.name_any(),
        request: &request,
        options: &addon.spec.options,
        archive: &archive.bytes,
        scope_of: &|group: &str, kind: &str| scopes.get(group, kind),
        fleet: job.fleet,
        previous: &previous.objects,
        previous_version: rendered_version(addon, known),
        scope: if previous.is_listed {
            job.scope
        } else {
            RenderScope::All
        },
    };
    Ok(release_request.render().await.and_then(|mut release| {
        // The status describes the variants that were not rendered again.
        if release_request.scope == RenderScope::MissingVariants {
            add_missing(
                &mut release.content.skipped_hooks,
                known.skipped_hooks.clone().unwrap_or_default(),
            );
            add_missing(
                &mut release.content.assumed,
                known.assumed_kinds.clone().unwrap_or_default(),
            );
            release.is_reproducible &= known.not_reproducible != Some(true);
        }
        pack_release(&actor.filter, addon, &release_request, release)
    }))
}

/// Whether the status records the render with this digest.
pub(super) fn is_render_in_status(known: &AddonStatus, digest: Digest) -> bool {
    let reported = known.render_digest.as_deref();
    reported.is_some_and(|reported| digest.is(reported))
}

/// Whether the current render matches the Addon's spec, apart from newer versions in a range.
pub(super) fn render_matches_spec(addon: &Addon, known: &AddonStatus) -> bool {
    let (Some(chart), Some(helm)) = (&known.chart_digest, &known.helm_version) else {
        return false;
    };
    known.chosen_for.as_ref() == Some(&addon.spec.chart)
        && is_render_in_status(
            known,
            release::digest(
                &render_request(addon, chart.clone()),
                &addon.spec.options,
                helm,
            ),
        )
}

/// The version of the last render, unless that was of another chart.
pub(super) fn rendered_version<'a>(addon: &Addon, known: &'a AddonStatus) -> Option<&'a str> {
    let is_same = known.chosen_for.as_ref()?.name == addon.spec.chart.name;
    known.version.as_deref().filter(|_| is_same)
}

pub(super) fn pack_release(
    filter: &ApiFilter,
    addon: &Addon,
    release_request: &ReleaseRenderRequest<'_>,
    release: Release,
) -> Result<PackedRender, Outcome> {
    let Content {
        mut objects,
        mut skipped_hooks,
        mut assumed,
        namespace,
    } = release.content;
    if release.counts.is_empty() {
        let message = "The chart renders nothing with these values.";
        return Err(Outcome::Refused(Why::new(
            reasons::NOTHING_RENDERED,
            message,
        )));
    }
    // No placement selects a reserved Namespace, so an envelope brings it.
    let is_reserved = |it: &&Value| {
        let id = ObjectId::of(it);
        filter.is_reserved(id.name) && is_allowed_app_namespace(&id)
    };
    if let Some(own) = namespace.as_ref().filter(is_reserved) {
        // The variants that were not rendered again have it already.
        objects.retain(|it| ObjectId::of(it) != ObjectId::of(own));
        objects.push(own.clone());
    }
    let permitted = &release_request.request.reserved_namespaces;
    let rules = Rules {
        refuses: &|object| refusal(filter, permitted, object),
        is_reserved: &|namespace| filter.is_reserved(namespace),
        permitted,
    };
    let name = release_request.addon;
    let envelopes = match addon.spec.placement.inline {
        Some(_) => pack_for_namespace(name, objects, &rules, &addon.spec.namespace)?,
        None => pack(name, objects, &rules)?,
    };
    skipped_hooks.truncate(HOOKS);
    assumed.truncate(KINDS);
    Ok(PackedRender {
        chart_digest: release_request.request.chart_digest.clone(),
        details: release.details,
        envelopes,
        objects: release.counts,
        skipped_hooks,
        assumed,
        namespace,
        is_reproducible: release.is_reproducible,
    })
}

/// Why an object is never placed. A chart may bring a reserved Namespace of its own, if the Addon names it.
fn refusal(filter: &ApiFilter, permitted: &[String], object: &Value) -> Option<String> {
    let (why, id) = (filter.refuses_enveloped(object)?, ObjectId::of(object));
    if !is_allowed_app_namespace(&id) || !filter.is_reserved(id.name) {
        return Some(why);
    }
    let is_named = permitted.iter().any(|it| it == id.name);
    (!is_named).then(|| format!("{why}; allow it in spec.reservedNamespaces"))
}

/// Why an Addon can't be installed into its namespace.
pub(super) fn check_target_namespace(addon: &Addon, filter: &ApiFilter) -> Option<Why> {
    let namespace = &addon.spec.namespace;
    let is_listed = addon
        .spec
        .reserved_namespaces
        .iter()
        .flatten()
        .any(|it| it == namespace);
    let advice = match (is_hub_namespace(namespace), is_listed) {
        _ if !filter.is_reserved(namespace) => return None,
        (true, _) => {
            "so nothing can be placed in it; create the Addon again with another namespace"
        }
        (false, false) => {
            "so the Addon must list it in spec.reservedNamespaces, or be created again with another namespace"
        }
        (false, true) => return None,
    };
    Some(Why::new(
        reasons::NAMESPACE_RESERVED,
        format!("Namespace {namespace} is reserved, {advice}"),
    ))
}

/// Identifies the chart among others with the same name: by the digest from the repository, or from the archive
/// itself.
pub(super) fn chart_digest(chosen: &ChosenVersion, archive: &Archive) -> String {
    chosen
        .version
        .digest
        .clone()
        .unwrap_or_else(|| archive.digest.to_string())
}

/// Why there is no render.
pub(super) fn outcome_message(outcome: Outcome) -> String {
    match outcome {
        Outcome::Refused(why) | Outcome::Waits(why) | Outcome::Failed(why, _) => why.message.full,
        other @ Outcome::Rendered(_) => format!("{other:?}"),
    }
}
