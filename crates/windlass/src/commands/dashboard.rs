//! `windlass dashboard`: serves the dashboard with the user's kubeconfig.

use std::process::Stdio;

use windlass_cluster::signals::shutdown_signal;
use windlass_cluster::{ApiError, clock};
use windlass_dashboard::Dashboard;
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::connect;
use windlass_frontend::stdio::print_line;

use crate::exit::ExitError;
use crate::flags::connection::ConnectionFlags;
use crate::flags::selection::SelectionFlags;
use crate::serve::dashboard::bind;

#[derive(clap::Args)]
pub(crate) struct DashboardArgs {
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
    connection: ConnectionFlags,
    /// Use the same values as the hub.
    #[command(
        flatten,
        next_help_heading = "For previews, use the same values as the hub"
    )]
    selection: SelectionFlags,
}

pub(crate) async fn run(args: DashboardArgs) -> Result<(), Failure> {
    let namespace = args.namespace.unwrap_or_default();
    if !namespace.is_empty() && !windlass_dashboard::is_namespace(&namespace) {
        return Err(
            ExitError::usage(&format!("{namespace:?} is not a valid namespace name")).into(),
        );
    }
    let end = shutdown_signal()?;
    let files = args.connection.files();
    let client = args.connection.client().await?;
    // Users with rights in one namespace can't list the hub's kinds. The pages explain what they can't see.
    match connect::check_hub_kinds(&client).await {
        Ok(()) | Err((_, ApiError::Rejected(_))) => {}
        Err((kind, error)) => return Err(connect::not_a_hub_error(&files, kind, &error)),
    }
    let listener = bind(args.port).await?;
    let (dashboard, links) =
        Dashboard::for_user(client, &namespace, listener.local_addr()?).await?;
    let first = windlass_dashboard::first_page(&namespace);
    let url = links.to(&first);
    print_line(&format!(
        "The dashboard is at {url}\nPress Ctrl-C to stop it."
    ));
    if !args.no_browser {
        clock::spawn("browser", open_browser(links.for_browser(&first)));
    }
    let served = dashboard.serve(listener, Vec::new(), args.selection.filter()?);
    tokio::select! {
        biased;
        () = end => Ok(()),
        never = served => match never {},
    }
}

/// Opens the user's browser. Without one, the dashboard still works, for example through an SSH tunnel.
async fn open_browser(url: String) {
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
