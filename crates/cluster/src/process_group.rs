//! Ends a child process together with its descendants.

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::process::Child;

/// The process group that a child leads. It is killed on drop.
pub struct ProcessGroupGuard(pub Option<Pid>);

impl ProcessGroupGuard {
    #[must_use]
    pub fn of(child: &Child) -> Self {
        let id = child.id().and_then(|id| i32::try_from(id).ok());
        Self(id.and_then(Pid::from_raw))
    }
}

impl Drop for ProcessGroupGuard {
    fn drop(&mut self) {
        if let Some(pid) = self.0 {
            // An error means that all processes have already exited.
            let _ = kill_process_group(pid, Signal::KILL);
        }
    }
}
