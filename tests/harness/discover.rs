//! Runs `windlass discover`, and writes the objects of Cluster API and Argo CD that it reads.

use std::path::{Path, PathBuf};

use k8s_openapi::ByteString;
use serde_json::{Value, json};

use crate::{Fleet, HubProcess, eventually, root};

/// A Secret with these entries.
#[must_use]
pub fn secret(metadata: &Value, entries: &[(&str, &str)]) -> String {
    let mut secret = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": metadata });
    for (key, text) in entries {
        secret["data"][key] = json!(ByteString(text.as_bytes().to_vec()));
    }
    secret.to_string()
}

/// A cluster Secret of Argo CD in the namespace `argocd`, with the label `fleet=true`.
#[must_use]
pub fn argo_secret(name: &str, entries: &[(&str, &str)]) -> String {
    let labels = json!({ "argocd.argoproj.io/secret-type": "cluster", "fleet": "true" });
    let metadata = json!({ "name": name, "namespace": "argocd", "labels": labels });
    secret(&metadata, entries)
}

impl Fleet {
    /// Installs the account of `deploy/discover` on the hub, with its rights for agents. It may read sources in the
    /// namespace `argocd`. Returns its kubeconfig.
    ///
    /// # Panics
    /// If the API server rejects a manifest.
    #[must_use]
    pub fn install_discover(&self) -> PathBuf {
        drop(self.hub_kubeconfig());
        self.apply(
            "hub",
            "{apiVersion: v1, kind: Namespace, metadata: {name: argocd}}",
        );
        for folder in ["deploy/discover", "deploy/discover-agents"] {
            let folder = root().join(folder);
            self.kubectl(
                "hub",
                &format!("apply --server-side -k {}", folder.display()),
            );
        }
        self.account("windlass-discover")
    }

    /// Starts `windlass discover`. Doesn't wait until it is ready.
    #[must_use]
    pub fn spawn_discover(
        &self,
        kubeconfig: &Path,
        flags: &str,
        variables: &[(&str, &str)],
    ) -> HubProcess {
        let flags: Vec<&str> = flags.split_whitespace().collect();
        self.spawn("discover", kubeconfig, &flags, variables)
    }

    /// The combined log of all processes of `windlass discover`.
    #[must_use]
    pub fn discover_log(&self) -> String {
        std::fs::read_to_string(self.dir.join("discover.log")).unwrap_or_default()
    }

    /// The administrator's kubeconfig of a control plane.
    ///
    /// # Panics
    /// If there is no such control plane.
    #[must_use]
    pub fn admin_config(&self, plane: &str) -> Value {
        let text = std::fs::read_to_string(self.kubeconfig(plane)).expect("it was written");
        windlass_files::yaml::read(&text).expect("it is YAML")
    }

    /// The keys `server` and `config` of Argo CD's Secret for a control plane.
    #[must_use]
    pub fn argo_access(&self, plane: &str) -> (String, Value) {
        let admin = self.admin_config(plane);
        let (cluster, user) = (&admin["clusters"][0]["cluster"], &admin["users"][0]["user"]);
        let config = json!({
            "bearerToken": user["token"],
            "tlsClientConfig": {
                "insecure": false,
                "caData": cluster["certificate-authority-data"],
                "certData": user["client-certificate-data"],
                "keyData": user["client-key-data"],
            },
        });
        (
            cluster["server"].as_str().unwrap_or_default().to_owned(),
            config,
        )
    }

    /// Adds a control plane to Argo CD on the hub, in the Secret `secret` and under `name`.
    pub fn add_to_argo(&self, secret: &str, name: &str, plane: &str) {
        let (server, config) = self.argo_access(plane);
        let entries = [
            ("name", name),
            ("server", &server),
            ("config", &config.to_string()),
        ];
        self.apply("hub", &argo_secret(secret, &entries));
    }

    /// Waits until a MemberCluster's condition has a reason.
    ///
    /// # Panics
    /// If the wait times out.
    pub fn await_reason(&self, cluster: &str, type_: &str, reason: &str) {
        let path = format!("{{.status.conditions[?(@.type==\"{type_}\")].reason}}");
        self.await_discover(
            &format!("{type_} of {cluster} has the reason {reason}"),
            || self.get("hub", &format!("membercluster {cluster}"), &path) == reason,
        );
    }

    /// Waits for an event about a source, and returns the notes of all such events.
    ///
    /// # Panics
    /// If the wait times out.
    pub fn await_source_event(&self, plane: &str, source: &str, reason: &str) -> String {
        let mut notes = String::new();
        self.await_discover(&format!("{source} has the event {reason}"), || {
            let events = self.kubectl(plane, "get events.events.k8s.io -A -o json");
            let events: Value = events.parse().unwrap_or_default();
            let events = events["items"].as_array().into_iter().flatten();
            let found =
                events.filter(|it| it["regarding"]["name"] == source && it["reason"] == reason);
            notes = found.filter_map(|it| it["note"].as_str()).collect();
            !notes.is_empty()
        });
        notes
    }

    /// Like [`eventually`], and prints the log if the wait times out.
    ///
    /// # Panics
    /// If the wait times out.
    pub fn await_discover(&self, what: &str, holds: impl FnMut() -> bool) {
        let wait = std::panic::AssertUnwindSafe(|| eventually(what, holds));
        assert!(
            std::panic::catch_unwind(wait).is_ok(),
            "not in time: {what}\n{}",
            self.discover_log()
        );
    }
}
