//! What people decide about a rollout with commands, and how the hub reports it (docs/reference/decisions.md).
//!
//! A command writes annotations on a placement, a cluster or an update run. Each decision has one annotation for its
//! value, and one for the user, which an admission policy can compare with the request's.

use std::fmt;

use kube_core::ResourceExt;
use serde::{Deserialize, Serialize};

use crate::member::{AGENT_PROTOCOL, MemberCluster};
use crate::names::{AGENT, HUB_NAMESPACE};
use crate::registry::keys;
use crate::scoped::UpdateRun;

/// The stage that the request [`rollback_now_request_name`] names.
pub const NOW_STAGE: &str = "now";

/// Value of a skip on a placement until the hub has replaced it with the digest of the latest version.
pub const SKIP_LATEST: &str = "latest";
/// Value of a skip whose version needs it no more.
pub const SKIP_ENDED: &str = "ended";

/// Whether a value of `windlass.dev/pause` pauses. One that can't be read does, because nothing is lost by waiting.
#[must_use]
pub const fn is_pausing_value(value: &str) -> bool {
    !value.is_empty() && !value.eq_ignore_ascii_case("false")
}

/// Maximum length of the reason for a pause in a message, in characters.
const LONGEST_REASON: usize = 200;

/// The pause of a cluster or a placement. Its text completes a sentence that ends with "is": `paused by alice (reason)`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pause {
    pub by: Option<String>,
    /// One line of limited length.
    pub reason: Option<String>,
    /// The protocol of the cluster's agent, if that is not the hub's. Only an upgrade ends this pause.
    pub agent_protocol: Option<i32>,
    /// Whether the cluster is leaving the fleet. It then can't join again to get another agent.
    is_leaving: bool,
    /// Set if the cluster is paused for one app only, because its labels no longer match.
    pub mismatch: Option<LabelMismatch>,
}

/// How the labels of a cluster differ from those that an app's policy requires.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LabelMismatch {
    /// The app, as commands take it.
    pub app: String,
    /// The selectors of the policy.
    pub asked: String,
    /// What the cluster has instead.
    pub has: String,
}

impl Pause {
    /// None unless a user has paused the cluster, or its agent has another protocol.
    #[must_use]
    pub fn of(cluster: &MemberCluster) -> Option<Self> {
        let by_user = Self::by_user(cluster);
        match cluster.other_agent_protocol() {
            None => by_user,
            Some(protocol) => Some(by_user.unwrap_or_default().with_protocol(cluster, protocol)),
        }
    }

    /// The pause of a cluster whose agent has this protocol.
    #[must_use]
    pub fn for_protocol(cluster: &MemberCluster, protocol: i32) -> Self {
        Self::default().with_protocol(cluster, protocol)
    }

    #[must_use]
    pub fn for_labels(mismatch: LabelMismatch) -> Self {
        Self {
            mismatch: Some(mismatch),
            ..Self::default()
        }
    }

    /// Whether the labels are the cause. Such a pause holds no removal.
    #[must_use]
    pub const fn is_for_labels(&self) -> bool {
        self.mismatch.is_some()
    }

    fn with_protocol(self, cluster: &MemberCluster, protocol: i32) -> Self {
        Self {
            agent_protocol: Some(protocol),
            is_leaving: cluster.metadata.deletion_timestamp.is_some(),
            ..self
        }
    }

    /// None unless the annotations of the object pause it.
    #[must_use]
    pub fn by_user(object: &impl ResourceExt) -> Option<Self> {
        let get = |key| object.annotations().get(key).map(String::as_str);
        get(keys::PAUSE)
            .is_some_and(is_pausing_value)
            .then(|| Self::new(get(keys::PAUSE_BY), get(keys::PAUSE_REASON)))
    }

    #[must_use]
    pub fn new(by: Option<&str>, reason: Option<&str>) -> Self {
        let line = |text: Option<&str>| {
            text.filter(|it| !it.is_empty())
                .map(|it| it.replace(char::is_control, " "))
        };
        Self {
            by: line(by),
            reason: line(reason).map(|it| crate::text::cut_chars(&it, LONGEST_REASON)),
            ..Self::default()
        }
    }

    /// The command that ends the pause of a cluster.
    #[must_use]
    pub fn command(&self, cluster: &str) -> String {
        if let Some(LabelMismatch { app, .. }) = &self.mismatch {
            return format!("windlass remove {app} --cluster {cluster}");
        }
        match self.agent_protocol {
            Some(newer) if newer > AGENT_PROTOCOL => {
                "helm upgrade windlass CHART -n fleet-system".to_owned()
            }
            Some(_) if self.is_leaving => format!(
                "kubectl --context CONTEXT -n {HUB_NAMESPACE} set image deployment/{AGENT} '*=IMAGE'"
            ),
            Some(_) => {
                format!("windlass join {cluster} --pull --image IMAGE --member-context CONTEXT")
            }
            None => format!("windlass resume cluster/{cluster}"),
        }
    }

    /// The advice that ends a message about a paused cluster.
    #[must_use]
    pub fn advice(&self, cluster: &str) -> String {
        let goal = match self.agent_protocol {
            Some(newer) if newer > AGENT_PROTOCOL => "to give the hub the agent's release",
            Some(_) => "to give the agent the hub's release",
            None if self.is_for_labels() => "correct its labels, or take the app off it",
            None => "to continue",
        };
        format!("{goal}: {}", self.command(cluster))
    }

    /// The pause of a cluster and the advice, as a sentence that starts in lower case.
    #[must_use]
    pub fn explain(&self, cluster: &str) -> String {
        format!("cluster {cluster} is {self}; {}", self.advice(cluster))
    }
}

impl fmt::Display for Pause {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(LabelMismatch { asked, has, .. }) = &self.mismatch {
            return write!(
                out,
                "paused for this app (it no longer matches {asked}: it has {has})"
            );
        }
        if let Some(protocol) = self.agent_protocol {
            return write!(
                out,
                "paused (its agent has protocol {protocol}, but the hub has {AGENT_PROTOCOL})"
            );
        }
        write!(out, "paused{}", by_user_suffix(self.by.as_deref()))?;
        self.reason.iter().try_for_each(|it| write!(out, " ({it})"))
    }
}

/// Name of the approval request that lets a rollback skip its waiting times and approvals.
#[must_use]
pub fn rollback_now_request_name(run: &str) -> String {
    format!("{run}-{NOW_STAGE}")
}

/// One of our tools that approves a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ApprovalTool {
    Command,
    RollbackNow,
    Dashboard,
}

impl ApprovalTool {
    pub const ALL: [Self; 3] = [Self::Command, Self::RollbackNow, Self::Dashboard];

    /// The message of the condition Approved.
    #[must_use]
    pub const fn message(self) -> &'static str {
        match self {
            Self::Command => "Approved with windlass run approve",
            Self::RollbackNow => "Approved with rollback --now",
            Self::Dashboard => "Approved with the dashboard",
        }
    }
}

/// A gate that one version may pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SkippableGate {
    Windows,
    Dependencies,
}

impl SkippableGate {
    pub const ALL: [Self; 2] = [Self::Windows, Self::Dependencies];

    /// On a placement: the version that passes the gate.
    #[must_use]
    pub const fn skip_annotation(self) -> &'static str {
        match self {
            Self::Windows => keys::SKIP_WINDOWS,
            Self::Dependencies => keys::SKIP_DEPENDENCIES,
        }
    }

    /// On a placement: the user who has set [`Self::skip_annotation`]. On an update run: the user who lets it pass the
    /// gate.
    #[must_use]
    pub const fn skipped_by_annotation(self) -> &'static str {
        match self {
            Self::Windows => keys::SKIP_WINDOWS_BY,
            Self::Dependencies => keys::SKIP_DEPENDENCIES_BY,
        }
    }

    #[must_use]
    pub const fn display_name(self) -> &'static str {
        match self {
            Self::Windows => "windows",
            Self::Dependencies => "dependencies",
        }
    }
}

/// The reason of a pause for a rollback, for people. [`keys::PAUSED_FOR`] has the number.
#[must_use]
pub fn rollback_reason(index: u64) -> String {
    format!("rollback to version {index}")
}

/// The annotations of a placement's pause.
pub const OF_PAUSE: [&str; 5] = [
    keys::PAUSE,
    keys::PAUSE_BY,
    keys::PAUSE_REASON,
    keys::PAUSED_FOR,
    keys::ROLLBACK_TO,
];

/// The annotations of a placement that the hub restores, by decision. The first one of each has its value.
pub const OF_PLACEMENT: [&[&str]; 4] = [
    &[keys::LEDGER],
    &OF_PAUSE,
    &[
        SkippableGate::Windows.skip_annotation(),
        SkippableGate::Windows.skipped_by_annotation(),
    ],
    &[
        SkippableGate::Dependencies.skip_annotation(),
        SkippableGate::Dependencies.skipped_by_annotation(),
    ],
];

/// What a person asks for with a rollback. A rolling update has it on the placement, and otherwise the run has it.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct RollbackRequest {
    /// Index of the resource snapshot.
    pub index: u64,
    /// The snapshot's hash, because an index can have other content after a restore.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub hash: String,
    /// Digest of the target in the ledger. Without it, the hub chooses among the versions with these resources.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Digest of the version that the clusters leave. The hub refuses the request if they have a newer one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leaves: Option<String>,
    /// Only the resources go back.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub current_overrides: bool,
    /// Clusters that have an earlier version keep it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub only_back: bool,
}

impl RollbackRequest {
    #[must_use]
    pub fn of_run(run: &UpdateRun) -> Option<Self> {
        serde_json::from_str(run.annotations().get(keys::ROLLBACK_TO)?).ok()
    }

    pub fn write_to(&self, run: &mut UpdateRun) {
        let text = serde_json::json!(self).to_string();
        run.annotations_mut()
            .insert(keys::ROLLBACK_TO.to_owned(), text);
    }
}

/// Says who has made a decision, if that is recorded: ` by alice`.
#[must_use]
pub fn by_user_suffix(user: Option<&str>) -> String {
    let user = user.filter(|user| !user.is_empty());
    user.map_or_else(String::new, |user| {
        format!(" by {}", crate::text::cut_chars(user, 256))
    })
}
