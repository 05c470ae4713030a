//! What happens to an existing object that this placement did not create.

use std::collections::BTreeSet;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::core::DynamicObject;
use windlass_api::conditions::ManifestReason;
use windlass_api::placement::WhenToTakeOver;
use windlass_objects::deletion::is_crd;
use windlass_objects::manifest::{ManifestId, Problem};
use windlass_status::defaults::EffectiveApply;

use crate::rules::decision::{Adoption, Ownership, Policy, Refusal};
use crate::rules::marks::{OWNER_KIND, interested_owners, owning_works};

/// Owners of an object that are deleted AppliedWorks. They own nothing, and are removed when the object is taken
/// over.
#[must_use]
pub(crate) fn dead_owners(
    live: &DynamicObject,
    exists: impl Fn(&str, &str) -> bool,
) -> BTreeSet<String> {
    owning_works(live)
        .filter(|owner| !exists(&owner.name, &owner.uid))
        .map(|owner| owner.uid.clone())
        .collect()
}

/// The ownership of an object that another party created, for [`crate::decision`].
pub(crate) fn ownership(live: &DynamicObject, dead_owners: &BTreeSet<String>) -> Ownership {
    match deciding_owner(live, dead_owners) {
        None => Ownership::Unowned,
        Some(owner) if owner.kind == OWNER_KIND => Ownership::Rivals,
        Some(_) => Ownership::Others,
    }
}

/// As [`ownership`], for an object that a placement takes back. An operator may have made a Namespace the owner while
/// the object was placed.
pub(crate) fn ownership_on_return(
    live: &DynamicObject,
    dead_owners: &BTreeSet<String>,
) -> Ownership {
    match interested_owners(live).next() {
        None => Ownership::Unowned,
        Some(_) => ownership(live, dead_owners),
    }
}

/// The policy of a placement's apply strategy, for [`crate::decision`].
pub(crate) fn policy(apply: EffectiveApply) -> Policy {
    Policy {
        adoption: match (apply.when_to_take_over, apply.allow_co_ownership) {
            (WhenToTakeOver::Never, _) => Adoption::Never,
            (_, false) => Adoption::Unowned,
            (_, true) => Adoption::Shared,
        },
        adopts_equal_only: apply.when_to_take_over == WhenToTakeOver::IfNoDiff,
        ..Policy::default()
    }
}

/// Explains why an object is not taken over, and what to do. `paths` says where it differs.
pub(crate) fn explain_refusal(
    why: Refusal,
    id: &ManifestId,
    paths: &str,
    owner: Option<&OwnerReference>,
    apply: EffectiveApply,
) -> Problem {
    let mut reason = ManifestReason::FailedToTakeOver;
    let message = if apply.when_to_take_over == WhenToTakeOver::Never {
        reason = ManifestReason::NotTakenOver;
        format!(
            "{id} already exists, and this placement did not create it; set whenToTakeOver to Always, or delete it \
             with any data in it"
        )
    } else {
        match owner {
            Some(other) if why == Refusal::Owner && other.kind == OWNER_KIND && is_crd(id) => {
                format!(
                    "another placement also places {id} on this cluster (AppliedWork {}), with another spec; give both \
                 the same one, or remove it from one of them, for example with crds: Skip in an Addon: nothing is \
                 deleted",
                    other.name
                )
            }
            Some(other) if why == Refusal::Owner && other.kind == OWNER_KIND => format!(
                "another placement also places {id} on this cluster (AppliedWork {}); first check in their statuses that \
                 both belong on this cluster. If so, rename it in one of them, or remove it from the one whose content \
                 the cluster must not have: the other one's content then replaces it in place",
                other.name
            ),
            Some(other) if why == Refusal::Owner => format!(
                "{id} is owned by {} {}; set allowCoOwnership to share it",
                other.kind, other.name
            ),
            _ => format!(
                "{id} already exists and differs at {paths}; make both equal, or set whenToTakeOver to Always"
            ),
        }
    };
    Problem { reason, message }
}

/// Explains that a takeover would overwrite the values at `paths`, and what to do.
pub(crate) fn explain_overwrite(id: &ManifestId, paths: &str) -> String {
    format!(
        "{id} already exists, and a takeover would overwrite {paths}; to allow that, set \
         spec.strategy.applyStrategy.whenToTakeOver to Always; to keep the cluster's value, add the field to \
         ignoreDifferences"
    )
}

/// The owner that decides whether an object can be taken over. An AppliedWork takes precedence over other owners.
pub(crate) fn deciding_owner<'a>(
    live: &'a DynamicObject,
    dead_owners: &BTreeSet<String>,
) -> Option<&'a OwnerReference> {
    let owners = || {
        let all = live.metadata.owner_references.iter().flatten();
        all.filter(|owner| !dead_owners.contains(&owner.uid))
    };
    let mut works = owners().filter(|owner| owner.kind == OWNER_KIND);
    works.next().or_else(|| owners().next())
}

#[cfg(test)]
mod tests {
    use windlass_objects::manifest::Manifest;

    use super::*;
    use crate::rules::decision::{Action, Content, DesiredState, Found, decide};
    use crate::rules::subset::first_difference;

    /// Whether a live object of somebody else can be taken over.
    fn check(
        manifest: &Manifest,
        live: &DynamicObject,
        dead_owners: &BTreeSet<String>,
        apply: EffectiveApply,
    ) -> Result<(), Problem> {
        let found = Found::Object {
            ownership: ownership(live, dead_owners),
            is_going: false,
        };
        let path = first_difference(manifest, live);
        let content = || path.as_ref().map_or(Content::Equal, |_| Content::Changed);
        match decide(found, DesiredState::Present(policy(apply)), content) {
            Action::Refuse(why) => {
                let paths = path.as_deref().unwrap_or_default();
                let owner = deciding_owner(live, dead_owners);
                Err(explain_refusal(why, &manifest.id, paths, owner, apply))
            }
            _ => Ok(()),
        }
    }
    use serde_json::{Value, json};
    use windlass_api::placement::ApplyStrategy;

    fn live(owner: Option<&str>, value: &str) -> DynamicObject {
        let owners: Vec<Value> = owner
            .map(|kind| json!({"apiVersion": "g/v1", "kind": kind, "name": "o", "uid": "u"}))
            .into_iter()
            .collect();
        serde_json::from_value(json!({"apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": "a", "ownerReferences": owners}, "data": {"k": value}}))
        .unwrap()
    }

    fn verdict(
        when: WhenToTakeOver,
        share: bool,
        owner: Option<&str>,
        value: &str,
        dead: bool,
    ) -> Option<ManifestReason> {
        let manifest = Manifest::of_snapshot(
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"k": "1"}}),
        );
        let strategy = ApplyStrategy {
            when_to_take_over: Some(when),
            allow_co_ownership: Some(share),
            ..Default::default()
        };
        let live = live(owner, value);
        let dead = dead_owners(&live, |_, _| !dead);
        check(&manifest, &live, &dead, EffectiveApply::of(Some(&strategy)))
            .err()
            .map(|problem| problem.reason)
    }

    #[test]
    fn takeover_depends_on_policy_owner_and_content() {
        use ManifestReason::{FailedToTakeOver, NotTakenOver};
        use WhenToTakeOver::{Always, IfNoDiff, Never};
        #[rustfmt::skip]
        let rows = [
            (Never, false, None, "1", Some(NotTakenOver)),
            (Never, true, Some("AppliedWork"), "2", Some(NotTakenOver)),
            (Never, true, Some("Thing"), "1", Some(NotTakenOver)),
            (IfNoDiff, false, None, "1", None),
            (IfNoDiff, false, None, "2", Some(FailedToTakeOver)),
            (IfNoDiff, false, Some("Thing"), "1", Some(FailedToTakeOver)),
            (IfNoDiff, true, Some("Thing"), "1", None),
            (IfNoDiff, true, Some("Thing"), "2", Some(FailedToTakeOver)),
            (IfNoDiff, true, Some("AppliedWork"), "1", Some(FailedToTakeOver)),
            (Always, false, None, "1", None),
            (Always, false, None, "2", None),
            (Always, false, Some("Thing"), "1", Some(FailedToTakeOver)),
            (Always, true, Some("Thing"), "2", None),
            (Always, true, Some("AppliedWork"), "1", Some(FailedToTakeOver)),
        ];
        for (when, share, owner, value, expected) in rows {
            assert_eq!(
                verdict(when, share, owner, value, false),
                expected,
                "{when:?} {share} {owner:?} {value}"
            );
        }
    }

    #[test]
    fn deleted_applied_work_does_not_block_a_takeover() {
        assert_eq!(
            verdict(
                WhenToTakeOver::Always,
                false,
                Some("AppliedWork"),
                "2",
                true
            ),
            None
        );
        let refused = verdict(WhenToTakeOver::Always, false, Some("Thing"), "1", true);
        assert_eq!(
            refused,
            Some(ManifestReason::FailedToTakeOver),
            "of other kinds nothing is known"
        );
    }
}
