//! The annotations and the condition of hooks (docs/reference/hooks.md).

/// On a placed object: the events in which it is a hook, separated by commas.
pub const HOOK: &str = "windlass.dev/hook";
/// On a hook: its position among those of an event.
pub const WEIGHT: &str = "windlass.dev/hook-weight";
/// On a hook: Helm's deletion policies, separated by commas.
pub const DELETE_POLICY: &str = "windlass.dev/hook-delete-policy";
/// On a Job or Pod on a member: the event that it was created for.
pub const RUN: &str = "windlass.dev/hook-run";
/// On an AppliedWork: the current or last event, and its progress.
pub const RECORD: &str = "windlass.dev/hooks";
/// On a placement or an Addon: with `true`, removals run no `pre-delete` hooks.
pub const SKIP_DELETE_HOOKS: &str = "windlass.dev/skip-delete-hooks";
/// Helm's form of [`HOOK`].
pub const HELM_HOOK: &str = "helm.sh/hook";

/// Condition type of a binding whose version has hooks, and its reason if it is True.
pub const HOOKS_SUCCEEDED: &str = "HooksSucceeded";
/// Reason of [`HOOKS_SUCCEEDED`].
pub const HOOK_RUNNING: &str = "HookRunning";
/// Reason of [`HOOKS_SUCCEEDED`].
pub const HOOK_FAILED: &str = "HookFailed";
/// Condition type of an agent that runs hooks and keeps generated values.
pub const RUNS_HOOKS: &str = "RunsHooks";
