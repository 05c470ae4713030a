//! A compiled pattern. A search follows all paths at once, so it visits each state at most once for each character.

use regex_syntax::hir::ClassUnicode;

use crate::cost::{CostBudget, EvalError};

/// How many visits of a state count as one step.
const VISITS_PER_STEP: usize = 64;

/// A state goes on to the next one, unless it says otherwise. Distances are relative, so a part can be copied.
#[derive(Clone, Copy, Debug)]
pub(super) enum NfaState {
    /// Takes a character of the class with this index.
    Take(u16),
    Check(Boundary),
    /// Goes on to the next state, and also to the state at this distance.
    Fork(i16),
    Jump(i16),
}

/// A place between two characters.
#[derive(Clone, Copy, Debug)]
pub(super) enum Boundary {
    TextStart,
    TextEnd,
    LineStart,
    LineEnd,
    Word,
    NotWord,
}

impl Boundary {
    fn is_between(self, before: Option<char>, after: Option<char>) -> bool {
        let is_word =
            |it: Option<char>| it.is_some_and(|it| it.is_ascii_alphanumeric() || it == '_');
        match self {
            Self::TextStart => before.is_none(),
            Self::TextEnd => after.is_none(),
            Self::LineStart => before.is_none_or(|it| it == '\n'),
            Self::LineEnd => after.is_none_or(|it| it == '\n'),
            Self::Word => is_word(before) != is_word(after),
            Self::NotWord => is_word(before) == is_word(after),
        }
    }
}

/// A compiled pattern. It has matched when a path leaves the last state.
#[derive(Debug)]
pub(crate) struct Pattern {
    pub(super) states: Vec<NfaState>,
    pub(super) classes: Vec<ClassUnicode>,
}

impl Pattern {
    /// Whether a part of the text matches.
    pub(crate) fn is_match(&self, text: &str, budget: &mut CostBudget) -> Result<bool, EvalError> {
        budget.spend(self.states.len() / VISITS_PER_STEP)?;
        let mut visited_at = vec![usize::MAX; self.states.len()];
        let (mut pending, mut later) = (Vec::new(), Vec::new());
        let mut before = None;
        for (position, letter) in text.chars().map(Some).chain([None]).enumerate() {
            let mut visits = 0;
            pending.push(0);
            while let Some(index) = pending.pop() {
                let Some(state) = self.states.get(index) else {
                    return Ok(true);
                };
                if std::mem::replace(&mut visited_at[index], position) == position {
                    continue;
                }
                if visits % VISITS_PER_STEP == 0 {
                    budget.spend(1)?;
                }
                visits += 1;
                let at = |distance: i16| index.saturating_add_signed(distance.into());
                match *state {
                    NfaState::Take(class) if self.class_contains(class, letter) => {
                        later.push(at(1));
                    }
                    NfaState::Check(place) if place.is_between(before, letter) => {
                        pending.push(at(1));
                    }
                    NfaState::Fork(distance) => pending.extend([at(1), at(distance)]),
                    NfaState::Jump(distance) => pending.push(at(distance)),
                    NfaState::Take(_) | NfaState::Check(_) => {}
                }
            }
            std::mem::swap(&mut pending, &mut later);
            before = letter;
        }
        Ok(false)
    }

    fn class_contains(&self, class: u16, letter: Option<char>) -> bool {
        let ranges = self.classes[usize::from(class)].ranges();
        letter.is_some_and(|letter| {
            let index = ranges.partition_point(|range| range.end() < letter);
            ranges.get(index).is_some_and(|it| it.start() <= letter)
        })
    }
}
