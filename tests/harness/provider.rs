//! A credential provider whose program prints prepared files.

use std::path::PathBuf;

use serde_json::{Value, json};

use crate::Fleet;

/// The provider `cloud`, which allows 127.0.0.1, and `elsewhere`, which has the same program and does not. Tokens seem
/// to have expired, so the program runs every five seconds.
pub struct Provider {
    folder: PathBuf,
}

impl Provider {
    /// Writes the file of providers. `key` is the variable that chooses the token.
    ///
    /// # Panics
    /// If the file can't be written.
    #[must_use]
    pub fn new(fleet: &Fleet, key: &str) -> Self {
        let folder = fleet.kubeconfig("hub").with_file_name("provider");
        std::fs::create_dir_all(&folder).expect("the folder can be made");
        let exec = json!({ "command": "cat", "args": [folder.join(key)] });
        let entry =
            |name, host| json!({ "name": name, "execConfig": exec, "allowedHosts": [host] });
        let file = json!({ "providers": [entry("elsewhere", "*.example.com"), entry("cloud", "127.0.0.1")] });
        std::fs::write(folder.join("providers.json"), file.to_string()).expect("it can be written");
        Self { folder }
    }

    /// The flag for the hub and for `discover`.
    #[must_use]
    pub fn flag(&self) -> String {
        format!(
            "--credential-providers-file={}",
            self.folder.join("providers.json").display()
        )
    }

    /// Lets the program print a token for this value of the key, or fail.
    ///
    /// # Panics
    /// If the file can't be written.
    pub fn issue(&self, key: &str, token: Option<&str>) {
        let status = json!({ "token": token, "expirationTimestamp": "2000-01-01T00:00:00Z" });
        let (draft, file) = (self.folder.join("draft"), self.folder.join(key));
        std::fs::write(&draft, json!({ "status": status }).to_string()).expect("it can be written");
        std::fs::rename(draft, file).expect("it can be renamed");
    }

    /// Creates the ServiceAccount `default/NAME` on a cluster, and returns a token.
    #[must_use]
    pub fn identity(fleet: &Fleet, plane: &str, name: &str) -> String {
        let metadata: Value = json!({ "name": name, "namespace": "default" });
        fleet.apply(
            plane,
            &json!({ "apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata })
                .to_string(),
        );
        let token = fleet.kubectl(plane, &format!("create token {name} -n default"));
        token.trim().to_owned()
    }
}
