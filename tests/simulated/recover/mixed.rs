//! A fleet in both modes, whose hub is restored while the agents run. The hub has no credentials for the clusters with
//! an agent, so commands use the user's, or say what they can't know.

use serde_json::{Value, json};
use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use super::{command, content, identities, is_available, kept, lose_all, placement, value};

const PUSHED: &str = "member-1";
const PULLING: [&str; 2] = ["member-2", "member-3"];
const EACH: &str = "--member-context '{cluster}'";

pub(super) fn tests() -> Group {
    scenarios! { set_up;
        recover_without_credentials_lists_versions_and_names_the_command,
        credentials_for_another_cluster_are_refused,
        cluster_with_the_same_version_is_read_instead,
        diff_and_plan_use_credentials_or_say_what_they_lack,
        accept_hub_needs_no_credentials,
        accept_cluster_uses_contexts_that_are_named_like_the_clusters,
        orphans_without_credentials_name_the_command,
        cluster_whose_agent_works_for_another_hub_is_not_searched,
        adopt_names_the_clusters_that_it_has_not_checked,
        orphan_is_deleted_only_where_the_uid_is_recorded,
        orphan_is_deleted_only_after_its_agent_has_let_go,
        deleted_binding_without_a_placement_ends_the_agents_repairs,
    }
    .build()
}

/// Places the first version of an app on the clusters with an agent.
fn place(fleet: &Fleet, name: &str) {
    fleet.apply("hub", &content(name, "1"));
    fleet.apply("hub", &Placement::new(name).on(&PULLING).yaml());
    runs(fleet, name, "1");
}

fn runs(fleet: &Fleet, name: &str, wanted: &str) {
    eventually(&format!("version {wanted} of {name} runs"), || {
        PULLING.iter().all(|it| value(fleet, it, name) == wanted) && is_available(fleet, name)
    });
}

/// The backup has the first version of each app, and lacks `lost` and `left`. Only `all` is also on the pushed cluster.
fn set_up() -> Fleet {
    let mut fleet = fleets::in_virtual_time::with_crds("recover-mixed", 3);
    fleet.start_hub();
    fleets::join(&fleet, &[PUSHED]);
    for member in PULLING {
        fleet.join_pull(member, &[]);
    }
    fleet.apply("hub", &content("all", "1"));
    fleet.apply("hub", &placement("all", ""));
    runs(&fleet, "all", "1");
    for name in ["web", "shop"] {
        place(&fleet, name);
    }
    fleet.kill_hub();
    fleet.control("backup", "hub");
    fleet.start_hub();
    for name in ["all", "web", "shop"] {
        let patch = r#"--type=merge -p {"data":{"a":"2"}}"#;
        fleet.kubectl("hub", &format!("patch cm c -n {name} {patch}"));
        runs(&fleet, name, "2");
    }
    eventually("the pushed cluster has it", || {
        value(&fleet, PUSHED, "all") == "2"
    });
    for name in ["lost", "left"] {
        place(&fleet, name);
    }
    drop(fleet.settled(|_| true));
    fleet.kill_hub();
    fleet.control("restore", "hub");
    fleet.start_hub();
    eventually("all clusters keep their versions", || {
        ["all", "web", "shop"].map(|name| kept(&fleet, name))
            == ["True True True", "True True", "True True"]
    });
    fleet
}

/// The flag for the kubeconfig of a control plane.
fn file(fleet: &Fleet, plane: &str) -> String {
    format!("--member-kubeconfig {}", fleet.kubeconfig(plane).display())
}

/// The flags for one kubeconfig with the contexts `site-NAME` of the clusters with an agent.
fn contexts(fleet: &Fleet) -> String {
    let mut all =
        json!({"apiVersion": "v1", "kind": "Config", "clusters": [], "users": [], "contexts": []});
    for member in PULLING {
        let text = std::fs::read_to_string(fleet.kubeconfig(member)).unwrap();
        let own: Value = windlass_files::yaml::read(&text).unwrap();
        let context = json!({"cluster": member, "user": member});
        for (list, entry) in [
            (
                "clusters",
                json!({"name": member, "cluster": own["clusters"][0]["cluster"]}),
            ),
            (
                "users",
                json!({"name": member, "user": own["users"][0]["user"]}),
            ),
            (
                "contexts",
                json!({"name": format!("site-{member}"), "context": context}),
            ),
        ] {
            all[list].as_array_mut().unwrap().push(entry);
        }
    }
    std::fs::write(fleet.kubeconfig("sites"), all.to_string()).unwrap();
    format!("{} --member-context site-{{cluster}}", file(fleet, "sites"))
}

/// Runs a command, and checks its success and parts of its output. `HUB` stands for the flag that chose the hub.
#[track_caller]
fn expect(fleet: &Fleet, args: &str, succeeds: bool, parts: &[&str]) -> String {
    let said = command(fleet, args);
    assert_eq!(said.is_ok(), succeeds, "{args}");
    let (Ok(text) | Err(text)) = said;
    let hub = format!("--kubeconfig {}", fleet.kubeconfig("hub").display());
    for part in parts {
        assert!(text.contains(&part.replace("HUB", &hub)), "{args}: {part}");
    }
    text
}

fn recover_without_credentials_lists_versions_and_names_the_command(fleet: &Fleet) {
    let parts = [
        "web         member-2   0            1",
        "unknown: clusters member-2, member-3 have agents",
        &format!("windlass recover web HUB {EACH}"),
        "windlass recover web HUB --accept hub\n",
        &format!("windlass recover web HUB --accept cluster {EACH}"),
    ];
    expect(fleet, "recover web", true, &parts);
    let one = "recover web --cluster member-3";
    let again = format!("windlass {one} HUB --accept cluster --member-context CONTEXT");
    expect(fleet, one, true, &[&again]);
    let accept = format!("{one} --accept cluster");
    expect(fleet, &accept, false, &["nothing was changed", &again]);
    let typo = format!("{accept} --member-context typo-{{cluster}}");
    expect(
        fleet,
        &typo,
        false,
        &["the context typo-member-3 does not exist"],
    );
    assert_eq!(value(fleet, "hub", "web"), "1");
}

fn credentials_for_another_cluster_are_refused(fleet: &Fleet) {
    let before = identities(fleet, "member-3", &["web", "left"]);
    for (plane, which) in [
        ("member-3", "which is cluster member-3"),
        ("hub", "which is the hub"),
    ] {
        for action in [
            "recover web --accept cluster",
            "orphans delete left-work --yes",
            "orphans adopt lost-work",
            "diff web",
        ] {
            let args = format!("{action} --cluster member-2 {}", file(fleet, plane));
            expect(
                fleet,
                &args,
                false,
                &["for cluster member-2 lead to", which],
            );
        }
    }
    let args = format!("recover {}", file(fleet, "hub"));
    expect(fleet, &args, false, &["as one of its members"]);
    assert_eq!(identities(fleet, "member-3", &["web", "left"]), before);
    assert_eq!(value(fleet, "hub", "web"), "1");
}

fn cluster_with_the_same_version_is_read_instead(fleet: &Fleet) {
    let changed = "changed   ConfigMap all/c: /data/a";
    let twins = "for all on member-2, member-3 (as read on member-1, which has the same version)";
    expect(fleet, "recover all", true, &[twins, changed]);
    // Without --cluster, the credentials are for the cluster that they lead to.
    let args = format!("recover web {}", file(fleet, "member-3"));
    expect(
        fleet,
        &args,
        true,
        &["for web on member-2 (as read on member-3"],
    );
    expect(
        fleet,
        "recover all --cluster member-2 --accept cluster",
        true,
        &[],
    );
    assert_eq!(value(fleet, "hub", "all"), "2");
    eventually("the hub knows the version everywhere", || {
        kept(fleet, "all").is_empty()
    });
}

fn diff_and_plan_use_credentials_or_say_what_they_lack(fleet: &Fleet) {
    expect(
        fleet,
        "diff web",
        false,
        &[&format!("windlass diff web HUB {EACH}")],
    );
    let live = PULLING.map(|member| format!("--- live/{member}/v1.ConfigMap.web.c"));
    let args = format!("diff web {}", contexts(fleet));
    let text = expect(fleet, &args, false, &[&live[0], &live[1]]);
    assert!(!text.contains("incomplete"));

    fleet.apply("member-2", &content("found", "theirs"));
    fleet.apply("hub", &content("found", "ours"));
    let found = Placement::new("found")
        .on(&["member-2"])
        .strategy("applyStrategy: {type: ReportDiff}");
    fleet.apply("hub", &found.yaml());
    fleet.kubectl(
        "hub",
        "wait crp/found --for=condition=ClusterResourcePlacementDiffReported --timeout=60s",
    );
    let plan = "plan found --set spec.strategy.applyStrategy.type=ServerSideApply";
    let lacks = "The rows for member-2 come from an agent's last report";
    expect(fleet, plan, true, &[lacks, "with --member-context CONTEXT"]);
    let args = format!("{plan} {}", file(fleet, "member-2"));
    assert!(!expect(fleet, &args, true, &["take over"]).contains(lacks));
}

fn accept_hub_needs_no_credentials(fleet: &Fleet) {
    expect(fleet, "recover web --accept hub", true, &[]);
    assert_eq!(
        PULLING.map(|member| value(fleet, member, "web")),
        ["1", "1"]
    );
}

fn accept_cluster_uses_contexts_that_are_named_like_the_clusters(fleet: &Fleet) {
    let running = || PULLING.map(|member| identities(fleet, member, &["shop"]));
    let (before, flags) = (running(), contexts(fleet));
    let parts = [
        "for shop on member-2, member-3:",
        "--member-context 'site-{cluster}'",
    ];
    expect(fleet, &format!("recover shop {flags}"), true, &parts);
    expect(
        fleet,
        &format!("recover shop --accept cluster {flags}"),
        true,
        &[],
    );
    assert_eq!(value(fleet, "hub", "shop"), "2");
    assert_eq!((kept(fleet, "shop"), running()), (String::new(), before));
}

fn orphans_without_credentials_name_the_command(fleet: &Fleet) {
    let parts = [
        "no orphans on the clusters that were checked",
        "not checked: clusters member-2, member-3",
        &format!("windlass orphans HUB {EACH}"),
    ];
    expect(fleet, "orphans", true, &parts);
    let listed: Value = serde_json::from_str(&expect(fleet, "orphans -o json", true, &[])).unwrap();
    assert_eq!(listed["unasked"][1]["cluster"], "member-3");
    for args in [
        "orphans --cluster member-2",
        "orphans adopt lost-work --cluster member-2",
        "orphans delete --yes left-work --cluster member-2",
    ] {
        let again = format!("windlass {args} HUB --member-context CONTEXT");
        expect(fleet, args, false, &[&again]);
    }
}

fn cluster_whose_agent_works_for_another_hub_is_not_searched(fleet: &Fleet) {
    let assign = |uid: &str| {
        let patch = json!({"metadata": {"annotations": {"windlass.dev/hub-uid": uid}}});
        let role = "clusterrole windlass-agent";
        fleet.kubectl("member-2", &format!("patch {role} --type=merge -p {patch}"));
    };
    assign("another");
    let own = format!("--cluster member-2 {}", file(fleet, "member-2"));
    let parts = ["managed by another hub", "join member-2 --pull --take-over"];
    assert!(!expect(fleet, &format!("orphans {own}"), true, &parts).contains("left-work"));
    expect(
        fleet,
        &format!("orphans delete left-work --yes {own}"),
        false,
        &parts,
    );
    assign(&fleet.get("hub", "ns kube-system", "{.metadata.uid}"));
}

fn adopt_names_the_clusters_that_it_has_not_checked(fleet: &Fleet) {
    let before = identities(fleet, "member-2", &["lost"]);
    let args = format!(
        "orphans adopt lost-work --cluster member-2 {}",
        file(fleet, "member-2")
    );
    expect(fleet, &args, true, &["it may also run on member-3"]);
    eventually("it is placed again", || is_available(fleet, "lost"));
    assert_eq!(identities(fleet, "member-2", &["lost"]), before);
}

/// The hub has no UID for a cluster whose agent was installed from printed manifests.
fn orphan_is_deleted_only_where_the_uid_is_recorded(fleet: &Fleet) {
    let uid = fleet.get("member-2", "ns kube-system", "{.metadata.uid}");
    // The hub records the UID that the agent reports, unless it is that of a replaced cluster.
    let forget = format!(
        r#"--type=merge -p {{"metadata":{{"annotations":{{"windlass.dev/cluster-uid":null,"windlass.dev/replaced-cluster-uid":"{uid}"}}}}}}"#
    );
    fleet.kubectl("hub", &format!("patch membercluster member-2 {forget}"));
    let own = format!("--cluster member-2 {}", file(fleet, "member-2"));
    expect(fleet, &format!("orphans {own}"), true, &["left-work"]);
    let annotate = format!("annotate membercluster member-2 windlass.dev/cluster-uid={uid}");
    let delete = format!("orphans delete left-work --yes {own}");
    expect(fleet, &delete, false, &["nothing was changed", &annotate]);
    fleet.kubectl("hub", &annotate);
    expect(fleet, &delete, true, &[]);
    assert_eq!(
        PULLING.map(|member| value(fleet, member, "left")),
        ["", "1"]
    );
}

fn has_work(fleet: &Fleet, member: &str, name: &str) -> bool {
    let work = format!("work {name}-work -n fleet-member-{member}");
    !fleet.get("hub", &work, "{.metadata.uid}").is_empty()
}

/// The hub has lost the placement, but still has its Works, so the agents keep repairing it.
fn orphan_is_deleted_only_after_its_agent_has_let_go(fleet: &mut Fleet) {
    place(fleet, "held");
    fleet.kill_hub();
    lose_all(fleet);
    fleet.start_hub();
    let own = file(fleet, "{cluster}");
    let delete = |member| format!("orphans delete held-work --cluster {member} --yes {own}");
    assert!(has_work(fleet, "member-2", "held"));
    expect(fleet, &delete("member-2"), true, &[]);

    let before = identities(fleet, "member-3", &["held"]);
    fleet.kill_agent("member-3");
    let args = delete("member-3") + " --timeout 1";
    expect(fleet, &args, false, &["its agent still manages held-work"]);
    assert_eq!(identities(fleet, "member-3", &["held"]), before);
    fleet.start_agent("member-3");
    expect(fleet, &delete("member-3"), true, &[]);

    // Both agents have finished their first pass once they have delivered something else.
    fleet.start_agent("member-2");
    place(fleet, "witness");
    for member in PULLING {
        assert!(!has_work(fleet, member, "held"));
        for what in ["ns held", "appliedwork held-work"] {
            assert_eq!(fleet.get(member, what, "{.metadata.uid}"), "", "{member}");
        }
    }
}

fn deleted_binding_without_a_placement_ends_the_agents_repairs(fleet: &mut Fleet) {
    place(fleet, "loose");
    let before = identities(fleet, "member-2", &["loose"]);
    fleet.kill_hub();
    let unhold = r#"--type=merge -p {"metadata":{"finalizers":null}}"#;
    fleet.kubectl("hub", &format!("patch crp loose {unhold}"));
    fleet.kubectl("hub", "delete crp loose");
    fleet.start_hub();
    fleet.kubectl("hub", "delete crb -l kubernetes-fleet.io/parent-CRP=loose");
    eventually("the Works are gone, and an event names the command", || {
        let notes = fleet.get("hub", "events -A", "{.items[*].message}");
        !has_work(fleet, "member-2", "loose")
            && notes.contains("windlass orphans --cluster member-2 --member-context CONTEXT")
    });
    assert_eq!(identities(fleet, "member-2", &["loose"]), before);
}
