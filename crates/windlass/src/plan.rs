//! `windlass plan`: what a placement would do, without doing it.

pub mod deletions;
pub mod ending;
pub mod input;
pub mod proposal;
mod switch;
pub mod text;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use kube::{Api, Client};
use prometheus::Registry;
use serde::Serialize;
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, Time};
use windlass_cluster::client::retrying;
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::{ApiError, ConnectOptions, RequestCounter, clock, connect};
use windlass_hub::ApiFilter;
use windlass_hub::caches::scoped::api_in;
use windlass_hub::preview::deletions::Deletion;
use windlass_hub::preview::{self, Preview, Proposal};

use self::input::Input;
use crate::cli::{self, Failure, api_failure};
use crate::connection::Connection;
use crate::output::{Output, fleet_name};
use crate::placeable::Placeable;

#[derive(clap::Args)]
#[command(after_help = "Examples:
  windlass plan -f placement.yaml               preview a new or changed placement
  windlass plan web --set spec.policy.numberOfClusters=5
  windlass plan web -n team -f changed.yaml -o json
  windlass plan web --delete -f renamed.yaml    preview the deletion of web, after renamed.yaml is applied

The command changes nothing. It does not check rules that only the API server can check; for these, use
kubectl apply --dry-run=server.")]
pub struct Args {
    /// Name of an existing placement; not needed with --file, unless the file contains several.
    placement: Option<String>,
    /// Namespace of a ResourcePlacement; without it, PLACEMENT is a ClusterResourcePlacement.
    #[arg(long, short, env = "WINDLASS_NAMESPACE")]
    namespace: Option<String>,
    /// Manifest of the new or changed placement; - reads standard input.
    #[arg(long, short, env = "WINDLASS_FILE")]
    file: Option<PathBuf>,
    /// Change a field, such as spec.policy.numberOfClusters=5; can be repeated. The value is YAML; null removes the
    /// field.
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<String>,
    /// Preview the deletion of PLACEMENT. Nothing is deleted.
    #[arg(long, requires = "placement")]
    delete: bool,
    #[command(flatten)]
    connection: Connection,
    /// Output format.
    #[arg(long, short, env = "WINDLASS_OUTPUT", default_value = "table")]
    output: Output,
    /// Show the manifests as each cluster would get them.
    #[arg(long, env = "WINDLASS_MANIFESTS")]
    manifests: bool,
    /// Show every cluster, including all that are not picked.
    #[arg(long, env = "WINDLASS_ALL")]
    all: bool,
    /// Use the same values as the hub.
    #[command(flatten, next_help_heading = "Use the same values as the hub")]
    placeable: Placeable,
}

/// The view model of a plan. The command prints it, and the dashboard draws it.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct View {
    #[serde(flatten)]
    pub preview: Preview,
    /// What a switch from ReportDiff to an apply does on each cluster.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    switch_to_apply: Vec<switch::Switch>,
    /// The objects that are deleted or recreated, and those that stay although the placement drops them.
    pub deletions: Vec<Deletion>,
    /// What was passed over in the manifest, or could not be read.
    pub warnings: Vec<String>,
}

/// The complete output for a placement.
#[derive(Serialize)]
struct Report<'a> {
    #[serde(flatten)]
    view: &'a View,
    /// Requests that were sent to the hub, by verb.
    requests: BTreeMap<String, u64>,
}

impl View {
    /// Reads the hub, and plans. `set` has changes as `PATH=VALUE`.
    pub async fn read(
        client: &Client,
        input: Input,
        set: &[String],
        filter: ApiFilter,
    ) -> Result<Self, Failure> {
        let (mut proposal, mut warnings) = propose(client, input.subject, set, &filter).await?;
        if input.deletes {
            let since = &mut proposal.placement.metadata.deletion_timestamp;
            since.get_or_insert(Time(clock::now()));
        }
        let mut others = Vec::new();
        for other in input.others {
            let key = other.key.clone();
            let other = propose(client, other, &[], &filter).await;
            let (other, unknown) = other.map_err(|error| format!("placement {key}: {error}"))?;
            warnings.extend(
                unknown
                    .iter()
                    .map(|text| format!("placement {key}: {text}")),
            );
            others.push(other);
        }
        let live = preview::read(client, proposal).await;
        let live = live.map_err(|error| api_failure("reading the hub", &error))?;
        // Simulating a rollout over a large fleet takes seconds.
        let simulate = move || {
            let preview = preview::preview(&live, clock::now());
            if let Some(decided) = &preview.decided {
                warnings.extend(preview::timing_warning(&live, &decided.rollout));
            }
            (preview, warnings, live)
        };
        let (preview, mut warnings, live) = clock::spawn_blocking("plan", simulate).await?;
        let switch_to_apply = match preview.decided {
            Some(_) => switch::read(client, &live).await?,
            None => Vec::new(),
        };
        let deletions = preview::deletions::read(client, Arc::new(live), others).await;
        let deletions = deletions.map_err(|error| api_failure("reading the hub", &error))?;
        warnings.extend(deletions.warnings);
        Ok(Self {
            preview,
            switch_to_apply,
            deletions: deletions.objects,
            warnings,
        })
    }

    /// Removes the manifests, which contain the values of Secrets.
    pub fn leave_out_manifests(&mut self) {
        if let Some(decided) = &mut self.preview.decided {
            decided.leave_out_manifests();
        }
    }

    /// What a switch from ReportDiff to an apply does, as a table; empty without a switch.
    pub fn switch_text(&self) -> String {
        switch::text(&self.switch_to_apply)
    }
}

/// The placement as it would be stored, and what was passed over in its manifest.
async fn propose(
    client: &Client,
    wanted: proposal::Wanted,
    set: &[String],
    filter: &ApiFilter,
) -> Result<(Proposal, Vec<String>), Failure> {
    let existing = existing(client, &wanted.key).await?;
    let made = proposal::make(wanted, existing.as_ref(), set)?;
    let proposal = Proposal {
        placement: made.placement,
        exists: existing.is_some(),
        filter: filter.clone(),
    };
    Ok((proposal, made.warnings))
}

pub async fn run(args: Args) -> Result<(), Failure> {
    let kubeconfig = args.connection.files();
    let registry = Registry::new();
    let client = reader(&kubeconfig, &registry).await?;
    let filter = args.placeable.filter()?;
    let manifests = args.file.as_deref().map(proposal::read_file).transpose()?;
    let manifests = manifests.unwrap_or_default();
    let which = (args.placement.as_deref(), args.namespace.as_deref());
    let usual = client.default_namespace();
    let input = match args.delete {
        true => Input::deletion(manifests, which, usual)?,
        false => Input::change(&client, manifests, which, usual).await?,
    };
    let mut view = View::read(&client, input, &args.set, filter).await?;
    if !args.manifests {
        view.leave_out_manifests();
    }
    let preview = &view.preview;
    let undecided = preview.decided.is_none() && preview.deleting.is_none();
    let all = args.all || args.output == Output::Wide;
    let text = match args.delete {
        true => text::of_deletion(preview, &view.warnings, &view.deletions),
        false => text::of(preview, &view.warnings, all) + &view.switch_text(),
    };
    let text = text + &deletions::text(&view.deletions, all);
    let report = Report {
        view: &view,
        requests: requests(&registry),
    };
    args.output
        .print(&text, &report, [fleet_name(&preview.kind, &preview.name)])?;
    if undecided {
        return Err("no decision is possible; the condition says why".into());
    }
    Ok(())
}

/// A client that only reads, on what is known to be a hub.
pub async fn reader(kubeconfig: &Files, registry: &Registry) -> Result<Client, Failure> {
    let options = ConnectOptions::new("hub").reading();
    let requests = RequestCounter::new(registry)?;
    let client = retrying(connect(kubeconfig.read()?, &options, &requests).await?);
    cli::require_hub(&client, kubeconfig).await?;
    Ok(client)
}

/// The placement with that key, if there is one.
pub async fn existing(client: &Client, key: &ObjectKey) -> Result<Option<Placement>, Failure> {
    let api: Api<Placement> = api_in(client.clone(), &key.namespace);
    let found = api.get_opt(&key.name).await.map_err(ApiError::from_kube);
    found.map_err(|error| api_failure("reading the placement", &error))
}

/// What was sent so far, by verb.
fn requests(registry: &Registry) -> BTreeMap<String, u64> {
    let mut sent = BTreeMap::new();
    for family in registry.gather() {
        for metric in family.get_metric() {
            let verb = metric
                .get_label()
                .iter()
                .find(|label| label.name() == "verb");
            let verb = verb.map_or("other", |label| label.value()).to_owned();
            // Counts are whole numbers, far below the limit of a float.
            *sent.entry(verb).or_default() += metric.get_counter().get_value() as u64;
        }
    }
    sent
}
