//! The image and the chart on real nodes. This suite needs root; `hack/test --all` runs it.

mod agent;
mod causes;
mod image;
mod launcher;
mod monitoring;
mod pods;
mod takeover;

use std::time::Duration;

use serde_json::json;
use windlass_tests::dashboard::Http;
use windlass_tests::nodes::{self, BUSYBOX, NodeFleet};
use windlass_tests::programs::{Background, built, documents};
use windlass_tests::{Group, eventually, pages, scenarios, within};

use self::pods::Pods;

/// The release and the chart, for `helm install` and `helm upgrade`.
const CHART: &str = "windlass $REPO/deploy/chart --wait";
const HUB: Pods = Pods {
    cluster: "hub",
    query: "pods -n fleet-system -l app.kubernetes.io/name=windlass-hub",
};
const ROLLED_OUT: &str = "kubectl -n fleet-system rollout status deploy --timeout 3m";

pub(crate) fn tests() -> Vec<Group> {
    let mut all = launcher::tests();
    all.extend([
        agent::tests(),
        causes::tests(),
        image::tests(),
        scenarios! { set_up;
            chart_installs_a_working_previous_version,
            hub_container_runs_without_privileges after [chart_installs_a_working_previous_version],
            a_standby_replaces_a_deleted_pod after [chart_installs_a_working_previous_version],
            upgrades_and_rollbacks_include_the_crds after [chart_installs_a_working_previous_version],
            hub_survives_a_power_cut after [chart_installs_a_working_previous_version],
            hub_runs_in_the_network_of_its_node after [chart_installs_a_working_previous_version],
            the_dashboard_asks_for_a_token after [chart_installs_a_working_previous_version],
            monitoring::every_alert_and_dashboard_query_returns_data after [chart_installs_a_working_previous_version],
            uninstalling_keeps_the_apps after [every_alert_and_dashboard_query_returns_data],
        }
        .build(),
        takeover::tests(),
    ]);
    all
}

fn set_up() -> NodeFleet {
    // In the fleet's network, nothing can be downloaded.
    drop(built("prometheus"));
    let fleet = NodeFleet::up("pod", 2);
    // The image of the previous version has the same files.
    fleet.run(&format!(
        "buildah=\"buildah --root $PWD/store --runroot $PWD/store-run --storage-driver vfs\"
         $buildah commit --quiet $($buildah from --quiet docker-archive:{}) docker-archive:previous.tar:windlass:0.0.1
         rm -r store store-run",
        nodes::image().display()
    ));
    fleet.load_image("hub", &nodes::image());
    fleet.load_image("hub", "previous.tar".as_ref());
    fleet
}

/// Runs a command that ends with the test, even if that is killed.
fn in_background(fleet: &NodeFleet, command: &str) -> Background {
    let command = format!("exec setpriv --pdeathsig KILL {command}");
    Background(pages::shell(fleet, &command).spawn().unwrap())
}

/// Places the manual's example, with an image that exists and without waits.
fn place_the_example(fleet: &NodeFleet) {
    for mut object in
        documents(&fleet.run("cd $REPO/docs/examples; cat app.yaml; echo ---; cat placement.yaml"))
    {
        if let Some(pod) = object.pointer_mut("/spec/template/spec") {
            pod["containers"][0]["image"] = json!(BUSYBOX);
            pod["terminationGracePeriodSeconds"] = json!(0);
        }
        if let Some(update) = object.pointer_mut("/spec/strategy/rollingUpdate") {
            update["unavailablePeriodSeconds"] = json!(0);
        }
        fleet.apply("hub", &object.to_string());
    }
}

/// Rolls out a change, to prove that the hub works.
fn roll_out(fleet: &NodeFleet, word: &str) {
    fleet.run(&format!(r#"kubectl patch cm settings -n web -p '{{"data":{{"greeting":"{word}"}}}}'; windlass wait web --timeout 3m"#));
    assert_eq!(
        fleet.get("member-1", "cm settings -n web", "{.data.greeting}"),
        word
    );
}

/// A value that changes if the app on a member is changed or recreated.
fn app(fleet: &NodeFleet) -> String {
    fleet.run("kubectl --kubeconfig member-1.kubeconfig get deploy,cm -n web -o jsonpath='{.items[*].metadata.resourceVersion}'")
}

/// The previous version is this chart with a lower number, another image and one different CRD.
fn chart_installs_a_working_previous_version(fleet: &NodeFleet) {
    let notes = fleet.run(
        "cp -r $REPO/deploy/chart previous
         sed -i -E 's/^(version|appVersion): .*/\\1: 0.0.1/' previous/Chart.yaml
         sed -i 's/^    - crb$/    - previous/' previous/files/crds.yaml
         helm install windlass previous --create-namespace --wait",
    );
    assert!(notes.contains("windlass join"), "{notes}");
    let has_approvers = !fleet
        .get(
            "hub",
            "mutatingadmissionpolicy windlass-approvers",
            "{.kind}",
        )
        .is_empty();
    assert_eq!(
        notes.contains("are not recorded"),
        !has_approvers,
        "{notes}"
    );
    fleet.run("helm test windlass");
    for name in ["member-1", "member-2"] {
        fleet.join_push(name, "");
    }
    place_the_example(fleet);
    roll_out(fleet, "installed");
}

fn hub_container_runs_without_privileges(fleet: &NodeFleet) {
    HUB.assert_unprivileged(fleet);
}

/// Runs Helm, and waits until the replaced Pods are gone.
fn change_release(fleet: &NodeFleet, command: &str) {
    fleet.run(&format!("helm {command}; {ROLLED_OUT}"));
    eventually("the old Pods are gone", || {
        HUB.each(fleet, "metadata.deletionTimestamp").is_empty()
    });
}

fn hub_runs_in_the_network_of_its_node(fleet: &NodeFleet) {
    // Only one Pod fits on the node's port.
    change_release(
        fleet,
        &format!("upgrade {CHART} --set hostNetwork=true,metrics.host=127.0.0.1,replicas=1"),
    );
    assert_eq!(
        HUB.each(fleet, "status.podIP"),
        [nodes::address("hub").to_string()]
    );
    roll_out(fleet, "host");
}

/// The dashboard must require a token, because the Pod's own ServiceAccount could read the fleet.
fn the_dashboard_asks_for_a_token(fleet: &NodeFleet) {
    change_release(
        fleet,
        &format!("upgrade {CHART} --set dashboard.enabled=true"),
    );
    let port = fleet.get(
        "hub",
        "service windlass-dashboard -n fleet-system",
        "{.spec.ports[0].port}",
    );
    let forward = format!(
        "kubectl -n fleet-system port-forward service/windlass-dashboard {port} >/dev/null"
    );
    let _forward = in_background(fleet, &forward);
    let dashboard = Http::at(port.parse().unwrap());
    assert_eq!(dashboard.get("/", &[]).0, 401);
    for (account, code, text) in [
        ("windlass", 200, "member-2"),
        ("default", 403, "Missing permission"),
    ] {
        let token = fleet.run(&format!("kubectl create token {account} -n fleet-system"));
        let page = dashboard.get(
            "/",
            &[("authorization", &format!("Bearer {}", token.trim()))],
        );
        assert!(
            page.0 == code && page.1.contains(text),
            "{account}: {page:?}"
        );
    }
}

fn a_standby_replaces_a_deleted_pod(fleet: &NodeFleet) {
    let (pods, leader) = (HUB.each(fleet, "metadata.name"), HUB.leader(fleet).unwrap());
    let standby = pods.iter().find(|name| **name != leader).unwrap();
    // Without the cordon, the deleted Pod's successor could get the lease first.
    fleet.run(&format!(
        "kubectl cordon node; kubectl delete pod {leader} -n fleet-system"
    ));
    eventually("the standby leads", || {
        HUB.leader(fleet).as_ref() == Some(standby)
    });
    roll_out(fleet, "standby");
    fleet.run(&format!(
        "kubectl uncordon node; {ROLLED_OUT}; kubectl delete pod {standby} -n fleet-system"
    ));
    roll_out(fleet, "replaced");
}

fn upgrades_and_rollbacks_include_the_crds(fleet: &NodeFleet) {
    let upgrade = format!("upgrade {CHART}");
    for (command, version, short_name) in [
        (&*upgrade, env!("CARGO_PKG_VERSION"), "crb"),
        ("rollback windlass --wait", "0.0.1", "previous"),
    ] {
        let before = app(fleet);
        change_release(fleet, command);
        fleet.run("helm test windlass");
        let crd = "crd clusterresourcebindings.placement.kubernetes-fleet.io";
        assert_eq!(
            fleet.get("hub", crd, "{.spec.names.shortNames[0]}"),
            short_name
        );
        assert_eq!(
            HUB.each(fleet, "spec.containers[0].image"),
            vec![format!("windlass:{version}"); 2]
        );
        assert_eq!(app(fleet), before);
        roll_out(fleet, short_name);
    }
}

fn hub_survives_a_power_cut(fleet: &NodeFleet) {
    fleet.power_off("hub");
    fleet.power_on("hub");
    within(Duration::from_secs(180), "the containers run again", || {
        let status = |field: &str| HUB.each(fleet, &format!("status.containerStatuses[0].{field}"));
        status("restartCount").iter().all(|count| count != "0") && status("ready") == ["true"; 2]
    });
    roll_out(fleet, "restarted");
}

fn uninstalling_keeps_the_apps(fleet: &NodeFleet) {
    let finalizers = || {
        fleet.run("kubectl get -A $(kubectl get crd -o name | cut -d/ -f2 | paste -sd,) -o jsonpath='{.items[*].metadata.finalizers}'")
    };
    let state = || {
        (
            app(fleet),
            fleet.get("hub", "clusterresourcebindings", "{.items[*].metadata.uid}"),
        )
    };
    let before = state();
    assert!(finalizers().contains("addon-cleanup"));
    fleet.run("helm uninstall windlass");
    eventually("no finalizer is left", || finalizers().is_empty());
    let left = fleet.run("kubectl get deploy,job,sa,role,clusterrole,validatingadmissionpolicy -n fleet-system -o name");
    assert!(!left.contains("windlass"), "{left}");
    assert_eq!(state(), before);

    // A new installation continues with the same objects. This one also takes over from Kustomize.
    let is_helm_3 = fleet.run("helm version --short").starts_with("v3.");
    let force = if is_helm_3 { "" } else { "--force-conflicts" };
    fleet.run(&format!(
        "kubectl apply --server-side -k $REPO/deploy
         helm install {CHART} --take-ownership {force}; {ROLLED_OUT}; windlass wait web --timeout 3m"
    ));
    assert_eq!(state(), before);
    roll_out(fleet, "reinstalled");
    fleet.run("kubectl delete crp web --timeout 2m");
    assert_eq!(fleet.get("member-1", "ns web", "{.kind}"), "");
}
