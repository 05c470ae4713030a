//! How earlier selection rules stored the selected objects. The hub finds these forms in the snapshots of earlier
//! hubs, so that an upgrade alone makes no new versions.

use serde_json::Value;
use windlass_api::labels;
use windlass_api::scoped::SnapshotMeta;
use windlass_render::manifest::Manifest;
use windlass_status::digest::Digest;

use super::left_out::{LeftOut, Reason};
use super::rules::asks_for_token;
use super::written::Written;
use super::{admitted, authored, local};

/// The number of the current selection rules. The annotation [`labels::SELECTION_RULES`] of a snapshot contains the
/// number of its own.
pub const RULES: &str = "5";

/// Whether exactly the current rules have made a snapshot. [`Edition::Latest`] also covers number 4, which placed
/// values of the hub's admission.
#[must_use]
pub fn is_made_by_current_rules(master: Option<&SnapshotMeta>) -> bool {
    master.and_then(|it| crate::snapshots::annotation(it, labels::SELECTION_RULES)) == Some(RULES)
}

/// The selection rules of a snapshot, oldest first. They also decide how its envelopes are opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Edition {
    /// The rules of KubeFleet and of early hubs: they also place what the hub's own cluster has written.
    First,
    /// These rules place what software other than Kubernetes has written for the hub's cluster.
    Second,
    /// These rules leave out node ports, volumes, endpoints and more, even if people have written them.
    Third,
    /// The current rules.
    Latest,
}

impl Edition {
    /// Reads the edition from the master of a snapshot.
    #[must_use]
    pub fn of(master: Option<&SnapshotMeta>) -> Self {
        let annotations = master.and_then(|master| master.metadata.annotations.as_ref());
        let named = annotations.and_then(|annotations| annotations.get(labels::SELECTION_RULES));
        match named.map(String::as_str) {
            None => Self::First,
            Some("2") => Self::Second,
            Some("3") => Self::Third,
            Some(_) => Self::Latest,
        }
    }
}

/// How earlier selection rules stored an object that the current rules store differently.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Former {
    first: Digest,
    second: Digest,
    third: Digest,
    /// The form with values of the hub's admission, which number 4 of the rules stored.
    admitted: Option<Digest>,
    /// The oldest rules that placed the object.
    since: Edition,
    /// The oldest rules that removed a field that is placed today. Later rules up to the third removed it, too.
    lacking_from: Edition,
}

impl Former {
    /// The forms of an object that all rules store alike.
    const fn same_in_all_editions(digest: Digest) -> Self {
        Self {
            first: digest,
            second: digest,
            third: digest,
            admitted: None,
            since: Edition::First,
            lacking_from: Edition::Latest,
        }
    }

    /// The forms of an object that only the current rules place.
    #[must_use]
    pub const fn added(manifest: &Manifest) -> Self {
        Self {
            since: Edition::Latest,
            lacking_from: Edition::First,
            ..Self::same_in_all_editions(manifest.digest)
        }
    }

    /// The object's digest in a snapshot of this edition; none if the edition omits the object.
    #[must_use]
    pub fn in_edition(&self, edition: Edition, today: Digest) -> Option<Digest> {
        (edition >= self.since).then_some(match edition {
            Edition::First => self.first,
            Edition::Second => self.second,
            Edition::Third => self.third,
            Edition::Latest => self.admitted.unwrap_or(today),
        })
    }

    /// Whether `digest` is the object's digest under any edition of the rules.
    pub fn is(&self, digest: Digest) -> bool {
        [self.first, self.second, self.third].contains(&digest) || self.admitted == Some(digest)
    }

    /// Whether a snapshot of this edition lacks a part of the object that an author wrote.
    pub(super) fn is_incomplete_in(&self, edition: Edition) -> bool {
        (self.lacking_from..Edition::Latest).contains(&edition)
    }
}

/// A sanitised object without what the hub's own cluster has written, and its forms according to earlier rules.
pub fn keep(written: &Written, mut object: Value) -> (Manifest, Option<Former>) {
    let first = object.clone();
    written.keep(&mut object);
    let is_new = asks_for_token(&object);
    let first = (object != first).then(|| Digest::of_json(&first));
    let second = local::has_any(&object, written).then(|| {
        let second = Digest::of_json(&object);
        local::forget(&mut object, written);
        second
    });
    let manifest = Manifest::of_snapshot(object);
    if first.is_none() && second.is_none() && !is_new {
        return (manifest, None);
    }
    let second = second.unwrap_or(manifest.digest);
    let former = Former {
        first: first.unwrap_or(second),
        second,
        since: match is_new {
            true => Edition::Second,
            false => Edition::First,
        },
        ..Former::same_in_all_editions(manifest.digest)
    };
    (manifest, Some(former))
}

/// A selected object in its current and earlier stored forms.
pub struct Forms {
    /// The object as it is placed.
    pub manifest: Manifest,
    /// The object's forms under earlier rules, if they differ.
    pub former: Option<Former>,
    /// The fields that people have written into the object or its contents, and that are not placed.
    pub left_out: Vec<LeftOut>,
}

/// The forms of a `live` object. `sanitised` is the same object after [`super::sanitise::selected`].
#[must_use]
pub fn forms(written: &Written, live: &Value, sanitised: Value) -> Forms {
    // The first rules stored just the sanitised object.
    let mut first = sanitised.clone();
    let (third, mut former) = keep(written, sanitised);
    let mut object = third.object.clone();
    let fields = authored::restore(written, live, &mut object);
    let mut manifest = if object == third.object {
        third
    } else {
        let forms = former.get_or_insert(Former::same_in_all_editions(third.digest));
        authored::restore(written, live, &mut first);
        forms.lacking_from = match Digest::of_json(&first) == forms.first {
            true => Edition::Second,
            false => Edition::First,
        };
        Manifest::of_snapshot(object)
    };
    if admitted::may_have_admission_values(live) {
        let mut object = manifest.object.clone();
        admitted::strip_admission_values(written, live, &mut object);
        if object != manifest.object {
            former
                .get_or_insert(Former::same_in_all_editions(manifest.digest))
                .admitted = Some(manifest.digest);
            manifest = Manifest::of_snapshot(object);
        }
    }
    let field = |(field, reason): (String, Reason)| LeftOut {
        reason,
        id: manifest.id.clone(),
        field: Some(field),
    };
    let mut left_out: Vec<LeftOut> = fields.into_iter().map(field).collect();
    left_out.extend(authored::left_out_of_envelope(&manifest));
    Forms {
        manifest,
        former,
        left_out,
    }
}
