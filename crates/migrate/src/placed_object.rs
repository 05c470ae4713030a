//! Marks that earlier releases have written on placed objects.

/// When the timer for an object's data began. Nothing reads it, so it is no difference, and goes with the other marks.
pub const OBSOLETE_ANNOTATION: &str = "windlass.dev/retained-since";
