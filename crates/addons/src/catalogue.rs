//! Collects a repository's charts and versions within size limits, and builds AddonChart specs from them.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde_json::json;
use windlass_api::addon::chart::Unavailable;
use windlass_api::addon::{ChartSpec, ChartVersion};
use windlass_api::text::start_chars;
use windlass_status::Digest;

use crate::failure::Failure;
use crate::version::Loose;

/// The result of reading a repository.
#[derive(Clone, Debug, PartialEq)]
pub enum Reading {
    /// The index has not changed since the validators were issued.
    Unchanged,
    /// The repository's contents were read.
    Read {
        /// The charts in the repository.
        catalogue: Catalogue,
        /// The validators to send with the next read, or `None` for a registry.
        validators: Option<Validators>,
        /// Versions whose details have not been fetched yet.
        pending: Pending,
    },
}

/// HTTP cache validators, used to ask the server whether the index has changed.
///
/// They describe only the index. Read without them after `charts`, `maxVersions` or the versions in use change.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Validators {
    /// The `ETag` header.
    pub etag: Option<String>,
    /// The `Last-Modified` header.
    pub last_modified: Option<String>,
}

/// The charts found by one read of a repository.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Catalogue {
    /// The charts by name, as the repository spells it.
    pub charts: BTreeMap<String, Chart>,
    /// Entries that were skipped because their name or version is invalid.
    pub skipped: Skipped,
}

/// A summary of skipped entries.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Skipped {
    /// The total number of skipped entries.
    pub number: usize,
    /// The first skipped entries, each as `chart version`.
    pub first: Vec<String>,
}

impl Skipped {
    const NAMED: usize = 20;

    /// Records a skipped entry.
    pub fn add(&mut self, what: &str) {
        self.number += 1;
        if self.first.len() < Self::NAMED {
            self.first.push(start_chars(what.trim(), 100).to_owned());
        }
    }

    /// Merges another summary into this one.
    pub fn extend(&mut self, others: Self) {
        self.number += others.number;
        let room = Self::NAMED - self.first.len();
        self.first.extend(others.first.into_iter().take(room));
    }
}

/// Versions that are known only by their tag. The next read fetches their details.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Pending {
    /// The number of pending versions.
    pub number: usize,
    /// The last error from fetching the details of a pending version.
    pub cause: Option<Failure>,
}

/// A chart and its versions.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Chart {
    /// The description of the newest version.
    pub description: Option<String>,
    /// The versions that are kept, newest first.
    pub versions: Vec<ChartVersion>,
    /// The number of older versions that were dropped.
    pub omitted: usize,
}

/// The versions that Addons use, by chart name. They are kept regardless of the version limit.
pub type InUse = BTreeMap<String, Vec<String>>;

/// One chart version, as the repository describes it.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Entry {
    /// The version and its metadata.
    pub version: ChartVersion,
    /// The chart's description in this version.
    pub description: Option<String>,
}

/// Builds a catalogue one entry at a time. It drops excess versions immediately, to limit memory use.
#[derive(Debug)]
pub(crate) struct Collector<'a> {
    max_versions: usize,
    in_use: &'a InUse,
    charts: BTreeMap<String, CollectedVersions>,
    skipped: Skipped,
}

/// The versions of one chart, sorted so that the lowest is dropped first.
#[derive(Debug, Default)]
struct CollectedVersions {
    kept: BTreeMap<Loose, Entry>,
    /// The number of kept versions that are in use. They don't count towards the limit.
    pinned: usize,
    omitted: usize,
}

impl<'a> Collector<'a> {
    /// Creates a collector that keeps `max_versions` versions of each chart, plus those in use.
    #[must_use]
    pub(crate) fn new(max_versions: usize, in_use: &'a InUse) -> Self {
        Self {
            max_versions,
            in_use,
            charts: BTreeMap::new(),
            skipped: Skipped::default(),
        }
    }

    /// Records a chart, even if it has no valid version. If the name is invalid, counts the chart as skipped and
    /// returns false.
    pub(crate) fn chart(&mut self, name: &str) -> bool {
        let valid = is_chart_name(name);
        if !valid {
            self.skipped.add(name);
        } else if !self.charts.contains_key(name) {
            self.charts
                .insert(name.to_owned(), CollectedVersions::default());
        }
        valid
    }

    /// Adds a version of a chart, or counts it as skipped if it is invalid. If two entries have the same version
    /// string, the one with the later `created` time wins. On a tie, the first one wins.
    pub(crate) fn add(&mut self, chart: &str, entry: Entry) {
        let version = Loose::parse(&entry.version.version);
        let (Some(version), true) = (version, self.chart(chart)) else {
            self.skipped
                .add(&format!("{chart} {}", entry.version.version));
            return;
        };
        let in_use = self.in_use.get(chart).map_or(&[][..], Vec::as_slice);
        let Some(gathered) = self.charts.get_mut(chart) else {
            return;
        };
        gathered.add(version, entry, in_use, self.max_versions);
    }

    /// Counts an entry that could not be parsed as skipped.
    pub(crate) fn skip(&mut self, what: &str) {
        self.skipped.add(what);
    }

    /// Returns the catalogue.
    #[must_use]
    pub(crate) fn finish(self) -> Catalogue {
        let charts = self.charts.into_iter();
        Catalogue {
            charts: charts
                .map(|(name, gathered)| (name, gathered.finish()))
                .collect(),
            skipped: self.skipped,
        }
    }
}

impl CollectedVersions {
    fn add(&mut self, version: Loose, entry: Entry, in_use: &[String], max: usize) {
        let is_pinned = |version: &Loose| in_use.contains(&version.text);
        if let Some(known) = self.kept.get_mut(&version) {
            if entry.version.created.as_ref().map(|time| time.0)
                > known.version.created.as_ref().map(|time| time.0)
            {
                *known = entry;
            }
            return;
        }
        self.pinned += usize::from(is_pinned(&version));
        self.kept.insert(version, entry);
        if self.kept.len() > max + self.pinned {
            let lowest = self.kept.keys().find(|version| !is_pinned(version));
            if let Some(lowest) = lowest.cloned() {
                self.kept.remove(&lowest);
                self.omitted += 1;
            }
        }
    }

    fn finish(mut self) -> Chart {
        let description = self
            .kept
            .last_entry()
            .and_then(|newest| newest.get().description.clone());
        let versions = self.kept.into_values().rev();
        Chart {
            description,
            versions: versions.map(|entry| entry.version).collect(),
            omitted: self.omitted,
        }
    }
}

/// Whether `name` is a valid chart name. Paths are not.
#[must_use]
pub(crate) fn is_chart_name(name: &str) -> bool {
    !name.is_empty()
        && name.len() <= 250
        && !name.contains(['/', '\\'])
        && name != "."
        && name != ".."
        && !name.chars().any(char::is_control)
}

/// Maximum size of an AddonChart's versions as JSON, in bytes. This is well below etcd's limit.
const CHART_LIMIT: usize = 512 * 1024;
/// Maximum length of a description, in characters.
const DESCRIPTION_LIMIT: usize = 500;

/// Returns the name of a chart's AddonChart. It ends with a digest of both names, to avoid collisions.
#[must_use]
pub fn object_name(repository: &str, chart: &str) -> String {
    let digest = Digest::of_json(&json!([repository, chart])).to_string();
    let plain = |text: &str| -> String {
        let lower = text.to_lowercase();
        let plain: String = lower
            .chars()
            .map(|c| if c.is_ascii_alphanumeric() { c } else { '-' })
            .take(20)
            .collect();
        plain.trim_matches('-').to_owned()
    };
    let mut parts = vec![plain(repository), plain(chart), digest[..12].to_owned()];
    parts.retain(|part| !part.is_empty());
    parts.join("-")
}

/// Builds the spec of an AddonChart. If a version is in use but no longer in the repository, it is copied from the
/// previous spec `before` and marked as removed.
///
/// If the list is too large, the oldest unused versions are dropped until it fits.
#[must_use]
pub fn chart_spec(
    repository: &str,
    name: &str,
    chart: Option<&Chart>,
    before: Option<&ChartSpec>,
    in_use: &[String],
) -> ChartSpec {
    let mut versions = chart.map_or_else(Vec::new, |chart| chart.versions.clone());
    let mut omitted = chart.map_or(0, |chart| chart.omitted);
    let gone = before
        .iter()
        .flat_map(|before| &before.versions)
        .filter(|known| {
            in_use.contains(&known.version)
                && !versions
                    .iter()
                    .any(|version| version.version == known.version)
        });
    let gone: Vec<ChartVersion> = gone
        .map(|known| ChartVersion {
            unavailable: Some(Unavailable::RemovedFromRepository),
            ..known.clone()
        })
        .collect();
    versions.extend(gone);
    versions.sort_by_cached_key(|version| Reverse(Loose::parse(&version.version)));
    let mut size: usize = versions.iter().map(json_size).sum();
    let mut at = versions.len();
    while size > CHART_LIMIT && at > 0 {
        at -= 1;
        if !in_use.contains(&versions[at].version) {
            size -= json_size(&versions.remove(at));
            omitted += 1;
        }
    }
    let description = match chart {
        Some(chart) => chart.description.as_deref(),
        None => before.and_then(|before| before.description.as_deref()),
    };
    ChartSpec {
        repository: repository.to_owned(),
        chart: name.to_owned(),
        description: description.map(|text| start_chars(text, DESCRIPTION_LIMIT).to_owned()),
        latest: latest(&versions).map(|latest| latest.version.clone()),
        versions,
        omitted_versions: (omitted > 0).then(|| i32::try_from(omitted).unwrap_or(i32::MAX)),
    }
}

fn json_size(version: &ChartVersion) -> usize {
    serde_json::to_vec(version).map_or(0, |text| text.len())
}

/// Returns the newest available version that is neither a prerelease nor deprecated. Falls back to the newest one that
/// is not a prerelease, and then to the newest one. `versions` must be sorted newest first.
#[must_use]
pub(crate) fn latest(versions: &[ChartVersion]) -> Option<&ChartVersion> {
    let available = || {
        versions
            .iter()
            .filter(|version| version.unavailable.is_none())
    };
    let is_stable = |version: &&ChartVersion| {
        Loose::parse(&version.version).is_some_and(|version| !version.is_prerelease())
    };
    let is_current = |version: &&ChartVersion| version.deprecated != Some(true);
    available()
        .find(|version| is_stable(version) && is_current(version))
        .or_else(|| available().find(is_stable))
        .or_else(|| available().next())
}

#[cfg(test)]
mod tests;
