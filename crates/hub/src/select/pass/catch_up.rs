//! Makes the first selection of a placement contain everything that was written before the placement.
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

use super::super::current::list_all;
use super::{DiscoveredSelector, Namespaces, Pass, kind_of};
use crate::select::Reader;

/// Maximum number of lists at the same time.
const PARALLEL: usize = 32;
/// The server of one kind may hang or fail. That must not stop every new placement, so its watch has to do then.
const PATIENCE: Duration = Duration::from_secs(5);

/// A list that brings a cache up to date.
struct List {
    api: Api<DynamicObject>,
    params: ListParams,
    cache: Cache<Meta>,
}

impl Pass<'_> {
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
            lists.extend(self.list(known, None, params));
        }
        send(lists).await;
    }

    /// Catches up with the objects of namespaced kinds. Each kind takes one list, however many namespaces there are.
    pub(super) async fn catch_up_in(&self, namespaces: &Namespaces, kinds: Vec<&KnownKind>) {
        let only = match Vec::from_iter(namespaces.whole.keys().chain(&namespaces.bound))[..] {
            [only] => Some(only.as_str()),
            _ => None,
        };
        let list = |known| self.list(known, only, ListParams::default());
        let lists = kinds.into_iter().filter_map(list).collect();
        send(lists).await;
    }

    /// The list for a kind, if the placement needs one. A command starts all its watches after the user's writes.
    fn list(&self, known: &KnownKind, namespace: Option<&str>, params: ListParams) -> Option<List> {
        let (watches, kind) = (&self.inner.watches, kind_of(known));
        let is_needed = watches.take_late_user(self.placement, &kind)
            && self.remembered.is_empty()
            && matches!(self.inner.reader, Reader::Hub);
        let cache = self
            .used
            .get(&kind)
            .filter(|it| is_needed && it.is_synced())?
            .clone();
        let client = watches.client().clone();
        let api = match namespace {
            Some(namespace) => Api::namespaced_with(client, namespace, &known.resource),
            None => Api::all_with(client, &known.resource),
        };
        Some(List { api, params, cache })
    }
}

async fn send(lists: Vec<List>) {
    let all = stream::iter(lists).for_each_concurrent(PARALLEL, |list| async move {
        match list_all(&list.api, list.params).await {
            Ok(mut objects) => {
                // Metadata doesn't show whether a deletion has finished.
                objects.retain(|it| it.metadata.deletion_timestamp.is_none());
                objects.into_iter().for_each(|it| list.cache.observe(it));
            }
            Err(error) => tracing::debug!(%error, "can't list a kind for a first selection"),
        }
    });
    tokio::select! {
        biased;
        () = all => {}
        () = clock::sleep(PATIENCE) => tracing::warn!("a list for a first selection got no answer"),
    }
}
