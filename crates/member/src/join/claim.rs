//! Determines which hub manages a cluster, because two hubs would undo each other's changes.
//!
//! The claim is the AppliedWork [`NAME`], which owns nothing. It identifies a hub by the UID of the hub's namespace
//! `kube-system`, and each process of that hub by its own name, the session. Only the hub in the claim may write.
//!
//! Two hubs that were restored from the same snapshot have the same UID. So before its first change, a leader signs
//! the claim with its session, and then waits for a moment. If another session signs afterwards while this process
//! still holds its hub's lease, there are two hubs. The claim is then marked as contested, and neither hub writes
//! until somebody has chosen one with `windlass join --take-over`.
//!
//! A normal change of the leader never looks like that. A process reads the claim first, then its hub's lease, and
//! then replaces exactly the claim that it has read. So a process that has lost the lease can't overwrite the
//! signature of its successor. A restored API server of the cluster does not look like that either, because its
//! signature is older than the process' own.
//!
//! A hub never manages its own cluster, whatever the claim says: there it would overwrite and delete its sources.

#[cfg(test)]
#[path = "claim_test.rs"]
mod tests;

use std::sync::atomic::Ordering;
use std::time::Duration;

use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::api::rbac::v1::ClusterRole;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::{Resource, ResourceExt};
use windlass_api::names::{SERVICE_ACCOUNT, member_namespace};
use windlass_api::work::{AppliedWork, AppliedWorkSpec};
use windlass_cluster::lease::gate::NOT_LEADER;
use windlass_cluster::{ApiError, Writer, clock, version};

pub use crate::join::claimant::Hub;
use crate::member::Member;
use crate::pass::outcome::Outcome;

/// Name of the AppliedWork that is the claim. No placement's AppliedWork can have this name.
pub const NAME: &str = "windlass-hub";
/// Annotation on a MemberCluster that distinguishes this hub from others with the same UID. `join` writes it when it
/// decides which of them manages the cluster.
pub const COPY: &str = "windlass.dev/hub-copy";

/// Annotations of the claim.
const HUB: &str = "windlass.dev/hub-uid";
const SERVER: &str = "windlass.dev/hub-server";
const CLUSTER: &str = "windlass.dev/cluster";
const SESSION: &str = "windlass.dev/hub-session";
const CONTESTED: &str = "windlass.dev/contested-by";
const LEAVES: &str = "windlass.dev/leaves";

/// How long a leader waits for an objection after it has replaced another session's signature. A live process objects
/// at once.
const OBJECTION: Duration = Duration::from_millis(500);
/// Maximum number of attempts if a change conflicts with another writer.
const TRIES: usize = 5;

/// The content of a claim.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Claim {
    /// The hub: the UID of its namespace `kube-system`, plus a suffix if copies of the hub exist.
    pub hub: String,
    /// URL of the hub's API server, for people.
    pub server: Option<String>,
    /// The name of the cluster on that hub.
    pub cluster: String,
    /// The process that signed last; empty if none has.
    pub session: String,
    /// The process that has detected another session of the same hub.
    pub contested_by: Option<String>,
    /// The cluster is leaving that hub. The claim is deleted with the hub's ServiceAccount.
    pub leaves: bool,
}

impl Claim {
    /// Reads the claim from an AppliedWork; none if it names no hub.
    #[must_use]
    pub fn of(work: &AppliedWork) -> Option<Self> {
        let text = |key: &str| work.annotations().get(key).filter(|text| !text.is_empty());
        Some(Self {
            hub: text(HUB)?.clone(),
            server: text(SERVER).cloned(),
            cluster: text(CLUSTER).cloned().unwrap_or_default(),
            session: text(SESSION).cloned().unwrap_or_default(),
            contested_by: text(CONTESTED).cloned(),
            leaves: text(LEAVES).is_some(),
        })
    }

    /// The AppliedWork with this content, based on the one that was read.
    fn onto(&self, read: Option<&AppliedWork>, owner: Option<OwnerReference>) -> AppliedWork {
        let spec = AppliedWorkSpec {
            work_name: NAME.to_owned(),
            work_namespace: member_namespace(&self.cluster),
        };
        let mut work =
            read.map_or_else(|| AppliedWork::new(NAME, Default::default()), Clone::clone);
        work.spec = spec;
        let annotations = work.annotations_mut();
        for (key, value) in [
            (HUB, Some(self.hub.as_str())),
            (SERVER, self.server.as_deref()),
            (CLUSTER, Some(self.cluster.as_str())),
            (SESSION, Some(self.session.as_str())),
            (CONTESTED, self.contested_by.as_deref()),
            (LEAVES, self.leaves.then_some("true")),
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

    /// Writes the claim in place of the one that was read; none: there was none. With an owner, it is deleted with
    /// that.
    ///
    /// # Errors
    /// See [`ApiError`]: `Conflict` or `AlreadyExists` if somebody else has written in the meantime.
    pub async fn put(
        &self,
        member: &Writer,
        read: Option<&AppliedWork>,
        owner: Option<OwnerReference>,
    ) -> Result<AppliedWork, ApiError> {
        let work = self.onto(read, owner);
        match read {
            Some(_) => member.replace(&work).await,
            None => member.create(&work).await,
        }
    }

    /// The hub in a form for messages.
    #[must_use]
    pub fn whose(&self) -> String {
        let uid = format!("UID {} of its namespace kube-system", uid_of(&self.hub));
        match &self.server {
            Some(server) => format!("{server} ({uid})"),
            None => format!("the one with {uid}"),
        }
    }
}

/// The hub's account on a member as an owner, by the UID of its ClusterRole. Objects with this owner are deleted with
/// the hub's rights.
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

/// The UID in a hub's name. Copies share it.
fn uid_of(hub: &str) -> &str {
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

/// The process that evaluates the claim.
#[derive(Clone, Copy, Debug)]
pub struct Me<'a> {
    /// The hub.
    pub hub: &'a str,
    /// This process.
    pub session: &'a str,
    /// Whether this process has signed an earlier state of the claim.
    pub has_signed: bool,
    /// Whether this hub has lost the cluster to another one, and nobody has returned it since.
    pub has_lost: bool,
}

/// The meaning of a claim for a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// This process may write.
    Ours,
    /// It may write after it has signed.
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

/// Evaluates the claim. The first matching row applies:
///
/// | the claim | verdict |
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
pub fn decide(me: Me<'_>, claim: Option<&Claim>) -> Verdict {
    match claim {
        None if me.has_lost => Verdict::Lost,
        None => Verdict::Sign,
        Some(claim) if claim.hub != me.hub => Verdict::Another,
        Some(claim) if claim.contested_by.is_some() => Verdict::Contested,
        Some(claim) if claim.session == me.session => Verdict::Ours,
        // A claim that `join` has written is not signed yet.
        Some(claim) if me.has_signed && !claim.session.is_empty() => Verdict::Contest,
        Some(_) => Verdict::Sign,
    }
}

/// The claim to write after a verdict, for a cluster of that name.
#[must_use]
pub fn next(me: Me<'_>, verdict: Verdict, claim: Option<&Claim>, cluster: &str) -> Claim {
    let old = claim.cloned().unwrap_or_default();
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
    /// The reason for a member that is the hub's own cluster.
    pub const IS_THE_HUB: &'static str = "ClusterIsTheHub";

    /// The member of that name is the hub's own cluster.
    #[must_use]
    pub fn the_hub(cluster: &str) -> Self {
        let message = format!(
            "cluster {cluster} is the hub's own cluster, so the hub changes nothing there: it would overwrite the \
             objects that it places; to remove the cluster from the fleet and keep all objects: windlass leave \
             {cluster}"
        );
        Self {
            reason: Self::IS_THE_HUB,
            message,
        }
    }

    /// Whether the member is the hub's own cluster.
    #[must_use]
    pub fn is_the_hub(&self) -> bool {
        self.reason == Self::IS_THE_HUB
    }
}

/// Explains who manages the cluster, if it is not this hub.
fn explain(
    me: Me<'_>,
    verdict: Verdict,
    claim: Option<&Claim>,
    cluster: &str,
) -> Option<Elsewhere> {
    const ANOTHER: &str = "ManagedByAnotherHub";
    let none = Claim::default();
    let claim = claim.unwrap_or(&none);
    let is_copy = uid_of(&claim.hub) == uid_of(me.hub);
    let take = format!("windlass join {cluster} --take-over --member-context CONTEXT");
    let (reason, message) = match verdict {
        Verdict::Ours | Verdict::Sign | Verdict::Contest => return None,
        Verdict::Contested => {
            let by = claim.contested_by.as_deref().unwrap_or_default();
            let other = if by == me.session { &claim.session } else { by };
            let message = format!(
                "two copies of this hub manage cluster {cluster}, so neither changes anything there; the other one \
                 runs as {other}; stop one copy, then run this for the other: {take}"
            );
            ("ManagedByTwoHubs", message)
        }
        Verdict::Another if is_copy => {
            let message = format!(
                "cluster {cluster} is managed by another copy of this hub, so this one changes nothing there; to \
                 let this hub manage it: {take}; to leave it to the other one: windlass leave {cluster}"
            );
            (ANOTHER, message)
        }
        Verdict::Another => {
            let message = format!(
                "cluster {cluster} is managed by another hub, {}, as {}, so this hub changes nothing there; to let \
                 this hub manage it: {take}; to leave it to the other one: windlass leave {cluster}",
                claim.whose(),
                claim.cluster,
            );
            (ANOTHER, message)
        }
        Verdict::Lost => {
            let message = format!(
                "another hub took over cluster {cluster}, and no hub claims it now; this hub changes nothing there; \
                 to let this hub manage it: windlass join {cluster} --member-context CONTEXT; to give it up: windlass \
                 leave {cluster}"
            );
            (ANOTHER, message)
        }
    };
    Some(Elsewhere { reason, message })
}

/// What the caller is about to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Intent {
    /// Only read, and claim the cluster if nobody manages it.
    Read,
    /// To write.
    Write,
    /// Remove or release objects. The claim is read again first.
    Remove,
    /// Remove the hub's rights. Other hubs no longer rely on them afterwards.
    Leave,
}

impl Member {
    /// Makes the engine write on behalf of a hub, if that hub manages the cluster.
    pub fn act_for(&self, hub: Hub) {
        let known = &self.claimant.hub;
        *known.lock() = Some(hub);
    }

    /// Which other hub manages the cluster. If none does, this one claims it. This costs no request as long as
    /// nothing changes.
    ///
    /// # Errors
    /// The cluster or the hub did not answer.
    pub async fn elsewhere(&self) -> Result<Option<Elsewhere>, ApiError> {
        self.verify_claim(Intent::Read).await
    }

    /// Call this before each write.
    ///
    /// # Errors
    /// `Rejected`, with a message for people, if another hub manages the cluster.
    pub(crate) async fn may_write(&self) -> Result<(), ApiError> {
        match self.verify_claim(Intent::Write).await? {
            Some(elsewhere) => Err(ApiError::Rejected(elsewhere.message)),
            None => Ok(()),
        }
    }

    /// The outcome of a delivery to a cluster that another hub manages; none if this hub may continue.
    pub(crate) async fn refused(&self, intent: Intent) -> Result<Option<Outcome>, ApiError> {
        let elsewhere = self.verify_claim(intent).await?;
        Ok(elsewhere.map(|elsewhere| Outcome {
            unsupported: Some(elsewhere.message),
            ..Outcome::default()
        }))
    }

    pub(crate) async fn verify_claim(&self, intent: Intent) -> Result<Option<Elsewhere>, ApiError> {
        let Some(hub) = self.claimant.hub() else {
            return Ok(None);
        };
        // The hub's account and its claim are no sources, and must not stay after the cluster has left.
        if intent != Intent::Leave && self.cluster_uid().await? == Some(uid_of(&hub.name)) {
            return Ok(Some(Elsewhere::the_hub(&self.cluster)));
        }
        self.settle_claim(&hub, intent).await
    }

    /// The UID of the cluster's namespace `kube-system`. Credentials that were created by hand may not allow reading
    /// it.
    async fn cluster_uid(&self) -> Result<Option<&str>, ApiError> {
        let read = || async {
            let namespace = self.writer.get::<Namespace>(None, "kube-system").await?;
            Ok(namespace.and_then(|namespace| namespace.metadata.uid))
        };
        match self.claimant.cluster_uid.get_or_try_init(read).await {
            Ok(uid) => Ok(uid.as_deref()),
            Err(ApiError::Rejected(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Reads the claim, and signs or contests it if the intended step requires that.
    async fn settle_claim(&self, hub: &Hub, intent: Intent) -> Result<Option<Elsewhere>, ApiError> {
        let signed = &self.claimant.signed;
        let work_lock = self.work_lock(NAME);
        let mut held = None;
        let mut bypass_cache = matches!(intent, Intent::Remove | Intent::Leave);
        for _ in 0..TRIES {
            let read = match bypass_cache {
                true => self.read_work(NAME).await?,
                false => self.find_work(NAME).await?,
            };
            let claim = read.as_ref().and_then(Claim::of);
            let version = read.as_ref().and_then(version);
            let signed_at = signed.load(Ordering::SeqCst);
            // If an older signature than this process' own is back, the cluster's API server was restored.
            let is_later = version.is_none_or(|version| version > signed_at);
            let me = Me {
                hub: &hub.name,
                session: hub.session(),
                has_signed: hub.seat.is_elected() && signed_at > 0 && is_later,
                has_lost: hub.has_lost,
            };
            let verdict = decide(me, claim.as_ref());
            if let Some(elsewhere) = explain(me, verdict, claim.as_ref(), &self.cluster) {
                signed.store(0, Ordering::SeqCst);
                return Ok(Some(elsewhere));
            }
            if verdict == Verdict::Ours {
                signed.store(version.unwrap_or(1), Ordering::SeqCst);
            }
            if is_enough(intent, verdict, claim.as_ref()) {
                return Ok(None);
            }
            if held.is_none() {
                // If many callers find this at the same time, only one writes.
                held = Some(work_lock.lock().await);
                continue;
            }
            // This must come after reading the claim: see the module.
            if !hub.seat.is_held().await? {
                return Err(ApiError::transient(NOT_LEADER));
            }
            let mut next = next(me, verdict, claim.as_ref(), &self.cluster);
            next.leaves = intent == Intent::Leave;
            let is_written = self.put_claim(&next, read.as_ref()).await?;
            if !is_written {
                bypass_cache = true;
            } else if verdict == Verdict::Sign && claim.is_some_and(|old| !old.session.is_empty()) {
                clock::sleep(OBJECTION).await;
                bypass_cache = true;
            }
        }
        Err(ApiError::transient("the cluster's claim keeps changing"))
    }

    /// Writes a claim. Returns false if another hub wrote first.
    async fn put_claim(&self, next: &Claim, read: Option<&AppliedWork>) -> Result<bool, ApiError> {
        let owner = match read {
            Some(_) => None,
            None => self.account().await?,
        };
        let work = next.onto(read, owner);
        let written = match read {
            Some(_) => self.writer.replace(&work).await,
            None => self.writer.create(&work).await,
        };
        match written {
            Ok(live) => {
                self.observe_work(live);
                Ok(true)
            }
            Err(ApiError::Conflict(_) | ApiError::AlreadyExists(_)) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// The account that owns the claim. If the hub's credentials were created by hand, there may be no such account,
    /// or no right to read it.
    async fn account(&self) -> Result<Option<OwnerReference>, ApiError> {
        match self.writer.get::<ClusterRole>(None, SERVICE_ACCOUNT).await {
            Ok(role) => Ok(role.and_then(|role| role.uid()).as_deref().map(account)),
            Err(ApiError::Rejected(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }
}

/// Whether the intended step requires no change of the claim.
fn is_enough(intent: Intent, verdict: Verdict, claim: Option<&Claim>) -> bool {
    let leaves = claim.is_some_and(|claim| claim.leaves);
    match intent {
        Intent::Leave => claim.is_none() || verdict != Verdict::Contest && leaves,
        Intent::Read => verdict != Verdict::Contest && claim.is_some(),
        Intent::Write | Intent::Remove => verdict == Verdict::Ours && !leaves,
    }
}
