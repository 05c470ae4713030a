//! Resets a binding after another cluster has taken its cluster's name ([`windlass_plan::replaced`]).

use std::sync::Arc;

use windlass_api::binding::BindingStatus;
use windlass_api::scoped::Binding;
use windlass_api::{ObjectKey, Time};
use windlass_cluster::{ApiError, clock};
use windlass_plan::record::REPORTER;
use windlass_plan::replaced::{discard_reports, new_reporter};

use super::{Delivery, placement_key_of};

impl Delivery {
    /// Returns the binding as it is afterwards. Its record is written last, so a crash only repeats the steps.
    pub(super) async fn reset_if_cluster_replaced(
        &self,
        binding: Arc<Binding>,
    ) -> Result<Arc<Binding>, ApiError> {
        let name = &binding.spec.target_cluster;
        let cluster = self.world.cluster(name);
        let Some(mut reporter) = cluster.and_then(|it| new_reporter(&binding, &it)) else {
            return Ok(binding);
        };
        // Only agents may write the status of a Work, so their reports go with the Works. No object is deleted.
        let works = self.world.pull.works_of(name, &placement_key_of(&binding));
        self.pull.withdraw(&works).await?;
        self.put_status(&binding, BindingStatus::default(), false)
            .await?;
        let live = self.world.bindings.get(&ObjectKey::of(&*binding));
        let mut changed = Arc::unwrap_or_clone(live.unwrap_or(binding));
        discard_reports(&mut changed);
        reporter.reset_at = Some(Time(clock::now()));
        REPORTER.set(&mut changed, Some(&reporter));
        let live = self.writer.replace(&changed).await?;
        self.world.bindings.observe(live.clone());
        Ok(Arc::new(live))
    }
}
