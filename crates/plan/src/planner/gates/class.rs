//! Reads the class of a placement. A gate that can't apply is closed, and so is one that was removed while the rollout
//! waited for it (docs/reference/classes.md#remove-a-class).

use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_api::class::{GateReason, class_of};
use windlass_api::decisions::SkippableGate;
use windlass_gates::{Class, Problem};

use super::source::GateSource;
use crate::planner::observed_state::ObservedState;
use crate::snapshots::LatestSnapshot;

impl ObservedState {
    pub(super) fn read_class(&mut self, source: &dyn GateSource) {
        let (name, key) = (class_of(&*self.placement), self.key());
        let admitted = |class: Arc<Class>| class.admits(&key).map(|()| class);
        self.class = name.map(|name| source.class(name).and_then(admitted));
        let problem = self.class.as_ref().and_then(|it| it.as_ref().err());
        let invalid =
            name.filter(|_| problem.is_some_and(|it| it.reason == GateReason::ClassInvalid));
        self.last_valid_class =
            invalid.and_then(|name| admitted(source.last_valid_class(name)?).ok());
        self.gated = self.placement.gated().cloned().unwrap_or_default();
        match self.class.clone() {
            // Nobody knows what such a class asks for.
            Some(Err(_)) => {}
            Some(Ok(class)) if class.spec().auto_run.is_some() => {}
            Some(Ok(class)) => {
                self.forget_replaced_versions();
                if class.has_deciding_checks() && !self.uses_runs() {
                    self.class = Some(Err(checks_need_runs(&class)));
                    self.last_valid_class = Some(class);
                }
            }
            None => {
                self.forget_replaced_versions();
                self.class = self.removed_class_problem().map(Err);
            }
        }
    }

    /// Objects that came after the removal of a gate have never waited for it. A changed override or apply strategy
    /// is not enough: it would take the objects along that have waited.
    fn forget_replaced_versions(&mut self) {
        let has_version =
            self.gated.version_for_runs.is_some() || self.gated.waiting_version.is_some();
        let is_known = self.unselected.is_none()
            && self.refused.is_none()
            && !self.snapshot_waits
            && self.overrides.has_all_snapshots();
        if !has_version || !is_known {
            return;
        }
        let snapshot = LatestSnapshot {
            hash: self.hash.to_string(),
            ..LatestSnapshot::default()
        };
        let latest = self.latest_version(&snapshot);
        // The status of a large placement may lag behind the start of a run.
        let has_had_run = self.ledger.started.as_ref() == Some(&latest.digest);
        let is_skipped = self
            .decided
            .skips_gate(SkippableGate::Windows, &latest.digest);
        self.gated
            .version_for_runs
            .take_if(|it| *it != latest.hash && !has_had_run);
        self.gated
            .waiting_version
            .take_if(|it| *it != latest.hash || is_skipped);
    }

    fn removed_class_problem(&self) -> Option<Problem> {
        let key = self.key();
        let message = if self.uses_runs() {
            let name = self.gated.waiting_run.as_ref()?;
            self.runs.iter().find(|it| it.run.name_any() == *name)?;
            format!(
                "the class was removed while its checks or windows applied to update run {name}; name a class \
                 again, or end the run: windlass run abort {key}"
            )
        } else {
            self.gated.waiting_version.as_ref()?;
            format!(
                "the class was removed while this version waited for it; name a class again, change \
                 the objects, or let this one pass: windlass run skip {key} --windows"
            )
        };
        Some(Problem::new(GateReason::ClassRemoved, message))
    }
}

fn checks_need_runs(class: &Class) -> Problem {
    let message = format!(
        "PlacementClass {} has checks, which a rolling update can't measure; add autoRun to the class, or set \
         spec.strategy.type to External and start the runs yourself",
        class.name()
    );
    Problem::new(GateReason::ChecksNeedRuns, message)
}
