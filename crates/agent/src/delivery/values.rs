//! Reads the values that Works refer to, from the Secrets beside them ([`windlass_objects::secret_values`]).

use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use windlass_api::ObjectKey;
use windlass_cluster::ApiError;
use windlass_objects::secret_values::{SecretValues, ValuesSecret};

use super::loaded::LoadedDesiredState;
use super::work::HubWork;

/// The Secret of the Work with this index in the desired state on `head`.
fn secret_of(head: &HubWork, loaded: &LoadedDesiredState, work: usize) -> ValuesSecret {
    let listed = loaded.version().and_then(|it| it.works.get(work));
    let name = listed.map_or(head.name(), |it| &it.name);
    ValuesSecret::of_work(&ObjectKey::namespaced(ObjectKey::of(head).namespace, name))
}

/// The values in the Secrets of those Works that lack some.
pub(super) async fn read(
    secrets: &Api<Secret>,
    head: &HubWork,
    loaded: &LoadedDesiredState,
) -> Result<SecretValues, ApiError> {
    let mut values = SecretValues::default();
    for work in loaded.lacking.keys() {
        let found = secrets
            .get_opt(&secret_of(head, loaded, *work).key.name)
            .await;
        values.extend(
            found
                .map_err(ApiError::from_kube)?
                .map(SecretValues::in_secret)
                .unwrap_or_default(),
        );
    }
    Ok(values)
}

/// Why a desired state can't be carried out; none if it has all values.
pub(super) fn missing_message(
    head: &HubWork,
    loaded: &LoadedDesiredState,
    cause: &str,
) -> Option<String> {
    let (work, object) = loaded.lacking.first_key_value()?;
    Some(format!(
        "the agent lacks the values of {object} from Secret {} on the hub, so the cluster keeps its version; {cause}",
        secret_of(head, loaded, *work).key
    ))
}
