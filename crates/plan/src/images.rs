//! The images of a version, and how people are told which ones change.

mod query;

use std::collections::BTreeSet;
use std::fmt;

use serde_json::{Value, json};
use windlass_api::placement::ImageSet;
use windlass_api::text;
use windlass_objects::app_overrides::is_override;
use windlass_objects::hooks::Hook;
use windlass_objects::manifest::Manifest;
use windlass_status::digest::Digest;

pub use self::query::ImageQuery;

/// Kinds whose fields are a user's data or a schema, whatever they are called.
const OPAQUE: [&str; 3] = ["Secret", "ConfigMap", "CustomResourceDefinition"];
/// Fields whose keys are a user's own.
const LABELS: [&str; 5] = [
    "labels",
    "annotations",
    "matchLabels",
    "nodeSelector",
    "selector",
];
/// Maximum length of an image's name.
const LONGEST: usize = 512;
/// Maximum number of images that a text names.
const NAMED: usize = 5;

/// Stands for a cluster's name in an image, as it does in an override.
const CLUSTER_NAME: &str = "${MEMBER-CLUSTER-NAME}";

/// Hexadecimal digits in the ID of an image set.
const ID_LENGTH: usize = 12;

pub type Images = BTreeSet<String>;

/// The values of all fields `image` in these objects, and in those of their envelopes.
pub fn images_in_objects<'a>(objects: impl IntoIterator<Item = &'a Value>) -> Images {
    let mut found = Images::new();
    objects
        .into_iter()
        .for_each(|it| collect_images(it, &mut found));
    found
}

/// The images of a manifest, unless it is a hook that only runs for a moment.
#[must_use]
pub fn images_that_stay(manifest: &Manifest) -> Images {
    match Hook::from_manifest(manifest).is_some_and(|it| it.is_transient()) {
        true => Images::new(),
        false => images_in_objects([&manifest.object]),
    }
}

pub(crate) fn image_set(images: Images) -> ImageSet {
    let id = Digest::of_json(&json!(images)).short(ID_LENGTH);
    ImageSet {
        id,
        images: Vec::from_iter(images),
    }
}

/// The set for the images of a cluster. Clusters share it even if overrides put their names into images. `stored`
/// returns the images before overrides.
#[must_use]
pub fn image_set_of_cluster(
    images: Images,
    cluster: &str,
    stored: impl FnOnce() -> Images,
) -> ImageSet {
    if !images.iter().any(|it| it.contains(cluster)) {
        return image_set(images);
    }
    let stored = stored();
    let general = |image: String| match stored.contains(&image) {
        true => image,
        false => image.replace(cluster, CLUSTER_NAME),
    };
    let mut all = Images::new();
    all.extend(images.into_iter().map(general));
    image_set(all)
}

/// Whether an entry of an image set means another image on each cluster.
#[must_use]
pub fn depends_on_cluster(image: &str) -> bool {
    image.contains(CLUSTER_NAME)
}

/// The image that an entry of an image set means on a cluster.
#[must_use]
pub fn expand_cluster_name(image: &str, cluster: &str) -> String {
    image.replace(CLUSTER_NAME, cluster)
}

/// The images that the patches of an override's rule set.
pub(crate) fn images_in_override_rule(rule: &Value) -> Images {
    let mut found = Images::new();
    for patch in rule["jsonPatchOverrides"].as_array().into_iter().flatten() {
        match patch["path"].as_str().filter(|it| it.starts_with("/spec")) {
            Some(path) if path.ends_with("/image") => {
                found.extend(valid_image_name(&patch["value"]));
            }
            Some(_) => collect_images(&patch["value"], &mut found),
            None => {}
        }
    }
    found
}

fn collect_images(value: &Value, found: &mut Images) {
    match value {
        Value::Object(_) if OPAQUE.iter().any(|kind| value["kind"] == *kind) => {}
        Value::Object(_) if is_override(value) => {
            let rules = value["spec"]["policy"]["overrideRules"].as_array();
            found.extend(
                rules
                    .into_iter()
                    .flatten()
                    .flat_map(images_in_override_rule),
            );
        }
        Value::Object(fields) => {
            found.extend(valid_image_name(&value["image"]));
            // An image volume.
            found.extend(valid_image_name(&value["image"]["reference"]));
            let nested = fields
                .iter()
                .filter(|(name, _)| !LABELS.contains(&name.as_str()));
            nested.for_each(|(_, it)| collect_images(it, found));
        }
        Value::Array(items) => items.iter().for_each(|it| collect_images(it, found)),
        _ => {}
    }
}

fn valid_image_name(value: &Value) -> Option<String> {
    let is_name =
        |it: &&str| (1..=LONGEST).contains(&it.len()) && it.bytes().all(|it| it.is_ascii_graphic());
    value.as_str().filter(is_name).map(str::to_owned)
}

/// The name of an image without its tag and digest.
fn repository(image: &str) -> &str {
    let name = image.split('@').next().unwrap_or(image);
    let tagged = name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/'));
    tagged.map_or(name, |(repository, _)| repository)
}

/// An image that is new or gone. It prints as `web:1 -> web:2`, for example.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ImageChange {
    Replaced { old: String, new: String },
    Added(String),
    Removed(String),
}

impl fmt::Display for ImageChange {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Replaced { old, new } => write!(out, "{old} -> {new}"),
            Self::Added(image) => out.write_str(image),
            Self::Removed(image) => write!(out, "no longer {image}"),
        }
    }
}

/// One entry for each image that is new or gone.
#[must_use]
pub fn image_changes(old: &Images, new: &Images) -> Vec<ImageChange> {
    let mut gone = Vec::from_iter(old.difference(new).cloned());
    let mut changes = Vec::new();
    for new in new.difference(old).cloned() {
        let before = gone
            .iter()
            .position(|it| repository(it) == repository(&new));
        changes.push(match before.map(|at| gone.remove(at)) {
            Some(old) => ImageChange::Replaced { old, new },
            None => ImageChange::Added(new),
        });
    }
    changes.extend(gone.into_iter().map(ImageChange::Removed));
    changes
}

/// The changes in one sentence.
pub(crate) fn describe_changes(changes: &[ImageChange]) -> String {
    match &*Vec::from_iter(changes.iter().map(ToString::to_string)) {
        [] => "No image changes".to_owned(),
        all => format!("Images: {}", text::some_of(all, NAMED)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clusters_share_a_set_although_an_override_puts_their_names_into_an_image() {
        let stored = || Images::from(["web:1".to_owned(), "db:1".to_owned()]);
        let sets = ["east", "web"].map(|cluster| {
            let own = format!("{cluster}.example/db:1");
            let set =
                image_set_of_cluster([own.clone(), "web:1".to_owned()].into(), cluster, stored);
            let images = set.images.iter().map(|it| expand_cluster_name(it, cluster));
            assert_eq!(Vec::from_iter(images), [&*own, "web:1"]);
            set
        });
        assert_eq!(sets[0], sets[1]);
    }

    #[test]
    fn images_come_from_workloads_and_envelopes_but_not_from_data() {
        let pod =
            |image: &str| json!({"kind": "Pod", "spec": {"initContainers": [{"image": image}]}});
        let secret = json!({"kind": "Secret", "data": {"image": "c2VjcmV0"}});
        let envelope = json!({"kind": "ResourceEnvelope", "data": {"a": pod("db:1"), "b": secret}});
        let found = images_in_objects([&pod("web:1"), &envelope, &secret, &pod("two words")]);
        assert_eq!(Vec::from_iter(found), ["db:1", "web:1"]);
    }

    #[test]
    fn an_image_volume_has_an_image_but_a_label_does_not() {
        let pod = json!({"kind": "Pod", "metadata": {"labels": {"image": "backend"}},
            "spec": {"volumes": [{"image": {"reference": "model:7"}}]}});
        assert_eq!(Vec::from_iter(images_in_objects([&pod])), ["model:7"]);
    }

    #[test]
    fn an_override_names_the_images_that_it_sets() {
        let patches = json!([
            {"path": "/spec/template/spec/containers/0/image", "value": "web:2"},
            {"path": "/spec/template/spec/containers/-", "value": {"image": "proxy:1"}},
            {"path": "/data/image", "value": "c2VjcmV0"},
        ]);
        let rule = json!({"jsonPatchOverrides": patches});
        assert_eq!(
            Vec::from_iter(images_in_override_rule(&rule)),
            ["proxy:1", "web:2"]
        );
        let own = json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ResourceOverride",
            "spec": {"policy": {"overrideRules": [rule]}}});
        let envelope = json!({"kind": "ResourceEnvelope", "data": {"a": own}});
        assert_eq!(
            Vec::from_iter(images_in_objects([&envelope])),
            ["proxy:1", "web:2"]
        );
    }

    #[test]
    fn a_change_pairs_images_of_the_same_repository() {
        let set = |text: &str| text.split_whitespace().map(str::to_owned).collect();
        for (old, new, expected) in [
            ("web:1 db:1", "web:1 db:1", "No image changes"),
            ("web:1 db:1", "web:2 db:1", "Images: web:1 -> web:2"),
            ("", "web:1", "Images: web:1"),
            (
                "r:5000/a r:5000/b",
                "r:5000/a@sha256:1",
                "Images: no longer r:5000/b, r:5000/a -> r:5000/a@sha256:1",
            ),
        ] {
            assert_eq!(
                describe_changes(&image_changes(&set(old), &set(new))),
                expected
            );
        }
    }
}
