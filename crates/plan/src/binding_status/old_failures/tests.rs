use serde_json::json;
use windlass_objects::manifest::Problem;

use super::*;
use crate::binding_status::refused::filled;

/// An object from a word such as `Monitor1`. The digit is its content.
fn manifest(word: &str) -> Arc<Manifest> {
    let kind = word.trim_end_matches(char::is_numeric);
    let mut object =
        json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": "a"}, "spec": word});
    if kind == "Hook" {
        object["metadata"]["annotations"] = json!({"windlass.dev/hook": "post-upgrade"});
    }
    Arc::new(Manifest::of_snapshot(object))
}

fn outcome(manifest: &Manifest, state: &str) -> ManifestOutcome {
    let problem = |reason| Problem {
        reason,
        message: String::new(),
    };
    let (problem, available) = match state {
        "refused" => (Some(problem(ManifestReason::DecodingErred)), None),
        "retried" => (Some(problem(ManifestReason::PreparingToProcess)), None),
        "waits" => (None, Some(Availability::NotYet(String::new()))),
        "failed" => (None, Some(Availability::Failed(String::new()))),
        _ => (None, Some(Availability::Available)),
    };
    ManifestOutcome {
        id: manifest.id.clone(),
        envelope: None,
        problem,
        available,
        generation: 1,
        live: None,
    }
}

/// Stores a report such as `Web1 Monitor1=refused`. Without objects, it stands for the wait for an agent.
fn report(
    binding: &mut Binding,
    second: i64,
    version: i64,
    objects: &str,
    elsewhere: Option<&str>,
) {
    let words = objects
        .split_whitespace()
        .map(|it| it.split_once('=').unwrap_or((it, "")));
    let manifests = Vec::from_iter(words.clone().map(|(word, _)| manifest(word)));
    let outcomes = Vec::from_iter(words.map(|(word, state)| outcome(&manifest(word), state)));
    let elsewhere = elsewhere.map(|it| Vec::from_iter(it.split_whitespace().map(manifest)));
    let digest = Digest::of_bytes(&version.to_be_bytes());
    let sent = DeliveredVersion {
        version: digest,
        desired: digest,
        manifests: &manifests,
        elsewhere: elsewhere.as_deref(),
        timeout: Some(SignedDuration::from_secs(600)),
    };
    binding.metadata.generation = Some(version);
    let now = Timestamp::from_second(second).unwrap();
    let status = filled(binding, Some((digest, "s")), now, |report| {
        report.compared(&outcomes, &[], &[], &[]);
        if !outcomes.is_empty() {
            report.record_failures(&sent, &outcomes);
        }
    });
    // A restart leaves nothing but the stored status.
    binding.status = serde_json::from_value(json!(status)).unwrap();
}

fn since(binding: &Binding) -> Option<i64> {
    has_only_old_failures_since(binding).map(Timestamp::as_second)
}

#[test]
fn failure_is_old_from_the_next_version_on_while_its_content_stays() {
    let mut binding = Binding::default();
    for (second, version, objects, expected) in [
        (0, 1, "Web1 Monitor1=refused", None),
        (900, 1, "Web1 Monitor1=refused", None),
        (901, 2, "", None),
        (902, 2, "Web2=waits Monitor1=retried", None),
        (910, 2, "Web2 Monitor1=refused", Some(910)),
        (920, 2, "Web2 Monitor1=refused", Some(910)),
        (930, 2, "Web2=waits Monitor1=refused", None),
        (940, 2, "Web2 Monitor1=retried", Some(940)),
        (950, 3, "Web3 Monitor1=refused", Some(950)),
        (960, 4, "Web3 Monitor2=refused", None),
        (970, 5, "Web4 Monitor2=refused", Some(970)),
        (980, 5, "Web4 Monitor2", None),
        (990, 5, "Web4 Monitor2=failed", None),
    ] {
        report(&mut binding, second, version, objects, None);
        assert_eq!(since(&binding), expected, "at {second}");
    }
}

#[test]
fn only_what_had_failed_and_changes_for_nobody_is_old() {
    for (before, second, elsewhere, is_old) in [
        ("Job1=failed", 1, None, true),
        ("Budget1=waits", 599, None, false),
        ("Budget1=waits", 600, None, true),
        ("Monitor1=retried", 1, None, false),
        ("Monitor1=refused", 1, Some("Web0 Monitor1"), true),
        ("Web1=waits", 600, Some("Web0"), false),
        ("Hook1=failed", 1, None, false),
        ("Service1=failed", 1, None, false),
        ("Service1=waits", 600, None, true),
    ] {
        let mut binding = Binding::default();
        report(&mut binding, 0, 1, before, None);
        report(&mut binding, second, 2, before, elsewhere);
        assert_eq!(
            since(&binding),
            is_old.then_some(second),
            "{before} at {second}"
        );
        binding.metadata.generation = Some(3);
        assert_eq!(since(&binding), None, "the next version has no report yet");
    }
}

#[test]
fn object_is_common_if_more_than_half_of_the_others_have_it() {
    for (others, expected) in [
        ("", None),
        ("Web1", Some(1)),
        ("Web0", Some(0)),
        ("Web1 Web0", Some(0)),
        ("Web1 Web1 Web0", Some(1)),
    ] {
        let versions = Vec::from_iter(others.split_whitespace().map(|it| [manifest(it)].into()));
        let found = common_objects(&[manifest("Web1")], &versions);
        assert_eq!(found.map(|it| it.len()), expected, "{others}");
    }
}
