//! When a workload gets its new checksum ([`windlass_objects::config`]) on a cluster with KubeFleet's agent. Pure.
//!
//! That agent applies Works in any order, and goes on after an object that fails. So the hub first sends the new values,
//! and the checksum only when the agent has applied them. The Works themselves show how far that has got.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_api::conditions::Stage;
use windlass_api::placement::WhenToTakeOver;
use windlass_api::pull::Work;
use windlass_migrate::placed_object::HAS_RESTART_MARKS;
use windlass_objects::config::{self, ConfigIndex, checksum_in};
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_status::defaults::EffectiveApply;

use super::meta::WorkMeta;
use super::plan::DesiredWorks;
use super::read::{Seen, read};
use crate::identifier::id_of;

/// Whether [`stage_checksums`] can change anything, so that the Works are worth a read.
#[must_use]
pub fn needs_staging(desired: &DesiredWorks, works: &[Arc<WorkMeta>]) -> bool {
    manifests_of(desired).any(|it| config::uses_config(it))
        || works.iter().any(|it| it.mark(HAS_RESTART_MARKS).is_some())
}

fn manifests_of(desired: &DesiredWorks) -> impl DoubleEndedIterator<Item = &Arc<Manifest>> {
    desired.groups.iter().flat_map(|it| &it.manifests)
}

/// What a placement's Works have, and what the agent has made of it.
pub struct SentWorks {
    manifests: Vec<Arc<Manifest>>,
    /// False if there are no Works, or they only compare.
    is_delivery: bool,
    /// The objects that the agent can't apply. None until it has reported on all Works.
    failed: Option<BTreeSet<ManifestId>>,
}

impl SentWorks {
    /// `is_deleting`: the agent has not yet removed the objects of a further Work.
    #[must_use]
    pub fn of(mut works: Vec<Work>, is_deleting: bool) -> Self {
        let applies =
            |it: &Work| !EffectiveApply::of(it.spec.apply_strategy.as_ref()).reports_diff();
        let is_delivery = works.iter().any(applies);
        let lists = works
            .iter_mut()
            .filter_map(|it| it.spec.workload.take()?.manifests);
        let manifests = lists
            .flatten()
            .map(|it| Arc::new(Manifest::of_snapshot(it.0)));
        let manifests = manifests.collect();
        let works = Vec::from_iter(
            works
                .into_iter()
                .map(|it| (it.name_any(), WorkMeta::from(it))),
        );
        let seen = works.iter().map(|(name, live)| Seen {
            name,
            live: Some(live),
            is_current: true,
        });
        let reading = read(&Vec::from_iter(seen), false);
        let is_reported = reading.is_complete || reading.is_applied();
        let failed = reading.failed.iter();
        let failed = failed.filter(|it| it.condition.type_ == Stage::Applied.as_str());
        let failed = failed.map(|it| id_of(&it.identifier)).collect();
        Self {
            manifests,
            is_delivery,
            failed: (is_delivery && is_reported && !is_deleting).then_some(failed),
        }
    }

    fn get(&self, id: &ManifestId) -> Option<&Arc<Manifest>> {
        self.manifests.iter().find(|it| it.id == *id)
    }

    fn has_applied(&self, mut ids: impl Iterator<Item = ManifestId>) -> bool {
        let failed = self.failed.as_ref();
        failed.is_some_and(|failed| !ids.any(|id| failed.contains(&id)))
    }
}

/// The restarts that are still to come.
#[derive(Default)]
pub struct PendingRestarts {
    /// A workload lacks its new checksum.
    is_held: bool,
    /// The optional objects that the version has dropped, and that count while a Work has them.
    dropped: Vec<Arc<Manifest>>,
}

impl PendingRestarts {
    /// Whether a report on these Works is about Pods that will be replaced.
    #[must_use]
    pub fn follow(&self, written: &DesiredWorks) -> bool {
        let is_gone = |old: &Arc<Manifest>| manifests_of(written).all(|it| it.id != old.id);
        self.is_held || self.dropped.iter().any(is_gone)
    }
}

/// Gives each workload the checksum that it can have now, and the marks that it must keep.
pub fn stage_checksums(desired: &mut DesiredWorks, sent: &SentWorks) -> PendingRestarts {
    let wanted = Vec::from_iter(manifests_of(desired).cloned());
    let dropped = dropped_optional_objects(&wanted, sent);
    let stager = Stager {
        sent,
        sent_values: ConfigIndex::of(sent.manifests.iter()),
        wanted_values: ConfigIndex::of(wanted.iter().chain(&dropped)),
        adopts_equal_only: EffectiveApply::of(desired.strategy.as_ref()).when_to_take_over
            == WhenToTakeOver::IfNoDiff,
    };
    let mut is_held = false;
    let all = desired.groups.iter_mut().flat_map(|it| &mut it.manifests);
    for workload in all.filter(|it| config::is_restartable(&it.id)) {
        let running = sent.get(&workload.id);
        let mut staged = match checksum_in(&workload.object) {
            Some(_) => stager.wanted_values.with_checksum(workload),
            None => Arc::clone(workload),
        };
        if stager.must_wait(&staged) {
            let mut object = staged.object.clone();
            config::set_checksum(&mut object, None);
            (staged, is_held) = (Arc::new(staged.with_object(object)), true);
        }
        let mut marked = Cow::Borrowed(&*staged);
        if let Some(running) = running {
            config::keep_marks(&mut marked, &running.object);
        }
        *workload = match marked {
            Cow::Owned(marked) => Arc::new(staged.with_object(marked.object)),
            Cow::Borrowed(_) => staged,
        };
    }
    PendingRestarts { is_held, dropped }
}

fn dropped_optional_objects(wanted: &[Arc<Manifest>], sent: &SentWorks) -> Vec<Arc<Manifest>> {
    let index = ConfigIndex::of(wanted.iter());
    let workloads = wanted.iter().filter(|it| checksum_in(&it.object).is_some());
    let optional = workloads.flat_map(|it| config::optional_objects(it));
    let dropped = optional.filter(|id| sent.is_delivery && !index.contains(id));
    dropped.filter_map(|id| sent.get(&id).cloned()).collect()
}

struct Stager<'a> {
    sent: &'a SentWorks,
    sent_values: ConfigIndex<'a>,
    wanted_values: ConfigIndex<'a>,
    /// The agent would refuse to take a workload over, because the checksum is a difference.
    adopts_equal_only: bool,
}

impl Stager<'_> {
    /// Whether it is too early for the checksum that a workload has.
    fn must_wait(&self, workload: &Manifest) -> bool {
        let Some(wanted) = checksum_in(&workload.object) else {
            return false;
        };
        let Some(running) = self
            .sent
            .get(&workload.id)
            .filter(|_| self.sent.is_delivery)
        else {
            // Waiting would restart every new workload.
            return self.adopts_equal_only;
        };
        let itself = self.adopts_equal_only.then(|| workload.id.clone());
        let has_values = || {
            self.sent_values.checksum(workload).as_deref() == Some(wanted)
                && self
                    .sent
                    .has_applied(config::used_objects(workload).chain(itself))
        };
        checksum_in(&running.object) != Some(wanted) && !has_values()
    }
}

#[cfg(test)]
mod tests;
