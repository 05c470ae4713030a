//! Charts rendered by Helm itself, as a child process.
//!
//! ```text
//! archive + RenderRequest ─▶ helm template ─▶ manifests (what is placed, what is left out) ─▶ pack
//! ```
//!
//! Helm sees nothing of the machine: its environment is empty but for a private folder, so that no user's
//! settings, plugins, repositories or credentials count, and rendering needs no network. It has limits on
//! time, memory and output, and at most two of it run at once.

mod child;
mod errors;
mod kinds;
mod scratch;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::{Value, json};
use tokio::sync::{Mutex, Semaphore};
use windlass_cluster::clock::{self, Instant};
use windlass_status::Digest;

use self::child::{Ended, Stopped};
use self::scratch::Scratch;
use crate::manifests::{self, Content, ScopeOf};
pub use crate::render_error::{RenderError, RenderFault};

/// How many Helms run at once.
const AT_ONCE: usize = 2;
/// Counts up whenever what is made of the same output of Helm changes: then all is rendered anew.
const MEANING: u32 = 1;
/// How long Helm may take to say its version: on a busy machine it takes seconds to start.
const ANSWERS_WITHIN: Duration = Duration::from_secs(10);
/// How soon a Helm that gave no usable answer is asked again: that may take all the time that it has.
const ASKED_AGAIN: Duration = Duration::from_secs(15);
/// Longest release name (Helm's own limit).
const LONGEST_RELEASE: usize = 53;

/// What a run of Helm may take.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Time, from its start.
    pub time: Duration,
    /// Memory in bytes: what it may write to of its own.
    pub memory: u64,
    /// Output in bytes.
    pub output: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            time: Duration::from_secs(30),
            memory: 512 * 1024 * 1024,
            output: 16 * 1024 * 1024,
        }
    }
}

/// What is rendered, besides the chart's archive.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct RenderRequest {
    /// Digest of the archive, or of its manifest (OCI): whatever tells two archives apart.
    pub chart_digest: String,
    /// Release name.
    pub release: String,
    /// The release's namespace.
    pub namespace: String,
    /// Values over those of the chart; null or an object.
    pub values: Value,
    /// Kubernetes version; absent means Helm's own assumption.
    pub kubernetes_version: Option<String>,
    /// API versions besides those that Helm knows.
    pub api_versions: Vec<String>,
    /// Reserved namespaces that it may have objects for.
    pub reserved_namespaces: Vec<String>,
}

impl RenderRequest {
    /// Digest of all that a render depends on, Helm's version included. The order of `api_versions` does
    /// not count.
    #[must_use]
    pub fn digest(&self, helm_version: &str) -> Digest {
        let mut all = json!({
            "meaning": MEANING,
            "helm": helm_version,
            "chart": self.chart_digest,
            "release": self.release,
            "namespace": self.namespace,
            "values": if self.values.is_null() { json!({}) } else { self.values.clone() },
            "kubernetes": self.kubernetes_version,
            "apis": sorted(&self.api_versions),
        });
        // Absent where there are none: the digests of earlier renders stay what they are.
        if !self.reserved_namespaces.is_empty() {
            all["reservedNamespaces"] = sorted(&self.reserved_namespaces).into();
        }
        Digest::of_json(&all)
    }

    /// What Helm would take for something else than it is meant as.
    fn check(&self) -> Result<(), RenderError> {
        let refuse = |what: String| Err(RenderError::new(RenderFault::InvalidRequest, what));
        let is_label = |text: &str| {
            let plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
            let (first, last) = (text.bytes().next(), text.bytes().last());
            first.is_some_and(plain)
                && last.is_some_and(plain)
                && text
                    .bytes()
                    .all(|byte| plain(byte) || byte == b'-' || byte == b'.')
        };
        if !is_label(&self.release) || self.release.len() > LONGEST_RELEASE {
            return refuse(format!(
                "{:?} is not a valid release name: use at most {LONGEST_RELEASE} lower-case letters, digits, hyphens \
                 and dots; set spec.releaseName",
                self.release
            ));
        }
        if !is_label(&self.namespace) || self.namespace.len() > 63 || self.namespace.contains('.') {
            return refuse(format!(
                "{:?} is not a valid namespace name",
                self.namespace
            ));
        }
        if !self.values.is_null() && !self.values.is_object() {
            return refuse("values must be an object".to_owned());
        }
        // A comma would make two of one.
        match self.api_versions.iter().find(|api| api.contains(',')) {
            Some(api) => refuse(format!("{api:?} is not a valid API version")),
            None => Ok(()),
        }
    }
}

/// What a chart comes to.
#[derive(Clone, Debug, PartialEq)]
pub struct Rendered {
    /// What is placed, and what is not.
    pub content: Content,
    /// Helm's version.
    pub helm_version: String,
}

impl Rendered {
    /// Digest of the objects: two renders of the same inputs that differ in it tell of random values or
    /// dates in the chart.
    #[must_use]
    pub fn digest(&self) -> Digest {
        let objects = self.content.objects.iter().cloned().collect::<Value>();
        let namespace = self.content.namespace.clone();
        Digest::of_json(&json!([objects, namespace]))
    }
}

/// Renders charts.
#[derive(Debug)]
pub struct Renderer {
    helm: Option<PathBuf>,
    scratch: PathBuf,
    limits: Limits,
    permits: Semaphore,
    known: Mutex<Option<Known>>,
}

/// A Helm that was asked for its version.
#[derive(Clone, Debug)]
struct Known {
    path: PathBuf,
    file: File,
    answer: Answer,
}

/// What a Helm has said.
#[derive(Clone, Debug)]
enum Answer {
    Version(String),
    /// Nothing of use, and when that was.
    Useless(RenderError, Instant),
}

impl Known {
    /// Whether that Helm need not be asked at that time.
    fn holds(&self, path: &Path, file: File, now: Instant) -> bool {
        let is_fresh = match &self.answer {
            Answer::Version(_) => true,
            Answer::Useless(_, at) => now.saturating_duration_since(*at) < ASKED_AGAIN,
        };
        self.path == path && self.file == file && is_fresh
    }
}

/// A Helm that is there, and its version.
struct Helm {
    path: PathBuf,
    version: String,
}

/// What tells a program from one that took its place: device, inode, size and time of change.
type File = (u64, u64, u64, i64, i64);

impl Renderer {
    /// One that runs the Helm at a path, or the `helm` in `PATH` if none is given. Whether there is one is
    /// asked when it is needed first, and then until there is.
    #[must_use]
    pub fn new(helm: Option<PathBuf>, limits: Limits) -> Self {
        Self::within(helm, limits, std::env::temp_dir())
    }

    /// As [`Self::new`], with the folder in which the private ones are made.
    #[must_use]
    pub fn within(helm: Option<PathBuf>, limits: Limits, scratch: PathBuf) -> Self {
        Self {
            helm,
            scratch,
            limits,
            permits: Semaphore::new(AT_ONCE),
            known: Mutex::default(),
        }
    }

    /// Removes what runs of a killed hub have left behind. Call it once, at the start.
    pub fn sweep(&self) {
        scratch::sweep(&self.scratch);
    }

    /// Helm's version, such as `v3.22.0`. A Helm that was replaced is asked anew.
    ///
    /// # Errors
    /// When there is no usable Helm, or it can't be run now.
    pub async fn version(&self) -> Result<String, RenderError> {
        Ok(self.helm().await?.version)
    }

    /// Renders a chart, of which `archive` is the packed form that a repository offers.
    ///
    /// # Errors
    /// Whatever [`RenderFault`] lists but [`RenderFault::ObjectTooLarge`].
    pub async fn render(
        &self,
        request: &RenderRequest,
        archive: &[u8],
        scope_of: &ScopeOf<'_>,
    ) -> Result<Rendered, RenderError> {
        request.check()?;
        let helm = self.helm().await?;
        // Before anything is written: the folder may be small. The semaphore is never closed.
        let permit = self.permits.acquire().await;
        let scratch = Scratch::new(&self.scratch).map_err(|error| no_folder(&error))?;
        let arguments = arguments(request, archive, &scratch).map_err(|error| no_folder(&error))?;
        let ended = self.run(&helm.path, &arguments, &scratch).await?;
        if !ended.status.success() {
            return Err(errors::failure(&ended, scratch.path(), self.limits.memory));
        }
        drop(scratch);
        drop(permit);
        let stdout = ended.stdout;
        // It takes a while of computing, for large charts.
        let read = clock::spawn_blocking("read a render", move || manifests::documents(&stdout));
        let documents = read.await.map_err(|_| {
            RenderError::new(RenderFault::HelmFailed, "reading the rendered chart failed")
        })?;
        Ok(Rendered {
            content: Content::of(documents?, &request.namespace, scope_of)?,
            helm_version: helm.version,
        })
    }

    async fn helm(&self) -> Result<Helm, RenderError> {
        let (path, file) = find(self.helm.as_deref(), std::env::var_os("PATH"))?;
        // Held while it is asked: others wait for the answer instead of asking, too.
        let mut known = self.known.lock().await;
        let before = known.take();
        let held = before.filter(|known| known.holds(&path, file, clock::monotonic()));
        let answer = match held {
            Some(held) => held.answer,
            None => match self.ask(&path).await {
                Ok(version) => Answer::Version(version),
                Err(error) if error.fault == RenderFault::HelmFailed => return Err(error),
                Err(error) => Answer::Useless(error, clock::monotonic()),
            },
        };
        let detected = match &answer {
            Answer::Version(version) => Ok(version.clone()),
            Answer::Useless(error, _) => Err(error.clone()),
        };
        *known = Some(Known {
            path: path.clone(),
            file,
            answer,
        });
        detected.map(|version| Helm { path, version })
    }

    async fn ask(&self, helm: &Path) -> Result<String, RenderError> {
        let _permit = self.permits.acquire().await;
        let scratch = Scratch::new(&self.scratch).map_err(|error| no_folder(&error))?;
        let arguments = ["version", "--template", "{{.Version}}"].map(OsString::from);
        let unusable = |how: String| {
            let what = format!(
                "{} is not Helm 3.16 or later: `helm version` {how}",
                helm.display()
            );
            RenderError::new(RenderFault::HelmNotUsable, what)
        };
        let limits = Limits {
            time: ANSWERS_WITHIN,
            ..self.limits.clone()
        };
        let ended = child::run(helm, &arguments, scratch.path(), &limits).await;
        let ended = ended.map_err(|why| match why {
            Stopped::Failed(_) => self.stopped(helm, &why),
            Stopped::Time => {
                let what = format!(
                    "{} did not answer `helm version` within {} s",
                    helm.display(),
                    ANSWERS_WITHIN.as_secs()
                );
                RenderError::new(RenderFault::TimeLimit, what)
            }
            Stopped::Output => unusable("prints too much".to_owned()),
        })?;
        let reported = String::from_utf8_lossy(&ended.stdout).trim().to_owned();
        let version = semver::Version::parse(reported.trim_start_matches('v')).ok();
        let known = version.is_some_and(|version| {
            let is_known = version.major == 3 && version.minor >= 16 || version.major == 4;
            is_known && reported.starts_with('v')
        });
        if !ended.status.success() || !known || reported.len() > 64 {
            return Err(unusable(format!("ended with {}", ended.status)));
        }
        Ok(reported)
    }

    async fn run(
        &self,
        helm: &Path,
        arguments: &[OsString],
        scratch: &Scratch,
    ) -> Result<Ended, RenderError> {
        let ended = child::run(helm, arguments, scratch.path(), &self.limits).await;
        ended.map_err(|why| self.stopped(helm, &why))
    }

    fn stopped(&self, helm: &Path, why: &Stopped) -> RenderError {
        match why {
            Stopped::Failed(error) => RenderError::new(
                RenderFault::HelmFailed,
                format!("{} can't be run: {error}", helm.display()),
            ),
            Stopped::Time => RenderError::new(
                RenderFault::TimeLimit,
                format!(
                    "rendering the chart takes longer than the limit of {} s",
                    self.limits.time.as_secs_f64()
                ),
            ),
            Stopped::Output => RenderError::new(
                RenderFault::OutputTooLarge,
                format!(
                    "the rendered chart is larger than the limit of {} KiB",
                    self.limits.output / 1024
                ),
            ),
        }
    }
}

fn no_folder(error: &std::io::Error) -> RenderError {
    let what = format!("can't create a private directory for Helm: {error}");
    RenderError::new(RenderFault::HelmFailed, what)
}

fn arguments(
    request: &RenderRequest,
    archive: &[u8],
    scratch: &Scratch,
) -> std::io::Result<Vec<OsString>> {
    let chart = scratch.write("chart.tgz", archive)?;
    // JSON is YAML.
    let values = match &request.values {
        Value::Null => "{}".to_owned(),
        values => values.to_string(),
    };
    let values = scratch.write("values.json", values.as_bytes())?;
    let flag = |name: &str, value: &str| OsString::from(format!("--{name}={value}"));
    let mut arguments = vec![
        "template".into(),
        "--include-crds".into(),
        // To check values, Helm fetches whatever url or file a chart's schema refers to.
        "--skip-schema-validation".into(),
    ];
    arguments.push(flag("namespace", &request.namespace));
    arguments.extend(["--values".into(), values.into_os_string()]);
    // Helm would take the version that it was built for, whose kinds are not known here.
    let version = request.kubernetes_version.as_deref();
    let version = version.unwrap_or(kinds::NEWEST);
    arguments.push(flag("kube-version", version));
    let built_in = kinds::of(version);
    let built_in = built_in.iter().map(String::as_str);
    let apis = built_in.chain(sorted(&request.api_versions));
    arguments.extend(apis.map(|api| flag("api-versions", api)));
    arguments.extend([
        "--".into(),
        OsString::from(&request.release),
        chart.into_os_string(),
    ]);
    Ok(arguments)
}

/// Each once.
fn sorted(names: &[String]) -> Vec<&str> {
    let names: BTreeSet<&str> = names.iter().map(String::as_str).collect();
    names.into_iter().collect()
}

/// Where Helm is: as a path without an environment to look it up in; and which file that is now.
fn find(chosen: Option<&Path>, path: Option<OsString>) -> Result<(PathBuf, File), RenderError> {
    let program = |path: PathBuf| {
        let meta = path.metadata().ok()?;
        let file = (
            meta.dev(),
            meta.ino(),
            meta.len(),
            meta.ctime(),
            meta.ctime_nsec(),
        );
        (meta.is_file() && meta.mode() & 0o111 != 0).then_some((path, file))
    };
    let missing = |what: String| Err(RenderError::new(RenderFault::HelmNotFound, what));
    if let Some(helm) = chosen {
        return match std::path::absolute(helm).ok().and_then(program) {
            Some(found) => Ok(found),
            None => missing(format!(
                "{} is not an executable program; set --helm-binary to Helm 3.16 or later",
                helm.display()
            )),
        };
    }
    let path = path.unwrap_or_default();
    let mut candidates = std::env::split_paths(&path)
        .filter(|dir| dir.is_absolute())
        .map(|dir| dir.join("helm"));
    match candidates.find_map(program) {
        Some(found) => Ok(found),
        None => missing(
            "the hub can't find Helm: install Helm 3.16 or later where the hub runs, as `helm` in PATH, or start the \
             hub with --helm-binary=/path/to/helm"
                .to_owned(),
        ),
    }
}

#[cfg(test)]
mod tests;
