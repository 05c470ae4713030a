//! A member that is the hub's own cluster. The objects that the hub would place there are its sources, so it neither
//! delivers nor removes anything, and deletes such a member's Works without their objects.
//!
//! | evidence | who finds it |
//! |---|---|
//! | the annotation `windlass.dev/cluster-uid` has the hub's UID | this module |
//! | the hub's credentials lead to a cluster with the hub's UID | the engine, before any write ([`windlass_member::claim`]) |
//! | the Windlass agent reports the hub's UID | the agent, before any write; this module then sets the annotation |
//! | the AppliedWork for one of the member's Works is on the hub | this module, which then sets the annotation |

use std::collections::BTreeSet;
use std::sync::Arc;

use kube::{Api, ResourceExt};
use windlass_api::member::MemberCluster;
use windlass_api::names;
use windlass_api::pull::InternalMemberCluster;
use windlass_api::registry::keys;
use windlass_api::registry::keys::HUB_UID;
use windlass_api::work::AppliedWork;
use windlass_cluster::ApiError;
use windlass_cluster::cache::once::{self, Found};
use windlass_member::claim::Elsewhere;

use super::Members;
use super::migrate::has_report;
use crate::pull::abandon::abandon;

impl Members {
    /// Why nothing is delivered to or removed from a member, if it is the hub's own cluster. This costs one list per
    /// process, and one request for each member whose KubeFleet agent applies its first Work after that.
    pub(crate) async fn detect_hub_cluster(
        &self,
        name: &str,
    ) -> Result<Option<Elsewhere>, ApiError> {
        let Some(cluster) = self.world.cluster(name) else {
            return Ok(None);
        };
        let is_own =
            self.is_marked_as_hub_cluster(&cluster) || self.has_agent_on_hub(&cluster).await?;
        Ok(is_own.then(|| Elsewhere::the_hub(name)))
    }

    pub(super) fn is_marked_as_hub_cluster(&self, cluster: &MemberCluster) -> bool {
        let recorded = cluster.annotations().get(keys::CLUSTER_UID);
        self.identity
            .get()
            .is_some_and(|(uid, _)| recorded == Some(uid))
    }

    /// Tells the agent which cluster it must run on, and which one is the hub's. Returns whether that has changed.
    pub(super) fn set_cluster_uids(
        &self,
        cluster: &MemberCluster,
        instructions: &mut InternalMemberCluster,
    ) -> bool {
        let member = cluster.annotations().get(keys::CLUSTER_UID);
        let hub = self.identity.get().map(|(uid, _)| uid);
        let (annotations, mut has_changed) = (instructions.annotations_mut(), false);
        for (key, uid) in [(keys::CLUSTER_UID, member), (HUB_UID, hub)] {
            let old = match uid {
                Some(uid) => annotations.insert(key.to_owned(), uid.clone()),
                None => annotations.remove(key),
            };
            has_changed |= old.as_ref() != uid;
        }
        has_changed
    }

    /// The UID of the cluster on which the Windlass agent runs.
    pub(super) fn reported_uid(&self, name: &str) -> Option<String> {
        let agent = self.world.pull.agent(name)?;
        let properties = agent.status.as_ref()?.properties.as_ref()?;
        Some(properties.get(keys::CLUSTER_UID)?.value.clone())
    }

    /// Whether the member's agent applies its Works to the hub's cluster. KubeFleet's agent does not report where it
    /// runs, so this is known only after it has applied a Work.
    async fn has_agent_on_hub(&self, cluster: &MemberCluster) -> Result<bool, ApiError> {
        let name = cluster.name_any();
        if let Some(reported) = self.reported_uid(&name) {
            // With the annotation, an agent on any other cluster applies nothing, and its last report is outdated.
            let is_open = !cluster.annotations().contains_key(keys::CLUSTER_UID);
            return Ok(is_open && self.identity.get().is_some_and(|(uid, _)| *uid == reported));
        }
        if let Some(known) = self.cached_agent_on_hub(cluster) {
            return Ok(known);
        }
        let Some(work) = self.reported_work_name(&name) else {
            return Ok(false);
        };
        self.agents_located
            .get_or_try_init(|| self.locate_agents())
            .await?;
        if let Some(known) = self.cached_agent_on_hub(cluster) {
            return Ok(known);
        }
        let namespace = names::member_namespace(&name);
        let applied = self.writer.get::<AppliedWork>(None, &work).await?;
        let is_here = applied.is_some_and(|applied| applied.spec.work_namespace == namespace);
        self.record_agent_on_hub(cluster, is_here);
        Ok(is_here)
    }

    /// Answers [`Self::has_agent_on_hub`] for all agents that have applied a Work, with one list.
    async fn locate_agents(&self) -> Result<(), ApiError> {
        // The list proves nothing about an agent that applies its first Work after the list request was sent.
        let clusters = self.world.clusters.list().into_iter();
        let applied =
            clusters.filter_map(|it| Some((self.reported_work_name(&it.name_any())?, it)));
        let applied = Vec::from_iter(applied);
        let api = Api::<AppliedWork>::all(self.writer.client().clone());
        let here = match once::list(&api, None).await.and_then(Found::complete) {
            Ok(here) => here,
            Err(ApiError::NotFound(_)) => Vec::new(),
            Err(error) => return Err(error),
        };
        let here = here
            .iter()
            .map(|it| (it.name_any(), it.spec.work_namespace.clone()));
        let here = BTreeSet::from_iter(here);
        for (work, cluster) in applied {
            let namespace = names::member_namespace(&cluster.name_any());
            self.record_agent_on_hub(&cluster, here.contains(&(work, namespace)));
        }
        Ok(())
    }

    /// The name of a Work that a cluster's agent has reported on.
    fn reported_work_name(&self, cluster: &str) -> Option<String> {
        let works = &self.world.pull.works;
        let works = works.in_namespace(&names::member_namespace(cluster));
        let reported = works.iter().filter(|work| has_report(work));
        reported.map(|work| work.name_any()).min()
    }

    fn cached_agent_on_hub(&self, cluster: &MemberCluster) -> Option<bool> {
        let known = self.agent_places.get(&cluster.name_any())?;
        (known.0 == cluster.metadata.uid).then_some(known.1)
    }

    fn record_agent_on_hub(&self, cluster: &MemberCluster, is_here: bool) {
        let place = (cluster.uid(), is_here);
        self.agent_places.insert(cluster.name_any(), place);
        if is_here {
            self.world.queues.clusters.add(cluster.name_any());
        }
    }

    /// Stops the agent of the hub's own cluster from writing to the sources. Returns the updated cluster.
    pub(super) async fn protect_sources(
        &self,
        mut cluster: Arc<MemberCluster>,
    ) -> Result<Arc<MemberCluster>, ApiError> {
        let name = cluster.name_any();
        let Some((uid, _)) = self.identity.get() else {
            return Ok(cluster);
        };
        if !self.writer.gate().is_open() || self.detect_hub_cluster(&name).await?.is_none() {
            return Ok(cluster);
        }
        // Set the annotation before deleting the Works, because they are the only other evidence.
        if !self.is_marked_as_hub_cluster(&cluster) {
            let mut changed = (*cluster).clone();
            let key = keys::CLUSTER_UID.to_owned();
            changed.annotations_mut().insert(key, uid.clone());
            cluster = Arc::new(self.put_cluster(&changed).await?);
        }
        // From now on the annotation alone decides, so that `--replace` can change it.
        self.agent_places.remove(&name);
        let pull = &self.world.pull;
        for work in pull.works.in_namespace(&names::member_namespace(&name)) {
            abandon(&self.writer, pull, &work).await?;
        }
        Ok(cluster)
    }
}
