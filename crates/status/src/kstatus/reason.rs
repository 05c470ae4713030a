//! Why an object is in progress or failed.

macro_rules! reasons {
    ($($(#[$meta:meta])* $variant:ident = $text:literal,)*) => {
        /// Why an object is in progress or failed, with the library's names.
        #[derive(Clone, Debug, PartialEq, Eq, Hash)]
        pub enum Reason {
            $($(#[$meta])* $variant,)*
            /// The reason of a condition of the object itself; empty if it has none.
            Reported(String),
        }
        impl Reason {
            /// The Go library's name for the reason.
            #[must_use]
            pub fn as_str(&self) -> &str {
                match self { $(Self::$variant => $text,)* Self::Reported(reason) => reason }
            }
        }
    };
}

reasons! {
    /// The object's controller has not seen the latest generation.
    LatestGenerationNotObserved = "LatestGenerationNotObserved",
    /// A DaemonSet without `metadata.generation`.
    NoGeneration = "NoGeneration",
    /// A DaemonSet without `status.observedGeneration`.
    NoObservedGeneration = "NoObservedGeneration",
    /// A DaemonSet without `status.desiredNumberScheduled`.
    NoDesiredNumber = "NoDesiredNumber",
    /// A load balancer without a cluster IP.
    NoIpAssigned = "NoIPAssigned",
    /// A claim without a volume.
    NotBound = "NotBound",
    /// Containers of the pod keep crashing.
    ContainerCrashLooping = "ContainerCrashLooping",
    /// The pod is running but not ready.
    PodRunningNotReady = "PodRunningNotReady",
    /// The pod can't be scheduled, and is younger than 15 s.
    PodNotScheduled = "PodNotScheduled",
    /// The pod can't be scheduled.
    PodUnschedulable = "PodUnschedulable",
    /// The pod has not started.
    PodPending = "PodPending",
    /// No controller has processed the pod yet.
    PodNotObserved = "PodNotObserved",
    /// The Deployment has made no progress within its deadline.
    ProgressDeadlineExceeded = "ProgressDeadlineExceeded",
    /// Fewer replicas exist than desired.
    LessReplicas = "LessReplicas",
    /// Fewer replicas than desired are up to date.
    LessUpdated = "LessUpdated",
    /// Fewer replicas than desired are available.
    LessAvailable = "LessAvailable",
    /// Fewer replicas than desired are ready.
    LessReady = "LessReady",
    /// Fewer replicas than desired have all labels.
    LessLabelled = "LessLabelled",
    /// Fewer replicas than desired have the current revision, or are scheduled.
    LessCurrent = "LessCurrent",
    /// More replicas exist than desired.
    ExtraPods = "ExtraPods",
    /// The Deployment does not report that its new ReplicaSet is available.
    ReplicaSetNotAvailable = "ReplicaSetNotAvailable",
    /// The Deployment does not report that it is available.
    DeploymentNotAvailable = "DeploymentNotAvailable",
    /// The ReplicaSet can't create its pods.
    ReplicaFailure = "ReplicaFailure",
    /// The StatefulSet has not updated the pods covered by its partition.
    PartitionRollout = "PartitionRollout",
    /// The StatefulSet's update has not finished.
    RevisionMismatch = "RevisionMismatch",
    /// The Job failed.
    JobFailed = "JobFailed",
    /// The Job has not started.
    JobNotStarted = "JobNotStarted",
    /// The CustomResourceDefinition is not established yet.
    Installing = "Installing",
}
