//! Writes what an app needs on the hub besides its envelopes and its placement.

use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use serde::Deserialize;
use windlass_client::{Failure, api_failure};
use windlass_cluster::{ApiError, Writer};
use windlass_render::ObjectId;

use crate::app::secrets::is_encrypted;
use crate::app::version::AppVersion;
use crate::ready::warn;

/// Creates the app's namespace on the hub if it needs one. It stays after the app, because others may use it.
pub(crate) async fn create_namespace(hub: &Writer, version: &AppVersion) -> Result<(), Failure> {
    let Some(manifest) = version.hub_namespace() else {
        return Ok(());
    };
    let (id, wanted) = (ObjectId::of(&manifest), Namespace::deserialize(&manifest)?);
    let result = match hub.get::<Namespace>(None, id.name).await {
        Ok(None) => hub.create(&wanted).await.map(drop),
        // A tenant may not read it. If it is missing, the next write says so.
        Ok(Some(_)) | Err(ApiError::Rejected(_)) => Ok(()),
        Err(error) => Err(error),
    };
    match result {
        Ok(()) | Err(ApiError::AlreadyExists(_)) => Ok(()),
        Err(error) => Err(api_failure(&format!("creating {id} on the hub"), &error)),
    }
}

/// Applies the objects that create the app's Secrets on the hub. They are deleted with their `owner`.
pub(crate) async fn apply_secret_sources(
    hub: &Writer,
    version: &AppVersion,
    owner: &OwnerReference,
) -> Result<(), Failure> {
    for source in &version.secret_sources {
        let id = ObjectId::of(source);
        if is_encrypted(source) {
            let advice = "decrypt it with sops, and apply it on the hub";
            warn(
                &version.key,
                &format!("{id} is encrypted, so it is not written; {advice}"),
            );
            continue;
        }
        let kind = ApiResource::from_gvk(&GroupVersionKind::gvk(id.group, id.version, id.kind));
        let mut object = DynamicObject::deserialize(source)?;
        object.metadata.owner_references = Some(vec![owner.clone()]);
        match hub.apply_dyn(&kind, &object, true).await {
            Ok(_) => {}
            Err(ApiError::NotFound(_)) => {
                return Err(
                    format!("the hub has no kind for {id}; install its operator there").into(),
                );
            }
            Err(error) => return Err(api_failure(&format!("applying {id} on the hub"), &error)),
        }
    }
    Ok(())
}
