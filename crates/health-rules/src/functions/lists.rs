//! The functions of lists, and of lists as sets.

use crate::value::Value;

/// Calls a function whose first argument is a list. `args` are the others.
pub(super) fn call(name: &str, items: &[Value], args: &[Value]) -> Option<Value> {
    let position = |found: Option<usize>| found.map_or(Value::Int(-1), Value::from_usize);
    Some(match (name, args) {
        ("join", []) => join_strings(items, "")?,
        ("join", [Value::String(separator)]) => join_strings(items, separator)?,
        ("reverse", []) => Value::List(items.iter().rev().cloned().collect()),
        ("indexOf", [item]) => position(items.iter().position(|it| it == item)),
        ("lastIndexOf", [item]) => position(items.iter().rposition(|it| it == item)),
        ("optional.unwrap" | "unwrapOpt", []) => {
            let contents = items.iter().map(Value::as_optional);
            let contents = contents.collect::<Option<Vec<_>>>()?;
            Value::List(contents.into_iter().flatten().cloned().collect())
        }
        ("sets.contains", [Value::List(others)]) => has_all(items, others).into(),
        ("sets.equivalent", [Value::List(others)]) => {
            (has_all(items, others) && has_all(others, items)).into()
        }
        ("sets.intersects", [Value::List(others)]) => {
            others.iter().any(|it| items.contains(it)).into()
        }
        _ => return None,
    })
}

fn has_all(items: &[Value], others: &[Value]) -> bool {
    others.iter().all(|it| items.contains(it))
}

fn join_strings(items: &[Value], separator: &str) -> Option<Value> {
    let texts = items.iter().map(|item| match item {
        Value::String(text) => Some(&**text),
        _ => None,
    });
    Some(texts.collect::<Option<Vec<_>>>()?.join(separator).into())
}
