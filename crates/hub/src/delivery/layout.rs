//! Chooses between plain Works and packs ([`packed`]) for a cluster with the Windlass agent.
//!
//! The first matching row applies:
//!
//! | | Works |
//! |---|---|
//! | the version is small, or the agent can't read packs | plain |
//! | plain Works have this version already, so that an upgrade alone writes nothing | plain |
//! | otherwise | packs |

use windlass_plan::works::agent::order::Place;
use windlass_plan::works::layout::{layout, packed};
use windlass_plan::works::meta::is_current;
use windlass_plan::works::plan::{Act, DesiredWorks};

use super::{Delivery, Sending};

impl Delivery {
    /// Sets the groups of the desired Works, and returns the place of each manifest.
    pub(super) fn lay_out(&self, sending: &Sending<'_>, desired: &mut DesiredWorks) -> Vec<Place> {
        let (cluster, manifests) = (&sending.binding.spec.target_cluster, &sending.manifests);
        let mut places;
        (desired.groups, places) = layout(manifests);
        let is_written = |desired: &DesiredWorks| {
            let items = self.pull.plan(cluster, desired).items;
            items.iter().all(|item| match &item.act {
                Act::Keep => true,
                Act::Replace(live) => is_current(live, item.digest),
                Act::Create | Act::Wait => false,
            })
        };
        if self.members.reads_packs(cluster)
            && let Some(packs) = packed::layout(manifests, |it| self.sizes.of(it))
            && !is_written(desired)
        {
            (desired.groups, places) = packs;
        }
        places
    }
}
