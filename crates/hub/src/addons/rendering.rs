//! From a selected version to envelopes: downloads the archive, renders it twice with Helm, and packs the objects.

use std::collections::{BTreeMap, BTreeSet};

use kube::ResourceExt;
use serde_json::Value;
use windlass_addons::archive::Archive;
use windlass_addons::manifests::{Content, Scopes};
use windlass_addons::pack::{Envelope, Rules, pack};
use windlass_addons::placed::{Outcome, Placed, Why};
use windlass_addons::render::{RenderError, RenderFault, RenderRequest};
use windlass_addons::{Fault, Source, archive};
use windlass_api::ObjectKey;
use windlass_api::addon::{Addon, AddonStatus, RenderedEnvelope};
use windlass_cluster::{ApiError, clock};
use windlass_status::digest::Digest;

use super::addon::AddonActor;
use super::choice::Chosen;
use super::slots::{ARCHIVES, FETCHES, Slot};
use super::source;

/// Maximum number of hooks in a status.
const HOOKS: usize = 50;

/// Maximum number of kinds in a status.
const KINDS: usize = 20;

pub(super) struct Made {
    /// Digest of the render's inputs.
    pub digest: Digest,
    /// Digest of the chart.
    pub chart_digest: String,
    /// Helm's version.
    pub helm: String,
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
pub(super) fn request(addon: &Addon, chart_digest: String) -> RenderRequest {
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

/// Like [`request`], for the selected version. Returns `None` if the chart's digest is known only from its archive.
pub(super) fn input(addon: &Addon, known: &AddonStatus, chosen: &Chosen) -> Option<RenderRequest> {
    let digest = if chosen.is_kept {
        known.chart_digest.clone()
    } else {
        chosen.version.digest.clone()
    };
    Some(request(addon, digest?))
}

/// Reason while other charts are being downloaded.
pub(super) const QUEUED: &str = "ChartQueued";

impl AddonActor {
    /// The archive of the selected version.
    pub(super) async fn archive(
        &self,
        addon: &Addon,
        chosen: &Chosen,
    ) -> Result<Result<Held, Outcome>, ApiError> {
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
            return waits("RepositoryNotFound", message);
        };
        let lookup = source::of(&self.world.addons, &self.writer, &repository).await?;
        let source: Source = match lookup {
            Ok(found) => found.source,
            Err(problem) => {
                let message = format!("AddonRepository {name}: {}", problem.message());
                return waits("RepositoryNotReady", message);
            }
        };
        let limits = archive::Limits::default();
        let asks = self.slots.take(name, &addon.name_any(), clock::monotonic());
        let Some(mut slot) = asks else {
            let message = format!(
                "Waiting to download the chart from AddonRepository {name}: the hub runs at most {FETCHES} \
                 downloads at once per repository, and {ARCHIVES} in total"
            );
            return waits(QUEUED, message);
        };
        let fetched = archive::fetch(&source, &choice.name, &chosen.version, &limits).await;
        slot.fetched(clock::monotonic());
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
                let why = Why::new("ChartRepublished", message);
                return Ok(Err(Outcome::Refused(why)));
            }
            Err(failure) => {
                let why = Why::new("ChartNotAvailable", failure.to_string());
                return Ok(Err(match failure.fault() {
                    Some(_) => Outcome::Refused(why),
                    None => Outcome::Failed(why, failure.retry_after()),
                }));
            }
        };
        Ok(Ok(Held {
            archive,
            _slot: slot,
        }))
    }
}

/// An archive in memory, and the slot that it occupies.
pub(super) struct Held {
    pub archive: Archive,
    _slot: Slot,
}

/// Renders the chart twice, and packs the result into envelopes.
pub(super) async fn make(
    actor: &AddonActor,
    addon: &Addon,
    chosen: &Chosen,
    archive: &Archive,
    helm: &str,
    digest: Digest,
) -> Result<Result<Made, Outcome>, ApiError> {
    let chart_digest = chart_digest(chosen, archive);
    let request = request(addon, chart_digest.clone());
    let (content, is_reproducible) = match twice(actor, &request, archive, helm).await? {
        Ok(found) => found,
        Err(error) => return Ok(Err(failed(&error))),
    };
    let counts = content.counts();
    let Content {
        objects,
        mut skipped_hooks,
        mut assumed,
        namespace,
    } = content;
    let rules = Rules {
        refuses: &|object| actor.filter.refuses_enveloped(object),
        is_reserved: &|namespace| actor.filter.is_reserved(namespace),
        permitted: &request.reserved_namespaces,
    };
    let envelopes = match pack(&addon.name_any(), objects, &rules) {
        Ok(envelopes) => envelopes,
        Err(error) => return Ok(Err(failed(&error))),
    };
    if envelopes.is_empty() {
        let message = "The chart renders nothing with these values.";
        return Ok(Err(Outcome::Refused(Why::new("NothingRendered", message))));
    }
    skipped_hooks.truncate(HOOKS);
    assumed.truncate(KINDS);
    Ok(Ok(Made {
        digest,
        chart_digest,
        helm: helm.to_owned(),
        envelopes,
        objects: counts,
        skipped_hooks,
        assumed,
        namespace,
        is_reproducible,
    }))
}

/// Renders the chart twice. Returns the result, and whether both renders are equal.
async fn twice(
    actor: &AddonActor,
    request: &RenderRequest,
    archive: &Archive,
    helm: &str,
) -> Result<Result<(Content, bool), RenderError>, ApiError> {
    let scopes = Scopes::of(actor.discovery.preferred().await?);
    let scope_of = |group: &str, kind: &str| scopes.get(group, kind);
    let render = || actor.renderer.render(request, &archive.bytes, &scope_of);
    // Only the digest of the first render is kept, because a render can be large.
    let (first, by) = match render().await {
        Ok(rendered) => (rendered.digest(), rendered.helm_version),
        Err(error) => return Ok(Err(error)),
    };
    Ok(render().await.and_then(|rendered| {
        // Helm changed during the render. The result must not be stored under the digest for the other version.
        if by != helm || rendered.helm_version != helm {
            let what = "Helm was replaced while the hub rendered the chart; the hub will retry";
            return Err(RenderError::new(RenderFault::HelmFailed, what));
        }
        let is_reproducible = rendered.digest() == first;
        Ok((rendered.content, is_reproducible))
    }))
}

/// Identifies the chart among others with the same name: by the digest from the repository, or from the archive
/// itself.
fn chart_digest(chosen: &Chosen, archive: &Archive) -> String {
    chosen
        .version
        .digest
        .clone()
        .unwrap_or_else(|| archive.digest.to_string())
}

/// Reports envelopes outside the Addon's namespace. A placement that the hub creates selects only that namespace, so
/// the user must create the placement for such a chart.
pub(super) fn strays(addon: &Addon, listed: &[RenderedEnvelope]) -> Option<Placed> {
    addon.spec.placement.inline.as_ref()?;
    let own = &addon.spec.namespace;
    let others: BTreeSet<&String> = listed
        .iter()
        .filter_map(|envelope| envelope.namespace.as_ref())
        .collect();
    let others: Vec<&str> = others
        .into_iter()
        .filter(|namespace| *namespace != own)
        .map(String::as_str)
        .collect();
    (!others.is_empty()).then(|| {
        let message = format!(
            "The chart also renders objects in namespaces other than {own}: {}; change its values, or set \
             spec.placement.ref to a ClusterResourcePlacement that selects these namespaces",
            others.join(", ")
        );
        Placed::Refused(Why::new("OtherNamespaces", message))
    })
}

pub(super) fn failed(error: &RenderError) -> Outcome {
    let why = Why::new(error.fault.reason(), &error.message);
    if error.fault.is_terminal() {
        Outcome::Refused(why)
    } else {
        Outcome::Failed(why, None)
    }
}
