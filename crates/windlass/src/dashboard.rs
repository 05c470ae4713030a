//! `windlass dashboard` and `windlass hub --dashboard`: web pages that show the fleet.
//!
//! A request goes through these modules, from the last to the first:
//!
//! | module | purpose |
//! |---|---|
//! | `route` | URLs; pure |
//! | `model` | from objects to view models; pure |
//! | `html` | from view models to HTML; pure |
//! | `delta` | the changed parts of a page; pure |
//! | `viewer` | whose credentials a request uses |
//! | `feed`, `kinds` | watches that open pages share |
//! | `reader` | what one viewer can read of them |
//! | `fetch` | what is read on demand |
//! | `pages` | what each page reads and draws |
//! | `live` | draws a page again when something changes |
//! | `actions` | approve, stop, resume, roll back |
//! | `guard` | checks of the host, the origin and the form token; pure |
//! | `handlers`, `server` | HTTP |

mod actions;
mod delta;
mod feed;
mod fetch;
mod guard;
mod handlers;
mod html;
mod kinds;
mod live;
mod model;
mod pages;
mod reader;
mod route;
mod server;
#[cfg(test)]
mod testing;
mod viewer;

use std::convert::Infallible;
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr};
use std::process::Stdio;

use clap::ArgAction;
use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::net::TcpListener;
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::signals::shutdown_signal;
use windlass_cluster::{ApiError, clock};
use windlass_hub::ApiFilter;

use self::handlers::App;
use self::route::{Page, Route};
use self::viewer::Access;
use crate::cli::{self, Exit, Failure, print_line};
use crate::connection::Connection;
use crate::listen::{self, Listen};
use crate::placeable::Placeable;

/// The hub uses the two ports before this one.
const PORT: u16 = 8082;

#[derive(clap::Args)]
pub struct Args {
    /// Port on 127.0.0.1; 0 picks a free one. Default: 8082, or a free one if that is in use.
    #[arg(long, short, env = "WINDLASS_DASHBOARD_PORT")]
    port: Option<u16>,
    /// Only print the address; don't open a browser.
    #[arg(long)]
    no_browser: bool,
    /// Start with the placements of this namespace. Default: the whole fleet, or the kubeconfig's namespace if you
    /// can't read all namespaces.
    #[arg(long, short, env = "WINDLASS_NAMESPACE")]
    namespace: Option<String>,
    #[command(flatten)]
    connection: Connection,
    /// Use the same values as the hub.
    #[command(
        flatten,
        next_help_heading = "For previews, use the same values as the hub"
    )]
    placeable: Placeable,
}

/// The hub's flags for the dashboard.
#[derive(Clone, clap::Args)]
pub struct HubFlags {
    /// Serve the dashboard. Each user signs in with their own token; the dashboard never uses the hub's permissions.
    #[arg(long, env = "WINDLASS_DASHBOARD", default_value = "false", action = ArgAction::Set, num_args = 0..=1,
        require_equals = true, default_missing_value = "true", value_parser = cli::yes)]
    dashboard: bool,
    /// Address of the dashboard. Default: :8082 in a Pod, 127.0.0.1:8082 outside of one.
    #[arg(long, env = "WINDLASS_DASHBOARD_BIND_ADDRESS", value_parser = Listen::of)]
    dashboard_bind_address: Option<Listen>,
    /// Host names at which users reach the dashboard, separated by commas. localhost and 127.0.0.1 always work.
    #[arg(long, env = "WINDLASS_DASHBOARD_HOSTS", value_name = "NAMES", value_delimiter = ',', value_parser = guard::host_name)]
    dashboard_hosts: Vec<String>,
}

impl HubFlags {
    /// Binds the address. The result serves until it is dropped.
    pub async fn listen(
        self,
        hub: &Files,
        filter: ApiFilter,
    ) -> Result<BoxFuture<'static, Infallible>, Failure> {
        let address = listen::on(
            self.dashboard_bind_address,
            listen::is_in_pod(),
            PORT,
            Some(PORT),
        );
        let Some(address) = address.filter(|_| self.dashboard) else {
            return Ok(std::future::pending().boxed());
        };
        let access = Access::by_token(hub.read()?).await?;
        let listener = TcpListener::bind(address).await.map_err(|error| {
            format!("can't serve the dashboard on {address}: {error}; set --dashboard-bind-address")
        })?;
        tracing::info!(address = %listener.local_addr()?, "serving the dashboard");
        let app = App::new(access, self.dashboard_hosts, filter);
        Ok(server::serve(listener, app).boxed())
    }
}

pub async fn run(args: Args) -> Result<(), Failure> {
    let namespace = args.namespace.unwrap_or_default();
    if !namespace.is_empty() && !route::is_namespace(&namespace) {
        return Err(Exit::usage(&format!("{namespace:?} is not a valid namespace name")).into());
    }
    let end = shutdown_signal()?;
    let files = args.connection.files();
    let client = cli::client(files.read()?).await?;
    // Users with rights in one namespace can't list the hub's kinds. The pages explain what they can't see.
    match cli::lists_hub_kinds(&client).await {
        Ok(()) | Err((_, ApiError::Rejected(_))) => {}
        Err((kind, error)) => return Err(cli::no_hub(&files, kind, &error)),
    }
    let access = Access::own(client, &namespace).await?;
    let listener = bind(args.port).await?;
    let first = match namespace.as_str() {
        "" => Route::to(Page::Fleet),
        namespace => Route::to(Page::Placements).within(namespace),
    };
    let url = format!("http://{}{first}", listener.local_addr()?);
    print_line(&format!(
        "The dashboard is at {url}\nPress Ctrl-C to stop it."
    ));
    if !args.no_browser {
        clock::spawn("browser", open(url));
    }
    let app = App::new(access, Vec::new(), args.placeable.filter()?);
    tokio::select! {
        biased;
        () = end => Ok(()),
        never = server::serve(listener, app) => match never {},
    }
}

/// Serves the dashboard with the client's credentials, until the future is dropped. Also returns its address.
pub async fn serve(
    client: kube::Client,
    filter: ApiFilter,
) -> Result<(String, BoxFuture<'static, Infallible>), Failure> {
    let access = Access::own(client, "").await?;
    let listener = bind(None).await?;
    let url = format!("http://{}/", listener.local_addr()?);
    let app = App::new(access, Vec::new(), filter);
    Ok((url, server::serve(listener, app).boxed()))
}

async fn bind(port: Option<u16>) -> Result<TcpListener, Failure> {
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

/// Opens the user's browser. Without one, the dashboard still works, for example through an SSH tunnel.
async fn open(url: String) {
    let usual = if cfg!(target_os = "macos") {
        "open"
    } else {
        "xdg-open"
    };
    let chosen = std::env::var_os("BROWSER").filter(|program| !program.is_empty());
    let mut command = tokio::process::Command::new(chosen.unwrap_or_else(|| usual.into()));
    command
        .arg(url)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    // In its own process group, the browser survives Ctrl-C.
    command.process_group(0);
    if !command.status().await.is_ok_and(|status| status.success()) {
        eprintln!("windlass: can't open a browser; open the address yourself");
    }
}
