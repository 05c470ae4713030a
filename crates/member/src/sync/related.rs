//! Finds out whether a cluster has the objects that belong to an app although its placement doesn't place them.

use kube::core::DynamicObject;
use windlass_cluster::discovery::KnownKind;
use windlass_render::manifest::ManifestId;

use crate::client::connection::MemberApiConnection;
use crate::sync::facts::SyncContext;
use crate::watch::unmarked::{ObjectRead, UnlabelledLookup, UnlabelledWatches};

/// A related object, as the cluster has it.
pub(crate) struct LiveRelatedObject {
    kind: KnownKind,
    id: ManifestId,
    live: Option<DynamicObject>,
}

impl LiveRelatedObject {
    pub fn as_read(&self) -> ObjectRead<'_> {
        ObjectRead {
            kind: &self.kind,
            id: &self.id,
            live: self.live.as_ref(),
            follows_status: false,
        }
    }
}

/// Reads the objects, and reports those that are missing. One that can't be read doesn't count as missing.
pub(crate) async fn read_related_objects(
    connection: &MemberApiConnection,
    watched: &UnlabelledWatches,
    facts: &SyncContext,
) -> Vec<LiveRelatedObject> {
    let mut all = Vec::new();
    for id in facts.references.related() {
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
            let id = id.clone();
            all.push(LiveRelatedObject { kind, id, live });
        }
    }
    let missing = all.iter().filter(|it| it.live.is_none());
    facts
        .references
        .report_missing(missing.map(|it| it.id.clone()).collect());
    all
}
