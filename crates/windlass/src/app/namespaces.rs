//! The Namespaces that an app's objects are in, and that its files lack.

use std::collections::BTreeSet;

use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use kube::{Api, Client, ResourceExt};
use serde_json::{Value, json};
use windlass_api::registry::keys::APP;
use windlass_api::{PLACEMENT_GROUP, STORAGE_VERSION, text};
use windlass_client::kubernetes::ApiErrorContext;
use windlass_client::{Failure, objects};
use windlass_cluster::ApiError;
use windlass_cluster::error::none_if_refused_or_missing;

/// How many Namespaces a message names.
const NAMED: usize = 5;

#[derive(Clone, Default)]
pub(crate) struct MissingNamespaces {
    /// The new version lacks these, so the clusters must have them.
    pub lacking: BTreeSet<String>,
    /// Those of `lacking` that the app has had so far.
    dropped: BTreeSet<String>,
    /// `--create-namespace` has added these to an earlier version, and they stay.
    kept: BTreeSet<String>,
}

/// The Namespace that `--create-namespace` adds.
pub(crate) fn bare_namespace(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
}

/// The envelopes of one app, or all, that can have a Namespace.
pub(crate) async fn read_envelopes(
    hub: &Client,
    app: Option<&str>,
) -> Result<Vec<DynamicObject>, ApiError> {
    let kind = GroupVersionKind::gvk(PLACEMENT_GROUP, STORAGE_VERSION, "ClusterResourceEnvelope");
    let api = Api::<DynamicObject>::all_with(hub.clone(), &ApiResource::from_gvk(&kind));
    objects::list(&api, app.map(|it| format!("{APP}={it}")).as_deref()).await
}

pub(crate) fn find_namespace<'a>(envelope: &'a DynamicObject, name: &str) -> Option<&'a Value> {
    let mut all = envelope.data["data"].as_object()?.values();
    all.find(|it| it["kind"] == "Namespace" && it["metadata"]["name"] == name)
}

impl MissingNamespaces {
    pub(crate) fn of(lacking: BTreeSet<String>) -> Self {
        Self {
            lacking,
            ..Self::default()
        }
    }

    /// Compares with the app on the hub, and returns the Namespaces that stay. With `prunes`, none does.
    pub(crate) async fn keep_stored(
        &mut self,
        hub: &Client,
        app: &str,
        prunes: bool,
    ) -> Result<Vec<Value>, Failure> {
        if self.lacking.is_empty() {
            return Ok(Vec::new());
        }
        let stored = none_if_refused_or_missing(read_envelopes(hub, Some(app)).await);
        let stored = stored.context("listing the envelopes")?;
        for envelope in stored.iter().flatten() {
            // An envelope without an owner is from `--print`, which has no hub to ask.
            let may_keep = !prunes && !envelope.owner_references().is_empty();
            self.lacking.retain(|name| {
                let Some(found) = find_namespace(envelope, name) else {
                    return true;
                };
                // Any other Namespace is from a file, so the user has probably forgotten that.
                let stays = may_keep && *found == bare_namespace(name);
                let list = if stays {
                    &mut self.kept
                } else {
                    &mut self.dropped
                };
                list.insert(name.clone());
                !stays
            });
        }
        Ok(self.kept.iter().map(|it| bare_namespace(it)).collect())
    }

    pub(crate) fn warnings(&self) -> Vec<String> {
        let unknown = Vec::from_iter(self.lacking.difference(&self.dropped));
        let unknown = (!unknown.is_empty()).then(|| {
            format!(
                "the files lack the Namespace {}; unless the clusters have it, add --create-namespace",
                text::some_of(unknown, NAMED)
            )
        });
        let dropped = (!self.dropped.is_empty()).then(|| {
            format!(
                "this version drops the Namespace {}, although it has objects in it; to keep it, put it in the files, \
                 or add --create-namespace",
                text::some_of(&self.dropped, NAMED)
            )
        });
        unknown.into_iter().chain(dropped).collect()
    }

    /// What to do about a version that needs `--prune`. That flag alone would drop Namespaces that are in use.
    pub(crate) fn pruning_advice(&self) -> String {
        match (self.dropped.is_empty(), self.kept.is_empty()) {
            (true, true) => "if that is what you want, add --prune".to_owned(),
            (true, false) => format!(
                "if that is what you want, add --prune, and also --create-namespace to keep the Namespace {}",
                text::some_of(&self.kept, NAMED)
            ),
            (false, _) => format!(
                "to keep the Namespace {}, add --create-namespace. Only if you want to drop something, add --prune",
                text::some_of(self.dropped.union(&self.kept), NAMED)
            ),
        }
    }
}
