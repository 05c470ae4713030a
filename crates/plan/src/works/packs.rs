//! Packs: compressed Works for the Windlass agent. Their one manifest is a storage format. Pure.

use std::io::Read;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use kube_core::ResourceExt;
use serde_json::{Value, json};
use windlass_api::pull::Work;
use windlass_api::registry::keys;
use windlass_objects::manifest::Manifest;

/// A pack's `Group::part` is this offset plus the number in the pack's name. No snapshot has that many parts.
pub(super) const FIRST_PART: usize = 1 << 30;
/// Hexadecimal digits of the number in a pack's name.
pub(super) const DIGITS: usize = 7;
/// Zstandard's level. Higher ones save only another 3%.
const LEVEL: i32 = 9;
/// The most bytes that a pack may expand to.
const EXPANDED: u64 = 16 << 20;

/// The usual name of a pack's Work.
pub(super) fn name(base: &str, part: usize) -> String {
    format!("{base}-pack-{:0DIGITS$x}", part - FIRST_PART)
}

/// The one manifest of a pack's Work. Objects that compression would make larger are stored as they are.
#[must_use]
pub fn pack(manifests: &[Arc<Manifest>]) -> Value {
    let objects = Vec::from_iter(manifests.iter().map(|it| &it.object));
    let names = Vec::from_iter(manifests.iter().map(|it| it.id.to_string()));
    let mut pack = json!({
        "apiVersion": keys::PACK_API_VERSION,
        "kind": "Pack",
        "metadata": { "name": "objects" },
        "names": names,
    });
    let compressed = serde_json::to_vec(&objects).ok().and_then(|plain| {
        let text = STANDARD.encode(zstd::bulk::compress(&plain, LEVEL).ok()?);
        (text.len() < plain.len()).then_some(text)
    });
    match compressed {
        Some(text) => pack["zstd"] = text.into(),
        None => pack["objects"] = json!(objects),
    }
    pack
}

/// The objects in the manifests of a pack's Work; none if those are not from [`pack`].
pub(super) fn unpack(manifests: Vec<Value>) -> Option<Vec<Value>> {
    let [mut pack] = <[Value; 1]>::try_from(manifests).ok()?;
    if let Some(Value::Array(objects)) = pack.get_mut("objects").map(Value::take) {
        return Some(objects);
    }
    let bytes = STANDARD.decode(pack["zstd"].as_str()?).ok()?;
    let (decoder, mut plain) = (zstd::Decoder::with_buffer(&*bytes).ok()?, Vec::new());
    decoder.take(EXPANDED).read_to_end(&mut plain).ok()?;
    serde_json::from_slice(&plain).ok()
}

/// The objects that any Work holds; none if it is a pack that can't be read.
#[must_use]
pub fn objects_of(work: Work) -> Option<Vec<Value>> {
    let is_packed = work.labels().contains_key(keys::PACKED);
    let manifests = work.spec.workload.and_then(|it| it.manifests);
    let manifests = manifests.into_iter().flatten().map(|it| it.0).collect();
    match is_packed {
        true => unpack(manifests),
        false => Some(manifests),
    }
}
