//! Waits until a deleted app has left its clusters. The binding of an unreachable cluster can outlive the placement.

use std::sync::Arc;
use std::time::Duration;

use kube::{Api, Client, ResourceExt};
use windlass_aggregator::reachable::unreachable_since;
use windlass_api::addon::Addon;
use windlass_api::scoped::Binding;
use windlass_api::text;
use windlass_cluster::{ApiError, clock};
use windlass_frontend::kubernetes::{ApiErrorContext, wait};
use windlass_frontend::stdio::print_line;
use windlass_frontend::{Failure, lease, objects, suggest};
use windlass_plan::planner::waiting::waiting;
use windlass_views::table::line;

use super::AppToRemove;

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// What is still on the hub.
struct Remains {
    /// Whether the Addon or the placement exists.
    has_app: bool,
    bindings: Vec<Arc<Binding>>,
}

pub(super) async fn until_gone(
    hub: &Client,
    target: &AppToRemove,
    timeout: Duration,
) -> Result<(), Failure> {
    let (mut reported, mut bindings) = (String::new(), Vec::new());
    let gone = wait::poll(clock::monotonic() + timeout, POLL_INTERVAL, async || {
        let remains = match Remains::read(hub, target).await {
            // The removal goes on without this command.
            Err(error) if error.is_outage() => return Ok(None),
            read => read.context(&format!("following the removal of {}", target.name))?,
        };
        if !remains.has_app && remains.bindings.is_empty() {
            return Ok(Some(()));
        }
        let news = remains.describe(target);
        if news != reported {
            print_line(&news);
        }
        (reported, bindings) = (news, remains.bindings);
        Ok(None)
    });
    if lease::warn_during(hub, gone).await?.is_some() {
        return Ok(());
    }
    let mut clusters = objects::visible_clusters(hub).await;
    clusters.retain(|cluster| {
        let is_its = |it: &Arc<Binding>| it.spec.target_cluster == cluster.name_any();
        unreachable_since(cluster).is_some() && bindings.iter().any(is_its)
    });
    let (name, seconds, flags) = (&target.name, timeout.as_secs(), suggest::flags());
    let mut message =
        format!("{name} was not removed within {seconds} s, and the hub keeps trying. {reported}");
    if let Some(first) = clusters.first() {
        message += &format!(
            "\nUnreachable: {}. If a cluster will not come back: windlass leave {} --force{flags}",
            text::list(clusters.iter().map(ResourceExt::name_any)),
            first.name_any()
        );
    }
    Err(message.into())
}

impl Remains {
    /// A GitOps tool may create the app again at once, so a name proves nothing.
    async fn read(hub: &Client, target: &AppToRemove) -> Result<Self, ApiError> {
        let (mut has_app, mut bindings) = (false, Vec::new());
        if let Some(addon) = &target.addon {
            let live = objects::get(&Api::<Addon>::all(hub.clone()), &addon.name_any()).await?;
            has_app = live.is_some_and(|it| it.uid() == addon.uid());
        }
        if let Some(placement) = &target.placement {
            let live = objects::placement(hub, &target.key).await?;
            has_app |= live.is_some_and(|it| it.uid() == placement.uid());
            bindings = objects::owned_by::<Binding>(hub, &target.key).await?;
            bindings.retain(|it| has_app || it.metadata.deletion_timestamp.is_some());
        }
        let bindings = bindings.into_iter().map(Arc::new).collect();
        Ok(Self { has_app, bindings })
    }

    fn describe(&self, target: &AppToRemove) -> String {
        match target
            .placement
            .as_ref()
            .filter(|_| !self.bindings.is_empty())
        {
            Some(placement) => line(&waiting(placement, &self.bindings).message),
            None => format!("Waiting for the finalizers of {} on the hub", target.name),
        }
    }
}
