//! The flags for installing the agent.

use std::path::PathBuf;

use clap::builder::NonEmptyStringValueParser;
use windlass_api::names;
use windlass_frontend::Failure;
use windlass_lifecycle::join::{AgentInstallOptions, DEFAULT_ACCOUNT};

use super::address;
use crate::exit::ExitError;
use crate::flags::connection::MemberConnectionFlags;

/// The longest name for which `fleet-member-NAME` is a valid namespace.
const NAME_LIMIT: usize = 50;

#[derive(clap::Args)]
#[command(next_help_heading = "Options for the agent")]
pub(crate) struct AgentFlags {
    /// Print the member's manifests instead of applying them, and don't wait. They contain a token. This needs no
    /// access to the member, and still changes the hub.
    #[arg(long, conflicts_with = "member_context")]
    pub print: bool,
    /// Image of the agent. Default: the one that the hub runs.
    #[arg(long, value_parser = parse_image)]
    image: Option<String>,
    /// Name of a Secret in the member's namespace fleet-system, for pulling the image. You can repeat the flag.
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    image_pull_secret: Vec<String>,
    /// URL at which the agent reaches the hub's API server. Default: the one that this flag set earlier, or else the
    /// one in the hub's kubeconfig.
    #[arg(long, value_name = "URL", value_parser = address::parse_server_url)]
    hub_server: Option<String>,
    /// PEM file with the certificate authority that the agent trusts at that address. Default: the one that this flag
    /// set earlier, or else the one in the hub's kubeconfig.
    #[arg(long, value_name = "FILE")]
    hub_certificate_authority: Option<PathBuf>,
}

pub(super) fn parse_image(text: &str) -> Result<String, String> {
    match !text.is_empty() && !text.contains("://") && text.chars().all(|c| c.is_ascii_graphic()) {
        true => Ok(text.to_owned()),
        false => Err("use an image such as registry.example.com/windlass:0.1.0".into()),
    }
}

impl AgentFlags {
    pub(crate) fn options(&self) -> AgentInstallOptions {
        AgentInstallOptions {
            print: self.print,
            image: self.image.clone(),
            image_pull_secret: self.image_pull_secret.clone(),
            hub_server: self.hub_server.clone(),
            hub_certificate_authority: self.hub_certificate_authority.clone(),
        }
    }

    /// Fails if one of these flags is given to a command that installs no agent. `needs` says what it requires.
    pub(crate) fn refuse_if_given(&self, needs: &str) -> Result<(), Failure> {
        let flags = [
            ("print", self.print),
            ("image", self.image.is_some()),
            ("image-pull-secret", !self.image_pull_secret.is_empty()),
            ("hub-server", self.hub_server.is_some()),
            (
                "hub-certificate-authority",
                self.hub_certificate_authority.is_some(),
            ),
        ];
        match flags.iter().find(|(_, is_given)| *is_given) {
            Some((flag, _)) => Err(ExitError::usage(&format!("--{flag} requires {needs}")).into()),
            None => Ok(()),
        }
    }

    /// Checks the arguments of a command that installs the agent.
    pub(crate) fn check(
        &self,
        name: &str,
        member: &MemberConnectionFlags,
        address: &address::AddressFlags,
    ) -> Result<(), Failure> {
        let problem = if name.len() > NAME_LIMIT || name.contains('.') {
            format!(
                "a cluster with an agent needs a name of at most {NAME_LIMIT} characters without dots, because it gets \
                 the namespace {} on the hub",
                names::member_namespace(name)
            )
        } else if name == DEFAULT_ACCOUNT {
            format!(
                "a cluster with an agent can't have the name {name}, because Kubernetes manages the ServiceAccount \
                 of that name; choose another name"
            )
        } else if address.is_given() {
            "the hub does not connect to a cluster with an agent, so --server and --certificate-authority have no \
             effect; to set the hub's address for the agent, use --hub-server and --hub-certificate-authority"
                .to_owned()
        } else if !self.print && member.require().is_err() {
            "choose the member with --member-context or --member-kubeconfig, or print its manifests with --print"
                .to_owned()
        } else {
            return Ok(());
        };
        Err(ExitError::usage(&problem).into())
    }
}
