//! `windlass status --image`: finds the clusters that run an image.

use kube::{Client, Resource};
use windlass_api::ObjectKey;
use windlass_api::scoped::{Placement, Scope};
use windlass_cluster::cache::once::Found;
use windlass_cluster::clock::now;
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_frontend::{Failure, lease};
use windlass_plan::images::ImageQuery;
use windlass_views::image_search::{ImageSearch, may_run};
use windlass_views::naming::{AppNames, fleet_name};

use super::{StatusArgs, list_placements, missing, read, silence};

/// An object that can't be read is an error, because the answer would lack its clusters.
pub(crate) async fn show(
    client: &Client,
    query: &ImageQuery,
    args: &StatusArgs,
) -> Result<(), Failure> {
    let found = list_placements(client, &args.namespace).await?;
    let gone = missing::find_missing_placements(client, &args.namespace, &found).await?;
    let mut placements = found.complete().context("reading the placements")?;
    silence::mark_unreachable_clusters(client, placements.iter_mut().collect()).await;
    let mut search = ImageSearch::new(AppNames::among(placements.iter()));
    for placement in placements.iter().filter(|it| may_run(it, query)) {
        let bindings = read::bindings(client, placement).await;
        let bindings = bindings
            .and_then(Found::complete)
            .context("reading the bindings")?;
        search.add(query, placement, &bindings);
    }
    search.sort();
    let notes = missing::format_missing_placements(&gone) + &lease::warning(client, now()).await;
    if !args.output.is_text() && !notes.is_empty() {
        eprintln!("windlass: {}", notes.trim());
    }
    let name = |key: ObjectKey| {
        let scope = Scope::of_namespace(Some(&key.namespace));
        fleet_name(&Placement::kind(&scope), &key.name)
    };
    args.output.print(
        &(search.text(query, args.output.is_wide(), now()) + &notes),
        &search,
        search.placements().into_iter().map(name),
    )
}
