//! Marks that earlier releases have written on placed objects.

/// When the timer for an object's data began. Nothing reads it, so it is no difference, and goes with the other marks.
pub const OBSOLETE_ANNOTATION: &str = "windlass.dev/retained-since";

/// On a Pod template: it got a new value for each restart. Removing it would restart the Pods, so it stays.
pub const RESTART_MARK: &str = "windlass.dev/config-restart";

/// On the Works of KubeFleet's agent, if their Pod templates may have a [`RESTART_MARK`].
pub const HAS_RESTART_MARKS: &str = "windlass.dev/used-config";
