//! Tests the processing clock and timeout of an Addon.

use jiff::{SignedDuration, Timestamp};
use proptest::prelude::*;
use windlass_addons::placed::{Outcome, Placed, Terms, again};
use windlass_api::addon::{self, AddonStatus};
use windlass_api::registry::reasons::CLUSTER_UNREACHABLE;
use windlass_status::{Digest, conditions};

use super::placed::{Addon, failed, outcome, rendered, why};
use super::support::at;

const TEN: SignedDuration = SignedDuration::from_mins(10);

fn timed() -> Addon {
    let mut addon = Addon::new();
    addon.terms.timeout = Some(TEN);
    addon
}

fn since(status: &AddonStatus) -> Option<Timestamp> {
    status.processing_since.as_ref().map(|since| since.0)
}

fn says(addon: &Addon, type_: &str) -> String {
    let list = addon.status.conditions.as_deref().unwrap();
    let found = conditions::find(list, type_);
    found.map_or_else(String::new, |found| found.message.clone())
}

#[test]
fn processing_clock_starts_times_out_and_resets() {
    enum Step {
        Pass(Outcome),
        Digest(&'static [u8]),
    }
    use Step::{Digest as Becomes, Pass};
    let progressing = || Pass(rendered(Placed::Progressing));
    let available = || Pass(rendered(Placed::Available));
    let under_way = "Ready=False/PlacementProgressing Rendered=True/Rendered Reconciling=True/PlacementProgressing";
    let late = "Ready=False/Timeout Rendered=True/Rendered Stalled=True/Timeout";
    let ready = "Ready=True/Available Rendered=True/Rendered";
    let away = || Pass(Outcome::Rendered(Placed::Waits(why(CLUSTER_UNREACHABLE))));
    let silent =
        "Ready=False/ClusterUnreachable Rendered=True/Rendered Reconciling=True/ClusterUnreachable";
    // Columns: time, step, expected processingSince, expected conditions.
    let rows = [
        ("12:00:00", progressing(), Some("12:00:00"), under_way),
        ("12:09:59", progressing(), Some("12:00:00"), under_way),
        ("12:10:00", progressing(), Some("12:00:00"), late),
        ("12:11:00", progressing(), Some("12:00:00"), late),
        ("12:12:00", available(), None, ready),
        ("12:20:00", available(), None, ready),
        ("12:21:00", away(), None, silent),
        ("12:30:00", progressing(), Some("12:30:00"), under_way),
        ("12:35:00", Becomes(b"else"), Some("12:35:00"), under_way),
        ("12:44:59", progressing(), Some("12:35:00"), under_way),
        ("12:45:00", progressing(), Some("12:35:00"), late),
        ("12:46:00", Becomes(b"third"), Some("12:46:00"), under_way),
        ("12:47:00", available(), None, ready),
        ("12:48:00", Becomes(b"fourth"), Some("12:48:00"), under_way),
        (
            "12:58:00",
            Pass(Outcome::Waits(why("RepositoryNotReady"))),
            Some("12:48:00"),
            "Ready=False/Timeout Rendered=Unknown/RepositoryNotReady Stalled=True/Timeout",
        ),
        (
            "12:59:00",
            Pass(failed()),
            Some("12:48:00"),
            "Ready=False/Timeout Rendered=False/FetchFailed Stalled=True/Timeout",
        ),
    ];
    let mut addon = timed();
    for (when, step, expected, line) in rows {
        addon.now = at(when);
        let outcome = match step {
            Pass(outcome) => outcome,
            Becomes(digest) => {
                addon.terms.digest = Digest::of_bytes(digest);
                rendered(Placed::Progressing)
            }
        };
        addon.pass(&outcome);
        assert_eq!(since(&addon.status), expected.map(at), "{when}");
        assert_eq!(addon.line(), line, "{when}");
        let digest = addon.status.processing_digest.as_deref();
        assert!(addon.terms.digest.is(digest.unwrap()), "{when}");
        let is_late = line.contains("Timeout");
        assert_eq!(
            says(&addon, "Ready").contains("within 10m (spec.timeout)"),
            is_late,
            "{when}"
        );
    }
    assert_eq!(
        says(&addon, "Stalled"),
        "Not ready within 10m (spec.timeout): FetchFailed: FetchFailed, for people"
    );
}

#[test]
fn addon_is_requeued_at_its_timeout() {
    let mut addon = timed();
    addon.now = at("12:00:00");
    assert_eq!(addon.pass(&rendered(Placed::Progressing)), Some(TEN));
    addon.now = at("12:04:00");
    let left = SignedDuration::from_mins(6);
    assert_eq!(addon.pass(&rendered(Placed::Progressing)), Some(left));
    assert_eq!(
        addon.pass(&failed()).unwrap().as_secs(),
        5,
        "what is sooner"
    );
    addon.now = at("12:10:00");
    assert_eq!(addon.pass(&rendered(Placed::Progressing)), None);
    addon.now = at("12:11:00");
    assert_eq!(addon.pass(&rendered(Placed::Available)), None);
    addon.terms.timeout = None;
    assert_eq!(addon.pass(&rendered(Placed::Progressing)), None);
}

/// The timeout can expire during the delay before a retry.
#[test]
fn timeout_is_reported_between_retries() {
    let mut addon = timed();
    addon.now = at("12:00:00");
    addon.pass(&failed());
    let recheck =
        |addon: &Addon, when| again(&addon.status, addon.generation, addon.terms, at(when));
    let (status, ends) = recheck(&addon, "12:09:59");
    assert_eq!((status, ends), (addon.status.clone(), Some(at("12:10:00"))));
    let (status, ends) = recheck(&addon, "12:10:00");
    assert_eq!(ends, None);
    assert_eq!(status.next_attempt_time, addon.status.next_attempt_time);
    addon.status = status;
    assert_eq!(
        addon.line(),
        "Ready=False/Timeout Rendered=False/FetchFailed Stalled=True/Timeout"
    );
    let (status, ends) = recheck(&addon, "12:11:00");
    assert_eq!((status, ends), (addon.status.clone(), None), "told once");
}

#[test]
fn processing_digest_covers_spec_and_render_but_not_timeout() {
    let addon = |version: &str, timeout: Option<&str>| -> addon::Addon {
        serde_json::from_value(serde_json::json!({
            "metadata": {"name": "web"},
            "spec": {"chart": {"repository": "r", "name": "web", "version": version}, "namespace": "web",
                     "placement": {"ref": {"name": "p"}}, "timeout": timeout},
        }))
        .unwrap()
    };
    let known = |render: Option<&str>| AddonStatus {
        render_digest: render.map(str::to_owned),
        ..AddonStatus::default()
    };
    let one = Terms::of(&addon("1", None), &known(Some("a")));
    assert_eq!(one.timeout, None);
    let longer = Terms::of(&addon("1", Some("1h30m")), &known(Some("a")));
    assert_eq!(longer.timeout, Some(SignedDuration::from_mins(90)));
    assert_eq!(longer.digest, one.digest, "another timeout changes nothing");
    for (what, addon, known) in [
        ("another spec", addon("2", None), known(Some("a"))),
        ("another render", addon("1", None), known(Some("b"))),
        ("none yet", addon("1", None), known(None)),
    ] {
        assert_ne!(Terms::of(&addon, &known).digest, one.digest, "{what}");
    }
}

proptest! {
    #[test]
    fn timeout_is_reported_exactly_when_processing_exceeds_it(
        steps in proptest::collection::vec((outcome(), 0..400_i64, proptest::bool::weighted(0.1)), 1..60),
    ) {
        let mut addon = timed();
        addon.now = at("12:00:00");
        let mut running: Option<Timestamp> = None;
        let mut changes = 0_u8;
        for (outcome, seconds, changed) in steps {
            addon.now += SignedDuration::from_secs(seconds);
            if changed {
                changes += 1;
                addon.terms.digest = Digest::of_bytes(&[changes]);
                running = None;
            }
            addon.pass(&outcome);
            let is_ready = matches!(outcome, Outcome::Rendered(Placed::Available(_)));
            running = (!is_ready).then(|| running.unwrap_or(addon.now));
            prop_assert_eq!(since(&addon.status), running);
            let is_late = running.is_some_and(|since| addon.now.duration_since(since) >= TEN);
            prop_assert_eq!(addon.line().contains("Ready=False/Timeout"), is_late);
            prop_assert_eq!(addon.line().contains("Stalled=True/Timeout"), is_late);
        }
    }
}
