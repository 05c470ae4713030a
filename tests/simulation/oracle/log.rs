//! At rest, an app's log has its latest version and its pause, and nothing twice.

use std::collections::BTreeSet;

use serde_json::Value;

use super::verdicts::{Rule, Verdicts};
use super::view;
use crate::fleet::{Fleet, HUB};

pub(super) fn judge_rest(fleet: &Fleet, app: &str, verdicts: &mut Verdicts) {
    let hub = fleet.server(HUB);
    let Some(placement) = view::placement(hub, app).filter(|it| !view::is_deleted(it)) else {
        return;
    };
    let logs =
        ["cluster", ""].map(|it| hub.objects(&format!("{it}placementlogs.placement.windlass.dev")));
    let logs = logs.concat();
    let is_its = |it: &Value| it["metadata"]["namespace"] == placement["metadata"]["namespace"];
    let log = logs
        .iter()
        .find(|it| view::name_of(it) == app && is_its(it));
    let entries = Vec::from_iter(
        log.iter()
            .flat_map(|it| view::items(&it["spec"]["entries"])),
    );
    let mut require = |holds, what: &str| {
        verdicts.require(Rule::UnsoundLog, holds, || {
            format!("the log {what}: {entries:?}")
        });
    };
    let ids = BTreeSet::from_iter(entries.iter().map(|it| it["id"].as_str()));
    require(ids.len() == entries.len(), "repeats an entry");
    for snapshot in view::latest_snapshots(hub, app) {
        let is_it = |it: &&Value| {
            it["action"] == "Placed"
                && view::snapshot_name(app, &it["index"].to_string()) == snapshot
        };
        require(entries.iter().any(is_it), &format!("lacks {snapshot}"));
    }
    let mut pauses = entries
        .iter()
        .filter_map(|it| match it["message"].as_str()? {
            text if text.starts_with("Paused the placement") => Some(true),
            "Resumed the placement" => Some(false),
            _ => None,
        });
    let last = pauses.next_back();
    match placement["metadata"]["annotations"]["windlass.dev/pause"].as_str() {
        Some("true") => require(last == Some(true), "lacks the pause"),
        Some("false") => require(last != Some(true), "lacks the resume"),
        _ => {}
    }
}
