//! Everything that the engine watches on one cluster.

use std::sync::Arc;

use kube::Client;

use crate::watch::autoscalers::Autoscalers;
use crate::watch::causes::Causes;
use crate::watch::claims::Claims;
use crate::watch::memory::Memory;
use crate::watch::placed::{Scope, Wake, Watches};
use crate::watch::unmarked::Unmarked;

/// The watches for all Works, and the state that they share with passes.
pub(crate) struct Watchers {
    pub memory: Arc<Memory>,
    pub placed: Watches,
    pub unmarked: Unmarked,
    pub causes: Arc<Causes>,
    pub claims: Claims,
    pub autoscalers: Autoscalers,
    pub wake: Wake,
}

impl Watchers {
    /// Starts no watch until a Work needs it.
    pub fn new(client: Client, wake: Wake) -> Self {
        let memory = Arc::<Memory>::default();
        Self {
            unmarked: Unmarked::new(client.clone(), wake.clone()),
            causes: Causes::new(client.clone(), wake.clone()),
            claims: Claims::new(client.clone(), wake.clone()),
            autoscalers: Autoscalers::new(client.clone(), wake.clone()),
            placed: Watches::new(client, Scope::placed(), wake.clone(), memory.clone())
                .without_schemas(),
            memory,
            wake,
        }
    }

    /// Stops watching placed objects for a Work.
    pub async fn unwatch_placed(&self, work: &str) {
        self.placed.mirror(work, false);
        self.placed.claim(work, &[]).await;
    }

    /// Forgets a Work that was removed.
    pub async fn end(&self, work: &str) {
        self.unwatch_placed(work).await;
        self.placed.health_rules().set(work, None);
        self.unmarked.end(work);
        self.memory.end(work);
        self.causes.end(work);
        self.claims.end(work);
        self.autoscalers.end(work);
    }

    pub fn stop(&self) {
        self.placed.stop();
        self.unmarked.stop();
        self.causes.stop();
        self.claims.stop();
        self.autoscalers.stop();
    }
}
