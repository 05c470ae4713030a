//! Invariant violations, classified by the known ways to lose an app.

use std::fmt;

use crate::oracle::verdicts::{Rule, Violation};

/// A way to lose an app. `docs/development/simulated-clusters.md` says which observation leads to each class.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Class {
    RenameDeletes,
    StaleRemoval,
    StatefulSetNeverReturns,
    FlagDeletesClaims,
    RestoredClaimDeleted,
    PruneAfterRefusal,
    InheritedPrunedFirst,
    HubCrdDeleted,
    CascadeOrphan,
    NamespaceTakesOwnedObjects,
    ProtectedLosesOverrides,
    ReselectedLosesOverrides,
    TwoAddonsOneNamespace,
    ClaimLost,
    NamedDataStays,
    WrongLeftData,
    EmptySelectionDeletes,
    EmptyPolicyDeletes,
    WorkloadDeletedFirst,
    OperatorDeletedFirst,
    Other,
}

impl Class {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::RenameDeletes => "rename-deletes",
            Self::StaleRemoval => "stale-removal",
            Self::StatefulSetNeverReturns => "statefulset-never-returns",
            Self::FlagDeletesClaims => "flag-deletes-claims",
            Self::RestoredClaimDeleted => "restored-claim-deleted",
            Self::PruneAfterRefusal => "prune-after-refusal",
            Self::InheritedPrunedFirst => "inherited-pruned-first",
            Self::HubCrdDeleted => "hub-crd-deleted",
            Self::CascadeOrphan => "cascade-orphan",
            Self::NamespaceTakesOwnedObjects => "namespace-takes-owned-objects",
            Self::ProtectedLosesOverrides => "protected-loses-overrides",
            Self::ReselectedLosesOverrides => "reselected-loses-overrides",
            Self::TwoAddonsOneNamespace => "two-addons-one-namespace",
            Self::ClaimLost => "claim-lost",
            Self::NamedDataStays => "named-data-stays",
            Self::WrongLeftData => "wrong-left-data",
            Self::EmptySelectionDeletes => "empty-selection-deletes",
            Self::EmptyPolicyDeletes => "empty-policy-deletes",
            Self::WorkloadDeletedFirst => "workload-deleted-first",
            Self::OperatorDeletedFirst => "operator-deleted-first",
            Self::Other => "other",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Finding {
    pub class: Class,
    text: String,
}

impl Finding {
    pub(crate) fn new(class: Class, text: String) -> Self {
        Self { class, text }
    }

    pub(crate) fn violation(&self) -> Violation {
        Violation::new(Rule::SharedObjectLost, self.to_string())
    }

    pub(crate) fn other(text: String) -> Self {
        Self::new(Class::Other, text)
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{}] {}", self.class.name(), self.text)
    }
}
