//! The requests that the CLI and the dashboard share: rollbacks, histories, and actions on update runs.
//! All of them use the caller's credentials. The commands and `windlass_lifecycle` also share `kubernetes`, which
//! connects to a hub and waits for objects, and `stdio`, which prints progress.

pub mod checks;
pub mod decisions;
pub mod fleeting_marks;
pub mod history;
pub mod kubernetes;
pub mod lease;
mod log;
pub mod member_clusters;
pub mod member_credentials;
pub mod objects;
pub mod retry;
pub mod rollback;
pub mod runs;
pub mod stdio;
pub mod suggest;
pub mod version_diff;

use kube::Client;
use kube::config::Kubeconfig;
use prometheus::Registry;
use windlass_cluster::client::retrying;
use windlass_cluster::{ApiError, ConnectOptions, RequestCounter};

/// An error with a message for the user.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;

/// A client for the user's kubeconfig. It retries failed requests.
pub async fn connect(kubeconfig: Kubeconfig) -> Result<Client, Failure> {
    let requests = RequestCounter::new(&Registry::new())?;
    Ok(retrying(
        windlass_cluster::connect(kubeconfig, &ConnectOptions::new("cli"), &requests).await?,
    ))
}

/// An error that names the failed action and includes the server's message.
pub fn api_failure(doing: &str, error: &ApiError) -> Failure {
    let hint = match error {
        ApiError::Unauthorized(_) => "; the server rejected the kubeconfig's credentials",
        _ => "",
    };
    format!("{doing} failed: {}{hint}", error.message()).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unauthorized_error_mentions_the_credentials() {
        let text = api_failure(
            "asking the hub",
            &ApiError::Unauthorized("Unauthorized".into()),
        )
        .to_string();
        assert_eq!(
            text,
            "asking the hub failed: Unauthorized; the server rejected the kubeconfig's credentials"
        );
    }
}
