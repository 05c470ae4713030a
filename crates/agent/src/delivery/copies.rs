//! Keeps a copy of each desired state and its manifests on the member, so that the agent can repair drift after a
//! restart without the hub. The manifests may contain Secrets, so the copies are Secrets.
//!
//! A copy is gzipped JSON, in as many Secrets as it needs. A copy whose Secrets don't fit together is not used. A
//! watch of their metadata shows when a copy must be stored again, for example after a restore of the member.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::sync::Arc;
use std::time::Duration;

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::ListParams;
use kube::core::{ApiResource, DynamicObject, ObjectMeta, PartialObjectMeta, PartialObjectMetaExt};
use kube::runtime::watcher;
use kube::{Api, ResourceExt};
use parking_lot::Mutex;
use prometheus::{IntCounter, Registry};
use serde_json::json;
use windlass_api::ObjectKey;
use windlass_api::names::{AGENT, HUB_NAMESPACE};
use windlass_api::registry::keys;
use windlass_api::registry::keys::WORK_COPY;
use windlass_cluster::clock::Instant;
use windlass_cluster::error::none_if_refused;
use windlass_cluster::{ApiError, Cache, CacheOptions, Change, Propagation, Queue, Writer, clock};
use windlass_status::digest::Digest;

use super::work::StoredDesiredState;

/// The key of the data in each Secret.
const KEY: &str = "works.json.gz";
/// The most data in one Secret. The API server accepts 1 MiB.
const PART_BYTES: usize = 900 * 1024;
/// The delay before the copies are listed again after an outage.
const RETRY: Duration = Duration::from_secs(1);
/// The delay before a changed copy is stored again. It slows down a fight with a program that deletes unknown Secrets.
const REWRITE: Duration = Duration::from_secs(5);
/// The delay before a copy is stored again that a webhook's outage has prevented.
const AFTER_OUTAGE: Duration = Duration::from_secs(30);

type CopySecretMeta = PartialObjectMeta<DynamicObject>;
/// The resource versions of the Secrets as the agent has stored or loaded them, by name.
type CopySecretVersions = Arc<Mutex<BTreeMap<String, Option<String>>>>;

/// The copies of one cluster.
pub(super) struct LocalCopyStore {
    writer: Writer,
    cluster: String,
    /// The number of Secrets that may exist, by Work.
    parts: Mutex<BTreeMap<String, usize>>,
    versions: CopySecretVersions,
    live: Cache<CopySecretMeta>,
    failures: IntCounter,
    queue: Queue<String>,
    /// When to store each copy that is missing because a webhook was down.
    postponed: Mutex<BTreeMap<String, Instant>>,
}

impl LocalCopyStore {
    /// Starts the watch. A Work whose copy somebody else has changed is added to `queue`.
    pub(super) fn new(
        writer: Writer,
        cluster: &str,
        queue: Queue<String>,
        registry: &Registry,
    ) -> prometheus::Result<Self> {
        let about = "Copies of Works that the member refused to store or list";
        let failures = IntCounter::new("windlass_agent_copy_failures_total", about)?;
        registry.register(Box::new(failures.clone()))?;
        let versions = CopySecretVersions::default();
        let (known, changed) = (Arc::clone(&versions), queue.clone());
        let on_change = move |change: &Change<CopySecretMeta>| {
            let now = change.new.as_ref().and_then(|it| it.resource_version());
            let differs = known
                .lock()
                .get(&change.key.name)
                .is_some_and(|it| *it != now);
            let work = change
                .old
                .as_ref()
                .and_then(|it| it.annotations().get(keys::WORK));
            if let Some(work) = work.filter(|_| differs) {
                changed.add_after(work.clone(), REWRITE);
            }
        };
        let options = CacheOptions {
            on_change: Arc::new(on_change),
            ..CacheOptions::default()
        };
        let only = watcher::Config::default().labels(&format!("{WORK_COPY}={cluster}"));
        let namespace = Some(HUB_NAMESPACE);
        Ok(Self {
            live: Cache::start_metadata(
                "copies",
                writer.client(),
                &kind(),
                namespace,
                only,
                options,
            ),
            versions,
            writer,
            cluster: cluster.to_owned(),
            parts: Mutex::default(),
            failures,
            queue,
            postponed: Mutex::default(),
        })
    }

    /// The Works that have a copy.
    pub(super) fn names(&self) -> Vec<String> {
        self.parts.lock().keys().cloned().collect()
    }

    /// Whether the copy of a Work must be stored again now. If that is due later, this queues the Work for then.
    pub(super) fn is_due(&self, work: &str) -> bool {
        let Some(at) = self.postponed.lock().get(work).copied() else {
            return self.is_changed(work);
        };
        let left = at.saturating_duration_since(clock::monotonic());
        if !left.is_zero() {
            self.queue.add_after(work.to_owned(), left);
        }
        left.is_zero()
    }

    /// Whether somebody else has changed or deleted the copy of a Work.
    fn is_changed(&self, work: &str) -> bool {
        let differs = |name: String| {
            let known = self.versions.lock().get(&name).cloned();
            let live = self.live.get(&ObjectKey::namespaced(HUB_NAMESPACE, name));
            known.is_some_and(|known| known != live.and_then(|it| it.resource_version()))
        };
        self.live.is_synced()
            && (0..self.part_count(work)).any(|part| differs(copy_secret_name(work, part)))
    }

    /// Ends the watch.
    pub(super) fn stop(&self) {
        self.live.stop();
    }

    /// Records a Secret that the agent has stored or loaded.
    fn record_secret_version(&self, secret: ObjectMeta) {
        let secret: CopySecretMeta = secret.into_response_partial();
        self.versions
            .lock()
            .insert(secret.name_any(), secret.resource_version());
        self.live.observe(secret);
    }

    /// Reads the complete copies. This waits for a member that does not answer.
    pub(super) async fn load(&self) -> Vec<(String, StoredDesiredState)> {
        let secrets = loop {
            match self.list(&format!("{WORK_COPY}={}", self.cluster)).await {
                Ok(secrets) => break secrets,
                Err(ApiError::Rejected(why)) => {
                    self.report_failure(&why);
                    return Vec::new();
                }
                Err(_) => clock::sleep(clock::jitter(RETRY, 0.5)).await,
            }
        };
        let mut copies: BTreeMap<String, BTreeMap<usize, Vec<u8>>> = BTreeMap::new();
        for mut secret in secrets {
            let data = secret.data.take().and_then(|mut data| data.remove(KEY));
            let annotation = |key: &str| secret.annotations().get(key);
            let part = annotation(keys::PART).and_then(|part| part.parse().ok());
            if let (Some(work), Some(part)) = (annotation(keys::WORK), part) {
                let copy = copies.entry(work.clone()).or_default();
                copy.insert(part, data.unwrap_or_default().0);
                self.record_secret_version(secret.metadata);
            }
        }
        let count = |parts: &BTreeMap<usize, _>| parts.keys().last().map_or(0, |last| last + 1);
        let counts = copies
            .iter()
            .map(|(work, parts)| (work.clone(), count(parts)));
        self.parts.lock().extend(counts);
        let decoded = copies.into_iter().filter_map(|(work, parts)| {
            let bytes: Vec<u8> = parts.into_values().flatten().collect();
            Some((work, decode(&bytes)?))
        });
        decoded.collect()
    }

    /// Stores a copy. If the member refuses that, the delivery continues without a copy.
    pub(super) async fn store(
        &self,
        work: &str,
        stored: &StoredDesiredState,
    ) -> Result<(), ApiError> {
        let bytes = encode(stored).map_err(|error| ApiError::transient(error.to_string()))?;
        let count = bytes.len().div_ceil(PART_BYTES);
        let most = self.part_count(work).max(count);
        self.parts.lock().insert(work.to_owned(), most);
        for (part, data) in bytes.chunks(PART_BYTES).enumerate() {
            let secret = self.build_secret(work, part, data);
            let applied = self.writer.apply_dyn(&kind(), &secret, true).await;
            let is_outage = applied.as_ref().is_err_and(ApiError::is_transient);
            match applied.map_err(webhook_failure_as_rejection) {
                Ok(live) => self.record_secret_version(live.metadata),
                Err(ApiError::Rejected(why) | ApiError::NotFound(why)) => {
                    self.report_failure(&why);
                    self.delete(work).await?;
                    if is_outage {
                        let at = clock::monotonic() + AFTER_OUTAGE;
                        self.postponed.lock().insert(work.to_owned(), at);
                        self.queue.add_after(work.to_owned(), AFTER_OUTAGE);
                    }
                    return Ok(());
                }
                Err(error) => return Err(error),
            }
        }
        self.truncate(work, count).await
    }

    /// Deletes the copy of a Work, if it has one.
    pub(super) async fn delete(&self, work: &str) -> Result<(), ApiError> {
        self.truncate(work, 0).await
    }

    /// Deletes all copies, including those from when the cluster had another name.
    pub(crate) async fn delete_all(&self) -> Result<(), ApiError> {
        let secrets = none_if_refused(self.list(WORK_COPY).await)?.unwrap_or_default();
        for secret in secrets {
            self.delete_secret(&secret.name_any()).await?;
        }
        self.parts.lock().clear();
        Ok(())
    }

    fn part_count(&self, work: &str) -> usize {
        self.parts.lock().get(work).copied().unwrap_or_default()
    }

    /// Deletes the Secrets of a copy, except for the first `count`.
    async fn truncate(&self, work: &str, count: usize) -> Result<(), ApiError> {
        for part in count..self.part_count(work) {
            self.delete_secret(&copy_secret_name(work, part)).await?;
        }
        self.postponed.lock().remove(work);
        match count {
            0 => self.parts.lock().remove(work),
            _ => self.parts.lock().insert(work.to_owned(), count),
        };
        Ok(())
    }

    async fn delete_secret(&self, name: &str) -> Result<(), ApiError> {
        self.versions.lock().remove(name);
        let (kind, now) = (kind(), Propagation::Background);
        match self
            .writer
            .delete_dyn(&kind, Some(HUB_NAMESPACE), name, None, now)
            .await
            .map_err(webhook_failure_as_rejection)
        {
            Err(ApiError::NotFound(_)) => Ok(()),
            Err(ApiError::Rejected(why)) => {
                self.report_failure(&why);
                Ok(())
            }
            result => result,
        }
    }

    async fn list(&self, selector: &str) -> Result<Vec<Secret>, ApiError> {
        let api = Api::<Secret>::namespaced(self.writer.client().clone(), HUB_NAMESPACE);
        let list = api.list(&ListParams::default().labels(selector)).await;
        Ok(list.map_err(ApiError::from_kube)?.items)
    }

    fn report_failure(&self, why: &str) {
        self.failures.inc();
        tracing::warn!(
            why,
            "the agent can't keep its copies in the Secrets of namespace {HUB_NAMESPACE}; after a restart, it repairs \
             drift only once the hub answers"
        );
    }

    fn build_secret(&self, work: &str, part: usize, data: &[u8]) -> DynamicObject {
        let mut secret =
            DynamicObject::new(&copy_secret_name(work, part), &kind()).within(HUB_NAMESPACE);
        secret
            .labels_mut()
            .insert(WORK_COPY.to_owned(), self.cluster.clone());
        let annotations = [
            (keys::WORK, work.to_owned()),
            (keys::PART, part.to_string()),
        ];
        secret
            .annotations_mut()
            .extend(annotations.map(|(key, value)| (key.to_owned(), value)));
        secret.data(json!({ "data": { KEY: ByteString(data.to_vec()) } }))
    }
}

/// An admission webhook that is down causes a 500. Waiting for it would also block the delivery that repairs it.
fn webhook_failure_as_rejection(error: ApiError) -> ApiError {
    match error.message().contains("failed calling webhook") {
        true => ApiError::Rejected(error.message().to_owned()),
        false => error,
    }
}

fn kind() -> ApiResource {
    ApiResource::erase::<Secret>(&())
}

/// The name of a Work may already have the maximum length, so a hash replaces it.
pub(super) fn copy_secret_name(work: &str, part: usize) -> String {
    let mut hash = Digest::of_bytes(work.as_bytes()).to_string();
    hash.truncate(20);
    format!("{AGENT}-work-{hash}-{part}")
}

fn encode(stored: &StoredDesiredState) -> std::io::Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(&serde_json::to_vec(stored)?)?;
    encoder.finish()
}

/// The checksum of gzip detects parts of different copies.
fn decode(bytes: &[u8]) -> Option<StoredDesiredState> {
    let mut text = Vec::new();
    GzDecoder::new(bytes).read_to_end(&mut text).ok()?;
    serde_json::from_slice(&text).ok()
}

#[cfg(test)]
mod tests {
    use windlass_objects::secret_values::SecretValues;

    use super::*;

    #[test]
    fn only_a_complete_copy_is_read() {
        let stored = |seed: &str| {
            let lines = (0..200).map(|at| Digest::of_bytes(format!("{seed}{at}").as_bytes()));
            StoredDesiredState {
                order: seed.to_owned(),
                works: lines.map(|it| it.to_string()).collect(),
                values: SecretValues::default(),
            }
        };
        let (old, new) = (
            encode(&stored("old")).unwrap(),
            encode(&stored("new")).unwrap(),
        );
        assert_eq!(decode(&new), Some(stored("new")));
        assert_eq!(decode(&new[..1000]), None);
        assert_eq!(decode(&[&new[..1000], &old[1000..]].concat()), None);
        // The agent died before it had deleted the last Secret of a longer copy.
        assert_eq!(decode(&[&new, &old[1000..]].concat()), Some(stored("new")));
    }
}
