//! What one step of a removal is asked to do, and the state in which it leaves each object.

use std::collections::HashSet;
use std::time::Duration;

use windlass_api::names::ADDON_PLACEMENT_PREFIX;
use windlass_api::work::AppliedWork;
use windlass_cluster::ApiError;
use windlass_objects::deletion::{Hold, Rollout};
use windlass_objects::hooks::record::HookRecord;
use windlass_objects::manifest::ManifestId;
use windlass_status::digest::Digest;

use crate::removal::wants::Wants;
use crate::rules::removal_delay::{DependencyNeed, RemovalDelay};

/// How long to wait before the next step if no change is reported.
pub(super) const WAIT: Duration = Duration::from_secs(2);
/// Retry delay after a conflict with another writer.
pub(super) const SOON: Duration = Duration::from_millis(200);

/// The state of the version that drops objects.
pub(crate) struct NewVersionState {
    pub rollout: Rollout,
    /// The dropped workloads that need not wait until the version is available.
    pub first: HashSet<ManifestId>,
    /// Whether the version has workloads, which may be the controllers from now on.
    pub has_workloads: bool,
}

/// What happens to objects that are no longer desired.
#[derive(Clone, Copy)]
pub(crate) enum RemovalIntent<'a> {
    /// The objects' placement is removed from the cluster.
    Removed(&'a dyn Wants),
    /// A new version of the placement drops the objects.
    Pruned(&'a dyn Wants, &'a NewVersionState),
    /// The objects stay, without an owner.
    Orphaned,
    /// The objects stay without an owner, and those that the placement created are annotated with its UID.
    Left,
}

impl<'a> RemovalIntent<'a> {
    /// What the placements want; none if the objects are only orphaned.
    pub(super) const fn wants(self) -> Option<&'a dyn Wants> {
        match self {
            Self::Removed(wants) | Self::Pruned(wants, _) => Some(wants),
            Self::Orphaned | Self::Left => None,
        }
    }

    /// The most that objects other than custom resources can hold back. A renamed controller must not stay for the
    /// resources of its successor, and a revert must be able to remove what restricts.
    pub(super) const fn max_need(self) -> DependencyNeed {
        match self {
            Self::Removed(_) => DependencyNeed::Everything,
            Self::Pruned(_, successor) if !successor.has_workloads => DependencyNeed::Workloads,
            Self::Pruned(..) | Self::Orphaned | Self::Left => DependencyNeed::Nothing,
        }
    }
}

/// One step of a removal.
#[derive(Clone, Copy)]
pub(crate) struct RemovalTask<'a> {
    pub work: &'a AppliedWork,
    pub intent: RemovalIntent<'a>,
    /// The digest under which failures are stored.
    pub about: Digest,
}

impl<'a> RemovalTask<'a> {
    /// The task for all objects of an AppliedWork.
    pub(crate) fn for_all_objects(work: &'a AppliedWork, intent: RemovalIntent<'a>) -> Self {
        // Hooks that run in the middle of a removal may delete what has blocked it.
        let hooks = HookRecord::of(work).map_or(0, |it| it.serial);
        let about = Digest::of_bytes(format!("removal {hooks}").as_bytes());
        Self {
            work,
            intent,
            about,
        }
    }

    /// Hooks and the programs of charts create objects that nobody owns, such as a webhook's Secret. Their Namespace
    /// then stays, as under Helm, and doesn't hold the removal.
    pub(super) fn may_leave_unowned_objects(&self) -> bool {
        let placement = self.intent.wants().map(Wants::placement);
        let is_addon = placement.is_some_and(|it| it.name.starts_with(ADDON_PLACEMENT_PREFIX));
        is_addon || HookRecord::of(self.work).is_some()
    }

    pub(super) fn work_name(&self) -> &'a str {
        self.work.metadata.name.as_deref().unwrap_or_default()
    }

    pub(super) fn work_uid(&self) -> &'a str {
        self.work.metadata.uid.as_deref().unwrap_or_default()
    }
}

/// The state of one object.
pub(super) enum ObjectRemovalState {
    Gone,
    /// The object stays without an owner. `changed` is true if this step orphaned it.
    Kept {
        uid: String,
        changed: bool,
    },
    /// The object is being deleted. The text lists the finalizers that block it.
    Deleting(String, DependencyNeed),
    /// The next attempt follows in a moment.
    Busy(String),
    /// The object stays for a reason whose end no watch reports, so it is checked again with backoff.
    Blocked(String, RemovalDelay),
    /// The object was blocked in an earlier step, and is checked again after this time.
    BackingOff(String, RemovalDelay, Duration),
    /// The object stays until a change triggers another sync.
    Held(Hold),
    /// The object stays for a successor. It is released when nothing else is left to do.
    Left {
        /// It can't be deleted later without its operator, or it defines the resources of others.
        needs_operator: bool,
    },
    /// The object stays until the hub has assessed it.
    Unassessed,
    /// The object stays for another one of its stage, which says why.
    Skipped,
}

impl ObjectRemovalState {
    /// What a CRD in this state needs of the other CRDs.
    pub(super) fn need(&self) -> DependencyNeed {
        match self {
            Self::Gone | Self::Kept { .. } | Self::Skipped | Self::Left { .. } => {
                DependencyNeed::Nothing
            }
            Self::Blocked(_, delay) | Self::BackingOff(_, delay, _) => delay.need,
            Self::Deleting(..) | Self::Busy(_) | Self::Held(_) | Self::Unassessed => {
                DependencyNeed::Everything
            }
        }
    }
}

/// The state of each object of a stage.
pub(super) type ObjectRemovalStates = Vec<(ManifestId, Result<ObjectRemovalState, ApiError>)>;
