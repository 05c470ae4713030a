//! Writes what an app needs on the hub besides its envelopes and its placement.

use k8s_openapi::api::core::v1::{Namespace, Secret};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::ResourceExt;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use serde::Deserialize;
use windlass_api::ObjectKey;
use windlass_cluster::error::none_if_refused;
use windlass_cluster::{ApiError, Writer};
use windlass_frontend::{Failure, api_failure};
use windlass_hub::secret_values;
use windlass_objects::ObjectId;
use windlass_objects::secret_values::{SecretValues, ValuesSecret, has_references};

use crate::app::envelopes::objects_in;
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

/// Writes the Secrets that the new envelopes refer to, and empties those that only the `stored` ones do. They are deleted
/// with their `owner`, because the right to delete Secrets would also let a team read them.
pub(crate) async fn write_values(
    hub: &Writer,
    version: &AppVersion,
    stored: impl Iterator<Item = &DynamicObject>,
    owner: &OwnerReference,
) -> Result<(), Failure> {
    let earlier = stored.filter(|it| objects_in(it).any(has_references));
    let earlier = earlier.map(|it| ValuesSecret::of_app(&ObjectKey::of_metadata(&it.metadata)));
    let unused = earlier.filter(|old| version.values.iter().all(|it| ObjectKey::of(it) != old.key));
    let emptied = Vec::from_iter(unused.map(|it| it.with(&SecretValues::default())));
    for mut secret in version.values.iter().cloned().chain(emptied) {
        let key = ObjectKey::of(&secret);
        secret.metadata.owner_references = Some(vec![owner.clone()]);
        let written = async {
            // A team may be allowed to write Secrets, but not to read them.
            let live = none_if_refused(hub.get::<Secret>(Some(&key.namespace), &key.name).await)?;
            match live.flatten() {
                Some(live)
                    if live.data == secret.data
                        && live.owner_references() == secret.owner_references() =>
                {
                    Ok(())
                }
                _ => secret_values::write(hub, &secret).await,
            }
        };
        let failed = |error| {
            api_failure(
                &format!("writing the values of the app's Secrets to Secret {key}"),
                &error,
            )
        };
        written.await.map_err(failed)?;
    }
    Ok(())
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
