//! Reads one chart from a registry: lists its tags, and fetches the details of the versions that are kept.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt, TryStreamExt, stream};
use reqwest::Method;
use reqwest::header::LINK;
use windlass_api::addon::ChartVersion;
use windlass_api::addon::chart::Unavailable;
use windlass_api::collections::CollectMap;
use windlass_status::Digest;

use super::manifest::{self, Manifest, Metadata};
use super::registry::{AT_ONCE, Repository, sha256};
use super::tags::{self, Kind, Tag};
use super::{Known, Pass};
use crate::catalogue::{Entry, Skipped};
use crate::failure::{Failure, Fault};
use crate::http::{self, Answer};

#[derive(Default)]
pub struct Found {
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

impl Pass<'_> {
    pub async fn chart(
        &self,
        repository: Repository<'_>,
        name: &str,
        known: &Known,
        in_use: &[String],
    ) -> Result<Found, Failure> {
        let repository = &repository;
        let listed = self.tags(repository, name).await?;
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
            .collect_map();
        let inspect = |(at, tag): (usize, &Tag)| {
            let text = tag.version.text.as_str();
            let recorded = recorded.get(text).copied();
            let is_used = in_use.iter().any(|used| used == text);
            let watched = at < self.limits.watched || is_used;
            let tag = tag.clone();
            async move {
                let mut seen = self.inspect(repository, &tag, recorded, watched).await?;
                if is_used && matches!(seen, TagLookup::Alias) {
                    seen = TagLookup::Entry(bare(tag.clone()));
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
            found.take(tag, seen, known);
        }
        // Add the remaining tags, so that the collector counts them as omitted. If one fits after all because another
        // tag is gone, it stays pending until the next read.
        found.entries.extend(rest.into_iter().map(pending));
        Ok(found)
    }

    /// Lists all tags, following pagination links.
    async fn tags(&self, repository: &Repository<'_>, chart: &str) -> Result<Vec<String>, Failure> {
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
                .retrying(|| self.page(repository, chart, &page))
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

    async fn page(
        &self,
        repository: &Repository<'_>,
        chart: &str,
        page: &url::Url,
    ) -> Result<(Vec<String>, Option<url::Url>), Failure> {
        let answer = repository
            .send(Method::GET, page.clone(), "application/json")
            .await?;
        if answer.status() != 200 {
            return Err(named(self.refusal(repository, answer).await, chart));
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

    async fn inspect(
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
            if !watched && self.counts_pulls() {
                return self.named(repository, tag).await;
            }
            return self.resolve(repository, tag).await;
        };
        let same = || {
            TagLookup::Entry(Entry {
                version: version.clone(),
                description: None,
            })
        };
        if !watched || !self.may_watch() {
            return Ok(same());
        }
        let answer = match self.manifest(repository, Method::HEAD, &tag.tag).await {
            Ok(answer) => answer,
            Err(failure) => return unless_unauthorized(failure).map(|_| same()),
        };
        match (answer.status(), digest_of(&answer)) {
            (200, Some(digest)) if version.digest.as_deref() == Some(digest) => Ok(same()),
            // The tag has moved, or the registry doesn't support HEAD or sends no digest.
            (200 | 405, _) => self.resolve(repository, tag).await,
            (404, _) => Ok(TagLookup::Gone),
            _ => {
                // Keep the known data, because nothing shows that it has changed.
                unless_unauthorized(self.refusal(repository, answer).await).map(|_| same())
            }
        }
    }

    /// Fetches only a tag's digest, which doesn't count as a pull.
    async fn named(&self, repository: &Repository<'_>, tag: &Tag) -> Result<TagLookup, Failure> {
        if !self.may_inspect() {
            return Ok(TagLookup::Pending(None));
        }
        let answer = match self.manifest(repository, Method::HEAD, &tag.tag).await {
            Ok(answer) => answer,
            Err(failure) => return postponed(failure),
        };
        match (answer.status(), digest_of(&answer)) {
            (200, Some(digest)) => {
                let mut entry = bare(tag.clone());
                entry.version.digest = Some(digest.to_owned());
                Ok(TagLookup::Entry(entry))
            }
            (200 | 405, _) => self.resolve(repository, tag).await,
            (404, _) => Ok(TagLookup::Gone),
            _ => postponed(self.refusal(repository, answer).await),
        }
    }

    /// Fetches a tag's manifest and Chart.yaml, if the limits allow it.
    async fn resolve(&self, repository: &Repository<'_>, tag: &Tag) -> Result<TagLookup, Failure> {
        if !self.may_inspect() {
            return Ok(TagLookup::Pending(None));
        }
        self.resolved(repository, tag).await.or_else(postponed)
    }

    async fn resolved(&self, repository: &Repository<'_>, tag: &Tag) -> Result<TagLookup, Failure> {
        let answer = self.manifest(repository, Method::GET, &tag.tag).await?;
        match answer.status() {
            200 => {}
            404 => return Ok(TagLookup::Gone),
            _ => return Err(self.refusal(repository, answer).await),
        }
        let most = self.limits.manifest_bytes;
        let (digest, content) = read_manifest(repository, answer, most).await?;
        let mut entry = bare(tag.clone());
        entry.version.digest = Some(format!("sha256:{digest}"));
        match content {
            None => entry.version.unavailable = Some(Unavailable::UnsupportedMediaType),
            Some(manifest) => {
                entry.version.created.clone_from(&manifest.created);
                let metadata = self.metadata(repository, &manifest).await?;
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
    async fn metadata(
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

    async fn manifest(
        &self,
        repository: &Repository<'_>,
        method: Method,
        reference: &str,
    ) -> Result<Answer, Failure> {
        let answer = repository.manifest(method, reference).await?;
        if answer.header("ratelimit-limit").is_some() {
            self.note_limit();
        }
        Ok(answer)
    }

    async fn refusal(&self, repository: &Repository<'_>, answer: Answer) -> Failure {
        let is_too_much = answer.status() == 429;
        let failure = repository.failure(answer).await;
        if is_too_much {
            self.stop(failure.retry_after());
        }
        failure
    }
}

impl Found {
    fn take(&mut self, tag: Tag, seen: TagLookup, known: &Known) {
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
                let mut entry = pending(tag);
                entry.description.clone_from(&known.description);
                self.entries.push(entry);
                self.pending += 1;
                self.cause = cause.or(self.cause.take());
            }
        }
    }
}

fn pending(tag: Tag) -> Entry {
    let mut entry = bare(tag);
    entry.version.unavailable = Some(Unavailable::ResolvePending);
    entry
}

fn bare(tag: Tag) -> Entry {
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
fn unless_unauthorized(failure: Failure) -> Result<Failure, Failure> {
    match failure.fault() {
        Some(Fault::AuthenticationFailed) => Err(failure),
        _ => Ok(failure),
    }
}

fn postponed(failure: Failure) -> Result<TagLookup, Failure> {
    unless_unauthorized(failure).map(|failure| TagLookup::Pending(Some(failure)))
}

fn named(mut failure: Failure, chart: &str) -> Failure {
    let (Failure::Terminal { message, .. }
    | Failure::Transient { message, .. }
    | Failure::Mismatch(message)) = &mut failure;
    *message = format!("chart {chart}: {message}");
    failure
}

fn digest_of(answer: &Answer) -> Option<&str> {
    answer.header("docker-content-digest")
}

/// Reads a manifest, and checks it against the digest that the registry reports.
async fn read_manifest(
    repository: &Repository<'_>,
    answer: Answer,
    most: usize,
) -> Result<(Digest, Option<Manifest>), Failure> {
    let declared = digest_of(&answer).and_then(sha256);
    let shown = answer.shown();
    let body = answer.whole(most).await?;
    let digest = Digest::of_bytes(&body);
    if declared.is_some_and(|declared| declared != digest) {
        let message =
            format!("{shown}: the manifest's digest is not the one that the registry reports");
        return Err(Failure::Mismatch(message));
    }
    Ok((digest, chart_in(repository, &body, most).await?))
}

/// Parses `body` as a chart manifest. If it is an image index, fetches the first chart manifest that it lists.
pub async fn chart_in(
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
        let answer = repository.manifest(Method::GET, &digest).await?;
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
