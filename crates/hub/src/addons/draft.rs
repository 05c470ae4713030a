//! Renders an Addon that nobody has applied yet, for previews. It takes the actor's steps, and writes nothing.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use k8s_openapi::api::core::v1::Namespace;
use kube::{Api, ResourceExt};
use serde_json::{Value, json};
use windlass_addons::archive::{self, Archive};
use windlass_addons::catalogue::{InUse, object_name};
use windlass_addons::manifests::Scopes;
use windlass_addons::pack::Mark;
use windlass_addons::release::{ReleaseRenderRequest, RenderScope};
use windlass_addons::render::{Limits, Renderer};
use windlass_addons::{Before, Reading};
use windlass_api::addon::{Addon, AddonChart, AddonRepository, AddonStatus};
use windlass_api::member::MemberCluster;
use windlass_cluster::cache::once;
use windlass_cluster::{ApiError, Discovery, Writer};
use windlass_plan::selection::renders::Listing;
use windlass_plan::selection::rules::ApiFilter;
use windlass_status::digest::Digest;

use super::choice::{ChosenVersion, choose_version_among};
use super::previous::PreviousRender;
use super::rendering::{self, PackedRender, outcome_message};
use super::{envelopes, placement, source};
use crate::caches::addons::addon_placement_name;
use crate::owner::owner_reference;

/// What the hub would write for an Addon.
pub struct AddonPreview {
    /// The name of its placement.
    pub placement: String,
    /// The manifest of that placement, if the hub creates it.
    pub manifest: Option<Value>,
    /// The envelopes, and the Secrets with their values.
    pub objects: Vec<Value>,
    /// The namespaces that the hub would create.
    pub namespaces: BTreeSet<String>,
    pub listing: Listing,
}

pub struct AddonPreviewer<'a> {
    /// Only its reads are used.
    pub hub: &'a Writer,
    pub filter: &'a ApiFilter,
    /// The repositories that are applied with the Addon.
    pub repositories: &'a [AddonRepository],
    pub helm: Option<PathBuf>,
}

fn api_error_message(error: &ApiError) -> String {
    error.message().to_owned()
}

impl AddonPreviewer<'_> {
    /// None if the hub has the Addon with this spec.
    ///
    /// # Errors
    /// Why the chart can't be rendered.
    pub async fn preview_addon(&self, mut addon: Addon) -> Result<Option<AddonPreview>, String> {
        let live = self
            .hub
            .get::<Addon>(None, &addon.name_any())
            .await
            .map_err(|it| api_error_message(&it))?;
        if live.as_ref().is_some_and(|it| it.spec == addon.spec) {
            return Ok(None);
        }
        addon.metadata.uid = Some(
            live.as_ref()
                .and_then(ResourceExt::uid)
                .unwrap_or_else(|| "new".to_owned()),
        );
        if let Some(why) = rendering::check_target_namespace(&addon, self.filter) {
            return Err(why.message.full);
        }
        let known = live.and_then(|it| it.status).unwrap_or_default();
        let made = self.render(&addon, &known).await?;
        let listed = envelopes::status_entries(&made.envelopes);
        let mark = Mark {
            addon: addon.name_any(),
            render: Digest::of_bytes(b"preview"),
            owner: owner_reference(&addon),
        };
        let name = addon_placement_name(&addon);
        let inline = addon.spec.placement.inline.as_ref();
        let namespaces = listed
            .iter()
            .filter_map(|it| it.namespace.clone())
            .chain([addon.spec.namespace.clone()]);
        let mut missing = BTreeSet::new();
        for name in BTreeSet::from_iter(namespaces.filter(|it| !self.filter.is_reserved(it))) {
            let live = self
                .hub
                .get::<Namespace>(None, &name)
                .await
                .map_err(|it| api_error_message(&it))?;
            missing.extend(live.is_none().then_some(name));
        }
        let mut objects = Vec::new();
        for (envelope, entry) in made.envelopes.iter().zip(&listed) {
            let mut object = envelope.object(&mark, listed.len());
            objects.extend(envelopes::split_values(&mut object, entry, &mark).map(|it| json!(it)));
            objects.push(object);
        }
        Ok(Some(AddonPreview {
            manifest: inline.map(|it| {
                json!(placement::desired_placement(
                    &addon,
                    &name,
                    it,
                    self.filter,
                    &listed
                ))
            }),
            placement: name,
            objects,
            namespaces: missing,
            listing: Listing {
                addon: mark.addon,
                envelopes: Some(listed),
            },
        }))
    }

    async fn render(&self, addon: &Addon, known: &AddonStatus) -> Result<PackedRender, String> {
        let renderer = Renderer::new(self.helm.clone(), Limits::default());
        let helm = renderer
            .version()
            .await
            .map_err(|it| outcome_message(it.into()))?;
        let (asked, before) = (&addon.spec.chart, known.chosen_for.as_ref());
        let (repository, is_on_hub) = self.find_repository(&asked.repository).await?;
        let (chosen, archive) = self
            .fetch_archive(addon, known, &repository, is_on_hub)
            .await?;
        // Another chart could copy the Secrets of the last render into a ConfigMap, and so into the preview.
        let is_same = is_on_hub
            && before.is_some_and(|it| it.repository == asked.repository && it.name == asked.name);
        let previous = match is_same {
            true => self.read_previous_objects(addon, known).await?,
            false => Vec::new(),
        };
        let client = self.hub.client();
        let members = once::list::<MemberCluster>(&Api::all(client.clone()), None)
            .await
            .map_err(|it| api_error_message(&it))?;
        let members = Vec::from_iter(members.objects.into_iter().map(Arc::new));
        let scopes = Scopes::of(
            Discovery::new(client.clone())
                .preferred()
                .await
                .map_err(|it| api_error_message(&it))?,
        );
        let release_request = ReleaseRenderRequest {
            renderer: &renderer,
            helm: &helm,
            addon: &addon.name_any(),
            request: &rendering::render_request(addon, rendering::chart_digest(&chosen, &archive)),
            options: &addon.spec.options,
            archive: &archive.bytes,
            scope_of: &|group: &str, kind: &str| scopes.get(group, kind),
            fleet: &rendering::group_clusters_by_values(addon, &members)
                .map_err(|it| it.message.full)?,
            previous: &previous,
            previous_version: rendering::rendered_version(addon, known),
            scope: RenderScope::All,
        };
        let release = release_request.render().await;
        release
            .and_then(|it| rendering::pack_release(self.filter, addon, &release_request, it))
            .map_err(outcome_message)
    }

    /// The objects of the last render, whose generated values the next one keeps.
    async fn read_previous_objects(
        &self,
        addon: &Addon,
        known: &AddonStatus,
    ) -> Result<Vec<Value>, String> {
        let mut all = Vec::new();
        for listed in known.envelopes.iter().flatten() {
            let live = envelopes::read(self.hub, listed).await;
            all.extend(
                live.map_err(|it| api_error_message(&it))?
                    .map(|it| it.object),
            );
        }
        let previous = PreviousRender::of(addon, all, true);
        match previous.lost_values {
            Some(lost) => Err(format!("{lost}; you need the right to get them")),
            None => Ok(previous.objects),
        }
    }

    async fn fetch_archive(
        &self,
        addon: &Addon,
        known: &AddonStatus,
        repository: &AddonRepository,
        is_on_hub: bool,
    ) -> Result<(ChosenVersion, Archive), String> {
        let asked = &addon.spec.chart;
        let named = |why: &str| format!("AddonRepository {}: {why}", asked.repository);
        let found = source::resolve_source(None, self.hub, repository)
            .await
            .map_err(|it| named(it.message()))?;
        let source = found.map_err(|it| named(it.message()))?.source;
        let chart = self
            .hub
            .get::<AddonChart>(None, &object_name(&asked.repository, &asked.name))
            .await;
        let chart = chart
            .map_err(|it| api_error_message(&it))?
            .filter(|_| is_on_hub);
        let chosen = match chart
            .and_then(|it| choose_version_among(addon, known, &it.spec.versions).ok())
        {
            Some(chosen) => chosen,
            // The hub may not have read a version that was published a moment ago.
            None => {
                let in_use =
                    InUse::from([(asked.name.clone(), asked.version.iter().cloned().collect())]);
                let reading = windlass_addons::read(&source, &in_use, &Before::default()).await;
                let chart = match reading.map_err(|it| named(&it.to_string()))? {
                    Reading::Read { mut catalogue, .. } => catalogue.charts.remove(&asked.name),
                    Reading::Unchanged => None,
                };
                let chart =
                    chart.ok_or_else(|| named(&format!("it offers no chart {}", asked.name)))?;
                choose_version_among(addon, known, &chart.versions).map_err(|it| it.to_string())?
            }
        };
        let archive = archive::fetch(
            &source,
            &asked.name,
            &chosen.version,
            &archive::Limits::default(),
        )
        .await;
        Ok((chosen, archive.map_err(|it| it.to_string())?))
    }

    /// A repository, and whether it is the hub's. Anybody can write a pull request, so a new address gets no Secrets.
    async fn find_repository(&self, name: &str) -> Result<(AddonRepository, bool), String> {
        let live = self
            .hub
            .get::<AddonRepository>(None, name)
            .await
            .map_err(|it| api_error_message(&it))?;
        let proposed = self.repositories.iter().find(|it| it.name_any() == name);
        match (live, proposed.cloned()) {
            (Some(live), proposed)
                if proposed
                    .as_ref()
                    .is_none_or(|it| it.spec.url == live.spec.url) =>
            {
                Ok((live, true))
            }
            (_, Some(mut proposed)) => {
                (proposed.spec.secret_ref, proposed.spec.cert_secret_ref) = (None, None);
                Ok((proposed, false))
            }
            (_, None) => Err(format!(
                "AddonRepository {name} does not exist; add it to the files"
            )),
        }
    }
}
