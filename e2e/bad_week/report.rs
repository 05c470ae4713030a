//! Collects the figures and the failures, so that one failure hides no later event.

use std::fmt::Write;
use std::path::Path;

use parking_lot::Mutex;
use tokio::time::Instant;
use windlass_tests::time::monotonic;

use super::judge::Recording;

const HEADER: &str = "\
| event | app | most clusters down | seconds with a cluster down | seconds without any answer | violations |
|---|---|--:|--:|--:|---|";

pub(super) struct Report {
    began: Instant,
    rows: Mutex<Vec<String>>,
    notes: Mutex<Vec<String>>,
    failures: Mutex<Vec<String>>,
}

impl Report {
    pub(super) fn new() -> Self {
        Self {
            began: monotonic(),
            rows: Mutex::default(),
            notes: Mutex::default(),
            failures: Mutex::default(),
        }
    }

    pub(super) fn add(&self, event: &str, app: &str, recording: &Recording) {
        let violations = recording.violations();
        let row = format!(
            "| {event} | {app} | {} of {} | {:.0} | {:.0} | {violations:?} |",
            recording.most_down(),
            recording.copies,
            recording.time_with_down(1).as_secs_f64(),
            recording.time_with_down(recording.copies).as_secs_f64(),
        );
        let second = (monotonic() - self.began).as_secs();
        eprintln!("after {second} s: {row}\n{}", changes(recording));
        self.rows.lock().push(row);
        if !violations.is_empty() {
            self.fail(format!("{event}: {app}: {violations:?}"));
        }
    }

    pub(super) fn note(&self, note: String) {
        self.notes.lock().push(note);
    }

    pub(super) fn fail(&self, failure: String) {
        eprintln!("FAILED: {failure}");
        self.failures.lock().push(failure);
    }

    /// Prints the figures, and fails if anything has. It also saves them, because `hack/test` shows only failures.
    pub(super) fn finish(&self) {
        self.rows.lock().sort();
        let [rows, notes, failures] =
            [&self.rows, &self.notes, &self.failures].map(|it| it.lock().join("\n"));
        let figures = format!("{HEADER}\n{rows}\n\n{notes}\n");
        println!("\n{figures}");
        std::fs::write(
            Path::new(env!("CARGO_TARGET_TMPDIR")).join("bad-week.md"),
            figures,
        )
        .unwrap();
        assert!(failures.is_empty(), "{failures}");
    }
}

/// The samples that differ from the one before.
fn changes(recording: &Recording) -> String {
    let mut text = String::new();
    for equal in recording
        .samples
        .chunk_by(|a, b| a.answers == b.answers && a.promise == b.promise)
    {
        let sample = &equal[0];
        write!(text, "{:8.1} s", sample.at.as_secs_f64()).unwrap();
        for (cluster, answer) in &sample.answers {
            let file = answer.file.as_deref().unwrap_or_default();
            write!(text, "  {cluster}: {} {file:.8}", answer.version).unwrap();
        }
        if let Some(promise) = &sample.promise {
            write!(
                text,
                "  Ready with {} on {:?}",
                promise.version, promise.clusters
            )
            .unwrap();
        }
        text.push('\n');
    }
    text
}
