//! What a chart sees in `.Capabilities`, as the documents that an API server of that version serves. Pure.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::{RenderRequest, kinds};
use crate::render_error::{RenderError, RenderFault};

/// The API version of the core group.
const CORE: &str = "v1";

pub(super) struct ChartCapabilities {
    version: semver::Version,
    /// The kinds of each API version.
    apis: BTreeMap<String, BTreeSet<String>>,
}

impl ChartCapabilities {
    pub(super) fn of(request: &RenderRequest) -> Result<Self, RenderError> {
        let invalid = |text: &str, what: &str| {
            let message = format!("{text:?} is not a valid {what}; correct spec.capabilities");
            RenderError::new(RenderFault::InvalidRequest, message)
        };
        let asked = request.kubernetes_version.as_deref();
        let asked = asked.unwrap_or(kinds::NEWEST);
        let version = parse_version(asked).ok_or_else(|| invalid(asked, "Kubernetes version"))?;
        let mut apis = BTreeMap::<String, BTreeSet<String>>::new();
        let built_in = kinds::built_in_kinds(version.minor);
        for name in built_in.iter().chain(&request.api_versions) {
            // Helm's cache has a folder for each API version.
            if name.split('/').any(|it| ["", ".", ".."].contains(&it)) || name.contains(',') {
                return Err(invalid(name, "API version"));
            }
            let (api, kind) = split_kind(name);
            let kinds = apis.entry(api.to_owned()).or_default();
            kinds.extend(kind.map(str::to_owned));
        }
        Ok(Self { version, apis })
    }

    /// The answer to `/version`.
    pub(crate) fn version_document(&self) -> Value {
        let version = &self.version;
        json!({
            "major": version.major.to_string(), "minor": version.minor.to_string(), "gitVersion": format!("v{version}"),
        })
    }

    /// The answer to `/api`.
    pub(crate) fn core_document(&self) -> Value {
        self.aggregated_discovery(|api| api == CORE)
    }

    /// The answer to `/apis`.
    pub(crate) fn groups_document(&self) -> Value {
        self.aggregated_discovery(|api| api != CORE)
    }

    fn aggregated_discovery(&self, includes: fn(&str) -> bool) -> Value {
        let mut groups = BTreeMap::<&str, Vec<Value>>::new();
        for (api, kinds) in self.apis.iter().filter(|(api, _)| includes(api)) {
            let (group, version) = api.split_once('/').unwrap_or(("", api));
            let resources = Value::from_iter(kinds.iter().map(|kind| {
                json!({"resource": kind.to_lowercase(), "responseKind": {"group": group, "version": version, "kind": kind}})
            }));
            let versions = groups.entry(group).or_default();
            versions.push(json!({"version": version, "resources": resources}));
        }
        let items = groups
            .into_iter()
            .map(|(name, versions)| json!({"metadata": {"name": name}, "versions": versions}));
        json!({"apiVersion": "apidiscovery.k8s.io/v2", "kind": "APIGroupDiscoveryList", "items": Value::from_iter(items)})
    }
}

/// Every API server has a patch number, and charts rely on that.
fn parse_version(text: &str) -> Option<semver::Version> {
    let text = text.strip_prefix('v').unwrap_or(text);
    let (numbers, suffix) = text.split_at(text.find(['-', '+']).unwrap_or(text.len()));
    let patch = match numbers.matches('.').count() {
        1 => ".0",
        _ => "",
    };
    semver::Version::parse(&format!("{numbers}{patch}{suffix}")).ok()
}

/// Splits `apps/v1/Deployment` or `v1/Pod` into the API version and the kind, if there is one.
fn split_kind(name: &str) -> (&str, Option<&str>) {
    let is_core = name.split('/').next() == Some(CORE);
    match name.match_indices('/').nth(usize::from(!is_core)) {
        Some((at, _)) => (&name[..at], Some(&name[at + 1..])),
        None => (name, None),
    }
}
