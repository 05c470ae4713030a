//! Reads chart versions and their metadata from an OCI registry.
//!
//! This client is built on [`crate::http`]. The crate `oci-client` (0.18) creates its own HTTP client, so our rules for
//! redirects, client certificates and body sizes would not apply. It also sends credentials to any realm that the
//! server names, drops `Retry-After`, and doesn't follow `Link` headers.
//!
//! **Charts.** A read covers the chart in the URL, or each of `charts` below the URL. A missing chart fails the whole
//! read with SourceNotFound, which names the first missing one. The data of the other charts stays unchanged.
//!
//! **Authentication.** `GET /v2/` returns the registry's challenge. The client tries the credentials first. If the
//! registry (401, 403) or its token endpoint rejects them, the client tries once anonymously, so that expired
//! credentials don't block a public chart. If both fail, AuthenticationFailed reports both errors. A token that is
//! rejected later is renewed once per request. A token from the user's Secret is sent as is, and never exchanged. Every
//! read requests both tags and manifests, so a successful read proves that the chart can be pulled.
//!
//! **Trust.** Credentials are sent to the registry and to the token endpoint in the registry's own challenge, unless
//! [`challenge::realm`] rejects that endpoint. A redirect target gets no credentials, and its challenges are ignored.
//! Pagination links must stay on the same origin.
//!
//! **Tags.** A tag is a version if it is a full semantic version, with `_` in place of `+`. If the chart's own version
//! differs from the tag, the tag is an alias and is skipped. Signatures, attestations and referrer lists are ignored.
//! All other tags, such as `latest`, are counted as skipped.
//!
//! **Requests per tag.**
//!
//! * For a version that is new, pending or back after removal, the client fetches the manifest and Chart.yaml.
//! * For versions in use and the [`Limits::watched`] newest ones, every read checks the digest, because a tag can move.
//!   The client fetches the rest only if the digest has changed.
//! * Other known versions are not requested again, unless the caller forces that by passing empty [`KnownTags`].
//!
//! **Rate limits.** If a registry counts pulls (`ratelimit-limit`), the client requests only the digests of versions
//! that are neither in use nor among the newest. That costs no pull. After a 429, no source contacts the registry until
//! the requested delay has passed.

pub(crate) mod challenge;
mod chart;
mod errors;
mod held;
pub(crate) mod manifest;
pub(crate) mod registry;
pub(crate) mod tags;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use url::Url;
use windlass_api::addon::ChartVersion;
use windlass_cluster::clock::{self, Instant};

use self::chart::Found;
pub(crate) use self::chart::resolve_chart_manifest;
pub(crate) use self::held::check_not_blocked;
use self::registry::{AT_ONCE, Registry};
use crate::catalogue::{Catalogue, Collector, InUse, Pending, Skipped, is_chart_name};
use crate::failure::{Failure, Fault};
use crate::http::{self, Http};
use crate::source::{Source, is_repository_name};

/// Limits for reading a registry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum size of one page of tags, in bytes.
    pub page_bytes: usize,
    /// Maximum number of tag pages per chart.
    pub pages: usize,
    /// Maximum number of tags per chart.
    pub tags: usize,
    /// Maximum size of a manifest, in bytes.
    pub manifest_bytes: usize,
    /// Maximum size of Chart.yaml as JSON, in bytes. A larger one is ignored.
    pub config_bytes: usize,
    /// Maximum number of versions fetched in one read. The rest stay pending until the next read.
    pub manifests: usize,
    /// The number of newest versions whose digests every read checks.
    pub watched: usize,
    /// The delay before the first retry of a request.
    pub pause: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            page_bytes: 8 << 20,
            pages: 200,
            tags: 100_000,
            manifest_bytes: 4 << 20,
            config_bytes: 64 << 10,
            manifests: 2_000,
            watched: 10,
            pause: http::PAUSE,
        }
    }
}

/// The data from a chart's previous read, as stored in its AddonChart.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Known {
    /// The chart's description.
    pub description: Option<String>,
    /// The recorded versions.
    pub versions: Vec<ChartVersion>,
}

/// The data from the previous read, by chart name. Leave it empty to force a full read, and after the source has
/// changed: the same tag at another URL may be a different chart.
pub type KnownTags = BTreeMap<String, Known>;

/// The result of reading a registry.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Reading {
    /// The charts and their versions.
    pub catalogue: Catalogue,
    /// The versions whose details were not fetched. The next read retries them.
    pub pending: Pending,
}

/// Reads a registry. An error for a single tag doesn't fail the read, unless it is an authentication error. That
/// version becomes [pending](Reading::pending), or keeps its known data.
///
/// # Errors
///
/// Terminal: InvalidRepositoryURL, before any request is sent; AuthenticationFailed, even for a single manifest;
/// SourceNotFound and SourceRejectedRequest, depending on the response; IndexTooLarge if a tag list exceeds the limits.
/// Any other failure to list the tags is transient.
pub async fn read(
    source: &Source,
    in_use: &InUse,
    known: &KnownTags,
    limits: &Limits,
) -> Result<Reading, Failure> {
    let names = repositories(source)?;
    held::check_not_blocked(&source.url)?;
    let http = Http::new(source)?.with_pause(limits.pause);
    let registry = Registry::open(&http, &source.url, source.credentials.as_ref()).await?;
    let pass = RegistryScan {
        http: &http,
        limits,
        max_versions: source.max_versions,
        // Reserve the last quarter of the timeout for requests in flight.
        until: http.deadline() - source.timeout / 4,
        url: &source.url,
        asked: AtomicUsize::new(0),
        stopped: AtomicBool::new(false),
        counts_pulls: AtomicBool::new(false),
    };
    let nothing = Known::default();
    // Collect the futures first: the compiler can't prove that a stream over borrowing closures is Send.
    let mut readings = Vec::with_capacity(names.len());
    for (chart, path) in &names {
        let known = known.get(chart).unwrap_or(&nothing);
        let in_use = in_use.get(chart).map_or(&[][..], Vec::as_slice);
        readings.push(pass.read_chart(registry.repository(path), chart, known, in_use));
    }
    let found: Vec<Found> = stream::iter(readings)
        .buffered(AT_ONCE)
        .try_collect()
        .await?;
    let mut collector = Collector::new(source.max_versions, in_use);
    let mut reading = Reading::default();
    let mut skipped = Skipped::default();
    for (found, (name, _)) in found.into_iter().zip(&names) {
        collector.chart(name);
        for entry in found.entries {
            collector.add(name, entry);
        }
        skipped.extend(found.skipped);
        reading.pending.number += found.pending;
        reading.pending.cause = found.cause.or(reading.pending.cause);
    }
    reading.catalogue = collector.finish();
    reading.catalogue.skipped.extend(skipped);
    Ok(reading)
}

struct RegistryScan<'a> {
    http: &'a Http,
    limits: &'a Limits,
    max_versions: usize,
    until: Instant,
    url: &'a Url,
    asked: AtomicUsize,
    stopped: AtomicBool,
    counts_pulls: AtomicBool,
}

impl RegistryScan<'_> {
    /// Whether there is time for another request, and the registry has not returned 429.
    fn can_send_request(&self) -> bool {
        !self.stopped.load(Ordering::Relaxed) && clock::monotonic() < self.until
    }

    /// Whether one more version may be fetched. Digest checks of watched versions don't count towards the limit.
    /// Otherwise, a chart with many of them could starve the new versions of another chart.
    fn try_reserve_fetch(&self) -> bool {
        self.can_send_request()
            && self.asked.fetch_add(1, Ordering::Relaxed) < self.limits.manifests
    }

    /// Stops requests to the registry after a 429, for this source and all others.
    fn stop_after_rate_limit(&self, retry_after: Option<Duration>) {
        self.stopped.store(true, Ordering::Relaxed);
        held::block_registry(self.url, retry_after);
    }

    /// Whether the registry limits manifest pulls, as Docker Hub does. If so, only needed manifests are fetched.
    fn has_pull_limit(&self) -> bool {
        self.counts_pulls.load(Ordering::Relaxed)
    }

    fn record_pull_limit(&self) {
        self.counts_pulls.store(true, Ordering::Relaxed);
    }
}

/// Returns the name and the registry repository of each chart of a source.
///
/// # Errors
///
/// InvalidRepositoryURL if the URL or `charts` doesn't form a valid repository name.
pub(crate) fn repositories(source: &Source) -> Result<Vec<(String, String)>, Failure> {
    let invalid = |message: String| Failure::terminal(Fault::InvalidRepositoryUrl, message);
    let base = source.url.path().trim_matches('/');
    let paths: Vec<String> = match &source.charts {
        None if base.is_empty() => {
            return Err(invalid(
                "the URL names no chart: it must be oci://host/path/chart, or the charts must be listed in spec.charts"
                    .to_owned(),
            ));
        }
        None => vec![base.to_owned()],
        Some(charts) => {
            let join = |chart: &String| match base {
                "" => chart.clone(),
                base => format!("{base}/{chart}"),
            };
            let odd = charts.iter().find(|chart| !is_chart_name(chart));
            if let Some(odd) = odd {
                return Err(invalid(format!(
                    "{odd:?} in spec.charts is not a valid chart name"
                )));
            }
            charts.iter().map(join).collect()
        }
    };
    let named = |path: String| {
        if !is_repository_name(&path) {
            return Err(invalid(format!(
                "{path:?} is not a valid repository name: use lower-case letters and digits, with . _ - between them"
            )));
        }
        let chart = path.rsplit('/').next().unwrap_or_default().to_owned();
        Ok((chart, path))
    };
    paths.into_iter().map(named).collect()
}
