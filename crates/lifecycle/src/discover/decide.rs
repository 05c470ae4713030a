//! The next step for one source. Pure.
//!
//! A join writes the MemberCluster, and then a record. So the two tell what has happened, also after a restart:
//!
//! | MemberCluster | record | meaning |
//! |---|---|---|
//! | no | no | the cluster has not joined |
//! | yes | no | a join was interrupted, or a user has handed the cluster over |
//! | yes | yes | the cluster is in the fleet |
//! | no | yes | somebody has removed the cluster, so it stays out |

use windlass_api::ObjectKey;
use windlass_api::gitops::LASTING_FLAG;
use windlass_api::names::HUB_NAMESPACE;
use windlass_api::registry::keys::DISCOVERED_FROM;
use windlass_api::registry::reasons;

use super::outcome::{SourceOutcome, SourceState};
use super::settings::{DiscoverMode, Settings};
use super::source::{ClusterSource, SourceKind, SourcePhase};
use crate::join::pull::DEFAULT_ACCOUNT;

/// The longest name for which `fleet-member-NAME` is a valid namespace.
const LONGEST_WITH_AGENT: usize = 50;

/// The parts of a MemberCluster that decisions depend on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MemberSummary {
    pub name: String,
    /// The annotation that names its source.
    pub mark: Option<String>,
    /// The UID of its namespace `kube-system`.
    pub uid: Option<String>,
    pub is_push: bool,
    pub has_joined: bool,
    pub is_leaving: bool,
    /// Whether its deletion would delete what runs there.
    pub would_purge: bool,
    /// While its condition `Discovered` has the reason `ClusterChanged`, the UID that it had then. A replacement of
    /// the cluster outdates that condition.
    pub changed_from: Option<String>,
}

impl MemberSummary {
    pub(crate) fn uid_or_unknown(&self) -> &str {
        self.uid.as_deref().unwrap_or("unknown")
    }
}

/// The proof that a source's cluster has joined.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct JoinRecord {
    /// The name of its ConfigMap.
    pub name: String,
    /// The name of the cluster in the fleet.
    pub cluster: String,
    /// The UID of the cluster's namespace `kube-system`.
    pub uid: Option<String>,
    /// A version of the source that is known to lead to that cluster.
    pub version: Option<String>,
}

/// Which cluster the current version of a source leads to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SourceIdentity {
    NotAsked,
    Unknown(SourceOutcome),
    /// The UID of its namespace `kube-system`.
    Uid(String),
}

/// Whether the hub has the address of the current version of a source.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum AddressComparison {
    #[default]
    NotCompared,
    Current,
    /// The hub can't follow the source, for this reason.
    Outdated(SourceOutcome),
}

pub(crate) struct SourceDecisionInput<'a> {
    pub settings: &'a Settings,
    pub hub_uid: &'a str,
    pub key: &'a ObjectKey,
    /// `None` only if a complete list lacks the source.
    pub source: Option<&'a ClusterSource>,
    /// Another source that wants the same name.
    pub conflicting_source: Option<&'a ObjectKey>,
    pub identity: SourceIdentity,
    pub address: AddressComparison,
    /// The MemberCluster that names this source.
    pub member: Option<MemberSummary>,
    pub record: Option<JoinRecord>,
    /// The MemberCluster with the name that the source wants.
    pub namesake: Option<MemberSummary>,
    /// The MemberCluster with the source's identity.
    pub twin: Option<MemberSummary>,
    /// The record of any source with that identity.
    pub twin_record: Option<JoinRecord>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NextAction {
    /// Ask the cluster for its identity.
    Identify,
    /// Give the hub the address of the source, if it differs.
    FollowAddress,
    /// Join the cluster under this name.
    Join(String),
    Record(JoinRecord),
    /// Delete the record.
    Forget,
    /// Delete the MemberCluster.
    Leave,
    /// Copy the labels, and set the condition to True unless the outcome is a problem.
    Keep(SourceOutcome),
    /// Set the condition to False, and change nothing else.
    Hold(SourceOutcome),
    /// Change nothing.
    Report(SourceOutcome),
    /// Nothing is left of the source.
    End,
}

pub(crate) fn decide(facts: &SourceDecisionInput<'_>) -> NextAction {
    match (facts.source, &facts.member) {
        (Some(source), Some(member)) => decide_for_member(facts, source, member),
        (Some(source), None) => decide_for_non_member(facts, source),
        (None, Some(member)) if member.is_leaving => NextAction::End,
        (None, Some(member)) => NextAction::Hold(source_missing_outcome(facts, member)),
        (None, None) if facts.record.is_some() => NextAction::Forget,
        (None, None) => NextAction::End,
    }
}

fn decide_for_member(
    facts: &SourceDecisionInput<'_>,
    source: &ClusterSource,
    member: &MemberSummary,
) -> NextAction {
    let known = known_uid(facts, source);
    let is_changed = match (known, &member.uid) {
        (Some(known), Some(uid)) => known != uid,
        _ => member.changed_from.as_deref() == Some(member.uid_or_unknown()),
    };
    let unchecked = match &facts.identity {
        SourceIdentity::Unknown(why) if why.state == SourceState::Failed && known.is_none() => {
            Some(why)
        }
        _ => None,
    };
    let is_finished = member.has_joined || member.is_leaving;
    match (&source.phase, &facts.record) {
        (SourcePhase::Deleting, _) if member.is_leaving => {
            NextAction::Report(cluster_deleted_outcome())
        }
        (_, None) if is_finished => NextAction::Record(build_join_record(facts, source, member)),
        (_, Some(_)) if member.is_leaving && should_identify(facts, source) => NextAction::Identify,
        (SourcePhase::Starting, Some(_)) if member.is_leaving => {
            NextAction::Report(control_plane_pending_outcome())
        }
        (_, Some(_)) if member.is_leaving && is_changed => {
            NextAction::Report(still_leaving_outcome(member))
        }
        (_, Some(record)) if member.is_leaving => {
            NextAction::Report(removed_from_fleet_outcome(record))
        }
        _ if is_changed && !should_identify(facts, source) => {
            NextAction::Hold(cluster_changed_outcome(facts, member))
        }
        (SourcePhase::Deleting, _) if facts.settings.mode != DiscoverMode::Watch => {
            NextAction::Report(cluster_deleted_outcome())
        }
        (SourcePhase::Deleting, _) if member.would_purge => {
            NextAction::Hold(would_purge_outcome(member))
        }
        (SourcePhase::Deleting, _) => NextAction::Leave,
        (SourcePhase::Excluded(outcome), _) => NextAction::Hold(outcome.clone()),
        // This may be a new cluster under an old name, so its labels must wait, too.
        (SourcePhase::Starting, _) => NextAction::Report(control_plane_pending_outcome()),
        (SourcePhase::Ready, None) => match require_identity(facts, source) {
            Ok(_) => NextAction::Join(member.name.clone()),
            Err(step) => step,
        },
        (SourcePhase::Ready, Some(_)) if should_identify(facts, source) => NextAction::Identify,
        // The changed source may lead to another cluster, whose labels this one must not get.
        (SourcePhase::Ready, Some(_)) if let Some(failure) = unchecked => {
            NextAction::Report(failure.clone())
        }
        (SourcePhase::Ready, Some(old)) if old.uid != member.uid || old.cluster != member.name => {
            NextAction::Record(build_join_record(facts, source, member))
        }
        (SourcePhase::Ready, Some(_)) => decide_address_update(facts, member),
    }
}

/// A source that nobody had to ask has not changed, and neither has its address.
fn decide_address_update(facts: &SourceDecisionInput<'_>, member: &MemberSummary) -> NextAction {
    let has_answered =
        matches!(&facts.identity, SourceIdentity::Uid(uid) if Some(uid) == member.uid.as_ref());
    match &facts.address {
        // A process that installs agents may not read the hub's credentials.
        AddressComparison::NotCompared
            if has_answered && member.is_push && !facts.settings.has_agents =>
        {
            NextAction::FollowAddress
        }
        AddressComparison::Outdated(outcome) if member.is_push => NextAction::Keep(outcome.clone()),
        _ => NextAction::Keep(SourceState::Joined.to_outcome(
            reasons::SOURCE_FOUND,
            format!("{} describes this cluster", describe_source(facts)),
        )),
    }
}

fn decide_for_non_member(facts: &SourceDecisionInput<'_>, source: &ClusterSource) -> NextAction {
    match (&source.phase, &facts.record) {
        (SourcePhase::Deleting, Some(_)) => return NextAction::Forget,
        (SourcePhase::Deleting, None) => return NextAction::Report(cluster_deleted_outcome()),
        (SourcePhase::Excluded(outcome), _) => return NextAction::Report(outcome.clone()),
        (SourcePhase::Starting, _) => return NextAction::Report(control_plane_pending_outcome()),
        (SourcePhase::Ready, Some(_)) if should_identify(facts, source) => {
            return NextAction::Identify;
        }
        (SourcePhase::Ready, Some(record)) if facts.twin.is_none() => {
            let uids = known_uid(facts, source).zip(record.uid.as_ref());
            if uids.is_none_or(|(now, before)| now == before) {
                return NextAction::Report(removed_from_fleet_outcome(record));
            }
        }
        (SourcePhase::Ready, _) => {}
    }
    let asked = require_identity(facts, source);
    NextAction::Report(match (&asked, &facts.twin, &facts.twin_record) {
        (Err(NextAction::Identify), ..) => return NextAction::Identify,
        (Ok(uid), ..) if *uid == facts.hub_uid => SourceState::Skipped.to_outcome(
            reasons::CLUSTER_IS_THE_HUB,
            "this is the hub's own cluster, which can't be a member",
        ),
        (Ok(_), Some(twin), _) => already_in_fleet_outcome(facts, twin),
        (Ok(_), None, Some(record)) => removed_from_fleet_outcome(record),
        _ => match (require_unused_name(facts, source), asked) {
            (Err(outcome), _) => outcome,
            (Ok(_), Err(step)) => return step,
            // With the record of an earlier cluster, an interrupted join would look finished.
            (Ok(_), Ok(_)) if facts.record.is_some() => return NextAction::Forget,
            (Ok(name), Ok(_)) => return NextAction::Join(name.to_owned()),
        },
    })
}

/// The source's identity, from this process or else from the record. A source that has not changed since its join
/// needs no request, so its credentials are not used again.
fn known_uid<'a>(facts: &'a SourceDecisionInput<'_>, source: &ClusterSource) -> Option<&'a String> {
    if let SourceIdentity::Uid(uid) = &facts.identity {
        return Some(uid);
    }
    let record = facts.record.as_ref()?;
    let is_current = record.version.is_some() && record.version == source.version;
    record.uid.as_ref().filter(|_| is_current)
}

fn should_identify(facts: &SourceDecisionInput<'_>, source: &ClusterSource) -> bool {
    source.phase == SourcePhase::Ready
        && source.version.is_some()
        && facts.identity == SourceIdentity::NotAsked
        && known_uid(facts, source).is_none()
}

/// The identity of a cluster that is about to join, or what comes first.
fn require_identity<'a>(
    facts: &'a SourceDecisionInput<'_>,
    source: &ClusterSource,
) -> Result<&'a str, NextAction> {
    match &facts.identity {
        _ if source.version.is_none() => Err(NextAction::Report(SourceState::Waiting.to_outcome(
            reasons::WAITING_FOR_SECRET,
            format!("Secret {}-kubeconfig does not exist yet", facts.key),
        ))),
        SourceIdentity::NotAsked => Err(NextAction::Identify),
        SourceIdentity::Unknown(outcome) => Err(NextAction::Report(outcome.clone())),
        SourceIdentity::Uid(uid) => Ok(uid),
    }
}

/// Two new sources with one name are both refused: placements choose clusters by name, so chance must not decide.
fn require_unused_name<'a>(
    facts: &SourceDecisionInput<'_>,
    source: &'a ClusterSource,
) -> Result<&'a str, SourceOutcome> {
    let rename = facts.settings.kind.how_to_rename();
    let refuse = |reason, why: &str| {
        Err(SourceState::Refused.to_outcome(reason, format!("{why}; {rename}")))
    };
    match (&source.name, &facts.namesake, facts.conflicting_source) {
        (Err(why), ..) => refuse(reasons::INVALID_NAME, why),
        (Ok(name), ..)
            if facts.settings.has_agents
                && (name.len() > LONGEST_WITH_AGENT || name.contains('.')) =>
        {
            refuse(
                reasons::INVALID_NAME,
                &format!(
                    "the name {name} has dots or more than {LONGEST_WITH_AGENT} characters, so it can't have an agent"
                ),
            )
        }
        (Ok(name), ..) if facts.settings.has_agents && name == DEFAULT_ACCOUNT => refuse(
            reasons::INVALID_NAME,
            &format!("a cluster with an agent can't have the name {name}"),
        ),
        (Ok(_), Some(other), _) if other.is_leaving => Err(still_leaving_outcome(other)),
        (Ok(name), Some(other), _) => {
            let whose = describe_member_origin(other);
            refuse(
                reasons::NAME_TAKEN,
                &format!("the name {name} belongs to a cluster {whose}"),
            )
        }
        (Ok(name), None, Some(conflicting_source)) => {
            let conflicting_source = facts.settings.describe(conflicting_source);
            refuse(
                reasons::NAME_TAKEN,
                &format!("{conflicting_source} also wants the name {name}"),
            )
        }
        (Ok(name), None, None) => Ok(name),
    }
}

fn build_join_record(
    facts: &SourceDecisionInput<'_>,
    source: &ClusterSource,
    member: &MemberSummary,
) -> JoinRecord {
    let is_proven = member.uid.is_some() && known_uid(facts, source) == member.uid.as_ref();
    JoinRecord {
        name: facts.settings.record_name(facts.key),
        cluster: member.name.clone(),
        uid: member.uid.clone(),
        version: source.version.clone().filter(|_| is_proven),
    }
}

fn describe_source(facts: &SourceDecisionInput<'_>) -> String {
    facts.settings.describe(facts.key)
}

fn describe_member_origin(member: &MemberSummary) -> String {
    match &member.mark {
        Some(mark) => format!("that was discovered from {mark}"),
        None => "that somebody joined by hand".to_owned(),
    }
}

fn control_plane_pending_outcome() -> SourceOutcome {
    SourceState::Waiting.to_outcome(
        reasons::WAITING_FOR_CONTROL_PLANE,
        "the control plane is not initialized yet",
    )
}

fn still_leaving_outcome(earlier: &MemberSummary) -> SourceOutcome {
    let name = &earlier.name;
    SourceState::Waiting.to_outcome(
        reasons::WAITING_FOR_NAME,
        format!("an earlier cluster with the name {name} is still leaving"),
    )
}

fn cluster_deleted_outcome() -> SourceOutcome {
    SourceState::Skipped.to_outcome(reasons::CLUSTER_DELETED, "the Cluster is being deleted")
}

fn source_missing_outcome(
    facts: &SourceDecisionInput<'_>,
    member: &MemberSummary,
) -> SourceOutcome {
    SourceState::Refused.to_outcome(
        reasons::SOURCE_MISSING,
        format!(
            "{} no longer exists or is no longer selected; the cluster stays in the fleet. To remove it: windlass \
             leave {}",
            describe_source(facts),
            member.name
        ),
    )
}

/// The message has the member's UID, so that it no longer applies after the cluster was replaced.
fn cluster_changed_outcome(
    facts: &SourceDecisionInput<'_>,
    member: &MemberSummary,
) -> SourceOutcome {
    let (name, uid) = (&member.name, member.uid_or_unknown());
    // Many tools give all their contexts the same name.
    let add = match facts.settings.kind {
        kind @ SourceKind::Kubeconfig => format!("To add the cluster, {}. ", kind.how_to_rename()),
        _ => String::new(),
    };
    SourceState::Refused.to_outcome(
        reasons::CLUSTER_CHANGED,
        format!(
            "{} leads to another cluster than {name}, whose namespace kube-system has the UID {uid}; nothing was \
             changed. {add}To give the new cluster the name, labels and placements: windlass join {name} --replace \
             --member-context CONTEXT",
            describe_source(facts)
        ),
    )
}

fn would_purge_outcome(member: &MemberSummary) -> SourceOutcome {
    SourceState::Refused.to_outcome(
        reasons::PURGE_REQUESTED,
        format!(
            "the Cluster is being deleted, but the annotation windlass.dev/purge on {name} would delete what runs \
             there; remove the annotation, or run: windlass leave {name}",
            name = member.name
        ),
    )
}

fn removed_from_fleet_outcome(record: &JoinRecord) -> SourceOutcome {
    SourceState::Skipped.to_outcome(
        reasons::REMOVED_FROM_FLEET,
        format!(
            "somebody has removed {} from the fleet; to let it join again: kubectl delete configmap {} -n \
             {HUB_NAMESPACE}",
            record.cluster, record.name
        ),
    )
}

fn already_in_fleet_outcome(
    facts: &SourceDecisionInput<'_>,
    twin: &MemberSummary,
) -> SourceOutcome {
    let (name, whose) = (&twin.name, describe_member_origin(twin));
    let mut message = format!("this is {name}, a cluster {whose}");
    if facts.settings.kind != SourceKind::Kubeconfig {
        let mark = facts.settings.source_ref(facts.key);
        message += &format!(
            "; to let this source manage it: kubectl annotate --overwrite membercluster {name} \
             {DISCOVERED_FROM}={mark} {LASTING_FLAG}"
        );
    }
    SourceState::Skipped.to_outcome(reasons::ALREADY_IN_FLEET, message)
}

#[cfg(test)]
mod tests;
