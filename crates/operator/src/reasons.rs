//! Types and reasons of a Runtime's conditions.

use std::fmt;

/// Type of a condition of a Runtime, in the order in which the status lists them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Type {
    /// All referenced objects exist.
    ConfigurationValid,
    /// A change is in progress.
    Progressing,
    /// At least one Pod of any version is serving.
    Available,
    /// All desired Pods run the current spec.
    Ready,
    /// Something is wrong.
    Degraded,
    /// For kstatus: present only while the Runtime is progressing.
    Reconciling,
    /// For kstatus: present only while somebody must act.
    Stalled,
}

impl Type {
    /// The string in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::ConfigurationValid => "ConfigurationValid",
            Self::Progressing => "Progressing",
            Self::Available => "Available",
            Self::Ready => "Ready",
            Self::Degraded => "Degraded",
            Self::Reconciling => "Reconciling",
            Self::Stalled => "Stalled",
        }
    }
}

/// Reason of a condition of a Runtime.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Reason {
    /// All Secrets exist.
    ReferencesResolved,
    /// A Secret is missing.
    SecretNotFound,
    /// The operator can't check whether the Secrets exist.
    ReferenceCheckFailed,
    /// A Secret is missing. The conditions that this affects use this reason.
    ConfigurationInvalid,
    /// An object can't be created, updated or read. The operator retries.
    ReconciliationFailed,
    /// Everything is done.
    ReconciliationComplete,
    /// The Deployment is rolling out.
    DeploymentProgressing,
    /// The Deployment's generation is not observed yet.
    DeploymentGenerationPending,
    /// The Deployment can't make progress.
    DeploymentFailed,
    /// The spec asks for 0 replicas.
    ScaledToZero,
    /// At least one Pod is serving.
    RuntimeAvailable,
    /// No Pod is serving.
    RuntimeUnavailable,
    /// All pods are ready.
    RuntimeReady,
    /// Not all pods are ready.
    RuntimeNotReady,
    /// Nothing is wrong.
    AsExpected,
    /// The Deployment made no progress within its deadline.
    ProgressDeadlineExceeded,
    /// The Deployment can't create Pods.
    ReplicaFailure,
}

impl Reason {
    /// The string in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::ReferencesResolved => "ReferencesResolved",
            Self::SecretNotFound => "SecretNotFound",
            Self::ReferenceCheckFailed => "ReferenceCheckFailed",
            Self::ConfigurationInvalid => "ConfigurationInvalid",
            Self::ReconciliationFailed => "ReconciliationFailed",
            Self::ReconciliationComplete => "ReconciliationComplete",
            Self::DeploymentProgressing => "DeploymentProgressing",
            Self::DeploymentGenerationPending => "DeploymentGenerationPending",
            Self::DeploymentFailed => "DeploymentFailed",
            Self::ScaledToZero => "ScaledToZero",
            Self::RuntimeAvailable => "RuntimeAvailable",
            Self::RuntimeUnavailable => "RuntimeUnavailable",
            Self::RuntimeReady => "RuntimeReady",
            Self::RuntimeNotReady => "RuntimeNotReady",
            Self::AsExpected => "AsExpected",
            Self::ProgressDeadlineExceeded => "ProgressDeadlineExceeded",
            Self::ReplicaFailure => "ReplicaFailure",
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
