//! Decides which metric check of a run a user means to skip.

use windlass_api::class::PlacementClass;
use windlass_api::text;

use super::check::Check;
use super::state::CheckState;
use super::step::over;
use super::view::View;
use crate::table::line;

const STARTS: &str = "a check starts when the clusters of its stage are available";

/// The check that a user names.
pub struct Request<'a> {
    pub check: &'a str,
    /// Needed only if the check applies to more than one stage now.
    pub stage: Option<&'a str>,
    /// The placement's class, if the user can read it. It tells an unknown check from one that has not started.
    pub class: Option<&'a PlacementClass>,
    /// The flags that suggested commands end with.
    pub flags: &'a str,
}

impl Request<'_> {
    /// The stage and the check to skip. The check may be skipped already.
    ///
    /// # Errors
    /// The check is unknown or ambiguous, has failed, has not started or no longer applies.
    pub fn find<'v>(&self, view: &'v View) -> Result<(&'v str, &'v Check), String> {
        let mut found: Vec<(&str, &Check)> = view.checks().collect();
        found.retain(|(stage, check)| {
            check.name == self.check && self.stage.is_none_or(|named| named == *stage)
        });
        let failed = found.iter().find(|(_, it)| it.state == CheckState::Failed);
        if let Some((stage, check)) = failed {
            return Err(format!(
                "check \"{}\" of stage {stage} has failed ({}), and that is final; apply another version, or create \
                 another run",
                check.name,
                line(&check.message)
            ));
        }
        if view.is_over() {
            return Err(over(view, "nothing to skip"));
        }
        if !view.rollback.is_empty() {
            let run = &view.run;
            return Err(format!("{run} is rolling back, which no check holds back"));
        }
        let active = Vec::from_iter(found.iter().copied().filter(|(_, check)| check.active));
        let skipped = found.iter().rfind(|(_, check)| {
            check.state == CheckState::Skipped && (check.applies || self.stage.is_some())
        });
        match (active.as_slice(), skipped, found.last()) {
            ([one], ..) | ([], Some(one), _) => Ok(*one),
            ([], None, Some((stage, _))) => Err(format!(
                "check {} no longer applies to stage {stage}, because the run has moved on; {STARTS}",
                self.check
            )),
            ([], None, None) => Err(self.missing_check_message(view)),
            (several, ..) => Err(self.ambiguous_check_message(view, several)),
        }
    }

    fn ambiguous_check_message(&self, view: &View, several: &[(&str, &Check)]) -> String {
        let (run, check, flags) = (&view.run, self.check, self.flags);
        let command = |(stage, _): &(&str, &Check)| {
            format!("\n  windlass run skip {run} {check} {stage}{flags}")
        };
        let commands: String = several.iter().map(command).collect();
        format!("check {check} applies to more than one stage now; choose one:{commands}")
    }

    fn missing_check_message(&self, view: &View) -> String {
        let (run, name) = (&view.run, self.check);
        let stages = view.stages.iter().take(view.stages_total);
        let stages = Vec::from_iter(stages.map(|stage| stage.name.as_str()));
        let unknown = |named: &&str| !stages.is_empty() && !stages.contains(named);
        if let Some(stage) = self.stage.filter(unknown) {
            let stages = stages.join(", ");
            return format!("{run} has no stage {stage}; its stages are: {stages}");
        }
        let place = self.stage.map(|stage| format!(" in stage {stage}"));
        let place = place.unwrap_or_default();
        let Some(class) = self.class else {
            let started = view.checks();
            let started = started.map(|(stage, check)| format!("{} in {stage}", check.name));
            let started = names_suffix("these have started", &Vec::from_iter(started));
            return format!("{run} has not started a check {name}{place}; {STARTS}{started}");
        };
        let checks = &class.spec.checks;
        let Some(check) = checks.iter().find(|check| check.name == name) else {
            let class = class.metadata.name.as_deref().unwrap_or_default();
            let names = Vec::from_iter(checks.iter().map(|check| check.name.clone()));
            let names = names_suffix("its checks are", &names);
            return format!("PlacementClass {class} has no check {name}{names}");
        };
        match (&check.stages, self.stage) {
            (Some(own), Some(stage)) if own.iter().all(|it| it != stage) => {
                let own = names_suffix("its stages are", own);
                format!("check {name} does not apply to stage {stage}{own}")
            }
            _ => format!("check {name} has not started{place} yet; {STARTS}"),
        }
    }
}

fn names_suffix(what: &str, names: &[String]) -> String {
    match names {
        [] => String::new(),
        names => format!("; {what}: {}", text::list(names)),
    }
}
