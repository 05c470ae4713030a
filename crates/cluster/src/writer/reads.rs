//! Reads single objects of any kind from the server.

use kube::core::{ApiResource, DynamicObject, ObjectList};

use super::{Writer, url};
use crate::error::ApiError;
use crate::exchange::decode;

impl Writer {
    /// Reads an object of any kind from the server; none if the object or its kind does not exist.
    ///
    /// # Errors
    /// See [`ApiError`].
    pub async fn get_dyn(
        &self,
        kind: &ApiResource,
        namespace: Option<&str>,
        name: &str,
    ) -> Result<Option<DynamicObject>, ApiError> {
        let text = self
            .read(&url::object_path::<DynamicObject>(kind, namespace, name)?)
            .await?;
        text.as_deref().map(decode).transpose()
    }

    /// Like [`Self::get_dyn`], but none only if the server says that this object does not exist.
    ///
    /// # Errors
    /// [`ApiError::NotFound`] if the server does not serve the kind in this version.
    pub async fn get_served_dyn(
        &self,
        kind: &ApiResource,
        namespace: Option<&str>,
        name: &str,
    ) -> Result<Option<DynamicObject>, ApiError> {
        let url = url::object_path::<DynamicObject>(kind, namespace, name)?;
        match self.read_text(&url).await {
            Ok(text) => decode(&text).map(Some),
            // Only the answer about an object quotes a name: its own, or that of its namespace.
            Err(ApiError::NotFound(message)) if message.contains("\" not found") => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Like [`Self::get_dyn`], for an object that is often missing. It lists by name, so the API server has no failed
    /// request to count and audit.
    ///
    /// # Errors
    /// See [`ApiError`].
    pub async fn find_dyn(
        &self,
        kind: &ApiResource,
        namespace: Option<&str>,
        name: &str,
    ) -> Result<Option<DynamicObject>, ApiError> {
        let url = url::list_by_name_path::<DynamicObject>(kind, namespace, name)?;
        let Some(text) = self.read(&url).await? else {
            return Ok(None);
        };
        let mut found = decode::<ObjectList<DynamicObject>>(&text)?.items.pop();
        if let Some(found) = &mut found {
            // The items of a built-in kind's list have no type.
            found.types = DynamicObject::new(name, kind).types;
        }
        Ok(found)
    }
}
