//! Tests the objects and the status of a Runtime.

mod evaluate;
mod objects;
