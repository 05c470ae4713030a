//! Today's hub and agents take over the fleets that the releases have left in `tests/releases`.
//!
//! member-1 is in push mode, member-2 has our agent if the release had one, and member-3 has KubeFleet's. member-4 is
//! lost. CONTRIBUTING.md says how to add a release.

mod contents;
mod record;
mod rollouts;

use std::path::PathBuf;

use windlass_tests::upgrades::{Baseline, Fixture, MEMBERS, probe, rest};
use windlass_tests::{Fleet, Group, Scenarios};

/// The releases, oldest first, each with the features that it has added.
const RELEASES: [(&str, &[Feature]); 5] = [
    ("62c5b1e", &[Feature::Placements]),
    ("365299bc", &[]),
    ("087f31fc", &[Feature::Agent, Feature::Classes]),
    (
        "4e4f1c5a",
        &[
            Feature::Folders,
            Feature::GeneratedValues,
            Feature::Pauses,
            Feature::Retention,
        ],
    ),
    ("d42ee3e8", &[Feature::Helm4, Feature::SecretsFromTheHub]),
];
/// The member that fails, in a release with classes.
const LOST: &str = "member-4";

#[derive(Clone, Copy, PartialEq)]
enum Feature {
    /// With overrides, update runs, Addons and KubeFleet's agent.
    Placements,
    Agent,
    /// With automatic runs, failovers and divided replicas.
    Classes,
    /// With hooks and packs.
    Folders,
    GeneratedValues,
    Pauses,
    Retention,
    Helm4,
    SecretsFromTheHub,
}

#[derive(Clone, Copy)]
struct Release(&'static str);

impl Release {
    fn has(self, feature: Feature) -> bool {
        let mut from_here = RELEASES.iter().rev().skip_while(|it| it.0 != self.0);
        from_here.any(|(_, added)| added.contains(&feature))
    }

    fn stories(self) -> impl Iterator<Item = &'static Story> {
        let all = contents::STORIES.iter().chain(&rollouts::STORIES);
        all.filter(move |story| self.has(story.needs))
    }

    fn binary(self) -> PathBuf {
        windlass_tests::programs::binary_of_release(self.0)
    }
}

/// The life of an app across the upgrade.
struct Story {
    needs: Feature,
    /// What a user does under the release.
    record: fn(&Fleet),
    /// Checks the state in which that leaves the app. It must hold in the fixture, and after the upgrade.
    holds: fn(&Fleet),
    /// What a user does after the upgrade.
    go_on: fn(&Fleet),
}

pub(crate) fn tests() -> Vec<Group> {
    let list = Scenarios::new(module_path!(), || ());
    let list = RELEASES.iter().fold(list, |list, (name, _)| {
        let test = format!("fleet_of_{name}_stays_as_it_is_and_goes_on");
        list.then(&test, &[], |()| take_over(Release(name)))
    });
    vec![list.build()]
}

fn take_over(release: Release) {
    if std::env::var_os("WINDLASS_RECORD").is_some() && !Fixture::path(release.0).exists() {
        record::record(release).write(release.0);
    }
    let mut loaded = Fixture::read(release.0).load(&format!("releases-{}", release.0));
    let baseline = |fleet: &Fleet| Baseline::of_members(fleet, &MEMBERS).with_decisions(fleet);
    let before = baseline(&loaded.fleet);
    check(&loaded.fleet, release);

    // A render would fail, and show in the Addon's status. The suite `upgrade` has Helm.
    loaded.start(&["--helm-binary=/nonexistent"]);
    let fleet = &loaded.fleet;
    probe(fleet, &MEMBERS);
    rest(fleet);
    before.assert_same(&baseline(fleet));
    check(fleet, release);

    for story in release.stories() {
        (story.go_on)(fleet);
    }
    rest(fleet);
}

fn check(fleet: &Fleet, release: Release) {
    contents::clusters_hold(fleet, release);
    contents::addon_holds(fleet, release);
    for story in release.stories() {
        (story.holds)(fleet);
    }
}
