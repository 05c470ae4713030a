//! `whenToApply: IfNotDrifted`.

use serde_json::json;
use windlass_tests::Fleet;

use crate::app::{App, MEMBER, prints};

const KEEP: &str = "whenToApply: IfNotDrifted";
const AVAILABLE: [&str; 1] = ["Available True"];

pub fn drift_stays_until_it_is_undone_or_replaced(fleet: &Fleet) {
    let app = App::new(fleet, "kept");
    let drifted = |values: &str| {
        app.expect(&[
            "Applied False",
            "FoundDrifts c",
            &format!("drift c /data/k {values}"),
        ]);
    };
    app.config("hub", "c", &json!({"k": "1"}));
    app.place(KEEP);
    app.expect(&AVAILABLE);
    app.edit("c", &json!({"k": "edited"}));
    drifted("1 edited");
    prints(fleet, "windlass diff kept", 1, &["- k: edited + k: '1'"]);
    prints(
        fleet,
        "windlass status kept",
        0,
        &["it has drifted at /data/k"],
    );
    app.edit("c", &json!({"k": "1"}));
    app.expect(&AVAILABLE);

    // This also removes the hub's label, hash and owner reference.
    let bare = "{apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: kept}, data: {k: replaced}}";
    fleet
        .try_kubectl(MEMBER, "replace -f -", Some(&format!("---\n{bare}")))
        .unwrap();
    drifted("1 replaced");
    app.edit("c", &json!({"k": "again"}));
    drifted("1 again");

    app.config("hub", "other", &json!({"k": "1"}));
    app.wait_for("cm other", "{.data.k}", "1");
    drifted("1 again");
    app.config("hub", "c", &json!({"k": "2"}));
    app.expect(&AVAILABLE);
    assert_eq!(app.get("cm c", "{.data.k}"), "2");

    app.kubectl("delete cm c");
    app.wait_for("cm c", "{.data.k}", "2");
    app.edit("c", &json!({"k": "edited"}));
    drifted("2 edited");
    app.place("whenToApply: Always");
    app.wait_for("cm c", "{.data.k}", "2");
    app.expect(&AVAILABLE);
}

/// `kubectl rollout undo` also restores the hash of the earlier manifest.
pub fn an_undone_rollout_is_drift(fleet: &Fleet) {
    let app = App::new(fleet, "undo");
    for image in ["app:1", "app:2"] {
        app.deployment("hub", "a", image);
        app.place(KEEP);
        app.wait_for("pods", "{.items[*].spec.containers[0].image}", image);
        app.expect(&AVAILABLE);
    }
    app.kubectl("rollout undo deploy d");
    let lines = [
        "Applied False",
        "FoundDrifts d",
        "drift d /spec/template/spec/containers/0/image app:2 app:1",
    ];
    app.expect(&lines);
    app.wait_for("pods", "{.items[*].spec.containers[0].image}", "app:1");
}

/// The server replaces target port 0, as a webhook might replace an image. Only a dry run shows that this is no drift.
pub fn what_the_server_rewrites_is_no_drift(fleet: &Fleet) {
    let app = App::new(fleet, "rewritten");
    let spec = json!({"ports": [{"port": 80, "targetPort": 0}]});
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "s", "namespace": app.name}, "spec": spec});
    app.put(
        "hub",
        "placement.kubernetes-fleet.io/v1beta1 ResourceEnvelope",
        "e",
        json!({"data": {"s": service}}),
    );
    app.config("hub", "c", &json!({"k": "1"}));
    app.place(KEEP);
    app.expect(&AVAILABLE);
    assert_eq!(app.get("svc s", "{.spec.ports[0].targetPort}"), "80");
    app.kubectl("label svc s theirs=1");
    app.edit("c", &json!({"k": "2"}));
    app.expect(&["Applied False", "FoundDrifts c", "drift c /data/k 1 2"]);
}
