//! `windlass status`: shows the status of placements, Addons and objects of other kinds: what each one is waiting for,
//! since when, and when that times out.

mod app;
mod fleet;
mod idle;
mod image;
mod missing;
mod read;
mod silence;
mod target;
mod watch;

use std::time::Duration;

use jiff::Timestamp;
use kube::api::ApiResource;
use kube::{Api, Client, ResourceExt};

use windlass_api::ObjectKey;
use windlass_api::addon::{Addon, GROUP as ADDON_GROUP};
use windlass_api::names::ADDON_PLACEMENT_PREFIX;
use windlass_api::registry::keys;
use windlass_api::scoped::{Placement, Scope};
use windlass_cluster::ApiError;
use windlass_cluster::cache::once::{self, Found};
use windlass_cluster::clock::now;
use windlass_frontend::kubernetes::{connect, scoped_apis};
use windlass_frontend::{Failure, api_failure, lease, objects, suggest};
use windlass_hub::caches::scoped::api_in;
use windlass_plan::images::ImageQuery;
use windlass_plan::planner::left_data::LeftOnCluster;
use windlass_views::fleet::held_clusters_note;
use windlass_views::left_data;
use windlass_views::naming::placement_text;
use windlass_views::object::Summary;
use windlass_views::placement::{self, view};
use windlass_views::reference::{PLACEMENTS, Reference};
use windlass_views::running::RunningByCluster;
use windlass_views::{addon, app_summary, placement_list};

use self::idle::PlacementCoverage;
use self::target::{KindArgument, StatusTarget};
use crate::exit::ExitError;
use crate::flags::app::{App, AppName, missing as missing_app};
use crate::flags::connection::ConnectionFlags;
use crate::flags::selection::SelectionFlags;
use crate::flags::{reference, values};
use crate::terminal::list::{UnreadableEntry, print_list};
use crate::terminal::list_watch::{self, ObjectRow, WatchedList};
use crate::terminal::output::Output;

#[derive(clap::Args)]
pub(crate) struct StatusArgs {
    /// What to show: an app (`web`, `team/app`, `crp/web`, `rp/app`, `addon/web`), a cluster with its apps
    /// (`cluster/east`), all clusters (`clusters`), all Addons (`addons`), or an object of any kind
    /// (`runtimes.workloads.windlass.dev/web`). Default: all placements.
    #[arg(value_name = "NAME | cluster/NAME | KIND.GROUP/NAME")]
    what: Option<String>,
    /// Name of the object, if the first argument is only its kind.
    #[arg(value_name = "NAME", hide = true)]
    name: Option<String>,
    /// Namespace of the ResourcePlacement or of the object; without a name, list only the ResourcePlacements in this
    /// namespace. Default: for one placement, a ClusterResourcePlacement; for a list, all placements; for other
    /// kinds, the kubeconfig's namespace.
    #[arg(
        long,
        short,
        env = "WINDLASS_NAMESPACE",
        default_value = "",
        hide_default_value = true
    )]
    namespace: String,
    /// List only the apps and clusters that are unhealthy, each with its cause. A rollout that progresses is healthy,
    /// and so is one that waits for an approval, a window or the end of a pause.
    #[arg(long)]
    unhealthy: bool,
    /// List all namespaces, even if one is set.
    #[arg(long, short = 'A')]
    all_namespaces: bool,
    #[command(flatten)]
    connection: ConnectionFlags,
    /// Output format.
    #[arg(long, short, env = "WINDLASS_OUTPUT", default_value = "table")]
    output: Output,
    /// Follow the placement until its latest version is available on every cluster. On a terminal, the table is updated
    /// in place. Otherwise, each change is a line with the time in UTC. For lists, clusters and other kinds, print each change
    /// until you press Ctrl-C.
    #[arg(long, short, env = "WINDLASS_WATCH")]
    watch: bool,
    /// With --watch: fail if it takes longer: 60, 60s, 5m or 1h.
    #[arg(long, env = "WINDLASS_TIMEOUT", value_parser = values::parse_positive_duration)]
    timeout: Option<Duration>,
    /// Instead, list the clusters on which this image runs: `nginx` for any tag and registry, `nginx:1.27`, or
    /// `sha256:DIGEST`.
    #[arg(long, value_name = "IMAGE", conflicts_with_all = ["what", "watch", "unhealthy"])]
    image: Option<ImageQuery>,
    /// For the list of what is left out.
    #[command(
        flatten,
        next_help_heading = "With --output wide, use the same values as the hub"
    )]
    selection: SelectionFlags,
}

pub(crate) async fn run(mut args: StatusArgs) -> Result<(), Failure> {
    let target = StatusTarget::parse(args.what.as_deref(), args.name.as_deref())
        .map_err(|why| ExitError::usage(&why))?;
    if args.all_namespaces {
        if args.what.is_some() && target != StatusTarget::Addons && !fleet::has_cluster_word(&args)
        {
            return Err(ExitError::usage(
                "--all-namespaces works only for lists; use -n NAMESPACE",
            )
            .into());
        }
        args.namespace.clear();
    }
    let kubeconfig = args.connection.files();
    let client = &args.connection.client().await?;
    if let Some(subject) = fleet::of_cluster_words(client, &target, &args).await {
        return Box::pin(fleet::show(client, subject, &args)).await;
    }
    let target = disambiguate(client, target, &args).await?;
    if args.unhealthy {
        let subject = fleet::of_unhealthy(client, target, &args).await?;
        return Box::pin(fleet::show(client, subject, &args)).await;
    }
    // Objects of other kinds may be on any cluster, and a tenant may not list cluster-scoped kinds.
    if args.namespace.is_empty()
        && matches!(
            target,
            StatusTarget::Placements | StatusTarget::Addons | StatusTarget::Addon(_)
        )
    {
        connect::require_hub_for(client, &kubeconfig, false).await?;
    }
    if let Some(query) = &args.image {
        return image::show(client, query, &args).await;
    }
    match target {
        StatusTarget::Object(kind, name) => show_object(client, &kind, &name, &args).await,
        StatusTarget::Placement(reference) => {
            let key = reference::resolve_key(&reference, &args.namespace, &args.connection)?;
            if key.namespace.is_empty() && args.namespace.is_empty() {
                connect::require_hub_for(client, &kubeconfig, false).await?;
            }
            show_placement(client, &key, &args).await
        }
        StatusTarget::Placements if args.watch => watch_placements(client, &args).await,
        StatusTarget::Placements => show_all_placements(client, &args).await,
        StatusTarget::Addon(name) => {
            let addon = read::addon(client, &name).await?;
            if args.watch {
                return watch_addons(client, Some(&name), &args).await;
            }
            app::show_addon(client, &addon, args.output).await
        }
        StatusTarget::Addons if args.watch => watch_addons(client, None, &args).await,
        StatusTarget::Addons => show_addons(client, &args).await,
    }
}

/// Asks the hub what a name means. `team/app` names a ResourcePlacement or an object of the kind `team`. If both exist,
/// it names the object.
async fn disambiguate(
    client: &Client,
    target: StatusTarget,
    args: &StatusArgs,
) -> Result<StatusTarget, Failure> {
    let word = args.what.as_deref().filter(|_| args.name.is_none());
    if let (Some(word), StatusTarget::Placement(_) | StatusTarget::Addon(_)) = (word, &target) {
        let name = AppName::parse(word, &args.namespace, &args.connection)?;
        // After an error, the command's own requests explain what is wrong with the hub.
        return Ok(match name.find(client).await {
            Ok(Some(App {
                addon: Some(addon), ..
            })) => StatusTarget::Addon(addon),
            Ok(Some(app)) => {
                StatusTarget::Placement(reference::parse(&app.placement_word(), &PLACEMENTS)?)
            }
            Ok(None) | Err(_) => target,
        });
    }
    let reference = word.and_then(|word| Reference::parse(word, &PLACEMENTS).ok());
    let Some(reference) = reference.filter(|it| it.scope.is_none() && it.namespace.is_some())
    else {
        return Ok(target);
    };
    let key = reference::resolve_key(&reference, "", &args.connection)?;
    let api: Api<Placement> = api_in(client.clone(), &key.namespace);
    let placement = api
        .get_metadata_opt(&key.name)
        .await
        .map_err(ApiError::from_kube);
    let is_placement = match (&target, placement) {
        (StatusTarget::Object(kind, name), Ok(Some(_))) => {
            read::object(client, kind, &args.namespace, name)
                .await
                .is_err()
        }
        (StatusTarget::Object(kind, _), placement) => {
            let Err(no_kind) = kind.find(&read::kinds(client).await?).map(drop) else {
                return Ok(target);
            };
            return Err(match placement {
                Ok(_) => format!("there is no {}, and {no_kind}", placement_text(&key)).into(),
                Err(error) => format!(
                    "{}; {no_kind}",
                    api_failure(&format!("reading {}", placement_text(&key)), &error)
                )
                .into(),
            });
        }
        _ => false,
    };
    Ok(match is_placement {
        true => StatusTarget::Placement(reference),
        false => target,
    })
}

async fn show_addons(client: &Client, args: &StatusArgs) -> Result<(), Failure> {
    let found = read::addons(client).await?;
    let summaries = found
        .objects
        .iter()
        .map(|addon| addon::summary(addon, now()));
    let summaries = summaries.collect::<Result<Vec<_>, _>>()?;
    let views: Vec<_> = summaries.iter().map(Summary::view).collect();
    let names = summaries.iter().map(|summary| summary.name(ADDON_GROUP));
    let entry = |addon| UnreadableEntry::of(ApiResource::erase::<Addon>(&()), "name", addon);
    let unreadable: Vec<_> = found.unreadable.iter().map(entry).collect();
    let table = match args.output.is_wide() {
        true => addon::texts(&found.objects, now())?,
        false => app_summary::addon_list(&found.objects, now()),
    };
    let is_of_addon =
        |it: &ObjectKey| it.namespace.is_empty() && it.name.starts_with(ADDON_PLACEMENT_PREFIX);
    let left = left_data_note(&objects::left_data(client, is_of_addon).await, args.output);
    print_list(args.output, &table, &left, &views, names, &unreadable)
}

async fn show_all_placements(client: &Client, args: &StatusArgs) -> Result<(), Failure> {
    let mut found = list_placements(client, &args.namespace).await?;
    silence::mark_unreachable_clusters(client, found.objects.iter_mut().collect()).await;
    let list = &found.objects;
    let clusters = objects::visible_clusters(client).await;
    let mut left = left_data::reported(&clusters);
    left.retain(|it| {
        args.namespace.is_empty() || it.data.placement_key().namespace == args.namespace
    });
    let (mut notes, mut stopped) = (left_data_note(&left, args.output), String::new());
    if args.output.is_text() {
        // An override may target a placement that can't be read.
        let among = match args.namespace.is_empty() && found.unreadable.is_empty() {
            true => PlacementCoverage::All,
            false => PlacementCoverage::Some,
        };
        notes += &missing::format_missing_placements(
            &missing::find_missing_placements(client, &args.namespace, &found).await?,
        );
        notes += &idle::report_unused_overrides(client, list, among).await?;
        notes += &held_clusters_note(&clusters, suggest::flags());
        stopped = lease::warning(client, now()).await;
    }
    let mut addons = Vec::new();
    if args.output == Output::Table && args.namespace.is_empty() {
        match read::addons(client).await {
            Ok(found) => addons = found.objects,
            Err(why) if list.iter().any(|it| it.labels().contains_key(keys::ADDON)) => {
                notes += &format!("\nAddons have the states of their placements, because {why}\n");
            }
            Err(_) => {}
        }
    }
    // Without a hub, every row may be outdated.
    let stopped = stopped.trim_start();
    let views: Vec<_> = list.iter().map(view_with_versions).collect();
    print_list(
        args.output,
        &(stopped.to_owned() + &placement_list::text(list, &addons, args.output.is_wide(), now())),
        &notes,
        &views,
        list.iter().map(placement::name),
        &UnreadableEntry::from_scoped_objects::<Placement>("placement", &found.unreadable),
    )
}

/// A list for programs has no entry for an app that is gone, so the note then goes to standard error.
fn left_data_note(left: &[LeftOnCluster], output: Output) -> String {
    if !output.is_text() && !left.is_empty() {
        eprintln!(
            "windlass: apps have left data; to list it: windlass status clusters -o json{}",
            suggest::flags()
        );
    }
    left_data::section(left, suggest::flags())
}

fn view_with_versions(placement: &Placement) -> view::View<'_> {
    view::of(placement, None).with_running(placement.versions().to_vec(), RunningByCluster::new())
}

async fn watch_placements(client: &Client, args: &StatusArgs) -> Result<(), Failure> {
    let listing = WatchedList {
        kinds: list_watch::kinds_to_watch::<Placement>(&args.namespace),
        namespace: &args.namespace,
        name: None,
        heading: placement_list::heading(args.output.is_wide()),
        name_field: "placement",
        describe: &|object, now| {
            let placement: Placement = list_watch::decode_object(object)?;
            Ok(Some(ObjectRow {
                name: placement::name(&placement),
                cells: placement_list::row(&placement, args.output.is_wide(), now),
                view: serde_json::to_value(view_with_versions(&placement))?,
            }))
        },
        output: args.output,
    };
    listing.watch(client, args.timeout).await
}

async fn watch_addons(
    client: &Client,
    name: Option<&str>,
    args: &StatusArgs,
) -> Result<(), Failure> {
    let listing = WatchedList {
        kinds: vec![ApiResource::erase::<Addon>(&())],
        namespace: "",
        name,
        heading: match args.output.is_wide() {
            true => Summary::heading(),
            false => app_summary::addon_heading(),
        },
        name_field: "name",
        describe: &|object, now| {
            let addon = list_watch::decode_object(object)?;
            let mut row = row(&addon::summary(&addon, now)?, ADDON_GROUP, now)?;
            if args.output == Output::Table {
                row.cells = app_summary::addon_row(&addon, now);
            }
            Ok(Some(row))
        },
        output: args.output,
    };
    listing.watch(client, args.timeout).await
}

async fn show_object(
    client: &Client,
    kind: &KindArgument,
    name: &str,
    args: &StatusArgs,
) -> Result<(), Failure> {
    let (kind, object) = read::object(client, kind, &args.namespace, name).await?;
    if !args.watch {
        let summary = Summary::of(&object, now());
        return args.output.print(
            &summary.text(now()),
            &summary.view(),
            [summary.name(&kind.group)],
        );
    }
    let listing = WatchedList {
        kinds: vec![kind.clone()],
        namespace: object["metadata"]["namespace"].as_str().unwrap_or_default(),
        name: Some(name),
        heading: Summary::heading(),
        name_field: "name",
        describe: &|object, now| row(&Summary::of(object, now), &kind.group, now).map(Some),
        output: args.output,
    };
    listing.watch(client, args.timeout).await
}

async fn show_placement(
    client: &Client,
    key: &ObjectKey,
    args: &StatusArgs,
) -> Result<(), Failure> {
    let Some(found) = objects::existing(client, key).await? else {
        let word = args.what.as_deref().unwrap_or_default();
        return Err(missing_app(client, key, word, "status").await.into());
    };
    if args.watch {
        return watch::follow(client, key, args.output, args.timeout).await;
    }
    app::show_placement(client, found, args).await
}

/// The placements of a namespace; without one, those of both scopes. A hub without ResourcePlacements has
/// none.
async fn list_placements(client: &Client, namespace: &str) -> Result<Found<Placement>, Failure> {
    let mut all = Found::default();
    for (scope, api) in scoped_apis::<Placement>(client, namespace) {
        match once::list(&api, None).await {
            Ok(found) => all.extend(found),
            Err(ApiError::NotFound(_)) if scope == Scope::Namespaced => {}
            Err(error) => return Err(api_failure("reading the placements", &error)),
        }
    }
    Ok(all)
}

/// Builds an object's row for `--watch`. `group` is the object's API group.
fn row(summary: &Summary, group: &str, now: Timestamp) -> Result<ObjectRow, Failure> {
    Ok(ObjectRow {
        name: summary.name(group),
        cells: summary.row(now),
        view: serde_json::to_value(summary.view())?,
    })
}
