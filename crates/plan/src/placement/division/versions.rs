//! Whether the version of a cluster divides a workload.
//!
//! The annotation that asks for division is part of a version, so a rollout turns division on and off cluster by
//! cluster. Reading an earlier snapshot may cost a request, so the records of other bindings answer where they can.

use std::collections::{BTreeMap, BTreeSet};

use windlass_api::division::DIVIDE_REPLICAS;

use super::parties::{Party, recorded};
use crate::content::Content;
use crate::placement::picture::Picture;
use crate::shares::key_of;
use crate::workloads::Workload;

pub struct Versions<'a> {
    picture: &'a Picture,
    /// Name of the snapshot with the current selection, if there is one.
    current: Option<&'a str>,
    divided: &'a [Workload],
    recorded: BTreeSet<(&'a str, &'a str)>,
    /// The annotated workloads by snapshot; none if it can't be read.
    read: BTreeMap<&'a str, Option<BTreeSet<String>>>,
    /// A snapshot whose content is needed, and missing in the picture.
    pub missing: Option<String>,
}

impl<'a> Versions<'a> {
    pub fn new(
        picture: &'a Picture,
        latest: &'a str,
        divided: &'a [Workload],
        parties: &'a [Party<'a>],
    ) -> Self {
        Self {
            picture,
            current: (!picture.snapshot_waits).then_some(latest),
            divided,
            recorded: recorded(parties),
            read: BTreeMap::new(),
            missing: None,
        }
    }

    /// Whether a binding's version divides a workload. If that is unknown, a new version does, so that it never starts
    /// with the total.
    pub fn divides(&mut self, party: &Party<'a>, workload: &str) -> bool {
        let snapshot = party.snapshot();
        if snapshot.is_empty() {
            return false;
        }
        if Some(snapshot) == self.current {
            let found = self
                .divided
                .binary_search_by(|it| it.key.as_str().cmp(workload));
            return found.is_ok();
        }
        if self.recorded.contains(&(snapshot, workload)) {
            return true;
        }
        let annotated = self.read.entry(snapshot).or_insert_with(|| {
            let content = self.picture.contents.get(snapshot);
            if content.is_none() {
                self.missing = Some(snapshot.to_owned());
            }
            content?.as_deref().map(annotated_in)
        });
        let annotated = annotated.as_ref();
        annotated.map_or(party.changes_version(), |all| all.contains(workload))
    }
}

fn annotated_in(content: &Content) -> BTreeSet<String> {
    let annotated = content.manifests.iter().filter(|manifest| {
        let annotations = manifest.object.pointer("/metadata/annotations");
        let value = annotations.and_then(|all| all.get(DIVIDE_REPLICAS));
        manifest.envelope.is_none() && value.is_some_and(|value| value == "true")
    });
    annotated.map(|manifest| key_of(&manifest.id)).collect()
}
