//! The words for the app `shop`, which a GitOps tool syncs.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// The app's name in scripts, its namespace, and the start of its placements' names.
pub(crate) const SHOP: &str = "shop";

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct SyncedApp {
    pub tool: Tool,
    pub with: BTreeSet<Habit>,
}

impl SyncedApp {
    pub(crate) fn has(&self, habit: Habit) -> bool {
        self.with.contains(&habit)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Tool {
    /// It prunes in the foreground, and waits until the objects are gone.
    #[default]
    ArgoCd,
    /// It prunes in the background and in reverse order, and doesn't wait.
    Flux,
}

/// How a team uses its tool.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Habit {
    /// Git has an envelope and a placement, as `windlass place --print` writes them.
    Printed,
    /// A ResourcePlacement.
    Namespaced,
    Protected,
    /// The placement declares its data disposable.
    Disposable,
    AutoRuns,
    /// A ConfigMap has the tool's keep mark.
    Kept,
    /// Argo CD runs a hook before each commit. Flux has its own objects and their Secrets in the app's namespace.
    OwnObjects,
    /// Argo CD tracks by a label that many charts set, too. So only its field manager shows it.
    Unmarked,
    /// Only the tracking marks show the tool, unless it has none.
    OtherManager,
    /// The first cluster's own tool has applied the workload there. The hub can't take marks off behind KubeFleet's agent.
    Running,
    /// The clusters have the ConfigMap with a value of their own, and the last one runs another image. KubeFleet's
    /// agent would overwrite these, so its clusters have neither.
    OwnValues,
}

/// What a team does through Git. The tool syncs after each of these.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "verb", rename_all = "kebab-case")]
pub(crate) enum GitAct {
    /// Changes the ConfigMap and the image. The tool pauses for this many milliseconds after each changed object.
    Commit {
        gap: u64,
    },
    /// Changes nothing.
    Sync,
    Prune {
        what: Files,
    },
    Restore {
        what: Files,
    },
    /// The tool deletes objects, waits until they are gone, and creates them again, as Flux does with `force`.
    Recreate {
        what: Files,
        seconds: u64,
    },
    /// Gives the placement another name.
    Rename {
        prune: Pruning,
    },
    /// A person deletes what `windlass orphans` lists.
    DeleteOrphans,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Files {
    Config,
    Claim,
    Kept,
    Placement,
    All,
}

/// When the tool prunes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Pruning {
    First,
    /// First, but it doesn't wait for the deletion, as Argo CD in a sync with one wave.
    Alongside,
    Last,
    /// Once the new placement is `Ready`, as with Argo CD's `PruneLast`. Plain objects never become healthy on the hub.
    WhenReady,
}
