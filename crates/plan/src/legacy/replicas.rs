//! The reason of a binding's condition ReplicasAvailable, such as `Reported,Others:1,W5feceb66:6:4:Unschedulable`:
//!
//! | part | meaning |
//! |---|---|
//! | `Others:N` | an undivided workload is not available. N is 1 if any of them has an available Pod, and otherwise 0 |
//! | `WHASH:REPLICAS:AVAILABLE` | a divided workload, by the hash of its key. AVAILABLE is `_` if it is unknown |
//! | `:Unschedulable`, `:Earlier`, `:Autoscaler`, `:Override` | follow a workload if they apply |
//! | `:SteadyN` | follows a workload whose containers keep restarting. At least N replicas have stayed available |

use windlass_api::extension::binding::{ObservedReplicas, ObservedWorkload, ReplicaConflict};
use windlass_api::text;
use windlass_status::digest::Digest;

/// The longest reason that the API allows.
const LONGEST: usize = 1024;
const UNSCHEDULABLE: &str = "Unschedulable";
const STEADY: &str = "Steady";
const CONFLICTS: [(ReplicaConflict, &str); 3] = [
    (ReplicaConflict::Earlier, "Earlier"),
    (ReplicaConflict::Autoscaler, "Autoscaler"),
    (ReplicaConflict::Override, "Override"),
];

/// What a reason has in place of a workload's key.
pub(crate) fn workload_key_hash(workload: &str) -> String {
    format!(
        "W{}",
        text::start(&Digest::of_bytes(workload.as_bytes()).to_string(), 8)
    )
}

/// The reason, with the workloads that fit.
pub(crate) fn format_reason(observed: &ObservedReplicas) -> String {
    let others = observed
        .undivided_serving
        .map(|it| format!(",Others:{}", u8::from(it)));
    let mut reason = format!("Reported{}", others.unwrap_or_default());
    for part in observed.divided.iter().map(format_workload) {
        if reason.len() + part.len() <= LONGEST {
            reason += &part;
        }
    }
    reason
}

fn format_workload(workload: &ObservedWorkload) -> String {
    let mut words = vec![
        workload_key_hash(&workload.key),
        workload.replicas.to_string(),
        workload
            .available
            .map_or("_".to_owned(), |it| it.to_string()),
    ];
    words.extend(workload.unschedulable.then(|| UNSCHEDULABLE.to_owned()));
    let conflict = CONFLICTS.iter().find(|it| Some(it.0) == workload.conflict);
    words.extend(conflict.map(|it| it.1.to_owned()));
    words.extend(workload.steady.map(|it| format!("{STEADY}{it}")));
    format!(",{}", words.join(":"))
}

/// Parses a reason. The key of each workload is its [`workload_key_hash`].
pub(crate) fn parse(reason: &str) -> ObservedReplicas {
    let mut observed = ObservedReplicas::default();
    for part in reason.split(',') {
        match part.strip_prefix("Others:") {
            Some(count) => observed.undivided_serving = Some(count != "0"),
            None => observed.divided.extend(parse_workload(part)),
        }
    }
    observed
}

fn parse_workload(part: &str) -> Option<ObservedWorkload> {
    let mut words = part.split(':');
    let mut workload = ObservedWorkload {
        key: words.next()?.to_owned(),
        replicas: words.next()?.parse().ok()?,
        available: words.next()?.parse().ok(),
        ..ObservedWorkload::default()
    };
    for word in words {
        workload.unschedulable |= word == UNSCHEDULABLE;
        let steady = word.strip_prefix(STEADY).and_then(|it| it.parse().ok());
        workload.steady = steady.or(workload.steady);
        let conflict = CONFLICTS.iter().find(|it| it.1 == word);
        workload.conflict = conflict.map(|it| it.0).or(workload.conflict);
    }
    Some(workload)
}
