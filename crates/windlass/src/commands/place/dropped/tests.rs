use windlass_plan::selection::rules::ApiFilter;

use super::*;
use crate::app::kept::KeptFlags;
use crate::app::objects::AppObjects;
use crate::app::placement::RequestedApp;
use crate::app::tests::located;

fn version(objects: &[&str]) -> AppVersion {
    let other = "{apiVersion: v1, kind: ConfigMap, metadata: {name: other}}";
    let files = located("dropped", &[objects, &[other]].concat().join("\n---\n"));
    let asked = RequestedApp {
        name: Some("shop"),
        namespace: None,
    };
    let app = AppObjects::of(files, asked, &KeptFlags::default(), &ApiFilter::default());
    AppVersion::of(app.unwrap()).unwrap()
}

fn object(kind: &str, metadata: &str) -> String {
    format!("{{apiVersion: v1, kind: {kind}, metadata: {{{metadata}}}}}")
}

fn web(pod: &str) -> String {
    format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web}}, spec: {{template: {{spec: {{{pod}}}}}}}}}"
    )
}

/// The app has only objects of these two versions.
fn dropped(old: &[&str], new: &[&str]) -> Dropped {
    Dropped::of(&version(old).envelopes, &version(new))
}

#[test]
fn configuration_that_the_workloads_have_given_up_needs_no_prune() {
    #[rustfmt::skip]
    let rows = [
        ("ConfigMap", "containers: [{envFrom: [{configMapRef: {name: NAME}}]}]"),
        ("ConfigMap", "containers: [], volumes: [{configMap: {name: NAME, optional: true}}]"),
        ("ConfigMap", "containers: [], volumes: [{projected: {sources: [{configMap: {name: NAME}}]}}]"),
        ("Secret", "containers: [], initContainers: [{env: [{valueFrom: {secretKeyRef: {name: NAME}}}]}]"),
        ("Secret", "containers: [], volumes: [{secret: {secretName: NAME}}]"),
        ("Secret", "containers: [], imagePullSecrets: [{name: NAME}]"),
    ];
    let cron_job = |pod: &str| {
        format!(
            "{{apiVersion: batch/v1, kind: CronJob, metadata: {{name: a}}, spec: {{jobTemplate: {{spec: {{template: {{spec: {{{pod}}}}}}}}}}}}}"
        )
    };
    for (kind, pod) in rows {
        let config = object(kind, "name: NAME");
        for workload in [web(pod), cron_job(pod)] {
            let [old, new] =
                ["a-1", "a-2"].map(|name| [&workload, &config].map(|it| it.replace("NAME", name)));
            let found = dropped(&[&old[0], &old[1]], &[&new[0], &new[1]]);
            assert!(found.objects.is_empty(), "{workload}");
            assert_eq!(
                found.report().unwrap(),
                format!("This version drops {kind} default/a-1")
            );
        }
    }
}

#[test]
fn any_other_object_needs_prune() {
    let (secret, account) = (
        &*object("Secret", "name: a"),
        &*object("ServiceAccount", "name: a"),
    );
    let user = &*web("containers: [], serviceAccountName: a, imagePullSecrets: [{name: a}]");
    let idle = &*web("containers: []");
    let ingress = |name: &str| {
        format!(
            "{{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {{name: i}}, spec: {{tls: [{{secretName: {name}}}]}}}}"
        )
    };
    let (tls, other_tls) = (&*ingress("a"), &*ingress("b"));
    let custom =
        "{apiVersion: example.com/v1, kind: Database, metadata: {name: d}, spec: {login: a}}";
    let (service, elsewhere) = (
        &*object("Service", "name: a"),
        &*object("Secret", "name: a, namespace: team"),
    );
    // Columns: the old objects, the new ones, what needs --prune.
    #[rustfmt::skip]
    let rows: [(&[&str], &[&str], &str); 9] = [
        (&[idle, service], &[idle], "Service default/a"),
        (&[idle, secret], &[idle], "Secret default/a"),
        (&[user, secret], &[user], "Secret default/a"),
        (&[user, account], &[idle], "ServiceAccount default/a"),
        (&[user, secret], &[], "Deployment default/web"),
        (&[user, elsewhere], &[idle], "Secret team/a"),
        (&[tls, secret], &[other_tls], "Secret default/a"),
        (&[user, secret], &[idle, tls], "Secret default/a"),
        (&[user, secret], &[idle, custom], "Secret default/a"),
    ];
    for (old, new, expected) in rows {
        assert_eq!(dropped(old, new).objects, [expected], "{old:?} {new:?}");
    }
}

#[test]
fn advice_names_the_flag_that_may_be_missing() {
    let (secret, in_team) = (
        &*object("Secret", "name: a"),
        &*object("Secret", "name: a, namespace: team"),
    );
    let namespace = &*object("Namespace", "name: team");
    #[rustfmt::skip]
    let rows: [(&[&str], &[&str], &str); 2] = [
        (&[in_team], &[secret], "in namespace default instead of team; check the files and --default-namespace"),
        (&[namespace, in_team], &[in_team], "put it in the files, or add --create-namespace"),
    ];
    for (old, new, expected) in rows {
        let advice = String::from_iter(dropped(old, new).advice);
        assert!(advice.ends_with(expected), "{advice}");
    }
}
