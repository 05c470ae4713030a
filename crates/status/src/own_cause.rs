//! Why a custom resource is not ready, in the words of its controller.
//!
//! The condition that decides an object's [health](crate::health) is often not the one with the cause. While Flux
//! fails, for example, it leaves `status.observedGeneration` behind and sets Reconciling=True, and the error is in the
//! condition Ready. So this module chooses the message, and the health stays as it is.
//!
//! | the condition's `observedGeneration` | that of the status | its message is |
//! |---|---|---|
//! | the latest | any | the cause |
//! | none | the latest, or none | the cause |
//! | none | earlier | what the object has last reported |
//! | earlier | the latest | what the object has last reported |
//! | earlier | earlier, or none | left out |
//!
//! If the status names no generation, that of the condition Ready stands for it.

use serde_json::Value;

use crate::health::{Health, is_custom, outdated_condition};
use crate::kstatus::{Reason, Status, group_kind, text_at};

/// Why an object is not Current. For a custom resource, this is its own message wherever it has one.
#[must_use]
pub fn explain(object: &Value, health: &Health) -> String {
    let is_open = match health.verdict.status {
        // Our own kinds also fail by the condition Degraded, which then has the cause.
        Status::Failed => reports(object).any(|it| it.rank == ProblemRank::Stalled),
        status => status == Status::InProgress,
    };
    if !is_open || !is_custom(group_kind(object).0) {
        return health.why();
    }
    let is_behind = health.verdict.reason == Some(Reason::LatestGenerationNotObserved);
    let generation = object["metadata"]["generation"].as_i64().unwrap_or(1);
    let lag = || match observed_generation(&object["status"]) {
        Some(..1) => format!("its controller has not finished generation {generation} yet"),
        _ => health.why(),
    };
    let Some(report) = reports(object).min_by_key(OwnReport::order) else {
        return if is_behind { lag() } else { health.why() };
    };
    let wait = || match report.generation {
        _ if is_behind => lag(),
        Some(of) => outdated_condition(report.kind, of, generation),
        None => outdated_condition("Ready", ready_generation(object).unwrap_or(0), generation),
    };
    match (report.age, report.text()) {
        (ReportAge::Latest, Some(text)) => text,
        (ReportAge::Latest, None) if !is_behind => health.why(),
        (ReportAge::Unsure, Some(text)) => format!("{}; it last reported {text}", wait()),
        _ => wait(),
    }
}

/// The problem that a custom resource reports for its latest generation, also if it has no standard condition.
#[must_use]
pub fn reported_problem(object: &Value) -> Option<String> {
    let latest = reports(object).filter(|it| it.age == ReportAge::Latest);
    latest.min_by_key(OwnReport::order)?.text()
}

/// Whether the condition Stalled is about an earlier generation, and nothing shows that the controller has seen the
/// latest one. kstatus reports such an object as Failed.
#[must_use]
pub fn has_stalled_earlier(object: &Value) -> bool {
    reports(object).any(|it| it.rank == ProblemRank::Stalled && it.age == ReportAge::Earlier)
}

/// How well a condition explains a problem; the best comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ProblemRank {
    Stalled,
    NotReady,
    /// A condition of the controller's own that names a failure.
    Failing,
    Unavailable,
    Reconciling,
    Undecided,
}

impl ProblemRank {
    fn of(kind: &str, status: &str) -> Option<Self> {
        let names_failure = ["Degraded", "Failed", "Failure", "Error", "NotReady"]
            .iter()
            .any(|word| kind.ends_with(word))
            || kind.starts_with("Invalid");
        Some(match (kind, status) {
            ("Stalled", "True") => Self::Stalled,
            ("Ready", "False") => Self::NotReady,
            (_, "True") if names_failure => Self::Failing,
            ("Synced" | "Reconciled" | "Accepted" | "Succeeded" | "Healthy", "False") => {
                Self::Failing
            }
            ("Available", "False") => Self::Unavailable,
            ("Reconciling", "True") => Self::Reconciling,
            ("Ready" | "Available", "Unknown") => Self::Undecided,
            _ => return None,
        })
    }
}

/// Which generation a condition describes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ReportAge {
    Latest,
    /// The controller may have written it for the latest generation, or may have left it because it still holds.
    Unsure,
    Earlier,
}

/// A condition that says that something is wrong or unfinished.
struct OwnReport<'a> {
    kind: &'a str,
    reason: &'a str,
    message: &'a str,
    generation: Option<i64>,
    rank: ProblemRank,
    age: ReportAge,
}

impl OwnReport<'_> {
    /// A message says more than a reason alone. Crossplane, for example, has the error only in the condition Synced.
    fn order(&self) -> impl Ord + use<> {
        let is_progress = self.rank >= ProblemRank::Reconciling;
        let is_silent = self.reason.is_empty() && self.message.is_empty();
        let lacks_message = self.message.is_empty();
        (self.age, is_silent, is_progress, lacks_message, self.rank)
    }

    fn text(&self) -> Option<String> {
        match (self.reason, self.message) {
            ("", "") => None,
            ("", text) | (text, "") => Some(text.to_owned()),
            (reason, message) => Some(format!("{reason}: {message}")),
        }
    }
}

fn reports(object: &Value) -> impl Iterator<Item = OwnReport<'_>> {
    let conditions = object["status"]["conditions"].as_array();
    let latest = object["metadata"]["generation"].as_i64().unwrap_or(1);
    // The first generation has no earlier one.
    let is_latest = move |generation: i64| generation >= latest || latest <= 1;
    let all = conditions.into_iter().flatten();
    let of_status = observed_generation(&object["status"])
        .or_else(|| ready_generation(object))
        .map(is_latest);
    all.filter_map(move |condition| {
        let text = |pointer| text_at(condition, pointer).unwrap_or_default();
        let generation = own_generation(condition);
        Some(OwnReport {
            kind: text("/type"),
            reason: text("/reason"),
            message: text("/message"),
            generation,
            rank: ProblemRank::of(text("/type"), text("/status"))?,
            age: match (generation.map(is_latest), of_status) {
                (Some(true), _) | (None, Some(true) | None) => ReportAge::Latest,
                (None, Some(false)) | (Some(false), Some(true)) => ReportAge::Unsure,
                (Some(false), Some(false) | None) => ReportAge::Earlier,
            },
        })
    })
}

fn ready_generation(object: &Value) -> Option<i64> {
    let conditions = object["status"]["conditions"].as_array()?;
    own_generation(conditions.iter().find(|it| it["type"] == "Ready")?)
}

/// Some controllers write 0 in place of no generation.
fn own_generation(condition: &Value) -> Option<i64> {
    observed_generation(condition).filter(|it| *it > 0)
}

/// The `observedGeneration` of a status or a condition. Argo's Rollouts have it as a string.
#[must_use]
pub fn observed_generation(part: &Value) -> Option<i64> {
    let observed = &part["observedGeneration"];
    observed
        .as_i64()
        .or_else(|| observed.as_str()?.parse().ok())
}
