//! Joins a cluster for `discover`: with credentials from memory, and never in place of another cluster or hub.

use std::path::Path;
use std::time::Duration;

use kube::ResourceExt;
use serde_json::Value;
use windlass_api::registry::keys;
use windlass_api::work::AppliedWork;
use windlass_cluster::Writer;
use windlass_cluster::kubeconfig::Files;
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_member::claim::{self, Claim};

use super::address::{self, AddressOptions};
use super::identity::{ConnectedCluster, MemberConnector};
use super::marks::ClusterMetadataEdits;
use super::method::AuthMethodOptions;
use super::ownership_lock::Verbosity;
use super::pull::{self, AgentInstallOptions};
use super::{JoinOptions, join_with_hub_writer, load_rbac_rules};
use crate::fleet;

/// The options of a join that apply to many clusters.
pub struct UnattendedOptions {
    pub hub: Files,
    pub rights: String,
    pub marks: ClusterMetadataEdits,
    pub pull: bool,
    pub method: AuthMethodOptions,
    pub agent: AgentInstallOptions,
}

/// A cluster that has answered, and the credential provider that its source has needed for that.
#[derive(Clone)]
pub(crate) struct ReachedCluster {
    pub connected: ConnectedCluster,
    pub provider: Option<String>,
    /// The source's extensions for the provider's program.
    pub extensions: Vec<Value>,
}

impl UnattendedOptions {
    /// Reports now what would otherwise make every join fail.
    pub fn check_files(&self) -> Result<(), Failure> {
        let path = Path::new(&self.rights);
        if self.rights == "-" || path.exists() && !path.is_file() && !path.is_dir() {
            return Err("--rights must be a file, because it is read for each cluster".into());
        }
        load_rbac_rules(&self.rights)?;
        let authority = self.agent.hub_certificate_authority.as_deref();
        address::read_ca_file("--hub-certificate-authority", authority)?;
        Ok(())
    }

    /// With `--subject`, the hub gets the provider of the flag, or else that of the source.
    fn method_for(&self, member: &ReachedCluster) -> Result<AuthMethodOptions, Failure> {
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
    pub(crate) async fn join(
        &self,
        hub: &Writer,
        name: &str,
        member: &ReachedCluster,
        copied: ClusterMetadataEdits,
        source: String,
    ) -> Result<(), Failure> {
        let known = fleet::get_cluster(hub, name).await?;
        if known
            .is_some_and(|known| known.annotations().get(keys::DISCOVERED_FROM) != Some(&source))
        {
            return Err("another cluster has just taken the name".into());
        }
        let options = JoinOptions {
            name: name.to_owned(),
            address: AddressOptions::default(),
            rights: self.rights.clone(),
            take_over: false,
            replace: false,
            marks: self.marks.with_source_metadata(copied, source),
            heartbeat_period_seconds: None,
            verbosity: Verbosity::Quiet,
            timeout: Duration::ZERO,
            pull: self.pull,
            no_wait: true,
            method: self.method_for(member)?,
            agent: self.agent.clone(),
        };
        let member = Some(MemberConnector::Connected(&member.connected));
        join_with_hub_writer(&options, hub, &self.hub, member).await
    }
}

/// Describes the hub that manages a cluster, if it is not the one with this UID. This only reads.
pub(crate) async fn describe_other_hub(
    cluster: &ConnectedCluster,
    hub_uid: &str,
) -> Result<Option<String>, Failure> {
    let work = cluster.member.get::<AppliedWork>(None, claim::NAME).await;
    let work = work.context("checking which hub manages the cluster")?;
    let ownership_lock = work.as_ref().and_then(Claim::of);
    match ownership_lock
        .filter(|ownership_lock| ownership_lock.hub.split('/').next() != Some(hub_uid))
    {
        Some(ownership_lock) => Ok(Some(format!("another hub, {}", ownership_lock.whose()))),
        None => pull::describe_other_hub(&cluster.member, hub_uid).await,
    }
}
