//! Binds the dashboard's port, in the hub and on a user's machine.

use std::convert::Infallible;
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr};

use clap::ArgAction;
use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::net::TcpListener;
use windlass_cluster::kubeconfig::Files;
use windlass_dashboard::{Dashboard, DashboardLinks};
use windlass_frontend::Failure;
use windlass_plan::selection::rules::ApiFilter;

use super::listen::{self, ListenAddress};
use crate::flags::values;

/// The dashboard's default port. The hub uses 8080 and 8081.
const PORT: u16 = 8082;

/// The hub's flags for the dashboard.
#[derive(Clone, clap::Args)]
pub(crate) struct HubFlags {
    /// Serve the dashboard. Each user signs in with their own token; the dashboard never uses the hub's permissions.
    #[arg(long, env = "WINDLASS_DASHBOARD", default_value = "false", action = ArgAction::Set, num_args = 0..=1,
        require_equals = true, default_missing_value = "true", value_parser = values::parse_bool)]
    dashboard: bool,
    /// Address of the dashboard. Default: :8082 in a Pod, 127.0.0.1:8082 outside of one.
    #[arg(long, env = "WINDLASS_DASHBOARD_BIND_ADDRESS", value_parser = ListenAddress::parse)]
    dashboard_bind_address: Option<ListenAddress>,
    /// Host names at which users reach the dashboard, separated by commas. localhost and 127.0.0.1 always work.
    #[arg(long, env = "WINDLASS_DASHBOARD_HOSTS", value_name = "NAMES", value_delimiter = ',', value_parser = windlass_dashboard::host_name)]
    dashboard_hosts: Vec<String>,
}

impl HubFlags {
    /// Binds the dashboard's address. The dashboard serves until the result is dropped.
    pub(crate) async fn listen(
        self,
        hub: &Files,
        filter: ApiFilter,
    ) -> Result<BoxFuture<'static, Infallible>, Failure> {
        let address = listen::address_or_default(self.dashboard_bind_address, PORT, Some(PORT));
        let Some(address) = address.filter(|_| self.dashboard) else {
            return Ok(std::future::pending().boxed());
        };
        let dashboard = Dashboard::for_tokens(hub.read()?).await?;
        let listener = TcpListener::bind(address).await.map_err(|error| {
            format!("can't serve the dashboard on {address}: {error}; set --dashboard-bind-address")
        })?;
        tracing::info!(address = %listener.local_addr()?, "serving the dashboard");
        Ok(dashboard.serve(listener, self.dashboard_hosts, filter))
    }
}

/// Serves the dashboard with the client's credentials, until the future is dropped. Also returns the links to it.
pub(crate) async fn serve(
    client: kube::Client,
    filter: ApiFilter,
) -> Result<(DashboardLinks, BoxFuture<'static, Infallible>), Failure> {
    let listener = bind(None).await?;
    let (dashboard, links) = Dashboard::for_user(client, "", listener.local_addr()?).await?;
    Ok((links, dashboard.serve(listener, Vec::new(), filter)))
}

pub(crate) async fn bind(port: Option<u16>) -> Result<TcpListener, Failure> {
    let at = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let address = at(port.unwrap_or(PORT));
    let bound = match TcpListener::bind(address).await {
        Err(error) if port.is_none() && error.kind() == ErrorKind::AddrInUse => {
            TcpListener::bind(at(0)).await
        }
        bound => bound,
    };
    bound.map_err(|error| format!("can't listen on {address}: {error}; use another --port").into())
}
