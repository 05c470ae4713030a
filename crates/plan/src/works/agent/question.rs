//! An agent knows one cluster, and only the hub knows what all placements want. So the agent asks before it removes
//! an object.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use windlass_objects::deletion::Want;
use windlass_objects::deletion::facts::HubFacts;
use windlass_objects::manifest::ManifestId;
use windlass_objects::parent::Parent;

use super::{run_length_decode, run_length_encode};

/// The most objects in one question. The agent asks about the others when these are removed.
pub(crate) const MAX_OBJECTS: usize = 10_000;

/// The objects that an agent may have to remove or replace.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Question {
    /// A random value. An answer with it was written after the question.
    pub id: String,
    /// Whether the report was made without an answer.
    pub is_open: bool,
    /// The names of the objects that the placement no longer places, by the rest of their identifiers.
    objects: Vec<(ManifestId, Vec<String>)>,
    /// Objects whose immutable fields differ, with the short UID of the hub's object that each was made from.
    pub replaced: Vec<(ManifestId, String)>,
}

impl Question {
    /// Creates an open question about the first [`MAX_OBJECTS`] objects.
    pub fn new(
        id: String,
        objects: impl IntoIterator<Item = ManifestId>,
        replaced: Vec<(ManifestId, String)>,
    ) -> Self {
        let mut names: BTreeMap<ManifestId, BTreeSet<String>> = BTreeMap::new();
        for mut id in objects.into_iter().take(MAX_OBJECTS) {
            let name = std::mem::take(&mut id.name);
            names.entry(id).or_default().insert(name);
        }
        let listed = |(id, names)| (id, Vec::from_iter(names));
        Self {
            id,
            is_open: true,
            objects: names.into_iter().map(listed).collect(),
            replaced,
        }
    }

    /// The objects that the placement no longer places.
    #[must_use]
    pub fn objects(&self) -> Vec<ManifestId> {
        let ids = self.objects.iter().flat_map(|(id, names)| {
            names.iter().map(|name| ManifestId {
                name: name.clone(),
                ..id.clone()
            })
        });
        ids.take(MAX_OBJECTS).collect()
    }
}

/// The hub's answer to a [`Question`]. The hub keeps it up to date while the question is in the agent's report.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Answer {
    /// The question's ID.
    pub question: String,
    /// The facts for [`Question::objects`], as series of equal entries.
    facts: Vec<(usize, HubFacts)>,
    /// For each of [`Question::replaced`], whether somebody has replaced the hub's object.
    pub replaced: Vec<bool>,
    /// The placements that can receive objects.
    pub heirs: Vec<Parent>,
}

impl Answer {
    /// Creates the answer to a question.
    #[must_use]
    pub fn new(
        to: &Question,
        facts: Vec<HubFacts>,
        replaced: Vec<bool>,
        heirs: Vec<Parent>,
    ) -> Self {
        Self {
            question: to.id.clone(),
            facts: run_length_encode(facts),
            replaced,
            heirs,
        }
    }

    /// The facts by object; none if this is not the answer to that question.
    #[must_use]
    pub fn facts(&self, to: &Question) -> Option<BTreeMap<ManifestId, HubFacts>> {
        let ids = to.objects();
        let facts = run_length_decode(&self.facts, ids.len()).filter(|_| self.question == to.id)?;
        Some(ids.into_iter().zip(facts.cloned()).collect())
    }

    /// What the placements want, for all objects together.
    pub fn wants(&self) -> impl Iterator<Item = &Want> {
        self.facts.iter().flat_map(|(_, facts)| &facts.wants)
    }

    /// The value of the annotation.
    #[must_use]
    pub fn text(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }
}
