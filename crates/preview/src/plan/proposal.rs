//! Builds the placement that the API server would store, from a manifest, a name and `--set` changes.

mod set_flag;

use kube::ResourceExt;
use serde_json::{Value, json};
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, PLACEMENT_GROUP, STORAGE_VERSION, crd, names};

use windlass_frontend::Failure;
use windlass_status::defaults::placement_type;

use self::set_flag::apply_set_flag;

/// The maximum number of placements in the input. Each placement costs requests.
pub(super) const MAX_PLACEMENTS: usize = 100;
/// The error message if the user gives neither a name nor a manifest.
pub const UNNAMED: &str = "name a placement, or pass its manifest with --file";

/// A placement that the user has named.
#[derive(Clone)]
pub(crate) struct RequestedPlacement {
    pub key: ObjectKey,
    /// The placement's manifest, if the user gave one.
    pub manifest: Option<Value>,
}

/// The placement as the API server would store it.
pub(crate) struct AdmittedPlacement {
    /// The placement, with defaults applied.
    pub placement: Placement,
    /// One warning for each unknown field.
    pub warnings: Vec<String>,
}

/// Picks the placements among the objects. Fails if there is none.
pub(crate) fn placements(objects: Vec<Value>) -> Result<Vec<Value>, String> {
    let found: Vec<Value> = objects.into_iter().filter(is_placement).collect();
    match found.len() {
        0 => Err("it contains no ClusterResourcePlacement or ResourcePlacement".to_owned()),
        1..=MAX_PLACEMENTS => Ok(found),
        many => Err(format!(
            "it contains {many} placements; use at most {MAX_PLACEMENTS}"
        )),
    }
}

#[must_use]
pub fn is_placement(value: &Value) -> bool {
    let text = |key: &str| value.get(key).and_then(Value::as_str).unwrap_or_default();
    let group = text("apiVersion").split('/').next().unwrap_or_default();
    group == PLACEMENT_GROUP
        && matches!(
            text("kind"),
            "ClusterResourcePlacement" | "ResourcePlacement"
        )
}

/// Identifies the placement. `default_namespace` applies to a ResourcePlacement that has no namespace.
pub(crate) fn identify_placement(
    manifest: Option<Value>,
    name: Option<&str>,
    namespace: Option<&str>,
    default_namespace: &str,
) -> Result<RequestedPlacement, Failure> {
    let Some(manifest) = manifest else {
        let name = name.ok_or(UNNAMED)?;
        return Ok(RequestedPlacement {
            key: ObjectKey::namespaced(namespace.unwrap_or_default(), name),
            manifest: None,
        });
    };
    let text = |path: &str| manifest.pointer(path).and_then(Value::as_str);
    let own = text("/metadata/name").ok_or("the manifest has no metadata.name")?;
    if let Some(why) = name_error(own) {
        return Err(why.into());
    }
    if let Some(name) = name.filter(|name| *name != own) {
        return Err(format!("the manifest is for {own}, not for {name}").into());
    }
    let within = match text("/kind") {
        Some("ResourcePlacement") => {
            let own = text("/metadata/namespace").filter(|own| !own.is_empty());
            match (own, namespace) {
                (Some(own), Some(asked)) if own != asked => {
                    return Err(format!("the manifest is for namespace {own}, not {asked}").into());
                }
                _ => own.or(namespace).unwrap_or(default_namespace),
            }
        }
        _ if namespace.is_some() => {
            return Err("a ClusterResourcePlacement has no namespace; omit --namespace".into());
        }
        _ => "",
    };
    Ok(RequestedPlacement {
        key: ObjectKey::namespaced(within, own),
        manifest: Some(manifest),
    })
}

/// The key of the placement in a manifest, which must agree with the `name` and the `namespace` of the arguments.
pub fn key_of_manifest(
    manifest: &Value,
    name: Option<&str>,
    namespace: Option<&str>,
    default_namespace: &str,
) -> Result<ObjectKey, Failure> {
    Ok(identify_placement(Some(manifest.clone()), name, namespace, default_namespace)?.key)
}

/// Applies the changes to the manifest, or else to the existing placement, and adds the defaults. Fails if the API
/// server would reject the result.
pub(crate) fn build_placement(
    wanted: RequestedPlacement,
    existing: Option<&Placement>,
    set: &[String],
) -> Result<AdmittedPlacement, Failure> {
    let key = wanted.key;
    let kind = Placement::default().within(&key.namespace).kind_text();
    let mut manifest = match (wanted.manifest, existing) {
        (Some(manifest), _) => manifest,
        (None, Some(existing)) => json!({
            "apiVersion": format!("{PLACEMENT_GROUP}/{STORAGE_VERSION}"), "kind": kind, "spec": existing.spec,
        }),
        (None, None) => {
            return Err(format!("there is no {kind} {key}; pass its manifest with --file").into());
        }
    };
    for change in set {
        apply_set_flag(&mut manifest, change)?;
    }
    // The API server ignores the status in an apply.
    if let Some(fields) = manifest.as_object_mut() {
        fields.remove("status");
    }
    let admitted = crd::admit(&crd::hub_crds()?, &mut manifest).ok_or_else(|| {
        let version = manifest.get("apiVersion").cloned().unwrap_or_default();
        format!("{kind} is not served as {version}")
    })?;
    let mut refused = admitted.refused;
    let warnings = admitted.unknown.iter();
    let warnings = warnings.map(|field| format!("unknown field {field} is dropped"));
    let warnings = warnings.collect();
    if refused.is_empty() {
        let spec = manifest.get("spec").cloned().unwrap_or_default();
        let mut placement = Placement::new(&key.name, serde_json::from_value(spec)?);
        placement = placement.within(&key.namespace);
        if let Some(existing) = existing {
            refused.extend(immutability_violations(existing, &placement));
            placement.metadata = existing.metadata.clone();
            if placement.spec != existing.spec {
                let generation = existing.metadata.generation.unwrap_or_default();
                placement.metadata.generation = Some(generation + 1);
            }
            placement.status.clone_from(&existing.status);
        }
        // Merge the annotations, because one of them sets deletion protection. Existing ones stay, as in an apply.
        match annotations(&manifest) {
            Ok(written) => placement.annotations_mut().extend(written),
            Err(why) => refused.push(why),
        }
        if refused.is_empty() {
            return Ok(AdmittedPlacement {
                placement,
                warnings,
            });
        }
    }
    Err(format!(
        "the API server would reject this {kind}: {}",
        refused.join("; ")
    )
    .into())
}

/// Applies `set` to the manifest of a placement, and returns the placement as the API server would store it, with the
/// warnings about it.
pub fn simulate_admission(
    manifest: &mut Value,
    existing: Option<&Placement>,
    set: &[String],
) -> Result<(Placement, Vec<String>), Failure> {
    set.iter()
        .try_for_each(|change| apply_set_flag(manifest, change))?;
    let made = build_placement(
        identify_placement(Some(manifest.clone()), None, None, "")?,
        existing,
        &[],
    )?;
    Ok((made.placement, made.warnings))
}

/// The annotations of a manifest. A missing value becomes an empty string.
fn annotations(manifest: &Value) -> Result<Vec<(String, String)>, String> {
    let one = |(key, value): (&String, &Value)| match value {
        Value::Null => Ok((key.clone(), String::new())),
        Value::String(text) => Ok((key.clone(), text.clone())),
        _ => Err(format!(
            "metadata.annotations.{key}: it must be a string; put the value in quotes"
        )),
    };
    match &manifest["metadata"]["annotations"] {
        Value::Null => Ok(Vec::new()),
        Value::Object(all) => all.iter().map(one).collect(),
        _ => Err("metadata.annotations: it must be an object".to_owned()),
    }
}

/// Why a placement's name is invalid.
fn name_error(name: &str) -> Option<String> {
    if name.len() > 63 {
        return Some(format!(
            "metadata.name: {name:?} must be shorter than 64 characters"
        ));
    }
    (!names::is_object_name(name)).then(|| {
        format!(
            "metadata.name: {name:?} must contain only lower-case letters, digits, '-' and '.', and must begin and \
             end with a letter or digit"
        )
    })
}

/// The violations of the CRD's immutability rules for the policy and the strategy.
fn immutability_violations(old: &Placement, new: &Placement) -> Vec<String> {
    let mut refused = Vec::new();
    if placement_type(old.spec.policy.as_ref()) != placement_type(new.spec.policy.as_ref()) {
        refused.push(
            "spec.policy.placementType is immutable; a placement without a policy has PickAll",
        );
    } else if old.spec.policy.is_some() && new.spec.policy.is_none() {
        refused.push("spec.policy cannot be removed once set");
    }
    if old.has_external_strategy() && !new.has_external_strategy() {
        refused.push("spec.strategy.type cannot be changed once it is External");
    }
    refused.into_iter().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {

    use super::*;

    fn crp(name: &str, spec: &Value) -> Value {
        json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ClusterResourcePlacement",
            "metadata": {"name": name}, "spec": spec})
    }

    fn selectors() -> Value {
        json!([{"group": "", "version": "v1", "kind": "Namespace", "name": "web"}])
    }

    fn existing(policy: &Value) -> Placement {
        serde_json::from_value(
            json!({"metadata": {"name": "web", "uid": "u", "generation": 4},
            "spec": {"resourceSelectors": selectors(), "policy": policy}}),
        )
        .unwrap()
    }

    #[test]
    fn input_needs_between_one_and_a_hundred_placements() {
        let text = "kind: ConfigMap\napiVersion: v1\n---\n---\nkind: ClusterResourcePlacement\napiVersion: placement.kubernetes-fleet.io/v1\nmetadata: {name: web}\n";
        assert_eq!(
            placements(windlass_files::values(text).unwrap()).unwrap()[0]["metadata"]["name"],
            "web"
        );
        let rows = [
            ("kind: ConfigMap\napiVersion: v1\n", "contains no"),
            ("", "contains no"),
            (
                &format!("{text}---\n").repeat(MAX_PLACEMENTS + 1),
                "contains 101 placements",
            ),
        ];
        for (text, expected) in rows {
            let error = placements(windlass_files::values(text).unwrap()).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn placement_key_comes_from_the_manifest_name_and_namespace() {
        let own =
            json!({"kind": "ResourcePlacement", "metadata": {"name": "p", "namespace": "team"}});
        let none = json!({"kind": "ResourcePlacement", "metadata": {"name": "p"}});
        let cluster = crp("p", &json!({}));
        let rows = [
            (None, Some("p"), None, Ok("p")),
            (None, Some("p"), Some("team"), Ok("team/p")),
            (None, None, None, Err("name a placement")),
            (
                Some(crp("My App", &json!({}))),
                None,
                None,
                Err("lower-case"),
            ),
            (
                Some(crp(&"a".repeat(64), &json!({}))),
                None,
                None,
                Err("shorter than 64"),
            ),
            (Some(own.clone()), None, None, Ok("team/p")),
            (
                Some(own.clone()),
                Some("q"),
                None,
                Err("is for p, not for q"),
            ),
            (
                Some(own),
                None,
                Some("other"),
                Err("namespace team, not other"),
            ),
            (Some(none.clone()), None, Some("other"), Ok("other/p")),
            (Some(none), None, None, Ok("usual/p")),
            (Some(cluster.clone()), None, None, Ok("p")),
            (Some(cluster), None, Some("team"), Err("has no namespace")),
        ];
        for (manifest, name, namespace, expected) in rows {
            match (
                identify_placement(manifest, name, namespace, "usual"),
                expected,
            ) {
                (Ok(wanted), Ok(expected)) => assert_eq!(wanted.key.to_string(), expected),
                (Err(error), Err(expected)) => {
                    assert!(error.to_string().contains(expected), "{error}");
                }
                (found, expected) => panic!("{:?} instead of {expected:?}", found.map(|w| w.key)),
            }
        }
    }

    /// Deletion protection is an annotation, so annotations affect the plan.
    #[test]
    fn manifest_annotations_are_merged_into_existing_ones() {
        let mut manifest = crp("web", &json!({"resourceSelectors": selectors()}));
        manifest["metadata"]["annotations"] = json!({"a": "file", "b": "file"});
        let mut live = existing(&Value::Null);
        live.annotations_mut()
            .extend([("b", "live"), ("c", "live")].map(|(k, v)| (k.into(), v.into())));
        for (existing, expected) in [
            (Some(&live), json!({"a": "file", "b": "file", "c": "live"})),
            (None, json!({"a": "file", "b": "file"})),
        ] {
            let wanted = identify_placement(Some(manifest.clone()), None, None, "").unwrap();
            let made = build_placement(wanted, existing, &[]).unwrap();
            assert_eq!(json!(made.placement.annotations()), expected);
        }
    }

    #[test]
    fn null_metadata_and_status_are_accepted_as_in_kubectl() {
        let plan = |metadata: &str, rest: &str| {
            let text = format!(
                "{{apiVersion: {PLACEMENT_GROUP}/v1beta1, kind: ResourcePlacement, metadata: {{name: web, {metadata}}},
                  spec: {{resourceSelectors: {}}}, {rest}}}",
                selectors()
            );
            let wanted = identify_placement(
                windlass_files::values(&text).unwrap().pop(),
                None,
                None,
                "usual",
            )?;
            build_placement(wanted, None, &[]).map(|made| made.placement)
        };
        for (metadata, rest, annotations) in [
            (
                "annotations: {a: null, b: x}",
                "",
                json!({"a": "", "b": "x"}),
            ),
            ("annotations: null, labels: {a: null}", "", json!({})),
            ("namespace: '', creationTimestamp: null", "", json!({})),
            ("", "status: null", json!({})),
            ("", "status: {conditions: [{}]}", json!({})),
        ] {
            let placement = plan(metadata, rest).unwrap();
            assert_eq!(json!(placement.annotations()), annotations);
            assert_eq!(placement.namespace().as_deref(), Some("usual"));
        }
        let error = plan("annotations: {a: true}", "").unwrap_err().to_string();
        assert!(
            error.contains("metadata.annotations.a: it must be a string"),
            "{error}"
        );
    }

    #[test]
    fn proposal_is_defaulted_and_validated_like_an_apply() {
        let wanted = |manifest| RequestedPlacement {
            key: ObjectKey::cluster("web"),
            manifest,
        };
        let pick_n = json!({"placementType": "PickN", "numberOfClusters": 2});
        let old = existing(&pick_n);
        let set = ["spec.policy.numberOfClusters=3".to_owned()];
        let made = build_placement(wanted(None), Some(&old), &set).unwrap();
        assert_eq!(
            made.placement.spec.policy.unwrap().number_of_clusters,
            Some(3)
        );
        assert_eq!(made.placement.metadata.generation, Some(5));
        assert_eq!(made.placement.metadata.uid.as_deref(), Some("u"));

        // A manifest that only omits defaults is not a change.
        let stored = build_placement(wanted(None), Some(&old), &[])
            .unwrap()
            .placement;
        let again = build_placement(
            wanted(Some(crp(
                "web",
                &json!({"resourceSelectors": selectors(), "policy": pick_n}),
            ))),
            Some(&stored),
            &[],
        )
        .unwrap();
        assert_eq!(again.placement.spec, stored.spec);
        assert_eq!(
            again.placement.metadata.generation,
            stored.metadata.generation
        );

        let typo = crp(
            "web",
            &json!({"resourceSelectors": selectors(), "polcy": {}}),
        );
        let made = build_placement(wanted(Some(typo)), None, &[]).unwrap();
        assert_eq!(made.warnings, ["unknown field spec.polcy is dropped"]);
        assert_eq!(made.placement.metadata.generation, None);

        let rows = [
            (
                crp("web", &json!({"resourceSelectors": selectors()})),
                "placementType is immutable",
            ),
            (
                crp("web", &json!({"resourceSelectors": []})),
                "less than 1 entries",
            ),
        ];
        for (manifest, expected) in rows {
            let error = build_placement(wanted(Some(manifest)), Some(&old), &[])
                .err()
                .unwrap()
                .to_string();
            assert!(
                error.starts_with("the API server would reject this ClusterResourcePlacement: "),
                "{error}"
            );
            assert!(error.contains(expected), "{error}");
        }
        let error = build_placement(wanted(None), None, &[])
            .err()
            .unwrap()
            .to_string();
        assert!(
            error.contains("there is no ClusterResourcePlacement web"),
            "{error}"
        );
    }
}
