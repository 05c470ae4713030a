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

use super::Order;
use super::chart::Chart;
use super::fleet::{Group, Sample};
use super::generated::{self, Evidence, Rotations};
use super::proof::{self, Proof};
use crate::manifests::{Content, Key};
use crate::placed::{Outcome, Why};
use crate::render::{Output, RenderError, RenderFault, Run, can_look_up};

pub(super) struct Made {
    pub content: Content,
    pub is_reproducible: bool,
    /// See [`windlass_render::variants::Variant::rejected`].
    pub rejected: BTreeMap<String, String>,
}

struct Helm<'a> {
    order: &'a Order<'a>,
    chart: &'a Chart,
}

impl Helm<'_> {
    /// A placeholder would fail a schema's pattern, so only real values are checked.
    async fn run(&self, run: Run<'_>) -> Result<Output, RenderError> {
        let order = self.order;
        let checked = self.chart.checked.as_deref().filter(|_| run.checks_schema);
        let run = Run {
            hooks: order.options.hooks.unwrap_or_default(),
            crds: order.options.crds.unwrap_or_default(),
            checks_schema: checked.is_some(),
            ..run
        };
        let archive = checked.unwrap_or(order.archive);
        let output = order
            .renderer
            .run(order.request, archive, order.scope_of, run)
            .await?;
        // The result must not be stored under the digest for another version.
        if output.rendered.helm_version != order.helm {
            let what = "Helm was replaced while the hub rendered the chart; the hub will retry";
            return Err(RenderError::new(RenderFault::HelmFailed, what));
        }
        Ok(output)
    }

    /// Compares each sample. Returns the values that the chart rejects, unless it rejects all.
    async fn try_samples(
        &self,
        samples: &[Sample],
        base: Run<'_>,
        proof: &mut Proof<'_>,
    ) -> Result<BTreeMap<String, String>, Outcome> {
        let mut rejected = BTreeMap::new();
        for sample @ Sample { cluster, filling } in samples {
            let fill = |all: &[Value]| Vec::from_iter(all.iter().map(|it| filling.fill(it)));
            let (values, existing) = (fill(base.values), fill(base.existing));
            match self
                .run(Run {
                    values: &values,
                    existing: &existing,
                    checks_schema: true,
                    ..base
                })
                .await
            {
                Ok(real) => proof.compare(sample, &real.rendered.content.objects)?,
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
    order: &Order<'_>,
    chart: &Chart,
    group: &Group,
    previous: &[Value],
) -> Result<Made, Outcome> {
    let helm = Helm { order, chart };
    let base = Run {
        values: &group.values,
        ..Run::default()
    };
    let rotations = Rotations::of(order.options, order.previous);
    let seen = Vec::from_iter(previous.iter().filter(|it| !rotations.is_due(it)).cloned());
    let first = Run {
        existing: &seen,
        checks_schema: group.variables.is_empty(),
        ..base
    };
    let first = helm.run(first).await?.rendered.content.objects;
    let keys = Key::index(&first);
    let besides = seen.iter().filter(|it| !keys.contains_key(&Key::of(it)));
    let existing = Vec::from_iter(first.iter().chain(besides).cloned());
    let second = helm
        .run(Run {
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
        return Err(refused(reasons::VARIABLE_TRANSFORMED, message.to_owned()));
    }
    let mut proof = Proof::new(group, &first, &content.objects)?;
    let samples = &group.samples[..group.samples.len().min(if blind.is_some() { 2 } else { 3 })];
    let rejected = helm
        .try_samples(
            samples,
            Run {
                existing: &existing,
                ..base
            },
            &mut proof,
        )
        .await?;
    let checksums = proof.checksums;
    proof::mix_into(&checksums, &mut content.objects);
    let evidence = Evidence {
        values: &[slice::from_ref(&order.request.values), &group.values].concat(),
        previous,
        first: &first,
        existing: &existing,
        blind: blind.as_deref(),
        looked_up: &second.looked_up,
        has_unanswered_lookups: chart.generates_on_install
            || chart.mentions_lookup && !can_look_up(order.helm),
        rotations: &rotations,
    };
    generated::mark(&evidence, &mut content.objects)
        .map_err(|why| refused(reasons::GENERATED_VALUES_CONFLICT, why))?;
    check_hooks(&content.objects)?;
    Ok(Made {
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
    hooks::check(&manifests).map_err(|why| refused(RenderFault::ObjectRejected.reason(), why))
}

fn refused(reason: &'static str, message: String) -> Outcome {
    Outcome::Refused(Why::new(reason, message))
}
