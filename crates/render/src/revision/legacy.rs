//! The `status.digest` of an AppliedWork, which earlier releases read and write. Never change this format:
//! `DIGEST/UID/INDEX/HASH/BINDING/GENERATION/taking/SERIAL.COUNTS.CONTENT`.
//!
//! A part that doesn't apply is empty, or left out if no other follows. The first releases wrote only the digest.

use windlass_api::extension::work::{AppliedCounts, AppliedRevision, AppliedVersion};

const TAKING: &str = "taking";

pub(super) fn format_status_digest(version: &AppliedVersion) -> String {
    let mut parts = vec![version.digest.clone().unwrap_or_default()];
    if let Some(it) = &version.revision {
        parts.push(format!(
            "{}/{}/{}/{}/{}",
            it.placement_uid, it.index, it.hash, it.binding_uid, it.binding_generation
        ));
    }
    parts.extend(version.taking_over.then(|| TAKING.to_owned()));
    if let Some(it) = &version.replica_counts {
        parts.extend((!version.taking_over).then(String::new));
        parts.push(format!("{}.{}.{}", it.serial, it.digest, it.content_digest));
    }
    parts.join("/")
}

/// If the index is missing or invalid, the version has no revision.
pub(super) fn parse_status_digest(text: &str) -> AppliedVersion {
    let mut parts = text.split('/');
    let [
        digest,
        placement,
        index,
        hash,
        binding,
        generation,
        taking,
        counts,
    ] = std::array::from_fn(|_| parts.next().unwrap_or_default());
    AppliedVersion {
        digest: (!digest.is_empty()).then(|| digest.to_owned()),
        revision: index.parse().ok().map(|index| AppliedRevision {
            placement_uid: placement.to_owned(),
            index,
            hash: hash.to_owned(),
            binding_uid: binding.to_owned(),
            binding_generation: generation.parse().unwrap_or_default(),
        }),
        taking_over: taking == TAKING,
        replica_counts: parse_counts(counts),
    }
}

fn parse_counts(text: &str) -> Option<AppliedCounts> {
    let mut parts = text.split('.');
    Some(AppliedCounts {
        serial: parts.next()?.parse().ok()?,
        digest: parts.next()?.to_owned(),
        content_digest: parts.next()?.to_owned(),
    })
}
