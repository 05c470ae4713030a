//! Applies JSON patches to one manifest.

pub(crate) mod everywhere;
mod numbers;
mod slash;

use json_patch::jsonptr::{Pointer, PointerBuf};
use json_patch::{AddOperation, PatchOperation, RemoveOperation, ReplaceOperation};
use serde_json::Value;
use windlass_api::overrides::{JsonPatchOperator, JsonPatchOverride, OverrideType};
use windlass_api::text;

use crate::error::RenderError;
use crate::fields::is_secret;
use crate::object::ObjectId;
use crate::overrides::{MatchedOverride, Override};
use crate::spelling::closest;
use crate::variables::substitute;
use crate::{Part, Rendered, View, pointer};

/// Applies the overrides that select a manifest.
pub(crate) fn render_part(
    view: &View<'_>,
    effective: &[MatchedOverride<'_>],
    part: &Part<'_>,
) -> Result<Rendered, Box<RenderError>> {
    let id = ObjectId::of(part.object);
    let mut changed: Option<Value> = None;
    for MatchedOverride { source, rules } in effective.iter().filter(|e| e.source.selects(&id)) {
        for (position, rule) in rules {
            let refused = |path, why| {
                Box::new(RenderError {
                    cluster: view.cluster.name.to_owned(),
                    object: Some(id.to_string()),
                    envelope: part.envelope.cloned(),
                    by: Some(source.name.clone()),
                    rule: Some(*position),
                    path,
                    why,
                })
            };
            if rule.override_type == Some(OverrideType::Delete) {
                if !source.is_confined {
                    return Ok(Rendered::LeftOut);
                }
                let left_out = view.confinement.leave_out(part.object);
                left_out.map_err(|refusal| refused(None, refusal.to_string()))?;
                return Ok(Rendered::LeftOut);
            }
            let object = changed.get_or_insert_with(|| part.object.clone());
            for patch in rule.json_patch_overrides.as_deref().unwrap_or_default() {
                apply(view, source, patch, object)
                    .map_err(|why| refused(Some(patch.path.clone()), why))?;
            }
        }
    }
    Ok(match changed {
        Some(object) if object != *part.object => Rendered::Changed(object),
        _ => Rendered::Same,
    })
}

fn apply(
    view: &View<'_>,
    source: &Override<'_>,
    patch: &JsonPatchOverride,
    object: &mut Value,
) -> Result<(), String> {
    let path = checked_path(patch)?;
    let mut value = Value::Null;
    if patch.op != JsonPatchOperator::Remove {
        let written = patch.value.as_ref().map_or(&Value::Null, |value| &value.0);
        value = substitute(written, view.cluster)?;
        numbers::convert_variables(written, &mut value, &patch.path, object, source.edition)?;
    }
    // A ResourceOverride must change no protected field. An administrator's overrides are not checked.
    let before = source.is_confined.then(|| object.clone());
    execute(&path, patch.op, value, object)?;
    let change = before.map_or(Ok(()), |it| view.confinement.change(&it, object));
    change.map_err(|refusal| refusal.to_string())
}

/// The path of a patch, if overrides may change it.
fn checked_path(patch: &JsonPatchOverride) -> Result<PointerBuf, String> {
    let path = PointerBuf::parse(patch.path.as_str()).map_err(|_| {
        "this is not a JSON pointer: start it with /, and in a key, write ~ as ~0 and / as ~1"
            .to_owned()
    })?;
    forbidden_path_error(&path).map_or(Ok(path), Err)
}

fn execute(
    at: &Pointer,
    op: JsonPatchOperator,
    value: Value,
    object: &mut Value,
) -> Result<(), String> {
    let path = at.to_buf();
    let operation = match op {
        JsonPatchOperator::Add => PatchOperation::Add(AddOperation { path, value }),
        JsonPatchOperator::Replace => PatchOperation::Replace(ReplaceOperation { path, value }),
        JsonPatchOperator::Remove => PatchOperation::Remove(RemoveOperation { path }),
    };
    if json_patch::patch_unsafe(object, &[operation]).is_err() {
        let why = slash::escaping_advice(at, op, object);
        return Err(why.unwrap_or_else(|| explain_patch_failure(at, op, object)));
    }
    Ok(())
}

/// Returns an error message if overrides may not change this path. They can't change the object's identity, its status,
/// or metadata other than labels and annotations.
fn forbidden_path_error(path: &Pointer) -> Option<String> {
    let tokens = decoded_segments(path);
    let tokens: Vec<&str> = tokens.iter().map(String::as_str).collect();
    let what = match tokens.as_slice() {
        [] => "the object as a whole can't be replaced; name a field",
        ["apiVersion" | "kind", ..] => {
            "apiVersion and kind identify the object and can't be changed"
        }
        ["status", ..] => "the status belongs to the cluster and can't be changed",
        ["metadata"] => "metadata as a whole can't be changed; name a label or an annotation",
        ["metadata", "name" | "namespace", ..] => {
            "name and namespace identify the object and can't be changed"
        }
        ["metadata", field, ..] if !["labels", "annotations"].contains(field) => {
            "of metadata, only labels and annotations can be changed"
        }
        all if all.iter().any(|token| token.is_empty()) => "the path has an empty segment",
        _ => return None,
    };
    Some(what.to_owned())
}

fn decoded_segments(path: &Pointer) -> Vec<String> {
    let tokens = path.tokens();
    tokens.map(|token| token.decoded().into_owned()).collect()
}

/// Explains why a patch operation failed, by finding the first segment of its path that does not exist.
fn explain_patch_failure(path: &Pointer, op: JsonPatchOperator, object: &Value) -> String {
    let mut here = object;
    let mut so_far = String::new();
    let tokens: Vec<_> = path.tokens().collect();
    for (at, token) in tokens.iter().enumerate() {
        let key = token.decoded();
        let last = at + 1 == tokens.len();
        let next = match here {
            Value::Object(fields) => fields.get(key.as_ref()),
            Value::Array(items) => match key.parse::<usize>() {
                Ok(index) if index < items.len() => items.get(index),
                _ => {
                    return format!(
                        "{} is a list of {} and has no position {key:?}",
                        describe_pointer(&so_far),
                        text::count(items.len(), "item")
                    );
                }
            },
            _ => {
                return format!(
                    "{} is neither an object nor a list",
                    describe_pointer(&so_far)
                );
            }
        };
        let Some(next) = next else {
            let hint = match op {
                JsonPatchOperator::Add => "add it first, with its content",
                JsonPatchOperator::Remove => "there is nothing to remove",
                JsonPatchOperator::Replace if last => "use op add",
                JsonPatchOperator::Replace => "there is nothing to replace",
            };
            let missing = format!("the object has no {so_far}/{}", token.encoded());
            // Whoever reads the message may have no right to read the Secret.
            let keys = here.as_object().filter(|_| !is_secret(object));
            let keys = keys.into_iter().flat_map(|it| it.keys());
            return match closest(&key, keys.map(String::as_str)) {
                Some(meant) => {
                    let meant = pointer::child(&so_far, meant);
                    format!("{missing}; did you mean {meant}? If not, {hint}")
                }
                None => format!("{missing}; {hint}"),
            };
        };
        so_far = format!("{so_far}/{}", token.encoded());
        here = next;
    }
    "the operation can't be done there".to_owned()
}

fn describe_pointer(pointer: &str) -> &str {
    if pointer.is_empty() {
        "the object"
    } else {
        pointer
    }
}
