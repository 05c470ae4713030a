//! Each change runs the hooks of its version and of its event, and each cluster gets its own variant.

use std::collections::BTreeSet;

use windlass_sim::text;

use super::history::Cluster;
use super::verdicts::{Rule, Situation, Verdicts};
use super::versions::Offers;
use super::view::{self, Copies, condition, image_of};
use super::{Scene, Sight};
use crate::script::Feature;

#[derive(Default)]
pub struct Hooks {
    /// The images of the post hooks that have succeeded on each cluster.
    announced: BTreeSet<(Cluster, u64)>,
    /// The UIDs of the install hooks so far.
    installs: BTreeSet<String>,
    /// The clusters whose workload the hub has reported as available, and that have kept it.
    installed: BTreeSet<Cluster>,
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
        for cluster in scene.wish.members.keys().copied() {
            let server = scene.fleet.server(cluster);
            let job = |name| view::object(server, "jobs.batch", scene.wish.name, name);
            let succeeded = |name| {
                let job = job(name).filter(|it| condition(&it["status"], "Complete") == "True");
                job.map(|it| image_of(&it))
            };
            self.announced
                .extend(succeeded("announce").map(|it| (cluster, it)));
            let install = job("install").map(|it| text(&it, "/metadata/uid").to_owned());
            let installs = install.is_some_and(|uid| self.installs.insert(uid));
            let Some(copy) = scene.copies.get(cluster) else {
                self.installed.remove(cluster);
                continue;
            };
            if scene.sight == Sight::Edit(cluster) {
                self.installed.remove(cluster);
                continue;
            }
            verdicts.require(
                Rule::WrongHook,
                !(installs && self.installed.contains(cluster)),
                || format!("{cluster} runs the install hook, although it has the app"),
            );
            let offers = offers.of(cluster);
            if before
                .get(cluster)
                .is_none_or(|it| it.version != copy.version)
                && !offers.is_empty()
            {
                let mut own = offers
                    .iter()
                    .filter(|it| it.workload == Some(copy.version.image));
                let has_run = own.any(|it| it.hooks.is_none() || it.hooks == succeeded("migrate"));
                verdicts.require_in(Some(Situation::HookRan), Rule::HookSkipped, has_run, || {
                    format!("{cluster} has changed before its hook had succeeded")
                });
            }
            if scene
                .binding(cluster)
                .is_some_and(view::Bound::is_available)
                && scene.sight == Sight::Hub
            {
                let image = offers.last().and_then(|it| it.hooks);
                let has_run = image.is_none_or(|it| self.announced.contains(&(cluster, it)));
                verdicts.require(Rule::HookSkipped, has_run, || {
                    format!("{cluster} is available before its post hook has succeeded")
                });
                self.installed
                    .extend(image.map(|_| cluster).filter(|_| !scene.is_silent(cluster)));
            }
        }
    }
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
