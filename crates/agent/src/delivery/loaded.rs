//! A desired state in the form that the apply engine needs.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use serde_json::json;
use windlass_api::class::HealthRule;
use windlass_health_rules::Rules;
use windlass_objects::manifest::Manifest;
use windlass_objects::secret_values::first_with_references;
use windlass_plan::works::agent::order::{AgentOrder, OrderId, Placed, Task, Version};
use windlass_status::defaults::EffectiveApply;
use windlass_status::digest::Digest;

use super::work::{HubWork, StoredDesiredState};

/// A desired state with its manifests and health rules.
pub(super) struct LoadedDesiredState {
    pub id: OrderId,
    pub desired_state: AgentOrder,
    pub manifests: Arc<[Arc<Manifest>]>,
    /// For each manifest, the index of its Work in the desired state.
    pub works: Vec<Option<usize>>,
    /// By the index of a Work: one of its objects whose values are missing. Nothing may be applied then.
    pub lacking: BTreeMap<usize, String>,
    /// The compiled health rules, or why they don't compile.
    pub rules: Result<Option<Arc<Rules>>, String>,
}

impl LoadedDesiredState {
    /// Prepares a desired state; none if it does not fit its manifests.
    pub(super) fn of(
        stored: &StoredDesiredState,
        compiled: &CompiledRulesCache,
    ) -> Option<Arc<Self>> {
        let (id, mut desired_state) = (
            OrderId::of(&stored.order)?,
            AgentOrder::parse(&stored.order).ok()?,
        );
        let (placed, rules) = match &desired_state.task {
            Task::Deliver(version) => {
                let works = stored.works.iter().map(|it| serde_json::from_str(it).ok());
                let works = works.collect::<Option<_>>();
                let Some(placed) = works.and_then(|works| version.assemble(works)) else {
                    let placement = &desired_state.parent.placement;
                    tracing::error!(%placement, "the Works lack objects that their order lists; the agent ignores them");
                    return None;
                };
                (placed, compiled.get_or_compile(&version.health_rules))
            }
            _ => (Vec::new(), Ok(None)),
        };
        let mut lacking = Vec::new();
        for object in desired_state
            .late_hooks
            .iter_mut()
            .flat_map(|it| it.objects_mut())
        {
            stored.values.reveal(object);
            lacking.extend(first_with_references([&*object]).map(|it| (0, it)));
        }
        let reveal = |placed: &Placed| {
            let manifest = stored.values.revealed(&placed.manifest);
            lacking.extend(placed.work.zip(first_with_references([&manifest.object])));
            manifest
        };
        let manifests = placed.iter().map(reveal).collect();
        Some(Arc::new(Self {
            id,
            desired_state,
            works: placed.iter().map(|it| it.work).collect(),
            manifests,
            lacking: lacking.into_iter().collect(),
            rules,
        }))
    }

    /// The version to deliver; none for a removal.
    pub(super) fn version(&self) -> Option<&Version> {
        match &self.desired_state.task {
            Task::Deliver(version) => Some(version),
            _ => None,
        }
    }

    /// Whether the desired state writes objects. Only then is there drift to repair.
    pub(crate) fn writes_objects(&self) -> bool {
        self.version().is_some_and(|version| {
            !EffectiveApply::of(Some(&version.terms.strategy)).reports_diff()
        })
    }

    /// Whether a Work has this desired state.
    pub(crate) fn matches_work(&self, head: &HubWork) -> bool {
        let text = head.desired_state_json().unwrap_or_default();
        Digest::of_bytes(text.as_bytes()) == self.id.text
    }
}

/// The health rules in use. Placements of one class share them.
#[derive(Default)]
pub(super) struct CompiledRulesCache(Mutex<BTreeMap<Digest, Weak<Rules>>>);

impl CompiledRulesCache {
    fn get_or_compile(&self, source: &[HealthRule]) -> Result<Option<Arc<Rules>>, String> {
        if source.is_empty() {
            return Ok(None);
        }
        let (key, mut all) = (Digest::of_json(&json!(source)), self.0.lock());
        if let Some(rules) = all.get(&key).and_then(Weak::upgrade) {
            return Ok(Some(rules));
        }
        let rules = Arc::new(Rules::compile(source)?);
        all.retain(|_, rules| rules.strong_count() > 0);
        all.insert(key, Arc::downgrade(&rules));
        Ok(Some(rules))
    }
}
