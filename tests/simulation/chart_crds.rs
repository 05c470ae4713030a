//! A chart goes forward and back while hubs and agents die, and while others write the CRD of its folder `crds/`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::{Value, json};
use windlass_api::registry::{condition_types, keys};
use windlass_cluster::clock;
use windlass_cluster::simulated::{self, Random};

use crate::agents::Crew;
use crate::alone;
use crate::apps::{API, path, rolling};
use crate::fleet::{Delivery, Fleet, HUB, Template, apply_as, ask, epoch, merge};
use crate::net::{Net, Observer, Write, once_in, one_of};
use crate::oracle::view;
use crate::scale::start;
use crate::script::Setting;

const CRD: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/widgets.example.com";
/// The field that no version of the chart has.
const FOREIGN: &str = "foreign";
const NEWEST: u64 = 5;

type Fields = BTreeSet<String>;

/// Each version adds one field, and drops another.
fn fields_of(version: u64) -> Fields {
    Fields::from([version, version + 1].map(|it| format!("f{it}")))
}

fn definition(fields: &Fields) -> Value {
    let properties = BTreeMap::from_iter(fields.iter().map(|it| (it, json!({ "type": "string" }))));
    let schema = json!({ "openAPIV3Schema": { "type": "object", "properties": properties } });
    json!({ "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": { "name": "widgets.example.com" },
        "spec": { "group": "example.com", "scope": "Cluster", "names": { "kind": "Widget", "plural": "widgets" },
            "versions": [{ "name": "v1", "served": true, "storage": true, "schema": schema }] } })
}

/// The fields of a member's CRD; none if it has no CRD.
fn fields_on(fleet: &Fleet, member: &str) -> Option<Fields> {
    let (_, live) = ask(
        fleet.server(member),
        "GET",
        CRD,
        "application/json",
        &Value::Null,
    );
    let fields = live.pointer("/spec/versions/0/schema/openAPIV3Schema/properties")?;
    Some(fields.as_object()?.keys().cloned().collect())
}

/// Judges each write of a hub or an agent by the CRD before and after it.
#[derive(Default)]
struct CrdJudge {
    last: Mutex<BTreeMap<&'static str, Fields>>,
    violations: Mutex<Vec<String>>,
}

impl Observer for CrdJudge {
    fn written(&self, fleet: &Fleet, write: &Write<'_>) {
        let member = write.server;
        let (after, mut last) = (fields_on(fleet, member), self.last.lock());
        let version = |fields: &Fields| (1..=NEWEST).find(|it| fields_of(*it) == *fields);
        let is_allowed = match (last.get(member), &after) {
            (before, after) if before == after.as_ref() => true,
            (_, None) => false,
            (None, Some(after)) => version(after).is_some(),
            (Some(before), Some(after)) => {
                version(before).is_some_and(|it| Some(it) < version(after))
            }
        };
        if !is_allowed {
            let before = last.get(member);
            let violation = format!("{member}: {before:?} became {after:?}");
            self.violations.lock().push(violation);
        }
        last.extend(after.map(|it| (member, it)));
    }
}

impl CrdJudge {
    /// Somebody else creates the CRD, or adds a field to it.
    fn extend_crd(&self, fleet: &Fleet, member: &'static str) {
        let mut fields = fields_on(fleet, member).unwrap_or_default();
        fields.insert(FOREIGN.to_owned());
        let (server, crd) = (fleet.server(member), definition(&fields));
        if !merge(server, CRD, &crd) {
            apply_as(server, "other", CRD, &crd).unwrap();
        }
        self.last.lock().insert(member, fields);
    }
}

/// Writes the envelope of a render. Version 0 has no CRD.
fn publish(fleet: &Fleet, version: u64) {
    let role = json!({ "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
        "metadata": { "name": "widget", "labels": { "version": version.to_string() } } });
    let mut data = json!({ "role": role });
    if version > 0 {
        data["crd"] = definition(&fields_of(version));
        data["crd"]["metadata"]["annotations"] =
            json!({ keys::ADDON_CRD_SOURCE: format!("widget {version}.0.0") });
    }
    let envelope = json!({ "apiVersion": API, "kind": "ClusterResourceEnvelope",
        "metadata": { "name": "widget" }, "data": data });
    fleet.apply(&path(&envelope), &envelope);
}

fn place(fleet: &Fleet) {
    let selector = json!({ "group": "placement.kubernetes-fleet.io", "version": "v1beta1",
        "kind": "ClusterResourceEnvelope", "name": "widget" });
    let placement = json!({ "apiVersion": API, "kind": "ClusterResourcePlacement", "metadata": { "name": "widget" },
        "spec": { "resourceSelectors": [selector], "strategy": rolling(&json!(3)) } });
    fleet.apply(&path(&placement), &placement);
}

/// What is wrong once the last version has had its time.
fn violations_at_rest(fleet: &Fleet, version: u64) -> Vec<String> {
    let placement = view::placement(fleet.server(HUB), "widget").unwrap();
    let mut found = Vec::from_iter((!view::is_ready(&placement)).then(|| placement.to_string()));
    let warning =
        view::find(&placement["status"], condition_types::CRDS_KEPT)["message"].to_string();
    for member in fleet.members() {
        let fields = fields_on(fleet, member).unwrap_or_default();
        let is_current = (version..=NEWEST).any(|it| fields_of(it) == fields);
        let lacks = !fields_of(version).is_subset(&fields);
        if !is_current && !fields.contains(FOREIGN) || lacks != warning.contains(member) {
            found.push(format!(
                "{member} has {fields:?} for version {version}: {warning}"
            ));
        }
    }
    found
}

async fn play(template: &Template, seed: u64) -> Vec<String> {
    simulated::begin(epoch(), seed, BTreeMap::new());
    let setting = Setting {
        dice: seed,
        faults: 40,
        ..Setting::default()
    };
    let fleet = template.fleet_with(&[Delivery::Push, Delivery::Push, Delivery::Agent]);
    let net = Arc::new(Net::new(&setting, false));
    let (judge, mut random) = (Arc::<CrdJudge>::default(), Random(seed));
    simulated::begin(epoch(), seed, net.wires(&fleet, &judge));
    let mut crew = Crew::start(&fleet, &net, &setting);
    crew.disturb(&judge);
    let mut hub = start(&template.kubeconfig());
    let mut version = 0;
    for steps_left in (0..12).rev() {
        if once_in(&mut random, 6) {
            judge.extend_crd(&fleet, one_of(&mut random, &fleet.members()));
        }
        version = random.below(NEWEST + 1).max(u64::from(steps_left == 0));
        publish(&fleet, version);
        place(&fleet);
        let pause = one_of(&mut random, &[200, 30_000]);
        clock::sleep(Duration::from_millis(random.below(pause))).await;
        if once_in(&mut random, 3) {
            hub.kill();
            hub = start(&template.kubeconfig());
        }
    }
    crew.calm_down();
    net.heal();
    hub.kill();
    let _hub = start(&template.kubeconfig());
    clock::sleep(Duration::from_mins(10)).await;
    let mut found = violations_at_rest(&fleet, version);
    found.append(&mut judge.violations.lock());
    found
}

#[test]
fn crd_of_a_chart_only_moves_forward_and_keeps_the_fields_of_others() {
    let template = Arc::new(Template::new());
    for seed in 1..=crate::number("WINDLASS_SEEDS").unwrap_or(12) {
        let template = Arc::clone(&template);
        let played = alone(async move || Ok(play(&template, seed).await));
        assert_eq!(played, Ok(Vec::new()), "seed {seed}");
    }
}
