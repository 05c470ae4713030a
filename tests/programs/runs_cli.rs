//! Commands create, start, approve, stop, resume and roll back update runs.

use windlass_tests::pages::{commands, run};
use windlass_tests::{Fleet, Group, eventually, fleets, root, scenarios};

/// The state that `windlass run show` reports.
fn state(fleet: &Fleet, name: &str) -> String {
    told(fleet, name)["state"]
        .as_str()
        .unwrap_or_default()
        .to_owned()
}

fn told(fleet: &Fleet, name: &str) -> serde_json::Value {
    serde_json::from_str(&run(fleet, &format!("windlass run show {name} -o json"))).unwrap()
}

/// The app's replicas on each member, or `-` if it is not there.
fn replicas(fleet: &Fleet) -> String {
    let of = |member: &&str| {
        let found = fleet.get(member, "-n web deploy app", "{.spec.replicas}");
        if found.is_empty() {
            "-".to_owned()
        } else {
            found
        }
    };
    ["member-1", "member-2", "member-3"]
        .iter()
        .map(of)
        .collect::<Vec<_>>()
        .join(" ")
}

/// Waits until a run asks for an approval.
fn asked(fleet: &Fleet, name: &str) {
    eventually(&format!("{name} asks"), || {
        fleet
            .windlass(&["run", "show", name, "--kubeconfig", hub(fleet).as_str()])
            .unwrap()
            .contains(&format!("to approve: windlass run approve {name} prod"))
    });
}

fn hub(fleet: &Fleet) -> String {
    fleet.kubeconfig("hub").display().to_string()
}

fn refused(fleet: &Fleet, args: &[&str]) -> String {
    let hub = hub(fleet);
    fleet
        .windlass(&[args, &["--kubeconfig", &hub]].concat())
        .unwrap_err()
}

pub(crate) fn tests() -> Vec<Group> {
    vec![
        scenarios! { set_up;
            commands_roll_out_in_stages,
            rollback_command_restores_the_previous_version after [commands_roll_out_in_stages],
            invalid_run_and_rollback_commands_are_rejected after [rollback_command_restores_the_previous_version],
            run_and_rollback_commands_work_in_a_namespace after [commands_roll_out_in_stages],
        }
        .build(),
    ]
}

fn set_up() -> Fleet {
    let mut fleet = fleets::with_crds("runs-cli", 3);
    fleet.start_hub();
    for member in ["member-1", "member-2", "member-3"] {
        fleet.join(member);
    }
    // The commands expect `docs` in the working directory, which is the folder of the kubeconfigs.
    let docs = fleet.kubeconfig("hub").with_file_name("docs");
    std::os::unix::fs::symlink(root().join("docs"), docs).unwrap();
    fleet
}

fn commands_roll_out_in_stages(fleet: &Fleet) {
    let until_the_approval = [
        "kubectl label membercluster member-1 stage=canary",
        "kubectl label membercluster member-2 member-3 stage=prod",
        "kubectl apply --server-side -f docs/examples/app.yaml -f docs/examples/staged.yaml",
        "kubectl apply -f docs/examples/run.yaml",
        "windlass run show web-1",
        "windlass run start web-1",
        "windlass run approve web-1",
        "windlass run watch web-1",
        "kubectl -n web scale deployment app --replicas=4",
        "sed s/web-1/web-2/ docs/examples/run.yaml | kubectl apply -f -",
        "windlass run start web-2",
        "windlass run stop web-2",
        "windlass run resume web-2",
    ];
    let page = commands("reference/update-runs.md");
    let approval_with_kubectl = page.iter().skip_while(|it| !it.contains("patch careq"));
    let all = until_the_approval
        .into_iter()
        .chain(approval_with_kubectl.map(String::as_str))
        .chain(["windlass rollback web", "windlass run list web"]);
    for command in all {
        before(fleet, command);
        let said = run(fleet, command);
        after(fleet, command, &said);
    }
}

/// Waits for the precondition of a command.
fn before(fleet: &Fleet, command: &str) {
    match command {
        "windlass run start web-1" | "windlass run start web-2" => {
            let name = command.rsplit(' ').next().unwrap();
            eventually("it is initialized", || state(fleet, name) == "Initialized");
        }
        "windlass run approve web-1" => {
            asked(fleet, "web-1");
            assert_eq!(replicas(fleet), "3 - -");
        }
        patch if patch.contains("patch careq web-2-before-prod") => {
            asked(fleet, "web-2");
            assert_eq!(replicas(fleet), "4 3 3");
        }
        "windlass run resume web-2" => {
            eventually("it stands", || state(fleet, "web-2") == "Stopped");
            let text = run(fleet, "windlass run show web-2");
            assert!(
                text.contains("to resume it: windlass run resume web-2"),
                "{text}"
            );
        }
        _ => {}
    }
}

/// Checks the output and the effect of a command.
fn after(fleet: &Fleet, command: &str, said: &str) {
    let expected = match command {
        "windlass run start web-1" => "To follow it: windlass run watch web-1",
        "windlass run approve web-1" => "web-1-before-prod is approved by ",
        "windlass run watch web-1" | "windlass run watch web-2" => "Succeeded",
        "windlass rollback web" => "rolls placement web back from version 1 to 0 on ",
        "windlass run list web" => "web-rollback-0-",
        _ => "",
    };
    assert!(said.contains(expected), "{command}: {said}");
    match command {
        "windlass run watch web-1" => assert_eq!(replicas(fleet), "3 3 3"),
        "windlass run watch web-2" => assert_eq!(replicas(fleet), "4 4 4"),
        _ => {}
    }
}

/// The earlier commands have already started a rollback.
fn rollback_command_restores_the_previous_version(fleet: &Fleet) {
    let runs = run(fleet, "windlass run list web -o json");
    let runs: serde_json::Value = serde_json::from_str(&runs).unwrap();
    let newest = runs.as_array().unwrap().last().unwrap();
    let name = newest["run"].as_str().unwrap();
    assert!(name.starts_with("web-rollback-0-"), "{name}");
    let again = run(fleet, "windlass rollback web --to 0");
    assert!(
        again.contains(&format!("{name} already goes back to version 0")),
        "{again}"
    );
    asked(fleet, name);
    assert_eq!(replicas(fleet), "3 4 4");
    drop(run(fleet, &format!("windlass run approve {name} prod")));
    drop(run(
        fleet,
        &format!("windlass run watch {name} --timeout 60s"),
    ));
    assert_eq!(replicas(fleet), "3 3 3");
    let done = told(fleet, name);
    assert_eq!(
        (&done["state"], &done["doneClusters"]),
        (&"Succeeded".into(), &3.into())
    );
}

fn invalid_run_and_rollback_commands_are_rejected(fleet: &Fleet) {
    for (args, expected) in [
        (&["run", "stop", "web-1"][..], "web-1 has ended: Succeeded"),
        (&["run", "resume", "web-1"], "create another run"),
        (&["run", "approve", "web-1"], "nothing to approve"),
        (
            &["run", "show", "nope"],
            "there is no ClusterStagedUpdateRun nope",
        ),
        (
            &["rollback", "web"],
            "the clusters of placement web run version 0, and no earlier version",
        ),
        (
            &["rollback", "web", "--to", "7"],
            "no version 7; available: 0, 1",
        ),
        (&["rollback", "web", "--to", "0"], "already run version 0"),
        (
            &["rollback", "web", "--to", "1", "--strategy", "nope"],
            "there is no ClusterStagedUpdateStrategy nope",
        ),
        (&["rollback", "nope"], "there is no app nope"),
    ] {
        let said = refused(fleet, args);
        assert!(said.contains(expected), "{args:?}: {said}");
    }
    let unstarted = "sed s/web-1/web-9/ docs/examples/run.yaml | kubectl apply -f -";
    drop(run(fleet, unstarted));
    let said = refused(fleet, &["run", "stop", "web-9"]);
    assert!(said.contains("has not been started"), "{said}");
}

/// The objects of a team with rights in one namespace.
const TEAM: &str = "
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: menu, namespace: shop, labels: {of: shop}}, data: {soup: 'VERSION'}}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourcePlacement
metadata: {name: menu, namespace: shop}
spec:
  resourceSelectors: [{group: '', version: v1, kind: ConfigMap, name: menu}]
  strategy: {type: External}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: StagedUpdateStrategy
metadata: {name: at-once, namespace: shop}
spec: {stages: [{name: all, labelSelector: {}, maxConcurrency: 100%}]}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: StagedUpdateRun
metadata: {name: menu-VERSION, namespace: shop}
spec: {placementName: menu, stagedRolloutStrategyName: at-once, state: Run}
";

fn run_and_rollback_commands_work_in_a_namespace(fleet: &Fleet) {
    let soup = || fleet.get("member-2", "-n shop configmap menu", "{.data.soup}");
    for member in ["member-1", "member-2", "member-3"] {
        drop(fleet.kubectl(member, "create namespace shop"));
    }
    for version in ["1", "2"] {
        fleet.apply("hub", &TEAM.replace("VERSION", version));
        drop(run(
            fleet,
            &format!("windlass run watch menu-{version} -n shop --timeout 60s"),
        ));
        assert_eq!(soup(), version);
    }
    let said = run(fleet, "windlass rollback menu -n shop");
    let follow = said
        .lines()
        .last()
        .unwrap()
        .trim_start_matches("To follow it: ");
    assert!(follow.ends_with(" -n shop"), "{said}");
    drop(run(fleet, &format!("{follow} --timeout 60s")));
    assert_eq!(soup(), "1");
    // The answer is the same after the rollback has ended.
    drop(run(fleet, follow));
    let all = run(fleet, "windlass run list");
    assert!(
        all.contains("\nweb-1 ") && all.contains("\nshop/menu-2 "),
        "{all}"
    );
    let own = run(fleet, "windlass run list -n shop");
    assert!(
        !own.contains("web-1") && own.contains("shop/menu-rollback-0-"),
        "{own}"
    );
}
