//! Saves what a server stores as plain JSON, and loads that into another server.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use windlass_api::crd::structural;

use crate::control::DEFINITIONS;
use crate::custom;
use crate::kinds::text;
use crate::server::Server;
use crate::state::{ServerState, ServiceAccountToken};
use crate::store::VersionedStore;

/// All that a server stores. Unlike a [`crate::Backup`], it can be written to a file.
#[derive(Clone, Debug, Default)]
pub struct Contents {
    /// The objects by resource, such as `deployments.apps`.
    pub objects: BTreeMap<String, Vec<Value>>,
    /// The tokens of ServiceAccounts, each with its user, the UID of its account and its expiry.
    pub tokens: Vec<Value>,
}

impl Server {
    /// Copies the current objects and tokens.
    #[must_use]
    pub fn contents(&self) -> Contents {
        let state = self.shared.state();
        let mut contents = Contents::default();
        for (place, object) in state.store.all_objects() {
            let objects = contents.objects.entry(place.resource).or_default();
            objects.push(Value::clone(object));
        }
        for (token, issued) in &state.tokens {
            let expires = issued.expires.map(|time| time.to_string());
            contents.tokens.push(
                json!({ "token": token, "user": issued.user, "account": issued.account, "expires": expires }),
            );
        }
        contents
    }

    /// Replaces all objects of a new server. They keep their metadata and statuses. Custom resources are pruned and
    /// defaulted by the loaded CRDs, as when an API server reads them from etcd.
    pub fn load(&self, contents: Contents) {
        let mut state = self.shared.state();
        let definitions = contents.objects.get(DEFINITIONS).into_iter().flatten();
        for kind in definitions.filter_map(custom::kind_of) {
            state.kinds.define(kind);
        }
        state.store = VersionedStore::default();
        for (resource, objects) in contents.objects {
            for object in objects {
                state.load_object(&resource, object);
            }
        }
        for token in &contents.tokens {
            let issued = ServiceAccountToken {
                user: text(token, "/user").to_owned(),
                account: text(token, "/account").to_owned(),
                expires: text(token, "/expires").parse().ok(),
            };
            state
                .tokens
                .insert(text(token, "/token").to_owned(), issued);
        }
        state.store.compact();
    }
}

impl ServerState {
    fn load_object(&mut self, resource: &str, mut object: Value) {
        let kind = self.kinds.find_by_resource(resource);
        if let Some(custom) = kind.and_then(|it| it.version(&it.storage)?.custom.as_ref()) {
            structural::prune(&custom.schema, &mut object, "", true, &mut Vec::new());
            structural::apply_defaults(&custom.schema, &mut object);
        }
        self.store.put_unchanged(resource, object);
    }
}
