//! Finds out whether a cluster has the objects that belong to an app although its placement doesn't place them.

use kube::core::DynamicObject;
use windlass_cluster::discovery::KnownKind;
use windlass_objects::chart_crds::{CrdAction, KeptCrd};
use windlass_objects::manifest::ManifestId;

use crate::client::connection::MemberApiConnection;
use crate::sync::facts::SyncContext;
use crate::watch::unmarked::{ObjectRead, UnlabelledLookup, UnlabelledWatches};

/// An object that a sync depends on and doesn't write, as the cluster has it.
pub(crate) struct UnplacedObject {
    pub kind: KnownKind,
    pub id: ManifestId,
    pub live: Option<DynamicObject>,
    /// The decision to keep the object, if it is from a chart's folder `crds/`.
    pub kept: Option<CrdAction>,
}

impl UnplacedObject {
    pub(crate) fn as_read(&self) -> ObjectRead<'_> {
        ObjectRead {
            kind: &self.kind,
            id: &self.id,
            live: self.live.as_ref(),
            // The status of a CRD says whether it is established, and which versions are stored.
            follows_status: self.kept.is_some(),
            kept: self.kept.as_ref(),
        }
    }

    /// The report on a CRD that stays although the chart's has more.
    pub(crate) fn kept_crd(&self) -> Option<KeptCrd> {
        let Some(CrdAction::Keep(Some(cause))) = self.kept.clone() else {
            return None;
        };
        let id = self.id.clone();
        Some(KeptCrd { id, cause })
    }
}

/// Reads the objects. One that can't be read is left out, so that it doesn't count as missing.
pub(crate) async fn read_related_objects(
    connection: &MemberApiConnection,
    watched: &UnlabelledWatches,
    facts: &SyncContext,
) -> Vec<UnplacedObject> {
    let mut all = Vec::new();
    for id in &facts.terms.related {
        let Ok(Some(kind)) = connection.discovery.kind(&id.gvk()).await else {
            continue;
        };
        let live = match watched.get(facts.work_name(), facts.digest, &kind, id) {
            UnlabelledLookup::Absent => Ok(None),
            UnlabelledLookup::Object(live) => Ok(Some(*live)),
            UnlabelledLookup::Unknown => connection.writer.get_dyn(&kind.resource, id).await,
        };
        if let Ok(mut live) = live {
            // A CRD can be large, and only its existence matters.
            if let Some(live) = &mut live {
                (live.data, live.metadata.managed_fields) = (serde_json::json!({}), None);
            }
            let (id, kept) = (id.clone(), None);
            all.push(UnplacedObject {
                kind,
                id,
                live,
                kept,
            });
        }
    }
    all
}
