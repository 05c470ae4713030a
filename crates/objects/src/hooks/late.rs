//! The `pre-delete` hooks of a deleted Addon, for a cluster whose version lacks them. Users learn that a chart needs its
//! uninstall hook when the removal waits, and no version rolls out any more by then.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Hook, HookTrigger, objects_created_on_delete};
use crate::deletion::{is_container, is_pod_dependency, is_workload};
use crate::manifest::{Manifest, ManifestId};

/// The most bytes of hooks with their helpers. An annotation of a Work brings them to an agent.
const LARGEST: usize = 192 * 1024;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LateHooks {
    /// The hooks count only while the placement has all of these. Otherwise they would run against somebody else's
    /// workloads, or without the rights that the removal has deleted.
    pub required: Vec<ManifestId>,
    pub choice: LateHookChoice,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum LateHookChoice {
    /// The Addon skips the hooks with these names.
    Skipped(Vec<String>),
    /// The Addon runs them, and the hub is rendering them.
    Rendering,
    /// The Addon runs them, but they can't be rendered, for this reason.
    Failed(String),
    Rendered {
        hooks: Vec<Value>,
        /// Hooks that would have been placed like ordinary objects, and that the others may need.
        helpers: Vec<Value>,
    },
}

impl LateHooks {
    /// The rendered hooks and their helpers.
    pub fn objects_mut(&mut self) -> Vec<&mut Value> {
        match &mut self.choice {
            LateHookChoice::Rendered { hooks, helpers } => {
                hooks.iter_mut().chain(helpers).collect()
            }
            _ => Vec::new(),
        }
    }
}

impl LateHookChoice {
    /// The hooks among a cluster's `rendered` manifests; none if there are none. `running` is its version.
    #[must_use]
    pub fn of(rendered: &[Arc<Manifest>], running: &[Arc<Manifest>]) -> Option<Self> {
        let hooks = Vec::from_iter(objects_created_on_delete(rendered).cloned());
        let is_new = |it: &Manifest| running.iter().all(|placed| placed.id != it.id);
        let helpers = rendered.iter().filter(|it| is_helper(it) && is_new(it));
        let helpers = Vec::from_iter(helpers.map(|it| it.object.clone()));
        let sizes = hooks.iter().chain(&helpers).map(|it| it.to_string().len());
        match sizes.sum::<usize>() {
            _ if hooks.is_empty() => None,
            ..=LARGEST => Some(Self::Rendered { hooks, helpers }),
            _ => Some(Self::Failed(format!(
                "they and the objects that they need have more than {} KiB",
                LARGEST / 1024
            ))),
        }
    }
}

fn is_helper(manifest: &Manifest) -> bool {
    let id = &manifest.id;
    let may_be_needed = is_pod_dependency(id) || id.group == "rbac.authorization.k8s.io";
    Hook::from_manifest(manifest).is_some_and(|it| {
        !it.is_transient() && (may_be_needed || it.triggers.contains(&HookTrigger::PRE_DELETE))
    })
}

/// The [`LateHooks::required`] objects of a version: its lasting workloads. Without any, all its objects count.
#[must_use]
pub fn required_objects(version: &[Arc<Manifest>]) -> Vec<ManifestId> {
    let is_ordinary = |it: &&Arc<Manifest>| {
        it.problem.is_none() && Hook::from_manifest(it).is_none() && !is_container(&it.id)
    };
    let mut ids = Vec::from_iter(version.iter().filter(is_ordinary).map(|it| it.id.clone()));
    let is_built_in = |id: &ManifestId| is_workload(id) && !id.group.contains('.');
    if ids.iter().any(is_built_in) {
        ids.retain(is_built_in);
    }
    ids
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_api::registry::keys;

    use super::*;

    fn manifest(version: &str, kind: &str, events: &str) -> Arc<Manifest> {
        let mut object = json!({"apiVersion": version, "kind": kind, "metadata": {"name": "a"}});
        if !events.is_empty() {
            object["metadata"]["annotations"] = json!({keys::HOOK: events});
        }
        Arc::new(Manifest::of_snapshot(object))
    }

    #[test]
    fn late_hooks_bring_only_what_they_may_need_and_the_cluster_lacks() {
        let placed = manifest("v1", "ConfigMap", "pre-install");
        let mut rendered = vec![
            Arc::clone(&placed),
            manifest("v1", "Secret", "pre-delete"),
            manifest("v1", "ServiceAccount", "pre-install"),
            manifest("v1", "PersistentVolumeClaim", "pre-install"),
            manifest("v1", "Pod", "pre-upgrade"),
            manifest("apps/v1", "Deployment", ""),
        ];
        assert_eq!(LateHookChoice::of(&rendered, &[]), None);
        rendered.push(manifest("batch/v1", "Job", "pre-delete"));
        let objects = |at: &[usize]| at.iter().map(|it| rendered[*it].object.clone()).collect();
        let (hooks, helpers) = (objects(&[6]), objects(&[1, 2]));
        assert_eq!(
            LateHookChoice::of(&rendered, &[placed]),
            Some(LateHookChoice::Rendered { hooks, helpers })
        );
    }

    #[test]
    fn late_hooks_require_the_workloads_or_else_all_objects() {
        let mut version = vec![
            manifest("v1", "Namespace", ""),
            manifest("v1", "ConfigMap", ""),
            manifest("example.com/v1", "Database", ""),
            manifest("batch/v1", "Job", "pre-install"),
        ];
        let kinds =
            |version: &[_]| Vec::from_iter(required_objects(version).into_iter().map(|it| it.kind));
        assert_eq!(kinds(&version), ["ConfigMap", "Database"]);
        version.push(manifest("apps/v1", "DaemonSet", ""));
        assert_eq!(kinds(&version), ["DaemonSet"]);
    }
}
