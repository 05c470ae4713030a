//! What a placement has last seen of the inputs of its version, and which changes of them are a tool's.
//!
//! | a selected object | is a tool's write if |
//! |---|---|
//! | has changed | the time of the tool's field manager has changed, too, or no other is known to be later. An update that only removes a field changes no time |
//! | is new, or gone | a tool manages it, and no edit of the placement explains the change. A deletion names no author |
//! | is an envelope of `windlass place` | never: its digest says when the version is complete |

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use windlass_api::ObjectKey;
use windlass_api::gitops::GitOpsTool;
use windlass_objects::fields::app_of;
use windlass_objects::manifest::ManifestId;
use windlass_plan::selection::outcome::Selection;
use windlass_status::digest::Digest;

use crate::select::tool_write::ToolWrite;

/// Each part is `None` until this process has first read it.
#[derive(Default)]
pub(super) struct SyncInputs {
    pub objects: Option<SeenObjects>,
    pub specs: Option<BTreeMap<SpecKey, SeenSpec>>,
}

/// An object that is not selected, and whose spec is part of a version.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SpecKey {
    Placement,
    Override(ObjectKey),
    Addon(String),
}

#[derive(Clone)]
pub(super) struct SeenSpec {
    pub uid: Option<String>,
    pub generation: Option<i64>,
    /// The tool that would prune it.
    pub tool: Option<GitOpsTool>,
}

pub(super) struct SeenObjects {
    pub selection: Arc<Selection>,
    /// That of the placement.
    pub generation: Option<i64>,
    writes: HashMap<ManifestId, ToolWrite>,
}

impl SeenObjects {
    /// `writes` may also have objects that are not placed.
    pub(super) fn new(
        selection: &Arc<Selection>,
        generation: Option<i64>,
        mut writes: HashMap<ManifestId, ToolWrite>,
    ) -> Self {
        let manifests = selection.manifests.iter();
        let plain = manifests.filter(|it| app_of(&it.object).is_none());
        Self {
            selection: Arc::clone(selection),
            generation,
            writes: plain.filter_map(|it| writes.remove_entry(&it.id)).collect(),
        }
    }

    pub(crate) fn last_write(&self) -> Option<ToolWrite> {
        let writes = self.writes.values().copied();
        writes.max_by_key(|it| (it.at, it.tool))
    }

    /// The tool that has changed the selection, by the module's table.
    pub(crate) fn writer_since(&self, earlier: &Self) -> Option<GitOpsTool> {
        if self.writes.is_empty() && earlier.writes.is_empty() {
            return None;
        }
        let (old, new) = (earlier.digests(), self.digests());
        let has_same_selectors = self.generation == earlier.generation;
        let applied = self.writes.iter().filter(|&(id, write)| match old.get(id) {
            None => has_same_selectors,
            digest => {
                digest != new.get(id)
                    && (!write.is_overtaken
                        || earlier.writes.get(id).and_then(|it| it.at) != write.at)
            }
        });
        let managed = earlier.writes.iter();
        let pruned = managed.filter(|&(id, _)| has_same_selectors && !new.contains_key(id));
        applied.chain(pruned).map(|(_, write)| write.tool).min()
    }

    fn digests(&self) -> HashMap<&ManifestId, Digest> {
        let manifests = self.selection.manifests.iter();
        manifests.map(|it| (&it.id, it.digest)).collect()
    }
}
