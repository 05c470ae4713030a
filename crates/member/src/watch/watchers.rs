//! Everything that the engine watches on one cluster.

use std::sync::Arc;

use kube::Client;

use crate::watch::autoscalers::AutoscalerWatch;
use crate::watch::causes::WorkloadDiagnoser;
use crate::watch::claims::VolumeWatches;
use crate::watch::crashes::CrashWatch;
use crate::watch::memory::Memory;
use crate::watch::placed::{Scope, Wake, Watches};
use crate::watch::unmarked::UnlabelledWatches;

/// The watches for all Works, and the state that they share with syncs.
pub(crate) struct Watchers {
    pub memory: Arc<Memory>,
    pub placed: Watches,
    pub unmarked: UnlabelledWatches,
    pub causes: Arc<WorkloadDiagnoser>,
    pub crashes: CrashWatch,
    pub claims: VolumeWatches,
    pub autoscalers: AutoscalerWatch,
    pub wake: Wake,
}

impl Watchers {
    /// Starts no watch until a Work needs it.
    pub(crate) fn new(client: Client, wake: Wake) -> Self {
        let memory = Arc::<Memory>::default();
        Self {
            unmarked: UnlabelledWatches::new(client.clone(), wake.clone()),
            causes: WorkloadDiagnoser::new(client.clone(), wake.clone()),
            crashes: CrashWatch::default(),
            claims: VolumeWatches::new(client.clone(), wake.clone()),
            autoscalers: AutoscalerWatch::new(client.clone(), wake.clone()),
            placed: Watches::new(client, Scope::placed(), wake.clone(), memory.clone())
                .without_schemas(),
            memory,
            wake,
        }
    }

    /// Stops watching placed objects for a Work.
    pub(crate) async fn unwatch_placed(&self, work: &str) {
        self.placed.mirror(work, false);
        self.placed.claim(work, &[]).await;
    }

    /// Forgets a Work that was removed.
    pub(crate) async fn forget_work(&self, work: &str) {
        self.unwatch_placed(work).await;
        self.placed.health_rules().set(work, None);
        self.unmarked.forget_work(work);
        self.memory.end(work);
        self.causes.forget_work(work);
        self.crashes.forget_work(work);
        self.claims.forget_work(work);
        self.autoscalers.forget_work(work);
    }

    pub(crate) fn stop(&self) {
        self.placed.stop();
        self.unmarked.stop();
        self.causes.stop();
        self.claims.stop();
        self.autoscalers.stop();
    }
}
