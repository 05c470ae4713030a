//! Somebody keeps undoing what the hub applies.

use std::time::Duration;

use serde_json::{Value, json};
use windlass_tests::place::{self, has_all};
use windlass_tests::time::monotonic;
use windlass_tests::{Fleet, eventually, within};

use super::{App, MEMBER, VALIDATING, config, edit, get, rest, target, webhooks};

/// Longer than the longest pause between two reverts, and the time for which the last one must stand.
const ROUNDS: Duration = Duration::from_secs(100);

/// A controller that wants other values in some fields of an object.
struct Tuner<'a> {
    fleet: &'a Fleet,
    object: Value,
    fields: Value,
    /// The object's resourceVersion after its last edit.
    seen: String,
    edits: u32,
}

impl<'a> Tuner<'a> {
    fn new(fleet: &'a Fleet, object: &Value, fields: Value) -> Self {
        Self {
            fleet,
            object: object.clone(),
            fields,
            seen: String::new(),
            edits: 0,
        }
    }

    fn version(&self) -> String {
        get(self.fleet, &self.object, "{.metadata.resourceVersion}")
    }

    fn run_until(&mut self, what: &str, mut holds: impl FnMut() -> bool) {
        within(2 * ROUNDS, what, || {
            if self.version() != self.seen {
                edit(self.fleet, &self.object, "tuner", &self.fields);
                (self.seen, self.edits) = (self.version(), self.edits + 1);
            }
            holds()
        });
    }

    fn run_for(&mut self, time: Duration, mut check: impl FnMut()) {
        let end = monotonic() + time;
        self.run_until("the time has passed", || {
            check();
            monotonic() >= end
        });
    }

    fn start_fight(&mut self, app: &App) -> String {
        let fleet = self.fleet;
        self.run_until("the fight is reported", || {
            app.failure(fleet).contains("keeps changing") && app.ready(fleet) == "False"
        });
        app.failure(fleet)
    }
}

fn windlass(fleet: &Fleet, app: &App, command: &str) -> Result<String, String> {
    place::App::new(fleet, app.name).run(&format!("windlass {command}"))
}

/// Adds the rule of a message to the placement.
fn take_advice(fleet: &Fleet, app: &mut App, message: &str) {
    let rule = message.split_once(", add ").unwrap().1;
    let rule = rule.strip_suffix(" to ignoreDifferences").unwrap();
    app.strategy["ignoreDifferences"] = json!([windlass_files::yaml::read(rule).unwrap()]);
    app.write(fleet);
}

pub(super) fn fight_has_one_steady_condition_until_its_advice_is_taken(fleet: &Fleet) {
    let object = webhooks(VALIDATING, "tuned", &json!({"timeoutSeconds": 10}));
    let mut app = App::new("tuned", [object.clone()]);
    app.strategy = json!({"applyStrategy": {"comparisonOption": "FullComparison"}});
    app.place(fleet);
    let mut tuner = Tuner::new(fleet, &object, json!({"/webhooks/0/timeoutSeconds": 5}));
    let message = tuner.start_fight(&app);
    has_all(
        &message,
        &["field manager tuner keeps changing /webhooks/0/timeoutSeconds on"],
    );

    let stored = || {
        fleet.get(
            "hub",
            "crp,clusterresourcebindings",
            "{.items[*].metadata.resourceVersion}",
        )
    };
    tuner.run_for(Duration::from_secs(3), || ());
    let (versions, edits) = (stored(), tuner.edits);
    tuner.run_for(ROUNDS, || {
        assert_eq!(stored(), versions, "{}", app.status(fleet, "{.status}"));
    });
    assert!(
        (3..10).contains(&(tuner.edits - edits)),
        "{} rounds",
        tuner.edits - edits
    );

    // The tuner is slow now, so the new version stands.
    let published = monotonic();
    app.publish(fleet);
    assert!(monotonic() - published < Duration::from_secs(10));
    assert_eq!(get(fleet, &object, "{.webhooks[0].timeoutSeconds}"), "10");
    assert!(windlass(fleet, &app, "wait $NS --timeout 3s").is_err());
    assert_eq!(app.failure(fleet), message);

    take_advice(fleet, &mut app, &message);
    let advised = monotonic();
    tuner.run_until("it is ready", || app.ready(fleet) == "True");
    assert!(monotonic() - advised < Duration::from_secs(10));
    app.assert_untouched(fleet, &app.resource_versions(fleet));
    assert_eq!(get(fleet, &object, "{.webhooks[0].timeoutSeconds}"), "5");
    app.remove(fleet);
}

pub(super) fn fight_ends_after_its_writer_and_spoils_no_version(fleet: &Fleet) {
    let object = config("ended", "app");
    let mut app = App::new("ended", [object.clone()]);
    app.place(fleet);
    app.place(fleet);
    rest(fleet);
    let mut tuner = Tuner::new(fleet, &object, json!({"/data/key": "theirs"}));
    tuner.start_fight(&app);
    app.publish(fleet);
    windlass(fleet, &app, "rollback $NS").unwrap();
    let version = || get(fleet, &object, "{.metadata.labels.v}");
    eventually("the cluster has gone back", || version() != "3");
    assert_eq!(version(), "2");
    // The placement's conditions are about its latest version.
    let binding = "clusterresourcebindings -l kubernetes-fleet.io/parent-CRP=ended";
    let available = r#"{.items[*].status.conditions[?(@.type=="Available")].status}"#;
    within(ROUNDS, "the fight has ended", || {
        fleet.get("hub", binding, available) == "True"
    });
    assert_eq!(get(fleet, &object, "{.data.key}"), "ours");
    app.remove(fleet);
}

pub(super) fn version_without_the_field_ends_a_fight_after_a_restart(fleet: &mut Fleet) {
    let object = config("dropped", "app");
    let mut app = App::new("dropped", [object.clone()]);
    app.place(fleet);
    Tuner::new(fleet, &object, json!({"/data/key": "theirs"})).start_fight(&app);
    eventually("the last revert stands", || {
        get(fleet, &object, "{.data.key}") == "ours"
    });
    fleet.kill_hub();
    app.objects[0]["data"] = json!({"other": "ours"});
    app.write(fleet);
    fleet.start_hub();
    eventually("the version arrives", || {
        get(fleet, &object, "{.data.other}") == "ours"
    });
    let arrived = monotonic();
    eventually("it is ready", || app.ready(fleet) == "True");
    assert!(monotonic() - arrived < Duration::from_secs(10));
    app.remove(fleet);
}

pub(super) fn fight_ends_although_other_objects_cause_syncs(fleet: &Fleet) {
    let (object, other) = (
        webhooks(VALIDATING, "busy", &json!({"timeoutSeconds": 10})),
        config("busy", "app"),
    );
    let mut app = App::new("busy", [object.clone(), other.clone()]);
    app.place(fleet);
    Tuner::new(fleet, &object, json!({"/webhooks/0/timeoutSeconds": 5})).start_fight(&app);
    let mut edits = 0;
    within(ROUNDS, "the fight has ended", || {
        edits += 1;
        edit(
            fleet,
            &other,
            "operator",
            &json!({"/data/theirs": edits.to_string()}),
        );
        app.ready(fleet) == "True"
    });
    app.remove(fleet);
}

pub(super) fn advice_ends_every_kind_of_fight(fleet: &Fleet) {
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "app", "namespace": "secret"},
        "stringData": {"key": "ours"}});
    let role = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": "role"},
        "rules": [{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}]});
    let mut labelled = config("label", "app");
    labelled["metadata"]["labels"] = json!({"example.com/team": "ours"});
    let mut wide = config("wide", "app");
    wide["data"] = json!({"a": "1", "b": "1", "c": "1", "d": "1"});
    // Columns: the app, its object, the tuner's fields, and how the message begins.
    let rows = [
        (
            "secret",
            secret,
            json!({"/data/key": "eA=="}),
            "field manager tuner keeps changing /stringData/key on",
        ),
        (
            "role",
            role,
            json!({"/rules/0/verbs": ["get", "list"]}),
            "field manager tuner keeps changing /rules/0/verbs on",
        ),
        (
            "label",
            labelled,
            json!({"/metadata/labels/example.com~1team": "theirs"}),
            "field manager tuner keeps changing /metadata/labels/example.com~1team on",
        ),
        (
            "removed",
            config("removed", "app"),
            json!({"/data": {}}),
            "somebody keeps changing /data",
        ),
        (
            "wide",
            wide,
            json!({"/data": {"a": "2", "b": "2", "c": "2", "d": "2"}}),
            "field manager tuner keeps changing /data/a,",
        ),
        (
            "lenient",
            webhooks(VALIDATING, "lenient", &json!({})),
            json!({"/webhooks/0/failurePolicy": "Ignore"}),
            "field manager tuner keeps changing /webhooks/0/failurePolicy on",
        ),
    ];
    for (name, object, fields, start) in rows {
        let mut app = App::new(name, [object.clone()]);
        app.place(fleet);
        let mut tuner = Tuner::new(fleet, &object, fields);
        let message = tuner.start_fight(&app);
        assert!(message.starts_with(start), "{message}");
        take_advice(fleet, &mut app, &message);
        tuner.run_until(&message, || app.ready(fleet) == "True");
        app.assert_untouched(fleet, &app.resource_versions(fleet));
        app.remove(fleet);
    }
}

pub(super) fn repeated_deletion_has_one_steady_condition(fleet: &Fleet) {
    let object = config("swept", "app");
    let mut app = App::new("swept", [object.clone()]);
    app.place(fleet);
    let sweep = || {
        let command = format!("delete {} --ignore-not-found --wait=false", target(&object));
        fleet.kubectl(MEMBER, &command);
    };
    eventually("the fight is reported", || {
        sweep();
        app.failure(fleet).starts_with("somebody keeps deleting it")
    });
    let (message, end) = (app.failure(fleet), monotonic() + Duration::from_secs(20));
    eventually("some rounds have passed", || {
        sweep();
        assert_eq!([app.failure(fleet), app.ready(fleet)], [&message, "False"]);
        monotonic() >= end
    });
    within(ROUNDS, "the fight has ended", || app.ready(fleet) == "True");
    app.remove(fleet);
}
