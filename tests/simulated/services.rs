//! A version that cuts a Service off from its Pods is not available. `crates/objects/src/services/tests.rs` has the
//! table of mismatches.

use windlass_tests::agents::{Agents, Behaviour};
use windlass_tests::place::{App, NAMESPACE, deployment, has_all};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBERS: [&str; 3] = ["member-1", "member-2", "member-3"];
const ONE: &str = "--cluster-names member-1";
const RECORD: &str = "had-endpoints";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { || fleets::in_virtual_time::joined("services", &MEMBERS);
        typo_in_a_selector_stops_at_the_first_cluster,
        override_that_misses_the_port_fails_its_cluster,
        renamed_workload_stays_while_the_service_misses_its_successor,
        half_applied_change_is_remembered,
        new_copy_with_a_typo_does_not_replace_one_that_serves,
        switching_stopping_and_removing_stay_available,
        pods_of_others_count_once_they_are_ready,
        replicas_that_are_cut_off_do_not_cover_a_lower_total,
        manifests_decide_with_kubefleets_agent,
    };
    vec![list.build()]
}

fn service(app: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Service, metadata: {{name: web, namespace: $NS}},
          spec: {{selector: {{app: {app}}}, ports: [{{port: 8080}}]}}}}"
    )
}

fn workload(name: &str) -> String {
    deployment(name, "replicas: 1,", "").replace(
        "name: c,",
        "name: c, readinessProbe: {httpGet: {port: 8080}},",
    )
}

fn selecting(app: App<'_>, label: &str) -> Vec<&'static str> {
    drop(app.fleet.settled(|_| true));
    let has_it = |it: &&str| app.on(it, "service", "{.items[*].spec.selector.app}") == label;
    MEMBERS.into_iter().filter(has_it).collect()
}

fn has_record(app: App<'_>, member: &str) -> bool {
    let work = format!("appliedwork {}-work", app.name);
    app.fleet.get(member, &work, "{.metadata}").contains(RECORD)
}

fn typo_in_a_selector_stops_at_the_first_cluster(fleet: &mut Fleet) {
    let (app, web) = (App::new(fleet, "shop"), workload("web"));
    app.place(&[&service("web"), &web], "");
    let why = [
        "Service shop/web",
        "port 8080 leads to no Pod: the selector has app=wep, but the Pods of Deployment shop/web have app=web",
    ];
    app.write(&[NAMESPACE, &service("wep"), &web]);
    has_all(
        &app.run("windlass place shop -f shop.yaml --dry-run")
            .unwrap(),
        &why,
    );
    has_all(
        &app.run("windlass place shop -f shop.yaml --timeout 8s")
            .unwrap_err(),
        &why,
    );
    has_all(&app.run("windlass status shop").unwrap(), &why);
    let first = selecting(app, "wep");
    assert_eq!(first.len(), 1);

    fleet.kill_hub();
    fleet.start_hub();
    let app = App::new(fleet, "shop");
    app.place(&[&service("wex"), &web], "--no-wait");
    app.says("the selector has app=wex");
    assert_eq!(selecting(app, "wex"), first);
    assert!(has_record(app, first[0]));

    app.run("windlass rollback shop").unwrap();
    eventually("the record is gone", || !has_record(app, first[0]));
    assert_eq!(selecting(app, "web"), MEMBERS);
}

fn override_that_misses_the_port_fails_its_cluster(fleet: &Fleet) {
    let app = App::new(fleet, "overridden");
    app.select(&[&service("web"), &workload("web")]);
    app.wait();
    app.select(&["{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceOverride,
        metadata: {name: port, namespace: $NS}, spec: {resourceSelectors: [{group: '', version: v1, kind: Service, name: web}],
        policy: {overrideRules: [{clusterSelector: {clusterSelectorTerms: []},
          jsonPatchOverrides: [{op: add, path: /spec/ports/0/targetPort, value: 8081}]}]}}}"]);
    app.says("its targetPort is 8081, but the Pods of Deployment overridden/web declare only 8080");
    app.kubectl("hub", "delete resourceoverride port");
    app.wait();
}

fn renamed_workload_stays_while_the_service_misses_its_successor(fleet: &Fleet) {
    let app = App::new(fleet, "renamed");
    let names = || app.on("member-1", "deploy", "{.items[*].metadata.name}");
    app.place(&[&service("web"), &workload("web")], ONE);
    app.place(&[&service("web"), &workload("next")], "--no-wait --prune");
    app.says("the Pods of Deployment renamed/next have app=next");
    eventually("the successor runs", || {
        app.on("member-1", "deploy next", "{.status.availableReplicas}") == "1"
    });
    drop(fleet.settled(|_| true));
    assert_eq!(names(), "next web");
    app.place(&[&service("next"), &workload("next")], "");
    eventually("the old workload is gone", || names() == "next");
}

fn half_applied_change_is_remembered(fleet: &Fleet) {
    let (app, web) = (App::new(fleet, "half"), workload("web"));
    app.place(&[&service("web"), &web], ONE);
    app.place(
        &[&service("new"), &web.replace("app: web", "app: new")],
        "--no-wait",
    );
    app.says("immutable");
    app.place(&[&service("new"), &web], "--no-wait");
    eventually("the cluster has accepted the version", || {
        !app.status().contains("immutable")
    });
    app.says("the selector has app=new");
}

/// Moves an app whose rollout has stopped at a typo in a selector, and then corrects that.
fn move_with_a_typo(app: App<'_>, target: &str) {
    let web = workload("web");
    app.place(
        &[&service("web"), &web],
        "--cluster-names member-1,member-3",
    );
    app.place(&[&service("wep"), &web], "--no-wait");
    app.says("the selector has app=wep");
    let serving = selecting(app, "web");
    app.place(
        &[&service("wep"), &web],
        &format!("--no-wait --prune --cluster-names {target}"),
    );
    app.says(&format!("Blocked on {target}: Service"));
    assert_eq!(selecting(app, "web"), serving);
    app.place(&[&service("web"), &web], "--prune");
    eventually("the old copy is gone", || {
        !selecting(app, "web").contains(&serving[0])
    });
}

fn new_copy_with_a_typo_does_not_replace_one_that_serves(fleet: &Fleet) {
    move_with_a_typo(App::new(fleet, "moved"), "member-2");
}

fn switching_stopping_and_removing_stay_available(fleet: &Fleet) {
    let app = App::new(fleet, "harmless");
    let (blue, green) = (workload("blue"), workload("green"));
    app.place(&[&service("none"), &blue], ONE);
    app.place(&[&service("blue"), &blue], "");
    app.place(&[&service("green"), &blue, &green], "");
    app.place(
        &[
            &service("green"),
            &blue,
            &green.replace("replicas: 1", "replicas: 0"),
        ],
        "",
    );
    app.place(&[&service("blue"), &blue, &green], "");
    app.place(&[&service("blue"), &green], "--prune");
    assert!(!has_record(app, "member-1"));
}

fn pods_of_others_count_once_they_are_ready(fleet: &Fleet) {
    let (app, web) = (App::new(fleet, "operated"), workload("web"));
    app.place(&[&service("web"), &web], ONE);
    app.place(&[&service("db"), &web], "--no-wait");
    app.says("the selector has app=db");
    let pod = "{apiVersion: v1, kind: Pod, metadata: {name: db, namespace: $NS, labels: {app: db}},
        spec: {containers: [{name: c, image: 'example/db:1'}]}}";
    fleet.apply("member-1", &app.text(&[pod]));
    app.kubectl("member-1", r#"patch pod db --subresource=status --type=merge -p {"status":{"conditions":[{"type":"Ready","status":"True"}]}}"#);
    app.wait();
    app.place(&[&service("bd"), &web], "--no-wait");
    app.says("the selector has app=bd, but its earlier Pods have app=db");
    app.kubectl("member-1", "delete pod db");
    app.wait();
}

fn replicas_that_are_cut_off_do_not_cover_a_lower_total(fleet: &Fleet) {
    let app = App::new(fleet, "divided");
    let class = "{apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass, metadata: {name: divided},
        spec: {replicas: {clusters: [{labelSelector: {}}]}}}";
    fleet.apply("hub", class);
    let web = workload("web")
        .replace("replicas: 1", "replicas: 9")
        .replace(
            "$NS",
            "$NS, annotations: {windlass.dev/divide-replicas: 'true'}",
        );
    app.select(&[&service("web"), &web]);
    app.kubectl("hub", "annotate crp divided windlass.dev/class=divided");
    eventually("each cluster has its share", || {
        MEMBERS
            .iter()
            .all(|it| app.on(it, "deploy", "{.items[*].spec.replicas}") == "3")
    });
    app.wait();
    fleet.apply("hub", &app.text(&[&service("wep")]));
    app.says("the selector has app=wep");
    let serving = || -> u32 {
        let counts = selecting(app, "web")
            .into_iter()
            .map(|it| app.on(it, "deploy web", "{.spec.replicas}"));
        counts.map(|it| it.parse::<u32>().unwrap()).sum()
    };
    app.kubectl("hub", "scale deploy web --replicas 3");
    eventually("the clusters have shrunk", || serving() <= 3);
    assert_eq!(serving(), 3);
}

fn manifests_decide_with_kubefleets_agent(fleet: &mut Fleet) {
    let agents = Agents::start(fleet);
    agents.behave("theirs", Behaviour::Untracked);
    let cluster = "{apiVersion: cluster.kubernetes-fleet.io/v1beta1, kind: MemberCluster, metadata: {name: theirs},
        spec: {identity: {kind: User, name: theirs}}}";
    fleet.apply("hub", cluster);
    let (app, web) = (App::new(fleet, "theirs"), workload("web"));
    app.place(&[&service("web"), &web], "--cluster-names theirs");
    app.place(&[&service("wep"), &web], "--no-wait");
    app.says("Blocked on theirs: Service theirs/web: port 8080 leads to no Pod");

    fleet.kill_hub();
    fleet.start_hub();
    let app = App::new(fleet, "theirs");
    app.place(&[&service("wex"), &web], "--no-wait");
    app.says("the selector has app=wex");

    let other = workload("other").replace("$NS", "theirs");
    App::new(fleet, "neighbour")
        .try_place(&[&other], "--cluster-names theirs")
        .unwrap();
    app.place(&[&service("other"), &web], "");
    let bindings = "crb -l kubernetes-fleet.io/parent-CRP=theirs";
    eventually("the record is gone", || {
        let metadata = fleet.get("hub", bindings, "{.items[*].metadata}");
        !metadata.is_empty() && !metadata.contains(RECORD)
    });
    move_with_a_typo(App::new(fleet, "to-theirs"), "theirs");
}
