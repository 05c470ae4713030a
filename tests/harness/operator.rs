//! Installs and runs the operator of Runtimes, as a user would.

use std::path::{Path, PathBuf};

use crate::{Fleet, HubProcess, root};

impl Fleet {
    /// Installs `deploy/operator` on a control plane.
    ///
    /// # Panics
    /// If the API server rejects a manifest.
    pub fn install_operator(&self, plane: &str) {
        let folder = root().join("deploy/operator");
        self.kubectl(
            plane,
            &format!(
                "apply --server-side --force-conflicts -k {}",
                folder.display()
            ),
        );
    }

    /// A kubeconfig for the operator's account, which has only the rights of `deploy/operator`.
    ///
    /// # Panics
    /// If the operator is not installed.
    #[must_use]
    pub fn operator_kubeconfig(&self, plane: &str) -> PathBuf {
        self.account_of(plane, "runtime-operator", "windlass-operator")
    }

    /// Starts an operator with its own account. Doesn't wait until it is ready.
    ///
    /// # Panics
    /// If the process doesn't start.
    #[must_use]
    pub fn spawn_operator(
        &self,
        plane: &str,
        flags: &[&str],
        variables: &[(&str, &str)],
    ) -> HubProcess {
        self.spawn_operator_as(&self.operator_kubeconfig(plane), flags, variables)
    }

    /// Like [`Self::spawn_operator`], with another kubeconfig.
    ///
    /// # Panics
    /// If the process doesn't start.
    #[must_use]
    pub fn spawn_operator_as(
        &self,
        kubeconfig: &Path,
        flags: &[&str],
        variables: &[(&str, &str)],
    ) -> HubProcess {
        self.spawn("operator", kubeconfig, flags, variables)
    }

    /// The combined log of all operator processes.
    #[must_use]
    pub fn operator_log(&self) -> String {
        std::fs::read_to_string(self.dir.join("operator.log")).unwrap_or_default()
    }
}
