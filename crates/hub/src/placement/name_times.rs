//! What the hub remembers to tell whether a name and a content belong together.

use windlass_cluster::clock::Instant;
use windlass_plan::planner::resource_snapshots::naming::NameRecord;
use windlass_status::digest::Digest;

/// When the name and the content of a placement have last changed.
#[derive(Default)]
pub(super) struct NameTimes {
    /// The name that no snapshot has recorded.
    pub name: Option<(NameRecord, Instant)>,
    pub content: Option<(Digest, Instant)>,
}

impl NameTimes {
    pub(crate) fn name_since(&mut self, name: &NameRecord, now: Instant) -> Instant {
        self.name.take_if(|(known, _)| known != name);
        self.name.get_or_insert_with(|| (name.clone(), now)).1
    }

    pub(crate) fn content_since(&mut self, hash: Digest, now: Instant) -> Instant {
        self.content.take_if(|(known, _)| *known != hash);
        self.content.get_or_insert((hash, now)).1
    }
}
