//! The selected workloads whose replicas the clusters share.

/// The workloads of a selection that have the annotation [`windlass_api::division::DIVIDE_REPLICAS`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Workloads {
    /// Those that can be divided, sorted by key.
    pub divided: Vec<Workload>,
    /// Those that can't be divided.
    pub refused: Vec<Refused>,
}

/// A workload that can be divided.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Workload {
    /// Its [`windlass_api::division::workload_key`].
    pub key: String,
    /// The replicas of the object on the hub, which may differ from those in any snapshot.
    pub total: u32,
    /// JSON pointer to its replica count.
    pub path: String,
}

/// A workload that can't be divided.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Refused {
    /// Its [`windlass_api::division::workload_key`].
    pub key: String,
    /// A message that names the workload, the cause and the next step.
    pub why: String,
}
