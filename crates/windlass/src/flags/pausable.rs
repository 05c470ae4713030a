//! The argument of `pause` and `resume`: an app or a cluster.

use kube::Api;
use windlass_api::ObjectKey;
use windlass_api::member::MemberCluster;
use windlass_api::scoped::Placement;
use windlass_cluster::Writer;
use windlass_frontend::{Failure, api_failure, objects, suggest};

use super::app::is_visible;
use super::cluster;
use super::placement::PlacementRefArgs;

/// The help of that argument.
pub(crate) const HELP: &str = "The app, as NAME, NAMESPACE/NAME or KIND/NAME with crp, rp or addon; or a cluster, as cluster/NAME";

pub(crate) enum Pausable {
    App(Box<Placement>),
    Cluster(Box<MemberCluster>),
}

impl Pausable {
    /// Connects to the hub, and reads what the argument names. Without such a cluster, `cluster/NAME` can also be a
    /// ResourcePlacement in the namespace `cluster`. `command` is the one that the user has typed.
    pub(crate) async fn read(
        args: &mut PlacementRefArgs,
        command: &str,
        field_manager: &'static str,
    ) -> Result<(Writer, Self), Failure> {
        let word = args.word().to_owned();
        if let Some((kind, name)) = cluster::split_kind(&word) {
            let hub = args.at.connection.writer(field_manager).await?;
            let failure = match objects::get(&Api::<MemberCluster>::all(hub.client().clone()), name)
                .await
            {
                Ok(Some(cluster)) => return Ok((hub, Self::Cluster(Box::new(cluster)))),
                Ok(None) => Failure::from(format!(
                    "{name} is not in the fleet; to list the clusters: windlass status clusters{}",
                    suggest::flags()
                )),
                Err(error) => api_failure(&format!("reading cluster {name}"), &error),
            };
            let placement = ObjectKey::namespaced(kind, name);
            if !is_visible(hub.client(), &placement)
                .await
                .unwrap_or_default()
            {
                return Err(failure);
            }
        }
        let (hub, placement) = args.read_suggesting(command, field_manager).await?;
        Ok((hub, Self::App(Box::new(placement))))
    }
}
