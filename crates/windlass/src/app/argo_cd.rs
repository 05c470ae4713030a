//! Turns the hooks of Argo CD into ours, so that they run on each cluster (docs/reference/place.md#argo-cds-hooks).

use std::collections::BTreeSet;

use serde_json::Value;
use windlass_addons::manifests::hooks::translate;
use windlass_api::addon::render::HookPolicy;
use windlass_api::gitops::objects::ARGO_CD_HOOK;
use windlass_api::hooks::HELM_HOOK;
use windlass_api::registry::keys;
use windlass_api::text;
use windlass_files::located::LocatedManifest;
use windlass_objects::ObjectId;
use windlass_objects::deletion::{holds_data, is_container};
use windlass_objects::fields::{annotate, annotation, unannotate};
use windlass_objects::hooks::{resolve_generate_name, split_annotation_list};
use windlass_plan::identifier::{id_of, identifier_in};

const SYNC_WAVE: &str = "argocd.argoproj.io/sync-wave";
const DELETE_POLICY: &str = "argocd.argoproj.io/hook-delete-policy";
const PRE: &str = "pre-install,pre-upgrade";
const POST: &str = "post-install,post-upgrade";
/// How many objects a warning names.
const NAMED: usize = 5;

/// The sync waves of an app's ordinary objects.
#[derive(Clone, Copy)]
struct OrdinaryWaves {
    /// Namespaces and CRDs don't count, because they precede all hooks.
    first: i64,
    last_workload: i64,
}

impl OrdinaryWaves {
    fn of(all: &[LocatedManifest]) -> Self {
        let ordinary = || all.iter().map(|it| &it.value).filter(|it| !is_hook(it));
        let contents = ordinary().filter(|it| !is_container(&id_of(&identifier_in(it))));
        let workloads =
            ordinary().filter(|it| it["spec"]["template"]["spec"]["containers"].is_array());
        Self {
            first: contents.map(wave).min().unwrap_or_default(),
            last_workload: workloads.map(wave).max().unwrap_or_default(),
        }
    }

    /// The events that come closest to a `Sync` hook's place among the waves.
    const fn events_at(self, wave: i64) -> &'static str {
        if wave >= self.last_workload {
            POST
        } else if wave < self.first {
            PRE
        } else {
            // In an install, the objects that it needs don't exist any earlier.
            "post-install,pre-upgrade"
        }
    }
}

fn is_hook(object: &Value) -> bool {
    [ARGO_CD_HOOK, keys::HOOK]
        .iter()
        .any(|it| annotation(object, it).is_some())
}

/// Converts Helm's hooks, which Argo CD runs, too. Removes those that would never run, unless they hold data.
pub(super) fn convert_helm_hooks(all: &mut Vec<LocatedManifest>) -> Vec<String> {
    let mut warnings = Vec::new();
    all.retain_mut(|it| {
        if is_hook(&it.value) {
            return true;
        }
        let is_placed = translate(&mut it.value, HookPolicy::Run, "").is_placed
            || holds_data(&id_of(&identifier_in(&it.value)), &it.value);
        if is_hook(&it.value) {
            set_weight(&mut it.value);
        }
        warnings.extend((!is_placed).then(|| {
            format!(
                "{}: this Helm hook is not placed, because it is for a test or a deletion",
                it.at
            )
        }));
        is_placed
    });
    warnings
}

/// Converts the hooks, and removes those that can't run. Returns warnings about all that has no equivalent.
pub(super) fn convert_hooks(all: &mut Vec<LocatedManifest>) -> Vec<String> {
    let (mut warnings, waves) = (Vec::new(), OrdinaryWaves::of(all));
    all.retain_mut(|it| {
        let unsupported = convert_hook(&mut it.value, waves);
        let is_placed = unsupported.is_empty() || annotation(&it.value, keys::HOOK).is_some();
        warnings.extend((!unsupported.is_empty()).then(|| {
            let result = match is_placed {
                true => "runs only in its other phases",
                false => "is not placed",
            };
            let phases = text::list(&unsupported);
            format!(
                "{}: this hook {result}, because Windlass has no phase {phases}",
                it.at
            )
        }));
        resolve_generate_name(&mut it.value);
        is_placed
    });
    let ordinary = all.iter().map(|it| &it.value);
    let ordinary = ordinary.filter(|it| annotation(it, keys::HOOK).is_none());
    let waved = Vec::from_iter(ordinary.filter(|it| wave(it) != 0).map(ObjectId::of));
    warnings.extend((!waved.is_empty()).then(|| {
        format!(
            "sync waves are not supported, so {} won't wait for other objects; use a PreSync hook for a step that \
             must finish first, also on a new cluster",
            text::some_of(&waved, NAMED)
        )
    }));
    warnings
}

/// Adds our annotations, unless the author has. Returns the phases that we lack.
fn convert_hook(object: &mut Value, waves: OrdinaryWaves) -> Vec<String> {
    let phases =
        annotation(object, ARGO_CD_HOOK).filter(|_| annotation(object, keys::HOOK).is_none());
    let phases = phases.unwrap_or_default().split(',').map(str::trim);
    let (mut events, mut unsupported) = (BTreeSet::new(), Vec::new());
    for phase in phases.filter(|it| !it.is_empty()) {
        events.extend(match phase {
            "PreSync" => Some(PRE),
            "Sync" => Some(waves.events_at(wave(object))),
            "PostSync" => Some(POST),
            "PreDelete" => Some("pre-delete"),
            _ => {
                unsupported.push(phase.to_owned());
                None
            }
        });
    }
    if events.is_empty() {
        return unsupported;
    }
    annotate(object, keys::HOOK, &Vec::from_iter(events).join(","));
    set_weight(object);
    let policies = annotation(object, DELETE_POLICY).unwrap_or_default();
    if split_annotation_list(policies).any(|it| it == "hooksucceeded") {
        annotate(object, keys::HOOK_DELETE_POLICY, "hook-succeeded");
    }
    unsupported
}

/// Removes what would make Argo CD recreate an object on the hub in each sync, or wait for the placement before it.
pub(super) fn remove_ordering(object: &mut Value) {
    for key in [ARGO_CD_HOOK, HELM_HOOK, DELETE_POLICY, SYNC_WAVE] {
        unannotate(object, key);
    }
}

fn set_weight(hook: &mut Value) {
    let weight = wave(hook);
    if weight != 0 {
        annotate(hook, keys::HOOK_WEIGHT, &weight.to_string());
    }
}

/// Argo CD takes Helm's weight for a hook that has no wave.
fn wave(object: &Value) -> i64 {
    let weight = annotation(object, "helm.sh/hook-weight").filter(|_| is_hook(object));
    let wave = annotation(object, SYNC_WAVE)
        .or(weight)
        .and_then(|it| it.trim().parse().ok());
    wave.unwrap_or_default()
}
