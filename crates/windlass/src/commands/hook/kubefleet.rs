//! Stops KubeFleet's hub, and starts it again.

mod flags;

use k8s_openapi::api::admissionregistration::v1::{
    MutatingWebhookConfiguration, ValidatingWebhookConfiguration,
};
use k8s_openapi::api::apps;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use kube::api::ApiResource;
use kube::core::Selector;
use kube::{Api, ResourceExt};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use windlass_api::names::HUB_NAMESPACE;
use windlass_api::registry::keys;
use windlass_cluster::{Propagation, Writer};
use windlass_frontend::kubernetes::{ApiErrorContext, update};
use windlass_frontend::stdio::print_line;
use windlass_frontend::{Failure, objects};
use windlass_hub::run::KUBEFLEET_LEASE;

use super::{HUB, poll, wait_for_end_of_pods};

/// Spec and status stay JSON, so an edit keeps the fields that this version does not know.
#[derive(Clone, Debug, Deserialize, Serialize, kube_derive::Resource)]
#[resource(inherit = apps::v1::Deployment)]
struct Deployment {
    metadata: ObjectMeta,
    spec: Map<String, Value>,
    #[serde(default, skip_serializing)]
    status: Value,
}

async fn read_deployment(hub: &Writer, name: &str) -> Result<Option<Deployment>, Failure> {
    let found = hub.get(Some(HUB_NAMESPACE), name).await;
    found.context(&format!("reading Deployment {name}"))
}

/// Stops KubeFleet's hub. `flags` are the flags of the Windlass hub that takes over.
pub(crate) async fn stop(hub: &Writer, name: &str, flags: &[String]) -> Result<(), Failure> {
    crate::serve::hub::validate_flags(flags)
        .map_err(|why| format!("Windlass's hub would not start: {why}. Nothing was changed"))?;
    let spec = read_deployment(hub, name)
        .await?
        .map(|deployment| Value::Object(deployment.spec));
    // Upgrades after the takeover may change flags, and the user may have deleted KubeFleet.
    if spec.as_ref().is_none_or(|spec| spec["replicas"] == 0)
        && read_deployment(hub, HUB).await?.is_some()
    {
        return Ok(());
    }
    let spec = spec.ok_or_else(|| {
        format!("there is no Deployment {HUB_NAMESPACE}/{name}; set kubefleet.deployment in the chart, or --deployment")
    })?;
    let containers = spec["template"]["spec"]["containers"].as_array();
    let mut theirs = Vec::new();
    for container in containers.into_iter().flatten() {
        for field in ["command", "args"] {
            theirs
                .extend(Option::<Vec<String>>::deserialize(&container[field])?.unwrap_or_default());
        }
    }
    let selector = Selector::try_from(LabelSelector::deserialize(&spec["selector"])?)?;
    flags::check_same_selection(&theirs, flags)?;
    edit_deployment(hub, name, |deployment| {
        let before = deployment.spec.insert("replicas".to_owned(), 0.into());
        let replicas = before.and_then(|number| number.as_i64()).unwrap_or(1);
        // After an interrupted attempt, the annotation already has the original replica count.
        if replicas > 0
            || !deployment
                .annotations()
                .contains_key(keys::REPLICAS_BEFORE_TAKEOVER)
        {
            update::annotate(
                deployment,
                keys::REPLICAS_BEFORE_TAKEOVER,
                &replicas.max(1).to_string(),
            );
        }
    })
    .await?;
    // A webhook without its server rejects requests, which may include the deletion of these Pods. A hub that is
    // just starting creates its webhooks again, so delete them before and after.
    delete_webhooks(hub).await?;
    wait_for_end_of_pods(hub, &selector.to_string()).await?;
    delete_webhooks(hub).await?;
    delete_lease(hub).await;
    print_line(&format!(
        "stopped Deployment {name}, and deleted its webhooks"
    ));
    Ok(())
}

/// Deletes KubeFleet's Lease, so that the new hub need not wait for it to expire. A failure only costs time.
async fn delete_lease(hub: &Writer) {
    let kind = ApiResource::erase::<Lease>(&());
    let deleted = hub.delete_dyn(
        &kind,
        Some(HUB_NAMESPACE),
        KUBEFLEET_LEASE,
        None,
        Propagation::Background,
    );
    if let Err(error) = deleted.await {
        print_line(&format!(
            "the hub will wait until KubeFleet's Lease expires, because it can't be deleted: {error}"
        ));
    }
}

/// The name of the Deployment that [`stop`] has stopped.
pub(crate) async fn stopped_deployment_name(hub: &Writer) -> Result<Option<String>, Failure> {
    let api: Api<Deployment> = Api::namespaced(hub.client().clone(), HUB_NAMESPACE);
    let all = objects::list_metadata(&api)
        .await
        .context("listing Deployments")?;
    Ok(all
        .iter()
        .find(|found| {
            found
                .annotations()
                .contains_key(keys::REPLICAS_BEFORE_TAKEOVER)
        })
        .map(ResourceExt::name_any))
}

/// Starts KubeFleet's hub again, which recreates its webhooks. The annotation stays, so that the hook can be repeated.
pub(crate) async fn start(hub: &Writer, name: &str) -> Result<(), Failure> {
    edit_deployment(hub, name, |deployment| {
        let before = deployment
            .annotations()
            .get(keys::REPLICAS_BEFORE_TAKEOVER)
            .and_then(|number| number.parse::<i32>().ok());
        deployment
            .spec
            .insert("replicas".to_owned(), before.unwrap_or(1).into());
    })
    .await?;
    let ready = poll(async || {
        Ok(read_deployment(hub, name)
            .await?
            .and_then(|found| found.status["readyReplicas"].as_i64())
            .filter(|count| *count > 0))
    });
    ready.await?.ok_or_else(|| {
        format!(
            "KubeFleet's hub is not ready; run kubectl -n {HUB_NAMESPACE} describe deploy {name}"
        )
    })?;
    print_line(&format!("started Deployment {name}"));
    Ok(())
}

async fn edit_deployment(
    hub: &Writer,
    name: &str,
    change: impl Fn(&mut Deployment),
) -> Result<(), Failure> {
    let changed = update::edit_with_retry(hub, Some(HUB_NAMESPACE), name, |deployment| {
        change(deployment);
        true
    })
    .await;
    changed
        .map(drop)
        .context(&format!("scaling Deployment {name}"))
}

async fn delete_webhooks(hub: &Writer) -> Result<(), Failure> {
    let validating = ApiResource::erase::<ValidatingWebhookConfiguration>(&());
    let mutating = ApiResource::erase::<MutatingWebhookConfiguration>(&());
    for (kind, purpose) in [
        (&validating, "validating"),
        (&validating, "guard-rail"),
        (&mutating, "mutating"),
    ] {
        let name = format!("fleet-{purpose}-webhook-configuration");
        let deleted = hub.delete_dyn(kind, None, &name, None, Propagation::Background);
        deleted.await.context(&format!("deleting {name}"))?;
    }
    Ok(())
}
