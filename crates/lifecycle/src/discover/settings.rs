//! What the command line has chosen, and the names that follow from it.

use windlass_api::ObjectKey;

use super::source::{SourceKind, fingerprint};

pub(crate) const FIELD_MANAGER: &str = "windlass-discover";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiscoverMode {
    Watch,
    Once,
    DryRun,
}

#[derive(Clone, Debug)]
pub struct Settings {
    /// Tells the inventories of one hub apart.
    pub id: String,
    pub kind: SourceKind,
    pub mode: DiscoverMode,
    pub namespaces: Vec<String>,
    pub selector: Option<String>,
    /// The keys of the labels to copy.
    pub labels: Vec<String>,
    pub values: Vec<CopiedValue>,
    /// Whether new clusters get an agent.
    pub has_agents: bool,
}

/// A value of a MemberCluster, and the annotation of its source that has the text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopiedValue {
    pub key: String,
    pub annotation: String,
}

impl Settings {
    /// The value of `windlass.dev/discovered-from`. It has no UID, because sources get new ones when they are moved or
    /// restored.
    pub(crate) fn source_ref(&self, source: &ObjectKey) -> String {
        format!("{}/{source}", self.id)
    }

    /// The object that a mark names, if it is in this inventory.
    pub(crate) fn parse_source_ref(&self, mark: &str) -> Option<ObjectKey> {
        let rest = mark.strip_prefix(&self.id)?.strip_prefix('/')?;
        let (namespace, name) = rest.split_once('/')?;
        Some(ObjectKey::namespaced(namespace, name))
    }

    /// The name of the ConfigMap that records that a source has joined.
    pub(crate) fn record_name(&self, source: &ObjectKey) -> String {
        format!(
            "windlass-discovered-{}",
            fingerprint(&self.source_ref(source))
        )
    }

    /// A source's name in messages.
    pub fn describe(&self, source: &ObjectKey) -> String {
        format!("{} {source}", self.kind.noun())
    }
}
