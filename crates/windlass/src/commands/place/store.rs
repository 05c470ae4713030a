//! Writes a version of an app to the hub. The command may die after any write:
//!
//! 1. A new placement comes first, because it owns the envelopes. It places nothing until all of them exist.
//! 2. The sources of Secrets, the Secrets with values, and then the envelopes are written. Meanwhile, an existing placement keeps the envelopes of its snapshot.
//! 3. The placement gets the new list. This makes the new version.
//! 4. Envelopes that the version no longer has are deleted. Their values go in step 2, while they are known.

use std::collections::BTreeMap;
use std::fmt;

use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::api::ListParams;
use kube::core::DynamicObject;
use kube::{Api, Resource, ResourceExt};
use serde_json::Value;
use windlass_api::registry::keys;
use windlass_api::registry::keys::APP;
use windlass_api::scoped::Placement;
use windlass_api::version::SIGNATURE_KEYS;
use windlass_api::{PLACEMENT_GROUP, STORAGE_VERSION};
use windlass_cluster::cache::once;
use windlass_cluster::client::dynamic_api;
use windlass_cluster::retry::ConflictRetry;
use windlass_cluster::{ApiError, Propagation, Writer};
use windlass_frontend::{Failure, api_failure, objects};
use windlass_hub::caches::scoped::api_in;
use windlass_views::naming::placement_text;

use super::prerequisites::{apply_secret_sources, write_values};
use crate::app::version::AppVersion;

/// Envelopes that are written at the same time.
const AT_ONCE: usize = 4;

/// What the hub has of an app.
pub(crate) struct StoredApp {
    pub placement: Option<Placement>,
    /// By name.
    pub envelopes: BTreeMap<String, DynamicObject>,
}

pub(crate) enum AppWriteOutcome {
    Created,
    Configured,
    Unchanged,
}

impl fmt::Display for AppWriteOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Created => "created",
            Self::Configured => "configured",
            Self::Unchanged => "unchanged",
        })
    }
}

/// Whether a placement changes in more than the name of its version.
pub(super) fn differs(existing: &Placement, wanted: &Placement) -> bool {
    existing.spec != wanted.spec
        || !settings_of(existing).eq(settings_of(wanted))
        || existing.labels() != wanted.labels()
}

fn name_of(envelope: &Value) -> &str {
    envelope["metadata"]["name"].as_str().unwrap_or_default()
}

impl StoredApp {
    /// Fails if an envelope that is not the app's has a name that the version needs.
    pub(super) async fn read(hub: &Writer, version: &AppVersion) -> Result<Self, Failure> {
        let (kind, app) = (version.envelope_kind(), &version.key.name);
        let api = dynamic_api(hub.client(), &kind, &version.key.namespace);
        let failed = |error| api_failure("listing the envelopes", &ApiError::from_kube(error));
        let others = ListParams::default().labels(&format!("{APP}!={app}"));
        let others = api.list_metadata(&others).await.map_err(failed)?;
        if let Some(other) = others.iter().find(|it| {
            version
                .envelopes
                .iter()
                .any(|own| name_of(own) == it.name_any())
        }) {
            let name = other.name_any();
            return Err(format!(
                "{} {name} exists, and is not part of app {app}; use another name",
                kind.kind
            )
            .into());
        }
        let placement = objects::existing(hub.client(), &version.key).await?;
        let own = api
            .list(&ListParams::default().labels(&format!("{APP}={app}")))
            .await
            .map_err(failed)?;
        let envelopes = own.into_iter().map(|it| (it.name_any(), it)).collect();
        Ok(Self {
            placement,
            envelopes,
        })
    }

    pub(super) async fn write(
        &self,
        hub: &Writer,
        version: &AppVersion,
        wanted: Placement,
    ) -> Result<AppWriteOutcome, Failure> {
        let name = placement_text(&version.key);
        let failed = |error: ApiError| {
            match error {
            ApiError::Conflict(_) | ApiError::AlreadyExists(_) => {
                format!("somebody else is changing {name}; the clusters keep their version. Run the command again").into()
            }
            error => api_failure(&format!("writing {name}"), &error),
        }
        };
        let (owner, mut outcome) = match &self.placement {
            Some(existing) => (existing.clone(), AppWriteOutcome::Unchanged),
            None => (
                hub.create(&wanted).await.map_err(failed)?,
                AppWriteOutcome::Created,
            ),
        };
        let reference = &reference_to(&owner);
        apply_secret_sources(hub, version, reference).await?;
        write_values(hub, version, self.envelopes.values(), reference).await?;
        let writes = version
            .envelopes
            .iter()
            .map(|it| self.write_envelope(hub, version, it, reference).boxed());
        let writes = stream::iter(Vec::from_iter(writes)).buffer_unordered(AT_ONCE);
        writes.try_collect::<()>().await.map_err(failed)?;
        let is_changed = differs(&owner, &wanted);
        if self.placement.is_some() && (is_changed || owner.annotations() != wanted.annotations()) {
            update_placement(hub, &owner, wanted)
                .await
                .map_err(failed)?;
            if is_changed {
                outcome = AppWriteOutcome::Configured;
            }
        }
        let kind = version.envelope_kind();
        for (name, stale) in &self.envelopes {
            if version.envelopes.iter().all(|it| name_of(it) != name) {
                // Another run may have written it again.
                match hub
                    .delete_unchanged_dyn(&kind, stale, Propagation::Background)
                    .await
                {
                    Ok(_) | Err(ApiError::Conflict(_)) => {}
                    Err(error) => return Err(failed(error)),
                }
            }
        }
        Ok(outcome)
    }

    async fn write_envelope(
        &self,
        hub: &Writer,
        version: &AppVersion,
        envelope: &Value,
        owner: &OwnerReference,
    ) -> Result<(), ApiError> {
        let kind = version.envelope_kind();
        let mut wanted: DynamicObject = serde_json::from_value(envelope.clone())
            .map_err(|it| ApiError::Rejected(it.to_string()))?;
        let Some(live) = self.envelopes.get(name_of(envelope)) else {
            wanted.metadata.owner_references = Some(vec![owner.clone()]);
            return hub.create_dyn(&kind, &wanted).await.map(drop);
        };
        let mut metadata = live.metadata.clone();
        metadata
            .labels
            .get_or_insert_default()
            .extend(wanted.labels().clone());
        let mut annotations = live.annotations().clone();
        annotations.remove(keys::RESERVED_NAMESPACES);
        annotations.extend(wanted.annotations().clone());
        metadata.annotations = Some(annotations).filter(|it| !it.is_empty());
        metadata.owner_references = Some(vec![owner.clone()]);
        if metadata == *live.meta() && wanted.data["data"] == live.data["data"] {
            return Ok(());
        }
        wanted.metadata = metadata;
        hub.replace_dyn(&kind, &wanted).await.map(drop)
    }
}

fn is_part_of_name(key: &str) -> bool {
    SIGNATURE_KEYS.contains(&key)
}

/// The annotations that can change what clusters get.
fn settings_of(placement: &Placement) -> impl Iterator<Item = (&String, &String)> {
    let all = placement.annotations().iter();
    all.filter(|(key, _)| !is_part_of_name(key) && *key != keys::KEPT_FLAGS)
}

fn reference_to(owner: &Placement) -> OwnerReference {
    OwnerReference {
        api_version: format!("{PLACEMENT_GROUP}/{STORAGE_VERSION}"),
        kind: owner.kind_text().to_owned(),
        name: owner.name_any(),
        uid: owner.uid().unwrap_or_default(),
        ..Default::default()
    }
}

/// Gives the placement its new spec. The hub's own writes in the meantime are no conflict, but another spec is.
async fn update_placement(
    hub: &Writer,
    read: &Placement,
    mut wanted: Placement,
) -> Result<(), ApiError> {
    let (mut changed, mut labels) = (wanted.annotations().clone(), wanted.labels().clone());
    changed.retain(|key, value| is_part_of_name(key) || read.annotations().get(key) != Some(value));
    labels.retain(|key, value| read.labels().get(key) != Some(value));
    let mut retry = ConflictRetry::with_jitter().with_max_attempts(6);
    while let Err(error) = hub.replace(&wanted).await {
        retry.retry_if_conflict(error.clone()).await?;
        let api: Api<Placement> =
            api_in(hub.client().clone(), &read.namespace().unwrap_or_default());
        let live = once::get_opt(&api, &read.name_any()).await?;
        let Some(live) = live.filter(|it| it.uid() == read.uid() && it.spec == read.spec) else {
            return Err(error);
        };
        wanted.metadata = live.metadata;
        wanted
            .annotations_mut()
            .retain(|key, _| !is_part_of_name(key));
        wanted.annotations_mut().extend(changed.clone());
        wanted.labels_mut().extend(labels.clone());
    }
    Ok(())
}
