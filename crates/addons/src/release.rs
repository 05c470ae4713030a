//! Everything that an Addon places, from several runs of Helm.
//!
//! ```text
//! rules + clusters ─▶ fleet (which variants) ─▶ variant (runs Helm) ─▶ store (each distinct object once) ─▶ pack
//!                                                 │ chart: the archive with a safe schema
//!                                                 │ generated: marks the values that clusters keep
//!                                                 │ proof: the chart only passes variables on
//! ```
//!
//! `own` renders one variant again, for the generated values of a single cluster.

mod chart;
pub mod fleet;
mod generated;
pub mod notes;
mod own;
mod proof;
mod store;
mod variant;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use windlass_api::addon::render::{
    HookPolicy, RenderDetails, RenderOptions, VariantState, VariantStatus, variant_name,
};
use windlass_api::registry::{keys, reasons};
use windlass_api::text;
use windlass_objects::fields::unannotate;
use windlass_objects::generated::GeneratedFields;
use windlass_objects::variants::{Variant, VariantTable, belongs_to_variant};
use windlass_status::Digest;

use self::chart::PreparedChart;
use self::fleet::{FleetVariants, VariantGroup};
use self::store::VariantObjectStore;
use crate::manifests::{Content, RenderedObjectKey, ScopeOf};
use crate::placed::{Outcome, Why};
use crate::render::{RenderFault, RenderRequest, Renderer};

/// The most variants of an Addon.
const MOST_VARIANTS: usize = 32;
/// An annotation of each snapshot repeats the table.
const LARGEST_TABLE: usize = 64 * 1024;
/// The most entries of a list in the status.
const LISTED: usize = 50;

/// The inputs of a release.
pub struct ReleaseRenderRequest<'a> {
    pub renderer: &'a Renderer,
    /// The version of Helm that all runs must have.
    pub helm: &'a str,
    pub addon: &'a str,
    pub request: &'a RenderRequest,
    pub options: &'a RenderOptions,
    pub archive: &'a [u8],
    pub scope_of: &'a ScopeOf<'a>,
    pub fleet: &'a FleetVariants,
    /// The objects of the last release, as its envelopes hold them.
    pub previous: &'a [Value],
    /// The chart's version in the last release, unless that had another chart.
    pub previous_version: Option<&'a str>,
    pub scope: RenderScope,
}

/// What to render.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RenderScope {
    All,
    /// The last release had the same inputs. So its variants keep their objects, including random values.
    MissingVariants,
}

pub struct Release {
    /// The objects as envelopes hold them.
    pub content: Content,
    /// The number of objects of each kind, in any variant.
    pub counts: BTreeMap<String, i32>,
    pub is_reproducible: bool,
    pub details: RenderDetails,
}

/// The digest of a render's inputs. Options that have their defaults don't count. The status stores the digest, so
/// another format would render every Addon again.
#[must_use]
pub fn digest(request: &RenderRequest, options: &RenderOptions, helm: &str) -> Digest {
    let effective = RenderOptions {
        hooks: options.hooks.filter(|it| *it != HookPolicy::Skip),
        crds: options.crds.filter(|it| *it != Default::default()),
        // It changes no object.
        values_schema: None,
        cluster_values: options.cluster_values.clone().filter(|it| !it.is_empty()),
        rotations: options.rotations.clone().filter(|it| !it.is_empty()),
    };
    match effective == RenderOptions::default() {
        true => request.digest(helm),
        false => Digest::of_json(&json!([request.digest(helm).to_string(), effective])),
    }
}

impl ReleaseRenderRequest<'_> {
    /// # Errors
    /// Why there is no new version.
    pub async fn render(&self) -> Result<Release, Outcome> {
        let chart = PreparedChart::prepare(self.archive, self.options).await?;
        let mut release = Release {
            content: Content::default(),
            counts: BTreeMap::new(),
            is_reproducible: true,
            details: RenderDetails::default(),
        };
        if self.fleet.rules.is_empty() {
            let made = variant::render(
                self,
                &chart,
                &VariantGroup::default(),
                &self.previous_variant_objects(&[]),
            )
            .await?;
            (release.content, release.is_reproducible) = (made.content, made.is_reproducible);
        } else {
            self.render_variants(&chart, &mut release).await?;
        }
        release.details.unchecked_schema = chart.unchecked;
        release.summarize();
        Ok(release)
    }

    fn previous_variant_table(&self) -> Option<VariantTable> {
        self.previous.iter().find_map(VariantTable::of)
    }

    /// The objects that the clusters of a variant had in the last release.
    fn previous_variant_objects(&self, rules: &[String]) -> Vec<Value> {
        let Some(table) = self.previous_variant_table() else {
            return self.previous.to_vec();
        };
        // The values of any other variant are not meant for these clusters.
        let Some(variant) = self.fleet.previous_variant(&table, rules) else {
            return Vec::new();
        };
        let id = table.variant_id(&variant.rules);
        let own = self
            .previous
            .iter()
            .filter(|it| belongs_to_variant(it, &id));
        let mut own = Vec::from_iter(own.cloned());
        own.iter_mut()
            .for_each(|it| unannotate(it, keys::ADDON_VARIANTS));
        own
    }

    /// The variants that keep their objects. Those without a cluster go only if there is no room for them.
    fn kept_variants(&self) -> Vec<Variant> {
        let table = self
            .previous_variant_table()
            .filter(|_| self.scope == RenderScope::MissingVariants);
        let mut kept = table.map(|it| it.variants).unwrap_or_default();
        kept.retain(|it| it.state == VariantState::Rendered);
        let is_unused = |it: &Variant| self.fleet.group(&it.rules).is_none();
        if self.fleet.groups.len() + kept.iter().filter(|it| is_unused(it)).count() > MOST_VARIANTS
        {
            kept.retain(|it| !is_unused(it));
        }
        kept
    }

    async fn render_variants(
        &self,
        chart: &PreparedChart,
        release: &mut Release,
    ) -> Result<(), Outcome> {
        let mut table = VariantTable {
            addon: self.addon.to_owned(),
            rules: self.fleet.rules.clone(),
            variants: self.kept_variants(),
        };
        let mut store = VariantObjectStore::default();
        for kept in &table.variants {
            store.add(
                &table.variant_id(&kept.rules),
                self.previous_variant_objects(&kept.rules),
            );
        }
        let mut first_failure = None;
        for group in &self.fleet.groups {
            if table.variants.iter().any(|it| it.rules == group.rules) {
                continue;
            }
            let mut variant = group.unrendered_variant();
            if group.can_render() {
                match variant::render(
                    self,
                    chart,
                    group,
                    &self.previous_variant_objects(&group.rules),
                )
                .await
                {
                    Ok(mut made) => {
                        variant.rejected = std::mem::take(&mut made.rejected);
                        variant.state = VariantState::Rendered;
                        store.add(&table.variant_id(&group.rules), release.merge_variant(made));
                    }
                    Err(Outcome::Refused(why)) if !RenderFault::is_of_helm(why.reason) => {
                        variant.state = VariantState::Failed;
                        variant.error = Some(text::shortened(
                            &format!("{}: {}", why.reason, why.message),
                            800,
                        ));
                        let message =
                            format!("Variant {}: {}", variant_name(&group.rules), why.message);
                        first_failure.get_or_insert(Why::new(why.reason, message));
                    }
                    Err(other) => return Err(other),
                }
            }
            table.variants.push(variant);
        }
        if !table
            .variants
            .iter()
            .any(|it| it.state == VariantState::Rendered)
        {
            return Err(
                first_failure.map_or_else(|| self.fleet.waiting_outcome(), Outcome::Refused)
            );
        }
        release.content.objects = store.finish()?;
        release.add_variant_table(table)
    }
}

impl Release {
    /// Takes what a variant says about the whole release, and returns its objects.
    fn merge_variant(&mut self, made: variant::RenderedVariant) -> Vec<Value> {
        self.is_reproducible &= made.is_reproducible;
        let (all, new) = (&mut self.content, made.content);
        all.namespace = all.namespace.take().or(new.namespace);
        add_missing(&mut all.skipped_hooks, new.skipped_hooks);
        add_missing(&mut all.assumed, new.assumed);
        new.objects
    }

    fn add_variant_table(&mut self, mut table: VariantTable) -> Result<(), Outcome> {
        table
            .variants
            .sort_unstable_by(|a, b| a.rules.cmp(&b.rules));
        let object = table.to_object();
        if object.to_string().len() > LARGEST_TABLE {
            let message = format!(
                "The selectors and variables of spec.clusterValues have more than {} KiB in all variants; use fewer",
                LARGEST_TABLE / 1024
            );
            return Err(Outcome::Refused(Why::new(
                reasons::INVALID_CLUSTER_VALUES,
                message,
            )));
        }
        self.content.objects.push(object);
        let statuses = table.variants.into_iter().map(|it| VariantStatus {
            rules: it.rules,
            clusters: 0,
            state: it.state,
            error: it.error,
        });
        self.details.variants = Some(statuses.collect());
        Ok(())
    }

    fn summarize(&mut self) {
        let objects = || {
            self.content
                .objects
                .iter()
                .filter(|it| VariantTable::of(it).is_none())
        };
        for key in BTreeSet::from_iter(objects().map(RenderedObjectKey::of)) {
            *self.counts.entry(key.kind).or_default() += 1;
        }
        let kept =
            objects().filter(|it| GeneratedFields::of(it).is_some_and(|it| !it.kept.is_empty()));
        let kept = BTreeSet::from_iter(
            kept.map(RenderedObjectKey::of)
                .map(|it| format!("{}/{}", it.kind, it.name)),
        );
        self.details.generated_values =
            (!kept.is_empty()).then(|| kept.into_iter().take(LISTED).collect());
    }
}

/// Appends the entries that a list lacks.
pub fn add_missing(list: &mut Vec<String>, more: Vec<String>) {
    for entry in more {
        if !list.contains(&entry) {
            list.push(entry);
        }
    }
}
