//! The conditions and messages for each row of the status table.

use windlass_api::conditions::Status::{self, False, True, Unknown};
use windlass_api::text;
use windlass_status::conditions::NewCondition;

use super::deployment::ObservedDeployment;
use super::{Failure, Pass, Row, View};
use crate::reasons::{Reason, Type};

/// The conditions of a row, in the order of [`Type`].
pub(crate) fn conditions_for_row(
    row: Row,
    view: &View<'_>,
    observed: ObservedDeployment<'_>,
) -> Vec<NewCondition<'static>> {
    let why = status_message(row, view, observed);
    let draft = |type_: Type, (status, reason): (Status, Reason), message: &str| NewCondition {
        type_: type_.as_str(),
        status,
        reason: reason.as_str(),
        message: message.to_owned(),
        observed_generation: view.runtime.metadata.generation,
    };
    let degraded = degraded_condition(row);
    let is_degraded = degraded.0 == True;
    let mut all = vec![
        draft(
            Type::ConfigurationValid,
            valid_condition(row),
            valid_message(row, &why),
        ),
        draft(Type::Progressing, progressing_condition(row), &why),
        draft(
            Type::Available,
            available_condition(row, view, observed),
            &replica_count_message(view, observed),
        ),
        draft(Type::Ready, ready_condition(row), &why),
        draft(
            Type::Degraded,
            degraded,
            if is_degraded { &why } else { "no problems" },
        ),
    ];
    all.extend(
        kstatus_condition(row, view.pass).map(|(type_, reason)| draft(type_, (True, reason), &why)),
    );
    all
}

const fn valid_condition(row: Row) -> (Status, Reason) {
    match row {
        Row::CheckFailed => (Unknown, Reason::ReferenceCheckFailed),
        Row::SecretMissing => (False, Reason::SecretNotFound),
        _ => (True, Reason::ReferencesResolved),
    }
}

const fn progressing_condition(row: Row) -> (Status, Reason) {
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

fn available_condition(
    row: Row,
    view: &View<'_>,
    observed: ObservedDeployment<'_>,
) -> (Status, Reason) {
    match row {
        Row::ToZero => (False, Reason::RuntimeUnavailable),
        _ if view.runtime.spec.desired_replicas() == 0 => (False, Reason::ScaledToZero),
        _ if observed.available > 0 => (True, Reason::RuntimeAvailable),
        _ => (False, Reason::RuntimeUnavailable),
    }
}

const fn ready_condition(row: Row) -> (Status, Reason) {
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

const fn degraded_condition(row: Row) -> (Status, Reason) {
    match row {
        Row::CheckFailed | Row::ApplyFailed => (True, Reason::ReconciliationFailed),
        Row::SecretMissing => (True, Reason::ConfigurationInvalid),
        Row::DeadlineExceeded => (True, Reason::ProgressDeadlineExceeded),
        Row::ReplicaFailure => (True, Reason::ReplicaFailure),
        _ => (False, Reason::AsExpected),
    }
}

/// The condition for kstatus: Stalled if the user must act, Reconciling if the user must wait.
const fn kstatus_condition(row: Row, pass: &Pass) -> Option<(Type, Reason)> {
    match row {
        Row::ApplyFailed if matches!(pass, Pass::ApplyFailed(Failure::Standing, _)) => {
            Some((Type::Stalled, degraded_condition(row).1))
        }
        Row::SecretMissing | Row::DeadlineExceeded | Row::ReplicaFailure => {
            Some((Type::Stalled, degraded_condition(row).1))
        }
        Row::AtZero | Row::RolledOut => None,
        _ => Some((Type::Reconciling, progressing_condition(row).1)),
    }
}

fn valid_message(row: Row, why: &str) -> &str {
    match row {
        Row::CheckFailed | Row::SecretMissing => why,
        _ => "all Secrets in the spec exist",
    }
}

fn replica_count_message(view: &View<'_>, observed: ObservedDeployment<'_>) -> String {
    match view.runtime.spec.desired_replicas() {
        0 => "the spec asks for no replicas".to_owned(),
        desired => format!(
            "{} available",
            text::part_are(observed.available, desired, "replica")
        ),
    }
}

/// What happened, and what to do about it.
fn status_message(row: Row, view: &View<'_>, observed: ObservedDeployment<'_>) -> String {
    let desired = view.runtime.spec.desired_replicas();
    match (row, view.pass) {
        (_, Pass::CheckFailed(why)) => {
            format!("cannot check whether its Secrets exist; will retry: {why}")
        }
        (_, Pass::Missing(names)) => missing_secrets_message(view, names),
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
            "the spec asks for no replicas; {} {} still ready and {} still available",
            observed.ready,
            text::agree(observed.ready, "is", "are"),
            observed.available
        ),
        (Row::DeadlineExceeded, _) => format!(
            "its Deployment exceeded its progress deadline, with {} of {} ready and {} updated; \
             check its Pods: image, Secret keys, probes, nodes",
            observed.ready,
            text::count(desired, "replica"),
            observed.updated
        ),
        (Row::ReplicaFailure, _) => format!(
            "its Deployment can't create Pods: {}",
            observed.replica_failure.unwrap_or_default()
        ),
        (Row::Unobserved, _) => {
            "its Deployment was changed; waiting for the cluster to process the change".to_owned()
        }
        (Row::RolledOut, _) if desired == 1 => "1 replica is ready".to_owned(),
        (Row::RolledOut, _) => format!("all {desired} replicas are ready"),
        (Row::RollingOut | Row::CheckFailed | Row::SecretMissing | Row::ApplyFailed, _) => {
            let paused = if observed.is_paused {
                "; its Deployment is paused: resume it"
            } else {
                ""
            };
            format!(
                "{} updated, {} {} ready and {} available, {} {}{paused}",
                text::part_are(observed.updated, desired, "replica"),
                observed.ready,
                text::agree(observed.ready, "is", "are"),
                observed.available,
                observed.replicas,
                text::agree(observed.replicas, "exists", "exist")
            )
        }
    }
}

fn missing_secrets_message(view: &View<'_>, names: &[String]) -> String {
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
