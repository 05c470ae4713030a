//! Health: the result of kstatus, corrected where kstatus is too optimistic.
//!
//! kstatus reports Current for a Job that is still running, a pod that has failed, and a load balancer without an
//! address. That is the convention, and [`kstatus::compute`] follows it exactly. Rollouts need more accurate results.
//! So [`assess`] first uses kstatus, and then the [`Override`]s. The result names the override that applied.
//!
//! # Relation to the availability of placements
//!
//! KubeFleet's API has its own rules for the availability of an object on a member. They are in `availability.rs` of
//! `crates/objects`, and apply to the kinds that they cover. For such a kind, the two results may differ: a Deployment
//! with one replica too many is available, but not yet Current.
//!
//! For all other kinds, the API reports NotTrackable, which means Available=True after a while. Custom resources
//! among them that have standard conditions ([`is_tracked`]) are available only while they are Current here. So a
//! version is not rolled out further if its own status reports a problem. Kinds without a reliable status stay
//! NotTrackable, and so do other built-in kinds, such as pods and claims, as in the API.

use std::borrow::Cow;

use jiff::Timestamp;
use serde_json::Value;

use crate::kstatus::{self, Conditions, Reason, Status, Verdict, group_kind, integer_at, text_at};
use windlass_api::registry::reasons::SCALED_TO_ZERO;

/// Corrections of kstatus. The first one that applies counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Override {
    /// A Job is Current only when it is complete, not while it runs.
    JobMustComplete,
    /// A pod that has ended with a failure is Failed.
    PodFailed,
    /// A Service of type LoadBalancer is InProgress until it has an address.
    LoadBalancerAddress,
    /// A claim that has lost its volume is Failed, because it does not recover by itself.
    ClaimLost,
    /// An object of a Windlass kind (`*.windlass.dev`) with Degraded=True is Failed, unless it also has
    /// Reconciling=True: then its controller is retrying.
    Degraded,
    /// A custom resource is InProgress if its Ready or Available condition is about an older generation than that of
    /// the object.
    StaleCondition,
    /// A custom resource without a Ready condition is InProgress if it has Available=False or Unknown.
    NotAvailable,
    /// An object of a Windlass kind with conditions is InProgress if it has no Ready condition yet, because its
    /// controller has not processed it. kstatus would report Current.
    NotReported,
}

impl Override {
    /// All overrides, in the order in which they are checked.
    pub const ALL: [Self; 8] = [
        Self::JobMustComplete,
        Self::PodFailed,
        Self::LoadBalancerAddress,
        Self::ClaimLost,
        Self::Degraded,
        Self::StaleCondition,
        Self::NotAvailable,
        Self::NotReported,
    ];

    /// The override's name, which is also the reason if the object gives none.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::JobMustComplete => "JobNotComplete",
            Self::PodFailed => "PodFailed",
            Self::LoadBalancerAddress => "NoLoadBalancerAddress",
            Self::ClaimLost => "ClaimLost",
            Self::Degraded => "Degraded",
            Self::StaleCondition => "StaleCondition",
            Self::NotAvailable => "NotAvailable",
            Self::NotReported => "NotReported",
        }
    }
}

/// The health of an object, and where the result comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Health {
    /// The status, with its reason and message.
    pub verdict: Verdict,
    /// The override that applied; none if the result is that of kstatus.
    pub by: Option<Override>,
}

impl Health {
    /// Why the object is in progress or failed, in one word; empty if there is no reason.
    #[must_use]
    pub fn reason(&self) -> &str {
        let own = self.verdict.reason.as_ref().map_or("", Reason::as_str);
        match self.by {
            Some(by) if own.is_empty() => by.as_str(),
            _ => own,
        }
    }

    /// A message that says why the object is not Current: its own reason and message, or a default text.
    #[must_use]
    pub fn why(&self) -> String {
        let message = self.verdict.message.as_str();
        let own = match &self.verdict.reason {
            Some(Reason::Reported(reason)) => reason.as_str(),
            _ => "",
        };
        match (own, message) {
            ("", "") => match self.reason() {
                "" => "it reports that it is not ready".to_owned(),
                reason => reason.to_owned(),
            },
            ("", message) => message.to_owned(),
            (reason, "") => reason.to_owned(),
            (reason, message) => format!("{reason}: {message}"),
        }
    }
}

/// Determines the health of an object. Overrides are skipped if they can't be right: for an object that is being
/// deleted, can't be read or has failed, or whose controller has not seen its latest generation.
///
/// For `object` and `now`, see [`kstatus::compute`]. An observed generation that is a string of digits counts as that
/// number.
#[must_use]
pub fn assess(object: &Value, now: Timestamp) -> Health {
    let object = &*normalize_observed_generation(object);
    let verdict = kstatus::compute(object, now);
    match override_kstatus_verdict(object, &verdict) {
        Some((by, verdict)) => Health {
            verdict,
            by: Some(by),
        },
        None => Health { verdict, by: None },
    }
}

/// Whether an object's own status determines its availability. This is true for objects of Windlass kinds with
/// conditions, and for other custom resources that have at least one standard condition. Some controllers never write
/// a condition. Without this rule, their objects would never become available.
#[must_use]
pub fn is_tracked(object: &Value) -> bool {
    let (group, kind) = group_kind(object);
    if !is_custom(group) {
        return false;
    }
    let ours = is_windlass_group(group);
    // If this is not a list of conditions, it has an unknown format, which must not block anything.
    let conditions = object
        .pointer("/status/conditions")
        .and_then(Value::as_array);
    let mut types = conditions
        .into_iter()
        .flatten()
        .filter_map(|condition| text_at(condition, "/type"));
    always_has_ready_condition(group, kind)
        || types.any(|type_| STANDARD.contains(&type_) || (ours && type_ == "Degraded"))
}

/// Whether an object is ready although nothing runs, because its spec requests that.
#[must_use]
pub fn is_scaled_to_zero(object: &Value) -> bool {
    let conditions = Conditions::of(object).unwrap_or_default();
    conditions
        .find("Ready", "True")
        .is_some_and(|ready| ready.reason == SCALED_TO_ZERO)
}

/// Argo's Rollouts have their observed generation as a string, which kstatus rejects.
fn normalize_observed_generation(object: &Value) -> Cow<'_, Value> {
    let field = "/status/observedGeneration";
    let number = text_at(object, field).and_then(|text| text.parse::<i64>().ok());
    let mut object = Cow::Borrowed(object);
    if let Some(number) = number
        && let Some(observed) = object.to_mut().pointer_mut(field)
    {
        *observed = number.into();
    }
    object
}

fn override_kstatus_verdict(object: &Value, verdict: &Verdict) -> Option<(Override, Verdict)> {
    let is_open = matches!(verdict.status, Status::Current | Status::InProgress)
        && verdict.reason != Some(Reason::LatestGenerationNotObserved);
    if !is_open {
        return None;
    }
    // kstatus has already parsed the conditions successfully.
    let conditions = Conditions::of(object).unwrap_or_default();
    Override::ALL.into_iter().find_map(|by| {
        let overruled = match by {
            Override::JobMustComplete => check_incomplete_job(object, verdict, &conditions),
            Override::PodFailed => check_failed_pod(object, verdict),
            Override::LoadBalancerAddress => check_pending_load_balancer(object, verdict),
            Override::ClaimLost => check_lost_volume_claim(object, verdict),
            Override::Degraded => check_degraded_condition(object, &conditions),
            Override::StaleCondition => check_stale_status(object, verdict),
            Override::NotAvailable => check_available_condition(object, verdict, &conditions),
            Override::NotReported => check_missing_ready_condition(object, verdict, &conditions),
        };
        overruled.map(|verdict| (by, verdict))
    })
}

/// A result of InProgress with the reason of its override.
fn in_progress_verdict(message: impl Into<String>) -> Verdict {
    Verdict::in_progress(Reason::Reported(String::new()), message)
}

/// A result of Failed with the reason of its override.
fn failed_verdict(message: impl Into<String>) -> Verdict {
    Verdict::failed(Reason::Reported(String::new()), message)
}

fn is_current(verdict: &Verdict) -> bool {
    verdict.status == Status::Current
}

fn check_incomplete_job(
    object: &Value,
    verdict: &Verdict,
    conditions: &Conditions<'_>,
) -> Option<Verdict> {
    let runs = group_kind(object) == ("batch", "Job")
        && is_current(verdict)
        && conditions.find("Complete", "True").is_none();
    runs.then(|| in_progress_verdict("it is running but not complete"))
}

fn check_failed_pod(object: &Value, verdict: &Verdict) -> Option<Verdict> {
    let failed = group_kind(object) == ("", "Pod")
        && is_current(verdict)
        && text_at(object, "/status/phase") == Some("Failed");
    failed.then(|| match text_at(object, "/status/message") {
        Some(why) => failed_verdict(format!("it has failed: {why}")),
        None => failed_verdict("it has failed"),
    })
}

fn check_pending_load_balancer(object: &Value, verdict: &Verdict) -> Option<Verdict> {
    let is_balancer = group_kind(object) == ("", "Service")
        && is_current(verdict)
        && text_at(object, "/spec/type") == Some("LoadBalancer");
    let ingress = object.pointer("/status/loadBalancer/ingress");
    let addresses = ingress.and_then(Value::as_array).into_iter().flatten();
    let has_address = addresses
        .flat_map(|one| [one.get("ip"), one.get("hostname")])
        .any(|address| {
            address
                .and_then(Value::as_str)
                .is_some_and(|a| !a.is_empty())
        });
    (is_balancer && !has_address)
        .then(|| in_progress_verdict("its load balancer has no address yet"))
}

fn check_lost_volume_claim(object: &Value, verdict: &Verdict) -> Option<Verdict> {
    let lost = group_kind(object) == ("", "PersistentVolumeClaim")
        && verdict.reason == Some(Reason::NotBound)
        && text_at(object, "/status/phase") == Some("Lost");
    lost.then(|| failed_verdict("it has lost its volume"))
}

fn check_degraded_condition(object: &Value, conditions: &Conditions<'_>) -> Option<Verdict> {
    if !is_windlass_group(group_kind(object).0) {
        return None;
    }
    let degraded = conditions.find("Degraded", "True")?;
    if conditions.find("Reconciling", "True").is_some() {
        return None;
    }
    Some(Verdict::failed(degraded.verdict_reason(), degraded.message))
}

/// Only Current is corrected. Any other result already shows that the object is not ready.
fn check_stale_status(object: &Value, verdict: &Verdict) -> Option<Verdict> {
    if !is_custom(group_kind(object).0) || !is_current(verdict) {
        return None;
    }
    let generation = integer_at(object, "/metadata/generation")?;
    let conditions = object.pointer("/status/conditions")?.as_array()?;
    let stale = conditions.iter().find_map(|condition| {
        let kind =
            text_at(condition, "/type").filter(|kind| ["Ready", "Available"].contains(kind))?;
        let of = integer_at(condition, "/observedGeneration").filter(|of| *of < generation)?;
        Some((kind, of))
    });
    stale.map(|(kind, of)| in_progress_verdict(outdated_condition(kind, of, generation)))
}

pub(crate) fn outdated_condition(kind: &str, of: i64, latest: i64) -> String {
    format!("condition {kind} is for generation {of}, but the latest is {latest}")
}

fn check_available_condition(
    object: &Value,
    verdict: &Verdict,
    conditions: &Conditions<'_>,
) -> Option<Verdict> {
    let is_asked = is_custom(group_kind(object).0)
        && is_current(verdict)
        && conditions.iter().all(|condition| condition.kind != "Ready");
    let available = conditions
        .iter()
        .find(|condition| condition.kind == "Available")
        .filter(|condition| ["False", "Unknown"].contains(&condition.status))?;
    is_asked.then(|| Verdict::in_progress(available.verdict_reason(), available.message))
}

fn check_missing_ready_condition(
    object: &Value,
    verdict: &Verdict,
    conditions: &Conditions<'_>,
) -> Option<Verdict> {
    let (group, kind) = group_kind(object);
    let is_silent = always_has_ready_condition(group, kind)
        && is_current(verdict)
        && !conditions.iter().any(|condition| {
            condition.kind == "Ready" && ["True", "False", "Unknown"].contains(&condition.status)
        });
    is_silent
        .then(|| in_progress_verdict("its controller has not reported yet whether it is ready"))
}

/// Whether the kind is a Windlass kind whose controller always sets a Ready condition.
fn always_has_ready_condition(group: &str, kind: &str) -> bool {
    is_windlass_group(group) && !WITHOUT_CONDITIONS.contains(&(group, kind))
}

/// Whether a group contains Windlass kinds.
fn is_windlass_group(group: &str) -> bool {
    group == "windlass.dev" || group.ends_with(".windlass.dev")
}

/// Whether a group is not served by the API server itself. Those groups have no dot or are listed. Other groups with
/// the ending `.k8s.io`, such as that of the Gateway API, come from CRDs.
#[must_use]
pub fn is_custom(group: &str) -> bool {
    let served = group.strip_suffix(".k8s.io");
    group.contains('.') && !served.is_some_and(|group| SERVED.contains(&group))
}

/// Conditions with the same meaning in all custom resources. Degraded is not included, because other projects also
/// set it on objects that work.
const STANDARD: [&str; 4] = ["Ready", "Available", "Reconciling", "Stalled"];

/// Windlass kinds without conditions.
const WITHOUT_CONDITIONS: [(&str, &str); 6] = [
    ("addons.windlass.dev", "AddonChart"),
    ("placement.windlass.dev", "PlacementClass"),
    ("placement.windlass.dev", "ClusterMetricCheck"),
    ("placement.windlass.dev", "MetricCheck"),
    ("placement.windlass.dev", "ClusterPlacementLog"),
    ("placement.windlass.dev", "PlacementLog"),
];

/// Groups that the API server serves (Kubernetes 1.36), without `.k8s.io`.
const SERVED: [&str; 18] = [
    "admissionregistration",
    "apiextensions",
    "apiregistration",
    "authentication",
    "authorization",
    "certificates",
    "coordination",
    "discovery",
    "events",
    "flowcontrol.apiserver",
    "internal.apiserver",
    "networking",
    "node",
    "rbac.authorization",
    "resource",
    "scheduling",
    "storage",
    "storagemigration",
];
