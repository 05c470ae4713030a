//! Helm's annotation for hooks (docs/reference/hooks.md).

/// Helm's form of `windlass.dev/hook`.
pub const HELM_HOOK: &str = "helm.sh/hook";
