//! The names that releases have promised, and that our own code no longer uses. Don't add to them.

pub mod placement;
