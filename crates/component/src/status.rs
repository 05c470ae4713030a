//! The status of a component. Embed it in the status of your kind.

use std::fmt;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::policy::{AdoptionPolicy, DeletePolicy, ReconcilePolicy, UpdatePolicy};
use windlass_api::registry::{condition_types, reasons};
use windlass_api::schema;

/// The state of a component.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Hash, JsonSchema)]
pub enum State {
    /// All objects are applied and ready.
    Ready,
    /// Something failed or timed out.
    Error,
    /// Its objects are applied, and not all of them are ready yet.
    Processing,
    /// It is waiting for a referenced object or for a retry.
    Pending,
    /// It is being deleted.
    Deleting,
    /// It is being deleted, and waits for a retry.
    DeletionPending,
}

impl State {
    /// The value in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Ready => "Ready",
            Self::Error => "Error",
            Self::Processing => "Processing",
            Self::Pending => "Pending",
            Self::Deleting => "Deleting",
            Self::DeletionPending => "DeletionPending",
        }
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The reason of a component's Ready condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Reason {
    /// The controller sees the component for the first time.
    FirstSeen,
    /// Everything is ready.
    Ready,
    /// Not everything is ready yet.
    Processing,
    /// The desired state has changed, and the timeout has restarted.
    Restarting,
    /// A transient error occurred.
    Retrying,
    /// A permanent error occurred.
    Error,
    /// The component did not become ready in time. Every timeout has this reason, regardless of the state.
    Timeout,
    /// The component is suspended.
    Suspended,
    /// The component's objects are being deleted.
    DeletionProcessing,
    /// Another owner or its objects block the component's deletion.
    DeletionBlocked,
    /// A transient error occurred during deletion.
    DeletionRetrying,
}

impl Reason {
    /// The value in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::FirstSeen => reasons::FIRST_SEEN,
            Self::Ready => condition_types::READY,
            Self::Processing => reasons::PROCESSING,
            Self::Restarting => reasons::RESTARTING,
            Self::Retrying => reasons::RETRYING,
            Self::Error => reasons::ERROR,
            Self::Timeout => reasons::TIMEOUT,
            Self::Suspended => reasons::SUSPENDED,
            Self::DeletionProcessing => reasons::DELETION_PROCESSING,
            Self::DeletionBlocked => reasons::DELETION_BLOCKED,
            Self::DeletionRetrying => reasons::DELETION_RETRYING,
        }
    }
}

/// The observed state of a component. Only its operator writes it.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ComponentStatus {
    /// Generation that the status describes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Latest generation that was applied and ready.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub applied_generation: Option<i64>,
    /// When it was last reconciled. Updated with any other status change, or every five minutes.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub last_observed_at: Option<Time>,
    /// When it last became ready.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub last_applied_at: Option<Time>,
    /// Digest of all inputs to the desired state. It remains after the component is ready.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub processing_digest: Option<String>,
    /// When processing started. Absent once the component is ready.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub processing_since: Option<Time>,
    /// When processing times out. Absent unless the component is progressing.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub processing_deadline: Option<Time>,
    /// How many times the desired state has changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<i64>,
    /// Ready, and at most one of Reconciling and Stalled; those two are absent when they do not apply.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<schema::Condition>>")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Option<Vec<Condition>>,
    /// The state of the component.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<State>,
    /// Its objects.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub inventory: Option<Vec<InventoryItem>>,
}

impl AsRef<Self> for ComponentStatus {
    fn as_ref(&self) -> &Self {
        self
    }
}

impl AsMut<Self> for ComponentStatus {
    fn as_mut(&mut self) -> &mut Self {
        self
    }
}

impl ComponentStatus {
    /// The Ready condition.
    #[must_use]
    pub fn ready(&self) -> Option<&Condition> {
        windlass_status::conditions::find(
            self.conditions.as_deref().unwrap_or_default(),
            condition_types::READY,
        )
    }

    /// The items of the inventory.
    #[must_use]
    pub fn items(&self) -> &[InventoryItem] {
        self.inventory.as_deref().unwrap_or_default()
    }
}

/// The lifecycle phase of a component's object.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Hash, JsonSchema)]
pub enum Phase {
    /// It is about to be applied.
    ScheduledForApplication,
    /// It was created, and is not ready yet.
    Creating,
    /// It was changed, and is not ready yet.
    Updating,
    /// Its current version has become ready. `status` shows whether it still is.
    Ready,
    /// It is no longer generated and will be removed.
    ScheduledForDeletion,
    /// It is being deleted.
    Deleting,
}

/// One object of a component. The operator records it before creating it, so a crash leaves no untracked object.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct InventoryItem {
    /// API group; empty means the core group.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub group: String,
    /// API version that it was last applied in.
    pub version: String,
    /// Kind.
    pub kind: String,
    /// Namespace; absent for cluster-scoped objects.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Name.
    pub name: String,
    /// What to do if it already exists.
    pub adoption_policy: AdoptionPolicy,
    /// When it is applied again.
    pub reconcile_policy: ReconcilePolicy,
    /// How to update it.
    pub update_policy: UpdatePolicy,
    /// Whether to delete or orphan it.
    pub delete_policy: DeletePolicy,
    /// Wave in which it is applied, lower ones first; absent means 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub apply_order: Option<i32>,
    /// Wave in which it is deleted, lower ones first; absent means 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delete_order: Option<i32>,
    /// Kinds that it provides, as `kind.group`. The kind `*` matches all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub managed_types: Vec<String>,
    /// Digest of the desired object.
    pub digest: String,
    /// Its lifecycle phase.
    pub phase: Phase,
    /// Its status according to kstatus. Absent until it is applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<String>,
    /// When it was last applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub last_applied_at: Option<Time>,
    /// UID of the applied object. If the live object has another UID, somebody else created it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub uid: Option<String>,
}
