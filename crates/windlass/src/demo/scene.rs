//! What the demo plays on: simulated API servers, and the app of the docs.

use std::path::{Path, PathBuf};
use std::time::Duration;

use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use serde_json::{Value, json};
use windlass_cluster::{ApiError, Writer, files};
use windlass_sim::{Certificate, Node, Server, Workloads};

use crate::cli::{Failure, api_failure};
use crate::crds;

const APP: &str = include_str!("../../../../docs/examples/app.yaml");
const PLACEMENT: &str = include_str!("../../../../docs/examples/placement.yaml");
const REGIONS: [&str; 3] = ["europe", "america", "asia"];
/// How long pods take until they are ready.
const READY_AFTER: Duration = Duration::from_secs(1);

/// The servers. They end when this is dropped.
pub struct Scene {
    folder: PathBuf,
    members: Vec<(String, Server)>,
    // Held so that it lives.
    _hub: Server,
}

impl Scene {
    /// Starts a hub's API server and those of its members, and writes their kubeconfigs.
    pub async fn start(
        folder: &Path,
        clusters: u16,
        certificate: Certificate,
    ) -> Result<Self, Failure> {
        let hub = Server::new();
        // What is placed is kept there, and runs nowhere.
        hub.set_workloads(Workloads {
            ready_after: None,
            ..Workloads::default()
        });
        for (_, text) in crds::files()? {
            let definition: Value = yaml_serde::from_str(&text)?;
            hub.put(
                "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
                &definition,
            );
        }
        let mut scene = Self {
            folder: folder.to_owned(),
            members: Vec::new(),
            _hub: hub.clone(),
        };
        scene.serve("hub", &hub, &certificate).await?;
        for number in 1..=clusters {
            let (name, member) = (format!("member-{number}"), Server::new());
            member.set_workloads(workloads(&[]));
            member.add_node(&Node {
                name: "node-1",
                labels: &[],
                cpu: "8",
                memory: "32Gi",
            });
            scene.serve(&name, &member, &certificate).await?;
            scene.members.push((name, member));
        }
        Ok(scene)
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

    /// Where the kubeconfig of a server is.
    pub fn kubeconfig(&self, name: &str) -> PathBuf {
        self.folder.join(format!("{name}.kubeconfig"))
    }

    /// Names of the members.
    pub fn members(&self) -> impl Iterator<Item = &String> {
        self.members.iter().map(|(name, _)| name)
    }

    /// The API servers of the members.
    pub fn servers(&self) -> impl Iterator<Item = &Server> {
        self.members.iter().map(|(_, server)| server)
    }

    /// Makes a fifth of the members fail to pull an image: as many as may be unavailable. Returns their number.
    pub fn break_image(&self, image: &str) -> usize {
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

/// The labels of the member at this position. The first fifth are canaries.
pub fn labels(position: usize, clusters: usize) -> [String; 2] {
    let is_canary = position < clusters.div_ceil(5);
    let stage = if is_canary { "canary" } else { "prod" };
    let region = REGIONS[position % REGIONS.len()];
    [format!("region={region}"), format!("stage={stage}")]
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

/// Applies the app with an image, and the placement that brings it to every cluster.
pub async fn place(hub: &Writer, image: &str) -> Result<(), Failure> {
    let mut objects = Vec::new();
    for text in [APP, PLACEMENT] {
        objects.extend(files::values(text)?);
    }
    for mut object in objects {
        if let Some(update) = object.pointer_mut("/spec/strategy/rollingUpdate") {
            update["maxUnavailable"] = json!("20%");
        }
        if let Some(container) = object.pointer_mut("/spec/template/spec/containers/0") {
            container["image"] = json!(image);
        }
        let object: DynamicObject = serde_json::from_value(object)?;
        let types = object.types.clone().unwrap_or_default();
        let kind = GroupVersionKind::try_from(&types)?;
        let applied = hub
            .apply_dyn(&ApiResource::from_gvk(&kind), &object, true)
            .await;
        applied
            .map_err(|error: ApiError| api_failure(&format!("applying {}", types.kind), &error))?;
    }
    Ok(())
}
