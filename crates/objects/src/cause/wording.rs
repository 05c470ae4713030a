//! Extracts the stable parts of Kubernetes messages, for facts that have no field of their own. An unrecognized message
//! only gives a less exact description; it never changes what the hub does.

use windlass_api::text::fit_middle;

use crate::availability::WHY_LIMIT;

/// Turns a message into one line of limited length, without a final full stop.
pub(super) fn to_single_line(message: &str) -> String {
    let words: Vec<&str> = message.split_whitespace().collect();
    let mut line = words.join(" ").trim_end_matches('.').to_owned();
    fit_middle(&mut line, WHY_LIMIT);
    line
}

fn text_before<'a>(text: &'a str, mark: &str) -> &'a str {
    text.split_once(mark).map_or(text, |(start, _)| start)
}

fn text_after<'a>(text: &'a str, mark: &str) -> &'a str {
    text.split_once(mark).map_or(text, |(_, end)| end)
}

/// Extracts why admission rejected a Pod. Drops the Pod's name and the current quota usage.
pub(super) fn admission_rejection_reason(message: &str) -> String {
    let message = text_after(text_after(message, "Error creating: "), " failed error: ");
    let named = ["\" is forbidden: ", "\" is invalid: "]
        .iter()
        .find_map(|mark| message.split_once(mark));
    let why = named.map_or(message, |(_, why)| why);
    let quota = why.split_once(", used: ").and_then(|(start, rest)| {
        let (_, limit) = rest.split_once(", limited: ")?;
        Some(format!("{start}, limited: {limit}"))
    });
    to_single_line(quota.as_deref().unwrap_or(why))
}

/// Whether a refusal comes from the authorizer, and not from admission.
pub(super) fn is_about_missing_right(message: &str) -> bool {
    message.contains(" is forbidden: User ")
}

/// Returns the scheduler's message without the details about preemption and deallocation.
pub(super) fn trim_scheduler_message(message: &str) -> String {
    let message = text_before(message, " preemption: ");
    to_single_line(text_before(message, " no new claims to deallocate"))
}

/// Whether the scheduler's message says that the Pod waits for a PersistentVolumeClaim.
pub(super) fn is_about_volume_claim(message: &str) -> bool {
    let message = message.to_ascii_lowercase();
    message.contains("persistentvolumeclaim") || message.contains("persistent volumes to bind")
}

/// The part of a kubelet's message that names a missing Secret, ConfigMap or key.
pub(super) fn missing_config(message: &str) -> Option<String> {
    let why = text_after(message, "\" : ");
    let is_object = ["secret \"", "configmap \""]
        .iter()
        .any(|kind| why.trim_start_matches('[').starts_with(kind));
    let is_missing = is_object && why.contains("\" not found")
        || why.starts_with("couldn't find key ")
        || why.contains("references non-existent ");
    is_missing.then(|| to_single_line(why))
}

/// Why the kubelet rejects a container's configuration, without the Pod's name.
pub(super) fn config_error(message: &str) -> String {
    to_single_line(text_before(message, " (pod: "))
}

/// Whether an event is about the probe of this kind, such as `liveness`.
pub(super) fn is_about_probe(message: &str, kind: &str) -> bool {
    let message = text_after(message, "(combined from similar events): ");
    text_before(message, " probe ").eq_ignore_ascii_case(kind)
}

/// Maps the result of a network probe to a fixed text, because the message may contain the Pod's IP and a response.
pub(super) fn probe_result(message: &str) -> Option<String> {
    if let Some((_, rest)) = message.split_once("statuscode: ") {
        let code: u16 = rest.get(..3)?.parse().ok()?;
        return Some(format!("HTTP status {code}"));
    }
    let results = [
        ("connection refused", "connection refused"),
        ("deadline exceeded", "timeout"),
        ("timeout", "timeout"),
    ];
    let found = results.iter().find(|(mark, _)| message.contains(mark));
    found.map(|(_, result)| (*result).to_owned())
}
