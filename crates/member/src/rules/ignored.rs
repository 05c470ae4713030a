//! Fields that are left to the cluster: the hub sets them when it creates an object, and never again.
//!
//! The placement (`ignoreDifferences`) and annotations of the manifest name them, by JSON pointer or by field manager.
//! They also include the replicas of a workload with an autoscaler, whether the autoscaler is placed, too, or exists
//! only on the cluster. The manifest gets the cluster's own value for such a field before it is compared or sent. The
//! server would remove an omitted field.

use std::borrow::Cow;
use std::collections::{BTreeSet, HashSet};

use kube::core::DynamicObject;
use serde_json::{Value, json};
use windlass_api::placement::IgnoredDifferences;
use windlass_api::registry::keys::{DIVIDE_REPLICAS, IGNORE_FIELD_MANAGERS, IGNORE_FIELDS};
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::replicas::{autoscaler_target, covers, divided_field};
use windlass_objects::{ObjectId, config, ignore_rules};
use windlass_status::digest::Digest;

use crate::rules::field_path::{self, FieldSelection};
use crate::rules::filled::omit_cluster_filled_fields;
use crate::rules::kept_keys;
use crate::rules::marks::{FIELD_MANAGER, as_json, is_outdated, normalize_string_data};
use crate::rules::ownership::owned_fields;
use crate::rules::schema::Schema;

/// The field that an autoscaler changes.
pub(crate) const REPLICAS: &str = "/spec/replicas";

/// The fields of one object that are left to the cluster.
#[derive(Clone, Debug, Default)]
pub(crate) struct IgnoredFields {
    pub pointers: BTreeSet<String>,
    pub managers: BTreeSet<String>,
    /// An autoscaler that exists only on the cluster changes the replicas.
    pub is_scaled: bool,
}

impl IgnoredFields {
    /// Collects the ignored fields from a manifest's annotations, the placement's rules, and placed autoscalers.
    pub(crate) fn of(
        manifest: &Manifest,
        rules: &[IgnoredDifferences],
        scaled: &HashSet<ManifestId>,
    ) -> Self {
        let listed = |key: &str| {
            let text = manifest.object["metadata"]["annotations"][key].as_str();
            let entries = text.unwrap_or_default().split([',', '\n']).map(str::trim);
            entries
                .filter(|entry| !entry.is_empty())
                .map(str::to_owned)
                .collect()
        };
        let mut all = Self {
            pointers: listed(IGNORE_FIELDS),
            managers: listed(IGNORE_FIELD_MANAGERS),
            is_scaled: false,
        };
        let id = ObjectId::of(&manifest.object);
        for rule in rules.iter().filter(|rule| ignore_rules::matches(rule, &id)) {
            all.pointers.extend(rule.json_pointers.iter().cloned());
            all.managers
                .extend(rule.managed_fields_managers.iter().cloned());
        }
        if scaled.contains(&manifest.id.any_version()) {
            all.pointers.insert(REPLICAS.to_owned());
        }
        all
    }

    /// The error in the ignore rules, if any. The object must not be applied then, because the apply could overwrite
    /// the field that the user meant to ignore.
    pub(crate) fn rule_error(&self, manifest: &Manifest) -> Option<String> {
        if let Some(field) = divided_field(&manifest.object)
            && self.pointers.iter().any(|pointer| covers(pointer, field))
        {
            return Some(format!(
                "its replicas are divided, but an ignore rule or a placed autoscaler leaves {field} to the cluster; \
                 remove that, or the annotation {DIVIDE_REPLICAS}"
            ));
        }
        if self.managers.contains(FIELD_MANAGER) {
            return Some(format!(
                "field manager {FIELD_MANAGER} is the hub itself; remove it from managedFieldsManagers and from \
                 annotation {IGNORE_FIELD_MANAGERS}"
            ));
        }
        let invalid = self.pointers.iter().find(|text| !text.starts_with('/'))?;
        Some(format!(
            "annotation {IGNORE_FIELDS} contains {invalid:?}; use JSON pointers such as {REPLICAS}, separated by commas"
        ))
    }

    /// Whether the placement or the manifest names any fields.
    pub(crate) fn has_rules(&self) -> bool {
        !self.pointers.is_empty() || !self.managers.is_empty()
    }

    pub(crate) fn is_empty(&self) -> bool {
        !self.has_rules() && !self.is_scaled
    }

    /// Digest of a manifest together with the rules. AppliedWorks store it, so its forms must not change.
    pub(crate) fn digest(&self, manifest: Digest) -> Digest {
        match (self.pointers.is_empty(), self.managers.is_empty()) {
            (true, true) => manifest,
            (false, true) => Digest::of_json(&json!([manifest.to_string(), self.pointers])),
            (_, false) => {
                Digest::of_json(&json!([manifest.to_string(), self.pointers, self.managers]))
            }
        }
    }

    /// Digest of only the rules.
    pub(crate) fn rules_digest(&self) -> Digest {
        Digest::of_json(&json!([self.pointers, self.managers]))
    }

    /// The manifest with the live object's values in these fields. Its digest stays that of the original manifest.
    /// Field managers count only if `live` has its managedFields.
    pub(crate) fn with_live_values<'a>(
        &self,
        manifest: &'a Manifest,
        live: &DynamicObject,
        extent: FieldSelection,
    ) -> Cow<'a, Manifest> {
        let mut changed = omit_cluster_filled_fields(manifest, Some(live), extent);
        config::keep_marks(&mut changed, &live.data);
        if extent == FieldSelection::InManifest {
            let kept = kept_keys::pointers_to_keep(manifest, live, self.has_rules());
            kept_keys::copy_into_manifest(&kept, &mut changed, live);
        }
        if self.is_empty() {
            return changed;
        }
        let (mut changed, values) = (changed.into_owned(), as_json(live));
        changed.object = normalize_string_data(&manifest.id, changed.object);
        let pointers = self.pointers.iter().map(String::as_str);
        let divided = divided_field(&manifest.object);
        // An autoscaler does nothing while its target has no replicas, so only the share can start a standby.
        // That happens once per manifest, because KEDA sets 0 again.
        let is_idle = is_outdated(live, manifest)
            && divided.is_some_and(|it| live.data.pointer(it).is_some_and(|it| *it == 0));
        let pointers =
            pointers.chain((self.is_scaled && !is_idle).then(|| divided.unwrap_or(REPLICAS)));
        let mut paths: Vec<_> = pointers
            .map(|pointer| match pointer.strip_prefix("/stringData") {
                Some(key) if manifest.id.kind == "Secret" => format!("/data{key}"),
                _ => pointer.to_owned(),
            })
            .flat_map(|pointer| field_path::expand_wildcards(&pointer, &changed.object, &values))
            .map(|pointer| field_path::parse_pointer(&pointer))
            .collect();
        let owned = owned_fields(live, |entry| {
            entry
                .manager
                .as_ref()
                .is_some_and(|name| self.managers.contains(name))
        });
        if !owned.is_empty() {
            let all = Value::Object(owned_fields(live, |entry| entry.manager.is_some()));
            paths.extend(field_path::managed_field_paths(
                &owned,
                &all,
                &changed.object,
                &values,
                extent,
            ));
        }
        let schema = Schema::of(&manifest.id);
        for path in paths {
            field_path::copy_live_value(schema, "", &path, &mut changed.object, &values);
        }
        // A rule for the annotations of a Pod template must not stop its restarts.
        if let Some(checksum) = config::checksum_in(&manifest.object) {
            config::set_checksum(&mut changed.object, Some(checksum));
        }
        Cow::Owned(changed)
    }
}

/// The targets of the autoscalers among some manifests, in any version.
pub fn scaled<'a>(manifests: impl Iterator<Item = &'a Manifest>) -> HashSet<ManifestId> {
    manifests
        .filter_map(|manifest| autoscaler_target(&manifest.object))
        .collect()
}

/// Digest of an object without its replicas, if it has any.
#[must_use]
pub fn without_replicas(object: &Value) -> Option<Digest> {
    object.pointer(REPLICAS)?;
    let mut object = object.clone();
    object.get_mut("spec")?.as_object_mut()?.remove("replicas");
    Some(Digest::of_json(&object))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn ignored_fields_are_sent_with_their_live_values() {
        #[rustfmt::skip]
        let rows = [
            (
                "/data/theirs",
                json!({"data": {"ours": "1", "theirs": "1"}}),
                json!({"data": {"ours": "1", "theirs": "2"}}),
            ),
            ("/data/theirs", json!({"data": {"ours": "1"}}), json!({"data": {"ours": "1", "theirs": "2"}})),
            ("/data/theirs", json!({}), json!({"data": {"theirs": "2"}})),
            ("/data/gone", json!({"data": {"gone": "1"}}), json!({"data": {}})),
            ("/data/gone", json!({}), json!({})),
            (
                "/metadata/annotations/a~1b",
                json!({"metadata": {"name": "c"}}),
                json!({"metadata": {"name": "c", "annotations": {"a/b": "2"}}}),
            ),
            ("/items/0/size", json!({"items": [{"size": 1}]}), json!({"items": [{"size": 2}]})),
            ("/items/0/size", json!({"items": []}), json!({"items": []})),
            ("/items/*/size", json!({"items": [{"size": 1}]}), json!({"items": [{"size": 2}]})),
            ("/items/*", json!({"items": []}), json!({"items": [{"size": 2}]})),
            ("/data/*", json!({"data": {"ours": "1"}}), json!({"data": {"ours": "9", "theirs": "2"}})),
            ("/*/theirs", json!({}), json!({"data": {"theirs": "2"}})),
        ];
        let live = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c", "annotations": {"a/b": "2"}},
            "data": {"ours": "9", "theirs": "2"}, "items": [{"size": 2}]});
        let live: DynamicObject = serde_json::from_value(live).unwrap();
        for (field, object, expected) in rows {
            let manifest = Manifest::of_snapshot(object.clone());
            let ignored = IgnoredFields {
                pointers: [field.to_owned()].into(),
                ..IgnoredFields::default()
            };
            let sent = ignored.with_live_values(&manifest, &live, FieldSelection::InManifest);
            assert_eq!(sent.object, expected, "{field} of {object}");
        }
    }

    /// The containers to send with an ignore annotation. On the cluster, `injector` has put a sidecar first, and
    /// `tuner` has changed the image of the app.
    fn containers(key: &str, rules: &str, extent: FieldSelection) -> Value {
        let manifest = Manifest::of_snapshot(json!({"apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": "p", "annotations": {key: rules}},
            "spec": {"containers": [{"name": "app", "image": "1"}]}}));
        let owns = |manager: &str, name: &str, fields: Value| {
            let item = format!(r#"k:{{"name":"{name}"}}"#);
            json!({"manager": manager, "fieldsV1": {"f:spec": {"f:containers": {item: fields}}}})
        };
        let live = json!({
            "metadata": {"managedFields": [
                owns("injector", "sidecar", json!({".": {}, "f:name": {}, "f:image": {}})),
                owns("tuner", "app", json!({"f:image": {}, "f:tty": {}}))]},
            "spec": {"containers": [{"name": "sidecar", "image": "s"}, {"name": "app", "image": "2", "tty": true}]}});
        let live = serde_json::from_value(live).unwrap();
        let ignored = IgnoredFields::of(&manifest, &[], &HashSet::new());
        ignored.with_live_values(&manifest, &live, extent).object["spec"]["containers"].clone()
    }

    #[test]
    fn ignore_rules_match_list_items_by_merge_key() {
        use FieldSelection::{All, InManifest};
        let app = |image: &str| json!([{"name": "app", "image": image}]);
        let both =
            json!([{"name": "sidecar", "image": "s"}, {"name": "app", "image": "2", "tty": true}]);
        #[rustfmt::skip]
        let rows = [
            (IGNORE_FIELDS, "/spec/containers/0/image", InManifest, app("2")),
            (IGNORE_FIELDS, "/spec/containers/1", InManifest, app("1")),
            (IGNORE_FIELDS, "/x/0/y, /spec/containers/0/name/z,", InManifest, app("1")),
            (IGNORE_FIELD_MANAGERS, "nobody", All, app("1")),
            (IGNORE_FIELD_MANAGERS, "tuner, injector", InManifest, app("2")),
            (IGNORE_FIELD_MANAGERS, "tuner\ninjector\n", All, both),
        ];
        for (key, rules, extent, expected) in rows {
            assert_eq!(containers(key, rules, extent), expected, "{rules}");
        }
    }

    #[test]
    fn ignore_rules_skip_unrelated_list_items_and_map_entries() {
        let object = json!({"apiVersion": "v1", "kind": "Pod", "containers": [{"name": "new", "image": "1"}],
            "filled": {"k": "new"}, "empty": {"k": "new"}});
        let live = json!({"containers": [{"name": "sidecar", "image": "s"}], "filled": {"k": "old"}, "empty": {},
            "metadata": {"managedFields": [{"manager": "tuner", "fieldsV1": {"f:filled": {}, "f:empty": {}}},
                {"manager": FIELD_MANAGER, "fieldsV1": {"f:filled": {"f:k": {}}}}]}});
        let ignored = IgnoredFields {
            pointers: ["/containers/0/image".to_owned()].into(),
            managers: ["tuner".to_owned()].into(),
            is_scaled: false,
        };
        let (manifest, live) = (
            Manifest::of_snapshot(object),
            serde_json::from_value(live).unwrap(),
        );
        assert_eq!(
            ignored
                .with_live_values(&manifest, &live, FieldSelection::All)
                .object,
            manifest.object
        );
    }

    #[test]
    fn string_data_does_not_overwrite_an_ignored_key() {
        let manifest = Manifest::of_snapshot(
            json!({"apiVersion": "v1", "kind": "Secret", "stringData": {"k": "a"}}),
        );
        let live = serde_json::from_value(json!({"metadata": {}, "data": {"k": "Yg=="}})).unwrap();
        for pointer in ["/data/k", "/stringData/k"] {
            let ignored = IgnoredFields {
                pointers: [pointer.to_owned()].into(),
                ..IgnoredFields::default()
            };
            let sent = ignored.with_live_values(&manifest, &live, FieldSelection::InManifest);
            assert_eq!(
                sent.object,
                json!({"apiVersion": "v1", "kind": "Secret", "data": {"k": "Yg=="}})
            );
        }
    }
}
