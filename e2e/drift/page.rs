//! Runs the commands of docs/guides/take-over-an-app.md.

use windlass_tests::pages::commands;
use windlass_tests::{Fleet, condition, eventually, root};

use super::app::{prints, shell};

pub(super) const MEMBERS: [&str; 3] = ["member-1", "member-2", "member-3"];

/// UIDs of the Pods on a member, once all run that image.
fn pods(fleet: &Fleet, member: &str, number: usize, image: &str) -> String {
    let images = vec![image; number].join(" ");
    eventually(&format!("{member} runs {images}"), || {
        fleet.get(
            member,
            "pods -n web",
            "{.items[*].spec.containers[0].image}",
        ) == images
    });
    fleet.get(member, "pods -n web", "{.items[*].metadata.uid}")
}

/// Stands for the guide's folder.
fn folder(fleet: &Fleet) -> String {
    let folder = fleet.kubeconfig("hub").with_file_name("web");
    folder.display().to_string()
}

pub(super) fn an_existing_app_is_taken_over(fleet: &Fleet) {
    let app = std::fs::read_to_string(root().join("docs/examples/app.yaml")).unwrap();
    let variants = [
        app.clone(),
        app.replace("replicas: 3", "replicas: 5")
            .replace("web:1", "web:1-fips"),
        app.replace("web:1", "web:0"),
    ];
    for (member, app) in MEMBERS.iter().zip(&variants) {
        fleet.try_kubectl(member, "apply -f -", Some(app)).unwrap();
    }
    let untouched = || {
        [
            pods(fleet, "member-1", 3, "example/web:1"),
            pods(fleet, "member-2", 5, "example/web:1-fips"),
        ]
    };
    let before = untouched();
    let differing = |names: &str| {
        eventually(&format!("the status lists {names}"), || {
            let path =
                "{.status.placementStatuses[*].diffedPlacements[*].observedDiffs[*].valueInMember}";
            condition(fleet, "web", "DiffReported", "status") == "True"
                && fleet.get("hub", "crp web", path) == names
        });
    };
    let commands = commands("guides/take-over-an-app.md");
    let mut commands = commands
        .iter()
        .map(|it| it.replace("/tmp/web", &folder(fleet)));
    let mut next =
        |code: i32, parts: &[&str]| prints(fleet, &commands.next().unwrap(), code, parts);

    next(0, &[]);
    next(0, &["web created"]);
    differing("5 example/web:1-fips example/web:0");
    next(0, &["Nothing differs", "1 object differs"]);
    let diff = next(
        1,
        &["- replicas: 5 + replicas: 3", "- - image: example/web:0"],
    );
    assert!(!diff.contains("member-1"));

    next(0, &["labeled"]);
    next(0, &[]);
    next(0, &["web configured"]);
    differing("example/web:0");
    assert_eq!(next(0, &[]), "");

    let restart = "member-3 Deployment web/app take over /spec/template/spec/containers/0/image; restarts Pods";
    let plan = next(
        0,
        &[restart, "member-2 4 objects take over no field changes"],
    );
    assert_eq!(plan.matches("restarts Pods").count(), 1);
    let full = "windlass plan web --set 'spec.strategy.applyStrategy={whenToApply: IfNotDrifted, comparisonOption: FullComparison}'";
    prints(fleet, full, 0, &["then reports drift at /spec/clusterIP"]);
    for member in MEMBERS {
        assert_eq!(
            fleet.get(member, "appliedworks", "{.items[*].metadata.name}"),
            ""
        );
    }

    next(0, &["web is ready"]);
    assert_eq!(commands.next(), None);
    pods(fleet, "member-3", 3, "example/web:1");
    assert_eq!(untouched(), before);
    assert_eq!(shell(fleet, "windlass diff web"), (0, String::new()));
}

/// Clusters with drift still serve, so a broken version must not reach all of them.
pub(super) fn drifted_clusters_are_updated_one_at_a_time(fleet: &Fleet) {
    let wait_for = |field: &str, expected: &str| {
        let path = format!("{{.status.placementStatuses[*].{field}}}");
        eventually(&format!("{field} is {expected}"), || {
            fleet.get("hub", "crp web", &path) == expected
        });
    };
    for member in MEMBERS {
        fleet.kubectl(
            member,
            r#"patch cm settings -n web -p {"data":{"greeting":"fixed"}}"#,
        );
    }
    wait_for("driftedPlacements[*].name", "settings settings settings");
    let select = |nodes: &str| {
        let file = format!("{}/app.yaml", folder(fleet));
        let edit = format!("s/^      containers:/      nodeSelector: {{type: {nodes}}}\\n&/");
        let bake = "--set spec.strategy.rollingUpdate.unavailablePeriodSeconds=1";
        let place = format!("windlass place web -f {} {bake} --no-wait", folder(fleet));
        let script = format!("sed '{edit}' docs/examples/app.yaml > {file} && {place}");
        prints(fleet, &script, 0, &["web configured"]);
    };
    let selectors = || {
        MEMBERS
            .map(|member| {
                fleet.get(
                    member,
                    "deploy app -n web",
                    "{.spec.template.spec.nodeSelector.type}",
                )
            })
            .concat()
    };
    select("none");
    eventually("a cluster has the broken version", || {
        !selectors().is_empty()
    });
    drop(fleet.settled(|line| line.contains("deployments")));
    assert_eq!(selectors(), "none");
    select("kwok");
    eventually("all have the fixed version", || {
        selectors() == "kwok".repeat(3)
    });
    wait_for("failedPlacements[*].name", "settings settings settings");
}
