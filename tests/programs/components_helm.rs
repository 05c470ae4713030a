//! A component whose objects come from a Helm chart.

use std::sync::Arc;

use kube::config::Kubeconfig;
use kube_derive::CustomResource;
use prometheus::Registry;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use windlass_addons::render::{Limits, Renderer};
use windlass_cluster::{ConnectOptions, RequestCounter, clock, connect};
use windlass_component::helm::HelmGenerator;
use windlass_component::{Component, ComponentStatus, Context, Controller, Error};
use windlass_tests::charts::{Chart, Helm};
use windlass_tests::{Fleet, Group, eventually, scenarios};

const PLANE: &str = "member-1";

#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(group = "demo.example.com", version = "v1", kind = "Shop", namespaced)]
#[kube(status = "ComponentStatus", schema = "disabled")]
struct ShopSpec {
    replicas: i32,
}

impl Component for Shop {}

const CRD: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: shops.demo.example.com}
spec:
  group: demo.example.com
  scope: Namespaced
  names: {plural: shops, singular: shop, kind: Shop}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
";

const TEMPLATE: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ .Release.Name }}-web}
spec:
  replicas: {{ .Values.replicas }}
  selector: {matchLabels: {app: {{ .Release.Name }}}}
  template:
    metadata: {labels: {app: {{ .Release.Name }}}}
    spec: {containers: [{name: web, image: nginx}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: {{ .Release.Name }}-reader}
rules: []
";

fn values(shop: &Context<'_, Shop>) -> Result<Value, Error> {
    if shop.component.spec.replicas < 0 {
        return Err(Error::Failed("replicas must not be negative".to_owned()));
    }
    Ok(json!({"replicas": shop.component.spec.replicas}))
}

fn shop(replicas: i32) -> String {
    json!({"apiVersion": "demo.example.com/v1", "kind": "Shop",
        "metadata": {"name": "corner", "namespace": "default"}, "spec": {"replicas": replicas}})
    .to_string()
}

fn ready(fleet: &Fleet) -> String {
    let path = "{.status.conditions[?(@.type==\"Ready\")].reason}/{.metadata.generation}/{.status.observedGeneration}";
    fleet.get(PLANE, "shop corner -n default", path)
}

async fn controller(fleet: &Fleet, archive: Vec<u8>) -> Controller<Shop> {
    clock::install_crypto();
    let kubeconfig = Kubeconfig::read_from(fleet.kubeconfig(PLANE)).unwrap();
    let requests = RequestCounter::new(&Registry::new()).unwrap();
    let client = connect(&kubeconfig, &ConnectOptions::new("cluster"), &requests).await;
    let renderer = Arc::new(Renderer::new(Some(Helm::binary()), Limits::default()));
    let generator = HelmGenerator::new(renderer, archive, values).await;
    Controller::new(
        "shops.demo.example.com",
        client.unwrap(),
        generator.unwrap(),
    )
}

pub(crate) fn tests() -> Vec<Group> {
    vec![scenarios! { helm_chart_generates_the_objects_of_a_component }.build()]
}

fn helm_chart_generates_the_objects_of_a_component() {
    let fleet = Fleet::up("components-helm", 1);
    let helm = Helm::new("components-helm");
    let chart = Chart::new("shop", "1.0.0").file("templates/web.yaml", TEMPLATE);
    let archive = std::fs::read(helm.pack("packed", &chart)).unwrap();
    fleet.apply(PLANE, CRD);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let controller = runtime.block_on(controller(&fleet, archive));
    let (end, ended) = tokio::sync::oneshot::channel::<()>();
    let running = runtime.spawn(async move {
        let shutdown = async { drop(ended.await) };
        controller.run(shutdown).await
    });

    fleet.apply(PLANE, &shop(2));
    eventually("the shop is ready", || ready(&fleet) == "Ready/1/1");
    let of = |path: &str| fleet.get(PLANE, "deploy corner-web -n default", path);
    assert_eq!(of("{.status.availableReplicas}"), "2");
    assert_eq!(
        fleet.get(PLANE, "clusterrole corner-reader", "{.metadata.name}"),
        "corner-reader"
    );

    fleet.apply(PLANE, &shop(1));
    eventually("a change of the values gets there", || {
        ready(&fleet) == "Ready/2/2" && of("{.spec.replicas}") == "1"
    });

    fleet.apply(PLANE, &shop(-1));
    eventually("what the values can't be is told", || {
        ready(&fleet) == "Error/3/3"
    });
    assert_eq!(of("{.spec.replicas}"), "1", "what runs goes on");

    fleet.kubectl(PLANE, "delete shop corner -n default --timeout=40s");
    assert_eq!(of("{.metadata.name}"), "");
    assert_eq!(
        fleet.get(PLANE, "clusterrole corner-reader", "{.metadata.name}"),
        ""
    );
    end.send(()).unwrap();
    runtime.block_on(running).unwrap().unwrap();
}
