//! Joins a cluster for `discover`: with credentials from memory, and never in place of another cluster or hub.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use kube::ResourceExt;
use serde_json::Value;
use windlass_api::work::AppliedWork;
use windlass_client::Failure;
use windlass_client::kubernetes::Context;
use windlass_cluster::Writer;
use windlass_cluster::kubeconfig::Files;
use windlass_member::claim::{self, Claim};

use super::address::{self, AddressFlags};
use super::identity::{Access, Connected};
use super::marks::Marks;
pub use super::marks::{Annotation, Copied, label_key, value_key};
use super::method::MethodFlags;
use super::pull::{self, AgentFlags};
use super::{Args, join_on, rights};
use crate::exit::Exit;
use crate::flags::connection::{HubConnection, MemberConnection};
use crate::fleet;

/// The flags of `join` that apply to many clusters.
#[derive(clap::Args)]
pub struct Flags {
    #[command(flatten)]
    hub: HubConnection,
    /// Rights of the hub or the agent on a new member: all, or a YAML file with a list of RBAC rules or a ClusterRole.
    /// The minimum rights that it needs are added to those in the file.
    #[arg(long, env = "WINDLASS_RIGHTS", default_value = "all")]
    rights: String,
    #[command(flatten)]
    marks: Marks,
    /// Install an agent on each new member, which connects to the hub.
    #[arg(long)]
    pub pull: bool,
    /// With --pull: image of the agent. Default: the one that the hub runs.
    #[arg(long, requires = "pull", value_parser = pull::image)]
    image: Option<String>,
    /// With --pull: name of a Secret in the member's namespace fleet-system, for pulling the image. You can repeat the
    /// flag.
    #[arg(long, requires = "pull", value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    image_pull_secret: Vec<String>,
    /// With --pull: URL at which agents reach the hub's API server. Default: the one in the hub's kubeconfig.
    #[arg(long, requires = "pull", value_name = "URL", value_parser = address::server)]
    hub_server: Option<String>,
    /// With --pull: PEM file with the certificate authority that agents trust at that address. Default: the one in the
    /// hub's kubeconfig.
    #[arg(long, requires = "pull", value_name = "FILE")]
    hub_certificate_authority: Option<PathBuf>,
    #[command(flatten)]
    pub method: MethodFlags,
}

/// A cluster that has answered, and the credential provider that its source has needed for that.
#[derive(Clone)]
pub struct Reached {
    pub connected: Connected,
    pub provider: Option<String>,
    /// The source's extensions for the provider's program.
    pub extensions: Vec<Value>,
}

impl Flags {
    pub fn hub_files(&self) -> Files {
        self.hub.files()
    }

    /// Fails if flags contradict each other. `labels` and `values` are the keys that come from the sources.
    pub fn check(&self, labels: &[String], values: &[String]) -> Result<(), Failure> {
        self.marks.check()?;
        if self.pull && self.method.subject.is_some() {
            let why = "--subject has no effect with --pull, because the hub does not connect to a cluster with an agent";
            return Err(Exit::usage(why).into());
        }
        let label = labels.iter().find(|key| self.marks.has_label(key));
        let value = values.iter().find(|key| self.marks.has_value(key));
        match label
            .map(|key| (key, "label"))
            .or(value.map(|key| (key, "value")))
        {
            Some((key, flag)) => Err(Exit::usage(&format!(
                "{key} is in both --{flag} and --copy-{flag}; keep only one"
            ))
            .into()),
            None => Ok(()),
        }
    }

    /// Reports now what would otherwise make every join fail.
    pub fn check_files(&self) -> Result<(), Failure> {
        let path = Path::new(&self.rights);
        if self.rights == "-" || path.exists() && !path.is_file() && !path.is_dir() {
            return Err("--rights must be a file, because it is read for each cluster".into());
        }
        rights(&self.rights)?;
        let authority = self.hub_certificate_authority.as_deref();
        address::authority("--hub-certificate-authority", authority)?;
        let in_cluster = windlass_cluster::kubeconfig::in_cluster();
        let server = windlass_cluster::kubeconfig::server;
        let own = server(&self.hub_files().read()?);
        if self.pull && self.hub_server.is_none() && in_cluster.is_some_and(|it| server(&it) == own)
        {
            let why = "--pull needs --hub-server here, because agents can't reach the address that a Pod on the hub uses";
            return Err(Exit::usage(why).into());
        }
        Ok(())
    }

    /// With `--subject`, the hub gets the provider of the flag, or else that of the source.
    fn method_for(&self, member: &Reached) -> Result<MethodFlags, Failure> {
        let mut method = self.method.clone();
        method.credential_provider = method.credential_provider.or(member.provider.clone());
        method.extensions.clone_from(&member.extensions);
        match (&method.subject, &method.credential_provider) {
            (Some(_), None) => {
                Err("the source needs no credential provider, so --subject also needs --credential-provider".into())
            }
            _ => Ok(method),
        }
    }

    /// Joins a cluster. An existing MemberCluster must have the annotation `mark`.
    pub async fn join(
        &self,
        hub: &Writer,
        name: &str,
        member: &Reached,
        copied: Copied,
        mark: Annotation,
    ) -> Result<(), Failure> {
        let known = fleet::cluster(hub, name).await?;
        if known.is_some_and(|known| known.annotations().get(mark.key) != Some(&mark.value)) {
            return Err("another cluster has just taken the name".into());
        }
        let args = Args {
            name: name.to_owned(),
            hub: HubConnection::default(),
            member: MemberConnection::default(),
            address: AddressFlags::default(),
            rights: self.rights.clone(),
            take_over: false,
            replace: false,
            marks: self.marks.with(copied, mark),
            heartbeat_period_seconds: None,
            quiet: true,
            verbose: false,
            timeout: Duration::ZERO,
            pull: self.pull,
            no_wait: true,
            method: self.method_for(member)?,
            agent: AgentFlags {
                print: false,
                image: self.image.clone(),
                image_pull_secret: self.image_pull_secret.clone(),
                hub_server: self.hub_server.clone(),
                hub_certificate_authority: self.hub_certificate_authority.clone(),
            },
        };
        let member = Some(Access::Connected(&member.connected));
        join_on(&args, hub, &self.hub_files(), member).await
    }
}

/// Describes the hub that manages a cluster, if it is not the one with this UID. This only reads.
pub async fn other_hub(cluster: &Connected, hub_uid: &str) -> Result<Option<String>, Failure> {
    let work = cluster.member.get::<AppliedWork>(None, claim::NAME).await;
    let work = work.context("checking which hub manages the cluster")?;
    let claim = work.as_ref().and_then(Claim::of);
    match claim.filter(|claim| claim.hub.split('/').next() != Some(hub_uid)) {
        Some(claim) => Ok(Some(format!("another hub, {}", claim.whose()))),
        None => pull::other_hub(&cluster.member, hub_uid).await,
    }
}
