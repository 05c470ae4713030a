//! The log of a placement (docs/reference/log.md). The kind exists in two scopes, which share one type
//! ([`crate::scoped::PlacementLog`]).
//!
//! The entries are in the spec, because tools that restore a backup drop the status.

use std::collections::BTreeMap;
use std::ops::Not;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube_derive::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::schema;
use crate::version::VersionName;
use crate::words::words;

/// ClusterPlacementLog records who has changed the ClusterResourcePlacement of the same name, and what the hub has
/// decided. Only the hub writes it.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "placement.windlass.dev",
    version = "v1alpha1",
    kind = "ClusterPlacementLog",
    plural = "clusterplacementlogs",
    shortname = "cplog",
    category = "windlass",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core"),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    ),
    printcolumn(
        name = "Last-Entry",
        type_ = "string",
        json_path = ".spec.entries[-1:].message"
    )
)]
#[serde(rename_all = "camelCase")]
pub struct PlacementLogSpec {
    /// The newest entries, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub entries: Vec<LogEntry>,
    /// The older entries, for which there was no room.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dropped: Option<DroppedEntries>,
    /// Since when the placement has not existed. The hub deletes the log 30 days later.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub unused_since: Option<Time>,
    /// For the hub: the last recorded value of each decision that can change, such as a pause.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub marks: BTreeMap<String, LogMark>,
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DroppedEntries {
    /// Their number.
    pub count: u64,
    /// The time of the newest one.
    #[schemars(with = "schema::Time")]
    pub until: Time,
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LogMark {
    /// A digest of the value.
    pub value: String,
    /// A digest of the UID of the object that had it.
    pub object: String,
    /// That object's resource version at the time.
    pub version: u64,
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LogEntry {
    /// Identifies the event, so that the hub records it once.
    pub id: String,
    /// When it happened.
    #[schemars(with = "schema::Time")]
    pub time: Time,
    /// The hub has not seen it happen, and nothing has recorded when it did. `time` is when the hub found it.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub late: bool,
    /// What happened, as one word, such as Placed, Approved or RolledBack.
    pub action: String,
    /// What happened, as a sentence.
    pub message: String,
    /// Why it happened.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The user who did it, if the write had a name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// A guard rail was in force that compares that name with the writer's.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub verified: bool,
    /// The hub has decided or observed it, so there is no user.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub automatic: bool,
    /// Number of the version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub index: Option<u64>,
    /// The name of that version. Only an entry with the action Placed has all of it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<VersionName>,
    /// Name of the update run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
    /// Name of the stage.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stage: Option<String>,
}

impl LogEntry {
    /// None for an action of a later release.
    #[must_use]
    pub fn action(&self) -> Option<LogAction> {
        LogAction::parse(&self.action)
    }

    /// The message with the version's name and the reason: `Placed version 3 (3f2a9c1): Fix the cart`.
    #[must_use]
    pub fn sentence(&self) -> String {
        let version = self.version.as_ref();
        let label = version.and_then(VersionName::label);
        let label = label.map(|it| format!(" ({it})")).unwrap_or_default();
        let reason = self.reason.as_ref().or_else(|| version?.message.as_ref());
        let reason = reason.map(|it| format!(": {it}")).unwrap_or_default();
        format!("{}{label}{reason}", self.message)
    }
}

words! {
    /// What an entry is about.
    LogAction {
        Placed = "Placed",
        Reached = "Reached",
        Approved = "Approved",
        Skipped = "Skipped",
        Paused = "Paused",
        Resumed = "Resumed",
        RolledBack = "RolledBack",
        Aborted = "Aborted",
        Retried = "Retried",
        RunCreated = "RunCreated",
        RunStopped = "RunStopped",
        RunResumed = "RunResumed",
        RunSucceeded = "RunSucceeded",
        RunFailed = "RunFailed",
        RunSuperseded = "RunSuperseded",
        CheckFailed = "CheckFailed",
        Moved = "Moved",
        DataLeft = "DataLeft",
        TookOver = "TookOver",
        Deleted = "Deleted",
    }
}
