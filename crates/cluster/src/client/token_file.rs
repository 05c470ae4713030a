//! A token in a file that somebody may replace. kube reads such files, too, but keeps a newline at the end.

use std::path::{Path, PathBuf};
use std::time::Duration;

use http::HeaderValue;
use parking_lot::Mutex;

use crate::clock::{self, Instant};

/// The kubelet replaces a Pod's token at least two minutes before it expires.
const REREAD_AFTER: Duration = Duration::from_secs(50);

pub(super) struct TokenFile {
    path: PathBuf,
    /// The header, and when it was read.
    last: Mutex<(HeaderValue, Instant)>,
}

impl TokenFile {
    pub(super) fn open(path: PathBuf) -> Result<Self, String> {
        let last = Mutex::new((read(&path)?, clock::monotonic()));
        Ok(Self { path, last })
    }

    /// The header `Authorization`. If the file can no longer be read, the last token stays in use.
    pub(super) fn header(&self) -> HeaderValue {
        let (now, mut last) = (clock::monotonic(), self.last.lock());
        if now.saturating_duration_since(last.1) >= REREAD_AFTER {
            last.1 = now;
            if let Ok(header) = read(&self.path) {
                last.0 = header;
            }
        }
        last.0.clone()
    }
}

fn read(path: &Path) -> Result<HeaderValue, String> {
    let fault = |why: &str| format!("the token file {} {why}", path.display());
    let bytes = std::fs::read(path).map_err(|why| fault(&format!("can't be read: {why}")))?;
    let text = windlass_files::text(&bytes);
    let token = text.trim();
    if token.is_empty() {
        return Err(fault("is empty"));
    }
    let mut header = HeaderValue::from_str(&format!("Bearer {token}"))
        .map_err(|_| fault("must contain only the token, on one line"))?;
    header.set_sensitive(true);
    Ok(header)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(name: &str, content: &str) -> PathBuf {
        let path = std::env::temp_dir().join(format!("windlass-{name}-{}", std::process::id()));
        std::fs::write(&path, content).unwrap();
        path
    }

    #[test]
    fn token_is_trimmed_and_must_be_one_line() {
        for (content, expected) in [
            ("word", Ok("Bearer word")),
            ("word\n", Ok("Bearer word")),
            ("\u{feff} word \r\n\r\n", Ok("Bearer word")),
            ("\n", Err("is empty")),
            (
                "word\nmore\n",
                Err("must contain only the token, on one line"),
            ),
        ] {
            let path = file("trimmed-token", content);
            let expected = expected
                .map(HeaderValue::from_static)
                .map_err(|why| format!("the token file {} {why}", path.display()));
            assert_eq!(read(&path), expected, "{content:?}");
            std::fs::remove_file(path).unwrap();
        }
    }

    #[tokio::test(start_paused = true)]
    async fn token_is_reloaded_and_kept_if_its_file_is_deleted() {
        let token = TokenFile::open(file("rotated-token", "first\n")).unwrap();
        let path = file("rotated-token", "second\n");
        assert_eq!(token.header(), "Bearer first");
        clock::sleep(REREAD_AFTER).await;
        assert_eq!(token.header(), "Bearer second");
        std::fs::remove_file(path).unwrap();
        clock::sleep(REREAD_AFTER).await;
        assert_eq!(token.header(), "Bearer second");
    }
}
