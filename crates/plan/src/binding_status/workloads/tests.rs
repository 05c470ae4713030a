use windlass_api::binding::Progress;
use windlass_api::cause::Cause;
use windlass_api::scoped::Placement;
use windlass_objects::manifest::ManifestId;
use windlass_objects::report::Reached;
use windlass_objects::revision::{Kept, Unknown};
use windlass_status::digest::Digest;

use super::*;
use crate::binding_status::first_status::AwaitedStatus;
use crate::binding_status::refused::filled;
use crate::render::Refusal;

type Fill = fn(&mut Report<'_>);

const AVAILABLE: Fill = |it| it.set_desired_state_reached();
const UNAVAILABLE: Fill = |it| it.reach(Reached::new(Progress::Applied, String::new()));
const UNANSWERED: Fill = |it| it.reach(Reached::new(Progress::Applying, String::new()));
const REFUSED: Fill = |it| it.refused(&Refusal::Override(String::new()));
const OLD_PODS: Fill = |it| {
    it.set_desired_state_reached();
    it.status.state.has_outdated_pods = true;
};
const PRUNING: Fill = |it| {
    it.set_desired_state_reached();
    it.status.state.is_pruning = true;
};
const FAILING_JOB: Fill = |it| {
    it.set_desired_state_reached();
    it.set_failing(Cause::CrashLoop, String::new());
};
const KEPT: Fill = |it| {
    let record = "digest/uid/7/hash".to_owned();
    it.version_kept(
        &Kept {
            why: Unknown::Version,
            record,
        },
        String::new(),
    );
};

#[derive(Default)]
struct Cluster {
    binding: Binding,

    second: i64,
}

impl Cluster {
    /// Sends a version such as `1b`, which is index 1 with the images `b`. Each call takes a second.
    fn send(&mut self, version: &str, fill: Fill) -> String {
        self.second += 1;
        let now = Timestamp::from_second(self.second).unwrap();
        let index = version[..1].parse().unwrap();
        let (binding, snapshot) = (&mut self.binding, names::master_snapshot("web", index));
        binding
            .labels_mut()
            .insert(labels::PARENT_PLACEMENT.to_owned(), "web".to_owned());
        let about = Some((Digest::of_bytes(version.as_bytes()), &*snapshot));
        let mut next = filled(binding, about, now, |report| {
            fill(report);
            let image_set = Some(version[1..].to_owned());
            report.set_sent(RunningVersion { index, image_set });
        });
        complete_running(binding, &mut next, now);
        binding.status = Some(next);
        self.text()
    }

    /// `!` marks an earlier version that never started.
    fn text(&self) -> String {
        let name =
            |it: &RunningVersion| format!("{}{}", it.index, it.image_set.as_deref().unwrap_or("?"));
        let Some(running) = running_of(&self.binding) else {
            return "nothing".to_owned();
        };
        let since = running
            .since
            .iter()
            .map(|it| format!("since {}", it.0.as_second()));
        let started = running.started.then(|| "started".to_owned());
        let earlier = running.earlier.iter().map(|it| {
            format!(
                "after {}{}",
                name(&it.version),
                if it.started { "" } else { "!" }
            )
        });
        let parts = [name(&running.version)]
            .into_iter()
            .chain(since)
            .chain(started);
        Vec::from_iter(parts.chain(earlier)).join(" ")
    }
}

#[test]
fn a_cluster_runs_the_images_that_it_has_applied_and_those_that_they_have_not_replaced() {
    let mut cluster = Cluster::default();
    for (what, version, fill, expected) in [
        ("the agent has not answered", "0a", UNANSWERED, "nothing"),
        ("the first version starts", "0a", UNAVAILABLE, "0a since 2"),
        ("it is available", "0a", AVAILABLE, "0a since 2 started"),
        ("it crashes later", "0a", UNAVAILABLE, "0a since 2 started"),
        ("an override fails", "0b", REFUSED, "0a since 2 started"),
        (
            "an override is sent",
            "0b",
            UNANSWERED,
            "0a since 2 started",
        ),
        (
            "its image can't be pulled",
            "0b",
            UNAVAILABLE,
            "0b since 7 after 0a",
        ),
        (
            "nor can the next",
            "1c",
            UNAVAILABLE,
            "1c since 8 after 0a after 0b!",
        ),
        (
            "a rollback",
            "0a",
            UNAVAILABLE,
            "0a since 9 after 0b! after 1c!",
        ),
        ("it has finished", "0a", AVAILABLE, "0a since 9 started"),
        (
            "OnDelete keeps Pods",
            "2d",
            OLD_PODS,
            "2d since 11 after 0a",
        ),
        (
            "a dropped workload remains",
            "2d",
            PRUNING,
            "2d since 11 started after 0a",
        ),
        ("it is gone", "2d", AVAILABLE, "2d since 11 started"),
        (
            "a Job can't start",
            "3e",
            FAILING_JOB,
            "3e since 14 after 2d",
        ),
        ("an unknown version", "3e", KEPT, "nothing"),
    ] {
        assert_eq!(cluster.send(version, fill), expected, "{what}");
        let is_open =
            what.contains("answered") || what.contains("is sent") || what.contains("unknown");
        assert_eq!(may_run_more(&cluster.binding), is_open, "{what}");
    }
}

#[test]
fn a_missing_status_delays_the_start_but_an_unreported_one_does_not() {
    fn awaiting(report: &mut Report<'_>, awaited: AwaitedStatus<'_>) {
        report.reach(Reached::new(Progress::Untracked, String::new()));
        report.await_status(Some(awaited), &Placement::default());
    }
    let missing: Fill = |it| awaiting(it, AwaitedStatus::Missing(&ManifestId::default()));
    let unreported: Fill = |it| awaiting(it, AwaitedStatus::Unreported(&ManifestId::default()));
    for (fill, expected) in [(missing, "0a since 1"), (unreported, "0a since 1 started")] {
        assert_eq!(Cluster::default().send("0a", fill), expected);
    }
}

#[test]
fn a_status_of_an_earlier_release_gains_its_images_but_no_invented_time() {
    for (version, expected) in [("0a", "0a started"), ("0b", "0b since 2 started")] {
        let mut cluster = Cluster::default();
        cluster.send("0a", AVAILABLE);
        cluster.binding.status.as_mut().unwrap().running = None;
        assert_eq!(cluster.text(), "0? started");
        assert_eq!(cluster.send(version, AVAILABLE), expected);
    }
}

#[test]
fn outdated_pods_of_a_workload_that_was_taken_over_have_unknown_images() {
    let mut cluster = Cluster::default();
    for (version, fill, expected) in [
        ("0a", OLD_PODS, true),
        ("1b", OLD_PODS, true),
        ("1b", AVAILABLE, false),
    ] {
        cluster.send(version, fill);
        assert_eq!(may_run_more(&cluster.binding), expected, "{version}");
    }
}

#[test]
fn a_cluster_that_only_compares_keeps_what_it_ran() {
    let strategy = serde_json::from_value(serde_json::json!({"type": "ReportDiff"})).unwrap();
    let (mut new, mut used) = (Cluster::default(), Cluster::default());
    used.send("0a", AVAILABLE);
    for (cluster, expected) in [(&mut new, "nothing"), (&mut used, "0a since 1 started")] {
        cluster.binding.spec.apply_strategy = Option::clone(&strategy);
        assert_eq!(cluster.send("1b", AVAILABLE), expected);
    }
}

#[test]
fn many_failed_versions_do_not_displace_the_last_one_that_started() {
    let mut cluster = Cluster::default();
    cluster.send("0a", AVAILABLE);
    for attempt in 0..3 * MOST_EARLIER {
        cluster.send(&format!("1-{attempt}"), UNAVAILABLE);
    }
    let earlier = cluster.binding.status.unwrap().running.unwrap().earlier;
    assert_eq!((earlier.len(), earlier[0].version.index), (MOST_EARLIER, 0));
}
