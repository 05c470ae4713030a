//! Render errors. A cluster with such an error keeps its current version.

use std::fmt;

use windlass_api::placement::EnvelopeIdentifier;

/// Identifies an override in messages by the name of its snapshot, which includes the version.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct OverrideName {
    /// Namespace of a ResourceOverride; none for a ClusterResourceOverride. Those without a namespace come first.
    pub namespace: Option<String>,
    /// The name of the override's snapshot.
    pub name: String,
}

impl fmt::Display for OverrideName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.namespace {
            Some(namespace) => write!(f, "ResourceOverrideSnapshot {namespace}/{}", self.name),
            None => write!(f, "ClusterResourceOverrideSnapshot {}", self.name),
        }
    }
}

/// Why a manifest can't be rendered for a cluster. The error contains no values from the manifest or the patch, because
/// they may be secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RenderError {
    /// The name of the cluster that the manifest was rendered for.
    pub cluster: String,
    /// The affected object. `None` if the whole override is invalid.
    pub object: Option<String>,
    /// The envelope that contains the object.
    pub envelope: Option<EnvelopeIdentifier>,
    /// The override that failed. `None` if the error is in the placement itself.
    pub by: Option<OverrideName>,
    /// Index of the rule in the override, from 0.
    pub rule: Option<usize>,
    /// The path of the patch that failed.
    pub path: Option<String>,
    /// A message that says what went wrong and how to fix it.
    pub why: String,
}

impl fmt::Display for RenderError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cluster {}", self.cluster)?;
        if let Some(object) = &self.object {
            write!(f, ", {object}")?;
        }
        if let Some(envelope) = &self.envelope {
            write!(f, " in {}", describe(envelope))?;
        }
        if let Some(by) = &self.by {
            write!(f, ", {by}")?;
        }
        if let Some(rule) = self.rule {
            write!(f, ", overrideRules[{rule}]")?;
        }
        if let Some(path) = &self.path {
            write!(f, ", path {path:?}")?;
        }
        write!(f, ": {}", self.why)
    }
}

impl std::error::Error for RenderError {}

/// Formats an envelope's kind and name for messages.
pub(crate) fn describe(envelope: &EnvelopeIdentifier) -> impl fmt::Display {
    match &envelope.namespace {
        Some(namespace) => format!("ResourceEnvelope {namespace}/{}", envelope.name),
        None => format!("ClusterResourceEnvelope {}", envelope.name),
    }
}
