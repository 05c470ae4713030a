//! A state machine that turns the parser events of an index into catalogue entries.

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use windlass_api::text::start_chars;

use crate::catalogue::{Catalogue, Collector, Entry, InUse, is_chart_name};
use crate::version::Loose;

/// Maximum nesting depth. Real indexes need at most ten levels.
const DEEPEST: usize = 64;
/// Maximum number of URLs kept per version.
const URLS: usize = 4;
/// Maximum length of a URL, in bytes. Longer URLs are dropped.
const URL: usize = 2048;
/// Maximum length of a version's text fields, in characters.
const TEXT: usize = 256;
/// Maximum length of a description, in characters.
const DESCRIPTION: usize = 500;
/// Maximum length of a digest, in characters.
const DIGEST: usize = 140;

/// A parser event of a YAML or JSON document. In a map, keys and values alternate.
#[derive(Clone, Copy, Debug)]
pub(super) enum ParserEvent<'a> {
    Map,
    List,
    End,
    /// A scalar, exactly as written.
    Text(&'a str),
    Null,
    /// A YAML alias that could not be resolved.
    Unknown,
}

#[derive(Debug)]
pub(super) enum IndexError {
    NoIndex(String),
    TooManyCharts,
}

impl IndexError {
    pub(super) fn no_index(message: impl Into<String>) -> Self {
        Self::NoIndex(message.into())
    }
}

/// An open map or list. A map's frame holds the key whose value comes next, once that key has been read.
enum ParserFrame {
    Root(Option<RootKey>),
    Entries(Option<Option<String>>),
    Versions,
    Entry(Option<IndexEntryField>),
    Urls,
    Ignored,
}

#[derive(Clone, Copy)]
enum RootKey {
    ApiVersion,
    Entries,
    Other,
}

#[derive(Clone, Copy)]
enum IndexEntryField {
    Name,
    Version,
    Description,
    AppVersion,
    KubeVersion,
    Created,
    Digest,
    Deprecated,
    Removed,
    Type,
    Urls,
    /// The YAML merge key `<<`.
    Merge,
    Other,
}

#[derive(Default)]
struct PartialIndexEntry {
    entry: Entry,
    name: Option<String>,
    removed: bool,
    bad: bool,
    /// The entry merges in fields from an unresolved alias.
    merges_unknown: bool,
}

/// Which versions of each chart to keep: the newest `max_versions`, plus those in use.
#[derive(Clone, Copy)]
pub(super) struct VersionRetention<'a> {
    pub(super) max_versions: usize,
    pub(super) in_use: &'a InUse,
}

pub(super) struct IndexParser<'a> {
    kept: VersionRetention<'a>,
    /// The finished charts. A finished chart needs half as much memory as one in the collector.
    catalogue: Catalogue,
    collector: Collector<'a>,
    wanted: Option<&'a [String]>,
    most_charts: usize,
    charts: usize,
    open: Vec<ParserFrame>,
    ended: bool,
    has_version: bool,
    has_entries: bool,
    has_null_entries: bool,
    /// Whether any value under `entries` is a list. `has_other` is set if any value is not.
    has_list: bool,
    has_other: bool,
    chart: String,
    newest: Option<Loose>,
    draft: PartialIndexEntry,
}

impl<'a> IndexParser<'a> {
    pub(super) fn new(
        kept: VersionRetention<'a>,
        wanted: Option<&'a [String]>,
        most_charts: usize,
    ) -> Self {
        Self {
            kept,
            catalogue: Catalogue::default(),
            collector: kept.collector(),
            wanted,
            most_charts,
            charts: 0,
            open: Vec::new(),
            ended: false,
            has_version: false,
            has_entries: false,
            has_null_entries: false,
            has_list: false,
            has_other: false,
            chart: String::new(),
            newest: None,
            draft: PartialIndexEntry::default(),
        }
    }

    /// Processes the next event. Ignores everything after the first document.
    pub(super) fn handle_event(&mut self, piece: ParserEvent<'_>) -> Result<(), IndexError> {
        if self.ended {
            return Ok(());
        }
        if matches!(piece, ParserEvent::End) {
            return self.close_frame();
        }
        let inner = self.handle_in_frame(piece)?;
        if matches!(piece, ParserEvent::Map | ParserEvent::List) {
            if self.open.len() >= DEEPEST {
                return Err(IndexError::no_index(format!(
                    "it is nested more than {DEEPEST} levels deep"
                )));
            }
            self.open.push(inner.unwrap_or(ParserFrame::Ignored));
        }
        Ok(())
    }

    /// Returns the catalogue, or an error if the document was incomplete or not an index.
    pub(super) fn finish(mut self) -> Result<Catalogue, IndexError> {
        self.finish_chart();
        let missing = match (self.ended, self.has_version, self.has_entries) {
            // An empty repository has no entries. If all entries are malformed, the index is invalid.
            (true, true, true) if self.has_other && !self.has_list => {
                "none of its entries is a list of versions"
            }
            (true, true, true) => return Ok(self.catalogue),
            (false, _, _) if self.open.is_empty() => "it is empty",
            (false, _, _) => "it is incomplete",
            (_, false, _) => "it has no apiVersion",
            (_, _, false) => "it has no entries",
        };
        Err(IndexError::no_index(missing))
    }

    /// Interprets an event in the current frame. Returns the frame to open if the event starts a relevant map or list.
    fn handle_in_frame(
        &mut self,
        piece: ParserEvent<'_>,
    ) -> Result<Option<ParserFrame>, IndexError> {
        let Some(frame) = self.open.last_mut() else {
            return match piece {
                ParserEvent::Map => Ok(Some(ParserFrame::Root(None))),
                _ => Err(IndexError::no_index("it is not a map")),
            };
        };
        match frame {
            ParserFrame::Ignored => Ok(None),
            ParserFrame::Root(key) => match key.take() {
                Some(key) => Ok(self.handle_root_value(key, piece)),
                None => {
                    *key = Some(RootKey::of(piece));
                    self.has_entries |= self.has_null_entries;
                    Ok(None)
                }
            },
            ParserFrame::Entries(key) => match key.take() {
                Some(name) => self.begin_version_list(name, piece),
                None => {
                    reject_unresolved_alias(piece, "a chart's name")?;
                    *key = Some(event_text(piece));
                    Ok(None)
                }
            },
            ParserFrame::Versions => self.begin_entry(piece),
            ParserFrame::Entry(key) => match key.take() {
                Some(field) => self.draft.handle_field_event(field, piece),
                None => {
                    reject_unresolved_alias(piece, "a version's field")?;
                    *key = Some(IndexEntryField::of(piece));
                    Ok(None)
                }
            },
            ParserFrame::Urls => {
                reject_unresolved_alias(piece, IndexEntryField::Urls.description())?;
                self.draft.add_url(piece);
                Ok(None)
            }
        }
    }

    fn handle_root_value(&mut self, key: RootKey, piece: ParserEvent<'_>) -> Option<ParserFrame> {
        match (key, piece) {
            (RootKey::ApiVersion, ParserEvent::Text(text)) => self.has_version = !text.is_empty(),
            (RootKey::Entries, ParserEvent::Map) => {
                self.has_entries = true;
                return Some(ParserFrame::Entries(None));
            }
            // A file truncated after `entries:` also parses as null, so accept null only if another key follows.
            (RootKey::Entries, ParserEvent::Null) => self.has_null_entries = true,
            _ => {}
        }
        None
    }

    fn begin_version_list(
        &mut self,
        name: Option<String>,
        piece: ParserEvent<'_>,
    ) -> Result<Option<ParserFrame>, IndexError> {
        reject_unresolved_alias(piece, "a chart's versions")?;
        if name.is_none() || !matches!(piece, ParserEvent::List | ParserEvent::Null) {
            self.collector
                .skip(name.as_deref().unwrap_or("a chart without a name"));
            self.has_other = true;
            return Ok(None);
        }
        let name = name.unwrap_or_default();
        self.has_list = true;
        self.finish_chart();
        let wanted = self.wanted.is_none_or(|wanted| wanted.contains(&name));
        if !wanted || !self.collector.chart(&name) {
            return Ok(None);
        }
        self.charts += 1;
        if self.charts > self.most_charts {
            return Err(IndexError::TooManyCharts);
        }
        self.chart = name;
        self.newest = None;
        Ok(Some(ParserFrame::Versions))
    }

    fn finish_chart(&mut self) {
        let collector = std::mem::replace(&mut self.collector, self.kept.collector());
        let finished = collector.finish();
        self.catalogue.charts.extend(finished.charts);
        self.catalogue.skipped.extend(finished.skipped);
    }

    fn begin_entry(&mut self, piece: ParserEvent<'_>) -> Result<Option<ParserFrame>, IndexError> {
        reject_unresolved_alias(piece, "a chart's versions")?;
        if matches!(piece, ParserEvent::Map) {
            self.draft = PartialIndexEntry::default();
            return Ok(Some(ParserFrame::Entry(None)));
        }
        self.collector.skip(&self.chart);
        Ok(None)
    }

    fn close_frame(&mut self) -> Result<(), IndexError> {
        match self.open.pop() {
            Some(ParserFrame::Root(_)) => self.ended = true,
            Some(ParserFrame::Entry(_)) => self.finish_entry()?,
            _ => {}
        }
        Ok(())
    }

    fn finish_entry(&mut self) -> Result<(), IndexError> {
        let mut draft = std::mem::take(&mut self.draft);
        let named = draft.name.as_deref().is_none_or(is_chart_name);
        if draft.removed {
            return Ok(());
        }
        if draft.merges_unknown
            && let Some(field) = draft.first_missing_field()
        {
            return reject_unresolved_alias(ParserEvent::Unknown, field.description());
        }
        if draft.bad || !named || draft.entry.version.version.is_empty() {
            let version = &draft.entry.version.version;
            self.collector.skip(&format!("{} {version}", self.chart));
            return Ok(());
        }
        if let Some(urls) = &mut draft.entry.version.urls {
            urls.shrink_to_fit();
        }
        if !self.is_newest(&draft.entry) {
            draft.entry.description = None;
        }
        self.collector.add(&self.chart, draft.entry);
        Ok(())
    }

    /// Whether the entry is the chart's newest version so far. Only the newest description is shown, and keeping all of
    /// them would take more memory than the rest of the catalogue.
    fn is_newest(&mut self, entry: &Entry) -> bool {
        let version = Loose::parse(&entry.version.version);
        let newest = version >= self.newest;
        if newest {
            self.newest = version;
        }
        newest
    }
}

impl<'a> VersionRetention<'a> {
    fn collector(self) -> Collector<'a> {
        Collector::new(self.max_versions, self.in_use)
    }
}

impl RootKey {
    fn of(piece: ParserEvent<'_>) -> Self {
        match piece {
            ParserEvent::Text("apiVersion") => Self::ApiVersion,
            ParserEvent::Text("entries") => Self::Entries,
            _ => Self::Other,
        }
    }
}

impl IndexEntryField {
    fn of(piece: ParserEvent<'_>) -> Self {
        let ParserEvent::Text(key) = piece else {
            return Self::Other;
        };
        match key {
            "name" => Self::Name,
            "version" => Self::Version,
            "description" => Self::Description,
            "appVersion" => Self::AppVersion,
            "kubeVersion" => Self::KubeVersion,
            "created" => Self::Created,
            "digest" => Self::Digest,
            "deprecated" => Self::Deprecated,
            "removed" => Self::Removed,
            "type" => Self::Type,
            "urls" => Self::Urls,
            "<<" => Self::Merge,
            _ => Self::Other,
        }
    }

    /// Whether ignoring this field would change the version or make it unusable.
    fn is_essential(self) -> bool {
        matches!(
            self,
            Self::Version | Self::Digest | Self::Urls | Self::Removed
        )
    }

    fn description(self) -> &'static str {
        match self {
            Self::Version => "a version's number",
            Self::Digest => "a version's digest",
            Self::Urls => "a version's urls",
            _ => "a version's field",
        }
    }
}

impl PartialIndexEntry {
    fn handle_field_event(
        &mut self,
        field: IndexEntryField,
        piece: ParserEvent<'_>,
    ) -> Result<Option<ParserFrame>, IndexError> {
        match (field, piece) {
            (IndexEntryField::Merge, ParserEvent::Unknown) => self.merges_unknown = true,
            (IndexEntryField::Other | IndexEntryField::Merge, _) | (_, ParserEvent::Null) => {}
            // An unresolved alias is an error in a vital field. Other fields are treated as absent.
            (_, ParserEvent::Unknown) if field.is_essential() => {
                reject_unresolved_alias(piece, field.description())?;
            }
            (_, ParserEvent::Unknown) => {}
            (IndexEntryField::Urls, ParserEvent::List) => return Ok(Some(ParserFrame::Urls)),
            (IndexEntryField::Urls, _) => self.bad = true,
            (_, ParserEvent::Text(text)) => self.set_text_field(field, text),
            _ => self.bad = true,
        }
        Ok(None)
    }

    /// Returns the first required field that the entry doesn't set itself.
    fn first_missing_field(&self) -> Option<IndexEntryField> {
        let version = &self.entry.version;
        if version.version.is_empty() {
            Some(IndexEntryField::Version)
        } else if version.urls.is_none() {
            Some(IndexEntryField::Urls)
        } else {
            None
        }
    }

    fn set_text_field(&mut self, field: IndexEntryField, text: &str) {
        let version = &mut self.entry.version;
        let kept = |most| (!text.is_empty()).then(|| start_chars(text, most).to_owned());
        let flag = || text.eq_ignore_ascii_case("true").then_some(true);
        match field {
            IndexEntryField::Name => self.name = Some(start_chars(text, TEXT).to_owned()),
            // Keep one character more than the limit, so that an overlong version is rejected instead of truncated.
            IndexEntryField::Version => version.version = start_chars(text, TEXT + 1).to_owned(),
            IndexEntryField::Description => self.entry.description = kept(DESCRIPTION),
            IndexEntryField::AppVersion => version.app_version = kept(TEXT),
            IndexEntryField::KubeVersion => version.kube_version = kept(TEXT),
            IndexEntryField::Created => version.created = parse_timestamp(text),
            IndexEntryField::Digest => version.digest = kept(DIGEST),
            IndexEntryField::Deprecated => version.deprecated = flag(),
            IndexEntryField::Removed => self.removed = flag().is_some(),
            IndexEntryField::Type => version.library = (text == "library").then_some(true),
            IndexEntryField::Urls | IndexEntryField::Merge | IndexEntryField::Other => {}
        }
    }

    fn add_url(&mut self, piece: ParserEvent<'_>) {
        match piece {
            ParserEvent::Text(url) => {
                let urls = self.entry.version.urls.get_or_insert_default();
                if urls.len() < URLS && !url.is_empty() && url.len() <= URL {
                    urls.push(url.to_owned());
                }
            }
            ParserEvent::Null => {}
            _ => self.bad = true,
        }
    }
}

/// Rejects an unresolved alias. It may hide charts or versions, which must not be pruned as if they had been removed.
fn reject_unresolved_alias(piece: ParserEvent<'_>, what: &str) -> Result<(), IndexError> {
    match piece {
        ParserEvent::Unknown => Err(IndexError::no_index(format!(
            "it uses a YAML alias for {what}, which is not supported"
        ))),
        _ => Ok(()),
    }
}

fn event_text(piece: ParserEvent<'_>) -> Option<String> {
    match piece {
        ParserEvent::Text(text) => Some(text.to_owned()),
        _ => None,
    }
}

/// Parses an RFC 3339 timestamp and truncates it to seconds.
fn parse_timestamp(text: &str) -> Option<Time> {
    let time: Timestamp = text.parse().ok()?;
    Timestamp::from_second(time.as_second()).ok().map(Time)
}
