//! Regression tests that need more than a script: they replay past failures step by step.

use std::sync::Arc;
use std::time::Duration;

use windlass_cluster::clock;
use windlass_simulator::Workloads;

use crate::alone;
use crate::fleet::{HUB, Template};
use crate::oracle::view;
use crate::script::Script;
use crate::world::World;

pub(crate) async fn until(what: &str, mut is_so: impl FnMut() -> bool) {
    for _ in 0..60_000 {
        if is_so() {
            return;
        }
        clock::sleep(Duration::from_millis(10)).await;
    }
    panic!("{what}: in vain");
}

async fn take(world: &mut World, steps: &str) {
    for step in steps.replace(", ", "\n").parse::<Script>().unwrap().steps {
        world.take(step).await;
    }
}

async fn until_ready(world: &World) {
    let stage = &world.stage;
    until("all have it", || {
        stage.oracle.lack(&stage.fleet, "web").is_none()
    })
    .await;
}

/// Plays a scene and the ending with an app for three members, in push mode and with agents.
fn in_both_modes(scene: impl AsyncFn(&mut World) + Copy + Send + 'static) {
    let template = Arc::new(Template::new());
    for delivery in ["push", "agent"] {
        let script = format!("given member delivery={delivery}\n").repeat(3) + "given web late";
        let template = Arc::clone(&template);
        let played = alone(async move || {
            let is_loud = std::env::var_os("WINDLASS_LOUD").is_some();
            let mut world = World::new(&template, &script.parse().unwrap(), is_loud);
            world.begin().await;
            scene(&mut world).await;
            Ok(world.end().await.verdicts.violations)
        });
        assert_eq!(played, Ok(Vec::new()), "{delivery}");
    }
}

/// The status used to show the index of a version that no cluster got.
#[test]
fn status_never_claims_a_version_that_failed_to_render() {
    for quality in ["bad-override", "bad-envelope"] {
        in_both_modes(async move |world| {
            take(world, "web place").await;
            until_ready(world).await;
            take(world, &format!("web publish quality={quality}")).await;
            until("the status reports the fault", || {
                let placement = view::placement(world.stage.fleet.server(HUB), "web").unwrap();
                placement["status"]
                    .to_string()
                    .contains("nothing was changed on the cluster")
            })
            .await;
        });
    }
}

/// The restored claim has the signature of an earlier hub process. The hub used to mistake that for a copy of itself.
#[test]
fn restored_member_is_not_mistaken_for_claimed_by_another_hub() {
    in_both_modes(async |world| {
        take(world, "web place").await;
        until_ready(world).await;
        // Kill the hub, so that the next process signs the claim.
        take(world, "fleet back-up, fleet crash writes=0").await;
        for _ in 0..2 {
            take(world, "web publish quality=good").await;
            until_ready(world).await;
        }
        take(world, "member-2 restore").await;
    });
}

/// The restored bindings say that two clusters are available, and nothing about the third. The hub used to assume that
/// only the third was in progress, and updated it while another one was unavailable.
#[test]
fn hub_restored_during_a_rollout_respects_max_unavailable() {
    in_both_modes(async |world| {
        take(world, "member-3 fail how=hangs seconds=999, web place, web await member=1, web await member=2").await;
        take(
            world,
            "fleet wait seconds=5, fleet back-up, member-3 recover",
        )
        .await;
        until_ready(world).await;
        let (fleet, oracle) = (world.stage.fleet.clone(), Arc::clone(&world.stage.oracle));
        for member in fleet.members() {
            fleet.server(member).set_workloads(Workloads {
                ready_after: Some(Duration::from_secs(60)),
                ..Workloads::default()
            });
        }
        take(world, "web publish quality=good").await;
        let wish = oracle.wish("web").unwrap();
        until("two have the next version", || {
            let copies = view::copies(&fleet, &wish);
            copies
                .values()
                .filter(|it| it.version.image == wish.image().tag)
                .count()
                == 2
        })
        .await;
        take(world, "fleet restore seconds=0").await;
    });
}

/// A user edits a Deployment, and then deletes the ConfigMap that it needed. The hub used to see these in any order.
#[test]
fn deletion_never_overtakes_an_earlier_edit_of_another_kind() {
    in_both_modes(async |world| {
        take(world, "web place").await;
        until_ready(world).await;
        world
            .stage
            .net
            .lag(HUB, "deployments", Duration::from_secs(3));
        take(world, "web publish quality=good, web drop-config").await;
        until_ready(world).await;
        let hub = world.stage.fleet.server(HUB);
        let snapshots = view::of_both_scopes(hub, "resourcesnapshots");
        let contents = snapshots.iter().map(|snapshot| {
            let mut objects = Vec::from_iter(view::items(&snapshot["spec"]["selectedResources"]));
            objects.retain(|it| view::name_of(it) == "app");
            let of = |kind: &str| objects.iter().find(|it| it["kind"] == kind);
            let image = of("Deployment").map(|it| view::image_of(it));
            (image, of("ConfigMap").is_some())
        });
        let latest = world.stage.oracle.wish("web").unwrap().image().tag;
        assert_eq!(
            Vec::from_iter(contents),
            [(Some(1), true), (Some(latest), false)]
        );
    });
}

/// The cause used to appear only when the rollout timed out.
#[test]
fn member_that_refuses_all_writes_is_reported_once() {
    in_both_modes(async |world| {
        take(world, "web place").await;
        until_ready(world).await;
        for member in ["member-1", "member-2", "member-3"] {
            take(world, &format!("{member} fail how=refuses seconds=400")).await;
        }
        take(world, "web publish quality=good, fleet wait seconds=25").await;
        let stage = world.stage.clone();
        let placement = || view::placement(stage.fleet.server(HUB), "web").unwrap();
        let reported = placement();
        let ready = view::find(&reported["status"], "Ready");
        assert!(
            ready.to_string().contains("failed calling webhook"),
            "{ready}"
        );
        let changes = stage.net.changes();
        take(world, "fleet wait seconds=300").await;
        assert_eq!(stage.net.changes(), changes);
        until_ready(world).await;
    });
}
