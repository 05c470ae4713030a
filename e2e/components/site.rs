//! Runs the README's example operator as a separate process.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};
use windlass_tests::root;

use super::bed::{At, Bed, condition, message};

struct Operator(Child);

impl Drop for Operator {
    fn drop(&mut self) {
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

/// Tests are in target/PROFILE/deps, and examples in target/PROFILE/examples.
fn program() -> PathBuf {
    let mut path = std::env::current_exe().unwrap();
    path.pop();
    path.pop();
    let path = path.join("examples/site");
    assert!(
        path.exists(),
        "build it first: cargo build -p windlass-component --example site"
    );
    path
}

fn the_readme_holds_it() {
    let folder = root().join("crates/component");
    let program = std::fs::read_to_string(folder.join("examples/site.rs")).unwrap();
    assert!(program.lines().count() < 60);
    let readme = std::fs::read_to_string(folder.join("README.md")).unwrap();
    assert!(readme.contains(&format!("```rust\n{program}```\n")));
}

/// The Site's ConfigMap may be deleted before the Site. That must not block the deletion.
async fn a_whole_namespace_may_go(bed: &Bed) {
    let namespace = At("v1", "Namespace", String::new(), "of-sites".into());
    let at = |version, kind, name: &str| At(version, kind, "of-sites".into(), name.into());
    let site = at("demo.example.com/v1", "Site", "hello");
    bed.namespace("of-sites").await;
    bed.put(at("v1", "ConfigMap", "greeting").with(json!({"data": {"text": "Hello"}})))
        .await;
    let spec = json!({"replicas": 1, "greeting": {"name": "greeting", "key": "text"}});
    bed.put(site.with(json!({"spec": spec}))).await;
    bed.stands_in(&site, "Ready/Ready").await;
    bed.delete(&namespace).await;
    bed.gone(&namespace).await;
}

pub(super) async fn readme_example_operator_works_end_to_end(bed: &Bed, kubeconfig: &Path) {
    the_readme_holds_it();
    let crd = Command::new(program()).arg("crd").output().unwrap();
    bed.put(serde_json::from_slice(&crd.stdout).unwrap()).await;
    let at = |version, kind, name: &str| At(version, kind, "default".into(), name.into());
    let site = at("demo.example.com/v1", "Site", "hello");
    let greeting = at("v1", "ConfigMap", "greeting");
    let (page, deployment) = (
        at("v1", "ConfigMap", "hello"),
        at("apps/v1", "Deployment", "hello"),
    );
    let spec = json!({"spec": {"replicas": 2, "greeting": {"name": "greeting", "key": "text"}}});
    bed.until("sites are served", || async {
        bed.try_put(site.with(spec.clone())).await.is_ok()
    })
    .await;
    let process = Command::new(program())
        .env("KUBECONFIG", kubeconfig)
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    let mut operator = Operator(process);

    let status = bed.stands_in(&site, "Pending/Retrying").await;
    assert_eq!(
        message(&status),
        "spec.greeting: ConfigMap default/greeting does not exist; create it"
    );
    bed.put(greeting.with(json!({"data": {"text": "Hello"}})))
        .await;
    let status = bed.stands_in(&site, "Ready/Ready").await;
    assert_eq!(condition(&status, "Ready")["status"], "True");
    assert_eq!(bed.field(&page, "/data/index.html").await, "<h1>Hello</h1>");
    assert_eq!(bed.field(&deployment, "/status/readyReplicas").await, 2);
    bed.put(greeting.with(json!({"data": {"text": "Good day"}})))
        .await;
    bed.field_is(&page, "/data/index.html", json!("<h1>Good day</h1>"))
        .await;
    bed.put(
        site.with(
            json!({"spec": {"replicas": 3, "greeting": {"name": "greeting", "key": "text"}}}),
        ),
    )
    .await;
    bed.field_is(&deployment, "/status/readyReplicas", json!(3))
        .await;
    bed.stands_in(&site, "Ready/Ready").await;
    bed.delete(&site).await;
    bed.gone(&site).await;
    assert_eq!(
        (bed.get(&page).await, bed.get(&deployment).await),
        (None, None)
    );
    assert_ne!(
        bed.field(&greeting, "/data/text").await,
        Value::Null,
        "it was not the site's"
    );
    a_whole_namespace_may_go(bed).await;
    // The operator exits cleanly on SIGTERM.
    let pid = operator.0.id().to_string();
    assert!(
        Command::new("kill")
            .args(["-TERM", &pid])
            .status()
            .unwrap()
            .success()
    );
    bed.until("the operator has ended", || {
        let ended = operator.0.try_wait().unwrap();
        async move { ended.is_some_and(|status| status.success()) }
    })
    .await;
}
