//! `windlass diff`: how the objects on the clusters differ from the hub's latest content, or one version from another.

mod report;
mod text;
mod versions;

use std::collections::BTreeMap;
use std::io::IsTerminal;

use futures::StreamExt;
use futures::stream::{self, BoxStream};
use kube::ResourceExt;
use prometheus::Registry;
use windlass_aggregator::readiness::State;
use windlass_api::ObjectKey;
use windlass_api::scoped::Placement;
use windlass_api::text::count;
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_frontend::kubernetes::connect::read_only_hub;
use windlass_frontend::member_clusters::{Members, no_cluster};
use windlass_frontend::objects::existing;
use windlass_frontend::{Failure, stdio, suggest};
use windlass_member::preview::Question;
use windlass_preview::comparison::{Compared, Comparison, Objects, own_credentials, reported};
use windlass_preview::forecast::tenant::{self, Visible};
use windlass_preview::forecast::{self, HubState, Proposal, Target};
use windlass_views::naming;
use windlass_views::placement::readiness;
use windlass_views::table::line;

use self::report::DiffReport;
use crate::exit::ExitError;
use crate::flags::app::{self, AppName};
use crate::flags::connection::ConnectionFlags;
use crate::flags::members::MemberAccessFlags;
use crate::flags::selection::SelectionFlags;
use crate::flags::{cluster, values};

#[derive(clap::Args)]
#[command(after_help = "Examples:
  windlass diff web                       compare all clusters of app web
  windlass diff web --cluster member-1
  windlass diff web --member-context '{cluster}'     use your own contexts, for clusters with an agent
  windlass diff web 3 4                   compare version 3 with version 4
  windlass diff web 3                     compare version 3 with the latest

Lines with - are on the cluster or in FROM, and lines with + are on the hub or in TO. The command changes nothing.

Exit codes: 0 if nothing differs, 1 if something differs, 2 if something could not be compared.")]
pub(crate) struct DiffArgs {
    #[arg(value_name = "APP", help = app::HELP)]
    placement: String,
    /// Instead of the clusters, compare this version with TO, before overrides. windlass history lists the numbers.
    #[arg(conflicts_with_all = ["cluster", "member_kubeconfig", "member_context"], value_parser = values::parse_version)]
    from: Option<u64>,
    /// The version to compare FROM with. Default: the latest.
    #[arg(value_parser = values::parse_version)]
    to: Option<u64>,
    /// Namespace of a ResourcePlacement.
    #[arg(long, short, env = "WINDLASS_NAMESPACE")]
    namespace: Option<String>,
    /// Compare only this cluster.
    #[arg(long, value_parser = cluster::name_parser())]
    cluster: Option<String>,
    /// Output format. Default: table on a terminal, and otherwise wide.
    #[arg(long, short)]
    output: Option<DiffFormat>,
    #[command(flatten)]
    members: MemberAccessFlags,
    #[command(flatten)]
    connection: ConnectionFlags,
    /// Use the same values as the hub.
    #[command(flatten, next_help_heading = "Use the same values as the hub")]
    selection: SelectionFlags,
}

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum DiffFormat {
    /// Each difference once, for all clusters that have it.
    Table,
    /// The differences of each cluster.
    Wide,
}

impl DiffArgs {
    /// Programs read a unified diff with one part for each cluster, so only people get groups.
    fn format(&self) -> DiffFormat {
        self.output
            .unwrap_or(match std::io::stdout().is_terminal() {
                true => DiffFormat::Table,
                false => DiffFormat::Wide,
            })
    }
}

pub(crate) async fn run(args: DiffArgs) -> Result<(), Failure> {
    match print_differences(&args).await {
        Ok(false) => Ok(()),
        Ok(true) => Err(ExitError::failure(1, None)),
        Err(cause) => Err(ExitError::failure(2, Some(cause))),
    }
}

/// Prints the differences, and returns whether there are any.
async fn print_differences(args: &DiffArgs) -> Result<bool, Failure> {
    let namespace = args.namespace.as_deref().unwrap_or_default();
    let name = AppName::parse(&args.placement, namespace, &args.connection)?;
    let files = args.connection.files();
    let hub = read_only_hub(&files, &Registry::new(), name.may_be_namespaced()).await?;
    let key = name.resolve(&hub).await?.placement;
    let Some(placement) = existing(&hub, &key).await? else {
        return Err(app::missing(&hub, &key, &args.placement, "status")
            .await
            .into());
    };
    let Some(from) = args.from else {
        return compare_clusters(&hub, placement, args).await;
    };
    let diff = versions::read_diff(&hub, &key, from, args.to, &args.selection.filter()?).await?;
    print_diff(&diff)?;
    Ok(!diff.is_empty())
}

/// Prints how the clusters differ from the hub, and returns whether any does.
async fn compare_clusters(
    hub: &kube::Client,
    placement: Placement,
    args: &DiffArgs,
) -> Result<bool, Failure> {
    let (key, files) = (ObjectKey::of(&placement), args.connection.files());
    let visible = read_visible_state(hub, placement, args).await?;
    let state = &visible.state;
    let targets = targets_by_cluster(&visible, args.cluster.as_deref())?;
    let own = args.members.credentials(&files, args.cluster.as_deref())?;
    let members = Members::new(hub, state.picture.clusters.clone())?;
    let members = members.with(own).await?;
    // A user who can't read the clusters on the hub can't use the hub's credentials either.
    let can_render = !tenant::may_be_overridden(state);
    let (asked, unread): (BTreeMap<_, _>, BTreeMap<_, _>) =
        targets.into_iter().partition(|(cluster, _)| {
            visible.refusal.is_none() || can_render && members.has_own_credentials(cluster)
        });
    if let Some(refusal) = visible.refusal.as_ref().filter(|_| !unread.is_empty()) {
        let which = match asked.is_empty() {
            true => "",
            false => " that you have no credentials for",
        };
        eprintln!(
            "windlass: this is the last report of each cluster{which}: {}",
            line(refusal)
        );
    }
    let clusters = asked.keys().map(String::as_str);
    let lacking: Vec<&str> = clusters
        .filter(|it| members.lacks_credentials(it))
        .collect();
    // The message for a single cluster has its own advice.
    let command = format!("windlass diff {key}{}", suggest::flags());
    let advice = (lacking.len() > 1).then(|| members.ask_for_credentials(&lacking, &command));
    let comparison = Comparison::new(
        &state.picture.placement,
        Question::Differences,
        Objects::All,
        members,
        None,
    );
    let reports = stream::iter(comparisons_from_status(state, unread));
    let printed =
        print_comparisons(comparison.all(asked).chain(reports).boxed(), args.format()).await;
    printed.map_err(|error| match advice {
        Some(advice) => format!("{error}; {advice}").into(),
        None => error,
    })
}

/// The desired state of each chosen cluster.
fn targets_by_cluster(
    visible: &Visible,
    cluster: Option<&str>,
) -> Result<BTreeMap<String, Target>, Failure> {
    let (state, key) = (&visible.state, visible.state.picture.key());
    let targets = match visible.refusal {
        None => forecast::targets(state),
        Some(_) => tenant::targets(state),
    };
    let mut targets = targets.map_err(ToString::to_string)?;
    let Some(cluster) = cluster else {
        if targets.is_empty() {
            eprintln!("windlass: placement {key} selects no cluster");
        }
        return Ok(targets);
    };
    targets.retain(|name, _| name == cluster);
    if !targets.is_empty() {
        return Ok(targets);
    }
    let mut known = state.picture.clusters.iter();
    if visible.refusal.is_none() && !known.any(|known| known.name_any() == cluster) {
        return Err(no_cluster(cluster).into());
    }
    let flags = suggest::flags();
    Err(format!("placement {key} does not select cluster {cluster}; to see its clusters: windlass plan {key}{flags}").into())
}

/// Builds the results from the placement's status, for a user who can't read the clusters. For that user, only `Ready`
/// proves that no override is pending.
fn comparisons_from_status(state: &HubState, targets: BTreeMap<String, Target>) -> Vec<Compared> {
    let readiness = readiness(&state.picture.placement);
    let doubt = (readiness.state != State::Ready).then(|| {
        format!(
            "the placement is not ready, so the status may be outdated: {}",
            readiness.message
        )
    });
    let one = |(cluster, target): (String, Target)| {
        let why = match tenant::may_be_overridden(state) {
            true => "overrides depend on the cluster's labels, so only a user who can read them can compare more".to_owned(),
            false => own_credentials(&state.picture.key(), &cluster),
        };
        let why = format!(
            "the status lists all differences only with ReportDiff, and within its limits; {why}"
        );
        let mut compared = reported(cluster, target.status.unwrap_or_default(), &why);
        compared.error = compared.error.or_else(|| doubt.clone());
        compared
    };
    targets.into_iter().map(one).collect()
}

/// Prints the differences, and returns whether there are any.
async fn print_comparisons(
    mut results: BoxStream<'_, Compared>,
    output: DiffFormat,
) -> Result<bool, Failure> {
    let (mut differs, mut incomplete, mut report) = (false, 0, DiffReport::default());
    while let Some(compared) = results.next().await {
        let findings = report.add(&compared);
        differs |= findings.differs;
        incomplete += usize::from(findings.is_incomplete);
        if output == DiffFormat::Wide {
            print_report(&std::mem::take(&mut report))?;
        }
    }
    print_report(&report)?;
    match incomplete {
        0 => Ok(differs),
        number => Err(format!(
            "the comparison is incomplete for {}",
            count(number, "cluster")
        )
        .into()),
    }
}

fn print_report(report: &DiffReport) -> Result<(), Failure> {
    for problem in report.problems() {
        eprintln!("windlass: {problem}");
    }
    print_diff(&report.diffs())
}

fn print_diff(diff: &str) -> Result<(), Failure> {
    match stdio::has_colour(&std::io::stdout()) {
        true => stdio::print(&text::colour_diff(diff)),
        false => stdio::print(diff),
    }
}

async fn read_visible_state(
    hub: &kube::Client,
    placement: Placement,
    args: &DiffArgs,
) -> Result<Visible, Failure> {
    let key = ObjectKey::of(&placement);
    let (name, flags) = (naming::placement_text(&key), suggest::flags());
    if placement.metadata.deletion_timestamp.is_some() {
        return Err(format!(
            "{name} is being deleted; to see what happens to its objects: windlass plan {key}{flags}"
        )
        .into());
    }
    let proposal = Proposal {
        placement,
        exists: true,
        filter: args.selection.filter()?,
    };
    let mut visible = tenant::read(hub, proposal)
        .await
        .context("reading the hub")?;
    let unscaled = forecast::ignore_scaling(hub, &mut visible.state).await;
    unscaled.context("reading the hub")?;
    Ok(visible)
}
