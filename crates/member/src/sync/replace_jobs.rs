//! Replaces Jobs whose Pod template has changed, because a cluster refuses to update it. The first matching row counts:
//!
//! | the Job on the cluster | what happens |
//! |---|---|
//! | isn't the placement's, or has this manifest already | the usual apply |
//! | can be updated | the usual apply, which doesn't run it again |
//! | must stay ([`windlass_objects::deletion`]) | the usual apply, which reports the refusal |
//! | has a successor that the cluster would reject | that is reported |
//! | has the template that its successor would get | the usual apply, which reports the refusal |
//! | has not finished | it waits |
//! | any other | it is deleted, and the next sync creates its successor |

use std::time::Duration;

use kube::core::{ApiResource, DynamicObject};
use serde_json::{Value, json};
use windlass_api::conditions::ManifestReason;
use windlass_cluster::{ApiError, Propagation};
use windlass_objects::deletion::{Hold, Verdict, is_job};
use windlass_objects::immutable::is_immutable;
use windlass_objects::manifest::Manifest;

use crate::client::applier::is_duplicate_key_error;
use crate::client::connection::MemberApiConnection;
use crate::client::survey::DeletionSurvey;
use crate::rules::marks::{dry_run_name, has_hash_of, prepared};
use crate::rules::subset::first_difference;
use crate::sync::facts::SyncContext;
use crate::sync::item::{ItemAction, SyncItem};
use crate::watch::memory::Memory;

/// The watch reports the end of a Job, so this retry is only a fallback.
const LOOK_AGAIN: Duration = Duration::from_secs(30);

/// Labels that the server adds to a Job's template. Their values must be those of the Job.
const GENERATED: [&str; 4] = [
    "job-name",
    "controller-uid",
    "batch.kubernetes.io/job-name",
    "batch.kubernetes.io/controller-uid",
];

/// What happens to a Job that must be applied.
enum JobAction {
    Apply,
    Wait,
    Deleted,
    /// The cluster would reject the replacement Job.
    Rejected(ApiError),
}

/// Replaces the Jobs of one sync.
pub(crate) struct JobReplacer<'a> {
    pub connection: &'a MemberApiConnection,
    pub memory: &'a Memory,
    pub facts: &'a SyncContext,
}

impl JobReplacer<'_> {
    /// Handles the Jobs that are about to be applied.
    ///
    /// # Errors
    /// The cluster no longer accepts the credentials.
    pub(super) async fn run(&self, items: &mut [SyncItem<'_>]) -> Result<(), ApiError> {
        let is_due =
            |item: &SyncItem<'_>| is_job(item.id()) && matches!(item.todo, ItemAction::Apply(_));
        for item in items.iter_mut().filter(|item| is_due(item)) {
            let (error, what) = match self.replace_job(item).await {
                Ok(JobAction::Apply) => continue,
                Ok(JobAction::Wait) => {
                    let why = "its Pod template has changed, and the hub will replace the Job once it has finished; \
                               to replace it now, delete it on the cluster";
                    let reason = ManifestReason::PreparingToProcess;
                    item.skip_with_problem(reason, why.to_owned(), Some(LOOK_AGAIN));
                    continue;
                }
                Ok(JobAction::Deleted) => {
                    item.mark_waiting(
                        "its Pod template has changed, so the hub replaces it".to_owned(),
                    );
                    continue;
                }
                Ok(JobAction::Rejected(error)) => (error, "the cluster would reject the new Job"),
                Err(error) => (error, "replacing the Job failed"),
            };
            let why = error
                .message()
                .replace(&dry_run_name(item.id()), &item.id().name);
            item.fail_write(self.memory, self.facts, error, format!("{what}: {why}"))?;
        }
        Ok(())
    }

    async fn replace_job(&self, item: &SyncItem<'_>) -> Result<JobAction, ApiError> {
        let (Some(kind), Some(live)) = (&item.kind, item.live.as_deref()) else {
            return Ok(JobAction::Apply);
        };
        if has_hash_of(live, item.manifest) || !self.facts.owns(item.id(), live) {
            return Ok(JobAction::Apply);
        }
        let (kind, manifest) = (&kind.resource, item.manifest_with_live_values(live));
        let Some(object) = prepared(&manifest, &self.facts.work) else {
            return Ok(JobAction::Apply);
        };
        let is_refused = match self
            .connection
            .writer
            .check_apply_dyn(kind, &object, true)
            .await
        {
            Err(error) if is_duplicate_key_error(&error) => template_differs(&manifest, live),
            Err(error @ ApiError::Rejected(_)) => is_immutable(error.message()),
            Err(error @ ApiError::Unauthorized(_)) => return Err(error),
            _ => false,
        };
        if !is_refused {
            return Ok(JobAction::Apply);
        }
        let taken = DeletionSurvey::new(self.connection)
            .volumes_deleted_with(item.id(), live)
            .await?;
        let permit = match item
            .deletion_for_recreate(live, self.facts)
            .verdict(self.facts, taken)
        {
            Verdict::Delete(permit) => Some(permit),
            Verdict::Hold(Hold::Dependents) => None,
            _ => return Ok(JobAction::Apply),
        };
        match self.dry_run_new_template(kind, item, object).await {
            Ok(new) if new == normalized_template(&live.data) => return Ok(JobAction::Apply),
            Ok(_) => {}
            Err(error @ ApiError::Rejected(_)) => return Ok(JobAction::Rejected(error)),
            Err(error) => return Err(error),
        }
        let Some(permit) = permit else {
            return Ok(JobAction::Wait);
        };
        self.connection
            .writer
            .delete(kind, &permit, Propagation::Background)
            .await?;
        self.facts.wants.deleted(&permit);
        Ok(JobAction::Deleted)
    }

    /// The template after the cluster's defaults and webhooks, from a dry run. A webhook that rewrites the image of new
    /// Jobs makes the cluster refuse every update, although the template is the same.
    async fn dry_run_new_template(
        &self,
        kind: &ApiResource,
        item: &SyncItem<'_>,
        mut probe: DynamicObject,
    ) -> Result<Value, ApiError> {
        probe.metadata.name = Some(dry_run_name(item.id()));
        if probe.data["spec"]["manualSelector"] != true {
            remove_generated_labels(probe.data.pointer_mut("/spec/template"));
        }
        match self
            .connection
            .writer
            .check_apply_dyn(kind, &probe, true)
            .await
        {
            Err(error) if is_duplicate_key_error(&error) => {
                self.connection
                    .writer
                    .check_create_dyn(kind, &probe)
                    .await?;
                Ok(normalized_template(&probe.data))
            }
            created => Ok(normalized_template(&created?.data)),
        }
    }
}

/// Compares the Pod templates on the client, for Jobs that the server can't apply or dry-run.
fn template_differs(manifest: &Manifest, live: &DynamicObject) -> bool {
    let mut only = manifest.clone();
    only.object = json!({"spec": {"template": manifest.object["spec"]["template"]}});
    first_difference(&only, live).is_some()
}

/// A Job's template, without what is specific to one Job.
fn normalized_template(job: &Value) -> Value {
    let mut template = job["spec"]["template"].clone();
    remove_generated_labels(Some(&mut template));
    template
}

fn remove_generated_labels(template: Option<&mut Value>) {
    let labels = template.and_then(|template| template.pointer_mut("/metadata/labels"));
    if let Some(labels) = labels.and_then(Value::as_object_mut) {
        labels.retain(|key, _| !GENERATED.contains(&key.as_str()));
    }
}
