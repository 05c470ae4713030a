//! Reads and skips the metric checks of update runs.

use k8s_openapi::api::authentication::v1::SelfSubjectReview;
use kube::core::ApiResource;
use kube::{Api, Client, ResourceExt};
use serde_json::json;
use windlass_api::class::{PlacementClass, class_of};
use windlass_api::labels;
use windlass_api::scoped::{MetricCheck, Placement, Scope, UpdateRun};
use windlass_cluster::cache::once;
use windlass_cluster::retry::ConflictRetry;
use windlass_cluster::{ApiError, Writer};
use windlass_hub::caches::scoped::api_in;
use windlass_views::run::skip::Request;
use windlass_views::run::view;

use crate::kubernetes::ApiErrorContext;
use crate::{Failure, api_failure, objects};

/// The API and the label selector for the checks of all runs with this run's name.
pub fn of_run(client: &Client, run: &UpdateRun) -> (Api<MetricCheck>, String) {
    let api = api_in(client.clone(), &run.namespace().unwrap_or_default());
    (api, format!("{}={}", labels::TARGET_RUN, run.name_any()))
}

/// Lists the checks of all runs with this run's name. A hub without their kind has none.
///
/// # Errors
/// See [`ApiError`].
pub async fn list(client: &Client, run: &UpdateRun) -> Result<Vec<MetricCheck>, ApiError> {
    let (api, selector) = of_run(client, run);
    match once::list(&api, Some(&selector)).await {
        Ok(found) => {
            objects::warn_unreadable(&found.unreadable);
            Ok(found.objects)
        }
        Err(ApiError::NotFound(_)) => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// The class that a placement names. None if it doesn't exist, or the user can't read it, as most tenants can't.
pub async fn class(client: &Client, placement: &Placement) -> Option<PlacementClass> {
    let api = Api::all(client.clone());
    objects::get(&api, class_of(placement)?).await.ok()?
}

/// A check that a run continues without.
pub struct Skipped {
    /// Name of the check's stage.
    pub stage: String,
    /// The user who skipped the check.
    pub by: String,
    /// False if the check was already skipped.
    pub is_new: bool,
}

/// Skips a check in the name of the user.
pub async fn skip(
    hub: &Writer,
    run: &UpdateRun,
    request: &Request<'_>,
) -> Result<Skipped, Failure> {
    let kind = ApiResource::erase::<MetricCheck>(&Scope::of(run));
    let user = user_name(hub).await?;
    // Each measurement changes the object of a check.
    let mut retry = ConflictRetry::immediate();
    loop {
        let objects = list(hub.client(), run).await;
        let objects = objects.context("reading the metric checks")?;
        let view = view::with_checks(run, &objects);
        let (stage, check) = request.find(&view)?;
        let skipped = Skipped {
            stage: stage.to_owned(),
            by: check.skipped_by.clone().unwrap_or_else(|| user.clone()),
            is_new: check.skipped_by.is_none(),
        };
        if !skipped.is_new {
            return Ok(skipped);
        }
        let name = &check.metric_check;
        let object = objects.iter().find(|object| object.name_any() == *name);
        // The test keeps the patch from hitting a check that has just failed, or that another user has just skipped.
        let patch = serde_json::from_value(json!([
            { "op": "test", "path": "/metadata/resourceVersion", "value": object.and_then(ResourceExt::resource_version) },
            { "op": "add", "path": "/spec/skippedBy", "value": user },
        ]))?;
        let namespace = run.metadata.namespace.as_deref();
        match hub.json_patch_dyn(&kind, namespace, name, &patch).await {
            Ok(_) => return Ok(skipped),
            Err(ApiError::Conflict(_)) if retry.next_attempt().await => {}
            Err(ApiError::Conflict(_)) => break,
            Err(error) => return Err(api_failure("skipping the check", &error)),
        }
    }
    Err("the metric check keeps changing; try again".into())
}

/// The name by which the API server knows the user. The guard rails accept no other in a skipped check.
pub(crate) async fn user_name(hub: &Writer) -> Result<String, Failure> {
    const DOING: &str = "asking the API server for your user name";
    let review = hub.create(&SelfSubjectReview::default()).await;
    let review = review.context(DOING)?;
    let name = review.status.and_then(|status| status.user_info?.username);
    name.filter(|name| !name.is_empty())
        .ok_or_else(|| format!("{DOING} failed: it names no user; use other credentials").into())
}
