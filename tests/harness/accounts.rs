//! The accounts that hubs and users run with.

use std::path::PathBuf;

use crate::{Fleet, eventually, root};

impl Fleet {
    /// Returns a kubeconfig for the hub with only the token of a ServiceAccount in `fleet-system`.
    ///
    /// # Panics
    /// If there is no such account.
    #[must_use]
    pub fn account(&self, name: &str) -> PathBuf {
        self.account_of("hub", "fleet-system", name)
    }

    /// Returns a kubeconfig for a control plane with only the token of a ServiceAccount.
    ///
    /// # Panics
    /// If there is no such account.
    #[must_use]
    pub fn account_of(&self, plane: &str, namespace: &str, name: &str) -> PathBuf {
        let token = self.kubectl(plane, &format!("create token {name} -n {namespace}"));
        let admin = std::fs::read_to_string(self.kubeconfig(plane)).expect("it was written");
        let mut config: serde_json::Value = windlass_files::yaml::read(&admin).expect("it is YAML");
        config["users"][0]["user"] = serde_json::json!({ "token": token.trim() });
        let path = self.kubeconfig(&format!("{plane}-{name}"));
        std::fs::write(&path, config.to_string()).expect("it can be written");
        path
    }

    /// The kubeconfig that hubs run with. Its account has only the rights of `deploy/base`, so every suite notices a
    /// missing right. A real API server also gets the guard rails.
    ///
    /// # Panics
    /// If the manifests can't be applied.
    #[must_use]
    pub fn hub_kubeconfig(&self) -> PathBuf {
        let path = self.kubeconfig("hub-windlass");
        if path.exists() {
            return path;
        }
        let folder = root().join("deploy/base");
        self.kubectl(
            "hub",
            &format!("apply --server-side -k {}", folder.display()),
        );
        if self.simulated.is_none() {
            self.install_guard_rails();
        }
        self.account("windlass")
    }

    /// The names of a control plane's API groups, with the core group.
    ///
    /// # Panics
    /// If they can't be read.
    #[must_use]
    pub fn api_groups(&self, plane: &str) -> Vec<serde_json::Value> {
        let apis: serde_json::Value = self
            .kubectl(plane, "get --raw /apis")
            .parse()
            .expect("it is JSON");
        let groups = apis["groups"].as_array().into_iter().flatten();
        groups
            .map(|it| it["name"].clone())
            .chain(["".into()])
            .collect()
    }

    /// Runs `during` while a ClusterRole has other rules. `edit` gets each rule.
    ///
    /// # Panics
    /// If there is no such role.
    pub fn with_rules(
        &self,
        plane: &str,
        role: &str,
        edit: impl FnMut(&mut serde_json::Value),
        during: impl FnOnce(),
    ) {
        let role = format!("clusterrole {role}");
        let set = |rules: &[serde_json::Value]| {
            let patch = serde_json::json!({ "rules": rules });
            self.kubectl(plane, &format!("patch {role} --type=merge -p {patch}"));
        };
        let before: Vec<serde_json::Value> =
            serde_json::from_str(&self.get(plane, &role, "{.rules}")).expect("the role has rules");
        let mut changed = before.clone();
        changed.iter_mut().for_each(edit);
        set(&changed);
        during();
        set(&before);
    }

    /// Installs the guard rails, and waits until the API server enforces the policy for the hub's account.
    fn install_guard_rails(&self) {
        let folder = root().join("deploy/guard-rails");
        self.kubectl(
            "hub",
            &format!("apply --server-side -k {}", folder.display()),
        );
        let probe = "create ns fleet-probe --dry-run=server --as=system:serviceaccount:fleet-system:windlass";
        eventually("the guard rails are in force", || {
            let answer = self.try_kubectl("hub", probe, None);
            answer.is_err_and(|error| error.contains("windlass-hub-itself"))
        });
    }
}
