//! The cases that both tools have.

use serde_json::json;
use windlass_api::gitops::has_tracking_marks;
use windlass_tests::place::has_all;
use windlass_tests::programs::documents;

use super::row::{Case, Files, MEMBERS, RENAMED, Row, cases, yaml};
use super::tool::{Folder, Progress, Setting};

pub(super) const CASES: &[Case] = cases![
    rename_keeps_claims,
    protected_rename_keeps_the_app_running,
    move_to_another_folder_keeps_claims,
    forced_change_of_policy_keeps_claims,
    forced_typo_keeps_claims,
    forced_typo_keeps_a_protected_app_running,
    forced_growth_keeps_claims,
    pruned_claim_returns_with_a_revert,
    deleted_app_leaves_orphans_for_a_successor,
    keep_marks_hold_on_members,
    members_tool_spares_kept_objects,
    members_tool_spares_objects_after_a_takeover,
    rollback_undoes_a_whole_commit,
    plan_lists_only_changed_objects,
    secret_changes_and_returns_after_it_is_pruned,
];

const CLAIM: &str = "PersistentVolumeClaim";
pub(super) const SECRET: &str =
    "{apiVersion: v1, kind: Secret, metadata: {name: db, namespace: $NS}, stringData: {key: one}}";
/// `one` and `two` in base64.
const ONE: &str = "b25l";
pub(super) const TWO: &str = "dHdv";
pub(super) const IMAGE: &str = "{.spec.template.spec.containers[0].image}";

pub(super) fn rename_keeps_claims(row: &mut Row) {
    row.deploy();
    rename(row);
}

fn protected_rename_keeps_the_app_running(row: &mut Row) {
    row.files.edit_placement = protect;
    rename_keeps_the_app_running(row);
}

pub(super) fn rename_keeps_the_app_running(row: &mut Row) {
    row.deploy();
    let before = deployments(row);
    rename(row);
    assert_eq!(deployments(row), before);
}

fn rename(row: &mut Row) {
    row.files.placement = RENAMED;
    let warning = format!(
        "the files no longer have ClusterResourcePlacement {}.",
        row.app.name
    );
    has_all(&plan(row), &[&warning]);
    row.roll_out();
    row.wait_until_gone("hub", "crp $NS");
    row.wait_until_ready();
    assert_eq!(row.versions_made(), 1);
}

fn secret_changes_and_returns_after_it_is_pruned(row: &mut Row) {
    let keys = |row: &Row| MEMBERS.map(|it| row.field(it, "secret db", "{.data.key}"));
    row.files.objects.insert("Secret", SECRET.to_owned());
    row.deploy();
    assert_eq!(keys(row), [ONE; 2]);
    row.files.replace("Secret", "one", "two");
    row.roll_out();
    assert_eq!(keys(row), [TWO; 2]);
    assert_eq!(row.versions_made(), 1);
    row.files.objects.remove("Secret");
    row.roll_out();
    row.until("the members lose the Secret", || keys(row) == [""; 2]);
    row.wait_until_ready();
    row.run("windlass rollback $NS --wait");
    assert_eq!(keys(row), [TWO; 2]);
}

fn protect(placement: &mut serde_json::Value) {
    placement["metadata"]["annotations"]["windlass.dev/deletion-protection"] = json!("true");
}

fn deployments(row: &Row) -> [String; 2] {
    MEMBERS.map(|member| row.uid(member, "deployment web"))
}

/// This is the worse order of the tool's race: the new folder applies the objects while they are being deleted.
fn move_to_another_folder_keeps_claims(row: &mut Row) {
    row.deploy();
    let objects = row.rendered();
    row.sync(&row.folder, &row.other_object());
    row.folder.name += "-moved";
    row.tool.sync(row.fleet(), &row.folder, &objects);
    sync_again(row);
}

/// A sync that meets a deletion can fail, or write to an object that then disappears. The tool's next one repairs that.
fn sync_again(row: &mut Row) {
    row.wait_for_end(&row.folder);
    for object in row.rendered() {
        let kind = object["kind"].as_str().unwrap().to_lowercase();
        let object = format!("{kind} {}", object["metadata"]["name"].as_str().unwrap());
        row.until(&format!("the deletion of {object} ends"), || {
            !row.is_deleting("hub", &object)
        });
    }
    row.roll_out();
}

fn forced_change_of_policy_keeps_claims(row: &mut Row) {
    row.folder.setting = Setting::Force;
    row.files.edit_placement = |it| it["spec"]["policy"] = json!({"placementType": "PickAll"});
    row.deploy();
    let before = row.uid("hub", "crp $NS");
    row.files.edit_placement =
        |it| it["spec"]["policy"] = json!({"placementType": "PickN", "numberOfClusters": 2});
    row.start_sync();
    sync_again(row);
    assert_ne!(row.uid("hub", "crp $NS"), before, "the tool replaces it");
}

fn forced_typo_keeps_claims(row: &mut Row) {
    row.deploy();
    force_and_repair_a_typo(row);
}

fn forced_typo_keeps_a_protected_app_running(row: &mut Row) {
    row.files.edit_placement = protect;
    row.deploy();
    let before = deployments(row);
    force_and_repair_a_typo(row);
    assert_eq!(deployments(row), before);
}

fn force_and_repair_a_typo(row: &mut Row) {
    let (before, correct) = (row.uid("hub", "crp $NS"), row.files.edit_placement);
    row.folder.setting = Setting::Force;
    row.files.edit_placement = |it| it["spec"]["strategy"]["type"] = json!("Rollingupdate");
    row.start_sync();
    assert_ne!(row.wait_for_end(&row.folder), Progress::Succeeded);
    row.until("the placement is deleted", || {
        row.uid("hub", "crp $NS") != before
    });
    row.files.edit_placement = correct;
    row.files.upgrade();
    row.roll_out();
    for member in MEMBERS {
        assert_eq!(row.field(member, "deployment web", IMAGE), "example/app:2");
    }
}

/// The hub's own claim is unbound, so it can't grow, and the tool replaces it.
fn forced_growth_keeps_claims(row: &mut Row) {
    let class = "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: $NS},
        provisioner: example.com/disks, allowVolumeExpansion: true}";
    for member in MEMBERS {
        row.fleet().apply(member, &row.app.text(&[class]));
    }
    row.folder.setting = Setting::Force;
    row.deploy();
    row.files.replace(CLAIM, "1Gi", "2Gi");
    row.start_sync();
    sync_again(row);
    for member in MEMBERS {
        assert_eq!(
            row.field(member, "pvc data", "{.spec.resources.requests.storage}"),
            "2Gi"
        );
    }
}

fn pruned_claim_returns_with_a_revert(row: &mut Row) {
    row.deploy();
    row.files.objects.remove(CLAIM);
    row.sync(&row.folder, &row.rendered());
    row.wait_until_gone("hub", "pvc data");
    row.wait_until_ready();
    row.files = Files::shop();
    row.roll_out();
    assert_eq!(row.versions_made(), 2);
}

fn deleted_app_leaves_orphans_for_a_successor(row: &mut Row) {
    let is_listed = |row: &Row| row.run("windlass orphans").contains(row.app.name);
    row.deploy();
    row.delete();
    for member in MEMBERS {
        row.wait_until_gone(member, "deployment web");
    }
    assert!(is_listed(row), "the claims are not among the orphans");
    row.wait_until_gone("hub", "ns $NS");
    row.files.placement = RENAMED;
    row.roll_out();
    row.until("the claims are no orphans", || !is_listed(row));
}

/// A bound claim stays anyway, so only the ConfigMap shows that the mark holds.
fn keep_marks_hold_on_members(row: &mut Row) {
    for kind in ["Namespace", "ConfigMap", CLAIM] {
        row.files.annotate(kind, row.tool.keep_mark());
    }
    row.deploy();
    row.delete();
    for member in MEMBERS {
        row.wait_until_gone(member, "deployment web");
        assert_eq!(row.field(member, "cm settings", "{.data.key}"), "1");
    }
}

/// It has the same name as the hub's folder, so their tracking marks are equal.
fn members_folder(row: &Row) -> Folder {
    Folder {
        cluster: MEMBERS[0],
        ..row.folder.clone()
    }
}

fn members_tool_spares_kept_objects(row: &mut Row) {
    row.files.annotate(CLAIM, "windlass.dev/keep: 'true'");
    row.deploy();
    row.delete();
    let folder = members_folder(row);
    let get = format!("get pvc data -n {} -o json", row.app.name);
    let claim = &documents(&row.fleet().kubectl(folder.cluster, &get))[0];
    assert!(!has_tracking_marks(claim), "{claim}");
    row.sync(&folder, &row.other_object());
}

fn members_tool_spares_objects_after_a_takeover(row: &mut Row) {
    let folder = members_folder(row);
    row.sync(&folder, &documents(&row.manifests()));
    row.record_claim(folder.cluster);
    let before = row.uid(folder.cluster, "deployment web");
    row.deploy();
    row.sync(&folder, &row.other_object());
    assert!(!row.is_deleting(folder.cluster, "deployment web"));
    assert_eq!(row.uid(folder.cluster, "deployment web"), before);
}

pub(super) fn rollback_undoes_a_whole_commit(row: &mut Row) {
    let releases = |row: &Row| {
        MEMBERS.map(|member| {
            let settings = row.field(member, "cm settings", "{.data.key}");
            format!("{settings} {}", row.field(member, "deployment web", IMAGE))
        })
    };
    row.deploy();
    assert_eq!(row.first_versions, 1, "versions of the first commit");
    row.files.upgrade();
    row.files.replace(
        "Deployment",
        "containers:",
        "nodeSelector: {disk: none}, containers:",
    );
    row.sync(&row.folder, &row.rendered());
    row.until("a member has the bad commit", || {
        releases(row).iter().any(|it| it == "2 example/app:2")
    });
    assert_eq!(row.versions_made(), 1);
    row.run("windlass rollback $NS");
    row.until("both members have the first commit", || {
        releases(row) == ["1 example/app:1"; 2]
    });
}

fn plan_lists_only_changed_objects(row: &mut Row) {
    row.deploy();
    row.files.upgrade();
    let (plan, name) = (plan(row), row.app.name);
    has_all(
        &plan,
        &[
            &format!("change ConfigMap {name}/settings"),
            &format!("change Deployment {name}/web"),
        ],
    );
    for unexpected in [
        "change Namespace",
        "change PersistentVolumeClaim",
        "tracking-id",
        "fluxcd.io/name",
    ] {
        assert!(!plan.contains(unexpected), "{unexpected} is in:\n{plan}");
    }
}

fn plan(row: &Row) -> String {
    std::fs::write(row.app.file(), yaml(&row.rendered())).unwrap();
    row.run("windlass plan -f $NS.yaml --prune")
}
