//! `windlass plan`: previews a change of a placement.

use std::path::PathBuf;

use kube::Client;
use prometheus::Registry;
use serde_json::Value;
use windlass_client::Failure;
use windlass_client::plan::files::Files;
use windlass_client::plan::input::Input;
use windlass_client::plan::proposal;
use windlass_client::plan::review::{Applying, Plan, Review};
use windlass_client::plan::without::{Subject, WhatIf};
use windlass_cluster::files::{self, located};
use windlass_views::naming;
use windlass_views::reference::{PLACEMENTS, Reference};

use crate::exit::Exit;
use crate::flags::connection::Connection;
use crate::flags::members::MemberAccess;
use crate::flags::reference;
use crate::flags::selection::SelectionFlags;
use crate::kubernetes::connect::reader;
use crate::plans::{Format, Shown};

#[derive(clap::Args)]
#[allow(clippy::struct_excessive_bools, reason = "they are flags")]
#[command(after_help = "Examples:
  windlass plan -f placement.yaml               preview a new or changed placement
  windlass plan -R -f apps/ -o markdown         preview a pull request, for all placements that it changes
  windlass plan web --set spec.policy.numberOfClusters=5
  windlass plan web -n team -f changed.yaml -o json
  windlass plan web --delete -f renamed.yaml    preview the deletion of web, after renamed.yaml is applied
  windlass plan --without east                  preview what happens to all placements if cluster east fails

The command changes nothing. It does not check rules that only the API server can check; for these, use
kubectl apply --dry-run=server.")]
pub struct Args {
    /// An existing placement: NAME, crp/NAME, rp/NAME or NAMESPACE/NAME. Without it, the plan is about the placements
    /// that --file has or changes.
    placement: Option<String>,
    /// Namespace of a ResourcePlacement; without it, PLACEMENT is a ClusterResourcePlacement.
    #[arg(long, short, env = "WINDLASS_NAMESPACE")]
    namespace: Option<String>,
    /// A file or a folder with manifests; - reads standard input. Can be repeated. Placements, the app's objects,
    /// envelopes, overrides, Addons, classes and update strategies in it count as applied.
    #[arg(long, short, env = "WINDLASS_FILE")]
    file: Vec<PathBuf>,
    /// Also read the subfolders of folders.
    #[arg(long, short = 'R')]
    recursive: bool,
    /// Treat the selected objects that the files lack as deleted from the hub, except for Namespaces and CRDs.
    #[arg(long, requires = "file")]
    prune: bool,
    /// Path of the Helm binary that renders the charts of Addons. Default: `helm` in PATH.
    #[arg(long, env = "WINDLASS_HELM_BINARY", value_name = "PATH")]
    helm_binary: Option<PathBuf>,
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
    output: Format,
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

    fn named(&self) -> Result<Option<Reference>, Failure> {
        let word = self.placement.as_deref();
        Ok(word
            .map(|word| reference::parse(word, &PLACEMENTS))
            .transpose()?)
    }

    fn review(&self) -> Result<Review, Failure> {
        if self.file.is_empty() {
            return Ok(Review::default());
        }
        let paths = if self.recursive {
            located::files(&self.file)?
        } else {
            self.file.clone()
        };
        let values: Result<Vec<_>, _> = paths.iter().map(|path| files::read(path)).collect();
        let names = Vec::from_iter(self.file.iter().map(|path| path.to_string_lossy()));
        let review = Review::of(
            values?.concat(),
            self.placement.is_some() || !self.without.is_empty(),
        );
        Ok(review.map_err(|why| format!("{}: {why}", names.join(", ")))?)
    }

    async fn connect(&self, review: &Review, registry: &Registry) -> Result<Client, Failure> {
        let manifests = &review.files.placements;
        let is_namespaced = self.namespace(self.named()?.as_ref(), manifests)?.is_some()
            || manifests.iter().any(|it| it["kind"] == "ResourcePlacement")
            || self.placement.is_none() && manifests.is_empty();
        reader(&self.connection.files(), registry, is_namespaced).await
    }

    /// Finds out which placement the arguments mean.
    async fn input(&self, client: &Client, files: &Files) -> Result<Input, Failure> {
        let (named, manifests) = (self.named()?, files.placements.clone());
        let namespace = self.namespace(named.as_ref(), &manifests)?;
        let which = (
            named.as_ref().map(|named| &*named.name),
            namespace.as_deref(),
        );
        let usual = client.default_namespace();
        let input = match self.delete {
            true => Input::deletion(manifests, which, usual)?,
            false => Input::change(client, manifests, which, usual).await?,
        };
        let key = input.key();
        if named.is_some_and(|named| !named.matches(key)) {
            return Err(format!(
                "the manifest is for {}, which has another kind",
                naming::placement_text(key)
            )
            .into());
        }
        Ok(input.with(files.others.clone()))
    }
}

/// Answers "what if these clusters fail?".
async fn what_if(args: &Args) -> Result<(), Failure> {
    let output = args
        .output
        .common()
        .ok_or_else(|| Exit::usage("--without has no output in Markdown"))?;
    let (registry, filter, review) = (Registry::new(), args.selection.filter()?, args.review()?);
    let client = args.connect(&review, &registry).await?;
    let subject = match args.placement {
        Some(_) => Subject::One(args.input(&client, &review.files).await?, args.set.clone()),
        None => Subject::Fleet(
            review.files,
            args.namespace.clone().filter(|it| !it.is_empty()),
        ),
    };
    let answer = WhatIf::read(&client, &args.without, subject, &filter).await?;
    let text = answer.text(args.all || output.is_wide());
    output.print(&text, &answer, answer.names())
}

pub async fn run(args: Args) -> Result<(), Failure> {
    if !args.without.is_empty() {
        return what_if(&args).await;
    }
    let (registry, filter, mut review) =
        (Registry::new(), args.selection.filter()?, args.review()?);
    let client = &args.connect(&review, &registry).await?;
    let own = &args.members.credentials(&args.connection.files(), None)?;
    let has_several = review.has_app() && args.placement.is_none() && args.set.is_empty();
    let only_addons = args.placement.is_none() && review.files.placements.is_empty();
    let namespace = args
        .namespace
        .as_deref()
        .filter(|it| !it.is_empty())
        .unwrap_or(client.default_namespace());
    let how = Applying {
        namespace,
        prunes: args.prune,
        compares: args.output == Format::Markdown,
        helm: args.helm_binary.clone(),
    };
    let filter = &review.apply(client, filter, how).await?;
    let plans = match has_several {
        true => review.plans(client, filter, namespace, own).await?,
        false => vec![
            Plan::read(
                client,
                args.input(client, &review.files).await?,
                &args.set,
                filter,
                own,
            )
            .await?,
        ],
    };
    if review.has_unrendered() && only_addons && plans.is_empty() {
        return Err(Vec::from_iter(review.warnings()).join("; ").into());
    }
    let shown = Shown {
        format: args.output,
        all: args.all,
        manifests: args.manifests,
        deletes: args.delete,
    };
    shown.print(plans, review.warnings().collect(), &registry)
}
