//! The hub crashes at every write of a placement's lifecycle, and at random moments of a rollout.

use windlass_tests::deaths::{ALONE, Deaths, Mortal, alone};
use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, Group, eventually, fleets, manifests, scenarios};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
/// How often the hub is killed during a rollout.
const KILLS: usize = 30;
/// The number of writes between two crashes. The lifecycle is repeated with different offsets for the first crash.
pub(crate) const STRIDE: usize = 8;
/// A lower bound on the number of writes in a placement's lifecycle.
const WRITES: usize = 40;

/// An existing namespace, with one object that is adopted and others that are created. Another suite tests the deletion
/// of a created namespace, which takes seconds.
fn content(value: &str) -> String {
    format!(
        "
{{apiVersion: v1, kind: Namespace, metadata: {{name: kept}}}}
---
{{apiVersion: v1, kind: ConfigMap, metadata: {{name: old, namespace: kept}}, data: {{v: '{value}'}}}}
---
{{apiVersion: v1, kind: ConfigMap, metadata: {{name: new, namespace: kept}}, data: {{v: '{value}'}}}}
---
{{apiVersion: v1, kind: Service, metadata: {{name: s, namespace: kept}}, spec: {{selector: {{a: b}}, ports: [{{port: 80}}]}}}}
---
{{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {{name: web}}}}
"
    )
}

/// A placement on these clusters, which keeps no old versions.
fn placement(clusters: &[&str]) -> String {
    Placement::new("web")
        .select(&manifests::selector("Namespace", "kept"))
        .also_select(
            "{group: rbac.authorization.k8s.io, version: v1, kind: ClusterRole, name: web}",
        )
        .on(clusters)
        .spec("revisionHistoryLimit: 1")
        .strategy("rollingUpdate: {maxUnavailable: 100%, unavailablePeriodSeconds: 1}, applyStrategy: {whenToTakeOver: Always}")
        .yaml()
}

/// Whether these clusters have this version, and the status says so.
fn runs(fleet: &Fleet, value: &str, members: &[&str]) -> bool {
    let available = "{.status.conditions[?(@.type==\"ClusterResourcePlacementAvailable\")].status}";
    let shown =
        "{.status.observedResourceIndex}/{.status.placementStatuses[*].observedResourceIndex}";
    let has = |member: &&str| {
        let cm = "{.items[*].data.v}";
        let all = fleet.get(member, "cm new old -n kept", cm);
        all == format!("{value} {value}")
    };
    members.iter().all(has)
        && fleet.get("hub", "crp web", available) == "True"
        && fleet
            .get("hub", "crp web", shown)
            .split_once('/')
            .is_some_and(|(all, each)| {
                each.split(' ').count() == members.len() && each.split(' ').all(|one| one == all)
            })
}

/// Whether the created objects are gone from a cluster, and the adopted one is released.
fn is_left_alone(fleet: &Fleet, member: &str) -> bool {
    let adopted = "{.metadata.ownerReferences}{.metadata.labels}";
    let created = [
        "cm new -n kept",
        "svc s -n kept",
        "clusterrole web",
        "appliedwork web-work",
    ];
    created
        .iter()
        .all(|what| fleet.get(member, what, "{.metadata.name}").is_empty())
        && fleet.get(member, "cm old -n kept", "{.metadata.name}") == "old"
        && fleet.get(member, "cm old -n kept", adopted).is_empty()
}

fn labelled_latest(fleet: &Fleet) -> usize {
    let latest = "crs -l kubernetes-fleet.io/is-latest-snapshot=true";
    let names = fleet.get("hub", latest, "{.items[*].metadata.name}");
    names.split_whitespace().count()
}

/// Runs one lifecycle of a placement, and returns the number of crashes or lost responses.
fn live(fleet: &Fleet, deaths: Deaths) -> usize {
    fleet.apply("hub", &content("1"));
    let mut hub = Mortal::start(fleet, deaths);
    fleet.apply("hub", &placement(&MEMBERS));
    hub.survive("it runs", || runs(fleet, "1", &MEMBERS));
    // This change rolls out, prunes an object, expires a snapshot and deselects a cluster.
    fleet.apply("hub", &content("2"));
    fleet.kubectl("hub", "delete svc s -n kept");
    fleet.apply("hub", &placement(&MEMBERS[..1]));
    hub.survive("it has rolled", || {
        runs(fleet, "2", &MEMBERS[..1])
            && fleet
                .get(MEMBERS[0], "svc s -n kept", "{.metadata.name}")
                .is_empty()
            && is_left_alone(fleet, MEMBERS[1])
    });
    hub.survive("one snapshot is the latest", || labelled_latest(fleet) == 1);
    fleet.kubectl("hub", "delete crp web --wait=false");
    hub.survive("nothing of it is left on the hub", || {
        let names = "{.items[*].metadata.name}";
        fleet.get("hub", "crp", names).is_empty()
            && fleet.get("hub", "crb,crs,csps", names).is_empty()
    });
    for member in MEMBERS {
        assert!(is_left_alone(fleet, member), "{deaths:?}: {member}");
    }
    let died = hub.count();
    println!("{deaths:?}: {died}");
    died
}

pub(crate) fn tests() -> Vec<Group> {
    let every = scenarios! { || set_up(Fleet::up("crash", MEMBERS.len()));
        placement_lifecycle_survives_a_crash_after_every_write,
    };
    // These send the same writes. Only the hub's work in progress differs.
    let mut walks = scenarios! { || set_up(Fleet::simulated("crash", MEMBERS.len())); };
    for deaths in strides() {
        walks = walks.then(&name_of(deaths), &[], move |fixture| {
            let died = live(&fixture.fleet, deaths);
            assert!(died > WRITES / STRIDE / 2, "died {died} times");
        });
    }
    vec![
        every.after_each(foreign_objects_are_untouched).build(),
        walks.after_each(foreign_objects_are_untouched).build(),
        scenarios! { rollout_survives_hub_kills_at_random_moments }.build(),
    ]
}

/// Crash schedules that let the hub make several writes, so that it has work in progress when it crashes.
fn strides() -> Vec<Deaths> {
    let life = |(mode, first)| Deaths {
        mode,
        first,
        next: STRIDE,
    };
    // A crash before a write differs from a crash after the previous one only for concurrent writes. So one lifecycle
    // is enough for `before`, and one for `lost`.
    if !is_full() {
        let after = (1..=STRIDE).step_by(2).map(|first| ("after", first));
        return after
            .chain([("before", 1), ("lost", 2)])
            .map(life)
            .collect();
    }
    [("after", 1), ("before", 1), ("lost", 2)]
        .into_iter()
        .flat_map(|(mode, from)| (from..from + STRIDE).map(move |first| life((mode, first))))
        .collect()
}

/// Whether to try every offset, which takes much longer.
fn is_full() -> bool {
    std::env::var_os("WINDLASS_TEST_FULL").is_some()
}

/// Crash schedules for every mode and offset. Empty unless `WINDLASS_TEST_FULL=1` is set.
pub(crate) fn full_strides() -> impl Iterator<Item = Deaths> {
    let modes = ["after", "before", "lost"].into_iter();
    modes.filter(|_| is_full()).flat_map(|mode| {
        (1..=STRIDE).map(move |first| Deaths {
            mode,
            first,
            next: STRIDE,
        })
    })
}

/// The name of the test for a crash schedule.
pub(crate) fn name_of(Deaths { mode, first, next }: Deaths) -> String {
    match mode {
        "lost" => format!("hub_survives_lost_response_to_write_{first}_then_every_{next}"),
        _ => format!("hub_recovers_from_crash_{mode}_write_{first}_then_every_{next}"),
    }
}

struct Fixture {
    fleet: Fleet,
    /// For each member, the version of an object that no placement selects.
    foreign: Vec<String>,
}

fn set_up(fleet: Fleet) -> Fixture {
    let fleet = fleets::install_crds(fleet);
    let mut foreign = Vec::new();
    for member in MEMBERS {
        fleet.join(member);
        fleet.apply(member, BEFORE);
        foreign.push(fleet.get(member, "cm foreign -n kept", "{.metadata.resourceVersion}"));
    }
    // The first contact with a cluster causes writes that are unrelated to placements. Let them happen now.
    let hub = alone(&fleet, None);
    eventually("the members have joined", || {
        let healthy = "{.items[*].status.conditions[?(@.type==\"Healthy\")].status}";
        fleet.get("hub", "cluster", healthy) == "True True"
    });
    drop(hub);
    Fixture { fleet, foreign }
}

/// Each hub process crashes after its first write.
fn placement_lifecycle_survives_a_crash_after_every_write(fixture: &Fixture) {
    let deaths = Deaths {
        mode: "after",
        first: 1,
        next: 1,
    };
    let died = live(&fixture.fleet, deaths);
    assert!(died > WRITES, "died {died} times");
}

fn foreign_objects_are_untouched(Fixture { fleet, foreign }: &mut Fixture) {
    for (member, version) in MEMBERS.iter().zip(foreign) {
        assert_eq!(
            fleet.get(member, "cm foreign -n kept", "{.metadata.resourceVersion}"),
            *version,
            "what is not selected is not touched"
        );
    }
}

/// The hub is killed at pseudo-random moments while changes roll out. The delays are the same in each run.
fn rollout_survives_hub_kills_at_random_moments() {
    let fleet = Fleet::up("instants", 2);
    let members = MEMBERS;
    let crds = fleet.windlass(&["crds"]).unwrap();
    fleet.apply("hub", &crds);
    members.iter().for_each(|member| fleet.join(member));
    let foreign = "{apiVersion: v1, kind: Namespace, metadata: {name: foreign}}";
    let mut versions = Vec::new();
    for member in members {
        fleet.apply(member, foreign);
        versions.push(fleet.get(member, "ns foreign", "{.metadata.resourceVersion}"));
    }
    fleet.apply("hub", &content("0"));
    fleet.apply("hub", &placement(&members));
    let mut instant = 7_u64;
    for kill in 1..=KILLS {
        // Every third process is killed during its start.
        let hub = match kill % 3 {
            0 => fleet.spawn_hub(&ALONE),
            _ => alone(&fleet, None),
        };
        fleet.apply("hub", &content(&kill.to_string()));
        // Knuth's linear congruential generator. Its upper bits are the most random.
        instant = instant
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        std::thread::sleep(std::time::Duration::from_millis((instant >> 33) % 600));
        drop(hub);
    }
    let last = KILLS.to_string();
    let hub = alone(&fleet, None);
    eventually("the last change is everywhere, and that is said", || {
        runs(&fleet, &last, &members)
    });
    eventually("one snapshot is the latest", || {
        labelled_latest(&fleet) == 1
    });
    for (member, version) in members.iter().zip(versions) {
        assert_eq!(
            fleet.get(member, "ns foreign", "{.metadata.resourceVersion}"),
            version,
            "what is not selected is not touched"
        );
    }
    // Also kill the hub during the deletion.
    fleet.kubectl("hub", "delete crp web --wait=false");
    drop(hub);
    let hub = alone(&fleet, None);
    fleet.kubectl("hub", "wait --for=delete crp/web --timeout=60s");
    assert_eq!(
        fleet.get("hub", "crb,crs,csps", "{.items[*].metadata.name}"),
        ""
    );
    for member in members {
        for what in ["appliedwork web-work", "clusterrole web", "ns kept"] {
            assert_eq!(fleet.get(member, what, "{..metadata.name}"), "", "{what}");
        }
    }
    drop(hub);
}

/// The existing objects on the members: a namespace with one object that is adopted, and one that is not selected.
const BEFORE: &str = r"
{apiVersion: v1, kind: Namespace, metadata: {name: kept}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: old, namespace: kept}, data: {v: '0'}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: foreign, namespace: kept}, data: {v: '0'}}
";
