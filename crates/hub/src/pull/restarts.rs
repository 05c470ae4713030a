//! Advances the restarts on a cluster with KubeFleet's agent ([`windlass_plan::works::restarts`]).

use windlass_api::scoped::Placement;
use windlass_cluster::{ApiError, clock};
use windlass_plan::restarts::restarts_on_config_change;
use windlass_plan::works::plan::DesiredWorks;
use windlass_plan::works::restarts::{UsedConfig, is_tracked};

use super::deliver::{Pull, is_report_diff};

impl Pull {
    /// Returns the record to write with the desired Works, and restarts the workloads whose new values are applied.
    /// The inner error says why the version must be withheld.
    pub(crate) async fn advance_restarts(
        &self,
        cluster: &str,
        placement: &Placement,
        recorded: Option<UsedConfig>,
        desired: &mut DesiredWorks,
    ) -> Result<Result<UsedConfig, String>, ApiError> {
        let manifests = || desired.groups.iter().flat_map(|it| &it.manifests);
        let (is_recorded, mut used) = (recorded.is_some(), recorded.unwrap_or_default());
        if is_report_diff(desired) || !is_recorded && !manifests().any(|it| is_tracked(it)) {
            return Ok(Ok(used));
        }
        let plan = self.plan(cluster, desired);
        if !is_recorded && !plan.is_written() {
            // The Works of KubeFleet's hub have no record.
            let works = self.caches.works_of(cluster, &desired.placement);
            used.update(&self.manifests_in(&works).await?, placement);
        }
        used.update(&Vec::from_iter(manifests().cloned()), placement);
        if restarts_on_config_change(placement)
            && !plan.is_written()
            && let Some(why) = used.overflow_message()
        {
            return Ok(Err(why));
        }
        if plan.is_written() && used.is_restart_due(&self.read_work_statuses(desired, &plan)) {
            used.restart(clock::now());
            used.mark(desired);
        }
        Ok(Ok(used))
    }
}
