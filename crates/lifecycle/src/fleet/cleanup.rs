//! Advice for a cluster that the hub no longer reaches.

use windlass_api::names::{HUB_NAMESPACE, SERVICE_ACCOUNT};

/// The commands that release the apps on a cluster and remove the hub's rights there. They delete no app.
pub(crate) fn cleanup_commands() -> String {
    format!(
        "  kubectl delete appliedworks --all --cascade=orphan\n  \
         kubectl delete clusterrolebinding,clusterrole {SERVICE_ACCOUNT}\n  \
         kubectl delete serviceaccount {SERVICE_ACCOUNT} -n {HUB_NAMESPACE} --ignore-not-found"
    )
}
