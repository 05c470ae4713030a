//! Settings that only tests can change.

/// The value of an environment variable that tests set, for example so that they don't have to wait for hours.
/// Only a build with the feature `test-settings` reads it.
#[must_use]
pub fn setting(name: &str) -> Option<String> {
    if cfg!(feature = "test-settings") {
        std::env::var(name).ok()
    } else {
        None
    }
}
