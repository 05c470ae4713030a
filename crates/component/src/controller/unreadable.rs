//! Components that can't be deserialized, because the CRD's schema allows more than the Rust type. Each one gets the
//! error in its own status and blocks no other component.

use kube::core::error_boundary::InvalidObject;
use kube::core::{ApiResource, DeserializeGuard, DynamicObject};
use serde_json::{Value, json};
use windlass_api::ObjectKey;
use windlass_cluster::{ApiError, clock};

use crate::component::{Component, Settings};
use crate::controller::ComponentReconciler;
use crate::controller::reconcile::timing;
use crate::error::Error;
use crate::state::{Deletion, Next, Outcome, View, close};
use crate::status::ComponentStatus;

impl<C: Component> ComponentReconciler<C> {
    /// Reports in a component's status why it can't be read. Its next change triggers a reconcile.
    ///
    /// # Errors
    /// The status can't be written.
    pub(super) async fn report_unreadable(
        &self,
        key: &ObjectKey,
        why: &InvalidObject,
    ) -> Result<Option<Next>, ApiError> {
        let kind = ApiResource::erase::<C>(&());
        let namespace = Some(key.namespace.as_str());
        let Some(raw) = self.writer.get_dyn(&kind, namespace, &key.name).await? else {
            return Ok(None);
        };
        let stored = raw.data.get("status").cloned().unwrap_or_else(|| json!({}));
        // If the status is unreadable too, keep it and overwrite only the fields set here.
        let previous: ComponentStatus = serde_json::from_value(stored.clone()).unwrap_or_default();
        let message = format!("it can't be read: {why}; fix its spec");
        let view = View {
            previous: &previous,
            generation: raw.metadata.generation.unwrap_or(0),
            timing: timing(&Settings::default()),
            now: clock::now(),
        };
        let error = Error::Failed(message);
        let outcome = match raw.metadata.deletion_timestamp {
            Some(_) => Outcome::Deletion(Deletion::Failed(error)),
            None => Outcome::Failed(error),
        };
        let decision = close(&view, &outcome);
        let status = overlay_status(stored.clone(), &decision.status);
        if status != stored {
            self.put_status(&kind, key, &raw, &status).await?;
            let invalid = DeserializeGuard::<C>(Err(why.clone()));
            self.report_transition(&invalid, &previous, &decision.status, None);
        }
        Ok(None)
    }

    async fn put_status(
        &self,
        kind: &ApiResource,
        key: &ObjectKey,
        raw: &DynamicObject,
        status: &Value,
    ) -> Result<(), ApiError> {
        let steps = json!([
            {"op": "test", "path": "/metadata/resourceVersion", "value": raw.metadata.resource_version},
            {"op": "add", "path": "/status", "value": status},
        ]);
        let patch =
            serde_json::from_value(steps).map_err(|error| ApiError::Rejected(error.to_string()))?;
        let namespace = Some(key.namespace.as_str());
        let written = self
            .writer
            .json_patch_status_dyn(kind, namespace, &key.name, &patch);
        written.await.map(drop)
    }
}

/// Overwrites a stored status with the fields of a new one.
fn overlay_status(mut stored: Value, update: &ComponentStatus) -> Value {
    let update = serde_json::to_value(update).unwrap_or_default();
    if let (Some(stored), Value::Object(update)) = (stored.as_object_mut(), update) {
        stored.extend(update);
    }
    stored
}
