//! Argo CD's cluster Secrets: what is refused, clusters that a user removes, and a process that dies.

use serde_json::json;
use windlass_tests::discover::argo_secret;
use windlass_tests::{Fleet, Group, fleets, scenarios};

use super::{await_metric, empty_fleet, has_hub_account, label, members, start, writes_at_rest};

const FLAGS: &str = "--from argo-cd -l fleet=true --copy-label fleet";
/// An upper bound on the number of writes of a join.
const MOST_WRITES: usize = 40;

/// Keys and values of a cluster Secret.
type Fields<'a> = &'a [(&'a str, &'a str)];

pub(super) fn tests() -> Vec<Group> {
    let all = scenarios! {
        unsuitable_entries_are_refused_with_an_event,
        name_and_cluster_belong_to_one_source,
        cluster_of_another_hub_is_not_taken_over,
        silent_cluster_does_not_hold_up_the_others,
        removed_cluster_stays_out_until_its_record_is_deleted,
        join_is_finished_after_a_crash_at_any_write,
        standby_takes_over_and_other_inventories_do_not_wait,
    };
    vec![all.build()]
}

fn unsuitable_entries_are_refused_with_an_event() {
    let fleet = empty_fleet("discover-refused", 1);
    let (server, config) = fleet.argo_access("member-1");
    let (hub, hub_config) = fleet.argo_access("hub");
    let trace = fleet.kubeconfig("trace");
    let mut program = config.clone();
    program["execProviderConfig"] = json!({ "command": "touch", "args": [trace] });
    let [config, hub_config, program] = [config, hub_config, program].map(|it| it.to_string());
    let aws = r#"{"awsAuthConfig": {"clusterName": "a"}}"#;
    let rows: [(Fields<'_>, &str, &str); 8] = [
        (&[("config", &program)], "NeedsProgramOrFile", "--once"),
        (&[("config", aws)], "NeedsProgramOrFile", "\"aws\""),
        (&[("config", "token: hidden")], "InvalidSource", "not JSON"),
        (
            &[("namespaces", "a,b")],
            "RestrictedToNamespaces",
            "windlass join",
        ),
        (
            &[("name", "東京")],
            "InvalidName",
            "windlass.dev/member-name",
        ),
        (
            &[("server", "https://kubernetes.default.svc")],
            "InCluster",
            "own cluster",
        ),
        (
            &[("server", "https://a:hidden@127.0.0.1:1")],
            "InvalidSource",
            "has a user",
        ),
        (
            &[("server", &hub), ("config", &hub_config)],
            "ClusterIsTheHub",
            "own cluster",
        ),
    ];
    for (number, (entries, ..)) in rows.iter().enumerate() {
        let entries = [&[("server", &*server), ("config", &*config)], *entries].concat();
        fleet.apply("hub", &argo_secret(&format!("s{number}"), &entries));
    }
    fleet.add_to_argo("unselected", "unselected", "member-1");
    fleet.kubectl("hub", "label secret unselected -n argocd fleet-");
    let process = start(&fleet, FLAGS);
    for (number, (_, reason, words)) in rows.iter().enumerate() {
        let note = fleet.await_source_event("hub", &format!("s{number}"), reason);
        assert!(note.contains(words), "{note}");
    }
    await_metric(
        &fleet,
        &process,
        "windlass_discover_sources{state=\"refused\"} 6",
    );
    assert_eq!(writes_at_rest(&process), Vec::<String>::new());
    assert!(!trace.exists() && !has_hub_account(&fleet, "member-1"));
    assert!(!fleet.discover_log().contains("hidden"));
}

fn name_and_cluster_belong_to_one_source() {
    let fleet = empty_fleet("discover-names", 3);
    fleets::join(&fleet, &["member-1"]);
    fleet.add_to_argo("a", "Shop", "member-2");
    fleet.add_to_argo("b", "arn:aws:eks:eu-west-1:1:cluster/shop", "member-3");
    fleet.add_to_argo("c", "member-1", "member-3");
    fleet.add_to_argo("d", "other-name", "member-1");
    let _process = start(&fleet, FLAGS);
    for (source, reason, words) in [
        ("a", "NameTaken", "Secret argocd/b also wants the name shop"),
        ("b", "NameTaken", "Secret argocd/a also wants the name shop"),
        ("c", "NameTaken", "joined by hand"),
        (
            "d",
            "AlreadyInFleet",
            "windlass.dev/discovered-from=argo-cd/argocd/d",
        ),
    ] {
        let note = fleet.await_source_event("hub", source, reason);
        assert!(note.contains(words), "{note}");
    }
    assert_eq!(
        (members(&fleet), label(&fleet, "member-1", "fleet")),
        ("member-1".into(), String::new())
    );

    fleet.kubectl(
        "hub",
        "annotate secret b -n argocd windlass.dev/member-name=west",
    );
    fleet.kubectl(
        "hub",
        "annotate membercluster member-1 windlass.dev/discovered-from=argo-cd/argocd/d",
    );
    for name in ["shop", "west", "member-1"] {
        fleet.await_reason(name, "Discovered", "SourceFound");
        assert_eq!(label(&fleet, name, "fleet"), "true");
    }
    // A member keeps its name, and a later source does not get it.
    fleet.add_to_argo("a", "renamed", "member-2");
    fleet.add_to_argo("e", "second", "member-2");
    fleet.await_source_event("hub", "e", "AlreadyInFleet");
    assert_eq!(members(&fleet), "member-1 shop west");
}

fn cluster_of_another_hub_is_not_taken_over() {
    let fleet = empty_fleet("discover-hubs", 4);
    let other = fleet.kubeconfig("member-4").display().to_string();
    fleet.apply("member-4", &fleet.windlass(&["crds"]).unwrap());
    for (plane, flags) in [("member-1", ""), ("member-2", "--pull --no-wait")] {
        let member = fleet.kubeconfig(plane).display().to_string();
        let command =
            format!("join {plane} --hub-kubeconfig {other} --member-kubeconfig {member} {flags}");
        fleet
            .windlass(&Vec::from_iter(command.split_whitespace()))
            .unwrap();
    }
    let kubefleet = "{apiVersion: v1, kind: Namespace, metadata: {name: fleet-system}}\n---\n\
        {apiVersion: apps/v1, kind: Deployment, metadata: {name: a, namespace: fleet-system}, spec: {selector: \
        {matchLabels: {a: a}}, template: {metadata: {labels: {a: a}}, spec: {containers: [{name: member-agent, \
        image: a, env: [{name: MEMBER_CLUSTER_NAME, value: old}]}]}}}}";
    fleet.apply("member-3", kubefleet);
    let process = start(&fleet, FLAGS);
    for plane in ["member-1", "member-2", "member-3"] {
        fleet.add_to_argo(plane, plane, plane);
        let note = fleet.await_source_event("hub", plane, "ManagedByAnotherHub");
        assert!(note.contains("--take-over"), "{note}");
    }
    assert_eq!(process.writes(), Vec::<String>::new());
    assert!(!has_hub_account(&fleet, "member-2") && !has_hub_account(&fleet, "member-3"));
}

fn silent_cluster_does_not_hold_up_the_others() {
    let fleet = empty_fleet("discover-silent", 3);
    fleet.control("pause", "member-1");
    fleet.control("stop", "member-2");
    for number in 0..20 {
        let name = format!("a{number}");
        fleet.add_to_argo(&name, &name, "member-1");
    }
    fleet.add_to_argo("down", "down", "member-2");
    fleet.add_to_argo("up", "up", "member-3");
    let _process = start(&fleet, FLAGS);
    fleet.await_reason("up", "Discovered", "SourceFound");
    fleet.await_source_event("hub", "down", "ConnectionFailed");
    assert_eq!(members(&fleet), "up");
    fleet.control("start", "member-2");
    fleet.await_reason("down", "Discovered", "SourceFound");

    // Twenty sources of one cluster join it once.
    fleet.control("resume", "member-1");
    fleet.await_discover("the others are skipped", || {
        fleet.discover_log().matches("AlreadyInFleet").count() == 19
    });
    assert_eq!(members(&fleet).split(' ').count(), 3);
}

fn removed_cluster_stays_out_until_its_record_is_deleted() {
    let fleet = empty_fleet("discover-removed", 2);
    fleet.add_to_argo("a", "east", "member-1");
    let process = start(&fleet, FLAGS);
    fleet.await_reason("east", "Discovered", "SourceFound");
    drop(process);
    fleet.leave("east", &[]).unwrap();
    // Neither a new name nor a second entry brings it back.
    fleet.add_to_argo("a", "renamed", "member-1");
    fleet.add_to_argo("b", "second", "member-1");
    let process = start(&fleet, FLAGS);
    let note = fleet.await_source_event("hub", "a", "RemovedFromFleet");
    fleet.await_source_event("hub", "b", "RemovedFromFleet");
    assert_eq!(writes_at_rest(&process), Vec::<String>::new());

    fleet.kubectl("hub", "delete secret b -n argocd");
    await_metric(
        &fleet,
        &process,
        "windlass_discover_sources{state=\"skipped\"} 1",
    );
    fleet.kubectl("hub", note.split_once("kubectl ").unwrap().1);
    fleet.await_reason("renamed", "Discovered", "SourceFound");
    fleet.leave("renamed", &[]).unwrap();
    // Another cluster is not the one that was removed.
    fleet.add_to_argo("a", "renamed", "member-2");
    fleet.await_reason("renamed", "Discovered", "SourceFound");
    assert!(has_hub_account(&fleet, "member-2"));

    // A deleted entry says nothing about the cluster.
    fleet.kubectl("hub", "delete secret a -n argocd");
    fleet.await_reason("renamed", "Discovered", "SourceMissing");
}

fn join_is_finished_after_a_crash_at_any_write() {
    let pull = "--pull --image windlass:test";
    // A failpoint also counts the dozens of access reviews that precede the first real write.
    let early = (8..)
        .step_by(8)
        .take_while(|number| crashes_and_joins(pull, *number) == Crash::BeforeTheMemberCluster);
    let reviews = early.take(MOST_WRITES).last().unwrap_or_default();
    for (flags, skipped) in [("", 0), (pull, reviews)] {
        let crashes = (1..=MOST_WRITES).map(|number| crashes_and_joins(flags, skipped + number));
        let walked = crashes.take_while(|crash| *crash != Crash::Never).count();
        println!("{walked} writes");
        assert!((8..MOST_WRITES).contains(&walked), "{walked} writes");
    }
}

#[derive(PartialEq)]
enum Crash {
    BeforeTheMemberCluster,
    Later,
    Never,
}

fn crashes_and_joins(flags: &str, number: usize) -> Crash {
    let fleet = fleets::with_crds("discover-crash", 1);
    let account = fleet.install_discover();
    fleet.add_to_argo("a", "east", "member-1");
    let (all, failpoint) = (
        format!("{FLAGS} {flags} --leader-elect=false"),
        format!("after:{number}"),
    );
    let mut first = fleet.spawn_discover(&account, &all, &[("WINDLASS_FAILPOINT", &failpoint)]);
    let is_done = || {
        !fleet
            .get("hub", "membercluster east", "{.status.conditions}")
            .is_empty()
    };
    fleet.await_discover(&failpoint, || first.ended().is_some() || is_done());
    drop(first);
    let had_member = !members(&fleet).is_empty();
    let _second = fleet.spawn_discover(&account, &all, &[]);
    fleet.await_reason("east", "Discovered", "SourceFound");
    assert_eq!(label(&fleet, "east", "fleet"), "true", "{failpoint}");
    assert!(is_complete(&fleet, flags.is_empty()), "{flags} {failpoint}");
    match (fleet.discover_log().contains("failpoint mode"), had_member) {
        (true, false) => Crash::BeforeTheMemberCluster,
        (true, true) => Crash::Later,
        (false, _) => Crash::Never,
    }
}

fn is_complete(fleet: &Fleet, is_push: bool) -> bool {
    let exists = |plane, what| !fleet.get(plane, what, "{.metadata.name}").is_empty();
    if is_push {
        return has_hub_account(fleet, "member-1")
            && exists("hub", "secret windlass-cluster-east -n fleet-system");
    }
    exists("member-1", "deployment windlass-agent -n fleet-system")
        && exists("member-1", "secret windlass-agent -n fleet-system")
        && exists("hub", "serviceaccount east -n fleet-agents")
}

fn standby_takes_over_and_other_inventories_do_not_wait() {
    let fleet = empty_fleet("discover-standby", 1);
    let account = fleet.account("windlass-discover");
    let leader = fleet.spawn_discover(&account, FLAGS, &[]);
    fleet.await_discover("one leads", || leader.leads());
    let standby = fleet.spawn_discover(&account, FLAGS, &[]);
    let other = fleet.spawn_discover(&account, "--from cluster-api -n argocd", &[]);
    fleet.add_to_argo("a", "east", "member-1");
    fleet.await_reason("east", "Discovered", "SourceFound");
    fleet.await_discover("the others run", || standby.is_ready() && other.leads());
    assert!(!standby.leads() && standby.writes().is_empty());
    leader.signal("TERM");
    fleet.kubectl("hub", "delete secret a -n argocd");
    fleet.await_reason("east", "Discovered", "SourceMissing");
    fleet.await_discover("the standby leads", || standby.leads());
    assert_eq!(other.writes(), Vec::<String>::new());
}
