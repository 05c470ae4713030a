//! The functions that evaluate all their arguments: those of standard CEL, and the extensions for strings, sets and
//! base64 that Flux enables. Only listed functions can be called, so each has a known price.

use std::ops::RangeInclusive;
use std::sync::{Arc, LazyLock};

use cel::common::types::{
    CelBool, CelDuration, CelInt, CelList, CelOptional, CelString, CelTimestamp,
};
use cel::common::value::{CowVal, Val};
use cel::{Env, extensions};

use crate::conversions;
use crate::cost::{BYTES_PER_STEP, CostBudget, EvalError, price_of};
use crate::pattern::Pattern;

/// The library's functions.
pub(crate) static LIBRARY: LazyLock<Arc<Env>> = LazyLock::new(|| {
    let mut library = Env::stdlib();
    for add in [extensions::strings, extensions::sets, extensions::encoders] {
        // This fails only if two extensions have the same function.
        let _ = add(&mut library);
    }
    Arc::new(library)
});

#[rustfmt::skip]
pub(crate) const GETTERS: &[&str] = &[
    "getFullYear", "getMonth", "getDayOfYear", "getDayOfMonth", "getDate", "getDayOfWeek", "getHours", "getMinutes",
    "getSeconds", "getMilliseconds",
];
/// These don't read all of their argument.
const GLANCING: &[&str] = &["size", "type", "dyn", "hasValue", "value", "first", "last"];

/// The names of the functions, and their numbers of arguments. The value before the dot counts as an argument.
#[rustfmt::skip]
const FUNCTIONS: [(&[&str], RangeInclusive<usize>); 10] = [
    (&["optional.none"], 0..=0),
    (GLANCING, 1..=1),
    (&["lowerAscii", "upperAscii", "trim", "reverse", "strings.quote", "optional.of", "optional.ofNonZeroValue",
       "optional.unwrap", "unwrapOpt"], 1..=1),
    (&["bool", "int", "uint", "double", "string", "bytes", "duration", "timestamp", "base64.encode", "base64.decode"], 1..=1),
    (GETTERS, 1..=2),
    (&["join"], 1..=2),
    (&["contains", "startsWith", "endsWith", "matches", "charAt", "format", "or", "orValue"], 2..=2),
    (&["sets.contains", "sets.equivalent", "sets.intersects"], 2..=2),
    (&["indexOf", "lastIndexOf", "split", "substring"], 2..=3),
    (&["replace"], 3..=4),
];

/// The function with this name, and its numbers of arguments.
pub(crate) fn find(name: &str) -> Option<(&'static str, RangeInclusive<usize>)> {
    FUNCTIONS.into_iter().find_map(|(names, counts)| {
        let name = names.iter().find(|known| **known == name)?;
        Some((*name, counts))
    })
}

/// An argument in a form that can be matched.
#[derive(Clone, Copy)]
enum Argument<'a, 'v> {
    Text(&'a str),
    Int(i64),
    List(&'a [Box<dyn Val + 'v>]),
    Other,
}

impl<'a, 'v> Argument<'a, 'v> {
    fn of(value: &'a (dyn Val + 'v)) -> Self {
        let text = value
            .downcast_ref::<CelString>()
            .map(|it| Self::Text(it.inner()));
        let int = value
            .downcast_ref::<CelInt>()
            .map(|it| Self::Int(*it.inner()));
        let list = value
            .downcast_ref::<CelList>()
            .map(|it| Self::List(it.inner()));
        text.or(int).or(list).unwrap_or(Self::Other)
    }
}

/// Pays for a function that [`find`] has returned, and calls it.
pub(crate) fn call<'b, 'v>(
    name: &'static str,
    mut values: Vec<CowVal<'b, 'v>>,
    budget: &CostBudget,
) -> Result<CowVal<'b, 'v>, EvalError> {
    use Argument::{Int, List, Text};
    let arguments = Vec::from_iter(values.iter().map(|it| Argument::of(&**it)));
    budget.spend(price(name, &values, &arguments))?;
    if let [value] = &values[..]
        && let Some(converted) = conversions::convert(name, &**value)?
    {
        return Ok(converted);
    }
    let position =
        |found: Option<usize>| CowVal::owned(CelInt::from(found.map_or(-1, |it| it as i64)));
    let optional =
        |item: Option<&Box<dyn Val + 'v>>| CowVal::owned(CelOptional::from(item.cloned()));
    let is_sought = |item: &(dyn Val + 'v)| values.last().is_some_and(|it| item.equals(&**it));
    // The library lacks these, differs from Flux in them, or has no bound on their cost.
    let result = match (name, &arguments[..]) {
        ("matches", [Text(text), Text(pattern)]) => {
            let is_match = Pattern::compile_within(pattern, budget)?.is_match(text, budget)?;
            Some(CowVal::owned(CelBool::from(is_match)))
        }
        ("indexOf", [Text(text), Text(part)]) => index_of(text, part, 0).map(position),
        ("indexOf", [Text(text), Text(part), Int(start)]) => {
            index_of(text, part, *start).map(position)
        }
        ("lastIndexOf", [Text(text), Text(part)]) => {
            Some(position(text.rfind(part).map(|at| count(text, at))))
        }
        ("lastIndexOf", [Text(text), Text(part), Int(start)]) => {
            last_index_of(text, part, *start).map(position)
        }
        ("indexOf", [List(items), _]) => {
            Some(position(items.iter().map(|it| &**it).position(is_sought)))
        }
        ("lastIndexOf", [List(items), _]) => {
            Some(position(items.iter().map(|it| &**it).rposition(is_sought)))
        }
        ("first", [List(items)]) => Some(optional(items.first())),
        ("last", [List(items)]) => Some(optional(items.last())),
        ("reverse", [List(items)]) => Some(list(items.iter().rev().map(|it| &**it))),
        ("optional.unwrap" | "unwrapOpt", [List(items)]) => {
            let all = items
                .iter()
                .map(|it| Some(it.downcast_ref::<CelOptional>()?.option()));
            all.collect::<Option<Vec<_>>>()
                .map(|all| list(all.into_iter().flatten()))
        }
        ("int", [_]) if let Some(duration) = values[0].downcast_ref::<CelDuration>() => duration
            .inner()
            .num_nanoseconds()
            .map(|it| CowVal::owned(CelInt::from(it))),
        ("-", [_]) => negate(&*values[0]),
        (_, [_])
            if GETTERS.contains(&name) && values[0].downcast_ref::<CelTimestamp>().is_some() =>
        {
            values.push(CowVal::owned(CelString::from("UTC")));
            call_library(name, values)
        }
        _ => call_library(name, values),
    };
    result.ok_or(EvalError::Arguments(name))
}

pub(crate) fn call_library<'b, 'v>(
    name: &str,
    values: Vec<CowVal<'b, 'v>>,
) -> Option<CowVal<'b, 'v>> {
    let function = LIBRARY.function(name)?;
    let overload = [true, false]
        .into_iter()
        .find_map(|is_method| function.find_overload(is_method, &values))?;
    overload(values).ok()
}

fn negate<'b, 'v>(value: &(dyn Val + 'v)) -> Option<CowVal<'b, 'v>> {
    match value.downcast_ref::<CelDuration>() {
        Some(duration) => Some(CowVal::owned(CelDuration::from(-*duration.inner()))),
        None if value.downcast_ref::<CelBool>().is_some() => None,
        None => value.as_negator()?.negate().ok().map(CowVal::Owned),
    }
}

/// A list with copies of these values.
pub(crate) fn list<'a, 'b, 'v: 'a>(
    items: impl Iterator<Item = &'a (dyn Val + 'v)>,
) -> CowVal<'b, 'v> {
    CowVal::owned(CelList::from(Vec::from_iter(
        items.map(Val::clone_as_boxed),
    )))
}

/// The steps that a function can take.
fn price(name: &str, values: &[CowVal<'_, '_>], arguments: &[Argument<'_, '_>]) -> usize {
    use Argument::{Int, List, Text};
    let is_glance = GLANCING.contains(&name) && !matches!(arguments, [Text(_)]);
    let prices = values
        .iter()
        .filter(|_| !is_glance)
        .map(|it| price_of(&**it));
    let prices = Vec::from_iter(prices);
    let finds = |text: &str, part: &str, rest: &[Argument<'_, '_>]| match rest {
        [Int(limit @ 0..)] => text.matches(part).take(*limit as usize).count(),
        _ => text.matches(part).count(),
    };
    let beyond_reading = match (name, arguments) {
        ("replace", [Text(text), Text(old), Text(new), rest @ ..]) => {
            finds(text, old, rest).saturating_mul(new.len()) / BYTES_PER_STEP
        }
        ("split", [Text(text), Text(separator), rest @ ..]) => finds(text, separator, rest),
        ("join", [List(items), Text(separator)]) => {
            items.len().saturating_mul(separator.len()) / BYTES_PER_STEP
        }
        ("sets.contains" | "sets.equivalent" | "sets.intersects", _) => prices.iter().product(),
        _ => 0,
    };
    beyond_reading.saturating_add(prices.iter().sum())
}

/// Where a character starts. The end of the text is a position, too.
fn byte_offset(text: &str, index: i64) -> Option<usize> {
    let starts = text.char_indices().map(|(start, _)| start);
    starts.chain([text.len()]).nth(index.try_into().ok()?)
}

/// The number of characters before an offset.
fn count(text: &str, offset: usize) -> usize {
    text[..offset].chars().count()
}

/// The position of a part, if it is there. None if the text has no position `start`.
fn index_of(text: &str, part: &str, start: i64) -> Option<Option<usize>> {
    let start = byte_offset(text, start)?;
    Some(text[start..].find(part).map(|at| count(text, start + at)))
}

fn last_index_of(text: &str, part: &str, start: i64) -> Option<Option<usize>> {
    // The part may start at that position, and so end after it.
    let end = text.floor_char_boundary(byte_offset(text, start)? + part.len());
    Some(text[..end].rfind(part).map(|at| count(text, at)))
}
