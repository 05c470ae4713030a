//! The state that all clones of a server share.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;
use windlass_cluster::signal::Flag;

use crate::state::ServerState;

pub(crate) struct ServerInner {
    pub(crate) state: Mutex<ServerState>,
    pub(crate) wake: Arc<Notify>,
    /// While this is set, requests and watches wait.
    pub(crate) frozen: Flag,
    /// How long a request over the network waits before it is processed.
    pub(crate) delay: Mutex<Duration>,
    /// The administrator's token.
    pub(crate) admin: String,
}

impl ServerInner {
    pub(crate) fn state(&self) -> MutexGuard<'_, ServerState> {
        self.state.lock()
    }

    pub(crate) async fn wait_until_unfrozen(&self) {
        self.frozen.wait_for(false).await;
    }
}
