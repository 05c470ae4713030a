//! Finds the clusters that keep a version of a placement that the hub does not know, for example after a restore from a
//! backup, and makes one of the versions win.

mod accept;
mod agent;
mod bindings;
mod compare;
mod differences;
mod earlier;
mod names;
mod source;
mod text;
mod totals;
mod wanted;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use windlass_api::ObjectKey;
use windlass_cluster::clock::Instant;
use windlass_cluster::{Unreadable, Writer};
use windlass_frontend::member_clusters::Members;
use windlass_frontend::member_credentials::{Credentials, flag_for};
use windlass_frontend::{Failure, objects};
use windlass_plan::selection::rules::ApiFilter;
use windlass_views::naming::fleet_name;

use self::source::VersionSource;
use self::wanted::DesiredManifests;
use crate::restore::kept::ClusterKeptVersion;

pub const FIELD_MANAGER: &str = "windlass-recover";

/// The bindings that the user selects.
pub struct BindingSelection {
    pub placement: Option<ObjectKey>,
    pub namespace: String,
    pub cluster: Option<String>,
}

/// How the kept versions differ from the hub's, in each form of output.
pub struct KeptVersionsReport {
    pub text: String,
    pub views: Vec<text::KeptVersionView>,
    /// The bindings, in the form that kubectl accepts.
    pub names: Vec<String>,
}

/// The versions that clusters keep because the hub does not know them.
pub struct KeptVersions<'a> {
    hub: &'a Writer,
    of: &'a BindingSelection,
    /// Those of the selected clusters.
    all: Vec<ClusterKeptVersion>,
    /// Also those of the other clusters.
    everywhere: Vec<ClusterKeptVersion>,
    unreadable: Vec<Unreadable>,
}

impl<'a> KeptVersions<'a> {
    pub async fn read(hub: &'a Writer, of: &'a BindingSelection) -> Result<Self, Failure> {
        let bindings = bindings::list_selected(hub.client(), of).await?;
        names::check(hub.client(), of, &bindings).await?;
        let everywhere = bindings::kept_versions(bindings.objects);
        let mut all = everywhere.clone();
        all.retain(|kept| {
            of.cluster
                .as_ref()
                .is_none_or(|name| kept.cluster() == name)
        });
        Ok(Self {
            hub,
            of,
            all,
            everywhere,
            unreadable: bindings.unreadable,
        })
    }

    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Whether every binding could be read.
    pub fn is_complete(&self) -> bool {
        self.unreadable.is_empty()
    }

    /// Fails, with a warning for each, if some bindings can't be read.
    pub fn require_complete(&self) -> Result<(), Failure> {
        if self.is_complete() {
            return Ok(());
        }
        objects::warn_unreadable(&self.unreadable);
        Err("the clusters of bindings that can't be read may keep a version, too; nothing was changed".into())
    }

    /// Delivers the hub's version. `timeout` is the time for each group of clusters.
    pub async fn accept_hub_version(&self, timeout: Duration) -> Result<(), Failure> {
        self.require_complete()?;
        accept::deliver_hub_version(self.hub, &self.all, self.of.cluster.is_some(), timeout).await
    }

    /// Brings the clusters' version back to the hub. Suggested commands start with `command`.
    pub async fn accept_cluster_version(
        &self,
        members: Members,
        filter: ApiFilter,
        command: &str,
        until: Instant,
    ) -> Result<(), Failure> {
        self.require_complete()?;
        let reader = accept::KeptVersionReader {
            members,
            everywhere: &self.everywhere,
            command: format!("{command} --accept cluster"),
        };
        accept::restore_cluster_versions(self.hub, &reader, &self.all, filter, until).await
    }

    /// Compares the versions with the hub's. Suggested commands start with `command`, and repeat `member_flags`.
    pub async fn compare(
        &self,
        own: Credentials,
        filter: &ApiFilter,
        command: &str,
        mut member_flags: String,
    ) -> Result<KeptVersionsReport, Failure> {
        let (hub, all, everywhere) = (self.hub.client(), &self.all, &self.everywhere);
        let views: Vec<text::KeptVersionView> = match Members::of(hub).await {
            Ok(members) => {
                let members = Arc::new(members.with(own).await?);
                let mut sources = Vec::new();
                for kept in all {
                    sources.push((
                        kept,
                        source::choose_source(&members, kept, everywhere).await,
                    ));
                }
                let missing = sources
                    .iter()
                    .filter(|it| matches!(it.1, VersionSource::Missing));
                let missing: BTreeSet<&str> = missing.map(|(kept, _)| kept.cluster()).collect();
                let missing: Vec<&str> = missing.into_iter().collect();
                if member_flags.is_empty() && !missing.is_empty() {
                    member_flags = flag_for(missing.len());
                }
                let missing = members.ask_for_credentials(&missing, command);
                let wanted = DesiredManifests::read(hub, all, filter).await;
                let found = differences::read(&members, &sources, &wanted, &missing).await;
                let view = |((kept, source), found)| match source {
                    VersionSource::Cluster(from) => {
                        text::KeptVersionView::of(kept, found).with_source_cluster(from.cluster())
                    }
                    VersionSource::Works | VersionSource::Missing => {
                        text::KeptVersionView::of(kept, found)
                    }
                };
                sources.into_iter().zip(found).map(view).collect()
            }
            // Users who can't reach the clusters still see which version each cluster keeps.
            Err(why) => {
                let view = |kept| text::KeptVersionView::of(kept, Err(why.to_string()));
                all.iter().map(view).collect()
            }
        };
        let names = all
            .iter()
            .map(|kept| fleet_name(kept.binding.kind_text(), &ObjectKey::of(&kept.binding).name));
        let text = text::format_kept_versions(
            &views,
            &format!("{command} --accept hub"),
            &format!("{command} --accept cluster{member_flags}"),
        );
        Ok(KeptVersionsReport {
            text,
            views,
            names: names.collect(),
        })
    }
}
