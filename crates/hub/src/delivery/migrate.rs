//! The steps of delivery while a cluster changes its delivery mode: objects move to the AppliedWorks that the new
//! owner expects, before it delivers for the first time ([`crate::members::migrate`]).

use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::names;
use windlass_api::scoped::Binding;
use windlass_cluster::ApiError;
use windlass_member::Member;
use windlass_member::regroup::Share;
use windlass_objects::parent::Parent;
use windlass_plan::works::plan::{Act, DesiredWorks, Item};

use super::Delivery;
use crate::members::DeliveryKind;
use crate::members::migrate::Mode;
use crate::members::pull::leave::is_purged;

impl Delivery {
    /// The delivery mode that a binding's cluster is migrating to, if any.
    pub(super) fn migration_target(&self, binding: &Binding) -> Option<Mode> {
        let cluster = self.world.cluster(&binding.spec.target_cluster)?;
        self.members.changes_to(&cluster)
    }

    /// Runs before the hub delivers to a cluster that had an agent: merges the agent's AppliedWorks into one.
    pub(super) async fn merge_applied_works(
        &self,
        member: &Member,
        binding: &Binding,
        parent: &Parent,
    ) -> Result<(), ApiError> {
        let cluster = &binding.spec.target_cluster;
        let works = self.world.pull.works_of(cluster, &parent.placement);
        if works.is_empty() {
            return Ok(());
        }
        let own = member.work_name(parent).await?;
        let others: Vec<String> = works
            .iter()
            .filter(|work| work.order().is_none() && !work.is_pack())
            .map(|work| work.name_any())
            .filter(|name| *name != own)
            .collect();
        if others.is_empty() {
            return Ok(());
        }
        let namespace = names::member_namespace(cluster);
        member.absorb(parent, &own, &namespace, &others).await
    }

    /// Runs before the first Works are written for a cluster that the hub has delivered to: splits the one AppliedWork
    /// into one per Work. Returns false while the cluster is unreachable.
    ///
    /// If two placements would use the same name, each gets the name that it has on the cluster. With the other's
    /// name, its agent would remove what the other placement placed.
    pub(super) async fn split_applied_work(
        &self,
        binding: &Binding,
        desired: &mut DesiredWorks,
    ) -> Result<bool, ApiError> {
        if !self.is_creating_first_works(binding, desired) {
            return Ok(true);
        }
        let Some((member, parent, own)) =
            self.name_works_after_applied_work(binding, desired).await?
        else {
            return Ok(false);
        };
        let plan = self.pull.plan(&binding.spec.target_cluster, desired);
        let share = |item: &Item| Share {
            work: item.name.clone(),
            objects: desired.groups[item.group]
                .manifests
                .iter()
                .map(|manifest| manifest.id.clone())
                .collect(),
        };
        let shares: Vec<Share> = plan.items.iter().map(share).collect();
        // The other placement's AppliedWork may contain objects that both placements select. These stay there.
        member
            .split(&parent, &own, &desired.namespace, &shares)
            .await?;
        Ok(true)
    }

    /// As [`Self::split_applied_work`], for the Windlass agent. It has one AppliedWork per placement, too, so only the
    /// name matters.
    pub(super) async fn keep_applied_work_name(
        &self,
        binding: &Binding,
        desired: &mut DesiredWorks,
    ) -> Result<bool, ApiError> {
        Ok(!self.is_creating_first_works(binding, desired)
            || self
                .name_works_after_applied_work(binding, desired)
                .await?
                .is_some())
    }

    /// Names the Works after the placement's AppliedWork, and returns that name. None while the cluster is unreachable.
    async fn name_works_after_applied_work(
        &self,
        binding: &Binding,
        desired: &mut DesiredWorks,
    ) -> Result<Option<(Arc<Member>, Parent, String)>, ApiError> {
        let cluster = &binding.spec.target_cluster;
        let Some(member) = self.members.get(cluster) else {
            return Ok(None);
        };
        let parent = self.parent_of(cluster, desired.placement.clone());
        let own = member.work_name(&parent).await?;
        desired.is_hashed = own == parent.hashed_name();
        Ok(Some((member, parent, own)))
    }

    /// Whether Works are about to be created for objects that the hub has delivered itself.
    fn is_creating_first_works(&self, binding: &Binding, desired: &DesiredWorks) -> bool {
        let cluster = &binding.spec.target_cluster;
        let is_new = |item: &Item| matches!(item.act, Act::Create);
        self.migration_target(binding) == Some(Mode::Pull)
            && self.pull.plan(cluster, desired).items.iter().any(is_new)
            && self.members.has_credentials(cluster)
    }

    /// Whether the hub (push) or the agent (pull) removes a binding's objects during a migration. `None` means wait.
    pub(super) fn removal_kind_in_migration(
        &self,
        binding: &Binding,
        kind: DeliveryKind,
    ) -> Option<DeliveryKind> {
        let cluster = &binding.spec.target_cluster;
        let placement = super::placement_key_of(binding);
        let known = self.world.cluster(cluster);
        let leaving = known.filter(|known| known.metadata.deletion_timestamp.is_some());
        let mode = choose_removing_side(&MigrationRemovalFacts {
            now: if kind == DeliveryKind::Push {
                Mode::Push
            } else {
                Mode::Pull
            },
            to: self.migration_target(binding),
            purge: leaving.map(|leaving| is_purged(&leaving)),
            is_leaving: self.members.is_leave_requested(cluster),
            is_gone: self.members.agent_is_gone(cluster),
            has_works: !self.world.pull.works_of(cluster, &placement).is_empty(),
            has_credentials: self.members.has_credentials(cluster),
        })?;
        Some(match mode {
            Mode::Push => DeliveryKind::Push,
            Mode::Pull => kind,
        })
    }
}

/// The facts that determine which side removes the objects of a binding.
#[derive(Clone, Copy, Debug)]
struct MigrationRemovalFacts {
    /// The cluster's current mode.
    now: Mode,
    /// The mode that the cluster is migrating to.
    to: Option<Mode>,
    /// For a cluster that is leaving: whether it is purged.
    purge: Option<bool>,
    /// The agent was asked to leave.
    is_leaving: bool,
    /// The agent has left.
    is_gone: bool,
    /// There are Works of the placement.
    has_works: bool,
    /// The hub has credentials for the cluster.
    has_credentials: bool,
}

fn choose_removing_side(state: &MigrationRemovalFacts) -> Option<Mode> {
    match (state.now, state.to) {
        // A leaving agent removes nothing, and a leaving cluster never completes its migration.
        (Mode::Pull, _) if state.is_leaving && state.purge == Some(true) => {
            (state.is_gone && state.has_credentials).then_some(Mode::Push)
        }
        (Mode::Pull, Some(Mode::Push)) if state.is_leaving && state.purge.is_none() => None,
        // No Work has been written yet.
        (Mode::Pull, Some(Mode::Pull)) if !state.has_works && state.has_credentials => {
            Some(Mode::Push)
        }
        (now, _) => Some(now),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delivery_mode_and_agent_state_decide_who_removes_objects() {
        let (push, pull) = (Some(Mode::Push), Some(Mode::Pull));
        let settled = MigrationRemovalFacts {
            now: Mode::Pull,
            to: None,
            purge: None,
            is_leaving: false,
            is_gone: false,
            has_works: true,
            has_credentials: false,
        };
        let to_push = MigrationRemovalFacts {
            to: push,
            has_credentials: true,
            ..settled
        };
        let reported = MigrationRemovalFacts {
            is_leaving: true,
            ..to_push
        };
        let purged = MigrationRemovalFacts {
            purge: Some(true),
            ..reported
        };
        let to_pull = MigrationRemovalFacts {
            to: pull,
            ..to_push
        };
        for (about, state, expected) in [
            ("an agent", settled, pull),
            (
                "the hub",
                MigrationRemovalFacts {
                    now: Mode::Push,
                    ..settled
                },
                push,
            ),
            ("it is not told yet", to_push, pull),
            ("it does nothing any more", reported, None),
            (
                "leaving: it lets go",
                MigrationRemovalFacts {
                    purge: Some(false),
                    ..reported
                },
                pull,
            ),
            ("purged: it has not left", purged, None),
            (
                "purged: it has",
                MigrationRemovalFacts {
                    is_gone: true,
                    ..purged
                },
                push,
            ),
            (
                "purged: it has, and the hub has no way",
                MigrationRemovalFacts {
                    is_gone: true,
                    has_credentials: false,
                    ..purged
                },
                None,
            ),
            (
                "purged: it is not told to leave",
                MigrationRemovalFacts {
                    is_leaving: false,
                    ..purged
                },
                pull,
            ),
            (
                "the hub placed it",
                MigrationRemovalFacts {
                    has_works: false,
                    ..to_pull
                },
                push,
            ),
            ("an agent took it over", to_pull, pull),
        ] {
            assert_eq!(choose_removing_side(&state), expected, "{about}");
        }
    }
}
