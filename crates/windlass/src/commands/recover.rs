//! `windlass recover`: shows the clusters that keep a version of a placement that the hub does not know, for example
//! after a restore from a backup, and lets the user choose which version wins.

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
use windlass_client::member_clusters::Members;
use windlass_client::member_credentials::{Credentials, flag_for};
use windlass_client::stdio::print_line;
use windlass_client::{Failure, objects};
use windlass_cluster::clock;
use windlass_hub::ApiFilter;
use windlass_views::naming::fleet_name;

use self::source::VersionSource;
use self::wanted::DesiredManifests;
use crate::flags::connection::Connection;
use crate::flags::members::MemberAccess;
use crate::flags::selection::SelectionFlags;
use crate::flags::{namespace, reference, values};
use crate::restore::kept::Kept;
use crate::terminal::output::Output;

pub const FIELD_MANAGER: &str = "windlass-recover";

#[derive(clap::Args)]
#[command(after_help = "Examples:
  windlass recover                          show the versions that clusters keep, and the differences
  windlass recover web --accept hub         deliver the hub's version of placement web
  windlass recover web --accept cluster     bring the cluster's version back to the hub
  windlass recover --member-context '{cluster}'     read clusters with an agent through your own contexts")]
pub struct Args {
    /// The placement: NAME, crp/NAME, rp/NAME or NAMESPACE/NAME. Default: all placements.
    placement: Option<String>,
    /// Namespace of ResourcePlacements.
    #[arg(
        long,
        short,
        env = "WINDLASS_NAMESPACE",
        default_value = "",
        hide_default_value = true
    )]
    namespace: String,
    /// Only the versions that this cluster keeps.
    #[arg(long)]
    cluster: Option<String>,
    /// Which version to use. Without this flag, the command shows the differences and changes nothing.
    #[arg(long)]
    accept: Option<Accept>,
    /// How long to wait for the result: 120, 120s or 2m. With --accept hub, this is the time for each group of
    /// clusters.
    #[arg(long, env = "WINDLASS_TIMEOUT", default_value = "120s", value_parser = values::seconds)]
    timeout: Duration,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    members: MemberAccess,
    /// Output format, if you don't use --accept.
    #[arg(long, short, env = "WINDLASS_OUTPUT", default_value = "table")]
    output: Output,
    /// Use the same values as the hub.
    #[command(flatten, next_help_heading = "Use the same values as the hub")]
    selection: SelectionFlags,
}

/// Which version to use.
#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Accept {
    /// The hub's version. It is delivered to the cluster.
    Hub,
    /// The cluster's version. It is brought back to the hub, and nothing changes on the cluster.
    Cluster,
}

/// The bindings that the command line selects.
struct Selection {
    placement: Option<ObjectKey>,
    namespace: String,
    cluster: Option<String>,
}

impl Args {
    fn of(&self) -> Result<Selection, Failure> {
        let named = self.placement.as_deref();
        let named = named.map(|word| reference::placement(word, &self.namespace, &self.connection));
        let named = named.transpose()?;
        Ok(Selection {
            namespace: match &named {
                Some(placement) => placement.namespace.clone(),
                None => self.namespace.clone(),
            },
            placement: named,
            cluster: self.cluster.clone(),
        })
    }

    fn credentials(&self) -> Result<Credentials, Failure> {
        let hub = self.connection.files();
        self.members.credentials(&hub, self.cluster.as_deref())
    }

    /// This command line without `--accept`, and without the flags for members.
    fn command(&self) -> String {
        let mut command = "windlass recover".to_owned();
        if let Some(placement) = &self.placement {
            command += &format!(" {placement}");
        }
        if let Some(cluster) = &self.cluster {
            command += &format!(" --cluster {cluster}");
        }
        command + &namespace::flags(&self.namespace)
    }
}

pub async fn run(args: Args) -> Result<(), Failure> {
    let of = args.of()?;
    let hub = args.connection.writer(FIELD_MANAGER).await?;
    let until = clock::monotonic() + args.timeout;
    let bindings = bindings::bindings(hub.client(), &of).await?;
    names::check(hub.client(), &of, &bindings).await?;
    let everywhere = bindings::among(bindings.objects);
    let mut all = everywhere.clone();
    all.retain(|kept| {
        of.cluster
            .as_ref()
            .is_none_or(|name| kept.cluster() == name)
    });
    if !bindings.unreadable.is_empty() {
        if args.accept.is_none() && !(all.is_empty() && args.output.is_text()) {
            show(
                &args,
                hub.client(),
                &all,
                &everywhere,
                &args.selection.filter()?,
            )
            .await?;
        }
        objects::warn_unreadable(&bindings.unreadable);
        return Err("the clusters of bindings that can't be read may keep a version, too; nothing was changed".into());
    }
    if all.is_empty() && args.output.is_text() {
        print_line("the hub knows the version on every cluster: there is nothing to decide");
        return Ok(());
    }
    let filter = args.selection.filter()?;
    match args.accept {
        None => show(&args, hub.client(), &all, &everywhere, &filter).await,
        Some(Accept::Hub) => {
            accept::hub_version(&hub, &all, args.cluster.is_some(), args.timeout).await
        }
        Some(Accept::Cluster) => {
            let members = Members::of(hub.client()).await?;
            let reader = accept::Reader {
                members: members.with(args.credentials()?).await?,
                everywhere: &everywhere,
                command: format!("{} --accept cluster", args.command()),
            };
            accept::clusters(&hub, &reader, &all, filter, until).await
        }
    }
}

/// Prints the versions in `all`. `everywhere` also has those of the clusters that the command line does not select.
async fn show(
    args: &Args,
    hub: &kube::Client,
    all: &[Kept],
    everywhere: &[Kept],
    filter: &ApiFilter,
) -> Result<(), Failure> {
    let (command, own) = (args.command(), args.credentials()?);
    let mut member_flags = args.members.flags();
    let views: Vec<text::View> = match Members::of(hub).await {
        Ok(members) => {
            let members = Arc::new(members.with(own).await?);
            let mut sources = Vec::new();
            for kept in all {
                sources.push((kept, source::of(&members, kept, everywhere).await));
            }
            let missing = sources
                .iter()
                .filter(|it| matches!(it.1, VersionSource::Missing));
            let missing: BTreeSet<&str> = missing.map(|(kept, _)| kept.cluster()).collect();
            let missing: Vec<&str> = missing.into_iter().collect();
            if member_flags.is_empty() && !missing.is_empty() {
                member_flags = flag_for(missing.len());
            }
            let missing = members.ask_for_credentials(&missing, &command);
            let wanted = DesiredManifests::read(hub, all, filter).await;
            let found = differences::read(&members, &sources, &wanted, &missing).await;
            let view = |((kept, source), found)| match source {
                VersionSource::Cluster(from) => {
                    text::View::of(kept, found).read_from(from.cluster())
                }
                VersionSource::Works | VersionSource::Missing => text::View::of(kept, found),
            };
            sources.into_iter().zip(found).map(view).collect()
        }
        // Users who can't reach the clusters still see which version each cluster keeps.
        Err(why) => {
            let view = |kept| text::View::of(kept, Err(why.to_string()));
            all.iter().map(view).collect()
        }
    };
    let names = all
        .iter()
        .map(|kept| fleet_name(kept.binding.kind_text(), &ObjectKey::of(&kept.binding).name));
    let text = text::of(
        &views,
        &format!("{command} --accept hub"),
        &format!("{command} --accept cluster{member_flags}"),
    );
    args.output.print(&text, &views, names)
}
