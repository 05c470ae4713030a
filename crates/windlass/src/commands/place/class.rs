//! Keeps a rolling update from ignoring the class of an app (docs/reference/classes.md#a-class-that-doesnt-apply).

use std::time::Duration;

use kube::{Api, Client, ResourceExt};
use serde_json::Value;
use windlass_api::class::{ClassSpec, GateCondition, GateReason, PlacementClass, class_of};
use windlass_api::conditions::Status;
use windlass_api::registry::keys::CLASS;
use windlass_api::scoped::Placement;
use windlass_api::{Condition, ObjectKey};
use windlass_client::kubernetes::wait;
use windlass_client::{Failure, api_failure, objects};
use windlass_cluster::{ApiError, Writer, clock};
use windlass_gates::dependencies::check_names as check_dependency_names;
use windlass_plan::planner::gates::parts_that_need_runs;
use windlass_status::conditions::{find, status};
use windlass_views::placement::is_external;

use super::store::{StoredApp, update_placement};
use crate::app::policy::PolicyFlags;
use crate::app::version::AppVersion;
use crate::ready::{current_class_warnings, warn};

/// How long the command waits for the hub's warnings.
const WARNING_TIMEOUT: Duration = Duration::from_secs(3);
const POLL: Duration = Duration::from_millis(100);
const USE_EXTERNAL: &str = "name another class, or use --strategy External, which is permanent and excludes --max-unavailable";
const CHOOSE: &str = "add --strategy External if the class has autoRun or checks, and --strategy RollingUpdate otherwise; \
                      or set spec.strategy.type in the placement among the files";

/// The placement that the command is about to write.
pub(crate) struct PlacementDraft<'a> {
    pub version: &'a AppVersion,
    existing: Option<&'a Placement>,
    policy: &'a PolicyFlags,
    pub manifest: Value,
    pub wanted: Placement,
    /// The class that the command asks for and a rolling update might ignore, until it is checked.
    unchecked: Option<String>,
}

impl<'a> PlacementDraft<'a> {
    pub(super) fn new(
        version: &'a AppVersion,
        existing: Option<&'a Placement>,
        policy: &'a PolicyFlags,
    ) -> Result<Self, Failure> {
        let (manifest, wanted) = version.build_placement(existing, policy)?;
        check_dependency_names(&wanted).map_err(|it| it.message)?;
        let is_asked = policy.class.is_some() || existing.and_then(class_of) != class_of(&wanted);
        let unchecked = class_of(&wanted)
            .filter(|_| is_asked && !is_external(&wanted))
            .map(str::to_owned);
        Ok(Self {
            version,
            existing,
            policy,
            manifest,
            wanted,
            unchecked,
        })
    }

    /// None if the user has just chosen the clusters.
    pub(super) fn kept_policy_warning(&self) -> Option<String> {
        let warning = self.version.kept_policy_warning(self.existing);
        warning.filter(|_| !self.policy.names_clusters())
    }

    fn names_strategy(&self) -> bool {
        self.policy.names_strategy() || self.version.names_strategy()
    }

    /// Chooses or checks the strategy, if the user may read the class.
    pub(crate) async fn fit_to_class(&mut self, client: &Client) -> Result<(), Failure> {
        let Some(name) = self.unchecked.take() else {
            return Ok(());
        };
        let api: Api<PlacementClass> = Api::all(client.clone());
        match objects::get(&api, &name).await {
            Ok(Some(class)) => self.fit_to_spec(&name, &class.spec)?,
            // The hub holds the rollout until the class exists.
            Ok(None) => self.warn_about_strategy(&format!("PlacementClass {name} does not exist")),
            Err(ApiError::Rejected(_)) => self.unchecked = Some(name),
            Err(error) => return Err(api_failure("reading the class", &error)),
        }
        Ok(())
    }

    fn fit_to_spec(&mut self, name: &str, spec: &ClassSpec) -> Result<(), Failure> {
        let Some(parts) = parts_that_need_runs(spec) else {
            return Ok(());
        };
        if self.try_external() {
            if spec.auto_run.is_none() {
                let why =
                    format!("PlacementClass {name} needs strategy External, and has no autoRun");
                warn(
                    &self.version.key,
                    &format!("{why}; create an update run for each version"),
                );
            }
        // The windows of stages only get stricter in a rolling update.
        } else if spec.auto_run.is_some() || !spec.checks.is_empty() {
            let why = format!("PlacementClass {name} can't apply {parts} to a rolling update");
            return Err(format!("{why}. Nothing was changed; {USE_EXTERNAL}").into());
        }
        Ok(())
    }

    /// Chooses strategy External, unless the placement exists or the user asks for a rolling update.
    fn try_external(&mut self) -> bool {
        if self.existing.is_some() || self.names_strategy() {
            return false;
        }
        let has_limits = |it: &Placement| {
            it.spec
                .strategy
                .iter()
                .any(|it| it.rolling_update.is_some())
        };
        match self
            .version
            .build_placement(None, &self.policy.with_external())
        {
            Ok((manifest, wanted)) if is_external(&wanted) && !has_limits(&wanted) => {
                (self.manifest, self.wanted) = (manifest, wanted);
                true
            }
            _ => false,
        }
    }

    fn warn_about_strategy(&self, why: &str) {
        if !self.names_strategy() {
            warn(&self.version.key, &format!("{why}; {CHOOSE}"));
        }
    }

    /// For a command that writes nothing, and so can't ask the hub.
    pub(crate) fn warn_without_writing(&self) {
        if let Some(name) = &self.unchecked {
            self.warn_about_strategy(&format!("PlacementClass {name} was not read"));
        }
        let is_alike = |it: &&Placement| {
            class_of(*it) == class_of(&self.wanted) && is_external(it) == is_external(&self.wanted)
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

    /// Chooses or checks the strategy by the placement's status, if the user may not read the class. For that, the
    /// placement gets the class before the new version. Returns the placement if that has created it.
    pub(crate) async fn fit_to_status(
        &mut self,
        hub: &Writer,
        stored: &StoredApp,
    ) -> Result<Option<Placement>, Failure> {
        let Some(name) = self.unchecked.take().filter(|_| !self.names_strategy()) else {
            return Ok(None);
        };
        let unknown = || {
            format!(
                "can't read PlacementClass {name}, and the hub has not reported on it; {CHOOSE}"
            )
        };
        let failed = |error: ApiError| api_failure("writing the placement", &error);
        match self.existing {
            Some(existing) if class_of(existing) == Some(name.as_str()) => {}
            Some(existing) => {
                let mut named = existing.clone();
                named
                    .annotations_mut()
                    .insert(CLASS.to_owned(), name.clone());
                update_placement(hub, existing, named)
                    .await
                    .map_err(failed)?;
            }
            // A new placement places nothing while its envelopes are missing.
            None if stored.envelopes.is_empty() => {
                drop(hub.create(&self.wanted).await.map_err(failed)?);
            }
            None => return Err(unknown().into()),
        }
        let client = hub.client();
        let mut live = self.wait_for_report(client).await?.ok_or_else(unknown)?;
        if let Some(why) = why_external(&live) {
            if !self.try_external() {
                let state = "The placement names the class, but has not got this version";
                return Err(format!("{why}. {state}; {CHOOSE}").into());
            }
            let mut external = live.clone();
            external.spec.clone_from(&self.wanted.spec);
            update_placement(hub, &live, external)
                .await
                .map_err(failed)?;
            // The hub must see the strategy before it sees the envelopes.
            live = self.wait_for_report(client).await?.ok_or_else(unknown)?;
        } else if condition(&live, GateCondition::ClassReady)
            .is_some_and(|it| status(it) != Status::True)
        {
            self.warn_about_strategy(&format!("PlacementClass {name} can't be used yet"));
        }
        // An existing placement is updated from the state that the command has read, so another edit is a conflict.
        let created = self.existing.is_none().then_some(live);
        if let Some(created) = &created {
            self.wanted.clone_from(created);
        }
        Ok(created)
    }

    /// The placement, if it has a class and the hub reports on that within a moment.
    pub(crate) async fn first_report(&self, client: &Client) -> Result<Option<Placement>, Failure> {
        if class_of(&self.wanted).is_none() {
            return Ok(None);
        }
        // The first AutoRun comes a plan later, and only if the class has autoRun.
        let may_start_runs =
            is_external(&self.wanted) && self.existing.and_then(class_of) != class_of(&self.wanted);
        let is_complete =
            |it: &Placement| !may_start_runs || condition(it, GateCondition::AutoRun).is_some();
        let complete = wait::poll(clock::monotonic() + WARNING_TIMEOUT, POLL, async || {
            Ok::<_, Failure>(self.read_report(client).await?.filter(is_complete))
        });
        match complete.await? {
            None => self.read_report(client).await,
            found => Ok(found),
        }
    }

    async fn wait_for_report(&self, client: &Client) -> Result<Option<Placement>, Failure> {
        wait::poll(clock::monotonic() + wait::SYNC_TIMEOUT, POLL, async || {
            self.read_report(client).await
        })
        .await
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

/// The hub's message, if it says that the class needs strategy External.
fn why_external(placement: &Placement) -> Option<&str> {
    let applied = condition(placement, GateCondition::ClassApplied)?;
    (applied.reason == GateReason::StrategyNotExternal.as_str()).then_some(applied.message.as_str())
}
