//! A port of a Service that has led to Pods, and whether it still does.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use windlass_api::gitops::LASTING_HINT;
use windlass_api::registry::keys::ALLOW_NO_PODS;
use windlass_api::text;

use super::TopologyChange;
use super::topology::{
    Labels, NamedPort, PodShape, PodSource, ServicePort, ServiceSpec, TCP, TargetPort, Topology,
};
use crate::manifest::ManifestId;

/// Labels that Kubernetes gives to Pods, and that no template has.
const GENERATED_LABELS: [&str; 4] = [
    "statefulset.kubernetes.io/pod-name",
    "apps.kubernetes.io/pod-index",
    "controller-revision-hash",
    "pod-template-hash",
];
/// How many labels or ports a message names.
const NAMED: usize = 4;

/// The Pods that a selector matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodQuery {
    pub namespace: String,
    pub labels: String,
}

impl PodQuery {
    /// None for an empty selector.
    #[must_use]
    pub fn of(service: &ManifestId, selector: &BTreeMap<String, String>) -> Option<Self> {
        let pairs = Vec::from_iter(selector.iter().map(|(key, value)| format!("{key}={value}")));
        (!pairs.is_empty()).then(|| Self {
            namespace: service.namespace.clone().unwrap_or_default(),
            labels: pairs.join(","),
        })
    }
}

/// What is known beyond the app's own objects.
#[derive(Clone, Copy)]
pub enum PodEvidence<'a> {
    /// The answers to [`Route::pod_queries`].
    Pods(&'a Topology<'a>),
    /// The Pods can't be read at the moment.
    Unknown,
    /// The Pods can never be read. These are the workloads of other placements.
    Templates(&'a Topology<'a>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RouteState {
    /// The port leads to Pods, or is no longer meant to.
    Resolved,
    /// Its workloads are scaled to zero. The mismatch matters again when they have Pods.
    Idle,
    /// It leads to Pods that are not ready.
    Waiting(String),
    CutOff(String),
}

/// A port of a Service, as it was when it led to Pods.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    pub service: ManifestId,
    selector: Labels,
    port: ServicePort,
    /// One of those Pods.
    pod: PodShape,
    /// The workloads that made or replace them. Empty if none of the app's is known to.
    workloads: Vec<PodShape>,
}

impl Route {
    /// The route from a port to the active Pods of `among`.
    pub(super) fn find(
        service: &ServiceSpec,
        port: &ServicePort,
        among: &Topology<'_>,
    ) -> Option<Self> {
        let active = among
            .workloads_beside(service)
            .filter(|it| it.is_active && it.has_containers());
        let selected = active
            .map(|it| &it.pods)
            .filter(|it| it.matches(&service.selector));
        let mut workloads = Vec::from_iter(selected.cloned());
        let declares = |it: &PodShape| port.resolve(&it.ports).is_some();
        if matches!(port.target, TargetPort::Name(_)) || workloads.iter().any(declares) {
            workloads.retain(declares);
        }
        Some(Self {
            service: service.id.clone(),
            selector: service.selector.clone(),
            port: port.clone(),
            pod: workloads.first()?.clone(),
            workloads,
        })
    }

    /// For a route that was found among Pods: replaces them with the app's workloads whose labels they have.
    pub(super) fn with_owners(mut self, app: &Topology<'_>) -> Self {
        let owners = app.workloads.iter().map(|it| &it.pods).filter(|it| {
            it.owner.namespace == self.service.namespace
                && self.workloads.iter().any(|pod| pod.matches(&it.labels))
        });
        self.workloads = owners.cloned().collect();
        self
    }

    /// Follows a rename, or a switch that also stops the old workload. Both would look like a removal on purpose.
    pub(super) fn add_successors(&mut self, change: TopologyChange<'_>) {
        let TopologyChange { before, after } = change;
        let Some(service) = after.service(&self.service) else {
            return;
        };
        let is_switch = service.selector != self.selector;
        if self.workloads.is_empty() || self.own(after).any(|it| it.is_active || !is_switch) {
            return;
        }
        let is_alike = |new: &PodSource<'_>| match self.port.resolve(&self.pod.ports) {
            Some(_) => self.port.resolve(&new.pods.ports).is_some(),
            None => self.own(before).any(|old| old.program() == new.program()),
        };
        let has_service = |new: &PodSource<'_>| {
            let mut all = after.services.iter();
            all.any(|it| {
                it.id != service.id
                    && it.id.namespace == service.id.namespace
                    && new.pods.matches(&it.selector)
            })
        };
        let successors = after.workloads_beside(service).filter(|it| {
            let is_new = before.workload(&it.pods.owner).is_none();
            let is_meant = is_new && it.pods.matches(&service.selector)
                || is_alike(it) && (is_switch || is_new && !has_service(it));
            it.is_active && it.has_containers() && is_meant
        });
        let successors = Vec::from_iter(successors.map(|it| it.pods.clone()));
        self.workloads.extend(successors);
    }

    /// Whether the change may break the route. The cluster may accept only the Service, or only the workloads.
    pub(super) fn is_endangered(&self, change: TopologyChange<'_>) -> bool {
        let both = [change.before, change.after];
        let mut services = both.iter().filter_map(|it| it.service(&self.service));
        !self.is_abandoned(change.after)
            && services.any(|service| {
                both.iter()
                    .any(|app| self.templates(service, app).is_empty())
            })
    }

    /// The Pods that [`Self::judge`] needs. None if the app's objects decide.
    #[must_use]
    pub fn pod_queries(&self, app: &Topology<'_>) -> Vec<PodQuery> {
        let is_open = matches!(self.judge(app, PodEvidence::Unknown), RouteState::CutOff(_));
        let current = app.service(&self.service).map(|it| &it.selector);
        let earlier = self.workloads.is_empty().then_some(&self.selector);
        let selectors = current.into_iter().chain(earlier).filter(|_| is_open);
        Vec::from_iter(selectors.filter_map(|it| PodQuery::of(&self.service, it)))
    }

    #[must_use]
    pub fn judge(&self, app: &Topology<'_>, evidence: PodEvidence<'_>) -> RouteState {
        let Some(mut service) = app.service(&self.service).cloned() else {
            return RouteState::Resolved;
        };
        let Some(port) = self.port_in(&service).filter(|_| !self.is_abandoned(app)) else {
            return RouteState::Resolved;
        };
        let is_blind = matches!(evidence, PodEvidence::Templates(_));
        if is_blind && !service.selector.is_empty() {
            service
                .selector
                .retain(|key, _| !GENERATED_LABELS.contains(&key.as_str()));
            if service.selector.is_empty() {
                return RouteState::Resolved;
            }
        }
        let fits_old_pods = self.pod.matches(&service.selector) && port.target == self.port.target;
        let mut templates = self.templates(&service, app).into_iter();
        if templates.any(|it| !it.keeps_pods || fits_old_pods || is_blind) {
            return RouteState::Resolved;
        }
        let mut is_idle = !self.workloads.is_empty() && !self.own(app).any(|it| it.is_active);
        if let PodEvidence::Pods(others) | PodEvidence::Templates(others) = evidence {
            let reached = others.workloads_beside(&service).filter(|it| {
                self.reaches(&service, it, app)
                    && (is_blind || !self.is_outgoing(&service, &it.pods, app))
            });
            match reached.map(|it| it.is_active).max() {
                Some(true) => return RouteState::Resolved,
                Some(false) if !is_idle => {
                    return RouteState::Waiting(format!(
                        "{} leads to Pods that are not ready",
                        subject(&port)
                    ));
                }
                _ => {}
            }
            is_idle |= self.workloads.is_empty()
                && !others
                    .workloads_beside(&service)
                    .any(|it| it.pods.matches(&self.selector));
        }
        match is_idle {
            true => RouteState::Idle,
            false => RouteState::CutOff(format!(
                "{} leads to no Pod: {}; correct that, or annotate the Service with {ALLOW_NO_PODS}=true \
                 {LASTING_HINT}",
                subject(&port),
                self.mismatch(&service, &port, app)
            )),
        }
    }

    pub(super) fn port_in(&self, service: &ServiceSpec) -> Option<ServicePort> {
        service.successor_of(&self.port)
    }

    /// The route's workloads that the app still has.
    fn own<'a>(&'a self, app: &'a Topology<'a>) -> impl Iterator<Item = &'a PodSource<'a>> {
        self.workloads
            .iter()
            .filter_map(move |it| app.workload(&it.owner))
    }

    fn owns(&self, source: &PodSource<'_>) -> bool {
        self.workloads
            .iter()
            .any(|it| it.owner == source.pods.owner)
    }

    fn is_abandoned(&self, app: &Topology<'_>) -> bool {
        !self.workloads.is_empty() && self.own(app).next().is_none()
    }

    /// The workloads that the port leads to. One without Pods counts only if the whole route is scaled to zero.
    fn templates<'a>(
        &self,
        service: &'a ServiceSpec,
        app: &'a Topology<'a>,
    ) -> Vec<&'a PodSource<'a>> {
        let is_idle = !self.own(app).any(|it| it.is_active);
        Vec::from_iter(app.workloads_beside(service).filter(|it| {
            (it.is_active || is_idle && self.owns(it)) && self.reaches(service, it, app)
        }))
    }

    fn reaches(&self, service: &ServiceSpec, source: &PodSource<'_>, app: &Topology<'_>) -> bool {
        source.pods.matches(&service.selector)
            && source.has_containers()
            && self.may_listen(service, source, app)
    }

    /// A container may listen on a port that it doesn't declare. So a number is wrong only if the earlier target was
    /// declared or configured, and one of the two sides has moved to another port.
    fn may_listen(
        &self,
        service: &ServiceSpec,
        source: &PodSource<'_>,
        app: &Topology<'_>,
    ) -> bool {
        let ports = &source.pods.ports;
        let Some(port) = self
            .port_in(service)
            .filter(|it| it.resolve(ports).is_none())
        else {
            return true;
        };
        let (number, earlier) = match (&port.target, self.port.resolve(&self.pod.ports)) {
            (TargetPort::Name(_), _) => return false,
            (TargetPort::Any, _) => return true,
            (TargetPort::Number(new), None) => {
                return !matches!(self.port.target, TargetPort::Number(old) if old != *new && app.configures_port(source, old))
                    || app.configures_port(source, *new);
            }
            (TargetPort::Number(number), Some(earlier)) => (*number, earlier),
        };
        let is_bystander = !self.owns(source) && service.selector == self.selector;
        let has_other_protocol = ports.iter().any(|it| it.number == number);
        let is_known = |new: &NamedPort| self.pod.ports.iter().any(|old| old.has_address_of(new));
        let is_only_undeclared =
            ports.is_empty() || number == earlier.number && ports.iter().all(is_known);
        !has_other_protocol
            && (is_only_undeclared && !is_bystander || app.configures_port(source, number))
    }

    /// Whether a Pod proves nothing, because the version removes it or replaces it with one that the port misses.
    fn is_outgoing(&self, service: &ServiceSpec, pod: &PodShape, app: &Topology<'_>) -> bool {
        let mut owners = self.workloads.iter().filter(|it| pod.matches(&it.labels));
        owners.any(|old| {
            app.workload(&old.owner).is_none_or(|new| {
                let had_port = self
                    .port_in(service)
                    .is_some_and(|it| it.resolve(&old.ports).is_some());
                !new.is_active
                    || old.loses_label(&new.pods, &service.selector)
                    || had_port && !self.may_listen(service, new, app)
            })
        })
    }

    fn mismatch(&self, service: &ServiceSpec, port: &ServicePort, app: &Topology<'_>) -> String {
        if service.selector.is_empty() {
            return "the Service has no selector".to_owned();
        }
        let selected = app
            .workloads_beside(service)
            .filter(|it| it.pods.matches(&service.selector));
        let selected = selected.max_by_key(|it| (it.is_active, self.owns(it)));
        let Some(source) = selected.or_else(|| self.own(app).find(|it| it.is_active)) else {
            return difference(service, port, &self.pod, "its earlier Pods");
        };
        let owner = &source.pods.owner;
        if !source.is_active {
            return format!("it selects only {owner}, which is scaled to zero");
        } else if self.reaches(service, source, app) {
            return format!("the Pods of {owner} keep an earlier template until they are deleted");
        }
        // Its Pods also have what controllers add to the template.
        let mut pods = source.pods.clone();
        for (key, value) in &self.pod.labels {
            if self.workloads.iter().all(|it| !it.labels.contains_key(key)) {
                pods.labels
                    .entry(key.clone())
                    .or_insert_with(|| value.clone());
            }
        }
        if !source.has_containers() {
            pods.ports.clone_from(&self.pod.ports);
        }
        difference(service, port, &pods, &format!("the Pods of {owner}"))
    }
}

fn difference(service: &ServiceSpec, port: &ServicePort, pods: &PodShape, whose: &str) -> String {
    if !pods.matches(&service.selector) {
        let unmet = || {
            service
                .selector
                .iter()
                .filter(|(key, value)| pods.labels.get(*key) != Some(*value))
        };
        let wanted = Vec::from_iter(unmet().map(|(key, value)| format!("{key}={value}")));
        let found = Vec::from_iter(unmet().map(|(key, _)| match pods.labels.get(key) {
            Some(value) => format!("{key}={value}"),
            None => format!("no label {key}"),
        }));
        let (wanted, found) = (text::some_of(wanted, NAMED), text::some_of(found, NAMED));
        return format!("the selector has {wanted}, but {whose} have {found}");
    }
    let target = match &port.target {
        TargetPort::Number(number) if port.resolve(&pods.ports).is_none() => number.to_string(),
        TargetPort::Name(name) if port.resolve(&pods.ports).is_none() => format!("{name:?}"),
        _ => return format!("none of {whose} that it selects is running"),
    };
    let mut seen = BTreeSet::new();
    let distinct = pods.ports.iter().filter(|it| seen.insert(address(it)));
    let declared = Vec::from_iter(distinct.map(|it| match it.name.as_str() {
        "" => address(it),
        name => format!("{} ({name})", address(it)),
    }));
    let declared = match declared.is_empty() {
        true => "no port".to_owned(),
        false => format!("only {}", text::some_of(declared, NAMED)),
    };
    format!("its targetPort is {target}, but {whose} declare {declared}")
}

fn address(port: &NamedPort) -> String {
    match port.protocol.as_str() {
        TCP => port.number.to_string(),
        protocol => format!("{}/{protocol}", port.number),
    }
}

fn subject(port: &ServicePort) -> String {
    match port.target {
        TargetPort::Any => "it".to_owned(),
        _ => format!("port {}", address(&port.exposed)),
    }
}
