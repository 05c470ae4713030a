//! A private temporary directory for one run of Helm.

use std::fs::{self, DirBuilder};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use windlass_cluster::clock;

/// Maximum number of attempts to create or delete a directory.
const TRIES: usize = 8;

const PREFIX: &str = "windlass-render-";
/// A directory of this age is abandoned, because no run of Helm takes that long.
const OLD: Duration = Duration::from_mins(5);

/// Deletes the directories that a killed hub left behind. Keeps recent ones, which another hub may be using.
pub(super) fn remove_stale_dirs(parent: &Path) {
    let entries = fs::read_dir(parent).into_iter().flatten().flatten();
    for entry in entries {
        let is_named = entry
            .file_name()
            .to_str()
            .is_some_and(|name| name.starts_with(PREFIX));
        // `DirEntry::metadata` doesn't follow symlinks.
        let is_old = entry.metadata().is_ok_and(|meta| {
            // A file's time comes from the machine's clock. The hub's can be ahead of that, as in virtual time.
            let age = meta.modified().ok().and_then(|at| at.elapsed().ok());
            meta.is_dir() && age.is_some_and(|age| age > OLD)
        });
        // Ignore errors: the directory may belong to another user.
        if is_named && is_old && fs::remove_dir_all(entry.path()).is_ok() {
            tracing::info!(folder = %entry.path().display(), "deleted a directory that a killed hub left behind");
        }
    }
}

/// A directory that only its owner can access. It is deleted on drop.
#[derive(Debug)]
pub(super) struct ScratchDir(PathBuf);

impl ScratchDir {
    /// Creates a directory with a random name in `parent`.
    pub(super) fn new(parent: &Path) -> io::Result<Self> {
        let mut last = io::Error::from(ErrorKind::AlreadyExists);
        for _ in 0..TRIES {
            let name = format!("{PREFIX}{:016x}", clock::random());
            let dir = parent.join(name);
            // Never reuse an existing directory, because it may belong to another user.
            match DirBuilder::new().mode(0o700).create(&dir) {
                Ok(()) => return Ok(Self(dir)),
                Err(error) => last = error,
            }
        }
        Err(last)
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    pub(super) fn write(&self, name: &str, content: &[u8]) -> io::Result<PathBuf> {
        let path = self.0.join(name);
        let mut options = fs::OpenOptions::new();
        options.write(true).create_new(true).mode(0o600);
        options.open(&path)?.write_all(content)?;
        Ok(path)
    }
}

impl Drop for ScratchDir {
    fn drop(&mut self) {
        // Retry, because a process that was just killed may still finish a write.
        for _ in 0..TRIES {
            match fs::remove_dir_all(&self.0) {
                Ok(()) => return,
                Err(error) if error.kind() == ErrorKind::NotFound => return,
                Err(_) => {}
            }
        }
        tracing::warn!(folder = %self.0.display(), "can't delete a directory that Helm ran in");
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use windlass_cluster::simulated;

    use super::*;

    #[tokio::test]
    async fn hub_whose_clock_is_ahead_keeps_a_directory_in_use() {
        let parent = ScratchDir::new(&std::env::temp_dir()).unwrap();
        let in_use = ScratchDir::new(parent.path()).unwrap();
        simulated::begin(clock::now() + 2 * OLD, 1, BTreeMap::new());
        remove_stale_dirs(parent.path());
        simulated::end();
        assert!(in_use.path().exists());
    }

    #[test]
    fn sweep_deletes_only_old_render_directories() {
        let parent = ScratchDir::new(&std::env::temp_dir()).unwrap();
        let old = fs::FileTimes::new()
            .set_modified(std::time::UNIX_EPOCH + Duration::from_secs(1_700_000_000));
        let made = |name: &str, aged: bool| {
            let path = parent.path().join(name);
            fs::create_dir(&path).unwrap();
            fs::write(path.join("chart.tgz"), "x").unwrap();
            if aged {
                fs::File::open(&path).unwrap().set_times(old).unwrap();
            }
            path
        };
        for (name, aged, stays) in [
            ("windlass-render-0123", true, false),
            ("windlass-render-4567", false, true),
            ("somebody-else", true, true),
        ] {
            let path = made(name, aged);
            remove_stale_dirs(parent.path());
            assert_eq!(path.exists(), stays, "{name}");
        }
    }
}
