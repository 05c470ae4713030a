//! A validated PlacementClass.

use std::sync::Arc;

use jiff::SignedDuration;
use windlass_api::class::{ClassSpec, GateReason, PlacementClass};
use windlass_api::{IntOrString, ObjectKey};
use windlass_scheduler::division::Rules;

use crate::check::{Check, parse_bounded_duration};
use crate::failover::Failover;
use crate::problem::Problem;
use crate::windows::Windows;

/// How long a version must stay the latest before its rollout starts, unless the class sets it. One `kubectl apply`
/// changes objects one by one, and its first change alone may not work.
pub const SETTLE_TIME: SignedDuration = SignedDuration::from_secs(2);

/// A PlacementClass whose checks and windows are valid. Its health rules are compiled elsewhere.
#[derive(Debug)]
pub struct Class {
    object: Arc<PlacementClass>,
    checks: Vec<Check>,
    windows: Windows,
    failover: Option<Failover>,
    settle_time: SignedDuration,
}

impl Class {
    /// Validates a class.
    ///
    /// # Errors
    /// The first mistake, with the path of its field.
    pub fn new(object: Arc<PlacementClass>) -> Result<Self, Problem> {
        let name = object.metadata.name.as_deref().unwrap_or_default();
        let invalid = |why: String| Problem::class_invalid(name, &why);
        let spec = &object.spec;
        let auto_run = spec.auto_run.as_ref();
        let threshold = auto_run.and_then(|auto_run| auto_run.failure_threshold.as_ref());
        if threshold.is_some_and(|it| matches!(it.max_failures, IntOrString::Int(..0))) {
            let why = "spec.autoRun.failureThreshold.maxFailures must not be negative";
            return Err(invalid(why.to_owned()));
        }
        let checks = spec.checks.iter().map(|check| {
            Check::new(check).map_err(|why| invalid(format!("check {}: {why}", check.name)))
        });
        let rules = spec.replicas.iter().flat_map(|replicas| &replicas.clusters);
        for (at, rule) in rules.enumerate() {
            if let Some((min, max)) = rule.min.zip(rule.max).filter(|(min, max)| min > max) {
                return Err(invalid(format!(
                    "spec.replicas.clusters[{at}]: min {min} is more than max {max}"
                )));
            }
        }
        if let Some(Err((at, why))) = spec.replicas.as_ref().map(Rules::new) {
            return Err(invalid(format!("spec.replicas.clusters[{at}]: {why}")));
        }
        let failover = spec.failover.as_ref().map(Failover::new).transpose();
        let settle_time = auto_run.and_then(|it| it.settle_time.as_deref());
        let settle_time =
            settle_time.map(|text| parse_bounded_duration("spec.autoRun.settleTime", text, 0, 24));
        Ok(Self {
            settle_time: settle_time.unwrap_or(Ok(SETTLE_TIME)).map_err(invalid)?,
            failover: failover.map_err(invalid)?,
            checks: checks.collect::<Result<_, _>>()?,
            windows: Windows::new(&spec.windows).map_err(invalid)?,
            object,
        })
    }

    /// Name of the class.
    #[must_use]
    pub fn name(&self) -> &str {
        self.object.metadata.name.as_deref().unwrap_or_default()
    }

    /// The object that was validated.
    #[must_use]
    pub fn object(&self) -> &PlacementClass {
        &self.object
    }

    /// The spec as its author wrote it.
    #[must_use]
    pub fn spec(&self) -> &ClassSpec {
        &self.object.spec
    }

    /// The metric checks, in the order of the spec.
    #[must_use]
    pub fn checks(&self) -> &[Check] {
        &self.checks
    }

    /// Whether it has a check that is no dry run.
    #[must_use]
    pub fn has_deciding_checks(&self) -> bool {
        self.checks.iter().any(|it| !it.is_dry_run())
    }

    /// The windows and freezes.
    #[must_use]
    pub const fn windows(&self) -> &Windows {
        &self.windows
    }

    /// How long a version must stay the latest before its rollout starts.
    #[must_use]
    pub const fn settle_time(&self) -> SignedDuration {
        self.settle_time
    }

    /// The failover settings, if the class has any.
    #[must_use]
    pub const fn failover(&self) -> Option<&Failover> {
        self.failover.as_ref()
    }

    /// Checks whether a placement may use the class.
    ///
    /// # Errors
    /// `allowedNamespaces` does not include the placement's namespace.
    pub fn admits(&self, placement: &ObjectKey) -> Result<(), Problem> {
        let namespace = placement.namespace.as_str();
        let covers = |allowed: &String| match allowed.strip_suffix('*') {
            Some(prefix) => namespace.starts_with(prefix),
            None => allowed == namespace,
        };
        let allowed = self.spec().allowed_namespaces.as_ref();
        if namespace.is_empty() || allowed.is_none_or(|allowed| allowed.iter().any(covers)) {
            return Ok(());
        }
        let message = format!(
            "PlacementClass {} does not allow namespace {namespace}; name another class, or ask an administrator \
             to add the namespace to spec.allowedNamespaces",
            self.name()
        );
        Err(Problem::new(GateReason::ClassNotAllowed, message))
    }
}
