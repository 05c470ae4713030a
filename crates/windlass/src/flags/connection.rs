//! The flags that choose clusters: kubeconfig files and their contexts.

use std::path::{Path, PathBuf};

use clap::builder::NonEmptyStringValueParser;
use kube::Client;
use windlass_cluster::Writer;
use windlass_cluster::kubeconfig::Files;
use windlass_frontend::Failure;

use crate::exit::ExitError;

/// The hub, in commands about placements.
#[derive(Clone, clap::Args)]
pub(crate) struct ConnectionFlags {
    /// Kubeconfig file. Default: the one that kubectl uses.
    #[arg(long, alias = "hub-kubeconfig", env = "WINDLASS_KUBECONFIG")]
    kubeconfig: Option<PathBuf>,
    /// Context of the kubeconfig. Default: its current context.
    #[arg(long, alias = "hub-context")]
    context: Option<String>,
}

impl ConnectionFlags {
    pub(crate) fn files(&self) -> Files {
        kubeconfig_files(self.kubeconfig.as_deref(), self.context.as_deref())
    }

    pub(crate) async fn client(&self) -> Result<Client, Failure> {
        windlass_frontend::connect(self.files().read()?).await
    }

    /// Connects without checking that the server is a hub, because the user may lack the rights for that check.
    pub(crate) async fn writer(&self, field_manager: &'static str) -> Result<Writer, Failure> {
        Ok(Writer::new(self.client().await?, field_manager))
    }

    /// The namespace that the context sets, if it sets one.
    pub(crate) fn namespace(&self) -> Option<String> {
        let config = self.files().read().ok()?;
        let mut contexts = config.contexts.into_iter();
        let current =
            contexts.find(|context| Some(&context.name) == config.current_context.as_ref())?;
        current
            .context?
            .namespace
            .filter(|namespace| !namespace.is_empty())
    }
}

/// The hub, in commands about member clusters.
#[derive(Default, clap::Args)]
pub(crate) struct HubConnectionFlags {
    /// Kubeconfig of the hub. Default: the one that kubectl uses.
    #[arg(long, visible_alias = "kubeconfig", env = "WINDLASS_HUB_KUBECONFIG")]
    hub_kubeconfig: Option<PathBuf>,
    /// Context of the hub. Default: the current context.
    #[arg(long, visible_alias = "context")]
    hub_context: Option<String>,
}

impl HubConnectionFlags {
    pub(crate) fn files(&self) -> Files {
        // `WINDLASS_KUBECONFIG` selects the hub for `status`, so users expect `leave` to honour it, too.
        let shared = || std::env::var_os("WINDLASS_KUBECONFIG").map(PathBuf::from);
        kubeconfig_files(
            self.hub_kubeconfig.clone().or_else(shared).as_deref(),
            self.hub_context.as_deref(),
        )
    }
}

/// A member that gives the hub credentials.
#[derive(Default, clap::Args)]
pub(crate) struct MemberConnectionFlags {
    /// Kubeconfig of the member, with administrator rights. Its credentials are not stored.
    #[arg(long, env = "WINDLASS_MEMBER_KUBECONFIG")]
    member_kubeconfig: Option<PathBuf>,
    /// Context of the member. Without --member-kubeconfig, it comes from the hub's kubeconfig or from kubectl's.
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    member_context: Option<String>,
}

impl MemberConnectionFlags {
    /// Requires a flag that selects the member. There is no default, because the current context is usually the hub.
    pub(crate) fn require(&self) -> Result<(), Failure> {
        match (&self.member_kubeconfig, &self.member_context) {
            (None, None) => Err(missing_member_flag_error()),
            _ => Ok(()),
        }
    }

    pub(crate) fn files(&self, hub: &Files) -> Result<Files, Failure> {
        let chosen = member_kubeconfig_files(
            hub,
            self.member_kubeconfig.as_deref(),
            self.member_context.as_deref(),
        );
        let files = chosen.ok_or_else(missing_member_flag_error)?;
        // Report a mistyped name before anything changes.
        files.read()?;
        Ok(files)
    }
}

fn missing_member_flag_error() -> Failure {
    ExitError::usage("choose the member with --member-context or --member-kubeconfig").into()
}

/// Selects a context in the given kubeconfig file, or in kubectl's default files.
pub(crate) fn kubeconfig_files(path: Option<&Path>, context: Option<&str>) -> Files {
    path.map_or_else(Files::kubectls, Files::from)
        .with_context(context)
}

/// The kubeconfig of a member; none if neither flag is set.
pub(crate) fn member_kubeconfig_files(
    hub: &Files,
    path: Option<&Path>,
    context: Option<&str>,
) -> Option<Files> {
    if path.is_some() {
        return Some(kubeconfig_files(path, context));
    }
    let shared = hub
        .clone()
        .with_context(Some(context.filter(|name| !name.is_empty())?));
    Some(if shared.read().is_ok() {
        shared
    } else {
        kubeconfig_files(None, context)
    })
}
