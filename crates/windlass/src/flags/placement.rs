//! The argument of commands that read the placement of an app, or decide about it.

use windlass_api::scoped::Placement;
use windlass_cluster::{ApiError, Writer};
use windlass_frontend::runs::refused;
use windlass_frontend::{Failure, objects};
use windlass_hub::caches::scoped::api_in;

use super::app::{self, AppName};
use super::cluster;
use super::namespace::HubNamespaceFlags;

/// What a command says if the hub has not confirmed a decision.
pub(crate) const UNCONFIRMED: &str =
    "The hub has not confirmed this yet. It takes effect when the hub runs";

/// Which app a command is about.
#[derive(clap::Args)]
pub(crate) struct PlacementRefArgs {
    #[arg(value_name = "APP", help = app::HELP)]
    placement: String,
    #[command(flatten)]
    pub at: HubNamespaceFlags,
}

impl PlacementRefArgs {
    /// The argument. After [`Self::read`], it is what suggested commands call the app.
    pub(crate) fn word(&self) -> &str {
        &self.placement
    }

    /// Connects to the hub, and reads the app's placement.
    pub(crate) async fn read(
        &mut self,
        field_manager: &'static str,
    ) -> Result<(Writer, Placement), Failure> {
        self.read_suggesting("status", field_manager).await
    }

    /// As [`Self::read`]. If the argument is the name of a cluster, the error suggests `command` for it.
    pub(crate) async fn read_suggesting(
        &mut self,
        command: &str,
        field_manager: &'static str,
    ) -> Result<(Writer, Placement), Failure> {
        let name = AppName::parse(&self.placement, &self.at.namespace, &self.at.connection)?;
        let hub = self.at.connection.writer(field_manager).await?;
        let app = name.resolve(hub.client()).await?;
        let key = &app.placement;
        let api = api_in::<Placement>(hub.client().clone(), &key.namespace);
        let found = match objects::get(&api, &key.name).await {
            // A tenant who names a cluster doesn't mean the namespace `cluster`.
            Err(ApiError::Rejected(_)) if cluster::split_kind(&self.placement).is_some() => None,
            found => found.map_err(|it| refused("reading the placement", &it, &key.namespace))?,
        };
        let Some(placement) = found else {
            let why = app::missing(hub.client(), key, &self.placement, command).await;
            return Err(why.into());
        };
        (self.placement, self.at.namespace) = (app.name, app.placement.namespace);
        Ok((hub, placement))
    }
}
