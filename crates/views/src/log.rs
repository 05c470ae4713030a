//! The log of a placement: who did what, when and why.

use jiff::Timestamp;
use serde::Serialize;
use windlass_api::log::{LogAction, LogEntry};
use windlass_api::scoped::PlacementLog;
use windlass_api::text;

use crate::table::{cells, line, table};
use crate::tone::Tone;

/// The number of entries in a table that is not wide.
const SHOWN: usize = 20;

#[derive(Serialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Log {
    /// Oldest first.
    pub entries: Vec<LogRow>,
    /// The number of older entries that the hub has dropped.
    pub dropped: u64,
    /// Why the log can't be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unavailable: Option<String>,
}

#[derive(Serialize, Clone, Debug, PartialEq)]
#[serde(transparent)]
pub struct LogRow(pub LogEntry);

impl LogRow {
    #[must_use]
    pub const fn time(&self) -> Timestamp {
        self.0.time.0
    }

    /// `2026-01-01T00:05:00Z`, or `before 2026-01-01T00:05:00Z` if the hub has only found it then.
    #[must_use]
    pub fn when(&self) -> String {
        let before = if self.0.late { "before " } else { "" };
        format!("{before}{}", self.time())
    }

    /// `alice`, `alice (unverified)`, `unknown (unverified)` or `(hub)`.
    #[must_use]
    pub fn who(&self) -> String {
        let user = line(self.0.user.as_deref().unwrap_or("unknown"));
        match (self.0.automatic, self.0.verified) {
            (true, _) => "(hub)".to_owned(),
            (false, true) => user,
            (false, false) => format!("{user} (unverified)"),
        }
    }

    /// What happened and why, with the version's name: `Placed index 3 (3f2a9c1): Fix the cart`.
    #[must_use]
    pub fn sentence(&self) -> String {
        line(&self.0.sentence())
    }

    #[must_use]
    pub fn tone(&self) -> Tone {
        use LogAction as A;
        match self.0.action() {
            Some(A::RolledBack | A::Aborted | A::RunFailed | A::CheckFailed) => Tone::Bad,
            Some(A::Reached | A::Approved | A::RunSucceeded) => Tone::Good,
            Some(A::Paused | A::RunStopped | A::RunSuperseded | A::Skipped | A::Deleted) => {
                Tone::Waiting
            }
            Some(_) => Tone::Busy,
            None => Tone::Unknown,
        }
    }
}

impl Log {
    #[must_use]
    pub fn of(log: &PlacementLog) -> Self {
        Self {
            entries: log.spec.entries.iter().cloned().map(LogRow).collect(),
            dropped: log.spec.dropped.as_ref().map_or(0, |it| it.count),
            unavailable: None,
        }
    }

    #[must_use]
    pub fn unavailable(why: &str) -> Self {
        Self {
            unavailable: Some(line(why)),
            ..Self::default()
        }
    }

    /// A sentence about what the entries lack.
    #[must_use]
    pub fn note(&self) -> Option<String> {
        let entries = text::agree(self.dropped, "entry", "entries");
        match (&self.unavailable, self.dropped) {
            (Some(why), _) => Some(format!("The log can't be shown: {why}")),
            (None, 0) if self.entries.is_empty() => Some("The log has no entries.".to_owned()),
            (None, 0) => None,
            (None, dropped) => Some(format!("The hub has dropped {dropped} older {entries}.")),
        }
    }

    #[must_use]
    pub fn text(&self, wide: bool) -> String {
        let hidden = match wide {
            true => 0,
            false => self.entries.len().saturating_sub(SHOWN),
        };
        let mut rows = vec![cells(["TIME", "WHO", "WHAT"])];
        let shown = self.entries.iter().skip(hidden);
        rows.extend(shown.map(|it| vec![it.when(), it.who(), it.sentence()]));
        let mut all = match self.entries.is_empty() {
            true => String::new(),
            false => table(&rows),
        };
        let entries = text::agree(hidden, "entry", "entries");
        let more = (hidden > 0).then(|| format!("To see {hidden} earlier {entries}, add -o wide."));
        for note in more.into_iter().chain(self.note()) {
            all.push_str(&note);
            all.push('\n');
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn row(more: &Value) -> LogRow {
        let mut entry = json!({"id": "a", "time": "2026-01-01T00:05:00Z", "action": "Later", "message": "Did it"});
        for (key, value) in more.as_object().unwrap() {
            entry[key] = value.clone();
        }
        LogRow(serde_json::from_value(entry).unwrap())
    }

    #[test]
    fn log_says_which_names_are_verified() {
        for (fields, expected) in [
            (json!({"user": "ann", "verified": true}), "ann"),
            (json!({"user": "ann"}), "ann (unverified)"),
            (json!({"user": "a\u{1b}n"}), "a n (unverified)"),
            (json!({}), "unknown (unverified)"),
            (json!({"automatic": true}), "(hub)"),
        ] {
            assert_eq!(row(&fields).who(), expected);
        }
    }

    #[test]
    fn log_says_what_it_leaves_out() {
        let fields = json!({"late": true, "reason": "why", "version": {"revision": "v2"}});
        let log = Log {
            entries: vec![row(&fields); 21],
            dropped: 2,
            unavailable: None,
        };
        let last = "before 2026-01-01T00:05:00Z   unknown (unverified)   Did it (v2): why\n";
        let dropped = "The hub has dropped 2 older entries.\n";
        let hint = "To see 1 earlier entry, add -o wide.\n";
        assert!(log.text(false).ends_with(&[last, hint, dropped].concat()));
        assert!(log.text(true).ends_with(&[last, dropped].concat()));
        assert_eq!(log.text(true).matches(last).count(), 21);
        let refused = Log::unavailable("forbidden").text(false);
        assert_eq!(refused, "The log can't be shown: forbidden\n");
    }
}
