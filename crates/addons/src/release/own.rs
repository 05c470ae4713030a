//! Renders a chart for one cluster, so that it has its own generated values ([`windlass_objects::generated::own`]).

use serde_json::Value;
use windlass_api::addon::render::RenderOptions;
use windlass_objects::Cluster;
use windlass_objects::generated::GeneratedFields;

use super::chart::PreparedChart;
use super::fleet::{FleetVariants, VariantGroup};
use super::{ReleaseRenderRequest, variant};
use crate::manifests::RenderedObjectKey;
use crate::placed::Outcome;

impl ReleaseRenderRequest<'_> {
    /// The cluster's objects with their marks. `self.previous` is the hub's render, and `own` the cluster's last one.
    ///
    /// # Errors
    /// The chart can't be rendered.
    pub async fn render_for_cluster(
        &self,
        cluster: Cluster<'_>,
        own: &[Value],
    ) -> Result<Vec<Value>, Outcome> {
        let fleet =
            FleetVariants::of(self.options.values_rules(), &[cluster]).map_err(Outcome::Refused)?;
        let without_rules = VariantGroup::default();
        let group = fleet.groups.first().unwrap_or(&without_rules);
        if !group.can_render() {
            return Err(fleet.waiting_outcome());
        }
        let fill = |it: &Value| match group.samples.first() {
            Some(sample) => sample.filling.fill_placeholders(it),
            None => it.clone(),
        };
        let hubs = ReleaseRenderRequest {
            fleet: &fleet,
            ..*self
        }
        .previous_variant_objects(&group.rules);
        let shared = hubs
            .iter()
            .filter(|it| GeneratedFields::of(it).is_some_and(|it| it.is_shared));
        let mut previous = Vec::from_iter(shared.map(fill));
        let keys = Vec::from_iter(previous.iter().map(RenderedObjectKey::of));
        previous.extend(
            own.iter()
                .filter(|it| !keys.contains(&RenderedObjectKey::of(it)))
                .cloned(),
        );
        let release = ReleaseRenderRequest {
            options: &self.options_with_past_rotations(),
            previous: &previous,
            ..*self
        };
        let group = VariantGroup::of_values(group.values.iter().map(fill).collect());
        let chart = PreparedChart::prepare(self.archive, self.options).await?;
        Ok(variant::render(&release, &chart, &group, &previous)
            .await?
            .content
            .objects)
    }

    /// A cluster may get a rotation after the spec has been reverted.
    fn options_with_past_rotations(&self) -> RenderOptions {
        let mut options = self.options.clone();
        for object in self.previous {
            if let Some(marks) = GeneratedFields::of(object) {
                let rotations = options.rotations.get_or_insert_default();
                let number = rotations
                    .entry(RenderedObjectKey::of(object).name)
                    .or_default();
                *number = marks.rotation.max(*number);
            }
        }
        options
    }
}
