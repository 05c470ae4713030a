//! The user's own credentials for member clusters, and the check that they lead to the right cluster. The hub has no
//! credentials for a cluster with an agent.

use std::collections::BTreeSet;
use std::sync::Arc;

use k8s_openapi::api::core::v1::Namespace;
use kube::config::Kubeconfig;
use kube::{Api, Client, ResourceExt};
use windlass_api::member::MemberCluster;
use windlass_api::names::member_namespace;
use windlass_api::registry::keys;
use windlass_api::text;
use windlass_api::work::AppliedWork;
use windlass_cluster::ApiError;
use windlass_cluster::cache::once;
use windlass_cluster::error::none_if_refused_or_missing;

use crate::objects;

/// Stands for the name of each cluster in `--member-context` and `--member-kubeconfig`.
pub const PLACEHOLDER: &str = "{cluster}";

type KubeconfigLookup = dyn Fn(&str) -> Result<Kubeconfig, String> + Send + Sync;

/// The credentials that a user has given for member clusters. By default there are none.
#[derive(Clone, Default)]
pub struct Credentials(GivenKubeconfigs);

#[derive(Clone, Default)]
enum GivenKubeconfigs {
    #[default]
    Nothing,
    One(Option<String>, Arc<Kubeconfig>),
    Each(Arc<KubeconfigLookup>),
}

impl Credentials {
    /// Credentials for one cluster. Without a name, they are for the member that they lead to.
    pub fn one(cluster: Option<&str>, kubeconfig: Kubeconfig) -> Self {
        Self(GivenKubeconfigs::One(
            cluster.map(str::to_owned),
            Arc::new(kubeconfig),
        ))
    }

    /// Credentials for each cluster whose name `lookup` finds. Its error says what is missing.
    pub fn each(
        lookup: impl Fn(&str) -> Result<Kubeconfig, String> + Send + Sync + 'static,
    ) -> Self {
        Self(GivenKubeconfigs::Each(Arc::new(lookup)))
    }

    /// The credentials whose cluster is not known yet.
    pub(crate) fn unassigned_kubeconfig(&self) -> Option<&Kubeconfig> {
        match &self.0 {
            GivenKubeconfigs::One(None, kubeconfig) => Some(kubeconfig),
            _ => None,
        }
    }

    /// The credentials for a cluster, or why they are missing. `None` if the user did not mean this cluster.
    pub(crate) fn kubeconfig_for(&self, cluster: &str) -> Option<Result<Kubeconfig, String>> {
        match &self.0 {
            GivenKubeconfigs::One(Some(name), kubeconfig) if name == cluster => {
                Some(Ok(Kubeconfig::clone(kubeconfig)))
            }
            GivenKubeconfigs::Each(lookup) => Some(lookup(cluster)),
            _ => None,
        }
    }
}

/// The flag that gives credentials for this many clusters, after a space.
pub fn flag_for(clusters: usize) -> String {
    match clusters {
        1 => " --member-context CONTEXT".to_owned(),
        _ => format!(" --member-context '{PLACEHOLDER}'"),
    }
}

/// What identifies a cluster, as far as the user may read it.
#[derive(Default)]
pub(crate) struct MemberIdentity {
    /// The UID of its namespace `kube-system`.
    pub uid: Option<String>,
    /// The namespaces on a hub that its AppliedWorks come from.
    namespaces: BTreeSet<String>,
}

impl MemberIdentity {
    /// Reads only the UID.
    pub(crate) async fn read(client: &Client) -> Result<Self, ApiError> {
        let api = Api::<Namespace>::all(client.clone());
        let found = none_if_refused_or_missing(objects::get(&api, "kube-system").await)?.flatten();
        Ok(Self {
            uid: found.and_then(|namespace| namespace.metadata.uid),
            ..Self::default()
        })
    }

    /// Adds the AppliedWorks, for a cluster that the UID does not identify.
    pub(crate) async fn read_applied_works(&mut self, client: &Client) -> Result<(), ApiError> {
        let found = once::list::<AppliedWork>(&Api::all(client.clone()), None).await;
        let works = none_if_refused_or_missing(found)?
            .unwrap_or_default()
            .objects
            .into_iter();
        let namespaces = works.map(|work| work.spec.work_namespace);
        self.namespaces
            .extend(namespaces.filter(|namespace| !namespace.is_empty()));
        Ok(())
    }

    /// Whether this is the cluster, according to the UID. `None` if either side's is unknown.
    pub(crate) fn has_uid_of(&self, cluster: &MemberCluster) -> Option<bool> {
        Some(cluster.annotations().get(keys::CLUSTER_UID)? == self.uid.as_ref()?)
    }

    /// Whether this is the cluster. Without UIDs, an AppliedWork for its name decides.
    pub(crate) fn matches_cluster(&self, cluster: &MemberCluster) -> bool {
        self.has_uid_of(cluster).unwrap_or_else(|| {
            self.namespaces
                .contains(&member_namespace(&cluster.name_any()))
        })
    }

    /// Describes this cluster if something shows that it is not `wanted`. `hub` is the hub's UID.
    pub(crate) fn describe_mismatch(
        &self,
        wanted: &MemberCluster,
        fleet: &[Arc<MemberCluster>],
        hub: Option<&str>,
    ) -> Option<String> {
        if self.matches_cluster(wanted) {
            return None;
        }
        if let Some(other) = fleet.iter().find(|it| self.has_uid_of(it) == Some(true)) {
            return Some(format!("cluster {}", other.name_any()));
        }
        if hub.is_some() && hub == self.uid.as_deref() {
            return Some("the hub".to_owned());
        }
        if let Some((recorded, uid)) = wanted
            .annotations()
            .get(keys::CLUSTER_UID)
            .zip(self.uid.as_ref())
        {
            return Some(format!(
                "a cluster whose namespace kube-system has the UID {uid} instead of {recorded}"
            ));
        }
        (!self.namespaces.is_empty()).then(|| {
            let namespaces = text::some_of(&self.namespaces, 3);
            format!("a cluster whose AppliedWorks come from {namespaces}")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(name: &str, uid: Option<&str>) -> Arc<MemberCluster> {
        let mut cluster = MemberCluster::new(name, Default::default());
        let recorded = uid.map(|uid| (keys::CLUSTER_UID.to_owned(), uid.to_owned()));
        cluster.annotations_mut().extend(recorded);
        Arc::new(cluster)
    }

    #[test]
    fn uid_identifies_a_cluster_and_otherwise_its_applied_works_do() {
        // The UID that the hub records for east, the UID that was read, whose AppliedWorks were read, and what the
        // cluster is instead.
        let rows = [
            (Some("e"), Some("e"), &["west"][..], None),
            (Some("e"), Some("w"), &["east"], Some("cluster west")),
            (Some("e"), Some("h"), &[], Some("the hub")),
            (Some("e"), Some("x"), &["east"], Some("UID x instead of e")),
            (Some("e"), None, &["east"], None),
            (Some("e"), None, &["far"], Some("from fleet-member-far")),
            (Some("e"), None, &[], None),
            (None, Some("x"), &["east", "former"], None),
            (None, Some("x"), &["far"], Some("from fleet-member-far")),
            (None, Some("w"), &[], Some("cluster west")),
            (None, Some("h"), &[], Some("the hub")),
            (None, Some("x"), &[], None),
        ];
        for (recorded, uid, works, expected) in rows {
            let fleet = [cluster("east", recorded), cluster("west", Some("w"))];
            let identity = MemberIdentity {
                uid: uid.map(str::to_owned),
                namespaces: works.iter().map(|name| member_namespace(name)).collect(),
            };
            match (
                identity.describe_mismatch(&fleet[0], &fleet, Some("h")),
                expected,
            ) {
                (None, None) => {}
                (Some(other), Some(words)) => assert!(other.contains(words), "{other}"),
                (other, _) => panic!("{recorded:?} {uid:?} {works:?}: {other:?}"),
            }
        }
    }
}
