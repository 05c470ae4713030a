//! What the annotations of a hook mean (docs/reference/hooks.md). [`record`] says how far a cluster has come.

pub mod late;
pub mod record;

use std::fmt;
use std::sync::Arc;

use kube_core::DynamicObject;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use windlass_api::conditions::ManifestReason;
use windlass_api::gitops::objects::ARGO_CD_HOOK;
use windlass_api::registry::keys;
use windlass_api::registry::keys::HOOK;
use windlass_api::text;
use windlass_status::digest::Digest;

use crate::availability::holds;
use crate::cause::Finding;
use crate::deletion::{holds_data, is_container, is_job, keeps_hook};
use crate::fields::{annotation, is_secret};
use crate::manifest::{Manifest, ManifestId};

/// The most hooks in a version.
pub(crate) const MOST: usize = 50;
/// The most bytes of `pre-delete` hooks. An annotation of the AppliedWork stores them.
const LARGEST_ON_DELETE: usize = 128 * 1024;
/// A Job's name is also the value of a label.
const LONGEST_NAME: usize = 63;

/// What happens to a placement on one cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum HookEvent {
    Install,
    Upgrade,
    Rollback,
    Delete,
}

impl fmt::Display for HookEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Install => "install",
            Self::Upgrade => "upgrade",
            Self::Rollback => "rollback",
            Self::Delete => "removal",
        })
    }
}

/// Whether a hook runs before or after the ordinary objects change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum HookPhase {
    Pre,
    Post,
}

/// A moment at which hooks run, such as `pre-install`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HookTrigger {
    pub phase: HookPhase,
    pub event: HookEvent,
}

impl HookTrigger {
    pub const PRE_DELETE: Self = Self::new(HookPhase::Pre, HookEvent::Delete);
    const ALL: [(&str, Self); 7] = [
        ("pre-install", Self::new(HookPhase::Pre, HookEvent::Install)),
        (
            "post-install",
            Self::new(HookPhase::Post, HookEvent::Install),
        ),
        ("pre-upgrade", Self::new(HookPhase::Pre, HookEvent::Upgrade)),
        (
            "post-upgrade",
            Self::new(HookPhase::Post, HookEvent::Upgrade),
        ),
        (
            "pre-rollback",
            Self::new(HookPhase::Pre, HookEvent::Rollback),
        ),
        (
            "post-rollback",
            Self::new(HookPhase::Post, HookEvent::Rollback),
        ),
        ("pre-delete", Self::PRE_DELETE),
    ];

    #[must_use]
    pub const fn new(phase: HookPhase, event: HookEvent) -> Self {
        Self { phase, event }
    }

    /// Parses one of the [`split_annotation_list`] of an annotation.
    #[must_use]
    pub fn parse(word: &str) -> Option<Self> {
        let mut all = Self::ALL.into_iter();
        all.find_map(|(name, trigger)| (name == word).then_some(trigger))
    }
}

impl fmt::Display for HookTrigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let found = Self::ALL.into_iter().find(|(_, trigger)| trigger == self);
        f.write_str(found.map_or("post-delete", |(name, _)| name))
    }
}

/// The entries of a list in an annotation, read as Helm reads them.
pub fn split_annotation_list(list: &str) -> impl Iterator<Item = String> {
    let all = list.split(',').map(|word| word.trim().to_lowercase());
    all.filter(|word| !word.is_empty())
}

/// How long a hook's object exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HookLifetime {
    /// It is an ordinary object that is applied at the hooks' time, in every event.
    Permanent,
    /// A Job or Pod that stays until it runs again.
    UntilNextRun,
    /// It is deleted when the hooks that it serves have succeeded.
    Temporary,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hook {
    pub triggers: Vec<HookTrigger>,
    pub weight: i64,
    pub lifetime: HookLifetime,
}

impl Hook {
    /// None for an ordinary object.
    #[must_use]
    pub fn of(id: &ManifestId, object: &Value) -> Option<Self> {
        let triggers = split_annotation_list(annotation(object, HOOK)?)
            .filter_map(|it| HookTrigger::parse(&it));
        let triggers = Some(Vec::from_iter(triggers)).filter(|it| !it.is_empty())?;
        let mut policies =
            split_annotation_list(annotation(object, keys::HOOK_DELETE_POLICY).unwrap_or_default());
        let is_deleted = policies.any(|it| it == "hook-succeeded")
            || is_job(id) && object["spec"]["ttlSecondsAfterFinished"].is_number()
            || triggers == [HookTrigger::PRE_DELETE];
        // The record on the cluster would reveal a Secret to everybody who can read AppliedWorks.
        let is_confidential = is_secret(object) && triggers.contains(&HookTrigger::PRE_DELETE);
        let is_kept = keeps_hook(|key| annotation(object, key));
        let must_stay = holds_data(id, object) || is_kept || is_confidential;
        let lifetime = match (is_runnable_kind(id), is_deleted) {
            (true, true) => HookLifetime::Temporary,
            (true, false) => HookLifetime::UntilNextRun,
            (false, true) if !must_stay => HookLifetime::Temporary,
            (false, _) => HookLifetime::Permanent,
        };
        let weight = annotation(object, keys::HOOK_WEIGHT).and_then(|it| it.trim().parse().ok());
        Some(Self {
            triggers,
            weight: weight.unwrap_or_default(),
            lifetime,
        })
    }

    /// As [`Self::of`]. A manifest that can't be delivered is no hook, so that its problem is reported.
    #[must_use]
    pub fn from_manifest(manifest: &Manifest) -> Option<Self> {
        Self::of(&manifest.id, &manifest.object).filter(|_| manifest.problem.is_none())
    }

    /// Whether the hook is run or applied at that moment.
    #[must_use]
    pub fn is_due(&self, at: HookTrigger) -> bool {
        match self.lifetime {
            HookLifetime::Permanent => {
                at.event != HookEvent::Delete && at.phase == self.first_phase()
            }
            HookLifetime::UntilNextRun | HookLifetime::Temporary => self.triggers.contains(&at),
        }
    }

    fn first_phase(&self) -> HookPhase {
        let phases = self.triggers.iter().map(|it| it.phase);
        phases.min().unwrap_or(HookPhase::Pre)
    }

    /// Whether the object is missing most of the time.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        self.lifetime != HookLifetime::Permanent
    }

    /// Sorts the hooks of one moment. Namespaces and CRDs come first. At equal weight, Jobs and Pods come last, because they need the others.
    #[must_use]
    pub fn sort_key(&self, id: &ManifestId) -> impl Ord + use<> {
        (
            !is_container(id),
            self.weight,
            is_runnable_kind(id),
            id.name.clone(),
        )
    }
}

/// Whether a hook of this kind is run. Others are only applied.
#[must_use]
pub fn is_runnable_kind(id: &ManifestId) -> bool {
    is_job(id) || id.group.is_empty() && id.kind == "Pod"
}

/// Whether a post hook starts only when the workloads are available. Argo CD's PostSync hooks rely on that.
#[must_use]
pub fn awaits_workloads(hook: &Manifest) -> bool {
    let phases = annotation(&hook.object, ARGO_CD_HOOK).unwrap_or_default();
    is_runnable_kind(&hook.id) && split_annotation_list(phases).any(|it| it == "postsync")
}

/// Whether a hook is a Pod that is pending, and in which no container runs.
#[must_use]
pub fn is_unstarted_pod(id: &ManifestId, live: &DynamicObject) -> bool {
    let status = &live.data["status"];
    let lists = ["initContainerStatuses", "containerStatuses"].map(|it| status[it].as_array());
    let mut containers = lists.into_iter().flatten().flatten();
    !is_job(id)
        && status["phase"].as_str().is_none_or(|it| it == "Pending")
        && containers.all(|it| it["state"]["running"].is_null())
}

/// Gives a hook with `generateName` a name from that prefix and its content.
pub fn resolve_generate_name(object: &mut Value) {
    let is_unnamed = object["metadata"]["name"]
        .as_str()
        .is_none_or(str::is_empty);
    if is_unnamed
        && annotation(object, HOOK).is_some()
        && let Some(prefix) = object["metadata"]["generateName"].as_str()
    {
        object["metadata"]["name"] = unique_name(prefix, object).into();
    }
}

/// A name that starts with a prefix, and that other content doesn't get.
#[must_use]
pub fn unique_name(prefix: &str, object: &Value) -> String {
    let digest = Digest::of_json(object).to_string();
    format!("{}{}", text::start(prefix, LONGEST_NAME - 8), &digest[..8])
}

/// Whether any manifest is a hook.
#[must_use]
pub fn has_hooks(manifests: &[Arc<Manifest>]) -> bool {
    manifests.iter().any(|it| Hook::from_manifest(it).is_some())
}

/// The objects that a removal creates.
pub fn objects_created_on_delete(manifests: &[Arc<Manifest>]) -> impl Iterator<Item = &Value> {
    let is_due = |it: &Manifest| {
        Hook::from_manifest(it).is_some_and(|it| it.is_due(HookTrigger::PRE_DELETE))
    };
    manifests
        .iter()
        .filter(move |it| is_due(it))
        .map(|it| &it.object)
}

/// Checks the hooks of a version. A mistyped event must not turn a migration into an ordinary Job, and a
/// workload must not change without a migration that the hub refuses to place.
///
/// # Errors
/// What the user must change.
pub fn validate_hooks(manifests: &[Arc<Manifest>]) -> Result<(), String> {
    let mut count = 0;
    for manifest in manifests {
        let Some(list) = annotation(&manifest.object, HOOK) else {
            continue;
        };
        count += 1;
        // Of two manifests for one hook, the first runs.
        if let Some(problem) = &manifest.problem
            && problem.reason != ManifestReason::Duplicated
        {
            let (id, why) = (&manifest.id, &problem.message);
            return Err(format!("the hook {id} can't run: {why}"));
        }
        if split_annotation_list(list).next().is_none()
            || split_annotation_list(list).any(|it| HookTrigger::parse(&it).is_none())
        {
            return Err(format!(
                "{}: the annotation {HOOK} has an unknown event in {:?}; use {}",
                manifest.id,
                text::cut_chars(list, 100),
                HookTrigger::ALL.map(|(name, _)| name).join(", ")
            ));
        }
    }
    if count > MOST {
        return Err(format!(
            "the version has {count} hooks, but at most {MOST} are allowed"
        ));
    }
    let size: usize = objects_created_on_delete(manifests)
        .map(|it| it.to_string().len())
        .sum();
    match size > LARGEST_ON_DELETE {
        true => Err(format!(
            "the pre-delete hooks have {} KiB, but at most {} KiB are allowed",
            size / 1024,
            LARGEST_ON_DELETE / 1024
        )),
        false => Ok(()),
    }
}

/// The state of one hook, or of all hooks of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum State {
    Running,
    Failed,
    Succeeded,
}

impl State {
    /// The state of a live Job or Pod. A Job retries, so only its own conditions count.
    #[must_use]
    pub fn of(id: &ManifestId, live: &DynamicObject) -> Self {
        let phase = &live.data["status"]["phase"];
        let (has_failed, has_succeeded) = match is_job(id) {
            true => (holds(live, "Failed"), holds(live, "Complete")),
            false => (phase == "Failed", phase == "Succeeded"),
        };
        match (has_failed, has_succeeded) {
            (true, _) => Self::Failed,
            (false, true) => Self::Succeeded,
            (false, false) => Self::Running,
        }
    }
}

/// What a cluster reports about the hooks of its version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HookReport {
    pub state: State,
    /// A sentence that names the event, the hook and the cause.
    pub message: String,
    /// The hook that the cluster waits for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hook: Option<ManifestId>,
    /// What is wrong with its Pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finding: Option<Finding>,
}

#[cfg(test)]
mod tests;
