//! A fleet of simulated API servers in this process, for `demo` and `simulate-fleet`.

use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Parser;
use futures::{StreamExt, TryStreamExt};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::Value;
use windlass_frontend::Failure;
use windlass_simulator::{Certificate, Node, Server, Workloads};

use crate::crds;
use crate::flags::join;

/// How many clusters join concurrently.
const CONCURRENCY: usize = 16;

#[derive(Parser)]
struct SimulatedJoinCli {
    #[command(flatten)]
    args: join::JoinArgs,
}

/// The folder for the kubeconfigs. A temporary one is deleted on drop.
pub(crate) struct KubeconfigFolder {
    pub path: PathBuf,
    is_temporary: bool,
}

impl Drop for KubeconfigFolder {
    fn drop(&mut self) {
        if self.is_temporary {
            drop(std::fs::remove_dir_all(&self.path));
        }
    }
}

pub(crate) fn create_kubeconfig_folder(
    given: Option<PathBuf>,
) -> Result<KubeconfigFolder, Failure> {
    let is_temporary = given.is_none();
    let path = given.unwrap_or_else(|| {
        std::env::temp_dir().join(format!("windlass-demo-{}", std::process::id()))
    });
    // The kubeconfigs contain tokens, so never reuse a temporary folder: another user may own it.
    let mut builder = DirBuilder::new();
    let builder = builder.mode(0o700).recursive(!is_temporary);
    let made = builder.create(&path);
    made.map_err(|error| format!("{}: {error}", path.display()))?;
    Ok(KubeconfigFolder { path, is_temporary })
}

/// Raises the limit on open files to the maximum, because both ends of every connection are in this process.
pub(crate) fn raise_open_file_limit() {
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit {
        current: limit.maximum,
        ..limit
    };
    // Ignore errors, because the default limit is enough for a small fleet.
    let _ = setrlimit(Resource::Nofile, raised);
}

/// Joins all members, each with the labels for its index.
pub(crate) async fn join_all(
    fleet: &SimulatedFleet,
    labels: impl Fn(usize) -> [String; 2],
) -> Result<(), Failure> {
    let hub = fleet.kubeconfig("hub");
    let join = |(position, name): (usize, &String)| {
        let [first, second] = labels(position);
        let (hub, member) = (hub.clone(), fleet.kubeconfig(name));
        let name = name.clone();
        async move {
            let (hub, member) = (hub.to_string_lossy(), member.to_string_lossy());
            let flags = [
                "join",
                &name,
                "--quiet",
                "--label",
                &first,
                "--label",
                &second,
                "--hub-kubeconfig",
                &hub,
                "--member-kubeconfig",
                &member,
            ];
            join::join(SimulatedJoinCli::try_parse_from(flags)?.args).await
        }
    };
    let all = futures::stream::iter(fleet.members().enumerate().map(join).collect::<Vec<_>>());
    all.buffer_unordered(CONCURRENCY).try_collect().await
}

/// How long pods take until they are ready.
const READY_AFTER: Duration = Duration::from_secs(1);

/// The simulated API servers. They stop when this is dropped.
pub(crate) struct SimulatedFleet {
    folder: PathBuf,
    members: Vec<(String, Server)>,
    // Keeps the hub's server running.
    _hub: Server,
}

impl SimulatedFleet {
    /// Starts a hub's API server and those of its members, and writes their kubeconfigs.
    pub(crate) async fn start(
        folder: &Path,
        clusters: u16,
        certificate: Certificate,
    ) -> Result<Self, Failure> {
        let hub = Server::new();
        // The hub only stores workloads and does not run them.
        hub.set_workloads(Workloads {
            ready_after: None,
            ..Workloads::default()
        });
        for (_, text) in crds::files()? {
            let definition: Value = windlass_files::yaml::read(&text)?;
            hub.put(
                "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
                &definition,
            );
        }
        let mut fleet = Self {
            folder: folder.to_owned(),
            members: Vec::new(),
            _hub: hub.clone(),
        };
        fleet.serve("hub", &hub, &certificate).await?;
        for number in 1..=clusters {
            let (name, member) = (format!("member-{number}"), Server::new());
            member.set_workloads(workloads(&[]));
            member.add_node(&Node {
                name: "node-1",
                labels: &[],
                cpu: "8",
                memory: "32Gi",
            });
            fleet.serve(&name, &member, &certificate).await?;
            fleet.members.push((name, member));
        }
        Ok(fleet)
    }

    async fn serve(
        &self,
        name: &str,
        server: &Server,
        certificate: &Certificate,
    ) -> Result<(), Failure> {
        let kubeconfig = server.listen(name, certificate).await?;
        Ok(std::fs::write(
            self.kubeconfig(name),
            kubeconfig.to_string(),
        )?)
    }

    pub(crate) fn kubeconfig(&self, name: &str) -> PathBuf {
        self.folder.join(format!("{name}.kubeconfig"))
    }

    /// Names of the members.
    pub(crate) fn members(&self) -> impl Iterator<Item = &String> {
        self.members.iter().map(|(name, _)| name)
    }

    /// The API servers of the members.
    pub(crate) fn servers(&self) -> impl Iterator<Item = &Server> {
        self.members.iter().map(|(_, server)| server)
    }

    /// Makes a fifth of the members fail to pull an image, which uses up `maxUnavailable`. Returns their number.
    pub(crate) fn break_image(&self, image: &str) -> usize {
        let broken = self
            .members
            .iter()
            .skip(1)
            .take(self.members.len().div_ceil(5));
        let number = broken.len();
        for (_, member) in broken {
            member.set_workloads(workloads(&[image]));
        }
        number
    }
}

fn workloads(missing_images: &[&str]) -> Workloads {
    Workloads {
        ready_after: Some(READY_AFTER),
        missing_images: missing_images
            .iter()
            .map(|image| (*image).to_owned())
            .collect(),
    }
}
