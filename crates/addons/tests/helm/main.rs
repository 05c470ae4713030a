//! Tests rendering with real Helm: `WINDLASS_TEST_HELM`, or the binary that `hack/fleet build` has built.
#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    clippy::panic,
    reason = "a test that can't go on fails"
)]

mod common;
mod majors;

use std::time::Duration;

use common::{Bed, archive, archive_of, helm};
use serde_json::{Value, json};
use windlass_addons::manifests::KindScope;
use windlass_addons::pack::{Rules, pack};
use windlass_addons::render::{Limits, RenderError, RenderFault, RenderRequest, Rendered};

fn request(values: Value) -> RenderRequest {
    RenderRequest {
        chart_digest: "sample".to_owned(),
        release: "web".to_owned(),
        namespace: "team".to_owned(),
        values,
        ..RenderRequest::default()
    }
}

async fn render(bed: &Bed, values: Value) -> Result<Rendered, RenderError> {
    bed.render(&request(values), &archive()).await
}

async fn fails(bed: &Bed, values: Value) -> RenderError {
    let error = render(bed, values).await.unwrap_err();
    bed.assert_empty();
    error
}

fn find<'a>(rendered: &'a Rendered, kind: &str, name: &str) -> &'a Value {
    let mut objects = rendered.content.objects.iter();
    let found = objects.find(|o| o["kind"] == kind && o["metadata"]["name"] == name);
    found.unwrap_or_else(|| panic!("{kind} {name} is not in {:?}", rendered.content.objects))
}

#[tokio::test]
async fn sample_chart_renders_to_the_expected_objects() {
    let bed = Bed::new();
    let rendered = render(&bed, json!({"replicas": 3, "text": "from the user: \"x\""}))
        .await
        .unwrap();
    bed.assert_empty();
    let deployment = find(&rendered, "Deployment", "web-app");
    assert_eq!(deployment["spec"]["replicas"], 3);
    assert_eq!(deployment["metadata"]["namespace"], "team");
    let volume = &deployment["spec"]["template"]["spec"]["volumes"][0];
    assert_eq!(volume["configMap"]["defaultMode"], 420, "0644");
    let config = find(&rendered, "ConfigMap", "web-config");
    assert_eq!(config["data"]["text"], "from the user: \"x\"");
    for (kind, name) in [
        ("ClusterRole", "sample:web"),
        ("Widget", "wide"),
        ("CustomResourceDefinition", "widgets.sample.io"),
    ] {
        let object = find(&rendered, kind, name);
        assert_eq!(object["metadata"].get("namespace"), None, "{kind}");
    }
    let gadget = find(&rendered, "Gadget", "small");
    assert_eq!(gadget["metadata"]["namespace"], "team");
    let content = &rendered.content;
    assert_eq!(content.assumed, ["Gadget.elsewhere.io"]);
    let hooks = ["Job/web-migrate (pre-install, pre-upgrade)"];
    assert_eq!(content.skipped_hooks, hooks);
    assert_eq!(content.objects.len(), 7, "{:?}", content.objects);
    assert_eq!(
        Ok(&rendered.helm_version),
        bed.renderer.version().await.as_ref()
    );
    assert_eq!(content.namespace, None);

    let rules = Rules {
        refuses: &|_| None,
        is_reserved: &|_| false,
        permitted: &[],
    };
    let envelopes = pack("web", content.objects.clone(), &rules).unwrap();
    let names: Vec<_> = envelopes
        .iter()
        .map(|e| (e.kind(), e.name.as_str()))
        .collect();
    let expected = [
        ("ClusterResourceEnvelope", "web-0"),
        ("ResourceEnvelope", "web-0"),
    ];
    assert_eq!(names, expected);
}

#[tokio::test]
async fn yaml_scalars_are_parsed_as_helm_parses_them() {
    let rendered = render(&Bed::new(), Value::Null).await.unwrap();
    let as_helm_reads = &find(&rendered, "ConfigMap", "web-config")["data"]["asHelmReads"];
    let mut expected: Value = serde_json::from_str(as_helm_reads.as_str().unwrap()).unwrap();
    // Normalize the expected number, because JSON has two ways to write it.
    expected["numbers"][4] = json!(1e22);
    assert_eq!(find(&rendered, "Widget", "scalars")["spec"], expected);
}

#[tokio::test]
async fn release_namespace_is_excluded_from_the_rendered_objects() {
    let rendered = render(&Bed::new(), json!({"namespace": true}))
        .await
        .unwrap();
    let namespace = rendered.content.namespace.unwrap();
    let enforce = "pod-security.kubernetes.io/enforce";
    assert_eq!(namespace["metadata"]["labels"][enforce], "privileged");
    assert!(
        rendered
            .content
            .objects
            .iter()
            .all(|o| o["kind"] != "Namespace")
    );
}

#[tokio::test]
async fn unknown_kinds_get_their_scope_from_the_caller() {
    let bed = Bed::new();
    let scope = |group: &str, _: &str| (group == "elsewhere.io").then_some(KindScope::Cluster);
    let rendered = bed
        .renderer
        .render(&request(Value::Null), &archive(), &scope)
        .await
        .unwrap();
    let gadget = find(&rendered, "Gadget", "small");
    assert_eq!(gadget["metadata"].get("namespace"), None);
    assert!(rendered.content.assumed.is_empty());
}

#[tokio::test]
async fn random_chart_values_change_the_output() {
    let bed = Bed::new();
    let mut outputs = Vec::new();
    for random in [false, false, true, true] {
        let rendered = render(&bed, json!({"random": random})).await.unwrap();
        outputs.push((rendered.content.objects, rendered.content.namespace));
    }
    assert_eq!(outputs[0], outputs[1]);
    assert_ne!(outputs[2], outputs[3]);
}

#[tokio::test]
async fn invalid_chart_or_values_error_names_the_cause() {
    let beds = Bed::of_both_majors();
    let chart = "apiVersion: v2\nname: c\nversion: 1.0.0\n";
    let needs = format!("{chart}dependencies: [{{name: other, version: 1.0.0, repository: ''}}]\n");
    let library = format!("{chart}type: library\n");
    let broken = archive_of(&[
        ("Chart.yaml", chart),
        ("templates/x.yaml", "{{ .Values.a.b.c }}"),
    ]);
    for (archive, values, fault, expected) in [
        (
            archive(),
            json!({"wrong": "fail"}),
            RenderFault::ChartRejected,
            "the value wrong is fail",
        ),
        // Helm doesn't provide the function `env`.
        (
            archive_of(&[
                ("Chart.yaml", chart),
                ("templates/x.yaml", "a: {{ env \"HOME\" }}"),
            ]),
            json!({}),
            RenderFault::ChartRejected,
            "function \"env\" not defined",
        ),
        (
            archive(),
            json!({"wrong": "nameless"}),
            RenderFault::ObjectRejected,
            "sample/templates/wrong.yaml: a ConfigMap has generateName",
        ),
        (
            broken,
            json!({}),
            RenderFault::ChartRejected,
            "c/templates/x.yaml:1",
        ),
        (
            archive_of(&[("Chart.yaml", &needs)]),
            json!({}),
            RenderFault::DependenciesMissing,
            "helm dependency build",
        ),
        (
            archive_of(&[("Chart.yaml", &library)]),
            json!({}),
            RenderFault::ChartRejected,
            "library",
        ),
        (
            b"no archive".to_vec(),
            json!({}),
            RenderFault::ChartRejected,
            "chart",
        ),
    ] {
        for bed in &beds {
            let error = bed
                .render(&request(values.clone()), &archive)
                .await
                .unwrap_err();
            assert_eq!(error.fault, fault, "{error}");
            assert!(error.message.contains(expected), "{error}");
            assert!(error.fault.is_terminal() && error.message.len() <= 1024);
            assert!(!error.message.contains("windlass-render-"), "{error}");
            bed.assert_empty();
        }
    }
}

#[tokio::test]
async fn render_stops_at_memory_output_and_time_limits() {
    let bed = Bed::with(Some(helm()), |limits| limits.memory = 256 * 1024 * 1024);
    let error = fails(&bed, json!({"wrong": "memory"})).await;
    assert_eq!(error.fault, RenderFault::MemoryLimit, "{error}");
    assert!(error.message.contains("256 MiB") && !error.fault.is_terminal());

    let bed = Bed::with(Some(helm()), |limits| limits.output = 1024 * 1024);
    let error = fails(&bed, json!({"wrong": "output"})).await;
    assert_eq!(error.fault, RenderFault::OutputTooLarge, "{error}");
    assert!(error.message.contains("1024 KiB") && error.fault.is_terminal());

    let bed = Bed::with(Some(helm()), |limits| limits.time = Duration::from_secs(3));
    let error = fails(&bed, json!({"wrong": "time"})).await;
    assert_eq!(error.fault, RenderFault::TimeLimit, "{error}");
    assert!(error.message.contains("3 s") && !error.fault.is_terminal());
}

#[tokio::test]
async fn missing_helm_error_names_the_flag() {
    let nowhere = Bed::with(Some("/nonexistent/helm".into()), |_| {});
    let error = fails(&nowhere, Value::Null).await;
    assert_eq!(error.fault, RenderFault::HelmNotFound);
    assert!(error.message.contains("/nonexistent/helm") && error.message.contains("--helm-binary"));

    // A Helm that is installed later is found.
    let bed = Bed::scripted("");
    std::fs::remove_file(bed.script()).unwrap();
    assert_eq!(
        fails(&bed, Value::Null).await.fault,
        RenderFault::HelmNotFound
    );
    std::os::unix::fs::symlink(helm(), bed.script()).unwrap();
    render(&bed, Value::Null).await.unwrap();

    // A replaced Helm is detected.
    let other = Bed::scripted("echo v4.9.9");
    let before = bed.renderer.version().await.unwrap();
    std::fs::rename(other.script(), bed.script()).unwrap();
    assert_eq!(bed.renderer.version().await.unwrap(), "v4.9.9");
    assert_ne!(before, "v4.9.9");

    for version in ["v2.17.0", "v3.15.4"] {
        let old = Bed::scripted(&format!("echo {version}"));
        let fault = fails(&old, Value::Null).await.fault;
        assert_eq!(fault, RenderFault::HelmNotUsable, "{version}");
    }
}

#[tokio::test]
async fn concurrent_renders_share_one_hanging_version_check() {
    let bed = Bed::scripted("echo v3.16.0");
    let script = "#!/bin/sh\necho asked >>../../asked\nexec sleep 300\n";
    std::fs::write(bed.script(), script).unwrap();
    let asked = || std::fs::read_to_string(bed.scratch().join("../asked")).unwrap_or_default();
    let (request, archive) = (request(Value::Null), archive());
    let all = (0..6).map(|_| bed.render(&request, &archive));
    let time_passes = async {
        common::until("it is asked", || asked().ends_with('\n')).await;
        common::skip(Duration::from_secs(10)).await;
    };
    let (all, ()) = tokio::join!(futures::future::join_all(all), time_passes);
    for result in all {
        let error = result.unwrap_err();
        assert_eq!(error.fault, RenderFault::TimeLimit, "{error}");
        let what = "did not answer `helm version` within 10 s";
        assert!(error.message.ends_with(what), "{error}");
        assert!(!error.fault.is_terminal(), "a busy machine may do that");
    }
    assert_eq!(asked().lines().count(), 1);
    // A replaced binary is checked immediately.
    std::fs::remove_file(bed.script()).unwrap();
    std::os::unix::fs::symlink(helm(), bed.script()).unwrap();
    assert!(bed.renderer.version().await.is_ok());
    bed.assert_empty();
}

#[tokio::test]
async fn helm_does_not_inherit_environment_variables() {
    let bed = Bed::scripted(
        "echo 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: e}\ndata:'\n\
         /usr/bin/env | /usr/bin/sed 's/^/  /; s/=/: /'",
    );
    let rendered = render(&bed, Value::Null).await.unwrap();
    let seen = rendered.content.objects[0]["data"].as_object().unwrap();
    // Variables that the script's shell sets itself.
    let shell = ["PWD", "OLDPWD", "SHLVL", "_"];
    let ours = [
        "GOMEMLIMIT",
        "GOTRACEBACK",
        "HELM_CACHE_HOME",
        "HELM_CONFIG_HOME",
        "HELM_DATA_HOME",
        "HELM_PLUGINS",
        "HOME",
        "TMPDIR",
    ];
    let names: Vec<_> = seen
        .keys()
        .map(String::as_str)
        .filter(|n| !shell.contains(n))
        .collect();
    assert_eq!(names, ours);
    let inside = bed.scratch().display().to_string();
    for name in ours.into_iter().skip(2) {
        assert!(seen[name].as_str().unwrap().starts_with(&inside), "{name}");
    }
}

#[tokio::test]
async fn helm_runs_with_cpu_and_memory_rlimits() {
    // The limits are set shortly after the start, so the script waits for them.
    let bed = Bed::scripted(
        "until [ $(ulimit -t) != unlimited ]; do :; done\n\
         echo 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: l}'\n\
         echo \"data: {seconds: $(ulimit -t), kibibytes: $(ulimit -d)}\"",
    );
    let rendered = render(&bed, Value::Null).await.unwrap();
    let data = &rendered.content.objects[0]["data"];
    assert_eq!(*data, json!({"seconds": 4 * 30, "kibibytes": 512 * 1024}));
}

#[tokio::test]
async fn aborted_render_leaves_no_processes_or_files() {
    for stop in ["time", "drop"] {
        // The background process keeps the pipes open, and would outlive its parent.
        let bed = Bed::scripted(
            "sleep 300 & echo $$ $! >../pids.new; mv ../pids.new ../pids; exec sleep 300",
        );
        let request = request(Value::Null);
        let archive = archive();
        let work = bed.render(&request, &archive);
        let pids = if stop == "time" {
            let time_passes = async {
                let pids = bed.pids().await;
                common::skip(Limits::default().time).await;
                pids
            };
            let (ended, pids) = tokio::join!(work, time_passes);
            assert_eq!(ended.unwrap_err().fault, RenderFault::TimeLimit);
            pids
        } else {
            tokio::select! {
                _ = work => panic!("it ended by itself"),
                pids = bed.pids() => pids,
            }
        };
        assert_eq!(pids.len(), 2);
        common::wait_until_gone(&pids).await;
        std::fs::remove_file(bed.scratch().join("pids")).unwrap();
        bed.assert_empty();
    }
}

#[tokio::test]
async fn at_most_two_helm_processes_run_at_once() {
    let bed = Bed::scripted(
        "mkdir -p ../../turns; : >../../turns/$$; ls ../../turns | wc -l >>../../counts; sleep 0.1; rm ../../turns/$$",
    );
    let (request, archive) = (request(Value::Null), archive());
    let all = (0..6).map(|_| bed.render(&request, &archive));
    for rendered in futures::future::join_all(all).await {
        assert!(rendered.unwrap().content.objects.is_empty());
    }
    let counts = std::fs::read_to_string(bed.scratch().join("../counts")).unwrap();
    let counts: Vec<u32> = counts
        .lines()
        .map(|line| line.trim().parse().unwrap())
        .collect();
    assert_eq!(counts.len(), 6);
    assert!(counts.iter().all(|count| *count <= 2), "{counts:?}");
}

#[test]
fn default_render_limits_match_the_documented_values() {
    let limits = Limits::default();
    assert_eq!(limits.time, Duration::from_secs(30));
    assert_eq!((limits.memory, limits.output), (1 << 29, 16 << 20));
}

#[tokio::test]
async fn helm_does_not_fetch_refs_in_a_values_schema() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let port = listener.local_addr().unwrap().port();
    for target in [
        format!("http://127.0.0.1:{port}/schema"),
        "file:///etc/passwd".to_owned(),
    ] {
        let schema = json!({"$ref": target}).to_string();
        let archive = archive_of(&[
            ("Chart.yaml", "apiVersion: v2\nname: c\nversion: 1.0.0\n"),
            ("values.schema.json", &schema),
            (
                "templates/x.yaml",
                "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: x}\n",
            ),
        ]);
        let rendered = Bed::new().render(&request(Value::Null), &archive).await;
        assert_eq!(rendered.unwrap().content.objects.len(), 1, "{target}");
    }
    assert!(listener.accept().is_err(), "nobody has asked");
    // The trade-off: values that violate a harmless schema are rendered, too.
    render(&Bed::new(), json!({"replicas": "many"}))
        .await
        .unwrap();
}
