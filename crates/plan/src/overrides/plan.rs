//! Which snapshots of an override must exist. Pure.
//!
//! The new snapshot is created before the old one loses its label, so that there is a latest snapshot at any time. If
//! two are labelled, the one with the higher index counts.

/// Number of snapshots kept per override.
pub(crate) const HISTORY: usize = 10;

/// The facts about an override snapshot that planning needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Facts {
    /// Index of the snapshot.
    pub index: u64,
    /// Whether the snapshot contains the current version.
    pub is_current: bool,
    /// Whether the snapshot is labelled as the latest.
    pub is_labelled: bool,
    /// Whether the override owns the snapshot.
    pub is_owned: bool,
    /// Whether a binding, an update run or a ledger refers to the snapshot.
    pub in_use: bool,
}

/// Whether the override exists or is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// The override exists and is not being deleted.
    Stays,
    /// The override is being deleted, or no longer exists.
    Goes,
}

/// The snapshot writes for one override, in order. Positions refer to the list of facts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// Index of a new snapshot. It is labelled as the latest, and the override owns it.
    pub create: Option<u64>,
    /// Snapshots to update: the position, whether it is the latest, and whether the override owns it.
    pub mark: Vec<(usize, bool, bool)>,
    /// Snapshots to delete.
    pub expired: Vec<usize>,
}

/// Decides what to write:
///
/// | the override | its snapshots |
/// |---|---|
/// | stays, and the highest snapshot contains its version | that one is the latest |
/// | stays, otherwise | a new one is the latest, with the next index |
/// | is deleted | none is the latest; those that no binding uses are deleted with it; the others are released, and deleted once no binding uses them |
///
/// At most [`HISTORY`] are kept, plus those that a binding uses.
#[must_use]
pub fn plan(fate: Fate, facts: &[Facts]) -> Plan {
    let highest = facts.iter().map(|fact| fact.index).max();
    let current = match fate {
        Fate::Goes => None,
        Fate::Stays => facts
            .iter()
            .position(|fact| Some(fact.index) == highest && fact.is_current),
    };
    let mut plan = Plan::default();
    let mut limit = HISTORY;
    match fate {
        Fate::Goes => limit = 0,
        Fate::Stays if current.is_none() => {
            plan.create = Some(highest.map_or(0, |index| index + 1));
            limit -= 1;
        }
        Fate::Stays => {}
    }
    let mut oldest: Vec<usize> = (0..facts.len())
        .filter(|at| !facts[*at].in_use && Some(*at) != current)
        .collect();
    oldest.sort_by_key(|at| facts[*at].index);
    oldest.truncate(facts.len().saturating_sub(limit));
    plan.expired = oldest;
    for (at, fact) in facts.iter().enumerate() {
        let marks = (Some(at) == current, fate == Fate::Stays);
        if marks != (fact.is_labelled, fact.is_owned) && !plan.expired.contains(&at) {
            plan.mark.push((at, marks.0, marks.1));
        }
    }
    plan
}
