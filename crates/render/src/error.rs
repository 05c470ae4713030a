//! Why a cluster gets nothing new.

use std::fmt;

use windlass_api::placement::EnvelopeIdentifier;

/// An override in the form that messages use: the name of its snapshot, which also shows the version.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct OverrideName {
    /// Namespace of a ResourceOverride; none for a ClusterResourceOverride. Those without a namespace come first.
    pub namespace: Option<String>,
    /// Name of the snapshot.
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

/// Why a manifest can't be built for a cluster. It contains no value of the manifest or the patch, because either may
/// be a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RenderError {
    /// The cluster.
    pub cluster: String,
    /// The object; none if the whole override is faulty.
    pub object: Option<String>,
    /// The envelope that contains the object.
    pub envelope: Option<EnvelopeIdentifier>,
    /// The faulty override; none if the placement itself is faulty.
    pub by: Option<OverrideName>,
    /// Index of the rule in the override, from 0.
    pub rule: Option<usize>,
    /// The faulty JSON path.
    pub path: Option<String>,
    /// The error, and what to do.
    pub why: String,
}

impl fmt::Display for RenderError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cluster {}", self.cluster)?;
        if let Some(object) = &self.object {
            write!(f, ", {object}")?;
        }
        if let Some(envelope) = &self.envelope {
            write!(f, " in {}", crate::envelope::describe(envelope))?;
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
