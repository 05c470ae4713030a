//! Runs the hubs, and starts each again when it has ended, like a process supervisor.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use windlass_cluster::clock;
use windlass_cluster::simulated::Process;

use super::Stage;
use super::provider::providers;
use crate::fleet::options;
use crate::script::{Setting, Trait};
use crate::sharing::filter;

#[derive(Clone, Default)]
pub(crate) struct Hubs {
    processes: Arc<Mutex<Vec<Process>>>,
    is_stopped: Arc<AtomicBool>,
}

impl Hubs {
    pub(crate) fn start(stage: &Stage, kubeconfig: &Path, setting: &Setting) -> Self {
        let (hubs, elects) = (Self::default(), setting.with.contains(&Trait::Elections));
        for number in 0..=u8::from(elects) {
            let (hubs, stage, mut options) = (hubs.clone(), stage.clone(), options(kubeconfig));
            options.leader_election.take_if(|_| !elects);
            drop(clock::spawn("supervisor", async move {
                loop {
                    let process = Process::default();
                    hubs.processes.lock().push(process.clone());
                    options.filter = filter(stage.oracle.hub_starts());
                    options.providers = providers();
                    let ended = process
                        .run(windlass_hub::run(options.clone(), std::future::pending()))
                        .await;
                    process.kill();
                    if hubs.is_stopped.load(Ordering::Relaxed) {
                        return;
                    }
                    stage
                        .net
                        .note(|| format!("hub {number} ends: {:?}", ended.ok()));
                    stage.oracle.hub_died();
                    clock::sleep(Duration::from_secs(1)).await;
                }
            }));
        }
        hubs
    }

    /// Ends the hubs for good, and doesn't tell the oracle.
    pub(crate) fn stop(&self) {
        self.is_stopped.store(true, Ordering::Relaxed);
        self.kill();
    }

    pub(crate) fn kill(&self) {
        std::mem::take(&mut *self.processes.lock())
            .iter()
            .for_each(Process::kill);
    }
}
