//! The kubeconfig of `--hub-kubeconfig`, and the files that it names. The kubelet replaces mounted files without any
//! notification, so the agent compares their content.

use std::path::{Path, PathBuf};

use kube::config::{AuthInfo, Kubeconfig};
use serde_json::json;
use windlass_status::digest::Digest;

/// One version of the files.
pub(super) struct MountedKubeconfig {
    config: Kubeconfig,
    /// The digest of the kubeconfig itself.
    pub digest: Digest,
    /// The files that it names, with their digests.
    named: Vec<(PathBuf, Option<Digest>)>,
    /// The token that the kubeconfig itself contains.
    pub token: Option<String>,
}

impl MountedKubeconfig {
    /// Reads the files, or says why that is impossible.
    pub(super) fn read(path: &Path) -> Result<Self, String> {
        // The digest comes first, so that a change during this call is noticed later.
        let bytes = std::fs::read(path).map_err(|error| match error.kind() {
            std::io::ErrorKind::NotFound => "it does not exist".to_owned(),
            _ => format!("it can't be read: {error}"),
        })?;
        // The parser's message may quote the text, which contains a secret.
        let mut config = Kubeconfig::read_from(path).map_err(|_| "it is not a kubeconfig")?;
        let token = current_user(&mut config)
            .and_then(|user| Some(json!(user)["token"].as_str()?.to_owned()));
        let clusters = config.clusters.iter().filter_map(|it| it.cluster.as_ref());
        let users = config
            .auth_infos
            .iter()
            .filter_map(|it| it.auth_info.as_ref());
        let files = users
            .flat_map(|user| [&user.token_file, &user.client_certificate, &user.client_key])
            .chain(clusters.map(|cluster| &cluster.certificate_authority));
        let named = files
            .flatten()
            .map(|file| (file.into(), digest(Path::new(file))));
        Ok(Self {
            digest: Digest::of_bytes(&bytes),
            named: named.collect(),
            config,
            token,
        })
    }

    /// Whether the files still have this content.
    pub(crate) fn is_current(&self, path: &Path) -> bool {
        digest(path) == Some(self.digest)
            && self
                .named
                .iter()
                .all(|(file, known)| digest(file) == *known)
    }

    /// Identifies the kubeconfig's token, from which all renewed ones derive.
    pub(crate) fn token_fingerprint(&self) -> Option<String> {
        Some(Digest::of_bytes(self.token.as_ref()?.as_bytes()).to_string())
    }

    /// The kubeconfig, with another token if one is given.
    pub(crate) fn with_token(&self, token: Option<&str>) -> Kubeconfig {
        let mut config = self.config.clone();
        if let (Some(token), Some(user)) = (token, current_user(&mut config)) {
            user.token = Some(token.to_owned().into());
        }
        config
    }
}

fn digest(path: &Path) -> Option<Digest> {
    Some(Digest::of_bytes(&std::fs::read(path).ok()?))
}

fn current_user(config: &mut Kubeconfig) -> Option<&mut AuthInfo> {
    let current = config.current_context.as_ref()?;
    let context = config.contexts.iter().find(|it| it.name == *current)?;
    let name = context.context.as_ref()?.user.as_ref()?;
    let user = config.auth_infos.iter_mut().find(|it| it.name == *name)?;
    user.auth_info.as_mut()
}
