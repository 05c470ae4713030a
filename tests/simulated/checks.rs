//! Metric checks, with a fake Prometheus. The first two members are the canaries.

mod coverage;
mod gates;
mod server;
mod stores;

use windlass_tests::checks::{CheckedApp, FakePrometheus, Sample};
use windlass_tests::{Fleet, Group, concurrent, eventually, fleets, scenarios};

const MEMBERS: [&str; 3] = ["member-1", "member-2", "member-3"];
const STAGES: &str = "[{name: canary, labelSelector: {matchLabels: {stage: canary}}, maxConcurrency: 2}, \
                      {name: prod, labelSelector: {matchLabels: {stage: prod}}}]";
const ROLLBACK: &str = "failureThreshold: {maxFailures: 0, onExceeded: Rollback}";
const GOOD: Sample = Sample::Value("0");
const BAD: Sample = Sample::Value("0.5");

struct Bed {
    fleet: Fleet,
    prometheus: FakePrometheus,
}

impl Bed {
    /// A check of the canaries, with `max: 0.01` and an interval of one second.
    fn check(&self, name: &str, query: &str, more: &str) -> String {
        let url = self.prometheus.url();
        format!(
            "name: {name}, stages: [canary], prometheus: {{url: '{url}'}}, query: '{query}', max: '0.01', \
             interval: 1s, {more}"
        )
    }

    /// Starts the first run of an app. Its check `errors` asks for the metric that is named like the app.
    fn start<'a>(
        &'a self,
        name: &'a str,
        samples: &[Sample],
        check: &str,
        run: &str,
    ) -> CheckedApp<'a> {
        self.prometheus.script(name, samples);
        let app = CheckedApp::new(&self.fleet, name);
        app.set_checks(&[self.check("errors", name, check)]);
        app.place(STAGES);
        app.start_run(run);
        app
    }

    /// A field of a check's status.
    fn status(&self, check: &str, field: &str) -> String {
        self.fleet
            .get("hub", check, &format!("{{.status.{field}}}"))
    }

    fn outcomes(&self, check: &str) -> String {
        self.status(check, "measurements[*].outcome")
    }

    fn wait_for(&self, check: &str, field: &str, text: &str) {
        let what = format!("{field} of {check} has {text:?}");
        eventually(&what, || self.status(check, field).contains(text));
    }

    /// Waits until another check has taken this many measurements, so that an active one would have done so, too.
    fn let_intervals_pass(&self, count: usize) {
        let asked = || self.prometheus.asked("metronome").len();
        let before = asked();
        eventually("the intervals have passed", || asked() > before + count);
    }

    /// The notes of the events with this reason about a run.
    fn events(&self, run: &str, reason: &str) -> Vec<String> {
        let path = "{range .items[*]}{.regarding.name}/{.reason}/{.note}{\"\\n\"}{end}";
        let all = self.fleet.get("hub", "events.events.k8s.io -A", path);
        let start = format!("{run}/{reason}/");
        let notes = all.lines().filter_map(|line| line.strip_prefix(&start));
        notes.map(str::to_owned).collect()
    }
}

fn set_up(fleet: Fleet) -> Bed {
    for (member, stage) in MEMBERS.iter().zip(["canary", "canary", "prod"]) {
        fleet.kubectl("hub", &format!("label cluster {member} stage={stage}"));
    }
    let prometheus = FakePrometheus::start();
    let bed = Bed { fleet, prometheus };
    bed.start("metronome", &[Sample::Empty], "", "");
    bed
}

pub(crate) fn tests() -> Vec<Group> {
    let timers = scenarios! { || set_up(fleets::in_virtual_time::joined("checks", &MEMBERS));
        gates::a_failed_check_stops_a_run_without_a_threshold,
        gates::a_check_fails_while_the_next_stage_waits_for_its_approval,
        gates::an_outage_or_no_data_neither_promotes_nor_rolls_back,
        gates::on_no_data_decides_how_an_empty_result_counts,
        gates::a_second_run_of_the_same_name_is_measured_again,
        gates::a_skipped_check_releases_its_stage_and_sends_no_query,
        gates::the_next_stage_is_measured_if_the_canaries_are_deselected,
        gates::a_check_that_names_an_unknown_stage_blocks_the_run,
        gates::a_changed_class_ends_the_initial_delay,
        coverage::the_first_cluster_of_a_stage_is_measured_before_the_next_starts,
        coverage::the_first_stage_that_changes_stands_in_for_an_empty_one,
        coverage::a_dependent_waits_while_a_check_measures_and_after_it_has_failed,
        coverage::a_cluster_is_measured_while_its_deleted_binding_has_no_successor,
        coverage::a_dry_run_measures_without_effect,
        coverage::a_query_uses_the_labels_of_the_placement,
        server::a_failed_write_causes_no_second_query,
        server::a_restart_forgets_no_failure,
    };
    // Only in real time does the hub use its HTTP client.
    let connections =
        scenarios! { || set_up(fleets::joined("checks", &MEMBERS)); }.together(concurrent![
            gates::a_bad_value_on_one_cluster_rolls_the_run_back,
            server::equal_queries_are_sent_once_and_deselected_clusters_are_left_out,
            server::objects_that_no_run_asks_for_cause_no_query,
            server::errors_never_quote_the_answer_or_the_url,
            server::credentials_come_from_the_current_secret,
        ]);
    vec![timers.build(), connections.build(), stores::tests()]
}
