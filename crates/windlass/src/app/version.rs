//! The objects that one version of an app has on the hub: its envelopes, and its placement. Pure.

use kube::ResourceExt;
use kube::core::{ApiResource, GroupVersionKind};
use serde_json::{Value, json};
use windlass_addons::pack::pack_app;
use windlass_api::registry::keys;
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, PLACEMENT_GROUP, STORAGE_VERSION, labels};
use windlass_client::Failure;
use windlass_client::plan::proposal::simulate_admission;
use windlass_plan::selection::listed::{AppEnvelopeList, digest, namespace_of};
use windlass_render::{ObjectId, manifests_or_self};
use windlass_views::naming::placement_text;

use super::objects::AppObjects;
use super::policy::PolicyFlags;

pub struct AppVersion {
    /// The namespace and name of the placement.
    pub key: ObjectKey,
    pub envelopes: Vec<Value>,
    list: AppEnvelopeList,
}

/// The list of an app's placement; none if `windlass place` has not written it.
pub fn envelope_list_of(placement: &Placement) -> Option<AppEnvelopeList> {
    let mut lists = placement
        .spec
        .resource_selectors
        .iter()
        .filter_map(AppEnvelopeList::of);
    lists.find(|it| it.app == placement.name_any())
}

impl AppVersion {
    pub fn of(key: &ObjectKey, app: AppObjects) -> Result<Self, Failure> {
        let mut version = Self {
            key: key.clone(),
            envelopes: Vec::new(),
            list: AppEnvelopeList {
                app: key.name.clone(),
                digests: Default::default(),
            },
        };
        for packed in pack_app(&key.name, version.namespace(), app.objects)? {
            let mut envelope = version.skeleton_manifest(packed.kind(), &packed.name);
            envelope["data"] = json!(packed.data);
            let content = digest(&envelope);
            envelope["metadata"]["labels"] = json!({keys::APP: key.name, keys::CONTENT: content});
            let is_used = |it: &&String| {
                manifests_or_self(&envelope).any(|one| namespace_of(&ObjectId::of(one)) == Some(it))
            };
            let reserved =
                Vec::from_iter(app.reserved.iter().filter(is_used).map(String::as_str)).join(",");
            if !reserved.is_empty() {
                envelope["metadata"]["annotations"] = json!({keys::RESERVED_NAMESPACES: reserved});
            }
            version.list.digests.insert(content);
            version.envelopes.push(envelope);
        }
        Ok(version)
    }

    pub fn namespace(&self) -> Option<&str> {
        Some(self.key.namespace.as_str()).filter(|it| !it.is_empty())
    }

    pub fn envelope_kind(&self) -> ApiResource {
        let kind = self
            .namespace()
            .map_or("ClusterResourceEnvelope", |_| "ResourceEnvelope");
        ApiResource::from_gvk(&GroupVersionKind::gvk(
            PLACEMENT_GROUP,
            STORAGE_VERSION,
            kind,
        ))
    }

    pub fn objects(&self) -> impl Iterator<Item = &Value> {
        self.envelopes.iter().flat_map(manifests_or_self)
    }

    pub fn is_listed_by(&self, placement: &Placement) -> bool {
        envelope_list_of(placement).as_ref() == Some(&self.list)
    }

    fn skeleton_manifest(&self, kind: &str, name: &str) -> Value {
        let mut object = json!({"apiVersion": format!("{PLACEMENT_GROUP}/{STORAGE_VERSION}"), "kind": kind, "metadata": {"name": name}});
        if let Some(namespace) = self.namespace() {
            object["metadata"]["namespace"] = json!(namespace);
        }
        object
    }

    /// The manifest of the placement, and the placement as it would be stored. An app's placement keeps the selectors
    /// that somebody has added. Any other placement loses all its selectors.
    pub fn build_placement(
        &self,
        existing: Option<&Placement>,
        policy: &PolicyFlags,
    ) -> Result<(Value, Placement), Failure> {
        let mut manifest = self.skeleton_manifest(
            Placement::default().within(&self.key.namespace).kind_text(),
            &self.key.name,
        );
        let mut selectors = vec![self.list.selector(&self.envelope_kind().kind)];
        if let Some(existing) = existing {
            check_placement_replaceable(existing)?;
            manifest["spec"] = json!(existing.spec);
            let own = envelope_list_of(existing);
            let added = existing
                .spec
                .resource_selectors
                .iter()
                .filter(|it| own.is_some() && AppEnvelopeList::of(it) != own);
            selectors.extend(added.map(|it| json!(it)));
        }
        manifest["spec"]["resourceSelectors"] = json!(selectors);
        policy.apply(&mut manifest);
        let (placement, warnings) = simulate_admission(&mut manifest, existing, &policy.set)?;
        match warnings.first() {
            Some(unknown) => Err(format!("--set: {unknown}").into()),
            None if !self.is_listed_by(&placement) => {
                Err("--set must not change the first resource selector".into())
            }
            None => Ok((manifest, placement)),
        }
    }
}

fn check_placement_replaceable(placement: &Placement) -> Result<(), String> {
    let name = placement_text(&ObjectKey::of(placement));
    let selectors = placement
        .spec
        .resource_selectors
        .iter()
        .filter_map(|it| it.label_selector.as_ref());
    let mut selected = selectors.filter_map(|it| it.match_labels.as_ref()?.get(labels::ADDON));
    if placement.metadata.deletion_timestamp.is_some() {
        return Err(format!(
            "{name} is being deleted; wait until it is gone, or use another name"
        ));
    }
    match selected
        .next()
        .filter(|_| envelope_list_of(placement).is_none())
    {
        Some(addon) => Err(format!(
            "{name} places Addon {addon}; change the Addon, or use another name"
        )),
        None => Ok(()),
    }
}
