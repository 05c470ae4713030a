//! The flags with which `discover` joins clusters.

use std::path::PathBuf;

use clap::builder::NonEmptyStringValueParser;
use windlass_frontend::Failure;
use windlass_lifecycle::join::{AgentInstallOptions, UnattendedOptions};

use super::marks::ClusterMetadataFlags;
use super::method::AuthMethodFlags;
use super::{address, agent};
use crate::exit::ExitError;
use crate::flags::connection::HubConnectionFlags;

/// The flags of `join` that apply to many clusters.
#[derive(clap::Args)]
pub(crate) struct UnattendedJoinFlags {
    #[command(flatten)]
    pub hub: HubConnectionFlags,
    /// Rights of the hub or the agent on a new member: all, or a YAML file with a list of RBAC rules or a ClusterRole.
    /// The minimum rights that it needs are added to those in the file.
    #[arg(long, env = "WINDLASS_RIGHTS", default_value = "all")]
    rights: String,
    #[command(flatten)]
    marks: ClusterMetadataFlags,
    /// Install an agent on each new member, which connects to the hub.
    #[arg(long)]
    pub pull: bool,
    /// With --pull: image of the agent. Default: the one that the hub runs.
    #[arg(long, requires = "pull", value_parser = agent::parse_image)]
    image: Option<String>,
    /// With --pull: name of a Secret in the member's namespace fleet-system, for pulling the image. You can repeat the
    /// flag.
    #[arg(long, requires = "pull", value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    image_pull_secret: Vec<String>,
    /// With --pull: URL at which agents reach the hub's API server. Default: the one in the hub's kubeconfig.
    #[arg(long, requires = "pull", value_name = "URL", value_parser = address::parse_server_url)]
    hub_server: Option<String>,
    /// With --pull: PEM file with the certificate authority that agents trust at that address. Default: the one in the
    /// hub's kubeconfig.
    #[arg(long, requires = "pull", value_name = "FILE")]
    hub_certificate_authority: Option<PathBuf>,
    #[command(flatten)]
    pub method: AuthMethodFlags,
}

impl UnattendedJoinFlags {
    pub(crate) fn options(&self) -> UnattendedOptions {
        UnattendedOptions {
            hub: self.hub.files(),
            rights: self.rights.clone(),
            marks: self.marks.options(),
            pull: self.pull,
            method: self.method.options(),
            agent: AgentInstallOptions {
                print: false,
                image: self.image.clone(),
                image_pull_secret: self.image_pull_secret.clone(),
                hub_server: self.hub_server.clone(),
                hub_certificate_authority: self.hub_certificate_authority.clone(),
            },
        }
    }

    /// Fails if flags contradict each other. `labels` and `values` are the keys that come from the sources.
    pub(crate) fn check(&self, labels: &[String], values: &[String]) -> Result<(), Failure> {
        self.marks.check()?;
        if self.pull && self.method.subject.is_some() {
            let why = "--subject has no effect with --pull, because the hub does not connect to a cluster with an agent";
            return Err(ExitError::usage(why).into());
        }
        let label = labels.iter().find(|key| self.marks.has_label(key));
        let value = values.iter().find(|key| self.marks.has_value(key));
        match label
            .map(|key| (key, "label"))
            .or(value.map(|key| (key, "value")))
        {
            Some((key, flag)) => Err(ExitError::usage(&format!(
                "{key} is in both --{flag} and --copy-{flag}; keep only one"
            ))
            .into()),
            None => Ok(()),
        }
    }

    /// Fails if agents would get an address that works only in the hub's cluster.
    pub(crate) fn check_hub_server(&self) -> Result<(), Failure> {
        let in_cluster = windlass_cluster::kubeconfig::in_cluster();
        let server = windlass_cluster::kubeconfig::server;
        let own = server(&self.hub.files().read()?);
        if self.pull && self.hub_server.is_none() && in_cluster.is_some_and(|it| server(&it) == own)
        {
            let why = "--pull needs --hub-server here, because agents can't reach the address that a Pod on the hub uses";
            return Err(ExitError::usage(why).into());
        }
        Ok(())
    }
}
