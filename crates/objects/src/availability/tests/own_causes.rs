//! Tests which of a custom resource's messages is the cause.

use serde_json::{Value, json};

use super::super::{Availability, DynamicObject, ManifestId, WHY_LIMIT, assess, known_cause};

/// Who does that | the generation | that of the status | conditions | the result.
/// A condition is `TYPE=STATUS/GENERATION/REASON/MESSAGE`, and `-` stands for no generation.
const ROWS: &str = "
Flux, failing | 2 | 1 | Reconciling=True/2/ProgressingWithRetry/fetching, Ready=False/2/ArtifactFailed/path not found | not yet: ArtifactFailed: path not found
Flux, failing from the start | 1 | -1 | Ready=False/1/ArtifactFailed/no artifact | not yet: ArtifactFailed: no artifact
Flux, still failing after a change | 3 | -1 | Ready=False/3/ArtifactFailed/no artifact | not yet: ArtifactFailed: no artifact
Flux, failing later | 2 | 2 | Reconciling=True/2/ProgressingWithRetry/fetching, Ready=False/2/BuildFailed/bad YAML | not yet: BuildFailed: bad YAML
Flux, at work | 2 | 1 | Ready=Unknown/2/Progressing/in progress, Reconciling=True/2/Progressing/applying | not yet: Progressing: applying
Flux, at work on a fix | 3 | 1 | Ready=False/2/BuildFailed/bad YAML, Reconciling=True/3/Progressing/applying | not yet: Progressing: applying
Flux, down since it failed | 3 | 1 | Ready=False/2/BuildFailed/bad YAML | not yet: its controller has seen generation 1, but the latest is 3
Flux, down since its first try | 2 | -1 | Ready=False/1/BuildFailed/bad YAML | not yet: its controller has not finished generation 2 yet
stalled before the status follows | 2 | 1 | Ready=False/2/Invalid/see Stalled, Stalled=True/2/InvalidURL/no host | not yet: InvalidURL: no host
stalled, with the message in Ready | 2 | 2 | Stalled=True/2/RetriesExceeded/, Ready=False/2/InstallFailed/timed out | failed: InstallFailed: timed out
stalled, and changed since | 2 | - | Stalled=True/1/InvalidURL/no host | not yet: condition Stalled is for generation 1, but the latest is 2
stalled, and left so | 2 | 2 | Stalled=True/1/InvalidURL/no host | failed: condition Stalled is for generation 1, but the latest is 2; it last reported InvalidURL: no host
cert-manager, changed since | 2 | - | Ready=False/1/NoIssuer/not found | not yet: condition Ready is for generation 1, but the latest is 2
Knative, changed since | 2 | 1 | Ready=False/-/RevisionFailed/no image | not yet: its controller has seen generation 1, but the latest is 2; it last reported RevisionFailed: no image
no generation but the first | 1 | -1 | Ready=False/-/Refused/no quota | not yet: Refused: no quota
0 for no generation | 2 | 2 | Ready=False/0/Refused/no quota | not yet: Refused: no quota
Crossplane | 2 | - | Ready=False/-/Creating/, Synced=False/-/ReconcileError/access denied | not yet: ReconcileError: access denied
Degraded beside an old Ready | 2 | 1 | Ready=True/1/Ok/, Degraded=True/2/NoDisk/disk is full | not yet: NoDisk: disk is full
Degraded as old as Ready | 2 | - | Ready=True/1/Ok/, Degraded=True/-/NoDisk/disk is full | not yet: condition Ready is for generation 1, but the latest is 2; it last reported NoDisk: disk is full
Argo Rollouts | 2 | 2 | Available=False/-/AvailableReason/too few Pods, InvalidSpec=True/-/InvalidSpec/no such Service | not yet: InvalidSpec: no such Service
Prometheus Operator | 2 | - | Available=False/2/NoPodReady/, Reconciled=False/2/ReconciliationFailed/bad rule | not yet: ReconciliationFailed: bad rule
Ready without a word | 2 | 2 | Ready=False/2//, Reconciling=True/2/Upgrading/to 2 | not yet: Upgrading: to 2
a problem beside Ready | 2 | 2 | Ready=True/2/Ok/, Degraded=True/2/Slow/one copy | available
";

fn id() -> ManifestId {
    ManifestId {
        group: "example.com".into(),
        version: "v1".into(),
        kind: "Thing".into(),
        namespace: None,
        name: "a".into(),
    }
}

fn with_generation(mut part: Value, generation: &str) -> Value {
    if let Ok(generation) = generation.parse::<i64>() {
        part["observedGeneration"] = json!(generation);
    }
    part
}

fn thing(generation: &str, observed: &str, conditions: &str) -> DynamicObject {
    let conditions = conditions.split(", ").map(|condition| {
        let parts: Vec<_> = condition.split(['=', '/']).collect();
        let [kind, status, of, reason, message] = parts.try_into().unwrap();
        let condition =
            json!({"type": kind, "status": status, "reason": reason, "message": message});
        with_generation(condition, of)
    });
    let status = with_generation(json!({"conditions": Vec::from_iter(conditions)}), observed);
    let metadata = json!({"generation": generation.parse::<i64>().unwrap()});
    serde_json::from_value(json!({"metadata": metadata, "status": status})).unwrap()
}

#[test]
fn cause_is_the_own_message_about_the_latest_generation() {
    for row in ROWS.trim().lines() {
        let cells: Vec<_> = row.split(" | ").collect();
        let [what, generation, observed, conditions, expected] = cells.try_into().unwrap();
        let found = match assess(&id(), &thing(generation, observed, conditions)) {
            Availability::NotYet(why) => format!("not yet: {why}"),
            Availability::Failed(why) => format!("failed: {why}"),
            other => format!("{other:?}").to_lowercase(),
        };
        assert_eq!(found, expected, "{what}");
    }
}

#[test]
fn health_rule_gets_the_cause_without_a_standard_condition() {
    for (observed, conditions, expected) in [
        (
            "2",
            "NotReady=True/-/Invalid/no pool",
            Some("Invalid: no pool"),
        ),
        (
            "2",
            "Succeeded=False/-/Failed/step 2",
            Some("Failed: step 2"),
        ),
        (
            "2",
            "Ready=True/2//, Synced=False/2//denied",
            Some("denied"),
        ),
        ("1", "NotReady=True/-/Invalid/no pool", None),
        ("2", "Warning=True/-/Deprecated/a field", None),
    ] {
        let found = known_cause(&id(), &thing("2", observed, conditions));
        assert_eq!(found.as_deref(), expected, "{conditions}");
    }
}

#[test]
fn long_own_message_is_shortened() {
    let conditions = format!("Ready=False/2/BuildFailed/{} end", "x".repeat(20_000));
    let why = known_cause(&id(), &thing("2", "1", &conditions)).unwrap();
    assert!(why.len() <= WHY_LIMIT && why.ends_with(" end"), "{why}");
}
