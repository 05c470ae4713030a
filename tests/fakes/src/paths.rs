//! The URL paths of objects, without discovery.

use serde_json::Value;
use windlass_simulator::text;

/// The path of an object's collection.
#[must_use]
pub fn collection(object: &Value) -> String {
    let (version, kind) = (
        text(object, "/apiVersion"),
        text(object, "/kind").to_lowercase(),
    );
    let root = if version == "v1" { "api" } else { "apis" };
    let plural = match kind.strip_suffix('y') {
        Some(stem) => format!("{stem}ies"),
        None if kind.ends_with('s') => format!("{kind}es"),
        None => format!("{kind}s"),
    };
    match text(object, "/metadata/namespace") {
        "" => format!("/{root}/{version}/{plural}"),
        namespace => format!("/{root}/{version}/namespaces/{namespace}/{plural}"),
    }
}

/// The path of an object.
#[must_use]
pub fn path(object: &Value) -> String {
    format!("{}/{}", collection(object), text(object, "/metadata/name"))
}
