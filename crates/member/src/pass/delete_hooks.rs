//! Runs the `pre-delete` hooks that the AppliedWork has stored, before a removal deletes anything.

use std::ops::ControlFlow::{Break, Continue};
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use kube::ResourceExt;
use windlass_api::placement::ApplyStrategy;
use windlass_api::registry::keys::SKIP_DELETE_HOOKS;
use windlass_api::work::ExtendedAppliedWork;
use windlass_render::hooks::record::HookRecord;
use windlass_render::hooks::{Event, State};
use windlass_render::manifest::Manifest;
use windlass_render::parent::Parent;
use windlass_status::digest::Digest;

use crate::client::connection::Connection;
use crate::client::works::Works;
use crate::pass::facts::PassFacts;
use crate::pass::hook_objects::{HookObjects, POLL};
use crate::pass::hook_runner::HookRunner;
use crate::pass::hooks::Hooks;
use crate::pass::item::items;
use crate::pass::outcome::Desired;
use crate::pass::resolve::resolve;
use crate::removal::demand::Demand;
use crate::removal::outlook::{Outlook, outlook};
use crate::removal::remove_work::{Preparation, Prepared};
use crate::removal::remover::{Progress, Removal, RemovalStep};
use crate::watch::watchers::Watchers;

pub(crate) struct DeleteHooks<'a> {
    pub connection: &'a Connection,
    pub works: &'a Works,
    pub watchers: &'a Watchers,
}

impl Preparation for DeleteHooks<'_> {
    fn prepare<'a>(
        &'a self,
        work: ExtendedAppliedWork,
        demand: &'a dyn Demand,
    ) -> BoxFuture<'a, Prepared> {
        self.step(work, demand).boxed()
    }
}

impl DeleteHooks<'_> {
    async fn step(&self, mut work: ExtendedAppliedWork, demand: &dyn Demand) -> Prepared {
        let Some(mut record) = HookRecord::of(&work) else {
            return Ok(Continue(work));
        };
        let has_hooks = !record.on_delete.is_empty() && !demand.skips_delete_hooks();
        match (record.event, has_hooks) {
            (Event::Delete, true) => return self.run(work, record, demand).await,
            (Event::Delete, false) => return Ok(Continue(work)),
            _ => {}
        }
        match outlook(self.connection, &work, demand).await? {
            Outlook::Deleted if has_hooks => self.run(work, record, demand).await,
            // The AppliedWork may stay for retained data. If the placement returns, its hooks must run again.
            Outlook::Deleted => {
                let mut record = HookRecord::begin(Some(record), String::new(), Event::Delete);
                (record.phase, record.on_delete) = (None, Vec::new());
                self.works.put_hooks(&mut work, &record).await?;
                Ok(Continue(work))
            }
            Outlook::Held => Ok(Continue(work)),
            Outlook::Unknown if !has_hooks => Ok(Continue(work)),
            // The next step would no longer see the workloads that this one gives away.
            Outlook::Stays => {
                record.on_delete.clear();
                self.works.put_hooks(&mut work, &record).await?;
                Ok(Continue(work))
            }
            Outlook::Unknown => {
                let for_what =
                    vec!["the hub to decide whether the pre-delete hooks run".to_owned()];
                Ok(Break(
                    Removal::Waiting {
                        for_what,
                        retry: None,
                    }
                    .into(),
                ))
            }
        }
    }

    async fn run(
        &self,
        work: ExtendedAppliedWork,
        last: HookRecord,
        demand: &dyn Demand,
    ) -> Prepared {
        let Self {
            connection,
            works,
            watchers,
        } = *self;
        let runner = HookRunner {
            objects: HookObjects {
                connection,
                works,
                watchers,
            },
        };
        let desired = stored(&work, &last, demand);
        let mut facts = PassFacts::new(&desired, None, work);
        let mut items = items(&desired, &desired.manifests);
        resolve(&connection.discovery, &watchers.memory, &mut items, &facts).await?;
        let mut hooks = if last.event == Event::Delete {
            Hooks::take(&mut items, last, &mut facts)
        } else {
            let record = HookRecord::begin(Some(last.clone()), String::new(), Event::Delete);
            runner
                .follow_on(Some(last), record, &mut items, &mut facts)
                .await?
        };
        let (name, kinds) = (&desired.work_name, Vec::from_iter(hooks.kinds(&facts)));
        watchers.placed.claim(name, &Vec::from_iter(&kinds)).await;
        runner.before(&mut hooks, &mut items, &mut facts).await?;
        watchers.causes.note(name, Vec::from_iter(hooks.workload()));
        let report = hooks.report(&facts, &watchers.causes.diagnoses(name));
        let Some(report) = report.filter(|it| it.state != State::Succeeded) else {
            return Ok(Continue(facts.work));
        };
        let what = format!(
            "the pre-delete hooks. {}. To remove the objects without them, annotate the placement or its Addon with \
             {SKIP_DELETE_HOOKS}=true",
            report.message
        );
        let retry = hooks.items.iter().filter_map(|it| it.retry).min();
        Ok(Break(RemovalStep {
            removal: Removal::Waiting {
                for_what: vec![what],
                retry: retry.or(hooks.earlier.map(|_| POLL)),
            },
            progress: match report.state == State::Failed || report.finding.is_some() {
                true => Progress::Blocked,
                false => Progress::Routine,
            },
        }))
    }
}

/// The stored hooks as a desired state.
fn stored(work: &ExtendedAppliedWork, record: &HookRecord, demand: &dyn Demand) -> Desired {
    let manifest = |object: &serde_json::Value| Arc::new(Manifest::of_snapshot(object.clone()));
    Desired {
        parent: Parent {
            placement: demand.placement().clone(),
            rival: None,
        },
        work_name: work.name_any(),
        work_namespace: work.spec.work_namespace.clone(),
        digest: Digest::of_bytes(b"pre-delete"),
        strategy: ApplyStrategy::default(),
        mirror: false,
        ignored: Vec::new(),
        is_protected: false,
        manifests: record.on_delete.iter().map(manifest).collect(),
    }
}
