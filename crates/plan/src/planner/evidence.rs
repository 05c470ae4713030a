//! What the ledger and a cluster's binding prove about a version on that cluster.
//!
//! All answers compare content, so the effect of overrides counts, and the names of snapshots don't. A version that
//! changes nothing for a cluster therefore has the proof of the one before it there.

use std::cell::OnceCell;

use windlass_api::scoped::UpdateRun;
use windlass_objects::Cluster;
use windlass_status::assignment::Assignment;

use super::context::PlanContext;
use super::ledger::{Entry, Outcome, Verdict, Version};
use super::stages::StageSelectors;
use super::stored::StoredBinding;
use super::version::ResolvedVersion;
use crate::overrides::resolved::Lists;
use crate::overrides::version::Version as OverrideVersion;
use crate::owner::parent_of_named;
use crate::record::BindingRecord;
use crate::snapshots::Group;

/// A version with its snapshots.
pub(super) struct LoadedVersion<'a> {
    context: &'a PlanContext<'a>,
    pub version: Version,
    /// The newest resource snapshot with its content.
    snapshot: Option<String>,
    /// In order.
    overrides: Vec<OverrideVersion>,
    /// For each of its override snapshots that is gone, the override's current one.
    gone: Vec<Option<&'a OverrideVersion>>,
}

impl<'a> LoadedVersion<'a> {
    pub(super) fn new(context: &'a PlanContext<'a>, version: &Version) -> Self {
        let (observed, latest) = (context.observed, context.latest_version());
        let version = match version.digest == latest.digest {
            true => latest,
            false => version,
        };
        let (mut overrides, mut gone) = (Vec::new(), Vec::new());
        for key in version.override_keys() {
            let mut current = observed.overrides.current_versions().iter();
            match observed.override_snapshot(&key) {
                Some(found) => overrides.push(found),
                None => gone.push(current.find(|it| Some(it.parent()) == parent_of_named(&key))),
            }
        }
        overrides.sort_by_cached_key(OverrideVersion::precedence);
        let groups = observed.groups.iter().map(|(_, it)| it);
        let same = groups.filter(|it| it.hash().is_some_and(|it| version.has_resources(it)));
        let is_latest = version.has_resources(&context.latest.hash);
        Self {
            context,
            version: version.clone(),
            snapshot: match is_latest {
                true => Some(context.latest.name.clone()),
                false => same.filter_map(Group::name).last(),
            },
            overrides,
            gone,
        }
    }

    /// What it gives a cluster; none if its resources are gone.
    pub(super) fn on(&self, name: &str) -> Option<ResolvedVersion> {
        let labels = &*self.context.labels_and_values(name);
        let all = self.overrides.iter();
        let lists = Lists::from_versions(
            all.filter(|it| it.as_override().matches(Cluster { name, labels })),
        );
        let (snapshot, apply) = (self.snapshot.as_ref()?, self.version.apply.as_ref());
        let assignment = Assignment::new(snapshot, lists.as_snapshots(), apply);
        Some(self.context.versions.with_labels(name, assignment, labels))
    }

    /// What a cluster gets with it, from this resource snapshot. An override whose snapshot has expired is the current
    /// one. If the cluster goes back from a version that it `has`, it keeps what the placement doesn't decide about.
    pub(super) fn for_cluster(
        &self,
        snapshot: &str,
        name: &str,
        has: Option<&ResolvedVersion>,
    ) -> ResolvedVersion {
        let (observed, labels) = (
            self.context.observed,
            &*self.context.labels_and_values(name),
        );
        let kept = has.map(|it| it.overrides.keys().into_iter());
        let kept =
            kept.map(|keys| Vec::from_iter(keys.filter_map(|it| observed.override_snapshot(&it))));
        let others = kept
            .as_deref()
            .unwrap_or(observed.overrides.current_versions())
            .iter();
        let own = self
            .overrides
            .iter()
            .chain(self.gone.iter().flatten().copied());
        let own = own.filter(|it| observed.decides_about(&it.key()));
        let all = own.chain(others.filter(|it| !observed.decides_about(&it.key())));
        let mut all =
            Vec::from_iter(all.filter(|it| it.as_override().matches(Cluster { name, labels })));
        all.sort_by_key(|it| it.precedence());
        let lists = Lists::from_versions(all);
        let mut assignment =
            Assignment::new(snapshot, lists.as_snapshots(), self.version.apply.as_ref());
        if let Some(has) = has {
            assignment.apply = self.version.apply_for_rollback(has.apply);
        }
        self.context.versions.with_labels(name, assignment, labels)
    }

    /// Whether a cluster that has `version` has this one. A changed label may still wait for its rollout.
    pub(super) fn is(&self, cluster: &str, version: &ResolvedVersion) -> bool {
        self.has_resources_of(version)
            && self.on(cluster).is_some_and(|own| {
                own.has_content_of(version)
                    || own.overrides == version.overrides && own.apply == version.apply
            })
    }

    pub(super) fn has_resources_of(&self, version: &ResolvedVersion) -> bool {
        let (context, name) = (self.context, &version.snapshot);
        let hash = match *name == context.latest.name {
            true => Some(&*context.latest.hash),
            false => context.observed.groups.hash_of(name),
        };
        version.content.is_some() && hash.is_some_and(|it| self.version.has_resources(it))
    }

    /// Whether it is certain to give a cluster this content.
    fn gives(&self, name: &str, version: &ResolvedVersion) -> bool {
        let is_for_others = |current: &Option<&OverrideVersion>| {
            let labels = &*self.context.labels_and_values(name);
            current.is_some_and(|it| !it.as_override().matches(Cluster { name, labels }))
        };
        self.has_resources_of(version)
            && self.gone.iter().all(is_for_others)
            && self.on(name).is_some_and(|it| it.has_content_of(version))
    }
}

/// Loads the versions when they are first needed. An ordinary update needs none.
pub(super) struct Evidence<'a> {
    pub context: &'a PlanContext<'a>,
    /// The run that asks. Without automatic runs, its strategy says which stage a cluster is in.
    run: Option<&'a UpdateRun>,
    selectors: OnceCell<StageSelectors<'a>>,
    versions: OnceCell<Vec<LoadedVersion<'a>>>,
}

impl<'a> Evidence<'a> {
    pub(super) fn new(context: &'a PlanContext<'a>) -> Self {
        Self {
            context,
            run: None,
            selectors: OnceCell::new(),
            versions: OnceCell::new(),
        }
    }

    pub(super) fn for_run(context: &'a PlanContext<'a>, run: &'a UpdateRun) -> Self {
        Self {
            run: Some(run),
            ..Self::new(context)
        }
    }

    pub(super) fn selectors(&self) -> &StageSelectors<'a> {
        self.selectors.get_or_init(|| match self.run {
            Some(run) => StageSelectors::for_run(self.context, run),
            None => StageSelectors::of_placement(self.context),
        })
    }

    fn entries(&self) -> impl DoubleEndedIterator<Item = (&'a Entry, &LoadedVersion<'a>)> {
        let (context, all) = (self.context, &self.context.ledger.versions);
        let load = |it: &'a Entry| LoadedVersion::new(context, &it.version);
        all.iter()
            .zip(self.versions.get_or_init(|| all.iter().map(load).collect()))
    }

    /// Whether this content has passed the stage of a cluster.
    pub(super) fn has_passed(&self, stored: &StoredBinding<'_>, version: &ResolvedVersion) -> bool {
        self.selectors().stage_of(stored).is_some_and(|stage| {
            self.entries().any(|(entry, loaded)| {
                entry.verdict(stage) == Some(Verdict::Passed)
                    && loaded.gives(stored.cluster, version)
            })
        })
    }

    /// Whether a version was available on a cluster before, or has passed its stage.
    pub(super) fn proves_rollback(
        &self,
        stored: &StoredBinding<'_>,
        version: &ResolvedVersion,
    ) -> bool {
        stored.had_available(&self.context.versions, version) || self.has_passed(stored, version)
    }

    /// The last version that has passed the stage of a cluster, and is not rejected. One from before the last success
    /// must have the same overrides there, because the cluster may not work without those.
    pub(super) fn last_passed(&self, stored: &StoredBinding<'_>) -> Option<ResolvedVersion> {
        let (stage, mut success) = (self.selectors().stage_of(stored)?, None);
        for (entry, loaded) in self.entries().rev().filter(|(it, _)| !it.is_rejected()) {
            let has_verdict = entry.verdict(stage) == Some(Verdict::Passed);
            if !entry.has_succeeded() && (!has_verdict || success.is_some()) {
                continue;
            }
            let snapshot = match self.context.observed.snapshot_of(&entry.version) {
                None if !entry.has_succeeded() => continue,
                found => found?,
            };
            let version = loaded.for_cluster(&snapshot, stored.cluster, None);
            if *success.get_or_insert_with(|| version.overrides.clone()) != version.overrides {
                return None;
            } else if has_verdict || self.has_passed(stored, &version) {
                return Some(version);
            }
        }
        None
    }

    /// The version that a replacement has recorded for itself, if that still exists, and its run has succeeded.
    pub(super) fn served_in_place(
        &self,
        record: &BindingRecord,
        cluster: &str,
    ) -> Option<ResolvedVersion> {
        let (context, served) = (self.context, record.lost_version.as_ref()?);
        let served = context.versions.resolve_record(cluster, served)?;
        let is_fit = served.content.is_some()
            && context
                .observed
                .has_override_snapshots(served.overrides.as_snapshots())
            && !self.is_unverified(cluster, &served);
        is_fit.then_some(served)
    }

    /// The position of the newest version that gives a cluster this one.
    pub(super) fn position_of(&self, cluster: &str, version: &ResolvedVersion) -> Option<usize> {
        let (entry, _) = self.entries().rfind(|(_, it)| it.is(cluster, version))?;
        self.context.ledger.position(&entry.version.digest)
    }

    /// The entry of a cluster's version. If several give it that content, one that has succeeded comes first.
    fn entry_of(&self, cluster: &str, version: &ResolvedVersion) -> Option<&'a Entry> {
        let own = self.entries().filter(|(_, it)| it.is(cluster, version));
        own.map(|(it, _)| it).max_by_key(|it| it.has_succeeded())
    }

    /// Whether a run has succeeded with a version, even if a person has rejected it since.
    pub(super) fn has_ever_succeeded(&self, cluster: &str, version: &ResolvedVersion) -> bool {
        self.entries()
            .any(|(entry, it)| entry.run.is_some() && it.is(cluster, version))
    }

    pub(super) fn is_rejected(&self, cluster: &str, version: &ResolvedVersion) -> bool {
        self.entry_of(cluster, version)
            .is_some_and(Entry::is_rejected)
    }

    /// Whether a version is rejected, or is from a run that has not succeeded.
    pub(super) fn is_unverified(&self, cluster: &str, version: &ResolvedVersion) -> bool {
        self.entry_of(cluster, version)
            .is_some_and(|entry| match entry.outcome {
                Outcome::Open => entry.stages.is_some(),
                Outcome::Succeeded => false,
                Outcome::Rejected => true,
            })
    }
}
