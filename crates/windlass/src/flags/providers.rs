//! The flag for the file of credential providers.

use std::path::PathBuf;

use windlass_cluster::providers::Providers;

#[derive(clap::Args)]
pub(crate) struct ProvidersFile {
    /// File that maps the names of credential providers to their programs and allowed hosts. It is read at the start.
    #[arg(
        long,
        env = "WINDLASS_CREDENTIAL_PROVIDERS_FILE",
        value_name = "FILE",
        alias = "clusterprofile-provider-file"
    )]
    credential_providers_file: Option<PathBuf>,
}

impl ProvidersFile {
    pub(crate) fn read(&self) -> Result<Providers, String> {
        Providers::read(self.credential_providers_file.as_deref())
    }
}
