use proptest::prelude::*;
use serde_json::json;
use windlass_api::raw::stored_size;
use windlass_objects::revision::Known;

use super::*;
use crate::works::agent::order::{Part, Version};
use crate::works::packs::{name, pack, unpack};

const DEFINITION: &str = "CustomResourceDefinition";

fn object(kind: &str, name: &str, text: &str) -> Arc<Manifest> {
    let version = match kind {
        DEFINITION => "apiextensions.k8s.io/v1",
        _ => "v1",
    };
    let object =
        json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "text": text});
    Arc::new(Manifest::of_snapshot(object))
}

/// Objects with these sizes. Every fifth is a CustomResourceDefinition.
fn app(sizes: &[usize]) -> Vec<Arc<Manifest>> {
    let one = |(at, size): (usize, &usize)| {
        let kind = if at % 5 == 4 { DEFINITION } else { "ConfigMap" };
        object(kind, &format!("o-{at}"), &"x".repeat(*size))
    };
    sizes.iter().enumerate().map(one).collect()
}

fn size(manifest: &Manifest) -> usize {
    stored_size(&manifest.object)
}

/// The bytes in the packs of `after` that `before` lacks.
fn rewritten(before: &[Arc<Manifest>], after: &[Arc<Manifest>]) -> usize {
    let content = |it: &Group| {
        (
            it.part,
            Vec::from_iter(it.manifests.iter().map(|it| it.digest)),
        )
    };
    let known = Vec::from_iter(layout(before, size).unwrap().0.iter().map(content));
    let mut new = layout(after, size).unwrap().0;
    new.retain(|it| !known.contains(&content(it)));
    new.iter()
        .flat_map(|it| &it.manifests)
        .map(|it| size(it))
        .sum()
}

fn version_of(manifests: &[Arc<Manifest>], groups: &[Group], places: Vec<Place>) -> Version {
    let digest = Digest::of_bytes(b"");
    let mut version = Version::new(digest, manifests, places, Known::default());
    for group in groups {
        let mut part = Part::new(String::new(), digest, None);
        part.is_packed = group.is_pack();
        version.works.push(part);
    }
    version
}

#[test]
fn only_large_versions_are_packed() {
    for (sizes, is_packed) in [
        (vec![], false),
        (vec![1_000; 12], false),
        (vec![1_000; 24], true),
        (vec![30_000], true),
    ] {
        assert_eq!(layout(&app(&sizes), size).is_some(), is_packed, "{sizes:?}");
    }
}

#[test]
fn definitions_share_a_pack_without_other_objects() {
    let (groups, _) = layout(&app(&[50_000; 20]), size).unwrap();
    let has_definitions = |it: &&Group| it.manifests.iter().any(|it| is_crd(&it.id));
    let counts = groups
        .iter()
        .filter(has_definitions)
        .map(|it| it.manifests.len());
    assert_eq!(Vec::from_iter(counts), [4]);
}

#[test]
fn number_of_packs_stays_small_for_many_objects() {
    let (groups, _) = layout(&app(&[1_000; 20_000]), size).unwrap();
    assert!(groups.len() < 3 * MANY, "{}", groups.len());
}

#[test]
fn duplicates_and_refused_objects_keep_their_places() {
    let large = object("ConfigMap", "same", &"x".repeat(40_000));
    let manifests = [Arc::clone(&large), object("ConfigMap", "", ""), large];
    let (groups, places) = layout(&manifests, size).unwrap();
    assert!(matches!(
        places[..],
        [Place::Work(1), Place::Refused(_), Place::Work(2)]
    ));
    assert_ne!(name("app", groups[1].part), name("app", groups[2].part));
}

#[test]
fn incompressible_objects_are_stored_as_they_are() {
    let manifests = [object("Secret", "key", "u7Q")];
    let packed = pack(&manifests);
    assert_eq!(packed["objects"], json!([manifests[0].object]));
    assert_eq!(
        unpack(vec![packed]),
        Some(vec![manifests[0].object.clone()])
    );
}

/// The text is a storage format.
#[test]
fn stored_pack_can_be_read() {
    let stored = json!({"zstd": "KLUv/SAWsQAAW3sia2luZCI6IkNvbmZpZ01hcCJ9XQ=="});
    assert_eq!(
        unpack(vec![stored]),
        Some(vec![json!({"kind": "ConfigMap"})])
    );
}

#[test]
fn damaged_pack_is_not_read_as_empty() {
    let whole = pack(&app(&[5_000]));
    let text = whole["zstd"].as_str().unwrap();
    for manifests in [
        vec![],
        vec![json!({})],
        vec![json!({"zstd": ""})],
        vec![json!({"zstd": "not base64"})],
        vec![json!({"zstd": &text[..text.len() - 8]})],
        vec![whole.clone(), whole.clone()],
    ] {
        assert_eq!(unpack(manifests.clone()), None, "{manifests:?}");
    }
}

/// Otherwise, a tenant could hide any object from the hub's checks.
#[test]
fn pack_that_a_user_has_written_stays_one_object() {
    let manifests = [Arc::new(Manifest::of_snapshot(pack(&app(&[5_000]))))];
    let (groups, places) = super::super::layout(&manifests);
    let works = vec![vec![manifests[0].object.clone()]];
    let placed = version_of(&manifests, &groups, places)
        .assemble(works)
        .unwrap();
    assert_eq!(placed[0].manifest.id.kind, "Pack");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn agent_gets_every_object_in_its_order(sizes in prop::collection::vec(600..40_000_usize, 40..60)) {
        let manifests = app(&sizes);
        let (groups, places) = layout(&manifests, size).unwrap();
        let works = groups.iter().map(|it| Vec::from_iter(it.is_pack().then(|| pack(&it.manifests))));
        let placed = version_of(&manifests, &groups, places).assemble(works.collect()).unwrap();
        prop_assert!(placed.iter().map(|it| it.manifest.digest).eq(manifests.iter().map(|it| it.digest)));
    }

    #[test]
    fn small_edit_rewrites_about_one_pack(
        sizes in prop::collection::vec(600..8_000_usize, 60..200),
        at in 0..60_usize,
        text in "x{0,4000}",
    ) {
        let (before, at) = (app(&sizes), at - at % 5);
        let (mut changed, mut added, mut removed) = (before.clone(), before.clone(), before.clone());
        changed[at] = object("ConfigMap", &format!("o-{at}"), &text);
        added.insert(at, object("ConfigMap", "new", &text));
        removed.remove(at);
        prop_assert!(rewritten(&before, &changed) <= PACK_BYTES + text.len());
        prop_assert!(rewritten(&before, &added) <= 3 * PACK_BYTES);
        prop_assert!(rewritten(&before, &removed) <= 3 * PACK_BYTES);
    }
}
