//! Reads the conditions of objects on the hub.

use crate::{Fleet, eventually};

impl Fleet {
    /// A field of a condition, or an empty text. `object` is for kubectl, such as `crp web`.
    #[must_use]
    pub fn condition(&self, object: &str, type_: &str, field: &str) -> String {
        self.get("hub", object, &path(type_, field))
    }

    /// Waits until a condition has a reason, and returns its message.
    pub fn wait_for_reason(&self, object: &str, type_: &str, reason: &str) -> String {
        let (both, mut message) = (
            ["reason", "message"].map(|it| path(type_, it)).join("|"),
            String::new(),
        );
        eventually(
            &format!("{type_} of {object} has the reason {reason:?}"),
            || {
                let text = self.get("hub", object, &both);
                let (found, rest) = text.split_once('|').unwrap_or_default();
                rest.clone_into(&mut message);
                found == reason
            },
        );
        message
    }

    /// Waits until the hub holds a policy that selects no cluster, and confirms it.
    pub fn confirm_empty_policy(&self, placement: &str) {
        let mut message = String::new();
        eventually(&format!("the policy of {placement} is held"), || {
            message = condition(self, placement, "Scheduled", "message");
            message.contains("This edit of the policy is held")
        });
        let annotation = message.rsplit(' ').next().unwrap_or_default();
        self.kubectl(
            "hub",
            &format!("annotate crp {placement} {annotation} --overwrite"),
        );
    }
}

fn path(type_: &str, field: &str) -> String {
    format!("{{.status.conditions[?(@.type==\"{type_}\")].{field}}}")
}

/// A field of a placement's condition. `type_` omits the prefix `ClusterResourcePlacement`.
#[must_use]
pub fn condition(fleet: &Fleet, placement: &str, type_: &str, field: &str) -> String {
    let type_ = format!("ClusterResourcePlacement{type_}");
    fleet.condition(&format!("crp {placement}"), &type_, field)
}

/// Whether a ClusterResourcePlacement is available.
#[must_use]
pub fn is_available(fleet: &Fleet, placement: &str) -> bool {
    condition(fleet, placement, "Available", "status") == "True"
}

/// Like [`is_available`], with the version of this index.
#[must_use]
pub fn is_available_at(fleet: &Fleet, placement: &str, index: &str) -> bool {
    let both =
        path("ClusterResourcePlacementAvailable", "status") + "{.status.observedResourceIndex}";
    fleet.get("hub", &format!("crp {placement}"), &both) == format!("True{index}")
}
