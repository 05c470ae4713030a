//! An Addon's name works wherever that of a placement does.

use windlass_tests::pages::shell;

use super::{Bed, INLINE, start};

const EXTERNAL: &str = "{inline: {strategy: {type: External}}}";
const ASKING: &str = "
{apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass, metadata: {name: asking},
 spec: {autoRun: {strategyName: asking}}}
---
{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterStagedUpdateStrategy, metadata: {name: asking},
 spec: {stages: [{name: all, labelSelector: {}, beforeStageTasks: [{type: Approval}]}]}}
";
const BAD_OVERRIDE: &str = "
{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceOverride, metadata: {name: bad, namespace: patched},
 spec: {resourceSelectors: [{group: '', version: v1, kind: ConfigMap, name: c}],
  policy: {overrideRules: [{clusterSelector: {clusterSelectorTerms: []},
   jsonPatchOverrides: [{op: remove, path: /data/absent}]}]}}}
";
const FILES: &str = "echo '{apiVersion: v1, kind: Namespace, metadata: {name: files}}' |";

#[track_caller]
fn expect(bed: &Bed, line: &str, code: i32, parts: &[&str]) {
    let out = shell(&bed.fleet, line).output().unwrap();
    let text = String::from_utf8([out.stdout, out.stderr].concat()).unwrap();
    assert!(
        out.status.code() == Some(code) && parts.iter().all(|part| text.contains(part)),
        "{line}: {}: {text}",
        out.status
    );
}

pub(super) fn every_command_takes_the_name_of_an_addon(bed: &Bed) {
    bed.fleet.apply("hub", ASKING);
    bed.apply("logship", "windlass.dev/class: asking", "one", EXTERNAL);
    windlass_tests::eventually("the approval is accepted", || {
        let approve = shell(&bed.fleet, "windlass run approve logship").output();
        approve.unwrap().status.success()
    });
    for name in [
        "logship",
        "addon/logship",
        "addons.addons.windlass.dev/logship",
    ] {
        for (command, code, part) in [
            ("wait", 0, "Addon logship is ready"),
            ("status", 0, "logship"),
            ("plan", 0, "addon-logship"),
            ("diff", 0, ""),
            ("history", 0, "member-1"),
            ("recover", 0, "nothing to decide"),
            ("rebalance --dry-run", 1, "PickN"),
            ("run list", 0, "addon-logship-0-"),
            ("run show", 0, "Succeeded"),
            ("run watch", 0, "Succeeded"),
            ("run approve", 1, "logship has no update run in progress"),
            ("rollback", 1, "no earlier version"),
        ] {
            expect(bed, &format!("windlass {command} {name}"), code, &[part]);
        }
    }
    expect(
        bed,
        "windlass pause logship",
        0,
        &["windlass resume logship"],
    );
    expect(
        bed,
        "windlass resume addon/logship",
        0,
        &["windlass status addon/logship"],
    );
    for name in ["logship", "addon/logship", "addon-logship", "crp/logship"] {
        for flags in ["", "--dry-run", "--prune"] {
            let line = format!("{FILES} windlass place {name} -f - {flags}");
            expect(
                bed,
                &line,
                1,
                &["names Addon logship", "nothing was changed"],
            );
        }
    }
    assert_eq!(bed.fleet.get("hub", "crp logship", "{.kind}"), "");
}

pub(super) fn wait_is_about_the_latest_spec_of_an_addon(bed: &mut Bed) {
    for (value, flags) in [("one", ""), ("two", ""), ("three", "--status-only")] {
        bed.apply("fresh", "", value, INLINE);
        expect(
            bed,
            &format!("windlass wait fresh {flags}"),
            0,
            &["Addon fresh is ready"],
        );
        assert_eq!(bed.value("fresh"), value);
    }

    bed.fleet.kill_hub();
    bed.apply("fresh", "", "four", INLINE);
    let unseen = ["has not rendered the Addon's latest spec"];
    expect(bed, "windlass wait addon/fresh --timeout 3", 3, &unseen);
    start(&mut bed.fleet);
    expect(bed, "windlass wait addon/fresh", 0, &[]);
    assert_eq!(bed.value("fresh"), "four");

    expect(
        bed,
        "windlass rollback fresh --wait",
        0,
        &["is rolled back"],
    );
    let stalled = ["Addon fresh is stalled", "was rolled back"];
    expect(bed, "windlass wait fresh", 4, &stalled);
    assert_eq!(bed.value("fresh"), "three");

    // The chart can't compare a list with its text.
    bed.apply("fresh", "", "[five]", INLINE);
    expect(
        bed,
        "windlass wait fresh",
        4,
        &["Addon fresh is stalled", "role.yaml"],
    );
    expect(bed, "windlass status | grep '^fresh '", 0, &[" Stalled "]);
    assert_eq!(bed.value("fresh"), "three");
}

pub(super) fn an_addon_waits_for_a_paused_cluster_even_after_it_joins_again(bed: &Bed) {
    bed.apply("still", "", "one", INLINE);
    bed.runs("still", "one");
    expect(bed, "windlass pause cluster/member-1", 0, &[]);
    bed.fleet.join("member-1");
    bed.apply("still", "", "two", INLINE);
    let next_step = "windlass resume cluster/member-1";
    bed.says("still", "ClusterPaused", next_step);
    expect(bed, "windlass wait still --timeout 3", 3, &[next_step]);
    assert_eq!(bed.value("still"), "one");
    expect(bed, next_step, 0, &["is resumed"]);
    bed.runs("still", "two");
}

pub(super) fn wait_names_what_an_addon_lacks(bed: &Bed) {
    bed.apply("lonely", "", "one", "{ref: {name: nowhere}}");
    bed.says("lonely", "PlacementNotFound", "");
    let cause = ["Addon lonely: ClusterResourcePlacement nowhere does not exist"];
    expect(bed, "windlass wait lonely --timeout 3", 3, &cause);
    expect(
        bed,
        "windlass plan lonely --delete",
        1,
        &["stays if you delete the Addon"],
    );
}

pub(super) fn an_override_that_fails_ends_the_wait_for_an_addon(bed: &Bed) {
    bed.apply("patched", "", "one", INLINE);
    bed.runs("patched", "one");
    bed.fleet.apply("hub", BAD_OVERRIDE);
    bed.says("patched", "PlacementFailing", "/data/absent");
    expect(bed, "windlass wait patched", 4, &["/data/absent"]);
}

pub(super) fn a_placement_keeps_its_name_beside_an_addon(bed: &Bed) {
    expect(
        bed,
        &format!("{FILES} windlass place crp/twin -f -"),
        0,
        &[],
    );
    bed.apply("twin", "", "one", INLINE);
    expect(
        bed,
        "windlass wait twin",
        0,
        &["ClusterResourcePlacement twin is ready"],
    );
    expect(bed, "windlass wait addon/twin", 0, &["Addon twin is ready"]);
    expect(
        bed,
        &format!("{FILES} windlass place twin -f -"),
        0,
        &["unchanged"],
    );
}
