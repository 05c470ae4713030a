//! Types and reasons of a Runtime's conditions.

use windlass_api::registry::{condition_types, reasons};

/// Type of a condition of a Runtime, in the order in which the status lists them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum Type {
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
    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::ConfigurationValid => condition_types::CONFIGURATION_VALID,
            Self::Progressing => condition_types::PROGRESSING,
            Self::Available => condition_types::AVAILABLE,
            Self::Ready => condition_types::READY,
            Self::Degraded => condition_types::DEGRADED,
            Self::Reconciling => condition_types::RECONCILING,
            Self::Stalled => condition_types::STALLED,
        }
    }
}

/// Reason of a condition of a Runtime.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum Reason {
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
    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::ReferencesResolved => reasons::REFERENCES_RESOLVED,
            Self::SecretNotFound => reasons::SECRET_NOT_FOUND,
            Self::ReferenceCheckFailed => reasons::REFERENCE_CHECK_FAILED,
            Self::ConfigurationInvalid => reasons::CONFIGURATION_INVALID,
            Self::ReconciliationFailed => reasons::RECONCILIATION_FAILED,
            Self::ReconciliationComplete => reasons::RECONCILIATION_COMPLETE,
            Self::DeploymentProgressing => reasons::DEPLOYMENT_PROGRESSING,
            Self::DeploymentGenerationPending => reasons::DEPLOYMENT_GENERATION_PENDING,
            Self::DeploymentFailed => reasons::DEPLOYMENT_FAILED,
            Self::ScaledToZero => reasons::SCALED_TO_ZERO,
            Self::RuntimeAvailable => reasons::RUNTIME_AVAILABLE,
            Self::RuntimeUnavailable => reasons::RUNTIME_UNAVAILABLE,
            Self::RuntimeReady => reasons::RUNTIME_READY,
            Self::RuntimeNotReady => reasons::RUNTIME_NOT_READY,
            Self::AsExpected => reasons::AS_EXPECTED,
            Self::ProgressDeadlineExceeded => reasons::PROGRESS_DEADLINE_EXCEEDED,
            Self::ReplicaFailure => reasons::REPLICA_FAILURE,
        }
    }
}
