//! Enforces ValidatingAdmissionPolicies. Policies match by their resource rules only; parameters, namespace selectors
//! and object selectors are not supported.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock};

use kube_cel::KubeCelExt;
use kube_cel::cel::{Context, Program, Value as Cel, to_value};
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::kinds::{JsonObjectExt, text};
use crate::refusal::StatusError;
use crate::state::{RequestTarget, ServerState};
use crate::user::RequestUser;

const POLICIES: &str = "validatingadmissionpolicies.admissionregistration.k8s.io";
const BINDINGS: &str = "validatingadmissionpolicybindings.admissionregistration.k8s.io";

/// The request that a policy validates.
pub(crate) struct AdmissionRequest<'a> {
    /// `CREATE`, `UPDATE` or `DELETE`.
    pub(crate) operation: &'a str,
    pub(crate) user: &'a RequestUser,
    pub(crate) object: &'a Value,
    pub(crate) old: &'a Value,
    pub(crate) options: Value,
}

/// Caches CEL programs by expression, because compiling takes longer than evaluating.
static KNOWN: LazyLock<Mutex<HashMap<String, Option<Arc<Program>>>>> =
    LazyLock::new(Mutex::default);

fn compile_cel(expression: &str) -> Option<Arc<Program>> {
    let mut known = KNOWN.lock();
    if let Some(program) = known.get(expression) {
        return program.clone();
    }
    // Compile on a separate thread to keep simulations deterministic. A hash map's order depends on how many maps its
    // thread has created, so it would otherwise depend on whether the expression was already cached.
    let compile = || Program::compile(expression).ok().map(Arc::new);
    let compiled = std::thread::scope(|scope| scope.spawn(compile).join());
    let program = compiled.ok().flatten();
    known.insert(expression.to_owned(), program.clone());
    program
}

/// Returns `None` if the expression fails to compile or to run.
fn evaluate_cel(context: &Context<'_>, expression: &str) -> Option<Cel> {
    compile_cel(expression)?.execute(context).ok()
}

/// Whether a policy's resource rule matches the request.
fn rule_matches(rule: &Value, at: &RequestTarget<'_>, operation: &str) -> bool {
    let resource = match at.subresource {
        "" => at.kind.plural.clone(),
        subresource => format!("{}/{subresource}", at.kind.plural),
    };
    let has = |field: &str, wanted: &str| {
        let mut found = rule[field].strings();
        found.any(|found| found == "*" || found == wanted || found == "*/*" && field == "resources")
    };
    has("apiGroups", &at.kind.group)
        && has("apiVersions", &at.version.name)
        && has("operations", operation)
        && has("resources", &resource)
}

impl ServerState {
    /// Rejects a request that violates a policy whose binding has the Deny action.
    pub(crate) fn enforce_admission_policies(
        &self,
        at: &RequestTarget<'_>,
        review: &AdmissionRequest<'_>,
    ) -> Result<(), StatusError> {
        for (_, binding) in self.store.list(BINDINGS, "") {
            let policy = self
                .store
                .get_by_resource(POLICIES, text(binding, "/spec/policyName"));
            let denies = binding["spec"]["validationActions"]
                .items()
                .any(|action| action == "Deny");
            let Some(policy) = policy.filter(|_| denies) else {
                continue;
            };
            let mut rules = policy["spec"]["matchConstraints"]["resourceRules"].items();
            if rules.any(|rule| rule_matches(rule, at, review.operation))
                && let Some(why) = denial_message(policy, at, review)
            {
                let (policy, binding) = (
                    text(policy, "/metadata/name"),
                    text(binding, "/metadata/name"),
                );
                let why = format!(
                    "ValidatingAdmissionPolicy '{policy}' with binding '{binding}' denied request: {why}"
                );
                return Err(StatusError::denied_by_policy(at.kind, at.name, &why));
            }
        }
        Ok(())
    }
}

/// Returns the policy's denial message, or `None` if it admits the request.
fn denial_message(
    policy: &Value,
    at: &RequestTarget<'_>,
    review: &AdmissionRequest<'_>,
) -> Option<String> {
    let mut context = Context::default().with_all();
    let request = json!({
        "operation": review.operation, "name": at.name, "namespace": at.namespace, "subResource": at.subresource,
        "userInfo": { "username": review.user.name, "groups": review.user.groups }, "options": review.options,
        "resource": { "group": at.kind.group, "version": at.version.name, "resource": at.kind.plural },
        "kind": { "group": at.kind.group, "version": at.version.name, "kind": at.kind.kind },
    });
    for (name, value) in [
        ("object", review.object),
        ("oldObject", review.old),
        ("request", &request),
    ] {
        context.add_variable_from_value(name, to_value(value).ok()?);
    }
    let fails = policy["spec"]["failurePolicy"] != "Ignore";
    let unknown = || fails.then(|| "an expression can't be evaluated".to_owned());
    for condition in policy["spec"]["matchConditions"].items() {
        match evaluate_cel(&context, text(condition, "/expression")) {
            Some(Cel::Bool(true)) => {}
            Some(_) => return None,
            None => return unknown(),
        }
    }
    for validation in policy["spec"]["validations"].items() {
        let expression = text(validation, "/expression");
        match evaluate_cel(&context, expression) {
            Some(Cel::Bool(true)) => {}
            Some(_) => {
                let message = match evaluate_cel(&context, text(validation, "/messageExpression")) {
                    Some(Cel::String(message)) => message.to_string(),
                    _ => text(validation, "/message").to_owned(),
                };
                let message = Some(message).filter(|message| !message.is_empty());
                return Some(message.unwrap_or_else(|| format!("failed expression: {expression}")));
            }
            None => return unknown(),
        }
    }
    None
}
