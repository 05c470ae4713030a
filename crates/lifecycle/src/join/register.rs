//! Registers a cluster on the hub. Delivery starts as soon as both the credentials and the MemberCluster exist, so the
//! labels and taints must be set by then.

use k8s_openapi::api::core::v1::{Namespace, Secret};
use kube::ResourceExt;
use windlass_api::member::{Identity, MemberCluster, MemberClusterSpec};
use windlass_api::registry::keys;
use windlass_api::{labels, names};
use windlass_cluster::{ApiError, Writer};
use windlass_frontend::kubernetes::{ApiErrorContext, update};
use windlass_frontend::{Failure, api_failure};
use windlass_hub::members::former::Former;
use windlass_hub::members::pull::account;
use windlass_member::credentials;

use super::JoinOptions;
use super::identity::JoinCandidate;
use super::marks::flags_to_restore;
use crate::fleet;

/// The labels and taints that a cluster gets back. A different cluster under the same name gets them only with
/// `--replace`, because labels determine which Secrets a cluster receives. Without its `uid`, a cluster counts as the
/// same if it had the same agent's account, as for a MemberCluster that a user creates.
pub(crate) async fn read_former_labels(
    hub: &Writer,
    options: &JoinOptions,
    known: Option<&MemberCluster>,
    uid: Option<&str>,
) -> Result<Option<Former>, Failure> {
    let name = &options.name;
    if known
        .is_some_and(|known| options.pull || known.annotations().contains_key(keys::CLUSTER_UID))
    {
        return Ok(None);
    }
    let former = Former::read(hub, name)
        .await
        .context("reading the cluster's earlier labels and taints")?;
    let is_another = |former: &Former| match uid {
        Some(uid) => former.cluster_uid.as_ref().is_some_and(|was| was != uid),
        None => former.identity != account::identity(name),
    };
    match former {
        Some(other) if !options.replace && is_another(&other) => {
            let had = if uid.is_some() { "had" } else { "may have had" };
            options.agent.printer()(&format!(
                "warning: another cluster {had} the name {name} before, and this one does not get its labels and \
                 taints; to set them, run this command again with: {}",
                flags_to_restore(&other)
            ));
            Ok(None)
        }
        former => Ok(former),
    }
}

/// Stores the credentials, and creates or updates the MemberCluster.
pub(crate) async fn register(
    hub: &Writer,
    options: &JoinOptions,
    candidate: &JoinCandidate,
    secret: &Secret,
    former: Option<&Former>,
) -> Result<(), Failure> {
    let edit = |cluster: &mut MemberCluster| {
        let before = cluster.clone();
        update::annotate(cluster, keys::DELIVERY, labels::DELIVERY_PUSH);
        candidate.record_identity(cluster);
        if let Some(former) = former {
            former.restore(cluster);
        }
        options.marks.apply(cluster);
        *cluster != before
    };
    if candidate.replaces.is_some() {
        // Store the credentials first, so that the new labels place nothing on the old cluster.
        store_credentials(hub, secret).await?;
    }
    let exists = fleet::edit_cluster(hub, &options.name, edit)
        .await?
        .is_some();
    if candidate.replaces.is_none() {
        store_credentials(hub, secret).await?;
    }
    if !exists {
        create_member_cluster(hub, options, edit).await?;
    }
    delete_former_labels(hub, options, former).await
}

/// Creates or updates the MemberCluster of a cluster with an agent. `prepare` sets what only the caller knows.
pub(crate) async fn register_agent(
    hub: &Writer,
    options: &JoinOptions,
    former: Option<&Former>,
    prepare: impl Fn(&mut MemberCluster),
) -> Result<(), Failure> {
    let edit = |cluster: &mut MemberCluster| {
        let before = cluster.clone();
        prepare(cluster);
        if let Some(former) = former {
            former.restore(cluster);
        }
        options.marks.apply(cluster);
        *cluster != before
    };
    if fleet::edit_cluster(hub, &options.name, &edit)
        .await?
        .is_none()
    {
        create_member_cluster(hub, options, &edit).await?;
    }
    delete_former_labels(hub, options, former).await
}

/// Creates the MemberCluster. If somebody else has just done that, edits theirs.
async fn create_member_cluster(
    hub: &Writer,
    options: &JoinOptions,
    edit: impl Fn(&mut MemberCluster) -> bool,
) -> Result<(), Failure> {
    let mut new = new_member_cluster(options);
    edit(&mut new);
    match hub.create(&new).await {
        Ok(_) => Ok(()),
        Err(ApiError::AlreadyExists(_)) => fleet::edit_cluster(hub, &options.name, edit)
            .await
            .map(drop),
        Err(error) => Err(api_failure("creating the MemberCluster", &error)),
    }
}

async fn delete_former_labels(
    hub: &Writer,
    options: &JoinOptions,
    former: Option<&Former>,
) -> Result<(), Failure> {
    if former.is_some() {
        let forgotten = Former::forget(hub, &options.name).await;
        forgotten.context("deleting the record of the labels")?;
    }
    Ok(())
}

async fn create_namespace(hub: &Writer) -> Result<(), Failure> {
    let mut namespace = Namespace::default();
    namespace.metadata.name = Some(names::HUB_NAMESPACE.to_owned());
    match hub.create(&namespace).await {
        Ok(_) | Err(ApiError::AlreadyExists(_)) => Ok(()),
        Err(error) => Err(api_failure("creating the namespace on the hub", &error)),
    }
}

pub(crate) async fn store_credentials(hub: &Writer, secret: &Secret) -> Result<(), Failure> {
    let mut created = hub.create(secret).await;
    // Only an administrator may create the namespace, and it usually exists.
    if matches!(created, Err(ApiError::NotFound(_))) {
        create_namespace(hub).await?;
        created = hub.create(secret).await;
    }
    let result = match created {
        Err(ApiError::AlreadyExists(_)) => update_credentials(hub, secret).await,
        other => other.map(drop),
    };
    result.context("storing the credentials on the hub")
}

/// Updates the credentials in an existing Secret, and keeps its other labels and annotations.
pub(super) async fn update_credentials(hub: &Writer, secret: &Secret) -> Result<(), ApiError> {
    let edit = |live: &mut Secret| {
        credentials::replace_credentials(live, secret);
        true
    };
    update::edit_with_retry(hub, Some(names::HUB_NAMESPACE), &secret.name_any(), edit)
        .await
        .map(drop)
}

fn new_member_cluster(options: &JoinOptions) -> MemberCluster {
    let identity = Identity {
        kind: "ServiceAccount".to_owned(),
        name: windlass_api::names::SERVICE_ACCOUNT.to_owned(),
        namespace: Some(names::HUB_NAMESPACE.to_owned()),
        api_group: None,
    };
    let spec = MemberClusterSpec {
        identity,
        heartbeat_period_seconds: options.heartbeat_period_seconds,
        ..Default::default()
    };
    let mut cluster = MemberCluster::new(&options.name, spec);
    // Set the label and the finalizer now, which saves the hub a write.
    cluster
        .labels_mut()
        .insert(labels::MEMBER_NAME.to_owned(), options.name.clone());
    windlass_api::finalizers::add(&mut cluster, labels::MEMBER_FINALIZER);
    cluster
}
