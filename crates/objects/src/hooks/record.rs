//! Which event a cluster is in, and which of its hooks have finished. An annotation of the AppliedWork stores it.
//!
//! | on the cluster, first match | event |
//! |---|---|
//! | the record has this content | the recorded one continues, or has finished |
//! | the recorded install has never finished | install |
//! | it has another version, and the hub rolls back | rollback |
//! | it has another version, or one of the version's workloads exists | upgrade |
//! | otherwise | install |
//!
//! The record goes with objects that are handed over ([`HookRecord::inherited_by`]), so a rename is no event.

use std::sync::Arc;

use kube_core::ResourceExt;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use windlass_api::registry::keys;
use windlass_api::registry::keys::DIVIDED_FIELD;
use windlass_api::work::AppliedWork;
use windlass_status::digest::Digest;

use super::{HookEvent, HookPhase, HookTrigger};
use crate::config::{checksum_in, set_checksum};
use crate::fields::unannotate;
use crate::manifest::{Manifest, ManifestId};
use crate::replicas::divided_field;
use crate::revision::{Revision, version_of};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct HookRecord {
    /// The result of [`manifests_digest`]; empty in a removal.
    pub content: String,
    /// Counts the events, because a cluster can get the same content twice.
    pub serial: u64,
    pub event: HookEvent,
    /// None once the event has finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub phase: Option<HookPhase>,
    /// The Jobs and Pods of this phase that have succeeded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub succeeded: Vec<ManifestId>,
    /// The Job or Pod that was started last, until it has succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started: Option<ManifestId>,
    /// The `pre-delete` hooks of the version that runs. Its snapshot may be gone when they are needed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub on_delete: Vec<Value>,
    /// The removal has started its hooks, or has found that none may run. It takes no [`super::late`] ones then.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_settled: bool,
}

/// What a cluster has of a placement before an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PriorInstallState {
    Nothing,
    /// A workload from elsewhere, such as a Helm release or another placement.
    Workload,
    Version,
}

/// Which way the hub moves a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RolloutDirection {
    Forward,
    Back,
}

impl RolloutDirection {
    /// The direction for a cluster that has the first version and gets the second. One that has missed versions may
    /// move forward in a rollback, and needs its migrations then.
    #[must_use]
    pub fn for_revisions(self, versions: Option<(&Revision, &Revision)>) -> Self {
        match versions {
            Some((has, wanted))
                if has.placement_uid == wanted.placement_uid && has.index < wanted.index =>
            {
                Self::Forward
            }
            _ => self,
        }
    }
}

/// Identifies a cluster's manifests, without their order and without divided replica counts.
#[must_use]
pub fn manifests_digest(manifests: &[Arc<Manifest>]) -> String {
    let undivided = |manifest: &Arc<Manifest>| {
        let divided = divided_field(&manifest.object);
        if divided.is_none() && checksum_in(&manifest.object).is_none() {
            return manifest.digest;
        }
        let mut object = manifest.object.clone();
        // A checksum adds nothing to the other manifests, and a recovered binding lacks it.
        set_checksum(&mut object, None);
        if let Some(field) = divided {
            object.pointer_mut(field).map(Value::take);
            unannotate(&mut object, keys::COUNT_OVERRIDDEN);
            unannotate(&mut object, DIVIDED_FIELD);
        }
        Digest::of_json(&object)
    };
    // An agent doesn't get the content of a manifest that can't be delivered.
    let delivered = manifests.iter().filter(|it| it.problem.is_none());
    let mut digests = Vec::from_iter(delivered.map(undivided));
    digests.sort_unstable();
    Digest::of_json(&json!(digests)).to_string()[..16].to_owned()
}

impl HookRecord {
    #[must_use]
    pub fn of(work: &AppliedWork) -> Option<Self> {
        serde_json::from_str(work.annotations().get(keys::HOOKS)?).ok()
    }

    #[must_use]
    pub fn to_annotation(&self) -> String {
        json!(self).to_string()
    }

    /// The record for an AppliedWork that gets objects from this record's; none if it keeps what it has. A placement
    /// that has begun with other manifests, or has started a hook, has its own event.
    #[must_use]
    pub fn inherited_by(self, heir: &AppliedWork) -> Option<Self> {
        let fits = match Self::of(heir) {
            None => version_of(heir).is_none(),
            Some(own) => {
                own.content == self.content && own.phase.is_some() && own.started.is_none()
            }
        };
        // The heir stores its own `pre-delete` hooks once it has the workloads.
        (fits && self.event != HookEvent::Delete).then(|| Self {
            on_delete: Vec::new(),
            is_settled: false,
            ..self
        })
    }

    /// The event for new content, by the module's table.
    #[must_use]
    pub fn next_event(
        last: Option<&Self>,
        before: PriorInstallState,
        direction: RolloutDirection,
    ) -> HookEvent {
        let is_installing =
            last.is_some_and(|it| it.event == HookEvent::Install && it.phase.is_some());
        match (before, direction) {
            _ if is_installing => HookEvent::Install,
            (PriorInstallState::Nothing, _) => HookEvent::Install,
            (PriorInstallState::Version, RolloutDirection::Back) => HookEvent::Rollback,
            (PriorInstallState::Version | PriorInstallState::Workload, _) => HookEvent::Upgrade,
        }
    }

    /// The record at the start of an event.
    #[must_use]
    pub fn start_event(last: Option<Self>, content: String, event: HookEvent) -> Self {
        Self {
            content,
            serial: last.as_ref().map_or(1, |it| it.serial.saturating_add(1)),
            event,
            phase: Some(HookPhase::Pre),
            succeeded: Vec::new(),
            started: None,
            on_delete: last.map(|it| it.on_delete).unwrap_or_default(),
            is_settled: false,
        }
    }

    /// The moment whose hooks are next; none once the event has finished.
    #[must_use]
    pub fn next_trigger(&self) -> Option<HookTrigger> {
        Some(HookTrigger::new(self.phase?, self.event))
    }

    /// The moments that have not finished, in order.
    pub fn remaining_triggers(&self) -> impl Iterator<Item = HookTrigger> + use<> {
        let (current, event) = (self.phase, self.event);
        let all = [HookPhase::Pre, HookPhase::Post].into_iter();
        all.filter(move |it| current.is_some_and(|current| *it >= current))
            .map(move |phase| HookTrigger::new(phase, event))
    }

    /// Records that all hooks of the current phase have succeeded.
    pub fn complete_phase(&mut self) {
        let has_post = self.phase == Some(HookPhase::Pre) && self.event != HookEvent::Delete;
        self.phase = has_post.then_some(HookPhase::Post);
        (self.succeeded, self.started) = (Vec::new(), None);
    }

    /// The annotation of the Jobs and Pods that the current phase creates.
    #[must_use]
    pub fn phase_annotation(&self) -> String {
        let trigger = self
            .next_trigger()
            .map(|it| it.to_string())
            .unwrap_or_default();
        format!("{trigger}/{}/{}", self.serial, self.content)
    }
}

#[cfg(test)]
mod tests {
    use windlass_api::work::AppliedVersion;

    use super::*;
    use crate::revision::set_version;

    #[test]
    fn heir_takes_the_record_unless_it_has_an_event_of_its_own() {
        let begun = |content: &str, event| HookRecord::start_event(None, content.to_owned(), event);
        let upgrade = |content| begun(content, HookEvent::Upgrade);
        let finished = |record| HookRecord {
            phase: None,
            ..record
        };
        let running = |record| HookRecord {
            started: Some(ManifestId::default()),
            ..record
        };
        let given = finished(upgrade("a"));
        // the record that is given; the heir's, and whether it has a version; whether it takes the record
        #[rustfmt::skip]
        let rows = [
            (&given, None, false, true),
            (&running(upgrade("a")), None, false, true),
            (&given, Some(upgrade("a")), true, true),
            (&given, None, true, false),
            (&given, Some(upgrade("b")), true, false),
            (&given, Some(running(upgrade("a"))), true, false),
            (&upgrade("a"), Some(finished(upgrade("a"))), true, false),
            (&begun("", HookEvent::Delete), None, false, false),
        ];
        for (given, own, has_version, expected) in rows {
            let mut heir = AppliedWork::default();
            let annotation = own
                .as_ref()
                .map(|it| (keys::HOOKS.to_owned(), it.to_annotation()));
            heir.annotations_mut().extend(annotation);
            set_version(&mut heir, has_version.then(AppliedVersion::default));
            let found = given.clone().inherited_by(&heir);
            assert_eq!(
                found.as_ref(),
                expected.then_some(given),
                "{given:?} {own:?}"
            );
        }
    }
}
