//! What users have written to the hub. It differs from their wish after a restore, and while they apply several objects.

use serde_json::Value;
use windlass_simulator::text;

use super::deletions::model::Flags;
use super::history::Cluster;
use super::versions::{Content, Tuned};
use super::view::{self, items, name_of};
use crate::fleet::{Fleet, HUB};
use crate::sharing::objects::Kind;
use crate::wish::{Version, Wish};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Authored {
    pub content: Content,
    tunings: Vec<Tuned>,
    /// None if the placement is missing, or is being deleted.
    pub policy: Option<Policy>,
    pub rebalance: Option<Rebalance>,
}

/// Users have asked to move a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rebalance {
    pub from: Cluster,
    pub to: Cluster,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Policy {
    /// The clusters that it allows, best first.
    pub eligible: Vec<Cluster>,
    /// The N of PickN.
    pub picks: Option<usize>,
    pub is_fixed: bool,
}

impl Policy {
    fn of(fleet: &Fleet, policy: &Value) -> Self {
        let required = "/affinity/clusterAffinity/requiredDuringSchedulingIgnoredDuringExecution\
            /clusterSelectorTerms/0/labelSelector/matchExpressions/0/values";
        let names = policy.pointer(required).unwrap_or(&policy["clusterNames"]);
        let eligible = items(names).filter_map(|it| fleet.member(it.as_str()?));
        let picks = policy["numberOfClusters"].as_u64();
        Self {
            eligible: eligible.collect(),
            picks: picks.map(|it| usize::try_from(it).unwrap()),
            is_fixed: policy["placementType"] == "PickFixed",
        }
    }

    /// The clusters that it would choose if all were healthy, and none had a taint.
    pub(super) fn best(&self) -> &[Cluster] {
        let count = self.picks.unwrap_or(usize::MAX).min(self.eligible.len());
        &self.eligible[..count]
    }

    pub(super) const fn picks_all(&self) -> bool {
        self.picks.is_none() && !self.is_fixed
    }
}

impl Authored {
    /// Leaves out what the hub's flags exclude.
    pub(super) fn read(fleet: &Fleet, app: &str, flags: Flags) -> Self {
        let hub = fleet.server(HUB);
        let resources = [
            "deployments.apps",
            "configmaps",
            "secrets",
            "persistentvolumeclaims",
            "resourceenvelopes.placement.kubernetes-fleet.io",
        ];
        let mut objects = resources.map(|it| hub.objects(it)).concat();
        objects.retain(|it| it["metadata"]["namespace"] == app && !view::is_deleted(it));
        objects.retain(|it| it["kind"] != "Secret" || !flags.excludes(Kind::Secret));
        let envelopes = hub.objects("clusterresourceenvelopes.placement.kubernetes-fleet.io");
        objects.extend(
            envelopes
                .into_iter()
                .filter(|it| name_of(it).starts_with(app)),
        );
        let mut overrides = view::of_both_scopes(hub, "resourceoverrides");
        overrides.retain(|it| name_of(it).starts_with(app) && !view::is_deleted(it));
        let placement = view::placement(hub, app).filter(|it| !view::is_deleted(it));
        let request = placement.as_ref().and_then(|it| {
            let request = it["metadata"]["annotations"]["windlass.dev/rebalance"].as_str()?;
            request.parse::<Value>().ok()
        });
        Self {
            content: Content::of(objects.iter().map(|it| &**it)),
            tunings: overrides.iter().map(|it| Tuned::of(&it["spec"])).collect(),
            policy: placement.map(|it| Policy::of(fleet, &it["spec"]["policy"])),
            rebalance: request.and_then(|it| {
                let end = |name| fleet.member(text(&it["moves"][0], name));
                Some(Rebalance {
                    from: end("/from")?,
                    to: end("/to")?,
                })
            }),
        }
    }

    /// The latest version, as a cluster would get it. None without a workload.
    pub(super) fn version(&self, wish: &Wish, cluster: &str) -> Option<Version> {
        let is_canary = wish.members[cluster].stage == 0;
        Some(Version {
            image: self.content.workload?,
            tuning: Tuned::highest(self.tunings.iter().copied(), is_canary),
        })
    }
}
