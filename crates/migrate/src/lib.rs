//! Converts what earlier releases have stored to the current form. No other crate knows an earlier format.
//!
//! A restore, or a member that was offline, can bring an old object at any time. So there is no pass at the start:
//! `crates/cluster` calls [`upgrade`] on every object that it decodes. A write compares with the converted object, so a
//! conversion alone writes nothing.
//!
//! A snapshot, a render or a Pod template can't be converted, because that would roll something out. For those, the
//! public modules answer what the other crates need to know.

pub mod addon;
pub mod runtime;
pub mod snapshot;

use std::any::Any;

/// Converts an object in place. One of the current form, or of a kind that never changed, stays as it is.
pub fn upgrade(object: &mut dyn Any) {
    let _ = object;
}
