//! What an app's own controller may complete in a webhook, an APIService, or the conversion of a CRD. Pure.
//!
//! | field of the manifest | the cluster's value stays |
//! |---|---|
//! | missing or empty | unless it [switches the webhook off](super::admission::off_switches) |
//! | a `caBundle` | unless it is empty, or an author's tool has replaced a real certificate |
//! | `failurePolicy: Ignore` | if it is `Fail` |
//! | `rules` | if a controller has written them, and they [cover those of the manifest](super::admission::covers_rules) |
//!
//! The hub doesn't send such a field, so it never owns it. A value of the last three rows stays only if somebody else
//! has written it, and only until the manifest changes that very field. The annotation `windlass.dev/applied-values`
//! shows that. It is written only together with other changes. It also lists the switches that the object had before
//! its first record. These stay: without its selector, a webhook might block the whole cluster.

use std::borrow::Cow;
use std::collections::BTreeSet;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ManagedFieldsEntry;
use kube::core::{DynamicObject, ResourceExt};
use serde_json::{Value, json};
use windlass_api::labels;
use windlass_api::registry::keys;
use windlass_objects::deletion::is_crd;
use windlass_objects::fields::decode_base64_text;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::pointer;
use windlass_status::digest::Digest;
use windlass_status::managed_fields::{is_user_tool, lookup};

use crate::rules::admission::{
    OffSwitch, SELECTORS, covers_rules, has_webhooks, off_switches, owners_of, webhook_path,
    webhooks,
};
use crate::rules::field_path::FieldSelection;
use crate::rules::marks::{FIELD_MANAGER, annotation, has_hash_of, is_outdated};
use crate::rules::schema::is_empty;

/// Kubebuilder's placeholder for a CA is an encoded line break.
const NO_CA: &str = "Cg==";

/// A part of a manifest.
#[derive(Clone)]
struct ManifestPart {
    pointer: String,
    /// The same path in managed fields, which also finds the part in a live list with another order.
    managed: Vec<String>,
}

impl ManifestPart {
    fn root() -> Self {
        Self {
            pointer: String::new(),
            managed: Vec::new(),
        }
    }

    fn below(&self, names: &[&str]) -> Self {
        let mut part = self.clone();
        for name in names {
            pointer::push(&mut part.pointer, name);
            part.managed.push(format!("f:{name}"));
        }
        part
    }

    fn name(&self) -> &str {
        self.pointer.rsplit('/').next().unwrap_or_default()
    }

    fn wanted<'a>(&self, manifest: &'a Manifest) -> &'a Value {
        manifest
            .object
            .pointer(&self.pointer)
            .unwrap_or(&Value::Null)
    }

    fn found<'a>(&self, live: &'a DynamicObject) -> &'a Value {
        let mut elements = self.managed.iter();
        let found = elements.try_fold(&live.data, |it, element| lookup(element, it));
        found.unwrap_or(&Value::Null)
    }

    /// Sets the part if its parent is a map. Null removes it.
    fn set(&self, manifest: &mut Cow<'_, Manifest>, value: Value) {
        if let Some((parent, name)) = self.pointer.rsplit_once('/')
            && let Some(Value::Object(fields)) = manifest.to_mut().object.pointer_mut(parent)
        {
            match value {
                Value::Null => fields.remove(&pointer::unescape(name)),
                value => fields.insert(pointer::unescape(name), value),
            };
        }
    }

    fn is_selector(&self) -> bool {
        SELECTORS.contains(&self.name())
    }

    fn is_left_empty(&self, value: &Value) -> bool {
        match value {
            Value::Object(fields) if !self.is_selector() => fields.is_empty(),
            Value::String(text) => text.is_empty() || self.name() == "caBundle" && text == NO_CA,
            _ => is_empty(value),
        }
    }

    /// The entry for the annotation. Of a selector, it only matters that the manifest has one.
    fn digest(&self, value: &Value) -> String {
        let value = Some(value).filter(|_| !self.is_selector());
        short_digest(&json!([self.managed, value]))
    }
}

fn short_digest(value: &Value) -> String {
    let mut digest = Digest::of_json(value).to_string();
    digest.truncate(8);
    digest
}

/// The entry for a switch that stays.
fn switch_digest(OffSwitch { path, .. }: &OffSwitch, live: &DynamicObject) -> String {
    let value = path
        .iter()
        .try_fold(&live.data, |it, name| lookup(name, it));
    short_digest(&json!(["switch", path, value]))
}

/// Whether an object's record has an entry; none if it has no record.
fn is_recorded(digest: &str, live: &DynamicObject) -> Option<bool> {
    let record = annotation(live, keys::APPLIED_VALUES)?;
    Some(record.split(',').any(|it| it == digest))
}

/// Rebuilds the record of a placed object after `kubectl replace` has removed the record and the hash. Additions that
/// might just narrow a webhook's scope stay, because they can be older than the first record.
pub(crate) fn with_lost_record<'a>(
    sent: &Value,
    placed: &'a DynamicObject,
) -> Cow<'a, DynamicObject> {
    let marks = [keys::APPLIED_VALUES, labels::SPEC_HASH];
    if marks.iter().any(|it| annotation(placed, it).is_some()) {
        return Cow::Borrowed(placed);
    }
    let mut staying = off_switches(sent, placed, |_| true);
    staying.retain(|it| !it.is_certain);
    let digests = Vec::from_iter(staying.iter().map(|it| switch_digest(it, placed)));
    let mut placed = placed.clone();
    let annotations = placed.annotations_mut();
    annotations.insert(keys::APPLIED_VALUES.to_owned(), digests.join(","));
    Cow::Owned(placed)
}

/// The switches that an apply must remove, as paths in managed fields: those that the record of `sent` lacks. Those of
/// `ignored` managers stay.
pub(crate) fn new_off_switches(
    sent: &DynamicObject,
    live: &DynamicObject,
    ignored: &BTreeSet<String>,
) -> Vec<Vec<String>> {
    let counts = |entry: &ManagedFieldsEntry| {
        !entry
            .manager
            .as_ref()
            .is_some_and(|it| ignored.contains(it))
    };
    let mut switches = off_switches(&sent.data, live, counts);
    switches.retain(|it| {
        let digest = switch_digest(it, live);
        // A comparison sends no record.
        is_recorded(&digest, sent).or_else(|| is_recorded(&digest, live)) == Some(false)
    });
    switches.into_iter().map(|it| it.path).collect()
}

fn is_api_service(id: &ManifestId) -> bool {
    id.group == "apiregistration.k8s.io" && id.kind == "APIService"
}

/// The parts that a controller may complete. There are none in other kinds.
fn sections(Manifest { id, object, .. }: &Manifest) -> Vec<ManifestPart> {
    if is_api_service(id) {
        vec![ManifestPart::root().below(&["spec"])]
    } else if is_crd(id) {
        vec![ManifestPart::root().below(&["spec", "conversion"])]
    } else if !has_webhooks(id) {
        Vec::new()
    } else if webhooks(object).next().is_none() {
        vec![ManifestPart::root().below(&["webhooks"])]
    } else {
        let part = |(index, webhook)| ManifestPart {
            pointer: format!("/webhooks/{index}"),
            managed: webhook_path(webhook),
        };
        webhooks(object).enumerate().map(part).collect()
    }
}

/// The fields whose values the annotation records, whether the manifest sets them or not.
fn recorded_fields(manifest: &Manifest) -> Vec<ManifestPart> {
    let paths: &[&[&str]] = if has_webhooks(&manifest.id) {
        &[
            &["clientConfig", "caBundle"],
            &["failurePolicy"],
            &["rules"],
            &[SELECTORS[0]],
            &[SELECTORS[1]],
        ]
    } else if is_api_service(&manifest.id) {
        &[&["caBundle"]]
    } else if manifest.object["spec"]["conversion"]["webhook"].is_object() {
        &[&["webhook", "clientConfig", "caBundle"]]
    } else {
        &[]
    };
    let fields = |section: ManifestPart| paths.iter().map(move |names| section.below(names));
    sections(manifest).into_iter().flat_map(fields).collect()
}

/// Whether the result of [`leave_to_controller`] depends on the managedFields of the live object.
pub(crate) fn needs_managed_fields(manifest: &Manifest) -> bool {
    has_webhooks(&manifest.id)
        || is_api_service(&manifest.id) && manifest.object["spec"]["caBundle"].is_string()
}

/// Gives the object that is sent for a manifest its annotation.
pub(crate) fn record_applied_values(
    manifest: &Manifest,
    sent: &mut DynamicObject,
    live: Option<&DynamicObject>,
) {
    let fields = recorded_fields(manifest);
    if fields.is_empty() {
        return;
    }
    let set = fields
        .iter()
        .filter(|it| !it.is_left_empty(it.wanted(manifest)));
    let mut digests: Vec<String> = set.map(|it| it.digest(it.wanted(manifest))).collect();
    if let Some(live) = live {
        let switches = off_switches(&sent.data, live, |_| true).into_iter();
        let all = switches.map(|it| switch_digest(&it, live));
        digests.extend(all.filter(|it| is_recorded(it, live).unwrap_or(true)));
    }
    sent.annotations_mut()
        .insert(keys::APPLIED_VALUES.to_owned(), digests.join(","));
}

/// Removes the fields from a manifest whose values on the cluster stay. With [`FieldSelection::All`], it gets these
/// values instead.
pub(crate) fn leave_to_controller(
    sent: &mut Cow<'_, Manifest>,
    live: Option<&DynamicObject>,
    extent: FieldSelection,
) {
    let sections = sections(sent);
    if sections.is_empty() {
        return;
    }
    let mut omitted = Vec::new();
    for section in &sections {
        collect_empty_fields(section, section.wanted(sent), &mut omitted);
    }
    let mut cleared = Vec::new();
    if let Some(live) = live {
        let fields = recorded_fields(sent).into_iter();
        let (selectors, values): (Vec<_>, Vec<_>) = fields.partition(ManifestPart::is_selector);
        omitted.extend(values.into_iter().filter(|it| is_replaced(it, sent, live)));
        cleared.extend(
            selectors
                .into_iter()
                .filter(|it| is_dropped(it, sent, live)),
        );
    }
    omitted.iter().for_each(|it| it.set(sent, Value::Null));
    cleared.iter().for_each(|it| it.set(sent, json!({})));
    if let Some(live) = live.filter(|_| extent == FieldSelection::All) {
        let off = off_switches(&sent.object, live, |_| true);
        for section in &sections {
            copy_missing_fields(section, sent, live, &off);
        }
    }
}

/// A selector is one value, so an empty label in it means something.
fn collect_empty_fields(part: &ManifestPart, value: &Value, found: &mut Vec<ManifestPart>) {
    for (name, value) in value.as_object().into_iter().flatten() {
        let field = part.below(&[name]);
        if field.is_left_empty(value) {
            found.push(field);
        } else if !field.is_selector() {
            collect_empty_fields(&field, value, found);
        }
    }
}

fn copy_missing_fields(
    part: &ManifestPart,
    sent: &mut Cow<'_, Manifest>,
    live: &DynamicObject,
    off: &[OffSwitch],
) {
    let (wanted, found) = (part.wanted(sent), part.found(live));
    if wanted.is_null() || *wanted == json!([]) {
        if !found.is_null() && !off.iter().any(|it| it.path.starts_with(&part.managed)) {
            part.set(sent, found.clone());
        }
    } else if !part.is_selector() {
        for name in found.as_object().into_iter().flat_map(|it| it.keys()) {
            copy_missing_fields(&part.below(&[name]), sent, live, off);
        }
    }
}

/// Whether somebody else has replaced a value of the manifest with one that stays.
fn is_replaced(field: &ManifestPart, manifest: &Manifest, live: &DynamicObject) -> bool {
    let (wanted, found) = (field.wanted(manifest), field.found(live));
    let may_stay = match field.name() {
        _ if wanted == found || field.is_left_empty(wanted) || field.is_left_empty(found) => false,
        "failurePolicy" => found == "Fail",
        "rules" => covers_rules(found, wanted),
        _ => true,
    };
    let manager = |entry: &ManagedFieldsEntry| entry.manager.clone().unwrap_or_default();
    let owners: Vec<String> = owners_of(live, &field.managed).map(manager).collect();
    if !may_stay || owners.is_empty() || owners.iter().any(|it| it == FIELD_MANAGER) {
        return false;
    }
    // A tool that installs a certificate also installs its key, which the hub reverts. A Job that injects one patches.
    let is_author = |manager: &String| match field.name() {
        "rules" => is_user_tool(manager),
        _ => is_certificate(wanted) && is_user_tool(manager) && manager != "kubectl-patch",
    };
    !owners.iter().all(is_author)
        && (has_hash_of(live, manifest) || is_recorded(&field.digest(wanted), live).unwrap_or(true))
}

fn is_certificate(value: &Value) -> bool {
    let text = value.as_str().and_then(decode_base64_text);
    text.is_some_and(|it| it.contains("-----BEGIN CERTIFICATE-----"))
}

/// Whether a new version drops a selector. A controller that has added to it owns all of it, so it would stay.
fn is_dropped(selector: &ManifestPart, manifest: &Manifest, live: &DynamicObject) -> bool {
    let wanted = selector.wanted(manifest);
    selector.is_left_empty(wanted)
        && is_outdated(live, manifest)
        && is_recorded(&selector.digest(wanted), live).unwrap_or(wanted.is_object())
}

#[cfg(test)]
mod tests;
