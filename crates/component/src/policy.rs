//! Policies for the objects of a component. Set them on the component, or with annotations on an object.
//!
//! The annotations are `<reconciler>/adoption-policy` and so on. Write their values as in the API (`IfUnowned`) or with
//! dashes (`if-unowned`). An annotation overrides the component's setting.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use windlass_status::duration;

use crate::error::Error;

/// Lowest and highest wave.
pub const ORDERS: std::ops::RangeInclusive<i32> = -32_768..=32_767;
/// Default interval at which an unchanged object is applied again.
pub const REAPPLY_INTERVAL: Duration = Duration::from_secs(60 * 60);

// The values of the policy annotations.
const ADOPTION: &[(&str, AdoptionPolicy)] = &[
    ("if-unowned", AdoptionPolicy::IfUnowned),
    ("never", AdoptionPolicy::Never),
    ("always", AdoptionPolicy::Always),
];
const RECONCILE: &[(&str, ReconcilePolicy)] = &[
    ("on-object-change", ReconcilePolicy::OnObjectChange),
    (
        "on-object-or-component-change",
        ReconcilePolicy::OnObjectOrComponentChange,
    ),
    ("once", ReconcilePolicy::Once),
];
const UPDATE: &[(&str, UpdatePolicy)] = &[
    ("replace", UpdatePolicy::Replace),
    ("ssa-merge", UpdatePolicy::SsaMerge),
    ("ssa-override", UpdatePolicy::SsaOverride),
    ("recreate", UpdatePolicy::Recreate),
];
const DELETE: &[(&str, DeletePolicy)] = &[
    ("delete", DeletePolicy::Delete),
    ("orphan", DeletePolicy::Orphan),
    ("orphan-on-apply", DeletePolicy::OrphanOnApply),
    ("orphan-on-delete", DeletePolicy::OrphanOnDelete),
];

/// What to do if an object already exists.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, Hash, JsonSchema)]
pub enum AdoptionPolicy {
    /// Adopt it unless it has another owner.
    #[default]
    IfUnowned,
    /// Report an error.
    Never,
    /// Always adopt it.
    Always,
}

/// When an object is applied again.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, Hash, JsonSchema)]
pub enum ReconcilePolicy {
    /// When its desired or live state changes.
    #[default]
    OnObjectChange,
    /// Also when the component's digest changes.
    OnObjectOrComponentChange,
    /// Never after the first apply.
    Once,
}

/// How to update an object.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, Hash, JsonSchema)]
pub enum UpdatePolicy {
    /// Replace the whole object, but keep the finalizers of others.
    #[default]
    Replace,
    /// Use server-side apply. Keep the fields of other managers, unless the manifest sets them.
    SsaMerge,
    /// Take over the fields set with kubectl, then use server-side apply.
    SsaOverride,
    /// Delete and recreate it.
    Recreate,
}

/// Whether to delete or orphan an object.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, Hash, JsonSchema)]
pub enum DeletePolicy {
    /// Delete it when it is no longer generated, or when the component is deleted.
    #[default]
    Delete,
    /// Always keep it, without an owner.
    Orphan,
    /// Keep it when it is no longer generated. Delete it when the component is deleted.
    OrphanOnApply,
    /// Delete it when it is no longer generated. Keep it when the component is deleted.
    OrphanOnDelete,
}

/// What happens when an object's namespace does not exist.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum MissingNamespaces {
    /// Create the namespace. The component does not own it and never deletes it.
    #[default]
    Create,
    /// Wait for the namespace.
    DoNotCreate,
}

impl DeletePolicy {
    /// Whether to delete an object that is no longer generated.
    #[must_use]
    pub const fn deletes_surplus(self) -> bool {
        matches!(self, Self::Delete | Self::OrphanOnDelete)
    }

    /// Whether to delete an object with its component.
    #[must_use]
    pub const fn deletes_in_the_end(self) -> bool {
        matches!(self, Self::Delete | Self::OrphanOnApply)
    }
}

/// Default policies for the objects of a component. An object's annotations override them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policies {
    /// What to do if an object already exists.
    pub adoption: AdoptionPolicy,
    /// When an object is applied again.
    pub reconcile: ReconcilePolicy,
    /// How to update an object.
    pub update: UpdatePolicy,
    /// Whether to delete or orphan an object.
    pub delete: DeletePolicy,
    /// What to do if an object's namespace does not exist.
    pub missing_namespaces: MissingNamespaces,
    /// Interval at which an unchanged object is applied again.
    pub reapply: Duration,
}

impl Default for Policies {
    fn default() -> Self {
        Self {
            adoption: AdoptionPolicy::default(),
            reconcile: ReconcilePolicy::default(),
            update: UpdatePolicy::default(),
            delete: DeletePolicy::default(),
            missing_namespaces: MissingNamespaces::default(),
            reapply: REAPPLY_INTERVAL,
        }
    }
}

/// The policies and waves of one object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Treatment {
    /// The policies.
    pub policies: Policies,
    /// The wave in which the object is applied.
    pub apply_order: i32,
    /// The wave in which the object is deleted.
    pub delete_order: i32,
}

impl Treatment {
    /// Reads the annotations of an object.
    ///
    /// # Errors
    /// An annotation is invalid. The message names it and the allowed values.
    pub fn of(object: &Value, reconciler: &str, defaults: Policies) -> Result<Self, Error> {
        let annotations = PolicyAnnotations { object, reconciler };
        let policies = Policies {
            adoption: annotations.parse_choice("adoption-policy", ADOPTION, defaults.adoption)?,
            reconcile: annotations.parse_choice(
                "reconcile-policy",
                RECONCILE,
                defaults.reconcile,
            )?,
            update: annotations.parse_choice("update-policy", UPDATE, defaults.update)?,
            delete: annotations.parse_choice("delete-policy", DELETE, defaults.delete)?,
            reapply: annotations
                .parse_duration("reapply-interval")?
                .unwrap_or(defaults.reapply),
            ..defaults
        };
        for unknown in ["purge-order", "status-hint"] {
            if annotations.get(unknown).is_some() {
                return Err(annotations.invalid_value_error(unknown, "is not supported; remove it"));
            }
        }
        Ok(Self {
            policies,
            apply_order: annotations.parse_order("apply-order")?,
            delete_order: annotations.parse_order("delete-order")?,
        })
    }
}

struct PolicyAnnotations<'a> {
    object: &'a Value,
    reconciler: &'a str,
}

impl PolicyAnnotations<'_> {
    fn get(&self, name: &str) -> Option<&str> {
        let all = self.object.pointer("/metadata/annotations")?;
        all.get(format!("{}/{name}", self.reconciler))?.as_str()
    }

    /// Looks up an annotation's value in `known`. Returns `default` if there is no such annotation.
    fn parse_choice<T: Copy>(
        &self,
        name: &str,
        known: &[(&str, T)],
        default: T,
    ) -> Result<T, Error> {
        let Some(given) = self.get(name) else {
            return Ok(default);
        };
        let plain = |word: &str| word.replace('-', "").to_ascii_lowercase();
        let found = known.iter().find(|(word, _)| plain(word) == plain(given));
        found.map(|(_, value)| *value).ok_or_else(|| {
            let words: Vec<&str> = known.iter().map(|(word, _)| *word).collect();
            self.invalid_value_error(name, &format!("must be one of {}", words.join(", ")))
        })
    }

    fn parse_order(&self, name: &str) -> Result<i32, Error> {
        let Some(given) = self.get(name) else {
            return Ok(0);
        };
        let order = given.parse().ok().filter(|order| ORDERS.contains(order));
        order.ok_or_else(|| self.invalid_value_error(name, "must be a number from -32768 to 32767"))
    }

    fn parse_duration(&self, name: &str) -> Result<Option<Duration>, Error> {
        let Some(given) = self.get(name) else {
            return Ok(None);
        };
        let parsed = duration::parse(given).and_then(|time| Duration::try_from(time).ok());
        match parsed.filter(|time| !time.is_zero()) {
            Some(time) => Ok(Some(time)),
            None => Err(self.invalid_value_error(name, "must be a duration such as 90s or 1h")),
        }
    }

    fn invalid_value_error(&self, name: &str, what: &str) -> Error {
        let text = |pointer| self.object.pointer(pointer).and_then(Value::as_str);
        Error::Failed(format!(
            "{} {}: the annotation {}/{name} {what}",
            text("/kind").unwrap_or_default(),
            text("/metadata/name").unwrap_or_default(),
            self.reconciler,
        ))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn of(annotations: &[(&str, &str)]) -> Result<Treatment, String> {
        let all: serde_json::Map<String, Value> = annotations
            .iter()
            .map(|(name, value)| (format!("demo.example.com/{name}"), json!(value)))
            .collect();
        let object = json!({"kind": "ConfigMap", "metadata": {"name": "a", "annotations": all}});
        Treatment::of(&object, "demo.example.com", Policies::default())
            .map_err(|error| error.to_string())
    }

    #[test]
    fn annotations_override_the_default_policies() {
        let plain = of(&[]).unwrap();
        assert_eq!(plain.policies, Policies::default());
        assert_eq!((plain.apply_order, plain.delete_order), (0, 0));
        let given = of(&[
            ("adoption-policy", "Always"),
            ("reconcile-policy", "on-object-or-component-change"),
            ("update-policy", "SsaOverride"),
            ("delete-policy", "orphan-on-delete"),
            ("reapply-interval", "90s"),
            ("apply-order", "-32768"),
            ("delete-order", "32767"),
        ])
        .unwrap();
        let expected = Policies {
            adoption: AdoptionPolicy::Always,
            reconcile: ReconcilePolicy::OnObjectOrComponentChange,
            update: UpdatePolicy::SsaOverride,
            delete: DeletePolicy::OrphanOnDelete,
            missing_namespaces: MissingNamespaces::Create,
            reapply: Duration::from_secs(90),
        };
        assert_eq!(given.policies, expected);
        assert_eq!((given.apply_order, given.delete_order), (-32_768, 32_767));
    }

    #[test]
    fn invalid_annotation_error_lists_the_allowed_values() {
        for (name, value, expected) in [
            (
                "adoption-policy",
                "sometimes",
                "must be one of if-unowned, never, always",
            ),
            ("update-policy", "", "must be one of replace,"),
            ("apply-order", "32768", "must be a number from"),
            ("delete-order", "first", "must be a number from"),
            ("reapply-interval", "soon", "must be a duration"),
            ("reapply-interval", "0s", "must be a duration"),
            ("purge-order", "1", "is not supported"),
        ] {
            let message = of(&[(name, value)]).unwrap_err();
            let start = format!("ConfigMap a: the annotation demo.example.com/{name} {expected}");
            assert!(message.starts_with(&start), "{message}");
        }
    }

    #[test]
    fn delete_policy_decides_between_deleting_and_orphaning() {
        use DeletePolicy::{Delete, Orphan, OrphanOnApply, OrphanOnDelete};
        for (policy, surplus, end) in [
            (Delete, true, true),
            (Orphan, false, false),
            (OrphanOnApply, false, true),
            (OrphanOnDelete, true, false),
        ] {
            assert_eq!(
                (policy.deletes_surplus(), policy.deletes_in_the_end()),
                (surplus, end),
                "{policy:?}"
            );
        }
    }
}
