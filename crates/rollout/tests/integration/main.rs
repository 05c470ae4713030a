//! Tests rolling updates, staged runs and evictions.

mod evictions;
mod helpers;
mod model;
mod run;
mod table;
