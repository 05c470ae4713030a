//! Stores what a cluster reports about a placement's data on its binding ([`windlass_objects::data`]).

use std::borrow::Cow;

use kube::ResourceExt;

use windlass_api::registry::{keys, reasons};
use windlass_api::scoped::{Binding, Placement};
use windlass_api::{ObjectKey, text};
use windlass_cluster::ApiError;
use windlass_objects::data::{DataRecord, DataReport};
use windlass_objects::manifest::ManifestId;
use windlass_status::transitions::Transition;

use super::Delivery;

/// How many objects an event names.
const NAMED: usize = 5;

impl Delivery {
    /// Writes the record if the report changes it, and returns the binding as it is then. Call it before the status is
    /// written: a cluster must not count as available while its volumes are unknown.
    pub(super) async fn record_data<'a>(
        &self,
        binding: &'a Binding,
        report: Option<&DataReport>,
    ) -> Result<Cow<'a, Binding>, ApiError> {
        let Some(report) = report else {
            return Ok(Cow::Borrowed(binding));
        };
        let previous = DataRecord::of(binding);
        let record = report.updated_record(&previous);
        if record == previous {
            return Ok(Cow::Borrowed(binding));
        }
        let mut changed = binding.clone();
        match record.to_annotation() {
            Some(text) => changed
                .annotations_mut()
                .insert(keys::DATA.to_owned(), text),
            None => changed.annotations_mut().remove(keys::DATA),
        };
        let live = self.writer.replace(&changed).await?;
        self.world.bindings.observe(live.clone());
        self.wake_dependencies(&ObjectKey::of(binding));
        Ok(Cow::Owned(live))
    }

    /// Names what a removal leaves on a cluster with KubeFleet's agent, where no command can list it.
    pub(super) fn report_left_objects(
        &self,
        placement: &Placement,
        cluster: &str,
        left: &[ManifestId],
    ) {
        if left.is_empty() {
            return;
        }
        let note = format!(
            "These objects stay without their app on cluster {cluster}: {}. To get them back, place \
             them again; if their data is not needed, delete them on the cluster",
            text::some_of(left, NAMED)
        );
        let transition = Transition {
            cluster: Some(cluster.to_owned()),
            ..Transition::warning(reasons::OBJECTS_LEFT, "Keep", note)
        };
        self.world.observer.record_event(placement, transition);
    }
}
