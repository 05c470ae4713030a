//! What the rules can see: of the fleet, and of one app.

use std::collections::BTreeMap;
use std::ops::Deref;

use windlass_cluster::clock::{self, Instant};

use super::Sight;
use super::authored::Authored;
use super::brake::Brake;
use super::deletions::model::Flags;
use super::health::Health;
use super::history::Cluster;
use super::outages::Outages;
use super::view::{Bound, Copies};
use crate::fleet::{Fleet, HUB};
use crate::script::Failure;
use crate::wish::Wish;

/// One look at the fleet.
pub(super) struct Look<'a> {
    pub fleet: &'a Fleet,
    pub health: &'a Health,
    pub brake: &'a Brake,
    pub hub: HubSetUp,
    pub sight: Sight,
    /// When the hub or the agent sent the write that led here.
    pub sent: Instant,
    /// The last moment up to then when the hub certainly had a current view of its own objects.
    pub clear: Instant,
}

/// What administrators have done with the hub.
#[derive(Clone, Copy, Default)]
pub(super) struct HubSetUp {
    /// When it was last restored from etcd, and from objects.
    pub restored: Option<Instant>,
    pub rebuilt: Option<Instant>,
    /// When users had put all objects back into the rebuilt hub.
    pub refilled: Option<jiff::Timestamp>,
    /// When the etcd backup that was last restored was taken.
    pub restored_from: Option<Instant>,
    pub flags: Flags,
}

impl HubSetUp {
    pub(super) fn excludes_jobs(self) -> bool {
        self.flags == Flags::AllowFewKinds
    }
}

/// What the rules see of an app during a look.
pub(super) struct Scene<'a> {
    pub look: &'a Look<'a>,
    pub wish: &'a Wish,
    pub authored: &'a Authored,
    pub bindings: &'a [Bound],
    pub copies: &'a Copies,
    pub ready: &'a BTreeMap<Cluster, Instant>,
}

impl<'a> Deref for Scene<'a> {
    type Target = Look<'a>;

    fn deref(&self) -> &Self::Target {
        self.look
    }
}

impl Scene<'_> {
    pub(super) fn binding(&self, cluster: &str) -> Option<&Bound> {
        self.bindings.iter().find(|it| it.cluster == cluster)
    }

    /// Whether a binding from an earlier look still exists.
    pub(super) fn has_binding(&self, old: &Bound) -> bool {
        self.bindings.iter().any(|it| it.uid() == old.uid())
    }

    pub(super) fn failure(&self, cluster: &str) -> Option<Failure> {
        self.health.failing(cluster).map(|it| it.how)
    }

    /// Whether the hub's view of a server may be outdated.
    pub(super) fn is_silent(&self, server: &str) -> bool {
        !self.health.is_heard(server, clock::monotonic())
    }

    /// Since when a copy has been ready without interruption.
    pub(super) fn ready_since(&self, cluster: &str) -> Option<Instant> {
        self.ready.get(cluster).copied()
    }
}

/// What concerns all apps.
#[derive(Default)]
pub(super) struct Surroundings {
    pub health: Health,
    pub brake: Brake,
    pub outages: Outages,
    pub hub: HubSetUp,
    pub backed_up: Option<Instant>,
}

impl Surroundings {
    /// The hub's report about a cluster is no older than this. After a restore, it may come from the backup.
    pub(super) fn last_report(&self, cluster: Cluster, at: Instant) -> Instant {
        let heard = self.health.last_heard(cluster, at);
        let backup = self
            .hub
            .restored_from
            .filter(|_| self.hub.restored >= Some(heard));
        backup.map_or(heard, |it| heard.min(self.health.last_heard(cluster, it)))
    }

    pub(super) fn look<'a>(&'a self, fleet: &'a Fleet, sight: Sight, sent: Instant) -> Look<'a> {
        Look {
            fleet,
            health: &self.health,
            brake: &self.brake,
            hub: self.hub,
            sight,
            sent,
            clear: self.outages.last_clear(HUB, sent),
        }
    }
}
