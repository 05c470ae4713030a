//! Kinds that can't be listed: which placements they affect, and the messages about them.

use std::collections::BTreeMap;

use kube::core::GroupVersionKind;
use windlass_cluster::ApiError;
use windlass_cluster::discovery::KnownKind;
use windlass_plan::selection::matcher::Term;

use super::super::watches::WatchReliability;
use super::{SelectionAttempt, format_kind, kind_of};

impl SelectionAttempt<'_> {
    /// If a kind can't be listed because its conversion webhook is down, this affects only placements that select
    /// objects of it. A namespace without such objects can still be listed, because there is nothing to convert. If
    /// the hub has no right to list a kind, it can't list it anywhere. This affects placements that selected objects
    /// of it before.
    pub(super) async fn handle_list_failures(
        &mut self,
        kinds: &[KnownKind],
        whole: &BTreeMap<String, Term>,
    ) {
        for known in kinds {
            let kind = kind_of(known);
            let Some(cache) = self.used.get(&kind) else {
                continue;
            };
            let WatchReliability::Failing(error) = WatchReliability::of(cache) else {
                continue;
            };
            let why = if matches!(error, ApiError::Rejected(_)) {
                (!self.was_kind_selected(&kind, whole))
                    .then_some("(nothing was selected of it before)")
            } else {
                let mut empty = true;
                for namespace in whole.keys() {
                    let store = &self.inner.store;
                    empty = empty
                        && store
                            .has_no_objects_on_server(&known.resource, namespace)
                            .await;
                }
                empty.then_some("(nothing is selected of it now)")
            };
            if let Some(why) = why {
                self.idle.push(format!(
                    "{} can't be listed on the hub {why}: {}",
                    format_kind(&kind),
                    error.message()
                ));
                self.absent.insert(kind);
            }
        }
    }

    /// Whether objects of a kind, in any version, were selected before in the namespaces that are selected now.
    fn was_kind_selected(&self, kind: &GroupVersionKind, whole: &BTreeMap<String, Term>) -> bool {
        self.remembered.iter().any(|id| {
            id.envelope.is_none()
                && id.group.as_deref().unwrap_or_default() == kind.group
                && id.kind == kind.kind
                && id.namespace.as_ref().is_some_and(|n| whole.contains_key(n))
        })
    }

    /// Adds a message for each kind of which only the last known objects are available.
    pub(super) fn report_stale_kinds(&mut self) {
        let mut stale: Vec<String> = self
            .used
            .keys()
            .filter_map(|kind| {
                let error = self.inner.watches.staleness_error(kind)?;
                Some(format!(
                    "{} can't be listed on the hub at the moment, so the hub uses the last known objects: {}",
                    format_kind(kind),
                    error.message()
                ))
            })
            .collect();
        stale.sort();
        self.idle.append(&mut stale);
    }
}
