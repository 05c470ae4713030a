//! What users have asked for an app. The world writes it to the hub, and the oracle compares the clusters with it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use crate::fleet::{Delivery, MEMBERS};
use crate::script::{App, ClassState, Feature, Member, Name, Quality, Script, Tuning};

/// What a cluster runs: the tag of the image, and the highest number that an override has set. Both come from one
/// sequence of numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Version {
    pub image: u64,
    pub tuning: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Image {
    pub tag: u64,
    pub quality: Quality,
}

#[derive(Clone, Debug)]
pub(crate) struct Wish {
    pub name: &'static str,
    pub app: App,
    pub members: BTreeMap<&'static str, Member>,
    pub is_placed: bool,
    /// All images so far. The last one is current.
    pub images: Vec<Image>,
    /// The number in the ResourceOverride, and whom that is for.
    pub tuning: Option<(u64, Tuning)>,
    /// The number in the ClusterResourceOverride. 0 means that there is none.
    pub cluster_tuning: u64,
    /// The images and overrides that cause bad metrics.
    pub bad: BTreeSet<u64>,
    pub secret: u64,
    pub has_config: bool,
    /// The replicas in the manifest.
    pub total: u64,
    pub weights: BTreeMap<&'static str, u64>,
    pub excluded: Option<&'static str>,
    /// The stages whose clusters the policy selects.
    pub stages: RangeInclusive<usize>,
    pub class: ClassState,
}

impl Wish {
    pub(crate) fn new(name: Name, script: &Script) -> Self {
        let mut app = script.apps[&name].clone();
        if script
            .members
            .iter()
            .any(|it| it.delivery == Delivery::KubeFleet)
        {
            app.with.remove(&Feature::Hooks);
        }
        if app.has(Feature::Namespaced) {
            app.with.remove(&Feature::Variants);
        }
        if app.has(Feature::Folder) {
            app.with.insert(Feature::Listed);
        }
        let (tag, quality) = (1, Quality::Good);
        Self {
            name: name.text(),
            members: MEMBERS.into_iter().zip(script.members.clone()).collect(),
            is_placed: false,
            images: vec![Image { tag, quality }],
            tuning: None,
            cluster_tuning: 0,
            bad: BTreeSet::new(),
            secret: 0,
            has_config: true,
            total: app.divide.unwrap_or(2),
            weights: BTreeMap::new(),
            excluded: None,
            stages: usize::from(app.has(Feature::NoCanary))..=app.last_stage.unwrap_or(usize::MAX),
            class: ClassState::Sound,
            app,
        }
    }

    pub(crate) fn has(&self, feature: Feature) -> bool {
        self.app.has(feature)
    }

    pub(crate) const fn is_divided(&self) -> bool {
        self.app.divide.is_some()
    }

    pub(crate) fn image(&self) -> Image {
        self.images[self.images.len() - 1]
    }

    /// Whether the current image has been current before.
    pub(crate) fn is_reverted(&self) -> bool {
        self.images[..self.images.len() - 1].contains(&self.image())
    }

    /// The latest version, as a cluster would get it.
    pub(crate) fn version(&self, member: &str) -> Version {
        let applies = |kind| kind == Tuning::All || self.members[member].stage > 0;
        let own = self.tuning.filter(|(_, kind)| applies(*kind));
        Version {
            image: self.image().tag,
            tuning: own.map_or(0, |(number, _)| number).max(self.cluster_tuning),
        }
    }

    pub(crate) fn is_bad(&self, version: Version) -> bool {
        self.bad.contains(&version.image) || self.bad.contains(&version.tuning)
    }

    /// The rules about runs, counts and failovers know only the failures that a step has started.
    pub(crate) fn crashes(&self, tag: u64) -> bool {
        let quality = Quality::Crashing;
        self.images.contains(&Image { tag, quality })
            && !(self.app.is_staged() || self.is_divided() || self.app.on_return.is_some())
    }

    pub(crate) fn is_cut_off(&self, tag: u64) -> bool {
        let quality = Quality::CutOff;
        self.images.contains(&Image { tag, quality })
    }

    pub(crate) fn is_missing(&self, tag: u64) -> bool {
        let quality = Quality::Missing;
        self.images.contains(&Image { tag, quality })
    }

    /// The clusters that the policy allows, best first.
    pub(crate) fn eligible(&self) -> Vec<&'static str> {
        let all = self.members.iter().filter(|(name, member)| {
            Some(**name) != self.excluded && self.stages.contains(&member.stage)
        });
        let most = self.app.pick.filter(|_| self.has(Feature::Fixed));
        let names = all.map(|(name, _)| *name);
        names.take(most.unwrap_or(usize::MAX)).collect()
    }

    /// The N of a PickN placement.
    pub(crate) fn picks(&self) -> Option<usize> {
        self.app.pick.filter(|_| !self.has(Feature::Fixed))
    }

    /// On how many clusters the app must be.
    pub(crate) fn copies(&self) -> usize {
        self.eligible()
            .len()
            .min(self.picks().unwrap_or(usize::MAX))
    }

    /// Whether the placement names a class that the hub can use.
    pub(crate) const fn has_class(&self) -> bool {
        matches!(self.class, ClassState::Sound | ClassState::Frozen)
    }
}
