//! Makes the first selection of a placement contain the objects that were written before the placement.
//!
//! Watches of different kinds report in any order, so a placement can arrive before its objects. Its first version
//! would then be half an app. A watch that starts for the placement begins with a list, and is recent enough. For each
//! other watch, the hub lists the metadata once, and adds the answer to the cache.

use std::time::Duration;

use futures::{StreamExt, stream};
use kube::Api;
use kube::api::ListParams;
use kube::core::DynamicObject;
use windlass_api::names::is_name;
use windlass_cluster::discovery::KnownKind;
use windlass_cluster::{Cache, clock};
use windlass_plan::selection::chosen::Meta;
use windlass_plan::selection::matcher::Choice;

use super::{DiscoveredSelector, SelectedNamespaces, SelectionAttempt, kind_of};
use crate::caches::metadata::{apis_for_namespaces, list_all};
use crate::select::SelectionCaller;

/// Maximum number of lists at the same time.
const PARALLEL: usize = 32;
/// The server of one kind may hang or fail. After this time, the selection uses its cache as it is.
const PATIENCE: Duration = Duration::from_secs(5);

/// A list that brings a cache up to date.
struct CatchUpList {
    api: Api<DynamicObject>,
    params: ListParams,
    cache: Cache<Meta>,
}

impl SelectionAttempt<'_> {
    /// Catches up with the cluster-scoped objects that selectors choose. They determine the namespaces.
    pub(super) async fn catch_up_with_cluster_scope(&self, found: &[DiscoveredSelector]) {
        let mut lists = Vec::new();
        for DiscoveredSelector { term, known } in found.iter().filter(|it| !it.known.namespaced) {
            let of_kind = found.iter().filter(|it| it.term.kind == term.kind).count();
            let params = match &term.choice {
                Choice::Name(name) if of_kind == 1 && is_name(name) => {
                    ListParams::default().fields(&format!("metadata.name={name}"))
                }
                _ => ListParams::default(),
            };
            let api = Api::all_with(self.inner.watches.client().clone(), &known.resource);
            lists.extend(self.cache_needing_catch_up(known).map(|cache| CatchUpList {
                api,
                params,
                cache,
            }));
        }
        run_catch_up_lists(lists).await;
    }

    /// Catches up with the objects of namespaced kinds.
    pub(super) async fn catch_up_in_namespaces(
        &self,
        namespaces: &SelectedNamespaces,
        kinds: Vec<&KnownKind>,
    ) {
        let names = namespaces
            .whole
            .keys()
            .chain(&namespaces.bound)
            .map(String::as_str)
            .collect();
        let mut lists = Vec::new();
        for known in kinds {
            let Some(cache) = self.cache_needing_catch_up(known) else {
                continue;
            };
            let apis = apis_for_namespaces(self.inner.watches.client(), &known.resource, &names);
            lists.extend(apis.into_iter().map(|api| CatchUpList {
                api,
                params: ListParams::default(),
                cache: cache.clone(),
            }));
        }
        run_catch_up_lists(lists).await;
    }

    /// The cache of a kind, if it needs a list. A command starts all its watches after the user's writes.
    fn cache_needing_catch_up(&self, known: &KnownKind) -> Option<Cache<Meta>> {
        let kind = kind_of(known);
        let is_needed = self
            .inner
            .watches
            .take_joined_late_flag(self.placement, &kind)
            && self.remembered.is_empty()
            && matches!(self.inner.reader, SelectionCaller::Hub);
        self.used
            .get(&kind)
            .filter(|it| is_needed && it.is_synced())
            .cloned()
    }
}

async fn run_catch_up_lists(lists: Vec<CatchUpList>) {
    let all = stream::iter(lists).for_each_concurrent(PARALLEL, |list| async move {
        match list_all(&list.api, list.params).await {
            Ok(mut objects) => {
                // Metadata doesn't show whether a deletion has finished.
                objects.retain(|it| it.metadata.deletion_timestamp.is_none());
                objects.into_iter().for_each(|it| list.cache.observe(it));
            }
            Err(error) => tracing::warn!(
                error = error.message(),
                path = list.api.resource_url(),
                "can't list a kind for a first selection"
            ),
        }
    });
    tokio::select! {
        biased;
        () = all => {}
        () = clock::sleep(PATIENCE) => tracing::warn!("a list for a first selection got no answer"),
    }
}
