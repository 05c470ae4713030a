//! The Secrets that an app from `windlass place` selects on the hub, where SOPS or an operator creates them.
//!
//! If a Secret's source is in the app's files, it passes a label on to the Secret, and the placement lists that label.
//! So a new value and the rest of its commit make one version, in whichever order they arrive.
//!
//! | the Secret of a listed source | result |
//! |---|---|
//! | has the listed label | it is placed |
//! | lacks it or is missing, and the latest snapshot has it | the snapshot's copy is placed |
//! | otherwise | the placement stays as it is |

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;
use windlass_api::division::DEFAULT_PATH;
use windlass_api::placement::ResourceSelectorTerm;
use windlass_api::registry::keys;
use windlass_api::registry::keys::DIVIDE_REPLICAS;
use windlass_objects::fields::{annotation, app_of, is_secret, label};
use windlass_objects::manifest::Manifest;
use windlass_objects::manifests_or_self;
use windlass_objects::secret_values::concealed;
use windlass_status::digest::Digest;
use windlass_status::kubefleet::is_namespace;

use super::held::labels_of;
use super::listed::{AppEnvelopeList, digest};
use super::matcher::{self, Choice, Term};
use super::order;

/// The position of the hub's Namespace that the app's files have, too. It is selected only to reach the Secrets.
#[must_use]
pub fn redundant_namespace(selected: &[Arc<Manifest>]) -> Option<usize> {
    let envelopes = selected.iter().filter(|it| app_of(&it.object).is_some());
    let objects = envelopes.flat_map(|it| manifests_or_self(&it.object));
    let own = objects.filter(|it| is_namespace(it));
    let own = BTreeSet::from_iter(own.filter_map(|it| it["metadata"]["name"].as_str()));
    selected
        .iter()
        .position(|it| own.contains(&*it.id.name) && is_namespace(&it.object))
}

/// The value of [`keys::SECRET_SOURCE`] for the Secret with this name.
#[must_use]
pub fn source_label(secret: &str, source: &Value) -> String {
    label_prefix(secret) + &Digest::of_json(source).short(20)
}

/// A name can be too long for a label.
fn label_prefix(secret: &str) -> String {
    Digest::of_bytes(secret.as_bytes()).short(12) + "-"
}

fn secrets(all: &[Arc<Manifest>]) -> impl Iterator<Item = &Arc<Manifest>> {
    all.iter().filter(|it| is_secret(&it.object))
}

/// What a version of an app needs of the Secrets on the hub.
pub struct RequiredSecrets {
    list: AppEnvelopeList,
    terms: Vec<Term>,
}

/// A listed source that has not had its effect on the hub.
struct PendingSource<'a> {
    label: &'a str,
    /// The name of its Secret, if that exists.
    secret: Option<String>,
}

impl RequiredSecrets {
    /// None unless the selectors are an app's, and one of its Secrets is missing or is from another source.
    #[must_use]
    pub fn unmet(selectors: &[ResourceSelectorTerm], selected: &[Arc<Manifest>]) -> Option<Self> {
        let list = selectors.iter().find_map(AppEnvelopeList::of)?;
        let mut terms = matcher::read(selectors).ok()?;
        terms.retain(|it| {
            it.kind.group.is_empty() && it.kind.kind == "Secret" && it.choice != Choice::All
        });
        Some(Self { list, terms }).filter(|it| {
            it.idle_term(selected).is_some() || !it.pending_sources(selected).is_empty()
        })
    }

    fn idle_term(&self, selected: &[Arc<Manifest>]) -> Option<&Term> {
        let mut terms = self.terms.iter();
        terms.find(|term| {
            !secrets(selected).any(|it| term.choice.picks(&it.id.name, &labels_of(it)))
        })
    }

    fn pending_sources(&self, selected: &[Arc<Manifest>]) -> Vec<PendingSource<'_>> {
        let all = Vec::from_iter(secrets(selected).map(|it| (label_prefix(&it.id.name), it)));
        let pending = self.list.secret_sources.iter().filter_map(|listed| {
            let secret = all
                .iter()
                .find(|it| listed.starts_with(&it.0))
                .map(|it| it.1);
            let is_current =
                secret.is_some_and(|it| label(&it.object, keys::SECRET_SOURCE) == Some(listed));
            (!is_current).then(|| PendingSource {
                label: listed,
                secret: secret.map(|it| it.id.name.clone()),
            })
        });
        pending.collect()
    }

    /// Uses the `stored` copies of the listed Secrets that the hub no longer has. Returns a note about each.
    pub fn keep_stored(
        &self,
        selected: &mut Vec<Arc<Manifest>>,
        stored: &[Arc<Manifest>],
    ) -> Vec<String> {
        let mut notes = Vec::new();
        for source in self.pending_sources(selected) {
            let copy = secrets(stored)
                .find(|it| label(&it.object, keys::SECRET_SOURCE) == Some(source.label));
            if let Some(copy) = copy {
                selected.retain(|it| it.id != copy.id);
                selected.push(Arc::clone(copy));
                notes.push(format!(
                    "app {} keeps its version of {}, although that is changed or deleted on the hub. To change the \
                     Secret, change the app's files",
                    self.list.app, copy.id
                ));
            }
        }
        selected.sort_by_cached_key(|it| order::key(&it.id));
        notes
    }

    /// Why the app's files can't become a version yet. Once they are `stored`, a deleted Secret without a listed source
    /// is like any other deleted object.
    #[must_use]
    pub fn wait_message(
        &self,
        selected: &[Arc<Manifest>],
        stored: &[Arc<Manifest>],
    ) -> Option<String> {
        let pending = self.pending_sources(selected);
        if pending.is_empty() && unscaled_digests(selected) == unscaled_digests(stored) {
            return None;
        }
        let secret = match self.idle_term(selected) {
            Some(Term {
                choice: Choice::Name(name),
                ..
            }) => format!("Secret {name}"),
            Some(term) => format!("a Secret that matches {term}"),
            None => match &pending.first()?.secret {
                Some(name) => {
                    format!("an update of Secret {name} from its source")
                }
                None => "a Secret from its files".to_owned(),
            },
        };
        Some(format!(
            "this version of app {} waits for {secret} on the hub; check the SealedSecret, ExternalSecret or tool that \
             creates it there",
            self.list.app
        ))
    }
}

/// The digests of an app's envelopes. A snapshot keeps an earlier total of divided replicas, so that doesn't count.
fn unscaled_digests(manifests: &[Arc<Manifest>]) -> BTreeSet<String> {
    let unscaled = |manifest: &Arc<Manifest>| {
        let mut envelope = concealed(&manifest.object).into_owned();
        let objects = envelope["data"].as_object_mut().into_iter().flatten();
        for (_, object) in objects.filter(|it| annotation(it.1, DIVIDE_REPLICAS) == Some("true")) {
            object.pointer_mut(DEFAULT_PATH).map(Value::take);
        }
        digest(&envelope)
    };
    let envelopes = manifests.iter().filter(|it| app_of(&it.object).is_some());
    envelopes.map(unscaled).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn label_of(source: &str) -> String {
        source_label("db", &json!(source))
    }

    /// The Secret `db` from a source. `-` is no Secret, and `plain` has no label.
    fn secret(source: &str) -> Vec<Arc<Manifest>> {
        let mut object = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}, "type": source});
        if source != "plain" {
            object["metadata"]["labels"] = json!({keys::SECRET_SOURCE: label_of(source)});
        }
        Vec::from_iter((source != "-").then(|| Arc::new(Manifest::of_snapshot(object))))
    }

    #[test]
    fn version_has_the_secret_of_its_own_source_or_waits() {
        let (missing, outdated) = (Err("Secret db on the hub"), Err("an update of Secret db"));
        for (listed, on_hub, stored, expected) in [
            (Some("new"), "new", "old", Ok("new")),
            (Some("new"), "old", "old", outdated),
            (Some("new"), "old", "plain", outdated),
            (Some("new"), "-", "-", missing),
            (Some("new"), "-", "old", missing),
            (Some("new"), "plain", "plain", outdated),
            (Some("old"), "new", "old", Ok("old")),
            (Some("old"), "-", "old", Ok("old")),
            (None, "new", "old", Ok("new")),
            (None, "-", "plain", Ok("")),
        ] {
            let list = AppEnvelopeList {
                app: "shop".to_owned(),
                digests: ["d".to_owned()].into(),
                secret_sources: listed.map(label_of).into_iter().collect(),
            };
            let own = json!({"group": "", "version": "v1", "kind": "Secret", "name": "db"});
            let selectors: Vec<_> =
                serde_json::from_value(json!([list.selector("ResourceEnvelope"), own])).unwrap();
            let mut selected = secret(on_hub);
            let wait = RequiredSecrets::unmet(&selectors, &selected).and_then(|it| {
                it.keep_stored(&mut selected, &secret(stored));
                it.wait_message(&selected, &secret(stored))
            });
            let placed =
                String::from_iter(selected.iter().filter_map(|it| it.object["type"].as_str()));
            let row = format!("{listed:?} {on_hub} {stored}: {wait:?}");
            match expected {
                Ok(source) => assert_eq!((wait, &*placed), (None, source), "{row}"),
                Err(words) => assert!(wait.is_some_and(|it| it.contains(words)), "{row}"),
            }
        }
    }
}
