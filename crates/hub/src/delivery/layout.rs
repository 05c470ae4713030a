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
use windlass_plan::works::plan::DesiredWorks;

use super::{Delivery, PreparedDelivery};

impl Delivery {
    /// Sets the groups of the desired Works, and returns the place of each manifest.
    pub(super) fn assign_manifests_to_works(
        &self,
        sending: &PreparedDelivery<'_>,
        desired: &mut DesiredWorks,
    ) -> Vec<Place> {
        let (cluster, manifests) = (&sending.binding.spec.target_cluster, &sending.manifests);
        let mut places;
        (desired.groups, places) = layout(manifests);
        if self.members.can_read_packs(cluster)
            && let Some(packs) = packed::layout(manifests, |it| self.sizes.json_size(it))
            && !self.pull.plan(cluster, desired).is_written()
        {
            (desired.groups, places) = packs;
        }
        places
    }
}
