//! `windlass run list`: lists update runs.

use kube::Client;
use windlass_api::ObjectKey;
use windlass_api::scoped::{Placement, Scope, UpdateRun};
use windlass_cluster::cache::once::{self, Found};
use windlass_cluster::{ApiError, clock};
use windlass_frontend::kubernetes::scoped_apis;
use windlass_frontend::objects::list_metadata;
use windlass_frontend::runs::refused;
use windlass_frontend::{Failure, api_failure, suggest};
use windlass_plan::owner::placement_of_run;
use windlass_views::reference::{PLACEMENTS, Reference, addon_name};
use windlass_views::run::{text, view};

use super::FIELD_MANAGER;
use crate::flags::app::AppName;
use crate::flags::namespace::HubNamespaceFlags;
use crate::flags::reference;
use crate::terminal::list::{UnreadableEntry, print_list};
use crate::terminal::list_watch::{self, ObjectRow, WatchedList};
use crate::terminal::output::Output;

/// Whose runs are listed.
#[derive(Default)]
pub(crate) struct RunFilter {
    /// A name alone, and `rp/NAME` with -A, mean the placements of that name in all namespaces.
    placements: Option<Reference>,
    /// The name, if it can be that of an Addon.
    addon: Option<AppName>,
}

impl RunFilter {
    /// Also sets the namespace to list.
    pub(super) fn parse(
        at: &mut HubNamespaceFlags,
        word: Option<&str>,
        all_namespaces: bool,
    ) -> Result<Self, Failure> {
        if all_namespaces {
            at.namespace.clear();
        }
        let Some(word) = word else {
            return Ok(Self::default());
        };
        let parse_app = || AppName::parse(word, &at.namespace, &at.connection);
        if addon_name(word).is_some() {
            return Ok(Self {
                placements: None,
                addon: Some(parse_app()?),
            });
        }
        let of = reference::parse(word, &PLACEMENTS)?;
        let addon = of.is_bare().then(parse_app).transpose()?;
        if !of.is_bare() && (!all_namespaces || of.namespace.is_some()) {
            at.namespace = reference::resolve_key(&of, &at.namespace, &at.connection)?.namespace;
        }
        Ok(Self {
            placements: Some(of),
            addon,
        })
    }

    /// The placement of the app, if `placements` doesn't cover it.
    async fn other_placement(&self, hub: &Client) -> Result<Option<ObjectKey>, Failure> {
        let Some(name) = &self.addon else {
            return Ok(None);
        };
        let key = name.resolve(hub).await?.placement;
        let is_covered = self.placements.as_ref().is_some_and(|it| it.matches(&key));
        Ok((!is_covered).then_some(key))
    }
}

/// Lists the runs of one app, or of all.
pub(crate) async fn run(
    mut at: HubNamespaceFlags,
    of: RunFilter,
    output: Output,
    watch: bool,
) -> Result<(), Failure> {
    let hub = at.connection.writer(FIELD_MANAGER).await?;
    let (placement, other) = (
        of.placements.as_ref(),
        of.other_placement(hub.client()).await?,
    );
    if let Some(other) = &other {
        at.namespace.clone_from(&other.namespace);
    }
    let lists_all = placement.is_none() && other.is_none();
    let is_listed = |run: &UpdateRun| {
        let key = placement_of_run(run);
        lists_all || placement.is_some_and(|of| of.matches(&key)) || other == Some(key)
    };
    let mut found = match watch && lists_all {
        true => Found::default(),
        false => list_visible_runs(hub.client(), &at.namespace).await?,
    };
    found.objects.retain(is_listed);
    // Runs outlive their placement, so check that the placement exists only if no run refers to it.
    if let Some(placement) = placement.filter(|_| found.objects.is_empty() && other.is_none()) {
        require_placement(hub.client(), &at.namespace, placement).await?;
    }
    if !watch {
        let views: Vec<view::View> = found.objects.iter().map(view::of).collect();
        return print_list(
            output,
            &text::list(&views, output.is_wide(), clock::now()),
            "",
            &views,
            views.iter().map(text::name),
            &UnreadableEntry::from_scoped_objects::<UpdateRun>("run", &found.unreadable),
        );
    }
    let listing = WatchedList {
        kinds: list_watch::kinds_to_watch::<UpdateRun>(&at.namespace),
        namespace: &at.namespace,
        name: None,
        heading: text::heading(output.is_wide()),
        name_field: "run",
        describe: &|object, now| {
            let run: UpdateRun = list_watch::decode_object(object)?;
            let view = view::of(&run);
            let row = ObjectRow {
                name: text::name(&view),
                cells: text::list_row(&view, output.is_wide(), now),
                view: serde_json::to_value(&view)?,
            };
            Ok(is_listed(&run).then_some(row))
        },
        output,
    };
    listing.watch(hub.client(), None).await
}

async fn require_placement(
    hub: &Client,
    namespace: &str,
    placement: &Reference,
) -> Result<(), Failure> {
    let (name, mut denied) = (&placement.name, None);
    for (_, api) in scoped_apis::<Placement>(hub, namespace) {
        match list_metadata(&api).await {
            Ok(all) if all.iter().any(|one| placement.matches(&ObjectKey::of(one))) => {
                return Ok(());
            }
            Ok(_) | Err(ApiError::NotFound(_)) => {}
            Err(ApiError::Rejected(why)) => denied = Some(why),
            Err(error) => return Err(api_failure("reading the placements", &error)),
        }
    }
    let Some(why) = denied else {
        let key = ObjectKey::namespaced(namespace, name);
        return Err(format!("there is no placement {key}, and no update run for it").into());
    };
    eprintln!("windlass: can't check whether placement {name} exists: {why}");
    Ok(())
}

/// The runs that the user may see. The newest comes last.
async fn list_visible_runs(hub: &Client, namespace: &str) -> Result<Found<UpdateRun>, Failure> {
    let apis = scoped_apis::<UpdateRun>(hub, namespace);
    let (mut all, mut denied) = (Found::default(), Vec::new());
    for (_, api) in &apis {
        match once::list(api, None).await {
            Ok(found) => all.extend(found),
            Err(error @ ApiError::Rejected(_)) => denied.push(error),
            Err(ApiError::NotFound(_)) => {
                let install = suggest::install_crds();
                return Err(format!(
                    "this API server has no update run kinds; to install them, run: {install}"
                )
                .into());
            }
            Err(error) => return Err(api_failure("reading the runs", &error)),
        }
    }
    match denied.first() {
        Some(error) if denied.len() == apis.len() => {
            return Err(refused("reading the runs", error, namespace));
        }
        // Write to stderr, because a program may read stdout.
        Some(error) => eprintln!("windlass: not all runs are shown: {}", error.message()),
        None => {}
    }
    let created = |run: &UpdateRun| run.metadata.creation_timestamp.as_ref().map(|time| time.0);
    all.objects
        .sort_by_cached_key(|run| (Scope::of(run), created(run), run.metadata.name.clone()));
    Ok(all)
}
