//! `windlass place`: from files to clusters.
//!
//! The objects go into envelopes, so none of them takes effect on the hub. The placement lists the envelopes' digests,
//! so it changes to the new version in one write ([`windlass_plan::selection::listed`]).

mod class;
mod dropped;
mod prerequisites;
mod print;
mod store;
mod target;
mod twin;

use std::path::PathBuf;

use kube::{Client, ResourceExt};
use prometheus::Registry;
use serde_json::Value;
use windlass_api::scoped::Placement;
use windlass_api::text;
use windlass_api::version::Signature;
use windlass_cluster::Writer;
use windlass_frontend::decisions::user_name_or_default;
use windlass_frontend::kubernetes::connect::read_only_hub;
use windlass_frontend::member_credentials::Credentials;
use windlass_frontend::{Failure, objects, stdio, suggest};
use windlass_plan::selection::rules::ApiFilter;
use windlass_preview::plan::View;
use windlass_preview::plan::review::{ProposedApplyOptions, ProposedFiles};
use windlass_views::naming::placement_text;
use windlass_views::placement::mismatch;
use windlass_views::table::line;

use self::class::PlacementDraft;
use self::dropped::Dropped;
use self::store::StoredApp;
use crate::app::kept::{KeptFlags, NamespaceFlags};
use crate::app::mistakes::warn;
use crate::app::name::{NameFlags, NameSources};
use crate::app::objects::{AppObjects, ManifestFiles};
use crate::app::placement::RequestedApp;
use crate::app::policy::PolicyFlags;
use crate::app::version::AppVersion;
use crate::flags::connection::ConnectionFlags;
use crate::flags::selection::SelectionFlags;
use crate::plans::{Format, PlanPrintOptions, fail_for};
use crate::ready::WaitFlags;
use crate::ready::dead_end::missing_clusters_warning;
use crate::ready::namespaces::NeededNamespaces;

const FIELD_MANAGER: &str = "windlass-place";

#[derive(clap::Args)]
#[allow(clippy::struct_excessive_bools, reason = "they are flags")]
#[command(after_help = "Examples:
  windlass place -f apps/shop                      a folder with the app's placement
  windlass place metallb -f manifests/ --clusters env=prod
  kustomize build overlays/prod | windlass place metrics-server -f - --reserved-namespaces kube-system
  windlass place web -n team -f web.yaml           as a tenant, within one namespace
  windlass place web -f web.yaml --dry-run         preview the change
  windlass place web -f web.yaml --print           write the objects for Git

Run it again to change the app. It keeps its flags for clusters and namespaces.
To remove the app: windlass remove NAME.

Exit codes: 0 if the app is ready, 1 after an error, 3 after the timeout, 4 if the rollout is stalled or can't
succeed without a change. With --dry-run, 0 means that the version can run, even if it would delete data.")]
pub(crate) struct PlaceArgs {
    /// The app: NAME, NAMESPACE/NAME, crp/NAME or rp/NAME. Default: the name of the placement among the files.
    #[arg(value_name = "APP")]
    placement: Option<String>,
    /// A file, or a folder with its subfolders; - reads standard input. Can be repeated. Beside the manifests, the files
    /// can have the app's overrides and its placement.
    #[arg(long, short, required = true)]
    file: Vec<PathBuf>,
    /// Create a ResourcePlacement in this namespace. All objects must be in it.
    #[arg(long, short, env = "WINDLASS_NAMESPACE")]
    namespace: Option<String>,
    #[command(flatten)]
    reading: NamespaceFlags,
    #[command(flatten)]
    policy: PolicyFlags,
    #[command(flatten)]
    name: NameFlags,
    /// Let the new version drop objects, or leave clusters, without a question.
    #[arg(long)]
    prune: bool,
    /// Show what would change on which cluster. Nothing is changed.
    #[arg(long, conflicts_with = "print")]
    dry_run: bool,
    /// Output format of --dry-run.
    #[arg(long, short, default_value = "table", requires = "dry_run")]
    output: Format,
    /// Print the placement and its envelopes as YAML. This needs no hub.
    #[arg(long)]
    print: bool,
    /// Don't wait for the clusters.
    #[arg(long)]
    no_wait: bool,
    #[command(flatten)]
    patience: WaitFlags,
    #[command(flatten)]
    connection: ConnectionFlags,
    #[command(flatten, next_help_heading = "Use the same values as the hub")]
    selection: SelectionFlags,
}

pub(crate) async fn run(args: PlaceArgs) -> Result<(), Failure> {
    let filter = args.selection.filter()?;
    let app = read_app(&args, &filter).await?;
    let about_files = app.warnings.clone();
    warn(&about_files);
    let mut version = AppVersion::of(app)?;
    version.name = NameSources::of(args.name.clone());
    if args.print {
        return print_manifests(&args, &version);
    }
    version.unlist_encrypted_secrets();
    if args.dry_run {
        return preview(&args, &version, filter, about_files).await;
    }
    let hub = args.connection.writer(FIELD_MANAGER).await?;
    let user = user_name_or_default(&hub).await;
    warn(version.name.add_run(&args.file, user).as_slice());
    place(&args, &hub, &version, &filter).await
}

async fn read_app(args: &PlaceArgs, filter: &ApiFilter) -> Result<AppObjects, Failure> {
    let (name, chosen) = (args.placement.as_deref(), args.namespace.as_deref());
    let qualified = target::parse_qualified(name, chosen.unwrap_or_default(), &args.connection)?;
    let namespace = chosen.filter(|it| !it.is_empty());
    let asked = qualified
        .as_ref()
        .map_or(RequestedApp { name, namespace }, RequestedApp::from);
    let all = ManifestFiles::default().into_app_manifests(&args.file)?;
    if args.print {
        let flags = KeptFlags::of(&args.reading, None)?;
        return Ok(AppObjects::of(all, asked, &flags, filter)?);
    }
    let is_namespaced = !asked.key_among(&all, &args.reading)?.namespace.is_empty();
    let hub = read_only_hub(&args.connection.files(), &Registry::new(), is_namespaced).await?;
    AppObjects::with_kept_flags(&hub, all, asked, &args.reading, filter).await
}

/// The placement to write, unless the name or the files look like a mistake.
async fn draft_placement<'a>(
    client: &Client,
    version: &'a AppVersion,
    existing: Option<&'a Placement>,
    policy: &'a PolicyFlags,
) -> Result<PlacementDraft<'a>, Failure> {
    target::refuse_addon(client, &version.key, existing).await?;
    let draft = PlacementDraft::new(version, existing, policy)?;
    if existing.is_none() {
        twin::refuse_twin(client, version, policy).await?;
    }
    warn(draft.kept_policy_warning().as_slice());
    Ok(draft)
}

async fn preview(
    args: &PlaceArgs,
    version: &AppVersion,
    filter: ApiFilter,
    mut about_files: Vec<String>,
) -> Result<(), Failure> {
    let (registry, key) = (Registry::new(), &version.key);
    let client = read_only_hub(
        &args.connection.files(),
        &registry,
        !key.namespace.is_empty(),
    )
    .await?;
    let existing = objects::existing(&client, key).await?;
    let draft = draft_placement(&client, version, existing.as_ref(), &args.policy).await?;
    draft.warn_without_writing();
    about_files.extend(draft.kept_policy_warning());
    let (plan, mut warnings) = plan(&client, version, draft.manifest, filter.clone()).await?;
    // The default text of a plan has this warning anyway.
    if args.output != Format::Table {
        warnings.extend(missing_clusters_warning(&client, &draft.wanted).await);
    }
    if args.output.is_document() {
        warnings.splice(..0, about_files);
    }
    let shown = PlanPrintOptions {
        format: args.output,
        all: false,
        manifests: false,
        deletes: false,
    };
    let obstacle = plan.fleet_failure();
    shown.print(vec![plan], warnings, &registry)?;
    fail_for(obstacle)?;
    // If nothing changes, the status may know of a failure. But a Secret from the hub may have a new value that fixes it.
    let unchanged = existing
        .as_ref()
        .filter(|it| !store::differs(it, &draft.wanted) && version.secret_sources.is_empty());
    match unchanged {
        Some(it) => fail_for(args.patience.known_failure(&client, it, &filter).await?),
        None => Ok(()),
    }
}

fn print_manifests(args: &PlaceArgs, version: &AppVersion) -> Result<(), Failure> {
    let draft = PlacementDraft::new(version, None, &args.policy)?;
    warn(&print::warnings(version));
    stdio::print(&print::to_yaml(version, draft.manifest)?)
}

/// The plan of the app's placement, and the warnings about it.
async fn plan(
    client: &Client,
    version: &AppVersion,
    manifest: Value,
    filter: ApiFilter,
) -> Result<(View, Vec<String>), Failure> {
    let mut review = ProposedFiles::of(version.objects_to_preview(manifest).collect(), false)?;
    review.add_warnings(version.preview_warning());
    let namespace = &version.key.namespace;
    let how = ProposedApplyOptions {
        namespace,
        prunes: false,
        compares: true,
        helm: None,
    };
    let filter = review.simulate_apply(client, filter, how).await?;
    let plan = review
        .plan_single_placement(client, &filter, &Credentials::default())
        .await?;
    Ok((plan, review.warnings()))
}

/// The same objects keep their version and its name, so the name of the files would mislead.
fn describe_objects(
    version: &AppVersion,
    wanted: &Placement,
    existing: Option<&Placement>,
) -> String {
    let objects = text::count(version.objects().count(), "object");
    let is_new = existing.is_none_or(|it| !version.is_listed_by(it));
    let name = Signature::from_annotations(wanted.annotations()).name;
    match name
        .describe()
        .filter(|_| is_new && name.revision.is_some())
    {
        Some(name) => format!("{objects} from {}", line(&name)),
        None => objects,
    }
}

/// Refuses overrides that fail only with the labels or values of a cluster. Others were refused with the files.
async fn check_overrides(
    client: &Client,
    draft: &PlacementDraft<'_>,
    filter: &ApiFilter,
) -> Result<(), Failure> {
    if !draft.version.has_overrides {
        return Ok(());
    }
    let planned = plan(
        client,
        draft.version,
        draft.manifest.clone(),
        filter.clone(),
    );
    // A user who may not preview can still place, and the wait then names the failure.
    let planned = Box::pin(planned).await.ok();
    match planned.as_ref().and_then(|it| it.0.override_failure()) {
        Some(why) => Err(format!(
            "nothing was changed, because an override fails: {}",
            line(why)
        )
        .into()),
        None => Ok(()),
    }
}

/// Finds what the version drops. Without `--prune`, it asks first.
async fn check_losses(
    args: &PlaceArgs,
    client: &Client,
    stored: &StoredApp,
    draft: &PlacementDraft<'_>,
    filter: &ApiFilter,
) -> Result<Dropped, Failure> {
    let (Some(existing), version) = (&stored.placement, draft.version) else {
        return Ok(Dropped::default());
    };
    let before = match dropped::objects_so_far(client, existing, stored).await {
        Err(why) if args.prune => {
            warn(&[format!("can't name what this version drops: {why}")]);
            Vec::new()
        }
        read => read?,
    };
    let mut dropped = Dropped::of(&before, version);
    dropped.selectors = dropped::dropped_selectors(existing, &draft.wanted, version);
    if args.prune {
        return Ok(dropped);
    }
    let mut clusters = None;
    if existing.spec.policy != draft.wanted.spec.policy {
        let (plan, _) = plan(client, version, draft.manifest.clone(), filter.clone()).await?;
        clusters = dropped::describe_dropped_clusters(&plan)?;
    }
    dropped.confirm(clusters).await?;
    Ok(dropped)
}

async fn place(
    args: &PlaceArgs,
    hub: &Writer,
    version: &AppVersion,
    filter: &ApiFilter,
) -> Result<(), Failure> {
    let (client, key) = (hub.client(), &version.key);
    let stored = StoredApp::read(hub, version).await?;
    let existing = stored.placement.clone();
    let draft = draft_placement(client, version, existing.as_ref(), &args.policy).await?;
    check_overrides(client, &draft, filter).await?;
    let dropped = check_losses(args, client, &stored, &draft, filter).await?;
    prerequisites::create_namespace(hub, version).await?;
    let name = placement_text(key);
    let outcome = stored.write(hub, version, draft.wanted.clone()).await?;
    let objects = describe_objects(version, &draft.wanted, existing.as_ref());
    stdio::print_line(&format!("{name} {outcome}: {objects}"));
    dropped.report().iter().for_each(|it| stdio::print_line(it));
    // Without this, the wait would begin with the warnings of the former class.
    let reported = draft.first_report(client).await?;
    if args.no_wait {
        reported.iter().for_each(class::print_warnings);
        // An edit of the policy removes such clusters.
        let unedited = existing
            .as_ref()
            .filter(|it| it.spec.policy == draft.wanted.spec.policy);
        warn(
            unedited
                .and_then(mismatch)
                .map(|it| it.message.clone())
                .as_slice(),
        );
        warn(
            missing_clusters_warning(client, &draft.wanted)
                .await
                .as_slice(),
        );
        crate::ready::rollback::refuse_undone_version(client, key, filter).await?;
        stdio::print_line(&format!(
            "To follow the rollout, run: windlass wait {key}{}",
            suggest::flags()
        ));
        return Ok(());
    }
    let needed = NeededNamespaces::of(version, existing.as_ref());
    let ready = args
        .patience
        .wait_until_ready(client, key, filter, needed)
        .await?;
    let is_ours = |it: Placement| version.is_listed_by(&it);
    if !objects::existing(client, key).await?.is_some_and(is_ours) {
        return Err(
            format!("somebody has placed another version in {name} in the meantime").into(),
        );
    }
    stdio::print_line(&ready);
    Ok(())
}
