//! `windlass recover`: shows the clusters that keep a version of a placement that the hub does not know, for example
//! after a restore from a backup, and lets the user choose which version wins.

use std::time::Duration;

use windlass_api::ObjectKey;
use windlass_cluster::clock;
use windlass_frontend::Failure;
use windlass_frontend::member_clusters::Members;
use windlass_frontend::member_credentials::Credentials;
use windlass_frontend::stdio::print_line;
use windlass_lifecycle::recover::{BindingSelection, FIELD_MANAGER, KeptVersions};
use windlass_plan::selection::rules::ApiFilter;

use crate::flags::app::{self, AppName};
use crate::flags::connection::ConnectionFlags;
use crate::flags::members::MemberAccessFlags;
use crate::flags::selection::SelectionFlags;
use crate::flags::{cluster, namespace, values};
use crate::terminal::output::Output;

#[derive(clap::Args)]
#[command(after_help = "Examples:
  windlass recover                          show the versions that clusters keep, and the differences
  windlass recover web --accept hub         deliver the hub's version of app web
  windlass recover web --accept cluster     bring the cluster's version back to the hub
  windlass recover --member-context '{cluster}'     read clusters with an agent through your own contexts")]
pub(crate) struct RecoverArgs {
    #[arg(value_name = "APP", help = format!("{}. Default: all apps", app::HELP))]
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
    #[arg(long, value_parser = cluster::name_parser())]
    cluster: Option<String>,
    /// Which version to use. Without this flag, the command shows the differences and changes nothing.
    #[arg(long)]
    accept: Option<AcceptedVersion>,
    /// How long to wait for the result: 120, 120s or 2m. With --accept hub, this is the time for each group of
    /// clusters.
    #[arg(long, env = "WINDLASS_TIMEOUT", default_value = "120s", value_parser = values::parse_positive_duration)]
    timeout: Duration,
    #[command(flatten)]
    connection: ConnectionFlags,
    #[command(flatten)]
    members: MemberAccessFlags,
    /// Output format, if you don't use --accept.
    #[arg(long, short, env = "WINDLASS_OUTPUT", default_value = "table")]
    output: Output,
    /// Use the same values as the hub.
    #[command(flatten, next_help_heading = "Use the same values as the hub")]
    selection: SelectionFlags,
}

/// Which version to use.
#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum AcceptedVersion {
    /// The hub's version. It is delivered to the cluster.
    Hub,
    /// The cluster's version. It is brought back to the hub, and nothing changes on the cluster.
    Cluster,
}

impl RecoverArgs {
    fn selection(&self, named: Option<ObjectKey>) -> BindingSelection {
        BindingSelection {
            namespace: match &named {
                Some(placement) => placement.namespace.clone(),
                None => self.namespace.clone(),
            },
            placement: named,
            cluster: self.cluster.clone(),
        }
    }

    fn credentials(&self) -> Result<Credentials, Failure> {
        let hub = self.connection.files();
        self.members.credentials(&hub, self.cluster.as_deref())
    }

    /// This command line without `--accept`, and without the flags for members.
    fn base_command_line(&self) -> String {
        let mut command = "windlass recover".to_owned();
        if let Some(placement) = &self.placement {
            command += &format!(" {placement}");
        }
        if let Some(cluster) = &self.cluster {
            command += &format!(" --cluster {cluster}");
        }
        command + &namespace::suggested_flags(&self.namespace)
    }
}

pub(crate) async fn run(args: RecoverArgs) -> Result<(), Failure> {
    let name = args.placement.as_deref();
    let name = name.map(|word| AppName::parse(word, &args.namespace, &args.connection));
    let name = name.transpose()?;
    let hub = args.connection.writer(FIELD_MANAGER).await?;
    let of = args.selection(match name {
        Some(name) => Some(name.resolve(hub.client()).await?.placement),
        None => None,
    });
    let until = clock::monotonic() + args.timeout;
    let kept = KeptVersions::read(&hub, &of).await?;
    let has_nothing_to_show = kept.is_empty() && args.output.is_text();
    if !kept.is_complete() && args.accept.is_none() && !has_nothing_to_show {
        show(&args, &kept, &args.selection.filter()?).await?;
    }
    kept.require_complete()?;
    if has_nothing_to_show {
        print_line("the hub knows the version on every cluster: there is nothing to decide");
        return Ok(());
    }
    let filter = args.selection.filter()?;
    match args.accept {
        None => show(&args, &kept, &filter).await,
        Some(AcceptedVersion::Hub) => kept.accept_hub_version(args.timeout).await,
        Some(AcceptedVersion::Cluster) => {
            let members = Members::of(hub.client()).await?;
            let members = members.with(args.credentials()?).await?;
            kept.accept_cluster_version(members, filter, &args.base_command_line(), until)
                .await
        }
    }
}

async fn show(
    args: &RecoverArgs,
    kept: &KeptVersions<'_>,
    filter: &ApiFilter,
) -> Result<(), Failure> {
    let (command, own) = (args.base_command_line(), args.credentials()?);
    let report = kept
        .compare(own, filter, &command, args.members.flags())
        .await?;
    args.output.print(&report.text, &report.views, report.names)
}
