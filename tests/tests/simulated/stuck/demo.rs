//! `windlass demo`, as a new user sees it.

use std::io::{BufRead, BufReader};

use windlass_tests::Fleet;
use windlass_tests::dashboard::Http;
use windlass_tests::programs::Background;

use super::assert_contains;

const SUMMARY: &str = "Blocked on member-2: Deployment web/app can't pull image \"example/web:3\" (ImagePullBackOff). \
                       1 of 5 clusters updated, 3 waiting.";

pub fn demo_reports_the_blocked_rollout_and_serves_the_dashboard(fleet: &mut Fleet) {
    let folder = fleet.kubeconfig("hub").with_file_name("demo");
    let mut demo = Background::windlass(&["demo", "--dir", folder.to_str().unwrap()]);
    let lines = BufReader::new(demo.0.stdout.as_mut().unwrap()).lines();
    let lines = lines.map(Result::unwrap);
    let lines: Vec<String> = lines.take_while(|line| !line.contains("Ctrl-C")).collect();
    let text = lines.join("\n");

    let steps = lines.iter().filter(|line| line.contains("] "));
    let done: Vec<_> = steps
        .filter_map(|line| line.split("] ").nth(1)?.split(' ').next())
        .collect();
    assert_eq!(done, ["5/5", "5/5", "5/5", "1/5"], "{text}");
    assert!(lines.iter().any(|line| line == SUMMARY), "{text}");

    let address = lines
        .last()
        .unwrap()
        .strip_prefix("The dashboard is at http://127.0.0.1:");
    let http = Http::at(address.unwrap().trim_end_matches('/').parse().unwrap());
    assert_contains(&http.get("/placements", &[]).1, "ImagePullBackOff");
    let (_, clusters) = http.get("/clusters/member-1", &[]);
    for label in ["europe", "canary"] {
        assert_contains(&clusters, label);
    }
}
