//! `windlass plan`: previews a change of a placement.

mod apps;
mod documents;

use std::path::PathBuf;

use kube::Client;
use prometheus::Registry;
use serde_json::Value;
use windlass_files::located::{self, LocatedManifest};
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::connect::read_only_hub;
use windlass_frontend::objects::existing;
use windlass_plan::selection::rules::ApiFilter;
use windlass_preview::plan::files::Files;
use windlass_preview::plan::input::Input;
use windlass_preview::plan::review::{ProposedApplyOptions, ProposedFiles};
use windlass_preview::plan::without::{Subject, WhatIf};
use windlass_preview::plan::{View, proposal};
use windlass_views::naming;
use windlass_views::reference::{PLACEMENTS, Reference, addon_name};

use self::apps::FilesOf;
use self::documents::FileRemarks;
use crate::app::kept::NamespaceFlags;
use crate::app::mistakes::warn;
use crate::app::objects::{AppObjects, ManifestFiles};
use crate::app::placement::RequestedApp;
use crate::app::policy::PolicyFlags;
use crate::app::version::AppVersion;
use crate::exit::ExitError;
use crate::flags::app::AppName;
use crate::flags::connection::ConnectionFlags;
use crate::flags::members::MemberAccessFlags;
use crate::flags::selection::SelectionFlags;
use crate::flags::{cluster, reference};
use crate::plans::{Format, PlanPrintOptions};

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
kubectl apply --dry-run=server.

Exit codes: 0 if the version can run, 1 after an error, 4 if a cluster can't get the version.")]
pub(crate) struct PlanArgs {
    /// The app: NAME, NAMESPACE/NAME, or KIND/NAME with crp, rp or addon. Without it, the plan is about the apps that
    /// --file has or changes.
    #[arg(value_name = "APP")]
    placement: Option<String>,
    /// Namespace of a ResourcePlacement.
    #[arg(long, short, env = "WINDLASS_NAMESPACE")]
    namespace: Option<String>,
    /// A file or a folder with manifests; - reads standard input. Can be repeated. Placements, the app's objects,
    /// envelopes, overrides, Addons, classes and update strategies in it count as applied.
    #[arg(long, short, env = "WINDLASS_FILE")]
    file: Vec<PathBuf>,
    /// Also read the subfolders of folders.
    #[arg(long, short = 'R')]
    recursive: bool,
    /// Treat the selected objects that the files lack as deleted from the hub, except for Namespaces and CRDs. Warn
    /// of the placements and Addons that they lack.
    #[arg(long, requires = "file")]
    prune: bool,
    /// Path of the Helm binary that renders the charts of Addons. Default: `helm` in PATH.
    #[arg(long, env = "WINDLASS_HELM_BINARY", value_name = "PATH")]
    helm_binary: Option<PathBuf>,
    /// Change a field, such as spec.policy.numberOfClusters=5; can be repeated. The value is YAML; null removes the
    /// field.
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<String>,
    /// Preview the deletion of APP. Nothing is deleted.
    #[arg(long, requires = "placement")]
    delete: bool,
    /// Preview what happens if this cluster fails; can be repeated. Without APP, this covers all apps.
    #[arg(long, value_name = "CLUSTER", value_parser = cluster::name_parser(),
        conflicts_with_all = ["delete", "manifests"])]
    without: Vec<String>,
    #[command(flatten)]
    connection: ConnectionFlags,
    #[command(flatten)]
    members: MemberAccessFlags,
    /// Output format.
    #[arg(long, short, env = "WINDLASS_OUTPUT", default_value = "table")]
    output: Format,
    /// Show the manifests as each cluster would get them.
    #[arg(long, env = "WINDLASS_MANIFESTS")]
    manifests: bool,
    /// The same as --output wide.
    #[arg(long, env = "WINDLASS_ALL")]
    all: bool,
    #[command(flatten, next_help_heading = "For an app from files, as for place")]
    reading: NamespaceFlags,
    /// Use the same values as the hub.
    #[command(flatten, next_help_heading = "Use the same values as the hub")]
    selection: SelectionFlags,
}

impl PlanArgs {
    pub(crate) fn check(&self) -> Result<(), Failure> {
        match (&self.placement, &self.file[..]) {
            (None, []) if self.without.is_empty() => Err(proposal::UNNAMED.into()),
            (None, _) if !self.without.is_empty() && !self.set.is_empty() => {
                Err(ExitError::usage("with --without, --set needs the name of a placement").into())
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
        let key = reference::resolve_key(named, chosen.unwrap_or_default(), &self.connection)?;
        Ok(Some(key.namespace).filter(|namespace| !namespace.is_empty()))
    }

    fn placement_reference(&self) -> Result<Option<Reference>, Failure> {
        let word = self.placement.as_deref();
        Ok(word
            .map(|word| reference::parse(word, &PLACEMENTS))
            .transpose()?)
    }

    /// The values in the files.
    fn read_manifests(&self, sources: &mut ManifestFiles) -> Result<Vec<LocatedManifest>, Failure> {
        let mut all = Vec::new();
        for path in &self.file {
            let mut files = located::files(std::slice::from_ref(path))?;
            files.retain(|it| self.recursive || it == path || it.parent() == Some(path));
            for file in files {
                all.extend_from_slice(sources.peek(&file)?);
            }
        }
        Ok(all)
    }

    fn build_review(&self, values: Vec<Value>) -> Result<ProposedFiles, Failure> {
        if self.file.is_empty() {
            return Ok(ProposedFiles::default());
        }
        let names = Vec::from_iter(self.file.iter().map(|path| path.to_string_lossy()));
        let review =
            ProposedFiles::of(values, self.placement.is_some() || !self.without.is_empty());
        Ok(review.map_err(|why| format!("{}: {why}", names.join(", ")))?)
    }

    /// Connects to the hub. If the argument names an Addon, it becomes the name of that one's placement.
    async fn connect(
        &mut self,
        values: &[Value],
        manifests: &[Value],
        registry: &Registry,
    ) -> Result<Client, Failure> {
        let (files, chosen) = (self.connection.files(), self.namespace.as_deref());
        // A name alone means the placement in the files, even if the hub doesn't have that yet.
        let word = self.placement.as_deref();
        let word =
            word.filter(|it| addon_name(it).is_some() || !it.contains('/') && manifests.is_empty());
        let Some(word) = word else {
            let named = self.placement_reference()?;
            let namespace = self.namespace(named.as_ref(), manifests)?;
            let is_namespaced = namespace.is_some_and(|it| !it.is_empty())
                || manifests.iter().any(|it| it["kind"] == "ResourcePlacement")
                || named.is_none() && manifests.is_empty();
            return read_only_hub(&files, registry, is_namespaced).await;
        };
        let name = AppName::parse(word, chosen.unwrap_or_default(), &self.connection)?;
        let client = read_only_hub(&files, registry, name.may_be_namespaced()).await?;
        let app = apps::resolve_among(&client, &name, values).await?;
        if self.delete {
            apps::require_own_placement(&app)?;
        }
        if app.addon.is_some() || matches!(name, AppName::Addon { .. }) {
            (self.placement, self.namespace) = (Some(app.placement_word()), None);
        }
        Ok(client)
    }

    /// Reads the files, and connects. If they are those of an app from `windlass place`, this packs them as that
    /// command does.
    async fn read_files_and_connect(
        &mut self,
        filter: &ApiFilter,
        registry: &Registry,
    ) -> Result<(Client, ProposedFiles), Failure> {
        let mut sources = ManifestFiles::default();
        let located = self.read_manifests(&mut sources)?;
        let mut remarks = FileRemarks::of(&located)?;
        let values = Vec::from_iter(located.into_iter().map(|it| it.value));
        let review = self.build_review(values.clone());
        let mut review = review.map_err(|why| remarks.explain(&why))?;
        let manifests = &review.files.placements;
        let client = self.connect(&values, manifests, registry).await?;
        let named = self.placement_reference()?;
        let namespace = self
            .namespace(named.as_ref(), manifests)?
            .filter(|it| !it.is_empty());
        let asked = RequestedApp {
            name: named.as_ref().map(|it| &*it.name),
            namespace: namespace.as_deref(),
        };
        let files = match self.delete || !values.iter().any(apps::is_placeable_object) {
            true => FilesOf::Hub,
            false => apps::identify(&client, &values, manifests, asked).await?,
        };
        match files {
            FilesOf::Hub => {}
            FilesOf::AppWithPlacement => {
                (review, remarks) = self.pack_app(&client, sources, asked, filter).await?;
            }
            FilesOf::App(key) => {
                (review, remarks) = self
                    .pack_app(&client, sources, (&key).into(), filter)
                    .await?;
            }
            FilesOf::SeveralApps(keys) => {
                for key in keys {
                    review.record_ignored(format!(
                        "the files have objects of several apps; preview each alone: windlass plan {key} -f FILES"
                    ));
                }
            }
        }
        remarks.report(&mut review, self.output);
        Ok((client, review))
    }

    /// The review of what `windlass place` would write for the files.
    async fn pack_app(
        &self,
        client: &Client,
        sources: ManifestFiles,
        asked: RequestedApp<'_>,
        filter: &ApiFilter,
    ) -> Result<(ProposedFiles, FileRemarks), Failure> {
        let (own, others): (Vec<_>, Vec<_>) = sources
            .into_app_manifests(&self.file)?
            .into_iter()
            .partition(|it| apps::is_packed(&it.value, asked));
        let app = AppObjects::with_kept_flags(client, own, asked, &self.reading, filter).await?;
        let mut remarks = FileRemarks::of(&others)?;
        remarks.warnings.extend_from_slice(&app.warnings);
        let placement = existing(client, &app.key).await?;
        let version = AppVersion::of(app)?;
        let (manifest, _) = version.build_placement(placement.as_ref(), &PolicyFlags::default())?;
        remarks
            .warnings
            .extend(version.kept_policy_warning(placement.as_ref()));
        let others = others.into_iter().map(|it| it.value);
        let mut review =
            self.build_review(others.chain(version.objects_to_preview(manifest)).collect())?;
        review.add_warnings(version.preview_warning());
        Ok((review, remarks))
    }

    /// The namespace of objects without one.
    fn default_namespace<'a>(&'a self, client: &'a Client) -> &'a str {
        let chosen = self.namespace.as_deref().filter(|it| !it.is_empty());
        chosen.unwrap_or(client.default_namespace())
    }

    /// Finds out which placement the arguments mean.
    async fn resolve_input(&self, client: &Client, files: &Files) -> Result<Input, Failure> {
        let (named, manifests) = (self.placement_reference()?, files.placements.clone());
        let namespace = self.namespace(named.as_ref(), &manifests)?;
        let (name, namespace) = (
            named.as_ref().map(|named| &*named.name),
            namespace.as_deref(),
        );
        let usual = client.default_namespace();
        let input = match self.delete {
            true => Input::deletion(manifests, name, namespace, usual)?,
            false => Input::change(client, manifests, name, namespace, usual).await?,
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
async fn preview_outage(
    args: &PlanArgs,
    client: &Client,
    review: ProposedFiles,
    filter: &ApiFilter,
) -> Result<(), Failure> {
    let subject = match args.placement {
        Some(_) => Subject::One(
            args.resolve_input(client, &review.files).await?,
            args.set.clone(),
        ),
        None => Subject::Fleet(
            review.files,
            args.namespace.clone().filter(|it| !it.is_empty()),
        ),
    };
    let answer = WhatIf::read(client, &args.without, subject, filter).await?;
    let output = args
        .output
        .to_common_output()
        .ok_or_else(|| ExitError::usage("--without has no output in Markdown"))?;
    let text = match args.all || output.is_wide() {
        true => answer.text(),
        false => answer.summary(),
    };
    output.print(&text, &answer, answer.names())
}

async fn compute_plans(
    args: &PlanArgs,
    client: &Client,
    review: &ProposedFiles,
    filter: &ApiFilter,
    has_several: bool,
) -> Result<Vec<View>, Failure> {
    let own = &args.members.credentials(&args.connection.files(), None)?;
    let input = args.resolve_input(client, &review.files).await;
    if !has_several || input.is_err() && review.files.placements.len() == 1 {
        return Ok(vec![
            View::read_with_left_out(client, input?, &args.set, filter, own).await?,
        ]);
    }
    let first = input.as_ref().ok().map(Input::key);
    review
        .plan_all_placements(client, filter, args.default_namespace(client), first, own)
        .await
}

pub(crate) async fn run(mut args: PlanArgs) -> Result<(), Failure> {
    let (registry, filter) = (Registry::new(), args.selection.filter()?);
    let (client, mut review) = args.read_files_and_connect(&filter, &registry).await?;
    let has_several = review.has_app_objects() && args.placement.is_none() && args.set.is_empty();
    // Otherwise, the exit code is only about the placement that the files have or the user names.
    let needs_all = args.output == Format::Markdown
        || args.placement.is_none() && review.files.placements.is_empty();
    let how = ProposedApplyOptions {
        namespace: args.default_namespace(&client),
        prunes: args.prune,
        compares: args.output == Format::Markdown,
        helm: args.helm_binary.clone(),
    };
    let filter = &review.simulate_apply(&client, filter, how).await?;
    let proposed = filter.proposed();
    if proposed.prunes && !args.delete {
        let apps = apps::find_apps_overlapping(&client, &proposed.objects).await?;
        review
            .warn_of_missing_placements(&client, proposed, args.default_namespace(&client), &apps)
            .await?;
    }
    if !args.without.is_empty() {
        warn(&review.warnings());
        return preview_outage(&args, &client, review, filter).await;
    }
    let shown = PlanPrintOptions {
        format: args.output,
        all: args.all,
        manifests: args.manifests,
        deletes: args.delete,
    };
    shown.print(
        compute_plans(&args, &client, &review, filter, has_several).await?,
        review.warnings(),
        &registry,
    )?;
    match needs_all && review.is_incomplete() {
        true => Err("the preview leaves out a part of the files; the warnings say why".into()),
        false => Ok(()),
    }
}
