//! The properties of a cluster. The hub collects them in push mode, and the agent in pull mode.

mod collector;
mod custom;
mod hosting;
pub mod usage;
mod values;
mod workload;

pub use collector::Collector;
pub use custom::Custom;
pub use hosting::HostingState;
pub use values::{CA_DATA, ENTRYPOINT, NODE_COUNT, Properties, VERSION, collected, set_value};
pub(crate) use workload::PodSummary;
