//! A fleet with real nodes, from `hack/fleet up --real-nodes`. It needs root.

use std::fs::File;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::ops::{Deref, DerefMut};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use serde_json::Value;

use crate::programs::{Background, built, mutating_policies};
use crate::{Fleet, pages};

/// An image that every node has, with `sh`, `httpd`, `wget` and the like.
pub const BUSYBOX: &str = "localhost/busybox:1";

/// The name of the image in [`image`].
pub const IMAGE: &str = concat!("windlass:", env!("CARGO_PKG_VERSION"));

/// This machine's architecture, as images name it.
pub const ARCH: &str = if cfg!(target_arch = "aarch64") {
    "arm64"
} else {
    "amd64"
};

/// The address at which the clusters reach the test.
pub const CLIENT: Ipv4Addr = Ipv4Addr::new(10, 99, 0, 1);

/// The address of a cluster's node.
///
/// # Panics
/// If the name is neither `hub` nor `member-N`.
#[must_use]
pub fn address(name: &str) -> Ipv4Addr {
    let number: Option<u8> = match name {
        "hub" => Some(0),
        _ => name.strip_prefix("member-").and_then(|it| it.parse().ok()),
    };
    Ipv4Addr::new(10, 99, 0, 10 + number.expect("it names a cluster"))
}

/// Sends a GET request, and returns the body if the status is 200.
#[must_use]
pub fn fetch(server: SocketAddr, path: &str) -> Option<String> {
    // The kernel accepts a connection at once, but the server may have to wait for a busy CPU.
    let mut stream = TcpStream::connect_timeout(&server, Duration::from_millis(500)).ok()?;
    stream
        .set_read_timeout(Some(Duration::from_secs(10)))
        .ok()?;
    let request = format!("GET {path} HTTP/1.0\r\n\r\n");
    stream.write_all(request.as_bytes()).ok()?;
    let mut response = String::new();
    stream.read_to_string(&mut response).ok()?;
    let (head, body) = response.split_once("\r\n\r\n")?;
    head.contains(" 200 ").then(|| body.to_owned())
}

/// The archive that `hack/image` has built, or the one in `WINDLASS_TEST_IMAGE`.
///
/// # Panics
/// If there is none.
#[must_use]
pub fn image() -> PathBuf {
    let built = || {
        // Tests are in target/PROFILE/deps.
        let test = std::env::current_exe().expect("a test knows where it is");
        test.with_file_name(format!("../../image/windlass-{ARCH}.tar"))
    };
    let archive = std::env::var_os("WINDLASS_TEST_IMAGE").map_or_else(built, PathBuf::from);
    archive.canonicalize().expect("run hack/image first")
}

/// The state of a cluster's link. A packet that can't pass is dropped without an error.
#[derive(Clone, Copy, Debug)]
pub enum Link {
    /// Everything passes.
    Connected,
    /// The test reaches the cluster, but the other clusters don't.
    Isolated,
    /// Nothing passes.
    Disconnected,
}

/// A [`Fleet`] in which each cluster has a kubelet, a Pod network, Services and DNS.
///
/// The thread that starts it is in the fleet's network until it drops it, and so are the threads and processes that it
/// starts meanwhile. They reach all nodes and Pods, and nothing else: get programs that need a download first.
pub struct NodeFleet {
    fleet: Fleet,
    helm: PathBuf,
    /// It comes last, because the fleet reads from its hub when a test fails.
    _network: NetworkGuard,
}

impl NodeFleet {
    /// Starts a hub cluster and members, without Windlass. They end with this process, even if it is killed.
    ///
    /// # Panics
    /// If the fleet doesn't start.
    #[must_use]
    pub fn up(suite: &str, members: usize) -> Self {
        let helm =
            std::env::var_os("WINDLASS_TEST_HELM").map_or_else(|| built("helm"), PathBuf::from);
        let flags = ["--real-nodes", "--owner", &std::process::id().to_string()];
        let fleet = Fleet::start(suite, members, &flags, &[mutating_policies().variable]);
        Self {
            _network: NetworkGuard::enter(&fleet),
            fleet,
            helm,
        }
    }

    /// Like [`pages::run`], with Helm. The first command that fails ends the script.
    ///
    /// # Panics
    /// If the script fails.
    pub fn run(&self, script: &str) -> String {
        let mut shell = pages::shell(self, &format!("set -e; {script}"));
        let helm = self.helm.with_file_name("");
        shell
            .env("PATH", format!("{}:{}", helm.display(), self.path()))
            .env("HELM_NAMESPACE", "fleet-system")
            .env("KUBECACHEDIR", self.dir.join("cache"));
        pages::stdout(shell)
    }

    /// Writes a file into the folder in which [`Self::run`] runs.
    ///
    /// # Panics
    /// If that fails.
    pub fn write(&self, file: &str, text: &str) {
        std::fs::write(self.dir.join(file), text).expect("the file can be written");
    }

    /// Imports an image archive on a cluster's node.
    pub fn load_image(&self, name: &str, archive: &Path) {
        let archive = archive.display();
        self.run(&format!("$REPO/hack/fleet load . '{archive}' {name}"));
    }

    /// Installs the chart with default values, and waits until the hub is ready.
    pub fn install_chart(&self) {
        self.load_image("hub", &image());
        self.run("helm install windlass $REPO/deploy/chart --create-namespace --wait");
    }

    /// Runs `windlass join` with extra flags, and waits until the member has joined.
    pub fn join_push(&self, name: &str, flags: &str) {
        self.run(&format!(
            "windlass join {name} --member-kubeconfig {name}.kubeconfig {flags}
             kubectl wait --for=condition=Joined cluster/{name} --timeout 2m"
        ));
    }

    /// Like [`Self::join_push`], but the member runs the agent in a Pod.
    pub fn join_with_agent(&self, name: &str, flags: &str) {
        self.load_image(name, &image());
        self.run(&format!(
            "windlass join {name} --member-kubeconfig {name}.kubeconfig --pull {flags}"
        ));
    }

    /// Ends everything on a cluster, without a word to its peers. Its disk stays, with the `hostPath` `/srv`.
    pub fn power_off(&self, name: &str) {
        self.control("power-off", name);
    }

    /// Starts a cluster again, and waits for its node. Its Pods start afterwards.
    pub fn power_on(&self, name: &str) {
        let (variable, flags) = mutating_policies().variable;
        self.run(&format!(
            "{variable}='{flags}' $REPO/hack/fleet power-on . {name}"
        ));
    }

    /// Cuts or restores a cluster's link.
    pub fn set_link(&self, name: &str, link: Link) {
        let command = match link {
            Link::Connected => "connect",
            Link::Isolated => "isolate",
            Link::Disconnected => "disconnect",
        };
        self.control(command, name);
    }
}

impl Deref for NodeFleet {
    type Target = Fleet;

    fn deref(&self) -> &Fleet {
        &self.fleet
    }
}

impl DerefMut for NodeFleet {
    fn deref_mut(&mut self) -> &mut Fleet {
        &mut self.fleet
    }
}

impl Drop for NodeFleet {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let report = "for config in *.kubeconfig; do
                  echo $config; kubectl=\"timeout 10 kubectl --kubeconfig $config get -A\"
                  $kubectl pods && $kubectl events --field-selector type=Warning | tail -n 15
                done
                tail -n 15 logs/*-node.log logs/*-pods/fleet-system_*/*/*.log";
            drop(pages::shell(self, report).status());
        }
    }
}

/// Keeps the current thread in a network namespace, with the threads and processes that it starts meanwhile.
pub struct NetworkGuard {
    previous: File,
}

impl NetworkGuard {
    /// Enters a new network that has only loopback.
    ///
    /// # Panics
    /// Without root.
    #[must_use]
    pub fn only_loopback() -> Self {
        // The system call `unshare` needs unsafe code, so a process creates the namespace.
        let mut command = Command::new("unshare");
        command.args(["--net", "sh", "-c", "ip link set lo up && echo && read _"]);
        let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut creator = Background(child.expect("unshare starts"));
        let output = creator.0.stdout.as_mut().expect("it is a pipe");
        output
            .read_exact(&mut [0])
            .expect("root can create a network namespace");
        Self::of_process(creator.0.id().into())
    }

    fn enter(fleet: &Fleet) -> Self {
        let router = std::fs::read(fleet.dir.join("pids/router.json")).expect("it has a router");
        let router: Value = serde_json::from_slice(&router).expect("it is JSON");
        Self::of_process(router["pid"].as_u64().expect("it has a process"))
    }

    fn of_process(pid: u64) -> Self {
        let open = |path: &str| File::open(path).expect("the namespace exists");
        let previous = open("/proc/thread-self/ns/net");
        move_into(&open(&format!("/proc/{pid}/ns/net")));
        Self { previous }
    }
}

impl Drop for NetworkGuard {
    fn drop(&mut self) {
        move_into(&self.previous);
    }
}

fn move_into(namespace: &File) {
    move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))
        .expect("root can enter a network namespace");
}
