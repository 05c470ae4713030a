//! Finds the workloads and the data that a new version would drop, and asks before it does.

use std::collections::BTreeSet;

use kube::Client;
use serde_json::{Value, json};
use windlass_api::placement::SelectionScope;
use windlass_api::scoped::Placement;
use windlass_api::text;
use windlass_client::plan::View;
use windlass_client::stdio::{self, Consent};
use windlass_client::{Failure, api_failure};
use windlass_hub::preview::{Fate, latest_objects};
use windlass_plan::identifier::{id_of, identifier_in};
use windlass_plan::selection::listed::{AppEnvelopeList, digest};
use windlass_plan::selection::matcher::{self, Choice, Term};
use windlass_render::deletion::{holds_data, is_workload};
use windlass_render::fields::app_of;
use windlass_render::{ObjectId, manifests_or_self};
use windlass_status::health::is_custom;
use windlass_views::table::line;

use super::store::StoredApp;
use crate::app::version::{AppVersion, envelope_list_of};

/// How many objects or clusters the question names.
const NAMED: usize = 20;

/// The workloads and the objects with data that the placement has now, and `version` lacks.
pub(crate) async fn dropped_workloads_and_data(
    client: &Client,
    existing: &Placement,
    stored: &StoredApp,
    version: &AppVersion,
) -> Result<Vec<String>, Failure> {
    let list = envelope_list_of(existing);
    let mut before = Vec::from_iter(stored.envelopes.values().map(|it| json!(it)));
    before.retain(|it| {
        list.as_ref()
            .is_some_and(|list| list.digests.contains(&digest(it)))
    });
    // An earlier run has died, or the placement has selected other objects so far.
    if list
        .as_ref()
        .is_none_or(|it| before.len() < it.digests.len())
    {
        let latest = latest_objects(client, &version.key).await;
        before = latest.map_err(|error| {
            api_failure(
                "reading the latest version, which --prune would skip",
                &error,
            )
        })?;
        before.retain(|it| list.is_none() || app_of(it) == Some(&version.key.name));
    }
    let id = |it: &Value| id_of(&identifier_in(it)).any_version();
    let kept = BTreeSet::from_iter(version.objects().map(id));
    let dropped = before
        .iter()
        .flat_map(manifests_or_self)
        .map(|it| (id(it), it))
        .filter(|it| !kept.contains(&it.0));
    let named = dropped.filter_map(|(id, object)| match holds_data(&id, object) {
        true => Some(format!("{id} (holds data)")),
        // An object that somebody has created on the hub may be in no file.
        false => {
            (list.is_none() || is_workload(&id) || is_custom(&id.group)).then(|| id.to_string())
        }
    });
    let mut named = Vec::from_iter(named);
    named.sort_unstable();
    Ok(Vec::from_iter((!named.is_empty()).then(|| {
        format!("drops {}", text::some_of(&named, NAMED))
    })))
}

/// The selectors that an app's placement loses to that in its files, unless the files have the object.
pub(crate) fn describe_dropped_selectors(
    existing: &Placement,
    wanted: &Placement,
    version: &AppVersion,
) -> Option<String> {
    envelope_list_of(existing)?;
    let [before, after] =
        [existing, wanted].map(|it| matcher::read(&it.spec.resource_selectors).unwrap_or_default());
    let is_in_files = |term: &Term| {
        term.scope != Some(SelectionScope::NamespaceWithResources)
            && version.objects().map(ObjectId::of).any(|id| {
                (id.group, id.kind) == (&*term.kind.group, &*term.kind.kind)
                    && term.choice == Choice::Name(id.name.to_owned())
            })
    };
    let dropped = Vec::from_iter(before.iter().filter(|old| {
        AppEnvelopeList::of(&existing.spec.resource_selectors[old.index]).is_none()
            && !after.iter().any(|new| {
                (&new.kind, &new.choice, new.scope) == (&old.kind, &old.choice, old.scope)
            })
            && !is_in_files(old)
    }));
    (!dropped.is_empty()).then(|| format!("drops the objects of {}", text::some_of(dropped, NAMED)))
}

/// The clusters that a new policy takes the app from.
pub(crate) fn describe_dropped_clusters(plan: &View) -> Option<String> {
    let Some(decided) = &plan.preview.decided else {
        return Some("has another policy, which may remove the app from clusters".to_owned());
    };
    let dropped = decided
        .clusters
        .iter()
        .filter(|it| it.fate == Fate::Dropped);
    let names = Vec::from_iter(dropped.map(|it| &it.name));
    (!names.is_empty()).then(|| format!("removes the app from {}", text::some_of(names, NAMED)))
}

/// Asks on the terminal. Without one, a loss is an error.
pub(crate) async fn confirm(losses: &[String], version: &AppVersion) -> Result<(), Failure> {
    if losses.is_empty() {
        return Ok(());
    }
    let what = line(&format!("this version {}", losses.join(", and ")));
    match stdio::ask_to_continue(&what).await? {
        Consent::Given => Ok(()),
        Consent::Refused => Err("nothing was changed".into()),
        Consent::NoTerminal => {
            let advice = version.missing_namespaces.pruning_advice();
            Err(format!("{what}. Nothing was changed; {advice}").into())
        }
    }
}
