//! Handles patch requests, including server-side apply.

use std::sync::Arc;

use serde_json::{Value, json};
use windlass_cluster::clock;

use crate::call::PatchType;
use crate::kinds::{Lookup, text};
use crate::managed::{Who, applied};
use crate::refusal::Refusal;
use crate::scale;
use crate::state::{At, How, State, Written};
use crate::strategic;
use crate::write::without_status;

impl State {
    /// Patches an object or a subresource. The returned flag is true if an apply created the object.
    pub(crate) fn patch(
        &mut self,
        at: &At<'_>,
        type_: PatchType,
        patch: &Value,
        how: &How<'_>,
    ) -> Result<(Written, bool), Refusal> {
        if type_ == PatchType::Apply {
            return self.apply(at, patch, how);
        }
        let old = Arc::clone(self.read(at)?);
        let shown = Self::shown(at, &old);
        let is_scale = at.subresource == "scale";
        let before = if is_scale {
            scale::of(at, &shown)
        } else {
            Value::clone(&shown)
        };
        let after = patched(at, type_, &before, patch)?;
        Self::is_current(at, &after, &shown)?;
        let mut warnings = Vec::new();
        let object = if is_scale {
            scale::onto(at, &shown, &after)?
        } else {
            Self::normalised(
                at,
                Self::addressed(at, after)?,
                how.validation,
                &mut warnings,
            )?
        };
        let object = self.update(at, &old, object, how, true)?;
        Ok((Written { object, warnings }, false))
    }

    fn apply(
        &mut self,
        at: &At<'_>,
        config: &Value,
        how: &How<'_>,
    ) -> Result<(Written, bool), Refusal> {
        if !how.is_named {
            return Err(Refusal::no_manager());
        }
        if config
            .field("/metadata/managedFields")
            .is_some_and(|fields| !fields.is_null())
        {
            return Err(Refusal::bad_request("metadata.managedFields must be nil"));
        }
        if config["apiVersion"] != *at.api_version() || config["kind"] != *at.kind.kind {
            let (api_version, kind) = (text(config, "/apiVersion"), text(config, "/kind"));
            let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
            let why = format!("invalid object type: {group}/{version}, Kind={kind}");
            return Err(Refusal::bad_request(why));
        }
        let mut config = Self::addressed(at, config.clone())?;
        if at.version.has_status()
            && at.subresource.is_empty()
            && let Some(map) = config.as_object_mut()
        {
            map.remove("status");
        }
        let old = self.store.get(at.kind, &at.key()).cloned();
        if old.is_none() && !at.subresource.is_empty() {
            return Err(Refusal::not_found(at.kind, at.name));
        }
        let live = match &old {
            Some(old) => Self::shown(at, old),
            None if text(&config, "/metadata/uid").is_empty() => Arc::new(at.empty()),
            None => {
                return Err(Refusal::conflict(
                    at.kind,
                    at.name,
                    "uid mismatch: the provided object specified a uid, and no existing object was found",
                ));
            }
        };
        if old.is_some() {
            Self::is_current(at, &config, &live)?;
        }
        let api_version = at.api_version();
        let who = Who {
            manager: how.manager,
            api_version: &api_version,
            subresource: at.subresource,
            now: clock::now(),
        };
        let merged = applied(
            &at.version.type_,
            &live,
            &config,
            &who,
            how.force,
            at.version.has_status(),
        )?;
        let merged =
            Self::normalised(at, merged, crate::call::Validation::Ignore, &mut Vec::new())?;
        if let Some(old) = old {
            let object = self.update(at, &old, merged, how, false)?;
            return Ok((Written::new(object), false));
        }
        let mut object = merged;
        self.admit(at.kind, at.namespace, at.name)?;
        if at.version.has_status() {
            without_status(at, &mut object);
        }
        let object = self.insert(at, object, how)?;
        Ok((Written::new(object), true))
    }
}

fn patched(at: &At<'_>, type_: PatchType, before: &Value, patch: &Value) -> Result<Value, Refusal> {
    let mut object = before.clone();
    match type_ {
        PatchType::Json => {
            let patch: json_patch::Patch = serde_json::from_value(patch.clone())
                .map_err(|error| Refusal::bad_request(format!("error decoding patch: {error}")))?;
            json_patch::patch(&mut object, &patch).map_err(|_| Refusal::inapplicable_patch())?;
        }
        PatchType::Strategic if at.version.custom.is_none() => {
            strategic::merge(&at.version.type_, &mut object, patch);
        }
        PatchType::Strategic => {
            let types = "application/json-patch+json, application/merge-patch+json, application/apply-patch+yaml";
            return Err(Refusal::unsupported_media(types));
        }
        PatchType::Merge | PatchType::Apply => json_patch::merge(&mut object, patch),
    }
    if !object["metadata"].is_object() {
        object["metadata"] = json!({});
    }
    Ok(object)
}
