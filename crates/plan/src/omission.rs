//! The condition of a binding that says that its status leaves out differences.

use windlass_api::Condition;
use windlass_api::binding::BindingStatus;
use windlass_api::conditions::{Stage, Status};
use windlass_api::registry::{condition_types, reasons};
use windlass_status::conditions::find;

/// Why differences may be missing.
#[derive(Clone, Copy)]
pub(crate) enum DiffOmissionReason {
    SizeLimit,
    StatusRejected,
    Estimated,
}

impl DiffOmissionReason {
    const fn reason_and_message(self) -> (&'static str, &'static str) {
        match self {
            Self::SizeLimit => (
                reasons::SIZE_LIMIT,
                "Some differences are omitted to limit the size of the status",
            ),
            Self::StatusRejected => (
                reasons::STATUS_REJECTED,
                "The differences are omitted because the API server rejected the status with them",
            ),
            Self::Estimated => (
                reasons::ESTIMATED,
                "The cluster rejected a dry run, so some differences may be missing",
            ),
        }
    }
}

/// The condition DiffReported, if it is True.
pub(crate) fn diff_reported_if_true(status: &BindingStatus) -> Option<&Condition> {
    let found = find(status.conditions.as_deref()?, Stage::DiffReported.as_str());
    found.filter(|reported| reported.status == Status::True.as_str())
}

/// Adds the condition if DiffReported is True. It has the same time, so that an unchanged status needs no write.
pub(crate) fn add_omission_condition(status: &mut BindingStatus, why: DiffOmissionReason) {
    let Some(reported) = diff_reported_if_true(status) else {
        return;
    };
    let (reason, message) = why.reason_and_message();
    let incomplete = Condition {
        type_: condition_types::DIFF_INCOMPLETE.to_owned(),
        reason: reason.to_owned(),
        message: message.to_owned(),
        ..reported.clone()
    };
    let conditions = status.conditions.get_or_insert_default();
    conditions.retain(|condition| condition.type_ != condition_types::DIFF_INCOMPLETE);
    conditions.push(incomplete);
}
