//! JSON that is too large to store as it is: base64 of gzip.

use std::io::{self, Read};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::read::{GzDecoder, GzEncoder};

/// The most bytes that a text may expand to.
const EXPANDED: u64 = 128 << 20;

/// Compresses bytes into text.
///
/// # Errors
/// The compressor has failed.
pub fn compress(plain: &[u8]) -> io::Result<String> {
    let mut bytes = Vec::new();
    GzEncoder::new(plain, Compression::new(4)).read_to_end(&mut bytes)?;
    Ok(STANDARD.encode(bytes))
}

/// Reverses [`compress`]; none for any other text.
#[must_use]
pub fn decompress(compressed: &str) -> Option<Vec<u8>> {
    let bytes = STANDARD.decode(compressed).ok()?;
    let mut plain = Vec::new();
    let mut decoder = GzDecoder::new(&*bytes).take(EXPANDED);
    decoder.read_to_end(&mut plain).ok()?;
    Some(plain)
}
