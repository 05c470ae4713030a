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
use windlass_api::names::HUB_NAMESPACE;
use windlass_api::registry::keys::DISCOVERED_FROM;
use windlass_api::registry::reasons;

use super::outcome::{SourceOutcome, SourceState};
use super::settings::{Mode, Settings};
use super::source::{Phase, Source, SourceKind};
use crate::join::pull::DEFAULT_ACCOUNT;

/// The longest name for which `fleet-member-NAME` is a valid namespace.
const LONGEST_WITH_AGENT: usize = 50;

/// The parts of a MemberCluster that decisions depend on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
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

impl Member {
    pub fn uid_or_unknown(&self) -> &str {
        self.uid.as_deref().unwrap_or("unknown")
    }
}

/// The proof that a source's cluster has joined.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JoinProof {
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
pub enum Identity {
    NotAsked,
    Unknown(SourceOutcome),
    /// The UID of its namespace `kube-system`.
    Uid(String),
}

/// Whether the hub has the address of the current version of a source.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Address {
    #[default]
    NotCompared,
    Current,
    /// The hub can't follow the source, for this reason.
    Outdated(SourceOutcome),
}

pub struct SourceFacts<'a> {
    pub settings: &'a Settings,
    pub hub_uid: &'a str,
    pub key: &'a ObjectKey,
    /// `None` only if a complete list lacks the source.
    pub source: Option<&'a Source>,
    /// Another source that wants the same name.
    pub rival: Option<&'a ObjectKey>,
    pub identity: Identity,
    pub address: Address,
    /// The MemberCluster that names this source.
    pub member: Option<Member>,
    pub record: Option<JoinProof>,
    /// The MemberCluster with the name that the source wants.
    pub namesake: Option<Member>,
    /// The MemberCluster with the source's identity.
    pub twin: Option<Member>,
    /// The record of any source with that identity.
    pub twin_record: Option<JoinProof>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NextAction {
    /// Ask the cluster for its identity.
    Identify,
    /// Give the hub the address of the source, if it differs.
    FollowAddress,
    /// Join the cluster under this name.
    Join(String),
    Record(JoinProof),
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

pub fn decide(facts: &SourceFacts<'_>) -> NextAction {
    match (facts.source, &facts.member) {
        (Some(source), Some(member)) => for_member(facts, source, member),
        (Some(source), None) => for_outsider(facts, source),
        (None, Some(member)) if member.is_leaving => NextAction::End,
        (None, Some(member)) => NextAction::Hold(missing(facts, member)),
        (None, None) if facts.record.is_some() => NextAction::Forget,
        (None, None) => NextAction::End,
    }
}

fn for_member(facts: &SourceFacts<'_>, source: &Source, member: &Member) -> NextAction {
    let known = known_uid(facts, source);
    let is_changed = match (known, &member.uid) {
        (Some(known), Some(uid)) => known != uid,
        _ => member.changed_from.as_deref() == Some(member.uid_or_unknown()),
    };
    let unchecked = match &facts.identity {
        Identity::Unknown(why) if why.state == SourceState::Failed && known.is_none() => Some(why),
        _ => None,
    };
    let is_finished = member.has_joined || member.is_leaving;
    match (&source.phase, &facts.record) {
        (Phase::Deleting, _) if member.is_leaving => NextAction::Report(deleted()),
        (_, None) if is_finished => NextAction::Record(record(facts, source, member)),
        (_, Some(_)) if member.is_leaving && should_ask(facts, source) => NextAction::Identify,
        (Phase::Starting, Some(_)) if member.is_leaving => NextAction::Report(starting()),
        (_, Some(_)) if member.is_leaving && is_changed => {
            NextAction::Report(still_leaving(member))
        }
        (_, Some(record)) if member.is_leaving => NextAction::Report(removed(record)),
        _ if is_changed && !should_ask(facts, source) => NextAction::Hold(changed(facts, member)),
        (Phase::Deleting, _) if facts.settings.mode != Mode::Watch => NextAction::Report(deleted()),
        (Phase::Deleting, _) if member.would_purge => NextAction::Hold(would_purge(member)),
        (Phase::Deleting, _) => NextAction::Leave,
        (Phase::Excluded(outcome), _) => NextAction::Hold(outcome.clone()),
        // This may be a new cluster under an old name, so its labels must wait, too.
        (Phase::Starting, _) => NextAction::Report(starting()),
        (Phase::Ready, None) => match ask(facts, source) {
            Ok(_) => NextAction::Join(member.name.clone()),
            Err(step) => step,
        },
        (Phase::Ready, Some(_)) if should_ask(facts, source) => NextAction::Identify,
        // The changed source may lead to another cluster, whose labels this one must not get.
        (Phase::Ready, Some(_)) if let Some(failure) = unchecked => {
            NextAction::Report(failure.clone())
        }
        (Phase::Ready, Some(old)) if old.uid != member.uid || old.cluster != member.name => {
            NextAction::Record(record(facts, source, member))
        }
        (Phase::Ready, Some(_)) => in_order(facts, member),
    }
}

/// A source that nobody had to ask has not changed, and neither has its address.
fn in_order(facts: &SourceFacts<'_>, member: &Member) -> NextAction {
    let has_answered =
        matches!(&facts.identity, Identity::Uid(uid) if Some(uid) == member.uid.as_ref());
    match &facts.address {
        // A process that installs agents may not read the hub's credentials.
        Address::NotCompared if has_answered && member.is_push && !facts.settings.has_agents => {
            NextAction::FollowAddress
        }
        Address::Outdated(outcome) if member.is_push => NextAction::Keep(outcome.clone()),
        _ => NextAction::Keep(SourceState::Joined.because(
            reasons::SOURCE_FOUND,
            format!("{} describes this cluster", described(facts)),
        )),
    }
}

fn for_outsider(facts: &SourceFacts<'_>, source: &Source) -> NextAction {
    match (&source.phase, &facts.record) {
        (Phase::Deleting, Some(_)) => return NextAction::Forget,
        (Phase::Deleting, None) => return NextAction::Report(deleted()),
        (Phase::Excluded(outcome), _) => return NextAction::Report(outcome.clone()),
        (Phase::Starting, _) => return NextAction::Report(starting()),
        (Phase::Ready, Some(_)) if should_ask(facts, source) => return NextAction::Identify,
        (Phase::Ready, Some(record)) if facts.twin.is_none() => {
            let uids = known_uid(facts, source).zip(record.uid.as_ref());
            if uids.is_none_or(|(now, before)| now == before) {
                return NextAction::Report(removed(record));
            }
        }
        (Phase::Ready, _) => {}
    }
    let asked = ask(facts, source);
    NextAction::Report(match (&asked, &facts.twin, &facts.twin_record) {
        (Err(NextAction::Identify), ..) => return NextAction::Identify,
        (Ok(uid), ..) if *uid == facts.hub_uid => SourceState::Skipped.because(
            reasons::CLUSTER_IS_THE_HUB,
            "this is the hub's own cluster, which can't be a member",
        ),
        (Ok(_), Some(twin), _) => in_the_fleet(facts, twin),
        (Ok(_), None, Some(record)) => removed(record),
        _ => match (free_name(facts, source), asked) {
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
fn known_uid<'a>(facts: &'a SourceFacts<'_>, source: &Source) -> Option<&'a String> {
    if let Identity::Uid(uid) = &facts.identity {
        return Some(uid);
    }
    let record = facts.record.as_ref()?;
    let is_current = record.version.is_some() && record.version == source.version;
    record.uid.as_ref().filter(|_| is_current)
}

fn should_ask(facts: &SourceFacts<'_>, source: &Source) -> bool {
    source.phase == Phase::Ready
        && source.version.is_some()
        && facts.identity == Identity::NotAsked
        && known_uid(facts, source).is_none()
}

/// The identity of a cluster that is about to join, or what comes first.
fn ask<'a>(facts: &'a SourceFacts<'_>, source: &Source) -> Result<&'a str, NextAction> {
    match &facts.identity {
        _ if source.version.is_none() => Err(NextAction::Report(SourceState::Waiting.because(
            reasons::WAITING_FOR_SECRET,
            format!("Secret {}-kubeconfig does not exist yet", facts.key),
        ))),
        Identity::NotAsked => Err(NextAction::Identify),
        Identity::Unknown(outcome) => Err(NextAction::Report(outcome.clone())),
        Identity::Uid(uid) => Ok(uid),
    }
}

/// Two new sources with one name are both refused: placements choose clusters by name, so chance must not decide.
fn free_name<'a>(facts: &SourceFacts<'_>, source: &'a Source) -> Result<&'a str, SourceOutcome> {
    let rename = facts.settings.kind.how_to_rename();
    let refuse =
        |reason, why: &str| Err(SourceState::Refused.because(reason, format!("{why}; {rename}")));
    match (&source.name, &facts.namesake, facts.rival) {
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
        (Ok(_), Some(other), _) if other.is_leaving => Err(still_leaving(other)),
        (Ok(name), Some(other), _) => {
            let whose = whose(other);
            refuse(
                reasons::NAME_TAKEN,
                &format!("the name {name} belongs to a cluster {whose}"),
            )
        }
        (Ok(name), None, Some(rival)) => {
            let rival = facts.settings.describe(rival);
            refuse(
                reasons::NAME_TAKEN,
                &format!("{rival} also wants the name {name}"),
            )
        }
        (Ok(name), None, None) => Ok(name),
    }
}

fn record(facts: &SourceFacts<'_>, source: &Source, member: &Member) -> JoinProof {
    let is_proven = member.uid.is_some() && known_uid(facts, source) == member.uid.as_ref();
    JoinProof {
        name: facts.settings.record_name(facts.key),
        cluster: member.name.clone(),
        uid: member.uid.clone(),
        version: source.version.clone().filter(|_| is_proven),
    }
}

fn described(facts: &SourceFacts<'_>) -> String {
    facts.settings.describe(facts.key)
}

fn whose(member: &Member) -> String {
    match &member.mark {
        Some(mark) => format!("that was discovered from {mark}"),
        None => "that somebody joined by hand".to_owned(),
    }
}

fn starting() -> SourceOutcome {
    SourceState::Waiting.because(
        reasons::WAITING_FOR_CONTROL_PLANE,
        "the control plane is not initialized yet",
    )
}

fn still_leaving(earlier: &Member) -> SourceOutcome {
    let name = &earlier.name;
    SourceState::Waiting.because(
        reasons::WAITING_FOR_NAME,
        format!("an earlier cluster with the name {name} is still leaving"),
    )
}

fn deleted() -> SourceOutcome {
    SourceState::Skipped.because(reasons::CLUSTER_DELETED, "the Cluster is being deleted")
}

fn missing(facts: &SourceFacts<'_>, member: &Member) -> SourceOutcome {
    SourceState::Refused.because(
        reasons::SOURCE_MISSING,
        format!(
            "{} no longer exists or is no longer selected; the cluster stays in the fleet. To remove it: windlass \
             leave {}",
            described(facts),
            member.name
        ),
    )
}

/// The message has the member's UID, so that it no longer applies after the cluster was replaced.
fn changed(facts: &SourceFacts<'_>, member: &Member) -> SourceOutcome {
    let (name, uid) = (&member.name, member.uid_or_unknown());
    // Many tools give all their contexts the same name.
    let add = match facts.settings.kind {
        kind @ SourceKind::Kubeconfig => format!("To add the cluster, {}. ", kind.how_to_rename()),
        _ => String::new(),
    };
    SourceState::Refused.because(
        reasons::CLUSTER_CHANGED,
        format!(
            "{} leads to another cluster than {name}, whose namespace kube-system has the UID {uid}; nothing was \
             changed. {add}To give the new cluster the name, labels and placements: windlass join {name} --replace \
             --member-context CONTEXT",
            described(facts)
        ),
    )
}

fn would_purge(member: &Member) -> SourceOutcome {
    SourceState::Refused.because(
        reasons::PURGE_REQUESTED,
        format!(
            "the Cluster is being deleted, but the annotation windlass.dev/purge on {name} would delete what runs \
             there; remove the annotation, or run: windlass leave {name}",
            name = member.name
        ),
    )
}

fn removed(record: &JoinProof) -> SourceOutcome {
    SourceState::Skipped.because(
        reasons::REMOVED_FROM_FLEET,
        format!(
            "somebody has removed {} from the fleet; to let it join again: kubectl delete configmap {} -n \
             {HUB_NAMESPACE}",
            record.cluster, record.name
        ),
    )
}

fn in_the_fleet(facts: &SourceFacts<'_>, twin: &Member) -> SourceOutcome {
    let (name, whose) = (&twin.name, whose(twin));
    let mut message = format!("this is {name}, a cluster {whose}");
    if facts.settings.kind != SourceKind::Kubeconfig {
        let mark = facts.settings.mark(facts.key);
        message += &format!(
            "; to let this source manage it: kubectl annotate --overwrite membercluster {name} \
             {DISCOVERED_FROM}={mark}"
        );
    }
    SourceState::Skipped.because(reasons::ALREADY_IN_FLEET, message)
}
