//! Jobs with a TTL. The cluster's own controllers run and delete them.

use serde_json::json;
use windlass_tests::{Fleet, eventually};

use super::app::{App, MEMBER, prints};

const NAME: &str = "jobs";
const NAMES: &str = "{.items[*].metadata.name}";

/// A Job that waits until the test starts it on the member.
fn job(app: App<'_>, name: &str, run: &str) {
    let mut spec = json!({"ttlSecondsAfterFinished": 0, "suspend": true,
        "template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "task"}]}}});
    if name == "fails" {
        spec["activeDeadlineSeconds"] = json!(1);
        spec["template"]["spec"]["nodeSelector"] = json!({"no": "node"});
    }
    let metadata = json!({"labels": {"run": run}, "annotations": {"windlass.dev/ignore-fields": "/spec/suspend"}});
    app.put(
        "hub",
        "batch/v1 Job",
        name,
        json!({"metadata": metadata, "spec": spec}),
    );
}

fn start(app: App<'_>, name: &str) {
    app.kubectl(&format!(
        r#"patch job {name} --type=merge -p {{"spec":{{"suspend":false}}}}"#
    ));
}

pub(super) fn finished_job_is_not_recreated_after_its_ttl(fleet: &mut Fleet) {
    let app = App::new(fleet, NAME);
    for name in ["completes", "fails", "unseen"] {
        job(app, name, "1");
    }
    app.place("");
    app.expect(&[
        "Available False",
        "ManifestNotAvailableYet completes",
        "ManifestNotAvailableYet fails",
        "ManifestNotAvailableYet unseen",
    ]);
    let uid = || app.get("job completes", "{.metadata.uid}");
    let first = uid();
    app.kubectl("delete job completes");
    eventually(
        "a Job that was deleted before its end is created again",
        || ![&*first, ""].contains(&&*uid()),
    );
    start(app, "completes");
    start(app, "fails");
    app.wait_for("jobs", NAMES, "unseen");
    app.expect(&[
        "Available False",
        "Failed fails",
        "ManifestNotAvailableYet unseen",
    ]);

    fleet.kill_hub();
    let app = App { fleet, name: NAME };
    start(app, "unseen");
    app.wait_for("jobs", NAMES, "");
    fleet.start_hub();
    let app = App { fleet, name: NAME };
    app.place_on(
        MEMBER,
        "ignoreDifferences: [{group: batch, kind: Job, jsonPointers: [/spec/parallelism]}]",
    );
    app.config("hub", "c", &json!({"k": "1"}));
    app.wait_for("cm c", "{.data.k}", "1");
    app.expect(&["Available False", "Failed fails"]);
    assert_eq!(prints(fleet, "windlass diff jobs", 0, &[]), "");

    // Changing a label reruns only the Job that has failed.
    job(app, "completes", "2");
    job(app, "fails", "2");
    app.expect(&["Available False", "ManifestNotAvailableYet fails"]);
    assert_eq!(app.get("jobs", NAMES), "fails");
}
