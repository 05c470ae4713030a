//! Renders charts by running Helm as a child process.
//!
//! ```text
//! archive + RenderRequest ─▶ helm template ─▶ manifests (what is placed, what is left out) ─▶ pack
//! ```
//!
//! Helm runs in a private directory with a cleared environment. So it ignores the user's settings, plugins,
//! repositories and credentials, and reaches only [`server`]. Its time, memory and output are limited, and at most two
//! Helm processes run at once.

mod capabilities;
mod child;
mod errors;
pub mod kinds;
mod lookup;
mod output;
mod scratch;
mod server;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::{Value, json};
use tokio::sync::{Mutex, Semaphore};
use windlass_api::addon::render::{CrdPolicy, HookPolicy};
use windlass_cluster::clock::{self, Instant};
use windlass_status::Digest;

use self::capabilities::ChartCapabilities;
use self::child::ChildAbort;
pub(crate) use self::lookup::LookupRecord;
use self::lookup::LookupStore;
use self::scratch::ScratchDir;
use self::server::RenderServer;
use crate::manifests::crds_folder::CrdsFolder;
use crate::manifests::{self, Content, RenderedObjectKey, ScopeOf};
pub use crate::render_error::{RenderError, RenderFault};

const AT_ONCE: usize = 2;
/// Increment this when the processing of Helm's output changes. That makes the hub render all Addons again.
const DIGEST_VERSION: u32 = 1;
/// The timeout for `helm version`. Helm can take seconds to start on a busy machine.
const VERSION_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a failed version check is cached. Each check may block for its full timeout.
const RECHECK_AFTER: Duration = Duration::from_secs(15);
/// Helm's limit on the length of a release name.
const LONGEST_RELEASE: usize = 53;

/// Resource limits for one run of Helm.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum wall-clock time.
    pub time: Duration,
    /// Maximum private writable memory, in bytes.
    pub memory: u64,
    /// Maximum output, in bytes.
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

/// The inputs of a render, except for the chart archive.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct RenderRequest {
    /// The digest that identifies the chart: that of the archive, or of its OCI manifest.
    pub chart_digest: String,
    /// The release name.
    pub release: String,
    /// The release's namespace.
    pub namespace: String,
    /// Values that override the chart's defaults. Must be null or an object.
    pub values: Value,
    /// The Kubernetes version that the chart sees. Defaults to the newest version that the hub knows.
    pub kubernetes_version: Option<String>,
    /// API versions to add to the built-in ones.
    pub api_versions: Vec<String>,
    /// Reserved namespaces that the chart may write to.
    pub reserved_namespaces: Vec<String>,
}

impl RenderRequest {
    /// Returns the digest of all inputs of the render, including Helm's version. The order of `api_versions` doesn't
    /// matter.
    #[must_use]
    pub fn digest(&self, helm_version: &str) -> Digest {
        let mut all = json!({
            "meaning": DIGEST_VERSION,
            "helm": helm_version,
            "chart": self.chart_digest,
            "release": self.release,
            "namespace": self.namespace,
            "values": if self.values.is_null() { json!({}) } else { self.values.clone() },
            "kubernetes": self.kubernetes_version,
            "apis": sorted_unique(&self.api_versions),
        });
        // Omit the key if the list is empty, so that the digests of existing renders don't change.
        if !self.reserved_namespaces.is_empty() {
            all["reservedNamespaces"] = sorted_unique(&self.reserved_namespaces).into();
        }
        Digest::of_json(&all)
    }

    /// Rejects inputs that are invalid or that Helm would misinterpret.
    fn validate(&self) -> Result<(), RenderError> {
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
        ChartCapabilities::of(self).map(drop)
    }
}

/// A rendered chart.
#[derive(Clone, Debug, PartialEq)]
pub struct Rendered {
    /// The objects to place, and those that are left out.
    pub content: Content,
    /// The version of Helm that rendered the chart.
    pub helm_version: String,
}

/// What one run of Helm gets besides the [`RenderRequest`].
#[derive(Clone, Copy, Default)]
pub(crate) struct HelmRunOptions<'a> {
    /// Further values, each on top of the earlier ones.
    pub values: &'a [Value],
    pub hooks: HookPolicy,
    pub crds: CrdPolicy,
    /// Marks the objects that come from it.
    pub crds_folder: Option<&'a CrdsFolder>,
    /// Helm fetches any URL or file that a schema refers to, so the archive must have no such reference.
    pub checks_schema: bool,
    /// The objects that `lookup` may find.
    pub existing: &'a [Value],
    /// Those among them that it finds although their kind seldom holds generated values.
    pub also_found: &'a [RenderedObjectKey],
    /// Whether it also finds stand-ins for the Namespaces that each cluster has. Such a render must not be placed.
    pub is_probe: bool,
}

pub(crate) struct HelmRunOutput {
    pub rendered: Rendered,
    pub lookups: LookupRecord,
}

/// Renders charts with Helm, within resource and concurrency limits.
#[derive(Debug)]
pub struct Renderer {
    helm: Option<PathBuf>,
    scratch: PathBuf,
    limits: Limits,
    permits: Semaphore,
    known: Mutex<Option<HelmVersionCheck>>,
}

/// The cached version check of a Helm binary.
#[derive(Clone, Debug)]
struct HelmVersionCheck {
    path: PathBuf,
    file: FileIdentity,
    answer: VersionAnswer,
}

#[derive(Clone, Debug)]
enum VersionAnswer {
    Version(String),
    /// The error, and the time of the check.
    Unusable(RenderError, Instant),
}

impl HelmVersionCheck {
    /// Whether the cached result is still valid for this binary at `now`.
    fn is_valid_for(&self, path: &Path, file: FileIdentity, now: Instant) -> bool {
        let is_fresh = match &self.answer {
            VersionAnswer::Version(_) => true,
            VersionAnswer::Unusable(_, at) => now.saturating_duration_since(*at) < RECHECK_AFTER,
        };
        self.path == path && self.file == file && is_fresh
    }
}

struct HelmBinary {
    path: PathBuf,
    version: String,
}

/// Device, inode, size and ctime of a binary. Used to detect that it was replaced.
type FileIdentity = (u64, u64, u64, i64, i64);

impl Renderer {
    /// Creates a renderer that runs the given Helm binary, or `helm` from `PATH`. The binary is looked up on each use,
    /// so it can be installed later.
    #[must_use]
    pub fn new(helm: Option<PathBuf>, limits: Limits) -> Self {
        Self::within(helm, limits, std::env::temp_dir())
    }

    /// Like [`Self::new`], but creates the private directories in `scratch`.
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

    /// Deletes the directories that a killed hub left behind. Call it once at startup.
    pub fn sweep(&self) {
        scratch::remove_stale_dirs(&self.scratch);
    }

    /// Returns Helm's version, such as `v4.3.0`. The result is cached until the binary is replaced.
    ///
    /// # Errors
    /// If there is no usable Helm, or it can't be run.
    pub async fn version(&self) -> Result<String, RenderError> {
        Ok(self.resolve_helm().await?.version)
    }

    /// Renders the packaged chart in `archive`.
    ///
    /// # Errors
    /// Any [`RenderFault`] except [`RenderFault::ObjectTooLarge`].
    pub async fn render(
        &self,
        request: &RenderRequest,
        archive: &[u8],
        scope_of: &ScopeOf<'_>,
    ) -> Result<Rendered, RenderError> {
        let output = self
            .run(request, archive, scope_of, HelmRunOptions::default())
            .await?;
        Ok(output.rendered)
    }

    pub(crate) async fn run(
        &self,
        request: &RenderRequest,
        archive: &[u8],
        scope_of: &ScopeOf<'_>,
        run: HelmRunOptions<'_>,
    ) -> Result<HelmRunOutput, RenderError> {
        request.validate()?;
        let helm = self.resolve_helm().await?;
        // Get the permit before writing files, because disk space may be scarce. The semaphore is never closed.
        let permit = self.permits.acquire().await;
        let scratch = ScratchDir::new(&self.scratch).map_err(|error| scratch_dir_error(&error))?;
        let lookups = LookupStore::of(run, request);
        let server = RenderServer::start(ChartCapabilities::of(request)?, lookups).await;
        let server = server.map_err(|error| {
            let what = format!("can't answer Helm's requests on 127.0.0.1: {error}");
            RenderError::new(RenderFault::HelmFailed, what)
        })?;
        let arguments = helm
            .prepare_arguments(request, archive, run, &server, &scratch)
            .map_err(|error| scratch_dir_error(&error))?;
        let ended = child::run(&helm.path, &arguments, scratch.path(), &self.limits).await;
        let mut ended = ended.map_err(|why| self.aborted_run_error(&helm.path, &why))?;
        if !ended.status.success() {
            ended.stderr = server.lookups().redact(ended.stderr);
            return Err(errors::classify_failed_run(
                &ended,
                scratch.path(),
                self.limits.memory,
            ));
        }
        let (stdout, most) = (ended.stdout, self.limits.output);
        // Parsing the output of a large chart takes too long for an async thread.
        let read = clock::spawn_blocking("read a render", move || {
            let text = output::join_documents(&stdout, scratch.path(), most);
            manifests::documents(text.map_err(|it| output_error(&it, most))?.as_bytes())
        });
        let mut documents = read.await.map_err(|_| {
            RenderError::new(RenderFault::HelmFailed, "reading the rendered chart failed")
        })??;
        drop(permit);
        if let Some(folder) = run.crds_folder {
            folder.mark(&mut documents);
        }
        Ok(HelmRunOutput {
            rendered: Rendered {
                content: Content::of(documents, &request.namespace, scope_of, run.hooks)?,
                helm_version: helm.version,
            },
            lookups: server.lookups().record(),
        })
    }

    async fn resolve_helm(&self) -> Result<HelmBinary, RenderError> {
        let (path, file) = find_helm_binary(self.helm.as_deref(), std::env::var_os("PATH"))?;
        // Hold the lock during the check, so that concurrent callers share its result.
        let mut known = self.known.lock().await;
        let before = known.take();
        let held = before.filter(|known| known.is_valid_for(&path, file, clock::monotonic()));
        let answer = match held {
            Some(held) => held.answer,
            None => match self.query_helm_version(&path).await {
                Ok(version) => VersionAnswer::Version(version),
                Err(error) if error.fault == RenderFault::HelmFailed => return Err(error),
                Err(error) => VersionAnswer::Unusable(error, clock::monotonic()),
            },
        };
        let detected = match &answer {
            VersionAnswer::Version(version) => Ok(version.clone()),
            VersionAnswer::Unusable(error, _) => Err(error.clone()),
        };
        *known = Some(HelmVersionCheck {
            path: path.clone(),
            file,
            answer,
        });
        detected.map(|version| HelmBinary { path, version })
    }

    async fn query_helm_version(&self, helm: &Path) -> Result<String, RenderError> {
        let _permit = self.permits.acquire().await;
        let scratch = ScratchDir::new(&self.scratch).map_err(|error| scratch_dir_error(&error))?;
        let arguments = ["version", "--template", "{{.Version}}"].map(OsString::from);
        let unusable = |how: String| {
            let what = format!(
                "{} is not Helm 3.16 or later: `helm version` {how}",
                helm.display()
            );
            RenderError::new(RenderFault::HelmNotUsable, what)
        };
        let limits = Limits {
            time: VERSION_TIMEOUT,
            ..self.limits.clone()
        };
        let ended = child::run(helm, &arguments, scratch.path(), &limits).await;
        let ended = ended.map_err(|why| match why {
            ChildAbort::Failed(_) => self.aborted_run_error(helm, &why),
            ChildAbort::Time => {
                let what = format!(
                    "{} did not answer `helm version` within {} s",
                    helm.display(),
                    VERSION_TIMEOUT.as_secs()
                );
                RenderError::new(RenderFault::TimeLimit, what)
            }
            ChildAbort::Output => unusable("prints too much".to_owned()),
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

    fn aborted_run_error(&self, helm: &Path, why: &ChildAbort) -> RenderError {
        match why {
            ChildAbort::Failed(error) => RenderError::new(
                RenderFault::HelmFailed,
                format!("{} can't be run: {error}", helm.display()),
            ),
            ChildAbort::Time => RenderError::new(
                RenderFault::TimeLimit,
                format!(
                    "rendering the chart takes longer than the limit of {} s",
                    self.limits.time.as_secs_f64()
                ),
            ),
            ChildAbort::Output => output_error(&ErrorKind::FileTooLarge.into(), self.limits.output),
        }
    }
}

/// `most` is the limit of the output, in bytes.
fn output_error(error: &io::Error, most: usize) -> RenderError {
    match error.kind() {
        ErrorKind::FileTooLarge => RenderError::new(
            RenderFault::OutputTooLarge,
            format!(
                "the rendered chart is larger than the limit of {} KiB",
                most / 1024
            ),
        ),
        ErrorKind::InvalidData => RenderError::new(
            RenderFault::ObjectRejected,
            "the rendered chart is not UTF-8 text",
        ),
        ErrorKind::InvalidFilename => RenderError::new(
            RenderFault::ChartRejected,
            "the name of the chart or of one of its files is not a plain file name",
        ),
        _ => RenderError::new(
            RenderFault::HelmFailed,
            format!("can't read the rendered chart: {error}"),
        ),
    }
}

fn scratch_dir_error(error: &io::Error) -> RenderError {
    let what = format!("can't create a private directory for Helm: {error}");
    RenderError::new(RenderFault::HelmFailed, what)
}

impl HelmBinary {
    fn prepare_arguments(
        &self,
        request: &RenderRequest,
        archive: &[u8],
        run: HelmRunOptions<'_>,
        server: &RenderServer,
        scratch: &ScratchDir,
    ) -> io::Result<Vec<OsString>> {
        let flag = |name: &str, value: &str| OsString::from(format!("--{name}={value}"));
        // JSON is valid YAML.
        let write = |name: &str, content: &Value| {
            let path = scratch.write(name, content.to_string().as_bytes());
            path.map(PathBuf::into_os_string)
        };
        let mut arguments = vec![
            "template".into(),
            flag("dry-run", "server"),
            "--disable-openapi-validation".into(),
            flag("output-dir", output::FOLDER),
            flag("namespace", &request.namespace),
            "--kubeconfig".into(),
            write("kubeconfig", &server.kubeconfig())?,
        ];
        // Without this flag, Helm 3 uses the server only for `lookup`. Helm 4 rejects it beside `--dry-run`.
        arguments.extend(self.version.starts_with("v3.").then(|| "--validate".into()));
        arguments.extend((run.crds == CrdPolicy::Place).then(|| "--include-crds".into()));
        arguments.extend((!run.checks_schema).then(|| "--skip-schema-validation".into()));
        let own = Some(&request.values).filter(|it| !it.is_null());
        for (number, values) in own.into_iter().chain(run.values).enumerate() {
            let path = write(&format!("values-{number}.json"), values)?;
            arguments.extend(["--values".into(), path]);
        }
        arguments.extend([
            "--".into(),
            OsString::from(&request.release),
            scratch.write("chart.tgz", archive)?.into_os_string(),
        ]);
        Ok(arguments)
    }
}

fn sorted_unique(names: &[String]) -> Vec<&str> {
    let names: BTreeSet<&str> = names.iter().map(String::as_str).collect();
    names.into_iter().collect()
}

/// Finds the Helm binary, and returns its path and file identity. The path is absolute, because the child has no
/// `PATH`.
fn find_helm_binary(
    chosen: Option<&Path>,
    path: Option<OsString>,
) -> Result<(PathBuf, FileIdentity), RenderError> {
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
