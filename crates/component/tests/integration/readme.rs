//! A whole operator: a Site is a page with a greeting, served by so many replicas.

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

/// The code above is an exact copy of the operator in an earlier version of the README. Operators that users have
/// written must keep working.
#[cfg(test)]
mod tests {
    #![allow(
        clippy::disallowed_methods,
        reason = "the test waits as a user does, by the wall clock"
    )]

    use std::fmt::Debug;
    use std::path::Path;
    use std::process::{Child, Command, Stdio};
    use std::time::{Duration, Instant};

    use k8s_openapi::api::core::v1::ConfigMap;
    use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
    use kube::api::{Api, DeleteParams, PostParams};
    use kube::{Client, Resource};
    use serde::de::DeserializeOwned;
    use windlass_component::status::State;
    use windlass_simulator::{Certificate, Node, Server};

    use super::*;

    /// Set for the process that runs the operator.
    const OPERATOR: &str = "WINDLASS_TEST_README_OPERATOR";

    /// Kills the process when it is dropped.
    struct Operator(Child);

    impl Drop for Operator {
        fn drop(&mut self) {
            drop(self.0.kill());
            drop(self.0.wait());
        }
    }

    async fn put<K>(client: &Client, object: Value)
    where
        K: Resource<DynamicType = ()> + Clone + Debug + Serialize + DeserializeOwned,
        K: Resource<Scope = kube::core::NamespaceResourceScope>,
    {
        let api: Api<K> = Api::default_namespaced(client.clone());
        let object: K = serde_json::from_value(object).unwrap();
        let known = api.get_opt(&object.meta().name.clone().unwrap()).await;
        let params = PostParams::default();
        let Some(known) = known.unwrap() else {
            api.create(&params, &object).await.unwrap();
            return;
        };
        let name = known.meta().name.clone().unwrap();
        let mut object = object;
        object.meta_mut().resource_version = known.meta().resource_version.clone();
        api.replace(&name, &params, &object).await.unwrap();
    }

    async fn eventually<F: Future<Output = bool>>(what: &str, is_so: impl Fn() -> F) {
        let begun = Instant::now();
        while !is_so().await {
            assert!(begun.elapsed() < Duration::from_secs(60), "{what}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// The operator is a child process that runs this test again.
    #[test]
    fn operator_from_an_older_readme_still_runs() {
        if std::env::var_os(OPERATOR).is_some() {
            main().unwrap();
        } else {
            tokio::runtime::Runtime::new()
                .unwrap()
                .block_on(use_the_operator());
        }
    }

    fn start_operator(kubeconfig: &Path) -> Operator {
        let name = "readme::tests::operator_from_an_older_readme_still_runs";
        let child = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", name])
            .env(OPERATOR, "1")
            .env("KUBECONFIG", kubeconfig)
            .stdout(Stdio::null())
            .spawn();
        Operator(child.unwrap())
    }

    async fn use_the_operator() {
        windlass_cluster::clock::install_crypto();
        let server = Server::new();
        server.add_node(&Node {
            name: "node-1",
            labels: &[],
            cpu: "8",
            memory: "32Gi",
        });
        let certificate = Certificate::new().unwrap();
        let kubeconfig = server.listen("cluster", &certificate).await.unwrap();
        let file = std::env::temp_dir().join(format!("windlass-readme-{}", std::process::id()));
        std::fs::write(&file, kubeconfig.to_string()).unwrap();
        let client = server.client();
        let crds: Api<CustomResourceDefinition> = Api::all(client.clone());
        crds.create(&PostParams::default(), &Site::crd())
            .await
            .unwrap();
        let greeting =
            |text: &str| json!({"metadata": {"name": "greeting"}, "data": {"text": text}});
        put::<ConfigMap>(&client, greeting("Hello")).await;
        let _operator = start_operator(&file);

        let sites: Api<Site> = Api::default_namespaced(client.clone());
        let site = || {
            json!({"apiVersion": "demo.example.com/v1", "kind": "Site", "metadata": {"name": "hello"},
            "spec": {"replicas": 2, "greeting": {"name": "greeting", "key": "text"}}})
        };
        eventually("sites are served", || async {
            sites.list(&Default::default()).await.is_ok()
        })
        .await;
        put::<Site>(&client, site()).await;
        eventually("the site is ready", || async {
            let status = sites.get("hello").await.unwrap().status;
            status.is_some_and(|status| status.state == Some(State::Ready))
        })
        .await;
        let pages: Api<ConfigMap> = Api::default_namespaced(client.clone());
        let page = || async {
            let page = pages.get_opt("hello").await.unwrap()?;
            page.data?.remove("index.html")
        };
        assert_eq!(page().await.unwrap(), "<h1>Hello</h1>");
        put::<ConfigMap>(&client, greeting("Good day")).await;
        eventually("the page follows", || async {
            page().await.unwrap() == "<h1>Good day</h1>"
        })
        .await;
        sites
            .delete("hello", &DeleteParams::default())
            .await
            .unwrap();
        eventually("its objects are deleted with the site", || async {
            sites.get_opt("hello").await.unwrap().is_none() && page().await.is_none()
        })
        .await;
        std::fs::remove_file(&file).unwrap();
    }
}
