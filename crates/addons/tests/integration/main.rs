//! Tests the readers of repositories and registries, and the status of add-ons. The program `helm` tests rendering.

mod cancel;
mod connections;
mod evaluate;
mod faults;
mod proxy;
mod registry;
mod server;
