//! Why a class or a dependency can't be used.

use windlass_api::class::GateReason;
use windlass_api::registry::keys;

/// Why a class or a dependency can't be used. No rollout starts until it is fixed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The reason for the placement's condition.
    pub reason: GateReason,
    /// The object, the cause and the next step.
    pub message: String,
}

impl Problem {
    #[must_use]
    pub const fn new(reason: GateReason, message: String) -> Self {
        Self { reason, message }
    }

    /// The class does not exist.
    #[must_use]
    pub fn class_not_found(class: &str) -> Self {
        let message = format!(
            "PlacementClass {class} does not exist; create it, or correct the annotation {}",
            keys::CLASS
        );
        Self::new(GateReason::ClassNotFound, message)
    }

    /// The class has a mistake.
    #[must_use]
    pub fn class_invalid(class: &str, why: &str) -> Self {
        let message = format!("PlacementClass {class} is invalid: {why}");
        Self::new(GateReason::ClassInvalid, message)
    }

    /// A request for the class has failed.
    #[must_use]
    pub fn class_unreadable(class: &str, why: &str) -> Self {
        let message = format!("can't read PlacementClass {class}: {why}");
        Self::new(GateReason::ClassUnreadable, message)
    }
}
