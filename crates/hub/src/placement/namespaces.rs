//! Makes a new ResourcePlacement wait until the hub knows which clusters have its namespace. Otherwise it would choose
//! among some of them, and be ready before the others have the app.

use std::time::Duration;

use windlass_api::ObjectKey;
use windlass_api::conditions::Stage;
use windlass_api::scoped::Binding;
use windlass_cluster::clock;
use windlass_plan::removal::selected;

use super::actor::Actor;
use crate::caches::BY_PLACEMENT;

/// How long a cluster may take to report a delivered namespace. No report comes if an override omits the namespace.
const REPORT: Duration = Duration::from_secs(15);

impl Actor {
    /// The longest time that a placement still waits. Each report wakes it.
    pub(super) fn namespace_report_delay(&self, placement: &ObjectKey) -> Option<Duration> {
        if placement.namespace.is_empty() {
            return None;
        }
        let first_reports = self.members.ask_for_namespaces();
        if self.world.bindings.count_by_parent(BY_PLACEMENT, placement) > 0 {
            return None;
        }
        first_reports.or_else(|| {
            let is_unreported = self.is_namespace_unreported(&placement.namespace);
            let (now, mut memory) = (
                clock::monotonic(),
                self.memory.entry(placement.clone()).or_default(),
            );
            memory.unreported_since = is_unreported.then(|| memory.unreported_since.unwrap_or(now));
            let waited = now.saturating_duration_since(memory.unreported_since?);
            Some(REPORT.saturating_sub(waited)).filter(|left| !left.is_zero())
        })
    }

    /// Whether a placement has delivered a namespace to a cluster that has yet to report it.
    fn is_namespace_unreported(&self, namespace: &str) -> bool {
        let owners = self.resources.placements_selecting_namespace(namespace);
        owners.iter().any(|owner| {
            let bindings = self.world.bindings_of(owner);
            let latest = self.world.groups_of(owner).newest().unwrap_or_default();
            let applied = selected(&bindings)
                .filter(|it| it.spec.resource_snapshot_name == latest.name && is_applied(it));
            let mut clusters = applied.filter_map(|it| self.world.cluster(&it.spec.target_cluster));
            clusters.any(|it| self.members.may_report_namespace_soon(&it, namespace))
        })
    }
}

fn is_applied(binding: &Binding) -> bool {
    binding.state().progress.has_passed(Stage::Applied)
}
