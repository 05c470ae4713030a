//! The known bugs. A violation that an entry covers fails no seed. Each entry has a script of the same name, which must
//! still fail in that way, so a fix forces the removal of its entry. The script then stays as a test.

use crate::oracle::verdicts::{Rule, Situation, Violation};

pub(crate) struct Expected {
    /// The name of its script, whose comment says what goes wrong.
    pub name: &'static str,
    pub rules: &'static [Rule],
    pub situation: Situation,
}

impl Expected {
    pub(crate) fn covers(&self, violation: &Violation) -> bool {
        self.rules.contains(&violation.rule) && violation.situation == Some(self.situation)
    }
}

pub(crate) fn is_expected(violation: &Violation) -> bool {
    EXPECTED.iter().any(|it| it.covers(violation))
}

pub(crate) const EXPECTED: &[Expected] = &[];
