//! Keeps a rolling update from ignoring the class of an app (docs/reference/classes.md#a-class-that-doesnt-apply).

use std::time::Duration;

use kube::{Api, Client};
use serde_json::Value;
use windlass_api::class::{ClassSpec, GateCondition, GateReason, PlacementClass, class_of};
use windlass_api::conditions::Status;
use windlass_api::placement::RolloutStrategyType;
use windlass_api::scoped::Placement;
use windlass_api::{Condition, ObjectKey};
use windlass_client::kubernetes::wait;
use windlass_client::{Failure, api_failure, objects};
use windlass_cluster::{ApiError, Writer, clock};
use windlass_plan::planner::gates::parts_that_need_runs;
use windlass_status::conditions::{find, status};
use windlass_status::defaults::rollout_type;

use super::store::{StoredApp, update_placement};
use crate::app::policy::PolicyFlags;
use crate::app::version::AppVersion;
use crate::ready::{current_class_warnings, warn};

/// How long `--no-wait` waits for the hub's warnings.
const WARNING_TIMEOUT: Duration = Duration::from_secs(3);
const POLL: Duration = Duration::from_millis(100);
const CHOOSE: &str = "add --strategy External if the class has autoRun or checks, and --strategy RollingUpdate otherwise";

/// The placement that the command is about to write.
pub struct PlacementDraft<'a> {
    version: &'a AppVersion,
    existing: Option<&'a Placement>,
    policy: &'a PolicyFlags,
    pub manifest: Value,
    pub wanted: Placement,
    /// The class that a rolling update might ignore, until it is checked.
    unchecked: Option<String>,
}

impl<'a> PlacementDraft<'a> {
    pub fn new(
        version: &'a AppVersion,
        existing: Option<&'a Placement>,
        policy: &'a PolicyFlags,
    ) -> Result<Self, Failure> {
        let (manifest, wanted) = version.build_placement(existing, policy)?;
        let unchecked = class_of(&wanted)
            .filter(|_| !is_external(&wanted))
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

    /// Chooses or checks the strategy, if the user may read the class.
    pub async fn fit_to_class(&mut self, client: &Client) -> Result<(), Failure> {
        let Some(name) = self.unchecked.take() else {
            return Ok(());
        };
        let api: Api<PlacementClass> = Api::all(client.clone());
        match objects::get(&api, &name).await {
            Ok(Some(class)) => self.fit_to_spec(&name, &class.spec)?,
            // The hub holds the rollout, and says why.
            Ok(None) if self.policy.names_strategy() || self.with_same_class().is_some() => {}
            Ok(None) => {
                let why =
                    format!("PlacementClass {name} does not exist; create it, or correct --class");
                return Err(format!("{why}. To place the app first, {CHOOSE}").into());
            }
            Err(ApiError::Rejected(_)) => self.unchecked = Some(name),
            Err(error) => return Err(api_failure("reading the class", &error)),
        }
        Ok(())
    }

    fn fit_to_spec(&mut self, name: &str, spec: &ClassSpec) -> Result<(), Failure> {
        let Some(parts) = parts_that_need_runs(spec) else {
            return Ok(());
        };
        if self.existing.is_none() && !self.policy.names_strategy() {
            self.use_external(name)?;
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
            return Err(refusal(&format!(
                "PlacementClass {name} can't apply {parts} to a rolling update"
            )));
        }
        Ok(())
    }

    fn use_external(&mut self, class: &str) -> Result<(), Failure> {
        let built = self
            .version
            .build_placement(None, &self.policy.with_external());
        let has_limits = |it: &Placement| {
            it.spec
                .strategy
                .iter()
                .any(|it| it.rolling_update.is_some())
        };
        let built = built
            .ok()
            .filter(|(_, it)| is_external(it) && !has_limits(it));
        (self.manifest, self.wanted) = built.ok_or_else(|| {
            format!("PlacementClass {class} needs --strategy External; omit --max-unavailable and other settings of \
                 rolling updates")
        })?;
        Ok(())
    }

    /// The existing placement, unless the command changes its class.
    fn with_same_class(&self) -> Option<&'a Placement> {
        self.existing
            .filter(|it| class_of(*it) == class_of(&self.wanted))
    }

    /// For a command that writes nothing, and so can't ask the hub.
    pub fn warn_if_unchecked(&self) {
        if let Some(name) = self
            .unchecked
            .as_ref()
            .filter(|_| !self.policy.names_strategy())
        {
            warn(
                &self.version.key,
                &format!("PlacementClass {name} was not read; {CHOOSE}"),
            );
        }
    }

    /// Chooses or checks the strategy by the placement's status, if the user may not read the class. That creates a
    /// new placement, which places nothing while its envelopes are missing. Returns that placement.
    pub async fn fit_to_status(
        &mut self,
        hub: &Writer,
        stored: &StoredApp,
    ) -> Result<Option<Placement>, Failure> {
        let Some(name) = self
            .unchecked
            .take()
            .filter(|_| !self.policy.names_strategy())
        else {
            return Ok(None);
        };
        let unknown = || {
            format!(
                "can't read PlacementClass {name}, and the hub has not reported on it; {CHOOSE}"
            )
        };
        if self.existing.is_some() || !stored.envelopes.is_empty() {
            let reported = self
                .with_same_class()
                .filter(|it| condition(it, GateCondition::ClassReady).is_some());
            return match why_external(reported.ok_or_else(unknown)?) {
                Some(why) => Err(refusal(why)),
                None => Ok(None),
            };
        }
        let failed = |error: ApiError| api_failure("writing the placement", &error);
        let (client, key) = (hub.client(), &self.version.key);
        hub.create(&self.wanted).await.map_err(failed)?;
        let mut live = wait_for_class_report(client, key, wait::SYNC_TIMEOUT)
            .await?
            .ok_or_else(unknown)?;
        if let Some(problem) =
            condition(&live, GateCondition::ClassReady).filter(|it| status(it) != Status::True)
        {
            return Err(format!(
                "{}. The placement was created without objects",
                problem.message
            )
            .into());
        }
        if why_external(&live).is_some() {
            self.use_external(&name)?;
            let mut external = live.clone();
            external.spec.clone_from(&self.wanted.spec);
            update_placement(hub, &live, external)
                .await
                .map_err(failed)?;
            // The hub must see the strategy before it sees the envelopes.
            live = wait_for_class_report(client, key, wait::SYNC_TIMEOUT)
                .await?
                .ok_or_else(unknown)?;
        }
        self.wanted.clone_from(&live);
        Ok(Some(live))
    }
}

/// Prints what the hub says about the class within a moment.
pub async fn print_warnings(client: &Client, key: &ObjectKey) -> Result<(), Failure> {
    let reported = wait_for_class_report(client, key, WARNING_TIMEOUT).await?;
    for warning in reported.iter().flat_map(current_class_warnings) {
        warn(key, warning);
    }
    Ok(())
}

/// The placement, once the hub has checked the class against its current generation.
async fn wait_for_class_report(
    client: &Client,
    key: &ObjectKey,
    timeout: Duration,
) -> Result<Option<Placement>, Failure> {
    let is_reported = |placement: &Placement| {
        condition(placement, GateCondition::ClassReady)
            .is_some_and(|it| it.observed_generation >= placement.metadata.generation)
    };
    wait::poll(clock::monotonic() + timeout, POLL, async || {
        Ok(objects::existing(client, key).await?.filter(is_reported))
    })
    .await
}

fn condition(placement: &Placement, type_: GateCondition) -> Option<&Condition> {
    find(
        placement.status.as_ref()?.conditions.as_deref()?,
        type_.as_str(),
    )
}

/// The hub's message, if it says that the class needs strategy External.
fn why_external(placement: &Placement) -> Option<&str> {
    let applied = condition(placement, GateCondition::ClassApplied)?;
    (applied.reason == GateReason::StrategyNotExternal.as_str()).then_some(applied.message.as_str())
}

fn is_external(placement: &Placement) -> bool {
    rollout_type(placement.spec.strategy.as_ref()) == RolloutStrategyType::External
}

fn refusal(why: &str) -> Failure {
    format!("{why}. Nothing was changed; use --strategy External, which is permanent, or name another class").into()
}
