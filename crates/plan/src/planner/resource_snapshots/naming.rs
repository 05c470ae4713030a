//! Which name a version gets (docs/reference/versions.md).
//!
//! The name and the content are in different objects, and either can change alone. So a name counts once. The latest
//! master records the name that was last seen with its content, and other content doesn't get that name.
//!
//! | content | name | result |
//! |---|---|---|
//! | new | new | the new version has the name |
//! | new | seen | the name of an earlier version with that content, or else only the revision, marked as changed |
//! | the same | new | the name is recorded as seen; a version that has no name of its own gets it |

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use kube_core::ResourceExt;
use serde_json::{Value, json};
use windlass_api::addon::Addon;
use windlass_api::labels;
use windlass_api::registry::condition_types::RENDERED;
use windlass_api::registry::keys;
use windlass_api::scoped::{Placement, SnapshotMeta};
use windlass_api::version::{
    AddonRenderName, CHANGED, DIRTY, SIGNATURE_KEYS, Signature, VersionName, chart_versions,
};
use windlass_status::conditions::is_true;
use windlass_status::digest::Digest;

use crate::planner::observed_state::ObservedState;
use crate::selection::listed::AppEnvelopeList;
use crate::selection::renders::identity;
use crate::snapshots::{Groups, annotation};

type Annotations = BTreeMap<String, String>;

/// Digits of each digest in a record.
const DIGITS: usize = 12;

fn short_digest(value: &Value) -> String {
    Digest::of_json(value).short(DIGITS)
}

/// What an Addon says about its render.
#[must_use]
pub fn addon_render_name(addon: &Addon) -> AddonRenderName {
    let status = addon.status.as_ref();
    let is_current = status.is_some_and(|it| {
        it.observed_generation == addon.metadata.generation
            && is_true(it.conditions.as_deref().unwrap_or_default(), RENDERED)
    });
    let envelopes = status.and_then(|it| it.envelopes.as_deref());
    AddonRenderName {
        addon: addon.name_any(),
        render: envelopes.map(|it| identity(it).to_string()),
        chart_version: status.and_then(|it| it.version.clone()),
        signature: Signature::from_annotations(addon.annotations()),
        is_current,
    }
}

/// The value of [`keys::PLACED_CONTENT`]: what one run of `windlass place` has written together.
#[derive(PartialEq, Eq)]
struct PlaceStamp {
    envelopes: String,
    revision: String,
    details: String,
}

impl PlaceStamp {
    fn of(placement: &Placement, name: &VersionName) -> Self {
        let selectors = placement.spec.resource_selectors.iter();
        let lists = selectors.filter_map(AppEnvelopeList::of);
        let lists = lists.map(|it| json!([it.digests, it.secret_sources]));
        Self {
            envelopes: short_digest(&lists.collect()),
            revision: short_digest(&json!(name.revision)),
            details: short_digest(&json!([name.author, name.message, name.link])),
        }
    }

    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split('-').map(str::to_owned);
        Some(Self {
            envelopes: parts.next()?,
            revision: parts.next()?,
            details: parts.next()?,
        })
    }
}

/// The value of [`keys::PLACED_CONTENT`] for a placement that has its envelopes and its name.
#[must_use]
pub fn place_stamp(placement: &Placement) -> String {
    let name = Signature::from_annotations(placement.annotations()).name;
    let it = PlaceStamp::of(placement, &name);
    format!("{}-{}-{}", it.envelopes, it.revision, it.details)
}

/// The value of [`keys::LAST_NAME`]: digests of what was last seen with a content. Each is empty if there was nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NameRecord {
    name: String,
    user: String,
    stamp: String,
}

impl NameRecord {
    fn of_master(master: &SnapshotMeta) -> Self {
        let text = annotation(master, keys::LAST_NAME).unwrap_or_default();
        let mut parts = text.split('-').map(str::to_owned);
        let mut next = || parts.next().unwrap_or_default();
        Self {
            name: next(),
            user: next(),
            stamp: next(),
        }
    }

    fn text(&self) -> Option<String> {
        (*self != Self::default()).then(|| format!("{}-{}-{}", self.name, self.user, self.stamp))
    }
}

/// How a name relates to the last run of `windlass place`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum NameOrigin {
    /// That run has written the name and the envelopes.
    Place,
    /// That run has written the name, but other envelopes.
    EarlierPlace,
    Tool,
}

/// The name that a placement or its Addons have now.
pub struct OfferedName {
    signature: Signature,
    origin: NameOrigin,
    pub record: NameRecord,
}

impl OfferedName {
    /// `renders` is the content's [`keys::ADDON_RENDERS`]. None while it is unknown which name that content has.
    fn of(placement: &Placement, addons: &[AddonRenderName], renders: &str) -> Option<Self> {
        let mut named = addons.iter().filter(|it| !it.signature.is_empty());
        let Some(first) = named.clone().next() else {
            return Some(Self::of_placement(placement));
        };
        named
            .all(|it| it.is_current && it.is_among(renders) && it.signature == first.signature)
            .then(|| Self::new(first.signature.clone(), NameOrigin::Tool, None))
    }

    fn of_placement(placement: &Placement) -> Self {
        let mut signature = Signature::from_annotations(placement.annotations());
        let text = placement.annotations().get(keys::PLACED_CONTENT);
        let Some(stamp) = text.and_then(|it| PlaceStamp::parse(it)) else {
            return Self::new(signature, NameOrigin::Tool, None);
        };
        let now = PlaceStamp::of(placement, &signature.name);
        let is_same_name = stamp.revision == now.revision && stamp.details == now.details;
        let origin = match (is_same_name, stamp.envelopes == now.envelopes) {
            (true, true) => NameOrigin::Place,
            (true, false) => NameOrigin::EarlierPlace,
            (false, _) => NameOrigin::Tool,
        };
        // A tool that sets only the revision leaves the author of another commit behind.
        if stamp.revision != now.revision && stamp.details == now.details {
            let name = &mut signature.name;
            (name.author, name.message, name.link) = (None, None, None);
        }
        let mut offer = Self::new(signature, origin, text);
        // The record keeps the user, who would otherwise look new once somebody removes the stamp.
        if stamp.envelopes != now.envelopes {
            offer.signature.placed_by = None;
        }
        offer
    }

    fn new(signature: Signature, origin: NameOrigin, stamp: Option<&String>) -> Self {
        let digest = |text: Option<&String>| text.map(|it| short_digest(&json!(it)));
        let name = Some(&signature.name).filter(|it| **it != VersionName::default());
        Self {
            record: NameRecord {
                name: name.map(|it| short_digest(&json!(it))).unwrap_or_default(),
                user: digest(signature.placed_by.as_ref()).unwrap_or_default(),
                stamp: digest(stamp).unwrap_or_default(),
            },
            signature,
            origin,
        }
    }

    /// The name on offer for the content of the latest version.
    #[must_use]
    pub fn for_latest(observed: &ObservedState) -> Option<Self> {
        let renders = observed.groups.renders().unwrap_or_default();
        Self::of(&observed.placement, &observed.addon_names, renders)
    }

    /// Whether the name and its content are written one after the other, in any order.
    #[must_use]
    pub fn is_separate_from_content(&self) -> bool {
        self.origin == NameOrigin::Tool
    }

    /// Whether a master has recorded this name.
    #[must_use]
    pub fn is_seen_by(&self, master: &SnapshotMeta) -> bool {
        self.record == NameRecord::of_master(master)
    }

    fn is_new_name(&self, seen: &NameRecord) -> bool {
        match self.origin {
            NameOrigin::Place => self.record != *seen,
            NameOrigin::EarlierPlace => false,
            NameOrigin::Tool => self.record.name != seen.name,
        }
    }

    /// Whether this name says more about a content than the name that it has.
    fn replaces(&self, own: &VersionName, arrival: NameArrival) -> bool {
        let name = &self.signature.name;
        match own.revision.as_deref() {
            _ if *name == VersionName::default() => false,
            None => *own == VersionName::default(),
            Some(it) if it.ends_with(CHANGED) => arrival == NameArrival::AfterContent,
            Some(it) => {
                it.ends_with(DIRTY)
                    && self.origin == NameOrigin::Place
                    && name
                        .revision
                        .as_ref()
                        .is_some_and(|it| !it.ends_with(DIRTY))
            }
        }
    }

    /// The user, unless an earlier write has left the annotation behind.
    fn new_user(&self, seen: &NameRecord) -> Option<&String> {
        let is_new = match self.record.stamp.is_empty() {
            true => self.record.user != seen.user,
            false => self.record.stamp != seen.stamp,
        };
        self.signature.placed_by.as_ref().filter(|_| is_new)
    }
}

fn own_name(master: &SnapshotMeta) -> VersionName {
    Signature::from_annotations(master.annotations()).name
}

fn chart_version_of(addons: &[AddonRenderName], renders: &str) -> Option<String> {
    let known = addons.iter().filter(|it| it.is_among(renders));
    let known = known.filter_map(|it| Some((it.addon.as_str(), it.chart_version.as_deref()?)));
    chart_versions(&known.collect(), renders.split(',').count())
}

/// The annotations that name a new master. `content` has its other annotations.
pub(super) fn name_of_new_version(observed: &ObservedState, content: &Annotations) -> Annotations {
    let (placement, groups) = (&*observed.placement, &observed.groups);
    let value = |key: &str| content.get(key).map_or("", String::as_str);
    let (addons, renders) = (&observed.addon_names, value(keys::ADDON_RENDERS));
    let latest = groups.latest().and_then(|(_, it)| it.master.as_deref());
    let seen = latest.map(NameRecord::of_master).unwrap_or_default();
    let offer = OfferedName::of(placement, addons, renders);
    let mut name = match &offer {
        Some(offer) if offer.is_new_name(&seen) => offer.signature.name.clone(),
        Some(offer) => name_of_same_content(groups, value(labels::RESOURCE_HASH))
            .unwrap_or_else(|| offer.signature.name.changed()),
        None => VersionName::default(),
    };
    name.chart_version = chart_version_of(addons, renders);
    let user = offer.as_ref().and_then(|it| it.new_user(&seen));
    let record = offer.as_ref().map_or(&seen, |it| &it.record).text();
    let marks = [(keys::PLACED_BY, user), (keys::LAST_NAME, record.as_ref())];
    let marks = marks.into_iter();
    name.annotations()
        .chain(marks.filter_map(|(key, value)| Some((key, value?.as_str()))))
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .collect()
}

fn name_of_same_content(groups: &Groups, hash: &str) -> Option<VersionName> {
    let same = groups.iter().filter(|(_, it)| it.hash() == Some(hash));
    let names = same.filter_map(|(_, it)| it.master.as_deref().map(own_name));
    names.filter(|it| it.revision.is_some()).last()
}

/// When a name has arrived that no other content has followed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameArrival {
    /// Just now, so its content may still come.
    Recent,
    /// Right after the latest content.
    AfterContent,
    /// Without a change of the content.
    Alone,
}

/// The annotations of the latest master, if they must change. That master has the placement's current content.
#[must_use]
pub fn renamed_latest(
    observed: &ObservedState,
    offer: Option<&OfferedName>,
    arrival: NameArrival,
) -> Option<Annotations> {
    let groups = &observed.groups;
    let master = groups.latest()?.1.master.as_deref()?;
    let mut all = master.annotations().clone();
    let renders = groups.renders().unwrap_or_default();
    // Another chart version can have the same render.
    let addons = &observed.addon_names;
    if addons.iter().all(|it| it.is_among(renders)) {
        let version = chart_version_of(addons, renders);
        all.extend(version.map(|it| (keys::CHART_VERSION.to_owned(), it)));
    }
    if let Some(offer) = offer.filter(|_| arrival != NameArrival::Recent) {
        if offer.is_new_name(&NameRecord::of_master(master))
            && offer.replaces(&own_name(master), arrival)
        {
            // The user must not seem to have given a name that somebody else has written.
            let user = offer.signature.placed_by.as_ref();
            let user = user.filter(|it| {
                offer.origin == NameOrigin::Place && all.get(keys::PLACED_BY) == Some(it)
            });
            all.retain(|key, _| !SIGNATURE_KEYS.contains(&key.as_str()));
            all.extend(user.map(|it| (keys::PLACED_BY.to_owned(), it.clone())));
            let name = offer.signature.name.annotations();
            all.extend(name.map(|(key, value)| (key.to_owned(), value.to_owned())));
        }
        all.remove(keys::LAST_NAME);
        all.extend(
            offer
                .record
                .text()
                .map(|it| (keys::LAST_NAME.to_owned(), it)),
        );
    }
    (all != *master.annotations()).then_some(all)
}
