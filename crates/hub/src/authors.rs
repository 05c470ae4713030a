//! Finds out whether the admission policy for the authors of envelopes is in force, and records since when
//! ([`windlass_plan::selection::authors`]).
//!
//! 1. The hub writes the policy's parameters: the privileges that its flags don't give everybody.
//! 2. A dry run, which the policy always denies, shows that the API server enforces it with these parameters.
//! 3. The hub lists the envelopes, and records them as unchecked.
//!
//! The record names the policy, its binding and the parameters. After a change of any of them, it starts anew, because
//! nothing shows what was admitted in between.

use std::sync::Arc;
use std::time::Duration;

use kube::api::ListParams;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use kube::runtime::watcher;
use kube::{Api, ResourceExt};
use serde_json::{Value, json};
use tokio::sync::Notify;
use windlass_api::names::HUB_NAMESPACE;
use windlass_api::{PLACEMENT_GROUP, STORAGE_VERSION, backoff};
use windlass_cluster::error::{none_if_refused, none_if_refused_or_missing};
use windlass_cluster::{ApiError, Cache, CacheOptions, Writer, clock};
use windlass_objects::Confinement;
use windlass_objects::confine::Privilege;
use windlass_plan::selection::authors::{
    AuthorCheckState, CHECKED, CODE, EARLIER, NAME, record_entry,
};
use windlass_status::digest::Digest;

use crate::select::Resources;

/// Key of the ConfigMap: what the record is about.
const BASIS: &str = "basis";
/// An API server loads a policy and its parameters within seconds.
const PROBES: u32 = 8;
/// How long the other API servers of the hub may need to enforce what one of them does.
const SPREADING: Duration = Duration::from_secs(5);
const RETRY: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(300));

pub(crate) struct AuthorPolicyMonitor {
    writer: Writer,
    resources: Resources,
    /// The privileges that need a check, separated by commas.
    checked: String,
    changed: Arc<Notify>,
}

fn api_resource(group: &str, version: &str, kind: &str) -> ApiResource {
    ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind))
}

fn admission_resource(kind: &str) -> ApiResource {
    api_resource("admissionregistration.k8s.io", "v1", kind)
}

fn config_map_resource() -> ApiResource {
    api_resource("", "v1", "ConfigMap")
}

fn envelope_resource() -> ApiResource {
    api_resource(PLACEMENT_GROUP, STORAGE_VERSION, "ResourceEnvelope")
}

impl AuthorPolicyMonitor {
    /// Until [`Self::run`] knows more, placements wait with the envelopes that need a check.
    pub(crate) fn new(writer: Writer, resources: Resources, confinement: &Confinement) -> Self {
        resources.set_authors(AuthorCheckState::Unknown);
        let needed = [Privilege::Rbac, Privilege::Quota]
            .into_iter()
            .filter(|it| !confinement.allows(*it));
        Self {
            writer,
            resources,
            checked: Vec::from_iter(needed.map(Privilege::as_str)).join(","),
            changed: Arc::default(),
        }
    }

    /// Runs while this process leads.
    pub(crate) async fn run(self: Arc<Self>) {
        let client = self.writer.client();
        let policy = self.watch(Api::all_with(
            client.clone(),
            &admission_resource("ValidatingAdmissionPolicy"),
        ));
        let (mut others, mut failures) = (Vec::new(), 0);
        loop {
            if others.is_empty() && !policy.is_empty() {
                others.push(self.watch(Api::all_with(
                    client.clone(),
                    &admission_resource("ValidatingAdmissionPolicyBinding"),
                )));
                others.push(self.watch(Api::namespaced_with(
                    client.clone(),
                    HUB_NAMESPACE,
                    &config_map_resource(),
                )));
            }
            let found = self.sync_record().await;
            let pause = match &found {
                Err(ApiError::Conflict(_) | ApiError::AlreadyExists(_)) => Some(RETRY.0),
                Err(error) => {
                    tracing::warn!(%error, "can't find out whether the authors of envelopes are checked");
                    Some(backoff::delay(RETRY.0, failures, RETRY.1))
                }
                Ok(_) => None,
            };
            failures = pause.map_or(0, |_| failures + 1);
            self.resources
                .set_authors(match none_if_refused_or_missing(found) {
                    Ok(authors) => authors.unwrap_or(AuthorCheckState::Unchecked),
                    Err(_) => AuthorCheckState::Unknown,
                });
            match pause {
                Some(pause) => drop(tokio::time::timeout(pause, self.changed.notified()).await),
                None => self.changed.notified().await,
            }
        }
    }

    fn watch(&self, api: Api<DynamicObject>) -> Cache<DynamicObject> {
        let changed = Arc::clone(&self.changed);
        let options = CacheOptions {
            on_change: Arc::new(move |_| changed.notify_one()),
            ..CacheOptions::default()
        };
        let config = watcher::Config::default().fields(&format!("metadata.name={NAME}"));
        Cache::start("envelope authors", api, config, options)
    }

    /// Brings the record up to date, and returns what it says.
    async fn sync_record(&self) -> Result<AuthorCheckState, ApiError> {
        let policy = self.read_policy_identity().await?;
        let stored = self
            .writer
            .find_dyn(&config_map_resource(), Some(HUB_NAMESPACE), NAME)
            .await?;
        let Some(policy) = policy else {
            // Commands go by the record.
            if let Some(stored) = stored.filter(|it| !it.data["data"][CODE].is_null()) {
                self.resources.set_authors(AuthorCheckState::Unchecked);
                self.write_record(Some(stored), json!({CHECKED: self.checked}))
                    .await?;
            }
            return Ok(AuthorCheckState::Unchecked);
        };
        let basis = |stored: &DynamicObject| {
            Digest::of_json(&json!([policy, stored.uid(), self.checked])).to_string()
        };
        let is_current = |it: &&DynamicObject| {
            it.data["data"][BASIS] == basis(it) && it.data["data"][CHECKED] == self.checked
        };
        if let Some(current) = stored.as_ref().filter(is_current) {
            return Ok(AuthorCheckState::of(&current.data["data"]));
        }
        self.resources.set_authors(AuthorCheckState::Unknown);
        let stored = self
            .write_record(stored, json!({CHECKED: self.checked}))
            .await?;
        if !self.is_enforced().await? {
            return Err(ApiError::Rejected(format!(
                "the API server does not enforce the admission policy {NAME}"
            )));
        }
        let mut earlier = self.list_envelope_generations().await?;
        if !earlier.is_empty() {
            clock::sleep(SPREADING).await;
            earlier = self.list_envelope_generations().await?;
        }
        let mut code =
            Digest::of_json(&json!([basis(&stored), stored.resource_version()])).to_string();
        code.truncate(16);
        let data = json!({CHECKED: self.checked, BASIS: basis(&stored), CODE: code, EARLIER: earlier.join(" ")});
        Ok(AuthorCheckState::of(
            &self.write_record(Some(stored), data).await?.data["data"],
        ))
    }

    /// What identifies the policy and its binding; none unless they deny in all namespaces.
    async fn read_policy_identity(&self) -> Result<Option<Value>, ApiError> {
        // An installation without the guard rails may lack the right to read them.
        let get = async |kind| {
            none_if_refused(
                self.writer
                    .find_dyn(&admission_resource(kind), None, NAME)
                    .await,
            )
            .map(Option::flatten)
        };
        let Some(policy) = get("ValidatingAdmissionPolicy").await? else {
            return Ok(None);
        };
        let binding = get("ValidatingAdmissionPolicyBinding").await?.filter(|it| {
            let spec = &it.data["spec"];
            let denies = spec["validationActions"]
                .as_array()
                .is_some_and(|it| it.contains(&json!("Deny")));
            denies && spec["matchResources"].is_null()
        });
        Ok(binding
            .map(|binding| json!([policy, binding].map(|it| (it.uid(), it.metadata.generation)))))
    }

    async fn write_record(
        &self,
        stored: Option<DynamicObject>,
        data: Value,
    ) -> Result<DynamicObject, ApiError> {
        let kind = config_map_resource();
        match stored {
            Some(stored) if stored.data["data"] == data => Ok(stored),
            Some(stored) => {
                self.writer
                    .replace_dyn(&kind, &stored.data(json!({"data": data})))
                    .await
            }
            None => {
                let new = DynamicObject::new(NAME, &kind).within(HUB_NAMESPACE);
                self.writer
                    .create_dyn(&kind, &new.data(json!({"data": data})))
                    .await
            }
        }
    }

    async fn is_enforced(&self) -> Result<bool, ApiError> {
        let probe = DynamicObject::new(NAME, &envelope_resource()).within(HUB_NAMESPACE);
        let probe = probe.data(json!({"data": {"probe": {}}}));
        let expected = format!("the policy checks [{}]", self.checked);
        for attempt in 0..PROBES {
            match self
                .writer
                .check_create_dyn(&envelope_resource(), &probe)
                .await
            {
                Err(ApiError::Rejected(why)) if why.contains(&expected) => return Ok(true),
                Err(error) if error.is_outage() => return Err(error),
                _ => clock::sleep(backoff::delay(RETRY.0, attempt, Duration::from_secs(2))).await,
            }
        }
        Ok(false)
    }

    async fn list_envelope_generations(&self) -> Result<Vec<String>, ApiError> {
        let api: Api<DynamicObject> =
            Api::all_with(self.writer.client().clone(), &envelope_resource());
        let all = api
            .list_metadata(&ListParams::default())
            .await
            .map_err(ApiError::from_kube)?;
        Ok(all
            .iter()
            .map(|it| record_entry(&it.uid().unwrap_or_default(), it.metadata.generation))
            .collect())
    }
}
