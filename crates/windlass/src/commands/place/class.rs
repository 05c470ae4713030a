//! The placement that `place` writes, and the hub's warnings about its class.

use std::time::Duration;

use kube::Client;
use serde_json::Value;
use windlass_api::class::{GateCondition, GateReason, class_of};
use windlass_api::scoped::Placement;
use windlass_api::{Condition, ObjectKey};
use windlass_cluster::clock;
use windlass_frontend::kubernetes::wait;
use windlass_frontend::{Failure, objects};
use windlass_gates::dependencies::check_names as check_dependency_names;
use windlass_status::conditions::find;

use crate::app::policy::PolicyFlags;
use crate::app::version::AppVersion;
use crate::ready::{current_class_warnings, warn};

/// How long the command waits for the hub's warnings.
const WARNING_TIMEOUT: Duration = Duration::from_secs(3);
const POLL: Duration = Duration::from_millis(100);

/// The placement that the command is about to write.
pub(crate) struct PlacementDraft<'a> {
    pub version: &'a AppVersion,
    existing: Option<&'a Placement>,
    policy: &'a PolicyFlags,
    pub manifest: Value,
    pub wanted: Placement,
}

impl<'a> PlacementDraft<'a> {
    pub(super) fn new(
        version: &'a AppVersion,
        existing: Option<&'a Placement>,
        policy: &'a PolicyFlags,
    ) -> Result<Self, Failure> {
        let (manifest, wanted) = version.build_placement(existing, policy)?;
        check_dependency_names(&wanted).map_err(|it| it.message)?;
        Ok(Self {
            version,
            existing,
            policy,
            manifest,
            wanted,
        })
    }

    /// None if the user has just chosen the clusters.
    pub(super) fn kept_policy_warning(&self) -> Option<String> {
        let warning = self.version.kept_policy_warning(self.existing);
        warning.filter(|_| !self.policy.names_clusters())
    }

    /// For a command that writes nothing, and so can't ask the hub.
    pub(crate) fn warn_without_writing(&self) {
        let is_alike = |it: &&Placement| {
            class_of(*it) == class_of(&self.wanted)
                && it.has_external_strategy() == self.wanted.has_external_strategy()
        };
        for warning in self
            .existing
            .filter(is_alike)
            .into_iter()
            .flat_map(current_class_warnings)
        {
            warn(&self.version.key, warning);
        }
    }

    /// The placement, if it has a class and the hub reports on that within a moment.
    pub(crate) async fn first_report(&self, client: &Client) -> Result<Option<Placement>, Failure> {
        if class_of(&self.wanted).is_none() {
            return Ok(None);
        }
        // The first AutoRun comes a plan later, and only if the class has autoRun.
        let is_new_class = self.existing.and_then(class_of) != class_of(&self.wanted);
        let is_complete = |it: &Placement| {
            !is_new_class || !it.uses_runs() || condition(it, GateCondition::AutoRun).is_some()
        };
        let complete = wait::poll(clock::monotonic() + WARNING_TIMEOUT, POLL, async || {
            Ok::<_, Failure>(self.read_report(client).await?.filter(is_complete))
        });
        match complete.await? {
            None => self.read_report(client).await,
            found => Ok(found),
        }
    }

    /// The placement, if the hub has checked the class against its current generation.
    async fn read_report(&self, client: &Client) -> Result<Option<Placement>, Failure> {
        // Another class changes no generation.
        let former = self
            .existing
            .filter(|it| class_of(*it) != class_of(&self.wanted));
        let outdated = former.and_then(|it| condition(it, GateCondition::ClassReady));
        let is_reported = |placement: &Placement| {
            condition(placement, GateCondition::ClassReady).is_some_and(|it| {
                it.observed_generation >= placement.metadata.generation && Some(it) != outdated
            })
        };
        Ok(objects::existing(client, &self.version.key)
            .await?
            .filter(is_reported))
    }
}

/// Prints why the class, or a part of it, doesn't apply, and why it can't start a run.
pub(crate) fn print_warnings(placement: &Placement) {
    let unstarted = condition(placement, GateCondition::AutoRun)
        .filter(|it| it.reason == GateReason::RunNotStarted.as_str());
    for warning in current_class_warnings(placement).chain(unstarted.map(|it| it.message.as_str()))
    {
        warn(&ObjectKey::of(placement), warning);
    }
}

fn condition(placement: &Placement, type_: GateCondition) -> Option<&Condition> {
    find(placement.conditions(), type_.as_str())
}
