//! Checks whether the installed CRDs have all fields that the hub needs. The API server drops unknown fields, so each
//! report would look new, and the hub would write it forever.

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::core::{ApiResource, GroupVersionKind};
use kube::{Api, Client, Resource};
use serde_json::Value;
use windlass_api::crd;
use windlass_cluster::{ApiError, Writer};

/// Why the hub can't work with the installed CRDs.
#[derive(Debug, thiserror::Error)]
pub enum InstalledError {
    /// The API server does not know a field.
    #[error(
        "the installed CRD {crd} lacks the field {field}; update it with: windlass crds | kubectl apply \
         --server-side -f -"
    )]
    Missing {
        /// Name of the CRD.
        crd: String,
        /// Path of the first field that is missing.
        field: String,
    },
}

/// Name of the CRD of a kind.
#[must_use]
pub fn crd_of<K: Resource>(kind: &K::DynamicType) -> String {
    format!("{}.{}", K::plural(kind), K::group(kind))
}

/// Whether a CRD is being deleted or was deleted. The API server then deletes all objects of the kind, but nobody
/// asked for the consequences of that. A hub without the right to read CRDs treats each deletion of an object as
/// requested by a user.
///
/// # Errors
/// The API server did not answer.
pub async fn is_kind_deleted(hub: &Writer, crd: &str) -> Result<bool, ApiError> {
    let api: Api<CustomResourceDefinition> = Api::all(hub.client().clone());
    match api.get_metadata_opt(crd).await {
        Ok(found) => Ok(found.is_none_or(|found| found.metadata.deletion_timestamp.is_some())),
        Err(error) => match ApiError::from_kube(error) {
            ApiError::Rejected(why) => {
                tracing::debug!(crd, why, "the CRD can't be read");
                Ok(false)
            }
            error => Err(error),
        },
    }
}

/// Compares the installed CRDs with the hub's. A CRD that can't be read is skipped: if it is missing, the watches
/// report that, and if not, the hub may only lack the right to read it.
///
/// # Errors
/// See [`InstalledError`].
pub async fn check(hub: &Writer) -> Result<(), InstalledError> {
    let mut lines = crd::HUB_FIELDS.lines().peekable();
    while let Some((name, version)) = lines.next().and_then(|line| line.split_once(' ')) {
        let mut fields = Vec::new();
        while let Some(field) = lines.next_if(|line| line.starts_with(' ')) {
            fields.push(field);
        }
        match missing_field(hub, name, version, &fields).await {
            Ok(Some(missing)) => return Err(missing),
            Ok(None) => {}
            Err(error) => {
                tracing::warn!(
                    crd = name,
                    error = error.message(),
                    "can't read the installed CRD, so the hub does not check it"
                );
            }
        }
    }
    Ok(())
}

/// Reads an installed CRD, and reports the first of these fields that it lacks.
pub(crate) async fn missing_field(
    hub: &Writer,
    name: &str,
    version: &str,
    fields: &[&str],
) -> Result<Option<InstalledError>, ApiError> {
    let kind = ApiResource::from_gvk(&GroupVersionKind::gvk(
        "apiextensions.k8s.io",
        "v1",
        "CustomResourceDefinition",
    ));
    let installed = hub.get_dyn(&kind, None, name).await?;
    let field = installed
        .and_then(|installed| first_missing_field(fields, version, &installed.data["spec"]));
    Ok(field.map(|field| InstalledError::Missing {
        crd: name.to_owned(),
        field,
    }))
}

/// Logs the features that this API server is too old for. It logs nothing if the server doesn't answer.
pub(crate) async fn report_missing_apis(hub: &Client) {
    let Ok(kinds) = admission_kinds(hub).await else {
        return;
    };
    for (kind, since, effect) in [
        (
            "ValidatingAdmissionPolicy",
            "1.30",
            "there are no guard rails",
        ),
        (
            "MutatingAdmissionPolicy",
            "1.36",
            "approvers who use kubectl are not recorded",
        ),
    ] {
        if !kinds.iter().any(|served| served == kind) {
            tracing::info!(
                "{effect}, because the API server has no {kind} (Kubernetes {since} or later)"
            );
        }
    }
}

/// The kinds that the API server has for admission, in any version.
async fn admission_kinds(hub: &Client) -> kube::Result<Vec<String>> {
    let mut groups = hub.list_api_groups().await?.groups;
    groups.retain(|group| group.name == "admissionregistration.k8s.io");
    let mut kinds = Vec::new();
    for version in groups.iter().flat_map(|group| &group.versions) {
        let list = hub.list_api_group_resources(&version.group_version).await?;
        kinds.extend(list.resources.into_iter().map(|resource| resource.kind));
    }
    Ok(kinds)
}

/// The first of the hub's fields that an installed CRD lacks in a version. For the format of the fields, see
/// [`crd::HUB_FIELDS`].
fn first_missing_field(fields: &[&str], version: &str, installed: &Value) -> Option<String> {
    let Some(schema) = schema(installed, version) else {
        return Some(format!("(version {version})"));
    };
    // The schemas on the path to the field. An entry is `None` if the installed CRD preserves unknown fields.
    let mut parents = vec![Some(schema)];
    let mut path = Vec::new();
    for line in fields {
        let name = line.trim_start();
        let depth = line.len() - name.len();
        parents.truncate(depth);
        path.truncate(depth - 1);
        path.push(name);
        let parent = parents.last().copied().flatten();
        let found = parent.and_then(|parent| match name {
            "[]" => parent.get("items"),
            "*" => parent.get("additionalProperties"),
            _ => parent["properties"].get(name),
        });
        let is_kept = ["[]", "*"].contains(&name)
            || parent.is_none_or(|parent| parent["x-kubernetes-preserve-unknown-fields"] == true);
        if found.is_none() && !is_kept {
            return Some(format_field_path(&path));
        }
        parents.push(found);
    }
    None
}

fn format_field_path(path: &[&str]) -> String {
    let steps = path.iter().map(|step| match *step {
        "[]" => "[]".to_owned(),
        name => format!(".{name}"),
    });
    steps.collect()
}

fn schema<'a>(spec: &'a Value, version: &str) -> Option<&'a Value> {
    spec.get("versions")?
        .as_array()?
        .iter()
        .find(|known| known["name"] == version)?
        .pointer("/schema/openAPIV3Schema")
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_api::member::MemberCluster;
    use windlass_api::scoped::{Placement, Scope};

    use super::*;

    fn spec(properties: &Value) -> Value {
        json!({ "versions": [{ "name": "v1beta1", "storage": true, "schema": { "openAPIV3Schema": {
            "properties": { "status": { "properties": properties } } } } }] })
    }

    #[test]
    fn crd_name_is_the_plural_and_the_group() {
        assert_eq!(
            crd_of::<MemberCluster>(&()),
            "memberclusters.cluster.kubernetes-fleet.io"
        );
        let namespaced = Scope::of_namespace(Some("web"));
        assert_eq!(
            crd_of::<Placement>(&namespaced),
            "resourceplacements.placement.kubernetes-fleet.io"
        );
    }

    #[test]
    fn first_missing_crd_field_is_reported_by_path() {
        let known = json!({ "type": "string" });
        let list = |fields: Value| json!({ "items": { "properties": fields } });
        let a = [" status", "  a"];
        let in_list = [" status", "  l", "   []", "    a", "  z"];
        let in_map = [" status", "  m", "   *", "    a"];
        let in_object = [" status", "  o", "   a", "    b", "  z"];
        let keeps = json!({ "x-kubernetes-preserve-unknown-fields": true });
        let rows: [(&[&str], Value, Option<&str>); 9] = [
            (&a, json!({ "a": known }), None),
            (&a, json!({ "a": known, "more": known }), None),
            (&a, json!({}), Some(".status.a")),
            (
                &in_list,
                json!({ "l": list(json!({})) }),
                Some(".status.l[].a"),
            ),
            (
                &in_list,
                json!({ "l": list(json!({ "a": known })) }),
                Some(".status.z"),
            ),
            (
                &in_map,
                json!({ "m": { "additionalProperties": { "properties": {} } } }),
                Some(".status.m.*.a"),
            ),
            (&in_map, json!({ "m": keeps }), None),
            (&in_object, json!({ "o": keeps, "z": known }), None),
            (&in_object, json!({ "o": keeps }), Some(".status.z")),
        ];
        for (ours, installed, expected) in rows {
            let found = first_missing_field(ours, "v1beta1", &spec(&installed));
            assert_eq!(found.as_deref(), expected, "{ours:?} in {installed}");
        }
        let none = first_missing_field(&a, "v1beta1", &json!({ "versions": [] }));
        assert_eq!(none.as_deref(), Some("(version v1beta1)"));
    }
}
