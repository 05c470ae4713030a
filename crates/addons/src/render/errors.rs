//! Classifies Helm's error messages.

use std::path::Path;

use super::child::ChildExit;
use crate::render_error::{RenderError, RenderFault};

/// The exit code of a Go program after a panic or a fatal runtime error.
const GO_FATAL_EXIT: i32 = 2;
const NO_MEMORY: [&str; 4] = [
    "out of memory",
    "cannot allocate memory",
    "failed to create new OS thread",
    "errno=12",
];
/// Helm can't write its output, or gets no answer from our server.
const NOT_THE_CHART: [&str; 4] = [
    "no space left on device",
    "ubernetes cluster unreachable",
    "could not get server version from Kubernetes",
    "could not get apiVersions from Kubernetes",
];

/// Converts a failed run into an error. `dir` is removed from the message. `memory` is the limit in bytes.
pub(super) fn classify_failed_run(ended: &ChildExit, dir: &Path, memory: u64) -> RenderError {
    match ended.status.code() {
        Some(GO_FATAL_EXIT) if NO_MEMORY.iter().any(|marker| ended.stderr.contains(marker)) => {
            let memory = memory / (1024 * 1024);
            RenderError::new(
                RenderFault::MemoryLimit,
                format!("rendering the chart takes more memory than the limit of {memory} MiB"),
            )
        }
        Some(GO_FATAL_EXIT) | None => {
            let first = ended.stderr.lines().next().unwrap_or_default();
            RenderError::new(
                RenderFault::HelmFailed,
                format!("Helm crashed ({}): {first}", ended.status),
            )
        }
        Some(_) => classify_helm_message(&helm_message(&ended.stderr, dir)),
    }
}

fn classify_helm_message(helm_message: &str) -> RenderError {
    if NOT_THE_CHART.iter().any(|it| helm_message.contains(it)) {
        let what = format!("Helm can't run: {helm_message}");
        return RenderError::new(RenderFault::HelmFailed, what);
    }
    // Helm 3 and Helm 4 print the same text for missing dependencies.
    if helm_message.contains("missing in charts/") {
        return RenderError::new(
            RenderFault::DependenciesMissing,
            format!(
                "the chart was published without charts that it depends on; run `helm dependency build` before `helm \
                 package`, and publish it again. Helm says: {helm_message}"
            ),
        );
    }
    RenderError::new(
        RenderFault::ChartRejected,
        format!("Helm says: {helm_message}"),
    )
}

/// Helm's error message, without our directory and without the preceding warnings, which quote values.
fn helm_message(stderr: &str, dir: &Path) -> String {
    let from = stderr
        .rfind("\nError: ")
        .map(|at| at + 1)
        .or_else(|| stderr.starts_with("Error: ").then_some(0));
    let text = match from {
        Some(at) => stderr.get(at + "Error: ".len()..).unwrap_or_default(),
        None => stderr.lines().last().unwrap_or_default(),
    };
    let folder = dir.display().to_string();
    let text = text
        .replace(&format!("{folder}/"), "")
        .replace(&folder, "the chart");
    let lines = text.lines().map(str::trim);
    // Drop the hint about --debug, because users can't set that flag.
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with("Use --debug flag"));
    lines.collect::<Vec<_>>().join(" ")
}
