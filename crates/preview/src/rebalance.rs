//! Finds the moves of a rebalance, and what has become of them. It only reads.

use kube::Client;
use serde::Serialize;
use windlass_api::ObjectKey;
use windlass_api::moves::Route;
use windlass_api::registry::keys::REBALANCE;
use windlass_api::scoped::{Binding, Placement};
use windlass_cluster::ApiError;
use windlass_frontend::{Failure, api_failure, objects};
use windlass_plan::record::{FAILED_OVER, MOVES_TO};
use windlass_plan::selection::rules::ApiFilter;

use crate::forecast::{self, Proposal};

/// A move of a rebalance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Move {
    /// The two clusters.
    #[serde(flatten)]
    pub route: Route,
    /// How far the move is.
    pub state: State,
}

/// How far a move is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum State {
    /// The new cluster has no copy, or one that has failed or is being removed.
    NotStarted,
    /// Both clusters have a copy.
    Added,
    /// Only the new cluster has a copy.
    Moved,
}

impl Move {
    /// The state of a move, according to the placement's bindings.
    #[must_use]
    pub fn of(route: &Route, bindings: &[Binding]) -> Self {
        let on = |cluster: &str| {
            let mut staying = bindings
                .iter()
                .filter(|it| it.metadata.deletion_timestamp.is_none());
            staying.find(|binding| binding.spec.target_cluster == cluster)
        };
        let serves =
            on(&route.to).is_some_and(|it| !FAILED_OVER.is_set(it) && !MOVES_TO.is_set(it));
        let state = match (on(&route.from).is_some(), serves) {
            (_, false) => State::NotStarted,
            (true, true) => State::Added,
            (false, true) => State::Moved,
        };
        let route = route.clone();
        Self { route, state }
    }
}

/// The moves to the clusters that a placement's policy would choose now, and warnings about what the user can't read.
///
/// # Errors
/// The hub can't be read, or the placement can't be rebalanced.
pub async fn routes(
    client: &Client,
    placement: &Placement,
    filter: ApiFilter,
    allow_volumes: bool,
) -> Result<(Vec<Route>, Vec<String>), Failure> {
    let proposal = Proposal {
        placement: placement.clone(),
        exists: true,
        filter,
    };
    let failed = |error: ApiError| {
        match error {
        ApiError::Rejected(why) => format!(
            "{why}; to choose clusters, this command must read the fleet. Without these rights, name the moves in \
             the placement's annotation {REBALANCE} (docs/reference/failover.md#rebalance)"
        )
        .into(),
        error => api_failure("reading the hub", &error),
    }
    };
    let read = forecast::gates::read_with_state(client, proposal, Default::default()).await;
    let (mut live, gates) = read.map_err(failed)?;
    let routes = forecast::moves::rebalance(client, &mut live, &gates, allow_volumes).await;
    let (routes, mut warnings) = (routes.map_err(failed)??, gates.warnings().to_vec());
    if !routes.is_empty() {
        let kept =
            forecast::dependents::rebalance_warnings(client, &live.picture.key(), &routes).await;
        warnings.extend(kept.map_err(failed)?);
    }
    Ok((routes, warnings))
}

/// Reads how far each move is.
///
/// # Errors
/// The bindings can't be read.
pub async fn progress(
    client: &Client,
    placement: &ObjectKey,
    routes: &[Route],
) -> Result<Vec<Move>, Failure> {
    let bindings = objects::bindings(client, placement).await?;
    Ok(routes
        .iter()
        .map(|route| Move::of(route, &bindings))
        .collect())
}
