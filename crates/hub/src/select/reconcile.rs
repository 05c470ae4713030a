//! One selection for a placement: joins its watches, checks its selectors, and chooses its objects.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use kube::ResourceExt;
use kube::core::GroupVersionKind;
use windlass_api::ObjectKey;
use windlass_api::placement::{ResourceIdentifier, SelectionScope};
use windlass_cluster::discovery::KnownKind;
use windlass_cluster::{ApiError, Cache};
use windlass_objects::manifest::ManifestId;
use windlass_objects::reserved_namespace_advice;
use windlass_plan::selection::chosen::{Chosen, Meta};
use windlass_plan::selection::error::SelectError;
use windlass_plan::selection::interest::Interest;
use windlass_plan::selection::left_out::{LeftOut, Reason};
use windlass_plan::selection::matcher::{Choice, Term, is_namespace};
use windlass_plan::selection::proposed;
use windlass_plan::selection::rules::is_endpoints;

use super::watches::WatchReliability;
use super::{ResourcesInner, api_service_kind, crd_kind};
use crate::select::to_select_error;

mod catch_up;
mod failing;
mod pick;

pub(super) struct SelectionAttempt<'a> {
    inner: &'a ResourcesInner,
    placement: &'a ObjectKey,
    used: HashMap<GroupVersionKind, Cache<Meta>>,
    /// Which selector chose an object. The key has group and kind, because the object is the same in any version.
    claims: HashMap<(String, String, ObjectKey), Term>,
    /// Messages about objects that are chosen twice.
    twice: BTreeSet<String>,
    /// Messages about selectors that match nothing.
    idle: Vec<String>,
    /// Kinds that can't be listed, and of which the selected namespaces contain nothing, as far as is known.
    absent: HashSet<GroupVersionKind>,
    /// The earlier selection of the placement.
    remembered: &'a [ResourceIdentifier],
    /// The objects and fields that the selectors match but the rules skip.
    left_out: Vec<LeftOut>,
    /// Chosen objects that are placed only if a person has written them, and why they are skipped otherwise.
    doubtful: HashMap<ManifestId, Reason>,
    /// The objects that a selector names.
    named: HashSet<ManifestId>,
}

/// A selector, with the discovery information for its kind.
struct DiscoveredSelector {
    term: Term,
    known: KnownKind,
}

/// The namespaces from which selectors choose.
#[derive(Default)]
struct SelectedNamespaces {
    whole: BTreeMap<String, Term>,
    bound: Option<String>,
}

impl<'a> SelectionAttempt<'a> {
    pub(super) fn new(
        inner: &'a ResourcesInner,
        placement: &'a ObjectKey,
        remembered: &'a [ResourceIdentifier],
    ) -> Self {
        Self {
            inner,
            placement,
            used: HashMap::new(),
            claims: HashMap::new(),
            twice: BTreeSet::new(),
            idle: Vec::new(),
            absent: HashSet::new(),
            remembered,
            left_out: Vec::new(),
            doubtful: HashMap::new(),
            named: HashSet::new(),
        }
    }

    /// Whether some relevant change has no watch, so that the hub must select again periodically.
    pub(super) fn needs_polling(&self) -> bool {
        !self.absent.is_empty()
            || self
                .left_out
                .iter()
                .any(|it| it.reason == Reason::MaybeOfTool)
    }

    /// The namespace that a namespaced placement is confined to (docs/development/design.md#one-namespace).
    fn own_namespace(&self) -> Option<&'a str> {
        Some(self.placement.namespace.as_str()).filter(|namespace| !namespace.is_empty())
    }

    /// The kinds whose watches were needed.
    pub(super) fn watched_kinds(&self) -> HashSet<GroupVersionKind> {
        self.used.keys().cloned().collect()
    }

    /// The kinds whose watches are still needed if the selectors must be fixed; none: any kind may be needed, because
    /// whole namespaces are selected.
    pub(super) fn kinds_to_keep(&self, terms: &[Term]) -> Option<HashSet<GroupVersionKind>> {
        let whole = Some(SelectionScope::NamespaceWithResources);
        if terms.iter().any(|term| term.scope == whole) {
            return None;
        }
        let mut kinds = self.watched_kinds();
        kinds.extend(terms.iter().map(|term| term.kind.clone()));
        if terms.iter().any(|term| is_endpoints(&term.kind)) {
            kinds.insert(service_kind());
        }
        Some(kinds)
    }

    /// The selected objects. Interest is registered before a watch is joined, and a watch is joined before it is
    /// read. So every change is either seen here or wakes the placement.
    pub(super) async fn choose_objects(
        &mut self,
        terms: &[Term],
    ) -> Result<Vec<Chosen>, SelectError> {
        if let Some(own) = self.own_namespace()
            && self.inner.filter.is_reserved(own)
        {
            return Err(SelectError::User(format!(
                "namespace {own} is reserved, so nothing can be placed from it; {}",
                reserved_namespace_advice(own)
            )));
        }
        let (terms, denied): (Vec<Term>, Vec<Term>) = terms
            .iter()
            .cloned()
            .partition(|term| self.inner.filter.allows(&term.kind));
        let refusal = |term: &Term| format!("{term}: objects of this kind can't be placed");
        self.idle = denied.iter().map(refusal).collect();
        self.register_interest(&terms, None);
        let crds = self.discover_kind(&crd_kind()).await?;
        self.join_watch(&crd_kind(), &crds);
        // APIServices exist on every API server that supports aggregation.
        if let Some(servers) = self.inner.discovery.known(&api_service_kind()) {
            self.join_watch(&api_service_kind(), &servers);
        }
        let found = self.resolve_selectors(terms).await?;
        for DiscoveredSelector { term, known } in &found {
            self.join_watch(&term.kind, known);
        }
        self.join_service_watch().await?;
        self.inner.watches.await_first_lists(self.placement).await;
        self.require_synced(false)?;
        self.catch_up_with_cluster_scope(&found).await;
        let namespaces = self.select_namespaces(&found)?;
        let terms: Vec<Term> = found.iter().map(|found| found.term.clone()).collect();
        self.register_interest(&terms, Some(&namespaces));
        let namespaced = found.iter().map(|it| &it.known).filter(|it| it.namespaced);
        self.catch_up_in_namespaces(&namespaces, namespaced.collect())
            .await;
        let mut chosen = Vec::new();
        for DiscoveredSelector { term, known } in &found {
            let namespace = if known.namespaced {
                namespaces.bound.as_deref()
            } else {
                None
            };
            let picked = self.pick_objects(known, namespace, term, &term.choice);
            if picked.is_none() {
                self.idle.push(format!("{term} matches nothing"));
            }
            chosen.extend(picked);
        }
        if !namespaces.whole.is_empty() {
            chosen.extend(self.select_namespace_contents(&namespaces).await?);
        }
        self.report_stale_kinds();
        match self.twice.first() {
            Some(message) => Err(SelectError::User(message.clone())),
            None => Ok(self.omit_generated_objects(chosen)),
        }
    }

    /// Registers the changes that must wake the placement. Without `namespaces`, the earlier ones still apply.
    fn register_interest(&self, terms: &[Term], namespaces: Option<&SelectedNamespaces>) {
        let mut terms = terms.to_vec();
        // Whether Endpoints are skipped depends on the Services in the same namespace.
        if terms.iter().any(|term| is_endpoints(&term.kind)) {
            terms.push(Term {
                index: terms.len(),
                kind: service_kind(),
                choice: Choice::All,
                scope: None,
            });
        }
        let mut interests = self.inner.interests.lock();
        let old = interests.get(self.placement);
        let (whole, bound) = match (namespaces, old) {
            (Some(new), _) => (new.whole.keys().cloned().collect(), new.bound.clone()),
            (None, Some(old)) => (old.whole.clone(), old.bound.clone()),
            (None, None) => Default::default(),
        };
        let interest = Interest {
            terms,
            whole,
            bound,
        };
        interests.set(self.placement, interest);
    }

    fn join_watch(&mut self, kind: &GroupVersionKind, known: &KnownKind) {
        let cache = self
            .inner
            .watches
            .join(self.placement, kind, &known.resource);
        self.used.insert(kind.clone(), cache);
    }

    async fn join_service_watch(&mut self) -> Result<(), SelectError> {
        if self.used.keys().any(is_endpoints) && !self.used.contains_key(&service_kind()) {
            let known = self.discover_kind(&service_kind()).await?;
            self.join_watch(&service_kind(), &known);
        }
        Ok(())
    }

    async fn discover_kind(&self, kind: &GroupVersionKind) -> Result<KnownKind, SelectError> {
        if let Some(known) = self
            .inner
            .discovery
            .kind(kind)
            .await
            .map_err(|error| to_select_error(&error))?
        {
            return Ok(known);
        }
        let holds = &self.inner.holds;
        holds.record_unserved_kind(self.placement, Some(kind.clone()));
        let mut others = self.inner.watches.stop_watch(kind);
        others.remove(self.placement);
        self.inner.wake(others);
        Err(SelectError::User(format!(
            "the hub's API server has no kind {}; correct the selector, or install the CRD",
            format_kind(kind)
        )))
    }

    /// Looks up the kinds, and checks everything that does not depend on their objects.
    async fn resolve_selectors(
        &self,
        terms: Vec<Term>,
    ) -> Result<Vec<DiscoveredSelector>, SelectError> {
        let bounding = Some(SelectionScope::NamespaceWithResourceSelectors);
        let bounded = terms.iter().any(|term| term.scope == bounding);
        let mut found = Vec::with_capacity(terms.len());
        for term in terms {
            let known = self.discover_kind(&term.kind).await?;
            if !known.watchable {
                return Err(SelectError::User(format!(
                    "{term}: objects of kind {} can't be placed because the API server does not support listing and \
                     watching them",
                    format_kind(&term.kind)
                )));
            }
            if let Some(own) = self.own_namespace() {
                if !known.namespaced {
                    return Err(SelectError::User(format!(
                        "{term}: {} is cluster-scoped, but a ResourcePlacement selects only objects in its own \
                         namespace, {own}",
                        format_kind(&term.kind)
                    )));
                }
                self.inner
                    .filter
                    .confinement()
                    .kind(&term.kind.group, &term.kind.kind)
                    .map_err(|refusal| SelectError::User(format!("{term}: {refusal}")))?;
            } else if known.namespaced && !bounded {
                return Err(SelectError::User(format!(
                    "{term}: {} is namespaced; select its Namespace, or add a selector for a Namespace with \
                     selectionScope NamespaceWithResourceSelectors",
                    format_kind(&term.kind)
                )));
            }
            if let (true, Choice::Name(name)) = (is_namespace(&term.kind), &term.choice) {
                self.reject_reserved_namespace(&term, name)?;
            }
            found.push(DiscoveredSelector { term, known });
        }
        Ok(found)
    }

    fn reject_reserved_namespace(&self, term: &Term, namespace: &str) -> Result<(), SelectError> {
        if !self.inner.filter.is_reserved(namespace) {
            return Ok(());
        }
        Err(SelectError::User(format!(
            "{term}: namespace {namespace} is reserved and can't be placed; select other namespaces by name or by \
             labels; {}",
            reserved_namespace_advice(namespace)
        )))
    }

    /// Fails unless the first list of every joined watch is complete. The list of CRDs is needed only to select kinds
    /// that the selectors don't name. The list of APIServices only determines when to select again.
    fn require_synced(&self, crds_too: bool) -> Result<(), SelectError> {
        let (mut failing, mut waiting) = (BTreeMap::new(), BTreeSet::new());
        for (kind, cache) in &self.used {
            let only_for_discovery =
                *kind == api_service_kind() || (*kind == crd_kind() && !crds_too);
            if only_for_discovery && !self.has_selector_for_kind(kind) {
                continue;
            }
            if self.absent.contains(kind) {
                continue;
            }
            match WatchReliability::of(cache) {
                WatchReliability::Synced => {}
                WatchReliability::Failing(error) => drop(failing.insert(format_kind(kind), error)),
                WatchReliability::Waiting => drop(waiting.insert(format_kind(kind))),
            }
        }
        if let Some((kind, error)) = failing.first_key_value() {
            return Err(SelectError::Api {
                message: format!("{kind} can't be listed on the hub: {}", error.message()),
                retry: error.is_transient(),
            });
        }
        if waiting.is_empty() {
            return Ok(());
        }
        let kinds: Vec<String> = waiting.into_iter().collect();
        Err(SelectError::Pending(format!(
            "the first list of {}",
            kinds.join(", ")
        )))
    }

    fn has_selector_for_kind(&self, kind: &GroupVersionKind) -> bool {
        let interests = self.inner.interests.lock();
        let interest = interests.get(self.placement);
        interest.is_some_and(|interest| interest.terms.iter().any(|t| t.kind == *kind))
    }

    fn select_namespaces(
        &self,
        found: &[DiscoveredSelector],
    ) -> Result<SelectedNamespaces, SelectError> {
        let mut namespaces = SelectedNamespaces::default();
        if let Some(own) = self.own_namespace() {
            namespaces.bound = Some(own.to_owned());
            return Ok(namespaces);
        }
        let mut bounds = BTreeSet::new();
        let mut bounding = None;
        for DiscoveredSelector { term, .. } in found {
            let Some(scope) = term.scope else { continue };
            if scope == SelectionScope::NamespaceWithResourceSelectors {
                bounding = Some(term);
            }
            let mut matching = self.matching_objects(&term.kind, None, &term.choice);
            matching.retain(|meta| meta.metadata.deletion_timestamp.is_none());
            for name in matching.iter().map(|meta| meta.name_any()) {
                self.reject_reserved_namespace(term, &name)?;
                match scope {
                    SelectionScope::NamespaceOnly => {}
                    SelectionScope::NamespaceWithResources => {
                        namespaces.whole.insert(name, term.clone());
                    }
                    SelectionScope::NamespaceWithResourceSelectors => drop(bounds.insert(name)),
                }
            }
        }
        // The first sentences are those of KubeFleet, because scripts may search for them.
        let placement = &self.placement.name;
        let within = found.iter().find(|found| found.known.namespaced);
        let problem = match (bounding, within, bounds.len()) {
            (None, _, _) | (_, _, 1) => None,
            (Some(term), None, 0) => Some(missing_namespace_message(term)),
            (Some(term), Some(DiscoveredSelector { term: within, .. }), 0) => Some(format!(
                "cannot select namespace-scoped resource {}/{} without a selected namespace (either missing \
                 NamespaceWithResourceSelectors mode or namespace selector matched no namespaces); {}",
                within.kind.group,
                within.kind.kind,
                missing_namespace_message(term)
            )),
            (Some(term), _, several) => Some(format!(
                "NamespaceWithResourceSelectors mode requires exactly one namespace, but {several} namespaces were \
                 selected; {term}: name one"
            )),
        };
        if let Some(problem) = problem {
            let message = format!("invalid clusterResourcePlacement {placement}: {problem}");
            return Err(SelectError::User(message));
        }
        namespaces.bound = bounds.pop_first();
        Ok(namespaces)
    }

    /// All placeable objects in the namespaces that are selected as a whole.
    async fn select_namespace_contents(
        &mut self,
        namespaces: &SelectedNamespaces,
    ) -> Result<Vec<Chosen>, SelectError> {
        let whole = &namespaces.whole;
        let mut kinds = self
            .inner
            .discovery
            .preferred()
            .await
            .map_err(|error| to_select_error(&error))?;
        kinds.retain(|known| known.namespaced && known.watchable);
        kinds.retain(|known| self.inner.filter.allows(&kind_of(known)));
        for known in &kinds {
            self.join_watch(&kind_of(known), known);
        }
        self.join_service_watch().await?;
        self.inner.watches.await_first_lists(self.placement).await;
        self.handle_list_failures(&kinds, whole).await;
        self.require_synced(true)?;
        self.catch_up_in_namespaces(namespaces, kinds.iter().collect())
            .await;
        self.check_watched_kinds_served(&kinds, whole)?;
        self.check_previous_kinds_served(&kinds, whole).await?;
        let mut chosen = Vec::new();
        for known in &kinds {
            for (namespace, term) in whole {
                chosen.extend(self.pick_objects(known, Some(namespace), term, &Choice::All));
            }
        }
        let offered = groups_and_kinds(&kinds);
        chosen.extend(
            self.inner
                .filter
                .proposed()
                .objects
                .iter()
                .filter_map(|object| {
                    let (kind, namespace) = (proposed::kind_of(object), object.namespace()?);
                    let is_new = !offered.contains(&(&kind.group, &kind.kind))
                        && self.inner.filter.allows(&kind);
                    (is_new && whole.contains_key(&namespace)).then(|| proposed::chosen(object))
                }),
        );
        Ok(chosen)
    }

    /// Fails if discovery omits a previously selected kind whose server or CRD still exists. After a restart of the hub
    /// or of the API server, a missing kind does not prove that its objects are gone.
    async fn check_previous_kinds_served(
        &self,
        kinds: &[KnownKind],
        whole: &BTreeMap<String, Term>,
    ) -> Result<(), SelectError> {
        let offered = groups_and_kinds(kinds);
        let mut forgotten = BTreeMap::new();
        for id in self.remembered {
            let group = id.group.as_deref().unwrap_or_default();
            let kind = GroupVersionKind::gvk(group, &id.version, &id.kind);
            let inside = id.namespace.as_ref().is_some_and(|n| whole.contains_key(n));
            if inside
                && id.envelope.is_none()
                && self.inner.filter.allows(&kind)
                && !offered.contains(&(group, id.kind.as_str()))
            {
                forgotten.insert(format_kind(&kind), kind);
            }
        }
        for (name, kind) in forgotten {
            let is_there = self
                .inner
                .discovery
                .kind(&kind)
                .await
                .map_err(|error| to_select_error(&error))?
                .is_some()
                || self.has_crd(&kind).await?;
            if is_there {
                self.inner.discovery.invalidate();
                return Err(SelectError::Api {
                    message: format!(
                        "the hub's API server does not serve {name} yet, although the placement has selected such \
                         objects"
                    ),
                    retry: true,
                });
            }
        }
        Ok(())
    }

    /// Whether there is a CRD of a kind that is served, or will be soon.
    async fn has_crd(&self, kind: &GroupVersionKind) -> Result<bool, SelectError> {
        match self.used.get(&crd_kind()) {
            Some(crds) => self.inner.store.any_crd_defines_kind(crds, kind).await,
            None => Ok(false),
        }
    }

    /// If discovery omits a kind while its objects exist, the server of the kind may only be down. The kind is really
    /// gone if its watch reports that, too, and there is no CRD for it, or if its objects are gone, because those of
    /// a deleted CRD are deleted first.
    fn check_watched_kinds_served(
        &self,
        kinds: &[KnownKind],
        whole: &BTreeMap<String, Term>,
    ) -> Result<(), SelectError> {
        let offered = groups_and_kinds(kinds);
        let mut vanished = BTreeSet::new();
        for (kind, resource, cache) in self.inner.watches.used_by(self.placement) {
            let there = || {
                let mut inside = whole
                    .keys()
                    .flat_map(|namespace| cache.in_namespace(namespace));
                inside.any(|meta| !self.inner.filter.passes_over(&kind, &meta.metadata))
            };
            let gone = || {
                let crd = ObjectKey::cluster(format!("{}.{}", resource.plural, kind.group));
                let defined = self.used.get(&crd_kind());
                matches!(cache.failure(), Some(ApiError::NotFound(_)))
                    && defined.is_none_or(|crds| crds.get(&crd).is_none())
            };
            if !offered.contains(&(kind.group.as_str(), kind.kind.as_str())) && there() && !gone() {
                vanished.insert(format_kind(&kind));
            }
        }
        let Some(kind) = vanished.first() else {
            return Ok(());
        };
        self.inner.discovery.invalidate();
        Err(SelectError::Api {
            message: format!(
                "the hub's API server does not serve {kind} at the moment, although the placement selects such \
                 objects"
            ),
            retry: true,
        })
    }
}

fn missing_namespace_message(term: &Term) -> String {
    format!(
        "NamespaceWithResourceSelectors mode requires exactly one namespace, but no namespaces were selected; \
         {term}: there is no such namespace on the hub; create it or correct the selector"
    )
}

pub(super) fn kind_of(known: &KnownKind) -> GroupVersionKind {
    let resource = &known.resource;
    GroupVersionKind::gvk(&resource.group, &resource.version, &resource.kind)
}

/// The group and kind of each known kind, without the version.
fn groups_and_kinds(kinds: &[KnownKind]) -> HashSet<(&str, &str)> {
    let resources = kinds.iter().map(|known| &known.resource);
    resources
        .map(|resource| (resource.group.as_str(), resource.kind.as_str()))
        .collect()
}

fn service_kind() -> GroupVersionKind {
    GroupVersionKind::gvk("", "v1", "Service")
}

/// A kind in the form that messages use.
fn format_kind(kind: &GroupVersionKind) -> String {
    format!("{} ({})", kind.kind, kind.api_version())
}
