//! Code that the commands for member clusters share, including joining.

pub mod cleanup;
pub mod join;
pub mod simulated;
pub mod taint;

use windlass_api::member::MemberCluster;
use windlass_client::{Failure, api_failure};
use windlass_cluster::Writer;

/// The MemberCluster with that name, if it exists.
pub async fn cluster(hub: &Writer, name: &str) -> Result<Option<MemberCluster>, Failure> {
    let found = hub.get(None, name).await;
    found.map_err(|error| api_failure("reading the MemberCluster", &error))
}
