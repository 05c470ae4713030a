//! The real Argo CD, on the hub and on one member. Each folder is a Git repository of its own.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use windlass_tests::programs::{Background, documents, run};
use windlass_tests::{Fleet, eventually, nodes, root};

use super::row::yaml;
use super::tool::{Folder, Progress, Setting, Tool};

const CLUSTERS: [&str; 2] = ["hub", "member-1"];

/// Those of the repo server and of both controllers; see `argo_cd.sh`.
const HEALTH_PORTS: [u16; 3] = [8084, 8091, 8092];

const PROJECT: &str = "{apiVersion: argoproj.io/v1alpha1, kind: AppProject, metadata: {name: default, namespace: argocd},
    spec: {sourceRepos: ['*'], sourceNamespaces: ['*'], destinations: [{server: '*', namespace: '*'}],
    clusterResourceWhitelist: [{group: '*', kind: '*'}]}}";

/// Commits the standard input in the repository `$0`, and prints the revision.
const COMMIT: &str = r#"export GIT_CONFIG_GLOBAL=/dev/null; git init -q "$0"; cd "$0"; cat >app.yaml; git add app.yaml
    git -c user.name=Test -c user.email=test@example.com commit -q --allow-empty -m Change; git rev-parse HEAD"#;

pub(super) struct ArgoCd {
    /// It has the logs and the repositories.
    dir: PathBuf,
    _servers: Background,
}

impl ArgoCd {
    /// `kustomize` is the folder of that program, which Argo CD's image has.
    pub(super) fn start(fleet: &Fleet, program: &str, kustomize: &str) -> Self {
        let dir = fleet.kubeconfig("hub").with_file_name("argo-cd");
        std::fs::create_dir(&dir).unwrap();
        // Linux shares the CPU by session, and each of the fleet's servers has its own.
        let mut command = Command::new("unshare");
        command
            .args(["--pid", "--kill-child", "setsid"])
            .arg(root().join("e2e/gitops/argo_cd.sh"))
            .arg(program)
            .args(CLUSTERS.map(|cluster| install(fleet, cluster)))
            .env("PATH", format!("{kustomize}:{}", fleet.path()))
            .current_dir(&dir)
            .stdin(Stdio::piped());
        let started = Self {
            dir,
            _servers: Background(command.spawn().unwrap()),
        };
        for port in HEALTH_PORTS {
            eventually(&format!("Argo CD answers on port {port}"), || {
                nodes::fetch(SocketAddr::from(([127, 0, 0, 1], port)), "/healthz").is_some()
            });
        }
        started
    }

    /// Lets the hub's Argo CD deploy to these clusters itself.
    pub(super) fn register(fleet: &Fleet, clusters: &[&str]) {
        for name in clusters {
            let admin = std::fs::read_to_string(fleet.kubeconfig(name)).unwrap();
            let admin = &documents(&admin)[0];
            let (cluster, user) = (&admin["clusters"][0]["cluster"], &admin["users"][0]["user"]);
            let tls = json!({"caData": cluster["certificate-authority-data"],
                "certData": user["client-certificate-data"], "keyData": user["client-key-data"]});
            let config = json!({"bearerToken": user["token"], "tlsClientConfig": tls});
            let secret = json!({
                "apiVersion": "v1", "kind": "Secret",
                "metadata": {"name": name, "namespace": "argocd", "labels": {"argocd.argoproj.io/secret-type": "cluster"}},
                "stringData": {"name": name, "server": cluster["server"], "config": config.to_string()},
            });
            fleet.apply("hub", &secret.to_string());
        }
    }
}

/// Returns the kubeconfig for the cluster's controller.
fn install(fleet: &Fleet, cluster: &str) -> PathBuf {
    let manifests = root().join("e2e/gitops/argo_cd.yaml");
    let health = root().join("deploy/argocd/health.yaml");
    for command in [
        format!("apply --server-side -f {}", manifests.display()),
        format!(
            "-n argocd patch configmap argocd-cm --patch-file {}",
            health.display()
        ),
    ] {
        fleet.kubectl(cluster, &command);
    }
    eventually("the cluster accepts an AppProject", || {
        fleet
            .try_kubectl(cluster, "apply --server-side -f -", Some(PROJECT))
            .is_ok()
    });
    fleet.account_of(cluster, "argocd", "argocd-application-controller")
}

fn namespace(folder: &Folder) -> &str {
    folder.namespace.as_deref().unwrap_or("argocd")
}

fn application(folder: &Folder) -> String {
    format!("application {} -n {}", folder.name, namespace(folder))
}

impl Tool for ArgoCd {
    fn keep_mark(&self) -> &'static str {
        "argocd.argoproj.io/sync-options: 'Prune=false,Delete=false'"
    }

    /// An automated sync writes the same `operation`. Only a replace retries, so a row sees how each sync ends.
    fn sync(&self, fleet: &Fleet, folder: &Folder, objects: &[Value]) {
        let repository = format!("{}/{}/{}", self.dir.display(), folder.cluster, folder.name);
        let revision = run("sh", &["-ec", COMMIT, &repository], &yaml(objects)).unwrap();
        let revision = revision.trim();
        // To validate, the controller parses the API's schemas for each sync, with more than half of its CPU time.
        let mut options = vec!["Validate=false"];
        if let Setting::SyncOption(option) = folder.setting {
            options.push(option);
        }
        let mut application = json!({
            "apiVersion": "argoproj.io/v1alpha1",
            "kind": "Application",
            "metadata": {
                "name": folder.name,
                "namespace": namespace(folder),
                "finalizers": ["resources-finalizer.argocd.argoproj.io"],
            },
            "spec": {
                "project": "default",
                "source": {"repoURL": format!("file://{repository}"), "path": ".", "targetRevision": revision},
                "destination": {"server": "https://kubernetes.default.svc"},
            },
            "operation": {"sync": {
                "revision": revision,
                "prune": true,
                "syncOptions": options,
                "syncStrategy": {"hook": {"force": folder.setting == Setting::Force}},
            }},
        });
        // A replace reads an object's version and then writes, so it conflicts with any controller's status write in
        // between. An automated sync has these retries.
        if folder.setting == Setting::SyncOption("Replace=true") {
            application["operation"]["retry"] = json!({"limit": 5});
        }
        fleet.apply(folder.cluster, &application.to_string());
    }

    fn delete(&self, fleet: &Fleet, folder: &Folder) {
        fleet.kubectl(
            folder.cluster,
            &format!("delete {} --wait=false", application(folder)),
        );
    }

    fn progress(&self, fleet: &Fleet, folder: &Folder) -> Progress {
        // The controller removes `operation` when the sync has ended.
        let path = "{.metadata.deletionTimestamp}{.operation.sync.revision}|{.status.operationState.phase}|\
                    {.status.operationState.message}{.status.conditions[*].message}";
        let state = fleet.get(folder.cluster, &application(folder), path);
        if state.is_empty() || state.starts_with("|Succeeded|") {
            Progress::Succeeded
        } else if state.starts_with('|') {
            Progress::Failed(state)
        } else {
            Progress::Running(state)
        }
    }
}

impl Drop for ArgoCd {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let script = r#"grep -v '"level":"info"' *.log | cut -c-300 | tail -n 30 >&2"#;
            drop(
                Command::new("sh")
                    .args(["-c", script])
                    .current_dir(&self.dir)
                    .status(),
            );
        }
    }
}
