//! Finds out what each manifest needs. Most need nothing, which the caches alone show.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use futures::FutureExt;
use kube::core::DynamicObject;
use serde_json::Value;
use windlass_api::conditions::ManifestReason;
use windlass_api::labels;
use windlass_api::placement::WhenToTakeOver;
use windlass_api::work::Origin;
use windlass_cluster::{ApiError, clock};
use windlass_render::manifest::{Manifest, ManifestId, Problem};
use windlass_status::defaults::EffectiveApply;

use crate::compare::{first_difference, metadata_difference};
use crate::decision::{Action, Content, DesiredState, Found, Ownership, decide};
use crate::inventory::origin_of_absent;
use crate::item::{Basis, Facts, Item, Todo};
use crate::member::{Member, gvk_of};
use crate::object::{
    FIELD_MANAGER, annotation, as_json, finalizers, has_hash_of, is_going, is_ours, is_owned_by,
    prepared,
};
use crate::ownership::{migration, takeover_fields};
use crate::takeover;

/// How often in a row a change by somebody else is reverted before it is reported as a problem.
const PATIENT_FOR: u32 = 3;

impl Member {
    /// Looks up the API resources of the kinds.
    ///
    /// # Errors
    /// The cluster did not answer.
    pub(crate) async fn resolve(
        &self,
        items: &mut [Item<'_>],
        facts: &Facts,
    ) -> Result<(), ApiError> {
        let crds: Vec<&Manifest> = items
            .iter()
            .map(|item| item.manifest)
            .filter(|m| m.id.kind == "CustomResourceDefinition")
            .collect();
        for item in items.iter_mut().filter(|item| item.problem.is_none()) {
            let id = item.manifest.id.clone();
            match self.discovery.kind(&gvk_of(&id)).await? {
                None if crds.iter().any(|crd| defines(crd, &id)) => {
                    item.wait(format!(
                        "waiting for the kind {} to be established on the cluster",
                        id.kind
                    ));
                }
                None => {
                    let version = id.api_version();
                    let message = format!(
                        "this cluster has no kind {} in {version}; install it there, or place its \
                         CustomResourceDefinition too",
                        id.kind
                    );
                    self.set_aside(
                        item,
                        facts,
                        Problem {
                            reason: ManifestReason::DecodingErred,
                            message,
                        },
                    );
                }
                Some(known) if known.namespaced != id.namespace.is_some() => {
                    let message = if known.namespaced {
                        format!(
                            "{} is namespaced, but the manifest has no namespace",
                            id.kind
                        )
                    } else {
                        format!(
                            "{} is cluster-scoped; remove the namespace from the manifest",
                            id.kind
                        )
                    };
                    item.stop(ManifestReason::ManifestApplyFailed, message, None);
                }
                Some(known) => item.kind = Some(known),
            }
        }
        Ok(())
    }

    /// Skips an item that only another change can fix. It is retried at longer and longer intervals.
    fn set_aside(&self, item: &mut Item<'_>, facts: &Facts, problem: Problem) {
        let about = item.manifest.digest;
        let now = clock::monotonic();
        let work = facts.work_name();
        let wait = match self.memory.held(work, item.id(), about, now) {
            Some((_, left)) => left,
            None => self
                .memory
                .failed(work, item.id(), about, &problem, None, now),
        };
        item.stop(problem.reason, problem.message, Some(wait));
    }

    /// Finds out what each item needs.
    ///
    /// # Errors
    /// The cluster did not answer.
    pub(crate) async fn inspect(
        &self,
        items: &mut [Item<'_>],
        facts: &Facts,
    ) -> Result<(), ApiError> {
        for item in items.iter_mut().filter(|item| item.problem.is_none()) {
            self.inspect_cached(item, facts);
        }
        // Namespaces come first: a missing namespace is empty, so its objects need no request.
        self.inspect_live(items, facts, |item| item.manifest.id.kind == "Namespace")
            .await?;
        let absent: HashSet<String> = items
            .iter()
            .filter(|item| {
                item.manifest.id.kind == "Namespace" && item.manifest.id.group.is_empty()
            })
            .filter(|item| matches!(&item.todo, Todo::Apply(basis) if basis.absent))
            .map(|item| item.manifest.id.name.clone())
            .collect();
        for item in items
            .iter_mut()
            .filter(|item| matches!(item.todo, Todo::Read))
        {
            if item
                .id()
                .namespace
                .as_ref()
                .is_some_and(|namespace| absent.contains(namespace))
            {
                self.decide(item, Ok(None), facts);
            }
        }
        self.inspect_live(items, facts, |_| true).await
    }

    fn inspect_cached(&self, item: &mut Item<'_>, facts: &Facts) {
        let Some(kind) = item.kind.as_ref() else {
            return;
        };
        item.live = self.watches.get(kind, &item.manifest.id);
        item.is_scaled = self.memory.is_scaled(item.id());
        if let Some((problem, left)) = self.memory.held(
            facts.work_name(),
            item.id(),
            facts.digest,
            clock::monotonic(),
        ) {
            item.stop(problem.reason, problem.message, Some(left));
            return;
        }
        item.todo = Todo::Read;
        let Some(live) = item.live.clone() else {
            return;
        };
        // The cache has no managed fields. So an object is read completely if it is not in the inventory, or if it
        // was taken over and must change while other managers may still own its fields.
        if is_owned_by(&live, &facts.work_uid)
            && !is_going(&live)
            && facts.inventory.get(item.id()).is_some()
            && (!shares_fields(item, facts) || self.is_clean(item, &live, facts))
        {
            self.needs(item, &live, Existing::ours(Basis::default(), facts), facts);
        }
    }

    /// Decides what an existing object needs: nothing if it is up to date.
    fn needs(
        &self,
        item: &mut Item<'_>,
        live: &Arc<DynamicObject>,
        existing: Existing,
        facts: &Facts,
    ) {
        item.live = Some(Arc::clone(live));
        let basis = &existing.basis;
        let content = || {
            if !existing.is_ours() {
                takeover::content(&item.manifest_for(live), live)
            } else if basis.note.is_none()
                && basis.migration.is_none()
                && self.is_clean(item, live, facts)
            {
                Content::Equal
            } else if has_hash_of(live, item.manifest) {
                Content::Changed
            } else {
                Content::Outdated
            }
        };
        let found = Found::Object {
            ownership: existing.ownership,
            is_going: is_going(live),
        };
        let policy = takeover::policy(existing.apply);
        match decide(found, DesiredState::Present(policy), content) {
            Action::Keep => item.todo = Todo::Nothing,
            Action::Wait => item.wait(format!(
                "it is being deleted on the cluster{}; it will be recreated",
                finalizers(live)
            )),
            Action::Refuse(why) => {
                let manifest = item.manifest_for(live);
                let problem =
                    takeover::problem(why, &manifest, live, &existing.dead, existing.apply);
                drop(manifest);
                self.refuse(item, problem, facts);
            }
            action => {
                let put_back = action == Action::Restore;
                let basis = existing.basis;
                self.apply_with_backoff(item, Basis { put_back, ..basis });
            }
        }
    }

    /// Decides again about an object that was to be applied, because more fields are left to the cluster.
    pub(crate) fn inspect_again(&self, item: &mut Item<'_>, facts: &Facts) {
        let todo = std::mem::replace(&mut item.todo, Todo::Nothing);
        if let (Todo::Apply(basis), Some(live)) = (todo, item.live.clone()) {
            self.needs(item, &live, Existing::ours(basis, facts), facts);
        }
    }

    /// Reverts changes that somebody repeats, but at longer and longer intervals.
    fn apply_with_backoff(&self, item: &mut Item<'_>, basis: Basis) {
        let rest = basis
            .put_back
            .then(|| self.memory.revert_backoff(item.id(), clock::monotonic()))
            .flatten();
        let Some((left, count)) = rest else {
            item.todo = Todo::Apply(basis);
            return;
        };
        item.todo = Todo::Nothing;
        item.retry = Some(left);
        if count >= PATIENT_FOR || item.live.is_none() {
            let what = match item
                .live
                .as_deref()
                .and_then(|live| first_difference(&item.manifest_for(live), live))
            {
                Some(path) => format!("somebody keeps changing {path}"),
                None if item.live.is_some() => "somebody keeps changing it".to_owned(),
                None => "somebody keeps deleting it".to_owned(),
            };
            let message =
                format!("{what} on the cluster; the hub restores it at increasing intervals");
            item.stop(ManifestReason::ManifestApplyFailed, message, Some(left));
        }
    }

    /// Whether an object of this placement needs no request.
    fn is_clean(&self, item: &Item<'_>, live: &DynamicObject, facts: &Facts) -> bool {
        let manifest = &*item.manifest_for(live);
        if !has_hash_of(live, manifest) || !has_label(live) {
            return false;
        }
        if first_difference(manifest, live).is_none()
            || self.memory.is_clean(&manifest.id, &item.state_of(live))
        {
            return true;
        }
        // The server may write a value in another form than the manifest. If the generation is still that of the last
        // apply, the spec has not changed since then. Labels and annotations don't affect the generation.
        facts.inventory.get(&manifest.id).is_some_and(|entry| {
            live.metadata
                .generation
                .is_some_and(|generation| generation > 0)
                && entry.generation == live.metadata.generation
                && entry.uid == live.metadata.uid
                && entry
                    .digest
                    .as_deref()
                    .is_some_and(|digest| item.digest().is(digest))
                && metadata_difference(manifest, live).is_none()
        })
    }

    async fn inspect_live(
        &self,
        items: &mut [Item<'_>],
        facts: &Facts,
        which: impl Fn(&Item<'_>) -> bool,
    ) -> Result<(), ApiError> {
        let chosen: Vec<&mut Item<'_>> = items
            .iter_mut()
            .filter(|item| matches!(item.todo, Todo::Read) && which(item))
            .collect();
        let requests = chosen.iter().map(|item| self.read(item).boxed());
        let answers = self.all(requests.collect()).await;
        for (item, found) in chosen.into_iter().zip(answers) {
            if let Err(error @ ApiError::Unauthorized(_)) = found {
                return Err(error);
            }
            self.decide(item, found, facts);
        }
        Ok(())
    }

    async fn read(&self, item: &Item<'_>) -> Result<Option<DynamicObject>, ApiError> {
        let Some(kind) = &item.kind else {
            return Ok(None);
        };
        let id = item.id();
        self.writer
            .get_dyn(&kind.resource, id.namespace.as_deref(), &id.name)
            .await
    }

    /// What an object needs after it was read.
    fn decide(
        &self,
        item: &mut Item<'_>,
        found: Result<Option<DynamicObject>, ApiError>,
        facts: &Facts,
    ) {
        let live = match found {
            Err(error) => {
                let message = error.message().to_owned();
                let reason = ManifestReason::FailedToFindObjInMemberCluster;
                self.failed(item, facts, reason, &error, message);
                return;
            }
            Ok(None) => return self.decide_absent(item, facts),
            Ok(Some(live)) => Arc::new(live),
        };
        let existing = self.existing(item, &live, facts);
        self.needs(item, &live, existing, facts);
    }

    /// Who owns an object, and what an apply of it starts from.
    fn existing(&self, item: &Item<'_>, live: &DynamicObject, facts: &Facts) -> Existing {
        let entry = facts.inventory.get(item.id());
        let is_work = |name: &str, uid: &str| self.is_work(name, uid);
        let noted = entry.and_then(|entry| entry.uid.as_deref());
        let manifest = &*item.manifest_for(live);
        if !is_ours(live, &facts.work_uid, noted, is_work) {
            return self.foreign(manifest, live, facts);
        }
        let takes_fields = shares_fields(item, facts);
        let basis = own(manifest, live, &BTreeSet::new(), facts, takes_fields);
        if is_owned_by(live, &facts.work_uid) {
            let note = entry.is_none().then_some(Origin::Created);
            return Existing::ours(Basis { note, ..basis }, facts);
        }
        // Somebody removed its owner reference, but it is the object that was applied.
        let basis = Basis {
            disowned: true,
            ..basis
        };
        Existing {
            ownership: Ownership::Unmarked,
            ..Existing::ours(basis, facts)
        }
    }

    fn foreign(&self, manifest: &Manifest, live: &DynamicObject, facts: &Facts) -> Existing {
        let dead = takeover::dead_owners(live, |name, uid| self.is_work(name, uid));
        let mut apply = facts.apply;
        let mut origin = Origin::Adopted;
        // The cluster was in the fleet before.
        let creator = annotation(live, labels::CREATED_BY);
        let placement = facts
            .revision
            .as_ref()
            .map(|revision| &*revision.placement_uid);
        if creator.is_some() && creator == placement {
            (apply.when_to_take_over, origin) = (WhenToTakeOver::Always, Origin::Created);
        }
        Existing {
            ownership: takeover::ownership(live, &dead),
            apply,
            basis: Basis {
                note: Some(origin),
                ..own(manifest, live, &dead, facts, facts.takes_fields())
            },
            dead,
        }
    }

    fn decide_absent(&self, item: &mut Item<'_>, facts: &Facts) {
        item.live = None;
        let entry = facts.inventory.get(item.id());
        // The object existed before with its applied content, so somebody has deleted it.
        let was_there = entry.is_some_and(|entry| {
            entry.uid.is_some()
                && entry
                    .digest
                    .as_deref()
                    .is_some_and(|digest| item.digest().is(digest))
        });
        let found = if was_there {
            Found::Deleted
        } else {
            Found::Nothing
        };
        let policy = DesiredState::Present(takeover::policy(facts.apply));
        let put_back = decide(found, policy, || Content::Equal) == Action::Restore;
        let note = origin_of_absent(entry);
        self.apply_with_backoff(
            item,
            Basis {
                absent: true,
                note,
                put_back,
                ..Basis::default()
            },
        );
    }

    /// Reports an object that must not be taken over, and tries again later.
    fn refuse(&self, item: &mut Item<'_>, problem: Problem, facts: &Facts) {
        let now = clock::monotonic();
        let wait = self.memory.failed(
            facts.work_name(),
            item.id(),
            facts.digest,
            &problem,
            None,
            now,
        );
        item.stop(problem.reason, problem.message, Some(wait));
    }

    /// Records that a request for an item failed.
    pub(crate) fn failed(
        &self,
        item: &mut Item<'_>,
        facts: &Facts,
        reason: ManifestReason,
        error: &ApiError,
        message: String,
    ) {
        let problem = Problem { reason, message };
        let wait = self.memory.failed(
            facts.work_name(),
            item.id(),
            facts.digest,
            &problem,
            error.retry_after(),
            clock::monotonic(),
        );
        item.stop(problem.reason, problem.message, Some(wait));
        item.outage = error.is_outage();
    }
}

/// What is known of an object that exists.
struct Existing {
    ownership: Ownership,
    /// How the placement wants it applied.
    apply: EffectiveApply,
    /// What an apply of it starts from.
    basis: Basis,
    /// Its owners that don't exist any more.
    dead: BTreeSet<String>,
}

impl Existing {
    /// One that the AppliedWork owns.
    fn ours(basis: Basis, facts: &Facts) -> Self {
        Self {
            ownership: Ownership::Ours,
            apply: facts.apply,
            basis,
            dead: BTreeSet::new(),
        }
    }

    fn is_ours(&self) -> bool {
        matches!(self.ownership, Ownership::Ours | Ownership::Unmarked)
    }
}

/// Whether other field managers may still own fields of an object that was taken over.
fn shares_fields(item: &Item<'_>, facts: &Facts) -> bool {
    facts.takes_fields()
        && facts.inventory.get(item.id()).is_some_and(|entry| {
            entry.origin == Some(Origin::Adopted) && entry.manages_fields != Some(true)
        })
}

/// The starting point of an apply that makes the AppliedWork the owner of an object. `takes_fields`: the hub also
/// takes over the manifest's fields, regardless of their owner.
fn own(
    manifest: &Manifest,
    live: &DynamicObject,
    dead_owners: &BTreeSet<String>,
    facts: &Facts,
    takes_fields: bool,
) -> Basis {
    let sent = prepared(manifest, &facts.work).filter(|_| takes_fields);
    Basis {
        migration: match &sent {
            Some(sent) => takeover_fields(live, FIELD_MANAGER, dead_owners, &as_json(sent)),
            None => migration(live, FIELD_MANAGER, dead_owners),
        },
        takes_fields,
        ..Basis::default()
    }
}

fn has_label(live: &DynamicObject) -> bool {
    use windlass_api::labels::{PLACED, PLACED_VALUE};
    live.metadata
        .labels
        .as_ref()
        .and_then(|labels| labels.get(PLACED))
        .is_some_and(|value| value == PLACED_VALUE)
}

/// Whether a manifest is the CustomResourceDefinition of that kind in that version.
fn defines(crd: &Manifest, id: &ManifestId) -> bool {
    let text = |pointer: &str| crd.object.pointer(pointer).and_then(Value::as_str);
    let versions = crd
        .object
        .pointer("/spec/versions")
        .and_then(Value::as_array);
    text("/spec/group") == Some(&id.group)
        && text("/spec/names/kind") == Some(&id.kind)
        && versions
            .into_iter()
            .flatten()
            .any(|version| version["name"] == id.version.as_str() && version["served"] != false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_crd_defines_the_versions_that_it_serves() {
        let crd = Manifest::of_snapshot(json!({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": "things.example.com"},
            "spec": {"group": "example.com", "names": {"kind": "Thing"},
                     "versions": [{"name": "v1", "served": true}, {"name": "v2", "served": false}]}}));
        let id = |group: &str, version: &str, kind: &str| ManifestId {
            group: group.into(),
            version: version.into(),
            kind: kind.into(),
            ..Default::default()
        };
        assert!(defines(&crd, &id("example.com", "v1", "Thing")));
        assert!(!defines(&crd, &id("example.com", "v2", "Thing")));
        assert!(!defines(&crd, &id("example.com", "v3", "Thing")));
        assert!(!defines(&crd, &id("example.org", "v1", "Thing")));
        assert!(!defines(&crd, &id("example.com", "v1", "Other")));
    }
}
