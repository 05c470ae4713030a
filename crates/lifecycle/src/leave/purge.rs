//! Says what a purge does with data, before it begins.

use std::sync::Arc;

use kube::{Api, Client, ResourceExt};
use windlass_api::member::{LeftData, MemberCluster};
use windlass_api::scoped::{Binding, Scope};
use windlass_cluster::ApiError;
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_frontend::stdio::{self, print_line};
use windlass_frontend::{Failure, objects};
use windlass_plan::removal::deleted_placement::deleted_placement_of;
use windlass_preview::forecast::deletions::eviction::{DataRequest, JointEviction};
use windlass_views::left_data;

use super::LeaveOptions;
use crate::data::{self, AppData};
use crate::drain::effects::read_all;
use crate::drain::survey::BoundPlacement;

/// Lists the data, and asks if the user wants it deleted. Only then must the user be able to read it.
pub(super) async fn announce(
    hub: &Client,
    cluster: &MemberCluster,
    options: &LeaveOptions,
) -> Result<(), Failure> {
    let name = &options.name;
    let apps = match (read_apps(hub, cluster, options.data).await, options.data) {
        (Err(error), DataRequest::Keep) => {
            let why = error.message();
            print_line(&format!(
                "warning: can't list the data that stays on {name}: {why}"
            ));
            return Ok(());
        }
        (read, _) => read.context(&format!("listing the data on {name}"))?,
    };
    let apps = Vec::from_iter(&apps);
    let staying = data::apps_with_left_data(&apps, cluster);
    let earlier = LeftData::on(cluster).iter().filter(|left| {
        options.data == DataRequest::Keep
            || !apps
                .iter()
                .any(|it| it.is_deleted && it.placement == left.placement_key())
    });
    let earlier =
        earlier.map(|it| format!("{}: {}", it.placement, left_data::objects(it).join(", ")));
    let mut text = data::describe(&apps, cluster)
        + &data::section("Data that was left earlier, and stays:", earlier);
    if !staying.is_empty() {
        text += &format!(
            "Once {name} has left, only kubectl on that cluster can delete the data that stays.\n"
        );
    }
    text.lines().for_each(print_line);
    if options.asks && options.data == DataRequest::Delete {
        let warning = format!("this purge deletes data on {name}");
        stdio::require_consent(&warning, "nothing was changed").await?;
    }
    Ok(())
}

async fn read_apps(
    hub: &Client,
    cluster: &MemberCluster,
    request: DataRequest,
) -> Result<Vec<AppData>, ApiError> {
    let mut all = Vec::new();
    for scope in Scope::BOTH {
        let mut bindings =
            objects::list::<Binding>(&Api::all_with(hub.clone(), &scope), None).await?;
        bindings.retain(|it| it.spec.target_cluster == cluster.name_any());
        for mut bound in bindings.into_iter().map(BoundPlacement::of) {
            let placement = objects::placement(hub, &bound.key).await?;
            let recorded = || deleted_placement_of(&bound.binding);
            bound.placement = placement.or_else(recorded).map(Arc::new);
            all.push(bound);
        }
    }
    let placed = read_all(hub, cluster, request, all.iter().collect()).await?;
    let eviction = JointEviction {
        leaving: placed.iter().collect(),
        staying: Vec::new(),
    };
    Ok(placed
        .iter()
        .map(|it| AppData::of(&eviction, it, cluster))
        .collect())
}
