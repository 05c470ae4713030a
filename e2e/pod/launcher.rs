//! What other suites expect from `hack/fleet up --real-nodes`. This needs no image of Windlass.

use std::io::{ErrorKind, Read};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use windlass_tests::nodes::{BUSYBOX, Link, NodeFleet, address, fetch};
use windlass_tests::programs::{Background, run};
use windlass_tests::{Group, eventually, scenarios, within};

/// The server adds a word to its page at each start.
const WEB: &str = "
apiVersion: v1
kind: Pod
metadata: {name: web, namespace: default, labels: {app: web}}
spec:
  volumes: [{name: disk, hostPath: {path: /srv}}]
  containers:
    - name: web
      image: IMAGE
      command: [sh, -c, 'printf started. >>/disk/index.html; exec httpd -f -h /disk']
      volumeMounts: [{name: disk, mountPath: /disk}]
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: default}
spec: {type: NodePort, selector: {app: web}, ports: [{port: 80, nodePort: 30080}]}
";

pub(super) fn tests() -> Vec<Group> {
    vec![
        scenarios! { set_up;
            pods_reach_a_service_by_its_name,
            a_link_passes_only_what_its_state_allows,
            a_power_cut_is_silent_and_keeps_the_disk,
        }
        .build(),
        scenarios! {
            a_fleet_leaves_the_machine_alone_and_ends_with_its_owner,
            a_failed_start_leaves_nothing_behind,
        }
        .build(),
    ]
}

fn web(name: &str) -> SocketAddr {
    SocketAddr::new(address(name).into(), 30080)
}

fn serves(name: &str, page: &str) -> bool {
    fetch(web(name), "/").as_deref() == Some(page)
}

fn pod_reaches(fleet: &NodeFleet, cluster: &str, host: &str) -> bool {
    let request = format!("exec web -- timeout 3 wget -qO- http://{host}");
    fleet.try_kubectl(cluster, &request, None).is_ok()
}

fn set_up() -> NodeFleet {
    let fleet = NodeFleet::up("launcher", 1);
    for name in ["hub", "member-1"] {
        fleet.apply(name, &WEB.replace("IMAGE", BUSYBOX));
        eventually("it serves its own disk", || serves(name, "started."));
    }
    fleet
}

fn pods_reach_a_service_by_its_name(fleet: &NodeFleet) {
    eventually("the Service answers", || {
        pod_reaches(fleet, "member-1", "web.default")
    });
}

fn a_link_passes_only_what_its_state_allows(fleet: &NodeFleet) {
    for (link, for_client, for_clusters) in [
        (Link::Isolated, true, false),
        (Link::Disconnected, false, false),
        (Link::Connected, true, true),
    ] {
        fleet.set_link("member-1", link);
        let member = web("member-1").to_string();
        // On a busy machine, a request may time out although the link passes it.
        eventually(&format!("{link:?} passes what it allows"), || {
            (!for_client || serves("member-1", "started."))
                && (!for_clusters || pod_reaches(fleet, "hub", &member))
        });
        assert!(for_client || !serves("member-1", "started."), "{link:?}");
        assert!(
            for_clusters || !pod_reaches(fleet, "hub", &member),
            "{link:?}"
        );
    }
}

fn a_power_cut_is_silent_and_keeps_the_disk(fleet: &NodeFleet) {
    let patience = Duration::from_secs(1);
    let mut open = TcpStream::connect(web("member-1")).unwrap();
    open.set_read_timeout(Some(patience)).unwrap();
    fleet.power_off("member-1");
    assert_eq!(
        open.read_exact(&mut [0]).unwrap_err().kind(),
        ErrorKind::WouldBlock
    );
    let new = TcpStream::connect_timeout(&web("member-1"), patience);
    assert_eq!(new.unwrap_err().kind(), ErrorKind::TimedOut);
    eventually("the hub still serves", || serves("hub", "started."));

    fleet.power_on("member-1");
    within(Duration::from_secs(120), "the Pod runs again", || {
        serves("member-1", "started.started.")
    });
    pods_reach_a_service_by_its_name(fleet);
}

fn shell(script: &str) -> Result<String, String> {
    run("bash", &["-ec", script], "")
}

fn folder(name: &str) -> PathBuf {
    std::env::temp_dir().join(format!("windlass-{name}-{}", std::process::id()))
}

/// Whether neither the folder nor a process that works in it is left.
fn is_gone(folder: &Path) -> bool {
    let in_use = shell("readlink /proc/[0-9]*/cwd || true").unwrap();
    !folder.exists() && !in_use.contains(folder.to_str().unwrap())
}

fn a_fleet_leaves_the_machine_alone_and_ends_with_its_owner() {
    let machine = "ip -brief address; ip route; iptables -S; iptables -t nat -S
        cd /proc/sys; cat net/ipv4/{ip_forward,conf/all/route_localnet} vm/overcommit_memory kernel/panic{,_on_oops}";
    let before = shell(machine).unwrap();
    let owner = Background(Command::new("sleep").arg("600").spawn().unwrap());
    let folder = folder("owned");
    let id = shell(&format!(
        "hack/fleet up {dir} --members 0 --real-nodes --owner {} >&2
         kubectl() {{ hack/fleet run {dir} kubectl --cache-dir {dir}/cache \"$@\"; }}
         kubectl run app --image {BUSYBOX} >&2
         kubectl wait --for=condition=Ready pod/app --timeout 2m >&2
         kubectl get pod app -o jsonpath='{{.status.containerStatuses[0].containerID}}'",
        owner.0.id(),
        dir = folder.display()
    ));
    let id = id.unwrap().replace("containerd://", "");
    let cgroups = || shell(&format!("find /sys/fs/cgroup -name {id} || true")).unwrap();
    assert_ne!(cgroups(), "");
    assert_eq!(shell(machine).unwrap(), before);

    drop(owner);
    eventually("the fleet is gone", || is_gone(&folder));
    assert_eq!(cgroups(), "");
}

fn a_failed_start_leaves_nothing_behind() {
    let folder = folder("failed");
    let error = shell(&format!(
        "WINDLASS_FLAGS_KUBE_CONTROLLER_MANAGER=--typo hack/fleet up {} --members 0 --real-nodes",
        folder.display()
    ))
    .unwrap_err();
    assert!(error.contains("unknown flag: --typo"), "{error}");
    assert!(is_gone(&folder));
}
