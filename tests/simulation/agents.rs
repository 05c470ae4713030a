//! Clusters with an agent.
//!
//! | module | what it does |
//! |---|---|
//! | `pod` | runs an installed agent, as a kubelet would |
//! | `kubefleet` | stands in for KubeFleet's agent |
//! | `crew` | the agents of one simulation, and their faults |
//! | `ending` | what must be true of agents once the fleet is idle |
//! | `crowd`, `costs`, `large`, `outages` | fleets in which all clusters have an agent, without random faults |

mod costs;
mod crew;
mod crowd;
mod ending;
pub(crate) mod kubefleet;
mod large;
mod outages;
mod pod;

pub(crate) use self::crew::Crew;
