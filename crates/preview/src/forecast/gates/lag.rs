//! Which clusters lack the latest version of a dependency. The hub learns that from the dependency's plan, and stores
//! it nowhere. So a preview plans the dependency, too.
//!
//! One level is enough in a chain: a cluster lacks a version whatever it waits for.

use std::sync::Arc;

use kube::Client;
use windlass_aggregator::readiness::Readiness;
use windlass_api::ObjectKey;
use windlass_api::registry::reasons::SNAPSHOT_REJECTED;
use windlass_api::scoped::Placement;
use windlass_cluster::ApiError;
use windlass_gates::dependencies::resolve;
use windlass_plan::planner::observed_state::RolloutLag;
use windlass_plan::planner::{self, DesiredPlacement};
use windlass_plan::selection::error::SelectError;
use windlass_plan::selection::rules::ApiFilter;

use super::{GateInputKey, GateState, Proposed};
use crate::forecast::{HubState, Proposal, tenant};

impl GateState {
    /// Plans each direct dependency. One that the user may not read causes a warning, and lags nowhere.
    pub(super) async fn read_lags(
        &mut self,
        client: &Client,
        live: &HubState,
        proposed: &Proposed,
    ) -> Result<(), ApiError> {
        // A first version waits for no upgrade.
        if live.picture.bindings.is_empty() {
            return Ok(());
        }
        let dependencies = resolve(&live.picture.placement, self).unwrap_or_default();
        for dependency in dependencies {
            let key = ObjectKey::of(&*dependency);
            if self.bindings.get(&key).is_none_or(Vec::is_empty) {
                continue;
            }
            let proposal = Proposal {
                placement: Placement::clone(&dependency),
                exists: true,
                filter: filter_for(&key, &live.filter, proposed),
            };
            match Box::pin(lag_of(client, proposal, proposed)).await {
                Ok(lag) => drop(self.lags.insert(key, Arc::new(lag))),
                Err(ApiError::Rejected(why)) => self.warnings.push(format!(
                    "can't find out which clusters lack the latest version of dependency {key}, so this preview \
                     assumes that none does. The reason: {why}"
                )),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

/// The files of an app lack the objects of its dependency, which doesn't mean that those are pruned.
fn filter_for(dependency: &ObjectKey, filter: &ApiFilter, proposed: &Proposed) -> ApiFilter {
    let mut objects = filter.proposed().clone();
    objects.prunes &= proposed
        .placements
        .iter()
        .any(|it| ObjectKey::of(it) == *dependency);
    filter.clone().with_proposed(objects)
}

/// Fails with [`ApiError::Rejected`] if the user can't read something that the result depends on.
async fn lag_of(
    client: &Client,
    proposal: Proposal,
    proposed: &Proposed,
) -> Result<RolloutLag, ApiError> {
    let visible = tenant::read(client, proposal).await?;
    let mut live = visible.state;
    if let Some(why) = visible.refusal.filter(|_| tenant::may_be_overridden(&live)) {
        return Err(ApiError::Rejected(why));
    }
    // Only a mistake in the selectors is certain to stop the hub, too.
    if let Err(error) = &live.selection
        && !matches!(error, SelectError::User(_))
    {
        return Err(ApiError::Rejected(error.to_string()));
    }
    let mut state = GateState {
        is_dependency: true,

        ..GateState::default()
    };
    let refused = state.fetch_all(client, &live, proposed).await?;
    if let Some((_, why)) = refused
        .iter()
        .find(|(item, _)| !concerns_other_placements(item))
    {
        return Err(ApiError::Rejected(why.clone()));
    }
    state.drop_unreadable_gates(&mut live, &refused);
    state.read_workloads(client, &mut live).await?;
    live.picture.refused = snapshot_rejection_reason(&live);
    live.picture.snapshot_waits = live.picture.refused.is_some();
    live.picture.status_waits = true;
    live.picture.read_gates(&state);
    Ok(planner::plan(&live.picture).lag.unwrap_or_default())
}

const fn concerns_other_placements(item: &GateInputKey) -> bool {
    matches!(
        item,
        GateInputKey::Placement(_)
            | GateInputKey::Addon(_)
            | GateInputKey::Bindings(_)
            | GateInputKey::Dependents(_)
    )
}

/// Why the hub can't store the latest version. A preview sends no snapshot, so only the status tells.
fn snapshot_rejection_reason(live: &HubState) -> Option<String> {
    let reported = Readiness::reported(&live.picture.placement)?;
    (reported.reason == SNAPSHOT_REJECTED && DesiredPlacement::of(&live.picture).is_new)
        .then_some(reported.message)
}
