//! What the pieces of an index mean: a state machine that takes them one by one and hands entries over.

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use windlass_api::text::start_chars;

use crate::catalogue::{Catalogue, Collector, Entry, InUse, is_chart_name};
use crate::version::Loose;

/// How deep an index may be nested; real ones need ten levels at most.
const DEEPEST: usize = 64;
/// Most urls of a version.
const URLS: usize = 4;
/// Longest url that is kept, in bytes.
const URL: usize = 2048;
/// Longest text of a version that is kept, in characters.
const TEXT: usize = 256;
/// Longest description, in characters.
const DESCRIPTION: usize = 500;
/// Longest digest, in characters.
const DIGEST: usize = 140;

/// A piece of a YAML or JSON document. In a map, keys and values come by turns.
#[derive(Clone, Copy, Debug)]
pub(super) enum Piece<'a> {
    Map,
    List,
    End,
    /// A scalar in its own spelling.
    Text(&'a str),
    Null,
    /// A reference to what is not remembered.
    Unknown,
}

/// Why there is no catalogue.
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

/// A container that is open. In maps: the key whose value comes next, if one has come.
enum Frame {
    Root(Option<RootKey>),
    Entries(Option<Option<String>>),
    Versions,
    Entry(Option<Field>),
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
enum Field {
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
    /// YAML's `<<`.
    Merge,
    Other,
}

/// An entry as far as it has come.
#[derive(Default)]
struct Draft {
    entry: Entry,
    name: Option<String>,
    removed: bool,
    bad: bool,
    /// More of it is behind a reference that was not remembered.
    merges_unknown: bool,
}

/// How many versions of each chart are kept, and which ones besides.
#[derive(Clone, Copy)]
pub(super) struct Kept<'a> {
    pub(super) max_versions: usize,
    pub(super) in_use: &'a InUse,
}

/// Reads an index from its pieces.
pub(super) struct Index<'a> {
    kept: Kept<'a>,
    /// Of the charts before the present one: finished, they take half the memory.
    catalogue: Catalogue,
    collector: Collector<'a>,
    wanted: Option<&'a [String]>,
    most_charts: usize,
    charts: usize,
    open: Vec<Frame>,
    ended: bool,
    has_version: bool,
    has_entries: bool,
    has_null_entries: bool,
    /// Whether any of its entries is a list, and whether any is none.
    has_list: bool,
    has_other: bool,
    chart: String,
    newest: Option<Loose>,
    draft: Draft,
}

impl<'a> Index<'a> {
    pub(super) fn new(kept: Kept<'a>, wanted: Option<&'a [String]>, most_charts: usize) -> Self {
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
            draft: Draft::default(),
        }
    }

    /// Takes the next piece. What follows the end of the first document is not looked at.
    pub(super) fn take(&mut self, piece: Piece<'_>) -> Result<(), IndexError> {
        if self.ended {
            return Ok(());
        }
        if matches!(piece, Piece::End) {
            return self.close();
        }
        let inner = self.within(piece)?;
        if matches!(piece, Piece::Map | Piece::List) {
            if self.open.len() >= DEEPEST {
                return Err(IndexError::no_index(format!(
                    "it is nested more than {DEEPEST} levels deep"
                )));
            }
            self.open.push(inner.unwrap_or(Frame::Ignored));
        }
        Ok(())
    }

    /// The catalogue, if that was an index and it was whole.
    pub(super) fn finish(mut self) -> Result<Catalogue, IndexError> {
        self.finish_chart();
        let missing = match (self.ended, self.has_version, self.has_entries) {
            // Only one that has no entries offers nothing.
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

    /// What a piece means where it stands; for a container, what it is.
    fn within(&mut self, piece: Piece<'_>) -> Result<Option<Frame>, IndexError> {
        let Some(frame) = self.open.last_mut() else {
            return match piece {
                Piece::Map => Ok(Some(Frame::Root(None))),
                _ => Err(IndexError::no_index("it is not a map")),
            };
        };
        match frame {
            Frame::Ignored => Ok(None),
            Frame::Root(key) => match key.take() {
                Some(key) => Ok(self.root(key, piece)),
                None => {
                    *key = Some(RootKey::of(piece));
                    self.has_entries |= self.has_null_entries;
                    Ok(None)
                }
            },
            Frame::Entries(key) => match key.take() {
                Some(name) => self.versions(name, piece),
                None => {
                    is_known(piece, "a chart's name")?;
                    *key = Some(text(piece));
                    Ok(None)
                }
            },
            Frame::Versions => self.entry(piece),
            Frame::Entry(key) => match key.take() {
                Some(field) => self.draft.take(field, piece),
                None => {
                    is_known(piece, "a version's field")?;
                    *key = Some(Field::of(piece));
                    Ok(None)
                }
            },
            Frame::Urls => {
                is_known(piece, Field::Urls.what())?;
                self.draft.url(piece);
                Ok(None)
            }
        }
    }

    fn root(&mut self, key: RootKey, piece: Piece<'_>) -> Option<Frame> {
        match (key, piece) {
            (RootKey::ApiVersion, Piece::Text(text)) => self.has_version = !text.is_empty(),
            (RootKey::Entries, Piece::Map) => {
                self.has_entries = true;
                return Some(Frame::Entries(None));
            }
            // It may also be the end of a text that was cut off: what follows tells.
            (RootKey::Entries, Piece::Null) => self.has_null_entries = true,
            _ => {}
        }
        None
    }

    fn versions(
        &mut self,
        name: Option<String>,
        piece: Piece<'_>,
    ) -> Result<Option<Frame>, IndexError> {
        is_known(piece, "a chart's versions")?;
        if name.is_none() || !matches!(piece, Piece::List | Piece::Null) {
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
        Ok(Some(Frame::Versions))
    }

    fn finish_chart(&mut self) {
        let collector = std::mem::replace(&mut self.collector, self.kept.collector());
        let finished = collector.finish();
        self.catalogue.charts.extend(finished.charts);
        self.catalogue.skipped.extend(finished.skipped);
    }

    fn entry(&mut self, piece: Piece<'_>) -> Result<Option<Frame>, IndexError> {
        is_known(piece, "a chart's versions")?;
        if matches!(piece, Piece::Map) {
            self.draft = Draft::default();
            return Ok(Some(Frame::Entry(None)));
        }
        self.collector.skip(&self.chart);
        Ok(None)
    }

    fn close(&mut self) -> Result<(), IndexError> {
        match self.open.pop() {
            Some(Frame::Root(_)) => self.ended = true,
            Some(Frame::Entry(_)) => self.hand_over()?,
            _ => {}
        }
        Ok(())
    }

    fn hand_over(&mut self) -> Result<(), IndexError> {
        let mut draft = std::mem::take(&mut self.draft);
        let named = draft.name.as_deref().is_none_or(is_chart_name);
        if draft.removed {
            return Ok(());
        }
        if draft.merges_unknown
            && let Some(field) = draft.lacks()
        {
            return is_known(Piece::Unknown, field.what());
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

    /// Whether no newer version of the chart has come yet. Only the newest one's description is shown, and
    /// those of all would take more memory than all else that is kept.
    fn is_newest(&mut self, entry: &Entry) -> bool {
        let version = Loose::parse(&entry.version.version);
        let newest = version >= self.newest;
        if newest {
            self.newest = version;
        }
        newest
    }
}

impl<'a> Kept<'a> {
    fn collector(self) -> Collector<'a> {
        Collector::new(self.max_versions, self.in_use)
    }
}

impl RootKey {
    fn of(piece: Piece<'_>) -> Self {
        match piece {
            Piece::Text("apiVersion") => Self::ApiVersion,
            Piece::Text("entries") => Self::Entries,
            _ => Self::Other,
        }
    }
}

impl Field {
    fn of(piece: Piece<'_>) -> Self {
        let Piece::Text(key) = piece else {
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

    /// Whether a version that lacks it would be another one, or none.
    fn is_vital(self) -> bool {
        matches!(
            self,
            Self::Version | Self::Digest | Self::Urls | Self::Removed
        )
    }

    /// In words.
    fn what(self) -> &'static str {
        match self {
            Self::Version => "a version's number",
            Self::Digest => "a version's digest",
            Self::Urls => "a version's urls",
            _ => "a version's field",
        }
    }
}

impl Draft {
    fn take(&mut self, field: Field, piece: Piece<'_>) -> Result<Option<Frame>, IndexError> {
        match (field, piece) {
            (Field::Merge, Piece::Unknown) => self.merges_unknown = true,
            (Field::Other | Field::Merge, _) | (_, Piece::Null) => {}
            // Of the others it is as if it were not said.
            (_, Piece::Unknown) if field.is_vital() => is_known(piece, field.what())?,
            (_, Piece::Unknown) => {}
            (Field::Urls, Piece::List) => return Ok(Some(Frame::Urls)),
            (Field::Urls, _) => self.bad = true,
            (_, Piece::Text(text)) => self.text(field, text),
            _ => self.bad = true,
        }
        Ok(None)
    }

    /// What it can't do without, and has not said itself.
    fn lacks(&self) -> Option<Field> {
        let version = &self.entry.version;
        if version.version.is_empty() {
            Some(Field::Version)
        } else if version.urls.is_none() {
            Some(Field::Urls)
        } else {
            None
        }
    }

    fn text(&mut self, field: Field, text: &str) {
        let version = &mut self.entry.version;
        let kept = |most| (!text.is_empty()).then(|| start_chars(text, most).to_owned());
        let flag = || text.eq_ignore_ascii_case("true").then_some(true);
        match field {
            Field::Name => self.name = Some(start_chars(text, TEXT).to_owned()),
            // One character more than fits: such a version is refused, not cut.
            Field::Version => version.version = start_chars(text, TEXT + 1).to_owned(),
            Field::Description => self.entry.description = kept(DESCRIPTION),
            Field::AppVersion => version.app_version = kept(TEXT),
            Field::KubeVersion => version.kube_version = kept(TEXT),
            Field::Created => version.created = time(text),
            Field::Digest => version.digest = kept(DIGEST),
            Field::Deprecated => version.deprecated = flag(),
            Field::Removed => self.removed = flag().is_some(),
            Field::Type => version.library = (text == "library").then_some(true),
            Field::Urls | Field::Merge | Field::Other => {}
        }
    }

    fn url(&mut self, piece: Piece<'_>) {
        match piece {
            Piece::Text(url) => {
                let urls = self.entry.version.urls.get_or_insert_default();
                if urls.len() < URLS && !url.is_empty() && url.len() <= URL {
                    urls.push(url.to_owned());
                }
            }
            Piece::Null => {}
            _ => self.bad = true,
        }
    }
}

/// What charts or versions are behind a reference is not known: nothing may be pruned for want of them.
fn is_known(piece: Piece<'_>, what: &str) -> Result<(), IndexError> {
    match piece {
        Piece::Unknown => Err(IndexError::no_index(format!(
            "it uses a YAML alias for {what}, which is not supported"
        ))),
        _ => Ok(()),
    }
}

fn text(piece: Piece<'_>) -> Option<String> {
    match piece {
        Piece::Text(text) => Some(text.to_owned()),
        _ => None,
    }
}

/// A time of RFC 3339, to the second; none for what is not one.
fn time(text: &str) -> Option<Time> {
    let time: Timestamp = text.parse().ok()?;
    Timestamp::from_second(time.as_second()).ok().map(Time)
}
