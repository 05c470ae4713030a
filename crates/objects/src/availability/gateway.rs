//! The health of the Gateway API's kinds. Their controllers report acceptance in conditions of their own.
//!
//! | kind | available when these conditions are True for its generation |
//! |---|---|
//! | GatewayClass | Accepted |
//! | Gateway, ListenerSet | Accepted and Programmed; and no listener reports a problem |
//! | a route | Accepted for each Gateway in `parentRefs`; and no parent reports a problem |
//! | a policy | no ancestor reports a problem |

use kube_core::DynamicObject;
use serde_json::Value;

use super::{Availability, UNOBSERVED, truncate_message};
use crate::manifest::ManifestId;
use crate::pods::items;

const GROUP: &str = "gateway.networking.k8s.io";
/// The conditions that are True while a part works.
const WORKING: [&str; 3] = ["Accepted", "Programmed", "ResolvedRefs"];

/// None for an object of another group, or without anything to go by.
pub(super) fn gateway_api_availability(
    id: &ManifestId,
    live: &DynamicObject,
) -> Option<Availability> {
    if id.group != GROUP {
        return None;
    }
    let (status, generation) = (&live.data["status"], live.metadata.generation);
    let check = |part: &Value, required: &[&str]| conditions_problem(part, required, generation);
    let found = match id.kind.as_str() {
        "ReferenceGrant" => None,
        // The published CRDs give these kinds conditions from the start.
        "GatewayClass" => status
            .get("conditions")
            .map(|_| check(status, &WORKING[..1]))?,
        "Gateway" | "ListenerSet" => {
            status.get("conditions")?;
            check(status, &WORKING[..2]).or_else(|| {
                items(&status["listeners"]).find_map(|listener| {
                    let name = listener["name"].as_str().unwrap_or_default();
                    Some(format!("listener {name}: {}", check(listener, &[])?))
                })
            })
        }
        kind if kind.ends_with("Route") => route_problem(id, live)?,
        _ => items(status.get("ancestors")?).find_map(|it| check(it, &[])),
    };
    Some(found.map_or(Availability::Available, |why| {
        Availability::NotYet(truncate_message(&why))
    }))
}

/// The first problem of a route; none at all if it can't be tracked. Not every mesh reports on a Service's routes.
fn route_problem(id: &ManifestId, live: &DynamicObject) -> Option<Option<String>> {
    let mut is_tracked = false;
    for parent in items(&live.data["spec"]["parentRefs"]) {
        let wanted = RouteParentRef::of(parent, id);
        let reports = items(&live.data["status"]["parents"]);
        let mut reports = reports
            .filter(|it| RouteParentRef::of(&it["parentRef"], id) == wanted)
            .peekable();
        let name = format!("{} {}/{}", wanted.kind, wanted.namespace, wanted.name);
        if reports.peek().is_none() {
            if wanted.kind == "Service" {
                continue;
            }
            return Some(Some(format!(
                "no controller has accepted it for {name}; check that this exists and has a controller"
            )));
        }
        is_tracked = true;
        let generation = live.metadata.generation;
        if let Some(why) = reports.find_map(|it| conditions_problem(it, &WORKING[..1], generation))
        {
            return Some(Some(format!("{name}: {why}")));
        }
    }
    is_tracked.then_some(None)
}

/// A reference to a route's parent, with its defaults.
#[derive(PartialEq, Eq)]
struct RouteParentRef<'a> {
    kind: &'a str,
    namespace: &'a str,
    name: &'a str,
    section: Option<&'a str>,
}

impl<'a> RouteParentRef<'a> {
    fn of(reference: &'a Value, route: &'a ManifestId) -> Self {
        let own = route.namespace.as_deref().unwrap_or_default();
        Self {
            kind: reference["kind"].as_str().unwrap_or("Gateway"),
            namespace: reference["namespace"].as_str().unwrap_or(own),
            name: reference["name"].as_str().unwrap_or_default(),
            section: reference["sectionName"].as_str(),
        }
    }
}

/// Why the conditions of a part of a status don't show that it works.
fn conditions_problem(part: &Value, required: &[&str], generation: Option<i64>) -> Option<String> {
    WORKING.iter().find_map(|type_| {
        let Some(found) = items(&part["conditions"]).find(|it| it["type"] == *type_) else {
            let missing = || format!("its controller has not reported {type_} yet");
            return required.contains(type_).then(missing);
        };
        let observed = found["observedGeneration"].as_i64();
        if observed.is_some() && observed < generation {
            return Some(UNOBSERVED.to_owned());
        }
        let text = |field: &str| found[field].as_str().unwrap_or_default();
        let (status, reason, message) = (text("status"), text("reason"), text("message"));
        let why = format!("{type_} is {status} ({reason}): {message}");
        (status != "True").then(|| why.trim_end_matches([':', ' ']).to_owned())
    })
}
