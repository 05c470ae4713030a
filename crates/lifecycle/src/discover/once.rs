//! `--once`: imports the sources that exist now, and returns what became of each.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::{StreamExt, stream};
use serde::Serialize;
use windlass_api::registry::reasons;
use windlass_api::{ObjectKey, text};
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::{CacheSet, clock};
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::{connect, wait};

use super::access::ProcessCredentials;
use super::hub::{Caches, DiscoveryHub, OnChange};
use super::name;
use super::origin::{self, SourceReader};
use super::outcome::{SourceOutcome, SourceState};
use super::settings::{DiscoverMode, FIELD_MANAGER, Settings};
use super::settle::{Discoverer, JoinLocks, ObservedSource, SourceProgress, SourceReconcileResult};
use super::source::{ClusterSource, SourceKind, SourcePhase};
use crate::fleet;
use crate::join::unattended::UnattendedOptions;

/// How many clusters are contacted at the same time.
const CONCURRENCY: usize = 32;

#[derive(Serialize)]
pub struct SourceRow {
    pub source: String,
    /// The name in the fleet.
    pub name: Option<String>,
    pub result: &'static str,
    reason: &'static str,
    pub message: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    #[serde(skip)]
    pub state: SourceState,
}

/// `source` is the kubeconfig that the sources come from, unless it is the hub's.
pub async fn run(
    settings: Settings,
    join: UnattendedOptions,
    source: Option<Files>,
    keys: ProcessCredentials,
    patterns: &[String],
) -> Result<Vec<SourceRow>, Failure> {
    let config = origin::read_kubeconfig(source.as_ref().unwrap_or(&join.hub))?;
    let origin = match settings.kind {
        SourceKind::Kubeconfig => SourceReader::Contexts(Box::new(config)),
        _ => SourceReader::Server(windlass_frontend::connect(config).await?),
    };
    let caches = CacheSet::default();
    let rows = async {
        let hub = connect_hub(&settings, &join, &caches).await?;
        let sources = select(origin.list(&settings).await?, patterns, &settings)?;
        let turns = JoinLocks::default();
        let discoverer = Discoverer {
            settings,
            origin,
            keys,
            hub,
            join,
            turns,
        };
        Ok::<_, Failure>(import(&discoverer, &sources).await)
    };
    let rows = rows.await;
    caches.stop();
    rows
}

async fn connect_hub(
    settings: &Settings,
    join: &UnattendedOptions,
    set: &CacheSet,
) -> Result<DiscoveryHub, Failure> {
    let writer = connect::hub(join.hub.clone(), FIELD_MANAGER).await?;
    let ignore: OnChange = Arc::new(|_| {});
    let caches = Caches::start(writer.client(), set, &settings.id, &ignore);
    let until = clock::monotonic() + wait::SYNC_TIMEOUT;
    wait::for_cache_sync(&caches.members, "reading the MemberClusters", until, None).await?;
    wait::for_cache_sync(&caches.records, "reading the hub's ConfigMaps", until, None).await?;
    let uid = fleet::hub_uid(&writer).await?;
    Ok(DiscoveryHub {
        writer,
        caches,
        uid,
    })
}

/// A pattern without a match is an error, because it is probably a typo.
fn select(
    mut sources: Vec<ClusterSource>,
    patterns: &[String],
    settings: &Settings,
) -> Result<Vec<ClusterSource>, Failure> {
    let fits = |pattern: &String, source: &ClusterSource| {
        name::matches_glob(pattern, &source.key.name)
            || name::matches_glob(pattern, &source.key.to_string())
    };
    let is_unused = |pattern: &&String| !sources.iter().any(|source| fits(pattern, source));
    if let Some(pattern) = patterns.iter().find(is_unused) {
        let (noun, found) = (
            settings.kind.noun(),
            sources.iter().map(|source| &source.key),
        );
        let found = match sources.is_empty() {
            true => "none".to_owned(),
            false => text::some_of(found, 10),
        };
        return Err(
            format!("no {noun} matches {pattern}, so nothing was changed; found: {found}").into(),
        );
    }
    sources.retain(|source| {
        patterns.is_empty() || patterns.iter().any(|pattern| fits(pattern, source))
    });
    sources.sort_by(|a, b| a.key.cmp(&b.key));
    sources.dedup_by(|a, b| a.key == b.key);
    Ok(sources)
}

/// Asks all clusters for their identities first, so that sources of one cluster are not taken for a clash of names.
async fn import<'a>(discoverer: &Discoverer, sources: &'a [ClusterSource]) -> Vec<SourceRow> {
    let identify = |source: &'a ClusterSource| async move {
        let mut memory = SourceProgress::default();
        if source.phase == SourcePhase::Ready && source.version.is_some() {
            discoverer.identify_cluster(Some(source), &mut memory).await;
        }
        (source, memory)
    };
    let asked = stream::iter(sources)
        .map(identify)
        .buffer_unordered(CONCURRENCY);
    let mut asked: Vec<(&ClusterSource, SourceProgress)> = asked.collect().await;
    asked.sort_by(|a, b| a.0.key.cmp(&b.0.key));
    // A context of a user who may not read the identity has the same version as other contexts for that server.
    let uid_of = |(source, memory): &(&ClusterSource, SourceProgress)| {
        let mut alike = asked
            .iter()
            .filter(|(other, _)| other.version == source.version);
        let of_others = || alike.find_map(|(_, memory)| memory.uid.clone());
        memory.uid.clone().or_else(of_others)
    };
    let uids: Vec<Option<String>> = asked.iter().map(uid_of).collect();

    let mut clusters: BTreeMap<String, Vec<SourceEntry<'_>>> = BTreeMap::new();
    for ((source, memory), own) in asked.into_iter().zip(&uids) {
        let competes = |uid: &Option<String>| {
            uid.is_none() || uid != own && uid.as_ref() != Some(&discoverer.hub.uid)
        };
        let mut others = sources.iter().zip(&uids);
        let conflicting_source =
            others.find(|(other, uid)| other.has_name_conflict_with(source) && competes(uid));
        let cluster = own.clone().unwrap_or_else(|| source.key.to_string());
        let entry = SourceEntry {
            source,
            memory,
            conflicting_source: conflicting_source.map(|(other, _)| &other.key),
        };
        clusters.entry(cluster).or_default().push(entry);
    }
    let work =
        stream::iter(clusters.into_values()).map(|entries| import_cluster(discoverer, entries));
    let mut rows: Vec<SourceRow> = work.buffer_unordered(CONCURRENCY).concat().await;
    rows.sort_by(|a, b| text::natural_order(&a.source, &b.source));
    rows
}

struct SourceEntry<'a> {
    source: &'a ClusterSource,
    memory: SourceProgress,
    conflicting_source: Option<&'a ObjectKey>,
}

/// Tries the sources of one cluster until one succeeds. The others may be contexts of users with fewer rights.
async fn import_cluster(discoverer: &Discoverer, entries: Vec<SourceEntry<'_>>) -> Vec<SourceRow> {
    let mode = discoverer.settings.mode;
    let mut rows: Vec<SourceRow> = Vec::new();
    let mut winner = None;
    let why_unchecked =
        |entry: &SourceEntry<'_>| Some(entry.memory.failure.as_ref()?.message.clone());
    let unchecked: Vec<Option<String>> = entries.iter().map(why_unchecked).collect();
    for SourceEntry {
        source,
        mut memory,
        conflicting_source,
    } in entries
    {
        let mut settled = SourceReconcileResult::default();
        if winner.is_none() {
            let subject = ObservedSource {
                key: &source.key,
                source: Some(source),
                conflicting_source,
            };
            if let Err(error) = discoverer
                .reconcile_source(subject, &mut memory, &mut settled)
                .await
            {
                let message = format!("updating the hub failed: {}", error.message());
                settled.outcome =
                    Some(SourceState::Failed.to_outcome(reasons::HUB_WRITE_FAILED, message));
            }
        }
        let row = row(source, settled, mode);
        if row.state == SourceState::Joined {
            winner = Some((row.source.clone(), row.name.clone()));
        }
        rows.push(row);
    }
    if let Some((winner, name)) = winner {
        let all = rows.iter_mut().zip(unchecked);
        for (row, unchecked) in all.filter(|(row, _)| row.source != winner) {
            (row.state, row.result) = (SourceState::Skipped, SourceState::Skipped.as_str());
            row.reason = reasons::DUPLICATE;
            // A proxy may serve several clusters at one address.
            row.message = match unchecked {
                Some(why) => {
                    format!("this has the same server as {winner}, but is not checked: {why}")
                }
                None => format!("this is the same cluster as {winner}"),
            };
            row.name.clone_from(&name);
        }
    }
    rows
}

fn row(source: &ClusterSource, settled: SourceReconcileResult, mode: DiscoverMode) -> SourceRow {
    let SourceOutcome {
        state,
        reason,
        message,
    } = settled
        .outcome
        .unwrap_or_else(|| SourceState::Skipped.to_outcome("", ""));
    let result = match (reason, mode) {
        (reasons::CLUSTER_JOINED, DiscoverMode::DryRun) => "would join",
        (reasons::LABELS_COPIED | reasons::ADDRESS_FOLLOWED, DiscoverMode::DryRun) => {
            "would update"
        }
        (reasons::LABELS_COPIED | reasons::ADDRESS_FOLLOWED, _) => "updated",
        (reasons::SOURCE_FOUND, _) => "unchanged",
        _ => state.as_str(),
    };
    SourceRow {
        source: source.key.to_string(),
        name: settled.name,
        result,
        reason,
        message,
        warnings: settled.warnings,
        state,
    }
}
