//! A version has the name of its content, and never another one.

use std::time::Duration;

use windlass_tests::place::{App, NAMESPACE, config_map, has_all};
use windlass_tests::time::monotonic;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBERS: [&str; 1] = ["member-1"];
const GIT: &str = "export GIT_CONFIG_GLOBAL=/dev/null GIT_CEILING_DIRECTORIES=$PWD
    commit() { git add -A && git -c user.name=$1 -c user.email=a@example.com commit -qm \"$2\"; }
    crlf() { git remote remove origin; sed -i 's/$/\\r/' b/b.yml; commit Eve CRLF; }
    submodule() {
        git remote remove origin; rm -rf ../sub; git init -q ../sub; (cd ../sub; touch c.yaml; commit Ann C)
        git -c protocol.file.allow=always submodule --quiet add \"$PWD/../sub\" b/sub; commit Eve Submodule
    }";
const PLACE: &str = "windlass place $NS --no-wait --prune";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        place_asks_git_about_the_files_of_the_app,
        same_content_keeps_its_name_and_other_content_does_not_get_it,
        printed_objects_have_only_the_flags,
        tool_writes_name_and_objects_in_any_order,
        approval_and_rollback_name_the_versions,
        metric_names_the_versions_that_run,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    fleets::in_virtual_time::joined("version-names", &MEMBERS)
}

fn name_on(app: App<'_>, object: &str, keys: &[&str]) -> String {
    let path = |key| format!(r"{{.metadata.annotations.windlass\.dev/{key}}}");
    app.on(
        "hub",
        object,
        &Vec::from_iter(keys.iter().map(path)).join("|"),
    )
}

fn snapshot(app: App<'_>, index: usize) -> String {
    format!("clusterresourcesnapshot {}-{index}-snapshot", app.name)
}

fn until_named(app: App<'_>, index: usize, expected: &str) {
    eventually(&format!("version {index} is {expected}"), || {
        name_on(app, &snapshot(app, index), &["revision", "author"]) == expected
    });
}

fn versions(app: App<'_>) -> usize {
    let all = format!(
        "clusterresourcesnapshots -l kubernetes-fleet.io/parent-CRP={}",
        app.name
    );
    app.on("hub", &all, "{.items[*].metadata.name}")
        .split(' ')
        .count()
}

/// Lets virtual time pass.
fn pass(seconds: u64) {
    let end = monotonic() + Duration::from_secs(seconds);
    eventually("time has passed", || monotonic() >= end);
}

#[rustfmt::skip]
fn place_asks_git_about_the_files_of_the_app(fleet: &Fleet) {
    let app = App::new(fleet, "git");
    app.write(&[NAMESPACE, &config_map("a", "1")]);
    let extra = app.text(&[&config_map("b", "b")]);
    let hash = app.run(&format!(
        "{GIT}; git init -q origin; cd origin; mkdir 'a[1]' b; cp ../$NS.yaml 'a[1]'; echo '{extra}' >b/b.yml
         echo '*.json' >.gitignore; git remote add origin https://ci:secret@github.com/acme/shop.git
         commit Ann 'Fix the cart'; git rev-parse HEAD; echo a >'a[1]/README'; commit Bob Docs"
    ));
    let hash = hash.unwrap().trim().to_owned();
    let clean = "HASH|Ann|Fix the cart|https://github.com/acme/shop/commit/HASH";
    let dirty = "HASH-dirty|||";
    for (before, flags, expected) in [
        ("true", "-f 'a[1]' -f b", clean),
        ("cd 'a[1]'", "-f git.yaml", clean),
        ("echo b >'a[1]/README'; echo '# a' >>b/b.yml; touch 'a[1]/.a.yaml'", "-f 'a[1]'", clean),
        ("git checkout -q --detach", "-f .", clean),
        ("git worktree add -q ../worktree; cd ../worktree", "-f .", clean),
        ("git remote remove origin; ln -s b/b.yml link.yaml; commit Eve Link", "-f link.yaml", "HEAD|Eve|Link|"),
        ("git remote remove origin; ln -s b link; commit Eve Link", "-f link", "HEAD|Eve|Link|"),
        ("ln -s b link; commit Eve Link; ln -sfn 'a[1]' link", "-f link", "HEAD-dirty|||"),
        ("mkdir b/.ci; touch b/.ci/a.yml b/.a.yml; commit Eve Hidden", "-f .", clean),
        ("mkdir b/.ci; touch b/.ci/a.yml b/.a.yml; commit Eve Hidden", "-f b", clean),
        ("git remote remove origin", "-f . --message Hotfix", "HASH|Ann|Hotfix|"),
        ("git clone -q --depth 1 file://$PWD ../shallow; cd ../shallow", "-f .", "HEAD|Bob|Docs|"),
        ("rm b/b.yml; commit Eve Drop; git remote remove origin", "-f .", "HEAD|Eve|Drop|"),
        ("crlf; echo '* text=auto' >.gitattributes; touch b/b.yml", "-f .", "HEAD|Eve|CRLF|"),
        ("crlf; git config core.autocrlf input; touch b/b.yml", "-f .", "HEAD|Eve|CRLF|"),
        ("chmod +x b/b.yml", "-f .", clean),
        ("submodule", "-f .", "HEAD|Eve|Submodule|"),
        ("submodule; touch b/sub/notes.txt", "-f b", "HEAD|Eve|Submodule|"),
        ("submodule; echo '# a' >>b/sub/c.yaml", "-f .", "HEAD-dirty|||"),
        ("submodule; rm b/sub/c.yaml", "-f .", "HEAD-dirty|||"),
        ("export GIT_INDEX_FILE=/dev/null/index", "-f .", clean),
        ("submodule; touch b/sub/d.yaml", "-f .", "HEAD-dirty|||"),
        ("submodule; (cd b/sub; echo '# a' >>c.yaml; commit Eve Moved)", "-f .", "HEAD-dirty|||"),
        ("git init -q b/sub; touch b/sub/c.yaml; (cd b/sub; commit Eve Nested)", "-f .", dirty),
        ("echo '# a' >>b/b.yml", "-f .", dirty),
        ("echo '# a' >>b/b.yml; git add b", "-f .", dirty),
        ("git update-index --assume-unchanged b/b.yml; echo '# a' >>b/b.yml", "-f .", dirty),
        ("rm b/b.yml", "-f .", dirty),
        ("touch b/new.yaml", "-f .", dirty),
        ("echo {} >b/ignored.json", "-f .", dirty),
        ("true", "-f 'a[1]' -f - <b/b.yml", dirty),
        ("true", "-f b -f ../git.yaml", dirty),
        ("true", "-f . --revision v1.2", "v1.2|||"),
        ("true", "-f . --revision ''", "|||"),
        ("true", "-f . --set 'metadata.annotations[\"windlass.dev/revision\"]=v2'", "v2|||"),
        ("true", "-f - <../git.yaml", "|||"),
        ("rm -rf .git", "-f .", "|||"),
        ("rm -rf .git; git init -q", "-f .", "|||"),
        ("mkdir bin; ln -s $(command -v windlass) bin; PATH=$PWD/bin", "-f 'a[1]'", "|||"),
    ] {
        let printed = app.run(&format!(
            "{GIT}; rm -rf copy; cp -r origin copy; cd copy; {before}; {PLACE} {flags} && git rev-parse HEAD 2>&1 || true"
        )).unwrap();
        has_all(&printed, &["windlass wait git"]);
        let head = printed.lines().find(|it| it.len() == 40).unwrap_or_default();
        let found = name_on(app, "crp git", &["revision", "author", "message", "link"]);
        assert_eq!(found, expected.replace("HASH", &hash).replace("HEAD", head), "{before}; {flags}");
    }
}

fn same_content_keeps_its_name_and_other_content_does_not_get_it(fleet: &Fleet) {
    let app = App::new(fleet, "kept");
    let placement = "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterResourcePlacement,
        metadata: {name: $NS}, spec: {resourceSelectors: [{group: '', version: v1, kind: Secret, name: db}]}}";
    let secret = |value: &str| {
        let secret = format!(
            "{{apiVersion: v1, kind: Secret, metadata: {{name: db, namespace: $NS}}, stringData: {{a: {value}}}}}"
        );
        fleet.apply("hub", &app.text(&[NAMESPACE, &secret]));
    };
    let place = |value: &str, flags: &str| {
        let objects = [NAMESPACE, placement, &config_map("a", value)];
        app.try_place(&objects, flags).unwrap()
    };
    secret("a");
    let printed = place("1", "--revision a --author Ann");
    has_all(&printed, &["created: 2 objects from a by Ann\n"]);
    let preview = place("1", "--revision b --author Bob --dry-run");
    assert_eq!(preview, place("1", "--dry-run"));
    let printed = place("1", "--revision b --author Bob");
    has_all(&printed, &["unchanged: 2 objects\n"]);
    let printed = place(
        "1",
        "--revision b --author Bob --set spec.revisionHistoryLimit=7",
    );
    has_all(&printed, &["configured: 2 objects\n"]);
    assert_eq!(versions(app), 1);
    until_named(app, 0, "a|Ann");
    secret("b");
    until_named(app, 1, "b-changed|");
    place("2", "--revision b --author Bob");
    until_named(app, 2, "b|Bob");
    place("3", "--revision ''");
    until_named(app, 3, "|");
    let user = name_on(app, "crp kept", &["placed-by"]);
    assert_ne!(user, "");
    let users = [0, 1, 2, 3].map(|it| name_on(app, &snapshot(app, it), &["placed-by"]));
    assert_eq!(users, [&user, "", &user, &user]);
}

fn printed_objects_have_only_the_flags(fleet: &Fleet) {
    let app = App::new(fleet, "printed");
    app.write(&[NAMESPACE, &config_map("a", "1")]);
    let print = "windlass place $NS -f $NS.yaml --print";
    let plain = app.run(&format!(
        "{GIT}; git init -q $NS; cp $NS.yaml $NS; cd $NS; commit Ann Fix; {print}"
    ));
    assert_eq!(plain, app.run(&format!("{print} --revision ''")));
    assert!(!plain.unwrap().contains("windlass.dev/placed"));
    // Argo CD's plugin runs for each commit of the repository.
    for revision in ["1234567", "7654321"] {
        let printed = app.run(&format!("{print} --revision {revision}"));
        fleet.apply("hub", &printed.unwrap());
        app.wait();
        pass(11);
    }
    assert_eq!(versions(app), 1);
    until_named(app, 0, "1234567|");
}

fn tool_writes_name_and_objects_in_any_order(fleet: &mut Fleet) {
    fn name(fleet: &Fleet, revision: &str) {
        let annotate = format!("annotate crp plain --overwrite windlass.dev/revision={revision}");
        fleet.kubectl("hub", &annotate);
    }
    fn write(fleet: &Fleet, object: &str, value: &str) {
        let app = App::new(fleet, "plain");
        fleet.apply("hub", &app.text(&[&config_map(object, value)]));
    }
    let app = App::new(fleet, "plain");
    app.select(&[&config_map("a", "0")]);
    until_named(app, 0, "|");
    app.wait();
    pass(20);
    name(fleet, "first");
    pass(2);
    write(fleet, "a", "1");
    write(fleet, "b", "1");
    until_named(app, 1, "first|");
    pass(20);
    assert_eq!(versions(app), 2);
    write(fleet, "a", "2");
    until_named(app, 2, "first-changed|");
    name(fleet, "second");
    until_named(app, 2, "second|");
    name(fleet, "third");
    pass(20);
    fleet.kill_hub();
    write(fleet, "a", "3");
    fleet.start_hub();
    let app = App::new(fleet, "plain");
    until_named(app, 3, "third-changed|");
    until_named(app, 2, "second|");
}

fn approval_and_rollback_name_the_versions(fleet: &Fleet) {
    let app = App::new(fleet, "staged");
    let class =
        "{apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass, metadata: {name: $NS},
        spec: {autoRun: {strategyName: $NS}}}";
    let strategy = "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterStagedUpdateStrategy,
        metadata: {name: $NS}, spec: {stages: [{name: all, labelSelector: {}, beforeStageTasks: [{type: Approval}]}]}}";
    fleet.apply("hub", &app.text(&[class, strategy]));
    for (index, revision) in ["a", "b"].into_iter().enumerate() {
        app.write(&[NAMESPACE, &config_map("a", revision)]);
        let name =
            format!("--revision {revision} --author Ann --message Fix --link https://a.example/1");
        app.run(&format!("{PLACE} -f $NS.yaml --class $NS {name}"))
            .unwrap();
        let note = format!("Version {index}: {revision} by Ann: Fix (https://a.example/1)");
        let requests = |path| fleet.get("hub", "clusterapprovalrequests", path);
        eventually("the request names the version", || {
            let changes = requests(r"{.items[*].metadata.annotations.windlass\.dev/changes}");
            changes.contains(&format!("{note}. No image changes"))
        });
        let runs = requests("{.items[*].spec.parentStageRollout}");
        let run = runs.split(' ').max().unwrap();
        for command in ["show", "approve"] {
            let printed = app.run(&format!("windlass run {command} {run}"));
            has_all(&printed.unwrap(), &[&note]);
        }
        app.wait();
    }
    let printed = app.run("windlass rollback $NS").unwrap();
    has_all(&printed, &["Version 1: b by Ann", "Version 0: a by Ann"]);
}

fn metric_names_the_versions_that_run(fleet: &mut Fleet) {
    fn until_shown(fleet: &Fleet, index: usize, revision: &str) {
        let expected = format!(
            r#"windlass_placement_version_info{{chart_version="",index="{index}",placement="team/counted",revision="{revision}"}} 1"#
        );
        eventually(&expected, || {
            let page = fleet.http("/metrics").unwrap_or_default();
            let is_own = |it: &&str| it.contains("version_info") && it.contains("team/counted");
            page.lines().filter(is_own).eq([&expected])
        });
    }
    App::new(fleet, "team").select(&[]);
    App::new(fleet, "team").wait();
    let app = App::new(fleet, "counted");
    for (index, revision) in ["a", "b"].into_iter().enumerate() {
        let objects = config_map("a", revision).replace("$NS", "team");
        let flags = format!("-n team --revision {revision}");
        app.try_place(&[&objects], &flags).unwrap();
        until_shown(fleet, index, revision);
    }
    fleet.kill_hub();
    fleet.start_hub();
    until_shown(fleet, 1, "b");
    let printed = App::new(fleet, "counted").run("windlass rollback team/counted");
    has_all(&printed.unwrap(), &["Version 1: b\nVersion 0: a\n"]);
    until_shown(fleet, 0, "a");
}
