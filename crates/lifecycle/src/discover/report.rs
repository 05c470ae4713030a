//! The events, log lines and metrics of the long-running process.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::ObjectReference;
use prometheus::{IntCounterVec, IntGaugeVec, Opts, Registry};
use windlass_api::registry::reasons;
use windlass_cluster::events::Severity;
use windlass_cluster::{Events, NewEvent};

use super::outcome::{SourceOutcome, SourceState};
use super::source::{ClusterSource, SourceKind};

pub(crate) struct Metrics {
    sources: IntGaugeVec,
    joins: IntCounterVec,
    pub readable: IntGaugeVec,
}

impl Metrics {
    pub(super) fn new(registry: &Registry) -> Result<Self, prometheus::Error> {
        let gauge =
            |name: &str, help: &str, label| IntGaugeVec::new(Opts::new(name, help), &[label]);
        let metrics = Self {
            sources: gauge(
                "windlass_discover_sources",
                "Number of sources, by state.",
                "state",
            )?,
            joins: IntCounterVec::new(
                Opts::new(
                    "windlass_discover_joins_total",
                    "Attempts to join a cluster, by result.",
                ),
                &["result"],
            )?,
            readable: gauge(
                "windlass_discover_namespace_readable",
                "Whether the sources in a namespace can be watched.",
                "source_namespace",
            )?,
        };
        for state in SourceState::ALL {
            metrics.sources.with_label_values(&[state.as_str()]);
        }
        for state in [SourceState::Joined, SourceState::Failed] {
            metrics.joins.with_label_values(&[state.as_str()]);
        }
        registry.register(Box::new(metrics.sources.clone()))?;
        registry.register(Box::new(metrics.joins.clone()))?;
        registry.register(Box::new(metrics.readable.clone()))?;
        Ok(metrics)
    }
}

pub(crate) struct Reporter {
    pub kind: SourceKind,
    pub metrics: Metrics,
    /// Sends events to the source cluster.
    pub events: Events,
}

impl Reporter {
    pub(crate) fn count_join(&self, result: SourceState) {
        let joins = &self.metrics.joins;
        joins.with_label_values(&[result.as_str()]).inc();
    }

    /// Reports an outcome if it differs from the last one. A cluster that is in order needs no event after a restart.
    pub(crate) fn report_if_changed(
        &self,
        source: Option<&ClusterSource>,
        last: Option<&SourceOutcome>,
        now: Option<&SourceOutcome>,
    ) {
        if last == now {
            return;
        }
        for (outcome, change) in [(last, -1), (now, 1)] {
            if let Some(outcome) = outcome {
                let sources = &self.metrics.sources;
                sources
                    .with_label_values(&[outcome.state.as_str()])
                    .add(change);
            }
        }
        let was_in_order = last.is_none_or(|last| last.state == SourceState::Joined);
        if let Some(now) = now.filter(|now| now.reason != reasons::SOURCE_FOUND || !was_in_order) {
            self.send(source, now);
        }
    }

    pub(super) fn send(&self, source: Option<&ClusterSource>, outcome: &SourceOutcome) {
        let SourceOutcome {
            reason, message, ..
        } = outcome;
        let severity = if outcome.state.is_problem() {
            tracing::warn!(reason, "{message}");
            Severity::Warning
        } else {
            tracing::info!(reason, "{message}");
            Severity::Normal
        };
        let Some(source) = source else { return };
        self.events.send(NewEvent {
            regarding: ObjectReference {
                api_version: source.api_version.clone(),
                kind: Some(self.kind.noun().to_owned()),
                namespace: Some(source.key.namespace.clone()),
                name: Some(source.key.name.clone()),
                uid: source.uid.clone(),
                ..ObjectReference::default()
            },
            related: None,
            severity,
            reason: (*reason).to_owned(),
            action: "Discover",
            note: message.clone(),
            // Another cause is another event, and not a repetition.
            about: message.clone(),
            annotations: BTreeMap::new(),
        });
    }
}
