//! The only place that sends writes, to the hub and to members.
//!
//! A create is a POST, an update a PUT with the resourceVersion, and an object on a member a server-side apply. The
//! only other type is a JSON patch, so no list is ever merged by accident. Objects that this project has built are
//! sent with fieldValidation=Ignore, which reduces the server's work by a fifth.
//!
//! If the answer to a write is lost, a live read settles the result before anything else happens:
//!
//! | write | the read returns | result |
//! |---|---|---|
//! | create | an object with the sent content | done |
//! | create | none, or another one | transient |
//! | replace | the resourceVersion that was sent | transient: the write was not executed |
//! | replace | another resourceVersion | conflict: the caller reads the object again |
//! | delete | none, another one of that name, or one that is being deleted | done |
//! | delete | the unchanged object | transient |
//!
//! If the read fails, too, the result is transient. Applies, overwrites and JSON patches can be sent again without
//! harm, so a missing answer counts as an outage.

mod body;
mod reads;
mod requests;
mod settle;
mod url;

pub use self::url::escape as escape_name;

use std::sync::Arc;
use std::time::Duration;

use crate::decode::decode_object;
use http::Method;
use kube::core::{ApiResource, DynamicObject, Status};
use kube::{Client, Resource, ResourceExt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::sync::Semaphore;
use windlass_api::finalizers;

use self::body::WriteBody;
use crate::apply_body;
use crate::error::ApiError;
use crate::exchange::{ExchangeFailure, decode};
use crate::gate::Gate;
use crate::kind_of::KindOf;

/// Limit for one request with its complete answer.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

const JSON: &str = "application/json";
const APPLY: &str = "application/apply-patch+yaml";
const JSON_PATCH: &str = "application/json-patch+json";

/// What happens to the dependents of a deleted object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Propagation {
    /// The dependents are deleted after the object.
    Background,
    /// The dependents are deleted before the object.
    Foreground,
    /// The dependents are kept.
    Orphan,
}

impl Propagation {
    fn as_str(self) -> &'static str {
        match self {
            Self::Background => "Background",
            Self::Foreground => "Foreground",
            Self::Orphan => "Orphan",
        }
    }
}

/// Sends writes to an API server, and reads the object back if a response is lost.
#[derive(Clone)]
pub struct Writer {
    client: Client,
    field_manager: &'static str,
    timeout: Duration,
    gate: Gate,
    in_flight: Option<Arc<Semaphore>>,
    skips_managed_fields: bool,
}

impl Writer {
    /// A writer with the field manager `field_manager`.
    #[must_use]
    pub fn new(client: Client, field_manager: &'static str) -> Self {
        Self {
            client,
            field_manager,
            timeout: REQUEST_TIMEOUT,
            gate: Gate::default(),
            in_flight: None,
            skips_managed_fields: false,
        }
    }

    /// Limits this writer and its clones to `writes` concurrent writes. More would only wait in the server, in front of
    /// other requests.
    #[must_use]
    pub fn with_concurrency(self, writes: usize) -> Self {
        Self {
            in_flight: Some(Arc::new(Semaphore::new(writes))),
            ..self
        }
    }

    /// Lets the results of typed writes lack their managed fields, as cached objects do.
    #[must_use]
    pub fn skipping_managed_fields(self) -> Self {
        Self {
            skips_managed_fields: true,
            ..self
        }
    }

    /// Sends all writes through a gate. If the gate rejects a write, the error is like that of an outage, with
    /// [`crate::gate::NOT_LEADER`].
    #[must_use]
    pub fn with_gate(self, gate: Gate) -> Self {
        Self { gate, ..self }
    }

    /// The gate for writes.
    #[must_use]
    pub fn gate(&self) -> &Gate {
        &self.gate
    }

    /// Sets the timeout of each request.
    #[must_use]
    pub fn with_timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// The field manager of the writes.
    #[must_use]
    pub fn field_manager(&self) -> &'static str {
        self.field_manager
    }

    /// The client, for reads.
    #[must_use]
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Creates an object in the namespace of its metadata.
    ///
    /// # Errors
    /// See [`ApiError`]; `AlreadyExists` if an object of that name exists.
    pub async fn create<K>(&self, object: &K) -> Result<K, ApiError>
    where
        K: Resource<DynamicType: KindOf<K>> + Serialize + DeserializeOwned + 'static,
    {
        let kind = K::DynamicType::of(object);
        let collection = url::collection_path::<K>(&kind, object.namespace().as_deref())?;
        self.decode_response(
            &self
                .post(&collection, &WriteBody::of(object, &kind)?)
                .await?,
        )
    }

    /// Replaces the metadata and spec of an object that was read before.
    ///
    /// # Errors
    /// See [`ApiError`]; `Conflict` if it has changed since.
    pub async fn replace<K>(&self, object: &K) -> Result<K, ApiError>
    where
        K: Resource<DynamicType: KindOf<K>> + Serialize + DeserializeOwned + 'static,
    {
        let (url, kind) = (url_of(object)?, K::DynamicType::of(object));
        self.decode_response(&self.put(&url, "", &WriteBody::of(object, &kind)?).await?)
    }

    /// Replaces an object whatever its state, so the caller needs no right to read it. Custom resources don't allow that.
    ///
    /// # Errors
    /// See [`ApiError`].
    pub async fn overwrite<K>(&self, object: &K) -> Result<(), ApiError>
    where
        K: Resource<DynamicType = ()> + Serialize,
    {
        let (url, manager) = (url_with_kind(&(), object)?, self.field_manager);
        let path = format!("{url}?fieldManager={manager}&fieldValidation=Ignore");
        let body = WriteBody::of(object, &())?.text;
        let answer = self.send(Method::PUT, &path, JSON, body).await;
        answer.map(drop).map_err(ExchangeFailure::into_error)
    }

    /// As [`Self::replace`], and ends the tracking of managed fields. That makes the object smaller, and every later
    /// write cheaper. A create can't do this. Use it only for objects that nobody applies.
    ///
    /// # Errors
    /// As [`Self::replace`].
    pub async fn replace_untracked<K>(&self, mut object: K) -> Result<K, ApiError>
    where
        K: Resource<DynamicType: KindOf<K>> + Serialize + DeserializeOwned + 'static,
    {
        object.meta_mut().managed_fields = Some(vec![Default::default()]);
        self.replace(&object).await
    }

    /// Adds a finalizer to an object that was read before. Returns the updated object, or none if it already had the
    /// finalizer.
    ///
    /// # Errors
    /// See [`ApiError`]; `Conflict` if it has changed since.
    pub async fn add_finalizer<K>(&self, object: &K, finalizer: &str) -> Result<Option<K>, ApiError>
    where
        K: Resource<DynamicType: KindOf<K>> + Clone + Serialize + DeserializeOwned + 'static,
    {
        if finalizers::has(object, finalizer) {
            return Ok(None);
        }
        let mut changed = object.clone();
        finalizers::add(&mut changed, finalizer);
        self.replace(&changed).await.map(Some)
    }

    /// Removes finalizers from an object that was read before, so that its deletion can continue. Returns the updated
    /// object, or none if it no longer exists.
    ///
    /// # Errors
    /// See [`ApiError`]; `Conflict` if it has changed since.
    pub async fn remove_finalizers<K>(
        &self,
        object: &K,
        finalizers: &[&str],
    ) -> Result<Option<K>, ApiError>
    where
        K: Resource<DynamicType: KindOf<K>> + Clone + Serialize + DeserializeOwned + 'static,
    {
        let mut changed = object.clone();
        finalizers::remove(&mut changed, finalizers);
        match self.replace(&changed).await {
            Ok(live) => Ok(Some(live)),
            Err(ApiError::NotFound(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Replaces the status of an object that was read before.
    ///
    /// # Errors
    /// See [`ApiError`]; `Conflict` if it has changed since.
    pub async fn replace_status<K>(&self, object: &K) -> Result<K, ApiError>
    where
        K: Resource<DynamicType: KindOf<K>> + Serialize + DeserializeOwned + 'static,
    {
        let (url, kind) = (url_of(object)?, K::DynamicType::of(object));
        self.decode_response(
            &self
                .put(&url, "/status", &WriteBody::of(object, &kind)?)
                .await?,
        )
    }

    /// Deletes exactly this object, not a later one of the same name. This succeeds if the object no longer exists.
    ///
    /// # Errors
    /// See [`ApiError`].
    pub async fn delete<K>(&self, object: &K) -> Result<(), ApiError>
    where
        K: Resource<DynamicType: KindOf<K>>,
    {
        self.delete_by_url(
            &url_of(object)?,
            object.uid().as_deref(),
            Propagation::Background,
        )
        .await
    }

    /// Deletes an object only if it has not changed since it was read. This succeeds if the object no longer exists.
    ///
    /// # Errors
    /// See [`ApiError`]; `Conflict` if it has changed since.
    pub async fn delete_unchanged<K>(&self, object: &K) -> Result<(), ApiError>
    where
        K: Resource<DynamicType: KindOf<K>>,
    {
        let preconditions = serde_json::json!({
            "uid": object.uid(), "resourceVersion": object.resource_version(),
        });
        self.delete_with_preconditions(
            &url_of(object)?,
            &preconditions,
            object.uid().as_deref(),
            Propagation::Background,
        )
        .await
    }

    /// Reads an object from the server, without any cache; none if it does not exist.
    ///
    /// # Errors
    /// See [`ApiError`].
    pub async fn get<K>(&self, namespace: Option<&str>, name: &str) -> Result<Option<K>, ApiError>
    where
        K: Resource<DynamicType = ()> + DeserializeOwned + 'static,
    {
        let text = self
            .read(&url::object_path::<K>(&(), namespace, name)?)
            .await?;
        let object = text.as_deref().map(decode_object).transpose();
        object.map_err(|error| ApiError::from_decode_error(&error))
    }

    /// Creates an object of any kind in the namespace of its metadata.
    ///
    /// # Errors
    /// See [`ApiError`]; `AlreadyExists` if an object of that name exists.
    pub async fn create_dyn(
        &self,
        kind: &ApiResource,
        object: &DynamicObject,
    ) -> Result<DynamicObject, ApiError> {
        let collection =
            url::collection_path::<DynamicObject>(kind, object.namespace().as_deref())?;
        decode(
            &self
                .post(&collection, &WriteBody::of(object, kind)?)
                .await?,
        )
    }

    /// Lets the server check whether it would create an object of any kind. Nothing is created.
    ///
    /// # Errors
    /// As [`Self::create_dyn`].
    pub async fn check_create_dyn(
        &self,
        kind: &ApiResource,
        object: &DynamicObject,
    ) -> Result<(), ApiError> {
        let collection =
            url::collection_path::<DynamicObject>(kind, object.namespace().as_deref())?;
        let url = format!(
            "{collection}?fieldManager={}&fieldValidation=Ignore&dryRun=All",
            self.field_manager
        );
        let body = WriteBody::of(object, kind)?;
        let answer = self.send(Method::POST, &url, JSON, body.text).await;
        answer.map(drop).map_err(ExchangeFailure::into_error)
    }

    /// Replaces an object of any kind that was read before.
    ///
    /// # Errors
    /// See [`ApiError`]; `Conflict` if it has changed since.
    pub async fn replace_dyn(
        &self,
        kind: &ApiResource,
        object: &DynamicObject,
    ) -> Result<DynamicObject, ApiError> {
        let url = url_with_kind(kind, object)?;
        decode(&self.put(&url, "", &WriteBody::of(object, kind)?).await?)
    }

    /// Replaces the status of an object that was read before.
    ///
    /// # Errors
    /// See [`ApiError`]; `Conflict` if it has changed since, and `NotFound` also if the kind has no status
    /// subresource.
    pub async fn replace_status_dyn(
        &self,
        kind: &ApiResource,
        object: &DynamicObject,
    ) -> Result<DynamicObject, ApiError> {
        let url = url_with_kind(kind, object)?;
        let body = WriteBody::of(object, kind)?;
        decode(&self.put(&url, "/status", &body).await?)
    }

    /// Server-side apply: the writer becomes the owner of the sent fields, and owned fields that are no longer sent
    /// are removed.
    ///
    /// # Errors
    /// See [`ApiError`]; without `force`, `Conflict` names the fields that belong to other managers.
    pub async fn apply_dyn(
        &self,
        kind: &ApiResource,
        object: &DynamicObject,
        force: bool,
    ) -> Result<DynamicObject, ApiError> {
        self.apply_with_options(kind, object, &format!("force={force}"))
            .await
    }

    /// The object as it would be after [`Self::apply_dyn`]. This is a dry run: the server stores nothing.
    ///
    /// # Errors
    /// As [`Self::apply_dyn`].
    pub async fn check_apply_dyn(
        &self,
        kind: &ApiResource,
        object: &DynamicObject,
        force: bool,
    ) -> Result<DynamicObject, ApiError> {
        self.apply_with_options(kind, object, &format!("force={force}&dryRun=All"))
            .await
    }

    async fn apply_with_options(
        &self,
        kind: &ApiResource,
        object: &DynamicObject,
        options: &str,
    ) -> Result<DynamicObject, ApiError> {
        let url = url_with_kind(kind, object)?;
        let body = apply_body::serialize_object(kind, object)?;
        let query = format!(
            "fieldManager={}&{options}&fieldValidation=Ignore",
            self.field_manager
        );
        let path = format!("{url}?{query}");
        let answer = self.send(Method::PATCH, &path, APPLY, body).await;
        decode(&answer.map_err(ExchangeFailure::into_error)?)
    }

    /// Sends a JSON patch. Its first operation should test the state on which the others depend.
    ///
    /// # Errors
    /// See [`ApiError`]; `Conflict` if the patch does not match the current object: a test fails, or a path does not
    /// exist.
    pub async fn json_patch_dyn(
        &self,
        kind: &ApiResource,
        namespace: Option<&str>,
        name: &str,
        patch: &json_patch::Patch,
    ) -> Result<DynamicObject, ApiError> {
        let url = url::object_path::<DynamicObject>(kind, namespace, name)?;
        self.patch(&url, "", patch).await
    }

    /// The object as it would be after [`Self::json_patch_dyn`]. This is a dry run: the server stores nothing.
    ///
    /// # Errors
    /// As [`Self::json_patch_dyn`].
    pub async fn check_json_patch_dyn(
        &self,
        kind: &ApiResource,
        namespace: Option<&str>,
        name: &str,
        patch: &json_patch::Patch,
    ) -> Result<DynamicObject, ApiError> {
        let url = url::object_path::<DynamicObject>(kind, namespace, name)?;
        self.patch(&url, "&dryRun=All", patch).await
    }

    /// As [`Self::json_patch_dyn`], for the status.
    ///
    /// # Errors
    /// As [`Self::json_patch_dyn`].
    pub async fn json_patch_status_dyn(
        &self,
        kind: &ApiResource,
        namespace: Option<&str>,
        name: &str,
        patch: &json_patch::Patch,
    ) -> Result<DynamicObject, ApiError> {
        let url = url::object_path::<DynamicObject>(kind, namespace, name)?;
        self.patch(&format!("{url}/status"), "", patch).await
    }

    /// Sends a merge patch. With `metadata.uid`, it applies only to that object.
    pub async fn merge_patch_dyn(
        &self,
        kind: &ApiResource,
        namespace: Option<&str>,
        name: &str,
        patch: &serde_json::Value,
    ) -> Result<(), ApiError> {
        let url = url::object_path::<DynamicObject>(kind, namespace, name)?;
        let path = format!("{url}?fieldManager={}", self.field_manager);
        let sent = self.send(
            Method::PATCH,
            &path,
            "application/merge-patch+json",
            patch.to_string(),
        );
        sent.await.map(drop).map_err(ExchangeFailure::into_error)
    }

    async fn patch(
        &self,
        url: &str,
        options: &str,
        patch: &json_patch::Patch,
    ) -> Result<DynamicObject, ApiError> {
        let path = format!(
            "{url}?fieldManager={}&fieldValidation=Ignore{options}",
            self.field_manager
        );
        let body =
            serde_json::to_string(patch).map_err(|error| ApiError::Rejected(error.to_string()))?;
        let answer = self.send(Method::PATCH, &path, JSON_PATCH, body).await;
        let text = answer.map_err(|failure| match failure {
            ExchangeFailure::Refused(status, _) if is_inapplicable_patch(&status) => {
                ApiError::Conflict("the patch does not match the current object".to_owned())
            }
            other => other.into_error(),
        })?;
        decode(&text)
    }

    /// Deletes an object of any kind if it still has that UID. This succeeds if the object no longer exists.
    ///
    /// # Errors
    /// See [`ApiError`].
    pub async fn delete_dyn(
        &self,
        kind: &ApiResource,
        namespace: Option<&str>,
        name: &str,
        uid: Option<&str>,
        propagation: Propagation,
    ) -> Result<(), ApiError> {
        self.delete_by_url(
            &url::object_path::<DynamicObject>(kind, namespace, name)?,
            uid,
            propagation,
        )
        .await
    }

    /// Deletes an object of any kind only if it has not changed since it was read. This succeeds if the object no
    /// longer exists.
    ///
    /// # Errors
    /// See [`ApiError`]; `Conflict` if it has changed since.
    pub async fn delete_unchanged_dyn(
        &self,
        kind: &ApiResource,
        object: &DynamicObject,
        propagation: Propagation,
    ) -> Result<(), ApiError> {
        let url = url_with_kind(kind, object)?;
        let uid = object.uid();
        let preconditions = serde_json::json!({
            "uid": uid, "resourceVersion": object.resource_version(),
        });
        self.delete_with_preconditions(&url, &preconditions, uid.as_deref(), propagation)
            .await
    }

    async fn delete_by_url(
        &self,
        url: &str,
        uid: Option<&str>,
        propagation: Propagation,
    ) -> Result<(), ApiError> {
        let preconditions = uid.map_or(Value::Null, |uid| serde_json::json!({ "uid": uid }));
        self.delete_with_preconditions(url, &preconditions, uid, propagation)
            .await
    }
}

fn url_of<K: Resource<DynamicType: KindOf<K>>>(object: &K) -> Result<String, ApiError> {
    url_with_kind(&K::DynamicType::of(object), object)
}

fn url_with_kind<K: Resource>(kind: &K::DynamicType, object: &K) -> Result<String, ApiError> {
    url::object_path::<K>(kind, object.namespace().as_deref(), &object.name_any())
}

/// Whether the server reports that a JSON patch can't be executed. It then returns 422 without naming an object or a
/// field. A failed validation names both, and a rejection by a webhook has no details.
fn is_inapplicable_patch(status: &Status) -> bool {
    status.code == 422
        && status
            .details
            .as_ref()
            .is_some_and(|details| details.kind.is_empty() && details.causes.is_empty())
}
