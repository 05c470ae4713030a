//! A cluster with our agent leaves.

use windlass_tests::{Fleet, eventually, pages};

use super::{
    ACCOUNT, AGENT, MEMBER, app_state, assert_has, exists, install, is_accepted, roll_out, run,
    save_credentials, set_up,
};

/// The names of the agent's objects on member-1.
pub(super) fn agent_objects(fleet: &Fleet) -> String {
    let namespaced = [
        "deployments",
        "serviceaccounts",
        "roles",
        "rolebindings",
        "secrets",
        "leases",
    ];
    let kinds = namespaced.map(|kind| format!("{kind} -n fleet-system"));
    let kinds = kinds
        .iter()
        .map(String::as_str)
        .chain(["clusterroles", "clusterrolebindings"]);
    let names = kinds.map(|kind| fleet.get(MEMBER, kind, "{.items[*].metadata.name}"));
    let names = names.collect::<Vec<_>>().join(" ");
    let own = names
        .split(' ')
        .filter(|name| name.starts_with("windlass-agent"));
    own.collect::<Vec<_>>().join(" ")
}

pub(super) fn leave_revokes_the_account_and_uninstalls_only_the_agent() {
    let fleet = set_up("pull-leave", 2);
    install(&fleet, "join member-1 --pull --label env=prod");
    roll_out(&fleet, MEMBER, "first");
    let (before, token) = (app_state(&fleet), save_credentials(&fleet, MEMBER, "first"));
    let said = run(&fleet, "leave member-1", "").unwrap();
    assert_has(
        &said,
        &[
            "keeps running",
            "no longer has rights on the hub",
            "--ignore-not-found --member-context",
        ],
    );
    eventually("the token is rejected", || !is_accepted(&fleet, token));
    eventually("the account's roles are gone", || {
        fleet
            .get("hub", "roles -n fleet-agents", "{.items[*].kind}")
            .is_empty()
    });

    // It comes back in place, with its labels.
    assert_has(
        &install(&fleet, "join member-1 --pull"),
        &["--label env=prod"],
    );
    roll_out(&fleet, MEMBER, "second");
    assert!(!is_accepted(&fleet, token));

    let said = run(&fleet, "leave member-1", "member-2").unwrap();
    assert_has(&said, &["nothing was uninstalled"]);
    run(&fleet, "leave other --ignore-not-found", MEMBER).unwrap();
    assert!(exists(&fleet, MEMBER, AGENT));
    let said = run(&fleet, "leave member-1 --ignore-not-found", MEMBER).unwrap();
    assert_has(&said, &["the agent is uninstalled"]);
    assert_eq!(agent_objects(&fleet), "");
    assert!(!exists(
        &fleet,
        MEMBER,
        "validatingadmissionpolicy windlass-appliedworks"
    ));
    assert!(exists(
        &fleet,
        MEMBER,
        "crd appliedworks.placement.kubernetes-fleet.io"
    ));
    assert_eq!(app_state(&fleet), before);
}

pub(super) fn every_way_of_leaving_revokes_the_account() {
    let mut fleet = set_up("pull-revoke", 1);
    let is_gone = |fleet: &Fleet| !exists(fleet, "hub", "cluster member-1");
    run(&fleet, "join member-1 --pull --no-wait", MEMBER).unwrap();
    fleet.kubectl("hub", "delete cluster member-1");
    assert!(
        is_gone(&fleet) && !exists(&fleet, "hub", ACCOUNT),
        "an agent that never ran"
    );

    install(&fleet, "join member-1 --pull");
    roll_out(&fleet, MEMBER, "purged");
    run(&fleet, "leave member-1 --purge", "").unwrap();
    assert!(!exists(&fleet, "hub", ACCOUNT) && !exists(&fleet, MEMBER, "cm c -n app"));

    // The agent needs its account to release the objects.
    install(&fleet, "join member-1 --pull");
    roll_out(&fleet, MEMBER, "slow");
    fleet.kill_agent(MEMBER);
    assert_has(
        &run(&fleet, "leave member-1 --timeout 1", "").unwrap_err(),
        &["has not left"],
    );
    assert!(exists(&fleet, "hub", ACCOUNT));
    fleet.start_agent(MEMBER);
    eventually("the cluster has left", || is_gone(&fleet));
    assert!(!exists(&fleet, "hub", ACCOUNT));

    install(&fleet, "join member-1 --pull");
    roll_out(&fleet, MEMBER, "dead");
    let before = app_state(&fleet);
    fleet.kill_agent(MEMBER);
    fleet.kill_hub();
    fleet.start_hub_with(&["--force-delete-wait-time", "2"]);
    let said = run(&fleet, "leave member-1 --force", MEMBER).unwrap();
    assert_has(&said, &["left behind", "the agent is uninstalled"]);
    assert!(!exists(&fleet, "hub", ACCOUNT));
    assert_eq!(agent_objects(&fleet), "");
    assert!(exists(&fleet, MEMBER, "appliedwork app-work"));
    assert_eq!(app_state(&fleet), before);
}

/// Access reviews and dry runs count as writes, too, and leave nothing behind.
pub(super) fn join_that_dies_at_any_write_can_be_finished_or_undone() {
    let fleet = set_up("pull-dying", 1);
    let flag = format!("--member-kubeconfig {}", fleet.kubeconfig(MEMBER).display());
    let join = format!("join member-1 --pull --no-wait {flag}");
    let dies_at = |number: usize| {
        let command = format!("WINDLASS_FAILPOINT=after:{number} windlass {join}");
        !pages::shell(&fleet, &command)
            .output()
            .unwrap()
            .status
            .success()
    };
    let undo = |number| {
        run(&fleet, &format!("leave member-1 {flag}"), "").unwrap();
        assert_eq!(agent_objects(&fleet), "", "{number}");
        assert!(!exists(&fleet, "hub", ACCOUNT), "{number}");
    };
    let mut interrupted = 0;
    for number in (1..).take_while(|number| dies_at(*number)) {
        if !exists(&fleet, "hub", "cluster member-1") {
            assert!(!exists(&fleet, "hub", ACCOUNT) && agent_objects(&fleet).is_empty());
            continue;
        }
        undo(number);
        if dies_at(number) {
            run(&fleet, &join, "").unwrap();
        }
        assert!(exists(&fleet, MEMBER, AGENT), "{number}");
        undo(number);
        interrupted += 1;
    }
    assert!(interrupted >= 15, "{interrupted} writes");
}

pub(super) fn deleted_crd_keeps_the_account() {
    let fleet = set_up("pull-crd", 1);
    install(&fleet, "join member-1 --pull");
    let crd = "crd memberclusters.cluster.kubernetes-fleet.io";
    fleet.kubectl("hub", &format!("delete {crd} --wait=false"));
    eventually("the CRD is gone", || !exists(&fleet, "hub", crd));
    assert!(exists(&fleet, "hub", ACCOUNT));
}
