//! Follows docs/guides/set-up-a-team.md. The team has only the rights on that page.

use std::collections::BTreeSet;

use serde_json::json;
use windlass_tests::pages::{examples, shell};
use windlass_tests::programs::{documents, output};
use windlass_tests::{Fleet, Group, eventually, root, scenarios};

const PAGE: &str = "guides/set-up-a-team.md";
const ADMINISTRATOR: &str = "hub";
const TEAM: &str = "team";
/// A user without any Role.
const STRANGER: &str = "stranger";
const STAGES: &str = "
{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterStagedUpdateStrategy, metadata: {name: approved},
  spec: {stages: [{name: prod, labelSelector: {}, beforeStageTasks: [{type: Approval}]}]}}
---
{apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass, metadata: {name: staged},
  spec: {autoRun: {strategyName: approved}}}";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        role_is_enough_for_the_life_of_an_app,
        team_can_only_read_the_hubs_lease_outside_its_namespace,
        further_rules_are_enough_for_stages,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let mut fleet = Fleet::real("team", 1);
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    fleet.kubectl("hub", "wait --for=condition=Established crd --all");
    fleet.start_hub();
    fleet.join("member-1");
    fleet.kubectl("hub", "label membercluster member-1 stage=prod");
    for (user, group) in [(TEAM, "blue"), (STRANGER, "others")] {
        let mut config = documents(&std::fs::read_to_string(fleet.kubeconfig("hub")).unwrap());
        config[0]["users"][0]["user"]["as"] = json!("alice");
        config[0]["users"][0]["user"]["as-groups"] = json!([group]);
        std::fs::write(fleet.kubeconfig(user), config[0].to_string()).unwrap();
    }
    for example in &examples(PAGE)[..3] {
        succeed(&fleet, ADMINISTRATOR, &example.script);
    }
    eventually("the Role is in force", || {
        run(&fleet, TEAM, "kubectl auth can-i create rp -n blue").is_ok()
    });
    fleet
}

/// Runs a script as a user. The result has all that it has printed.
fn run(fleet: &Fleet, user: &str, script: &str) -> Result<String, String> {
    let script = format!("set -e\n{}", script.replace(" /tmp/", " ./"));
    let mut shell = shell(fleet, &script);
    shell.env("KUBECONFIG", fleet.kubeconfig(user));
    let out = output(shell);
    let text = String::from_utf8([out.stdout, out.stderr].concat()).unwrap();
    match out.status.success() {
        true => Ok(text),
        false => Err(text),
    }
}

#[track_caller]
fn succeed(fleet: &Fleet, user: &str, script: &str) -> String {
    let printed = run(fleet, user, script).expect(script);
    // Only a preview needs the list of clusters, and says what it leaves out.
    let is_complete = !printed.contains("forbidden") || script.ends_with("--dry-run");
    assert!(is_complete, "{script}: {printed}");
    printed
}

fn image(fleet: &Fleet, deployment: &str) -> String {
    let deployment = format!("deployment {deployment} -n blue");
    fleet.get("member-1", &deployment, "{..containers[0].image}")
}

fn role_is_enough_for_the_life_of_an_app(fleet: &Fleet) {
    let examples = examples(PAGE);
    succeed(fleet, TEAM, &examples[3].script);
    for (script, part, running) in [
        ("windlass wait quiz -n blue", "is ready", "nginx:1.28"),
        ("sed -i s/1.28/1.29/ quiz/app.yaml", "", "nginx:1.28"),
        (
            "windlass place quiz -n blue -f quiz --dry-run",
            "quiz",
            "nginx:1.28",
        ),
        (
            "windlass place quiz -n blue -f quiz",
            "is ready",
            "nginx:1.29",
        ),
        ("windlass status -n blue", "quiz", "nginx:1.29"),
        ("windlass status quiz -n blue", "member-1", "nginx:1.29"),
        ("windlass pause quiz -n blue", "paused", "nginx:1.29"),
        ("windlass resume quiz -n blue", "quiz", "nginx:1.29"),
        (
            "windlass rollback quiz -n blue --wait",
            "quiz",
            "nginx:1.28",
        ),
        ("windlass history quiz -n blue", "alice", "nginx:1.28"),
        (examples[4].script.as_str(), "was removed", ""),
    ] {
        let printed = succeed(fleet, TEAM, script);
        assert!(printed.contains(part), "{script}: {printed}");
        assert_eq!(image(fleet, "app"), running, "{script}");
    }
}

fn team_can_only_read_the_hubs_lease_outside_its_namespace(fleet: &Fleet) {
    fleet.kubectl("hub", "create namespace red");
    // Such a list includes the cluster-wide rights.
    let lease = "leases.coordination.k8s.io [] [windlass-hub] [get list watch]";
    for (namespace, further) in [
        ("red", None),
        ("default", None),
        ("fleet-system", Some(lease)),
    ] {
        let rights = |user| {
            let table = succeed(
                fleet,
                user,
                &format!("kubectl auth can-i --list -n {namespace}"),
            );
            let rows = table
                .lines()
                .map(|it| Vec::from_iter(it.split_whitespace()).join(" "));
            BTreeSet::from_iter(rows)
        };
        let mut expected = rights(STRANGER);
        expected.extend(further.map(str::to_owned));
        assert_eq!(rights(TEAM), expected, "{namespace}");
    }
    let map = "kubectl create configmap c --dry-run=client -o yaml";
    let quota = "kubectl create quota limits --hard pods=99 --dry-run=client -o yaml";
    for script in [
        format!("{map} | windlass place c -f -").as_str(),
        &format!("{map} | windlass place c -f - -n red"),
        &format!("{map} -n red | windlass place c -f - -n blue"),
        &format!("{quota} | windlass place c -f - -n blue"),
        "windlass status team-blue",
        "windlass pause team-blue",
        "windlass pause cluster/member-1",
        "kubectl delete crp team-blue",
    ] {
        run(fleet, TEAM, script).expect_err(script);
    }
}

fn further_rules_are_enough_for_stages(fleet: &Fleet) {
    fleet.apply("hub", STAGES);
    let page = std::fs::read_to_string(root().join("docs").join(PAGE)).unwrap();
    let rules = page
        .split_once("```yaml\n")
        .unwrap()
        .1
        .split_once("```")
        .unwrap()
        .0;
    let role = examples(PAGE)[1]
        .script
        .replace("rules:\n", &format!("rules:\n{rules}"));
    succeed(fleet, ADMINISTRATOR, &role);
    for tag in ["nginx:1.28", "nginx:1.29"] {
        let app =
            format!("kubectl create deployment staged --image {tag} --dry-run=client -o yaml");
        let place = "windlass place staged -n blue -f - --class staged --no-wait";
        succeed(fleet, TEAM, &format!("{app} | {place}"));
        eventually("the team has approved the version", || {
            drop(run(fleet, TEAM, "windlass run approve staged -n blue"));
            image(fleet, "staged") == tag
        });
        succeed(fleet, TEAM, "windlass wait staged -n blue");
    }
    succeed(fleet, TEAM, "windlass rollback staged -n blue --now --wait");
    assert_eq!(image(fleet, "staged"), "nginx:1.28");
}
