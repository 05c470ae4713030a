//! Runs Helm as a child process, with a cleared environment and limits on time, memory and output.
//!
//! | limit | enforced by | applies |
//! |---|---|---|
//! | time | killing the process group | from the start |
//! | memory | `GOMEMLIMIT`, which makes Go collect garbage more often; and RLIMIT_DATA, which makes allocations fail and Go exit | `GOMEMLIMIT` from the start; RLIMIT_DATA shortly after, to all later allocations |
//! | CPU time | RLIMIT_CPU, set to four times the time limit | shortly after the start. It ends a child that outlives the hub |
//! | output | closing the pipe and killing the process group | always. The caller limits what it reads from files |
//!
//! Only Linux can set the limits of another process. Elsewhere, only previews render, for the user who asks.

use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::process::{ExitStatus, Stdio};

use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::process::Command;
use windlass_cluster::process_group::ProcessGroupGuard;

use super::Limits;

/// The number of bytes kept from the end of stderr, where Helm prints its error.
const STDERR_KEPT: usize = 64 * 1024;

/// The result of a child that exited by itself.
#[derive(Debug)]
pub(super) struct ChildExit {
    pub(super) status: ExitStatus,
    pub(super) stdout: Vec<u8>,
    pub(super) stderr: String,
}

#[derive(Debug)]
pub(super) enum ChildAbort {
    /// Starting the child, setting its limits or reading its output failed.
    Failed(io::Error),
    Time,
    Output,
}

/// Runs a program with `dir` as its working, home and temporary directory. Dropping the future kills the child and its
/// descendants.
pub(super) async fn run(
    program: &Path,
    arguments: &[OsString],
    dir: &Path,
    limits: &Limits,
) -> Result<ChildExit, ChildAbort> {
    let mut child = command(program, arguments, dir, limits)
        .spawn()
        .map_err(ChildAbort::Failed)?;
    // The group is dropped before the child is reaped, so its process ID can't have been reused.
    let group = ProcessGroupGuard::of(&child);
    #[cfg(target_os = "linux")]
    if let Some(pid) = group.0 {
        set_resource_limits(pid, limits).map_err(ChildAbort::Failed)?;
    }
    let (Some(out), Some(err)) = (child.stdout.take(), child.stderr.take()) else {
        return Err(ChildAbort::Failed(io::ErrorKind::BrokenPipe.into()));
    };
    let work = async {
        let (stdout, stderr) = tokio::try_join!(read_limited(out, limits.output), read_tail(err))?;
        // Both pipes are closed, so the child has finished. Kill any processes that it left behind.
        drop(group);
        let status = child.wait().await.map_err(ChildAbort::Failed)?;
        Ok(ChildExit {
            status,
            stdout,
            stderr: String::from_utf8_lossy(&stderr).into_owned(),
        })
    };
    let ended = tokio::time::timeout(limits.time, work).await;
    ended.unwrap_or(Err(ChildAbort::Time))
}

fn command(program: &Path, arguments: &[OsString], dir: &Path, limits: &Limits) -> Command {
    let mut command = Command::new(program);
    command
        .args(arguments)
        .current_dir(dir)
        .env_clear()
        .env("HOME", dir)
        .env("TMPDIR", dir)
        .env("HELM_CACHE_HOME", dir.join("cache"))
        .env("HELM_CONFIG_HOME", dir.join("config"))
        .env("HELM_DATA_HOME", dir.join("data"))
        .env("HELM_PLUGINS", dir.join("plugins"))
        // Leave headroom, because GOMEMLIMIT doesn't cover all the memory of the process.
        .env("GOMEMLIMIT", (limits.memory / 8 * 7).to_string())
        .env("GOTRACEBACK", "none")
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0)
        .kill_on_drop(true);
    command
}

#[cfg(target_os = "linux")]
fn set_resource_limits(pid: rustix::process::Pid, limits: &Limits) -> io::Result<()> {
    use rustix::process::{Resource, Rlimit, prlimit};
    let seconds = limits.time.saturating_mul(4).as_secs().max(1);
    let both = [(Resource::Data, limits.memory), (Resource::Cpu, seconds)];
    for (resource, most) in both {
        let rlimit = Rlimit {
            current: Some(most),
            maximum: Some(most),
        };
        prlimit(Some(pid), resource, rlimit)?;
    }
    Ok(())
}

async fn read_limited(
    mut from: impl AsyncRead + Unpin,
    most: usize,
) -> Result<Vec<u8>, ChildAbort> {
    let mut text = Vec::new();
    while from.read_buf(&mut text).await.map_err(ChildAbort::Failed)? > 0 {
        if text.len() > most {
            return Err(ChildAbort::Output);
        }
    }
    Ok(text)
}

async fn read_tail(mut from: impl AsyncRead + Unpin) -> Result<Vec<u8>, ChildAbort> {
    let mut text = Vec::new();
    while from.read_buf(&mut text).await.map_err(ChildAbort::Failed)? > 0 {
        if text.len() > 2 * STDERR_KEPT {
            text.drain(..text.len() - STDERR_KEPT);
        }
    }
    text.drain(..text.len().saturating_sub(STDERR_KEPT));
    Ok(text)
}
