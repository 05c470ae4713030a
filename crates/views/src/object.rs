//! The status of an object of any kind: its health, what it waits for, and when that times out.
//!
//! An object with a processing clock has `processingSince`, `processingDigest` and `processingDeadline` in its status.
//! Without a deadline, it never times out.

use jiff::Timestamp;
use serde::Serialize;
use serde_json::Value;
use windlass_api::conditions::RunCondition;
use windlass_api::{ObjectKey, Time};
use windlass_status::health::{self, Health};
use windlass_status::kstatus::Status;
use windlass_status::own_cause;

use crate::naming;
use crate::placement::view::Clock;
use crate::table::{age, line};
use crate::timeouts::{self, Ends, Running};

/// The status of one object.
#[derive(Debug)]
pub struct Summary {
    kind: String,
    key: ObjectKey,
    health: Health,
    /// Why the object is not Current.
    why: String,
    /// The value of `status.state`.
    state: Option<String>,
    ready: Option<ReadyCondition>,
    clock: Option<Running>,
    /// The chart versions that the clusters of an Addon run.
    pub(crate) running_version: Option<String>,
}

/// The Ready condition. Some controllers omit fields of it.
#[derive(Debug, Serialize)]
struct ReadyCondition {
    condition: &'static str,
    status: String,
    reason: String,
    message: String,
    since: Option<Time>,
}

impl ReadyCondition {
    fn of(object: &Value) -> Option<Self> {
        let conditions = object.pointer("/status/conditions")?.as_array()?;
        let found = conditions.iter().find(|found| found["type"] == "Ready")?;
        let word = |key: &str| found[key].as_str().unwrap_or_default().to_owned();
        Some(Self {
            condition: "Ready",
            status: word("status"),
            reason: word("reason"),
            message: word("message"),
            since: timestamp_at(found, "/lastTransitionTime").map(Time),
        })
    }

    fn text(&self, now: Timestamp) -> String {
        let mut text = match self.status.as_str() {
            "True" => "Ready".to_owned(),
            status => format!("Ready={}", line(status)),
        };
        if !self.reason.is_empty() {
            text += &format!(" ({})", line(&self.reason));
        }
        if let Some(Time(since)) = self.since {
            text += &format!(" for {}", age(since, now));
        }
        text
    }
}

impl Summary {
    /// Summarizes the object's status.
    pub fn of(object: &Value, now: Timestamp) -> Self {
        let deadline = timestamp_at(object, "/status/processingDeadline");
        Self::with_deadline(object, deadline, now)
    }

    /// Like [`Self::of`], but takes the deadline as an argument, because the object's status has none.
    pub(crate) fn with_deadline(
        object: &Value,
        deadline: Option<Timestamp>,
        now: Timestamp,
    ) -> Self {
        let text = |pointer: &str| {
            let found = object.pointer(pointer).and_then(Value::as_str);
            found.filter(|text| !text.is_empty()).map(str::to_owned)
        };
        let clock = timestamp_at(object, "/status/processingSince").map(|since| Running {
            since,
            digest: text("/status/processingDigest"),
            ends: deadline.map_or(Ends::Never, Ends::At),
        });
        let name = text("/metadata/name").unwrap_or_default();
        let health = health::assess(object, now);
        Self {
            kind: text("/kind").unwrap_or_default(),
            key: ObjectKey::namespaced(text("/metadata/namespace").unwrap_or_default(), name),
            why: own_cause::explain(object, &health),
            health,
            state: text("/status/state"),
            ready: ReadyCondition::of(object),
            clock,
            running_version: None,
        }
    }

    /// The status as text.
    pub fn text(&self, now: Timestamp) -> String {
        let mut text = format!("{} {}: {}", self.kind, self.key, self.health_word());
        if let Some(state) = &self.state {
            text += &format!("; state {}", line(state));
        }
        let ready = self.ready.as_ref();
        text += &match ready {
            None => "; it has no condition Ready".to_owned(),
            Some(ready) => format!("; {}", ready.text(now)),
        };
        let why = self.not_current_reason();
        let message = ready.map(|ready| line(&ready.message));
        let detail = message.filter(|detail| {
            !detail.is_empty() && why.as_ref().is_none_or(|(_, why)| !why.contains(detail))
        });
        let mut lines: Vec<(&str, String)> = Vec::new();
        lines.extend(
            self.running_version
                .as_deref()
                .map(|it| ("version", line(it))),
        );
        lines.extend(detail.map(|detail| ("message", detail)));
        lines.extend(why);
        match &self.clock {
            Some(clock) => lines.extend(clock_lines(clock, now)),
            None if self.health.verdict.status == Status::Current || self.is_rolled_back() => {}
            None => lines.push((
                "times out",
                "never: it has no processing clock, or the clock is stopped".to_owned(),
            )),
        }
        text.push('\n');
        for (what, detail) in lines {
            text += &format!("  {:<11} {detail}\n", format!("{what}:"));
        }
        text
    }

    /// For tools, an Addon that a user has rolled back has failed, because its spec doesn't run. People need to know that
    /// the rollback has worked.
    fn is_rolled_back(&self) -> bool {
        self.kind == "Addon"
            && self
                .ready
                .as_ref()
                .is_some_and(|it| it.reason == RunCondition::RolledBack.as_str())
            && self.health.verdict.status == Status::Failed
    }

    fn health_word(&self) -> &str {
        match self.is_rolled_back() {
            true => RunCondition::RolledBack.as_str(),
            false => self.health.verdict.status.as_str(),
        }
    }

    /// Why the object is not Current, with a label for that line.
    fn not_current_reason(&self) -> Option<(&'static str, String)> {
        let what = match self.health.verdict.status {
            Status::Current => return None,
            Status::Failed if self.is_rolled_back() => "message",
            Status::Failed => "failed",
            Status::InProgress | Status::Terminating | Status::Unknown => "waits for",
        };
        Some((what, line(&self.why)))
    }

    /// The cells of the columns WAITING and TIMES OUT.
    pub(crate) fn clock_cells(&self, now: Timestamp) -> [String; 2] {
        timeouts::clock_cells(self.clock.as_ref(), now)
    }

    /// The table heading that matches [`Self::row`].
    pub fn heading() -> Vec<String> {
        crate::table::cells(["NAME", "HEALTH", "WAITING", "TIMES OUT", "MESSAGE"])
    }

    /// The object's row in a table.
    pub fn row(&self, now: Timestamp) -> Vec<String> {
        let mut cells = vec![self.key.to_string(), self.health_word().to_owned()];
        cells.extend(self.clock_cells(now));
        cells.extend(self.not_current_reason().map(|(_, why)| why));
        cells
    }

    /// The object's name for `--output name`.
    pub fn name(&self, group: &str) -> String {
        naming::name(&self.kind, group, &self.key.name)
    }

    /// The status for JSON and YAML output.
    pub fn view(&self) -> View<'_> {
        View {
            kind: &self.kind,
            namespace: Some(self.key.namespace.as_str()).filter(|namespace| !namespace.is_empty()),
            name: &self.key.name,
            health: self.health.verdict.status.as_str(),
            why: self.not_current_reason().map(|(_, why)| why),
            state: self.state.as_deref(),
            running_version: self.running_version.as_deref(),
            ready: self.ready.as_ref(),
            clock: Clock::of(self.clock.as_ref()),
        }
    }
}

fn clock_lines(clock: &Running, now: Timestamp) -> Vec<(&'static str, String)> {
    let ends = match clock.ends {
        Ends::At(at) => format!("{at}, {}", clock.timeout_text(now)),
        Ends::Never | Ends::Paused => clock.timeout_text(now),
    };
    let since = format!("{}, {} ago", clock.since, clock.elapsed_text(now));
    let mut lines = vec![("since", since), ("times out", ends)];
    lines.extend(clock.digest.as_deref().map(|of| ("digest", line(of))));
    lines
}

fn timestamp_at(object: &Value, pointer: &str) -> Option<Timestamp> {
    object.pointer(pointer)?.as_str()?.parse().ok()
}

/// The status of an object in JSON and YAML output.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct View<'a> {
    kind: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    namespace: Option<&'a str>,
    name: &'a str,
    health: &'a str,
    /// Why the object is not Current; null if it is.
    why: Option<String>,
    /// The object's `status.state`; null if it has none.
    state: Option<&'a str>,
    /// The chart versions that the clusters of an Addon run.
    #[serde(skip_serializing_if = "Option::is_none")]
    running_version: Option<&'a str>,
    #[serde(flatten)]
    ready: Option<&'a ReadyCondition>,
    #[serde(flatten)]
    clock: Clock<'a>,
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn object(status: &Value) -> Value {
        json!({"apiVersion": "demo.example.com/v1", "kind": "Site",
               "metadata": {"name": "a", "namespace": "shop", "generation": 1}, "status": status})
    }

    fn ready(status: &str, reason: &str, message: &str) -> Value {
        json!([{"type": "Ready", "status": status, "reason": reason, "message": message,
                "lastTransitionTime": "2026-01-01T00:02:00Z"}])
    }

    fn now() -> Timestamp {
        "2026-01-01T00:05:00Z".parse().unwrap()
    }

    #[test]
    fn object_status_text_shows_health_ready_condition_and_timeout() {
        let rows = [
            (
                json!({"state": "Processing", "processingSince": "2026-01-01T00:01:00Z",
                       "processingDigest": "ed14", "processingDeadline": "2026-01-01T00:11:00Z",
                       "conditions": ready("Unknown", "Processing", "1 of\n2 pages")}),
                "\
Site shop/a: InProgress; state Processing; Ready=Unknown (Processing) for 3m
  waits for:  Processing: 1 of 2 pages
  since:      2026-01-01T00:01:00Z, 4m ago
  times out:  2026-01-01T00:11:00Z, in 6m
  digest:     ed14
",
            ),
            (
                json!({"state": "Error", "processingSince": "2026-01-01T00:01:00Z",
                       "processingDeadline": "2026-01-01T00:04:00Z",
                       "conditions": ready("False", "Timeout", "1 of 2 pages")}),
                "\
Site shop/a: InProgress; state Error; Ready=False (Timeout) for 3m
  waits for:  Timeout: 1 of 2 pages
  since:      2026-01-01T00:01:00Z, 4m ago
  times out:  2026-01-01T00:04:00Z, 60s ago
",
            ),
            (
                json!({"processingSince": "2026-01-01T00:01:00Z", "conditions": [
                    {"type": "Stalled", "status": "True", "reason": "BadSpec", "message": "size"},
                    ready("False", "Building", "1 of 2 pages")[0]]}),
                "\
Site shop/a: Failed; Ready=False (Building) for 3m
  message:    1 of 2 pages
  failed:     BadSpec: size
  since:      2026-01-01T00:01:00Z, 4m ago
  times out:  never
",
            ),
            (
                json!({"state": "Ready", "processingDigest": "ed14", "conditions": ready("True", "Ready", "")}),
                "Site shop/a: Current; state Ready; Ready (Ready) for 3m\n",
            ),
            (
                json!({"conditions": ready("False", "Building", "")}),
                "\
Site shop/a: InProgress; Ready=False (Building) for 3m
  waits for:  Building
  times out:  never: it has no processing clock, or the clock is stopped
",
            ),
            (
                json!({"conditions": [{"type": "Ready", "status": "False"}]}),
                "Site shop/a: InProgress; Ready=False
  waits for:  it reports that it is not ready
  times out:  \
                 never: it has no processing clock, or the clock is stopped
",
            ),
            (
                json!({}),
                "Site shop/a: Current; it has no condition Ready\n",
            ),
        ];
        for (status, expected) in rows {
            assert_eq!(
                Summary::of(&object(&status), now()).text(now()),
                expected,
                "{status}"
            );
        }
    }

    #[test]
    fn object_status_json_has_health_ready_condition_and_timeout() {
        let status = json!({"state": "Processing", "processingSince": "2026-01-01T00:01:00Z",
            "processingDigest": "ed14", "processingDeadline": "2026-01-01T00:11:00Z",
            "conditions": ready("Unknown", "Processing", "m")});
        let reported = Summary::of(&object(&status), now());
        assert_eq!(
            serde_json::to_value(reported.view()).unwrap(),
            json!({"kind": "Site", "namespace": "shop", "name": "a", "health": "InProgress", "why": "Processing: m",
                   "state": "Processing", "condition": "Ready", "status": "Unknown", "reason": "Processing",
                   "message": "m", "since": "2026-01-01T00:02:00Z", "processingSince": "2026-01-01T00:01:00Z",
                   "processingDigest": "ed14", "processingDeadline": "2026-01-01T00:11:00Z"})
        );
        let silent = Summary::of(&json!({"kind": "Site", "metadata": {"name": "a"}}), now());
        assert_eq!(
            serde_json::to_value(silent.view()).unwrap(),
            json!({"kind": "Site", "name": "a", "health": "Current", "why": null, "state": null,
                   "processingSince": null, "processingDigest": null, "processingDeadline": null})
        );
    }
}
