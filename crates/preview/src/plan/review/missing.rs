//! Finds the placements and Addons that pruning would delete, because the files lack them.
//!
//! The hub also has those of other teams. One belongs to the files if the same Application or Kustomization has
//! applied both. Where tracking marks don't tell, it does if it places one of their objects, or one of their charts.
//! A placement also does if a new one has its selectors.

use std::collections::{BTreeMap, BTreeSet};

use kube::core::ObjectMeta;
use kube::{Api, Client, ResourceExt};
use serde_json::{Value, json};
use windlass_api::addon::Addon;
use windlass_api::gitops::{GitOpsTool, SyncUnit};
use windlass_api::registry::keys;
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, text};
use windlass_cluster::cache::once;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_objects::deletion::is_container;
use windlass_plan::identifier::id_of;
use windlass_plan::planner::status::selected_before;
use windlass_plan::selection::proposed::ProposedObjects;
use windlass_views::naming::placement_text;

use super::{ProposedFiles, list_placements};
use crate::plan::input::parse_placements;

/// A placement or an Addon on the hub.
struct PruneCandidate<'a> {
    text: String,
    metadata: &'a ObjectMeta,
    is_in_files: bool,
    /// It places something that the files have.
    overlaps: bool,
    /// A new placement in the files has its selectors.
    is_renamed: bool,
}

impl ProposedFiles {
    /// Warns of what the files lack. `apps` have objects in their envelopes that those of the files have, too.
    pub async fn warn_of_missing_placements(
        &mut self,
        client: &Client,
        proposed: &ProposedObjects,
        namespace: &str,
        apps: &BTreeSet<ObjectKey>,
    ) -> Result<(), Failure> {
        let requested = parse_placements(self.files.placements.clone(), namespace)?;
        let placements = list_placements(client, proposed, namespace).await?;
        let addons = once::list(&Api::<Addon>::all(client.clone()), None).await;
        let addons = none_if_refused_or_missing(addons).context("reading the hub")?;
        let addons = addons.map(|it| it.objects).unwrap_or_default();

        let added = Vec::from_iter(
            requested
                .iter()
                .filter(|it| !placements.contains_key(&it.key)),
        );
        let written = placements
            .iter()
            .filter(|(_, it)| !it.labels().contains_key(keys::ADDON));
        let mut all = Vec::from_iter(written.map(|(key, placement)| {
            PruneCandidate {
                text: placement_text(key),
                metadata: &placement.metadata,
                is_in_files: requested.iter().any(|it| it.key == *key),
                overlaps: apps.contains(key) || places_any(placement, proposed),
                is_renamed: added
                    .iter()
                    .filter(|it| it.key.namespace == key.namespace)
                    .filter_map(|it| it.manifest.as_ref())
                    .any(|it| has_selectors_of(it, placement)),
            }
        }));
        let own = &self.files.others.proposed.addons;
        let is_new = |name: String| addons.iter().all(|it| it.name_any() != name);
        all.extend(addons.iter().map(|addon| PruneCandidate {
            text: format!("Addon {}", addon.name_any()),
            metadata: &addon.metadata,
            is_in_files: own.iter().any(|it| it.name_any() == addon.name_any()),
            is_renamed: false,
            overlaps: own.iter().any(|it| {
                it.spec.chart.name == addon.spec.chart.name
                    && it.spec.namespace == addon.spec.namespace
                    && is_new(it.name_any())
            }),
        }));
        // The preview adds the Namespace of an Addon, which another team may have applied.
        let objects = proposed.objects.iter().filter(|object| {
            object.namespace().is_some()
                || own.iter().all(|it| it.spec.namespace != object.name_any())
        });
        let units = objects
            .filter_map(|it| SyncUnit::of(&it.metadata))
            .collect();
        self.warnings.extend(missing_warnings(&all, units));
        Ok(())
    }
}

fn has_selectors_of(manifest: &Value, placement: &Placement) -> bool {
    // A manifest lacks the defaults of the other fields.
    let terms = |list: &Value| -> BTreeSet<String> {
        let all = list.as_array().into_iter().flatten();
        all.map(|it| json!([it["kind"], it["name"], it["labelSelector"]]).to_string())
            .collect()
    };
    terms(&manifest["spec"]["resourceSelectors"])
        == terms(&json!(placement.spec.resource_selectors))
}

fn places_any(placement: &Placement, proposed: &ProposedObjects) -> bool {
    let ids = selected_before(placement).iter().map(id_of);
    ids.filter(|id| !is_container(id)).any(|id| {
        let mut same_kind = proposed.objects_of_kind(&id.group, &id.kind);
        same_kind.any(|it| it.name_any() == id.name && it.namespace() == id.namespace)
    })
}

/// `units` have applied the other objects of the files.
fn missing_warnings(all: &[PruneCandidate<'_>], mut units: BTreeSet<SyncUnit>) -> Vec<String> {
    let (present, absent): (Vec<_>, Vec<_>) = all.iter().partition(|it| it.is_in_files);
    units.extend(present.iter().filter_map(|it| SyncUnit::of(it.metadata)));
    let application = |it: &PruneCandidate<'_>| SyncUnit::presumed_application(it.metadata);
    let applications = BTreeSet::from_iter(present.into_iter().filter_map(application));
    let mut by_tool = BTreeMap::<_, Vec<_>>::new();
    for one in absent {
        let belongs = match units.is_empty() {
            true => one.overlaps || application(one).is_some_and(|it| applications.contains(&it)),
            false => SyncUnit::of(one.metadata).is_some_and(|it| units.contains(&it)),
        };
        if (belongs || one.is_renamed) && one.metadata.deletion_timestamp.is_none() {
            by_tool
                .entry(GitOpsTool::of(one.metadata))
                .or_default()
                .push(&one.text);
        }
    }
    let warnings = by_tool.into_iter().map(|(tool, names)| {
        let who = tool.map_or_else(|| "your tool".to_owned(), |it| it.to_string());
        format!(
            "the files no longer have {}. What {who} prunes is deleted on its clusters, unless another placement \
             already wants the objects. To preview that: windlass plan NAME --delete",
            text::some_of(names, 20)
        )
    });
    warnings.collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_api::gitops::{FLUX_NAME, FLUX_NAMESPACE};

    use super::*;

    fn applied_by(unit: Option<&str>) -> ObjectMeta {
        let labels = unit.map(|it| json!({FLUX_NAME: it, FLUX_NAMESPACE: "flux-system"}));
        serde_json::from_value(json!({"labels": labels})).unwrap()
    }

    #[test]
    fn tracking_marks_or_else_common_objects_show_what_the_files_lack() {
        for (of_files, of_missing, overlaps, expected) in [
            (Some("a"), Some("a"), false, Some("What Flux prunes")),
            (Some("a"), Some("b"), true, None),
            (Some("a"), None, true, None),
            (None, Some("a"), true, Some("What Flux prunes")),
            (None, Some("a"), false, None),
            (None, None, true, Some("What your tool prunes")),
            (None, None, false, None),
        ] {
            let (present, missing) = (applied_by(of_files), applied_by(of_missing));
            let all = [(&present, true), (&missing, false)].map(|(metadata, is_in_files)| {
                PruneCandidate {
                    text: "Addon a".to_owned(),
                    metadata,
                    is_in_files,
                    overlaps,
                    is_renamed: false,
                }
            });
            let found = missing_warnings(&all, BTreeSet::new()).concat();
            assert!(
                expected.map_or(found.is_empty(), |it| found.contains(it)),
                "{of_files:?} {of_missing:?} {overlaps}: {found}"
            );
        }
    }
}
