//! The flags for the address at which the hub reaches a member.

use std::path::PathBuf;

use url::Url;
use windlass_lifecycle::join::AddressOptions;

#[derive(clap::Args)]
pub(crate) struct AddressFlags {
    /// URL at which the hub reaches the member's API server. Default: the one that this flag set earlier, or else the
    /// one in the member's kubeconfig.
    #[arg(long, value_name = "URL", value_parser = parse_server_url)]
    server: Option<String>,
    /// PEM file with the certificate authority that the hub trusts at that address. Default: the one in the member's
    /// kubeconfig.
    #[arg(long, value_name = "FILE")]
    certificate_authority: Option<PathBuf>,
}

/// Parses `--server`. The URL appears in the cluster's status, so it must not contain credentials.
pub(super) fn parse_server_url(text: &str) -> Result<String, String> {
    let text = text.trim();
    let whole = match text.contains("://") {
        true => text.to_owned(),
        false => format!("https://{text}"),
    };
    let is_plain = |url: &Url| {
        matches!(url.scheme(), "https" | "http")
            && (url.username(), url.password()) == ("", None)
            && (url.query(), url.fragment()) == (None, None)
    };
    let url = Url::parse(&whole).ok().filter(is_plain);
    url.map(|url| url.as_str().trim_end_matches('/').to_owned())
        .ok_or_else(|| {
            "use a URL such as https://api.example.com:6443, without a user or query".into()
        })
}

impl AddressFlags {
    pub(crate) fn options(&self) -> AddressOptions {
        AddressOptions {
            server: self.server.clone(),
            certificate_authority: self.certificate_authority.clone(),
        }
    }

    pub(super) fn is_given(&self) -> bool {
        self.server.is_some() || self.certificate_authority.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_flag_accepts_only_urls_without_credentials() {
        for (text, expected) in [
            ("https://a.example:6443", Some("https://a.example:6443")),
            ("a.example:6443", Some("https://a.example:6443")),
            (" https://A.example/ ", Some("https://a.example")),
            (
                "https://a/k8s/clusters/c-1/",
                Some("https://a/k8s/clusters/c-1"),
            ),
            ("[fd00::1]:6443", Some("https://[fd00::1]:6443")),
            ("http://a:8080", Some("http://a:8080")),
            ("", None),
            ("https://", None),
            ("ftp://a", None),
            ("https://a:99999", None),
            ("https://user:secret@a", None),
            ("https://a?token=secret", None),
        ] {
            assert_eq!(parse_server_url(text).ok().as_deref(), expected, "{text}");
        }
    }
}
