//! The effect of overrides on a cluster.

use std::collections::BTreeMap;

use serde_json::json;
use windlass_status::digest::Digest;

/// The effect of overrides on a cluster, with just enough detail to compare it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    /// The overrides change nothing.
    Nothing,
    /// SHA-256 of the effect.
    Something(Digest),
}

impl Effect {
    /// Computes the effect from the result of `effects_of`.
    #[must_use]
    pub fn of(effects: &BTreeMap<String, String>) -> Self {
        if effects.is_empty() {
            Self::Nothing
        } else {
            Self::Something(Digest::of_json(&json!(effects)))
        }
    }

    /// The effect as input variables for a binding's digest.
    #[must_use]
    pub fn variables(self) -> BTreeMap<String, String> {
        match self {
            Self::Nothing => BTreeMap::new(),
            Self::Something(digest) => {
                BTreeMap::from([("overrides".to_owned(), digest.to_string())])
            }
        }
    }
}
