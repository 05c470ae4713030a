//! The manifests that users write for an app.

mod charts;
pub(crate) mod large;
mod listed;
pub(crate) mod repository;

use std::time::Duration;

use serde_json::{Value, json};
use windlass_api::registry::keys;
pub(crate) use windlass_fakes::paths::{collection, path};
use windlass_simulator::Server;

use crate::fleet::{MEMBER_CLUSTERS, MISSING, address, apply, merge};
use crate::oracle::rules::{
    BAKE_TIME, Check, ERRORS, FAILOVER_AFTER, FAILOVER_TIMEOUT, RETURN_AFTER, Rules, SOAK, STAGES,
    UNAVAILABLE_AFTER,
};
use crate::script::{ClassState, Feature, Quality, Tuning};
use crate::wish::Wish;

pub(crate) const API: &str = "placement.kubernetes-fleet.io/v1beta1";
const GROUP: &str = "/apis/placement.kubernetes-fleet.io/v1beta1";
pub(crate) const PROMETHEUS: &str = "prometheus";

/// A time zone, and the day and hour there when the simulation begins.
const ZONES: [(&str, &str, u64); 3] = [
    ("UTC", "Wed", 0),
    ("Asia/Tokyo", "Wed", 9),
    ("America/New_York", "Tue", 19),
];

pub(crate) fn path_of(resource: &str, name: &str) -> String {
    format!("{GROUP}/{resource}/{name}")
}

/// Writes a placement that selects the namespace with the placement's name.
pub(crate) fn placement(hub: &Server, name: &str, policy: &Value, strategy: &Value) {
    let selector = json!({ "group": "", "version": "v1", "kind": "Namespace", "name": name });
    let placement = json!({ "apiVersion": "placement.kubernetes-fleet.io/v1beta1",
        "kind": "ClusterResourcePlacement", "metadata": { "name": name },
        "spec": { "resourceSelectors": [selector], "policy": policy, "strategy": strategy } });
    apply(hub, &path_of("clusterresourceplacements", name), &placement);
}

/// A rolling update with this `maxUnavailable`.
pub(crate) fn rolling(unavailable: &Value) -> Value {
    json!({ "type": "RollingUpdate", "rollingUpdate": { "maxUnavailable": unavailable, "unavailablePeriodSeconds": 0 } })
}

pub(crate) fn write_class(hub: &Server, name: &str, spec: &Value) {
    let class = class_object(name, spec);
    apply(hub, &path(&class), &class);
}

fn class_object(name: &str, spec: &Value) -> Value {
    json!({ "apiVersion": "placement.windlass.dev/v1alpha1", "kind": "PlacementClass",
        "metadata": { "name": name }, "spec": spec })
}

/// Sets an annotation of an object, or removes it with null.
pub(crate) fn annotate(hub: &Server, path: &str, key: &str, value: &Value) {
    merge(
        hub,
        path,
        &json!({ "metadata": { "annotations": { key: value } } }),
    );
}

/// Gives a cluster labels, if it is in the fleet.
pub(crate) fn label(hub: &Server, member: &str, labels: &Value) {
    let patch = json!({ "metadata": { "labels": labels } });
    merge(hub, &format!("{MEMBER_CLUSTERS}/{member}"), &patch);
}

/// An object that users apply if they want it, and otherwise delete.
pub(crate) struct Manifest {
    pub object: Value,
    pub is_wanted: bool,
}

const fn when(is_wanted: bool, object: Value) -> Manifest {
    Manifest { object, is_wanted }
}

pub(crate) fn gadget_definition() -> Value {
    definition("example.com", "Gadget", "gadgets")
}

fn definition(group: &str, kind: &str, plural: &str) -> Value {
    let schema = json!({ "type": "object", "x-kubernetes-preserve-unknown-fields": true });
    json!({ "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": { "name": format!("{plural}.{group}") },
        "spec": { "group": group, "scope": "Namespaced", "names": { "kind": kind, "plural": plural },
            "versions": [{ "name": "v1", "served": true, "storage": true, "subresources": { "status": {} },
                "schema": { "openAPIV3Schema": schema } }] } })
}

fn with_labels(key: &str, operator: &str, values: &[&str]) -> Value {
    json!({ "labelSelector": { "matchExpressions": [{ "key": key, "operator": operator, "values": values }] } })
}

impl Wish {
    /// An object in the app's namespace. The label `tuning` tells the oracle which override it has.
    fn object(&self, version: &str, kind: &str, name: &str, mut rest: Value) -> Value {
        (rest["apiVersion"], rest["kind"]) = (json!(version), json!(kind));
        rest["metadata"] =
            json!({ "name": name, "namespace": self.name, "labels": { "tuning": "0" } });
        rest
    }

    /// An object of the placement's scope.
    pub(crate) fn scoped(&self, kind: &str, name: &str, spec: &Value) -> Value {
        match self.has(Feature::Namespaced) {
            true => {
                json!({ "apiVersion": API, "kind": kind, "metadata": { "name": name, "namespace": self.name }, "spec": spec })
            }
            false => {
                json!({ "apiVersion": API, "kind": format!("Cluster{kind}"), "metadata": { "name": name }, "spec": spec })
            }
        }
    }

    pub(crate) fn namespace(&self) -> Value {
        json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": self.name, "labels": { "tuning": "0" } } })
    }

    fn image_name(&self) -> String {
        let image = self.image();
        match image.quality {
            Quality::Missing => format!("{MISSING}:{}", image.tag),
            _ if self.crashes(image.tag) => format!("crash-after-2:{}", image.tag),
            _ => format!("i:{}", image.tag),
        }
    }

    pub(crate) fn deployment(&self) -> Value {
        let container = json!({ "name": "c", "image": self.image_name(), "resources": { "requests": { "cpu": "1" } } });
        let spec = json!({ "spec": { "replicas": self.total, "selector": { "matchLabels": { "app": "app" } },
            "template": { "metadata": { "labels": { "app": "app", "tuning": "0" } }, "spec": { "containers": [container] } } } });
        let mut deployment = self.object("apps/v1", "Deployment", "app", spec);
        if self.is_divided() {
            deployment["metadata"]["annotations"] =
                json!({ "windlass.dev/divide-replicas": "true" });
        }
        if self.has(Feature::Restarts) {
            deployment["spec"]["template"]["spec"]["containers"][0]["envFrom"] =
                json!([{ "secretRef": { "name": "app" } }]);
        }
        if self.has(Feature::Service) && self.image().quality != Quality::CutOff {
            deployment["spec"]["template"]["metadata"]["labels"]["role"] = json!("server");
        }
        deployment
    }

    fn service(&self) -> Option<Manifest> {
        let spec =
            json!({ "spec": { "selector": { "role": "server" }, "ports": [{ "port": 80 }] } });
        self.has(Feature::Service)
            .then(|| when(true, self.object("v1", "Service", "app", spec)))
    }

    fn secret_object(&self) -> Value {
        let mut secret = self.object("v1", "Secret", "app", json!({}));
        secret["metadata"]["labels"]["serial"] = json!(self.secret.to_string());
        if self.has(Feature::Restarts) {
            // Any four digits are valid base64.
            secret["data"] = json!({ "SERIAL": format!("{:04}", self.secret) });
        }
        if let Some(source) = self.secret_source() {
            secret["metadata"]["labels"][keys::SECRET_SOURCE] = json!(source);
            secret["metadata"]["labels"]["image"] = json!(self.image().tag.to_string());
        }
        secret
    }

    /// Everything that makes a version.
    pub(crate) fn content(&self) -> Vec<Manifest> {
        let image = self.image();
        let config = |name| {
            self.object(
                "v1",
                "ConfigMap",
                name,
                json!({ "data": { "version": image.tag.to_string() } }),
            )
        };
        // Our agent gets every other version in packs.
        let mut app = config("app");
        if image.tag % 2 == 1 {
            app["data"]["padding"] = json!("x".repeat(24_000));
        }
        let claim = json!({ "spec": crate::sharing::objects::claim_spec("standard") });
        let mut stray = config("stray");
        stray["metadata"]["namespace"] = json!("elsewhere");
        let envelope = |name, packed| {
            self.object(
                API,
                "ResourceEnvelope",
                name,
                json!({ "data": { "a": packed } }),
            )
        };
        let gadget = self.object(
            "example.com/v1",
            "Gadget",
            "app",
            json!({ "spec": { "version": image.tag } }),
        );
        let mut all = vec![when(true, self.namespace())];
        all.extend(self.overrides());
        all.extend(self.variants());
        all.extend(self.hooks());
        all.extend(self.service());
        all.extend(self.listed().into_iter().map(|it| when(true, it)));
        all.extend([
            when(
                image.quality == Quality::BadEnvelope,
                envelope("fault", stray),
            ),
            when(
                image.quality == Quality::Refused,
                envelope(
                    "refused",
                    self.object("unknown.example.com/v1", "Monitor", "app", json!({})),
                ),
            ),
            when(
                self.has(Feature::Envelope),
                envelope("parcel", config("packed")),
            ),
            when(
                self.has(Feature::Claim),
                self.object("v1", "PersistentVolumeClaim", "app", claim),
            ),
            when(self.app.has_gadget(), gadget),
            when(true, self.secret_object()),
            when(self.has_config, app),
            when(!self.has(Feature::Folder), self.deployment()),
        ]);
        all
    }

    fn overrides(&self) -> [Manifest; 3] {
        let policy = |terms: Value, patches: Value| json!({ "overrideRules": [{ "clusterSelector": { "clusterSelectorTerms": terms }, "jsonPatchOverrides": patches }] });
        // The label `tuned` has no default, so the hub must remove it where an override no longer applies.
        let set = |path: &str, number: u64| {
            let add = |label| json!({ "op": "add", "path": format!("{path}/metadata/labels/{label}"), "value": number.to_string() });
            json!([add("tuning"), add("tuned")])
        };
        let own = |name: &str, policy: Value| {
            let selector =
                json!({ "group": "apps", "version": "v1", "kind": "Deployment", "name": "app" });
            let spec = json!({ "spec": { "resourceSelectors": [selector], "policy": policy } });
            self.object(
                API,
                "ResourceOverride",
                &format!("{}-{name}", self.name),
                spec,
            )
        };
        let (number, kind) = self.tuning.unwrap_or((0, Tuning::All));
        let terms =
            (kind == Tuning::Production).then(|| with_labels("stage", "NotIn", &STAGES[..1]));
        let wide = json!({ "apiVersion": API, "kind": "ClusterResourceOverride", "metadata": { "name": format!("{}-wide", self.name) },
            "spec": { "clusterResourceSelectors": [{ "group": "", "version": "v1", "kind": "Namespace", "name": self.name }],
                "policy": policy(json!([]), set("", self.cluster_tuning)) } });
        let fails = policy(
            json!([]),
            json!([{ "op": "remove", "path": "/spec/missing" }]),
        );
        [
            when(
                self.image().quality == Quality::BadOverride,
                own("fault", fails),
            ),
            when(
                number > 0,
                own(
                    "tuning",
                    policy(json!(Vec::from_iter(terms)), set("/spec/template", number)),
                ),
            ),
            when(self.cluster_tuning > 0, wide),
        ]
    }

    fn policy(&self) -> Value {
        if self.has(Feature::Fixed) {
            return json!({ "placementType": "PickFixed", "clusterNames": self.eligible() });
        }
        let required =
            json!({ "clusterSelectorTerms": [with_labels("name", "In", &self.eligible())] });
        let mut affinity = json!({ "requiredDuringSchedulingIgnoredDuringExecution": required });
        let Some(count) = self.picks() else {
            return json!({ "placementType": "PickAll", "affinity": { "clusterAffinity": affinity } });
        };
        let ranked = self.members.keys().zip([50, 40, 30, 20, 10]);
        let preferred = ranked.map(|(name, weight)| json!({ "weight": weight, "preference": with_labels("name", "In", &[name]) }));
        affinity["preferredDuringSchedulingIgnoredDuringExecution"] = preferred.collect();
        json!({ "placementType": "PickN", "numberOfClusters": count.min(self.copies()), "affinity": { "clusterAffinity": affinity } })
    }

    fn selectors(&self) -> Vec<Value> {
        if !self.has(Feature::Namespaced) {
            return vec![
                json!({ "group": "", "version": "v1", "kind": "Namespace", "name": self.name }),
            ];
        }
        let mut kinds = vec![
            ("apps", "v1", "Deployment"),
            ("", "v1", "ConfigMap"),
            ("", "v1", "Secret"),
        ];
        kinds.push((
            "placement.kubernetes-fleet.io",
            "v1beta1",
            "ResourceEnvelope",
        ));
        kinds.extend(
            self.has(Feature::Claim)
                .then_some(("", "v1", "PersistentVolumeClaim")),
        );
        kinds.extend(
            self.app
                .has_gadget()
                .then_some(("example.com", "v1", "Gadget")),
        );
        kinds.extend(self.has(Feature::Service).then_some(("", "v1", "Service")));
        let selector =
            |(group, version, kind)| json!({ "group": group, "version": version, "kind": kind });
        let mut selectors = Vec::from_iter(kinds.into_iter().map(selector));
        // Selectors must not overlap, and the listed envelopes have their own.
        if self.has(Feature::Listed) {
            let unlisted = json!({ "key": keys::APP, "operator": "DoesNotExist" });
            for it in selectors
                .iter_mut()
                .filter(|it| it["kind"] == "ResourceEnvelope")
            {
                it["labelSelector"] = json!({ "matchExpressions": [unlisted] });
            }
        }
        selectors
    }

    pub(crate) fn placement(&self) -> Value {
        let mut strategy = match self.app.is_staged() {
            true if self.has(Feature::NoStrategy) => json!({}),
            true => json!({ "type": "External" }),
            false => {
                json!({ "rollingUpdate": { "maxUnavailable": 1, "unavailablePeriodSeconds": BAKE_TIME.as_secs() } })
            }
        };
        if self.has(Feature::KeepsDrift) {
            strategy["applyStrategy"] = json!({ "whenToApply": "IfNotDrifted" });
        }
        if self.has(Feature::Running) {
            // Users may change the app before its first version reaches the running copy.
            strategy["applyStrategy"]["whenToTakeOver"] = json!("Always");
        }
        let selectors = Vec::from_iter(self.selectors().into_iter().chain(listed::listing(
            &self.listed(),
            self.name,
            self.secret_source(),
        )));
        let spec = json!({ "resourceSelectors": selectors, "policy": self.policy(), "strategy": strategy });
        let mut placement = self.scoped("ResourcePlacement", self.name, &spec);
        let class = match self.class {
            ClassState::Detached => None,
            ClassState::Misnamed => Some("typo"),
            _ => Some(self.name),
        };
        let base = self.has(Feature::Dependent).then_some("db");
        for (key, value) in [
            ("windlass.dev/class", class),
            ("windlass.dev/depends-on", base),
            (
                keys::DISPOSABLE_DATA,
                self.has(Feature::Disposable).then_some("true"),
            ),
        ] {
            if let Some(value) = value {
                placement["metadata"]["annotations"][key] = json!(value);
            }
        }
        placement
    }

    /// The placement, and the objects that say how it rolls out.
    pub(crate) fn rollout(&self, rules: &Rules) -> Vec<Manifest> {
        let budget = json!({ "apiVersion": API, "kind": "ClusterResourcePlacementDisruptionBudget",
            "metadata": { "name": self.name }, "spec": { "maxUnavailable": 1 } });
        let is_staged = self.app.is_staged();
        let own = self
            .has(Feature::Namespaced)
            .then(|| self.scoped("StagedUpdateStrategy", self.name, &self.stages()));
        let others = [
            when(
                is_staged,
                json!({ "apiVersion": API, "kind": "ClusterStagedUpdateStrategy", "metadata": { "name": self.name }, "spec": self.stages() }),
            ),
            when(
                self.class != ClassState::Deleted,
                class_object(self.name, &self.class_spec(rules)),
            ),
            when(self.has(Feature::Budget) && self.picks().is_some(), budget),
            when(self.is_placed, self.placement()),
        ];
        own.map(|it| when(is_staged, it))
            .into_iter()
            .chain(others)
            .collect()
    }

    fn stages(&self) -> Value {
        let last = self.members.values().map(|it| it.stage).max().unwrap_or(0);
        let approval = |feature| self.has(feature).then(|| json!({ "type": "Approval" }));
        let stages = STAGES[..=last].iter().map(|name| {
            let is_first = *name == STAGES[0];
            let soak = self.has(Feature::Soak).then(|| json!({ "type": "TimedWait", "waitTime": seconds(SOAK) }));
            let after = approval(Feature::ApproveAfter).into_iter().chain(soak).filter(|_| is_first);
            json!({ "name": name, "labelSelector": { "matchLabels": { "stage": name } }, "maxConcurrency": 1,
                "beforeStageTasks": Vec::from_iter(approval(Feature::ApproveBefore)), "afterStageTasks": Vec::from_iter(after) })
        });
        json!({ "stages": Vec::from_iter(stages) })
    }

    fn class_spec(&self, rules: &Rules) -> Value {
        let checks = rules.checks.iter().filter(|_| self.app.has_checks());
        let mut spec =
            json!({ "checks": Vec::from_iter(checks.map(check)), "windows": self.windows(rules) });
        if self.has(Feature::AutoRuns) {
            spec["autoRun"] = json!({ "strategyName": self.name });
            if self.has(Feature::Replace) {
                spec["autoRun"]["onNewVersion"] = json!("Replace");
            }
            if let Some(on_exceeded) = self.app.on_exceeded {
                spec["autoRun"]["failureThreshold"] = json!({ "maxFailures": 0, "count": ["Unavailable"],
                    "unavailableAfter": seconds(UNAVAILABLE_AFTER), "onExceeded": on_exceeded });
            }
        }
        if let Some(on_return) = self.app.on_return {
            spec["failover"] = json!({ "after": seconds(FAILOVER_AFTER), "timeout": seconds(FAILOVER_TIMEOUT), "returnAfter": seconds(RETURN_AFTER),
                "onReturn": on_return, "allowVolumes": self.has(Feature::AllowVolumes) });
        }
        if self.is_divided() {
            let ruled = self.members.iter().filter(|(_, it)| it.max != Some(0));
            let rules = ruled.map(|(name, member)| {
                let mut rule = with_labels("name", "In", &[name]);
                rule["weight"] = json!(self.weights.get(name).unwrap_or(&1));
                member
                    .max
                    .into_iter()
                    .for_each(|max| rule["max"] = json!(max));
                rule
            });
            spec["replicas"] = json!({ "clusters": Vec::from_iter(rules) });
        }
        if self.app.has_gadget() {
            // Most of Flux's published rules have this form.
            let all = |status| {
                format!(
                    "status.conditions.filter(e, e.type == 'Ready').all(e, e.status == '{status}')"
                )
            };
            spec["healthRules"] = json!([{ "apiVersion": "example.com/v1", "kind": "Gadget", "failed": all("False"), "current": all("True") }]);
        }
        spec
    }

    fn windows(&self, rules: &Rules) -> Vec<Value> {
        let (zone, day, hour) = ZONES[rules.allow.len() % ZONES.len()];
        let clock =
            |hour: u64, second: u64| format!("{hour:02}:{:02}:{:02}", second / 60, second % 60);
        let allow = rules.allow.iter().map(|it| {
            json!({ "kind": "Allow", "days": [day], "timeZone": zone, "from": clock(hour, it.start),
                "duration": format!("{}s", it.end - it.start) })
        });
        let date = |second: u64| format!("2020-01-01T{}Z", clock(0, second));
        let deny = rules
            .deny
            .iter()
            .map(|it| json!({ "kind": "Deny", "start": date(it.start), "end": date(it.end) }));
        let edit = match self.class {
            ClassState::Frozen => Some(
                json!({ "kind": "Deny", "start": "2019-01-01T00:00:00Z", "end": "2099-01-01T00:00:00Z" }),
            ),
            ClassState::Invalid => Some(
                json!({ "kind": "Deny", "from": "12:00", "duration": "1s", "timeZone": "Europe/Berlni" }),
            ),
            _ => None,
        };
        allow.chain(deny).chain(edit).collect()
    }
}

fn seconds(length: Duration) -> String {
    format!("{}s", length.as_secs())
}

fn check(check: &Check) -> Value {
    let (limit, value, cluster) = match check.name {
        ERRORS => ("max", "0.01", r#",cluster="${MEMBER-CLUSTER-NAME}""#),
        _ => ("min", "0.99", ""),
    };
    let labels = r#"app="${PLACEMENT-NAME}",stage="${STAGE-NAME}""#;
    // The hub takes the initial delay from the range. The fake server ignores it.
    let range = match check.initial_delay.is_zero() {
        true => String::new(),
        false => format!("[{}]", seconds(check.initial_delay)),
    };
    let mut manifest = json!({ "name": check.name, "prometheus": { "url": address(PROMETHEUS) },
        "query": format!("{}{{{labels}{cluster}}}{range}", check.name), limit: value,
        "interval": seconds(check.interval),
        "passes": check.passes, "maxFailures": check.max_failures });
    if let Some(stage) = check.stage {
        manifest["stages"] = json!([STAGES[stage]]);
    }
    manifest
}
