//! Renders one variant, in at most five runs of Helm.
//!
//! | run | `lookup` sees | shows |
//! |---|---|---|
//! | first | the last release | |
//! | second | the first run, and what the last release had besides | the result, and which fields are random |
//! | blind, if a `lookup` has found something | nothing | which fields come from a `lookup` |
//! | samples, with the values of real clusters | the result | whether the chart only passes variables on |

use std::collections::BTreeMap;
use std::slice;
use std::sync::Arc;

use serde_json::Value;
use windlass_api::registry::{keys, reasons};
use windlass_api::text;
use windlass_render::hooks;
use windlass_render::manifest::Manifest;
use windlass_render::variants::may_have_placeholder;

use super::ReleaseRenderRequest;
use super::chart::PreparedChart;
use super::fleet::{SampleCluster, VariantGroup};
use super::generated::{self, Rotations, VariantRuns};
use super::proof::{self, PlaceholderVerifier};
use crate::manifests::{Content, RenderedObjectKey};
use crate::placed::{Outcome, Why};
use crate::render::{HelmRunOptions, HelmRunOutput, RenderError, RenderFault, supports_lookup};

pub(super) struct RenderedVariant {
    pub content: Content,
    pub is_reproducible: bool,
    /// See [`windlass_render::variants::Variant::rejected`].
    pub rejected: BTreeMap<String, String>,
}

struct VariantRenderer<'a> {
    release_request: &'a ReleaseRenderRequest<'a>,
    chart: &'a PreparedChart,
}

impl VariantRenderer<'_> {
    /// A placeholder would fail a schema's pattern, so only real values are checked.
    async fn run(&self, run: HelmRunOptions<'_>) -> Result<HelmRunOutput, RenderError> {
        let release_request = self.release_request;
        let checked = self.chart.checked.as_deref().filter(|_| run.checks_schema);
        let run = HelmRunOptions {
            hooks: release_request.options.hooks.unwrap_or_default(),
            crds: release_request.options.crds.unwrap_or_default(),
            checks_schema: checked.is_some(),
            ..run
        };
        let archive = checked.unwrap_or(release_request.archive);
        let output = release_request
            .renderer
            .run(
                release_request.request,
                archive,
                release_request.scope_of,
                run,
            )
            .await?;
        // The result must not be stored under the digest for another version.
        if output.rendered.helm_version != release_request.helm {
            let what = "Helm was replaced while the hub rendered the chart; the hub will retry";
            return Err(RenderError::new(RenderFault::HelmFailed, what));
        }
        Ok(output)
    }

    /// Compares each sample. Returns the values that the chart rejects, unless it rejects all.
    async fn verify_samples(
        &self,
        samples: &[SampleCluster],
        base: HelmRunOptions<'_>,
        proof: &mut PlaceholderVerifier<'_>,
    ) -> Result<BTreeMap<String, String>, Outcome> {
        let mut rejected = BTreeMap::new();
        for sample @ SampleCluster { cluster, filling } in samples {
            let fill =
                |all: &[Value]| Vec::from_iter(all.iter().map(|it| filling.fill_placeholders(it)));
            let (values, existing) = (fill(base.values), fill(base.existing));
            match self
                .run(HelmRunOptions {
                    values: &values,
                    existing: &existing,
                    checks_schema: true,
                    ..base
                })
                .await
            {
                Ok(real) => proof.compare_sample(sample, &real.rendered.content.objects)?,
                Err(error)
                    if error.fault == RenderFault::ChartRejected
                        && rejected.len() + 1 < samples.len() =>
                {
                    rejected.insert(
                        filling.checksum().to_owned(),
                        text::shortened(&error.message, 300),
                    );
                }
                Err(error) => {
                    let message = format!("With the values of cluster {cluster}: {error}");
                    return Err(RenderError::new(error.fault, message).into());
                }
            }
        }
        Ok(rejected)
    }
}

pub(super) async fn render(
    release_request: &ReleaseRenderRequest<'_>,
    chart: &PreparedChart,
    group: &VariantGroup,
    previous: &[Value],
) -> Result<RenderedVariant, Outcome> {
    let helm = VariantRenderer {
        release_request,
        chart,
    };
    let base = HelmRunOptions {
        values: &group.values,
        ..HelmRunOptions::default()
    };
    let rotations = Rotations::of(release_request.options, release_request.previous);
    let seen = Vec::from_iter(previous.iter().filter(|it| !rotations.is_due(it)).cloned());
    let first = HelmRunOptions {
        existing: &seen,
        checks_schema: group.variables.is_empty(),
        ..base
    };
    let first = helm.run(first).await?.rendered.content.objects;
    let keys = RenderedObjectKey::index_objects(&first);
    let besides = seen
        .iter()
        .filter(|it| !keys.contains_key(&RenderedObjectKey::of(it)));
    let existing = Vec::from_iter(first.iter().chain(besides).cloned());
    let second = helm
        .run(HelmRunOptions {
            existing: &existing,
            ..base
        })
        .await?;
    let blind = match second.looked_up.is_empty() {
        true => None,
        false => Some(helm.run(base).await?.rendered.content.objects),
    };
    let mut content = second.rendered.content;
    let is_reproducible = blind.as_ref().unwrap_or(&first) == &content.objects;
    if content
        .namespace
        .as_ref()
        .is_some_and(|it| !group.variables.is_empty() && may_have_placeholder(it))
    {
        let message = "The chart uses a variable in the release's Namespace, which is the same for all clusters; use \
                       an override for that";
        return Err(refused_outcome(
            reasons::VARIABLE_TRANSFORMED,
            message.to_owned(),
        ));
    }
    let mut proof = PlaceholderVerifier::new(group, &first, &content.objects)?;
    let samples = &group.samples[..group.samples.len().min(if blind.is_some() { 2 } else { 3 })];
    let rejected = helm
        .verify_samples(
            samples,
            HelmRunOptions {
                existing: &existing,
                ..base
            },
            &mut proof,
        )
        .await?;
    let checksums = proof.checksums;
    proof::add_variables_to_checksums(&checksums, &mut content.objects);
    let evidence = VariantRuns {
        values: &[
            slice::from_ref(&release_request.request.values),
            &group.values,
        ]
        .concat(),
        previous,
        first: &first,
        existing: &existing,
        blind: blind.as_deref(),
        looked_up: &second.looked_up,
        has_unanswered_lookups: chart.generates_on_install
            || chart.mentions_lookup && !supports_lookup(release_request.helm),
        rotations: &rotations,
    };
    generated::mark_generated_values(&evidence, &mut content.objects)
        .map_err(|why| refused_outcome(reasons::GENERATED_VALUES_CONFLICT, why))?;
    check_hooks(&content.objects)?;
    Ok(RenderedVariant {
        content,
        is_reproducible,
        rejected,
    })
}

fn check_hooks(objects: &[Value]) -> Result<(), Outcome> {
    let annotated = objects
        .iter()
        .filter(|it| !it["metadata"]["annotations"][keys::HOOK].is_null());
    let manifests = Vec::from_iter(annotated.map(|it| Arc::new(Manifest::of_snapshot(it.clone()))));
    hooks::validate_hooks(&manifests)
        .map_err(|why| refused_outcome(RenderFault::ObjectRejected.reason(), why))
}

fn refused_outcome(reason: &'static str, message: String) -> Outcome {
    Outcome::Refused(Why::new(reason, message))
}
