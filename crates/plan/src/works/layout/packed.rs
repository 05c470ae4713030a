//! Distributes a large version over packs ([`crate::works::packs`]). Pure.
//!
//! etcd stores a whole Work for each write. So a large version is spread over many small Works, and a change writes
//! only those that contain it. CustomResourceDefinitions get larger packs of their own: they rarely change, and they
//! compress much better together.
//!
//! A list that is too large is cut at the object whose name has the lowest hash, until each piece fits. So the cuts
//! stay where they are when objects change, come or go, and need no record.

use std::collections::BTreeSet;
use std::sync::Arc;

use windlass_objects::deletion::is_crd;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_status::digest::Digest;

use super::place_if_undeliverable;
use crate::works::agent::order::Place;
use crate::works::packs::{DIGITS, FIRST_PART};
use crate::works::plan::Group;

/// A version up to this size stays in plain Works. A change writes those twice: the spec, and then the status.
const PLAIN_BYTES: usize = 20 << 10;
/// The most JSON in a pack of several objects.
const PACK_BYTES: usize = 32 << 10;
/// The same for CustomResourceDefinitions, and for all objects of a very large version.
const LARGE_PACK_BYTES: usize = 1 << 20;
/// A version has at most about twice this many packs, because the desired state lists them all. Beyond that, packs
/// grow.
const MANY: usize = 128;

/// An object that goes into a pack.
struct PackEntry<'a> {
    position: usize,
    manifest: &'a Arc<Manifest>,
    bytes: usize,
    rank: Digest,
}

/// As [`super::layout`], with an empty head and packs. None if the version is small. `size` returns the bytes
/// of a manifest's JSON.
#[must_use]
pub fn layout(
    manifests: &[Arc<Manifest>],
    size: impl Fn(&Manifest) -> usize,
) -> Option<(Vec<Group>, Vec<Place>)> {
    let sizes = Vec::from_iter(manifests.iter().map(|it| size(it)));
    if sizes.iter().sum::<usize>() <= PLAIN_BYTES {
        return None;
    }
    let entry = |(position, manifest): (usize, _)| PackEntry {
        position,
        manifest,
        bytes: sizes[position],
        rank: identity_hash(&manifests[position].id),
    };
    let all = manifests.iter().enumerate().map(entry);
    let (definitions, others): (Vec<_>, Vec<_>) = all
        .filter(|it| it.manifest.problem.is_none())
        .partition(|it| is_crd(&it.manifest.id));
    let limit = (bytes_of(&others) / MANY).next_power_of_two();
    let mut packs = split_by_size(&definitions, LARGE_PACK_BYTES);
    packs.extend(split_by_size(
        &others,
        limit.clamp(PACK_BYTES, LARGE_PACK_BYTES),
    ));

    let group = |part, entries: &[PackEntry<'_>]| Group {
        part,
        envelope: None,
        manifests: entries.iter().map(|it| Arc::clone(it.manifest)).collect(),
    };
    let (mut groups, mut parts) = (vec![group(0, &[])], BTreeSet::new());
    let mut homes = vec![0; manifests.len()];
    for pack in packs {
        let hash = pack[0].rank.to_string();
        let mut part = FIRST_PART + usize::from_str_radix(&hash[..DIGITS], 16).unwrap_or_default();
        while !parts.insert(part) {
            part += 1;
        }
        pack.iter().for_each(|it| homes[it.position] = groups.len());
        groups.push(group(part, pack));
    }
    let place =
        |(it, home): (&Arc<Manifest>, _)| place_if_undeliverable(it).unwrap_or(Place::Work(home));
    Some((groups, manifests.iter().zip(homes).map(place).collect()))
}

fn identity_hash(id: &ManifestId) -> Digest {
    let namespace = id.namespace.as_deref().unwrap_or_default();
    let name = [&*id.group, &id.kind, namespace, &id.name].join("/");
    Digest::of_bytes(name.as_bytes())
}

fn bytes_of(entries: &[PackEntry<'_>]) -> usize {
    entries.iter().map(|it| it.bytes).sum()
}

/// Cuts a list into pieces that have at most `limit` bytes, or only one entry. No piece is empty.
fn split_by_size<'e, 'a>(entries: &'e [PackEntry<'a>], limit: usize) -> Vec<&'e [PackEntry<'a>]> {
    let (mut pieces, mut open) = (Vec::new(), vec![entries]);
    while let Some(piece) = open.pop().filter(|it| !it.is_empty()) {
        let at = (1..piece.len()).min_by_key(|at| piece[*at].rank);
        match at.filter(|_| bytes_of(piece) > limit) {
            Some(at) => open.extend([&piece[at..], &piece[..at]]),
            None => pieces.push(piece),
        }
    }
    pieces
}

#[cfg(test)]
mod tests;
