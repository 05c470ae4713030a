//! A new hub gets the objects of the old one, with new UIDs, while the agents run.

use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use super::{MEMBERS, backup, content, create, deployment, is_available, placement, running};

pub(super) fn tests() -> Group {
    scenarios! { set_up;
        hub_with_new_uids_takes_over_from_running_agents,
    }
    .build()
}

/// The backup of the hub's API server is from before any cluster joined.
fn set_up() -> Fleet {
    let mut fleet = fleets::in_virtual_time::with_crds("restore-rebuilt", MEMBERS.len());
    drop(fleet.hub_kubeconfig());
    fleet.control("backup", "hub");
    fleet.start_hub();
    for member in MEMBERS {
        fleet.join_pull(member, &[]);
    }
    fleet
}

fn place(fleet: &Fleet, app: &str, image: &str) {
    let objects = [content(app), deployment(app, image), placement(app)];
    fleet.apply("hub", &objects.join("---\n"));
}

fn has_image(fleet: &Fleet, app: &str, image: &str) -> bool {
    let path = "{.spec.template.spec.containers[0].image}";
    let has = |member: &&str| fleet.get(member, &format!("deploy d -n {app}"), path) == image;
    MEMBERS.iter().all(has)
}

fn hub_with_new_uids_takes_over_from_running_agents(fleet: &mut Fleet) {
    let apps = ["same", "older", "missing"].map(str::to_owned);
    for app in &apps {
        place(fleet, app, "i:2");
        eventually("it is placed", || {
            has_image(fleet, app, "i:2") && is_available(fleet, app)
        });
    }
    let (before, clusters) = (running(fleet, &apps), backup(fleet, "memberclusters"));
    fleet.kill_hub();
    fleet.control("restore", "hub");
    fleet.start_hub();
    create(fleet, &clusters);
    place(fleet, "same", "i:2");
    place(fleet, "older", "i:1");

    // The agents' accounts are gone with the old hub. The agents still repair what they have.
    let edit = r#"patch cm c -n missing --type=merge -p {"data":{"a":"edited"}}"#;
    fleet.kubectl(MEMBERS[0], edit);
    eventually("the edit is undone", || {
        fleet.get(MEMBERS[0], "cm c -n missing", "{.data.a}") == "1"
    });
    for member in MEMBERS {
        fleet.join_pull(member, &[]);
    }
    let reasons = "{.items[*].status.conditions[?(@.type==\"VersionKept\")].reason}";
    eventually("one app is taken over, and the other one is kept", || {
        is_available(fleet, "same")
            && fleet.get("hub", "crb", reasons) == "OtherPlacement OtherPlacement"
    });
    drop(fleet.settled(|_| true));
    assert_eq!(running(fleet, &apps), before);

    let files = ["hub", "{cluster}"].map(|name| fleet.kubeconfig(name).display().to_string());
    for args in [
        "recover older --accept cluster",
        "orphans adopt missing-work --cluster member-1",
    ] {
        let mut all: Vec<&str> = args.split(' ').collect();
        all.extend(["--kubeconfig", &files[0], "--member-kubeconfig", &files[1]]);
        fleet.windlass(&all).unwrap();
    }
    for app in &apps {
        eventually("it is available again", || is_available(fleet, app));
    }
    assert_eq!(running(fleet, &apps), before);
    place(fleet, "same", "i:3");
    eventually("a change arrives", || has_image(fleet, "same", "i:3"));
}
