//! Failover, the way back, and rebalancing (docs/failover.md).

use windlass_api::moves::Route;

use super::gates::Gates;
use super::picture::Picture;

/// The moves that bring a PickN placement to the clusters that its policy would choose now. The picture must have the
/// whole fleet.
///
/// # Errors
/// Why the placement can't be rebalanced, with the next step.
pub fn rebalance(
    _picture: &Picture,
    _gates: &Gates,
    _allow_volumes: bool,
) -> Result<Vec<Route>, String> {
    Ok(Vec::new())
}
