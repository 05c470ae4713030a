//! The hub crashes during an upgrade that spans several envelopes.

use std::collections::BTreeSet;

use windlass_tests::charts::Helm;
use windlass_tests::deaths::{Deaths, Mortal};

use super::bed::Bed;
use super::bounds::large;

/// The snapshot indexes whose parts contain more than one version of the chart's objects.
fn mixed(bed: &Bed) -> Vec<String> {
    let all = bed
        .fleet
        .object("hub", "crs -l kubernetes-fleet.io/parent-CRP=addon-mixed");
    let mut versions = std::collections::BTreeMap::<String, BTreeSet<String>>::new();
    for part in all["items"].as_array().unwrap() {
        let index = &part["metadata"]["labels"]["kubernetes-fleet.io/resource-index"];
        let found = versions.entry(index.to_string()).or_default();
        for object in part["spec"]["selectedResources"].as_array().unwrap() {
            let held = object["data"].as_object();
            let held = held.iter().flat_map(|data| data.values());
            found.extend(held.filter_map(|object| {
                let of = object
                    .pointer("/data/version")
                    .or_else(|| object.pointer("/metadata/labels/version"));
                of?.as_str().map(str::to_owned)
            }));
        }
    }
    let bad = versions.into_iter().filter(|(_, found)| found.len() > 1);
    bad.map(|(index, found)| format!("{index}: {found:?}"))
        .collect()
}

fn runs(bed: &Bed, value: &str) -> bool {
    let versions = "{.items[*].data.version}";
    bed.is_everywhere("cm -n mixed", versions, &format!("{value} {value} {value}"))
        && bed.is_everywhere(
            "clusterrole mixed-large",
            "{.metadata.labels.version}",
            value,
        )
}

pub(super) fn hub_crash_never_mixes_two_renders_in_a_snapshot(bed: &mut Bed) {
    bed.apply(&large("mixed", "zero", None));
    bed.ready("mixed");
    bed.fleet.kill_hub();
    let bed = &*bed;
    let helm = format!("--helm-binary={}", Helm::binary().display());
    // Crash at every fourth write, from two offsets. A hub that crashed at every write would never finish a snapshot
    // with several parts, because it first removes the incomplete one.
    for (value, first) in [("one", 1), ("two", 3)] {
        let next = 4;
        let deaths = Deaths {
            mode: "after",
            first,
            next,
        };
        let mut hub = Mortal::start_with(&bed.fleet, deaths, &[&helm]);
        bed.apply(&large("mixed", value, None));
        hub.survive("the render has rolled", || {
            assert_eq!(mixed(bed), Vec::<String>::new(), "{deaths:?}");
            runs(bed, value) && bed.condition("mixed", "Ready", "status") == "True"
        });
        println!("{deaths:?}: died {} times", hub.count());
        assert!(hub.count() >= 3, "{deaths:?}");
    }
}
