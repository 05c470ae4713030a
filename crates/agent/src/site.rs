//! Whether the agent runs on the cluster that the hub means. Pure.
//!
//! The hub puts the UIDs of namespace `kube-system` into the InternalMemberCluster, so the agent can compare them
//! before it applies anything, even if Works are already waiting.

use kube::ResourceExt;
use windlass_api::pull::InternalMemberCluster;
use windlass_api::registry::keys::{CLUSTER_UID, HUB_UID};

/// Where the agent runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AgentLocation {
    /// On the member, as far as anybody knows.
    Member,
    /// On the hub's own cluster, where it would overwrite the sources of placements.
    Hub,
    /// On another cluster than the one with this name. The text says what to do.
    Another(String),
}

impl AgentLocation {
    /// `uid` is that of the agent's cluster, if the agent may read it.
    pub(crate) fn of(object: &InternalMemberCluster, uid: Option<&str>) -> Self {
        let Some(uid) = uid else { return Self::Member };
        let (name, annotations) = (object.name_any(), object.annotations());
        match annotations.get(CLUSTER_UID) {
            Some(expected) if expected != uid => Self::Another(format!(
                "An agent for {name} runs on a cluster with the UID {uid}, but the annotation {CLUSTER_UID} of \
                 MemberCluster {name} has {expected}, so that agent applies nothing; remove it, or if its cluster \
                 replaces the earlier one, run windlass join {name} --pull --replace --member-context CONTEXT"
            )),
            _ if annotations.get(HUB_UID).is_some_and(|hub| hub == uid) => Self::Hub,
            _ => Self::Member,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agent_is_refused_only_with_evidence() {
        for (uid, recorded, expected) in [
            (Some("east"), Some("east"), "Member"),
            (Some("east"), None, "Member"),
            (None, Some("east"), "Member"),
            (Some("west"), Some("east"), "Another"),
            (Some("hub"), None, "Hub"),
            (Some("hub"), Some("hub"), "Hub"),
            (Some("hub"), Some("east"), "Another"),
        ] {
            let mut object = InternalMemberCluster::default();
            let annotations = object.annotations_mut();
            annotations.insert(HUB_UID.to_owned(), "hub".to_owned());
            annotations.extend(recorded.map(|uid| (CLUSTER_UID.to_owned(), uid.to_owned())));
            let site = format!("{:?}", AgentLocation::of(&object, uid));
            assert!(site.starts_with(expected), "{uid:?} {recorded:?}: {site}");
        }
    }
}
