//! Which placements a change affects, by their selectors.
//!
//! The hub does not check each placement for a change. It looks up placements by the name of the object and by its
//! namespace. Only selectors by label, or of all objects, are compared with each object of their kind.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::Hash;

use kube_core::GroupVersionKind;
use windlass_api::ObjectKey;

use super::matcher::{Choice, Term};

/// A set of placement keys.
pub type Placements = BTreeSet<ObjectKey>;

/// The selectors and namespaces that determine which objects a placement selects.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Interest {
    /// The placement's selectors. Selectors of namespaced kinds apply only in `bound`.
    pub terms: Vec<Term>,
    /// Namespaces that the placement selects with all their objects.
    pub whole: BTreeSet<String>,
    /// The namespace in which the placement's selectors of namespaced kinds apply.
    pub bound: Option<String>,
}

/// The parts of an object that matter for selection.
#[derive(Clone, Copy, Debug)]
pub struct Object<'a> {
    /// The object's group, version and kind.
    pub kind: &'a GroupVersionKind,
    /// The object's namespace; none if it is cluster-scoped.
    pub namespace: Option<&'a str>,
    /// The object's name.
    pub name: &'a str,
    /// The object's labels.
    pub labels: &'a BTreeMap<String, String>,
}

impl Interest {
    /// Whether an object is selected.
    #[must_use]
    pub fn selects(&self, object: Object<'_>) -> bool {
        let picked = || {
            let of_kind = self.terms.iter().filter(|term| term.kind == *object.kind);
            of_kind
                .into_iter()
                .any(|term| term.choice.picks(object.name, object.labels))
        };
        match object.namespace {
            None => picked(),
            Some(namespace) => {
                self.whole.contains(namespace)
                    || (self.bound.as_deref() == Some(namespace) && picked())
            }
        }
    }
}

/// The interests of all placements, with indexes to find them.
#[derive(Debug, Default)]
pub struct Interests {
    all: HashMap<ObjectKey, Interest>,
    by_name: HashMap<GroupVersionKind, HashMap<String, Placements>>,
    by_kind: HashMap<GroupVersionKind, Placements>,
    by_namespace: HashMap<String, Placements>,
    by_group: HashMap<String, Placements>,
    with_contents: Placements,
}

impl Interests {
    /// What a placement is interested in.
    #[must_use]
    pub fn get(&self, placement: &ObjectKey) -> Option<&Interest> {
        self.all.get(placement)
    }

    /// Replaces the placement's previous interest.
    pub fn set(&mut self, placement: &ObjectKey, interest: Interest) {
        if self.all.get(placement) == Some(&interest) {
            return;
        }
        self.remove(placement);
        for term in &interest.terms {
            let kind = term.kind.clone();
            match &term.choice {
                Choice::Name(name) => {
                    let names = self.by_name.entry(kind).or_default();
                    insert(names, name.clone(), placement);
                }
                Choice::Labels(_) | Choice::All => insert(&mut self.by_kind, kind, placement),
            }
            insert(&mut self.by_group, term.kind.group.clone(), placement);
        }
        for namespace in &interest.whole {
            insert(&mut self.by_namespace, namespace.clone(), placement);
        }
        if !interest.whole.is_empty() {
            self.with_contents.insert(placement.clone());
        }
        self.all.insert(placement.clone(), interest);
    }

    /// Forgets a placement.
    pub fn remove(&mut self, placement: &ObjectKey) {
        let Some(interest) = self.all.remove(placement) else {
            return;
        };
        for term in &interest.terms {
            if let Choice::Name(name) = &term.choice
                && let Some(names) = self.by_name.get_mut(&term.kind)
            {
                take(names, name, placement);
                if names.is_empty() {
                    self.by_name.remove(&term.kind);
                }
            }
            take(&mut self.by_kind, &term.kind, placement);
            take(&mut self.by_group, &term.kind.group, placement);
        }
        for namespace in &interest.whole {
            take(&mut self.by_namespace, namespace, placement);
        }
        self.with_contents.remove(placement);
    }

    /// The placements that select an object.
    #[must_use]
    pub fn selecting(&self, object: Object<'_>) -> Placements {
        let named = self
            .by_name
            .get(object.kind)
            .and_then(|names| names.get(object.name));
        let whole = object
            .namespace
            .and_then(|namespace| self.by_namespace.get(namespace));
        let candidates = [named, self.by_kind.get(object.kind), whole];
        candidates
            .into_iter()
            .flatten()
            .flatten()
            .filter(|placement| {
                self.all
                    .get(*placement)
                    .is_some_and(|interest| interest.selects(object))
            })
            .cloned()
            .collect()
    }

    /// The placements that are affected if a kind of an API group is added or removed: those that select a kind of
    /// the group, and those that select everything in a namespace, whatever its kind.
    #[must_use]
    pub fn of_group(&self, group: &str) -> Placements {
        let named = self.by_group.get(group).into_iter().flatten();
        named.chain(&self.with_contents).cloned().collect()
    }
}

/// Adds a placement under a key.
pub fn insert<K: Eq + Hash>(map: &mut HashMap<K, Placements>, key: K, placement: &ObjectKey) {
    map.entry(key).or_default().insert(placement.clone());
}

/// Removes a placement from a key, and the key with its last placement.
pub fn take<K: Eq + Hash>(map: &mut HashMap<K, Placements>, key: &K, placement: &ObjectKey) {
    if let Some(placements) = map.get_mut(key) {
        placements.remove(placement);
        if placements.is_empty() {
            map.remove(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    fn kind(text: &str) -> GroupVersionKind {
        GroupVersionKind::gvk(&format!("{text}.example.com"), "v1", text)
    }

    fn a_choice() -> impl Strategy<Value = Choice> {
        prop_oneof![
            "[xyz]".prop_map(Choice::Name),
            "[pq]".prop_map(|value| Choice::Labels(
                serde_json::from_value(json!({"matchLabels": {"l": value}})).unwrap()
            )),
            Just(Choice::All),
        ]
    }

    fn an_interest() -> impl Strategy<Value = Interest> {
        let term = ("[AB]", a_choice()).prop_map(|(of, choice)| Term {
            index: 0,
            kind: kind(&of),
            choice,
            scope: None,
        });
        let terms = proptest::collection::vec(term, 0..3);
        let whole = proptest::collection::btree_set("[mn]", 0..2);
        (terms, whole, proptest::option::of("[mn]")).prop_map(|(terms, whole, bound)| Interest {
            terms,
            whole,
            bound,
        })
    }

    proptest! {
        #[test]
        fn index_lookups_match_a_full_scan(
            steps in proptest::collection::vec(("[a-d]", proptest::option::of(an_interest())), 1..12),
            of in "[AB]", namespace in proptest::option::of("[mn]"), name in "[xyz]", label in "[pq]",
        ) {
            let mut interests = Interests::default();
            for (placement, interest) in steps {
                match interest {
                    Some(interest) => interests.set(&ObjectKey::cluster(placement), interest),
                    None => interests.remove(&ObjectKey::cluster(placement)),
                }
            }
            let labels = BTreeMap::from([("l".to_owned(), label)]);
            let kind = kind(&of);
            let object = Object { kind: &kind, namespace: namespace.as_deref(), name: &name, labels: &labels };
            let scan: Placements = interests.all.iter()
                .filter(|(_, interest)| interest.selects(object))
                .map(|(placement, _)| placement.clone())
                .collect();
            prop_assert_eq!(interests.selecting(object), scan);
            let of_group: Placements = interests.all.iter()
                .filter(|(_, i)| !i.whole.is_empty() || i.terms.iter().any(|t| t.kind.group == kind.group))
                .map(|(placement, _)| placement.clone())
                .collect();
            prop_assert_eq!(interests.of_group(&kind.group), of_group);
        }

        #[test]
        fn removing_all_placements_empties_the_indexes(entries in proptest::collection::vec(("[a-d]", an_interest()), 0..8)) {
            let mut interests = Interests::default();
            for (placement, interest) in &entries {
                interests.set(&ObjectKey::cluster(placement), interest.clone());
            }
            for (placement, _) in &entries {
                interests.remove(&ObjectKey::cluster(placement));
            }
            prop_assert_eq!(format!("{interests:?}"), format!("{:?}", Interests::default()));
        }
    }
}
