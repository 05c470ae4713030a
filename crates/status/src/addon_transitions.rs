//! Events about add-on repositories and Addons. [`crate::transitions`] explains when there is an event.
//!
//! | object | transition | severity, reason |
//! |---|---|---|
//! | both | Ready becomes True | Normal, that of the condition |
//! | both | Ready becomes False, and not only because something is pending or in progress | Warning, that of the condition |
//! | repository | Synced becomes False | Warning, that of the condition |
//! | repository | Synced becomes True after False | Normal, that of the condition |
//! | both | Stalled appears, or has another reason | Warning, that of the condition; not if Ready has already reported it |
//! | Addon | Rendered becomes False, or has another reason | Warning, that of the condition |
//! | Addon | Rendered becomes True, or is about another version or render | Normal, that of the condition |

use windlass_api::Condition;
use windlass_api::addon::AddonStatus;
use windlass_api::conditions::Status;
use windlass_api::registry::{condition_types, reasons};

use crate::conditions::{find, status};
use crate::transitions::{Transition, to_event};

/// The events after a change of a repository.
#[must_use]
pub fn of_repository(old: &[Condition], new: &[Condition]) -> Vec<Transition> {
    let mut events = Vec::new();
    events.extend(condition_change_event(
        old,
        new,
        condition_types::READY,
        "Sync",
        false,
    ));
    let synced = condition_change_event(old, new, condition_types::SYNCED, "Sync", true);
    // If Synced and Stalled change for the same reason, there is only one event.
    let synced = synced.filter(|synced| {
        !events
            .iter()
            .any(|event| event.note == synced.note && event.is_warning)
    });
    events.extend(synced);
    events.extend(stalled_event(old, new, &events, "Sync"));
    events
}

/// The events after a change of an Addon.
#[must_use]
pub fn of_addon(before: &AddonStatus, after: &AddonStatus) -> Vec<Transition> {
    let [old, new] = [before, after].map(|it| it.conditions.as_deref().unwrap_or_default());
    let has_new_render = before.render_digest != after.render_digest;
    let mut events = Vec::new();
    let rendered = find(new, condition_types::RENDERED);
    let before = find(old, condition_types::RENDERED);
    if let Some(condition) = rendered {
        let same = before
            .is_some_and(|was| status(was) == status(condition) && was.reason == condition.reason);
        let is_good = status(condition) == Status::True;
        if (!same && status(condition) != Status::Unknown) || (is_good && has_new_render) {
            let mut event = to_event(condition, !is_good, "Render");
            event.index = after.render_digest.clone().unwrap_or_default();
            events.push(event);
        }
    }
    let ready = condition_change_event(old, new, condition_types::READY, "Place", false);
    let reported = |ready: &Transition| events.iter().any(|event| event.reason == ready.reason);
    let reconciling = find(new, condition_types::RECONCILING);
    let on_its_way =
        reconciling.is_some_and(|condition| condition.reason != reasons::PROGRESSING_WITH_RETRY);
    let ready = ready.filter(|ready| !(reported(ready) || ready.is_warning && on_its_way));
    events.extend(ready);
    events.extend(stalled_event(old, new, &events, "Place"));
    events
}

/// A condition that became True or False. `quiet` omits the first True.
fn condition_change_event(
    old: &[Condition],
    new: &[Condition],
    type_: &str,
    action: &'static str,
    quiet: bool,
) -> Option<Transition> {
    let condition = find(new, type_)?;
    let was = find(old, type_).map(status);
    let is = status(condition);
    let is_new = match is {
        Status::Unknown => false,
        Status::False => was != Some(Status::False),
        Status::True if quiet => was == Some(Status::False),
        Status::True => was != Some(Status::True),
    };
    is_new.then(|| to_event(condition, is == Status::False, action))
}

fn stalled_event(
    old: &[Condition],
    new: &[Condition],
    reported: &[Transition],
    action: &'static str,
) -> Option<Transition> {
    let condition = find(new, condition_types::STALLED)?;
    let same =
        find(old, condition_types::STALLED).is_some_and(|was| was.reason == condition.reason);
    let reported = reported
        .iter()
        .any(|event| event.reason == condition.reason);
    (!same && !reported).then(|| to_event(condition, true, action))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn conditions(rows: &[(&str, &str, &str)]) -> Vec<Condition> {
        rows.iter()
            .map(|(type_, status, reason)| Condition {
                type_: (*type_).to_owned(),
                status: (*status).to_owned(),
                reason: (*reason).to_owned(),
                message: String::new(),
                observed_generation: None,
                last_transition_time: crate::conditions::time(jiff::Timestamp::UNIX_EPOCH),
            })
            .collect()
    }

    fn reasons(events: &[Transition]) -> Vec<(bool, &str)> {
        events
            .iter()
            .map(|event| (event.is_warning, event.reason.as_str()))
            .collect()
    }

    #[test]
    fn only_condition_changes_of_a_repository_cause_events() {
        let healthy: &[_] = &[("Ready", "True", "Success"), ("Synced", "True", "Success")];
        let stale: &[_] = &[
            ("Ready", "True", "Success"),
            ("Synced", "False", "SyncFailed"),
            ("Reconciling", "True", "ProgressingWithRetry"),
        ];
        let dead: &[_] = &[
            ("Ready", "False", "RetriesExceeded"),
            ("Synced", "False", "SyncFailed"),
            ("Stalled", "True", "RetriesExceeded"),
        ];
        let refused: &[_] = &[
            ("Ready", "False", "AuthenticationFailed"),
            ("Synced", "False", "SyncFailed"),
            ("Stalled", "True", "AuthenticationFailed"),
        ];
        let mut rejected = conditions(refused);
        rejected
            .iter_mut()
            .for_each(|condition| condition.message = "401".to_owned());
        assert_eq!(
            reasons(&of_repository(&conditions(healthy), &rejected)),
            [(true, "AuthenticationFailed")]
        );
        let rows: &[(&[_], &[_], &[_])] = &[
            (&[], healthy, &[(false, "Success")]),
            (healthy, healthy, &[]),
            (healthy, stale, &[(true, "SyncFailed")]),
            (stale, stale, &[]),
            (stale, dead, &[(true, "RetriesExceeded")]),
            (dead, refused, &[(true, "AuthenticationFailed")]),
            (dead, healthy, &[(false, "Success"), (false, "Success")]),
            (
                &[("Ready", "Unknown", "AwaitingInitialSync")],
                dead,
                &[(true, "RetriesExceeded")],
            ),
        ];
        for (old, new, expected) in rows {
            let events = of_repository(&conditions(old), &conditions(new));
            assert_eq!(reasons(&events), *expected, "{old:?} -> {new:?}");
        }
    }

    #[test]
    fn new_render_causes_an_event_and_the_same_render_does_not() {
        let done = conditions(&[
            ("Rendered", "True", "Rendered"),
            ("Ready", "True", "Available"),
        ]);
        let bad = conditions(&[
            ("Rendered", "False", "RenderFailed"),
            ("Ready", "False", "RenderFailed"),
            ("Stalled", "True", "RenderFailed"),
        ]);
        let new = |old: (&[Condition], _), new: (&[Condition], _)| {
            let [old, new] =
                [old, new].map(|(conditions, render): (_, Option<&str>)| AddonStatus {
                    conditions: Some(conditions.to_vec()),
                    render_digest: render.map(str::to_owned),
                    ..AddonStatus::default()
                });
            let events = of_addon(&old, &new);
            reasons(&events)
                .iter()
                .map(|(warns, reason)| (*warns, (*reason).to_owned()))
                .collect::<Vec<_>>()
        };
        let reported = |warns, reason: &str| (warns, reason.to_owned());
        assert_eq!(
            new((&[], None), (&done, Some("a"))),
            [reported(false, "Rendered"), reported(false, "Available")]
        );
        assert!(new((&done, Some("a")), (&done, Some("a"))).is_empty());
        assert_eq!(
            new((&done, Some("a")), (&done, Some("b"))),
            [reported(false, "Rendered")]
        );
        assert_eq!(
            new((&done, Some("a")), (&bad, Some("a"))),
            [reported(true, "RenderFailed")]
        );
        assert!(new((&bad, Some("a")), (&bad, Some("a"))).is_empty());
        let under_way = conditions(&[
            ("Rendered", "True", "Rendered"),
            ("Ready", "False", "PlacementProgressing"),
            ("Reconciling", "True", "PlacementProgressing"),
        ]);
        assert!(new((&done, Some("a")), (&under_way, Some("a"))).is_empty());
    }
}
