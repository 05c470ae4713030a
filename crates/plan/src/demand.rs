//! Whether a placement wants an object on a cluster. The hub asks every placement before it deletes the object
//! ([`windlass_objects::deletion`]).

use std::collections::BTreeMap;

use windlass_api::PLACEMENT_GROUP;
use windlass_api::placement::{ResourceSelectorTerm, SelectionScope};
use windlass_api::scoped::Placement;
use windlass_objects::manifest::ManifestId;

use crate::selection::matcher::Choice;

/// Whether the selectors of a placement can match an object, without reading the hub's objects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reach {
    /// The selectors can't match the object.
    #[default]
    No,
    /// The selectors can match the object through an envelope, or a Namespace that they select by labels.
    Indirect,
    /// The selectors name the object's Namespace or kind.
    Direct,
}

/// Returns whether the selectors of `placement` can match the object, and how directly.
#[must_use]
pub fn reach(placement: &Placement, id: &ManifestId) -> Reach {
    let selectors = &placement.spec.resource_selectors;
    let bounding = Some(SelectionScope::NamespaceWithResourceSelectors);
    let bound = selectors
        .iter()
        .find(|term| is_namespace(term) && term.selection_scope == bounding);
    let bound = placement
        .metadata
        .namespace
        .as_deref()
        .or(bound.and_then(name_of));
    let is_within = match (bound, &id.namespace) {
        (Some(bound), Some(namespace)) => bound == namespace,
        (Some(_), None) => placement.metadata.namespace.is_none(),
        (None, _) => true,
    };
    let of_term = |term: &ResourceSelectorTerm| {
        let is_kind = term.group == id.group && term.kind == id.kind;
        let is_whole = term
            .selection_scope
            .is_none_or(|scope| scope == SelectionScope::NamespaceWithResources);
        if is_namespace(term) {
            let namespace = if is_kind {
                Some(&id.name)
            } else {
                id.namespace.as_ref().filter(|_| is_whole)
            };
            match (
                namespace.filter(|_| placement.metadata.namespace.is_none()),
                name_of(term),
            ) {
                (Some(namespace), Some(name)) if namespace == name => Reach::Direct,
                (Some(_), None) => Reach::Indirect,
                _ => Reach::No,
            }
        } else if is_kind && is_within && name_of(term).is_none_or(|name| name == id.name) {
            Reach::Direct
        } else if term.group == PLACEMENT_GROUP
            && (is_within || placement.metadata.namespace.is_none())
        {
            Reach::Indirect
        } else {
            Reach::No
        }
    };
    selectors.iter().map(of_term).max().unwrap_or_default()
}

/// Whether a selector names an object's Namespace or kind, and accepts these labels.
#[must_use]
pub fn selects_directly(
    placement: &Placement,
    id: &ManifestId,
    labels: &BTreeMap<String, String>,
) -> bool {
    let mut narrowed = placement.clone();
    narrowed.spec.resource_selectors.retain(|term| {
        let selector = term.label_selector.clone().filter(|_| !is_namespace(term));
        selector.is_none_or(|it| Choice::Labels(it).picks(&id.name, labels))
    });
    reach(&narrowed, id) == Reach::Direct
}

fn is_namespace(term: &ResourceSelectorTerm) -> bool {
    term.group.is_empty() && term.kind == "Namespace"
}

fn name_of(term: &ResourceSelectorTerm) -> Option<&str> {
    term.name.as_deref().filter(|name| !name.is_empty())
}

/// Whether the hub knows what a placement selects now.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Selected {
    /// The selection is known.
    #[default]
    Known,
    /// The selection will be known in a moment.
    Pending,
    /// The selectors are not valid, so they select nothing new.
    Invalid,
    /// A request fails, or an Addon's render is incomplete.
    Failing,
}

/// Whether a placement's binding for the cluster includes the object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Bound {
    /// The cluster has no binding, or the binding's version lacks the object.
    #[default]
    Without,
    /// The binding's version contains the object, but an override leaves it out.
    LeftOut,
    /// The binding's version includes the object.
    With,
}

/// Whether a placement's policy selects the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Picked {
    /// The policy does not select the cluster.
    #[default]
    No,
    /// The policy may select the cluster, once the cluster is healthy again or its binding can be written.
    Later,
    /// The policy selects the cluster, and the rollout has yet to update the binding.
    Behind,
    /// The policy selects the cluster.
    Yes,
}

/// The facts that decide whether a placement wants one object on one cluster.
#[derive(Clone, Copy, Debug, Default)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Stake {
    /// Whether the selectors can match the object.
    pub reach: Reach,
    /// Whether the placement's current selection is known.
    pub selected: Selected,
    /// The object is in the current selection or, if that is unknown, in the latest snapshot.
    pub is_in_latest: bool,
    /// Nothing was decided for the current spec yet.
    pub is_new: bool,
    /// The selection has only just started to fail, so the next attempt may succeed.
    pub has_just_failed: bool,
    /// The placement has the object now, and its own earlier decision removes it.
    pub must_confirm: bool,
    /// Whether the binding for the cluster asks for the object.
    pub bound: Bound,
    /// Whether the policy selects the cluster.
    pub picked: Picked,
}

impl Stake {
    /// Whether the placement wants the object; `None` if that is not known yet. A placement that keeps failing blocks
    /// only objects that it names.
    #[must_use]
    pub fn wants(&self) -> Option<bool> {
        let is_picked = matches!(self.picked, Picked::Yes | Picked::Behind);
        let is_wanted = match self.bound {
            Bound::With => true,
            Bound::LeftOut => self.is_in_latest && self.picked == Picked::Behind,
            Bound::Without => self.is_in_latest && is_picked,
        };
        let is_open = match self.selected {
            Selected::Known => false,
            Selected::Pending => true,
            Selected::Invalid => self.must_confirm,
            Selected::Failing => {
                self.must_confirm
                    || self.is_new && self.has_just_failed
                    || self.reach == Reach::Direct && (self.is_new || is_picked)
            }
        };
        let may_pick = self.is_in_latest && self.picked == Picked::Later;
        (is_wanted || !(is_open || may_pick)).then_some(is_wanted)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn id(kind: &str, namespace: Option<&str>, name: &str) -> ManifestId {
        ManifestId {
            kind: kind.into(),
            namespace: namespace.map(Into::into),
            name: name.into(),
            ..ManifestId::default()
        }
    }

    fn term(kind: &str, name: &str, scope: Option<&str>) -> Value {
        let group = if kind.ends_with("Envelope") {
            PLACEMENT_GROUP
        } else {
            ""
        };
        json!({"group": group, "version": "v1", "kind": kind, "name": name, "selectionScope": scope})
    }

    #[test]
    fn selectors_match_objects_directly_indirectly_or_not_at_all() {
        use Reach::{Direct, Indirect, No};
        let only = |name, scope| term("Namespace", name, Some(scope));
        // The reach for Namespace shop, Secret shop/s, and Secret other/s.
        let rows = [
            (
                "",
                json!([term("Namespace", "shop", None)]),
                [Direct, Direct, No],
            ),
            ("", json!([term("Namespace", "", None)]), [Indirect; 3]),
            ("", json!([only("shop", "NamespaceOnly")]), [Direct, No, No]),
            (
                "",
                json!([
                    only("shop", "NamespaceWithResourceSelectors"),
                    term("Secret", "", None)
                ]),
                [Direct, Direct, No],
            ),
            (
                "",
                json!([term("ClusterResourceEnvelope", "e", None)]),
                [Indirect; 3],
            ),
            (
                "shop",
                json!([term("ResourceEnvelope", "e", None)]),
                [No, Indirect, No],
            ),
            ("shop", json!([term("Namespace", "other", None)]), [No; 3]),
            ("shop", json!([term("Secret", "s", None)]), [No, Direct, No]),
            (
                "shop",
                json!([term("Secret", "t", None), term("ConfigMap", "", None)]),
                [No; 3],
            ),
        ];
        let ids = [
            id("Namespace", None, "shop"),
            id("Secret", Some("shop"), "s"),
            id("Secret", Some("other"), "s"),
        ];
        for (namespace, selectors, expected) in rows {
            let spec = serde_json::from_value(json!({"resourceSelectors": selectors})).unwrap();
            let placement = Placement::new("p", spec).within(namespace);
            assert_eq!(
                ids.each_ref().map(|id| reach(&placement, id)),
                expected,
                "{selectors}"
            );
        }
    }

    #[test]
    fn placement_wants_objects_that_it_has_or_will_roll_out() {
        use Bound::{LeftOut, With, Without};
        use Picked::{Behind, Later, No, Yes};
        let rows = [
            (With, false, No, Some(true)),
            (Without, true, Yes, Some(true)),
            (Without, true, Behind, Some(true)),
            (Without, true, Later, None),
            (Without, true, No, Some(false)),
            (Without, false, Yes, Some(false)),
            (Without, false, Later, Some(false)),
            (LeftOut, true, Yes, Some(false)),
            (LeftOut, true, Behind, Some(true)),
        ];
        for (bound, is_in_latest, picked, expected) in rows {
            let reference = Stake {
                is_in_latest,
                bound,
                picked,
                ..Stake::default()
            };
            assert_eq!(reference.wants(), expected, "{reference:?}");
        }
    }

    #[test]
    fn new_placement_is_undecided_right_after_a_failed_selection() {
        let reference = Stake {
            reach: Reach::Indirect,
            selected: Selected::Failing,
            is_new: true,
            has_just_failed: true,
            ..Stake::default()
        };
        assert_eq!(reference.wants(), None);
    }

    #[test]
    fn failing_placement_blocks_deletion_only_of_objects_it_names() {
        use Selected::{Failing, Invalid, Pending};
        let rows = [
            (Pending, Reach::Indirect, false, None),
            (Failing, Reach::Direct, false, None),
            (Failing, Reach::Indirect, false, Some(false)),
            (Invalid, Reach::Direct, false, Some(false)),
            (Invalid, Reach::No, true, None),
        ];
        for (selected, reach, must_confirm, expected) in rows {
            let reference = Stake {
                reach,
                selected,
                is_new: true,
                must_confirm,
                ..Stake::default()
            };
            assert_eq!(reference.wants(), expected, "{reference:?}");
        }
    }
}
