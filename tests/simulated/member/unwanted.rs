//! Objects that are no longer selected.

use windlass_tests::{Fleet, eventually};

use super::{MEMBER, config, data, is_available, namespace, placement};

/// The other owner may still need the object.
pub(super) fn object_with_another_owner_is_kept_and_reported(fleet: &Fleet) {
    fleet.apply("hub", &namespace("others"));
    fleet.apply("hub", &config("others", "d", "{a: '1'}"));
    fleet.apply("hub", &placement("others", ""));
    eventually("it is placed", || is_available(fleet, "others"));
    fleet.apply(MEMBER, &config("others", "owner", "{}"));
    let uid = fleet.get(MEMBER, "cm owner -n others", "{.metadata.uid}");
    let owner = format!(
        "[{{\"op\":\"add\",\"path\":\"/metadata/ownerReferences/-\",\"value\":\
         {{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"name\":\"owner\",\"uid\":\"{uid}\"}}}}]"
    );
    fleet.kubectl(
        MEMBER,
        &format!("patch cm d -n others --type=json -p {owner}"),
    );
    fleet.kubectl("hub", "delete cm d -n others");
    let left = "{.status.placementStatuses[0].leftoverPlacements[*].message}";
    let why = "ConfigMap others/d can't be deleted: it is also owned by ConfigMap owner";
    eventually("the status lists it", || {
        fleet.get("hub", "crp others", left) == why
    });
    let shown = fleet
        .windlass(&["status", "others", "--kubeconfig", &hub(fleet)])
        .unwrap();
    assert!(shown.contains(why), "{shown}");
    eventually("an event reports it", || {
        let events = fleet.get(
            "hub",
            "events.events.k8s.io -n default",
            "{.items[*].reason}",
        );
        events.contains("ResourceNotDeleted")
    });
    assert_eq!(data(fleet, "others", "d"), r#"{"a":"1"}"#);

    fleet.kubectl(
        MEMBER,
        "patch cm d -n others --type=json -p [{\"op\":\"remove\",\"path\":\"/metadata/ownerReferences/1\"}]",
    );
    eventually("it is deleted once it is ours alone", || {
        data(fleet, "others", "d").is_empty()
    });
    eventually("the status lists nothing", || {
        fleet.get("hub", "crp others", left).is_empty()
    });
    fleet.kubectl(MEMBER, "delete cm owner -n others");
    fleet.kubectl("hub", "delete crp others --timeout=60s");
}

fn hub(fleet: &Fleet) -> String {
    fleet.kubeconfig("hub").display().to_string()
}

/// After a rejoin, the hub still deletes the objects that it created, and only releases those that it adopted.
pub(super) fn created_and_adopted_objects_stay_distinct_after_a_rejoin(fleet: &Fleet) {
    fleet.apply(MEMBER, &namespace("again"));
    fleet.apply(MEMBER, &config("again", "theirs", "{a: '0'}"));
    fleet.apply("hub", &namespace("again"));
    for name in ["ours", "theirs"] {
        fleet.apply("hub", &config("again", name, "{a: '1'}"));
    }
    fleet.apply("hub", &placement("again", "whenToTakeOver: Always"));
    eventually("it is placed", || is_available(fleet, "again"));
    fleet
        .windlass(&["leave", MEMBER, "--hub-kubeconfig", &hub(fleet)])
        .unwrap();
    assert_eq!(data(fleet, "again", "ours"), r#"{"a":"1"}"#);
    fleet.join(MEMBER);
    eventually("it is placed once more", || is_available(fleet, "again"));
    fleet.kubectl("hub", "delete crp again --timeout=60s");
    assert_eq!(data(fleet, "again", "ours"), "");
    assert_eq!(data(fleet, "again", "theirs"), r#"{"a":"1"}"#);
}
