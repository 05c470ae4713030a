//! Reads the `index.yaml` of a classic repository as a stream.
//!
//! ```text
//! server ─▶ chunks ─▶ a few at a time ─▶ thread: unpack ─▶ count ─▶ YAML or JSON ─▶ pieces ─▶ Collector
//! ```
//!
//! The whole index is never in memory: only a few chunks, the current entry, and the versions that the
//! [`Collector`](crate::catalogue::Collector) keeps. A response that is not an index is a transient failure, never an
//! empty catalogue.

mod body;
mod feed;
mod index;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use reqwest::header::{
    ACCEPT, ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_LENGTH, ETAG, HeaderName, HeaderValue,
    IF_MODIFIED_SINCE, IF_NONE_MATCH, LAST_MODIFIED,
};
use tokio::sync::mpsc;
use tokio::time::timeout_at;
use url::Url;
use windlass_cluster::clock;

use self::body::{ChannelBodyReader, Chunk, DecompressingReader};
use self::index::{IndexError, IndexParser, VersionRetention};
use crate::catalogue::{InUse, Pending, Reading, Validators};
use crate::failure::{Failure, Fault};
use crate::http::{self, Answer, Ask, Http};
use crate::source::Source;

/// Limits for reading an index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum size of the index in bytes, both before and after decompression.
    pub bytes: u64,
    /// Maximum number of charts.
    pub charts: usize,
    /// The delay before the first retry. It doubles for the second retry.
    pub pause: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            bytes: 100 * 1024 * 1024,
            charts: 10_000,
            pause: http::PAUSE,
        }
    }
}

/// Reads a repository's index, with up to three attempts within the source's timeout. Dropping the future stops all
/// work.
///
/// # Errors
///
/// Terminal if the status code is, or with IndexTooLarge if the index exceeds the limits. All other errors are
/// transient, including a response that is not an index.
pub async fn read(
    source: &Source,
    in_use: &InUse,
    known: Option<&Validators>,
    limits: &Limits,
) -> Result<Reading, Failure> {
    let http = Http::new(source)?.with_pause(limits.pause);
    let ask = index_request(source, known)?;
    let job = IndexParseJob {
        in_use: Arc::new(in_use.clone()),
        charts: source.charts.clone().map(Arc::new),
        max_versions: source.max_versions,
        limits: *limits,
    };
    let outcome = http.retrying(|| fetch_index_once(&http, &ask, known.is_some(), &job));
    outcome.await?
}

/// Appends `index.yaml` to the path of a repository URL, unless the path already ends with it. Keeps the query.
#[must_use]
pub(crate) fn index_url(base: &Url) -> Url {
    let path = base.path();
    if path.ends_with("/index.yaml") {
        return base.clone();
    }
    let path = format!("{}/index.yaml", path.trim_end_matches('/'));
    let mut url = base.clone();
    url.set_path(&path);
    url
}

#[derive(Clone)]
struct IndexParseJob {
    in_use: Arc<InUse>,
    charts: Option<Arc<Vec<String>>>,
    max_versions: usize,
    limits: Limits,
}

fn index_request(source: &Source, known: Option<&Validators>) -> Result<Ask, Failure> {
    let mut ask = Ask::get(index_url(&source.url));
    let credentials = source.credentials.as_ref();
    ask.authorization = credentials.map(http::authorization).transpose()?;
    ask.headers.insert(ACCEPT, HeaderValue::from_static("*/*"));
    ask.headers
        .insert(ACCEPT_ENCODING, HeaderValue::from_static("gzip"));
    let mut condition = |name: HeaderName, value: Option<&String>| {
        let value = value.and_then(|value| HeaderValue::from_str(value).ok());
        if let Some(value) = value {
            ask.headers.insert(name, value);
        }
    };
    condition(IF_NONE_MATCH, known.and_then(|known| known.etag.as_ref()));
    let since = known.and_then(|known| known.last_modified.as_ref());
    condition(IF_MODIFIED_SINCE, since);
    Ok(ask)
}

/// Makes one attempt. The outer error is a transport or HTTP error, which may be retried. The inner error is about the
/// document, and is not retried.
async fn fetch_index_once(
    http: &Http,
    ask: &Ask,
    conditional: bool,
    job: &IndexParseJob,
) -> Result<Result<Reading, Failure>, Failure> {
    let answer = http.send(ask).await?;
    if let Some(failure) = answer.failure() {
        return Err(failure);
    }
    if answer.status() == 304 {
        return Ok(if conditional {
            Ok(Reading::Unchanged)
        } else {
            let shown = answer.shown();
            let message =
                format!("{shown} answered 304 Not Modified, although the request had no condition");
            Err(Failure::transient(message))
        });
    }
    if let Err(failure) = check_response_headers(&answer, &job.limits) {
        return Ok(Err(failure));
    }
    let text = |name: &HeaderName| answer.header(name.as_str()).map(str::to_owned);
    let validators = Validators {
        etag: text(&ETAG),
        last_modified: text(&LAST_MODIFIED),
    };
    parse(http, answer, job, validators).await
}

fn check_response_headers(answer: &Answer, limits: &Limits) -> Result<(), Failure> {
    let encoding = answer.header(CONTENT_ENCODING.as_str()).unwrap_or_default();
    let encoding = encoding.trim().to_ascii_lowercase();
    if !matches!(encoding.as_str(), "" | "identity" | "gzip" | "x-gzip") {
        let shown = answer.shown();
        let message = format!("{shown} answered in an encoding that the hub did not request");
        return Err(Failure::transient(message));
    }
    let length = answer.header(CONTENT_LENGTH.as_str());
    let length = length.and_then(|length| length.parse::<u64>().ok());
    if length.is_some_and(|length| length > limits.bytes) {
        return Err(too_large_failure(&answer.shown(), limits));
    }
    Ok(())
}

/// Streams the body to a parser thread. If this future ends for any reason, the thread's next read fails and the thread
/// exits.
async fn parse(
    http: &Http,
    mut answer: Answer,
    job: &IndexParseJob,
    validators: Validators,
) -> Result<Result<Reading, Failure>, Failure> {
    let shown = answer.shown();
    let (sender, receiver) = mpsc::channel(body::CHUNKS);
    let work = {
        let (job, shown) = (job.clone(), shown.clone());
        move || job.parse(&shown, ChannelBodyReader::new(receiver), validators)
    };
    let thread = clock::spawn_blocking("parse an index", work);
    let late = || Failure::transient(format!("{shown} could not be parsed in time"));
    loop {
        let chunk = answer.chunk().await?;
        let last = chunk.is_none();
        let over = answer.received() > job.limits.bytes;
        let chunk = chunk.map_or(Chunk::End, Chunk::Bytes);
        let sent = timeout_at(http.deadline(), sender.send(chunk)).await;
        // If the send fails, the parser has already stopped. Its result says why.
        if sent.map_err(|_| late())?.is_err() || last {
            break;
        }
        if over {
            return Ok(Err(too_large_failure(&shown, &job.limits)));
        }
    }
    match timeout_at(http.deadline(), thread).await {
        Ok(Ok(parsed)) => Ok(parsed),
        Ok(Err(_)) => Ok(Err(Failure::transient(format!(
            "{shown} could not be parsed: the parser crashed"
        )))),
        Err(_) => Err(late()),
    }
}

fn too_large_failure(shown: &str, limits: &Limits) -> Failure {
    let message = format!(
        "{shown} has more than {} bytes, compressed or uncompressed; the hub does not read such a large index",
        limits.bytes
    );
    Failure::terminal(Fault::IndexTooLarge, message)
}

impl IndexParseJob {
    fn parse(
        &self,
        shown: &str,
        body: ChannelBodyReader,
        validators: Validators,
    ) -> Result<Reading, Failure> {
        let no_index = |message: String| {
            Failure::transient(format!("{shown} did not return a valid index: {message}"))
        };
        let mut decoded = DecompressingReader::new(body, self.limits.bytes)
            .map_err(|error| no_index(error.to_string()))?;
        let wanted = self.charts.as_deref().map(Vec::as_slice);
        let kept = VersionRetention {
            max_versions: self.max_versions,
            in_use: &self.in_use,
        };
        let mut index = IndexParser::new(kept, wanted, self.limits.charts);
        let fed = feed::parse_index_document(&mut decoded, &mut index);
        if decoded.is_over_limit() {
            return Err(too_large_failure(shown, &self.limits));
        }
        let finished = fed.and_then(|()| index.finish());
        let catalogue = finished.map_err(|index_error| match index_error {
            IndexError::NoIndex(message) => no_index(message),
            IndexError::TooManyCharts => {
                let most = self.limits.charts;
                let message = format!(
                    "{shown} lists more than {most} charts; list the ones you need in spec.charts"
                );
                Failure::terminal(Fault::IndexTooLarge, message)
            }
        })?;
        Ok(Reading::Read {
            catalogue,
            validators: Some(validators),
            pending: Pending::default(),
        })
    }
}
