//! What marks an automatic run (docs/reference/records.md#automatic-runs).
//!
//! A run is created first, then named in the ledger, and only then initialized. Its name and its [`AutoRunIntent`]
//! follow from the previous run. So a crash creates no second run, and a run that is deleted later doesn't start again.

use kube_core::ResourceExt;
use serde::{Deserialize, Serialize};
use serde_json::json;
use windlass_api::registry::keys;
use windlass_api::registry::keys::AUTO_RUN;
use windlass_api::run::OnExceeded;
use windlass_api::scoped::UpdateRun;

use crate::planner::ledger::{Ledger, Version};
use crate::planner::observed_state::ObservedState;

/// Value of the label [`keys::AUTO_RUN`] on the run of a new version.
const VERSION: &str = "version";
/// Value of the label [`keys::AUTO_RUN`] on a run that brings some clusters to the last version that succeeded.
const CATCH_UP: &str = "catch-up";

/// Why the hub has created a run.
#[derive(Serialize, Deserialize, Clone, Debug)]
#[serde(rename_all = "camelCase")]
pub(crate) struct AutoRunIntent {
    /// UID of the previous automatic run, or else of the placement.
    pub after: String,
    pub version: Version,
    /// For a catch-up run, the digest of what it is for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub catch_up: Option<String>,
    /// The version has succeeded before, so that the run is a rollback.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_return: bool,
    /// What the run does after a failure, unless a threshold says. It is fixed when the run is created.
    #[serde(default)]
    pub on_failure: OnExceeded,
}

/// Whether a run that is not initialized may start.
#[derive(Debug)]
pub(crate) enum RunAdmission {
    /// A user has created it, or the ledger names it.
    Admitted,
    /// It is the next automatic run, and must be recorded first.
    Next(AutoRunIntent),
    /// It is a copy of an automatic run, or another one has replaced it.
    Stray,
}

impl Ledger {
    /// [`AutoRunIntent::after`] of the next run.
    pub(crate) fn last_uid(&self, observed: &ObservedState) -> String {
        self.run.clone().unwrap_or_else(|| observed.uid())
    }

    pub(crate) fn admission(&self, observed: &ObservedState, run: &UpdateRun) -> RunAdmission {
        if !is_automatic(run) || self.run.is_some() && self.run == run.metadata.uid {
            return RunAdmission::Admitted;
        }
        match AutoRunIntent::of(run) {
            Some(intent) if intent.after == self.last_uid(observed) => RunAdmission::Next(intent),
            _ => RunAdmission::Stray,
        }
    }

    /// Names the next automatic run, which may then start.
    pub(crate) fn admit(&mut self, run: &UpdateRun, intent: AutoRunIntent) {
        self.run = run.uid();
        if intent.catch_up.is_none() {
            self.started = Some(intent.version.digest);
        }
        self.catch_up = intent.catch_up;
    }
}

impl AutoRunIntent {
    pub(crate) fn of(run: &UpdateRun) -> Option<Self> {
        serde_json::from_str(run.annotations().get(keys::AUTO_RUN_INTENT)?).ok()
    }

    /// Marks a run as automatic.
    pub(crate) fn write_to(&self, run: &mut UpdateRun) {
        let kind = self.catch_up.as_ref().map_or(VERSION, |_| CATCH_UP);
        run.labels_mut()
            .insert(AUTO_RUN.to_owned(), kind.to_owned());
        let text = json!(self).to_string();
        run.annotations_mut()
            .insert(keys::AUTO_RUN_INTENT.to_owned(), text);
    }
}

pub(crate) fn is_automatic(run: &UpdateRun) -> bool {
    run.labels().contains_key(AUTO_RUN)
}

/// What a run does after a failure, unless a threshold says.
pub(crate) fn default_action(run: &UpdateRun) -> OnExceeded {
    let intent = AutoRunIntent::of(run).filter(|_| is_automatic(run));
    intent.map(|it| it.on_failure).unwrap_or_default()
}

pub(crate) fn is_catch_up(run: &UpdateRun) -> bool {
    run.labels().get(AUTO_RUN).is_some_and(|it| it == CATCH_UP)
}
