//! A credential provider. Its program prints the token from the hub's Secret for a cluster, with a short life.

use std::sync::Arc;

use http::Response;
use jiff::SignedDuration;
use k8s_openapi::ByteString;
use kube::client::DynBody;
use serde_json::{Value, json};
use windlass_cluster::clock;
use windlass_cluster::providers::Providers;
use windlass_cluster::simulated::Wire;
use windlass_simulator::Server;

use super::Stage;
use super::troubles::Troubles;
use crate::fleet::{HUB, MEMBERS, address, merge};
use crate::oracle::view;
use crate::script::Failure;

const NAME: &str = "cloud";
pub(super) const PROGRAM: &str = "program://cloud";

pub(super) fn providers() -> Providers {
    let hosts = MEMBERS.map(|member| address(member).split_once("://").unwrap().1.to_owned());
    let exec = json!({ "command": "cloud", "args": ["${MEMBER-CLUSTER-NAME}"] });
    let entry =
        json!({ "name": NAME, "execConfig": exec, "allowedHosts": hosts, "allowHTTP": true });
    Providers::new(&[json!({ "providers": [entry] })]).unwrap()
}

/// Lets the hub use the provider for a member, until that joins again.
pub(super) fn adopt(hub: &Server, member: &str) {
    let path = format!("/api/v1/namespaces/fleet-system/secrets/{}", secret(member));
    merge(
        hub,
        &path,
        &json!({ "data": { "credentialProvider": ByteString(NAME.into()) } }),
    );
}

fn secret(member: &str) -> String {
    windlass_api::names::credentials_secret(member)
}

fn token(hub: &Server, member: &str) -> Option<Value> {
    let secret = view::object(hub, "secrets", "fleet-system", &secret(member))?;
    let bytes: ByteString = serde_json::from_value(secret["data"]["kubeconfig"].clone()).ok()?;
    let config: Value = serde_json::from_slice(&bytes.0).ok()?;
    Some(config["users"][0]["user"]["token"].clone())
}

pub(super) fn program(stage: &Stage, troubles: &Troubles) -> Wire {
    let (stage, troubles) = (stage.clone(), troubles.clone());
    Arc::new(move |request| {
        let (stage, troubles) = (stage.clone(), troubles.clone());
        Box::pin(async move {
            let [member]: [String; 1] =
                serde_json::from_slice(&request.into_body().collect_bytes().await?)?;
            let works = troubles.of(&member) != Some(Failure::LockedOut);
            let token = token(stage.fleet.server(HUB), &member).filter(|_| works);
            let expires = clock::now() + SignedDuration::from_secs(15);
            let status = json!({ "token": token.ok_or("the program fails")?, "expirationTimestamp": expires });
            let body: Box<DynBody> = windlass_fakes::body(json!({ "status": status }).to_string());
            Ok(Response::new(body))
        })
    })
}
