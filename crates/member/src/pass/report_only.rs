//! A pass for the strategy ReportDiff. It writes nothing: no object, no owner reference and no AppliedWork.

use std::sync::Arc;

use futures::FutureExt;
use windlass_api::conditions::ManifestReason;
use windlass_api::work::{AppliedWork, AppliedWorkSpec};
use windlass_cluster::ApiError;
use windlass_render::differences::DiffKind;
use windlass_render::manifest::{Manifest, Problem};

use crate::member::Member;
use crate::pass::item::{Facts, Item, items, outcome};
use crate::pass::outcome::{Desired, Outcome};
use crate::pass::resolve::defines;

const FAILED: ManifestReason = ManifestReason::FailedToReportDiff;

impl Member {
    /// The AppliedWork of a desired state, or an empty one that is not stored.
    pub(crate) async fn work_or_empty(&self, desired: &Desired) -> Result<AppliedWork, ApiError> {
        let name = &desired.work_name;
        let found = if self.has_work(name) {
            self.find_work(name).await?
        } else {
            None
        };
        Ok(found.unwrap_or_else(|| AppliedWork::new(name, AppliedWorkSpec::default())))
    }

    pub(crate) async fn report_diff(
        &self,
        desired: &Desired,
        facts: &Facts,
    ) -> Result<Outcome, ApiError> {
        self.watches.mirror(&desired.work_name, false);
        self.watches.claim(&desired.work_name, &[]).await;
        let mut items = items(desired);
        self.read_all(&mut items, facts).await?;
        for (item, answer) in self
            .compare_all(&mut items, facts, |item| item.live.is_some())
            .await?
        {
            if let Err(error) = answer {
                self.comparison_failed(item, facts, FAILED, &error);
            }
        }
        self.rule_out_outage(&mut items).await?;
        for item in &mut items {
            item.listed_as =
                (item.problem.is_none() && item.deleted_job.is_none()).then_some(DiffKind::Diff);
        }
        let again = self.follow(&items, facts).await;
        Ok(outcome(&items, again))
    }

    /// Reads the objects of all items. Afterwards, an item without a problem and without an object is missing.
    pub(crate) async fn read_all(
        &self,
        items: &mut [Item<'_>],
        facts: &Facts,
    ) -> Result<(), ApiError> {
        self.resolve(items, facts).await?;
        let known: Vec<_> = items
            .iter_mut()
            .filter(|item| item.kind.is_some())
            .collect();
        let requests = known.iter().map(|item| self.read(item, facts).boxed());
        let answers = self.all(requests.collect()).await;
        for (item, answer) in known.into_iter().zip(answers) {
            item.is_unmarked = answer.is_ok();
            match answer {
                Ok(Some(live)) => item.live = Some(Arc::new(live)),
                Ok(None) => item.deleted_job = self.deleted_job(item, facts),
                Err(error @ ApiError::Unauthorized(_)) => return Err(error),
                Err(error) => self.comparison_failed(item, facts, FAILED, &error),
            }
        }
        self.settle_unserved(items, facts);
        Ok(())
    }

    /// Decides about objects that wait for a CustomResourceDefinition of the placement, which nothing applies.
    fn settle_unserved(&self, items: &mut [Item<'_>], facts: &Facts) {
        let missing = items
            .iter()
            .filter(|item| item.problem.is_none() && item.live.is_none());
        let crds = missing.filter(|item| item.id().kind == "CustomResourceDefinition");
        let crds: Vec<&Manifest> = crds.map(|item| item.manifest).collect();
        for item in items {
            if item
                .problem
                .take_if(|problem| problem.reason == ManifestReason::PreparingToProcess)
                .is_none()
            {
                continue;
            }
            item.retry = None;
            // If the cluster has the definition, the object may exist in another version.
            if !crds.iter().any(|crd| defines(crd, item.id())) {
                let (kind, version) = (&item.id().kind, item.id().api_version());
                let message = format!(
                    "this cluster does not serve {kind} in {version}; update its CustomResourceDefinition there"
                );
                self.set_aside(
                    item,
                    facts,
                    Problem {
                        reason: FAILED,
                        message,
                    },
                );
            }
        }
    }
}
