//! A takeover overwrites nothing unasked. An object that a cluster had before the app keeps each of its values, up to
//! and including the write that makes it the app's, unless users have set `whenToTakeOver` to `Always`.

use std::sync::Arc;

use serde_json::Value;
use windlass_simulator::text;

use super::history::Cluster;
use super::verdicts::{Rule, Situation, Verdicts};
use super::view::{self, name_of};
use crate::fleet::Fleet;

const RESOURCES: [&str; 2] = ["configmaps", "deployments.apps"];

/// An object that no placement has owned, as it was at first.
struct ForeignObject {
    cluster: Cluster,
    resource: &'static str,
    first: Arc<Value>,
}

pub(super) struct ForeignObjects {
    all: Vec<ForeignObject>,
    /// A placement has had `Always`. Its order may still be under way after it is gone.
    is_allowed: bool,
}

/// Whether `now` has all that `first` has.
fn has_values(now: &Value, first: &Value) -> bool {
    match first {
        Value::Null => true,
        Value::Object(fields) => fields.iter().all(|(key, it)| has_values(&now[key], it)),
        Value::Array(items) => items
            .iter()
            .all(|item| view::items(now).any(|it| has_values(it, item))),
        _ => now == first,
    }
}

impl ForeignObjects {
    pub(super) fn in_namespace(fleet: &Fleet, namespace: &str) -> Self {
        let mut all = Vec::new();
        for (cluster, resource) in fleet
            .members()
            .into_iter()
            .flat_map(|it| RESOURCES.map(|of| (it, of)))
        {
            let objects = fleet.server(cluster).objects(resource).into_iter();
            let own = objects.filter(|it| it["metadata"]["namespace"] == namespace);
            all.extend(own.map(|first| ForeignObject {
                cluster,
                resource,
                first,
            }));
        }
        Self {
            all,
            is_allowed: false,
        }
    }

    pub(super) fn look(
        &mut self,
        fleet: &Fleet,
        placements: &[Arc<Value>],
        verdicts: &mut Verdicts,
    ) {
        for placement in placements {
            self.is_allowed |=
                text(placement, "/spec/strategy/applyStrategy/whenToTakeOver") == "Always";
        }
        self.all.retain(
            |ForeignObject {
                 cluster,
                 resource,
                 first,
             }| {
                let (namespace, name) = (text(first, "/metadata/namespace"), name_of(first));
                let now = view::object(fleet.server(cluster), resource, namespace, name);
                let Some(now) = now.filter(|it| it["metadata"]["uid"] == first["metadata"]["uid"])
                else {
                    return false;
                };
                let is_kept = ["data", "spec"]
                    .iter()
                    .all(|it| has_values(&now[it], &first[it]));
                let is_taken = view::has_applied_work(&now);
                verdicts.require(Rule::ValueOverwritten, is_kept || self.is_allowed, || {
                    format!("{resource}/{name} on {cluster} has lost one of its own values")
                });
                verdicts.count(Situation::OverwriteAllowed, !is_kept);
                verdicts.count(Situation::TakenOverUnchanged, is_kept && is_taken);
                !is_taken
            },
        );
        let is_refused = !self.all.is_empty()
            && placements
                .iter()
                .any(|it| it["status"].to_string().contains("would overwrite"));
        verdicts.count(Situation::OverwriteRefused, is_refused);
    }
}
