//! Runs a long-lived process: the hub, the operator or the dashboard.

pub(crate) mod dashboard;
pub(crate) mod election;
pub(crate) mod hub;
pub(crate) mod kubefleet_flags;
pub(crate) mod listen;
pub(crate) mod log;
pub(crate) mod otlp;
