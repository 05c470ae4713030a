//! Recognises that a cluster lacks a Namespace that the files of `windlass place` lack, too.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::Namespace;
use kube::{Api, Client};
use windlass_api::addon::Addon;
use windlass_api::scoped::{Placement, Scope};
use windlass_cluster::ApiError;
use windlass_frontend::objects;
use windlass_objects::ObjectId;
use windlass_status::health::is_custom;

use crate::app::envelopes::{objects_in, read_envelopes};
use crate::app::version::AppVersion;

/// The Namespaces that an app expects on its clusters.
#[derive(Clone)]
pub(crate) struct NeededNamespaces {
    names: BTreeSet<String>,
    prospect: NamespaceProspect,
}

/// Whether a missing Namespace can still appear while the user does nothing.
#[derive(Clone, Copy, PartialEq, Eq)]
enum NamespaceProspect {
    Unchecked,
    NoSource,
    MayAppear,
}

impl NeededNamespaces {
    /// `existing` is the placement from before this version.
    pub(crate) fn of(version: &AppVersion, existing: Option<&Placement>) -> Self {
        let names = version.missing_namespaces.clone();
        // A Pod or an operator's resource that gets applied may create the Namespace.
        let may_create = version.objects().any(|object| {
            let id = ObjectId::of(object);
            let spec = &object["spec"];
            let runs =
                spec["template"].is_object() || spec["jobTemplate"].is_object() || id.kind == "Pod";
            (runs || is_custom(id.group)) && id.namespace.is_none_or(|it| !names.contains(it))
        });
        // The status of an existing app may be from before the user has created the Namespace.
        let prospect = match may_create || existing.is_some() {
            true => NamespaceProspect::MayAppear,
            false => NamespaceProspect::Unchecked,
        };
        Self { names, prospect }
    }

    /// Adds the flag to a cause that it would remove. Returns whether only a user can end the wait. That check reads
    /// much of the hub, so it is repeated only if the placement `is_quiet`.
    pub(super) async fn explain(
        &mut self,
        hub: &Client,
        message: &mut String,
        is_quiet: bool,
    ) -> bool {
        let Some(name) = self.names.iter().find(|it| is_about_missing(message, it)) else {
            return false;
        };
        *message = format!(
            "{}. The files lack the Namespace {name}; put it in them, or add --create-namespace",
            message.trim_end_matches('.')
        );
        let is_due = match self.prospect {
            NamespaceProspect::Unchecked => true,
            NamespaceProspect::NoSource => is_quiet,
            NamespaceProspect::MayAppear => false,
        };
        if is_due {
            self.prospect = match has_source(hub, name).await {
                Ok(false) => NamespaceProspect::NoSource,
                Ok(true) | Err(_) => NamespaceProspect::MayAppear,
            };
        }
        self.prospect == NamespaceProspect::NoSource
    }
}

/// The hub and both agents quote the API server, which gives this cause only as text.
fn is_about_missing(message: &str, namespace: &str) -> bool {
    message.contains(&format!("namespaces \"{namespace}\" not found"))
}

/// Whether the hub has something with which another app can bring a Namespace.
async fn has_source(hub: &Client, name: &str) -> Result<bool, ApiError> {
    let on_hub = Api::<Namespace>::all(hub.clone()).get_opt(name).await;
    if on_hub.map_err(ApiError::from_kube)?.is_some() {
        return Ok(true);
    }
    let addons = objects::list(&Api::<Addon>::all(hub.clone()), None).await?;
    if addons.iter().any(|it| it.spec.namespace == name) {
        return Ok(true);
    }
    let envelopes = read_envelopes(hub, Scope::Cluster, "").await?;
    let mut objects = envelopes.iter().flat_map(objects_in);
    Ok(objects.any(|it| it["kind"] == "Namespace" && it["metadata"]["name"] == name))
}
