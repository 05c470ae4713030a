//! Tests filters, scores and picks.

mod common;
mod filters;
mod picks;
mod properties;
mod spread_oracle;
mod text;
