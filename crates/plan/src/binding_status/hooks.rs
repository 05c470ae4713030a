//! Puts the state of a version's hooks into a binding's status.
//!
//! | hook that has not succeeded | Applied | Available | the cluster's index |
//! |---|---|---|---|
//! | pre | False | absent | the earlier one |
//! | post | True | False | the new one |

use windlass_api::cause::Cause;
use windlass_api::conditions::{ManifestReason, Stage, Status};
use windlass_api::registry::condition_types::WORKLOAD_FAILING;
use windlass_api::registry::{condition_types, reasons};
use windlass_render::hooks::{HookReport, State};
use windlass_status::conditions::{find, status};

use super::report::Report;
use crate::conditions::conditions_in;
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
        let mut conditions = self.status.conditions.iter_mut().flatten();
        let stages = [Stage::Applied.as_str(), Stage::Available.as_str()];
        if let Some(unmet) =
            conditions.find(|it| stages.contains(&&*it.type_) && status(it) == Status::False)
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
        let is_named = find(conditions_in(&self.status), WORKLOAD_FAILING).is_some();
        // A workload that finds no node starts a failover, but the earlier version still serves.
        let finding = report
            .finding
            .as_ref()
            .filter(|it| it.cause != Cause::Unschedulable);
        if let Some(finding) = finding.filter(|_| !is_named) {
            self.add_condition(
                WORKLOAD_FAILING,
                Status::True,
                finding.cause.as_str(),
                message,
            );
        }
    }
}
