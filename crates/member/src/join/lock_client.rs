//! Checks and signs the ownership lock for the hub on whose behalf the engine writes. [`crate::claim`] has the
//! protocol.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::api::rbac::v1::ClusterRole;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::ResourceExt;
use kube::core::ApiResource;
use parking_lot::Mutex;
use tokio::sync::OnceCell;
use windlass_api::names::SERVICE_ACCOUNT;
use windlass_api::work::AppliedWork;
use windlass_cluster::error::none_if_refused;
use windlass_cluster::gate::NOT_LEADER;
use windlass_cluster::{ApiError, clock, version};
use windlass_objects::manifest::ManifestId;

use crate::client::connection::MemberApiConnection;
use crate::client::works::AppliedWorkStore;
use crate::join::claim::{
    Claim, Elsewhere, Hub, Me, NAME, Verdict, account, decide, explain_lock_holder, hub_uid, next,
};
use crate::join::install::Rights;

/// How long a leader waits for an objection after it has replaced another session's signature. A live process objects
/// at once.
const OBJECTION: Duration = Duration::from_millis(500);

/// Maximum number of attempts if a change conflicts with another writer.
const TRIES: usize = 5;

/// What the caller is about to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AccessIntent {
    /// Only read, and lock the cluster if nobody manages it.
    Read,
    /// Write to the cluster.
    Write,
    /// Remove or orphan objects. The ownership lock is read again first.
    Remove,
    /// Remove the hub's rights. Other hubs no longer rely on them afterwards.
    Leave,
}

/// Acts for a hub on one cluster. Without a hub, it checks no ownership lock.
pub(crate) struct OwnershipLockClient {
    connection: Arc<MemberApiConnection>,
    works: Arc<AppliedWorkStore>,
    hub: Mutex<Option<Hub>>,
    /// The resourceVersion of the ownership lock with the signature of this process; 0: it has not signed.
    signed: AtomicU64,
    /// The UID of the cluster's namespace `kube-system`, once it is read; none: it has no such namespace.
    cluster_uid: OnceCell<Option<String>>,
}

impl OwnershipLockClient {
    pub(crate) fn new(connection: Arc<MemberApiConnection>, works: Arc<AppliedWorkStore>) -> Self {
        Self {
            connection,
            works,
            hub: Mutex::default(),
            signed: AtomicU64::new(0),
            cluster_uid: OnceCell::new(),
        }
    }

    pub(crate) fn set_hub(&self, hub: Hub) {
        *self.hub.lock() = Some(hub);
    }

    /// Checks that this hub may write to the cluster. Call this before each write.
    ///
    /// # Errors
    /// `Rejected`, with a message for people, if another hub manages the cluster.
    pub(crate) async fn check_write_allowed(&self) -> Result<(), ApiError> {
        match self.check_ownership(AccessIntent::Write).await? {
            Some(elsewhere) => Err(ApiError::Rejected(elsewhere.message)),
            None => Ok(()),
        }
    }

    /// Returns why this hub must not carry out `intent`, or `None` if it may.
    pub(crate) async fn check_ownership(
        &self,
        intent: AccessIntent,
    ) -> Result<Option<Elsewhere>, ApiError> {
        let Some(hub) = self.hub.lock().clone() else {
            return Ok(None);
        };
        // Leaving is allowed even on the hub's own cluster, so that the hub's account and ownership lock get removed.
        if intent != AccessIntent::Leave && self.cluster_uid().await? == Some(hub_uid(&hub.name)) {
            return Ok(Some(Elsewhere::the_hub(&self.connection.cluster)));
        }
        self.reconcile_lock(&hub, intent).await
    }

    /// The UID of the cluster's namespace `kube-system`. Credentials that were created by hand may not allow reading
    /// it.
    async fn cluster_uid(&self) -> Result<Option<&str>, ApiError> {
        let writer = &self.connection.writer;
        let read = || async {
            let namespace = writer.get::<Namespace>(None, "kube-system").await?;
            Ok(namespace.and_then(|namespace| namespace.metadata.uid))
        };
        let uid = none_if_refused(self.cluster_uid.get_or_try_init(read).await)?;
        Ok(uid.and_then(Option::as_deref))
    }

    /// The result of [`Self::cluster_uid`], if that has one already.
    pub(crate) fn cached_cluster_uid(&self) -> Option<String> {
        self.cluster_uid.get()?.clone()
    }

    /// Reads the ownership lock, and signs or contests it if the intended step requires that.
    async fn reconcile_lock(
        &self,
        hub: &Hub,
        intent: AccessIntent,
    ) -> Result<Option<Elsewhere>, ApiError> {
        let (signed, cluster) = (&self.signed, &self.connection.cluster);
        let work_lock = self.works.lock(NAME);
        let mut held = None;
        let mut bypass_cache = matches!(intent, AccessIntent::Remove | AccessIntent::Leave);
        for _ in 0..TRIES {
            let read = match bypass_cache {
                true => self.works.read(NAME).await?.map(Arc::new),
                false => self.works.find_shared(NAME).await?,
            };
            let read = read.as_deref();
            let ownership_lock = read.and_then(Claim::of);
            let version = read.and_then(version);
            let signed_at = signed.load(Ordering::SeqCst);
            // If an older signature than this process' own is back, the cluster's API server was restored.
            let is_later = version.is_none_or(|version| version > signed_at);
            let me = Me {
                hub: &hub.name,
                session: hub.session(),
                has_signed: hub.seat.is_elected() && signed_at > 0 && is_later,
                has_lost: hub.has_lost,
            };
            let verdict = decide(me, ownership_lock.as_ref());
            if let Some(elsewhere) =
                explain_lock_holder(me, verdict, ownership_lock.as_ref(), cluster)
            {
                signed.store(0, Ordering::SeqCst);
                return Ok(Some(elsewhere));
            }
            if verdict == Verdict::Ours {
                signed.store(version.unwrap_or(1), Ordering::SeqCst);
            }
            if is_lock_sufficient(intent, verdict, ownership_lock.as_ref()) {
                return Ok(None);
            }
            if held.is_none() {
                // If several callers need to write the ownership lock at once, the mutex lets only one of them write.
                held = Some(work_lock.lock().await);
                continue;
            }
            // The lease is read after the ownership lock, so a former leader can't overwrite its successor's signature.
            if !hub.seat.is_held().await? {
                return Err(ApiError::transient(NOT_LEADER));
            }
            let mut next = next(me, verdict, ownership_lock.as_ref(), cluster);
            next.leaves = intent == AccessIntent::Leave;
            let is_written = Box::pin(self.write_lock(&next, read)).await?;
            if !is_written {
                bypass_cache = true;
            } else if verdict == Verdict::Sign
                && ownership_lock.is_some_and(|old| !old.session.is_empty())
            {
                clock::sleep(OBJECTION).await;
                bypass_cache = true;
            }
        }
        Err(ApiError::transient("the cluster's claim keeps changing"))
    }

    /// Writes an ownership lock. Returns false if another hub wrote first.
    async fn write_lock(&self, next: &Claim, read: Option<&AppliedWork>) -> Result<bool, ApiError> {
        let owner = match read {
            Some(_) => None,
            None => self.account_owner_reference().await?,
        };
        let (work, writer) = (next.to_applied_work(read, owner), &self.connection.writer);
        let written = match read {
            Some(_) => writer.replace(&work).await,
            None => writer.create(&work).await,
        };
        match written {
            Ok(live) => {
                self.works.observe(live);
                Ok(true)
            }
            Err(ApiError::Conflict(_) | ApiError::AlreadyExists(_)) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// The account that owns the ownership lock. If the hub's credentials were created by hand, there may be no such
    /// account, or no right to read it.
    async fn account_owner_reference(&self) -> Result<Option<OwnerReference>, ApiError> {
        let writer = &self.connection.writer;
        let role = none_if_refused(writer.get::<ClusterRole>(None, SERVICE_ACCOUNT).await)?;
        Ok(role.and_then(|role| role?.uid()).as_deref().map(account))
    }

    /// Removes the hub's account and ownership lock, unless another hub manages the cluster.
    pub(crate) async fn remove_account_and_lock(&self) -> Result<Rights, ApiError> {
        if self.check_ownership(AccessIntent::Leave).await?.is_some() {
            return Ok(Rights::Gone);
        }
        // An ownership lock that the account owns is deleted with it.
        if let Some(ownership_lock) = self.works.cached(NAME)
            && ownership_lock.owner_references().is_empty()
        {
            self.connection
                .writer
                .delete_ownership_lock(&ownership_lock)
                .await?;
        }
        let role = ApiResource::erase::<ClusterRole>(&());
        let id = ManifestId {
            name: SERVICE_ACCOUNT.to_owned(),
            ..ManifestId::default()
        };
        self.connection.writer.delete_hub_cluster_role().await?;
        match self.connection.writer.get_dyn(&role, &id).await {
            Ok(Some(_)) => Ok(Rights::Going),
            Ok(None) | Err(ApiError::Rejected(_) | ApiError::Unauthorized(_)) => Ok(Rights::Gone),
            Err(error) => Err(error),
        }
    }
}

/// Whether the intended step requires no change of the ownership lock.
fn is_lock_sufficient(
    intent: AccessIntent,
    verdict: Verdict,
    ownership_lock: Option<&Claim>,
) -> bool {
    let leaves = ownership_lock.is_some_and(|ownership_lock| ownership_lock.leaves);
    match intent {
        AccessIntent::Leave => ownership_lock.is_none() || verdict != Verdict::Contest && leaves,
        AccessIntent::Read => verdict != Verdict::Contest && ownership_lock.is_some(),
        AccessIntent::Write | AccessIntent::Remove => verdict == Verdict::Ours && !leaves,
    }
}
