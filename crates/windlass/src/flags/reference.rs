//! Resolves the names of placements and update runs on the command line. An invalid name is a usage error.

use windlass_api::ObjectKey;
use windlass_views::reference::{Kinds, Reference};

use super::connection::ConnectionFlags;
use crate::exit::ExitError;

pub(crate) fn parse(word: &str, kinds: &'static Kinds) -> Result<Reference, ExitError> {
    Reference::parse(word, kinds).map_err(|why| ExitError::usage(&why))
}

/// Resolves a reference to the object's key. `chosen` is the value of `-n`, or empty.
pub(crate) fn resolve_key(
    reference: &Reference,
    chosen: &str,
    connection: &ConnectionFlags,
) -> Result<ObjectKey, ExitError> {
    // `WINDLASS_NAMESPACE` is only a default, so it never conflicts with the namespace in a reference.
    let is_default = std::env::var("WINDLASS_NAMESPACE").is_ok_and(|default| default == chosen);
    let key = reference.resolve(chosen, is_default, || connection.namespace());
    key.map_err(|why| ExitError::usage(&why))
}

#[cfg(test)]
mod tests {
    use windlass_views::reference::PLACEMENTS;

    use super::*;

    #[test]
    fn invalid_name_is_a_usage_error() {
        assert_eq!(parse("a/b/c", &PLACEMENTS).unwrap_err().code, 2);
    }
}
