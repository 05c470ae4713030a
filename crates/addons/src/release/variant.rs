//! Renders one variant, in at most nine runs of Helm.
//!
//! | run | `lookup` sees | shows |
//! |---|---|---|
//! | first | the last release | |
//! | second | the first run, and what the last release had besides | the result, and which fields are random |
//! | both again, if the chart has asked for an object of another kind that has random fields | also that object | whether the chart keeps those |
//! | two probes, if fields are still random, and the chart has skipped hooks or has asked for a Namespace | also those | which fields `helm install` would keep |
//! | blind, if a `lookup` has found something | nothing | which fields come from a `lookup` |
//! | samples, with the values of real clusters | the result | whether the chart only passes variables on |

use std::collections::{BTreeMap, BTreeSet};
use std::slice;
use std::sync::Arc;

use serde_json::Value;
use windlass_api::addon::render::{CrdPolicy, HookPolicy};
use windlass_api::registry::{keys, reasons};
use windlass_api::text;
use windlass_objects::fields::leaves;
use windlass_objects::hooks;
use windlass_objects::manifest::Manifest;
use windlass_objects::variants::may_have_placeholder;

use super::ReleaseRenderRequest;
use super::chart::PreparedChart;
use super::fleet::{SampleCluster, VariantGroup};
use super::generated::{self, Rotations, VariantRuns};
use super::proof::{self, PlaceholderVerifier, RenderedField};
use crate::manifests::{self, Content, RenderedObjectKey};
use crate::placed::{Outcome, Why};
use crate::render::{HelmRunOptions, HelmRunOutput, LookupRecord, RenderError, RenderFault};
use crate::render_error::LONGEST;

pub(super) struct RenderedVariant {
    pub content: Content,
    pub is_reproducible: bool,
    /// See [`windlass_objects::variants::Variant::rejected`].
    pub rejected: BTreeMap<String, String>,
}

struct VariantRenderer<'a> {
    release_request: &'a ReleaseRenderRequest<'a>,
    chart: &'a PreparedChart,
}

/// The first and the second run.
struct RunPair {
    first: Vec<Value>,
    /// What the second run could look up.
    existing: Vec<Value>,
    second: Content,
    lookups: LookupRecord,
    also_found: Vec<RenderedObjectKey>,
}

impl RunPair {
    /// The fields of these objects that differ between the runs.
    fn unstable_fields<'k>(
        &self,
        keys: impl IntoIterator<Item = &'k RenderedObjectKey>,
    ) -> BTreeSet<RenderedField> {
        let [first, second] =
            [&self.first, &self.second.objects].map(|it| RenderedObjectKey::index_objects(it));
        let mut fields = BTreeSet::new();
        for key in keys {
            let Some((first, second)) = first.get(key).zip(second.get(key)) else {
                continue;
            };
            let [first, second] = [*first, *second].map(generated::normalize_string_data);
            let differing = leaves(&second)
                .into_iter()
                .filter(|(at, it)| first.pointer(at) != Some(it));
            fields.extend(differing.map(|(pointer, _)| RenderedField {
                object: key.clone(),
                pointer,
            }));
        }
        fields
    }
}

impl VariantRenderer<'_> {
    /// A placeholder would fail a schema's pattern, so only real values are checked.
    async fn run(&self, run: HelmRunOptions<'_>) -> Result<HelmRunOutput, RenderError> {
        let release_request = self.release_request;
        let checked = self.chart.checked.as_deref().filter(|_| run.checks_schema);
        let crds = release_request.options.crds.unwrap_or_default();
        let run = HelmRunOptions {
            hooks: match run.is_probe {
                true => HookPolicy::Run,
                false => release_request.options.hooks.unwrap_or_default(),
            },
            crds,
            crds_folder: (crds == CrdPolicy::Place).then_some(&self.chart.crds_folder),
            checks_schema: checked.is_some(),
            ..run
        };
        let archive = checked.unwrap_or(release_request.archive);
        // A kind stays cluster-scoped when the chart drops its CRD.
        let scope_of = |group: &str, kind: &str| {
            (release_request.scope_of)(group, kind)
                .or_else(|| manifests::scope_in_render(release_request.previous, group, kind))
        };
        let output = release_request
            .renderer
            .run(release_request.request, archive, &scope_of, run)
            .await?;
        // Runs of different versions can't be compared.
        if output.rendered.helm_version != release_request.helm {
            let what = "Helm was replaced while the hub rendered the chart; the hub will retry";
            return Err(RenderError::new(RenderFault::HelmFailed, what));
        }
        Ok(output)
    }

    async fn run_twice(&self, first: HelmRunOptions<'_>) -> Result<RunPair, RenderError> {
        let objects = self.run(first).await?.rendered.content.objects;
        let keys = RenderedObjectKey::index_objects(&objects);
        let besides = first
            .existing
            .iter()
            .filter(|it| !keys.contains_key(&RenderedObjectKey::of(it)));
        let existing = Vec::from_iter(objects.iter().chain(besides).cloned());
        let second = HelmRunOptions {
            existing: &existing,
            checks_schema: false,
            ..first
        };
        let second = self.run(second).await?;
        Ok(RunPair {
            first: objects,
            existing,
            second: second.rendered.content,
            lookups: second.lookups,
            also_found: first.also_found.to_vec(),
        })
    }

    /// Lets the chart find an object of any kind, but only if that keeps a random field.
    async fn run_keeping_values(&self, first: HelmRunOptions<'_>) -> Result<RunPair, Outcome> {
        let plain = self.run_twice(first).await?;
        let random = plain.unstable_fields(&plain.lookups.withheld);
        let mut also_found = Vec::from_iter(random.iter().map(|it| it.object.clone()));
        also_found.dedup();
        if also_found.is_empty() {
            return Ok(plain);
        }
        let finding = HelmRunOptions {
            also_found: &also_found,
            ..first
        };
        let error = match self.run_twice(finding).await {
            Ok(runs) if random.is_subset(&runs.unstable_fields(&also_found)) => return Ok(plain),
            Ok(runs) => return Ok(runs),
            Err(error) if error.fault == RenderFault::ChartRejected => error,
            Err(error) => return Err(error.into()),
        };
        let Some(RenderedField { object, pointer }) =
            random.iter().find(|it| generated::can_be_kept(&it.pointer))
        else {
            return Ok(plain);
        };
        let message = format!(
            "The hub can't keep the generated value in {pointer} of {} {}: the chart looks that object up, and fails \
             without the fields that a cluster adds to it; set the value in spec.values. {error}",
            object.kind, object.name
        );
        Err(refused_outcome(
            reasons::GENERATED_VALUES_CONFLICT,
            text::shortened(&message, LONGEST),
        ))
    }

    /// The random fields that follow from what only a cluster has: a skipped hook, or a Namespace and its UID.
    async fn fields_kept_on_clusters(
        &self,
        first: HelmRunOptions<'_>,
        runs: &RunPair,
    ) -> Result<Vec<RenderedField>, RenderError> {
        if runs.second.skipped_hooks.is_empty() && !runs.lookups.misses_a_namespace() {
            return Ok(Vec::new());
        }
        let keys = RenderedObjectKey::index_objects(&runs.second.objects);
        let mut random = runs.unstable_fields(keys.keys());
        random.retain(|it| generated::can_be_kept(&it.pointer));
        if random.is_empty() {
            return Ok(Vec::new());
        }
        let probe = HelmRunOptions {
            also_found: &runs.also_found,
            checks_schema: false,
            is_probe: true,
            ..first
        };
        let probe = match self.run_twice(probe).await {
            Ok(probe) => probe,
            // The chart needs more of a cluster than a probe has, which says nothing about these fields.
            Err(error) if error.fault.is_terminal() => return Ok(Vec::new()),
            Err(error) => return Err(error),
        };
        let rendered = RenderedObjectKey::index_objects(&probe.second.objects);
        let unstable = probe.unstable_fields(keys.keys());
        random.retain(|it| rendered.contains_key(&it.object) && !unstable.contains(it));
        Ok(Vec::from_iter(random))
    }

    /// A CRD from `crds/` that has no mark would overwrite somebody else's.
    fn check_crds_are_known(&self, objects: &[Value]) -> Result<(), RenderError> {
        let is_placed = self.release_request.options.crds.unwrap_or_default() == CrdPolicy::Place;
        let has_crds = objects
            .iter()
            .any(|it| it["kind"] == "CustomResourceDefinition");
        let Some(why) = self.chart.unread.as_ref().filter(|_| is_placed && has_crds) else {
            return Ok(());
        };
        let message = format!(
            "The hub can't tell which CRDs are from the folder crds/, because it can't read the archive: {why}; publish \
             the chart again with `helm package`, or set spec.crds to Skip"
        );
        Err(RenderError::new(RenderFault::ChartRejected, message))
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
    let runs = helm.run_keeping_values(first).await?;
    let kept_on_clusters = helm.fields_kept_on_clusters(first, &runs).await?;
    let RunPair {
        first,
        existing,
        second: mut content,
        lookups,
        also_found,
    } = runs;
    helm.check_crds_are_known(&content.objects)?;
    let blind = match lookups.found.is_empty() {
        true => None,
        false => Some(helm.run(base).await?.rendered.content.objects),
    };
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
                also_found: &also_found,
                ..base
            },
            &mut proof,
        )
        .await?;
    let checksums = proof.checksums;
    proof::add_variables_to_checksums(&checksums, &mut content.objects);
    let evidence = VariantRuns {
        addon: release_request.addon,
        values: &[
            slice::from_ref(&release_request.request.values),
            &group.values,
        ]
        .concat(),
        previous,
        first: &first,
        existing: &existing,
        blind: blind.as_deref(),
        looked_up: &lookups.found,
        has_unanswered_lookups: chart.generates_on_install,
        kept_on_clusters: &kept_on_clusters,
        rotations: &rotations,
    };
    generated::mark_generated_values(&evidence, &mut content.objects)
        .map_err(|why| refused_outcome(reasons::GENERATED_VALUES_CONFLICT, why))?;
    manifests::crds_folder::complete_marks(
        &mut content.objects,
        previous,
        release_request.previous_version,
    );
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
