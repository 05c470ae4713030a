//! Tests quantities and the CRDs.

mod quantity;
mod schema;
