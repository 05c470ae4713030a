//! Errors from rendering or packing a chart, with reasons and messages for conditions.

use windlass_api::registry::reasons;
use windlass_api::text;

/// Maximum length of a message, in bytes.
pub(crate) const LONGEST: usize = 1024;

/// The kind of a render error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RenderFault {
    /// The Helm binary was not found.
    HelmNotFound,
    /// The binary is not a supported Helm: 3.16 or later, or 4.
    HelmNotUsable,
    /// The release name, namespace, values or an API version can't be passed to Helm.
    InvalidRequest,
    /// Helm rejected the chart or its values.
    ChartRejected,
    /// The chart was published without the charts that it depends on.
    DependenciesMissing,
    /// Helm's output exceeded the size limit.
    OutputTooLarge,
    /// A rendered document is not a Kubernetes object, or can't be placed.
    ObjectRejected,
    /// An object is too large for an envelope.
    ObjectTooLarge,
    /// Helm exceeded the time limit.
    TimeLimit,
    /// Helm exceeded the memory limit.
    MemoryLimit,
    /// Helm could not be started, or crashed.
    HelmFailed,
}

impl RenderFault {
    /// Returns the reason to use in a condition.
    #[must_use]
    pub const fn reason(self) -> &'static str {
        match self {
            Self::HelmNotFound => reasons::HELM_NOT_FOUND,
            Self::HelmNotUsable => reasons::HELM_NOT_USABLE,
            Self::InvalidRequest => reasons::INVALID_REQUEST,
            Self::ChartRejected => reasons::CHART_REJECTED,
            Self::DependenciesMissing => reasons::CHART_DEPENDENCIES_MISSING,
            Self::OutputTooLarge => reasons::RENDER_TOO_LARGE,
            Self::ObjectRejected => reasons::OBJECT_REJECTED,
            Self::ObjectTooLarge => reasons::OBJECT_TOO_LARGE,
            Self::TimeLimit => reasons::RENDER_TIME_LIMIT,
            Self::MemoryLimit => reasons::RENDER_MEMORY_LIMIT,
            Self::HelmFailed => reasons::HELM_FAILED,
        }
    }

    /// Whether a condition's reason means that Helm is missing or unusable. Such a failure is unrelated to the chart,
    /// and no event reports when it is fixed.
    #[must_use]
    pub fn is_of_helm(reason: &str) -> bool {
        let mut all = [Self::HelmNotFound, Self::HelmNotUsable].into_iter();
        all.any(|fault| fault.reason() == reason)
    }

    /// Whether the user must fix something. Other faults may be temporary: Helm can hit a limit only because the
    /// machine is busy.
    #[must_use]
    pub const fn is_terminal(self) -> bool {
        !matches!(self, Self::TimeLimit | Self::MemoryLimit | Self::HelmFailed)
    }
}

/// An error from rendering or packing a chart. The message is at most 1 KiB long, and contains values only if Helm's
/// own error quotes them.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct RenderError {
    /// The kind of error.
    pub fault: RenderFault,
    /// The message for the user.
    pub message: String,
}

impl RenderError {
    /// Creates an error. A message longer than 1 KiB is shortened in the middle.
    #[must_use]
    pub fn new(fault: RenderFault, message: impl Into<String>) -> Self {
        let mut message = message.into();
        text::fit_middle(&mut message, LONGEST);
        Self { fault, message }
    }
}
