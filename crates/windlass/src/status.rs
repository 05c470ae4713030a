//! `windlass status`: how placements fare, or one of them on each cluster; and how Addons and objects of other kinds
//! do. Of each: what it waits for, since when, and when that times out.

mod addon;
mod alive;
mod clock;
mod component;
mod idle;
mod missing;
mod placement;
mod target;
mod view;
mod watch;

use std::path::PathBuf;
use std::time::Duration;

use kube::api::ListParams;
use kube::{Api, Client};
use windlass_api::ObjectKey;
use windlass_api::scoped::{Placement, Scope};
use windlass_cluster::ApiError;
use windlass_cluster::clock::now;
use windlass_hub::caches::scoped::api_in;

use self::component::Summary;
use self::idle::Among;
use self::placement::{of_clusters, of_placements};
use self::target::{Kind, Target};
use crate::cli::{self, Failure, api_failure};
use crate::screen::Output;

/// Clusters in a table that nobody asked for.
const ROWS: usize = 20;

#[derive(clap::Args)]
pub struct Args {
    /// What to show: a placement (`web`, `crp/web`, `rp/web`), all Addons (`addons`), one Addon (`addon/web`), or an
    /// object of any kind (`runtimes.workloads.windlass.dev/web`). Default: all placements.
    #[arg(value_name = "NAME | KIND.GROUP/NAME")]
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
    /// Kubeconfig of the hub or, for an object of another kind, of its cluster. Default: the one that kubectl uses.
    #[arg(long, env = "WINDLASS_KUBECONFIG")]
    kubeconfig: Option<PathBuf>,
    /// Output format.
    #[arg(long, short, env = "WINDLASS_OUTPUT", default_value = "table")]
    output: Output,
    /// Follow the placement until its latest index is available on every cluster. On a terminal, the table is updated
    /// in place. Otherwise, each change is a line with the time in UTC.
    #[arg(long, short, env = "WINDLASS_WATCH", requires = "what")]
    watch: bool,
    /// With --watch: fail if it takes longer: 60, 60s, 5m or 1h.
    #[arg(long, env = "WINDLASS_TIMEOUT", requires = "watch", value_parser = cli::seconds)]
    timeout: Option<Duration>,
}

pub async fn run(args: Args) -> Result<(), Failure> {
    let target = Target::parse(args.what.as_deref(), args.name.as_deref())?;
    if args.watch && !matches!(target, Target::Placement(..)) {
        return Err(
            "--watch works only for a placement; for other objects, use kubectl get --watch".into(),
        );
    }
    let kubeconfig = cli::kubeconfig(args.kubeconfig.as_ref());
    if let Target::Object(kind, name) = target {
        // Objects of other kinds may be on any cluster.
        let client = cli::client(kubeconfig.read()?).await?;
        let object = component::read(&client, &kind, &args.namespace, &name).await?;
        return of_one(&Summary::of(&object, now()), args.output);
    }
    let hub = cli::hub(kubeconfig, "windlass-status").await?;
    let client = hub.client();
    match target {
        Target::Placement(name, kind) => {
            of_named(client, &key_of(&name, kind, &args)?, &args).await
        }
        Target::Addon(name) => {
            let addon = addon::get(client, &name).await?;
            match args.output {
                Output::Table => cli::print(&addon::text(&addon, now())?),
                Output::Json => of_one(&addon::summary(&addon, now())?, args.output),
            }
        }
        Target::Addons => {
            let addons = addon::list(client).await?;
            cli::print(&match args.output {
                Output::Table => addon::texts(&addons, now())?,
                Output::Json => {
                    let summaries = addons.iter().map(|addon| addon::summary(addon, now()));
                    let summaries = summaries.collect::<Result<Vec<_>, _>>()?;
                    view::pretty(&summaries.iter().map(Summary::view).collect::<Vec<_>>())?
                }
            })
        }
        Target::Placements | Target::Object(..) => {
            let list = list(client, &args.namespace).await?;
            cli::print(&match args.output {
                Output::Table => {
                    let missing = missing::read(client, &args.namespace, &list).await?;
                    let among = match args.namespace.as_str() {
                        "" => Among::All,
                        _ => Among::Some,
                    };
                    let idle = idle::read(client, &list, among).await?;
                    let stopped = alive::warning(client, now()).await;
                    of_placements(&list, now()) + &missing::text(&missing) + &idle + &stopped
                }
                Output::Json => {
                    view::pretty(&list.iter().map(|p| view::of(p, None)).collect::<Vec<_>>())?
                }
            })
        }
    }
}

/// Prints how a ClusterResourcePlacement fares, and returns once it is complete on every cluster.
pub async fn follow(hub: &Client, name: &str, limit: Duration) -> Result<(), Failure> {
    let key = ObjectKey::cluster(name);
    watch::follow(api_in(hub.clone(), ""), &key, Output::Table, Some(limit)).await
}

/// Prints how a ClusterResourcePlacement fares on each cluster.
pub async fn show(hub: &Client, name: &str) -> Result<(), Failure> {
    let api: Api<Placement> = api_in(hub.clone(), "");
    let placement = api.get(name).await.map_err(ApiError::from_kube);
    let placement = placement.map_err(|error| api_failure("reading the placement", &error))?;
    cli::print(&of_clusters(&placement, now(), Some(ROWS), None))
}

/// Why a cluster is not done with a version of a placement, as far as the placement's status says.
pub fn unfinished(placement: &Placement, cluster: &str, index: Option<&str>) -> Option<String> {
    let mut entries = placement::entries(placement).iter();
    let entry = entries.find(|entry| entry.cluster_name.as_deref() == Some(cluster))?;
    let reported =
        placement::cluster_summary_condition(entry).filter(|reported| reported.status != "True")?;
    (entry.observed_resource_index.as_deref() == index).then(|| reported.message.clone())
}

/// Whether a cluster has the latest version, and says that it is not available.
pub fn is_held_up(placement: &Placement, cluster: &str) -> bool {
    let Some(status) = &placement.status else {
        return false;
    };
    let entries = status.placement_statuses.iter().flatten();
    let mut entries = entries.filter(|entry| entry.cluster_name.as_deref() == Some(cluster));
    entries.any(|entry| {
        let reported = placement::cluster_summary_condition(entry);
        entry.observed_resource_index == status.observed_resource_index
            && reported
                .is_some_and(|reported| reported.type_ == "Available" && reported.status == "False")
    })
}

/// Where a placement is.
fn key_of(name: &str, kind: Kind, args: &Args) -> Result<ObjectKey, Failure> {
    match (kind, args.namespace.as_str()) {
        (Kind::Namespaced, "") => {
            Err(format!("ResourcePlacement {name} needs a namespace; add -n NAMESPACE").into())
        }
        (Kind::Cluster, _) => Ok(ObjectKey::cluster(name)),
        (Kind::Either | Kind::Namespaced, namespace) => Ok(ObjectKey::namespaced(namespace, name)),
    }
}

async fn of_named(client: &Client, key: &ObjectKey, args: &Args) -> Result<(), Failure> {
    let api: Api<Placement> = api_in(client.clone(), &key.namespace);
    let placement = api
        .get_opt(&key.name)
        .await
        .map_err(ApiError::from_kube)
        .map_err(|error| api_failure("reading the placement", &error))?;
    let placement = placement.ok_or_else(|| {
        format!(
            "there is no {}; for an Addon, use addon/NAME, and for another kind KIND.GROUP/NAME",
            text(key)
        )
    })?;
    if args.watch {
        let stopped = alive::warning(client, now()).await;
        if !stopped.is_empty() {
            eprintln!("windlass: {}", stopped.trim());
        }
        return watch::follow(api, key, args.output, args.timeout).await;
    }
    let (clocks, unknown) = match clock::read(client, &placement).await {
        Ok(clocks) => (Some(clocks), String::new()),
        // Who may read placements alone sees what they say.
        Err(error) => {
            let why = format!(
                "can't determine when clusters time out: {}\n",
                error.message()
            );
            (None, why)
        }
    };
    cli::print(&match args.output {
        Output::Table => {
            let idle = idle::read(client, std::slice::from_ref(&placement), Among::Some).await?;
            let stopped = alive::warning(client, now()).await;
            of_clusters(&placement, now(), None, clocks.as_ref()) + &unknown + &idle + &stopped
        }
        Output::Json => view::pretty(&view::of(&placement, clocks.as_ref()))?,
    })
}

fn of_one(summary: &Summary, output: Output) -> Result<(), Failure> {
    cli::print(&match output {
        Output::Table => summary.text(now()),
        Output::Json => view::pretty(&summary.view())?,
    })
}

/// The placements of a namespace; without one, those of both scopes. A hub without ResourcePlacements has
/// none.
async fn list(client: &Client, namespace: &str) -> Result<Vec<Placement>, Failure> {
    let mut all = Vec::new();
    for scope in Scope::BOTH {
        let api: Api<Placement> = match (scope, namespace) {
            (Scope::Cluster, "") | (Scope::Namespaced, "") => Api::all_with(client.clone(), &scope),
            (Scope::Cluster, _) => continue,
            (Scope::Namespaced, namespace) => api_in(client.clone(), namespace),
        };
        match api
            .list(&ListParams::default())
            .await
            .map_err(ApiError::from_kube)
        {
            Ok(list) => all.extend(list.items),
            Err(ApiError::NotFound(_)) if scope == Scope::Namespaced => {}
            Err(error) => return Err(api_failure("reading the placements", &error)),
        }
    }
    Ok(all)
}

/// A placement the way messages name it.
fn text(key: &ObjectKey) -> String {
    match Scope::of_namespace(Some(&key.namespace)) {
        Scope::Cluster => format!("ClusterResourcePlacement {key}"),
        Scope::Namespaced => format!("ResourcePlacement {key}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn where_a_placement_is_looked_for() {
        let asked = |namespace: &str| Args {
            what: None,
            name: None,
            namespace: namespace.to_owned(),
            kubeconfig: None,
            output: Output::Table,
            watch: false,
            timeout: None,
        };
        for (kind, namespace, expected) in [
            (Kind::Either, "", Some("web")),
            (Kind::Either, "shop", Some("shop/web")),
            (Kind::Cluster, "shop", Some("web")),
            (Kind::Namespaced, "shop", Some("shop/web")),
            (Kind::Namespaced, "", None),
        ] {
            let key = key_of("web", kind, &asked(namespace)).ok();
            let key = key.map(|key| key.to_string());
            assert_eq!(key.as_deref(), expected, "{kind:?} {namespace}");
        }
    }
}
