//! The flags that choose a hub and a namespace on it.

use windlass_frontend::suggest;

use super::connection::ConnectionFlags;

/// Where runs are looked for.
#[derive(clap::Args)]
pub(crate) struct HubNamespaceFlags {
    /// Namespace of ResourcePlacements and StagedUpdateRuns. Without it, commands use the cluster-scoped kinds, and lists
    /// show both.
    #[arg(
        long,
        short,
        env = "WINDLASS_NAMESPACE",
        default_value = "",
        hide_default_value = true
    )]
    pub namespace: String,
    #[command(flatten)]
    pub connection: ConnectionFlags,
}

impl HubNamespaceFlags {
    /// The flags that a suggested command needs to reach the same hub and namespace.
    pub(crate) fn suggested_flags(&self) -> String {
        suggested_flags(&self.namespace)
    }
}

/// Like [`HubNamespaceFlags::suggested_flags`], for commands that have their own namespace flag.
pub(crate) fn suggested_flags(namespace: &str) -> String {
    let has_default = std::env::var_os("WINDLASS_NAMESPACE").is_some_and(|name| !name.is_empty());
    match namespace {
        "" if has_default => format!(" --namespace={}", suggest::flags()),
        "" => suggest::flags().to_owned(),
        namespace => format!(" -n {namespace}{}", suggest::flags()),
    }
}
