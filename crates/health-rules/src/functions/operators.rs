//! Comparisons and arithmetic. A result beyond the range of its type is an error.

use std::cmp::Ordering;

use crate::value::Value;

pub(super) const NAMES: &[&str] = &["==", "!=", "<", "<=", ">", ">=", "+", "*", "/", "%"];

pub(super) fn call(name: &str, args: &[Value]) -> Option<Value> {
    let [a, b] = args else {
        return None;
    };
    Some(match name {
        "==" => (a == b).into(),
        "!=" => (a != b).into(),
        "<" | "<=" | ">" | ">=" => compare(name, a, b)?.into(),
        _ => calculate(name, a, b)?,
    })
}

fn compare(operator: &str, a: &Value, b: &Value) -> Option<bool> {
    match a.compare(b) {
        Some(Ordering::Less) => Some(operator.starts_with('<')),
        Some(Ordering::Equal) => Some(operator.ends_with('=')),
        Some(Ordering::Greater) => Some(operator.starts_with('>')),
        // Numbers lack an order only if one is NaN, and IEEE 754 makes that comparison false.
        None => a.as_double().and(b.as_double()).map(|_| false),
    }
}

fn calculate(operator: &str, a: &Value, b: &Value) -> Option<Value> {
    use Value::{Bytes, Double, Duration, Int, List, String, Timestamp, Uint};
    Some(match (a, operator, b) {
        // The quotient overflows, so CEL has no remainder either.
        (Int(i64::MIN), "%", Int(-1)) => return None,
        (Int(a), _, Int(b)) => Int(calculate_integer(operator, *a, *b)?),
        (Uint(a), _, Uint(b)) => Uint(calculate_integer(operator, *a, *b)?),
        (Double(a), "+", Double(b)) => Double(a + b),
        (Double(a), "-", Double(b)) => Double(a - b),
        (Double(a), "*", Double(b)) => Double(a * b),
        (Double(a), "/", Double(b)) => Double(a / b),
        (String(a), "+", String(b)) => [&**a, &**b].concat().into(),
        (Bytes(a), "+", Bytes(b)) => Bytes([&**a, &**b].concat().into()),
        (List(a), "+", List(b)) => List([&**a, &**b].concat().into()),
        (Duration(a), "+" | "-", Duration(b)) => Duration(calculate_integer(operator, *a, *b)?),
        (Timestamp(at), "+", Duration(nanos)) | (Duration(nanos), "+", Timestamp(at)) => {
            Timestamp(at.checked_add_nanos((*nanos).into())?)
        }
        (Timestamp(at), "-", Duration(nanos)) => {
            Timestamp(at.checked_add_nanos(-i128::from(*nanos))?)
        }
        (Timestamp(a), "-", Timestamp(b)) => Duration((a.nanos() - b.nanos()).try_into().ok()?),
        _ => return None,
    })
}

fn calculate_integer<T: Into<i128> + TryFrom<i128>>(operator: &str, a: T, b: T) -> Option<T> {
    let (a, b): (i128, i128) = (a.into(), b.into());
    let result = match operator {
        "+" => a.checked_add(b),
        "-" => a.checked_sub(b),
        "*" => a.checked_mul(b),
        "/" => a.checked_div(b),
        "%" => a.checked_rem(b),
        _ => None,
    };
    result?.try_into().ok()
}
