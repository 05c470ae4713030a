//! Placeholder.
pub(crate) const fn has_only_old_failures_since(
    _: &windlass_api::scoped::Binding,
) -> Option<jiff::Timestamp> {
    None
}
