//! Decodes what an API server has sent.

use serde::de::DeserializeOwned;

/// Decodes an object, and converts it to the current format.
pub(crate) fn decode_object<K: DeserializeOwned + 'static>(text: &str) -> serde_json::Result<K> {
    let mut object = serde_json::from_str(text)?;
    windlass_migrate::upgrade(&mut object);
    Ok(object)
}
