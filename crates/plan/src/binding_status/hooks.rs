//! Puts the state of a version's hooks into a binding's status.
//!
//! | hook that has not succeeded | Applied | Available | the cluster's index |
//! |---|---|---|---|
//! | pre | False | absent | the earlier one |
//! | post | True | False | the new one |

use windlass_api::binding::UnfinishedHook;
use windlass_api::cause::Cause;
use windlass_api::conditions::{ManifestReason, Status};
use windlass_api::registry::{condition_types, reasons};
use windlass_objects::hooks::{HookReport, State};

use super::report::Report;
use crate::identifier::id_of;

impl Report<'_> {
    /// Call this after [`Self::diagnosed`].
    pub fn set_hook_status(&mut self, report: &HookReport) {
        let message = report.message.clone();
        let reason = match report.state {
            State::Succeeded => {
                return self.add_condition(
                    condition_types::HOOKS_SUCCEEDED,
                    Status::True,
                    condition_types::HOOKS_SUCCEEDED,
                    message,
                );
            }
            State::Running => reasons::HOOK_RUNNING,
            State::Failed => reasons::HOOK_FAILED,
        };
        self.status.state.hook = Some(UnfinishedHook {
            failed: matches!(report.state, State::Failed),
            since: self.since(self.before.hook.map(|it| it.since)),
        });
        let progress = self.status.state.progress;
        let mut conditions = self.status.conditions.iter_mut().flatten();
        if !progress.is_done()
            && let Some(unmet) = conditions.find(|it| it.type_ == progress.stage().as_str())
        {
            unmet.message.clone_from(&message);
        }
        // The objects that only wait for the hook would hide it.
        if let Some(failed) = &mut self.status.failed_placements {
            let waits = ManifestReason::PreparingToProcess.as_str();
            failed.retain(|it| {
                it.condition.reason != waits || report.hook == Some(id_of(&it.identifier))
            });
        }
        self.status.failed_placements.take_if(|it| it.is_empty());
        self.add_condition(
            condition_types::HOOKS_SUCCEEDED,
            Status::False,
            reason,
            message.clone(),
        );
        let is_named = self.status.state.failing.is_some();
        // A workload that finds no node starts a failover, but the earlier version still serves.
        let finding = report
            .finding
            .as_ref()
            .filter(|it| it.cause != Cause::Unschedulable);
        if let Some(finding) = finding.filter(|_| !is_named) {
            self.set_failing(finding.cause, message);
        }
    }
}
