//! Runs the `pre-delete` hooks that the AppliedWork has stored, before a removal deletes anything. If it has none,
//! those of a deleted Addon can still run while the removal has left all workloads ([`late_hook_choice`]).

use std::ops::ControlFlow::{Break, Continue};
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use kube::ResourceExt;
use serde_json::Value;
use windlass_api::gitops::LASTING_HINT;
use windlass_api::registry::keys::SKIP_DELETE_HOOKS;
use windlass_api::work::AppliedWork;
use windlass_objects::deletion::Protection;
use windlass_objects::hooks::late::LateHookChoice;
use windlass_objects::hooks::record::HookRecord;
use windlass_objects::hooks::{HookEvent, State};
use windlass_objects::manifest::Manifest;
use windlass_objects::parent::Parent;
use windlass_objects::revision::Known;
use windlass_objects::sync::{ApplyTerms, Report};
use windlass_status::digest::Digest;

use crate::client::connection::MemberApiConnection;
use crate::client::works::AppliedWorkStore;
use crate::removal::forecast::{WorkloadRemovalForecast, forecast_workload_removal};
use crate::removal::late_hooks::late_hook_choice;
use crate::removal::remove_work::{PreRemovalResult, PreRemovalStep};
use crate::removal::remover::{Progress, Removal};
use crate::removal::wants::{SolePlacement, Wants};
use crate::rules::inventory::inventory_of;
use crate::sync::facts::SyncContext;
use crate::sync::hook_objects::{HookObjects, POLL};
use crate::sync::hook_runner::HookRunner;
use crate::sync::hooks::EventHooks;
use crate::sync::inspect::Inspector;
use crate::sync::item::{ItemAction, build_sync_items};
use crate::sync::order::Desired;
use crate::sync::resolve::resolve_kinds;
use crate::watch::watchers::Watchers;

pub(crate) struct DeleteHooks<'a> {
    pub connection: &'a MemberApiConnection,
    pub works: &'a AppliedWorkStore,
    pub watchers: &'a Watchers,
}

impl PreRemovalStep for DeleteHooks<'_> {
    fn prepare<'a>(
        &'a self,
        work: AppliedWork,
        removal: &'a Removal,
        wants: &'a dyn Wants,
    ) -> BoxFuture<'a, PreRemovalResult> {
        self.step(work, removal, wants).boxed()
    }
}

impl DeleteHooks<'_> {
    async fn step(
        &self,
        work: AppliedWork,
        removal: &Removal,
        wants: &dyn Wants,
    ) -> PreRemovalResult {
        let stored = HookRecord::of(&work);
        let (record, helpers) = match late_hook_choice(&work, &inventory_of(&work), removal) {
            Some(LateHookChoice::Rendered { hooks, helpers }) => {
                (record_with_hooks(stored, hooks), helpers.as_slice())
            }
            Some(LateHookChoice::Rendering) => {
                return Ok(Break(routine_wait(
                    "the hub to render the pre-delete hooks",
                )));
            }
            Some(LateHookChoice::Failed(why)) => {
                let why = format!("The hub can't render them: {why}");
                return Ok(Break(wait_for_hooks(&why, None, Progress::Blocked)));
            }
            // The record will show whether the hooks would run.
            Some(LateHookChoice::Skipped(_)) if stored.is_none() => {
                (record_with_hooks(None, &[]), [].as_slice())
            }
            Some(LateHookChoice::Skipped(_)) | None => match stored {
                Some(stored) => (stored, [].as_slice()),
                None => return Ok(Continue(work)),
            },
        };
        self.decide(work, record, helpers, removal, wants).await
    }

    /// Runs the hooks of a record if all workloads go.
    async fn decide(
        &self,
        mut work: AppliedWork,
        mut record: HookRecord,
        helpers: &[Value],
        removal: &Removal,
        wants: &dyn Wants,
    ) -> PreRemovalResult {
        let has_hooks = !record.on_delete.is_empty() && !removal.skips_delete_hooks;
        match (record.event, has_hooks) {
            (HookEvent::Delete, true) => return self.run(work, record, wants).await,
            (HookEvent::Delete, false) => return Ok(Continue(work)),
            _ => {}
        }
        match forecast_workload_removal(self.connection, &work, wants).await? {
            WorkloadRemovalForecast::Deleted if has_hooks => {
                match Box::pin(self.create_helpers(work, helpers, wants)).await? {
                    Continue(work) => self.run(work, record, wants).await,
                    waits @ Break(_) => Ok(waits),
                }
            }
            // The AppliedWork may stay while the removal waits. If the placement returns, its hooks must run again.
            WorkloadRemovalForecast::Deleted => {
                let mut record =
                    HookRecord::start_event(Some(record), String::new(), HookEvent::Delete);
                (record.phase, record.on_delete) = (None, Vec::new());
                self.works.put_hooks(&mut work, &record).await?;
                Ok(Continue(work))
            }
            WorkloadRemovalForecast::Held => Ok(Continue(work)),
            WorkloadRemovalForecast::Unknown if !has_hooks => Ok(Continue(work)),
            // The next step would no longer see the workloads that this one gives away.
            WorkloadRemovalForecast::Stays => {
                record.on_delete.clear();
                record.is_settled = true;
                self.works.put_hooks(&mut work, &record).await?;
                Ok(Continue(work))
            }
            WorkloadRemovalForecast::Unknown => Ok(Break(routine_wait(
                "the hub to decide whether the pre-delete hooks run",
            ))),
        }
    }

    const fn runner(&self) -> HookRunner<'_> {
        HookRunner {
            objects: HookObjects {
                connection: self.connection,
                works: self.works,
                watchers: self.watchers,
            },
        }
    }

    /// Creates those of the objects that are missing. They are not part of the record, because some are Secrets.
    async fn create_helpers(
        &self,
        work: AppliedWork,
        helpers: &[Value],
        wants: &dyn Wants,
    ) -> PreRemovalResult {
        if helpers.is_empty() {
            return Ok(Continue(work));
        }
        let desired = hooks_as_desired(&work, helpers, wants);
        let mut facts = hook_context(&desired, work);
        let mut items = build_sync_items(&desired, &desired.manifests);
        let inspector = Inspector {
            connection: self.connection,
            works: self.works,
            watchers: self.watchers,
            facts: &facts,
        };
        inspector.resolve_kinds(&mut items).await?;
        inspector.inspect(&mut items).await?;
        items.retain(|it| match &it.todo {
            ItemAction::Apply(basis) => basis.absent,
            _ => it.live.is_none(),
        });
        self.runner().apply(&mut items, &mut facts).await?;
        let failed = items.iter().find_map(|it| Some((it, it.problem.as_ref()?)));
        Ok(failed.map_or(Continue(facts.work), |(item, problem)| {
            let why = format!("They need {}: {}", item.id(), problem.message);
            Break(wait_for_hooks(&why, item.retry, Progress::Blocked))
        }))
    }

    async fn run(
        &self,
        work: AppliedWork,
        last: HookRecord,
        wants: &dyn Wants,
    ) -> PreRemovalResult {
        let (connection, watchers, runner) = (self.connection, self.watchers, self.runner());
        let desired = hooks_as_desired(&work, &last.on_delete, wants);
        let mut facts = hook_context(&desired, work);
        let mut items = build_sync_items(&desired, &desired.manifests);
        resolve_kinds(&connection.discovery, &watchers.memory, &mut items, &facts).await?;
        let mut hooks = if last.event == HookEvent::Delete {
            EventHooks::extract_from_items(&mut items, last, &mut facts)
        } else {
            let record =
                HookRecord::start_event(Some(last.clone()), String::new(), HookEvent::Delete);
            runner
                .begin_next_event(Some(last), record, &mut items, &mut facts)
                .await?
        };
        hooks.record.is_settled = true;
        let (name, kinds) = (
            &desired.work_name,
            Vec::from_iter(hooks.awaited_kinds(&facts)),
        );
        watchers.placed.claim(name, &Vec::from_iter(&kinds)).await;
        runner
            .run_pre_hooks(&mut hooks, &mut items, &mut facts)
            .await?;
        watchers
            .causes
            .record_workloads(name, Vec::from_iter(hooks.awaited_job()));
        let report = hooks.report(&facts, &watchers.causes.diagnoses(name));
        let Some(report) = report.filter(|it| it.state != State::Succeeded) else {
            return Ok(Continue(facts.work));
        };
        let retry = hooks.items.iter().filter_map(|it| it.retry).min();
        let retry = retry.or(hooks.earlier.map(|_| POLL));
        let progress = match report.state == State::Failed || report.finding.is_some() {
            true => Progress::Blocked,
            false => Progress::Routine,
        };
        Ok(Break(wait_for_hooks(&report.message, retry, progress)))
    }
}

fn routine_wait(what: &str) -> Report {
    Progress::Routine.report(vec![what.to_owned()], None)
}

fn wait_for_hooks(state: &str, retry: Option<Duration>, progress: Progress) -> Report {
    let for_what = vec![format!(
        "the pre-delete hooks. {}. To remove the objects without them, annotate the placement or its Addon with \
         {SKIP_DELETE_HOOKS}=true {LASTING_HINT}",
        state.trim_end_matches('.')
    )];
    progress.report(for_what, retry)
}

/// The record that the cluster would have if its version had come with these hooks, and no removal had begun.
fn record_with_hooks(stored: Option<HookRecord>, hooks: &[Value]) -> HookRecord {
    let mut record = match stored {
        Some(stored) if stored.event != HookEvent::Delete => stored,
        stored => HookRecord {
            phase: None,
            ..HookRecord::start_event(stored, String::new(), HookEvent::Upgrade)
        },
    };
    record.on_delete = hooks.to_vec();
    record
}

fn hooks_as_desired(work: &AppliedWork, hooks: &[Value], wants: &dyn Wants) -> Desired {
    let manifest = |object: &Value| Arc::new(Manifest::of_snapshot(object.clone()));
    Desired {
        parent: Parent {
            placement: wants.placement().clone(),
            rival: None,
        },
        work_name: work.name_any(),
        work_namespace: work.spec.work_namespace.clone(),
        digest: Digest::of_bytes(b"pre-delete"),
        known: Known::default(),
        health_rules: None,
        terms: ApplyTerms::default(),
        manifests: hooks.iter().map(manifest).collect(),
    }
}

/// A removal that runs hooks is not protected, and records no version.
fn hook_context(desired: &Desired, work: AppliedWork) -> SyncContext {
    let wants = SolePlacement::wants(&desired.parent.placement, Protection::Off);
    SyncContext::new(desired, None, work, wants)
}
