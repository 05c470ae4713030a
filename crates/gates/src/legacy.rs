//! Reads from messages what callers of earlier releases don't pass as objects. The hub doesn't use it.

use windlass_api::conditions::RunCondition;
use windlass_api::run::StageStatus;
use windlass_status::runs::find;

/// The name of the check that has failed a stage, and why. A later stage that was waiting fails with the same message,
/// so the message must name this stage.
pub fn failed_check(stage: &StageStatus) -> Option<(&str, &str)> {
    let ended = find(&stage.conditions, RunCondition::Succeeded)?;
    let (check, rest) = ended.message.strip_prefix("check ")?.split_once(' ')?;
    let why = rest.strip_prefix(&format!("of stage {} failed: ", stage.stage_name))?;
    Some((check.trim_matches('"'), why))
}
