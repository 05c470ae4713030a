//! Tests health, kstatus, the processing clock and transitions.

mod health;
mod kstatus;
mod processing;
mod transitions;
