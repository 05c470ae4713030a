//! Envelopes that Addons have written. A render may take several envelopes, and they can't all be written at once. So
//! the hub places a render only when all its envelopes match the list in the Addon's status. A change rolls out as a
//! whole, even if the hub dies in between, and edits by others never roll out.
//!
//! | selected by the Addon's own placement | result |
//! |---|---|
//! | an envelope that matches the Addon's list | the hub places it and vouches for it: Roles in it need no permission of their own |
//! | a listed envelope with other content; a listed envelope that is not selected; an owned envelope while the Addon lists none yet; a placed render while the Addon no longer lists any | the placement stays as it is |
//! | an envelope that the Addon owns but does not list | the hub skips it: it is no longer part of the render |
//!
//! Other placements skip what an Addon owns, because the Addon's own placement places it. All placements skip what a
//! deleted Addon owned, because that will be deleted, too. An envelope that only has the label is treated like any
//! other, so nobody can block a placement with it.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube_core::{GroupVersionKind, ResourceExt};
use serde_json::{Value, json};
use windlass_api::addon::{Addon, RenderedEnvelope};
use windlass_api::registry::keys;
use windlass_api::{ObjectKey, finalizers, text};
use windlass_objects::manifest::Manifest;
use windlass_status::digest::Digest;

use super::error::SelectError;

/// Finalizer of an object that is deleted only after the objects it owns.
const FOREGROUND: &str = "foregroundDeletion";

/// What the status of an Addon lists about its render.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listing {
    /// Name of the Addon.
    pub addon: String,
    /// The Addon's envelopes; none if its status lists no render yet.
    pub envelopes: Option<Vec<RenderedEnvelope>>,
}

impl Listing {
    /// The list in an Addon's status.
    #[must_use]
    pub fn of(addon: &Addon) -> Self {
        let status = addon.status.as_ref();
        // An Addon in foreground deletion lists no envelopes, so that all its placed resources are deleted at once.
        let goes =
            addon.metadata.deletion_timestamp.is_some() && finalizers::has(addon, FOREGROUND);
        Self {
            addon: addon.name_any(),
            envelopes: if goes {
                Some(Vec::new())
            } else {
                status.and_then(|status| status.envelopes.clone())
            },
        }
    }
}

/// Finds the Addons that use a placement, and their lists.
#[derive(Clone)]
pub struct Renders {
    listings: Arc<RenderListingLookup>,
    /// The caller has no right to read Addons.
    hidden: bool,
}

type RenderListingLookup = dyn Fn(&ObjectKey) -> Vec<Listing> + Send + Sync;

impl Renders {
    /// Uses `listings` to look up the Addons of a placement.
    #[must_use]
    pub fn new(listings: Arc<RenderListingLookup>) -> Self {
        Self {
            listings,
            hidden: false,
        }
    }

    /// For callers without the right to read Addons: nothing is known about the envelopes that Addons own.
    #[must_use]
    pub fn hidden() -> Self {
        Self {
            hidden: true,
            ..Self::default()
        }
    }

    /// The Addons that use a placement.
    #[must_use]
    pub fn of(&self, placement: &ObjectKey) -> Vec<Listing> {
        (self.listings)(placement)
    }

    /// Checks that the selected objects show what to place. `named`: the renders in the latest version of the
    /// placement, as in the annotation of its master.
    ///
    /// # Errors
    /// That version contains a render of an Addon that lists nothing: its status is lost, so the selection is not
    /// reliable.
    pub fn none_lost(&self, placement: &ObjectKey, named: Option<&str>) -> Result<(), SelectError> {
        let Some(named) = named else {
            return Ok(());
        };
        let has_lost = |listing: &Listing| {
            let mut renders = named.split(',').filter_map(|render| render.split_once('='));
            listing.envelopes.is_none() && renders.any(|(addon, _)| addon == listing.addon)
        };
        match self.of(placement).into_iter().find(has_lost) {
            None => Ok(()),
            Some(Listing { addon, .. }) => Err(SelectError::Unwritten(format!(
                "the status of Addon {addon} no longer lists what it rendered; until it does, the placed resources \
                 stay as they are"
            ))),
        }
    }
}

impl Default for Renders {
    /// A lookup that finds no Addons.
    fn default() -> Self {
        Self::new(Arc::new(|_| Vec::new()))
    }
}

impl fmt::Debug for Renders {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Renders")
    }
}

/// Identifies a placed render by its content, not by its inputs. So a render with the same result, for example by
/// another version of Helm, is not a change, and another result of the same inputs is.
#[must_use]
pub fn identity(list: &[RenderedEnvelope]) -> Digest {
    let mut sorted = list.to_vec();
    sorted.sort();
    Digest::of_json(&json!(sorted))
}

/// The kind of an envelope.
#[must_use]
pub fn kind_of(envelope: &RenderedEnvelope) -> GroupVersionKind {
    let kind = match envelope.namespace {
        Some(_) => "ResourceEnvelope",
        None => "ClusterResourceEnvelope",
    };
    GroupVersionKind::gvk(
        windlass_api::PLACEMENT_GROUP,
        windlass_api::STORAGE_VERSION,
        kind,
    )
}

/// Checks the selected envelopes against the lists of the placement's Addons, and returns the manifests to place.
///
/// # Errors
/// A render for this placement is not complete.
pub fn settle(
    placement: &ObjectKey,
    manifests: Vec<Arc<Manifest>>,
    renders: &Renders,
) -> Result<Vec<Arc<Manifest>>, SelectError> {
    let listings = renders.of(placement);
    let mut whole: BTreeSet<(&str, &RenderedEnvelope)> = BTreeSet::new();
    let mut unlisted: BTreeSet<String> = BTreeSet::new();
    let mut settled = Vec::with_capacity(manifests.len());
    for manifest in manifests {
        let Some(addon) = addon_of(&manifest) else {
            settled.push(manifest);
            continue;
        };
        // Placements in a namespace never select what an Addon owns.
        if renders.hidden && placement.namespace.is_empty() && is_owned(&manifest) {
            return Err(SelectError::Unwritten(format!(
                "{} belongs to Addon {addon}, and the hub can't decide what to place of it without the right to \
                 list addons",
                manifest.id
            )));
        }
        let Some(listing) = listings.iter().find(|listing| listing.addon == addon) else {
            settled.extend(Some(manifest).filter(|manifest| !is_owned(manifest)));
            continue;
        };
        let Some(list) = &listing.envelopes else {
            // Anybody can set the label. If an owned envelope was orphaned, or restored from a backup, `none_lost`
            // finds that a placed render lacks it.
            if is_owned(&manifest) {
                unlisted.insert(addon.to_owned());
            } else {
                settled.push(manifest);
            }
            continue;
        };
        let listed = list.iter().find(|listed| {
            listed.name == manifest.id.name && listed.namespace == manifest.id.namespace
        });
        match listed {
            Some(listed) if content(&manifest.object).is(&listed.digest) => {
                whole.insert((&listing.addon, listed));
                settled.push(Arc::new(normalize_rendered_envelope(
                    &manifest,
                    addon,
                    &identity(list),
                )));
            }
            // An envelope with different content is not counted below, so the render is incomplete.
            Some(_) => {}
            None => settled.extend(Some(manifest).filter(|manifest| !is_owned(manifest))),
        }
    }
    if let Some(addon) = unlisted.first() {
        return Err(SelectError::Unwritten(format!(
            "the status of Addon {addon} does not list what it rendered yet; until it does, the placed resources \
             stay as they are"
        )));
    }
    for listing in &listings {
        let all = listing.envelopes.as_deref().unwrap_or_default();
        let missing = all
            .iter()
            .filter(|it| !whole.contains(&(&*listing.addon, *it)));
        let missing = Vec::from_iter(missing);
        if !missing.is_empty() {
            return Err(incomplete_render(&listing.addon, all.len(), &missing));
        }
    }
    Ok(settled)
}

fn incomplete_render(addon: &str, expected: usize, missing: &[&RenderedEnvelope]) -> SelectError {
    let namespaces = BTreeSet::from_iter(missing.iter().filter_map(|it| it.namespace.as_deref()));
    let where_ = match namespaces.is_empty() {
        true => String::new(),
        false => format!(
            ", and select the Namespace {}",
            text::some_of(namespaces, 5)
        ),
    };
    SelectError::Unwritten(format!(
        "Addon {addon}: {} of its {expected} envelopes are selected and up to date; until all are, the placed \
         resources stay as they are. Select them by the label {}{where_}",
        expected - missing.len(),
        keys::ADDON
    ))
}

/// Digest of the content of an envelope.
#[must_use]
pub fn content(envelope: &Value) -> Digest {
    Digest::of_json(envelope.get("data").unwrap_or(&Value::Null))
}

fn addon_of(manifest: &Manifest) -> Option<&str> {
    let is_envelope = manifest.id.group == windlass_api::PLACEMENT_GROUP
        && matches!(
            manifest.id.kind.as_str(),
            "ResourceEnvelope" | "ClusterResourceEnvelope"
        );
    let labels = manifest
        .object
        .pointer("/metadata/labels")
        .filter(|_| is_envelope)?;
    labels.get(keys::ADDON)?.as_str()
}

/// Marks an object that was just read if an Addon owns it. Only the metadata shows that.
pub fn note_owner(object: &mut Value, owners: &[OwnerReference]) {
    let group = format!("{}/", windlass_api::addon::GROUP);
    let is_addon =
        |owner: &OwnerReference| owner.kind == "Addon" && owner.api_version.starts_with(&group);
    if owners.iter().any(is_addon) {
        object["metadata"]["annotations"][keys::ADDON_OWNED] = "true".into();
    }
}

fn is_owned(manifest: &Manifest) -> bool {
    let annotations = manifest.object.pointer("/metadata/annotations");
    annotations.is_some_and(|annotations| annotations.get(keys::ADDON_OWNED).is_some())
}

/// The envelope with only the rendered content: labels and annotations that somebody adds, or that change with each
/// render, make no new version.
fn normalize_rendered_envelope(manifest: &Manifest, addon: &str, identity: &Digest) -> Manifest {
    let mut object = manifest.object.clone();
    object["metadata"] = json!({
        "name": manifest.id.name,
        "labels": { keys::ADDON: addon },
        "annotations": { keys::ADDON_VOUCHED: identity.to_string() },
    });
    if let Some(namespace) = &manifest.id.namespace {
        object["metadata"]["namespace"] = namespace.as_str().into();
    }
    Manifest::of_snapshot(object)
}

/// The Addons whose renders are among the objects of a snapshot, each with its [`identity`], in the form of the
/// annotation of its master.
#[must_use]
pub(crate) fn named<'a>(manifests: impl Iterator<Item = &'a Manifest>) -> Option<String> {
    let renders: BTreeSet<String> = manifests
        .filter_map(|manifest| {
            let annotations = manifest.object.pointer("/metadata/annotations")?;
            let render = annotations.get(keys::ADDON_VOUCHED)?.as_str()?;
            Some(format!("{}={render}", addon_of(manifest)?))
        })
        .collect();
    let renders: Vec<String> = renders.into_iter().collect();
    (!renders.is_empty()).then(|| renders.join(","))
}

#[cfg(test)]
mod tests {
    use super::*;
    use windlass_api::registry::keys::{ADDON, ADDON_RENDER};

    fn envelope(name: &str, addon: Option<&str>, holds: &str) -> Arc<Manifest> {
        let mut object = json!({
            "apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ResourceEnvelope",
            "metadata": {"name": name, "namespace": "web"},
            "data": {"a": holds},
        });
        if let Some(addon) = addon {
            object["metadata"]["labels"] = json!({ADDON: addon});
            note_owner(&mut object, &[owner("Addon")]);
        }
        Arc::new(Manifest::of_snapshot(object))
    }

    fn owner(kind: &str) -> OwnerReference {
        OwnerReference {
            api_version: "addons.windlass.dev/v1alpha1".to_owned(),
            kind: kind.to_owned(),
            ..OwnerReference::default()
        }
    }

    /// An envelope that has an Addon's label but is not owned by it.
    fn labelled(name: &str, addon: &str) -> Arc<Manifest> {
        let mut object = envelope(name, None, "x").object.clone();
        object["metadata"]["labels"] = json!({ADDON: addon});
        note_owner(&mut object, &[owner("Something")]);
        Arc::new(Manifest::of_snapshot(object))
    }

    fn listed(name: &str, holds: &str) -> RenderedEnvelope {
        RenderedEnvelope {
            namespace: Some("web".to_owned()),
            name: name.to_owned(),
            digest: content(&json!({"data": {"a": holds}})).to_string(),
        }
    }

    type Placed = Option<Vec<(String, bool)>>;

    /// What `placement` places of these, each with whether the hub vouches for it; none if nothing may be placed.
    /// Addon web uses the placement addon-web.
    fn placed(
        placement: &str,
        list: Option<Vec<RenderedEnvelope>>,
        all: &[Arc<Manifest>],
    ) -> Placed {
        let renders = Renders::new(Arc::new(move |key| {
            let listing = Listing {
                addon: "web".to_owned(),
                envelopes: list.clone(),
            };
            if *key == ObjectKey::cluster("addon-web") {
                vec![listing]
            } else {
                Vec::new()
            }
        }));
        let settled = settle(&ObjectKey::cluster(placement), all.to_vec(), &renders).ok()?;
        let shown = settled.iter().map(|manifest| {
            let vouched = manifest
                .object
                .pointer("/metadata/annotations/addons.windlass.dev~1vouched");
            (manifest.id.name.clone(), vouched.is_some())
        });
        Some(shown.collect())
    }

    fn names(rows: &[(&str, bool)]) -> Placed {
        Some(
            rows.iter()
                .map(|(name, vouched)| ((*name).to_owned(), *vouched))
                .collect(),
        )
    }

    #[test]
    fn render_is_placed_only_when_all_its_envelopes_match() {
        let own = "addon-web";
        let (a, b) = (
            envelope("a", Some("web"), "1"),
            envelope("b", Some("web"), "1"),
        );
        let both = || Some(vec![listed("a", "1"), listed("b", "1")]);
        let whole = names(&[("a", true), ("b", true)]);
        assert_eq!(placed(own, both(), &[a.clone(), b.clone()]), whole);
        assert_eq!(
            placed(own, both(), std::slice::from_ref(&a)),
            None,
            "one is missing"
        );
        assert_eq!(placed(own, both(), &[]), None, "all are missing");
        let other = envelope("b", Some("web"), "somebody else's");
        assert_eq!(
            placed(own, both(), &[a.clone(), other]),
            None,
            "one holds something else"
        );
        let first = Some(vec![listed("a", "1")]);
        assert_eq!(
            placed(own, first, &[a.clone(), b]),
            names(&[("a", true)]),
            "one is left over"
        );
        assert_eq!(
            placed(own, None, &[a]),
            None,
            "it has no status, as after a restore"
        );
        assert_eq!(
            placed(own, None, &[]),
            names(&[]),
            "it has not rendered yet"
        );
    }

    #[test]
    fn envelopes_with_an_addon_label_do_not_block_other_placements() {
        let both = || Some(vec![listed("a", "1"), listed("b", "1")]);
        let a = envelope("a", Some("web"), "1");
        let own = envelope("own", None, "2");
        let rows = [
            (
                "another placement that selects the namespace",
                "team",
                a.clone(),
            ),
            (
                "a label of an Addon that is gone",
                "addon-web",
                envelope("c", Some("gone"), "1"),
            ),
        ];
        for (what, placement, labelled) in rows {
            let list = both().filter(|_| placement != "addon-web");
            let all = [labelled, own.clone()];
            assert_eq!(
                placed(placement, list, &all),
                names(&[("own", false)]),
                "{what}"
            );
        }
        for placement in ["addon-web", "team"] {
            let (list, mine) = if placement == "addon-web" {
                (both(), vec![("a", true), ("b", true)])
            } else {
                (None, vec![])
            };
            let all = [
                a.clone(),
                envelope("b", Some("web"), "1"),
                labelled("planted", "web"),
            ];
            let expected = mine.into_iter().chain([("planted", false)]);
            let expected = expected.collect::<Vec<_>>();
            assert_eq!(
                placed(placement, list, &all),
                names(&expected),
                "{placement}"
            );
        }
    }

    #[test]
    fn forged_render_annotation_does_not_block_a_placement() {
        let mut object = labelled("planted", "web").object.clone();
        object["metadata"]["annotations"] = json!({ADDON_RENDER: "d1"});
        let planted = Arc::new(Manifest::of_snapshot(object));
        let all = [planted, envelope("own", None, "2")];
        for (what, list) in [
            ("it has not rendered yet", None),
            ("it has", Some(Vec::new())),
        ] {
            let placed = placed("addon-web", list, &all);
            let names = placed.map(|all| all.into_iter().map(|(name, _)| name).collect::<Vec<_>>());
            let expected = ["planted", "own"].map(str::to_owned).to_vec();
            assert_eq!(names, Some(expected), "{what}");
        }
    }

    #[test]
    fn lost_addon_status_is_an_error_if_its_render_is_placed() {
        let renders = |envelopes: Option<Vec<RenderedEnvelope>>| {
            Renders::new(Arc::new(move |_| {
                vec![Listing {
                    addon: "web".to_owned(),
                    envelopes: envelopes.clone(),
                }]
            }))
        };
        for (what, lists, named, is_lost) in [
            ("it is lost", None, Some("api=1,web=2"), true),
            ("another one's", None, Some("api=1,webb=2"), false),
            ("nothing is placed", None, None, false),
            ("it goes", Some(Vec::new()), Some("web=2"), false),
        ] {
            let found = renders(lists).none_lost(&ObjectKey::cluster("p"), named);
            let words = found.err().map(|error| error.to_string());
            assert_eq!(words.is_some(), is_lost, "{what}");
            assert!(words.is_none_or(|words| words.contains("Addon web")));
        }
        let nobody = Renders::default().none_lost(&ObjectKey::cluster("p"), Some("web=2"));
        assert!(nobody.is_ok());
    }

    #[test]
    fn owned_envelopes_are_not_placed_without_access_to_addons() {
        let owned = vec![envelope("a", Some("web"), "1")];
        assert!(settle(&ObjectKey::cluster("addon-web"), owned, &Renders::hidden()).is_err());
        let owned = vec![envelope("a", Some("web"), "1")];
        let key = ObjectKey::namespaced("team", "p");
        let settled = settle(&key, owned, &Renders::hidden());
        assert!(settled.is_ok_and(|settled| settled.is_empty()));
        let own = vec![envelope("own", None, "1")];
        assert!(settle(&ObjectKey::cluster("addon-web"), own, &Renders::hidden()).is_ok());
    }

    #[test]
    fn addon_in_foreground_deletion_lists_no_envelopes() {
        let mut addon = Addon::new("web", Default::default());
        addon.status.get_or_insert_default().envelopes = Some(vec![listed("a", "1")]);
        assert_eq!(Listing::of(&addon).envelopes, Some(vec![listed("a", "1")]));
        addon.metadata.deletion_timestamp = Some(windlass_status::conditions::time(
            jiff::Timestamp::UNIX_EPOCH,
        ));
        addon.metadata.finalizers = Some(vec!["orphan".to_owned()]);
        assert_eq!(Listing::of(&addon).envelopes, Some(vec![listed("a", "1")]));
        addon.metadata.finalizers = Some(vec![FOREGROUND.to_owned()]);
        assert_eq!(Listing::of(&addon).envelopes, Some(Vec::new()));
    }

    #[test]
    fn render_identity_depends_on_the_envelope_content() {
        let render = |holds: &str| {
            let list = vec![listed("a", holds)];
            let listing = Listing {
                addon: "web".to_owned(),
                envelopes: Some(list.clone()),
            };
            let renders = Renders::new(Arc::new(move |_| vec![listing.clone()]));
            let all = vec![envelope("a", Some("web"), holds)];
            let settled = settle(&ObjectKey::cluster("addon-web"), all, &renders).expect("whole");
            let named = named(settled.iter().map(|manifest| &**manifest));
            assert_eq!(named, Some(format!("web={}", identity(&list))));
            named
        };
        assert_ne!(render("1"), render("2"));
        assert_eq!(render("1"), render("1"));
    }

    /// The placed content depends only on what was rendered.
    #[test]
    fn envelope_annotations_do_not_change_the_placed_manifest() {
        let renders = Renders::new(Arc::new(|_| {
            vec![Listing {
                addon: "web".to_owned(),
                envelopes: Some(vec![listed("a", "1")]),
            }]
        }));
        let settled = |more: Value| {
            let mut object = envelope("a", Some("web"), "1").object.clone();
            object["metadata"]["annotations"] = more;
            let all = vec![Arc::new(Manifest::of_snapshot(object))];
            settle(&ObjectKey::cluster("addon-web"), all, &renders).expect("whole")
        };
        let plain = settled(json!({ADDON_RENDER: "d1"}));
        let other = settled(json!({ADDON_RENDER: "d2", "team": "blue"}));
        assert_eq!(plain[0].digest, other[0].digest);
        assert_eq!(plain[0].object, other[0].object);
    }
}
