//! `windlass plan`: previews a change of a placement.

use std::collections::BTreeMap;
use std::path::PathBuf;

use kube::Client;
use prometheus::Registry;
use serde::Serialize;
use serde_json::Value;
use windlass_client::Failure;
use windlass_client::plan::files::Files;
use windlass_client::plan::input::Input;
use windlass_client::plan::without::{Subject, WhatIf};
use windlass_client::plan::{View, left_out, proposal};
use windlass_views::naming::{self, fleet_name};
use windlass_views::reference::{PLACEMENTS, Reference};

use crate::exit::Exit;
use crate::flags::connection::Connection;
use crate::flags::members::MemberAccess;
use crate::flags::reference;
use crate::flags::selection::SelectionFlags;
use crate::kubernetes::connect::reader;
use crate::terminal::output::Output;

#[derive(clap::Args)]
#[command(after_help = "Examples:
  windlass plan -f placement.yaml               preview a new or changed placement
  windlass plan web --set spec.policy.numberOfClusters=5
  windlass plan web -n team -f changed.yaml -o json
  windlass plan web --delete -f renamed.yaml    preview the deletion of web, after renamed.yaml is applied
  windlass plan --without east                  preview what happens to all placements if cluster east fails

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
    /// Classes, update strategies and dependencies in it count as applied.
    #[arg(long, short, env = "WINDLASS_FILE")]
    file: Vec<PathBuf>,
    /// Change a field, such as spec.policy.numberOfClusters=5; can be repeated. The value is YAML; null removes the
    /// field.
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<String>,
    /// Preview the deletion of PLACEMENT. Nothing is deleted.
    #[arg(long, requires = "placement")]
    delete: bool,
    /// Preview what happens if this cluster fails; can be repeated. Without PLACEMENT, this covers all placements.
    #[arg(long, value_name = "CLUSTER", conflicts_with_all = ["delete", "manifests"])]
    without: Vec<String>,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    members: MemberAccess,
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
    selection: SelectionFlags,
}

impl Args {
    pub fn check(&self) -> Result<(), Failure> {
        match (&self.placement, &self.file[..]) {
            (None, []) if self.without.is_empty() => Err(proposal::UNNAMED.into()),
            (None, _) if !self.without.is_empty() && !self.set.is_empty() => {
                Err(Exit::usage("with --without, --set needs the name of a placement").into())
            }
            _ => Ok(()),
        }
    }

    /// The placement's namespace according to the arguments. With `rp/app`, the manifest may set it instead.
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
        let key = reference::key(named, chosen.unwrap_or_default(), &self.connection)?;
        Ok(Some(key.namespace).filter(|namespace| !namespace.is_empty()))
    }
}

/// The complete output for a placement.
#[derive(Serialize)]
struct Report<'a> {
    #[serde(flatten)]
    view: &'a View,
    /// Objects that match the selectors, but are not placed.
    #[serde(rename = "leftOut")]
    left_out: Vec<left_out::Row>,
    /// Requests that were sent to the hub, by verb.
    requests: BTreeMap<String, u64>,
}

/// Connects, and finds out which placement the arguments mean.
async fn input(args: &Args, registry: &Registry) -> Result<(Client, Input), Failure> {
    let named = args
        .placement
        .as_deref()
        .map(|word| reference::parse(word, &PLACEMENTS));
    let named = named.transpose()?;
    let files = Files::read(&args.file, named.is_some())?;
    let manifests = files.placements;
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
    let key = input.key();
    if named.is_some_and(|named| !named.matches(key)) {
        return Err(format!(
            "the manifest is for {}, which has another kind",
            naming::placement_text(key)
        )
        .into());
    }
    Ok((client, input.with(files.others)))
}

/// Answers "what if these clusters fail?".
async fn what_if(args: &Args) -> Result<(), Failure> {
    let (registry, filter) = (Registry::new(), args.selection.filter()?);
    let (client, subject) = if args.placement.is_some() {
        let (client, input) = input(args, &registry).await?;
        (client, Subject::One(input, args.set.clone()))
    } else {
        let files = Files::read(&args.file, true)?;
        let client = reader(&args.connection.files(), &registry, true).await?;
        let namespace = args.namespace.clone().filter(|it| !it.is_empty());
        (client, Subject::Fleet(files, namespace))
    };
    let answer = WhatIf::read(&client, &args.without, subject, &filter).await?;
    let text = answer.text(args.all || args.output == Output::Wide);
    args.output.print(&text, &answer, answer.names())
}

pub async fn run(args: Args) -> Result<(), Failure> {
    if !args.without.is_empty() {
        return what_if(&args).await;
    }
    let (registry, filter) = (Registry::new(), args.selection.filter()?);
    let (client, input) = input(&args, &registry).await?;
    let own = args.members.credentials(&args.connection.files(), None)?;
    let mut view = View::read_with(&client, input, &args.set, filter.clone(), own).await?;
    let left_out = view.read_left_out(&client, filter).await;

    if !args.manifests {
        view.leave_out_manifests();
    }
    let preview = &view.preview;

    let all = args.all || args.output == Output::Wide;
    let text = view.text(&left_out, args.delete, all)?;

    let report = Report {
        view: &view,
        left_out,
        requests: requests(&registry),
    };
    args.output
        .print(&text, &report, [fleet_name(&preview.kind, &preview.name)])?;
    if !view.is_decided() && preview.deleting.is_none() {
        return Err("no decision is possible; the condition says why".into());
    }
    Ok(())
}

/// Counts the requests so far, by verb.
fn requests(registry: &Registry) -> BTreeMap<String, u64> {
    let mut sent = BTreeMap::new();
    for family in registry.gather() {
        for metric in family.get_metric() {
            let verb = metric
                .get_label()
                .iter()
                .find(|label| label.name() == "verb");
            let verb = verb.map_or("other", |label| label.value()).to_owned();
            // The cast is exact: the counts are whole numbers, far below a float's precision limit.
            *sent.entry(verb).or_default() += metric.get_counter().get_value() as u64;
        }
    }
    sent
}
