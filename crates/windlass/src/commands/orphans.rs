//! `windlass orphans`: lists, deletes or adopts objects on member clusters that no placement owns, such as the data
//! that an app has left, or what a restored hub does not know.

use std::io::{BufRead, IsTerminal};
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use windlass_api::Time;
use windlass_cluster::clock;
use windlass_frontend::member_credentials::Credentials;
use windlass_frontend::stdio::print_line;
use windlass_frontend::{Failure, suggest};
use windlass_lifecycle::orphans::{
    COMMAND, FIELD_MANAGER, Orphan, OrphanOptions, OrphanSearch, StaleBinding, UncheckedCluster,
    adopt, delete, find, read_members,
};
use windlass_views::naming::fleet_name;
use windlass_views::table::{age, cells, line, table};

use crate::flags::connection::ConnectionFlags;
use crate::flags::members::MemberAccessFlags;
use crate::flags::selection::SelectionFlags;
use crate::flags::{cluster, values};
use crate::terminal::output::Output;

#[derive(clap::Args)]
#[command(
    args_conflicts_with_subcommands = true,
    subcommand_negates_reqs = true,
    after_help = "Examples:
  windlass orphans                                      list orphans on all clusters
  windlass orphans --member-context '{cluster}'         read clusters with an agent through your own contexts
  windlass orphans adopt web-work --cluster east        bring the objects back to the hub, with a placement
  windlass orphans delete web --cluster east            delete what web has left on the cluster, with its data"
)]
pub(crate) struct OrphansArgs {
    #[command(subcommand)]
    command: Option<OrphansCommand>,
    #[command(flatten)]
    list: ListOrphansArgs,
}

#[derive(clap::Args)]
struct ListOrphansArgs {
    /// List only orphans on this cluster.
    #[arg(long, value_parser = cluster::name_parser())]
    cluster: Option<String>,
    #[command(flatten)]
    connection: ConnectionFlags,
    #[command(flatten)]
    members: MemberAccessFlags,
    /// Output format.
    #[arg(long, short, env = "WINDLASS_OUTPUT", default_value = "table")]
    output: Output,
}

#[derive(clap::Subcommand)]
enum OrphansCommand {
    /// Delete the objects of an AppliedWork from its cluster, including claims and their data. Objects that the hub
    /// only took over stay, and so do those that an annotation keeps.
    Delete {
        #[command(flatten)]
        which: OrphanRefArgs,
        /// Don't ask for confirmation.
        #[arg(long, short)]
        yes: bool,
    },
    /// Bring the objects back to the hub, with a placement that selects them. Nothing changes on the cluster.
    Adopt {
        #[command(flatten)]
        which: OrphanRefArgs,
        /// Use the same values as the hub.
        #[command(flatten, next_help_heading = "Use the same values as the hub")]
        selection: Box<SelectionFlags>,
    },
}

/// Which AppliedWork a command is about.
#[derive(clap::Args)]
struct OrphanRefArgs {
    /// The app that has left the objects, or the name of their AppliedWork, as listed.
    name: String,
    /// Cluster of the AppliedWork.
    #[arg(long, value_parser = cluster::name_parser())]
    cluster: String,
    /// How long to wait for the result: 120, 120s or 2m.
    #[arg(long, env = "WINDLASS_TIMEOUT", default_value = "120s", value_parser = values::parse_positive_duration)]
    timeout: Duration,
    #[command(flatten)]
    connection: ConnectionFlags,
    #[command(flatten)]
    members: MemberAccessFlags,
}

impl OrphanRefArgs {
    fn options(&self) -> OrphanOptions {
        OrphanOptions {
            name: self.name.clone(),
            cluster: self.cluster.clone(),
            timeout: self.timeout,
            member_flags: self.members.flags(),
        }
    }

    fn credentials(&self) -> Result<Credentials, Failure> {
        self.members
            .credentials(&self.connection.files(), Some(&self.cluster))
    }
}

pub(crate) async fn run(args: OrphansArgs) -> Result<(), Failure> {
    match args.command {
        None => list(args.list).await,
        Some(OrphansCommand::Delete { which, yes }) => {
            let hub = which.connection.writer(FIELD_MANAGER).await?;
            let confirm = (!yes).then_some(confirm as delete::ConfirmDeletion);
            delete::run(&hub, which.credentials()?, &which.options(), confirm).await
        }
        Some(OrphansCommand::Adopt { which, selection }) => {
            let filter = selection.filter()?;
            let hub = which.connection.writer(FIELD_MANAGER).await?;
            adopt::run(&hub, which.credentials()?, &which.options(), filter).await
        }
    }
}

fn confirm() -> Result<bool, Failure> {
    let input = std::io::stdin();
    if !input.is_terminal() {
        return Err("nothing was changed; without a terminal, confirm with --yes".into());
    }
    print_line("Continue? (yes/no)");
    let mut answer = String::new();
    input.lock().read_line(&mut answer)?;
    Ok(matches!(answer.trim(), "y" | "yes"))
}

/// The list of orphans in JSON or YAML output.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct OrphanListView<'a> {
    orphans: Vec<OrphanView<'a>>,
    /// Bindings whose placement does not exist and has no objects on the cluster.
    bindings: Vec<BindingView<'a>>,
    /// Clusters that could not be checked.
    unasked: &'a [UncheckedCluster],
    /// Bindings and AppliedWorks that can't be read.
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    unreadable: &'a [String],
}

#[derive(Serialize)]
struct BindingView<'a> {
    cluster: &'a str,
    kind: &'a str,
    /// `NAMESPACE/NAME` of a ResourceBinding.
    name: String,
    placement: String,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct OrphanView<'a> {
    cluster: &'a str,
    applied_work: &'a str,
    /// `NAMESPACE/NAME` for a ResourcePlacement; null if the placement is unknown.
    placement: Option<String>,
    objects: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    created: Option<Time>,
}

async fn list(args: ListOrphansArgs) -> Result<(), Failure> {
    let hub = args.connection.writer(FIELD_MANAGER).await?;
    let only = args.cluster.as_deref();
    let command = |cluster: &str| format!("{COMMAND} --cluster {cluster}{}", suggest::flags());
    let retry = command(only.unwrap_or_default());
    let own = args.members.credentials(&args.connection.files(), only)?;
    let members = read_members(&hub, own, only, &retry).await?;
    let found = find(&hub, Arc::clone(&members), only).await?;
    let lacking: Vec<&str> = found.without_credentials.iter().map(|it| &**it).collect();
    let mut text = format_orphans(&found);
    if !lacking.is_empty() {
        let command = format!("{COMMAND}{}", suggest::flags());
        text += &format!(
            "not checked: {}\n",
            members.ask_for_credentials(&lacking, &command)
        );
    }
    let mut unasked = found.unasked.clone();
    unasked.extend(lacking.iter().map(|&cluster| UncheckedCluster {
        cluster: cluster.to_owned(),
        error: members.ask_for_credentials(&[cluster], &command(cluster)),
    }));
    let listed = OrphanListView {
        orphans: found.orphans.iter().map(OrphanView::of).collect(),
        bindings: found.idle.iter().map(BindingView::of).collect(),
        unasked: &unasked,
        unreadable: &found.unreadable,
    };
    let names = found
        .orphans
        .iter()
        .map(|orphan| fleet_name("AppliedWork", &orphan.name));
    args.output.print(&text, &listed, names)
}

impl<'a> BindingView<'a> {
    fn of(idle: &'a StaleBinding) -> Self {
        Self {
            cluster: &idle.cluster,
            kind: &idle.kind,
            name: idle.binding.to_string(),
            placement: idle.placement.to_string(),
        }
    }
}

fn describe_stale_binding(idle: &StaleBinding) -> String {
    let StaleBinding {
        kind,
        binding,
        cluster,
        placement,
    } = idle;
    let within = match binding.namespace.as_str() {
        "" => String::new(),
        namespace => format!(" -n {namespace}"),
    };
    format!(
        "placement {placement} does not exist, and cluster {cluster} has none of its objects; to delete its \
         binding: kubectl delete {kind} {}{within}{}\n",
        binding.name,
        suggest::flags()
    )
}

impl<'a> OrphanView<'a> {
    fn of(orphan: &'a Orphan) -> Self {
        Self {
            cluster: &orphan.cluster,
            applied_work: &orphan.name,
            placement: orphan
                .placement
                .clone()
                .or_else(|| orphan.left_by())
                .map(|it| it.to_string()),
            objects: orphan.entries().len(),
            created: orphan.work.metadata.creation_timestamp.clone(),
        }
    }
}

fn format_orphans(found: &OrphanSearch) -> String {
    let mut text = String::new();
    if found.orphans.is_empty() {
        text += if !found.unreadable.is_empty() {
            "there are no orphans among the objects that can be read\n"
        } else if !found.without_credentials.is_empty() || !found.unasked.is_empty() {
            "there are no orphans on the clusters that were checked\n"
        } else {
            "there are no orphans\n"
        };
    } else {
        let mut rows = vec![cells([
            "CLUSTER",
            "APPLIEDWORK",
            "PLACEMENT",
            "OBJECTS",
            "AGE",
        ])];
        rows.extend(found.orphans.iter().map(|orphan| {
            let view = OrphanView::of(orphan);
            let created = view.created.as_ref();
            vec![
                view.cluster.to_owned(),
                view.applied_work.to_owned(),
                view.placement.clone().unwrap_or_else(|| "-".to_owned()),
                view.objects.to_string(),
                created.map_or_else(|| "-".to_owned(), |time| age(time.0, clock::now())),
            ]
        }));
        text += &table(&rows);
    }
    for idle in &found.idle {
        text += &describe_stale_binding(idle);
    }
    for UncheckedCluster { cluster, error } in &found.unasked {
        text += &format!("checking {cluster} failed: {}\n", line(error));
    }
    for unreadable in &found.unreadable {
        text += &(line(unreadable) + "\n");
    }
    text
}
