//! Shows one app: a placement, or an Addon.

use std::collections::BTreeSet;

use kube::Client;
use serde::Serialize;
use windlass_api::ObjectKey;
use windlass_api::addon::{Addon, GROUP as ADDON_GROUP};
use windlass_api::scoped::Placement;
use windlass_cluster::clock::now;
use windlass_frontend::{Failure, fleeting_marks, lease, objects};
use windlass_plan::planner::left_data::LeftOnCluster;
use windlass_preview::plan::left_out;
use windlass_views::app_summary::{self, AppSummary};
use windlass_views::groups::WIDE_HINT;
use windlass_views::left_data;
use windlass_views::placement::{self, of_clusters, view};
use windlass_views::table::line;
use windlass_views::{addon, running};

use super::idle::{self, PlacementCoverage};
use super::read::{self, BindingDetails};
use super::{StatusArgs, silence};
use crate::terminal::output::Output;

/// An app in JSON or YAML output.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct AppView<V> {
    #[serde(flatten)]
    view: V,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    left_data: Vec<LeftOnCluster>,
}

pub(crate) async fn show_placement(
    client: &Client,
    mut found: Placement,
    args: &StatusArgs,
) -> Result<(), Failure> {
    silence::mark_unreachable_clusters(client, vec![&mut found]).await;
    let details = read::details(client, &found, args.output).await;
    let (placement, evidence) = (&found, &details.evidence);
    let clocks = evidence.clocks.as_ref();
    let fleeting = fleeting_marks::of_placement(client, placement, BTreeSet::new()).await;
    let mut warnings = warning_text(fleeting, args.output);
    if args.output.is_text() {
        let only = std::slice::from_ref(placement);
        warnings = lease::warning(client, now()).await + &warnings;
        warnings += &idle::report_unused_overrides(client, only, PlacementCoverage::Some).await?;
    }
    let tables = tables(&found, &details, args.output);
    let text = match args.output.is_wide() {
        true => {
            of_clusters(placement, now(), None, clocks, &evidence.replicas)
                + &tables
                + &selection_text(client, placement, args).await?
                + &warnings
        }
        false => {
            let summary = app_summary::of_placement(placement, evidence, now());
            default_text(&warnings, &summary, &tables)
        }
    };
    let versions = placement.versions().to_vec();
    let mut view = view::of(placement, clocks).with_running(versions, details.running);
    view.replicas = evidence.replicas.clone();
    let view = AppView {
        view,
        left_data: details.left_data,
    };
    args.output
        .print(&text, &view, [placement::name(placement)])
}

pub(crate) async fn show_addon(
    client: &Client,
    addon: &Addon,
    output: Output,
) -> Result<(), Failure> {
    let placed = placement_of(client, addon).await;
    let (details, mut tables) = match &placed {
        Some(placed) => {
            let details = read::details(client, placed, output).await;
            let tables = tables(placed, &details, output);
            (details, tables)
        }
        None => Default::default(),
    };
    let clusters = read::clusters_of_variants(client, addon).await;
    tables += &addon::format_render_details(addon, &clusters);
    let warnings = warning_text(fleeting_marks::of_addon(client, addon).await, output);
    let object = addon::summary(addon, now())?;
    let text = match output.is_wide() {
        true => addon::text(addon, &object, now()) + &tables + &warnings,
        false => {
            let placement = placed.as_ref();
            let summary = app_summary::of_addon(addon, placement, &details.evidence, now());
            let stopped = lease::warning(client, now()).await;
            default_text(&(stopped + &warnings), &summary, &tables)
        }
    };
    let view = AppView {
        view: object.view(),
        left_data: details.left_data,
    };
    output.print(&text, &view, [object.name(ADDON_GROUP)])
}

/// Without the right to read its placement, an Addon still has its own status.
async fn placement_of(client: &Client, addon: &Addon) -> Option<Placement> {
    let key = ObjectKey::cluster(addon.status.as_ref()?.placement.as_ref()?);
    let mut placed = objects::existing(client, &key).await.ok()??;
    silence::mark_unreachable_clusters(client, vec![&mut placed]).await;
    Some(placed)
}

/// The left data, and what runs where.
fn tables(placed: &Placement, details: &BindingDetails, output: Output) -> String {
    let (versions, wide) = (placed.versions(), output.is_wide());
    left_data::table_of(&details.left_data)
        + &running::groups::text(versions, &details.running, wide, now())
        + &details.unknown
}

fn default_text(warnings: &str, summary: &AppSummary, tables: &str) -> String {
    let warnings = warnings.lines().filter(|it| !it.is_empty());
    let text = String::from_iter(warnings.flat_map(|it| [it, "\n"])) + &summary.text + tables;
    match summary.is_abridged {
        true => text + "\n" + WIDE_HINT,
        false => text,
    }
}

/// The objects that the placement selects, and those that it leaves out.
async fn selection_text(
    client: &Client,
    placement: &Placement,
    args: &StatusArgs,
) -> Result<String, Failure> {
    let left_out = match left_out::read(client, placement, args.selection.filter()?).await {
        Ok(rows) => left_out::text(&rows, true),
        // Users who can read only placements still see the note in the status.
        Err(why) => format!("\n{}\n", line(&why)),
    };
    Ok(format!("\n{}{left_out}", placement::resources(placement)))
}

/// A warning for the text. If the output is for programs, it goes to standard error.
fn warning_text(warning: Option<String>, output: Output) -> String {
    let Some(warning) = warning.map(|it| format!("warning: {}", line(&it))) else {
        return String::new();
    };
    if !output.is_text() {
        eprintln!("windlass: {warning}");
    }
    format!("\n{warning}\n")
}
