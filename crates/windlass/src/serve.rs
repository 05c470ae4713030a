//! Runs a long-lived process: the hub, the operator or the dashboard.

pub mod dashboard;
pub mod election;
pub mod hub;
pub mod kubefleet_flags;
pub mod listen;
pub mod log;
pub mod otlp;
