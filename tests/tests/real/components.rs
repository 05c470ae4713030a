//! `crates/component` on a real control plane: controllers in this process, of kinds that the suite defines, and
//! what a user sees of them through the API.
#![allow(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    reason = "a test that can't go on fails, and one that measures has a clock"
)]

mod bed;
mod deaths;
mod deletion;
mod input;
mod log;
mod policies;
mod rest;
mod rows;
mod site;
mod thing;
mod waves;

use std::sync::Arc;

use bed::Bed;
use tokio::task::JoinSet;
use windlass_tests::Fleet;

#[test]
fn components_live_on_a_real_cluster() {
    log::keep();
    let fleet = Fleet::up("components", 1);
    // Every case has names of its own, so that they run beside each other.
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async {
        let bed = Arc::new(Bed::new(&fleet.kubeconfig("member-1")).await);
        let mut cases = JoinSet::new();
        rows::all(&bed, &mut cases);
        // Those measure time, and have the cluster for themselves.
        let mut failed = finished(&mut cases).await;
        policies::all(&bed, &mut cases);
        waves::all(&bed, &mut cases);
        deletion::all(&bed, &mut cases);
        deaths::all(&bed, &mut cases);
        input::all(&bed, &mut cases);
        let kubeconfig = fleet.kubeconfig("member-1");
        let (of_site, in_site) = (Arc::clone(&bed), kubeconfig.clone());
        cases.spawn(async move { site::the_example_lives(&of_site, &in_site).await });
        failed += finished(&mut cases).await;
        assert_eq!(failed, 0, "cases failed; what they say stands above");
        deletion::an_api_without_a_server(&bed).await;
        rest::nothing_is_written_at_rest(&bed).await;
        rest::a_start_over_a_settled_world_writes_nothing(&bed).await;
        rest::no_secret_is_told(&bed).await;
    });
}

/// Waits for cases; how many have failed.
async fn finished(cases: &mut JoinSet<()>) -> usize {
    let mut failed = 0;
    while let Some(case) = cases.join_next().await {
        failed += usize::from(case.is_err());
    }
    failed
}
