//! Jobs whose manifest changes.

use serde_json::{Value, json};
use windlass_tests::manifests::Placement;
use windlass_tests::pages::run;
use windlass_tests::{Fleet, Group, condition, eventually, fleets, scenarios};

const MEMBER: &str = "member-1";
const WAITS: &str = "will replace the Job once it has finished";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        a_finished_job_is_replaced_for_each_new_template,
        unfinished_job_is_replaced_only_after_it_finishes,
        a_job_with_the_same_template_does_not_run_again,
        job_stays_if_its_replacement_is_invalid,
        override_replaces_a_job_that_is_not_in_an_envelope,
        adopted_job_is_not_replaced,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    fleets::in_virtual_time::joined("jobs", &[MEMBER])
}

/// A placement of one namespace with one Job. The placement and the namespace have the same name.
struct App<'a>(&'a Fleet, &'a str);

impl App<'_> {
    fn job(&self, image: &str) -> Value {
        json!({"apiVersion": "batch/v1", "kind": "Job",
            "metadata": {"name": "task", "namespace": self.1, "annotations": {"windlass.dev/ignore-fields": "/spec/suspend"}},
            "spec": {"template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": image}]}}}})
    }

    fn namespace(&self) -> Value {
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self.1}})
    }

    fn place(&self, object: &Value, apply: &Value) {
        let strategy =
            format!("rollingUpdate: {{unavailablePeriodSeconds: 0}}, applyStrategy: {apply}");
        let placement = Placement::new(self.1).strategy(&strategy).yaml();
        let all = format!("{}\n---\n{object}\n---{placement}", self.namespace());
        self.0.apply("hub", &all);
    }

    fn envelope(&self, job: &Value) -> Value {
        json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ResourceEnvelope",
            "metadata": {"name": "e", "namespace": self.1}, "data": {"job.yaml": job}})
    }

    fn send(&self, job: &Value) {
        self.place(&self.envelope(job), &json!({}));
    }

    fn get(&self, path: &str) -> String {
        self.0.get(MEMBER, &format!("job task -n {}", self.1), path)
    }

    fn uid(&self) -> String {
        self.get("{.metadata.uid}")
    }

    /// Waits until a Job with the image has completed, and the placement is ready. Returns the Job's UID.
    fn completed(&self, image: &str) -> String {
        let path = "{.spec.template.spec.containers[0].image} {.status.succeeded}";
        eventually(&format!("{image} has completed"), || {
            self.get(path) == format!("{image} 1")
        });
        drop(run(
            self.0,
            &format!("windlass wait {} --timeout 1m", self.1),
        ));
        self.uid()
    }

    fn reports(&self, words: &str) {
        eventually(&format!("the status says: {words}"), || {
            run(self.0, &format!("windlass status {}", self.1)).contains(words)
        });
        assert_ne!(condition(self.0, self.1, "Applied", "status"), "True");
    }
}

fn a_finished_job_is_replaced_for_each_new_template(fleet: &Fleet) {
    for (name, apply) in [
        ("default", json!({})),
        ("server-side", json!({"type": "ServerSideApply"})),
        ("drift", json!({"whenToApply": "IfNotDrifted"})),
    ] {
        let name = format!("finished-{name}");
        let app = App(fleet, &name);
        for image in ["app:1", "app:2", "app:1"] {
            app.place(&app.envelope(&app.job(image)), &apply);
            app.completed(image);
        }
    }
}

fn unfinished_job_is_replaced_only_after_it_finishes(fleet: &Fleet) {
    let app = App(fleet, "unfinished");
    let mut suspended = app.job("app:1");
    suspended["spec"]["suspend"] = json!(true);
    app.send(&suspended);
    eventually("the Job is placed", || !app.uid().is_empty());
    let first = app.uid();
    app.send(&app.job("app:2"));
    app.reports(WAITS);
    assert_eq!(app.uid(), first);
    let start = r#"patch job task -n unfinished --type=merge -p {"spec":{"suspend":false}}"#;
    fleet.kubectl(MEMBER, start);
    assert_ne!(app.completed("app:2"), first);
}

fn a_job_with_the_same_template_does_not_run_again(fleet: &Fleet) {
    let app = App(fleet, "same");
    let mut job = app.job("app:1");
    app.send(&job);
    let first = app.completed("app:1");
    job["metadata"]["labels"] = json!({"chart": "2"});
    app.send(&job);
    eventually("the label arrives", || {
        app.get("{.metadata.labels.chart}") == "2"
    });
    job["spec"]["completions"] = json!(2);
    app.send(&job);
    app.reports("give the Job a new name");
    assert_eq!(app.uid(), first);
}

fn job_stays_if_its_replacement_is_invalid(fleet: &Fleet) {
    let app = App(fleet, "invalid");
    app.send(&app.job("app:1"));
    let first = app.completed("app:1");
    let mut job = app.job("app:2");
    job["spec"]["template"]["spec"]["restartPolicy"] = json!("Always");
    app.send(&job);
    app.reports("the cluster would reject the new Job");
    assert_eq!(app.uid(), first);
}

/// The Job's Pod template has labels that contain the Job's name.
fn override_replaces_a_job_that_is_not_in_an_envelope(fleet: &Fleet) {
    let app = App(fleet, "direct");
    app.place(&app.job("app:1"), &json!({}));
    app.completed("app:1");
    let patch = json!({"op": "replace", "path": "/spec/template/spec/containers/0/image", "value": "app:2"});
    let change = json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ResourceOverride",
        "metadata": {"name": "image", "namespace": "direct"},
        "spec": {"resourceSelectors": [{"group": "batch", "version": "v1", "kind": "Job", "name": "task"}],
                 "policy": {"overrideRules": [{"clusterSelector": {"clusterSelectorTerms": []}, "jsonPatchOverrides": [patch]}]}}});
    fleet.apply("hub", &change.to_string());
    app.completed("app:2");
}

fn adopted_job_is_not_replaced(fleet: &Fleet) {
    let app = App(fleet, "adopted");
    let job = app.job("app:1");
    fleet.apply(MEMBER, &format!("{}\n---\n{job}", app.namespace()));
    app.send(&job);
    let first = app.completed("app:1");
    app.send(&app.job("app:2"));
    app.reports("give the Job a new name");
    assert_eq!(app.uid(), first);
}
