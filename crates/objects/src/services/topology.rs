//! The Services and workloads of an app, with the fields that connect them.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube_core::{DynamicObject, ResourceExt};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use windlass_api::registry::keys;
use windlass_scheduler::selector::has_labels;
use windlass_status::digest::Digest;
use windlass_status::health::is_custom;

use crate::availability::{has_on_delete_strategy, holds};
use crate::hooks::Hook;
use crate::manifest::{Manifest, ManifestId};
use crate::pods::{containers, items, pod_depends_on};
use crate::succession::ObjectWithId;

pub(super) type Labels = BTreeMap<String, String>;

pub(super) const TCP: &str = "TCP";

#[must_use]
pub fn is_service(id: &ManifestId) -> bool {
    id.group.is_empty() && id.kind == "Service"
}

fn labels_of(map: &Value) -> Labels {
    let mut labels = Labels::new();
    for (key, value) in map.as_object().into_iter().flatten() {
        labels.extend(value.as_str().map(|it| (key.clone(), it.to_owned())));
    }
    labels
}

/// A port of a Service or a container.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct NamedPort {
    pub name: String,
    pub number: i64,
    pub protocol: String,
}

impl NamedPort {
    fn of(port: &Value, number_field: &str) -> Option<Self> {
        let protocol = port["protocol"].as_str().filter(|it| !it.is_empty());
        Some(Self {
            name: port["name"].as_str().unwrap_or_default().to_owned(),
            number: port[number_field].as_i64()?,
            protocol: protocol.unwrap_or(TCP).to_owned(),
        })
    }

    pub(crate) fn has_address_of(&self, other: &Self) -> bool {
        self.number == other.number && self.protocol == other.protocol
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum TargetPort {
    /// A headless Service without ports leads to the whole Pod.
    #[default]
    Any,
    Number(i64),
    Name(String),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ServicePort {
    pub exposed: NamedPort,
    pub target: TargetPort,
}

impl ServicePort {
    fn of(port: &Value) -> Option<Self> {
        let exposed = NamedPort::of(port, "port")?;
        let target = match &port["targetPort"] {
            Value::String(name) if !name.is_empty() => TargetPort::Name(name.clone()),
            other => TargetPort::Number(
                other
                    .as_i64()
                    .filter(|it| *it > 0)
                    .unwrap_or(exposed.number),
            ),
        };
        Some(Self { exposed, target })
    }

    /// Its target among the ports of a Pod.
    pub(super) fn resolve<'p>(&self, ports: &'p [NamedPort]) -> Option<&'p NamedPort> {
        let mut usable = ports
            .iter()
            .filter(|it| it.protocol == self.exposed.protocol);
        usable.find(|it| match &self.target {
            TargetPort::Any => false,
            TargetPort::Number(number) => it.number == *number,
            TargetPort::Name(name) => it.name == *name,
        })
    }
}

#[derive(Clone, Serialize)]
pub(super) struct ServiceSpec {
    pub id: ManifestId,
    pub selector: Labels,
    pub ports: Vec<ServicePort>,
}

impl ServiceSpec {
    /// The port that continues one of an earlier version.
    pub(crate) fn successor_of(&self, old: &ServicePort) -> Option<ServicePort> {
        if self
            .ports
            .iter()
            .chain([old])
            .any(|it| it.target == TargetPort::Any)
        {
            return Some(ServicePort::default());
        }
        let likeness = |new: &ServicePort| {
            [
                new.exposed.has_address_of(&old.exposed),
                new.exposed.name == old.exposed.name,
                new.exposed.number == old.exposed.number,
                new.target == old.target,
            ]
        };
        let best = self.ports.iter().max_by_key(|it| likeness(it));
        best.filter(|it| likeness(it).contains(&true)).cloned()
    }

    /// Whether `new` removes a port. Another port that was there before doesn't continue it.
    pub(crate) fn loses_port(&self, new: &Self, port: &ServicePort) -> bool {
        new.successor_of(port)
            .is_none_or(|next| next != *port && self.ports.contains(&next))
    }
}

/// What a Service can see of some Pods.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PodShape {
    pub owner: ManifestId,
    pub labels: Labels,
    /// The ports that containers declare or probe.
    pub ports: Vec<NamedPort>,
}

impl PodShape {
    /// As in a Service, an empty selector matches nothing.
    pub(super) fn matches(&self, selector: &Labels) -> bool {
        !selector.is_empty() && has_labels(selector, |key| self.labels.get(key).map(String::as_str))
    }

    /// Whether these Pods have a label of the selector that the next ones lack.
    pub(crate) fn loses_label(&self, next: &Self, selector: &Labels) -> bool {
        selector.iter().any(|(key, value)| {
            self.labels.get(key) == Some(value) && next.labels.get(key) != Some(value)
        })
    }
}

/// A workload, or a single Pod.
pub(super) struct PodSource<'a> {
    pub pods: PodShape,
    /// A workload is not scaled to zero; a Pod that was read from the cluster is ready.
    pub is_active: bool,
    /// It is available while its Pods still have an earlier template.
    pub keeps_pods: bool,
    spec: &'a Value,
}

impl<'a> PodSource<'a> {
    fn new(id: &ManifestId, labels: Labels, object: &'a Value) -> Self {
        let spec = object
            .pointer("/spec/template/spec")
            .unwrap_or(&object["spec"]);
        let mut ports = Vec::new();
        let sidecars = items(&spec["initContainers"]).filter(|it| it["restartPolicy"] == "Always");
        for container in items(&spec["containers"]).chain(sidecars) {
            ports.extend(
                items(&container["ports"]).filter_map(|it| NamedPort::of(it, "containerPort")),
            );
            for probe in ["readinessProbe", "livenessProbe", "startupProbe"] {
                let actions = ["httpGet", "tcpSocket", "grpc"].iter();
                ports
                    .extend(actions.filter_map(|it| NamedPort::of(&container[probe][*it], "port")));
            }
        }
        let (owner, strategy) = (id.clone(), &object["spec"]["updateStrategy"]);
        Self {
            pods: PodShape {
                owner,
                labels,
                ports,
            },
            is_active: object["spec"]["replicas"] != 0
                && object["status"]["desiredNumberScheduled"] != 0,
            keeps_pods: has_on_delete_strategy(object)
                || strategy["rollingUpdate"]["partition"].as_i64() > Some(0)
                || matches!(id.kind.as_str(), "ReplicaSet" | "ReplicationController"),
            spec,
        }
    }

    /// The ports that its regular containers declare.
    pub(super) fn ports_without_sidecars(&self) -> Vec<NamedPort> {
        let ports = items(&self.spec["containers"]).flat_map(|it| items(&it["ports"]));
        ports
            .filter_map(|it| NamedPort::of(it, "containerPort"))
            .collect()
    }

    /// False for a custom resource that only has labels for its Pods.
    pub(crate) fn has_containers(&self) -> bool {
        self.spec["containers"].is_array()
    }

    /// The image of the first container, without registry and version.
    pub(super) fn program(&self) -> Option<&str> {
        let image = self.spec["containers"][0]["image"].as_str()?;
        image.rsplit('/').next()?.split([':', '@']).next()
    }
}

/// The Services and workloads among some objects.
#[derive(Default)]
pub struct Topology<'a> {
    pub(super) services: Vec<ServiceSpec>,
    pub(super) workloads: Vec<PodSource<'a>>,
    /// The Services whose endpoints are among the objects.
    with_endpoints: Vec<ManifestId>,
    config_maps: Vec<ObjectWithId<'a>>,
}

impl<'a> Topology<'a> {
    #[must_use]
    pub fn of(manifests: &'a [Arc<Manifest>]) -> Self {
        let mut topology = Self::default();
        for manifest in manifests
            .iter()
            .filter(|it| Hook::from_manifest(it).is_none())
        {
            topology.add_manifest(manifest);
        }
        topology
    }

    /// The Pods that have not ended.
    #[must_use]
    pub fn of_pods(pods: &'a [Arc<DynamicObject>]) -> Self {
        let running = pods.iter().filter(|it| {
            let phase = &it.data["status"]["phase"];
            it.metadata.deletion_timestamp.is_none() && phase != "Succeeded" && phase != "Failed"
        });
        let sources = running.map(|pod| {
            let id = ManifestId {
                namespace: pod.namespace(),
                ..ManifestId::default()
            };
            PodSource {
                is_active: holds(pod, "Ready"),
                ..PodSource::new(&id, pod.labels().clone(), &pod.data)
            }
        });
        Self {
            workloads: sources.collect(),
            ..Self::default()
        }
    }

    pub fn add_manifest(&mut self, manifest: &'a Manifest) {
        self.add(&manifest.id, &manifest.object["metadata"], &manifest.object);
    }

    pub fn add_live(&mut self, id: &'a ManifestId, live: &'a DynamicObject) {
        let key = keys::ALLOW_NO_PODS;
        let metadata =
            json!({"labels": live.labels(), "annotations": {key: live.annotations().get(key)}});
        self.add(id, &metadata, &live.data);
    }

    fn add(&mut self, id: &'a ManifestId, metadata: &Value, object: &'a Value) {
        let (spec, labels) = (&object["spec"], &metadata["labels"]);
        let source = |labels: &Value| PodSource::new(id, labels_of(labels), object);
        let service = |name: &str| ManifestId {
            name: name.to_owned(),
            ..id.clone()
        };
        match (id.group.as_str(), id.kind.as_str()) {
            ("", "Service")
                if spec["type"] != "ExternalName"
                    && metadata["annotations"][keys::ALLOW_NO_PODS] != "true" =>
            {
                let mut ports = Vec::from_iter(items(&spec["ports"]).filter_map(ServicePort::of));
                ports.extend(ports.is_empty().then(ServicePort::default));
                let (id, selector) = (id.clone(), labels_of(&spec["selector"]));
                self.services.push(ServiceSpec {
                    id,
                    selector,
                    ports,
                });
            }
            ("", "Endpoints") => self.with_endpoints.push(service(&id.name)),
            ("discovery.k8s.io", "EndpointSlice") => {
                self.with_endpoints
                    .extend(labels["kubernetes.io/service-name"].as_str().map(service));
            }
            ("", "ConfigMap") => self.config_maps.push((id, object)),
            ("", "Pod") => self.workloads.push(source(labels)),
            ("", "ReplicationController") | ("apps", _) => {
                self.workloads
                    .push(source(&spec["template"]["metadata"]["labels"]));
            }
            (group, _) if is_custom(group) => {
                let template = spec
                    .pointer("/template/spec/containers")
                    .and(spec.pointer("/template/metadata/labels"));
                let labels = template
                    .or(spec.get("podLabels"))
                    .or(spec.pointer("/podMetadata/labels"));
                self.workloads.push(source(labels.unwrap_or(&Value::Null)));
            }
            _ => {}
        }
    }

    /// Equal for two versions if a change from one to the other endangers no route.
    #[must_use]
    pub fn digest(&self) -> Digest {
        let workloads = Vec::from_iter(self.workloads.iter().map(|it| &it.pods));
        Digest::of_json(&json!([self.services, workloads]))
    }

    /// Whether each port of each Service leads to a workload that declares it. No past can then show a mistake.
    #[must_use]
    pub fn is_connected(&self) -> bool {
        self.services.iter().all(|service| {
            service.ports.iter().all(|port| {
                self.workloads_beside(service).any(|it| {
                    it.is_active
                        && it.pods.matches(&service.selector)
                        && (port.target == TargetPort::Any
                            || port.resolve(&it.pods.ports).is_some())
                })
            })
        })
    }

    /// A Service, if it is meant to select Pods.
    pub(super) fn service(&self, id: &ManifestId) -> Option<&ServiceSpec> {
        let is_it = |other: &ManifestId| other.name == id.name && other.namespace == id.namespace;
        let found = self.services.iter().find(|it| is_it(&it.id));
        found.filter(|it| !it.selector.is_empty() || !self.with_endpoints.iter().any(is_it))
    }

    pub(super) fn workload(&self, id: &ManifestId) -> Option<&PodSource<'a>> {
        self.workloads.iter().find(|it| {
            it.pods.owner.name == id.name && it.pods.owner.any_version() == id.any_version()
        })
    }

    pub(super) fn workloads_beside(
        &self,
        service: &ServiceSpec,
    ) -> impl Iterator<Item = &PodSource<'a>> {
        self.workloads
            .iter()
            .filter(move |it| it.pods.owner.namespace == service.id.namespace)
    }

    /// Whether the settings of some Pods have this number. They may then listen on it without declaring it.
    pub(super) fn configures_port(&self, source: &PodSource<'_>, number: i64) -> bool {
        let (pod, number) = (json!({"spec": source.spec}), number.to_string());
        let used = self.config_maps.iter().filter(|(id, _)| {
            id.namespace == source.pods.owner.namespace && pod_depends_on(&pod, id)
        });
        let own = containers(source.spec).flat_map(|it| [&it["command"], &it["args"], &it["env"]]);
        own.chain(used.map(|(_, it)| &it["data"]))
            .any(|it| mentions_port(&it.to_string(), &number))
    }
}

/// Whether a text has the number as the port of a local address, or shortly after a word such as `port`.
fn mentions_port(text: &str, number: &str) -> bool {
    const WORDS: [&str; 6] = ["port", "listen", "bind", "addr", "address", "server"];
    let is_about_port =
        |word: &str| word == "p" || WORDS.iter().any(|it| word.to_lowercase().ends_with(*it));
    text.match_indices(number).any(|(at, _)| {
        let (before, after) = (&text[..at], &text[at + number.len()..]);
        let words = before.rsplit(|it: char| !it.is_alphanumeric());
        let is_port = match before.strip_suffix(':') {
            Some(host) => !host.ends_with(char::is_alphabetic),
            None => words.filter(|it| !it.is_empty()).take(2).any(is_about_port),
        };
        is_port && !before.ends_with(char::is_numeric) && !after.starts_with(char::is_alphanumeric)
    })
}
