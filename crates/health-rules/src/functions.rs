//! The operators and functions that evaluate all their arguments: those of standard CEL, and the extensions for
//! strings, sets and base64 that Flux enables. Only listed functions can be called, so each has a known cost.
//!
//! This module takes the payment. Its submodules compute the results, and return none for arguments of the wrong
//! type or out of range.

mod conversions;
mod format;
mod getters;
mod lists;
mod operators;
mod strings;

use std::ops::RangeInclusive;

use crate::cost::{BYTES_PER_STEP, CostBudget, EvalError};
use crate::pattern;
use crate::value::Value;

pub(crate) use getters::NAMES as GETTERS;

/// The names of the functions, and their numbers of arguments. The value before the dot counts as an argument.
#[rustfmt::skip]
const FUNCTIONS: [(&[&str], RangeInclusive<usize>); 10] = [
    (&["optional.none"], 0..=0),
    (&["!", "size", "type", "dyn", "lowerAscii", "upperAscii", "trim", "reverse", "strings.quote", "optional.of",
       "optional.ofNonZeroValue", "optional.unwrap", "unwrapOpt", "hasValue", "value", "first", "last"], 1..=1),
    (conversions::NAMES, 1..=1),
    (GETTERS, 1..=2),
    (&["-", "join"], 1..=2),
    (operators::NAMES, 2..=2),
    (&["in", "contains", "startsWith", "endsWith", "matches", "charAt", "format"], 2..=2),
    (&["sets.contains", "sets.equivalent", "sets.intersects"], 2..=2),
    (&["indexOf", "lastIndexOf", "split", "substring"], 2..=3),
    (&["replace"], 3..=4),
];

/// The price of a conversion or a getter, apart from its arguments.
const CONVERSION_STEPS: usize = 8;

/// The function with this name, and its numbers of arguments.
pub(crate) fn find(name: &str) -> Option<(&'static str, RangeInclusive<usize>)> {
    FUNCTIONS.into_iter().find_map(|(names, counts)| {
        let name = names.iter().find(|known| **known == name)?;
        Some((*name, counts))
    })
}

/// Calls a function that [`find`] has returned.
pub(crate) fn call(
    name: &'static str,
    args: &[Value],
    budget: &mut CostBudget,
) -> Result<Value, EvalError> {
    if let Some(value) = call_constant_time(name, args) {
        return Ok(value);
    }
    if let ("in", [key, Value::Map(map)]) = (name, args) {
        budget.charge_for_value(key)?;
        return Ok(map.get(key).is_some().into());
    }
    let sizes = args.iter().map(|arg| budget.charge_for_value(arg));
    let sizes = sizes.collect::<Result<Vec<_>, _>>()?;
    budget.spend(extra_cost(name, args, &sizes))?;
    let value = match (name, args) {
        _ if name == "-" || operators::NAMES.contains(&name) => operators::call(name, args),
        _ if conversions::NAMES.contains(&name) => conversions::call(name, args),
        _ if GETTERS.contains(&name) => getters::call(name, args),
        ("in", [item, Value::List(items)]) => Some(items.iter().any(|it| it == item).into()),
        ("format", _) => format::call(args),
        ("matches", [Value::String(text), Value::String(pattern)]) => {
            let pattern = pattern::compile(pattern).or(Err(EvalError::Arguments(name)))?;
            Some(pattern.is_match(text, budget)?.into())
        }
        (_, [Value::String(text), rest @ ..]) => strings::call(name, text, rest),
        (_, [Value::List(items), rest @ ..]) => lists::call(name, items, rest),
        _ => None,
    };
    value.ok_or(EvalError::Arguments(name))
}

fn call_constant_time(name: &str, args: &[Value]) -> Option<Value> {
    Some(match (name, args) {
        ("!", [Value::Bool(value)]) => Value::Bool(!value),
        ("-", [Value::Int(value)]) => Value::Int(value.checked_neg()?),
        ("-", [Value::Double(value)]) => Value::Double(-value),
        ("-", [Value::Duration(nanos)]) => Value::Duration(nanos.checked_neg()?),
        ("size", [Value::List(items)]) => Value::from_usize(items.len()),
        ("size", [Value::Map(map)]) => Value::from_usize(map.len()),
        ("size", [Value::Bytes(bytes)]) => Value::from_usize(bytes.len()),
        ("first", [Value::List(items)]) => Value::optional(items.first().cloned()),
        ("last", [Value::List(items)]) => Value::optional(items.last().cloned()),
        ("dyn", [value]) | ("bool", [value @ Value::Bool(_)]) => value.clone(),
        ("type", [value]) => Value::Type(value.type_name()),
        ("optional.none", []) => Value::Optional(None),
        ("optional.ofNonZeroValue", [value]) if value.is_zero() => Value::Optional(None),
        ("optional.of" | "optional.ofNonZeroValue", [value]) => {
            Value::optional(Some(value.clone()))
        }
        ("hasValue", [value]) => value.as_optional()?.is_some().into(),
        ("value", [value]) => value.as_optional()??.clone(),
        _ => return None,
    })
}

/// The steps that a function can take beyond reading its arguments. `sizes` are the prices of that.
fn extra_cost(name: &str, args: &[Value], sizes: &[usize]) -> usize {
    let bytes = |index: usize| args.get(index).map_or(0, Value::byte_len);
    let size = |index: usize| sizes.get(index).copied().unwrap_or(0);
    let finds = |text: &str, part: &str, rest: &[Value]| {
        text.matches(part)
            .take(strings::limit_argument(rest).unwrap_or(0))
            .count()
    };
    match (name, args) {
        ("replace", [Value::String(text), Value::String(old), _, rest @ ..]) => {
            finds(text, old, rest).saturating_mul(bytes(2)) / BYTES_PER_STEP
        }
        ("split", [Value::String(text), Value::String(separator), rest @ ..]) => {
            finds(text, separator, rest)
        }
        ("join", _) => size(0).saturating_mul(bytes(1)) / BYTES_PER_STEP,
        ("sets.contains" | "sets.equivalent" | "sets.intersects", _) => {
            size(0).saturating_mul(size(1))
        }
        ("format", [Value::String(template), _]) => format::max_cost(template, size(1)),
        ("matches", [Value::String(_), Value::String(text)]) => pattern::compile_cost(text),
        (_, [Value::Timestamp(_), Value::String(_)]) if GETTERS.contains(&name) => {
            getters::ZONE_STEPS
        }
        _ if GETTERS.contains(&name) || conversions::NAMES.contains(&name) => CONVERSION_STEPS,
        _ => 0,
    }
}
