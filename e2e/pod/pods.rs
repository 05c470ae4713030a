//! Looks at running Pods from outside their cluster.

use std::net::SocketAddr;

use windlass_tests::nodes::{NodeFleet, fetch};

/// The Pods of the hub or of an agent.
pub(super) struct Pods {
    pub cluster: &'static str,
    /// The arguments of `kubectl get`.
    pub query: &'static str,
}

impl Pods {
    /// A field of each Pod that has it.
    pub(super) fn each(&self, fleet: &NodeFleet, field: &str) -> Vec<String> {
        let all = fleet.get(self.cluster, self.query, &format!("{{.items[*].{field}}}"));
        all.split_whitespace().map(str::to_owned).collect()
    }

    /// The name of a Pod whose metrics have this line.
    pub(super) fn reporting(&self, fleet: &NodeFleet, line: &str) -> Option<String> {
        self.each(fleet, "metadata.name").into_iter().find(|name| {
            let pod = format!("pod {name} -n fleet-system");
            let ip = fleet.get(self.cluster, &pod, "{.status.podIP}");
            ip.parse().is_ok_and(|ip| {
                fetch(SocketAddr::new(ip, 8080), "/metrics").is_some_and(|it| it.contains(line))
            })
        })
    }

    pub(super) fn leader(&self, fleet: &NodeFleet) -> Option<String> {
        self.reporting(fleet, "\nwindlass_leader 1")
    }

    /// Reads the privileges from the kernel, not from the Pod's spec.
    pub(super) fn assert_unprivileged(&self, fleet: &NodeFleet) {
        let ids = self.each(fleet, "status.containerStatuses[0].containerID");
        let id = ids[0].replace("containerd://", "");
        let facts = fleet.run(&format!(
            "cd $(dirname $(grep -ls {id} /proc/[0-9]*/cgroup)); cat status mounts"
        ));
        for fact in [
            "Uid:\t65532",
            "CapBnd:\t0000000000000000",
            "NoNewPrivs:\t1",
            "Seccomp:\t2",
            " / overlay ro,",
        ] {
            assert!(facts.contains(fact), "{fact}: {facts}");
        }
    }
}
