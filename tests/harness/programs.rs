//! Other programs that suites run: Helm, kubectl, Prometheus and the like.

use std::ffi::OsStr;
use std::io::Write;
use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

use serde_json::Value;

use crate::{root, time};

/// Runs a program in the repository, and returns its output.
///
/// # Errors
/// Everything that it printed, if it fails.
pub fn run(program: impl AsRef<OsStr>, args: &[&str], input: &str) -> Result<String, String> {
    let mut command = Command::new(program);
    command.args(args).current_dir(root());
    run_command(command, Some(input))
}

pub(crate) fn run_command(mut command: Command, input: Option<&str>) -> Result<String, String> {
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
    let out = time::at_real_speed(|| time::blocking(|| child.wait_with_output()))
        .map_err(|error| error.to_string())?;
    let text = String::from_utf8_lossy(&out.stdout).into_owned();
    if out.status.success() {
        Ok(text)
    } else {
        Err(format!("{text}{}", String::from_utf8_lossy(&out.stderr)))
    }
}

/// Like [`Command::output`], but a fleet in virtual time answers meanwhile.
///
/// # Panics
/// If the command doesn't start.
#[must_use]
pub fn output(mut command: Command) -> Output {
    time::at_real_speed(|| time::blocking(move || command.output())).expect("the command starts")
}

/// A command in which `windlass` has the same time of day as a hub in virtual time.
pub(crate) fn on_the_hubs_clock(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.envs(time::skew().map(|it| ("WINDLASS_CLOCK_SKEW_SECONDS", it.to_string())));
    command
}

pub(crate) fn located_by(script: &str, args: &[&str]) -> PathBuf {
    let printed = run(root().join(script), args, "");
    printed
        .unwrap_or_else(|error| panic!("{error}"))
        .trim()
        .into()
}

/// The path of a program that `hack/fleet` has built.
#[must_use]
pub fn built(name: &str) -> PathBuf {
    located_by("hack/fleet", &["program", name])
}

/// The binary of the release that upgrades start from. The first call on a machine builds it.
#[must_use]
pub fn earlier_binary() -> PathBuf {
    located_by("hack/lib/earlier-binary", &[])
}

/// Like [`earlier_binary`], for any release.
#[must_use]
pub fn binary_of_release(release: &str) -> PathBuf {
    located_by("hack/lib/earlier-binary", &[release])
}

/// How the API servers of `hack/fleet` serve MutatingAdmissionPolicy.
pub struct MutatingPolicies {
    /// The policy's API version. `None` before Kubernetes 1.34.
    pub api_version: Option<&'static str>,
    /// The environment variable that makes `hack/fleet` enable the policy.
    pub variable: (&'static str, &'static str),
}

/// Finds out how the API server's version enables MutatingAdmissionPolicy.
///
/// # Panics
/// If the server's version can't be read.
#[must_use]
pub fn mutating_policies() -> MutatingPolicies {
    let version = run(built("kube-apiserver"), &["--version"], "").expect("it has a version");
    let minor = version.split('.').nth(1).and_then(|text| text.parse().ok());
    let (api_version, flags) = match minor.expect("the version has a minor number") {
        0_u32..34 => (None, ""),
        34..36 => (
            Some("admissionregistration.k8s.io/v1beta1"),
            "--feature-gates=MutatingAdmissionPolicy=true --runtime-config=admissionregistration.k8s.io/v1beta1=true",
        ),
        36.. => (Some("admissionregistration.k8s.io/v1"), ""),
    };
    MutatingPolicies {
        api_version,
        variable: ("WINDLASS_FLAGS_KUBE_APISERVER", flags),
    }
}

/// A program from `PATH`, or else from the Debian package of the same name.
#[must_use]
pub fn packaged(name: &str) -> PathBuf {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut installed = std::env::split_paths(&path).map(|folder| folder.join(name));
    let unpacked = || {
        located_by("hack/lib/debian-package", &[name])
            .join("usr/bin")
            .join(name)
    };
    installed
        .find(|program| program.exists())
        .unwrap_or_else(unpacked)
}

/// The documents of a YAML stream.
///
/// # Panics
/// If it is not YAML.
#[must_use]
pub fn documents(text: &str) -> Vec<Value> {
    let all = windlass_files::documents(text)
        .map(|it| windlass_files::yaml::read(it).expect("it is YAML"));
    all.filter(|document| !document.is_null()).collect()
}

/// The objects of a kustomization.
///
/// # Panics
/// If it is invalid.
#[must_use]
pub fn kustomize(folder: impl AsRef<OsStr>) -> Vec<Value> {
    let text = run(
        built("kubectl"),
        &["kustomize", &folder.as_ref().to_string_lossy()],
        "",
    );
    documents(&text.unwrap_or_else(|error| panic!("{error}")))
}

/// A free port on 127.0.0.1. For a minute, the kernel gives it only to a process that asks for this very port, because
/// a closed connection still uses it.
///
/// # Panics
/// If there is none.
#[must_use]
pub fn free_port() -> u16 {
    let reserve = || -> std::io::Result<u16> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?;
        let _client = TcpStream::connect(address)?;
        drop(listener.accept()?);
        Ok(address.port())
    };
    reserve().expect("a free port")
}

/// The CPU time of the threads of a process.
///
/// # Panics
/// If the process has ended.
#[must_use]
pub fn cpu_time(pid: u32) -> Duration {
    let threads = std::fs::read_dir(format!("/proc/{pid}/task")).expect("the process runs");
    let time = |thread: std::fs::DirEntry| {
        let text = std::fs::read_to_string(thread.path().join("schedstat")).ok()?;
        Some(Duration::from_nanos(text.split(' ').next()?.parse().ok()?))
    };
    threads.flatten().filter_map(time).sum()
}

/// A process that is killed when this is dropped.
pub struct Background(pub Child);

impl Background {
    /// Starts the `windlass` binary, with its output in a pipe.
    ///
    /// # Panics
    /// If it does not start.
    #[must_use]
    pub fn windlass(args: &[&str]) -> Self {
        let mut command = Command::new(crate::binary());
        let child = command.args(args).stdout(Stdio::piped()).spawn();
        Self(child.expect("the binary exists"))
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        drop(self.0.kill());
        drop(self.0.wait());
    }
}
