//! The objects that belong to some workloads, from lists that may contain many others.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::objects::{Claim, Event, Metadata, Pod, Revision};
use super::workload::{Kind, Workload};

/// A kind that a diagnosis reads. Owners come before the objects that they own, and must be added in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Source {
    /// The revisions of Deployments.
    ReplicaSets,
    /// The revisions of DaemonSets.
    ControllerRevisions,
    /// Pods.
    Pods,
    /// PersistentVolumeClaims.
    Claims,
    /// Events.
    Events,
}

impl Source {
    /// Its resource, as in a URL or a role.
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

    /// What a status says if the hub may not list it.
    #[must_use]
    pub fn missing_right(self) -> String {
        format!(
            "the hub can't find the cause, because it has no right to list {} on the cluster",
            self.resource()
        )
    }
}

/// See the module.
#[derive(Debug, Default)]
pub struct Evidence {
    /// The UIDs of the workloads, and of the objects that they own.
    uids: BTreeSet<String>,
    /// By the UID of their controller.
    revisions: BTreeMap<String, Vec<Revision>>,
    /// By the UID of their controller.
    pods: BTreeMap<String, Vec<Pod>>,
    /// By the UID of their object.
    events: BTreeMap<String, Vec<Event>>,
    /// By namespace and name; none if they were not listed.
    claims: Option<BTreeMap<(String, String), Claim>>,
    denied: BTreeSet<Source>,
}

#[derive(Deserialize)]
struct Page<T> {
    metadata: Option<PageMetadata>,
    items: Option<Vec<T>>,
}

#[derive(Deserialize)]
struct PageMetadata {
    #[serde(rename = "continue")]
    next: Option<String>,
}

/// Passes each item of a page to `add`, and returns the token of the next page.
fn read<T: DeserializeOwned>(page: &str, add: impl FnMut(T)) -> serde_json::Result<Option<String>> {
    let page: Page<T> = serde_json::from_str(page)?;
    page.items.into_iter().flatten().for_each(add);
    let next = page.metadata.and_then(|metadata| metadata.next);
    Ok(next.filter(|token| !token.is_empty()))
}

impl Evidence {
    /// Empty evidence about these workloads.
    #[must_use]
    pub fn about(workloads: &[&Workload]) -> Self {
        let mut evidence = Self::default();
        let uids = workloads.iter().map(|workload| workload.uid.clone());
        evidence.uids.extend(uids);
        evidence
    }

    /// Whether the diagnosis of a workload needs a list, given the lists before it.
    #[must_use]
    pub fn needs(&self, source: Source, workload: &Workload) -> bool {
        let waits = |pod: &&Pod| !pod.is_scheduled() && pod.claims().next().is_some();
        workload.is_observed
            && match source {
                Source::ReplicaSets => workload.kind == Kind::Deployment,
                Source::ControllerRevisions => workload.kind == Kind::DaemonSet,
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
            Source::ReplicaSets | Source::ControllerRevisions => read(page, |it: Revision| {
                if let Some(owner) = self.adopt(&it.metadata) {
                    self.revisions.entry(owner).or_default().push(it);
                }
            }),
            Source::Pods => read(page, |pod: Pod| {
                if let Some(owner) = self.adopt(&pod.metadata) {
                    self.pods.entry(owner).or_default().push(pod);
                }
            }),
            Source::Claims => {
                let claims = self.claims.get_or_insert_default();
                read(page, |claim: Claim| {
                    let of = &claim.metadata;
                    claims.insert((of.namespace.clone(), of.name.clone()), claim);
                })
            }
            Source::Events => read(page, |event: Event| {
                let uid = &event.involved_object.uid;
                if self.uids.contains(uid) {
                    self.events.entry(uid.clone()).or_default().push(event);
                }
            }),
        }
    }

    /// Records that the hub has no right to list a kind.
    pub fn deny(&mut self, source: Source) {
        self.denied.insert(source);
        if source == Source::Claims {
            self.claims = None;
        }
    }

    /// The UID of an object's controller, if the object belongs to one of the workloads.
    fn adopt(&mut self, metadata: &Metadata) -> Option<String> {
        let owner = metadata.controller().filter(|it| self.uids.contains(*it))?;
        self.uids.insert(metadata.uid.clone());
        Some(owner.to_owned())
    }

    /// The most important list that a workload's diagnosis lacks.
    pub(super) fn denied(&self, workload: &Workload) -> Option<Source> {
        let mut denied = self.denied.iter().copied();
        let other = denied.find(|source| self.needs(*source, workload));
        self.denied.get(&Source::Pods).copied().or(other)
    }

    /// The Pods of a workload's current template, except those that are being deleted.
    pub(super) fn newest_pods(&self, workload: &Workload) -> Vec<&Pod> {
        let revisions = self.revisions.get(&workload.uid).into_iter().flatten();
        let newest = revisions.max_by_key(|revision| revision.number());
        let (owner, hash) = match (&workload.kind, newest) {
            (Kind::Deployment, Some(newest)) => (&newest.metadata.uid, None),
            (Kind::DaemonSet, Some(it)) => (&workload.uid, Some(&it.metadata.labels.revision)),
            (Kind::Deployment | Kind::DaemonSet, None) => return Vec::new(),
            (Kind::StatefulSet { revision }, _) => (&workload.uid, Some(revision)),
            (Kind::Job, _) => (&workload.uid, None),
        };
        let pods = self.pods.get(owner).into_iter().flatten();
        pods.filter(|pod| pod.metadata.deletion_timestamp.is_none())
            .filter(|pod| hash.is_none_or(|hash| pod.metadata.labels.revision == *hash))
            .collect()
    }

    /// When the workload's controller last created a Pod, of any template.
    pub(super) fn last_created(&self, workload: &Workload) -> Option<Timestamp> {
        let pods = self.pods.get(&workload.uid).into_iter().flatten();
        pods.filter_map(|pod| pod.metadata.creation_timestamp).max()
    }

    pub(super) fn events_of(&self, uid: &str) -> &[Event] {
        self.events.get(uid).map_or(&[], Vec::as_slice)
    }

    /// The claims of a Pod by name, with none for a missing one. None if claims were not listed.
    pub(super) fn claims_of<'a>(&self, pod: &'a Pod) -> Option<Vec<(&'a str, Option<&Claim>)>> {
        let claims = self.claims.as_ref()?;
        let key = |name: &str| (pod.metadata.namespace.clone(), name.to_owned());
        let named = pod.claims().map(|name| (name, claims.get(&key(name))));
        Some(named.collect())
    }
}
