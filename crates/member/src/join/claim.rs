//! Determines which hub manages a cluster, because two hubs would undo each other's changes.
//!
//! The ownership lock is the AppliedWork [`NAME`], which owns nothing. It identifies a hub by the UID of the hub's
//! namespace `kube-system`, and each process of that hub by its own name, the session. Only the hub in the ownership
//! lock may write.
//!
//! Two hubs that were restored from the same snapshot have the same UID. So before its first change, a leader signs
//! the ownership lock with its session, and then waits for a moment. If another session signs afterwards while this
//! process still holds its hub's lease, there are two hubs. The ownership lock is then marked as contested, and neither
//! hub writes until somebody has chosen one with `windlass join --take-over`.
//!
//! A normal change of the leader never looks like that. A process reads the ownership lock first, then its hub's lease,
//! and then replaces exactly the lock that it has read. So a process that has lost the lease can't overwrite the
//! signature of its successor. A restored API server of the cluster does not look like that either, because its
//! signature is older than the process' own.
//!
//! A hub never manages its own cluster, whatever the ownership lock says: there it would overwrite and delete its
//! sources.

#[cfg(test)]
mod tests;

use k8s_openapi::api::rbac::v1::ClusterRole;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::{Resource, ResourceExt};
use windlass_api::names::{SERVICE_ACCOUNT, member_namespace};
use windlass_api::registry::{keys, reasons};
use windlass_api::work::{AppliedWork, AppliedWorkSpec};
use windlass_cluster::lease::lead::Seat;
use windlass_cluster::{ApiError, Writer};

/// Name of the AppliedWork that is the ownership lock. No placement's AppliedWork can have this name.
pub const NAME: &str = "windlass-hub";

/// The identity and leader state of the hub that locks clusters.
#[derive(Clone)]
pub struct Hub {
    /// The hub's name in ownership locks ([`hub_name`]).
    pub name: String,
    /// This process, and whether it is the leader.
    pub seat: Seat,
    /// Whether the hub has recorded that it lost the cluster.
    pub has_lost: bool,
}

impl Hub {
    /// The signature of this process. Without a leader election, its successor uses the same one, because nobody
    /// could distinguish the two from two copies of the hub.
    pub(crate) fn session(&self) -> &str {
        if self.seat.is_elected() {
            self.seat.identity()
        } else {
            "without-leader-election"
        }
    }
}

/// The content of an ownership lock.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Claim {
    /// The hub: the UID of its namespace `kube-system`, plus a suffix if copies of the hub exist.
    pub hub: String,
    /// URL of the hub's API server, for messages.
    pub server: Option<String>,
    /// The name of the cluster on that hub.
    pub cluster: String,
    /// The process that signed last; empty if none has.
    pub session: String,
    /// The process that has detected another session of the same hub.
    pub contested_by: Option<String>,
    /// The cluster is leaving that hub. The ownership lock is deleted with the hub's ServiceAccount.
    pub leaves: bool,
}

impl Claim {
    /// Reads the ownership lock from an AppliedWork; none if it names no hub.
    #[must_use]
    pub fn of(work: &AppliedWork) -> Option<Self> {
        let text = |key: &str| work.annotations().get(key).filter(|text| !text.is_empty());
        Some(Self {
            hub: text(keys::HUB_UID)?.clone(),
            server: text(keys::HUB_SERVER).cloned(),
            cluster: text(keys::CLUSTER).cloned().unwrap_or_default(),
            session: text(keys::HUB_SESSION).cloned().unwrap_or_default(),
            contested_by: text(keys::CONTESTED_BY).cloned(),
            leaves: text(keys::LEAVES).is_some(),
        })
    }

    /// Returns the AppliedWork that stores this ownership lock, based on the one that was read.
    pub(super) fn to_applied_work(
        &self,
        read: Option<&AppliedWork>,
        owner: Option<OwnerReference>,
    ) -> AppliedWork {
        let spec = AppliedWorkSpec {
            work_name: NAME.to_owned(),
            work_namespace: member_namespace(&self.cluster),
        };
        let mut work =
            read.map_or_else(|| AppliedWork::new(NAME, Default::default()), Clone::clone);
        work.spec = spec;
        let annotations = work.annotations_mut();
        for (key, value) in [
            (keys::HUB_UID, Some(self.hub.as_str())),
            (keys::HUB_SERVER, self.server.as_deref()),
            (keys::CLUSTER, Some(self.cluster.as_str())),
            (keys::HUB_SESSION, Some(self.session.as_str())),
            (keys::CONTESTED_BY, self.contested_by.as_deref()),
            (keys::LEAVES, self.leaves.then_some("true")),
        ] {
            match value.filter(|value| !value.is_empty()) {
                Some(value) => drop(annotations.insert(key.to_owned(), value.to_owned())),
                None => drop(annotations.remove(key)),
            }
        }
        if let Some(owner) = owner {
            work.metadata.owner_references = Some(vec![owner]);
        }
        work
    }

    /// Replaces the ownership lock that was read, or creates one if there was none. If an owner is given, the ownership
    /// lock is deleted with that owner.
    ///
    /// # Errors
    /// See [`ApiError`]: `Conflict` or `AlreadyExists` if somebody else has written in the meantime.
    pub async fn put(
        &self,
        member: &Writer,
        read: Option<&AppliedWork>,
        owner: Option<OwnerReference>,
    ) -> Result<AppliedWork, ApiError> {
        let work = self.to_applied_work(read, owner);
        match read {
            Some(_) => member.replace(&work).await,
            None => member.create(&work).await,
        }
    }

    /// Describes the holder of the lock in messages.
    #[must_use]
    pub fn whose(&self) -> String {
        let uid = format!("UID {} of its namespace kube-system", hub_uid(&self.hub));
        match &self.server {
            Some(server) => format!("{server} ({uid})"),
            None => format!("the one with {uid}"),
        }
    }
}

/// An owner reference to the hub's ClusterRole on a member. Objects with this owner are deleted when the hub's
/// permissions are removed.
#[must_use]
pub fn account(role: &str) -> OwnerReference {
    OwnerReference {
        api_version: ClusterRole::api_version(&()).into_owned(),
        kind: ClusterRole::kind(&()).into_owned(),
        name: SERVICE_ACCOUNT.to_owned(),
        uid: role.to_owned(),
        ..OwnerReference::default()
    }
}

/// The UID in a hub's name. Copies of a hub have the same UID.
pub(super) fn hub_uid(hub: &str) -> &str {
    hub.split('/').next().unwrap_or(hub)
}

/// The name of a hub: its UID, plus a suffix if copies exist.
#[must_use]
pub fn hub_name(uid: &str, copy: Option<&str>) -> String {
    match copy {
        Some(copy) => format!("{uid}/{copy}"),
        None => uid.to_owned(),
    }
}

/// The process that evaluates the ownership lock.
#[derive(Clone, Copy, Debug)]
pub struct Me<'a> {
    /// The name of this process's hub.
    pub hub: &'a str,
    /// The signature of this process.
    pub session: &'a str,
    /// Whether this process has signed an earlier state of the ownership lock.
    pub has_signed: bool,
    /// Whether this hub has lost the cluster to another one, and nobody has returned it since.
    pub has_lost: bool,
}

/// The meaning of an ownership lock for a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// This process may write.
    Ours,
    /// This process may write after it has signed the ownership lock.
    Sign,
    /// Another process of the same hub has replaced this one's signature. If this one is still the leader, there are
    /// two hubs.
    Contest,
    /// Another hub manages the cluster.
    Another,
    /// Two hubs with the same UID have written.
    Contested,
    /// Nobody manages the cluster. Another hub had taken it over from this one.
    Lost,
}

/// Evaluates the ownership lock. The first matching row applies:
///
/// | the ownership lock | verdict |
/// |---|---|
/// | does not exist, and this hub has lost the cluster before | lost |
/// | does not exist | sign |
/// | belongs to another hub | another |
/// | is contested | contested |
/// | is signed by this process | ours |
/// | was signed by this process, and then by another one | contest |
/// | otherwise | sign |
#[must_use]
#[allow(
    clippy::match_same_arms,
    reason = "the rows are those of the table, in its order"
)]
pub fn decide(me: Me<'_>, ownership_lock: Option<&Claim>) -> Verdict {
    match ownership_lock {
        None if me.has_lost => Verdict::Lost,
        None => Verdict::Sign,
        Some(ownership_lock) if ownership_lock.hub != me.hub => Verdict::Another,
        Some(ownership_lock) if ownership_lock.contested_by.is_some() => Verdict::Contested,
        Some(ownership_lock) if ownership_lock.session == me.session => Verdict::Ours,
        // An ownership lock that `join` has written is not signed yet.
        Some(ownership_lock) if me.has_signed && !ownership_lock.session.is_empty() => {
            Verdict::Contest
        }
        Some(_) => Verdict::Sign,
    }
}

/// The ownership lock to write for `cluster` after a verdict.
#[must_use]
pub(crate) fn next(
    me: Me<'_>,
    verdict: Verdict,
    ownership_lock: Option<&Claim>,
    cluster: &str,
) -> Claim {
    let old = ownership_lock.cloned().unwrap_or_default();
    if verdict == Verdict::Contest {
        return Claim {
            contested_by: Some(me.session.to_owned()),
            ..old
        };
    }
    Claim {
        hub: me.hub.to_owned(),
        server: old.server,
        cluster: cluster.to_owned(),
        session: me.session.to_owned(),
        contested_by: None,
        leaves: false,
    }
}

/// Why this hub writes nothing on a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Elsewhere {
    /// The reason for a condition.
    pub reason: &'static str,
    /// Which hub manages the cluster, and what to do.
    pub message: String,
}

impl Elsewhere {
    /// Reports that the member `cluster` is the hub's own cluster.
    #[must_use]
    pub fn the_hub(cluster: &str) -> Self {
        let message = format!(
            "cluster {cluster} is the hub's own cluster, so the hub changes nothing there: it would overwrite the \
             objects that it places; to remove the cluster from the fleet and keep all objects: windlass leave \
             {cluster}"
        );
        Self {
            reason: reasons::CLUSTER_IS_THE_HUB,
            message,
        }
    }

    /// Whether the member is the hub's own cluster.
    #[must_use]
    pub fn is_the_hub(&self) -> bool {
        self.reason == reasons::CLUSTER_IS_THE_HUB
    }
}

/// Explains who manages the cluster, if it is not this hub.
pub(super) fn explain_lock_holder(
    me: Me<'_>,
    verdict: Verdict,
    ownership_lock: Option<&Claim>,
    cluster: &str,
) -> Option<Elsewhere> {
    let none = Claim::default();
    let ownership_lock = ownership_lock.unwrap_or(&none);
    let is_copy = hub_uid(&ownership_lock.hub) == hub_uid(me.hub);
    let take = format!("windlass join {cluster} --take-over --member-context CONTEXT");
    let (reason, message) = match verdict {
        Verdict::Ours | Verdict::Sign | Verdict::Contest => return None,
        Verdict::Contested => {
            let by = ownership_lock.contested_by.as_deref().unwrap_or_default();
            let other = if by == me.session {
                &ownership_lock.session
            } else {
                by
            };
            let message = format!(
                "two copies of this hub manage cluster {cluster}, so neither changes anything there; the other one \
                 runs as {other}; stop one copy, then run this for the other: {take}"
            );
            (reasons::MANAGED_BY_TWO_HUBS, message)
        }
        Verdict::Another if is_copy => {
            let message = format!(
                "cluster {cluster} is managed by another copy of this hub, so this one changes nothing there; to \
                 let this hub manage it: {take}; to leave it to the other one: windlass leave {cluster}"
            );
            (reasons::MANAGED_BY_ANOTHER_HUB, message)
        }
        Verdict::Another => {
            let message = format!(
                "cluster {cluster} is managed by another hub, {}, as {}, so this hub changes nothing there; to let \
                 this hub manage it: {take}; to leave it to the other one: windlass leave {cluster}",
                ownership_lock.whose(),
                ownership_lock.cluster,
            );
            (reasons::MANAGED_BY_ANOTHER_HUB, message)
        }
        Verdict::Lost => {
            let message = format!(
                "another hub took over cluster {cluster}, and no hub claims it now; this hub changes nothing there; \
                 to let this hub manage it: windlass join {cluster} --member-context CONTEXT; to give it up: windlass \
                 leave {cluster}"
            );
            (reasons::MANAGED_BY_ANOTHER_HUB, message)
        }
    };
    Some(Elsewhere { reason, message })
}
