//! Counts the moves in a fleet in which every twentieth cluster flaps. The class has the default `after` (5 minutes)
//! and `returnAfter` (10 minutes).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use windlass_cluster::clock;
use windlass_cluster::simulated::{self, Process, Wire};
use windlass_simulator::Server;

use crate::apps::{annotate, label, path_of, placement, rolling, write_class};
use crate::fleet::HUB;
use crate::fleet::options;
use crate::oracle::view::{is_deleted, of_both_scopes, parent_of};
use crate::scale::{joined, write};
use crate::{alone, number};

/// For how many minutes each flapping cluster is down, and then up.
const PATTERNS: [(u64, u64); 5] = [(2, 8), (10, 5), (10, 50), (4, 1), (30, 210)];
const ON_RETURN: [&str; 2] = ["Return", "Stay"];
const TICK: Duration = Duration::from_secs(10);

/// An app with one copy, which prefers one cluster.
struct Counted {
    name: String,
    clusters: Vec<String>,
    /// The copies that were added, and those that were removed.
    moves: [usize; 2],
}

impl Counted {
    fn place(hub: &Server, on_return: &str, home: &str) -> Self {
        let class = on_return.to_lowercase();
        let name = format!("{class}-{home}");
        write_class(
            hub,
            &class,
            &json!({ "failover": { "onReturn": on_return } }),
        );
        write(hub, &name, 1);
        let preferred = json!([{ "weight": 100, "preference": { "labelSelector": { "matchLabels": { "name": home } } } }]);
        let policy = json!({ "placementType": "PickN", "numberOfClusters": 1,
            "affinity": { "clusterAffinity": { "preferredDuringSchedulingIgnoredDuringExecution": preferred } } });
        placement(hub, &name, &policy, &rolling(&json!(1)));
        let path = path_of("clusterresourceplacements", &name);
        annotate(hub, &path, "windlass.dev/class", &json!(class));
        Self {
            name,
            clusters: vec![home.to_owned()],
            moves: [0; 2],
        }
    }

    fn look(&mut self, hub: &Server) {
        let mut bindings = of_both_scopes(hub, "resourcebindings");
        bindings.retain(|it| parent_of(it) == self.name && !is_deleted(it));
        let clusters = bindings
            .iter()
            .map(|it| windlass_simulator::text(it, "/spec/targetCluster").to_owned());
        let now = Vec::from_iter(clusters);
        self.moves[0] += now.iter().filter(|it| !self.clusters.contains(it)).count();
        self.moves[1] += self.clusters.iter().filter(|it| !now.contains(it)).count();
        self.clusters = now;
    }
}

fn wire(_name: &str, server: &Server) -> Wire {
    let server = server.clone();
    Arc::new(move |request| {
        let server = server.clone();
        Box::pin(async move { server.exchange(request).await })
    })
}

/// `WINDLASS_CLUSTERS` sets the fleet's size, and `WINDLASS_HOURS` the duration.
#[test]
#[ignore = "it is no test: hack/simulate --flapping N runs it"]
fn measure_the_moves_in_a_flapping_fleet() {
    let clusters = usize::try_from(number("WINDLASS_CLUSTERS").unwrap_or(100)).unwrap();
    let hours = number("WINDLASS_HOURS").unwrap_or(24);
    let measured = alone(async move || {
        let (folder, hub, members) = joined(clusters, wire).await;
        let mut options = options(&folder.join(HUB));
        options.leader_election = None;
        drop(Process::default().run(windlass_hub::run(options, std::future::pending())));
        clock::sleep(6 * TICK).await;
        let mut flapping = BTreeMap::new();
        for (number, pattern) in (20..=clusters).step_by(20).zip(PATTERNS.iter().cycle()) {
            let home = format!("member-{number}");
            label(&hub, &home, &json!({ "name": home }));
            clock::sleep(TICK).await;
            let apps = ON_RETURN.map(|on_return| Counted::place(&hub, on_return, &home));
            flapping.insert(number, (pattern, apps));
        }
        clock::sleep(6 * TICK).await;
        for second in (0..hours * 3600).step_by(usize::try_from(TICK.as_secs()).unwrap()) {
            for (number, ((down, up), apps)) in &mut flapping {
                let phase = second % (60 * (down + up));
                if phase == 0 || phase == 60 * down {
                    members[number - 1].set_up(phase != 0);
                }
                apps.iter_mut().for_each(|app| app.look(&hub));
            }
            clock::sleep(TICK).await;
            // The servers would otherwise keep the history of a whole day.
            if second % 3600 == 0 {
                members.iter().chain([&hub]).for_each(Server::compact);
            }
        }
        println!("Copies added / removed per app in {hours} hours, with {clusters} clusters:");
        println!(
            "| down | up | outages | {} |\n|---|---|---|---|---|",
            ON_RETURN.join(" | ")
        );
        for ((down, up), apps) in flapping.values() {
            let moves = apps
                .each_ref()
                .map(|it| format!("{} / {}", it.moves[0], it.moves[1]));
            let outages = (hours * 60).div_ceil(down + up);
            println!(
                "| {down} min | {up} min | {outages} | {} |",
                moves.join(" | ")
            );
        }
        simulated::end();
        std::fs::remove_dir_all(folder).map_err(|error| error.to_string())
    });
    measured.unwrap();
}
