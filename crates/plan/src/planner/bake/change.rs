//! Whether a version must bake on a cluster: it does more than scale an app that has Pods there.

use std::cell::OnceCell;
use std::collections::HashMap;
use std::sync::Arc;

use serde_json::Value;
use windlass_api::division::Shares;
use windlass_migrate::snapshot::ResourceHashes;
use windlass_objects::Confinement;
use windlass_objects::config::uses_config;
use windlass_objects::confine::Privilege;
use windlass_objects::manifest::Manifest;
use windlass_objects::operated::stands_for_pods;

use crate::content::Content;
use crate::images::images_that_stay;
use crate::planner::checksums;
use crate::planner::cluster::ClusterPlan;
use crate::planner::context::PlanContext;
use crate::planner::version::ResolvedVersion;
use crate::render;
use crate::selection::rules::ApiFilter;
use crate::shares::key_of;

/// Whether an object, or one in its envelope, stands for Pods.
pub(super) fn has_pods(manifest: &Manifest) -> bool {
    let enveloped = manifest.object["data"].as_object().into_iter().flatten();
    let mut objects = enveloped.map(|it| it.1).chain([&manifest.object]);
    !images_that_stay(manifest).is_empty() || objects.any(stands_for_pods)
}

fn runs_pods(manifest: &Manifest, shares: Option<&Shares>) -> bool {
    let count = match shares.and_then(|it| it.workloads.get(&key_of(&manifest.id))) {
        Some(share) => Some(u64::from(share.count)),
        None => manifest.object["spec"]["replicas"].as_u64(),
    };
    count != Some(0) && has_pods(manifest)
}

fn without_replicas(manifest: &Manifest) -> Value {
    let mut object = manifest.object.clone();
    if let Some(Value::Object(spec)) = object.get_mut("spec") {
        spec.remove("replicas");
    }
    object
}

fn only_scales(before: &[Arc<Manifest>], after: &[Arc<Manifest>]) -> bool {
    let earlier: HashMap<_, _> = before.iter().map(|it| (&it.id, it)).collect();
    let is_kept = |new: &Arc<Manifest>| {
        earlier.get(&new.id).is_some_and(|old| {
            old.digest == new.digest || without_replicas(old) == without_replicas(new)
        })
    };
    before.len() == after.len() && after.iter().all(is_kept)
}

pub(super) struct VersionComparison<'a> {
    context: &'a PlanContext<'a>,
    /// The content of the snapshot that this plan creates.
    new_content: OnceCell<Content>,
    /// A snapshot that was needed, and that the observed state lacks.
    pub missing: OnceCell<String>,
}

impl<'a> VersionComparison<'a> {
    pub(super) const fn new(context: &'a PlanContext<'a>) -> Self {
        Self {
            context,
            new_content: OnceCell::new(),
            missing: OnceCell::new(),
        }
    }

    /// In doubt, a version must bake.
    pub(crate) fn must_bake(&self, cluster: &ClusterPlan<'_>, next: &ResolvedVersion) -> bool {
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
        let is_changed = has.is_some_and(|it| it.apply != next.apply)
            || !only_scales(&before, &after)
            || self.adds_checksums(cluster, next, &after);
        is_changed && after.iter().any(|it| runs_pods(it, shares))
    }

    /// A first checksum restarts Pods, which may then read values that none has tried.
    fn adds_checksums(
        &self,
        cluster: &ClusterPlan<'_>,
        next: &ResolvedVersion,
        manifests: &[Arc<Manifest>],
    ) -> bool {
        cluster.record.config_checksums.is_none()
            && checksums::for_new_version(self.context.observed, next.apply).is_some()
            && manifests.iter().any(|it| uses_config(it))
    }

    /// None if a snapshot is lost, if the overrides fail, or if they have seen labels that have changed since.
    fn manifests(&self, cluster: &str, version: &ResolvedVersion) -> Option<Arc<[Arc<Manifest>]>> {
        let versions = &self.context.versions;
        let current = versions.with_current_labels(cluster, version.assignment());
        if !current.has_content_of(version) {
            return None;
        }
        let keys = version.overrides.keys();
        let overrides = keys
            .iter()
            .map(|it| self.context.observed.override_snapshot(it).map(Ok));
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Each object is `KIND NAME IMAGE REPLICAS`.
    fn manifests(objects: &str) -> Vec<Arc<Manifest>> {
        let manifest = |words: &str| {
            let words = Vec::from_iter(words.split(' '));
            let (kind, container) = (words[0], json!({"image": words[2]}));
            let (api, mut spec) = match kind {
                "Database" => ("example.com/v1", container),
                "Note" => ("example.com/v1", json!({"text": words[2]})),
                _ => (
                    "apps/v1",
                    json!({"template": {"spec": {"containers": [container]}}}),
                ),
            };
            if words[3] != "null" {
                spec["replicas"] = words[3].parse().unwrap();
            }
            Arc::new(Manifest::of_snapshot(json!({
                "apiVersion": api, "kind": kind, "metadata": {"name": words[1], "namespace": "web"}, "spec": spec
            })))
        };
        objects.split(", ").map(manifest).collect()
    }

    #[test]
    #[rustfmt::skip]
    fn any_change_but_that_of_a_count_is_more_than_scaling() {
        for (one, other, expected) in [
            ("Deployment a i:1 2", "Deployment a i:1 3", true),
            ("Deployment a i:1 0", "Deployment a i:1 null", true),
            ("Database a i:1 2, Note b one null", "Note b one null, Database a i:1 3", true),
            ("Deployment a i:1 2", "Deployment a i:2 2", false),
            ("Deployment a i:1 0", "Deployment a i:2 2", false),
            ("Deployment a i:1 2", "Deployment b i:1 2", false),
            ("Deployment a i:1 2", "Deployment a i:1 2, Note b one null", false),
            ("Deployment a i:1 2, Note b one null", "Deployment a i:1 3, Note b two null", false),
        ] {
            let [a, b] = [one, other].map(manifests);
            assert_eq!([only_scales(&a, &b), only_scales(&b, &a)], [expected; 2], "{one} and {other}");
        }
    }

    #[test]
    fn an_object_runs_pods_if_it_names_an_image_or_a_count_and_is_not_scaled_to_zero() {
        for (object, expected) in [
            ("Deployment a i:1 2", true),
            ("DaemonSet a i:1 null", true),
            ("Database a i:1 1", true),
            ("Deployment a i:1 0", false),
            ("Note a one 2", true),
            ("Note a one null", false),
        ] {
            assert_eq!(runs_pods(&manifests(object)[0], None), expected, "{object}");
        }
    }
}
