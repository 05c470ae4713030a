//! The conditions and messages for each row of the status table.

use windlass_api::conditions::Status::{self, False, True, Unknown};

use super::deployment::Observed;
use super::{Failure, Pass, Row, Said, View};
use crate::reasons::{Reason, Type};

/// The conditions of a row, in the order of [`Type`].
pub fn conditions(row: Row, view: &View<'_>, seen: Observed<'_>) -> Vec<Said> {
    let why = why(row, view, seen);
    let say = |type_, (status, reason): (Status, Reason), message: &str| Said {
        type_,
        status,
        reason,
        message: message.to_owned(),
    };
    let degraded = degraded(row);
    let is_degraded = degraded.0 == True;
    let mut all = vec![
        say(Type::ConfigurationValid, valid(row), valid_words(row, &why)),
        say(Type::Progressing, progressing(row), &why),
        say(
            Type::Available,
            available(row, view, seen),
            &counts(view, seen),
        ),
        say(Type::Ready, ready(row), &why),
        say(
            Type::Degraded,
            degraded,
            if is_degraded { &why } else { "no problems" },
        ),
    ];
    all.extend(kstatus(row, view.pass).map(|(type_, reason)| say(type_, (True, reason), &why)));
    all
}

const fn valid(row: Row) -> (Status, Reason) {
    match row {
        Row::CheckFailed => (Unknown, Reason::ReferenceCheckFailed),
        Row::SecretMissing => (False, Reason::SecretNotFound),
        _ => (True, Reason::ReferencesResolved),
    }
}

const fn progressing(row: Row) -> (Status, Reason) {
    match row {
        Row::CheckFailed | Row::ApplyFailed => (False, Reason::ReconciliationFailed),
        Row::SecretMissing => (False, Reason::ConfigurationInvalid),
        Row::NoDeployment | Row::RollingOut => (True, Reason::DeploymentProgressing),
        Row::AtZero => (False, Reason::ScaledToZero),
        Row::ToZero | Row::Unobserved => (True, Reason::DeploymentGenerationPending),
        Row::DeadlineExceeded | Row::ReplicaFailure => (False, Reason::DeploymentFailed),
        Row::RolledOut => (False, Reason::ReconciliationComplete),
    }
}

fn available(row: Row, view: &View<'_>, seen: Observed<'_>) -> (Status, Reason) {
    match row {
        Row::ToZero => (False, Reason::RuntimeUnavailable),
        _ if view.runtime.spec.desired_replicas() == 0 => (False, Reason::ScaledToZero),
        _ if seen.available > 0 => (True, Reason::RuntimeAvailable),
        _ => (False, Reason::RuntimeUnavailable),
    }
}

const fn ready(row: Row) -> (Status, Reason) {
    match row {
        Row::CheckFailed | Row::ApplyFailed => (False, Reason::ReconciliationFailed),
        Row::SecretMissing => (False, Reason::ConfigurationInvalid),
        Row::NoDeployment | Row::ToZero | Row::Unobserved | Row::RollingOut => {
            (False, Reason::RuntimeNotReady)
        }
        Row::AtZero => (True, Reason::ScaledToZero),
        Row::DeadlineExceeded | Row::ReplicaFailure => (False, Reason::DeploymentFailed),
        Row::RolledOut => (True, Reason::RuntimeReady),
    }
}

const fn degraded(row: Row) -> (Status, Reason) {
    match row {
        Row::CheckFailed | Row::ApplyFailed => (True, Reason::ReconciliationFailed),
        Row::SecretMissing => (True, Reason::ConfigurationInvalid),
        Row::DeadlineExceeded => (True, Reason::ProgressDeadlineExceeded),
        Row::ReplicaFailure => (True, Reason::ReplicaFailure),
        _ => (False, Reason::AsExpected),
    }
}

/// The condition for kstatus: Stalled if the user must act, Reconciling if the user must wait.
const fn kstatus(row: Row, pass: &Pass) -> Option<(Type, Reason)> {
    match row {
        Row::ApplyFailed if matches!(pass, Pass::ApplyFailed(Failure::Standing, _)) => {
            Some((Type::Stalled, degraded(row).1))
        }
        Row::SecretMissing | Row::DeadlineExceeded | Row::ReplicaFailure => {
            Some((Type::Stalled, degraded(row).1))
        }
        Row::AtZero | Row::RolledOut => None,
        _ => Some((Type::Reconciling, progressing(row).1)),
    }
}

fn valid_words(row: Row, why: &str) -> &str {
    match row {
        Row::CheckFailed | Row::SecretMissing => why,
        _ => "all Secrets in the spec exist",
    }
}

fn counts(view: &View<'_>, seen: Observed<'_>) -> String {
    match view.runtime.spec.desired_replicas() {
        0 => "the spec asks for no replicas".to_owned(),
        desired => format!("{} of {desired} replicas are available", seen.available),
    }
}

/// What happened, and what to do about it.
fn why(row: Row, view: &View<'_>, seen: Observed<'_>) -> String {
    let desired = view.runtime.spec.desired_replicas();
    match (row, view.pass) {
        (_, Pass::CheckFailed(why)) => {
            format!("cannot check whether its Secrets exist; will retry: {why}")
        }
        (_, Pass::Missing(names)) => missing(view, names),
        (_, Pass::ApplyFailed(_, why)) => why.clone(),
        (_, Pass::Quarrelled(what)) => format!(
            "somebody else keeps changing {what}, so the operator resets it less and less often; to find out who: \
             kubectl get --show-managed-fields"
        ),
        (_, Pass::Waiting(what)) => {
            format!("{what} is being deleted; it will be recreated")
        }
        (Row::NoDeployment, _) => "its Deployment does not exist yet".to_owned(),
        (Row::AtZero, _) => "the spec asks for no replicas, and none run".to_owned(),
        (Row::ToZero, _) => format!(
            "the spec asks for no replicas; {} are still ready and {} still available",
            seen.ready, seen.available
        ),
        (Row::DeadlineExceeded, _) => format!(
            "its Deployment exceeded its progress deadline, with {} of {desired} replicas ready and {} updated; \
             check its Pods: image, Secret keys, probes, nodes",
            seen.ready, seen.updated
        ),
        (Row::ReplicaFailure, _) => format!(
            "its Deployment can't create Pods: {}",
            seen.replica_failure.unwrap_or_default()
        ),
        (Row::Unobserved, _) => {
            "its Deployment was changed; waiting for the cluster to process the change".to_owned()
        }
        (Row::RolledOut, _) => format!("all {desired} replicas are ready"),
        (Row::RollingOut | Row::CheckFailed | Row::SecretMissing | Row::ApplyFailed, _) => {
            let paused = if seen.is_paused {
                "; its Deployment is paused: resume it"
            } else {
                ""
            };
            format!(
                "{} of {desired} replicas are updated, {} are ready and {} available, {} exist{paused}",
                seen.updated, seen.ready, seen.available, seen.replicas
            )
        }
    }
}

fn missing(view: &View<'_>, names: &[String]) -> String {
    let namespace = view
        .runtime
        .metadata
        .namespace
        .as_deref()
        .unwrap_or_default();
    let (word, are, it) = match names {
        [_] => ("Secret", "is", "it"),
        _ => ("Secrets", "are", "them"),
    };
    let list = names.join(", ");
    format!(
        "{word} {list} {are} missing in namespace {namespace}: create {it}. Until then, the operator changes \
         nothing, and what runs keeps running"
    )
}
