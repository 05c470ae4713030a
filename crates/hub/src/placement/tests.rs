use std::sync::Arc;
use std::time::Duration;

use prometheus::Registry;
use serde_json::json;
use windlass_aggregator::StatusForm;
use windlass_api::ObjectKey;
use windlass_api::scoped::Placement;
use windlass_cluster::discovery::Discovery;
use windlass_cluster::events::Events;
use windlass_cluster::requests::RequestCounter;
use windlass_cluster::{CacheSet, Writer, clock};
use windlass_plan::selection::error::SelectError;
use windlass_plan::selection::rules::ApiFilter;

use crate::contents::Contents;
use crate::members::{MemberPolicy, Members};
use crate::observe::Observer;
use crate::placement::actor::Actor;
use crate::queues::Queues;
use crate::select::{Resources, SelectionCaller};
use crate::world::World;

/// An actor whose API server does not answer.
pub(super) fn actor(server: &str, registry: &Registry, caches: &CacheSet) -> Actor {
    clock::install_crypto();
    let config = kube::Config::new(server.parse().unwrap());
    let client = kube::Client::try_from(config).unwrap();
    let queues = Queues::default();
    let events = Events::silent().unwrap();
    let observer = Observer::new(registry, &queues, events).unwrap();
    let world = World::start(&client, caches, queues, observer);
    let writer = Writer::new(client.clone(), "windlass");
    let policy = MemberPolicy {
        unhealthy_threshold: Duration::from_secs(60),
        force_delete_wait: Duration::from_secs(60),
        profiles: false,
    };
    let requests = RequestCounter::new(registry).unwrap();
    let filter = Arc::new(ApiFilter::default());
    let members = Members::new(
        world.clone(),
        writer.clone(),
        requests,
        policy,
        Default::default(),
        registry,
    )
    .unwrap();
    Actor::new(
        world.clone(),
        writer.clone(),
        Contents::new(world, writer, Arc::clone(&filter)),
        Resources::new(
            SelectionCaller::Hub,
            client.clone(),
            Discovery::new(client),
            ApiFilter::default(),
            Arc::new(|_| ()),
        ),
        members,
        StatusForm::default(),
        filter,
    )
}

fn rolled_up(registry: &Registry) -> u64 {
    let families = registry.gather();
    let name = "windlass_status_rollups_total";
    let family = families.iter().find(|family| family.name() == name);
    family.unwrap().get_metric()[0].get_counter().get_value() as u64
}

/// A rollout causes many reconciles while the status write is delayed. None of them computes the status.
#[tokio::test(start_paused = true)]
async fn status_is_not_computed_while_its_write_is_delayed() {
    let registry = Registry::new();
    let caches = CacheSet::default();
    let actor = actor("http://127.0.0.1:1", &registry, &caches);
    let placement: Placement = serde_json::from_value(json!({
        "metadata": {"name": "web", "generation": 1}, "spec": {"resourceSelectors": []}}))
    .unwrap();
    let placement = Arc::new(placement);
    let key = ObjectKey::of(&*placement);
    actor.record_status_write(&key, 1024 * 1024, Duration::ZERO);
    let before = rolled_up(&registry);
    for _ in 0..100 {
        let mut state = actor.state_from_caches(&placement);
        let waits = |timer: &Duration| *timer > Duration::from_secs(3);
        assert!(state.timers.iter().any(waits));
        assert!(actor.plan(&mut state).await.status.is_none());
        state.observed.unselected = Some(SelectError::User("down".to_owned()));
        assert!(actor.plan(&mut state).await.status.is_none());
    }
    assert_eq!(rolled_up(&registry), before);
    clock::sleep(Duration::from_secs(4)).await;
    let mut state = actor.state_from_caches(&placement);
    let status = actor.plan(&mut state).await.status.unwrap();
    let written = actor.write_status(&placement, status).await;
    assert!(written.is_err(), "nobody takes it");
    assert_eq!(rolled_up(&registry), before + 1);
    caches.stop();
}
