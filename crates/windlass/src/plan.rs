//! `windlass plan`: what a placement would do, without doing it.

pub mod deletions;
pub mod ending;
pub mod input;
mod outline;
pub mod proposal;
mod switch;
pub mod text;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use kube::{Api, Client};
use prometheus::Registry;
use serde::Serialize;
use serde_json::Value;
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, Time};
use windlass_cluster::client::retrying;
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::{ConnectOptions, RequestCounter, clock, connect};
use windlass_hub::ApiFilter;
use windlass_hub::caches::scoped::api_in;
use windlass_hub::preview::deletions::Deletion;
use windlass_hub::preview::tenant::{self, Outline};
use windlass_hub::preview::{self, HubState, Preview, Proposal};

use self::input::Input;
use crate::cli::{self, Failure, api_failure};
use crate::connection::Connection;
use crate::output::{Output, fleet_name};
use crate::placeable::Placeable;
use crate::reference::{PLACEMENTS, Reference};
use crate::{left_out, status, unreadable};

#[derive(clap::Args)]
#[command(after_help = "Examples:
  windlass plan -f placement.yaml               preview a new or changed placement
  windlass plan web --set spec.policy.numberOfClusters=5
  windlass plan web -n team -f changed.yaml -o json
  windlass plan web --delete -f renamed.yaml    preview the deletion of web, after renamed.yaml is applied

The command changes nothing. It does not check rules that only the API server can check; for these, use
kubectl apply --dry-run=server.")]
pub struct Args {
    /// An existing placement: NAME, crp/NAME, rp/NAME or NAMESPACE/NAME. Not needed with --file, unless the file
    /// contains several.
    placement: Option<String>,
    /// Namespace of a ResourcePlacement; without it, PLACEMENT is a ClusterResourcePlacement.
    #[arg(long, short, env = "WINDLASS_NAMESPACE")]
    namespace: Option<String>,
    /// Manifest of the new or changed placement, or a folder with manifests; - reads standard input. Can be repeated.
    #[arg(long, short, env = "WINDLASS_FILE")]
    file: Vec<PathBuf>,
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
    /// Show every cluster, including all that are not picked, and all that is left out.
    #[arg(long, env = "WINDLASS_ALL")]
    all: bool,
    /// Use the same values as the hub.
    #[command(flatten, next_help_heading = "Use the same values as the hub")]
    placeable: Placeable,
}

impl Args {
    pub fn check(&self) -> Result<(), Failure> {
        match (&self.placement, &self.file[..]) {
            (None, []) => Err(proposal::UNNAMED.into()),
            _ => Ok(()),
        }
    }

    /// The namespace that the arguments choose for the placement. `rp/app` may leave that to its manifest.
    fn namespace(
        &self,
        named: Option<&Reference>,
        manifests: &[Value],
    ) -> Result<Option<String>, Failure> {
        let chosen = self.namespace.as_deref();
        let Some(named) = named.filter(|named| !named.is_bare()) else {
            return Ok(chosen.map(str::to_owned));
        };
        let mut own = manifests.iter().map(|manifest| &manifest["metadata"]);
        let of_manifest = own.find_map(|own| {
            own["namespace"]
                .as_str()
                .filter(|namespace| !namespace.is_empty() && own["name"] == *named.name)
        });
        let chosen = chosen.or(of_manifest.filter(|_| named.namespace.is_none()));
        let key = named.key(chosen.unwrap_or_default(), &self.connection)?;
        Ok(Some(key.namespace).filter(|namespace| !namespace.is_empty()))
    }
}

/// The view model of a plan. The command prints it, and the dashboard draws it.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct View {
    #[serde(flatten)]
    pub preview: Preview,
    /// In place of the decisions, for a user who can't read the clusters.
    #[serde(skip_serializing_if = "Option::is_none")]
    outline: Option<Outline>,
    /// What a switch from ReportDiff to an apply does on each cluster.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    switch_to_apply: Vec<switch::Switch>,
    /// The objects that are deleted or recreated, and those that stay although the placement drops them.
    pub deletions: Vec<Deletion>,
    /// What was passed over in the manifest, or could not be read.
    pub warnings: Vec<String>,
    /// The placement as it would be.
    #[serde(skip)]
    placement: Arc<Placement>,
}

/// The complete output for a placement.
#[derive(Serialize)]
struct Report<'a> {
    #[serde(flatten)]
    view: &'a View,
    /// What the selectors match and clusters don't get.
    #[serde(rename = "leftOut")]
    left_out: Vec<left_out::Row>,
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
        let visible = tenant::read(client, proposal).await;
        let visible = visible.map_err(|error| api_failure("reading the hub", &error))?;
        let mut view = match visible.refusal {
            None => Self::of_fleet(client, visible.state, others).await?,
            Some(refusal) => Self::of_namespace(client, visible.state, others, &refusal).await?,
        };
        view.warnings.splice(..0, warnings);
        Ok(view)
    }

    /// What does not depend on the clusters.
    async fn of_namespace(
        client: &Client,
        live: HubState,
        others: Vec<Proposal>,
        refusal: &str,
    ) -> Result<Self, Failure> {
        let placement = Arc::clone(&live.picture.placement);
        let mut preview = preview::preview(&live, clock::now());
        // These decisions are about stand-ins.
        let outline = preview.decided.take().and_then(|_| tenant::outline(&live));
        preview.scheduled.take_if(|_| outline.is_some());
        let deletions = preview::deletions::read(client, Arc::new(live), others).await;
        let mut deletions = deletions.map_err(|error| api_failure("reading the hub", &error))?;
        deletions
            .objects
            .retain(|deletion| deletion.effect.cause != "override");
        deletions.warnings.insert(0, outline::warning(refusal));
        Ok(Self {
            preview,
            outline,
            switch_to_apply: Vec::new(),
            deletions: deletions.objects,
            warnings: deletions.warnings,
            placement,
        })
    }

    async fn of_fleet(
        client: &Client,
        live: HubState,
        others: Vec<Proposal>,
    ) -> Result<Self, Failure> {
        let placement = Arc::clone(&live.picture.placement);
        let mut warnings = Vec::new();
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
            outline: None,
            switch_to_apply,
            deletions: deletions.objects,
            warnings,
            placement,
        })
    }

    /// Removes the manifests, which contain the values of Secrets.
    pub fn leave_out_manifests(&mut self) {
        if let Some(decided) = &mut self.preview.decided {
            decided.leave_out_manifests();
        }
        if let Some(outline) = &mut self.outline {
            outline.manifests = None;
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

/// Connects, and finds out which placement the arguments mean.
async fn input(args: &Args, registry: &Registry) -> Result<(Client, Input), Failure> {
    let named = args
        .placement
        .as_deref()
        .map(|word| Reference::parse(word, &PLACEMENTS));
    let named = named.transpose()?;
    let manifests = proposal::read_files(&args.file)?;
    let namespace = args.namespace(named.as_ref(), &manifests)?;
    let is_namespaced = namespace.is_some()
        || manifests
            .iter()
            .any(|manifest| manifest["kind"] == "ResourcePlacement");
    let client = reader(&args.connection.files(), registry, is_namespaced).await?;
    let which = (
        named.as_ref().map(|named| &*named.name),
        namespace.as_deref(),
    );
    let usual = client.default_namespace();
    let input = match args.delete {
        true => Input::deletion(manifests, which, usual)?,
        false => Input::change(&client, manifests, which, usual).await?,
    };
    let key = &input.subject.key;
    if named.is_some_and(|named| !named.matches(key)) {
        return Err(format!(
            "the manifest is for {}, which has another kind",
            status::text(key)
        )
        .into());
    }
    Ok((client, input))
}

pub async fn run(args: Args) -> Result<(), Failure> {
    let (registry, filter) = (Registry::new(), args.placeable.filter()?);
    let (client, input) = input(&args, &registry).await?;
    let mut view = View::read(&client, input, &args.set, filter.clone()).await?;
    let mut left_out = Vec::new();
    if view.preview.decided.is_some() || view.outline.is_some() {
        match left_out::read(&client, &view.placement, filter).await {
            Ok(rows) => left_out = rows,
            Err(warning) => view.warnings.push(warning),
        }
    }
    if !args.manifests {
        view.leave_out_manifests();
    }
    let preview = &view.preview;
    let undecided =
        preview.decided.is_none() && preview.deleting.is_none() && view.outline.is_none();
    let all = args.all || args.output == Output::Wide;
    let text = match args.delete {
        true => text::of_deletion(preview, &view.warnings, &view.deletions),
        false => {
            let outline = view.outline.as_ref().map(outline::text).transpose()?;
            text::of(preview, &view.warnings, all)
                + &outline.unwrap_or_default()
                + &left_out::text(&left_out, all)
                + &view.switch_text()
        }
    };
    let text = text + &deletions::text(&view.deletions, all);
    let report = Report {
        view: &view,
        left_out,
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
pub async fn reader(
    kubeconfig: &Files,
    registry: &Registry,
    is_namespaced: bool,
) -> Result<Client, Failure> {
    let options = ConnectOptions::new("hub").reading();
    let requests = RequestCounter::new(registry)?;
    let client = retrying(connect(kubeconfig.read()?, &options, &requests).await?);
    cli::require_hub_for(&client, kubeconfig, is_namespaced).await?;
    Ok(client)
}

/// The placement with that key, if there is one.
pub async fn existing(client: &Client, key: &ObjectKey) -> Result<Option<Placement>, Failure> {
    let api: Api<Placement> = api_in(client.clone(), &key.namespace);
    let found = unreadable::get(&api, &key.name).await;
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
