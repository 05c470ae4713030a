//! Web pages that show the fleet, for `windlass dashboard` and `windlass hub --dashboard`.
//!
//! A request goes through these modules, from the last to the first:
//!
//! | module | purpose |
//! |---|---|
//! | `route` | URLs; pure |
//! | `model` | from objects to view models; pure |
//! | `html` | from view models to HTML; pure |
//! | `delta` | the changed parts of a page; pure |
//! | `entry` | the token of a user's own dashboard |
//! | `viewer` | whose credentials a request uses |
//! | `feed`, `kinds` | watches that open pages share |
//! | `reader` | permission checks for those watches |
//! | `fetch` | on-demand reads |
//! | `pages` | the reads and the template of each page |
//! | `live` | draws a page again when something changes |
//! | `actions` | approve, stop, pause, resume, roll back |
//! | `guard` | checks of the host, the origin and the form token; pure |
//! | `handlers`, `server` | HTTP |
//!
//! # Data flow
//!
//! ```text
//!  API server ──one watch per kind──▶ feeds ──▶ view model ──▶ HTML ──changed parts──▶ browser
//!                                       ▲         pure         pure     server-sent events
//!                          a list with the viewer's token
//! ```
//!
//! The dashboard is a client of the API server, also inside the hub's process: it shares no cache and no credentials
//! with the hub. Like the commands, it uses the view models of `crates/views` and the actions of `crates/frontend`.
//!
//! Feeds report changes ten times a second. A page is then drawn again, once for all viewers with the same URL and
//! permissions. Each browser gets the parts that differ from its last version, and `assets/live.js` changes only those
//! elements.
//!
//! # Where a change goes
//!
//! - **A page of the dashboard:** its URL in `route.rs`, what it reads in `pages.rs`, its view model in `model`, its
//!   template in `html`.

mod actions;
mod delta;
mod entry;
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
use std::net::SocketAddr;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use kube::Client;
use kube::config::Kubeconfig;
use tokio::net::TcpListener;
use windlass_frontend::Failure;
use windlass_plan::selection::rules::ApiFilter;

use self::entry::EntryTokens;
use self::handlers::DashboardState;
use self::route::{DashboardPage, PageRoute};
use self::viewer::ViewerAuth;

pub use self::entry::DashboardLinks;
pub use self::guard::host_name;
pub use self::route::is_namespace;

/// A dashboard, configured with the source of the credentials for its requests.
pub struct Dashboard {
    access: ViewerAuth,
}

impl Dashboard {
    /// Uses the client's credentials for everybody who has followed one of the links, which lead to `address`.
    /// `namespace` replaces the kubeconfig's, unless it is empty.
    pub async fn for_user(
        client: Client,
        namespace: &str,
        address: SocketAddr,
    ) -> Result<(Self, DashboardLinks), Failure> {
        let tokens = Arc::new(EntryTokens::new().ok_or("the system has no source of randomness")?);
        let access = ViewerAuth::with_own_credentials(client, namespace, Arc::clone(&tokens)).await;
        Ok((Self { access }, DashboardLinks { address, tokens }))
    }

    /// Requires a token with each request. It never uses the kubeconfig's credentials.
    pub async fn for_tokens(kubeconfig: Kubeconfig) -> Result<Self, Failure> {
        let access = ViewerAuth::with_viewer_tokens(kubeconfig).await?;
        Ok(Self { access })
    }

    /// Serves until the result is dropped. `hosts` are the allowed host names besides localhost.
    pub fn serve(
        self,
        listener: TcpListener,
        hosts: Vec<String>,
        filter: ApiFilter,
    ) -> BoxFuture<'static, Infallible> {
        server::serve(listener, DashboardState::new(self.access, hosts, filter)).boxed()
    }
}

/// The path of the page to open first: the placements of a namespace, or the fleet if `namespace` is empty.
pub fn first_page(namespace: &str) -> String {
    match namespace {
        "" => PageRoute::to(DashboardPage::Fleet).to_string(),
        namespace => PageRoute::to(DashboardPage::Placements)
            .with_namespace(namespace)
            .to_string(),
    }
}
