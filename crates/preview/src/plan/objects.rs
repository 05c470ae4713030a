//! Finds out how the hub's API server would store the objects of an app, without storing them.
//!
//! Each manifest is merged into the existing object as `kubectl apply` would. A dry run then adds the server's defaults.
//! Without the right for that, the merged object counts.

use std::collections::BTreeSet;

use futures::{FutureExt, StreamExt, stream};
use kube::ResourceExt;
use kube::core::{ApiResource, DynamicObject};
use serde_json::{Value, json};
use windlass_api::gitops::objects::is_set_at_each_sync;
use windlass_api::labels::KUBECTL_LAST_APPLIED;
use windlass_api::{ObjectKey, PLACEMENT_GROUP, crd, text};
use windlass_cluster::error::is_schema_mismatch;
use windlass_cluster::{ApiError, Discovery, Writer};
use windlass_member::compare::first_difference;
use windlass_member::extract::last_applied_by_tools;
use windlass_member::merge::three_way;
use windlass_member::object::as_json;
use windlass_member::schema::Schema;
use windlass_objects::fields::move_string_data_to_data;
use windlass_objects::manifest::Manifest;
use windlass_objects::{ObjectId, is_cluster_scoped};
use windlass_plan::selection::proposed::{VERSION, kind_of};
use windlass_status::digest::Digest;

/// The field manager of the dry runs. Selection then reads the result like that of `kubectl apply`.
pub(super) const MANAGER: &str = "kubectl-client-side-apply";
const AT_ONCE: usize = 16;

/// Reads the hub for the objects of some files.
pub(super) struct DryRunApplier<'a> {
    pub hub: &'a Writer,
    pub discovery: Discovery,
    /// The namespace of objects without one.
    pub namespace: &'a str,
}

#[derive(Default)]
pub(super) struct PredictedObjects {
    pub objects: Vec<DynamicObject>,
    /// Why other objects are not among them.
    pub ignored: Vec<String>,
    pub warnings: Vec<String>,
}

/// How an object was found.
enum ObjectPrediction {
    Exactly(DynamicObject),
    /// Without the server's defaults for what has changed.
    Estimated(DynamicObject),
    /// The server would reject the object; the text says so.
    Rejected(String),
}

impl DryRunApplier<'_> {
    /// The last of two manifests for one object counts.
    pub(crate) async fn predict_all(
        &self,
        manifests: Vec<Value>,
    ) -> Result<PredictedObjects, ApiError> {
        let crds = crd::hub_crds().map_err(|it| ApiError::Rejected(it.to_string()))?;
        let reads = manifests
            .into_iter()
            .rev()
            .map(|it| self.predict_object(it, &crds).boxed());
        let mut answers = stream::iter(Vec::from_iter(reads)).buffered(AT_ONCE);
        let (mut all, mut seen, mut estimated) = (PredictedObjects::default(), BTreeSet::new(), 0);
        while let Some(found) = answers.next().await {
            let mut object = match found? {
                ObjectPrediction::Rejected(why) => {
                    all.ignored.push(why);
                    continue;
                }
                ObjectPrediction::Estimated(object) => {
                    estimated += 1;
                    object
                }
                ObjectPrediction::Exactly(object) => object,
            };
            let kind = kind_of(&object);
            let identity = format!("{} {}", kind.kind, ObjectKey::of(&object));
            object
                .metadata
                .uid
                .get_or_insert_with(|| Digest::of_json(&json!([kind.group, identity])).to_string());
            object.metadata.resource_version = Some(VERSION.to_owned());
            match seen.insert((kind.group, identity.clone())) {
                true => all.objects.push(object),
                false => all.warnings.push(format!(
                    "the files have {identity} more than once; the last one counts"
                )),
            }
        }
        all.warnings.extend((estimated > 0).then(|| {
            format!(
                "the hub refused a dry run for {}, so default values may show as changes; that needs the right to patch",
                text::count(estimated, "changed object")
            )
        }));
        Ok(all)
    }

    async fn predict_object(
        &self,
        mut manifest: Value,
        crds: &[Value],
    ) -> Result<ObjectPrediction, ApiError> {
        move_string_data_to_data(&mut manifest);
        let id = Manifest::of_snapshot(json!({
            "apiVersion": manifest["apiVersion"], "kind": manifest["kind"], "metadata": manifest["metadata"],
        }))
        .id;
        let known = self.discovery.kind(&id.gvk()).await?;
        let is_namespaced = known
            .as_ref()
            .map_or(is_cluster_scoped(&id.group, &id.kind) != Some(true), |it| {
                it.namespaced
            });
        let namespace = is_namespaced.then(|| id.namespace.as_deref().unwrap_or(self.namespace));
        manifest["metadata"]["namespace"] = json!(namespace);
        // The files may have its CRD, too.
        let Some(kind) = known.map(|it| it.resource) else {
            return Ok(decode_prediction(manifest, ObjectPrediction::Exactly));
        };
        let live = match self.hub.get_dyn(&kind, namespace, &id.name).await {
            Err(ApiError::Rejected(why)) => {
                return Ok(ObjectPrediction::Rejected(format!(
                    "this preview ignores {id}: {why}"
                )));
            }
            other => other?,
        };
        if let Some(live) = &live {
            keep_tracking_marks(&mut manifest, live);
        }
        if id.group == PLACEMENT_GROUP {
            return Ok(predict_replace(manifest, live.as_ref(), crds));
        }
        let applied = manifest.to_string();
        let mut result = match live {
            Some(live) => self.predict_update(&kind, manifest, live).await?,
            None => self.predict_create(&kind, manifest).await?,
        };
        // Selection tells from this record which values an author has chosen. An unchanged object has a version.
        if let ObjectPrediction::Exactly(object) | ObjectPrediction::Estimated(object) = &mut result
            && object.metadata.resource_version.is_none()
        {
            object
                .annotations_mut()
                .insert(KUBECTL_LAST_APPLIED.to_owned(), applied);
        }
        Ok(result)
    }

    async fn predict_create(
        &self,
        kind: &ApiResource,
        manifest: Value,
    ) -> Result<ObjectPrediction, ApiError> {
        let ObjectPrediction::Exactly(object) =
            decode_prediction(manifest.clone(), ObjectPrediction::Exactly)
        else {
            return Ok(decode_prediction(manifest, ObjectPrediction::Exactly));
        };
        let answer = self.hub.check_apply_dyn(kind, &object, true).await;
        // Nothing is compared with a new object, so its defaults don't matter.
        interpret_dry_run(answer, &manifest, || ObjectPrediction::Exactly(object))
    }

    async fn predict_update(
        &self,
        kind: &ApiResource,
        manifest: Value,
        live: DynamicObject,
    ) -> Result<ObjectPrediction, ApiError> {
        let (wanted, before) = (Manifest::of_snapshot(manifest), as_json(&live));
        let (schema, mut last) = (Schema::of(&wanted.id), last_applied_by_tools(&live));
        last.iter_mut().for_each(move_string_data_to_data);
        let mut merged = three_way(schema, last.as_ref(), &before, &wanted.object);
        if merged == before {
            return Ok(ObjectPrediction::Exactly(live));
        }
        let id = &wanted.id;
        let patch = json_patch::diff(&before, &merged);
        let answer = self
            .hub
            .check_json_patch_dyn(kind, id.namespace.as_deref(), &id.name, &patch)
            .await;
        if answer.as_ref().is_ok_and(|it| {
            it.data == live.data
                && it.labels() == live.labels()
                && it.annotations() == live.annotations()
        }) {
            return Ok(ObjectPrediction::Exactly(live));
        }
        interpret_dry_run(answer, &wanted.object, || {
            let drops_nothing = merged == three_way(schema, None, &before, &wanted.object);
            if drops_nothing && first_difference(&wanted, &live).is_none() {
                return ObjectPrediction::Exactly(live);
            }
            merged["metadata"]["resourceVersion"] = Value::Null;
            decode_prediction(merged, ObjectPrediction::Estimated)
        })
    }
}

/// A GitOps tool adds its marks to each manifest before it applies that, so the files lack them.
fn keep_tracking_marks(manifest: &mut Value, live: &DynamicObject) {
    for (field, pairs) in [
        ("labels", live.labels()),
        ("annotations", live.annotations()),
    ] {
        for (key, value) in pairs
            .iter()
            .filter(|(key, _)| is_set_at_each_sync(key, &live.metadata))
        {
            if let map @ (Value::Null | Value::Object(_)) = &mut manifest["metadata"][field] {
                map[key] = json!(value);
            }
        }
    }
}

fn decode_prediction(
    object: Value,
    how: fn(DynamicObject) -> ObjectPrediction,
) -> ObjectPrediction {
    let what = ObjectId::of(&object).to_string();
    // The error of the decoder may quote a Secret.
    serde_json::from_value(object).map_or_else(
        |_| predicted_rejection(&what, "its metadata is malformed"),
        how,
    )
}

fn predicted_rejection(what: &str, why: &str) -> ObjectPrediction {
    ObjectPrediction::Rejected(format!(
        "the API server would reject {what}, so this preview ignores it: {why}"
    ))
}

/// `otherwise` is for a dry run that says nothing about the object: the right or the namespace is missing.
fn interpret_dry_run(
    answer: Result<DynamicObject, ApiError>,
    manifest: &Value,
    otherwise: impl FnOnce() -> ObjectPrediction,
) -> Result<ObjectPrediction, ApiError> {
    let id = ObjectId::of(manifest);
    match answer {
        Ok(mut object) => {
            object.metadata.resource_version = None;
            Ok(ObjectPrediction::Exactly(object))
        }
        Err(ApiError::Rejected(why)) if why.contains(" is forbidden: User ") => Ok(otherwise()),
        Err(ApiError::NotFound(_) | ApiError::Conflict(_)) => Ok(otherwise()),
        Err(error)
            if matches!(error, ApiError::Rejected(_)) || is_schema_mismatch(error.message()) =>
        {
            let why = if id.kind == "Secret" {
                "it is not a valid Secret"
            } else {
                error.message()
            };
            Ok(predicted_rejection(&id.to_string(), why))
        }
        Err(error) => Err(error),
    }
}

/// An envelope or an override. Its manifest replaces the existing content, and its CRD has the defaults.
fn predict_replace(
    mut manifest: Value,
    live: Option<&DynamicObject>,
    crds: &[Value],
) -> ObjectPrediction {
    let what = ObjectId::of(&manifest).to_string();
    match crd::admit(crds, &mut manifest) {
        Some(admitted) if !admitted.refused.is_empty() => {
            return predicted_rejection(&what, &admitted.refused.join("; "));
        }
        _ => {}
    }
    let is_same = live.is_some_and(|it| {
        ["spec", "data"]
            .iter()
            .all(|field| it.data[field] == manifest[field])
    });
    let generation = live.and_then(|it| it.metadata.generation).unwrap_or(0);
    manifest["metadata"]["generation"] = json!(generation + i64::from(!is_same));
    manifest["metadata"]["uid"] = json!(live.and_then(ResourceExt::uid));
    decode_prediction(manifest, ObjectPrediction::Exactly)
}
