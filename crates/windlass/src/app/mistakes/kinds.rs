//! Recognises a built-in kind that is misspelt, in the wrong group, or in a version that Kubernetes has removed.

use serde_json::Value;
use windlass_addons::render::kinds::{KindVersion, kind_versions};
use windlass_files::outline::{FieldPath, FieldStep};
use windlass_objects::ObjectId;
use windlass_objects::spelling::closest;

use super::FieldMistake;

/// The oldest minor version of Kubernetes that Windlass supports.
const OLDEST: u64 = 30;
/// For this many releases after a kind has become stable, a cluster may still serve an earlier version of it.
const OVERLAP: u64 = 6;

/// What is wrong with an object's `apiVersion` or `kind`.
pub(super) fn kind_mistake(object: &Value) -> Option<FieldMistake> {
    let (id, api_version) = (ObjectId::of(object), object["apiVersion"].as_str()?);
    // The group of a custom kind has a dot.
    let is_built_in_group =
        !id.group.contains('.') || kind_versions().any(|it| group_of(&it) == id.group);
    if api_version.is_empty() || !is_built_in_group {
        return None;
    }
    let named = Vec::from_iter(kind_versions().filter(|it| it.kind.eq_ignore_ascii_case(id.kind)));
    match named.first().map(|it| it.kind) {
        None => unknown_kind(id.kind, api_version),
        Some(kind) if kind != id.kind => {
            Some(warning("kind", format!("the kind must be written as {kind}")).refused())
        }
        Some(_) => wrong_api_version(&id, api_version, &named),
    }
}

/// `named` are the versions of all built-in kinds with the object's name.
fn wrong_api_version(
    id: &ObjectId<'_>,
    api_version: &str,
    named: &[KindVersion],
) -> Option<FieldMistake> {
    let current = named.iter().filter(|it| it.removed.is_none());
    let current = current.max_by_key(|it| (group_of(it) == id.group, it.added));
    let mistake = |why: String| match current {
        Some(it) => warning("apiVersion", format!("{why}; use {}", it.api_version)),
        None => warning("apiVersion", format!("{why}; remove the object")),
    };
    if let Some(exact) = named.iter().find(|it| it.api_version == api_version) {
        let minor = exact.removed?;
        let removed = mistake(format!(
            "Kubernetes 1.{minor} removed {} from {api_version}",
            id.kind
        ));
        return Some(if minor <= OLDEST {
            removed.refused()
        } else {
            removed
        });
    }
    let missing = mistake(format!("{api_version} has no kind {}", id.kind));
    let Some(stable) = current.filter(|it| group_of(it) == id.group) else {
        return Some(missing.refused());
    };
    match version_stage(id.version) {
        // A cluster may be newer.
        Some(ApiVersionStage::Stable) => Some(missing),
        // The table lacks the versions that a cluster must turn on.
        Some(ApiVersionStage::Preview) if stable.added + OVERLAP > OLDEST => None,
        _ => Some(missing.refused()),
    }
}

/// A kind that no built-in group has. A newer cluster may have it, or one with an extension.
fn unknown_kind(kind: &str, api_version: &str) -> Option<FieldMistake> {
    let known = || kind_versions().filter(|it| it.api_version == api_version);
    let advice = match closest(kind, known().map(|it| it.kind)) {
        Some(similar) => format!("did you mean {similar}?"),
        None if known().any(|it| it.removed.is_none()) => {
            "check its name and apiVersion".to_owned()
        }
        None => return None,
    };
    let unknown = warning(
        "kind",
        format!("unknown kind {kind} in {api_version}; {advice}"),
    );
    match kind.bytes().all(|it| it.is_ascii_alphanumeric()) {
        true => Some(unknown),
        false => Some(unknown.refused()),
    }
}

fn warning(key: &str, why: String) -> FieldMistake {
    FieldMistake::warning(FieldPath(vec![FieldStep::Key(key.to_owned())]), why)
}

fn group_of(version: &KindVersion) -> &'static str {
    version.api_version.split_once('/').map_or("", |it| it.0)
}

enum ApiVersionStage {
    Stable,
    /// Alpha or beta.
    Preview,
}

/// None if a text is not the name of an API version.
fn version_stage(version: &str) -> Option<ApiVersionStage> {
    let is_number = |text: &str| text.parse::<u8>().is_ok();
    let numbers = version.strip_prefix('v')?;
    match numbers.split_once("alpha").or(numbers.split_once("beta")) {
        Some((major, minor)) => {
            (is_number(major) && is_number(minor)).then_some(ApiVersionStage::Preview)
        }
        None => is_number(numbers).then_some(ApiVersionStage::Stable),
    }
}
