//! The objects that one version of an app has on the hub: its envelopes, and its placement. Pure.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use kube::core::ApiResource;
use serde::Deserialize;
use serde_json::{Value, json};
use windlass_addons::pack::pack_app;
use windlass_api::registry::keys;
use windlass_api::scoped::{Placement, Scope};
use windlass_api::{ObjectKey, PLACEMENT_GROUP, STORAGE_VERSION, text};
use windlass_frontend::Failure;
use windlass_objects::fields::label;
use windlass_objects::secret_values::{SecretValues, ValuesSecret, conceal};
use windlass_objects::{ObjectId, manifests_or_self};
use windlass_plan::selection::listed::{AppEnvelopeList, digest, namespace_of};
use windlass_preview::plan::proposal::simulate_admission;
use windlass_views::naming::placement_text;

use super::envelopes::envelope_kind;
use super::kept::KeptFlags;
use super::name::NameSources;
use super::namespaces::bare_namespace;
use super::objects::AppObjects;
use super::placement::PlacementFile;
use super::policy::PolicyFlags;
use super::secrets::{is_encrypted, label_source};

pub(crate) struct AppVersion {
    /// The namespace and name of the placement.
    pub key: ObjectKey,
    /// With references in place of the values of Secrets.
    pub envelopes: Vec<Value>,
    /// The Secrets with those values.
    pub values: Vec<Secret>,
    /// The objects that create the selected Secrets on the hub.
    pub secret_sources: Vec<Value>,
    pub name: NameSources,
    pub has_overrides: bool,
    pub missing_namespaces: BTreeSet<String>,
    kept_flags: KeptFlags,
    list: AppEnvelopeList,
    file: Option<PlacementFile>,
    hub_namespace: Option<String>,
}

/// The list of an app's placement; none if `windlass place` has not written it.
pub(crate) fn envelope_list_of(placement: &Placement) -> Option<AppEnvelopeList> {
    let mut lists = placement
        .spec
        .resource_selectors
        .iter()
        .filter_map(AppEnvelopeList::of);
    lists.find(|it| it.app == placement.name_any())
}

impl AppVersion {
    pub(crate) fn of(mut app: AppObjects) -> Result<Self, Failure> {
        let secret_sources = app
            .secret_sources
            .iter_mut()
            .filter_map(label_source)
            .collect();
        let key = &app.key;
        let mut version = Self {
            key: key.clone(),
            envelopes: Vec::new(),
            values: Vec::new(),
            secret_sources: app.secret_sources,
            name: NameSources::default(),
            has_overrides: !app.overrides.is_empty(),
            missing_namespaces: app.missing_namespaces,
            kept_flags: app.kept_flags,
            list: AppEnvelopeList {
                app: key.name.clone(),
                digests: Default::default(),
                secret_sources,
            },
            file: app.placement,
            hub_namespace: app.hub_namespace,
        };
        let mut content = [app.objects, app.overrides].concat();
        content.iter_mut().for_each(write_numbers_as_stored);
        for packed in pack_app(&key.name, version.namespace(), content)? {
            let mut envelope = version.skeleton_manifest(packed.kind(), &packed.name);
            envelope["data"] = json!(packed.data);
            let values = SecretValues::of([&envelope]);
            let secret = ValuesSecret::of_app(&ObjectKey::namespaced(&key.namespace, &packed.name));
            version
                .values
                .extend((!values.is_empty()).then(|| secret.with(&values)));
            conceal(&mut envelope);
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

    /// Only Flux applies an encrypted Secret with its label. One that the user decrypts and applies has none.
    pub(crate) fn unlist_encrypted_secrets(&mut self) {
        let encrypted = self.secret_sources.iter().filter(|it| is_encrypted(it));
        for listed in encrypted.filter_map(|it| label(it, keys::SECRET_SOURCE)) {
            self.list.secret_sources.remove(listed);
        }
    }

    pub(crate) fn namespace(&self) -> Option<&str> {
        Some(self.key.namespace.as_str()).filter(|it| !it.is_empty())
    }

    /// The Namespace that the placement needs on the hub.
    pub(crate) fn hub_namespace(&self) -> Option<Value> {
        let name = self.namespace().or(self.hub_namespace.as_deref())?;
        Some(bare_namespace(name))
    }

    /// As [`Self::hub_namespace`], but none for a tenant, who may not write its Namespace.
    pub(crate) fn printed_namespace(&self) -> Option<Value> {
        self.hub_namespace().filter(|_| self.namespace().is_none())
    }

    /// Whether the files have the placement.
    pub(crate) const fn has_placement(&self) -> bool {
        self.file.is_some()
    }

    pub(crate) fn envelope_kind(&self) -> ApiResource {
        envelope_kind(
            self.namespace()
                .map_or(Scope::Cluster, |_| Scope::Namespaced),
        )
    }

    pub(crate) fn objects(&self) -> impl Iterator<Item = &Value> {
        self.envelopes.iter().flat_map(manifests_or_self)
    }

    /// What a preview treats as applied. It can't predict a Secret from its source, so it needs none of those.
    pub(crate) fn objects_to_preview(&self, placement: Value) -> impl Iterator<Item = Value> {
        let namespace = self.printed_namespace();
        namespace
            .into_iter()
            .chain(self.stored_objects())
            .chain([placement])
    }

    /// The envelopes, after the Secrets that they refer to.
    pub(crate) fn stored_objects(&self) -> impl Iterator<Item = Value> {
        let values = self.values.iter().map(|it| json!(it));
        values.chain(self.envelopes.iter().cloned())
    }

    pub(crate) fn preview_warning(&self) -> Option<String> {
        (!self.secret_sources.is_empty()).then(|| {
            let sources = text::some_of(self.secret_sources.iter().map(ObjectId::of), 5);
            format!("this preview can't show a new value from {sources}; that would roll out, too")
        })
    }

    pub(crate) fn is_listed_by(&self, placement: &Placement) -> bool {
        envelope_list_of(placement).as_ref() == Some(&self.list)
    }

    fn skeleton_manifest(&self, kind: &str, name: &str) -> Value {
        let mut object = json!({"apiVersion": format!("{PLACEMENT_GROUP}/{STORAGE_VERSION}"), "kind": kind, "metadata": {"name": name}});
        if let Some(namespace) = self.namespace() {
            object["metadata"]["namespace"] = json!(namespace);
        }
        object
    }

    /// The manifest of the placement, and the placement as it would be stored. Its spec is that of the files, or else
    /// the existing one, with the kept flags and these applied.
    pub(crate) fn build_placement(
        &self,
        existing: Option<&Placement>,
        policy: &PolicyFlags,
    ) -> Result<(Value, Placement), Failure> {
        existing.map_or(Ok(()), check_placement_replaceable)?;
        let mut manifest = self.skeleton_manifest(
            Placement::default().within(&self.key.namespace).kind_text(),
            &self.key.name,
        );
        let mut selectors = vec![self.list.selector(&self.envelope_kind().kind)];
        if let Some(file) = &self.file {
            copy_settings(&file.manifest, &mut manifest);
            selectors.extend(file.selectors().cloned());
            // That type is permanent, and a flag may have chosen it.
            if existing.is_some_and(Placement::has_external_strategy) && !file.names_strategy() {
                manifest["spec"]["strategy"]["type"] = json!("External");
            }
        } else if let Some(existing) = existing {
            manifest["spec"] = json!(existing.spec);
            selectors.extend(added_selectors(existing));
        }
        manifest["spec"]["resourceSelectors"] = json!(selectors);
        if let Some(file) = &self.file {
            admit(&mut manifest.clone(), None, &[]).map_err(|why| format!("{}: {why}", file.at))?;
        }
        if let Some(kept) = self.kept_policy(existing) {
            manifest["spec"]["policy"] = kept;
        }
        policy.apply(&mut manifest);
        let mut placement = admit(&mut manifest, existing, &policy.set)?;
        self.kept_flags.record(
            &mut placement,
            &manifest["spec"]["policy"],
            self.policy_in_files(),
        );
        if !self.is_listed_by(&placement) {
            return Err("--set must not change the first resource selector".into());
        }
        let labels =
            Option::<BTreeMap<String, String>>::deserialize(&manifest["metadata"]["labels"]);
        let labels = labels.map_err(|_| "the labels of the placement must be strings")?;
        if let Some(labels) = labels {
            placement.labels_mut().extend(labels);
        }
        self.name.apply(&mut manifest, &mut placement);
        Ok((manifest, placement))
    }

    fn policy_in_files(&self) -> Option<&Value> {
        Some(&self.file.as_ref()?.manifest["spec"]["policy"])
    }

    /// The policy of the files with the kept flags, if these change it.
    fn kept_policy(&self, existing: Option<&Placement>) -> Option<Value> {
        let (files, existing) = (self.policy_in_files()?, json!(existing?.spec.policy));
        Some(self.kept_flags.merge_policy(files, &existing)).filter(|it| it != files)
    }

    /// Says that the files don't show where the app runs. The placement must have been built.
    pub(crate) fn kept_policy_warning(&self, existing: Option<&Placement>) -> Option<String> {
        let (file, _) = self.file.as_ref().zip(self.kept_policy(existing))?;
        Some(format!(
            "{}: the app keeps the clusters that earlier flags have chosen; to change them, pass a flag, or edit that \
             part of this policy",
            file.at
        ))
    }
}

/// The API server drops the fraction of a number such as 1.0, which would change the digest.
fn write_numbers_as_stored(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(write_numbers_as_stored),
        Value::Object(fields) => fields.values_mut().for_each(write_numbers_as_stored),
        Value::Number(number) if number.is_f64() => {
            let text = number.to_string();
            let whole = text
                .strip_suffix(".0")
                .and_then(|it| it.parse::<i64>().ok());
            if let Some(whole) = whole {
                *value = whole.into();
            }
        }
        _ => {}
    }
}

fn copy_settings(file: &Value, manifest: &mut Value) {
    manifest["spec"] = file["spec"].clone();
    for field in ["labels", "annotations"] {
        if file["metadata"][field].is_object() {
            manifest["metadata"][field] = file["metadata"][field].clone();
        }
    }
}

/// An app's placement keeps the selectors that somebody has added. Any other placement loses all its selectors.
fn added_selectors(existing: &Placement) -> impl Iterator<Item = Value> {
    let own = envelope_list_of(existing);
    let all = existing.spec.resource_selectors.iter();
    all.filter(move |it| own.is_some() && AppEnvelopeList::of(it) != own)
        .map(|it| json!(it))
}

/// As [`simulate_admission`], but an unknown field is an error.
fn admit(
    manifest: &mut Value,
    existing: Option<&Placement>,
    set: &[String],
) -> Result<Placement, Failure> {
    let (placement, warnings) = simulate_admission(manifest, existing, set)?;
    match warnings.first() {
        Some(unknown) if set.is_empty() => Err(unknown.as_str().into()),
        Some(unknown) => Err(format!("--set: {unknown}").into()),
        None => Ok(placement),
    }
}

fn check_placement_replaceable(placement: &Placement) -> Result<(), String> {
    let name = placement_text(&ObjectKey::of(placement));
    let selectors = placement
        .spec
        .resource_selectors
        .iter()
        .filter_map(|it| it.label_selector.as_ref());
    let mut selected = selectors.filter_map(|it| it.match_labels.as_ref()?.get(keys::ADDON));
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
