//! When Argo CD or Flux has last written an object.

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ManagedFieldsEntry, ObjectMeta};
use windlass_api::gitops::GitOpsTool;

/// A tool's last write that has changed an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ToolWrite {
    pub tool: GitOpsTool,
    /// By the API server's clock, in whole seconds. Unknown if only a tracking mark shows the tool.
    pub at: Option<Timestamp>,
    /// Whether another field manager is known to have written since.
    pub is_overtaken: bool,
}

impl ToolWrite {
    pub(crate) fn of(metadata: &ObjectMeta) -> Option<Self> {
        let is_tool = |entry: &ManagedFieldsEntry| {
            let manager = entry.manager.as_deref();
            manager.and_then(GitOpsTool::of_field_manager).is_some()
        };
        let (tool, at) = (
            GitOpsTool::of(metadata)?,
            last_write_time(metadata, is_tool),
        );
        Some(Self {
            tool,
            at,
            is_overtaken: at.is_some() && at < last_write_time(metadata, |_| true),
        })
    }

    /// The same, unless somebody else has edited the spec since.
    pub(crate) fn of_spec(metadata: &ObjectMeta) -> Option<Self> {
        let edited = last_write_time(metadata, |entry| {
            let fields = entry.fields_v1.as_ref();
            fields.is_some_and(|it| it.0.get("f:spec").is_some())
        });
        Self::of(metadata).filter(|it| !it.is_before(edited))
    }

    /// False if one of the times is unknown.
    pub(crate) fn is_before(self, time: Option<Timestamp>) -> bool {
        self.at.is_some() && self.at < time
    }
}

fn last_write_time(
    metadata: &ObjectMeta,
    counts: impl Fn(&ManagedFieldsEntry) -> bool,
) -> Option<Timestamp> {
    let entries = metadata.managed_fields.iter().flatten();
    let counted = entries.filter(|it| it.subresource.as_deref() != Some("status") && counts(it));
    counted.filter_map(|it| Some(it.time.as_ref()?.0)).max()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn spec_is_the_tools_until_somebody_else_edits_it() {
        let entry = |manager: &str, field: &str, second: u8| {
            let time = format!("2026-01-01T00:00:0{second}Z");
            json!({"manager": manager, "fieldsV1": {field: {}}, "time": time})
        };
        for (other, expected) in [
            (entry("kubectl-edit", "f:spec", 4), true),
            (entry("kubectl-edit", "f:spec", 5), true),
            (entry("kubectl-edit", "f:spec", 6), false),
            (entry("windlass", "f:metadata", 6), true),
            (entry("windlass", "f:status", 6), true),
        ] {
            let all = json!({"managedFields": [entry("argocd-controller", "f:spec", 5), other]});
            let found = ToolWrite::of_spec(&serde_json::from_value(all).unwrap());
            assert_eq!(found.is_some(), expected, "{other}");
        }
    }
}
