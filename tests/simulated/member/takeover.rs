//! Objects that exist on the member before the hub places them.

use windlass_tests::metrics::Requests;
use windlass_tests::{Fleet, eventually, is_pull};

use super::{MEMBER, config, data, failure, is_available, namespace, placement};

pub(super) fn apply_without_a_read_creates_only_a_new_namespace(fleet: &Fleet) {
    fleet.apply(MEMBER, &namespace("there"));
    for (name, origin, refusals) in [("fresh", "Created", 0), ("there", "Adopted", 1)] {
        let before = Requests::parse(&fleet.metrics());
        fleet.apply("hub", &namespace(name));
        fleet.apply("hub", &placement(name, ""));
        let work = format!("appliedwork {name}-work");
        eventually("it is placed", || {
            is_available(fleet, name)
                && fleet.get(MEMBER, &work, "{.status.appliedResources[*].origin}") == origin
        });
        if !is_pull() {
            let sent = Requests::parse(&fleet.metrics()).since(&before);
            let count = |code| sent.count(&format!("{MEMBER} namespaces {code}"));
            assert_eq!((count(404), count(409)), (0, refusals), "{sent:?}");
        }
    }
    fleet.kubectl("hub", "delete crp fresh there --timeout=60s");
    assert_eq!(fleet.get(MEMBER, "ns there", "{.status.phase}"), "Active");
}

pub(super) fn when_to_take_over_controls_adoption(fleet: &Fleet) {
    fleet.apply(MEMBER, &namespace("taken"));
    fleet.apply(MEMBER, &config("taken", "c", "{a: theirs}"));
    fleet.apply("hub", &namespace("taken"));
    fleet.apply("hub", &config("taken", "c", "{a: ours}"));
    fleet.apply("hub", &placement("taken", "whenToTakeOver: Never"));
    eventually("it is refused", || {
        failure(fleet, "taken").contains("NotTakenOver")
    });
    assert_eq!(data(fleet, "taken", "c"), r#"{"a":"theirs"}"#);
    fleet.apply("hub", &placement("taken", "whenToTakeOver: IfNoDiff"));
    eventually("the difference is named", || {
        failure(fleet, "taken").contains("/data/a")
    });
    fleet.apply("hub", &placement("taken", "whenToTakeOver: Always"));
    eventually("it is taken over", || {
        data(fleet, "taken", "c") == r#"{"a":"ours"}"#
    });
    eventually("that is said", || is_available(fleet, "taken"));
    fleet.kubectl("hub", "delete crp taken --timeout=60s");
    let left = fleet.get(
        MEMBER,
        "cm c -n taken",
        "{.metadata.ownerReferences}{.metadata.labels}{.data}",
    );
    assert_eq!(left, r#"{"a":"ours"}"#, "what was adopted is released");
    let managers = fleet.kubectl(
        MEMBER,
        "get cm c -n taken --show-managed-fields -o jsonpath={.metadata.managedFields[*].manager}",
    );
    assert!(!managers.contains("work-api-agent"), "{managers}");
}

/// The app predates the fleet, and any tool may have created it.
pub(super) fn adopted_object_loses_fields_removed_from_its_manifest(fleet: &Fleet) {
    let tools = [
        ("client", "apply"),
        ("created", "create"),
        (
            "gitops",
            "apply --server-side --field-manager=argocd-controller",
        ),
    ];
    fleet.apply(MEMBER, &namespace("older"));
    fleet.apply("hub", &namespace("older"));
    for (name, tool) in tools {
        let before = config(
            "older",
            name,
            "{a: '1', legacy: '1', old: '1', theirs: '1'}",
        );
        fleet
            .try_kubectl(MEMBER, &format!("{tool} -f -"), Some(&before))
            .unwrap();
        fleet.apply(
            "hub",
            &config("older", name, "{a: '1', legacy: '1', old: '1'}"),
        );
    }
    let follows = |data_on_hub: &str, data_on_member: &str| {
        for (name, _) in tools {
            fleet.apply("hub", &config("older", name, data_on_hub));
        }
        for (name, _) in tools {
            eventually(&format!("{name} has {data_on_member}"), || {
                data(fleet, "older", name) == data_on_member
            });
        }
    };
    fleet.apply("hub", &placement("older", ""));
    eventually("it is taken over", || is_available(fleet, "older"));
    follows("{a: '1', old: '1'}", r#"{"a":"1","old":"1","theirs":"1"}"#);

    // Simulate a takeover by an earlier version of the hub, which shared the fields with the other tools.
    for (name, _) in tools {
        let same = config("older", name, "{a: '1', old: '1', theirs: '1'}");
        let apply = "apply --server-side --field-manager=other -f -";
        fleet.try_kubectl(MEMBER, apply, Some(&same)).unwrap();
    }
    let forget = r#"[{"op":"remove","path":"/status/appliedResources/NUMBER/managesFields"}]"#;
    let entries = fleet.get(
        MEMBER,
        "appliedwork older-work",
        "{.status.appliedResources[*].managesFields}",
    );
    assert_eq!(entries, "true true true true", "the Namespace, too");
    for number in 0..4 {
        let patch = forget.replace("NUMBER", &number.to_string());
        let path = "patch appliedwork older-work --subresource=status --type=json -p";
        fleet.kubectl(MEMBER, &format!("{path} {patch}"));
    }
    follows("{a: '1'}", r#"{"a":"1","theirs":"1"}"#);
    fleet.kubectl("hub", "delete crp older --timeout=60s");
}

pub(super) fn stale_fields_of_the_kubefleet_agent_are_removed(fleet: &Fleet) {
    fleet.apply(MEMBER, &namespace("peer"));
    let theirs = config("peer", "c", "{a: '1', gone: '1'}");
    fleet
        .try_kubectl(
            MEMBER,
            "create --field-manager=work-api-agent -f -",
            Some(&theirs),
        )
        .unwrap();
    fleet.apply("hub", &namespace("peer"));
    fleet.apply("hub", &config("peer", "c", "{a: '1'}"));
    fleet.apply("hub", &placement("peer", ""));
    eventually("a field that is not in the template goes", || {
        data(fleet, "peer", "c") == r#"{"a":"1"}"#
    });
}
