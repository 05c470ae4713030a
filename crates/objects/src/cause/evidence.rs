//! Collects the revisions, Pods, claims and events of some workloads from lists that may contain many other objects.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::objects::{Claim, Event, Metadata, Pod, Revision};
use super::workload::{Workload, WorkloadKind};

/// A kind that a diagnosis lists. Lists must be added to [`Evidence`] in this order, so that owners come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Source {
    /// The revisions of Deployments.
    ReplicaSets,
    /// The revisions of DaemonSets.
    ControllerRevisions,
    /// The Pods of all kinds of workloads.
    Pods,
    /// The PersistentVolumeClaims that unscheduled Pods may be waiting for.
    Claims,
    /// The events of workloads and their Pods.
    Events,
}

impl Source {
    /// Returns the plural resource name, as used in URLs and RBAC rules.
    #[must_use]
    pub const fn resource(self) -> &'static str {
        match self {
            Self::ReplicaSets => "replicasets",
            Self::ControllerRevisions => "controllerrevisions",
            Self::Pods => "pods",
            Self::Claims => "persistentvolumeclaims",
            Self::Events => "events",
        }
    }

    /// Returns the status message for a hub that lacks permission to list this kind.
    #[must_use]
    pub fn missing_right(self) -> String {
        format!(
            "the hub can't find the cause, because it has no right to list {} on the cluster",
            self.resource()
        )
    }
}

/// The listed objects that a diagnosis is based on.
#[derive(Debug, Default)]
pub struct Evidence {
    /// The UIDs of the workloads, and of the objects that they own.
    uids: BTreeSet<String>,
    /// The revisions, keyed by the UID of the owning workload.
    revisions: BTreeMap<String, Vec<Revision>>,
    /// The Pods, keyed by the UID of their controller.
    pods: BTreeMap<String, Vec<Pod>>,
    /// The events, keyed by the UID of the involved object.
    events: BTreeMap<String, Vec<Event>>,
    /// The PVCs, keyed by namespace and name. `None` if they were not listed.
    claims: Option<BTreeMap<(String, String), Claim>>,
    denied: BTreeSet<Source>,
}

#[derive(Deserialize)]
struct EvidenceListPage<T> {
    metadata: Option<PageMetadata>,
    items: Option<Vec<T>>,
}

#[derive(Deserialize)]
struct PageMetadata {
    #[serde(rename = "continue")]
    next: Option<String>,
}

/// Passes each item of a page to `add`, and returns the token of the next page.
fn read_list_page<T: DeserializeOwned>(
    page: &str,
    add: impl FnMut(T),
) -> serde_json::Result<Option<String>> {
    let page: EvidenceListPage<T> = serde_json::from_str(page)?;
    page.items.into_iter().flatten().for_each(add);
    let next = page.metadata.and_then(|metadata| metadata.next);
    Ok(next.filter(|token| !token.is_empty()))
}

impl Evidence {
    /// Creates empty evidence that collects the objects of these workloads.
    #[must_use]
    pub fn about(workloads: &[&Workload]) -> Self {
        let mut evidence = Self::default();
        let uids = workloads.iter().map(|workload| workload.uid.clone());
        evidence.uids.extend(uids);
        evidence
    }

    /// Whether diagnosing `workload` requires listing `source`, given the lists added so far.
    #[must_use]
    pub fn needs(&self, source: Source, workload: &Workload) -> bool {
        let waits = |pod: &&Pod| !pod.is_scheduled() && pod.claims().next().is_some();
        workload.is_observed
            && match source {
                Source::ReplicaSets => workload.kind == WorkloadKind::Deployment,
                Source::ControllerRevisions => workload.kind == WorkloadKind::DaemonSet,
                Source::Claims => self.newest_pods(workload).iter().any(waits),
                Source::Pods | Source::Events => true,
            }
    }

    /// Adds a page of a list, in JSON. Returns the token of the next page.
    ///
    /// # Errors
    /// The page is not a list of that kind.
    pub fn add(&mut self, source: Source, page: &str) -> serde_json::Result<Option<String>> {
        match source {
            Source::ReplicaSets | Source::ControllerRevisions => {
                read_list_page(page, |it: Revision| {
                    if let Some(owner) = self.track_if_owned(&it.metadata) {
                        self.revisions.entry(owner).or_default().push(it);
                    }
                })
            }
            Source::Pods => read_list_page(page, |pod: Pod| {
                if let Some(owner) = self.track_if_owned(&pod.metadata) {
                    self.pods.entry(owner).or_default().push(pod);
                }
            }),
            Source::Claims => {
                let claims = self.claims.get_or_insert_default();
                read_list_page(page, |claim: Claim| {
                    let of = &claim.metadata;
                    claims.insert((of.namespace.clone(), of.name.clone()), claim);
                })
            }
            Source::Events => read_list_page(page, |event: Event| {
                let uid = &event.involved_object.uid;
                if self.uids.contains(uid) {
                    self.events.entry(uid.clone()).or_default().push(event);
                }
            }),
        }
    }

    /// Records that the hub lacks permission to list a kind.
    pub fn deny(&mut self, source: Source) {
        self.denied.insert(source);
        if source == Source::Claims {
            self.claims = None;
        }
    }

    /// If the object belongs to one of the workloads, remembers its UID and returns the UID of its controller.
    fn track_if_owned(&mut self, metadata: &Metadata) -> Option<String> {
        let owner = metadata
            .controller_uid()
            .filter(|it| self.uids.contains(*it))?;
        self.uids.insert(metadata.uid.clone());
        Some(owner.to_owned())
    }

    /// Returns a kind that the diagnosis needs but the hub may not list. Pods take priority.
    pub(super) fn forbidden_source(&self, workload: &Workload) -> Option<Source> {
        let mut denied = self.denied.iter().copied();
        let other = denied.find(|source| self.needs(*source, workload));
        self.denied.get(&Source::Pods).copied().or(other)
    }

    /// The Pods of a workload's current template, except those that are being deleted.
    pub(super) fn newest_pods(&self, workload: &Workload) -> Vec<&Pod> {
        let revisions = self.revisions.get(&workload.uid).into_iter().flatten();
        let newest = revisions.max_by_key(|revision| revision.number());
        let (owner, hash) = match (&workload.kind, newest) {
            (WorkloadKind::Deployment, Some(newest)) => (&newest.metadata.uid, None),
            (WorkloadKind::DaemonSet, Some(it)) => {
                (&workload.uid, Some(&it.metadata.labels.revision))
            }
            (WorkloadKind::Deployment | WorkloadKind::DaemonSet, None) => return Vec::new(),
            (WorkloadKind::StatefulSet(it), _) => (&workload.uid, Some(&it.revision)),
            (WorkloadKind::Job, _) => (&workload.uid, None),
        };
        let pods = self.pods.get(owner).into_iter().flatten();
        pods.filter(|pod| pod.metadata.deletion_timestamp.is_none())
            .filter(|pod| hash.is_none_or(|hash| pod.metadata.labels.revision == *hash))
            .collect()
    }

    /// The Pods that a workload controls directly, of any template.
    pub(super) fn pods_of(&self, workload: &Workload) -> impl Iterator<Item = &Pod> {
        self.pods.get(&workload.uid).into_iter().flatten()
    }

    /// When the workload's controller last created a Pod, of any template.
    pub(super) fn last_pod_creation_time(&self, workload: &Workload) -> Option<Timestamp> {
        let pods = self.pods_of(workload);
        pods.filter_map(|pod| pod.metadata.creation_timestamp).max()
    }

    pub(super) fn events_of(&self, uid: &str) -> &[Event] {
        self.events.get(uid).map_or(&[], Vec::as_slice)
    }

    /// Returns each claim name of a Pod with its claim, if that exists. Returns `None` if claims were not listed.
    pub(super) fn claims_of<'a>(&self, pod: &'a Pod) -> Option<Vec<(&'a str, Option<&Claim>)>> {
        let claims = self.claims.as_ref()?;
        let key = |name: &str| (pod.metadata.namespace.clone(), name.to_owned());
        let named = pod.claims().map(|name| (name, claims.get(&key(name))));
        Some(named.collect())
    }
}
