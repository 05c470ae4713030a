//! The hub's part in finding the Services that a version cuts off ([`windlass_objects::services`]). It gives a new copy
//! the past of the others. KubeFleet's agent reports no Pods, so there the manifests decide, and the binding has the
//! record.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use windlass_api::scoped::Binding;
use windlass_api::{ObjectKey, names};
use windlass_cluster::ApiError;
use windlass_objects::availability::Availability;
use windlass_objects::manifest::Manifest;
use windlass_objects::report::ManifestOutcome;
use windlass_objects::services::{
    PodEvidence, Route, RouteRecord, RouteState, Topology, TopologyChange, is_service,
};
use windlass_plan::binding_status::proven::last_available_snapshot;
use windlass_plan::content::Content;
use windlass_plan::works::plan::DesiredWorks;
use windlass_plan::works::retain::inhabitant;

use super::{Delivery, PreparedDelivery};
use crate::caches::BY_WORKING_SNAPSHOT;
use crate::members::sidecars::cut_off_sidecar_ports;
use crate::pull::deliver::is_report_diff;

/// How often to look whether a cluster that doesn't find a sidecar's port has been upgraded.
const UPGRADE_POLL: Duration = Duration::from_secs(30);

pub(super) struct CheckedServices<'a> {
    /// The binding with its current record.
    pub binding: Cow<'a, Binding>,
    pub cut_off: Vec<ManifestOutcome>,
    /// When to check again, although no event reports a change.
    pub retry: Option<Duration>,
}

impl Delivery {
    /// The routes that a new copy would have had with the earlier version of another cluster, and may lack with this
    /// one. Without them, a copy that nothing leads to could replace one that serves.
    pub(super) async fn inherited_routes(
        &self,
        binding: &Binding,
        content: &Content,
        manifests: &[Arc<Manifest>],
    ) -> Result<Vec<Route>, ApiError> {
        if content.index == 0 || last_available_snapshot(binding).is_some() {
            return Ok(Vec::new());
        }
        let after = &Topology::of(manifests);
        let master = (!after.is_connected()).then(|| self.earlier_snapshot_in_use(content));
        let Some(master) = master.flatten() else {
            return Ok(Vec::new());
        };
        let earlier = self.contents.get(&master).await?;
        // With this cluster's overrides, because they may differ from the other's on purpose.
        let earlier = earlier.and_then(|it| self.apply_overrides(binding, &it).manifests.ok());
        let before = &Topology::of(earlier.as_deref().unwrap_or_default());
        Ok(TopologyChange { before, after }.broken_routes())
    }

    /// The newest snapshot before `content` that is the last working one of some cluster.
    fn earlier_snapshot_in_use(&self, content: &Content) -> Option<ObjectKey> {
        let (bindings, placement) = (&self.world.bindings, &content.placement);
        let groups = self.world.groups_of(placement);
        groups
            .iter()
            .filter(|(index, _)| **index < content.index)
            .filter_map(|(_, it)| Some(ObjectKey::namespaced(&placement.namespace, it.name()?)))
            .filter(|it| bindings.count_by_parent(BY_WORKING_SNAPSHOT, it) > 0)
            .last()
    }

    /// Call it before the Works are written: only they show what the cluster has had.
    pub(super) async fn check_services<'a>(
        &self,
        sending: &PreparedDelivery<'a>,
        desired: &DesiredWorks,
    ) -> Result<CheckedServices<'a>, ApiError> {
        let (binding, manifests) = (&**sending.binding, &sending.manifests);
        let mut checked = CheckedServices {
            binding: Cow::Borrowed(binding),
            cut_off: Vec::new(),
            retry: None,
        };
        let (key, stored) = (ObjectKey::of(binding), RouteRecord::of(&binding.metadata));
        let known = self.pull.topologies.remove(&key).map(|(_, digest)| digest);
        let has_services = manifests.iter().any(|it| is_service(&it.id));
        if is_report_diff(desired) || !has_services && stored.routes.is_empty() {
            return Ok(checked);
        }
        let (cluster, after) = (&binding.spec.target_cluster, &Topology::of(manifests));
        let known_cluster = self.world.cluster(cluster);
        for port in known_cluster
            .iter()
            .flat_map(|it| cut_off_sidecar_ports(it, after))
        {
            let service = manifests.iter().find(|it| it.id == port.service);
            checked
                .cut_off
                .extend(service.map(|it| failed(it, &port.why)));
            checked.retry = Some(UPGRADE_POLL);
        }
        let (mut record, digest) = (stored.clone(), after.digest());
        let is_written = known == Some(digest) || self.pull.plan(cluster, desired).is_written();
        if is_written {
            self.pull.topologies.insert(key, digest);
        } else {
            let works = self.world.pull.works_of(cluster, &desired.placement);
            let placed = self.pull.manifests_in(&works).await?;
            let before = &Topology::of(&placed);
            record.add_endangered(TopologyChange { before, after }, &Topology::default());
            record.inherit(&sending.inherited_routes, |id| {
                placed.iter().all(|it| it.id != *id)
            });
        }
        let others = self.neighbours(sending, &record, after).await?;
        let others = Topology::of(&others);
        record.routes.retain(|route| {
            let state = route.judge(after, PodEvidence::Templates(&others));
            if let RouteState::CutOff(why) | RouteState::Waiting(why) = &state
                && checked.cut_off.iter().all(|it| it.id != route.service)
            {
                let service = manifests.iter().find(|it| it.id == route.service);
                checked.cut_off.extend(service.map(|it| failed(it, why)));
            }
            state != RouteState::Resolved || !is_written
        });
        if record != stored {
            let mut changed = binding.clone();
            record.write_to(&mut changed.metadata);
            let live = self.writer.replace(&changed).await?;
            self.world.bindings.observe(live.clone());
            checked.binding = Cow::Owned(live);
        }
        Ok(checked)
    }

    /// What other placements have in the namespaces of the routes that miss the app's own workloads.
    async fn neighbours(
        &self,
        sending: &PreparedDelivery<'_>,
        record: &RouteRecord,
        app: &Topology<'_>,
    ) -> Result<Vec<Arc<Manifest>>, ApiError> {
        let queries = Vec::from_iter(record.routes.iter().flat_map(|it| it.pod_queries(app)));
        if queries.is_empty() {
            return Ok(Vec::new());
        }
        let namespace = names::member_namespace(&sending.binding.spec.target_cluster);
        let mut works = self.world.pull.works.in_namespace(&namespace);
        works.retain(|work| {
            let (work, placement) = (std::slice::from_ref(work), &sending.content.placement);
            queries
                .iter()
                .any(|it| inhabitant(work, placement, &it.namespace).is_some())
        });
        self.pull.manifests_in(&works).await
    }
}

fn failed(service: &Manifest, why: &str) -> ManifestOutcome {
    ManifestOutcome {
        id: service.id.clone(),
        envelope: service.envelope.clone(),
        problem: None,
        available: Some(Availability::Failed(why.to_owned())),
        generation: 0,
        live: None,
    }
}
