//! The actions on a placement, and their confirmation prompts.

use kube::ResourceExt;

use windlass_api::decisions::OF_PAUSE;
use windlass_api::registry::reasons::ROLLING_BACK;
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, text};
use windlass_frontend::rollback::rolling::RollingUpdateRollback;
use windlass_plan::planner::ledger::Ledger;
use windlass_plan::planner::rollback::rollback_target_of;
use windlass_status::decisions::rollback_condition;
use windlass_views::placement::observed_index;

use super::app::App;
use super::run::{Confirmation, pause_message};
use crate::route::PlacementAction;

/// The actions that a placement's page offers.
pub(crate) fn offered(app: &App<'_>) -> Vec<PlacementAction> {
    if app.overview.placement.metadata.deletion_timestamp.is_some() {
        return Vec::new();
    }
    let placement = app.overview.placement;
    let is_going_back = rollback_condition(placement).is_some_and(|it| it.reason == ROLLING_BACK);
    let can_go_back = Ledger::of(placement).previous().is_some() && !is_going_back;
    let pause = match app.is_paused() {
        true => PlacementAction::Resume,
        false => PlacementAction::Pause,
    };
    let back = can_go_back.then_some(PlacementAction::Rollback);
    back.into_iter().chain([pause]).collect()
}

pub(crate) fn pause(placement: &Placement) -> Confirmation {
    let effect = "No cluster gets a new version until somebody resumes the placement.";
    let what = ObjectKey::of(placement).to_string();
    let mut question = Confirmation::new(placement, "Pause", &what, vec![effect.to_owned()]);
    question.asks_for_reason = true;
    question
}

/// Binds a prompt to the current pause, or to the lack of one.
fn pause_terms(placement: &Placement) -> [String; OF_PAUSE.len()] {
    let all = placement.annotations();
    OF_PAUSE.map(|key| all.get(key).cloned().unwrap_or_default())
}

/// Names the latest version. Without `versions` in its status, only a rolling update reports the latest index.
fn latest_version_note(placement: &Placement) -> Option<String> {
    let latest = match placement.versions().last() {
        Some(latest) => match latest.name.describe() {
            Some(name) => format!("{} ({name})", latest.index),
            None => latest.index.to_string(),
        },
        None if placement.has_external_strategy() => return None,
        None => observed_index(placement)
            .filter(|it| !it.is_empty())?
            .to_owned(),
    };
    Some(format!("The hub has version {latest}."))
}

/// The prompt ends only the pause that it names, and releases only the version that it names.
pub(crate) fn resume(placement: &Placement) -> Confirmation {
    let latest = latest_version_note(placement);
    let mut effects = Vec::from_iter(pause_message(placement).map(str::to_owned));
    effects.extend(latest.clone());
    effects.push(match rollback_target_of(placement) {
        _ if placement.uses_runs() => {
            "Update runs can continue. With automatic runs, a version that has not had its run gets one.".to_owned()
        }
        Some(target) => format!(
            "This ends the rollback to version {}, unless the hub has a version that was rolled back.",
            target.index
        ),
        None => "The clusters get the version on the hub.".to_owned(),
    });
    let what = ObjectKey::of(placement).to_string();
    let mut question = Confirmation::new(placement, "Resume", &what, effects);
    question.asks_for_reason = true;
    question
        .terms
        .extend(pause_terms(placement).into_iter().chain(latest));
    question
}

pub(crate) fn roll_back(placement: &Placement, plan: &RollingUpdateRollback) -> Confirmation {
    let to = plan.target.index;
    let way = match plan.from == [to] {
        true => format!("back to the overrides and settings that version {to} had before"),
        false => format!("from version {} to version {to}", text::list(&plan.from)),
    };
    let mut effects = vec![
        format!("The rolling update takes the clusters {way}."),
        "The placement is paused until you resume it, because the next version may have the same fault.".to_owned(),
    ];
    effects.extend(
        pause_message(placement)
            .map(|it| format!("{it}. The rollback replaces this pause and its reason.")),
    );
    let what = format!("{} to version {to}", ObjectKey::of(placement));
    let mut question = Confirmation::new(placement, "Roll back", &what, effects);
    question.asks_for_reason = true;
    question.terms.push(format!("{:?}", plan.target));
    question.terms.extend(pause_terms(placement));
    question
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::{Value, json};
    use windlass_api::decisions::RollbackRequest;
    use windlass_api::registry::keys;

    use super::*;
    use crate::model::testing::{app, entry, placement};
    use windlass_views::overview::ClusterContext;

    fn web(words: &str, annotations: &[(&str, &str)]) -> Placement {
        let mut web = Arc::unwrap_or_clone(placement("web", "2", words, &[]));
        let all = annotations
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        web.annotations_mut().extend(all);
        web
    }

    fn listing(placement: &Placement, versions: &[(u64, &str)]) -> Placement {
        let version = |(index, revision): &(u64, &str)| json!({ "index": index, "revision": revision, "clusters": 0, "started": 0 });
        let all: Value = versions.iter().map(version).collect();
        let mut placement = placement.clone();
        placement.status.get_or_insert_default().versions = serde_json::from_value(all).unwrap();
        placement
    }

    #[test]
    fn roll_back_is_offered_if_there_is_an_earlier_version_and_no_rollback_in_progress() {
        for (previous, words, expected) in [
            ("", "Ready", false),
            ("a", "Ready", true),
            ("a", "RollbackComplete=False/RollingBack", false),
            ("a", "RollbackComplete", true),
        ] {
            let ledger = ledger("a", previous);
            let placed = app("web", words, &[entry("a", "2", "Available")], &[]);
            let context = ClusterContext::default();
            let mut placement = Placement::clone(placed.overview(&context).placement);
            placement
                .annotations_mut()
                .insert(keys::LEDGER.to_owned(), ledger);
            let mut overview = placed.overview(&context);
            overview.placement = &placement;
            let actions = offered(&App::of(overview));
            let is_offered = actions.contains(&PlacementAction::Rollback);
            assert_eq!(is_offered, expected, "{previous} {words}");
        }
    }

    fn ledger(running: &str, previous: &str) -> String {
        let versions = ["a", "b"].map(|it| json!({"digest": it, "index": 1, "hash": "h"}));
        json!({"versions": versions, "running": running, "previous": previous}).to_string()
    }

    #[test]
    fn roll_back_is_bound_to_the_version_that_it_leaves_and_the_pause_that_it_replaces() {
        let plan = |leaves: &str| RollingUpdateRollback {
            target: RollbackRequest {
                leaves: Some(leaves.to_owned()),
                ..RollbackRequest::default()
            },
            from: vec![1],
            clusters: Vec::new(),
            is_under_way: false,
        };
        let paused = |reason| [(keys::PAUSE, "true"), (keys::PAUSE_REASON, reason)];
        let rows = [
            (web("", &[]), "a", None),
            (web("", &[]), "b", None),
            (web("", &paused("")), "a", Some("The placement is paused")),
            (
                web("Paused", &paused("a freeze")),
                "a",
                Some("about Paused"),
            ),
            (
                web("Paused", &paused("an audit")),
                "a",
                Some("about Paused"),
            ),
        ];
        let mut digests = Vec::new();
        for (placement, leaves, pause) in rows {
            let question = roll_back(&placement, &plan(leaves));
            let expected =
                pause.map(|it| format!("{it}. The rollback replaces this pause and its reason."));
            assert_eq!(question.effects.get(2), expected.as_ref());
            assert!(!digests.contains(&question.digest()), "{question:?}");
            digests.push(question.digest());
        }
    }

    #[test]
    fn resume_names_the_version_that_it_releases_and_no_later_one_passes() {
        let rolling = web("Paused", &[]);
        let mut external = rolling.clone();
        external.spec.strategy = serde_json::from_value(json!({ "type": "External" })).unwrap();
        let (named, unknown) = (vec![(1, "aaa"), (3, "bbb")], Vec::new());
        for (placement, names, expected) in [
            (
                &rolling,
                &named,
                "The hub has version 3 (bbb). The clusters get the version",
            ),
            (
                &rolling,
                &unknown,
                "The hub has version 2. The clusters get the version",
            ),
            (
                &external,
                &named,
                "The hub has version 3 (bbb). Update runs can continue.",
            ),
            (
                &external,
                &unknown,
                "about Paused Update runs can continue.",
            ),
        ] {
            let effects = resume(&listing(placement, names)).effects.join(" ");
            assert!(effects.contains(expected), "{effects}");
        }
        let digest = |versions: &[(u64, &str)]| resume(&listing(&rolling, versions)).digest();
        assert_ne!(digest(&[(3, "bbb")]), digest(&[(3, "bbb"), (4, "bbb")]));
        assert_eq!(digest(&[(3, "bbb")]), digest(&[(1, "aaa"), (3, "bbb")]));
    }
}
