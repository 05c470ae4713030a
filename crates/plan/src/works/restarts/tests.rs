use serde_json::{Value, json};
use windlass_api::ObjectKey;
use windlass_migrate::placed_object::RESTART_MARK;

use super::*;
use crate::works::plan::Group;

/// A workload with an optional ConfigMap. The value `-` leaves that out.
fn version(value: &str) -> Vec<Arc<Manifest>> {
    let source = json!({"configMapRef": {"name": "c", "optional": true}});
    let template = json!({"metadata": {}, "spec": {"containers": [{"envFrom": [source]}]}});
    let workload = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "w"},
        "spec": {"template": template}});
    let config = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}, "data": {"a": value}});
    let objects = [workload]
        .into_iter()
        .chain((value != "-").then_some(config));
    objects
        .map(|it| Arc::new(Manifest::of_snapshot(it)))
        .collect()
}

fn checksum_of(value: &str) -> Option<String> {
    let manifests = version(value);
    ConfigIndex::of(manifests.iter()).checksum(&manifests[0])
}

/// The agent's report on a Work.
#[derive(Clone, Copy, Debug)]
enum Agent {
    Silent,
    Applied,
    Refuses(&'static str),
}

/// A Work with a value, and with the checksum of another one.
fn work(value: &str, checksum: Option<&str>, agent: Agent) -> Value {
    let mut objects = Vec::from_iter(version(value).iter().map(|it| it.object.clone()));
    config::set_checksum(&mut objects[0], checksum.and_then(checksum_of).as_deref());
    let applied = |status: &str| {
        json!([{"type": "Applied", "status": status, "reason": "R", "message": "", "observedGeneration": 1,
            "lastTransitionTime": "2026-01-01T00:00:00Z"}])
    };
    let status = match agent {
        Agent::Silent => Value::Null,
        Agent::Applied => json!({"conditions": applied("True")}),
        Agent::Refuses(kind) => {
            let (group, name) = if kind == "ConfigMap" {
                ("", "c")
            } else {
                ("apps", "w")
            };
            let id =
                json!({"ordinal": 0, "group": group, "version": "v1", "kind": kind, "name": name});
            json!({"conditions": applied("False"), "manifestConditions": [{"identifier": id, "conditions": applied("False")}]})
        }
    };
    json!({"metadata": {"name": "w", "generation": 1}, "spec": {"workload": {"manifests": objects}}, "status": status})
}

/// The workload to send, and whether a restart follows.
fn stage(manifests: Vec<Arc<Manifest>>, work: Option<Value>, takeover: &str) -> (Value, bool) {
    let mut desired = DesiredWorks {
        namespace: String::new(),
        placement: ObjectKey::cluster("p"),
        placement_uid: String::new(),
        created: None,
        accepted: None,
        binding: String::new(),
        snapshot: String::new(),
        index: 0,
        overrides_hash: String::new(),
        cluster_overrides_hash: String::new(),
        strategy: serde_json::from_value(json!({"whenToTakeOver": takeover})).unwrap(),
        report_back: None,
        is_hashed: false,
        groups: vec![Group {
            part: 0,
            envelope: None,
            manifests,
        }],
    };
    let works = Vec::from_iter(work.map(|it| serde_json::from_value(it).unwrap()));
    let pending = stage_checksums(&mut desired, &SentWorks::of(works, false));
    let workload = desired.groups[0].manifests[0].object.clone();
    (workload, pending.follow(&desired))
}

#[test]
fn a_checksum_follows_when_the_agent_has_applied_its_values() {
    use Agent::{Applied, Refuses, Silent};
    // Columns: the wanted value, the Work, whenToTakeOver, the value of the sent checksum, and whether another follows.
    #[rustfmt::skip]
    let rows = [
        ("2", None, "Always", Some("2"), false),
        ("2", Some(("1", Some("1"), Applied)), "Always", Some("1"), true),
        ("2", Some(("2", Some("1"), Silent)), "Always", Some("1"), true),
        ("2", Some(("2", Some("1"), Refuses("ConfigMap"))), "Always", Some("1"), true),
        ("2", Some(("2", Some("1"), Refuses("Deployment"))), "Always", Some("2"), false),
        ("2", Some(("2", Some("1"), Applied)), "Always", Some("2"), false),
        ("2", Some(("2", Some("2"), Silent)), "Always", Some("2"), false),
        ("2", Some(("2", None, Applied)), "Always", Some("2"), false),
        ("1", Some(("2", Some("1"), Silent)), "Always", Some("1"), false),
        ("-", Some(("1", Some("1"), Applied)), "Always", Some("1"), true),
        ("-", Some(("-", Some("1"), Applied)), "Always", Some("-"), false),
        ("2", None, "IfNoDiff", None, true),
        ("2", Some(("2", None, Refuses("Deployment"))), "IfNoDiff", None, true),
        ("2", Some(("2", None, Applied)), "IfNoDiff", Some("2"), false),
    ];
    for (wanted, sent, takeover, expected, follows) in rows {
        let manifests = config::with_checksums(version(wanted).into()).to_vec();
        let existing = sent.map(|(value, checksum, agent)| work(value, checksum, agent));
        let (workload, is_pending) = stage(manifests, existing, takeover);
        assert_eq!(
            (checksum_in(&workload), is_pending),
            (expected.and_then(checksum_of).as_deref(), follows),
            "{wanted} {sent:?} {takeover}"
        );
    }
}

#[test]
fn a_version_without_checksums_keeps_the_pod_template_of_its_work() {
    let mut sent = work("1", Some("1"), Agent::Applied);
    let running = &mut sent["spec"]["workload"]["manifests"][0];
    running["spec"]["template"]["metadata"]["annotations"][RESTART_MARK] = json!("mark");
    let running = running.clone();
    assert_eq!(stage(version("2"), Some(sent), "Always"), (running, false));
}
