//! Paths of objects. Names come from manifests, so they are checked and escaped: none may refer to another object, or
//! add to the query.

use kube::Resource;
use kube::core::Request;
use kube::core::params::ListParams;

use crate::error::ApiError;

/// Path of the objects of a kind.
pub(super) fn collection_path<K: Resource>(
    kind: &K::DynamicType,
    namespace: Option<&str>,
) -> Result<String, ApiError> {
    let namespace = match namespace {
        None | Some("") => None,
        Some(namespace) => Some(escape_segment(namespace)?),
    };
    Ok(K::url_path(kind, namespace.as_deref()))
}

/// Path of one object.
pub(super) fn object_path<K: Resource>(
    kind: &K::DynamicType,
    namespace: Option<&str>,
    name: &str,
) -> Result<String, ApiError> {
    path_in_collection(&collection_path::<K>(kind, namespace)?, name)
}

/// Path and query that list only the object of this name.
pub(super) fn list_by_name_path<K: Resource>(
    kind: &K::DynamicType,
    namespace: Option<&str>,
    name: &str,
) -> Result<String, ApiError> {
    let only = ListParams::default().fields(&format!("metadata.name={name}"));
    let request = Request::new(collection_path::<K>(kind, namespace)?).list(&only);
    let request = request.map_err(|error| ApiError::Rejected(error.to_string()))?;
    Ok(request.uri().to_string())
}

/// Path of one object in a collection.
pub(super) fn path_in_collection(collection: &str, name: &str) -> Result<String, ApiError> {
    Ok(format!("{collection}/{}", escape_segment(name)?))
}

/// One segment of a path. An empty name is rejected, because a DELETE would then apply to the whole collection. Names
/// with a slash or a percent sign are rejected, because the server decodes them before it splits the path.
fn escape_segment(name: &str) -> Result<String, ApiError> {
    if matches!(name, "" | "." | "..") || name.contains(['/', '%']) {
        return Err(ApiError::Rejected(format!(
            "{name:?} is not a valid object name"
        )));
    }
    Ok(escape(name))
}

/// Escapes characters that are not allowed in a segment of a path (RFC 3986, `pchar`). kube's `Api` does not, and
/// the names of RBAC objects can contain spaces, `#` and `?`.
#[must_use]
pub fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~!$&'()*+,;=:@".contains(&byte) {
            escaped.push(char::from(byte));
        } else {
            escaped.push('%');
            for digit in [byte >> 4, byte & 15] {
                escaped.push(char::from(b"0123456789ABCDEF"[usize::from(digit)]));
            }
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;
    use k8s_openapi::api::core::v1::{ConfigMap, Namespace};

    #[test]
    fn object_path_includes_the_namespace_only_if_there_is_one() {
        let path = object_path::<ConfigMap>(&(), Some("web"), "a").unwrap();
        assert_eq!(path, "/api/v1/namespaces/web/configmaps/a");
        assert_eq!(
            object_path::<Namespace>(&(), Some(""), "web").unwrap(),
            "/api/v1/namespaces/web"
        );
    }

    #[test]
    fn unsafe_names_are_rejected_or_escaped() {
        for name in ["", ".", "..", "a/status", "../../secrets/b", "a%2Fstatus"] {
            assert!(
                object_path::<ConfigMap>(&(), Some("web"), name).is_err(),
                "{name:?}"
            );
        }
        for namespace in ["..", "web/configmaps/a", "web%2Fpods"] {
            assert!(
                collection_path::<ConfigMap>(&(), Some(namespace)).is_err(),
                "{namespace:?}"
            );
        }
        for (name, escaped) in [
            ("a?force=true#", "a%3Fforce=true%23"),
            ("a b", "a%20b"),
            ("system:node", "system:node"),
            ("é", "%C3%A9"),
        ] {
            assert_eq!(escape_segment(name).unwrap(), escaped);
        }
    }
}
