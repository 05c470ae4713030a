//! A whole operator: a Site is a page with a greeting, served by a number of replicas.

use kube::CustomResourceExt;
use kube_derive::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use windlass_component::reference::ConfigMapKeyReference;
use windlass_component::{Component, ComponentStatus, Context, Controller, Error, process};

#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[kube(group = "demo.example.com", version = "v1", kind = "Site", namespaced)]
#[kube(status = "ComponentStatus")]
struct SiteSpec {
    replicas: i32,
    greeting: ConfigMapKeyReference,
}

impl Component for Site {}

fn objects(site: &Context<'_, Site>) -> Result<Vec<Value>, Error> {
    let spec = &site.component.spec;
    let page = format!("<h1>{}</h1>", site.loaded.config_map_key(&spec.greeting)?);
    let labels = json!({"app": site.name});
    Ok(vec![
        json!({"apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": site.name}, "data": {"index.html": page}}),
        json!({"apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": site.name}, "spec": {
                "replicas": spec.replicas,
                "selector": {"matchLabels": labels},
                "template": {"metadata": {"labels": labels}, "spec": {
                    "containers": [{"name": "web", "image": "nginx",
                        "volumeMounts": [{"name": "page", "mountPath": "/usr/share/nginx/html"}]}],
                    "volumes": [{"name": "page", "configMap": {"name": site.name}}]}}}}),
    ])
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    if std::env::args().any(|word| word == "crd") {
        println!("{}", serde_json::to_string(&Site::crd())?);
        return Ok(());
    }
    let controller = Controller::new("sites.demo.example.com", process::client().await?, objects);
    Ok(controller.run(process::shutdown()).await?)
}
