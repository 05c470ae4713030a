//! What `--print` writes: objects that a GitOps tool can apply as they are, and that then stay in sync.

use serde_json::Value;
use windlass_api::crd;
use windlass_api::gitops::{ARGO_CD_SYNC_OPTIONS, FLUX_PRUNE};
use windlass_api::raw::stored_size;
use windlass_files::yaml;
use windlass_frontend::Failure;
use windlass_objects::fields::annotate;

use crate::app::secrets::plain_text_warning;
use crate::app::version::AppVersion;

/// With the value `disabled`, Flux leaves `${…}` alone.
const FLUX_SUBSTITUTE: &str = "kustomize.toolkit.fluxcd.io/substitute";
/// A client-side apply copies an object into an annotation, and all of them may have 256 KiB.
const LARGEST_ANNOTATION: usize = 250 * 1024;
/// No tool may delete the Namespace on the hub, because it may have the objects of others.
const KEEP_MARKS: [(&str, &str); 3] = [
    (ARGO_CD_SYNC_OPTIONS, "Prune=false,Delete=false"),
    ("argocd.argoproj.io/compare-options", "IgnoreExtraneous"),
    (FLUX_PRUNE, "disabled"),
];

pub(crate) fn to_yaml(version: &AppVersion, mut placement: Value) -> Result<String, Failure> {
    let mut admitted = placement.clone();
    drop(crd::admit(&crd::hub_crds()?, &mut admitted));
    copy_lists(&admitted, &mut placement);
    let mut namespace = version.printed_namespace();
    if let Some(namespace) = &mut namespace {
        for (key, value) in KEEP_MARKS {
            annotate(namespace, key, value);
        }
    }
    let own = version
        .secret_sources
        .iter()
        .cloned()
        .chain(version.stored_objects());
    let mut text = String::new();
    for mut object in namespace.into_iter().chain(own).chain([placement]) {
        annotate(&mut object, FLUX_SUBSTITUTE, "disabled");
        text = text + "---\n" + &yaml::write(&object)?;
    }
    Ok(text)
}

/// Argo CD compares a list as a whole after a server-side apply, so its items need the API server's defaults.
fn copy_lists(from: &Value, to: &mut Value) {
    match to {
        Value::Array(_) if from.is_array() => to.clone_from(from),
        Value::Object(fields) => {
            for (name, field) in fields {
                copy_lists(&from[name], field);
            }
        }
        _ => {}
    }
}

pub(crate) fn warnings(version: &AppVersion) -> Vec<String> {
    let mut sizes = version.stored_objects().map(|it| stored_size(&it));
    let too_large = sizes.any(|it| it > LARGEST_ANNOTATION).then(|| {
        "an object is too large for a client-side apply; use kubectl apply --server-side".to_owned()
    });
    let contents = version
        .envelopes
        .iter()
        .filter_map(|it| it["data"].as_object());
    let secrets = plain_text_warning(contents.flat_map(|it| it.values()));
    too_large.into_iter().chain(secrets).collect()
}
