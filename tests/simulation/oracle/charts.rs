//! Each change runs the hooks of its version and of its event, and each cluster gets its own variant.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;
use windlass_simulator::text;

use super::history::Cluster;
use super::verdicts::{Rule, Situation, Verdicts};
use super::versions::{Content, Offers};
use super::view::{self, Copies, condition, image_of};
use super::{Scene, Sight};
use crate::script::Feature;

#[derive(Default)]
pub(super) struct Hooks {
    /// The images of the post hooks that have succeeded on each cluster since its workload last changed.
    announced: BTreeSet<(Cluster, u64)>,
    /// The UIDs of the install hooks so far.
    installs: BTreeSet<String>,
    /// The same for PostSync hooks.
    post_syncs: BTreeSet<String>,
    /// The images that have been available on each cluster.
    available: BTreeSet<(Cluster, u64)>,
    /// The clusters whose workload the hub has reported as available, and that have kept it.
    installed: BTreeSet<Cluster>,
    /// The clusters that users have restored or edited, and whose workload has not changed since. Each has the image that
    /// it had before.
    restored: BTreeMap<Cluster, Option<u64>>,
}

impl Hooks {
    pub(super) fn judge(
        &mut self,
        scene: &Scene<'_>,
        before: &Copies,
        offers: &Offers,
        verdicts: &mut Verdicts,
    ) {
        if !scene.wish.has(Feature::Hooks) {
            return;
        }
        verdicts.count(Situation::HooksExcluded, scene.hub.excludes_jobs());
        for cluster in scene.wish.members.keys() {
            let image = |copies: &Copies| copies.get(cluster).map(|it| it.version.image);
            if scene.sight == Sight::Edit(cluster) {
                self.restored
                    .entry(cluster)
                    .or_insert_with(|| image(before));
            } else if image(before) != image(scene.copies) && !self.restored.contains_key(cluster) {
                self.announced.retain(|(of, _)| of != cluster);
            }
            self.announced
                .extend(succeeded(scene, cluster, "announce").map(|it| (*cluster, it)));
            self.judge_install(scene, cluster, verdicts);
            if scene.wish.has(Feature::Folder) {
                self.judge_post_sync(scene, cluster, verdicts);
            }
            if scene.copies.contains_key(cluster) && scene.sight != Sight::Edit(cluster) {
                self.judge_change(scene, cluster, before, offers.of(cluster), verdicts);
            } else {
                self.installed.remove(cluster);
            }
        }
    }

    fn judge_install(&mut self, scene: &Scene<'_>, cluster: Cluster, verdicts: &mut Verdicts) {
        let install =
            job(scene, cluster, "install").map(|it| text(&it, "/metadata/uid").to_owned());
        let is_new = install.is_some_and(|uid| self.installs.insert(uid));
        let has_app = self.installed.contains(cluster)
            && scene.copies.contains_key(cluster)
            && scene.sight != Sight::Edit(cluster);
        verdicts.require(Rule::WrongHook, !(is_new && has_app), || {
            format!("{cluster} runs the install hook, although it has the app")
        });
    }

    fn judge_post_sync(&mut self, scene: &Scene<'_>, cluster: Cluster, verdicts: &mut Verdicts) {
        let Some(copy) = scene.copies.get(cluster) else {
            return;
        };
        let running = (cluster, copy.version.image);
        self.available.extend(copy.runs.then_some(running));
        let uid = job(scene, cluster, "announce").map(|it| text(&it, "/metadata/uid").to_owned());
        if uid.is_some_and(|it| self.post_syncs.insert(it)) {
            verdicts.require_in(
                Some(Situation::PostSyncStarted),
                Rule::WrongHook,
                self.available.contains(&running),
                || format!("{cluster} runs its PostSync hook before its workload is available"),
            );
        }
    }

    fn judge_change(
        &mut self,
        scene: &Scene<'_>,
        cluster: Cluster,
        before: &Copies,
        offers: &[Content],
        verdicts: &mut Verdicts,
    ) {
        let version = scene.copies[cluster].version;
        if before.get(cluster).is_none_or(|it| it.version != version) && !offers.is_empty() {
            let mut own = offers
                .iter()
                .filter(|it| it.workload == Some(version.image));
            let has_run = own
                .any(|it| it.hooks.is_none() || it.hooks == succeeded(scene, cluster, "migrate"));
            let situation = match self.restored.remove(cluster).flatten() == Some(version.image) {
                true => Situation::HookAfterRestore,
                false if scene.hub.excludes_jobs() => Situation::HooksExcluded,
                false => Situation::HookRan,
            };
            verdicts.require_in(Some(situation), Rule::HookSkipped, has_run, || {
                format!("{cluster} has changed before its hook had succeeded")
            });
        }
        let is_available = scene
            .binding(cluster)
            .is_some_and(view::Bound::is_available);
        let image = offers.last().and_then(|it| it.hooks);
        if let Some(image) = image.filter(|_| is_available && !scene.is_silent(cluster)) {
            let has_run = self.announced.contains(&(cluster, image));
            verdicts.require(Rule::HookSkipped, has_run, || {
                format!("{cluster} is available before its post hook has succeeded")
            });
            self.installed.insert(cluster);
        }
    }
}

fn job(scene: &Scene<'_>, cluster: &str, name: &str) -> Option<Arc<Value>> {
    view::object(
        scene.fleet.server(cluster),
        "jobs.batch",
        scene.wish.name,
        name,
    )
}

/// The image of a hook, if it has succeeded.
fn succeeded(scene: &Scene<'_>, cluster: &str, name: &str) -> Option<u64> {
    let job = job(scene, cluster, name).filter(|it| condition(&it["status"], "Complete") == "True");
    job.map(|it| image_of(&it))
}

pub(super) fn judge_variants(scene: &Scene<'_>, verdicts: &mut Verdicts) {
    for cluster in scene
        .copies
        .keys()
        .filter(|_| scene.wish.has(Feature::Variants))
    {
        let server = scene.fleet.server(cluster);
        if let Some(config) = view::object(server, "configmaps", scene.wish.name, "variant") {
            let name = text(&config, "/data/cluster");
            let situation = Some(Situation::VariantDelivered);
            verdicts.require_in(situation, Rule::WrongVariant, name == *cluster, || {
                format!("{cluster} has the values of {name}")
            });
        }
    }
}

/// At rest, the variant fits the cluster's labels.
pub(super) fn lack(scene: &Scene<'_>) -> Option<String> {
    let mut clusters = scene
        .bindings
        .iter()
        .filter(|it| it.is_available() && scene.wish.has(Feature::Variants));
    clusters.find_map(|binding| {
        let cluster = binding.cluster;
        let config = view::object(
            scene.fleet.server(cluster),
            "configmaps",
            scene.wish.name,
            "variant",
        );
        let rules = if scene.wish.members[cluster].stage == 0 {
            "canary"
        } else {
            ""
        };
        config
            .is_none_or(|it| it["data"]["rules"] != rules)
            .then(|| format!("{cluster} lacks its variant"))
    })
}
