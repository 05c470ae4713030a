//! Shared harness of the end-to-end suites: a real fleet, the real binary, and kubectl as a user has it.
#![allow(
    clippy::expect_used,
    clippy::panic,
    clippy::disallowed_methods,
    reason = "a harness that can't go on fails the test"
)]

mod accounts;
pub mod agents;
pub mod browser;
pub mod builtin;
pub mod charts;
pub mod dashboard;
pub mod deaths;
mod joining;
mod kubectl;
mod operator;
pub mod pages;
mod process;
pub mod programs;
mod reader;
mod scenarios;
mod simulated;
mod waiting;

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use self::simulated::Simulated;
pub use process::HubProcess;
pub use scenarios::{Concurrent, Group, Scenarios, run as run_suites};
pub use waiting::{eventually, unchanged_for, within};

/// At rest is who has written nothing for so long.
const QUIET: Duration = Duration::from_secs(4);

/// What kubectl says of what is not there, as opposed to what it can't tell.
const NOTHING_THERE: [&str; 3] = [
    "(NotFound)",
    "the server doesn't have a resource type",
    "array index out of bounds",
];

/// The repository.
#[must_use]
pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("..")
        .canonicalize()
        .expect("the repository exists")
}

/// A hub and its members, started by `hack/fleet` and ended when dropped.
pub struct Fleet {
    dir: PathBuf,
    /// The API servers, if they are simulated.
    simulated: Option<Mutex<Simulated>>,
    /// The program; there is none for a simulated fleet.
    kubectl: PathBuf,
    reader: Mutex<reader::Reader>,
    hub: Option<HubProcess>,
}

impl Fleet {
    /// Starts a fleet of its own for a suite: a simulated one, or with `WINDLASS_REAL` in the environment a real one.
    ///
    /// # Panics
    /// When it can't be started: then no test of the suite means anything.
    #[must_use]
    pub fn up(suite: &str, members: usize) -> Self {
        if std::env::var_os("WINDLASS_REAL").is_some() {
            return Self::real(suite, members);
        }
        let dir = folder(suite);
        std::fs::create_dir_all(&dir).expect("a folder can be made");
        let simulated = Simulated::up(&dir, members);
        Self::of(dir, Some(simulated), PathBuf::new())
    }

    /// Starts real control planes, for a suite that proves something that a simulation can't.
    ///
    /// # Panics
    /// When they can't be started.
    #[must_use]
    pub fn real(suite: &str, members: usize) -> Self {
        Self::real_with(suite, members, &[])
    }

    /// As [`Self::real`], with a hub that runs the controllers of any cluster, as real ones do, and serves mutating
    /// policies if it can.
    ///
    /// # Panics
    /// When they can't be started.
    #[must_use]
    pub fn with_hub_controllers(suite: &str, members: usize) -> Self {
        let policies = programs::mutating_policies().variable;
        Self::start(suite, members, &["--hub-controllers", "all"], &[policies])
    }

    /// As [`Self::real`], with environment variables for `hack/fleet`.
    ///
    /// # Panics
    /// When they can't be started.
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
            reader: Mutex::new(reader::Reader::new()),
            hub: None,
        }
    }

    /// Where a control plane's kubeconfig is.
    #[must_use]
    pub fn kubeconfig(&self, name: &str) -> PathBuf {
        self.dir.join(format!("{name}.kubeconfig"))
    }

    /// A search path with the binary and this fleet's kubectl, if it has one.
    #[must_use]
    pub fn path(&self) -> String {
        let programs = [binary(), self.kubectl.clone()];
        let folders = programs.iter().filter_map(|program| program.parent());
        let folders: Vec<String> = folders.map(|folder| folder.display().to_string()).collect();
        let rest = std::env::var("PATH").unwrap_or_default();
        format!("{}:{rest}", folders.join(":"))
    }

    /// Runs kubectl against a control plane; its output, or what it says went wrong.
    ///
    /// # Errors
    /// What kubectl printed.
    ///
    /// # Panics
    /// When kubectl can't be run.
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
            return run(self.command(name, args), marked.as_deref().or(input));
        }
        self.as_kubectl(name, args, input)
    }

    /// Does what kubectl would do, without a process.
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

    /// As [`Self::try_kubectl`], when it has to succeed.
    ///
    /// # Panics
    /// When it does not.
    pub fn kubectl(&self, name: &str, args: &str) -> String {
        self.try_kubectl(name, args, None)
            .unwrap_or_else(|error| panic!("kubectl {args} on {name}: {error}"))
    }

    /// Applies manifests, as `kubectl apply --server-side` does. Suites do it so often that the processes would take a tenth
    /// of their time.
    ///
    /// # Panics
    /// When they are refused.
    pub fn apply(&self, name: &str, manifests: &str) {
        self.as_kubectl(name, "apply --server-side -f -", Some(manifests))
            .unwrap_or_else(|error| panic!("{error}"));
    }

    /// Runs the binary; its output, or what it says went wrong.
    ///
    /// # Errors
    /// What it printed.
    pub fn windlass(&self, args: &[&str]) -> Result<String, String> {
        let mut command = Command::new(binary());
        command.args(args);
        run(command, None)
    }

    /// Starts a hub process with further flags, and waits for nothing.
    ///
    /// # Panics
    /// When it can't be started.
    #[must_use]
    pub fn spawn_hub(&self, flags: &[&str]) -> HubProcess {
        self.spawn_hub_with(&self.hub_kubeconfig(), flags, &[])
    }

    /// As [`Self::spawn_hub`], with somebody else's kubeconfig, and variables in its environment.
    ///
    /// # Panics
    /// When it can't be started.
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

    /// Starts a process that serves metrics; its log goes to a file of its name.
    fn spawn(
        &self,
        program: &str,
        kubeconfig: &Path,
        flags: &[&str],
        variables: &[(&str, &str)],
    ) -> HubProcess {
        let port = programs::free_port();
        let log = std::fs::OpenOptions::new()
            .create(true)
            .append(true)
            .open(self.dir.join(format!("{program}.log")));
        let child = Command::new(binary())
            .args([program, "--kubeconfig", &kubeconfig.to_string_lossy()])
            .args(["--metrics-bind-address", &format!("127.0.0.1:{port}")])
            .args(flags)
            // As in a large fleet, most objects in the caches are packed.
            .env("WINDLASS_DECODED_OBJECTS", "32")
            .envs(variables.iter().copied())
            .stderr(log.expect("the log can be written"))
            .spawn()
            .expect("the process starts");
        HubProcess { child, port }
    }

    /// Starts the hub and waits until it is ready and leads.
    ///
    /// # Panics
    /// When that does not come about.
    pub fn start_hub(&mut self) {
        self.start_hub_with(&[]);
    }

    /// As [`Self::start_hub`], with further flags.
    ///
    /// # Panics
    /// When that does not come about.
    pub fn start_hub_with(&mut self, flags: &[&str]) {
        self.start_hub_as(&self.hub_kubeconfig(), flags);
    }

    /// As [`Self::start_hub`], with somebody else's kubeconfig and further flags.
    ///
    /// # Panics
    /// When that does not come about.
    pub fn start_hub_as(&mut self, kubeconfig: &Path, flags: &[&str]) {
        self.start_hub_in(kubeconfig, flags, &[]);
    }

    /// As [`Self::start_hub_as`], with variables in its environment.
    ///
    /// # Panics
    /// When that does not come about.
    pub fn start_hub_in(&mut self, kubeconfig: &Path, flags: &[&str], variables: &[(&str, &str)]) {
        let hub = self.spawn_hub_with(kubeconfig, flags, variables);
        eventually("the hub is ready and leads", || {
            hub.is_ready() && hub.leads()
        });
        self.hub = Some(hub);
    }

    /// The certificate that the hub's API server serves with, for another server on a loopback address.
    #[must_use]
    pub fn tls(&self) -> charts::Tls {
        self.tls_of("hub")
    }

    /// As [`Self::tls`], for any cluster.
    #[must_use]
    pub fn tls_of(&self, cluster: &str) -> charts::Tls {
        let of = |name: &str| self.dir.join("data").join(cluster).join(name);
        charts::Tls {
            certificate: of("serving.crt"),
            key: of("serving.key"),
            authority: of("ca.crt"),
        }
    }

    /// What the hub has logged so far, over all its processes.
    #[must_use]
    pub fn log(&self) -> String {
        std::fs::read_to_string(self.dir.join("hub.log")).unwrap_or_default()
    }

    /// Ends the hub with SIGKILL. Its lease goes too, so that suites need not wait for the end of it after
    /// each restart; `replicas.rs` is about that wait.
    pub fn kill_hub(&mut self) {
        if let Some(hub) = self.hub.take() {
            drop(hub);
            let lease = "delete lease windlass-hub -n fleet-system --ignore-not-found";
            drop(self.try_kubectl("hub", lease, None));
        }
    }

    /// Tells the hub to end, and goes on with another one that stands by, as soon as that leads.
    ///
    /// # Panics
    /// When it does not come to lead.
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
        self.hub.as_ref().map(|hub| hub.child.id())
    }

    /// Fetches a page of the hub's.
    ///
    /// # Errors
    /// When it does not answer.
    pub fn http(&self, path: &str) -> std::io::Result<String> {
        match &self.hub {
            Some(hub) => hub.http(path),
            None => Err(std::io::ErrorKind::NotConnected.into()),
        }
    }

    /// Mutating requests that the hub has sent so far; see [`HubProcess::writes`].
    #[must_use]
    pub fn writes(&self) -> Vec<String> {
        self.hub
            .as_ref()
            .map(HubProcess::writes)
            .unwrap_or_default()
    }

    /// How many of them went to the hub's API server; see [`HubProcess::writes_on_hub`].
    #[must_use]
    pub fn writes_on_hub(&self) -> u64 {
        self.hub.as_ref().map_or(0, HubProcess::writes_on_hub)
    }

    /// Mutating requests that a control plane has served for what hubs write, by its own count: the fleet's
    /// kinds, and those that suites place. Statuses of member clusters are left out, for they hold the
    /// heartbeats; so is what a cluster's own controllers write.
    ///
    /// # Panics
    /// When the control plane does not tell.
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
            let heartbeat = resource == "memberclusters" && subresource == "status";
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

    /// Waits until the hub has sent no mutating request for a while, and tells which it has sent so far.
    /// What `counts` leaves out is not looked at.
    ///
    /// # Panics
    /// When it goes on writing for a minute.
    #[must_use]
    pub fn settled(&self, counts: impl Fn(&str) -> bool) -> Vec<String> {
        let writes = || -> Vec<String> {
            let all = self.writes();
            all.into_iter().filter(|line| counts(line)).collect()
        };
        unchanged_for(QUIET, writes)
    }

    /// What kubectl reads, empty when there is no such object, kind or entry. Who waits and gets no answer asks
    /// again.
    fn get_by_kubectl(&self, name: &str, what: &str, path: &str) -> String {
        // As the reader does: the hub's claim is no placement's.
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
            run(command, None)
        };
        answer.unwrap_or_else(|error| {
            if !NOTHING_THERE.iter().any(|words| error.contains(words)) {
                waiting::unanswered(&format!("kubectl get {what} on {name}: {error}"));
            }
            String::new()
        })
    }

    /// Stops or starts an API server of the fleet.
    ///
    /// # Panics
    /// When that fails.
    pub fn control(&self, command: &str, name: &str) {
        if let Some(simulated) = &self.simulated {
            let mut simulated = simulated.lock().unwrap_or_else(PoisonError::into_inner);
            return simulated.control(command, name);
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
        if std::thread::panicking() {
            let log = self.log();
            let lines: Vec<&str> = log.lines().collect();
            eprintln!(
                "last lines of the hub's log:\n{}",
                lines[lines.len().saturating_sub(30)..].join("\n")
            );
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

fn binary() -> PathBuf {
    if let Some(path) = std::env::var_os("WINDLASS_BINARY") {
        return path.into();
    }
    // Tests lie in target/PROFILE/deps, examples beside; the binary is one folder up.
    let mut path = std::env::current_exe().expect("a test knows where it is");
    path.pop();
    path.pop();
    path.join("windlass")
}

fn run(mut command: Command, input: Option<&str>) -> Result<String, String> {
    use std::io::Write;
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = command
        .spawn()
        .map_err(|error| format!("{command:?}: {error}"))?;
    if let Some(mut stdin) = child.stdin.take() {
        stdin
            .write_all(input.unwrap_or_default().as_bytes())
            .map_err(|error| error.to_string())?;
    }
    let out = child
        .wait_with_output()
        .map_err(|error| error.to_string())?;
    let text = String::from_utf8_lossy(&out.stdout).into_owned();
    if out.status.success() {
        Ok(text)
    } else {
        Err(format!("{text}{}", String::from_utf8_lossy(&out.stderr)))
    }
}

/// A field of a placement's condition; its type without the prefix that all of them have.
#[must_use]
pub fn condition(fleet: &Fleet, placement: &str, type_: &str, field: &str) -> String {
    let path =
        format!("{{.status.conditions[?(@.type==\"ClusterResourcePlacement{type_}\")].{field}}}");
    fleet.get("hub", &format!("crp {placement}"), &path)
}
