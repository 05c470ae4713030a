//! Applies one object. The hub uses this for placed objects, and components use it for theirs.
//!
//! It sends a server-side apply. Before that, fields that this manager owns by updates become fields that it owns by
//! apply. If the server can't apply an object because a list in it repeats a key, the object is merged here instead.
//! The caller compares the object with the live one first ([`crate::compare`]), so most objects need no request.

use std::collections::BTreeSet;

use kube::core::{ApiResource, DynamicObject};
use serde_json::Value;
use windlass_api::labels;
use windlass_cluster::error::is_schema_mismatch;
use windlass_cluster::{ApiError, Writer};
use windlass_objects::manifest::ManifestId;

use crate::rules::marks::{annotation, as_json, is_managed_only_by};
use crate::rules::schema::Schema;
use crate::rules::{merge, ownership};

/// How many outdated versions one apply removes from the managed fields.
const MOST_VERSIONS: usize = 4;

/// How an apply failed.
#[derive(Debug)]
pub enum Refusal {
    /// The server returned an error.
    Answer(ApiError),
    /// The object has changed since it was read. The next sync sees the change.
    Raced,
}

impl From<ApiError> for Refusal {
    fn from(error: ApiError) -> Self {
        Self::Answer(error)
    }
}

/// The inputs of one apply.
pub struct Application<'a> {
    /// The API resource of the object's kind.
    pub kind: &'a ApiResource,
    /// The object's identifier.
    pub id: &'a ManifestId,
    /// The complete object to send, with marks and owner.
    pub object: &'a DynamicObject,
    /// The live object as it was read; none if it does not exist.
    pub live: Option<&'a DynamicObject>,
    /// A patch that first moves the ownership of fields to this manager ([`ownership::migration`]).
    pub migration: Option<&'a json_patch::Patch>,
    /// Whether to take over fields of other managers.
    pub force: bool,
}

/// Applies objects under one field manager. Clones share the connection.
#[derive(Clone)]
pub struct Applier {
    writer: Writer,
}

impl Applier {
    /// An applier that uses the field manager of the writer.
    #[must_use]
    pub fn new(writer: Writer) -> Self {
        Self { writer }
    }

    /// Applies an object, and returns the stored result.
    ///
    /// # Errors
    /// See [`Refusal`].
    pub async fn apply(&self, what: &Application<'_>) -> Result<DynamicObject, Refusal> {
        let migrated = self.migrate_field_ownership(what, what.migration).await?;
        // The migration has checked the resourceVersion and changed it, so a conditional apply needs the new one.
        let moved_on = migrated
            .filter(|_| what.object.metadata.resource_version.is_some())
            .map(|version| {
                let mut object = what.object.clone();
                object.metadata.resource_version = Some(version);
                object
            });
        let what = &Application {
            object: moved_on.as_ref().unwrap_or(what.object),
            ..*what
        };
        // A last-applied annotation means that updates own the fields. Move them to the apply entry first.
        let merged = what
            .live
            .is_some_and(|live| annotation(live, labels::LAST_APPLIED).is_some());
        if merged && what.migration.is_none() {
            let live = self.read(what).await?;
            let migration = live.and_then(|live| {
                ownership::migration(&live, self.writer.field_manager(), &BTreeSet::new())
            });
            self.migrate_field_ownership(what, migration.as_ref())
                .await?;
        }
        match self
            .writer
            .apply_dyn(what.kind, what.object, what.force)
            .await
        {
            Err(error) if is_duplicate_key_error(&error) => self.merge_client_side(what).await,
            Err(error) if is_conversion_error(&error) => {
                self.apply_in_new_version(what, error).await
            }
            Err(error @ ApiError::Conflict(_)) if !what.force => {
                // The conflict may only be with earlier writes of this manager.
                let live = self.read(what).await?;
                let is_ours =
                    |live: DynamicObject| is_managed_only_by(&live, self.writer.field_manager());
                if live.is_some_and(is_ours) {
                    Ok(self.writer.apply_dyn(what.kind, what.object, true).await?)
                } else {
                    Err(Refusal::Answer(error))
                }
            }
            other => Ok(other?),
        }
    }

    /// The server converts the object to each version in its managed fields. After a CustomResourceDefinition has
    /// changed, such a version may be gone, or lack fields that the object now has. The entries then move to the
    /// applied version. The server names one version at a time.
    async fn apply_in_new_version(
        &self,
        what: &Application<'_>,
        mut error: ApiError,
    ) -> Result<DynamicObject, Refusal> {
        let (manager, version) = (self.writer.field_manager(), &what.kind.api_version);
        let mut object = what.object.clone();
        for _ in 0..MOST_VERSIONS {
            let Some(live) = self.read(what).await? else {
                break;
            };
            let expected = &mut object.metadata.resource_version;
            if expected.is_some() && *expected != live.metadata.resource_version {
                return Err(Refusal::Raced);
            }
            let patch = match removed_version(&error) {
                Some(gone) => ownership::api_version_patch(&live, version, |entry| {
                    entry.api_version.as_deref() == Some(gone)
                }),
                None => ownership::in_version(&live, manager, version),
            };
            let Some(moved_on) = self.migrate_field_ownership(what, patch.as_ref()).await? else {
                break;
            };
            expected.iter_mut().for_each(|it| it.clone_from(&moved_on));
            match self.writer.apply_dyn(what.kind, &object, what.force).await {
                Err(next) if is_conversion_error(&next) => error = next,
                answer => return Ok(answer?),
            }
        }
        Err(Refusal::Answer(error))
    }

    async fn read(&self, what: &Application<'_>) -> Result<Option<DynamicObject>, ApiError> {
        let id = what.id;
        self.writer
            .get_dyn(what.kind, id.namespace.as_deref(), &id.name)
            .await
    }

    /// Sends the ownership migration patch, if there is one, and returns the new resourceVersion.
    async fn migrate_field_ownership(
        &self,
        what: &Application<'_>,
        migration: Option<&json_patch::Patch>,
    ) -> Result<Option<String>, Refusal> {
        let Some(patch) = migration else {
            return Ok(None);
        };
        let id = what.id;
        match self
            .writer
            .json_patch_dyn(what.kind, id.namespace.as_deref(), &id.name, patch)
            .await
        {
            Ok(live) => Ok(live.metadata.resource_version),
            Err(ApiError::Conflict(_) | ApiError::NotFound(_)) => Err(Refusal::Raced),
            Err(error) => Err(Refusal::Answer(error)),
        }
    }

    /// Merges an object on the client. The server can't apply an object if a list in it repeats a key.
    async fn merge_client_side(&self, what: &Application<'_>) -> Result<DynamicObject, Refusal> {
        let wanted = merge::recorded(as_json(what.object));
        let Some(live) = self.read(what).await? else {
            return match self
                .writer
                .create_dyn(what.kind, &to_dynamic_object(wanted)?)
                .await
            {
                Err(ApiError::AlreadyExists(_)) => Err(Refusal::Raced),
                other => Ok(other?),
            };
        };
        let record = annotation(&live, labels::LAST_APPLIED);
        let last = record.and_then(|text| serde_json::from_str::<Value>(text).ok());
        let live = as_json(&live);
        let merged = merge::three_way(Schema::of(what.id), last.as_ref(), &live, &wanted);
        if merged == live {
            return Ok(to_dynamic_object(live)?);
        }
        match self
            .writer
            .replace_dyn(what.kind, &to_dynamic_object(merged)?)
            .await
        {
            Err(ApiError::Conflict(_)) => Err(Refusal::Raced),
            other => Ok(other?),
        }
    }
}

/// Whether an answer of the server may contain a value of a Secret: if a Secret does not match its schema, the server
/// quotes the value.
#[must_use]
pub fn quotes_a_secret(id: &ManifestId, message: &str) -> bool {
    id.group.is_empty() && id.kind == "Secret" && is_schema_mismatch(message)
}

fn to_dynamic_object(object: Value) -> Result<DynamicObject, ApiError> {
    serde_json::from_value(object)
        .map_err(|_| ApiError::Rejected("the merged object is malformed".to_owned()))
}

/// Whether the server can't apply an object because a list in it repeats a key.
pub(crate) fn is_duplicate_key_error(error: &ApiError) -> bool {
    matches!(error, ApiError::Rejected(_) | ApiError::Transient { .. })
        && error.message().contains("duplicate entries for key")
}

/// Whether the server can't convert the object to a version in its managed fields.
pub(crate) fn is_conversion_error(error: &ApiError) -> bool {
    error.message().contains("to last applied version") || removed_version(error).is_some()
}

/// Whether a transient error is the server's answer about this object, and no outage. Both can have the status 500, so
/// only the text tells them apart.
pub(crate) fn is_about_object(error: &ApiError) -> bool {
    let text = error.message();
    let signs = ["Internal error occurred", "webhook", "is being terminated"];
    // The errors of server-side apply start with these words.
    let is_answer = text.starts_with("failed to ")
        || signs.iter().any(|it| text.contains(it))
        || is_schema_mismatch(text)
        || is_duplicate_key_error(error)
        || is_conversion_error(error);
    is_answer && !text.contains("etcdserver")
}

/// The version that an error names because its CustomResourceDefinition no longer has it.
fn removed_version(error: &ApiError) -> Option<&str> {
    let (_, rest) = error.message().split_once("invalid group/version: ")?;
    rest.split([' ', ',', ':', '"']).next()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outages_are_not_about_the_object() {
        for (text, expected) in [
            ("no answer within 30s", false),
            ("client error (SendRequest): connection reset", false),
            ("Too many requests, please try again later.", false),
            ("502 Bad Gateway", false),
            ("Internal error occurred: etcdserver: leader changed", false),
            ("Internal error occurred: failed calling webhook", true),
            ("conversion webhook for a/v1, Kind=B failed", true),
            ("failed to create typed patch object: .dota", true),
            ("failed to convert new object to proper version", true),
            ("namespace a because it is being terminated", true),
        ] {
            let error = ApiError::transient(text);
            assert_eq!(is_about_object(&error), expected, "{text}");
        }
    }

    #[test]
    fn duplicate_key_errors_are_recognized() {
        let text = "failed to create typed patch object: .spec.env: duplicate entries for key [name=\"A\"]";
        assert!(is_duplicate_key_error(&ApiError::transient(text)));
        assert!(is_duplicate_key_error(&ApiError::Rejected(text.into())));
        assert!(!is_duplicate_key_error(&ApiError::Conflict(text.into())));
        assert!(!is_duplicate_key_error(&ApiError::Rejected(
            "field is immutable".into()
        )));
    }
}
