//! Downloads a chart archive from a classic repository or an OCI registry.
//!
//! The download is checked against the digest in the catalogue. A mismatch is transient: an index can be newer than the
//! mirror that serves its archives, and the next read of the repository can resolve that.
//!
//! Credentials and the client certificate are sent only to the repository's origin. There is no equivalent of Helm's
//! `--pass-credentials`, so a URL on another host is fetched anonymously. A URL in an index is rejected if it uses http
//! while the repository uses https, if it is link-local, or if it is a loopback address and the repository is not.

use std::time::Duration;

use reqwest::Method;
use url::Url;
use windlass_api::addon::ChartVersion;
use windlass_status::Digest;

use crate::failure::{Failure, Fault};
use crate::http::{self, Ask, Http, same_origin};
use crate::oci::registry::{Registry, Repository, sha256};
use crate::oci::{challenge, check_not_blocked, repositories, resolve_chart_manifest, tags};
use crate::source::{Protocol, Source, is_repository_name};

/// Limits for one download.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum size of an archive, in bytes.
    pub bytes: usize,
    /// Maximum size of a manifest, in bytes.
    pub manifest_bytes: usize,
    /// The delay before the first retry.
    pub pause: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            bytes: 20 << 20,
            manifest_bytes: 4 << 20,
            pause: http::PAUSE,
        }
    }
}

/// A downloaded chart archive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Archive {
    /// The contents, as a gzipped tar file.
    pub bytes: Vec<u8>,
    /// The SHA-256 of `bytes`.
    pub digest: Digest,
    /// The version, as the repository spells it.
    pub version: String,
}

#[derive(Debug, PartialEq, Eq)]
enum ArchiveLocation {
    Url(Url),
    /// The registry's URL, the repository name, and a tag or digest.
    Registry(Url, String, String),
}

/// Downloads the archive of one version of a chart.
///
/// # Errors
///
/// HTTP errors are classified by [`Failure::of_status`]. Also terminal: SourceNotFound if the version has no URL, and
/// SourceRejectedRequest if its URL is not allowed. Transient: a digest mismatch, or a response that is too large or
/// not an archive.
pub async fn fetch(
    source: &Source,
    chart: &str,
    version: &ChartVersion,
    limits: &Limits,
) -> Result<Archive, Failure> {
    let http = Http::new(source)?.with_pause(limits.pause);
    let place = locate_archive(source, chart, version)?;
    let (bytes, shown) = match &place {
        ArchiveLocation::Url(url) => (
            download_from_url(&http, source, url, limits).await?,
            http::shown(url),
        ),
        ArchiveLocation::Registry(url, name, reference) => (
            download_from_registry(&http, source, url, name, reference, limits).await?,
            format!("{name} {reference} at {}", http::shown(url)),
        ),
    };
    let digest = Digest::of_bytes(&bytes);
    if source.protocol == Protocol::Helm
        && let Some(listed) = version.digest.as_deref()
        && !digest.is(listed.to_ascii_lowercase().trim_start_matches("sha256:"))
    {
        return Err(Failure::Mismatch(format!(
            "{shown}: the archive has the digest {digest}, but the index lists {listed}; one of them may be newer than \
             the other"
        )));
    }
    if !bytes.starts_with(&[0x1f, 0x8b]) {
        let message = format!("{shown}: the response is not a gzip archive");
        return Err(Failure::transient(message));
    }
    Ok(Archive {
        bytes,
        digest,
        version: version.version.clone(),
    })
}

async fn download_from_url(
    http: &Http,
    source: &Source,
    url: &Url,
    limits: &Limits,
) -> Result<Vec<u8>, Failure> {
    let mut ask = Ask::get(url.clone());
    if same_origin(url, &source.url) {
        let given = source.credentials.as_ref();
        ask.authorization = given.map(http::authorization).transpose()?;
    }
    http.retrying(async || {
        let answer = http.send(&ask).await?;
        match answer.failure() {
            Some(failure) => Err(failure),
            None => answer.whole(limits.bytes).await,
        }
    })
    .await
}

async fn download_from_registry(
    http: &Http,
    source: &Source,
    url: &Url,
    name: &str,
    reference: &str,
    limits: &Limits,
) -> Result<Vec<u8>, Failure> {
    let credentials = source
        .credentials
        .as_ref()
        .filter(|_| same_origin(url, &source.url));
    check_not_blocked(url)?;
    let registry = Registry::open(http, url, credentials).await?;
    let repository = registry.repository(name);
    let body = http
        .retrying(|| fetch_manifest_body(&repository, reference, limits.manifest_bytes))
        .await?;
    let shown = http::shown(&repository.url(&format!("manifests/{reference}"))?);
    if sha256(reference).is_some_and(|wanted| wanted != Digest::of_bytes(&body)) {
        let message = format!("{shown}: the response has a different digest");
        return Err(Failure::Mismatch(message));
    }
    let most = limits.manifest_bytes;
    let found = http
        .retrying(|| resolve_chart_manifest(&repository, &body, most))
        .await?;
    let Some(manifest) = found else {
        let message = format!("{shown} is not a Helm chart");
        return Err(Failure::terminal(Fault::SourceRejectedRequest, message));
    };
    if manifest.content.size > limits.bytes as u64 {
        return Err(Failure::transient(format!(
            "{shown}: the archive has {} bytes; the limit is {}",
            manifest.content.size, limits.bytes
        )));
    }
    http.retrying(|| repository.blob(&manifest.content.digest, limits.bytes))
        .await
}

async fn fetch_manifest_body(
    repository: &Repository<'_>,
    reference: &str,
    most: usize,
) -> Result<Vec<u8>, Failure> {
    let answer = repository.request_manifest(Method::GET, reference).await?;
    if answer.status() != 200 {
        return Err(repository.failure(answer).await);
    }
    answer.whole(most).await
}

fn locate_archive(
    source: &Source,
    chart: &str,
    version: &ChartVersion,
) -> Result<ArchiveLocation, Failure> {
    match source.protocol {
        Protocol::Oci => {
            let all = repositories(source)?;
            let (_, name) = all
                .into_iter()
                .find(|(name, _)| name == chart)
                .ok_or_else(|| {
                    let message = format!("the repository does not list the chart {chart}");
                    Failure::terminal(Fault::SourceNotFound, message)
                })?;
            // Prefer the digest, because the tag may have moved since the repository was read.
            let digest = version
                .digest
                .as_deref()
                .filter(|digest| sha256(digest).is_some());
            let reference = digest.map_or_else(|| tags::tag_of(&version.version), str::to_owned);
            Ok(ArchiveLocation::Registry(
                source.url.clone(),
                name,
                reference,
            ))
        }
        Protocol::Helm => location_from_index(&source.url, chart, version),
    }
}

fn location_from_index(
    base: &Url,
    chart: &str,
    version: &ChartVersion,
) -> Result<ArchiveLocation, Failure> {
    let urls = version.urls.as_deref().unwrap_or_default();
    let Some(text) = urls.first() else {
        let message = format!("the index has no URL for {chart} {}", version.version);
        return Err(Failure::terminal(Fault::SourceNotFound, message));
    };
    let rejected = |why: &str| {
        let message = format!(
            "can't download the archive of {chart} {}: its URL {why}",
            version.version
        );
        Failure::terminal(Fault::SourceRejectedRequest, message)
    };
    let (url, place) = match text.strip_prefix("oci://") {
        Some(rest) => {
            parse_oci_reference(rest, &version.version).ok_or_else(|| rejected("is not valid"))?
        }
        None => {
            let url = resolve_index_url(base, text).ok_or_else(|| rejected("is not valid"))?;
            (url.clone(), ArchiveLocation::Url(url))
        }
    };
    match url.scheme() {
        "https" => {}
        "http" if base.scheme() == "http" => {}
        "http" => return Err(rejected("uses http, but the repository uses https")),
        _ => return Err(rejected("uses neither https nor http")),
    }
    if !same_origin(&url, base) {
        challenge::reachable(&url, base).map_err(rejected)?;
    }
    Ok(place)
}

/// Resolves a URL from an index as Helm does, with the repository URL as the base directory. A relative URL keeps the
/// repository's query, which may contain a token.
fn resolve_index_url(base: &Url, text: &str) -> Option<Url> {
    let mut directory = base.clone();
    let path = base.path().trim_end_matches('/');
    let path = path.strip_suffix("/index.yaml").unwrap_or(path);
    directory.set_path(&format!("{path}/"));
    directory.set_query(None);
    directory.set_fragment(None);
    let mut url = directory.join(text).ok()?;
    // Never use credentials that come from an index.
    let _ = url.set_username("");
    let _ = url.set_password(None);
    if Url::parse(text).is_err() && same_origin(&url, base) && url.query().is_none() {
        url.set_query(base.query());
    }
    Some(url)
}

/// Parses the OCI reference `host/path/chart:tag`. The tag defaults to the chart's version.
fn parse_oci_reference(rest: &str, version: &str) -> Option<(Url, ArchiveLocation)> {
    let (name, tag) = match rest.rsplit_once(':') {
        // A colon before the last slash separates the port.
        Some((name, tag)) if !tag.contains('/') => (name, tag.to_owned()),
        _ => (rest, tags::tag_of(version)),
    };
    let mut url = Url::parse(&format!("https://{name}")).ok()?;
    if challenge::is_loopback(&url) {
        url = Url::parse(&format!("http://{name}")).ok()?;
    }
    let path = url.path().trim_matches('/').to_owned();
    let plain = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    let valid = is_repository_name(&path) && !tag.is_empty() && tag.chars().all(plain);
    let place = ArchiveLocation::Registry(url.clone(), path, tag);
    valid.then_some((url, place))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(base: &str, text: &str) -> Result<String, String> {
        let version = ChartVersion {
            version: "1.0.0+a".to_owned(),
            urls: Some(vec![text.to_owned()]),
            ..ChartVersion::default()
        };
        match location_from_index(&Url::parse(base).unwrap(), "web", &version) {
            Ok(ArchiveLocation::Url(url)) => Ok(url.into()),
            Ok(ArchiveLocation::Registry(url, name, reference)) => Ok(format!(
                "{} {name} {reference}",
                url.origin().ascii_serialization()
            )),
            Err(failure) => {
                assert_eq!(
                    failure.fault(),
                    Some(Fault::SourceRejectedRequest),
                    "{text}"
                );
                let text = failure.to_string();
                Err(text.rsplit("its URL ").next().unwrap().to_owned())
            }
        }
    }

    #[test]
    fn index_urls_resolve_against_the_repository_url() {
        let base = "https://charts.example/stable";
        let cases = [
            (base, "web-1.tgz", "https://charts.example/stable/web-1.tgz"),
            (
                "https://charts.example/stable/",
                "web-1.tgz",
                "https://charts.example/stable/web-1.tgz",
            ),
            (
                "https://charts.example/stable/index.yaml",
                "charts/web-1.tgz",
                "https://charts.example/stable/charts/web-1.tgz",
            ),
            (
                "https://charts.example",
                "web-1.tgz",
                "https://charts.example/web-1.tgz",
            ),
            (
                base,
                "../other/web.tgz",
                "https://charts.example/other/web.tgz",
            ),
            (base, "/web.tgz", "https://charts.example/web.tgz"),
            (
                "https://charts.example/s?key=1",
                "web.tgz",
                "https://charts.example/s/web.tgz?key=1",
            ),
            (
                "https://charts.example/s?key=1",
                "https://cdn.example/web.tgz",
                "https://cdn.example/web.tgz",
            ),
            (
                "https://charts.example/s?key=1",
                "//cdn.example/web.tgz",
                "https://cdn.example/web.tgz",
            ),
            (
                base,
                "https://u:p@cdn.example/web.tgz",
                "https://cdn.example/web.tgz",
            ),
            (
                "http://charts.example",
                "http://cdn.example/a.tgz",
                "http://cdn.example/a.tgz",
            ),
            (
                base,
                "oci://ghcr.io/a/web:1.0.0",
                "https://ghcr.io a/web 1.0.0",
            ),
            (base, "oci://ghcr.io/a/web", "https://ghcr.io a/web 1.0.0_a"),
            (
                base,
                "oci://ghcr.io:444/a/web",
                "https://ghcr.io:444 a/web 1.0.0_a",
            ),
            (
                "http://127.0.0.1:1",
                "oci://127.0.0.1:2/web:1",
                "http://127.0.0.1:2 web 1",
            ),
        ];
        for (base, text, expected) in cases {
            assert_eq!(at(base, text), Ok(expected.to_owned()), "{base} {text}");
        }
    }

    #[test]
    fn unsafe_or_invalid_archive_urls_are_rejected() {
        let base = "https://charts.example/stable";
        let cases = [
            (
                base,
                "http://charts.example/web.tgz",
                "uses http, but the repository uses https",
            ),
            (base, "file:///etc/passwd", "uses neither https nor http"),
            (base, "https://[", "is not valid"),
            (
                base,
                "https://169.254.169.254/a.tgz",
                "is a link-local address",
            ),
            (base, "https://127.0.0.1/a.tgz", "is a loopback address"),
            (base, "oci://", "is not valid"),
            (base, "oci://ghcr.io", "is not valid"),
            (base, "oci://ghcr.io/A/web:1", "is not valid"),
            (
                base,
                "oci://localhost/a/web:1",
                "uses http, but the repository uses https",
            ),
            (
                "http://charts.example",
                "oci://localhost/a/web:1",
                "is a loopback address",
            ),
        ];
        for (base, text, expected) in cases {
            assert_eq!(at(base, text), Err(expected.to_owned()), "{base} {text}");
        }
    }
}
