//! Makes the Windlass agent stop managing an orphan. Otherwise it would restore each object that is deleted.

use std::time::Duration;

use k8s_openapi::api::core::v1::Secret;
use kube::{Client, ResourceExt};
use windlass_agent::copy_name;
use windlass_api::names::HUB_NAMESPACE;
use windlass_cluster::Writer;
use windlass_cluster::clock::{self, Instant};
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_frontend::member_clusters::unanswered;
use windlass_frontend::stdio::print_line;
use windlass_frontend::{Failure, suggest};

use super::FIELD_MANAGER;
use super::find::Orphan;
use crate::restore::works;

/// The time between two checks. An agent that is connected needs one at most.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Deletes the Works that the placement has left on the hub, and waits until the agent has deleted its copy of them.
/// This changes none of the placed objects.
pub(crate) async fn stop_managing_orphan(
    hub: &Writer,
    member: &Client,
    orphan: &Orphan,
    until: Instant,
) -> Result<(), Failure> {
    delete_works(hub, orphan).await?;
    let (member, copy) = (
        Writer::new(member.clone(), FIELD_MANAGER),
        copy_name(&orphan.name),
    );
    let (name, cluster) = (&orphan.name, &orphan.cluster);
    let mut checks = 0_u64;
    loop {
        let found = member.get::<Secret>(Some(HUB_NAMESPACE), &copy).await;
        if found
            .map_err(|error| unanswered(cluster, &error))?
            .is_none()
        {
            return Ok(());
        }
        if clock::monotonic() >= until {
            return Err(format!(
                "nothing was deleted on cluster {cluster}: its agent still manages {name}, and would restore the \
                 objects. The agent stops that once it reaches this hub; to see whether it does: kubectl describe \
                 membercluster {cluster}{}. If the agent no longer runs, delete Secret {HUB_NAMESPACE}/{copy} on the \
                 cluster. Then run this command again",
                suggest::flags()
            )
            .into());
        }
        checks += 1;
        if checks == 2 {
            print_line(&format!("waiting for the agent to stop managing {name}"));
        }
        clock::sleep(POLL_INTERVAL).await;
    }
}

async fn delete_works(hub: &Writer, orphan: &Orphan) -> Result<(), Failure> {
    let Some(placement) = &orphan.placement else {
        return Ok(());
    };
    let works = works::list_for_cluster(hub.client(), placement, &orphan.cluster).await?;
    if !works::have_desired_state(&works) {
        return Ok(());
    }
    // A finalizer belongs to KubeFleet's agent, which would also delete the objects that must stay.
    for work in works.iter().filter(|work| work.finalizers().is_empty()) {
        let deleted = hub.delete(work).await;
        deleted.context(&format!("deleting Work {} on the hub", work.name_any()))?;
    }
    Ok(())
}
