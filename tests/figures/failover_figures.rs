//! Measures the time from the end of `failover.after` until a replacement serves:
//!
//! ```text
//! cargo run --package windlass-tests --example failover_figures
//! ```
//!
//! The hub and the agents are real processes. The API servers are simulated, and their Pods start at once. In each
//! round, the agent of the app's cluster is killed.
#![allow(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "a program for people who measure"
)]

use std::time::{Duration, SystemTime};

use jiff::Timestamp;
use windlass_tests::shop::{PICK_ONE, Shop};
use windlass_tests::{fleets, within};

const MEMBERS: [&str; 3] = ["member-1", "member-2", "member-3"];
const AFTER: Duration = Duration::from_secs(5);
const ROUNDS: usize = 5;

fn measure(shop: &Shop<'_>, replacement: &str) -> Duration {
    let fleet = shop.fleet;
    shop.wait_for("Ready", "True");
    shop.wait_for_counts("- - 1");
    fleet.kill_agent("member-3");
    within(Duration::from_secs(120), "a replacement serves", || {
        shop.field(replacement, "{.status.availableReplicas}") == "1"
    });
    let now = SystemTime::now();
    let path = "{.status.conditions[?(@.type==\"FailoverAllowed\")].lastTransitionTime}";
    let allowed: Timestamp = fleet.get("hub", "cluster member-3", path).parse().unwrap();
    fleet.start_agent("member-3");
    shop.wait_for("Failover", "True NotNeeded");
    now.duration_since(SystemTime::from(allowed) + AFTER)
        .unwrap()
}

fn main() {
    let mut fleet = fleets::with_crds("failover-figures", MEMBERS.len());
    fleet.start_hub();
    for member in MEMBERS {
        fleet.join_pull(member, &[]);
        let patch = r#"{"spec":{"heartbeatPeriodSeconds":1}}"#;
        fleet.kubectl(
            "hub",
            &format!("patch cluster {member} --type merge -p {patch}"),
        );
    }
    for (name, about, replacement) in [
        ("silent", "a silent agent", "member-2"),
        ("full", "a full first candidate", "member-1"),
    ] {
        let shop = Shop {
            fleet: &fleet,
            name,
        };
        shop.make_room(&["member-3", replacement]);
        shop.deploy("hub", 1, "web:1", false);
        shop.set_class(&format!(
            "failover: {{after: {}s, returnAfter: 1s}}",
            AFTER.as_secs()
        ));
        shop.place(PICK_ONE, "");
        let mut times = [(); ROUNDS].map(|()| measure(&shop, replacement));
        times.sort_unstable();
        println!("with {about}: {times:.1?}");
        fleet.kubectl("hub", &format!("delete crp {name}"));
    }
}
