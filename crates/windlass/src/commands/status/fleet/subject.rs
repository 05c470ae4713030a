//! Which arguments of `windlass status` ask for a view of the fleet.

use kube::{Api, Client};
use windlass_api::ObjectKey;
use windlass_api::member::MemberCluster;
use windlass_frontend::{Failure, objects};
use windlass_views::fleet::FleetSubject;

use super::super::target::StatusTarget;
use super::super::{StatusArgs, read};
use crate::exit::ExitError;
use crate::flags::{app, reference};

/// Whether the first argument is `cluster` or `clusters`, with or without a name.
pub(crate) fn has_cluster_word(args: &StatusArgs) -> bool {
    let word = args.what.as_deref().and_then(|it| it.split('/').next());
    word.is_some_and(|it| ["cluster", "clusters"].contains(&&*it.to_ascii_lowercase()))
}

/// The subject of `clusters` or `cluster/NAME`. These words can also name a placement, or an object of another kind
/// such as Cluster API's. They keep that meaning if the object exists, unless a member cluster has the name.
pub(crate) async fn of_cluster_words(
    client: &Client,
    target: &StatusTarget,
    args: &StatusArgs,
) -> Option<FleetSubject> {
    let what = args.what.as_deref().filter(|_| has_cluster_word(args))?;
    let is_placement = async |namespace: &str, name: &str| {
        let found = objects::existing(client, &ObjectKey::namespaced(namespace, name)).await;
        matches!(found, Ok(Some(_)))
    };
    let (kind, name) = match (what.split_once('/'), args.name.as_deref()) {
        (Some(words), _) => words,
        (None, Some(name)) => (what, name),
        (None, None) => {
            let is_list = !is_placement(&args.namespace, what).await;
            return is_list.then_some(FleetSubject::Clusters);
        }
    };
    let member = objects::get(&Api::<MemberCluster>::all(client.clone()), name).await;
    let is_other = !matches!(member, Ok(Some(_)))
        && (is_placement(kind, name).await || is_object(client, target, args).await);
    (!is_other).then(|| FleetSubject::Cluster(name.to_owned()))
}

/// What `--unhealthy` filters. An app that doesn't exist is an error, because it must not look healthy.
pub(crate) async fn of_unhealthy(
    client: &Client,
    target: StatusTarget,
    args: &StatusArgs,
) -> Result<FleetSubject, Failure> {
    match target {
        StatusTarget::Placements => Ok(FleetSubject::Everything),
        StatusTarget::Addons => Ok(FleetSubject::Addons),
        StatusTarget::Addon(name) => {
            read::addon(client, &name).await?;
            Ok(FleetSubject::Addon(name))
        }
        StatusTarget::Placement(reference) => {
            let key = reference::resolve_key(&reference, &args.namespace, &args.connection)?;
            if objects::existing(client, &key).await?.is_none() {
                let word = args.what.as_deref().unwrap_or_default();
                return Err(app::missing(client, &key, word, "status --unhealthy")
                    .await
                    .into());
            }
            Ok(FleetSubject::Placement(key))
        }
        StatusTarget::Object(..) => Err(ExitError::usage(
            "--unhealthy works only for apps and clusters; for a cluster, use cluster/NAME",
        )
        .into()),
    }
}

async fn is_object(client: &Client, target: &StatusTarget, args: &StatusArgs) -> bool {
    match target {
        StatusTarget::Object(kind, name) => {
            let found = read::object(client, kind, &args.namespace, name).await;
            found.is_ok()
        }
        _ => false,
    }
}
