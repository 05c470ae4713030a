//! The budget of an evaluation. A value is paid for before it is read, and right after it is copied. So the budget
//! limits both time and memory.

use std::fmt;
use std::sync::atomic::{AtomicUsize, Ordering};

use cel::common::types::{CelBytes, CelList, CelMap, CelOptional, CelString};
use cel::common::value::Val;

/// How many steps the expressions of a rule may take together for one object.
const STEPS: usize = 200_000;
/// How many bytes of a string count as one step.
pub(crate) const BYTES_PER_STEP: usize = 16;

/// Why an expression has no value. It contains only text from the expression, because the object may be a Secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum EvalError {
    /// The object lacks this field.
    Missing(String),
    /// This operator or function can't handle its arguments.
    Arguments(&'static str),
    /// A map in the expression repeats a key, or has one of the wrong type.
    Key,
    NotBoolean,
    TooExpensive,
}

impl fmt::Display for EvalError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing(field) => write!(f, "the object has no field {field}"),
            Self::Arguments(name) => write!(
                f,
                "{name} got a value of the wrong type or out of range; correct the rule"
            ),
            Self::Key => {
                f.write_str("a map has a key twice, or a key of the wrong type; correct the rule")
            }
            Self::NotBoolean => f.write_str("a condition is not a boolean; correct the rule"),
            Self::TooExpensive => write!(f, "it needs more than {STEPS} steps; simplify the rule"),
        }
    }
}

/// The steps that are left.
#[derive(Debug)]
pub(crate) struct CostBudget(AtomicUsize);

impl CostBudget {
    pub(crate) const fn new() -> Self {
        Self(AtomicUsize::new(STEPS))
    }

    /// Pays for steps. After one failure, all later calls fail.
    pub(crate) fn spend(&self, steps: usize) -> Result<(), EvalError> {
        let left = self.0.load(Ordering::Relaxed).checked_sub(steps.max(1));
        self.0.store(left.unwrap_or(0), Ordering::Relaxed);
        left.map(drop).ok_or(EvalError::TooExpensive)
    }
}

/// The steps that it takes to read or copy a whole value.
pub(crate) fn price_of(value: &dyn Val) -> usize {
    1 + if let Some(list) = value.downcast_ref::<CelList>() {
        list.inner().iter().map(|it| price_of(&**it)).sum()
    } else if let Some(map) = value.downcast_ref::<CelMap>() {
        let entries = map.inner().iter();
        entries
            .map(|(key, it)| price_of(key.inner()) + price_of(&**it))
            .sum()
    } else if let Some(optional) = value.downcast_ref::<CelOptional>() {
        optional.option().map_or(0, price_of)
    } else if let Some(bytes) = value.downcast_ref::<CelBytes>() {
        bytes.inner().len() / BYTES_PER_STEP
    } else {
        let text = value.downcast_ref::<CelString>();
        text.map_or(0, |it| it.inner().len() / BYTES_PER_STEP)
    }
}
