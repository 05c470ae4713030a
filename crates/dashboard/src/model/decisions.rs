//! The actions on a placement, and their confirmation prompts.

use kube::ResourceExt;
use windlass_api::registry::keys;
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, text};
use windlass_client::rollback::rolling::RollingUpdateRollback;
use windlass_plan::planner::rollback::rollback_target_of;
use windlass_status::decisions::paused_condition;

use super::app::App;
use super::run::Confirmation;
use crate::route::PlacementAction;

/// The actions that a placement's page offers.
pub fn offered(app: &App<'_>) -> Vec<PlacementAction> {
    if app.overview.placement.metadata.deletion_timestamp.is_some() {
        return Vec::new();
    }
    // The first version can fail through a change of its overrides, which a rollback undoes.
    let newest = app.overview.versions.keys().flatten().max();
    let can_go_back = newest.is_some_and(|index| *index > 0 || app.is_failing());
    let pause = match app.is_paused() {
        true => PlacementAction::Resume,
        false => PlacementAction::Pause,
    };
    let back = can_go_back.then_some(PlacementAction::Rollback);
    back.into_iter().chain([pause]).collect()
}

pub fn pause(placement: &Placement) -> Confirmation {
    let effect = "No cluster gets a new version until somebody resumes the placement.";
    let what = ObjectKey::of(placement).to_string();
    let mut question = Confirmation::new(placement, "Pause", &what, vec![effect.to_owned()]);
    question.asks_for_reason = true;
    question
}

/// The prompt ends only the pause that it names, and not a later one.
pub fn resume(placement: &Placement) -> Confirmation {
    let mut effects = Vec::from_iter(paused_condition(placement).map(|it| it.message.clone()));
    effects.push(match rollback_target_of(placement) {
        Some(target) => format!(
            "This ends the rollback to version {}. The clusters get the version on the hub again, so fix or revert it first.",
            target.index
        ),
        None => "The clusters get the version on the hub.".to_owned(),
    });
    let what = ObjectKey::of(placement).to_string();
    let mut question = Confirmation::new(placement, "Resume", &what, effects);
    let pause = [keys::PAUSE_BY, keys::PAUSE_REASON, keys::ROLLBACK_TO];
    let terms = pause.map(|key| {
        placement
            .annotations()
            .get(key)
            .cloned()
            .unwrap_or_default()
    });
    question.terms.extend(terms);
    question
}

pub fn roll_back(placement: &Placement, plan: &RollingUpdateRollback) -> Confirmation {
    let to = plan.target.index;
    let way = match plan.from == [to] {
        true => format!("back to the overrides that version {to} had before"),
        false => format!("from version {} to version {to}", text::list(&plan.from)),
    };
    let effects = vec![
        format!("The rolling update takes the clusters {way}."),
        "The placement is paused until you resume it, so that the version on the hub doesn't come back.".to_owned(),
    ];
    let what = format!("{} to version {to}", ObjectKey::of(placement));
    let mut question = Confirmation::new(placement, "Roll back", &what, effects);
    question.terms.push(format!("{:?}", plan.target));
    question
}
