//! The table of decisions. Each row lists what differs from a ready source that nobody has asked yet.

use std::collections::BTreeMap;

use windlass_api::ObjectKey;

use super::super::outcome::SourceState;
use super::super::settings::{DiscoverMode, Settings};
use super::super::source::{ClusterSource, SourceKind, SourcePhase};
use super::{
    AddressComparison, JoinRecord, MemberSummary, NextAction, SourceDecisionInput, SourceIdentity,
    decide,
};

const ROWS: &str = "
                                      | Identify
same                                  | Join east
starting                              | WaitingForControlPlane
no-secret                             | WaitingForSecret
unreachable                           | Unreachable
excluded                              | Excluded
deleting                              | ClusterDeleted
hub                                   | ClusterIsTheHub
same invalid                          | InvalidName
same dotted                           | Join a.b
same dotted pull                      | InvalidName
hub invalid                           | ClusterIsTheHub
same rival                            | NameTaken
unreachable namesake                  | NameTaken
same namesake                         | NameTaken
same leaving-namesake                 | WaitingForName
same twin namesake                    | AlreadyInFleet
same twin-record                      | RemovedFromFleet
member unfinished                     | Identify
member unfinished same                | Join old
member unfinished other               | Hold ClusterChanged
member unfinished deleting            | Leave
member                                | Record without version
member same                           | Record with version
member unfinished leaving             | Record without version
member record                         | Keep
member record invalid rival           | Keep
member record no-secret               | Keep
member record starting                | WaitingForControlPlane
member record excluded                | Hold Excluded
member record rotated                 | Identify
member record rotated same            | Keep
member push record                    | Keep
member push record rotated same       | FollowAddress
member push record rotated same followed | Keep
member push record rotated same outdated | Keep AddressChanged
member push record rotated other      | Hold ClusterChanged
member push record rotated unreachable | Unreachable
member record rotated unreachable     | Unreachable
member record unreachable             | Keep
member record rotated program         | Keep
member record rotated other           | Hold ClusterChanged
member record rotated reported        | Identify
member record rotated reported same   | Keep
member record rotated reported unreachable | Hold ClusterChanged
member record rotated reported deleting    | Hold ClusterChanged
member record rotated reported replaced unreachable | Unreachable
member record rotated reported replaced program     | Record without version
member record rotated replaced other  | Record with version
member record replaced                | Hold ClusterChanged
member record deleting                | Leave
member record deleting rotated        | Leave
member record deleting once           | ClusterDeleted
member record deleting purge          | Hold PurgeRequested
member record deleting leaving        | ClusterDeleted
member record gone                    | Hold SourceMissing
member record gone leaving            | End
member record leaving                 | RemovedFromFleet
member record leaving starting        | WaitingForControlPlane
member record leaving rotated         | Identify
member record leaving rotated same    | RemovedFromFleet
member record leaving rotated other   | WaitingForName
record                                | RemovedFromFleet
record rotated                        | Identify
record rotated same                   | RemovedFromFleet
record rotated unreachable            | RemovedFromFleet
record rotated other                  | Forget
record same twin                      | AlreadyInFleet
record deleting                       | Forget
record gone                           | Forget
gone                                  | End
";

fn source(has: &dyn Fn(&str) -> bool) -> ClusterSource {
    let phases = [
        ("starting", SourcePhase::Starting),
        ("deleting", SourcePhase::Deleting),
        (
            "excluded",
            SourcePhase::Excluded(SourceState::Refused.to_outcome("Excluded", "")),
        ),
    ];
    let phase = phases.into_iter().find(|(word, _)| has(word));
    ClusterSource {
        key: ObjectKey::namespaced("a", "east"),
        uid: None,
        api_version: None,
        name: match has("invalid") {
            true => Err("invalid".into()),
            false if has("dotted") => Ok("a.b".into()),
            false => Ok("east".into()),
        },
        labels: BTreeMap::new(),
        annotations: BTreeMap::new(),
        phase: phase.map_or(SourcePhase::Ready, |(_, phase)| phase),
        version: (!has("no-secret")).then(|| if has("rotated") { "2" } else { "1" }.into()),
    }
}

fn step(words: &str) -> NextAction {
    let has = |word: &str| words.split(' ').any(|given| given == word);
    let settings = Settings {
        id: "id".into(),
        kind: SourceKind::ClusterApi,
        mode: if has("once") {
            DiscoverMode::Once
        } else {
            DiscoverMode::Watch
        },
        namespaces: Vec::new(),
        selector: None,
        labels: Vec::new(),
        values: Vec::new(),
        has_agents: has("pull"),
    };
    let source = source(&has);
    let member = MemberSummary {
        name: "old".into(),
        mark: None,
        uid: Some(if has("replaced") { "other" } else { "same" }.into()),
        is_push: has("push"),
        has_joined: !has("unfinished"),
        is_leaving: has("leaving") || has("leaving-namesake"),
        would_purge: has("purge"),
        changed_from: has("reported").then(|| "same".into()),
    };
    let record = JoinRecord {
        name: "record".into(),
        cluster: "old".into(),
        uid: Some("same".into()),
        version: Some("1".into()),
    };
    let identity = match ["same", "other", "hub"].into_iter().find(|uid| has(uid)) {
        Some(uid) => SourceIdentity::Uid(uid.into()),
        None if has("unreachable") => {
            SourceIdentity::Unknown(SourceState::Failed.to_outcome("Unreachable", ""))
        }
        None if has("program") => {
            SourceIdentity::Unknown(SourceState::Refused.to_outcome("NeedsProgram", ""))
        }
        None => SourceIdentity::NotAsked,
    };
    decide(&SourceDecisionInput {
        settings: &settings,
        hub_uid: "hub",
        key: &source.key,
        source: (!has("gone")).then_some(&source),
        conflicting_source: has("rival").then_some(&source.key),
        identity,
        address: match (has("followed"), has("outdated")) {
            (true, _) => AddressComparison::Current,
            (_, true) => {
                AddressComparison::Outdated(SourceState::Refused.to_outcome("AddressChanged", ""))
            }
            _ => AddressComparison::NotCompared,
        },
        member: has("member").then(|| member.clone()),
        record: has("record").then(|| record.clone()),
        namesake: (has("namesake") || has("leaving-namesake")).then(|| member.clone()),
        twin: has("twin").then_some(member),
        twin_record: has("twin-record").then_some(record),
    })
}

#[test]
fn each_state_has_its_step() {
    for (words, expected) in ROWS.lines().filter_map(|row| row.split_once(" | ")) {
        let found = match step(words) {
            NextAction::Join(name) => format!("Join {name}"),
            NextAction::Record(record) if record.version.is_some() => "Record with version".into(),
            NextAction::Record(_) => "Record without version".into(),
            NextAction::Keep(it) if it.state.is_problem() => format!("Keep {}", it.reason),
            NextAction::Keep(_) => "Keep".into(),
            NextAction::Hold(outcome) => format!("Hold {}", outcome.reason),
            NextAction::Report(outcome) => outcome.reason.into(),
            other => format!("{other:?}"),
        };
        assert_eq!(found, expected, "{words}");
    }
}
