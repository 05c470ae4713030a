//! `--watch` for a view of the fleet.

use std::collections::BTreeMap;

use jiff::Timestamp;
use windlass_frontend::{Failure, suggest};
use windlass_views::fleet::{FleetReport, TextStyle};

use crate::terminal::output::Output;
use crate::terminal::screen::ScreenContent;

impl ScreenContent for FleetReport {
    fn whole(&self, output: Output, now: Timestamp) -> String {
        self.text(TextStyle {
            wide: output.is_wide(),
            now,
            flags: suggest::flags(),
        })
    }

    fn line(&self) -> String {
        PrintedLines::default().changes(self).join("; ")
    }

    fn name(&self) -> String {
        self.names().join("\n")
    }

    fn json(&self) -> Result<String, Failure> {
        Ok(serde_json::to_string(self)?)
    }
}

/// What a log of changes has said last.
#[derive(Default)]
pub(crate) struct PrintedLines {
    by_name: BTreeMap<String, String>,
    notes: Vec<String>,
}

impl PrintedLines {
    /// One line for each warning, cluster and app that has changed since the last call.
    pub(super) fn changes(&mut self, report: &FleetReport) -> Vec<String> {
        let warnings = report.warnings.iter().map(|it| format!("warning: {it}"));
        let notes = Vec::from_iter(warnings.chain(report.empty_message()));
        let mut before = std::mem::take(&mut self.by_name);
        let mut changes = Vec::new();
        for (name, news) in report.lines() {
            if before.remove(&name).as_ref() != Some(&news) {
                changes.push(format!("{name}: {news}"));
            }
            self.by_name.insert(name, news);
        }
        changes.extend(before.keys().map(|it| format!("{it}: no longer listed")));
        changes.extend(notes.iter().filter(|it| !self.notes.contains(it)).cloned());
        self.notes = notes;
        changes
    }
}
