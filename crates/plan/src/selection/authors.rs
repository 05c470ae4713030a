//! Whether the author of a ResourceEnvelope had the rights for its Roles, RoleBindings and quotas.
//!
//! An admission policy checks that for each change of the content. It can't leave a mark, so the hub records which
//! versions of envelopes existed when it found the policy in force. Every other version has passed the check.
//!
//! | envelope with such an object, in a ClusterResourcePlacement | the hub marks it as checked |
//! |---|---|
//! | the latest snapshot has the same content with the mark | yes |
//! | the policy is not in force | no |
//! | its content is newer than the record | yes |
//! | it has the record's code in an annotation, whose author the policy checks, too | yes |
//! | any other | no; a note tells how to confirm it |

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;
use windlass_api::gitops::LASTING_FLAG;
use windlass_api::registry::keys;
use windlass_api::registry::keys::CONFIRMED;
use windlass_objects::confine::Privilege;
use windlass_objects::fields::{annotate, annotation};
use windlass_objects::manifest::{Manifest, Source};
use windlass_objects::secret_values::concealed;
use windlass_objects::{envelopes, is_vouched, manifests_or_self};

use super::error::SelectError;

/// Name of the admission policy, of its binding, and of the ConfigMap with its parameters and the record.
pub const NAME: &str = "windlass-envelope-authors";
/// Key of the ConfigMap: the privileges that the policy checks, separated by commas.
pub const CHECKED: &str = "checked";
/// Key of the ConfigMap: [`AuthorCheckRecord::code`].
pub const CODE: &str = "code";
/// Key of the ConfigMap: the envelopes that existed before, as [`record_entry`] writes them.
pub const EARLIER: &str = "earlier";

/// What the hub knows about the authors of envelopes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum AuthorCheckState {
    /// The hub is finding out whether the policy is in force.
    Unknown,
    #[default]
    Unchecked,
    Checked(Arc<AuthorCheckRecord>),
}

#[derive(Debug, PartialEq, Eq)]
pub struct AuthorCheckRecord {
    checked: String,
    /// Nobody could know this code before the policy was in force.
    code: String,
    /// The last unchecked generation, by the start of the UID.
    earlier: BTreeMap<String, i64>,
}

impl AuthorCheckState {
    /// Reads the data of the ConfigMap.
    #[must_use]
    pub fn of(data: &Value) -> Self {
        let read = || {
            let mut earlier = BTreeMap::new();
            for entry in data[EARLIER].as_str()?.split_whitespace() {
                let (uid, generation) = entry.split_once(':')?;
                let last = earlier.entry(uid.to_owned()).or_insert(0);
                *last = generation.parse::<i64>().ok()?.max(*last);
            }
            Some(AuthorCheckRecord {
                checked: data[CHECKED].as_str()?.to_owned(),
                code: data[CODE].as_str().filter(|it| !it.is_empty())?.to_owned(),
                earlier,
            })
        };
        read().map_or(Self::Unchecked, |it| Self::Checked(Arc::new(it)))
    }
}

/// An envelope's entry in the record.
#[must_use]
pub fn record_entry(uid: &str, generation: Option<i64>) -> String {
    format!(
        "{}:{}",
        Source::new(uid, None).uid,
        generation.unwrap_or(i64::MAX)
    )
}

/// The privilege that the policy checks for a manifest. It knows these kinds by exactly these words.
#[must_use]
pub(crate) fn privilege_for(object: &Value) -> Option<Privilege> {
    match (object["apiVersion"].as_str()?, object["kind"].as_str()?) {
        ("rbac.authorization.k8s.io/v1", "Role" | "RoleBinding") => Some(Privilege::Rbac),
        ("v1", "ResourceQuota" | "LimitRange") => Some(Privilege::Quota),
        _ => None,
    }
}

/// Whether it matters who wrote a selected object.
#[must_use]
pub fn needs_author_check(manifest: &Manifest) -> bool {
    manifest.id.namespace.is_some()
        && envelopes(std::iter::once(&manifest.object)) > 0
        && !is_vouched(&manifest.object)
        && manifests_or_self(&manifest.object).any(|it| privilege_for(it).is_some())
}

#[must_use]
pub(crate) fn is_checked(envelope: &Value) -> bool {
    annotation(envelope, keys::AUTHOR_CHECKED).is_some()
}

/// Marks the envelopes whose content was checked. Returns notes about those that somebody must confirm.
///
/// # Errors
/// That is not known yet.
pub fn mark_checked_envelopes(
    selected: &mut [Arc<Manifest>],
    stored: &[Arc<Manifest>],
    authors: &AuthorCheckState,
) -> Result<Vec<String>, SelectError> {
    let mut notes = Vec::new();
    for envelope in selected.iter_mut().filter(|it| needs_author_check(it)) {
        let was_checked = stored.iter().any(|it| {
            it.id == envelope.id
                && is_checked(&it.object)
                && concealed(&it.object)["data"] == concealed(&envelope.object)["data"]
        });
        match authors {
            _ if was_checked => {}
            AuthorCheckState::Unknown => {
                return Err(SelectError::Pending(
                    "the check of envelopes' authors".to_owned(),
                ));
            }
            AuthorCheckState::Unchecked => continue,
            AuthorCheckState::Checked(record) if !record.applies_to(envelope) => continue,
            AuthorCheckState::Checked(record) if record.is_checked_or_confirmed(envelope) => {}
            AuthorCheckState::Checked(record) => {
                notes.push(record.confirmation_advice(envelope));
                continue;
            }
        }
        let mut object = envelope.object.clone();
        annotate(&mut object, keys::AUTHOR_CHECKED, "true");
        *envelope = Arc::new(Manifest::of_snapshot(object).made_from(envelope.source.clone()));
    }
    Ok(notes)
}

impl AuthorCheckRecord {
    /// The policy doesn't check what the hub's flags allow everybody.
    fn applies_to(&self, envelope: &Manifest) -> bool {
        let mut needed = manifests_or_self(&envelope.object).filter_map(privilege_for);
        needed.any(|it| {
            self.checked
                .split(',')
                .any(|checked| checked == it.as_str())
        })
    }

    fn is_checked_or_confirmed(&self, envelope: &Manifest) -> bool {
        let is_newer = |it: &Source| {
            self.earlier
                .get(&it.uid)
                .is_none_or(|last| it.generation > Some(*last))
        };
        envelope.source.as_ref().is_some_and(is_newer)
            || annotation(&envelope.object, CONFIRMED) == Some(&self.code)
    }

    fn confirmation_advice(&self, envelope: &Manifest) -> String {
        let id = &envelope.id;
        format!(
            "{id} is older than the check of its author's rights. If its Roles and quotas are right, an \
             administrator confirms them with: kubectl annotate --overwrite resourceenvelope {} -n {} \
             {CONFIRMED}={} {LASTING_FLAG}",
            id.name,
            id.namespace.as_deref().unwrap_or_default(),
            self.code
        )
    }
}
