//! Parses a request's path, query and headers.

use std::collections::BTreeMap;

use http::request::Parts;
use http::{HeaderMap, Method, header};
use url::form_urlencoded;

/// The parsed path of an object or a collection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Path {
    pub(crate) group: String,
    pub(crate) version: String,
    pub(crate) namespace: String,
    pub(crate) resource: String,
    pub(crate) name: String,
    pub(crate) subresource: String,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Query(BTreeMap<String, String>);

/// The response format that the Accept header asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ResponseFormat {
    Whole,
    Metadata,
    Table,
    /// Aggregated discovery.
    Discovery,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PatchType {
    Json,
    Merge,
    Strategic,
    Apply,
}

/// The `fieldValidation` parameter: what to do about unknown fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FieldValidation {
    Ignore,
    Warn,
    Strict,
}

fn decode_path_segment(segment: &str) -> String {
    let segment = segment.replace('+', "%2B");
    let mut pairs = form_urlencoded::parse(segment.as_bytes());
    pairs
        .next()
        .map_or(String::new(), |(key, _)| key.into_owned())
}

impl Path {
    /// Returns `None` for paths without a resource, such as discovery paths.
    pub(crate) fn parse(path: &str) -> Option<Self> {
        let segments: Vec<String> = path
            .split('/')
            .filter(|part| !part.is_empty())
            .map(decode_path_segment)
            .collect();
        let segments: Vec<&str> = segments.iter().map(String::as_str).collect();
        let (group, version, rest) = match segments.as_slice() {
            ["api", version, rest @ ..] => ("", *version, rest),
            ["apis", group, version, rest @ ..] => (*group, *version, rest),
            _ => return None,
        };
        let (namespace, rest) = match rest {
            // The segment after a namespace's name is either a subresource of the Namespace, or a namespaced resource.
            ["namespaces", _, "status" | "finalize"] | ["namespaces"] | ["namespaces", _] => {
                ("", rest)
            }
            ["namespaces", namespace, rest @ ..] => (*namespace, rest),
            _ => ("", rest),
        };
        let part = |place: usize| rest.get(place).copied().unwrap_or_default().to_owned();
        (!rest.is_empty() && rest.len() <= 3).then(|| Self {
            group: group.to_owned(),
            version: version.to_owned(),
            namespace: namespace.to_owned(),
            resource: part(0),
            name: part(1),
            subresource: part(2),
        })
    }
}

impl Query {
    pub(crate) fn parse(text: &str) -> Self {
        Self(
            form_urlencoded::parse(text.as_bytes())
                .into_owned()
                .collect(),
        )
    }

    pub(crate) fn text(&self, key: &str) -> &str {
        self.0.get(key).map_or("", String::as_str)
    }

    pub(crate) fn is_true(&self, key: &str) -> bool {
        matches!(self.text(key), "true" | "1")
    }

    pub(crate) fn number(&self, key: &str) -> Option<u64> {
        self.text(key).parse().ok()
    }

    pub(crate) fn validation(&self) -> FieldValidation {
        match self.text("fieldValidation") {
            "Ignore" => FieldValidation::Ignore,
            "Strict" => FieldValidation::Strict,
            _ => FieldValidation::Warn,
        }
    }
}

fn header<'a>(headers: &'a HeaderMap, name: &header::HeaderName) -> &'a str {
    headers
        .get(name)
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default()
}

/// Returns the format of the first JSON media type in the Accept header.
pub(crate) fn response_format(headers: &HeaderMap) -> ResponseFormat {
    for accepted in header(headers, &header::ACCEPT).split(',') {
        let has = |word: &str| accepted.split(';').any(|part| part.trim() == word);
        if !accepted.trim_start().starts_with("application/json") {
            continue;
        }
        if has("as=Table") {
            return ResponseFormat::Table;
        }
        if has("as=PartialObjectMetadata") || has("as=PartialObjectMetadataList") {
            return ResponseFormat::Metadata;
        }
        if has("as=APIGroupDiscoveryList") && has("v=v2") {
            return ResponseFormat::Discovery;
        }
        return ResponseFormat::Whole;
    }
    ResponseFormat::Whole
}

pub(crate) fn patch_type(headers: &HeaderMap) -> Option<PatchType> {
    let type_ = header(headers, &header::CONTENT_TYPE);
    match type_.split(';').next().unwrap_or_default().trim() {
        "application/json-patch+json" => Some(PatchType::Json),
        "application/merge-patch+json" => Some(PatchType::Merge),
        "application/strategic-merge-patch+json" => Some(PatchType::Strategic),
        "application/apply-patch+yaml" => Some(PatchType::Apply),
        _ => None,
    }
}

/// Returns the field manager: the `fieldManager` parameter, or else the program name in the User-Agent header.
pub(crate) fn field_manager(parts: &Parts, query: &Query) -> String {
    let given = query.text("fieldManager");
    if !given.is_empty() {
        return given.to_owned();
    }
    let agent = header(&parts.headers, &header::USER_AGENT);
    match agent.split('/').next() {
        None | Some("") => "unknown".to_owned(),
        Some(name) => name.chars().take(128).collect(),
    }
}

pub(crate) fn token(headers: &HeaderMap) -> Option<&str> {
    header(headers, &header::AUTHORIZATION).strip_prefix("Bearer ")
}

/// Returns the user in the Impersonate-User header.
pub(crate) fn impersonated_user(headers: &HeaderMap) -> Option<&str> {
    let name = header::HeaderName::from_static("impersonate-user");
    Some(header(headers, &name)).filter(|user| !user.is_empty())
}

/// Returns the groups in all Impersonate-Group headers.
pub(crate) fn impersonated_groups(headers: &HeaderMap) -> Vec<String> {
    let all = headers.get_all("impersonate-group").iter();
    all.map(|it| String::from_utf8_lossy(it.as_bytes()).into_owned())
        .collect()
}

/// Returns the initial of the request's Kubernetes verb, `x` for deletecollection, or `?` if there is no such verb.
pub(crate) fn verb_letter(method: &Method, path: &Path, query: &Query) -> char {
    match (method.as_str(), path.name.is_empty()) {
        ("GET", true) if query.is_true("watch") => 'w',
        ("GET", true) => 'l',
        ("GET", false) => 'g',
        ("POST", is_collection) if is_collection || !path.subresource.is_empty() => 'c',
        ("PUT", false) => 'u',
        ("PATCH", false) => 'p',
        ("DELETE", false) => 'd',
        ("DELETE", true) => 'x',
        _ => '?',
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resource_paths_are_parsed_and_discovery_paths_are_not() {
        for (path, expected) in [
            ("/api/v1/namespaces", ["", "v1", "", "namespaces", "", ""]),
            (
                "/api/v1/namespaces/a",
                ["", "v1", "", "namespaces", "a", ""],
            ),
            (
                "/api/v1/namespaces/a/finalize",
                ["", "v1", "", "namespaces", "a", "finalize"],
            ),
            ("/api/v1/namespaces/a/pods", ["", "v1", "a", "pods", "", ""]),
            (
                "/apis/apps/v1/namespaces/a/deployments/b/scale",
                ["apps", "v1", "a", "deployments", "b", "scale"],
            ),
            (
                "/apis/r/v1/clusterroles/system%3Aa",
                ["r", "v1", "", "clusterroles", "system:a", ""],
            ),
        ] {
            let path = Path::parse(path).unwrap();
            let found = [
                path.group,
                path.version,
                path.namespace,
                path.resource,
                path.name,
                path.subresource,
            ];
            assert_eq!(found, expected);
        }
        for path in ["/", "/version", "/apis", "/apis/apps", "/apis/apps/v1"] {
            assert_eq!(Path::parse(path), None, "{path}");
        }
    }

    #[test]
    fn accept_header_selects_the_response_format() {
        for (accept, expected) in [
            ("", ResponseFormat::Whole),
            ("application/json", ResponseFormat::Whole),
            (
                "application/json;as=Table;v=v1;g=meta.k8s.io,application/json",
                ResponseFormat::Table,
            ),
            (
                "application/vnd.kubernetes.protobuf,application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1",
                ResponseFormat::Metadata,
            ),
            (
                "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,application/json",
                ResponseFormat::Discovery,
            ),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(header::ACCEPT, accept.parse().unwrap());
            assert_eq!(response_format(&headers), expected, "{accept}");
        }
    }
}
