//! The names of the collected properties, and how values are written into a status. Pure.

use std::collections::BTreeMap;

use jiff::Timestamp;
use windlass_api::Time;
use windlass_api::conditions::Status;
use windlass_api::member::PropertyValue;
use windlass_api::registry::reasons;

/// Property: number of nodes.
pub const NODE_COUNT: &str = "kubernetes-fleet.io/node-count";
/// Property: version of the API server.
pub const VERSION: &str = "k8s.io/k8s-version";
/// Property: URL of the API server.
pub const ENTRYPOINT: &str = "k8s.io/cluster-entrypoint";
/// Property: certificates of its CA, in PEM.
pub const CA_DATA: &str = "k8s.io/cluster-certificate-authority-data";

/// The field `properties` of a status.
pub type Properties = Option<BTreeMap<String, PropertyValue>>;

/// Sets a property. Its time changes only together with its value.
pub fn set_value(properties: &mut Properties, name: &str, value: &str, now: Timestamp) {
    let properties = properties.get_or_insert_default();
    if properties.get(name).is_none_or(|old| old.value != value) {
        let new = PropertyValue {
            value: value.to_owned(),
            observation_time: Time(now),
        };
        properties.insert(name.to_owned(), new);
    }
}

/// The status, reason and message of the condition `condition_types::CLUSTER_PROPERTY_COLLECTION_SUCCEEDED`.
#[must_use]
pub const fn collected(refusal: Option<&str>) -> (Status, &'static str, &str) {
    match refusal {
        None => (
            Status::True,
            reasons::PROPERTIES_COLLECTED,
            "The cluster's properties are up to date",
        ),
        Some(why) => (Status::False, reasons::PROPERTIES_NOT_COLLECTED, why),
    }
}

/// Whether only Windlass may set a property.
pub(super) fn is_reserved(name: &str) -> bool {
    let prefixes = ["resources.kubernetes-fleet.io/", "windlass.dev/"];
    [NODE_COUNT, VERSION, ENTRYPOINT, CA_DATA].contains(&name)
        || prefixes.iter().any(|prefix| name.starts_with(prefix))
}
