//! The flags that give a command the user's own credentials for member clusters.

use std::path::{Path, PathBuf};

use kube::config::Kubeconfig;
use windlass_cluster::kubeconfig::Files;
use windlass_frontend::Failure;
use windlass_frontend::member_credentials::{Credentials, PLACEHOLDER};

use super::connection::{kubeconfig_files, member_kubeconfig_files};
use super::hub_flags::shell_quote;

/// The members, in commands that use the hub's credentials for them by default.
#[derive(clap::Args)]
pub(crate) struct MemberAccessFlags {
    /// Kubeconfig of a member, for a cluster with an agent. In the path, {cluster} stands for the name of each
    /// cluster. Default: the credentials that the hub has.
    #[arg(long)]
    member_kubeconfig: Option<PathBuf>,
    /// Context of a member; {cluster} stands for the name of each cluster. Without --member-kubeconfig, it comes from
    /// the hub's kubeconfig or from kubectl's.
    #[arg(long)]
    member_context: Option<String>,
}

impl MemberAccessFlags {
    /// The chosen credentials. `cluster` is the one that the command is about, if it names one.
    pub(crate) fn credentials(
        &self,
        hub: &Files,
        cluster: Option<&str>,
    ) -> Result<Credentials, Failure> {
        let (path, context) = (
            self.member_kubeconfig.as_deref(),
            self.member_context.as_deref(),
        );
        let pattern = |text: Option<&str>| {
            text.filter(|text| text.contains(PLACEHOLDER))
                .map(str::to_owned)
        };
        if let Some(path) = pattern(path.and_then(Path::to_str)) {
            let context = self.member_context.clone();
            return Ok(Credentials::each(move |cluster| {
                let fill = |pattern: &String| pattern.replace(PLACEHOLDER, cluster);
                let context = context.as_ref().map(fill);
                kubeconfig_files(Some(Path::new(&fill(&path))), context.as_deref()).read()
            }));
        }
        if let Some(context) = pattern(context) {
            // Read once, because the file is as large as the fleet.
            let sources = match path {
                Some(path) => vec![Files::from(path).read()?],
                None => {
                    let both = [hub.read(), Files::kubectls().read()];
                    both.into_iter().flatten().collect()
                }
            };
            return Ok(Credentials::each(move |cluster| {
                let name = context.replace(PLACEHOLDER, cluster);
                let found = sources
                    .iter()
                    .find_map(|source| minify_kubeconfig(source, &name));
                found.ok_or_else(|| format!("the context {name} does not exist"))
            }));
        }
        Ok(match member_kubeconfig_files(hub, path, context) {
            Some(files) => Credentials::one(cluster, files.read()?),
            None => Credentials::default(),
        })
    }

    /// These flags for a suggested command, each after a space.
    pub(crate) fn flags(&self) -> String {
        let path = self.member_kubeconfig.as_deref().map(Path::to_string_lossy);
        let given = [
            ("kubeconfig", path.as_deref()),
            ("context", self.member_context.as_deref()),
        ];
        given
            .into_iter()
            .filter_map(|(flag, value)| Some(format!(" --member-{flag} {}", shell_quote(value?))))
            .collect()
    }
}

/// The part of a kubeconfig that one context needs.
fn minify_kubeconfig(all: &Kubeconfig, name: &str) -> Option<Kubeconfig> {
    let named = all.contexts.iter().find(|it| it.name == name)?;
    let context = named.context.as_ref()?;
    let cluster = all.clusters.iter().find(|it| it.name == context.cluster);
    let mut users = all.auth_infos.iter();
    let user = users.find(|it| Some(&it.name) == context.user.as_ref());
    Some(Kubeconfig {
        current_context: Some(name.to_owned()),
        contexts: vec![named.clone()],
        clusters: cluster.into_iter().cloned().collect(),
        auth_infos: user.into_iter().cloned().collect(),
        ..Kubeconfig::default()
    })
}
