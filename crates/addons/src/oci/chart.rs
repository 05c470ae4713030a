//! Reads one chart from a registry: lists its tags, and fetches the details of the versions that are kept.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt, TryStreamExt, stream};
use reqwest::Method;
use reqwest::header::LINK;
use windlass_api::addon::ChartVersion;
use windlass_api::addon::chart::Unavailable;
use windlass_status::Digest;

use super::manifest::{self, Manifest, Metadata};
use super::registry::{AT_ONCE, Repository, sha256};
use super::tags::{self, Kind, Tag};
use super::{Known, RegistryScan};
use crate::catalogue::{Entry, Skipped};
use crate::failure::{Failure, Fault};
use crate::http::{self, Answer};

#[derive(Default)]
pub(super) struct Found {
    pub entries: Vec<Entry>,
    pub skipped: Skipped,
    pub pending: usize,
    pub cause: Option<Failure>,
}

enum TagLookup {
    /// The tag was deleted after the tags were listed.
    Gone,
    /// The tag points to a chart with a different version.
    Alias,
    Entry(Entry),
    /// The details were not fetched. Holds the error if a request failed.
    Pending(Option<Failure>),
}

impl RegistryScan<'_> {
    pub(crate) async fn read_chart(
        &self,
        repository: Repository<'_>,
        name: &str,
        known: &Known,
        in_use: &[String],
    ) -> Result<Found, Failure> {
        let repository = &repository;
        let listed = self.list_tags(repository, name).await?;
        let mut found = Found::default();
        let mut versions = Vec::new();
        for tag in &listed {
            match tags::kind(tag, in_use) {
                Kind::Version(tag) => versions.push(tag),
                Kind::Companion => {}
                Kind::Other => found.skipped.add(&format!("{name} {tag}")),
            }
        }
        let (kept, rest) = tags::kept(versions, self.max_versions, in_use);
        let recorded: BTreeMap<_, _> = known
            .versions
            .iter()
            .map(|version| (version.version.as_str(), version))
            .collect();
        let inspect = |(at, tag): (usize, &Tag)| {
            let text = tag.version.text.as_str();
            let recorded = recorded.get(text).copied();
            let is_used = in_use.iter().any(|used| used == text);
            let watched = at < self.limits.watched || is_used;
            let tag = tag.clone();
            async move {
                let mut seen = self
                    .look_up_tag(repository, &tag, recorded, watched)
                    .await?;
                if is_used && matches!(seen, TagLookup::Alias) {
                    seen = TagLookup::Entry(version_only_entry(tag.clone()));
                }
                Ok::<_, Failure>((tag, seen))
            }
        };
        // Collect the futures first, so that the stream is Send.
        let inspections: Vec<_> = kept.iter().enumerate().map(inspect).collect();
        let seen: Vec<_> = stream::iter(inspections)
            .buffered(AT_ONCE)
            .try_collect()
            .await?;
        for (tag, seen) in seen {
            if matches!(seen, TagLookup::Alias) {
                found.skipped.add(&format!("{name} {}", tag.tag));
            }
            found.add_tag_lookup(tag, seen, known);
        }
        // Add the remaining tags, so that the collector counts them as omitted. If one fits after all because another
        // tag is gone, it stays pending until the next read.
        found.entries.extend(rest.into_iter().map(pending_entry));
        Ok(found)
    }

    /// Lists all tags, following pagination links.
    async fn list_tags(
        &self,
        repository: &Repository<'_>,
        chart: &str,
    ) -> Result<Vec<String>, Failure> {
        let mut page = repository.url("tags/list")?;
        page.set_query(Some("n=1000"));
        let mut seen = BTreeSet::new();
        let mut all = Vec::new();
        for _ in 0..self.limits.pages {
            if !seen.insert(page.clone()) {
                let message = format!(
                    "{}: the pages of the tag list form a loop",
                    http::shown(&page)
                );
                return Err(Failure::transient(message));
            }
            let (tags, next) = self
                .http
                .retrying(|| self.fetch_tag_page(repository, chart, &page))
                .await?;
            all.extend(tags);
            if all.len() > self.limits.tags {
                break;
            }
            match next {
                Some(next) => page = next,
                None => return Ok(all),
            }
        }
        let message = format!(
            "{} lists {} tags and more; the hub reads at most {} tags on {} pages",
            http::shown(&page),
            all.len(),
            self.limits.tags,
            self.limits.pages
        );
        Err(Failure::terminal(Fault::IndexTooLarge, message))
    }

    async fn fetch_tag_page(
        &self,
        repository: &Repository<'_>,
        chart: &str,
        page: &url::Url,
    ) -> Result<(Vec<String>, Option<url::Url>), Failure> {
        let answer = repository
            .send(Method::GET, page.clone(), "application/json")
            .await?;
        if answer.status() != 200 {
            return Err(prefix_chart_name(
                self.handle_error_response(repository, answer).await,
                chart,
            ));
        }
        let shown = answer.shown();
        let links = answer.headers().get_all(LINK).iter();
        let next = tags::next_page(page, links.filter_map(|value| value.to_str().ok()));
        let next = next.map_err(|why| {
            let message = format!(
                "{shown}: the URL of the next page of tags {why}; the hub does not follow it"
            );
            Failure::terminal(Fault::SourceRejectedRequest, message)
        })?;
        let body = answer.whole(self.limits.page_bytes).await?;
        let page: tags::Page = serde_json::from_slice(&body)
            .map_err(|_| Failure::transient(format!("{shown} did not return a list of tags")))?;
        Ok((page.tags.unwrap_or_default(), next))
    }

    async fn look_up_tag(
        &self,
        repository: &Repository<'_>,
        tag: &Tag,
        recorded: Option<&ChartVersion>,
        watched: bool,
    ) -> Result<TagLookup, Failure> {
        let settled = recorded.filter(|version| {
            version.digest.is_some()
                && matches!(
                    version.unavailable,
                    None | Some(Unavailable::UnsupportedMediaType)
                )
        });
        let Some(version) = settled else {
            if !watched && self.has_pull_limit() {
                return self.fetch_tag_digest(repository, tag).await;
            }
            return self.resolve_tag_within_limits(repository, tag).await;
        };
        let same = || {
            TagLookup::Entry(Entry {
                version: version.clone(),
                description: None,
            })
        };
        if !watched || !self.can_send_request() {
            return Ok(same());
        }
        let answer = match self
            .request_manifest(repository, Method::HEAD, &tag.tag)
            .await
        {
            Ok(answer) => answer,
            Err(failure) => return propagate_auth_failure(failure).map(|_| same()),
        };
        match (answer.status(), content_digest_header(&answer)) {
            (200, Some(digest)) if version.digest.as_deref() == Some(digest) => Ok(same()),
            // The tag has moved, or the registry doesn't support HEAD or sends no digest.
            (200 | 405, _) => self.resolve_tag_within_limits(repository, tag).await,
            (404, _) => Ok(TagLookup::Gone),
            _ => {
                // Keep the known data, because nothing shows that it has changed.
                propagate_auth_failure(self.handle_error_response(repository, answer).await)
                    .map(|_| same())
            }
        }
    }

    /// Fetches only a tag's digest, which doesn't count as a pull.
    async fn fetch_tag_digest(
        &self,
        repository: &Repository<'_>,
        tag: &Tag,
    ) -> Result<TagLookup, Failure> {
        if !self.try_reserve_fetch() {
            return Ok(TagLookup::Pending(None));
        }
        let answer = match self
            .request_manifest(repository, Method::HEAD, &tag.tag)
            .await
        {
            Ok(answer) => answer,
            Err(failure) => return postpone_tag_lookup(failure),
        };
        match (answer.status(), content_digest_header(&answer)) {
            (200, Some(digest)) => {
                let mut entry = version_only_entry(tag.clone());
                entry.version.digest = Some(digest.to_owned());
                Ok(TagLookup::Entry(entry))
            }
            (200 | 405, _) => self.resolve_tag_within_limits(repository, tag).await,
            (404, _) => Ok(TagLookup::Gone),
            _ => postpone_tag_lookup(self.handle_error_response(repository, answer).await),
        }
    }

    /// Fetches a tag's manifest and Chart.yaml, if the limits allow it.
    async fn resolve_tag_within_limits(
        &self,
        repository: &Repository<'_>,
        tag: &Tag,
    ) -> Result<TagLookup, Failure> {
        if !self.try_reserve_fetch() {
            return Ok(TagLookup::Pending(None));
        }
        self.fetch_tag_details(repository, tag)
            .await
            .or_else(postpone_tag_lookup)
    }

    async fn fetch_tag_details(
        &self,
        repository: &Repository<'_>,
        tag: &Tag,
    ) -> Result<TagLookup, Failure> {
        let answer = self
            .request_manifest(repository, Method::GET, &tag.tag)
            .await?;
        match answer.status() {
            200 => {}
            404 => return Ok(TagLookup::Gone),
            _ => return Err(self.handle_error_response(repository, answer).await),
        }
        let most = self.limits.manifest_bytes;
        let (digest, content) = read_manifest(repository, answer, most).await?;
        let mut entry = version_only_entry(tag.clone());
        entry.version.digest = Some(format!("sha256:{digest}"));
        match content {
            None => entry.version.unavailable = Some(Unavailable::UnsupportedMediaType),
            Some(manifest) => {
                entry.version.created.clone_from(&manifest.created);
                let metadata = self.fetch_chart_metadata(repository, &manifest).await?;
                let own = metadata.version.as_deref();
                if own.is_some_and(|own| !tags::is_of(own, &tag.tag)) {
                    return Ok(TagLookup::Alias);
                }
                metadata.fill(&mut entry.version);
                entry.description = metadata.description.or(manifest.description);
            }
        }
        Ok(TagLookup::Entry(entry))
    }

    /// Fetches Chart.yaml. Returns empty metadata if it is too large or malformed.
    async fn fetch_chart_metadata(
        &self,
        repository: &Repository<'_>,
        manifest: &Manifest,
    ) -> Result<Metadata, Failure> {
        let most = self.limits.config_bytes;
        if manifest.config.size > most as u64 || sha256(&manifest.config.digest).is_none() {
            return Ok(Metadata::default());
        }
        let body = repository.blob(&manifest.config.digest, most).await?;
        Ok(serde_json::from_slice(&body).unwrap_or_default())
    }

    async fn request_manifest(
        &self,
        repository: &Repository<'_>,
        method: Method,
        reference: &str,
    ) -> Result<Answer, Failure> {
        let answer = repository.request_manifest(method, reference).await?;
        if answer.header("ratelimit-limit").is_some() {
            self.record_pull_limit();
        }
        Ok(answer)
    }

    async fn handle_error_response(&self, repository: &Repository<'_>, answer: Answer) -> Failure {
        let is_too_much = answer.status() == 429;
        let failure = repository.failure(answer).await;
        if is_too_much {
            self.stop_after_rate_limit(failure.retry_after());
        }
        failure
    }
}

impl Found {
    fn add_tag_lookup(&mut self, tag: Tag, seen: TagLookup, known: &Known) {
        match seen {
            TagLookup::Gone | TagLookup::Alias => {}
            TagLookup::Entry(mut entry) => {
                // Descriptions aren't stored per version, so fall back to the chart's previous description.
                if entry.description.is_none() {
                    entry.description.clone_from(&known.description);
                }
                self.entries.push(entry);
            }
            TagLookup::Pending(cause) => {
                let mut entry = pending_entry(tag);
                entry.description.clone_from(&known.description);
                self.entries.push(entry);
                self.pending += 1;
                self.cause = cause.or(self.cause.take());
            }
        }
    }
}

fn pending_entry(tag: Tag) -> Entry {
    let mut entry = version_only_entry(tag);
    entry.version.unavailable = Some(Unavailable::ResolvePending);
    entry
}

fn version_only_entry(tag: Tag) -> Entry {
    Entry {
        version: ChartVersion {
            version: tag.version.text,
            ..ChartVersion::default()
        },
        description: None,
    }
}

/// Classifies the failure of one tag. An authentication error is returned as `Err` and fails the read. Any other
/// failure is returned as `Ok` and affects only that tag.
fn propagate_auth_failure(failure: Failure) -> Result<Failure, Failure> {
    match failure.fault() {
        Some(Fault::AuthenticationFailed) => Err(failure),
        _ => Ok(failure),
    }
}

fn postpone_tag_lookup(failure: Failure) -> Result<TagLookup, Failure> {
    propagate_auth_failure(failure).map(|failure| TagLookup::Pending(Some(failure)))
}

fn prefix_chart_name(mut failure: Failure, chart: &str) -> Failure {
    let (Failure::Terminal { message, .. }
    | Failure::Transient { message, .. }
    | Failure::Mismatch(message)) = &mut failure;
    *message = format!("chart {chart}: {message}");
    failure
}

fn content_digest_header(answer: &Answer) -> Option<&str> {
    answer.header("docker-content-digest")
}

/// Reads a manifest, and checks it against the digest that the registry reports.
async fn read_manifest(
    repository: &Repository<'_>,
    answer: Answer,
    most: usize,
) -> Result<(Digest, Option<Manifest>), Failure> {
    let declared = content_digest_header(&answer).and_then(sha256);
    let shown = answer.shown();
    let body = answer.whole(most).await?;
    let digest = Digest::of_bytes(&body);
    if declared.is_some_and(|declared| declared != digest) {
        let message =
            format!("{shown}: the manifest's digest is not the one that the registry reports");
        return Err(Failure::Mismatch(message));
    }
    Ok((
        digest,
        resolve_chart_manifest(repository, &body, most).await?,
    ))
}

/// Parses `body` as a chart manifest. If it is an image index, fetches the first chart manifest that it lists.
pub(crate) async fn resolve_chart_manifest(
    repository: &Repository<'_>,
    body: &[u8],
    most: usize,
) -> Result<Option<Manifest>, Failure> {
    if let Some(manifest) = manifest::read(body) {
        return Ok(Some(manifest));
    }
    for digest in manifest::index(body) {
        let Some(named) = sha256(&digest) else {
            continue;
        };
        let answer = repository.request_manifest(Method::GET, &digest).await?;
        match answer.status() {
            200 => {}
            404 => continue,
            _ => return Err(repository.failure(answer).await),
        }
        let shown = answer.shown();
        let body = answer.whole(most).await?;
        if Digest::of_bytes(&body) != named {
            let message = format!("{shown}: the manifest's digest is not the one in the index");
            return Err(Failure::Mismatch(message));
        }
        if let Some(manifest) = manifest::read(&body) {
            return Ok(Some(manifest));
        }
    }
    Ok(None)
}
