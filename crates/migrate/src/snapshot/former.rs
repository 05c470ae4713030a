//! The forms of a selected object in the snapshots of each edition. Most editions have added a step to the selection.

use serde_json::Value;
use windlass_status::digest::Digest;

use super::Edition;

/// A selected object after each step of the selection.
#[derive(Clone, Copy, Debug)]
pub struct SelectionSteps<'a> {
    /// Without the fields that are removed by their names.
    pub sanitised: &'a Value,
    /// Also without what the hub's own cluster has written.
    pub portable: &'a Value,
    /// With the removed fields that an author wrote.
    pub authored: &'a Value,
    /// Without the values of the hub's admission.
    pub placed: &'a Value,
    /// Whether the first step has removed a field that an author wrote.
    pub is_sanitised_incomplete: bool,
    /// Whether the object is a Secret that asks for a service account's token.
    pub asks_for_token: bool,
}

/// How earlier editions stored an object that the latest one stores differently.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Former {
    first: Digest,
    third: Digest,
    /// None if it is the current form.
    fourth: Option<Digest>,
    /// The oldest rules that placed the object.
    since: Edition,
    /// The oldest rules that removed a field that is placed today. Later rules up to the third removed it, too.
    lacking_from: Edition,
}

impl Former {
    /// None if all editions store the object alike.
    #[must_use]
    pub fn of(steps: &SelectionSteps<'_>) -> Option<Self> {
        let earlier = [steps.sanitised, steps.portable, steps.authored];
        if !steps.asks_for_token && earlier.iter().all(|it| *it == steps.placed) {
            return None;
        }
        Some(Self {
            first: Digest::of_json(steps.sanitised),
            third: Digest::of_json(steps.portable),
            fourth: (steps.authored != steps.placed).then(|| Digest::of_json(steps.authored)),
            since: match steps.asks_for_token {
                true => Edition::Third,
                false => Edition::First,
            },
            lacking_from: if steps.is_sanitised_incomplete {
                Edition::First
            } else if steps.portable != steps.authored {
                Edition::Third
            } else {
                Edition::Fourth
            },
        })
    }

    /// The forms of an object that clusters usually create themselves, and that is placed because a person wrote it.
    #[must_use]
    pub const fn of_hand_written(digest: Digest) -> Self {
        Self {
            first: digest,
            third: digest,
            fourth: None,
            since: Edition::Fourth,
            lacking_from: Edition::First,
        }
    }

    /// The object's digest in a snapshot of this edition; none if the edition omits the object.
    #[must_use]
    pub fn in_edition(&self, edition: Edition, today: Digest) -> Option<Digest> {
        (edition >= self.since).then_some(match edition {
            Edition::First => self.first,
            Edition::Third => self.third,
            Edition::Fourth => self.fourth.unwrap_or(today),
            Edition::Fifth | Edition::Latest => today,
        })
    }

    /// Whether `digest` is the object's digest in an earlier edition.
    #[must_use]
    pub fn is(&self, digest: Digest) -> bool {
        [self.first, self.third].contains(&digest) || self.fourth == Some(digest)
    }

    /// Whether a snapshot of this edition lacks a part of the object that an author wrote.
    #[must_use]
    pub fn is_incomplete_in(&self, edition: Edition) -> bool {
        (self.lacking_from..Edition::Fourth).contains(&edition)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_edition_stored_the_result_of_its_last_step() {
        let forms = [json!(1), json!(3), json!(4), json!(5)];
        let steps = SelectionSteps {
            sanitised: &forms[0],
            portable: &forms[1],
            authored: &forms[2],
            placed: &forms[3],
            is_sanitised_incomplete: false,
            asks_for_token: false,
        };
        let (former, today) = (Former::of(&steps).unwrap(), Digest::of_json(&forms[3]));
        for (edition, stored, is_incomplete) in [
            (Edition::First, 1, false),
            (Edition::Third, 3, true),
            (Edition::Fourth, 4, false),
            (Edition::Latest, 5, false),
        ] {
            let expected = Some(Digest::of_json(&json!(stored)));
            assert_eq!(former.in_edition(edition, today), expected, "{edition:?}");
            assert_eq!(
                former.is_incomplete_in(edition),
                is_incomplete,
                "{edition:?}"
            );
        }
    }
}
