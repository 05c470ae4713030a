//! The argument of commands that act on a placement or an Addon.

use windlass_api::ObjectKey;
use windlass_api::scoped::Placement;
use windlass_client::decisions::placement_of_addon;
use windlass_client::rollback::read_placement;
use windlass_client::{Failure, objects};
use windlass_cluster::Writer;
use windlass_views::reference::PLACEMENTS;

use super::namespace::HubNamespaceFlags;

/// What a command says if the hub has not confirmed a decision.
pub const UNCONFIRMED: &str =
    "The hub has not confirmed this yet. It takes effect when the hub runs";

/// Which placement a command is about.
#[derive(clap::Args)]
pub struct PlacementRefArgs {
    /// The placement: NAME, crp/NAME, rp/NAME, NAMESPACE/NAME or addon/NAME.
    placement: String,
    #[command(flatten)]
    pub at: HubNamespaceFlags,
}

impl PlacementRefArgs {
    /// Connects to the hub, and reads the placement.
    pub async fn read(
        &mut self,
        field_manager: &'static str,
    ) -> Result<(Writer, Placement), Failure> {
        // A mistake in the name needs no connection.
        if parse_addon_name(&self.placement).is_none() {
            self.at
                .resolve_and_set_namespace(&self.placement, &PLACEMENTS)?;
        }
        let hub = self.at.connection.writer(field_manager).await?;
        let placement = read(&hub, &mut self.at, &self.placement).await?;
        Ok((hub, placement))
    }
}

/// The name in `addon/NAME`.
pub fn parse_addon_name(word: &str) -> Option<&str> {
    let (kind, name) = word.split_once('/')?;
    let kind = kind
        .strip_suffix(windlass_api::addon::GROUP)
        .map_or(kind, |it| it.trim_end_matches('.'));
    ["addon", "addons"]
        .iter()
        .any(|it| kind.eq_ignore_ascii_case(it))
        .then_some(name)
}

/// Reads the placement that a word names. A bare name means an Addon if no ClusterResourcePlacement has it.
pub async fn read(
    hub: &Writer,
    at: &mut HubNamespaceFlags,
    word: &str,
) -> Result<Placement, Failure> {
    if let Some(name) = parse_addon_name(word) {
        at.namespace.clear();
        let key = placement_of_addon(hub, name).await?;
        return read_placement(
            hub,
            &key.ok_or_else(|| format!("there is no Addon {name}"))?,
        )
        .await;
    }
    let key = at.resolve_and_set_namespace(word, &PLACEMENTS)?;
    if let Some(placement) = objects::existing(hub.client(), &key).await? {
        return Ok(placement);
    }
    let addon = match key == ObjectKey::cluster(word) {
        true => placement_of_addon(hub, word).await.ok().flatten(),
        false => None,
    };
    read_placement(hub, &addon.unwrap_or(key)).await
}
