//! Measures how long 100 clusters with fake agents take to get the old version back:
//!
//! ```text
//! WINDLASS_REAL=1 cargo run --package windlass-tests --example rollback_figures
//! ```
//!
//! One canary comes before the 99 other clusters, which are updated at once. The time starts before the revert or the
//! command, and ends when every binding has the old version and reports that it is available.
#![allow(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "a program for people who measure"
)]

mod hundred;

use std::time::{Duration, Instant};

use windlass_tests::agents::Agents;
use windlass_tests::checks::CheckedApp;
use windlass_tests::{Fleet, eventually, fleets};

use self::hundred::{CLUSTERS, join, time_until};

const ROUNDS: usize = 5;
const WAIT: &str = "afterStageTasks: [{type: TimedWait, waitTime: 1h}]";

struct Shop<'a> {
    fleet: &'a Fleet,
    app: CheckedApp<'a>,
}

impl Shop<'_> {
    /// Sets the tasks of the two stages.
    fn place(&self, canary: &str, rest: &str) {
        let stages = format!(
            "[{{name: canary, labelSelector: {{matchLabels: {{stage: canary}}}}, {canary}}}, {{name: rest, maxConcurrency: 100%,
               labelSelector: {{matchExpressions: [{{key: stage, operator: DoesNotExist}}]}}, {rest}}}]"
        );
        let head =
            "apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterStagedUpdateStrategy";
        let strategy = format!("{{{head}, metadata: {{name: shop}}, spec: {{stages: {stages}}}}}");
        self.fleet.apply("hub", &strategy);
    }

    fn windlass(&self, words: &str) {
        let hub = self.fleet.kubeconfig("hub").display().to_string();
        let words = Vec::from_iter(words.split(' ').chain(["--kubeconfig", &hub]));
        self.fleet.windlass(&words).unwrap();
    }

    /// The snapshot of each binding that is available with it.
    fn available(&self) -> Vec<String> {
        let available = r#".status.conditions[?(@.type=="Available")]"#;
        let path = format!(
            "{{range .items[*]}}{{.spec.resourceSnapshotName}} {{.metadata.generation}} \
             {{{available}.observedGeneration}} {{{available}.status}};{{end}}"
        );
        let all = self.fleet.get("hub", "crb", &path);
        let of = |binding: &str| match Vec::from_iter(binding.split(' '))[..] {
            [snapshot, generation, observed, "True"] if generation == observed => {
                Some(snapshot.to_owned())
            }
            _ => None,
        };
        all.split(';').filter_map(of).collect()
    }

    fn have_left(&self, snapshot: &str) -> bool {
        self.available().iter().filter(|it| *it != snapshot).count() == CLUSTERS
    }

    /// Gives all clusters a new version, and returns its snapshot.
    fn roll_out(&self, version: &str) -> String {
        self.windlass("wait shop");
        let old = self.available().remove(0);
        self.app.set_version(version);
        eventually("all clusters have the new version", || self.have_left(&old));
        self.available().remove(0)
    }

    fn time_back(&self, bad: &str, go_back: impl Fn()) -> Duration {
        let begun = Instant::now();
        go_back();
        time_until(begun, || self.have_left(bad))
    }
}

fn main() {
    let mut fleet = fleets::with_crds("rollback-figures", 1);
    fleet.start_hub_with(&["--leader-elect=false"]);
    let _agents = Agents::start(&fleet);
    join(&fleet);
    fleet.kubectl("hub", "label cluster c-000 stage=canary");
    let class = "{apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass, metadata: {name: shop},
                  spec: {autoRun: {strategyName: shop}}}";
    fleet.apply("hub", class);
    let (fleet, app) = (&fleet, CheckedApp::new(&fleet, "shop"));
    app.place("[{name: all, labelSelector: {}, maxConcurrency: 100%}]");
    let shop = Shop { fleet, app };
    shop.windlass("wait shop");
    let revert = || shop.app.set_version("1");
    let mut took = [const { Vec::new() }; 3];
    for round in 0..ROUNDS {
        shop.place("", WAIT);
        let bad = shop.roll_out(&format!("during-{round}"));
        took[0].push(shop.time_back(&bad, revert));

        shop.place("", "");
        let bad = shop.roll_out(&format!("after-{round}"));
        shop.windlass("wait shop");
        took[1].push(shop.time_back(&bad, revert));

        let bad = shop.roll_out(&format!("now-{round}"));
        shop.windlass("wait shop");
        shop.place(WAIT, "beforeStageTasks: [{type: Approval}]");
        took[2].push(shop.time_back(&bad, || shop.windlass("rollback shop --now")));
        revert();
        shop.windlass("resume shop");
        shop.windlass("wait shop");
    }
    let cases = [
        "a revert during the run",
        "a revert after the run",
        "rollback --now",
    ];
    for (what, mut took) in cases.into_iter().zip(took) {
        took.sort();
        println!(
            "{what}: median {:.1?}, longest {:.1?}",
            took[ROUNDS / 2],
            took[ROUNDS - 1]
        );
    }
}
