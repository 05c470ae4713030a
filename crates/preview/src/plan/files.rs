//! Picks the objects that a plan uses from manifests: placements, and what their gates refer to.

use serde::de::DeserializeOwned;
use serde_json::Value;
use windlass_api::scoped::UpdateStrategy;
use windlass_api::{PLACEMENT_GROUP, addon, class, crd};

use super::proposal::{is_placement, placements};
use crate::forecast::gates::Proposed;

/// The maximum number of classes, strategies and Addons in the input.
const MAX_OTHERS: usize = 1000;

/// The objects of manifests that a plan uses.
#[derive(Default)]
pub struct Files {
    /// The manifests of placements.
    pub placements: Vec<Value>,
    /// The objects that gates can refer to.
    pub others: Others,
}

/// The classes, update strategies and Addons in manifests.
#[derive(Clone, Default)]
pub struct Others {
    pub(super) proposed: Proposed,
    /// Unknown fields, and objects that the API server would reject.
    pub(super) warnings: Vec<String>,
}

impl Files {
    /// Sorts objects. Fails if there is no placement, unless one `is_named` and there is something for its gates.
    pub fn of(objects: Vec<Value>, is_named: bool) -> Result<Self, String> {
        let (others, rest): (Vec<_>, Vec<_>) = objects.into_iter().partition(is_gate_input);
        if others.len() > MAX_OTHERS {
            return Err(format!(
                "it contains {} classes, strategies and Addons; use at most {MAX_OTHERS}",
                others.len()
            ));
        }
        let is_alone = !others.is_empty() && !rest.iter().any(is_placement);
        let others = Others::of(others).map_err(|error| error.to_string())?;
        let placements = match placements(rest) {
            Err(_) if is_alone && is_named => Vec::new(),
            Err(none) if is_alone => {
                let invalid = others.proposed.invalid_classes();
                let mut all: Vec<_> = invalid.map(|(_, why)| why).chain(others.warnings).collect();
                all.push(format!(
                    "{none}; add one, or name one: windlass plan NAME -f FILE"
                ));
                return Err(all.join("; "));
            }
            found => found?,
        };
        Ok(Self { placements, others })
    }
}

impl Others {
    pub(super) fn of(manifests: Vec<Value>) -> Result<Self, serde_json::Error> {
        let mut others = Self::default();
        if manifests.is_empty() {
            return Ok(others);
        }
        let (crds, warnings) = (crd::hub_crds()?, &mut others.warnings);
        let proposed = &mut others.proposed;
        for manifest in manifests {
            match manifest["kind"].as_str().unwrap_or_default() {
                "PlacementClass" => {
                    if let Some(class) = simulate_admission(&crds, manifest, warnings) {
                        proposed.add_class(class);
                    }
                }
                "Addon" => proposed
                    .addons
                    .extend(simulate_admission(&crds, manifest, warnings)),
                kind => {
                    // An empty namespace stands for that of the placement.
                    let own = manifest["metadata"]["namespace"]
                        .as_str()
                        .unwrap_or_default();
                    let namespace = (kind == "StagedUpdateStrategy").then(|| own.to_owned());
                    let strategy: Option<UpdateStrategy> =
                        simulate_admission(&crds, manifest, warnings);
                    proposed.strategies.extend(strategy.map(|mut strategy| {
                        strategy.metadata.namespace = namespace;
                        strategy
                    }));
                }
            }
        }
        Ok(others)
    }

    /// Puts the namespaced strategies without a namespace into that of the placement.
    pub(super) fn with_default_namespace(mut self, namespace: &str) -> Self {
        self.proposed.strategies.retain_mut(|strategy| {
            let own = strategy.metadata.namespace.as_mut();
            own.filter(|own| own.is_empty()).is_none_or(|own| {
                namespace.clone_into(own);
                !namespace.is_empty()
            })
        });
        self
    }
}

pub(super) fn is_gate_input(value: &Value) -> bool {
    let version = value["apiVersion"].as_str().unwrap_or_default();
    matches!(
        (version.split('/').next(), value["kind"].as_str()),
        (Some(class::GROUP), Some("PlacementClass"))
            | (Some(addon::GROUP), Some("Addon"))
            | (
                Some(PLACEMENT_GROUP),
                Some("ClusterStagedUpdateStrategy" | "StagedUpdateStrategy")
            )
    )
}

/// The object as the API server would store it; none, with a warning, if it would reject it.
pub(super) fn simulate_admission<K: DeserializeOwned>(
    crds: &[Value],
    mut manifest: Value,
    warnings: &mut Vec<String>,
) -> Option<K> {
    let name = manifest["metadata"]["name"]
        .as_str()
        .unwrap_or_default()
        .to_owned();
    let what = format!("{} {name}", manifest["kind"].as_str().unwrap_or_default());
    manifest.as_object_mut()?.remove("status");
    let stored = match crd::admit(crds, &mut manifest) {
        None => Err(format!("it is not served as {}", manifest["apiVersion"])),
        Some(_) if name.is_empty() => Err("it has no metadata.name".to_owned()),
        Some(admitted) if !admitted.refused.is_empty() => Err(admitted.refused.join("; ")),
        Some(admitted) => {
            let unknown = admitted.unknown.iter();
            warnings
                .extend(unknown.map(|field| format!("{what}: unknown field {field} is dropped")));
            serde_json::from_value(manifest).map_err(|error| error.to_string())
        }
    };
    let rejected =
        |why| format!("the API server would reject {what}, so this preview ignores it: {why}");
    stored.map_err(|why| warnings.push(rejected(why))).ok()
}

#[cfg(test)]
mod tests {
    use windlass_api::ObjectKey;

    use super::*;

    const PLACEMENT: &str =
        "{apiVersion: placement.kubernetes-fleet.io/v1, kind: ClusterResourcePlacement}";

    fn class(spec: &str) -> String {
        format!(
            "{{apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass, metadata: {{name: c}}, spec: {spec}}}"
        )
    }

    fn of(documents: &[&str], is_named: bool) -> Result<Files, String> {
        Files::of(
            windlass_files::values(&documents.join("\n---\n")).unwrap(),
            is_named,
        )
    }

    #[test]
    fn manifests_without_a_placement_need_its_name_and_report_invalid_classes() {
        let (valid, rejected) = (class("{}"), class("{autoRun: {}}"));
        let invalid =
            class("{windows: [{kind: Allow, from: '09:00', duration: 1h, timeZone: Mars/Base}]}");
        for (document, is_named, expected) in [
            (&*valid, true, ""),
            (&invalid, true, ""),
            (&valid, false, "name one: windlass plan NAME -f FILE"),
            (
                &invalid,
                false,
                "PlacementClass c is invalid: spec.windows[0]",
            ),
            (&rejected, false, "would reject PlacementClass c"),
            ("{apiVersion: v1, kind: ConfigMap}", true, "contains no"),
        ] {
            let error = of(&[document], is_named).err().unwrap_or_default();
            assert!(error.contains(expected), "{document}: {error}");
            assert_eq!(error.is_empty(), expected.is_empty(), "{document}: {error}");
        }
    }

    #[test]
    fn mistakes_in_other_objects_are_warnings() {
        for (spec, warning) in [
            (
                "{windws: []}",
                "PlacementClass c: unknown field spec.windws is dropped",
            ),
            ("{autoRun: {}}", "spec.autoRun.strategyName: it is required"),
        ] {
            let others = of(&[PLACEMENT, &class(spec)], false).unwrap().others;
            assert!(
                others.warnings.concat().contains(warning),
                "{:?}",
                others.warnings
            );
        }
    }

    #[test]
    fn strategy_without_a_namespace_is_in_that_of_the_placement() {
        // Columns: the strategy's kind and namespace, the placement's namespace, and the strategy's key.
        for (kind, own, of_placement, expected) in [
            ("ClusterStagedUpdateStrategy", "x", "team", Some("s")),
            ("StagedUpdateStrategy", "x", "team", Some("x/s")),
            ("StagedUpdateStrategy", "", "team", Some("team/s")),
            ("StagedUpdateStrategy", "", "", None),
        ] {
            let strategy = format!(
                "{{apiVersion: {PLACEMENT_GROUP}/v1beta1, kind: {kind}, metadata: {{name: s, namespace: '{own}'}},
                  spec: {{stages: [{{name: all}}]}}}}"
            );
            let others = of(&[&strategy], true)
                .unwrap()
                .others
                .with_default_namespace(of_placement);
            let key = others.proposed.strategies.first().map(ObjectKey::of);
            assert_eq!(key.map(|key| key.to_string()).as_deref(), expected);
        }
    }
}
