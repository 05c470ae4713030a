//! Checks at the start that the hub's own cluster has the fields and rights that the hub needs, so that no other code
//! has to work without them. The API server drops unknown fields, so each report would look new, and the hub would
//! write it forever.

mod rights;

use std::future::Future;
use std::time::Duration;

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::core::ApiResource;
use kube::{Api, Client, Resource};
use serde_json::Value;
use windlass_api::{class, crd, text};
use windlass_cluster::{ApiError, Writer, clock};

const RETRY: Duration = Duration::from_secs(2);
/// How many missing rights the message names.
const NAMED_RIGHTS: usize = 12;

/// Why the hub can't work with what is installed on its cluster.
#[derive(Debug, thiserror::Error)]
pub enum InstalledError {
    /// The API server does not know a field.
    #[error(
        "the installed CRD {crd} lacks the field {field}; update it with: windlass crds | kubectl apply \
         --server-side --force-conflicts -f -"
    )]
    MissingField {
        /// Name of the CRD.
        crd: String,
        /// Path of the first field that is missing.
        field: String,
    },
    /// The API server denies rights that every hub needs.
    #[error(
        "the hub lacks rights on its own cluster: {}; upgrade the chart, or grant them with: kubectl apply \
         --server-side -f deploy/base/rights.yaml",
        text::some_of(.0, NAMED_RIGHTS)
    )]
    MissingRights(Vec<String>),
}

/// How much a hub checks at its start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartCheck {
    /// All CRDs, and its rights. It waits for the end of an outage.
    Full,
    /// For simulated clusters, which are installed from the same binary: one read of each CRD that every placement
    /// needs. A simulation draws its faults per request, so more requests would change the course of every script.
    Brief,
}

/// Repeats a request until the API server answers it.
async fn until_answered<T, F>(request: impl Fn() -> F) -> Result<T, ApiError>
where
    F: Future<Output = Result<T, ApiError>>,
{
    loop {
        match request().await {
            Err(error) if error.is_outage() => {
                tracing::warn!(%error, "can't check the installation; will retry");
            }
            answer => return answer,
        }
        clock::sleep(clock::jitter(RETRY, 0.2)).await;
    }
}

/// Name of the CRD of a kind.
#[must_use]
pub(crate) fn crd_of<K: Resource>(kind: &K::DynamicType) -> String {
    format!("{}.{}", K::plural(kind), K::group(kind))
}

/// Whether a CRD is being deleted or was deleted. The API server then deletes all objects of the kind, but nobody
/// asked for the consequences of that.
///
/// # Errors
/// The CRD can't be read.
pub(crate) async fn is_kind_deleted(hub: &Writer, crd: &str) -> Result<bool, ApiError> {
    let api: Api<CustomResourceDefinition> = Api::all(hub.client().clone());
    let found = api.get_metadata_opt(crd).await;
    let found = found.map_err(ApiError::from_kube)?;
    Ok(found.is_none_or(|found| found.metadata.deletion_timestamp.is_some()))
}

/// Checks the hub's rights. It skips them if the API server allows no access reviews.
pub(crate) async fn check_rights(hub: &Writer) -> Result<(), InstalledError> {
    match rights::missing(hub).await {
        Ok(missing) if missing.is_empty() => Ok(()),
        Ok(missing) => Err(InstalledError::MissingRights(
            missing.iter().map(ToString::to_string).collect(),
        )),
        Err(error) => {
            tracing::warn!(%error, "can't ask for the hub's rights, so it does not check them");
            Ok(())
        }
    }
}

/// Whether the hub may read Secrets in all namespaces. If the API server doesn't say, it tries.
pub(crate) async fn may_read_secrets(hub: &Writer) -> bool {
    rights::may_read_secrets(hub).await.unwrap_or(true)
}

/// Compares the installed CRDs with the hub's. It skips one that is missing, because the watches report that, and
/// wait for it.
///
/// # Errors
/// A CRD lacks a field.
pub async fn check_crds(hub: &Writer, check: StartCheck) -> Result<(), InstalledError> {
    let kind = ApiResource::erase::<CustomResourceDefinition>(&());
    let mut lines = crd::HUB_FIELDS.lines().peekable();
    while let Some((name, version)) = lines.next().and_then(|line| line.split_once(' ')) {
        let mut fields = Vec::new();
        while let Some(field) = lines.next_if(|line| line.starts_with(' ')) {
            fields.push(field);
        }
        let read = || hub.get_dyn(&kind, None, name);
        let installed = match check {
            StartCheck::Full => until_answered(read).await,
            StartCheck::Brief if name.ends_with(class::GROUP) => continue,
            StartCheck::Brief => read().await,
        };
        let installed = installed.unwrap_or_else(|error| {
            tracing::warn!(crd = name, %error, "can't read the installed CRD, so the hub does not check it");
            None
        });
        if let Some(installed) = installed
            && let Some(field) = first_missing_field(&fields, version, &installed.data["spec"])
        {
            let crd = name.to_owned();
            return Err(InstalledError::MissingField { crd, field });
        }
    }
    Ok(())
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
