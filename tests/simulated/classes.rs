//! Placement classes: automatic runs, windows and dependencies. Each scenario has its own app.

mod admission;
mod auto_runs;
mod closed;
mod decisions;
mod dependencies;
mod ledger;
mod new_clusters;
mod paused_clusters;
mod previews;
mod restarts;
mod wanted;
mod windows;

use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, Group, concurrent, eventually, fleets, manifests, scenarios};

const MEMBERS: [&str; 3] = ["member-1", "member-2", "member-3"];
const EXTERNAL: &str = "strategy: {type: External}";
const ROLLING: &str = "strategy: {rollingUpdate: {maxUnavailable: 1, unavailablePeriodSeconds: 1}}";
/// A version that can't be applied.
const BAD: &str = "bad";

pub(crate) fn tests() -> Vec<Group> {
    let timers = scenarios! { || set_up(fleets::in_virtual_time::joined("classes", &MEMBERS));
        auto_runs::hub_sends_no_request_for_classes_until_a_placement_names_one,
        auto_runs::unusable_class_or_strategy_starts_nothing_and_says_why,
        new_clusters::new_cluster_gets_the_last_version_that_succeeded,
        auto_runs::rollback_passes_over_the_version_of_a_stuck_run,
        ledger::rolled_back_version_returns_only_with_a_retry,
        ledger::going_back_past_a_version_rejects_it_until_it_is_named,
        ledger::new_cluster_gets_the_target_of_a_rollback_after_the_resume,
        ledger::rollback_restores_overrides_although_all_runs_are_deleted,
        ledger::deleted_override_returns_although_all_runs_are_deleted,
        ledger::rollback_restores_the_apply_strategy_during_a_freeze,
        ledger::hub_refuses_a_request_if_the_clusters_have_moved_on,
        ledger::new_cluster_gets_what_has_passed_its_stage_and_goes_back_with_it,
        ledger::new_cluster_gets_an_earlier_version_if_only_that_has_passed_its_stage,
        ledger::resumed_cluster_catches_up_although_all_runs_are_deleted,
        ledger::fix_replaces_a_rollback_that_waits_for_an_approval,
        ledger::rollback_to_an_unrecorded_version_warns_about_its_overrides,
        ledger::retry_that_reaches_no_cluster_is_never_the_version_before,
        ledger::rollback_does_not_reject_a_fix_that_waits,
        ledger::version_before_outlasts_those_that_no_cluster_has_had,
        ledger::failed_run_does_not_finish_an_aborted_rollback,
        ledger::failed_version_gets_no_run_if_it_is_applied_again,
        ledger::run_passes_over_a_stage_only_if_its_content_has_passed_there,
        new_clusters::first_version_that_did_not_succeed_reaches_no_cluster_without_a_run,
        new_clusters::new_cluster_gets_its_overrides_after_a_rollback,
        new_clusters::new_cluster_gets_the_apply_strategy_that_succeeded,
        new_clusters::override_that_has_had_no_run_reaches_a_new_cluster_only_with_one,
        new_clusters::cluster_that_joins_during_a_run_catches_up,
        windows::freeze_holds_a_rolling_update_but_not_a_revert_or_a_repair,
        windows::run_starts_when_the_window_opens_and_a_rollback_needs_none,
        dependencies::run_passes_over_a_cluster_that_waits_for_a_dependency,
        dependencies::missing_and_cyclic_dependencies_get_a_condition,
        wanted::revert_ends_the_run_and_takes_its_clusters_back,
        wanted::newer_version_replaces_a_run_that_has_changed_no_cluster,
        wanted::new_version_replaces_a_run_if_the_class_says_so,
        wanted::settle_time_collects_changes,
        wanted::only_the_return_to_a_version_that_nobody_has_rejected_passes_a_freeze,
        windows::window_applies_to_its_stages_and_clusters,
        windows::window_takes_its_time_zone_from_a_label,
        dependencies::upgrade_waits_for_the_newer_version_of_a_dependency,
        previews::plan_shows_the_clusters_that_wait_for_an_upgrade_along_a_chain,
        previews::tenant_sees_the_lag_of_a_dependency_or_gets_a_warning,
        previews::plan_uses_the_last_valid_spec_of_an_invalid_class,
        decisions::rollback_of_a_rolling_update_never_passes_a_freeze_forward,
        decisions::paused_rolling_update_gives_a_new_cluster_the_version_that_runs,
        decisions::pause_lets_a_deselected_cluster_go,
        decisions::rollback_of_the_canary_needs_no_approval_for_production,
        decisions::aborting_a_prepared_run_leaves_the_active_one_alone,
        auto_runs::class_reports_a_mistake_and_keeps_its_last_valid_spec,
        decisions::pause_survives_a_replace_and_a_restart,
        new_clusters::replacement_gets_no_version_from_an_empty_run_that_was_deleted,
        windows::evicted_cluster_is_replaced_during_a_freeze,
        restarts::restored_placement_gets_its_version_without_a_run,
    };
    let admission = scenarios! { || set_up(fleets::in_virtual_time::joined("classes", &MEMBERS));
        admission::widened_policy_waits_for_the_approval_of_the_new_stage,
        admission::success_in_a_stage_outlasts_its_runs_and_its_name,
        admission::relabelled_cluster_takes_no_success_into_its_new_stage,
        admission::record_without_stages_counts_for_those_that_run_the_version,
        admission::version_that_fails_in_a_new_stage_reaches_no_further_cluster,
        admission::rollback_to_a_draft_waits_for_the_end_of_a_freeze,
        admission::rollback_passes_a_freeze_with_what_has_succeeded_in_the_stage,
        admission::revert_waits_only_in_the_stage_that_never_ran_the_version,
        admission::rollback_with_a_new_override_waits_during_a_freeze,
        admission::hurried_rollback_takes_the_app_into_no_new_stage,
        admission::rollback_takes_an_override_from_a_cluster_that_joined_after_it,
        admission::annotation_alone_makes_no_run_a_rollback,
        admission::tenant_learns_that_a_rollback_cannot_undo_an_administrators_override,
        admission::rollback_with_new_content_passes_only_its_own_pause,
        admission::rollback_passes_a_freeze_across_a_changed_apply_strategy_and_label,
        admission::rolling_update_goes_back_at_once_only_where_the_version_was_available,
    };
    let paused = scenarios! { || set_up(fleets::in_virtual_time::joined("classes", &MEMBERS));
        paused_clusters::commands_say_what_they_find,
        paused_clusters::paused_cluster_keeps_its_version_and_its_repairs_and_everything_names_the_pause,
        paused_clusters::rollback_of_a_rolling_update_reaches_a_cluster_after_its_resume,
        paused_clusters::version_that_only_a_paused_cluster_has_kept_is_no_target_of_a_rollback,
        paused_clusters::resumed_cluster_needs_no_second_approval,
        paused_clusters::automatic_run_waits_for_a_paused_canary,
        paused_clusters::rollback_run_passes_a_paused_canary_and_reaches_it_later,
        paused_clusters::deletion_of_the_placement_finishes_on_a_paused_cluster,
    };
    let closed = scenarios! { || set_up(fleets::in_virtual_time::joined("classes", &MEMBERS));
        closed::class_with_auto_run_needs_no_strategy,
        closed::checks_without_auto_run_hold_a_rolling_update,
        closed::removing_auto_run_releases_no_version,
        closed::removing_a_freeze_with_its_class_releases_no_version,
        closed::run_waits_for_the_windows_of_a_removed_class,
        closed::automatic_run_goes_back_after_a_refusal_unless_a_threshold_says_stop,
        closed::automatic_run_goes_back_after_a_crash_and_waits_for_a_slow_cluster,
        closed::earlier_drift_hides_no_refusal_from_a_run,
        closed::earlier_refusal_hides_no_crash_from_a_run,
        closed::first_version_that_fails_stalls_the_app,
        closed::rollback_of_a_rolling_update_outlasts_a_new_class,
    };
    // A hub process can crash at a write, and has threads for several runs at once.
    let processes = scenarios! { || set_up(fleets::joined("classes", &MEMBERS));
        restarts::each_version_gets_one_run_wherever_the_hub_dies,
        previews::wait_is_stalled_only_until_a_failed_dependency_is_fixed,
        previews::plan_finds_the_cluster_scoped_strategy_of_a_new_run,
        previews::plan_resolves_the_earlier_overrides_that_a_new_run_asks_for,
    }
    .together(concurrent![
        auto_runs::each_version_of_resources_or_overrides_gets_one_run,
        auto_runs::active_run_finishes_and_then_only_the_newest_version_runs,
        auto_runs::rolled_back_version_does_not_start_again,
        auto_runs::adding_a_class_starts_nothing_that_already_runs,
        auto_runs::resource_placement_uses_the_class_if_its_namespace_is_allowed,
        windows::freeze_holds_an_earlier_version_that_the_cluster_never_had,
        dependencies::app_reaches_each_cluster_after_its_dependency,
        decisions::rollback_of_a_rolling_update_restores_its_overrides,
    ]);
    vec![
        timers.build(),
        admission.build(),
        paused.build(),
        closed.build(),
        processes.build(),
    ]
}

fn set_up(fleet: Fleet) -> Fleet {
    for (member, stage) in MEMBERS.iter().zip(["canary", "prod", "prod"]) {
        fleet.kubectl("hub", &format!("label cluster {member} stage={stage}"));
    }
    let canary = "{name: canary, labelSelector: {matchLabels: {stage: canary}}}";
    let prod = "name: prod, labelSelector: {matchLabels: {stage: prod}}, maxConcurrency: 2";
    strategy(&fleet, "plain", &format!("[{canary}, {{{prod}}}]"));
    let approved = format!("[{canary}, {{{prod}, beforeStageTasks: [{{type: Approval}}]}}]");
    strategy(&fleet, "approved", &approved);
    let back = "failureThreshold: {maxFailures: 0, onExceeded: Rollback}";
    class(
        &fleet,
        "auto",
        &format!("autoRun: {{strategyName: plain, {back}}}"),
    );
    class(&fleet, "approved", "autoRun: {strategyName: approved}");
    fleet
}

fn strategy(fleet: &Fleet, name: &str, stages: &str) {
    let head =
        "apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterStagedUpdateStrategy";
    let manifest = format!("{{{head}, metadata: {{name: {name}}}, spec: {{stages: {stages}}}}}");
    fleet.apply("hub", &manifest);
}

fn class(fleet: &Fleet, name: &str, spec: &str) {
    fleet.apply("hub", &manifests::class(name, spec));
}

/// A namespace with a ConfigMap, and the placement of the same name.
#[derive(Clone, Copy)]
struct App<'a> {
    fleet: &'a Fleet,
    name: &'a str,
}

impl<'a> App<'a> {
    /// Creates version 1 of an app, without a placement.
    fn new(fleet: &'a Fleet, name: &'a str) -> Self {
        fleet.apply("hub", &manifests::namespace(name));
        let app = Self { fleet, name };
        app.push("1");
        app
    }

    fn push(self, version: &str) {
        self.fleet
            .apply("hub", &manifests::versioned(self.name, version));
    }

    /// `annotations` and `spec` are the contents of YAML maps.
    fn place(self, annotations: &str, spec: &str) -> Self {
        let placement = Placement::new(self.name).annotations(annotations);
        self.fleet.apply("hub", &placement.fields(spec).yaml());
        self
    }

    /// Like [`Self::place`], on the members with these numbers.
    fn place_on(self, numbers: &[u8], annotations: &str, spec: &str) -> Self {
        let names = Vec::from_iter(numbers.iter().map(|number| format!("member-{number}")));
        let policy = format!("policy: {{placementType: PickFixed, clusterNames: {names:?}}}");
        self.place(annotations, &format!("{spec}, {policy}"))
    }

    /// Overrides the version on all clusters. The patch for [`BAD`] can't be applied.
    fn override_with(self, version: &str) {
        let name = self.name;
        let path = if version == BAD {
            "/missing/version"
        } else {
            "/data/version"
        };
        let manifest = format!(
            "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceOverride,
              metadata: {{name: version, namespace: {name}}},
              spec: {{placement: {{name: {name}}}, resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: app}}],
                policy: {{overrideRules: [{{clusterSelector: {{clusterSelectorTerms: []}},
                  jsonPatchOverrides: [{{op: replace, path: {path}, value: '{version}'}}]}}]}}}}}}"
        );
        self.fleet.apply("hub", &manifest);
    }

    /// The version on each member, or `-` if it has none.
    fn versions(self) -> String {
        let object = format!("-n {} configmap app", self.name);
        let of = |member| match self.fleet.get(member, &object, "{.data.version}") {
            none if none.is_empty() => "-".to_owned(),
            version => version,
        };
        MEMBERS.map(of).join(" ")
    }

    fn wait_for_versions(self, expected: &str) {
        eventually(
            &format!("{} has the versions {expected}", self.name),
            || self.versions() == expected,
        );
    }

    fn condition(self, type_: &str, field: &str) -> String {
        self.fleet
            .condition(&format!("crp {}", self.name), type_, field)
    }

    /// Waits until a condition has a reason, and returns its message.
    fn wait_for(self, type_: &str, reason: &str) -> String {
        self.fleet
            .wait_for_reason(&format!("crp {}", self.name), type_, reason)
    }

    /// Waits until the clusters have these versions, and no run is active or due.
    fn settle(self, expected: &str) {
        self.wait_for_versions(expected);
        self.wait_for("AutoRun", "UpToDate");
    }

    /// The name and `INDEX/RESULT` of each run, sorted by the latter. Catch-up runs have the prefix `+`.
    fn runs(self) -> Vec<(String, String)> {
        let list = self.fleet.kubectl("hub", "get csur -o json");
        let list: serde_json::Value = serde_json::from_str(&list).unwrap();
        let runs = list["items"].as_array().unwrap().iter();
        let own = runs.filter(|run| run["spec"]["placementName"] == self.name);
        let mut runs = Vec::from_iter(own.map(|run| {
            let mut conditions = run["status"]["conditions"].as_array().into_iter().flatten();
            let result = conditions.find(|condition| condition["type"] == "Succeeded");
            let result = result.map_or("Open", |it| it["status"].as_str().unwrap());
            let is_catch_up = run["metadata"]["labels"]["windlass.dev/auto-run"] == "catch-up";
            let index = run["status"]["resourceSnapshotIndexUsed"]
                .as_str()
                .unwrap_or("?");
            let summary = format!("{}{index}/{result}", if is_catch_up { "+" } else { "" });
            (
                run["metadata"]["name"].as_str().unwrap().to_owned(),
                summary,
            )
        }));
        runs.sort_by(|a, b| a.1.cmp(&b.1));
        runs
    }

    fn results(self) -> String {
        Vec::from_iter(self.runs().into_iter().map(|run| run.1)).join(" ")
    }

    /// Waits for the run with this `INDEX/RESULT`, and returns its name.
    fn run(self, summary: &str) -> String {
        let find = || self.runs().into_iter().find(|run| run.1 == summary);
        eventually(&format!("{} has a run {summary}", self.name), || {
            find().is_some()
        });
        find().unwrap().0
    }

    fn try_windlass(self, args: &[&str]) -> Result<String, String> {
        let hub = self.fleet.kubeconfig("hub").display().to_string();
        self.fleet
            .windlass(&[args, &["--kubeconfig", &hub]].concat())
    }

    fn windlass(self, args: &[&str]) {
        self.try_windlass(args).unwrap();
    }

    /// Waits until the clusters have these versions, and the placement is ready.
    fn wait_until_ready(self, expected: &str) {
        self.wait_for_versions(expected);
        self.windlass(&["wait", self.name, "--timeout", "60"]);
    }

    /// Approves the stage prod of the open run with this index.
    fn approve(self, index: &str) {
        let run = self.run(&format!("{index}/Open"));
        self.fleet
            .wait_for_reason(&format!("csur {run}"), "Progressing", "UpdateRunWaiting");
        self.windlass(&["run", "approve", &run]);
    }
}
