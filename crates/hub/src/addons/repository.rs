//! The actor of a repository: decides whether to read it now, reads it, writes its charts, and then its status. If
//! the hub dies in between, the AddonCharts that it has written are still correct, and the next read is due as
//! before.

use std::collections::HashMap;
use std::sync::Arc;

use jiff::SignedDuration;
use kube::ResourceExt;
use parking_lot::Mutex;
use windlass_addons::catalogue::{InUse, Skipped, Validators};
use windlass_addons::evaluate::{
    Attempt, Credentials, Decision, Found, Inputs, Internal, evaluate,
};

use windlass_addons::oci::KnownTags;
use windlass_addons::{Before, Reading, Source, schedule};
use windlass_api::ObjectKey;
use windlass_api::addon::{AddonRepository, RepositoryStatus};
use windlass_api::registry::keys;
use windlass_cluster::worker::Next;
use windlass_cluster::{ApiError, Writer, clock, testing};
use windlass_status::Digest;

use super::source::{self, SourceError};
use super::{catalogue, jitter};
use crate::worker::run_worker;
use crate::world::World;

/// Reconciles repositories. Clones share their state.
#[derive(Clone)]
pub(crate) struct RepositoryActor {
    world: World,
    writer: Writer,
    /// The last read of each repository, so that the next one can ask only for changes.
    last: Arc<Mutex<HashMap<String, LastRepositoryRead>>>,
}

/// The last read of a repository whose AddonCharts were written successfully.
#[derive(Clone)]
struct LastRepositoryRead {
    source: Digest,
    in_use: InUse,
    charts: Digest,
    validators: Option<Validators>,
}

impl RepositoryActor {
    /// Creates the actor without starting it.
    #[must_use]
    pub(crate) fn new(world: World, writer: Writer) -> Self {
        Self {
            world,
            writer,
            last: Arc::default(),
        }
    }

    /// Reconciles repositories until the queue is closed.
    pub(crate) async fn work(self) {
        let queue = self.world.queues.repositories.clone();
        run_worker(queue, "repository", |name| {
            let this = self.clone();
            async move { this.process(&name).await }
        })
        .await;
    }

    async fn process(&self, name: &str) -> Result<Next, ApiError> {
        let caches = &self.world.addons;
        let found = caches.repositories.get(&ObjectKey::cluster(name));
        let Some(repository) = found.filter(|found| found.metadata.deletion_timestamp.is_none())
        else {
            // The API server deletes the AddonCharts, because the repository owns them.
            self.last.lock().remove(name);
            caches.wanted.forget_repository(name);
            return Ok(Next::Event);
        };
        let (source, config, credentials) =
            match source::resolve_source(Some(caches), &self.writer, &repository).await? {
                Ok(found) => (Some(found.source), None, found.credentials),
                Err(SourceError::Config(fault, message)) => {
                    (None, Some((fault, message)), Credentials::None)
                }
                Err(SourceError::Credentials(message)) => {
                    (None, None, Credentials::NotReady(message))
                }
            };
        let current = repository.status.clone().unwrap_or_default();
        let request = repository.annotations().get(keys::SYNC_REQUESTED_AT);
        let mut inputs = Inputs {
            generation: repository.metadata.generation.unwrap_or_default(),
            now: clock::now(),
            jitter: jitter(),
            interval: refresh_interval(repository.spec.interval.as_deref()),
            current: &current,
            spec_digest: source.as_ref().map(|source| source.digest),
            config,
            credentials,
            internal: Internal::None,
            suspended: repository.spec.suspend == Some(true),
            sync_request: request.map(String::as_str),
            attempt: Attempt::None,
        };
        // After a failure, the next read is a full one, at the regular time.
        let fails = current.consecutive_fetch_failures.unwrap_or_default() > 0;
        let pending_read = caches.wanted.pending_read(name);
        let wanted = !inputs.suspended && !fails && pending_read.is_some();
        let forced =
            request.is_some_and(|at| current.last_handled_sync_request.as_ref() != Some(at));
        if let Some(source) = source.filter(|_| wanted || inputs.should_attempt()) {
            inputs.attempt = self.sync_repository(&repository, &source, forced).await;
            inputs.now = clock::now();
        }
        let Decision {
            status,
            requeue_after,
        } = evaluate(&inputs);
        self.write_status(&repository, &status).await?;
        // Complete the request only now. Otherwise a failure that was not recorded would cancel it.
        if let Some(pending_read) = pending_read.filter(|_| inputs.attempt != Attempt::None) {
            caches.wanted.complete_read(name, pending_read);
        }
        Ok(match requeue_after {
            Some(delay) => Next::After(delay.unsigned_abs()),
            None => Next::Event,
        })
    }

    /// Reads the repository and writes its charts.
    async fn sync_repository(
        &self,
        repository: &AddonRepository,
        source: &Source,
        forced: bool,
    ) -> Attempt {
        let in_use = self.world.addons.in_use(&repository.name_any());
        let before = self.reusable_read_results(repository, source, &in_use, forced);
        let reading = windlass_addons::read(source, &in_use, &before).await;
        let (catalogue, validators, pending) = match reading {
            Err(failure) => {
                tracing::info!(%failure, "the repository could not be read");
                return Attempt::Failed(failure);
            }
            Ok(Reading::Unchanged) => {
                return Attempt::Read {
                    found: None,
                    catalogue: Ok(()),
                };
            }
            Ok(Reading::Read {
                catalogue,
                validators,
                pending,
            }) => (catalogue, validators, pending),
        };
        log_skipped(&catalogue.skipped);
        let found = Some(Found {
            charts: catalogue.charts.len(),
            skipped: catalogue.skipped.clone(),
            pending,
        });
        let (caches, name) = (&self.world.addons, repository.name_any());
        let written =
            catalogue::sync_charts(caches, &self.writer, repository, &catalogue, &in_use).await;
        let catalogue = match written {
            Ok(()) => {
                let last = LastRepositoryRead {
                    source: source.digest,
                    in_use,
                    charts: catalogue::charts_digest(caches, &name),
                    validators,
                };
                self.last.lock().insert(name, last);
                Ok(())
            }
            Err(error) => {
                self.last.lock().remove(&name);
                Err(format!(
                    "Some AddonCharts could not be written: {}",
                    error.message()
                ))
            }
        };
        Attempt::Read { found, catalogue }
    }

    /// The results of the last read that the next one can reuse. A read reuses nothing if it is forced, or if the
    /// expected content of the AddonCharts is unknown.
    fn reusable_read_results(
        &self,
        repository: &AddonRepository,
        source: &Source,
        in_use: &InUse,
        forced: bool,
    ) -> Before {
        let caches = &self.world.addons;
        let name = repository.name_any();
        let last = self.last.lock().get(&name).cloned();
        let charts = catalogue::charts_digest(caches, &name);
        let is_edited = last.as_ref().is_some_and(|last| last.charts != charts);
        let stands = last.filter(|last| {
            last.source == source.digest && last.in_use == *in_use && last.charts == charts
        });
        let status = repository.status.as_ref();
        let fetched = status.and_then(|status| status.fetched_spec_digest.as_deref());
        let is_same = fetched.is_some_and(|fetched| source.digest.is(fetched));
        Before {
            validators: stands.and_then(|last| last.validators).filter(|_| !forced),
            // Digests from another URL or from an edited AddonChart can't be reused.
            tags: if forced || is_edited || !is_same {
                KnownTags::new()
            } else {
                catalogue::known_tags(caches, &name)
            },
        }
    }

    async fn write_status(
        &self,
        repository: &AddonRepository,
        status: &RepositoryStatus,
    ) -> Result<(), ApiError> {
        if repository.status.as_ref() == Some(status) {
            return Ok(());
        }
        let changed = AddonRepository {
            status: Some(status.clone()),
            ..repository.clone()
        };
        let _own = self.world.queues.own.begin_write(&changed, status);
        let live = self.writer.replace_status(&changed).await?;
        self.world.observer.repository_status(repository, status);
        self.world.addons.repositories.observe(live);
        Ok(())
    }
}

/// The interval in the spec, unless a test sets another one for all repositories, in seconds.
fn refresh_interval(text: Option<&str>) -> SignedDuration {
    let given = testing::setting("WINDLASS_ADDON_INTERVAL");
    let given = given.and_then(|seconds| seconds.parse().ok());
    given.map_or_else(|| schedule::interval(text), SignedDuration::from_secs)
}

fn log_skipped(skipped: &Skipped) {
    if skipped.number > 0 {
        let (number, first) = (skipped.number, skipped.first.join(", "));
        tracing::info!(
            number,
            first,
            "skipped entries without a valid name or version"
        );
    }
}
