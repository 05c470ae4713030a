//! Runs the commands from pages in docs/ unchanged.

use windlass_tests::pages::{Example, commands, examples, run};
use windlass_tests::{Fleet, Group, eventually, scenarios};

const PLACEMENT: &str = r"
{apiVersion: v1, kind: Namespace, metadata: {name: app}}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {name: app}
spec: {resourceSelectors: [{group: '', version: v1, kind: Namespace, name: app}]}
";

pub(crate) fn tests() -> Vec<Group> {
    vec![
        scenarios! {
            commands_on_the_clusters_page_work,
            choose_clusters_examples_print_the_documented_output,
            rolling_update_examples_print_the_documented_output,
        }
        .build(),
    ]
}

fn commands_on_the_clusters_page_work() {
    let mut fleet = Fleet::up("pages", 3);
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    fleet.start_hub();
    let mut said = Vec::new();
    for command in commands("clusters.md") {
        if command.ends_with("--force") {
            // The following commands are in the page's section on unreachable clusters.
            fleet.apply("hub", PLACEMENT);
            eventually("it has something that it can leave behind", || {
                fleet.get("member-3", "ns app", "{.metadata.ownerReferences[*].name}") == "app-work"
            });
            fleet.control("stop", "member-3");
        }
        if command.starts_with("kubectl --kubeconfig member-3.kubeconfig delete appliedworks") {
            fleet.control("start", "member-3");
        }
        let text = run(&fleet, &command);
        said.push((command, text));
    }
    let told = |part: &str, words: &str| {
        let mut lines = said.iter().filter(|(command, _)| command.contains(part));
        let found = lines.any(|(_, text)| text.contains(words));
        assert!(found, "{part}: {words}: {said:#?}");
    };
    told("get cluster", "member-3   True");
    told("leave member-2", "keeps running, without an owner");
    told(
        "--force",
        "AppliedWork app-work of placement app with Namespace app",
    );
    told("get events", "MemberClusterLeftBehind");
    told("appliedworks --all", "\"app-work\" deleted");
    assert_eq!(fleet.get("member-3", "ns app", "{.status.phase}"), "Active");
}

fn choose_clusters_examples_print_the_documented_output() {
    assert_eq!(follow("choose-clusters"), 9, "outputs that were compared");
}

fn rolling_update_examples_print_the_documented_output() {
    assert_eq!(follow("rolling-updates"), 4, "outputs that were compared");
}

/// Runs the examples of a page on four clusters, and waits for each output that it shows. Returns their number.
fn follow(page: &str) -> usize {
    let mut fleet = Fleet::up(page, 4);
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    fleet.start_hub();
    for member in 1..=4 {
        fleet.join(&format!("member-{member}"));
    }
    let run = |script: &str| run(&fleet, &format!("set -e; cd \"$REPO\"\n{script}"));
    run("kubectl wait --for=condition=Healthy cluster --all --timeout=60s");
    let mut compared = 0;
    for Example { script, output, .. } in examples(&format!("{page}.md")) {
        run(&script);
        if !output.is_empty() {
            let last = script.lines().last().unwrap();
            eventually(&format!("{script}\nprints {output}"), || {
                run(last).trim_end() == output
            });
            compared += 1;
        }
    }
    compared
}
