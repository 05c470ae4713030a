//! The flags that choose a hub and a namespace on it.

use windlass_api::ObjectKey;
use windlass_client::{Failure, suggest};
use windlass_cluster::Writer;
use windlass_views::reference::Kinds;

use super::connection::Connection;
use super::reference;

/// Where runs are looked for.
#[derive(clap::Args)]
pub struct At {
    /// Namespace of StagedUpdateRuns. Without it, commands use ClusterStagedUpdateRuns, and lists show both.
    #[arg(
        long,
        short,
        env = "WINDLASS_NAMESPACE",
        default_value = "",
        hide_default_value = true
    )]
    pub namespace: String,
    #[command(flatten)]
    pub connection: Connection,
}

impl At {
    /// Connects without checking that the server is a hub, because users who control runs may have no other rights.
    pub async fn hub(&self, field_manager: &'static str) -> Result<Writer, Failure> {
        let kubeconfig = self.connection.files().read()?;
        let client = windlass_client::connect(kubeconfig).await?;
        Ok(Writer::new(client, field_manager))
    }

    /// Resolves an object's name, and makes its namespace the namespace of the command.
    pub fn enter(&mut self, word: &str, kinds: &'static Kinds) -> Result<ObjectKey, Failure> {
        let key = reference::key(
            &reference::parse(word, kinds)?,
            &self.namespace,
            &self.connection,
        )?;
        self.namespace.clone_from(&key.namespace);
        Ok(key)
    }

    /// The flags that a suggested command needs to reach the same hub and namespace.
    pub fn flags(&self) -> String {
        let mut flags = String::new();
        if !self.namespace.is_empty() {
            flags += &format!(" -n {}", self.namespace);
        } else if std::env::var_os("WINDLASS_NAMESPACE").is_some_and(|name| !name.is_empty()) {
            flags += " --namespace=";
        }
        flags + suggest::flags()
    }
}
