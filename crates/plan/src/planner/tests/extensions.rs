//! The further fields of bindings in the planner's input.

use std::sync::Arc;

use jiff::Timestamp;
use serde_json::json;
use windlass_api::extension::Extended;
use windlass_api::extension::binding::{ObservedReplicas, ObservedWorkload};
use windlass_api::scoped::{Binding, Placement};

use crate::binding_status::extensions::BindingExtensions;
use crate::legacy::replicas::format_reason;
use crate::planner::context::{PlanContext, PlannerInput};
use crate::planner::gates::Gates;
use crate::planner::observed_state::ObservedState;
use crate::snapshots::LatestSnapshot;

#[test]
fn steps_see_a_workload_that_the_reason_has_no_room_for() {
    let now = Timestamp::UNIX_EPOCH;
    let workload = |number| ObservedWorkload {
        key: format!("w{number}"),
        ..ObservedWorkload::default()
    };
    let field = ObservedReplicas {
        divided: (0..100).map(workload).collect(),
        undivided_serving: None,
    };
    let mut stored = json!(Binding::new("b", Default::default()));
    stored["status"] = json!({"observedReplicas": field, "conditions": [{"type": "ReplicasAvailable",
        "status": "True", "reason": format_reason(&field), "message": "", "lastTransitionTime": now}]});
    let stored: Extended<Binding> = serde_json::from_value(stored).unwrap();
    let (read, extensions) = BindingExtensions::split([stored.map(Arc::new)]);
    let gates = Gates {
        extensions,
        ..Gates::default()
    };
    let [mut planned, mut simulated] = [(); 2].map(|()| Binding::clone(&read[0]));
    planned.metadata.generation = Some(2);
    simulated.status.as_mut().unwrap().observed_digest = Some("d".to_owned());
    for (about, bindings, is_seen) in [
        ("as it was read", read, true),
        ("after a planned write", vec![Arc::new(planned)], true),
        ("with another status", vec![Arc::new(simulated)], false),
    ] {
        let placement = Arc::new(Placement::new("web", Default::default()));
        let observed = ObservedState {
            bindings,
            ..ObservedState::of(placement, now)
        };
        let (input, latest) = (
            PlannerInput::new(&observed, &gates),
            LatestSnapshot::default(),
        );
        let context = PlanContext::new(&input, &latest, "");
        assert!(
            context.stored[0].reported_replicas("w0").is_some(),
            "{about}"
        );
        assert_eq!(
            context.stored[0].reported_replicas("w99").is_some(),
            is_seen,
            "{about}"
        );
    }
}
