//! The decisions about a placement. This crate is pure.
//!
//! # How a plan works
//!
//! docs/development/planner.md shows how to add a rule or an input.
//!
//! - **Update runs** are planned with their placement (`windlass_rollout::run`). A run's status records a cluster
//!   before its binding changes, and a binding names the run that changed it last. So a run that resumes knows whether
//!   its write was lost or was undone by somebody else.
//! - **Gates** are read with the observed state (`planner/gates.rs`): the class, the dependencies and the metric
//!   checks. The plan holds clusters back, and asks for automatic runs and for one MetricCheck per run, stage and
//!   check. It never queries Prometheus: another actor measures and writes the MetricCheck's status, which triggers the
//!   next plan, as an approval does. That actor also writes the status of classes. The watches for classes start with
//!   the first placement that names one.
//! - **Moves and replicas** are steps of the same plan. Moves (`planner/moves.rs`) run between the scheduler and the
//!   rollout, and add or remove copies. Division (`planner/division.rs`) runs after the rollout, and gives each cluster
//!   a count per workload. The fleet's failover rate limit is the only state outside the objects; a plan gets it as an
//!   input.
//! - **No work for the rest of the fleet.** Once a placement has its bindings, its observed state has only their
//!   clusters. The hub reads the whole fleet again when the placement, its set of bindings or a cluster changes
//!   (`planner/other_clusters.rs`).
//! - **Apps from files.** `windlass place` packs objects as an Addon's render is packed. The list of their envelopes is
//!   a selector of the placement, so one write switches to the next version (`selection/listed.rs`). The envelopes
//!   also hold the app's own overrides (`crates/objects/src/app_overrides.rs`). Its Secrets can come from the hub
//!   (`selection/app_secrets.rs`).
//!
//! # Works
//!
//! A placement has one Work per part of a snapshot, and one per envelope (`works/plan.rs`). For our agent, a large
//! version goes into compressed packs instead (`layout/packed.rs` in that folder).
//! The digest and generation in a Work's annotation `windlass.dev/written` show that it is up to date.
//!
//! # Where a change goes
//!
//! - **What is selected, and in which form it is stored:** `selection`; the watches and reads for it:
//!   `crates/hub/src/select`.
//! - **Who wrote a field, and what is reported as left out:** `selection/authored.rs` and `left_out.rs`. If the stored
//!   or delivered form changes, add an edition in `crates/migrate/src/snapshot.rs`.
//! - **When something changes on a cluster:** a step in `planner/steps.rs`; the budgets and stages: `crates/rollout`;
//!   what is then written: `planner/writes.rs`.
//! - **Which version a cluster gets:** `planner/desired.rs`.
//! - **What a gate holds back:** the table in `planner/gates/hold.rs`; in a run: `planner/runs/input.rs`; in a rolling
//!   update: `planner/rolling.rs`; its conditions: `planner/gates/report.rs`.
//! - **When an automatic run starts:** the table in `planner/auto_run.rs`.
//! - **What has become of a version:** `planner/ledger.rs`; who writes it: the table in `planner/recording.rs`; what it
//!   proves: `planner/evidence.rs`.
//! - **Whether a run's version is still wanted, and still works; where its rollback goes:** the tables in
//!   `planner/wanted.rs` and `crates/rollout/src/run/regression.rs`; `planner/runs/fallback.rs`.
//! - **Which stages a check measures:** `planner/runs/measured.rs`; which clusters: `crates/hub/src/checks/subject.rs`.
//! - **Which clusters lack a dependency's latest version:** `planner/lag.rs`; `crates/hub/src/dependents.rs` passes
//!   that to the dependent placements; in previews: `crates/preview/src/forecast/gates/lag.rs`.
//! - **When a cluster fails over; which copy stays; when a copy is removed:** the tables in `planner/moves/timers.rs`
//!   and `failback.rs`; `removal.rs` in that folder.
//! - **The version of a replacement; its place in a run:** `planner/inherited_version.rs`;
//!   `planner/runs/replacements.rs`.
//! - **The failover rate limit:** `brake.rs`; its turns: `crates/hub/src/failovers.rs`; the condition: the table in
//!   `crates/hub/src/members/failover.rs`.
//! - **Which workloads are divided; their shares; when a count changes:** `workloads.rs`;
//!   `crates/scheduler/src/division.rs`; the table in `planner/division.rs`.
//! - **When a placement is `Ready`:** the table in `planner/readiness.rs`; its conditions:
//!   `crates/aggregator/src/readiness.rs`.
//! - **The status of a binding:** `binding_status`; of its objects: `crates/objects/src/report.rs`.
//! - **What a cluster runs, with its images:** the table in `binding_status/workloads.rs`; once per version:
//!   `planner/version_statuses.rs`.
//! - **Whose envelopes may have Roles and quotas:** `deploy/guard-rails/envelope-authors.yaml`; the table in
//!   `selection/authors.rs`; the record: `crates/hub/src/authors.rs`.
//! - **Which objects belong to an app:** the table in `related.rs`; on a cluster: `crates/member/src/sync/related.rs`.
//! - **Values from the hub's admission; a count that the hub's object has dropped:** the table in
//!   `selection/admitted.rs`; `counts.rs` in that folder.
//! - **Works, and the meaning of their statuses:** `works`; an agent's rights and namespace:
//!   `crates/hub/src/members/pull`.
//! - **What the hub and our agent tell each other:** `works/agent`; the hub's side: `crates/hub/src/delivery/agent.rs`;
//!   the agent's: the table in `crates/agent/src/delivery.rs`.
//! - **Statuses that are copied to the hub:** `report_back.rs`, `crates/hub/src/mirror.rs`.
//! - **What stays when a placement ends, and what proves a deletion:** `removal.rs`.
//! - **Whether an edit that selects nothing is held:** `selection/emptied.rs`; its watches:
//!   `crates/hub/src/select/emptied.rs`. For an edit of the policy: `planner/empty_policy.rs`.
//! - **Clusters whose labels no longer match:** `mismatch.rs`; their report and removal: `planner/mismatched.rs`.
//! - **What a binding records:** the table in `record.rs`; deleted overrides: `overrides/resolved/deleted.rs`.

pub mod binding_status;
pub mod brake;
pub mod catalog;
pub mod cluster;
pub mod cluster_change;
mod conditions;
pub mod content;
pub mod demand;
mod effect;
pub mod identifier;
pub mod images;
mod kept_crds;
pub mod left_apps;
pub mod lists;
pub mod loaded;
pub mod log;
pub mod mismatch;
pub mod move_plan;
mod omission;
mod outdated_pods;
pub mod overrides;
pub mod owner;
pub mod packing;
pub mod planner;
pub mod record;
pub mod related;
pub mod removal;
pub mod renames;
pub mod render;
pub mod replaced;
pub mod report_back;
pub mod selection;
pub mod shares;
pub mod snapshots;
mod tracked;
pub mod workloads;
pub mod works;
