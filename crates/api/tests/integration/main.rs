//! Tests quantities and the CRDs.

mod field_reference;
mod quantity;
mod schema;
