//! Versions of overrides that have no snapshot.

use std::fmt;

use windlass_api::ObjectKey;

use super::version::Version;

/// Why an override's current version has no snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum StoreFailure {
    /// No problem is known: the snapshot is about to be created.
    #[default]
    None,
    /// The snapshot could not be stored; the hub retries.
    ForNow(String),
    /// The API server rejects the snapshot: somebody must act.
    Refused(String),
}

/// An override whose current version has no snapshot yet.
#[derive(Clone, Debug)]
pub struct Pending {
    /// The snapshot that the hub will create.
    pub version: Version,
    /// Why there is no snapshot.
    pub trouble: StoreFailure,
}

impl Pending {
    /// Kind and key of the override.
    #[must_use]
    pub fn of(&self) -> String {
        self.version.parent_text()
    }
}

impl fmt::Display for Pending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let of = self.of();
        match &self.trouble {
            StoreFailure::None => write!(f, "waiting for the current version of {of} to be stored"),
            StoreFailure::ForNow(why) => write!(
                f,
                "waiting for the current version of {of}, which can't be stored yet: {why}"
            ),
            StoreFailure::Refused(why) => write!(
                f,
                "the current version of {of} can't be stored, so the clusters that it would change stay as they \
                 are: {why}"
            ),
        }
    }
}

/// A snapshot that a binding refers to, but that does not exist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Missing {
    /// Key of the snapshot.
    pub key: ObjectKey,
    /// The reason, if it is known.
    pub why: Option<String>,
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = &self.key;
        write!(f, "override snapshot {key} does not exist")?;
        match &self.why {
            Some(why) => write!(f, ": {why}"),
            None => Ok(()),
        }
    }
}
