//! Tells a cluster from the one that had its name before ([`windlass_plan::replaced`]).

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use kube::ResourceExt;
use windlass_api::member::MemberCluster;
use windlass_api::registry::keys;
use windlass_cluster::{ApiError, clock};
use windlass_plan::replaced::{cluster_since, mark_replaced};

use super::Members;
use crate::caches::works;
use crate::heartbeat::heartbeat;

/// A replaced agent can write for this long, because an API server caches an accepted token for 10 s.
const REVOCATION: SignedDuration = SignedDuration::from_secs(15);

/// The cluster that this process has last found behind a name.
pub(super) struct SeenIdentity {
    uid: String,
    cluster_since: Option<String>,
}

impl Members {
    /// Marks a replacement that no command has marked, such as an edit of the credentials. `uid` is that of the cluster
    /// that has the name now. Returns the updated cluster.
    pub(super) async fn track_identity(
        &self,
        mut cluster: Arc<MemberCluster>,
        uid: Option<String>,
    ) -> Result<Arc<MemberCluster>, ApiError> {
        let (name, Some(uid)) = (cluster.name_any(), uid) else {
            return Ok(cluster);
        };
        let is_unmarked = match self.identities.get(&name) {
            Some(seen) => seen.uid != uid && seen.cluster_since.as_ref() == cluster_since(&cluster),
            None => {
                let joined = cluster.annotations().get(keys::CLUSTER_UID);
                joined.is_some_and(|it| *it != uid) && cluster_since(&cluster).is_none()
            }
        };
        if is_unmarked {
            tracing::info!(
                "another cluster has this name now; the earlier reports no longer count"
            );
            mark_replaced(Arc::make_mut(&mut cluster), clock::precise_now());
            cluster = Arc::new(self.put_cluster(&cluster).await?);
        }
        let cluster_since = cluster_since(&cluster).cloned();
        self.identities
            .insert(name, SeenIdentity { uid, cluster_since });
        Ok(cluster)
    }

    /// Whether the last heartbeat may be from the cluster that had the name before.
    pub(crate) fn awaits_new_agent(&self, name: &str) -> bool {
        let Some(cluster) = self.world.cluster(name) else {
            return false;
        };
        let Some(since) = cluster_since(&cluster).and_then(|it| it.parse::<Timestamp>().ok())
        else {
            return false;
        };
        let recorded = cluster.annotations().get(keys::CLUSTER_UID);
        if recorded.is_some() && recorded == self.reported_uid(name).as_ref() {
            return false;
        }
        let pull = &self.world.pull;
        let seen = pull.last_heartbeat(name).at().map(|it| it.time);
        let reported = pull.agent(name).and_then(|it| works::heartbeat(&it));
        heartbeat(seen, reported.map(|it| it.0), clock::now())
            .is_some_and(|at| at.duration_since(since) < REVOCATION)
    }
}
