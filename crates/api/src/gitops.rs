//! How Argo CD and Flux show that they manage an object.

mod marks;
pub mod objects;
mod sync_unit;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

pub use self::marks::*;
pub use self::sync_unit::SyncUnit;

/// The annotation by which Argo CD finds the objects of an Application.
pub const ARGO_CD_TRACKING_ID: &str = "argocd.argoproj.io/tracking-id";
/// The label with the name of the Kustomization that has applied an object.
pub const FLUX_NAME: &str = "kustomize.toolkit.fluxcd.io/name";
/// The label with the namespace of that Kustomization.
pub const FLUX_NAMESPACE: &str = "kustomize.toolkit.fluxcd.io/namespace";

/// A sync has ended when its tool has written nothing for this long. Argo CD sleeps 2 s between two waves.
pub const SYNC_PAUSE: std::time::Duration = std::time::Duration::from_secs(5);

/// A tool that applies the objects in Git, and prunes the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GitOpsTool {
    ArgoCd,
    Flux,
}

impl GitOpsTool {
    /// The tool that manages an object. Most caches drop the field managers, so there only tracking marks count.
    #[must_use]
    pub fn of(metadata: &ObjectMeta) -> Option<Self> {
        let mut entries = metadata.managed_fields.iter().flatten();
        Self::of_tracking_mark(metadata)
            .or_else(|| entries.find_map(|it| Self::of_field_manager(it.manager.as_deref()?)))
    }

    #[must_use]
    pub fn of_field_manager(manager: &str) -> Option<Self> {
        match manager {
            // With `Replace=true`, Argo CD names no manager, so the API server takes the name of its program.
            "argocd-controller" | "argocd-application-controller" => Some(Self::ArgoCd),
            "kustomize-controller" | "helm-controller" => Some(Self::Flux),
            _ => None,
        }
    }

    #[must_use]
    pub(crate) fn of_tracking_mark(metadata: &ObjectMeta) -> Option<Self> {
        let (annotations, labels) = (metadata.annotations.as_ref(), metadata.labels.as_ref());
        if annotations.is_some_and(|it| it.contains_key(ARGO_CD_TRACKING_ID)) {
            return Some(Self::ArgoCd);
        }
        labels?.contains_key(FLUX_NAME).then_some(Self::Flux)
    }
}

impl std::fmt::Display for GitOpsTool {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::ArgoCd => "Argo CD",
            Self::Flux => "Flux",
        })
    }
}
