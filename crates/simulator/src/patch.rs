//! Handles patch requests, including server-side apply.

use std::sync::Arc;

use serde_json::{Value, json};
use windlass_cluster::clock;

use crate::call::PatchType;
use crate::kinds::{JsonObjectExt, text};
use crate::managed::{ManagerIdentity, server_side_apply};
use crate::refusal::StatusError;
use crate::scale;
use crate::state::{RequestTarget, ServerState, WriteRequestOptions, WriteResponse};
use crate::strategic;
use crate::write::reset_status;

impl ServerState {
    /// Patches an object or a subresource. The returned flag is true if an apply created the object.
    pub(crate) fn patch(
        &mut self,
        at: &RequestTarget<'_>,
        type_: PatchType,
        patch: &Value,
        how: &WriteRequestOptions<'_>,
    ) -> Result<(WriteResponse, bool), StatusError> {
        if type_ == PatchType::Apply {
            return self.apply(at, patch, how);
        }
        let old = Arc::clone(self.read(at)?);
        let shown = Self::convert_to_request_version(at, &old);
        let is_scale = at.subresource == "scale";
        let before = if is_scale {
            scale::from_object(at, &shown)
        } else {
            Value::clone(&shown)
        };
        let after = apply_patch(at, type_, &before, patch)?;
        Self::check_preconditions(at, &after, &shown)?;
        let mut warnings = Vec::new();
        let object = if is_scale {
            scale::apply_to_object(at, &shown, &after)?
        } else {
            Self::prune_and_default(
                at,
                Self::align_body_with_url(at, after)?,
                how.validation,
                &mut warnings,
            )?
        };
        let object = self.update(at, &old, object, how, true)?;
        Ok((WriteResponse { object, warnings }, false))
    }

    fn apply(
        &mut self,
        at: &RequestTarget<'_>,
        config: &Value,
        how: &WriteRequestOptions<'_>,
    ) -> Result<(WriteResponse, bool), StatusError> {
        if !how.is_named {
            return Err(StatusError::missing_field_manager());
        }
        if config
            .field("/metadata/managedFields")
            .is_some_and(|fields| !fields.is_null())
        {
            return Err(StatusError::bad_request(
                "metadata.managedFields must be nil",
            ));
        }
        if config["apiVersion"] != *at.api_version() || config["kind"] != *at.kind.kind {
            let (api_version, kind) = (text(config, "/apiVersion"), text(config, "/kind"));
            let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
            let why = format!("invalid object type: {group}/{version}, Kind={kind}");
            return Err(StatusError::bad_request(why));
        }
        let mut config = Self::align_body_with_url(at, config.clone())?;
        if at.version.has_status()
            && at.subresource.is_empty()
            && let Some(map) = config.as_object_mut()
        {
            map.remove("status");
        }
        let old = self.store.get(at.kind, &at.key()).cloned();
        if old.is_none() && !at.subresource.is_empty() {
            return Err(StatusError::not_found(at.kind, at.name));
        }
        let live = match &old {
            Some(old) => Self::convert_to_request_version(at, old),
            None if text(&config, "/metadata/uid").is_empty() => Arc::new(at.empty_object()),
            None => {
                return Err(StatusError::conflict(
                    at.kind,
                    at.name,
                    "uid mismatch: the provided object specified a uid, and no existing object was found",
                ));
            }
        };
        if old.is_some() {
            Self::check_preconditions(at, &config, &live)?;
        }
        let api_version = at.api_version();
        let who = ManagerIdentity {
            manager: how.manager,
            api_version: &api_version,
            subresource: at.subresource,
            now: clock::now(),
        };
        let merged = server_side_apply(
            &at.version.type_,
            &live,
            &config,
            &who,
            how.force,
            at.version.has_status(),
        )?;
        let merged = Self::prune_and_default(
            at,
            merged,
            crate::call::FieldValidation::Ignore,
            &mut Vec::new(),
        )?;
        if let Some(old) = old {
            let object = self.update(at, &old, merged, how, false)?;
            return Ok((WriteResponse::new(object), false));
        }
        let mut object = merged;
        self.check_can_create(at.kind, at.namespace, at.name)?;
        if at.version.has_status() {
            reset_status(at, &mut object);
        }
        let object = self.insert(at, object, how)?;
        Ok((WriteResponse::new(object), true))
    }
}

fn apply_patch(
    at: &RequestTarget<'_>,
    type_: PatchType,
    before: &Value,
    patch: &Value,
) -> Result<Value, StatusError> {
    let mut object = before.clone();
    match type_ {
        PatchType::Json => {
            let patch: json_patch::Patch =
                serde_json::from_value(patch.clone()).map_err(|error| {
                    StatusError::bad_request(format!("error decoding patch: {error}"))
                })?;
            json_patch::patch(&mut object, &patch)
                .map_err(|_| StatusError::inapplicable_patch())?;
        }
        PatchType::Strategic if at.version.custom.is_none() => {
            strategic::merge(&at.version.type_, &mut object, patch);
        }
        PatchType::Strategic => {
            let types = "application/json-patch+json, application/merge-patch+json, application/apply-patch+yaml";
            return Err(StatusError::unsupported_media(types));
        }
        PatchType::Merge | PatchType::Apply => json_patch::merge(&mut object, patch),
    }
    if !object["metadata"].is_object() {
        object["metadata"] = json!({});
    }
    Ok(object)
}
