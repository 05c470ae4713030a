//! The harness of the end-to-end suites. It starts a fleet, and runs the real binary and kubectl against it.
#![allow(
    clippy::expect_used,
    clippy::panic,
    clippy::disallowed_methods,
    reason = "a harness that can't go on fails the test"
)]

mod accounts;
mod agent_process;
pub mod agents;
pub mod browser;
pub mod builtin;
pub mod charts;
pub mod checks;
mod conditions;
pub mod dashboard;
pub mod deaths;
pub mod discover;
mod endpoint;
pub mod fleets;
pub mod flux;
mod joining;
mod kubectl;
pub mod manifests;
pub mod metrics;
mod mode;
pub mod nodes;
mod operator;
pub mod pages;
pub mod place;
mod process;
pub mod programs;
pub mod provider;
mod reader;
mod scenarios;
pub mod shop;
mod simulated;
mod task;
pub mod time;
pub mod upgrades;
mod waiting;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use self::programs::run_command;
use self::simulated::Simulated;
pub use conditions::{condition, is_available, is_available_at};
pub use endpoint::Endpoint;
pub use mode::is_pull;
pub use process::HubProcess;
pub use scenarios::{Concurrent, Group, Scenarios, pulled, run as run_suites};
pub use waiting::{eventually, unchanged_for, within};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The hub is idle when it has written nothing for this long.
pub const QUIET: Duration = Duration::from_secs(4);

/// The kubectl errors that mean "doesn't exist", as opposed to a failed request.
const NOTHING_THERE: [&str; 3] = [
    "(NotFound)",
    "the server doesn't have a resource type",
    "array index out of bounds",
];

/// The root of the repository.
#[must_use]
pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("..")
        .canonicalize()
        .expect("the repository exists")
}

/// The control planes of a hub and its members. They stop when this is dropped.
pub struct Fleet {
    dir: PathBuf,
    /// The API servers, if they are simulated.
    simulated: Option<Mutex<Simulated>>,
    /// The path of kubectl. Empty for a simulated fleet.
    kubectl: PathBuf,
    /// The `windlass` binary for commands and new processes.
    binary: PathBuf,
    reader: Mutex<reader::Reader>,
    hub: Option<HubProcess>,
    /// The processes of our agent, by member.
    agents: Mutex<BTreeMap<String, HubProcess>>,
    /// It comes last, so that it ends after everything that uses it.
    virtual_time: Option<time::VirtualTime>,
}

impl Fleet {
    /// Starts a fleet for a suite. It is simulated, unless `WINDLASS_REAL` is set.
    ///
    /// # Panics
    /// If the fleet doesn't start.
    #[must_use]
    pub fn up(suite: &str, members: usize) -> Self {
        match std::env::var_os("WINDLASS_REAL") {
            Some(_) => Self::real(suite, members),
            None => Self::simulated(suite, members),
        }
    }

    /// Starts simulated API servers, for scenarios in which real ones can't differ.
    ///
    /// # Panics
    /// If the fleet doesn't start.
    #[must_use]
    pub fn simulated(suite: &str, members: usize) -> Self {
        let dir = folder(suite);
        std::fs::create_dir_all(&dir).expect("a folder can be made");
        let simulated = Simulated::up(&dir, members);
        Self::of(dir, Some(simulated), PathBuf::new())
    }

    /// Like [`Self::up`], but a simulated fleet has [virtual time](time).
    #[must_use]
    pub fn in_virtual_time(suite: &str, members: usize) -> Self {
        let is_simulated = std::env::var_os("WINDLASS_REAL").is_none();
        let virtual_time = is_simulated.then(time::VirtualTime::begin);
        let mut fleet = Self::up(suite, members);
        fleet.virtual_time = virtual_time;
        fleet
    }

    /// Starts real control planes, for a suite that can't run on simulated ones.
    ///
    /// # Panics
    /// If the control planes don't start.
    #[must_use]
    pub fn real(suite: &str, members: usize) -> Self {
        Self::real_with(suite, members, &[])
    }

    /// Like [`Self::real`], but the hub cluster also runs all standard controllers, as in production. It serves
    /// mutating admission policies if its version has them.
    ///
    /// # Panics
    /// If the control planes don't start.
    #[must_use]
    pub fn with_hub_controllers(suite: &str, members: usize) -> Self {
        let policies = programs::mutating_policies().variable;
        Self::start(suite, members, &["--hub-controllers", "all"], &[policies])
    }

    /// Like [`Self::real`], with environment variables for `hack/fleet`.
    ///
    /// # Panics
    /// If the control planes don't start.
    #[must_use]
    pub fn real_with(suite: &str, members: usize, environment: &[(&str, &str)]) -> Self {
        Self::start(suite, members, &[], environment)
    }

    fn start(suite: &str, members: usize, flags: &[&str], environment: &[(&str, &str)]) -> Self {
        let dir = folder(suite);
        let script = root().join("hack/fleet");
        let out = Command::new(&script)
            .arg("up")
            .arg(&dir)
            .arg("--members")
            .arg(members.to_string())
            .args(flags)
            .envs(environment.iter().copied())
            .output();
        let out = out.expect("hack/fleet runs");
        assert!(
            out.status.success(),
            "fleet up: {}",
            String::from_utf8_lossy(&out.stderr)
        );
        Self::of(dir, None, programs::built("kubectl"))
    }

    fn of(dir: PathBuf, simulated: Option<Simulated>, kubectl: PathBuf) -> Self {
        Self {
            dir,
            simulated: simulated.map(Mutex::new),
            kubectl,
            binary: binary(),
            reader: Mutex::new(reader::Reader::new()),
            hub: None,
            agents: Mutex::default(),
            virtual_time: None,
        }
    }

    /// Runs later commands, hubs and agents with another binary. Those that run already keep theirs.
    pub fn use_binary(&mut self, path: PathBuf) {
        // A shell finds it only by this name.
        self.binary = self.dir.join("windlass");
        drop(std::fs::remove_file(&self.binary));
        std::os::unix::fs::symlink(path, &self.binary).expect("a link can be made");
    }

    /// The path of a control plane's kubeconfig.
    #[must_use]
    pub fn kubeconfig(&self, name: &str) -> PathBuf {
        self.dir.join(format!("{name}.kubeconfig"))
    }

    /// A value for `PATH` that contains the binary and this fleet's kubectl, if it has one.
    #[must_use]
    pub fn path(&self) -> String {
        let programs = [self.binary.clone(), self.kubectl.clone()];
        let folders = programs.iter().filter_map(|program| program.parent());
        let folders: Vec<String> = folders.map(|folder| folder.display().to_string()).collect();
        let rest = std::env::var("PATH").unwrap_or_default();
        format!("{}:{rest}", folders.join(":"))
    }

    /// Runs kubectl against a control plane, and returns its output.
    ///
    /// # Errors
    /// What kubectl printed.
    ///
    /// # Panics
    /// If kubectl can't be run.
    pub fn try_kubectl(
        &self,
        name: &str,
        args: &str,
        input: Option<&str>,
    ) -> Result<String, String> {
        if self.simulated.is_none() {
            // Older versions of kubectl take YAML that starts with a brace for JSON.
            let is_flow = |text: &&str| {
                text.trim_start().starts_with('{') && text.parse::<serde_json::Value>().is_err()
            };
            let marked = input.filter(is_flow).map(|text| format!("---\n{text}"));
            return run_command(self.command(name, args), marked.as_deref().or(input));
        }
        self.as_kubectl(name, args, input)
    }

    /// Runs a kubectl command in this process.
    fn as_kubectl(&self, name: &str, args: &str, input: Option<&str>) -> Result<String, String> {
        let mut reader = self.reader.lock().unwrap_or_else(PoisonError::into_inner);
        reader.kubectl(&self.kubeconfig(name), args, input)
    }

    fn command(&self, name: &str, args: &str) -> Command {
        let mut command = Command::new(&self.kubectl);
        command
            .arg("--kubeconfig")
            .arg(self.kubeconfig(name))
            .args(args.split_whitespace());
        command
    }

    /// Like [`Self::try_kubectl`], for a command that must succeed.
    ///
    /// # Panics
    /// If the command fails.
    pub fn kubectl(&self, name: &str, args: &str) -> String {
        self.try_kubectl(name, args, None)
            .unwrap_or_else(|error| panic!("kubectl {args} on {name}: {error}"))
    }

    /// Applies manifests like `kubectl apply --server-side`, but in this process. Starting kubectl each time would take
    /// a tenth of the suites' time.
    ///
    /// # Panics
    /// If the API server rejects a manifest.
    pub fn apply(&self, name: &str, manifests: &str) {
        self.as_kubectl(name, "apply --server-side -f -", Some(manifests))
            .unwrap_or_else(|error| panic!("{error}"));
    }

    /// Runs the binary, and returns its output.
    ///
    /// # Errors
    /// Everything that it printed, if it fails.
    pub fn windlass(&self, args: &[&str]) -> Result<String, String> {
        let mut command = programs::on_the_hubs_clock(&self.binary);
        command.args(args);
        run_command(command, None)
    }

    /// Starts a hub process with extra flags. Doesn't wait until it is ready.
    ///
    /// # Panics
    /// If the process doesn't start.
    #[must_use]
    pub fn spawn_hub(&self, flags: &[&str]) -> HubProcess {
        self.spawn_hub_with(&self.hub_kubeconfig(), flags, &[])
    }

    /// Like [`Self::spawn_hub`], with another kubeconfig and environment variables.
    ///
    /// # Panics
    /// If the process doesn't start.
    #[must_use]
    pub fn spawn_hub_with(
        &self,
        kubeconfig: &Path,
        flags: &[&str],
        variables: &[(&str, &str)],
    ) -> HubProcess {
        let mut all = vec!["--cluster-unhealthy-threshold", "10"];
        all.extend(flags);
        self.spawn("hub", kubeconfig, &all, variables)
    }

    /// Starts a process that serves metrics and logs to `PROGRAM.log`.
    fn spawn(
        &self,
        program: &str,
        kubeconfig: &Path,
        flags: &[&str],
        variables: &[(&str, &str)],
    ) -> HubProcess {
        let log = std::fs::OpenOptions::new()
            .create(true)
            .append(true)
            .open(self.dir.join(format!("{program}.log")));
        let mut command = Command::new(&self.binary);
        command
            .args([program, "--kubeconfig", &kubeconfig.to_string_lossy()])
            .args(flags)
            .envs(variables.iter().copied());
        HubProcess::start(command, log.expect("the log can be written"))
    }

    /// Starts the hub, and waits until it is the ready leader.
    ///
    /// # Panics
    /// If the wait times out.
    pub fn start_hub(&mut self) {
        self.start_hub_with(&[]);
    }

    /// Like [`Self::start_hub`], with extra flags.
    ///
    /// # Panics
    /// If the wait times out.
    pub fn start_hub_with(&mut self, flags: &[&str]) {
        self.start_hub_as(&self.hub_kubeconfig(), flags);
    }

    /// Like [`Self::start_hub`], with another kubeconfig and extra flags.
    ///
    /// # Panics
    /// If the wait times out.
    pub fn start_hub_as(&mut self, kubeconfig: &Path, flags: &[&str]) {
        self.start_hub_in(kubeconfig, flags, &[]);
    }

    /// Like [`Self::start_hub_as`], with environment variables.
    ///
    /// # Panics
    /// If the wait times out.
    pub fn start_hub_in(&mut self, kubeconfig: &Path, flags: &[&str], variables: &[(&str, &str)]) {
        let hub = self.spawn_hub_with(kubeconfig, flags, variables);
        eventually("the hub is ready and leads", || {
            hub.is_ready() && hub.leads()
        });
        self.hub = Some(hub);
    }

    /// The serving certificate of the hub's API server. Other servers on a loopback address can use it, too.
    #[must_use]
    pub fn tls(&self) -> charts::Tls {
        self.tls_of("hub")
    }

    /// Like [`Self::tls`], for any cluster.
    #[must_use]
    pub fn tls_of(&self, cluster: &str) -> charts::Tls {
        let of = |name: &str| self.dir.join("data").join(cluster).join(name);
        charts::Tls {
            certificate: of("serving.crt"),
            key: of("serving.key"),
            authority: of("ca.crt"),
        }
    }

    /// The combined log of all hub processes. In pull mode, the agents' logs follow.
    #[must_use]
    pub fn log(&self) -> String {
        let agents = is_pull().then(|| self.agent_log());
        self.hub_log() + &agents.unwrap_or_default()
    }

    fn hub_log(&self) -> String {
        std::fs::read_to_string(self.dir.join("hub.log")).unwrap_or_default()
    }

    /// Kills the hub with SIGKILL. It also deletes the lease, so that the next hub doesn't wait for it to expire.
    /// `replicas.rs` tests that wait.
    pub fn kill_hub(&mut self) {
        if let Some(hub) = self.hub.take() {
            drop(hub);
            let lease = "delete lease windlass-hub -n fleet-system --ignore-not-found";
            drop(self.try_kubectl("hub", lease, None));
        }
    }

    /// Sends SIGTERM to the hub, and waits until the standby `other` has taken over.
    ///
    /// # Panics
    /// If the standby doesn't become the leader.
    pub fn hand_over(&mut self, other: HubProcess) {
        if let Some(hub) = &self.hub {
            hub.signal("TERM");
        }
        eventually("the other one leads", || other.leads());
        self.hub = Some(other);
    }

    /// The hub's process id, while it runs.
    #[must_use]
    pub fn hub_pid(&self) -> Option<u32> {
        self.hub.as_ref().map(HubProcess::pid)
    }

    /// Sends a GET request to the hub's metrics port.
    ///
    /// # Errors
    /// If the hub doesn't respond.
    pub fn http(&self, path: &str) -> std::io::Result<String> {
        match &self.hub {
            Some(hub) => hub.http(path),
            None => Err(std::io::ErrorKind::NotConnected.into()),
        }
    }

    /// Mutating requests that the hub and our agents have sent so far, without the agents' heartbeats; see
    /// [`HubProcess::writes`].
    #[must_use]
    pub fn writes(&self) -> Vec<String> {
        let mut lines: Vec<String> = self.hub.iter().flat_map(HubProcess::writes).collect();
        let of_agents = self.of_agents(HubProcess::writes);
        let is_heartbeat = |line: &String| line.contains("internalmemberclusters/status");
        lines.extend(of_agents.into_iter().filter(|line| !is_heartbeat(line)));
        lines
    }

    /// The number of writes to the hub's API server; see [`HubProcess::writes_on_hub`].
    #[must_use]
    pub fn writes_on_hub(&self) -> u64 {
        self.hub.as_ref().map_or(0, HubProcess::writes_on_hub)
    }

    /// An API server's own counters of writes to the fleet's kinds and to the kinds that suites place. They exclude the
    /// statuses of (Internal)MemberClusters, which contain heartbeats, and writes by the cluster's own controllers.
    ///
    /// # Panics
    /// If the metrics can't be read.
    #[must_use]
    pub fn served_writes(&self, name: &str) -> Vec<String> {
        let text = self.kubectl(name, "get --raw /metrics");
        let label = |line: &str, key: &str| -> String {
            let value = line.split_once(&format!("{key}=\""));
            let value = value.and_then(|(_, rest)| rest.split_once('"'));
            value.map_or(String::new(), |(value, _)| value.to_owned())
        };
        let counts = |line: &str| {
            let (group, resource) = (label(line, ",group"), label(line, ",resource"));
            let subresource = label(line, "subresource");
            let write =
                ["POST", "PUT", "PATCH", "APPLY", "DELETE"].contains(&label(line, "verb").as_str());
            let placed = [
                "namespaces",
                "configmaps",
                "services",
                "deployments",
                "secrets",
            ]
            .contains(&resource.as_str())
                && subresource.is_empty();
            let heartbeat = resource.ends_with("memberclusters") && subresource == "status";
            write && !heartbeat && (placed || group.ends_with("kubernetes-fleet.io"))
        };
        let mut lines: Vec<String> = text
            .lines()
            .filter(|line| line.starts_with("apiserver_request_total{") && counts(line))
            .map(str::to_owned)
            .collect();
        lines.sort();
        lines
    }

    /// Waits until the hub has stopped writing, and returns its write counters. Only the metric lines that `counts`
    /// accepts are considered.
    ///
    /// # Panics
    /// If the hub keeps writing for a minute.
    #[must_use]
    pub fn settled(&self, counts: impl Fn(&str) -> bool) -> Vec<String> {
        let writes = || -> Vec<String> {
            let all = self.writes();
            all.into_iter().filter(|line| counts(line)).collect()
        };
        unchanged_for(QUIET, writes)
    }

    /// Reads with kubectl. The result is empty if the object, kind or entry doesn't exist. Inside a wait, other errors
    /// cause a retry.
    fn get_by_kubectl(&self, name: &str, what: &str, path: &str) -> String {
        // Skip the AppliedWork that holds the hub's claim, as the reader does. It belongs to no placement.
        let without = match what {
            "appliedworks" => " --field-selector=metadata.name!=windlass-hub",
            _ => "",
        };
        let (asked, output) = (format!("get {what}{without}"), format!("jsonpath={path}"));
        let answer = if self.simulated.is_some() {
            self.try_kubectl(name, &format!("{asked} -o {output}"), None)
        } else {
            // A template may have spaces in it.
            let mut command = self.command(name, &asked);
            command.arg("-o").arg(output);
            run_command(command, None)
        };
        answer.unwrap_or_else(|error| {
            if !NOTHING_THERE.iter().any(|words| error.contains(words)) {
                waiting::unanswered(&format!("kubectl get {what} on {name}: {error}"));
            }
            String::new()
        })
    }

    fn simulated_servers(&self) -> BTreeMap<String, windlass_simulator::Server> {
        let simulated = self.simulated.as_ref().expect("the fleet is simulated");
        let simulated = simulated.lock().unwrap_or_else(PoisonError::into_inner);
        simulated.servers.clone()
    }

    /// Stops or starts an API server of the fleet.
    ///
    /// # Panics
    /// If the command fails.
    pub fn control(&self, command: &str, name: &str) {
        if let Some(simulated) = &self.simulated {
            let mut simulated = simulated.lock().unwrap_or_else(PoisonError::into_inner);
            return time::entered(|| simulated.control(command, name));
        }
        let out = Command::new(root().join("hack/fleet"))
            .arg(command)
            .arg(&self.dir)
            .arg(name)
            .output();
        let out = out.expect("hack/fleet runs");
        assert!(
            out.status.success(),
            "{command} {name}: {}",
            String::from_utf8_lossy(&out.stderr)
        );
    }
}

impl Drop for Fleet {
    fn drop(&mut self) {
        self.hub = None;
        self.agents().clear();
        if std::thread::panicking() {
            for (whose, log) in [("hub's", self.hub_log()), ("agents'", self.agent_log())] {
                let lines: Vec<&str> = log.lines().collect();
                let last = lines[lines.len().saturating_sub(30)..].join("\n");
                eprintln!("last lines of the {whose} log:\n{last}");
            }
            for what in ["crp", "crb", "cluster"] {
                eprintln!("{}", self.get("hub", what, "{.items[*].status}"));
            }
        }
        if self.simulated.is_none() {
            let down = Command::new(root().join("hack/fleet"))
                .arg("down")
                .arg(&self.dir)
                .output();
            drop(down);
        }
        drop(std::fs::remove_dir_all(&self.dir));
    }
}

fn folder(suite: &str) -> PathBuf {
    std::env::temp_dir().join(format!("windlass-{suite}-{}", std::process::id()))
}

/// The `windlass` binary under test.
///
/// # Panics
/// If the test doesn't know its own path.
#[must_use]
pub fn binary() -> PathBuf {
    if let Some(path) = std::env::var_os("WINDLASS_BINARY") {
        return path.into();
    }
    // Tests are in target/PROFILE/deps and examples in target/PROFILE/examples. The binary is one folder up.
    let mut path = std::env::current_exe().expect("a test knows where it is");
    path.pop();
    path.pop();
    path.join("windlass")
}
