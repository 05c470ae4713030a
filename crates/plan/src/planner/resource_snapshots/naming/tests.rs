use std::collections::BTreeSet;
use std::sync::Arc;

use windlass_api::registry::keys;
use windlass_api::scoped::Snapshot;

use super::NameArrival::{AfterContent, Alone, Recent};
use super::*;
use crate::snapshots::{Groups, meta_of};

/// One thing that happens on the hub.
#[derive(Clone, Copy)]
enum Event {
    /// `windlass place` of some files, with a revision and a user. The revision's author is its name in capitals.
    Place(&'static str, &'static str, &'static str),
    /// `windlass place` of an earlier release, or a tool that applies what `--print` has written.
    Files(&'static str),
    /// A selected object on the hub gets this value.
    Edit(&'static str),
    Annotate(&'static str, &'static str),
    /// A reconcile.
    Hub(NameArrival),
}
use Event::{Annotate, Edit, Files, Hub, Place};

const HUB: Event = Hub(Alone);
const fn commit(revision: &'static str) -> Event {
    Annotate(keys::REVISION, revision)
}

#[derive(Default)]
struct NamedApp {
    placement: Placement,
    content: [&'static str; 2],
    renders: &'static str,
    addons: Vec<AddonRenderName>,
    masters: Vec<Annotations>,
}

impl NamedApp {
    fn observed(&self) -> ObservedState {
        let master = |(index, annotations): (usize, &Annotations)| {
            let mut master = Snapshot::new(&format!("s{index}"), Default::default());
            master.metadata.annotations = Some(annotations.clone());
            let labels = master.labels_mut();
            labels.insert(labels::RESOURCE_INDEX.to_owned(), index.to_string());
            Arc::new(meta_of(master.metadata))
        };
        ObservedState {
            groups: Groups::of(&Vec::from_iter(self.masters.iter().enumerate().map(master))),
            addon_names: self.addons.clone(),
            ..ObservedState::of(
                Arc::new(self.placement.clone()),
                jiff::Timestamp::UNIX_EPOCH,
            )
        }
    }

    fn annotate(&mut self, key: &str, value: &str) {
        let all = self.placement.annotations_mut();
        all.insert(key.to_owned(), value.to_owned());
    }

    fn apply(&mut self, event: Event) {
        match event {
            Place(files, revision, user) => {
                self.apply(Files(files));
                self.annotate(keys::REVISION, revision);
                self.annotate(keys::AUTHOR, &revision.to_uppercase());
                self.annotate(keys::PLACED_BY, user);
                self.annotate(keys::PLACED_CONTENT, &place_stamp(&self.placement));
            }
            Files(files) => {
                let list = AppEnvelopeList {
                    app: "web".to_owned(),
                    digests: BTreeSet::from([files.to_owned()]),
                    secret_sources: BTreeSet::new(),
                };
                let selector = serde_json::from_value(list.selector("ResourceEnvelope"));
                self.placement.spec.resource_selectors = vec![selector.unwrap()];
                self.content[0] = files;
            }
            Edit(value) => self.content[1] = value,
            Annotate(key, value) => self.annotate(key, value),
            Hub(arrival) => self.reconcile(arrival),
        }
    }

    fn reconcile(&mut self, arrival: NameArrival) {
        let (observed, hash) = (self.observed(), self.content.join("/") + self.renders);
        if observed.groups.newest().is_some_and(|it| it.hash == hash) {
            let offer = OfferedName::for_latest(&observed);
            if let Some(all) = renamed_latest(&observed, offer.as_ref(), arrival) {
                *self.masters.last_mut().unwrap() = all;
            }
            return;
        }
        let content = [
            (labels::RESOURCE_HASH, hash.as_str()),
            (labels::NUMBER_OF_RESOURCE_SNAPSHOTS, "1"),
            (keys::ADDON_RENDERS, self.renders),
        ];
        let mut all = Annotations::from(content.map(|(key, it)| (key.to_owned(), it.to_owned())));
        all.extend(name_of_new_version(&observed, &all));
        self.masters.push(all);
    }

    /// Also checks that the next reconcile writes nothing.
    fn names(&mut self) -> String {
        let before = self.masters.clone();
        self.reconcile(Alone);
        assert_eq!(self.masters, before);
        let name = |all: &Annotations| {
            let name = VersionName::from_annotations(all).describe();
            let user = all.get(keys::PLACED_BY).map(|it| format!(" ({it})"));
            name.unwrap_or_else(|| "-".to_owned()) + &user.unwrap_or_default()
        };
        Vec::from_iter(self.masters.iter().map(name)).join("; ")
    }
}

fn check(first: &[Event], table: &[(&str, &[Event], &str)]) {
    for (what, events, expected) in table {
        let mut app = NamedApp::default();
        let all = first.iter().chain([&HUB]).chain(*events);
        all.for_each(|it| app.apply(*it));
        assert_eq!(app.names(), *expected, "{what}");
    }
}

#[test]
#[rustfmt::skip]
fn placed_version_never_claims_another_commit_or_user() {
    check(&[Place("1", "a", "ann")], &[
        ("a new commit", &[Place("2", "b", "bob"), HUB], "a by A (ann); b by B (bob)"),
        ("the same content", &[Place("1", "b", "bob"), HUB], "a by A (ann)"),
        ("the same user and name again", &[Place("2", "a", "ann"), HUB], "a by A (ann); a by A (ann)"),
        ("no Git", &[Place("2", "", "ann"), HUB], "a by A (ann); - (ann)"),
        ("a rotated Secret", &[Edit("x"), HUB, Edit("y"), HUB], "a by A (ann); a-changed; a-changed"),
        ("after the same content", &[Place("1", "b", "bob"), HUB, Edit("x"), HUB], "a by A (ann); b-changed"),
        ("an edit is undone", &[Edit("x"), HUB, Edit(""), HUB], "a by A (ann); a-changed; a by A"),
        ("an earlier release", &[Files("2"), HUB], "a by A (ann); a-changed"),
        ("and no stamp", &[Files("2"), HUB, Annotate(keys::PLACED_CONTENT, ""), Files("3"), HUB], "a by A (ann); a-changed; a-changed"),
        ("the hub has missed a run", &[Place("2", "b", "bob"), Files("3"), HUB], "a by A (ann); b-changed"),
        ("a revert", &[Place("2", "b", "bob"), HUB, Place("1", "a", "ann"), HUB], "a by A (ann); b by B (bob); a by A (ann)"),
        ("Argo CD takes over", &[Files("2"), commit("b"), HUB, Files("3"), commit("c"), HUB], "a by A (ann); b; c"),
        ("and restores the files", &[Files("2"), commit("b"), HUB, Files("1"), commit("c"), HUB], "a by A (ann); b; c"),
    ]);
}

#[test]
#[rustfmt::skip]
fn tool_writes_name_and_content_in_any_order() {
    check(&[commit("a"), Annotate(keys::PLACED_BY, "ci")], &[
        ("the name first", &[commit("b"), Hub(Recent), Edit("x"), HUB], "a (ci); b"),
        ("the content first", &[Edit("x"), HUB, commit("b"), Hub(Recent), Hub(AfterContent)], "a (ci); b"),
        ("content on both sides", &[Edit("x"), HUB, commit("b"), Hub(Recent), Edit("y"), HUB], "a (ci); a-changed; b"),
        ("an edit long after a commit", &[commit("b"), HUB, Edit("x"), HUB], "a (ci); b-changed"),
        ("a commit long after an edit", &[Edit("x"), HUB, commit("b"), HUB], "a (ci); a-changed"),
        ("a commit right after another", &[commit("b"), Hub(AfterContent)], "a (ci)"),
        ("a forged chart version", &[Annotate(keys::CHART_VERSION, "9"), commit("b"), Edit("x"), HUB], "a (ci); b"),
    ]);
}

#[test]
#[rustfmt::skip]
fn version_without_a_name_gets_that_of_its_content() {
    check(&[Files("1")], &[
        ("nothing", &[], "-"),
        ("the same content", &[Place("1", "a", "ann"), HUB], "a by A"),
        ("other content", &[commit("a"), Hub(Recent), Edit("x"), HUB], "-; a"),
    ]);
}

#[test]
#[rustfmt::skip]
fn late_name_keeps_only_the_user_who_has_given_it() {
    check(&[Place("1", "", "ann")], &[
        ("an annotation", &[commit("a"), HUB], "a"),
        ("another user", &[Place("1", "a", "bob"), HUB], "a by A"),
        ("another user without a name", &[Place("1", "", "bob"), HUB], "- (ann)"),
        ("the same user", &[Place("1", "a", "ann"), HUB], "a by A (ann)"),
    ]);
    check(&[Place("1", "a-dirty", "ann")], &[
        ("the files are committed", &[Place("1", "b", "ann"), HUB], "b by B (ann)"),
        ("still uncommitted", &[Place("1", "b-dirty", "ann"), HUB], "a-dirty by A-DIRTY (ann)"),
        ("an annotation", &[commit("b"), HUB], "a-dirty by A-DIRTY (ann)"),
    ]);
}

#[test]
#[rustfmt::skip]
fn link_must_be_safe_to_show() {
    for (link, is_kept) in [
        ("https://git.example/@ann/shop", true),
        ("https://bob:secret@git.example/x", false),
        ("javascript:alert(1)", false),
    ] {
        let all = Annotations::from([(keys::LINK.to_owned(), link.to_owned())]);
        assert_eq!(VersionName::from_annotations(&all).link.is_some(), is_kept, "{link}");
    }
}

fn addon(name: &str, render: &str, chart: &str, revision: &str) -> AddonRenderName {
    let annotations = Annotations::from([(keys::REVISION.to_owned(), revision.to_owned())]);
    AddonRenderName {
        addon: name.to_owned(),
        render: Some(render.to_owned()),
        chart_version: Some(chart.to_owned()),
        signature: Signature::from_annotations(&annotations),
        is_current: true,
    }
}

#[test]
#[rustfmt::skip]
fn addon_names_only_its_own_render() {
    let unrendered = AddonRenderName { is_current: false, ..addon("dns", "1", "1.0", "b") };
    for (what, renders, addons, expected) in [
        ("an upgrade", "dns=2", vec![addon("dns", "2", "1.1", "b")], "chart 1.0, a; chart 1.1, b"),
        ("an automatic one", "dns=2", vec![addon("dns", "2", "1.1", "a")], "chart 1.0, a; chart 1.1, a-changed"),
        ("the same render", "dns=1", vec![addon("dns", "1", "1.1", "b")], "chart 1.1, a"),
        ("a render that is not placed yet", "dns=1", vec![addon("dns", "2", "1.1", "b")], "chart 1.0, a"),
        ("a render that is outdated", "dns=2", vec![addon("dns", "3", "1.2", "c")], "chart 1.0, a; -"),
        ("a spec that can't be rendered", "dns=1,x=1", vec![unrendered], "chart 1.0, a; chart dns 1.0"),
        ("two Addons", "dns=1,log=2", vec![addon("dns", "1", "1.0", "b"), addon("log", "2", "3.0", "b")], "chart 1.0, a; chart dns 1.0, log 3.0, b"),
        ("of two commits", "dns=1,log=2", vec![addon("dns", "1", "1.0", "a"), addon("log", "2", "3.0", "b")], "chart 1.0, a; chart dns 1.0, log 3.0"),
    ] {
        let mut app = NamedApp { renders: "dns=1", addons: vec![addon("dns", "1", "1.0", "a")], ..NamedApp::default() };
        app.reconcile(Alone);
        (app.renders, app.addons) = (renders, addons);
        app.reconcile(Alone);
        assert_eq!(app.names(), expected, "{what}");
    }
}

#[test]
fn each_addon_finds_its_own_chart_version() {
    for (renders, expected) in [
        ("dns=1", "1.0"),
        ("dns=1,dns2=1", "1.0"),
        ("dns=2,dns2=1", ""),
    ] {
        let addons = [addon("dns", "1", "1.0", ""), addon("dns2", "1", "2.0", "")];
        let name = VersionName {
            chart_version: chart_version_of(&addons, renders),
            ..VersionName::default()
        };
        assert_eq!(name.chart_version_of("dns").unwrap_or_default(), expected);
    }
}

#[test]
fn snapshot_of_an_earlier_release_gains_its_chart_version() {
    let mut app = NamedApp {
        renders: "dns=1",
        ..NamedApp::default()
    };
    app.reconcile(Alone);
    app.addons = vec![addon("dns", "1", "1.0", "")];
    app.reconcile(Alone);
    assert_eq!(app.names(), "chart 1.0");
}
