//! Finds what a new version drops, and asks before it does. Only a ConfigMap or Secret that the workloads no longer use
//! goes without a question, because generators give each content a new name.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use kube::Client;
use serde_json::{Value, json};
use windlass_api::placement::SelectionScope;
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, text};
use windlass_frontend::stdio::{self, Consent};
use windlass_frontend::{Failure, api_failure};
use windlass_objects::config::is_config;
use windlass_objects::deletion::{holds_data, is_workload};
use windlass_objects::fields::{app_of, leaves};
use windlass_objects::manifest::ManifestId;
use windlass_objects::{ObjectId, manifests_or_self};
use windlass_plan::identifier::{id_of, identifier_in};
use windlass_plan::planner::observed_state::HeldEdit;
use windlass_plan::selection::listed::{AppEnvelopeList, digest};
use windlass_plan::selection::matcher::{self, Choice, Term};
use windlass_plan::selection::tool_objects::WorkloadUses;
use windlass_preview::forecast::{Fate, latest_objects};
use windlass_preview::plan::View;
use windlass_status::health::is_custom;
use windlass_views::table::line;

use super::store::StoredApp;
use crate::app::version::{AppVersion, envelope_list_of};

/// How many clusters the question names.
const NAMED: usize = 20;

/// What a version drops, in the words of a message.
#[derive(Default)]
pub(super) struct Dropped {
    /// The ConfigMaps and Secrets that the old workloads used, and the new ones don't.
    unused: Vec<String>,
    /// All other objects.
    objects: Vec<String>,
    pub selectors: Vec<String>,
    /// How to keep objects that a missing flag or a mistyped namespace may have cost.
    advice: BTreeSet<String>,
}

impl Dropped {
    /// `before` has the objects or the envelopes of the app so far.
    pub(super) fn of(before: &[Value], version: &AppVersion) -> Self {
        let old = Vec::from_iter(before.iter().flat_map(manifests_or_self));
        let new = Vec::from_iter(version.objects());
        let kept = BTreeSet::from_iter(new.iter().copied().map(id_in_any_version));
        let mut workloads = old.clone();
        workloads.retain(|it| is_workload(&id_in_any_version(it)));
        let (old_uses, new_uses) = (
            WorkloadUses::of(&workloads, &old),
            WorkloadUses::of(&new, &new),
        );
        let mut dropped = Self::default();
        for (id, object) in old.iter().map(|it| (id_in_any_version(it), *it)) {
            if kept.contains(&id) {
                continue;
            }
            let is_given_up = is_config(&id) && old_uses.contains(&id) && !new_uses.contains(&id);
            if is_given_up && !new.iter().any(|it| may_refer_to(it, &id)) {
                dropped.unused.push(id.to_string());
                continue;
            }
            dropped.advice.extend(advice_to_keep(&id, &kept, version));
            dropped.objects.push(match holds_data(&id, object) {
                true => format!("{id} (holds data)"),
                false => id.to_string(),
            });
        }
        dropped
    }

    /// Names all of it, after the version is written.
    pub(super) fn report(&self) -> Option<String> {
        let all = [&*self.objects, &self.unused].concat();
        Some(line(&format!(
            "This version {}",
            self.describe(&all, None)?
        )))
    }

    fn describe(&self, objects: &[String], clusters: Option<String>) -> Option<String> {
        let named = |verb: &str, all: &[String]| {
            (!all.is_empty()).then(|| format!("{verb} {}", text::list(all)))
        };
        let parts = [
            named("drops", objects),
            named("drops the objects of", &self.selectors),
            clusters,
        ];
        parts
            .into_iter()
            .flatten()
            .reduce(|one, other| format!("{one}, and {other}"))
    }

    /// Asks on the terminal. Without one, a loss is an error. `clusters` says which ones the app leaves.
    pub(super) async fn confirm(&self, clusters: Option<String>) -> Result<(), Failure> {
        let Some(losses) = self.describe(&self.objects, clusters) else {
            return Ok(());
        };
        let advice = self.advice.iter().map(|it| [". ", it].concat());
        let what = line(&format!(
            "this version {losses}{}",
            String::from_iter(advice)
        ));
        match stdio::ask_to_continue(&what).await? {
            Consent::Given => Ok(()),
            Consent::Refused => Err("nothing was changed".into()),
            Consent::NoTerminal => Err(format!(
                "{what}. Nothing was changed; pass all of the app's files, or if you want that loss, add --prune"
            )
            .into()),
        }
    }
}

pub(super) fn id_in_any_version(object: &Value) -> ManifestId {
    id_of(&identifier_in(object)).any_version()
}

/// A custom resource or an override can have a name in any field.
fn may_refer_to(object: &Value, id: &ManifestId) -> bool {
    is_custom(ObjectId::of(object).group)
        && leaves(&object["spec"])
            .into_values()
            .any(|it| *it == id.name)
}

fn advice_to_keep(
    id: &ManifestId,
    kept: &BTreeSet<ManifestId>,
    version: &AppVersion,
) -> Option<String> {
    if id.kind == "Namespace" && version.missing_namespaces.contains(&id.name) {
        return Some(format!(
            "The app still has objects in {id}; to keep it, put it in the files, or add --create-namespace"
        ));
    }
    let moved = kept
        .iter()
        .find(|it| (&it.group, &it.kind, &it.name) == (&id.group, &id.kind, &id.name))?;
    Some(match (&id.namespace, &moved.namespace) {
        (Some(old), Some(new)) => format!(
            "It has the same objects in namespace {new} instead of {old}; check the files and --default-namespace"
        ),
        _ => format!(
            "{} has another scope now; check --cluster-scoped and --namespaced",
            id.kind
        ),
    })
}

/// The envelopes that the placement lists, or else the objects of its latest version.
pub(super) async fn objects_so_far(
    client: &Client,
    existing: &Placement,
    stored: &StoredApp,
) -> Result<Vec<Value>, Failure> {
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
        let key = ObjectKey::of(existing);
        let latest = latest_objects(client, &key).await;
        before = latest.map_err(|error| api_failure("reading the latest version", &error))?;
        before.retain(|it| list.is_none() || app_of(it) == Some(&key.name));
    }
    Ok(before)
}

/// The selectors that an app's placement loses to that in its files, unless the files have the object.
pub(super) fn dropped_selectors(
    existing: &Placement,
    wanted: &Placement,
    version: &AppVersion,
) -> Vec<String> {
    if envelope_list_of(existing).is_none() {
        return Vec::new();
    }
    let [before, after] =
        [existing, wanted].map(|it| matcher::read(&it.spec.resource_selectors).unwrap_or_default());
    let is_in_files = |term: &Term| {
        term.scope != Some(SelectionScope::NamespaceWithResources)
            && version.objects().map(ObjectId::of).any(|id| {
                (id.group, id.kind) == (&*term.kind.group, &*term.kind.kind)
                    && term.choice == Choice::Name(id.name.to_owned())
            })
    };
    let dropped = before.iter().filter(|old| {
        AppEnvelopeList::of(&existing.spec.resource_selectors[old.index]).is_none()
            && !after.iter().any(|new| {
                (&new.kind, &new.choice, new.scope) == (&old.kind, &old.choice, old.scope)
            })
            && !is_in_files(old)
    });
    dropped.map(ToString::to_string).collect()
}

/// The clusters that a new policy takes the app from. Fails if the hub would hold that policy.
pub(super) fn describe_dropped_clusters(plan: &View) -> Result<Option<String>, Failure> {
    let preview = &plan.preview;
    if let (Some(HeldEdit::Policy), Some(scheduled)) = (preview.held_edit, &preview.scheduled) {
        return Err(format!(
            "nothing was changed, because the hub would report: {}",
            scheduled.message
        )
        .into());
    }
    let Some(decided) = &preview.decided else {
        return Ok(Some(
            "has another policy, which may remove the app from clusters".to_owned(),
        ));
    };
    let dropped = decided
        .clusters
        .iter()
        .filter(|it| it.fate == Fate::Dropped);
    let names = Vec::from_iter(dropped.map(|it| &it.name));
    Ok(
        (!names.is_empty())
            .then(|| format!("removes the app from {}", text::some_of(names, NAMED))),
    )
}
