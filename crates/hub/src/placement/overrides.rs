//! How overrides apply to a placement.

use std::time::Duration;

use k8s_openapi::api::core::v1::Namespace;
use windlass_api::ObjectKey;
use windlass_cluster::{ApiError, clock};
use windlass_plan::overrides::resolved::Resolved;
use windlass_plan::planner::observed_state::ObservedState;
use windlass_plan::planner::protection::is_protected;
use windlass_plan::removal::wants_abandon;
use windlass_plan::selection::outcome::Selection;

use super::actor::Actor;
use super::deleted_overrides::OverrideDeletion;

/// How long clusters wait after the deletion of an override for the deletions that may follow it.
const GRACE: Duration = Duration::from_secs(5);
/// How often to check whether the Namespace of a deleted override is back.
const RECHECK: Duration = Duration::from_secs(30);

impl Actor {
    /// The overrides that apply to the content of the latest snapshot. That is the current selection, unless it still
    /// has to wait for a new snapshot after `earlier`.
    ///
    /// # Errors
    /// The hub's API server did not return the content of the earlier snapshot.
    pub(super) async fn resolve_overrides(
        &self,
        observed: &ObservedState,
        selection: Option<&Selection>,
        earlier: Option<&str>,
    ) -> Result<Resolved, ApiError> {
        let overrides = &self.world.overrides;
        let placement = &observed.key();
        let content = match earlier {
            Some(name) => {
                let key = ObjectKey::namespaced(&placement.namespace, name);
                self.contents.get(&key).await?
            }
            None => None,
        };
        let (manifests, held) = match (content.as_deref(), selection) {
            (Some(content), _) => (
                &content.manifests[..],
                format!("{} {}", content.name, content.hash),
            ),
            (None, Some(selection)) => (&selection.manifests[..], selection.hash.to_string()),
            (None, None) => (&[][..], String::new()),
        };
        let placed = || windlass_objects::placed(manifests.iter().map(|manifest| &manifest.object));
        if selection.is_some() && observed.groups.newest().is_none() {
            let namespaces = placed().iter().filter_map(|id| id.namespace).collect();
            overrides.catch_up(&self.writer, namespaces).await?;
        }
        let objects = if overrides.any_for(placement, &held, placed) {
            placed()
        } else {
            Vec::new()
        };
        let mut resolved =
            overrides.resolve(placement, &objects, &observed.bindings, &observed.clusters);
        self.resolve_deleted_overrides(observed, &mut resolved)
            .await?;
        let selected = selection.map_or(&[][..], |it| &it.manifests);
        Ok(resolved.with_cluster_rules(placement, &observed.groups, selected, &observed.clusters))
    }

    /// Decides about deleted overrides that bindings still name. `windlass_plan::overrides::resolved` has the table.
    async fn resolve_deleted_overrides(
        &self,
        observed: &ObservedState,
        resolved: &mut Resolved,
    ) -> Result<(), ApiError> {
        let (key, bindings) = (observed.key(), &observed.bindings);
        let is_protected = is_protected(&observed.placement);
        let deleted = self
            .world
            .overrides
            .deleted_but_referenced(resolved, bindings);
        let mut known = {
            let mut memory = self.memory.entry(key.clone()).or_default();
            let known = &mut memory.deleted_overrides;
            known.states.retain(|key, _| deleted.contains_key(key));
            if deleted.is_empty() {
                return Ok(());
            }
            known.clone()
        };
        let has_new = known.states.len() < deleted.len();
        let is_guarded = is_protected || wants_abandon(observed.strategy());
        if has_new && !is_guarded && self.was_edited(&observed.placement).await? {
            deleted.keys().for_each(|it| resolved.defer(it, bindings));
            return Ok(());
        }
        let held = windlass_objects::placed(known.held.iter().map(|manifest| &manifest.object));
        for (parent, snapshot) in &deleted {
            let last = known.states.remove(parent);
            if is_protected && resolved.selects_any(snapshot, &held) {
                resolved.keep(parent, snapshot, bindings);
                continue;
            }
            let state = match is_guarded {
                true => {
                    self.override_deletion_state(parent, last, is_protected)
                        .await?
                }
                false => OverrideDeletion::Unguarded,
            };
            match state {
                OverrideDeletion::Recent(_) => resolved.defer(parent, bindings),
                OverrideDeletion::WithNamespace(_) => resolved.keep(parent, snapshot, bindings),
                OverrideDeletion::Alone | OverrideDeletion::Unguarded => {}
            }
            known.states.insert(parent.clone(), state);
        }
        self.memory.entry(key).or_default().deleted_overrides.states = known.states;
        Ok(())
    }

    /// Determines the state of a deleted override. It reads the Namespace from the API server, because the placement
    /// may have no watch of it, or a slow one.
    async fn override_deletion_state(
        &self,
        deleted: &ObjectKey,
        last: Option<OverrideDeletion>,
        is_protected: bool,
    ) -> Result<OverrideDeletion, ApiError> {
        let now = clock::monotonic();
        let Some(last) = last.filter(|it| !matches!(it, OverrideDeletion::Unguarded)) else {
            return Ok(OverrideDeletion::Recent(now + GRACE));
        };
        if last.deadline().is_none_or(|until| now < until) {
            return Ok(last);
        }
        if !is_protected || deleted.namespace.is_empty() {
            return Ok(OverrideDeletion::Alone);
        }
        let namespace = self
            .writer
            .get::<Namespace>(None, &deleted.namespace)
            .await?;
        Ok(match namespace {
            Some(stands) if stands.metadata.deletion_timestamp.is_none() => OverrideDeletion::Alone,
            _ => OverrideDeletion::WithNamespace(now + RECHECK),
        })
    }
}
