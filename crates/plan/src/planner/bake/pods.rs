//! Renders versions for a cluster, in order to compare their Pods.

use std::cell::OnceCell;
use std::sync::Arc;

use windlass_api::division::Shares;
use windlass_migrate::snapshot::ResourceHashes;
use windlass_render::Confinement;
use windlass_render::confine::Privilege;
use windlass_render::manifest::Manifest;

use crate::content::Content;
use crate::planner::cluster::ClusterPlan;
use crate::planner::context::PlanContext;
use crate::planner::version::ResolvedVersion;
use crate::pod_templates::PodTemplates;
use crate::render;
use crate::restarts::restarts_on_config_change;
use crate::selection::rules::ApiFilter;

pub(super) struct PodComparison<'a> {
    context: &'a PlanContext<'a>,
    /// The content of the snapshot that this plan creates.
    new_content: OnceCell<Content>,
    /// A snapshot that was needed, and that the observed state lacks.
    pub missing: OnceCell<String>,
}

impl<'a> PodComparison<'a> {
    pub(super) const fn new(context: &'a PlanContext<'a>) -> Self {
        Self {
            context,
            new_content: OnceCell::new(),
            missing: OnceCell::new(),
        }
    }

    /// Whether a version replaces running Pods on a cluster. In doubt, it does.
    pub(crate) fn replaces_pods(&self, cluster: &ClusterPlan<'_>, next: &ResolvedVersion) -> bool {
        let has = cluster
            .version_before_plan()
            .or(cluster.found_version.as_ref());
        if next.apply.reports_diff() || has.is_some_and(|it| it.has_content_of(next)) {
            return false;
        }
        let before = has.and_then(|it| self.manifests(&cluster.name, it));
        let Some((before, after)) = before.zip(self.manifests(&cluster.name, next)) else {
            return true;
        };
        let shares = cluster.record.shares();
        self.pods(&before, shares)
            .are_replaced_by(&self.pods(&after, shares))
    }

    /// Whether `canary` runs all the Pods that a version gives a cluster.
    pub(crate) fn runs_pods_of(
        &self,
        canary: &ClusterPlan<'_>,
        cluster: &ClusterPlan<'_>,
        next: &ResolvedVersion,
    ) -> bool {
        let has = canary.version_before_plan();
        let runs = has.and_then(|it| self.manifests(&canary.name, it));
        let both = runs.zip(self.manifests(&cluster.name, next));
        both.is_some_and(|(runs, gets)| {
            self.pods(&runs, canary.record.shares())
                .includes(&self.pods(&gets, None))
        })
    }

    fn pods<'m>(
        &self,
        manifests: &'m [Arc<Manifest>],
        shares: Option<&Shares>,
    ) -> PodTemplates<'m> {
        let pods = PodTemplates::of(manifests, shares);
        match restarts_on_config_change(&self.context.observed.placement) {
            true => pods.with_values(manifests),
            false => pods,
        }
    }

    /// None if a snapshot is lost, if the overrides fail, or if they have seen labels that have changed since.
    fn manifests(&self, cluster: &str, version: &ResolvedVersion) -> Option<Arc<[Arc<Manifest>]>> {
        let versions = &self.context.versions;
        let current = versions.with_current_labels(cluster, version.assignment());
        if !current.has_content_of(version) {
            return None;
        }
        let keys = version.overrides.keys();
        let overrides = keys.iter().map(|it| versions.override_snapshot(it).map(Ok));
        let overrides = overrides.collect::<Option<Vec<_>>>()?;
        let labels = self.context.labels_and_values(cluster);
        // Delivery refuses what the hub's flags forbid.
        let unconfined = Confinement::new(&Privilege::ALL.map(Privilege::as_str).join(",")).ok()?;
        let content = self.content(&version.snapshot)?;
        render::manifests(content, &overrides, cluster, &labels, &unconfined).ok()
    }

    fn content(&self, snapshot: &str) -> Option<&Content> {
        let observed = self.context.observed;
        let group = observed.groups.by_name(snapshot);
        if snapshot == self.context.latest.name && !group.is_some_and(|it| it.1.is_complete()) {
            return Some(self.new_content.get_or_init(|| self.selected_content()));
        }
        let known = observed.contents.get(snapshot);
        if known.is_none() {
            self.missing.get_or_init(|| snapshot.to_owned());
        }
        known?.as_deref()
    }

    fn selected_content(&self) -> Content {
        let (observed, latest) = (self.context.observed, self.context.latest);
        let objects = observed.manifests.iter().map(|it| it.object.clone());
        let opened = render::open(objects.collect(), &[], &ApiFilter::default());
        Content {
            placement: observed.key(),
            name: latest.name.clone(),
            index: latest.index,
            hash: latest.hash.clone(),
            // Rendering doesn't read them.
            hashes: ResourceHashes::of(std::iter::empty()),
            manifests: opened.manifests,
            selected: opened.selected,
            problems: opened.problems,
        }
    }
}
