//! The budget of an evaluation. Work is paid for before it is done, so the budget limits both time and memory.

use std::fmt;

use crate::value::Value;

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
pub(crate) struct CostBudget(usize);

impl CostBudget {
    pub(crate) const fn new() -> Self {
        Self(STEPS)
    }

    /// Pays for steps. After one failure, all later calls fail.
    pub(crate) fn spend(&mut self, steps: usize) -> Result<(), EvalError> {
        let left = self.0.checked_sub(steps.max(1));
        self.0 = left.unwrap_or(0);
        left.map(drop).ok_or(EvalError::TooExpensive)
    }

    /// Pays for reading or copying a whole value, and returns the price.
    pub(crate) fn charge_for_value(&mut self, value: &Value) -> Result<usize, EvalError> {
        let before = self.0;
        self.spend(1 + value.byte_len() / BYTES_PER_STEP)?;
        match value {
            Value::List(items) => {
                for item in items.iter() {
                    self.charge_for_value(item)?;
                }
            }
            Value::Map(map) => {
                for (key, item) in map.entries() {
                    self.charge_for_value(key)?;
                    self.charge_for_value(item)?;
                }
            }
            Value::Optional(Some(inner)) => {
                self.charge_for_value(inner)?;
            }
            _ => {}
        }
        Ok(before - self.0)
    }
}
