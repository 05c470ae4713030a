//! `windlass diff`: how the objects on the clusters differ from the hub's latest content.

pub mod text;

use std::path::PathBuf;

use futures::StreamExt;
use prometheus::Registry;
use windlass_api::ObjectKey;
use windlass_api::scoped::Placement;
use windlass_api::text::count;
use windlass_cluster::{ConnectOptions, RequestCounter, connect};
use windlass_hub::preview::{self, HubState, Proposal};
use windlass_member::preview::Question;

use crate::cli::{self, Exit, Failure, api_failure};
use crate::comparison::{Comparison, Objects};
use crate::connection::{self, Connection};
use crate::members::Members;
use crate::placeable::Placeable;
use crate::plan::{existing, reader};
use crate::table::line;

#[derive(clap::Args)]
#[command(after_help = "Examples:
  windlass diff web                       compare all clusters of placement web
  windlass diff web --cluster member-1

Lines with - are on the cluster, and lines with + are on the hub. The command changes nothing.

Exit codes: 0 if nothing differs, 1 if something differs, 2 if something could not be compared.")]
pub struct Args {
    /// Name of the placement; for a ResourcePlacement, NAMESPACE/NAME, or NAME with -n.
    placement: String,
    /// Namespace of a ResourcePlacement.
    #[arg(long, short, env = "WINDLASS_NAMESPACE")]
    namespace: Option<String>,
    /// Compare only this cluster.
    #[arg(long)]
    cluster: Option<String>,
    /// Kubeconfig of that cluster. Default: the credentials that the hub has for it.
    #[arg(long, requires = "cluster")]
    member_kubeconfig: Option<PathBuf>,
    /// Context of that cluster.
    #[arg(long, requires = "cluster")]
    member_context: Option<String>,
    #[command(flatten)]
    connection: Connection,
    /// Use the same values as the hub.
    #[command(flatten, next_help_heading = "Use the same values as the hub")]
    placeable: Placeable,
}

pub async fn run(args: Args) -> Result<(), Failure> {
    match print_differences(&args).await {
        Ok(false) => Ok(()),
        Ok(true) => Err(Exit {
            code: 1,
            cause: None,
        }
        .into()),
        Err(cause) => Err(Exit {
            code: 2,
            cause: Some(cause),
        }
        .into()),
    }
}

/// Returns whether anything differs.
async fn print_differences(args: &Args) -> Result<bool, Failure> {
    let hub = reader(&args.connection.files(), &Registry::new()).await?;
    let state = read(&hub, args).await?;
    let mut targets = preview::targets(&state).map_err(ToString::to_string)?;
    let key = state.picture.key();
    if let Some(cluster) = &args.cluster {
        targets.retain(|name, _| name == cluster);
        if targets.is_empty() {
            return Err(format!(
                "placement {key} does not select cluster {cluster}; windlass plan says why"
            )
            .into());
        }
    } else if targets.is_empty() {
        eprintln!("windlass: placement {key} selects no cluster");
    }
    let (file, context) = (
        args.member_kubeconfig.as_deref(),
        args.member_context.as_deref(),
    );
    let member = match connection::member(&args.connection.files(), file, context) {
        Some(files) => {
            let options = ConnectOptions::new("member").reading();
            let requests = RequestCounter::new(&Registry::new())?;
            Some(connect(files.read()?, &options, &requests).await?)
        }
        None => None,
    };
    let comparison = Comparison {
        placement: &state.picture.placement,
        question: Question::Differences,
        objects: Objects::All,
        members: Members::new(&hub, state.picture.clusters.clone())?,
        member,
    };
    let (mut differs, mut incomplete) = (false, 0);
    let mut results = comparison.all(targets);
    while let Some(compared) = results.next().await {
        let text = text::of(&compared);
        differs |= !text.is_empty();
        cli::print(&if cli::has_colour(&std::io::stdout()) {
            text::coloured(&text)
        } else {
            text
        })?;
        let objects = compared.objects.iter();
        let errors = objects.filter_map(|of| Some(format!("{}: {}", of.id, of.problem.as_ref()?)));
        let errors: Vec<String> = errors.chain(compared.error).collect();
        incomplete += usize::from(!errors.is_empty());
        let objects = compared.objects.iter();
        let warnings =
            objects.filter_map(|of| Some(format!("warning: {}: {}", of.id, of.warning.as_ref()?)));
        for error in warnings.chain(errors) {
            eprintln!("windlass: {}: {}", compared.cluster, line(&error));
        }
    }
    match incomplete {
        0 => Ok(differs),
        number => Err(format!(
            "the comparison is incomplete for {}",
            count(number, "cluster")
        )
        .into()),
    }
}

async fn read(hub: &kube::Client, args: &Args) -> Result<HubState, Failure> {
    let given = (
        args.namespace.as_deref().unwrap_or_default(),
        &*args.placement,
    );
    let (namespace, name) = args.placement.split_once('/').unwrap_or(given);
    let key = ObjectKey::namespaced(namespace, name);
    let kind = Placement::default().within(namespace).kind_text();
    let placement = existing(hub, &key).await?;
    let placement = placement
        .ok_or_else(|| format!("there is no {kind} {key}; windlass status lists the placements"))?;
    if placement.metadata.deletion_timestamp.is_some() {
        return Err(format!(
            "{kind} {key} is being deleted; windlass plan shows what happens to its objects"
        )
        .into());
    }
    let proposal = Proposal {
        placement,
        exists: true,
        filter: args.placeable.filter()?,
    };
    let state = preview::read(hub, proposal).await;
    state.map_err(|error| api_failure("reading the hub", &error))
}
