//! Why a rollout does not finish on a cluster.

use crate::words::words;

words! {
    /// What blocks a rollout on a cluster. It is also the label `cause` in metrics.
    Cause {
        /// An override can't be applied to an object.
        OverrideFailed = "OverrideFailed",
        /// The hub can't prepare or send the cluster's objects.
        SyncFailed = "SyncFailed",
        /// The cluster rejects an object.
        ApplyFailed = "ApplyFailed",
        /// An object can't be compared with the cluster's copy.
        DiffFailed = "DiffFailed",
        /// Admission rejects a workload's Pods.
        PodRejected = "PodRejected",
        /// A Pod's PersistentVolumeClaim is missing or not bound.
        ClaimNotBound = "ClaimNotBound",
        /// The scheduler finds no node for a Pod.
        Unschedulable = "Unschedulable",
        /// An image can't be pulled.
        ImagePull = "ImagePull",
        /// A Secret or ConfigMap that a Pod uses is missing, or lacks a key.
        ConfigMissing = "ConfigMissing",
        /// The node can't mount a Pod's volume, or can't create its sandbox or container.
        StartFailed = "StartFailed",
        /// A container exceeds its memory limit.
        OutOfMemory = "OutOfMemory",
        /// A container keeps exiting.
        CrashLoop = "CrashLoop",
        /// A startup, readiness or liveness probe fails.
        ProbeFailed = "ProbeFailed",
        /// An object reports that it has failed.
        ObjectFailed = "ObjectFailed",
        /// The version is not available after `spec.strategy.timeout`.
        Timeout = "Timeout",
        /// The cluster does not answer.
        Unreachable = "Unreachable",
        /// A hook has failed.
        HookFailed = "HookFailed",
        /// A Pod waits for a scheduling gate, or for a scheduler that has not looked at it.
        NotScheduled = "NotScheduled",
        /// A Deployment is paused.
        WorkloadPaused = "WorkloadPaused",
    }
}
