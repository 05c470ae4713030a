//! The status of a class: whether it is valid, and its last valid spec, which a later hub process needs.

use kube::core::{ApiResource, DynamicObject};
use serde_json::json;
use windlass_api::class::{GateReason, PlacementClass};
use windlass_api::conditions::Status;
use windlass_api::registry::condition_types;
use windlass_api::text;
use windlass_cluster::{ApiError, Writer, clock};
use windlass_status::conditions::{NewCondition, find, set};
use windlass_status::transitions::Transition;

use crate::world::World;

/// Maximum length of the message, in bytes.
const LONGEST: usize = 1024;

/// Writes the status of a class if it is outdated, and reports a new mistake in an event.
pub(super) async fn write(world: &World, writer: &Writer, name: &str) -> Result<(), ApiError> {
    let Some((stored, validated)) = world.classes.get_with_validation(name) else {
        return Ok(());
    };
    let mut next = PlacementClass::clone(&stored);
    let next_status = next.status.get_or_insert_default();
    let (status, reason, message) = match &validated {
        Ok(_) => (Status::True, GateReason::ClassValid, String::new()),
        Err(problem) => (
            Status::False,
            problem.reason,
            text::shortened(&problem.message, LONGEST),
        ),
    };
    let is_known = find(&next_status.conditions, condition_types::VALID)
        .is_some_and(|it| it.message == message);
    let new = NewCondition {
        type_: condition_types::VALID,
        status,
        reason: reason.as_str(),
        message: message.clone(),
        observed_generation: stored.metadata.generation,
    };
    set(&mut next_status.conditions, new, clock::now());
    if validated.is_ok() {
        next_status.last_valid_spec = Some(json!(stored.spec));
    }
    if next.status == stored.status {
        return Ok(());
    }
    let kind = ApiResource::erase::<PlacementClass>(&());
    let mut object =
        DynamicObject::new(name, &kind).data(json!({ "spec": next.spec, "status": next.status }));
    object.metadata = next.metadata.clone();
    next.metadata = writer.replace_status_dyn(&kind, &object).await?.metadata;
    world.classes.observe(next);
    if status == Status::False && !is_known {
        let event = Transition::warning(reason.as_str(), "Validate", message);
        world.observer.record_event(&*stored, event);
    }
    Ok(())
}
